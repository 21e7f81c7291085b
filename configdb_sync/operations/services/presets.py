"""Turn services on a Fuel master on and off with one command, such as ``admin status-page`` (F7).

Such a command stores the services' options in a file of its own, its *preset*. So the operator's settings file is never
rewritten, and takes precedence.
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
from configdb_sync.fuel.plugin.fuel_settings import Master, build_no_login_error
from configdb_sync.infrastructure.http.listen_address import ListenAddress, parse_listen_address
from configdb_sync.infrastructure.http.urls import is_loopback

_T = TypeVar("_T")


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
    get_tls_options: Callable[[Master, ListenAddress, datetime], Mapping[str, str]]
    other_services: tuple[str, ...] = ()

    def select(self, by_service: Mapping[str, _T]) -> dict[str, _T]:
        """Return the entries for this preset's services."""
        return {name: by_service[name] for name in (self.server, *self.other_services)}

    @contextmanager
    def store(
        self, settings: Settings, master: Master, listen: str | None, now: datetime
    ) -> Iterator[Mapping[str, Mapping[str, Any]]]:
        """Store the options, and yield those that the operator asked for. If the block raises, restore the old ones.

        ``listen`` is ``HOST:PORT``. Raises ``SettingsError``.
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
        """Return the shell command that opens the server's port, or None if none is needed."""
        listen = settings.services.get(self.server, {}).get(self.address_option)
        address = parse_listen_address(listen) if listen else None
        return None if address is None or address.is_loopback else find_command_to_open(address.port)

    def _build_server_options(
        self, settings: Settings, master: Master, previous: Mapping[str, Any], listen: str | None, now: datetime
    ) -> Mapping[str, Any]:
        """Return options that serve Fuel's users over TLS, by default on the address of the Fuel UI."""
        current = settings.services.get(self.server, {})
        # A server that the operator has set up has clients, which rely on its address and its authentication.
        if current.get(ENABLED_KEY) and "auth" not in previous:
            return previous
        admin_address = master.read_admin_address()
        if admin_address is None:
            raise SettingsError(
                "this command must run as root on a Fuel master",
                hint=f"elsewhere, use the command 'serve {self.server}'",
            )
        if not settings.has_credentials:
            raise build_no_login_error()
        default = previous.get(self.address_option, f"{admin_address}:{self.default_port}")
        address = parse_listen_address(str(listen or current.get(self.address_option) or default))
        return {self.address_option: default, "auth": "keystone", **self.get_tls_options(master, address, now)}


def check_not_overridden(requested: Mapping[str, Mapping[str, Any]], settings: Settings) -> None:
    """Raise ``SettingsError`` if the settings file contradicts the options that ``Preset.store`` has yielded."""
    for service, options in requested.items():
        for name, value in options.items():
            if (actual := settings.services[service][name]) != value:
                raise SettingsError(
                    f"the settings file sets services.{service}.{name} to {actual}", hint="remove that entry"
                )


def _get_page_tls_options(master: Master, _address: ListenAddress, _now: datetime) -> dict[str, str]:
    """Return the certificate of the Fuel UI, which the users' browsers know already."""
    certificate = master.root / MASTER_CERTIFICATE.relative_to("/")
    return {"tls_cert": str(certificate), "tls_key": str(certificate.with_suffix(".key"))}


def _get_client_host(master: Master, address: ListenAddress) -> str:
    """Return the host at which other machines reach a server that listens on ``address``."""
    is_wildcard = address.host in {"0.0.0.0", "::"}  # noqa: S104  # nothing is bound here
    return (master.read_admin_address() or "localhost") if is_wildcard else address.host


def _get_api_tls_options(master: Master, address: ListenAddress, now: datetime) -> dict[str, str]:
    host = _get_client_host(master, address)
    parsers.parse_setting("the address", "listen", host, parsers.parse_host)  # It becomes part of a file's name.
    certificate, key = ensure_certificate(loader.DEFAULT_FILE.parent, host, now)
    return {"tls_cert": str(certificate), "tls_key": str(key)}


STATUS_PAGE = Preset("status-page", "tenants", "admin", 8083, _get_page_tls_options, other_services=("watch",))
CONFIGDB_API = Preset("api", "configdb", "listen", 8082, _get_api_tls_options)


def require_api_url(settings: Settings, master: Master) -> str:
    """Return the URL at which the settings serve ConfigDB to other machines. Raises ``SettingsError``."""
    url = _get_api_url(master, settings.services[CONFIGDB_API.server])
    if url is None:
        raise SettingsError(
            "the API would have no fixed HTTPS address at which Keystone's users on other machines can reach it",
            hint="avoid loopback and port 0; if the settings file has services.configdb, remove it",
        )
    return url


def list_api_urls(settings: Settings, master: Master) -> set[str]:
    """Return the URLs that this server may have in the catalog. The settings file may have moved it since."""
    sources = (settings.services, read_preset(CONFIGDB_API.name))
    return {url for sections in sources if (url := _get_api_url(master, sections.get(CONFIGDB_API.server, {})))}


def _get_api_url(master: Master, options: Mapping[str, Any]) -> str | None:
    """Return the URL of a server with these options, or None unless Keystone's users on other machines can use it."""
    if not (options.get("listen") and options.get("tls_cert") and options.get("auth") == "keystone"):
        return None
    address = parse_listen_address(str(options["listen"]))
    url = f"https://{replace(address, host=_get_client_host(master, address)).format()}"
    return url if address.port and not is_loopback(url) else None
