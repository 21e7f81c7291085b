"""Creates SQLAlchemy engines for SQLite and PostgreSQL, and tracks PostgreSQL outages.

A PostgreSQL URL may list several servers, one of which is the primary. Both libpq's syntax,
``postgresql://user@one:5432,two:5432/name``, and SQLAlchemy's, ``?host=one:5432&host=two:5432``, are accepted. See
``docs/design/storage.md``.
"""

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

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.secret_patterns import is_secret_name
from configdb_sync.errors import StateError
from configdb_sync.infrastructure.store import damage, sqlite_files

_URL_HEAD = re.compile(r"[^/?#]+://(?:[^:/]*(?::[^@]*)?@)?")
"""The scheme, user and password, split as SQLAlchemy does: the password ends at the first ``@``."""
_MULTI_HOST_URL = re.compile(rf"(?P<head>(?>{_URL_HEAD.pattern}))(?P<servers>[^/?#@]*,[^/?#@]*)(?P<rest>.*)", re.DOTALL)
_KEY_FILE_PARAMETER = "key_file"
BUSY_SECONDS = 30
"""How long a connection waits for a locked SQLite database."""
_MAX_WAL_ATTEMPTS = 8

_LIBPQ_DEFAULTS = {
    "connect_timeout": "5",
    "keepalives_idle": "10",
    "keepalives_interval": "5",
    "keepalives_count": "3",
    "tcp_user_timeout": "20000",
}
"""Without these libpq parameters, a client waits for hours for a server that has lost power."""

_SESSION_SETUP_SQL = """
SET idle_in_transaction_session_timeout = '60s';
SET lock_timeout = '30s';
SET tcp_keepalives_idle = 10;
SET tcp_keepalives_interval = 5;
SET tcp_keepalives_count = 3
"""
"""These settings keep a client that has lost power from holding locks for hours."""

_MIN_POSTGRESQL_VERSION = 90600
_READ_ONLY_SQLSTATE = "25006"
_UNAVAILABLE_SQLSTATES = frozenset({"57P01", "57P02", "57P03", _READ_ONLY_SQLSTATE, "53300"})
"""The error codes of a server that is stopping, has crashed, is starting, is a standby or is out of connections."""
_CONNECTION_SQLSTATE_CLASS = "08"

_INITIAL_PAUSE_SECONDS, _MAX_PAUSE_SECONDS = 0.05, 1.0


def parse_database_url(url_text: str, description: str) -> sqlalchemy.URL:
    """Parse a database URL, or raise ``StateError``. The error omits the URL, which may contain a password."""
    multi_host_match = _MULTI_HOST_URL.fullmatch(url_text)
    try:
        url = sqlalchemy.make_url(
            url_text if multi_host_match is None else multi_host_match["head"] + multi_host_match["rest"]
        )
        backend = url.get_backend_name()
        if backend == "postgresql":
            if "@" in _URL_HEAD.sub("", url_text, count=1) or "password=" in (url.password or ""):
                # Part of the password would be parsed as the host or database name, and would appear in errors.
                raise StateError(f"the URL of {description} is ambiguous", hint="write an @ in the password as %40")
            host_parameters = (
                ()
                if multi_host_match is None
                else [("host", server) for server in multi_host_match["servers"].split(",")]
            )
            url = url.update_query_pairs(host_parameters, append=True).set(drivername="postgresql+psycopg")
            # This call validates the ports in a multi-host URL.
            url.get_dialect()().create_connect_args(url)
            return url
    except ArgumentError, NoSuchModuleError, ValueError:
        raise StateError(
            f"the URL of {description} is invalid",
            hint="use sqlite:////path/file or postgresql://host/name",
        ) from None
    if backend != "sqlite":
        raise StateError(f"{description} cannot be stored in {backend}", hint="use sqlite:// or postgresql://")
    if not url.database or url.database == ":memory:" or url.database.startswith("file:"):
        raise StateError(f"{description} cannot be an in-memory database", hint="use a file, like sqlite:////path/file")
    return url


def with_key_file(url_text: str, path: Path | None) -> str:
    """Add the path of the encryption key file to a database URL."""
    if path is None:
        return url_text
    return f"{url_text}{'&' if '?' in url_text else '?'}{_KEY_FILE_PARAMETER}={quote(str(path.absolute()), safe='/')}"


def with_application_name(url_text: str, name: str) -> str:
    """Set the name under which PostgreSQL lists a URL's connections. Raises ``StateError`` for an invalid URL."""
    url = parse_database_url(url_text, "the database")
    return url.update_query_dict({"application_name": name}).render_as_string(hide_password=False)


def is_postgresql_url(url_text: str) -> bool:
    """Return whether a database URL refers to PostgreSQL."""
    return url_text.startswith("postgresql")


def split_key_file(url: sqlalchemy.URL) -> tuple[sqlalchemy.URL, Path | None]:
    """Remove the ``key_file`` parameter from a database URL, and return a (URL, key file path) pair."""
    value = url.query.get(_KEY_FILE_PARAMETER)
    if value is None:
        return url, None
    return url.difference_update_query([_KEY_FILE_PARAMETER]), Path(value if isinstance(value, str) else value[-1])


def redact_database_url(url: sqlalchemy.URL) -> str:
    """Return a database URL for use in messages, with the password masked and secret query parameters removed."""
    secret_names = [name for name in url.query if is_secret_name(name)]
    return (
        url.difference_update_query([*secret_names, "application_name"])
        .set(drivername=url.get_backend_name())
        .render_as_string(hide_password=True)
    )


def format_hosts(url: sqlalchemy.URL) -> str:
    """Return a URL's host, or its comma-separated hosts."""
    hosts = url.query.get("host", url.host or "")
    return hosts if isinstance(hosts, str) else ",".join(hosts)


def has_multiple_hosts(url: sqlalchemy.URL) -> bool:
    """Return whether a URL lists several servers."""
    return "," in format_hosts(url)


def build_connect_args(url: sqlalchemy.URL) -> dict[str, Any]:
    """Return the default libpq parameters that the URL does not override.

    If the URL lists several hosts, the parameters make libpq connect only to the primary.
    """
    defaults = {**_LIBPQ_DEFAULTS, "target_session_attrs": "read-write"} if has_multiple_hosts(url) else _LIBPQ_DEFAULTS
    return {name: value for name, value in defaults.items() if name not in url.query}


def create_engine(url: sqlalchemy.URL, description: str, pool_size: int) -> Engine:
    """Create an engine with a pool of ``pool_size`` connections. The pool can grow to twice that size.

    Raises ``StateError`` if the driver is not installed, or the SQLite file cannot be created. This function and the
    engine raise ``DamagedDatabaseError`` for a damaged database.
    """
    is_postgresql = url.get_backend_name() == "postgresql"
    if is_postgresql:
        connect_args, pool_options = build_connect_args(url), {"pool_timeout": 30}
    else:
        if not sqlite_files.has_database(url, description):
            sqlite_files.create_database(Path(url.database or ""), description)
        connect_args = {"timeout": BUSY_SECONDS, "check_same_thread": False}
        pool_options = {"pool_timeout": 60, "pool_use_lifo": True}
    try:
        engine = sqlalchemy.create_engine(
            url,
            pool_size=pool_size,
            max_overflow=pool_size,
            hide_parameters=True,
            connect_args=connect_args,
            **pool_options,
        )
    except ModuleNotFoundError as error:
        raise StateError(
            f"the database driver {error.name} is not installed",
            hint="run `pip install '.[postgresql]'` in the configdb-sync source directory",
        ) from None

    def raise_if_damaged(context: ExceptionContext) -> None:
        if reason := damage.describe_damage(url, context.original_exception):
            raise damage.build_damage_error(url, description, reason)

    event.listen(engine, "handle_error", raise_if_damaged)
    if is_postgresql:
        # This must precede SQLAlchemy's own queries, which fail on an old server.
        event.listen(engine, "connect", _set_up_postgresql, insert=True)
        event.listen(engine, "handle_error", _discard_standby_connection)
    else:
        # SQLAlchemy passes only the driver's own error classes from this listener to "handle_error".
        event.listen(engine, "connect", damage.detect_damage(url, description)(_set_up_sqlite))
    return engine


def _set_up_sqlite(connection: Any, _record: object) -> None:
    connection.isolation_level = None  # keep the driver from issuing a deferred BEGIN
    connection.execute("PRAGMA foreign_keys=ON")
    connection.execute("PRAGMA synchronous=FULL")
    # Deleted rows hold passwords, and the default differs between builds of SQLite.
    connection.execute("PRAGMA secure_delete=ON")
    # 256 KiB per connection. Any other connection's write clears the cache, and the kernel caches the pages anyway.
    connection.execute("PRAGMA cache_size=-256")


def enable_wal(execute: Callable[[str], object]) -> None:
    """Switch an SQLite database to WAL mode, in which readers do not wait for writers.

    ``execute`` must run a statement outside a transaction. If the database remains locked, the ``OperationalError``
    from ``execute`` propagates.

    SQLite ignores the busy timeout for this switch, and fails immediately if another connection, such as a backup, is
    active. Between attempts, this function therefore starts an exclusive transaction, which does wait for the other
    connections.
    """
    for retries_left in range(_MAX_WAL_ATTEMPTS - 1, -1, -1):
        try:
            execute("PRAGMA journal_mode=WAL")
        except sqlite3.OperationalError, OperationalError:
            if not retries_left:
                raise
            execute("BEGIN EXCLUSIVE")
            execute("ROLLBACK")
        else:
            return


def _set_up_postgresql(connection: Any, _record: object) -> None:
    if connection.info.server_version < _MIN_POSTGRESQL_VERSION:
        version = connection.info.parameter_status("server_version")
        connection.close()
        raise StateError(
            f"the database server is PostgreSQL {version}, but configdb-sync needs 9.6 or later",
            hint="use a newer server than the Fuel master's own, or SQLite",
        )
    connection.autocommit = True
    connection.execute(_SESSION_SETUP_SQL)
    connection.autocommit = False


def _discard_standby_connection(context: ExceptionContext) -> None:
    # A connection to a standby works until the first write, so it must not return to the pool.
    if getattr(context.original_exception, "sqlstate", None) == _READ_ONLY_SQLSTATE:
        context.is_disconnect = True


def is_connection_error(error: DBAPIError) -> bool:
    """Return whether a PostgreSQL error means that the server or the network is temporarily unavailable."""
    sqlstate: str | None = getattr(error.orig, "sqlstate", None)
    if error.connection_invalidated or (sqlstate is None and isinstance(error, OperationalError)):
        return True
    return sqlstate is not None and (
        sqlstate in _UNAVAILABLE_SQLSTATES or sqlstate.startswith(_CONNECTION_SQLSTATE_CLASS)
    )


class OutageTracker:
    """Decides whether to wait for a database that is restarting or failing over. Thread-safe.

    All callers share one deadline, ``timeout`` seconds after the first failure. After the deadline, calls fail
    immediately, so that a service does not fill up with waiting requests.

    If the database has never responded, the URL is probably wrong. In that case, callers wait only if
    ``wait_at_startup`` is true.
    """

    def __init__(self, clock: Clock, timeout: float, *, wait_at_startup: bool) -> None:
        self._clock = clock
        self._timeout = timeout
        self._should_wait = wait_at_startup
        self._started_at: float | None = None
        self._timed_out = False
        self._lock = threading.Lock()

    def reset(self) -> None:
        """Record that the database responded."""
        if self._started_at is not None or not self._should_wait:
            with self._lock:
                self._started_at, self._timed_out, self._should_wait = None, False, True

    def wait(self, attempt_number: int) -> bool:
        """Sleep before the next attempt, with exponential backoff, and return whether the caller should retry.

        Return False without sleeping if the deadline would be exceeded. ``attempt_number`` starts at 0.
        """
        pause_seconds = min(_MAX_PAUSE_SECONDS, _INITIAL_PAUSE_SECONDS * 2.0**attempt_number)
        with self._lock:
            now = self._clock.monotonic()
            if self._started_at is None:
                self._started_at = now
            self._timed_out = (
                self._timed_out or not self._should_wait or now + pause_seconds > self._started_at + self._timeout
            )
            if self._timed_out:
                return False
        self._clock.sleep(pause_seconds)
        return True
