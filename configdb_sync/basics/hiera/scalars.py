"""Determine the type and value of plain (unquoted) YAML scalars, as Ruby's Psych 4 library does.

Where PyYAML differs (``1,000``, ``1:30``, ``:name``, ``2016-1-1``, ``=``), this module follows Ruby. The tests compare
the results with Ruby's.
"""

import math
import re
from calendar import monthrange
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Literal

type RubyKind = Literal["symbol", "integer", "date", "time", "merge"]


@dataclass(frozen=True, slots=True)
class RubyScalar:
    """A Ruby value that JSON lacks: a Symbol, a date, a time, or an integer used as a mapping key.

    ``text`` is the JSON form: ``:name``, ``7``, ``2016-01-31`` or ``2016-01-31T10:00:00.5Z``. A time without ``Z`` or
    an offset is in the node's time zone. Two instances are equal if Ruby treats them as the same key.
    """

    kind: RubyKind
    text: str

    def __str__(self) -> str:
        return self.text


class ScalarError(ValueError):
    """Ruby cannot read a scalar, or JSON cannot represent it. The message does not include the scalar."""


MERGE = RubyScalar("merge", "<<")
"""A placeholder for the scalar ``<<``, which is either a merge key or a string, depending on its position."""


type Scalar = bool | int | float | str | RubyScalar | None

MAX_DIGITS = 4300
"""Python's default limit for converting integers to and from strings. Ruby and JSON have no such limit."""

_MAX_FLOAT_LENGTH = 60  # Ruby discards digits of longer floats in a nonstandard manner.
_INTEGER_LIMIT = 10**MAX_DIGITS

_BASE60 = re.compile(r"[-+]?[0-9][0-9_]*(?::[0-5]?[0-9]){1,2}")
_BASE60_FLOAT = re.compile(r"[-+]?[0-9][0-9_]*(?::[0-5]?[0-9]){1,2}\.[0-9_]*")
_FLOAT = re.compile(r"[-+]?(?:[0-9][0-9_,]*)?\.[0-9]*(?:[eE][-+][0-9]+)?")
_INTEGER = re.compile(
    r"[-+]?(?:(?P<two>0b[01_,]+)|(?P<eight>0[0-7_,]+)|(?P<ten>0|[1-9](?:[,_]?[0-9])*)|(?P<sixteen>0x[0-9a-fA-F_,]+))"
)
_SYMBOL_QUOTED = re.compile(r""":(["'])(.*)\1""")
_LEADING_INTEGER = re.compile(r"[-+]?[0-9]+(?:_[0-9]+)*")
_LEADING_FLOAT = re.compile(r"[-+]?[0-9]+(?:_[0-9]+)*(?:\.[0-9]+(?:_[0-9]+)*)?")
_TEXT_FLOAT = re.compile(r"[-+]?[0-9]+(?:_[0-9]+)*[eE][-+]?[0-9]+")
_FRACTION_DOT = re.compile(r"[,_]|\.(?=[eE]|$)")

# Ruby uses Unicode case folding, and its ^ and $ match at every line of a multiline scalar.
_NOT_A_KEYWORD = re.compile(r"^[^ytonf~]", re.MULTILINE | re.IGNORECASE)
_NULL = re.compile(r"^null$", re.MULTILINE | re.IGNORECASE)
_TRUE = re.compile(r"^(?:yes|true|on)$", re.MULTILINE | re.IGNORECASE)
_FALSE = re.compile(r"^(?:no|false|off|oﬀ)$", re.MULTILINE | re.IGNORECASE)
_MAX_KEYWORD_LENGTH = 5


def resolve(text: str) -> Scalar:
    """Return Ruby's value for a plain scalar.

    Raises ``ScalarError`` for NaN, infinities, numbers that are too long, and scalars on which Ruby itself fails.
    """
    if not text:
        return None
    if text[0] in "0123456789+-.:" and "\n" not in text:
        return _resolve_symbol_time_or_number(text)
    if text == "<<":
        return MERGE
    return _resolve_keyword(text) if len(text) <= _MAX_KEYWORD_LENGTH else text


def to_float(text: str) -> float:
    """Return Ruby's value for a scalar tagged ``!!float``. Raises ``ScalarError`` if it is not a number."""
    value = resolve(text)
    if isinstance(value, str) and _TEXT_FLOAT.fullmatch(value):
        return _parse_finite_float(value)
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise ScalarError("is tagged as a float but is not a number")
    try:
        return float(value)
    except OverflowError as error:
        raise ScalarError("is a number that JSON cannot represent") from error


def check_integer(value: int) -> int:
    """Return ``value``, or raise ``ScalarError`` if it has more than ``MAX_DIGITS`` digits."""
    if not -_INTEGER_LIMIT < value < _INTEGER_LIMIT:
        raise ScalarError(f"is an integer of more than {MAX_DIGITS} digits")
    return value


def _resolve_keyword(text: str) -> Scalar:
    """Convert a keyword such as ``yes`` or ``null`` to a boolean or None. Return other strings unchanged."""
    if _NOT_A_KEYWORD.search(text):
        return text
    if text == "~" or _NULL.search(text):
        return None
    if _TRUE.search(text):
        return True
    return False if _FALSE.search(text) else text


def _resolve_symbol_time_or_number(text: str) -> Scalar:
    if text[0] == ":":
        return _resolve_symbol(text)
    if match := TIME.fullmatch(text):
        return _parse_time(match) or text
    if DATE.fullmatch(text):
        return parse_date(text) or text
    return _resolve_number(text)


def _resolve_number(text: str) -> Scalar:
    if _BASE60.fullmatch(text):
        return check_integer(_parse_base60(_check_integer_length(text), int, _LEADING_INTEGER))
    if _BASE60_FLOAT.fullmatch(text):
        return _parse_base60(_check_float_length(text), float, _LEADING_FLOAT)
    if text in {".", "+.", "-."}:
        return text
    if _FLOAT.fullmatch(text):
        return _parse_finite_float(_FRACTION_DOT.sub("", text))
    if text.lower() in {".inf", "+.inf", "-.inf", ".nan"}:
        raise ScalarError("is a number that JSON cannot represent (infinity or NaN)")
    match = _INTEGER.fullmatch(text)
    return _parse_integer(text, match.lastgroup or "ten") if match else text


def _resolve_symbol(text: str) -> Scalar:
    if len(text) == 1:
        return text
    match = _SYMBOL_QUOTED.match(text)
    if match:
        return RubyScalar("symbol", ":" + match[2].removeprefix(":"))
    return RubyScalar("symbol", text)


def _check_integer_length(text: str) -> str:
    """Return ``text``, or raise ``ScalarError`` if it has too many digits."""
    if len(text.lstrip("+-")) > MAX_DIGITS:
        raise ScalarError(f"is an integer of more than {MAX_DIGITS} digits")
    return text


def _parse_integer(text: str, base_name: str) -> int:
    digits = _check_integer_length(text.replace(",", "").replace("_", ""))
    try:
        value = int(digits, {"two": 2, "eight": 8, "ten": 10, "sixteen": 16}[base_name])
    except ValueError as error:
        raise ScalarError("is a number without digits, which Ruby cannot read") from error
    return check_integer(value)


def _check_float_length(text: str) -> str:
    """Return ``text``, or raise ``ScalarError`` if it is too long for Ruby to read exactly."""
    if len(text) > _MAX_FLOAT_LENGTH:
        raise ScalarError("has too many digits for a float")
    return text


def _parse_finite_float(text: str) -> float:
    _check_float_length(text)
    try:
        value = float(text)
    except ValueError as error:
        raise ScalarError("is a number without digits, which Ruby cannot read") from error
    if not math.isfinite(value):
        raise ScalarError("is a number that JSON cannot represent (infinity or NaN)")
    return value


def _parse_base60[Number: (int, float)](
    text: str, number_type: Callable[[str | int], Number], prefix_pattern: re.Pattern[str]
) -> Number:
    """Parse a base-60 number. As in Ruby, the first part is always treated as hours, so ``1:30`` is 5400."""
    total = number_type(0)
    for index, part in enumerate(text.split(":")):
        match = prefix_pattern.match(part)
        total += number_type(match[0].replace("_", "")) * 60 ** abs(index - 2) if match else number_type(0)
    return total


DATE = re.compile(r"[0-9]{4}-(?:1[012]|0[0-9]|[0-9])-(?:[12][0-9]|3[01]|0[0-9]|[0-9])")
TIME = re.compile(
    r"(?P<year>-?[0-9]{4})-(?P<month>[0-9]{1,2})-(?P<day>[0-9]{1,2})(?:[Tt]|[ \t]+)"
    r"(?P<hour>[0-9]{1,2}):(?P<minute>[0-9]{2}):(?P<second>[0-9]{2})(?:\.(?P<fraction>[0-9]*))?"
    r"(?:[ \t]*(?P<zone>Z|[-+][0-9]{1,2}:?(?:[0-9]{2})?))?"
)
_ZONE = re.compile(r"([-+][0-9]{1,2}):?([0-9]{1,2})?")
_JULIAN_END, _GREGORIAN_START = (1582, 10, 5), (1582, 10, 15)
_DAYS_IN_MONTH = (31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31)
_TIME_PARTS = ("year", "month", "day", "hour", "minute", "second")
_DAY_SECONDS = 86400


def parse_date(text: str) -> RubyScalar | None:
    """Parse a string that matches ``DATE``. Returns None if the day does not exist.

    Ruby uses the Julian calendar before October 1582, so 1500-02-29 exists and 1582-10-10 does not.
    """
    year, month, day = (int(part) for part in text.split("-"))
    if not 1 <= month <= len(_DAYS_IN_MONTH) or day < 1:
        return None
    if _JULIAN_END <= (year, month, day) < _GREGORIAN_START:
        return None
    is_julian = (year, month, day) < _JULIAN_END
    is_leap_year = year % 4 == 0 and (is_julian or year % 100 != 0 or year % 400 == 0)
    if day > _DAYS_IN_MONTH[month - 1] + (is_leap_year and month == 2):
        return None
    return RubyScalar("date", f"{year:04}-{month:02}-{day:02}")


def _parse_time(match: re.Match[str]) -> RubyScalar | None:
    """Convert a match of ``TIME``. Return None if Ruby would not treat it as a time.

    As in Ruby, days past the end of the month, hour 24 and second 60 roll over. For example, April 31 becomes May 1.

    Raises ``ScalarError`` in two unsupported cases:

    * The string has both a UTC offset and a day past the end of the month, such as April 31.
    * The year is outside the ISO range of 1 to 9999.
    """
    utc_offset = _normalize_offset(match["zone"] or "")
    time_fields = [int(match[name]) for name in _TIME_PARTS]
    timestamp = _build_datetime(*time_fields)
    if utc_offset is None or timestamp is None:
        return None
    year, month, day = time_fields[:3]
    _, days_in_month = monthrange(year, month)
    if utc_offset not in {"", "Z"} and day > days_in_month:
        # Ruby's result for such a day with an offset is wrong by weeks.
        raise ScalarError("is a day that does not exist in its month")
    fraction = (match["fraction"] or "").rstrip("0")
    return RubyScalar("time", timestamp.isoformat() + (f".{fraction}" if fraction else "") + utc_offset)


def _normalize_offset(zone: str) -> str | None:
    """Return a time zone as ``+HH:MM``, ``Z`` or an empty string, or None if it is invalid."""
    if zone in {"", "Z"}:
        return zone
    match = _ZONE.fullmatch(zone)
    if match is None:
        return None
    seconds = int(match[1]) * 3600
    minutes = int(match[2] or 0) * 60
    seconds += -minutes if seconds < 0 else minutes
    if abs(seconds) >= _DAY_SECONDS:
        return None
    sign = "-" if seconds < 0 else "+"
    return f"{sign}{abs(seconds) // 3600:02}:{abs(seconds) // 60 % 60:02}"


def _build_datetime(*time_fields: int) -> datetime | None:
    """Return a naive datetime, rolling over as Ruby does. Returns None if a field is out of range."""
    year, month, day, hour, minute, second = time_fields
    if not (1 <= month <= 12 and 1 <= day <= 31 and hour <= 24 and minute <= 59 and second <= 60):
        return None
    if hour == 24 and (minute or second):
        return None
    try:
        month_start = datetime(year, month, 1)  # noqa: DTZ001 - the caller appends the offset
        return month_start + timedelta(days=day - 1, hours=hour, minutes=minute, seconds=second)
    except ValueError, OverflowError:
        raise ScalarError("is a time outside the years 1 to 9999") from None
