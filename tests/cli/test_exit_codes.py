"""Each kind of mistake has the same exit code in every command, and is named on standard error."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.configdb.client.dump import LoadConflictError
from configdb_sync.errors import ConcurrentChangeError, ConnectionLostError
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse
from configdb_sync.tenants.errors import ResourceBusyError
from tests.cli.support import LEAF_COMMANDS
from tests.support.command_line import SKIP_TYPO_CHECKS, CommandLine, create_command_line
from tests.support.trees import create_node_trees

DOCUMENT = ("-r", "globals", "--level", "nodes=1")
KEY = (*DOCUMENT, "-k", "use_syslog")
VALUE = (*KEY, "-t", "bool", "-v", "false")
ROOT_KEY = ("-r", "globals", "-k", "use_syslog")
TREES = "TREES"
COMMANDS: dict[str, tuple[str, ...]] = {
    "plan": ("--from", TREES),
    "sync": ("--from", TREES),
    "node restore": ("--dry-run", "--from", TREES),
    "node forget": ("--from", TREES),
    "admin hiera-backend remove": ("--role", "compute", "--from", TREES),
    "deploy": ("--dry-run", "--manifests", str(Path(__file__).resolve().parents[2] / "examples/modules")),
    "lookup": ("use_syslog", "--node", "1"),
    "find": ("use_syslog",),
    "config get": DOCUMENT,
    "config override": (*SKIP_TYPO_CHECKS, *VALUE),
    "config rm-override": KEY,
    "config set": (*SKIP_TYPO_CHECKS, *ROOT_KEY, "-t", "bool", "-v", "false"),
    "config del": ("-r", "globals", "--all-keys"),
    "override set": ("use_syslog=false", "--all"),
    "override unset": ("use_syslog", "--all"),
    "override clear": ("--yes",),
    "override list": (),
    "override export": (),
    "override apply": ("FILE",),
    "node list": (),
    "node show": ("1",),
    "node replace": ("1", "2"),
    "history list": DOCUMENT,
    "history show": ("1",),
    "history undo": ("last",),
    "diff": DOCUMENT,
    "admin dump": ("DIRECTORY",),
    "tenant adopt": ("admin",),
}
"""The commands that work on an environment in ConfigDB, with their other required arguments."""
EXEMPT_COMMANDS = {
    *("admin load", "tenant move"),  # They need a dump, or a second tenant.
    "admin finish-nodes",  # It needs ConfigDB only if a node is new.
    *("status", "doctor", "tenant show", "watch"),  # They report problems, or work without ConfigDB.
}
ACCEPT_NEW_ENVIRONMENT = {"plan", "node restore", "sync", "admin hiera-backend remove"}


def get_flags(command_path: tuple[str, ...]) -> set[str]:
    return {flag for parameter in LEAF_COMMANDS[command_path].params for flag in parameter.opts}


@pytest.fixture(scope="module")
def synced_cli(tmp_path_factory: pytest.TempPathFactory) -> Iterator[CommandLine]:
    """A command line whose state has environment 5. Its parent directory has the ``TREES`` and ``FILE`` arguments."""
    directory = tmp_path_factory.mktemp("codes")
    with pytest.MonkeyPatch.context() as patch:
        cli = create_command_line(directory / "state", patch)
        assert cli("sync", "--env", 5, "--from", create_node_trees(directory / "TREES", "1")).code == ExitCode.OK
        (directory / "FILE").write_text(
            "{version: 1, name: site, overrides: [{all: true, key: use_syslog, value: false}]}"
        )
        yield cli


def run_command(synced_cli: CommandLine, name: str, *arguments: object) -> tuple[int, str]:
    """Run a command of ``COMMANDS``, and return its exit code and the last line of its standard error."""
    directory = synced_cli.state.parent
    words = [str(directory / word) if word in {TREES, "FILE", "DIRECTORY"} else word for word in COMMANDS[name]]
    result = synced_cli(*name.split(), *words, *arguments)
    return result.code, result.err.splitlines()[-1] if result.err else ""


def refuse_connection(_: HttpRequest) -> HttpResponse | None:
    raise ConnectionLostError("embedded: Connection refused")


def test_every_command_that_uses_configdb_is_tested_or_exempt() -> None:
    names = {" ".join(path) for path in LEAF_COMMANDS if {"--env", "--configdb"} <= get_flags(path)}
    assert names == COMMANDS.keys() | EXEMPT_COMMANDS


@pytest.mark.parametrize("name", COMMANDS)
def test_common_mistakes_have_consistent_exit_codes(synced_cli: CommandLine, name: str) -> None:
    env_options = ("--env", 5)
    missing_file = synced_cli.state.parent / "none"
    for invalid_options in ((*env_options, "--xyzzy"), ("--env", "five")):
        code, _ = run_command(synced_cli, name, *invalid_options)
        assert code == ExitCode.USAGE
    code, message = run_command(synced_cli, name, *env_options, "--settings", missing_file)
    assert code == ExitCode.USAGE
    assert str(missing_file) in message
    code, message = run_command(synced_cli, name, *env_options, "--configdb", "ftp://x")
    assert code == ExitCode.USAGE
    assert "--configdb" in message
    if name not in ACCEPT_NEW_ENVIRONMENT:
        code, message = run_command(synced_cli, name, "--env", 99)
        assert code == ExitCode.USAGE
        assert "environment 99" in message
    synced_cli.interceptor = refuse_connection
    code, message = run_command(synced_cli, name, *env_options)
    synced_cli.interceptor = None
    assert code == ExitCode.CONFIGDB, message
    assert "Connection refused" in message


UNKNOWN_NAME_COMMANDS = [
    ("override", "set", "none=1", "--env", "5", "--all"),
    ("override", "set", "debug=true", "--env", "5", "--node", "none"),
    ("override", "set", "debug=true", "--env", "5", "--role", "none"),
    ("override", "unset", "none", "--env", "5", "--all"),
    ("override", "list", "--env", "5", "--node", "none"),
    ("node", "show", "none", "--env", "5"),
    ("history", "undo", "77", "--env", "5"),
    ("config", "get", "--env", "5", "-r", "none"),
    ("config", "override", *SKIP_TYPO_CHECKS, "--env", "5", "-r", "none", "-k", "a", "-t", "null"),
    ("history", "list", "--env", "5", "-r", "none"),
    ("config", "get", "--env", "5", "-r", "globals", "-k", "none"),
    ("config", "rm-override", "--env", "5", "-r", "globals", "-k", "none"),
    ("config", "del", "--env", "5", "-r", "globals", "-k", "none"),
    ("lookup", "none", "--env", "5", "--node", "1"),
    ("lookup", "debug", "--env", "5", "--node", "none"),
    ("diff", "--env", "5", "--key", "none"),
    ("diff", "--env", "5", "--node", "1,none"),
    ("find", "debug", "--env", "5", "--node", "none"),
    ("config", "get", "--env", "5", "-r", "globals", "--level", "none=1"),
    ("history", "show", "--env", "5", *DOCUMENT, "77"),
    ("history", "show", "none"),
    ("status", "--env", "77"),
    ("tenant", "show", "none"),
    ("tenant", "delete", "none"),
    ("tenant", "show", "admin", "--env", "77"),
]


@pytest.mark.parametrize("words", UNKNOWN_NAME_COMMANDS, ids=" ".join)
def test_unknown_name_is_a_usage_error_that_quotes_it(synced_cli: CommandLine, words: tuple[str, ...]) -> None:
    result = synced_cli(*words)
    assert result.code == ExitCode.USAGE
    message = result.err.splitlines()[-1]
    assert "none" in message or "77" in message


@pytest.mark.parametrize("command", ["plan", "sync"])
def test_plan_and_sync_reject_an_unknown_node(synced_cli: CommandLine, command: str) -> None:
    synced_cli.pop_writes()
    code, message = run_command(synced_cli, command, "--env", 5, "--node", "1,77")
    assert code == ExitCode.USAGE
    assert "77" in message
    assert synced_cli.pop_writes() == []


def test_conflicts_are_not_reported_as_an_outage() -> None:
    assert get_exit_code(LoadConflictError("differs", hint="replace it")) is ExitCode.USAGE
    assert get_exit_code(ConcurrentChangeError("changed")) is ExitCode.BUSY
    assert get_exit_code(ResourceBusyError("a run is in progress", hint="wait")) is ExitCode.BUSY


def test_retention_must_be_a_finite_number(synced_cli: CommandLine) -> None:
    result = synced_cli("tenant", "delete", "admin", "--retention", "nan")
    assert (result.code, "--retention" in result.err) == (ExitCode.USAGE, True)


@pytest.mark.parametrize(
    "command",
    [
        "status --html",
        "watch --text-file",
        "admin backup",
        "admin dump",
        "serve tenants --usage-log",
    ],
)
def test_dash_is_rejected_as_an_output_file_name(
    synced_cli: CommandLine, command: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    result = synced_cli(*command.split(), "-")
    assert (result.code, "not supported" in result.err) == (ExitCode.USAGE, True)
    assert not (tmp_path / "-").exists()
