"""Convert Ruby values to JSON and back.

JSON has no Symbols, integer keys, dates or times (``docs/design/files.md``). They are stored as strings
(``RubyScalar.text``), and separate *type marks* record which strings originally had which type. A type mark has one of
these forms:

* ``"symbol"``, ``"date"`` or ``"time"``: the value has that type.
* ``{"keys": KIND}`` or ``{"keys": {key: KIND}}``: the type of all keys of a mapping, or of the listed keys. ``KIND`` is
  one of the types above, or ``"integer"``. An additional ``"values": {key: MARKS}`` entry contains the type marks of
  the mapping's values.
* ``{"each": MARKS}`` or ``{"items": {"0": MARKS}}``: the marks of all items of a list, or of the items at some indexes.

When a file is written, each key and each unchanged value gets the type that it has on the node. If all existing keys of
a mapping have the same type, a new key gets that type too. A new or changed value is never converted, because Hiera
before version 5 returns nil for a Symbol, a date or a time.

A string is converted only if it is in the canonical form for the type: ``:x`` becomes a Symbol, but ``07`` and
``2016-1-1`` remain strings. This ensures that reading the file again yields exactly the string stored in ConfigDB.
"""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from configdb_sync.basics.common.jsonvalues import Json, dumps_canonical
from configdb_sync.basics.hiera.builder import Value
from configdb_sync.basics.hiera.scalars import MAX_DIGITS, RubyScalar, ScalarError, resolve

type Marks = Any
"""A record of the Ruby-only types in a value, or None if it has none. The module docstring describes the format."""

_INTEGER = re.compile(rf"0|-?[1-9][0-9]{{0,{MAX_DIGITS - 1}}}")


class KeyCollisionError(ValueError):
    """Two keys of one mapping have the same JSON text (``1`` and ``"1"``)."""


def to_json(value: Value) -> tuple[Json, Marks]:
    """Convert a Ruby value to JSON, and return it with its type marks (a record of the original Ruby types).

    Raises ``KeyCollisionError`` if two keys of a mapping would be identical in JSON.
    """
    if isinstance(value, RubyScalar):
        return value.text, value.kind
    if isinstance(value, dict):
        return _mapping_to_json(value)
    if isinstance(value, list):
        pairs = [to_json(item) for item in value]
        return [item for item, _ in pairs], _combine_item_marks([marks for _, marks in pairs])
    return value, None


def key_to_json(key: str | RubyScalar) -> tuple[str, str | None]:
    """Return a mapping key as a string, with the name of its Ruby type (None if the key already is a string)."""
    return (key.text, key.kind) if isinstance(key, RubyScalar) else (key, None)


def restore_types(value: Json, marks: Marks) -> Value:
    """Convert a JSON value back to the Ruby types that ``to_json`` recorded in ``marks``.

    A value that cannot be converted is left unchanged. This happens, for example, if a date was overridden with a
    number.
    """
    if isinstance(marks, str):
        return _restore_scalar_type(value, marks) if isinstance(value, str) else value
    if not isinstance(marks, Mapping):
        return value
    if isinstance(value, dict):
        key_kinds, value_marks = marks.get("keys"), _mapping_or_empty(marks.get("values"))
        return {
            restore_key_type(key, _get_key_kind(key_kinds, key)): restore_types(child, value_marks.get(key))
            for key, child in value.items()
        }
    if isinstance(value, list):
        return [restore_types(item, _get_item_marks(marks, index)) for index, item in enumerate(value)]
    return value


def inherit_marks(value: Json, examples: Sequence[tuple[Json, Marks]]) -> Marks:
    """Return the marks for ``value``, taking those of each key from the first example that has the key.

    Hiera merges the same block from several files, and the integer ``7`` in one is not the string ``"7"`` in another.
    A string that differs from its example gets no mark.
    """
    if not any(marks for _, marks in examples):
        return None
    first_example, first_marks = examples[0]
    if isinstance(value, list) and isinstance(first_example, list):
        return _inherit_item_marks(value, first_example, _mapping_or_empty(first_marks))
    mappings = [(example, _mapping_or_empty(marks)) for example, marks in examples if isinstance(example, dict)]
    if not (isinstance(value, dict) and mappings):
        return first_marks if value == first_example else None
    key_kinds, value_marks = {}, {}
    for key, child in value.items():
        owners = [(example, marks) for example, marks in mappings if key in example]
        kinds = (_get_key_kind(marks.get("keys"), key) for _, marks in (*owners[:1], mappings[0]))
        key_kinds[key] = next(filter(None, kinds), None)
        children = [(example[key], _mapping_or_empty(marks.get("values")).get(key)) for example, marks in owners]
        value_marks[key] = inherit_marks(child, children)
    return {"keys": key_kinds, "values": value_marks}


def inherit_block_marks(block: Json, examples: Sequence[tuple[Json, Marks]]) -> dict[str, Marks]:
    """Like ``inherit_marks``, but for a top-level key, whose marks are those of its ``key`` and of its ``value``."""
    values = [(example, _mapping_or_empty(marks).get("value")) for example, marks in examples]
    return {**_mapping_or_empty(examples[0][1]), "value": inherit_marks(block, values)}


def _inherit_item_marks(items: list[Json], old_items: list[Json], marks: Mapping[str, Marks]) -> Marks:
    """Match the items by value, because they may have moved. A changed item resembles the one at its index most."""
    examples = [(item, _get_item_marks(marks, index)) for index, item in enumerate(old_items)]
    examples_by_text = {dumps_canonical(example[0]): example for example in examples}
    item_marks = []
    for index, item in enumerate(items):
        replaced = examples[index : index + 1]
        equal = None if replaced and replaced[0][0] == item else examples_by_text.get(dumps_canonical(item))
        item_marks.append(inherit_marks(item, [equal] if equal else [*replaced, *examples[:1]]))
    return _combine_item_marks(item_marks)


def _get_item_marks(marks: Mapping[str, Marks], index: int) -> Marks:
    return marks["each"] if "each" in marks else _mapping_or_empty(marks.get("items")).get(str(index))


def restore_key_type(key: str, kind: object) -> str | RubyScalar:
    """Convert a mapping key to the Ruby type ``kind``, if converting it back would produce the same string.

    For example, ``7`` can become an integer, but ``07`` remains a string.
    """
    scalar = _restore_scalar_type(key, kind) if isinstance(kind, str) else key
    return scalar if isinstance(scalar, RubyScalar) else key


def _mapping_or_empty(marks: object) -> Mapping[str, Marks]:
    return marks if isinstance(marks, Mapping) else {}


def _get_key_kind(key_kinds: object, key: str) -> object:
    return key_kinds.get(key) if isinstance(key_kinds, Mapping) else key_kinds


def _restore_scalar_type(text: str, kind: str) -> str | RubyScalar:
    """Convert a string to the Ruby type ``kind``, provided that the string is in canonical form for the type."""
    if kind == "symbol" and text.startswith(":"):
        return RubyScalar("symbol", text)
    if kind == "integer" and _INTEGER.fullmatch(text):
        return RubyScalar("integer", text)
    if kind in {"date", "time"}:
        with suppress(ScalarError):
            scalar = resolve(text)
            if isinstance(scalar, RubyScalar) and (scalar.kind, scalar.text) == (kind, text):
                return scalar
    return text


def _mapping_to_json(value: dict[Any, Value]) -> tuple[Json, Marks]:
    mapping: dict[str, Json] = {}
    key_kinds: dict[str, str] = {}
    value_marks: dict[str, Marks] = {}
    for key, child in value.items():
        text, kind = key_to_json(key)
        if text in mapping:
            raise KeyCollisionError(text)
        mapping[text], marks = to_json(child)
        if kind is not None:
            key_kinds[text] = kind
        if marks is not None:
            value_marks[text] = marks
    mapping_marks: dict[str, Marks] = {}
    if key_kinds:
        is_uniform = len(key_kinds) == len(mapping) and len(set(key_kinds.values())) == 1
        mapping_marks["keys"] = next(iter(key_kinds.values())) if is_uniform else key_kinds
    if value_marks:
        mapping_marks["values"] = value_marks
    return mapping, mapping_marks or None


def _combine_item_marks(item_marks: list[Marks]) -> Marks:
    if not any(marks is not None for marks in item_marks):
        return None
    if all(marks == item_marks[0] for marks in item_marks):
        return {"each": item_marks[0]}
    return {"items": {str(index): marks for index, marks in enumerate(item_marks) if marks is not None}}
