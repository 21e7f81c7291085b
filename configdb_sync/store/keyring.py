"""The keys that encrypt (*seal*) stored contents: a file of Fernet keys, outside of every database (U30).

One key a line; the first seals, each opens what it sealed. Sealed contents name their key by an id, a digest of the
key, so an error can say which key is missing. ``docs/decisions/secrets-at-rest.md``.
"""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import hmac
import os
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from sqlalchemy.exc import DontWrapMixin

from configdb_sync.common.private_files import create_private_file, read_private_file
from configdb_sync.errors import SettingsError, StateError

if TYPE_CHECKING:
    from cryptography.fernet import Fernet


MAGIC = b"\xc5CS1"
"""The beginning of sealed bytes; the key's id follows. No other content begins so: zlib's, JSON, or a count of keys."""
KEY_ID_DIGITS = 8
_MAX_FILE_BYTES = 1 << 16


class EncryptionKeyError(StateError, DontWrapMixin):
    """A key is missing, or sealed contents were changed."""


@dataclass(frozen=True)
class EncryptionKey:
    """One key. ``text`` is its line in the file."""

    text: bytes = field(repr=False)
    fernet: Fernet = field(repr=False)
    address_key: bytes = field(repr=False)
    id: str

    @property
    def prefix(self) -> bytes:
        """The beginning of everything that it sealed."""
        return MAGIC + bytes.fromhex(self.id)


def parse_encryption_key(text: bytes) -> EncryptionKey:
    """Return the key of a line. Raises ``ValueError`` if it is no Fernet key."""
    # Late: most installations have no keys.
    from cryptography.fernet import Fernet

    fernet = Fernet(text)
    raw = urlsafe_b64decode(text)
    number = hashlib.sha256(b"configdb-sync key id\0" + raw).hexdigest()[:KEY_ID_DIGITS]
    return EncryptionKey(text, fernet, hmac.digest(raw, b"configdb-sync addresses", "sha256"), number)


class Keyring:
    """The keys of one file, read again when the file changes or an unknown key is needed.

    Safe for several threads.
    """

    def __init__(self, path: Path) -> None:
        """Raise ``SettingsError`` for a file that others may read, that holds no keys, or can't be read."""
        self.path = path
        self._loaded_signature: tuple[int, ...] = ()
        self._keys: tuple[EncryptionKey, ...] = ()
        self._load()

    @property
    def keys(self) -> tuple[EncryptionKey, ...]:
        """All keys, the one that seals first."""
        if self._read_file_signature() != self._loaded_signature:
            # While the file can't be read the known keys stay.
            with contextlib.suppress(SettingsError):
                self._load()
        return self._keys

    @property
    def primary(self) -> EncryptionKey:
        """The key that seals."""
        return self.keys[0]

    def find_key(self, key_id: str) -> EncryptionKey | None:
        """Return a key by its id, None if the file doesn't hold it."""
        return next((key for key in self._keys if key.id == key_id), None) or next(
            (key for key in self.keys if key.id == key_id), None
        )

    def encrypt(self, content: bytes) -> bytes:
        """Return bytes sealed with the first key."""
        key = self.primary
        return key.prefix + urlsafe_b64decode(key.fernet.encrypt(content))

    def decrypt(self, ciphertext: bytes, description: str) -> bytes:
        """Return what was sealed; ``what`` names in errors what holds it. Raises ``EncryptionKeyError``."""
        from cryptography.fernet import InvalidToken

        number = get_key_id(ciphertext)
        key = self.find_key(number)
        if key is None:
            raise build_missing_key_error(description, number, self.path)
        try:
            return key.fernet.decrypt(urlsafe_b64encode(ciphertext[len(key.prefix) :]))
        except InvalidToken:
            raise EncryptionKeyError(
                f"{description} holds contents that key {number} encrypted and that were damaged or changed since",
                hint="bring it back from a backup",
            ) from None

    def derive_address(self, plain: str) -> str:
        """Return the address of a content under the first key; ``plain`` is the sha256 of its text."""
        return f"k{hmac.new(self.primary.address_key, plain.encode('ascii'), 'sha256').hexdigest()[:63]}"

    def _read_file_signature(self) -> tuple[int, ...]:
        try:
            found = self.path.stat()
        except OSError:
            return ()
        return found.st_mtime_ns, found.st_ino, found.st_size

    def _load(self) -> None:
        seen = self._read_file_signature()
        self._keys = read_key_file(self.path)
        self._loaded_signature = seen


def is_encrypted(content: bytes) -> bool:
    """Return whether bytes are sealed."""
    return content.startswith(MAGIC)


def get_key_id(ciphertext: bytes) -> str:
    """Return the id of the key that sealed bytes name."""
    return ciphertext[len(MAGIC) : len(MAGIC) + KEY_ID_DIGITS // 2].hex()


def build_missing_key_error(description: str, key_id: str, path: Path | None) -> EncryptionKeyError:
    """Return the error for a missing key; ``path`` is the key file, None if none is set."""
    if path is None:
        return EncryptionKeyError(
            f"{description} is encrypted with key {key_id}, and no key file is set",
            hint="name it by the setting key_file",
        )
    return EncryptionKeyError(
        f"{description} is encrypted with key {key_id}, which is not in {path}",
        hint="bring back the key file that holds it; without this key nobody can read it",
    )


def read_key_file(path: Path) -> tuple[EncryptionKey, ...]:
    """Return the keys of a file. Raises ``SettingsError``; no error shows a part of a key."""
    content = read_private_file(
        path,
        "the key file",
        limit=_MAX_FILE_BYTES,
        hint="`configdb-sync admin encryption create-key` makes one; a lost one is in no backup",
    )
    keys = []
    for number, line in enumerate(content.splitlines(), 1):
        if not line.strip() or line.startswith(b"#"):
            continue
        try:
            keys.append(parse_encryption_key(line.strip()))
        except ValueError:
            raise SettingsError(
                f"the key file {path} has no key at line {number}", hint="bring back your copy of the file"
            ) from None
    if not keys:
        raise SettingsError(
            f"the key file {path} holds no key", hint="`configdb-sync admin encryption create-key` makes one"
        )
    return tuple(keys)


def _generate_key() -> EncryptionKey:
    from cryptography.fernet import Fernet

    return parse_encryption_key(Fernet.generate_key())


def create_key_file(path: Path) -> EncryptionKey:
    """Write a new file of mode 0600 with one new key. Raises ``SettingsError`` if there is one, or it can't be made."""
    key = _generate_key()
    try:
        with create_private_file(path) as file:
            file.write(key.text + b"\n")
    except OSError as error:
        hint = (
            "`configdb-sync admin encryption add-key` adds a key to one"
            if path.exists()
            else "name a file in a directory that is there"
        )
        raise SettingsError(f"the key file {path} can't be made: {error.strerror}", hint=hint) from None
    return key


def add_key(path: Path) -> EncryptionKey:
    """Add a new key to a file, as the first one. Raises ``SettingsError``."""
    new = _generate_key()
    with _lock_for_update(path) as replace:
        replace((new, *read_key_file(path)))
    return new


def drop_key(path: Path, key_id: str, check_unused: Callable[[], None]) -> None:
    """Remove a key from a file unless ``unused`` raises. Raises ``SettingsError``, and what ``unused`` raises."""
    with _lock_for_update(path) as replace:
        keys = read_key_file(path)
        if key_id not in {key.id for key in keys}:
            raise SettingsError(
                f"the key file {path} has no key {key_id[:40]!r}",
                hint="`configdb-sync admin encryption list-keys` shows its keys",
            )
        if key_id == keys[0].id:
            raise SettingsError(
                f"key {key_id} is the one that encrypts",
                hint="`configdb-sync admin encryption add-key`, `configdb-sync admin encryption convert`, and drop it then",
            )
        check_unused()
        replace([key for key in keys if key.id != key_id])


@contextlib.contextmanager
def _lock_for_update(path: Path) -> Iterator[Callable[[Sequence[EncryptionKey]], None]]:
    """Yield a function that replaces a file's keys; one process at a time. A link to the file stays one."""
    path = path.resolve()

    def replace(keys: Sequence[EncryptionKey]) -> None:
        temporary = path.with_name(f".{path.name}.{os.getpid()}")
        temporary.unlink(missing_ok=True)
        try:
            with create_private_file(temporary) as file:
                owner = path.stat()
                if owner.st_uid != os.geteuid():
                    os.fchown(file.fileno(), owner.st_uid, owner.st_gid)
                file.writelines(key.text + b"\n" for key in keys)
            temporary.replace(path)
        finally:
            temporary.unlink(missing_ok=True)

    try:
        directory = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
        try:
            fcntl.flock(directory, fcntl.LOCK_EX)
            yield replace
            os.fsync(directory)
        finally:
            os.close(directory)
    except OSError as error:
        raise SettingsError(
            f"the key file {path} can't be changed: {error.strerror}", hint="put it into a directory of this user"
        ) from None
