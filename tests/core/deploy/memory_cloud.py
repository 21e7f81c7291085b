"""A cloud for the fast tests of a rollout's safeguards.

Planning, the rollout, its tracker and its journal are the product's, and the fake Nailgun is called without a socket.
Most of the time of a ``FuelCloud`` goes to ConfigDB and the sync, so here the rules and the Hiera files are in memory.
"""

import os
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any, cast
from unittest import mock

import pytest

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.deploy.clusters import parse_clusters
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.execute.new_nodes import NewNodeFinisher
from configdb_sync.core.deploy.execute.rollout import Rollout, RolloutListener
from configdb_sync.core.deploy.execute.service_restarts import ServiceSupervisor
from configdb_sync.core.deploy.interruption import Interruption
from configdb_sync.core.deploy.journal import JournalEntry, RolloutJournal
from configdb_sync.core.deploy.plan import Batch, BatchSize, NodeChanges, PlanOptions, RolloutPlan
from configdb_sync.core.deploy.prepare.batching import build_plan
from configdb_sync.core.deploy.prepare.changed_keys import ChangeFinder
from configdb_sync.core.deploy.prepare.option_preflight import PlanOptionCheck
from configdb_sync.core.deploy.report import RolloutReport
from configdb_sync.core.deploy.runner import run_rollout
from configdb_sync.core.deploy.show.revert_instructions import find_causes
from configdb_sync.core.deploy.verify.health import MAX_WAIT_SECONDS, HealthMonitor
from configdb_sync.core.deploy.verify.probe import CommandProbe
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.adoption import Adoption
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.holds import HoldSummary
from configdb_sync.core.overrides.model.ledger import Ledger
from configdb_sync.core.overrides.model.rule_set import NO_RULES, RuleSet
from configdb_sync.core.overrides.model.rules import Rule, Scope
from configdb_sync.core.overrides.options.node_services import find_missing_types
from configdb_sync.core.overrides.plan.hold_editor import HoldEditor
from configdb_sync.core.overrides.plan.request import HoldRequest
from configdb_sync.core.overrides.render.node_data import Documents, NodeData
from configdb_sync.core.overrides.render.rendering import render
from configdb_sync.core.overrides.tracking.deployed_overrides import DeployedOverrides, list_versions
from configdb_sync.core.overrides.tracking.fuel_history import find_first_usable_id
from configdb_sync.core.overrides.tracking.observations import NodeObservation, observe_keys
from configdb_sync.core.overrides.tracking.pending import digest_files
from configdb_sync.core.overrides.tracking.states import TrackedNode
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.core.sync.plan import EnvironmentChange, NodePlan
from configdb_sync.core.sync.report.outcome import NodeReport, Report
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nailgun.client import NailgunClient
from configdb_sync.fuel.nodes.option_facts import OptionInspector
from configdb_sync.infrastructure.http.transport import InProcessTransport
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.database import Database
from tests.support.clocks import ManualClock
from tests.support.cloud import ENVIRONMENT_ID
from tests.support.nailgun import Nailgun, create_nailgun
from tests.support.node_services import TYPES_BY_ROLE, ScriptError, ServiceBus, ServiceNode

SERVICE = "nova-api"
"""It runs on every node, reads ``nova.conf``, and does not start with the value ``BAD``."""

BAD, SECRET = "bad", "known-hunter"
MASKER = Masker(b"key").with_secrets(values=[SECRET])
TITLE = "DEFAULT/timeout"
OPTION = f"nova.conf:{TITLE}"
"""A key that is deployed directly. The key ``workers`` needs Fuel's tasks."""


@dataclass
class FaultyNode(ServiceNode):
    """A node on which the ``broken_scripts`` fail."""

    broken_scripts: set[str] = field(default_factory=set)

    def begin(self, script: str) -> None:
        if script in self.broken_scripts:
            raise ScriptError("Input/output error")


@dataclass
class BeforeBatch(RolloutListener):
    """Runs an action when the batch with this number is about to be synced."""

    number: int
    action: Callable[[], object]

    def on_batch_start(self, batch: Batch, number: int, count: int) -> None:
        del batch, count
        if number == self.number:
            self.action()


@dataclass
class MemoryView:
    """Stands in for an ``OverrideView`` and its inventory. ``data`` is by node ID, and ``stored`` has the holds."""

    clock: ManualClock
    data: dict[str, NodeData] = field(default_factory=dict)
    rules: dict[tuple[str, KeyPath], Rule] = field(default_factory=dict)
    history: list[Change] = field(default_factory=list)
    stored: RuleSet = NO_RULES
    load_tracked: Callable[[], Mapping[str, TrackedNode]] = dict
    load_versions: Callable[[], Mapping[int, bytes]] = dict
    base_masker = MASKER

    inventory = property(lambda self: self)
    nodes = property(lambda self: [data.node for data in self.data.values()])
    now = property(lambda self: self.clock.now())

    def read_rules(self) -> RuleSet:
        return replace(self.stored, rules=tuple(self.rules.values()), history=tuple(self.history))

    def adopt(self, rule_set: RuleSet, _paths: object) -> Adoption:
        return Adoption(rule_set)

    def open_deployed(self, rule_set: RuleSet) -> DeployedOverrides:
        return DeployedOverrides(rule_set, self.now, self.load_tracked(), self.load_versions, self._read_files)

    def _read_files(self, node_id: str) -> Documents:
        return self.data[node_id].rendered

    def load_masker(self, _rule_set: RuleSet) -> Masker:
        return MASKER

    def load_edited_keys(self, _node_id: str) -> list[KeyPath]:
        return []

    def read_nodes(self, nodes: Iterable[Node], _keys: object) -> list[NodeData]:
        return [self.data[node.id] for node in nodes]


class MemoryCloud:
    """Node IDs have one digit, so a string such as ``"12"`` names several nodes.

    Attributes:
        unsyncable_ids: The nodes on which a sync fails.
        options, selected_ids: What to plan. ``deploy`` sets the former.
    """

    def __init__(self, nailgun: Nailgun, client: NailgunClient, database: Database) -> None:
        self.nailgun, self.engine, self.client = nailgun, nailgun.engine, client
        self.clock = ManualClock()
        self.tracker = DeploymentTracker(database, ENVIRONMENT_ID)
        self.transactions = FuelTransactions(
            client, ENVIRONMENT_ID, RolloutJournal(database, ENVIRONMENT_ID), self.clock
        )
        self.finder = ChangeFinder(self.tracker, None, client)
        self.bus = ServiceBus()
        self.nodes: dict[str, FaultyNode] = {}
        self.unsyncable_ids: set[str] = set()
        self.options = PlanOptions(BatchSize.parse("100%"))
        self.selected_ids: Collection[str] | None = None
        self._view = MemoryView(
            self.clock, load_tracked=self.tracker.load, load_versions=self.tracker.store.load_versions
        )
        self._option_check: PlanOptionCheck | None = None
        for task in ("pre_hiera_config", "nova", "create_resources", "update_hosts"):
            self.engine.add_task(task, ["/.*/"])
        self.engine.actions = {"nova": self._run_nova_task, "create_resources": self._write_options}
        for node in nailgun.nodes:
            self._add_node(Node(str(node["id"]), roles=tuple(node["roles"])))

    @property
    def view(self) -> OverrideView:
        """The rules and the nodes' data."""
        return cast("OverrideView", self._view)

    @property
    def journal(self) -> JournalEntry:
        """What the last rollout has left for the next."""
        return self.transactions.journal.load()

    def override(self, key: str, value: Any, node_ids: str, *, merge: bool = False) -> None:
        """Set a rule for each of the nodes, or remove it if the value is None. A mapping replaces by default."""
        replaces = isinstance(value, dict) and not merge
        path, rules, now = parse_key(key), self._view.rules, self.clock.now()
        removed = tuple(rules.pop((node_id, path)) for node_id in node_ids if (node_id, path) in rules)
        added = tuple(
            Rule(scope=Scope("node", node_id), key=path, value=value, replace=replaces, author="alice", created_at=now)
            for node_id in ("" if value is None else node_ids)
        )
        rules.update({(rule.scope.name, path): rule for rule in added})
        revision = len(self._view.history) + 1
        change = Change(revision=revision, action="set", author="alice", time=now, removed=removed, added=added)
        self._view.history.append(change)
        self.change_holds(HoldRequest(HoldEditor.update))

    def deploy_in_fuel(self) -> None:
        """Have Fuel run all tasks on all nodes at once, after a sync, and then restart the services."""
        self.sync(self.nodes, stage=Stage.MAIN)
        self.engine.deploy_changes(force=True)
        for node in self.nodes.values():
            node.restart(SERVICE)

    def set_fuel_values(self, node_id: str, source: str = "astute", /, **values: Any) -> None:
        """Change top-level keys of a node's own data, in ``astute`` or ``globals``."""
        data = self._view.data[node_id]
        self._view.data[node_id] = replace(
            data, values={**data.values, source: {**data.values.get(source, {}), **values}}
        )

    def sync(self, node_ids: Collection[str], *, is_new: bool = False, stage: Stage | None = None) -> Report:
        """Write the effective data to the nodes' files, and tell the tracker."""
        tracked, observations, reports = self.tracker.list_keys(), [], []
        for node_id in node_ids:
            if node_id in self.unsyncable_ids:
                reports.append(NodeReport(NodePlan(node_id), problems=(NodeError("the disk is full"),)))
                continue
            rendering = render(self._view.data[node_id], self._view.read_rules(), self.clock.now())
            self.tracker.store.add_versions([version.encode() for version in list_versions(rendering)])
            tracked_keys = [entry.key for entry in tracked.get(node_id, ())]
            observed = observe_keys(rendering, rendering.stored, rendering.effective, tracked_keys)
            observations.append(NodeObservation(node_id, observed, is_new))
            ledger = Ledger(synced=digest_files(rendering, rendering.effective))
            self._view.data[node_id] = rendering.assume_stored(ledger).data
            reports.append(NodeReport(NodePlan(node_id)))
        since = find_first_usable_id(self.client.list_transactions(ENVIRONMENT_ID), None)
        self.tracker.record_sync(observations, stage, since)
        self.tracker.delete_unused_versions()
        return Report("run", ENVIRONMENT_ID, self.clock.now(), 0, EnvironmentChange(False, "", ()), tuple(reports))

    def deploy(
        self,
        *,
        noop: bool = False,
        redeploy: bool = False,
        retry: bool = False,
        together: Collection[str] = (),
        check: str | None = None,
        allow_stop: Collection[str] = (),
        allow_agent_restart: bool = False,
        health_seconds: float = MAX_WAIT_SECONDS,
        **fields: Any,
    ) -> RolloutReport:
        """Like ``Environment.deploy``. ``fields`` replace those of the ``Rollout``."""
        self.options = replace(
            self.options, is_noop=noop, is_redeployment=redeploy, is_retry=retry, together=parse_clusters(together)
        )
        rollout = Rollout(
            target=self,
            transactions=self.transactions,
            tracker=self.tracker,
            services=ServiceSupervisor(self.bus.services, allow_agent_restart),
            health=HealthMonitor(self.bus.services, self.clock, allow_stop, health_seconds),
            probe=CommandProbe(check, ENVIRONMENT_ID) if check else None,
            allow_degraded=False,
            sync=self.sync,
            masker=MASKER,
            confirm=lambda _: True,
            listener=RolloutListener(),
            check_lock=lambda: None,
        )
        self._option_check = None
        return run_rollout(replace(rollout, **fields))

    def build_finisher(self) -> NewNodeFinisher:
        """Return the background job that follows a deployment by Fuel."""
        services, health = ServiceSupervisor(self.bus.services), HealthMonitor(self.bus.services, self.clock)
        return NewNodeFinisher(self.tracker, self.transactions.journal, services, health, self.change_holds)

    def deploy_until(self, owner: type, method: str, **options: Any) -> None:
        """Run a rollout that is killed when it is about to call a method."""
        with mock.patch.object(owner, method, side_effect=KeyboardInterrupt), pytest.raises(KeyboardInterrupt):
            self.deploy(**options)

    def interrupt_at_call(self, count: int, *, roll_back: bool = True) -> Interruption:
        """Return an argument for ``deploy`` that is requested during the ``count``-th call to the nodes from now."""
        interruption, due_count = Interruption(), len(self.bus.calls) + count

        def note_call() -> None:
            if len(self.bus.calls) == due_count:
                interruption.request("a test", roll_back=roll_back)

        self.bus.on_call = note_call
        return interruption

    def set_offline(self, node_id: str) -> None:
        self.nailgun.get_node(node_id)["online"] = self.nodes[node_id].is_reachable = False

    def read_hiera(self, node_id: str, key: str = "workers") -> Any:
        """Return a top-level key of a node's files."""
        data = self._view.data[node_id]
        return data.compute_effective(data.rendered)["astute"].get(key)

    def list_values(self, title: str = TITLE) -> list[Any]:
        """Return the value of an option with which each node's service runs, or ``down``."""
        processes = (node.processes.get(SERVICE) for node in self.nodes.values())
        return [process.options.get(title) if process else "down" for process in processes]

    def list_undeployed(self) -> str:
        """Return the nodes with a key that another rollout would deploy."""
        return "".join(node_id for node_id, changes in self.find_changes(self.nodes).items() if changes.keys)

    # The methods of a RolloutTarget

    @property
    def node_ids(self) -> Collection[str] | None:
        return self.selected_ids

    def plan(self) -> RolloutPlan:
        conditions = self.transactions.find_conditions()
        nodes = self.finder.find(self.view, conditions, options=self.options, with_values=True)
        services = self.bus.services
        inspect_options = partial(
            OptionInspector(services).inspect_options, roles={node.id: node.roles for node in self._view.nodes}
        )
        self._option_check = PlanOptionCheck(
            inspect_options, services, lambda: MASKER, Path(os.devnull), is_dry_run=True
        )
        build = partial(build_plan, ENVIRONMENT_ID, selected_ids=self.selected_ids, options=self.options)
        return self._option_check.plan(nodes, build, self.options)

    def find_changes(self, node_ids: Collection[str]) -> Mapping[str, NodeChanges]:
        conditions = self.transactions.find_conditions()
        selected = {node_id: conditions[node_id] for node_id in node_ids if node_id in conditions}
        nodes = self.finder.find(self.view, selected, options=replace(self.options, is_retry=False))
        if self._option_check:
            nodes = list(map(self._option_check.hide_skipped_keys, nodes))
        return {changes.node.id: changes for changes in nodes}

    def find_causes(self, keys: Collection[tuple[str, KeyPath]]) -> list[Change]:
        node_keys = [(self._view.data[node_id].node, key) for node_id, key in keys]
        return find_causes(self._view.history, node_keys, self.clock.now())

    def change_holds(self, request: HoldRequest) -> HoldSummary:
        editor = self._build_hold_editor(request.node_ids)
        request.edit(editor)
        self._view.stored = RuleSet.from_document(editor.rule_set.to_document())
        return editor.summarize()

    def refresh(self) -> None:
        self.tracker.refresh(self.client, self.transactions.journal.find_own_transaction)

    def _build_hold_editor(self, node_ids: Collection[str] | None = None) -> HoldEditor:
        view = self._view
        nodes = [view.data[node_id] for node_id in node_ids or view.data]
        return HoldEditor(nodes, view.open_deployed(view.read_rules()), MASKER)

    def _add_node(self, node: Node) -> None:
        option_types = TYPES_BY_ROLE[node.roles[0]]
        self._view.data[node.id] = NodeData(
            node,
            ("globals", "astute"),
            {"astute": {"workers": 2}},
            missing_types=find_missing_types(node, {}, option_types),
        )
        self.bus.nodes[node.id] = self.nodes[node.id] = FaultyNode(
            option_types=option_types,
            bad_values={BAD: SERVICE},
        )
        self._run_nova_task(node.id)

    def _run_nova_task(self, node_id: str) -> None:
        self.nodes[node_id].write_options({"workers": self.read_hiera(node_id)})
        self.nodes[node_id].restart(SERVICE)

    def _write_options(self, node_id: str) -> None:
        for options in (self.read_hiera(node_id, CONFIGURATION_KEY) or {}).values():
            self.nodes[node_id].write_options({title: entry["value"] for title, entry in options.items()})


@contextmanager
def open_memory_cloud(directory: Path, role: str) -> Iterator[MemoryCloud]:
    """Yield a deployed cloud of Fuel 9.2 with three nodes of one role."""
    nailgun = create_nailgun("9.2", ENVIRONMENT_ID, dict.fromkeys((1, 2, 3), (role,))).disable_authentication()
    client = NailgunClient("http://127.0.0.1", lambda _: InProcessTransport(nailgun), lambda _: None)
    with client, closing(open_store(f"sqlite:///{directory}/state.db")) as database:
        yield MemoryCloud(nailgun, client, database)
    assert not nailgun.engine.action_errors
