"""Parse values that are given on the command line.

Secrets are rejected, because other users of the machine can see a command's arguments.
"""

from configdb_sync.basics.common.jsonvalues import Json, iter_scalars
from configdb_sync.basics.common.masking import is_secret_path
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import parse_assignment
from configdb_sync.core.overrides.validate.values import Untyped, unwrap_value
from configdb_sync.errors import SettingsError


def parse_non_secret_assignment(assignment: str, secret_hint: str) -> tuple[KeyPath, Untyped]:
    """Parse ``KEY=VALUE``. Raises ``SettingsError`` if it is malformed or contains a secret."""
    key, text = parse_assignment(assignment)
    value, _ = unwrap_value(key, Untyped(text))
    reject_secrets(key, value, secret_hint)
    return key, Untyped(text)


def reject_secrets(key: KeyPath, value: Json, hint: str) -> None:
    """Raise ``SettingsError`` if a value contains a secret. ``hint`` explains how to pass the secret safely."""
    for path, leaf in iter_scalars(value, key):
        if is_secret_path(path) and not isinstance(leaf, bool | None):
            raise SettingsError(f"{format_key(path)} is a secret, and other users can see your command line", hint=hint)
