"""What the overrides want in the services' files, and what keeps Fuel from writing it (U38). This module does no I/O.

A file is judged against the override, and not against the data that Hiera merges from all files. The merged data may
say ``ensure: absent`` for the very option that a rule sets.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple, TypeAlias

from configdb_sync.common.jsonvalues import ABSENT, Json, JsonOrAbsent
from configdb_sync.common.names import CONFIGURATION_KEY
from configdb_sync.hiera.keys import KeyPath
from configdb_sync.hiera.option_files import OPTION_FILES
from configdb_sync.inventory.keys import get_value
from configdb_sync.overrides.node_data import Documents
from configdb_sync.overrides.rendering import Rendering
from configdb_sync.overrides.service_options import ServiceOption, is_file_option, iter_option_leaves, parse_option

OptionTexts: TypeAlias = tuple[str, ...]
"""The text after the ``=`` in each of an option's lines. It is empty if the file has no such line."""

_SERVICE_DEFAULT = "<SERVICE DEFAULT>"
"""OpenStack's Puppet providers remove an option that has this value."""

_PLAIN_SETTINGS = ("mysql", "rabbitmq", "haproxy")
"""Fuel's manifests read these entries of ``configuration`` themselves. They are not resource types."""


class WantedOption(NamedTuple):
    """What an option's file should have. ``key`` is the overridden key that says so. ``texts`` may hold a secret."""

    key: KeyPath
    texts: OptionTexts


def format_option_texts(value: Json) -> OptionTexts:
    """Return the lines that Puppet should write for a value: ``("True",)`` for true, and one per item of a list."""
    if value is None or value == _SERVICE_DEFAULT:
        return ()
    items = value if isinstance(value, list) else [value]
    return tuple(_normalize(str(item)) for item in items)


def is_same_option(texts: Sequence[str], wanted: OptionTexts) -> bool:
    """Return whether a file's lines are the wanted ones. A line that is merely repeated changes nothing."""
    return list(dict.fromkeys(map(_normalize, texts))) == list(dict.fromkeys(wanted))


def _normalize(text: str) -> str:
    text = text.strip()
    return text.capitalize() if text.lower() in {"true", "false"} else text


def list_wanted_options(rendering: Rendering) -> dict[ServiceOption, WantedOption]:
    """Return the options of known files for which a node's overrides give a value, or say ``ensure: absent``."""
    values: dict[ServiceOption, WantedOption] = {}
    removals: dict[ServiceOption, WantedOption] = {}
    # Of two keys that overlap, the longer one sorts last, and so is named.
    for key in sorted(key for key in rendering.targets if key[0] == CONFIGURATION_KEY):
        for path, leaf in _iter_overridden_leaves(rendering, key):
            option = parse_option(path)
            if option is None or option.resource_type not in OPTION_FILES or not is_file_option(option):
                continue
            if path[3:] == ("value",) and leaf is not None:
                values[option] = WantedOption(key, format_option_texts(leaf))
            elif path[3:] == ("ensure",) and leaf == "absent":
                removals[option] = WantedOption(key, ())
    return values | removals


def _iter_overridden_leaves(rendering: Rendering, key: KeyPath) -> Iterator[tuple[KeyPath, Json]]:
    """Yield the leaves below an overridden key. Those of the file that Hiera prefers come last."""
    for source in reversed(rendering.data.hierarchy):
        if source in rendering.targets[key]:
            yield from iter_option_leaves(key, get_value(rendering.effective, (source, *key)))


def find_blocking_entries(documents: Documents) -> list[KeyPath]:
    """Return the entries of ``configuration`` that are no Puppet resources, such as ``configuration.mysql``.

    From Fuel 9.2 on, Puppet gives up on the options when it meets one, and the task still succeeds.
    """
    names: set[str] = set()
    for document in documents.values():
        block = document.get(CONFIGURATION_KEY, ABSENT)
        if isinstance(block, dict):
            names.update(name for name, entry in block.items() if not _holds_resources(name, entry))
    return [(CONFIGURATION_KEY, name) for name in sorted(names)]


def _holds_resources(name: str, entry: JsonOrAbsent) -> bool:
    if not isinstance(entry, dict):
        return False
    return all(name not in _PLAIN_SETTINGS and isinstance(parameters, dict) for parameters in entry.values())
