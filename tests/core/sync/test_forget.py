"""``node forget`` shows the data of removed nodes, and deletes it on request."""

import json
import shutil
from pathlib import Path
from typing import Any

import pytest
from werkzeug.wrappers import Request, Response

from configdb_sync.api import Workspace
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.jsonvalues import dumps
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.sync.cleanup.removed_nodes import RemovedNodeCleaner
from configdb_sync.errors import SettingsError
from tests.core.sync.helpers import remove_override, set_override
from tests.support.command_line import CommandLine
from tests.support.nailgun import Nailgun
from tests.support.trees import create_node_tree, create_node_trees


def forget(cli: CommandLine, *options: object, code: ExitCode = ExitCode.OK) -> Any:
    """Run ``node forget``, check its exit code, and return its JSON output."""
    result = cli("node", "forget", "--env", 5, *options, "--format", "json")
    assert result.code == code, result.out + result.err
    assert "CANARY" not in result.out
    return result.json


def sync(cli: CommandLine, nodes_dir: Path) -> None:
    result = cli("sync", "--env", 5, "--from", nodes_dir)
    assert result.code == ExitCode.OK, result.out + result.err


def override_use_syslog(cli: CommandLine, node_id: str) -> None:
    set_override(cli, "globals", node_id, "use_syslog", False, "--reason", "because")


def get_stored_json(cli: CommandLine, node_id: str, data_source: str, kind: str = "values") -> str:
    with Workspace(cli.state) as workspace, workspace.session.open_client() as client:
        definition_id = OverrideStorage.open(client, 5).definitions[data_source]
        document, _etag = client.get_with_etag(5, (("nodes", node_id),), definition_id, kind)
        return dumps(document)


@pytest.mark.slow
def test_nothing_to_forget_while_all_nodes_exist(cli: CommandLine, nodes_dir: Path, nailgun: Nailgun) -> None:
    sync(cli, nodes_dir)
    assert forget(cli, "--from", nodes_dir)["nodes"] == []
    assert forget(cli, "--nailgun", nailgun.url)["nodes"] == []
    assert "no node to forget" in cli("node", "forget", "--env", 5, "--from", nodes_dir).out


@pytest.mark.slow
@pytest.mark.parametrize("content", ["another environment", "nothing"])
def test_wrong_directory_proves_no_node_gone(cli: CommandLine, nodes_dir: Path, tmp_path: Path, content: str) -> None:
    """Forgetting is irreversible, so finding no node is no evidence that one was removed."""
    sync(cli, nodes_dir)
    if content == "nothing":
        (tmp_path / "other/node-9").mkdir(parents=True)
    else:
        create_node_tree(tmp_path / "other", "9", env=6)
    cli.pop_writes()
    assert cli("node", "forget", "--env", 5, "--from", tmp_path / "other", "--delete").code == ExitCode.USAGE
    assert cli.pop_writes() == []


@pytest.mark.slow
def test_preview_changes_nothing(cli: CommandLine, nodes_dir: Path) -> None:
    sync(cli, nodes_dir)
    override_use_syslog(cli, "3")
    shutil.rmtree(nodes_dir / "node-3")
    cli.pop_writes()
    preview = cli("node", "forget", "--env", 5, "--from", nodes_dir)
    assert preview.code == ExitCode.OK
    assert "node 3 (node-3.example.com)" in preview.out
    assert "raw override in globals of use_syslog for level /nodes/3/ by" in preview.out
    assert "because" in preview.out
    assert "astute: values of 7 keys" in preview.out
    assert "--delete" in preview.out
    assert "CANARY" not in preview.out
    assert cli("node", "forget", "--env", 5, "--from", nodes_dir).out == preview.out
    assert cli.pop_writes() == []


@pytest.mark.slow
def test_only_the_removed_nodes_data_is_deleted(cli: CommandLine, nodes_dir: Path) -> None:
    sync(cli, nodes_dir)
    shutil.rmtree(nodes_dir / "node-3")
    cli.pop_writes()
    assert forget(cli, "--from", nodes_dir, "--delete")["forgotten"] == ["3"]
    *removals, index_update = cli.pop_writes()
    assert all("/nodes/3/" in request.path and request.body == b"{}" for request in removals)
    assert "/nodes/" not in index_update.path
    assert get_stored_json(cli, "3", "astute") == "{}"
    assert get_stored_json(cli, "2", "astute") != "{}"
    assert forget(cli, "--from", nodes_dir)["nodes"] == []
    cli.pop_writes()
    sync(cli, nodes_dir)
    assert cli.pop_writes() == []


@pytest.mark.slow
def test_node_with_overrides_is_forgotten_only_with_remove_overrides(cli: CommandLine, nodes_dir: Path) -> None:
    sync(cli, nodes_dir)
    override_use_syslog(cli, "3")
    shutil.rmtree(nodes_dir / "node-3")
    result = cli("node", "forget", "--env", 5, "--from", nodes_dir, "--delete")
    assert result.code == ExitCode.OK
    assert "Nodes with overrides are kept: 3" in result.out
    assert get_stored_json(cli, "3", "globals") != "{}"
    assert get_stored_json(cli, "3", "globals", "overrides") != "{}"
    assert get_stored_json(cli, "3", "astute") != "{}"
    remaining_nodes = forget(cli, "--from", nodes_dir)["nodes"]
    assert [document["data_source"] for document in remaining_nodes[0]["documents"]] == ["astute", "globals"]
    assert remaining_nodes[0]["documents"][1]["overrides"] == ["use_syslog"]
    forget(cli, "--from", nodes_dir, "--delete", "--remove-overrides")
    assert get_stored_json(cli, "3", "globals") == get_stored_json(cli, "3", "globals", "overrides") == "{}"
    assert forget(cli, "--from", nodes_dir)["nodes"] == []


@pytest.mark.slow
def test_returning_node_gets_its_own_values_back(cli: CommandLine, nodes_dir: Path, tmp_path: Path) -> None:
    """An override that was in the file when the node left does not become the node's own value."""
    sync(cli, nodes_dir)
    original_content = (nodes_dir / "node-3/etc/hiera/globals.yaml").read_bytes()
    override_use_syslog(cli, "3")
    sync(cli, nodes_dir)
    assert (nodes_dir / "node-3/etc/hiera/globals.yaml").read_bytes() != original_content
    (nodes_dir / "node-3").rename(tmp_path / "elsewhere")
    remove_override(cli, "globals", "3", "use_syslog")
    assert "node returns: use_syslog" in cli("node", "forget", "--env", 5, "--from", nodes_dir, "--delete").out
    (tmp_path / "elsewhere").rename(nodes_dir / "node-3")
    sync(cli, nodes_dir)
    assert (nodes_dir / "node-3/etc/hiera/globals.yaml").read_bytes() == original_content


@pytest.mark.slow
def test_nailgun_decides_which_nodes_exist(cli: CommandLine, nodes_dir: Path, nailgun: Nailgun) -> None:
    sync(cli, nodes_dir)
    shutil.rmtree(nodes_dir / "node-3")
    nailgun.get_node("2")["online"] = False  # An offline node still exists.
    assert forget(cli, "--from", nodes_dir, "--nailgun", nailgun.url)["nodes"] == []
    nailgun.nodes.remove(nailgun.get_node("3"))
    result = forget(cli, "--nailgun", nailgun.url, "--delete")
    assert result["forgotten"] == ["3"]


@pytest.mark.slow
def test_records_from_another_source_are_kept(cli: CommandLine, nodes_dir: Path, tmp_path: Path) -> None:
    sync(cli, nodes_dir)
    other_nodes_dir = create_node_trees(tmp_path / "other", "1", "2")
    result = cli("node", "forget", "--env", 5, "--from", other_nodes_dir, "--delete")
    assert result.code == ExitCode.OK
    assert f"also synced from directory:{nodes_dir}" in result.out
    assert get_stored_json(cli, "3", "astute") == "{}"
    sync(cli, nodes_dir)  # The node still exists there, and has its record.
    assert get_stored_json(cli, "3", "astute") != "{}"


@pytest.mark.slow
def test_all_nodes_are_forgotten_if_nailgun_lacks_the_environment(
    cli: CommandLine, nodes_dir: Path, nailgun: Nailgun
) -> None:
    sync(cli, nodes_dir)
    set_override(cli, "globals", None, "x", 1)
    nailgun.cluster["id"] = 6
    for node in nailgun.nodes:
        node["cluster"] = None
    result = cli("node", "forget", "--env", 5, "--nailgun", nailgun.url, "--delete", "--remove-overrides")
    assert result.code == ExitCode.OK
    assert "Nailgun has no environment 5" in result.out
    assert [get_stored_json(cli, node, "astute") for node in "123"] == ["{}"] * 3
    assert cli("config", "get", "--env", 5, "-r", "globals", "--overrides", "-f", "json").json == {"x": 1}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "body", "is_only_one_url"), [(200, "[]", True), (404, "{}", True), (404, "<html>", False)]
)
def test_wrong_node_list_from_nailgun_removes_nothing(
    cli: CommandLine, nodes_dir: Path, nailgun: Nailgun, status: int, body: str, is_only_one_url: bool
) -> None:
    def respond(request: Request) -> Response:
        is_wrong = "cluster_id" in request.args or not is_only_one_url
        content = (body, status) if is_wrong else (json.dumps(nailgun.nodes), 200)
        return Response(*content, content_type="application/json")

    sync(cli, nodes_dir)
    cli.pop_writes()
    nailgun.handlers["/nodes"] = respond
    assert cli("node", "forget", "--env", 5, "--nailgun", nailgun.url, "--delete").code == ExitCode.NODES
    assert cli.pop_writes() == []


@pytest.mark.slow
def test_another_environment_is_not_touched(cli: CommandLine, nodes_dir: Path, tmp_path: Path) -> None:
    sync(cli, nodes_dir)
    other_nodes_dir = tmp_path / "other"
    create_node_tree(other_nodes_dir, "9", env=6)
    assert cli("sync", "--env", 6, "--from", other_nodes_dir).code == ExitCode.OK
    shutil.rmtree(nodes_dir / "node-3")
    forget(cli, "--from", nodes_dir, "--delete")
    cli.pop_writes()
    assert cli("sync", "--env", 6, "--from", other_nodes_dir).code == ExitCode.OK
    assert cli.pop_writes() == []


@pytest.mark.slow
def test_concurrently_changed_document_is_kept(
    cli: CommandLine, nodes_dir: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    sync(cli, nodes_dir)
    shutil.rmtree(nodes_dir / "node-3")
    find = RemovedNodeCleaner.find

    def find_then_modify(self: RemovedNodeCleaner, *arguments: Any) -> Any:
        candidates = find(self, *arguments)
        with Workspace(cli.state) as workspace, workspace.session.open_client() as client:
            client.put_values(
                5, (("nodes", "3"),), OverrideStorage.open(client, 5).definitions["astute"], {"debug": True}
            )
        return candidates

    monkeypatch.setattr(RemovedNodeCleaner, "find", find_then_modify)
    result = cli("node", "forget", "--env", 5, "--from", nodes_dir, "--delete")
    assert result.code == ExitCode.PARTIAL
    assert "node 3, data source astute: the values were changed" in result.out
    assert get_stored_json(cli, "3", "astute") != "{}"
    assert get_stored_json(cli, "3", "globals") == "{}"


@pytest.mark.parametrize("flags", [["--from", "mcollective"], ["--remove-overrides"], ["2", "--delete"]])
def test_invalid_request_changes_nothing(cli: CommandLine, nodes_dir: Path, flags: list[str]) -> None:
    sync(cli, nodes_dir)
    shutil.rmtree(nodes_dir / "node-3")
    cli.pop_writes()
    assert cli("node", "forget", *flags).code == ExitCode.USAGE
    assert cli.pop_writes() == []


@pytest.mark.slow
def test_forget_rejects_mcollective_as_the_list_of_existing_nodes(cli: CommandLine, nodes_dir: Path) -> None:
    sync(cli, nodes_dir)
    with Workspace(cli.state) as workspace, pytest.raises(SettingsError, match="Nailgun"):
        workspace.environment(5, "mcollective").nodes.forget(remove=True)


@pytest.mark.slow
def test_forget_with_default_directory_removes_only_nodes_synced_from_it(
    cli: CommandLine, nodes_dir: Path, tmp_path: Path
) -> None:
    sync(cli, nodes_dir)
    subset = create_node_trees(tmp_path / "subset", "7", "8", "9")
    sync(cli, subset)
    shutil.rmtree(subset / "node-8")
    shutil.rmtree(subset / "node-9")
    assert forget(cli, "node-9", "--delete")["forgotten"] == ["9"]
    result = forget(cli, "--delete")
    assert result["forgotten"] == ["8"]
    assert "1, 2, 3" in result["notes"][0]


@pytest.mark.slow
def test_forget_works_without_etags_or_history(cli: CommandLine, nodes_dir: Path) -> None:
    """tuning-box lists the level values that it has seen, but records no authors."""
    cli.mimics_tuning_box = True
    sync(cli, nodes_dir)
    override_use_syslog(cli, "3")
    shutil.rmtree(nodes_dir / "node-3")
    result = cli("node", "forget", "--env", 5, "--from", nodes_dir)
    assert "raw override in globals of use_syslog" in result.out
    forget(cli, "--from", nodes_dir, "--delete", "--remove-overrides")
    assert forget(cli, "--from", nodes_dir)["nodes"] == []
    assert get_stored_json(cli, "2", "astute") != "{}"


@pytest.mark.slow
def test_forget_works_with_outer_levels(cli: CommandLine, nodes_dir: Path) -> None:
    levels = ("--levels", "cluster=%{deployment_id},nodes=%{uid}")
    assert cli("sync", "--env", 5, "--from", nodes_dir, *levels).code == ExitCode.OK
    shutil.rmtree(nodes_dir / "node-3")
    assert forget(cli, "--from", nodes_dir, "--delete")["forgotten"] == ["3"]
    assert forget(cli, "--from", nodes_dir)["nodes"] == []


@pytest.mark.slow
def test_named_node_of_another_directory_is_not_taken_for_gone(
    cli: CommandLine, nodes_dir: Path, tmp_path: Path
) -> None:
    sync(cli, create_node_trees(tmp_path / "other", "9"))
    sync(cli, nodes_dir)
    cli.pop_writes()
    result = cli("node", "forget", 9, "--env", 5, "--delete")
    assert result.code == ExitCode.USAGE
    assert "may still exist elsewhere" in result.err
    assert cli.pop_writes() == []
