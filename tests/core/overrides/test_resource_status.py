"""Tenants and operators read one status, which follows its causes in both directions."""

from collections.abc import Callable
from contextlib import closing
from functools import partial
from typing import Any
from unittest import mock

import pytest

from configdb_sync.api.status import decide_statuses
from configdb_sync.api.wiring.runs import record_failed_start
from configdb_sync.basics.common.stages import Stage
from configdb_sync.errors import BusError, NodeError
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.tenants.status import Status
from tests.support.cloud import Cloud
from tests.support.statuses import assert_all_views_agree, assert_status_was_pushed, open_endpoints
from tests.tenants.support import create_change_info

pytestmark = pytest.mark.slow

WAITING = ("BUILD", "node 2: changes are waiting for a sync")
IN_SYNC = {"astute": ("ACTIVE", ""), "globals": ("ACTIVE", "")}


@pytest.fixture
def server() -> str:
    return "sqlite"


@pytest.fixture
def cloud(cloud: Cloud) -> Cloud:
    """Tenant ``blue`` owns ``globals``, and tenant ``admin`` owns the others. tuning-box cannot move data."""
    for node_id in (1, 2):
        cloud.write(node_id, "globals", {"verbose": False})
    cloud.sync()
    assert cloud.cli("tenant", "create", "blue").code == 0
    assert cloud.is_tuning_box or move(cloud, "admin", "blue", "globals") == 0
    return cloud


def move(cloud: Cloud, owner: str, destination: str, source: str) -> int:
    return cloud.cli("tenant", "move", owner, destination, "--env", cloud.environment_id, "-r", source).code


def read_statuses(cloud: Cloud) -> dict[str, tuple[str, str]]:
    assert_status_was_pushed(cloud.env.session, cloud.environment_id)
    return assert_all_views_agree(cloud.env.session, cloud.environment_id)


@pytest.mark.sample("watch-sync", "sync-watch")
@pytest.mark.parametrize("finder", ["watch", "sync"])
@pytest.mark.parametrize("checker", ["watch", "sync"])
def test_broken_file_is_an_error_until_it_is_seen_repaired(cloud: Cloud, finder: str, checker: str) -> None:
    cloud.path(2).write_text("workers: [")
    cloud.cli(finder)
    statuses = read_statuses(cloud)
    assert statuses["astute"][0] == "ERROR"
    assert statuses["astute"][1].startswith("node 2: file astute.yaml: line")
    assert statuses["globals"] == ("ERROR", "node 2: cannot be synced"), "another tenant must not read the message"
    cloud.rewrite(2)
    cloud.cli(checker)
    assert read_statuses(cloud) == IN_SYNC


@pytest.mark.parametrize("source", ["astute", "globals"])
def test_repair_ends_the_error_although_the_node_needs_a_sync_or_another_repair(cloud: Cloud, source: str) -> None:
    cloud.write(2, "plugins/extra", {"answer": 42})
    cloud.sync()
    original_text = cloud.path(2, source).read_text()
    for name in (source, "plugins/extra"):
        cloud.path(2, name).write_text("workers: [")
    cloud.cli("sync")
    cloud.path(2, source).write_text(original_text)
    cloud.env.overrides.set("workers", 4, node=2)
    cloud.cli("watch")
    statuses = read_statuses(cloud)
    assert statuses.pop("plugins/extra")[0] == "ERROR"
    assert statuses == IN_SYNC | {"astute": WAITING}


def test_failed_write_is_an_error_for_as_long_as_it_is_needed(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=2)
    with mock.patch.object(DirectoryNodes, "write", side_effect=NodeError("read-only file system")):
        cloud.cli("sync")
    cloud.cli("watch")
    assert read_statuses(cloud)["astute"][0] == "ERROR"
    cloud.env.overrides.unset("workers", node=2)
    cloud.cli("watch")
    assert read_statuses(cloud) == IN_SYNC


def write_as_another_tool(cloud: Cloud, node_id: int, overrides: dict[str, Any]) -> None:
    cloud.put_overrides(node_id, "astute", overrides)
    cloud.cli("status")


CHANGES: dict[str, Callable[[Cloud], object]] = {
    "rule": lambda cloud: cloud.env.overrides.set("workers", 4, node=2),
    "raw override": lambda cloud: cloud.cli("config", "override", "-r", "astute", "--node", 2, "--set", "workers=4"),
    "write by another tool": lambda cloud: write_as_another_tool(cloud, 2, {"workers": 4}),
}


@pytest.mark.sample("rule-sqlite", "raw override-tuning-box", "write by another tool-tuning-box")
@pytest.mark.parametrize("server", ["sqlite", "tuning-box"])
@pytest.mark.parametrize("change", CHANGES)
def test_change_in_configdb_is_build_until_the_sync(cloud: Cloud, change: str) -> None:
    result = CHANGES[change](cloud)
    assert read_statuses(cloud) == IN_SYNC | {"astute": WAITING}, result
    cloud.sync()
    assert read_statuses(cloud)["astute"][0] == "ACTIVE"


@pytest.mark.sample("astute-new", "astute-workers")
@pytest.mark.parametrize(
    ("source", "key"), [("astute", "new"), ("astute", "workers"), ("plugins/extra", "new"), ("override/node", "new")]
)
def test_inherited_value_gives_the_status_that_the_watcher_would_find(cloud: Cloud, source: str, key: str) -> None:
    cloud.write(2, "plugins/extra", {"answer": 42})
    cloud.sync()
    assert cloud.cli("config", "set", "-r", source, "--key", key, "--new-key", "--type", "int", "-v", 9).code == 0
    predicted = read_statuses(cloud)
    cloud.cli("watch")
    assert read_statuses(cloud) == predicted
    cloud.sync()
    assert {status for status, _ in read_statuses(cloud).values()} == {"ACTIVE"}


def test_withdrawn_override_ends_build_although_the_watcher_has_seen_it(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=2)
    cloud.cli("watch")
    cloud.env.overrides.unset("workers", node=2)
    assert read_statuses(cloud) == IN_SYNC


def test_edited_and_expired_overrides_are_build(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=2, duration="1h")
    cloud.sync()
    assert read_statuses(cloud) == IN_SYNC | {
        "astute": ("ACTIVE", "node 2: changes are synced but may not be deployed")
    }
    cloud.edit(2, "astute", "workers: 4", "workers: 5")
    cloud.cli("watch")
    status, details = read_statuses(cloud)["astute"]
    assert (status, "node 2: a file was edited" in details) == ("BUILD", True)
    cloud.sync()
    cloud.clock.sleep(7200)
    cloud.cli("watch")
    assert read_statuses(cloud)["astute"] == WAITING


@pytest.mark.parametrize(
    ("later_rule", "status"),
    [
        pytest.param(None, Status.BUILD, id="expired"),
        pytest.param({"all_nodes": True, "duration": "3h"}, Status.ACTIVE, id="extended"),
        pytest.param({"all_nodes": True}, Status.ACTIVE, id="made permanent"),
        pytest.param({"node": [1, 2]}, Status.ACTIVE, id="hidden"),
    ],
)
def test_expiry_changes_the_status_without_a_command(
    cloud: Cloud, later_rule: dict[str, Any] | None, status: Status
) -> None:
    cloud.env.overrides.set("workers", 4, all_nodes=True, duration="1h")
    cloud.sync()
    cloud.sync()  # This sync skips the unchanged nodes.
    if later_rule:
        cloud.env.overrides.set("workers", 4, **later_rule)
    with closing(cloud.env.session.open_database()) as database:
        history = StatusHistory(database, cloud.clock)
        poll = partial(decide_statuses, cloud.env.session, history, cloud.environment_id)
        assert poll()["astute"][0] is Status.ACTIVE
        cloud.clock.sleep(7200)
        predicted = poll()
        assert (predicted["astute"][0], predicted["globals"][0]) == (status, Status.ACTIVE)
        cloud.cli("watch")
        assert poll() == predicted
        cloud.sync()
        assert poll()["astute"][0] is Status.ACTIVE


@pytest.mark.sample("new value-", "new value-sync", "Fuel's value-watch", "Fuel's value-sync watch")
@pytest.mark.parametrize("commands", ["", "watch", "sync", "sync watch"])
@pytest.mark.parametrize("value", [True, False], ids=["new value", "Fuel's value"])
def test_expiry_is_build_only_if_the_rule_changed_a_value(cloud: Cloud, commands: str, value: bool) -> None:
    cloud.env.overrides.set("verbose", value, node=2, duration="1h")
    for command in commands.split():
        cloud.cli(command)
    cloud.clock.sleep(7200)
    status, _ = assert_all_views_agree(cloud.env.session, cloud.environment_id)["globals"]
    assert status == ("BUILD" if value else "ACTIVE")


def test_list_of_tenants_shows_an_expiry(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=2, duration="1h")
    cloud.sync()
    cloud.clock.sleep(7200)
    with open_endpoints(cloud.env.session) as (admin, _, _):
        assert [tenant["status"] for tenant in admin.get("/v1.0").get_json()["tenants"]] == ["BUILD", "ACTIVE"]


def test_waiting_change_can_be_moved_and_takes_its_details_along(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=2)
    assert "waiting" in cloud.cli("tenant", "show", "admin").out
    assert "in progress" not in cloud.cli("tenant", "move", "admin", "blue", "--dry-run").err
    assert move(cloud, "admin", "blue", "astute") == 0
    assert "waiting" not in cloud.cli("tenant", "show", "admin").out
    assert cloud.cli("tenant", "move", "blue", "admin").code == 0
    assert "astute" not in cloud.cli("tenant", "show", "blue").out
    assert read_statuses(cloud)["astute"] == WAITING


def test_node_that_a_sync_did_not_find_is_mentioned(cloud: Cloud) -> None:
    hidden = (cloud.root / "node-2").rename(cloud.root.with_name("hidden"))
    cloud.sync()
    cloud.sync(node=1)
    assert set(read_statuses(cloud).values()) == {("ACTIVE", "node 2: could not be checked")}
    hidden.rename(cloud.root / "node-2")
    cloud.cli("watch")
    assert read_statuses(cloud) == IN_SYNC


@pytest.mark.parametrize(
    ("steps", "status"),
    [
        ("set leave", "BUILD"),
        ("leave set", "BUILD"),
        ("leave set sync", "BUILD"),
        ("set leave unset", "ACTIVE"),
        ("set sync leave", "ACTIVE"),
        ("set sync leave unset", "BUILD"),
        ("set sync leave expire", "BUILD"),
        ("set sync leave recount expire", "BUILD"),
    ],
)
def test_change_waits_for_a_node_that_a_sync_did_not_find(cloud: Cloud, steps: str, status: str) -> None:
    directory, hidden = cloud.root / "node-2", cloud.root.with_name("hidden")
    actions: dict[str, Callable[[], object]] = {
        "set": lambda: cloud.env.overrides.set("workers", 4, node=2, duration="1h"),
        "unset": lambda: cloud.env.overrides.unset("workers", node=2),
        "expire": lambda: cloud.clock.sleep(7200),
        "sync": cloud.sync,
        "leave": lambda: (directory.rename(hidden), cloud.sync()),
        "recount": lambda: write_as_another_tool(cloud, node_id=1, overrides={}),
    }
    for step in steps.split():
        actions[step]()
    statuses = assert_all_views_agree(cloud.env.session, cloud.environment_id)
    assert (statuses["astute"][0], statuses["globals"][0]) == (status, "ACTIVE")
    hidden.rename(directory)
    cloud.sync()
    assert read_statuses(cloud)["astute"][0] == "ACTIVE"


def test_forgetting_a_node_ends_the_wait_for_it(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, all_nodes=True)
    (cloud.root / "node-2").rename(cloud.root.with_name("hidden"))
    cloud.sync()
    assert cloud.cli("node", "forget", "--delete").code == 0
    assert read_statuses(cloud)["astute"][0] == "ACTIVE"


def test_operator_sees_the_failure_of_a_deleted_owners_data(cloud: Cloud) -> None:
    assert cloud.cli("tenant", "delete", "blue").code == 0
    cloud.path(2, "globals").write_text("debug: [")
    cloud.cli("sync")
    with open_endpoints(cloud.env.session) as (admin, _, _):
        (environment,) = admin.get("/environments").get_json()["environments"]
        assert (environment["status"], "globals" in environment["status_details"]) == ("ERROR", True)
    assert read_statuses(cloud) == {"astute": ("ACTIVE", "")}


def test_new_node_and_new_file_are_build(cloud: Cloud) -> None:
    cloud.add_node(3)
    cloud.cli("watch")
    assert read_statuses(cloud)["astute"] == ("BUILD", "node 3: changes are waiting for a sync")
    cloud.sync()
    cloud.write(2, "plugins/new", {"answer": 42})
    cloud.cli("watch")
    assert {name: status for name, (status, _) in read_statuses(cloud).items()} == {
        "astute": "BUILD",
        "globals": "ACTIVE",
    }


def test_stage_that_could_not_start_is_an_error_until_the_files_are_checked(cloud: Cloud) -> None:
    with pytest.raises(BusError), record_failed_start(cloud.env.session, cloud.environment_id, Stage.PRE):
        raise BusError("the broker is down")
    assert {status for status, _ in read_statuses(cloud).values()} == {"ERROR"}
    cloud.clock.sleep(60)
    cloud.cli("watch")
    status, details = read_statuses(cloud)["astute"]
    assert (status, details.endswith("ended with NODES")) == ("ACTIVE", True)


def test_commands_show_another_drivers_verdict_until_a_sync(cloud: Cloud) -> None:
    with closing(cloud.env.session.open_registry()) as registry:
        registry.set_status(create_change_info(), cloud.environment_id, {"astute": (Status.ERROR, "cables are pulled")})
    cloud.env.overrides.set("workers", 4, node=2)
    assert "cables are pulled" in cloud.cli("status").err
    cloud.sync()
    assert read_statuses(cloud)["astute"][0] == "ACTIVE"


@pytest.mark.parametrize("finder", ["watch", "sync"])
def test_withheld_change_is_an_error_until_it_is_approved_and_synced(cloud: Cloud, finder: str) -> None:
    cloud.write(2, "globals", {"replaces_all_keys": True})
    cloud.cli(finder)
    withheld = ("ERROR", "node 2: changes are withheld until an operator has approved and synced them")
    assert read_statuses(cloud) == IN_SYNC | {"globals": withheld}
    assert cloud.cli("approve", cloud.env.plan().unsafe_digest).code == 0
    cloud.cli("watch", "--apply")  # The watcher never uploads a node's changes, so a person must still sync.
    assert read_statuses(cloud)["globals"] == withheld
    cloud.sync()
    assert read_statuses(cloud) == IN_SYNC


def test_restored_backup_keeps_waiting_changes_and_says_that_the_nodes_are_unchecked(cloud: Cloud) -> None:
    backup, session = cloud.root.with_name("backup.tar.gz"), cloud.env.session
    cloud.env.overrides.set("workers", 4, node=2)
    assert cloud.cli("admin", "backup", backup).code == 0
    assert cloud.cli("admin", "restore", backup, "--replace").code == 0
    assert "BUILD" in cloud.cli("tenant", "show", "admin").out
    statuses = assert_all_views_agree(session, cloud.environment_id)
    assert statuses["globals"] == ("ACTIVE", "nodes 1, 2: could not be checked")
    cloud.cli("watch")
    assert read_statuses(cloud) == IN_SYNC | {"astute": WAITING}


def test_dump_that_replaces_data_is_build_until_the_files_are_compared(cloud: Cloud) -> None:
    directory = cloud.root.with_name("dump")
    assert cloud.cli("admin", "dump", directory).code == 0
    assert cloud.cli("admin", "load", directory, "--replace").code == 0
    assert read_statuses(cloud) == IN_SYNC
    cloud.env.overrides.set("workers", 4, node=2)
    cloud.sync()
    assert cloud.cli("admin", "load", directory, "--replace").code == 0
    assert {name: status for name, (status, _) in read_statuses(cloud).items()} == {
        "astute": "BUILD",
        "globals": "ACTIVE",
    }
    cloud.sync()
    assert read_statuses(cloud) == IN_SYNC


def test_sync_ends_build_for_a_file_that_is_no_longer_needed(cloud: Cloud) -> None:
    cloud.cli("config", "set", "-r", "override/node", "--key", "new", "--new-key", "--type", "int", "-v", 9)
    assert cloud.cli("history", "undo", "last").code == 0
    cloud.sync()
    assert read_statuses(cloud) == IN_SYNC
