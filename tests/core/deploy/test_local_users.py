"""Whole rollouts with the real node programs under Python 2.7, on a node that has hostile users.

The node is a ``Container`` with the daemons of ``small_services``. Nailgun is the tests' fake.
"""

import shlex
from collections.abc import Iterator

import pytest

from configdb_sync.api import ExitCode
from configdb_sync.core.deploy.verify import health
from configdb_sync.core.deploy.verify.stability import SETTLE_SECONDS
from tests.core.deploy.conftest import NOVA, FuelCloud
from tests.fuel.nodes.containers import Container, run_container
from tests.fuel.nodes.small_services import (
    ML2_CONF,
    NOVA_CONF,
    START_HOOK,
    install_upstart,
    read_running_options,
    start_neutron,
    start_nova,
)
from tests.support.command_line import Result
from tests.support.node_services import ServiceBus

RATIO, DRIVER, HOST = (f"nova.conf:DEFAULT/{name}" for name in ("cpu_allocation_ratio", "compute_driver", "host"))
PRIVATE_FILE, PUBLIC_FILE, LARGE_FILE = "/etc/private.cnf", "/etc/public.sh", "/var/lib/large.conf"
ROOT_FILES = f"{PRIVATE_FILE} {PUBLIC_FILE} {LARGE_FILE}"


@pytest.fixture
def node_count() -> int:
    return 1


@pytest.fixture
def node(
    needs_containers: None, needs_node_python: None, fuel: FuelCloud, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Container]:
    """Node 1. A test fails if one of root's files has been changed, or if the private or the large one was read."""
    with run_container("1") as node:
        monkeypatch.setattr(ServiceBus, "services", node.services)
        # The test's clock skips the pauses, but each sample takes real time.
        monkeypatch.setattr(health, "PAUSE_SECONDS", SETTLE_SECONDS / 2)
        install_upstart(node)
        start_nova(node)
        node.write(PRIVATE_FILE, "[DEFAULT]\ncpu_allocation_ratio=CANARY\n")
        node.write(PUBLIC_FILE, "# A script that root runs.\n")
        node.run(f"chmod 600 {PRIVATE_FILE}; truncate -s 200M {LARGE_FILE}; touch -d @0 {ROOT_FILES}")
        describe_files = f"stat -c '%n %i %Y %a %U' {ROOT_FILES}; stat -c '%n read at %X' {PRIVATE_FILE} {LARGE_FILE}"
        before = node.run(describe_files)
        yield node
        assert node.run(describe_files) == before


def format_as_user(user: str, script: str) -> str:
    return f"setpriv --reuid={user} --regid=$(id -g {user}) --init-groups bash -c {shlex.quote(script)}"


def start_impostor(node: Container, user: str, command_line: str) -> None:
    """Start an idle process that the process list shows with this command line."""
    program, arguments = command_line.split(" ", 1)
    pid = node.start(format_as_user(user, f"exec -a {program} perl -e sleep -- {arguments}"))
    node.wait_for_command(f"grep -qx perl /proc/{pid}/comm")


def deploy(fuel: FuelCloud, key: str, value: object) -> Result:
    fuel.env.overrides.set(key, value, node="1")
    return fuel.cloud.cli("deploy", "--yes")


@pytest.mark.sample("nobody", "nova")
@pytest.mark.parametrize("user", ["nobody", "nova", "root"])
def test_processes_without_a_supervisor_are_ignored(fuel: FuelCloud, node: Container, user: str) -> None:
    start_impostor(node, user, f"nova-manage --config-file {NOVA_CONF} db archive_deleted_rows")
    for program in ("nova-x", NOVA):
        for path in ("/nope", PRIVATE_FILE, LARGE_FILE):
            start_impostor(node, user, f"{program} --config-file {NOVA_CONF} --config-file {path}")

    result = deploy(fuel, RATIO, 4)
    assert result.code == ExitCode.OK, result
    assert "restarts nova-compute\n" in result.out
    assert ("runs without a known service manager" in result.out) == (user != "nobody")
    assert read_running_options(node, NOVA)["cpu_allocation_ratio"] == 4

    result = deploy(fuel, DRIVER, "fake.Typo")
    assert (result.code, "as healthy as before: node 1" in result.out + result.err) == (ExitCode.PARTIAL, True), result
    assert read_running_options(node, NOVA)["compute_driver"] == "fake.FakeDriver"


@pytest.mark.parametrize("target", [PUBLIC_FILE, PRIVATE_FILE])
def test_rollback_does_not_follow_the_service_users_link(fuel: FuelCloud, node: Container, target: str) -> None:
    node.run(format_as_user("nova", f"echo 'host=`touch /owned`' >>{NOVA_CONF}"))
    node.write(START_HOOK, f"mv {NOVA_CONF} /etc/nova/moved; ln -s {target} {NOVA_CONF}")
    fuel.env.overrides.set(HOST, "compute-1", node="1")
    result = deploy(fuel, DRIVER, "fake.Typo")
    assert (result.code, target in result.out + result.err) == (ExitCode.PARTIAL, True), result

    # Once the operator has removed the link, the next rollout repairs the node.
    node.run(f"rm {START_HOOK}; mv /etc/nova/moved {NOVA_CONF}")
    for key in (HOST, DRIVER):
        fuel.env.overrides.unset(key, node="1")
    fuel.deploy()
    assert read_running_options(node, NOVA)["compute_driver"] == "fake.FakeDriver"


def test_revert_does_not_follow_the_service_users_link(fuel: FuelCloud, node: Container) -> None:
    node.run(format_as_user("nova", f"echo 'host=`touch /owned`' >>{NOVA_CONF}"))
    assert deploy(fuel, HOST, "compute-1").code == ExitCode.OK
    node.run(format_as_user("nova", f"ln -sf {PUBLIC_FILE} {NOVA_CONF}"))
    fuel.env.overrides.unset(HOST, node="1")
    result = fuel.cloud.cli("deploy", "--yes")
    assert result.code != ExitCode.OK
    assert f"the user nova cannot write {PUBLIC_FILE}" in " ".join((result.out + result.err).split())
    assert fuel.list_batches() == [], "Puppet would follow the link"
    # The link could also appear after the plan's check.
    assert node.services.write_options({"1": {("nova_config", "DEFAULT/host"): None}})["1"] is not None


def test_link_that_appears_during_a_write_exposes_nothing(fuel: FuelCloud, node: Container) -> None:
    # The write runs cp after it has read the old file, and before it renames the new one.
    switch = format_as_user("nova", f"ln -sf {PRIVATE_FILE} {NOVA_CONF}")
    staged = "/etc/nova/.nova.conf.*"
    observe = f"stat -c '%U %a' {staged} >/run/seen; cat {staged} >>/run/seen"
    node.write("/run/bin/cp", f'#!/bin/sh\n{switch}\n/bin/cp "$@"\n{observe}\n')
    assert deploy(fuel, RATIO, 4).code == ExitCode.PARTIAL
    assert node.run("cat /run/seen") == "nova 640\n[DEFAULT]\ncpu_allocation_ratio=4"


@pytest.mark.parametrize("path", [NOVA_CONF, "/etc/nova/nova-compute.conf"])
def test_link_to_a_private_file_is_not_read(fuel: FuelCloud, node: Container, path: str) -> None:
    node.run(format_as_user("nova", f"ln -sf {PRIVATE_FILE} {path}"))
    result = deploy(fuel, RATIO, 4)
    assert result.code != ExitCode.OK
    assert f"the user nova cannot read {PRIVATE_FILE}" in " ".join((result.out + result.err).split())


@pytest.mark.parametrize("directory_owner", ["root", "neutron"])
def test_fuels_own_link_keeps_working(fuel: FuelCloud, node: Container, directory_owner: str) -> None:
    start_neutron(node)
    node.run(f"chown {directory_owner} /etc/neutron")
    describe_files = f"stat -c '%N %U %G %a' {ML2_CONF} /etc/neutron/plugin.ini; cat {ML2_CONF}"
    before = node.run(describe_files)
    assert deploy(fuel, "ml2_conf.ini:DEFAULT/host", "new").code == ExitCode.OK
    assert read_running_options(node, "neutron-server")["host"] == "new"
    fuel.env.overrides.unset("ml2_conf.ini:DEFAULT/host", node="1")
    fuel.deploy()
    assert (node.run(describe_files), read_running_options(node, "neutron-server")["host"]) == (before, None)
