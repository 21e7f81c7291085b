"""The file of Fernet keys that encrypt stored data. It is kept outside the databases.

The file has one key per line. The first key encrypts, and any key can decrypt. Each ciphertext starts with the ID of
its key, so an error can name a missing key. See ``docs/design/storage.md``.
"""

import contextlib
import fcntl
import hashlib
import hmac
import os
import re
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from sqlalchemy.exc import DontWrapMixin
lazy import cryptography.fernet

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.private_files import create_private_file, open_descriptor, read_private_file
from configdb_sync.errors import DamagedStateError, NewerFormatError, SettingsError, StateError

if TYPE_CHECKING:
    from cryptography.fernet import Fernet

_SIGNATURE = b"\xc5CS"
MAGIC = _SIGNATURE + str(formats.CIPHERTEXT.version).encode("ascii")
"""The bytes that start every ciphertext, before the key ID.

None of the plaintext formats (zlib data, JSON or packed key digests) can start with these bytes.
"""
_CIPHERTEXT_VERSION = re.compile(_SIGNATURE + rb"(\d)")
_KEY_FILE_VERSION = re.compile(rb"format (\d{1,9})\b")
"""Matches the format version on the first line of a key file. Files in format 1 do not have this line."""
KEY_ID_DIGITS = 8
_MAX_FILE_BYTES = 1 << 16


class EncryptionKeyError(StateError, DontWrapMixin):
    """A key is missing, or encrypted data is corrupt."""


class CorruptCiphertextError(EncryptionKeyError, DamagedStateError):
    """Encrypted data failed its integrity check."""


@dataclass(frozen=True)
class EncryptionKey:
    """An encryption key. ``text`` is its line in the key file."""

    text: bytes = field(repr=False)
    fernet: Fernet = field(repr=False)
    address_key: bytes = field(repr=False)
    id: str

    @property
    def prefix(self) -> bytes:
        """The prefix of all ciphertexts that this key produces."""
        return MAGIC + bytes.fromhex(self.id)


def parse_encryption_key(encoded_key: bytes) -> EncryptionKey:
    """Parse a line of the key file. Raises ``ValueError`` if it is not a Fernet key."""
    fernet = cryptography.fernet.Fernet(encoded_key)
    raw_key = urlsafe_b64decode(encoded_key)
    key_id = hashlib.sha256(b"configdb-sync key id\0" + raw_key).hexdigest()[:KEY_ID_DIGITS]
    return EncryptionKey(encoded_key, fernet, hmac.digest(raw_key, b"configdb-sync addresses", "sha256"), key_id)


class Keyring:
    """The encryption keys from a key file. They are reloaded when the file changes. Thread-safe."""

    def __init__(self, path: Path) -> None:
        """Load the keys. Raises ``SettingsError`` if the file is unreadable, is not private, or has no keys."""
        self.path = path
        self._loaded_signature: tuple[int, ...] = ()
        self._keys: tuple[EncryptionKey, ...] = ()
        self._load()

    @property
    def keys(self) -> tuple[EncryptionKey, ...]:
        """All keys, starting with the primary one."""
        if self._read_file_signature() != self._loaded_signature:
            # Keep the loaded keys while the file is unreadable.
            with contextlib.suppress(SettingsError, NewerFormatError):
                self._load()
        return self._keys

    @property
    def primary(self) -> EncryptionKey:
        """The key that encrypts new data."""
        return self.keys[0]

    def find_key(self, key_id: str) -> EncryptionKey | None:
        """Return the key with this ID, or None. The file is checked only if the key is not loaded yet."""
        return next((key for key in self._keys if key.id == key_id), None) or next(
            (key for key in self.keys if key.id == key_id), None
        )

    def encrypt(self, content: bytes) -> bytes:
        """Encrypt bytes with the primary key."""
        key = self.primary
        return key.prefix + urlsafe_b64decode(key.fernet.encrypt(content))

    def decrypt(self, ciphertext: bytes, description: str) -> bytes:
        """Decrypt bytes, or raise ``EncryptionKeyError``. ``description`` identifies the data in error messages."""
        key_id = get_key_id(ciphertext)
        key = self.find_key(key_id)
        if key is None:
            raise build_missing_key_error(description, key_id, self.path)
        try:
            return key.fernet.decrypt(urlsafe_b64encode(ciphertext[len(key.prefix) :]))
        except cryptography.fernet.InvalidToken:
            raise CorruptCiphertextError(
                f"{description} contains data that was encrypted with key {key_id}, but is corrupt or was modified",
                hint="restore the data from a backup",
            ) from None

    def derive_address(self, digest: str) -> str:
        """Return the ID (address) under which a blob is stored in an encrypted database.

        ``digest`` is the SHA-256 of the blob's content. The ID is an HMAC of the digest, and depends on the primary
        encryption key.
        """
        mac = hmac.new(self.primary.address_key, digest.encode("ascii"), "sha256").hexdigest()
        return f"k{mac[:63]}"  # "k" marks a keyed address, which must be as long as a plain one

    def _read_file_signature(self) -> tuple[int, ...]:
        try:
            file_stat = self.path.stat()
        except OSError:
            return ()
        return file_stat.st_mtime_ns, file_stat.st_ino, file_stat.st_size

    def _load(self) -> None:
        signature = self._read_file_signature()
        self._keys = read_key_file(self.path)
        self._loaded_signature = signature


def is_encrypted(content: bytes) -> bool:
    """Return whether bytes are a ciphertext."""
    return content.startswith(MAGIC)


def check_ciphertext_version(content: bytes, description: str) -> None:
    """Raise ``NewerFormatError`` if data is encrypted in a newer format, so that it is not mistaken for plaintext."""
    if match := _CIPHERTEXT_VERSION.match(content):
        formats.CIPHERTEXT.check_version(int(match[1]), f"the encrypted data in {description}")


def get_key_id(ciphertext: bytes) -> str:
    """Return the ID of the key that produced a ciphertext."""
    return ciphertext[len(MAGIC) : len(MAGIC) + KEY_ID_DIGITS // 2].hex()


def build_missing_key_error(description: str, key_id: str, path: Path | None) -> EncryptionKeyError:
    """Return the error for a missing key. ``path`` is the key file, or None if no key file is configured."""
    if path is None:
        return EncryptionKeyError(
            f"{description} is encrypted with key {key_id}, and no key file is set",
            hint="set 'key_file' to the file that contains this key",
        )
    hint = "restore the key file that contains this key; the data cannot be read without it"
    if (dropped_key_file := _get_dropped_key_file(path, key_id)).exists():
        hint = f"the key was dropped; to use it again, append {dropped_key_file} to the key file"
    return EncryptionKeyError(f"{description} is encrypted with key {key_id}, which is not in {path}", hint=hint)


def read_key_file(path: Path) -> tuple[EncryptionKey, ...]:
    """Return the keys in a file. Raises ``SettingsError``, which never shows any part of a key."""
    content = read_private_file(
        path,
        "the key file",
        limit=_MAX_FILE_BYTES,
        hint="restore your copy of the key file (backups do not include it); if nothing is encrypted yet,"
        " run `configdb-sync admin encryption create-key FILE`",
    )
    if match := _KEY_FILE_VERSION.match(content):
        formats.KEY_FILE.check_version(int(match[1]), f"the key file {path}")
    keys = []
    for line_number, line in enumerate(content.split(b"\n"), 1):
        if not line.strip() or line.startswith(b"#"):
            continue
        try:
            keys.append(parse_encryption_key(line.strip()))
        except ValueError:
            raise SettingsError(
                f"the key file {path} has an invalid key at line {line_number}", hint="restore your copy of the file"
            ) from None
    if not keys:
        raise SettingsError(
            f"the key file {path} has no keys",
            hint="restore your copy of the file; if nothing is encrypted yet, remove the file and run"
            " `configdb-sync admin encryption create-key FILE`",
        )
    return tuple(keys)


def _generate_key() -> EncryptionKey:
    return parse_encryption_key(cryptography.fernet.Fernet.generate_key())


def create_key_file(path: Path) -> EncryptionKey:
    """Create a private key file with one new key. Raises ``SettingsError`` if it exists or cannot be created."""
    key = _generate_key()
    try:
        with create_private_file(path) as file:
            file.write(key.text + b"\n")
    except OSError as error:
        hint = (
            "run `configdb-sync admin encryption add-key` to add a key to the existing file"
            if path.exists()
            else "choose a file in an existing directory"
        )
        raise SettingsError(f"cannot create the key file {path}: {error.strerror}", hint=hint) from None
    return key


def add_key(path: Path) -> EncryptionKey:
    """Add a new primary key to a key file. Raises ``SettingsError``."""
    new_key = _generate_key()
    with _lock_for_update(path) as write_keys:
        write_keys(path, (new_key, *read_key_file(path)))
    return new_key


def drop_key(path: Path, key_id: str, check_unused: Callable[[], None]) -> Path:
    """Move a key out of the key file into a separate file, and return the path of that file.

    ``check_unused`` is called first, and raises an exception if the key is still in use. The key is moved rather than
    deleted, because it may still be needed to read backups, or by another state directory that uses the same key file.

    Raises ``SettingsError`` if the key is unknown or is the primary key, or if the key file cannot be updated.
    """
    with _lock_for_update(path) as write_keys:
        keys = read_key_file(path)
        if key_id not in {key.id for key in keys}:
            raise SettingsError(
                f"the key file {path} has no key {key_id[:40]!r}",
                hint="run `configdb-sync admin encryption list-keys` to see the available keys",
            )
        if key_id == keys[0].id:
            raise SettingsError(
                f"key {key_id} is the primary key, so it cannot be dropped",
                hint="first run `configdb-sync admin encryption add-key` and `configdb-sync admin encryption convert`",
            )
        check_unused()
        dropped_key_file = _get_dropped_key_file(path, key_id)
        write_keys(dropped_key_file, [key for key in keys if key.id == key_id])
        write_keys(path, [key for key in keys if key.id != key_id])
    return dropped_key_file


def _get_dropped_key_file(path: Path, key_id: str) -> Path:
    path = path.resolve()
    return path.with_name(f"{path.name}.dropped-{key_id}")


@contextlib.contextmanager
def _lock_for_update(path: Path) -> Iterator[Callable[[Path, Sequence[EncryptionKey]], None]]:
    """Lock a key file, and yield a function that writes keys to it or to a file next to it. Symlinks are preserved."""
    path = path.resolve()

    def write_keys(target: Path, keys: Sequence[EncryptionKey]) -> None:
        temporary_path = path.with_name(f".{path.name}.{os.getpid()}")
        temporary_path.unlink(missing_ok=True)
        try:
            with create_private_file(temporary_path) as file:
                file_stat = path.stat()
                if file_stat.st_uid != os.geteuid():
                    os.fchown(file.fileno(), file_stat.st_uid, file_stat.st_gid)
                file.writelines(key.text + b"\n" for key in keys)
            temporary_path.replace(target.resolve())
            os.fsync(directory_descriptor)
        finally:
            temporary_path.unlink(missing_ok=True)

    hint = "move the key file to a directory that you can write to"
    with (
        SettingsError.wrap(OSError, f"cannot update the key file {path}", hint=hint),
        open_descriptor(path.parent, os.O_RDONLY | os.O_DIRECTORY) as directory_descriptor,
    ):
        fcntl.flock(directory_descriptor, fcntl.LOCK_EX)
        yield write_keys
