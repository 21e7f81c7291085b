"""Determine the stable overrides, which a node keeps while a change is blocked (U39).

A node should keep the overrides that its services currently use. The deployment tracker records those overrides, but
its data is available only on this master. They are therefore copied to the rules document in ConfigDB, so that they are
available wherever overrides are rendered.

This module performs no I/O.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cached_property
from itertools import dropwhile

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.names import natural_sort_key
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import is_overlapping
from configdb_sync.core.overrides.blocking import (
    NodeOverrides,
    find_blocked_changes,
    find_lost_digests,
    is_for_missing_service,
)
from configdb_sync.core.overrides.ledger import compute_digest
from configdb_sync.core.overrides.node_data import NodeData, RawAddress
from configdb_sync.core.overrides.override_versions import OverrideVersion, VersionFinder
from configdb_sync.core.overrides.rules import (
    Attempt,
    Rule,
    RuleID,
    RuleSet,
    StableOverrides,
)
from configdb_sync.core.overrides.tracking.states import KeyDeployment


@dataclass(frozen=True)
class StableFinder:
    """Finds the overrides that each node keeps while a change is blocked. See ``AttemptEditor`` for the attributes."""

    before: RuleSet
    after: RuleSet
    nodes: Sequence[NodeData]
    deployments: Mapping[str, Sequence[KeyDeployment]]
    now: datetime
    iter_raw_versions: Callable[[RawAddress], Iterable[Json]]

    def record(
        self,
        attempts: Sequence[Attempt],
        known: Mapping[tuple[str, KeyPath], StableOverrides],
        revoked_keys: Collection[KeyPath] = (),
    ) -> RuleSet:
        """Return a copy of the rule set that contains ``attempts``.

        The copy also records the stable overrides, which each node keeps while the attempted changes are blocked.

        Args:
            attempts: The rollout attempts to store.
            known: Stable overrides that the caller has already determined, by node ID and key.
            revoked_keys: The keys whose value was considered stable but has now failed. For these keys, the default
                stable overrides (which new nodes receive) are chosen again.
        """
        entries = []
        for key in sorted(list_related_keys(attempts, self.after, self.nodes)):
            stable_by_node = {
                data.node.id: known.get((data.node.id, key)) or self.find_stable(data, key) for data in self.nodes
            }
            if key not in revoked_keys and any(key in keys for keys in self._blocked_keys.values()):
                # The change is still blocked on some nodes. Keep the existing default, even if other nodes have
                # deployed the change successfully.
                defaults = (entry for entry in self.after.stable if entry.key == key and not entry.node_ids)
                default = self._restore_lost_raw(self.nodes[0], next(defaults, StableOverrides(key=key)))
            else:
                default = self._choose_default(key, stable_by_node.values(), attempts)
            node_ids_by_stable = defaultdict(list)
            for data in self.nodes:
                if stable_by_node[data.node.id] != default.select(data.node):
                    node_ids_by_stable[stable_by_node[data.node.id]].append(data.node.id)
            entries.append(default)
            entries += [replace(stable, node_ids=sort_ids(ids)) for stable, ids in node_ids_by_stable.items()]
        return replace(self.after, attempts=tuple(attempts), stable=tuple(entries))

    def _choose_default(
        self, key: KeyPath, entries: Collection[StableOverrides], attempts: Sequence[Attempt]
    ) -> StableOverrides:
        """Return the default stable overrides for future nodes, based on the ``entries`` of the existing nodes."""
        values = [value for attempt in attempts for value in attempt.values]
        node_counts = Counter(rule for entry in entries for rule in entry.rules if rule.scope.kind != "node")
        rules: dict[RuleID, Rule] = {}
        for rule, node_count in node_counts.most_common():
            scope_size = sum(
                rule.scope.matches(data.node) and not is_for_missing_service(data, rule) for data in self.nodes
            )
            if node_count == scope_size or not any(value.is_partly_set_by(rule) for value in values):
                rules.setdefault(rule.id, rule)
        raw_counts = Counter(digest for entry in entries for digest in set(entry.raw_digests))
        raw_digests = tuple(sorted(digest for digest, count in raw_counts.items() if count == len(entries)))
        ordered_rules = tuple(sorted(rules.values(), key=lambda rule: rule.precedence))
        return StableOverrides(key=key, rules=ordered_rules, raw_digests=raw_digests)

    def find_stable(self, data: NodeData, key: KeyPath) -> StableOverrides:
        """Return the overrides that a node currently uses for a key.

        Values whose rollout has not succeeded on the node are excluded.
        """
        # A blocked key cannot change, so use the entry in the rules document. It is more reliable than the tracker,
        # whose database may have been lost.
        if key in self._blocked_keys[data.node.id]:
            return self._restore_lost_raw(data, self._get_recorded(data, key))
        entry = self.get_entry(data, key)
        if entry is None and not any(is_overlapping(synced.key, key) for synced in data.ledger.synced):
            # In the usual case, the key is overridden for the first time, and the history need not be searched.
            return StableOverrides(key=key)
        if entry is None:
            in_files = (version for version in self._versions.iter_versions(data, key) if version.is_in_files)
            return self._choose_version(data, key, in_files)
        read_digests = entry.read_digests if entry.state.is_outstanding else ()
        return self._choose_version(data, key, self._iter_matches(data, key, read_digests, [entry.deployed_digest]))

    def find_previous(self, data: NodeData, key: KeyPath, digest: str) -> StableOverrides:
        """Return the overrides that a node used for a key before Fuel deployed the version with this digest."""
        if entry := self.get_entry(data, key):
            versions = self._iter_matches(data, key, entry.read_digests, [entry.former_digest])
        else:
            # The tracker forgets a key once its removal is deployed.
            versions = dropwhile(lambda version: version.digest != digest, self._versions.iter_versions(data, key))
        return self._choose_version(data, key, (version for version in versions if version.digest != digest))

    def find_deployed(self, data: NodeData, key: KeyPath) -> OverrideVersion | None:
        """Return the version of a key's overrides that was last synced to a node, or None if it is not deployed yet.

        If the key's deployment is not tracked, the version in the node's files is assumed to be deployed.
        """
        entry = self.get_entry(data, key)
        if entry is None:
            return next((version for version in self._versions.iter_versions(data, key) if version.is_in_files), None)
        is_deployed = entry.repeats_fuel or not entry.state.is_outstanding
        return self.identify(data, key, entry.digest) if is_deployed else None

    def is_deployed(self, data: NodeData, key: KeyPath) -> bool:
        """Return whether the tracker shows that a node has deployed the newest version of a key's overrides."""
        entry = self.get_entry(data, key)
        return entry is not None and not entry.state.is_outstanding and not self.is_fallback(data, key, entry.digest)

    def is_fallback(self, data: NodeData, key: KeyPath, digest: str) -> bool:
        """Return whether ``digest`` identifies an older value that a node keeps because the key is blocked."""
        return (
            key in self._blocked_keys[data.node.id] and next(self._versions.iter_versions(data, key)).digest != digest
        )

    def _choose_version(self, data: NodeData, key: KeyPath, versions: Iterable[OverrideVersion]) -> StableOverrides:
        """Return the first version that does not introduce a value from an unfinished or failed rollout.

        If there is no such version, return the stable overrides that are already recorded for the node.
        """
        values = [value for attempt in self.after.attempts for value in attempt.values]
        recorded_entries = self.after.get_stable(data.node)
        recorded = NodeOverrides.from_stable(data, recorded_entries.values())
        for version in versions:
            if version.overrides == recorded_entries.get(key):
                break
            entries = recorded_entries | {key: version.overrides}
            overrides = NodeOverrides.from_stable(data, entries.values())
            if not any(overrides.introduces(value, recorded) for value in values):
                return version.overrides
        return self._get_recorded(data, key)

    def identify(self, data: NodeData, key: KeyPath, digest: str) -> OverrideVersion | None:
        """Return the newest version of a key's overrides with this digest, or None if the history no longer has it."""
        return next(self._iter_matches(data, key, [digest]), None)

    def _iter_matches(self, data: NodeData, key: KeyPath, *digest_groups: Collection[str]) -> Iterator[OverrideVersion]:
        """Yield the versions that have one of the digests, group by group, and the newest first within a group."""
        for digests in filter(None, digest_groups):
            yield from (version for version in self._versions.iter_versions(data, key) if version.digest in digests)

    def _restore_lost_raw(self, data: NodeData, entry: StableOverrides) -> StableOverrides:
        """Return ``entry`` with an equivalent rule for each of its raw overrides that has since been replaced."""
        lost_digests = find_lost_digests(data, entry)
        if not lost_digests:
            return entry
        former_rules = self._versions.iter_former_raw_overrides(data, entry.key)
        restored = {rule: digest for rule in former_rules if (digest := compute_digest(rule.value)) in lost_digests}
        raw_digests = tuple(digest for digest in entry.raw_digests if digest not in restored.values())
        return replace(entry, rules=(*restored, *entry.rules), raw_digests=raw_digests)

    def _get_recorded(self, data: NodeData, key: KeyPath) -> StableOverrides:
        return self.after.get_stable(data.node).get(key, StableOverrides(key=key))

    def get_entry(self, data: NodeData, key: KeyPath) -> KeyDeployment | None:
        """Return the tracked deployment state of a key on a node, or None if the key is not tracked."""
        return next((entry for entry in self.deployments.get(data.node.id, ()) if entry.key == key), None)

    @cached_property
    def _blocked_keys(self) -> Mapping[str, Collection[KeyPath]]:
        """The keys whose rollout had not yet succeeded on each node before the event, by node ID."""
        attempts = tuple(replace(attempt, started_ids=()) for attempt in self.before.attempts)
        rule_set = replace(self.before, attempts=attempts)
        return {data.node.id: find_blocked_changes(data, rule_set, self.now).keys for data in self.nodes}

    @cached_property
    def _versions(self) -> VersionFinder:
        return VersionFinder(self.after, self.now, self.iter_raw_versions)


def list_related_keys(attempts: Iterable[Attempt], rule_set: RuleSet, nodes: Iterable[NodeData]) -> set[KeyPath]:
    """Return the keys that the rollout ``attempts`` change, plus any overridden parent or child keys.

    An override of a parent or child key could set the same values.
    """
    keys = {value.key for attempt in attempts for value in attempt.values}
    other_keys = {rule.key for rule in (*rule_set.rules, *rule_set.former_rules)}
    other_keys.update(raw.key for data in nodes for raw in data.raw)
    return keys | {other for other in other_keys if any(is_overlapping(other, key) for key in keys)}


def sort_ids(node_ids: Iterable[str]) -> tuple[str, ...]:
    """Return node IDs in the order in which they are stored."""
    return tuple(sorted(node_ids, key=natural_sort_key))
