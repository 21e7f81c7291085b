"""The data that all status views read: the registry, the state database and ConfigDB.

The *node matrix* is a table of sync states with a row for each node and a column for each data source.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field

from configdb_sync.core.inventory.nodes import Node
from configdb_sync.errors import NotFoundError
from configdb_sync.infrastructure.store.sync_states import SyncMatrix
from configdb_sync.operations.findings.model import Finding
from configdb_sync.operations.status import queries
from configdb_sync.operations.status.documents import DocumentReader
from configdb_sync.operations.status.errors import StatusNotFoundError
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.operations.status.publisher import try_publish_status
from configdb_sync.tenants.parameters import PageLimits
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.queries import SourceOwner
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.status_chain import DriverChain


@dataclass(frozen=True)
class StatusReader:
    """The dependencies of the status views, and the queries that several views share.

    Attributes:
        documents: Provides access to ConfigDB.
        drivers: The drivers that refresh the stored status. If None, only the ``sync`` driver's decision is stored.
        always_wait: Whether to wait until the overrides of a large environment have been read. If false, the file
            states are reported as "unknown" in the meantime.
    """

    registry: Registry
    history: StatusHistory
    documents: DocumentReader
    drivers: DriverChain | None = None
    limits: PageLimits = field(default_factory=PageLimits)
    always_wait: bool = False

    def read_matrix(
        self, environment_id: int, findings: Sequence[Finding] | None = None
    ) -> tuple[dict[str, SourceOwner], SyncMatrix, object]:
        """Return the owners by data source, the node matrix, and the matrix's cache version.

        If the open findings are already loaded, pass them as ``findings`` to avoid another query.
        """
        if findings is None:
            findings = self.history.findings.list_open(environment_id)
        owners = self.registry.read_owners(environment_id)
        matrix, cache_version = queries.read_node_matrix(self.history, owners, environment_id, findings)
        if not matrix.data_sources and matrix.latest_run is None:
            self.check_environment_exists(environment_id)
        return owners, matrix, cache_version

    def load_nodes(self, environment_id: int) -> dict[str, Node]:
        """Return the nodes that are stored in ConfigDB, by ID."""
        try:
            return {node.id: node for node in self.documents.load_inventory(environment_id).nodes}
        except NotFoundError:
            return {}

    def refresh_status(self, environment_id: int) -> bool:
        """Refresh the environment's status from the status drivers, and return whether all drivers responded."""
        owner_ids = [owner_id for environment in self._find(environment_id) for owner_id in environment.holdings]
        if self.drivers is None or not owner_ids:  # The drivers are not polled for a deleted tenant.
            try_publish_status(self.history, environment_id)
            return True
        # Build a list, so that all() cannot stop before every tenant has been refreshed.
        refresh_results = [self.drivers.refresh(ResourcePath(owner_id, environment_id)) for owner_id in owner_ids]
        return all(refresh_results)

    def check_environment_exists(self, environment_id: int) -> None:
        """Raise ``StatusNotFoundError`` unless a tenant owns part of the environment."""
        if not self._find(environment_id):
            raise StatusNotFoundError(f"environment {environment_id} not found")

    def _find(self, environment_id: int) -> Sequence[queries.EnvironmentHoldings]:
        """Return the environment with its owners, or nothing if no tenant owns part of it."""
        return self.registry.read(
            lambda connection: queries.list_environments(connection, None, 1, environment_id)
        ).items
