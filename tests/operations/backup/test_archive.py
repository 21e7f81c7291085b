"""The backup file format. Only known, verified files are ever extracted."""

import gzip
import hashlib
import io
import json
import sqlite3
import tarfile
import threading
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.configdb.server.schema import open_configdb
from configdb_sync.errors import StateError
from configdb_sync.infrastructure.store.bootstrap import STORE_TABLES, open_store
from configdb_sync.operations.backup import archive, sqlite_copy
from configdb_sync.operations.backup.archive import BackupFile, BackupManifest
from tests.support.command_line import CommandLine

MASK_KEY = b"sixteen characters and more\n"


def write_archive(path: Path, members: list[tuple[tarfile.TarInfo, bytes]]) -> Path:
    with tarfile.open(path, "w:gz") as tar:
        for info, content in members:
            info.size = len(content) if info.isreg() else 0
            tar.addfile(info, io.BytesIO(content))
    path.chmod(0o600)
    return path


def build_manifest(**fields: Any) -> bytes:
    mask_key_entry = build_manifest_entry(MASK_KEY)
    content = {
        "format": 1,
        "version": "0.1.0",
        "created": "2026-11-30T00:00:00+00:00",
        "parts": {"mask.key": {"size": mask_key_entry.size, "sha256": mask_key_entry.sha256}},
        "external_databases": {},
    }
    return json.dumps(content | fields).encode()


def build_manifest_entry(content: bytes) -> BackupFile:
    return BackupFile(len(content), hashlib.sha256(content).hexdigest())


def build_file_member(name: str, content: bytes = MASK_KEY) -> tuple[tarfile.TarInfo, bytes]:
    return tarfile.TarInfo(name), content


def build_special_member(name: str, member_type: bytes, target: str = "") -> tuple[tarfile.TarInfo, bytes]:
    info = tarfile.TarInfo(name)
    info.type, info.linkname = member_type, target
    return info, b""


MANIFEST = ("manifest.json", build_manifest())
INVALID_ARCHIVES: dict[str, list[tuple[tarfile.TarInfo, bytes]]] = {
    "above the directory": [build_file_member(*MANIFEST), build_file_member("../mask.key")],
    "absolute": [build_file_member(*MANIFEST), build_file_member("/etc/cron.d/x")],
    "unknown name": [
        build_file_member(*MANIFEST),
        build_file_member("mask.key"),
        build_file_member("environment-5.lock"),
    ],
    "below a directory": [build_file_member(*MANIFEST), build_file_member("a/mask.key")],
    "a link": [build_file_member(*MANIFEST), build_special_member("mask.key", tarfile.SYMTYPE, "/etc/shadow")],
    "a hard link": [build_file_member(*MANIFEST), build_special_member("mask.key", tarfile.LNKTYPE, "manifest.json")],
    "a device": [build_file_member(*MANIFEST), build_special_member("mask.key", tarfile.BLKTYPE)],
    "a pipe": [build_file_member(*MANIFEST), build_special_member("mask.key", tarfile.FIFOTYPE)],
    "a directory": [build_file_member(*MANIFEST), build_special_member("mask.key", tarfile.DIRTYPE)],
    "a sparse file": [build_file_member(*MANIFEST), build_special_member("mask.key", tarfile.GNUTYPE_SPARSE)],
    "a duplicate file": [
        build_file_member(*MANIFEST),
        build_file_member("mask.key"),
        build_file_member("mask.key", b"another one of sixteen"),
    ],
    "the manifest last": [build_file_member("mask.key"), build_file_member(*MANIFEST)],
    "no manifest": [build_file_member("mask.key")],
    "two manifests": [build_file_member(*MANIFEST), build_file_member(*MANIFEST), build_file_member("mask.key")],
    "different content": [build_file_member(*MANIFEST), build_file_member("mask.key", MASK_KEY.upper())],
    "too long": [build_file_member(*MANIFEST), build_file_member("mask.key", MASK_KEY * 2)],
    "too short": [build_file_member(*MANIFEST), build_file_member("mask.key", MASK_KEY[:-1])],
    "missing file": [build_file_member(*MANIFEST)],
    "empty": [],
    "an invalid manifest": [build_file_member("manifest.json", b"[]"), build_file_member("mask.key")],
    "a huge manifest": [
        build_file_member("manifest.json", b" " * (archive.MAX_MANIFEST_BYTES + 1) + build_manifest()),
        build_file_member("mask.key"),
    ],
    "a newer format": [build_file_member("manifest.json", build_manifest(format=2)), build_file_member("mask.key")],
    "an unknown part": [
        build_file_member("manifest.json", build_manifest(parts={"../x": {"size": 1, "sha256": "0" * 64}})),
        build_file_member("../x"),
    ],
    "a negative size": [
        build_file_member("manifest.json", build_manifest(parts={"mask.key": {"size": -1, "sha256": "0" * 64}})),
        build_file_member("mask.key"),
    ],
    "an invalid time": [
        build_file_member("manifest.json", build_manifest(created="now")),
        build_file_member("mask.key"),
    ],
    "an escape sequence": [
        build_file_member("manifest.json", build_manifest(version="\x1b[2J")),
        build_file_member("mask.key"),
    ],
}


@pytest.mark.parametrize("mode", [0o640, 0o604, 0o620, 0o602])
def test_backup_accessible_to_others_is_rejected(mode: int, tmp_path: Path, cli: CommandLine) -> None:
    path = write_archive(tmp_path / "a.tgz", [build_file_member(*MANIFEST), build_file_member("mask.key")])
    path.chmod(mode)
    result = cli("admin", "restore", path)
    assert result.code == ExitCode.USAGE
    assert f"chmod 0600 {path}" in result.err
    assert list(cli.state.iterdir()) == []
    path.chmod(0o600)
    assert cli("admin", "restore", path).code == ExitCode.OK


@pytest.mark.parametrize("case", INVALID_ARCHIVES)
def test_invalid_archive_restores_nothing(case: str, tmp_path: Path, cli: CommandLine) -> None:
    path = write_archive(tmp_path / "a.tgz", INVALID_ARCHIVES[case])
    result = cli("admin", "restore", path)
    assert result.code == ExitCode.USAGE, result.out
    assert list(cli.state.iterdir()) == []
    assert sorted(entry.name for entry in tmp_path.iterdir()) == ["a.tgz", "state"]


@pytest.mark.parametrize("kind", [tarfile.XHDTYPE, tarfile.XGLTYPE, tarfile.GNUTYPE_LONGNAME, tarfile.GNUTYPE_LONGLINK])
def test_extended_headers_are_rejected_without_being_read(kind: bytes, tmp_path: Path, cli: CommandLine) -> None:
    info = tarfile.TarInfo("x")
    info.type = kind
    info.size = 1 << 40  # tarfile would read this into memory
    (tmp_path / "large.tgz").write_bytes(gzip.compress(info.tobuf(tarfile.GNU_FORMAT) + bytes(1024)))
    info.size = 0  # tarfile would recurse once per header
    (tmp_path / "deep.tgz").write_bytes(gzip.compress(info.tobuf() * 3000 + bytes(1024)))
    for name in ("large.tgz", "deep.tgz"):
        (tmp_path / name).chmod(0o600)
        result = cli("admin", "restore", tmp_path / name)
        assert result.code == ExitCode.USAGE
        assert "damaged" in result.err
        assert "Traceback" not in result.err
    assert list(cli.state.iterdir()) == []


def test_valid_archive_is_restored(tmp_path: Path, cli: CommandLine) -> None:
    path = write_archive(tmp_path / "a.tgz", [build_file_member(*MANIFEST), build_file_member("mask.key")])
    assert cli("admin", "restore", path).code == ExitCode.OK
    assert (cli.state / "mask.key").read_bytes() == MASK_KEY


@pytest.mark.parametrize(
    ("create_path", "expected_message"),
    [
        (lambda path: path.write_bytes(b"no archive"), "damaged"),
        (lambda path: path.write_bytes(gzip.compress(b"no tar at all" * 100)), "damaged"),
        (
            lambda path: path.write_bytes(write_archive(path, INVALID_ARCHIVES["a duplicate file"]).read_bytes()[:80]),
            "damaged",
        ),
        (lambda path: path.mkdir(), "is a directory"),
        (lambda path: None, "No such file"),
    ],
)
def test_file_that_is_not_an_archive_is_rejected(
    create_path: Callable[[Path], Any], expected_message: str, tmp_path: Path, cli: CommandLine
) -> None:
    create_path(tmp_path / "a.tgz")
    if (tmp_path / "a.tgz").is_file():
        (tmp_path / "a.tgz").chmod(0o600)
    result = cli("admin", "restore", tmp_path / "a.tgz")
    assert result.code == ExitCode.USAGE
    assert expected_message in result.err


@pytest.mark.slow
@settings(max_examples=80, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(offset=st.integers(0, 10**6), byte=st.integers(0, 255), truncate=st.booleans())
@example(offset=220, byte=12, truncate=False)  # near the checksum in gzip's trailer
def test_corrupted_archive_is_rejected_or_unpacks_correctly(
    tmp_path_factory: Any, offset: int, byte: int, *, truncate: bool
) -> None:
    directory = tmp_path_factory.mktemp("broken")
    archive_bytes = bytearray(
        write_archive(directory / "a.tgz", [build_file_member(*MANIFEST), build_file_member("mask.key")]).read_bytes()
    )
    offset %= len(archive_bytes)
    archive_bytes = (
        archive_bytes[:offset] if truncate else archive_bytes[:offset] + bytes([byte]) + archive_bytes[offset + 1 :]
    )
    (directory / "a.tgz").write_bytes(archive_bytes)
    (directory / "out").mkdir()
    try:
        archive.unpack(directory / "a.tgz", directory / "out")
    except StateError:
        return
    assert {path.name: path.read_bytes() for path in (directory / "out").iterdir()} == {"mask.key": MASK_KEY}


@pytest.mark.slow
@given(
    version=st.text(st.characters(codec="ascii", categories=("L", "N")), max_size=9),
    parts=st.dictionaries(
        st.sampled_from(archive.PART_NAMES), st.builds(BackupFile, st.integers(0), st.just("a" * 64))
    ),
    external_databases=st.dictionaries(st.sampled_from(archive.PART_NAMES), st.just("postgresql://h/n")),
)
def test_manifest_round_trips(version: str, parts: dict[str, BackupFile], external_databases: dict[str, str]) -> None:
    manifest = BackupManifest(version, "2026-11-30T00:00:00+00:00", parts, external_databases)
    assert archive.decode_manifest(archive.encode_manifest(manifest)) == manifest


@pytest.mark.slow
@given(st.binary(max_size=200) | st.lists(st.none() | st.integers(), max_size=3).map(json.dumps))
def test_arbitrary_content_is_not_a_manifest(content: bytes | str) -> None:
    with pytest.raises(StateError):
        archive.decode_manifest(content if isinstance(content, bytes) else content.encode())


@pytest.mark.slow
def test_snapshot_is_consistent_across_databases(tmp_path: Path) -> None:
    """The writer always updates the first database before the second, so the second copy is never ahead."""
    paths = [tmp_path / "one.sqlite", tmp_path / "two.sqlite"]
    for path in paths:
        with closing(sqlite3.connect(path)) as connection:
            connection.execute("PRAGMA journal_mode=WAL")
            connection.execute("CREATE TABLE t (n INTEGER)")
            connection.execute("INSERT INTO t VALUES (0)")
            connection.commit()
    stop = threading.Event()

    def increment_until_stopped() -> None:
        with closing(sqlite3.connect(paths[0])) as first, closing(sqlite3.connect(paths[1])) as second:
            number = 0
            while not stop.is_set():
                number += 1
                for connection in (first, second):
                    connection.execute("UPDATE t SET n = ?", (number,))
                    connection.commit()

    writer = threading.Thread(target=increment_until_stopped)
    writer.start()
    try:
        snapshots = []
        for attempt in range(20):
            copies = [tmp_path / f"{attempt}-{path.name}" for path in paths]
            sqlite_copy.snapshot_databases(dict(zip(paths, copies, strict=True)))
            counters = []
            for copy in copies:
                assert copy.stat().st_mode & 0o777 == 0o600
                with closing(sqlite3.connect(copy)) as connection:
                    counters.append(connection.execute("SELECT n FROM t").fetchone()[0])
            snapshots.append(tuple(counters))
    finally:
        stop.set()
        writer.join()
    assert all(first - second in {0, 1} for first, second in snapshots), snapshots
    assert not list(tmp_path.glob("*-*.sqlite-*"))


def write_backup(directory: Path, name: str, source: Path) -> Path:
    parts = {name: archive.describe_file(source)}
    archive.write(directory / "a.tgz", BackupManifest("0.1.0", "2026-11-30T00:00:00+00:00", parts, {}), {name: source})
    return directory / "a.tgz"


def test_restore_upgrades_old_schema(tmp_path: Path, cli: CommandLine) -> None:
    source = tmp_path / "old.sqlite"
    with closing(sqlite3.connect(source)) as connection:
        connection.execute("CREATE TABLE older (n)")
    assert cli("admin", "restore", write_backup(tmp_path, archive.STATE_DATABASE_NAME, source)).code == ExitCode.OK
    with closing(sqlite3.connect(cli.state / "configdb-sync.sqlite")) as connection:
        assert connection.execute(f"SELECT version_num FROM {STORE_TABLES.version_table}").fetchone() == (
            STORE_TABLES.head,
        )
        assert connection.execute("SELECT * FROM older").fetchall() == []
        assert connection.execute("PRAGMA journal_mode").fetchone() == ("wal",)


@pytest.mark.parametrize("name", [archive.STATE_DATABASE_NAME, archive.CONFIGDB_DATABASE_NAME])
def test_newer_schema_is_rejected(tmp_path: Path, cli: CommandLine, name: str) -> None:
    source = tmp_path / "new.sqlite"
    open_database = open_store if name == archive.STATE_DATABASE_NAME else open_configdb
    with closing(open_database(f"sqlite:///{source}")):
        pass
    table = STORE_TABLES.version_table if name == archive.STATE_DATABASE_NAME else "configdb_schema"
    with closing(sqlite3.connect(source)) as connection:
        connection.execute(f"UPDATE {table} SET version_num = '9999'")
        connection.commit()
        connection.execute("PRAGMA journal_mode=DELETE")
    result = cli("admin", "restore", write_backup(tmp_path, name, source))
    assert result.code == ExitCode.USAGE
    assert "version" in result.err
    assert list(cli.state.iterdir()) == []


def test_corrupt_database_is_rejected(tmp_path: Path, cli: CommandLine) -> None:
    (tmp_path / "x").write_bytes(b"SQLite format 3\0" + b"x" * 5000)
    result = cli("admin", "restore", write_backup(tmp_path, archive.CONFIGDB_DATABASE_NAME, tmp_path / "x"))
    assert result.code == ExitCode.USAGE
    assert "in the backup is damaged" in result.err
    assert list(cli.state.iterdir()) == []
