"""Parsers for setting values. Every source of settings uses the same rules.

Surrounding whitespace is stripped, and a value that is then empty counts as unset. Secrets are never altered, so
surrounding whitespace in them is an error. Line breaks, other unprintable characters and values of the wrong type are
rejected instead of converted. Each parser raises a ``ValueError`` that describes the values it accepts.
"""

import re
import unicodedata
from collections.abc import Callable, Mapping
from contextlib import suppress
from ipaddress import IPv6Address
from pathlib import Path
from typing import Any

from configdb_sync.basics.common.names import MAX_TENANT_ID_LENGTH
from configdb_sync.basics.common.secret_patterns import is_secret_name
from configdb_sync.basics.common.times import match_duration
from configdb_sync.basics.common.urls import split_base_url
from configdb_sync.errors import SettingsError

Levels = tuple[tuple[str, str], ...]
"""``(level name, template)`` pairs, outermost first."""

DEFAULT_LEVELS: Levels = (("nodes", "%{uid}"),)

DEFAULT_PARALLEL = 8
"""The default number of nodes to process concurrently.

Writing two files to a node involves about 0.6 seconds of waiting. During this time, the master can process about seven
other large nodes.
"""

_URL_HINT = "use a URL like https://10.20.0.2:8083"
_LIST_HINT = "use a list of names"
_STRING_HINT = "use a string; quote values that look like a number, a date or a boolean"
_LEVELS_HINT = "list the levels outermost first, like cluster=%{deployment_id},nodes=%{uid}"
_NUMBER = re.compile(r"[0-9]{1,15}(\.[0-9]{0,15})?|\.[0-9]{1,15}")
_HOST = re.compile(r"[A-Za-z0-9]([A-Za-z0-9._-]{0,252}[A-Za-z0-9])?")
# A URL may contain a password in its user info or its query.
_URL_SETTING = re.compile(r"configdb|nailgun|.*_url", re.IGNORECASE)

CLUSTERS_DIRECTORY = "/etc/fuel/cluster"
"""Fuel keeps one directory per environment here, on the nodes and on the master."""
ENV_PLACEHOLDER = "<env>"
"""The placeholder for the environment ID in the ``writable`` setting."""
ROLE_PLACEHOLDER = "<role>"
"""The placeholder in the ``writable`` setting for the name of a file that ``/etc/astute.yaml`` links to."""


def parse_setting[T](origin: str, name: str, value: Any, parser: Callable[[Any], T]) -> T:
    """Parse a setting. If it is invalid, raise a ``SettingsError`` with its origin, name and accepted values."""
    try:
        return parser(value)
    except ValueError as error:
        raise SettingsError(
            f"{origin}: invalid value for {name!r}: {_format_for_error(name, value)}", hint=str(error)
        ) from None


def parse_optional_setting[T](
    origin: str, values: Mapping[str, Any], name: str, parser: Callable[[Any], T]
) -> T | None:
    """Parse ``values[name]`` with ``parse_setting``, or return None if the value is missing or empty."""
    value = values.get(name)
    return None if is_empty(value) else parse_setting(origin, name, value, parser)


def is_empty(value: Any) -> bool:
    """Return whether a value is None or a blank string, and is therefore treated as unset."""
    return value is None or (isinstance(value, str) and not value.strip())


def parse_string(value: Any) -> str:
    """Parse a non-empty, printable string, and strip surrounding whitespace."""
    if not isinstance(value, str):
        raise ValueError(_STRING_HINT)
    text = value.strip()
    if not text:
        raise ValueError("use a non-empty string")
    if not text.isprintable():
        raise ValueError("use a single line of printable characters")
    return text


def parse_secret(value: Any) -> str:
    """Validate a secret and return it unchanged."""
    if not isinstance(value, str) or not value:
        raise ValueError(_STRING_HINT)
    if value != value.strip():
        raise ValueError("remove the leading or trailing whitespace")
    if any(unicodedata.category(char) in {"Cc", "Cs", "Zl", "Zp"} for char in value):
        raise ValueError("use a single line without control characters")
    return value


def parse_path(value: Any) -> Path:
    """Parse the path of a file or directory."""
    return Path(parse_string(value))


def parse_url(value: Any) -> str:
    """Parse an HTTP or HTTPS URL, and strip trailing slashes."""
    url = parse_string(value)
    if "@" in url:
        raise ValueError(f"{_URL_HINT}, without credentials, which have separate settings")
    if split_base_url(url) is None or not url.isascii() or set(url) & set(' "<>\\^`{|}'):
        raise ValueError(f"{_URL_HINT}, without a query or fragment" if set(url) & set("?#") else _URL_HINT)
    return url.rstrip("/")


def parse_configdb(value: Any) -> str:
    """Parse ``embedded``, ``catalog`` or the URL of a ConfigDB."""
    endpoint = parse_string(value)
    if "://" not in endpoint and endpoint not in {"embedded", "catalog"}:
        raise ValueError("use 'embedded', 'catalog', or a URL like https://10.20.0.2:8082")
    return endpoint if "://" not in endpoint else parse_url(endpoint)


def parse_host(value: Any) -> str:
    """Parse a host name or IP address for use in a URL. An IPv6 address is returned in brackets."""
    host = parse_string(value)
    if ":" in host and "%" not in host:
        with suppress(ValueError):
            IPv6Address(host)
            return f"[{host}]"
    if not _HOST.fullmatch(host):
        raise ValueError("use a host name or an IP address")
    return host


def parse_bool(value: Any) -> bool:
    """Parse a boolean. Strings may be true, false, yes, no, 1 or 0."""
    if isinstance(value, bool):
        return value
    booleans_by_word = {"1": True, "true": True, "yes": True, "0": False, "false": False, "no": False}
    if isinstance(value, str) and value.strip().lower() in booleans_by_word:
        return booleans_by_word[value.strip().lower()]
    raise ValueError("use true or false")


def create_int_parser(minimum: int, maximum: int) -> Callable[[Any], int]:
    """Return a parser for integers from ``minimum`` to ``maximum``."""

    def parse(value: Any) -> int:
        number = value.strip() if isinstance(value, str) else value
        if isinstance(number, str) and number.isascii() and number.isdigit() and len(number) < 19:
            number = int(number)
        if type(number) is not int or not minimum <= number <= maximum:
            raise ValueError(f"use an integer from {minimum} to {maximum}")
        return number

    return parse


def create_float_parser(minimum: float, maximum: float) -> Callable[[Any], float]:
    """Return a parser for numbers from ``minimum`` to ``maximum``."""

    def parse(value: Any) -> float:
        number: Any = value.strip() if isinstance(value, str) else value
        if isinstance(number, str) and _NUMBER.fullmatch(number):
            number = float(number)
        if type(number) not in {int, float} or not minimum <= number <= maximum:
            raise ValueError(f"use a number from {minimum:g} to {maximum:g}")
        return float(number)

    return parse


def create_seconds_parser(minimum: float, maximum: float) -> Callable[[Any], float]:
    """Return a parser for a number of seconds from ``minimum`` to ``maximum``, or a duration such as ``5m``."""
    parse_number = create_float_parser(minimum, maximum)

    def parse(value: Any) -> float:
        duration = match_duration(value) if isinstance(value, str) else None
        try:
            return parse_number(value if duration is None else duration.total_seconds())
        except ValueError as error:
            raise ValueError(f"{error} seconds, or a duration in that range, such as 90s or 5m") from None

    return parse


def parse_tenant_id(value: Any) -> str:
    """Parse a tenant ID."""
    tenant_id = parse_string(value)
    if len(tenant_id) > MAX_TENANT_ID_LENGTH or "/" in tenant_id:
        raise ValueError(f"use 1 to {MAX_TENANT_ID_LENGTH} characters without a slash")
    return tenant_id


def parse_level_templates(value: Any) -> Levels:
    """Parse the ``levels`` setting, which defines ConfigDB's hierarchy levels.

    The value is either a string such as ``cluster=%{deployment_id},nodes=%{uid}``, or a mapping of level names to
    templates.
    """
    pairs: list[tuple[Any, Any]] = []
    if isinstance(value, str):
        split_assignments = [assignment.partition("=") for assignment in value.split(",")]
        pairs = [(name, template) for name, _, template in split_assignments]
    elif isinstance(value, Mapping):
        pairs = list(value.items())
    try:
        levels = tuple((parse_string(name), parse_string(template)) for name, template in pairs)
    except ValueError:
        raise ValueError(_LEVELS_HINT) from None
    names = [name for name, _ in levels]
    if not levels or len(set(names)) < len(names) or any(set(name) & set(",=/") for name in names):
        raise ValueError(_LEVELS_HINT)
    return levels


def parse_name_list(value: Any) -> tuple[str, ...]:
    """Parse names from a list or a comma-separated string."""
    names = value.split(",") if isinstance(value, str) else value
    if not isinstance(names, (list, tuple)):
        raise ValueError(_LIST_HINT)
    try:
        return tuple(map(parse_string, names))
    except ValueError as error:
        raise ValueError(f"{_LIST_HINT}; for each name, {error}") from None


def create_choices_parser(choices: tuple[str, ...]) -> Callable[[Any], tuple[str, ...]]:
    """Return a parser for a list of names from ``choices``. The input ``none`` produces an empty list."""

    def parse(value: Any) -> tuple[str, ...]:
        with suppress(ValueError):
            names = parse_name_list(value)
            if names == ("none",):
                return ()
            if names and set(names) <= set(choices):
                return names
        raise ValueError(f"use one or more of {', '.join(map(repr, choices))}, or 'none' by itself")

    return parse


def parse_writable_paths(value: Any) -> tuple[str, ...]:
    """Parse the list of paths that a sync is allowed to write to on a node, and strip trailing slashes.

    ``/etc/fuel/cluster`` has a subdirectory for each environment. To protect the files of other environments, a path in
    that directory must start with ``/etc/fuel/cluster/<env>``, including the literal placeholder ``<env>``.
    """
    paths = tuple(path.rstrip("/") for path in parse_name_list(value))
    if not paths:
        raise ValueError("use at least one absolute path")
    for path in paths:
        _check_writable_path(path)
    return paths


def _check_writable_path(path: str) -> None:
    segments = path.split("/")[1:]
    if not path.startswith("/") or set(segments) & {"", ".", ".."}:
        raise ValueError(f"{path[:60]!r} must be an absolute path without '.' or '..' segments or extra slashes")
    *directories, file_name = segments
    if directories:
        file_name = file_name.replace(ROLE_PLACEHOLDER, "", 1)
    if any(segment != ENV_PLACEHOLDER and set(segment) & set("<>") for segment in (*directories, file_name)):
        raise ValueError(
            f"{path[:60]!r} has an invalid placeholder; use {ENV_PLACEHOLDER}, or {ROLE_PLACEHOLDER} in a file name"
        )
    environment_directory = f"{CLUSTERS_DIRECTORY}/{ENV_PLACEHOLDER}"
    is_inside_clusters = f"{path}/".startswith(f"{CLUSTERS_DIRECTORY}/")
    is_inside_environment = f"{path}/".startswith(f"{environment_directory}/")
    if (is_inside_clusters and not is_inside_environment) or CLUSTERS_DIRECTORY.startswith(f"{path}/"):
        raise ValueError(
            f"{path!r} contains files of other environments; use {environment_directory}, or paths outside /etc/fuel"
        )


def get_login_parser(name: str) -> Callable[[Any], str]:
    """Return the parser for a keystoneauth option. ``name`` is in lower case, without ``OS_``."""
    if name in {"password", "passcode", "token", "application_credential_secret"}:
        return parse_secret
    if name == "auth_url":
        return _parse_auth_url
    if name == "insecure":
        return lambda value: "true" if parse_bool(value) else "false"
    return parse_string


def _parse_auth_url(value: Any) -> str:
    """Validate a Keystone URL. Unlike ``parse_url``, keep its trailing slashes."""
    parse_url(value)
    return parse_string(value)


def _format_for_error(name: str, value: Any) -> str:
    """Format a value for an error message, hiding it if it may contain a secret."""
    may_have_credentials = _URL_SETTING.fullmatch(name.rpartition(".")[2]) and (
        not isinstance(value, str) or set(value) & set("@?#")
    )
    is_secret = is_secret_name(name) or may_have_credentials or name.endswith("database")
    # YAML appends an accidentally indented line, such as ``password:text``, to the value on the previous line.
    has_other_line = isinstance(value, str) and re.search(r"\s\S+[:=]\S", value) is not None
    if is_secret or has_other_line or not isinstance(value, (str, int, float)):
        return f"<{type(value).__name__}, not shown>"
    text = repr(value)
    return text if len(text) <= 60 else f"{text[:57]}..."


def format_setting(value: Any) -> str:
    """Format a setting's value the way it is written on the command line."""
    if isinstance(value, tuple):
        return ",".join("=".join(element) if isinstance(element, tuple) else str(element) for element in value)
    return str(value)
