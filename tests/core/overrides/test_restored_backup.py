"""After a restore, a node keeps the overrides that are newer than the backup until the operator chooses."""

from collections.abc import Callable
from typing import Any

import pytest

from configdb_sync.api import REMOVE
from configdb_sync.basics.common.stages import Stage
from tests.support.cloud import Cloud
from tests.support.statuses import assert_all_views_agree

PASSWORD, OPTION = "nova.db_password", "nova.conf:DEFAULT/quota_instances"
SOURCES = ("astute", "globals", "override/node")


@pytest.fixture
def server() -> str:
    return "sqlite"


def back_up_and_restore(cloud: Cloud, change: Callable[[], object]) -> None:
    path = cloud.root.with_name("backup.tgz")
    assert cloud.cli("admin", "backup", path).code == 0
    change()
    cloud.sync()
    assert cloud.cli("admin", "restore", path, "--replace").code == 0


def rotate(cloud: Cloud) -> None:
    cloud.env.overrides.set(PASSWORD, "monday", all_nodes=True)
    cloud.sync()
    back_up_and_restore(cloud, lambda: cloud.env.overrides.set(PASSWORD, "tuesday", all_nodes=True))


def deploy(cloud: Cloud, *node_ids: int) -> None:
    """Rewrite Fuel's files before the stages, as a deployment does."""
    for node_id in node_ids:
        cloud.rewrite(node_id)
    for stage in Stage:
        assert cloud.cli("sync", "--stage", stage.value).code == 0
        if stage is Stage.PRE:
            for node_id in (node_id for node_id in node_ids if cloud.path(node_id, "globals").exists()):
                cloud.write(node_id, "globals", {"verbose": False, "nova": cloud.read(node_id)["nova"]})


def read_files(cloud: Cloud) -> dict[tuple[int, str], Any]:
    return {(node_id, source): cloud.read(node_id, source) for node_id in (1, 2) for source in SOURCES}


def read_passwords(cloud: Cloud, *node_ids: int) -> set[str]:
    return {nova["db_password"] for nova in cloud.read_key("nova", node_ids or (1, 2))}


def test_a_rotated_password_survives_a_restore_and_the_next_deployment(cloud: Cloud) -> None:
    rotate(cloud)
    content = cloud.path(2).read_bytes()
    result = cloud.cli("sync")
    assert (result.code, "differ from the restored backup" in result.out, "tuesday" in result.out) == (3, True, False)
    assert cloud.path(2).read_bytes() == content
    deploy(cloud, 1, 2)
    assert read_passwords(cloud) == {"tuesday"}
    assert cloud.read_effective(2)["nova"]["db_password"] == "tuesday"
    status, details = assert_all_views_agree(cloud.env.session, cloud.environment_id)["astute"]
    assert (status, "restored backup" in details) == ("ERROR", True)


def test_accepting_the_nodes_values_announces_the_rules(cloud: Cloud) -> None:
    rotate(cloud)
    for command in ("plan", "sync"):
        output = cloud.cli(command, "--accept-node").out
        assert f"changes the rules to keep the node's value of {PASSWORD}" in output
        assert "tuesday" not in output
    assert "changes the rules" not in cloud.cli("sync", "--accept-node").out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "password"),
    [
        (("sync", "--accept-node"), "tuesday"),
        (("sync", "--accept-configdb"), "monday"),
        (("override", "set", "--all", "--from-file", f"{PASSWORD}=-"), "tuesday"),
        (("override", "set", "--all", "--from-file", f"{PASSWORD}=-"), "friday"),
        (("override", "unset", "--all", PASSWORD), "old"),
    ],
)
def test_the_operators_choice_reaches_new_nodes_too(cloud: Cloud, command: tuple[str, ...], password: str) -> None:
    rotate(cloud)
    cloud.cli("sync")
    assert cloud.cli(*command, stdin=password).code == 0
    cloud.sync()
    assert read_passwords(cloud) == {password}
    cloud.add_node(3)
    deploy(cloud, 1, 2, 3)
    assert read_passwords(cloud, 1, 2, 3) == {password}
    assert assert_all_views_agree(cloud.env.session, cloud.environment_id)["astute"][0] == "ACTIVE"
    cloud.env.overrides.set(PASSWORD, "saturday", all_nodes=True)
    cloud.sync()
    assert read_passwords(cloud, 1, 2, 3) == {"saturday"}


CHANGES: dict[str, Callable[[Any], object]] = {
    "changed": lambda rules: rules.set("workers", 9, all_nodes=True),
    "changed on one node": lambda rules: rules.set("workers", 9, node=2),
    "removed": lambda rules: rules.unset("workers", all_nodes=True),
    "added": lambda rules: rules.set(PASSWORD, "tuesday", role="compute"),
    "key removed": lambda rules: rules.set("nova.port", REMOVE, node=1),
    "new key": lambda rules: rules.set("extra", {"a": [1], "b": 2}, all_nodes=True, new_key=True),
    "new key removed": lambda rules: rules.unset("added", all_nodes=True),
    "option changed": lambda rules: rules.set(OPTION, 30, role="compute"),
    "option removed": lambda rules: rules.unset(OPTION, role="compute"),
    "option added": lambda rules: rules.set("nova.conf:neutron/password", "tuesday", role="compute"),
    "leaf of a mapping": lambda rules: rules.set("limits", {"a": 1, "b": 3}, all_nodes=True),
}


@pytest.mark.slow
@pytest.mark.sample("*-node-False", "changed-*", "removed-configdb-*", "option changed-configdb-*")
@pytest.mark.parametrize(("choice", "syncs_first"), [("node", True), ("node", False), ("configdb", False)])
@pytest.mark.parametrize("change", CHANGES)
def test_any_newer_override_is_kept_until_the_operator_chooses(
    cloud: Cloud, change: str, choice: str, syncs_first: bool
) -> None:
    rules = cloud.env.overrides
    rules.set_many({"workers": 4, "added": 1, "limits": {"a": 1, "b": 2}}, all_nodes=True, new_key=True)
    rules.set(OPTION, 20, role="compute")
    cloud.sync()
    files = {"configdb": read_files(cloud)}
    back_up_and_restore(cloud, lambda: CHANGES[change](rules))
    files["node"] = read_files(cloud)
    if syncs_first:
        assert cloud.cli("sync").code == 3
    assert read_files(cloud) == files["node"]
    deploy(cloud, 1, 2)
    assert read_files(cloud) == files["node"]
    result = cloud.cli("sync", f"--accept-{choice}")
    assert result.code == 0, result.out + result.err
    assert read_files(cloud) == files[choice]
    deploy(cloud, 1, 2)
    cloud.sync()
    assert read_files(cloud) == files[choice]


@pytest.mark.slow
@pytest.mark.sample("*-node*", "changed-configdb*")
@pytest.mark.parametrize("choice", ["node", "configdb"])
@pytest.mark.parametrize("change", ["changed", "removed", "added", "option changed", "new key", "leaf of a mapping"])
def test_new_and_unread_nodes_get_what_the_others_keep(cloud: Cloud, change: str, choice: str) -> None:
    def read_overrides(node_id: int) -> list[Any]:
        astute = cloud.read(node_id)
        return [*map(astute.get, ("workers", "nova", "extra", "limits")), cloud.read(node_id, "override/node")]

    rules, path = cloud.env.overrides, cloud.root.with_name("backup.tgz")
    cloud.add_node(3)
    rules.set_many({"workers": 4, "limits": {"a": 1, "b": 2}}, all_nodes=True, new_key=True)
    rules.set(OPTION, 20, role="compute")
    cloud.sync()
    expected = {"configdb": read_overrides(2)}
    assert cloud.cli("admin", "backup", path).code == 0
    CHANGES[change](rules)
    cloud.sync()
    expected["node"] = read_overrides(2)
    offline = (cloud.root / "node-3").rename(cloud.root.with_name("offline"))
    assert cloud.cli("admin", "restore", path, "--replace").code == 0
    offline.rename(cloud.root / "node-3")
    cloud.add_node(4)
    deploy(cloud, 1, 2, 3, 4)
    assert list(map(read_overrides, (2, 3, 4))) == [expected["node"]] * 3
    assert cloud.cli("sync", f"--accept-{choice}").code == 0
    deploy(cloud, 1, 2, 3, 4)
    assert list(map(read_overrides, (2, 3, 4))) == [expected[choice]] * 3


@pytest.mark.slow
def test_a_restore_writes_no_file_and_names_the_nodes_that_differ_or_cannot_be_read(cloud: Cloud) -> None:
    rules, path = cloud.env.overrides, cloud.root.with_name("backup.tgz")
    rules.set("workers", 4, all_nodes=True)
    assert cloud.cli("admin", "backup", path).code == 0
    rules.unset("workers", all_nodes=True)
    rules.set(PASSWORD, "tuesday", all_nodes=True)
    cloud.sync()
    cloud.path(1).write_text("a: [")
    content = cloud.path(2).read_bytes()
    result = cloud.cli("admin", "restore", path, "--replace")
    assert (result.code, cloud.path(2).read_bytes()) == (0, content)
    assert "node 2, file astute.yaml: the overrides of nova.db_password differ" in result.out
    assert "node 1, file astute.yaml" in result.out
    assert "before Fuel's next deployment" in result.out
    deploy(cloud, 1, 2)
    assert (read_passwords(cloud, 2), cloud.read_key("workers")) == ({"tuesday"}, [4, 4])


@pytest.mark.slow
def test_a_restore_names_a_missing_node(cloud: Cloud) -> None:
    backup = cloud.root.with_name("backup.tar.gz")
    assert cloud.cli("admin", "backup", backup).code == 0
    cloud.remove_node(2)
    result = cloud.cli("admin", "restore", backup, "--replace")
    assert "node 2: the node could not be read" in result.out + result.err
    assert "before Fuel's next deployment" in result.out + result.err


def test_a_deployment_right_after_the_restore_takes_the_password_from_globals(cloud: Cloud) -> None:
    for node_id in (1, 2):
        cloud.write(node_id, "globals", {"verbose": False, "nova": cloud.read(node_id)["nova"]})
    cloud.sync()
    rotate(cloud)
    deploy(cloud, 1, 2)
    assert read_passwords(cloud) == {cloud.read(2, "globals")["nova"]["db_password"]} == {"tuesday"}


@pytest.mark.slow
def test_the_nodes_values_can_be_accepted_in_the_first_sync(cloud: Cloud) -> None:
    rotate(cloud)
    assert cloud.cli("sync", "--accept-node").code == 0
    assert [(str(item.override.scope), item.override.value) for item in cloud.env.overrides.list()] == [
        ("all nodes", "tuesday")
    ]
    cloud.env.overrides.unset(PASSWORD, all_nodes=True)
    cloud.sync()
    assert read_passwords(cloud) == {"old"}


@pytest.mark.slow
def test_a_change_that_was_pending_in_the_backup_is_written(cloud: Cloud) -> None:
    rules = cloud.env.overrides
    rules.set(OPTION, 20, role="compute")
    cloud.sync()
    rules.set_many({"workers": 4, "nova.conf:DEFAULT/debug": True}, role="compute")
    rules.unset(OPTION, role="compute")
    path = cloud.root.with_name("backup.tgz")
    assert cloud.cli("admin", "backup", path).code == cloud.cli("admin", "restore", path, "--replace").code == 0
    cloud.sync()
    assert cloud.read_key("workers") == [2, 4]
    assert list(cloud.read(2, "override/node")["configuration"]["nova_config"]) == ["DEFAULT/debug"]


@pytest.mark.slow
def test_an_old_dump_in_place_of_a_lost_configdb_is_a_restore_too(cloud: Cloud) -> None:
    cloud.env.overrides.set(PASSWORD, "monday", all_nodes=True)
    cloud.sync()
    dump = cloud.root.with_name("dump")
    assert cloud.cli("admin", "dump", dump).code == 0
    cloud.env.overrides.set(PASSWORD, "tuesday", all_nodes=True)
    cloud.sync()
    cloud.settings["configdb_database"] = f"sqlite:///{dump}.sqlite"
    assert cloud.cli("admin", "load", dump).code == 0
    deploy(cloud, 1, 2)
    assert read_passwords(cloud) == {"tuesday"}


@pytest.mark.slow
def test_files_that_fuel_has_rewritten_do_not_dispute_a_rule(cloud: Cloud) -> None:
    cloud.write(2, "globals", {"pool": 20, "verbose": False})
    cloud.sync()
    cloud.env.overrides.set("pool", 40, node=2)
    cloud.sync()
    back_up_and_restore(cloud, lambda: None)
    cloud.rewrite(2, "globals")
    assert [cloud.cli("sync", "--stage", stage.value).code for stage in Stage] == [0, 0, 0]
    cloud.sync()
    assert cloud.read(2, "globals")["pool"] == 40


@pytest.mark.slow
def test_accepting_covers_a_node_that_the_backup_lacks_and_an_offline_node(cloud: Cloud) -> None:
    def change() -> None:
        cloud.add_node(3)
        cloud.env.overrides.set(PASSWORD, "tuesday", all_nodes=True)

    cloud.env.overrides.set(PASSWORD, "monday", all_nodes=True)
    cloud.sync()
    back_up_and_restore(cloud, change)
    offline = (cloud.root / "node-1").rename(cloud.root.with_name("offline"))
    assert cloud.cli("sync").code == 3
    result = cloud.cli("sync", "--accept-node")
    assert (result.code, "blocked" in result.out) == (0, False), result.out
    offline.rename(cloud.root / "node-1")
    cloud.sync()
    assert read_passwords(cloud, 1, 2, 3) == {"tuesday"}
    cloud.add_node(4)
    deploy(cloud, 1, 2, 3, 4)
    assert read_passwords(cloud, 1, 2, 3, 4) == {"tuesday"}


@pytest.mark.slow
def test_a_master_without_the_plugins_state_stops_the_deployment_until_it_is_restored(cloud: Cloud) -> None:
    """Fuel's own backup restores the enabled plugin, and nothing else of it."""
    for node_id in (1, 2):
        cloud.write(node_id, "globals", {"verbose": False, "nova": cloud.read(node_id)["nova"]})
    cloud.sync()
    cloud.env.overrides.set_many({PASSWORD: "monday", OPTION: 20, "workers": 5}, all_nodes=True)
    cloud.sync()
    files, path = read_files(cloud), cloud.root.with_name("backup.tgz")
    assert cloud.cli("admin", "backup", path).code == 0
    new_master = cloud.add_master()
    del new_master.settings["configdb_database"]
    for node_id in (1, 2):
        cloud.rewrite(node_id)
    result = new_master.cli("sync", "--stage", "pre", "--from", cloud.root)
    assert (result.code, "admin restore FILE --replace" in result.out) == (3, True)
    assert cloud.read(2, "globals") == files[2, "globals"]
    # Only the key that no other file has is in doubt.
    result = new_master.cli("admin", "restore", path, "--replace")
    assert "the overrides of workers differ" in result.out
    deploy(new_master, 1, 2)
    assert read_passwords(cloud) == {"monday"}
    assert new_master.cli("sync", "--accept-configdb").code == 0
    assert read_files(cloud) == files


@pytest.mark.slow
def test_a_master_without_any_backup_keeps_a_password_by_following_the_advice(cloud: Cloud) -> None:
    for node_id in (1, 2):
        cloud.write(node_id, "globals", {"verbose": False, "nova": cloud.read(node_id)["nova"]})
    cloud.sync()
    cloud.env.overrides.set(PASSWORD, "monday", all_nodes=True)
    cloud.sync()
    new_master = cloud.add_master()
    del new_master.settings["configdb_database"]
    for node_id in (1, 2):
        cloud.rewrite(node_id)
    advice = new_master.cli("sync", "--stage", "pre", "--from", cloud.root).out
    assert "--accept-node` and set the overrides again" in advice
    assert new_master.cli("sync", "--accept-node").code == 0
    new_master.env.overrides.set(PASSWORD, "monday", all_nodes=True)
    deploy(new_master, 1, 2)
    assert read_passwords(cloud) == {"monday"}
