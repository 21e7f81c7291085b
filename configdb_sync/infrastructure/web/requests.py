"""Strictly parse a request's path and query, its conditional headers (RFC 9110 13.1) and its body.

The path is decoded one segment at a time and is never normalized. A malformed header causes an error instead of being
ignored.
"""

import hashlib
import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any
from urllib.parse import unquote_to_bytes

from werkzeug.datastructures import ETags
from werkzeug.http import parse_list_header

from configdb_sync.basics.common.jsonvalues import DuplicateJsonKeyError
from configdb_sync.basics.common.wording import sanitize_line
from configdb_sync.infrastructure.web.errors import HTTPError, http_error, quote_value

Environ = Mapping[str, Any]

REPEATED_CALL_KEY = "configdb_sync.is_repeated_call"
"""The WSGI environ key that marks the second application call for a request with a large body.

See ``WSGIServer`` for why the application is called twice.
"""

_MAX_ADDRESS_LENGTH = 64
_MAX_NAME_LENGTH = 80

_VALID_TARGET = re.compile(r"[\x21\x22\x24-\x7e]*")
_ABSOLUTE_FORM = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*://[^/?]*")
INVALID_ESCAPE = re.compile(r"%(?![0-9A-Fa-f]{2})")


@dataclass(frozen=True)
class RequestTarget:
    """A request's decoded path segments and raw query string. A segment never contains a slash or NUL."""

    segments: tuple[str, ...]
    query: str | None = None


def get_target(environ: Environ) -> RequestTarget:
    """Return the request's path segments and query string.

    Raises ``HTTPError`` 400 if the URL is malformed.
    """
    return parse_target(environ["RAW_URI"])


def get_client_address(environ: Environ, *, behind_proxy: bool = False) -> str:
    """Return the client's address. Behind a proxy, this is the last X-Forwarded-For entry, which the proxy added."""
    forwarded_for = str(environ.get("HTTP_X_FORWARDED_FOR", "")).rpartition(",")[2].strip() if behind_proxy else ""
    return forwarded_for[:_MAX_ADDRESS_LENGTH] or str(environ.get("REMOTE_ADDR") or "")


def parse_target(raw_target: str) -> RequestTarget:
    """Parse a request target in origin-form or absolute-form.

    Raises ``HTTPError`` 400 for unencoded spaces, control characters, non-ASCII bytes or ``#``, and for anything that
    ``percent_decode`` rejects.
    """
    if not _VALID_TARGET.fullmatch(raw_target):
        raise http_error(400, "the request target contains a character that must be percent-encoded")
    if not raw_target.startswith("/"):
        origin_match = _ABSOLUTE_FORM.match(raw_target)
        if origin_match is None:
            raise http_error(400, "the request target must be a path or an absolute URL")
        raw_target = raw_target[origin_match.end() :]
        raw_target = raw_target if raw_target.startswith("/") else f"/{raw_target}"
    path, separator, query = raw_target.partition("?")
    segments = tuple(percent_decode(segment, "the path") for segment in path.removeprefix("/").split("/"))
    return RequestTarget(segments, query if separator else None)


def percent_decode(text: str, label: str, *, allow_slash: bool = False) -> str:
    """Decode percent-encoded UTF-8, leaving ``+`` unchanged.

    Raises ``HTTPError`` 400 for a bad escape, invalid UTF-8, NUL, or an encoded slash unless ``allow_slash`` is set.
    The message refers to the text as ``label``.
    """
    if "%" not in text:
        return text
    if INVALID_ESCAPE.search(text):
        raise http_error(400, f"{label} contains a % that is not followed by two hexadecimal digits")
    content = unquote_to_bytes(text)
    if (b"/" in content and not allow_slash) or b"\0" in content:
        raise http_error(400, f"{label} contains an encoded slash or NUL, which is not allowed in an ID")
    try:
        return content.decode("utf-8")
    except UnicodeDecodeError:
        raise http_error(400, f"{label} is not valid percent-encoded UTF-8") from None


def parse_query(
    query: str | None, allowed_names: frozenset[str], repeatable_names: Collection[str] = ()
) -> dict[str, Any]:
    """Return the query parameters by name. Each value is a string, or a list of strings for ``repeatable_names``.

    Raises ``HTTPError`` 400 for an unknown parameter, or if any other parameter is repeated.
    """
    parameters: dict[str, Any] = {}
    for assignment in filter(None, (query or "").split("&")):
        name, _, value = assignment.partition("=")
        name = percent_decode(name, "the query")
        if name not in allowed_names:
            raise http_error(
                400, f"unknown query parameter; allowed parameters: {', '.join(sorted(allowed_names)) or 'none'}"
            )
        if name in parameters and name not in repeatable_names:
            raise _build_repetition_error("query parameter", name)
        value = percent_decode(value, f"query parameter {name}", allow_slash=name != "dest")
        parameters[name] = [*parameters.get(name, ()), value] if name in repeatable_names else value
    return parameters


def check_unique_names(pairs: Iterable[tuple[str, str]], kind: str) -> None:
    """Raise ``HTTPError`` 400 if a name is repeated. ``kind`` describes the pairs, for example ``form field``."""
    for name, count in Counter(name for name, _ in pairs).items():
        if count > 1:
            raise _build_repetition_error(kind, name)


def _build_repetition_error(kind: str, name: str) -> HTTPError:
    """Return the 400 error for a repeated parameter or field, which makes the request ambiguous."""
    return http_error(400, f"{kind} {sanitize_line(name, _MAX_NAME_LENGTH)} appears more than once")


_TAG = re.compile(r'(W/)?"([\x21\x23-\x7e\x80-\xff]*)"')
_TAG_LIST = re.compile(rf"[ \t,]*(?:{_TAG.pattern}[ \t]*,[ \t,]*)*(?:{_TAG.pattern}[ \t]*)?")
_MAX_CONDITION_LENGTH = 4096
_TAG_LENGTH = 40


@dataclass(frozen=True)
class Preconditions:
    """The If-Match and If-None-Match headers of a request; None for a missing header.

    The methods compare the headers with the resource's current ETags. A header value of ``*`` matches any resource that
    exists. If the ``exists`` argument is omitted, passing no ETags means that the resource does not exist.
    """

    match: ETags | None = None
    none_match: ETags | None = None

    def passes_if_match(self, *etags: str, exists: bool | None = None) -> bool:
        """Return whether the If-Match condition is met."""
        if self.match is None:
            return True
        if self.match.star_tag:
            return bool(etags) if exists is None else exists
        return any(map(self.match.is_strong, etags))

    def passes_if_none_match(self, *etags: str, exists: bool | None = None) -> bool:
        """Return whether the If-None-Match condition is met. If it is not, a GET should return 304."""
        if self.none_match is None:
            return True
        if self.none_match.star_tag:
            return not (bool(etags) if exists is None else exists)
        return not any(map(self.none_match.contains_weak, etags))

    def are_met(self, *etags: str, exists: bool | None = None) -> bool:
        """Return whether both conditions are met."""
        return self.passes_if_match(*etags, exists=exists) and self.passes_if_none_match(*etags, exists=exists)

    def check(self, *etags: str) -> None:
        """Raise ``HTTPError`` 412 unless both conditions are met. Pass no ETags for a missing resource."""
        if not self.are_met(*etags):
            raise http_error(412, "precondition failed: the resource's ETag does not satisfy If-Match or If-None-Match")


def read_preconditions(environ: Environ) -> Preconditions:
    """Parse the preconditions of a request. Raises ``HTTPError`` 400 for a malformed header."""
    return Preconditions(
        _read_entity_tags(environ, "If-Match", "HTTP_IF_MATCH"),
        _read_entity_tags(environ, "If-None-Match", "HTTP_IF_NONE_MATCH"),
    )


def is_conditional(environ: Environ) -> bool:
    """Return whether a request has If-Match or If-None-Match."""
    return "HTTP_IF_MATCH" in environ or "HTTP_IF_NONE_MATCH" in environ


def _read_entity_tags(environ: Environ, header_name: str, environ_key: str) -> ETags | None:
    """Parse an If-Match or If-None-Match header. Raises ``HTTPError`` 400 if it is malformed.

    Werkzeug's ``parse_etags`` is not used, because it ignores a malformed header. That would turn a conditional write
    into an unconditional write.
    """
    # Test for presence, because an empty header is malformed rather than missing.
    if environ_key not in environ:
        return None
    text = environ[environ_key]
    if len(text) > _MAX_CONDITION_LENGTH:
        raise http_error(400, f"{header_name} is longer than {_MAX_CONDITION_LENGTH} characters")
    text = text.strip(" \t")
    if text == "*":
        return ETags(star_tag=True)
    valid_part = _TAG_LIST.match(text)
    assert valid_part is not None  # The pattern also matches an empty string.
    if valid_part.end() < len(text):
        raise http_error(400, f"{header_name} is malformed at character {valid_part.end() + 1}")
    tags = _TAG.findall(text)
    if not tags:
        raise http_error(400, f"{header_name} contains no entity tag")
    return ETags([tag for is_weak, tag in tags if not is_weak], weak_etags=[tag for is_weak, tag in tags if is_weak])


def compute_etag(*parts: object) -> str:
    """Return an ETag computed from strings and numbers that identify a version of a resource."""
    text = "\0".join(map(str, parts))
    return hashlib.sha256(text.encode("utf-8", "surrogatepass")).hexdigest()[:_TAG_LENGTH]


def compute_body_etag(body: bytes) -> str:
    """Return an ETag computed from a response body."""
    return hashlib.sha256(body).hexdigest()[:_TAG_LENGTH]


def read_body(environ: Environ, limit: int) -> str:
    """Return the text of the request body, which may be empty. Raises ``HTTPError`` 400 or 413.

    The server has validated Content-Length, and drops a request whose body is truncated.
    """
    length = int(environ.get("CONTENT_LENGTH") or 0)
    if length > limit:
        raise http_error(413, f"the body is larger than {limit} bytes")
    content: bytes = environ["wsgi.input"].read(limit + 1 if "HTTP_TRANSFER_ENCODING" in environ else length)
    if len(content) > limit:
        raise http_error(413, f"the body is larger than {limit} bytes")
    try:
        return content.decode("utf-8-sig")
    except UnicodeDecodeError as error:
        raise http_error(400, f"the body is not valid UTF-8 at byte {error.start + 1}; send it as UTF-8") from None


def parse_json_body[Result](text: str, parse: Callable[[str], Result]) -> Result:
    """Parse a request body with ``jsonvalues.loads`` or an equivalent function. Raises ``HTTPError`` 400."""
    try:
        return parse(text)
    except ValueError as error:
        raise http_error(400, f"the body is not valid JSON: {_describe_json_error(error)}") from None


def get_media_type(environ: Environ) -> str:
    """Return the lowercase Content-Type without parameters, or an empty string. Raises ``HTTPError`` 400."""
    content_type = str(environ.get("CONTENT_TYPE") or "")
    if len(parse_list_header(content_type)) > 1:  # The server joins repeated headers with commas.
        raise http_error(400, "the request has more than one Content-Type")
    return content_type.partition(";")[0].strip().lower()


def get_content_encoding(environ: Environ) -> str:
    """Return the lowercase Content-Encoding, or an empty string if the body is not encoded."""
    coding = str(environ.get("HTTP_CONTENT_ENCODING", "identity")).strip().lower()
    return "" if coding == "identity" else coding


def _describe_json_error(error: ValueError) -> str:
    """Describe a JSON decoding error for the client.

    The decoder's message is normally used, which is safe because it never quotes the document. There are two
    exceptions:

    - A duplicate key is reported by name. This is also safe, because only the sender sees the error.
    - The message about very long integers is reworded, because the original is aimed at Python programmers.
    """
    if isinstance(error, DuplicateJsonKeyError):
        return f"an object has the key {quote_value(error.key)} more than once"
    text = str(error)
    return "a number has too many digits" if "integer string conversion" in text else text[:200]


def decode_header(environ: Environ, header_name: str, max_length: int = 255) -> str | None:
    """Decode a percent-encoded header, or return None if it is missing or empty.

    Raises ``HTTPError`` 400 if it is malformed, contains control characters or is longer than ``max_length``.
    """
    encoded_text = environ.get(f"HTTP_{header_name.upper().replace('-', '_')}")
    if not encoded_text:
        return None
    if INVALID_ESCAPE.search(encoded_text):
        raise http_error(400, f"the header {header_name} must be percent-encoded UTF-8")
    try:
        text = unquote_to_bytes(encoded_text.encode("latin-1")).decode("utf-8")
    except UnicodeError:
        raise http_error(400, f"the header {header_name} must be percent-encoded UTF-8") from None
    if len(text) > max_length:
        raise http_error(400, f"the header {header_name} has {len(text)} characters; the limit is {max_length}")
    if any(ord(character) < 32 and character not in "\n\t" for character in text):
        raise http_error(400, f"the header {header_name} must not contain control characters")
    return text.strip() or None
