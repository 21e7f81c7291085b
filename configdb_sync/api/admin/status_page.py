"""Turn the status page and the watch on a Fuel master on and off, and link the Fuel UI to the page (F7)."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from configdb_sync.api.admin.services import ServiceDefinition, apply_services, enable_preset, remove_preset
from configdb_sync.api.wiring.session import Session, open_service_session
from configdb_sync.api.workspace import Workspace
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.fuel.plugin.dashboard_link import get_page_url, update_link
from configdb_sync.fuel.plugin.fuel_settings import build_no_nailgun_error
from configdb_sync.operations.services.presets import STATUS_PAGE
from configdb_sync.operations.services.systemd import ServiceUpdate


@dataclass(frozen=True)
class PageSetup:
    """What was done to the services, and to the dashboards of ``environment_ids``.

    ``url`` is None unless the page is being served. ``token_file`` has the token to sign in with; without one,
    Keystone's users sign in. ``firewall_command`` is what the operator must still run to open the port.
    """

    updates: Sequence[ServiceUpdate] = ()
    environment_ids: Sequence[int] = ()
    link_error: ConfigDBSyncError | None = None
    url: str | None = None
    token_file: Path | None = None
    firewall_command: str | None = None


def enable_status_page(definitions: Mapping[str, ServiceDefinition], listen: str | None = None) -> PageSetup:
    """Start the page and the watch, and link each synced environment's dashboard to the page. Safe to repeat.

    ``listen`` is ``HOST:PORT``. Raises ``SettingsError`` or ``StateError``, in which case nothing has changed.
    """
    updates = enable_preset(STATUS_PAGE, definitions, listen, _check_page_url)
    if any(update.error for update in updates if update.name == "tenants"):
        return PageSetup(updates)
    return replace(_publish_page(open_service_session()), updates=updates)


def relink_status_page(updates: Iterable[ServiceUpdate]) -> PageSetup:
    """Update the links if ``apply_services`` has started, moved or stopped the page. Raises ``SettingsError``."""
    session = open_service_session()
    is_changed = any(update.name == "tenants" and update.steps and not update.error for update in updates)
    can_link = session.master.read_admin_address() and session.settings.nailgun
    return _publish_page(session) if is_changed and can_link else PageSetup()


def disable_status_page(definitions: Mapping[str, ServiceDefinition]) -> PageSetup:
    """Undo ``enable_status_page``. What the settings file enables keeps running. Raises ``SettingsError``."""
    session = open_service_session()
    remove_preset(STATUS_PAGE, definitions)
    setup = _update_links(session, None)
    return replace(setup, updates=apply_services(STATUS_PAGE.select(definitions)))


def _check_page_url(session: Session) -> None:
    if get_page_url(session.settings) is None:
        raise SettingsError(
            "the page would have no fixed HTTPS address that other machines can reach",
            hint="avoid loopback and port 0; if the settings file has services.tenants, remove it or set page_url",
        )


def _publish_page(session: Session) -> PageSetup:
    """Link the dashboards to the page, and return how to reach it. If browsers cannot, remove the links."""
    options, url = session.settings.services.get("tenants", {}), get_page_url(session.settings)
    setup = _update_links(session, url)
    if url is None:
        return setup
    token_file = Path(options.get("token_file", session.state.tenants_token_file))
    return replace(
        setup,
        url=f"{url}/status",
        token_file=None if options.get("auth") == "keystone" else token_file,
        firewall_command=STATUS_PAGE.find_firewall_command(session.settings),
    )


def _update_links(session: Session, url: str | None) -> PageSetup:
    """Point the links of all synced environments at ``url``, or remove them. The first error ends this."""
    updated_ids = []
    try:
        for environment_id in Workspace.from_session(session).list_environment_ids():
            if _update_link(session.for_environment(environment_id), environment_id, url):
                updated_ids.append(environment_id)  # noqa: PERF401  # an error must keep the earlier ones
    except ConfigDBSyncError as error:
        return PageSetup(environment_ids=updated_ids, link_error=error)
    return PageSetup(environment_ids=updated_ids)


def _update_link(session: Session, environment_id: int, url: str | None) -> bool:
    """Update one link. Return False if Fuel has deleted the environment."""
    client = session.connect_nailgun(fail_fast=True)
    if client is None:
        raise build_no_nailgun_error(session.settings)
    with client:
        if client.is_cluster_deleted(environment_id):
            return False
        update_link(client, environment_id, url)
    return True
