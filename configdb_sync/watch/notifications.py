"""Tells the Fuel UI of findings, once each, and marks that as read when they are settled (U29).

One notification is about all new findings of one kind in an environment: a change on a thousand nodes is one.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby

from configdb_sync.common.names import sanitize_line
from configdb_sync.nailgun.client import NailgunClient
from configdb_sync.store.findings import Finding, FindingKind, FindingStore
from configdb_sync.watch.findings import abbreviate_names

_MAX_TEXT_LENGTH = 160
_HEADLINES = {
    FindingKind.DRIFT: "settings differ from ConfigDB",
    FindingKind.WITHHELD: "changes are withheld until someone approves them",
    FindingKind.NODE_FAILED: "nodes cannot be worked on",
    FindingKind.NODE_WITHOUT_RUN: "nodes had no run for a long time",
    FindingKind.OVERRIDE_EXPIRED: "expired overrides are still on nodes",
    FindingKind.OVERRIDE_WITHOUT_EFFECT: "overrides have no effect",
    FindingKind.VALUE_HELD_BACK: "raw overrides hold back values that Fuel has changed",
    FindingKind.GLOBALS_STALE: "Fuel's globals task must run",
    FindingKind.RUN_FAILED: "the last run failed",
    FindingKind.RUN_MISSING: "there was no run for a long time",
    FindingKind.CONFIGDB_UNAVAILABLE: "ConfigDB does not answer",
    FindingKind.NODES_UNAVAILABLE: "the nodes cannot be asked",
    FindingKind.NOT_WATCHED: "the environment cannot be looked at",
}


def notify(findings: FindingStore, client: NailgunClient, environment: int) -> None:
    """Tell of what is new, and mark as read what is settled. Raises as the client does, and ``StateError``."""
    new = sorted(
        (one.finding for one in findings.list_open(environment) if one.notification is None),
        key=lambda finding: finding.kind.value,
    )
    for kind, group in groupby(new, key=lambda finding: finding.kind):
        found = list(group)
        findings.set_notification(found, client.notify(environment, format_notification(kind, found)))
    for number in findings.list_resolved_notifications(environment):
        client.mark_as_read(number)
        findings.clear_notification(number)


def format_notification(kind: FindingKind, found: Sequence[Finding]) -> str:
    """Return a notification's text: how many, on which nodes or where, without values."""
    return f"ConfigDB: {_HEADLINES[kind]}: {_format_subjects(found)}. `configdb-sync watch --last` shows all."


def _format_subjects(found: Sequence[Finding]) -> str:
    nodes = dict.fromkeys(finding.node for finding in found if finding.node)
    if nodes and len(nodes) > 1:
        return abbreviate_names([f"node {node}" for node in nodes])
    if nodes:
        node = next(iter(nodes))
        sources = [finding.data_source for finding in found if finding.data_source]
        return f"node {sanitize_line(node)}" + (
            f" ({abbreviate_names(sources)})" if sources else f" ({_shorten_text(found[0])})"
        )
    keys = [f"{finding.data_source} {finding.key}".strip() for finding in found if finding.key]
    return abbreviate_names(keys) if keys else _shorten_text(found[0])


def _shorten_text(finding: Finding) -> str:
    return sanitize_line(finding.text, _MAX_TEXT_LENGTH)
