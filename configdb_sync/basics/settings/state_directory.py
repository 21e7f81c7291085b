"""The state directory, which contains the databases, tokens, masking key and locks.

Only its owner can access it. Its files are created on first use.
"""

import contextlib
import os
import secrets
import stat
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.paths import exists
from configdb_sync.basics.common.private_files import create_private_file, find_path_risk, sync_directory
from configdb_sync.errors import DamagedStateError, StateError

SYSTEM_STATE_PATH = Path("/var/lib/configdb-sync")
_FORMAT_FILE_NAME = "format"
_KEPT_PREFIX = "replaced-"
_OTHER_DIRECTORY_HINT = "choose another directory with --state DIR"
_DAMAGED_SECRET_HINT = "restore a backup, or remove the file to generate a new secret"  # noqa: S105  # not a secret


@dataclass(frozen=True)
class StateDirectory:
    """A state directory that exists, belongs to this user and has mode 0700."""

    path: Path

    @property
    def database_file(self) -> Path:
        """The default path of the state database."""
        return self.path / "configdb-sync.sqlite"

    @property
    def database_url(self) -> str:
        """The default SQLAlchemy URL of the state database. ``--database`` takes precedence over it."""
        return f"sqlite:///{self.database_file}"

    @property
    def configdb_database_url(self) -> str:
        """The default SQLAlchemy URL of the embedded ConfigDB. ``--configdb-database`` takes precedence over it."""
        return f"sqlite:///{self.path / 'configdb.sqlite'}"

    @property
    def token_file(self) -> Path:
        """The path of the embedded ConfigDB's token."""
        return self.path / "configdb.token"

    def read_token(self) -> str:
        """Return the embedded ConfigDB's token, generating it on first use."""
        return _read_or_create_secret(self.token_file).decode("ascii")

    @property
    def tenants_token_file(self) -> Path:
        """The path of the tenant admin API's token."""
        return self.path / "tenants.token"

    def read_tenants_token(self) -> str:
        """Return the tenant admin API's token, generating it on first use."""
        return _read_or_create_secret(self.tenants_token_file).decode("ascii")

    @property
    def tenants_key_file(self) -> Path:
        """The path of the key from which per-tenant tokens are derived."""
        return self.path / "tenants-public.key"

    def read_tenants_key(self) -> bytes:
        """Return the key from which per-tenant tokens are derived, generating it on first use."""
        return _read_or_create_secret(self.tenants_key_file)

    @property
    def mask_key_file(self) -> Path:
        """The path of the masking key."""
        return self.path / "mask.key"

    def read_mask_key(self) -> bytes:
        """Return the key for masking secrets and for the status page's cookies, generating it on first use."""
        return _read_or_create_secret(self.mask_key_file)

    @property
    def services_file(self) -> Path:
        """The path of the file that records the settings of this machine's services."""
        return self.path / "services.json"

    def get_reader_cache_file(self, environment_id: int | None) -> Path:
        """Return the path of the file that caches the scan of an environment's Puppet manifests.

        If ``environment_id`` is None, return the cache file for the directory in the ``manifests`` setting.
        """
        return self.path / ("readers.json" if environment_id is None else f"readers-{environment_id}.json")

    def get_option_cache_file(self, environment_id: int) -> Path:
        """Return the path of the file that caches an environment's warnings about service option names."""
        return self.path / f"options-{environment_id}.json"

    def create_kept_directory(self, now: datetime) -> Path:
        """Create a directory for keeping the unusable databases that ``admin restore`` replaces.

        Raises ``OSError`` if the directory cannot be created.
        """
        path = Path(tempfile.mkdtemp(prefix=f"{_KEPT_PREFIX}{now:%Y%m%dT%H%M%S}-", dir=self.path))
        sync_directory(self.path)
        return path

    def list_kept_directories(self) -> list[Path]:
        """Return the directories that hold databases replaced by a restore. They are never deleted automatically."""
        return sorted(self.path.glob(f"{_KEPT_PREFIX}*"))


def locate_state(configured_path: str | None, environ: Mapping[str, str], *, is_root: bool) -> Path:
    """Return the state directory's path from ``--state``, ``CONFIGDB_SYNC_STATE`` or the user's default.

    Raises ``StateError`` if the default is needed but cannot be determined. This happens if the user is not root and
    ``HOME`` is not set.
    """
    explicit_path = configured_path or environ.get("CONFIGDB_SYNC_STATE")
    if explicit_path:
        return Path(explicit_path).absolute()
    if is_root:
        return SYSTEM_STATE_PATH
    xdg_state_home = environ.get("XDG_STATE_HOME")
    if xdg_state_home and Path(xdg_state_home).is_absolute():
        return Path(xdg_state_home) / "configdb-sync"
    home = environ.get("HOME")
    if home:
        return Path(home) / ".local/state/configdb-sync"
    raise StateError("there is no default state directory, because HOME is not set", hint="choose one with --state DIR")


def check_state_exists(path: Path) -> None:
    """Raise ``StateError`` if ``path`` does not exist. Its owner and permissions are checked by ``open_state``."""
    try:
        path.lstat()
    except FileNotFoundError:
        raise StateError(
            f"the state directory {path} does not exist",
            hint="check `state`; the first `configdb-sync sync` creates the directory",
        ) from None
    except OSError:
        return


def open_state(path: Path) -> StateDirectory:
    """Return the state directory, creating it if necessary.

    Raises ``StateError`` if the directory cannot be created or belongs to another user. The error is also raised if
    other users could access or replace the directory (see ``find_path_risk``).
    """
    with StateError.wrap(OSError, f"cannot use the state directory {path}", hint=_OTHER_DIRECTORY_HINT):
        _check_path_safety(path)
        path.mkdir(mode=0o700, parents=True, exist_ok=True)
        _check_path_safety(path)
        directory_stat = path.stat()
    if directory_stat.st_uid != os.geteuid():
        raise StateError(
            f"the state directory {path} belongs to user {directory_stat.st_uid}, but you are user {os.geteuid()}",
            hint="run as the directory's owner, or choose another directory with --state DIR",
        )
    mode = stat.S_IMODE(directory_stat.st_mode)
    if mode & 0o077:
        raise StateError(
            f"the state directory {path} contains passwords, but is accessible to other users (mode {mode:04o})",
            hint=f"chmod 0700 {path}",
        )
    _check_format(path)
    return StateDirectory(path)


def _check_format(path: Path) -> None:
    """Raise ``NewerFormatError`` if the state directory uses a newer layout than this release supports.

    Without this check, the files of a newer layout would appear to be missing. Format 1 does not have a ``format``
    file.
    """
    with contextlib.suppress(OSError, ValueError):
        version = int((path / _FORMAT_FILE_NAME).read_bytes())
        formats.STATE_DIRECTORY.check_version(version, f"the state directory {path}")


def _check_path_safety(path: Path) -> None:
    if risk := find_path_risk(path):
        raise StateError(f"the state directory {path} is unsafe: {risk}", hint=_OTHER_DIRECTORY_HINT)


def read_secret(path: Path) -> bytes:
    """Read a token or key file from the state directory.

    Raises:
        DamagedStateError: The content of the file is invalid.
        StateError: The file is unreadable, or is accessible to other users.
    """
    with StateError.wrap(OSError, f"cannot use {path}", hint=_OTHER_DIRECTORY_HINT):
        if stat.S_IMODE(path.stat().st_mode) & 0o077:
            raise StateError(f"{path} is accessible to other users", hint=f"chmod 0600 {path}")
        content = path.read_bytes().strip()
    if len(content) < 16:
        raise DamagedStateError(f"{path} has fewer than 16 characters", hint=_DAMAGED_SECRET_HINT)
    if not content.isascii() or not content.decode("ascii").isprintable():
        raise DamagedStateError(f"{path} is damaged: it is not one line of ASCII text", hint=_DAMAGED_SECRET_HINT)
    return content


def _read_or_create_secret(path: Path) -> bytes:
    with StateError.wrap(OSError, f"cannot use {path}", hint=_OTHER_DIRECTORY_HINT):
        if not exists(path):
            _create_atomically(path, secrets.token_urlsafe(32).encode("ascii"))
    return read_secret(path)


def _create_atomically(path: Path, content: bytes) -> None:
    # Write a temporary file and link it into place. If two processes do this at once, the first link wins.
    temporary_path = path.with_name(f".{path.name}.{os.getpid()}.{secrets.token_hex(4)}")
    try:
        with create_private_file(temporary_path) as file:
            file.write(content)
        with contextlib.suppress(FileExistsError):
            os.link(temporary_path, path)
    finally:
        temporary_path.unlink(missing_ok=True)
