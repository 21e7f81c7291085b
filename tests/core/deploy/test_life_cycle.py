"""The status ends with what it describes. ``test_life_cycle_machine.py`` combines these transitions at random."""

from typing import Any

import pytest

from tests.core.deploy.conftest import FuelCloud, Interrupter
from tests.core.deploy.life_cycle import LifeCycle
from tests.support.statuses import assert_all_views_agree, open_endpoints

pytestmark = pytest.mark.slow

ERASED = "erased or new, and waiting for a deployment"


@pytest.fixture
def node_count() -> int:
    return 2


@pytest.fixture
def world(fuel: FuelCloud) -> LifeCycle:
    """Two nodes with a deployed rule. Node 2 also has a file that an operator added."""
    world = LifeCycle(fuel)
    world.add_file_by_hand(2)
    fuel.env.overrides.set("workers", 9, all_nodes=True)
    fuel.cloud.sync()
    world.deploy(force=True)
    fuel.nailgun.notifications.clear()
    return world


def read_status(world: LifeCycle) -> dict[str, Any]:
    (environment,) = world.cloud.cli("status", "-f", "json").json["environments"]
    return dict(environment)


def count_keys(world: LifeCycle) -> tuple[int | None, ...] | None:
    """Return the numbers of pending, synced and deployed keys."""
    counts = read_status(world)["overridden_keys"]
    return counts and (counts["pending"], counts["synced"], counts["deployed"])


@pytest.mark.parametrize("source", ["globals", "override/node"])
def test_new_node_deploys_the_only_override_although_its_file_is_written_late(fuel: FuelCloud, source: str) -> None:
    world = LifeCycle(fuel)
    fuel.cloud.put_overrides(None, source, {"extra": 1})
    node_id = world.add_node()
    world.deploy()
    assert world.last_read[node_id]["extra"] == 1
    assert fuel.list_remaining() == ["1", "2"]

    world.fuel.nailgun.set_plugin(is_enabled=False)
    world.deploy()
    assert count_keys(world) == ((0, 3, 0) if source == "globals" else (0, 2, 1))


@pytest.mark.parametrize("value", [{"default_log_levels.amqp": "INFO"}, {"default_log_levels": {"amqp": "INFO"}}])
def test_new_node_deploys_the_other_names_of_a_key(fuel: FuelCloud, value: dict[str, Any]) -> None:
    world = LifeCycle(fuel)
    compute_globals = fuel.engine.actions["globals"]

    def add_log_levels(node_id: str) -> None:
        compute_globals(node_id)
        if node_id != "master":
            levels = {name: {"amqp": "WARN"} for name in ("default_log_levels", "nova::logging::default_log_levels")}
            fuel.cloud.write(int(node_id), "globals", fuel.cloud.read(int(node_id), "globals") | levels)

    fuel.engine.actions["globals"] = add_log_levels
    world.deploy(force=True)
    fuel.env.overrides.set_many(value, all_nodes=True)
    node_id = world.add_node()
    world.deploy()
    assert fuel.cloud.read(node_id, "globals")["nova::logging::default_log_levels"] == {"amqp": "INFO"}
    assert fuel.list_remaining() == ["1", "2"]
    assert fuel.cloud.cli("watch").out.count("is synced but not deployed") == 1
    fuel.env.overrides.clear()
    fuel.cloud.sync()
    assert fuel.cloud.cli("override", "list").out.count("default_log_levels") == 1


@pytest.mark.sample("status", "watch")
@pytest.mark.parametrize("command", ["status", "watch", "sync", "override list"])
def test_reset_leaves_no_status_until_the_next_deployment(world: LifeCycle, command: str) -> None:
    cloud = world.cloud
    cloud.path(1, "globals").write_text("debug: [")
    cloud.env.overrides.set("debug", True, all_nodes=True)
    cloud.cli("watch")
    world.reset()
    assert cloud.cli(*command.split()).code == 0
    assert cloud.cli("override", "list").out.count("missing") == 2
    assert assert_all_views_agree(cloud.env.session, cloud.environment_id) == {}
    status = read_status(world)
    assert (status["status"], status["nodes"]["count"], status["finding_count"]) == (None, 0, 0)
    assert (f"nodes 1, 2: {ERASED}" in status["status_details"], status["overridden_keys"]) == (True, None)
    assert cloud.cli("status").err == f"Environment 5: nodes 1, 2: {ERASED}.\n"

    cloud.env.overrides.set("workers", 10, role="compute")
    world.deploy()
    assert (read_status(world)["status"], count_keys(world), world.last_read[2]["workers"]) == ("ACTIVE", (0, 0, 4), 10)
    assert cloud.cli("watch").out == "environment 5: no findings\n"


@pytest.mark.parametrize("command", ["watch", "sync"])
def test_reset_removes_an_expired_override(world: LifeCycle, command: str) -> None:
    world.cloud.env.overrides.set("debug", True, all_nodes=True, duration="1h")
    world.cloud.sync()
    world.cloud.clock.advance(3600)
    assert "override-expired" in world.cloud.cli("watch").out
    world.reset()
    world.cloud.cli(command)
    assert read_status(world)["finding_count"] == 0


def test_status_forgets_the_rollout_that_a_reset_has_ended(world: LifeCycle) -> None:
    world.cloud.env.overrides.set("workers", 10, all_nodes=True)
    with pytest.raises(KeyboardInterrupt):
        world.cloud.env.deploy(listener=Interrupter())
    world.fuel.engine.advance()
    assert read_status(world)["status"] == "ERROR"
    world.reset()
    assert (read_status(world)["status"], "deploy`" in world.cloud.cli("status").err) == (None, False)


@pytest.mark.sample("9.2-upload_configuration-watch", "9.2-pre-*", "newton-globals-watch")
@pytest.mark.parametrize("command", ["status", "watch"])
@pytest.mark.parametrize("stop_at", ["upload_configuration", "pre", "globals"])
@pytest.mark.parametrize("release", ["9.2", "newton"])
def test_node_that_was_stopped_before_globals_has_no_findings(world: LifeCycle, stop_at: str, command: str) -> None:
    world.reset()
    world.deploy(stop_at=stop_at)
    world.cloud.cli(command)
    assert read_status(world)["status"] is None
    # A run of selected tasks makes the environment operational, although its nodes still lack their files.
    world.fuel.nailgun.cluster["status"] = "operational" if stop_at == "globals" else "stopped"
    assert world.cloud.cli("watch").out == f"environment 5: no findings (nodes 1, 2: {ERASED})\n"
    assert (world.cloud.sync().uploads, world.fuel.nailgun.notifications) == (0, [])
    assert not world.cloud.env.deploy().transactions
    assert not world.cloud.path(1, "globals").exists()

    world.deploy()
    assert (count_keys(world), read_status(world)["nodes"]["edited"]) == ((0, 0, 2), [])


def test_files_that_a_reset_has_erased_are_not_edits(world: LifeCycle) -> None:
    world.reset()
    world.deploy(stop_at="main")
    for command in ("watch", "watch", "sync", "watch"):
        assert "drifted" not in world.cloud.cli(command).out
        world.assert_files_are_true()
    status = read_status(world)
    assert (status["status"], status["nodes"]["count"]) == ("ACTIVE", 2)


@pytest.mark.parametrize("status", ["provisioned", "error"])
def test_reinstalled_node_is_named_but_not_counted(world: LifeCycle, status: str) -> None:
    world.provision(world.nodes[1:], status)
    assert (read_status(world)["status"], count_keys(world)) == ("ACTIVE", (0, 0, 1))
    assert world.cloud.cli("status").err == f"Environment 5: node 2: {ERASED}.\n"


def test_environment_without_nodes_says_why_it_has_no_status(world: LifeCycle) -> None:
    for node in list(world.nodes):
        world.delete_node(node)
    assert "all nodes have been removed" in world.cloud.cli("status").err
    assert read_status(world)["status"] is None


def test_disabled_plugin_is_an_error_until_it_is_enabled(world: LifeCycle) -> None:
    cloud = world.cloud
    world.fuel.nailgun.set_plugin(is_enabled=False)
    assert (read_status(world)["status"], count_keys(world)) == ("ERROR", (0, 0, 2))
    world.deploy()
    notes = cloud.cli("status").err
    assert ("the plugin is disabled" in notes, "configdb-sync deploy" in notes) == (True, False)
    assert count_keys(world) == (0, 2, 0)
    assert "plugin-disabled" in cloud.cli("watch").out

    world.fuel.nailgun.set_plugin(is_enabled=True)
    world.deploy()
    with open_endpoints(cloud.env.session) as (admin, _, _):
        assert admin.get("/environments").get_json()["environments"][0]["status"] == "ACTIVE"
    world.fuel.deploy()
    assert count_keys(world) == (0, 0, 2)


@pytest.mark.parametrize("command", ["watch", "sync"])
@pytest.mark.parametrize("stop_at", [None, "upload_configuration", "globals", "create_resources"])
def test_commands_agree_on_which_nodes_are_erased_while_the_plugin_is_disabled(
    world: LifeCycle, command: str, stop_at: str | None
) -> None:
    world.fuel.nailgun.set_plugin(is_enabled=False)
    assert read_status(world)["status"] == "ERROR"
    world.reset()
    if stop_at:
        world.deploy(stop_at=stop_at)
    world.cloud.cli(command)
    assert_all_views_agree(world.cloud.env.session, world.cloud.environment_id)
    world.assert_files_are_true()


def test_removal_cannot_be_deployed_while_the_plugin_is_disabled(world: LifeCycle) -> None:
    world.fuel.nailgun.set_plugin(is_enabled=False)
    assert world.cloud.cli("override", "clear", "--yes", "--sync").code == 0
    notes = world.cloud.cli("status").err
    assert ("the plugin is disabled" in notes, "configdb-sync deploy" in notes) == (True, False)


def test_disabled_plugin_is_harmless_without_overrides(fuel: FuelCloud) -> None:
    fuel.nailgun.set_plugin(is_enabled=False)
    assert fuel.cloud.cli("watch").code == 0


def test_tasks_that_run_without_the_stages_undeploy_only_the_keys_in_their_files(world: LifeCycle) -> None:
    world.fuel.run_by_hand("2", "globals", force=True)
    assert count_keys(world) == (0, 0, 2)
    world.fuel.run_by_hand("2", "upload_configuration", force=True)
    assert count_keys(world) == (0, 1, 1)


def test_deployment_that_never_started_on_a_node_leaves_its_keys_deployed(world: LifeCycle) -> None:
    world.deploy(stop_at="upload_configuration")
    world.deploy()
    assert "2" not in world.fuel.list_remaining()


@pytest.mark.parametrize(("task", "counts"), [("globals", (0, 0, 4)), ("create_resources", (0, 1, 3))])
def test_restored_override_is_still_deployed_unless_a_service_may_have_missed_it(
    world: LifeCycle, task: str, counts: tuple[int, ...]
) -> None:
    world.cloud.env.overrides.set("verbose", True, all_nodes=True)
    world.deploy(force=True)
    world.deploy(fail_at=task)
    world.cloud.rewrite(1, "globals")
    world.cloud.cli("watch", "--apply")
    assert (world.look_up(1)["verbose"], count_keys(world)) == (True, counts)


def test_removal_of_an_override_that_fuel_has_wiped_is_not_deployed(fuel: FuelCloud) -> None:
    world = LifeCycle(fuel)
    fuel.env.overrides.set("verbose", True, node=2)
    world.deploy(force=True)
    world.deploy(stop_at="main")
    fuel.env.overrides.unset("verbose", node=2)
    fuel.cloud.cli("watch")
    assert count_keys(world) == (0, 1, None)


def test_operator_is_told_about_nodes_that_could_not_be_checked(world: LifeCycle) -> None:
    world.nodes[1]["online"] = False
    for arguments in (["watch"], ["watch", "--last"]):
        assert world.cloud.cli(*arguments).out == "environment 5: no findings (node 2: could not be checked)\n"
    assert world.cloud.cli("status").err == "Environment 5: node 2: could not be checked.\n"
