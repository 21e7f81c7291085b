"""Warnings about an override that replaces a whole mapping, for rules and raw overrides alike.

Such an override drops the nested keys that it lacks, and freezes the values that it copies. This module performs no
I/O.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent, find_changed_paths, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import get_value, iter_leaves
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.render.node_data import NodeData, RawOverride
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind

type NodeWarnings = Iterator[tuple[OverrideWarning, list[str]]]
"""Warnings, each with the IDs of the affected nodes."""


def find_rule_mapping_warnings(rule: Rule, nodes: Sequence[NodeData], masker: Masker) -> NodeWarnings:
    """Yield warnings if a rule's value is a mapping that replaces one of Fuel's mappings."""
    if not isinstance(rule.value, dict):
        return
    base_values = (
        (data.node.id, get_value(document, rule.key))
        for data in nodes
        if rule.scope.matches(data.node)
        for source, document in data.values.items()
        if rule.data_source in {None, source}
    )
    advice = f"To avoid this, set each nested key separately, as in {format_key(masker.mask_path(rule.key))}.NAME"
    for warning, node_ids in compare_with_base_values(rule, str(rule), base_values, masker):
        yield replace(warning, message=f"{warning.message}. {advice}", scope=rule.scope), node_ids


def compare_with_base_values(
    override: Rule | RawOverride, subject: str, base_values: Iterable[tuple[str, JsonOrAbsent]], masker: Masker
) -> NodeWarnings:
    """Yield warnings if an override lacks nested keys that the nodes have, or contains copies of their values.

    Args:
        subject: The phrase that refers to the override in the messages.
        base_values: Pairs of a node ID and a value that the override replaces on that node.
    """
    dropped: dict[KeyPath, None] = {}
    frozen: dict[KeyPath, None] = {}
    dropping_ids: dict[str, None] = {}
    freezing_ids: dict[str, None] = {}
    leaves = list(iter_leaves(override.value)) if isinstance(override.value, dict) else []
    for node_id, base in base_values:
        if not isinstance(base, dict):
            continue
        if paths := list(iter_missing_paths(base, override.value)):
            dropped |= dict.fromkeys(paths)
            dropping_ids[node_id] = None
        if paths := [path for path, leaf in leaves if path and is_json_equal(leaf, get_value(base, path))]:
            frozen |= dict.fromkeys(paths)
            freezing_ids[node_id] = None
    if dropped:
        names = format_masked_keys(((*override.key, *path) for path in dropped), masker)
        message = f"{subject} replaces the entire mapping, so it drops {names}"
        yield OverrideWarning(WarningKind.DROPPED, override.key, message), list(dropping_ids)
    if frozen:
        names = format_masked_keys(((*override.key, *path) for path in frozen), masker)
        message = f"{subject} freezes copies of Fuel's values, which no longer follow changes in Fuel: {names}"
        yield OverrideWarning(WarningKind.FROZEN, override.key, message), list(freezing_ids)


def iter_missing_paths(old: JsonOrAbsent, new: JsonOrAbsent) -> Iterator[KeyPath]:
    """Yield the keys that are in ``old`` but not in ``new``, even if ``new`` replaces a mapping with a scalar."""
    for path in find_changed_paths(old, new):
        old_value = get_value(old, path)
        if get_value(new, path) is ABSENT:
            yield path
        elif isinstance(old_value, dict):
            yield from ((*path, name) for name in old_value)


def format_masked_keys(keys: Iterable[KeyPath], masker: Masker) -> str:
    """Return a shortened list of key names for a warning, without any secrets."""
    # Somebody may have pasted a whole KEY=VALUE as a name, and the value may be a password.
    return format_names(format_key(masker.mask_path([name.partition("=")[0] for name in key])) for key in keys)
