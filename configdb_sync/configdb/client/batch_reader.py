"""Reads the documents of many levels with few requests."""

from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass, field
from itertools import batched

from configdb_sync.basics.common.jsonvalues import Document, Json
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.configdb.client import level_merge
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import OVERRIDES, VALUES, DocumentBatch, TaggedDocument

_BATCH_SIZE = 10


@dataclass
class BatchReader:
    """Reads an environment's documents in batches, or one by one from a server that has no batches.

    The methods raise ``ConfigDBError``. The caller must not modify a document.

    Attributes:
        kinds: The documents to include in the batches.
    """

    client: ConfigDBClient
    environment_id: int
    kinds: Collection[str] = (VALUES, OVERRIDES)
    _batch: DocumentBatch = field(default_factory=dict, init=False, repr=False)

    def fetch(self, paths: Iterable[LevelPath]) -> None:
        """Replace the documents in memory with those at these levels and above."""
        levels = {outer[-1:] for path in paths for outer in level_merge.list_merged_levels(path)}
        self._batch = self.client.get_documents(self.environment_id, levels, self.kinds)

    def prefetch[T](self, items: Iterable[T], get_levels: Callable[[T], LevelPath]) -> Iterator[T]:
        """Yield each item while the documents at its level and above are in memory."""
        for batch in batched(items, _BATCH_SIZE, strict=False):
            self.fetch(map(get_levels, batch))
            yield from batch

    def read(self, levels: LevelPath, definition_id: int, kind: str) -> TaggedDocument:
        """Return the values or the overrides at a level."""
        return self._batch.get((levels[-1:], definition_id, kind)) or TaggedDocument(
            *self.client.get_with_etag(self.environment_id, levels, definition_id, kind)
        )

    def read_level(self, levels: LevelPath, definition_id: int) -> tuple[dict[str, Json], dict[str, Json]]:
        """Return the values and the overrides at a level."""
        return self.read(levels, definition_id, VALUES).document, self.read(levels, definition_id, OVERRIDES).document

    def read_effective(self, levels: LevelPath, definition_id: int) -> Document:
        """Return the merge of all values and overrides from the root down to a level."""
        if not self._batch:
            return self.client.get_effective(self.environment_id, levels, definition_id)
        return level_merge.merge_levels(
            self.read_level(path, definition_id) for path in level_merge.list_merged_levels(levels)
        )
