"""Derive the base values of a node's file, which are its contents without overrides.

This module performs no I/O.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from configdb_sync.basics.common.blocks import hash_block
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, combine_digests
from configdb_sync.basics.hiera.documents import HieraDocument
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.marker import Marker
from configdb_sync.core.inventory.keys import is_overlapping
from configdb_sync.core.sync.attribute.origin import Evidence, Origin, find_origin
from configdb_sync.core.sync.attribute.overridden_leaves import OverriddenLeaf, iter_overridden_leaves, replace_leaves
from configdb_sync.core.sync.options import Accept
from configdb_sync.core.sync.read.deployment_history import Writer
from configdb_sync.fuel.nodes.node_files import NodeFile
from configdb_sync.infrastructure.store.records import Record


@dataclass(frozen=True)
class SourceDocument:
    """A document as read from a node or from Nailgun, before it is compared with ConfigDB.

    Attributes:
        is_new_node: Whether the node's data has never been uploaded.
        has_node_records: Whether sync records exist for the node's files. An upload from Nailgun does not create any.
        is_deploying: Whether Nailgun is deploying the node. Also true if Nailgun is not configured.
        writer: Who changed the file since the last sync, according to the deployment history. None if the file is
            unchanged, or if the running stage explains the change.
        unrecorded_keys: The keys that are listed in the file's marker comment but missing from the sync records.
        ambiguous_leaves: The keys that the marker comment lists as overridden, but whose values match neither a
            reliable sync record nor an existing override.
    """

    data_source: str
    path: str
    file: NodeFile | None
    document: HieraDocument | None = field(repr=False)
    record: Record | None = field(default=None, repr=False)
    is_new_node: bool = False
    has_node_records: bool = True
    is_deploying: bool = True
    writer: Writer | None = None
    evidence: Evidence = field(default_factory=Evidence, repr=False)
    unrecorded_keys: tuple[KeyPath, ...] = field(default=(), repr=False)
    ambiguous_leaves: tuple[KeyPath, ...] = field(default=(), repr=False)

    @property
    def marker(self) -> Marker:
        """The marker comment that lists the file's overridden keys, or an empty marker if the file has none."""
        return (self.document and self.document.marker) or Marker()

    @property
    def matches_record(self) -> bool:
        """Whether the file is unchanged since the last sync, according to its sync record.

        False if the original record was lost. A reconstructed record is based on the current file, so it cannot show
        whether the file has changed.
        """
        record = self.record
        return record is not None and bool(record.values_digest) and self.file_digest in record.file_digests

    @property
    def is_rewritten(self) -> bool:
        """Whether another program has rewritten the whole file since the last sync.

        A sync lists the overridden keys in a comment in the file. The comment survives a manual edit, but is lost when
        a program regenerates the file. A changed file without the comment is therefore treated as rewritten.
        """
        return not self.matches_record and (self.document is None or self.document.marker is None)

    def lacks_override(self, leaf: OverriddenLeaf) -> bool:
        """Return whether an override is listed in the sync record but missing from the file.

        Before a sync writes a file, it saves a record with the overrides of both the old and the new version. If the
        write fails or is interrupted, the record can therefore list overrides that the file does not contain. They are
        detected by comparing the record with the file's marker comment, which lists the keys that are actually
        overridden.
        """
        is_unconfirmed = self.record is not None and len(self.record.file_digests) > 1
        is_unmarked = bool(self.marker.keys) and not any(is_overlapping(leaf.path, key) for key in self.marker.keys)
        return is_unconfirmed and is_unmarked and not leaf.is_unchanged

    @property
    def uploaded_digest(self) -> str | None:
        """The digest of the values that the last sync uploaded, or None if there is no sync record."""
        return None if self.record is None else self.record.values_digest

    @property
    def values_before_edits(self) -> Mapping[KeyPath, JsonOrAbsent]:
        """The original values of manually edited keys, for edits that an earlier sync uploaded."""
        return {} if self.record is None else self.record.values_before_edits

    @property
    def file_values(self) -> Document:
        """The data in the file, including overrides. It is empty if the file is missing."""
        return {} if self.document is None else self.document.values

    @property
    def file_digest(self) -> str | None:
        """The SHA-256 of the file, or None if it is missing."""
        return None if self.file is None else self.file.sha256


@dataclass(frozen=True)
class NodeValues:
    """The base values of one file on a node: its contents without the overrides that earlier syncs wrote.

    Attributes:
        unknown_leaves: The overridden keys whose value may have come from either the override or Fuel. Each key is
            mapped to its value.
        edited_leaves: The overridden keys that were edited manually. These edits are not included in ``values``.
        taken_over_leaves: The overridden keys that Fuel has since set to the same value as the override. Each key is
            mapped to its value.
        is_changed_on_node: Whether the values differ from ConfigDB because the file changed outside a deployment.
        kept_values: The values including local changes that stay in the file without being uploaded. It is set only if
            there are such changes. In that case, ``values`` contains the values from ConfigDB.
        values_before_edits, awaits_regeneration: See ``Record``.
        origins: Who wrote each overridden key. This is used only for the debug log.
    """

    source: SourceDocument
    values: Mapping[str, Json] = field(repr=False)
    unknown_leaves: Mapping[KeyPath, JsonOrAbsent] = field(default_factory=dict, repr=False)
    edited_leaves: Sequence[OverriddenLeaf] = field(default=(), repr=False)
    taken_over_leaves: Mapping[KeyPath, JsonOrAbsent] = field(default_factory=dict, repr=False)
    is_changed_on_node: bool = False
    kept_values: Mapping[str, Json] | None = field(default=None, repr=False)
    values_before_edits: Mapping[KeyPath, JsonOrAbsent] = field(default_factory=dict, repr=False)
    awaits_regeneration: bool = False
    origins: Sequence[Origin] = field(default=(), compare=False)

    @cached_property
    def digest(self) -> str:
        """The digest of ``values``."""
        return compute_values_digest(self.values, self.source.document)

    @property
    def values_in_file(self) -> Mapping[str, Json]:
        """The file's contents without overrides, including any changes that are not uploaded."""
        return self.values if self.kept_values is None else self.kept_values


def derive_node_values(
    source: SourceDocument, accept: Accept = Accept.NEITHER, ambiguity_winner: Accept = Accept.NEITHER
) -> NodeValues:
    """Return a file's base values: the data it would contain if no sync had written overrides to it.

    The base values are uploaded to ConfigDB. They must never include an override, because that override could then no
    longer be removed. For each overridden key, ``find_origin`` determines who wrote the current value. All other keys
    are taken from the file as they are.

    In this example, a sync replaced port 3306 with 3307, and someone then edited both the port and the host. The edited
    host becomes a base value. The port is overridden, so its edit is only reported:

    >>> from configdb_sync.basics.hiera.documents import HieraReader
    >>> from configdb_sync.infrastructure.store.records import OverriddenKey
    >>> state = OverriddenKey({"host": "a", "port": 3306}, written_values=({"host": "a", "port": 3307},))
    >>> record = Record(values_digest="", file_digests=(), overridden={"db": state})
    >>> file = HieraReader().read(b"db: {host: b, port: 9999}")
    >>> base = derive_node_values(SourceDocument("astute", "astute.yaml", None, file, record))
    >>> base.values, [leaf.path for leaf in base.edited_leaves]
    ({'db': {'host': 'b', 'port': 3306}}, [('db', 'port')])

    Args:
        source: The document. A missing file is treated as empty.
        accept: Whether to trust the node or ConfigDB if it is unknown who wrote a value.
        ambiguity_winner: The same choice for the keys in ``source.ambiguous_leaves``. See ``lost_records``.
    """
    file, record, evidence = source.document, source.record, source.evidence
    if file is None:
        return NodeValues(source, {})
    overridden = {} if record is None else record.overridden
    base_leaves, unknown, taken_over, edited, origins = {}, {}, {}, [], []
    for key, state in overridden.items():
        for leaf in iter_overridden_leaves(key, state, file.values.get(key, ABSENT)):
            if source.lacks_override(leaf):
                continue
            was_unknown = leaf.path in state.unknown_leaves
            if leaf.path in source.ambiguous_leaves:
                # Even if Nailgun can supply the base value, that does not prove that the override was removed.
                origin, winner = Origin.UNKNOWN, ambiguity_winner
            else:
                origin, winner = find_origin(leaf, evidence, was_unknown=was_unknown), accept
            origins.append(origin)
            base_leaves[leaf.path] = _choose_node_value(leaf, origin, evidence, winner)
            if origin is Origin.PERSON:
                edited.append(leaf)
                if was_unknown:
                    # The origin of the value before the edit was unknown, and the edit does not resolve that.
                    unknown[leaf.path] = leaf.written_values[-1]
            elif origin is Origin.FUEL and leaf.is_unchanged:
                taken_over[leaf.path] = leaf.file_value
            elif origin is Origin.UNKNOWN and winner is Accept.NEITHER:
                unknown[leaf.path] = leaf.file_value
    if not base_leaves:
        # Do not copy the mapping: ``compute_values_digest`` reuses the file's digest for the same object.
        return NodeValues(source, file.values)
    base_blocks = {key: state.node_value for key, state in overridden.items()}
    values = replace_leaves(file.values, base_leaves, base_blocks)
    return NodeValues(
        source,
        values,
        unknown_leaves=unknown,
        edited_leaves=edited,
        taken_over_leaves=taken_over,
        origins=origins,
    )


def _choose_node_value(leaf: OverriddenLeaf, origin: Origin, evidence: Evidence, accept: Accept) -> JsonOrAbsent:
    """Return the base value of an overridden key."""
    if origin is Origin.FUEL or (origin is Origin.UNKNOWN and accept is Accept.NODE):
        return leaf.file_value
    if origin is Origin.COPY:
        # Without the override, the task would have copied Fuel's value from the base file. Read that value again,
        # because it may have changed.
        base_value = evidence.get_fuel_value(leaf.path)
        if base_value is not ABSENT or leaf.file_value is ABSENT:
            return base_value
    return leaf.node_value


def compute_values_digest(values: Document, file: HieraDocument | None) -> str:
    """Return the digest of ``values``, reusing the precomputed digests of any blocks shared with ``file``."""
    if file is not None and values is file.values:
        return file.digest
    file_digests = {} if file is None else file.key_digests
    file_values = {} if file is None else file.values
    return combine_digests(
        (key, file_digests[key] if value is file_values.get(key, ABSENT) else hash_block(value))
        for key, value in values.items()
    )
