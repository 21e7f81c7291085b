"""Find the deployed options that a service may no longer use, for the watch and for ``deploy`` (U38).

Either the service's file no longer has the option, or the file is right but a daemon may have read another version of
it. The latter happens if one of Fuel's tasks writes its own value and restarts the daemon, because ``create_resources``
then puts the override back without another restart.

Such an option's key becomes undeployed again, so the status and the plan need no case of their own for it.
"""

from __future__ import annotations

import logging
from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from itertools import dropwhile
from typing import NamedTuple

from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.prepare.changed_keys import ChangeFinder
from configdb_sync.core.deploy.prepare.file_checks import NodeFacts, list_outdated_readers
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.desired_options import WantedOption, list_wanted_options
from configdb_sync.core.overrides.option_validation import is_ignored
from configdb_sync.core.overrides.rendering import Rendering, render
from configdb_sync.core.overrides.service_options import ServiceOption, is_known_option, is_same_option
from configdb_sync.core.overrides.tracking.states import Deployments, KeyDeployment, NodeKeys
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nailgun.transactions import Transaction
from configdb_sync.fuel.nodes.option_facts import OptionFacts, OptionSurveyor
from configdb_sync.fuel.nodes.services import NodeServices

_LOG = logging.getLogger(__name__)


class OptionEdit(NamedTuple):
    """An option whose override a node may no longer use. ``entry`` is the tracked key.

    If the file has the right value, ``daemons`` names those that may have started while it had another.
    """

    node_id: str
    entry: KeyDeployment
    option: ServiceOption
    daemons: tuple[str, ...] = ()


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


def mark_reset_options(
    tracker: DeploymentTracker, transactions: FuelTransactions, services: NodeServices, node_ids: Collection[str]
) -> list[OptionEdit]:
    """Return the deployed options that Fuel's tasks may have taken from a daemon, and mark them as undeployed (U38).

    The tasks must have ended on these nodes. This takes one request to each node that has a deployed option.
    Raises ``ConfigDBSyncError``.
    """
    tracked = tracker.list_keys()
    files = _read_options(services, list_deployed_options(tracked, node_ids))
    resets = list(_find_resets(tracked, files, transactions))
    _mark_undeployed(tracker, resets)
    return resets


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
        files = _read_options(self.services, idle_options)
        edits = [
            edit
            for rendering in self._render(self._list_suspects(tracked, files))
            for edit in self._find_on_node(rendering, tracked[rendering.data.node.id], files[rendering.data.node.id])
        ]
        edited_keys = {(edit.node_id, edit.entry.key) for edit in edits}
        resets = _find_resets(tracked, files, self.transactions)
        edits += [reset for reset in resets if (reset.node_id, reset.entry.key) not in edited_keys]
        # A deployment may have begun while the files were read.
        idle_ids = self._list_idle_ids() if edits else ()
        edits = [edit for edit in edits if edit.node_id in idle_ids]
        _mark_undeployed(self.finder.tracker, edits)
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


def _read_options(services: NodeServices, options: Mapping[str, Collection[ServiceOption]]) -> dict[str, NodeFacts]:
    """Return what the readable files have for some options, by node ID. A node that fails is only logged."""
    files: dict[str, NodeFacts] = {}
    for node_id, result in OptionSurveyor(services).inspect(options).items():
        if isinstance(result, NodeError):
            _LOG.warning("cannot check the service options of node %s for edits: %s", node_id, result.message)
        elif readable := {
            option: facts for option, facts in result.items() if facts.file and not facts.file.own.problem
        }:
            files[node_id] = readable
    return files


def _mark_undeployed(tracker: DeploymentTracker, edits: Iterable[OptionEdit]) -> None:
    tracker.mark_undeployed({(edit.node_id, edit.entry.key, edit.entry.digest) for edit in edits})


def _find_resets(
    tracked: Deployments, files: Mapping[str, NodeFacts], transactions: FuelTransactions
) -> Iterator[OptionEdit]:
    """Yield the deployed options with a daemon that started during a deployment, before that changed their file."""
    if not any(list_outdated_readers(facts) for node_facts in files.values() for facts in node_facts.values()):
        return
    history = transactions.nailgun.list_transactions(transactions.environment_id)
    deployments = [transaction for transaction in history if transaction.is_real_deployment]
    for node_id, node_facts in files.items():
        changing_types = _list_changing_types(tracked[node_id])
        deployed_entries = (entry for entry in tracked[node_id] if not entry.state.is_outstanding)
        for entry in deployed_entries:
            for option in sorted(entry.options & node_facts.keys()):
                daemons = _list_early_daemons(node_facts[option], deployments)
                if daemons and option.resource_type not in changing_types:
                    yield OptionEdit(node_id, entry, option, daemons)


def _list_changing_types(keys: NodeKeys) -> set[str]:
    """Return the resource types of the undeployed changes that Fuel's tasks have been given.

    Fuel writes a new option after it has restarted the service. That explains why the file is newer than its daemons,
    and the rollout of that option will restart them anyway.
    """
    changed_entries = (entry for entry in keys if entry.used_digests != {entry.deployed_digest})
    return {option.resource_type for entry in changed_entries for option in entry.options | entry.dropped_options}


def _list_early_daemons(facts: OptionFacts, deployments: Sequence[Transaction]) -> tuple[str, ...]:
    """Return the names of the daemons that a deployment started before it had finished writing an option's file."""
    names = {
        reader.name
        for reader in list_outdated_readers(facts)
        if facts.file and _is_same_deployment(deployments, reader.started_at, facts.file.changed_at)
    }
    return tuple(sorted(names))


def _is_same_deployment(deployments: Sequence[Transaction], earlier: float, later: float) -> bool:
    """Return whether two moments belong to one deployment. One that has failed is continued by the next."""
    for deployment in dropwhile(lambda other: not other.was_running_at(earlier), deployments):
        if deployment.was_running_at(later):
            return True
        if deployment.has_succeeded:
            break
    return False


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
