"""The registry's tables and queries, on both databases."""

import pytest
import sqlalchemy as sa

from configdb_sync.infrastructure.store.tenant_schema import FORMER_HOMES
from configdb_sync.tenants import lifecycle
from configdb_sync.tenants.errors import (
    ResourceBusyError,
    ResourceMovedError,
    TenantDeletedError,
    TenantExistsError,
    TenantNotFoundError,
    TooManyTenantsError,
)
from configdb_sync.tenants.outbox_worker import PURGE_DELAY_SECONDS, PurgeDelay
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.rows import MICROSECONDS_PER_DAY, ChangeInfo
from configdb_sync.tenants.status import Status
from tests.support.clocks import ManualClock
from tests.tenants.support import CHANGE_INFO

MONTH = 30 * MICROSECONDS_PER_DAY


def create_tenants(registry: Registry, *tenant_ids: str) -> None:
    for tenant_id in tenant_ids:
        registry.create(CHANGE_INFO, tenant_id)


def test_status_is_a_nullable_enum(registry: Registry) -> None:
    """Tenants, environments and data sources all store their status in the same kind of column."""
    with registry.database.connect() as connection:
        for table in ("tenants", "tenant_holdings", "tenant_resources"):
            columns = {column["name"]: column for column in sa.inspect(connection).get_columns(table)}
            assert columns["status"]["nullable"]
            assert columns["status_details"]["nullable"]
            assert getattr(columns["status_details"]["type"], "length", None) == 4096
            if registry.database.is_postgresql:
                status_type = columns["status"]["type"]
                assert isinstance(status_type, sa.Enum)
                assert (status_type.name, status_type.enums) == ("resource_status", ["active", "build", "error"])


def test_tenant_is_read_with_a_page_of_its_environments(registry: Registry) -> None:
    create_tenants(registry, "a", "A")
    for environment in (1, 2, 3):
        registry.ensure_home_tenant(CHANGE_INFO, environment, "a")
    for limit, environments, marker in ((1, [1], "1"), (2, [1, 2], "2"), (3, [1, 2, 3], None)):
        _, page = registry.get_tenant_with_holdings("a", limit)
        assert ([holding.environment for holding in page.items], page.marker) == (environments, marker)
    tenant, page = registry.get_tenant_with_holdings("A", 10)
    assert (tenant.id, page.items) == ("A", [])
    with pytest.raises(TenantNotFoundError):
        registry.get_tenant_with_holdings("b", 10)


def test_deleted_tenant_cannot_be_created_again_or_adopt_data_sources(registry: Registry) -> None:
    create_tenants(registry, "a")
    registry.mark_deleted(CHANGE_INFO, "a", MONTH)
    with pytest.raises(TenantExistsError):
        registry.create(CHANGE_INFO, "a")
    with pytest.raises(TenantDeletedError):
        registry.adopt(CHANGE_INFO, "a", 1, {"astute": 1})


def test_move_of_several_paths_is_atomic(registry: Registry) -> None:
    create_tenants(registry, "a", "b")
    registry.register(CHANGE_INFO, "a", 7, {"idle": None, "busy": None})
    registry.set_status(CHANGE_INFO, 7, {"busy": (Status.BUILD, None)})
    paths = [ResourcePath("a", 7, "idle"), ResourcePath("a", 7, "busy")]
    with pytest.raises(ResourceBusyError):
        registry.move(CHANGE_INFO, paths, "b")
    assert registry.get_tenant("a").counts.size == 2
    assert registry.count_outbox_entries() == 0

    registry.set_status(CHANGE_INFO, 7, {"busy": (Status.ACTIVE, None)})
    registry.move(CHANGE_INFO, paths, "b")
    assert registry.get_tenant("b").counts.size == 2
    assert [registry.get_tenant(tenant_id).counts.size for tenant_id in "ab"] == [0, 2]


def test_purge_deletes_the_former_owners(registry: Registry) -> None:
    """The table has no foreign keys that would cascade."""
    create_tenants(registry, "a", "b", "c")
    registry.register(CHANGE_INFO, "a", 7, {"first": None, "second": None})
    registry.move(CHANGE_INFO, [ResourcePath("a", 7, "first")], "b")
    registry.move(CHANGE_INFO, [ResourcePath("b", 7, "first")], "c")
    registry.move(CHANGE_INFO, [ResourcePath("a", 7, "second")], "b")

    def count_former_owners() -> int:
        statement = sa.select(sa.func.count()).select_from(FORMER_HOMES)
        return registry.read(lambda connection: connection.execute(statement).scalar_one())

    assert count_former_owners() == 3
    for tenant_id, expected_count in (("c", 1), ("a", 0)):
        registry.mark_deleted(CHANGE_INFO, tenant_id, retention_microseconds=0)
        assert registry.purge(CHANGE_INFO, tenant_id)
        assert count_former_owners() == expected_count


def test_old_paths_of_all_former_owners_redirect_to_the_current_owner(registry: Registry) -> None:
    """This includes a tenant that got the data source back in between."""
    create_tenants(registry, "a", "b", "c")
    registry.register(CHANGE_INFO, "a", 7, {"first": None})
    registry.move(CHANGE_INFO, [ResourcePath("a")], "b")
    registry.register(CHANGE_INFO, "a", 7, {"second": None})
    registry.move(CHANGE_INFO, [ResourcePath("b")], "a")
    registry.move(CHANGE_INFO, [ResourcePath("a")], "c")
    for tenant_id in ("a", "b"):
        with pytest.raises(ResourceMovedError) as raised:
            registry.locate(ResourcePath(tenant_id, 7, "first"))
        assert raised.value.owner == "c"


def test_slow_clock_does_not_shorten_retention(registry: Registry) -> None:
    """The retention period counts from the newest audit entry if the deleting process's clock is behind."""
    now = 1_800_000_000_000_000
    registry.create(ChangeInfo("ann", "test", "req-1", now), "a")
    registry.mark_deleted(ChangeInfo("ann", "test", "req-2", 1_000_000), "a", MONTH)
    assert registry.find_expired_tenants(now + MONTH - 1) == {}
    assert set(registry.find_expired_tenants(now + MONTH)) == {"a"}


def test_purge_delay_restarts_when_the_clock_is_corrected() -> None:
    """A service may start before its machine's clock is set."""
    clock = ManualClock()
    delay, retentions = PurgeDelay(clock), {"a": MONTH}
    for _ in range(5):
        assert delay.confirm_expired(retentions) == []
        clock.sleep(5)
    assert delay.confirm_expired({}) == []
    for _ in range(int(PURGE_DELAY_SECONDS / 60)):
        assert delay.confirm_expired(retentions) == []
        clock.sleep(60)
    assert delay.confirm_expired(retentions) == ["a"]


def test_purge_delay_needs_several_checks_unless_retention_is_zero() -> None:
    clock = ManualClock()
    delay = PurgeDelay(clock)
    delay.confirm_expired({"a": MONTH})
    clock.sleep(PURGE_DELAY_SECONDS)
    assert delay.confirm_expired({"a": MONTH, "b": 0}) == ["b"]


def test_tenants_are_limited_except_for_a_sync(registry: Registry, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lifecycle, "MAX_TENANTS", 2)
    create_tenants(registry, "a", "b")
    with pytest.raises(TooManyTenantsError, match="the limit is 2 tenants"):
        create_tenants(registry, "c")
    with pytest.raises(TooManyTenantsError):
        registry.write(CHANGE_INFO, lambda transaction: lifecycle.put_tenant(transaction, "c", {}))
    registry.ensure_home_tenant(CHANGE_INFO, 1, "home")
    for tenant_id in "ab":
        registry.mark_deleted(CHANGE_INFO, tenant_id, 0)
        assert registry.purge(CHANGE_INFO, tenant_id)
    create_tenants(registry, "c")
    assert registry.get_tenant_with_holdings("c", 1)[0].id == "c"
