"""Concurrent changes on both databases: one wins, and nothing is lost or duplicated."""

import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial

import pytest

from configdb_sync.errors import ConfigDBSyncError, PreconditionError
from configdb_sync.tenants.errors import (
    ResourceMovedError,
    ResourceNotFoundError,
    TenantDeletedError,
    TenantNotFoundError,
)
from configdb_sync.tenants.moves import MovePreview
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.status import Status, StatusCounts
from tests.tenants.support import create_change_info

TENANT_IDS = ("a", "b", "c")
DATA_SOURCES = [f"s{number}" for number in range(10)]
FAR_FUTURE = 10**17
"""A time in microseconds after every retention period has ended."""


def run_concurrently(*calls: Callable[[], object]) -> list[type[ConfigDBSyncError] | None]:
    """Start all calls together. Return the class of each one's error, or None if it succeeded."""
    barrier = threading.Barrier(len(calls))

    def call_and_return_error_type(call: Callable[[], object]) -> type[ConfigDBSyncError] | None:
        barrier.wait(30)
        try:
            call()
        except ConfigDBSyncError as error:
            return type(error)
        return None

    with ThreadPoolExecutor(len(calls)) as pool:
        return list(pool.map(call_and_return_error_type, calls))


def assert_consistent(registry: Registry) -> None:
    """Assert that each data source has exactly one owner, and that the counters agree."""
    all_names = []
    for tenant in map(registry.get_tenant, TENANT_IDS):
        names = [resource.name for resource in registry.list_tenant_resources(tenant.number, None, 100).items]
        assert tenant.counts.size == len(names)
        for name in names:
            assert registry.get_data_source(ResourcePath(tenant.id, 1, name)).name == name
        all_names += names
    assert sorted(all_names) == DATA_SOURCES


@pytest.fixture
def registry(registry: Registry) -> Registry:
    """Three tenants, the first of which owns all data sources."""
    for tenant_id in TENANT_IDS:
        registry.create(create_change_info(), tenant_id)
    registry.register(create_change_info(), "a", 1, dict.fromkeys(DATA_SOURCES))
    return registry


@pytest.mark.parametrize("distinct_values", [1, 20])
def test_only_one_concurrent_put_creates_the_tenant(registry: Registry, distinct_values: int) -> None:
    is_new_flags: list[bool] = []

    def put(number: int) -> None:
        _, is_new = registry.put(create_change_info(), "new", {"n": str(number % distinct_values)})
        is_new_flags.append(is_new)

    assert run_concurrently(*(partial(put, number) for number in range(20))) == [None] * 20
    assert sorted(is_new_flags) == [False] * 19 + [True]


@pytest.mark.slow
def test_concurrent_moves_in_opposite_directions_keep_the_registry_consistent(registry: Registry) -> None:
    moves = [
        (ResourcePath("a", 1, "s1"), "b"),
        (ResourcePath("a", 1), "b"),
        (ResourcePath("a"), "c"),
        (ResourcePath("b"), "a"),
        (ResourcePath("c"), "b"),
    ]
    for _ in range(5):
        error_types = run_concurrently(
            *(partial(registry.move, create_change_info(), [path], destination) for path, destination in moves),
            lambda: registry.set_status(create_change_info(), 1, {"s2": (Status.ERROR, "x")}),
        )
        assert set(error_types) <= {None, ResourceMovedError, ResourceNotFoundError}
        assert_consistent(registry)
        assert sum((registry.get_tenant(tenant_id).counts for tenant_id in TENANT_IDS), StatusCounts()).error == 1


def test_only_one_of_two_concurrent_conditional_moves_succeeds(registry: Registry) -> None:
    path = ResourcePath("a")
    previews = {destination: registry.preview_move(path, destination) for destination in ("b", "c")}

    def check_unchanged(preview: MovePreview) -> None:
        if preview != previews[preview.destination.id]:
            raise PreconditionError("the preview has changed")

    error_types = run_concurrently(
        *(
            partial(registry.move, create_change_info(), [path], destination, check_unchanged)
            for destination in previews
        )
    )
    assert set(error_types) == {None, PreconditionError}
    assert_consistent(registry)


@pytest.mark.parametrize("deleted_id", ["a", "b"])
def test_concurrent_move_and_delete_keep_the_registry_consistent(registry: Registry, deleted_id: str) -> None:
    move_error, delete_error = run_concurrently(
        lambda: registry.move(create_change_info(), [ResourcePath("a")], "b"),
        lambda: registry.mark_deleted(create_change_info(), deleted_id, retention_microseconds=10**6),
    )
    assert delete_error is None
    assert move_error in (None, TenantDeletedError)
    registry.recover(create_change_info(), deleted_id)
    assert_consistent(registry)
    assert registry.get_tenant("b").counts.size == (len(DATA_SOURCES) if move_error is None else 0)


def test_only_one_of_a_concurrent_purge_and_recovery_succeeds(registry: Registry) -> None:
    was_purged: dict[str, bool] = {}

    def purge(tenant_id: str) -> None:
        was_purged[tenant_id] = registry.purge(replace(create_change_info(), time=FAR_FUTURE), tenant_id)

    for number in range(5):
        tenant_id = f"t{number}"
        registry.create(create_change_info(), tenant_id)
        registry.register(create_change_info(), tenant_id, 10 + number, {"x": 1})
        registry.mark_deleted(create_change_info(), tenant_id, retention_microseconds=0)
        error_types = run_concurrently(
            partial(purge, tenant_id), partial(registry.recover, create_change_info(), tenant_id)
        )
        if was_purged[tenant_id]:
            assert error_types == [None, TenantNotFoundError]
        else:
            assert error_types == [None, None]
            assert registry.get_tenant(tenant_id).counts.size == 1
