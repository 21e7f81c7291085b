"""``configdb-sync watch`` finds drift, changes nothing, and does not interfere with runs."""

import os
import socket
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.sync.plan import Plan
from configdb_sync.core.sync.run import Run
from configdb_sync.errors import UnavailableError
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.lease import Lease, format_lease_name
from configdb_sync.infrastructure.store.runs import RunInfo, RunJournal
from configdb_sync.operations.watch.round import LEASE_NAME
from tests.operations.watch.conftest import edit_node_file
from tests.support.command_line import CommandLine, snapshot_contents
from tests.support.trees import create_node_trees


@contextmanager
def open_database(cli: CommandLine) -> Iterator[Database]:
    with closing(open_store(f"sqlite:///{cli.state / 'configdb-sync.sqlite'}")) as database:
        yield database


def run_watch(cli: CommandLine, nodes_dir: Path, *options: object, code: ExitCode) -> list[dict[str, Any]]:
    """Run ``watch``, check its exit code, and return the environments from its JSON output."""
    result = cli("watch", "--from", nodes_dir, "-f", "json", *options)
    assert result.code == code, result.out + result.err
    environments: list[dict[str, Any]] = result.json["environments"]
    return environments


def list_finding_labels(environment: dict[str, Any]) -> list[str]:
    """Return each finding of an environment as ``<kind> <node>``."""
    return [f"{finding['kind']} {finding['node']}".strip() for finding in environment["findings"]]


@pytest.mark.slow
def test_manual_edit_is_found_and_resolved_by_the_next_sync(synced_cli: CommandLine, nodes_dir: Path) -> None:
    (clean_round,) = run_watch(synced_cli, nodes_dir, code=ExitCode.OK)
    assert (clean_round["findings"], clean_round["nodes"], clean_round["outcome"]) == ([], 2, "OK")
    edit_node_file(nodes_dir)
    before = snapshot_contents(nodes_dir)
    (first_round,) = run_watch(synced_cli, nodes_dir, code=ExitCode.DRIFT)
    (second_round,) = run_watch(synced_cli, nodes_dir, code=ExitCode.DRIFT)
    assert first_round["findings"][0]["first_seen_at"] == second_round["findings"][0]["first_seen_at"]
    (finding,) = first_round["findings"]
    assert (finding["kind"], finding["node"], finding["data_source"], finding["count"]) == (
        "drifted",
        "1",
        "globals",
        1,
    )
    assert finding["text"] == "changed on the node: use_syslog"
    assert snapshot_contents(nodes_dir) == before
    assert synced_cli.pop_writes() == []
    result = synced_cli("watch", "--last")
    assert "drifted: node 1 globals: changed on the node: use_syslog; since " in result.out
    assert result.code == ExitCode.DRIFT
    assert synced_cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    assert synced_cli("watch", "--last").out == "environment 5: no findings\n", "the sync itself resolves the finding"


@pytest.mark.slow
@pytest.mark.parametrize(("options", "expected"), [((), 2), (("--parallel", 4), 4)])
def test_parallelism_is_low_by_default(
    synced_cli: CommandLine,
    nodes_dir: Path,
    monkeypatch: pytest.MonkeyPatch,
    options: tuple[object, ...],
    expected: int,
) -> None:
    original_plan: Callable[[Run], Plan] = Run.plan
    parallel_values = []

    def record_parallel(run: Run) -> Plan:
        parallel_values.append(run.options.parallel)
        return original_plan(run)

    monkeypatch.setattr(Run, "plan", record_parallel)
    run_watch(synced_cli, nodes_dir, *options, code=ExitCode.OK)
    assert parallel_values == [expected]


@pytest.mark.slow
def test_status_exit_code_reflects_findings(synced_cli: CommandLine, nodes_dir: Path) -> None:
    assert synced_cli("status", "--exit-code").code == ExitCode.OK
    edit_node_file(nodes_dir)
    run_watch(synced_cli, nodes_dir, code=ExitCode.DRIFT)
    result = synced_cli("status", "--exit-code")
    assert (result.code, synced_cli("status").code) == (ExitCode.DRIFT, ExitCode.OK)
    assert synced_cli("status", "-f", "json").json["environments"][0]["finding_count"] == 1
    (nodes_dir / "node-1/etc/hiera/globals.yaml").write_text("- no mapping\n")
    assert synced_cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.PARTIAL
    assert synced_cli("status", "--exit-code").code == ExitCode.PARTIAL


@pytest.mark.slow
def test_failing_environment_does_not_affect_others(synced_cli: CommandLine, nodes_dir: Path, tmp_path: Path) -> None:
    assert synced_cli("sync", "--env", 6, "--from", create_node_trees(tmp_path / "six", "7", env=6)).code == ExitCode.OK
    edit_node_file(nodes_dir)
    first_environment, second_environment = run_watch(
        synced_cli, nodes_dir, "--env", 5, "--env", 6, code=ExitCode.PARTIAL
    )
    assert list_finding_labels(first_environment) == ["drifted 1"]
    assert list_finding_labels(second_environment) == ["node-failed 1", "node-failed 2", "node-failed 7"]


@pytest.mark.slow
def test_suggested_command_names_the_environment_of_its_finding(synced_cli: CommandLine) -> None:
    assert synced_cli("override", "set", "debug=true", "--node", 9, "--new-node", "--new-key").code == ExitCode.OK
    assert "`configdb-sync node forget --node 9 --delete --remove-overrides --env 5`" in synced_cli("watch").out


@pytest.mark.slow
def test_configdb_outage_is_a_finding_and_keeps_other_findings_open(synced_cli: CommandLine, nodes_dir: Path) -> None:
    edit_node_file(nodes_dir)
    run_watch(synced_cli, nodes_dir, code=ExitCode.DRIFT)

    def raise_unavailable(_: object) -> None:
        raise UnavailableError("ConfigDB is unavailable")

    synced_cli.interceptor = raise_unavailable
    (environment,) = run_watch(synced_cli, nodes_dir, code=ExitCode.CONFIGDB)
    assert list_finding_labels(environment) == ["configdb-unavailable", "drifted 1"]
    assert environment["outcome"] == "CONFIGDB"
    assert environment["nodes"] == 2, "the count of the last successful round is kept"
    synced_cli.interceptor = None
    (environment,) = run_watch(synced_cli, nodes_dir, code=ExitCode.DRIFT)
    assert list_finding_labels(environment) == ["drifted 1"]


@pytest.mark.slow
def test_bus_outage_is_a_finding(synced_cli: CommandLine, tmp_path: Path) -> None:
    config = tmp_path / "client.cfg"
    config.write_text(
        "connector = rabbitmq\nsecurityprovider = psk\nplugin.psk = x\nplugin.rabbitmq.vhost = mcollective\n"
        "plugin.rabbitmq.pool.size = 1\nplugin.rabbitmq.pool.1.host = 127.0.0.1\nplugin.rabbitmq.pool.1.port = 1\n"
        "plugin.rabbitmq.pool.1.user = mcollective\nplugin.rabbitmq.pool.1.password = CANARY\n"
    )
    result = synced_cli("watch", "--from", "mcollective", "--mco-config", config, "--mco-attempts", 1)
    assert result.code == ExitCode.NODES, result.out + result.err
    assert "nodes-unavailable: " in result.out
    assert "CANARY" not in result.out


@pytest.mark.slow
def test_internal_error_is_a_finding_without_its_message(
    synced_cli: CommandLine, nodes_dir: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def raise_error(_: Run) -> Plan:
        raise RuntimeError("CANARY")

    monkeypatch.setattr(Run, "plan", raise_error)
    (environment,) = run_watch(synced_cli, nodes_dir, code=ExitCode.PARTIAL)
    (finding,) = environment["findings"]
    assert "RuntimeError" in finding["text"]
    assert "CANARY" not in finding["text"]


@contextmanager
def simulate_run(database: Database) -> Iterator[None]:
    """Simulate a run that is in progress on environment 5."""
    host = socket.gethostname()
    lease = Lease(database, format_lease_name(5), "req-running", host, SystemClock())
    lease.acquire(0)
    RunJournal(database, RunInfo("req-running", 5, "x", "ann", host, os.getpid()), SystemClock()).begin()
    with lease.keep_alive():
        yield


@pytest.mark.slow
def test_environment_with_a_running_sync_is_skipped(synced_cli: CommandLine, nodes_dir: Path) -> None:
    edit_node_file(nodes_dir)
    with open_database(synced_cli) as database, simulate_run(database):
        (environment,) = run_watch(synced_cli, nodes_dir, code=ExitCode.OK)
        assert (environment["outcome"], environment["findings"]) == ("SKIPPED", [])
        assert "skipped: run req-running" in synced_cli("watch", "--last").out


@pytest.mark.slow
def test_sync_during_the_check_is_not_mistaken_for_drift(
    synced_cli: CommandLine, nodes_dir: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    edit_node_file(nodes_dir)
    original_plan: Callable[[Run], Plan] = Run.plan

    def plan_during_sync(run: Run) -> Plan:
        plan = original_plan(run)
        run_info = RunInfo("req-new", 5, "x", "ann", "elsewhere", 1)
        journal = RunJournal(run.database, run_info, SystemClock())
        journal.begin()
        journal.abort("OK", ExitCode.OK, {})
        return plan

    monkeypatch.setattr(Run, "plan", plan_during_sync)
    (environment,) = run_watch(synced_cli, nodes_dir, code=ExitCode.OK)
    assert (environment["outcome"], environment["findings"]) == ("SKIPPED", [])
    assert "req-new" in environment["text"]


@pytest.mark.slow
def test_only_one_watch_runs_at_a_time(synced_cli: CommandLine, nodes_dir: Path) -> None:
    with open_database(synced_cli) as database:
        lease = Lease(database, LEASE_NAME, "req-other", "elsewhere", SystemClock())
        lease.acquire(0)
        result = synced_cli("watch", "--from", nodes_dir)
        assert result.code == ExitCode.BUSY
        assert "req-other" in result.err
        lease.release()
    run_watch(synced_cli, nodes_dir, code=ExitCode.OK)


@pytest.mark.slow
def test_apply_syncs_only_for_pending_files(synced_cli: CommandLine, nodes_dir: Path) -> None:
    assert run_watch(synced_cli, nodes_dir, "--apply", code=ExitCode.OK)[0]["sync"] is None
    assert len(synced_cli("history", "list", "-f", "json").json["entries"]) == 1, "there was nothing to do"
    edit_node_file(nodes_dir)
    assert run_watch(synced_cli, nodes_dir, "--apply", code=ExitCode.DRIFT)[0]["sync"] is None
    assert synced_cli("override", "set", "use_syslog=false", "--node", 2).code == ExitCode.OK
    (environment,) = run_watch(synced_cli, nodes_dir, "--apply", code=ExitCode.DRIFT)
    assert (list_finding_labels(environment), environment["sync"]["uploads"]) == (["drifted 1"], 0)
    assert environment["sync"]["writes"] == 1
    assert len(synced_cli("history", "list", "-f", "json").json["entries"]) == 3
    assert (
        synced_cli("config", "get", "--env", 5, "-r", "globals", "--level", "nodes=1", "-k", "use_syslog").out
        == "true\n"
    )


@pytest.mark.slow
def test_interval_repeats_until_interrupted(
    synced_cli: CommandLine, nodes_dir: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    delays: list[float] = []

    def sleep(_: SystemClock, seconds: float) -> None:
        delays.append(seconds)
        if len(delays) == 4:
            raise KeyboardInterrupt
        if len(delays) == 2:
            edit_node_file(nodes_dir)

    monkeypatch.setattr(SystemClock, "sleep", sleep)
    result = synced_cli("watch", "--from", nodes_dir, "--interval", "15m", "--jitter", "2m")
    assert result.out.splitlines()[0] == "environment 5: no findings"
    assert "environment 5: 1 finding" in result.out
    jitter_delays, interval_delays = delays[::2], delays[1::2]
    assert interval_delays == [15 * 60, 15 * 60]
    assert all(0 <= seconds < 2 * 60 for seconds in jitter_delays)
    assert synced_cli("watch", "--interval", "soon").code == ExitCode.USAGE


@pytest.mark.slow
def test_metrics_file_is_atomic_and_world_readable(synced_cli: CommandLine, nodes_dir: Path, tmp_path: Path) -> None:
    file = tmp_path / "configdb_sync.prom"
    edit_node_file(nodes_dir)
    run_watch(synced_cli, nodes_dir, "--text-file", file, code=ExitCode.DRIFT)
    gauge = 'configdb_sync_keys_drifted{environment="5",tenant="admin"} '
    assert f"{gauge}1.0\n" in file.read_text()
    assert file.stat().st_mode & 0o777 == 0o644
    assert synced_cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    run_watch(synced_cli, nodes_dir, "--text-file", file, code=ExitCode.OK)
    assert f"{gauge}0.0\n" in file.read_text()
    assert [path.name for path in tmp_path.glob("*.prom*")] == [file.name]
    result = synced_cli("watch", "--from", nodes_dir, "--text-file", tmp_path / "none/x.prom")
    assert result.code == ExitCode.USAGE
    assert "--text-file" in result.err


@pytest.mark.slow
def test_apply_counts_the_problems_of_a_node_once(synced_cli: CommandLine, nodes_dir: Path) -> None:
    assert synced_cli("override", "set", "use_syslog=false", "--node", 1).code == ExitCode.OK
    (nodes_dir / "node-2/etc/hiera/globals.yaml").write_text('a: "unclosed\n')
    result = synced_cli("watch", "--apply")
    assert (result.out + result.err).count("node 2") == 1
    assert "node-failed: node 2" in result.out


@pytest.mark.slow
def test_apply_reports_what_it_changed(synced_cli: CommandLine) -> None:
    assert synced_cli("override", "set", "use_syslog=false", "--all").code == ExitCode.OK
    result = synced_cli("watch", "--apply")
    assert result.code == ExitCode.OK
    assert "2 files written" in result.out
    _program, *suggested_arguments = result.out.split("`")[1].split()
    assert "use_syslog" in synced_cli(*suggested_arguments).out


@pytest.mark.slow
def test_environments_and_sources_default_to_those_of_earlier_syncs(
    synced_cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def list_outcomes(*options: str) -> dict[int, str]:
        environments = synced_cli("watch", "-f", "json", *options).json["environments"]
        return {environment["environment"]: environment["outcome"] for environment in environments}

    assert synced_cli("sync", "--env", 6, "--from", create_node_trees(tmp_path / "six", "7", env=6)).code == ExitCode.OK
    assert list_outcomes() == {5: "OK", 6: "OK"}
    monkeypatch.setenv("CONFIGDB_SYNC_ENV", "6")
    assert list_outcomes() == {6: "OK"}
    assert list_outcomes("--service") == {5: "OK", 6: "OK"}


@pytest.mark.slow
def test_sync_opens_and_resolves_a_finding_without_the_watch(synced_cli: CommandLine, nodes_dir: Path) -> None:
    path = nodes_dir / "node-1/etc/hiera/globals.yaml"
    original = path.read_text()
    path.write_text("other: true\n")
    assert synced_cli("sync").code == ExitCode.UNSAFE
    assert synced_cli("sync", "--node", 2).code == ExitCode.OK
    (environment,) = synced_cli("watch", "--last", "-f", "json").json["environments"]
    assert list_finding_labels(environment) == ["withheld 1"]
    path.write_text(original)
    assert synced_cli("sync", "--node", 1).code == ExitCode.OK
    assert synced_cli("status", "--exit-code").code == ExitCode.OK
