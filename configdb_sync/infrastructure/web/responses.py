"""Response classes and helpers for the services."""

import logging
from collections.abc import Iterable, Sequence
from typing import Any

import msgspec
from werkzeug.datastructures import Headers
from werkzeug.wrappers import Response

from configdb_sync.basics.common import jsonvalues
from configdb_sync.basics.common.hints import shorten_message

HeaderLines = tuple[tuple[str, str], ...]
METRICS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8"
"""The media type of metrics in Prometheus's text format."""
WARNING_HEADER = "X-Configdb-Warning"
_MAX_WARNING_BYTES = 3400
"""The space for a response's warning headers, because by default nginx rejects more than 4 KB of headers."""

log = logging.getLogger(__name__)


class ApiResponse(Response):
    """A Werkzeug response that has a Content-Type only if it has a body."""

    default_mimetype = None

    def __init__(
        self,
        status: int = 200,
        body: bytes = b"",
        headers: Iterable[tuple[str, str]] = (),
        content_type: str = "application/json",
    ) -> None:
        super().__init__(body, status, list(headers), content_type=content_type if body else None)

    def get_wsgi_headers(self, environ: dict[str, Any]) -> Headers:
        """Return the WSGI headers. A 304 keeps Last-Modified, which Werkzeug would drop."""
        if self.status_code == 200:
            return self.headers  # Werkzeug would only copy them, which is slow.
        headers = super().get_wsgi_headers(environ)
        if self.status_code == 304 and "Last-Modified" in self.headers:
            headers["Last-Modified"] = self.headers["Last-Modified"]
        return headers


def encode_json_body(value: object) -> bytes:
    """Encode JSON values or msgspec types as compact ASCII JSON with a trailing newline."""
    # msgspec's own encoder rejects lone surrogates, which stored documents may contain.
    return jsonvalues.dumps(msgspec.to_builtins(value)).encode("ascii") + b"\n"


def json_response(value: object, status: int = 200, headers: HeaderLines = ()) -> ApiResponse:
    """Return a JSON response."""
    return ApiResponse(status, encode_json_body(value), headers)


def report_warnings(response: Response, environment_id: int | None, warnings: Sequence[str]) -> None:
    """Log the warnings that a write request caused, and add them to the response headers.

    Headers are used because a 204 response has no body. If the warnings already name their environments, pass None
    as ``environment_id``.
    """
    lines: list[str] = []
    used_bytes = 0
    for warning in warnings:
        line = shorten_message(warning)
        used_bytes += len(f"{WARNING_HEADER}: {line}\r\n")
        if used_bytes > _MAX_WARNING_BYTES:
            lines.append(f"and {len(warnings) - len(lines)} more")
            break
        lines.append(line)
    for line in lines:
        log.warning("%s%s", "" if environment_id is None else f"environment {environment_id}: ", line)
        response.headers.add(WARNING_HEADER, line.encode("ascii", "replace").decode("ascii"))
