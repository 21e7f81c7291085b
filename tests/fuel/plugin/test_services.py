"""The installed services, started with the command lines of their units."""

import contextlib
import fcntl
import os
import re
import shutil
import socket
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
import requests

from tests.fuel.plugin.bytecode import SharedBytecode
from tests.fuel.plugin.jail import Jail
from tests.fuel.plugin.snapshot import list_snapshot_files
from tests.fuel.plugin.tasks import enable_plugin, run_stage, write_settings
from tests.support.trees import create_node_trees
from tests.tenants.support import install_drivers

STATE = "var/lib/configdb-sync"
UNITS = "etc/systemd/system"
SYSTEMD_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin"
TIMEOUT_SECONDS = 120.0
DRIVER_CODE = """
from configdb_sync.tenants.status import Status
from configdb_sync.tenants.status_drivers import StatusDriver


class LocalDriver(StatusDriver):
    def get_tenant_status(self, context):
        return context.with_status(Status.ERROR, "cables are pulled")
"""


def read_unit_directives(master: Jail, service: str) -> dict[str, str]:
    text = (master.root / UNITS / f"configdb-sync-{service}.service").read_text()
    return dict(re.findall(r"^(\w+)=(.*)$", text, flags=re.MULTILINE))


@contextlib.contextmanager
def run_service(master: Jail, service: str) -> Iterator[tuple[subprocess.Popen[str], list[str]]]:
    """Start a unit's ``ExecStart`` with its restrictions. Yield the process and its URLs once it is ready."""
    directives = read_unit_directives(master, service)
    (master.root / "run").mkdir(exist_ok=True)
    socket_path = master.root / f"run/{service}.notify"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify_socket:
        notify_socket.bind(str(socket_path))
        notify_socket.settimeout(TIMEOUT_SECONDS)
        writable = [f"/var/{directory}/configdb-sync" for directory in ("lib", "cache", "log")]
        command = master.build_sandbox_command(
            directives["ExecStart"],
            writable,
            PATH=SYSTEMD_PATH,
            LANG="en_US.UTF-8",
            NOTIFY_SOCKET=f"/run/{service}.notify",
        )
        process = subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, stdin=subprocess.DEVNULL, text=True
        )
        try:
            try:
                assert b"READY=1" in notify_socket.recv(4096)
            except TimeoutError:
                process.kill()
                pytest.fail(f"{service} wasn't ready: {process.communicate()}")
            urls: list[str] = []
            assert process.stdout is not None
            while len(urls) < (2 if service == "tenants" else 1):
                line = process.stdout.readline()
                assert line, process.communicate()[1]
                urls += re.findall(r"listens on (\S+)", line)
            yield process, urls
        finally:
            process.terminate()
            process.communicate(timeout=TIMEOUT_SECONDS)
            socket_path.unlink()


def get_with_token(url: str, token: str) -> requests.Response:
    return requests.get(url, headers={"X-Auth-Token": token}, timeout=TIMEOUT_SECONDS)


def test_services_and_task_share_a_state_directory_and_leak_no_secret(master: Jail) -> None:
    """Neither their output nor Fuel's support snapshot may contain a secret."""
    output = ""
    create_node_trees(master.root / "trees", "1", "2")
    enable_plugin(master, "etc/fuel/cluster/5/astute.yaml", 5, configdb="embedded")
    write_settings(
        master,
        """
services:
  configdb: {enabled: true, listen: "127.0.0.1:0", workers: 2}
  tenants: {enabled: true, admin: "127.0.0.1:0", public: "127.0.0.1:0", usage_log: /var/log/configdb-sync/usage.log}
login: {password: CANARY-login}
""",
    )
    state = master.root / STATE
    state.mkdir(mode=0o700)
    with (
        run_service(master, "configdb") as (configdb, (url,)),
        run_service(master, "tenants") as (tenants, (admin_url, public_url)),
    ):
        for process in (configdb, tenants):
            status = Path(f"/proc/{process.pid}/status").read_text()
            assert re.search(r"^CapEff:\s0+$", status, flags=re.MULTILINE), status
            assert re.search(r"^NoNewPrivs:\s1$", status, flags=re.MULTILINE), status
            assert "CANARY" not in Path(f"/proc/{process.pid}/cmdline").read_text()
            assert "CANARY" not in Path(f"/proc/{process.pid}/environ").read_text()
        result = run_stage(master, "main", 5, "--from", "/trees")
        assert result.returncode == 0, result.stdout + result.stderr
        output += result.stdout + result.stderr
        token = (state / "configdb.token").read_text()
        assert [entry["id"] for entry in get_with_token(f"{url}/environments", token).json()] == [5]
        assert get_with_token(f"{url}/environments", "x" * 20).status_code == 401
        response = get_with_token(f"{admin_url}/v1.0/admin", (state / "tenants.token").read_text())
        assert response.status_code == 200, response.text
        assert get_with_token(f"{public_url}/v1.0/admin", "x" * 20).status_code == 401
        result = run_stage(master, "main", 5, "--from", "/trees")
        assert "0 documents uploaded" in result.stdout, result.stdout + result.stderr
        for line in ("admin backup /var/cache/b.tgz", "plan --env 5 --from /trees"):
            result = master.run(f"configdb-sync {line}")
            assert result.returncode == 0, result.stdout + result.stderr
            output += result.stdout + result.stderr
        doctor = master.run("configdb-sync doctor --env 5")  # there is no Keystone here to log in to
        output += doctor.stdout + doctor.stderr
        for process in (configdb, tenants):
            process.terminate()
            out, err = process.communicate(timeout=TIMEOUT_SECONDS)
            assert (process.returncode, err) == (0, ""), err
            output += out
        secrets = [token, (state / "tenants.token").read_text(), (state / "mask.key").read_text(), "CANARY"]
    usage_log = master.root / "var/log/configdb-sync/usage.log"
    assert usage_log.stat().st_mode & 0o777 == 0o600
    assert '"tenant": "admin"' in usage_log.read_text() or '"tenant":"admin"' in usage_log.read_text()
    assert {path.stat().st_mode & 0o077 for path in state.iterdir()} == {0}
    (master.root / "var/log/puppet.log").write_text(output)
    snapshot = {path: path.read_bytes() for path in list_snapshot_files(master.root)}
    assert {"usage.log", "puppet.log", "astute.yaml"} <= {path.name for path in snapshot}
    assert [path for path, text in snapshot.items() for secret in secrets if secret.encode() in text] == []
    private_directories = (state, master.root / "etc/configdb-sync", master.root / "var/cache")
    assert [path for path in snapshot if any(path.is_relative_to(entry) for entry in private_directories)] == []


def test_invalid_setting_exits_with_the_code_that_prevents_restarts(master: Jail) -> None:
    write_settings(master, "services: {configdb: {listen: '10.0.0.1:8082'}}\n")
    directives = read_unit_directives(master, "configdb")
    result = master.run(directives["ExecStart"])
    assert str(result.returncode) == directives["RestartPreventExitStatus"], result.stderr
    assert "--tls-cert" in result.stderr


SYSTEMCTL = '#!/bin/sh\necho "$*" >> /systemctl.calls\n'


@pytest.fixture
def systemd_master(rpm: Path, master: Jail) -> Iterator[Jail]:
    """A master with a ``systemctl`` that logs its arguments."""
    (master.root / "run/systemd/system").mkdir(parents=True)
    (master.root / "usr/bin/systemctl").write_text(SYSTEMCTL)
    (master.root / "usr/bin/systemctl").chmod(0o755)
    yield master
    shutil.rmtree(master.root / "run/systemd")
    (master.root / "usr/bin/systemctl").unlink()
    (master.root / "systemctl.calls").unlink(missing_ok=True)
    if not (master.root / "usr/bin/configdb-sync").is_symlink():
        assert master.rpm("--install", "--nodeps", "--nosignature", rpm).returncode == 0


def test_upgrade_waits_for_a_sync_and_restarts_running_services(systemd_master: Jail, rpm: Path) -> None:
    state = systemd_master.root / STATE
    state.mkdir(mode=0o700)
    (systemd_master.root / "etc/logrotate.d/configdb-sync").write_text("# an operator's own\n")
    unit_file = systemd_master.root / UNITS / "configdb-sync-configdb.service"
    unit_file.write_text("[Unit]\nDescription=of an older version\n")
    with (state / "environment-5.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        results: list[subprocess.CompletedProcess[str]] = []
        arguments = ("--upgrade", "--replacepkgs", "--nodeps", "--nosignature", rpm)
        upgrade = threading.Thread(target=lambda: results.append(systemd_master.rpm(*arguments)))
        upgrade.start()
        upgrade.join(8)
        assert upgrade.is_alive()
        assert "older version" in unit_file.read_text()
    upgrade.join(TIMEOUT_SECONDS)
    assert results[0].returncode == 0, results[0].stderr
    assert "ExecStart" in unit_file.read_text()
    calls = (systemd_master.root / "systemctl.calls").read_text().splitlines()
    units = "configdb-sync-configdb.service configdb-sync-tenants.service configdb-sync-watch.timer"
    assert [call for call in calls if not call.startswith("show ")] == ["daemon-reload", f"try-restart {units}"]
    assert (systemd_master.root / "etc/logrotate.d/configdb-sync").read_text() == "# an operator's own\n"


def test_status_driver_in_the_documented_directory_survives_an_upgrade(
    systemd_master: Jail, rpm: Path, bytecode: SharedBytecode
) -> None:
    """The unit's own command line starts the service, through the launcher and in the unit's sandbox."""
    master, directory = systemd_master, systemd_master.root / "etc/configdb-sync/drivers"
    write_settings(
        master, 'services: {tenants: {admin: "127.0.0.1:0", public: "127.0.0.1:0", drivers: "sync,configdb,local"}}'
    )
    install_drivers(directory, "local_driver", DRIVER_CODE, "local = local_driver:LocalDriver")
    for path in (directory, *directory.rglob("*")):
        path.chmod(0o700)
    assert master.rpm("--upgrade", "--replacepkgs", "--nodeps", "--nosignature", rpm).returncode == 0
    bytecode.fill_cache(master)
    assert master.run("configdb-sync tenant create blue").returncode == 0
    with run_service(master, "tenants") as (_, (admin_url, _public_url)):
        tenant = get_with_token(f"{admin_url}/v1.0/blue", (master.root / STATE / "tenants.token").read_text()).json()
    assert (tenant["status"], tenant["status_details"]) == ("ERROR", "cables are pulled")

    os.chown(directory / "local_driver.py", 12345, 0)
    result = master.run("timeout 100 configdb-sync serve tenants")
    assert (result.returncode, "another user can change" in result.stderr) == (2, True), result.stderr


def test_removal_deletes_the_units_and_keeps_the_state(systemd_master: Jail) -> None:
    (systemd_master.root / STATE).mkdir(mode=0o700)
    (systemd_master.root / STATE / "mask.key").write_text("x")
    directory = systemd_master.root / "etc/systemd/system/configdb-sync-tenants.service.d"
    directory.mkdir(parents=True)
    result = systemd_master.rpm("--erase", "--nodeps", "configdb-sync-0.1")
    assert result.returncode == 0, result.stderr
    calls = (systemd_master.root / "systemctl.calls").read_text().splitlines()
    assert [line.split(" ")[0] for line in calls[-3:]] == ["disable", "stop", "daemon-reload"]
    assert list((systemd_master.root / UNITS).iterdir()) == []
    assert not (systemd_master.root / "etc/logrotate.d/configdb-sync").exists()
    assert "/var/lib/configdb-sync" in result.stdout + result.stderr
    assert (systemd_master.root / STATE / "mask.key").exists()
