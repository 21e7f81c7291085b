"""Turn the ConfigDB API on a Fuel master on and off, with its entry in Keystone's catalog (F7, U5)."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from configdb_sync.api.admin.keystone import log_in, register_configdb
from configdb_sync.api.admin.presets import Preset
from configdb_sync.api.admin.services import ServiceDefinition, ServiceUpdate
from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.api.wiring.session import Session, open_service_session
from configdb_sync.basics.common.names import NAILGUN_CONFIGDB_PATH
from configdb_sync.basics.settings import loader, parsers
from configdb_sync.configdb.client.connect import CATALOG
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.fuel.plugin.certificate import ensure_certificate
from configdb_sync.infrastructure.http.urls import is_loopback, redact_url
from configdb_sync.infrastructure.keystone.registration import Registration, list_endpoint_urls, unregister
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.infrastructure.web.service import ListenAddress, parse_listen_address

DEFAULT_PORT = 8082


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


def _get_client_host(session: Session, address: ListenAddress) -> str:
    """Return the host at which other machines reach a server that listens on ``address``."""
    is_wildcard = address.host in {"0.0.0.0", "::"}  # noqa: S104  # nothing is bound here
    return (session.master.read_admin_address() or "localhost") if is_wildcard else address.host


def _get_tls_options(session: Session, address: ListenAddress) -> dict[str, str]:
    host = _get_client_host(session, address)
    parsers.parse_setting("the address", "listen", host, parsers.parse_host)  # It becomes part of a file's name.
    certificate, key = ensure_certificate(loader.DEFAULT_FILE.parent, host, session.clock.now())
    return {"tls_cert": str(certificate), "tls_key": str(key)}


_PRESET = Preset("api", "configdb", "listen", DEFAULT_PORT, _get_tls_options)


def enable_api(definitions: Mapping[str, ServiceDefinition], listen: str | None = None) -> ApiSetup:
    """Serve the built-in ConfigDB over TLS to Keystone's users, and register it in the catalog. Safe to repeat.

    ``listen`` is ``HOST:PORT``. Raises ``ConfigDBSyncError``, in which case the service and the catalog are unchanged.
    """
    earlier_urls = _list_own_urls(open_service_session())
    [update] = _PRESET.enable(definitions, listen, lambda session: _check_catalog(session, earlier_urls))
    if update.error is not None:
        return ApiSetup(update)
    session = open_service_session()
    url = _require_url(session)
    setup = ApiSetup(
        update,
        url=f"{url}{NAILGUN_CONFIGDB_PATH}",
        certificate=Path(session.settings.services[_PRESET.server]["tls_cert"]),
        firewall_command=_PRESET.find_firewall_command(session),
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
    urls = _list_own_urls(session)
    _PRESET.remove(definitions)
    [update] = _PRESET.apply(definitions)
    try:
        if urls and not update.is_enabled:
            unregister(log_in(session), urls)
    except ConfigDBSyncError as error:
        return ApiSetup(update, replace(error, hint="remove the endpoints with `openstack endpoint delete`"))
    return ApiSetup(update)


def _get_url(session: Session, options: Mapping[str, Any]) -> str | None:
    """Return the URL of a server with these options, or None unless Keystone's users on other machines can use it."""
    if not (options.get("listen") and options.get("tls_cert") and options.get("auth") == "keystone"):
        return None
    address = parse_listen_address(str(options["listen"]))
    url = f"https://{replace(address, host=_get_client_host(session, address)).format()}"
    return url if address.port and not is_loopback(url) else None


def _require_url(session: Session) -> str:
    url = _get_url(session, session.settings.services[_PRESET.server])
    if url is None:
        raise SettingsError(
            "the API would have no fixed HTTPS address at which Keystone's users on other machines can reach it",
            hint="avoid loopback and port 0; if the settings file has services.configdb, remove it",
        )
    return url


def _list_own_urls(session: Session) -> set[str]:
    """Return the URLs that this server may have in the catalog. The settings file may have moved it since."""
    sources = (session.settings.services, loader.read_preset(_PRESET.name))
    return {url for sections in sources if (url := _get_url(session, sections.get(_PRESET.server, {})))}


def _check_catalog(session: Session, earlier_urls: Collection[str]) -> None:
    """Raise ``SettingsError`` if registering this server would lead the clients of another ConfigDB away from it."""
    url = _require_url(session)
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
        run_store = RunStore(database, session.clock)
        return sorted(set(filter(run_store.get_last_sync_times, run_store.list_environments())) - served_ids)
