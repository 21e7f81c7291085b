"""An environment's overrides, their unfinished removals and their history."""

import contextlib
import json
from collections.abc import Iterable, Mapping, Sequence

import msgspec

from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.overrides.model.key_changes import KeyEntry
from configdb_sync.core.overrides.report.results import OverrideOutput, OverrideStatus
from configdb_sync.core.overrides.tracking.states import DeploymentState, State
from configdb_sync.errors import NotFoundError
from configdb_sync.operations.status.lists import any_field_contains, build_next_page_url, format_marker, paginate
from configdb_sync.operations.status.parameters import OverridesQuery
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.operations.status.views.history import is_override_change, list_recent_changes
from configdb_sync.operations.status.views.matrix import EnvironmentFiles, read_files
from configdb_sync.tenants.queries import SourceOwner
from configdb_sync.tenants.representations import Body, Count


class OverrideItem(OverrideOutput, frozen=True):
    """A rule or raw override, including its value (with secrets masked) and the tenant that owns the data source."""

    tenant: str | None = None


class RemovedOverrideItem(Body, kw_only=True):
    """A removed or expired override, with the nodes that still need a sync or a deployment to complete the removal.

    ``unknown_nodes`` lists the nodes on which the removal is synced, but Nailgun's data does not show whether it was
    deployed.
    """

    key: list[str]
    pending_nodes: list[str]
    undeployed_nodes: list[str]
    unknown_nodes: list[str]


class OverridePage(Body, kw_only=True):
    """A page of overrides, with the recent override history (newest first). The total includes all pages."""

    environment: Count
    count: Count
    overrides: list[OverrideItem]
    removed: list[RemovedOverrideItem]
    changes: list[KeyEntry]
    overrides_next: str | None


def list_overrides(reader: StatusReader, environment_id: int, query: OverridesQuery) -> OverridePage:
    """Return a page of an environment's rules and raw overrides with their states.

    This reads the documents of every node.
    """
    owners = reader.registry.read_owners(environment_id)
    if not owners:
        reader.check_environment_exists(environment_id)
    statuses: Sequence[OverrideStatus] = ()
    changes = []
    with contextlib.suppress(NotFoundError):
        statuses = reader.documents.list_overrides(environment_id, expiring=query.expiring or None)
        changes = list_recent_changes(reader, environment_id, is_override_change)
    overrides = _filter_overrides(
        (build_override_item(status, owners) for status in statuses),
        query,
    )
    limit = reader.limits.select_page_size(query.limit)
    files = read_files(reader, environment_id, wait=True)
    removed = list_removed_overrides(files)
    page = paginate(overrides, query.marker, limit, _format_override_marker)
    return OverridePage(
        environment=environment_id,
        count=len(overrides),
        overrides=list(page.items),
        removed=[item for item in removed if _matches_removed_override(item, query)],
        changes=changes,
        overrides_next=build_next_page_url(environment_id, "overrides", query, page.marker),
    )


def build_override_item(status: OverrideStatus, owners: Mapping[str, SourceOwner]) -> OverrideItem:
    """Return the representation of a rule or raw override."""
    output = status.to_output()
    owner = owners.get(output.data_source or "")
    return OverrideItem(
        **msgspec.structs.asdict(output),
        tenant=owner.tenant if owner else None,
    )


def list_removed_overrides(files: EnvironmentFiles, node_id: str | None = None) -> list[RemovedOverrideItem]:
    """Return the removed overrides that still need a sync or a deployment, optionally for a single node.

    The list is sorted, and has one item per key with the affected nodes.
    """
    removed_keys = (key for key in files.key_states or () if key.is_removed and node_id in {None, key.node})
    items: dict[KeyPath, RemovedOverrideItem] = {}
    for entry in removed_keys:
        if entry.key not in items:
            items[entry.key] = RemovedOverrideItem(
                key=list(entry.key), pending_nodes=[], undeployed_nodes=[], unknown_nodes=[]
            )
        item = items[entry.key]
        if entry.state is State.PENDING:
            item.pending_nodes.append(entry.node)
        else:
            (item.unknown_nodes if entry.deployment is DeploymentState.UNKNOWN else item.undeployed_nodes).append(
                entry.node
            )
    return [items[key] for key in sorted(items)]


def _format_override_marker(override: OverrideItem) -> str:
    """Return the pagination marker that identifies an override within its environment."""
    return format_marker([override.applies_to, override.data_source, override.key, override.expires_at is not None])


def _filter_overrides(overrides: Iterable[OverrideItem], query: OverridesQuery) -> list[OverrideItem]:
    """Return the overrides that match the ``text`` and ``only`` parameters."""

    def matches_query(override: OverrideItem) -> bool:
        if query.only == "ineffective" and not override.ineffective:
            return False
        if query.only == "temporary" and override.expires_at is None:
            return False
        searchable_fields = [override.applies_to, override.data_source, override.author, override.reason]
        return any_field_contains(
            [*searchable_fields, format_key(override.key), json.dumps(override.value, ensure_ascii=False)], query.text
        )

    return list(filter(matches_query, overrides))


def _matches_removed_override(item: RemovedOverrideItem, query: OverridesQuery) -> bool:
    """Return whether a removed override should be listed on the requested page."""
    return not (query.only or query.expiring or query.marker) and any_field_contains([format_key(item.key)], query.text)
