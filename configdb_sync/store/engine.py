"""The engine of a database: SQLite's or PostgreSQL's by URL, and how long to wait while PostgreSQL is away (R2).

PostgreSQL's URL may name several servers, of which one is the primary: ``postgresql://user@one:5432,two:5432/name`` as
libpq takes it, or ``?host=one:5432&host=two:5432`` as SQLAlchemy does. ``docs/decisions/failover.md``.
"""

from __future__ import annotations

import contextlib
import re
import sqlite3
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any
from urllib.parse import quote

import sqlalchemy
from sqlalchemy import Engine, ExceptionContext, event
from sqlalchemy.exc import ArgumentError, DBAPIError, NoSuchModuleError, OperationalError

from configdb_sync.common.clock import Clock
from configdb_sync.common.private_files import create_private_file
from configdb_sync.errors import StateError

_MULTI_HOST_URL = re.compile(r"(?P<head>[^/?#]+://(?:[^/?#]*@)?)(?P<servers>[^/?#@]*,[^/?#@]*)(?P<rest>.*)", re.DOTALL)
_KEY_FILE_PARAMETER = "key_file"
_BUSY_SECONDS = 30
_MAX_WAL_ATTEMPTS = 8

_LIBPQ_DEFAULTS = {
    "connect_timeout": "5",
    "keepalives_idle": "10",
    "keepalives_interval": "5",
    "keepalives_count": "3",
    "tcp_user_timeout": "20000",
}
"""libpq's parameters: without them a client waits for hours for a server that lost its power."""

_SESSION_SETUP_SQL = """
SET idle_in_transaction_session_timeout = '60s';
SET lock_timeout = '30s';
SET tcp_keepalives_idle = 10;
SET tcp_keepalives_interval = 5;
SET tcp_keepalives_count = 3
"""
"""What each session asks of the server: a client that lost its power mustn't hold locks for hours."""

_UNAVAILABLE_SQLSTATES = frozenset({"57P01", "57P02", "57P03", "25006", "53300"})
"""PostgreSQL: shut down, crashed, starting, a standby, no connection left."""

_INITIAL_PAUSE_SECONDS, _MAX_PAUSE_SECONDS = 0.05, 1.0


def parse_database_url(text: str, description: str) -> sqlalchemy.URL:
    """Return the URL of ``what``. Raises ``StateError``, which doesn't show the text: it may hold a password."""
    servers = _MULTI_HOST_URL.fullmatch(text)
    try:
        url = sqlalchemy.make_url(text if servers is None else servers["head"] + servers["rest"])
        backend = url.get_backend_name()
        if backend == "postgresql":
            named = () if servers is None else [("host", server) for server in servers["servers"].split(",")]
            url = url.update_query_pairs(named, append=True).set(drivername="postgresql+psycopg")
            # This call checks the ports of several servers.
            url.get_dialect()().create_connect_args(url)
            return url
    except (ArgumentError, NoSuchModuleError, ValueError):
        raise StateError(
            f"the URL of {description} can't be read",
            hint="sqlite:////path/file or postgresql://host/name",
        ) from None
    if backend != "sqlite":
        raise StateError(f"{description} can't be kept in {backend}", hint="use sqlite:// or postgresql://")
    if not url.database or url.database == ":memory:" or url.database.startswith("file:"):
        raise StateError(f"{description} can't be kept in memory", hint="name a file: sqlite:////path/file")
    return url


def with_key_file(text: str, path: Path | None) -> str:
    """Return a database's URL that also names the file of its encryption keys (U30)."""
    if path is None:
        return text
    return f"{text}{'&' if '?' in text else '?'}{_KEY_FILE_PARAMETER}={quote(str(path.absolute()), safe='/')}"


def split_key_file(url: sqlalchemy.URL) -> tuple[sqlalchemy.URL, Path | None]:
    """Return a URL without the key file that it names, and the file."""
    named = url.query.get(_KEY_FILE_PARAMETER)
    if named is None:
        return url, None
    return url.difference_update_query([_KEY_FILE_PARAMETER]), Path(named if isinstance(named, str) else named[-1])


def format_hosts(url: sqlalchemy.URL) -> str:
    """Return the server that a URL names, or all of them as libpq takes them."""
    named = url.query.get("host", url.host or "")
    return named if isinstance(named, str) else ",".join(named)


def has_multiple_hosts(url: sqlalchemy.URL) -> bool:
    """Return whether a URL names several servers."""
    return "," in format_hosts(url)


def build_connect_args(url: sqlalchemy.URL) -> dict[str, Any]:
    """Return libpq's parameters, except those that the URL sets itself. Of several servers only the primary is used:
    the others refuse every change."""
    wanted = {**_LIBPQ_DEFAULTS, "target_session_attrs": "read-write"} if has_multiple_hosts(url) else _LIBPQ_DEFAULTS
    return {name: value for name, value in wanted.items() if name not in url.query}


def create_engine(url: sqlalchemy.URL, description: str, connections: int) -> Engine:
    """Return the engine of ``what``, with so many connections, twice as many at peaks.

    Raises ``StateError`` if the driver is missing, or SQLite's file can't be made.
    """
    postgresql = url.get_backend_name() == "postgresql"
    if postgresql:
        arguments, pool = build_connect_args(url), {"pool_timeout": 30}
    else:
        _create_sqlite_file(Path(url.database or ""), description)
        arguments = {"timeout": _BUSY_SECONDS, "check_same_thread": False}
        pool = {"pool_timeout": 60, "pool_use_lifo": True}
    try:
        engine = sqlalchemy.create_engine(
            url,
            pool_size=connections,
            max_overflow=connections,
            hide_parameters=True,
            connect_args=arguments,
            **pool,
        )
    except ModuleNotFoundError as error:
        raise StateError(
            f"the database driver {error.name} isn't installed",
            hint="pip install 'configdb-sync[postgresql]'",
        ) from None
    if postgresql:
        event.listen(engine, "connect", _set_up_postgresql)
        event.listen(engine, "handle_error", _discard_standby_connection)
    else:
        event.listen(engine, "connect", _set_up_sqlite)
    return engine


def _create_sqlite_file(path: Path, description: str) -> None:
    # It holds passwords; SQLite would create it under the umask, and its side files take its mode.
    try:
        with contextlib.suppress(FileExistsError), create_private_file(path):
            pass
    except OSError as error:
        raise StateError(
            f"{description} {path} can't be used: {error.strerror}", hint="name a file in a directory that is there"
        ) from None


def _set_up_sqlite(connection: Any, _record: object) -> None:
    connection.isolation_level = None  # no BEGIN of the driver's own: it would be a deferred one
    cursor = connection.cursor()
    cursor.execute("PRAGMA foreign_keys=ON")
    cursor.execute("PRAGMA synchronous=FULL")
    # KiB, for each of a dozen connections. Another one's write empties it anyway, and the kernel has the pages.
    cursor.execute("PRAGMA cache_size=-256")
    cursor.close()


def enable_wal(execute: Callable[[str], object]) -> None:
    """Switch an SQLite database to WAL, where readers don't wait for a writer; ``execute`` runs a statement outside of
    a transaction. Raises its ``OperationalError`` if the database stays locked.

    SQLite refuses the switch at once while anyone reads or writes, such as a backup, whatever the timeout is. Only a
    transaction that begins waits for the others to end.
    """
    for left in range(_MAX_WAL_ATTEMPTS - 1, -1, -1):
        try:
            execute("PRAGMA journal_mode=WAL")
        except (sqlite3.OperationalError, OperationalError):
            if not left:
                raise
            execute("BEGIN EXCLUSIVE")
            execute("ROLLBACK")
        else:
            return


def _set_up_postgresql(connection: Any, _record: object) -> None:
    connection.autocommit = True
    connection.execute(_SESSION_SETUP_SQL)
    connection.autocommit = False


def _discard_standby_connection(context: ExceptionContext) -> None:
    # A connection that leads to a standby works as long as nothing is changed: it must not go back into the pool.
    if getattr(context.original_exception, "sqlstate", None) == "25006":
        context.is_disconnect = True


def is_connection_error(error: DBAPIError) -> bool:
    """Return whether PostgreSQL's error says that the server, or the way to it, is away for now."""
    state: str | None = getattr(error.orig, "sqlstate", None)
    if error.connection_invalidated or (state is None and isinstance(error, OperationalError)):
        return True
    return state is not None and (state in _UNAVAILABLE_SQLSTATES or state.startswith("08"))


class OutageTracker:
    """Whether to wait for a database that is away: restarted, or its standby is just being promoted. Thread-safe.

    All wait at most ``patience`` seconds from when the first of them found it away. Once that time is over, each asks
    once and gets the error at once, so that a service doesn't fill up with waiting requests. ``expected``: wait also
    for a database that has never answered; otherwise its address is more likely wrong.
    """

    def __init__(self, clock: Clock, timeout: float, *, wait_at_startup: bool) -> None:
        self._clock = clock
        self._timeout = timeout
        self._should_wait = wait_at_startup
        self._started_at: float | None = None
        self._timed_out = False
        self._lock = threading.Lock()

    def reset(self) -> None:
        """Take note that the database answered."""
        if self._started_at is not None or not self._should_wait:
            with self._lock:
                self._started_at, self._timed_out, self._should_wait = None, False, True

    def wait(self, attempt: int) -> bool:
        """Wait a little longer at each try, counted from 0; return False once the patience is over."""
        pause = min(_MAX_PAUSE_SECONDS, _INITIAL_PAUSE_SECONDS * 2.0**attempt)
        with self._lock:
            now = self._clock.monotonic()
            if self._started_at is None:
                self._started_at = now
            self._timed_out = self._timed_out or not self._should_wait or now + pause > self._started_at + self._timeout
            if self._timed_out:
                return False
        self._clock.sleep(pause)
        return True
