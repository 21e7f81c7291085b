"""Parse and format expiry times (U27)."""

from __future__ import annotations

from datetime import UTC, date, datetime

from configdb_sync.basics.common.times import parse_future_time


def parse_expiry(value: str | date) -> datetime:
    """Return the expiry of an entry in an overrides file. A date means the end of that day. Raises ``SettingsError``.

    A duration is refused, because each ``apply`` would extend it.
    """
    return parse_future_time(value, "the expiry", None)


def format_time(timestamp: datetime) -> str:
    """Return a time for display, in UTC and to the minute."""
    return timestamp.astimezone(UTC).strftime("%Y-%m-%d %H:%M UTC")
