"""What the tests share: the build's own modules, and the RPM that users get."""

from __future__ import annotations

import contextlib
import os
import shutil
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

import pytest

from configdb_sync.common.clock import SystemClock
from tests.lab import laboratory
from tests.lab.laboratory import Laboratory
from tests.nailgun.test_tls import self_signed
from tests.plugin import jail as jails
from tests.plugin.jail import Jail
from tests.support.nailgun import Nailgun, serve_nailgun
from tests.support.simulator.bus import Simulator
from tests.support.simulator.nodes import SimulatedNodes
from tests.support.simulator.tree import Tree

Bus = Callable[[Mapping[str, Tree]], "contextlib.AbstractContextManager[None]"]
Nailguns = Callable[[Nailgun], "contextlib.AbstractContextManager[None]"]

ROOT = Path(__file__).resolve().parents[2]
SUPPORT = ROOT / "script/support"
VERSION = f"{sys.version_info.major}.{sys.version_info.minor}"

if str(SUPPORT) not in sys.path:
    sys.path.append(str(SUPPORT))


@pytest.fixture(scope="session")
def rpm(needs_rpm: None, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The plugin, built as ``script/plugin`` builds it without variables."""
    import build_plugin

    lacking = [program for program in build_plugin.PROGRAMS if shutil.which(program) is None]
    if lacking:
        pytest.skip(f"{lacking[0]} is not installed here")
    with pytest.MonkeyPatch.context() as patch:
        for name in list(os.environ):
            if name in {"CONFIGDB_SYNC_RUNTIME", "CONFIGDB_SYNC_PYTHONS"} or name.startswith("PIP_"):
                patch.delenv(name)
        return build_plugin.build(tmp_path_factory.mktemp("rpm"))


@pytest.fixture(scope="session")
def installed(rpm: Path, tmp_path_factory: pytest.TempPathFactory) -> Jail:
    """An empty root with the plugin installed by rpm."""
    jail = jails.make(tmp_path_factory.mktemp("master"))
    done = jail.rpm("--install", "--nodeps", "--nosignature", rpm)
    assert done.returncode == 0, done.stderr
    return jail


@pytest.fixture
def master(installed: Jail) -> Jail:
    """The same, as it was right after the installation."""
    for name in ("var/lib/configdb-sync", "etc/fuel", "trees", "etc/configdb-sync"):
        shutil.rmtree(installed.root / name, ignore_errors=True)
    return installed


@pytest.fixture(scope="package")
def broker(needs_mcollective: None) -> Iterator[Laboratory]:
    """A broker without nodes."""
    why = laboratory.find_missing_prerequisite()
    if why is not None:
        pytest.skip(why)
    with laboratory.run_laboratory([]) as running:
        yield running


@pytest.fixture
def bus(broker: Laboratory, master: Jail) -> Bus:
    """Give ``bus(trees)``: simulated nodes on the broker meanwhile, and the master's settings for it."""

    @contextlib.contextmanager
    def nodes(trees: Mapping[str, Tree]) -> Iterator[None]:
        meet(master, broker)
        stop, ready = threading.Event(), threading.Event()
        simulated = SimulatedNodes(trees, broker.build_settings().signer, {})
        simulator = Simulator(broker.build_settings(), simulated, SystemClock())
        thread = threading.Thread(target=simulator.run, args=(stop.is_set, ready.set))
        thread.start()
        try:
            assert ready.wait(60)
            yield
        finally:
            stop.set()
            thread.join()

    return nodes


def meet(master: Jail, lab: Laboratory) -> None:
    """Give the master MCollective's settings for a laboratory."""
    (master.root / "etc/mcollective").mkdir(exist_ok=True)
    shutil.copy(lab.config, master.root / "etc/mcollective/client.cfg")


@pytest.fixture
def nailguns(master: Jail, tmp_path: Path) -> Nailguns:
    """Give ``nailguns(nailgun)``: serves it meanwhile; its certificate lies where the master keeps it."""

    @contextlib.contextmanager
    def served(nailgun: Nailgun) -> Iterator[None]:
        certificate, key = self_signed(tmp_path)
        kept = master.root / "var/lib/fuel/keys/master/nginx"
        kept.mkdir(parents=True, exist_ok=True)
        shutil.copy(certificate, kept / "nginx.crt")
        with serve_nailgun(nailgun, (certificate, key)):
            yield

    return served
