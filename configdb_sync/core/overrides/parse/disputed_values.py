"""Store the values that the nodes keep after a restore as rules. See ``render.disputes``."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial

from configdb_sync.basics.common.jsonvalues import ABSENT, is_json_equal
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import get_value, is_prefix
from configdb_sync.core.overrides.editor import OverrideEditor
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import ALL_NODES, Rule, Scope
from configdb_sync.core.overrides.plan.request import ChangeRequest
from configdb_sync.core.overrides.render.derived_values import list_other_names
from configdb_sync.core.overrides.render.disputes import iter_keeping_rules
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import is_applicable, render
from configdb_sync.core.overrides.report.results import ChangeResult
from configdb_sync.core.overrides.validate.ownership import Ownership
from configdb_sync.core.overrides.validate.rules import Proposal
from configdb_sync.errors import AmbiguousError


def accept_disputed_values(editor: OverrideEditor, node_ids: Collection[str]) -> None:
    """Change the rules so that they give these nodes their disputed values. Raises ``AmbiguousError`` if none can."""
    nodes = _read_disputed_keys(editor)
    if not nodes:
        return

    def edit(rule_set: RuleSet) -> list[Rule | Proposal]:
        kept, added = _plan_rules(editor, rule_set, nodes, node_ids)
        return [
            *kept,
            *(Proposal(rule, new_key=True, new_node=True, change_type=True, interpolate=True) for rule in added),
        ]

    request = ChangeRequest("sync --accept-node", edit, "kept after a restore", ownership=Ownership.TAKE)
    confirm = partial(_check_nodes_keep_values, editor.inventory.absent_ids)
    for error in replace(editor, confirm=confirm).change(request).errors:
        raise error


def predict_accepted_rules(editor: OverrideEditor, load_unread_ids: Callable[[], Collection[str]]) -> list[Rule] | None:
    """Return the rules that the nodes agree on which have been read since a restore, or None if no key is disputed."""
    nodes = _read_disputed_keys(editor)
    if not nodes:
        return None
    unread_ids = load_unread_ids()
    nodes = [data for data in nodes if data.node.id not in unread_ids]
    kept, added = _plan_rules(editor, editor.read_rules(), nodes, {data.node.id for data in nodes})
    return [*kept, *added]


def _read_disputed_keys(editor: OverrideEditor) -> list[NodeData]:
    """Return the data of the present nodes for the keys that any of them disputes."""
    present = [node for node in editor.inventory.nodes if node.id not in editor.inventory.absent_ids]
    top_keys = {dispute.key[0] for node in present for dispute in editor.storage.read_ledger(node.levels).disputes}
    return list(editor.read_nodes(present, top_keys)) if top_keys else []


def _plan_rules(
    editor: OverrideEditor, rule_set: RuleSet, nodes: Sequence[NodeData], node_ids: Collection[str]
) -> tuple[list[Rule], list[Rule]]:
    """Return the rules to keep and the rules to add, so that these nodes get their disputed values."""
    wanted: dict[KeyPath, dict[str, Rule | None]] = defaultdict(dict)
    for data in (data for data in nodes if data.node.id in node_ids):
        keys = [dispute.key for dispute in render(data, rule_set, editor.now).disputes]
        for key in {*keys}.difference(*map(_list_implied_keys, keys)):
            wanted[key][data.node.id] = _build_node_rule(data, key, editor)
    outdated = {
        rule
        for rule in rule_set.rules
        for key, node_rules in wanted.items()
        if is_prefix(key, rule.key) and set() < _list_node_ids(rule, nodes) <= node_rules.keys()
    }
    added = [rule for node_rules in wanted.values() for rule in _widen_scopes(node_rules, nodes, rule_set.rules)]
    outdated |= {rule for rule in rule_set.rules if any(new.replaces(rule) for new in added)}
    return [rule for rule in rule_set.rules if rule not in outdated], added


def _check_nodes_keep_values(absent_ids: frozenset[str], preview: ChangeResult) -> None:
    if any(not absent_ids.issuperset(change.node_ids) for change in preview.value_changes):
        raise AmbiguousError(
            "the nodes' values cannot be stored as rules without changing another value; no rule was changed",
            hint="find the blocked overrides with `configdb-sync override list`, and change or remove each of them",
        )


def _list_implied_keys(key: KeyPath) -> list[KeyPath]:
    """Return the keys that a rule on ``key`` sets too. Of several names for one setting, the first is not listed."""
    parameters = [(*key[:-1], name) for name in ("ensure", "secret") if key[-1] == "value"]
    return [*parameters, *(name for name in list_other_names(key) if name > key or key not in list_other_names(name))]


def _build_node_rule(data: NodeData, key: KeyPath, editor: OverrideEditor) -> Rule | None:
    """Return the rule that gives a node its value of a key, or None if the node has no override of the key."""
    rules = {rule.data_source: rule for rule in iter_keeping_rules(data, [key], editor.now)}
    for source in filter(rules.__contains__, (*data.hierarchy, *rules)):
        rule = replace(rules[source], author=editor.author)
        return replace(rule, data_source=None) if _has_only_value(data, rule) else rule
    return None


def _has_only_value(data: NodeData, rule: Rule) -> bool:
    """Return whether a node has a rule's value, and none of its files has another."""
    values = [value for document in data.kept_values.values() if (value := get_value(document, rule.key)) is not ABSENT]
    return bool(values or rule.remove) and all(is_json_equal(value, rule.target) for value in values)


def _list_node_ids(rule: Rule, nodes: Sequence[NodeData]) -> set[str]:
    return {data.node.id for data in nodes if is_applicable(data, rule)}


def _widen_scopes(
    node_rules: Mapping[str, Rule | None], nodes: Sequence[NodeData], old_rules: Sequence[Rule]
) -> Iterator[Rule]:
    """Yield rules for all nodes or for roles where their nodes agree, so that new nodes get the value too."""
    groups: dict[Rule, set[str]] = defaultdict(set)
    for node_id, rule in node_rules.items():
        if rule is not None:
            groups[replace(rule, scope=ALL_NODES)].add(node_id)
    roles = [Scope("role", role) for role in sorted({role for data in nodes for role in data.node.roles})]
    for template, node_ids in groups.items():
        old = {rule.scope: rule for rule in old_rules if rule.key == template.key and not rule.scope.is_level}
        remaining_ids = set(node_ids)
        agreeing_ids = node_ids | {data.node.id for data in nodes if _has_only_value(data, template)}
        for scope in (*old, ALL_NODES, *roles, *(Scope("node", node_id) for node_id in sorted(node_ids))):
            rule = replace(template, scope=scope, sensitive=any(rule.sensitive for rule in old.values()))
            if (
                remaining_ids
                and (covered_ids := _list_node_ids(rule, nodes)) & remaining_ids
                and covered_ids <= agreeing_ids
            ):
                remaining_ids -= covered_ids
                yield replace(rule, manager=old[scope].manager) if scope in old else rule
