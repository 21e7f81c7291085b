"""The subset of Ruby's Marshal format 4.8 that MCollective messages use.

``nil``, booleans, Integer, Array and Hash map to None, bool, int, list and dict. A String is read as bytes, whatever
its encoding, because a command's output need not be text. A Hash key that is a String or a Symbol is read as str.

Parsing is strict and safe for untrusted input. Unsupported types, missing bytes and trailing bytes raise
``MarshalError``. The limits on depth, length and number of values are checked before anything is allocated.

Marshal can represent a repeated object as a *link* to its first occurrence. The parser counts the object's values again
for each link, so that links cannot be used to evade the limit on values. The serializer writes a repeated object in
full each time. Apart from that, it produces the same bytes as Ruby.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from configdb_sync.errors import ConfigDBSyncError

type RubyValue = Any
"""None, bool, int, bytes, Symbol, or a list or dict of these.

``dumps`` also accepts tuples. It writes str as a UTF-8 String, and bytes as a binary String.
"""


class MarshalError(ConfigDBSyncError):
    """The data is outside the supported subset of Marshal, or a value cannot be serialized."""


@dataclass(frozen=True)
class Symbol:
    """A Ruby Symbol."""

    name: str


VERSION = b"\x04\x08"
_MAX_INTEGER_BYTES = 1024
_SINGLETONS = {"0": None, "T": True, "F": False}


@dataclass(frozen=True)
class MarshalLimits:
    """The maximum nesting depth and number of values that ``loads`` accepts."""

    depth: int = 64
    values: int = 100_000


DEFAULT_LIMITS = MarshalLimits()


def loads(raw: bytes, limits: MarshalLimits = DEFAULT_LIMITS) -> RubyValue:
    """Parse a complete Marshal dump. Raises ``MarshalError`` for any invalid input."""
    if not raw.startswith(VERSION):
        raise MarshalError(f"the data ({len(raw)} bytes) does not start with the Marshal 4.8 header")
    reader = _MarshalReader(raw, limits)
    value = reader.read_value(0)
    if reader.remaining_bytes:
        raise MarshalError(f"{reader.remaining_bytes} bytes are left over after the value")
    return value


@dataclass
class _LinkedObject:
    """An object that a link may refer to. ``value_count`` includes nested values, and is 0 during parsing."""

    value: RubyValue = None
    value_count: int = 0


class _MarshalReader:
    def __init__(self, raw: bytes, limits: MarshalLimits) -> None:
        self._raw = raw
        self._offset = len(VERSION)
        self._limits = limits
        self._value_count = 0
        self._objects: list[_LinkedObject] = []
        self._symbols: list[Symbol] = []

    @property
    def remaining_bytes(self) -> int:
        return len(self._raw) - self._offset

    def read_value(self, depth: int) -> RubyValue:
        self._add_to_value_count(1)
        if depth > self._limits.depth:
            raise MarshalError(f"nested more than {self._limits.depth} levels deep")
        value: RubyValue
        match type_code := chr(self._read_byte()):
            case "0" | "T" | "F":
                value = _SINGLETONS[type_code]
            case "i":
                value = self._read_long()
            case ":":
                value = self._read_symbol()
            case ";":
                value = self._read_symbol_link()
            case "I":
                value = self._read_value_with_encoding(depth)
            case "@":
                value = self._read_object_link()
            case '"' | "l" | "[" | "{":
                linked_object = _LinkedObject()
                self._objects.append(linked_object)
                initial_count = self._value_count
                value = linked_object.value = self._read_object(type_code, depth)
                linked_object.value_count = 1 + self._value_count - initial_count
            case _:
                raise MarshalError(f"type 0x{ord(type_code):02x} at byte {self._offset - 1} is not supported")
        return value

    def _read_object(self, type_code: str, depth: int) -> RubyValue:
        if type_code == '"':
            return self._read_byte_string()
        if type_code == "l":
            return self._read_bignum()
        if type_code == "[":
            return [self.read_value(depth + 1) for _ in range(self._read_entry_count(min_entry_bytes=1))]
        return self._read_hash(depth)

    def _read_hash(self, depth: int) -> dict[str | int, RubyValue]:
        mapping = {}
        for _ in range(self._read_entry_count(min_entry_bytes=2)):
            key = self.read_value(depth + 1)
            if isinstance(key, Symbol):
                key = key.name
            elif isinstance(key, bytes):
                key = key.decode("utf-8", "backslashreplace")
            elif type(key) is not int:
                raise MarshalError("a Hash key is not a String, a Symbol or an Integer")
            if key in mapping:
                raise MarshalError("a Hash has a duplicate key")
            mapping[key] = self.read_value(depth + 1)
        return mapping

    def _read_value_with_encoding(self, depth: int) -> RubyValue:
        """Read a String or Symbol, and skip its encoding, which follows as its only instance variable."""
        if not self._raw.startswith((b'"', b":"), self._offset):
            raise MarshalError(f"the value at byte {self._offset} has instance variables, which are not supported")
        value = self.read_value(depth)
        # Ruby writes E=true for UTF-8, E=false for US-ASCII, and encoding=NAME for all others.
        if self._read_long() != 1 or self.read_value(depth + 1) not in (Symbol("E"), Symbol("encoding")):
            raise MarshalError("a String has an instance variable other than its encoding")
        self.read_value(depth + 1)
        return value

    def _read_symbol(self) -> Symbol:
        content = self._read_byte_string()
        try:
            self._symbols.append(Symbol(content.decode("utf-8")))
        except UnicodeDecodeError:
            raise MarshalError(f"a Symbol of {len(content)} bytes is not valid UTF-8") from None
        return self._symbols[-1]

    def _read_symbol_link(self) -> Symbol:
        index = self._read_long()
        if not 0 <= index < len(self._symbols):
            raise MarshalError(f"a link refers to symbol {index}, but there are only {len(self._symbols)}")
        return self._symbols[index]

    def _read_object_link(self) -> RubyValue:
        index = self._read_long()
        if not 0 <= index < len(self._objects):
            raise MarshalError(f"a link refers to object {index}, but there are only {len(self._objects)}")
        linked_object = self._objects[index]
        if not linked_object.value_count:
            raise MarshalError("an object contains itself")
        self._add_to_value_count(linked_object.value_count)
        return linked_object.value

    def _add_to_value_count(self, count: int) -> None:
        self._value_count += count
        if self._value_count > self._limits.values:
            raise MarshalError(f"the data contains more than {self._limits.values} values")

    def _read_exactly(self, byte_count: int) -> bytes:
        if not 0 <= byte_count <= self.remaining_bytes:
            raise MarshalError(
                f"expected {byte_count} bytes at offset {self._offset}, but only {self.remaining_bytes} remain"
            )
        self._offset += byte_count
        return self._raw[self._offset - byte_count : self._offset]

    def _read_byte(self) -> int:
        return self._read_exactly(1)[0]

    def _read_byte_string(self) -> bytes:
        return self._read_exactly(self._read_long())

    def _read_entry_count(self, min_entry_bytes: int) -> int:
        """Read a collection's length, and check that the remaining data can hold that many entries."""
        count = self._read_long()
        if not 0 <= count * min_entry_bytes <= self.remaining_bytes:
            raise MarshalError(f"{count} entries do not fit in the remaining {self.remaining_bytes} bytes")
        return count

    def _read_long(self) -> int:
        """Read a variable-length integer.

        If the first byte is between -4 and 4, it specifies the sign and the number of bytes that follow. Otherwise, it
        encodes a small integer directly: a positive value plus 5, or a negative value minus 5.
        """
        first_byte = int.from_bytes(self._read_exactly(1), signed=True)
        if abs(first_byte) > 4:
            return first_byte - 5 if first_byte > 0 else first_byte + 5
        value = int.from_bytes(self._read_exactly(abs(first_byte)), "little")
        return value if first_byte >= 0 else value - (1 << 8 * -first_byte)

    def _read_bignum(self) -> int:
        sign = chr(self._read_byte())
        if sign not in "+-":
            raise MarshalError("an Integer has no sign")
        word_count = self._read_long()
        if not 0 <= word_count * 2 <= _MAX_INTEGER_BYTES:
            raise MarshalError(f"an Integer of {word_count * 2} bytes exceeds the limit of {_MAX_INTEGER_BYTES}")
        value = int.from_bytes(self._read_exactly(word_count * 2), "little")
        return -value if sign == "-" else value


_FIXNUM_LIMIT = 1 << 30


def dumps(value: RubyValue) -> bytes:
    """Serialize a ``RubyValue``. Raises ``MarshalError`` for unsupported types and invalid Unicode."""
    return VERSION + _encode_value(value, {})


def _encode_value(value: RubyValue, symbols: dict[str, int]) -> bytes:
    """Encode a value. ``symbols`` numbers the symbols encoded so far, because a repeated symbol becomes a link."""
    match value:
        case None:
            encoded = b"0"
        case bool():
            encoded = b"T" if value else b"F"
        case int():
            encoded = _encode_integer(value)
        case str():
            encoded = _add_encoding(b'"' + _prepend_length(_encode_utf8(value)), symbols)
        case bytes():
            encoded = b'"' + _prepend_length(value)
        case Symbol():
            encoded = _encode_symbol(value.name, symbols)
        case list() | tuple():
            elements = (_encode_value(element, symbols) for element in value)
            encoded = b"[" + _encode_long(len(value)) + b"".join(elements)
        case Mapping():
            elements = (_encode_value(element, symbols) for entry in value.items() for element in entry)
            encoded = b"{" + _encode_long(len(value)) + b"".join(elements)
        case _:
            raise MarshalError(f"cannot serialize a value of type {type(value).__name__}")
    return encoded


def _encode_integer(value: int) -> bytes:
    if -_FIXNUM_LIMIT <= value < _FIXNUM_LIMIT:
        return b"i" + _encode_long(value)
    word_count = (abs(value).bit_length() + 15) // 16
    return (b"l-" if value < 0 else b"l+") + _encode_long(word_count) + abs(value).to_bytes(word_count * 2, "little")


def _encode_symbol(name: str, symbols: dict[str, int]) -> bytes:
    if name in symbols:
        return b";" + _encode_long(symbols[name])
    symbols[name] = len(symbols)
    encoded = b":" + _prepend_length(_encode_utf8(name))
    return encoded if name.isascii() else _add_encoding(encoded, symbols)


def _add_encoding(encoded: bytes, symbols: dict[str, int]) -> bytes:
    """Mark a String or a Symbol as UTF-8, by giving it the instance variable ``E=true``."""
    return b"I" + encoded + _encode_long(1) + _encode_symbol("E", symbols) + b"T"


def _prepend_length(content: bytes) -> bytes:
    return _encode_long(len(content)) + content


def _encode_utf8(text: str) -> bytes:
    try:
        return text.encode("utf-8")
    except UnicodeEncodeError:
        raise MarshalError("cannot serialize text with a lone surrogate; pass bytes instead") from None


def _encode_long(value: int) -> bytes:
    """Encode an integer of at most 31 bits in Marshal's variable-length format.

    A value from -123 to 122 is stored in one byte, with 5 added if it is positive and subtracted if it is negative.
    Any other value is prefixed with its signed byte count.
    """
    if value == 0:
        return b"\0"
    if 0 < value < 123:
        return bytes([value + 5])
    if -124 < value < 0:
        return (value - 5).to_bytes(1, signed=True)
    for byte_count in range(1, 5):
        if -(1 << 8 * byte_count) <= value < 1 << 8 * byte_count:
            signed_byte_count = byte_count if value > 0 else -byte_count
            twos_complement = value & ((1 << 8 * byte_count) - 1)
            return signed_byte_count.to_bytes(1, signed=True) + twos_complement.to_bytes(byte_count, "little")
    raise MarshalError(f"the length {value} is too large to serialize")
