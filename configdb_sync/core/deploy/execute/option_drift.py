"""Detect deployed service options that a service may no longer be using.

The ``watch`` and ``deploy`` commands use this module. It detects two cases:

- An *edit*: the configuration file no longer contains the overridden value.
- A *reset*: the file is correct, but a daemon may have read a different version of it. This happens when a Fuel task
  writes the value without overrides and restarts the daemon. Puppet's ``create_resources`` then writes the overridden
  value again, but does not restart the daemon.

In both cases the key is marked as undeployed again. It then appears in the status and the rollout plan like any other
undeployed key.
"""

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
from configdb_sync.core.deploy.prepare.file_checks import NodeFacts, list_outdated_daemons
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.options.service_options import ServiceOption, is_known_option, is_same_option
from configdb_sync.core.overrides.render.desired_options import DesiredOption, list_desired_options
from configdb_sync.core.overrides.render.rendering import Rendering, render
from configdb_sync.core.overrides.tracking.states import Deployments, KeyDeployment, NodeKeys
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.core.overrides.validate.option_validation import is_ignored
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nailgun.transactions import Transaction
from configdb_sync.fuel.nodes.option_facts import OptionFacts, OptionInspector
from configdb_sync.fuel.nodes.services import NodeServices

_LOG = logging.getLogger(__name__)


class OptionEdit(NamedTuple):
    """An overridden service option that a node may no longer be using.

    Attributes:
        entry: The deployment record of the key that sets the option.
        daemons: Empty if the file has the wrong value now. If the file is correct again, this lists the daemons that
            may have started while the value was wrong.
    """

    node_id: str
    entry: KeyDeployment
    option: ServiceOption
    daemons: tuple[str, ...] = ()


def list_deployed_options(tracked: Deployments, node_ids: Collection[str] | None) -> dict[str, set[ServiceOption]]:
    """Return the deployed service options in known configuration files, by node ID.

    ``node_ids`` limits the result, and None means all nodes. Nodes without such options are omitted.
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
    """Mark an option as undeployed if Fuel may have restarted its daemon while the file had a different value.

    A Fuel task can write an option's base value and restart the daemon before the override is written again. The file
    is then correct, but the daemon runs with the base value.

    Call this function only after the Fuel tasks on these nodes have finished. It sends one request to each node that
    has a deployed option, and returns the affected options. Raises ``ConfigDBSyncError``.
    """
    tracked = tracker.list_keys()
    files = _read_options(services, list_deployed_options(tracked, node_ids))
    resets = list(_find_resets(tracked, files, transactions))
    _mark_undeployed(tracker, resets)
    return resets


@dataclass(frozen=True)
class OptionEditFinder:
    """Compares service configuration files with the overrides.

    The comparison does not modify any node, and does not require a lock.
    """

    finder: ChangeFinder
    view: OverrideView
    transactions: FuelTransactions
    services: NodeServices

    def mark_edits(self, tracked: Deployments, options: Mapping[str, Collection[ServiceOption]]) -> list[OptionEdit]:
        """Return the options that no longer match their overrides, and mark their keys as undeployed.

        ``options`` contains the options to check, by node ID. One request is sent per node. Nodes that are offline or
        being deployed are skipped. Raises ``ConfigDBSyncError``.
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
        open_batch = transactions.journal.load().changing_batch
        busy_ids = open_batch.batch.keys if open_batch else {}
        return [
            node_id
            for node_id, condition in transactions.find_conditions().items()
            if condition.is_online and not condition.obstacle and node_id not in busy_ids
        ]

    def _list_suspects(self, tracked: Deployments, files: Mapping[str, NodeFacts]) -> list[Node]:
        """Return the nodes on which an option may have been edited.

        Reading a node's data from ConfigDB is slow, so nodes with identical overrides and option values are grouped. If
        one node in a group has the desired values, the whole group is skipped.
        """
        groups = defaultdict(list)
        for node in self.view.inventory.nodes:
            if node.id in files:
                digests = frozenset((entry.key, entry.digest) for entry in tracked[node.id] if entry.options)
                groups[digests, frozenset(map(_summarize, files[node.id].items()))].append(node)
        cleared_ids = set()
        for rendering in self._render((nodes[0] for nodes in groups.values()), {CONFIGURATION_KEY}):
            node_id = rendering.data.node.id
            desired = _list_deployed_values(rendering, tracked[node_id])
            if files[node_id].keys() <= desired.keys() and not _list_differing_options(desired, files[node_id]):
                cleared_ids.add(node_id)
        return [node for nodes in groups.values() if nodes[0].id not in cleared_ids for node in nodes]

    def _find_on_node(self, rendering: Rendering, keys: NodeKeys, facts: NodeFacts) -> Iterator[OptionEdit]:
        node_id, entries = rendering.data.node.id, {entry.key: entry for entry in keys}
        desired = _list_deployed_values(rendering, keys)
        for option in _list_differing_options(desired, facts):
            # On nodes where only Fuel tasks may write options, a rollout tolerates a differing file that no daemon
            # reads. Do not report such a file as edited.
            if facts[option].daemons or not self.finder.find_data_obstacle(rendering, self.view.base_masker):
                yield OptionEdit(node_id, entries[desired[option].key], option)

    def _render(self, nodes: Iterable[Node], keys: Collection[str] | None = None) -> Iterator[Rendering]:
        rule_set = self.view.read_rules()
        return (render(data, rule_set, self.view.now) for data in self.view.read_nodes(nodes, keys))


def _read_options(services: NodeServices, options: Mapping[str, Collection[ServiceOption]]) -> dict[str, NodeFacts]:
    """Read the given options from the configuration files, and return the results by node ID.

    Unreadable files are skipped. Node failures are logged instead of being raised.
    """
    files: dict[str, NodeFacts] = {}
    for node_id, result in OptionInspector(services).read_options(options).items():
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
    """Yield the deployed options for which a Fuel deployment first started a daemon and then modified its file."""
    if not any(list_outdated_daemons(facts) for node_facts in files.values() for facts in node_facts.values()):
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
    """Return the resource types of options that Fuel tasks have received but that are not deployed yet.

    Fuel writes a new option after restarting the service, so these files are expected to be newer than their daemons.
    The rollout of the new option will restart the daemons anyway.
    """
    changed_entries = (entry for entry in keys if entry.used_digests != {entry.deployed_digest})
    return {option.resource_type for entry in changed_entries for option in entry.options | entry.dropped_options}


def _list_early_daemons(facts: OptionFacts, deployments: Sequence[Transaction]) -> tuple[str, ...]:
    """Return the names of the daemons that a deployment started before it had finished writing an option's file."""
    names = {
        daemon.name
        for daemon in list_outdated_daemons(facts)
        if facts.file and _is_same_deployment(deployments, daemon.started_at, facts.file.changed_at)
    }
    return tuple(sorted(names))


def _is_same_deployment(deployments: Sequence[Transaction], earlier: float, later: float) -> bool:
    """Return whether two timestamps fall within the same deployment.

    A failed deployment and the deployment that follows it are treated as one.
    """
    for deployment in dropwhile(lambda other: not other.was_running_at(earlier), deployments):
        if deployment.was_running_at(later):
            return True
        if deployment.has_succeeded:
            break
    return False


def _list_deployed_values(rendering: Rendering, keys: NodeKeys) -> dict[ServiceOption, DesiredOption]:
    """Return the desired values of the options that are deployed on a node and have no outstanding change."""
    deployed_keys = {
        entry.key
        for entry in keys
        if not entry.state.is_outstanding and entry.digest == rendering.digests.get(entry.key)
    }
    changing_options = {option for entry in keys if entry.key not in deployed_keys for option in entry.options}
    return {
        option: desired
        for option, desired in list_desired_options(rendering).items()
        if desired.key in deployed_keys and option not in changing_options
    }


def _summarize(item: tuple[ServiceOption, OptionFacts]) -> Hashable:
    """Return a hashable summary of the facts that determine whether an option was edited."""
    option, facts = item
    return option, facts.texts, frozenset(map(facts.find_shadowing_lines, facts.daemons))


def _list_differing_options(desired: Mapping[ServiceOption, DesiredOption], facts: NodeFacts) -> list[ServiceOption]:
    return [
        option
        for option, (_, texts) in desired.items()
        if option in facts and (not is_same_option(facts[option].texts, texts) or is_ignored(facts[option], texts, {}))
    ]
