"""A connection to one ConfigDB server: typed requests, and detection of the server's capabilities."""

import re
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace

from configdb_sync.basics.common.jsonvalues import Json, hash_document
from configdb_sync.basics.common.names import RENDERED_HEADER, LevelPath
from configdb_sync.configdb.client import api_paths
from configdb_sync.configdb.client.capabilities import EMBEDDED, TUNING_BOX_0_1, TUNING_BOX_MASTER, Capabilities
from configdb_sync.configdb.client.model import (
    Component,
    Definition,
    EnvironmentBody,
    StoredEnvironment,
    TaggedDocument,
    parse_document,
)
from configdb_sync.errors import (
    ConfigDBError,
    ConnectionLostError,
    NotFoundError,
    UnexpectedResponseError,
    UnknownNameError,
    UnsupportedError,
)
from configdb_sync.infrastructure.http import json_bodies
from configdb_sync.infrastructure.http.session import ApiCall, ApiSession
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse, Transport

_EMBEDDED_SERVER_HEADER = re.compile(r"configdb-sync/\S")


class BaseClient:
    """Sends the requests of a ``ConfigDBClient``, and detects and caches the server's capabilities. Thread-safe."""

    def __init__(self, session: ApiSession) -> None:
        self.base_url = session.base_url
        self._session = session
        self._capabilities: Capabilities | None = None
        self._detection_lock = threading.Lock()

    def close(self) -> None:
        """Close the pooled connections."""
        self._session.close()

    def get_capabilities(self) -> Capabilities:
        """Return the server's capabilities, which are detected once.

        Raises ``UnexpectedResponseError`` if the server is not a ConfigDB.
        """
        with self._detection_lock:
            if self._capabilities is None:
                # Every ConfigDB serves this list, and the embedded server identifies itself in the response.
                self._get("/components", list[Component])
            if self._capabilities is None:
                self._capabilities = self._detect_capabilities()
            return self._capabilities

    def probe_capabilities(self) -> Capabilities:
        """Query the server's capabilities, bypassing the cache.

        Use this to check that the server is reachable. ``get_capabilities`` can return a cached result while the server
        is down.
        """
        capabilities = self._detect_capabilities()
        if not capabilities.supports_updates:
            # tuning-box 0.1.0 is detected by a missing route. Unrelated web servers lack the route too, so confirm that
            # this server is a ConfigDB.
            self._get("/components", list[Component])
        return capabilities

    def _require_updates(self, action: str) -> None:
        """Raise ``UnsupportedError`` if the server cannot modify existing components or environments.

        ``action`` describes the operation for the error message, for example ``delete definition 5``.
        """
        capabilities = self.get_capabilities()
        if not capabilities.supports_updates:
            raise UnsupportedError(
                f"cannot {action}: {self.base_url} is {capabilities.server_name}, which cannot change existing"
                " components or environments",
                hint="create all components and environments before the first sync, or use the embedded server",
            )

    def _require_history(self) -> None:
        """Raise ``UnsupportedError`` if the server does not keep versions."""
        capabilities = self.get_capabilities()
        if not capabilities.supports_history:
            raise UnsupportedError(
                f"{self.base_url} is {capabilities.server_name}, which keeps no versions of documents and cannot"
                " list overrides",
                hint="use the embedded server; `configdb-sync history list` and `configdb-sync override list` work"
                " with any server",
            )

    def _call(self, call: ApiCall) -> HttpResponse:
        """Send a request with ``ApiSession.call``.

        If the response comes from the embedded ConfigDB server, that server's known capabilities are cached.
        ``get_capabilities`` then does not need to send a request.
        """
        # Without this header, the embedded server hides the rendered blocks and refuses to move or delete data sources.
        response = self._session.call(replace(call, headers={**call.headers, RENDERED_HEADER: "include"}))
        if _is_embedded_server(response):
            self._capabilities = EMBEDDED
        return response

    def _get[T](self, path: str, response_type: type[T], *, retry_on_conflict: bool = False) -> T:
        """GET a path and convert the response to ``response_type``."""
        call = ApiCall("GET", path, idempotent=True, retry_on_conflict=retry_on_conflict)
        return self._convert_response(call, self._call(call), response_type)

    def _get_document(
        self, path: str, loads: Callable[[bytes], Json], known: TaggedDocument | None = None
    ) -> tuple[dict[str, Json], str | None]:
        """GET a document and parse it with ``loads``, unless it is still ``known``. Return it with its ETag, if any."""
        call = ApiCall("GET", path, idempotent=True, retry_on_conflict=True)
        if known and known.etag:
            call = replace(call, headers={"If-None-Match": known.etag}, accept=frozenset({304}))
        response = self._call(call)
        if known and response.status == 304:
            return dict(known.document), known.etag
        document = self._session.parse_response(call, response, parse_document, loads)
        etag = response.headers.get("etag")
        if etag is None and self._capabilities is not None and self._capabilities.supports_etags:
            # The server supports ETags, so this response did not come from it directly. Compute the ETag locally, so
            # that a subsequent write is still conditional.
            etag = f'"{hash_document(document)}"'
        return document, etag

    def _create[T](
        self, path: str, body: dict[str, Json], parse: Callable[[Json], T], find_existing: Callable[[], T | None]
    ) -> T:
        """POST ``body`` and return the new object.

        If the request fails or its outcome is unknown, ``find_existing`` is called to check whether the object already
        exists. If it finds the object, that object is returned.
        """
        existing_object: T | None = None

        def object_exists() -> bool:
            nonlocal existing_object
            existing_object = find_existing()
            return existing_object is not None

        call = ApiCall("POST", path, json_bodies.encode(body), creates=True, is_applied=object_exists)
        response = self._call(call)
        return self._session.parse_response(call, response, parse) if existing_object is None else existing_object

    def get_environment(self, env_id: int) -> StoredEnvironment | None:
        """Return an environment, or None if it does not exist."""
        path = api_paths.build_environment_path(env_id)
        try:
            body = self._get(path, EnvironmentBody)
        except NotFoundError:
            return None
        if body.id != env_id:
            raise UnexpectedResponseError(
                f"GET {self.base_url}{path} returned environment {body.id}",
                hint=f"check that {self.base_url} is a ConfigDB",
            )
        return body.to_environment()

    @contextmanager
    def _explain_missing_names(self, env_id: int, levels: LevelPath, definition_id: int | None) -> Iterator[None]:
        """Convert a 404 into an ``UnknownNameError`` that identifies the missing environment, level or data source."""
        try:
            yield
        except NotFoundError as error:
            raise self._explain_not_found(error, env_id, levels, definition_id) from None

    def _convert_response[T](self, call: ApiCall, response: HttpResponse, response_type: type[T]) -> T:
        return self._session.parse_response(call, response, lambda body: json_bodies.convert_body(body, response_type))

    def _explain_not_found(
        self, error: NotFoundError, env_id: int, levels: LevelPath, definition_id: int | None
    ) -> ConfigDBError:
        """Return an error that identifies the missing environment, level or data source, falling back to ``error``."""
        try:
            environment = self.get_environment(env_id)
        except ConfigDBError:
            return error
        if environment is None:
            reason = f"environment {env_id} does not exist"
        elif [name for name, _ in levels] != list(environment.levels)[: len(levels)]:
            reason = f"environment {env_id} has the levels {list(environment.levels)}"
        else:
            reason = f"environment {env_id} has no data source with ID {definition_id}"
        message = f"{error.request_line or error.message}: {reason}"
        return UnknownNameError(message, request_id=error.request_id, cause=reason)

    def _detect_capabilities(self) -> Capabilities:
        # Request only the definitions without a component. This list is normally empty, whereas the full list may be
        # large.
        call = ApiCall("GET", "/resource_definitions?component_id=", idempotent=True, accept=frozenset({404, 405}))
        response = self._session.call(call)
        if _is_embedded_server(response):
            return EMBEDDED
        if response.status != 200:
            return TUNING_BOX_0_1
        self._convert_response(call, response, list[Definition])
        return TUNING_BOX_MASTER


def _is_embedded_server(response: HttpResponse) -> bool:
    return _EMBEDDED_SERVER_HEADER.match(response.headers.get("server-product", "")) is not None


class SerializingTransport:
    """A thread-safe transport that sends one request at a time, to protect tuning-box.

    tuning-box inserts missing rows without a lock, even for a GET. On PostgreSQL, concurrent requests create duplicate
    rows, which permanently break the affected ConfigDB level. On SQLite, they fail with "database is locked". The
    embedded server does not have this problem, so requests are no longer queued once a response identifies that server.

    A queued request fails only if the server has not responded to any request for ``timeout`` seconds. A long queue on
    a working server therefore does not fail a deployment stage. If the server hangs, the queued requests fail
    without each being sent and timing out in turn.
    """

    def __init__(self, transport: Transport, timeout: float) -> None:
        self.base_url = transport.base_url
        self._transport = transport
        self._timeout = timeout
        self._lock = threading.Lock()
        self._allows_concurrency = False
        self._response_count = 0

    def send(self, request: HttpRequest) -> HttpResponse:
        """Send a request (see ``Transport.send``). Raises ``ConnectionLostError`` if it times out in the queue."""
        if self._allows_concurrency:
            return self._transport.send(request)
        self._wait_for_turn()
        try:
            response = self._transport.send(request)
            self._response_count += 1
            self._allows_concurrency |= _is_embedded_server(response)
            return response
        finally:
            self._lock.release()

    def _wait_for_turn(self) -> None:
        while True:
            earlier_count = self._response_count
            if self._lock.acquire(timeout=self._timeout):
                return
            if self._response_count == earlier_count:
                reason = f"still busy with earlier requests after {self._timeout:g} s"
                raise ConnectionLostError(f"{self.base_url}: {reason}")

    def close(self) -> None:
        """Close the pooled connections."""
        self._transport.close()
