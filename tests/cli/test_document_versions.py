"""The versions of a document, which the embedded ConfigDB keeps and tuning-box does not."""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.connect import connect
from configdb_sync.core.overrides.store.storage import RENDER_COMMENT
from tests.support.command_line import SKIP_TYPO_CHECKS, CommandLine, Result
from tests.support.trees import create_node_trees

ENV = 71
NODE = (("nodes", "46"),)
VALUES = {"debug": False, "block": {"x": 1}, "admin": {"password": "CANARY-p"}}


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


@pytest.fixture
def document(request: pytest.FixtureRequest, cli: CommandLine, tmp_path: Path) -> Iterator[DocumentCommands]:
    """A document on the embedded server, on tuning-box 0.1.0, or on a server that imitates tuning-box's master."""
    server = getattr(request, "param", "embedded")
    if server == "tuning-box":
        url = request.getfixturevalue("legacy_url")
        with connect(url) as client:
            yield DocumentCommands(cli, ("--configdb", url), client, create_document(client))
        return
    cli.mimics_tuning_box = server == "imitated"
    database_url = f"sqlite:///{tmp_path}/configdb.sqlite"
    with connect_embedded(database_url) as client:
        yield DocumentCommands(cli, ("--configdb-database", database_url), client, create_document(client))


@pytest.mark.slow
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


@pytest.mark.slow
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


@pytest.mark.parametrize("document", ["tuning-box", "imitated"], indirect=True)
@pytest.mark.parametrize("command", ["history list", "history show last", "diff"])
def test_server_without_versions_is_named_in_the_error(document: DocumentCommands, command: str) -> None:
    error = document.run(command, code=ExitCode.CONFIGDB).err
    assert "tuning-box" in error
    assert "keeps no versions" in error


@pytest.mark.slow
def test_unknown_version_error_lists_available_versions(document: DocumentCommands) -> None:
    document.write_three_versions()
    for command in ("history show 99", "diff --old 99"):
        error = document.run(command, code=ExitCode.USAGE).err
        assert "version 99" in error
        assert "3, 2, 1" in error


@pytest.mark.slow
def test_loaded_dump_is_a_version(document: DocumentCommands, cli: CommandLine, tmp_path: Path) -> None:
    result = cli("admin", "dump", *document.server_options, "--env", ENV, tmp_path / "dump")
    assert result.code == ExitCode.OK, result.err
    document.run("config set", "-k", "debug", "-t", "int", "-v", "5")
    result = cli("admin", "load", *document.server_options, "--replace", "--reason", "back", tmp_path / "dump")
    assert result.code == ExitCode.OK, result.err
    assert document.list_comments("--values") == ["back", None, None]


@pytest.fixture
def nodes_dir(cli: CommandLine, tmp_path: Path) -> Path:
    """Two node trees that were synced."""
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


@pytest.mark.slow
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


@pytest.mark.slow
def test_documents_written_by_rules_have_versions(cli: CommandLine, nodes_dir: Path) -> None:
    assert cli("override", "set", "use_syslog=false", "--all").code == ExitCode.OK
    assert list_version_fields(cli, "comment", "1", "globals") == [RENDER_COMMENT]
    create_node_trees(nodes_dir, "3")
    assert cli("sync").code == ExitCode.OK
    assert list_version_fields(cli, "run", "3", "globals") == [get_last_run_id(cli)]
    cli("override", "unset", "use_syslog", "--all", "--reason", "over")
    assert list_version_fields(cli, "comment", "3", "globals") == [RENDER_COMMENT] * 2


@pytest.mark.slow
def test_forgotten_node_keeps_its_versions(cli: CommandLine, nodes_dir: Path) -> None:
    (nodes_dir / "node-2").rename(nodes_dir.parent / "removed")
    assert cli("node", "forget", "--from", nodes_dir, "--delete").code == ExitCode.OK
    assert "node" in list_version_fields(cli, "comment", "2", "globals", "--values")[0]
    result = cli("history", "show", "last", "-r", "globals", "--level", "nodes=2", "--values")
    assert "- use_syslog: true" in result.out


@pytest.mark.slow
@pytest.mark.usefixtures("nodes_dir")
def test_history_of_the_bookkeeping_data_source_is_rejected(cli: CommandLine) -> None:
    result = cli("history", "list", "-r", "bookkeeping")
    assert result.code == ExitCode.USAGE
    assert "override rules" in result.err
