"""Determine which values are hidden from tenants because Fuel did not write them.

Only Fuel's own keys are known well enough to recognize their secrets by name. Plugins and operators may keep a secret
under any key, so their values are masked because of their location:

- All text in a plugin's *settings*: its block in the deployment data, and its node, NIC and bond attributes.
- *Foreign* values, except for addresses, small numbers and text that Fuel's base files also contain. These are the
  values in files that Fuel did not write, the service options, and the keys that an override or a manual edit adds
  to Fuel's files. They may be encoded or outdated copies of a setting, which a comparison would not find.
- In the files that Fuel computes, such as ``globals.yaml``, all text that comes neither from Fuel's base files nor from
  Fuel's manifests. Puppet may have copied it from an operator's file that has since changed, or that is never synced.

Anywhere else, only recognizable copies are masked.

Fuel omits the block of a disabled plugin, but overrides of its settings remain. A sync therefore stores the blocks'
names in the ``bookkeeping`` data source. This module performs no I/O.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from urllib.parse import quote

from configdb_sync.basics.common.jsonvalues import Document, Json
from configdb_sync.basics.common.masking import Masker, Path
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.secret_patterns import is_distinctive, is_generated_word, is_secret_name
from configdb_sync.basics.hiera.layers import BASE_SOURCES
from configdb_sync.core.inventory.keys import get_value, is_prefix
from configdb_sync.fuel.plugin.fuel_settings import PLUGIN_NAME

_BLOCKS_KEY = "plugin_blocks"
_COMPUTED_SOURCES = frozenset(
    {
        *("globals", "nodes", "deleted_nodes", "old_admin_user"),
        *("override/configuration/default_route", "override/configuration/remove_ovs_usage"),
    }
)
"""The data sources that Fuel writes in addition to its base files. Any other data source is foreign."""
_OPTION_KEYS = frozenset({CONFIGURATION_KEY, "configuration_options"})
_PUBLIC_METADATA = frozenset(("metadata", name) for name in ("class", "group", "label", "plugin_version"))
_FUEL_INTERFACE_FIELDS = frozenset({"bus_info", "dpdk_driver", "driver"})
"""The text fields that Nailgun itself puts in an interface's ``vendor_specific`` mapping."""
_ADDRESS_OR_SMALL_NUMBER = re.compile(r"(?:\d{1,3}(?:\.\d{1,3}){3}(?:[:/]\d{1,5})?(?:, ?|$))+|-?\d{1,5}(?:\.\d{1,5})?")
_FUEL_CONSTANT = re.compile(
    r"""True | False | None | :undef | <SERVICE\ DEFAULT> | /? | 100000 | 131072 | 604800 | 1048576000
    | DEBUG | INFO | WARN | LOG_LOCAL\d | (primary-)?(controller|database|keystone|mongo|neutron|rabbitmq)
    | admin | Default | nova | v3 | https? | rabbit | messaging- | messagingv2 | galera | external | ha_compact
    | ceph | file | iscsi | vmdk | vmware | xfs | (BDD|LVM|RBD)-backend | themes/vendor | override | lnx
    | rw,relatime,inode64,logbsize=256k,(delaylog,)?allocsize=4M | keystone\.token\.providers\.fernet\.Provider
    | glance\.store\.(http|rbd|vmware_datastore)\.Store | nova\.network\.manager\.(FlatDHCP|Vlan)Manager""",
    re.VERBOSE,
)
"""Matches the values that the manifests of fuel-library 9.0 to 11 write to the computed files."""
_LONG_WORD = re.compile(r"[\w+-]{12,}")
"""Matches possible tokens. Shorter words would include interface names such as ``enp129s0f1``."""


@dataclass(frozen=True, repr=False)
class TenantSecrets:
    """The facts about an environment that are needed to mask any one document. Key paths omit list indexes.

    Attributes:
        blocks: The top-level keys that hold a plugin's settings, even in a document that lacks their ``metadata``.
        values: The strings that are masked wherever they occur.
        fuel_texts: The values in Fuel's base files, as strings.
        base_keys: The keys that Fuel has written to its base files.
        computed_keys: The keys that have only Fuel's own values in the computed files of all nodes.
    """

    blocks: frozenset[str] = frozenset()
    values: frozenset[str] = frozenset()
    fuel_texts: frozenset[str] = frozenset()
    base_keys: frozenset[Path] = frozenset()
    computed_keys: frozenset[Path] = frozenset()

    def extend_masker(self, masker: Masker, data_source: str, document: Document) -> Masker:
        """Return a masker that also hides the plugins' settings and the foreign values in ``document``."""
        paths = []
        for key, block in document.items():
            is_plugin = key in self.blocks or _is_plugin_block(key, block)
            for path, value, is_attribute in _iter_scalars((key,), block):
                if (is_plugin or is_attribute) and isinstance(value, str):
                    if path[1:] not in _PUBLIC_METADATA:
                        paths.append(path)
                # Numbers count as text here, because a template that omits the quotes turns a PIN into a number.
                elif not self.is_fuel_key(data_source, _omit_indexes(path)) and not self.is_public(str(value)):
                    paths.append(path)
        return masker.with_secrets(keys=paths, values=self.values)

    def is_fuel_key(self, data_source: str, key: Path) -> bool:
        """Return whether a key in a data source is one of Fuel's own, even if its value is overridden."""
        keys = self.computed_keys if data_source in _COMPUTED_SOURCES else self.base_keys
        return _may_be_from_fuel(data_source, key[0]) and key in keys

    def is_public(self, text: str) -> bool:
        """Return whether a value reveals nothing, whoever has written it."""
        return bool(
            text in self.fuel_texts or _ADDRESS_OR_SMALL_NUMBER.fullmatch(text) or _FUEL_CONSTANT.fullmatch(text)
        )


class SecretScan:
    """Collects ``TenantSecrets`` from all documents of an environment, in one pass and in any order.

    ``known_blocks`` is the result of ``read_plugin_blocks``. ``added_keys`` has the data source and the path of each
    key that a manual edit has added.
    """

    def __init__(self, known_blocks: Iterable[str] = (), added_keys: Iterable[tuple[str, Path]] = ()) -> None:
        self._added_keys: dict[tuple[str, str], set[Path]] = defaultdict(set)
        for data_source, path in added_keys:
            self._added_keys[data_source, path[0]].add(path)
        self._latest_blocks: dict[tuple[str, bool, str], Json] = {}
        self._plugin_blocks = set(known_blocks)
        self._base_keys: set[Path] = set()
        self._computed_texts: dict[Path, set[str]] = defaultdict(set)
        self._attribute_texts: set[str] = set()
        # Whether an override has added a key is known only after all of Fuel's documents have been scanned.
        self._other_texts: dict[tuple[str, Path], set[str]] = defaultdict(set)
        # These are grouped by top-level key, because a later document may show that the key belongs to a plugin.
        self._texts: dict[str, set[str]] = defaultdict(set)
        self._nailgun_texts: dict[str, set[str]] = defaultdict(set)

    def add(self, data_source: str, document: Document, *, is_from_node: bool) -> None:
        """Scan a stored document. ``is_from_node`` is false for overrides, and for values above a node's level."""
        for key, block in document.items():
            # The nodes share most of their blocks.
            latest_block = self._latest_blocks.get((data_source, is_from_node, key))
            if block is latest_block or block == latest_block:
                continue
            self._latest_blocks[data_source, is_from_node, key] = block
            if _is_plugin_block(key, block):
                self._plugin_blocks.add(key)
            is_fuel_block = is_from_node and _may_be_from_fuel(data_source, key)
            is_base_file, added_keys = data_source in BASE_SOURCES, self._added_keys[data_source, key]
            for path, value, is_attribute in _iter_scalars((key,), block):
                is_from_fuel = is_fuel_block and not any(is_prefix(added_key, path) for added_key in added_keys)
                if is_fuel_block and not is_base_file:
                    self._computed_texts[_omit_indexes(path)].add(str(value))
                if not is_from_fuel:
                    self._other_texts[data_source, _omit_indexes(path)].add(str(value))
                elif is_base_file:
                    self._base_keys.add(_omit_indexes(path))
                if is_attribute:
                    self._attribute_texts.add(str(value))
                elif path[1:] not in _PUBLIC_METADATA:
                    self._texts[key].add(str(value))
                if is_from_fuel and is_base_file and not is_attribute and not is_secret_name(path[-1]):
                    self._nailgun_texts[key].add(str(value))

    def finish(self) -> TenantSecrets:
        """Return the result for the documents that were added."""
        fuel_texts = frozenset(
            text for key, texts in self._nailgun_texts.items() if key not in self._plugin_blocks for text in texts
        )
        secrets = TenantSecrets(
            frozenset(self._plugin_blocks), fuel_texts=fuel_texts, base_keys=frozenset(self._base_keys)
        )
        secrets = replace(secrets, computed_keys=self._find_computed_keys(secrets))
        foreign = {place: texts for place, texts in self._other_texts.items() if not secrets.is_fuel_key(*place)}
        foreign_keys = {key for _, key in foreign}
        values = self._find_searched_values(secrets, foreign_keys, set().union(*foreign.values()))
        # The copy of a foreign key is not Fuel's, even while its value is public. An override may make it a secret.
        return replace(secrets, values=values, computed_keys=secrets.computed_keys - foreign_keys)

    def _find_computed_keys(self, secrets: TenantSecrets) -> frozenset[Path]:
        """Return Fuel's keys, except where a computed file has a value of unknown origin."""
        # Puppet also copies the overrides of the base files, which tenants can read there.
        overrides = {
            text for place, texts in self._other_texts.items() if secrets.is_fuel_key(*place) for text in texts
        }
        unexplained_keys = {
            key for key, texts in self._computed_texts.items() if not all(map(secrets.is_public, texts - overrides))
        }
        return secrets.base_keys.union(self._computed_texts) - unexplained_keys

    def _find_searched_values(
        self, secrets: TenantSecrets, foreign_keys: set[Path], foreign_texts: set[str]
    ) -> frozenset[str]:
        """Return the strings that are unusual enough to be masked inside any other string."""
        settings = self._attribute_texts.union(*(self._texts[key] for key in self._plugin_blocks))
        # Settings often refer to a role, a network or a host. Masking these names would make Fuel's data unreadable.
        fuel_names = secrets.fuel_texts.union(*secrets.base_keys)
        fuel_data = "\0".join(fuel_names)
        values = _find_tokens(settings) - fuel_names
        foreign_tokens = _find_tokens(foreign_texts.union(*foreign_keys, *self._computed_texts))
        for text in (settings | foreign_texts | foreign_tokens) - fuel_names:
            if is_distinctive(text) and not secrets.is_public(text) and text not in fuel_data:
                values |= {text, quote(text, safe="", errors="replace")}
        return frozenset(values)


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


def _may_be_from_fuel(data_source: str, top_level_key: str) -> bool:
    # Fuel also writes the options from `fuel openstack-config` to its base files, but an operator has chosen them.
    return (data_source in BASE_SOURCES or data_source in _COMPUTED_SOURCES) and top_level_key not in _OPTION_KEYS


def _omit_indexes(path: Path) -> Path:
    return (path[0], *(key for key in path[1:] if not key.isdigit()))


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
