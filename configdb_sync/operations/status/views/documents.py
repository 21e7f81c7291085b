"""A data source's keys at one level, and the versions of its documents."""

import json
import re
from collections.abc import Sequence
from datetime import datetime
from functools import partial
from itertools import pairwise

import msgspec
from msgspec import UNSET

from configdb_sync.basics.common.jsonvalues import ABSENT, Json
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.configdb.client.changes import list_versions, read_version
from configdb_sync.configdb.client.model import DocumentAddress, DocumentVersion
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.sync.diff import LeafChange, diff_documents
from configdb_sync.errors import SettingsError
from configdb_sync.operations.status.effective_leaves import Leaf, list_leaves, read_levels, restrict_overrides
from configdb_sync.operations.status.errors import StatusNotFoundError
from configdb_sync.operations.status.lists import any_field_contains, build_next_page_url, format_marker, paginate
from configdb_sync.operations.status.parameters import DocumentQuery
from configdb_sync.operations.status.publisher import read_decision
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.tenants.parameters import parse_level
from configdb_sync.tenants.queries import SourceOwner, build_document_address, build_page
from configdb_sync.tenants.representations import Body, Count, DataSourceView, build_data_source_view
from configdb_sync.tenants.status import format_status
from configdb_sync.tenants.urls import quote_path

MAX_LISTED_CHANGES = 200
"""The maximum number of changes to list for a document version. Additional changes are only counted."""
_VERSIONS_PER_PAGE = 10
_VERSION_NUMBER = re.compile("[0-9]{1,18}")


class LeafItem(Body, kw_only=True):
    """One key of a document, with its uploaded value, override and effective value. Missing values are omitted."""

    key: list[str]
    values: Json = UNSET
    override: Json = UNSET
    effective: Json = UNSET
    overridden: bool
    level: str | None
    override_level: str | None


class LayersView(DataSourceView, kw_only=True):
    """A page of a data source's keys at one level, with overridden keys first. The counts cover all pages."""

    level: dict[str, str]
    key_count: Count
    overridden_count: Count
    leaves: list[LeafItem]
    leaves_next: str | None


class KeyChangeItem(Body, kw_only=True):
    """A changed key. ``before`` and ``after`` are masked, truncated strings, or null if the key is absent."""

    key: list[str]
    before: str | None
    after: str | None


class VersionItem(Body, kw_only=True):
    """A version of a document. The changes are null if the previous version is no longer stored."""

    version: Count
    time: datetime
    author: str | None
    run: str | None
    comment: str | None
    changes: list[KeyChangeItem] | None
    omitted_change_count: Count


class HistoryView(DataSourceView, kw_only=True):
    """A page of the version history for a data source's values or overrides at one level, newest first."""

    level: dict[str, str]
    kind: str
    versions: list[VersionItem]
    versions_next: str | None


def get_layers(reader: StatusReader, environment_id: int, data_source: str, query: DocumentQuery) -> LayersView:
    """Return a page of a data source's keys at a level, each with its value, override and effective value."""
    owner, address = _locate_document(reader, environment_id, data_source, query)
    all_leaves, masker = read_leaves(reader, address)
    # Key paths can contain secrets, so only masked paths are used. Otherwise a secret could appear in the pagination
    # marker, or be guessed letter by letter with the filter.
    leaves = all_leaves
    if query.key:
        leaves = [leaf for leaf in leaves if any_field_contains([format_key(masker.mask_path(leaf.path))], query.key)]
    if query.text:
        leaves = [leaf for leaf in leaves if _has_text(build_leaf_item(leaf, masker), query.text)]
    limit = reader.limits.select_page_size(query.limit, reader.limits.max_page_size)
    page = paginate(leaves, query.marker, limit, lambda leaf: format_marker(masker.mask_path(leaf.path)))
    return LayersView(
        **msgspec.structs.asdict(_build_document_view(reader, owner, address)),
        level=dict(address.levels),
        key_count=len(all_leaves),
        overridden_count=sum(leaf.is_overridden for leaf in all_leaves),
        leaves=[build_leaf_item(leaf, masker) for leaf in page.items],
        leaves_next=build_next_page_url(environment_id, f"resources/{quote_path(data_source)}", query, page.marker),
    )


def read_leaves(reader: StatusReader, address: DocumentAddress) -> tuple[list[Leaf], Masker]:
    """Return all keys of a document, overridden keys first, and the masker that hides their secrets."""
    leaves = list_leaves(*read_levels(reader.documents.get_client(), address.env, address.levels, address.definition))
    if any(leaf.override_level for leaf in leaves) and (node := find_node(reader, address.env, address.levels)):
        leaves = restrict_overrides(leaves, reader.documents.list_node_rules(address.env, node))
    return leaves, reader.documents.load_masker(address.env, address.levels)


def get_history(reader: StatusReader, environment_id: int, data_source: str, query: DocumentQuery) -> HistoryView:
    """Return a page of the versions of a data source's overrides or values at a level."""
    owner, address = _locate_document(reader, environment_id, data_source, query)
    if query.marker is not None and not _VERSION_NUMBER.fullmatch(query.marker):
        raise SettingsError(
            "the 'marker' parameter of a version history must be a version number",
            hint="omit `marker` to start at the newest version",
        )
    client = reader.documents.get_client()
    if not client.keeps_versions:
        raise StatusNotFoundError(f"{client.get_capabilities().server_name} does not store document versions")
    masker = reader.documents.load_masker(address.env, address.levels)
    read = partial(read_version, client, address, query.kind)
    versions = list_versions(client, address, query.kind)
    if versions:
        masker = masker.with_keys_of_copies(read(versions[0].number))
    versions = [version for version in versions if query.marker is None or version.number < int(query.marker)]
    limit = reader.limits.select_page_size(query.limit, _VERSIONS_PER_PAGE)
    page = build_page(versions, limit, lambda version: str(version.number))
    # Read one extra version, because the last version on the page is compared with its predecessor.
    contents = [read(version.number) for version in versions[: limit + 1]]
    if versions and versions[-1].number == 1:
        contents.append({})
    changes = (diff_documents(before, after, masker) for after, before in pairwise(contents))
    return HistoryView(
        **msgspec.structs.asdict(_build_document_view(reader, owner, address)),
        level=dict(address.levels),
        kind=query.kind,
        versions=[_build_version_item(version, next(changes, None)) for version in page.items],
        versions_next=build_next_page_url(environment_id, f"resources/{quote_path(data_source)}", query, page.marker),
    )


def build_leaf_item(leaf: Leaf, masker: Masker) -> LeafItem:
    """Return one key of a document with its value, override and effective value. Secrets are masked."""

    def mask(value: Json) -> Json:
        return UNSET if value is ABSENT else masker.mask(leaf.path, value)

    effective = mask(leaf.effective)
    return LeafItem(
        key=list(masker.mask_path(leaf.path)),
        values=effective if leaf.values is leaf.effective else mask(leaf.values),
        override=mask(leaf.override),
        effective=effective,
        overridden=leaf.is_overridden,
        level=leaf.level,
        override_level=leaf.override_level,
    )


def _has_text(item: LeafItem, text: str) -> bool:
    values = (value for value in (item.values, item.override, item.effective) if value is not UNSET)
    return any_field_contains(
        [format_key(item.key), *(json.dumps(value, ensure_ascii=False) for value in values)], text
    )


def _build_version_item(version: DocumentVersion, changes: Sequence[LeafChange] | None) -> VersionItem:
    """Return the representation of a version. ``changes`` is None if the previous version is no longer stored."""
    items = [KeyChangeItem(key=list(change.path), before=change.before, after=change.after) for change in changes or ()]
    return VersionItem(
        version=version.number,
        time=datetime.fromisoformat(version.time),
        author=version.author,
        run=version.run,
        comment=version.comment,
        changes=None if changes is None else items[:MAX_LISTED_CHANGES],
        omitted_change_count=max(0, len(items) - MAX_LISTED_CHANGES),
    )


def _locate_document(
    reader: StatusReader, environment_id: int, data_source: str, query: DocumentQuery
) -> tuple[SourceOwner, DocumentAddress]:
    owner = reader.registry.read_owners(environment_id).get(data_source)
    if owner is None:
        raise StatusNotFoundError(f"data source not found in environment {environment_id}")
    address = build_document_address(owner.resource, parse_level(query.level))
    return owner, reader.documents.resolve(address)


def find_node(reader: StatusReader, environment_id: int, levels: LevelPath) -> Node | None:
    """Return the node that a document belongs to, or None if the document is above the node level."""
    nodes = reader.load_nodes(environment_id).values() if levels else ()
    return next((node for node in nodes if node.levels[-1:] == levels[-1:]), None)


def _build_document_view(reader: StatusReader, owner: SourceOwner, address: DocumentAddress) -> DataSourceView:
    """Return a data source with its status. If ``address`` refers to a node, the status is that of its file."""
    view = build_data_source_view(owner.tenant, owner.resource)
    if (
        not view.status_details
        or owner.resource.is_set_by_driver
        or (node := find_node(reader, address.env, address.levels)) is None
    ):
        return view
    _, matrix, _ = reader.read_matrix(address.env)
    column = matrix.data_sources.index(view.name)
    state = next((row.states[column] for row in matrix.rows if row.node == node.id), None)
    status, details = read_decision(reader.history, address.env).get_file_status(node.id, view.name, state)
    return msgspec.structs.replace(view, status=format_status(status), status_details=details)
