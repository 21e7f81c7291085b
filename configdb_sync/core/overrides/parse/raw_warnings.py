"""Warnings about edits of values and raw overrides, for the ``config`` commands and the ConfigDB API alike.

The messages do not say how to set a rule, because that depends on the interface. ``format_warnings`` adds the advice.

This module performs no I/O.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.masking import Masker, contains_mask
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.model import VALUES, DocumentEdit
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.model.rules import Scope
from configdb_sync.core.overrides.render.node_data import NodeData, RawOverride
from configdb_sync.core.overrides.report.results import ChangeResult, OverrideStatus
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.core.overrides.validate.mapping_warnings import (
    NodeWarnings,
    compare_with_base_values,
    format_masked_keys,
    iter_missing_paths,
)

type Warnings = Mapping[OverrideWarning, list[str]]
"""Warnings, each mapped to the IDs of the affected nodes."""

_KINDS_AVOIDED_BY_RULES = frozenset(
    {WarningKind.DROPPED, WarningKind.FROZEN, WarningKind.OVERWRITTEN, WarningKind.NO_EFFECT, WarningKind.LITERAL_KEY}
)


def find_edit_warnings(edits: Sequence[DocumentEdit], nodes: Sequence[NodeData], preview: ChangeResult) -> Warnings:
    """Return all warnings about document edits, starting with the warnings about lost data.

    Args:
        edits: The documents before and after the edits.
        nodes: The data of the affected nodes after the edits.
        preview: The result of ``OverrideEditor.preview`` for the edits. Its warnings are included.
    """
    found: list[tuple[OverrideWarning, list[str]]] = []
    masker, nodes_by_id = preview.masker, {data.node.id: data for data in nodes}
    for status in preview.statuses:
        if isinstance(override := status.override, RawOverride):
            # Even if another file shadows the override, it is written to its own file, where `globals` may read it.
            reached = [nodes_by_id[node_id] for node_id, state in status.nodes.items() if state.winner is None]
            base_values = ((data.node.id, _find_base_block(data, override)) for data in reached)
            found += compare_with_base_values(override, _describe_raw_override(override, masker), base_values, masker)
    for edit in edits:
        found += _find_replaced_keys(edit, masker)
        found += _find_placeholders(edit, masker)
        if edit.kind == VALUES:
            found += _find_ineffective_values(edit, nodes, masker)
    for status in preview.statuses:
        found += _describe_states(status, masker)
    warnings: dict[OverrideWarning, list[str]] = {}
    for warning, node_ids in (*found, *preview.warnings.items()):
        warnings.setdefault(warning, []).extend(node_ids)
    return warnings


def format_warnings(warnings: Warnings, how_to_set_rule: str) -> list[str]:
    """Return one line for each distinct message, with the affected nodes.

    The first warning of each kind precedes all others, so that a shortened list still shows every kind of problem.
    ``how_to_set_rule`` is the command or request that is recommended if a rule would avoid the problem.
    """
    node_ids: dict[tuple[WarningKind, str], dict[str, None]] = defaultdict(dict)
    for warning, ids in warnings.items():
        node_ids[warning.kind, warning.message] |= dict.fromkeys(ids)
    kinds_avoided_by_rules = _KINDS_AVOIDED_BY_RULES - {item.kind for item in warnings if isinstance(item.scope, Scope)}
    first_lines: dict[WarningKind, str] = {}
    other_lines = []
    for (kind, message), unique_ids in node_ids.items():
        line = f"{message} ({format_node_ids(list(unique_ids))})" if unique_ids else message
        if kind in first_lines:
            other_lines.append(line)
        elif kind in kinds_avoided_by_rules:
            first_lines[kind] = f"{line}. A rule avoids this: use {how_to_set_rule}"
        else:
            first_lines[kind] = line
    return [*first_lines.values(), *other_lines]


def _find_base_block(data: NodeData, override: RawOverride) -> JsonOrAbsent:
    """Return the block that a raw override replaces in its data source, or else hides in one of lower priority."""
    source, _, key = override.address
    sources = [source]
    # Fuel's tasks always merge service options, so a file cannot hide the options in other files.
    if source in data.hierarchy and key != CONFIGURATION_KEY:
        sources = list(data.hierarchy[data.hierarchy.index(source) :])
    return next((data.values[name][key] for name in sources if key in data.values.get(name, {})), ABSENT)


def _find_replaced_keys(edit: DocumentEdit, masker: Masker) -> NodeWarnings:
    """Yield a warning if an edit sets some keys and removes others. An edit that only removes keys is deliberate."""
    if all(get_value(edit.after, path) is ABSENT for path in edit.changed_keys):
        return
    if edit.kind == VALUES:
        removed = list(iter_missing_paths(edit.before, edit.after))
    else:
        removed = [(key,) for key in edit.before if key not in edit.after]
    if removed:
        message = f"the write also removes {format_masked_keys(removed, masker)} from {_describe_document(edit)}"
        yield OverrideWarning(WarningKind.DROPPED, removed[0], message), []


def _find_placeholders(edit: DocumentEdit, masker: Masker) -> NodeWarnings:
    """Yield a warning if an edit stores a masked value. The commands reject such a value, but tuning-box does not."""
    if paths := [path for path in edit.changed_keys if contains_mask(get_value(edit.after, path))]:
        message = (
            f"the placeholder of a masked secret was stored in {format_masked_keys(paths, masker)}; send the real value"
        )
        yield OverrideWarning(WarningKind.PLACEHOLDER, paths[0], message), []


def _find_ineffective_values(edit: DocumentEdit, nodes: Iterable[NodeData], masker: Masker) -> NodeWarnings:
    """Yield warnings if edited values are hidden from the nodes, or will be replaced by the next sync."""
    address, changed_keys = edit.address, edit.changed_keys
    if address.innermost and changed_keys:
        message = "the next sync overwrites this edit with the values from the node's file"
        yield OverrideWarning(WarningKind.OVERWRITTEN, (), message), []
    hidden: dict[KeyPath, None] = {}
    node_ids = []
    new_values = {path: value for path in changed_keys if (value := get_value(edit.after, path)) is not ABSENT}
    for data in nodes:
        if data.node.levels[: len(address.levels)] == address.levels:
            document = data.compute_effective(data.rendered).get(address.data_source, {})
            if paths := [path for path in new_values if not is_json_equal(get_value(document, path), new_values[path])]:
                hidden |= dict.fromkeys(paths)
                node_ids.append(data.node.id)
    if hidden:
        names = format_masked_keys(hidden, masker)
        message = f"an override or a more specific level shadows {names} in {_describe_document(edit)}"
        yield OverrideWarning(WarningKind.SHADOWED, next(iter(hidden)), message), node_ids


def _describe_states(status: OverrideStatus, masker: Masker) -> NodeWarnings:
    """Yield a warning for each state in which a raw override or a rule on the same key does not reach a node."""
    override = status.override
    is_raw = isinstance(override, RawOverride)
    subject = _describe_raw_override(override, masker) if isinstance(override, RawOverride) else str(override)
    for state, node_ids in status.group_nodes().items():
        if state.is_problem or (is_raw and state.state is State.SHADOWED):
            kind = WarningKind.BLOCKED if state.state is State.BLOCKED else WarningKind.SHADOWED
            yield OverrideWarning(kind, status.key, f"{subject} is {state}"), node_ids
        elif is_raw and state.may_be_shadowed:
            message = f"{subject} may be shadowed by another Hiera file"
            yield OverrideWarning(WarningKind.MAYBE_SHADOWED, status.key, message), node_ids
    if is_raw and not status.nodes:
        yield OverrideWarning(WarningKind.ORPHANED, status.key, f"{subject} applies to no known node"), []
    elif is_raw and not status.has_effect:
        yield OverrideWarning(WarningKind.NO_EFFECT, status.key, f"{subject} has no effect on any node"), []


def _describe_raw_override(override: RawOverride, masker: Masker) -> str:
    # The level is omitted, so that the same override on many nodes needs only one line.
    return f"the raw override of {format_masked_keys([override.key], masker)} in {override.address.data_source}"


def _describe_document(edit: DocumentEdit) -> str:
    return f"the {edit.kind} of {edit.address.data_source} at {edit.address.level_text}"
