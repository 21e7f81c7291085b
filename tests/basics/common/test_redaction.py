"""Whatever surrounds a secret in invalid input, the secret is in no error, traceback, log, stored run or page."""

import dataclasses
import importlib
import itertools
import logging
import pkgutil
import re
import socket
import subprocess
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import requests

import configdb_sync
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.tls_errors import describe_cause
from configdb_sync.basics.hiera import hierarchy, lookup
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.settings import parsers
from configdb_sync.configdb.client import dump, typed
from configdb_sync.core.overrides.parse.file import decode_value, parse_file
from configdb_sync.core.overrides.validate.values import Untyped
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.fuel.mcollective import marshal
from configdb_sync.fuel.mcollective.bus_settings import BusLimits, read_config
from configdb_sync.fuel.mcollective.outcomes import ErrorReply
from configdb_sync.fuel.nodes.remote.agents import get_agent_error
from configdb_sync.fuel.nodes.remote.command_output import CommandOutput, describe_command_failure
from configdb_sync.infrastructure.http.peer import Peer
from configdb_sync.infrastructure.store import keyring
from configdb_sync.infrastructure.store.encryption import ColumnCipher
from configdb_sync.infrastructure.store.engine import parse_database_url, redact_database_url
from tests.basics.common.file_readers import READERS, read_text
from tests.support.canaries import iter_cells
from tests.support.command_line import CommandLine
from tests.support.trees import create_node_trees

CANARY = "Zq7canary"
PREFIXES = [
    *"!*&%@|>{[\"'`#,:?-\t\0\x1b\x85\udcff",
    *("", "!!", "!<", "!a!", "!%ff", "? ", "- ", "a: ", "a,", "a/", "a@", "1/", '"\\', "a\n", "a\n   ", "1e999"),
    *(f"!!{tag} " for tag in ("int", "float", "bool", "binary", "timestamp", "set", "map", "python/name:")),
]
SUFFIXES = ["", "}", '"', ": !x", ": 1, ~: 2}", f",{CANARY}}}", "\udcff"]
PASSWORDS = [f"{prefix}{CANARY}{suffix}" for prefix, suffix in itertools.product(PREFIXES, SUFFIXES)]

BLOCK, FLOW = "login:\n  password: SECRET\n", "login: {password: SECRET}\n"
ENTRY = "version: 1\nname: a\noverrides:\n- {all: true, key: password, value: SECRET}\n"
URL = "https://user:SECRET@host/"


def read_bus_settings(path: Path) -> object:
    return read_config(path, {}, identity="master", uid=0, limits=BusLimits())


PARSERS: dict[str, tuple[Callable[[Path], object], tuple[str, ...]]] = {
    **{name: (read, (BLOCK, FLOW)) for name, read in READERS.items()},
    "node file": (lambda path: HieraReader().read(path.read_bytes()).warnings, (BLOCK, FLOW)),
    "Fuel's settings": (READERS["Fuel's settings"], ("b:\n  password: SECRET\n",)),
    "settings": (READERS["settings"], (BLOCK, FLOW, "{database: SECRET}")),
    "overrides": (lambda path: parse_file(read_text(path)), (ENTRY,)),
    "reference": (lambda path: decode_value({"env": "A", "type": read_text(path)}), ("SECRET",)),
    "hiera.yaml": (lambda path: hierarchy.parse(path.read_bytes()), (BLOCK, "backends: [yaml, {password: SECRET}]")),
    "assignment": (lambda path: Untyped(read_text(path)).parse(), ("SECRET", "{password: SECRET}")),
    **{
        f"{name} value": (lambda path, name=name: typed.parse_value(read_text(path), name), ("SECRET",))
        for name in typed.TYPES
    },
    "dump": (lambda path: dump._read_file(path, ColumnCipher("a dump"), dump.DumpEntry), ('{"levels": "SECRET"}',)),
    "key file": (keyring.read_key_file, ("SECRET\n",)),
    "MCollective": (read_bus_settings, ("connector = rabbitmq\nplugin.psk = SECRET\n",)),
    "Marshal": (lambda path: marshal.loads(path.read_bytes()), ("\x04\x08SECRET", '\x04\x08"\x7fSECRET')),
    "URL setting": (lambda path: parsers.parse_setting("", "configdb", read_text(path), parsers.parse_url), (URL,)),
    "server URL": (lambda path: Peer("ConfigDB", "", "log in", "").parse_base_url(read_text(path)), (URL,)),
    "database URL": (
        lambda path: redact_database_url(parse_database_url(read_text(path), "a database")),
        ("postgresql://user:SECRET@one,two/name", "postgresql://host:5432/name?password=SECRET"),
    ),
}
"""Each parser, and texts with a place for a password."""
SHOWN_RESULTS = {"node file", "hiera.yaml", "URL setting", "server URL", "database URL"}
"""The parsers whose result appears in messages."""


def iter_messages(name: str, path: Path) -> Iterator[tuple[str, str]]:
    parse, templates = PARSERS[name]
    path.touch(0o600)
    for template, password in itertools.product(templates, PASSWORDS):
        text = template.replace("SECRET", password)
        path.write_bytes(text.encode("utf-8", "surrogateescape"))
        try:
            result = parse(path)
        except ConfigDBSyncError as error:
            # Python's own format, as a user of the library sees it, with all causes.
            yield text, repr(error) + "".join(traceback.format_exception(error, limit=0))
        else:
            yield text, str(result) if name in SHOWN_RESULTS else ""


@pytest.mark.parametrize("name", PARSERS)
def test_parser_never_quotes_a_secret(name: str, tmp_path: Path) -> None:
    messages = iter_messages(name, tmp_path / "input")
    assert [(text, message) for text, message in messages if CANARY.lower() in message.lower()] == []


@pytest.mark.slow
def test_unparsable_password_is_in_no_output_or_database(
    cli: CommandLine, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "configdb_sync")
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    directory = nodes_dir / "node-1/etc/hiera/plugins"
    directory.mkdir(exist_ok=True)
    for number, prefix in enumerate(["!", "*", "%", "@", "|", ">", "{", "[", '"', "!!binary ", "\x1b", "\udcff"]):
        (directory / f"p{number}.yaml").write_text(f"db_password: {prefix}{CANARY}\n", errors="surrogateescape")
    source = ("--env", 5, "--from", nodes_dir)
    stage_log = cli("sync", *source, "--stage", "main", "--report", tmp_path / "report.json")
    assert stage_log.code == ExitCode.OK
    assert "p1.yaml: line 1, column 14: " in stage_log.out
    commands = [("plan", *source), ("watch", *source), ("history", "show", "last"), ("status", "--env", 5)]
    results = [cli(*command) for command in (*commands, ("status", "--html", tmp_path / "page.html"))]
    files = [(tmp_path / name).read_text() for name in ("report.json", "page.html")]
    assert all("column 14" in text for text in files)
    assert CANARY not in repr([stage_log, results, files, caplog.text])
    assert [name for name, cell in iter_cells(cli.state / "configdb-sync.sqlite") if CANARY.encode() in cell] == []


@pytest.mark.parametrize(
    "message",
    [
        f'invalid value for Integer(): "a\\"{CANARY}"',
        f"""757: unexpected token at '{{"password": {CANARY}'""",
        f'undefined method `size\' for {{"password"=>"{CANARY}',
    ],
)
def test_ruby_error_from_a_node_is_shown_without_its_strings(message: str) -> None:
    command_failure = describe_command_failure(CommandOutput(b"", message.encode(), 1))
    for text in (str(command_failure), str(get_agent_error(ErrorReply("1", 5, message)))):
        assert message[:16] in text
        assert CANARY not in text


@pytest.mark.parametrize("expression", ["SECRET('a')", "alias('SECRET')", "SECRET'", "lookup('SECRET.')", "uid.SECRET"])
def test_failed_interpolation_is_not_quoted(expression: str) -> None:
    layer = lookup.Layer("astute", {"key": f"a%{{{expression.replace('SECRET', CANARY)}}}"})
    with pytest.raises(lookup.HieraLookupError) as caught:
        lookup.lookup(("key",), [layer], scope={"uid": "1"})
    assert CANARY not in "".join(traceback.format_exception(caught.value, limit=0))


@pytest.mark.parametrize(
    ("token", "response"),
    [
        (f" {CANARY}", ""),
        (f"{CANARY}\n", ""),
        ("token", f'{{"password": "{CANARY}"}}\r\n'),
        ("token", f"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n{CANARY}\r\n"),
    ],
)
def test_http_failure_quotes_no_header_or_body(token: str, response: str) -> None:
    def respond() -> None:
        connection, _ = listener.accept()
        with connection:
            connection.recv(65536)
            connection.sendall(response.encode())

    with socket.create_server(("127.0.0.1", 0)) as listener, requests.Session() as session:
        session.trust_env = False
        if response:
            threading.Thread(target=respond, daemon=True).start()
        with pytest.raises(requests.RequestException) as caught:
            session.get(f"http://127.0.0.1:{listener.getsockname()[1]}", headers={"X-Auth-Token": token})
    assert CANARY in str(caught.value)
    assert CANARY not in describe_cause(caught.value)


FAILING_PROGRAM = """
import logging, sys, threading
from configdb_sync import __main__
from configdb_sync.errors import StateError

def fail():
    try:
        int(sys.argv[1])
    except ValueError as error:
        raise StateError("the state is unusable", hint="repair it") from error

def main():
    thread = threading.Thread(target=fail)
    thread.start()
    thread.join()
    try:
        fail()
    except StateError:
        logging.getLogger("library").exception("failed")
    fail()

__main__.main = main
__main__.run()
"""


@pytest.mark.slow
def test_tracebacks_show_only_our_own_messages() -> None:
    process = subprocess.run(
        [sys.executable, "-c", FAILING_PROGRAM, CANARY], capture_output=True, text=True, check=False
    )
    assert process.returncode == ExitCode.INTERNAL
    assert process.stderr.count("ValueError") == process.stderr.count("StateError: the state is unusable") == 3
    assert CANARY not in process.stderr


def test_credentials_are_in_no_repr() -> None:
    credential = re.compile(r"password|psk|environ|login|(configdb_)?database(_url)?")
    exposed_fields = [
        f"{member.__name__}.{field.name}"
        for module in pkgutil.walk_packages(configdb_sync.__path__, "configdb_sync.")
        for member in vars(importlib.import_module(module.name)).values()
        if isinstance(member, type) and dataclasses.is_dataclass(member) and member.__module__ == module.name
        for field in dataclasses.fields(member)
        if field.repr and credential.fullmatch(field.name) and re.search(r"\b(str|bytes)\b|Environ", str(field.type))
    ]
    assert exposed_fields == []
