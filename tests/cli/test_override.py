"""``override set``, ``unset`` and ``list``."""

import shlex
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.errors import ConfigDBError
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine, create_command_line

SYNC_HINT = "configdb-sync sync"


@contextmanager
def open_synced_cloud(cli: CommandLine, nodes_dir: Path) -> Iterator[Cloud]:
    with closing(Cloud(nodes_dir, cli, dict(DEFAULT_SETTINGS))) as cloud:
        cloud.add_node(1, "primary-controller", debug=False, release="1.9")
        cloud.add_node(2, "compute")
        cloud.sync()
        cli.pop_writes()
        yield cloud


@pytest.fixture
def cloud(cli: CommandLine, tmp_path: Path) -> Iterator[Cloud]:
    with open_synced_cloud(cli, tmp_path / "nodes") as cloud:
        yield cloud


def run_override(cloud: Cloud, command: str, *, stdin: str = "", code: ExitCode = ExitCode.OK) -> str:
    """Run an ``override`` subcommand, assert its exit code, and return its standard output and error."""
    result = cloud.cli("override", *shlex.split(command), stdin=stdin)
    assert result.code == code, result.out + result.err
    return result.out + result.err


def list_overrides(cloud: Cloud, *options: str) -> Any:
    return cloud.cli("override", "list", "-f", "json", *options).json["overrides"]


@pytest.mark.sample("--node node-1.example.com,'Server*", "--role primary-controller,compute*")
@pytest.mark.slow
@pytest.mark.parametrize(
    ("scope", "workers_per_node"),
    [
        ("--all", [4, 4]),
        ("--node node-1.example.com,'Server 2'", [4, 4]),
        ("--node node-2 --node 2", [2, 4]),
        ("--role controller", [4, 2]),
        ("--role primary-controller,compute", [4, 4]),
    ],
)
def test_set_and_unset_with_sync(cloud: Cloud, scope: str, workers_per_node: list[int]) -> None:
    assert "workers: 2 -> 4" in run_override(cloud, f"set workers=4 {scope} --sync")
    assert cloud.read_key("workers") == workers_per_node
    assert "workers: 4 -> 2" in run_override(cloud, f"unset workers {scope} --sync --reason done")
    assert cloud.read_key("workers") == [2, 2]


@pytest.mark.slow
def test_set_converts_types_removes_keys_and_adds_new_ones(cloud: Cloud) -> None:
    run_override(cloud, "set release=1.10 'hosts=[a, b]' --remove nova.port --new-key --node 1")
    run_override(cloud, "set workers=auto --change-type --data-source globals --node 1 --sync")
    assert (cloud.read(1)["release"], cloud.read(1)["nova"]) == ("1.10", {"db_password": "old"})
    assert cloud.read(1, "override/node") == {"hosts": ["a", "b"]}
    assert cloud.read(1, "globals") == {"workers": "auto"}


class TestUsageErrors:
    """These commands change nothing, so they share a cloud."""

    @pytest.fixture(scope="class")
    @classmethod
    def cloud(cls, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cloud]:
        directory = tmp_path_factory.mktemp("usage")
        with (
            pytest.MonkeyPatch.context() as patch,
            open_synced_cloud(create_command_line(directory / "state", patch), directory / "nodes") as cloud,
        ):
            yield cloud

    @pytest.mark.parametrize(
        ("command", "hint"),
        [
            ("set workers=4", "--all"),
            ("set workers=4 --all --node 1", "scope"),
            ("set workers=4 --node ''", "--node"),
            ("set workers=4 --node 1,9", "--new-node"),
            ("set --all", "no key"),
            ("set workers --all", "KEY=VALUE"),
            ("set debug=true wrokers=4 --all", "workers"),
            ("set workers=many --all", "--change-type"),
            ("set workers=4 workers=5 --all", "twice"),
            ("set workers=4 --all --for 1h --for 2h", "twice"),
            ("set 'nova={workers: 1, workers: 2}' --all", "duplicate key"),
            ("set workers=4 --all --until 2020-01-01", "past"),
            ("set --remove workers --all", "top-level"),
            ("set nova.db_password=CANARY --all", "--from-file"),
            ("set 'nova={users: [{password: CANARY}]}' --all", "--from-file"),
            ("set 'release=<masked 12ab34cd>' --all", "mask"),
            ("set --from-file release=- --all", "mask"),
            ("set --from-file release=/dev/null --all", "empty"),
            ("set --from-file release --all", "KEY=FILE"),
            ("set --from-file release=- --from-file workers=- --all", "standard input"),
            ("set workers=4 --all --sync --dry-run", "--dry-run"),
            ("set workers=4 --all --from mcollective", "--sync"),
            ("set workers=4 --all --sync --from /nonexistent", "/nonexistent"),
            ("set workers=4 --all --sync --from nailgun", "cannot change files"),
            ("unset workers --all --time-limit 60", "--sync"),
            ("unset workers --all", "no rule"),
        ],
    )
    def test_usage_errors_change_nothing(self, cloud: Cloud, command: str, hint: str) -> None:
        output = run_override(cloud, command, stdin="<masked 12ab34cd>", code=ExitCode.USAGE)
        assert hint in output
        assert "CANARY" not in output
        assert not cloud.command_line.pop_writes()


@pytest.mark.slow
def test_dry_run_shows_the_effect_and_changes_nothing(cloud: Cloud) -> None:
    run_override(cloud, "set debug=true --node 1")
    cloud.command_line.pop_writes()
    assert "nova.port: 1 -> 2" in run_override(cloud, "set nova.port=2 --all --dry-run")
    assert "globals task must run" in run_override(cloud, "unset debug --node 1 --dry-run")
    assert not cloud.command_line.pop_writes()


@pytest.mark.slow
def test_change_of_several_inputs_asks_for_the_globals_task_once(cloud: Cloud) -> None:
    cloud.add_node(7, amqp_ports=1, memcache_server_port=2)
    cloud.write(7, "globals", {"amqp_port": 1, "memcached_port": 2})
    cloud.sync()
    outputs = [run_override(cloud, "set amqp_ports=3 memcache_server_port=4 --node 7")]
    outputs += [result.out + result.err for result in (cloud.cli("plan"), cloud.cli("sync"))]
    for output in outputs:
        assert output.count("globals task must run") == 1
        assert "2 keys: amqp_ports, memcache_server_port" in output


@pytest.mark.slow
def test_value_from_a_file_is_literal_and_always_masked(cloud: Cloud) -> None:
    output = run_override(cloud, "set --from-file release=- --node 1 --sync", stdin="[CANARY\n")
    assert cloud.read(1)["release"] == "[CANARY"
    for command in (
        "list",
        "list -f json",
        "list -f csv",
        "list --details",
        "set release=2 --node 1",
        "unset release --node 1",
    ):
        output += run_override(cloud, command)
    assert "CANARY" not in output


@pytest.mark.slow
def test_temporary_rule_takes_precedence_over_the_permanent_one_until_it_expires(cloud: Cloud) -> None:
    run_override(cloud, "set workers=3 --all")
    assert "replaces workers = 3" in run_override(cloud, "set workers=4 --all")
    assert "covers workers = 4" in run_override(cloud, "set workers=8 --all --for 8h --reason 'load test'")
    assert "load test" in cloud.cli("sync").out
    assert cloud.read_key("workers") == [8, 8]
    assert not list_overrides(cloud, "--expiring", "7h")
    (row,) = list_overrides(cloud, "--expiring", "9h")
    assert (row["reason"], row["expires_at"], row["expired"]) == ("load test", "2026-01-01T08:00:00Z", False)
    cloud.clock.advance(8 * 3600)
    cloud.sync()
    assert cloud.read_key("workers") == [4, 4]
    assert "expired" in run_override(cloud, "list")


@pytest.mark.slow
def test_replacing_a_rule_that_a_file_manages_is_reported(cloud: Cloud, tmp_path: Path) -> None:
    run_override(cloud, "set workers=3 --all")
    file = tmp_path / "tuning.yaml"
    file.write_text(cloud.cli("override", "export").out)
    run_override(cloud, f"apply {file} --force")
    assert "taken over from the file" in run_override(cloud, "set workers=4 --all --force")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "state"),
    [
        ("set workers=4 --node 1", "Unchanged"),
        ("set workers=5 --role controller", "shadowed by"),
        ("set workers=5 --node 2", "shadowed by the raw override"),
        ("set workers=5 --node 9 --new-node", "no known node"),
    ],
)
def test_ineffective_rule_shows_its_state_but_no_changes_or_sync_hint(cloud: Cloud, command: str, state: str) -> None:
    cloud.put_overrides(2, "astute", {"workers": 8})
    assert SYNC_HINT in run_override(cloud, "set workers=4 --node 1")
    cloud.sync()
    output = run_override(cloud, command)
    assert state in output
    assert "->" not in output
    assert SYNC_HINT not in output


@pytest.mark.slow
def test_failure_to_write_the_nodes_documents_is_a_partial_failure(
    cloud: Cloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(OverrideStorage, "write_rendering", Mock(side_effect=ConfigDBError("unavailable")))
    assert "unavailable" in run_override(cloud, "set workers=4 --all", code=ExitCode.PARTIAL)


@pytest.mark.slow
@pytest.mark.usefixtures("terminal")
def test_list_shows_rules_and_raw_overrides(cloud: Cloud) -> None:
    cloud.put_overrides(2, "astute", {"nova": {"db_password": "CANARY"}})
    run_override(cloud, f"set nova.port=2 --all --reason '\x1b[2J{'long ' * 30}'")
    rule_row, raw_row = list_overrides(cloud)
    assert [(state["state"], state["nodes"]) for state in rule_row["states"]] == [("pending", ["1", "2"])]
    assert (raw_row["kind"], raw_row["level"], raw_row["data_source"]) == ("raw", "/nodes/2/", "astute")
    assert [row["kind"] for row in list_overrides(cloud, "--role", "controller")] == ["rule"]
    assert [line.split()[0] for line in cloud.cli("override", "list").out.splitlines()] == [
        "key",
        "nova.port",
        "nova.db_password",
    ]
    text = run_override(cloud, "list") + run_override(cloud, "list --details")
    assert "(raw)" in text
    assert "\\u001b" in text
    assert "CANARY" not in text
    assert max(map(len, text.splitlines())) <= 80
