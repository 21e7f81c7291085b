"""Filter and paginate the lists of the status views."""

import json
from collections.abc import Callable, Iterable, Sequence

from configdb_sync.operations.status.urls import build_environment_url
from configdb_sync.tenants.parameters import Query
from configdb_sync.tenants.queries import Page, build_page
from configdb_sync.tenants.urls import build_next_url


def any_field_contains(fields: Iterable[str | None], text: str | None) -> bool:
    """Return whether a field contains ``text``, ignoring case. Without a text, everything matches."""
    return not text or any(text.casefold() in field.casefold() for field in fields if field)


def format_marker(fields: Sequence[object]) -> str:
    """Combine the fields that identify a list item into a pagination marker."""
    return json.dumps(fields, separators=(",", ":"))


def paginate[T](items: Sequence[T], marker: str | None, limit: int, get_marker: Callable[[T], str]) -> Page[T]:
    """Return the page that follows the item identified by ``marker``, or the first page if there is no such item."""
    markers = [] if marker is None else [get_marker(item) for item in items]
    start = markers.index(marker) + 1 if marker in markers else 0
    return build_page(items[start:], limit, get_marker)


def build_next_page_url(environment_id: int, path: str, query: Query, marker: str | None) -> str | None:
    """Return the URL of the page after ``marker`` with the same parameters, or None if there is no such page.

    ``path`` is relative to the environment's URL.
    """
    parameters = {name: value for name, value in query.to_parameters().items() if name != "marker"}
    return build_next_url(f"{build_environment_url(environment_id)}/{path}", marker, **parameters)
