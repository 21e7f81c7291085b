"""An environment's overrides and the watch's findings, as the API lists them (U25, U27, U29).

Owners see what is about their own data sources alone (T12): ``owned`` are their names, None for an operator.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

import msgspec

from configdb_sync.common.names import format_level_path, parse_level_path
from configdb_sync.configdb.addresses import Addresses
from configdb_sync.configdb.model import OverrideSummary
from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.results import OverrideStatus
from configdb_sync.overrides.rules import Rule
from configdb_sync.overrides.states import OWN_LEVEL, NodeState
from configdb_sync.store.findings import FindingKind, StoredFinding
from configdb_sync.store.sync_states import NodeRow
from configdb_sync.tenant_service.status_page.queries import SourceOwner
from configdb_sync.tenant_service.status_page.representations import moment_text

INEFFECTIVE, ENDING = "ineffective", "ending"
_DRIFTED = frozenset({FindingKind.DRIFT, FindingKind.WITHHELD})
_CAUSE = re.compile(r"( is (?:blocked|shadowed) by )(.*)", re.DOTALL)
Item = dict[str, Any]


def build_override_item(status: OverrideStatus, owners: Mapping[str, SourceOwner], *, is_tenant: bool) -> Item:
    """Return the JSON form of a rule or raw override. For a tenant, ``owners`` has only its own data sources."""
    is_ineffective = status.is_ineffective  # It depends on the winning rules, which are hidden from tenants below.
    if is_tenant:
        states = {
            node_id: NodeState(state.state, state.cause and _redact_cause(state.cause, owners))
            for node_id, state in status.nodes.items()
        }
        status = replace(status, nodes=states)
    item, override = (
        msgspec.json.decode(msgspec.json.encode(status.to_record())) | {"ineffective": is_ineffective},
        status.override,
    )
    if isinstance(override, Rule):
        item |= {"created_at": moment_text(override.created_at), "expires_at": moment_text(override.expires_at)}
    owner = owners.get(item["data_source"])
    return item | {"tenant": owner and owner.tenant, "manager": None if is_tenant else item["manager"]}


def override_marker(item: Mapping[str, Any]) -> str:
    """Return what identifies an override within its environment, for the next page."""
    identity = [item["applies_to"], item["data_source"], item["key"], item["expires_at"] is not None]
    return json.dumps(identity, separators=(",", ":"))


def filter_overrides(items: Iterable[Item], text: str, only: str) -> list[Item]:
    """Return the items that contain ``text``, ignoring case. ``only`` is ``INEFFECTIVE``, ``ENDING`` or empty."""

    def is_match(item: Item) -> bool:
        if (only == INEFFECTIVE and not item["ineffective"]) or (only == ENDING and item["expires_at"] is None):
            return False
        parts = [item[name] or "" for name in ("applies_to", "data_source", "author", "reason")]
        parts += [format_key(item["key"]), json.dumps(item["value"], ensure_ascii=False)]
        return any(text.casefold() in part.casefold() for part in parts)

    return list(filter(is_match, items))


def finding_items(
    found: Iterable[StoredFinding], owned: Collection[str] | None, changes: Mapping[str, Sequence[str]]
) -> list[Item]:
    """Return findings as the API shows them; ``changes``: how files differ, by the identity of the finding."""
    return [
        {
            "kind": one.finding.kind.value,
            "text": _redact_finding(one.finding.text, owned),
            "node": one.finding.node or None,
            "data_source": one.finding.data_source or None,
            "level": one.finding.level or None,
            "key": one.finding.key or None,
            "count": one.finding.count,
            "changes": list(changes.get(one.finding.id, ())),
            "first_seen_at": moment_text(one.first_seen),
            "last_seen_at": moment_text(one.last_seen),
            "settled_at": moment_text(one.resolved_at),
        }
        for one in found
        if owned is None or one.finding.data_source in owned
    ]


def finding_marker(item: Mapping[str, Any]) -> str:
    """Return what names a finding within its environment, for the next page."""
    return json.dumps([item[name] for name in ("kind", "node", "data_source", "level", "key")], separators=(",", ":"))


def chosen_findings(items: Iterable[Item], text: str) -> list[Item]:
    """Return the findings that contain a text, whatever its case."""
    named = ("kind", "text", "node", "data_source", "level", "key")

    def wanted(item: Item) -> bool:
        parts = [*(item[name] or "" for name in named), *item["changes"]]
        return any(text.casefold() in part.casefold() for part in parts)

    return [item for item in items if wanted(item)]


def overridden_places(found: Iterable[OverrideSummary], owned: Collection[str] | None) -> frozenset[str]:
    """Return the innermost levels, as places, that have overrides."""
    return frozenset(
        format_level_path(parse_level_path(one.level_path)[-1:])
        for one in found
        if owned is None or one.data_source in owned
    )


def node_marks(
    rows: Iterable[NodeRow],
    found: Iterable[StoredFinding],
    overridden: Collection[str],
    addresses: Addresses,
    owned: Collection[str] | None,
) -> dict[str, tuple[str, ...]]:
    """Return by node whether it is ``drifted``, by the watch's last round, or ``overridden``: has overrides of its own.

    ``overridden``: the levels that have overrides. Nodes without a mark are left out.
    """
    drifted = {
        one.finding.node
        for one in found
        if one.finding.kind in _DRIFTED and (owned is None or one.finding.data_source in owned)
    }
    marks = {}
    for row in rows:
        levels = addresses.resolve_node(row.node, row.fqdn) if overridden else None
        own = levels is not None and format_level_path(levels[-1:]) in overridden
        of_node = (*(["drifted"] if row.node in drifted else []), *(["overridden"] if own else []))
        if of_node:
            marks[row.node] = of_node
    return marks


def _redact_finding(text: str, owned: Collection[str] | None) -> str:
    return text if owned is None else _CAUSE.sub(lambda match: match[1] + _redact_cause(match[2], owned), text)


def _redact_cause(cause: str, owned: Collection[str]) -> str:
    """Hide a cause that might name another tenant's data source or rule (T12)."""
    return cause if cause in owned or cause == OWN_LEVEL else "another data source or override"
