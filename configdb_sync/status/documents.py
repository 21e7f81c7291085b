"""What the status needs from ConfigDB."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import Protocol

from configdb_sync.common.masking import Masker
from configdb_sync.common.names import LevelPath
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import DocumentAddress
from configdb_sync.overrides.results import OverrideStatus
from configdb_sync.overrides.rules import RuleSet
from configdb_sync.queries.explanation import Explanation
from configdb_sync.status.parameters import LookupQuery
from configdb_sync.sync.version_history import HistoryProvider


class DocumentReader(Protocol):
    """Reads documents and override rules. ``api.service.ServiceApi`` implements it."""

    @property
    def get_client(self) -> Callable[[], ConfigDBClient]:
        """The function that returns the shared ConfigDB client."""

    def get_history_provider(self) -> HistoryProvider:
        """Return the source of document versions."""

    def resolve(self, address: DocumentAddress) -> DocumentAddress:
        """Resolve the node name in an address."""

    def load_masker(self, environment_id: int, levels: LevelPath, data_sources: Collection[str]) -> Masker:
        """Return the masker for the documents at a level, which knows the secrets in ``data_sources``."""

    def read_rules(self, environment_id: int) -> tuple[RuleSet, Masker]:
        """Return an environment's rules with their history, and the masker for their values."""

    def list_overrides(
        self, environment_id: int, *, expiring: str | None, data_sources: Collection[str] | None
    ) -> Sequence[OverrideStatus]:
        """Return the rules and raw overrides with their states."""

    def explain(self, environment_id: int, query: LookupQuery) -> Explanation:
        """Look up a key on a node, and return where its value comes from."""
