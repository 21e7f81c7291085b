"""In no history of overrides, rollouts and Fuel's own deployments does a held node's value change.

The model knows nothing of how the product holds a change. When a plan is confirmed, it notes two things:

- The value that each node was using for each setting that the plan changes. Only the node's batch may change it.
- The values that the plan brings, and the nodes that have each of them. Only the start of a batch may add a node.

Fuel may deploy, and add a node, at any point of a rollout, which may end in any way.
"""

import shutil
import tempfile
from collections import defaultdict
from collections.abc import Callable, Collection
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from configdb_sync.api import ConfigDBSyncError, ExitCode, Interruption, RolloutListener, RolloutReport, SettingsError
from configdb_sync.api.wiring.override_access import open_view
from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.deploy.plan import Batch, RolloutPlan
from configdb_sync.core.inventory.keys import get_value, overlaps_any, parse_key
from configdb_sync.core.overrides.render.node_data import Documents
from configdb_sync.core.overrides.render.rendering import render
from tests.core.deploy.conftest import MANAGED_OPTION, NEW_OPTION, NOVA, TASKS, format_option_key, open_fuel_cloud
from tests.support.command_line import CommandLine
from tests.support.state_machines import run_slow_machine
from tests.support.statuses import assert_all_views_agree
from tests.support.uneven_clouds import add_unrelated_files

pytestmark = pytest.mark.slow

MAX_NODES = 6
BAD = 666
TITLES = {format_option_key(NEW_OPTION): NEW_OPTION, "workers": MANAGED_OPTION}
"""The line of ``nova.conf`` that each key sets. The first is deployed directly, and the second by Fuel's tasks."""
FAIL_ON_NODE_2 = 'case "$ROLLOUT_NODES" in *2*) exit 1 ;; esac'

SETTINGS = [*TITLES, "nova.port"]

KEYS = st.sampled_from(list(TITLES))
NESTED_KEYS = st.sampled_from(["nova", "nova.port", "nova.port", "configuration.nova_config"])
VALUES = st.sampled_from([BAD, BAD, 4, 5])
SCOPES = st.sampled_from([{"all_nodes": True}, {"role": "controller"}, {"role": "compute"}, {"node": [2, 4]}])
ROLLOUTS: dict[str, Any] = {
    "retry": st.booleans(),
    "ending": st.sampled_from(["none", "check", "task", "Ctrl-C", "SIGHUP", "SIGKILL"]),
    "end_point": st.integers(1, 45),
    "fuel_point": st.integers(1, 45),
    "adds_node": st.booleans(),
}

type Pair = tuple[str, object]


def build_value(key: str, number: int) -> Any:
    """Return a value for ``key`` in which the setting at or inside it is ``number``."""
    mappings = {
        "nova": {"db_password": "old", "port": number},
        "configuration.nova_config": {NEW_OPTION: {"value": number}},
    }
    return mappings.get(key, number)


def get_source(setting: str) -> str:
    return "override/node" if setting.startswith("nova.conf:") else "astute"


def get_setting(documents: Documents, setting: str) -> Any:
    value = get_value(documents, (get_source(setting), *parse_key(setting)))
    return None if value is ABSENT else value


class Killed(BaseException):
    """Stands for SIGKILL."""


@dataclass
class Disturber(RolloutListener):
    """Counts the points of a rollout after its confirmation, and runs the ``events`` that are due at each.

    A point is a request to the nodes, the end of a sync or the start of a batch.
    """

    machine: RolloutMachine
    events: list[tuple[int, Callable[[], object]]]
    point: int = 0

    def confirm(self, plan: RolloutPlan) -> bool:
        self.machine.note_confirmation(plan)
        self.machine.fuel.bus.on_call = self.reach_point
        return True

    def on_sync_done(self, report: object) -> None:
        del report
        self.machine.has_synced = True
        self.reach_point()

    def on_batch_start(self, batch: Batch, number: int, count: int) -> None:
        del number, count
        self.reach_point()
        self.machine.note_start(batch.node_ids)

    def reach_point(self) -> None:
        if any(node["status"] == "deploying" for node in self.machine.fuel.nailgun.nodes):
            return  # Nailgun refuses a second deployment, and a stage is not the process that gets the signal.
        self.point += 1
        for action in [action for point, action in self.events if point == self.point]:
            with mock.patch.object(self.machine.fuel.bus, "on_call"):
                action()
            self.machine.assert_held_values_have_not_spread()
        if self.machine.has_synced:
            self.machine.assert_held_nodes_keep_their_values()


class RolloutMachine(RuleBasedStateMachine):
    """Two controllers and a compute run Nova, which does not start with ``BAD``. Node 4 has no Nova.

    Attributes:
        holders: The nodes that may have each held pair of key and value. A removal has Fuel's value.
        shared_pairs: Those of the pairs that a new node may get too, because nodes have run them all along.
        failed_pairs: Those that have ``BAD`` and have failed. They stay held however the rules change.
        unchecked_ids: The nodes that have got something that no rollout has confirmed. They may return to any pair that
            they have had.
        former_users: The nodes that have had each pair in ``nova.conf``, or got it from a stage.
        used: The value that each node last deployed for each setting, by node ID and setting. An entry is missing if
            the node may be using a value that no rollout has checked.
        kept: The part of ``used`` that is held.
        freed: The entries that have left ``kept`` since the last successful rollout. A later plan holds them again only
            if it changes them.
        has_synced: Whether the last confirmed plan has taken effect.
    """

    def __init__(self, parent: Path) -> None:
        super().__init__()
        self.directory = Path(tempfile.mkdtemp(dir=parent))
        self.resources = ExitStack()
        self.resources.callback(shutil.rmtree, self.directory)
        roles, cli = ["controller", "controller", "compute", "mongo"], CommandLine(self.directory / "state")
        self.fuel = self.resources.enter_context(open_fuel_cloud(self.directory, cli, "9.2", roles))
        for task in ("top-role-compute", "enable_nova_compute_service"):
            self.fuel.add_task(task, ("primary-controller", "controller", "compute"), TASKS[task][1], "")
            for node_id in "12":
                self.fuel.run_task(task, node_id)
        for number in range(1, len(roles) + 1):
            add_unrelated_files(self.fuel.cloud.root, number)
        self.fuel.cloud.sync()
        for number in range(1, MAX_NODES + 1):
            self.fuel.get_node(number).bad_values = {BAD: NOVA}
        self.fuel_values = {key: self.look_up(key, 1) for key in TITLES}
        self.holders: dict[Pair, set[int]] = {}
        self.shared_pairs: set[Pair] = set()
        self.failed_pairs: set[Pair] = set()
        self.unchecked_ids: set[int] = set()
        self.former_users: dict[Pair, set[int]] = defaultdict(set)
        self.note_users()
        self.used = {(node_id, name): self.look_up(name, node_id) for node_id in self.nova_ids for name in SETTINGS}
        self.kept: dict[tuple[int, str], Any] = {}
        self.freed: set[tuple[int, str]] = set()
        self.has_synced = True

    def teardown(self) -> None:
        self.resources.close()

    @initialize(
        key=KEYS | NESTED_KEYS, scope=SCOPES, values=st.sampled_from([[4], [BAD], [4, BAD]]), has_raw=st.booleans()
    )
    def deploy_first_values(self, key: str, scope: dict[str, Any], values: list[int], has_raw: bool = False) -> None:
        if has_raw:
            self.replace_raw_overrides_as_another_tool({"workers": 3, "nova": 3}, syncs=False)
            self.roll_out(retry=False, ending="none", end_point=0, fuel_point=0, adds_node=False)
        for value in values:
            self.set_rule(key, value, scope, is_temporary=False, syncs=False)
            # No daemon reads the nested keys, so a task has to fail instead.
            ending = "task" if value == BAD and key.partition(".")[0] == "nova" and key not in TITLES else "none"
            self.roll_out(retry=False, ending=ending, end_point=1, fuel_point=0, adds_node=False)
        assert bool(self.fuel.env.plan_rollout().failures) == (BAD in values)

    @invariant()
    def assert_held_values_have_not_spread(self) -> None:
        for pair, node_ids in self.holders.items():
            returning_ids = self.unchecked_ids & self.former_users[pair]
            assert self.find_users(*pair) | self.find_recipients(*pair) <= node_ids | returning_ids, pair

    @invariant()
    def assert_held_nodes_keep_their_values(self) -> None:
        assert {(node_id, name): self.look_up(name, node_id) for node_id, name in self.kept} == self.kept
        self.forget_returned_settings()

    @invariant()
    def assert_statuses_agree(self) -> None:
        assert_all_views_agree(self.fuel.env.session, self.fuel.cloud.environment_id)

    # Commands that change rules. Any of them may refuse.

    @rule(key=KEYS | NESTED_KEYS, value=VALUES, scope=SCOPES, is_temporary=st.booleans(), syncs=st.booleans())
    def set_rule(self, key: str, value: int, scope: dict[str, Any], is_temporary: bool, syncs: bool) -> None:
        self.note_edit()
        with suppress(SettingsError):  # Rules for two roles may conflict, and node 4 has no Nova.
            self.fuel.env.overrides.set(key, build_value(key, value), duration="1d" if is_temporary else None, **scope)
        if syncs:
            self.fuel.cloud.sync()

    @rule(key=KEYS | NESTED_KEYS, scope=SCOPES)
    def unset_rule(self, key: str, scope: dict[str, Any]) -> None:
        self.note_edit()
        with suppress(ConfigDBSyncError):
            self.fuel.env.overrides.unset(key, **scope)

    @rule()
    def undo(self) -> None:
        self.note_edit()
        self.fuel.cloud.cli("history", "undo", "last")

    @rule(key=KEYS, value=VALUES)
    def apply_file(self, key: str, value: int) -> None:
        self.note_edit()
        path = self.directory / "overrides.yaml"
        path.write_text(f"version: 1\nname: git\noverrides:\n- {{key: '{key}', value: {value}, all: true}}\n")
        assert self.fuel.cloud.cli("override", "apply", path, "--force", "--prune").code == ExitCode.OK

    @rule(value=VALUES)
    def write_raw_override(self, value: int) -> None:
        self.note_edit()
        self.fuel.cloud.cli("config", "override", "--key", "workers", "--type", "int", "--value", value)

    @rule(values=st.dictionaries(st.sampled_from(["workers", "nova"]), VALUES), syncs=st.booleans())
    def replace_raw_overrides_as_another_tool(self, values: dict[str, int], syncs: bool) -> None:
        self.note_edit()
        self.fuel.cloud.put_overrides(None, "astute", {key: build_value(key, value) for key, value in values.items()})
        # As on an external ConfigDB, nothing notices the write until a command runs.
        self.fuel.cloud.cli("sync" if syncs else "status")

    @rule()
    def move_rules_to_another_node(self) -> None:
        self.note_edit()
        self.fuel.cloud.cli("node", "replace", 2, 3)

    @rule()
    def let_rules_expire(self) -> None:
        self.note_edit()
        self.fuel.cloud.clock.advance(86400)
        self.fuel.cloud.sync()

    # Rollouts

    @rule(
        values=st.dictionaries(KEYS | NESTED_KEYS, st.none() | VALUES, min_size=1, max_size=2),
        scope=SCOPES,
        syncs=st.booleans(),
        **ROLLOUTS,
    )
    def change_and_roll_out(
        self, values: dict[str, int | None], scope: dict[str, Any], syncs: bool, **options: Any
    ) -> None:
        for key, value in values.items():
            if value is None:
                self.unset_rule(key, scope)
            else:
                self.set_rule(key, value, scope, is_temporary=False, syncs=syncs)
            self.assert_held_nodes_keep_their_values()
        self.roll_out(**options)

    @rule(**ROLLOUTS)
    def roll_out(self, retry: bool, ending: str, end_point: int, fuel_point: int, adds_node: bool) -> None:
        interruption = Interruption()

        def end() -> None:
            if ending == "SIGKILL":
                raise Killed
            if ending == "task":
                self.fuel.engine.failing.update((str(node_id), "logging") for node_id in self.node_ids)
            elif ending in {"Ctrl-C", "SIGHUP"}:
                interruption.request(ending, roll_back=ending == "Ctrl-C")

        def press_deploy_changes() -> None:
            if adds_node and len(self.node_ids) < MAX_NODES:
                self.add_node("compute")
            else:
                self.deploy_in_fuel(force=True)

        disturber = Disturber(self, [(fuel_point, press_deploy_changes), (end_point, end)])
        check = FAIL_ON_NODE_2 if ending == "check" else "true"
        # With few samples, the points reach all the steps of a rollout.
        with (
            suppress(Killed, ConfigDBSyncError),
            mock.patch("configdb_sync.core.deploy.verify.health.PAUSE_SECONDS", 22),
        ):
            report = self.fuel.env.deploy(
                retry=retry, check=check, confirm=disturber.confirm, listener=disturber, interruption=interruption
            )
            self.note_outcome(report)
        self.fuel.bus.on_call = lambda: None
        self.fuel.engine.failing.clear()
        self.has_synced = True
        self.note_users()
        if ending == "SIGKILL" and any("interrupted" in warning for warning in self.fuel.env.plan_rollout().warnings):
            self.fuel.cloud.cli("status")
            assert "rollout-interrupted" in self.fuel.cloud.cli("watch", "--last").out

    # Fuel

    @rule(force=st.booleans())
    def deploy_in_fuel(self, force: bool) -> None:
        """Deploy, and then restart every daemon, so that each line in a file counts. No task may fail."""
        for key in TITLES:
            for node_id in self.nova_ids:
                self.former_users[key, self.look_up(key, node_id)].add(node_id)
                if node_id not in self.find_users(key, self.look_up(key, node_id)):
                    self.unchecked_ids.add(node_id)
        engine = self.fuel.engine
        with mock.patch.object(engine, "failing", set()):
            transaction_id = engine.deploy_changes(force=force)
        assert engine.transactions[transaction_id].fields["status"] == "ready"
        for node_id in self.nova_ids:
            self.fuel.get_node(node_id).restart(NOVA)
        self.assert_held_values_have_not_spread()
        self.note_users()
        for (node_id, name), value in list(self.used.items()):
            if self.look_up(name, node_id) != value and (node_id, name) not in self.kept:
                del self.used[node_id, name]

    @precondition(lambda self: len(self.node_ids) < MAX_NODES)
    @rule(role=st.sampled_from(["compute", "controller", "cinder"]))
    def add_node(self, role: str) -> None:
        node_id = self.fuel.add_new_node(role)
        for pair in self.shared_pairs & self.holders.keys():
            self.holders[pair].add(node_id)
        # The node may be installed with an unchecked value. If that value fails, the node has no earlier value of its
        # own, so it falls back to a good value that the other nodes return to.
        peer_ids = set(self.unchecked_ids)
        for (key, value), user_ids in self.former_users.items():
            has_changed = any(self.look_up(key, user_id) != value for user_id in user_ids & peer_ids)
            if has_changed and value != BAD and (key, value) not in self.holders:
                user_ids.add(node_id)
                self.unchecked_ids.add(node_id)
        self.deploy_in_fuel(force=role == "compute")  # A new compute makes Fuel run Nova's tasks on the controllers.

    # The model

    def note_confirmation(self, plan: RolloutPlan) -> None:
        waiting_ids: dict[Pair, set[int]] = defaultdict(set)
        for node_id in self.nova_ids:
            for leaf in plan.values.get(str(node_id), ()):
                key = format_key(leaf.key)
                if key in SETTINGS and leaf.before.kind != "unknown" and not leaf.is_unchanged:
                    self.freed.discard((node_id, key))
                    self.kept |= {pair: self.used[pair] for pair in self.used.keys() - self.freed if pair[1] == key}
                if key not in TITLES:
                    continue
                pair = key, int(str(leaf.after.value)) if leaf.after.kind == "value" else self.fuel_values[key]
                if node_id not in self.find_users(*pair) | (self.unchecked_ids & self.former_users[pair]):
                    waiting_ids[pair].add(node_id)
        for pair in waiting_ids.keys() - self.holders.keys():
            self.holders[pair] = self.find_users(*pair) | (self.find_recipients(*pair) - waiting_ids[pair])
            if self.former_users[pair]:
                self.shared_pairs.add(pair)
        self.has_synced = False
        self.free(plan.first_ids)
        self.note_start(plan.batches[0].node_ids if plan.batches else [])

    def free(self, node_ids: Collection[str]) -> None:
        self.freed |= {pair for pair in self.kept if str(pair[0]) in node_ids}
        self.kept = {pair: value for pair, value in self.kept.items() if pair not in self.freed}

    def forget_returned_settings(self) -> None:
        """Stop watching a setting once the overrides would give every held node the value that it keeps."""
        if not self.kept:
            return
        with open_view(self.fuel.env.session, self.fuel.env.id) as view:
            rule_set = replace(view.read_rules(), holds=())
            nodes = {
                int(data.node.id): render(data, rule_set, view.now) for data in view.read_nodes(view.inventory.nodes)
            }
        waiting = {
            name for (node_id, name), value in self.kept.items() if get_setting(nodes[node_id].effective, name) != value
        }
        self.kept = {pair: value for pair, value in self.kept.items() if pair[1] in waiting}

    def note_start(self, node_ids: list[str]) -> None:
        self.free(node_ids)
        self.used = {pair: value for pair, value in self.used.items() if str(pair[0]) not in node_ids}
        self.unchecked_ids.update(map(int, node_ids))
        for holder_ids in self.holders.values():
            holder_ids.update(map(int, node_ids))

    def note_outcome(self, report: RolloutReport) -> None:
        self.unchecked_ids.difference_update(map(int, report.deployed_ids))
        for node_id in {*map(int, report.deployed_ids)}.intersection(self.nova_ids):
            self.used |= {(node_id, name): self.look_up(name, node_id) for name in SETTINGS}
        labels = {failure.label for failure in report.stopped_values}
        self.failed_pairs |= {(key, BAD) for key in TITLES if f"{key} = {BAD}" in labels}
        if not (report.errors or report.undeployed or report.unstarted_ids):
            # The rollout has succeeded. ``BAD`` can pass too, on a node on which no daemon reads it.
            leaves = (leaf for node_leaves in report.plan.values.values() for leaf in node_leaves)
            self.failed_pairs -= {(format_key(leaf.cause), BAD) for leaf in leaves if str(leaf.after.value) == str(BAD)}
            self.note_edit()
            failed_keys = [failure.key for failure in report.stopped_values]
            self.kept = {
                pair: value for pair, value in self.kept.items() if overlaps_any(parse_key(pair[1]), failed_keys)
            }
            self.freed = {pair for pair in self.freed if overlaps_any(parse_key(pair[1]), failed_keys)}

    def note_edit(self) -> None:
        """Forget the held pairs that a change of the rules may release."""
        self.holders = {pair: node_ids for pair, node_ids in self.holders.items() if pair in self.failed_pairs}

    def note_users(self) -> None:
        for key, title in TITLES.items():
            for node_id in self.nova_ids:
                self.former_users[key, self.fuel.get_node(node_id).options.get(title)].add(node_id)

    @property
    def node_ids(self) -> list[int]:
        return [node["id"] for node in self.fuel.nailgun.nodes]

    @property
    def nova_ids(self) -> list[int]:
        return [node_id for node_id in self.node_ids if "nova_config" in self.fuel.get_node(node_id).option_types]

    def find_users(self, key: str, value: object) -> set[int]:
        """Return the nodes that have a value in ``nova.conf``."""
        return {node_id for node_id in self.nova_ids if self.fuel.get_node(node_id).options.get(TITLES[key]) == value}

    def find_recipients(self, key: str, value: object) -> set[int]:
        """Return the nodes with Nova to which ConfigDB's effective data gives a value."""
        return {node_id for node_id in self.nova_ids if self.look_up(key, node_id) == value}

    def look_up(self, key: str, node_id: int) -> Any:
        source = get_source(key)
        return get_setting({source: self.fuel.cloud.read_effective(node_id, source)}, key)


@pytest.mark.parametrize(
    ("examples", "derandomize"),
    [pytest.param(3, True, id="short"), pytest.param(40, False, id="long", marks=pytest.mark.long)],
)
def test_change_reaches_only_started_batches_and_fails_no_deployment(
    tmp_path: Path, examples: int, derandomize: bool
) -> None:
    run_slow_machine(lambda: RolloutMachine(tmp_path), examples=examples, steps=15, derandomize=derandomize)
