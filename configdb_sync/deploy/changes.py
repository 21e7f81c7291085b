"""Gather what a plan needs to know about each node, from the overrides and the tracker (U34). Nothing is stored."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from configdb_sync.common.masking import Masker, contains_mask
from configdb_sync.deploy.planning import ChangedKey, NodeChanges, SecretDigests
from configdb_sync.deploy.tracker import DeploymentTracker, cache_required_tasks
from configdb_sync.deploy.tracking import FindTasks
from configdb_sync.hiera.keys import KeyPath
from configdb_sync.inventory.keys import get_value
from configdb_sync.inventory.nodes import Node
from configdb_sync.nailgun.client import NailgunClient
from configdb_sync.overrides.ledger import compute_digest
from configdb_sync.overrides.manager import OverrideManager
from configdb_sync.overrides.node_data import Documents
from configdb_sync.overrides.rendering import Rendering, render
from configdb_sync.overrides.rules import RuleSet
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

    def find(self, manager: OverrideManager, obstacles: Mapping[str, str | None]) -> list[NodeChanges]:
        """Return the changes of the stored nodes that are in ``obstacles``. Raises ``ConfigDBSyncError``."""
        nodes = [node for node in manager.inventory.nodes if node.id in obstacles]
        rule_set = manager.read_rules()
        masker = manager.load_masker(rule_set)
        synced_digests = {
            (node_id, key.key, key.digest) for node_id, keys in self.tracker.list_keys().items() for key in keys
        }
        forecast = self.tracker.forecast(_render(manager, rule_set, nodes), self.nailgun, self.find_tasks)
        changed_keys = {key.key for keys in forecast.values() for key in keys if key.remaining}
        secrets = self._digest_secrets(manager, rule_set, nodes, changed_keys, masker)
        return [
            NodeChanges(
                node,
                keys=tuple(
                    ChangedKey(
                        masker.mask_path(key.key),
                        frozenset(key.remaining),
                        key.is_removed,
                        is_pending=(node.id, key.key, key.digest) not in synced_digests,
                    )
                    for key in forecast.get(node.id, ())
                    if key.remaining or not self.find_tasks(key.key, node.roles)
                ),
                known_tasks=frozenset(self.reader_map.list_tasks(node.roles)),
                secrets=secrets.get(node.id, {}),
                obstacle=obstacles[node.id],
            )
            for node in nodes
        ]

    def _digest_secrets(
        self,
        manager: OverrideManager,
        rule_set: RuleSet,
        nodes: Sequence[Node],
        keys: Collection[KeyPath],
        masker: Masker,
    ) -> dict[str, dict[KeyPath, SecretDigests]]:
        """Return, by node ID, the digests of those keys that hold a secret and that a service there may read."""
        secrets: dict[str, dict[KeyPath, SecretDigests]] = {}
        for rendering in _render(manager, rule_set, nodes if keys else (), {key[0] for key in keys}):
            node, own, effective = rendering.data.node, rendering.data.values, rendering.effective
            secrets[node.id] = {
                masker.mask_path(key): SecretDigests(_digest_values(own, key), _digest_values(effective, key))
                for key in keys
                if self.find_tasks(key, node.roles).readers
                and (
                    masker.is_secret(key)
                    or any(contains_mask(masker.mask(key, get_value(document, key))) for document in effective.values())
                )
            }
        return secrets


def _digest_values(documents: Documents, key: KeyPath) -> frozenset[str]:
    """Return the digests of a key's distinct values. Which files hold them differs between roles."""
    return frozenset(compute_digest(get_value(document, key)) for document in documents.values()) - {""}


def _render(
    manager: OverrideManager, rule_set: RuleSet, nodes: Sequence[Node], keys: Collection[str] | None = None
) -> Iterator[Rendering]:
    return (render(data, rule_set.rules, manager.now) for data in manager.read_nodes(nodes, keys))
