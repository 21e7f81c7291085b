"""Find each node's undeployed changes by comparing the overrides with the deployment tracker.

A *rendering* is the result of applying the rules to a node's data. This module does not store anything.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cache, cached_property, partial

from configdb_sync.basics.common.jsonvalues import ABSENT, find_changed_paths
from configdb_sync.basics.common.masking import Masker, contains_mask
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.plan import ChangedKey, NodeChanges, NodeCondition, PlanOptions, SecretDigests
from configdb_sync.core.deploy.prepare import direct_or_tasks
from configdb_sync.core.deploy.prepare.old_and_new_values import ValueFinder
from configdb_sync.core.inventory.keys import get_value, overlaps_any
from configdb_sync.core.inventory.nodes import Inventory, Node
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.options.service_options import (
    OptionTexts,
    ServiceOption,
    format_option_texts,
    is_known_option,
    list_options,
)
from configdb_sync.core.overrides.render.derived_values import GLOBALS
from configdb_sync.core.overrides.render.desired_options import list_desired_options, look_up
from configdb_sync.core.overrides.render.node_data import Documents
from configdb_sync.core.overrides.render.rendering import Rendering, render
from configdb_sync.core.overrides.report.rule_readers import list_reading_tasks
from configdb_sync.core.overrides.report.warnings import (
    find_gap_warnings,
    find_state_warnings,
    find_undeclared_source_warnings,
)
from configdb_sync.core.overrides.tracking.pending import list_pending_keys
from configdb_sync.core.overrides.tracking.states import (
    Deployments,
    KeyDeployment,
    NodeKeys,
    list_kept_options,
    list_untouched_options,
)
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker, predict_sync
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.fuel.nailgun.client import NailgunClient


@dataclass(frozen=True)
class ChangeFinder:
    """Finds the keys that will need a deployment after the current rules are synced.

    If ``nailgun`` is None, Fuel's deployments cannot be looked up, so the result may include keys that Fuel has already
    deployed.
    """

    tracker: DeploymentTracker
    reader_map: ReaderMap | None
    nailgun: NailgunClient | None

    @cached_property
    def _list_readers(self) -> Callable[[KeyPath, tuple[str, ...]], tuple[str, ...] | None]:
        """A function that lists the tasks that read a key for given roles. It is cached, as most nodes share roles."""
        return cache(lambda key, roles: list_reading_tasks(self.reader_map, key, roles) if self.reader_map else None)

    def list_unknown_nodes(self, inventory: Inventory) -> list[Node]:
        """Return the nodes that exist in Nailgun but have never been synced."""
        known_ids = {node.id for node in inventory.nodes}
        return [
            Node(node.uid, fqdn=node.fqdn, name=node.name, roles=node.roles)
            for node in (self.nailgun.list_nodes(self.tracker.environment_id) if self.nailgun else ())
            if node.uid not in known_ids
        ]

    def find(
        self,
        view: OverrideView,
        conditions: Mapping[str, NodeCondition],
        *,
        options: PlanOptions | None = None,
        with_values: bool = False,
        use_representatives: bool = False,
    ) -> list[NodeChanges]:
        """Return the undeployed changes of the nodes in ``conditions``. Raises ``ConfigDBSyncError``.

        A node without values in ConfigDB is reported as pending, because only a sync can determine its overrides.

        Args:
            options: If given, include the held changes that a rollout with these options would deploy.
            with_values: Whether to include the old and new values, which are needed to display a plan.
            use_representatives: Whether to save requests by reading only one of the nodes on which the overrides have
                the same effect. Use this only for a dry run, because a real rollout must read every node that it
                changes.
        """
        nodes = [node for node in view.inventory.nodes if node.id in conditions]
        rule_set = view.read_rules()
        tracked = self._fetch_tracked_keys()

        # The loop below skips nodes without values in ConfigDB, so they keep this default entry.
        changes = {node.id: NodeChanges(node, (), condition=conditions[node.id], is_pending=True) for node in nodes}
        secret_keys: set[KeyPath] = set()
        representatives = {node.id: node for node in nodes}
        if use_representatives:
            representatives = view.choose_representatives(
                nodes, rule_set, lambda node: (conditions[node.id], tracked.get(node.id))
            )
        examined_nodes = [node for node in nodes if representatives[node.id] is node]
        # The rollout adopts what other tools have written, so its plan must include that.
        rule_set = view.adopt(rule_set, [node.levels for node in examined_nodes]).rule_set
        masker = view.load_masker(rule_set)
        value_finder = ValueFinder(view.open_deployed(rule_set), masker)
        for present in _render(view, rule_set, examined_nodes):
            node = present.data.node
            rendering = _admit(present, rule_set, options, view.now)
            pending_keys = list_pending_keys(rendering)
            synced_digests = {entry.key: entry.digest for entry in tracked.get(node.id, ())}
            entries = predict_sync(tracked.get(node.id, ()), rendering, partial(view.load_edited_keys, node.id))
            due_entries = [entry for entry in entries if _is_due(entry, conditions[node.id])]
            keys = tuple(self._describe_keys(rendering, due_entries, synced_digests, masker))
            secret_keys.update(
                path for path in {key.path for key in keys} - secret_keys if _holds_secret(rendering, path, masker)
            )
            warnings = (
                *find_state_warnings(rendering),
                *find_undeclared_source_warnings(rendering.data),
                *dict.fromkeys(find_gap_warnings(rendering, rendering.rules)),
            )
            node_changes = replace(
                changes[node.id],
                keys=keys,
                missing_types=rendering.data.missing_types,
                awaits_agent_tasks=any(entry.awaits_agent_tasks for entry in entries),
                failures=present.held.failures,
                has_failed_value_in_files=any(overlaps_any(key, rendering.held.causes) for key in pending_keys),
                is_pending=bool(pending_keys)
                or any(key.is_pending for key in keys)
                or any(entry.repeats_fuel and synced_digests.get(entry.key) != entry.digest for entry in entries),
                warnings=tuple(warning.message for warning in warnings),
                changed_names=tuple(name for key in keys for name in _name_changes(rendering, key, masker)),
                values=value_finder.find(rendering, keys, tracked.get(node.id, ())) if with_values else (),
            )
            changes[node.id] = self._add_options(node_changes, rendering, entries, masker)
        changes = {node.id: replace(changes[representatives[node.id].id], node=node) for node in nodes}

        # The plan must list all nodes that share a changed secret. The changed secrets are known only at this point,
        # and the node data is too large to keep in memory, so read the nodes again.
        if secret_keys:
            for present in _render(view, rule_set, nodes, {key[0] for key in secret_keys}):
                rendering = _admit(present, rule_set, options, view.now)
                node_id = rendering.data.node.id
                secrets = self._digest_secrets(rendering, secret_keys, masker)
                changes[node_id] = replace(changes[node_id], secrets=secrets)

        changes |= self._describe_unknown_nodes(view, rule_set, conditions)
        return list(changes.values())

    def _fetch_tracked_keys(self) -> Deployments:
        if self.nailgun is None:
            return self.tracker.list_keys()
        journal = RolloutJournal(self.tracker.database, self.tracker.environment_id)
        return self.tracker.fetch_current_keys(self.nailgun, journal.find_own_transaction)

    def _describe_unknown_nodes(
        self, view: OverrideView, rule_set: RuleSet, conditions: Mapping[str, NodeCondition]
    ) -> dict[str, NodeChanges]:
        """Return an empty ``NodeChanges`` for each Fuel node that has never been synced, by node ID."""
        changes = {}
        for node in self.list_unknown_nodes(view.inventory):
            condition = conditions.get(node.id)
            if condition is None:
                continue
            if condition.has_failed:
                condition = NodeCondition("its first deployment did not finish", is_online=condition.is_online)
            # Mark a node that cannot be synced as pending only if a rule may apply to it. Otherwise, every rollout
            # would report it.
            is_pending = not condition.obstacle or bool(rule_set.list_possible_rules(view.now, node))
            changes[node.id] = NodeChanges(node, (), condition=condition, is_pending=is_pending)
        return changes

    def _add_options(
        self, changes: NodeChanges, rendering: Rendering, entries: NodeKeys, masker: Masker
    ) -> NodeChanges:
        """Add the desired service option values to a node's changes, and whether only Fuel tasks may write them."""
        options = {option for key in changes.keys for option in key.options | key.dropped_options}
        if not options:
            return changes
        desired = {option: entry for option, entry in list_desired_options(rendering).items() if option in options}
        released = {option for key in changes.keys for option in key.released_options} - desired.keys()
        kept, untouched = list_kept_options(entries) & released, list_untouched_options(entries) & released
        reverted = dict(_iter_base_values(rendering, options - desired.keys()))
        return replace(
            changes,
            desired_options=desired,
            reverted_options=reverted,
            kept_options=kept,
            untouched_options=untouched,
            data_obstacle=self.find_data_obstacle(rendering, masker),
        )

    def find_data_obstacle(self, rendering: Rendering, masker: Masker) -> str | None:
        """Return the reason why all service options on a node must be written by Fuel tasks, or None."""
        return self._release_obstacle or direct_or_tasks.find_data_obstacle(rendering.effective, masker)

    @cached_property
    def _release_obstacle(self) -> str | None:
        if self.nailgun is None:
            return None
        tasks = self.nailgun.get_deployment_tasks(self.tracker.environment_id)
        return direct_or_tasks.find_release_obstacle([task.id for task in tasks])

    def _describe_keys(
        self,
        rendering: Rendering,
        entries: Iterable[KeyDeployment],
        synced_digests: Mapping[KeyPath, str],
        masker: Masker,
    ) -> Iterator[ChangedKey]:
        """Yield a ``ChangedKey`` for each of ``entries``, which describe the node's keys as of the next sync."""
        node, effective = rendering.data.node, rendering.effective
        for entry in entries:
            # Do not remove an option that another key now sets.
            kept_options = list_options(effective, (CONFIGURATION_KEY,)) if entry.dropped_options else frozenset()
            yield ChangedKey(
                masker.mask_path(entry.key),
                entry.key,
                entry.digest,
                self._list_readers(entry.key, node.roles),
                entry.is_removed,
                is_pending=synced_digests.get(entry.key) != entry.digest,
                options=entry.options,
                dropped_options=entry.dropped_options - kept_options,
                was_read=entry.digest in entry.read_digests,
                was_deployed=entry.digest == entry.deployed_digest,
            )

    def _digest_secrets(
        self, rendering: Rendering, keys: Collection[KeyPath], masker: Masker
    ) -> dict[KeyPath, SecretDigests]:
        """Return digests of the given secret keys, omitting keys that no task on the node reads."""
        data = rendering.data
        return {
            masker.mask_path(key): SecretDigests(
                _digest_values(data.values, key), _digest_values(rendering.effective, key)
            )
            for key in keys
            if self._list_readers(key, data.node.roles) != ()
        }


def _admit(rendering: Rendering, rule_set: RuleSet, options: PlanOptions | None, now: datetime) -> Rendering:
    """Render a node's data again, without the holds from which its batch will free it."""
    # A noop run frees no node, because it performs no health checks.
    if options is None or options.is_noop or not rendering.held.causes:
        return rendering
    remaining = () if options.is_retry else rendering.held.failed_holds
    return render(rendering.data, replace(rule_set, holds=remaining), now)


def _is_due(entry: KeyDeployment, condition: NodeCondition) -> bool:
    """Return whether a synced key needs to be deployed in a batch.

    An override that equals the base value normally does not. A failed node is the exception, because it may not be
    running even the base value.
    """
    is_in_use = entry.is_withdrawn or (entry.repeats_fuel and not condition.has_failed)
    return entry.state.is_outstanding and not is_in_use


def _iter_base_values(
    rendering: Rendering, options: Collection[ServiceOption]
) -> Iterator[tuple[ServiceOption, OptionTexts]]:
    """Yield the values that Fuel's data specifies for the options. Values that Hiera merges or expands are omitted."""
    for option in filter(is_known_option, options):
        value = look_up(rendering, (CONFIGURATION_KEY, *option, "value"))
        if look_up(rendering, (CONFIGURATION_KEY, *option, "ensure")) == "absent":
            yield option, ()
        elif isinstance(value, str | int | float) and "%{" not in str(value):
            yield option, format_option_texts(value)


def _name_changes(rendering: Rendering, key: ChangedKey, masker: Masker) -> list[str]:
    """Return the names of the individual settings that change with a key.

    If the key sets service options, their names are returned. Otherwise, the result lists the nested keys that differ
    from their base values, or the key itself if none differs.
    """
    if options := key.options | key.dropped_options:
        return sorted(map(str, options))
    paths = {
        path
        for source in rendering.targets.get(key.path, ())
        if (base_value := get_value(rendering.data.values, (source, *key.path))) is not ABSENT
        for path in find_changed_paths(base_value, get_value(rendering.effective, (source, *key.path)), key.path)
    }
    return sorted(format_key(masker.mask_path(path)) for path in paths or [key.path])


def _holds_secret(rendering: Rendering, key: KeyPath, masker: Masker) -> bool:
    values = (get_value(document, key) for document in rendering.effective.values())
    return masker.is_secret(key) or any(contains_mask(masker.mask(key, value)) for value in values)


def _digest_values(documents: Documents, key: KeyPath) -> frozenset[str]:
    """Return the digests of a key's distinct values across all files.

    If another file contains the key, the copy in ``globals`` is ignored, because it may come from an earlier override.
    """
    values = {source: value for source in documents if (value := get_value(documents[source], key)) is not ABSENT}
    return frozenset(compute_digest(value) for source, value in values.items() if source != GLOBALS or len(values) == 1)


def _render(
    view: OverrideView, rule_set: RuleSet, nodes: Sequence[Node], keys: Collection[str] | None = None
) -> Iterator[Rendering]:
    return (render(data, rule_set, view.now) for data in view.read_nodes(nodes, keys))
