"""A stage fails only if a deploying node could otherwise get wrong values."""

import shutil
from collections.abc import Iterator
from typing import Any

import pytest
import yaml
from werkzeug import Response

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.errors import NodeFileError
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from tests.core.overrides.commands import run_watch
from tests.core.overrides.deployments import (
    COMPUTED,
    COPIED,
    FIRST_PASSWORD,
    HIERARCHY,
    PASSWORD,
    STAGES,
    Fuel,
    compute_globals,
    format_url,
    open_fuel,
    run_computing_plugin,
    run_copying_plugin,
)
from tests.core.overrides.interruptions import run_until_killed
from tests.support.cloud import Cloud
from tests.support.overview import assert_overview_is_sum_of_nodes

pytestmark = pytest.mark.slow

HOUR = 3600


@pytest.fixture
def server() -> str:
    return "sqlite"


@pytest.fixture
def fuel(empty_cloud: Cloud) -> Iterator[Fuel]:
    """A deployed controller and compute, with a plugin that computes a file."""
    with open_fuel(empty_cloud, "controller", "compute") as fuel:
        fuel.plugins[run_computing_plugin] = "main"
        fuel.deploy()
        yield fuel


def set_for_an_hour(fuel: Fuel, rules: dict[str, Any]) -> None:
    fuel.cloud.env.overrides.set_many(rules, all_nodes=True, duration="1h", new_key=True)


def enable_data_source(cloud: Cloud, source: str) -> None:
    """Sync one of the default data sources that a ``Cloud`` omits for speed."""
    cloud.close()
    cloud.settings["data_sources"] = [entry for entry in cloud.settings["data_sources"] if entry != f"-{source}"]


def list_files_with(fuel: Fuel, text: str) -> list[str]:
    return [source for source in HIERARCHY if text in str(fuel.cloud.read(2, source))]


class TestEndedOverrides:
    @pytest.mark.parametrize("force", [False, True])
    def test_value_that_globals_now_computes_becomes_fuels_own(self, fuel: Fuel, force: bool) -> None:
        set_for_an_hour(fuel, {"manage_volumes": True})
        fuel.save("storage.lvm", True)
        fuel.deploy()
        fuel.cloud.clock.advance(HOUR)
        fuel.deploy(force=force)
        assert fuel.look_up_all("manage_volumes") == {True}
        assert fuel.list_findings() == []

    @pytest.mark.sample("pre")
    @pytest.mark.parametrize("stage", STAGES)
    def test_task_replaces_what_it_computed_from_an_override(self, fuel: Fuel, stage: str) -> None:
        fuel.plugins[run_computing_plugin] = stage
        set_for_an_hour(fuel, {"example.mode": "remote", "endpoint": "remote.example"})
        fuel.deploy()
        fuel.cloud.clock.advance(HOUR)
        fuel.deploy()
        fuel.cloud.sync()
        assert fuel.look_up_all("endpoint") == {"local.example"}
        assert fuel.list_findings() == []

    @pytest.mark.parametrize(("side", "low"), [("node", 7), ("configdb", 1)])
    def test_doubt_is_a_finding_whose_command_settles_all_nodes(self, fuel: Fuel, side: str, low: int) -> None:
        fuel.plugins = {lambda _, node_id: fuel.cloud.load_and_dump(node_id, COMPUTED): "main"}
        set_for_an_hour(fuel, {"limits.low": 7})
        fuel.deploy()
        fuel.cloud.clock.advance(HOUR)
        set_for_an_hour(fuel, {"limits.high": 9})

        result = fuel.run_stage("pre")
        assert (result.code, result.out.splitlines()[-1][:8]) == (ExitCode.OK, "warning:")
        assert fuel.look_up(2, "limits") == {"low": 7, "high": 9}
        assert fuel.cloud.read_effective(2, COMPUTED)["limits"] == {"low": 1, "high": 9}
        assert [finding.node for finding in fuel.list_findings("unknown-origin")] == ["1", "2"]
        assert {item["kind"] for item in run_watch(fuel.cloud)["findings"]} <= {
            "unknown-origin",
            "not-deployed",
            "node-without-run",
        }
        assert_overview_is_sum_of_nodes(fuel.cloud, failed_ids=())

        fuel.follow_advice(fuel.list_findings("unknown-origin")[0], f"--accept-{side}")
        assert fuel.look_up_all("limits.low") == {low}
        assert fuel.list_findings("unknown-origin") == []

    @pytest.mark.parametrize("value", ["third.example", "local.example"], ids=["new", "the recorded one"])
    def test_rule_in_force_replaces_a_value_of_unknown_origin(self, fuel: Fuel, value: str) -> None:
        set_for_an_hour(fuel, {"endpoint": "remote.example"})
        fuel.save("example.mode", "remote")
        fuel.deploy()
        set_for_an_hour(fuel, {"endpoint": value})
        assert fuel.run_stage("pre").out.splitlines()[-1].startswith("ok:")
        assert fuel.look_up_all("endpoint") == {value}

    @pytest.mark.sample("another node*-ours-Secret", "this node*-third-Secret")
    @pytest.mark.parametrize("fuel_password", ["ours-Secret", "third-Secret"])
    @pytest.mark.parametrize("node_id", [1, 2], ids=["another node is deployed", "this node is deployed"])
    def test_retired_password_returns_to_no_file(self, fuel: Fuel, fuel_password: str, node_id: int) -> None:
        fuel.plugins.clear()
        fuel.cloud.write(2, COPIED, {"nova": fuel.look_up(2, "nova")})
        url = format_url("ours-Secret")
        set_for_an_hour(fuel, {PASSWORD: "ours-Secret", "url": url, "sql_connection": url})
        fuel.deploy()
        fuel.save(PASSWORD, fuel_password)
        fuel.deploy([node_id])
        fuel.cloud.clock.advance(HOUR)
        fuel.deploy([node_id])
        assert list_files_with(fuel, FIRST_PASSWORD) == []
        assert bool(fuel.list_findings()) == (fuel_password == "third-Secret")
        assert "--accept-configdb`" not in str(fuel.list_findings())

    def test_globals_with_a_password_that_a_rule_kept_is_reported_and_not_restored(self, fuel: Fuel) -> None:
        set_for_an_hour(fuel, {PASSWORD: FIRST_PASSWORD})
        fuel.save(PASSWORD, "second-Secret")
        fuel.deploy()
        fuel.cloud.clock.advance(HOUR)
        assert "globals-stale" in {item["kind"] for item in run_watch(fuel.cloud)["findings"]}
        set_for_an_hour(fuel, {PASSWORD: "ours-Secret", "sql_connection": format_url("ours-Secret")})
        fuel.deploy()
        fuel.cloud.clock.advance(HOUR)
        fuel.deploy()
        assert list_files_with(fuel, FIRST_PASSWORD) == []


class TestShrinkingFiles:
    @pytest.mark.sample("sqlite")
    @pytest.mark.parametrize("server", ["sqlite", "tuning-box"])
    def test_configdb_keeps_the_old_version_until_it_is_approved(self, fuel: Fuel) -> None:
        fuel.save("example.is_full", False)
        fuel.deploy()
        finding, _ = fuel.list_findings("withheld")
        fuel.deploy()
        assert fuel.cloud.path(2, COMPUTED).read_bytes() == fuel.cloud.read_original(2, COMPUTED)
        assert len(fuel.cloud.read_effective(2, COMPUTED)) == 5
        fuel.follow_advice(finding)
        assert len(fuel.cloud.read_effective(2, COMPUTED)) == 2
        assert not assert_overview_is_sum_of_nodes(fuel.cloud)["2"].uploaded_edits
        assert fuel.list_findings() == []
        fuel.cloud.sync(node_changes="undo")
        assert len(fuel.cloud.read(2, COMPUTED)) == 2

    @pytest.mark.sample("limits.low")
    @pytest.mark.parametrize("key", ["endpoint", "added", "limits.low"])
    def test_rule_is_written_and_no_removed_key_returns(self, fuel: Fuel, key: str) -> None:
        set_for_an_hour(fuel, {key: 7 if key == "limits.low" else "7"})
        fuel.deploy()
        fuel.plugins = {lambda _, node_id: fuel.cloud.write(node_id, COMPUTED, {"endpoint": "a", "added": "b"}): "pre"}
        fuel.deploy()
        assert str(fuel.look_up(2, key)) == "7"
        assert fuel.cloud.read(2, COMPUTED).keys() == {"endpoint", "added"}
        assert len(fuel.list_findings("withheld")) == 2

    def test_node_with_the_hiera_backend_gets_the_new_version(self, fuel: Fuel) -> None:
        fuel.save("configdb-sync.hiera_backend", True)
        fuel.save("example.is_full", False)
        fuel.deploy()
        assert fuel.cloud.read_effective(2, COMPUTED) == fuel.cloud.read(2, COMPUTED)


class TestCopies:
    @pytest.mark.sample("post")
    @pytest.mark.parametrize("stage", STAGES)
    def test_copied_block_on_a_new_node_ends_with_the_rule(self, fuel: Fuel, stage: str) -> None:
        fuel.plugins[run_copying_plugin] = stage
        fuel.deploy()
        fuel.cloud.env.overrides.set("storage.size", "big", all_nodes=True)
        fuel.add_node()
        fuel.deploy()
        assert fuel.look_up_all("storage.size") == {"big"}
        fuel.cloud.env.overrides.unset("storage.size", all_nodes=True)
        fuel.deploy()
        assert fuel.look_up_all("storage.size") == {"small"}
        assert fuel.list_findings() == []

    def test_key_that_a_rule_added_to_a_copied_block_is_reported(self, fuel: Fuel) -> None:
        """Such a rule goes only to the plugin's file, so no base file can say who wrote the key there."""
        fuel.plugins[run_copying_plugin] = "pre"
        fuel.deploy()
        set_for_an_hour(fuel, {"storage.added": "big"})
        fuel.add_node()
        fuel.deploy()
        fuel.cloud.clock.advance(HOUR)
        fuel.deploy()
        fuel.follow_advice(fuel.list_findings("unknown-origin")[0], "--accept-configdb")
        assert (fuel.look_up_all("storage.added"), fuel.list_findings()) == ({None}, [])

    def test_copied_block_follows_another_tools_override(self, fuel: Fuel) -> None:
        fuel.plugins[run_copying_plugin] = "main"
        for size in ("big", "huge", None):
            fuel.cloud.call_api("PUT", None, "overrides", {"storage": {"size": size, "lvm": False}} if size else {})
            fuel.deploy(force=True)
            assert fuel.look_up_all("storage.size") == {size or "small"}

    def test_copied_text_of_a_base_file_is_no_lost_state(self, fuel: Fuel) -> None:
        set_for_an_hour(fuel, {"storage.size": "big"})
        fuel.cloud.sync()
        shutil.copy(fuel.cloud.path(2), fuel.cloud.path(2, COPIED))
        fuel.deploy()
        fuel.cloud.clock.advance(HOUR)
        fuel.deploy()
        assert fuel.look_up_all("storage.size") == {"small"}

    @pytest.mark.parametrize(("side", "workers"), [("node", 8), ("configdb", 2)])
    def test_single_equal_value_is_only_reported(self, fuel: Fuel, side: str, workers: int) -> None:
        fuel.cloud.write(1, COPIED, {"workers": 8})  # This one is older than the rule.
        set_for_an_hour(fuel, {"workers": 8})
        fuel.deploy()
        fuel.cloud.write(2, COPIED, {"workers": 8})
        fuel.cloud.clock.advance(HOUR)
        fuel.deploy()
        (finding,) = fuel.list_findings()
        assert (finding.node, fuel.look_up_all("workers")) == ("2", {8})
        fuel.follow_advice(finding, f"--accept-{side}")
        fuel.deploy()
        assert (fuel.look_up(1, "workers"), fuel.look_up(2, "workers"), fuel.list_findings()) == (8, workers, [])

    @pytest.mark.sample("False-node-big-override/common", "True-configdb-small-override/node")
    @pytest.mark.parametrize("source", ["override/common", "override/node"])
    @pytest.mark.parametrize(("side", "size"), [("node", "big"), ("configdb", "small")])
    @pytest.mark.parametrize("has_marker", [False, True])
    def test_copy_in_an_operators_file_is_only_reported(
        self, fuel: Fuel, source: str, side: str, size: str, has_marker: bool
    ) -> None:
        enable_data_source(fuel.cloud, source)
        set_for_an_hour(fuel, {"storage.size": "big"})
        fuel.deploy()
        fuel.cloud.write(2, source, {"storage": fuel.look_up(2, "storage")})
        if has_marker:
            shutil.copy(fuel.cloud.path(2), fuel.cloud.path(2, source))
        fuel.deploy()
        fuel.cloud.clock.advance(HOUR)
        fuel.deploy()
        (finding,) = fuel.list_findings("unknown-origin")
        assert (finding.data_source, fuel.cloud.read(2, source)["storage"]["size"]) == (source, "big")
        fuel.follow_advice(finding, f"--accept-{side}")
        fuel.deploy()
        assert (fuel.cloud.read(2, source)["storage"]["size"], fuel.list_findings("unknown-origin")) == (size, [])

    def test_option_that_fuel_has_taken_over_is_no_copy(self, fuel: Fuel) -> None:
        enable_data_source(fuel.cloud, "override/configuration/cluster")
        set_for_an_hour(fuel, {"nova.conf:DEFAULT/debug": "True"})
        fuel.deploy()
        options = fuel.cloud.read(2, "override/node")
        fuel.cloud.write(2, "override/configuration/cluster", options)
        fuel.cloud.clock.advance(HOUR)
        fuel.deploy()
        assert fuel.cloud.read_effective(2, "override/configuration/cluster") == options
        assert fuel.list_findings("unknown-origin") == []

    @pytest.mark.sample("True")
    @pytest.mark.parametrize("has_ended", [False, True])
    def test_copy_of_an_added_key_does_not_hide_the_next_rule(self, fuel: Fuel, has_ended: bool) -> None:
        set_for_an_hour(fuel, {"added": "first"})
        fuel.deploy()
        fuel.cloud.write(2, COPIED, {"added": "first", "other": 1})
        fuel.deploy()
        if has_ended:
            fuel.cloud.clock.advance(HOUR)
            fuel.deploy()
        set_for_an_hour(fuel, {"added": "second"})
        fuel.deploy()
        assert (fuel.look_up_all("added"), fuel.list_findings()) == ({"second"}, [])
        fuel.cloud.clock.advance(HOUR)
        fuel.deploy()
        assert fuel.look_up(2, "added") == (None if has_ended else "second")
        assert len(fuel.list_findings("unknown-origin")) == (0 if has_ended else 1)

    def test_copy_of_an_added_block_does_not_hide_a_rule_on_another_of_its_keys(self, fuel: Fuel) -> None:
        set_for_an_hour(fuel, {"added.first": 1})
        fuel.deploy()
        fuel.cloud.write(2, COPIED, {"added": {"first": 1}, "other": 1})
        fuel.deploy()
        fuel.cloud.clock.advance(HOUR)
        fuel.deploy()
        set_for_an_hour(fuel, {"added.second": 2})
        fuel.deploy()
        assert fuel.look_up_all("added.second") == {2}
        assert fuel.look_up(2, "added.first") == 1

    def test_copy_ends_wherever_the_sync_is_killed(self, cloud: Cloud) -> None:
        for kill_after in range(0, 30, 2):
            cloud.path(2, COPIED).unlink(missing_ok=True)
            cloud.env.overrides.set("nova.port", 7, node=2)
            cloud.sync()
            cloud.write(2, COPIED, {"nova": cloud.read(2)["nova"]})
            cloud.env.overrides.unset("nova.port", node=2)
            steps = run_until_killed(cloud.env.sync, kill_after)
            cloud.sync()
            assert cloud.read(2, COPIED)["nova"]["port"] == 1, kill_after
            if len(steps) <= kill_after:  # The sync has finished, so a later kill would change nothing.
                break


@pytest.mark.parametrize("server", ["tuning-box"])
def test_files_that_differ_or_appear_later_are_stored_and_overridden(empty_cloud: Cloud) -> None:
    """tuning-box 0.1.0 cannot add a data source to a component."""
    empty_cloud.settings["parallel"] = 4
    with open_fuel(empty_cloud, "controller", "controller", "controller", "compute") as fuel:
        for node_id in fuel.node_ids:
            empty_cloud.write(node_id, f"plugins/only-{node_id}", {"number": node_id})
        fuel.deploy()
        fuel.plugins[run_computing_plugin] = "main"
        fuel.deploy()
        set_for_an_hour(fuel, {"endpoint": "ours"})
        assert fuel.run_stage("pre").code == ExitCode.OK
        assert fuel.look_up_all("endpoint") == {"ours"}
        for node_id in fuel.node_ids:
            assert empty_cloud.read_effective(node_id, f"plugins/only-{node_id}") == {"number": node_id}
        assert fuel.list_findings() == []


class TestFaults:
    @pytest.mark.sample("refused login", "server error")
    @pytest.mark.parametrize("fault", ["refused login", "no login", "server error"])
    def test_stage_continues_without_nailgun(self, fuel: Fuel, monkeypatch: pytest.MonkeyPatch, fault: str) -> None:
        set_for_an_hour(fuel, {PASSWORD: "ours-Secret"})
        fuel.deploy()
        fuel.cloud.clock.advance(HOUR)
        set_for_an_hour(fuel, {"workers": 8})
        if fault == "refused login":
            monkeypatch.setenv("OS_PASSWORD", "outdated")
        elif fault == "no login":
            monkeypatch.delenv("OS_PASSWORD")
        else:
            fuel.nailgun.handlers["/nodes"] = lambda _: Response("oops", 500)
        assert fuel.run_stage("pre").code == ExitCode.OK
        assert fuel.look_up_all("workers") == {8}
        # Only Nailgun knows whether the earlier password is still valid.
        assert fuel.look_up_all(PASSWORD) == {"ours-Secret"}
        assert fuel.cloud.cli("sync").code != ExitCode.OK

    @pytest.mark.parametrize(
        ("key", "code"), [("workers", ExitCode.OK), ("endpoint", ExitCode.PARTIAL), ("nova.port", ExitCode.PARTIAL)]
    )
    def test_unusable_file_fails_only_if_it_concerns_an_override(self, fuel: Fuel, key: str, code: ExitCode) -> None:
        set_for_an_hour(fuel, {key: "ours" if key == "endpoint" else 8})
        fuel.cloud.path(2, COMPUTED).write_text("nova: [\n")
        assert fuel.run_stage("main").code == code
        assert [(finding.kind, finding.node) for finding in fuel.list_findings()] == [("node-failed", "2")]

    def test_unusable_file_hides_only_keys_of_the_same_name(self, fuel: Fuel) -> None:
        set_for_an_hour(fuel, {"workers": 8})
        other_keys = ["api_workers: 1", "workers_max: 1", "lma::workers: 1", "workers::max: 1", "kind: workers"]
        other_keys.append("# workers: 1")
        for line in [*other_keys, "workers: 1", '"workers" : 1', "<<: {workers: 1}"]:
            fuel.cloud.path(2, COMPUTED).write_text(f"{line}\nlimit: .inf\n")
            assert fuel.run_stage("main").code == (ExitCode.OK if line in other_keys else ExitCode.PARTIAL), line

    def test_deployment_repairs_a_broken_globals_file(self, fuel: Fuel) -> None:
        set_for_an_hour(fuel, {"storage.size": "big"})
        fuel.cloud.path(2, "globals").write_text("storage: [\n")
        assert fuel.run_stage("main").code == ExitCode.PARTIAL
        fuel.deploy(force=True)
        assert (fuel.look_up_all("storage.size"), fuel.list_findings()) == ({"big"}, [])

    def test_rule_that_cannot_be_written_fails(self, fuel: Fuel, monkeypatch: pytest.MonkeyPatch) -> None:
        def fail(*_: object) -> None:
            raise NodeFileError("the disk is full")

        set_for_an_hour(fuel, {"endpoint": "ours"})
        monkeypatch.setattr(DirectoryNodes, "write", fail)
        assert fuel.run_stage("main").code == ExitCode.PARTIAL

    def test_damaged_base_file_fails(self, fuel: Fuel) -> None:
        facts = {key: fuel.cloud.read(2)[key] for key in ("uid", "fqdn", "deployment_id", "roles")}
        fuel.cloud.write(2, "astute", facts)
        assert fuel.run_stage("pre").code == ExitCode.UNSAFE
        fuel.cloud.path(2).write_text("uid: [\n")
        assert fuel.run_stage("pre").code == ExitCode.PARTIAL

    def test_lost_state_fails(self, fuel: Fuel) -> None:
        set_for_an_hour(fuel, {"endpoint": "ours"})
        fuel.deploy()
        fuel.cloud.close()
        shutil.rmtree(fuel.cloud.command_line.state)
        fuel.cloud.settings["configdb_database"] += ".new"
        assert fuel.run_stage("pre").code == ExitCode.PARTIAL


def test_node_that_fuel_has_moved_may_have_the_value_of_its_old_override(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 8, node=2)
    cloud.sync()
    cloud.remove_node(1)
    cloud.environment_id = 6
    cloud.add_node(2, workers=8)
    assert cloud.cli("sync", "--from", cloud.root, "--stage", "pre").code == ExitCode.OK
    assert cloud.read_effective(2)["workers"] == 8


class TestChangesThatNoSyncHasSeen:
    """``--sync`` and ``watch --apply`` do not upload a node's changes, but no such change may hide an override."""

    @pytest.mark.parametrize("source", [COPIED, "override/common", "override/node", "globals"])
    @pytest.mark.parametrize("is_known_file", [False, True])
    @pytest.mark.sample("False-plugins/*", "True-override/common", "False-override/node", "True-globals")
    def test_rule_is_written_to_a_new_key(self, cloud: Cloud, source: str, is_known_file: bool) -> None:
        enable_data_source(cloud, source)
        cloud.path(2, source).unlink(missing_ok=True)
        if is_known_file:
            cloud.write(2, source, {"other": 0})
        cloud.sync()
        cloud.write(2, source, {"workers": 3, "other": 1})
        assert cloud.cli("override", "set", "workers=8", "--node", 2, "--sync").code == ExitCode.OK
        assert cloud.read(2, source) == {"workers": 8, "other": 1}
        assert cloud.read_effective(2, source)["other"] == (0 if is_known_file else 1)
        assert cloud.cli("override", "unset", "workers", "--node", 2, "--sync").code == ExitCode.OK
        assert cloud.read(2, source) == {"workers": 3, "other": 1}
        cloud.sync(node_changes="undo")
        assert cloud.read(2, source) == ({"other": 0} if is_known_file else {"workers": 3, "other": 1})

    def test_rule_is_written_to_a_new_key_in_a_known_block(self, cloud: Cloud) -> None:
        cloud.write(2, COPIED, {"nova": {"other": 0}})
        cloud.sync()
        cloud.write(2, COPIED, {"nova": {"other": 1, "port": 3}})
        assert cloud.cli("override", "set", "nova.port=8", "--node", 2, "--sync").code == ExitCode.OK
        assert cloud.read(2, COPIED) == {"nova": {"other": 1, "port": 8}}

    @pytest.mark.parametrize("is_raw", [False, True])
    def test_override_that_repeats_the_stored_value_hides_an_edit(self, cloud: Cloud, is_raw: bool) -> None:
        cloud.write(2, "astute", cloud.read(2) | {"workers": 3})
        if is_raw:
            cloud.call_api("PUT", None, "overrides", {"workers": 2})
        else:
            cloud.env.overrides.set("workers", 2, node=2)
        for _ in range(2):
            cloud.sync(node_changes="keep")
            assert cloud.read(2)["workers"] == 2

    def test_rule_removes_no_key_of_a_new_mapping(self, cloud: Cloud) -> None:
        cloud.write(2, COPIED, {"app": {"name": "a"}})
        cloud.sync()
        cloud.write(2, COPIED, {"app": {"name": "a", "db": {"user": "b"}}})
        cloud.env.overrides.set("app.db.port", 8, node=2, new_key=True)
        cloud.sync(node_changes="keep")
        assert cloud.read(2, COPIED) == {"app": {"name": "a", "db": {"user": "b", "port": 8}}}

    def test_rule_copies_no_password_that_fuel_has_replaced(self, fuel: Fuel) -> None:
        fuel.save(PASSWORD, "second-Secret")
        fuel.cloud.rewrite(2, **fuel.settings)
        fuel.cloud.write(2, "globals", compute_globals(fuel.settings))
        fuel.cloud.env.overrides.set("nova.port", 8, node=2, data_source="override/node")
        fuel.cloud.sync(node_changes="keep")
        assert fuel.cloud.read(2, "override/node") == {"nova": {"db_password": "second-Secret", "port": 8}}


@pytest.mark.sample(
    "upload-False-file-plugins/copied", "keep-False-block-plugins/copied", "keep-False-inner mapping-override/node"
)
@pytest.mark.parametrize("source", [COPIED, "override/node"])
@pytest.mark.parametrize("removed", ["file", "block", "inner mapping"])
@pytest.mark.parametrize("is_rule_written", [False, True])
@pytest.mark.parametrize("node_changes", ["upload", "keep"])
def test_rule_brings_back_no_deleted_key_beside_its_own(
    cloud: Cloud, source: str, removed: str, is_rule_written: bool, node_changes: Any
) -> None:
    remaining: dict[str, Any] = dict.fromkeys("abcd", 1)
    cloud.write(2, source, {"app": {"name": "a", "db": {"password": FIRST_PASSWORD, "port": 1}}, **remaining})
    cloud.sync()
    cloud.env.overrides.set("app.db.port", 8, node=2)
    if is_rule_written:
        cloud.sync()
    path = cloud.path(2, source)
    marker = "".join(line for line in path.read_text().splitlines(keepends=True) if line.startswith("#"))
    if removed == "inner mapping":
        remaining["app"] = {"name": "a"}
    path.write_text(marker + yaml.safe_dump(remaining))
    if removed == "file":
        path.unlink()

    cloud.sync(node_changes=node_changes)
    blocks = [block for name in HIERARCHY if (block := cloud.read(2, name).get("app"))]
    assert [block["db"] for block in blocks] == [{"port": 8}]
    cloud.env.overrides.unset("app.db.port", node=2)
    assert not cloud.env.sync(node_changes=node_changes).failures  # The loss of all keys may wait for approval.
    assert cloud.read(2, source) == ({} if removed == "file" else remaining)


@pytest.mark.sample("False-None-plugins/copied", "True-replacement1-override/node", "True-False-plugins/copied")
@pytest.mark.parametrize("source", [COPIED, "override/node"])
@pytest.mark.parametrize("replacement", [None, {}, False, "off", []])
@pytest.mark.parametrize("is_inner", [False, True])
def test_rule_brings_back_no_key_of_a_mapping_that_was_replaced(
    cloud: Cloud, source: str, replacement: Any, is_inner: bool
) -> None:
    cloud.write(2, source, {"app": {"db": {"password": FIRST_PASSWORD, "port": 1}}})
    cloud.sync()
    cloud.env.overrides.set("app.db.port", 8, node=2)
    cloud.sync()
    path = cloud.path(2, source)
    marker = "".join(line for line in path.read_text().splitlines(keepends=True) if line.startswith("#"))
    edited = {"app": {"db": replacement} if is_inner else replacement}
    path.write_text(marker + yaml.safe_dump(edited))

    cloud.env.sync()
    # A scalar or a list on the rule's path blocks the rule, as it would have if it had been there first.
    can_hold_rule = replacement is None or replacement == {}
    assert cloud.read(2, source) == ({"app": {"db": {"port": 8}}} if can_hold_rule else edited)
    cloud.env.overrides.unset("app.db.port", node=2)
    cloud.env.sync()
    assert FIRST_PASSWORD not in path.read_text()


@pytest.mark.parametrize(("key", "value"), [("app.db.password", "new-Secret"), ("app.db", {"password": "new-Secret"})])
def test_password_below_a_rule_does_not_return_to_a_deleted_block(cloud: Cloud, key: str, value: Any) -> None:
    cloud.write(2, COPIED, {"app": {"db": {"password": FIRST_PASSWORD}}, "a": 1, "b": 1})
    cloud.sync()
    cloud.env.overrides.set(key, value, node=2)
    cloud.sync()
    path = cloud.path(2, COPIED)
    marker = "".join(line for line in path.read_text().splitlines(keepends=True) if line.startswith("#"))
    path.write_text(f"{marker}a: 1\nb: 1\n")
    cloud.env.sync()
    cloud.env.overrides.unset(key, node=2)
    cloud.env.sync()
    assert cloud.read(2, COPIED) == {"a": 1, "b": 1}


def test_broken_file_stays_an_error_while_its_node_is_offline(fuel: Fuel) -> None:
    """Skipping a node says nothing about its files."""
    fuel.cloud.path(1, "globals").write_text("a: [")
    assert fuel.cloud.env.sync().exit_code != 0
    fuel.nailgun.get_node("1")["online"] = False
    fuel.cloud.sync()
    assert "ERROR" in fuel.cloud.cli("status").out
