"""Record a node's Hiera hierarchy, so that lookups can warn about files missing from ConfigDB."""

from collections.abc import Callable

from msgspec.structs import replace

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.hiera import hierarchy
from configdb_sync.basics.hiera.documents import HieraDocument
from configdb_sync.basics.hiera.hierarchy import Hierarchy, UnreadFile
from configdb_sync.basics.hiera.layers import build_variables
from configdb_sync.basics.hiera.layouts import NodeFacts
from configdb_sync.core.sync.plan import NodePlan
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.errors import DocumentError
from configdb_sync.fuel.nodes.node_files import NodeFile, NodeSnapshot


def read_hierarchy(snapshot: NodeSnapshot, remote: RemoteNode, plan: NodePlan) -> Hierarchy | None:
    """Return the node's Hiera hierarchy, or None if there is nothing to store.

    If ``hiera.yaml`` is invalid, a note is added to the plan and the previously stored hierarchy is used.
    """
    if snapshot.hiera_yaml is None:
        return hierarchy.from_json(remote.hierarchy) if snapshot.option_types else None
    try:
        return hierarchy.parse(snapshot.hiera_yaml)
    except DocumentError as error:
        plan.notes += (f"lookups ignore the node's hiera.yaml: {error.message}",)
        # Keep the last known lookup order, so that overrides do not move between files.
        return hierarchy.from_json(remote.hierarchy).with_rejection(error)


def record_hierarchy(
    node_hierarchy: Hierarchy | None,
    snapshot: NodeSnapshot,
    facts: NodeFacts,
    plan: NodePlan,
    parse: Callable[[NodeFile], HieraDocument],
) -> Json:
    """Return the hierarchy as JSON, including a list of its files that the sync has ignored or failed to read."""
    if node_hierarchy is None:
        return None
    levels = node_hierarchy.resolve(build_variables(facts))
    failed_paths = {
        *snapshot.errors,
        *(error.file for error in plan.problems if isinstance(error, DocumentError) and error.file),
    }

    def list_keys(path: str) -> tuple[str, ...] | None:
        try:
            return None if path in failed_paths else tuple(sorted(parse(snapshot.files[path]).values))
        except DocumentError:
            return None

    paths = sorted(failed_paths.union(plan.undeclared_files))
    files = (UnreadFile(path, list_keys(path)) for path in paths if any(level.may_read(path) for level in levels))
    option_types = tuple(sorted(snapshot.option_types))
    return hierarchy.to_json(replace(node_hierarchy, unread_files=tuple(files), option_types=option_types))
