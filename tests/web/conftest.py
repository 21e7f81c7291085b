"""Running services. Both use the same worker, so one is tested with TLS and the other without."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.web.servers import Server, create_certificate, run_service


@pytest.fixture(scope="session")
def tls_configdb_server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    directory = tmp_path_factory.mktemp("configdb")
    with run_service("configdb", directory, create_certificate(directory)) as server:
        yield server


@pytest.fixture(scope="session")
def plain_tenant_server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with run_service("tenants", tmp_path_factory.mktemp("tenants"), None) as server:
        yield server


@pytest.fixture(params=["tls_configdb_server", "plain_tenant_server"])
def server(request: pytest.FixtureRequest) -> Server:
    running_server: Server = request.getfixturevalue(request.param)
    return running_server
