"""``Environment.nodes``: list, inspect, replace and forget nodes."""

from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from configdb_sync.api.wiring.fuel_state import is_deleted_in_fuel
from configdb_sync.api.wiring.override_access import open_editor, open_view
from configdb_sync.api.wiring.session import Session
from configdb_sync.core.inventory.discovery import iter_environment_ids
from configdb_sync.core.inventory.nodes import Inventory, Node
from configdb_sync.core.inventory.selection import Names, parse_names, parse_selection
from configdb_sync.core.overrides.parse.commands import Replacement, replace_node
from configdb_sync.core.overrides.report.results import OverrideStatus
from configdb_sync.core.sync.cleanup.removed_nodes import ExistingNodes, ForgetResult, RemovedNodeCleaner
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from configdb_sync.operations.findings.store import FindingStore
lazy from configdb_sync.api.wiring.sources import find_last_source, get_provider, list_nailgun_nodes
lazy from configdb_sync.operations.findings.lifecycle import record_deletion, record_removed_nodes


@dataclass(frozen=True)
class KnownNode(Node):
    """A node that has been synced.

    Attributes:
        is_missing: Whether Fuel has erased the node, or the last full sync did not find it. It may be powered off.
        is_removed: Whether the node is known to have been removed. Its data is kept until you run ``node forget``.
    """

    is_missing: bool = False
    is_removed: bool = False


@dataclass(frozen=True)
class NodeDetails:
    """The details of one node, as returned by ``EnvironmentNodes.show``.

    Attributes:
        hierarchy: The data sources that the node reads, highest priority first.
        overrides: The overrides that apply to the node.
    """

    node: KnownNode
    hierarchy: tuple[str, ...]
    overrides: Sequence[OverrideStatus]


@dataclass(frozen=True)
class EnvironmentNodes:
    """The nodes of one environment, as of their last sync.

    The methods can raise the following errors:

    - ``SettingsError`` if an argument is invalid. Nothing has changed in that case.
    - ``BusyError`` if a method that changes data times out while waiting for the environment lock.
    - ``ConfigDBError`` if a request to ConfigDB fails.
    """

    environment_id: int
    session: Session = field(repr=False)
    source: str | Path | None = None

    def list(self, *, node: Names | None = None, role: Names | None = None) -> Sequence[KnownNode]:
        """Return the existing nodes ordered by ID, optionally filtered by name or role."""
        with self.session.open_client() as client:
            inventory = self.session.load_inventory(client, self.environment_id)
        selected_nodes = inventory.select(*parse_selection(node, role))
        return [_build_known_node(selected_node, inventory) for selected_node in selected_nodes]

    def show(self, name: str | int, *, show_secrets: bool = False) -> NodeDetails:
        """Return a node's details, including its hierarchy and overrides.

        Secrets in the override values are masked unless ``show_secrets`` is true.
        """
        with open_view(replace(self.session, show_secrets=show_secrets), self.environment_id) as view:
            node = view.inventory.resolve(*parse_names(name, "node"))
            hierarchy = next((data.hierarchy for data in view.read_nodes([node], keys=())), ())
            return NodeDetails(_build_known_node(node, view.inventory), hierarchy, view.list_overrides([node]))

    def replace(
        self,
        old: str | int,
        new: str | int,
        *,
        new_node: bool = False,
        reason: str | None = None,
        dry_run: bool = False,
    ) -> Replacement:
        """Move the rules of one node to the node that replaces it.

        The rules keep their metadata, and the move is recorded as one history entry. Raw overrides are moved too.

        Args:
            old: The node that is being replaced. It does not have to exist anymore.
            new: The node that receives the rules.
            new_node: Allow ``new`` to be the ID of a node that has not been synced yet.
            reason: The reason to record in the history.
            dry_run: Return the result without changing anything.

        Raises:
            NoSuchRuleError: The old node has no rules.
            RuleConflictError: The new node already has a different rule for one of the keys.
        """
        with open_editor(self.session, self.environment_id, dry_run=dry_run) as editor:
            old_id, new_id = (editor.inventory.resolve_id(*parse_names(name, "node")) for name in (old, new))
            return replace_node(editor, old_id, new_id, new_node=new_node, reason=reason)

    def forget(
        self, node: Names | None = None, *, remove: bool = False, remove_overrides: bool = False, erase: bool = False
    ) -> ForgetResult:
        """List or delete the data that is stored for nodes that no longer exist.

        A node still exists if it appears in either of these places:

        - Nailgun's node list, if Nailgun is configured.
        - The ``Environment.source`` directory, if the source is a directory.

        If you have configured neither Nailgun nor a source, the directory of the last sync is used.

        If a document cannot be deleted, the failure is reported in the result.

        If the environment itself was deleted in Fuel, forgetting all of its nodes also forgets the environment. The
        ``status`` and ``watch`` commands then omit it.

        Args:
            node: The nodes to forget. The default is every node that no longer exists.
            remove: Delete the data. By default, the data is only listed.
            remove_overrides: Also forget nodes that have their own rules or raw overrides. By default, a node with
                overrides keeps its data. Requires ``remove``.
            erase: Also delete the original values of overridden keys, even of nodes that are already forgotten. If such
                a node returns with its old files, it can be synced only with ``accept="node"``.
        """
        names = parse_names(node, "node")
        if remove_overrides and not remove:
            raise SettingsError("`remove_overrides` needs `remove`", hint="add `remove`")
        with (
            open_editor(self.session, self.environment_id, dry_run=not remove) as editor,
            closing(self.session.open_database()) as database,
        ):
            # List the existing nodes under the lock, because the previous lock holder may have added nodes.
            cleaner = RemovedNodeCleaner(editor, database, self._list_existing_nodes(), erase=erase)
            if not remove:
                return cleaner.find(names)
            result = cleaner.forget(names, remove_overrides=remove_overrides)
            findings = FindingStore(database, self.session.clock)
            removed_ids = RemovedNodeStore(database, self.environment_id).load()
            removed_ids |= cleaner.select_forgotten_ids(result, names)
            record_removed_nodes(findings, self.environment_id, removed_ids)
            is_complete = not names and len(result.forgotten_ids or ()) == len(result.nodes)
            if result.is_environment_gone and is_complete and is_deleted_in_fuel(self.session, self.environment_id):
                record_deletion(findings, self.environment_id, forget=True)
                return replace(result, notes=(*result.notes, f"environment {self.environment_id} is forgotten"))
            return result

    def _list_existing_nodes(self) -> ExistingNodes:
        """Return the nodes that exist now, according to Nailgun or a directory. Raises ``SettingsError``."""
        source, has_nailgun = self.source, self.session.settings.nailgun is not None
        if source is None and not has_nailgun:
            with suppress(SettingsError):
                source = find_last_source(self.session, self.environment_id)
        nodes_by_id: dict[str, Node] = {}
        source_nodes = None if source is None else get_provider(source).open_all_existing_nodes(self.environment_id)
        if source_nodes is not None:
            nodes_by_id = {node_id: Node(node_id) for node_id in source_nodes.list_ids()}
            if not has_nailgun:
                if self.environment_id not in iter_environment_ids(source_nodes):
                    raise SettingsError(
                        f"{source} has no node of environment {self.environment_id},"
                        " so it cannot be used to find removed nodes",
                        hint="check `source`, or set `nailgun`",
                    )
                return ExistingNodes([*nodes_by_id.values()], source_nodes.location, is_partial=self.source is None)
        if not has_nailgun:
            raise SettingsError(
                "cannot tell which nodes were removed, because Nailgun is not configured",
                hint="set `nailgun` or give a directory as `source`."
                " MCollective is not enough, because a node that does not reply may still exist",
            )
        nailgun_nodes = list_nailgun_nodes(self.session, self.environment_id, confirm=True)
        nodes_by_id |= {node.id: node for node in nailgun_nodes or ()}
        return ExistingNodes([*nodes_by_id.values()], is_environment_gone=nailgun_nodes is None)


def _build_known_node(node: Node, inventory: Inventory) -> KnownNode:
    """Convert a node to a ``KnownNode``, taking the missing and removed flags from the inventory."""
    return KnownNode(
        **vars(node), is_missing=node.id in inventory.missing_ids, is_removed=node.id in inventory.removed_ids
    )
