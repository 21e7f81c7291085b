"""A pytest plugin that splits the tests into the default suite and the integration suite.

A test is an integration test if it needs one of the peers in ``script/support/peers.py``. It declares this in one of
three ways:

* It has a marker such as ``@pytest.mark.needs("puppet")``.
* One of its fixtures requests ``needs_<peer>``, as in ``def cluster(needs_postgresql: None)``.
* One of its parameters is in ``PARAMETER_PEERS``, as in ``params=["sqlite", "postgresql"]``.

The ``integration`` marker, the programs to install and the skip for a missing program all follow from the declaration.
A test that uses a peer without declaring it fails, even if the peer is installed.

A test that is marked ``slow`` is an integration test too, so that the default suite stays quick. So is a test that
declares ``root`` or ``real-data`` like a peer, so that every user can run the whole default suite.

A test that is marked ``long`` runs only with ``--long``. So do the cases of a parametrized test that its ``sample``
marker leaves out.
"""

import os
import subprocess
from collections.abc import Generator, Iterable, Iterator
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

import pytest
from peers import PEERS

PARAMETER_PEERS = frozenset({"postgresql", "tuning-box", "nginx", "haproxy", "node-ruby"})
PREREQUISITES = frozenset({"root", "real-data"})
"""What a test may need that cannot be installed."""

_NEED_BY_FIXTURE = {f"needs_{name.replace('-', '_')}": name for name in (*PEERS, *sorted(PREREQUISITES))}
# Starting one of these does not show which peer a test uses, if any. Tests also run scripts named systemctl.
_GENERAL_PROGRAMS = {"kill", "mount", "nsenter", "pgrep", "setpriv", "systemctl", "umount", "unshare"}
_PEER_BY_PROGRAM = {
    program.name: peer
    for peer, programs in PEERS.items()
    for program in programs
    if program.name not in _GENERAL_PROGRAMS
}
_running_tests: list[pytest.Item] = []

for _fixture_name in _NEED_BY_FIXTURE:
    globals()[_fixture_name] = pytest.fixture(lambda: None, name=_fixture_name, scope="session")


def get_declared_needs(item: pytest.Item) -> set[str]:
    """Return the names of the peers and prerequisites that a test declares."""
    needs = {name for marker in item.iter_markers("needs") for name in marker.args}
    if unknown_names := needs - PEERS.keys() - PREREQUISITES:
        raise pytest.UsageError(f"{item.nodeid} needs unknown peers: {', '.join(sorted(unknown_names))}")
    parameters = item.callspec.params.values() if hasattr(item, "callspec") else ()
    needs |= PARAMETER_PEERS & {value for value in parameters if isinstance(value, str)}
    return needs | _get_fixture_needs(getattr(item, "fixturenames", ()))


def get_declared_peers(item: pytest.Item) -> set[str]:
    """Return the names of the peers that a test declares."""
    return get_declared_needs(item) - PREREQUISITES


def check_declared(peer: str) -> None:
    """Fail the running test unless it declares ``peer``. Does nothing outside a test, such as in a benchmark."""
    if _running_tests and peer not in get_declared_needs(_running_tests[-1]):
        pytest.fail(f'the test uses {peer} without declaring it; add @pytest.mark.needs("{peer}")')


def _get_fixture_needs(fixture_names: Iterable[str]) -> set[str]:
    return {_NEED_BY_FIXTURE[name] for name in fixture_names if name in _NEED_BY_FIXTURE}


def _check_command(command: list[str]) -> None:
    """Fail the running test if a command line starts an undeclared peer."""
    # The last test's teardown also stops the peers that earlier tests have started.
    if os.environ.get("PYTEST_CURRENT_TEST", "").endswith("(teardown)"):
        return
    program, *arguments = command
    if peer := _PEER_BY_PROGRAM.get(Path(program).name):
        check_declared(peer)
    # A test that declares any peer may run pip, because some peers are installed with it.
    is_pip = arguments[:2] == ["-m", "pip"]
    if is_pip and _running_tests and not get_declared_peers(_running_tests[-1]):
        check_declared("package-index")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--suite", choices=("default", "integration"), help="run only one of the two suites")
    parser.addoption("--long", action="store_true", help="also run the tests that are marked long")
    parser.addoption("--peers-file", type=Path, help="write the peers of the selected tests to this file")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "needs(*names): uses these external programs, or root or real-data")
    config.addinivalue_line("markers", "integration: added automatically to every test that needs something or is slow")
    config.addinivalue_line("markers", "slow: takes more than a quarter of a second of CPU time, with its fixtures")
    config.addinivalue_line("markers", "long: takes minutes, and runs only with --long or -m long")
    config.addinivalue_line("markers", "sample(*patterns): the cases whose ID matches no glob pattern are long")


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem() -> Generator[None, object, object]:
    # This hook sees all cases of a function, even if the command line selects only one of them.
    cases = yield
    if isinstance(cases, list) and cases and (marker := cases[0].get_closest_marker("sample")):
        _mark_unsampled_cases(cases, marker.args)
    return cases


def _mark_unsampled_cases(cases: list[pytest.Function], patterns: Iterable[str]) -> None:
    """Mark the cases that match no pattern as long. Every pattern must match, so that no sample shrinks unnoticed."""
    case_ids = [case.callspec.id for case in cases]
    sampled_ids = set()
    for pattern in patterns:
        matching_ids = [case_id for case_id in case_ids if fnmatchcase(case_id, pattern)]
        if not matching_ids:
            message = f"{cases[0].originalname} has no case {pattern!r}; choose its sample from {case_ids}"
            pytest.fail(message, pytrace=False)
        sampled_ids.update(matching_ids)
    for case in cases:
        if case.callspec.id not in sampled_ids:
            case.add_marker("long")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    include_long = config.getoption("--long") or "long" in config.getoption("-m")
    selected, deselected = [], []
    for item in items:
        suite = "integration" if get_declared_needs(item) or item.get_closest_marker("slow") else "default"
        if suite == "integration":
            item.add_marker("integration")
        if config.getoption("--suite") in {None, suite} and (include_long or not item.get_closest_marker("long")):
            selected.append(item)
        else:
            deselected.append(item)
    config.hook.pytest_deselected(items=deselected)
    items[:] = selected


def pytest_collection_finish(session: pytest.Session) -> None:
    if path := session.config.getoption("--peers-file"):
        path.write_text("\n".join(sorted({peer for item in session.items for peer in get_declared_peers(item)})))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    _running_tests.append(item)
    try:
        return (yield)
    finally:
        _running_tests.pop()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if "root" in get_declared_needs(item) and os.geteuid() != 0:
        pytest.skip("needs root")
    for peer in sorted(get_declared_peers(item)):
        for program in PEERS[peer]:
            if not program.is_installed():
                pytest.skip(f"{program.name} is not installed here")


@pytest.fixture(autouse=True)
def _check_dynamic_fixtures(request: pytest.FixtureRequest) -> Iterator[None]:
    """Catch a test that calls ``getfixturevalue`` for a peer that an earlier test has started."""
    yield
    for peer in _get_fixture_needs(request.fixturenames):
        check_declared(peer)


@pytest.fixture(autouse=True, scope="session")
def _check_subprocesses() -> Iterator[None]:
    """Patch ``Popen`` so that a test fails if it starts an external program without declaring it."""
    original_init = subprocess.Popen.__init__

    def checked_init(self: subprocess.Popen[Any], args: Any, *positional: Any, **options: Any) -> None:
        _check_command([str(word) for word in args] if isinstance(args, list | tuple) else str(args).split())
        original_init(self, args, *positional, **options)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(subprocess.Popen, "__init__", checked_init)
        yield
