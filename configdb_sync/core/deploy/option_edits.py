"""Find the deployed options that the services' files no longer have, for the watch and for ``deploy`` (U38).

Such an option's key becomes undeployed again, so the status and the plan need no case of their own for it.
"""

from __future__ import annotations

import logging
from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cache
from typing import NamedTuple

from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.prepare.changed_keys import ChangeFinder
from configdb_sync.core.deploy.prepare.file_checks import NodeFacts
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.option_check import is_ignored
from configdb_sync.core.overrides.option_values import WantedOption, list_wanted_options
from configdb_sync.core.overrides.rendering import Rendering, render
from configdb_sync.core.overrides.service_options import ServiceOption, is_known_option, is_same_option
from configdb_sync.core.overrides.tracking.states import Deployments, KeyDeployment, NodeKeys
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.option_survey import OptionFacts, OptionSurveyor
from configdb_sync.fuel.nodes.services import NodeServices

_LOG = logging.getLogger(__name__)


class OptionEdit(NamedTuple):
    """An option for which a node's files no longer give its override's value. ``entry`` is the tracked key."""

    node_id: str
    entry: KeyDeployment
    option: ServiceOption


def list_deployed_options(tracked: Deployments, node_ids: Collection[str] | None) -> dict[str, set[ServiceOption]]:
    """Return the options of known files under the deployed keys, by ID of the nodes that have any.

    ``node_ids`` are the nodes to look at, or None for all.
    """
    is_readable = cache(is_known_option)
    options_by_node = {}
    for node_id in tracked if node_ids is None else node_ids:
        keys = tracked.get(node_id, ())
        options = (option for entry in keys if not entry.state.is_outstanding for option in entry.options)
        if readable_options := set(filter(is_readable, options)):
            options_by_node[node_id] = readable_options
    return options_by_node


@dataclass(frozen=True)
class OptionEditFinder:
    """Compares the services' files with the overrides. It needs no lock, and changes no node."""

    finder: ChangeFinder
    view: OverrideView
    transactions: FuelTransactions
    services: NodeServices

    def mark_edits(self, tracked: Deployments, options: Mapping[str, Collection[ServiceOption]]) -> list[OptionEdit]:
        """Return the edits of ``options``, which are by node ID, and mark their keys as undeployed.

        It takes one request per node, and skips those that are offline or being deployed. Raises ``ConfigDBSyncError``.
        """
        idle_options = {node_id: options[node_id] for node_id in self._list_idle_ids() if node_id in options}
        files = {}
        for node_id, result in OptionSurveyor(self.services).inspect(idle_options).items():
            if isinstance(result, NodeError):
                _LOG.warning("cannot check the service options of node %s for edits: %s", node_id, result.message)
            elif readable := {
                option: facts for option, facts in result.items() if facts.file and not facts.file.own.problem
            }:
                files[node_id] = readable
        edits = [
            edit
            for rendering in self._render(self._list_suspects(tracked, files))
            for edit in self._find_on_node(rendering, tracked[rendering.data.node.id], files[rendering.data.node.id])
        ]
        # A deployment may have begun while the files were read.
        idle_ids = self._list_idle_ids() if edits else ()
        edits = [edit for edit in edits if edit.node_id in idle_ids]
        self.finder.tracker.mark_undeployed({(edit.node_id, edit.entry.key, edit.entry.digest) for edit in edits})
        return edits

    def _list_idle_ids(self) -> list[str]:
        transactions = self.transactions
        if transactions.nailgun.list_running_transactions(transactions.environment_id):
            return []
        open_batch = transactions.journal.load().open_batch
        busy_ids = open_batch.batch.keys if open_batch else {}
        return [
            node_id
            for node_id, condition in transactions.find_conditions().items()
            if condition.is_online and not condition.obstacle and node_id not in busy_ids
        ]

    def _list_suspects(self, tracked: Deployments, files: Mapping[str, NodeFacts]) -> list[Node]:
        """Return the nodes that may have an edit.

        Reading a node's data from ConfigDB is slow. So of the nodes with the same overrides and the same lines, one
        clears all if each of its lines is a wanted one.
        """
        groups = defaultdict(list)
        for node in self.view.inventory.nodes:
            if node.id in files:
                digests = frozenset((entry.key, entry.digest) for entry in tracked[node.id] if entry.options)
                groups[digests, frozenset(map(_summarize, files[node.id].items()))].append(node)
        cleared_ids = set()
        for rendering in self._render((nodes[0] for nodes in groups.values()), {CONFIGURATION_KEY}):
            node_id = rendering.data.node.id
            wanted = _list_settled_options(rendering, tracked[node_id])
            if files[node_id].keys() <= wanted.keys() and not _list_differing_options(wanted, files[node_id]):
                cleared_ids.add(node_id)
        return [node for nodes in groups.values() if nodes[0].id not in cleared_ids for node in nodes]

    def _find_on_node(self, rendering: Rendering, keys: NodeKeys, facts: NodeFacts) -> Iterator[OptionEdit]:
        node_id, entries = rendering.data.node.id, {entry.key: entry for entry in keys}
        wanted = _list_settled_options(rendering, keys)
        for option in _list_differing_options(wanted, facts):
            # Where only Fuel's tasks write options, a rollout accepts a file that no daemon on the node reads.
            if facts[option].readers or not self.finder.find_data_obstacle(rendering, self.view.base_masker):
                yield OptionEdit(node_id, entries[wanted[option].key], option)

    def _render(self, nodes: Iterable[Node], keys: Collection[str] | None = None) -> Iterator[Rendering]:
        rule_set = self.view.read_rules()
        return (render(data, rule_set, self.view.now) for data in self.view.read_nodes(nodes, keys))


def _list_settled_options(rendering: Rendering, keys: NodeKeys) -> dict[ServiceOption, WantedOption]:
    """Return the wanted options for which no change is on its way to the node."""
    deployed_keys = {
        entry.key
        for entry in keys
        if not entry.state.is_outstanding and entry.digest == rendering.digests.get(entry.key)
    }
    changing_options = {option for entry in keys if entry.key not in deployed_keys for option in entry.options}
    return {
        option: wanted
        for option, wanted in list_wanted_options(rendering).items()
        if wanted.key in deployed_keys and option not in changing_options
    }


def _summarize(item: tuple[ServiceOption, OptionFacts]) -> Hashable:
    """Return all that decides whether an option has been edited."""
    option, facts = item
    return option, facts.texts, frozenset(map(facts.find_winner, facts.readers))


def _list_differing_options(wanted: Mapping[ServiceOption, WantedOption], facts: NodeFacts) -> list[ServiceOption]:
    return [
        option
        for option, (_, texts) in wanted.items()
        if option in facts and (not is_same_option(facts[option].texts, texts) or is_ignored(facts[option], texts, {}))
    ]
