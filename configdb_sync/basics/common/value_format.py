"""Format JSON values and their differences as short, single-line strings with secrets masked.

The strings are for display only and cannot be parsed back. Values are masked before they are shortened, so an excerpt
never contains part of a secret.
"""

import itertools
import json
from collections.abc import Sequence

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.wording import sanitize_line

MAX_VALUE_LENGTH = 100
_ELLIPSIS = "…"


def format_masked_value(
    path: Sequence[str], value: JsonOrAbsent, masker: Masker, max_length: int = MAX_VALUE_LENGTH
) -> str | None:
    """Format a value as masked, truncated JSON, or return None for ``ABSENT``. A mapping is shown as ``{3 keys}``."""
    if value is ABSENT:
        return None
    if isinstance(value, dict) and value:
        return f"{{{len(value)} {'key' if len(value) == 1 else 'keys'}}}"
    if not isinstance(value, list):
        text = _to_masked_json(path, value, masker)
    elif value and masker.is_secret(path):
        text = masker.format_placeholder(value)
    else:
        text = f"[{_format_first_items(path, value, masker, max_length)}]"
    return _shorten(text, max_length)


def format_difference(
    path: Sequence[str], before: JsonOrAbsent, after: JsonOrAbsent, masker: Masker, max_length: int = MAX_VALUE_LENGTH
) -> tuple[str | None, str | None]:
    """Format a key's old and new values, shortening them so that the first difference remains visible.

    Short values are formatted with ``format_masked_value``. If two long strings or lists have a common prefix, the
    prefix is replaced with an ellipsis: ``…node-7", "node-8"]``.
    """
    before_text = format_masked_value(path, before, masker, max_length)
    after_text = format_masked_value(path, after, masker, max_length)
    if before_text is None or after_text is None or _ELLIPSIS not in {before_text[-1], after_text[-1]}:
        return before_text, after_text
    if _find_first_difference(before_text, after_text) <= max_length // 2 or is_json_equal(before, after):
        return before_text, after_text

    if isinstance(before, list) and isinstance(after, list):
        # Skip the equal items without masking them: a list may have an entry for every node.
        difference_index = _find_first_difference(before, after)
        before_text = _format_items_around(path, before, difference_index, masker, max_length)
        after_text = _format_items_around(path, after, difference_index, masker, max_length)
    else:
        before_text, after_text = _to_masked_json(path, before, masker), _to_masked_json(path, after, masker)
    context_length = max_length // 4
    excerpt_start = _find_first_difference(before_text, after_text) - context_length
    if excerpt_start > 0:
        before_text, after_text = _ELLIPSIS + before_text[excerpt_start:], _ELLIPSIS + after_text[excerpt_start:]
    return _shorten(before_text, max_length), _shorten(after_text, max_length)


def format_value(masked_value: JsonOrAbsent, max_length: int = MAX_VALUE_LENGTH) -> str:
    """Format an already masked value as JSON, truncated to ``max_length``."""
    return _shorten(_to_json_text(masked_value), max_length)


def format_distinct_values(masked_values: Sequence[JsonOrAbsent], max_length: int = MAX_VALUE_LENGTH) -> list[str]:
    """Format several masked values of the same key, shortening long values to the part in which they differ."""
    texts = [_to_json_text(value, sort_keys=True) for value in masked_values]
    # In sorted order, a text shares its longest prefix with one of its neighbors.
    prefix_lengths = dict.fromkeys(sorted(texts), 0)
    for first, second in itertools.pairwise(list(prefix_lengths)):
        prefix_lengths[second] = _find_first_difference(first, second)
        prefix_lengths[first] = max(prefix_lengths[first], prefix_lengths[second])

    def format_excerpt(text: str) -> str:
        if len(text) > max_length and prefix_lengths[text] > max_length // 2:
            text = _ELLIPSIS + text[prefix_lengths[text] - max_length // 4 :]
        return _shorten(text, max_length)

    return [format_excerpt(text) for text in texts]


def _to_json_text(value: JsonOrAbsent, *, sort_keys: bool = False) -> str:
    return "(absent)" if value is ABSENT else json.dumps(value, ensure_ascii=False, sort_keys=sort_keys)


def _find_first_difference(first: Sequence[Json], second: Sequence[Json]) -> int:
    """Return the length of the common prefix of two strings or lists."""
    for index, pair in enumerate(zip(first, second, strict=False)):
        if not is_json_equal(*pair):
            return index
    return min(len(first), len(second))


def _to_masked_json(path: Sequence[str], value: Json, masker: Masker, *, sort_keys: bool = False) -> str:
    return _to_json_text(masker.mask(path, value), sort_keys=sort_keys)


def _format_first_items(path: Sequence[str], items: list[Json], masker: Masker, max_length: int, start: int = 0) -> str:
    """Mask and join the list items from index ``start``, stopping once the result exceeds ``max_length``."""
    text = ""
    for index in range(start, len(items)):
        text += (", " if text else "") + _to_masked_json((*path, str(index)), items[index], masker)
        if len(text) > max_length:
            break
    return text


def _format_items_around(path: Sequence[str], items: list[Json], index: int, masker: Masker, max_length: int) -> str:
    """Format a masked excerpt of a list around the item at ``index``.

    The excerpt starts with the preceding item. Following items are included until their text exceeds ``max_length``.
    """
    start_index = max(index - 1, 0)
    # Keys are sorted so that a different key order is not mistaken for the difference.
    item_texts = [
        _to_masked_json((*path, str(position)), item, masker, sort_keys=True)
        for position, item in enumerate(items[start_index : index + 1], start_index)
    ]
    if following_text := _format_first_items(path, items, masker, max_length, index + 1):
        item_texts.append(following_text)
    return f"{_ELLIPSIS if start_index else '['}{', '.join(item_texts)}]"


def _shorten(text: str, max_length: int) -> str:
    if len(text) > max_length:
        text = text[: max_length - 1] + _ELLIPSIS
    return sanitize_line(text)
