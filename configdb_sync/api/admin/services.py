"""Configure the systemd services from the settings file, and enable or disable presets.

A preset is a ready-made set of service settings for one feature, such as the status page.
"""

from collections.abc import Callable, Collection, Mapping
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from typing import Any

from configdb_sync.api.wiring.session import Session, open_service_session
from configdb_sync.basics.common.times import parse_duration
from configdb_sync.basics.settings.loader import ENABLED_KEY, read_settings, write_preset
from configdb_sync.basics.settings.state_directory import StateDirectory, locate_state
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.plugin import units
from configdb_sync.fuel.plugin.fuel_settings import build_no_credentials_error
from configdb_sync.fuel.plugin.units import ServiceError
from configdb_sync.infrastructure.http.listen_address import ListenAddress
from configdb_sync.infrastructure.http.session import NO_RETRIES
from configdb_sync.infrastructure.keystone.authentication import create_keystone_session
from configdb_sync.operations.findings.store import FindingStore
from configdb_sync.operations.services import systemd
from configdb_sync.operations.services.presets import Preset, check_not_overridden
from configdb_sync.operations.services.systemd import Service, ServiceStatus, ServiceUpdate

StartupCheck = Callable[[Session, Mapping[str, Any]], Mapping[str, ListenAddress]]
"""A function that checks whether a service could start with the given options.

It raises the same errors as the service would, and returns the service's listen addresses, keyed by option name.
"""


@dataclass(frozen=True)
class ServiceDefinition:
    """A description of how one systemd service is configured.

    It lists the settings that the service reads. It also provides the functions that validate the service's section of
    the settings file.
    """

    setting_names: Collection[str]
    parse_options: Callable[[Mapping[str, Any]], Mapping[str, Any]]
    check_startup: StartupCheck


def get_service_statuses(definitions: Mapping[str, ServiceDefinition]) -> list[ServiceStatus]:
    """Return the status of each service, including whether it matches the settings file.

    Raises ``SettingsError`` or ``StateError``.
    """
    return [service.get_status() for service in _load_services(definitions)]


def apply_services(definitions: Mapping[str, ServiceDefinition]) -> list[ServiceUpdate]:
    """Update each service to match the settings file, and return the changes.

    If one service fails, the other services are still updated. A service is left unchanged if it would not work with
    the new settings. Raises ``SettingsError`` or ``StateError``.
    """
    updates = [service.apply() for service in _load_services(definitions)]
    session = open_service_session()
    if any(update.name == "watch" and not update.is_enabled for update in updates) and session.has_database():
        with closing(session.open_database()) as database:
            FindingStore(database, session.clock).set_overdue_time(None)
    return updates


def start_watcher(*, is_upgrade: bool) -> None:
    """Enable and start the watcher's timer, unless the operator has turned it off.

    The package calls this function only once, so that later upgrades keep the operator's choice. No database is opened.
    Raises ``SettingsError`` or ``ServiceError``.
    """
    settings, timer = read_settings({}, {}), units.TIMERS["watch"]
    state = StateDirectory(locate_state(settings.state, {}, is_root=True))
    # Releases up to 0.1.5 left a fingerprint when they started the timer. If it is off now, someone has turned it off.
    was_started = is_upgrade and "watch" in systemd.load_fingerprints(state)
    is_masked = not all(map(systemd.SYSTEMD.is_installed, (timer, units.UNITS["watch"])))
    if was_started or is_masked or settings.services.get("watch", {}).get(ENABLED_KEY) is False:
        return
    for verb in ("enable", "start"):
        systemd.SYSTEMD.run(verb, timer)


def check_services(session: Session, definitions: Mapping[str, ServiceDefinition]) -> str | None:
    """Return a one-line summary of the enabled services, or None if no service is enabled.

    Raises ``ServiceError`` if a service has a problem.
    """
    if not systemd.SYSTEMD.is_running() or not (session.settings.services or _is_enabled_by_default("watch")):
        return None
    statuses = get_service_statuses(definitions)
    for status in statuses:
        if problem := status.problem:
            raise ServiceError(f"{status.name}: {problem.message}", hint=problem.hint)
    names = [status.name for status in statuses if status.is_enabled]
    return f"{', '.join(names)} running" if names else None


def enable_preset(
    preset: Preset, definitions: Mapping[str, ServiceDefinition], listen: str | None, check: Callable[[Session], None]
) -> list[ServiceUpdate]:
    """Save a preset's options and start its services.

    It is safe to call this function repeatedly.

    Args:
        listen: The address to listen on, as ``HOST:PORT``.
        check: Called with a session that uses the new settings. It can raise an exception to reject them.

    Raises:
        ConfigDBSyncError: The preset cannot be enabled. The settings and the services are unchanged.
    """
    session = open_service_session()
    with preset.store(session.settings, session.master, listen, session.clock.now()) as requested:
        session = open_service_session()
        check_not_overridden(requested, session.settings)
        for status in get_service_statuses(preset.select(definitions)):
            # An optional service may need the server, which is not running yet. `apply_services` checks it afterward.
            if status.settings_error is not None and status.name in preset.services:
                raise status.settings_error
        check(session)
    return apply_services(preset.select(definitions))


def remove_preset(preset: Preset, definitions: Mapping[str, ServiceDefinition]) -> None:
    """Delete a preset's saved options.

    Call ``apply_services`` afterwards to stop the preset's services. Raises ``SettingsError`` if the settings are
    invalid.
    """
    sections = open_service_session().settings.services
    # Validate the settings file first. Otherwise, an error in it would leave a service running after its options have
    # been deleted.
    for name, definition in preset.select(definitions).items():
        definition.parse_options(sections.get(name, {}))
    write_preset(preset.name, {})


def _load_services(definitions: Mapping[str, ServiceDefinition]) -> list[Service]:
    """Return every service with its options from the settings file. Raises ``SettingsError`` if they are invalid."""
    systemd.SYSTEMD.check_running()
    session = open_service_session()
    services = []
    for name, definition in definitions.items():
        section = session.settings.services.get(name, {})
        is_enabled = section.get(ENABLED_KEY, _is_enabled_by_default(name))
        if not isinstance(is_enabled, bool):
            raise SettingsError(f"services.{name}.{ENABLED_KEY} is not a boolean", hint="use true or false")
        section_options, drop_in = definition.parse_options(section), None
        if interval := section_options.get("interval"):
            drop_in = units.render_timer_drop_in(parse_duration(interval, "interval").total_seconds())
        options = {setting: getattr(session.settings, setting) for setting in definition.setting_names}
        options |= section_options
        check_startup = partial(_check_startup, session, definition, section_options)
        services.append(Service(name, is_enabled, options, drop_in, session.settings, session.state, check_startup))
    return services


def _is_enabled_by_default(name: str) -> bool:
    """Return whether a service is on if the settings do not say. The watcher stays as it was left in systemd."""
    return name in units.TIMERS and systemd.SYSTEMD.is_enabled(units.TIMERS[name])


def _check_startup(
    session: Session, definition: ServiceDefinition, options: Mapping[str, Any]
) -> Mapping[str, ListenAddress]:
    """Check that a service could start, and return its listen addresses.

    Raises ``ConfigDBSyncError`` if its options are invalid, or if it cannot reach a database or server that it needs.
    """
    session.open_database().close()
    if "configdb" in definition.setting_names:
        with session.open_client(policy=NO_RETRIES) as client:
            client.list_environments()
    if options.get("auth") == "keystone":
        if session.master.read_admin_address() and not session.settings.has_credentials:
            raise build_no_credentials_error()
        create_keystone_session(session.environ).get_token()
    return definition.check_startup(session, options)
