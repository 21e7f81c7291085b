"""A pytest plugin that shares start-up work between the thousands of commands that run in one test process.

None of it applies to PostgreSQL or to subprocesses, which therefore still run the unpatched code.
"""

import functools
import gc
import os
import shutil
import sqlite3
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy

from configdb_sync.infrastructure.store import bootstrap
from configdb_sync.infrastructure.store.encryption import get_cipher
from tests.peers.selection import get_declared_peers

RAM_DISK = "/dev/shm"
MIN_RAM_DISK_BYTES = 2 << 30
GC_THRESHOLD = 50_000


class SharedStatementCache:
    """A ``compiled_cache`` for all engines. SQLAlchemy's keys start with the dialect, which is new for each engine."""

    def __init__(self) -> None:
        self._statements: dict[tuple[Any, ...], object] = {}

    def get(self, key: tuple[Any, ...]) -> object:
        return self._statements.get(self._to_shared_key(key))

    def __setitem__(self, key: tuple[Any, ...], statement: object) -> None:
        self._statements[self._to_shared_key(key)] = statement

    @staticmethod
    def _to_shared_key(key: tuple[Any, ...]) -> tuple[Any, ...]:
        """Replace the dialect in a cache key with a description of its cipher, so that engines share statements.

        A compiled statement keeps using the cipher that it was compiled with, so keys with a keyring are not shared.
        """
        dialect, *statement_key = key
        cipher = get_cipher(dialect)
        return (cipher.description, *statement_key) if cipher.keyring is None else key


def share_statements(create_engine: Callable[..., sqlalchemy.Engine]) -> Callable[..., sqlalchemy.Engine]:
    """Wrap ``create_engine`` so that SQLite engines compile each statement only once."""
    cache: Any = SharedStatementCache()

    @functools.wraps(create_engine)
    def wrapper(*args: Any, **options: Any) -> sqlalchemy.Engine:
        engine = create_engine(*args, **options)
        if engine.name == "sqlite":
            engine.update_execution_options(compiled_cache=cache)
        return engine

    return wrapper


def copy_migrated_databases(upgrade: Callable[..., None], stack: ExitStack) -> Callable[..., None]:
    """Wrap ``upgrade`` so that only the first new SQLite database is created, and later ones are copies of it."""
    templates: dict[bootstrap.TableSet, sqlite3.Connection] = {}

    @functools.wraps(upgrade)
    def wrapper(connection: sqlalchemy.Connection, tables: bootstrap.TableSet, *args: Any) -> None:
        driver: Any = connection.connection.driver_connection
        if connection.dialect.name != "sqlite" or driver.execute("SELECT 1 FROM sqlite_master").fetchall():
            upgrade(connection, tables, *args)
        elif tables in templates:
            # SQLite copies only outside a transaction. The caller's file lock still keeps other migrations out.
            driver.commit()
            templates[tables].backup(driver)
            driver.execute("BEGIN IMMEDIATE")
        else:
            upgrade(connection, tables, *args)
            template = stack.enter_context(closing(sqlite3.connect(":memory:", check_same_thread=False)))
            template.executescript("\n".join(driver.iterdump()))
            templates[tables] = template

    return wrapper


@functools.cache
def is_ram_disk_usable() -> bool:
    """Return whether the RAM disk is large enough, and supports executables and extended attributes."""
    if "TMPDIR" in os.environ:  # The user has chosen a directory.
        return False
    try:
        with tempfile.NamedTemporaryFile(dir=RAM_DISK) as file:
            os.setxattr(file.name, "user.test", b"")
    except OSError:
        return False
    return shutil.disk_usage(RAM_DISK).free >= MIN_RAM_DISK_BYTES and not os.statvfs(RAM_DISK).f_flag & os.ST_NOEXEC


def pytest_configure(config: pytest.Config) -> None:
    gc.set_threshold(GC_THRESHOLD)
    # Every commit and every written file waits for fsync. The integration tests install too much to keep it in memory.
    if config.getoption("--suite") == "default" and is_ram_disk_usable():
        os.environ.setdefault("PYTEST_DEBUG_TEMPROOT", RAM_DISK)


@pytest.fixture
def tmp_path(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Path]:
    """Like pytest's fixture, but on the RAM disk for the integration tests that install nothing."""
    if request.node.get_closest_marker("integration") and not get_declared_peers(request.node) and is_ram_disk_usable():
        with tempfile.TemporaryDirectory(dir=RAM_DISK) as directory:
            yield Path(directory)
    else:
        yield tmp_path


def pytest_collection_finish() -> None:
    # The collected tests live until the end, so the garbage collector need not scan them.
    gc.freeze()


@pytest.fixture(autouse=True, scope="session")
def _share_database_setup() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch, ExitStack() as stack:
        patch.setattr(sqlalchemy, "create_engine", share_statements(sqlalchemy.create_engine))
        patch.setattr(bootstrap, "_create_or_upgrade", copy_migrated_databases(bootstrap._create_or_upgrade, stack))
        yield
