"""Read a service's command-line options from the ``services`` section of the settings file."""

import functools
from collections.abc import Callable, Mapping
from typing import Any

import click
from click.core import ParameterSource

from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.settings import parsers
from configdb_sync.basics.settings.loader import ENABLED_KEY, PARSERS
from configdb_sync.errors import SettingsError
lazy from configdb_sync.api.admin.services import ServiceDefinition, StartupCheck

_EXCLUDED_PARAMETERS = frozenset(
    {*PARSERS, "settings_file", "help", "quiet", "debug", "service", "environments", "last", "output_format", "columns"}
)
"""Parameters that a service's section cannot set: top-level settings, and options for interactive use."""


def with_service_options[F: Callable[..., Any]](
    service: str, *, only_with: str | None = None, exclude: str | None = None
) -> Callable[[F], F]:
    """Fill in a command's omitted options from the settings file.

    Apply this decorator directly below ``with_session``.

    Args:
        service: The service's name in the ``services`` section.
        only_with: The name of a flag that the user must pass for the options to be filled in. For example, ``watch``
            uses the ``services`` section only with ``--service``.
        exclude: An option that is never filled in. For example, the ``interval`` of ``watch`` in the settings file is
            meant for systemd, not for the command.
    """

    def decorate(function: F) -> F:
        @functools.wraps(function)
        def wrapper(session: Session, **options: Any) -> Any:
            if only_with is None or options[only_with]:
                context = click.get_current_context()
                section = session.settings.services.get(service, {})
                options |= {
                    name: value
                    for name, value in parse_service_options(context.command, service, section).items()
                    if name != exclude and context.get_parameter_source(name) is ParameterSource.DEFAULT
                }
            return function(session, **options)

        return wrapper  # type: ignore[return-value]

    return decorate


def build_service_definition(service: str, command: click.Command, check_startup: StartupCheck) -> ServiceDefinition:
    """Return the definition of a service's settings and options. ``command`` is the command that runs the service."""
    setting_names = [name for name in PARSERS if any(parameter.name == name for parameter in command.params)]
    return ServiceDefinition(setting_names, functools.partial(parse_service_options, command, service), check_startup)


def parse_service_options(command: click.Command, service: str, section: Mapping[str, Any]) -> dict[str, Any]:
    """Convert a section of the settings file to a command's keyword arguments.

    Raises ``SettingsError`` for an unknown option or an invalid value.
    """
    context = click.Context(command)
    parameters_by_name = {
        parameter.name: parameter for parameter in command.params if parameter.name not in _EXCLUDED_PARAMETERS
    }
    options: dict[str, Any] = {}
    for name, raw_value in section.items():
        if name == ENABLED_KEY or raw_value is None:
            continue
        if name not in parameters_by_name:
            valid_names = ", ".join(sorted({ENABLED_KEY, *map(str, parameters_by_name)}))
            # The name is safe to print. Elsewhere in the file, an unknown name could be part of a mistyped password,
            # but service sections do not contain passwords.
            raise SettingsError(f"services.{service} has an unknown option {name!r}", hint=f"use one of {valid_names}")
        parameter, setting_path = parameters_by_name[name], f"services.{service}.{name}"
        parse_value = functools.partial(_parse_yaml_value, parameter.type)
        checked_value = parsers.parse_setting("the settings file", setting_path, raw_value, parse_value)
        try:
            options[name] = parameter.type_cast_value(context, checked_value)
        except click.BadParameter as error:
            raise SettingsError(f"{setting_path} is not valid", hint=error.message) from None
    return options


def _parse_yaml_value(parameter_type: click.ParamType[Any], value: Any) -> Any:
    """Check that a YAML value has the right type for a parameter, and return the value.

    Without this check, click would silently convert a value of the wrong type.
    """
    if isinstance(parameter_type, click.types.BoolParamType):
        return parsers.parse_bool(value)
    is_numeric = isinstance(parameter_type, (click.types.IntParamType, click.types.FloatParamType))
    return value if is_numeric and type(value) in {int, float} else parsers.parse_string(value)
