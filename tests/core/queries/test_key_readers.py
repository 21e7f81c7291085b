"""``lookup --explain`` names the readers of a key, and merges as they do."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.api import Workspace
from tests.support.command_line import CommandLine
from tests.support.manifests import write_files, write_modules

GLOBALS = {"nova": {"a": 1}, "syslog": {"a": 1}, "servers": ["a"], "debug": True, "unread": {"a": 1}}
ASTUTE = {
    "uid": "1",
    "deployment_id": 5,
    "roles": ["compute"],
    "nova": {"b": 2, "password": "CANARY-1234", "copy": "x%{hiera('db_password')}"},
    "db_password": "CANARY-5678",
    "syslog": {"b": 2},
    "servers": ["b"],
    "unread": {"b": 2},
}
MANIFESTS = {
    "compute": "hiera_hash('nova') hiera_hash('syslog') hiera_array('servers') hiera_hash('debug')",
    "logging": "hiera('syslog') hiera($computed)",
    "globals": "hiera('nova')",
    "controller": "hiera('unread')",
}
HIERA_YAML = ":hierarchy: [globals, astute]\n:yaml: {':datadir': /etc/hiera}\n:merge_behavior: deeper\n"


@pytest.fixture
def options(tmp_path: Path) -> tuple[object, ...]:
    """The options that select a compute node from its files."""
    files = {"hiera/astute.yaml": yaml.safe_dump(ASTUTE), "hiera/globals.yaml": yaml.safe_dump(GLOBALS)}
    write_files(tmp_path / "trees/node-1/etc", {**files, "hiera.yaml": HIERA_YAML})
    return "--env", 5, "--node", 1, "--from", tmp_path / "trees"


@pytest.fixture
def modules(tmp_path: Path) -> Path:
    return write_modules(tmp_path / "modules", MANIFESTS, roles={"compute": ["compute"], "controller": ["controller"]})


def explain(cli: CommandLine, key: str, *options: object) -> Any:
    return cli("lookup", key, "--explain", "--format", "json", *options).json


def list_results(explanation: Any) -> list[tuple[str, Any]]:
    return [(result["merge"], result.get("value")) for result in (explanation, *explanation["other_results"])]


@pytest.mark.parametrize(
    ("key", "results"),
    [
        ("nova.b", [("deep", 2), ("first", None)]),
        ("servers", [("unique", ["a", "b"]), ("first", ["a"])]),
        ("syslog", [("first", {"a": 1}), ("deep", {"a": 1, "b": 2})]),
        ("syslog.a", [("first", 1)]),
        ("unread.b", [("first", None), ("deep", 2)]),
    ],
)
def test_value_follows_the_readers_if_they_agree(
    cli: CommandLine, options: tuple[object, ...], modules: Path, key: str, results: list[Any]
) -> None:
    assert list_results(explain(cli, key, *options, "--manifests", modules)) == results


def test_readers_are_named_with_their_lookup_types(
    cli: CommandLine, options: tuple[object, ...], modules: Path
) -> None:
    explanation = explain(cli, "nova.a", *options, "--manifests", modules)
    readers = [(reader["task"], reader["lookup_type"]) for reader in explanation["readers"]]
    assert (readers, explanation["is_globals_input"]) == ([("compute", "hash"), ("globals", "first")], True)
    text = cli("lookup", "syslog", "--explain", *options, "--manifests", modules).out
    assert all(part in text for part in ("may read it by deep merge: compute", "by first match: logging"))
    assert "globals task" not in text
    text = cli("lookup", "unread", "--explain", *options, "--manifests", modules).out
    assert all(part in text for part in ("No task that reads the key", "Not scanned: logging"))


@pytest.mark.parametrize(
    ("key", "derived_key"), [("rabbit", "transport_url"), ("memcache_server_port", "local_memcached_server")]
)
def test_readers_behind_globals_are_named(
    cli: CommandLine, options: tuple[object, ...], tmp_path: Path, key: str, derived_key: str
) -> None:
    modules = write_modules(tmp_path / "modules", {"globals": f"hiera('{key}')", "api": f"hiera('{derived_key}')"})
    assert "may read the derived keys: api" in cli("lookup", key, "--explain", *options, "--manifests", modules).out


def test_given_merge_wins_and_plain_lookup_ignores_the_readers(
    cli: CommandLine, options: tuple[object, ...], modules: Path
) -> None:
    explanation = explain(cli, "servers", *options, "--manifests", modules, "--merge", "first")
    assert list_results(explanation) == [("first", ["a"]), ("unique", ["a", "b"])]
    assert cli("lookup", "servers", *options, "--manifests", modules, "--format", "json").json == ["a"]


def test_hiera_hash_follows_the_merge_behavior(
    cli: CommandLine, options: tuple[object, ...], modules: Path, tmp_path: Path
) -> None:
    (tmp_path / "trees/node-1/etc/hiera.yaml").write_text(HIERA_YAML.replace("deeper", "native"))
    assert explain(cli, "nova", *options, "--manifests", modules)["merge"] == "hash"


def test_reader_that_would_fail_is_reported(cli: CommandLine, options: tuple[object, ...], modules: Path) -> None:
    explanation = explain(cli, "debug", *options, "--manifests", modules)
    assert list_results(explanation) == [("first", True), ("deep", None)]
    assert "hiera_hash" in explanation["other_results"][0]["error"]


def test_without_manifests_both_results_are_shown_and_masked(cli: CommandLine, options: tuple[object, ...]) -> None:
    explanation = explain(cli, "nova", *options)
    assert (explanation["readers"], explanation["is_globals_input"]) == (None, True)
    assert [(merge, len(value)) for merge, value in list_results(explanation)] == [("first", 1), ("deep", 4)]
    assert "CANARY" not in str(explanation)
    assert list_results(explain(cli, "debug", *options)) == [("first", True)]
    text = cli("lookup", "nova.b", "--explain", *options).out
    assert all(part in text for part in ("not found", "By deep merge: 2", "To see which tasks read the key"))


@pytest.mark.usefixtures("options")
def test_python_api_returns_the_readers_value(cli: CommandLine, modules: Path, tmp_path: Path) -> None:
    cli("sync", "--env", 5, "--from", tmp_path / "trees")
    with Workspace(cli.state, manifests=modules) as workspace:
        lookup = workspace.environment(5).lookup("nova.b", node=1, explain=True)
    assert (lookup.value, lookup.unevaluated) == (2, ())


def test_hiera_3_deduplicates_a_list_that_only_one_file_has(
    cli: CommandLine, options: tuple[object, ...], tmp_path: Path
) -> None:
    write_files(tmp_path / "trees/node-1/etc", {"hiera/globals.yaml": "repeated: [a, a, b]"})
    assert cli("lookup", "repeated", "--merge", "unique", "-f", "json", *options).json == ["a", "b"]
