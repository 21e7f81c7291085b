"""Post new findings to the Fuel UI, and mark the notifications as read once the findings are resolved (U29).

One notification covers all new findings of one kind in an environment, however many nodes are affected.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta
from itertools import groupby

from configdb_sync.common.names import sanitize_line
from configdb_sync.nailgun.client import NailgunClient
from configdb_sync.store.findings import Finding, FindingKind, FindingStore
from configdb_sync.watch.findings import abbreviate_names

_MAX_TEXT_LENGTH = 160
_DELAYS = {FindingKind.NOT_DEPLOYED: timedelta(hours=1)}
"""How long a finding must last before it is posted. Some time between a sync and its deployment is normal."""
_HEADLINES = {
    FindingKind.PENDING: "changes are waiting for a sync",
    FindingKind.DRIFT: "files were changed on nodes",
    FindingKind.WITHHELD: "changes are waiting for approval",
    FindingKind.NODE_FAILED: "nodes cannot be synced",
    FindingKind.NODE_WITHOUT_RUN: "nodes have not been synced recently",
    FindingKind.OVERRIDE_EXPIRED: "expired overrides are still on nodes",
    FindingKind.OVERRIDE_WITHOUT_EFFECT: "overrides have no effect",
    FindingKind.VALUE_HELD_BACK: "overrides hold back values that Fuel has changed",
    FindingKind.GLOBALS_STALE: "Fuel's globals task must run",
    FindingKind.ROLE_MISMATCH: "nodes have other roles in their files than in Fuel",
    FindingKind.NOT_DEPLOYED: "changes are synced but not deployed",
    FindingKind.RUN_FAILED: "the last run failed",
    FindingKind.RUN_MISSING: "there has been no recent run",
    FindingKind.CONFIGDB_UNAVAILABLE: "ConfigDB is unavailable",
    FindingKind.NODES_UNAVAILABLE: "the nodes are unreachable",
    FindingKind.ENVIRONMENT_DELETED: "the environment was deleted",
    FindingKind.NOT_WATCHED: "the environment cannot be checked",
}


def update_notifications(store: FindingStore, client: NailgunClient, environment_id: int) -> None:
    """Post new findings, and mark resolved ones as read. Raises ``NailgunError`` and ``StateError``."""
    new_findings = sorted(
        (
            entry.finding
            for entry in store.list_open(environment_id)
            if entry.notification is None
            and entry.last_seen - entry.first_seen >= _DELAYS.get(entry.finding.kind, timedelta.min)
        ),
        key=lambda finding: finding.kind.value,
    )
    for kind, group in groupby(new_findings, key=lambda finding: finding.kind):
        findings = list(group)
        store.set_notification(findings, client.notify(environment_id, format_notification(kind, findings)))
    for notification_id in store.list_resolved_notifications(environment_id):
        client.mark_as_read(notification_id)
        store.clear_notification(notification_id)


def format_notification(kind: FindingKind, findings: Sequence[Finding]) -> str:
    """Return the text of a notification. It names the affected nodes or keys, but no values."""
    return f"ConfigDB: {_HEADLINES[kind]}: {_format_subjects(findings)}. Run `configdb-sync watch --last` for details."


def _format_subjects(findings: Sequence[Finding]) -> str:
    """Return the nodes or keys that the findings concern or, if they name neither, the first finding's text."""
    node_ids = list(dict.fromkeys(finding.node for finding in findings if finding.node))
    description = sanitize_line(findings[0].text, _MAX_TEXT_LENGTH)
    if len(node_ids) > 1:
        return abbreviate_names(f"node {node_id}" for node_id in node_ids)
    if node_ids:
        sources = [finding.data_source for finding in findings if finding.data_source]
        return f"node {sanitize_line(node_ids[0])} ({abbreviate_names(sources) or description})"
    keys = [f"{finding.data_source} {finding.key}".strip() for finding in findings if finding.key]
    return abbreviate_names(keys) or description
