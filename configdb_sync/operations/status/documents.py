"""The interface through which the status queries read from ConfigDB."""

from collections.abc import Callable, Collection, Sequence
from contextlib import AbstractContextManager
from typing import Protocol

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import DocumentAddress, OverrideSummary
from configdb_sync.core.inventory.nodes import Inventory, Node
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.report.results import OverrideStatus
from configdb_sync.core.overrides.tracking.states import KeyState
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.core.queries.explanation import Explanation
from configdb_sync.core.queries.results import SearchResult
from configdb_sync.core.queries.search import KeyMatch, Pattern
from configdb_sync.operations.status.parameters import LookupQuery


class DocumentReader(Protocol):
    """Reads documents and override rules. ``api.service.ServiceApi`` implements it."""

    @property
    def get_client(self) -> Callable[[], ConfigDBClient]:
        """The function that returns the shared ConfigDB client."""

    def resolve(self, address: DocumentAddress) -> DocumentAddress:
        """Resolve the node name in an address."""

    def open_view(self, environment_id: int) -> AbstractContextManager[OverrideView]:
        """Return read access to an environment's overrides."""

    def load_masker(self, environment_id: int, levels: LevelPath) -> Masker:
        """Return a masker that hides the secrets stored in the documents at the given level."""

    def read_rules(self, environment_id: int) -> RuleSet:
        """Return the stored rules."""

    def list_overrides(
        self, environment_id: int, *, expiring: str | None = None, node: str | None = None
    ) -> Sequence[OverrideStatus]:
        """Return the rules and raw overrides with their states. Pass a node ID as ``node`` to filter by node."""

    def list_node_rules(self, environment_id: int, node: Node) -> Sequence[Rule]:
        """Return the rules and raw overrides for a node, without their states."""

    def list_override_documents(self, environment_id: int) -> Sequence[OverrideSummary] | None:
        """Return the non-empty override documents, or None if the server cannot list them."""

    def list_key_states(self, environment_id: int, keys: Collection[str] | None = None) -> Sequence[KeyState]:
        """Return the per-node state of every key that is or was overridden, or at least of the top-level ``keys``."""

    def load_inventory(self, environment_id: int) -> Inventory:
        """Return an environment's nodes."""

    def find(self, environment_id: int, pattern: Pattern) -> SearchResult[KeyMatch]:
        """Search all nodes for matching keys. Secret values are never searched, so a match cannot reveal them."""

    def explain(self, environment_id: int, query: LookupQuery) -> Explanation:
        """Look up a key on a node, and return where its value comes from."""
