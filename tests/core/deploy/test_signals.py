"""Real signals to a process that runs ``deploy``, and what the other commands say after it has been killed."""

import json
import os
import signal
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api import ExitCode, FindingKind
from configdb_sync.cli import output
from tests.core.deploy.conftest import NEW_OPTION, NOVA, FuelCloud, format_option_key
from tests.support import processes

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:.*multi-threaded.*fork:DeprecationWarning")]


@pytest.fixture(autouse=True)
def _set_bad_option(fuel: FuelCloud) -> None:
    fuel.get_node(2).bad_values["bad"] = NOVA
    fuel.env.overrides.set(format_option_key(NEW_OPTION), "bad", role="compute")


def when_nova_is_down(fuel: FuelCloud, action: Callable[[], object]) -> None:
    """Run an action once, when the bad batch first asks for the health of its node."""

    def run_if_due() -> None:
        if fuel.bus.calls[-1][0] == "health" and NOVA not in fuel.get_node(2).processes:
            fuel.bus.on_call = lambda: None
            action()

    fuel.bus.on_call = run_if_due


def deploy_in_child(
    fuel: FuelCloud, directory: Path, signals: Sequence[signal.Signals], *, is_ignored: bool = False
) -> dict[str, Any]:
    """Run the command in a process that gets the signals while Nova is down. The nodes live in that process too."""

    def send_signals() -> None:
        for number in signals:
            os.kill(os.getpid(), number)

    def deploy() -> None:
        for number, default in ((signal.SIGINT, signal.default_int_handler), (signal.SIGHUP, signal.SIG_DFL)):
            signal.signal(number, signal.SIG_IGN if is_ignored else default)
        when_nova_is_down(fuel, send_signals)
        result = fuel.cloud.cli("deploy", "--yes")
        outcome = {"code": result.code, "text": result.out + result.err, "runs": NOVA in fuel.get_node(2).processes}
        (directory / "outcome").write_text(json.dumps(outcome))

    was_killed = processes.wait_for_child(processes.fork(deploy))
    return {} if was_killed else json.loads((directory / "outcome").read_text())


def read_status(fuel: FuelCloud) -> str:
    (summary,) = fuel.cloud.cli("status", "-f", "json").json["environments"]
    return str(summary["status"])


def read_doctor(fuel: FuelCloud) -> str:
    checks = fuel.cloud.cli("doctor", "-f", "json").json["checks"]
    return str(next(check["result"] for check in checks if check["name"] == "rollouts"))


@pytest.mark.sample("SIGTERM")
@pytest.mark.parametrize(
    ("signals", "problem"),
    [
        ([signal.SIGINT], "interrupted by Ctrl-C"),
        ([signal.SIGTERM] * 2, "interrupted by SIGTERM"),
        ([signal.SIGHUP] * 2, "unhealthy on node 2"),
    ],
    ids=["Ctrl-C", "SIGTERM", "SIGHUP"],
)
def test_bad_batch_is_rolled_back(fuel: FuelCloud, tmp_path: Path, signals: list[signal.Signals], problem: str) -> None:
    outcome = deploy_in_child(fuel, tmp_path, signals)
    assert (outcome["code"], outcome["runs"], problem in outcome["text"]) == (ExitCode.PARTIAL, True, True)
    assert "Still open" not in outcome["text"]


def test_signal_that_was_ignored_stays_so(fuel: FuelCloud, tmp_path: Path) -> None:
    assert "interrupted" not in deploy_in_child(fuel, tmp_path, [signal.SIGINT] * 2, is_ignored=True)["text"]


def test_second_ctrl_c_exits_and_names_the_open_batch(fuel: FuelCloud, tmp_path: Path) -> None:
    outcome = deploy_in_child(fuel, tmp_path, [signal.SIGINT] * 2)
    assert (outcome["code"], outcome["runs"]) == (ExitCode.INTERNAL, False)
    assert ("Still open: on node 2" in outcome["text"], "half written" in outcome["text"]) == (True, False)
    # The page and the metrics only read what is stored.
    assert FindingKind.ROLLOUT_INTERRUPTED in fuel.cloud.cli("watch", "--last", "-f", "json").out


def test_ctrl_c_at_the_question_means_no(fuel: FuelCloud, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(output, "_is_interactive", lambda: True)
    monkeypatch.setattr("click.termui.visible_prompt_func", lambda _: signal.raise_signal(signal.SIGINT))
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        assert "Canceled. Nothing was changed." in fuel.cloud.cli("deploy").out
        assert signal.getsignal(signal.SIGINT) is signal.default_int_handler
    finally:
        signal.signal(signal.SIGINT, previous)


def test_killed_rollout_fails_status_and_doctor_until_its_batch_is_finished(fuel: FuelCloud, tmp_path: Path) -> None:
    assert deploy_in_child(fuel, tmp_path, [signal.SIGKILL]) == {}
    assert (read_doctor(fuel), read_status(fuel)) == ("failed", "ERROR")
    fuel.get_node(2).bad_values.clear()
    fuel.deploy()
    assert (read_doctor(fuel), read_status(fuel)) == ("ok", "ACTIVE")


def test_watch_tells_fuel_and_the_metrics_of_a_killed_rollout(fuel: FuelCloud, tmp_path: Path) -> None:
    deploy_in_child(fuel, tmp_path, [signal.SIGKILL])
    metrics = tmp_path / "metrics.prom"
    assert fuel.cloud.cli("watch", "--text-file", metrics).code == ExitCode.PARTIAL
    assert 'kind="rollout-interrupted",tenant="admin"} 1.0' in metrics.read_text()
    assert "a rollout was interrupted: node 2" in str(fuel.nailgun.notifications)


def test_batch_of_a_living_rollout_is_no_finding(fuel: FuelCloud) -> None:
    seen: list[str] = []
    when_nova_is_down(fuel, lambda: seen.extend([read_doctor(fuel), read_status(fuel)]))
    fuel.env.deploy()
    assert seen == ["ok", "BUILD"]
