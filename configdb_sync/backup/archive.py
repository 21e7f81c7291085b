"""The backup file format: a gzipped tar archive whose first member is a manifest.

The manifest lists the size and digest of every file. Archives are treated as untrusted input.
"""

from __future__ import annotations

import contextlib
import hashlib
import io
import os
import tarfile
import zlib
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import IO, Annotated

import msgspec

from configdb_sync.common.private_files import create_private_file, open_private_file
from configdb_sync.errors import StateError

FORMAT_VERSION = 1
MANIFEST_NAME = "manifest.json"
MAX_MANIFEST_BYTES = 1 << 20

STATE_DATABASE_NAME = "configdb-sync.sqlite"
CONFIGDB_DATABASE_NAME = "configdb.sqlite"
SECRET_NAMES = ("mask.key", "configdb.token", "tenants.token", "tenants-public.key")
PART_NAMES = (STATE_DATABASE_NAME, CONFIGDB_DATABASE_NAME, *SECRET_NAMES)
"""The files that a backup may contain. Any other member name is rejected, so it is never used as a path."""

_CHUNK_BYTES = 1 << 20
_BAD_BACKUP_HINT = "use another backup"
_NEWER_VERSION_HINT = "restore it with the version that created it, or a newer one"
_EXTENDED_HEADER_TYPES = frozenset(
    {
        tarfile.XHDTYPE,
        tarfile.XGLTYPE,
        tarfile.SOLARIS_XHDTYPE,
        tarfile.GNUTYPE_LONGNAME,
        tarfile.GNUTYPE_LONGLINK,
        tarfile.GNUTYPE_SPARSE,
    }
)


class BackupFile(msgspec.Struct, frozen=True):
    """The size in bytes and the hexadecimal SHA-256 digest of a file in a backup."""

    size: Annotated[int, msgspec.Meta(ge=0)]
    sha256: Annotated[str, msgspec.Meta(pattern=r"\A[0-9a-f]{64}\Z")]


class BackupManifest(msgspec.Struct, frozen=True):
    """The table of contents of a backup.

    ``version`` is the version of configdb-sync that wrote it, and ``created`` is an ISO 8601 time.
    ``external_databases`` holds the URLs, without passwords, of the non-SQLite databases that were left out.
    """

    version: str
    created: str
    parts: Mapping[str, BackupFile]
    # Existing backups use this name, and changing it would take a new FORMAT_VERSION.
    external_databases: Mapping[str, str] = msgspec.field(name="elsewhere")
    format: int = FORMAT_VERSION


class _ManifestHeader(msgspec.Struct):
    """The only field that manifests of all formats share."""

    format: int


def encode_manifest(manifest: BackupManifest) -> bytes:
    """Serialize a manifest to JSON."""
    return msgspec.json.format(msgspec.json.encode(manifest)) + b"\n"


def decode_manifest(content: bytes) -> BackupManifest:
    """Parse a manifest. Raises ``StateError`` if it is invalid or has an unsupported format."""
    try:
        format_version = msgspec.json.decode(content, type=_ManifestHeader).format
        if format_version != FORMAT_VERSION:
            raise StateError(
                f"the backup has format {format_version}, but this version only reads format {FORMAT_VERSION}",
                hint=_NEWER_VERSION_HINT,
            )
        manifest = msgspec.json.decode(content, type=BackupManifest)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        raise StateError("the backup has an invalid manifest", hint=_BAD_BACKUP_HINT) from None
    # These strings are printed, so they must not contain terminal escape sequences.
    if not all(map(str.isprintable, (manifest.version, manifest.created, *manifest.external_databases.values()))):
        raise StateError("the backup's manifest contains control characters", hint=_BAD_BACKUP_HINT)
    for name in manifest.parts:
        if name not in PART_NAMES:
            raise StateError(f"the backup contains an unknown file {name[:60]!r}", hint=_NEWER_VERSION_HINT)
    return manifest


class _PlainTarInfo(tarfile.TarInfo):
    """A tar member without extended headers, which ``write`` never produces.

    ``tarfile`` reads extended headers into memory and follows chains of them without limit, so they are rejected
    before they are read.
    """

    # Only the member's first block has been read at this point. The public `frombuf` is not called by every Python
    # version.
    def _proc_member(self, archive: tarfile.TarFile) -> tarfile.TarInfo:
        if self.type in _EXTENDED_HEADER_TYPES or self.size < 0:
            raise tarfile.ReadError("unsupported tar header")
        return super()._proc_member(archive)  # type: ignore[misc,no-any-return]


def describe_file(path: Path) -> BackupFile:
    """Return the size and digest of a file."""
    with path.open("rb") as file:
        return BackupFile(path.stat().st_size, hashlib.file_digest(file, "sha256").hexdigest())


def write(path: Path, manifest: BackupManifest, files: Mapping[str, Path]) -> None:
    """Atomically write an archive with mode 0600. ``files`` maps member names to source paths.

    Raises ``StateError`` if ``path`` exists or cannot be written.
    """
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    try:
        if path.exists():
            raise StateError(f"{path} already exists", hint="choose another file name")
        with (
            create_private_file(temporary) as file,
            tarfile.open(fileobj=file, mode="w:gz", compresslevel=6, format=tarfile.USTAR_FORMAT) as tar,
        ):
            _add_member(tar, MANIFEST_NAME, io.BytesIO(content := encode_manifest(manifest)), len(content))
            for name, source in files.items():
                with source.open("rb") as source_file:
                    _add_member(tar, name, source_file, manifest.parts[name].size)
        # Unlike a rename, a hard link fails if the target exists.
        os.link(temporary, path)
    except OSError as error:
        raise StateError(
            f"the backup {path} cannot be written: {error.strerror or error}", hint="choose another file name"
        ) from None
    finally:
        with contextlib.suppress(OSError):
            temporary.unlink(missing_ok=True)


def _add_member(tar: tarfile.TarFile, name: str, source: IO[bytes], size: int) -> None:
    member = tarfile.TarInfo(name)
    member.size, member.mode = size, 0o600
    tar.addfile(member, source)


def unpack(path: Path, directory: Path) -> BackupManifest:
    """Extract a backup into a directory and return its manifest.

    Only regular files named in ``PART_NAMES`` that match the manifest are extracted. Raises ``StateError`` if the
    archive contains anything else, and ``SettingsError`` if other users can access it.
    """
    try:
        # Anyone who can read a backup has all its passwords, and anyone who can write it controls the restored state.
        with (
            open_private_file(path, "the backup", hint=_BAD_BACKUP_HINT) as file,
            tarfile.open(fileobj=file, mode="r:gz", tarinfo=_PlainTarInfo) as tar,
        ):
            members = _iter_members(tar)
            name, manifest_file = next(members, (None, None))
            if name != MANIFEST_NAME or manifest_file is None:
                raise StateError(f"{path} is not a configdb-sync backup", hint=_BAD_BACKUP_HINT)
            manifest = decode_manifest(manifest_file.read(MAX_MANIFEST_BYTES + 1)[:MAX_MANIFEST_BYTES])
            pending_parts = dict(manifest.parts)
            for name, content in members:
                if name not in pending_parts:
                    raise StateError(
                        f"{path} contains a duplicate or unlisted file {name[:60]!r}",
                        hint=_BAD_BACKUP_HINT,
                    )
                _extract(directory / name, content, pending_parts.pop(name))
    except (tarfile.TarError, EOFError, zlib.error):
        raise StateError(f"{path} is damaged or not a backup", hint=_BAD_BACKUP_HINT) from None
    except OSError as error:
        raise StateError(
            f"the backup {path} cannot be read: {error.strerror or 'not an archive'}", hint=_BAD_BACKUP_HINT
        ) from None
    if pending_parts:
        raise StateError(f"{path} is incomplete: missing {', '.join(sorted(pending_parts))}", hint=_BAD_BACKUP_HINT)
    return manifest


def _iter_members(tar: tarfile.TarFile) -> Iterator[tuple[str, IO[bytes]]]:
    for member in tar:
        content = tar.extractfile(member) if member.isreg() else None
        if content is None or member.name not in {MANIFEST_NAME, *PART_NAMES}:
            raise StateError(
                f"the archive contains an unexpected entry {member.name[:60]!r}; nothing was restored",
                hint="use an unmodified file created by `configdb-sync admin backup FILE`",
            )
        yield member.name, content


def _extract(target: Path, content: IO[bytes], part: BackupFile) -> None:
    digest, remaining_bytes = hashlib.sha256(), part.size
    with create_private_file(target) as file:
        while chunk := content.read(_CHUNK_BYTES):
            remaining_bytes -= len(chunk)
            if remaining_bytes < 0:
                break
            digest.update(chunk)
            file.write(chunk)
    if remaining_bytes or digest.hexdigest() != part.sha256:
        raise StateError(
            f"{target.name} in the backup does not match the manifest: the archive is damaged or was modified",
            hint=_BAD_BACKUP_HINT,
        )
