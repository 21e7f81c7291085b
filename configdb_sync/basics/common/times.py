"""Parse the duration and time formats that command-line options and settings accept."""

import re
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta

from configdb_sync.errors import SettingsError

DURATION_EXAMPLES = "90s, 30m, 8h, 7d or 2w"

_SECONDS_BY_UNIT = {"s": 1, "m": 60, "h": 3600, "d": 86400, "w": 7 * 86400}
# Units are in lower case only, because other programs read 1M as a month.
_TERM = re.compile(r"([0-9]{1,5}) ?(s(?:ec|econds?)?|m(?:in|inutes?)?|h(?:ours?)?|d(?:ays?)?|w(?:eeks?)?) ?")
_DURATION = re.compile(f"(?:{_TERM.pattern}){{1,5}}")
_MONTH = re.compile(r"[0-9]{4}-[0-9]{2}")


def match_duration(text: str) -> timedelta | None:
    """Parse a duration such as ``8h``, ``1h30m`` or ``2 days``. Zero is allowed. Return None for invalid input."""
    if not _DURATION.fullmatch(text.strip()):
        return None
    return timedelta(seconds=sum(int(count) * _SECONDS_BY_UNIT[unit[0]] for count, unit in _TERM.findall(text)))


def parse_duration(text: str, name: str) -> timedelta:
    """Parse a positive duration, such as ``8h``.

    Invalid input raises ``SettingsError``. ``name`` is the option or setting to mention in the error message.
    """
    if duration := match_duration(text):
        return duration
    raise SettingsError(f"{name} {text!r} is not a valid duration", hint=f"give a unit, as in {DURATION_EXAMPLES}")


def parse_past_time(value: str | date | timedelta, name: str, now: datetime) -> datetime:
    """Parse a point in the past, given as a duration before ``now`` or as a month, date or time.

    A month or date resolves to the start of that period. Invalid input raises ``SettingsError``. ``name`` is the option
    or setting to mention in the error message.
    """
    return _parse_time(value, name, now, is_future=False)


def parse_future_time(value: str | date | timedelta, name: str, now: datetime | None) -> datetime:
    """Parse a point in the future, given as a duration after ``now`` or as a month, date or time.

    A month or date resolves to the end of that period. If ``now`` is None, durations are rejected. Invalid input raises
    ``SettingsError``. ``name`` is the option or setting to mention in the error message.
    """
    return _parse_time(value, name, now, is_future=True)


def _parse_time(value: str | date | timedelta, name: str, now: datetime | None, *, is_future: bool) -> datetime:
    text = value.isoformat() if isinstance(value, date) else str(value).strip()
    duration = value if isinstance(value, timedelta) else match_duration(text)
    with suppress(ValueError, OverflowError):
        if now is not None and duration is not None:
            return now + duration if is_future else now - duration
        return _parse_iso_time(text, at_end=is_future)
    dates = "2027-03-01 or 2027-03-01T18:00+01:00"
    if now is None:
        raise SettingsError(f"{name} {text!r} is not a date or time", hint=f"for example: {dates}")
    raise SettingsError(
        f"{name} {text!r} is not a valid duration, date or time", hint=f"for example: {DURATION_EXAMPLES}; {dates}"
    )


def _parse_iso_time(text: str, *, at_end: bool) -> datetime:
    """Parse an ISO 8601 month, date or time. The default time zone is UTC, so that all machines agree."""
    if _MONTH.fullmatch(text):
        start = datetime.fromisoformat(f"{text}-01").replace(tzinfo=UTC)
        return (start + timedelta(days=31)).replace(day=1) if at_end else start
    with suppress(ValueError):
        return datetime.combine(date.fromisoformat(text) + timedelta(days=1 if at_end else 0), time(), UTC)
    # Commands print times with this suffix.
    timestamp = datetime.fromisoformat(text.removesuffix(" UTC"))
    return timestamp.replace(tzinfo=timestamp.tzinfo or UTC).astimezone(UTC)
