"""A database: SQLite or PostgreSQL by URL, the same for its users.

Reads run statement by statement without a transaction. A write runs whole in one transaction (SQLite: BEGIN IMMEDIATE),
and again from the start if the database says that two writers met. Nothing is cached here. Errors don't show the values
to be stored: they may be passwords. PostgreSQL may go away and come back, even as another server (R2;
``docs/decisions/failover.md``).
"""

from __future__ import annotations

import atexit
import contextlib
import functools
import itertools
import weakref
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Generic, TypeVar

import sqlalchemy as sa
from sqlalchemy import Connection
from sqlalchemy.exc import DBAPIError, IntegrityError
from sqlalchemy.exc import TimeoutError as PoolTimeoutError
from sqlalchemy.sql.compiler import SQLCompiler

from configdb_sync.common.clock import Clock, SystemClock, generate_request_id
from configdb_sync.errors import StateError
from configdb_sync.store.encryption import TRIGGER_MESSAGE, ColumnCipher, EncryptedBytes, EncryptedText
from configdb_sync.store.engine import (
    OutageTracker,
    create_engine,
    has_multiple_hosts,
    is_connection_error,
    parse_database_url,
    split_key_file,
)
from configdb_sync.store.keyring import Keyring

Result = TypeVar("Result")
Rows = list[tuple[Any, ...]]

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
"""The writes of a day: in every database on PostgreSQL, beside its other tables."""
_INSERT_TOKEN = sa.insert(COMMITS).values(token=sa.bindparam("token"), attempt=sa.bindparam("attempt"))

Locks = tuple[sa.Select[Any], Mapping[str, Any]]
"""A statement, made once, that takes PostgreSQL's advisory locks, and its parameters."""


@functools.cache
def _build_token_statement(locks: sa.Select[Any] | None) -> sa.Executable:
    """Return the statement that stores a write's token and takes its locks: a round trip is a tenth of a PUT."""
    return _INSERT_TOKEN if locks is None else locks.add_cte(_INSERT_TOKEN.cte("signed"))


def get_dialect_insert(dialect: str) -> Callable[[sa.Table], Any]:
    """Return a dialect's INSERT, which knows ``on_conflict_do_nothing``."""
    # Each dialect takes long to load, and a process needs one.
    if dialect == "postgresql":
        from sqlalchemy.dialects.postgresql import insert

        return insert
    from sqlalchemy.dialects import sqlite

    return sqlite.insert


class OutcomeUnknownError(Exception):
    """The connection was lost at COMMIT."""


@dataclass
class _TrackedWrite(Generic[Result]):
    """A write that stores a token in the same transaction. If its connection is lost at COMMIT, the token shows whether
    the write was committed (R2).

    Without the token the write could only be reported as failed though it is stored, or be repeated, perhaps over what
    another has written since. Transaction ids don't help: a promoted standby gives them out again. All attempts have
    one token: if two overlap (the first one's server may still be at work) the second waits and then fails.
    """

    work: Callable[[Connection], Result]
    token: str
    locks: Locks | None
    results: list[Result] = field(default_factory=list)
    outcome_unknown: bool = False

    def attempt(self, connection: Connection) -> None:
        """Do the work in a transaction that is open."""
        locks, values = self.locks or (None, {})
        connection.execute(_build_token_statement(locks), {**values, "token": self.token, "attempt": len(self.results)})
        self.results.append(self.work(connection))

    def is_committed(self, connection: Connection) -> bool:
        """Return whether an attempt was committed; its result is then the last one."""
        query = sa.select(COMMITS.c.attempt).where(COMMITS.c.token == self.token)
        found = connection.execute(query).scalar()
        if found is None:
            return False
        del self.results[found + 1 :]
        return True


class Database:
    """One engine, safe to use from many threads; ``close`` gives its connections back.

    ``what`` names the database in errors. ``unavailable`` makes the error for a database that can't be asked (any
    more): ``StateError`` unless its user has a better one. ``patience`` is for how many seconds to wait for a
    PostgreSQL that went away. With ``signed`` a write whose connection is lost at COMMIT is found again
    (``COMMITS``, which must be there). The URL may name the keys that contents are encrypted with (``encryption``);
    ``settle`` asks the database again whether they are.
    """

    track_commits = False
    refresh_encryption: Callable[[], None] | None = None

    def __init__(
        self,
        url: str,
        *,
        description: str,
        connections: int = 8,
        outage_timeout: float = _OUTAGE_TIMEOUT_SECONDS,
        clock: Clock | None = None,
    ) -> None:
        """Raise ``StateError`` for a URL that isn't SQLite's or PostgreSQL's, or an unusable file.

        Raises ``SettingsError`` for a key file that can't be used.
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
            clock or SystemClock(), outage_timeout, wait_at_startup=has_multiple_hosts(self.url)
        )
        self._write_counter = itertools.count(1)
        self._cursors: deque[Any] = deque()
        self._driver_error: type[Exception] = self._engine.dialect.loaded_dbapi.Error
        self._read_engine = self._snapshot_engine = self._engine
        if self.is_postgresql:
            self._read_engine = self._engine.execution_options(isolation_level="AUTOCOMMIT")
            self._snapshot_engine = self._engine.execution_options(
                isolation_level="REPEATABLE READ", postgresql_readonly=True
            )
        _DATABASES.add(self)

    def close(self) -> None:
        """Close the connections that no one uses."""
        with contextlib.suppress(IndexError):
            while True:
                self._cursors.pop().connection.close()
        self._engine.dispose()

    def insert(self, table: sa.Table) -> Any:
        """Return the dialect's INSERT, which knows ``on_conflict_do_nothing``."""
        return get_dialect_insert(self.dialect)(table)

    def read(self, work: Callable[[Connection], Result], *, snapshot: bool = False) -> Result:
        """Return what ``work`` reads; with ``snapshot`` all its statements see the same state.

        Raises what ``unavailable`` gives if the database can't be asked.
        """
        reader = self._snapshot_engine if snapshot else self._read_engine

        def once() -> Result:
            with reader.connect() as connection:
                if snapshot and not self.is_postgresql:
                    connection.exec_driver_sql("BEGIN")
                result = work(connection)
                # At a ROLLBACK psycopg drops its prepared statements, and PostgreSQL plans each of them again.
                connection.commit()
                return result

        return self._run_with_retries(once, retry_on_conflict=False)

    def write(
        self, work: Callable[[Connection], Result], *, retry_on_conflict: bool = False, locks: Locks | None = None
    ) -> Result:
        """Return what ``work`` does in one transaction; it may be run again from the start.

        ``meeting``: a broken constraint means that another writer got in between, so the write is tried again;
        otherwise the caller gets ``IntegrityError``. A result was stored. If the error of ``unavailable`` is raised,
        it wasn't, or this can't be known. ``locks`` are taken first; SQLite, with one writer at a time, needs none.
        ``work`` must not catch a statement's error: PostgreSQL would roll back at COMMIT, and report no error.
        """
        if self.track_commits:
            return self._write_tracked(
                _TrackedWrite(work, generate_request_id(), locks), retry_on_conflict=retry_on_conflict
            )
        assert locks is None or not self.is_postgresql  # once it is opened, its writes are signed

        def once() -> Result:
            try:
                with self.transaction() as connection:
                    return work(connection)
            except OutcomeUnknownError as error:
                raise self.error_factory() from error.__cause__

        return self._run_with_retries(once, retry_on_conflict=retry_on_conflict)

    def _write_tracked(self, write: _TrackedWrite[Result], *, retry_on_conflict: bool) -> Result:
        def stored() -> bool:
            if not write.outcome_unknown:
                return False
            with self.connect() as connection:
                return write.is_committed(connection)

        def once() -> Result:
            if not stored():
                try:
                    with self.transaction() as connection:
                        write.attempt(connection)
                except OutcomeUnknownError:
                    write.outcome_unknown = True
                    raise
                except IntegrityError:
                    # The first attempt's server may have been at work until now.
                    if not stored():
                        raise
            return write.results[-1]

        result = self._run_with_retries(once, retry_on_conflict=retry_on_conflict)
        if not next(self._write_counter) % _PRUNE_INTERVAL_WRITES:
            # What fails here is done after the next thousand writes.
            passing = (DBAPIError, OutcomeUnknownError, PoolTimeoutError)
            with contextlib.suppress(*passing), self.transaction() as connection:
                connection.execute(sa.delete(COMMITS).where(COMMITS.c.time < sa.text("now() - interval '1 day'")))
        return result

    @contextlib.contextmanager
    def transaction(self) -> Iterator[Connection]:
        """A writing transaction as a context, never repeated. Raises ``OutcomeUnknownError`` if its end isn't known."""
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

    @contextlib.contextmanager
    def connect(self) -> Iterator[Connection]:
        """A connection to read by, each statement for itself, never repeated."""
        with self._read_engine.connect() as connection:
            yield connection

    def compiled(self, statement: sa.Select[Any]) -> SQLCompiler:
        """Return a statement in the words of this database's driver."""
        made = statement.compile(dialect=self._engine.dialect)
        assert isinstance(made, SQLCompiler)
        return made

    def fetch(self, text: str, values: Any) -> Rows | None:
        """Return the rows of one SELECT in the driver's own words, None if the driver fails. See ``Lookup``."""
        cursor: Any = None
        try:
            # Not from the pool, which costs as much as the query. Both calls are atomic.
            cursor = self._cursors.pop() if self._cursors else self._cursor()
            cursor.execute(text, values)
            rows: Rows = cursor.fetchall()
        except (IndexError, DBAPIError, PoolTimeoutError):
            return None  # another thread was quicker, or there is no free connection
        except self._driver_error:
            cursor.connection.close()
            return None
        self._cursors.append(cursor)
        return rows

    def _cursor(self) -> Any:
        """Return a cursor on a connection of the driver's own, outside of the pool and without transactions."""
        lent = self._engine.raw_connection()
        driver: Any = lent.driver_connection
        lent.detach()
        if self.is_postgresql:
            driver.autocommit = True  # BEGIN and ROLLBACK take as long as the query
        return driver.cursor()

    def retry_during_outage(self, operation: Callable[[], Result]) -> Result:
        """Return what ``once`` returns, tried again while PostgreSQL is away for now. Its errors come through."""
        for tried in itertools.count():
            try:
                result = operation()
            except OutcomeUnknownError:
                if not self._outage.wait(tried):
                    raise
            except DBAPIError as error:
                if not (self.is_postgresql and is_connection_error(error) and self._outage.wait(tried)):
                    raise
            else:
                self._outage.reset()
                return result
        raise AssertionError  # the loop has no end

    def _run_with_retries(self, operation: Callable[[], Result], *, retry_on_conflict: bool) -> Result:
        for left in range(_MAX_ATTEMPTS - 1, -1, -1):
            try:
                return self.retry_during_outage(operation)
            except IntegrityError as error:
                if left and self.refresh_encryption is not None and TRIGGER_MESSAGE in str(error.orig):
                    self.refresh_encryption()
                elif not retry_on_conflict or not left:
                    raise
            except OutcomeUnknownError as error:
                raise self.error_factory() from error.__cause__
            except DBAPIError as error:
                if getattr(error.orig, "sqlstate", None) not in _CONFLICT_SQLSTATES or not left:
                    raise self.error_factory() from error
            except PoolTimeoutError as error:
                raise self.error_factory() from error
        raise AssertionError  # the last try either returned or raised

    def _build_unavailable_error(self) -> StateError:
        # The driver's own text may hold the database's address and parameters.
        where = self.url.render_as_string(hide_password=True)
        return StateError(f"{self.description} {where} can't be used now", hint="is it there, and not full or locked?")


_DATABASES: weakref.WeakSet[Database] = weakref.WeakSet()


@atexit.register
def _close_all() -> None:
    """Close what a process kept open to its end: only then SQLite moves its last changes into the database's file."""
    for database in list(_DATABASES):
        database.close()


@dataclass(frozen=True)
class _Compiled:
    """A statement in a driver's own words: ``known`` are the values of all its parameters, ``order`` their order where
    the driver takes no names."""

    text: str
    known: dict[str, Any]
    order: tuple[str, ...] | None

    def given(self, values: dict[str, Any]) -> tuple[Any, ...] | dict[str, Any]:
        merged = self.known | values
        return merged if self.order is None else tuple(map(merged.__getitem__, self.order))


@dataclass(frozen=True)
class Lookup:
    """A SELECT that nearly every request makes: compiled once, then given to the driver itself.

    SQLAlchemy's work around one statement takes several times as long as SQLite's search for a row by its key, and was
    most of a request. Only the statement's text is kept between two calls: each sees what is committed. Values come as
    the driver has them: texts for enumerations, SQLite's numbers for booleans.
    """

    statement: sa.Select[Any]
    _compiled: dict[str, _Compiled] = field(default_factory=dict, init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        # The driver returns encrypted values as they are stored.
        assert not any(isinstance(one.type, (EncryptedBytes, EncryptedText)) for one in self.statement.selected_columns)

    def rows(self, database: Database, **values: Any) -> Rows:
        """Return all rows; ``values`` are the statement's parameters. Raises as ``Database.read``."""
        compiled = self._compiled.get(database.dialect) or self._compile(database)
        found = database.fetch(compiled.text, compiled.given(values))
        if found is not None:
            return found
        # The driver failed. The usual way tells a lost connection from a fault, with the usual errors.
        return database.read(lambda one: [tuple(row) for row in one.execute(self.statement, values)])

    def _compile(self, database: Database) -> _Compiled:
        made = database.compiled(self.statement)
        order = tuple(made.positiontup or ()) if made.positional else None
        self._compiled[database.dialect] = _Compiled(str(made), dict(made.params), order)
        return self._compiled[database.dialect]
