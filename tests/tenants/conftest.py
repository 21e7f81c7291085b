"""Fixtures for the tenant tests."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing

import pytest

from configdb_sync.api.embedded import connect_embedded
from tests.support.product import Product
from tests.tenants.support import open_state_registry
from tests.tenants.synced_state import SyncedState


@pytest.fixture
def state(product: Product) -> Iterator[SyncedState]:
    product.state.mkdir(mode=0o700)
    with (
        closing(open_state_registry(product.state)) as registry,
        connect_embedded(f"sqlite:///{product.state / 'configdb.sqlite'}") as client,
    ):
        yield SyncedState(product.state, registry, client)
