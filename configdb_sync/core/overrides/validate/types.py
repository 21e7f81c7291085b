"""Convert a new value to the type of the value that it replaces. This module performs no I/O."""

import re
from collections.abc import Sequence

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent, dumps
from configdb_sync.basics.common.masking import is_secret_path
from configdb_sync.basics.common.secret_patterns import may_be_secret
from configdb_sync.basics.hiera.keys import KeyPath, format_key, get_option_title
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.validate.values import TypeMismatchError, parse_scalar

TYPE_NAMES = {bool: "boolean", int: "number", float: "number", str: "string", list: "list", dict: "mapping"}
_UNDEF = ":undef"
"""The Ruby Symbol that Puppet 3 writes for an undefined value, and that Hiera returns as nil."""
_PLAIN_ITEMS = re.compile(r"[\w./][\w.:/-]*(, *[\w./][\w.:/-]*)*")


def convert_value(key: KeyPath, value: Json, replaced_values: Sequence[JsonOrAbsent], spelling: Json = None) -> Json:
    """Convert ``value`` to the type of the values that it replaces, at any depth. Null is compatible with every type.

    See ``Proposal`` for ``spelling``. Raises ``TypeMismatchError`` if there is no unambiguous conversion.
    """
    old_values = [old for old in replaced_values if old is not ABSENT and old not in (None, _UNDEF)]
    if any(isinstance(old_value, bool | int | float) for old_value in old_values):
        # If only some nodes have `"true"`, it stands for the boolean that the others have.
        old_values = [parse_scalar(old) if isinstance(old, str) else old for old in old_values]
    type_names = {TYPE_NAMES[type(old_value)] for old_value in old_values}
    # Service options are written as text, so a string such as `0770` or `on` may replace a number or a boolean.
    is_option_text = isinstance(value, str) and get_option_title(key) and type_names <= {"number", "boolean"}
    if value is None or not type_names or is_option_text:
        return value
    if isinstance(value, str) and TYPE_NAMES[type(scalar := parse_scalar(value))] in type_names:
        value = scalar
    if isinstance(value, float) and all(map(_is_integer, old_values)):
        value, spelling = _convert_to_integer(key, value, type_names), None
    if type_names == {"string"} and isinstance(value, (bool, int, float)):
        return spelling if isinstance(spelling, str) else _format_scalar(key, value, old_values)
    if TYPE_NAMES[type(value)] not in type_names:
        expected_type = " or ".join(sorted(type_names))
        raise TypeMismatchError(
            f"{format_key(key)} is a {expected_type}, but the new value is a {TYPE_NAMES[type(value)]}",
            hint=explain_type(key, expected_type, value, spelling),
        )
    if isinstance(value, list):
        return _convert_items(key, value, old_values, spelling)
    if isinstance(value, dict):
        return {
            name: convert_value(
                (*key, name), child, [get_value(old, (name,)) for old in old_values], get_value(spelling, (name,))
            )
            for name, child in value.items()
        }
    return value


def _is_integer(value: Json) -> bool:
    """Return whether a value is an integer. Fuel writes many of them as strings."""
    return type(parse_scalar(value) if isinstance(value, str) else value) is int


def _format_scalar(key: KeyPath, value: float, old_values: Sequence[str]) -> str:
    """Return the text of a number or boolean whose spelling is lost, unless the spelling matters, as in ``1.10``."""
    has_zeros = any(isinstance(number := parse_scalar(old), float) and dumps(number) != old for old in old_values)
    if type(value) is not int and (has_zeros or is_secret_path(key)):
        raise TypeMismatchError(
            f"{format_key(key)} is a string, and the spelling of the new {TYPE_NAMES[type(value)]} is unknown",
            hint="pass it as a quoted string",
        )
    return dumps(value)


def _convert_to_integer(key: KeyPath, value: float, type_names: set[str]) -> int:
    """Templates turn 40 into 40.0, which oslo.config and Puppet's validators reject."""
    if not value.is_integer():
        hint = "pass the fraction as a quoted string" if type_names == {"string"} else "use `change_type`"
        raise TypeMismatchError(
            f"{format_key(key)} is an integer, but the new value is a fraction", hint=f"pass an integer, or {hint}"
        )
    return int(value)


def _convert_items(key: KeyPath, items: list[Json], old_values: Sequence[Json], spelling: Json) -> list[Json]:
    """Convert each item to the type that the items of the replaced lists have."""
    old_items = _select_samples([item for old_value in old_values if isinstance(old_value, list) for item in old_value])
    spellings = spelling if isinstance(spelling, list) else [None] * len(items)
    try:
        return [convert_value(key, item, old_items, text) for item, text in zip(items, spellings, strict=True)]
    except TypeMismatchError:
        raise TypeMismatchError(
            f"an item of {format_key(key)} has another type than the items that it replaces",
            hint="pass items of the same type, or use `change_type`",
        ) from None


def _select_samples(items: Sequence[Json]) -> list[Json]:
    """Return one item of each shape, so that the cost does not grow with the product of two lists' lengths."""
    return list({_describe_shape(item): item for item in items}.values())


def _describe_shape(value: Json) -> object:
    if isinstance(value, dict):
        return frozenset((name, _describe_shape(child)) for name, child in value.items())
    if isinstance(value, list):
        return list, frozenset(map(_describe_shape, value))
    return type(value), _is_integer(value)


def explain_type(key: KeyPath, type_name: str, value: Json, spelling: Json) -> str:
    """Return a hint on how to write a value of the expected type.

    The hint shows the command line's syntax, and quotes the value, only if the value was typed as text.
    """
    key_text, is_typed = format_key(key), spelling is not None and spelling is not ABSENT
    if is_typed and type_name == "list":
        is_repeatable = isinstance(spelling, str) and _PLAIN_ITEMS.fullmatch(spelling) and not may_be_secret(spelling)
        items = spelling.replace(",", " ").split() if is_repeatable else ("a", "b")
        hint = f"write a list in brackets: {key_text}='[{', '.join(items)}]'"
        # If a string was given, the user almost certainly forgot the brackets. Do not suggest changing the type, which
        # would break the tasks that read the key.
        return hint if isinstance(value, str) else f"{hint}, or use `change_type`"
    if is_typed and type_name == "string" and isinstance(value, list):
        # Fuel keeps some lists in one string.
        return (
            f"write the items without brackets, as in {key_text}=a,b; to replace the string with a real list, keep the"
            " brackets and use `change_type`"
        )
    if is_typed and type_name == "mapping":
        return (
            f"set a nested key, as in {key_text}.NAME=VALUE, or pass a mapping, as in {key_text}='{{NAME: VALUE}}';"
            " for another type, use `change_type`"
        )
    if isinstance(value, str) and type_name in {"list", "mapping"}:
        return f"pass a {type_name}; to read one from a file, use an overrides file"
    advice = {"boolean": "true or false", "number": "a decimal number without leading zeros"}
    return f"pass {advice.get(type_name, f'a {type_name}')}, or use `change_type`"
