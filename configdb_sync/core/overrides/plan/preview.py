"""Collect the value changes and warnings for the preview of a change. This module performs no I/O."""

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.configdb.client.model import DocumentEdit
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.options.service_options import find_changed_keys
from configdb_sync.core.overrides.render.derived_values import GLOBALS
from configdb_sync.core.overrides.render.node_data import Documents
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.overrides.report.results import ChangeResult, ValueChange
from configdb_sync.core.overrides.report.warnings import (
    OverrideWarning,
    WarningKind,
    find_blocking_entry_warnings,
    find_gap_warnings,
    find_globals_input_warnings,
    find_hold_warnings,
    find_notify_warnings,
    find_service_warnings,
    find_state_warnings,
)
from configdb_sync.core.overrides.tracking.states import State


class ValueChanges:
    """Collects the changes of effective values, masks them, and groups the nodes that have the same change.

    If ``workers_max`` becomes 8, and was 2 on nodes 1 and 2 but 4 on node 3, there are two changes: 2 -> 8 on nodes 1
    and 2, and 4 -> 8 on node 3.

    Attributes:
        masker: Masks the values. It accumulates the secrets of every node that has been added.
    """

    def __init__(self, masker: Masker) -> None:
        self.masker = masker
        self._changes: dict[tuple[str, KeyPath, str, str, str | None], ValueChange] = {}

    def __iter__(self) -> Iterator[ValueChange]:
        return iter(self._changes.values())

    def add_node(self, before: Documents, rendering: Rendering) -> None:
        """Add the differences between a node's effective data ``before`` the change and its new rendering."""
        after = rendering.effective
        self.masker = self.masker.with_secrets_in([*before.values(), *after.values()])
        for source in {**before, **after}:
            for key in find_changed_keys(before.get(source, {}), after.get(source, {})):
                old_value = get_value(before, (source, *key))
                new_value = get_value(after, (source, *key))
                if old_value is ABSENT and (source, key) in rendering.implied:
                    continue  # `ensure: present` is added automatically, and is not the user's change.
                hidden_by = _find_unchanged_winner(key, source, before, rendering)
                change = self._get_or_create(source, key, old_value, new_value, hidden_by)
                change.node_ids.append(rendering.data.node.id)

    def _get_or_create(
        self, source: str, key: KeyPath, old_value: JsonOrAbsent, new_value: JsonOrAbsent, hidden_by: str | None
    ) -> ValueChange:
        # If the old value was a copy of a secret, the new value is probably a secret too, although the masker cannot
        # recognize it yet.
        self.masker = self.masker.with_keys_of_copies(old_value, key)
        masked_old = self.masker.mask(key, old_value)
        masked_new = self.masker.mask(key, new_value)
        # Compare digests instead of values, because lists and dicts are not hashable, and because 1 == True in Python.
        identity = (source, key, compute_digest(masked_old), compute_digest(masked_new), hidden_by)
        if identity not in self._changes:
            masked_key = self.masker.mask_path(key)
            self._changes[identity] = ValueChange(source, masked_key, masked_old, masked_new, [], hidden_by=hidden_by)
        return self._changes[identity]


def _find_unchanged_winner(key: KeyPath, source: str, before: Documents, rendering: Rendering) -> str | None:
    """Return the higher-priority data source that hides a change in ``source``, or None.

    A data source hides the change if it has an unchanged scalar value for the key. Lists and mappings do not hide it,
    because Hiera may merge them with lower-priority values. Neither does ``globals``, because Fuel recomputes that file
    from the lower-priority files.
    """
    hierarchy = rendering.data.hierarchy
    for name in hierarchy[: hierarchy.index(source)] if source in hierarchy else ():
        old_value, new_value = get_value(before, (name, *key)), get_value(rendering.effective, (name, *key))
        if old_value is not ABSENT or new_value is not ABSENT:
            is_final = name != GLOBALS and not isinstance(new_value, Mapping | list)
            return name if is_final and is_json_equal(old_value, new_value) else None
    return None


def iter_node_warnings(before: Documents, rendering: Rendering, reported_rules: set[Rule]) -> Iterator[OverrideWarning]:
    """Yield the warnings about a node's new rendering, given its effective data before the change."""
    # A change can block other rules, for example by removing the node rule that resolved a conflict between roles. The
    # reported rules do not need this warning, because their states are already shown.
    other_blocked_rules = [rule for rule in rendering.blocked if rule not in reported_rules]
    yield from find_state_warnings(rendering, other_blocked_rules)
    yield from find_hold_warnings(rendering)
    yield from dict.fromkeys(find_service_warnings(rendering.data, reported_rules))
    yield from find_blocking_entry_warnings(rendering)
    yield from find_notify_warnings(rendering, reported_rules)
    # Several rules can produce the same warning, which must list the node only once.
    rules_on_node = [rule for rule in rendering.rules if rule in reported_rules]
    yield from dict.fromkeys(find_gap_warnings(rendering, rules_on_node))
    data = rendering.data
    yield from find_globals_input_warnings(before, rendering.effective, data.globals_keys, data.globals_copies)


def find_value_warnings(
    edits: Iterable[DocumentEdit], rendering: Rendering, masker: Masker
) -> Iterator[OverrideWarning]:
    """Yield warnings if edited values are hidden from a node."""
    for edit in edits:
        source = edit.address.data_source
        values = {key: value for key in edit.changed_keys if (value := get_value(edit.after, key)) is not ABSENT}
        document = rendering.effective.get(source, {})
        if keys := [
            masker.mask_path(key) for key in values if not is_json_equal(get_value(document, key), values[key])
        ]:
            message = (
                f"an override or a more specific level shadows {format_names(map(format_key, keys))} in the values of"
                f" {source} at {edit.address.level_text}"
            )
            yield OverrideWarning(WarningKind.SHADOWED, keys[0], message)


def find_status_warnings(result: ChangeResult) -> dict[OverrideWarning, list[str]]:
    """Return a warning for each written rule that some nodes do not get, for an interface that shows no states."""
    warnings: dict[OverrideWarning, list[str]] = {}
    for status in result.statuses:
        for state, node_ids in status.group_nodes().items():
            if state.state in {State.BLOCKED, State.SHADOWED}:
                warnings[OverrideWarning(WarningKind(state.state), status.key, f"{status.override} is {state}")] = (
                    node_ids
                )
        if not status.nodes:
            warnings[
                OverrideWarning(WarningKind.ORPHANED, status.key, f"{status.override} applies to no known node")
            ] = []
    return warnings


def find_covered_rules(rules: Iterable[Rule], rule_set: RuleSet, now: datetime) -> dict[Rule, Rule]:
    """Map each temporary rule in ``rules`` to the permanent rule that it hides, if there is one.

    The permanent rule takes effect when the temporary rule expires.
    """
    permanent_rules = {(rule.scope, rule.key): rule for rule in rule_set.rules if rule.expires_at is None}
    covered_rules = {}
    for rule in rules:
        permanent_rule = permanent_rules.get((rule.scope, rule.key))
        if permanent_rule and rule.expires_at and not rule.is_expired(now):
            covered_rules[rule] = permanent_rule
    return covered_rules
