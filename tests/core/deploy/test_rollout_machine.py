"""U39, F10: in no history of rules, rollouts and Fuel's own deployments does a failed value spread, or a task fail.

The model knows nothing of how the product stops a value. It notes which values a rollout has seen fail, and which nodes
had each of them at that time. Only a retry may add a node.
"""

from __future__ import annotations

import shutil
import tempfile
from collections import defaultdict
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    invariant,
    precondition,
    rule,
)

from configdb_sync.api import ConfigDBSyncError, ExitCode, Interruption, RolloutReport
from tests.core.deploy.conftest import MANAGED_OPTION, NEW_OPTION, NOVA, TASKS, format_option_key, open_fuel_cloud
from tests.support.command_line import CommandLine
from tests.support.state_machines import run_slow_machine

pytestmark = pytest.mark.slow

MAX_NODES = 6
BAD = 666
TITLES = {format_option_key(NEW_OPTION): NEW_OPTION, "workers": MANAGED_OPTION}
"""The line of ``nova.conf`` that each key sets. The first is deployed directly, and the second by Fuel's tasks."""
FAIL_ON_NODE_2 = 'case "$ROLLOUT_NODES" in *2*) exit 1 ;; esac'

KEYS = st.sampled_from(list(TITLES))
VALUES = st.sampled_from([BAD, BAD, 4, 5])
SCOPES = st.sampled_from([{"all_nodes": True}, {"role": "controller"}, {"role": "compute"}, {"node": [2, 4]}])


class Killed(BaseException):
    """Stands for SIGKILL."""


class RolloutMachine(RuleBasedStateMachine):
    """Two controllers and a compute run Nova, which does not start with ``BAD``. Node 4 has no Nova.

    Attributes:
        holders: The nodes that may have each failed pair of key and value.
        former_users: The nodes that have ever had each pair in ``nova.conf``.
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
        for number in range(1, MAX_NODES + 1):
            self.fuel.get_node(number).bad_values = {BAD: NOVA}
        self.holders: dict[tuple[str, int], set[int]] = defaultdict(set)
        self.former_users: dict[tuple[str, object], set[int]] = defaultdict(set)

    def teardown(self) -> None:
        self.resources.close()

    @initialize(key=KEYS, scope=SCOPES, has_earlier_value=st.booleans())
    def fail_first_value(self, key: str, scope: dict[str, Any], has_earlier_value: bool) -> None:
        for value in [4, BAD] if has_earlier_value else [BAD]:
            self.set_rule(key, value, scope, is_temporary=False, syncs=False)
            self.roll_out(retry=False, check="true")
        assert (key, BAD) in self.holders

    @invariant()
    def assert_failed_values_have_not_spread(self) -> None:
        for (key, value), node_ids in self.holders.items():
            assert self.find_users(key, value) <= node_ids, (key, value)
            assert self.find_recipients(key, value) <= node_ids, (key, value)

    @invariant()
    def assert_no_task_has_failed(self) -> None:
        assert [
            row for entry in self.fuel.engine.transactions.values() for row in entry.rows if row["status"] == "error"
        ] == []

    # Commands that change rules. Any of them may refuse.

    @rule(key=KEYS, value=VALUES, scope=SCOPES, is_temporary=st.booleans(), syncs=st.booleans())
    def set_rule(self, key: str, value: int, scope: dict[str, Any], is_temporary: bool, syncs: bool) -> None:
        self.fuel.env.overrides.set(key, value, duration="1d" if is_temporary else None, **scope)
        if syncs:
            self.fuel.cloud.sync()

    @rule(key=KEYS, scope=SCOPES)
    def unset_rule(self, key: str, scope: dict[str, Any]) -> None:
        with suppress(ConfigDBSyncError):
            self.fuel.env.overrides.unset(key, **scope)

    @rule()
    def undo(self) -> None:
        self.fuel.cloud.cli("history", "undo", "last")

    @rule(key=KEYS, value=VALUES)
    def apply_file(self, key: str, value: int) -> None:
        path = self.directory / "overrides.yaml"
        path.write_text(f"version: 1\nname: git\noverrides:\n- {{key: '{key}', value: {value}, all: true}}\n")
        assert self.fuel.cloud.cli("override", "apply", path, "--force", "--prune").code == ExitCode.OK

    @rule(value=VALUES)
    def write_raw_override(self, value: int) -> None:
        self.fuel.cloud.cli("config", "override", "--key", "workers", "--type", "int", "--value", value)

    @rule()
    def move_rules_to_another_node(self) -> None:
        self.fuel.cloud.cli("node", "replace", 2, 3)

    @rule()
    def let_rules_expire(self) -> None:
        self.fuel.cloud.clock.advance(86400)
        self.fuel.cloud.sync()

    # Rollouts

    @rule(retry=st.booleans(), check=st.sampled_from(["true", FAIL_ON_NODE_2]))
    def roll_out(self, retry: bool, check: str, **options: Any) -> None:
        with suppress(ConfigDBSyncError):
            self.note_outcome(self.fuel.env.deploy(retry=retry, check=check, **options), is_retry=retry)

    @rule(call_count=st.integers(1, 30), signal=st.sampled_from(["Ctrl-C", "SIGHUP", "SIGKILL"]))
    def interrupt_rollout(self, call_count: int, signal: str) -> None:
        interruption, bus = Interruption(), self.fuel.bus
        due_count = len(bus.calls) + call_count

        def send_signal() -> None:
            if len(bus.calls) == due_count and signal == "SIGKILL":
                raise Killed
            if len(bus.calls) == due_count:
                interruption.request(signal, roll_back=signal == "Ctrl-C")

        bus.on_call = send_signal
        # With few samples, the calls reach all the steps of a rollout.
        with suppress(Killed), mock.patch("configdb_sync.core.deploy.verify.health.PAUSE_SECONDS", 22):
            self.roll_out(retry=False, check="true", interruption=interruption)
        bus.on_call = lambda: None
        if signal != "SIGKILL":
            return
        if any("interrupted" in warning for warning in self.fuel.env.plan_rollout().warnings):
            self.fuel.cloud.cli("status")
            assert "rollout-interrupted" in self.fuel.cloud.cli("watch", "--last").out

    # Fuel

    @rule(force=st.booleans())
    def deploy_in_fuel(self, force: bool) -> None:
        """Deploy, and then restart every daemon, so that each line in a file counts."""
        self.fuel.engine.deploy_changes(force=force)
        for node_id in self.node_ids:
            if "nova_config" in self.fuel.get_node(node_id).option_types:
                self.fuel.get_node(node_id).restart(NOVA)
        self.note_users()

    @precondition(lambda self: len(self.node_ids) < MAX_NODES)
    @rule(role=st.sampled_from(["compute", "controller", "cinder"]))
    def add_node(self, role: str) -> None:
        self.fuel.add_new_node(role)
        self.deploy_in_fuel(force=role == "compute")  # A new compute makes Fuel run Nova's tasks on the controllers.

    # Helpers

    @property
    def node_ids(self) -> list[int]:
        return [node["id"] for node in self.fuel.nailgun.nodes]

    def note_users(self) -> None:
        for key, title in TITLES.items():
            for node_id in self.node_ids:
                self.former_users[key, self.fuel.get_node(node_id).options.get(title)].add(node_id)

    def note_outcome(self, report: RolloutReport, *, is_retry: bool) -> None:
        self.note_users()
        begun_ids = set(map(int, {*report.deployed_ids, *report.undeployed, *report.rolled_back_ids}))
        for pair in list(self.holders) if is_retry else ():
            if pair[1] == BAD and not any("mongo" in self.fuel.nailgun.get_node(str(i))["roles"] for i in begun_ids):
                self.holders[pair] |= begun_ids
            else:
                del self.holders[pair]  # It may have passed, which lifts the failure.
        for failure in report.failures:
            key, _, value = failure.label.partition(" = ")
            pair = key, int(value)
            if pair not in self.holders:
                self.holders[pair] = self.find_users(*pair) | self.find_recipients(*pair)
                # A node that has passed keeps the value. No node that does not run it may wait for it.
                waiting_ids = self.find_recipients(*pair) - self.find_users(*pair) - self.nodes_without_nova
                assert waiting_ids <= self.find_returning_nodes(*pair)

    def find_returning_nodes(self, key: str, value: int) -> set[int]:
        """Return the nodes for which a value is the way back: they had it before another one failed there."""
        failed_pairs = [pair for pair in self.holders if pair[0] == key and pair[1] != value]
        return self.former_users[key, value] & {node_id for pair in failed_pairs for node_id in self.find_users(*pair)}

    @property
    def nodes_without_nova(self) -> set[int]:
        return {node_id for node_id in self.node_ids if "nova_config" not in self.fuel.get_node(node_id).option_types}

    def find_users(self, key: str, value: int) -> set[int]:
        """Return the nodes that have a value in ``nova.conf``."""
        return {node_id for node_id in self.node_ids if self.fuel.get_node(node_id).options.get(TITLES[key]) == value}

    def find_recipients(self, key: str, value: int) -> set[int]:
        """Return the nodes to which ConfigDB's effective data gives a value."""

        def look_up(node_id: int) -> Any:
            if key == "workers":
                return self.fuel.cloud.read_effective(node_id).get(key)
            options = self.fuel.cloud.read_effective(node_id, "override/node").get("configuration", {})
            return options.get("nova_config", {}).get(NEW_OPTION, {}).get("value")

        return {node_id for node_id in self.node_ids if look_up(node_id) == value}


@pytest.mark.parametrize(
    ("examples", "derandomize"),
    [pytest.param(3, True, id="short"), pytest.param(40, False, id="long", marks=pytest.mark.long)],
)
def test_failed_value_never_spreads_and_no_task_fails(tmp_path: Path, examples: int, derandomize: bool) -> None:
    run_slow_machine(lambda: RolloutMachine(tmp_path), examples=examples, steps=15, derandomize=derandomize)
