"""Turn the ConfigDB API on a Fuel master on and off, with its entry in Keystone's catalog (F7, U5)."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path

from configdb_sync.api.admin.keystone import log_in, register_configdb
from configdb_sync.api.admin.services import ServiceDefinition, apply_services, enable_preset, remove_preset
from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.api.wiring.session import Session, open_service_session
from configdb_sync.basics.common.names import NAILGUN_CONFIGDB_PATH
from configdb_sync.configdb.client.connect import CATALOG
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.infrastructure.http.urls import redact_url
from configdb_sync.infrastructure.keystone.registration import Registration, list_endpoint_urls, unregister
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.operations.services.presets import CONFIGDB_API, list_api_urls, require_api_url
from configdb_sync.operations.services.systemd import ServiceUpdate


@dataclass(frozen=True)
class ApiSetup:
    """What was done to the service and the catalog.

    ``url`` is None unless the API was turned on. Clients verify it with ``certificate``. ``firewall_command`` is what
    the operator must still run to open the port. ``unserved_ids`` are the environments that use another ConfigDB.
    """

    update: ServiceUpdate
    catalog_error: ConfigDBSyncError | None = None
    url: str | None = None
    certificate: Path | None = None
    firewall_command: str | None = None
    unserved_ids: Sequence[int] = ()


def enable_api(definitions: Mapping[str, ServiceDefinition], listen: str | None = None) -> ApiSetup:
    """Serve the built-in ConfigDB over TLS to Keystone's users, and register it in the catalog. Safe to repeat.

    ``listen`` is ``HOST:PORT``. Raises ``ConfigDBSyncError``, in which case the service and the catalog are unchanged.
    """
    session = open_service_session()
    earlier_urls = list_api_urls(session.settings, session.master)
    [update] = enable_preset(CONFIGDB_API, definitions, listen, lambda session: _check_catalog(session, earlier_urls))
    if update.error is not None:
        return ApiSetup(update)
    session = open_service_session()
    url = require_api_url(session.settings, session.master)
    setup = ApiSetup(
        update,
        url=f"{url}{NAILGUN_CONFIGDB_PATH}",
        certificate=Path(session.settings.services[CONFIGDB_API.server]["tls_cert"]),
        firewall_command=CONFIGDB_API.find_firewall_command(session.settings),
        unserved_ids=_list_unserved_ids(session),
    )
    try:
        list(register_configdb(session, Registration(url)))
    except ConfigDBSyncError as error:
        return replace(setup, catalog_error=error)
    return setup


def disable_api(definitions: Mapping[str, ServiceDefinition]) -> ApiSetup:
    """Undo ``enable_api``, but keep the certificate. Raises ``SettingsError``.

    A server that the settings file enables keeps running, and stays in the catalog.
    """
    session = open_service_session()
    urls = list_api_urls(session.settings, session.master)
    remove_preset(CONFIGDB_API, definitions)
    [update] = apply_services(CONFIGDB_API.select(definitions))
    try:
        if urls and not update.is_enabled:
            unregister(log_in(session), urls)
    except ConfigDBSyncError as error:
        return ApiSetup(update, replace(error, hint="remove the endpoints with `openstack endpoint delete`"))
    return ApiSetup(update)


def _check_catalog(session: Session, earlier_urls: Collection[str]) -> None:
    """Raise ``SettingsError`` if registering this server would lead the clients of another ConfigDB away from it."""
    url = require_api_url(session.settings, session.master)
    hint = f"let tools use that ConfigDB, or replace it first with `configdb-sync admin keystone register --url {url}`"
    registered_urls = list_endpoint_urls(log_in(session))
    if other_urls := registered_urls - {url, *earlier_urls}:
        raise SettingsError(f"Keystone's catalog has another ConfigDB at {redact_url(min(other_urls))}", hint=hint)
    if registered_urls:
        return
    for environment_id in _list_unserved_ids(session):
        if session.for_environment(environment_id).settings.configdb == CATALOG:
            raise SettingsError(
                f"environment {environment_id} uses Nailgun's ConfigDB only as long as the catalog has none", hint=hint
            )


def _list_unserved_ids(session: Session) -> list[int]:
    """Return the synced environments that are not in the built-in ConfigDB."""
    with connect_embedded(session.configdb_database_url) as client:
        served_ids = {environment.id for environment in client.list_environments()}
    with closing(session.open_database()) as database:
        return sorted(RunStore(database, session.clock).list_synced_environments() - served_ids)
