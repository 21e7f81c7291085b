"""Apply the override rules to a node's base values, and track values that are stale because of overrides."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from itertools import product

from configdb_sync.basics.common.jsonvalues import ABSENT, find_changed_paths, is_json_equal
from configdb_sync.basics.common.masking import Masker, is_secret_path
from configdb_sync.basics.common.optional_steps import Step
from configdb_sync.basics.hiera import hierarchy
from configdb_sync.basics.hiera.data_sources import SUFFIX
from configdb_sync.basics.hiera.layers import LayerBuilder
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.ledger import CopiedValue, KeyDigest, Ledger, compute_digest
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.options.node_services import find_missing_types
from configdb_sync.core.overrides.render.derived_values import (
    GLOBALS,
    find_values_copied_to_globals,
    is_read_by_globals_task,
)
from configdb_sync.core.overrides.render.node_data import Documents, NodeData
from configdb_sync.core.overrides.render.rendering import Rendering, render
from configdb_sync.core.overrides.report.warnings import find_changed_lists
from configdb_sync.core.sync.attribute.base_values import NodeValues
from configdb_sync.core.sync.attribute.documents import fetch_outdated_values
from configdb_sync.core.sync.attribute.evidence import NODE_LISTS
from configdb_sync.core.sync.attribute.lost_records import has_lost_base_values
from configdb_sync.core.sync.attribute.overridden_leaves import iter_written_changes
from configdb_sync.core.sync.attribute.plugin_copies import correct_globals, follow_copies
from configdb_sync.core.sync.decide.newer_overrides import add_disputes, inherit_disputes
from configdb_sync.core.sync.node_log import log_step
from configdb_sync.core.sync.options import Accept
from configdb_sync.core.sync.read.node import OpenNode
from configdb_sync.infrastructure.store.records import Record


def render_rules(
    node: OpenNode, inventory_node: Node, data_sources: Collection[str], documents: Mapping[str, NodeValues]
) -> tuple[RuleSet, Rendering | None]:
    """Render the rules into override documents for one node, without storing anything.

    A rule sets a single key, but ConfigDB replaces whole top-level blocks. For a file that contains
    ``db: {host: a, port: 3306}``, the rule ``db.port=3307`` is therefore rendered as ``db: {host: a, port: 3307}``. If
    Fuel later changed the host, this block would hide the change. To prevent that, every sync renders the rules again
    from the values it is about to upload.

    The node's *ledger* lists the rendered blocks, to distinguish them from those that other tools have stored. Such
    blocks are first adopted as rules.

    Returns:
        The rule set that was used, and the rendering. The rendering is None if the node has no current or past
            overrides, or if the environment cannot store rules.
    """
    rules, remote = node.context.rules, node.remote
    records = {name: node_values.source.record for name, node_values in documents.items() if node_values.source.record}
    has_overrides_in_files = any(record.overridden for record in records.values())
    has_overrides = has_overrides_in_files or any(map(remote.has_overrides, data_sources))

    # Without ETags, even an empty ledger costs a request, so it is read only if something suggests that it exists.
    ledger = Ledger()
    if has_overrides or rules.rule_set.revision or remote.has_etags:
        ledger = remote.ledger
    rule_set = rules.get_current_rules(ledger)
    active_rules = rule_set.list_possible_rules(rules.now, inventory_node)
    is_needed = has_overrides or active_rules or rule_set.holds or _may_have_had_overrides(node, ledger)
    if not (is_needed and node.context.remote.overrides.can_render):
        return rule_set, None

    data = _collect_rendering_inputs(node, inventory_node, data_sources, documents, ledger)
    rule_set, warnings = rules.adopt_outside_edits(data)
    node.plan.warnings += tuple(warnings)
    active_rules = rule_set.list_possible_rules(rules.now, inventory_node)
    # Stale values must be recorded now, because only this sync sees both the old and the new values.
    replaced_values = {
        name: remote.get_values(name)
        for name, node_values in documents.items()
        if node_values.digest != remote.get_values_digest(name)
    }
    with node.optional_steps.guard(Step.WARNINGS):
        lists = frozenset(entry for rule in active_rules for entry in find_changed_lists(data, rule, replaced_values))
        data = replace(data, ledger=replace(data.ledger, changed_lists=lists))
    ledger = add_copies_to_ledger(data, replaced_values, records, active_rules)
    ledger = replace(ledger, retired=ledger.retired.union(_iter_retired_secrets(data, replaced_values, rules.masker)))
    is_restored = node.supports_writes and _is_newer_than_state(node, documents)
    prefers_backup = node.supports_writes and node.options.ambiguity_winner is Accept.CONFIGDB
    if prefers_backup:
        ledger = replace(ledger, disputes=frozenset())
    rendering = render(replace(data, ledger=ledger), rule_set, rules.now)
    is_new = rule_set.revision and not node.records.local
    may_inherit = (is_new or is_restored) and node.options.stage and not prefers_backup
    if may_inherit and (accepted_rules := node.context.load_accepted_rules()) is not None:
        accepted = render(data, replace(rule_set, rules=tuple(accepted_rules)), rules.now)
        rendering = render(inherit_disputes(rendering, accepted, documents), rule_set, rules.now)
    if is_restored and not prefers_backup:
        rendering = render(add_disputes(rendering, documents, node.options.stage), rule_set, rules.now)
    return rule_set, rendering


def _is_newer_than_state(node: OpenNode, documents: Mapping[str, NodeValues]) -> bool:
    """Return whether the node's records come from a backup, or it got its overrides after the backup was taken."""
    is_unknown = any(has_lost_base_values(node_values.source, node.remote) for node_values in documents.values())
    return is_unknown or any(record.restored for record in node.records.local.values())


def _iter_retired_secrets(data: NodeData, stored_values: Documents, masker: Masker) -> Iterator[KeyDigest]:
    """Yield the new entries for ``Ledger.retired``, given the values that this sync is about to replace."""
    for source, key in ((source, key) for source, old in stored_values.items() for key in old.keys() - NODE_LISTS):
        old, new = (get_value(documents, (source, key)) for documents in (stored_values, data.values))
        for path in filter(is_secret_path, find_changed_paths(old, new, (key,))):
            # A name may be a secret too, and the ledger is not masked.
            if masker.mask_path(path) == path and all(get_value(side, path[1:]) is not ABSENT for side in (old, new)):
                yield KeyDigest(path, source, compute_digest(get_value(old, path[1:])))


def _may_have_had_overrides(node: OpenNode, ledger: Ledger) -> bool:
    """Return whether a node may have had overrides whose removal still has to be recorded and deployed."""
    if node.options.ambiguity_winner is Accept.CONFIGDB:
        # After a restore, this sync may revert an override that exists only in the node's files.
        return True
    return ledger != Ledger() or bool(node.context.get_tracked_keys(node.id))


def _collect_rendering_inputs(
    node: OpenNode,
    inventory_node: Node,
    data_sources: Collection[str],
    documents: Mapping[str, NodeValues],
    ledger: Ledger,
) -> NodeData:
    """Return the node's documents as they will be in ConfigDB after the upload, with their Hiera lookup order."""
    remote = node.remote
    # An unreadable file still affects which files the rules apply to, so use its values from ConfigDB.
    values = {name: documents[name].values if name in documents else remote.get_values(name) for name in data_sources}

    # The lookup order depends on the node's facts, which Puppet reads from the current base files.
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
    )


def follow_plugin_copies(
    node: OpenNode, rule_set: RuleSet, rendering: Rendering, documents: Mapping[str, NodeValues]
) -> tuple[Rendering, dict[str, NodeValues]]:
    """Update the outdated copies of overrides that plugins and Fuel's ``globals`` task have written to their files.

    Return the new rendering, and the documents that changed.
    """
    stored_values = fetch_outdated_values(documents, node.remote)
    copies, corrected = follow_copies(documents, stored_values, rendering, node.options.accept)
    for node_values in corrected.values():
        log_step(node.id, node_values.source.path, "has a copy of an override that has since been changed or removed")
    with node.optional_steps.guard(Step.GLOBALS):
        corrected |= correct_globals(documents, rendering)
    data = rendering.data
    if not corrected and copies == data.ledger.plugin_copies:
        return rendering, {}
    values = {**data.values, **{name: node_values.values for name, node_values in corrected.items()}}
    data = replace(data, values=values, ledger=replace(data.ledger, plugin_copies=copies))
    return render(data, rule_set, node.context.rules.now), corrected


def add_copies_to_ledger(
    data: NodeData, stored_values: Documents, records: Mapping[str, Record], rules: Collection[Rule]
) -> Ledger:
    """Return the node's ledger with the overridden values that Fuel has copied to ``globals.yaml``.

    Args:
        stored_values: The current ConfigDB values of the data sources that are about to be uploaded.
        records: The node's sync records, by data source.
        rules: The active rules for the node.
    """
    copies = set(data.globals_copies)
    copies.update(_find_copies_of_written_values(data, stored_values, records))
    copies.update(_find_copies_of_repeated_values(data, stored_values, rules))
    return replace(data.ledger, copied=frozenset(copies))


def _find_copies_of_written_values(
    data: NodeData, stored_values: Documents, records: Mapping[str, Record]
) -> Iterator[CopiedValue]:
    """Yield the overrides that Fuel's ``globals`` task has copied from its input files to a new ``globals.yaml``."""
    if GLOBALS not in stored_values:
        return  # The file has not changed, so it has no new copies.
    old_globals, new_globals = stored_values[GLOBALS], data.values[GLOBALS]
    for data_source in filter(is_read_by_globals_task, records):
        for key, value in iter_written_changes(records[data_source].overridden):
            yield from find_values_copied_to_globals(data_source, key, value, old_globals, new_globals)


def _find_copies_of_repeated_values(
    data: NodeData, stored_values: Documents, rules: Collection[Rule]
) -> Iterator[CopiedValue]:
    """Yield the values in ``globals.yaml`` that used to come from Fuel, but now come only from a rule.

    For example, both Fuel and a rule set ``debug: true``, and Fuel's value then changes to false. ``globals.yaml`` does
    not change, but its value now depends on the rule.
    """
    globals_values = data.values.get(GLOBALS, {})
    for data_source, rule in product(filter(is_read_by_globals_task, stored_values), rules):
        path = (data_source, *rule.key)
        was_fuel_value = is_json_equal(get_value(stored_values, path), rule.target)
        is_fuel_value = is_json_equal(get_value(data.values, path), rule.target)
        if was_fuel_value and not is_fuel_value and stored_values[data_source]:
            yield from find_values_copied_to_globals(data_source, rule.key, rule.target, {}, globals_values)
