"""Parse and format expiry times and durations (U27)."""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta

from configdb_sync.errors import SettingsError

_UNITS = {"m": "minutes", "h": "hours", "d": "days", "w": "weeks"}
_DURATION = re.compile(r"([1-9][0-9]{0,4})([mhdw])", re.ASCII)


def parse_duration(text: str, name: str) -> timedelta:
    """Parse a duration such as ``8h``. Raises ``SettingsError``, using ``name`` to describe the value."""
    match = _DURATION.fullmatch(text.strip())
    if match is None:
        raise SettingsError(
            f"{name} {text!r} is not a valid duration", hint="use minutes, hours, days or weeks: 30m, 8h, 7d or 2w"
        )
    count, unit = match.groups()
    return timedelta(**{_UNITS[unit]: int(count)})


def parse_expiry(value: str | date) -> datetime:
    """Return an ISO 8601 date or time as a time in UTC. Raises ``SettingsError``.

    A date means the end of that day. Without an offset the value is in UTC, so it means the same on every machine.
    """
    text = value.isoformat() if isinstance(value, date) else str(value).strip()
    try:
        with suppress(ValueError):
            return datetime.combine(date.fromisoformat(text) + timedelta(days=1), time(), UTC)
        timestamp = datetime.fromisoformat(text)
        return timestamp.replace(tzinfo=timestamp.tzinfo or UTC).astimezone(UTC)
    except (ValueError, OverflowError):
        raise SettingsError(
            f"the expiry {text!r} is not a date or time", hint="for example: 2027-03-01 or 2027-03-01T18:00+01:00"
        ) from None


def format_time(timestamp: datetime) -> str:
    """Return a time for display, in UTC and to the minute."""
    return timestamp.astimezone(UTC).strftime("%Y-%m-%d %H:%M UTC")
