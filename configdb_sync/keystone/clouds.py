"""What ``OS_*`` variables and ``clouds.yaml`` say about logging in to Keystone (U3, U5)."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from configdb_sync.common.private_files import has_trusted_owner
from configdb_sync.errors import SettingsError
from configdb_sync.http.urls import get_host
from configdb_sync.settings import parsers

SERVICE_TYPE = "config"
"""ConfigDB's type in Keystone's service catalog."""

MASTER_DOMAIN = "fuel"
"""The name of the domain that holds a Fuel master's users and projects. Its ID is random."""

_NON_AUTH_OPTIONS = frozenset(
    {
        "cloud",
        "auth_type",
        "region_name",
        "interface",
        "endpoint_type",
        "cacert",
        "insecure",
        "client_config_file",
    }
)


@dataclass(frozen=True)
class Domain:
    """A reference to a Keystone domain. ``attribute`` says what ``value`` is: its ``id`` or its ``name``."""

    attribute: str
    value: str

    def __str__(self) -> str:
        return f"domain {self.value!r}" if self.attribute == "name" else f"the domain with ID {self.value!r}"


_DEFAULT_DOMAIN = Domain("id", "default")


@dataclass(frozen=True)
class Cloud:
    """How to log in. ``auth`` holds what the auth type takes (``auth_url``, ``username``, ``password``, ...): never
    shown."""

    auth_type: str
    auth: Mapping[str, str] = field(repr=False)
    region: str | None = None
    interface: str = "public"
    ca_file: Path | None = None
    insecure: bool = False

    @property
    def user_domain(self) -> Domain:
        """The user's domain. A login that names only one domain uses it for both user and project."""
        return self.find_domain("user", "default", "project") or _DEFAULT_DOMAIN

    @property
    def project_domain(self) -> Domain:
        """The project's domain; see ``user_domain``."""
        return self.find_domain("project", "default", "user") or _DEFAULT_DOMAIN

    def find_domain(self, *prefixes: str) -> Domain | None:
        """Return the first domain that is set as ``<prefix>_domain_id`` or ``<prefix>_domain_name``, or None."""
        for prefix in prefixes:
            for attribute in ("id", "name"):
                if value := self.auth.get(f"{prefix}_domain_{attribute}"):
                    return Domain(attribute, value)
        return None

    def build_auth_options(self) -> dict[str, str]:
        """Return the options for keystoneauth's plugin, with the domains that v3 requires. They include secrets."""
        options = {name: value for name, value in self.auth.items() if "_domain_" not in name}
        if self.auth_type in {"password", "token"} and self.find_domain("user", "project") is None:
            # These plugins can fall back to v2.0, but only if the domain is given as a default.
            return options | {f"default_domain_{self.user_domain.attribute}": self.user_domain.value}
        if "username" in options:
            options[f"user_domain_{self.user_domain.attribute}"] = self.user_domain.value
        if "project_name" in options:
            options[f"project_domain_{self.project_domain.attribute}"] = self.project_domain.value
        return options


def get_master_defaults(environ: Mapping[str, str], master_hosts: Collection[str]) -> dict[str, str]:
    """Return the ``OS_*`` variables to add to a login so that it works on a Fuel master (U5, F6).

    The result is empty if the login names a domain, or if its Keystone is not on one of ``master_hosts``.
    """
    try:
        cloud = read(environ)
    except SettingsError:
        # Many commands never log in. Those that do report the error then.
        return {}
    if cloud.find_domain("user", "project", "default") or get_host(cloud.auth["auth_url"]) not in master_hosts:
        return {}
    return {"OS_DEFAULT_DOMAIN_NAME": MASTER_DOMAIN}


def read(environ: Mapping[str, str]) -> Cloud:
    """Return the cloud that the environment's variables name; a variable goes before the file.

    ``OS_CLOUD`` picks one of ``clouds.yaml`` (``OS_CLIENT_CONFIG_FILE``, the working directory, ``~/.config/openstack``,
    ``/etc/openstack``; ``secure.yaml`` beside it is laid over it). Raises ``SettingsError``.
    """
    named = environ.get("OS_CLOUD")
    entry = _load_cloud_entry(named, environ) if named else {}
    given = {name[3:].lower(): value for name, value in environ.items() if name.startswith("OS_") and value != ""}
    auth = dict(entry.get("auth", {}))
    auth |= {name: value for name, value in given.items() if name not in _NON_AUTH_OPTIONS}
    if "tenant_name" in auth:
        auth.setdefault("project_name", auth.pop("tenant_name"))

    def one(*names: str) -> str | None:
        return next((place[name] for place in (given, entry) for name in names if place.get(name)), None)

    if "auth_url" not in auth:
        raise SettingsError("Keystone's address isn't known", hint="set OS_AUTH_URL, or OS_CLOUD and a clouds.yaml")
    ca_file = one("cacert")
    return Cloud(
        auth_type=one("auth_type") or "password",
        auth=auth,
        region=one("region_name"),
        interface=(one("interface", "endpoint_type") or "public").removesuffix("URL"),
        ca_file=Path(ca_file) if ca_file else None,
        insecure=given.get("insecure", "").lower() in {"1", "true", "yes"} or entry.get("verify") is False,
    )


def _load_cloud_entry(name: str, environ: Mapping[str, str]) -> dict[str, Any]:
    path = _find_clouds_file(environ)
    clouds = _load_clouds(path)
    if name not in clouds:
        raise SettingsError(f"{path} has no cloud {name!r}", hint=f"it has {', '.join(clouds) or 'none'}: set OS_CLOUD")
    entry = _require_mapping(clouds[name], f"cloud {name} of {path}")
    secure_file = path.with_name("secure.yaml")
    if secure_file.is_file():
        secure = _require_mapping(_load_clouds(secure_file).get(name, {}), f"cloud {name} of {secure_file}")
        auth = {
            **_require_mapping(entry.get("auth", {}), f"auth of cloud {name}"),
            **_require_mapping(secure.get("auth", {}), f"auth of cloud {name}"),
        }
        entry = {**entry, **secure, "auth": auth}
    return _validate_entry(f"{path}, cloud {name}", entry)


def _validate_entry(place: str, entry: Mapping[str, Any]) -> dict[str, Any]:
    """Return what is used of a cloud, each value by the rule of all settings; what is empty is left out."""
    auth = _require_mapping(entry.get("auth", {}), f"auth of {place}")
    texts = {
        name: parsers.parse_optional_setting(place, entry, name, parsers.get_login_parser(name))
        for name in ("auth_type", "region_name", "interface", "endpoint_type", "cacert")
    }
    logins = {
        str(name): parsers.parse_optional_setting(
            place, {f"auth.{name}": value}, f"auth.{name}", parsers.get_login_parser(str(name))
        )
        for name, value in auth.items()
    }
    return {
        **texts,
        "auth": {name: value for name, value in logins.items() if value is not None},
        "verify": parsers.parse_optional_setting(place, entry, "verify", parsers.parse_bool),
    }


def _find_clouds_file(environ: Mapping[str, str]) -> Path:
    named = environ.get("OS_CLIENT_CONFIG_FILE")
    if named and not Path(named).is_file():
        raise SettingsError(f"OS_CLIENT_CONFIG_FILE names {named}, which is no file", hint="name a clouds.yaml")
    home = environ.get("XDG_CONFIG_HOME") or (f"{environ['HOME']}/.config" if environ.get("HOME") else None)
    places = [
        *([Path(named)] if named else []),
        Path("clouds.yaml"),
        *([Path(home) / "openstack/clouds.yaml"] if home else []),
        Path("/etc/openstack/clouds.yaml"),
    ]
    found = next((place for place in places if place.is_file()), None)
    if found is None:
        raise SettingsError("OS_CLOUD is set, but there is no clouds.yaml", hint="name it with OS_CLIENT_CONFIG_FILE")
    if not has_trusted_owner(found.stat()):
        # The working directory may belong to anybody. Whoever writes this file decides which Keystone gets the password.
        raise SettingsError(f"{found} belongs to another user", hint="name another with OS_CLIENT_CONFIG_FILE")
    return found


def _load_clouds(path: Path) -> dict[str, Any]:
    try:
        content = yaml.safe_load(path.read_bytes())
    except (OSError, yaml.YAMLError, UnicodeDecodeError) as error:
        raise SettingsError(
            f"{path} can't be read: {type(error).__name__}", hint="is it the clouds.yaml that openstackclient reads?"
        ) from None
    return _require_mapping(_require_mapping(content, str(path)).get("clouds", {}), f"clouds of {path}")


def _require_mapping(value: Any, what: str) -> dict[str, Any]:
    if not isinstance(value, dict):
        raise SettingsError(f"{what} is no mapping", hint="write `name: value` lines")
    return value
