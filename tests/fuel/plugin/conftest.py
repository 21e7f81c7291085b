"""Fixtures for the RPM and for a master on which it is installed."""

import contextlib
import os
import shutil
import threading
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

import build_plugin
import pytest

from configdb_sync.basics.common.clock import SystemClock
from tests.fuel.plugin import jail as jails
from tests.fuel.plugin.bytecode import SharedBytecode
from tests.fuel.plugin.jail import Jail
from tests.lab import laboratory
from tests.lab.certificates import create_master_certificate
from tests.lab.laboratory import Laboratory
from tests.support.nailgun import Nailgun, serve_nailgun
from tests.support.simulator.bus import Simulator
from tests.support.simulator.nodes import SimulatedNodes
from tests.support.simulator.tree import Tree

Bus = Callable[[Mapping[str, Tree]], "contextlib.AbstractContextManager[None]"]
NailgunServer = Callable[[Nailgun], "contextlib.AbstractContextManager[None]"]

ROOT = Path(__file__).resolve().parents[3]


@pytest.fixture(scope="session")
def rpm(needs_rpm: None, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The RPM, built without the caller's settings for pip."""
    with pytest.MonkeyPatch.context() as patch:
        for name in list(os.environ):
            if name.startswith("PIP_"):
                patch.delenv(name)
        return build_plugin.build(tmp_path_factory.mktemp("rpm"))


@pytest.fixture(scope="session")
def jail_with_plugin(rpm: Path, tmp_path_factory: pytest.TempPathFactory) -> Jail:
    """An empty root directory with the plugin installed."""
    jail = jails.create_jail(tmp_path_factory.mktemp("master"))
    process = jail.rpm("--install", "--nodeps", "--nosignature", rpm)
    assert process.returncode == 0, process.stderr
    return jail


@pytest.fixture(scope="session")
def bytecode(tmp_path_factory: pytest.TempPathFactory) -> SharedBytecode:
    return SharedBytecode(tmp_path_factory.mktemp("bytecode") / "cache")


@pytest.fixture
def master(jail_with_plugin: Jail, bytecode: SharedBytecode) -> Jail:
    """The installed plugin, with its bytecode, but without any state or settings from earlier tests."""
    bytecode.fill_cache(jail_with_plugin)
    for name in ("var/lib/configdb-sync", "etc/fuel", "trees", "etc/configdb-sync", "root/.config"):
        shutil.rmtree(jail_with_plugin.root / name, ignore_errors=True)
    return jail_with_plugin


@pytest.fixture(scope="package")
def broker(needs_mcollective: None) -> Iterator[Laboratory]:
    """A broker without nodes."""
    reason = laboratory.find_missing_prerequisite()
    if reason is not None:
        pytest.skip(reason)
    with laboratory.run_laboratory([]) as lab:
        yield lab


@pytest.fixture
def bus(broker: Laboratory, master: Jail) -> Bus:
    """``with bus(trees):`` runs simulated nodes on the broker, and points the master's MCollective client to it."""

    @contextlib.contextmanager
    def run_nodes(trees: Mapping[str, Tree]) -> Iterator[None]:
        connect_to_broker(master, broker)
        stop, ready = threading.Event(), threading.Event()
        simulated_nodes = SimulatedNodes(trees, broker.build_settings().signer, {})
        simulator = Simulator(broker.build_settings(), simulated_nodes, SystemClock())
        thread = threading.Thread(target=simulator.run, args=(stop.is_set, ready.set))
        thread.start()
        try:
            assert ready.wait(60)
            yield
        finally:
            stop.set()
            thread.join()

    return run_nodes


def connect_to_broker(master: Jail, lab: Laboratory) -> None:
    """Copy a laboratory's MCollective client configuration to the master."""
    (master.root / "etc/mcollective").mkdir(exist_ok=True)
    shutil.copy(lab.config, master.root / "etc/mcollective/client.cfg")


@pytest.fixture
def nailgun_server(master: Jail, tmp_path: Path) -> NailgunServer:
    """``with nailgun_server(nailgun):`` serves a fake Nailgun over TLS, with the master's certificate."""

    @contextlib.contextmanager
    def serve(nailgun: Nailgun) -> Iterator[None]:
        certificate, key = create_master_certificate(tmp_path)
        key_directory = master.root / "var/lib/fuel/keys/master/nginx"
        key_directory.mkdir(parents=True, exist_ok=True)
        shutil.copy(certificate, key_directory / "nginx.crt")
        with serve_nailgun(nailgun, (certificate, key)):
            yield

    return serve
