"""In no history of Fuel's transitions does the status say something that is false about the nodes."""

import shutil
import tempfile
from contextlib import ExitStack
from itertools import count
from pathlib import Path

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule

from configdb_sync.api import ExitCode
from tests.core.deploy.conftest import open_fuel_cloud
from tests.core.deploy.life_cycle import LifeCycle
from tests.support.command_line import CommandLine
from tests.support.state_machines import run_slow_machine
from tests.support.statuses import assert_all_views_agree
from tests.support.transactions import JSONObject

pytestmark = pytest.mark.slow

MAX_NODES = 4
INDEXES = st.integers(0, MAX_NODES - 1)
OVERRIDES = st.sampled_from(["workers", "debug", "verbose", "extra", "raw globals", "raw override/node"])
CHECKS = st.sampled_from([None, "status", "watch", "watch --apply", "sync"])
"""The command that follows a transition. Without one, the product misses the state that the transition led to."""
STOPS = st.sampled_from([None, None, "upload_configuration", "pre", "globals", "main", "create_resources", "post"])


class LifeCycleMachine(RuleBasedStateMachine):
    """Every step is a transition in Fuel or a change to the overrides. See ``life_cycle`` for the invariants."""

    def __init__(self, parent: Path) -> None:
        super().__init__()
        self.directory = Path(tempfile.mkdtemp(dir=parent))
        self.resources = ExitStack()
        self.resources.callback(shutil.rmtree, self.directory)
        self.numbers = count(10)

    def teardown(self) -> None:
        self.resources.close()

    @initialize(
        release=st.sampled_from(["9.0.1", "9.2", "newton"]),
        roles=st.lists(st.sampled_from(["controller", "compute", "mongo"]), min_size=1, max_size=2),
        override=OVERRIDES,
    )
    def deploy_first(self, release: str, roles: list[str], override: str) -> None:
        cli = CommandLine(self.directory / "state")
        fuel = self.resources.enter_context(open_fuel_cloud(self.directory, cli, release, ["controller", *roles]))
        self.world = LifeCycle(fuel)
        self.world.add_file_by_hand(2)
        self.set_override(override, "sync")
        self.world.deploy(force=True)

    def check(self, command: str | None) -> None:
        if command is None:
            return
        cloud = self.world.cloud
        result = cloud.cli(*command.split())
        self.world.note_changed_files()
        expected_codes = {ExitCode.OK, ExitCode.DRIFT}
        ready_nodes = [node for node in self.world.nodes if node["status"] == "ready"]
        if not any(node["online"] and not node["pending_deletion"] for node in ready_nodes):
            expected_codes.add(ExitCode.NODES)
        assert result.code in expected_codes, result.out + result.err
        assert_all_views_agree(cloud.env.session, cloud.environment_id)
        self.world.assert_keys_are_true(has_read_files=command != "status")
        if command != "status":
            self.world.assert_files_are_true()

    def pick_node(self, index: int) -> JSONObject:
        return self.world.nodes[index % len(self.world.nodes)]

    # Operators

    @rule(override=OVERRIDES, command=CHECKS)
    def set_override(self, override: str, command: str | None) -> None:
        cloud, value = self.world.cloud, next(self.numbers)
        for values in self.world.settled.values():
            values.pop("extra" if override.startswith("raw ") else override, None)
        if override.startswith("raw "):
            cloud.put_overrides(None, override.removeprefix("raw "), {"extra": value})
        else:
            cloud.env.overrides.set(override, value, all_nodes=True, new_key=True, change_type=True)
        self.check(command)

    @rule(command=CHECKS)
    def clear_overrides(self, command: str | None) -> None:
        assert self.world.cloud.cli("override", "clear", "--yes").code == 0
        self.world.settled.clear()
        self.check(command)

    # Fuel

    @rule(force=st.booleans(), stop_at=STOPS, command=CHECKS)
    def deploy(self, force: bool, stop_at: str | None, command: str | None) -> None:
        for node in self.world.nodes:
            node["online"] = True
        self.world.deploy(force=force, stop_at=stop_at)
        self.check(command)

    @precondition(lambda self: all(node["online"] for node in self.world.nodes))
    @rule(task=st.sampled_from(["upload_configuration", "globals", "create_resources"]), command=CHECKS)
    def fail_deployment(self, task: str, command: str | None) -> None:
        self.world.deploy(fail_at=task)
        self.check(command)

    @rule(deploys=st.booleans(), stop_at=STOPS, command=CHECKS)
    def reset(self, deploys: bool, stop_at: str | None, command: str | None) -> None:
        self.world.reset()
        if deploys:
            self.deploy(False, stop_at, None)
        self.check(command)

    @rule(index=INDEXES, status=st.sampled_from(["provisioned", "provisioned", "error", "discover"]), command=CHECKS)
    def reinstall_node(self, index: int, status: str, command: str | None) -> None:
        self.world.provision([self.pick_node(index)], status)
        self.check(command)

    @precondition(lambda self: len(self.world.nodes) < MAX_NODES)
    @rule(deploys=st.booleans(), stop_at=STOPS, command=CHECKS)
    def add_node(self, deploys: bool, stop_at: str | None, command: str | None) -> None:
        self.world.add_node()
        if deploys:
            self.deploy(False, stop_at, None)
        self.check(command)

    @precondition(lambda self: len(self.world.nodes) > 2)
    @rule(command=CHECKS)
    def delete_node(self, command: str | None) -> None:
        # Nailgun never uses an ID again, so the node with the highest ID stays.
        node = self.world.nodes[-2]
        node["pending_deletion"] = True
        self.check(command)
        self.world.delete_node(node)
        self.check(command)

    @rule(index=INDEXES, command=CHECKS)
    def switch_power(self, index: int, command: str | None) -> None:
        node = self.pick_node(index)
        node["online"] = not node["online"]
        self.check(command)

    @rule(deploys=st.booleans(), command=CHECKS)
    def switch_plugin(self, deploys: bool, command: str | None) -> None:
        self.world.fuel.nailgun.set_plugin(is_enabled=bool(self.world.fuel.engine.disabled))
        if deploys:
            self.deploy(False, None, None)
        self.check(command)


@pytest.mark.parametrize(
    ("examples", "derandomize"),
    [pytest.param(3, True, id="short"), pytest.param(60, False, id="long", marks=pytest.mark.long)],
)
def test_status_is_true_in_every_history(tmp_path: Path, examples: int, derandomize: bool) -> None:
    run_slow_machine(lambda: LifeCycleMachine(tmp_path), examples=examples, steps=12, derandomize=derandomize)
