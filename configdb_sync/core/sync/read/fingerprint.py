"""Detect unchanged nodes from digests alone, without parsing files or fetching documents.

When a node is in sync, a *fingerprint* is stored for it. The fingerprint contains a digest of the sync's inputs: the
node's files and sync records, the ETags at its level and above, the settings, and the package version. Later syncs skip
the node as long as this digest is unchanged. See ``docs/design/sync.md``.
"""

import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass

import msgspec

from configdb_sync.basics.common.jsonvalues import (
    EMPTY_DIGEST,
    DamagedValueError,
    Json,
    Serializable,
    compress_json,
    decompress_json,
    hash_value,
)
from configdb_sync.basics.common.package import __version__
from configdb_sync.configdb.client.model import Etags
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind
from configdb_sync.fuel.nodes.node_files import NodeSnapshot

_CHANGE_WARNINGS = frozenset({WarningKind.EDITED, WarningKind.EXPIRED, WarningKind.GLOBALS_INPUT})
"""The warnings that are shown only once, by the sync that makes the change."""


@dataclass(frozen=True)
class NodeFingerprint:
    """A summary of a node that is in sync, which lets later syncs skip the node while it is unchanged.

    ``keys_digest`` identifies the node's overridden keys (see ``hash_key_digests``).
    """

    state: str
    node: Node
    rules_digest: str
    unchanged_sources: tuple[str, ...]
    undeclared_files: tuple[str, ...]
    notes: tuple[str, ...]
    required_sources: tuple[str, ...]
    warnings: tuple[OverrideWarning, ...]
    keys_digest: str


def select_lasting_warnings(warnings: Sequence[OverrideWarning]) -> tuple[OverrideWarning, ...]:
    """Return the warnings that later syncs should repeat when they skip the unchanged node.

    Warnings about a one-time event, such as a manual edit or the expiry of a rule, are omitted.
    """
    return tuple(warning for warning in warnings if warning.kind not in _CHANGE_WARNINGS)


def encode_fingerprint(fingerprint: NodeFingerprint) -> bytes:
    """Serialize a fingerprint for the database."""
    return compress_json(asdict(fingerprint))


def decode_fingerprint(body: bytes) -> NodeFingerprint | None:
    """Deserialize a fingerprint. Return None if the data is damaged or is in another release's format."""
    try:
        return msgspec.convert(decompress_json(body), NodeFingerprint)
    except msgspec.ValidationError, DamagedValueError:
        return None


def compute_files_digest(
    snapshot: NodeSnapshot,
    levels: Sequence[tuple[str, str]],
    data_sources: Sequence[Json],
    nailgun_entry: str,
    records_digest: str,
) -> str | None:
    """Return a digest of the node's files and sync records, the settings, and the node's entry in Nailgun.

    Returns None if a file is unreadable.
    """
    if snapshot.errors:
        return None
    settings: Serializable = [__version__, nailgun_entry, levels, data_sources]
    digest_and_target_by_path = {path: [file.sha256, file.target] for path, file in snapshot.files.items()}
    inputs: list[Serializable] = [settings, records_digest, digest_and_target_by_path, sorted(snapshot.option_types)]
    if snapshot.hiera_yaml is not None:
        inputs.append(hashlib.sha256(snapshot.hiera_yaml).hexdigest())
    return hash_value(inputs)


def compute_state_digest(files_digest: str, etags_by_depth: Sequence[Mapping[int, Etags]]) -> str:
    """Combine the digest of a node's files with its ConfigDB ETags into a single digest.

    ``etags_by_depth`` contains the ETags of each level, from the root down to the node.
    """
    level_digests = [
        {
            str(definition_id): [digests.values, digests.overrides, digests.effective]
            for definition_id, digests in level_etags.items()
            if {digests.values, digests.overrides, digests.effective} != {EMPTY_DIGEST}
        }
        for level_etags in etags_by_depth
    ]
    return hash_value([files_digest, level_digests])
