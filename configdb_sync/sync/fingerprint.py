"""Recognises nodes with nothing to do by digests alone: nothing is parsed, nothing is fetched. Pure.

A node's *state* is one digest over all that a decision on it rests on: its files, what ConfigDB holds at its level and
above (by the digests that the embedded server gives), the settings, the version of the product. As long as the state is
the one in which a run left the node in sync, there is nothing to do. ``docs/decisions/unchanged-nodes.md``.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import Any

import msgspec

from configdb_sync import __version__
from configdb_sync.common.jsonvalues import EMPTY_DIGEST, compress_json, decompress_json, dumps_canonical
from configdb_sync.configdb.model import Etags
from configdb_sync.inventory.nodes import Node
from configdb_sync.nodes.node_files import NodeSnapshot
from configdb_sync.overrides.warnings import OverrideWarning


@dataclass(frozen=True)
class NodeFingerprint:
    """A node with nothing to do: its state, and what a plan shows of it without examining it again."""

    state: str
    node: Node
    rules_digest: str
    unchanged_sources: tuple[str, ...]
    undeclared_files: tuple[str, ...]
    notes: tuple[str, ...]
    required_sources: tuple[str, ...]
    warnings: tuple[OverrideWarning, ...]


def encode_fingerprint(quiet: NodeFingerprint) -> bytes:
    """Return it as bytes; ``decode`` gives it back."""
    return compress_json(asdict(quiet))


def decode_fingerprint(body: bytes) -> NodeFingerprint | None:
    """Return the fingerprint that ``encode`` stored, or None if it has another version's format."""
    try:
        return msgspec.convert(decompress_json(body), NodeFingerprint)
    except msgspec.ValidationError:
        return None


def compute_files_digest(
    read: NodeSnapshot, levels: Sequence[tuple[str, str]], data_sources: Sequence[str | Mapping[str, Any]]
) -> str | None:
    """Return the part of the state that the node and the settings give; None for a node with unreadable files."""
    if read.errors:
        return None
    settings = [
        __version__,
        [list(level) for level in levels],
        [entry if isinstance(entry, str) else dict(entry) for entry in data_sources],
    ]
    files = {path: [file.sha256, file.target] for path, file in read.files.items()}
    whole: list[Any] = [settings, files]
    if read.hiera_yaml is not None:
        whole.append(hashlib.sha256(read.hiera_yaml).hexdigest())
    return hashlib.sha256(dumps_canonical(whole).encode("ascii")).hexdigest()


def compute_state_digest(files: str, etags: Sequence[Mapping[int, Etags]]) -> str:
    """Return a node's state; ``etags`` are those of each level over the node's and of its own, root first."""
    shown = [
        {
            str(definition): [found.values, found.overrides, found.effective]
            for definition, found in level.items()
            if {found.values, found.overrides, found.effective} != {EMPTY_DIGEST}
        }
        for level in etags
    ]
    return hashlib.sha256(dumps_canonical([files, shown]).encode("ascii")).hexdigest()
