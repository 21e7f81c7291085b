"""Parse and format expiry times."""

from datetime import UTC, date, datetime

from configdb_sync.basics.common.times import parse_future_time


def parse_expiry(value: str | date) -> datetime:
    """Parse the expiry time of an entry in an overrides file. Raises ``SettingsError``.

    A date means the end of that day. Durations are rejected, because each ``apply`` would postpone the expiry.
    """
    return parse_future_time(value, "the expiry", None)


def format_time(timestamp: datetime) -> str:
    """Return a time for display, in UTC and to the minute."""
    return timestamp.astimezone(UTC).strftime("%Y-%m-%d %H:%M UTC")
