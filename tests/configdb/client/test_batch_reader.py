"""Batches have the same documents as single requests, on every server."""

import json
from contextlib import closing

import pytest

from configdb_sync.configdb.client.batch_reader import BatchReader
from configdb_sync.configdb.client.connect import open_client
from configdb_sync.configdb.server.app import create_app
from configdb_sync.errors import UnexpectedResponseError, UnknownNameError
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse, InProcessTransport

PATHS = [(("nodes", name),) for name in (*map(str, range(22)), 'é, "x"', "never written")]
LARGE_BLOCK = [{"uid": number, "name": "\ud800\n"} for number in range(500)]


class Transport(InProcessTransport):
    """Records the requests, and passes each batch through ``alter``."""

    alter = staticmethod(lambda response: response)

    def send(self, request):
        self.paths.append(request.path)
        response = super().send(request)
        return self.alter(response) if "/documents?" in request.path else response


@pytest.fixture
def transport(tmp_path):
    with closing(create_app(f"sqlite:///{tmp_path}/configdb.sqlite")) as application:
        transport = Transport(application)
        transport.paths = []
        client = open_client(transport)
        client.create_environment(5, [client.create_component("fuel", ["astute"]).id], ["nodes"])
        client.put_values(5, (), 1, {"root": 1, "debug": None})
        for number, path in enumerate(PATHS[:-1]):
            client.put_values(5, path, 1, {"nodes": LARGE_BLOCK, "uid": number, "debug": number % 2 == 0})
            # Equal documents in different orders have the same digest.
            client.put_overrides(5, path, 1, {"a": 1, "b": 1.0} if number % 2 else {"b": 1.0, "a": 1})
        transport.paths.clear()
        yield transport


def read_all(client, paths=PATHS):
    reader = BatchReader(client, 5)
    return json.dumps(
        [
            [reader.read(path, 1, "values"), reader.read(path, 1, "overrides"), reader.read_effective(path, 1)]
            for path in reader.prefetch(paths, tuple)
        ]
    )


@pytest.mark.parametrize("status", [400, 403, 404, 414])
def test_batches_equal_the_single_requests_that_replace_them(transport, status):
    batched = read_all(open_client(transport))
    assert len(transport.paths) == 4  # One request detects the server.
    transport.alter = lambda _: HttpResponse(status)
    assert read_all(open_client(transport)) == batched
    assert len(transport.paths) > 3 * len(PATHS)


def test_unknown_level_is_named(transport):
    with pytest.raises(UnknownNameError, match="has the levels"):
        read_all(open_client(transport), [(("hosts", "1"),)])


@pytest.mark.parametrize(
    "damage",
    [lambda body: body[:-20], lambda body: body.partition(b"\n")[0], lambda _: b"{}", lambda body: body + b"[]\n"],
)
def test_damaged_batch_is_an_error(transport, damage):
    transport.alter = lambda response: HttpResponse(200, response.headers, damage(response.body))
    with pytest.raises(UnexpectedResponseError):
        read_all(open_client(transport))


@pytest.mark.parametrize(
    "select",
    ["", "[]", '{"levels":[["nodes","\\u0000"]],"kinds":[]}', json.dumps({"levels": [["", ""]] * 21, "kinds": []})],
)
def test_invalid_selection_is_rejected(transport, select):
    response = transport.send(HttpRequest("GET", f"/environments/5/documents?select={select}"))
    assert (response.status, b"must look like" in response.body) == (400, True)
