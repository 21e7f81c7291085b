"""Third-party status drivers: the documented example works, and failures are reported."""

import logging
import re
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import replace
from importlib.metadata import EntryPoint
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest import mock
from unittest.mock import Mock

import pytest

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.errors import SettingsError
from configdb_sync.tenants import status_drivers
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.status import Status
from configdb_sync.tenants.status_chain import SUSPEND_SECONDS, DriverChain
from configdb_sync.tenants.status_drivers import MAX_CONCURRENT_POLLS, DriverServices, StatusContext, load_drivers
from configdb_sync.tenants.urls import build_url
from tests.support.clocks import ManualClock
from tests.support.waiting import wait_until
from tests.tenants.support import (
    create_change_info,
    install_drivers,
    open_state_registry,
    run_service,
    run_tenant_service,
    url_for,
)

TENANTS_PAGE = Path(__file__).parents[2] / "docs/how-to/tenants.md"
PATH = ResourcePath("a", 1, "astute")

BROKEN_DRIVERS_CODE = """
import time

from configdb_sync.tenants.status import Status
from configdb_sync.tenants.status_drivers import StatusDriver


class HangingDriver(StatusDriver):
    deadline = 0.1

    def get_data_source_status(self, context):
        time.sleep(3600)


class ExitingDriver(StatusDriver):
    def get_data_source_status(self, context):
        raise SystemExit(3)


class WorkingDriver(StatusDriver):
    def get_data_source_status(self, context):
        return context.with_status(Status.BUILD)
"""


@pytest.fixture
def backend() -> str:
    return "sqlite"


@pytest.fixture
def registry(registry: Registry) -> Registry:
    add_tenant_with_data_sources(registry)
    return registry


def add_tenant_with_data_sources(registry: Registry) -> None:
    registry.create(create_change_info(), "a")
    registry.register(create_change_info(), "a", 1, {"astute": None, "plugins/x": None})


def read_code_blocks(language: str) -> list[str]:
    return re.findall(rf"```{language}\n(.*?)```", TENANTS_PAGE.read_text(encoding="utf-8"), re.DOTALL)


@pytest.mark.slow
def test_documented_example_works(tmp_path: Path) -> None:
    (code,) = (block for block in read_code_blocks("python") if "get_environment_status" in block)
    (entry_points,) = (block for block in read_code_blocks("toml") if "status_drivers" in block)
    packages, marker_directory = tmp_path / "packages", tmp_path / "cabling"
    marker_directory.mkdir()
    _table_header, entry_point, *_ = entry_points.replace('"', "").splitlines()
    install_drivers(packages, "cabling", code.replace("/var/lib/cabling", str(marker_directory)), entry_point)
    arguments = ("--drivers", "sync,cabling", "--max-age", "0", "--workers", "1")
    with run_service(tmp_path / "state", *arguments, PYTHONPATH=str(packages)) as service:
        add_tenant_with_data_sources(service.registry)
        api = service.admin
        assert api.get(url_for("a", 1)).json["status"] is None
        (marker_directory / "1").touch()
        environment = api.get(url_for("a", 1)).json
        assert environment["status"] == "ERROR"
        assert environment["status_details"] in code
        assert api.get(build_url(PATH)).json["status"] is None
        assert api.get(url_for("a")).json["status"] == "ERROR"
        (marker_directory / "1").unlink()
        assert [api.get(url).json["status"] for url in (url_for("a", 1), url_for("a"))] == [None, None]
        assert b"status_driver_failures_total{" not in api.get("/metrics").body


@pytest.mark.slow
def test_hanging_and_exiting_drivers_do_not_stop_the_service(tmp_path: Path) -> None:
    packages, state = tmp_path / "packages", tmp_path / "state"
    entry_points = "hanging = broken:HangingDriver\nexiting = broken:ExitingDriver\nworking = broken:WorkingDriver"
    install_drivers(packages, "broken", BROKEN_DRIVERS_CODE, entry_points)
    arguments = ("--drivers", "hanging,exiting,working", "--max-age", "0", "--workers", "1", "--threads", "2")
    with run_tenant_service(state, *arguments, PYTHONPATH=str(packages)) as (api, process):
        with closing(open_state_registry(state)) as registry:
            add_tenant_with_data_sources(registry)
        for _ in range(3):
            response = api.get(build_url(PATH))
            assert (response.status, response.json["status"]) == (200, "BUILD")
        metrics = api.get("/metrics").body.decode()
        process.terminate()
        _, log = process.communicate(timeout=60)
    for name, reason in (("hanging", "more than 0.1 s"), ("exiting", "SystemExit")):
        assert f'configdb_sync_tenants_status_driver_failures_total{{driver="{name}"}} 1.0' in metrics
        assert re.search(rf"driver {name} failed on tenant 'a' environments/1/resources/astute.*{reason}", log)
    assert "Traceback" not in log
    assert process.returncode == 0, "a hanging thread must not block the shutdown"


@pytest.fixture
def driver_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """The operator's directory, with the driver ``local``."""
    directory = tmp_path / "drivers"
    install_drivers(directory, "local_driver", BROKEN_DRIVERS_CODE, "local = local_driver:WorkingDriver")
    for path in (directory, *directory.rglob("*")):
        path.chmod(0o700)
    monkeypatch.setattr(status_drivers, "DRIVER_DIRECTORY", directory)
    monkeypatch.setattr(sys, "path", list(sys.path))
    yield directory
    sys.modules.pop("local_driver", None)


def test_driver_is_loaded_from_the_operators_directory(driver_directory: Path) -> None:
    assert list(load_drivers(["local"], Mock(spec=DriverServices))) == ["local"]
    assert sys.path[-1] == str(driver_directory), "its libraries must not replace the service's"


@pytest.mark.parametrize("name", ["..", ".", "local_driver.py", "local_driver-1.dist-info/entry_points.txt"])
@pytest.mark.parametrize("mode", [0o720, 0o702])
def test_driver_that_others_can_change_is_not_loaded(driver_directory: Path, name: str, mode: int) -> None:
    (driver_directory / name).chmod(mode)
    with pytest.raises(SettingsError, match="another user can change"):
        load_drivers(["local"], Mock(spec=DriverServices))
    assert str(driver_directory) not in sys.path
    assert load_drivers(["configdb"], Mock()), "the built-in drivers do not depend on the directory"


def test_driver_of_another_user_or_behind_a_link_is_not_loaded(driver_directory: Path) -> None:
    with (
        mock.patch.object(status_drivers, "has_trusted_owner", return_value=False),
        pytest.raises(SettingsError, match="another user can change"),
    ):
        load_drivers(["local"], Mock(spec=DriverServices))
    (driver_directory / "library").symlink_to(driver_directory.parent / "elsewhere")
    with pytest.raises(SettingsError, match="is a link"):
        load_drivers(["local"], Mock(spec=DriverServices))


class FunctionDriver:
    """A driver that does not inherit from ``StatusDriver``."""

    def __init__(self, get_status: Callable[[StatusContext], object], deadline: float = 30.0) -> None:
        self.get_data_source_status = get_status
        self.deadline = deadline

    def get_tenant_status(self, context: StatusContext) -> StatusContext:
        return context

    get_environment_status = get_tenant_status


def create_chain(registry: Registry, clock: ManualClock | None = None, **drivers: Any) -> tuple[DriverChain, list[str]]:
    """Return a chain, and the list to which it appends the names of failed drivers."""
    failures: list[str] = []
    return DriverChain(registry, drivers, clock or SystemClock(), max_age=0.0, on_failure=failures.append), failures


@pytest.mark.parametrize(
    ("get_status", "reason"),
    [
        (Mock(side_effect=SystemExit(1)), "SystemExit"),
        (Mock(side_effect=KeyboardInterrupt), "KeyboardInterrupt"),
        (Mock(side_effect=GeneratorExit), "GeneratorExit"),
        (Mock(side_effect=StopIteration), "StopIteration"),
        (Mock(side_effect=RecursionError), "RecursionError"),
        (Mock(side_effect=TimeoutError), "TimeoutError"),
        (Mock(side_effect=ValueError("hunter2")), "ValueError"),
        (lambda _: None, "NoneType"),
        (lambda _: Status.ERROR, "returned Status"),
        (lambda _: (Status.ERROR, "x"), "tuple"),
        (lambda context: context.with_status("ERROR"), "a status of type str"),
        (lambda context: context.with_status(None, b"x"), "details of type bytes"),
        (lambda context: replace(context, path=ResourcePath("b", 1, "astute")), "changed more"),
        (lambda context: replace(context, run="req-1"), "changed more"),
    ],
)
def test_misbehaving_driver_is_skipped(
    registry: Registry, get_status: Callable[[StatusContext], object], reason: str, caplog: pytest.LogCaptureFixture
) -> None:
    next_driver = FunctionDriver(lambda context: context.with_status(Status.ACTIVE))
    chain, failures = create_chain(registry, broken=FunctionDriver(get_status), working=next_driver)
    with caplog.at_level(logging.WARNING):
        assert chain.refresh(PATH)
    assert registry.get_data_source(PATH).status is Status.ACTIVE
    assert failures == ["broken"]
    assert "driver broken failed" in caplog.text
    assert reason in caplog.text
    assert "hunter2" not in caplog.text


def test_hanging_driver_uses_a_bounded_number_of_threads(registry: Registry) -> None:
    release, clock = threading.Event(), ManualClock(1000)
    working_driver = Mock(side_effect=lambda context: context)
    hanging_driver = FunctionDriver(lambda _: release.wait(60), deadline=0.05)
    chain, failures = create_chain(registry, clock, hanging=hanging_driver, working=FunctionDriver(working_driver))
    old_threads = set(threading.enumerate())
    for _ in range(8):
        chain.refresh(PATH)
        clock.advance(SUSPEND_SECONDS + 1)
    wait_until(lambda: len(set(threading.enumerate()) - old_threads) == MAX_CONCURRENT_POLLS)
    release.set()
    assert failures == ["hanging"] * 8
    assert working_driver.call_count == 8


def test_driver_works_again_after_no_thread_could_be_started(monkeypatch: pytest.MonkeyPatch) -> None:
    driver: Any = FunctionDriver(lambda context: context)
    guarded_driver = status_drivers.GuardedDriver(driver)
    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", Mock(side_effect=RuntimeError))
        for _ in range(MAX_CONCURRENT_POLLS):
            assert guarded_driver.poll("data_source", []) == ([], "RuntimeError")
    assert guarded_driver.poll("data_source", []) == ([], None)


def test_results_before_a_failure_are_kept(registry: Registry) -> None:
    def get_status(context: StatusContext) -> StatusContext:
        if context.path != PATH:
            raise SystemExit
        return context.with_status(Status.BUILD)

    chain, failures = create_chain(registry, partial=FunctionDriver(get_status))
    assert chain.refresh(ResourcePath("a", 1))
    assert registry.get_data_source(PATH).status is Status.BUILD
    assert failures == ["partial"]


@pytest.mark.parametrize(
    ("create_driver", "reason"),
    [
        (Mock(side_effect=SystemExit(1)), "SystemExit"),
        (lambda _: object(), "no method 'get_tenant_status'"),
        (lambda _: FunctionDriver(lambda context: context, deadline=3600.0), "deadline"),
        (lambda _: threading.Event().wait(30), "more than 0.5 s"),
    ],
)
def test_unusable_driver_prevents_startup(
    create_driver: Callable[[object], object], reason: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    entry_point = SimpleNamespace(name="broken", load=lambda: create_driver)
    monkeypatch.setattr(status_drivers, "entry_points", lambda group: [entry_point])
    monkeypatch.setattr(status_drivers, "_LOAD_SECONDS", 0.5 if "0.5 s" in reason else 120)
    with pytest.raises(SettingsError, match=f"'broken'.*{reason}"):
        load_drivers(["broken"], Mock(spec=DriverServices))


@pytest.mark.parametrize(
    ("code", "reason"),
    [
        ("import os\nlen('CANARY', 2)", "TypeError at {file}:2"),
        ("import os\npassword = 'CANARY", "SyntaxError at {file}:2"),
        ("import os\nimport missing_library", "ModuleNotFoundError for 'missing_library' at {file}:2"),
        ("import yaml\ndef Driver(services):\n    yaml.safe_load('[CANARY')", "ParserError at {file}:3"),
        ("\nclass Driver:\n    def __init__(self): pass", "as its only argument (defined at {file}:2)"),
        ("\nclass Driver:\n    def __init__(self, _): pass", "no method 'get_tenant_status' (defined at {file}:2)"),
        ("class Misspelled: pass", "AttributeError; its entry point does not name an installed class"),
    ],
)
def test_load_error_names_the_file_and_line(
    code: str, reason: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = tmp_path / "faulty_driver.py"
    file.write_text(f"{code}\n")
    monkeypatch.syspath_prepend(tmp_path)
    entry_point = EntryPoint("faulty", "faulty_driver:Driver", status_drivers.ENTRY_POINT_GROUP)
    monkeypatch.setattr(status_drivers, "entry_points", lambda group: [entry_point])
    with mock.patch.dict(sys.modules), pytest.raises(SettingsError) as caught:
        load_drivers(["faulty"], Mock(spec=DriverServices))
    assert caught.value.message.endswith(reason.format(file=file))
    assert "CANARY" not in str(caught.value)
