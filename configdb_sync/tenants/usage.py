"""The usage log: one line of JSON per request, summed by tenant for charge-back."""

import gzip
import logging
import os
import re
import zlib
from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime
from io import TextIOWrapper
from logging.handlers import WatchedFileHandler
from pathlib import Path

import msgspec

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.private_files import find_path_risk
from configdb_sync.basics.common.times import parse_past_time
from configdb_sync.errors import SettingsError

_LOG = logging.getLogger(__name__)
_YEAR = re.compile(r"[0-9]{4}")


class UsageEntry(msgspec.Struct, kw_only=True):
    """The usage log entry for one request.

    ``route`` is the URL template that matched. ``path`` is the resource's path, relative to the tenant.
    """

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
    """The version field of a usage entry, which is the only field that every format version contains."""

    version: int = 1


class TenantUsage(msgspec.Struct):
    """The request totals for one tenant.

    ``tenant`` is None for requests that do not refer to a tenant. ``rejected`` counts the responses with an HTTP status
    of 400 or higher.
    """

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
    """The usage totals per tenant, busiest tenant first, and the number of log lines that could not be parsed."""

    tenants: list[TenantUsage]
    invalid_lines: int


class _PrivateFileHandler(WatchedFileHandler):
    """Creates the log file with mode 0600, also after it has been rotated."""

    def _open(self) -> TextIOWrapper:
        descriptor = os.open(self.baseFilename, os.O_CREAT | os.O_APPEND | os.O_WRONLY | os.O_CLOEXEC, 0o600)
        return os.fdopen(descriptor, "a", encoding=self.encoding)

    def emit(self, record: logging.LogRecord) -> None:
        """Append an entry. Unlike the base class, raise ``OSError`` on failure instead of printing a traceback."""
        try:
            self.reopenIfNeeded()
            self.stream = self.stream or self._open()
            self.stream.write(f"{self.format(record)}\n")
            self.stream.flush()
        except OSError as error:
            # Reopen the file next time. Otherwise, unwritten data in the buffer would prevent log rotation.
            stream, self.stream = self.stream, None
            if stream is not None:
                with suppress(OSError):
                    stream.close()
            raise OSError(error.errno, error.strerror, self.baseFilename) from None


def open_usage_log(path: Path) -> None:
    """Start appending this process's usage entries to a private file. Log rotation is supported.

    Raises ``SettingsError`` if the file cannot be written, or if another user could make ``path`` point to a different
    file.
    """
    with SettingsError.wrap(OSError, f"cannot write the usage log {path}", hint="pass another file as `usage_log`"):
        if risk := find_path_risk(path.absolute()):
            raise SettingsError(f"the usage log {path} is unsafe: {risk}", hint="choose another directory")
        handler = _PrivateFileHandler(path, encoding="utf-8")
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
    """Sum the usage entries in a period by tenant.

    The period includes ``since`` and excludes ``until``. Each bound is an ISO 8601 time in UTC, a prefix such as
    ``2026-11``, or a duration such as ``7d``, which is counted back from the current time.

    Raises:
        SettingsError: A time is invalid, the period is empty, or a file cannot be read.
        NewerFormatError: A newer version of configdb-sync wrote the log.
    """
    now = SystemClock().now()
    start = None if since is None else _parse_bound(since, "`since`", now)
    end = None if until is None else _parse_bound(until, "`until`", now)
    if start is not None and end is not None and start >= end:
        raise SettingsError(
            f"`since` ({since}) must be earlier than `until` ({until})",
            hint="give a later `until` or an earlier `since`",
        )
    totals: dict[str | None, TenantUsage] = {}
    invalid_lines = 0
    for path in paths:
        description = f"the usage log {path}"
        for line in _read_lines(path):
            try:
                formats.USAGE_LOG.check_version(msgspec.json.decode(line, type=_UsageHeader).version, description)
                entry = msgspec.json.decode(line, type=UsageEntry)
            except msgspec.DecodeError, UnicodeError, RecursionError:
                invalid_lines += 1
                continue
            if (start is None or start <= entry.time) and (end is None or entry.time < end):
                totals.setdefault(entry.tenant, TenantUsage(entry.tenant)).add(entry)
    tenants = sorted(totals.values(), key=lambda usage: (-usage.requests, usage.tenant is None, usage.tenant or ""))
    return UsageReport(tenants, invalid_lines)


def _parse_bound(text: str, name: str, now: datetime) -> str:
    """Convert the start or end of a period to a string that can be compared with the timestamps in the log."""
    # Accept a bare year. Other time arguments do not, because the number could be mistaken for seconds or days.
    moment = parse_past_time(f"{text}-01" if _YEAR.fullmatch(text) else text, name, now)
    return moment.replace(tzinfo=None).isoformat(timespec="microseconds")


def _read_lines(path: Path) -> Iterable[bytes]:
    try:
        with gzip.open(path) if path.suffix == ".gz" else path.open("rb") as file:
            yield from file
    except (OSError, EOFError, zlib.error) as error:
        raise SettingsError(
            f"cannot read the usage log {path}: {getattr(error, 'strerror', None) or 'it is not a complete gzip file'}",
            hint="pass the path of a usage log that the service wrote",
        ) from None
