"""What the overrides want in the services' files, and what keeps Fuel from writing it (U38). This module does no I/O.

A file is judged against the override, and not against the data that Hiera merges from all files. The merged data may
say ``ensure: absent`` for the very option that a rule sets.
"""

from __future__ import annotations

from typing import NamedTuple

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.node_data import Documents
from configdb_sync.core.overrides.rendering import Rendering
from configdb_sync.core.overrides.service_options import (
    OptionTexts,
    ServiceOption,
    format_option_texts,
    iter_option_parameters,
    parse_option,
)

_PLAIN_SETTINGS = ("mysql", "rabbitmq", "haproxy")
"""Fuel's manifests read these entries of ``configuration`` themselves. They are not resource types."""


class WantedOption(NamedTuple):
    """What an option's file should have. ``key`` is the overridden key that says so. ``texts`` may hold a secret."""

    key: KeyPath
    texts: OptionTexts


def list_wanted_options(rendering: Rendering) -> dict[ServiceOption, WantedOption]:
    """Return the options of known files for which a node's overrides give a value, or say ``ensure: absent``.

    An override that another file hides is omitted, because Fuel's next deployment would undo it. So is a value with
    ``%{``, whose text only Hiera knows.
    """
    wanted = {}
    # Of two keys that overlap, the longer one sorts last, and so is named.
    for key in sorted(key for key in rendering.targets if key[0] == CONFIGURATION_KEY):
        for source in rendering.targets[key]:
            for path, leaf in iter_option_parameters(key, get_value(rendering.effective, (source, *key))):
                option = parse_option(path)
                if option is None or option.resource_type not in OPTION_FILES:
                    continue
                if (texts := _find_wanted_texts(rendering, path, leaf)) is not None:
                    wanted[option] = WantedOption(key, texts)
    return wanted


def _find_wanted_texts(rendering: Rendering, path: KeyPath, leaf: Json) -> OptionTexts | None:
    """Return the lines that an overridden parameter asks for, or None if it does not decide them."""
    if not is_json_equal(_look_up(rendering, path), leaf):
        return None
    if _look_up(rendering, (*path[:-1], "ensure")) == "absent":
        return () if path[-1] == "ensure" else None
    is_known_text = leaf not in (None, {}) and "%{" not in str(leaf)
    return format_option_texts(leaf) if path[-1] == "value" and is_known_text else None


def _look_up(rendering: Rendering, key: KeyPath) -> JsonOrAbsent:
    source = rendering.find_first_source(key)
    return ABSENT if source is None else get_value(rendering.effective[source], key)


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
