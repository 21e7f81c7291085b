"""Detect raw overrides that mistakenly use the command line's key syntax.

Commands parse ``nova.conf:DEFAULT/debug`` and ``rabbit.user`` as paths to nested keys. In a document, the same strings
are literal key names. Such a key causes a warning rather than an error, because tuning-box accepts any name and a
manifest could read the key.

This module performs no I/O.
"""

import json
import re
from contextlib import suppress

from configdb_sync.basics.common.jsonvalues import Document, Json
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath, format_printable_key, get_option_title, parse_option_key
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.core.inventory.keys import guess_option_key
from configdb_sync.core.overrides.options.service_options import find_missing_mapping
from configdb_sync.errors import SettingsError

_OPTION_LIKE = re.compile(rf"[\w/-]+\.(conf|ini)\b|DEFAULT/|{CONFIGURATION_KEY}\.")
_DOTTED = re.compile(r"[A-Za-z_][\w-]*(\.[\w/-]+)+")
_ANY_OPTION = (CONFIGURATION_KEY, "SERVICE_config", "SECTION/OPTION", "value")
_OPTION_SOURCE = "override/common"
"""The data source to recommend for raw overrides of service options.

In Fuel's hierarchy, it has priority over ``fuel openstack-config`` files, but not over options that are set by rules.
"""


def is_path_like(name: str) -> bool:
    """Return whether a literal key name looks like a service option or a dotted path."""
    return bool(_OPTION_LIKE.match(name) or _DOTTED.fullmatch(name) or guess_option_key((name,)))


def describe_literal_keys(overrides: Document) -> list[str]:
    """Return a warning for each malformed key in a document. Warnings show the correct form, but never a value."""
    messages = (_describe_key(name, value) for name, value in overrides.items())
    return [message for message in messages if message is not None]


def _describe_key(name: str, value: Json) -> str | None:
    if name == CONFIGURATION_KEY:
        return _describe_incomplete_option(value)
    if not is_path_like(name):
        return None
    # Somebody may have pasted a whole KEY=VALUE as the name, and the value may be a password.
    name = name.partition("=")[0]
    subject = f"the raw override {format_printable_key([name])} sets a Hiera key with that literal name"
    if option := _find_intended_option(name):
        return f"{subject}, not a service option; instead, write {_format_document(option)} to {_OPTION_SOURCE}"
    path = tuple(name.split("."))
    return (
        f"{subject}, not a nested key; instead, write {_format_document(path)} together with all other keys of"
        f" {path[0]}. Alternatively, set a rule on {name}"
    )


def _describe_incomplete_option(block: Json) -> str | None:
    """Return a warning if an option in the ``configuration`` block is missing a level of nesting."""
    path = find_missing_mapping((CONFIGURATION_KEY,), block)
    match path:
        case [_, resource_type, _] if resource_type in OPTION_FILES:
            option: KeyPath | None = (*path, "value")
        case [_, name, *_]:
            option = _find_intended_option(name)
        case _:
            option = None
    if option is None:
        return None
    return f"the raw override of {CONFIGURATION_KEY} has a malformed option; write it as {_format_document(option)}"


def _find_intended_option(name: str) -> KeyPath | None:
    """Return the key path of the service option that ``name`` was probably meant to set, or None.

    If the name resembles an option but cannot be parsed, the path contains placeholders.
    """
    with suppress(SettingsError):
        if path := parse_option_key(guess_option_key((name,)) or name):
            return path
    segments = tuple(name.split("."))
    if get_option_title(segments):
        return segments
    return _ANY_OPTION if _OPTION_LIKE.match(name) else None


def _format_document(path: KeyPath) -> str:
    openings = "".join(f"{{{json.dumps(segment)}: " for segment in path)
    return f"{openings}VALUE{'}' * len(path)}"
