"""Load the node data for lookups, searches and comparisons, from ConfigDB or a directory."""

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path

from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.data_source_config import combine_entries
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.layers import LayerBuilder
from configdb_sync.configdb.client import changes
from configdb_sync.core.inventory.nodes import UnknownNodeError
from configdb_sync.core.inventory.selection import Selection
from configdb_sync.core.queries.results import LookupResult
from configdb_sync.core.queries.stored_nodes import StoredNodes
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.node_files import NodeSnapshot
from configdb_sync.operations.findings.model import describe_differing_files
from configdb_sync.operations.findings.store import FindingStore
lazy from configdb_sync.api.wiring.option_inspection import OptionChecker
lazy from configdb_sync.api.wiring.sources import can_forget_nodes
lazy from configdb_sync.core.inventory.discovery import select_in_source
lazy from configdb_sync.core.overrides.validate.option_validation import list_option_queries
lazy from configdb_sync.core.queries.option_lookup import add_option_facts
lazy from configdb_sync.fuel.nodes.directory import DirectoryNodes


@contextmanager
def open_stored_nodes(session: Session, environment_id: int, selection: Selection) -> Iterator[StoredNodes]:
    """Yield an object for querying the selected nodes' data in ConfigDB.

    Raises ``UnknownNameError``, ``SettingsError`` or ``ConfigDBError``.
    """
    with session.open_client() as client:
        inventory = session.load_inventory(client, environment_id)
        try:
            nodes = inventory.select(*selection)
        except UnknownNodeError as error:
            raise replace(error, message=f"{error.message} in environment {environment_id}") from None
        with closing(session.open_database()) as database:
            findings = FindingStore(database, session.clock).list_open(environment_id)
        files = describe_differing_files(findings, {node.id for node in nodes})
        missing_ids = [node.id for node in nodes if node.id in inventory.missing_ids]
        notes = [_describe_missing_nodes(session, environment_id, missing_ids)] if missing_ids else []
        if removed_ids := [node.id for node in nodes if node.id in inventory.removed_ids]:
            notes.append(f"The result includes old data of removed nodes: {format_names(removed_ids)}.")
        yield StoredNodes(
            client,
            changes.require_environment(client, environment_id),
            inventory,
            selection,
            nodes,
            session.masker,
            LayerBuilder(combine_entries(inventory.data_sources, session.settings.data_sources)),
            notes,
            f"ConfigDB differs from {files}; see `configdb-sync plan --env {environment_id}`" if files else None,
        )


def _describe_missing_nodes(session: Session, environment_id: int, node_ids: Sequence[str]) -> str:
    """Return a note about nodes that may have been removed from Fuel. ConfigDB keeps the data of such nodes."""
    names = format_names(node_ids)
    note = f"The result includes old data of nodes that were erased or that the last full sync did not find: {names}."
    if can_forget_nodes(session, environment_id):
        return f"{note} To drop removed nodes, see `configdb-sync node forget --env {environment_id}`."
    return f"{note} Check that those nodes are running. To drop the data of removed nodes, first configure Nailgun."


def read_directory(
    session: Session, environment_id: int, selection: Selection, directory: Path
) -> Iterator[NodeSnapshot]:
    """Yield the files of each selected node in a directory of node trees."""
    source = DirectoryNodes(directory, env=environment_id, writable=session.settings.writable)
    for snapshot in source.read(select_in_source(source, *selection, environment_id=environment_id)):
        if isinstance(snapshot, NodeError):
            raise snapshot
        yield snapshot


def add_option_values(checker: OptionChecker, lookup: LookupResult, key: KeyPath, masker: Masker) -> LookupResult:
    """Query the nodes for a service option's current value, and add it to a lookup result.

    The result is returned unchanged if the option's configuration file is unknown.
    """
    queries = list_option_queries(key, None)
    if not queries:
        return lookup
    results = checker.inspect_options(dict.fromkeys(lookup.node_ids, queries))
    facts_by_node = {node_id: node_facts[queries[0]] for node_id, node_facts in results.items()}
    return add_option_facts(lookup, key, facts_by_node, masker)
