"""Find out which version of a key's overrides is deployed on a node (U39).

Deployment tracking stores only a digest of the overrides for each key. To recover the rules, this module replays the
history in reverse and renders each earlier version of the rules until one produces that digest.

This module performs no I/O.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import NamedTuple

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.model import OVERRIDES
from configdb_sync.core.inventory.keys import is_overlapping
from configdb_sync.core.overrides.ledger import compute_digest
from configdb_sync.core.overrides.node_data import NodeData, RawAddress
from configdb_sync.core.overrides.rendering import Rendering, render
from configdb_sync.core.overrides.rules import ALL_NODES, NO_RULES, Rule, RuleSet, StableOverrides
from configdb_sync.core.overrides.tracking.pending import find_pending_sources
from configdb_sync.core.overrides.tracking.states import NO_OVERRIDE

_BEFORE_ANY_EXPIRY = datetime.min.replace(tzinfo=UTC)


class OverrideVersion(NamedTuple):
    """A current or past version of a key's overrides on a node, with the rendering that it produces."""

    key: KeyPath
    rendering: Rendering

    @property
    def digest(self) -> str:
        """The version's ``KeyDeployment.digest``."""
        return self.rendering.digests.get(self.key, NO_OVERRIDE)

    @property
    def is_in_files(self) -> bool:
        """Whether the node's files had this version when they were last seen."""
        return not find_pending_sources(self.rendering.assume_stored(self.rendering.data.ledger), self.key)

    @property
    def overrides(self) -> StableOverrides:
        """This version as a ``StableOverrides`` entry, which can be stored in the rules document."""
        rules = tuple(rule for rule in self.rendering.rules if rule.key == self.key)
        digests = (compute_digest(raw.value) for raw in self.rendering.data.visible_raw if raw.key == self.key)
        return StableOverrides(key=self.key, rules=rules, raw_digests=tuple(sorted(digests)))


@dataclass(frozen=True)
class VersionFinder:
    """Lists the current and past versions of a key's overrides.

    ``iter_raw_versions`` is a function that yields the stored versions of a raw override, newest first.
    """

    rule_set: RuleSet
    now: datetime
    iter_raw_versions: Callable[[RawAddress], Iterable[Json]]
    _states_by_key: dict[KeyPath, list[list[Rule]]] = field(default_factory=dict, init=False)

    def iter_versions(self, data: NodeData, key: KeyPath) -> Iterator[OverrideVersion]:
        """Yield the versions of a key's overrides on a node, newest first. The last version has no overrides."""
        rule_states = list(dict.fromkeys(self._iter_rule_states(data, key)))
        for rules in rule_states:
            yield _render_version(data, key, rules)
        without_raw = replace(data, raw=())
        for rule in self.iter_former_raw_overrides(data, key):
            yield _render_version(without_raw, key, [rule])
        for rules in (*rule_states, ()) if data.raw else [()]:
            yield _render_version(without_raw, key, rules)

    def _iter_rule_states(self, data: NodeData, key: KeyPath) -> Iterator[tuple[Rule, ...]]:
        """Yield each combination of rules that overlap a key and may have been active on a node."""
        for state in self._replay_history(key):
            rules = [rule for rule in state if rule.scope.matches(data.node)]
            past_expiries = {rule.expires_at for rule in rules if rule.expires_at and rule.is_expired(self.now)}
            for time in (*sorted(past_expiries, reverse=True), _BEFORE_ANY_EXPIRY):
                yield tuple(rule for rule in rules if not rule.is_expired(time))
        # A rule that the node keeps during a blocked change may be older than the oldest history entry.
        entries = self.rule_set.get_stable(data.node).values()
        yield tuple(rule for entry in entries if is_overlapping(entry.key, key) for rule in entry.rules)

    def _replay_history(self, key: KeyPath) -> list[list[Rule]]:
        """Return snapshots of the rules that overlap a key: the current rules, then the rules before each change."""
        if key not in self._states_by_key:
            states = [[rule for rule in self.rule_set.rules if is_overlapping(rule.key, key)]]
            for change in reversed(self.rule_set.history):
                added = {rule for rule in change.added if is_overlapping(rule.key, key)}
                removed = [rule for rule in change.removed if is_overlapping(rule.key, key)]
                if added or removed:
                    states.append([*(rule for rule in states[-1] if rule not in added), *removed])
            self._states_by_key[key] = states
        return self._states_by_key[key]

    def iter_former_raw_overrides(self, data: NodeData, key: KeyPath) -> Iterator[Rule]:
        """Yield the earlier values of the environment's raw overrides, each as the equivalent rule for all nodes."""
        blocks = (block for change in self.rule_set.history for block in change.blocks if block.kind == OVERRIDES)
        addresses = {RawAddress(block.data_source, block.levels, block.key) for block in blocks}
        addresses.update(raw.address for raw in data.visible_raw)
        for address in sorted(addresses):
            if address.levels or (address.key,) != key or address.data_source not in data.values:
                continue
            for value in self.iter_raw_versions(address):
                yield Rule(
                    scope=ALL_NODES,
                    key=key,
                    value=value,
                    data_source=address.data_source,
                    reason="an earlier version of a raw override",
                    author="configdb-sync",
                    created_at=self.now,
                )


def _render_version(data: NodeData, key: KeyPath, rules: Sequence[Rule]) -> OverrideVersion:
    return OverrideVersion(key, render(data, replace(NO_RULES, rules=tuple(rules)), _BEFORE_ANY_EXPIRY))
