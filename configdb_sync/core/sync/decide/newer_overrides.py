"""Find the overrides in a node's files that are newer than a restored backup. See ``render.disputes``."""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import product

from configdb_sync.basics.common.jsonvalues import ABSENT, find_changed_paths, is_json_equal
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import get_value, is_prefix, iter_leaves, overlaps_any
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.render.disputes import build_dispute
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind
from configdb_sync.core.sync.attribute.base_values import NodeValues, SourceDocument
from configdb_sync.core.sync.attribute.manual_edits import format_masked_keys
from configdb_sync.core.sync.attribute.overridden_leaves import replace_leaves
from configdb_sync.core.sync.read.node import OpenNode
from configdb_sync.errors import NewerThanBackupError


def add_disputes(rendering: Rendering, documents: Mapping[str, NodeValues], stage: Stage | None) -> NodeData:
    """Return the node's data with a dispute for each key on which its files contradict the backup's ``rendering``."""
    data, sources = rendering.data, [node_values.source for node_values in documents.values()]
    # In a deployment, a file without a marker may just have been written by Fuel, and says nothing about overrides.
    intact = [source for source in sources if stage is None or source.marker.keys]
    # Neither does it at other times, if another of the node's files still has the override.
    marked_keys = [key for source in intact for key in source.marker.keys]
    paths = {
        path
        for source in intact
        for path in _iter_newer_leaves(source, rendering)
        if source.marker.keys or not overlaps_any(path, marked_keys)
    }
    # A rule is suspended as a whole, so all of its key is kept.
    paths |= {rule.key for rule in rendering.used_rules if overlaps_any(rule.key, paths)}
    keys = {path for path in paths if paths.isdisjoint(path[:depth] for depth in range(len(path)))}
    found = {**rendering.effective, **{source.data_source: source.file_values for source in intact}}
    for name, key in product(found.keys() - {source.data_source for source in intact if source.marker.keys}, keys):
        # Another file, such as globals.yaml, may still have the override that Fuel has just overwritten here.
        values = [get_value(source.file_values, key) for source in intact if overlaps_any(key, source.marker.keys)]
        if values and get_value(found[name], key) is not ABSENT:
            found[name] = replace_leaves(found[name], {key: values[0]}, found[name])
    disputes = frozenset(rendering.disputes).union(build_dispute(key, rendering.used_rules) for key in keys)
    return replace(data, ledger=replace(data.ledger, disputes=disputes), found=found)


def inherit_disputes(rendering: Rendering, accepted: Rendering, documents: Mapping[str, NodeValues]) -> NodeData:
    """Return the data of a node whose files are new, with the values that the other nodes have kept.

    Otherwise, this node alone would get the backup's password. ``accepted`` is its rendering with the others' values.
    """
    data = rendering.data
    own_keys = [key for node_values in documents.values() for key in node_values.source.marker.keys]
    own_keys += (dispute.key for dispute in rendering.disputes)
    changed_rules = {*rendering.used_rules} ^ {*accepted.used_rules}
    keys = {rule.key for rule in changed_rules if not overlaps_any(rule.key, own_keys)}
    disputes = frozenset(rendering.disputes).union(build_dispute(key, rendering.used_rules) for key in keys)
    found = {
        name: replace_leaves(values, {key: get_value(accepted.effective, (name, *key)) for key in keys}, values)
        for name, values in rendering.effective.items()
    }
    return replace(data, ledger=replace(data.ledger, disputes=disputes), found=found) if keys else data


def _iter_newer_leaves(source: SourceDocument, rendering: Rendering) -> Iterator[KeyPath]:
    """Yield the leaves that a sync would change, and whose overrides in the file are not those of the backup."""
    values, effective = source.file_values, rendering.effective.get(source.data_source, {})
    synced = [entry for entry in rendering.data.ledger.synced if entry.data_source == source.data_source]
    same_keys = [key for key, _, digest in synced if digest == compute_digest(get_value(values, key))]
    newer_keys = [key for key, _, _ in synced if key not in same_keys]
    newer_keys += [key for key in source.marker.keys if not (source.matches_record and overlaps_any(key, same_keys))]
    for path in find_changed_paths(dict(values), dict(effective)):
        for leaf, _ in (pair for side in (values, effective) for pair in iter_leaves(get_value(side, path), path)):
            is_same = is_json_equal(get_value(values, leaf), get_value(effective, leaf))
            is_parent = any(isinstance(block := get_value(side, leaf), dict) and block for side in (values, effective))
            is_known = any(is_prefix(key, leaf) for key in same_keys)
            if overlaps_any(leaf, newer_keys) and not (is_same or is_parent or is_known):
                yield leaf


def iter_acceptance_warnings(node: OpenNode, rendering: Rendering) -> Iterator[OverrideWarning]:
    """Yield a warning for each disputed key, whose value ``--accept-node`` stores as a rule."""
    for key in sorted(node.context.rules.masker.mask_path(dispute.key) for dispute in rendering.disputes):
        message = f"the sync changes the rules to keep the node's value of {format_key(key)}"
        yield OverrideWarning(WarningKind.ACCEPTED, key, message)


def iter_dispute_errors(node: OpenNode, rendering: Rendering) -> Iterator[NewerThanBackupError]:
    """Yield an error for each of the node's files that keeps a disputed value."""
    command = f"configdb-sync sync --env {node.options.environment}"
    for source, path in node.map_sources_to_paths().items():
        keys = [dispute.key for dispute, sources in rendering.disputes.items() if source in sources]
        if keys:
            names = format_masked_keys(keys, node.context.rules.masker)
            yield NewerThanBackupError(
                f"the overrides of {names} differ from the restored backup, so the node keeps its values",
                hint=f"store the nodes' values as rules with `{command} --accept-node`, or write the backup's values"
                f" with `{command} --accept-configdb`",
                node=node.id,
                file=path,
                data_source=source,
            )
