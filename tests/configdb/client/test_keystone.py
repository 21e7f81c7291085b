"""Login against a real Keystone: catalog lookup, and tokens that expire or are revoked during a run."""

import contextlib
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from werkzeug.serving import make_server

from configdb_sync.configdb.client.connect import connect
from configdb_sync.configdb.server import app
from configdb_sync.errors import AccessError, NotFoundError
from tests.configdb.client.support import NODE
from tests.peers.keystone import Keystone

TOKEN_LIFETIME_SECONDS = 4


@contextlib.contextmanager
def serve_configdb(database: Path, is_valid: Callable[[str], bool]) -> Iterator[tuple[str, list[str]]]:
    """Serve a ConfigDB that checks tokens with ``is_valid``. Yield its URL and the tokens that it has received."""
    application = app.create_app(f"sqlite:///{database}")
    tokens: list[str] = []

    def check_token(environ: dict[str, Any], start_response: Any) -> Any:
        tokens.append(environ.get("HTTP_X_AUTH_TOKEN", ""))
        if is_valid(tokens[-1]):
            return application(environ, start_response)
        start_response(
            "401 Unauthorized", [("Content-Type", "application/json"), ("WWW-Authenticate", "Keystone uri='x'")]
        )
        return [b'{"error": {"code": 401, "title": "Unauthorized", "message": "no"}}']

    server = make_server("127.0.0.1", 0, check_token, threaded=True)
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.05})
    thread.start()
    try:
        yield f"http://127.0.0.1:{server.server_port}", tokens
    finally:
        server.shutdown()
        thread.join()
        server.server_close()
        application.close()


def test_expired_and_revoked_tokens_are_renewed(keystone: Keystone, tmp_path: Path) -> None:
    pause = threading.Event()
    with (
        keystone.serve_with_expiration(TOKEN_LIFETIME_SECONDS) as short_lived_keystone,
        serve_configdb(tmp_path / "x.sqlite", keystone.is_valid) as (url, tokens),
    ):
        with pytest.raises(NotFoundError, match="no public endpoint of type config in region Outliving"):
            connect("catalog", environ={**short_lived_keystone.environ, "OS_REGION_NAME": "Outliving"})
        keystone.add_endpoint(url, region="Outliving")
        with connect("catalog", environ={**short_lived_keystone.environ, "OS_REGION_NAME": "Outliving"}) as client:
            assert client.base_url == url
            component = client.create_component("c", ["globals"])
            client.create_environment(5, [component.id], ["nodes"])
            definition_id = component.definitions[0].id
            write_count = 0
            while len(set(tokens)) < 3:
                write_count += 1
                assert write_count < 60
                client.put_values(5, NODE, definition_id, {"count": write_count})
                pause.wait(TOKEN_LIFETIME_SECONDS / 4)
            assert client.get_values(5, NODE, definition_id) == {"count": write_count}
            keystone.revoke(revoked_token := tokens[-1])
            client.put_values(5, NODE, definition_id, {"count": 0})
            assert client.get_effective(5, NODE, definition_id) == {"count": 0}
            assert tokens[-1] != revoked_token


def test_rejected_token_is_renewed_only_once(keystone: Keystone, tmp_path: Path) -> None:
    with serve_configdb(tmp_path / "x.sqlite", lambda _: False) as (url, tokens):
        keystone.add_endpoint(url, region="Refusing")
        with connect("catalog", environ={**keystone.environ, "OS_REGION_NAME": "Refusing"}) as client:
            with pytest.raises(AccessError):
                client.list_components()
            assert len(tokens) == 2
            assert not any(token in f"{client!r}" for token in tokens)


def test_wrong_credentials_raise_access_error(keystone: Keystone) -> None:
    with pytest.raises(AccessError, match="Keystone"):
        connect("catalog", environ={**keystone.environ, "OS_PASSWORD": "CANARY-wrong"})
    with pytest.raises(AccessError):
        connect("catalog", environ={**keystone.environ, "OS_PROJECT_NAME": "other"})


def test_auth_url_may_omit_the_version(keystone: Keystone, tmp_path: Path) -> None:
    """Fuel's OS_AUTH_URL has no version."""
    with serve_configdb(tmp_path / "x.sqlite", keystone.is_valid) as (url, _):
        keystone.add_endpoint(url, region="Bare")
        environ = {**keystone.environ, "OS_AUTH_URL": keystone.url.removesuffix("/v3")}
        with connect("catalog", environ={**environ, "OS_REGION_NAME": "Bare"}) as client:
            assert client.list_components() == []
