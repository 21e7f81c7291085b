"""The settings file enables and disables the services under a real systemd."""

import shutil
from collections.abc import Iterator

import pytest

from tests.fuel.plugin import machine as machines
from tests.fuel.plugin.conftest import ROOT
from tests.fuel.plugin.jail import Jail
from tests.fuel.plugin.machine import Machine
from tests.fuel.plugin.tasks import write_settings
from tests.support.waiting import wait_until

CONFIGDB, TENANTS = "configdb-sync-configdb", "configdb-sync-tenants"
SETTINGS_TEMPLATE = """
services:
  configdb: {{enabled: {enabled}, listen: "127.0.0.1:8082"{extra_settings}}}
  tenants: {{enabled: {enabled}, admin: "127.0.0.1:8083", usage_log: /var/log/configdb-sync/usage.log}}
"""


@pytest.fixture
def machine(needs_systemd: None, master: Jail) -> Iterator[Machine]:
    with machines.boot(master) as booted_machine:
        yield booted_machine


def write_service_settings(master: Jail, *, enabled: bool = True, extra_settings: str = "") -> None:
    write_settings(master, SETTINGS_TEMPLATE.format(enabled=str(enabled).lower(), extra_settings=extra_settings))


@pytest.mark.long
def test_services_apply_starts_restarts_and_stops_units_to_match_the_settings(master: Jail, machine: Machine) -> None:
    def apply_services(code: int = 0) -> list[str]:
        process = machine.run("configdb-sync admin services apply")
        assert process.returncode == code, process.stdout + process.stderr
        return process.stdout.splitlines()

    assert apply_services() == ["configdb: off", "tenants: off", "watch: off"]
    write_service_settings(master)
    assert all("started" in line for line in apply_services()[:2])
    assert apply_services() == ["configdb: up to date", "tenants: up to date", "watch: off"]
    first_pids = {unit: machine.get_property(unit, "MainPID") for unit in (CONFIGDB, TENANTS)}
    for unit, pid in first_pids.items():
        status = machine.run(f"cat /proc/{pid}/status").stdout
        for line in ("CapEff:\t0000000000000000", "CapBnd:\t0000000000000000", "NoNewPrivs:\t1"):
            assert line in status, unit
        for path, is_writable in (("etc", False), ("usr", False), ("var/lib/configdb-sync", True)):
            # Write through the service's own mount namespace.
            probe_file = f"/proc/{pid}/root/{path}/written"
            process = machine.run(f"touch {probe_file} && rm {probe_file}")
            assert (process.returncode == 0) is is_writable, process.stderr
    # Only the service whose settings changed is restarted.
    write_service_settings(master, extra_settings=", workers: 3")
    assert apply_services() == ["configdb: restarted with new settings", "tenants: up to date", "watch: off"]
    assert machine.get_property(TENANTS, "MainPID") == first_pids[TENANTS]
    # A killed service is restarted, but one with an invalid setting is not.
    machine.run(f"kill -9 {machine.get_property(TENANTS, 'MainPID')}")
    wait_until(
        lambda: (
            machine.get_property(TENANTS, "ActiveState") == "active"
            and machine.get_property(TENANTS, "MainPID") not in {first_pids[TENANTS], "0"}
        )
    )
    write_service_settings(master, extra_settings=", listen2: 1")
    assert machine.run(f"systemctl restart {CONFIGDB}").returncode != 0
    wait_until(lambda: machine.get_property(CONFIGDB, "ActiveState") == "failed")
    assert machine.get_property(CONFIGDB, "NRestarts") == "0"
    write_service_settings(master, enabled=False)
    assert all("stopped" in line for line in apply_services()[:2])
    assert apply_services() == ["configdb: off", "tenants: off", "watch: off"]
    assert {machine.get_property(unit, "ActiveState") for unit in (CONFIGDB, TENANTS)} == {"inactive"}
    assert {machine.get_property(unit, "UnitFileState") for unit in (CONFIGDB, TENANTS)} == {"disabled"}


@pytest.mark.long
def test_the_watch_is_started_by_its_timer(master: Jail, machine: Machine) -> None:
    """A manual change appears in the metrics after the timer next fires, and disappears after a sync."""
    command = "configdb-sync {} --env 1 --from /trees"
    shutil.copytree(ROOT / "examples/small-cloud", master.root / "trees", symlinks=True)
    assert machine.run(command.format("sync")).returncode == 0
    write_settings(
        master, "services: {watch: {enabled: true, interval: 1m, from: /trees, text_file: /metrics/watch.prom}}"
    )
    (master.root / "metrics").mkdir()
    # The real timer waits a minute after boot.
    drop_in = master.root / "etc/systemd/system/configdb-sync-watch.timer.d/soon.conf"
    drop_in.parent.mkdir(parents=True)
    text = "[Timer]\nOnActiveSec=\nOnActiveSec=1\nOnUnitInactiveSec=2\nRandomizedDelaySec=0\nAccuracySec=1ms\n"
    drop_in.write_text(text)
    process = machine.run("configdb-sync admin services apply")
    assert process.stdout.endswith(", started\n"), process.stdout + process.stderr

    def read_drift_gauge() -> str | None:
        path = master.root / "metrics/watch.prom"
        lines = path.read_text().splitlines() if path.exists() else []
        return next((line.split()[1] for line in lines if line.startswith("configdb_sync_keys_drifted{")), None)

    wait_until(lambda: read_drift_gauge() == "0.0")
    astute_file = master.root / "trees/node-1/etc/astute.yaml"
    astute_file.write_text(astute_file.read_text().replace("debug: false", "debug: true"))
    wait_until(lambda: read_drift_gauge() == "1.0")
    assert machine.run(command.format("sync")).returncode == 0
    wait_until(lambda: read_drift_gauge() == "0.0")
    write_settings(master, "services: {watch: {enabled: false}}")
    assert machine.run("configdb-sync admin services apply").stdout.endswith("stopped\n")
