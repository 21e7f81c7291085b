"""Enable or disable the status page on a Fuel master.

This module also maintains the links from the environment dashboards in the Fuel UI to the status page.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from configdb_sync.api.admin.services import ServiceDefinition, apply_services, enable_preset, remove_preset
from configdb_sync.api.wiring.session import Session, open_service_session
from configdb_sync.api.workspace import Workspace
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.fuel.plugin.dashboard_link import get_page_url, update_link
from configdb_sync.fuel.plugin.fuel_settings import build_no_nailgun_error
from configdb_sync.operations.services.presets import STATUS_PAGE, find_firewall_command, is_page_served_by_api
from configdb_sync.operations.services.systemd import ServiceUpdate


@dataclass(frozen=True)
class PageSetup:
    """The result of enabling or disabling the status page.

    Attributes:
        updates: The changes that were made to the systemd services.
        environment_ids: The environments whose dashboard link in the Fuel UI was updated.
        link_error: The error from updating the links, if any.
        url: The page's URL, or None if the page is not being served.
        token_file: The file that contains the sign-in token, or None if users sign in with Keystone.
        firewall_command: The command that the operator must run to open the port.
    """

    updates: Sequence[ServiceUpdate] = ()
    environment_ids: Sequence[int] = ()
    link_error: ConfigDBSyncError | None = None
    url: str | None = None
    token_file: Path | None = None
    firewall_command: str | None = None


def enable_status_page(definitions: Mapping[str, ServiceDefinition], listen: str | None = None) -> PageSetup:
    """Start the status page, and add a link to each synced environment's Fuel dashboard.

    ``listen`` is the address to listen on, as ``HOST:PORT``. It is safe to call this function repeatedly. If it raises
    ``SettingsError`` or ``StateError``, nothing has changed.
    """
    updates = enable_preset(STATUS_PAGE, definitions, listen, _check_page_url)
    if any(update.error for update in updates if update.name == "tenants"):
        return PageSetup(updates)
    return replace(_publish_page(open_service_session()), updates=updates)


def relink_status_page(updates: Iterable[ServiceUpdate], *, always: bool = False) -> PageSetup:
    """Update the Fuel dashboard links if the status page was started, stopped or moved to another address.

    ``updates`` is the result of ``apply_services``. With ``always``, the links are also updated if the page is
    unchanged, which repairs an earlier failure. Raises ``SettingsError`` if the settings are invalid.
    """
    session = open_service_session()
    is_due = any(update.name == "tenants" and (always or update.steps) and not update.error for update in updates)
    can_link = session.master.read_admin_address() and session.settings.nailgun
    return _publish_page(session) if is_due and can_link else PageSetup()


def disable_status_page(definitions: Mapping[str, ServiceDefinition]) -> PageSetup:
    """Stop the services that ``enable_status_page`` started, and remove the Fuel dashboard links.

    Services that ``admin api`` or the settings file enables keep running. Raises ``SettingsError`` if the settings are
    invalid.
    """
    session = open_service_session()
    remove_preset(STATUS_PAGE, definitions)
    setup = PageSetup() if is_page_served_by_api() else _update_links(session, None)
    return replace(setup, updates=apply_services(STATUS_PAGE.select(definitions)))


def _check_page_url(session: Session) -> None:
    if get_page_url(session.settings) is None:
        raise SettingsError(
            "the status page needs a fixed HTTPS address that other machines can reach",
            hint="do not use a loopback address or port 0. A services.tenants section in the settings file takes"
            " precedence over this command's flags. If you have one, remove it or set page_url",
        )


def _publish_page(session: Session) -> PageSetup:
    """Link the Fuel dashboards to the status page, and return the page's URL and sign-in details.

    If the page has no address that browsers can reach, the links are removed instead.
    """
    options, url = session.settings.services.get("tenants", {}), get_page_url(session.settings)
    setup = _update_links(session, url)
    if url is None:
        return setup
    token_file = Path(options.get("token_file", session.state.tenants_token_file))
    return replace(
        setup,
        url=f"{url}/status",
        token_file=None if options.get("auth") == "keystone" else token_file,
        firewall_command=find_firewall_command(session.settings, "tenants"),
    )


def _update_links(session: Session, url: str | None) -> PageSetup:
    """Set the dashboard link of every synced environment to ``url``, or remove the links if ``url`` is None.

    Processing stops at the first error, which is included in the result.
    """
    updated_ids = []
    try:
        for environment_id in Workspace.from_session(session).list_environment_ids():
            if _update_link(session.for_environment(environment_id), environment_id, url):
                updated_ids.append(environment_id)  # noqa: PERF401  # The partial list is needed after an error.
    except ConfigDBSyncError as error:
        return PageSetup(environment_ids=updated_ids, link_error=error)
    return PageSetup(environment_ids=updated_ids)


def _update_link(session: Session, environment_id: int, url: str | None) -> bool:
    """Update one environment's dashboard link. Return False if the environment was deleted in Fuel."""
    client = session.connect_nailgun(fail_fast=True)
    if client is None:
        raise build_no_nailgun_error(session.settings)
    with client:
        if client.is_cluster_deleted(environment_id):
            return False
        update_link(client, environment_id, url)
    return True
