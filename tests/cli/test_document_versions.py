"""U17: the versions of a document, kept by the embedded ConfigDB or, for tuning-box, in the local database."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api.embedded import connect_embedded
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.connect import connect
from configdb_sync.overrides.storage import RENDER_COMMENT
from configdb_sync.store.versions import EXTERNAL_CHANGE_COMMENT
from tests.support.command_line import SKIP_TYPO_CHECKS, CommandLine, Result
from tests.support.trees import create_node_trees

ENV = 71
NODE = (("nodes", "46"),)
VALUES = {"debug": False, "block": {"x": 1}, "admin": {"password": "CANARY-p"}}

without_server_history = pytest.mark.parametrize("document", ["tuning-box", "imitated"], indirect=True)


@dataclass(frozen=True)
class DocumentCommands:
    """Runs commands on one document. ``client`` is the connection of another tool to the same server."""

    command_line: CommandLine
    server_options: tuple[str, ...]
    client: ConfigDBClient
    definition_id: int

    def run(self, command: str, *arguments: str, stdin: str = "", code: ExitCode = ExitCode.OK) -> Result:
        address = ("--env", ENV, "-r", "globals", "--level", "nodes=46")
        result = self.command_line(*command.split(), *self.server_options, *address, *arguments, stdin=stdin)
        assert result.code == code, result.err
        return result

    def override(self, key: str, *arguments: str, stdin: str = "") -> None:
        self.run("config override", *SKIP_TYPO_CHECKS, "-k", key, *arguments, stdin=stdin)

    def write_three_versions(self) -> None:
        self.override("debug", "-t", "int", "-v", "1", "--reason", "ticket ∑ 5%\nmore")
        self.override("admin.password", "-t", "str", "--value-file", "-", stdin="CANARY-new")
        self.run("config rm-override", "-k", "debug")

    def list_versions(self, *arguments: str) -> Any:
        return self.run("history list", *arguments, "-f", "json").json["versions"]

    def list_comments(self, *arguments: str) -> list[str | None]:
        return [version["comment"] for version in self.list_versions(*arguments)]

    def read_overrides(self) -> Any:
        return self.client.get_overrides(ENV, NODE, self.definition_id)


def create_document(client: ConfigDBClient) -> int:
    """Store ``VALUES`` for the node, without overrides, and return the ID of the resource definition."""
    environment = client.get_environment(ENV)
    if environment is None:
        component = client.create_component(f"admin/{ENV}", ["globals"])
        environment = client.create_environment(ENV, [component.id], ["nodes"])
    definition_id = client.get_definitions(environment)["globals"].id
    client.put_values(ENV, NODE, definition_id, VALUES)
    if client.get_overrides(ENV, NODE, definition_id):  # The real tuning-box is shared between tests.
        client.put_overrides(ENV, NODE, definition_id, {})
    return definition_id


@pytest.fixture(params=["embedded", "tuning-box", "imitated"])
def document(request: pytest.FixtureRequest, cli: CommandLine, tmp_path: Path) -> Iterator[DocumentCommands]:
    """A document on the embedded server, on tuning-box 0.1.0, or on a server that imitates tuning-box's master."""
    if request.param == "tuning-box":
        url = request.getfixturevalue("legacy_url")
        with connect(url) as client:
            yield DocumentCommands(cli, ("--configdb", url), client, create_document(client))
        return
    cli.mimics_tuning_box = request.param == "imitated"
    database_url = f"sqlite:///{tmp_path}/configdb.sqlite"
    with connect_embedded(database_url) as client:
        yield DocumentCommands(cli, ("--configdb-database", database_url), client, create_document(client))


def test_versions_record_author_time_run_and_reason(document: DocumentCommands) -> None:
    assert "has no overrides" in document.run("history list").out
    document.write_three_versions()
    _, *rows = document.run("history list").out.splitlines()
    assert [row.split()[0] for row in rows] == ["3", "2", "1"]
    assert rows[2].endswith("ticket ∑ 5%\\u000amore")
    versions = document.list_versions()
    assert versions[2]["comment"] == "ticket ∑ 5%\nmore"
    assert len({version["run"] for version in versions}) == 3
    assert all(version["run"].startswith("req-") and version["author"] for version in versions)
    assert versions[2]["time"] < versions[1]["time"] < versions[0]["time"]
    assert len(document.list_versions("--values")) == 1


def test_diff_compares_versions_and_masks_secrets(document: DocumentCommands) -> None:
    document.write_three_versions()
    output = document.run("diff", "--exit-code", code=ExitCode.DRIFT).out
    assert "version 2 to 3" in output
    assert "- debug: 1" in output
    output = document.run("diff", "--old", "1", "--new", "2").out
    assert "+ admin.password: " in output
    assert "CANARY" not in output
    assert document.run("diff", "--new", "1", "-f", "json").json["changes"][0]["after"] == "1"
    assert "version 0 to 1" in document.run("diff", "--values").out
    document.run("diff", "--old", "3", "--exit-code")


def test_undo_and_restore_add_versions(document: DocumentCommands) -> None:
    document.write_three_versions()
    result = document.run("history undo", "last")
    assert "reverted: debug." in result.out
    assert result.err == ""
    assert document.read_overrides()["debug"] == 1
    assert "reverted: admin." in document.run("history undo", "--to", "1", "--reason", "too much").out
    assert document.read_overrides() == {"debug": 1}
    assert document.list_comments()[:2] == ["too much", "undo version 3"]
    assert "nothing to do" in document.run("history undo", "--to", "1").out
    document.run("history undo", "--to", "0")
    assert document.read_overrides() == {}
    assert [version["number"] for version in document.list_versions()] == [6, 5, 4, 3, 2, 1]


def test_undo_of_first_version_empties_the_document(document: DocumentCommands) -> None:
    assert "no versions" in document.run("history undo", "last", code=ExitCode.USAGE).err
    document.override("debug", "-t", "int", "-v", "1")
    document.run("history undo", "last")
    assert document.read_overrides() == {}


def test_undo_of_values_warns_that_a_sync_replaces_them(document: DocumentCommands) -> None:
    document.run("config set", "-k", "debug", "-t", "bool", "-v", "true")
    assert "next sync overwrites" in document.run("history undo", "last", "--values").err
    assert document.client.get_values(ENV, NODE, document.definition_id) == VALUES


def test_unknown_version_error_lists_available_versions(document: DocumentCommands) -> None:
    document.write_three_versions()
    for command in ("history undo --to 99", "diff --old 99"):
        error = document.run(command, code=ExitCode.USAGE).err
        assert "version 99" in error
        assert "3, 2, 1" in error


@without_server_history
def test_external_change_becomes_a_version(document: DocumentCommands) -> None:
    document.write_three_versions()
    our_overrides = document.read_overrides()
    document.client.put_overrides(ENV, NODE, document.definition_id, {"theirs": 1})
    version = document.list_versions()[0]
    assert (version["number"], version["author"], version["run"]) == (4, None, None)
    assert "+ theirs: 1" in document.run("diff").out
    assert "nothing to do" in document.run("history undo", "--to", "4").out
    document.run("history undo", "last")
    assert document.read_overrides() == our_overrides
    assert document.list_comments()[:2] == ["undo version 4", EXTERNAL_CHANGE_COMMENT]
    document.run("history undo", "--to", "4")
    assert document.read_overrides() == {"theirs": 1}


@without_server_history
def test_only_the_configured_number_of_versions_is_kept(document: DocumentCommands) -> None:
    for number in range(5):
        document.override("debug", "-t", "int", "-v", str(number), "--keep-versions", "3")
    assert [version["number"] for version in document.list_versions()] == [5, 4, 3]
    assert len(document.list_versions("--keep-versions", "2")) == 2


@without_server_history
def test_existing_content_and_loaded_dump_are_recorded_as_versions(
    document: DocumentCommands, cli: CommandLine, tmp_path: Path
) -> None:
    assert document.list_comments("--values") == [EXTERNAL_CHANGE_COMMENT]
    levels = () if document.client.get_capabilities().supports_level_listing else ("--level", "nodes=46")
    result = cli("admin", "dump", *document.server_options, "--env", ENV, *levels, tmp_path / "dump")
    assert result.code == ExitCode.OK, result.err
    document.run("config set", "-k", "debug", "-t", "int", "-v", "5")
    result = cli("admin", "load", *document.server_options, "--replace", "--reason", "back", tmp_path / "dump")
    assert result.code == ExitCode.OK, result.err
    assert document.list_comments("--values") == ["back", None, EXTERNAL_CHANGE_COMMENT]


@pytest.fixture
def nodes_dir(cli: CommandLine, tmp_path: Path) -> Path:
    """Two node trees that were synced to a server without a history."""
    cli.mimics_tuning_box = True
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2")
    assert cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    return nodes_dir


def list_version_fields(cli: CommandLine, field: str, node_id: str, data_source: str, *options: str) -> list[Any]:
    """Return one field of each version of a node's document, the newest first."""
    result = cli("history", "list", "-r", data_source, "--level", f"nodes={node_id}", *options, "-f", "json")
    assert result.code == ExitCode.OK, result.err
    return [version[field] for version in result.json["versions"]]


def get_last_run_id(cli: CommandLine) -> str:
    return str(cli("history", "show", "last", "--format", "json").json["id"])


def test_upload_creates_a_version_with_the_run_id(cli: CommandLine, nodes_dir: Path) -> None:
    first_run_id = get_last_run_id(cli)
    assert list_version_fields(cli, "run", "2", "astute", "--values") == [first_run_id]
    astute = nodes_dir / "node-1/etc/fuel/cluster/5/astute.yaml"
    astute.write_text(astute.read_text().replace("workers: 4", "workers: 5"))
    assert cli("sync").code == ExitCode.OK
    assert list_version_fields(cli, "run", "1", "astute", "--values") == [get_last_run_id(cli), first_run_id]
    assert list_version_fields(cli, "run", "1", "globals", "--values") == [first_run_id]
    output = cli("diff", "-r", "astute", "--level", "nodes=1", "--values").out
    assert "~ nova.workers: 4 -> 5" in output
    assert "CANARY" not in output


def test_documents_written_by_rules_have_versions(cli: CommandLine, nodes_dir: Path) -> None:
    assert cli("override", "set", "use_syslog=false", "--all").code == ExitCode.OK
    assert list_version_fields(cli, "comment", "1", "globals") == [RENDER_COMMENT]
    create_node_trees(nodes_dir, "3")
    assert cli("sync").code == ExitCode.OK
    assert list_version_fields(cli, "run", "3", "globals") == [get_last_run_id(cli)]
    cli("override", "unset", "use_syslog", "--all", "--reason", "over")
    assert list_version_fields(cli, "comment", "3", "globals") == [RENDER_COMMENT] * 2


def test_forgetting_a_node_can_be_undone(cli: CommandLine, nodes_dir: Path) -> None:
    (nodes_dir / "node-2").rename(nodes_dir.parent / "removed")
    assert cli("node", "forget", "--from", nodes_dir, "--remove").code == ExitCode.OK
    assert "node" in list_version_fields(cli, "comment", "2", "globals", "--values")[0]
    result = cli("history", "undo", "last", "-r", "globals", "--level", "nodes=2", "--values")
    assert "reverted: use_syslog, glance." in result.out


@pytest.mark.usefixtures("nodes_dir")
def test_history_of_the_records_data_source_is_rejected(cli: CommandLine) -> None:
    result = cli("history", "list", "-r", "records")
    assert result.code == ExitCode.USAGE
    assert "override rules" in result.err


@pytest.mark.parametrize("document", ["embedded"], indirect=True)
def test_no_local_versions_are_stored_with_the_embedded_server(document: DocumentCommands, cli: CommandLine) -> None:
    document.override("debug", "-t", "int", "-v", "1")
    with closing(sqlite3.connect(cli.state / "configdb-sync.sqlite")) as connection:
        assert connection.execute("SELECT COUNT(*) FROM document_versions").fetchone() == (0,)
    assert len(document.list_versions()) == 1
