"""Keep the records of failed values true as rollouts and rules change them (U39). This module does no I/O.

``stopping`` needs to know which nodes run a failed value, and what the others had. The tracker knows that, but only as
digests, and only on this master. So each change of the rules writes the answer into the rules document::

    (no record) --a check fails--> stopped --a batch of a retry begins--> allowed on that batch
         ^                            ^                                           |
         |                            +-------------- the batch does not pass ----+
         +-------------- it passes, and no node that had failed is left ----------+
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import NamedTuple, TypeAlias

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent, find_changed_paths
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import natural_sort_key, sanitize_line
from configdb_sync.basics.common.value_format import format_value
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import get_value, is_overlapping, is_prefix, iter_leaves
from configdb_sync.core.overrides.node_data import NodeData, RawAddress, RawOverride
from configdb_sync.core.overrides.rendering import is_left_out, render
from configdb_sync.core.overrides.rules import (
    ALL_NODES,
    NO_RULES,
    FailedLeaf,
    Failure,
    Rule,
    RuleSet,
    select_active_rules,
)
from configdb_sync.core.overrides.service_options import strip_ensure_present
from configdb_sync.core.overrides.stopping import digest_leaf, find_overrides_with_value
from configdb_sync.core.overrides.tracking.states import NO_OVERRIDE, KeyDeployment

Failures: TypeAlias = tuple[Failure, ...]

FAILURE_ACTION, RETRY_ACTION = ROLLOUT_ACTIONS = "failure", "retry"
"""The actions of the history entries in which a rollout changes the failures."""

_MAX_LABEL_LENGTH = 160


class FailedKey(NamedTuple):
    """A key of a batch that has failed on a node. See ``KeyDeployment`` for ``digest``, and ``Failure``."""

    node_id: str
    key: KeyPath
    digest: str
    reason: str
    has_failed_command: bool = False


@dataclass(frozen=True)
class FailureEditor:
    """Computes the failures to store with a change of the rules. Each public method returns all of them.

    Attributes:
        before, after: The rules before and after the change. Both have the stored failures.
        nodes: All nodes, with the data of the top-level ``keys``. Failures of other keys stay as they are.
        deployments: The tracked keys by node ID.
        iter_raw_versions: Yields the values that a raw override has had, the newest first.
    """

    before: RuleSet
    after: RuleSet
    keys: Collection[str]
    nodes: Sequence[NodeData]
    deployments: Mapping[str, Sequence[KeyDeployment]]
    now: datetime
    masker: Masker
    iter_raw_versions: Callable[[RawAddress], Iterable[Json]] = lambda _: ()

    def update(self) -> Failures:
        """Find out again which nodes run each failed value, and what the others had."""
        return tuple(map(self._update, self.after.failures))

    def add(self, failed_keys: Iterable[FailedKey]) -> Failures:
        """Stop the values that some keys had. A key whose override was removed has none to stop."""
        nodes = {data.node.id: data for data in self.nodes}
        new_failures: dict[tuple[FailedLeaf, ...], Failure] = {}
        for failed in failed_keys:
            if failed.node_id in nodes and (failure := self._build_failure(nodes[failed.node_id], failed)):
                first = new_failures.setdefault(failure.leaves, failure)
                new_failures[failure.leaves] = replace(first, node_ids=(*first.node_ids, failed.node_id))
        failures = {failure.leaves: failure for failure in self.after.failures}
        for leaves, failure in new_failures.items():
            earlier = failures.get(leaves, failure)
            failures[leaves] = replace(
                failure,
                node_ids=_sort_ids({*earlier.node_ids, *failure.node_ids}),
                allowed_ids=_sort_ids({*earlier.allowed_ids} - {*failure.node_ids}),
                fallbacks=earlier.fallbacks,
            )
        return tuple(map(self._update, failures.values()))

    def allow(self, node_ids: Collection[str]) -> Failures:
        """Let the nodes of a retry's batch have the failed values. ``end_retry`` must follow."""
        failures = []
        for failure in self.after.failures:
            new_ids = {data.node.id for data in self._select_stopped_nodes(failure)}.intersection(node_ids)
            failures.append(replace(failure, allowed_ids=_sort_ids({*failure.allowed_ids, *new_ids})))
        return tuple(failures)

    def end_retry(self, node_ids: Collection[str]) -> Failures:
        """Stop the values again on the nodes of a retry's batch that have not passed, and forget those that are good.

        The value must have passed on one of them, and on every node on which it had failed and that still exists.
        Passing on one node says nothing about another, whichever nodes the rule selects today.
        """

        def is_disproved(failure: Failure) -> bool:
            unproven_ids = {data.node.id for data in self.nodes}.difference(failure.allowed_ids)
            has_passed = failure.key[0] in self.keys and not set(node_ids).isdisjoint(failure.allowed_ids)
            return has_passed and unproven_ids.isdisjoint(failure.node_ids)

        def withdraw(failure: Failure) -> Failure:
            allowed_ids = _sort_ids(set(failure.allowed_ids).difference(node_ids))
            return self._update(replace(failure, allowed_ids=allowed_ids)) if failure.key[0] in self.keys else failure

        return tuple(failure for failure in map(withdraw, self.after.failures) if not is_disproved(failure))

    def select_in_force(self, failures: Iterable[Failure]) -> Failures:
        """Return the failures of ``keys`` that keep an override from some node."""
        return tuple(filter(self._select_stopped_nodes, failures))

    def _select_stopped_nodes(self, failure: Failure) -> list[NodeData]:
        return [data for data in self._select_nodes(failure, self.after) if data.node.id not in failure.allowed_ids]

    def _select_nodes(self, failure: Failure, rule_set: RuleSet) -> list[NodeData]:
        """Return the nodes to which the overrides would give a failed value."""
        if failure.key[0] not in self.keys:
            return []
        return [data for data in self.nodes if self._find_overrides(failure, data, rule_set)]

    def _find_overrides(self, failure: Failure, data: NodeData, rule_set: RuleSet) -> list[Rule | RawOverride]:
        rules = select_active_rules(rule_set.rules, data.node, self.now)
        overrides: list[Rule | RawOverride] = [*data.visible_raw, *rules]
        return find_overrides_with_value(failure, [entry for entry in overrides if not is_left_out(data, entry)])

    def _update(self, failure: Failure) -> Failure:
        if failure.key[0] not in self.keys:
            return failure
        earlier_ids = {data.node.id for data in self._select_nodes(failure, self.before)}
        allowed_ids = [data.node.id for data in self.nodes if self._is_run_by(failure, data, earlier_ids)]

        # Fallbacks end with the rule that they stand in for. If its value comes back, the nodes may have others.
        nodes = self._select_nodes(failure, self.after)
        old_fallbacks = failure.fallbacks if nodes and earlier_ids else ()
        # The allowed nodes count too, so that a fallback is known for the nodes that are added later.
        new_fallbacks = [rule for data in nodes for rule in self._iter_rules_in_use(failure, data)]
        new_fallbacks.sort(key=lambda rule: rule.created_at, reverse=True)
        fallbacks = tuple(dict.fromkeys([*old_fallbacks, *new_fallbacks]))
        return replace(failure, allowed_ids=_sort_ids(allowed_ids), fallbacks=fallbacks)

    def _list_tracked_keys(self, failure: Failure, data: NodeData) -> list[KeyDeployment]:
        keys = {failure.key, *(override.key for override in self._find_overrides(failure, data, self.after))}
        entries = self.deployments.get(data.node.id, ())
        return [entry for entry in entries if any(is_overlapping(entry.key, key) for key in keys)]

    def _is_run_by(self, failure: Failure, data: NodeData, earlier_ids: Collection[str]) -> bool:
        """Return whether a node runs a failed value. ``earlier_ids`` are those whose overrides had it until now."""
        entries = self._list_tracked_keys(failure, data)
        if all(entry.deployed_digest == NO_OVERRIDE for entry in entries):
            # A master that has lost its state, or has never synced the node, must not take the value away.
            return data.node.id in earlier_ids and data.node.id in failure.allowed_ids
        deployed = (self._identify(data, entry.key, {entry.deployed_digest}) for entry in entries)
        return bool(find_overrides_with_value(failure, filter(None, deployed)))

    def _iter_rules_in_use(self, failure: Failure, data: NodeData) -> Iterator[Rule]:
        """Yield the former rules whose values a node has in place of a failed one."""
        others = (other for other in self.after.failures if data.node.id not in other.allowed_ids)
        stopped = (failure, *others)
        for entry in self._list_tracked_keys(failure, data):
            override = self._identify(data, entry.key, entry.used_digests, stopped)
            if isinstance(override, Rule) and override not in self.after.rules:
                yield override

    def _build_failure(self, data: NodeData, failed: FailedKey) -> Failure | None:
        """Return the record for a failed key, or None if its override has changed nothing on the node."""
        key, override = failed.key, self._identify(data, failed.key, {failed.digest})
        if override is None:
            return None
        digests = {entry.deployed_digest for entry in self.deployments.get(failed.node_id, ()) if entry.key == key}
        if deployed := self._identify(data, key, digests):
            old_value = deployed.target
        else:
            own_values = (get_value(data.values, (source, *key)) for source in data.hierarchy)
            old_value = next((value for value in own_values if value is not ABSENT), ABSENT)
        leaves = tuple(sorted(_iter_changed_leaves(key, old_value, override.target)))
        if not leaves:
            return None
        masker = self.masker.with_secrets_in(data.values.values())
        value = "(removed)" if override.target is ABSENT else format_value(masker.mask(key, override.target))
        return Failure(
            key=key,
            leaves=leaves,
            label=sanitize_line(f"{format_key(masker.mask_path(key))} = {value}", _MAX_LABEL_LENGTH),
            node_ids=(failed.node_id,),
            reason=failed.reason,
            time=self.now,
            has_failed_command=failed.has_failed_command,
        )

    def _identify(
        self, data: NodeData, key: KeyPath, digests: Collection[str], failures: Failures = ()
    ) -> Rule | RawOverride | None:
        """Return the newest override that gives a key one of these tracked digests, and has none of ``failures``."""
        if set(digests) <= {NO_OVERRIDE}:
            return None
        for override, digest in self._iter_overrides(data, key):
            if digest in digests and not any(find_overrides_with_value(failure, [override]) for failure in failures):
                return override
        return None

    def _iter_overrides(self, data: NodeData, key: KeyPath) -> Iterator[tuple[Rule | RawOverride, str | None]]:
        """Yield the present and then the former overrides of a key on a node, each with its ``Rendering.digests``."""
        rendering = render(data, replace(self.after, failures=()), self.now)
        raw_overrides = [override for override in data.visible_raw if override.key == key]
        rules = [rule for rule in rendering.applied.get(key[0], ()) if rule.key == key]
        present: list[Rule | RawOverride] = [*raw_overrides, *rules]
        if present:
            yield present[-1], rendering.digests.get(key)

        # The digest of a mapping includes what other rules have changed inside it.
        inner_rules = [rule for rule in rendering.rules if is_prefix(key, rule.key) and rule.key != key]
        plain_data = replace(data, raw=())
        for rule in (*reversed(self.after.rules), *self.after.former_rules):
            if rule.key == key and rule.scope.matches(data.node):
                rule_set = replace(NO_RULES, rules=(replace(rule, expires_at=None), *inner_rules))
                yield rule, render(plain_data, rule_set, self.now).digests.get(key)

        # An earlier version of the environment's raw override is the same as a rule for all nodes in its data source.
        for override in raw_overrides:
            for value in () if override.address.levels else self.iter_raw_versions(override.address):
                rule = Rule(
                    scope=ALL_NODES,
                    key=key,
                    value=value,
                    data_source=override.address.data_source,
                    reason="an earlier version of a raw override",
                    author="configdb-sync",
                    created_at=self.now,
                )
                yield rule, render(plain_data, replace(NO_RULES, rules=(rule,)), self.now).digests.get(key)


def _iter_changed_leaves(key: KeyPath, old_value: JsonOrAbsent, new_value: JsonOrAbsent) -> Iterator[FailedLeaf]:
    old_value, new_value = strip_ensure_present(key, old_value), strip_ensure_present(key, new_value)
    for path in find_changed_paths(old_value, new_value, key):
        value = get_value(new_value, path[len(key) :])
        leaves = [(path, value)] if value is ABSENT else iter_leaves(value, path)
        yield from (digest_leaf(leaf_key, leaf) for leaf_key, leaf in leaves)


def _sort_ids(node_ids: Iterable[str]) -> tuple[str, ...]:
    return tuple(sorted(node_ids, key=natural_sort_key))
