"""Render the override rules on a node's own values, and note in its ledger what they make stale (U32)."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from itertools import product

from configdb_sync.basics.common.jsonvalues import is_json_equal
from configdb_sync.basics.hiera import hierarchy
from configdb_sync.basics.hiera.data_sources import SUFFIX
from configdb_sync.basics.hiera.layers import LayerBuilder
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.derived_values import (
    GLOBALS,
    find_values_copied_to_globals,
    is_read_by_globals_task,
    is_still_in_globals,
)
from configdb_sync.core.overrides.ledger import CopiedValue, HeldBackValue, Ledger
from configdb_sync.core.overrides.node_data import Documents, NodeData
from configdb_sync.core.overrides.node_services import find_missing_types
from configdb_sync.core.overrides.rendering import Rendering, render
from configdb_sync.core.overrides.rules import Rule, RuleSet
from configdb_sync.core.overrides.warnings import (
    find_changed_lists,
    find_held_back_values,
)
from configdb_sync.core.sync.attribute.base_values import NodeValues
from configdb_sync.core.sync.attribute.documents import fetch_outdated_values
from configdb_sync.core.sync.attribute.overridden_leaves import iter_written_changes
from configdb_sync.core.sync.attribute.plugin_copies import follow_copies
from configdb_sync.core.sync.node_log import log_step
from configdb_sync.core.sync.options import Accept
from configdb_sync.core.sync.read.node import OpenNode
from configdb_sync.infrastructure.store.records import Record


def render_rules(
    node: OpenNode, inventory_node: Node, data_sources: Collection[str], documents: Mapping[str, NodeValues]
) -> tuple[RuleSet, Rendering | None]:
    """Turn the rules into this node's override documents. The rendering is None if nothing is or was overridden.

    A rule names one leaf, but ConfigDB replaces whole top-level keys. So the rule ``db.port=3307`` on a file with
    ``db: {host: a, port: 3306}`` is rendered as ``db: {host: a, port: 3307}``. If Fuel changes the host, that block
    would hide the new one. Rules are therefore rendered in every run, on the values that it is about to upload.

    The node's *ledger* lists the blocks that came from rules, as opposed to raw overrides. Nothing is stored here.
    """
    rules, remote = node.context.rules, node.remote
    records = {name: own.source.record for name, own in documents.items() if own.source.record}
    has_overrides_in_files = any(record.overridden for record in records.values())
    has_overrides = has_overrides_in_files or any(map(remote.has_overrides, documents))

    # Without ETags, even an empty ledger costs a request, so it is read only if something suggests that it exists.
    ledger = Ledger()
    if has_overrides or rules.rule_set.revision or remote.has_etags:
        ledger = remote.ledger
    rule_set = rules.get_current_rules(ledger)
    active_rules = rule_set.list_possible_rules(rules.now, inventory_node)
    if not (has_overrides or active_rules or _may_have_had_overrides(node, ledger)):
        return rule_set, None

    data = _collect_rendering_inputs(node, inventory_node, data_sources, documents, ledger)
    # Only this run sees both the old and the new values, so it must note what the overrides make stale.
    replaced_values = {
        name: remote.get_values(name) for name, own in documents.items() if own.digest != remote.get_values_digest(name)
    }
    ledger = add_stale_values_to_ledger(data, replaced_values, records, active_rules)
    return rule_set, render(replace(data, ledger=ledger), rule_set, rules.now)


def _may_have_had_overrides(node: OpenNode, ledger: Ledger) -> bool:
    """Return whether a node needs a rendering so that the end of an override is recorded, and then deployed."""
    if node.options.ambiguity_winner is Accept.CONFIGDB:
        # After a restore, this run may take back an override that only the files remember.
        return True
    return ledger != Ledger() or bool(node.context.get_tracked_keys(node.id))


def _collect_rendering_inputs(
    node: OpenNode,
    inventory_node: Node,
    data_sources: Collection[str],
    documents: Mapping[str, NodeValues],
    ledger: Ledger,
) -> NodeData:
    """Return the node's documents as ConfigDB will have them after the upload, and Hiera's order of them."""
    remote = node.remote
    # A document that this run cannot read still decides where rules go, so its stored values stand in.
    values = {name: documents[name].values if name in documents else remote.get_values(name) for name in data_sources}

    # The order depends on the node's facts, which Puppet takes from the base files as they are.
    base_values = {path.removesuffix(SUFFIX): document.values for path, document in node.base_documents.items()}
    node_hierarchy = hierarchy.from_json(node.hierarchy or remote.hierarchy)
    order = LayerBuilder(node.options.data_sources).order_sources(values | base_values, node_hierarchy)

    levels_by_source = {
        name: [*remote.get_outer_levels(name), (values[name], remote.get_overrides(name))] for name in data_sources
    }
    return NodeData.from_documents(
        inventory_node,
        order.hierarchy,
        levels_by_source,
        ledger,
        gaps=order.gaps,
        missing_types=find_missing_types(inventory_node, order.facts.scope, node_hierarchy.option_types),
        can_render=node.context.remote.overrides.can_render,
    )


def follow_plugin_copies(
    node: OpenNode, rule_set: RuleSet, rendering: Rendering, documents: Mapping[str, NodeValues]
) -> tuple[Rendering, dict[str, NodeValues]]:
    """Correct the overrides that plugins have copied. Return the new rendering, and the documents that changed."""
    stored_values = fetch_outdated_values(documents, node.remote)
    copies, corrected = follow_copies(documents, stored_values, rendering, node.options.accept)
    for own in corrected.values():
        log_step(node.id, own.source.path, "has a copy of an override that has since changed or ended")
    data = rendering.data
    if not corrected and copies == data.ledger.plugin_copies:
        return rendering, {}
    values = {**data.values, **{name: own.values for name, own in corrected.items()}}
    data = replace(data, values=values, ledger=replace(data.ledger, plugin_copies=copies))
    return render(data, rule_set, node.context.rules.now), corrected


def add_stale_values_to_ledger(
    data: NodeData, stored_values: Documents, records: Mapping[str, Record], rules: Collection[Rule]
) -> Ledger:
    """Return the node's ledger, updated with the values that overrides make stale.

    These are Fuel's new values that a raw override or a rule's list holds back, and overridden values that Fuel has
    copied to ``globals``.

    Args:
        stored_values: The stored values of the data sources that are about to be uploaded.
        records: What earlier runs wrote to the node's files, by data source.
        rules: The rules in force on the node.
    """
    held_back: set[HeldBackValue] = set()
    for override in data.raw:
        data_source = override.address.data_source
        if override.hidden_by is None:
            held_back.update(
                find_held_back_values(data, override, stored_values.get(data_source, data.values[data_source]))
            )
    copies = {copy for copy in data.ledger.copied if is_still_in_globals(copy, data.values)}
    copies.update(_find_copies_of_written_values(data, stored_values, records))
    copies.update(_find_copies_of_repeated_values(data, stored_values, rules))
    lists = frozenset(entry for rule in rules for entry in find_changed_lists(data, rule, stored_values))
    return replace(data.ledger, held_back=frozenset(held_back), copied=frozenset(copies), changed_lists=lists)


def _find_copies_of_written_values(
    data: NodeData, stored_values: Documents, records: Mapping[str, Record]
) -> Iterator[CopiedValue]:
    """Yield the overrides that Fuel's task has read from its input files and put into a new ``globals``."""
    if GLOBALS not in stored_values:
        return  # The file has not changed, so it has no new copies.
    old_globals, new_globals = stored_values[GLOBALS], data.values[GLOBALS]
    for data_source in filter(is_read_by_globals_task, records):
        for key, value in iter_written_changes(records[data_source].overridden):
            yield from find_values_copied_to_globals(data_source, key, value, old_globals, new_globals)


def _find_copies_of_repeated_values(
    data: NodeData, stored_values: Documents, rules: Collection[Rule]
) -> Iterator[CopiedValue]:
    """Yield the values in ``globals`` that were Fuel's, and that only a rule still holds there.

    Suppose that both Fuel and a rule say ``debug: true``, and Fuel changes to false. ``globals`` does not change, but
    it now has its value from the rule.
    """
    globals_values = data.values.get(GLOBALS, {})
    for data_source, rule in product(filter(is_read_by_globals_task, stored_values), rules):
        path = (data_source, *rule.key)
        was_fuel_value = is_json_equal(get_value(stored_values, path), rule.target)
        is_fuel_value = is_json_equal(get_value(data.values, path), rule.target)
        if was_fuel_value and not is_fuel_value and stored_values[data_source]:
            yield from find_values_copied_to_globals(data_source, rule.key, rule.target, {}, globals_values)
