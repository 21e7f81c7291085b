"""Status: aggregation, the order of drivers, throttling, and drivers that fail or hang."""

import itertools
import threading
from collections.abc import Callable
from typing import NoReturn
from unittest.mock import Mock

import pytest
import sqlalchemy as sa

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.errors import SettingsError, UnavailableError
from configdb_sync.infrastructure.store import tenant_schema
from configdb_sync.infrastructure.web.service import CURRENT_REQUEST, LoggedRequest
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.status import Status, StatusCounts, truncate_details
from configdb_sync.tenants.status_chain import DriverChain
from configdb_sync.tenants.status_drivers import DriverServices, StatusContext, StatusDriver, load_drivers
from tests.support.clocks import ManualClock
from tests.tenants.support import create_change_info

PATH = ResourcePath("a", 1, "astute")


@pytest.fixture
def registry(registry: Registry) -> Registry:
    registry.create(create_change_info(), "a")
    registry.register(create_change_info(), "a", 1, {"astute": 1, "globals": 2})
    return registry


class RecordingDriver(StatusDriver):
    """Delegates to a function, and records the contexts that it receives."""

    def __init__(
        self, get_status: Callable[[StatusContext], StatusContext] = lambda context: context, *, local: bool = True
    ) -> None:
        self.get_status = get_status
        self.local = local
        self.contexts: list[StatusContext] = []

    def get_data_source_status(self, context: StatusContext) -> StatusContext:
        self.contexts.append(context)
        return self.get_status(context)


def create_chain(
    registry: Registry, *drivers: StatusDriver, clock: ManualClock | None = None, max_age: float = 0.0
) -> DriverChain:
    drivers_by_name = {f"driver {number}": driver for number, driver in enumerate(drivers)}
    return DriverChain(registry, drivers_by_name, clock or SystemClock(), max_age)


def read_status(registry: Registry) -> tuple[Status | None, str | None]:
    resource = registry.get_data_source(PATH)
    return resource.status, resource.details


def raise_unavailable(*_: object) -> NoReturn:
    raise UnavailableError("connection refused")


def test_aggregate_status_prefers_error_then_build() -> None:
    """Any ERROR outweighs BUILD, which outweighs ACTIVE."""
    assert StatusCounts(size=3, active=1, build=1, error=1).status is Status.ERROR
    assert StatusCounts(size=3, active=2, build=1).status is Status.BUILD
    assert StatusCounts(size=3, active=1).status is Status.ACTIVE
    assert StatusCounts(size=3).status is None


def test_every_status_transition_is_allowed(registry: Registry) -> None:
    """A data source can change from any status to any other, and its tenant follows."""
    for transition in itertools.product([None, *Status], repeat=2):
        for status in transition:
            registry.set_status(create_change_info(), 1, {"astute": (status, None)})
            assert (registry.get_data_source(PATH).status, registry.get_tenant("a").status) == (status, status)


def test_long_details_are_truncated(registry: Registry) -> None:
    """Details are limited to 4096 characters, and cannot contain NUL."""
    registry.set_status(create_change_info(), 1, {"astute": (Status.ERROR, "\U0001f600" * 5000)})
    details = str(registry.get_data_source(PATH).details)
    assert len(details) == 4096
    assert details.endswith("(truncated)")
    assert truncate_details("x" * 4096) == "x" * 4096
    assert truncate_details("a\0b") == "a\ufffdb"


def test_each_driver_receives_the_previous_result(registry: Registry) -> None:
    """The first driver receives the stored status, and the last one's result is stored."""
    registry.set_status(create_change_info(), 1, {"astute": (Status.BUILD, "x")}, "req-1")
    first_driver = RecordingDriver(lambda context: context.with_status(Status.ACTIVE, "first"))
    second_driver = RecordingDriver(lambda context: context.with_status(context.status, f"{context.details}, second"))
    assert create_chain(registry, first_driver, second_driver).refresh(PATH)
    assert first_driver.contexts == [StatusContext(PATH, Status.BUILD, "x", 1, "req-1", is_set_by_driver=True)]
    assert second_driver.contexts == [StatusContext(PATH, Status.ACTIVE, "first", 1, "req-1", is_set_by_driver=True)]
    assert read_status(registry) == (Status.ACTIVE, "first, second")
    assert registry.get_tenant("a").status is Status.ACTIVE


def test_unchanged_status_is_not_written(registry: Registry) -> None:
    """A poll that confirms the stored status leaves the rows and their versions as they are."""
    registry.set_status(create_change_info(), 1, {"astute": (Status.ACTIVE, "x")})
    rows = (registry.get_data_source(PATH), registry.get_tenant("a"))
    assert create_chain(registry, RecordingDriver()).refresh(PATH)
    assert (registry.get_data_source(PATH), registry.get_tenant("a")) == rows


def test_new_environment_status_increases_the_tenants_version(registry: Registry) -> None:
    """A tenant's ETag is computed from its version, and its representation lists its environments."""
    driver = RecordingDriver()
    driver.get_environment_status = lambda context: context.with_status(Status.ERROR)
    old_version = registry.get_tenant("a").version
    assert create_chain(registry, driver).refresh(ResourcePath("a", 1))
    assert registry.locate(ResourcePath("a", 1)).holding.status is Status.ERROR
    assert registry.get_tenant("a").version > old_version


def test_all_processes_share_one_poll_per_max_age(registry: Registry) -> None:
    """Several processes share one poll interval through the database. Each chain represents one process."""
    clock, driver = ManualClock(100_000), RecordingDriver()
    chains = [create_chain(registry, driver, clock=clock, max_age=60) for _ in range(3)]

    def refresh_and_count_polls() -> int:
        for chain in chains * 2:
            assert chain.refresh(PATH)
        return len(driver.contexts)

    assert refresh_and_count_polls() == 1
    clock.advance(59)
    assert refresh_and_count_polls() == 1
    clock.advance(2)
    assert refresh_and_count_polls() == 2
    clock.advance(50)
    chains.append(create_chain(registry, driver, clock=clock, max_age=60))
    assert refresh_and_count_polls() == 2, "a new process must not poll sooner"
    clock.advance(11)
    assert refresh_and_count_polls() == 3
    clock.advance(-10_000)
    assert create_chain(registry, driver, clock=clock, max_age=60).refresh(PATH)
    assert len(driver.contexts) == 4, "setting the clock back must not stop the polls"


def test_all_processes_report_a_failed_poll(registry: Registry) -> None:
    """After a failed poll, every process reports the status as possibly stale until the next poll."""
    clock, failing_driver = ManualClock(100_000), RecordingDriver(raise_unavailable, local=False)
    failing_chain = create_chain(registry, failing_driver, clock=clock, max_age=60)
    working_chain = create_chain(registry, RecordingDriver(local=False), clock=clock, max_age=60)
    assert [chain.refresh(PATH) for chain in (failing_chain, working_chain, working_chain)] == [False] * 3
    clock.advance(61)
    assert working_chain.refresh(PATH)
    clock.advance(30)
    assert create_chain(registry, failing_driver, clock=clock, max_age=60).refresh(PATH)


def test_throttle_ignores_missing_paths_and_prunes_old_rows(registry: Registry) -> None:
    def count_rows() -> int:
        statement = sa.select(sa.func.count()).select_from(tenant_schema.STATUS_POLLS)
        return registry.read(lambda connection: connection.execute(statement).scalar_one())

    clock = ManualClock(100_000)
    chain = create_chain(registry, RecordingDriver(), clock=clock, max_age=60)
    for path in (ResourcePath("missing"), ResourcePath("a", 2), ResourcePath("a", 1, "missing")):
        assert chain.refresh(path)
    assert count_rows() == 0
    for path in (ResourcePath("a"), ResourcePath("a", 1), PATH):
        assert chain.refresh(path)
    assert count_rows() == 3
    clock.advance(8000)
    assert chain.refresh(PATH)
    assert count_rows() == 1


def test_failing_and_hanging_drivers_are_counted_and_suspended(registry: Registry) -> None:
    """The stored status is kept."""
    release = threading.Event()

    def hang(context: StatusContext) -> StatusContext:
        release.wait(30)
        return context

    registry.set_status(create_change_info(), 1, {"astute": (Status.ACTIVE, "x")})
    hanging_driver = RecordingDriver(hang, local=False)
    hanging_driver.deadline = 0.05
    failures: list[str] = []
    drivers = {"failing": RecordingDriver(raise_unavailable), "hanging": hanging_driver}
    chain = DriverChain(registry, drivers, SystemClock(), max_age=0.0, on_failure=failures.append)
    assert [chain.refresh(PATH) for _ in range(3)] == [False] * 3
    release.set()
    assert read_status(registry) == (Status.ACTIVE, "x")
    assert failures == ["failing", "hanging"]


def test_status_reported_during_a_poll_is_not_overwritten(registry: Registry) -> None:
    def report_then_return_stale_status(context: StatusContext) -> StatusContext:
        registry.set_status(create_change_info(), 1, {"astute": (Status.ACTIVE, "newer")})
        return context.with_status(Status.ERROR, "older")

    create_chain(registry, RecordingDriver(report_then_return_stale_status)).refresh(PATH)
    assert read_status(registry) == (Status.ACTIVE, "newer")


def test_driver_thread_logs_for_the_current_request(registry: Registry) -> None:
    """A driver's thread inherits the request context, so its log lines name the request and the tenant."""
    request = LoggedRequest("req-1", "a")
    driver = RecordingDriver(lambda context: context.with_status(None, repr(CURRENT_REQUEST.get())))
    token = CURRENT_REQUEST.set(request)
    try:
        assert create_chain(registry, driver).refresh(PATH)
    finally:
        CURRENT_REQUEST.reset(token)
    assert read_status(registry) == (None, repr(request))


def test_configdb_outage_keeps_the_stored_status(registry: Registry) -> None:
    drivers = load_drivers(["configdb"], DriverServices(registry.database, raise_unavailable, SystemClock()))
    chain = create_chain(registry, *drivers.values())
    assert not chain.refresh(PATH)
    assert not chain.refresh(ResourcePath("a", 1))
    assert read_status(registry) == (None, None)


def test_definition_missing_from_configdb_sets_the_status_to_error(registry: Registry) -> None:
    client = Mock(spec=ConfigDBClient)
    client.get_environment.return_value = None
    drivers = load_drivers(["configdb"], DriverServices(registry.database, lambda: client, SystemClock()))
    assert create_chain(registry, *drivers.values()).refresh(PATH)
    assert registry.get_data_source(PATH).status is Status.ERROR


def test_unknown_driver_is_rejected(registry: Registry) -> None:
    with pytest.raises(SettingsError, match=r"'x'.*configdb, sync"):
        load_drivers(["x"], DriverServices(registry.database, raise_unavailable, SystemClock()))


def test_status_details_count_unused_data_sources_separately() -> None:
    assert StatusCounts(14, active=3).details == "data sources: 3 in sync, 11 unused"
    assert StatusCounts(3, active=3).details == "data sources: 3 in sync"
