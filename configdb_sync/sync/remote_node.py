"""What ConfigDB holds of one node's documents, fetched no more than needed.

Where ConfigDB has documents that hold a whole directory (U31), each file's part of them is shown as the file's own data
source, and overrides as they will be once they are moved.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from functools import cached_property
from typing import Literal, NamedTuple

from configdb_sync.common.jsonvalues import EMPTY_DIGEST, Json, hash_document, is_json_equal
from configdb_sync.common.names import HIERARCHY_KEY, LevelPath
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.level_merge import merge_levels
from configdb_sync.configdb.model import Etags
from configdb_sync.errors import AmbiguousError
from configdb_sync.hiera.documents import HieraDocument
from configdb_sync.overrides.ledger import Ledger
from configdb_sync.sync.decision import LevelDocuments
from configdb_sync.sync.directory_documents import (
    DirectoryDocuments,
    OverrideMove,
    StrandedOverride,
    normalize_content,
    restore_symbols,
)
from configdb_sync.sync.fingerprint import compute_state_digest
from configdb_sync.sync.remote_environment import RemoteEnvironment


class RemoteNode:
    """ConfigDB's documents at one node's level. A data source that ConfigDB doesn't have reads as empty.

    Digests come from the server in one request where it has them; else each document is fetched. Every method
    raises ``ConfigDBError`` as the client does. Used by one thread.
    """

    def __init__(self, client: ConfigDBClient, remote: RemoteEnvironment, environment: int, levels: LevelPath) -> None:
        self._client = client
        self._remote = remote
        self._environment = environment
        self.levels = levels
        self._may_have_documents = remote.may_have_documents(levels)
        self._etags = client.get_etags(environment, levels) if self._may_have_documents else None
        self._cache: dict[tuple[str, str], dict[str, Json]] = {}
        self._records: dict[str, Json] | None = None
        self._inferred_etags: dict[str, Etags] = {}

    @property
    def move_targets(self) -> tuple[str, ...]:
        """The data sources that overrides are to be moved to (``RemoteNodeWithDirectories``)."""
        return ()

    def get_directory_keys(self, _data_source: str) -> frozenset[str]:
        """Return the keys of a data source's overrides that aren't its own (``RemoteNodeWithDirectories``)."""
        return frozenset()

    def check_conflicts(self, data_source: str) -> None:
        """Raise ``AmbiguousError`` if overrides contradict each other (``RemoteNodeWithDirectories``)."""

    def is_directory_only(self, _data_source: str) -> bool:
        """Return whether a document is none of a file (``RemoteNodeWithDirectories``)."""
        return False

    def has_lost_record(self, _data_source: str, _document: HieraDocument, *, unknown: bool, unrecorded: bool) -> bool:
        """Return whether there may be something of ours in a file that we have no record of.

        ``unknown``: there is no record of the node at all; ``unrecorded``: and it has values in ConfigDB.
        """
        del unknown
        return unrecorded

    def compute_state(self, files: str, etags: Mapping[int, Etags] | None = None) -> str | None:
        """Return the node's state (``fingerprint``) with these digests at its level, by default those read first.

        None where the server gives no digests, or not at this level.
        """
        own = self._etags if etags is None else etags
        above = self._remote.get_outer_etags(self.levels) if own is not None else None
        if own is None or above is None:
            return None
        return compute_state_digest(files, [*above, self._remote.filter_etags(self.levels, own)])

    def probe_effective(self, data_source: str, in_step: str | None) -> None:
        """Where the server gives no digests, ask a data source's effective data if it may tell all there is to know.

        None at all: then nothing is stored at any level. Or data with the digest ``in_step``, which a run left with
        nothing over or under the node's values: then they count as unchanged. Anything else is read as it is stored.
        """
        definition = self._remote.get_definition_id(data_source)
        if definition is None or not self._may_have_documents or self._etags is not None:
            return
        found = hash_document(self._client.get_effective(self._environment, self.levels, definition))
        if found in (EMPTY_DIGEST, in_step):
            self._inferred_etags[data_source] = Etags(found, EMPTY_DIGEST, found)

    def _get_etags(self, data_source: str) -> Etags | None:
        definition = self._remote.get_definition_id(data_source)
        if definition is None or not self._may_have_documents:
            return Etags(EMPTY_DIGEST, EMPTY_DIGEST, EMPTY_DIGEST)
        return self._inferred_etags.get(data_source) if self._etags is None else self._etags.get(definition)

    def get_values(self, data_source: str) -> dict[str, Json]:
        """Return the values at the node's level that count as those uploaded before."""
        return self.get_raw_values(data_source)

    def get_raw_values(self, data_source: str) -> dict[str, Json]:
        """Return the values stored at the node's level."""
        return self._fetch(data_source, "values")

    def get_overrides(self, data_source: str) -> dict[str, Json]:
        """Return the overrides at the node's level."""
        return self._fetch(data_source, "overrides")

    def _fetch(self, data_source: str, kind: Literal["values", "overrides"]) -> dict[str, Json]:
        if (data_source, kind) not in self._cache:
            known, definition = self._get_etags(data_source), self._remote.get_definition_id(data_source)
            if definition is None or (known and getattr(known, kind) == EMPTY_DIGEST):
                self._cache[data_source, kind] = {}
            else:
                fetch = self._client.get_values if kind == "values" else self._client.get_overrides
                self._cache[data_source, kind] = fetch(self._environment, self.levels, definition)
        return self._cache[data_source, kind]

    def get_records(self) -> dict[str, Json]:
        """Return what ConfigDB keeps of our own records of this node, by data source (``node_records``)."""
        return {name: record for name, record in self._get_records_document().items() if name != HIERARCHY_KEY}

    @property
    def has_etags(self) -> bool:
        """Whether the server lists digests, so that reading an empty document costs no request."""
        return self._etags is not None

    @cached_property
    def ledger(self) -> Ledger:
        """The record of the node's rendered overrides."""
        definition = self._remote.records_id
        etags = self._etags.get(definition) if self._etags and definition is not None else None
        if not self._may_have_documents or (etags and etags.overrides == EMPTY_DIGEST):
            return Ledger()
        return self._remote.overrides.read_ledger(self.levels)

    @property
    def hierarchy(self) -> Json:
        """The node's hierarchy as an earlier run stored it, or None."""
        return self._get_records_document().get(HIERARCHY_KEY)

    def _get_records_document(self) -> dict[str, Json]:
        definition = self._remote.records_id
        if self._records is None:
            known = None if self._etags is None or definition is None else self._etags.get(definition)
            if definition is None or not self._may_have_documents or (known and known.values == EMPTY_DIGEST):
                self._records = {}
            else:
                self._records = self._client.get_values(self._environment, self.levels, definition)
        return self._records

    def is_consistent_with(self, records: dict[str, Json], hierarchy: Json = None) -> bool:
        """Return whether ConfigDB keeps just these of our records, or none at all.

        ``hierarchy``: the node's, which it may keep beside them, None if it is unknown.
        """
        definition = self._remote.records_id
        if definition is None or not self._may_have_documents:
            return True
        known = None if self._etags is None else self._etags.get(definition)
        if known is not None and known.values in {EMPTY_DIGEST, *_compute_record_digests(records, hierarchy)}:
            return True
        return not self.get_records() or is_json_equal(self.get_records(), records)

    def is_hierarchy_outdated(self, hierarchy: Json, records: dict[str, Json]) -> bool:
        """Return whether ConfigDB could keep the node's hierarchy, and has another one or none.

        ``records`` are probably kept beside it: if so, the digest tells.
        """
        definition = self._remote.records_id
        if hierarchy is None or definition is None or not self._remote.has_levels(self.levels):
            return False
        known = None if self._etags is None else self._etags.get(definition)
        if (
            self._records is None
            and known is not None
            and known.values == _compute_record_digests(records, hierarchy)[-1]
        ):
            return False
        return not is_json_equal(self._get_records_document().get(HIERARCHY_KEY), hierarchy)

    @property
    def has_records(self) -> bool:
        """Whether ConfigDB may keep something of our records of this node; unknown without asking counts as so."""
        definition = self._remote.records_id
        known = None if self._etags is None or definition is None else self._etags.get(definition)
        return self._may_have_documents and (known is None or known.values != EMPTY_DIGEST)

    def put_records(self, records: dict[str, Json], hierarchy: Json = None) -> None:
        """Store what ConfigDB is to keep of our records of this node; nothing is sent if it has just that.

        ``hierarchy``: the node's; None leaves the one that is kept.
        """
        definition = self._remote.records_id
        if definition is None:
            return
        hierarchy = self._get_records_document().get(HIERARCHY_KEY) if hierarchy is None else hierarchy
        whole = records if hierarchy is None else {**records, HIERARCHY_KEY: hierarchy}
        if not is_json_equal(whole, self._get_records_document()):
            self._client.put_values(self._environment, self.levels, definition, whole)
            self._records = whole

    def get_outer_levels(self, data_source: str) -> tuple[LevelDocuments, ...]:
        """Return the levels over the node's, root first."""
        definition = self._remote.get_definition_id(data_source)
        if definition is None or data_source in self._inferred_etags:
            return ()
        return self._remote.get_outer_levels(definition, self.levels)

    @property
    def has_values(self) -> bool:
        """Whether anything was ever uploaded of this node."""
        return any(self.get_values_digest(name) != EMPTY_DIGEST for name in self._remote.data_sources)

    def get_values_digest(self, data_source: str) -> str:
        """Return the digest of the stored values."""
        known = self._get_etags(data_source)
        return hash_document(self.get_raw_values(data_source)) if known is None else known.values

    def get_effective(self, data_source: str) -> dict[str, Json]:
        """Return the effective data as it was before this run, by the server's rule."""
        return merge_levels(
            [*self.get_outer_levels(data_source), (self.get_values(data_source), self.get_overrides(data_source))]
        )

    def get_effective_digest(self, data_source: str) -> str:
        """Return the digest of the effective data as it was before this run."""
        known = self._get_etags(data_source)
        return hash_document(self.get_effective(data_source)) if known is None else known.effective


def _compute_record_digests(records: dict[str, Json], hierarchy: Json) -> list[str]:
    """Return the digests that a node's records may have: alone, and with the hierarchy beside them."""
    beside = [] if hierarchy is None else [{**records, HIERARCHY_KEY: hierarchy}]
    return [hash_document(one) for one in (records, *beside)]


class _DirectoryOverrides(NamedTuple):
    """A node's overrides in directories' documents; moves that contradict another override with the keys that do."""

    moves: tuple[OverrideMove, ...]
    stranded: tuple[StrandedOverride, ...]
    conflicts: tuple[tuple[OverrideMove, tuple[str, ...]], ...]


class TakeoverNode(RemoteNode):
    """ConfigDB's documents at one node's level, seen through its directories' documents.

    ``recorded`` are the data sources that we have a record of: what is stored of these is ours, no directory's. Nothing is
    changed; ``moves`` says what is to be.
    """

    def __init__(self, stored: RemoteNode, directories: DirectoryDocuments, recorded: Collection[str]) -> None:
        vars(self).update(vars(stored))  # what was fetched already stays known
        self.directories = directories
        self._documents: dict[str, HieraDocument] = {}
        self._recorded = recorded
        self._pending_sources = (
            set() if recorded else {name for name in directories.node_map.sources if directories.locate(name)}
        )

    def probe_effective(self, _data_source: str, _in_step: str | None) -> None:
        """Ask nothing: here a data source's documents are made of its directory's too."""

    def _get_directory_values(self, directory: str) -> dict[str, Json]:
        """Return the values at the node's level if they are a directory's, else ``{}``."""
        single = self.directories.is_also_file(directory)
        if directory not in self.directories.names or (single and directory in self._recorded):
            return {}
        values = self.get_raw_values(directory)
        return values if self.directories.is_directory_document(directory, values) else {}

    @cached_property
    def _directory_overrides(self) -> _DirectoryOverrides:
        found: list[OverrideMove] = []
        held: list[StrandedOverride] = []
        for directory in sorted(self.directories.names):
            raw = [
                *(overrides for _, overrides in super().get_outer_levels(directory)),
                super().get_overrides(directory),
            ]
            uploaded = self._get_directory_values(directory) if any(raw) else {}
            hidden = set(uploaded)
            for depth in reversed(range(len(raw))):
                level = self.levels[:depth]
                moves, kept = self.directories.classify_overrides(
                    directory, level, raw[depth], uploaded=uploaded, node=self.levels, hidden=hidden
                )
                found += moves
                held += kept
                hidden |= set(raw[depth])
        taken = [(move, self._find_conflicting_keys(move)) for move in found]
        free = tuple(move for move, keys in taken if not keys)
        return _DirectoryOverrides(free, tuple(held), tuple((move, keys) for move, keys in taken if keys))

    def _find_conflicting_keys(self, move: OverrideMove) -> tuple[str, ...]:
        """Return the keys that the file's own data source overrides already, with another value."""
        there = self._get_raw_overrides(move.data_source, move.target)
        own = {key: value for key, value in there.items() if (move.data_source, key) != (move.directory, move.stem)}
        return tuple(key for key, value in move.content.items() if key in own and not is_json_equal(own[key], value))

    def _get_raw_overrides(self, data_source: str, level: LevelPath) -> dict[str, Json]:
        if level == self.levels:
            return super().get_overrides(data_source)
        above = super().get_outer_levels(data_source)
        return dict(above[len(level)][1]) if len(level) < len(above) else {}

    @property
    def moves(self) -> tuple[OverrideMove, ...]:
        """The overrides to be moved; those that contradict another are not among them."""
        return self._directory_overrides.moves

    @property
    def stranded(self) -> tuple[StrandedOverride, ...]:
        """The overrides in directories' documents that stay there."""
        return self._directory_overrides.stranded

    @property
    def move_targets(self) -> tuple[str, ...]:
        """The data sources that an override is to be moved to."""
        return tuple(
            dict.fromkeys(
                [move.data_source for move in (*self.moves, *(move for move, _ in self._directory_overrides.conflicts))]
            )
        )

    def check_conflicts(self, data_source: str) -> None:
        """Raise ``AmbiguousError`` if a data source and its directory's document override a key differently."""
        for move, keys in self._directory_overrides.conflicts:
            if move.data_source == data_source:
                raise AmbiguousError(
                    f"{', '.join(keys)}: overridden at {move.target_path}, and otherwise in the document of the directory"
                    f" {move.directory} (key {move.stem}, at {move.source_path}); neither was changed, nor the file",
                    hint="remove one of the two overrides with `configdb-sync config rm-override`",
                    data_source=data_source,
                )

    def get_directory_keys(self, data_source: str) -> frozenset[str]:
        """Return the keys of a data source's overrides that are files of the directory of that name."""
        standing: list[OverrideMove | StrandedOverride] = [
            *(move for move, _ in self._directory_overrides.conflicts),
            *self.moves,
            *self.stranded,
        ]
        return frozenset(one.stem for one in standing if one.directory == data_source)

    def is_directory_only(self, data_source: str) -> bool:
        """Return whether a document is a directory's and nothing else: no run sends it or makes a file of it."""
        if self.directories.has_file(data_source) or not self._get_directory_values(data_source):
            return False
        return not self.get_overrides(data_source) and not any(
            overrides for _, overrides in self.get_outer_levels(data_source)
        )

    @property
    def notes(self) -> list[str]:
        """What a plan says of directories' documents with files that no run has uploaded by themselves yet."""
        found: dict[str, list[str]] = {}
        for name in sorted(self._pending_sources):
            home = (
                self.directories.locate(name)
                if self.directories.node_map.sources[name] in self.directories.files
                else None
            )
            if home is not None and home[1] in self._get_directory_values(home[0]):
                found.setdefault(home[0], []).append(name)
        return [
            f"taking over from fuel-plugin-lcm: {directory} holds the files of a directory; as data sources of their own they"
            f" are {', '.join(names)}"
            for directory, names in sorted(found.items())
        ]

    def has_lost_record(self, data_source: str, document: HieraDocument, *, unknown: bool, unrecorded: bool) -> bool:
        """Judge each document by itself, and by its directory's document too.

        Where there is no record of the node at all, a document that ConfigDB holds nothing of, by any name, has one
        side alone, the node's. Where there are some, this document may have failed in the first run: then an override
        that an older plugin wrote may still be in the file.
        """
        self._documents[data_source] = document
        if not unknown:
            laid = [
                self.get_overrides(data_source),
                *(overrides for _, overrides in self.get_outer_levels(data_source)),
            ]
            self._pending_sources |= {data_source} if any(laid) else set()
            return any(laid) and bool(self.get_values(data_source))
        return bool(self.get_values(data_source) or self.get_effective(data_source))

    def get_values(self, data_source: str) -> dict[str, Json]:
        """Return the values at the node's level: the data source's own, else its part of the directory's document.

        Once a run has dealt with the file, that part tells nothing of it any more.
        """
        own, home = self._get_own_values(data_source), self.directories.locate(data_source)
        if not own and home is not None and data_source in self._pending_sources:
            own = normalize_content(self._get_directory_values(home[0]).get(home[1]))
        document = self._documents.get(data_source)
        return own if document is None else restore_symbols(own, document.values, document.get_type_marks())

    def _get_own_values(self, data_source: str) -> dict[str, Json]:
        return {} if self._get_directory_values(data_source) else self.get_raw_values(data_source)

    def get_overrides(self, data_source: str) -> dict[str, Json]:
        """Return the overrides at the node's level as they will be."""
        return self._predict_overrides(data_source, self.levels, super().get_overrides(data_source))

    def get_outer_levels(self, data_source: str) -> tuple[LevelDocuments, ...]:
        """Return the levels over the node's as they will be, root first."""
        return tuple(
            (values, self._predict_overrides(data_source, self.levels[:depth], overrides))
            for depth, (values, overrides) in enumerate(super().get_outer_levels(data_source))
        ) or self._predict_outer_levels(data_source)

    def _predict_outer_levels(self, data_source: str) -> tuple[LevelDocuments, ...]:
        """Return the levels over the node's of a data source that isn't there yet."""
        return tuple(
            ({}, self._predict_overrides(data_source, self.levels[:depth], {})) for depth in range(len(self.levels))
        )

    def _predict_overrides(self, data_source: str, level: LevelPath, overrides: Mapping[str, Json]) -> dict[str, Json]:
        aside = self.get_directory_keys(data_source)
        found = {key: value for key, value in overrides.items() if key not in aside}
        for move in self.moves:
            if (move.data_source, move.target) == (data_source, level):
                found |= move.content
        return found

    def get_effective(self, data_source: str) -> dict[str, Json]:
        """Return the effective data as it was before: with an override that stands for the whole file."""
        whole = {move.data_source: move.content for move in self.moves if move.target == self.levels}
        if data_source in whole and not self._get_own_values(data_source):
            return dict(whole[data_source])
        return self._merge_levels(data_source)

    def get_effective_digest(self, data_source: str) -> str:
        """Return the digest of the effective data; with moves as they will be, so that it is the same after them."""
        if data_source in self.move_targets or data_source in self.directories.names:
            return hash_document(self._merge_levels(data_source))
        return super().get_effective_digest(data_source)

    def _merge_levels(self, data_source: str) -> dict[str, Json]:
        levels = (self.get_values(data_source), self.get_overrides(data_source))
        return merge_levels([*self.get_outer_levels(data_source), levels])
