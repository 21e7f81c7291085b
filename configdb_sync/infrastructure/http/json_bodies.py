"""Encoding of JSON request bodies, and decoding of responses and their error messages.

Responses are untrusted. Invalid content raises a ``ValueError`` whose message never includes the content.
"""

import json
import re
from collections.abc import Callable
from itertools import starmap

import msgspec

from configdb_sync.basics.common import jsonvalues
from configdb_sync.basics.common.blocks import dump_member
from configdb_sync.basics.common.jsonvalues import Json, Serializable
from configdb_sync.basics.common.redaction import describe_validation_error
from configdb_sync.errors import DocumentError
from configdb_sync.infrastructure.http.transport import HttpResponse

MAX_MESSAGE_LENGTH = 200
_WORD = re.compile(r"""[^\s'"\\(),:=\[\]{}<>]{3,}""")


def encode(document: dict[str, Serializable]) -> bytes:
    """Return an object as JSON text. Raises ``DocumentError`` if it is not a mapping or cannot be serialized."""
    if not isinstance(document, dict):
        raise DocumentError("a ConfigDB document must be a mapping")
    try:
        return jsonvalues.join_members(starmap(dump_member, document.items())).encode("ascii")
    except (ValueError, TypeError, RecursionError) as error:
        raise DocumentError(
            f"the document cannot be serialized as JSON: {type(error).__name__}",
            hint="JSON does not support NaN, infinity or dates",
        ) from None


def is_json(response: HttpResponse) -> bool:
    """Return whether a response has a JSON content type."""
    media_type = response.headers.get("content-type", "").partition(";")[0].strip().lower()
    return media_type.startswith("application/") and media_type.endswith(("/json", "/jsonl", "+json"))


def decode(response: HttpResponse, loads: Callable[[bytes], Json] = jsonvalues.loads) -> Json:
    """Parse a response's body with ``loads``. Raises ``ValueError`` if it is not JSON."""
    if not is_json(response):
        content_type = re.sub(r"[^\w/+.; =-]", "?", response.headers.get("content-type", "") or "no type")[:60]
        raise ValueError(f"the body is {content_type}, not JSON")
    try:
        return loads(response.body)
    except UnicodeDecodeError:
        raise ValueError("the body is not valid UTF-8") from None
    except json.JSONDecodeError as error:
        raise ValueError(
            f"the body is not valid JSON: {error.msg} at character {error.pos} of {len(error.doc)}"
        ) from None


def convert_body[T](body: Json, schema: type[T], body_name: str = "the body") -> T:
    """Convert parsed JSON to a msgspec type. Raises ``ValueError`` with the invalid field and the expected type."""
    # msgspec's messages name only types and fields. That would change if a schema used an Enum or a Literal.
    try:
        return msgspec.convert(body, schema, str_keys=True)
    except msgspec.ValidationError as error:
        raise ValueError(f"{body_name} is invalid: {describe_validation_error(error)}") from None
    except UnicodeError:
        raise ValueError(f"{body_name} contains invalid Unicode") from None


def extract_error_message(response: HttpResponse, *, secrets: bytes | None = None, token: str | None = None) -> str:
    """Return the server's error message, shortened, or an empty string if the response has no useful message.

    The server may echo the request, including secrets. A word in the message is therefore masked if it also occurs in
    ``token`` or in the request body, which is passed as ``secrets``.
    """
    try:
        # The content type is ignored, because Nailgun labels its JSON errors as HTML.
        text = _find_error_message(jsonvalues.loads(response.body))
    except ValueError:
        return ""
    text, *_ = re.split(r"\[(?:SQL|parameters)\b", text)  # SQLAlchemy appends the statement and its secret values
    text = " ".join(text.split())
    text = "".join(character if character.isprintable() else "?" for character in text)
    if text.rstrip(".").lower() == "internal server error":
        return ""
    if secrets or token:
        secret_text = _join_leaf_values(secrets or b"") + (token or "")
        text = _WORD.sub(lambda word: "***" if word.group() in secret_text else word.group(), text)
    return text if len(text) <= MAX_MESSAGE_LENGTH else f"{text[: MAX_MESSAGE_LENGTH - 3]}..."


def _find_error_message(body: Json) -> str:
    if not isinstance(body, dict):
        return ""
    error = body.get("error")
    for container in (body, error if isinstance(error, dict) else {}):
        for name in ("msg", "message"):
            if isinstance(container.get(name), str):
                return str(container[name])
    return ""


def _join_leaf_values(body: bytes) -> str:
    """Return the scalar values in a JSON body, one per line. Keys are omitted because they are not secret."""
    text = body.decode("utf-8", "replace")
    try:
        return "\n".join(str(leaf) for _, leaf in jsonvalues.iter_scalars(json.loads(text)))
    except ValueError, RecursionError:
        return text
