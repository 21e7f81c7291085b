"""The usage log: one line of JSON per request, summed by tenant for charge-back (T14)."""

from __future__ import annotations

import logging
import os
import re
from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime
from io import TextIOWrapper
from logging.handlers import WatchedFileHandler
from pathlib import Path

import msgspec

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.private_files import find_path_risk
from configdb_sync.errors import SettingsError

_LOG = logging.getLogger(__name__)
_TIME_PREFIX = re.compile(r"\d{4}(-\d\d(-\d\d(T\d\d(:\d\d(:\d\d(\.\d{1,6})?)?)?)?)?)?", re.ASCII)
_EARLIEST_TIME = "0001-01-01T00:00:00.000000"


class UsageEntry(msgspec.Struct, kw_only=True):
    """One request. ``route`` is the path template that matched, and ``path`` the resource below the tenant."""

    version: int = formats.USAGE_LOG.version
    time: str
    request_id: str = ""
    endpoint: str = ""
    tenant: str | None
    path: str | None = None
    route: str | None = None
    method: str
    status: int
    bytes: int
    seconds: float


class _UsageHeader(msgspec.Struct):
    """The only field that entries of all versions share."""

    version: int = 1


class TenantUsage(msgspec.Struct):
    """The totals of one tenant, or of the requests that name none. Rejected requests have a status of 400 or more."""

    tenant: str | None
    requests: int = 0
    changes: int = 0
    rejected: int = 0
    bytes: int = 0
    seconds: float = 0.0

    def add(self, entry: UsageEntry) -> None:
        """Add a request to the totals."""
        self.requests += 1
        self.changes += entry.method not in {"GET", "HEAD"}
        self.rejected += entry.status >= 400
        self.bytes += entry.bytes
        self.seconds = round(self.seconds + entry.seconds, 6)


class UsageReport(msgspec.Struct):
    """Totals by tenant, with the most requests first, and the number of lines that were not usage entries."""

    tenants: list[TenantUsage]
    invalid_lines: int


class _PrivateFileHandler(WatchedFileHandler):
    """Creates the log file with mode 0600, also after it has been rotated."""

    def _open(self) -> TextIOWrapper:
        descriptor = os.open(self.baseFilename, os.O_CREAT | os.O_APPEND | os.O_WRONLY | os.O_CLOEXEC, 0o600)
        return os.fdopen(descriptor, "a", encoding=self.encoding)

    def emit(self, record: logging.LogRecord) -> None:
        """Append an entry. Raises ``OSError``, where the base class would print a traceback each time."""
        try:
            self.reopenIfNeeded()
            self.stream = self.stream or self._open()
            self.stream.write(f"{self.format(record)}\n")
            self.stream.flush()
        except OSError as error:
            # Start afresh next time. Unwritten text in the buffer would keep the file from ever being rotated.
            stream, self.stream = self.stream, None
            if stream is not None:
                with suppress(OSError):
                    stream.close()
            raise OSError(error.errno, error.strerror, self.baseFilename) from None


def open_usage_log(path: Path) -> None:
    """Append this process's usage entries to a private file, which may be rotated.

    Raises ``SettingsError`` if the file cannot be written, or if another user could redirect its path.
    """
    try:
        if risk := find_path_risk(path.absolute()):
            raise SettingsError(f"the usage log {path} is unsafe: {risk}", hint="choose another directory")
        handler = _PrivateFileHandler(path, encoding="utf-8")
    except OSError as error:
        raise SettingsError(
            f"cannot write the usage log {path}: {error.strerror}", hint="pass another file as `usage_log`"
        ) from None
    handler.setFormatter(logging.Formatter("%(message)s"))
    _LOG.handlers[:] = [handler]
    _LOG.setLevel(logging.INFO)
    _LOG.propagate = False


def is_usage_logged() -> bool:
    """Return whether usage entries are written anywhere."""
    return _LOG.isEnabledFor(logging.INFO)


def log_usage(entry: UsageEntry) -> None:
    """Write a usage entry. Raises ``OSError``."""
    _LOG.info("%s", msgspec.json.encode(entry).decode())


def summarize_usage(paths: Iterable[Path], since: str | None = None, until: str | None = None) -> UsageReport:
    """Sum the entries with ``since <= time < until``. Both are ISO 8601 times in UTC, or prefixes such as ``2026-11``.

    Raises ``SettingsError`` if a time is invalid, the period is empty, or a file cannot be read, and
    ``NewerFormatError``.
    """
    start = None if since is None else _expand_time_prefix(since, "since")
    end = None if until is None else _expand_time_prefix(until, "until")
    if start is not None and end is not None and start >= end:
        raise SettingsError(
            f"`since` ({since}) must be earlier than `until` ({until})",
            hint="give a later `until`; the period excludes its end",
        )
    totals: dict[str | None, TenantUsage] = {}
    invalid_lines = 0
    for path in paths:
        description = f"the usage log {path}"
        for line in _read_lines(path):
            try:
                formats.USAGE_LOG.check_version(msgspec.json.decode(line, type=_UsageHeader).version, description)
                entry = msgspec.json.decode(line, type=UsageEntry)
            except (msgspec.DecodeError, UnicodeError, RecursionError):
                invalid_lines += 1
                continue
            if (start is None or start <= entry.time) and (end is None or entry.time < end):
                totals.setdefault(entry.tenant, TenantUsage(entry.tenant)).add(entry)
    tenants = sorted(totals.values(), key=lambda usage: (-usage.requests, usage.tenant is None, usage.tenant or ""))
    return UsageReport(tenants, invalid_lines)


def _expand_time_prefix(text: str, parameter_name: str) -> str:
    """Return the first moment of a prefix such as ``2026-11``, in a form that sorts with the times in the log."""
    prefix = text.removesuffix("Z")
    if _TIME_PREFIX.fullmatch(prefix):
        with suppress(ValueError):
            return datetime.fromisoformat(prefix + _EARLIEST_TIME[len(prefix) :]).isoformat(timespec="microseconds")
    raise SettingsError(
        f"{text!r} is not a valid time for `{parameter_name}`",
        hint="use a form such as 2026-11, 2026-11-30 or 2026-11-30T12:00",
    )


def _read_lines(path: Path) -> Iterable[bytes]:
    try:
        with path.open("rb") as file:
            yield from file
    except OSError as error:
        raise SettingsError(
            f"cannot read the usage log {path}: {error.strerror}",
            hint="pass the path of a usage log that the service wrote",
        ) from None
