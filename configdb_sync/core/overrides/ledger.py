"""The per-node list of rendered and synced overrides. It is stored in ConfigDB and has digests, never values."""

from __future__ import annotations

import sys
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import NamedTuple

import msgspec

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.blocks import hash_block
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent
from configdb_sync.basics.hiera.keys import KeyPath

_DIGEST_LENGTH = 24


def compute_digest(value: JsonOrAbsent) -> str:
    """Return the digest that a ledger keeps of a value. ``ABSENT`` has the empty digest."""
    return "" if value is ABSENT else sys.intern(hash_block(value)[:_DIGEST_LENGTH])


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


class HeldBackValue(NamedTuple):
    """A value that a raw override copied from Fuel, and that Fuel has changed since."""

    data_source: str
    key: KeyPath
    digest: str


class ChangedList(NamedTuple):
    """A list that Fuel changed while a rule replaced it. ``digest`` is that of Fuel's list before the change."""

    data_source: str
    key: KeyPath
    rule_digest: str
    digest: str


class CopiedValue(NamedTuple):
    """A value in ``globals`` that Fuel's task took from an overridden key of a base file."""

    key: KeyPath
    digest: str
    input_source: str
    input_key: KeyPath
    input_digest: str


class PluginCopy(NamedTuple):
    """A value that appeared in a plugin's file while the same key of ``input_source`` was overridden with it.

    ``is_whole_block`` means that the rest of the input's top-level key came with it. See
    ``core.sync.attribute.plugin_copies``.
    """

    data_source: str
    key: KeyPath
    input_source: str
    digest: str
    is_whole_block: bool


@dataclass(frozen=True)
class Ledger:
    """The rendering and sync state of one node's overrides.

    Attributes:
        revision: The revision of the rules that was last rendered.
        rendered: The blocks that were rendered from rules or inherited overrides. Every other block is a raw override.
        pending: Blocks that are about to be written, so that they are recognized after a crash.
        synced: What the last sync left in the node's files; see ``tracking.pending.digest_files``.
    """

    revision: int = 0
    rendered: frozenset[BlockDigest] = frozenset()
    pending: frozenset[BlockDigest] = frozenset()
    synced: frozenset[KeyDigest] = frozenset()
    held_back: frozenset[HeldBackValue] = frozenset()
    copied: frozenset[CopiedValue] = frozenset()
    changed_lists: frozenset[ChangedList] = frozenset()
    plugin_copies: frozenset[PluginCopy] = frozenset()

    @classmethod
    def from_document(cls, document: Document) -> Ledger:
        """Parse the stored document. Raises ``NewerFormatError``.

        A damaged field counts as lost, and the others are kept. That deletes nothing: a block that the ledger does not
        list counts as a raw override, which is never changed, and the rules on it are reported as blocked.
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
        return formats.LEDGER.stamp(msgspec.json.decode(msgspec.json.encode(self, order="deterministic")))

    @property
    def blocks(self) -> frozenset[BlockDigest]:
        """All blocks that count as rendered."""
        return self.rendered | self.pending

    @property
    def needs_rules(self) -> bool:
        """Whether blocks were rendered while a rules document existed. Inherited overrides need none."""
        return bool(self.revision and self.blocks)

    def without_blocks(self, data_source: str, keys: Collection[str]) -> Ledger:
        """Return the ledger without these blocks, so that they count as raw overrides regardless of their values."""
        released_blocks = {block for block in self.blocks if block.data_source == data_source and block.key in keys}
        return replace(self, rendered=self.rendered - released_blocks, pending=self.pending - released_blocks)

    def is_rendered(self, data_source: str, key: str, block: Json) -> bool:
        """Return whether a block at the node's level was rendered, rather than written as a raw override."""
        block_digest = BlockDigest(data_source, key, compute_digest(block))
        return block_digest in self.rendered or block_digest in self.pending
