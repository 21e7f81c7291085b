"""Determine which values of other Fuel plugins are hidden from tenants.

A plugin may keep a secret in any text field, and the deployment data does not include the types of the fields. Values
are therefore masked because of their location:

- All text in a plugin's *settings*: its block in the deployment data, and its node, NIC and bond attributes.
- Text in the Hiera files that plugins write, except for addresses and text that Fuel's own data also contains. These
  files may hold encoded or outdated copies of a setting, which a comparison with the settings would not find.

Anywhere else, only recognizable copies are masked.

Fuel omits the block of a disabled plugin, but overrides of its settings remain. A sync therefore stores the blocks'
names in the ``bookkeeping`` data source. This module performs no I/O.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from urllib.parse import quote

from configdb_sync.basics.common.jsonvalues import Document, Json
from configdb_sync.basics.common.masking import Masker, Path
from configdb_sync.basics.common.secret_patterns import is_distinctive, is_generated_word, is_secret_name
from configdb_sync.basics.hiera.layers import BASE_SOURCES, is_plugin_file
from configdb_sync.configdb.client.model import VALUES
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.fuel.plugin.fuel_settings import PLUGIN_NAME

_BLOCKS_KEY = "plugin_blocks"
_PUBLIC_METADATA = frozenset(("metadata", name) for name in ("class", "group", "label", "plugin_version"))
_FUEL_INTERFACE_FIELDS = frozenset({"bus_info", "dpdk_driver", "driver"})
"""The text fields that Nailgun itself puts in an interface's ``vendor_specific`` mapping."""
_ADDRESS_OR_SMALL_NUMBER = re.compile(r"\d{1,3}(?:\.\d{1,3}){3}(?:[:/]\d{1,5})?|-?\d{1,5}(?:\.\d{1,5})?")
_LONG_WORD = re.compile(r"[\w+-]{12,}")
"""Matches possible tokens. Shorter words would include interface names such as ``enp129s0f1``."""


@dataclass(frozen=True, repr=False)
class PluginSecrets:
    """The facts about an environment that are needed to mask its plugins' values in any one document.

    Attributes:
        blocks: The top-level keys that hold a plugin's settings, even in a document that lacks their ``metadata``.
        values: The strings that are masked wherever they occur.
        fuel_texts: The values in Fuel's own data, as strings.
    """

    blocks: frozenset[str] = frozenset()
    values: frozenset[str] = frozenset()
    fuel_texts: frozenset[str] = frozenset()

    def extend_masker(self, masker: Masker, data_source: str, document: Document) -> Masker:
        """Return a masker that also hides the plugins' values in ``document``."""
        paths = []
        is_written_by_plugin = is_plugin_file(data_source)
        for key, block in document.items():
            is_plugin = key in self.blocks or _is_plugin_block(key, block)
            for path, value, is_attribute in _iter_scalars((key,), block):
                if (is_plugin or is_attribute) and isinstance(value, str):
                    if path[1:] not in _PUBLIC_METADATA:
                        paths.append(path)
                # Numbers count as text here, because a template that omits the quotes turns a PIN into a number.
                elif is_written_by_plugin and not self._is_public(str(value)):
                    paths.append(path)
        return masker.with_secrets(keys=paths, values=self.values)

    def _is_public(self, text: str) -> bool:
        return text in self.fuel_texts or _ADDRESS_OR_SMALL_NUMBER.fullmatch(text) is not None


class PluginScan:
    """Collects ``PluginSecrets`` from all documents of an environment, in one pass and in any order.

    ``known_blocks`` is the result of ``read_plugin_blocks``.
    """

    def __init__(self, known_blocks: Iterable[str] = ()) -> None:
        self._latest_blocks: dict[tuple[str, str, str], Json] = {}
        self._plugin_blocks = set(known_blocks)
        self._key_names: set[str] = set()
        self._attribute_texts: set[str] = set()
        self._plugin_file_texts: set[str] = set()
        # These are grouped by top-level key, because a later document may show that the key belongs to a plugin.
        self._texts: dict[str, set[str]] = defaultdict(set)
        self._nailgun_texts: dict[str, set[str]] = defaultdict(set)

    def add(self, data_source: str, kind: str, document: Document) -> None:
        """Scan a stored document. ``kind`` is ``values`` or ``overrides``."""
        # `globals` does not count as Fuel's own data, because Puppet also derives it from the plugins' files.
        is_from_nailgun = data_source in BASE_SOURCES and kind == VALUES
        is_written_by_plugin = is_plugin_file(data_source)
        for key, block in document.items():
            # The nodes share most of their blocks.
            latest_block = self._latest_blocks.get((data_source, kind, key))
            if block is latest_block or block == latest_block:
                continue
            self._latest_blocks[data_source, kind, key] = block
            if _is_plugin_block(key, block):
                self._plugin_blocks.add(key)
            for path, value, is_attribute in _iter_scalars((key,), block):
                if is_written_by_plugin:
                    self._plugin_file_texts.update(path, [str(value)])
                if is_from_nailgun:
                    self._key_names.update(path)
                if is_attribute:
                    self._attribute_texts.add(str(value))
                elif path[1:] not in _PUBLIC_METADATA:
                    self._texts[key].add(str(value))
                    if is_from_nailgun and not is_secret_name(path[-1]):
                        self._nailgun_texts[key].add(str(value))

    def finish(self) -> PluginSecrets:
        """Return the result for the documents that were added."""
        settings = self._attribute_texts.union(*(self._texts[key] for key in self._plugin_blocks))
        fuel_texts = frozenset(
            text for key, texts in self._nailgun_texts.items() if key not in self._plugin_blocks for text in texts
        )
        # Settings often refer to a role, a network or a host. Masking these names would make Fuel's data unreadable.
        fuel_data = "\0".join(fuel_texts | self._key_names)
        values = _find_tokens(settings) - fuel_texts - self._key_names
        for text in settings | _find_tokens(self._plugin_file_texts):
            if is_distinctive(text) and not _ADDRESS_OR_SMALL_NUMBER.fullmatch(text) and text not in fuel_data:
                values |= {text, quote(text, safe="", errors="replace")}
        return PluginSecrets(frozenset(self._plugin_blocks), frozenset(values), fuel_texts)


def find_plugin_blocks(document: Document) -> list[str]:
    """Return the top-level keys of a document that hold other plugins' settings."""
    return [key for key, block in document.items() if _is_plugin_block(key, block)]


def read_plugin_blocks(bookkeeping: Document) -> frozenset[str]:
    """Return the plugins' keys that an environment's ``bookkeeping`` document lists. Damaged items are skipped."""
    names = bookkeeping.get(_BLOCKS_KEY)
    return frozenset(name for name in names if isinstance(name, str)) if isinstance(names, list) else frozenset()


def add_plugin_blocks(bookkeeping: Document, names: Collection[str]) -> dict[str, Json]:
    """Return a copy of the ``bookkeeping`` document with ``names`` added to the plugins' keys."""
    all_names: list[Json] = [*sorted(read_plugin_blocks(bookkeeping).union(names))]
    return {**bookkeeping, _BLOCKS_KEY: all_names} if all_names else dict(bookkeeping)


def _is_plugin_block(key: str, block: Json) -> bool:
    # The secret fields of configdb-sync's own block are recognized by their names.
    return key != PLUGIN_NAME and isinstance(block, dict) and get_value(block, ("metadata", "class")) == "plugin"


def _find_tokens(texts: Iterable[str]) -> set[str]:
    return {word for text in texts for word in _LONG_WORD.findall(text) if is_generated_word(word)}


def _iter_scalars(path: Path, value: Json, *, is_attribute: bool = False) -> Iterator[tuple[Path, Json, bool]]:
    """Yield ``(path, value, is_attribute)`` for each scalar, except for the strings ``true`` and ``false``.

    ``is_attribute`` is true for the values of plugins' node, NIC and bond attributes. Nailgun strips the ``metadata``
    from these attributes, so they are recognized as the fields that Fuel does not define.
    """
    if isinstance(value, dict):
        # Entries of the `nodes` list are recognized by their fields, because Puppet copies them to other keys.
        is_node = "uid" in value and "role" in value
        is_interface = path[-1] == "vendor_specific" and ("interfaces" in path or "interface_properties" in path)
        for key, child in value.items():
            is_added = (is_node and isinstance(child, dict)) or (is_interface and key not in _FUEL_INTERFACE_FIELDS)
            yield from _iter_scalars((*path, key), child, is_attribute=is_attribute or is_added)
    elif isinstance(value, list):
        for index, child in enumerate(value):
            yield from _iter_scalars((*path, str(index)), child, is_attribute=is_attribute)
    elif value not in {"true", "false"}:
        yield path, value, is_attribute
