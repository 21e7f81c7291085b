"""A driver's status reaches the parents of a resource, and lasts only while the driver reports it."""

from unittest import mock

import pytest

from configdb_sync.tenants.errors import RegistryUnavailableError, ResourceBusyError
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.status import Status, StatusUpdate
from configdb_sync.tenants.status_chain import DriverChain
from configdb_sync.tenants.status_drivers import DriverServices, StatusContext, StatusDriver, load_drivers
from tests.support.clocks import ManualClock
from tests.tenants.support import create_change_info

TENANT = ResourcePath("a")
ENVIRONMENT = ResourcePath("a", 1)
DATA_SOURCE = ResourcePath("a", 1, "astute")
UNUSED_DATA_SOURCE = ResourcePath("a", 1, "unused")
PATHS = (UNUSED_DATA_SOURCE, DATA_SOURCE, ENVIRONMENT, TENANT)
DECISIONS: dict[str, StatusUpdate] = {"astute": (Status.ACTIVE, None)}


class FlagDriver(StatusDriver):
    """Like the guide's example, it reports the flags that are set and passes on every other context."""

    def __init__(self) -> None:
        self.flags: dict[ResourcePath, Status] = {}
        self.is_broken = False

    def get_tenant_status(self, context: StatusContext) -> StatusContext:
        if self.is_broken:
            raise OSError
        return context.with_status(self.flags[context.path], "flagged") if context.path in self.flags else context

    get_environment_status = get_data_source_status = get_tenant_status


@pytest.fixture
def registry(registry: Registry) -> Registry:
    for tenant_id in ("a", "b"):
        registry.create(create_change_info(), tenant_id)
    for environment_id in (1, 2):
        registry.register(create_change_info(), "a", environment_id, {"astute": None, "unused": None})
        registry.set_status(create_change_info(), environment_id, {"astute": (Status.ACTIVE, None)})
    return registry


@pytest.fixture
def driver() -> FlagDriver:
    return FlagDriver()


@pytest.fixture
def chain(registry: Registry, driver: FlagDriver) -> DriverChain:
    return create_chain(registry, flags=driver)


def create_chain(registry: Registry, **drivers: StatusDriver) -> DriverChain:
    clock = ManualClock(1000)
    built_in_drivers = load_drivers(
        ["sync"], DriverServices(registry.database, mock.Mock(), clock, lambda _: DECISIONS)
    )
    return DriverChain(registry, built_in_drivers | drivers, clock, max_age=0.0)


def read_statuses(registry: Registry) -> list[tuple[Status | None, str | None]]:
    """Return the stored status of each of ``PATHS``, as the lists show it."""
    rows = (
        registry.get_data_source(UNUSED_DATA_SOURCE),
        registry.get_data_source(DATA_SOURCE),
        registry.locate(ENVIRONMENT).holding,
        registry.get_tenant("a"),
    )
    return [(row.status, row.details) for row in rows]


@pytest.mark.parametrize("status", [Status.BUILD, Status.ERROR])
@pytest.mark.parametrize("path", PATHS, ids=lambda path: path.relative or "tenant")
@pytest.mark.parametrize("polls_tenant", [False, True])
def test_status_reaches_the_parents_and_ends_with_its_cause(
    registry: Registry, chain: DriverChain, driver: FlagDriver, path: ResourcePath, status: Status, polls_tenant: bool
) -> None:
    polled_path, original_statuses = TENANT if polls_tenant else path, read_statuses(registry)
    driver.flags[path] = status
    chain.refresh(polled_path)
    flagged_paths = {
        other for other, (stored, _) in zip(PATHS, read_statuses(registry), strict=True) if stored is status
    }
    assert flagged_paths == {path, ResourcePath("a", path.environment), TENANT}

    tenant = registry.get_tenant("a")
    chain.refresh(polled_path)
    assert registry.get_tenant("a") == tenant, "a repeated status must not be written again"

    driver.flags.clear()
    chain.refresh(polled_path)
    assert read_statuses(registry) == original_statuses


def test_status_of_a_removed_driver_ends(registry: Registry, chain: DriverChain, driver: FlagDriver) -> None:
    original_statuses = read_statuses(registry)
    driver.flags = dict.fromkeys(PATHS, Status.ERROR)
    chain.refresh(TENANT)
    create_chain(registry).refresh(TENANT)
    assert read_statuses(registry) == original_statuses


def test_status_is_kept_while_its_driver_fails(registry: Registry, driver: FlagDriver) -> None:
    for path in PATHS:
        driver.flags, driver.is_broken = {path: Status.ERROR}, False
        chain = create_chain(registry, flags=driver)
        chain.refresh(TENANT)
        flagged_statuses = read_statuses(registry)
        driver.is_broken = True
        for _ in ("the driver fails", "the driver is suspended"):
            chain.refresh(TENANT)
            assert read_statuses(registry) == flagged_statuses


def test_failed_sync_outlasts_a_drivers_status(
    registry: Registry, chain: DriverChain, driver: FlagDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(DECISIONS, "astute", (Status.ERROR, "node 1: no reply"))
    chain.refresh(TENANT)
    failed_statuses = read_statuses(registry)
    assert [status for status, _ in failed_statuses] == [None, *[Status.ERROR] * 3]
    for status in Status:
        driver.flags = dict.fromkeys(PATHS, status)
        chain.refresh(TENANT)
        driver.flags.clear()
        chain.refresh(TENANT)
        assert read_statuses(registry) == failed_statuses

    driver.flags = {ENVIRONMENT: Status.ACTIVE, TENANT: Status.BUILD}
    chain.refresh(TENANT)
    assert read_statuses(registry) == failed_statuses, "a parent cannot be better than what it holds"


def test_only_another_drivers_build_blocks_a_move(
    registry: Registry, chain: DriverChain, driver: FlagDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    driver.flags[DATA_SOURCE] = Status.BUILD
    chain.refresh(TENANT)
    with pytest.raises(ResourceBusyError):
        registry.move(create_change_info(), [TENANT], "b")
    driver.flags.clear()
    monkeypatch.setitem(DECISIONS, "astute", (Status.BUILD, "waiting"))
    chain.refresh(TENANT)
    registry.move(create_change_info(), [TENANT], "b")
    assert registry.get_tenant("b").counts.size == 4


@pytest.mark.parametrize("path", [DATA_SOURCE, ENVIRONMENT], ids=lambda path: path.relative)
def test_waiting_change_does_not_hide_a_drivers_build_from_a_move(
    registry: Registry, chain: DriverChain, driver: FlagDriver, monkeypatch: pytest.MonkeyPatch, path: ResourcePath
) -> None:
    monkeypatch.setitem(DECISIONS, "astute", (Status.BUILD, "waiting"))
    driver.flags[path] = Status.BUILD
    chain.refresh(TENANT)
    with pytest.raises(ResourceBusyError):
        registry.move(create_change_info(), [TENANT], "b")
    driver.flags.clear()
    chain.refresh(TENANT)
    registry.move(create_change_info(), [TENANT], "b")
    assert registry.get_tenant("b").counts.size == 4


@pytest.mark.parametrize("path", [ENVIRONMENT, TENANT], ids=["environment", "tenant"])
def test_verdict_outlasts_changes_to_the_data_sources_until_a_sync(
    registry: Registry, chain: DriverChain, driver: FlagDriver, path: ResourcePath
) -> None:
    driver.flags[path] = Status.ERROR
    chain.refresh(TENANT)
    for update in ((Status.ACTIVE, "not deployed"), (Status.BUILD, "waiting")):
        registry.set_status(create_change_info(), 1, {"astute": update}, decided_names=["astute"])
        assert read_statuses(registry)[PATHS.index(path)] == (Status.ERROR, "flagged")
    registry.set_status(create_change_info(), 1, {"astute": (Status.BUILD, "syncing")}, "req-1")
    assert registry.get_tenant("a").status is Status.BUILD


def test_status_that_cannot_be_stored_is_reported_as_stale(
    registry: Registry, chain: DriverChain, driver: FlagDriver
) -> None:
    driver.flags[DATA_SOURCE] = Status.ERROR
    with mock.patch.object(Registry, "write", side_effect=RegistryUnavailableError("the disk is full", hint="free it")):
        assert not chain.refresh(DATA_SOURCE)
    assert registry.get_data_source(DATA_SOURCE).status is Status.ACTIVE


def test_tenant_follows_an_environment_through_other_runs_and_moves(
    registry: Registry, chain: DriverChain, driver: FlagDriver
) -> None:
    driver.flags[ENVIRONMENT] = Status.ERROR
    chain.refresh(ENVIRONMENT)
    for status in (Status.BUILD, Status.ACTIVE):
        registry.set_status(create_change_info(), 2, {"astute": (status, None)})
        assert read_statuses(registry)[-1] == (Status.ERROR, "environment 1: flagged")
    registry.move(create_change_info(), [ENVIRONMENT], "b")
    assert [tenant.status for tenant in registry.list_tenants(None, 10).items] == [Status.ACTIVE, Status.ERROR]


def test_environment_that_a_driver_reports_as_build_cannot_be_moved(
    registry: Registry, chain: DriverChain, driver: FlagDriver
) -> None:
    """A move of all that the tenant owns fails too, but its other environment can be moved."""
    driver.flags[ENVIRONMENT] = Status.BUILD
    chain.refresh(ENVIRONMENT)
    for path in (ENVIRONMENT, TENANT):
        with pytest.raises(ResourceBusyError):
            registry.move(create_change_info(), [path], "b")
    registry.move(create_change_info(), [ResourcePath("a", 2)], "b")
    assert registry.get_tenant("b").counts.size == 2
