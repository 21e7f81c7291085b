"""Bad input or a failing server gives a clear error, and the rest is still synced."""

import json
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

import pytest

from configdb_sync.api.wiring import session
from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse
from tests.core.sync.helpers import (
    change_stored_value,
    delete_local_records,
    get_effective,
    get_values,
    remove_override,
    set_override,
    without_retry_delays,
)
from tests.support.clocks import ManualClock
from tests.support.command_line import SKIP_TYPO_CHECKS, CommandLine, Interceptor, snapshot_contents
from tests.support.trees import GLOBALS, create_node_tree


class SyncResult(NamedTuple):
    """A sync's exit code, and its standard output and error combined."""

    code: int
    text: str


def sync(cli: CommandLine, nodes_dir: Path, *options: object) -> SyncResult:
    result = cli("sync", "--env", 5, "--from", nodes_dir, *options)
    assert "CANARY" not in result.out + result.err
    return SyncResult(result.code, result.out + result.err)


def test_error_names_the_missing_directory(cli: CommandLine, tmp_path: Path) -> None:
    code, text = sync(cli, tmp_path / "nowhere")
    assert code == ExitCode.USAGE
    assert "nowhere" in text
    assert "node-<id>/etc/hiera" in text


@pytest.mark.parametrize(
    ("flag", "value", "message"),
    [
        ("--data-sources", "more,**", "invalid data_sources entry '**'"),
        ("--data-sources", "a=x,a=y", "invalid data_sources entry 'a=y'"),
        ("--levels", "cluster=all,nodes=%{uid", "placeholder"),
    ],
)
def test_invalid_setting_is_reported_once(
    cli: CommandLine, nodes_dir: Path, flag: str, value: str, message: str
) -> None:
    for command in ("plan", "sync"):
        result = cli(command, "--env", 5, "--from", nodes_dir, flag, value)
        assert (result.code, result.out) == (ExitCode.USAGE, "")
        assert result.err.count(message) == 1
    assert cli.requests == []


def test_data_source_entry_that_conflicts_only_in_another_layout_is_accepted(cli: CommandLine, nodes_dir: Path) -> None:
    """``cluster.yaml`` is a default data source in Fuel 10 but not in Fuel 9, and one setting serves both."""
    assert cli("plan", "--env", 5, "--from", nodes_dir, "--data-sources", "mine=cluster").code == ExitCode.OK


@pytest.mark.parametrize("names", [("",), (",,", " ")])
def test_empty_node_list_does_not_select_all_nodes(cli: CommandLine, nodes_dir: Path, names: tuple[str, ...]) -> None:
    """An unset shell variable in ``--node "$NODES"`` must not sync every node."""
    node_options = [word for name in names for word in ("--node", name)]
    for command in ("plan", "sync"):
        result = cli(command, "--env", 5, "--from", nodes_dir, *node_options)
        assert result.code == ExitCode.USAGE
        assert "--node" in result.err
    assert cli.requests == []


def test_very_long_node_name_is_a_usage_error(cli: CommandLine, nodes_dir: Path) -> None:
    result = cli("sync", "--env", 5, "--from", nodes_dir, "--node", "9" * 5000, "--node", "2")
    assert result.code == ExitCode.USAGE
    assert "there is no node" in result.err


def test_report_path_that_is_a_directory_is_rejected_early(cli: CommandLine, nodes_dir: Path, tmp_path: Path) -> None:
    (tmp_path / "report.json").mkdir()
    result = cli("sync", "--env", 5, "--from", nodes_dir, "--report", tmp_path / "report.json")
    assert result.code == ExitCode.USAGE
    assert "it is a directory" in result.err
    assert cli.requests == []


@pytest.mark.slow
def test_bookkeeping_cannot_be_edited(cli: CommandLine, nodes_dir: Path) -> None:
    """The records hold the digests that distinguish written overrides from a node's own values."""
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assignment = (
        "--env",
        5,
        "-r",
        "bookkeeping",
        "--level",
        "nodes=2",
        "--key",
        "astute",
        "--value",
        "1",
        "--type",
        "int",
    )
    cli.pop_writes()
    for command in ("set", "override"):
        result = cli("config", command, *assignment)
        assert result.code == ExitCode.USAGE
        assert "bookkeeping" in result.err
    assert cli.pop_writes() == []


def test_wrong_environment_id_uploads_nothing(cli: CommandLine, nodes_dir: Path) -> None:
    result = cli("sync", "--env", 6, "--from", nodes_dir)
    assert result.code == ExitCode.ENVIRONMENT
    assert "--env 5" in result.out
    assert cli.pop_writes() == []
    assert "created" not in result.out
    assert cli("config", "get", "--env", 6, "-r", "astute").code == ExitCode.USAGE


@pytest.mark.slow
def test_failed_creation_is_not_reported_as_created(cli: CommandLine, nodes_dir: Path) -> None:
    cli.interceptor = lambda request: HttpResponse(400, {}, b"") if request.method == "POST" else None
    digest = cli("plan", "--env", 5, "--from", nodes_dir, "--format", "json").json["digest"]
    result = cli("sync", "--env", 5, "--from", nodes_dir, "--format", "json")
    change = result.json["environment_change"]
    assert (change["creates_environment"], change["data_sources"]) == (False, [])
    assert result.json["digest"] == digest
    assert "created" not in cli("sync", "--env", 5, "--from", nodes_dir).out


@pytest.mark.parametrize("number", [2**31, 10**30])
def test_out_of_range_environment_id_is_rejected(cli: CommandLine, nodes_dir: Path, number: int) -> None:
    for command in (
        ("plan", "--from", nodes_dir),
        ("sync", "--from", nodes_dir),
        ("config", "get", "-r", "astute"),
        ("history", "list"),
    ):
        result = cli(*command, "--env", number)
        assert result.code == ExitCode.USAGE
        assert "--env" in result.err


@pytest.mark.slow
def test_node_of_another_environment_fails_without_stopping_the_others(cli: CommandLine, nodes_dir: Path) -> None:
    create_node_tree(nodes_dir, "4", env=6)
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.PARTIAL
    assert "node 4" in text
    assert "belongs to environment 6" in text
    assert get_effective(cli, "astute", "3")["debug"] is False


@pytest.mark.slow
def test_node_with_another_nodes_uid_fails_and_is_not_uploaded(cli: CommandLine, nodes_dir: Path) -> None:
    (nodes_dir / "node-3").rename(nodes_dir / "node-30")
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.PARTIAL
    assert "node 30" in text
    assert "uid 3" in text
    assert not any("/nodes/30/" in request.path for request in cli.pop_writes())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (b"a: [1\nb: 2\n", "line"),
        (b"- a\n- b\n", "mapping"),
        (b"a: \xe4\n", "UTF-8"),
        (b"a: !ruby/object:OpenStruct {x: 1}\n", "line 1, column 4"),
        (b"a: .nan\n", "nan"),
    ],
)
def test_broken_file_does_not_stop_the_other_files(
    cli: CommandLine, nodes_dir: Path, content: bytes, reason: str
) -> None:
    path = nodes_dir / "node-2/etc/hiera/globals.yaml"
    path.write_bytes(content)
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.PARTIAL
    assert "node 2, file globals.yaml" in text
    assert reason.lower() in text.lower()
    assert path.read_bytes() == content
    assert "5 documents uploaded" in text


@pytest.mark.slow
def test_broken_base_file_fails_only_its_node(cli: CommandLine, nodes_dir: Path) -> None:
    (nodes_dir / "node-2/etc/fuel/cluster/5/astute.yaml").write_text("a: [\n")
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.PARTIAL
    assert "node 2, file astute.yaml" in text
    assert not any("/nodes/2/" in request.path for request in cli.pop_writes())


@pytest.mark.slow
def test_unknown_selected_node_aborts_the_run_but_missing_base_file_does_not(cli: CommandLine, nodes_dir: Path) -> None:
    """Nodes can be selected by ID or FQDN."""
    (nodes_dir / "node-2/etc/hiera/astute.yaml").unlink()
    code, text = sync(cli, nodes_dir, "--node", "2,node-1.example.com,9")
    assert code == ExitCode.USAGE
    assert "there is no node '9'" in text
    assert cli.pop_writes() == []
    code, text = sync(cli, nodes_dir, "--node", "2,node-1.example.com")
    assert code == ExitCode.PARTIAL
    assert "node 2" in text
    assert "no base file" in text
    node_paths = [request.path for request in cli.pop_writes() if "/nodes/" in request.path]
    assert node_paths
    assert all("/nodes/1/" in path for path in node_paths)


@pytest.mark.slow
def test_unwritable_file_does_not_block_the_others(cli: CommandLine, nodes_dir: Path) -> None:
    assert sync(cli, nodes_dir).code == ExitCode.OK
    link_target = nodes_dir / "node-2/etc/elsewhere.yaml"
    (nodes_dir / "node-2/etc/hiera/globals.yaml").rename(link_target)
    (nodes_dir / "node-2/etc/hiera/globals.yaml").symlink_to("../elsewhere.yaml")
    for node in "12":
        set_override(cli, "globals", node, "use_syslog", False)
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.PARTIAL
    assert "node 2, file globals.yaml" in text
    assert link_target.read_text() == GLOBALS
    assert "use_syslog: false" in (nodes_dir / "node-1/etc/hiera/globals.yaml").read_text()
    link_target.replace(nodes_dir / "node-2/etc/hiera/globals.yaml")
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert "use_syslog: false" in (nodes_dir / "node-2/etc/hiera/globals.yaml").read_text()


@without_retry_delays
def test_unreachable_configdb_changes_nothing(cli: CommandLine, nodes_dir: Path) -> None:
    before = snapshot_contents(nodes_dir)
    code, text = sync(cli, nodes_dir, "--configdb", "http://127.0.0.1:9")
    assert code == ExitCode.CONFIGDB
    assert "127.0.0.1:9" in text
    assert snapshot_contents(nodes_dir) == before


def build_upload_interceptor(path_part: str, status: int, body: bytes, content_type: str = "text/html") -> Interceptor:
    """Return an interceptor that gives this response to every PUT whose path contains ``path_part``."""

    def intercept(request: HttpRequest) -> HttpResponse | None:
        if request.method == "PUT" and path_part in request.path:
            return HttpResponse(status, {"content-type": content_type}, body)
        return None

    return intercept


@pytest.mark.slow
def test_rejected_credentials_stop_the_run(cli: CommandLine, nodes_dir: Path) -> None:
    cli.interceptor = build_upload_interceptor("/nodes/", 401, b"{}")
    before = snapshot_contents(nodes_dir)
    code, text = sync(cli, nodes_dir, "--parallel", 1)
    assert code == ExitCode.ACCESS
    assert "stopped early" in text
    assert "Not processed" in text
    assert snapshot_contents(nodes_dir) == before
    cli.interceptor = None
    assert sync(cli, nodes_dir).code == ExitCode.OK


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "body", "content_type"),
    [
        (400, b"<html>proxy error</html>", "text/html"),
        (200, b'{"error": "quota"}', "application/json"),
        (302, b"", "text/html"),
    ],
)
def test_invalid_response_fails_only_its_document(
    cli: CommandLine, nodes_dir: Path, status: int, body: bytes, content_type: str
) -> None:
    cli.interceptor = build_upload_interceptor("/environments/5/nodes/2/resources/", status, body, content_type)
    before = snapshot_contents(nodes_dir)
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.CONFIGDB
    assert "node 2" in text
    assert snapshot_contents(nodes_dir) == before
    cli.interceptor = None
    assert get_effective(cli, "globals", "3")["use_syslog"] is True
    assert sync(cli, nodes_dir).code == ExitCode.OK


@pytest.mark.slow
def test_unexpected_effective_data_is_never_written(cli: CommandLine, nodes_dir: Path) -> None:
    """An empty but successful response must not empty the file."""
    assert sync(cli, nodes_dir).code == ExitCode.OK
    set_override(cli, "globals", "2", "use_syslog", False)
    before = snapshot_contents(nodes_dir)

    def return_empty_data(request: HttpRequest) -> HttpResponse | None:
        if request.path.endswith("values?effective"):
            return HttpResponse(200, {"content-type": "application/json"}, b"{}")
        return None

    cli.interceptor, cli.mimics_tuning_box = return_empty_data, True
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.CONFIGDB
    assert "effective data" in text
    assert snapshot_contents(nodes_dir) == before


@pytest.mark.slow
def test_emptied_file_is_withheld_until_approved(cli: CommandLine, nodes_dir: Path) -> None:
    assert sync(cli, nodes_dir).code == ExitCode.OK
    path = nodes_dir / "node-2/etc/hiera/globals.yaml"
    path.write_text("# nothing\n")
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.UNSAFE
    assert "would remove 2 of 2 keys" in text
    assert get_values(cli, "globals", "2")["use_syslog"] is True
    digest = text.split("configdb-sync approve ")[1].split("`")[0]
    assert cli("approve", "0123456789ab").code == ExitCode.OK
    assert sync(cli, nodes_dir).code == ExitCode.UNSAFE
    assert cli("approve", digest).code == ExitCode.OK
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert get_effective(cli, "globals", "2") == {}
    assert path.read_text() == "# nothing\n"


@pytest.mark.slow
def test_deleted_file_is_not_recreated(cli: CommandLine, tmp_path: Path) -> None:
    nodes_dir = tmp_path / "trees"
    hiera = create_node_tree(nodes_dir, "1", override__configuration__default_route="gateway: 10.0.0.1\n")
    assert sync(cli, nodes_dir).code == ExitCode.OK
    path = hiera / "override/configuration/default_route.yaml"
    path.unlink()
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.OK
    assert "- gateway" in text
    assert not path.exists()
    assert get_values(cli, "override/configuration/default_route", "1") == {}
    cli.pop_writes()
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert cli.pop_writes() == []


@pytest.mark.slow
def test_file_is_created_for_an_override_and_removed_with_it(cli: CommandLine, nodes_dir: Path) -> None:
    assert sync(cli, nodes_dir).code == ExitCode.OK
    before = snapshot_contents(nodes_dir)
    path = nodes_dir / "node-2/etc/hiera/override/common.yaml"
    set_override(cli, "override/common", "2", "puppet.pool", "p1")
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert path.stat().st_mode & 0o777 == 0o640
    assert "p1" in path.read_text()
    cli.pop_writes()
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert cli.pop_writes() == []
    remove_override(cli, "override/common", "2", "puppet.pool")
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert snapshot_contents(nodes_dir) == before


@pytest.mark.slow
def test_file_with_only_overrides_is_no_first_upload(cli: CommandLine, nodes_dir: Path) -> None:
    """Otherwise the watch says that it waits for an upload, and hides how it differs."""
    assert sync(cli, nodes_dir).code == ExitCode.OK
    set_override(cli, "override/common", "2", "puppet.pool", "p1")
    nodes = cli("sync", "--env", 5, "--from", nodes_dir, "--format", "json").json["nodes"]
    assert [document["is_first_upload"] for node in nodes for document in node["documents"]] == [False]


@pytest.mark.slow
def test_undeclared_file_is_reported(cli: CommandLine, tmp_path: Path) -> None:
    """A file that belongs to no data source is ignored with a note, until it is declared."""
    nodes_dir = tmp_path / "trees"
    create_node_tree(nodes_dir, "1", extra="a: 1\n")
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.OK
    assert "not a data source, ignored: extra.yaml" in text
    assert "to the data_sources setting" in " ".join(text.split())
    assert sync(cli, nodes_dir, "--data-sources", "extra").code == ExitCode.OK
    assert get_effective(cli, "extra", "1") == {"a": 1}


@pytest.mark.slow
def test_missing_data_source_is_created_and_removed_override_is_deleted_from_the_file(
    cli: CommandLine, nodes_dir: Path
) -> None:
    """Documents are independent, so one that a node lacks must not hold up the others."""
    assert sync(cli, nodes_dir).code == ExitCode.OK
    set_override(cli, "globals", "2", "added", 1)
    create_node_tree(nodes_dir, "4", plugins__ldap="ldap: {enabled: true}\n")
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert "added: 1" in (nodes_dir / "node-2/etc/hiera/globals.yaml").read_text()
    assert get_effective(cli, "plugins/ldap", "4") == {"ldap": {"enabled": True}}
    remove_override(cli, "globals", "2", "added")
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert (nodes_dir / "node-2/etc/hiera/globals.yaml").read_text() == GLOBALS


@pytest.mark.slow
def test_data_source_that_cannot_be_added_does_not_stop_the_others(cli: CommandLine, nodes_dir: Path) -> None:
    """This server can neither add definitions, nor use those of an extra component."""
    assert sync(cli, nodes_dir).code == ExitCode.OK
    plugins = nodes_dir / "node-2/etc/hiera/plugins"
    plugins.mkdir()
    (plugins / "new.yaml").write_text("new: 1\n")
    for node in "123":
        path = nodes_dir / f"node-{node}/etc/hiera/globals.yaml"
        path.write_text(path.read_text() + "more: 1\n")

    def reject_new_definitions(request: HttpRequest) -> HttpResponse | None:
        if request.path.startswith("/resource_definitions"):
            return HttpResponse(404, {"content-type": "application/json"}, b"{}")
        return None

    cli.interceptor, cli.mimics_tuning_box = reject_new_definitions, True
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.CONFIGDB
    assert "node 2, data source plugins/new" in text
    assert "3 documents uploaded" in text
    cli.interceptor, cli.mimics_tuning_box = None, False
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert get_effective(cli, "plugins/new", "2") == {"new": 1}


@pytest.mark.slow
def test_different_levels_abort_the_run(cli: CommandLine, nodes_dir: Path) -> None:
    """With other levels, the run would write where no node reads."""
    code, _ = sync(cli, nodes_dir, "--levels", "cluster=%{deployment_id},nodes=%{uid}")
    assert code == ExitCode.OK
    cli.pop_writes()
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.ENVIRONMENT
    assert "cluster, nodes" in text
    assert "--levels" in text
    assert cli.pop_writes() == []


@pytest.mark.slow
def test_missing_levels_are_added(cli: CommandLine, nodes_dir: Path) -> None:
    """An environment that exists is used and kept, so it gets only what it lacks."""
    cli.state.mkdir(mode=0o700)
    with connect_embedded(f"sqlite:///{cli.state}/configdb.sqlite") as client:
        client.create_environment(5, [], ["cluster"])
        assert sync(cli, nodes_dir, "--levels", "cluster=%{deployment_id},nodes=%{uid}").code == ExitCode.OK
        environment = client.get_environment(5)
    assert environment is not None
    assert environment.levels == ("cluster", "nodes")


def test_two_nodes_cannot_share_a_level_value(cli: CommandLine, nodes_dir: Path) -> None:
    """Two nodes with the same innermost level would overwrite each other's documents."""
    code, text = sync(cli, nodes_dir, "--levels", "nodes=%{uid},role=%{role}")
    assert code == ExitCode.PARTIAL
    assert text.count("would share data") == 1
    assert "2 nodes with problems" in text
    assert "nodes=%{uid}" in text


@pytest.mark.slow
def test_override_stays_removable_after_records_are_lost(cli: CommandLine, nodes_dir: Path) -> None:
    assert sync(cli, nodes_dir).code == ExitCode.OK
    set_override(cli, "astute", "2", "nova.debug", True)
    assert sync(cli, nodes_dir).code == ExitCode.OK
    delete_local_records(cli)
    cli.pop_writes()
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert not any("/values" in request.path for request in cli.pop_writes())
    assert get_values(cli, "astute", "2")["nova"]["debug"] is False
    remove_override(cli, "astute", "2", "nova.debug")
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert "debug: true" not in (nodes_dir / "node-2/etc/astute.yaml").read_text()


@pytest.mark.slow
def test_new_master_separates_a_nodes_change_from_a_removed_override(cli: CommandLine, nodes_dir: Path) -> None:
    """The override is removed after the records are lost, so only the marker identifies it."""
    assert sync(cli, nodes_dir).code == ExitCode.OK
    set_override(cli, "globals", "2", "use_syslog", False)
    assert sync(cli, nodes_dir).code == ExitCode.OK
    delete_local_records(cli)
    remove_override(cli, "globals", "2", "use_syslog")
    path = nodes_dir / "node-2/etc/hiera/globals.yaml"
    path.write_text(path.read_text().replace("- 2", "- 3"))
    assert sync(cli, nodes_dir).code == ExitCode.PARTIAL
    assert sync(cli, nodes_dir, "--accept-configdb").code == ExitCode.OK
    assert path.read_text() == GLOBALS.replace("- 2", "- 3")
    assert get_values(cli, "globals", "2")["glance"]["rates"] == [1, 3]


@pytest.mark.slow
def test_override_stays_removable_after_restoring_old_records(cli: CommandLine, nodes_dir: Path) -> None:
    assert sync(cli, nodes_dir).code == ExitCode.OK
    backup = (cli.state / "configdb-sync.sqlite").read_bytes()
    set_override(cli, "globals", "2", "use_syslog", False)
    assert sync(cli, nodes_dir).code == ExitCode.OK
    delete_local_records(cli)
    (cli.state / "configdb-sync.sqlite").write_bytes(backup)
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert get_values(cli, "globals", "2")["use_syslog"] is True
    remove_override(cli, "globals", "2", "use_syslog")
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert (nodes_dir / "node-2/etc/hiera/globals.yaml").read_text() == GLOBALS


@pytest.mark.slow
@pytest.mark.parametrize(("table", "expected_code"), [("records", ExitCode.PARTIAL), ("nodes", ExitCode.USAGE)])
def test_local_database_failure_stops_the_run(
    cli: CommandLine, nodes_dir: Path, table: str, expected_code: ExitCode, caplog: pytest.LogCaptureFixture
) -> None:
    """The error shows no SQL or values, and no file is written without a record."""
    assert sync(cli, nodes_dir).code == ExitCode.OK
    set_override(cli, "globals", "2", "use_syslog", False)
    path = nodes_dir / "node-2/etc/hiera/globals.yaml"
    path.write_text(path.read_text().replace("- 2", "- 3"))
    original_text = path.read_text()

    def drop_table(request: HttpRequest) -> HttpResponse | None:
        if request.method == "PUT":
            cli.interceptor = None
            with closing(sqlite3.connect(cli.state / "configdb-sync.sqlite")) as database:
                database.execute(f"DROP TABLE {table}")
        return None

    cli.interceptor = drop_table
    code, output = sync(cli, nodes_dir, "--parallel", 1)
    assert code == expected_code
    assert "the state database" in output
    assert "SQL" not in output.replace("sqlite", "") + caplog.text
    assert table == "nodes" or path.read_text() == original_text


@pytest.mark.slow
def test_configdb_database_failure_reveals_no_value(
    cli: CommandLine, nodes_dir: Path, caplog: pytest.LogCaptureFixture
) -> None:
    assert sync(cli, nodes_dir).code == ExitCode.OK
    with closing(sqlite3.connect(cli.state / "configdb.sqlite")) as database:
        database.execute("DROP TABLE versions")
    assignment = ("-k", "a", "--type", "str", "--value-file", "-")
    result = cli("config", "override", *SKIP_TYPO_CHECKS, "--env", 5, "-r", "globals", *assignment, stdin="CANARY")
    assert result.code == ExitCode.USAGE
    assert "configdb.sqlite is damaged" in result.err
    assert "CANARY" not in caplog.text + result.err
    assert "Traceback" not in caplog.text + result.err


@pytest.mark.slow
def test_override_cannot_change_a_nodes_layout(cli: CommandLine, tmp_path: Path) -> None:
    """Fuel 10 has no astute.yaml, but a plugin may still list it as a data source."""
    hiera = tmp_path / "trees/node-1/etc/hiera"
    hiera.mkdir(parents=True)
    facts = "uid: '1'\nfqdn: node-1.example.com\ndeployment_id: 5\n"
    (hiera / "node.yaml").write_text(facts)
    (hiera / "cluster.yaml").write_text(f"{facts}debug: false\n")
    arguments = (cli, tmp_path / "trees", "--data-sources", "astute")
    assert sync(*arguments).code == ExitCode.OK
    for name in ("astute", "cluster"):
        set_override(cli, name, "1", "debug", True)
    code, text = sync(*arguments)
    assert code == ExitCode.PARTIAL
    assert "node 1, file astute.yaml" in text
    assert not (hiera / "astute.yaml").exists()
    assert "debug: true" in (hiera / "cluster.yaml").read_text()
    remove_override(cli, "astute", "1", "debug")
    assert sync(*arguments).code == ExitCode.OK


@pytest.mark.slow
@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("uid", "77"),
        ("deployment_id", 9),
        ("fqdn", "other.example.com"),
        ("role", "../x"),
        ("configdb-sync", {"metadata": {"data_sources": ["-astute"]}}),
        ("configdb-sync", {"metadata": {"data_sources": 7}}),
    ],
)
def test_override_cannot_change_a_nodes_identity(cli: CommandLine, nodes_dir: Path, key: str, value: object) -> None:
    """The next run would reject a node with a changed identity, so it could never remove the override."""
    levels = ("--levels", "role=%{role},nodes=%{uid}")
    assert sync(cli, nodes_dir, *levels).code == ExitCode.OK
    before = snapshot_contents(nodes_dir)
    address = ("--env", 5, "-r", "astute", "--level", "role=compute", "--level", "nodes=2")
    text = json.dumps({key: value, "debug": True})
    result = cli("config", "override", *SKIP_TYPO_CHECKS, *address, "--type", "json", "--value", text)
    assert (result.code, "identifies the node" in result.err) == (ExitCode.USAGE, True)
    assert sync(cli, nodes_dir, *levels).code == ExitCode.OK
    assert snapshot_contents(nodes_dir) == before


@pytest.mark.slow
def test_run_after_an_override_was_removed_from_the_file_sends_nothing(cli: CommandLine, tmp_path: Path) -> None:
    """Not even records are sent."""
    nodes_dir = tmp_path / "trees"
    path = create_node_tree(nodes_dir, "1", globals="since: 2016-03-01\nkeep: 1\n") / "globals.yaml"
    assert sync(cli, nodes_dir).code == ExitCode.OK
    for key in ("since", "keep"):
        set_override(cli, "globals", "1", key, 7)
    assert sync(cli, nodes_dir).code == ExitCode.OK
    remove_override(cli, "globals", "1", "since")
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert path.read_text().splitlines()[1:] == ["since: 2016-03-01", "keep: 7"]
    cli.pop_writes()
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert cli.pop_writes() == []


@pytest.mark.slow
def test_override_stays_removable_with_two_copies_of_the_files(
    cli: CommandLine, nodes_dir: Path, tmp_path: Path
) -> None:
    """The last run removed the override from the other copy, but this one still has it."""
    other_nodes_dir = shutil.copytree(nodes_dir, tmp_path / "other", symlinks=True)
    assert sync(cli, nodes_dir).code == ExitCode.OK
    set_override(cli, "globals", "2", "use_syslog", False)
    for directory in (nodes_dir, other_nodes_dir):
        assert sync(cli, directory).code == ExitCode.OK
    remove_override(cli, "globals", "2", "use_syslog")
    assert sync(cli, other_nodes_dir).code == ExitCode.OK
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert get_values(cli, "globals", "2")["use_syslog"] is True
    for directory in (nodes_dir, other_nodes_dir):
        assert sync(cli, directory).code == ExitCode.OK
        assert (directory / "node-2/etc/hiera/globals.yaml").read_text() == GLOBALS


@pytest.mark.slow
def test_ambiguous_key_is_unchanged_until_the_user_accepts_a_value(cli: CommandLine, nodes_dir: Path) -> None:
    assert sync(cli, nodes_dir).code == ExitCode.OK
    set_override(cli, "globals", "2", "use_syslog", False)
    assert sync(cli, nodes_dir).code == ExitCode.OK
    delete_local_records(cli)
    remove_override(cli, "globals", "2", "use_syslog")
    path = nodes_dir / "node-2/etc/hiera/globals.yaml"
    path.write_text(path.read_text().replace("use_syslog: false", "use_syslog: 7"))
    for _ in range(2):
        code, text = sync(cli, nodes_dir)
        assert code == ExitCode.PARTIAL
        assert "use_syslog expired or was removed, but its value was left in the file" in text
        assert "left in the file because its sync record is lost" in text
        assert "use_syslog: 7" in path.read_text()
        assert get_values(cli, "globals", "2")["use_syslog"] is True
    suggested_command = next(span for span in text.split("`") if "--accept-node" in span)
    assert cli(*suggested_command.split()[1:]).code == ExitCode.OK
    assert get_values(cli, "globals", "2")["use_syslog"] == 7
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert "use_syslog: 7" in path.read_text()


@pytest.mark.slow
def test_level_option_accepts_an_fqdn(cli: CommandLine, nodes_dir: Path) -> None:
    assert sync(cli, nodes_dir).code == ExitCode.OK
    options = ("--env", 5, "-r", "globals", "--key", "use_syslog", "--level")
    assert cli("config", "get", *options, "nodes=node-2.example.com").out == "true\n"
    result = cli("config", "get", *options, "nodes=node-9.example.com")
    assert result.code == ExitCode.USAGE
    assert "no node 'node-9.example.com'" in result.err


@pytest.mark.slow
def test_external_change_to_values_is_reported_and_replaced(cli: CommandLine, nodes_dir: Path) -> None:
    assert sync(cli, nodes_dir).code == ExitCode.OK
    address = ("--env", 5, "-r", "globals", "--level", "nodes=2", "--key", "use_syslog")
    change_stored_value(cli, "globals", "2", ("use_syslog",), False)
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.OK
    assert "someone else changed its values" in text
    assert cli("config", "get", *address).out == "true\n"


@pytest.mark.slow
def test_report_file_is_private_and_masked(cli: CommandLine, nodes_dir: Path, tmp_path: Path) -> None:
    report = tmp_path / "report.json"
    assert sync(cli, nodes_dir, "--report", report).code == ExitCode.OK
    path = nodes_dir / "node-2/etc/astute.yaml"
    path.write_text(path.read_text().replace("CANARY-old", "CANARY-new"))
    code, text = sync(cli, nodes_dir, "--report", report)
    assert code == ExitCode.OK
    assert "nova.db_password: " in text
    assert report.stat().st_mode & 0o777 == 0o600
    assert "CANARY" not in report.read_text()
    assert "db_password" in report.read_text()


def test_sync_leaves_no_temporary_files(cli: CommandLine, nodes_dir: Path) -> None:
    names = {path.name for path in nodes_dir.rglob("*")}
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert {path.name for path in nodes_dir.rglob("*")} == names


@pytest.mark.slow
def test_plan_fails_if_credentials_are_rejected_midway(cli: CommandLine, nodes_dir: Path) -> None:
    sync(cli, nodes_dir)
    cli.interceptor = lambda request: HttpResponse(403, {}, b"") if "/nodes/2/" in request.path else None
    result = cli("plan", "--env", 5, "--from", nodes_dir)
    assert (result.code, result.out) == (ExitCode.ACCESS, "")


@pytest.mark.slow
def test_failure_to_index_the_nodes_is_reported_and_repaired(cli: CommandLine, nodes_dir: Path) -> None:
    def is_index_write(request: HttpRequest) -> bool:
        return request.method == "PUT" and "/nodes/" not in request.path

    sync(cli, nodes_dir, "--node", 1)
    cli.interceptor = lambda request: HttpResponse(503, {}, b"") if is_index_write(request) else None
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.CONFIGDB
    assert "4 documents uploaded" in text
    cli.interceptor = None
    cli.pop_writes()
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert [is_index_write(request) for request in cli.pop_writes()] == [True]


@pytest.mark.slow
def test_file_is_not_written_if_its_upload_cannot_be_verified(cli: CommandLine, nodes_dir: Path) -> None:
    def fail_after_upload(request: HttpRequest) -> HttpResponse | None:
        has_uploaded = any(earlier.method == "PUT" for earlier in cli.requests)
        return HttpResponse(400, {}, b"") if has_uploaded and request.path.endswith("/nodes/2/etags") else None

    path = nodes_dir / "node-2/etc/hiera/globals.yaml"
    sync(cli, nodes_dir)
    set_override(cli, "globals", "2", "added", 1)
    path.write_text(path.read_text() + "own: 1\n")
    cli.pop_writes()
    cli.interceptor = fail_after_upload
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.CONFIGDB
    assert "returned 400" in text
    assert "added" not in path.read_text()
    cli.interceptor = None
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert "added: 1" in path.read_text()


@pytest.mark.slow
def test_override_stays_removable_if_configdb_fails_after_the_write(cli: CommandLine, nodes_dir: Path) -> None:
    def fail_after_write(request: HttpRequest) -> HttpResponse | None:
        return HttpResponse(400, {}, b"") if request.method == "PUT" and "added: 2" in path.read_text() else None

    path = nodes_dir / "node-2/etc/hiera/globals.yaml"
    original = path.read_bytes()
    for value in (1, 2):
        sync(cli, nodes_dir)
        set_override(cli, "globals", "2", "added", value)
    cli.interceptor = fail_after_write
    code, text = sync(cli, nodes_dir)
    assert code == ExitCode.CONFIGDB
    assert "1 file written" in text
    assert "returned 400" in text
    cli.interceptor = None
    remove_override(cli, "globals", "2", "added")
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert path.read_bytes() == original


@pytest.mark.slow
def test_no_node_is_started_if_loading_the_environment_takes_all_the_time(
    cli: CommandLine, nodes_dir: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock = ManualClock()
    monkeypatch.setattr(session, "SystemClock", lambda: clock)

    def use_up_time(_request: HttpRequest) -> None:
        clock.elapsed = 37

    cli.interceptor = use_up_time
    code, text = sync(cli, nodes_dir, "--time-limit", 40, "--stage", "main")
    assert code == ExitCode.OUT_OF_TIME
    assert "not processed: 1, 2, 3" in text
    assert cli.pop_writes() == []
