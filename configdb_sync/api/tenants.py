"""Manage tenants and the data sources that they own."""

import builtins
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from datetime import timedelta
from functools import partial
from pathlib import Path

import msgspec

from configdb_sync.api.wiring.session import Session
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.errors import BusyError, ConfigDBSyncError, SettingsError
from configdb_sync.infrastructure.http.session import NO_RETRIES
from configdb_sync.operations.findings.store import FindingStore
from configdb_sync.operations.services import peers
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.operations.status.publisher import publish_all_statuses
from configdb_sync.tenants.moves import MoveItem, MovePreview, MoveSummary, build_transfer
from configdb_sync.tenants.outbox_worker import (
    Outbox,
    check_clock_before_purge,
    check_move_support,
    purge_expired_tenants,
)
from configdb_sync.tenants.paths import ResourcePath, validate_data_source, validate_tenant_id
from configdb_sync.tenants.reconcile import find_adoptable_definitions
from configdb_sync.tenants.registry import Registry, open_registry
from configdb_sync.tenants.results import (
    DEFAULT_RETENTION_DAYS,
    MetadataChange,
    OutboxResult,
    TenantAuditEntry,
    TenantDataSource,
    TenantDeletion,
    TenantDetails,
    TenantEnvironment,
    TenantEnvironmentDetails,
    TenantInfo,
    TenantPurge,
    TenantTransfer,
    build_tenant_data_source,
    build_tenant_environment,
    build_tenant_info,
)
from configdb_sync.tenants.rows import ChangeInfo, build_change_info, require_existing_tenant
from configdb_sync.tenants.tokens import derive_token
lazy from configdb_sync.api.wiring.outside_changes import track_outside_changes
lazy from configdb_sync.api.wiring.override_access import lock_for_writing
lazy from configdb_sync.infrastructure.policy import files, rules

_NO_LIMIT = 10**9
_ORIGIN = "command line"


@dataclass(frozen=True)
class Tenants:
    """Manage the tenants of a workspace. This object is available as ``Workspace.tenants``.

    Tenants are stored in the tenant registry, which is part of the state database. The methods raise a subclass of
    ``TenantError`` if the registry rejects an operation, and ``StateError`` if the database is unavailable.
    """

    _session: Session
    _get_default_environment: Callable[[], int]

    def show(
        self, tenant_id: str, *, environment: int | None = None, data_source: str | None = None
    ) -> TenantDetails | TenantEnvironmentDetails | TenantDataSource:
        """Return the details of a tenant.

        Args:
            tenant_id: The tenant's ID.
            environment: Describe only the data sources that the tenant owns in this environment.
            data_source: Describe only this data source.
        """
        (path,) = self._build_resource_paths(tenant_id, environment, [] if data_source is None else [data_source])
        with self._open_registry() as registry:
            self._update_statuses(registry)
            if path.data_source is not None:
                return build_tenant_data_source(registry.get_data_source(path))
            if path.environment is not None:
                holding = registry.locate(path).holding
                resources = registry.list_resources(holding.number, None, _NO_LIMIT).items
                return TenantEnvironmentDetails(
                    **msgspec.structs.asdict(build_tenant_environment(holding)),
                    data_sources=[build_tenant_data_source(resource) for resource in resources],
                )
            tenant, holdings = registry.get_tenant_with_holdings(tenant_id, _NO_LIMIT)
        return TenantDetails(
            **msgspec.structs.asdict(build_tenant_info(tenant)),
            environments=[build_tenant_environment(holding) for holding in holdings.items],
        )

    def create(
        self, tenant_id: str, metadata: Mapping[str, str] | None = None, *, updatable: bool = True
    ) -> TenantInfo:
        """Create a tenant. With ``updatable=False``, its metadata can never be changed."""
        validate_tenant_id(tenant_id)
        with self._open_registry() as registry:
            return build_tenant_info(
                registry.create(self._build_change_info(), tenant_id, metadata, updatable=updatable)
            )

    def set(
        self, tenant_id: str, metadata: Mapping[str, str] | None = None, *, unset: Collection[str] = ()
    ) -> builtins.list[MetadataChange]:
        """Update a tenant's metadata, and return the changes.

        The keys in ``metadata`` are set and the keys in ``unset`` are removed. All other keys are left unchanged.
        """
        validate_tenant_id(tenant_id)
        metadata = metadata or {}
        if not metadata and not unset:
            raise SettingsError("there is nothing to change", hint="pass `metadata` or `unset`")
        if conflicts := sorted(metadata.keys() & unset):
            raise SettingsError(
                f"metadata key {conflicts[0]!r} is both set and unset", hint="remove it from `metadata` or `unset`"
            )
        with self._open_registry() as registry:
            before, after = registry.update_metadata(self._build_change_info(), tenant_id, metadata, unset)
        changes = [
            MetadataChange(key, before.metadata.get(key), after.metadata.get(key))
            for key in sorted({*metadata, *unset})
        ]
        return [change for change in changes if change.before != change.after]

    def delete(
        self, tenant_id: str, *, retention: timedelta = timedelta(days=DEFAULT_RETENTION_DAYS)
    ) -> TenantDeletion:
        """Mark a tenant for deletion.

        The tenant loses its access, and can be recovered until the ``retention`` period ends. Its data sources keep
        syncing until the purge.
        """
        validate_tenant_id(tenant_id)
        with self._open_registry() as registry:
            return registry.mark_deleted(self._build_change_info(), tenant_id, retention // timedelta(microseconds=1))

    def recover(self, tenant_id: str) -> builtins.list[TenantEnvironment]:
        """Cancel a tenant's pending deletion, and return the environments in which it owns data sources."""
        validate_tenant_id(tenant_id)
        with self._open_registry() as registry:
            return [
                build_tenant_environment(holding) for holding in registry.recover(self._build_change_info(), tenant_id)
            ]

    def move(
        self,
        tenant_id: str,
        destination: str,
        *,
        environment: int | None = None,
        data_sources: Sequence[str] = (),
        dry_run: bool = False,
    ) -> TenantTransfer:
        """Transfer data sources from one tenant to another in a single transaction.

        By default, all of the tenant's data sources are moved. The move is first recorded in the tenant registry and
        then applied to ConfigDB. If ConfigDB cannot be updated, the destination tenant still becomes the owner, and the
        result reports the failure. Call ``repair`` to finish the move.

        Args:
            tenant_id: The ID of the current owner.
            destination: The ID of the new owner.
            environment: Move only the data sources in this environment.
            data_sources: Move only these data sources.
            dry_run: Return the result without changing anything.

        Raises:
            ConfigDBError: ConfigDB was unavailable before the move started.
        """
        paths = self._build_resource_paths(tenant_id, environment, data_sources)
        validate_tenant_id(destination)
        items_by_path: dict[ResourcePath, MoveItem] = {}

        def collect_items(preview: MovePreview) -> None:
            assert not isinstance(preview.resources, MoveSummary)
            items_by_path.update((item.path, item) for item in preview.resources)

        with self._open_registry() as registry:
            self._update_statuses(registry)
            if dry_run:
                for path in paths:
                    collect_items(registry.preview_move(path, destination))
                return build_transfer(items_by_path.values(), [])
            with self._session.open_client() as client:
                check_move_support(client)
                registry.move(self._build_change_info(), paths, destination, collect_items)
                return build_transfer(items_by_path.values(), self._apply_queued_changes(registry, client))

    def adopt(
        self, tenant_id: str, *, environment: int | None = None, data_sources: Sequence[str] = ()
    ) -> TenantTransfer:
        """Assign an environment's unowned data sources to a tenant.

        By default, all unowned data sources are assigned. The tenant is created if it does not exist.
        """
        validate_tenant_id(tenant_id)
        if environment is None:
            environment = self._get_default_environment()
        with self._open_registry() as registry, self._session.open_client() as client:
            definition_ids = find_adoptable_definitions(
                client, environment, registry.read_owned_definition_ids(environment)
            )
            if unknown_names := [name for name in data_sources if name not in definition_ids]:
                raise SettingsError(
                    f"data source {unknown_names[0]!r} already has an owner,"
                    f" or does not exist in environment {environment}",
                    hint=f"data sources without an owner: {', '.join(sorted(definition_ids)) or 'none'}",
                )
            selected_ids = {name: definition_ids[name] for name in data_sources or definition_ids}
            adopted_names = (
                registry.adopt(self._build_change_info(), tenant_id, environment, selected_ids) if selected_ids else []
            )
            return TenantTransfer(
                {environment: adopted_names} if adopted_names else {},
                self._apply_queued_changes(registry, client),
            )

    def purge(self, *, clock_is_right: bool = False) -> TenantPurge:
        """Permanently delete the tenants whose retention period has ended, including their data in ConfigDB.

        Args:
            clock_is_right: Confirm that the system clock is correct. A clock that is ahead would end retention periods
                too early, so confirmation is required if the last change to any tenant appears to be at least a day
                old.

        Raises:
            SettingsError: Tenants are due to be purged, but the clock must first be confirmed with ``clock_is_right``.
        """
        session = self._session
        with self._open_registry() as registry, session.open_client() as client:
            if not clock_is_right:
                check_clock_before_purge(registry, session.clock)
            tenant_ids = purge_expired_tenants(registry, session.clock, session.author, _ORIGIN)
            return TenantPurge(tenant_ids, self._apply_queued_changes(registry, client))

    def repair(self) -> builtins.list[OutboxResult]:
        """Finish interrupted tenant changes, and update ConfigDB to match the tenant registry.

        Raises:
            BusyError: Another process is applying tenant changes to ConfigDB.
        """
        with self._open_registry() as registry, self._session.open_client() as client:
            return build_outbox(self._session, registry, lambda: client).repair()

    def audit(self, tenant_id: str | None = None, *, limit: int = 50) -> builtins.list[TenantAuditEntry]:
        """Return the newest entries of the audit trail, for one tenant or for all."""
        if tenant_id is not None:
            validate_tenant_id(tenant_id)
        with self._open_registry() as registry:
            return list(registry.list_audit_entries(tenant_id, None, min(limit, _NO_LIMIT)).items)

    def get_token(self, tenant_id: str) -> str:
        """Return a tenant's token for the public endpoint of the tenant service.

        The tenant's users authenticate with this token, unless the endpoint uses Keystone. The tenant must exist. If
        the tenant is purged and created again with the same ID, the token changes.
        """
        validate_tenant_id(tenant_id)
        with self._open_registry() as registry:
            tenant = require_existing_tenant(registry.find_tenant(tenant_id), tenant_id)
        return derive_token(self._read_token_key(), tenant)

    def replace_token(self, tenant_id: str) -> str:
        """Generate and return a new token for a tenant. The old token stops working immediately."""
        validate_tenant_id(tenant_id)
        key = self._read_token_key()
        with self._open_registry() as registry:
            return derive_token(key, registry.replace_token(self._build_change_info(), tenant_id))

    def _read_token_key(self) -> bytes:
        key = self._session.state.read_tenants_key()
        peers.warn_about_tenants_key(self._session.database_url, key)
        return key

    def _open_registry(self) -> closing[Registry]:
        return closing(Registry(open_registry(self._session.database_url), max_listed=_NO_LIMIT))

    def _update_statuses(self, registry: Registry) -> None:
        history = StatusHistory(registry.database, self._session.clock)
        if environment_ids := history.runs.list_environments():
            # The stored status must be available without ConfigDB.
            with suppress(ConfigDBSyncError), self._session.open_client(policy=NO_RETRIES) as client:
                for environment_id in environment_ids:
                    track_outside_changes(self._session, history, client, environment_id)
        publish_all_statuses(history)

    def _build_change_info(self) -> ChangeInfo:
        return build_change_info(self._session.clock, self._session.author, _ORIGIN)

    def _build_resource_paths(
        self, tenant_id: str, environment: int | None, data_sources: Sequence[str]
    ) -> builtins.list[ResourcePath]:
        """Return a resource path for each of the data sources.

        If ``data_sources`` is empty, return only the environment's path, or the tenant's path if ``environment`` is
        None.
        """
        if data_sources and environment is None:
            environment = self._get_default_environment()
        path = ResourcePath(validate_tenant_id(tenant_id), environment)
        return [replace(path, data_source=validate_data_source(name)) for name in dict.fromkeys(data_sources)] or [path]

    def _apply_queued_changes(self, registry: Registry, client: ConfigDBClient) -> builtins.list[OutboxResult]:
        """Apply the tenant registry's queued changes to ConfigDB."""
        try:
            return build_outbox(self._session, registry, lambda: client).apply_pending()
        except BusyError:
            return []  # Another process is working through the queue, and will apply our entries too.

    # This method is defined last, because it would shadow the built-in `list` in any later annotations.
    def list(self, *, recoverable: bool = False) -> Sequence[TenantInfo]:
        """Return the tenants ordered by ID.

        If ``recoverable`` is true, return only the tenants that are marked for deletion.
        """
        with self._open_registry() as registry:
            self._update_statuses(registry)
            tenants = registry.list_tenants(None, _NO_LIMIT, recoverable=recoverable).items
        return [build_tenant_info(tenant) for tenant in tenants]


def build_outbox(session: Session, registry: Registry, get_client: Callable[[], ConfigDBClient]) -> Outbox:
    """Return the object that applies the tenant registry's queued changes to ConfigDB."""
    return Outbox(
        registry,
        get_client,
        session.clock,
        session.configdb_database_url,
        lock_environment=partial(lock_for_writing, session),
        list_deleted_environments=FindingStore(registry.database, session.clock).list_deleted,
    )


def render_policy_sample() -> str:
    """Return a policy file with all default rules commented out."""
    return files.render_sample(rules.NAMESPACE)


def validate_policy_file(path: Path) -> dict[str, str]:
    """Validate an access policy file, and return its policy rules.

    Raises ``SettingsError`` if the file is invalid or contains a policy rule that has no effect, such as a rule that no
    API request uses.
    """
    checks, _stamp = files.read_policy_file(path, rules.build_default_rules(), strict=True)
    return checks
