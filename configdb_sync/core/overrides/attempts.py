"""Record a rollout's change before any node receives it, and unblock it after it succeeds (U39).

The change is recorded as an *attempt* in the rules document. The document also records each node's *stable overrides*,
which the node keeps while the change is blocked. A node is *admitted*, or allowed to receive the change, when its batch
starts. The ``blocking`` module applies attempts to a node. An attempt has this life cycle::

    (none) --begin--> unfinished --a rollout succeeds, or no node is waiting for the change--> (none)
                       |      ^
                     fail     +-- it is corrected, or it is later deployed on the nodes on which it failed
                       v      |
    (none) --block-->   failed

An unfinished attempt blocks the change just as a failed attempt does, so the nodes are protected even if a rollout is
killed. The next rollout continues an unfinished attempt automatically, but requires ``--retry`` for a failed attempt.

A reinstalled node is treated like a new node. When no deployed node remains, the unfinished attempts end.

A failed value remains recorded after it is corrected, so that it is recognized if someone sets it again.

This module performs no I/O.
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
    AttemptedLeaf,
    AttemptedValue,
    Failure,
    RuleSet,
    StableOverrides,
)
from configdb_sync.core.overrides.service_options import strip_ensure_present
from configdb_sync.core.overrides.stable_overrides import StableFinder, list_related_keys, sort_ids
from configdb_sync.core.overrides.tracking.states import KeyDeployment

FAILURE_ACTION = "failure"
"""The action of the history entry that records a failure."""

ROLLOUT_ACTIONS = FAILURE_ACTION, "retry"
"""The actions of history entries that are written by rollouts. Only release 0.1.2 wrote ``retry``."""

KeyDigests: TypeAlias = Mapping[str, Mapping[KeyPath, str]]
"""The digests that identify the keys' values (see ``KeyDeployment.digest``), by node ID and key."""

_MAX_LABEL_LENGTH = 160


@dataclass(frozen=True)
class AttemptEditor:
    """Updates the recorded rollout attempts after an event, such as the start or failure of a batch.

    Each event has a method, which returns the rule set to store.

    Attributes:
        before, after: The rule sets before and after the event. Both contain the currently stored attempts.
        nodes: The node data, which must include every key that the attempts or the event affect.
        deployments: The deployment state of the overridden keys, by node ID.
        iter_raw_versions: A function that yields the stored versions of a raw override, newest first.
    """

    before: RuleSet
    after: RuleSet
    nodes: Sequence[NodeData]
    deployments: Mapping[str, Sequence[KeyDeployment]]
    now: datetime
    masker: Masker
    iter_raw_versions: Callable[[RawAddress], Iterable[Json]] = lambda _: ()

    def update(self) -> RuleSet:
        """Update the recorded rollout attempts after the user has edited the overrides.

        The edit may have corrected or removed a blocked value, or set a failed value again.
        """
        return self._assess(self._finder.record(self.after.attempts, {})).release()

    def begin(self, rollout_id: str, keys: KeyDigests, first_ids: Collection[str], *, is_retry: bool) -> RuleSet:
        """Record the start of a rollout, which blocks the change to ``keys`` on all nodes except ``first_ids``.

        If this rollout has already recorded a plan, the new plan replaces it.
        """
        rule_set = self.end(discarded_id=rollout_id)
        rule_set = replace(self, before=rule_set, after=rule_set).add(rollout_id, keys, is_retry=is_retry)
        return replace(self, before=rule_set, after=rule_set).admit(first_ids, is_retry=is_retry)

    def add(self, rollout_id: str, keys: KeyDigests, *, is_retry: bool) -> RuleSet:
        """Block the planned change to ``keys`` by recording it as the newest rollout attempt.

        If an existing attempt already covers the change, that attempt is reused.
        """
        values = tuple(dict.fromkeys(self._iter_planned_values(keys, is_retry=is_retry)))
        attempts = list(self.after.attempts)
        if values:
            continued = (old for old in reversed(attempts) if not old.is_corrected and set(values) <= set(old.values))
            attempt = next(continued, Attempt(values=values, rollout_id=rollout_id))
            attempts = [*(other for other in attempts if other is not attempt), attempt]
        return self._finder.record(attempts, {})

    def admit(self, node_ids: Collection[str], *, is_retry: bool) -> RuleSet:
        """Allow the nodes in a batch to receive the changes that are blocked on them.

        ``self.nodes`` only needs to contain the nodes in the batch.
        """
        progress = self._assess(self.after)
        attempts = []
        for attempt in self.after.attempts:
            admitted_ids = set(attempt.started_ids)
            if is_retry or not attempt.needs_retry:
                admitted_ids |= progress.find_blocked_values(attempt).keys() & node_ids
            attempts.append(replace(attempt, started_ids=sort_ids(admitted_ids)))
        return replace(self.after, attempts=tuple(attempts))

    def fail(
        self, failure: Failure, withdrawn_ids: Collection[str], preexisting: KeyDigests, unverified: KeyDigests
    ) -> RuleSet:
        """Record that a batch has failed, and block its change again.

        Args:
            failure: The details of the failure, including the failed nodes.
            withdrawn_ids: The nodes that have not passed their checks. The change is blocked on these nodes again.
            preexisting: The overridden keys that were already in the failed nodes' files before the rollout. They are
                blocked as the cause of the failure if the batch brought no new change to these nodes.
            unverified: The keys in ``preexisting`` that no rollout has checked. They may have caused the failure too,
                so they are blocked even if the batch did bring a new change.
        """
        started = [entry for entry in self.after.attempts if set(entry.started_ids).intersection(failure.node_ids)]
        if not started:
            return self.block(failure, preexisting)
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
        _, previous = self._revoke(unverified)
        return self._finder.record(attempts, previous, revoked_keys={key for _, key in previous})

    def block(self, failure: Failure, keys: KeyDigests, new_ids: Collection[str] = ()) -> RuleSet:
        """Block ``keys`` that caused a failure when Fuel deployed them outside a rollout (U42).

        The effect depends on the node:

        - A failed node returns to its previous overrides.
        - A healthy node on which the new values are already deployed keeps them.
        - A node on which the new values are not deployed yet returns to its previous overrides.
        - A newly installed node (``new_ids``) has no previous overrides. It receives a default that is derived from the
          overrides that the existing nodes keep.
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
        """Record that the batches in progress have ended.

        Nodes on which the change is deployed keep it. By default, it is blocked again on the other nodes.

        Args:
            passed: The keys that the batches deployed, if the rollout succeeded. Their values are unblocked on all
                nodes.
            discarded_id: The ID of a rollout whose attempt is no longer needed and should be deleted.
            open_ids: The nodes in a batch that is still unfinished. The change remains unblocked on these nodes.
            unfinished_ids: The nodes that have received only part of the change. They may still receive the rest,
                provided that the change has not been recorded as failed.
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
        # Once no node is waiting for a key, nodes that are added later should receive the value that the existing nodes
        # now use.
        return replace(self, before=rule_set, after=rule_set).update()

    def forget(self, reinstalled_ids: Collection[str], *, has_deployed_nodes: bool) -> RuleSet:
        """Remove reinstalled nodes from the attempts, so that they receive the same overrides as a new node.

        If no deployed node remains, there is nothing left to protect, so only the failed changes stay blocked.
        """
        attempts = tuple(
            replace(attempt, started_ids=sort_ids(set(attempt.started_ids).difference(reinstalled_ids)))
            for attempt in self.after.attempts
        )
        stable = []
        for entry in self.after.stable:
            # The default entry has no rules for single nodes, so such a rule must be kept for its node.
            if not entry.node_ids or any(rule.scope.kind == "node" for rule in entry.rules):
                stable.append(entry)
            elif node_ids := set(entry.node_ids).difference(reinstalled_ids):
                stable.append(replace(entry, node_ids=sort_ids(node_ids)))
        rule_set = replace(self.after, attempts=attempts, stable=tuple(stable))
        return rule_set if has_deployed_nodes else self._assess(rule_set).release(ends_unfinished=True)

    def confirm(self, healthy_ids: Collection[str], has_recovered: Callable[[str], bool]) -> RuleSet:
        """Record the attempted values that Fuel has since deployed on healthy nodes, as if a batch had passed there.

        Fuel can deploy an attempted value if the node's batch had started, or if the value cannot be blocked.

        Args:
            healthy_ids: The nodes that have no known problem.
            has_recovered: Makes a closer check of a node on which the change failed, given its ID.
        """
        progress, attempts = self._assess(self.after), []
        healthy = {data.node.id: data for data in self.nodes if data.node.id in healthy_ids}
        confirmed_ids: set[str] = set()
        for attempt in self.after.attempts:
            failed_ids = attempt.failure.node_ids if attempt.failure else ()
            # If the change failed outside a rollout, the deployment that the tracker shows is the one that failed.
            waiting = progress.find_blocked_values(attempt) if attempt.rollout_id else {}
            node_ids = {
                node_id
                for node_id in waiting.keys() & healthy.keys()
                if all(self._finder.is_deployed(healthy[node_id], value.key) for value in waiting[node_id])
                and (node_id not in failed_ids or has_recovered(node_id))
            }
            attempts.append(replace(attempt, started_ids=sort_ids(node_ids.union(attempt.started_ids))))
            confirmed_ids |= node_ids
        if not confirmed_ids:
            return self.after
        open_ids = {node_id for attempt in attempts for node_id in attempt.started_ids} - confirmed_ids
        return replace(self, after=replace(self.after, attempts=tuple(attempts))).end(open_ids=open_ids)

    def summarize(self, rule_set: RuleSet) -> BlockedChanges:
        """Return the values that are blocked on at least one node under ``rule_set``."""
        values: dict[AttemptedValue, Attempt] = {}
        unstoppable: frozenset[RawAddress] = frozenset()
        for data in self.nodes:
            blocked = find_blocked_changes(data, rule_set, self.now)
            values |= blocked.values
            unstoppable |= blocked.unstoppable
        return BlockedChanges(values=values, unstoppable=unstoppable)

    @cached_property
    def _finder(self) -> StableFinder:
        return StableFinder(self.before, self.after, self.nodes, self.deployments, self.now, self.iter_raw_versions)

    def _assess(self, rule_set: RuleSet) -> _AttemptProgress:
        return _AttemptProgress(rule_set, self.nodes, self.now)

    def _find_deployed(self, attempt: Attempt, node_ids: Collection[str]) -> dict[tuple[str, KeyPath], StableOverrides]:
        """Return the deployed overrides by node ID and key, for the nodes that have fully deployed an attempt."""
        keys = list_related_keys([attempt], self.after, self.nodes)
        deployed: dict[tuple[str, KeyPath], StableOverrides] = {}
        for data in self.nodes:
            if data.node.id not in node_ids:
                continue
            versions = {key: version for key in keys if (version := self._finder.find_deployed(data, key))}
            if all(value.key in versions for value in attempt.values):
                deployed |= {(data.node.id, key): version.overrides for key, version in versions.items()}
        return deployed

    def _revoke(
        self, keys: KeyDigests
    ) -> tuple[tuple[AttemptedValue, ...], dict[tuple[str, KeyPath], StableOverrides]]:
        """Find the values to block, and the overrides to restore, for ``keys`` that Fuel has written to nodes.

        Returns:
            The values to block, and the previous overrides by node ID and key.
        """
        values: dict[AttemptedValue, None] = {}
        previous = {}
        failed_versions = {pair for digests in keys.values() for pair in digests.items()}
        for data in self.nodes:
            tracked = (entry for entry in self.deployments.get(data.node.id, ()) if entry.state.is_outstanding)
            undeployed = {(entry.key, digest) for entry in tracked for digest in entry.read_digests}
            for key, digest in sorted((undeployed & failed_versions).union(keys.get(data.node.id, {}).items())):
                version = self._finder.identify(data, key, digest)
                # Skip a fallback value, which a node keeps while a newer value is blocked. The fallback is not a
                # change, so the failure must not be attributed to it.
                if version is not None and not self._finder.is_fallback(data, key, digest):
                    previous[data.node.id, key] = self._finder.find_previous(data, key, digest)
                    new = NodeOverrides(data.node, version.rendering.rules, version.rendering.data.visible_raw)
                    values |= dict.fromkeys(self._iter_values(data, previous[data.node.id, key], new))
        return tuple(values), previous

    def _iter_planned_values(self, keys: KeyDigests, *, is_retry: bool) -> Iterator[AttemptedValue]:
        """Yield the new values that a plan deploys, excluding values that only restore a node's stable overrides."""
        for data in self.nodes:
            desired = NodeOverrides.from_rules(data, self.after.rules, self.now)
            blocked_keys = find_blocked_changes(data, self.after, self.now).keys
            for key, digest in keys.get(data.node.id, {}).items():
                if key in blocked_keys and blocked_keys[key].needs_retry and not is_retry:
                    continue
                values = list(self._iter_values(data, self._finder.find_stable(data, key), desired))
                entry = self._finder.get_entry(data, key)
                if not values and entry and entry.is_unverified and entry.digest == digest:
                    # Fuel has already written this value. The node keeps it, but the rollout verifies it together with
                    # the other values.
                    values = list(self._iter_values(data, self._finder.find_previous(data, key, digest), desired))
                yield from values

    def _iter_values(self, data: NodeData, previous: StableOverrides, new: NodeOverrides) -> Iterator[AttemptedValue]:
        """Yield the value changes for one key when the ``new`` overrides replace the ``previous`` overrides."""
        key, old = previous.key, NodeOverrides.from_stable(data, [previous])
        base_values = (get_value(data.values, (source, *key)) for source in data.hierarchy)
        old_values = [*(override.target for override in reversed(old.list_deciding(key))), *base_values]
        old_value = next((value for value in old_values if value is not ABSENT), ABSENT)

        removal_label = sanitize_line(f"the removal of {format_key(self.masker.mask_path(key))}", _MAX_LABEL_LENGTH)
        candidates = [AttemptedValue(key, removal_label, (), rule.scope) for rule in old.rules[-1:]]
        for override in new.list_deciding(key):
            if override.key == key:
                # If a more specific rule sets a nested key, that key is recorded with the more specific rule.
                all_leaves = _list_changed_leaves(key, old_value, override.target)
                leaves = tuple(leaf for leaf in all_leaves if override in new.list_deciding(leaf.key))
                candidates.append(AttemptedValue(key, self._format_label(data, override), leaves, None))
        return (value for value in candidates if new.introduces(value, old))

    def _format_label(self, data: NodeData, override: Override) -> str:
        masker = self.masker.with_secrets_in(data.values.values())
        value = "(removed)" if override.target is ABSENT else format_value(masker.mask(override.key, override.target))
        return sanitize_line(f"{format_key(masker.mask_path(override.key))} = {value}", _MAX_LABEL_LENGTH)


@dataclass(frozen=True)
class _AttemptProgress:
    """Measures how far attempts have progressed, by comparing each node's desired and stable overrides."""

    rule_set: RuleSet
    nodes: Sequence[NodeData]
    now: datetime

    def release(self, passed: KeyDigests | None = None, *, ends_unfinished: bool = False) -> RuleSet:
        """Return the rule set without the attempts that no longer protect any node. See ``AttemptEditor.end``.

        With ``ends_unfinished``, only the attempts that need a retry are considered to protect a node.
        """
        attempts = []
        for old in self.rule_set.attempts:
            abandoned = self._list_abandoned(old)
            attempt = replace(old, is_corrected=bool(abandoned))
            values_by_node = self.find_blocked_values(attempt)
            blocked_values = {value for values in values_by_node.values() for value in values}
            has_passed = all(self._has_passed(value, passed or {}) for value in blocked_values)
            if attempt.failure and not values_by_node.keys().isdisjoint(attempt.failure.node_ids):
                # Success on other nodes does not prove that the change works on the nodes where it failed.
                has_passed = False
            is_unfinished = not ends_unfinished and (attempt.started_ids or not has_passed)
            if attempt.needs_retry or is_unfinished:
                attempts.append(attempt)
            elif attempt.failure:
                attempts.append(replace(attempt, values=abandoned, started_ids=()))
        keys = list_related_keys(attempts, self.rule_set, self.nodes)
        stable = tuple(entry for entry in self.rule_set.stable if entry.key in keys)
        return replace(self.rule_set, attempts=tuple(attempts), stable=stable)

    def _list_abandoned(self, attempt: Attempt) -> tuple[AttemptedValue, ...]:
        """Return the attempted values that the overrides no longer set on any node.

        A rule that has merely expired since the failure is treated as if it still set its value.
        """
        overrides = list(self._desired.values())
        if attempt.failure:
            rules, failed_at = self.rule_set.rules, attempt.failure.time
            overrides += [NodeOverrides.from_rules(data, rules, failed_at) for data in self.nodes]
        return tuple(value for value in attempt.values if not any(desired.has(value) for desired in overrides))

    def _has_passed(self, value: AttemptedValue, passed: KeyDigests) -> bool:
        return any(
            self._stable[node_id].has(value) and any(is_overlapping(value.key, key) for key in passed[node_id])
            for node_id in passed.keys() & self._stable.keys()
        )

    def has_passed_retry(self, attempt: Attempt) -> bool:
        """Return whether a failed change is now deployed on every node where it failed, ignoring deleted nodes."""
        if attempt.failure is None or attempt.is_corrected:
            return False
        concerned_ids = {node_id for node_id, desired in self._desired.items() if any(map(desired.has, attempt.values))}
        passed_ids = concerned_ids - self.find_blocked_values(attempt).keys()
        failed_ids = self._desired.keys() & attempt.failure.node_ids
        return failed_ids <= passed_ids and not passed_ids.isdisjoint(attempt.started_ids)

    def find_blocked_values(self, attempt: Attempt) -> dict[str, list[AttemptedValue]]:
        """Return the attempted values that each node has yet to deploy, even if its batch has already started."""
        return {
            node_id: values
            for node_id, desired in self._desired.items()
            if (values := [value for value in attempt.values if desired.introduces(value, self._stable[node_id])])
        }

    @cached_property
    def _desired(self) -> Mapping[str, NodeOverrides]:
        return {data.node.id: NodeOverrides.from_rules(data, self.rule_set.rules, self.now) for data in self.nodes}

    @cached_property
    def _stable(self) -> Mapping[str, NodeOverrides]:
        get_stable = self.rule_set.get_stable
        return {data.node.id: NodeOverrides.from_stable(data, get_stable(data.node).values()) for data in self.nodes}


def _list_changed_leaves(key: KeyPath, old_value: JsonOrAbsent, new_value: JsonOrAbsent) -> list[AttemptedLeaf]:
    """Return the leaves (innermost keys) that differ between the old and the new value.

    If the values are equal, only the data source has changed, and all leaves are returned.
    """
    old_value, new_value = strip_ensure_present(key, old_value), strip_ensure_present(key, new_value)
    leaves: list[tuple[KeyPath, JsonOrAbsent]] = []
    for path in list(find_changed_paths(old_value, new_value, key)) or [key]:
        value = get_value(new_value, path[len(key) :])
        leaves += [(path, value)] if value is ABSENT else iter_leaves(value, path)
    return sorted(AttemptedLeaf.build(*leaf) for leaf in leaves)
