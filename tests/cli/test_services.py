"""U3: ``admin services`` makes systemd match the settings file, and changes nothing else."""

from __future__ import annotations

import contextlib
import io
import json
import os
import re
from pathlib import Path

import pytest

from configdb_sync.api import systemd
from configdb_sync.cli.main import main
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.plugin.units import Systemd
from tests.support.command_line import CommandLine

CONFIGDB, TENANTS = "configdb-sync-configdb.service", "configdb-sync-tenants.service"
WATCH, TIMER = "configdb-sync-watch.service", "configdb-sync-watch.timer"

# A fake systemctl. A unit is in a state if that state's directory has a file named after the unit.
SYSTEMCTL = """\
#!/bin/sh
cd {directory} && echo "$*" >> calls
case $1 in
    is-*) test -e "${{1#is-}}/$3" ;;
    show) case $2 in
            *LoadState) echo "LoadState=$(test -e "installed/$3" && echo loaded || echo not-found)" ;;
            *ActiveState) for state in active failed activating; do
                    test ! -e "$state/$3" || {{ echo "ActiveState=$state"; exit; }}
                done; echo ActiveState=inactive ;;
        esac ;;
    reset-failed) rm -f "failed/$2" ;;
    enable) touch "enabled/$2" ;;
    disable) rm -f "enabled/$2" ;;
    start|restart) test ! -e "broken/$2" || {{ touch "failed/$2"; echo "Job for $2 failed." >&2; exit 1; }}
        rm -f "failed/$2"; touch "active/$2" ;;
    stop) rm -f "active/$2" "activating/$2" ;;
    daemon-reload) ;;
    *) exit 64 ;;
esac
"""


class FakeMachine:
    """A machine with a fake systemd and a settings file."""

    def __init__(self, directory: Path, cli: CommandLine) -> None:
        self.directory, self.command_line = directory, cli
        for name in ("enabled", "active", "failed", "activating", "installed", "broken", "run/systemd/system"):
            (directory / name).mkdir(parents=True)
        for unit in (CONFIGDB, TENANTS, TIMER):
            (directory / "installed" / unit).touch()
        (directory / "bin").mkdir()
        (directory / "bin/systemctl").write_text(SYSTEMCTL.format(directory=directory))
        (directory / "bin/systemctl").chmod(0o755)
        self.settings_file = directory / "settings.yaml"
        self.settings_file.touch(mode=0o600)

    def write_settings(self, text: str) -> None:
        self.settings_file.write_text(f"state: {self.command_line.state}\n{text}")

    def pop_calls(self) -> list[str]:
        """Return the systemctl calls that changed something since the last time this was called."""
        path = self.directory / "calls"
        lines = path.read_text().splitlines() if path.exists() else []
        path.unlink(missing_ok=True)
        return [line for line in lines if not line.startswith(("is-", "show "))]

    def read_drop_in(self, unit: str) -> str:
        path = self.directory / f"etc/systemd/system/{unit}.d/configdb-sync.conf"
        return path.read_text() if path.exists() else ""


@pytest.fixture
def machine(tmp_path: Path, cli: CommandLine, monkeypatch: pytest.MonkeyPatch) -> FakeMachine:
    fake_machine = FakeMachine(tmp_path / "m", cli)
    monkeypatch.setenv("PATH", f"{fake_machine.directory / 'bin'}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.setattr(systemd, "SYSTEMD", Systemd(fake_machine.directory))
    monkeypatch.setattr("configdb_sync.settings.loader.DEFAULT_FILE", fake_machine.settings_file)
    # Services do not inherit the shell's variables, so these must be ignored.
    monkeypatch.setenv("CONFIGDB_SYNC_STATE", "/nonexistent")
    monkeypatch.setenv("CONFIGDB_SYNC_CONFIGDB_DATABASE", "nonsense")
    return fake_machine


def run_services(command: str, code: ExitCode = ExitCode.OK) -> str:
    """Run an ``admin services`` command. ``CommandLine`` cannot, because these commands have no ``--state``."""
    out = io.StringIO()
    with contextlib.redirect_stdout(out), contextlib.redirect_stderr(out), pytest.raises(SystemExit) as exit_info:
        main(["admin", "services", command])
    assert exit_info.value.code == code, out.getvalue()
    return out.getvalue()


def test_services_are_off_by_default(machine: FakeMachine) -> None:
    machine.write_settings("")
    assert run_services("apply") == "configdb: off\ntenants: off\nwatch: off\n"
    assert machine.pop_calls() == []
    assert run_services("status").count("off in the settings, not running, up to date") == 3


def test_enable_change_and_disable_are_idempotent(machine: FakeMachine) -> None:
    machine.write_settings("services: {configdb: {enabled: true}}\n")
    assert "out of date" in run_services("status", ExitCode.PARTIAL)
    assert "configdb: drop-in written" in run_services("apply")  # because the state directory is not the default
    assert f'ReadWritePaths="{machine.command_line.state}"' in machine.read_drop_in(CONFIGDB)
    assert machine.pop_calls() == ["daemon-reload", f"enable {CONFIGDB}", f"start {CONFIGDB}"]
    for _ in range(2):
        assert run_services("apply") == "configdb: up to date\ntenants: off\nwatch: off\n"
    assert machine.pop_calls() == []
    # Changing one of the service's settings restarts it once. Unrelated settings do not.
    machine.write_settings("services: {configdb: {enabled: true, workers: 3}}\n")
    assert "restarted" in run_services("apply")
    machine.write_settings("parallel: 9\nservices: {configdb: {enabled: true, workers: 3}}\nlogin: {password: x}\n")
    assert "up to date" in run_services("apply")
    assert machine.pop_calls() == [f"restart {CONFIGDB}"]
    machine.write_settings("services: {configdb: {enabled: false, workers: 3}}\n")
    assert "disabled, stopped" in run_services("apply")
    assert machine.pop_calls() == ["daemon-reload", f"disable {CONFIGDB}", f"stop {CONFIGDB}"]
    assert machine.read_drop_in(CONFIGDB) == ""
    assert "configdb: off" in run_services("apply")
    assert machine.pop_calls() == []


def test_new_password_or_certificate_restarts_the_service(machine: FakeMachine, tmp_path: Path) -> None:
    certificate, key = tmp_path / "cert.pem", tmp_path / "key.pem"
    certificate.write_text("1")
    key.write_text("CANARY-key")
    settings_template = f"""
services:
  tenants: {{enabled: true, auth: keystone, tls_cert: {certificate}, tls_key: {key}, usage_log: /srv/usage/u.log}}
login: {{auth_url: "http://127.0.0.1:5000", username: lcm, password: CANARY-%s}}
"""
    machine.write_settings(settings_template % "one")
    run_services("apply")
    assert '"/srv/usage"' in machine.read_drop_in(TENANTS)
    machine.pop_calls()
    machine.write_settings(settings_template % "two")
    run_services("apply")
    assert machine.pop_calls() == [f"restart {TENANTS}"]
    certificate.write_text("2")
    run_services("apply")
    assert machine.pop_calls() == [f"restart {TENANTS}"]
    run_services("apply")
    assert machine.pop_calls() == []
    # The stored fingerprint does not reveal the settings.
    fingerprint_file = machine.command_line.state / "services.json"
    assert fingerprint_file.stat().st_mode & 0o777 == 0o600
    assert "CANARY" not in fingerprint_file.read_text() + machine.read_drop_in(TENANTS)


def test_fingerprints_of_a_newer_version_are_refused(machine: FakeMachine) -> None:
    machine.write_settings("services: {tenants: {enabled: true}}\n")
    run_services("apply")
    path = machine.command_line.state / "services.json"
    fingerprints = json.loads(path.read_text())
    assert fingerprints.pop("version") == 1
    assert {name: type(fingerprint) for name, fingerprint in fingerprints.items()} == {"tenants": str}
    machine.pop_calls()
    path.write_text('{"version": 2}')
    assert "newer version" in run_services("apply", ExitCode.USAGE)
    assert (machine.pop_calls(), path.read_text()) == ([], '{"version": 2}')


def test_postgresql_urls_do_not_become_writable_directories(machine: FakeMachine) -> None:
    machine.write_settings(
        "database: postgresql://lcm@one:5432,two:5432/lcm\n"
        "configdb_database: postgresql://lcm@one:5432,two:5432/configdb\n"
        "services: {configdb: {enabled: true}, tenants: {enabled: true}}\n"
    )
    assert "configdb: " in run_services("apply")
    assert "one" not in machine.read_drop_in(CONFIGDB) + machine.read_drop_in(TENANTS)


def test_failing_service_is_reported_and_does_not_stop_the_others(machine: FakeMachine) -> None:
    (machine.directory / "broken" / CONFIGDB).touch()
    machine.write_settings("services: {configdb: {enabled: true}, tenants: {enabled: true}}\n")
    output = run_services("apply", ExitCode.PARTIAL)
    assert f"Job for {CONFIGDB} failed" in output
    assert f"journalctl -u {CONFIGDB}" in output
    assert f"start {TENANTS}" in machine.pop_calls()
    assert "failed, out of date" in run_services("status", ExitCode.PARTIAL)
    (machine.directory / "broken" / CONFIGDB).unlink()
    assert "configdb: started" in run_services("apply")
    assert machine.pop_calls() == [f"start {CONFIGDB}"]
    # Disabling a service that has failed or keeps restarting stops it and clears the failure.
    (machine.directory / "active" / CONFIGDB).rename(machine.directory / "failed" / CONFIGDB)
    (machine.directory / "active" / TENANTS).rename(machine.directory / "activating" / TENANTS)
    machine.write_settings("")
    run_services("apply")
    calls = machine.pop_calls()
    for unit in (CONFIGDB, TENANTS):
        assert [line for line in calls if line.endswith(unit)] == [
            f"disable {unit}",
            f"stop {unit}",
            f"reset-failed {unit}",
        ]
    assert run_services("apply") == "configdb: off\ntenants: off\nwatch: off\n"
    assert machine.pop_calls() == []


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("services: {nova: {}}", "services"),
        ("services: [configdb]", "services"),
        ("services: {configdb: true}", "services.configdb"),
        ("services: {configdb: {listen: [1]}}", "services.configdb"),
        ("services: {configdb: {lisen: 1}}", "'lisen' (use one of"),
        ("services: {configdb: {state: /x}}", "'state' (use one of"),
        ("services: {configdb: {workers: 0}}", "services.configdb.workers"),
        ("services: {configdb: {auth: maybe}}", "services.configdb.auth"),
        ("services: {tenants: {enabled: 'yes'}}", "services.tenants.enabled"),
    ],
)
def test_invalid_settings_change_nothing(machine: FakeMachine, text: str, expected: str) -> None:
    machine.write_settings(f"{text}\n")
    assert expected in run_services("apply", ExitCode.USAGE)
    assert machine.pop_calls() == []


def test_documented_example_works(machine: FakeMachine) -> None:
    text = (Path(__file__).resolve().parents[2] / "docs/how-to/services.md").read_text(encoding="utf-8")
    (example,) = re.findall(r"^```yaml\n(services:\n.*?)^```$", text, flags=re.MULTILINE | re.DOTALL)
    machine.write_settings(example)
    assert run_services("apply").count("started") == 2
    assert machine.read_drop_in(TENANTS) == machine.read_drop_in(CONFIGDB), "the default log directory needs no drop-in"


def test_missing_unit_or_systemd_is_reported(machine: FakeMachine) -> None:
    (machine.directory / "installed" / TENANTS).unlink()
    machine.write_settings("services: {tenants: {enabled: true}}\n")
    assert "is not installed" in run_services("apply", ExitCode.PARTIAL)
    (machine.directory / "run/systemd/system").rmdir()
    assert "systemd is not running" in run_services("apply", ExitCode.USAGE)


def test_watch_is_controlled_through_its_timer(machine: FakeMachine) -> None:
    machine.write_settings("services: {watch: {enabled: true}}\n")
    assert "watch: drop-in written, enabled, started" in run_services("apply")
    assert machine.pop_calls()[-2:] == [f"enable {TIMER}", f"start {TIMER}"]
    assert machine.read_drop_in(TIMER) == ""
    assert f'ReadWritePaths="{machine.command_line.state}"' in machine.read_drop_in(WATCH)
    machine.write_settings(
        "services: {watch: {enabled: true, interval: 1h, text_file: /srv/metrics/configdb_sync.prom}}\n"
    )
    assert "restarted" in run_services("apply")
    assert "OnActiveSec=\nOnActiveSec=60\nOnUnitInactiveSec=3600\n" in machine.read_drop_in(TIMER)
    assert '"/srv/metrics"' in machine.read_drop_in(WATCH)
    assert "watch: up to date" in run_services("apply")
    machine.pop_calls()
    machine.write_settings("")
    assert "watch: drop-in removed, disabled, stopped" in run_services("apply")
    assert (machine.read_drop_in(TIMER), machine.read_drop_in(WATCH)) == ("", "")
    assert machine.pop_calls() == ["daemon-reload", "daemon-reload", f"disable {TIMER}", f"stop {TIMER}"]
    for invalid_option in ("interval: soon", "last: true", "environments: 1"):
        machine.write_settings(f"services: {{watch: {{enabled: true, {invalid_option}}}}}\n")
        run_services("apply", ExitCode.USAGE)


def test_watch_reads_its_section_only_with_the_service_flag(
    machine: FakeMachine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("CONFIGDB_SYNC_CONFIGDB_DATABASE")
    file = tmp_path / "watch.prom"
    machine.write_settings(
        f"services: {{watch: {{enabled: true, interval: 1h, text_file: {file}, from: {tmp_path}}}}}\n"
    )
    assert machine.command_line("watch").code == ExitCode.OK
    assert not file.exists()
    assert machine.command_line("watch", "--service").code == ExitCode.OK, (
        "it runs once, because the interval belongs to the timer"
    )
    assert file.exists()
