"""Read Keystone credentials from ``OS_*`` variables and ``clouds.yaml``."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from configdb_sync.basics.common.paths import is_file
from configdb_sync.basics.common.private_files import has_trusted_owner
from configdb_sync.basics.common.urls import get_host
from configdb_sync.basics.common.yaml_input import InvalidYamlError, load_yaml
from configdb_sync.basics.settings import parsers
from configdb_sync.errors import SettingsError

SERVICE_TYPE = "config"
"""ConfigDB's type in Keystone's service catalog."""

MASTER_DOMAIN = "fuel"
"""The name of the domain that holds a Fuel master's users and projects. Its ID is random."""

FUEL_CLIENT_FILE = "~root/.config/fuel/fuel_client.yaml"
"""The file with the ``fuel`` client's credentials on a master. Fuel does not update it when the password changes."""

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
    """A reference to a Keystone domain. ``attribute`` is ``"id"`` or ``"name"``."""

    attribute: str
    value: str

    def __str__(self) -> str:
        return f"domain {self.value!r}" if self.attribute == "name" else f"the domain with ID {self.value!r}"


_DEFAULT_DOMAIN = Domain("id", "default")


@dataclass(frozen=True)
class Cloud:
    """Keystone credentials and connection settings. ``auth`` holds the auth plugin's options, including secrets."""

    auth_type: str
    auth: Mapping[str, str] = field(repr=False)
    region: str | None = None
    interface: str = "public"
    ca_file: Path | None = None
    insecure: bool = False

    @property
    def user_domain(self) -> Domain:
        """The user's domain. If only one domain is configured, it applies to both the user and the project."""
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
    """Return the additional ``OS_*`` variables that are needed to authenticate on a Fuel master.

    The only such variable is ``OS_DEFAULT_DOMAIN_NAME=fuel``. It is omitted if the credentials already specify a
    domain, or if the auth URL points to a host that is not in ``master_hosts``.
    """
    try:
        cloud = read(environ)
    except SettingsError:
        # Many commands do not need Keystone. The others report the error when they authenticate.
        return {}
    if cloud.find_domain("user", "project", "default") or get_host(cloud.auth["auth_url"]) not in master_hosts:
        return {}
    return {"OS_DEFAULT_DOMAIN_NAME": MASTER_DOMAIN}


def read(environ: Mapping[str, str]) -> Cloud:
    """Read Keystone credentials from ``OS_*`` variables and ``clouds.yaml``. The variables take precedence.

    ``OS_CLOUD`` selects an entry of ``clouds.yaml``, which is searched for in ``OS_CLIENT_CONFIG_FILE``, the working
    directory, ``~/.config/openstack`` and ``/etc/openstack``. A ``secure.yaml`` next to it is merged in. Raises
    ``SettingsError``.
    """
    cloud_name = environ.get("OS_CLOUD")
    cloud_config = _load_cloud_config(cloud_name, environ) if cloud_name else {}
    variables = {
        name.removeprefix("OS_").lower(): value
        for name, value in environ.items()
        if name.startswith("OS_") and value != ""
    }
    auth = dict(cloud_config.get("auth", {}))
    auth |= {name: value for name, value in variables.items() if name not in _NON_AUTH_OPTIONS}
    if "tenant_name" in auth:
        auth.setdefault("project_name", auth.pop("tenant_name"))

    def get_option(*names: str) -> str | None:
        return next((source[name] for source in (variables, cloud_config) for name in names if source.get(name)), None)

    if "auth_url" not in auth:
        raise SettingsError("the Keystone URL is not set", hint="set OS_AUTH_URL, or OS_CLOUD and a clouds.yaml")
    ca_file = get_option("cacert")
    return Cloud(
        auth_type=get_option("auth_type") or "password",
        auth=auth,
        region=get_option("region_name"),
        interface=(get_option("interface", "endpoint_type") or "public").removesuffix("URL"),
        ca_file=Path(ca_file) if ca_file else None,
        insecure=variables.get("insecure", "").lower() in {"1", "true", "yes"} or cloud_config.get("verify") is False,
    )


def _load_cloud_config(cloud_name: str, environ: Mapping[str, str]) -> dict[str, Any]:
    path = _find_clouds_file(environ)
    clouds = _load_clouds(path)
    if cloud_name not in clouds:
        raise SettingsError(
            f"{path} has no cloud {cloud_name!r}",
            hint=f"set OS_CLOUD to one of the clouds in that file: {', '.join(clouds) or 'none'}",
        )
    cloud_config = _require_mapping(clouds[cloud_name], f"cloud {cloud_name!r} in {path}")
    secure_file = path.with_name("secure.yaml")
    if is_file(secure_file):
        secure_config = _require_mapping(
            _load_clouds(secure_file).get(cloud_name, {}), f"cloud {cloud_name!r} in {secure_file}"
        )
        auth = {
            **_require_mapping(cloud_config.get("auth", {}), f"the 'auth' section of cloud {cloud_name!r}"),
            **_require_mapping(secure_config.get("auth", {}), f"the 'auth' section of cloud {cloud_name!r}"),
        }
        cloud_config = {**cloud_config, **secure_config, "auth": auth}
    return _parse_cloud_config(f"{path}, cloud {cloud_name}", cloud_config)


def _parse_cloud_config(origin: str, cloud_config: Mapping[str, Any]) -> dict[str, Any]:
    """Return the parsed options of one cloud in ``clouds.yaml``, without unused options and empty auth options."""
    auth = _require_mapping(cloud_config.get("auth", {}), f"the 'auth' section of {origin}")
    options = {
        name: parsers.parse_optional_setting(origin, cloud_config, name, parsers.get_login_parser(name))
        for name in ("auth_type", "region_name", "interface", "endpoint_type", "cacert")
    }
    auth_options = {
        str(name): parsers.parse_optional_setting(
            origin, {f"auth.{name}": value}, f"auth.{name}", parsers.get_login_parser(str(name))
        )
        for name, value in auth.items()
    }
    return {
        **options,
        "auth": {name: value for name, value in auth_options.items() if value is not None},
        "verify": parsers.parse_optional_setting(origin, cloud_config, "verify", parsers.parse_bool),
    }


def _find_clouds_file(environ: Mapping[str, str]) -> Path:
    explicit_path = environ.get("OS_CLIENT_CONFIG_FILE")
    if explicit_path and not Path(explicit_path).is_file():
        raise SettingsError(
            f"OS_CLIENT_CONFIG_FILE points to {explicit_path}, which is not a file",
            hint="set OS_CLIENT_CONFIG_FILE to the path of a clouds.yaml that this user can access",
        )
    config_home = environ.get("XDG_CONFIG_HOME") or (f"{environ['HOME']}/.config" if environ.get("HOME") else None)
    candidates = [
        *([Path(explicit_path)] if explicit_path else []),
        Path("clouds.yaml"),
        *([Path(config_home) / "openstack/clouds.yaml"] if config_home else []),
        Path("/etc/openstack/clouds.yaml"),
    ]
    path = next((candidate for candidate in candidates if is_file(candidate)), None)
    if path is None:
        raise SettingsError(
            "OS_CLOUD is set, but there is no clouds.yaml",
            hint="set OS_CLIENT_CONFIG_FILE to the path of your clouds.yaml",
        )
    if not has_trusted_owner(path.stat()):
        # The file may be in a working directory that another user controls. That user could change the auth URL to
        # capture the password.
        raise SettingsError(f"{path} belongs to another user", hint="set OS_CLIENT_CONFIG_FILE to a file that you own")
    return path


def _load_clouds(path: Path) -> dict[str, Any]:
    try:
        content = load_yaml(path.read_bytes())
    except OSError as error:
        raise SettingsError(f"{path} cannot be read: {error.strerror}", hint="make the file readable") from None
    except InvalidYamlError as error:
        raise SettingsError(f"{path} has invalid YAML at {error}", hint=error.hint) from None
    return _require_mapping(_require_mapping(content, str(path)).get("clouds", {}), f"the 'clouds' section of {path}")


def _require_mapping(value: Any, description: str) -> dict[str, Any]:
    if not isinstance(value, dict):
        raise SettingsError(f"{description} is not a mapping", hint="write `name: value` lines")
    return value
