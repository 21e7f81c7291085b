"""A cache that avoids downloading identical documents for many nodes."""

import threading
from collections.abc import Mapping
from typing import Literal

from cachetools import LRUCache

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST, Document
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import Etags, TaggedDocument

_MAX_DOCUMENTS_PER_SOURCE = 8
"""The number of documents to cache per data source. Nodes with the same roles often have identical documents."""


class DocumentCache:
    """A thread-safe cache that downloads a document only if no cached document has the same digest."""

    def __init__(self, client: ConfigDBClient, environment_id: int) -> None:
        self._client = client
        self._environment_id = environment_id
        self._documents: dict[tuple[int, str], LRUCache[str, TaggedDocument]] = {}
        self._lock = threading.Lock()

    def read(
        self,
        levels: LevelPath,
        definition_id: int,
        kind: Literal["values", "overrides", "effective"],
        etags: Mapping[int, Etags] | None,
    ) -> Document:
        """Like ``read_with_etag``, but return only the document."""
        return self.read_with_etag(levels, definition_id, kind, etags).document

    def read_with_etag(
        self,
        levels: LevelPath,
        definition_id: int,
        kind: Literal["values", "overrides", "effective"],
        etags: Mapping[int, Etags] | None,
    ) -> TaggedDocument:
        """Return a document from the cache, or download it. The caller must not modify the document.

        ``etags`` is the result of ``ConfigDBClient.get_etags`` for ``levels``, and supplies the digest to look up in
        the cache. If it is None, the document is always downloaded. Raises ``ConfigDBError`` if the download fails.
        """
        digest = getattr(etags[definition_id], kind) if etags and definition_id in etags else None
        if digest == EMPTY_DIGEST:
            return TaggedDocument({}, f'"{digest}"')
        with self._lock:
            if (definition_id, kind) not in self._documents:
                self._documents[definition_id, kind] = LRUCache(_MAX_DOCUMENTS_PER_SOURCE)
            documents_by_digest = self._documents[definition_id, kind]
            if digest is not None and digest in documents_by_digest:
                return documents_by_digest[digest]
        url_suffix = "values?effective" if kind == "effective" else kind
        document, etag = self._client.get_with_etag(self._environment_id, levels, definition_id, url_suffix)
        # A document that changed after its digest was listed must not be served for other nodes.
        if digest is not None and etag is not None and digest in etag:
            with self._lock:
                documents_by_digest[digest] = TaggedDocument(document, etag)
        return TaggedDocument(document, etag)
