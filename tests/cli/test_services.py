"""``admin services`` makes systemd match the settings file, and changes nothing else."""

import contextlib
import io
import json
import os
import re
import runpy
import shutil
import socket
import subprocess
import sys
import uuid
from collections.abc import Iterator
from contextlib import nullcontext
from datetime import timedelta
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
import requests

from configdb_sync.api.wiring import session
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.settings.loader import read_settings
from configdb_sync.cli.main import main
from configdb_sync.fuel.plugin.fuel_settings import Master
from configdb_sync.fuel.plugin.units import Systemd
from configdb_sync.operations.services import systemd
from configdb_sync.tenant_service.service import TenantService, TenantServiceOptions
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.lab.certificates import create_master_certificate
from tests.peers import keystone as peer
from tests.peers import virtualenvs
from tests.support.command_line import CommandLine
from tests.support.deployment_data import write_client_config, write_master_config
from tests.support.fixtures import ROOT
from tests.support.keystone import PASSWORD, USER
from tests.support.nailgun import Nailgun, serve_nailgun
from tests.support.ports import find_free_port
from tests.support.processes import run_in_background
from tests.support.service import run_configdb_server
from tests.support.trees import create_node_trees
from tests.support.waiting import wait_until

# keystonemiddleware depends on webob, which imports the deprecated cgi module.
pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:'cgi' is deprecated:DeprecationWarning")]

CONFIGDB, TENANTS = "configdb-sync-configdb.service", "configdb-sync-tenants.service"
WATCH, TIMER = "configdb-sync-watch.service", "configdb-sync-watch.timer"

# A fake systemctl. A unit is in a state if that state's directory has a file named after the unit. The
# process of an active unit is the test itself.
SYSTEMCTL = """\
#!/bin/sh
cd {directory} && echo "$*" >> calls
case $1 in
    is-*) test -e "${{1#is-}}/$3" ;;
    show) case $2 in
            *LoadState) echo "LoadState=$(test -e "installed/$3" && echo loaded || echo not-found)" ;;
            *MainPID) echo "MainPID=$(test -e "active/$3" && echo $PPID || echo 0)" ;;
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
        for unit in (CONFIGDB, TENANTS, TIMER, WATCH):
            (directory / "installed" / unit).touch()
        (directory / "bin").mkdir()
        (directory / "bin/systemctl").write_text(SYSTEMCTL.format(directory=directory))
        (directory / "bin/systemctl").chmod(0o755)
        self.settings_file = directory / "settings.yaml"
        self.settings_file.touch(mode=0o600)

    def write_settings(self, text: str) -> None:
        """Write the settings file. Enabled servers get a free port, because the default ones may be in use here."""
        for service, option in (("configdb", "listen"), ("tenants", "admin")):
            if f"{option}:" not in text:
                text = text.replace(
                    f"{service}: {{enabled: true", f"{service}: {{{option}: '127.0.0.1:0', enabled: true"
                )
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
    monkeypatch.setattr("configdb_sync.basics.settings.loader.DEFAULT_FILE", fake_machine.settings_file)
    # Services do not inherit the shell's variables, so these must be ignored.
    monkeypatch.setenv("CONFIGDB_SYNC_STATE", "/nonexistent")
    monkeypatch.setenv("CONFIGDB_SYNC_CONFIGDB_DATABASE", "nonsense")
    return fake_machine


def run_services(command: str, code: ExitCode = ExitCode.OK) -> str:
    return run_admin("services", command, code=code)


def run_admin(*arguments: str, code: ExitCode = ExitCode.OK) -> str:
    """Run a command that manages services. ``CommandLine`` cannot, because these commands have no ``--state``."""
    out = io.StringIO()
    with contextlib.redirect_stdout(out), contextlib.redirect_stderr(out), pytest.raises(SystemExit) as exit_info:
        main(["admin", *arguments])
    assert exit_info.value.code == code, out.getvalue()
    return out.getvalue()


def test_services_are_off_by_default(machine: FakeMachine) -> None:
    machine.write_settings("")
    assert run_services("apply") == "configdb: off\ntenants: off\nwatch: off\n"
    assert machine.pop_calls() == []
    assert run_services("status").count("off in the settings, not running, up to date") == 3


def test_enable_change_and_disable_are_idempotent(machine: FakeMachine) -> None:
    machine.write_settings("services: {configdb: {enabled: true}}\n")
    assert "does not match the settings" in run_services("status", ExitCode.PARTIAL)
    assert "configdb: enabled, started" in run_services("apply")
    assert machine.pop_calls() == [f"enable {CONFIGDB}", f"start {CONFIGDB}"]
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
    assert machine.pop_calls() == [f"disable {CONFIGDB}", f"stop {CONFIGDB}"]
    assert "configdb: off" in run_services("apply")
    assert machine.pop_calls() == []


@pytest.fixture
def nailgun() -> Iterator[Nailgun]:
    """A Nailgun with a Keystone."""
    with serve_nailgun(server := create_small_nailgun()):
        yield server


def test_new_password_or_certificate_restarts_the_service(
    machine: FakeMachine, nailgun: Nailgun, tmp_path: Path
) -> None:
    certificate, key = create_master_certificate(tmp_path)
    settings_template = f"""
services:
  tenants: {{enabled: true, auth: keystone, tls_cert: {certificate}, tls_key: {key}}}
login: {{auth_url: "{nailgun.url}/keystone/v3", default_domain_name: fuel, username: lcm, password: CANARY-%s}}
"""
    nailgun.keystone.users["lcm"] = ("CANARY-one", {})
    machine.write_settings(settings_template % "one")
    run_services("apply")
    machine.pop_calls()
    machine.write_settings(settings_template % "two")
    assert "refused the login" in run_services("apply", ExitCode.PARTIAL)
    nailgun.keystone.users["lcm"] = ("CANARY-two", {})
    run_services("apply")
    assert machine.pop_calls() == [f"restart {TENANTS}"]
    create_master_certificate(tmp_path)
    run_services("apply")
    assert machine.pop_calls() == [f"restart {TENANTS}"]
    run_services("apply")
    assert machine.pop_calls() == []
    # The stored fingerprint does not reveal the settings.
    fingerprint_file = machine.command_line.state / "services.json"
    assert fingerprint_file.stat().st_mode & 0o777 == 0o600
    assert "CANARY" not in fingerprint_file.read_text() + machine.read_drop_in(TENANTS)


@pytest.mark.parametrize("auth", ["keystone", "token"])
def test_restart_by_an_upgrade_leaves_the_service_up_to_date(machine: FakeMachine, nailgun: Nailgun, auth: Any) -> None:
    nailgun.keystone.users["lcm"] = ("secret", {})
    machine.write_settings(f"""
services:
  tenants: {{enabled: true, auth: {auth}}}
login: {{auth_url: "{nailgun.url}/keystone/v3", default_domain_name: fuel, username: lcm, password: secret}}
""")
    run_services("apply")
    # The fake systemd starts nothing, so set up the sign-in as each worker does.
    service_session = session.open_service_session()
    service = TenantService(service_session, TenantServiceOptions(auth=auth))
    assert service.create_sessions(service.create_admin_access()) is not None
    assert "tenants: on in the settings, running, up to date" in run_services("status")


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


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ("admin: '0.0.0.0:0'", "without TLS"),
        ("admin: '192.0.2.77:8083', behind_proxy: true", "cannot listen on 192.0.2.77"),
        ("admin: '127.0.0.1:443'", "above 1023"),
        ("admin: localhost", "HOST:PORT"),
        ("drivers: snyc", "not installed"),
        ("auth: keystone", "Keystone URL is not set"),
        ("tls_cert: ROOT/settings.yaml, tls_key: ROOT/settings.yaml", "cannot load the certificate"),
        ("policy_file: ROOT/missing", "does not exist"),
        ("policy_file: ROOT/tmp/policy.yaml", "protects /tmp"),
        ("usage_log: ROOT/etc/usage.log", "protects /etc"),
        ("usage_log: ROOT/read-only/usage.log", "File permissions apply to the service"),
        ("usage_log: ROOT/bin", "is a directory"),
        ("usage_log: usage.log", "relative path"),
    ],
)
def test_settings_that_cannot_work_leave_the_service_running(machine: FakeMachine, options: str, reason: str) -> None:
    (machine.directory / "read-only").mkdir(mode=0o555)
    machine.write_settings("services: {tenants: {enabled: true}}\n")
    run_services("apply")
    machine.pop_calls()
    machine.write_settings(
        f"services: {{tenants: {{enabled: true, {options}}}}}\n".replace("ROOT", str(machine.directory))
    )
    for command in ("apply", "status"):
        assert reason in " ".join(run_services(command, ExitCode.PARTIAL).split())
    assert machine.pop_calls() == []


@pytest.mark.parametrize("setting", ["configdb: http://127.0.0.1:9", "database: postgresql://lcm@127.0.0.1:9/lcm"])
def test_service_is_not_started_without_its_data(machine: FakeMachine, setting: str) -> None:
    machine.write_settings(f"{setting}\nservices: {{watch: {{enabled: true}}}}\n")
    run_services("apply", ExitCode.PARTIAL)
    assert machine.pop_calls() == []


def test_user_who_cannot_read_the_settings_is_told_to_be_root(monkeypatch: pytest.MonkeyPatch) -> None:
    # No mode keeps root out, and the tests may run as root.
    monkeypatch.setattr(
        "configdb_sync.basics.settings.loader.DEFAULT_FILE", Mock(stat=Mock(side_effect=PermissionError))
    )
    assert "run as root" in run_admin("status-page", code=ExitCode.USAGE)


def test_port_in_use_is_accepted_only_if_the_service_itself_has_it(machine: FakeMachine) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        machine.write_settings(f"services: {{configdb: {{enabled: true, listen: '127.0.0.1:{port}'}}}}\n")
        assert "cannot listen" in run_services("apply", ExitCode.PARTIAL)
        (machine.directory / "active" / CONFIGDB).touch()
        assert "restarted" in run_services("apply")
        address = f"192.0.2.77:{port}"
        machine.write_settings(f"services: {{configdb: {{enabled: true, listen: '{address}', behind_proxy: true}}}}\n")
        assert address in run_services("apply", ExitCode.PARTIAL)


def test_watch_that_fails_is_not_reported_as_running(machine: FakeMachine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("CONFIGDB_SYNC_CONFIGDB_DATABASE")
    machine.write_settings("services: {watch: {enabled: true, text_file: /srv/missing/watch.prom}}\n")
    assert "mkdir -p /srv/missing" in run_services("apply", ExitCode.PARTIAL)
    machine.write_settings("services: {watch: {enabled: true, jitter: soon}}\n")
    assert "jitter" in run_services("apply", ExitCode.PARTIAL)
    machine.write_settings("services: {watch: {enabled: true}}\n")
    run_services("apply")
    for state in ("failed", "broken"):
        (machine.directory / state / WATCH).touch()
    assert "watch: on in the settings, failed" in run_services("status", ExitCode.PARTIAL)
    assert "FAIL  services" in machine.command_line("doctor").out
    assert f"journalctl -u {WATCH}" in run_services("apply", ExitCode.PARTIAL)
    (machine.directory / "broken" / WATCH).unlink()
    assert "watch: ran again" in run_services("apply")
    assert "ok    services" in machine.command_line("doctor").out


def test_failing_service_is_reported_and_does_not_stop_the_others(machine: FakeMachine) -> None:
    (machine.directory / "broken" / CONFIGDB).touch()
    machine.write_settings("services: {configdb: {enabled: true}, tenants: {enabled: true}}\n")
    output = run_services("apply", ExitCode.PARTIAL)
    assert f"Job for {CONFIGDB} failed" in output
    assert f"journalctl -u {CONFIGDB}" in output
    assert f"start {TENANTS}" in machine.pop_calls()
    assert "on in the settings, failed" in run_services("status", ExitCode.PARTIAL)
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


@pytest.mark.parametrize("page", ["services", "monitoring"])
def test_documented_examples_have_only_valid_options(machine: FakeMachine, page: str) -> None:
    text = (Path(__file__).resolve().parents[2] / f"docs/how-to/{page}.md").read_text(encoding="utf-8")
    examples = re.findall(r"^```yaml\n(services:\n.*?)^```$", text, flags=re.MULTILINE | re.DOTALL)
    assert examples
    for example in examples:
        # Their addresses and files exist only on a master.
        machine.write_settings(example.replace("enabled: true", "enabled: false"))
        run_services("apply")


def test_missing_unit_or_systemd_is_reported(machine: FakeMachine) -> None:
    (machine.directory / "installed" / TENANTS).unlink()
    machine.write_settings("services: {tenants: {enabled: true}}\n")
    assert "is not installed" in run_services("apply", ExitCode.PARTIAL)
    (machine.directory / "run/systemd/system").rmdir()
    assert "systemd is not running" in run_services("apply", ExitCode.USAGE)


def test_watch_is_controlled_through_its_timer(machine: FakeMachine) -> None:
    machine.write_settings("services: {watch: {enabled: true}}\n")
    assert "watch: enabled, started" in run_services("apply")
    assert machine.pop_calls()[-2:] == [f"enable {TIMER}", f"start {TIMER}"]
    assert machine.read_drop_in(TIMER) == ""
    machine.write_settings("services: {watch: {enabled: true, interval: 1h}}\n")
    assert "restarted" in run_services("apply")
    assert "OnActiveSec=\nOnActiveSec=60\nOnUnitInactiveSec=3600\n" in machine.read_drop_in(TIMER)
    assert "watch: up to date" in run_services("apply")
    machine.pop_calls()
    machine.write_settings("services: {watch: {enabled: false}}\n")
    assert "watch: drop-in removed, disabled, stopped" in run_services("apply")
    assert (machine.read_drop_in(TIMER), machine.read_drop_in(WATCH)) == ("", "")
    assert machine.pop_calls() == ["daemon-reload", f"disable {TIMER}", f"stop {TIMER}"]
    for invalid_option in ("interval: soon", "last: true", "environments: 1"):
        machine.write_settings(f"services: {{watch: {{enabled: true, {invalid_option}}}}}\n")
        run_services("apply", ExitCode.USAGE)


def test_installed_watcher_keeps_its_state_in_systemd(machine: FakeMachine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("CONFIGDB_SYNC_CONFIGDB_DATABASE")
    machine.write_settings("services: {watch: {enabled: false}}\n")
    run_services("install")
    assert machine.pop_calls() == []
    machine.write_settings("")
    run_services("install")
    assert "watch: up to date" in run_services("apply")
    assert machine.pop_calls() == [f"enable {TIMER}", f"start {TIMER}"]
    assert "ok    services" in machine.command_line("doctor").out
    (machine.directory / "active" / TIMER).unlink()
    assert "FAIL  services" in machine.command_line("doctor").out
    (machine.directory / "enabled" / TIMER).unlink()
    assert "watch: off" in run_services("apply")


def test_watcher_that_was_turned_off_is_not_overdue(master: FakeMachine, monkeypatch: pytest.MonkeyPatch) -> None:
    master.write_settings("")
    monkeypatch.setattr(session, "MASTER", Master(master.directory / "not-a-master"))
    monkeypatch.setattr("configdb_sync.api.watch._GRACE_PERIOD", timedelta(days=-1))
    master.command_line("watch", "--service")
    assert "admin services apply" in master.command_line("status").err
    assert "watch: off" in run_services("apply")
    assert master.command_line("status", "--exit-code").code == ExitCode.OK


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


@pytest.fixture
def master(machine: FakeMachine, nailgun: Nailgun, monkeypatch: pytest.MonkeyPatch) -> FakeMachine:
    """A stock master with the address 10.20.0.2, whose environment 5 is deployed."""
    root = machine.directory
    monkeypatch.delenv("CONFIGDB_SYNC_CONFIGDB_DATABASE")
    assert machine.command_line("sync", "--env", 5, "--from", create_node_trees(root / "trees", "1")).code == 0
    write_master_config(root)
    write_client_config(root, USER, PASSWORD)
    (key_directory := root / "var/lib/fuel/keys/master/nginx").mkdir(parents=True)
    create_master_certificate(key_directory)
    (root / "rules").write_text("-P INPUT DROP\n-A INPUT -j ext-filter-input\n")
    (root / "bin/iptables").write_text(f"#!/bin/sh\ncat {root}/rules\n")
    (root / "bin/iptables").chmod(0o755)
    monkeypatch.setattr(session, "MASTER", Master(root))
    # This machine does not have the master's address.
    monkeypatch.setattr("configdb_sync.fuel.plugin.sandbox.bind", lambda *_: socket.socket())
    machine.write_settings(f"nailgun: {nailgun.url}\nlogin: {{auth_url: '{nailgun.url}/keystone/v3'}}\n")
    return machine


def test_one_command_turns_the_status_page_on_and_off(master: FakeMachine, nailgun: Nailgun) -> None:
    """The operator edits no file, and the command rewrites none of the operator's."""
    settings_text = master.settings_file.read_text()
    output = run_admin("status-page")
    assert output.startswith("The status page is at https://10.20.0.2:8083/status\nSign in with your Fuel UI user")
    assert "iptables -A ext-filter-input -p tcp --dport 8083 -j ACCEPT" in output
    assert master.pop_calls() == [f"enable {TENANTS}", f"start {TENANTS}"]
    assert [link["url"] for link in nailgun.links] == ["https://10.20.0.2:8083/status/environments/5"]
    assert read_settings({}, {}).services["tenants"]["tls_key"].endswith("nginx.key")

    (master.directory / "rules").write_text("-A ext-filter-input -p tcp -m tcp --dport 8083 -j ACCEPT\n")
    assert "iptables" not in run_admin("status-page") + run_services("apply")
    assert master.pop_calls() == []
    assert "--dport 18083" in run_admin("status-page", "--listen", "10.20.0.2:18083")
    run_admin("status-page")
    assert master.pop_calls() == [f"restart {TENANTS}"]
    assert [link["url"] for link in nailgun.links] == ["https://10.20.0.2:18083/status/environments/5"]

    master.settings_file.write_text(f"{settings_text}services: {{tenants: {{workerss: 3}}}}\n")
    run_admin("status-page", "--disable", code=ExitCode.USAGE)
    assert nailgun.links
    master.settings_file.write_text(settings_text)
    run_admin("status-page", "--disable")
    assert master.pop_calls() == [f"disable {TENANTS}", f"stop {TENANTS}"]
    assert (nailgun.links, master.settings_file.read_text()) == ([], settings_text)


@pytest.mark.parametrize(
    ("services", "reason"),
    [
        ("tenants: {enabled: false}", "services.tenants.enabled"),
        ("tenants: {usage_log: /srv/missing/usage.log}", "does not exist"),
        ("tenants: {enabled: true}", "needs a fixed HTTPS address"),
    ],
)
def test_refused_status_page_changes_nothing(master: FakeMachine, nailgun: Nailgun, services: str, reason: str) -> None:
    master.settings_file.write_text(f"{master.settings_file.read_text()}services: {{{services}}}\n")
    settings = read_settings({}, {})
    assert reason in run_admin("status-page", code=ExitCode.USAGE)
    assert (master.pop_calls(), nailgun.links, read_settings({}, {})) == ([], [], settings)


def test_page_that_did_not_start_is_neither_announced_nor_linked(master: FakeMachine, nailgun: Nailgun) -> None:
    (master.directory / "broken" / TENANTS).touch()
    assert "https://" not in run_admin("status-page", code=ExitCode.PARTIAL)
    assert nailgun.links == []


def test_link_follows_a_page_that_the_settings_file_moves_or_stops(master: FakeMachine, nailgun: Nailgun) -> None:
    run_admin("status-page")
    settings_text = master.settings_file.read_text()
    master.settings_file.write_text(f"{settings_text}services: {{tenants: {{admin: '10.20.0.2:9083'}}}}\n")
    assert "--dport 9083" in run_services("apply")
    master.settings_file.write_text(f"{settings_text}services: {{tenants: {{admin: '10.20.0.2:443'}}}}\n")
    run_services("apply", ExitCode.PARTIAL)
    assert [link["url"] for link in nailgun.links] == ["https://10.20.0.2:9083/status/environments/5"]
    master.settings_file.write_text(f"{settings_text}services: {{tenants: {{enabled: false}}}}\n")
    assert "has no link" in run_services("apply")
    assert nailgun.links == []


@pytest.fixture
def master_keystone(master: FakeMachine, nailgun: Nailgun, keystone: peer.Keystone) -> Iterator[peer.Keystone]:
    """A real Keystone for ``master``, whose catalog has no ConfigDB."""
    keystone.create_master_login()
    nailgun.validate_token = bool
    write_client_config(master.directory, "admin", peer.MASTER_PASSWORD)
    master.write_settings(f"nailgun: {nailgun.url}\nlogin: {{auth_url: '{keystone.url}'}}\n")

    def clear_catalog() -> None:
        for service in keystone.request("GET", "/services?type=config")["services"]:
            keystone.request("DELETE", f"/services/{service['id']}")

    clear_catalog()
    yield keystone
    clear_catalog()


def list_catalog_urls(keystone: peer.Keystone) -> list[str]:
    return [
        endpoint["url"]
        for service in keystone.request("GET", "/services?type=config")["services"]
        for endpoint in keystone.request("GET", f"/endpoints?service_id={service['id']}")["endpoints"]
    ]


def test_one_command_turns_the_api_on_and_off(
    master: FakeMachine, master_keystone: peer.Keystone, nailgun: Nailgun
) -> None:
    """The catalog and the certificate follow the address, and repeating the command changes nothing."""
    output = run_admin("api")
    assert output.startswith("The admin endpoint for tools is at https://10.20.0.2:8083\n")
    assert "The public endpoint for tenants is at https://10.20.0.2:8084\n" in output
    assert "iptables -A ext-filter-input -p tcp -m multiport --dports 8082,8083 -j ACCEPT" in output
    assert list_catalog_urls(master_keystone) == ["https://10.20.0.2:8082"] * 3
    assert (master.directory / "api-10.20.0.2.key").stat().st_mode & 0o777 == 0o600
    tenants = read_settings({}, {}).services["tenants"]
    assert (Path(tenants["tls_cert"]).name, tenants["tenant_tokens"]) == ("api-10.20.0.2.crt", True)
    run_admin("api")  # A new certificate would restart the services.
    units = (CONFIGDB, TENANTS)
    assert master.pop_calls() == [f"{verb} {unit}" for unit in units for verb in ("enable", "start")]

    assert "api-172.16.0.2.crt" in run_admin("api", "--listen", "172.16.0.2:9082")
    assert "and a fixed HTTPS address" in run_admin("api", "--listen", "127.0.0.1:9082", code=ExitCode.USAGE)
    run_admin("api")
    assert list_catalog_urls(master_keystone) == ["https://172.16.0.2:9082"] * 3
    assert master.pop_calls() == [f"restart {CONFIGDB}", f"restart {TENANTS}"]
    assert [link["url"] for link in nailgun.links] == ["https://172.16.0.2:8083/status/environments/5"]
    for _ in range(2):
        run_admin("api", "--disable")
    assert master.pop_calls() == [f"{verb} {unit}" for unit in units for verb in ("disable", "stop")]
    assert (master_keystone.request("GET", "/services?type=config")["services"], nailgun.links) == ([], [])


def test_api_and_status_page_can_be_turned_on_and_off_in_any_order(
    master: FakeMachine, master_keystone: peer.Keystone, nailgun: Nailgun
) -> None:
    def read_tenants_options() -> tuple[str, str]:
        options = read_settings({}, {}).services["tenants"]
        return options["admin"], Path(options["tls_cert"]).name

    run_admin("status-page", "--listen", "10.20.0.2:18083")
    run_admin("api")
    assert read_tenants_options() == ("10.20.0.2:18083", "api-10.20.0.2.crt")
    assert "services.tenants.admin" in run_admin("status-page", "--listen", "10.20.0.2:9083", code=ExitCode.USAGE)
    assert "keeps these services on: tenants." in run_admin("api", "--disable")
    assert read_tenants_options() == ("10.20.0.2:18083", "nginx.crt")

    run_admin("api")
    master.pop_calls()
    run_admin("status-page", "--disable")
    assert nailgun.links
    run_admin("status-page")
    run_admin("api")
    assert (master.pop_calls(), read_tenants_options()) == ([], ("10.20.0.2:18083", "api-10.20.0.2.crt"))


@pytest.mark.parametrize(
    ("services", "expected"),
    [
        ("tenants: {public: '172.16.0.2:8084'}", {"tls_cert": "api-10.20.0.2+172.16.0.2.crt", "tenant_tokens": "None"}),
        ("tenants: {enabled: true}, watch: {enabled: false}", {"tls_cert": "None", "public": "None"}),
    ],
)
def test_api_keeps_what_the_operator_has_configured(
    master: FakeMachine, master_keystone: peer.Keystone, services: str, expected: dict[str, str]
) -> None:
    master.settings_file.write_text(f"{master.settings_file.read_text()}services: {{{services}}}\n")
    for _ in range(2):
        run_admin("api")
        options = read_settings({}, {}).services["tenants"]
        assert {name: Path(str(options.get(name))).name for name in expected} == expected


def test_tool_user_never_takes_over_an_existing_user(master: FakeMachine, master_keystone: peer.Keystone) -> None:
    assert "not a valid user name" in run_admin("api", "--user", "../x", code=ExitCode.USAGE)
    assert master.pop_calls() == []
    assert "choose another name" in run_admin("api", "--user", "admin", code=ExitCode.USAGE)
    assert not (master.directory / "tools/admin").exists()
    run_admin("api")  # This logs in with the administrator's password.


def test_catalog_never_leads_to_a_server_without_the_data(master: FakeMachine, master_keystone: peer.Keystone) -> None:
    (master.directory / "broken" / CONFIGDB).touch()
    assert ":8082" not in run_admin("api", code=ExitCode.PARTIAL)
    assert list_catalog_urls(master_keystone) == []

    settings_text = master.settings_file.read_text()
    empty_database = f"sqlite:///{master.command_line.state}/empty.sqlite"
    master.settings_file.write_text(f"{settings_text}configdb: catalog\nconfigdb_database: {empty_database}\n")
    assert "environment 5 would stop using Nailgun's" in run_admin("api", code=ExitCode.USAGE)
    master.settings_file.write_text(settings_text)

    master_keystone.add_endpoint(other_url := "http://10.20.0.2:8000/api/v1/config")
    run_admin("api", "--disable")
    master.pop_calls()
    assert other_url in run_admin("api", code=ExitCode.USAGE)
    assert (master.pop_calls(), list_catalog_urls(master_keystone)) == ([], [other_url])


@pytest.mark.needs("ansible", "old-ansible")
def test_tool_follows_the_guide_with_the_files_that_one_command_writes(
    master: FakeMachine, master_keystone: peer.Keystone, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Plain ``requests`` and real Ansible verify TLS, and never contact Keystone."""
    root, (configdb_address, admin_address) = master.directory, (f"127.0.0.1:{find_free_port()}" for _ in range(2))
    cloud = shutil.copytree(ROOT / "examples/small-cloud", root / "cloud", symlinks=True)
    for number in (1, 2, 3):
        scheme = {"roles": {"fw-admin": "br-admin"}, "endpoints": {"br-admin": {"IP": [f"10.20.0.{number}/24"]}}}
        banner = "%{hiera('banner')}" if number == 2 else "hello"
        with (cloud / f"node-{number}/etc/hiera/globals.yaml").open("a") as file:
            file.write(f'  network_scheme: {json.dumps(scheme)}\n  banner: "{banner}"\n')
    with monkeypatch.context() as patch:  # The master's Nailgun does not know the example cloud.
        patch.setattr(session, "MASTER", Master(cloud))
        patch.setattr("configdb_sync.basics.settings.loader.DEFAULT_FILE", cloud / "settings.yaml")
        assert master.command_line("sync", "--env", 1, "--from", cloud).code == ExitCode.OK
        set_password = ("override", "set", "--from-file", "rabbit.password=-", "--all", "--env", 1)
        assert master.command_line(*set_password, stdin="a{{ 7 * 7 }}").code == ExitCode.OK
    monkeypatch.setattr("configdb_sync.operations.services.presets.is_loopback_host", lambda _: False)
    services = f"services: {{tenants: {{admin: '{admin_address}', public: '127.0.0.1:0'}}}}\n"
    master.settings_file.write_text(master.settings_file.read_text() + services)
    user = f"tool-{uuid.uuid4().hex}"
    output = run_admin("api", "--listen", configdb_address, "--user", user)
    tool_directory = shutil.copytree(root / "tools" / user, root / "tool/ansible")
    run_admin("api", "--user", user)  # This must keep the password.
    credentials = json.loads((tool_directory / "credentials.json").read_text())
    assert (credentials["password"] in output, (tool_directory / "credentials.json").stat().st_mode & 0o77) == (
        False,
        0,
    )

    environ = {"CONFIGDB_SYNC_STATE": str(master.command_line.state), **session.open_service_session().settings.login}
    settings = ("--settings", str(root / "api.yaml"))
    serve_tenants = ("serve", "tenants", *settings, "--admin", admin_address, "--public", "127.0.0.1:0")
    with (
        run_configdb_server(*settings, "--listen", configdb_address, environ=environ, setup=peer.SHORT_TOKEN_CACHE),
        run_in_background(serve_tenants, environ, setup=peer.SHORT_TOKEN_CACHE) as tenants,
    ):
        assert tenants.stdout is not None
        assert "listens on" in tenants.stdout.readline()
        guide = (ROOT / "docs/how-to/other-tools.md").read_text()
        script = "".join(re.findall(r"^```python\n(.*?)^```", guide, re.MULTILINE | re.DOTALL))
        printed_text = run_tool(tool_directory.parent, sys.executable, "-c", script)
        assert printed_text.splitlines() == re.findall(r"^print\(.*\)  # (.*)", script, re.MULTILINE)

        for name in ("old-ansible", "ansible"):
            ansible = virtualenvs.ensure_virtualenv(name).with_name("ansible")
            arguments = ("-i", ROOT / "examples/ansible_inventory.py", "-m", "debug", "-a", "var=fuel_rabbit_password")
            report = run_tool(tool_directory.parent, ansible, "controller:compute:!node-3*", *arguments)
            assert sorted(re.findall(r"^node-(\d)", report, re.MULTILINE)) == ["1", "2"]
            assert report.count('"fuel_rabbit_password": "a{{ 7 * 7 }}"') == 2
            check_playbook(tool_directory.parent, ansible.with_name("ansible-playbook"), guide)

        def request_rules(password: str) -> int:
            url, certificate = f"{credentials['url']}/environments/1/rules", str(tool_directory / "api.crt")
            return requests.get(url, auth=(user, password), verify=certificate, timeout=30).status_code

        assert (request_rules(credentials["password"]), request_rules("wrong")) == (200, 401)
        (stored_user,) = master_keystone.request("GET", f"/users?name={user}")["users"]
        master_keystone.request("DELETE", f"/users/{stored_user['id']}")
        wait_until(lambda: request_rules(credentials["password"]) == 401, timeout=60)
    history = master.command_line("history", "list", "--env", 1).out
    assert re.search(rf"apply +{user[:8]}.*\n.*apply +{user[:8]}", history), history


def check_playbook(directory: Path, program: Path, guide: str) -> None:
    """One bad node fails alone, and a bad inventory fails the play. Node 2 has a recursive ``banner``."""
    task = {"debug": {"msg": "{{ ansible_host }} says {{ fuel_banner | default('nothing') }}"}}
    (directory / "play.yaml").write_text(json.dumps([{"hosts": "fuel", "gather_facts": False, "tasks": [task]}]))
    set_up = dict(re.findall(r"export (ANSIBLE_\w+)=(\w+)", guide))

    def play(code: int, **variables: str) -> str:
        arguments = ("-i", ROOT / "examples/ansible_inventory.py", "play.yaml")
        return run_tool(directory, program, *arguments, code=code, **set_up, **variables)

    report = play(2, CONFIGDB_KEYS="banner")
    assert sorted(re.findall(r'"msg": "(10\S+ says \w+)', report)) == ["10.20.0.1 says hello", "10.20.0.3 says hello"]
    assert "PLAY" not in play(1, CONFIGDB_ENV="9")
    assert "PLAY" not in play(1, CONFIGDB_KEYS="nova.db_password nova_db_password")


@pytest.mark.parametrize(
    ("roles", "expected"),
    [(["3par", "ceph-osd"], ["_3par", "ceph_osd"]), (["ceph-osd", "ceph_osd"], None), (["all"], None)],
)
def test_ansible_group_is_valid_and_unambiguous(roles: list[str], expected: list[str] | None) -> None:
    to_identifiers = runpy.run_path(str(ROOT / "examples/ansible_inventory.py"))["to_identifiers"]
    with nullcontext() if expected else pytest.raises(SystemExit, match=f"{roles[0]}.*; rename "):
        assert list(to_identifiers(roles).values()) == expected


def run_tool(directory: Path, *command: str | Path, code: int = 0, **variables: str) -> str:
    """Run a program as on the tool's machine, and return its output."""
    environ = {
        "HOME": str(directory),
        "PATH": f"{Path(sys.executable).parent}:{os.defpath}",
        "LC_ALL": "C.UTF-8",
        "CONFIGDB_KEYS": "rabbit.password",
        **variables,
    }
    process = subprocess.run(command, cwd=directory, env=environ, input="", text=True, capture_output=True, check=False)
    assert process.returncode == code, process.stdout + process.stderr
    return process.stdout
