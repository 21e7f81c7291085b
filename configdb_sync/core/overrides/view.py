"""Read the overrides of an environment, and their state on each node (U29, U32). Nothing here writes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cached_property, partial

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.layers import LayerBuilder
from configdb_sync.core.inventory.keys import is_overlapping
from configdb_sync.core.inventory.nodes import Inventory, Node
from configdb_sync.core.overrides.blocking import is_left_out
from configdb_sync.core.overrides.effects import compute_removal_states, compute_state
from configdb_sync.core.overrides.literal_keys import describe_literal_keys
from configdb_sync.core.overrides.node_data import NodeData, RawAddress, RawOverride
from configdb_sync.core.overrides.rendering import Rendering, render
from configdb_sync.core.overrides.results import OverrideStatus, RemovedOverride
from configdb_sync.core.overrides.rules import Rule, RuleSet, select_active_rules
from configdb_sync.core.overrides.storage import OverrideStorage, check_rules_exist
from configdb_sync.core.overrides.tracking.equivalent_nodes import is_described
from configdb_sync.core.overrides.tracking.pending import iter_key_states
from configdb_sync.core.overrides.tracking.states import Deployments, KeyState, NodeState, State, TrackedNode


@dataclass(frozen=True)
class OverrideView:
    """Reads the overrides of one environment, which needs no lock. ``OverrideEditor`` changes them.

    The loaders read the state database. They are functions because many commands never need their results.

    Attributes:
        base_masker: The masker that ``load_masker`` extends.
        now: The time that decides which rules have expired.
        load_tracked: Returns what the tracker has, by node ID. It is called once.
        load_edited_keys: Returns the keys of a node whose own values come from an edit.
        is_tracker_current: Returns whether the tracker is up to date at the given time. See ``count_validity``.
    """

    storage: OverrideStorage
    inventory: Inventory
    base_masker: Masker
    now: datetime
    load_tracked: Callable[[], Mapping[str, TrackedNode]]
    load_edited_keys: Callable[[str], Collection[KeyPath]]
    is_tracker_current: Callable[[datetime], bool] = lambda _now: False

    @cached_property
    def _tracked(self) -> Mapping[str, TrackedNode]:
        return self.load_tracked()

    @cached_property
    def _missing_ids(self) -> frozenset[str]:
        return self.inventory.removed_ids.union(self.inventory.missing_ids)

    @cached_property
    def _deployments(self) -> Deployments:
        return {node_id: keys for node_id, node in self._tracked.items() if (keys := node.listed_keys)}

    def _get_tracked(self, node: Node) -> TrackedNode:
        return self._tracked.get(node.id, TrackedNode())

    def read_rules(self) -> RuleSet:
        """Return the rules. Raises ``DamagedRulesError`` if they are unreadable or have been lost."""
        return self._check_rules_not_lost(self.storage.read_rules())

    def load_masker(self, rule_set: RuleSet, levels: LevelPath = ()) -> Masker:
        """Return the environment's masker. It knows the secrets at ``levels``, and those of one node.

        Fuel gives all nodes the same passwords, so reading one node is enough.
        """
        is_node = any(node.levels == levels for node in self.inventory.nodes)
        sample_paths = [] if is_node else [node.levels for node in self.inventory.stored_nodes[:1]]
        return self.storage.load_masker(self.base_masker, rule_set, [levels, *sample_paths])

    def read_nodes(self, nodes: Iterable[Node], keys: Collection[str] | None = None) -> Iterator[NodeData]:
        """Yield the stored data of nodes, restricted to the top-level ``keys`` if given."""
        for data in self.storage.read_nodes(nodes, LayerBuilder(self.inventory.data_sources), keys):
            seen = self._get_tracked(data.node).check.seen
            if seen is None:
                yield data
                continue
            # The watch knows the files better than the ledger. A key that was not read must be left out here too, or
            # it would look like an override that has ended.
            synced = frozenset(entry for entry in seen if keys is None or entry.key[0] in keys)
            yield replace(data, ledger=replace(data.ledger, synced=synced), last_synced=data.ledger.synced)

    def choose_stand_ins(
        self, nodes: Sequence[Node], rule_set: RuleSet, describe: Callable[[Node], Hashable] = lambda _: None
    ) -> dict[str, Node]:
        """Return, by ID of each node, the first one on which the overrides are known to do the same. It may be itself.

        ``describe`` returns whatever else the caller's result depends on. See ``tracking.equivalent_nodes``.
        """
        # The stable overrides of a blocked change differ from node to node.
        if len(nodes) < 2 or rule_set.attempts or not self.is_tracker_current(self.now):
            return {node.id: node for node in nodes}
        scopes = {rule.scope for rule in (*rule_set.rules, *rule_set.former_rules)}

        def find_group(node: Node) -> Hashable:
            tracked, rules = self._get_tracked(node), select_active_rules(rule_set.rules, node, self.now)
            if node.id in self._missing_ids or not is_described(tracked, (rule.key for rule in rules)):
                return node.id
            needs_edits = any(entry.may_equal_fuel for entry in tracked.inputs)
            edited_keys = frozenset(self.load_edited_keys(node.id) if needs_edits else ())
            own_scopes = frozenset(scope for scope in scopes if scope.matches(node))
            stored = tracked.keys, tracked.check, tracked.inputs
            return stored, own_scopes, edited_keys, node.roles, node.levels[:-1], describe(node)

        first_nodes: dict[Hashable, Node] = {}
        return {node.id: first_nodes.setdefault(find_group(node), node) for node in nodes}

    def list_overrides(
        self,
        nodes: Sequence[Node] | None = None,
        *,
        include_removed: bool = False,
    ) -> list[OverrideStatus]:
        """Return all rules and then all raw overrides, or only those that apply to ``nodes``.

        ``include_removed`` appends the removed overrides whose old values are still in use.
        """
        rule_set = self.storage.read_rules()
        masker = self.storage.load_masker(self.base_masker, rule_set)
        node_states: dict[Rule | RawAddress, dict[str, NodeState]] = defaultdict(dict)
        raw_overrides: dict[RawAddress, RawOverride] = {}
        removed_states: dict[KeyPath, dict[str, NodeState]] = defaultdict(dict)
        left_out_rules: set[Rule] = set()

        # States are computed node by node, to save memory, but are listed override by override.
        stand_ins = self.choose_stand_ins(self.inventory.nodes if nodes is None else nodes, rule_set)
        for data in self.read_nodes(node for node_id, node in stand_ins.items() if node.id == node_id):
            check_rules_exist(rule_set, data.ledger)
            rendering = render(data, rule_set, self.now)
            if rule_set.rules or data.raw:
                # An override with a harmless name may repeat one of the node's passwords.
                masker = masker.with_secrets_in([*data.values.values(), *rendering.effective.values()])
            left_out_rules.update(rule for rule in rule_set.rules if is_left_out(data, rule))
            for rule in rendering.rules:
                node_states[rule] |= self._compute_node_state(rendering, rule)
            for override in data.raw:
                raw_overrides[override.address] = replace(override, hidden_by=None)
                node_states[override.address] |= self._compute_node_state(rendering, override)
            if include_removed and data.node.id not in self._missing_ids:
                for key, state in compute_removal_states(rendering, self._deployments.get(data.node.id, ())).items():
                    removed_states[key][data.node.id] = state

        if nodes is None:
            # A raw override that reaches no node was not seen above, but the operator must be able to find it.
            for levels in ((), *self.inventory.vacant_levels):
                raw_overrides |= {override.address: override for override in self.storage.read_raw_overrides(levels)}
            rules = list(rule_set.rules)
        else:
            # An option of a service that only other nodes have would look like a rule that reaches no node at all.
            unrelated = {rule for rule in left_out_rules if not node_states[rule] and rule.scope.kind != "node"}
            rules = [rule for rule in rule_set.rules if rule not in unrelated and any(map(rule.scope.matches, nodes))]

        share = partial(_share_states, stand_ins)
        statuses = [self._build_status(rule, share(node_states[rule]), masker) for rule in rules]
        for address, override in raw_overrides.items():
            value = masker.mask((address.key,), override.value)
            warnings = tuple(describe_literal_keys({address.key: override.value}))
            statuses.append(OverrideStatus(override, value, share(node_states[address]), warnings=warnings))
        for key, states in sorted(removed_states.items()):
            statuses.append(OverrideStatus(RemovedOverride(key), ABSENT, share(states)))
        return statuses

    def list_key_states(
        self, skipped_ids: Collection[str] = (), on_rendering: Callable[[Rendering], None] = lambda _: None
    ) -> list[KeyState]:
        """Return the state of each key that is or was overridden, on all nodes except ``skipped_ids`` (U29)."""
        rule_set = self.storage.read_rules()
        nodes = [node for node in self.inventory.nodes if node.id not in skipped_ids]
        nodes = self._select_overridden_nodes(nodes, rule_set)
        states: list[KeyState] = []
        for data in self.read_nodes(node for node in nodes if node.id not in self._missing_ids):
            rendering = render(data, rule_set, self.now)
            on_rendering(rendering)
            states += iter_key_states(rendering, rule_set, self._deployments.get(data.node.id, ()))
        # The stored data of a node that the last sync did not find says nothing about its files.
        for node in nodes:
            if node.id in self._missing_ids:
                rules = select_active_rules(rule_set.rules, node, self.now)
                states += [KeyState(node.id, rule.key, (), State.MISSING) for rule in rules]
        return states

    def _select_overridden_nodes(self, nodes: list[Node], rule_set: RuleSet) -> list[Node]:
        """Return the nodes that may have, or have had, an override. This avoids the slow read of the others' values."""
        outer_levels = {node.levels[:depth] for node in nodes for depth in range(len(node.levels))}
        if any(map(self.storage.read_raw_overrides, outer_levels)):
            return nodes

        def is_overridden(node: Node) -> bool:
            if node.id in self._deployments or any(rule.scope.matches(node) for rule in rule_set.rules):
                return True
            # This comes last because it costs requests to ConfigDB.
            return self.storage.has_overrides(node.levels)

        return list(filter(is_overridden, nodes))

    def _check_rules_not_lost(self, rule_set: RuleSet) -> RuleSet:
        """Return ``rule_set``. Raises ``DamagedRulesError`` if it is missing although a node has rendered blocks."""
        if rule_set.revision == 0:
            for node in self.inventory.stored_nodes:
                ledger = self.storage.read_ledger(node.levels)
                if ledger.needs_rules:
                    # Read again: another master may have just set the first rule.
                    check_rules_exist(self.storage.read_rules(), ledger)
                    break
        return rule_set

    def _compute_node_state(self, rendering: Rendering, override: Rule | RawOverride) -> dict[str, NodeState]:
        """Return the override's state by the node's ID, or nothing if the node has left the override's scope."""
        node = rendering.data.node
        is_own = override.scope.kind == "node" if isinstance(override, Rule) else override.address.levels == node.levels
        if node.id in self.inventory.removed_ids and not is_own:
            return {}
        if isinstance(override, RawOverride) and not is_own and is_left_out(rendering.data, override):
            return {}
        state = compute_state(rendering, override, self._missing_ids, self._deployments.get(node.id, ()))
        # A rule that repeats an edit is still needed, because Fuel's next deployment undoes the edit.
        if state.equals_fuel and any(is_overlapping(key, override.key) for key in self.load_edited_keys(node.id)):
            state = replace(state, equals_fuel=False)
        return {node.id: state}

    def _build_status(self, rule: Rule, states_by_node_id: dict[str, NodeState], masker: Masker) -> OverrideStatus:
        return OverrideStatus(rule, masker.mask(rule.key, rule.target), states_by_node_id, rule.is_expired(self.now))


def _share_states(stand_ins: Mapping[str, Node], states: Mapping[str, NodeState]) -> dict[str, NodeState]:
    """Return the states of all nodes by ID, given those of their stand-ins."""
    return {node_id: states[node.id] for node_id, node in stand_ins.items() if node.id in states}
