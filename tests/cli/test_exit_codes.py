"""F5: the same kind of mistake has the same exit code in all commands, and is named on standard error."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.errors import ConnectionLostError
from configdb_sync.http.transport import HttpRequest, HttpResponse
from tests.cli.test_help import LEAVES
from tests.support.product import SKIP_TYPO_CHECKS, Product, create_product
from tests.support.trees import create_node_trees

DOCUMENT = ("-r", "globals", "--level", "nodes=1")
KEY = (*DOCUMENT, "-k", "use_syslog")
VALUE = (*KEY, "-t", "bool", "-v", "false")
TREES = "TREES"
COMMANDS: dict[str, tuple[str, ...]] = {
    "plan": ("--from", TREES),
    "sync": ("--from", TREES),
    "node forget": ("--from", TREES),
    "ping": ("--role", "compute"),
    "admin hiera-backend remove": ("--role", "compute", "--from", TREES),
    "lookup": ("use_syslog", "--node", "1"),
    "find": ("use_syslog",),
    "config get": DOCUMENT,
    "config override": (*SKIP_TYPO_CHECKS, *VALUE),
    "config rm-override": KEY,
    "config set": VALUE,
    "config del": KEY,
    "override set": ("use_syslog=false", "--all"),
    "override unset": ("use_syslog", "--all"),
    "override list": (),
    "override adopt": ("--yes",),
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
"""Commands on an environment of ConfigDB, with what else they need."""
OTHERS = {
    *("admin load", "tenant move"),  # they need a dump, and a second tenant
    *("status", "doctor", "tenant show", "watch"),  # they show what is wrong, or what they know without ConfigDB
}
OF_RUNS = {"plan", "sync", "ping", "admin hiera-backend remove"}
"""Commands for which an environment may be new."""


def options(path: tuple[str, ...]) -> set[str]:
    return {name for one in LEAVES[path].params for name in one.opts}


@pytest.fixture(scope="module")
def cloud(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Product]:
    directory = tmp_path_factory.mktemp("codes")
    with pytest.MonkeyPatch.context() as patch:
        product = create_product(directory / "state", patch)
        assert product("sync", "--env", 5, "--from", create_node_trees(directory / "TREES", "1")).code == ExitCode.OK
        (directory / "FILE").write_text(
            "{version: 2, name: site, overrides: [{all: true, key: use_syslog, value: false}]}"
        )
        yield product


def call(cloud: Product, name: str, *more: object) -> tuple[int, str]:
    directory = cloud.state.parent
    words = [str(directory / word) if word in {TREES, "FILE", "DIRECTORY"} else word for word in COMMANDS[name]]
    done = cloud(*name.split(), *words, *more)
    return done.code, done.err.splitlines()[-1] if done.err else ""


def away(_: HttpRequest) -> HttpResponse | None:
    raise ConnectionLostError("embedded: Connection refused")


def test_every_command_on_configdb_is_in_the_table() -> None:
    found = {" ".join(path) for path in LEAVES if {"--env", "--configdb"} <= options(path)}
    assert found == COMMANDS.keys() | OTHERS


@pytest.mark.parametrize("name", COMMANDS)
def test_a_mistake_has_its_code(cloud: Product, name: str) -> None:
    here = ("--env", 5)
    missing = cloud.state.parent / "none"
    assert call(cloud, name, *here, "--xyzzy")[0] == ExitCode.USAGE
    assert call(cloud, name, "--env", "five")[0] == ExitCode.USAGE
    code, said = call(cloud, name, *here, "--settings", missing)
    assert (code, str(missing) in said) == (ExitCode.USAGE, True)
    code, said = call(cloud, name, *here, "--configdb", "ftp://x")
    assert (code, "--configdb" in said) == (ExitCode.USAGE, True)
    if name not in OF_RUNS:
        code, said = call(cloud, name, "--env", 99)
        assert (code, "environment 99" in said) == (ExitCode.USAGE, True)
    cloud.interceptor = away
    code, said = call(cloud, name, *here)
    cloud.interceptor = None
    assert (code, "Connection refused" in said) == (ExitCode.CONFIGDB, True), said


NOT_THERE = [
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
    ("history", "undo", "--env", "5", *DOCUMENT, "--to", "77"),
    ("history", "show", "none"),
    ("status", "--env", "77"),
    ("tenant", "show", "none"),
    ("tenant", "delete", "none"),
    ("tenant", "show", "admin", "--env", "77"),
]


@pytest.mark.parametrize("words", NOT_THERE, ids=" ".join)
def test_what_is_named_and_not_there_is_2_and_named(cloud: Product, words: tuple[str, ...]) -> None:
    done = cloud(*words)
    assert done.code == ExitCode.USAGE
    assert "none" in done.err.splitlines()[-1] or "77" in done.err.splitlines()[-1]


@pytest.mark.parametrize("command", ["plan", "sync"])
def test_a_run_refuses_an_unknown_node(cloud: Product, command: str) -> None:
    cloud.pop_writes()
    code, message = call(cloud, command, "--env", 5, "--node", "1,77")
    assert (code, "77" in message) == (ExitCode.USAGE, True)
    assert cloud.pop_writes() == []
