"""Options that several commands share. Most of them are generated from the settings."""

import functools
import math
import os
import sys
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import IO, Any, NoReturn

import click

from configdb_sync.api.wiring.session import Session, open_session
from configdb_sync.api.workspace import Workspace
from configdb_sync.basics.common.private_files import write_file_atomically
from configdb_sync.basics.common.times import DURATION_EXAMPLES, match_duration
from configdb_sync.basics.common.value_input import read_value
from configdb_sync.basics.settings.loader import FAILURE_POLICY_CHOICES, MAX_ENVIRONMENT_ID, Settings
from configdb_sync.basics.settings.parsers import format_setting
from configdb_sync.cli.help import GENERAL_HEADING, TARGET_HEADING, GroupedOption, set_hint_environment
from configdb_sync.cli.output import set_log_run_id
from configdb_sync.errors import SettingsError

_FILE_IN_STATE = "a file in the state directory"
_SETTING_HELP: Mapping[str, Mapping[str, tuple[str | None, str] | tuple[str, str, str]]] = {
    "Run": {
        "tenant": ("ID", "Tenant that owns new environments."),
        "levels": ("NAME=TEMPLATE,...", "Hierarchy levels, outermost first."),
        "data_sources": ("LIST", "Data sources to add to the defaults, or -NAME to remove one. A sync remembers them."),
        "writable": ("LIST", "Files and directories on the nodes that a sync may write to."),
        "parallel": ("N", "Number of nodes to process in parallel."),
        "unsafe_share": ("SHARE", "Fraction (0 to 1) of a document's keys that a sync may remove without approval."),
        "wait": ("SECONDS", "How long to wait for another run to finish."),
        "time_limit": (
            "SECONDS",
            "Stop the run after this time.",
            "no limit; with --stage, the time that Fuel allows",
        ),
        "failure_policy": (
            "LIST",
            (
                "With --stage, stop the deployment on these kinds of failure."
                f" Give 'none', or any of {', '.join(FAILURE_POLICY_CHOICES)}."
            ),
        ),
        "keep_runs": ("N", "Number of runs to keep for each environment."),
    },
    "ConfigDB": {
        "configdb": ("embedded|URL|catalog", "Use the built-in ConfigDB, a URL, or Keystone's catalog."),
        "configdb_database": ("URL", "Database of the built-in ConfigDB.", _FILE_IN_STATE),
        "configdb_token_file": ("FILE", "File with the access token, if --configdb is a URL."),
        "configdb_ca": ("FILE", "CA certificates for ConfigDB.", "the system's CA certificates"),
        "configdb_insecure": (None, "Do not verify ConfigDB's certificate."),
    },
    "State and database": {
        "state": ("DIR", "State directory (mode 0700), which contains the databases, tokens, keys and locks."),
        "database": ("URL", "State database, which stores runs, sync records and tenants.", _FILE_IN_STATE),
        "key_file": ("FILE", "File with the keys that encrypt the databases.", "no encryption"),
    },
    "Nailgun": {
        "nailgun": ("URL", "URL of Nailgun, which lists the nodes and their status."),
        "nailgun_ca": ("FILE", "CA certificates for Nailgun.", "the Fuel master's certificate, if present"),
        "page_url": ("URL", "URL of the status page. With --stage, a link to this URL is added to the Fuel UI."),
    },
    "Puppet": {
        "manifests": (
            "DIR",
            "Puppet modules in which `deploy`, `lookup` and changes of overrides find the tasks that read a key.",
            "the Fuel master's modules",
        ),
    },
    "MCollective": {
        "mco_config": ("FILE", "MCollective's client configuration file."),
        "mco_timeout": ("SECONDS", "How long to wait for a node's reply."),
        "mco_connect_limit": ("SECONDS", "How long one attempt to connect to a broker may take."),
        "mco_attempts": ("N", "Number of attempts to connect to each broker."),
    },
}
"""The help for each setting, as ``{heading: {setting name: (metavar, help text[, displayed default])}}``.

The metavar is None for a boolean flag.
"""


@dataclass(frozen=True)
class SettingOption:
    """The command-line option of a setting."""

    name: str
    heading: str
    metavar: str | None
    text: str
    unset_text: str | None = None

    @property
    def flag(self) -> str:
        """The option's name."""
        return f"--{self.name.replace('_', '-')}"

    @property
    def default_text(self) -> str | None:
        """The default as shown in the help, or None."""
        default = getattr(Settings, self.name)
        if default is None or default == () or default is False:
            return self.unset_text
        return f"{default:g}" if isinstance(default, float) else format_setting(default).replace(",", ", ")

    def add_to[F: Callable[..., Any]](self, function: F) -> F:
        """Add this option to a command's function."""
        help_text = f"{self.text}  [default: {self.default_text}]" if self.default_text else self.text
        flag_attributes: dict[str, Any] = {"is_flag": True, "default": None} if self.metavar is None else {}
        option: Any = _grouped_option(self.heading, self.flag, metavar=self.metavar, help=help_text, **flag_attributes)
        return option(function)  # type: ignore[no-any-return]


SETTING_OPTIONS: Mapping[str, SettingOption] = {
    name: SettingOption(name, heading, *texts)
    for heading, group in _SETTING_HELP.items()
    for name, texts in group.items()
}
"""The command-line options by setting name. The ``env`` setting is handled separately by ``env_option``."""

CONNECTION_SETTINGS = (
    *("configdb", "configdb_database", "configdb_token_file", "configdb_ca", "configdb_insecure"),
    *("state", "database"),
)
NAILGUN_SETTINGS = ("nailgun", "nailgun_ca")
BUS_SETTINGS = ("mco_config", "mco_timeout", "mco_connect_limit", "mco_attempts")
STATE_SETTINGS = ("database", "configdb_database", "state")
PLAN_SETTINGS = (
    *CONNECTION_SETTINGS,
    "tenant",
    "levels",
    "data_sources",
    "writable",
    "parallel",
    "unsafe_share",
    *NAILGUN_SETTINGS,
    *BUS_SETTINGS,
)
SYNC_SETTINGS = (*PLAN_SETTINGS, "wait", "time_limit", "keep_runs")


def with_session[F: Callable[..., Any]](*setting_names: str, needs_state: bool = True) -> Callable[[F], F]:
    """Add options for settings to a command, and pass it a ``Session`` as the first argument.

    ``--settings`` is always added. ``--key-file`` is added if the command opens a database.

    Args:
        *setting_names: The settings to add options for.
        needs_state: Whether to fail if the configured state directory or database does not exist. Without this check, a
            mistyped path would create an empty database, and the command would just report that it found nothing.
    """
    if not {"database", "configdb_database"}.isdisjoint(setting_names):
        setting_names = (*dict.fromkeys((*setting_names, "key_file")),)

    def decorate(function: F) -> F:
        @functools.wraps(function)
        def wrapper(*args: Any, settings_file: str | None, **kwargs: Any) -> Any:
            explicit_settings = {name: kwargs.pop(name) for name in setting_names}
            environment = kwargs.get("environment")
            environment_id = environment if isinstance(environment, int) else None
            if environment_id:
                explicit_settings["env"] = environment_id
            set_hint_environment(environment_id)
            session = open_session(
                explicit_settings,
                settings_file,
                environment_id=environment_id,
                staged=click.get_current_context().params.get("stage") is not None,
                ask_nailgun="nailgun" in setting_names,
            )
            set_log_run_id(session.run_id)
            if environment_id is None:
                set_hint_environment(session.settings.env)
            if needs_state:
                session.require_state(uses_configdb="configdb" in setting_names)
            return function(session, *args, **kwargs)

        options: list[Any] = [option.add_to for option in SETTING_OPTIONS.values() if option.name in setting_names]
        help_text = "Settings file (mode 0600).  [default: /etc/configdb-sync/settings.yaml]"
        options.append(_grouped_option(GENERAL_HEADING, "--settings", "settings_file", metavar="FILE", help=help_text))
        return combine_options(*options)(wrapper)  # type: ignore[no-any-return]

    return decorate


def with_environment[F: Callable[..., Any]](
    *setting_names: str, min_id: int = 1, source: bool = False, needs_state: bool = True
) -> Callable[[F], F]:
    """Like ``with_session``, but add an optional ``--env`` and pass an ``api.Environment`` as the first argument.

    ``min_id`` is the lowest ID that ``--env`` accepts. Fuel's IDs start at 1, but ConfigDB also allows 0.
    ``source=True`` adds an optional ``--from``.
    """

    def decorate(function: F) -> F:
        @functools.wraps(function)
        def wrapper(session: Session, *args: Any, environment: int | None, **kwargs: Any) -> Any:
            # A command may declare its own --from option. That directory is also used to infer the environment.
            node_source = kwargs.pop("source") if source else kwargs.get("source") or kwargs.get("files")
            env = Workspace.from_session(session).environment(environment, node_source)
            set_hint_environment(env.id)
            return function(env, *args, **kwargs)

        help_text = "The environment ID.  [default: the env setting, or the only environment]"
        decorated: Any = _source_option(wrapper) if source else wrapper
        decorated = env_option(help_text, min_id=min_id)(decorated)
        return with_session(*setting_names, needs_state=needs_state)(decorated)  # type: ignore[no-any-return]

    return decorate


def combine_options[F: Callable[..., Any]](*options: Callable[[F], F]) -> Callable[[F], F]:
    """Return a decorator that adds several options, which the help lists in the given order."""
    return lambda function: functools.reduce(lambda command, option: option(command), reversed(options), function)


def _grouped_option[F: Callable[..., Any]](heading: str, *names: str, **attributes: Any) -> Callable[[F], F]:
    return click.option(*names, cls=GroupedOption, heading=heading, **attributes)


def target_option[F: Callable[..., Any]](*names: str, **attributes: Any) -> Callable[[F], F]:
    """Return a click option that is listed under the "Target" heading in the help, such as ``--level``."""
    return _grouped_option(TARGET_HEADING, *names, **attributes)


class _EnvironmentId(click.IntRange):
    """An environment ID. The error for any other value explains where to find the IDs."""

    name = "whole number"

    def fail(self, message: str, param: click.Parameter | None = None, ctx: click.Context | None = None) -> NoReturn:
        super().fail(f"{message} `configdb-sync status` lists the environments with their IDs.", param, ctx)


class FiniteRange(click.FloatRange):
    """A range of numbers. Unlike ``click.FloatRange``, it rejects ``nan`` and ``inf``."""

    name = "number"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        """Return the number, or fail with a usage error."""
        number = super().convert(value, param, ctx)
        if not math.isfinite(number):
            self.fail(f"{value} is not a finite number.", param, ctx)
        return number


class DurationRange(FiniteRange):
    """An option type that converts a duration to a number of ``unit`` intervals.

    For example, if ``unit`` is one hour, both ``8h`` and ``8`` are converted to 8.
    """

    name = f"number or duration, such as {DURATION_EXAMPLES}"

    def __init__(self, unit: timedelta, maximum: float | None = None) -> None:
        super().__init__(0, maximum)
        self._unit = unit

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        """Return the number, or fail with a usage error."""
        duration = match_duration(str(value))
        return super().convert(value if duration is None else duration / self._unit, param, ctx)


def env_option[F: Callable[..., Any]](help_text: str, *, min_id: int = 1, multiple: bool = False) -> Callable[[F], F]:
    """Return the ``--env`` option.

    The command receives the value as ``environment``, or as ``environments`` if ``multiple`` is true.
    """
    parameter_name = "environments" if multiple else "environment"
    id_type = _EnvironmentId(min_id, MAX_ENVIRONMENT_ID)
    return target_option("--env", parameter_name, type=id_type, multiple=multiple, metavar="N", help=help_text)


def data_source_option[F: Callable[..., Any]](
    help_text: str = "The data source.", *, required: bool = False
) -> Callable[[F], F]:
    """Return the ``--data-source`` option."""
    return target_option("--data-source", "--resource", "-r", required=required, metavar="NAME", help=help_text)


class NamedPath(click.Path):
    """A path type that rejects ``-``, because users would expect ``-`` to mean standard input or output."""

    def __init__(self, *, file_okay: bool = True, dir_okay: bool = True) -> None:
        super().__init__(file_okay=file_okay, dir_okay=dir_okay, path_type=Path)

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        """Return the path, or fail with a usage error."""
        if value == "-":
            self.fail("- (standard input or output) is not supported here; give a path.", param, ctx)
        return super().convert(value, param, ctx)


def file_option[F: Callable[..., Any]](
    *names: str, text: str, allow_dash: bool = False, **attributes: Any
) -> Callable[[F], F]:
    """Return an option that takes a file path. With ``allow_dash``, ``-`` means standard input or output."""
    path_type = click.Path(dir_okay=False, allow_dash=True, path_type=Path) if allow_dash else NamedPath()
    return click.option(*names, type=path_type, metavar="FILE", help=text, **attributes)


def get_input_stream(path: Path) -> IO[bytes] | None:
    """Return standard input if ``path`` is ``-``."""
    return sys.stdin.buffer if str(path) == "-" else None


def read_value_file(
    path: Path,
    description: str = "the value file",
    hint: str = "give --value-file the path of a file, or - for standard input",
    *,
    type_name: str = "str",
    private: bool = False,
) -> str:
    """Like ``read_value``, but ``-`` is standard input.

    If the file does not exist, the error omits the path, because the user may have passed the secret itself by mistake.
    """
    if str(path) != "-" and not os.path.lexists(path):
        raise SettingsError(f"{description} was not found, or is in a directory that you cannot access", hint=hint)
    return read_value(path, description, hint, type_name=type_name, private=private, stream=get_input_stream(path))


def write_output_file(path: Path, text: str, flag: str, *, mode: int = 0o600) -> None:
    """Write an output file atomically.

    Raises ``SettingsError`` on failure. The error mentions ``flag``, the option that specified the path.
    """
    with SettingsError.wrap(OSError, f"cannot write {path}", hint=f"give another file with {flag}"):
        write_file_atomically(path.absolute(), text, mode)


def check_bare_key(text: str) -> str:
    """Validate a ``KEY`` argument, and return it unchanged.

    Raises ``SettingsError`` if the argument has the form ``KEY=VALUE``. The error omits the value, which may be a
    secret.
    """
    key, separator, _ = text.partition("=")
    if separator and key.count('"') % 2 == key.count("'") % 2 == 0:
        hint = """give only the key; if the key itself contains =, quote it: '"a=b"'"""
        raise SettingsError("expected KEY, but got KEY=VALUE", hint=hint)
    return text


def key_option[F: Callable[..., Any]](help_text: str, *, multiple: bool = False) -> Callable[[F], F]:
    """Return the ``--key`` option. The command receives it as ``key``, or as ``keys`` if ``multiple`` is true."""
    name = "keys" if multiple else "key"
    return click.option("--key", "-k", name, type=check_bare_key, multiple=multiple, metavar="KEY", help=help_text)


_source_option = target_option(
    "--from",
    "source",
    metavar="mcollective|DIR|nailgun",
    help="Where to read the nodes' settings: MCollective, a directory (DIR/node-<id>/etc/hiera/...), or Nailgun."
    "  [default: the source of the last sync]",
)
level_option = target_option(
    "--level",
    multiple=True,
    callback=lambda _context, _parameter, levels: ",".join(levels) if levels else None,
    metavar="NAME=VALUE",
    help="Hierarchy level, such as nodes=46 or nodes=<FQDN>. May be repeated or comma-separated.  [default: the"
    " environment level]",
)
reason_option = click.option("--reason", metavar="TEXT", help="Reason for the change, recorded in the history.")
yes_option = click.option("--yes", "-y", is_flag=True, help="Do not ask for confirmation.")
show_secrets_option = click.option("--show-secrets", is_flag=True, help="Show secrets in clear text.")


def split_list(_context: click.Context, _option: click.Parameter, option_values: tuple[str, ...]) -> tuple[str, ...]:
    """Split an option's comma-separated values. For example, ``--node 1,2 --node 3`` produces ``("1", "2", "3")``."""
    return tuple(name.strip() for text in option_values for name in text.split(",") if name.strip())


def _split_names(
    context: click.Context, option: click.Parameter, option_values: tuple[str, ...]
) -> tuple[str, ...] | None:
    """Split the values of ``--node`` or ``--role``, or return None if the option was not given."""
    names = split_list(context, option, option_values)
    if option_values and not names:
        # An empty shell variable must never select all nodes.
        raise SettingsError(f"{option.opts[0]} does not specify a {option.name}", hint="pass at least one name")
    return names or None


def names_option[F: Callable[..., Any]](flag: str, help_text: str) -> Callable[[F], F]:
    """Return an option whose value can be passed to the API as ``node`` or ``role``."""
    return target_option(flag, multiple=True, metavar="LIST", callback=_split_names, help=help_text)


selection_options = combine_options(
    names_option("--node", "Select nodes by ID, host name, FQDN or name in the Fuel UI (comma-separated)."),
    names_option("--role", "Select nodes by role (comma-separated)."),
)
