"""The status page as a standalone HTML file with environments, nodes, overrides, runs and documents."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import datetime

from configdb_sync.basics.common.names import parse_level_path
from configdb_sync.basics.common.urls import percent_encode
from configdb_sync.core.inventory.nodes import UnknownNodeError
from configdb_sync.errors import ConfigDBSyncError, NotFoundError
from configdb_sync.operations.status.export import StatusExport
from configdb_sync.operations.status.notes import iter_notes
from configdb_sync.operations.status.parameters import MatrixQuery, OverridesQuery
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.operations.status.render import html
from configdb_sync.operations.status.render.links import Links, Navigation, format_environment_title, format_level
from configdb_sync.operations.status.views.documents import LeafItem, build_leaf_item, read_leaves
from configdb_sync.operations.status.views.matrix import MatrixView, get_matrix
from configdb_sync.operations.status.views.overrides import OverridePage, list_overrides
from configdb_sync.operations.status.views.runs import RunItem, list_runs
from configdb_sync.tenants.errors import ResourceNotFoundError
from configdb_sync.tenants.parameters import NumberedPageQuery, parse_level
from configdb_sync.tenants.queries import SourceOwner, build_document_address

MAX_DOCUMENTS = 100
MAX_LEAVES = 5000
"""The size limits for each environment in the file. Documents with overrides are included first."""
_MAX_RUNS = 50


@dataclass(frozen=True)
class FileLinks(Links):
    """Builds links to anchors within the standalone HTML file.

    ``complete_environments`` contains the IDs of the environments whose documents are all included in the file.
    """

    level_separator: str = "-"
    complete_environments: set[int] = field(default_factory=set)

    def environment(self, environment_id: int) -> str:
        """Return the anchor of an environment."""
        return f"#e-{environment_id}"

    def run(self, environment_id: int, run_id: str) -> str | None:
        """Return None, because the file has no section for a single run."""
        del environment_id, run_id
        return None

    def node(self, environment_id: int, node_id: str) -> str | None:
        """Return None, because the file has no section for a single node."""
        del environment_id, node_id
        return None

    def findings(self, environment_id: int) -> str:
        """Return an empty string, because the file does not include findings."""
        del environment_id
        return ""

    def data_source(self, environment_id: int, name: str) -> str | None:
        """Return the anchor prefix for a data source's documents.

        Returns None if the HTML file omits some of the environment's documents, because the anchor might not exist.
        """
        return f"#d-{environment_id}-{percent_encode(name)}" if environment_id in self.complete_environments else None


@dataclass(frozen=True)
class _FileDocument:
    anchor: str
    level: str
    name: str
    leaves: list[LeafItem]
    overridden_count: int


@dataclass
class _EnvironmentSection:
    matrix: MatrixView
    runs: list[RunItem]
    table: str = ""
    overrides: OverridePage | None = None
    documents: list[_FileDocument] = field(default_factory=list)
    omitted_count: int = 0
    error_message: str = ""


def render_single_file(reader: StatusReader, export: StatusExport, now: datetime) -> str:
    """Render the file for the exported environments."""
    links, environments = FileLinks(), export.environments
    sections = [_build_section(reader, environment.environment, links) for environment in environments]
    anchors = {
        format_environment_title(item.environment, item.name): links.environment(item.environment)
        for item in environments
    }
    variables = html.build_base_context(now) | {
        "policy": html.build_security_policy(is_served_over_http=False),
        "notes": list(iter_notes(export)),
        "navigation": Navigation(anchors),
        "node_states": {section.matrix.environment: section.matrix for section in sections},
    }
    return html.render("file.html", **variables, environments=environments, links=links, sections=sections)


def _build_section(reader: StatusReader, environment_id: int, links: FileLinks) -> _EnvironmentSection:
    section = _EnvironmentSection(
        matrix=get_matrix(reader, environment_id, MatrixQuery()).view,
        runs=list_runs(reader, environment_id, NumberedPageQuery(limit=_MAX_RUNS)).runs,
    )
    try:
        section.overrides = list_overrides(reader, environment_id, OverridesQuery(limit=reader.limits.max_page_size))
        _add_documents(reader, section)
    except ConfigDBSyncError as error:
        section.error_message = str(error)
    if not section.omitted_count and not section.error_message:
        links.complete_environments.add(environment_id)
    section.table = html.render_matrix(section.matrix, links)
    return section


def _add_documents(reader: StatusReader, section: _EnvironmentSection) -> None:
    """Add an environment's documents to its section until the size limits are reached, and count the omitted ones."""
    leaf_count = 0
    for owner, level in _select_documents(reader, section.matrix):
        has_room = len(section.documents) < MAX_DOCUMENTS and leaf_count < MAX_LEAVES
        document = _read_document(reader, owner, level) if has_room else None
        if document is None:
            section.omitted_count += 1
        else:
            section.documents.append(document)
            leaf_count += len(document.leaves)


def _read_document(reader: StatusReader, owner: SourceOwner, level: str) -> _FileDocument | None:
    """Return a data source's keys at a level, or None if ConfigDB has no such document."""
    resource = owner.resource
    try:
        address = reader.documents.resolve(build_document_address(resource, parse_level(level)))
        leaves, masker = read_leaves(reader, address)
    except NotFoundError, ResourceNotFoundError, UnknownNodeError:
        return None  # The node failed before its first upload.
    anchor = f"d-{resource.environment}-{percent_encode(resource.name)}-{percent_encode(level)}"
    items = [build_leaf_item(leaf, masker) for leaf in leaves[:MAX_LEAVES]]
    return _FileDocument(anchor, level, resource.name, items, sum(leaf.is_overridden for leaf in leaves))


def _select_documents(reader: StatusReader, matrix: MatrixView) -> Iterator[tuple[SourceOwner, str]]:
    """Yield the owner and level of each document that belongs to a tenant. Documents with overrides come first."""
    owners = {
        name: owner
        for name, owner in reader.registry.read_owners(matrix.environment).items()
        if owner.resource.definition
    }
    documents = reader.documents
    # If the server cannot list overrides, the nodes' documents still show them.
    overrides = documents.list_override_documents(matrix.environment) or ()
    removed_levels = {node.levels for node in documents.load_inventory(matrix.environment).removed_nodes}
    sources_and_levels = [
        (override.data_source, format_level(dict(levels)))
        for override in overrides
        if (levels := parse_level_path(override.level_path)) not in removed_levels
    ]
    sources_and_levels += [
        (column.name, format_level(row.level))
        for row in matrix.nodes
        for column, status in zip(matrix.data_sources, row.statuses, strict=True)
        if row.level is not None and status is not None
    ]
    for name, level in dict.fromkeys(sources_and_levels):
        if name in owners:
            yield owners[name], level
