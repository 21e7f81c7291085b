"""Requests to tuning-box never overlap, whereas those to the embedded server do."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest

from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.connect import connect
from configdb_sync.errors import ConnectionLostError
from configdb_sync.infrastructure.http.connections import HttpTransport
from configdb_sync.infrastructure.http.session import NO_RETRIES
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse, TransferLimits

REQUESTS: dict[str, Callable[[ConfigDBClient], object]] = {
    "write to another node": lambda client: client.put_values(1, (("nodes", "2"),), 1, {}),
    "read of another node": lambda client: client.get_values(1, (("nodes", "2"),), 1),
    "write to the root": lambda client: client.put_overrides(1, (), 1, {}),
    "deletion": lambda client: client._delete("/resource_definitions/1"),
}


@pytest.mark.parametrize("name", REQUESTS)
@pytest.mark.parametrize("is_embedded", [False, True])
def test_request_during_a_write_is_sent_only_to_the_embedded_server(
    monkeypatch: pytest.MonkeyPatch, name: str, is_embedded: bool
) -> None:
    headers = {"content-type": "application/json"} | ({"server-product": "configdb-sync/1"} if is_embedded else {})
    errors: list[BaseException | None] = []

    def send(_transport: HttpTransport, request: HttpRequest) -> HttpResponse:
        if "/nodes/1/" in request.path:
            # The write lasts until the other request has ended, so the outcome does not depend on the timeout.
            errors.append(pool.submit(REQUESTS[name], client).exception())
        return HttpResponse(200, headers, b"{}")

    monkeypatch.setattr(HttpTransport, "send", send)
    limits = TransferLimits(read=0.001)
    with connect("http://127.0.0.1:1", limits=limits, policy=NO_RETRIES) as client, ThreadPoolExecutor(1) as pool:
        REQUESTS[name](client)
        client.put_values(1, (("nodes", "1"),), 1, {})
        REQUESTS[name](client)
    (error,) = errors
    assert error is None if is_embedded else isinstance(error, ConnectionLostError)
