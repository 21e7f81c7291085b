"""Running services. Both use the same web server, so one is tested with TLS and the other without."""

from collections.abc import Iterator

import pytest

from tests.infrastructure.web.servers import Server, create_certificate, run_service

# No test that uses these servers waits for a time limit, and none must hit one on a slow machine.
_SETUP = "server.GRACE_SECONDS = server.IDLE_SECONDS = 3600"
# Otherwise one test's invalid tokens could turn the next one's 401 into a 429.
_ARGUMENTS = ("--refused-rate", "0")


@pytest.fixture(scope="session")
def tls_configdb_server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    """A server with room for few connections, because each handshake takes time."""
    directory = tmp_path_factory.mktemp("configdb")
    setup = f"{_SETUP}; service.MAX_CONNECTIONS = 32"
    with run_service("configdb", directory, create_certificate(directory), *_ARGUMENTS, setup=setup) as server:
        server.prepare_for_writes()
        yield server


@pytest.fixture(scope="session")
def plain_tenant_server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    directory = tmp_path_factory.mktemp("tenants")
    arguments = (*_ARGUMENTS, "--public", "127.0.0.1:0", "--usage-log", str(directory / "usage"))
    with run_service("tenants", directory, None, *arguments, setup=_SETUP, max_open_files=1024) as server:
        yield server


@pytest.fixture(params=["tls_configdb_server", "plain_tenant_server"])
def server(request: pytest.FixtureRequest) -> Server:
    running_server: Server = request.getfixturevalue(request.param)
    return running_server
