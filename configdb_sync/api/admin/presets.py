"""Turn services on a Fuel master on and off with one command, such as ``admin status-page`` (F7).

Such a command stores the services' options in a file of its own, its *preset*. So the operator's settings file is never
rewritten, and takes precedence.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from configdb_sync.api.admin.services import ServiceDefinition, ServiceUpdate, apply_services, get_service_statuses
from configdb_sync.api.wiring.session import Session, open_service_session
from configdb_sync.basics.settings.loader import ENABLED_KEY, read_preset, write_preset
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.plugin.firewall import find_command_to_open
from configdb_sync.fuel.plugin.fuel_settings import build_no_login_error
from configdb_sync.infrastructure.web.service import ListenAddress, parse_listen_address


@dataclass(frozen=True)
class Preset:
    """The services that one command turns on.

    Attributes:
        name: The command, one of ``settings.loader.PRESETS``.
        server: The service that listens on the network. Its option ``address_option`` holds the address.
        get_tls_options: Returns the options ``tls_cert`` and ``tls_key`` for an address.
    """

    name: str
    server: str
    address_option: str
    default_port: int
    get_tls_options: Callable[[Session, ListenAddress], Mapping[str, str]]
    other_services: tuple[str, ...] = ()

    def enable(
        self, definitions: Mapping[str, ServiceDefinition], listen: str | None, check: Callable[[Session], None]
    ) -> list[ServiceUpdate]:
        """Store the options and start the services. Safe to repeat.

        ``listen`` is ``HOST:PORT``. ``check`` receives a session with the new settings, and may raise to reject them.
        Raises ``ConfigDBSyncError``, in which case neither the settings nor the services have changed.
        """
        definitions = self._select(definitions)
        requested: dict[str, dict[str, Any]] = {name: {ENABLED_KEY: True} for name in definitions}
        if listen is not None:
            requested[self.server][self.address_option] = parse_listen_address(listen).format()
        session, previous = open_service_session(), read_preset(self.name)
        options = self._build_server_options(session, previous.get(self.server, {}), listen)
        write_preset(self.name, requested | {self.server: {**options, **requested[self.server]}})
        try:
            session = open_service_session()
            _check_settings(session, requested, definitions)
            check(session)
        except BaseException:
            write_preset(self.name, previous)
            raise
        return self.apply(definitions)

    def remove(self, definitions: Mapping[str, ServiceDefinition]) -> None:
        """Delete the stored options, after which ``apply`` stops the services. Raises ``SettingsError``."""
        definitions, sections = self._select(definitions), open_service_session().settings.services
        # A mistake in the settings file must not leave a service running without its options.
        for name, definition in definitions.items():
            definition.parse_options(sections.get(name, {}))
        write_preset(self.name, {})

    def apply(self, definitions: Mapping[str, ServiceDefinition]) -> list[ServiceUpdate]:
        """Make these services match the settings; see ``apply_services``."""
        return list(apply_services(self._select(definitions)))

    def find_firewall_command(self, session: Session) -> str | None:
        """Return the shell command that opens the server's port, or None if none is needed."""
        listen = session.settings.services.get(self.server, {}).get(self.address_option)
        address = parse_listen_address(listen) if listen else None
        return None if address is None or address.is_loopback else find_command_to_open(address.port)

    def _select(self, definitions: Mapping[str, ServiceDefinition]) -> dict[str, ServiceDefinition]:
        return {name: definitions[name] for name in (self.server, *self.other_services)}

    def _build_server_options(
        self, session: Session, previous: Mapping[str, Any], listen: str | None
    ) -> Mapping[str, Any]:
        """Return options that serve Fuel's users over TLS, by default on the address of the Fuel UI."""
        current = session.settings.services.get(self.server, {})
        # A server that the operator has set up has clients, which rely on its address and its authentication.
        if current.get(ENABLED_KEY) and "auth" not in previous:
            return previous
        admin_address = session.master.read_admin_address()
        if admin_address is None:
            raise SettingsError(
                "this command must run as root on a Fuel master",
                hint=f"elsewhere, use the command 'serve {self.server}'",
            )
        if not session.settings.has_credentials:
            raise build_no_login_error()
        default = previous.get(self.address_option, f"{admin_address}:{self.default_port}")
        address = parse_listen_address(str(listen or current.get(self.address_option) or default))
        return {self.address_option: default, "auth": "keystone", **self.get_tls_options(session, address)}


def _check_settings(
    session: Session, requested: Mapping[str, Mapping[str, Any]], definitions: Mapping[str, ServiceDefinition]
) -> None:
    """Raise ``ConfigDBSyncError`` unless the services can run as requested."""
    for service, options in requested.items():
        for name, value in options.items():
            if (actual := session.settings.services[service][name]) != value:
                raise SettingsError(
                    f"the settings file sets services.{service}.{name} to {actual}", hint="remove that entry"
                )
    for status in get_service_statuses(definitions):
        if status.settings_error is not None:
            raise status.settings_error
