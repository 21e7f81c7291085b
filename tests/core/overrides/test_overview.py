"""The overview describes the cloud, whatever the last run covered, and a command syncs only its nodes."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.overrides.tracking.states import DeploymentState
from configdb_sync.operations.findings.model import describe_drift_choices
from tests.support.cloud import Cloud
from tests.support.overview import assert_overview_is_sum_of_nodes

pytestmark = pytest.mark.slow
NODE_IDS = (1, 2, 3)


@pytest.fixture
def server() -> str:
    return "sqlite"


@pytest.fixture
def cloud(empty_cloud: Cloud) -> Cloud:
    cloud = empty_cloud
    for node_id in NODE_IDS:
        cloud.add_node(node_id, "primary-controller" if node_id == 1 else "compute")
        cloud.write(node_id, "globals", {"debug": False})
    cloud.sync()
    return cloud


def render_page(cloud: Cloud, directory: Path) -> str:
    cloud.cli("status", "--html", directory / "status.html")
    return (directory / "status.html").read_text()


def count_nodes_of_last_run(cloud: Cloud) -> int:
    return int(cloud.cli("status", "-f", "json").json["environments"][0]["last_run"]["node_count"])


@pytest.mark.sample("globals-watch", "astute-sync")
@pytest.mark.parametrize("finder", ["watch", "sync"])
@pytest.mark.parametrize("source", ["globals", "astute"])
def test_failure_outlasts_runs_on_other_nodes(cloud: Cloud, tmp_path: Path, finder: str, source: str) -> None:
    assert "could not" not in render_page(cloud, tmp_path), "a healthy cloud has no legend about failures"
    cloud.path(3, source).write_text("a: [")
    assert cloud.cli(finder).code == ExitCode.PARTIAL
    for command in ("sync --node 2", "override set workers=5 --node 1 --sync", "sync --stage pre --node 1"):
        assert cloud.cli(*command.split()).code == ExitCode.OK
        pages = assert_overview_is_sum_of_nodes(cloud, node_ids=NODE_IDS, failed_ids=[3])
    assert {file.data_source for file in pages["3"].files if "failed" in file.states} == {source, "globals"}
    assert cloud.cli("status").out.splitlines()[1].split()[:4] == ["5", "ERROR", "3", "1"]
    page = render_page(cloud, tmp_path)
    assert "3 nodes, 1 failed" in page
    assert "1 deployment unknown" in page
    cloud.rewrite(3, source)
    cloud.sync(node=3)
    assert_overview_is_sum_of_nodes(cloud, node_ids=NODE_IDS, failed_ids=[])


def test_nodes_that_only_the_watch_knows_to_be_broken_count_until_they_are_forgotten(cloud: Cloud) -> None:
    cloud.add_node(4)
    cloud.path(4).write_text("a: [")
    cloud.remove_node(3)
    cloud.cli("watch")
    assert_overview_is_sum_of_nodes(cloud, node_ids=[1, 2, 3, 4], failed_ids=[3, 4])
    assert cloud.cli("node", "forget", 3, "--delete").code == ExitCode.OK
    assert_overview_is_sum_of_nodes(cloud, node_ids=[1, 2, 4], failed_ids=[4])


def test_broken_file_does_not_keep_the_findings_of_other_files_open(cloud: Cloud) -> None:
    cloud.edit(3, "astute", "workers: 2", "workers: 3")
    cloud.path(3, "globals").write_text("a: [")
    cloud.cli("watch")
    cloud.cli("sync")
    pages = assert_overview_is_sum_of_nodes(cloud, failed_ids=[3])
    assert [(finding.kind, finding.data_source) for finding in pages["3"].findings] == [("node-failed", "globals")]


@pytest.mark.sample(
    "override set workers=9 --role*",
    "override unset workers --node 2 --sync-1-workers3",
    "history undo 1 --sync-1-workers4",
)
@pytest.mark.parametrize(
    ("command", "node_count", "workers"),
    [
        ("override set workers=9 --node 2 --sync", 1, [2, 9, 2]),
        ("override set workers=9 --role compute --sync", 2, [2, 9, 9]),
        ("override set workers=9 --all --sync", 3, [9, 7, 9]),
        ("override unset workers --node 2 --sync", 1, [2, 2, 2]),
        ("history undo 1 --sync", 1, [2, 2, 2]),
    ],
)
def test_change_syncs_only_its_nodes_and_accepts_no_edit(
    cloud: Cloud, command: str, node_count: int, workers: list[int]
) -> None:
    if "--role" not in command:
        cloud.env.overrides.set("workers", 7, node=2)
        cloud.sync()
    for node_id in (1, 2):
        cloud.edit(node_id, "astute", "port: 1", "port: 5")
    cloud.cli("watch")
    result = cloud.cli(*command.split())
    assert (result.code, "all in sync" in result.out) == (ExitCode.OK, False)
    assert (count_nodes_of_last_run(cloud), cloud.read_key("workers", NODE_IDS)) == (node_count, workers)
    for watch in (("watch", "--last"), ("watch",)):
        assert "drifted: nodes 1, 2 astute" in cloud.cli(*watch).out
    (finding,) = assert_overview_is_sum_of_nodes(cloud)["1"].findings
    assert finding.changes == ("~ nova.port: 1 -> 5",)


def test_change_for_a_role_does_not_fail_over_a_node_that_is_gone(cloud: Cloud) -> None:
    cloud.remove_node(3)
    result = cloud.cli("override", "set", "workers=9", "--role", "compute", "--sync")
    assert (result.code, cloud.read_key("workers")) == (ExitCode.OK, [2, 9])
    assert "node 3 not found" in result.out


def test_watch_syncs_only_the_pending_nodes(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 9, node=2)
    assert cloud.cli("watch", "--apply").code == ExitCode.OK
    assert (count_nodes_of_last_run(cloud), cloud.read_key("workers")) == (1, [2, 9])


@pytest.mark.parametrize("stage", [None, Stage.PRE])
def test_uploaded_edit_is_shown_for_a_week_without_an_alarm(cloud: Cloud, tmp_path: Path, stage: Stage | None) -> None:
    cloud.edit(2, "globals", "false", "true")
    cloud.sync(stage=stage)
    cloud.sync(node=1)
    assert cloud.cli("watch").code == ExitCode.OK
    (edit,) = assert_overview_is_sum_of_nodes(cloud)["2"].uploaded_edits
    assert edit.changes == ("~ debug: false -> true",)
    status = cloud.cli("status", "--exit-code")
    assert status.code == ExitCode.OK
    assert "uploaded edits from node 2" in status.out + status.err
    assert "uploaded edits from node 2" in render_page(cloud, tmp_path)
    cloud.clock.advance(8 * 86400)
    assert assert_overview_is_sum_of_nodes(cloud)["2"].uploaded_edits == []


def test_fuels_own_change_is_no_uploaded_edit(cloud: Cloud) -> None:
    cloud.rewrite(2, workers=3)
    cloud.sync(stage=Stage.PRE)
    assert assert_overview_is_sum_of_nodes(cloud)["2"].uploaded_edits == []


@pytest.mark.sample("sync --role compute --stage main-failed_ids1")
@pytest.mark.parametrize(
    ("command", "failed_ids"),
    [
        ("sync --node 2", [2]),
        ("sync --role compute --stage main", [2, 3]),
        ("override set workers=9 --node 3 --sync", [3]),
        ("sync", NODE_IDS),
    ],
)
def test_killed_run_fails_only_its_own_nodes(cloud: Cloud, command: str, failed_ids: list[int]) -> None:
    assert_overview_is_sum_of_nodes(cloud, failed_ids=[])
    state = cloud.command_line.state
    variables = {"CONFIGDB_SYNC_SETTINGS": str(state.with_suffix(".yaml")), "CONFIGDB_SYNC_FAILPOINT": "run-started"}
    arguments = [sys.executable, "-m", "configdb_sync", *command.split(), "--state", str(state)]
    assert subprocess.run(arguments, env=os.environ | variables, check=False).returncode == -signal.SIGKILL
    assert_overview_is_sum_of_nodes(cloud, node_ids=NODE_IDS, failed_ids=failed_ids)
    run_id = cloud.cli("status", "-f", "json").json["environments"][0]["last_run"]["id"]
    assert cloud.cli("history", "show", run_id, "-f", "json").json["node_results"] == []
    cloud.sync(node=1)
    assert_overview_is_sum_of_nodes(cloud, failed_ids=set(failed_ids) - {1})
    cloud.sync()
    assert_overview_is_sum_of_nodes(cloud, failed_ids=[])


@pytest.mark.sample("plugins/backup-watch", "astute-sync", "astute-sync --stage main")
@pytest.mark.parametrize("finder", ["watch", "sync", "sync --stage main"])
@pytest.mark.parametrize("source", ["plugins/backup", "astute"])
def test_status_names_the_broken_file_whoever_found_it(cloud: Cloud, finder: str, source: str) -> None:
    cloud.write(3, source, {})
    cloud.path(3, source).write_text("a: [")
    cloud.cli(*finder.split())
    assert f"node 3: file {source}.yaml" in cloud.cli("status").err


@pytest.mark.parametrize("kind", ["withheld", "unknown-origin", "drifted"])
def test_queries_warn_while_a_file_is_known_to_differ(cloud: Cloud, kind: str) -> None:
    source = "plugins/backup"
    cloud.write(2, source, dict.fromkeys("abcde", 1))
    cloud.sync()
    if kind == "withheld":
        cloud.write(2, source, {"a": 7, "new": 1})
    elif kind == "drifted":
        cloud.edit(2, source, "a: 1", "a: 7")
    else:
        cloud.env.overrides.set("a", 7, node=2)
        cloud.sync()
        cloud.load_and_dump(2, source)
        cloud.env.overrides.unset("a", node=2)
    cloud.cli("watch" if kind == "drifted" else "sync")
    for command in ("lookup a --node 2 --quiet", "lookup new --node 2", "find a", "find new", "diff --key a"):
        assert f"{source} on node 2 ({kind})" in cloud.cli(*command.split()).err, command
    assert kind in cloud.cli("lookup", "a", "--node", 2, "--explain", "-f", "json").json["unevaluated"][-1]
    for command in ("lookup debug --node 1", "find a --node 1,3", f"lookup a --node 2 --from {cloud.root}"):
        assert "ConfigDB differs" not in cloud.cli(*command.split()).err, command
    cloud.write(2, source, dict.fromkeys("abcde", 1))
    cloud.sync()
    assert "ConfigDB differs" not in cloud.cli("find", "a").err


def shrink_files(cloud: Cloud) -> None:
    for node_id in NODE_IDS:
        cloud.write(node_id, "globals", dict.fromkeys(["debug", *"abcd"], False))
    cloud.sync()
    for node_id in NODE_IDS:
        cloud.write(node_id, "globals", {"debug": False})


def approve_printed_digest(cloud: Cloud, *command: object) -> str:
    (digest,) = set(re.findall(r"approve ([0-9a-f]{12})", cloud.cli(*command).out))
    return cloud.cli("approve", digest).err


@pytest.mark.parametrize("finder", ["watch", "sync"])
def test_approval_can_be_used_node_by_node_for_exactly_its_changes(cloud: Cloud, finder: str) -> None:
    shrink_files(cloud)
    approve_printed_digest(cloud, finder)
    for node_id in (1, 2):
        cloud.cli("watch")
        cloud.sync(node=node_id)
    cloud.write(3, "globals", {"debug": True})
    assert cloud.cli("sync", "--node", 3).code == ExitCode.UNSAFE
    shrink_files(cloud)
    cloud.cli("watch")
    assert cloud.cli("sync", "--node", 1).code == ExitCode.UNSAFE, "an approval works once"


def test_sync_of_other_nodes_than_the_approved_plan_prints_a_digest_that_works(cloud: Cloud) -> None:
    shrink_files(cloud)
    assert "same nodes" in approve_printed_digest(cloud, "plan")
    approve_printed_digest(cloud, "sync", "--node", 1)
    cloud.sync(node=1)


def test_status_and_page_name_both_choices_for_drift(cloud: Cloud, tmp_path: Path) -> None:
    cloud.edit(2, "globals", "false", "true")
    cloud.cli("watch")
    assert describe_drift_choices(5) in cloud.cli("status").err
    text = re.sub("<[^>]+>", "", render_page(cloud, tmp_path))
    assert describe_drift_choices(5).replace("`", "") in text


def test_key_file_and_node_have_one_label(cloud: Cloud, tmp_path: Path) -> None:
    cloud.cli("override", "set", "workers=9", "--node", 2, "--sync")
    page = render_page(cloud, tmp_path)
    assert ("1 deployment unknown" in page, "not deployed yet" in page) == (True, False)
    assert assert_overview_is_sum_of_nodes(cloud)["2"].deployments == (DeploymentState.UNKNOWN,)
