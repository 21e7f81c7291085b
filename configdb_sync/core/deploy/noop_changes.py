"""Extract the predicted changes from the messages of a Puppet noop run, with secrets masked.

The messages can quote any value that a manifest manages, including secrets that do not appear in a Hiera file. Every
value is therefore masked unless it is known to be harmless. This module performs no I/O.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from configdb_sync.basics.common.masking import Masker, is_secret_path
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.secret_patterns import is_generated_word

_MAX_SOURCE_LENGTH = 2000
_PROPERTY = re.compile(r"/(?P<type>[A-Z][\w:]*)\[(?P<title>[^\[]*)\]/(?P<name>[a-z_]\w*)\Z", re.ASCII)
_PLAIN_TITLE = re.compile(r"[\w./:@-]{1,200}", re.ASCII)
_HARMLESS_VALUE = re.compile(
    r"true|false|absent|present|running|stopped|notrun|file|directory|link|debug|info|warn(?:ing)?|error|[0-9]{1,5}",
    re.IGNORECASE,
)
_PREFIX, _SEPARATOR, _SUFFIX = "current_value ", ", should be ", " (noop)"


@dataclass(frozen=True)
class PropertyChange:
    """A property of a resource that Puppet would change, such as ``value`` of ``Nova_config[DEFAULT/debug]``."""

    resource: str
    name: str
    before: str
    after: str


def extract_changes(messages: Iterable[tuple[str, str]], masker: Masker) -> Iterator[PropertyChange]:
    """Yield the changes that Puppet's ``(source, message)`` pairs predict, with secrets masked.

    Messages that do not describe a change are ignored.
    """
    for source, message in messages:
        before, separator, after = message.removeprefix(_PREFIX).removesuffix(_SUFFIX).partition(_SEPARATOR)
        if not (message.startswith(_PREFIX) and separator):
            continue
        match = _PROPERTY.search(source[-_MAX_SOURCE_LENGTH:])
        resource_type, title, name = match.groups() if match else ("Resource", source, "property")
        # Both file paths and option titles contain slashes, but an option title starts with a section name.
        parent_key = () if title.startswith("/") else (CONFIGURATION_KEY, resource_type)
        is_secret = not match or is_secret_path([*parent_key, title, name])
        yield PropertyChange(
            f"{resource_type}[{_mask_title(title, masker)}]",
            name,
            _mask_value(before, masker, is_secret=is_secret),
            _mask_value(after, masker, is_secret=is_secret),
        )


def _mask_title(title: str, masker: Masker) -> str:
    """Mask a resource title unless it is a plain name or path. An ``Exec`` title may contain a password."""
    if _PLAIN_TITLE.fullmatch(title) and not any(map(is_generated_word, re.split(r"[/:@]", title))):
        return str(masker.mask((), title))
    return masker.format_placeholder(title)


def _mask_value(text: str, masker: Masker, *, is_secret: bool) -> str:
    # Puppet shows the value of a service's option as a list with one item.
    value = text.removeprefix('["').removesuffix('"]')
    if not is_secret and _HARMLESS_VALUE.fullmatch(value):
        return str(masker.mask((), value))
    return masker.format_placeholder(value)
