"""A read-only view of ConfigDB in which some documents are replaced, for previewing a change."""

from collections.abc import Mapping

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.level_merge import list_merged_levels, merge_levels
from configdb_sync.configdb.client.model import OVERRIDES, VALUES, DocumentAddress, Etags


class PreviewClient(ConfigDBClient):
    """A client that previews a change by returning the given ``overrides`` and ``values`` as if they were stored.

    All other documents are read from the server through ``client``. Do not use the preview client for writes.

    The server's digests describe the stored data, so they are omitted for any document that the previewed change
    affects.
    """

    def __init__(
        self,
        client: ConfigDBClient,
        overrides: Mapping[DocumentAddress, dict[str, Json]],
        values: Mapping[DocumentAddress, dict[str, Json]] | None = None,
    ) -> None:
        self._connection, self._documents = client._connection, client._documents  # noqa: SLF001  # same base class
        self._replacements = {
            (kind, address.env, address.levels, address.definition): document
            for kind, documents in ((OVERRIDES, overrides), (VALUES, values or {}))
            for address, document in documents.items()
        }

    def get_with_etag(
        self, env_id: int, levels: LevelPath, definition_id: int, kind: str
    ) -> tuple[dict[str, Json], str | None]:
        """Return a document as it would be after the previewed change, together with its ETag.

        The ETag is None for a replaced document, and for effective data that depends on a replaced document.
        """
        if (kind, env_id, levels, definition_id) in self._replacements:
            return dict(self._replacements[kind, env_id, levels, definition_id]), None
        if kind == "values?effective" and self._depends_on_replacement(env_id, levels, definition_id):
            documents = (
                (
                    self.get_values(env_id, level_path, definition_id),
                    self.get_overrides(env_id, level_path, definition_id),
                )
                for level_path in list_merged_levels(levels)
            )
            return merge_levels(documents), None
        return super().get_with_etag(env_id, levels, definition_id, kind)

    def get_etags(self, env_id: int, levels: LevelPath) -> dict[int, Etags] | None:
        """Return the server's digests, omitting the data sources that the previewed change affects."""
        server_etags = super().get_etags(env_id, levels)
        if server_etags is None:
            return None
        return {
            definition_id: etags
            for definition_id, etags in server_etags.items()
            if not self._depends_on_replacement(env_id, levels, definition_id)
        }

    def _depends_on_replacement(self, env_id: int, levels: LevelPath, definition_id: int) -> bool:
        return any(
            (kind, env_id, level_path, definition_id) in self._replacements
            for kind in (OVERRIDES, VALUES)
            for level_path in list_merged_levels(levels)
        )
