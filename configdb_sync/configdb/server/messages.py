"""The request object that handlers receive, and helpers to build their responses."""

import contextlib
import hashlib
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Protocol

import msgspec
from sqlalchemy import Connection
from werkzeug.datastructures import MultiDict
from werkzeug.wrappers import Request

from configdb_sync.basics.common import jsonvalues
from configdb_sync.basics.common.clock import to_microseconds
from configdb_sync.basics.common.jsonvalues import Document, Json
from configdb_sync.basics.common.names import RENDERED_HEADER
from configdb_sync.basics.common.package import __version__
from configdb_sync.configdb.server.api_types import ErrorResponse
from configdb_sync.configdb.server.contents import ContentReader, DocumentContent, check_value_count
from configdb_sync.configdb.server.document_paths import DocumentPath
from configdb_sync.configdb.server.errors import InvalidDataError, RequestError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.web.errors import HTTPError, http_error
from configdb_sync.infrastructure.web.requests import (
    Environ,
    Preconditions,
    decode_header,
    get_content_encoding,
    get_media_type,
    parse_json_body,
    read_body,
    read_preconditions,
)
from configdb_sync.infrastructure.web.responses import ApiResponse, HeaderLines, encode_json_body, json_response

RUN_HEADER = "X-Configdb-Run"
COMMENT_HEADER = "X-Configdb-Comment"
VERSION_HEADER = "X-Configdb-Version"
PRODUCT_HEADER = "Server-Product"
PRODUCT = f"configdb-sync/{__version__}"

_MAX_COMMENT_LENGTH = 4096


@dataclass(frozen=True)
class ServerLimits:
    """The server's size limits.

    Attributes:
        max_body_bytes: The maximum size of a request body, and of a document after a key operation.
        max_versions: How many versions of each document to keep at least, including the current one.
    """

    max_body_bytes: int = 64 * 1024 * 1024
    max_versions: int = 30


@dataclass(frozen=True)
class Authorship:
    """The metadata that the history records for a change, such as its author.

    ``time`` is in microseconds since the Unix epoch. ``is_new_run`` is true unless the client has chosen the run ID.
    """

    author: str
    run: str | None
    comment: str | None
    time: int
    is_new_run: bool = False


class SyncedDocument(Protocol):
    """A document of a synced environment, whose overrides are rules. The methods may raise ``RequestError``."""

    def read(self) -> dict[str, Json]:
        """Return the document as it was written, without the blocks that were rendered into it."""

    def update(
        self,
        authorship: Authorship,
        check: Callable[[Document], None],
        update: Callable[[Document], dict[str, Json]],
        named: Collection[tuple[str, ...]],
    ) -> tuple[Document, list[str]]:
        """Check and update the document, as the ``config`` commands do. Return the new document and any warnings.

        ``named`` has the keys that the request sets explicitly.
        """


@dataclass(frozen=True)
class ConfigDBRequest:
    """An authorized request, together with the server resources that its handler may need."""

    http: Request
    database: Database
    limits: ServerLimits
    author: str
    clock: Callable[[], datetime]
    content_reader: ContentReader
    render_metrics: Callable[[], bytes] | None
    visible_environments: Collection[int] | None = None
    """The IDs of the environments that the caller may see in list responses, or None if there is no restriction."""
    snapshot: Connection | None = None
    """An open connection for ``query`` to reuse. If None, each query opens a new database snapshot."""
    default_run: str | None = None
    """The run ID to record if the client sends none."""
    synced: SyncedDocument | None = None
    """The document that a third-party client reads or writes instead of the stored one."""
    list_synced_sources: Callable[[int], Collection[str]] | None = None
    """For a third-party client, the ``SyncHooks`` method that tells which data sources it must leave in place."""

    @property
    def environ(self) -> Environ:
        """The WSGI environment."""
        return self.http.environ

    @property
    def args(self) -> MultiDict[str, str]:
        """The query parameters."""
        return self.http.args

    @property
    def is_own_client(self) -> bool:
        """Whether the request comes from configdb-sync rather than from a third-party client.

        For a third-party client, the server resolves names, renders overrides and records changes in the history.
        configdb-sync does this work on the client side, so the server does not repeat it.
        """
        return self.http.headers.get(RENDERED_HEADER) == "include"

    def read_json(self) -> Json:
        """Parse the body as JSON."""
        return self._parse_body(jsonvalues.loads)

    def read_document(self, path: DocumentPath) -> DocumentContent:
        """Parse the body as the document at ``path``."""
        # A node's values resemble the values of other nodes but not the overrides, so each kind is cached separately.
        series = path.resource, path.kind
        return self._parse_body(lambda text: self.content_reader.read(series, text))

    def _parse_body[Result](self, parse: Callable[[str], Result]) -> Result:
        text = self._read_body_text()
        check_value_count(text, "the body")
        return parse_json_body(text, parse)

    def _read_body_text(self) -> str:
        media_type, encoding = get_media_type(self.environ), get_content_encoding(self.environ)
        if not media_type:
            raise http_error(415, "the Content-Type header is missing; use application/json")
        if media_type != "application/json" and not (
            media_type.startswith("application/") and media_type.endswith("+json")
        ):
            raise http_error(415, f"Content-Type must be application/json, not {media_type[:100]}")
        if encoding:
            raise http_error(415, f"Content-Encoding {encoding[:100]} is not supported; send the body uncompressed")
        body = read_body(self.environ, self.limits.max_body_bytes)
        if not body:
            raise http_error(400, "the body is empty")
        return body

    def query[Result](self, callback: Callable[[Connection], Result]) -> Result:
        """Run ``callback`` on a consistent snapshot of the database."""
        if self.snapshot is not None:
            return callback(self.snapshot)
        return self.database.read(callback, snapshot=True)

    @contextlib.contextmanager
    def prefer_not_found(self, check_exists: Callable[[Connection], object]) -> Iterator[None]:
        """Give a "not found" error priority over an "invalid body" error, as tuning-box does.

        Parse the request body inside this context manager. If the body is rejected, ``check_exists`` is called to look
        up the requested object. If the object is missing, the client receives a 404 instead of the error about the
        body.
        """
        try:
            yield
        except HTTPError, RequestError:
            self.query(check_exists)
            raise

    def read_preconditions(self) -> Preconditions:
        """Parse If-Match and If-None-Match. Raises ``HTTPError`` 400."""
        return read_preconditions(self.environ)

    def read_authorship(self) -> Authorship:
        """Return the history metadata for this request. Raises ``HTTPError`` 400 for a malformed header."""
        run = decode_header(self.http.environ, RUN_HEADER)
        return Authorship(
            self.author,
            run or self.default_run,
            decode_header(self.http.environ, COMMENT_HEADER, _MAX_COMMENT_LENGTH),
            to_microseconds(self.clock()),
            is_new_run=not run,
        )


def convert_body[Result](body: Json, body_type: type[Result]) -> Result:
    """Convert a parsed body to one of the request types in ``api_types``. Raises ``RequestError``."""
    try:
        return msgspec.convert(body, body_type)
    except msgspec.ValidationError as error:
        raise InvalidDataError(f"invalid request body: {error}") from None
    except UnicodeEncodeError:
        raise InvalidDataError("invalid request body: a field contains an unpaired surrogate") from None


def document_response(text: str, etag: str, version: int | None = None) -> ApiResponse:
    """Return a document's JSON text with its ETag and version number."""
    return ApiResponse(200, f"{text}\n".encode("ascii"), _build_version_headers(etag, version))


def no_content_response(etag: str | None = None, version: int | None = None) -> ApiResponse:
    """Return a 204, with the new ETag and version number if a document was written."""
    return ApiResponse(204, headers=_build_version_headers(etag, version))


def not_modified_response(etag: str) -> ApiResponse:
    """Return a 304."""
    return ApiResponse(304, headers=_build_version_headers(etag))


def conditional_json_response(value: object, preconditions: Preconditions) -> ApiResponse:
    """Return ``value`` as a JSON response with an ETag, or a 304 if the client's cached copy is current."""
    body = encode_json_body(value)
    etag = hashlib.sha256(body.rstrip()).hexdigest()
    if not preconditions.passes_if_none_match(etag):
        return not_modified_response(etag)
    return ApiResponse(200, body, _build_version_headers(etag))


def _build_version_headers(etag: str | None, version: int | None = None) -> HeaderLines:
    headers = () if etag is None else (("ETag", f'"{etag}"'),)
    return headers if version is None else (*headers, (VERSION_HEADER, str(version)))


def render_error(error: HTTPError) -> ApiResponse:
    """Render an error in the API's JSON format."""
    body = ErrorResponse(msg=error.message, message=error.message, status=error.status)
    return json_response(body, error.status, (*error.headers, (PRODUCT_HEADER, PRODUCT)))
