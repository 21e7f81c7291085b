"""Errors for unreadable documents. They give the position and the reason, but no text from the file."""

from collections.abc import Iterable

from configdb_sync.basics.common.secret_patterns import is_secret_name
from configdb_sync.basics.common.yaml_input import Position
from configdb_sync.errors import DocumentError

_MAX_PATH_LENGTH = 200


class UnreadableDocumentError(DocumentError):
    """A document cannot be parsed. If the problem has a position, the message starts with its line and column."""


def build_document_error(
    reason: str, position: Position | None = None, hint: str | None = None
) -> UnreadableDocumentError:
    """Build an error for a problem at ``position``. ``reason`` must not include file content, even a tag or key."""
    return UnreadableDocumentError(reason if position is None else f"{position}: {reason}", hint=hint)


def format_error_path(path: Iterable[object]) -> str:
    """Format a path of keys and list indexes as a short printable string, such as ``nodes.0.fqdn``.

    The path is cut off after the first secret-like key name, because later keys may be the secret itself. For example,
    YAML parses the unquoted value in ``password: {abc}`` as a mapping with the key ``abc``.
    """
    segments = []
    for segment in map(str, path):
        segments.append(segment)
        if is_secret_name(segment):
            break
    text = ".".join(segments)
    escaped_text = text if text.isprintable() else text.encode("unicode_escape", "replace").decode("ascii")
    return escaped_text if len(escaped_text) <= _MAX_PATH_LENGTH else escaped_text[: _MAX_PATH_LENGTH - 3] + "..."
