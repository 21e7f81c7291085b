"""Serialize values as YAML that every version of Psych, Ruby's YAML library, reads back unchanged.

By default, strings are double-quoted on one line, and other scalars are unquoted. Tests against Ruby show that no other
style preserves every type and string. Unprintable characters are escaped, because a raw U+2028 or U+0085 would be
folded into a space. A caller can ask for another style, which is used only for the strings that are safe in that style.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from configdb_sync.basics.common.jsonvalues import dumps
from configdb_sync.basics.hiera.builder import Value
from configdb_sync.basics.hiera.scalars import RubyScalar, resolve

_PLAIN_KEY = re.compile(r"_*[A-Za-z][A-Za-z0-9_./-]*")  # Ruby 1.9 reads a plain _1 as an integer.
_PLAIN_SYMBOL = re.compile(r":[A-Za-z_][A-Za-z0-9_]*[?!]?")
# Versions of Psych and PyYAML disagree about numbers and times, so a plain string must not even resemble one.
_PLAIN_STRING_START = re.compile(
    r"""
    _*[A-Za-z/]
    | [0-9]+\.[0-9]+\.[0-9]  # an IP address or a version
    | (?!0[BDOXbdox]|.*:)[0-9][0-9Ee.-]*[A-DF-Za-df-z]  # a size, a UUID or a password
    """,
    re.VERBOSE,
)
_PLAIN_STRING_END = re.compile(r": | #|[: ]$")
_SPECIAL_CHARACTER = re.compile(r"[^ !#-\[\]-~]")
_MAX_SIMPLE_KEY_LENGTH = 900  # libyaml looks for the colon within 1024 characters.
_ESCAPES = {"\\": "\\\\", '"': '\\"', "\n": "\\n", "\t": "\\t", "\r": "\\r"}


@dataclass(frozen=True, slots=True)
class YamlStyle:
    """The formatting conventions of a YAML file.

    Attributes:
        indent: The number of spaces by which a nested mapping is indented.
        dash_offset: The number of spaces by which a list's dashes are indented, relative to the parent key.
        newline: The line ending.
    """

    indent: int = 2
    dash_offset: int = 0
    newline: str = "\n"


def dump_block(key: str | RubyScalar, value: Value, style: YamlStyle, column: int = 0) -> str:
    """Return the YAML lines of a key and its value, indented to ``column``, without the final newline."""
    return style.newline.join(" " * column + line for line in _iter_key_value_lines(key, value, style))


def dump_nested(value: Value, style: YamlStyle, column: int) -> str:
    """Return the lines of a non-empty mapping or list whose key is at ``column``, without the final newline."""
    _, _, lines = dump_block("key", value, style, column).partition(style.newline)
    return lines


def dump_item(value: Value, style: YamlStyle, column: int, quote: str = '"') -> str:
    """Return the lines of a list item whose dash is at ``column``. See ``dump_leaf`` for ``quote``."""
    lines = [f"- {dump_leaf(value, quote)}"] if isinstance(value, str) else _iter_list_lines([value], style)
    return style.newline.join(" " * column + line for line in lines)


def dump_flow(value: Value) -> str:
    """Return a value's YAML text on one line, in flow style."""
    if isinstance(value, dict):
        keys = (dump_flow(key) if isinstance(key, RubyScalar) else _dump_key(key) for key in value)
        entries = (f"{key}: {dump_flow(child)}" for key, child in zip(keys, value.values(), strict=True))
        return "{" + ", ".join(entries) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(dump_flow, value)) + "]"
    if isinstance(value, RubyScalar) and ":" in value.text:
        # In flow style, the nodes' libyaml rejects an unquoted colon. The tag makes Ruby resolve the text as if plain.
        is_symbol = value.kind == "symbol"
        return f"!ruby/symbol {_quote(value.text[1:])}" if is_symbol else f"!!timestamp {_quote(value.text)}"
    return dump_leaf(value)


def dump_leaf(value: Value, quote: str = '"') -> str:
    """Return the YAML text of a scalar or an empty collection.

    ``quote`` is the preferred quote character for a string, or "" for none. Double quotes are the fallback:

    >>> print(dump_leaf("ovs", ""), dump_leaf("1.2", ""), dump_leaf("1.2", "'"))
    ovs "1.2" '1.2'
    """
    if isinstance(value, str):
        if quote == "'" and value.isprintable():
            return "'" + value.replace("'", "''") + "'"
        return value if not quote and _is_safe_without_quotes(value) else _quote(value)
    if isinstance(value, RubyScalar):
        return _dump_ruby_scalar(value)
    if isinstance(value, float):
        return _dump_float(value)
    return dumps(value)  # YAML spells null, booleans, integers and empty collections as JSON does.


def dump_literal(value: Value, column: int) -> list[str] | None:
    """Return the header (``|``) and the lines of a literal block scalar, or None if ``value`` needs another style."""
    if not isinstance(value, str):
        return None
    content = value.removesuffix("\n")
    # With whitespace at either end, the value would depend on the lines around the scalar.
    if not content or content != content.strip() or not content.replace("\n", "").isprintable():
        return None
    return ["|-" if content == value else "|", *(line and " " * column + line for line in content.split("\n"))]


def _iter_key_value_lines(key: str | RubyScalar, value: Value, style: YamlStyle) -> Iterator[str]:
    key_text = _dump_key(key)
    if len(key_text) > _MAX_SIMPLE_KEY_LENGTH:
        yield f"? {key_text}"
        key_text = ""
    if isinstance(value, dict) and value:
        yield f"{key_text}:"
        for child_key, child_value in value.items():
            for line in _iter_key_value_lines(child_key, child_value, style):
                yield " " * style.indent + line
    elif isinstance(value, list) and value:
        yield f"{key_text}:"
        for line in _iter_list_lines(value, style):
            yield " " * style.dash_offset + line
    else:
        yield f"{key_text}: {dump_leaf(value)}"


def _iter_list_lines(items: list[Value], style: YamlStyle) -> Iterator[str]:
    for item in items:
        prefix = "- "
        for line in _iter_item_lines(item, style):
            yield prefix + line
            prefix = "  "


def _iter_item_lines(item: Value, style: YamlStyle) -> Iterator[str]:
    if isinstance(item, dict) and item:
        for key, value in item.items():
            yield from _iter_key_value_lines(key, value, style)
    elif isinstance(item, list) and item:
        yield from _iter_list_lines(item, style)
    else:
        yield dump_leaf(item)


def _is_safe_without_quotes(text: str) -> bool:
    if not text.isprintable() or not _PLAIN_STRING_START.match(text) or _PLAIN_STRING_END.search(text):
        return False
    return resolve(text) == text


def _dump_key(key: str | RubyScalar) -> str:
    if isinstance(key, RubyScalar):
        return _dump_ruby_scalar(key)
    if key == "<<":
        return '!!str "<<"'  # Without the tag, Ruby treats even the quoted string as a merge key.
    if _PLAIN_KEY.fullmatch(key) and resolve(key) == key:
        return key
    return _quote(key)


def _dump_ruby_scalar(value: RubyScalar) -> str:
    if value.kind == "symbol" and not _PLAIN_SYMBOL.fullmatch(value.text):
        return f"!ruby/symbol {_quote(value.text[1:])}"
    return value.text


def _dump_float(value: float) -> str:
    text = repr(value)
    mantissa, separator, power_of_ten = text.partition("e")
    # Ruby reads 1e+16 as a string; a float needs a decimal point.
    return text if not separator or "." in mantissa else f"{mantissa}.0e{power_of_ten}"


def _quote(text: str) -> str:
    return '"' + _SPECIAL_CHARACTER.sub(lambda match: _escape(match[0]), text) + '"'


def _escape(character: str) -> str:
    escape_sequence = _ESCAPES.get(character)
    if escape_sequence:
        return escape_sequence
    if character.isprintable():
        return character
    code_point = ord(character)
    if code_point <= 0xFF:
        return f"\\x{code_point:02X}"
    return f"\\u{code_point:04X}" if code_point <= 0xFFFF else f"\\U{code_point:08X}"
