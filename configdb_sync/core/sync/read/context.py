"""The inputs of a sync, and the state that it shares between all nodes."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from configdb_sync.basics.common.jsonvalues import Document
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.common.optional_steps import OptionalSteps
from configdb_sync.basics.hiera.documents import HieraDocument, HieraReader
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.sync.diff import DiffMemo
from configdb_sync.core.sync.limits import CircuitBreaker, Deadline
from configdb_sync.core.sync.options import RunOptions
from configdb_sync.core.sync.read.active_rules import RunRules
from configdb_sync.core.sync.read.configdb_environment import RemoteEnvironment
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.core.sync.read.deployment_history import DeploymentHistory
from configdb_sync.fuel.nailgun.node_list import NailgunNodeList
from configdb_sync.fuel.nodes.node_files import NodeFile, Nodes, NodeSnapshot
from configdb_sync.infrastructure.store.approvals import UnsafeChange
from configdb_sync.infrastructure.store.records import RecordStore


class DocumentSource:
    """Converts a node's data into documents. This base class parses the node's Hiera files. Thread-safe."""

    supports_writes = True
    """Whether the documents are real files. If so, syncs write to them, and they may contain overrides."""

    def __init__(self) -> None:
        self._reader = HieraReader()

    def prepare_snapshot(self, snapshot: NodeSnapshot, _context: RunContext, /) -> NodeSnapshot:
        """Return a snapshot that has one file for each document."""
        return snapshot

    def parse(self, file: NodeFile) -> HieraDocument:
        """Parse a file. Raises ``DocumentError``."""
        return self._reader.read(file.content)


@dataclass(frozen=True, kw_only=True)
class RunInputs:
    """The attributes of a ``Run`` that the per-node steps need.

    Attributes:
        node_list: Nailgun's node list, or None if Nailgun is not configured.
        load_nailgun_data: Returns the data that Nailgun would deploy to a node. The result is empty if Nailgun is not
            configured, and None if the request fails.
        deployments: Shows which files Fuel's tasks have written. If it is None, only a stage can recognize these files.
        optional_steps: Guards the work that Puppet does not depend on.
    """

    client: ConfigDBClient
    nodes: Nodes
    source: DocumentSource = field(default_factory=DocumentSource)
    options: RunOptions
    node_list: NailgunNodeList | None = None
    load_nailgun_data: Callable[[str], Sequence[Document] | None] = lambda _: ()
    deployments: DeploymentHistory | None = None
    optional_steps: OptionalSteps = field(default_factory=lambda: OptionalSteps(is_strict=True))


@dataclass(frozen=True)
class RunContext:
    """The state that all nodes of one run share.

    Attributes:
        fingerprints: The serialized ``NodeFingerprint`` of each node, by node ID. Earlier syncs stored them so that
            unchanged nodes can be skipped.
        tracked_keys: The digests of the overridden keys whose deployment state is tracked, by node ID. None if this
            sync does not track deployment states.
        erased_ids: The nodes that were marked as erased when the run began. See ``store.erased_nodes``.
        load_accepted_rules: See ``predict_accepted_rules``.
    """

    run: RunInputs
    remote: RemoteEnvironment
    records: RecordStore
    rules: RunRules
    deadline: Deadline
    fingerprints: Mapping[str, bytes] = field(repr=False)
    approved_changes: frozenset[UnsafeChange] = frozenset()
    tracked_keys: Mapping[str, Mapping[KeyPath, str]] | None = None
    erased_ids: frozenset[str] = frozenset()
    load_accepted_rules: Callable[[], Sequence[Rule] | None] = lambda: None
    breaker: CircuitBreaker = field(default_factory=CircuitBreaker)
    diff_memo: DiffMemo = field(default_factory=DiffMemo, repr=False)

    def get_tracked_keys(self, node_id: str) -> Mapping[KeyPath, str]:
        """Return the node's overridden keys that the deployment tracker knows, each with a digest of its value."""
        return (self.tracked_keys or {}).get(node_id, {})

    def open_remote_node(self, levels: LevelPath) -> RemoteNode:
        """Return the documents at a node's level. Raises ``ConfigDBError``."""
        return RemoteNode(self.run.client, self.remote, self.run.options.environment, levels)
