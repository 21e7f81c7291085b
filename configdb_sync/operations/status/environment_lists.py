"""Builds and filters the lists of an environment's overrides and findings."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence

import msgspec

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import parse_level_path
from configdb_sync.basics.common.wording import format_count
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.configdb.client.addresses import Addresses
from configdb_sync.configdb.client.model import OVERRIDES, OverrideSummary
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.history_entries import Change
from configdb_sync.core.overrides.results import OverrideStatus
from configdb_sync.core.overrides.tracking.states import DeploymentState, KeyState, State
from configdb_sync.infrastructure.store.sync_states import NodeRow
from configdb_sync.operations.findings.model import StoredFinding
from configdb_sync.operations.status.parameters import OverridesQuery
from configdb_sync.operations.status.queries import SourceOwner
from configdb_sync.operations.status.representations import (
    NodeItem,
    OverrideChangeItem,
    OverrideItem,
    RemovedOverrideItem,
)


def build_override_item(status: OverrideStatus, owners: Mapping[str, SourceOwner]) -> OverrideItem:
    """Return the representation of a rule or raw override."""
    output = status.to_output()
    owner = owners.get(output.data_source or "")
    return OverrideItem(
        **msgspec.structs.asdict(output),
        tenant=owner.tenant if owner else None,
        document_author=status.last_write.author if status.last_write else None,
    )


def format_override_marker(override: OverrideItem) -> str:
    """Return the pagination marker that identifies an override within its environment."""
    return format_marker([override.applies_to, override.data_source, override.key, override.expires_at is not None])


def filter_overrides(overrides: Iterable[OverrideItem], query: OverridesQuery) -> list[OverrideItem]:
    """Return the overrides that match the ``text`` and ``only`` parameters."""

    def matches_query(override: OverrideItem) -> bool:
        if query.only == "ineffective" and not override.ineffective:
            return False
        if query.only == "temporary" and override.expires_at is None:
            return False
        searchable_fields = [override.applies_to, override.data_source, override.author, override.reason]
        return _any_field_contains(
            [*searchable_fields, format_key(override.key), json.dumps(override.value, ensure_ascii=False)], query.text
        )

    return list(filter(matches_query, overrides))


def build_removed_items(removed_keys: Iterable[KeyState]) -> list[RemovedOverrideItem]:
    """Return a sorted list of the removed overrides, with one item per key that lists the affected nodes."""
    items: dict[KeyPath, RemovedOverrideItem] = {}
    for entry in removed_keys:
        if entry.key not in items:
            items[entry.key] = RemovedOverrideItem(
                key=list(entry.key), pending_nodes=[], undeployed_nodes=[], unknown_nodes=[]
            )
        item = items[entry.key]
        if entry.state is State.PENDING:
            item.pending_nodes.append(entry.node)
        else:
            (item.unknown_nodes if entry.deployment is DeploymentState.UNKNOWN else item.undeployed_nodes).append(
                entry.node
            )
    return [items[key] for key in sorted(items)]


def matches_removed_override(item: RemovedOverrideItem, query: OverridesQuery) -> bool:
    """Return whether a removed override should be listed on the requested page."""
    return not (query.only or query.expiring or query.marker) and _any_field_contains(
        [format_key(item.key)], query.text
    )


def build_change_items(history: Sequence[Change], masker: Masker) -> list[OverrideChangeItem]:
    """Return the change history of the rules and raw overrides, newest first. Values are omitted."""
    items = []
    for entry in reversed(history):
        change = entry.without_takeovers()
        old_rules, new_rules = ({rule.id: rule for rule in rules} for rules in (change.removed, change.added))
        descriptions = []
        for rule in (old_rules | new_rules).values():
            if rule.id not in new_rules:
                verb = "unset"
            elif rule.id in old_rules:
                verb = "changed"
            else:
                verb = "set"
            descriptions.append(f"{verb} {format_key(masker.mask_path(rule.key))} for {rule.scope}")
        descriptions += [f"changed {block}" for block in change.blocks if block.kind == OVERRIDES]
        if entry.takeovers:
            descriptions.append(f"took over {format_count(len(entry.takeovers), 'rule')}")
        if descriptions:
            items.append(
                OverrideChangeItem(
                    number=change.revision,
                    time=change.time,
                    author=change.author,
                    reason=change.reason,
                    descriptions=descriptions,
                )
            )
    return items


def format_finding_marker(finding: StoredFinding) -> str:
    """Return the pagination marker that identifies a finding within its environment."""
    return format_marker([finding.kind, finding.node, finding.data_source, finding.level, finding.key])


def filter_findings(findings: Iterable[StoredFinding], text: str | None) -> list[StoredFinding]:
    """Return the findings that contain ``text``, ignoring case."""
    return [
        finding
        for finding in findings
        if _any_field_contains(
            [
                finding.kind,
                finding.text,
                finding.node and f"node {finding.node}",
                finding.data_source,
                finding.level,
                finding.key,
                *finding.changes,
            ],
            text,
        )
    ]


def build_node_item(row: NodeRow, node: Node | None) -> NodeItem:
    """Return the API representation of a node.

    ``node`` provides the name and roles. It is None if the node is not stored in ConfigDB.
    """
    if node is None:
        return NodeItem(node=row.node, fqdn=row.fqdn, name=None, roles=())
    return NodeItem(node=row.node, fqdn=row.fqdn, name=node.name, roles=node.roles)


def filter_nodes(nodes: Iterable[NodeItem], text: str) -> list[NodeItem]:
    """Return the nodes whose ID, names or roles contain ``text``, ignoring case."""
    return [node for node in nodes if _any_field_contains([node.node, node.fqdn, node.name, *node.roles], text)]


def format_marker(fields: Sequence[object]) -> str:
    """Combine the fields that identify a list item into a pagination marker."""
    return json.dumps(fields, separators=(",", ":"))


def find_overridden_ids(
    rows: Iterable[NodeRow], overrides: Iterable[OverrideSummary], addresses: Addresses
) -> set[str]:
    """Return the IDs of the nodes that have overrides at the node level."""
    overridden_levels = {parse_level_path(override.level_path)[-1:] for override in overrides}
    levels_by_node = {row.node: addresses.resolve_node(row.node, row.fqdn) for row in rows if overridden_levels}
    return {node_id for node_id, levels in levels_by_node.items() if levels and levels[-1:] in overridden_levels}


def _any_field_contains(fields: Iterable[str | None], text: str | None) -> bool:
    return not text or any(text.casefold() in field.casefold() for field in fields if field)
