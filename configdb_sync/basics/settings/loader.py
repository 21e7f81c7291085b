"""Load the settings from flags, environment variables, a file and defaults into an immutable object.

The sources are, in order of precedence:

1. Command-line flags.
2. ``CONFIGDB_SYNC_<NAME>`` environment variables.
3. The settings file (mode 0600).
4. Additional sources, such as the Fuel plugin's settings (``fuel.plugin.fuel_settings``).
5. The defaults.

The origin of each value is recorded. Keystone credentials come from the same sources, and are stored as keystoneauth's
``OS_*`` variables.
"""

import difflib
import ssl
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated, Any, get_origin, get_type_hints

import yaml

from configdb_sync.basics.common.paths import exists
from configdb_sync.basics.common.private_files import read_private_file, write_file_atomically
from configdb_sync.basics.common.redaction import is_misspelling
from configdb_sync.basics.common.yaml_input import InvalidYamlError, Position, compose_yaml, load_yaml
from configdb_sync.basics.settings import parsers
from configdb_sync.basics.settings.parsers import DEFAULT_LEVELS, DEFAULT_PARALLEL, Levels
from configdb_sync.errors import SettingsError

DEFAULT_FILE = Path("/etc/configdb-sync/settings.yaml")
ENVIRON_PREFIX = "CONFIGDB_SYNC_"
MAX_ENVIRONMENT_ID = 2**31 - 1
"""The largest integer that every supported database can store. Nailgun's IDs are no larger."""

DEFAULT_WRITABLE = (
    "/etc/hiera",
    "/etc/astute.yaml",
    f"{parsers.CLUSTERS_DIRECTORY}/{parsers.ENV_PLACEHOLDER}",
    f"/etc/{parsers.ROLE_PLACEHOLDER}.yaml",
)
"""The default for ``writable``: the paths that Fuel writes on nodes."""

FAILURE_POLICY_CHOICES = ("deploying", "ready", "configdb", "post")
"""The kinds of failure that ``failure_policy`` can make fatal to a deployment (``core.sync.stages``)."""

LOGIN_OPTIONS = frozenset(
    {
        *("auth_url", "auth_type", "username", "user_id", "password", "passcode", "token"),
        *("project_name", "project_id", "tenant_name", "user_domain_name", "user_domain_id"),
        *("project_domain_name", "project_domain_id", "default_domain_name", "default_domain_id"),
        *("application_credential_id", "application_credential_name", "application_credential_secret"),
        *("region_name", "interface", "cacert", "insecure", "cloud", "client_config_file"),
    }
)
"""The valid keys under ``login`` in the settings file: keystoneauth's variables in lower case, without ``OS_``."""
_AUTH_ENDPOINT_VARIABLES = frozenset({"OS_AUTH_URL", "OS_CLOUD"})
"""The variables that select the Keystone endpoint.

Once a settings source defines either variable, credentials from sources with lower precedence are ignored.
"""
NON_SETTING_VARIABLES = frozenset(
    {
        *("SETTINGS", "FAILPOINT", "STRICT", "PYTHON", "PYTHONS", "RUNTIME", "CONDA_CHANNEL"),
        *("CACHE", "PACKAGES", "FIXTURES", "TEST_SHELL", "NODE_RUBY", "CONTRACT_URL"),
    }
)
"""Valid ``CONFIGDB_SYNC_*`` suffixes that are not settings. They are used by the launcher, the build and the tests."""
_CREDENTIAL_VARIABLES = frozenset({"OS_USERNAME", "OS_USER_ID", "OS_CLOUD", "OS_TOKEN", "OS_APPLICATION_CREDENTIAL_ID"})

_SECTIONS = ("login", "services")
_SYNTAX_HINT = "write one `name: value` pair per line"

SERVICES = ("configdb", "tenants", "watch")
"""The valid keys under ``services`` in the settings file. Each has a mapping of that service's options."""
ENABLED_KEY = "enabled"
"""The key in a ``services`` section that enables the service on this machine. The other keys configure the service."""

PRESETS = ("api", "status-page")
"""The ``admin`` subcommands that save settings for the configdb-sync services, highest precedence first.

Each subcommand writes a file next to the settings file. For example, ``admin api`` writes ``api.yaml``.
"""


@dataclass(frozen=True)
class SettingsLayer:
    """The settings from one source. ``values`` is keyed by setting name, and ``login`` by ``OS_*`` variable."""

    origin: str
    values: Mapping[str, Any] = field(repr=False)
    login: Mapping[str, str] = field(default_factory=dict, repr=False)


@dataclass(frozen=True)
class Settings:
    """The settings of a command. Each field is annotated with its parser.

    Attributes:
        origins: The source of each setting's value, by field name.
        login: The Keystone credentials as ``OS_*`` variables, including secrets.
        login_origins: The source of each variable in ``login``.
        services: The unparsed options from the settings file's ``services`` section, by service name.
    """

    configdb: Annotated[str, parsers.parse_configdb] = "embedded"
    configdb_database: Annotated[str | None, parsers.parse_string] = field(default=None, repr=False)
    configdb_token_file: Annotated[Path | None, parsers.parse_path] = None
    configdb_ca: Annotated[Path | None, parsers.parse_path] = None
    configdb_insecure: Annotated[bool, parsers.parse_bool] = False
    database: Annotated[str | None, parsers.parse_string] = field(default=None, repr=False)
    key_file: Annotated[Path | None, parsers.parse_path] = None
    state: Annotated[str | None, parsers.parse_string] = None
    env: Annotated[int | None, parsers.create_int_parser(1, MAX_ENVIRONMENT_ID)] = None
    tenant: Annotated[str, parsers.parse_tenant_id] = "admin"
    levels: Annotated[Levels, parsers.parse_level_templates] = DEFAULT_LEVELS
    data_sources: Annotated[tuple[str, ...], parsers.parse_name_list] = ()
    writable: Annotated[tuple[str, ...], parsers.parse_writable_paths] = DEFAULT_WRITABLE
    parallel: Annotated[int, parsers.create_int_parser(1, 64)] = DEFAULT_PARALLEL
    unsafe_share: Annotated[float, parsers.create_float_parser(0, 1)] = 0.5
    wait: Annotated[float, parsers.create_seconds_parser(0, 86400)] = 240.0
    nailgun: Annotated[str | None, parsers.parse_url] = None
    nailgun_ca: Annotated[Path | None, parsers.parse_path] = None
    page_url: Annotated[str | None, parsers.parse_url] = None
    manifests: Annotated[Path | None, parsers.parse_path] = None
    mco_config: Annotated[Path, parsers.parse_path] = Path("/etc/mcollective/client.cfg")
    mco_timeout: Annotated[float, parsers.create_seconds_parser(0.1, 86400)] = 60.0
    mco_connect_limit: Annotated[float, parsers.create_seconds_parser(0.1, 3600)] = 10.0
    mco_attempts: Annotated[int, parsers.create_int_parser(1, 100)] = 3
    time_limit: Annotated[float | None, parsers.create_seconds_parser(1, 86400)] = None
    failure_policy: Annotated[tuple[str, ...], parsers.create_choices_parser(FAILURE_POLICY_CHOICES)] = (
        "deploying",
        "configdb",
    )
    keep_runs: Annotated[int, parsers.create_int_parser(1, 100000)] = 50
    origins: Mapping[str, str] = field(default_factory=dict, compare=False)
    login: Mapping[str, str] = field(default_factory=dict, repr=False)
    login_origins: Mapping[str, str] = field(default_factory=dict, compare=False)
    services: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)

    @property
    def has_credentials(self) -> bool:
        """Whether ``login`` includes a user or a token.

        A non-empty ``login`` is not sufficient, because the plugin's settings sometimes contain only a Keystone URL.
        """
        return not _CREDENTIAL_VARIABLES.isdisjoint(self.login)

    def is_from_flag(self, name: str) -> bool:
        """Return whether a setting was given for this command only, as a flag or an argument of ``Workspace``."""
        return self.origins.get(name) == _format_flag(name)

    def get_file(self, name: str) -> Path | None:
        """Return the file path in the setting ``name``, or None if the setting is unset.

        Raises ``SettingsError`` if the user configured a path that is not a file.
        """
        path: Path | None = getattr(self, name)
        if path is not None and self.origins[name] != "default":
            _validate_file(self.origins[name], name, path)
        return path

    def get_ca_file(self, name: str) -> Path | None:
        """Like ``get_file``, but also check that the file contains certificates."""
        return _validate_ca_file(self.origins[name], name, self.get_file(name))

    def validate_login(self) -> Mapping[str, str]:
        """Return the Keystone credentials. Raises ``SettingsError`` if they refer to a missing or invalid file."""
        for name in ("OS_CACERT", "OS_CLIENT_CONFIG_FILE"):
            if name in self.login:
                path, origin = Path(self.login[name]), self.login_origins.get(name, "")
                _validate_file(origin, name, path)
                if name == "OS_CACERT":
                    _validate_ca_file(origin, name, path)
        return self.login


def _validate_file(origin: str, name: str, path: Path) -> None:
    if not path.is_file():
        raise SettingsError(
            f"{origin}: {name!r} points to {path}, which is not a file",
            hint="use the path of an existing file that this user can access",
        )


def _validate_ca_file(origin: str, name: str, path: Path | None) -> Path | None:
    if path is not None:
        with SettingsError.wrap(
            OSError, f"{origin}: cannot load the {name!r} file {path}", hint="use a file of certificates in PEM format"
        ):
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(path)
    return path


PARSERS: Mapping[str, Callable[[Any], Any]] = {
    name: hint.__metadata__[0]
    for name, hint in get_type_hints(Settings, include_extras=True).items()
    if get_origin(hint) is Annotated
}
"""The parser of each setting, by name."""

_PUBLIC_VARIABLES = frozenset(name.upper() for name in PARSERS) | {"SETTINGS", "PYTHON"}
_FILE_KEYS = (*PARSERS, *_SECTIONS)
_KNOWN_VARIABLES = _PUBLIC_VARIABLES | NON_SETTING_VARIABLES


def read_settings(
    flags: Mapping[str, Any],
    environ: Mapping[str, str],
    file: Path | None = None,
    layers: Sequence[SettingsLayer] = (),
) -> Settings:
    """Merge and parse the settings from all sources.

    Args:
        flags: The command's flags by field name, with None for those that were not given. A flag whose value is an
            empty string is an error. In other sources, an empty value counts as unset.
        environ: The environment variables.
        file: The settings file. The default is ``DEFAULT_FILE``, if it exists.
        layers: Sources with lower precedence than the file, highest first.

    Raises:
        SettingsError: A value is invalid, or a ``CONFIGDB_SYNC_*`` variable is unknown.
    """
    file_layers, services = _load_file(file)
    if file in {None, DEFAULT_FILE}:
        for preset in PRESETS:
            merged = {name: {**options, **services.get(name, {})} for name, options in read_preset(preset).items()}
            services = {**services, **merged}
    all_layers = (_build_flags_layer(flags), _build_environment_layer(environ), *file_layers, *layers)
    fields: dict[str, Any] = {}
    origins: dict[str, str] = {}
    for name, parser in PARSERS.items():
        origins[name] = "default"
        for layer in all_layers:
            value = layer.values.get(name)
            if parsers.is_empty(value) or value == ():
                continue
            origins[name] = _get_origin_name(layer, name)
            fields[name] = parsers.parse_setting(origins[name], name, value, parser)
            break
    login, login_origins = _merge_login(all_layers)
    return Settings(**fields, origins=origins, login=login, login_origins=login_origins, services=services)


def read_service_sections() -> Mapping[str, Mapping[str, Any]]:
    """Return the ``services`` section of the default settings file, without the presets. Raises ``SettingsError``."""
    _, services = _load_file(None)
    return services


def read_preset(preset: str) -> Mapping[str, Mapping[str, Any]]:
    """Return the options that an ``admin`` subcommand saved for configdb-sync's systemd services.

    ``preset`` is the name of the subcommand, such as ``status-page``. The result is keyed by service name, and is empty
    if nothing was saved. Raises ``SettingsError`` if the saved file is unreadable or invalid.
    """
    path = DEFAULT_FILE.with_name(f"{preset}.yaml")
    services = _parse_services(path, _read_settings_file(path).get("services")) if exists(path) else {}
    # Presets of 0.1.5 enable the watcher, which would undo the operator's `systemctl disable`.
    return {name: options for name, options in services.items() if name != "watch"}


def write_preset(preset: str, services: Mapping[str, Mapping[str, Any]]) -> None:
    """Save the options that an ``admin`` subcommand has chosen for configdb-sync's systemd services.

    ``preset`` is the name of the subcommand, such as ``status-page``. Each subcommand has its own file, which is
    deleted if ``services`` is empty. Raises ``SettingsError`` if the file cannot be written.
    """
    path = DEFAULT_FILE.with_name(f"{preset}.yaml")
    header = f"# Written by the command 'admin {preset}'. To change an option, set it in settings.yaml.\n"
    with SettingsError.wrap(OSError, f"cannot write {path}", hint="install the plugin, and run as root"):
        if services:
            write_file_atomically(path, header + yaml.safe_dump({"services": services}))
        else:
            path.unlink(missing_ok=True)


def check_setting_names(names: Collection[str]) -> None:
    """Raise ``SettingsError``, suggesting similar names, if one of ``names`` is not a setting."""
    for name in names:
        if name not in PARSERS:
            raise SettingsError(f"unknown setting {name[:60]!r}", hint=_format_name_hint(name, PARSERS))


def _build_flags_layer(flags: Mapping[str, Any]) -> SettingsLayer:
    for name, value in flags.items():
        # An empty flag usually comes from an unset shell variable.
        if isinstance(value, str) and parsers.is_empty(value):
            flag = _format_flag(name)
            raise SettingsError(f"{flag}: the value of {name!r} is empty", hint="pass a value, or omit the flag")
    return SettingsLayer("flags", flags)


def _build_environment_layer(environ: Mapping[str, str]) -> SettingsLayer:
    for name in environ:
        suffix = name.removeprefix(ENVIRON_PREFIX)
        if name.startswith(ENVIRON_PREFIX) and suffix not in _KNOWN_VARIABLES:
            raise SettingsError(
                f"unknown environment variable {name[:80]!r}",
                hint=_format_name_hint(suffix, _PUBLIC_VARIABLES, ENVIRON_PREFIX),
            )
    login_variables = {}
    for name, value in environ.items():
        if name.startswith("OS_") and not parsers.is_empty(value):
            option = name.removeprefix("OS_").lower()
            login_variables[name] = value
            if option in LOGIN_OPTIONS:
                parser = parsers.get_login_parser(option)
                login_variables[name] = parsers.parse_setting("environment", name, value, parser)
    values = {name: environ.get(f"{ENVIRON_PREFIX}{name.upper()}") for name in PARSERS}
    return SettingsLayer("environment", values, login_variables)


def _format_name_hint(name: str, valid_names: Collection[str], prefix: str = "") -> str:
    suggestions = " or ".join(prefix + match for match in difflib.get_close_matches(name, valid_names, n=3))
    hint = f"valid names: {', '.join(prefix + valid_name for valid_name in sorted(valid_names))}"
    return f"did you mean {suggestions}? {hint}" if suggestions else hint


def _format_flag(name: str) -> str:
    return f"--{name.replace('_', '-')}"


def _get_origin_name(layer: SettingsLayer, name: str) -> str:
    """Return the name of the flag, environment variable or file that supplied a setting."""
    origins = {"flags": _format_flag(name), "environment": f"{ENVIRON_PREFIX}{name.upper()}"}
    return origins.get(layer.origin, layer.origin)


def _merge_login(layers: Sequence[SettingsLayer]) -> tuple[dict[str, str], dict[str, str]]:
    """Merge the Keystone credentials from the settings sources, and return them with the origin of each value.

    Sources are merged in order of precedence, stopping after the first source that sets the Keystone endpoint.
    """
    login: dict[str, str] = {}
    origins: dict[str, str] = {}
    for layer in layers:
        for name, value in layer.login.items():
            if name not in login:
                login[name], origins[name] = value, layer.origin
        if not _AUTH_ENDPOINT_VARIABLES.isdisjoint(login):
            break
    return login, origins


def _load_file(configured_path: Path | None) -> tuple[tuple[SettingsLayer, ...], Mapping[str, Mapping[str, Any]]]:
    """Load the settings file, and return its settings and its ``services`` section. Both are empty without a file."""
    try:
        path = configured_path or (DEFAULT_FILE if exists(DEFAULT_FILE) else None)
    except PermissionError:
        raise SettingsError(
            f"this user cannot read {DEFAULT_FILE.parent}", hint="run as root, or pass your own file with --settings"
        ) from None
    if path is None:
        return (), {}
    file_settings = _read_settings_file(path)
    services = _parse_services(path, file_settings.pop("services", None))
    login = _parse_section(path, "login", file_settings.pop("login", None), LOGIN_OPTIONS)
    login_variables = {
        f"OS_{name.upper()}": parsers.parse_setting(
            f"the settings file {path}", f"login.{name}", value, parsers.get_login_parser(name)
        )
        for name, value in login.items()
        if not parsers.is_empty(value)
    }
    return (SettingsLayer(str(path), file_settings, login_variables),), services


def _parse_section(path: Path, name: str, section: Any, valid_keys: Collection[str]) -> dict[str, Any]:
    section = {} if section is None else section
    if not isinstance(section, dict) or not all(key in valid_keys for key in section):
        raise SettingsError(
            f"the settings file {path} has an invalid {name!r} section",
            hint=f"use a mapping with any of the keys {', '.join(sorted(valid_keys))}",
        )
    return section


def _parse_services(path: Path, value: Any) -> Mapping[str, Mapping[str, Any]]:
    section = _parse_section(path, "services", value, SERVICES)
    options_by_service: dict[str, Any] = {name: {} if options is None else options for name, options in section.items()}
    for name, options in options_by_service.items():
        if not isinstance(options, dict) or not all(map(_is_scalar, options.values())):
            raise SettingsError(
                f"the settings file {path} has an invalid 'services.{name}' section",
                hint="write one `option: value` pair per line",
            )
    return options_by_service


def _is_scalar(value: Any) -> bool:
    return value is None or isinstance(value, (str, int, float, bool))


def _read_settings_file(path: Path) -> dict[str, Any]:
    try:
        content = read_private_file(
            path, "the settings file", hint="set its path with --settings or CONFIGDB_SYNC_SETTINGS"
        )
        file_settings = load_yaml(content)
    except InvalidYamlError as error:
        raise SettingsError(f"the settings file {path} has invalid YAML at {error}", hint=error.hint) from None
    if file_settings is None:
        return {}
    if not isinstance(file_settings, dict):
        raise SettingsError(f"the settings file {path} is not a mapping", hint=_SYNTAX_HINT)
    for name in file_settings:
        if name not in _FILE_KEYS:
            raise SettingsError(
                f"the settings file {path} has an unknown setting {_describe_unknown_name(name, content)}",
                hint=_format_name_hint(str(name), _FILE_KEYS),
            )
    return file_settings


def _describe_unknown_name(name: object, content: bytes) -> str:
    """Describe an unknown setting for an error message, either by name or by its position in the file.

    The name is shown only if it resembles a valid setting, because any other name may be part of a password.
    """
    if is_misspelling(name, _FILE_KEYS):
        return repr(name)
    root = compose_yaml(content)
    assert root is not None
    mark = next((key for key, _ in root.value if key.value not in _FILE_KEYS), root).start_mark
    return f"at {Position.from_mark(mark, content.decode('utf-8-sig'))}"
