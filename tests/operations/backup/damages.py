"""Ways in which the files of a state can be damaged."""

import functools
import re
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from configdb_sync.infrastructure.store import keyring
from configdb_sync.operations.backup.archive import CONFIGDB_DATABASE_NAME, SECRET_NAMES, STATE_DATABASE_NAME
from configdb_sync.operations.backup.verification import CONFIGDB_DATABASE, STATE_DATABASE

DATABASES = {STATE_DATABASE_NAME: STATE_DATABASE, CONFIGDB_DATABASE_NAME: CONFIGDB_DATABASE}
MAIN_TABLES = {STATE_DATABASE_NAME: "records", CONFIGDB_DATABASE_NAME: "versions"}
KEY_FILE = "../keys"
PAGE_BYTES = 4096


@dataclass(frozen=True)
class Damage:
    """A change to a file, whose path is relative to the state directory.

    ``is_harmless`` means that no command needs to notice it. ``is_encrypted`` selects the state that it applies to.
    """

    file: str
    apply: Callable[[Path], object]
    is_harmless: bool = False
    is_encrypted: bool = False


def execute(path: Path, sql: str, *parameters: object) -> list[tuple[object, ...]]:
    with closing(sqlite3.connect(path, isolation_level=None)) as connection:
        return connection.execute(sql, parameters).fetchall()


def truncate(path: Path, share: float = 0.45) -> None:
    path.write_bytes(path.read_bytes()[: int(path.stat().st_size * share)])


def overwrite(path: Path, offset: int = 0, size: int = 64) -> None:
    with path.open("r+b") as file:
        file.seek(offset)
        file.write(b"\xa5" * size)


def overwrite_table(path: Path) -> None:
    ((page,),) = execute(path, "SELECT rootpage FROM sqlite_master WHERE name = ?", MAIN_TABLES[path.name])
    assert isinstance(page, int)
    overwrite(path, (page - 1) * PAGE_BYTES, PAGE_BYTES)


def overwrite_schema(path: Path) -> None:
    # The free space of a page that SQLite has split may hold a stale copy of the statement.
    for match in re.finditer(f"CREATE TABLE {MAIN_TABLES[path.name]} ".encode(), path.read_bytes()):
        overwrite(path, match.start() + 7, 5)


def flip_values(path: Path, table: str, column: str) -> None:
    """Change one bit in each value of a column. SQLite's own checks do not notice that."""
    rows = execute(path, f"SELECT rowid, {column} FROM {table} WHERE {column} IS NOT NULL")
    assert rows, f"{table} is empty"
    with closing(sqlite3.connect(path)) as connection, connection:
        for row_id, value in rows:
            assert isinstance(value, (str, bytes))
            content = bytearray(value.encode() if isinstance(value, str) else value)
            content[-2] ^= 1
            flipped_value = content.decode() if isinstance(value, str) else bytes(content)
            connection.execute(f"UPDATE {table} SET {column} = ? WHERE rowid = ?", (flipped_value, row_id))


def flip_bodies(path: Path) -> None:
    flip_values(path, MAIN_TABLES[path.name], "body")


def add_foreign_log(path: Path) -> None:
    """Leave the write-ahead log of another database, as happens when only the main file is copied back by hand."""
    other_path = path.parent.parent / "other.sqlite"
    with closing(sqlite3.connect(other_path, isolation_level=None)) as connection:
        connection.executescript("PRAGMA journal_mode=WAL; CREATE TABLE a (b); INSERT INTO a VALUES (1)")
        connection.executescript("PRAGMA wal_checkpoint(TRUNCATE); UPDATE a SET b = 2")
        Path(f"{path}-wal").write_bytes(Path(f"{other_path}-wal").read_bytes())


def replace_key(path: Path) -> None:
    path.unlink()
    keyring.create_key_file(path)


_FILE_DAMAGES: dict[str, Callable[[Path], object]] = {
    "empty": functools.partial(truncate, share=0),
    "header overwritten": overwrite,
}
_DATABASE_DAMAGES: dict[str, Callable[[Path], object]] = {
    **_FILE_DAMAGES,
    "truncated": truncate,
    "missing": Path.unlink,
    "write version overwritten": functools.partial(overwrite, offset=18, size=1),
    "table overwritten": overwrite_table,
    "schema overwritten": overwrite_schema,
    "bits flipped": flip_bodies,
    "stale log": add_foreign_log,
    "table missing": lambda path: execute(path, f"DROP TABLE {MAIN_TABLES[path.name]}"),
    "version missing": lambda path: execute(path, f"DROP TABLE {DATABASES[path.name].tables.version_table}"),
    "newer": lambda path: execute(path, f"UPDATE {DATABASES[path.name].tables.version_table} SET version_num='v9999'"),
}


def _iter_damages() -> Iterator[tuple[str, Damage]]:
    for file in DATABASES:
        yield from ((name, Damage(file, apply)) for name, apply in _DATABASE_DAMAGES.items())
        yield "encrypted bits flipped", Damage(file, flip_bodies, is_encrypted=True)
        yield "overwritten", Damage(f"{file}.lock", overwrite, is_harmless=True)
    for file in SECRET_NAMES:
        yield from ((name, Damage(file, apply)) for name, apply in _FILE_DAMAGES.items())
        yield "missing", Damage(file, Path.unlink, is_harmless=True)
    for name, apply in {**_FILE_DAMAGES, "missing": Path.unlink}.items():
        yield name, Damage("environment-5.lock", apply, is_harmless=True)
        yield name, Damage(KEY_FILE, apply, is_encrypted=True)
    yield "wrong", Damage(KEY_FILE, replace_key, is_encrypted=True)


DAMAGES = {f"{Path(damage.file).name} {name}": damage for name, damage in _iter_damages()}
