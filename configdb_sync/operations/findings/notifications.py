"""Post new findings to the Fuel UI, and mark the notifications as read once the findings are resolved.

One notification covers all new findings of one kind in an environment, however many nodes are affected.
"""

from collections.abc import Collection, Sequence
from datetime import timedelta
from itertools import groupby

from configdb_sync.basics.common.hints import add_environment, shorten_message
from configdb_sync.basics.common.wording import sanitize_line
from configdb_sync.fuel.nailgun.client import NailgunClient
from configdb_sync.operations.findings.detection import abbreviate_names
from configdb_sync.operations.findings.model import (
    HEADLINES,
    ROLLOUT_KINDS,
    Finding,
    FindingKind,
    describe_failed_value,
)
from configdb_sync.operations.findings.store import FindingStore

_MAX_TEXT_LENGTH = 160
_MAX_FAILED_VALUES = 3
_MAX_FAILURE_LENGTH = 500
_DELAYS = dict.fromkeys((FindingKind.NOT_DEPLOYED, FindingKind.ROLLOUT_UNFINISHED), timedelta(hours=1))
"""How long a finding must be open before it is posted. These findings are expected while a rollout is running."""


def update_notifications(
    store: FindingStore, client: NailgunClient, environment_id: int, kinds: Collection[FindingKind] = tuple(FindingKind)
) -> None:
    """Post new findings of the given kinds to the Fuel UI, and mark notifications for resolved findings as read.

    Raises ``NailgunError`` if a request fails, and ``StateError`` if the state database is unavailable.
    """
    new_findings = sorted(
        (
            finding
            for finding in store.list_unreported(environment_id)
            if finding.kind in kinds
            and finding.last_seen_at - finding.first_seen_at >= _DELAYS.get(finding.kind, timedelta.min)
        ),
        key=lambda finding: finding.kind.value,
    )
    for kind, group in groupby(new_findings, key=lambda finding: finding.kind):
        findings = list(group)
        text = format_notification(kind, findings, client.get_cluster(environment_id).name)
        store.set_notification(findings, client.notify(environment_id, text))
    for notification_id in store.list_resolved_notifications(environment_id):
        client.mark_as_read(notification_id)
        store.clear_notification(notification_id)


def format_heading(environment_id: int, environment_name: str | None) -> str:
    """Return the notification prefix, which identifies the environment.

    The Fuel UI shows all notifications in a single list and does not indicate their environments.
    """
    name = f" ({abbreviate_names([environment_name])})" if environment_name else ""
    return f"ConfigDB, environment {environment_id}{name}"


def format_notification(kind: FindingKind, findings: Sequence[Finding], environment_name: str | None = None) -> str:
    """Return the notification text, which lists the affected nodes or keys.

    Values are included only for ``value-failed`` findings.
    """
    environment_id = findings[0].environment
    heading = format_heading(environment_id, environment_name)
    command = "`configdb-sync status`" if kind in ROLLOUT_KINDS else "`configdb-sync watch --last`"
    advice = add_environment(f"Run {command} for details.", environment_id)
    return f"{heading}: {HEADLINES[kind]}: {_format_subjects(findings)}. {advice}"


def _format_subjects(findings: Sequence[Finding]) -> str:
    """Format the affected nodes or keys. If there are none, return the text of the first finding."""
    if findings[0].kind is FindingKind.VALUE_FAILED:
        # Include the details, because this may be the only warning that a user sees before pressing Deploy Changes.
        text = ". ".join(
            shorten_message(describe_failed_value(entry), _MAX_FAILURE_LENGTH)
            for entry in findings[:_MAX_FAILED_VALUES]
        )
        return add_environment(text, findings[0].environment)
    node_ids = list(dict.fromkeys(finding.node for finding in findings if finding.node))
    description = shorten_message(findings[0].text, _MAX_TEXT_LENGTH)
    if len(node_ids) > 1:
        return abbreviate_names(f"node {node_id}" for node_id in node_ids)
    if node_ids:
        sources = [finding.data_source for finding in findings if finding.data_source]
        return f"node {sanitize_line(node_ids[0])} ({abbreviate_names(sources) or description})"
    keys = [f"{finding.data_source or ''} {finding.key}".strip() for finding in findings if finding.key]
    return abbreviate_names(keys) or description
