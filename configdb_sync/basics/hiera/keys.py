"""Parse and format keys: Puppet's ``a."b.c".d`` syntax, and ``nova.conf:DEFAULT/debug`` for service options."""

import re
from collections.abc import Sequence
from functools import lru_cache

import msgspec

from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.suggestions import find_similar_names, suggest_names
from configdb_sync.basics.common.wording import sanitize_line
from configdb_sync.basics.hiera.option_files import FILE_NAMES, FUEL_10_NAMES, OPTION_FILES, OTHER_FILE_TYPES
from configdb_sync.errors import SettingsError

type KeyPath = tuple[str, ...]
"""The sequence of keys from the root of a document to a value, such as ``("rabbit", "user")``."""

_SEGMENT = re.compile(r"""(\s*"[^"]+"\s*|\s*'[^']+'\s*|[^'".]+)""")
_NEEDS_QUOTES = re.compile(r"""['".=]|^\s|\s$|^$|^(conf|ini):""")
"""Matches key segments that must be quoted.

This includes segments such as ``conf:a``, because an unquoted ``nova.conf:a`` would be parsed as a service option.
"""

OPTION_PARAMETERS = ("value", "ensure", "secret")
_OPTION_KEY = re.compile(
    rf"""(?P<file>[\w/-]+\.(conf|ini)):(?P<title>.*?)(\.(?P<parameter>{"|".join(OPTION_PARAMETERS)}))?""", re.DOTALL
)
_OPTION_TITLE = re.compile(r"""[^\s'"=]+""")

KNOWN_FILES_HINT = (
    f"options can be set in {', '.join(sorted(FILE_NAMES.values()))}. Programs such as MySQL, RabbitMQ and HAProxy"
    " are configured only through Fuel's settings, which you can search with the find command"
)


class KeyedOutput(msgspec.Struct, frozen=True, kw_only=True):
    """A base class for JSON output objects whose ``key`` field holds a key path.

    If the key is a service option, ``option`` is set to its short form, such as ``nova.conf:DEFAULT/debug``.
    """

    option: str | msgspec.UnsetType = msgspec.UNSET

    def __post_init__(self) -> None:
        if option := format_option_key(self.key):  # type: ignore[attr-defined]  # each subclass positions the field
            msgspec.structs.force_setattr(self, "option", option)


@lru_cache(maxsize=4096)
def parse_option_key(text: str) -> KeyPath | None:
    """Parse ``FILE:SECTION/OPTION`` into a key path, or return None if the text does not use this syntax.

    For example, ``nova.conf:DEFAULT/debug`` becomes ``("configuration", "nova_config", "DEFAULT/debug", "value")``. If
    the text ends in ``.ensure`` or ``.secret``, the path ends in that Puppet parameter instead of in ``value``.

    Raises ``SettingsError`` if the file is unknown or the option is malformed.
    """
    if not (match := _OPTION_KEY.fullmatch(text)):
        return None
    if not _OPTION_TITLE.fullmatch(match["title"]):
        hint = f"write {match['file']}:SECTION/OPTION, without spaces, quotes or a value"
        raise SettingsError(f"the key {text.partition('=')[0]!r} is malformed", hint=hint)
    for resource_type, name in FILE_NAMES.items():
        if match["file"] in {name, OPTION_FILES[resource_type].path}:
            return CONFIGURATION_KEY, resource_type, match["title"], match["parameter"] or "value"
    if long_form := _suggest_long_form(match["file"], match["title"], match["parameter"] or "value"):
        raise SettingsError(
            f"the FILE:SECTION/OPTION syntax is not supported for {match['file']}",
            hint=long_form,
        )
    # Require a high similarity, because the common `.conf` suffix makes any two short file names look similar.
    similar_names = find_similar_names(match["file"], FILE_NAMES.values(), min_similarity=0.75)
    advice = suggest_names(match["file"], similar_names) or f"{KNOWN_FILES_HINT}; "
    raise SettingsError(
        f"{match['file']} is not a known configuration file",
        hint=f"{advice}for another file, write the key as configuration.TYPE.SECTION/OPTION.value."
        " TYPE is the file's Puppet resource type, usually SERVICE_config."
        " Select only nodes that have the file, because configdb-sync does not check this",
    )


def _suggest_long_form(file_name: str, title: str, parameter: str) -> str | None:
    """Return a hint that shows an option's full Hiera key, or None if the file is not in ``OTHER_FILE_TYPES``."""
    if any(name.endswith(f"/{file_name}") for name in FILE_NAMES.values()):
        return None  # Several services have an api-paste.ini.
    for path, resource_type in OTHER_FILE_TYPES.items():
        if path == file_name or path.endswith(f"/{file_name}"):
            key = format_printable_key((CONFIGURATION_KEY, resource_type, title, parameter))
            if resource_type in FUEL_10_NAMES:
                key += f" (from Fuel 10 on, the type is {FUEL_10_NAMES[resource_type]})"
            return f"write {key}, and restart the service yourself after the rollout"
    return None


def format_option_key(path: Sequence[str]) -> str | None:
    """Format a key path as ``FILE:SECTION/OPTION``, or return None if this syntax cannot express the path."""
    match path:
        case [root, resource_type, title, parameter] if root == CONFIGURATION_KEY and resource_type in FILE_NAMES:
            text = f"{FILE_NAMES[resource_type]}:{title}{'' if parameter == 'value' else f'.{parameter}'}"
            if _OPTION_TITLE.fullmatch(title) and parameter in OPTION_PARAMETERS:
                return text if parse_option_key(text) == tuple(path) else None
    return None


def get_option_title(path: Sequence[str]) -> str | None:
    """Return the ``SECTION/OPTION`` part of the key path ``configuration.TYPE.SECTION/OPTION.value``.

    Returns None for a path of any other form.
    """
    match path:
        case [root, _resource_type, title, "value"] if root == CONFIGURATION_KEY:
            return title
    return None


def split_key(text: str) -> list[tuple[str, bool]]:
    """Split a dotted key into ``(segment, is_quoted)`` pairs. Raises ``ValueError`` if the key is malformed."""
    if not re.search(r"""['".]""", text):
        return [(text, False)]
    # Segments are at the odd indexes. Only single dots may be between them, and nothing before or after them.
    parts = _SEGMENT.split(text)
    segments = [segment.strip() for segment in parts[1::2]]
    if not segments or parts[0] or parts[-1] or any(separator != "." for separator in parts[2:-1:2]):
        raise ValueError(f"the key {text!r} is malformed")
    return [(segment[1:-1], True) if segment[:1] in {'"', "'"} else (segment, False) for segment in segments]


def format_key(path: Sequence[str]) -> str:
    """Format a key path as users write it: ``FILE:SECTION/OPTION`` for a service option, otherwise with dots.

    Puppet's dotted syntax has no escape sequences. The result therefore cannot be parsed back if a segment is empty or
    contains both single and double quotes.
    """
    return format_option_key(path) or ".".join(map(_quote_if_needed, path))


def format_printable_key(path: Sequence[str]) -> str:
    """Return a key in Puppet's syntax on one line, such as ``rabbit.user`` or ``a."b.c"``."""
    return sanitize_line(format_key(path))


def _quote_if_needed(segment: str) -> str:
    if not _NEEDS_QUOTES.search(segment):
        return segment
    return f"'{segment}'" if '"' in segment else f'"{segment}"'
