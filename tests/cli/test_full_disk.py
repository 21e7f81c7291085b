"""On a full disk, commands and servers name that cause, and work again once there is space."""

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest
import requests

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.urls import build_url
from tests.peers import postgresql
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import create_command_line
from tests.support.processes import build_environ
from tests.support.service import run_configdb_server
from tests.tenants.support import run_tenant_service

pytestmark = pytest.mark.slow

FREE_KILOBYTES = (0, 36, 72, 130, 300)
"""Each amount lets a command get a little further: to the first database, the second, and its first writes."""


@pytest.fixture
def disk() -> Iterator[Path]:
    """The mount point of a small file system."""
    if os.geteuid() != 0:
        pytest.skip("needs root")
    # The user that runs PostgreSQL cannot enter pytest's directories.
    with tempfile.TemporaryDirectory(dir="/tmp") as mount_point:
        command = ["mount", "-t", "tmpfs", "-o", "size=16m,mode=755", "tmpfs", mount_point]
        process = subprocess.run(command, check=False, capture_output=True, text=True)
        if process.returncode:
            pytest.skip(f"nothing can be mounted: {process.stderr.strip()}")
        yield Path(mount_point)
        subprocess.run(["umount", "--lazy", mount_point], check=True)


def fill(disk: Path, free_kilobytes: int) -> None:
    # A running server may use or release space at any time, so the free space cannot be measured in advance.
    with (disk / "filler").open("wb", buffering=0) as filler:
        with suppress(OSError):
            while True:
                filler.write(bytes(65536))
        filler.truncate(filler.tell() - free_kilobytes * 1024)


@pytest.mark.sample(
    "sync", "override set workers=4 --all", "admin backup {disk}/backup", "admin restore {backup} --replace"
)
@pytest.mark.parametrize(
    "command",
    [
        *("sync", "status", "watch", "override set workers=4 --all", "history undo last", "tenant create other"),
        *("admin backup {disk}/backup", "admin dump {disk}/dump", "admin restore {backup} --replace"),
    ],
)
def test_error_names_the_full_disk(tmp_path: Path, disk: Path, monkeypatch: pytest.MonkeyPatch, command: str) -> None:
    state, saved_state, backup = disk / "master" / "state", tmp_path / "saved", tmp_path / "backup"
    state.parent.mkdir()
    cloud = Cloud(tmp_path / "trees", create_command_line(state, monkeypatch), dict(DEFAULT_SETTINGS))
    cloud.add_node(1)
    cloud.cli("sync", "--from", cloud.root)
    cloud.cli("override", "set", "workers=3", "--all")
    assert cloud.cli("admin", "backup", backup).code == ExitCode.OK
    shutil.copytree(disk, saved_state)
    arguments, failure_count = command.format(disk=disk, backup=backup).split(), 0
    for free_kilobytes in FREE_KILOBYTES:
        for path in disk.iterdir():
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        shutil.copytree(saved_state, disk, dirs_exist_ok=True)
        cloud.rewrite(1)
        fill(disk, free_kilobytes)
        result = cloud.cli(*arguments)
        if result.code not in {ExitCode.OK, ExitCode.DRIFT}:
            failure_count += 1
            errors = [line for line in result.err.splitlines() if line.startswith("configdb-sync: ")]
            assert errors, result
            assert all("full disk" in line for line in errors), result
        (disk / "filler").unlink()
        assert cloud.cli("sync").code == ExitCode.OK
    assert failure_count


@pytest.mark.parametrize(
    "full_storage", ["state", "configdb", pytest.param("postgresql", marks=pytest.mark.needs("postgresql"))]
)
def test_servers_report_a_full_disk_and_recover(
    tmp_path: Path, disk: Path, monkeypatch: pytest.MonkeyPatch, full_storage: str
) -> None:
    """The tenant service forwards writes to the ConfigDB server. Its metrics and usage log are also on the disk."""
    state = (disk if full_storage == "state" else tmp_path) / "state"
    cloud = Cloud(tmp_path / "trees", create_command_line(state, monkeypatch), dict(DEFAULT_SETTINGS))
    with ExitStack() as stack:
        databases = {"configdb_database": f"sqlite:///{disk}/configdb.sqlite"}
        if full_storage == "postgresql":
            if reason := postgresql.get_skip_reason():
                pytest.skip(reason)
            subprocess.run(["mount", "-o", "remount,size=80m", disk], check=True)
            cluster = stack.enter_context(postgresql.run_cluster(parent_directory=str(disk)))
            databases = {name: cluster.create(name) for name in ("database", "configdb_database")}
        cloud.settings.update(databases)
        cloud.add_node(1)
        assert cloud.cli("sync", "--from", cloud.root).code == ExitCode.OK
        environ = {f"CONFIGDB_SYNC_{name.upper()}": url for name, url in databases.items()} | {"TMPDIR": str(disk)}
        url, _ = stack.enter_context(
            run_configdb_server("--auth=none", "--workers=1", environ=build_environ(state, **environ))
        )
        configdb_url = f"{url}/environments/5/nodes/node-1/resources/astute/overrides"
        fill(disk, 0)
        assert requests.get(configdb_url, timeout=60).status_code == 200  # No other process has the databases open.
        (disk / "filler").unlink()
        options = (f"--configdb={url}", "--workers=1", f"--usage-log={disk}/usage")
        tenants, _ = stack.enter_context(run_tenant_service(state, *options, **environ))
        tenant_url = f"{build_url(ResourcePath('admin', 5, 'astute'))}?level=nodes=1"

        def write_to_both() -> set[tuple[int, bool]]:
            first = requests.put(configdb_url, json={"banner": os.urandom(20000).hex()}, timeout=60)
            rule = {"key": "motd", "value": os.urandom(20000).hex(), "all": True, "new_key": True}
            second = tenants.put("/environments/5/rules/tool", json={"overrides": [rule]})
            return {(first.status_code, "full disk" in first.text), (second.status, b"full disk" in second.body)}

        def read_health() -> tuple[str, str]:
            return requests.get(f"{url}/healthz", timeout=60).json()["status"], tenants.get("/healthz").json["status"]

        fill(disk, 0)
        for _attempt in range(5):
            assert write_to_both() == {(503, True)}
        assert (requests.get(configdb_url, timeout=60).status_code, tenants.get(tenant_url).status) == (200, 200)
        assert tenants.get("/v1.0/admin").status in {200, 203}  # The status poll cannot be recorded.
        assert read_health() == ("disk-full", "ok" if full_storage == "configdb" else "disk-full")
        assert "full disk" in " ".join(cloud.cli("doctor").out.split())
        (disk / "filler").unlink()
        assert write_to_both() == {(204, False), (200, False)}
        assert read_health() == ("ok", "ok")


def test_new_metric_labels_do_not_kill_a_worker(disk: Path) -> None:
    script = (
        "import pathlib, sys; from configdb_sync.tenant_service.metrics import RequestMetrics\n"
        "metrics = RequestMetrics(pathlib.Path(sys.argv[1]), 1)\n"
        "metrics.count_request('admin', 'GET', status=200, tenant='a', body_bytes=1, seconds=1)\n"
        "metrics.count_driver_failure('sync')"
    )
    fill(disk, 0)
    environ = {**os.environ, "PROMETHEUS_MULTIPROC_DIR": str(disk)}
    subprocess.run([sys.executable, "-c", script, disk], env=environ, check=True)
