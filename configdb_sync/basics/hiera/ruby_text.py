"""Spell a value as Ruby does when Hiera inserts it into a string."""

import re
import unicodedata

from configdb_sync.basics.common.jsonvalues import Json

SYMBOL = re.compile(r":[A-Za-z_]\w*", re.ASCII)
"""Matches the strings that probably stand for Symbols. JSON cannot tell them from quoted text (see ``type_marks``)."""

_ESCAPES = {char: f"\\{name}" for char, name in zip('"\\#\a\b\t\n\v\f\r\x1b', '"\\#abtnvfre', strict=True)}
_SPECIAL = re.compile(r'["\\]|#(?=[{$@])|[^ -~]')


def to_string(value: Json) -> str:
    """Return the result of Ruby's ``to_s``."""
    return "" if value is None else value if isinstance(value, str) else _inspect(value)


def _inspect(value: Json) -> str:
    """Return the result of ``inspect``, as it was before Ruby 3.4."""
    match value:
        case str():
            return value if SYMBOL.fullmatch(value) else f'"{_SPECIAL.sub(_escape, value)}"'
        case list():
            return "[" + ", ".join(map(_inspect, value)) + "]"
        case dict():
            return "{" + ", ".join(f"{_inspect(key)}=>{_inspect(item)}" for key, item in value.items()) + "}"
        case float() if "." not in repr(value):
            return repr(value).replace("e", ".0e")
    return "nil" if value is None else repr(value).lower()


def _escape(match: re.Match[str]) -> str:
    char = match[0]
    if char in _ESCAPES or unicodedata.category(char) not in {"Cc", "Cn", "Zl", "Zp"}:
        return _ESCAPES.get(char, char)
    return f"\\u{ord(char):04X}" if ord(char) <= 0xFFFF else f"\\u{{{ord(char):X}}}"
