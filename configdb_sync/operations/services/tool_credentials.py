"""Store the files that a tool needs to use the APIs from another machine."""

import json
import re
import shutil
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from configdb_sync.basics.common.clock import generate_message_id
from configdb_sync.basics.common.paths import exists
from configdb_sync.basics.common.private_files import read_private_file, write_file_atomically
from configdb_sync.basics.settings import loader
from configdb_sync.errors import AccessError, SettingsError

_USER_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
_CREDENTIALS_FILE, _CERTIFICATE_FILE = "credentials.json", "api.crt"


def get_tool_directory(user: str) -> Path:
    """Return the directory for a tool's files. Raises ``SettingsError`` if ``user`` is not a valid name."""
    if not _USER_NAME.fullmatch(user):
        raise SettingsError(
            f"{user[:80]!r} is not a valid user name", hint="use up to 64 letters, digits, dots, dashes and underscores"
        )
    return loader.DEFAULT_FILE.parent / "tools" / user


@contextmanager
def store_credentials(user: str, url: str, configdb_url: str, certificates: Iterable[Path]) -> Iterator[str]:
    """Write a tool's files, and yield the password with which the ``with`` block must create the Keystone user.

    A stored password is kept, because the tool has a copy of it. The files are written first, so that an interruption
    cannot leave a user whose password is lost. Raises ``SettingsError`` if the files cannot be read or written.
    """
    directory = get_tool_directory(user)
    stored_password = _read_password(directory / _CREDENTIALS_FILE)
    password = stored_password or generate_message_id()
    credentials = {"url": url, "configdb_url": configdb_url, "user": user, "password": password}
    with SettingsError.wrap((OSError, UnicodeError), f"cannot write the files in {directory}", hint="run as root"):
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        certificate_texts = (path.read_text(encoding="ascii") for path in dict.fromkeys(certificates))
        write_file_atomically(directory / _CERTIFICATE_FILE, "".join(map(_select_certificates, certificate_texts)))
        write_file_atomically(directory / _CREDENTIALS_FILE, json.dumps(credentials, indent=2) + "\n")
    try:
        yield password
    except AccessError as error:
        if stored_password is None:
            shutil.rmtree(directory)
        hint = "choose another name, because this command never changes an existing Keystone user's password"
        raise SettingsError(f"cannot create user {user!r}: {error.message}", hint=hint) from None


def _select_certificates(pem_text: str) -> str:
    """Return only the certificates in a PEM file. An operator's own file may also contain the private key."""
    blocks = re.findall(r"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", pem_text, re.DOTALL)
    return "".join(f"{block}\n" for block in blocks)


def _read_password(path: Path) -> str | None:
    if not exists(path):
        return None
    hint = f"delete {path.parent} and the Keystone user, and try again"
    try:
        return str(json.loads(read_private_file(path, "the tool's credentials", hint=hint))["password"])
    except ValueError, KeyError, TypeError:
        raise SettingsError(f"{path} does not contain a password", hint=hint) from None
