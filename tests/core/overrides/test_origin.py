"""A sync tells its own writes, Fuel's and a person's apart, and asks where it cannot."""

import shutil
from collections.abc import Iterator
from typing import Any

import pytest
import yaml
from werkzeug import Response

from configdb_sync.api import Secret
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.sync.stages import StageResult, format_stage_log
from tests.core.overrides.commands import run_watch
from tests.core.overrides.interruptions import run_until_killed
from tests.support.cloud import Cloud
from tests.support.nailgun import Nailgun, create_nailgun, serve_in_process

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("server", ["sqlite"])]

KEY = "nova.db_password"
FILLER = dict.fromkeys("abcd", 0)


@pytest.fixture
def nailgun(cloud: Cloud) -> Iterator[Nailgun]:
    """The cloud's Nailgun, which has the nodes' present settings."""
    server = create_nailgun("9.0.1", cloud.environment_id, {1: ["controller"], 2: ["compute"]})
    server.deployment = [cloud.read(1), cloud.read(2)]
    with serve_in_process(server) as url:
        cloud.settings["nailgun"] = url
        yield server


def read_password(cloud: Cloud, source: str = "astute") -> Any:
    return cloud.read(2, source)["nova"]["db_password"]


def run_globals_task(cloud: Cloud) -> None:
    cloud.write(2, "globals", {**FILLER, "debug": False, "nova": cloud.read(2)["nova"]})


def deploy(cloud: Cloud, password: str) -> None:
    """Deploy node 2 with this password in Fuel."""
    cloud.rewrite(2, nova={"db_password": password, "port": 1})
    cloud.sync(stage=Stage.PRE)
    run_globals_task(cloud)
    cloud.sync(stage=Stage.MAIN)
    cloud.sync(stage=Stage.POST)


def lose_all_state(cloud: Cloud) -> None:
    cloud.close()
    shutil.rmtree(cloud.command_line.state)
    cloud.settings["configdb_database"] += ".new"


def count_data_requests(nailgun: Nailgun) -> int:
    return sum("deployment/defaults" in path for path, _ in nailgun.requests)


def test_retired_password_stays_out_of_globals_if_the_deployment_stops_early(cloud: Cloud) -> None:
    deploy(cloud, "retired")
    cloud.env.overrides.set(KEY, "new-secret", node=2)
    cloud.sync()
    cloud.rewrite(2, nova={"db_password": "new-secret", "port": 1})
    cloud.sync(stage=Stage.PRE)
    cloud.env.overrides.unset(KEY, node=2)
    cloud.sync()
    assert (read_password(cloud), read_password(cloud, "globals")) == ("new-secret", "new-secret")


def test_edit_that_damages_the_marker_is_still_an_edit(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 40, node=2)
    cloud.sync()
    cloud.edit(2, "astute", "line): 7b", "line): ")
    cloud.edit(2, "astute", "workers: 40", "workers: 77")
    assert "was edited on the node" in str(cloud.sync())
    cloud.env.overrides.unset("workers", node=2)
    cloud.sync()
    assert cloud.path(2).read_bytes() == cloud.read_original(2)


@pytest.mark.parametrize("ending", ["unset", "expiry"])
def test_password_that_fuel_has_taken_over_stays(cloud: Cloud, ending: str) -> None:
    deploy(cloud, "retired")
    cloud.env.overrides.set(KEY, "new-secret", node=2, duration="1h")
    deploy(cloud, "retired")
    assert "Fuel's value" not in cloud.cli("override", "list").err
    deploy(cloud, "new-secret")
    assert f"Equals Fuel's value on node 2: {KEY}." in cloud.cli("override", "list").err
    assert "equals Fuel's value" in cloud.cli("override", "list", "--details").out
    if ending == "unset":
        cloud.env.overrides.unset(KEY, node=2)
    else:
        cloud.clock.advance(3600)
    cloud.sync()
    for source in ("astute", "globals"):
        assert read_password(cloud, source) == "new-secret"
        assert cloud.path(2, source).read_bytes() == cloud.read_original(2, source)


@pytest.mark.parametrize("runs_globals", [True, False])
@pytest.mark.parametrize(("side", "password"), [("node", "new-secret"), ("configdb", "retired")])
def test_globals_waits_for_the_decision_about_its_base_file(
    cloud: Cloud, side: str, password: str, runs_globals: bool
) -> None:
    deploy(cloud, "retired")
    cloud.env.overrides.set(KEY, "new-secret", node=2)
    cloud.sync()
    cloud.rewrite(2, nova={"db_password": "new-secret", "port": 1})
    if runs_globals:
        run_globals_task(cloud)
    cloud.sync()
    cloud.env.overrides.unset(KEY, node=2)
    assert cloud.env.sync().exit_code == ExitCode.PARTIAL
    assert read_password(cloud) == read_password(cloud, "globals") == "new-secret"
    cloud.sync(accept=side)
    assert read_password(cloud) == read_password(cloud, "globals") == password


@pytest.mark.sample("unset-old-*", "expiry-new-secret-*")
@pytest.mark.parametrize("fuel_password", ["old", "new-secret"])
@pytest.mark.parametrize("ending", ["unset", "expiry"])
def test_node_that_fuel_has_not_redeployed_keeps_a_password_that_fuel_took_over(
    cloud: Cloud, nailgun: Nailgun, ending: str, fuel_password: str
) -> None:
    run_globals_task(cloud)
    cloud.sync()
    cloud.env.overrides.set(KEY, "new-secret", node=2, duration="1h")
    cloud.sync()
    cloud.sync(stage=Stage.POST)
    assert count_data_requests(nailgun) == 0
    nailgun.get_deployment_data("2")["nova"]["db_password"] = fuel_password
    if ending == "unset":
        cloud.env.overrides.unset(KEY, node=2)
        assert "from the node" not in str(cloud.sync())
    else:
        cloud.clock.advance(3600)
        run_watch(cloud, "--apply")
    for source in ("astute", "globals"):
        assert read_password(cloud, source) == cloud.read_effective(2, source)["nova"]["db_password"] == fuel_password


@pytest.mark.parametrize("rule_value", [40, 2], ids=["different", "equal to Fuel's"])
@pytest.mark.parametrize("fuel_value", [2, 77])
def test_nailgun_tells_its_new_value_from_an_edit_without_the_marker(
    cloud: Cloud, nailgun: Nailgun, rule_value: int, fuel_value: int
) -> None:
    cloud.env.overrides.set("workers", rule_value, node=2)
    cloud.sync()
    nailgun.get_deployment_data("2")["workers"] = fuel_value
    cloud.rewrite(2, workers=77)
    assert ("was edited on the node" in str(cloud.sync())) == (fuel_value == 2)
    cloud.env.overrides.unset("workers", node=2)
    cloud.sync()
    assert cloud.read(2)["workers"] == fuel_value


def test_rule_that_repeats_an_edit_does_not_equal_fuels_value(cloud: Cloud) -> None:
    cloud.edit(2, "astute", "workers: 2", "workers: 77")
    cloud.env.overrides.set("workers", 77, node=2)
    cloud.sync()
    assert "Fuel's value" not in cloud.cli("override", "list").err


def test_globals_follows_the_value_below_an_overridden_input(cloud: Cloud) -> None:
    deploy(cloud, "first")
    cloud.env.overrides.set(KEY, "ours", node=2)
    deploy(cloud, "first")
    deploy(cloud, "second")
    cloud.env.overrides.unset(KEY, node=2)
    cloud.sync()
    assert [read_password(cloud), read_password(cloud, "globals")] == ["second", "second"]


@pytest.mark.parametrize("stage", [None, Stage.PRE])
@pytest.mark.parametrize("fuel_password", ["old", "ours"])
def test_nailgun_tells_its_value_from_a_dumped_override(
    cloud: Cloud, nailgun: Nailgun, fuel_password: str, stage: Stage | None
) -> None:
    nailgun.set_all_statuses("deploying")
    cloud.env.overrides.set(KEY, "ours", all_nodes=True)
    cloud.sync()
    cloud.rewrite(2, workers=3)
    cloud.sync(stage=stage)
    assert count_data_requests(nailgun) == 0
    nailgun.get_deployment_data("2")["nova"]["db_password"] = fuel_password
    cloud.load_and_dump(1)
    cloud.load_and_dump(2)
    cloud.sync(stage=stage)
    assert count_data_requests(nailgun) == 1
    cloud.env.overrides.unset(KEY, all_nodes=True)
    cloud.sync()
    assert read_password(cloud) == fuel_password


def test_question_about_one_node_does_not_fetch_all_nodes(
    cloud: Cloud, nailgun: Nailgun, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("configdb_sync.fuel.nodes.nailgun.NODES_PER_REQUEST", 1)
    cloud.env.overrides.set(KEY, "ours", node=2)
    cloud.sync()
    cloud.load_and_dump(2)
    assert "you will have to choose" not in str(cloud.sync())
    assert count_data_requests(nailgun) == 1


def test_dumped_override_is_no_upload_if_nailgun_has_a_third_value(cloud: Cloud, nailgun: Nailgun) -> None:
    cloud.env.overrides.set(KEY, "ours", node=2)
    cloud.sync()
    nailgun.get_deployment_data("2")["nova"]["db_password"] = "saved"
    cloud.load_and_dump(2)
    cloud.sync(stage=Stage.PRE)
    cloud.env.overrides.unset(KEY, node=2)
    assert cloud.env.sync().exit_code == ExitCode.PARTIAL


@pytest.mark.parametrize("loses_records", [False, True])
@pytest.mark.parametrize(("side", "password"), [("node", "ours"), ("configdb", "old")])
def test_unknown_origin_is_asked_about_only_before_the_value_changes(
    cloud: Cloud, side: str, password: str, loses_records: bool
) -> None:
    cloud.env.overrides.set(KEY, "ours", node=2)
    cloud.sync()
    cloud.load_and_dump(2)
    assert f"cannot tell whether Fuel now sets {KEY} to the same values" in str(cloud.sync(stage=Stage.MAIN))
    if loses_records:
        cloud.close()
        shutil.rmtree(cloud.command_line.state)
    cloud.sync()
    cloud.env.overrides.unset(KEY, node=2)
    for _ in range(2):
        report = cloud.env.sync()
        assert (report.exit_code, read_password(cloud)) == (ExitCode.PARTIAL, "ours")
        assert f"--accept-{side}" in str(report)
    cloud.sync(accept=side)
    assert read_password(cloud) == password
    assert cloud.sync().is_idle


def test_accepted_file_keeps_the_value_that_fuel_took_over_while_the_records_were_lost(cloud: Cloud) -> None:
    cloud.env.overrides.set(KEY, "ours", node=2)
    cloud.sync()
    cloud.close()
    shutil.rmtree(cloud.command_line.state)
    cloud.rewrite(2, nova={"db_password": "ours", "port": 2})
    assert f"cannot tell whether Fuel now sets {KEY} to the same values" in str(cloud.sync())
    cloud.sync(accept="node")
    cloud.env.overrides.unset(KEY, node=2)
    cloud.sync()
    assert read_password(cloud) == "ours"


@pytest.mark.parametrize("source", ["globals", "plugins/example"])
def test_copy_of_an_overridden_input_needs_no_question(cloud: Cloud, source: str) -> None:
    cloud.write(2, source, {"nova": cloud.read(2)["nova"]})
    cloud.sync()
    cloud.env.overrides.set(KEY, "ours", node=2)
    cloud.sync()
    cloud.load_and_dump(2, source)
    cloud.sync()
    cloud.env.overrides.unset(KEY, node=2)
    cloud.sync()
    assert read_password(cloud, source) == "old"


def test_dumped_copy_of_a_block_does_not_become_the_files_own(cloud: Cloud) -> None:
    cloud.env.overrides.set("nova.port", 2, node=2, data_source="override/node")
    cloud.sync()
    cloud.load_and_dump(2, "override/node")
    cloud.sync()
    cloud.env.overrides.unset("nova.port", node=2)
    cloud.sync(accept="configdb")
    assert cloud.read(2, "override/node") == {}


@pytest.mark.parametrize("syncs_first", [True, False])
def test_edit_never_replaces_the_value_below_an_override(cloud: Cloud, syncs_first: bool) -> None:
    cloud.env.overrides.set("workers", 40, node=2)
    cloud.sync()
    cloud.edit(2, "astute", "workers: 40", "workers: 77")
    if not syncs_first:
        cloud.env.overrides.unset("workers", node=2)
    ((_, change),) = cloud.env.plan().iter_changes()
    assert [(leaf.path, leaf.before, leaf.after) for leaf in change.node_changes] == [(("workers",), "40", "77")]
    assert "astute.yaml: workers was edited on the node" in str(cloud.sync())
    if syncs_first:
        cloud.env.overrides.unset("workers", node=2)
        cloud.sync()
    assert cloud.path(2).read_bytes() == cloud.read_original(2)


def test_watch_does_not_take_a_running_deployment_for_drift(cloud: Cloud, nailgun: Nailgun) -> None:
    nailgun.get_node("2")["status"] = "deploying"
    cloud.rewrite(2, workers=3)
    assert "no findings (skipped: Fuel is deploying nodes)" in cloud.cli("watch").out
    nailgun.get_node("2")["online"] = False
    assert "Fuel is deploying" not in cloud.cli("watch").out


def test_watch_names_the_edit_that_it_overwrites(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 40, node=2)
    cloud.sync()
    cloud.edit(2, "astute", "workers: 40", "workers: 77")
    message = "astute.yaml: workers was edited on the node while overridden; the edit is discarded (node 2)"
    assert message in cloud.cli("watch", "--apply").err


def test_file_of_a_new_data_source_is_only_drifted(cloud: Cloud) -> None:
    cloud.write(2, "plugins/planted", {"debug": True})
    assert [finding["kind"] for finding in run_watch(cloud, "--apply")["findings"]] == ["drifted"]


def test_watch_applies_overrides_but_does_not_adopt_an_edit(cloud: Cloud) -> None:
    deploy(cloud, "old")
    cloud.env.overrides.set(KEY, "ours", node=2, duration="1h")
    cloud.edit(2, "globals", "debug: false", "debug: true")
    cloud.edit(2, "globals", "port: 1", "port: 9")
    cloud.write(1, "override/node", {"debug": True})
    for password in ("ours", "ours", "old"):
        if password == "old":
            cloud.clock.advance(3600)
        findings = run_watch(cloud, "--apply")["findings"]
        assert {(item["node"], item["data_source"]) for item in findings} == {("1", "override/node"), ("2", "globals")}
        assert cloud.read(2, "globals") == {**FILLER, "debug": True, "nova": {"db_password": password, "port": 9}}
        assert cloud.read_effective(2, "globals") == {
            **FILLER,
            "debug": False,
            "nova": {"db_password": password, "port": 1},
        }
    assert "globals: upload 2 changes from the node" in str(cloud.env.plan())
    assert "globals: uploaded 2 changes from the node" in str(cloud.sync())
    assert run_watch(cloud)["findings"] == []


@pytest.mark.parametrize("upload", ["none", "sync", "pre"])
def test_restore_undoes_an_edit_after_a_preview(cloud: Cloud, upload: str) -> None:
    deploy(cloud, "old")
    cloud.edit(2, "globals", "debug: false", "debug: true\nadded: 1")
    if upload != "none":
        cloud.sync(stage=Stage.PRE if upload == "pre" else None)
        cloud.sync()
    assert "~ debug: true -> false" in cloud.cli("node", "restore", "--dry-run").out
    assert cloud.cli("node", "restore").code == ExitCode.USAGE
    assert cloud.read(2, "globals")["debug"] is True
    assert cloud.cli("node", "restore", "--yes").code == ExitCode.OK
    assert cloud.path(2, "globals").read_bytes() == cloud.read_original(2, "globals")
    assert cloud.read_effective(2, "globals") == cloud.read(2, "globals")
    assert cloud.sync().is_idle


def test_edit_can_be_undone_wherever_its_sync_or_the_restore_is_killed(cloud: Cloud) -> None:
    for kill_after in range(12):
        cloud.edit(2, "astute", "workers: 2", "workers: 77")
        run_until_killed(cloud.env.sync, kill_after)
        run_until_killed(lambda: cloud.env.sync(node_changes="undo"), kill_after)
        cloud.sync(node_changes="undo")
        assert cloud.read(2)["workers"] == cloud.read_effective(2)["workers"] == 2


def test_restore_keeps_what_fuel_wrote(cloud: Cloud, nailgun: Nailgun) -> None:
    nailgun.get_node("2")["status"] = "deploying"
    deploy(cloud, "old")
    cloud.edit(2, "globals", "db_password: old", "db_password: edited")
    cloud.sync()
    deploy(cloud, "deployed")
    # This upload was not followed by a stage.
    nailgun.get_deployment_data("1")["workers"] = 3
    cloud.rewrite(1, workers=3)
    assert cloud.sync(node_changes="undo").writes == 0
    assert cloud.read_effective(1)["workers"] == 3


def write_derived_globals(cloud: Cloud, password: str, threads: int = 1) -> None:
    derived = {"nova_db_password": password, "sql_connection": f"mysql://nova:{password}@db/nova", "threads": threads}
    cloud.write(2, "globals", {**FILLER, "debug": False, **derived})


@pytest.mark.parametrize("fuel_password", ["first", "rotated", "third"])
def test_rules_on_a_password_and_its_derived_copies_can_end(cloud: Cloud, fuel_password: str) -> None:
    def deploy_derived(password: str) -> None:
        cloud.rewrite(2, nova={"db_password": password, "user_password": "firs"})  # A part of the first, by chance.
        cloud.sync(stage=Stage.PRE)
        write_derived_globals(cloud, read_password(cloud))
        cloud.sync(stage=Stage.MAIN)

    rules = {KEY: "rotated", "nova_db_password": "rotated", "sql_connection": "mysql://nova:rotated@db/nova"}
    deploy_derived("first")
    cloud.env.overrides.set_many(rules, node=2, duration="1h")
    deploy_derived(fuel_password)
    cloud.clock.advance(3600)
    if fuel_password == "third":  # Only the task can compute the copies of a password that it has never seen.
        assert cloud.env.sync().exit_code == ExitCode.PARTIAL
        deploy_derived(fuel_password)
    cloud.sync()
    assert cloud.read(2, "globals")["nova_db_password"] == fuel_password
    assert cloud.read(2, "globals")["sql_connection"] == f"mysql://nova:{fuel_password}@db/nova"


@pytest.mark.parametrize("fails_first", [False, True])
@pytest.mark.parametrize("fuel_password", ["first", "rotated"])
def test_all_copies_of_a_password_follow_nailgun_when_their_rules_end(
    cloud: Cloud, nailgun: Nailgun, fuel_password: str, fails_first: bool
) -> None:
    def assert_password_is(password: str) -> None:
        assert read_password(cloud) == read_password(cloud, "plugins/example") == password
        assert cloud.read(2, "globals")["sql_connection"] == f"mysql://nova:{password}@db/nova"

    cloud.rewrite(2, nova={"db_password": "first", "port": 1})
    cloud.write(2, "plugins/example", {"nova": {"db_password": "first"}})
    write_derived_globals(cloud, "first")
    cloud.sync()
    rules = {KEY: "rotated", "sql_connection": "mysql://nova:rotated@db/nova"}
    cloud.env.overrides.set_many(rules, node=2, duration="1h")
    cloud.sync()
    nailgun.get_deployment_data("2")["nova"]["db_password"] = fuel_password
    cloud.clock.advance(3600)
    if fails_first:
        nailgun.handlers["/clusters/5/orchestrator/deployment/defaults"] = lambda _: Response("oops", 500)
        assert cloud.env.sync().exit_code == ExitCode.PARTIAL
        assert_password_is("rotated")
        nailgun.handlers.clear()
    assert ("apply even without an override" in str(cloud.sync())) == (fuel_password == "rotated")
    assert_password_is(fuel_password)


@pytest.mark.parametrize("stages", [[Stage.PRE, Stage.MAIN, Stage.POST], [None, Stage.MAIN], [None], []])
def test_restore_never_puts_back_a_password_after_a_failed_deployment(cloud: Cloud, stages: list[Stage | None]) -> None:
    write_derived_globals(cloud, "old")
    cloud.sync()
    cloud.rewrite(2, nova={"db_password": "rotated", "port": 1})
    cloud.sync(stage=Stage.PRE)
    write_derived_globals(cloud, "rotated", threads=2)
    for stage in stages:
        cloud.sync(stage=stage)
    cloud.edit(2, "globals", "debug: false", "debug: true")
    result = cloud.cli("node", "restore", "--yes")
    assert result.code == ExitCode.OK
    assert cloud.read_effective(2, "globals")["nova_db_password"] == "rotated"
    # Without Nailgun's times or a sync in between, the edit cannot be told from the changes of the `globals` task.
    original = cloud.read_original(2, "globals")
    expected = original if stages else original.replace(b"debug: false", b"debug: true")
    assert cloud.path(2, "globals").read_bytes() == expected


@pytest.mark.parametrize("is_synced", [False, True])
def test_restore_never_puts_back_a_password_that_an_unnoticed_task_replaced(cloud: Cloud, is_synced: bool) -> None:
    write_derived_globals(cloud, "old")
    cloud.sync()
    cloud.rewrite(2, nova={"db_password": "rotated", "port": 1})
    cloud.sync(stage=Stage.PRE)
    cloud.sync()
    write_derived_globals(cloud, "rotated", threads=2)
    if is_synced:
        cloud.sync()
    cloud.edit(2, "globals", "debug: false", "debug: true")
    result = cloud.cli("node", "restore", "--yes")
    assert cloud.read(2, "globals")["debug"] is False
    assert "old" not in cloud.path(2, "globals").read_text()
    assert result.code == ExitCode.PARTIAL
    assert cloud.read_effective(2, "globals")["nova_db_password"] == ("rotated" if is_synced else "old")
    assert "Fuel itself may have changed them: nova_db_password, sql_connection" in result.out


@pytest.mark.parametrize("stages", [[], [None], [Stage.PRE]])
def test_restore_neither_shows_nor_puts_back_a_copy_of_a_retired_password(
    cloud: Cloud, stages: list[Stage | None]
) -> None:
    def write_password(password: str) -> None:
        cloud.rewrite(2, nova={"db_password": password, "port": 1}, users={password: "nova"})
        cloud.write(2, "globals", {**FILLER, "note": password, "arguments": ["login", password]})

    write_password("Retired4Secret")
    cloud.sync(stage=Stage.MAIN)
    write_password("Rotated5Secret")
    for stage in stages:
        cloud.sync(stage=stage)
    result = cloud.cli("node", "restore", "--yes")
    assert "Retired4Secret" not in result.out + result.err
    for source in ("astute", "globals"):
        assert cloud.path(2, source).read_bytes() == cloud.read_original(2, source)


def test_restore_puts_back_a_password_that_fuel_still_has(cloud: Cloud, nailgun: Nailgun) -> None:
    write_derived_globals(cloud, "old")
    cloud.sync()
    for source in ("astute", "globals"):
        cloud.edit(2, source, "db_password: old", "db_password: edited")
    cloud.sync(node_changes="undo")
    assert read_password(cloud) == cloud.read(2, "globals")["nova_db_password"] == "old"


def test_password_that_was_left_without_nailgun_is_restored_with_it(cloud: Cloud, nailgun: Nailgun) -> None:
    url = cloud.settings.pop("nailgun")
    cloud.edit(2, "astute", "db_password: old", "db_password: edited")
    cloud.edit(2, "astute", "workers: 2", "workers: 77")
    cloud.sync()
    assert cloud.cli("node", "restore", "--yes").code == ExitCode.PARTIAL
    cloud.settings["nailgun"] = url
    assert cloud.cli("node", "restore", "--yes").code == ExitCode.OK
    assert cloud.read(2) == nailgun.get_deployment_data("2")


def test_restore_does_not_deploy_what_was_uploaded_from_nailgun(cloud: Cloud, nailgun: Nailgun) -> None:
    nailgun.get_deployment_data("2")["nova"]["db_password"] = "undeployed"
    assert cloud.cli("sync", "--from", "nailgun").code == ExitCode.OK
    cloud.edit(2, "astute", "workers: 2", "workers: 77")
    for node_changes in ("undo", "keep", "undo"):
        assert cloud.env.sync(node_changes=node_changes).exit_code == ExitCode.PARTIAL
        assert read_password(cloud) == "old"
    assert "its changes cannot be undone" in str(cloud.sync())


def test_first_sync_of_the_files_after_an_upload_from_nailgun_finds_no_edit(empty_cloud: Cloud) -> None:
    cloud = empty_cloud
    cloud.add_node(2, "compute")
    server = create_nailgun("9.0.1", cloud.environment_id, {2: ["compute"]})
    server.deployment = [{**cloud.read(2), "workers": 77}]
    with serve_in_process(server) as url:
        assert cloud.cli("sync", "--from", "nailgun", "--nailgun", url).code == ExitCode.OK
    assert "changed on the node" not in cloud.cli("watch").out
    for node_changes in ("undo", "keep", "undo"):
        assert cloud.env.sync(node_changes=node_changes).exit_code == ExitCode.PARTIAL
    assert cloud.sync().exit_code == ExitCode.OK
    assert "uploaded edits" not in cloud.cli("status").out
    assert cloud.sync(node_changes="undo").writes == 0
    assert cloud.path(2, "astute").read_bytes() == cloud.read_original(2)


def test_files_that_nailgun_does_not_have_are_no_edits_at_first_sight(empty_cloud: Cloud) -> None:
    cloud = empty_cloud
    cloud.add_node(2, "compute")
    for source in ("globals", "override/node"):
        cloud.write(2, source, {"debug": False})
    server = create_nailgun("9.0.1", cloud.environment_id, {2: ["compute"]})
    server.deployment = [cloud.read(2)]
    with serve_in_process(server) as url:
        assert cloud.cli("sync", "--from", "nailgun", "--nailgun", url).code == ExitCode.OK
    assert "changed on the node" not in cloud.cli("watch").out
    assert cloud.sync().uploads == 2
    status = cloud.cli("status")
    assert "uploaded edits" not in status.out + status.err
    cloud.write(2, "plugins/later", {"debug": True})
    assert "changed on the node" in cloud.cli("watch").out


def run_stages(cloud: Cloud, *stages: Stage) -> str:
    """Run the stages, and return their log."""
    reports = [cloud.sync(stage=stage) for stage in stages]
    return "\n".join(line for report in reports for line in format_stage_log(report, StageResult(ExitCode.OK)))


@pytest.mark.parametrize("stage", list(Stage))
def test_edit_stays_undoable_if_another_node_is_deployed(cloud: Cloud, nailgun: Nailgun, stage: Stage) -> None:
    cloud.sync()
    cloud.edit(2, "astute", "port: 1", "port: 9")
    cloud.sync()
    cloud.edit(2, "astute", "workers: 2", "workers: 77")
    nailgun.get_node("1")["status"] = "deploying"
    cloud.rewrite(1, workers=3)
    assert "changed outside this deployment, and was uploaded to ConfigDB (node 2)" in run_stages(cloud, stage)
    assert cloud.read_effective(2)["workers"] == 77
    assert cloud.sync(node_changes="undo").writes == 1
    assert cloud.read(2) == yaml.safe_load(cloud.read_original(2))


def test_upload_to_a_node_that_is_still_listed_as_ready_is_no_edit(cloud: Cloud, nailgun: Nailgun) -> None:
    cloud.sync()
    nailgun.get_deployment_data("2")["workers"] = 3
    cloud.rewrite(2, workers=3)
    assert "changed outside this deployment" not in run_stages(cloud, Stage.PRE)
    nailgun.get_deployment_data("2")["workers"] = 4
    assert cloud.sync(node_changes="undo").writes == 0


@pytest.mark.parametrize("stages", [[Stage.MAIN], [Stage.POST], list(Stage)])
def test_edit_stays_undoable_if_the_deployment_skips_globals(cloud: Cloud, stages: list[Stage]) -> None:
    cloud.write(2, "globals", {**FILLER, "workers": 2})
    cloud.sync()
    if Stage.PRE not in stages:  # Then only the marker tells.
        cloud.env.overrides.set("a", 1, node=2, data_source="globals")
        cloud.sync()
    cloud.edit(2, "globals", "workers: 2", "workers: 77")
    assert "globals.yaml: the file was changed outside this deployment" in run_stages(cloud, *stages)
    cloud.sync(node_changes="undo")
    assert cloud.read(2, "globals")["workers"] == 2


def test_edit_of_a_derived_key_stays_undoable_after_a_deployment_without_changes(cloud: Cloud) -> None:
    deploy(cloud, "new")
    cloud.edit(2, "globals", "a: 0", "a: 77")
    run_stages(cloud, *Stage)
    cloud.sync(node_changes="undo")
    assert cloud.read(2, "globals")["a"] == 0


def test_marked_globals_of_a_retried_deployment_is_no_edit(cloud: Cloud) -> None:
    cloud.env.overrides.set("debug", True, node=2, new_key=True)
    write_derived_globals(cloud, "old")
    cloud.sync(stage=Stage.MAIN)
    cloud.rewrite(2, workers=3)
    cloud.sync(stage=Stage.PRE)
    write_derived_globals(cloud, "old", threads=3)
    run_stages(cloud, *Stage)
    assert cloud.sync(node_changes="undo").writes == 0


def test_edit_of_an_operators_file_stays_undoable_after_a_deployment(cloud: Cloud) -> None:
    for retries in (600, 7):
        cloud.sync()
        for source in ("override/node", "override/plugins"):
            cloud.write(2, source, {"retries": retries})
    assert run_stages(cloud, *Stage).count("changed outside this deployment") == 1
    cloud.sync(node_changes="undo")
    assert (cloud.read(2, "override/node"), cloud.read(2, "override/plugins")) == ({"retries": 600}, {"retries": 7})


def test_restore_neither_uploads_a_planted_file_nor_closes_its_finding(cloud: Cloud) -> None:
    cloud.sync()
    cloud.write(2, "override/node", {"debug": True})
    run_watch(cloud, "--apply")
    cloud.edit(2, "astute", "workers: 2", "workers: 77")
    for _ in range(2):
        result = cloud.cli("node", "restore", "--yes")
        assert result.code == ExitCode.PARTIAL
        assert "If the file does not belong on the node, delete it" in result.out + result.err
        assert (cloud.read(2)["workers"], cloud.read_effective(2, "override/node")) == (2, {})
    assert ("drifted", "override/node") in {
        (item["kind"], item["data_source"]) for item in run_watch(cloud)["findings"]
    }


def test_restore_warns_of_a_symbol_that_becomes_a_string(cloud: Cloud) -> None:
    cloud.path(2, "globals").write_text("nova:\n  manager: !ruby/sym undef\nlisten: '::'\n")
    cloud.sync()
    cloud.path(2, "globals").unlink()
    assert "restored as strings in nova.manager. To" in cloud.cli("node", "restore", "--dry-run").out


def test_restored_key_is_not_described_as_a_removed_override(cloud: Cloud, nailgun: Nailgun) -> None:
    cloud.sync()
    cloud.edit(2, "astute", "workers: 2", "workers: 77")
    cloud.sync(node_changes="undo")
    assert "the reverted value of workers is synced but not deployed" in str(run_watch(cloud)["findings"])


def override_and_lose_all_state(cloud: Cloud) -> None:
    deploy(cloud, "old")
    cloud.env.overrides.set(KEY, "for-an-hour", node=2, duration="1h")
    cloud.env.overrides.set("added", 1, node=2, new_key=True)
    cloud.sync()
    lose_all_state(cloud)
    for _ in range(2):
        report = cloud.env.sync()
        assert report.exit_code == ExitCode.PARTIAL
        assert [(error.data_source, KEY in error.message) for error in report.problems] == [
            ("astute", True),
            ("override/node", False),
            ("globals", True),
        ]
        assert all(text in str(report) for text in ("astute.yaml", "node restore", "--accept-node"))
        assert "for-an-hour" not in str(report)
        assert read_password(cloud) == "for-an-hour"


def test_overrides_without_any_record_can_be_restored_from_nailgun(cloud: Cloud, nailgun: Nailgun) -> None:
    override_and_lose_all_state(cloud)
    assert cloud.cli("node", "restore", "--yes").code == ExitCode.OK
    assert count_data_requests(nailgun)
    for source in ("astute", "globals", "override/node"):
        assert cloud.read(2, source) == (yaml.safe_load(cloud.read_original(2, source)) or {})
    assert cloud.sync().is_idle


@pytest.mark.parametrize("command", ["node restore --yes", "sync --accept-node"])
def test_override_without_any_record_may_be_sensitive(cloud: Cloud, nailgun: Nailgun, command: str) -> None:
    cloud.env.overrides.set("nova.port", Secret("hidden"), node=2, change_type=True)
    cloud.sync()
    lose_all_state(cloud)
    cloud.env.sync()
    result = cloud.cli(*command.split())
    assert result.code == ExitCode.OK
    assert "hidden" not in result.out + result.err + cloud.cli("history", "show", "last", "-f", "json").out


def test_overrides_without_any_record_can_only_be_accepted_without_nailgun(cloud: Cloud) -> None:
    override_and_lose_all_state(cloud)
    assert cloud.cli("node", "restore", "--yes").code == ExitCode.PARTIAL
    assert read_password(cloud) == "for-an-hour"
    cloud.sync(accept="node")
    assert cloud.read_effective(2)["nova"]["db_password"] == "for-an-hour"
    assert b"configdb-sync" not in cloud.path(2).read_bytes()
    assert cloud.sync().is_idle


def test_old_copy_of_a_file_does_not_bring_its_override_back(cloud: Cloud) -> None:
    cloud.env.overrides.set(KEY, "ours", node=2)
    cloud.sync()
    copy = cloud.path(2).read_bytes()
    cloud.env.overrides.unset(KEY, node=2)
    cloud.sync()
    cloud.path(2).write_bytes(copy)
    assert cloud.env.sync().exit_code == ExitCode.PARTIAL
    cloud.sync(node_changes="undo")
    assert read_password(cloud) == "old"


@pytest.mark.sample(
    "workers-workers-as created-same*",
    "nova.port-nova.port-edited-changed*",
    "nova.port-nova.new-as created-changed*",
    "added-added-edited-same*",
    "added.port-added.port-as created-changed*",
    "added.port-added.new-edited-same*",
)
@pytest.mark.parametrize("next_value", [6, 7], ids=["same rule", "changed rule"])
@pytest.mark.parametrize("is_edited", [False, True], ids=["as created", "edited"])
@pytest.mark.parametrize(
    ("pinned_key", "other_key"),
    [
        ("workers", "workers"),
        ("nova.port", "nova.port"),
        ("nova.port", "nova.new"),
        ("added", "added"),
        ("added.port", "added.port"),
        ("added.port", "added.new"),
    ],
)
def test_file_that_we_created_is_no_copy_of_a_base_file_after_a_lost_state(
    empty_cloud: Cloud, pinned_key: str, other_key: str, next_value: int, *, is_edited: bool
) -> None:
    cloud = empty_cloud
    cloud.add_node(2, "compute")
    cloud.sync()
    cloud.env.overrides.set(other_key, 5, all_nodes=True, data_source="astute", new_key=True)
    cloud.env.overrides.set(pinned_key, 6, node=2, data_source="override/node", new_key=True)
    cloud.sync()
    cloud.close()
    shutil.rmtree(cloud.command_line.state)
    if is_edited:
        path = cloud.path(2, "override/node")
        path.write_text(f"{path.read_text()}mine: 1\n")
    cloud.env.overrides.set(pinned_key, next_value, node=2, data_source="override/node", new_key=True)
    cloud.sync()
    cloud.env.overrides.clear()
    cloud.sync()
    assert cloud.read(2, "override/node") == ({"mine": 1} if is_edited else {})
