"""Record a rollout's change before any node gets it, and release it when it has passed (U39). No I/O.

The record is an ``Attempt`` in the rules document, together with the overrides that each node runs. ``blocking`` says
what it means for a node. This is its life cycle::

    (none) --begin--> unfinished --a rollout succeeds, or no node is waiting for the change--> (none)
                       |      ^
                     fail     +-- it is corrected, or a retry passes on the nodes on which it failed
                       v      |
    (none) --block-->   failed

Both states block the change, so a rollout that is killed has nothing to clean up. They differ only in whether the next
rollout needs ``--retry``. A value that was corrected stays on record, because a command may set it again.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cached_property
from typing import TypeAlias

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent, find_changed_paths
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import sanitize_line
from configdb_sync.basics.common.value_format import format_value
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import get_value, is_overlapping, iter_leaves
from configdb_sync.core.overrides.blocking import (
    BlockedChanges,
    NodeOverrides,
    Override,
    find_blocked_changes,
)
from configdb_sync.core.overrides.node_data import NodeData, RawAddress
from configdb_sync.core.overrides.rules import (
    Attempt,
    Failure,
    RuleSet,
    StableOverrides,
    TriedLeaf,
    TriedValue,
)
from configdb_sync.core.overrides.service_options import strip_ensure_present
from configdb_sync.core.overrides.stable_overrides import StableFinder, list_concerned_keys, sort_ids
from configdb_sync.core.overrides.tracking.states import KeyDeployment

FAILURE_ACTION = "failure"
"""The action of the history entry that records a failure."""

ROLLOUT_ACTIONS = FAILURE_ACTION, "retry"
"""The actions of the history entries that rollouts have written. Only 0.1.2 wrote the second."""

KeyDigests: TypeAlias = Mapping[str, Mapping[KeyPath, str]]
"""Versions of keys, as in ``KeyDeployment.digest``, by node ID and key."""

_MAX_LABEL_LENGTH = 160


@dataclass(frozen=True)
class AttemptEditor:
    """Computes the attempts after an event. Each method for an event returns the rule set to store.

    Attributes:
        before, after: The rules before and after the event. Both have the stored attempts.
        nodes: The nodes, with the data of all keys that the attempts and the event concern.
        deployments: The tracked keys by node ID.
        iter_raw_versions: Yields the values that a raw override has had, the newest first.
    """

    before: RuleSet
    after: RuleSet
    nodes: Sequence[NodeData]
    deployments: Mapping[str, Sequence[KeyDeployment]]
    now: datetime
    masker: Masker
    iter_raw_versions: Callable[[RawAddress], Iterable[Json]] = lambda _: ()

    def update(self) -> RuleSet:
        """Follow a change of the overrides, which may correct an attempt, take it back or set it again."""
        return self._assess(self._finder.record(self.after.attempts, {})).release()

    def begin(self, rollout_id: str, keys: KeyDigests, first_ids: Collection[str], *, is_retry: bool) -> RuleSet:
        """Record the change of a plan's ``keys``, and admit its first nodes. A new plan replaces an earlier one."""
        rule_set = self.end(discarded_id=rollout_id)
        rule_set = replace(self, before=rule_set, after=rule_set).add(rollout_id, keys, is_retry=is_retry)
        return replace(self, before=rule_set, after=rule_set).admit(first_ids, is_retry=is_retry)

    def add(self, rollout_id: str, keys: KeyDigests, *, is_retry: bool) -> RuleSet:
        """Make the change of a plan's ``keys`` the newest attempt. If it is on record already, that one continues."""
        values = tuple(dict.fromkeys(self._iter_planned_values(keys, is_retry=is_retry)))
        attempts = list(self.after.attempts)
        if values:
            continued = (old for old in reversed(attempts) if not old.is_corrected and set(values) <= set(old.values))
            attempt = next(continued, Attempt(values=values, rollout_id=rollout_id))
            attempts = [*(other for other in attempts if other is not attempt), attempt]
        return self._finder.record(attempts, {})

    def admit(self, node_ids: Collection[str], *, is_retry: bool) -> RuleSet:
        """Let the nodes of a batch have their changes. This needs the data of only those nodes."""
        progress = self._assess(self.after)
        attempts = []
        for attempt in self.after.attempts:
            admitted_ids = set(attempt.started_ids)
            if is_retry or not attempt.needs_retry:
                admitted_ids |= progress.find_blocked_values(attempt).keys() & node_ids
            attempts.append(replace(attempt, started_ids=sort_ids(admitted_ids)))
        return replace(self.after, attempts=tuple(attempts))

    def fail(self, failure: Failure, withdrawn_ids: Collection[str], given: KeyDigests, untried: KeyDigests) -> RuleSet:
        """Record that a batch has failed, and block its change again on ``withdrawn_ids``, which have not passed.

        ``given`` are the keys that the failed nodes had in their files before the rollout. Those of them that are
        ``untried`` are blocked with the rest of the change. If the batch brought nothing else, all of them are.
        """
        started = [entry for entry in self.after.attempts if set(entry.started_ids).intersection(failure.node_ids)]
        if not started:
            return self.block(failure, given)
        failed = started[-1]
        failed_ids = set(failed.started_ids).intersection(failure.node_ids)
        if failed.failure:
            failed_ids |= set(failed.failure.node_ids).difference(failed.started_ids)
        failure = replace(failure, node_ids=sort_ids(failed_ids))
        attempts = [
            replace(
                attempt,
                started_ids=sort_ids(set(attempt.started_ids).difference(withdrawn_ids)),
                failure=failure if attempt is failed else attempt.failure,
            )
            for attempt in self.after.attempts
        ]
        _, previous = self._revoke(untried)
        return self._finder.record(attempts, previous, revoked_keys={key for _, key in previous})

    def block(self, failure: Failure, keys: KeyDigests, new_ids: Collection[str] = ()) -> RuleSet:
        """Record the failure of ``keys`` that Fuel has given to nodes without a rollout (U42).

        The nodes get their previous overrides again, except those others on which the keys count as deployed. The nodes
        with ``new_ids`` have just been installed and have no previous ones, so they get what a later node would.
        """
        values, previous = self._revoke(keys)
        attempts = list(self.after.attempts)
        if values:
            attempts = [attempt for attempt in attempts if set(attempt.values) != set(values)]
            attempts.append(Attempt(values=values, failure=failure))
        finder = replace(self._finder, nodes=[data for data in self.nodes if data.node.id not in new_ids])
        return self._assess(finder.record(attempts, previous, revoked_keys={key for _, key in previous})).release()

    def end(
        self,
        *,
        passed: KeyDigests | None = None,
        discarded_id: str | None = None,
        open_ids: Collection[str] = (),
        unfinished_ids: Collection[str] = (),
    ) -> RuleSet:
        """End the started batches. A node on which the change is deployed keeps it, and the others are blocked again.

        Args:
            passed: If the rollout has succeeded, the keys of its batches. Their values are released for all nodes.
            discarded_id: The rollout whose own record is no longer needed.
            open_ids: The nodes of a batch that is still open. They stay admitted.
            unfinished_ids: The nodes that have got a part of the change. They stay admitted unless it has failed.
        """
        deployed: dict[tuple[str, KeyPath], StableOverrides] = {}
        for attempt in self.after.attempts:
            deployed |= self._find_deployed(attempt, set(attempt.started_ids).difference(open_ids))
        rule_set = self._finder.record(self.after.attempts, deployed)
        progress = self._assess(rule_set)
        attempts = []
        for attempt in rule_set.attempts:
            if attempt.rollout_id != discarded_id:
                kept_ids = {*open_ids, *(() if attempt.needs_retry else unfinished_ids)}
                failure = None if progress.has_passed_retry(attempt) else attempt.failure
                admitted_ids = sort_ids(kept_ids.intersection(attempt.started_ids))
                attempts.append(replace(attempt, started_ids=admitted_ids, failure=failure))
        rule_set = self._assess(replace(rule_set, attempts=tuple(attempts))).release(passed)
        # Once no node is waiting for a key, the nodes that are added later get what the others run now.
        return replace(self, before=rule_set, after=rule_set).update()

    def summarize(self, rule_set: RuleSet) -> BlockedChanges:
        """Return the values that a rule set keeps from at least one node."""
        values: dict[TriedValue, Attempt] = {}
        for data in self.nodes:
            values |= find_blocked_changes(data, rule_set, self.now).values
        return BlockedChanges(values=values)

    @cached_property
    def _finder(self) -> StableFinder:
        return StableFinder(self.before, self.after, self.nodes, self.deployments, self.now, self.iter_raw_versions)

    def _assess(self, rule_set: RuleSet) -> _AttemptProgress:
        return _AttemptProgress(rule_set, self.nodes, self.now)

    def _find_deployed(self, attempt: Attempt, node_ids: Collection[str]) -> dict[tuple[str, KeyPath], StableOverrides]:
        """Return the overrides of those nodes on which all keys of an attempt are deployed, by node ID and key."""
        keys = list_concerned_keys([attempt], self.after, self.nodes)
        deployed: dict[tuple[str, KeyPath], StableOverrides] = {}
        for data in self.nodes:
            if data.node.id not in node_ids:
                continue
            versions = {key: version for key in keys if (version := self._finder.find_deployed(data, key))}
            if all(value.key in versions for value in attempt.values):
                deployed |= {(data.node.id, key): version.overrides for key, version in versions.items()}
        return deployed

    def _revoke(self, keys: KeyDigests) -> tuple[tuple[TriedValue, ...], dict[tuple[str, KeyPath], StableOverrides]]:
        """Return the values of keys that Fuel has given to nodes, and what each node ran before, by node ID and key."""
        values: dict[TriedValue, None] = {}
        previous = {}
        failed_versions = {pair for digests in keys.values() for pair in digests.items()}
        for data in self.nodes:
            tracked = (entry for entry in self.deployments.get(data.node.id, ()) if entry.state.is_outstanding)
            undeployed = {(entry.key, digest) for entry in tracked for digest in entry.read_digests}
            for key, digest in sorted((undeployed & failed_versions).union(keys.get(data.node.id, {}).items())):
                version = self._finder.identify(data, key, digest)
                # What a node keeps in place of a blocked value is not a change, so it cannot have failed as one.
                if version is not None and not self._finder.is_fallback(data, key, digest):
                    previous[data.node.id, key] = self._finder.find_previous(data, key, digest)
                    new = NodeOverrides(data.node, version.rendering.rules, version.rendering.data.visible_raw)
                    values |= dict.fromkeys(self._iter_values(data, previous[data.node.id, key], new))
        return tuple(values), previous

    def _iter_planned_values(self, keys: KeyDigests, *, is_retry: bool) -> Iterator[TriedValue]:
        """Yield the values that a plan deploys. Returning a node to its stable overrides is not part of the change."""
        for data in self.nodes:
            wanted = NodeOverrides.from_rules(data, self.after.rules, self.now)
            blocked_keys = find_blocked_changes(data, self.after, self.now).keys
            for key, digest in keys.get(data.node.id, {}).items():
                if key in blocked_keys and blocked_keys[key].needs_retry and not is_retry:
                    continue
                values = list(self._iter_values(data, self._finder.find_stable(data, key), wanted))
                entry = self._finder.get_entry(data, key)
                if not values and entry and entry.is_untried and entry.digest == digest:
                    # Fuel has already written this value. The node keeps it, but it is tried together with the others.
                    values = list(self._iter_values(data, self._finder.find_previous(data, key, digest), wanted))
                yield from values

    def _iter_values(self, data: NodeData, previous: StableOverrides, new: NodeOverrides) -> Iterator[TriedValue]:
        """Yield what changes about one key when a node gets the ``new`` overrides instead of the ``previous`` ones."""
        key, old = previous.key, NodeOverrides.from_stable(data, [previous])
        own_values = (get_value(data.values, (source, *key)) for source in data.hierarchy)
        old_values = [*(override.target for override in reversed(old.list_deciding(key))), *own_values]
        old_value = next((value for value in old_values if value is not ABSENT), ABSENT)

        removal_label = sanitize_line(f"the removal of {format_key(self.masker.mask_path(key))}", _MAX_LABEL_LENGTH)
        candidates = [TriedValue(key, removal_label, (), rule.scope) for rule in old.rules[-1:]]
        for override in new.list_deciding(key):
            if override.key == key:
                # A leaf that a more specific rule decides belongs to that rule's value.
                all_leaves = _list_changed_leaves(key, old_value, override.target)
                leaves = tuple(leaf for leaf in all_leaves if override in new.list_deciding(leaf.key))
                candidates.append(TriedValue(key, self._format_label(data, override), leaves, None))
        return (value for value in candidates if new.introduces(value, old))

    def _format_label(self, data: NodeData, override: Override) -> str:
        masker = self.masker.with_secrets_in(data.values.values())
        value = "(removed)" if override.target is ABSENT else format_value(masker.mask(override.key, override.target))
        return sanitize_line(f"{format_key(masker.mask_path(override.key))} = {value}", _MAX_LABEL_LENGTH)


@dataclass(frozen=True)
class _AttemptProgress:
    """Compares the overrides that the nodes should get with those that they run, according to a rule set."""

    rule_set: RuleSet
    nodes: Sequence[NodeData]
    now: datetime

    def release(self, passed: KeyDigests | None = None) -> RuleSet:
        """Return the rules without the attempts that no longer protect a node. See ``AttemptEditor.end``."""
        attempts = []
        for old in self.rule_set.attempts:
            abandoned = self._list_abandoned(old)
            attempt = replace(old, is_corrected=bool(abandoned))
            values_by_node = self.find_blocked_values(attempt)
            blocked_values = {value for values in values_by_node.values() for value in values}
            has_passed = all(self._has_passed(value, passed or {}) for value in blocked_values)
            if attempt.failure and not values_by_node.keys().isdisjoint(attempt.failure.node_ids):
                has_passed = False  # A success on other nodes says nothing about those on which it has failed.
            if attempt.needs_retry or attempt.started_ids or not has_passed:
                attempts.append(attempt)
            elif attempt.failure:
                attempts.append(replace(attempt, values=abandoned))
        keys = list_concerned_keys(attempts, self.rule_set, self.nodes)
        stable = tuple(entry for entry in self.rule_set.stable if entry.key in keys)
        return replace(self.rule_set, attempts=tuple(attempts), stable=stable)

    def _list_abandoned(self, attempt: Attempt) -> tuple[TriedValue, ...]:
        """Return the values that no node's overrides have any longer. An expiry since a failure is no correction."""
        overrides = list(self._wanted.values())
        if attempt.failure:
            rules, failed_at = self.rule_set.rules, attempt.failure.time
            overrides += [NodeOverrides.from_rules(data, rules, failed_at) for data in self.nodes]
        return tuple(value for value in attempt.values if not any(wanted.has(value) for wanted in overrides))

    def _has_passed(self, value: TriedValue, passed: KeyDigests) -> bool:
        return any(
            self._stable[node_id].has(value) and any(is_overlapping(value.key, key) for key in passed[node_id])
            for node_id in passed.keys() & self._stable.keys()
        )

    def has_passed_retry(self, attempt: Attempt) -> bool:
        """Return whether a failed change now runs on all nodes on which it failed, as far as they still exist."""
        if attempt.failure is None or attempt.is_corrected:
            return False
        concerned_ids = {node_id for node_id, wanted in self._wanted.items() if any(map(wanted.has, attempt.values))}
        passed_ids = concerned_ids - self.find_blocked_values(attempt).keys()
        failed_ids = self._wanted.keys() & attempt.failure.node_ids
        return failed_ids <= passed_ids and not passed_ids.isdisjoint(attempt.started_ids)

    def find_blocked_values(self, attempt: Attempt) -> dict[str, list[TriedValue]]:
        """Return the values of an attempt that each node is waiting for, whether or not its batch has started."""
        return {
            node_id: values
            for node_id, wanted in self._wanted.items()
            if (values := [value for value in attempt.values if wanted.introduces(value, self._stable[node_id])])
        }

    @cached_property
    def _wanted(self) -> Mapping[str, NodeOverrides]:
        return {data.node.id: NodeOverrides.from_rules(data, self.rule_set.rules, self.now) for data in self.nodes}

    @cached_property
    def _stable(self) -> Mapping[str, NodeOverrides]:
        get_stable = self.rule_set.get_stable
        return {data.node.id: NodeOverrides.from_stable(data, get_stable(data.node).values()) for data in self.nodes}


def _list_changed_leaves(key: KeyPath, old_value: JsonOrAbsent, new_value: JsonOrAbsent) -> list[TriedLeaf]:
    """Return the leaves in which a value differs. If none does, its data source has changed, and all of them count."""
    old_value, new_value = strip_ensure_present(key, old_value), strip_ensure_present(key, new_value)
    leaves: list[tuple[KeyPath, JsonOrAbsent]] = []
    for path in list(find_changed_paths(old_value, new_value, key)) or [key]:
        value = get_value(new_value, path[len(key) :])
        leaves += [(path, value)] if value is ABSENT else iter_leaves(value, path)
    return sorted(TriedLeaf.build(*leaf) for leaf in leaves)
