"""Fixtures for fake Nailgun servers and clients."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from configdb_sync.fuel.nailgun.client import NailgunClient
from configdb_sync.fuel.nailgun.connection import NAILGUN
from configdb_sync.infrastructure.http.connections import HttpTransport
from configdb_sync.infrastructure.http.session import RetryPolicy
from configdb_sync.infrastructure.http.tokens import TokenSource
from configdb_sync.infrastructure.http.transport import TransferLimits
from tests.configdb.client.support import fake_timing
from tests.support.keystone import EXISTING_TOKEN
from tests.support.nailgun import RELEASES, Nailgun, create_nailgun, load_nailgun, serve_nailgun
from tests.support.tokens import FixedToken

ClientFactory = Callable[..., NailgunClient]


@pytest.fixture(params=RELEASES)
def nailgun(needs_real_data: None, request: pytest.FixtureRequest) -> Iterator[Nailgun]:
    """A running fake Nailgun for each release, with recorded responses."""
    server = load_nailgun(request.param)
    with serve_nailgun(server):
        yield server


@pytest.fixture
def small_nailgun() -> Iterator[Nailgun]:
    """A running fake Nailgun with three nodes, which needs no recorded data."""
    server = create_small_nailgun()
    with serve_nailgun(server):
        yield server


def create_small_nailgun(env: int = 5) -> Nailgun:
    return create_nailgun("9.0.1", env, dict.fromkeys((1, 2, 3), ("compute",)))


@pytest.fixture
def create_client() -> Iterator[ClientFactory]:
    """A factory for clients that have a valid token and do not sleep between retries."""
    with ExitStack() as stack:

        def create(
            url: str,
            tokens: TokenSource | None = FixedToken(EXISTING_TOKEN),  # noqa: B008  # immutable
            ca_file: Path | None = None,
            limits: TransferLimits = TransferLimits(max_response_bytes=1 << 20),  # noqa: B008  # frozen
        ) -> NailgunClient:
            client = NailgunClient(
                url,
                lambda base_url: HttpTransport(base_url, limits=limits, ca_file=ca_file, ca_option=NAILGUN.ca_option),
                lambda _: tokens,
                RetryPolicy(attempts=2),
                fake_timing(),
            )
            return stack.enter_context(client)

        yield create
