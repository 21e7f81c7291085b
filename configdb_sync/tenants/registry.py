"""The registry of tenants and their data sources.

``Registry`` exposes the functions in the ``lifecycle``, ``ownership``, ``moves`` and ``queries`` modules as methods.
Each method that writes takes a ``ChangeInfo`` as its first argument and runs in one transaction.
"""

from collections.abc import Callable, Sequence
from typing import Concatenate

from sqlalchemy import Connection

from configdb_sync.basics.common import failpoints
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.tenants import lifecycle, moves, ownership, queries, rows
from configdb_sync.tenants.errors import RegistryUnavailableError
from configdb_sync.tenants.moves import DataRevisions, MovePreview
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.rows import ChangeInfo, RegistryTransaction


def _wrap_transaction[**P, T](
    function: Callable[Concatenate[RegistryTransaction, P], T], failpoint: str | None = None
) -> Callable[Concatenate[Registry, ChangeInfo, P], T]:
    """Return a method that runs ``function`` in a transaction, and hits ``failpoint`` after the commit."""

    def method(registry: Registry, change: ChangeInfo, /, *args: P.args, **kwargs: P.kwargs) -> T:
        result = registry.write(change, lambda transaction: function(transaction, *args, **kwargs))
        if failpoint is not None:
            failpoints.hit(failpoint)
        return result

    return method


def _wrap_query[**P, T](function: Callable[Concatenate[Connection, P], T]) -> Callable[Concatenate[Registry, P], T]:
    """Return a method that calls ``function`` with a connection."""

    def method(registry: Registry, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return registry.read(lambda connection: function(connection, *args, **kwargs))

    return method


class Registry:
    """Reads and updates the tenants and their data sources. Thread-safe, because all state is in the database.

    A move preview lists up to ``max_listed`` environments and data sources, and summarizes larger moves.
    """

    def __init__(self, database: Database, *, max_listed: int = 100) -> None:
        self.database = database
        self._max_listed = max_listed

    def close(self) -> None:
        """Release the database connections."""
        self.database.close()

    def read[T](self, operation: Callable[[Connection], T]) -> T:
        """Run ``operation`` outside a transaction and return its result."""
        return self.database.read(operation)

    def write[T](self, change: ChangeInfo, operation: Callable[[RegistryTransaction], T]) -> T:
        """Run ``operation`` in a transaction and return its result. It is retried after a conflict."""
        return self.database.write(
            lambda connection: operation(RegistryTransaction(self.database, connection, change)), retry_on_conflict=True
        )

    def preview_move(
        self, path: ResourcePath, destination_id: str, revisions: DataRevisions | None = None
    ) -> MovePreview:
        """Return the resources that a move would affect. See ``moves.preview_move`` for the errors."""
        return self.read(
            lambda connection: moves.preview_move(connection, path, destination_id, revisions or {}, self._max_listed)
        )

    def move(
        self,
        change: ChangeInfo,
        paths: Sequence[ResourcePath],
        destination_id: str,
        check_preconditions: Callable[[MovePreview], None] | None = None,
        revisions: DataRevisions | None = None,
    ) -> None:
        """Atomically move the resources at ``paths`` to another tenant.

        See ``moves.move`` for ``check_preconditions`` and the errors.
        """

        def move_all(transaction: RegistryTransaction) -> None:
            for path in paths:
                moves.move(
                    transaction,
                    path,
                    destination_id,
                    check_preconditions,
                    revisions=revisions or {},
                    max_listed=self._max_listed,
                )

        self.write(change, move_all)
        failpoints.hit("tenant-moved")

    create = _wrap_transaction(lifecycle.create_tenant)
    put = _wrap_transaction(lifecycle.put_tenant)
    update_metadata = _wrap_transaction(lifecycle.update_metadata)
    replace_token = _wrap_transaction(lifecycle.replace_token)
    mark_deleted = _wrap_transaction(lifecycle.mark_deleted, "tenant-marked")
    recover = _wrap_transaction(lifecycle.recover_tenant)
    purge = _wrap_transaction(lifecycle.purge_tenant, "tenant-purged")
    find_expired_tenants = _wrap_query(lifecycle.find_expired_tenants)

    find_home_tenant = _wrap_query(ownership.find_home_tenant)
    read_owned_definition_ids = _wrap_query(ownership.read_owned_definition_ids)
    is_registered = _wrap_query(ownership.is_registered)
    ensure_home_tenant = _wrap_transaction(ownership.ensure_home_tenant)
    register = _wrap_transaction(ownership.register)
    adopt = _wrap_transaction(ownership.adopt)
    set_status = _wrap_transaction(ownership.set_status)
    set_aggregate_status = _wrap_transaction(ownership.set_aggregate_status)

    list_move_environments = _wrap_query(moves.list_move_environments)

    find_tenant = _wrap_query(rows.find_tenant)
    derive_status = _wrap_query(rows.derive_status)
    get_tenant = _wrap_query(queries.get_tenant)
    get_tenant_with_holdings = _wrap_query(queries.get_tenant_with_holdings)
    get_data_source = _wrap_query(queries.get_data_source)
    read_owners = _wrap_query(queries.read_owners)
    locate = _wrap_query(queries.locate)
    list_tenants = _wrap_query(queries.list_tenants)
    list_holdings = _wrap_query(queries.list_holdings)
    list_resources = _wrap_query(queries.list_resources)
    list_tenant_resources = _wrap_query(queries.list_tenant_resources)
    list_audit_entries = _wrap_query(queries.list_audit_entries)
    find_purge_time = _wrap_query(queries.find_purge_time)
    count_outbox_entries = _wrap_query(queries.count_outbox_entries)


def open_registry(url: str, *, connections: int = 8) -> Database:
    """Open the registry's database and bring its tables up to date. Raises ``StateError``."""
    return open_store(url, connections=connections, error_factory=_build_unavailable_error)


def _build_unavailable_error() -> RegistryUnavailableError:
    # The message reaches API clients, so it must not reveal the database's address.
    return RegistryUnavailableError("the tenant database is unavailable", hint="try again later")
