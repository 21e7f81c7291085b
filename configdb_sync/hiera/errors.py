"""Errors for unreadable documents. They give the line, key path and reason, but never a value (U19, U12)."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from configdb_sync.errors import DocumentError


@dataclass(eq=False)
class UnreadableDocumentError(DocumentError):
    """A document cannot be parsed. ``line`` is 1-based, or None if the problem is not on a specific line."""

    line: int | None = None
    reason: str = ""


def build_document_error(
    reason: str, *, line: int | None = None, path: Iterable[object] = (), hint: str | None = None
) -> UnreadableDocumentError:
    """Build an error for a problem at the given line and key path."""
    key = format_error_path(path)
    message = f"{reason}, at key {key}" if key else reason
    return UnreadableDocumentError(
        message if line is None else f"line {line}: {message}", hint=hint, line=line, reason=message
    )


def format_error_path(path: Iterable[object]) -> str:
    """Format keys and list indexes as a short printable string, such as ``nodes.0.fqdn``."""
    return escape_and_truncate(".".join(str(segment) for segment in path), 200)


def escape_and_truncate(text: str, limit: int = 80) -> str:
    """Escape the unprintable characters in ``text`` and truncate it to ``limit`` characters."""
    escaped_text = text if text.isprintable() else text.encode("unicode_escape", "replace").decode("ascii")
    return escaped_text if len(escaped_text) <= limit else escaped_text[: limit - 3] + "..."
