"""Enable or disable the ConfigDB API on a Fuel master, and update the Keystone catalog to match (F7, U5)."""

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
    """The result of enabling or disabling the ConfigDB API.

    Attributes:
        update: The changes that were made to the systemd service.
        catalog_error: The error from updating the Keystone catalog, if any.
        url: The API's URL, or None if the API was not enabled.
        certificate: The TLS certificate that clients need to verify the server.
        firewall_command: The command that the operator must run to open the port.
        unserved_ids: The IDs of the environments that are not available through this API, because they use a different
            ConfigDB server.
    """

    update: ServiceUpdate
    catalog_error: ConfigDBSyncError | None = None
    url: str | None = None
    certificate: Path | None = None
    firewall_command: str | None = None
    unserved_ids: Sequence[int] = ()


def enable_api(definitions: Mapping[str, ServiceDefinition], listen: str | None = None) -> ApiSetup:
    """Start the built-in ConfigDB server and register it in the Keystone catalog.

    The server uses TLS and Keystone authentication. It is safe to call this function repeatedly.

    Args:
        listen: The address to listen on, as ``HOST:PORT``.

    Raises:
        ConfigDBSyncError: The API cannot be enabled. The service and the catalog are unchanged.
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
    """Stop the server that ``enable_api`` started, and remove it from the Keystone catalog.

    The TLS certificate is kept. The server can also be enabled in the settings file. This function does not override
    that file, so in that case the server keeps running and remains in the catalog. Raises ``SettingsError`` if the
    settings are invalid.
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
    """Raise ``SettingsError`` if registering this server would redirect clients that use another ConfigDB."""
    url = require_api_url(session.settings, session.master)
    hint = (
        "either keep using that ConfigDB, or first replace its catalog entry with"
        f" `configdb-sync admin keystone register --url {url}`"
    )
    registered_urls = list_endpoint_urls(log_in(session))
    if other_urls := registered_urls - {url, *earlier_urls}:
        raise SettingsError(
            f"Keystone's catalog already lists another ConfigDB at {redact_url(min(other_urls))}", hint=hint
        )
    if registered_urls:
        return
    for environment_id in _list_unserved_ids(session):
        if session.for_environment(environment_id).settings.configdb == CATALOG:
            raise SettingsError(
                f"environment {environment_id} would stop using Nailgun's ConfigDB"
                " if the built-in ConfigDB were registered in Keystone",
                hint=hint,
            )


def _list_unserved_ids(session: Session) -> list[int]:
    """Return the synced environments that are not in the built-in ConfigDB."""
    with connect_embedded(session.configdb_database_url) as client:
        served_ids = {environment.id for environment in client.list_environments()}
    with closing(session.open_database()) as database:
        return sorted(RunStore(database, session.clock).list_synced_environments() - served_ids)
