"""Frozen states, which every later version must open.

A generation is the state of one release, in ``generations/VERSION``. ``script/freeze-state`` writes it for the release,
and nothing may edit it afterwards. It contains only text, and its keys and passwords protect nothing:

- ``state``: the state directory, with SQL dumps instead of the databases.
- ``encrypted``: the same databases, encrypted with ``encrypted/test.key``.
- ``nodes``: the nodes with their overrides. ``originals.json`` has the SHA-256 of each file before the first sync.
- ``backup.tgz.base64``, ``dump``, ``overrides.yaml`` and ``usage.log``: files that the commands wrote.
- ``formats.json``: the version and the shape of each format.

A situation, in ``situations/VERSION/NAME``, is what a release left behind after a real rollout or an awkward override
on the three nodes of the ``fuel`` fixture. ``record_situations`` writes it. Besides ``state`` and ``nodes``, it has
``next-sync.json``: the files that the same release's next sync changed, with their new values.
"""

import hashlib
import re
import shutil
import sqlite3
import zlib
from contextlib import closing, suppress
from pathlib import Path

GENERATIONS_DIRECTORY = Path(__file__).with_name("generations")
SITUATIONS_DIRECTORY = Path(__file__).with_name("situations")
NODES_PLACEHOLDER = "@NODES@"
"""Stands for the path of the nodes' directory, which the state database records as their source."""

_COMPRESSED_LITERAL = re.compile(r"X'(78[0-9A-F]+)'")


def list_generations() -> list[Path]:
    """Return the directories of all generations, oldest first."""
    return sorted(GENERATIONS_DIRECTORY.glob("[0-9]*"), key=lambda path: tuple(map(int, path.name.split("."))))


def dump_database(database: Path) -> str:
    """Return an SQLite database as SQL. Compressed values are written as ``deflate('text')``, so they can be read."""

    def inflate(match: re.Match[str]) -> str:
        with suppress(zlib.error, UnicodeError):
            text = zlib.decompress(bytes.fromhex(match[1])).decode("ascii").replace("'", "''")
            return f"deflate('{text}')"
        return match[0]

    with closing(sqlite3.connect(database)) as connection:
        return "".join(f"{_COMPRESSED_LITERAL.sub(inflate, statement)}\n" for statement in connection.iterdump())


def thaw(source: Path, target: Path) -> Path:
    """Copy a frozen directory to a private one, turning each SQL dump into a database. Return ``target``."""
    target.mkdir(0o700, exist_ok=True)
    for path in source.iterdir():
        copy = target / path.name.replace(".sql", ".sqlite")
        copy.touch(0o600)
        if path.suffix != ".sql":
            shutil.copyfile(path, copy)
            continue
        with closing(sqlite3.connect(copy)) as connection:
            connection.create_function("deflate", 1, lambda text: zlib.compress(text.encode("ascii")))
            connection.executescript(f"{path.read_text()}PRAGMA journal_mode=WAL;")
    return target


def attach_nodes(generation: Path, state: Path, nodes: Path) -> Path:
    """Copy a generation's nodes to ``nodes``, and make that the source in a thawed or restored state."""
    shutil.copytree(generation / "nodes", nodes, dirs_exist_ok=True)
    query = "SELECT t.name, c.name FROM sqlite_master t, pragma_table_info(t.name) c WHERE c.type = 'TEXT'"
    sources = (f"directory:{nodes}", f"directory:{NODES_PLACEHOLDER}")
    with closing(sqlite3.connect(state / "configdb-sync.sqlite")) as connection, connection:
        for table, column in connection.execute(query).fetchall():
            connection.execute(f'UPDATE {table} SET "{column}" = ? WHERE "{column}" = ?', sources)
    return nodes


def hash_files(root: Path) -> dict[str, str]:
    """Return the SHA-256 of each file below a directory, by relative path."""
    paths = sorted(path for path in root.rglob("*") if path.is_file())
    return {str(path.relative_to(root)): hashlib.sha256(path.read_bytes()).hexdigest() for path in paths}
