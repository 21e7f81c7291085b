"""Enable or disable services on a Fuel master with a single command, such as ``admin status-page``.

Each of these commands stores the options for its services in a separate file, called a *preset*. The operator's
settings file is never rewritten, and takes precedence over the presets.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any

from configdb_sync.basics.common.urls import get_host, is_loopback_host
from configdb_sync.basics.settings import loader, parsers
from configdb_sync.basics.settings.loader import ENABLED_KEY, Settings, read_preset, write_preset
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.nailgun.connect import MASTER_CERTIFICATE
from configdb_sync.fuel.plugin.certificate import ensure_certificate
from configdb_sync.fuel.plugin.firewall import find_command_to_open
from configdb_sync.fuel.plugin.fuel_settings import Master, build_no_credentials_error
from configdb_sync.infrastructure.http.listen_address import ListenAddress, parse_listen_address

Sections = Mapping[str, Mapping[str, Any]]
"""The options of several services, by service name."""

_ADDRESS_OPTIONS = {"configdb": ("listen",), "tenants": ("admin", "public")}
"""The options that contain each server's addresses. The first one is the address for operators."""
_DEFAULT_PORTS = {"listen": 8082, "admin": 8083, "public": 8084}


@dataclass(frozen=True)
class Preset:
    """A group of services that are enabled by one ``admin`` command, such as ``admin status-page``.

    Attributes:
        name: The command name, one of ``settings.loader.PRESETS``.
        services: The services that the command enables. The first one is the server whose address is ``--listen``.
        optional_services: Further services that the command enables, unless the settings file disables them.
        build_sections: Returns the servers' options for the current settings and the ``--listen`` address.
    """

    name: str
    services: tuple[str, ...]
    optional_services: tuple[str, ...]
    build_sections: Callable[[Settings, Master, str | None, datetime], Sections]

    @property
    def default_port(self) -> int:
        """The default port for ``--listen``."""
        return _DEFAULT_PORTS[_ADDRESS_OPTIONS[self.services[0]][0]]

    def select[T](self, by_service: Mapping[str, T]) -> dict[str, T]:
        """Return the entries for this preset's services."""
        return {name: by_service[name] for name in (*self.services, *self.optional_services)}

    @contextmanager
    def store(self, settings: Settings, master: Master, listen: str | None, now: datetime) -> Iterator[Sections]:
        """Write the preset file, and yield the options that the operator explicitly requested.

        If the ``with`` block raises an exception, the previous preset is restored. ``listen`` has the form
        ``HOST:PORT``. Raises ``SettingsError`` if a server cannot be configured.
        """
        requested: dict[str, dict[str, Any]] = {name: {ENABLED_KEY: True} for name in self.services}
        if listen is not None:
            server = self.services[0]
            requested[server][_ADDRESS_OPTIONS[server][0]] = parse_listen_address(listen).format()
        previous, sections = read_preset(self.name), self.build_sections(settings, master, listen, now)
        write_preset(
            self.name,
            {
                name: {**sections.get(name, {}), ENABLED_KEY: True, **requested.get(name, {})}
                for name in (*self.services, *self.optional_services)
            },
        )
        try:
            yield requested
        except BaseException:
            write_preset(self.name, previous)
            raise


def find_firewall_command(settings: Settings, *servers: str) -> str | None:
    """Return the shell command that opens the servers' ports for operators, or None if none needs to be opened.

    The public endpoint is left out, because its port must be opened only to the tenants' network.
    """
    addresses = (_get_address(settings.services.get(name, {}), _ADDRESS_OPTIONS[name][0]) for name in servers)
    ports = [address.port for address in addresses if address is not None and not address.is_loopback]
    return find_command_to_open(ports) if ports else None


def check_not_overridden(requested: Sections, settings: Settings) -> None:
    """Raise ``SettingsError`` if the settings file overrides an option that the operator just requested."""
    for service, options in requested.items():
        for name, value in options.items():
            if (actual := settings.services[service][name]) != value:
                raise SettingsError(
                    f"the settings file sets services.{service}.{name} to {actual}, which conflicts with this command",
                    hint="remove that entry",
                )


def is_page_served_by_api() -> bool:
    """Return whether ``admin api`` has enabled the tenant service, which includes the status page."""
    return "tenants" in read_preset(CONFIGDB_API.name)


def _build_page_sections(settings: Settings, master: Master, listen: str | None, _now: datetime) -> Sections:
    """Configure the status page with the Fuel UI's certificate, which users' browsers already accept."""
    previous = read_preset(STATUS_PAGE.name).get("tenants", {})
    if _is_configured_manually(settings, "tenants"):
        return {"tenants": previous}
    if listen is not None and is_page_served_by_api():
        raise SettingsError(
            "`configdb-sync admin api` has chosen the page's address",
            hint="set services.tenants.admin in the settings file, and run that command again",
        )
    admin_address = _require_master(settings, master, "tenants")
    certificate = master.root / MASTER_CERTIFICATE.relative_to("/")
    options = {
        "admin": previous.get("admin", f"{admin_address}:{_DEFAULT_PORTS['admin']}"),
        "auth": "keystone",
        "tls_cert": str(certificate),
        "tls_key": str(certificate.with_suffix(".key")),
    }
    return {"tenants": options}


def _build_api_sections(settings: Settings, master: Master, listen: str | None, now: datetime) -> Sections:
    """Configure both servers with Keystone authentication and a certificate that clients can verify."""
    sections = {name: dict(options) for name, options in read_preset(CONFIGDB_API.name).items()}
    if not _is_configured_manually(settings, "configdb"):
        admin_address = _require_master(settings, master, "configdb")
        default = sections.get("configdb", {}).get("listen", f"{admin_address}:{_DEFAULT_PORTS['listen']}")
        address = listen or settings.services.get("configdb", {}).get("listen") or default
        sections["configdb"] = {"listen": default, **_build_secure_options(master, [address], now)}
    if not _is_configured_manually(settings, "tenants"):
        sections["tenants"] = _build_tenants_options(settings, master, sections.get("tenants", {}), listen, now)
    return sections


def _build_tenants_options(
    settings: Settings, master: Master, previous: Mapping[str, Any], listen: str | None, now: datetime
) -> dict[str, Any]:
    """Configure both endpoints of the tenant service. They keep their addresses, unless ``listen`` gives a new host."""
    admin_address = _require_master(settings, master, "tenants")
    host = admin_address if listen is None else parse_listen_address(listen).host
    earlier = {} if listen else {**read_preset(STATUS_PAGE.name).get("tenants", {}), **previous}
    options: dict[str, Any] = {
        name: earlier.get(name, ListenAddress(host, _DEFAULT_PORTS[name]).format())
        for name in _ADDRESS_OPTIONS["tenants"]
    }
    operator_options = loader.read_service_sections().get("tenants", {})
    addresses = [operator_options.get(name) or address for name, address in options.items()]
    # A public endpoint that the operator set up earlier keeps its authentication method.
    if "tenant_tokens" in previous or "public" not in operator_options:
        options["tenant_tokens"] = True
    return options | _build_secure_options(master, addresses, now)


def _is_configured_manually(settings: Settings, server: str) -> bool:
    """Return whether the operator set up a server without a preset. Its clients rely on its current options."""
    has_preset = any("auth" in read_preset(name).get(server, {}) for name in loader.PRESETS)
    return bool(settings.services.get(server, {}).get(ENABLED_KEY)) and not has_preset


def _require_master(settings: Settings, master: Master, server: str) -> str:
    """Return the master's admin address. Raises ``SettingsError`` if the server could not use its Keystone."""
    admin_address = master.read_admin_address()
    if admin_address is None:
        raise SettingsError(
            "this command must run as root on a Fuel master", hint=f"elsewhere, use the command 'serve {server}'"
        )
    if not settings.has_credentials:
        raise build_no_credentials_error()
    return admin_address


def _build_secure_options(master: Master, addresses: Iterable[object], now: datetime) -> dict[str, Any]:
    """Return the options for Keystone, and for TLS with a certificate that is valid for all ``addresses``."""
    hosts = list(dict.fromkeys(_get_client_host(master, parse_listen_address(str(address))) for address in addresses))
    for host in hosts:
        # Validate the host, because it becomes part of a file name.
        parsers.parse_setting("the address", "listen", host, parsers.parse_host)
    certificate, key = ensure_certificate(loader.DEFAULT_FILE.parent, hosts, now)
    return {"auth": "keystone", "tls_cert": str(certificate), "tls_key": str(key)}


def _get_client_host(master: Master, address: ListenAddress) -> str:
    """Return the host at which other machines reach a server that listens on ``address``."""
    is_wildcard = address.host in {"0.0.0.0", "::"}  # noqa: S104  # nothing is bound here
    return (master.read_admin_address() or "localhost") if is_wildcard else address.host


STATUS_PAGE = Preset("status-page", ("tenants",), (), _build_page_sections)
CONFIGDB_API = Preset("api", ("configdb",), ("tenants",), _build_api_sections)


def require_api_url(settings: Settings, master: Master) -> str:
    """Return the URL at which other machines can reach the ConfigDB API.

    Raises ``SettingsError`` if the URL cannot be determined from the settings.
    """
    url = get_endpoint_url(master, settings.services["configdb"], "listen")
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
    urls = (get_endpoint_url(master, sections.get("configdb", {}), "listen") for sections in sources)
    return set(filter(None, urls))


def get_endpoint_url(master: Master, options: Mapping[str, Any], address_option: str) -> str | None:
    """Return the URL of a server's endpoint, or None if remote clients cannot use it with HTTPS and Keystone."""
    address = _get_address(options, address_option)
    if address is None or not options.get("tls_cert") or options.get("auth") != "keystone":
        return None
    url = f"https://{replace(address, host=_get_client_host(master, address)).format()}"
    return url if address.port and not is_loopback_host(get_host(url)) else None


def _get_address(options: Mapping[str, Any], name: str) -> ListenAddress | None:
    return parse_listen_address(str(options[name])) if options.get(name) else None
