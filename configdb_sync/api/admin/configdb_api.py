"""Enable or disable the APIs for tools and tenants on a Fuel master, and update Keystone to match."""

from collections.abc import Collection, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path

from configdb_sync.api.admin.keystone import log_in, register_configdb
from configdb_sync.api.admin.services import ServiceDefinition, apply_services, enable_preset, remove_preset
from configdb_sync.api.admin.status_page import PageSetup, relink_status_page
from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.api.wiring.session import Session, open_service_session
from configdb_sync.basics.common.names import NAILGUN_CONFIGDB_PATH
from configdb_sync.basics.common.urls import redact_url
from configdb_sync.configdb.client.connect import CATALOG
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.infrastructure.keystone.registration import Registration, list_endpoint_urls, unregister
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.operations.services.presets import (
    CONFIGDB_API,
    find_firewall_command,
    get_endpoint_url,
    list_api_urls,
    require_api_url,
)
from configdb_sync.operations.services.systemd import ServiceUpdate
from configdb_sync.operations.services.tool_credentials import get_tool_directory, store_credentials


@dataclass(frozen=True)
class ApiSetup:
    """The result of enabling or disabling the APIs. A URL is None if other machines cannot use that endpoint.

    Attributes:
        page: The changes that were made to the systemd services, and to the links to the status page.
        catalog_error: The error from updating the Keystone catalog, if any.
        configdb_url: The URL of the ConfigDB API.
        admin_url, public_url: The URLs of the tenant service's endpoints.
        certificate: The TLS certificate that clients need to verify the tenant service.
        firewall_command: The command that the operator must run to open the ports for tools.
        unserved_ids: The IDs of the environments that are not available through this API, because they use a different
            ConfigDB server.
    """

    page: PageSetup
    catalog_error: ConfigDBSyncError | None = None
    configdb_url: str | None = None
    admin_url: str | None = None
    public_url: str | None = None
    certificate: Path | None = None
    firewall_command: str | None = None
    unserved_ids: Sequence[int] = ()


def enable_api(definitions: Mapping[str, ServiceDefinition], listen: str | None = None) -> ApiSetup:
    """Start the built-in ConfigDB server and the tenant service, and register ConfigDB in Keystone.

    The servers use TLS and Keystone authentication. It is safe to call this function repeatedly.

    Args:
        listen: The address of the ConfigDB API, as ``HOST:PORT``. By default, the tenant service uses the same host.

    Raises:
        ConfigDBSyncError: The APIs cannot be enabled. The services and the catalog are unchanged.
    """
    session = open_service_session()
    earlier_urls = list_api_urls(session.settings, session.master)
    updates = enable_preset(CONFIGDB_API, definitions, listen, lambda session: _check_catalog(session, earlier_urls))
    session, setup = open_service_session(), ApiSetup(_update_page(updates))
    servers = [update.name for update in updates if update.is_enabled and update.error is None]
    setup = replace(setup, firewall_command=find_firewall_command(session.settings, *servers))
    options = session.settings.services["tenants"]
    if "tenants" in servers and (admin_url := get_endpoint_url(session.master, options, "admin")):
        public_url = get_endpoint_url(session.master, options, "public")
        setup = replace(setup, admin_url=admin_url, public_url=public_url, certificate=Path(options["tls_cert"]))
    if "configdb" not in servers:
        return setup
    url = require_api_url(session.settings, session.master)
    setup = replace(setup, configdb_url=f"{url}{NAILGUN_CONFIGDB_PATH}", unserved_ids=_list_unserved_ids(session))
    try:
        list(register_configdb(session, Registration(url)))
    except ConfigDBSyncError as error:
        return replace(setup, catalog_error=error)
    return setup


def create_tool_user(setup: ApiSetup, user: str) -> Path:
    """Create a Keystone user for a tool, and return the directory with its credentials and the certificate.

    ``setup`` is the result of ``enable_api``. Repeating the call keeps the password, and updates the other contents.
    An existing user's password is never changed. Raises ``SettingsError`` or ``ConfigDBError``.
    """
    session = open_service_session()
    if setup.admin_url is None or setup.configdb_url is None:
        raise SettingsError(
            f"user {user!r} was not created, because other machines cannot use both APIs",
            hint="both services must run with TLS and Keystone; check the services section of the settings file",
        )
    # The servers check a password against their own project.
    project = log_in(session).cloud.auth.get("project_name")
    if project is None:
        raise SettingsError("the services' credentials do not name a project", hint="set login.project_name")
    certificates = [Path(session.settings.services[name]["tls_cert"]) for name in ("tenants", "configdb")]
    with store_credentials(user, setup.admin_url, setup.configdb_url, certificates) as password:
        url = require_api_url(session.settings, session.master)
        list(register_configdb(session, Registration(url, user=user, password=password, project=project)))
    return get_tool_directory(user)


def disable_api(definitions: Mapping[str, ServiceDefinition]) -> ApiSetup:
    """Stop the services that ``enable_api`` started, and remove ConfigDB from the Keystone catalog.

    The TLS certificate and the tools' users are kept. A service keeps running if the settings file or ``admin
    status-page`` also enables it, and ConfigDB then remains in the catalog. Raises ``SettingsError`` if the settings
    are invalid.
    """
    session = open_service_session()
    urls = list_api_urls(session.settings, session.master)
    remove_preset(CONFIGDB_API, definitions)
    updates = apply_services(CONFIGDB_API.select(definitions))
    setup = ApiSetup(_update_page(updates))
    try:
        if urls and not any(update.is_enabled for update in updates if update.name == "configdb"):
            unregister(log_in(session), urls)
    except ConfigDBSyncError as error:
        return replace(
            setup, catalog_error=replace(error, hint="remove the endpoints with `openstack endpoint delete`")
        )
    return setup


def _update_page(updates: Sequence[ServiceUpdate]) -> PageSetup:
    return replace(relink_status_page(updates, always=True), updates=updates, firewall_command=None)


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
