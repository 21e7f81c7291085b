"""Gather what a plan needs to know about each node, from the overrides and the tracker (U34). Nothing is stored."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from configdb_sync.common.jsonvalues import ABSENT
from configdb_sync.common.masking import Masker, contains_mask
from configdb_sync.deploy.planning import ChangedKey, NodeChanges, NodeCondition, SecretDigests
from configdb_sync.deploy.tracker import DeploymentTracker, cache_required_tasks
from configdb_sync.deploy.tracking import FindTasks
from configdb_sync.hiera.keys import KeyPath
from configdb_sync.inventory.keys import get_value
from configdb_sync.inventory.nodes import Inventory, Node
from configdb_sync.nailgun.client import NailgunClient
from configdb_sync.overrides.derived_values import GLOBALS
from configdb_sync.overrides.ledger import compute_digest
from configdb_sync.overrides.manager import OverrideManager
from configdb_sync.overrides.node_data import Documents
from configdb_sync.overrides.rendering import Rendering, render
from configdb_sync.overrides.rules import RuleSet, select_active_rules
from configdb_sync.overrides.states import has_pending_keys, list_overridden_keys
from configdb_sync.overrides.warnings import find_state_warnings
from configdb_sync.readers.model import ReaderMap


@dataclass(frozen=True)
class ChangeFinder:
    """Finds the keys that need tasks once the current rules are synced. Without ``nailgun``, it may find too many."""

    tracker: DeploymentTracker
    reader_map: ReaderMap
    nailgun: NailgunClient | None

    @cached_property
    def find_tasks(self) -> FindTasks:
        """Returns the tasks that a key needs on a node with some roles."""
        return cache_required_tasks(self.reader_map)

    def list_unknown_nodes(self, inventory: Inventory) -> list[Node]:
        """Return the nodes that Nailgun has, but that were never synced."""
        known_ids = {node.id for node in inventory.nodes}
        return [
            Node(node.uid, fqdn=node.fqdn, name=node.name, roles=node.roles)
            for node in (self.nailgun.list_nodes(self.tracker.environment_id) if self.nailgun else ())
            if node.uid not in known_ids
        ]

    def find(self, manager: OverrideManager, conditions: Mapping[str, NodeCondition]) -> list[NodeChanges]:
        """Return the changes of the nodes in ``conditions``. Raises ``ConfigDBSyncError``.

        A node that ConfigDB has no values for is pending: only a sync can tell which overrides it needs, or still has.
        """
        nodes = [node for node in manager.inventory.nodes if node.id in conditions]
        rule_set = manager.read_rules()
        # One that cannot be synced would be reported every time, so it counts only if it lacks an override.
        unknown_nodes = [
            node
            for node in self.list_unknown_nodes(manager.inventory)
            if node.id in conditions
            and (not conditions[node.id].obstacle or select_active_rules(rule_set.rules, node, manager.now))
        ]
        masker = manager.load_masker(rule_set)
        synced_digests = {
            node_id: {key.key: key.digest for key in keys} for node_id, keys in self.tracker.list_keys().items()
        }
        secret_keys: set[KeyPath] = set()
        synced_ids: set[str] = set()
        warnings: dict[str, tuple[str, ...]] = {}
        known_tasks = {roles: frozenset(self.reader_map.list_tasks(roles)) for roles in {node.roles for node in nodes}}

        def render_and_inspect() -> Iterator[Rendering]:
            for rendering in _render(manager, rule_set, nodes):
                keys = {*list_overridden_keys(rendering), *synced_digests.get(rendering.data.node.id, ())}
                secret_keys.update(key for key in keys - secret_keys if _holds_secret(rendering, key, masker))
                if not has_pending_keys(rendering):
                    synced_ids.add(rendering.data.node.id)
                warnings[rendering.data.node.id] = tuple(warning.message for warning in find_state_warnings(rendering))
                yield rendering

        forecast = self.tracker.forecast(render_and_inspect(), self.nailgun, self.find_tasks)
        secret_keys &= {key.key for keys in forecast.values() for key in keys if key.remaining}
        # Nodes are too large to keep in memory, so they are read again if a secret has changed.
        renderings = _render(manager, rule_set, nodes if secret_keys else (), {key[0] for key in secret_keys})
        secrets = {entry.data.node.id: self._digest_secrets(entry, secret_keys, masker) for entry in renderings}
        return [
            NodeChanges(
                node,
                keys=tuple(
                    ChangedKey(
                        masker.mask_path(key.key),
                        frozenset(key.remaining),
                        key.is_removed,
                        is_pending=synced_digests.get(node.id, {}).get(key.key) != key.digest,
                    )
                    for key in forecast.get(node.id, ())
                    if key.remaining or not self.find_tasks(key.key, node.roles).readers
                ),
                known_tasks=known_tasks.get(node.roles, frozenset()),
                secrets=secrets.get(node.id, {}),
                condition=conditions[node.id],
                is_pending=node.id not in synced_ids,
                warnings=warnings.get(node.id, ()),
            )
            for node in (*nodes, *unknown_nodes)
        ]

    def _digest_secrets(
        self, rendering: Rendering, keys: Collection[KeyPath], masker: Masker
    ) -> dict[KeyPath, SecretDigests]:
        """Return the digests of those keys that a service on the node may read."""
        data = rendering.data
        return {
            masker.mask_path(key): SecretDigests(
                _digest_values(data.values, key), _digest_values(rendering.effective, key)
            )
            for key in keys
            if self.find_tasks(key, data.node.roles).readers
        }


def _holds_secret(rendering: Rendering, key: KeyPath, masker: Masker) -> bool:
    values = (get_value(document, key) for document in rendering.effective.values())
    return masker.is_secret(key) or any(contains_mask(masker.mask(key, value)) for value in values)


def _digest_values(documents: Documents, key: KeyPath) -> frozenset[str]:
    """Return the digests of a key's distinct values, whichever files hold them.

    A copy in ``globals`` is ignored, because it may stem from an earlier override.
    """
    values = {source: value for source in documents if (value := get_value(documents[source], key)) is not ABSENT}
    return frozenset(compute_digest(value) for source, value in values.items() if source != GLOBALS or len(values) == 1)


def _render(
    manager: OverrideManager, rule_set: RuleSet, nodes: Sequence[Node], keys: Collection[str] | None = None
) -> Iterator[Rendering]:
    return (render(data, rule_set.rules, manager.now) for data in manager.read_nodes(nodes, keys))
