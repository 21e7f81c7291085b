"""Create, change and delete holds, and remember the values that have failed.

==================================  ==========================================================================
event                               effect
==================================  ==========================================================================
a plan is confirmed                 Its keys are held on all nodes, including nodes that are added later.
a batch starts                      Its nodes are freed.
a batch fails                       The nodes that did not pass are held again, and the values are remembered.
Fuel's own deployment fails         The values are remembered, and their keys are held.
a failed value is set again         Its key is held.
the rollout succeeds                The hold is deleted.
the overrides return to the copies  The hold is deleted.
==================================  ==========================================================================

The first step alone protects the nodes, so a rollout may be killed at any time. The next rollout continues a held
change, but needs ``--retry`` for a failed value. The ``holds`` module describes what a hold does on a node.

This module performs no I/O.
"""

import logging
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from datetime import datetime

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent, find_changed_paths
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.value_format import format_value
from configdb_sync.basics.common.wording import format_node_ids, sanitize_line
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import get_value, is_prefix, iter_leaves, overlaps_any
from configdb_sync.core.overrides.model.failures import ChangedLeaf, ChangedValue, FailedChange, Failure
from configdb_sync.core.overrides.model.holds import Hold, HoldSummary, apply_holds, select_overlapping
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import ALL_NODES, Rule
from configdb_sync.core.overrides.options.service_options import strip_ensure_present
from configdb_sync.core.overrides.render.hold_copies import group_copies, select_copies, sort_ids
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import Rendering, render, render_overrides
from configdb_sync.core.overrides.tracking.deployed_overrides import DeployedOverrides
from configdb_sync.core.overrides.tracking.states import NO_OVERRIDE

type KeyDigests = Mapping[str, Mapping[KeyPath, str]]
"""The digests that identify the keys' values (see ``KeyDeployment.digest``), by node ID and key."""

_LOG = logging.getLogger(__name__)
_MAX_LABEL_LENGTH = 160


class HoldEditor:
    """Applies events to the holds and the failed values in ``rule_set``, which the caller then stores.

    Args:
        nodes: The data of all nodes. It must include the top-level keys of the event and ``RuleSet.watched_keys``.
        deployed: Finds the overrides that the nodes use. It also provides the rule set before the event, and the time.
    """

    def __init__(self, nodes: Iterable[NodeData], deployed: DeployedOverrides, masker: Masker) -> None:
        self.rule_set = deployed.rule_set
        self._nodes = {data.node.id: data for data in nodes}
        self._deployed = deployed
        self._masker = masker
        self._without_holds = self._render(replace(self.rule_set, holds=()))
        self._cache = replace(self.rule_set, holds=()), self._without_holds

    def summarize(self) -> HoldSummary:
        """Return the changes that are held on at least one node."""
        return HoldSummary.build([rendering.held for rendering in self._renderings.values()])

    def update(self) -> None:
        """Handle a change of the overrides, which may correct a failed value, set it again, or return to the copies."""
        failures = (replace(old, is_corrected=bool(self._list_abandoned(old))) for old in self.rule_set.failures)
        self.rule_set = replace(self.rule_set, failures=tuple(failures))
        self._set_holds(filter(self._is_needed, self.rule_set.holds))
        for change in self.rule_set.failures:
            if exposed_ids := {node_id for node_id in self._nodes if self._is_exposed(node_id, change)}:
                holds = self._select_holds(change.keys)
                self._set_holds(
                    self._copy(hold, exposed_ids) if hold in holds else hold for hold in self.rule_set.holds
                )
                self._add_hold(change.keys)

    def begin(self, rollout_id: str, keys: KeyDigests, first_ids: Collection[str], *, is_retry: bool) -> None:
        """Hold the ``keys`` of a confirmed plan on all nodes except ``first_ids``."""
        failed_values = [value for change in self.rule_set.failures for value in change.values]
        changed_keys: set[KeyPath] = set()
        values: list[ChangedValue] = []
        for node_id in filter(keys.__contains__, self._nodes):
            data, failed_holds = self._nodes[node_id], self._renderings[node_id].held.failed_holds
            old = render_overrides(data, self._find_previous(node_id, keys[node_id]))
            new = render(data, replace(self.rule_set, holds=() if is_retry else failed_holds), self._deployed.now)
            # The digest of a mapping also changes with a rule inside it, so the plan may list unchanged overrides.
            differing_keys = {override.key for override in {*old.used_rules} ^ {*new.used_rules}}
            for key in sorted(differing_keys.intersection(keys[node_id])):
                changed_keys.add(key)
                values += _iter_changed_values(key, old, new, self._masker)
                values += (
                    value for value in failed_values if overlaps_any(value.key, [key]) and new.introduces(value, old)
                )
        self.rule_set = replace(self.rule_set, rollout_values=tuple(dict.fromkeys(values)))
        # A node that has passed an earlier rollout must wait for this one too.
        self._hold_again({node_id for node_id in self._nodes if node_id in keys or not self._is_deployed(node_id)})
        self._add_hold(changed_keys, rollout_id)
        self.admit(first_ids, is_retry=is_retry)

    def admit(self, node_ids: Collection[str], *, is_retry: bool) -> None:
        """Free the nodes of a batch. The editor needs the data of only these nodes."""
        failed_holds = {
            node_id: self._renderings[node_id].held.failed_holds for node_id in self._nodes.keys() & node_ids
        }

        def free(hold: Hold) -> Hold:
            admitted_ids = (node_id for node_id, holds in failed_holds.items() if is_retry or hold not in holds)
            return replace(hold, free_ids=sort_ids({*hold.free_ids, *admitted_ids}))

        self._set_holds(map(free, self.rule_set.holds))

    def fail_batch(
        self,
        failure: Failure,
        withdrawn_ids: Collection[str],
        tried: KeyDigests,
        read: KeyDigests,
        unverified: KeyDigests,
    ) -> None:
        """Remember the values of the running rollout as failed, and hold ``withdrawn_ids`` again.

        Args:
            tried: The keys in the batch, for the failed nodes.
            read: Those that Fuel's tasks had read before the rollout. They are blamed if the batch brought no change.
            unverified: Those of the latter that no rollout has checked. They are blamed in any case.
        """
        change = FailedChange(self.rule_set.rollout_values, failure, failure.node_ids)
        self._withdraw(withdrawn_ids)
        pairs = (
            pair for node_id in self._nodes.keys() & tried for pair in self._omit_kept(node_id, tried[node_id]).items()
        )
        if digests := frozenset((key, digest) for key, digest in pairs if overlaps_any(key, change.keys)):
            self._add_failure(replace(change, digests=digests), unverified)
        else:
            self.fail(failure, read)

    def fail(self, failure: Failure, suspects: KeyDigests, new_ids: Collection[str] = ()) -> None:
        """Hold the ``suspects``, which probably caused a failure when Fuel deployed them outside a rollout.

        The nodes return to their previous overrides, except those that had deployed the values before. The nodes in
        ``new_ids`` have none, and are treated like nodes that are added later.
        """
        self._add_failure(FailedChange((), failure, failure.node_ids), suspects)
        self.forget(new_ids, has_deployed_nodes=True)

    def end(
        self,
        *,
        open_ids: Collection[str],
        unfinished_ids: Collection[str],
        passed_keys: Collection[KeyPath],
        discarded_id: str | None,
    ) -> None:
        """Record that a rollout has ended. The freed nodes on which the change is not deployed are held again.

        Args:
            open_ids: The nodes of a batch that is still unfinished. They stay free.
            unfinished_ids: The nodes that have received only a part of the change. They may still receive the rest.
            passed_keys: The keys that the rollout deployed, if it succeeded. They are no longer held on any node.
            discarded_id: The rollout's ID, if the hold that it created is no longer needed.
        """
        passed_ids = {node_id for node_id in self._nodes.keys() - open_ids if self._is_deployed(node_id)}
        self._forget_passed_values(passed_ids)
        self._hold_again(self._nodes.keys() - {*passed_ids, *open_ids, *unfinished_ids})
        failed_holds = self._list_failed_holds()

        def is_over(hold: Hold) -> bool:
            has_passed = passed_keys and all(overlaps_any(key, passed_keys) for key in self._list_waiting_keys(hold))
            return hold not in failed_holds and bool(has_passed or hold.rollout_id == discarded_id)

        self._set_holds(hold for hold in self.rule_set.holds if not is_over(hold))
        if not open_ids:
            self.rule_set = replace(self.rule_set, rollout_values=())
        self.update()

    def forget(self, reinstalled_ids: Collection[str], *, has_deployed_nodes: bool) -> None:
        """Treat reinstalled nodes like new nodes. If no deployed node remains, only failed values stay held."""

        def drop_copies(hold: Hold) -> Hold:
            default, *groups = hold.copies
            groups = [replace(group, node_ids=sort_ids({*group.node_ids} - {*reinstalled_ids})) for group in groups]
            return replace(hold, copies=(default, *(group for group in groups if group.node_ids)))

        self._withdraw(reinstalled_ids)
        self._set_holds(map(drop_copies, self.rule_set.holds))
        if not has_deployed_nodes:
            self.rule_set = replace(self.rule_set, holds=self._list_failed_holds(), rollout_values=())

    def _set_holds(self, holds: Iterable[Hold]) -> None:
        self.rule_set = replace(self.rule_set, holds=tuple(holds))

    def _select_holds(self, keys: Collection[KeyPath]) -> list[Hold]:
        return [hold for hold in self.rule_set.holds if any(overlaps_any(key, hold.keys) for key in keys)]

    def _render(self, rule_set: RuleSet) -> dict[str, Rendering]:
        return {node_id: render(data, rule_set, self._deployed.now) for node_id, data in self._nodes.items()}

    @property
    def _renderings(self) -> Mapping[str, Rendering]:
        """The renderings with the current holds, by node ID."""
        if not self._cache[0].is_same_version(self.rule_set):
            self._cache = self.rule_set, self._render(self.rule_set)
        return self._cache[1]

    def _list_failed_holds(self) -> tuple[Hold, ...]:
        nodes = [rendering.held for rendering in self._renderings.values()]
        return tuple(hold for hold in self.rule_set.holds if any(hold in held.failed_holds for held in nodes))

    def _list_waiting_keys(self, hold: Hold) -> set[KeyPath]:
        nodes = (self._renderings[node_id].held for node_id in self._nodes.keys() - hold.free_ids)
        return {key for held in nodes for key in held.causes if overlaps_any(key, hold.keys)}

    def _is_needed(self, hold: Hold) -> bool:
        """Return whether a hold belongs to a running rollout, or keeps a change from an existing or a future node."""
        is_running = any(overlaps_any(value.key, hold.keys) for value in self.rule_set.rollout_values)
        # The only nodes in a rule's scope may have been deleted, and their replacements must not get a failed value.
        rules = filter(self.rule_set.is_unproven, select_overlapping(self.rule_set.leaves, hold.keys))
        is_vacant = any(not any(rule.scope.matches(data.node) for data in self._nodes.values()) for rule in rules)
        return is_running or is_vacant or bool(self._list_waiting_keys(hold))

    def _is_free(self, node_id: str, keys: Collection[KeyPath]) -> bool:
        """Return whether there are holds on ``keys``, and a batch has freed the node from all of them."""
        return {node_id in hold.free_ids for hold in self._select_holds(keys)} == {True}

    def _is_deployed(self, node_id: str) -> bool:
        """Return whether the current overrides of all held keys are deployed on a node."""
        entries = self._deployed.get_tracked(node_id).keys
        differences = {(entry.key, entry.digest) for entry in entries} ^ self._without_holds[node_id].digests.items()
        undeployed_keys = [entry.key for entry in entries if entry.state.is_outstanding and not entry.repeats_fuel]
        return not self._select_holds([*undeployed_keys, *(key for key, _ in differences)])

    def _is_exposed(self, node_id: str, change: FailedChange) -> bool:
        """Return whether a node would get a failed value that it does not use yet, outside a retry."""
        # A new node is installed with the values that the other nodes use, even if they have failed elsewhere.
        if self._deployed.get_tracked(node_id).is_new:
            return False
        rendering = self._renderings[node_id]
        retried_values = self.rule_set.rollout_values if self._is_free(node_id, change.keys) else ()
        values = (value for value in change.values if rendering.has(value) and value not in retried_values)
        return any(rendering.introduces(value, self._render_in_use(node_id, [value.key])) for value in values)

    def _render_in_use(self, node_id: str, keys: Collection[KeyPath]) -> Rendering:
        return self._deployed.render_in_use(self._nodes[node_id], keys, self.rule_set.failures)

    def _find_previous(self, node_id: str, keys: Collection[KeyPath]) -> set[Rule]:
        """Return the overrides that a node keeps if ``keys`` are held. An existing hold outranks the tracker."""
        in_use = self._render_in_use(node_id, keys).used_rules
        return select_overlapping(apply_holds(in_use, self.rule_set.holds, self._nodes[node_id].node), keys)

    def _add_hold(self, keys: Collection[KeyPath], rollout_id: str = "") -> None:
        """Create a hold for those ``keys`` that have none."""
        held_keys = [key for hold in self.rule_set.holds for key in hold.keys]
        if new_keys := sorted(key for key in keys if not any(is_prefix(held_key, key) for held_key in held_keys)):
            previous = {node_id: self._find_previous(node_id, new_keys) for node_id in self._nodes}
            copies = group_copies(previous, self._nodes, self.rule_set)
            self._set_holds([*self.rule_set.holds, Hold(tuple(new_keys), copies, rollout_id=rollout_id)])
        for key in filter(self._deployed.missing.__contains__, new_keys):
            _LOG.warning(
                "the deployed value of %s is not on record for %s, so the value in the Hiera files is held",
                format_key(self._masker.mask_path(key)),
                format_node_ids(self._deployed.missing[key]),
            )

    def _hold_again(self, node_ids: Collection[str]) -> None:
        """Hold those of the nodes that are free, with the overrides that they use now."""
        self._set_holds(self._copy(hold, {*hold.free_ids}.intersection(node_ids)) for hold in self.rule_set.holds)

    def _copy(self, hold: Hold, node_ids: Collection[str]) -> Hold:
        """Return a hold that covers ``node_ids`` with the overrides that they use now."""
        if not node_ids:
            return hold
        copies = {node_id: select_copies(hold.get_copies(data.node), data) for node_id, data in self._nodes.items()}
        copies |= {node_id: {*self._render_in_use(node_id, hold.keys).used_rules} for node_id in node_ids}
        free_ids = sort_ids({*hold.free_ids} - {*node_ids})
        return replace(hold, copies=group_copies(copies, self._nodes, self.rule_set, hold.copies[0]), free_ids=free_ids)

    def _withdraw(self, node_ids: Collection[str]) -> None:
        self._set_holds(
            replace(hold, free_ids=sort_ids({*hold.free_ids} - {*node_ids})) for hold in self.rule_set.holds
        )

    def _add_failure(self, change: FailedChange, suspects: KeyDigests) -> None:
        """Remember a failed change, together with the values of ``suspects``, and hold its keys."""
        values: list[ChangedValue] = []
        for node_id in filter(suspects.__contains__, self._nodes):
            data, held_keys = self._nodes[node_id], self._renderings[node_id].held.causes
            keys = {key: digest for key, digest in suspects[node_id].items() if key not in held_keys}
            keys |= self._omit_kept(node_id, suspects[node_id])
            change = replace(change, node_ids=(*change.node_ids, node_id), digests=change.digests.union(keys.items()))
            old, new = self._deployed.render_in_use(data, keys, [change]), self._deployed.render(data, keys, keys)
            values += (value for key in sorted(keys) for value in _iter_changed_values(key, old, new, self._masker))
        if values := list(dict.fromkeys([*change.values, *values])):
            change = replace(change, values=tuple(values), node_ids=sort_ids({*change.node_ids}))
            others = (
                old
                for old in self.rule_set.failures
                if not ({*old.values} <= {*values} and {*old.node_ids} <= {*change.node_ids})
            )
            self.rule_set = replace(self.rule_set, failures=(*others, change))
            self._add_hold(change.keys)
            self.update()

    def _omit_kept(self, node_id: str, digests: Mapping[KeyPath, str]) -> dict[KeyPath, str]:
        """Omit the keys that have the digest which the node keeps. Deploying them is a repair, and not a change."""
        rendering = self._renderings[node_id]
        kept = {(key, rendering.digests.get(key, NO_OVERRIDE)) for key in digests}
        return dict(digests.items() - kept)

    def _list_abandoned(self, change: FailedChange) -> list[ChangedValue]:
        """Return the failed values that the overrides no longer set on any node.

        A rule that has merely expired since the failure is treated as if it still set its value.
        """
        nodes, failed_at = [*self._without_holds.values()], change.failure.time
        if any(rule.is_expired(self._deployed.now) != rule.is_expired(failed_at) for rule in self.rule_set.rules):
            nodes += (render(data, replace(self.rule_set, holds=()), failed_at) for data in self._nodes.values())
        return [value for value in change.values if not any(node.has(value) for node in nodes)]

    def _forget_passed_values(self, deployed_ids: Collection[str]) -> None:
        """Forget the failed values that have since passed on all nodes on which they failed.

        Success on other nodes proves nothing, unless the failed nodes were deleted. A value that was corrected stays on
        record, so that it is recognized if someone sets it again.
        """
        failures = []
        for change in self.rule_set.failures:
            free_ids = (node_id for node_id in deployed_ids if self._is_free(node_id, change.keys))
            passed_ids = {node_id for node_id in free_ids if any(map(self._without_holds[node_id].has, change.values))}
            remaining_ids = sort_ids({*change.node_ids} - passed_ids)
            if not passed_ids or (self._nodes.keys() & remaining_ids & {*change.failure.node_ids}):
                failures.append(replace(change, node_ids=remaining_ids))
            elif values := self._list_abandoned(change):
                failures.append(change.select(values))
        self.rule_set = replace(self.rule_set, failures=tuple(failures))


def _iter_changed_values(key: KeyPath, old: Rendering, new: Rendering, masker: Masker) -> Iterator[ChangedValue]:
    """Yield the change of one key on a node, if there is any."""
    name = format_key(masker.mask_path(key))
    if key in old.targets and key not in new.targets:
        scope = next((rule.scope for rule in reversed(old.rules) if rule.key == key), ALL_NODES)
        yield ChangedValue(key, sanitize_line(f"the removal of {name}", _MAX_LABEL_LENGTH), (), scope)
    for source in sorted(new.targets.get(key, ()), key=lambda source: source != new.find_first_source(key)):
        before, after = (strip_ensure_present(key, node.get_declared_value(source, key)) for node in (old, new))
        leaves: list[tuple[KeyPath, JsonOrAbsent]] = []
        for path in find_changed_paths(before, after, key):
            leaves += iter_leaves(get_value(after, path[len(key) :]), path)
        if leaves:
            masked = masker.with_secrets_in(new.data.values.values()).mask(key, new.get_declared_value(source, key))
            label = sanitize_line(
                f"{name} = {'(removed)' if after is ABSENT else format_value(masked)}", _MAX_LABEL_LENGTH
            )
            yield ChangedValue(key, label, tuple(sorted(ChangedLeaf.build(*leaf) for leaf in leaves)), None)
            return


def may_need_update(rule_set: RuleSet, now: datetime) -> bool:
    """Return whether a sync must update the holds first. This is a quick test that does not read any node.

    A failed value can come and go without a command, when a rule expires.
    """
    if rule_set.holds or not rule_set.failures:
        return bool(rule_set.holds)
    values, overrides = rule_set.unproven_values, rule_set.list_possible_rules(now)
    removed_keys = {value.key for value in values if value.removed_scope} - {override.key for override in overrides}
    return any(map(rule_set.is_unproven, overrides)) or bool(removed_keys)
