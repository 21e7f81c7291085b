"""Enable or disable services on a Fuel master with a single command, such as ``admin status-page`` (F7).

Each of these commands stores the options for its services in a separate file, called a *preset*. The operator's
settings file is never rewritten, and takes precedence over the presets.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, TypeVar

from configdb_sync.basics.settings import loader, parsers
from configdb_sync.basics.settings.loader import ENABLED_KEY, Settings, read_preset, write_preset
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.nailgun.connect import MASTER_CERTIFICATE
from configdb_sync.fuel.plugin.certificate import ensure_certificate
from configdb_sync.fuel.plugin.firewall import find_command_to_open
from configdb_sync.fuel.plugin.fuel_settings import Master, build_no_credentials_error
from configdb_sync.infrastructure.http.listen_address import ListenAddress, parse_listen_address
from configdb_sync.infrastructure.http.urls import is_loopback

_T = TypeVar("_T")


@dataclass(frozen=True)
class Preset:
    """A group of services that are enabled by one ``admin`` command, such as ``admin status-page``.

    Attributes:
        name: The command name, one of ``settings.loader.PRESETS``.
        server: The name of the service that listens on the network.
        address_option: The name of the server option that contains the listen address.
        get_tls_options: Returns the ``tls_cert`` and ``tls_key`` options for an address.
    """

    name: str
    server: str
    address_option: str
    default_port: int
    get_tls_options: Callable[[Master, ListenAddress, datetime], Mapping[str, str]]
    other_services: tuple[str, ...] = ()

    def select(self, by_service: Mapping[str, _T]) -> dict[str, _T]:
        """Return the entries for this preset's services."""
        return {name: by_service[name] for name in (self.server, *self.other_services)}

    @contextmanager
    def store(
        self, settings: Settings, master: Master, listen: str | None, now: datetime
    ) -> Iterator[Mapping[str, Mapping[str, Any]]]:
        """Write the preset file, and yield the options that the operator explicitly requested.

        If the ``with`` block raises an exception, the previous preset is restored. ``listen`` has the form
        ``HOST:PORT``. Raises ``SettingsError`` if the server cannot be configured.
        """
        requested: dict[str, dict[str, Any]] = {
            name: {ENABLED_KEY: True} for name in (self.server, *self.other_services)
        }
        if listen is not None:
            requested[self.server][self.address_option] = parse_listen_address(listen).format()
        previous = read_preset(self.name)
        options = self._build_server_options(settings, master, previous.get(self.server, {}), listen, now)
        write_preset(self.name, requested | {self.server: {**options, **requested[self.server]}})
        try:
            yield requested
        except BaseException:
            write_preset(self.name, previous)
            raise

    def find_firewall_command(self, settings: Settings) -> str | None:
        """Return the shell command that opens the server's port, or None if the port need not be opened."""
        listen = settings.services.get(self.server, {}).get(self.address_option)
        address = parse_listen_address(listen) if listen else None
        return None if address is None or address.is_loopback else find_command_to_open(address.port)

    def _build_server_options(
        self, settings: Settings, master: Master, previous: Mapping[str, Any], listen: str | None, now: datetime
    ) -> Mapping[str, Any]:
        """Build server options for TLS and Keystone authentication. The host defaults to the Fuel UI's address."""
        current = settings.services.get(self.server, {})
        # Do not reconfigure a server that the operator set up manually. Its clients rely on its address and
        # authentication method.
        if current.get(ENABLED_KEY) and "auth" not in previous:
            return previous
        admin_address = master.read_admin_address()
        if admin_address is None:
            raise SettingsError(
                "this command must run as root on a Fuel master",
                hint=f"elsewhere, use the command 'serve {self.server}'",
            )
        if not settings.has_credentials:
            raise build_no_credentials_error()
        default = previous.get(self.address_option, f"{admin_address}:{self.default_port}")
        address = parse_listen_address(str(listen or current.get(self.address_option) or default))
        return {self.address_option: default, "auth": "keystone", **self.get_tls_options(master, address, now)}


def check_not_overridden(requested: Mapping[str, Mapping[str, Any]], settings: Settings) -> None:
    """Raise ``SettingsError`` if the settings file overrides an option that the operator just requested."""
    for service, options in requested.items():
        for name, value in options.items():
            if (actual := settings.services[service][name]) != value:
                raise SettingsError(
                    f"the settings file sets services.{service}.{name} to {actual}, which conflicts with this command",
                    hint="remove that entry",
                )


def _get_page_tls_options(master: Master, _address: ListenAddress, _now: datetime) -> dict[str, str]:
    """Return TLS options that reuse the Fuel UI's certificate, which users' browsers already accept."""
    certificate = master.root / MASTER_CERTIFICATE.relative_to("/")
    return {"tls_cert": str(certificate), "tls_key": str(certificate.with_suffix(".key"))}


def _get_client_host(master: Master, address: ListenAddress) -> str:
    """Return the host at which other machines reach a server that listens on ``address``."""
    is_wildcard = address.host in {"0.0.0.0", "::"}  # noqa: S104  # nothing is bound here
    return (master.read_admin_address() or "localhost") if is_wildcard else address.host


def _get_api_tls_options(master: Master, address: ListenAddress, now: datetime) -> dict[str, str]:
    host = _get_client_host(master, address)
    # Validate the host, because it becomes part of a file name.
    parsers.parse_setting("the address", "listen", host, parsers.parse_host)
    certificate, key = ensure_certificate(loader.DEFAULT_FILE.parent, host, now)
    return {"tls_cert": str(certificate), "tls_key": str(key)}


STATUS_PAGE = Preset("status-page", "tenants", "admin", 8083, _get_page_tls_options, other_services=("watch",))
CONFIGDB_API = Preset("api", "configdb", "listen", 8082, _get_api_tls_options)


def require_api_url(settings: Settings, master: Master) -> str:
    """Return the URL at which other machines can reach the ConfigDB API.

    Raises ``SettingsError`` if the URL cannot be determined from the settings.
    """
    url = _get_api_url(master, settings.services[CONFIGDB_API.server])
    if url is None:
        raise SettingsError(
            "the API needs Keystone authentication and a fixed HTTPS address that other machines can reach",
            hint="do not use a loopback address or port 0; if the settings file has a services.configdb section,"
            " remove it so that it cannot override this command",
        )
    return url


def list_api_urls(settings: Settings, master: Master) -> set[str]:
    """Return the URLs under which the ConfigDB API may be registered in the Keystone catalog.

    The result includes the URL that was stored when the API was enabled (the preset), and the URL from the current
    settings. They differ if the operator has since changed the address in the settings file.
    """
    sources = (settings.services, read_preset(CONFIGDB_API.name))
    return {url for sections in sources if (url := _get_api_url(master, sections.get(CONFIGDB_API.server, {})))}


def _get_api_url(master: Master, options: Mapping[str, Any]) -> str | None:
    """Return the server's URL, or None if remote clients cannot use it with HTTPS and Keystone authentication."""
    if not (options.get("listen") and options.get("tls_cert") and options.get("auth") == "keystone"):
        return None
    address = parse_listen_address(str(options["listen"]))
    url = f"https://{replace(address, host=_get_client_host(master, address)).format()}"
    return url if address.port and not is_loopback(url) else None
