"""With encryption, the server behaves exactly as without it, including its ETags.

The tests of documents, history and listings also run with encryption.
"""

import pytest

from configdb_sync.configdb.server import schema
from configdb_sync.configdb.server.app import create_app
from tests.configdb.server.conftest import MakeServer
from tests.support.configdb_server import NODE, Api, TickingClock


@pytest.fixture
def backend() -> str:
    return "encrypted"


@pytest.fixture
def plain_server(tmp_path_factory: pytest.TempPathFactory) -> Api:
    url = f"sqlite:///{tmp_path_factory.mktemp('plain') / 'configdb.sqlite'}"
    api = Api(create_app(url, clock=TickingClock()))
    api.create_sample_environment()
    return api


def test_responses_match_an_unencrypted_server(server: Api, plain_server: Api) -> None:
    document = {"password": "x", "b": [1, {"c": None}]}
    for api in (server, plain_server):
        api.put(f"{NODE}/values", document)
        api.put(f"{NODE}/overrides", {"b": 2})
    for path in ("/values", "/overrides", "/values?effective"):
        encrypted_response, plain_response = server.get(NODE + path), plain_server.get(NODE + path)
        assert encrypted_response.data == plain_response.data
        assert encrypted_response.headers["ETag"] == plain_response.headers["ETag"]
    plain_server.application.close()


def test_missing_key_returns_503_with_the_key_id(make_server: MakeServer, server: Api, database_url: str) -> None:
    server.put(f"{NODE}/values", {"a": 1})
    keyless_server = make_server()
    # Simulate a process that started before encryption was enabled.
    keyless_server.application.database.cipher.keyring = None
    keyless_server.application.database.cipher.enabled = False
    get_response, put_response = keyless_server.get(f"{NODE}/values"), keyless_server.put(f"{NODE}/values", {"a": 2})
    keyring = server.application.database.cipher.keyring
    assert keyring is not None
    for response in (get_response, put_response):
        assert response.status_code == 503
        assert keyring.primary.id in response.text
    assert server.get(f"{NODE}/values").json == {"a": 1}


def test_encrypted_columns_cannot_be_compared_in_sql() -> None:
    with pytest.raises(TypeError, match="compar"):
        _ = schema.documents.c.values_digest == "a"
