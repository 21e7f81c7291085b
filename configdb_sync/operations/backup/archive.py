"""The backup file format: a gzipped tar archive whose first member is a manifest.

The manifest lists the size and digest of every file. Archives are treated as untrusted input.
"""

import gzip
import hashlib
import io
import tarfile
import zlib
from collections.abc import Iterator, Mapping
from datetime import datetime
from pathlib import Path
from typing import IO, Annotated

import msgspec

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.private_files import create_private_file, open_private_file
from configdb_sync.errors import StateError

MANIFEST_NAME = "manifest.json"
MAX_MANIFEST_BYTES = 1 << 20

STATE_DATABASE_NAME = "configdb-sync.sqlite"
CONFIGDB_DATABASE_NAME = "configdb.sqlite"
SECRET_NAMES = ("mask.key", "configdb.token", "tenants.token", "tenants-public.key")
PART_NAMES = (STATE_DATABASE_NAME, CONFIGDB_DATABASE_NAME, *SECRET_NAMES)
"""The files that a backup may contain. Any other member name is rejected, so it is never used as a path."""

_CHUNK_BYTES = 1 << 20
_END_OF_ARCHIVE = bytes(tarfile.BLOCKSIZE)
_BAD_BACKUP_HINT = "use another backup"
_NEWER_VERSION_HINT = "restore the backup with the version of configdb-sync that created it, or a newer one"


class BackupFile(msgspec.Struct, frozen=True):
    """The size in bytes and the hexadecimal SHA-256 digest of a file in a backup."""

    size: Annotated[int, msgspec.Meta(ge=0)]
    sha256: Annotated[str, msgspec.Meta(pattern=r"\A[0-9a-f]{64}\Z")]


class BackupManifest(msgspec.Struct, frozen=True):
    """The table of contents of a backup.

    ``version`` is the version of configdb-sync that wrote it, and ``created`` is an ISO 8601 time.
    ``external_databases`` holds the URLs, without passwords, of the non-SQLite databases that were not backed up.
    """

    version: str
    created: str
    parts: Mapping[str, BackupFile]
    external_databases: Mapping[str, str]
    format: int = formats.BACKUP.version


class _ManifestHeader(msgspec.Struct):
    """The manifest's format version, which is the only field that every format is guaranteed to have."""

    format: Annotated[int, msgspec.Meta(ge=1)]


def encode_manifest(manifest: BackupManifest) -> bytes:
    """Serialize a manifest to JSON."""
    return msgspec.json.format(msgspec.json.encode(manifest)) + b"\n"


def decode_manifest(content: bytes) -> BackupManifest:
    """Parse a manifest. Raises ``StateError`` if it is invalid or has an unsupported format."""
    try:
        formats.BACKUP.check_version(msgspec.json.decode(content, type=_ManifestHeader).format)
        manifest = msgspec.json.decode(content, type=BackupManifest)
        datetime.fromisoformat(manifest.created)
    except msgspec.DecodeError, ValueError, RecursionError:
        raise StateError("the backup has an invalid manifest", hint=_BAD_BACKUP_HINT) from None
    # These strings are printed, so they must not contain terminal escape sequences.
    if not all(map(str.isprintable, (manifest.version, manifest.created, *manifest.external_databases.values()))):
        raise StateError("the backup's manifest contains control characters", hint=_BAD_BACKUP_HINT)
    for name in manifest.parts:
        if name not in PART_NAMES:
            raise StateError(f"the backup contains an unknown file {name[:60]!r}", hint=_NEWER_VERSION_HINT)
    return manifest


def describe_file(path: Path) -> BackupFile:
    """Return the size and digest of a file."""
    with path.open("rb") as file:
        return BackupFile(path.stat().st_size, hashlib.file_digest(file, "sha256").hexdigest())


def write(path: Path, manifest: BackupManifest, paths_by_name: Mapping[str, Path]) -> None:
    """Write an archive to a new file with mode 0600. ``paths_by_name`` maps member names to source paths.

    Raises ``OSError``.
    """
    with (
        create_private_file(path) as file,
        tarfile.open(fileobj=file, mode="w:gz", compresslevel=6, format=tarfile.USTAR_FORMAT) as tar,
    ):
        _add_member(tar, MANIFEST_NAME, io.BytesIO(content := encode_manifest(manifest)), len(content))
        for name, source_path in paths_by_name.items():
            with source_path.open("rb") as source_file:
                _add_member(tar, name, source_file, manifest.parts[name].size)


def _add_member(tar: tarfile.TarFile, name: str, source: IO[bytes], size: int) -> None:
    member = tarfile.TarInfo(name)
    member.size, member.mode = size, 0o600
    tar.addfile(member, source)


def unpack(path: Path, directory: Path) -> BackupManifest:
    """Extract a backup into a directory and return its manifest.

    Every file must be a regular file, have a name from ``PART_NAMES``, and match the manifest. Otherwise,
    ``StateError`` is raised.

    A backup contains secrets, so ``SettingsError`` is raised if other users can access the archive.
    """
    try:
        # Anyone who can read a backup has all its passwords, and anyone who can write it controls the restored state.
        with (
            open_private_file(path, "the backup", hint=_BAD_BACKUP_HINT) as file,
            gzip.GzipFile(fileobj=file, mode="rb") as stream,
        ):
            member = _read_member_header(stream)
            if member is None or member.name != MANIFEST_NAME or member.size > MAX_MANIFEST_BYTES:
                raise StateError(f"{path} is not a configdb-sync backup", hint=_BAD_BACKUP_HINT)
            manifest = decode_manifest(b"".join(_iter_member_chunks(stream, member)))
            pending_files = dict(manifest.parts)
            while (member := _read_member_header(stream)) is not None:
                if member.name not in pending_files:
                    raise StateError(
                        f"{path} contains a duplicate or unlisted file {member.name[:60]!r}",
                        hint=_BAD_BACKUP_HINT,
                    )
                _extract_and_verify(
                    directory / member.name, _iter_member_chunks(stream, member), pending_files.pop(member.name)
                )
    except tarfile.TarError, gzip.BadGzipFile, EOFError, zlib.error:
        raise StateError(f"{path} is damaged or not a backup", hint=_BAD_BACKUP_HINT) from None
    except OSError as error:
        # The cause may be either the backup or the target directory, so do not report the backup as damaged.
        raise StateError(
            f"cannot unpack the backup {path} into {directory.parent}: {error.strerror or 'not an archive'}",
            hint="check both paths",
        ) from None
    if pending_files:
        raise StateError(f"{path} is incomplete: missing {', '.join(sorted(pending_files))}", hint=_BAD_BACKUP_HINT)
    return manifest


def _read_member_header(stream: gzip.GzipFile) -> tarfile.TarInfo | None:
    """Read and validate the next member's header. Return None at the end of the archive.

    The member must be a regular file with a known name. ``TarFile`` is not used for reading, because it loads extended
    headers into memory without limiting their size or number. ``write`` never produces extended headers.
    """
    block = _read_exactly(stream, tarfile.BLOCKSIZE)
    if block == _END_OF_ARCHIVE:
        return None
    member = tarfile.TarInfo.frombuf(block, "utf-8", "surrogateescape")
    if member.type != tarfile.REGTYPE or member.size < 0 or member.name not in {MANIFEST_NAME, *PART_NAMES}:
        raise StateError(
            f"the archive is damaged or was modified: unexpected entry {member.name[:60]!r}; nothing was restored",
            hint="use an unmodified file created by `configdb-sync admin backup FILE`",
        )
    return member


def _iter_member_chunks(stream: gzip.GzipFile, member: tarfile.TarInfo) -> Iterator[bytes]:
    """Yield the content of the member whose header was just read, then skip the padding up to the next header."""
    for offset in range(0, member.size, _CHUNK_BYTES):
        yield _read_exactly(stream, min(_CHUNK_BYTES, member.size - offset))
    _read_exactly(stream, -member.size % tarfile.BLOCKSIZE)


def _read_exactly(stream: gzip.GzipFile, size: int) -> bytes:
    content = stream.read(size)
    if len(content) < size:
        raise EOFError
    return content


def _extract_and_verify(target_path: Path, chunks: Iterator[bytes], manifest_entry: BackupFile) -> None:
    """Extract a file. Raises ``StateError`` if its size or digest does not match the manifest."""
    digest, remaining_bytes = hashlib.sha256(), manifest_entry.size
    with create_private_file(target_path) as file:
        for chunk in chunks:
            remaining_bytes -= len(chunk)
            if remaining_bytes < 0:
                break
            digest.update(chunk)
            file.write(chunk)
    if remaining_bytes or digest.hexdigest() != manifest_entry.sha256:
        raise StateError(
            f"{target_path.name} in the backup does not match the manifest: the archive is damaged or was modified",
            hint=_BAD_BACKUP_HINT,
        )
