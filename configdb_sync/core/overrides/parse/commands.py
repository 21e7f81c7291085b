"""The commands that set, unset, move and clear rules."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.common.suggestions import suggest_names
from configdb_sync.basics.common.truth import NoTruthValue
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.keys import KeyPath, format_key, get_option_title
from configdb_sync.core.inventory.keys import is_overlapping
from configdb_sync.core.inventory.nodes import Inventory, UnknownNodeError
from configdb_sync.core.inventory.selection import Names, parse_names
from configdb_sync.core.overrides.editor import OverrideEditor
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import ALL_NODES, Rule, Scope, Target
from configdb_sync.core.overrides.plan.request import ChangeRequest
from configdb_sync.core.overrides.report.results import ChangeResult, RawResult
from configdb_sync.core.overrides.validate.rules import Proposal, RuleConflictError
from configdb_sync.errors import PlanChangedError, SettingsError


class NoSuchRuleError(SettingsError):
    """The rule to remove does not exist."""


def set_rules(current: RuleSet, proposals: Sequence[Proposal]) -> list[Rule | Proposal]:
    """Add the proposed rules, and remove the existing rules that they replace."""
    remaining_rules = [
        rule for rule in current.rules if not any(proposal.rule.replaces(rule) for proposal in proposals)
    ]
    return [*remaining_rules, *proposals]


@dataclass(frozen=True)
class Replacement(NoTruthValue):
    """The outcome of moving a node's rules."""

    _truth_hint = "`result.change` or `result.errors`"

    result: ChangeResult

    @property
    def warnings(self) -> list[str]:
        """Messages about the steps that the user must perform manually."""
        moved_rules = self.result.change.removed if self.result.change else ()
        return [
            f"the file {name} still refers to the old node; update it before applying it again"
            for name in sorted({rule.manager for rule in moved_rules if rule.manager})
        ]


def replace_node(
    editor: OverrideEditor, old_id: str, new_id: str, *, new_node: bool, reason: str | None
) -> Replacement:
    """Move the rules of one node to another; see ``EnvironmentNodes.replace``."""
    if old_id == new_id:
        raise SettingsError(f"node {old_id} cannot replace itself", hint="specify two different nodes")
    if not new_node and all(node.id != new_id for node in editor.inventory.nodes):
        raise UnknownNodeError(f"there is no node {new_id}", hint="pass `new_node` if it will be added later")
    scopes = {Scope("node", old_id): Scope("node", new_id)}
    if old_levels := _find_levels(editor.inventory, old_id):
        rule_set = editor.adopt(editor.read_rules(), [old_levels]).rule_set
        for rule in rule_set.list_raw_rules(old_levels)[:1]:
            new_levels = editor.inventory.resolve_levels(((old_levels[-1][0], new_id),), allow_new=True)
            scopes[rule.scope] = rule_set.get_scope(new_levels, len(new_levels))
    request = ChangeRequest(
        "replace", lambda rule_set: _move_rules(rule_set, scopes), reason, adopts_all=len(scopes) > 1
    )
    return Replacement(editor.change(request))


def _find_levels(inventory: Inventory, node_id: str) -> LevelPath:
    """Return the level of a node's documents, even if the node no longer exists. It is empty if there is none."""
    node_level = inventory.addresses.node_level, inventory.addresses.get_level_value(node_id, None)
    paths = [node.levels for node in inventory.stored_nodes if node.id == node_id]
    return next(iter(paths or (path for path in inventory.vacant_levels if path[-1] == node_level)), ())


def _move_rules(current: RuleSet, scopes: Mapping[Scope, Scope]) -> list[Rule]:
    """Move the rules from each old scope to its new scope, keeping their metadata.

    Raises:
        NoSuchRuleError: The old scopes have no rules.
        RuleConflictError: A moved rule would replace a different rule.
    """
    moved_rules = [replace(rule, scope=scopes[rule.scope]) for rule in current.rules if rule.scope in scopes]
    old_scope = next(iter(scopes))
    if not moved_rules:
        raise NoSuchRuleError(f"{old_scope} has no rules to move", hint="see `configdb-sync override list`")
    rules_by_id = {rule.id: rule for rule in current.rules if rule.scope not in scopes}
    for rule in moved_rules:
        existing_rule = rules_by_id.setdefault(rule.id, rule)
        if not existing_rule.has_same_effect(rule):
            raise RuleConflictError(
                f"cannot move the rules, because {existing_rule} differs from the rule for {old_scope}",
                hint="remove one of the two with `configdb-sync override unset KEY --node NODE`, or if it is raw, with"
                " `configdb-sync config rm-override --node NODE --key KEY`",
            )
    return list(rules_by_id.values())


def clear_overrides(editor: OverrideEditor, *, reason: str | None, confirmed: ChangeResult | None) -> RawResult:
    """Remove every rule and raw override. See ``Overrides.clear``."""

    def check_confirmed(change: Change) -> None:
        if confirmed is not None and {*change.removed} != {*(confirmed.change.removed if confirmed.change else ())}:
            raise PlanChangedError(
                "the overrides have changed since they were shown; nothing was removed",
                hint="run the command again",
            )

    invalid_blocks = editor.adopt(editor.read_rules()).rejections
    request = ChangeRequest("clear", lambda _: (), reason, check_confirmed, discarded=invalid_blocks, adopts_all=True)
    return RawResult(**vars(editor.change(request)))


def resolve_keys(
    editor: OverrideEditor, current: RuleSet, scopes: Collection[Scope], keys: Sequence[KeyPath]
) -> Sequence[KeyPath]:
    """Return keys as their rules spell them, because setting a key stores it as the nodes' files spell it."""
    interpolator, rule_keys = editor.open_validator(current).interpolator, {}
    for rule in current.rules:
        if rule.scope in scopes and "%{" in "".join(rule.key):
            for data in editor.read_nodes(editor.select_nodes([Target(rule.scope)])[:1], rule.key[:1]):
                rule_keys[tuple(interpolator.read(data.node, list(rule.key)))] = rule.key
    return [rule_keys.get(key, key) for key in keys]


def unset_rules(current: RuleSet, scopes: Collection[Scope], keys: Collection[KeyPath]) -> list[Rule]:
    """Remove the rules for these scopes and keys. Raises ``NoSuchRuleError`` if a key has no matching rule."""
    existing_keys = {rule.key for rule in current.rules if rule.scope in scopes}
    for key in keys:
        if key not in existing_keys:
            overlapping_rules = format_names(str(rule) for rule in current.rules if is_overlapping(rule.key, key))
            hint_prefix = f"there is {overlapping_rules}; " if overlapping_rules else ""
            other_keys = (other for other in existing_keys if not is_overlapping(other, key))
            hint_prefix += suggest_names(format_key(key), map(format_key, other_keys))
            if other_scopes := dict.fromkeys(
                rule.scope for rule in current.rules if rule.key == key and not rule.scope.is_level
            ):
                hint_prefix += f"give {' or '.join(map(_format_selector, other_scopes))}; "
            elif key == ("*",):
                hint_prefix = "to remove all overrides, see `configdb-sync override clear --dry-run`; "
            raise NoSuchRuleError(
                f"there is no rule on {format_key(key)} for {format_names(map(str, scopes))}",
                hint=f"{hint_prefix}`configdb-sync override list` shows the rules; to remove a raw override, run"
                " `configdb-sync config rm-override --node NODE --key KEY`",
            )
    # Also remove the option's `secret` parameter. Otherwise the option would remain in Hiera, and its value would
    # remain in the service's configuration file.
    unset_keys = {*keys, *((*key[:-1], "secret") for key in keys if get_option_title(key))}
    return [rule for rule in current.rules if rule.scope not in scopes or rule.key not in unset_keys]


def _format_selector(scope: Scope) -> str:
    return "`all_nodes`" if scope.kind == "all" else f"`{scope.kind}={scope.name}`"


def resolve_scopes(inventory: Inventory, node: Names | None, role: Names | None, *, all_nodes: bool) -> list[Scope]:
    """Return the distinct scopes. Raises ``SettingsError`` unless exactly one of the three selectors is given."""
    if [node is not None, role is not None, bool(all_nodes)].count(True) != 1:
        raise SettingsError("an override needs exactly one kind of scope", hint="give `node`, `role` or `all_nodes`")
    is_all_a_name = any(known.has_name("all") or known.has_role("all") for known in inventory.nodes)
    if "all" in (*parse_names(node, "node"), *parse_names(role, "role")) and not is_all_a_name:
        raise SettingsError("there is no node or role 'all'", hint="for all nodes, give `all_nodes` instead")
    scopes = [Scope("node", inventory.resolve_id(name)) for name in parse_names(node, "node")]
    scopes += [Scope("role", name) for name in parse_names(role, "role")]
    return [ALL_NODES] if all_nodes else list(dict.fromkeys(scopes))
