"""A common interface to SQLite and PostgreSQL databases.

Reads run without a transaction. Each write runs in one transaction (BEGIN IMMEDIATE on SQLite), and is retried from the
start after a conflict with another writer. Errors never show parameter values, which may be passwords. PostgreSQL
restarts and failovers are tolerated (see ``docs/design/storage.md``). Any operation on a damaged database raises
``DamagedStateError``.
"""

import atexit
import contextlib
import copy
import functools
import itertools
import weakref
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

import sqlalchemy as sa
from sqlalchemy import Connection
from sqlalchemy.dialects import sqlite
from sqlalchemy.exc import DBAPIError, IntegrityError
from sqlalchemy.exc import TimeoutError as PoolTimeoutError
from sqlalchemy.pool import ConnectionPoolEntry
lazy from sqlalchemy.dialects import postgresql

from configdb_sync.basics.common.clock import Clock, SystemClock, generate_request_id
from configdb_sync.basics.common.private_files import is_disk_full
from configdb_sync.errors import StateError, is_handling_full_disk
from configdb_sync.infrastructure.store.encryption import ColumnCipher, is_trigger_error
from configdb_sync.infrastructure.store.engine import (
    OutageTracker,
    create_engine,
    has_multiple_hosts,
    is_connection_error,
    parse_database_url,
    redact_database_url,
    split_key_file,
)
from configdb_sync.infrastructure.store.keyring import Keyring

_MAX_ATTEMPTS = 8
_OUTAGE_TIMEOUT_SECONDS = 20.0
_PRUNE_INTERVAL_WRITES = 1000
_CONFLICT_SQLSTATES = frozenset({"40001", "40P01"})  # PostgreSQL: serialization failure, deadlock

COMMITS = sa.Table(
    "configdb_sync_commits",
    sa.MetaData(),
    sa.Column("token", sa.String(40), primary_key=True),
    sa.Column("attempt", sa.Integer, nullable=False),
    sa.Column("time", sa.DateTime(timezone=True), nullable=False, server_default=sa.func.now(), index=True),
)
"""A unique token for each write in the last 24 hours. Every PostgreSQL database has this table.

If the connection is lost during COMMIT, the presence of the token shows that the write succeeded.
"""
_INSERT_TOKEN = sa.insert(COMMITS).values(token=sa.bindparam("token"), attempt=sa.bindparam("attempt"))

Locks = tuple[sa.Select[Any], Mapping[str, Any]]
"""A reusable statement that takes PostgreSQL advisory locks, and its parameters."""

cache_statement = functools.lru_cache(maxsize=128)
"""A decorator for functions that build frequently used statements. Building one takes longer than executing it."""


@functools.cache
def _build_token_statement(lock_statement: sa.Select[Any] | None) -> sa.Executable:
    """Return a single statement that stores a commit token and acquires the locks, to save a round trip."""
    return _INSERT_TOKEN if lock_statement is None else lock_statement.add_cte(_INSERT_TOKEN.cte("commit_token"))


def read_commit_stamp(connection: Connection) -> object:
    """Return a value that changes whenever anyone commits a change. Compare only stamps of the same connection."""
    if connection.dialect.name == "sqlite":
        # The data version covers only the commits of other connections.
        return connection.exec_driver_sql("SELECT data_version, total_changes() FROM pragma_data_version").one()
    return connection.exec_driver_sql("SELECT txid_current_snapshot()::text").scalar_one()


def read_once_per_commit[T](connection: Connection, key: Hashable, read: Callable[[], T]) -> T:
    """Return ``read()``. The connection keeps the result under ``key`` until anyone commits a change."""
    stamp = read_commit_stamp(connection)
    if connection.info.get("commit_stamp") != stamp:
        connection.info.update(commit_stamp=stamp, results={})
    results: dict[Hashable, T] = connection.info["results"]
    if key not in results:
        results[key] = read()
    return results[key]


def get_dialect_insert(dialect: str) -> Callable[[sa.Table], Any]:
    """Return the dialect's ``insert`` function, which supports ``on_conflict_do_nothing``."""
    if dialect != "postgresql":
        return sqlite.insert

    return postgresql.insert


class OutcomeUnknownError(Exception):
    """The connection was lost during COMMIT."""


@dataclass
class _TrackedWrite[Result]:
    """A write whose outcome can be determined even if the connection is lost during COMMIT.

    The write stores a unique token in its transaction, and looks for the token after reconnecting. Without the token,
    we would have to either report a failure for a write that may have succeeded, or repeat the write and risk
    overwriting a newer change. Transaction IDs cannot replace the token, because a promoted standby reuses them.

    All attempts use the same token. If the first attempt is still running on the server, the second attempt therefore
    waits for it and then fails.
    """

    callback: Callable[[Connection], Result]
    token: str
    locks: Locks | None
    results: list[Result] = field(default_factory=list)
    outcome_unknown: bool = False

    def attempt(self, connection: Connection) -> None:
        """Store the token and call ``callback``, inside an open transaction."""
        lock_statement, lock_parameters = self.locks or (None, {})
        connection.execute(
            _build_token_statement(lock_statement),
            {**lock_parameters, "token": self.token, "attempt": len(self.results)},
        )
        self.results.append(self.callback(connection))

    def is_committed(self, connection: Connection) -> bool:
        """Return whether an attempt was committed. If so, discard the results of later attempts."""
        query = sa.select(COMMITS.c.attempt).where(COMMITS.c.token == self.token)
        committed_attempt = connection.execute(query).scalar()
        if committed_attempt is None:
            return False
        del self.results[committed_attempt + 1 :]
        return True


class Database:
    """A thread-safe wrapper around one SQLAlchemy engine.

    Attributes:
        description: The name of the database in error messages.
        error_factory: Builds the error for an unavailable database. The default builds a ``StateError``.
        track_commits: Whether to record writes in the ``COMMITS`` table, so that their outcome can be checked if the
            connection is lost during COMMIT. The table must exist.
        refresh_encryption: Reloads the encryption state from the database.
    """

    track_commits = False
    refresh_encryption: Callable[[], None] | None = None

    def __init__(
        self,
        url: str,
        *,
        description: str,
        connections: int = 8,
        clock: Clock | None = None,
    ) -> None:
        """Create the engine. The URL may include a ``key_file`` parameter.

        Raises ``StateError`` for an unsupported URL or unusable file, and ``SettingsError`` for an unusable key file.
        """
        self.description = description
        self.url, key_file = split_key_file(parse_database_url(url, description))
        self.cipher = ColumnCipher(description, None if key_file is None else Keyring(key_file))
        self.error_factory: Callable[[], Exception] = self._build_unavailable_error
        self.dialect = self.url.get_backend_name()
        self.is_postgresql = self.dialect == "postgresql"
        self._engine = create_engine(self.url, description, connections)
        self.cipher.attach(self._engine.dialect)
        self._outage = OutageTracker(
            clock or SystemClock(), _OUTAGE_TIMEOUT_SECONDS, wait_at_startup=has_multiple_hosts(self.url)
        )
        self._write_counter = itertools.count(1)
        self._version = [object()]  # The handles from `share` have the same list.
        self._read_engine = self._snapshot_engine = self._engine
        if self.is_postgresql:
            self._read_engine = self._engine.execution_options(isolation_level="AUTOCOMMIT")
            self._snapshot_engine = self._engine.execution_options(
                isolation_level="REPEATABLE READ", postgresql_readonly=True
            )
        self._open_handles = weakref.WeakSet([self])
        sa.event.listen(self._engine, "checkin", functools.partial(_close_if_unused, self._open_handles))
        _DATABASES.add(self)

    @property
    def is_open(self) -> bool:
        """Whether this object, or one that shares its connections, has not been closed yet."""
        return bool(self._open_handles)

    def share(self) -> Database:
        """Return another handle with the same connections and compiled statements. Close it like the original."""
        handle = copy.copy(self)
        self._open_handles.add(handle)
        _DATABASES.add(handle)
        return handle

    def close(self) -> None:
        """Close the connections, unless another handle still shares them. A busy one is closed when its call ends."""
        self._open_handles.discard(self)
        if not self.is_open:
            self._engine.dispose()

    def insert(self, table: sa.Table) -> Any:
        """Return a dialect-specific INSERT, which supports ``on_conflict_do_nothing``."""
        return get_dialect_insert(self.dialect)(table)

    def read[Result](self, callback: Callable[[Connection], Result], *, snapshot: bool = False) -> Result:
        """Return the result of ``callback(connection)``. With ``snapshot``, all its queries see the same state.

        Raises the error from ``error_factory`` if the database is unavailable.
        """
        engine = self._snapshot_engine if snapshot else self._read_engine

        def try_read() -> Result:
            with engine.connect() as connection:
                if snapshot and not self.is_postgresql:
                    connection.exec_driver_sql("BEGIN")
                result = callback(connection)
                # On ROLLBACK, psycopg drops its prepared statements, and PostgreSQL has to plan them again.
                connection.commit()
                return result

        return self._run_with_retries(try_read, retry_on_conflict=False)

    def fetch_all(self, query: sa.Executable, parameters: Mapping[str, Any] | None = None) -> Sequence[Any]:
        """Return the rows of a single query. See ``read``."""
        return self.read(lambda connection: connection.execute(query, parameters).all())

    def read_version(self) -> object:
        """Return a value that changes whenever anyone commits a change, and sometimes without a change."""

        def renew() -> None:
            self._version[0] = object()

        self.read(lambda connection: read_once_per_commit(connection, "version", renew))
        return self._version[0]

    def write[Result](
        self, callback: Callable[[Connection], Result], *, retry_on_conflict: bool = False, locks: Locks | None = None
    ) -> Result:
        """Call ``callback`` in a transaction, commit and return its result.

        After a conflict with another writer, the transaction is retried, so ``callback`` may be called more than once.

        If the database is unavailable, the error from ``error_factory`` is raised. The write may still have been
        committed in that case.

        ``callback`` must not catch a statement's error, because PostgreSQL would then roll back silently at COMMIT.

        Args:
            retry_on_conflict: Treat a constraint violation as a race with another writer and retry, instead of raising
                ``IntegrityError``.
            locks: PostgreSQL advisory locks to acquire before ``callback`` runs. They are ignored for SQLite, which
                allows only one writer.
        """
        if self.track_commits:
            return self._write_tracked(
                _TrackedWrite(callback, generate_request_id(), locks), retry_on_conflict=retry_on_conflict
            )
        assert locks is None or not self.is_postgresql  # after migration, PostgreSQL writes are always tracked

        def try_write() -> Result:
            try:
                with self.transaction() as connection:
                    return callback(connection)
            except OutcomeUnknownError as error:
                raise self.error_factory() from error.__cause__

        return self._run_with_retries(try_write, retry_on_conflict=retry_on_conflict)

    def execute(self, statement: sa.Executable, rows: Sequence[Mapping[str, Any]] | None = None) -> None:
        """Run a single statement in its own transaction, once for each of ``rows`` if they are given. See ``write``."""
        self.write(lambda connection: connection.execute(statement, rows))

    def check_health(self) -> Literal["ok", "disk-full"]:
        """Return ``disk-full`` if the database can be read but has no space to grow. No data is changed.

        Raises the error from ``error_factory`` if the database is unavailable.
        """

        def lacks_space(connection: Connection) -> bool:
            if not self.is_postgresql:
                return is_disk_full(Path(self.url.database or "").resolve().parent)
            # PostgreSQL does not report its free space, so make it write about 256 KiB to a temporary file.
            connection.exec_driver_sql("SET LOCAL work_mem = '64kB'")
            try:
                connection.exec_driver_sql("SELECT count(*) FROM generate_series(1, 20000)")
            except DBAPIError as error:
                if is_connection_error(error):
                    raise
                return is_handling_full_disk()
            return False

        return "disk-full" if self.read(lacks_space, snapshot=True) else "ok"

    def _write_tracked[Result](self, tracked_write: _TrackedWrite[Result], *, retry_on_conflict: bool) -> Result:
        """Run a write exactly once, even if a COMMIT gets no reply. Occasionally also delete old commit tokens."""

        def was_committed() -> bool:
            if not tracked_write.outcome_unknown:
                return False
            with self.connect() as connection:
                return tracked_write.is_committed(connection)

        def try_write() -> Result:
            if not was_committed():
                try:
                    with self.transaction() as connection:
                        tracked_write.attempt(connection)
                except OutcomeUnknownError:
                    tracked_write.outcome_unknown = True
                    raise
                except IntegrityError:
                    # The conflict may come from an earlier attempt that was still running and has just committed.
                    if not was_committed():
                        raise
            return tracked_write.results[-1]

        result = self._run_with_retries(try_write, retry_on_conflict=retry_on_conflict)
        if not next(self._write_counter) % _PRUNE_INTERVAL_WRITES:
            # Ignore errors, because the next cleanup will also delete these tokens.
            transient_errors = (DBAPIError, OutcomeUnknownError, PoolTimeoutError)
            with contextlib.suppress(*transient_errors), self.transaction() as connection:
                connection.execute(sa.delete(COMMITS).where(COMMITS.c.time < sa.text("now() - interval '1 day'")))
        return result

    @contextlib.contextmanager
    def transaction(self) -> Iterator[Connection]:
        """Open a write transaction without retries. Raises ``OutcomeUnknownError`` if COMMIT gets no reply."""
        with self._engine.connect() as connection:
            transaction = connection.begin()
            if not self.is_postgresql:
                connection.exec_driver_sql("BEGIN IMMEDIATE")
            yield connection
            try:
                transaction.commit()
            except DBAPIError as error:
                if self.is_postgresql and is_connection_error(error):
                    raise OutcomeUnknownError from error
                raise

    def connect(self) -> Connection:
        """Open a connection for reading, without a transaction or retries."""
        return self._read_engine.connect()

    def retry_during_outage[Result](self, operation: Callable[[], Result]) -> Result:
        """Call ``operation``, retrying while PostgreSQL is temporarily unavailable. Other errors propagate."""
        for attempt_number in itertools.count():
            try:
                result = operation()
            except OutcomeUnknownError:
                if not self._outage.wait(attempt_number):
                    raise
            except DBAPIError as error:
                if not (self.is_postgresql and is_connection_error(error) and self._outage.wait(attempt_number)):
                    raise
            else:
                self._outage.reset()
                return result
        raise AssertionError  # unreachable

    def _run_with_retries[Result](self, operation: Callable[[], Result], *, retry_on_conflict: bool) -> Result:
        """Call ``operation``, retrying after outages, write conflicts and changes of the encryption state."""
        for retries_left in range(_MAX_ATTEMPTS - 1, -1, -1):
            try:
                return self.retry_during_outage(operation)
            except IntegrityError as error:
                if retries_left and self.refresh_encryption is not None and is_trigger_error(error):
                    self.refresh_encryption()
                elif not retry_on_conflict or not retries_left:
                    raise
            except OutcomeUnknownError as error:
                raise self.error_factory() from error.__cause__
            except DBAPIError as error:
                if getattr(error.orig, "sqlstate", None) not in _CONFLICT_SQLSTATES or not retries_left:
                    raise self.error_factory() from error
            except PoolTimeoutError as error:
                raise self.error_factory() from error
        raise AssertionError  # unreachable: the last attempt returns or raises

    def _build_unavailable_error(self) -> StateError:
        # Do not include the driver's message, which may contain connection parameters.
        url = redact_database_url(self.url)
        return StateError(
            f"{self.description} {url} is unavailable",
            hint="check that the database is reachable, and is not locked",
        )


def _close_if_unused(handles: Collection[Database], _connection: object, entry: ConnectionPoolEntry) -> None:
    # A background thread may outlive the last handle, and its connection would then stay open in a discarded pool.
    if not handles:
        entry.close()


_DATABASES: weakref.WeakSet[Database] = weakref.WeakSet()


@atexit.register
def close_all_databases() -> None:
    """Close all databases, so that SQLite moves the latest changes from its write-ahead log to the main file.

    This function runs automatically at exit, except in ``multiprocessing`` children, which must call it explicitly.
    """
    for database in list(_DATABASES):
        database.close()
