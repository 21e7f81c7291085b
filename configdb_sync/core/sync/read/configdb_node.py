"""Read one node's documents from ConfigDB with as few requests as possible."""

from collections.abc import Callable, Mapping
from functools import cached_property
from typing import Literal

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST, Json, hash_document, is_json_equal
from configdb_sync.basics.common.names import HIERARCHY_KEY, LevelPath
from configdb_sync.configdb.client.batch_reader import BatchReader
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.level_merge import merge_levels
from configdb_sync.configdb.client.model import OVERRIDES, Etags, TaggedDocument
from configdb_sync.core.overrides.model.ledger import Ledger
from configdb_sync.core.sync.read.configdb_environment import LevelDocuments, RemoteEnvironment
from configdb_sync.core.sync.read.fingerprint import compute_state_digest
from configdb_sync.errors import StaleResponseError


class RemoteNode:
    """Access to one node's documents in ConfigDB. Not thread-safe.

    If the server supports ETags, one request provides the digests of all documents. Otherwise each document is fetched.
    A data source that does not exist is treated as empty. Any method may raise ``ConfigDBError``.
    """

    def __init__(
        self, client: ConfigDBClient, remote: RemoteEnvironment, environment_id: int, levels: LevelPath
    ) -> None:
        self._client = client
        self._remote = remote
        self._environment_id = environment_id
        self.levels = levels
        self._may_have_documents = remote.may_have_documents(levels)
        self._etags = client.get_etags(environment_id, levels) if self._may_have_documents else None
        self._cache: dict[tuple[str, str], dict[str, Json]] = {}
        self._inferred_etags: dict[str, Etags] = {}

    def compute_fingerprint_state(
        self, files_digest: str, changed_etags: Mapping[int, Etags] | None = None
    ) -> str | None:
        """Return a digest of the node's files and ETags. Later syncs skip the node while the digest is unchanged.

        ``changed_etags`` contains the new ETags of the documents that this sync has written, by resource definition ID.
        For all other documents, the ETags from the start of the sync are used. Fetching them again could pick up
        another client's write, which later syncs would then mistake for an already synced change.

        Returns None if reliable ETags are not available.
        """
        if self._etags is None and not changed_etags:
            return None
        node_etags = {**(self._etags or {}), **(changed_etags or {})}
        outer_etags = self._remote.get_outer_etags(self.levels)
        # If the plan was based on a stale document, later syncs must not skip the node.
        if outer_etags is None or self._find_stale_source("overrides") is not None:
            return None
        return compute_state_digest(
            files_digest, [*outer_etags, self._remote.omit_shared_bookkeeping_etags(self.levels, node_etags)]
        )

    def infer_digests_from_effective(self, data_source: str, synced_digest: str | None) -> None:
        """On a server without ETags, try to avoid fetching a data source's values and overrides separately.

        One request fetches the effective data, which gives the digests of both documents in two cases:

        - The effective data is empty. The values and overrides are then empty too.
        - Its digest equals ``synced_digest``, the digest of the last upload. The values are then treated as unchanged,
          and the overrides as empty.

        In any other case, both documents are fetched later as usual.
        """
        definition_id = self._remote.get_definition_id(data_source)
        if definition_id is None or not self._may_have_documents or self._etags is not None:
            return
        # An override at a higher level does not appear in the effective data until it is rendered for the node.
        if self._remote.has_outer_overrides(definition_id, self.levels):
            return
        effective = self._client.get_effective(self._environment_id, self.levels, definition_id)
        digest = self._client.hash_document(effective)
        if digest in (EMPTY_DIGEST, synced_digest):
            self._inferred_etags[data_source] = Etags(digest, EMPTY_DIGEST, digest)

    def _get_etags(self, data_source: str) -> Etags | None:
        """Return a data source's digests at the node's level, or None if they are not known without a request."""
        definition_id = self._remote.get_definition_id(data_source)
        if definition_id is None or not self._may_have_documents:
            return Etags(EMPTY_DIGEST, EMPTY_DIGEST, EMPTY_DIGEST)
        return self._inferred_etags.get(data_source) if self._etags is None else self._etags.get(definition_id)

    def get_values(self, data_source: str) -> dict[str, Json]:
        """Return the most recently uploaded values of a data source."""
        return self._get_document(data_source, "values")

    def get_overrides(self, data_source: str) -> dict[str, Json]:
        """Return the overrides at the node's level."""
        return self._get_document(data_source, "overrides")

    def has_overrides(self, data_source: str) -> bool:
        """Return whether a data source has overrides at the node's level or above."""
        return bool(self.get_overrides(data_source)) or any(
            overrides for _, overrides in self.get_outer_levels(data_source)
        )

    def _get_document(self, data_source: str, kind: Literal["values", "overrides"]) -> dict[str, Json]:
        """Return the values or overrides at the node's level, fetching them only if they may be non-empty."""
        if (data_source, kind) not in self._cache:
            etags, definition_id = self._get_etags(data_source), self._remote.get_definition_id(data_source)
            if definition_id is None or (etags and getattr(etags, kind) == EMPTY_DIGEST):
                self._cache[data_source, kind] = {}
            else:
                self._cache[data_source, kind] = self._read(definition_id, kind).document
        return self._cache[data_source, kind]

    def _read(self, definition_id: int, kind: str) -> TaggedDocument:
        reader = self._overrides if kind == OVERRIDES else BatchReader(self._client, self._environment_id)
        return reader.read(self.levels, definition_id, kind)

    @cached_property
    def _overrides(self) -> BatchReader:
        """A sync needs all of a node's overrides and its ledger, but only the values that have changed."""
        reader = BatchReader(self._client, self._environment_id, [OVERRIDES])
        reader.fetch([self.levels])
        return reader

    @property
    def has_etags(self) -> bool:
        """Whether the server provides ETags, which identify empty documents without additional requests."""
        return self._etags is not None

    @cached_property
    def ledger(self) -> Ledger:
        """The node's ledger, a ConfigDB document with metadata about the node's overrides.

        It records which override blocks were generated from rules. It also contains digests of the overridden keys as
        of the last sync.
        """
        definition_id = self._remote.bookkeeping_id
        etags = self._etags.get(definition_id) if self._etags and definition_id is not None else None
        if not self._may_have_documents or (etags and etags.overrides == EMPTY_DIGEST):
            return Ledger()
        return self._remote.overrides.read_ledger(self.levels, self._overrides)

    def update_ledger(self, update: Callable[[Ledger], Ledger], *, is_written: bool) -> str:
        """Store a change to the ledger, and return its new digest. ``is_written`` means that ``ledger`` is outdated."""
        definition_id = self._remote.bookkeeping_id
        is_known = self.has_etags and not is_written and self.ledger != Ledger()
        known = self._read(definition_id, OVERRIDES) if definition_id is not None and is_known else None
        return self._client.hash_document(self._remote.overrides.update_ledger(self.levels, update, known=known))

    @property
    def hierarchy(self) -> Json:
        """The node's Hiera hierarchy as stored by an earlier sync, or None."""
        return self._bookkeeping.get(HIERARCHY_KEY)

    @cached_property
    def _bookkeeping(self) -> dict[str, Json]:
        """configdb-sync's metadata document for the node, as stored before this sync."""
        definition_id = self._remote.bookkeeping_id
        if definition_id is None or not self._may_have_documents or self._get_bookkeeping_digest() == EMPTY_DIGEST:
            return {}
        return formats.NODE_BOOKKEEPING.read(self._client.get_values(self._environment_id, self.levels, definition_id))

    def _get_bookkeeping_digest(self) -> str | None:
        """Return the digest of the node's metadata document, or None if the server did not provide its ETag."""
        definition_id = self._remote.bookkeeping_id
        etags = None if self._etags is None or definition_id is None else self._etags.get(definition_id)
        return None if etags is None else etags.values

    def store_hierarchy(self, hierarchy: Json) -> None:
        """Store the node's Hiera hierarchy in ConfigDB for use in lookups. Pass None to keep the stored hierarchy."""
        definition_id = self._remote.bookkeeping_id
        if definition_id is None or not self._remote.has_levels(self.levels):
            return
        hierarchy = self.hierarchy if hierarchy is None else hierarchy
        content = {} if hierarchy is None else {HIERARCHY_KEY: hierarchy}
        document = formats.NODE_BOOKKEEPING.add_version(content)
        if self._get_bookkeeping_digest() != hash_document(document) and not is_json_equal(content, self._bookkeeping):
            self._client.put_values(self._environment_id, self.levels, definition_id, document)

    def confirm(self) -> None:
        """Verify that the fetched values match their ETags. Call this before making any changes.

        The fetched values can be used to determine the node's base values. A stale response could therefore cause an
        override to be uploaded as a base value, or a value to be lost.

        Raises:
            StaleResponseError: A document does not match its ETag.
        """
        if not self._remote.may_have_documents(self.levels):
            return
        if (data_source := self._find_stale_source("values")) is not None:
            raise StaleResponseError(f"ConfigDB's values of {data_source} do not match their digest")

    def _find_stale_source(self, kind: Literal["values", "overrides"]) -> str | None:
        """Return the first data source whose fetched values or overrides do not match their ETag, or None."""
        for (data_source, cached_kind), document in self._cache.items():
            etags = self._get_etags(data_source) if cached_kind == kind else None
            if etags is not None and getattr(etags, kind) != self._client.hash_document(document):
                return data_source
        return None

    def get_outer_levels(self, data_source: str) -> tuple[LevelDocuments, ...]:
        """Return the documents at the levels above the node's, root first."""
        definition_id = self._remote.get_definition_id(data_source)
        if definition_id is None or data_source in self._inferred_etags:
            return ()
        return self._remote.get_outer_levels(definition_id, self.levels)

    @cached_property
    def has_values(self) -> bool:
        """Whether any values were uploaded for this node before this run."""
        return any(self.get_values_digest(name) != EMPTY_DIGEST for name in self._remote.data_sources)

    def get_values_digest(self, data_source: str) -> str:
        """Return the digest of the stored values."""
        etags = self._get_etags(data_source)
        return self._client.hash_document(self.get_values(data_source)) if etags is None else etags.values

    def get_effective(self, data_source: str) -> dict[str, Json]:
        """Return the effective data before this run, merged locally in the same way as on the server."""
        return merge_levels(
            [*self.get_outer_levels(data_source), (self.get_values(data_source), self.get_overrides(data_source))]
        )

    def get_effective_digest(self, data_source: str) -> str:
        """Return the digest of the effective data before this run."""
        etags = self._get_etags(data_source)
        return self._client.hash_document(self.get_effective(data_source)) if etags is None else etags.effective
