"""Under a real systemd, the package starts the watcher, unless the operator has turned it off."""

import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager

import pytest
import yaml

from configdb_sync.api import Workspace
from tests.formats.frozen import thaw
from tests.fuel.plugin import machine as machines
from tests.fuel.plugin.conftest import ROOT
from tests.fuel.plugin.jail import create_jail
from tests.fuel.plugin.tasks import write_settings
from tests.support.clocks import ManualClock
from tests.support.deployment_data import write_client_config, write_master_config
from tests.support.keystone import PASSWORD, USER
from tests.support.nailgun import create_nailgun, serve_nailgun
from tests.support.trees import create_node_trees
from tests.support.waiting import wait_until

TIMER, SERVICE = "configdb-sync-watch.timer", "configdb-sync-watch.service"
UNITS = "/etc/systemd/system"
ON, OFF = ("enabled", "active"), ("disabled", "inactive")
UPGRADE = "HOME=/root rpm --upgrade --replacepkgs --nodeps --nosignature /plugin.rpm"
REMOVE = "HOME=/root rpm --erase --nodeps configdb-sync-0.1"


@pytest.fixture
def jail(needs_systemd, rpm, tmp_path):
    """A master without the plugin. It has ``rpm``, so that the package's scripts can reach its systemd."""
    # rpm 4.20 hides /home from a package's scripts, and fails if the directory is missing.
    for name in ("root", "home"):
        (tmp_path / "root" / name).mkdir(parents=True)
    jail = create_jail(tmp_path / "root")
    shutil.copy(rpm, jail.root / "plugin.rpm")
    shutil.copy(shutil.which("rpm"), jail.root / "usr/bin")
    return jail


@pytest.fixture
def machine(jail):
    with machines.boot(jail) as booted_machine:
        yield booted_machine


def run(machine, command, code=0):
    process = machine.run(command)
    assert process.returncode == code, process.stdout + process.stderr
    return process.stdout + process.stderr


def read_timer(machine):
    return machine.run(f"systemctl is-enabled {TIMER}").stdout.strip(), machine.get_property(TIMER, "ActiveState")


@contextmanager
def serve_inside(machine, nailgun):
    """Serve Nailgun on the machine's own loopback interface. Only the starting thread changes its namespace."""
    with ExitStack() as stack, ThreadPoolExecutor(1) as thread:
        with open(f"/proc/{machine.init_pid}/ns/net") as namespace:  # noqa: PTH123
            thread.submit(os.setns, namespace.fileno(), os.CLONE_NEWNET).result()
        yield thread.submit(stack.enter_context, serve_nailgun(nailgun)).result()


def deploy(machine):
    for stage in ("pre", "main", "post"):
        run(machine, f"configdb-sync sync --env 5 --from /trees --stage {stage}")


def test_new_installation_reports_drift_and_expiry_until_it_is_removed(jail, machine):
    assert "configdb-sync:" not in run(machine, UPGRADE)
    assert read_timer(machine) == ON
    run(machine, f"systemctl start {SERVICE}")
    assert run(machine, "configdb-sync watch --service --quiet") == ""
    assert not (jail.root / "var/lib/configdb-sync").exists()

    nailgun = create_nailgun("9.0.1", 5, dict.fromkeys((1, 2), ("compute", "ceph-osd")))
    trees = create_node_trees(jail.root / "trees", "1", "2")
    paths = [trees / f"node-{node_id}/etc/hiera/globals.yaml" for node_id in (1, 2)]
    with serve_inside(machine, nailgun) as url:
        write_master_config(jail.root, "127.0.0.1")
        write_client_config(jail.root, USER, PASSWORD)
        write_settings(jail, f"nailgun: {url}\nlogin: {{auth_url: '{url}/keystone/v3'}}\n")
        deploy(machine)
        assert "watch: on in the settings, running, up to date" in run(machine, "configdb-sync admin services status")
        run(machine, "configdb-sync override set use_syslog=false --node 2 --for 1h --sync")
        assert yaml.safe_load(paths[1].read_text())["use_syslog"] is False
        # This clock is in the past, so the rule has expired for the machine.
        with Workspace(jail.root / "var/lib/configdb-sync", clock=ManualClock()) as workspace:
            workspace.environment(5).overrides.set("use_syslog", False, node=2, duration="1h")
        paths[0].write_text(paths[0].read_text().replace("use_syslog: true", "use_syslog: false"))

        def has_notifications():
            # The timer's own check may have begun before the changes. systemd allows only a few starts in a row.
            run(machine, f"systemctl reset-failed; systemctl start {SERVICE}")
            text = " ".join(notification["message"] for notification in nailgun.notifications)
            return "files were changed on nodes: node 1" in text and "expired overrides are still on nodes" in text

        wait_until(has_notifications)
        assert "BUILD" in run(machine, "configdb-sync status --exit-code", code=10)
        assert [yaml.safe_load(path.read_text())["use_syslog"] for path in paths] == [False, False]
        deploy(machine)
        assert [yaml.safe_load(path.read_text())["use_syslog"] for path in paths] == [False, True]
        assert "ACTIVE" in run(machine, "configdb-sync status")

    # The timer may have started a check while Nailgun was stopping, and `apply` would report that failure instead.
    run(machine, f"systemctl disable --now {TIMER} && systemctl stop {SERVICE} && systemctl reset-failed")
    run(machine, UPGRADE)
    assert "watch: off" in run(machine, "configdb-sync admin services apply")
    assert read_timer(machine) == OFF
    run(machine, f"systemctl enable --now {TIMER}")
    run(machine, REMOVE)
    assert machine.get_property(TIMER, "ActiveState") == "inactive"
    assert not list((jail.root / "etc/systemd").rglob("configdb-sync*"))
    run(machine, UPGRADE)
    assert read_timer(machine) == ON


def install_as_previous_release(jail, machine):
    """Leave what release 0.1.5 leaves: its state, and a disabled timer that no installation has marked."""
    run(machine, f"{UPGRADE} && systemctl disable --now {TIMER} && rm -r {UNITS}/{TIMER}.d")
    thaw(ROOT / "tests/formats/generations/0.1.5/state", jail.root / "var/lib/configdb-sync")


def record_earlier_start(jail, _machine):
    (jail.root / "var/lib/configdb-sync/services.json").write_text('{"version": 1, "watch": "0123"}')
    preset = jail.root / "etc/configdb-sync/status-page.yaml"
    preset.touch(0o600)
    preset.write_text("services: {watch: {enabled: true}}")


CHOICES = {
    "untouched": (lambda *_: None, ON),
    "settings": (lambda jail, _: write_settings(jail, "services: {watch: {enabled: false}}"), OFF),
    "disabled": (record_earlier_start, OFF),
    "masked timer": (
        lambda _, machine: run(machine, f"rm {UNITS}/{TIMER} && systemctl mask {TIMER}"),
        ("masked", "inactive"),
    ),
    "masked service": (lambda _, machine: run(machine, f"rm {UNITS}/{SERVICE} && systemctl mask {SERVICE}"), OFF),
}


@pytest.mark.sample("untouched", "disabled")
@pytest.mark.parametrize("choice", CHOICES)
def test_upgrade_starts_the_watcher_unless_it_was_turned_off(jail, machine, choice):
    choose, expected_state = CHOICES[choice]
    install_as_previous_release(jail, machine)
    choose(jail, machine)
    assert "configdb-sync:" not in run(machine, UPGRADE)
    assert read_timer(machine) == expected_state
    run(machine, "configdb-sync admin services apply")
    assert read_timer(machine) == expected_state
