"""Read the plugin's settings on a Fuel master and convert them to settings layers.

Fuel writes each environment's settings to a YAML file on the master. In that file, the plugin's attributes are stored
as plain values under the plugin's name. The ``metadata`` entry is copied verbatim, and contains Nailgun's internal keys
and the plugin's constants.
"""

import dataclasses
import logging
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from configdb_sync.basics.common.paths import is_file
from configdb_sync.basics.common.urls import get_host
from configdb_sync.basics.common.yaml_input import InvalidYamlError, decode_yaml, load_yaml
from configdb_sync.basics.settings import parsers
from configdb_sync.basics.settings.loader import PARSERS, Settings, SettingsLayer
from configdb_sync.basics.settings.parsers import (
    is_empty,
    parse_bool,
    parse_optional_setting,
    parse_setting,
    parse_string,
)
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.keystone.clouds import FUEL_CLIENT_FILE, get_master_defaults

PLUGIN_NAME = "configdb-sync"
"""The plugin's name, which is also the key of its settings."""

_MASTER_CONFIG = "etc/fuel/astute.yaml"
_PLUGINS_DIRECTORY = "var/www/nailgun/plugins"
_ENVIRONMENT_KEYS = (PLUGIN_NAME, "master_ip", "plugins")

_NO_LOGIN_ORIGIN = "not used: no credentials"
_MASTER_ORIGIN = "default on a Fuel master"
_KEYSTONE_PORT, _NAILGUN_PORT = 5000, 8443
_LOG = logging.getLogger(__name__)


@dataclass(frozen=True)
class PluginSection:
    """The plugin's attributes and metadata as read from ``origin``. The attributes include a password."""

    origin: str
    attributes: Mapping[str, Any] = field(repr=False)
    metadata: Mapping[str, Any] = field(repr=False)


@dataclass(frozen=True)
class Master:
    """Reads the configuration files of a Fuel master.

    ``root`` is the root of the file system. On a machine that is not a Fuel master, the files do not exist.
    """

    root: Path = Path("/")

    def find_environment_file(self, env: int) -> Path | None:
        """Return the path of an environment's settings file on the master, or None if it does not exist.

        Fuel 9 uses ``astute.yaml``. Fuel 10 and later use ``cluster.yaml``, which has two possible locations.
        """
        candidates = (
            f"etc/fuel/cluster/{env}/cluster.yaml",
            f"var/lib/fuel/configs/{env}/cluster.yaml",
            f"etc/fuel/cluster/{env}/astute.yaml",
        )
        return next((self.root / candidate for candidate in candidates if is_file(self.root / candidate)), None)

    def read_environment(self, env: int) -> tuple[PluginSection | None, str | None]:
        """Return the plugin's settings and the master's address from an environment's settings file.

        The settings are None if the plugin is disabled. Both values are None if the file does not exist.

        Raises ``SettingsError`` if the file cannot be read.
        """
        path = self.find_environment_file(env)
        if path is None:
            return None, None
        deployment_data = _read_yaml_keys(path, _ENVIRONMENT_KEYS)
        master_ip = parse_optional_setting(str(path), deployment_data, "master_ip", parse_string)
        section = _get_mapping(path, deployment_data, PLUGIN_NAME)
        if not _is_plugin_enabled(path, deployment_data):
            return None, master_ip
        metadata = _get_mapping(path, section, "metadata")
        return PluginSection(f"{path} ({PLUGIN_NAME})", section, metadata), master_ip

    def list_node_ids(self, env: int) -> frozenset[str] | None:
        """Return the IDs of an environment's nodes as of its latest deployment, or None if they are unknown.

        Raises ``SettingsError`` if the environment's file cannot be read.
        """
        path = self.find_environment_file(env)
        if path is None or "nodes" not in (data := _read_yaml_keys(path, ("nodes",))):
            return None
        # A node has one row for each of its roles.
        return frozenset(str(row["uid"]) for row in _get_list_of_mappings(path, data, "nodes") if "uid" in row)

    def find_hosts(self, nailgun_url: str | None) -> frozenset[str]:
        """Return the master's host names and addresses, from ``nailgun_url`` and the master's configuration file."""
        hosts = [get_host(nailgun_url or "")]
        with suppress(SettingsError):
            if admin_ip := self.read_admin_address():
                config = _read_yaml_keys(self.root / _MASTER_CONFIG, ("HOSTNAME", "DNS_DOMAIN"))
                hostname = config.get("HOSTNAME", "")
                hosts += [admin_ip, hostname, f"{hostname}.{config.get('DNS_DOMAIN')}", "localhost", "127.0.0.1", "::1"]
        return frozenset(str(host).lower() for host in hosts if host)

    def read_admin_address(self) -> str | None:
        """Return the master's address on the admin network, or None if it is unavailable.

        The address is available only to root on a Fuel master.
        """
        path = self.root / _MASTER_CONFIG
        try:
            network = _get_mapping(path, _read_yaml_keys(path, ("ADMIN_NETWORK",)), "ADMIN_NETWORK")
            return parse_optional_setting(str(path), network, "ipaddress", parsers.parse_host)
        except SettingsError:
            return None

    def read_client_credentials(self) -> dict[str, str]:
        """Return the credentials from root's ``fuel`` client configuration as ``OS_*`` variables.

        The result is empty if the credentials are missing or invalid.
        """
        path = self.root / FUEL_CLIENT_FILE.removeprefix("~")
        try:
            config = _read_yaml_keys(path, ("OS_USERNAME", "OS_PASSWORD", "OS_TENANT_NAME"))
            return {
                "OS_USERNAME": parse_string(config.get("OS_USERNAME")),
                "OS_PASSWORD": parsers.parse_secret(config.get("OS_PASSWORD")),
                "OS_PROJECT_NAME": parse_string(config.get("OS_TENANT_NAME", "admin")),
            }
        except SettingsError, ValueError:
            return {}

    def list_release_modules(self) -> dict[str, Path]:
        """Return a mapping from each installed release, such as ``mitaka-9.0``, to its Puppet modules directory."""
        return {path.parent.name: path for path in (self.root / "etc/puppet").glob("*[0-9]*/modules")}

    def read_release_version(self, env: int) -> str | None:
        """Return the version of an environment's release, or None if it is unknown. Raises ``SettingsError``."""
        path = self.find_environment_file(env)
        if path is None:
            return None
        deployment_data = _read_yaml_keys(path, ("openstack_version",))
        return parse_optional_setting(str(path), deployment_data, "openstack_version", parse_string)

    def list_plugin_scripts(self) -> dict[str, Path]:
        """Return the ``deployment_scripts`` directory of each plugin that is installed on the master.

        The result maps a plugin's path on the nodes, ``/etc/fuel/plugins/<plugin>``, to its scripts on the master.
        """
        paths = (self.root / _PLUGINS_DIRECTORY).glob("*/deployment_scripts")
        return {f"/etc/fuel/plugins/{path.parent.name}": path for path in paths}

    def find_plugin_directory(self, package_dir: Path) -> Path | None:
        """Return the installed plugin's directory, or None if the plugin is not installed.

        Several versions of the plugin may be installed. If the Python package at ``package_dir`` is part of an
        installed version, that version is used. Otherwise, the newest version is used.
        """
        plugins_dir = self.root / _PLUGINS_DIRECTORY
        if package_dir.parent.parent == plugins_dir:
            return package_dir.parent
        return max(plugins_dir.glob(f"{PLUGIN_NAME}-*"), key=_parse_version, default=None)

    def read_defaults(self, directory: Path) -> PluginSection:
        """Return the defaults in a plugin directory's ``environment_config.yaml``. Raises ``SettingsError``."""
        path = directory / "environment_config.yaml"
        attributes = _get_mapping(path, _read_yaml_keys(path, ("attributes",)), "attributes")
        if not attributes:
            raise SettingsError(f"{path} has no 'attributes' section", hint="reinstall the plugin")
        values = {name: _get_mapping(path, attributes, name).get("value") for name in attributes if name != "metadata"}
        return PluginSection(str(path), values, _get_mapping(path, attributes, "metadata"))


def _is_plugin_enabled(path: Path, data: Mapping[str, Any]) -> bool:
    """Return whether an environment's deployment data has the plugin enabled.

    Nailgun lists the enabled plugins in ``plugins``. The ``metadata.enabled`` flag is unreliable, because
    ``environment_config.yaml`` can overwrite it, so the flag is used only for hand-edited data without that list.
    """
    if data.get(PLUGIN_NAME) is None:
        return False
    if "plugins" in data:
        return any(plugin.get("name") == PLUGIN_NAME for plugin in _get_list_of_mappings(path, data, "plugins"))
    metadata = _get_mapping(path, data[PLUGIN_NAME], "metadata")
    return parse_optional_setting(str(path), metadata, "enabled", parse_bool) is not False


def _get_list_of_mappings(path: Path, data: Mapping[str, Any], key: str) -> list[Mapping[str, Any]]:
    """Return ``data[key]``. If it is not a list of mappings, raise a ``SettingsError`` that mentions ``path``."""
    rows = data[key]
    if not isinstance(rows, list) or not all(isinstance(row, dict) for row in rows):
        raise SettingsError(
            f"{path}: '{key}' is not a list of mappings", hint="redeploy the environment so that Fuel rewrites the file"
        )
    return rows


def _read_yaml_keys(path: Path, keys: tuple[str, ...]) -> Mapping[str, Any]:
    """Parse a YAML file and return a mapping that includes the given top-level keys, if present."""
    try:
        content = decode_yaml(path.read_bytes())
        # The file describes every node, so try to parse only the few blocks that are needed.
        with suppress(InvalidYamlError):
            blocks = "".join(_extract_top_level_blocks(re.sub(r"\r\n?", "\n", content), keys))
            return _as_mapping_or_empty(load_yaml(blocks, unique_keys=False))
        return _as_mapping_or_empty(load_yaml(content, unique_keys=False))
    except OSError as error:
        raise SettingsError(f"{path} cannot be read: {error.strerror}", hint="run as root") from None
    except InvalidYamlError as error:
        raise SettingsError(
            f"{path} has invalid YAML at {error}", hint="redeploy the environment so that Fuel rewrites the file"
        ) from None


def _get_mapping(path: Path, parent: Mapping[str, Any], key: str) -> Mapping[str, Any]:
    """Return the mapping stored under ``key``, or an empty one if the key is missing."""
    mapping = parent.get(key)
    if mapping is not None and not isinstance(mapping, dict):
        raise SettingsError(
            f"{path}: '{key}' is not a mapping", hint=f"write indented `name: value` lines below '{key}'"
        )
    return mapping or {}


def _extract_top_level_blocks(text: str, keys: tuple[str, ...]) -> list[str]:
    """Return the YAML text of the given top-level keys, each with its nested lines, without parsing the rest."""
    return [
        match[0]
        for name in keys
        for match in re.finditer(
            rf"^['\"]?{re.escape(name)}['\"]?:.*\n?(?:(?:[ \t#-].*)?\n|[ \t#-].*\Z)*", text, flags=re.MULTILINE
        )
    ]


def _as_mapping_or_empty(value: Any) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}


def _parse_version(directory: Path) -> list[int]:
    """Return the numbers in a plugin directory's name, such as ``[0, 10]`` for ``configdb-sync-0.10``."""
    return [int(number) for number in re.findall(r"\d+", directory.name)]


_FAILURE_POLICY_ATTRIBUTES = {
    "stop_deploying": "deploying",
    "stop_ready": "ready",
    "stop_configdb": "configdb",
    "stop_post": "post",
}
_LOGIN_VARIABLES = {
    "auth_url": "OS_AUTH_URL",
    "username": "OS_USERNAME",
    "password": "OS_PASSWORD",
    "project": "OS_PROJECT_NAME",
    "domain": "OS_DEFAULT_DOMAIN_NAME",
    "region": "OS_REGION_NAME",
    "ca_file": "OS_CACERT",
}
_SETTING_ATTRIBUTES = ("tenant", "parallel", "unsafe_share")
"""The plugin attributes that map directly to a setting with the same name and format."""
_OPTIONAL_ATTRIBUTE_PARSERS = {
    **{name: PARSERS[name] for name in _SETTING_ATTRIBUTES},
    **{name: parsers.get_login_parser(name) for name in _LOGIN_VARIABLES},
}


def select_attributes(section: PluginSection) -> tuple[dict[str, Any], list[SettingsError]]:
    """Filter out unused and invalid plugin attributes, and return an (attributes, errors) pair.

    An attribute is unused if another attribute makes it irrelevant. For example, ``ca_file`` is unused if
    ``verify_tls`` is false.

    Each invalid optional attribute produces one error. Invalid values can occur because the Fuel UI saves hidden form
    fields without validating them.
    """
    unused_names = set()
    if section.attributes.get("configdb") == "embedded":
        unused_names = {*_LOGIN_VARIABLES, "verify_tls"}
    elif section.attributes.get("verify_tls") is False:
        unused_names = {"ca_file"}
    attributes = {name: value for name, value in section.attributes.items() if name not in unused_names}
    errors = []
    for name, parser in _OPTIONAL_ATTRIBUTE_PARSERS.items():
        try:
            parse_optional_setting(section.origin, attributes, name, parser)
        except SettingsError as error:
            errors.append(error)
            del attributes[name]
    return attributes, errors


def build_layer(
    origin: str, attributes: Mapping[str, Any], metadata: Mapping[str, Any], master_ip: Any
) -> SettingsLayer:
    """Convert the plugin's attributes to a settings layer.

    A layer contains the settings from one source. If an attribute is empty, the value from a lower-priority layer
    applies.

    ``origin`` names the layer in errors. ``master_ip`` is the default host of Keystone and Nailgun. Raises
    ``SettingsError`` for an invalid attribute. The resulting settings are validated later, when the layers are read.
    """
    parse_optional = partial(parse_optional_setting, origin)
    verify_tls = parse_optional(attributes, "verify_tls", parsers.parse_bool)
    fields: dict[str, Any] = {
        "configdb": _parse_configdb(origin, attributes),
        "configdb_ca": parse_optional(attributes, "ca_file", parsers.parse_string),
        "failure_policy": _parse_failure_policy(origin, attributes),
        **{name: attributes.get(name) for name in _SETTING_ATTRIBUTES},
        "data_sources": _parse_metadata_list(origin, metadata, "data_sources", parsers.parse_name_list),
        "writable": _parse_metadata_list(origin, metadata, "writable", parsers.parse_writable_paths),
    }
    login = {
        variable: parse_optional(attributes, name, _OPTIONAL_ATTRIBUTE_PARSERS[name])
        for name, variable in _LOGIN_VARIABLES.items()
    }
    login["OS_INTERFACE"] = parse_optional(metadata, "interface", parsers.parse_string)
    if verify_tls is False:
        fields["configdb_insecure"] = True
        login["OS_INSECURE"] = "true"
    ports = {
        name: parse_optional(metadata, f"{name}_port", parsers.create_int_parser(1, 65535))
        for name in ("nailgun", "keystone")
    }
    if master_ip is not None:
        host = parse_setting(origin, "master_ip", master_ip, parsers.parse_host)
        fields["nailgun"] = f"https://{host}:{ports['nailgun'] or _NAILGUN_PORT}"
        login["OS_AUTH_URL"] = login["OS_AUTH_URL"] or f"http://{host}:{ports['keystone'] or _KEYSTONE_PORT}"
    return SettingsLayer(
        origin,
        {name: value for name, value in fields.items() if not is_empty(value)},
        {name: value for name, value in login.items() if value is not None},
    )


def _parse_configdb(origin: str, attributes: Mapping[str, Any]) -> str | None:
    """Return the value of the ``configdb`` setting: the choice in the Fuel UI, or the URL if that choice is ``url``."""
    choice = parse_optional_setting(origin, attributes, "configdb", parsers.parse_string)
    if choice != "url":
        return choice
    url = parse_optional_setting(origin, attributes, "configdb_url", parsers.parse_url)
    if url is None:
        raise SettingsError(
            f"{origin}: 'configdb' is set to 'url', but 'configdb_url' is empty", hint="enter ConfigDB's address"
        )
    return url


def _parse_failure_policy(origin: str, attributes: Mapping[str, Any]) -> tuple[str, ...] | None:
    """Return the kinds of failure that stop a deployment, or None if the attributes have no such checkboxes."""
    if _FAILURE_POLICY_ATTRIBUTES.keys().isdisjoint(attributes):
        return None
    failure_kinds = [
        failure_kind
        for attribute, failure_kind in _FAILURE_POLICY_ATTRIBUTES.items()
        if parse_optional_setting(origin, attributes, attribute, parsers.parse_bool)
    ]
    return tuple(failure_kinds) or ("none",)


def _parse_metadata_list(
    origin: str, metadata: Mapping[str, Any], name: str, parse: Callable[[Any], tuple[str, ...]]
) -> tuple[str, ...]:
    value = metadata.get(name)
    if value is None or value == []:
        return ()
    if not isinstance(value, list):
        raise SettingsError(f"{origin}: 'metadata.{name}' is not a list", hint=f"write `{name}: [..., ...]`")
    return parse_setting(origin, f"metadata.{name}", value, parse)


NailgunSectionFetcher = Callable[[Sequence[SettingsLayer]], "PluginSection | None"]
"""Fetches the plugin's settings from Nailgun, using the layers known so far. Returns None if they are unavailable."""


def load_plugin_layers(
    master: Master,
    package_dir: Path,
    env: int,
    *,
    staged: bool,
    fetch_from_nailgun: NailgunSectionFetcher | None = None,
) -> tuple[SettingsLayer, ...]:
    """Return the plugin's settings layers for an environment, highest priority first.

    ``staged`` is true if the caller is one of the plugin's stages in a deployment. It determines the order:

    - In a stage, Nailgun is asked only if the environment's settings file has none, because the deployment uses that
      file.
    - Otherwise, the settings from Nailgun come first, because they may be newer than the file. They are omitted if
      Nailgun is unreachable.

    The plugin's defaults always come last.

    Outside a stage, the result is empty if the plugin is disabled. Raises ``SettingsError``.
    """
    section, master_ip = master.read_environment(env)
    if section is None and not staged:
        return ()
    file_layers = [] if section is None else [_build_section_layer(section, master_ip, warn=staged)]
    plugin_dir = master.find_plugin_directory(package_dir)
    default_layers = [] if plugin_dir is None else [_build_section_layer(master.read_defaults(plugin_dir), master_ip)]
    nailgun_layers = []
    if fetch_from_nailgun is not None and not (staged and file_layers):
        fetched_section = fetch_from_nailgun([*file_layers, *default_layers])
        nailgun_layers = [] if fetched_section is None else [_build_section_layer(fetched_section, master_ip)]
    return (*nailgun_layers, *file_layers, *default_layers)


def add_client_credentials(settings: Settings, master: Master, plugin_layers: Sequence[SettingsLayer]) -> Settings:
    """Fill in missing settings with the ``fuel`` client's credentials and the master's URLs.

    No defaults are added if the settings point to Keystone or Nailgun on another machine, because the credentials must
    not be sent there.
    """
    settings = _drop_incomplete_credentials(settings, {layer.origin for layer in plugin_layers})
    address = master.read_admin_address()
    hosts = {get_host(url) for url in (settings.login.get("OS_AUTH_URL"), settings.nailgun) if url}
    if address is None or "OS_CLOUD" in settings.login or not hosts <= master.find_hosts(None):
        return settings
    client_login = master.read_client_credentials()
    if settings.has_credentials:
        # As the fuel client does, use its configured project as the default for other users too. Tokens and application
        # credentials already specify a project.
        needs_project = "OS_PASSWORD" in settings.login
        client_login = {name: value for name, value in client_login.items() if needs_project and "PROJECT" in name}
    elif not client_login:
        return settings
    if not {"OS_PROJECT_ID", "OS_TENANT_NAME"}.isdisjoint(settings.login):
        client_login.pop("OS_PROJECT_NAME", None)
    client_origins = dict.fromkeys(client_login, FUEL_CLIENT_FILE)
    return dataclasses.replace(
        settings,
        login={"OS_AUTH_URL": f"http://{address}:{_KEYSTONE_PORT}", **client_login, **settings.login},
        login_origins={"OS_AUTH_URL": _MASTER_ORIGIN, **client_origins, **settings.login_origins},
        nailgun=settings.nailgun or f"https://{address}:{_NAILGUN_PORT}",
        origins=settings.origins if settings.nailgun else {**settings.origins, "nailgun": _MASTER_ORIGIN},
    )


def _drop_incomplete_credentials(settings: Settings, plugin_origins: Collection[str]) -> Settings:
    """Discard the credentials from the Fuel UI if they are incomplete even when combined with other settings."""
    has_form_user = settings.login_origins.get("OS_USERNAME") in plugin_origins
    is_complete = "OS_PASSWORD" in settings.login if has_form_user else settings.has_credentials
    if is_complete:
        return settings
    user_variables = {_LOGIN_VARIABLES[name] for name in ("username", "password", "project", "domain")}
    origins = {
        name: origin
        for name, origin in settings.login_origins.items()
        if name not in user_variables or origin not in plugin_origins
    }
    return dataclasses.replace(settings, login={name: settings.login[name] for name in origins}, login_origins=origins)


def add_master_defaults(settings: Settings, master: Master, environ: Mapping[str, str]) -> Settings:
    """Return the settings with the defaults that are needed to authenticate to the master's Keystone.

    ``environ`` is the process environment, which is used to locate ``clouds.yaml``.
    """
    defaults = get_master_defaults({**environ, **settings.login}, master.find_hosts(settings.nailgun))
    origins = {**settings.login_origins, **dict.fromkeys(defaults, _MASTER_ORIGIN)}
    return dataclasses.replace(settings, login={**settings.login, **defaults}, login_origins=origins)


def drop_nailgun_without_credentials(settings: Settings, layers: Sequence[SettingsLayer]) -> Settings:
    """Unset the Nailgun URL if no credentials are configured.

    Nailgun on a master rejects requests without credentials. Unsetting the URL lets commands skip Nailgun and still use
    the embedded ConfigDB.

    The URL is unset only if it comes from the plugin's settings (``layers``).
    """
    is_from_plugin = settings.origins.get("nailgun") in {layer.origin for layer in layers}
    if not is_from_plugin or settings.has_credentials:
        return settings
    origins = {**settings.origins, "nailgun": _NO_LOGIN_ORIGIN}
    return dataclasses.replace(settings, nailgun=None, origins=origins)


def build_no_nailgun_error(settings: Settings) -> SettingsError:
    """Return an error that explains why Nailgun cannot be used: either its URL or the credentials are missing."""
    if settings.origins.get("nailgun") == _NO_LOGIN_ORIGIN:
        return build_no_credentials_error()
    return SettingsError("Nailgun is not configured", hint="set `nailgun` to https://<master>:8443")


def build_no_credentials_error() -> SettingsError:
    """Return the error to raise when neither the ``fuel`` client nor the settings provide credentials."""
    return SettingsError(
        "no credentials are configured for Nailgun",
        hint=f"set a Fuel user's OS_USERNAME and OS_PASSWORD in the fuel client's configuration, {FUEL_CLIENT_FILE}",
    )


def _build_section_layer(section: PluginSection, master_ip: str | None, *, warn: bool = False) -> SettingsLayer:
    attributes, errors = select_attributes(section)
    for error in errors:
        _LOG.log(logging.WARNING if warn else logging.INFO, "ignoring an invalid field in the Fuel UI: %s", error)
    return build_layer(section.origin, attributes, section.metadata, master_ip)
