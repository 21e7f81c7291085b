"""Fixtures for the tenant tests."""

from collections.abc import Iterator
from contextlib import closing

import pytest

from configdb_sync.api.wiring.embedded import connect_embedded
from tests.support.command_line import CommandLine
from tests.tenants.support import open_state_registry
from tests.tenants.synced_state import SyncedState


@pytest.fixture
def state(cli: CommandLine) -> Iterator[SyncedState]:
    cli.state.mkdir(mode=0o700)
    with (
        closing(open_state_registry(cli.state)) as registry,
        connect_embedded(f"sqlite:///{cli.state / 'configdb.sqlite'}") as client,
    ):
        yield SyncedState(cli.state, registry, client)
