"""The ledger, which records how far a node's overrides have been rendered and synced.

Each node has one ledger in ConfigDB. The ledger lists the blocks that configdb-sync rendered, so that they can be
distinguished from those that another tool has stored. It also records the values in the node's files after the last
sync, which show whether a key is pending or synced. A ledger contains only digests, never the values themselves.
"""

import sys
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from typing import NamedTuple

import msgspec

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.blocks import hash_block, is_large
from configdb_sync.basics.common.jsonvalues import ABSENT, Absent, Document, Json, Serializable
from configdb_sync.basics.hiera.keys import KeyPath

_DIGEST_LENGTH = 24


def compute_digest(value: Serializable | Absent) -> str:
    """Return the short digest that represents a value in a ledger. The digest of ``ABSENT`` is an empty string."""
    if isinstance(value, int | str) and not is_large(value):
        return _digest_scalar(value)
    return "" if value is ABSENT else _digest_value(value)


def _digest_value(value: Serializable) -> str:
    return sys.intern(hash_block(value)[:_DIGEST_LENGTH])


_digest_scalar = lru_cache(maxsize=4096, typed=True)(_digest_value)
"""Most overrides give many nodes the same scalar, which a sync digests several times for each node."""


class BlockDigest(NamedTuple):
    """The digest of a top-level key in one of the node's override documents."""

    data_source: str
    key: str
    digest: str


class KeyDigest(NamedTuple):
    """The digest of a key's value in one of the node's files."""

    key: KeyPath
    data_source: str
    digest: str


class ChangedList(NamedTuple):
    """A list that Fuel changed while a rule was overriding it. ``digest`` identifies Fuel's list before the change."""

    data_source: str
    key: KeyPath
    rule_digest: str
    digest: str


class CopiedValue(NamedTuple):
    """A value that Fuel's ``globals`` task copied or derived from an overridden key in one of its input files."""

    key: KeyPath
    digest: str
    input_source: str
    input_key: KeyPath
    input_digest: str


class PluginCopy(NamedTuple):
    """A copy of an overridden value that was found under the same key in a plugin's file.

    ``input_source`` is the data source of the original value. ``is_whole_block`` is true if the entire top-level block
    was copied. See ``core.sync.attribute.plugin_copies``.
    """

    data_source: str
    key: KeyPath
    input_source: str
    digest: str
    is_whole_block: bool


class Dispute(NamedTuple):
    """A key that is newer than a restored backup, and a digest of the backup's rules. See ``render.disputes``."""

    key: KeyPath
    rules_digest: str


@dataclass(frozen=True)
class Ledger:
    """The rendering and sync state of one node's overrides.

    Attributes:
        revision: The revision of the rules that was last rendered.
        rendered: The blocks that were rendered from rules, or are about to be written. Every other block was stored by
            another tool, and is left alone until it has been adopted.
        synced: Digests of the overridden keys in the files after the last sync. See ``tracking.pending.digest_files``.
        retired: The secrets that Fuel has replaced since the node first had overrides. A tool may have copied them.
    """

    revision: int = 0
    rendered: frozenset[BlockDigest] = frozenset()
    synced: frozenset[KeyDigest] = frozenset()
    copied: frozenset[CopiedValue] = frozenset()
    changed_lists: frozenset[ChangedList] = frozenset()
    plugin_copies: frozenset[PluginCopy] = frozenset()
    retired: frozenset[KeyDigest] = frozenset()
    disputes: frozenset[Dispute] = frozenset()

    @classmethod
    def from_document(cls, document: Document) -> Ledger:
        """Parse a ledger of the current format. Raises ``NewerFormatError``.

        Damaged fields are ignored, and the remaining fields are kept. Ignoring a field never deletes an override,
        because a block that is missing from the ledger is adopted as a raw override.
        """
        formats.LEDGER.check(document)
        try:
            return msgspec.convert(document, cls)
        except msgspec.ValidationError:
            readable_fields = {}
            for name, value in document.items():
                with suppress(msgspec.ValidationError):
                    msgspec.convert({name: value}, cls)
                    readable_fields[name] = value
            return msgspec.convert(readable_fields, cls)

    def to_document(self) -> dict[str, Json]:
        """Return the document to store."""
        if self == Ledger():
            return {}
        return formats.LEDGER.add_version(msgspec.json.decode(msgspec.json.encode(self, order="deterministic")))

    @property
    def needs_rules(self) -> bool:
        """Whether the node has blocks that were rendered while the environment had a rules document.

        If this is true and the document is missing, the rules have been lost. Rendered blocks alone would not prove a
        loss, because releases up to 0.1.5 also rendered raw overrides, which were not in the rules document.
        """
        return bool(self.revision and self.rendered)

    def is_rendered(self, data_source: str, key: str, block: Json) -> bool:
        """Return whether a block at the node's level was rendered, rather than stored by another tool."""
        return BlockDigest(data_source, key, compute_digest(block)) in self.rendered
