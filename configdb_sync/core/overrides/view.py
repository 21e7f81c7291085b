"""Read-only access to an environment's overrides and their state on each node."""

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property, lru_cache

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.common.secret_patterns import may_repeat_secret
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.versioned_cache import VersionedCache
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.model import VALUES
from configdb_sync.core.inventory.keys import is_overlapping, nest_value
from configdb_sync.core.inventory.nodes import Inventory, Node
from configdb_sync.core.overrides.adoption import Adoption, plan_adoption
from configdb_sync.core.overrides.model.holds import HoldSummary
from configdb_sync.core.overrides.model.ledger import Ledger
from configdb_sync.core.overrides.model.rule_set import NO_RULES, RuleSet
from configdb_sync.core.overrides.model.rules import ALL_NODES, Rule, Target, iter_rule_leaves, list_keys
from configdb_sync.core.overrides.render.derived_values import omit_other_names
from configdb_sync.core.overrides.render.node_data import Documents, NodeData
from configdb_sync.core.overrides.render.rendering import Rendering, is_for_missing_service, render
from configdb_sync.core.overrides.report.effects import combine_states, compute_removal_states, compute_state
from configdb_sync.core.overrides.report.results import OverrideStatus, RemovedOverride
from configdb_sync.core.overrides.store.storage import OverrideStorage, check_rules_exist
from configdb_sync.core.overrides.tracking.deployed_overrides import DeployedOverrides
from configdb_sync.core.overrides.tracking.equivalent_nodes import has_input_digests, select_keys
from configdb_sync.core.overrides.tracking.pending import iter_key_states
from configdb_sync.core.overrides.tracking.states import (
    KeyDeployment,
    KeyState,
    NodeState,
    State,
    TrackedNode,
)
from configdb_sync.core.overrides.validate.validator import Validator
from configdb_sync.fuel.nodes.option_facts import OptionInspection


@dataclass(frozen=True)
class OverrideView:
    """Reads the overrides of one environment without taking a lock. Use ``OverrideEditor`` to change them.

    Data from the state database is loaded lazily through callbacks, because many commands do not need it.

    Attributes:
        base_masker: The masker that ``load_masker`` extends.
        now: The time that determines which rules have expired.
        load_tracked: Returns the deployment tracking data by node ID. It is called at most once.
        load_edited_keys: Returns the keys on a node whose base values come from a manual edit.
        load_versions, load_written_values: See ``DeployedOverrides``.
        is_tracker_current: Returns whether the tracking data is up to date at the given time. See ``count_validity``.
        secrets_cache: Keeps the secrets of all nodes between views.
        inspection: What the nodes have reported about the service options that a change sets.
    """

    storage: OverrideStorage
    inventory: Inventory
    base_masker: Masker
    now: datetime
    load_tracked: Callable[[], Mapping[str, TrackedNode]]
    load_edited_keys: Callable[[str], Collection[KeyPath]]
    is_tracker_current: Callable[[datetime], bool] = lambda _now: False
    load_versions: Callable[[], Mapping[int, bytes]] = dict
    load_written_values: Callable[[str], Documents] = lambda _node_id: {}
    secrets_cache: VersionedCache = field(default_factory=VersionedCache)
    inspection: OptionInspection = field(default_factory=dict)

    @cached_property
    def _tracked(self) -> Mapping[str, TrackedNode]:
        return self.load_tracked()

    @cached_property
    def _get_listed_keys(self) -> Callable[[str], Mapping[KeyPath, KeyDeployment]]:
        # The nodes are visited one at a time.
        return lru_cache(1)(
            lambda node_id: {entry.key: entry for entry in self._tracked.get(node_id, TrackedNode()).listed_keys}
        )

    def _get_tracked(self, node: Node) -> TrackedNode:
        return self._tracked.get(node.id, TrackedNode())

    def read_rules(self) -> RuleSet:
        """Return the rules. Raises ``DamagedRulesError`` if they are unreadable or have been lost."""
        return self._check_rules_not_lost(self.storage.read_rules())

    def open_deployed(self, rule_set: RuleSet) -> DeployedOverrides:
        """Return an object that finds the overrides that the nodes are using."""
        return DeployedOverrides(rule_set, self.now, self._tracked, self.load_versions, self.load_written_values)

    def open_validator(self, rule_set: RuleSet) -> Validator:
        """Return the validator for a change to these rules."""
        return Validator(self.storage, self.inventory, rule_set, self.now, inspection=self.inspection)

    def load_masker(self, rule_set: RuleSet, levels: LevelPath = ()) -> Masker:
        """Return a masker for the environment's secrets.

        The masker also covers the secrets in the documents at ``levels``, and the secrets of one sample node. One node
        is enough, because Fuel gives all nodes the same passwords.
        """
        is_node = any(node.levels == levels for node in self.inventory.nodes)
        sample_paths = [] if is_node else [node.levels for node in self.inventory.stored_nodes[:1]]
        return self.storage.load_masker(self.base_masker, rule_set, [levels, *sample_paths])

    def add_all_secrets(self, masker: Masker, rule_set: RuleSet, rules: Iterable[Rule]) -> Masker:
        """Return a masker for the values of ``rules``, which may repeat a secret of a node that was not read."""
        if not any(
            may_repeat_secret(leaf.value) and not masker.is_secret(leaf.key) for leaf in iter_rule_leaves(rules)
        ):
            return masker

        def scan() -> frozenset[str]:
            documents = self.storage.iter_documents((node.levels for node in self.inventory.nodes), [VALUES])
            scanner = self.storage.load_masker(
                self.base_masker, replace(NO_RULES, sensitive_keys=rule_set.sensitive_keys)
            )
            return scanner.with_secrets_in(document for *_, document in documents).secret_values

        # A change to the rules writes no values, so it does not cause another scan.
        revision = self.storage.client.get_values_revision(self.storage.environment_id) or object()
        secrets = self.secrets_cache.get_or_compute(
            self.storage.environment_id, (revision, rule_set.sensitive_keys), scan
        )
        return masker.with_secrets(values=secrets).with_secrets_in(
            nest_value(rule.key, rule.value) for rule in rule_set.rules
        )

    def read_nodes(self, nodes: Iterable[Node], keys: Collection[str] | None = None) -> Iterator[NodeData]:
        """Yield the stored data of nodes, restricted to the top-level ``keys`` if given."""
        for data in self.storage.read_nodes(self.inventory, nodes, keys):
            seen = self._get_tracked(data.node).check.seen
            if seen is None:
                yield data
                continue
            # The watcher's digests are more recent than the ledger's. Limit them to the keys that were read, because
            # any other key would look like a removed override.
            synced = frozenset(entry for entry in seen if keys is None or entry.key[0] in keys)
            yield replace(data, ledger=replace(data.ledger, synced=synced), last_synced=data.ledger.synced)

    def select_nodes(self, targets: Iterable[Target]) -> list[Node]:
        """Return the nodes that are in the scope of one of the targets."""
        scopes = {target.scope for target in targets}
        return [node for node in self.inventory.nodes if any(scope.matches(node) for scope in scopes)]

    def summarize_holds(self, rule_set: RuleSet) -> HoldSummary:
        """Return the changes that are held on at least one node."""
        nodes = [node for node in self.inventory.nodes if rule_set.holds and node.id not in self.inventory.removed_ids]
        return HoldSummary.build(
            [render(data, rule_set, self.now).held for data in self.read_nodes(nodes, rule_set.watched_keys)]
        )

    def choose_representatives(
        self,
        nodes: Sequence[Node],
        rule_set: RuleSet,
        describe: Callable[[Node], Hashable] = lambda _: None,
        *,
        keys: Collection[str] | None = None,
    ) -> dict[str, Node]:
        """Group equivalent nodes, so that the caller needs to read only one node of each group.

        The result maps each node ID to the first node in its group. Nodes are equivalent if the overrides are known to
        have the same effect on them (see ``tracking.equivalent_nodes``).

        To split the groups further, pass a ``describe`` function. Two nodes then share a group only if the function
        returns the same value for both. With ``keys``, the nodes need to be equivalent only in these top-level keys.
        """
        # Do not group nodes while a change is held, because each node may be keeping different overrides.
        if len(nodes) < 2 or rule_set.holds or not self.is_tracker_current(self.now):
            return {node.id: node for node in nodes}
        rules = (*rule_set.rules, *rule_set.leaves, *rule_set.former_rules)
        scopes = {rule.scope for rule in rules if keys is None or rule.key[0] in keys}

        def find_group(node: Node) -> Hashable:
            tracked = select_keys(self._get_tracked(node), keys)
            rule_keys = (rule.key for rule in rule_set.select_active(node, self.now, keys))
            if node.id in self.inventory.absent_ids or not has_input_digests(tracked, rule_keys):
                return node.id
            needs_edits = any(entry.may_equal_fuel for entry in tracked.inputs)
            edited_keys = frozenset(self.load_edited_keys(node.id) if needs_edits else ())
            matching_scopes = frozenset(scope for scope in scopes if scope.matches(node))
            stored = tracked.keys, tracked.check, tracked.inputs
            return stored, matching_scopes, edited_keys, node.roles, node.levels[:-1], describe(node)

        first_nodes: dict[Hashable, Node] = {}
        return {node.id: first_nodes.setdefault(find_group(node), node) for node in nodes}

    def list_overrides(
        self,
        nodes: Sequence[Node] | None = None,
        *,
        include_removed: bool = False,
        adopted: RuleSet | None = None,
        targets: Collection[Target] | None = None,
    ) -> list[OverrideStatus]:
        """Return the status of each rule, followed by the status of each raw override.

        Args:
            nodes: If given, list only the overrides that apply to these nodes.
            include_removed: Also list overrides that have been removed, but whose values are still in use on a node.
                They come last.
            adopted: The rules with the outside edits, if there are any.
            targets: If given, list only the overrides of these top-level keys, with their states in these scopes.
        """
        rule_set = adopted or self.storage.read_rules()
        masker = self.storage.load_masker(self.base_masker, rule_set)
        node_states: dict[Rule, dict[str, NodeState]] = defaultdict(dict)
        removed_states: dict[KeyPath, dict[str, NodeState]] = defaultdict(dict)
        inapplicable_rules: set[Rule] = set()

        # A raw override that reaches no node is not seen below, but the operator must be able to find it.
        vacant_paths = [(), *self.inventory.vacant_levels] if nodes is None and not adopted else []
        has_edits = any(self.storage.iter_raw_documents(rule_set, self.inventory, vacant_paths))
        # States are computed node by node, to save memory, but are listed override by override.
        targets = [Target(ALL_NODES)] if targets is None else targets
        keys, selected = list_keys(targets), self.select_nodes(targets) if nodes is None else nodes
        representatives = self.choose_representatives(selected, rule_set, keys=keys)
        for data in self.read_nodes(node for node_id, node in representatives.items() if node.id == node_id):
            check_rules_exist(rule_set, data.ledger)
            if has_edits := has_edits or (not adopted and any(data.iter_outside_edits(rule_set))):
                break
            rendering = render(data, rule_set, self.now)
            if rule_set.rules:
                # An override with a harmless name may repeat one of the node's passwords.
                masker = masker.with_secrets_in([*data.values.values(), *rendering.effective.values()])
            inapplicable_rules.update(rule for rule in rule_set.leaves if is_for_missing_service(data, rule))
            for rule in rendering.rules:
                node_states[rule] |= self._compute_node_state(rendering, rule)
            if include_removed and data.node.id not in self.inventory.absent_ids:
                for key, state in compute_removal_states(rendering, self._get_tracked(data.node).listed_keys).items():
                    removed_states[key][data.node.id] = state
        if has_edits:
            adopted = self.adopt(rule_set).rule_set
            return self.list_overrides(nodes, include_removed=include_removed, adopted=adopted, targets=targets)

        rules = sorted((shown for rule in rule_set.rules for shown in rule.shown), key=lambda rule: rule.scope.is_level)
        if nodes is not None:
            # Omit options for services that are not on the selected nodes. They would look like ineffective rules.
            unrelated = {rule for rule in inapplicable_rules if not node_states[rule] and rule.scope.kind != "node"}
            rules = [
                rule for rule in rules if not unrelated.issuperset(rule.leaves) and any(map(rule.scope.matches, nodes))
            ]

        rules = [rule for rule in rules if keys is None or rule.key[0] in keys]
        if nodes is None and len({node.id for node in representatives.values()}) < len(self.inventory.nodes):
            masker = self.add_all_secrets(masker, rule_set, rules)
        statuses = [self._build_status(rule, node_states, masker) for rule in rules]
        removals = omit_other_names(
            {key: states for key, states in removed_states.items() if keys is None or key[0] in keys}
        )
        statuses += (OverrideStatus(RemovedOverride(key), ABSENT, states) for key, states in removals.items())
        return [replace(status, nodes=share_by_group(representatives, status.nodes)) for status in statuses]

    def adopt(self, rule_set: RuleSet, paths: Iterable[LevelPath] | None = None) -> Adoption:
        """Return the rules with the outside edits at these levels, or at all levels. Nothing is stored."""
        return plan_adoption(self.storage, self.inventory, rule_set, self.now, paths)

    def list_key_states(
        self,
        skipped_ids: Collection[str] = (),
        on_rendering: Callable[[Rendering], None] | None = None,
        keys: Collection[str] | None = None,
    ) -> list[KeyState]:
        """Return the state of each key that is or was overridden, on all nodes except ``skipped_ids``.

        With ``on_rendering``, equivalent nodes are read too. With ``keys``, other top-level keys may be omitted.
        """
        nodes = [node for node in self.inventory.nodes if node.id not in skipped_ids]
        rule_set = self.storage.read_rules() if nodes else NO_RULES
        keys = None if keys is None else {*keys, *rule_set.watched_keys}
        groups = {} if on_rendering or rule_set.unfinished else self.choose_representatives(nodes, rule_set, keys=keys)
        samples = [node for node in nodes if groups.get(node.id, node) is node]
        if samples:
            rule_set = self.adopt(rule_set, [node.levels for node in samples]).rule_set
        samples = [node for node in samples if node.id not in self.inventory.absent_ids]
        found: dict[str, list[KeyState]] = defaultdict(list)
        for data in self.read_nodes(self._select_overridden_nodes(samples, rule_set), keys):
            rendering = render(data, rule_set, self.now)
            if on_rendering:
                on_rendering(rendering)
            deployments = [entry for entry in self._get_tracked(data.node).listed_keys if data.has_key(entry.key[0])]
            found[data.node.id] += iter_key_states(rendering, rule_set, deployments)
        states = [KeyState(node.id, *state[1:]) for node in nodes for state in found[groups.get(node.id, node).id]]
        # If the last sync did not find a node, its stored data may not match its files.
        for node in nodes:
            if node.id in self.inventory.absent_ids:
                rules = rule_set.select_active(node, self.now)
                states += [KeyState(node.id, rule.key, (), State.MISSING) for rule in rules]
        return states

    def _select_overridden_nodes(self, nodes: list[Node], rule_set: RuleSet) -> list[Node]:
        """Return the nodes that may have current or removed overrides, to avoid the slow read of all other nodes."""

        def is_overridden(node: Node) -> bool:
            if self._get_tracked(node).listed_keys or any(rule.scope.matches(node) for rule in rule_set.rules):
                return True
            # This comes last because it costs requests to ConfigDB.
            return self.storage.read_ledger(node.levels) != Ledger()

        return list(filter(is_overridden, nodes))

    def _check_rules_not_lost(self, rule_set: RuleSet) -> RuleSet:
        """Return ``rule_set``. Raises ``DamagedRulesError`` if it is missing although a node has rendered blocks."""
        self.storage.check_rules_not_lost(rule_set, (node.levels for node in self.inventory.stored_nodes))
        return rule_set

    def _compute_node_state(self, rendering: Rendering, rule: Rule) -> dict[str, NodeState]:
        """Return ``{node ID: state}`` for one of a rendering's rules, or an empty dict if the node has been removed."""
        node = rendering.data.node
        if node.id in self.inventory.removed_ids and rule.scope.kind not in {"node", "node-level"}:
            return {}
        state = compute_state(rendering, rule, self.inventory.absent_ids, self._get_listed_keys(node.id).get(rule.key))
        # A rule with the same value as a manual edit is still needed, because Fuel's next deployment undoes the edit.
        if state.equals_fuel and any(is_overlapping(key, rule.key) for key in self.load_edited_keys(node.id)):
            state = replace(state, equals_fuel=False)
        return {node.id: state}

    def _build_status(
        self, rule: Rule, states: Mapping[Rule, Mapping[str, NodeState]], masker: Masker
    ) -> OverrideStatus:
        """Return the status of a rule, given the states of all leaves by node ID."""
        nodes, *others = (states.get(leaf, {}) for leaf in rule.leaves)
        if others:
            leaves = [nodes, *others]
            node_ids = sorted({node_id for leaf in leaves for node_id in leaf}, key=natural_sort_key)
            nodes = {name: combine_states([leaf[name] for leaf in leaves if name in leaf]) for name in node_ids}
        return OverrideStatus(rule, masker.mask(rule.key, rule.target), nodes, rule.is_expired(self.now))


def share_by_group[T](representatives: Mapping[str, Node], results: Mapping[str, T]) -> dict[str, T]:
    """Return the results of all nodes by ID, copying each result from the node that represents its group."""
    return {node_id: results[node.id] for node_id, node in representatives.items() if node.id in results}
