"""A ConfigDB as it would be with other documents: for plans, which change nothing (U20)."""

from __future__ import annotations

from collections.abc import Mapping

from configdb_sync.common import jsonvalues
from configdb_sync.common.jsonvalues import Json, Loads
from configdb_sync.common.names import LevelPath
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.level_merge import merge_levels
from configdb_sync.configdb.model import OVERRIDES, VALUES, DocumentAddress, Etags


class PreviewClient(ConfigDBClient):
    """Reads as ``client`` does, on the same connections, but finds these documents at some places. It is not to write.

    The documents that are others than the server's have no digests.
    """

    def __init__(
        self,
        client: ConfigDBClient,
        overrides: Mapping[DocumentAddress, dict[str, Json]],
        values: Mapping[DocumentAddress, dict[str, Json]] | None = None,
    ) -> None:
        vars(self).update(vars(client))
        self._replacements = {
            (kind, one.env, one.levels, one.definition): document
            for kind, documents in ((OVERRIDES, overrides), (VALUES, values or {}))
            for one, document in documents.items()
        }

    def get_with_etag(
        self, env: int, levels: LevelPath, definition: int, kind: str, loads: Loads = jsonvalues.loads
    ) -> tuple[dict[str, Json], str | None]:
        """As ``ConfigDBClient``; what is computed here has no ETag."""
        if (kind, env, levels, definition) in self._replacements:
            return dict(self._replacements[kind, env, levels, definition]), None
        if kind == "values?effective" and self._is_affected(env, levels, definition):
            chain = [levels[:depth] for depth in range(len(levels) + 1)]
            found = ((self.get_values(env, one, definition), self.get_overrides(env, one, definition)) for one in chain)
            return merge_levels(found), None
        return super().get_with_etag(env, levels, definition, kind, loads)

    def get_etags(self, env: int, levels: LevelPath) -> dict[int, Etags] | None:
        """As ``ConfigDBClient``, without the documents that are others than the server's."""
        found = super().get_etags(env, levels)
        if found is None:
            return None
        return {number: etags for number, etags in found.items() if not self._is_affected(env, levels, number)}

    def _is_affected(self, env: int, levels: LevelPath, definition: int) -> bool:
        chain = [levels[:depth] for depth in range(len(levels) + 1)]
        return any((kind, env, one, definition) in self._replacements for kind in (OVERRIDES, VALUES) for one in chain)
