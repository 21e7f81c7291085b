"""Helpers for Fuel's ``configuration`` key, which sets options in service configuration files.

The key is nested by Puppet resource type, resource title and parameter, as in
``configuration.nova_config.DEFAULT/debug.value``. Fuel tasks always merge this key from all Hiera files.

This module performs no I/O.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from decimal import Decimal
from difflib import get_close_matches
from fnmatch import fnmatchcase
from typing import NamedTuple

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, find_changed_paths
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import OPTION_PARAMETERS, KeyPath, format_option_key, get_option_title
from configdb_sync.basics.hiera.option_files import OPTION_FILES, OPTION_TYPE_GLOBS
from configdb_sync.core.inventory.keys import get_value, iter_leaves, replace_value

SYNTAX_HINT = (
    "write an option with its section, like nova.conf:DEFAULT/debug, or as configuration.TYPE.TITLE.value;"
    ' in the second form, quote a title that contains a dot ("SECTION/a.b")'
)

FUEL_9_0_NAMES = {
    "ceilometer_config": "ceilometer",
    "cinder_config": "cinder",
    "glance_api_config": "glance_api",
    "glance_cache_config": "glance_cache",
    "glance_glare_config": "glare_config",
    "glance_registry_config": "glance_registry",
    "heat_config": "heat",
}
"""The resource types that have another name under ``configuration`` in Fuel 9.0."""

_TYPES_BY_9_0_NAME = {old_name: resource_type for resource_type, old_name in FUEL_9_0_NAMES.items()}

_KNOWN_TYPES = frozenset({*OPTION_FILES, *FUEL_9_0_NAMES, *FUEL_9_0_NAMES.values()})
"""Common resource types, used to detect misspelled types. Their titles have the form ``SECTION/OPTION``."""

PRESENT = "present"
"""The ``ensure`` value that is added automatically when a rule sets a service option."""

type OptionTexts = tuple[str, ...]
"""An option's values in a configuration file: the text after ``=`` on each line. Empty if the option is not set."""

_SERVICE_DEFAULT = "<SERVICE DEFAULT>"
"""OpenStack's Puppet providers remove an option that has this value."""

_PARAMETER_DEPTH = 4
_MIN_EXPONENT_FORM = 1e15
_MIN_TYPO_SIMILARITY = 0.9


class ServiceOption(NamedTuple):
    """A Puppet resource that ``configuration`` sets, such as ``nova_config`` with the title ``DEFAULT/debug``."""

    resource_type: str
    title: str

    def __str__(self) -> str:
        return format_option_key((CONFIGURATION_KEY, *self, "value")) or f"{self.resource_type}[{self.title}]"


_NO_OPTIONS: frozenset[ServiceOption] = frozenset()
"""A shared empty set that saves memory. A sync keeps an option set per key and node, and most sets are empty."""


def is_file_option(option: ServiceOption) -> bool:
    """Return whether a resource is a configuration file option, rather than a package, a service or a whole file."""
    name = option.resource_type
    # The name becomes a part of a manifest when the option is removed, so it must be a plain word.
    is_option_type = name in OPTION_FILES or (
        re.fullmatch(r"[a-z]\w*", name) and any(fnmatchcase(name, glob) for glob in OPTION_TYPE_GLOBS)
    )
    return bool(is_option_type and re.fullmatch(r"[^/]+/.+", option.title) and option.title.isprintable())


def is_known_option(option: ServiceOption) -> bool:
    """Return whether a resource is a line in one of the ``OPTION_FILES``."""
    return option.resource_type in OPTION_FILES and is_file_option(option)


def parse_option(path: KeyPath) -> ServiceOption | None:
    """Return the Puppet resource for a parameter path under ``configuration``, or None if the path is too short.

    Resource type names from Fuel 9.0 are converted to Puppet's names.
    """
    if len(path) < _PARAMETER_DEPTH:
        return None
    return ServiceOption(normalize_type(path[1]), path[2])


def normalize_type(name: str) -> str:
    """Convert a Fuel 9.0 name under ``configuration`` to Puppet's resource type.

    For example, ``cinder`` becomes ``cinder_config``. All names that are not specific to Fuel 9.0 are returned
    unchanged.
    """
    return _TYPES_BY_9_0_NAME.get(name, name)


def list_options(documents: Mapping[str, Document], key: KeyPath) -> frozenset[ServiceOption]:
    """Return the service options in a node's documents that ``key`` refers to.

    For example, ``configuration.nova_config`` refers to all options of that type, and
    ``configuration.nova_config.DEFAULT/debug.value`` to one option. Fuel 9.0 type names, such as ``cinder``, are
    converted to Puppet's names, such as ``cinder_config``.
    """
    if key[0] != CONFIGURATION_KEY:
        return _NO_OPTIONS
    prefix = key[: _PARAMETER_DEPTH - 1]
    options = frozenset(
        option
        for document in documents.values()
        for path, _ in iter_option_leaves(prefix, get_value(document, prefix))
        if (option := parse_option(path))
    )
    return options or _NO_OPTIONS


def iter_option_leaves(key: KeyPath, value: JsonOrAbsent) -> Iterator[tuple[KeyPath, Json]]:
    """Yield the innermost ``(path, value)`` pairs of an override under the ``configuration`` key.

    Nothing is yielded for an override of any other top-level key.
    """
    if key[0] == CONFIGURATION_KEY and value is not ABSENT:
        yield from iter_leaves(value, key)


def find_changed_keys(before: Document, after: Document) -> Iterator[KeyPath]:
    """Yield the key paths that differ between two documents.

    If a whole mapping of service options is added or removed, each option is yielded separately. ``find_changed_paths``
    would yield only the path of the mapping.
    """
    for key in find_changed_paths(before, after):
        leaves = (leaf for document in (before, after) for leaf in iter_option_leaves(key, get_value(document, key)))
        for path in dict(leaves) or [key]:
            if not is_implied_difference(path, [get_value(document, path[:-1]) for document in (before, after)]):
                yield path


def is_implied_difference(path: KeyPath, parents: Collection[JsonOrAbsent]) -> bool:
    """Return whether a changed key is an ``ensure: present`` that was added or removed with the option's value.

    Rendering adds ``ensure: present`` automatically when a rule sets an option, so a diff only needs to show the value.
    ``parents`` contains the option's mapping on each side of the diff, such as ``{value: 4, ensure: present}``.
    """
    return is_ensure_key(path) and all(
        get_value(parent, ("ensure",)) == (ABSENT if get_value(parent, ("value",)) is ABSENT else PRESENT)
        for parent in parents
    )


def is_ensure_key(path: KeyPath) -> bool:
    """Return whether a path refers to a resource's ``ensure`` parameter."""
    return path[_PARAMETER_DEPTH - 1 :] == ("ensure",) and path[0] == CONFIGURATION_KEY


def describe_ensure_change(path: KeyPath, *, was_absent: bool, is_absent: bool) -> str | None:
    """Return the diff line for adding or removing an option's ``ensure: absent``, or None for other changes.

    The regular diff format would misleadingly show the removal of an option as an added key.
    """
    option = parse_option(path)
    if was_absent == is_absent or not (is_ensure_key(path) and option and is_file_option(option)):
        return None
    return f"- {option}: to be removed from its file" if is_absent else f"~ {option}: no longer kept out of its file"


def strip_ensure_present(key: KeyPath, value: JsonOrAbsent) -> JsonOrAbsent:
    """Return a rendered value without its ``ensure: present`` entries.

    Rendering adds these entries to service options, so they must be removed before a comparison with a rule's value.
    """
    for path, leaf in iter_option_leaves(key, value):
        if path != key and is_ensure_key(path) and leaf == PRESENT:
            value = replace_value(value, path[len(key) :], ABSENT)
    return value


def iter_option_parameters(key: KeyPath, value: JsonOrAbsent) -> Iterator[tuple[KeyPath, Json]]:
    """Yield the option parameters, such as ``value`` and ``ensure``, that an override sets.

    Unlike ``iter_option_leaves``, this function skips resources that are not configuration file options, such as
    packages.
    """
    for path, leaf in iter_option_leaves(key, value):
        if len(path) == _PARAMETER_DEPTH and (option := parse_option(path)) and is_file_option(option):
            yield path, leaf


def find_missing_mapping(key: KeyPath, value: JsonOrAbsent) -> KeyPath | None:
    """Return the first path at which Puppet requires a mapping but ``value`` has another type, or None.

    Such a value would make Fuel tasks fail.
    """
    leaves = iter_option_leaves(key, value)
    return next((path for path, leaf in leaves if len(path) < _PARAMETER_DEPTH and leaf != {}), None)


def find_likely_mistake(key: KeyPath, value: JsonOrAbsent) -> str | None:
    """Return a hint if a new key under ``configuration`` does not look like a valid service option."""
    for path, leaf in iter_option_leaves(key, value):
        if len(path) != _PARAMETER_DEPTH or path[-1] not in OPTION_PARAMETERS:
            return SYNTAX_HINT
        _, resource_type, title, parameter = path
        if resource_type in _KNOWN_TYPES:
            if "/" not in title.strip("/") or title.startswith(("[", "default/", "Default/")):
                return SYNTAX_HINT
            if parameter == "ensure" and leaf not in ("present", "absent"):
                return "ensure must be present or absent"
            continue
        for spelling in (resource_type, f"{resource_type}_config"):
            if similar_types := get_close_matches(spelling, _KNOWN_TYPES, 1, _MIN_TYPO_SIMILARITY):
                return f"check the resource type, which resembles {similar_types[0]}"
    return None


def format_scalar(value: Json) -> str:
    """Return a number or string as Ruby prints it. Unlike Python, Ruby gives every float a fraction: ``1.0e-05``."""
    text = str(value)
    if not isinstance(value, float):
        return text
    if value.is_integer() and abs(value) >= _MIN_EXPONENT_FORM:
        text = f"{Decimal(text).normalize():e}"
    return text if "." in text else text.replace("e", ".0e")


def format_option_texts(value: Json) -> OptionTexts:
    """Return the lines that Puppet should write for a value: ``("True",)`` for true, and one per item of a list."""
    if value is None or value == _SERVICE_DEFAULT:
        return ()
    items = value if isinstance(value, list) else [value]
    return tuple(_normalize(format_scalar(item)) for item in items)


def is_same_option(texts: Sequence[str], desired: OptionTexts) -> bool:
    """Return whether an option's values in a file match the desired values. Duplicate lines are ignored."""
    return list(dict.fromkeys(map(_normalize, texts))) == list(dict.fromkeys(desired))


def _normalize(text: str) -> str:
    text = text.strip()
    return text.capitalize() if text.lower() in {"true", "false"} else text


def restore_spelling(key: KeyPath, value: Json, spelling: Json) -> Json:
    """Return a parsed value with its service options restored to the exact text that the user wrote.

    YAML parses ``0770`` as 504, ``1.10`` as 1.1 and ``on`` as true, so such values are converted back to strings. A
    number or boolean keeps its type if Puppet would write it the same way as the user did. ``spelling`` is the same
    value with all scalars as unparsed strings.
    """
    if key[0] != CONFIGURATION_KEY:
        return value
    if isinstance(value, dict):
        return {
            name: restore_spelling((*key, name), child, get_value(spelling, (name,))) for name, child in value.items()
        }
    if isinstance(value, list) and isinstance(spelling, list):
        return [restore_spelling(key, item, text) for item, text in zip(value, spelling, strict=True)]
    if value is None or not get_option_title(key) or not isinstance(spelling, str):
        return value
    if isinstance(value, bool):
        return value if spelling.lower() in {"true", "false"} else spelling
    return value if isinstance(value, int | float) and format_scalar(value) == spelling else spelling
