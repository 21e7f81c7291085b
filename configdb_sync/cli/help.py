"""Custom click classes for commands, groups and options, and the layout of their ``--help`` output."""

import functools
import importlib
import logging
import re
import shlex
import textwrap
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, TypeGuard, cast

import click
from click.shell_completion import CompletionItem

from configdb_sync.basics.common.hints import SUGGESTED_COMMAND, add_environment
from configdb_sync.basics.common.wording import format_count
from configdb_sync.errors import ConfigDBSyncError

type CommandTable = Mapping[str, Mapping[str, tuple[str, str]]]
"""The commands in a group, as ``{help heading: {command name: (import path, short help)}}``.

The import path is relative to ``configdb_sync.cli``.
"""

TARGET_HEADING = "Target"
GENERAL_HEADING = "General"
_DEFAULT_HEADING = "Options"
_OWN_HEADINGS = (TARGET_HEADING, _DEFAULT_HEADING)
"""The headings shown in a command's help. Options under other headings appear only in ``--help settings``."""
_SETTINGS_TOPIC = "settings"
SETTINGS_REFERENCE = f"For --quiet, connections and other settings: configdb-sync --help {_SETTINGS_TOPIC}"
_ENVIRONMENT_META_KEY = "configdb_sync.environment"
_QUIET_META_KEY = "configdb_sync.quiet"


class GroupedOption(click.Option):
    """An option that is listed under a heading in the help."""

    def __init__(self, *args: Any, heading: str, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.heading = heading

    def get_help_extra(self, ctx: click.Context) -> Any:
        """Return the notes that click appends to the help text, such as the default value.

        The note about the allowed numeric range is omitted.
        """
        extra: Any = super().get_help_extra(ctx)
        extra.pop("range", None)
        return extra


def is_shared_option(parameter: click.Parameter) -> TypeGuard[GroupedOption]:
    """Return whether an option is documented in ``--help settings`` instead of in each command's help."""
    return isinstance(parameter, GroupedOption) and parameter.heading not in _OWN_HEADINGS


def list_options(command: click.Command) -> list[click.Option]:
    """Return a command's options, without its arguments."""
    return [option for option in command.params if isinstance(option, click.Option)]


def walk_commands(command: click.Command, *path: str) -> Iterator[tuple[tuple[str, ...], click.Command]]:
    """Import a command and all commands below it, and yield each with the names that invoke it."""
    yield path, command
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            if subcommand := command.get_command(context, name):
                yield from walk_commands(subcommand, *path, name)


def collect_shared_options(root: click.Group) -> dict[str, dict[str, click.Option]]:
    """Return the options that commands share, keyed by help heading and then by flag.

    Calling this function imports every command.
    """
    options: dict[str, dict[str, click.Option]] = {}
    for _, current in walk_commands(root):
        for option in filter(is_shared_option, current.params):
            options.setdefault(option.heading, {}).setdefault(option.opts[0], option)
    return options


def _write_options(
    ctx: click.Context, formatter: click.HelpFormatter, heading: str, options: Iterable[click.Option]
) -> None:
    if records := [record for option in options if (record := option.get_help_record(ctx))]:
        with formatter.section(heading):
            formatter.write_dl(records, col_max=22)


def _enable_quiet_mode(context: click.Context, _parameter: click.Parameter, is_set: bool) -> None:
    if is_set:
        context.meta[_QUIET_META_KEY] = True
        _set_level_for_command(context, logging.getLogger(), logging.ERROR)


def _enable_debug_logging(context: click.Context, _parameter: click.Parameter, is_set: bool) -> None:
    if is_set:
        # Enable only configdb-sync's loggers. Libraries log HTTP headers and bodies, which contain secrets.
        _set_level_for_command(context, logging.getLogger("configdb_sync"), logging.DEBUG)


def _set_level_for_command(context: click.Context, logger: logging.Logger, level: int) -> None:
    """Set a logger's level until the command ends."""
    context.call_on_close(functools.partial(logger.setLevel, logger.level))
    logger.setLevel(level)


def is_quiet() -> bool:
    """Return whether ``--quiet`` was passed to the running command or to one of its groups."""
    context = click.get_current_context(silent=True)
    return context is not None and bool(context.meta.get(_QUIET_META_KEY))


def _create_verbosity_options() -> list[click.Parameter]:
    """Create the ``--quiet`` and ``--debug`` options.

    Both groups and commands accept these options, so users can pass them before or after a command name.
    """
    create_flag = functools.partial(GroupedOption, is_flag=True, expose_value=False, heading=GENERAL_HEADING)
    return [
        create_flag(("--quiet", "-q"), callback=_enable_quiet_mode, help="Print only results and errors."),
        create_flag(("--debug",), callback=_enable_debug_logging, help="Log requests and decisions to standard error."),
    ]


_PARAMETER_REFERENCE = re.compile(r"`(?P<name>[a-z_]+)(?:=(?P<value>[^`]+))?`")


def replace_parameter_names(text: str) -> str:
    """Replace backticked parameter and setting names with the options of the running command.

    API messages refer to Python parameters, such as `new_key`, `replace=True` or `accept="node"`. This function
    converts them to --new-key, --replace and --accept node. A name is left unchanged if the command has no matching
    option or argument. The result is also passed through ``add_options_to_suggestions``.
    """
    context = click.get_current_context(silent=True)
    if context is None:
        return text
    flags_by_name = _get_flags_by_parameter_name(context.command)

    def replace_with_flag(match: re.Match[str]) -> str:
        flag = flags_by_name.get(match["name"])
        if flag is None:
            return match[0]
        value = match["value"]
        return flag if value in {None, "True"} else flag + " " + value.strip("\"'")

    return add_options_to_suggestions(_PARAMETER_REFERENCE.sub(replace_with_flag, text))


_REPEATED_OPTIONS = ("--from", "--manifests")


def set_hint_environment(environment_id: int | None) -> None:
    """Set the ID to use for ``--env`` whenever a later message suggests a command."""
    click.get_current_context().meta[_ENVIRONMENT_META_KEY] = environment_id


def add_options_to_suggestions(text: str) -> str:
    """Add the current ``--env``, ``--from`` and ``--manifests`` to the commands that ``text`` suggests.

    An option is added only if the suggested command accepts it.

    ``--env`` is added even if the user did not type it, for example because the ID came from an environment variable.
    The suggested command then also works in a shell in which the variable is not set.
    """
    context = click.get_current_context(silent=True)
    if context is None or "`" not in text:
        return text
    values_by_flag = {flag: _get_option_value(context, flag) for flag in _REPEATED_OPTIONS}

    def append_options(match: re.Match[str]) -> str:
        words = match["arguments"].split()
        accepted_flags = {flag for option in list_options(_find_command(context, words)) for flag in option.opts}
        options = [
            f" {flag} {shlex.quote(value)}"
            for flag, value in values_by_flag.items()
            if value and flag in accepted_flags and flag not in words
        ]
        return f"`{match['command']}{''.join(options)}`"

    text = add_environment(text, context.meta.get(_ENVIRONMENT_META_KEY))
    return SUGGESTED_COMMAND.sub(append_options, text) if any(values_by_flag.values()) else text


def _get_option_value(context: click.Context, flag: str) -> str | None:
    """Return an option's value in the running command, or None if the option is unset."""
    value = next((context.params.get(param.name or "") for param in context.command.params if flag in param.opts), None)
    return None if value is None else str(value)


def _find_command(context: click.Context, words: list[str]) -> click.Command:
    """Return the command that a command line would invoke."""
    found_command = context.find_root().command
    for word in words:
        if isinstance(found_command, click.Group):
            found_command = found_command.get_command(context, word) or found_command
    return found_command


def replace_parameter_names_in_error(error: ConfigDBSyncError) -> None:
    """Apply ``replace_parameter_names`` to an error's message and hint, in place."""
    error.message = replace_parameter_names(error.message)
    error.hint = error.hint and replace_parameter_names(error.hint)


def _get_flags_by_parameter_name(command: click.Command) -> dict[str | None, str]:
    """Map the Python names of a command's parameters to their spelling on the command line."""
    flags_by_name: dict[str | None, str] = {}
    for parameter in command.params:
        if isinstance(parameter, click.Option):
            flags_by_name[parameter.name] = parameter.opts[0]
            flags_by_name.update({flag.removeprefix("--").replace("-", "_"): flag for flag in parameter.opts})
        else:
            flags_by_name[parameter.name] = parameter.human_readable_name.strip("[].")
    return flags_by_name


class DocumentedCommand(click.Command):
    """A command whose help starts with examples and omits the shared options.

    ``example`` contains the example command lines, one per line.
    """

    allow_extra_args = True  # `parse_args` rejects them, because click's error would print them.

    def __init__(self, *args: Any, example: str, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.params += _create_verbosity_options()
        self.example = example

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse a command line. The error for extra arguments omits them, because they may be secrets."""
        extra_arguments = super().parse_args(ctx, args)
        if extra_arguments and not ctx.resilient_parsing:
            count = format_count(len(extra_arguments), "unexpected extra argument")
            first_example, _, _ = self.example.partition("\n")
            ctx.fail(f"Got {count}. For example: `{first_example}`.")
        return extra_arguments

    def invoke(self, ctx: click.Context) -> Any:
        """Run the command, replacing Python parameter names in its error messages with command-line options."""
        try:
            return super().invoke(ctx)
        except ConfigDBSyncError as error:
            replace_parameter_names_in_error(error)
            raise

    def format_help(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the help. Examples are not wrapped, so that they can be copied."""
        self.format_usage(ctx, formatter)
        formatter.write(f"\nExamples:\n{textwrap.indent(self.example, '  ')}\n")
        self.format_help_text(ctx, formatter)
        all_options = list_options(self)
        for heading in _OWN_HEADINGS:
            options = (option for option in all_options if getattr(option, "heading", _DEFAULT_HEADING) == heading)
            _write_options(ctx, formatter, heading, options)
        formatter.write(f"\n{SETTINGS_REFERENCE}\n")


class CommandGroup(click.Group):
    """A group that lists its commands in declaration order."""

    command_class = DocumentedCommand

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.params += _create_verbosity_options()

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of all commands."""
        return list(self.commands)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Look up the subcommand in the first argument. Raises ``click.UsageError`` if it does not exist."""
        names = self.list_commands(ctx)
        if args[0] not in names and not ctx.resilient_parsing:
            # Click's own error would print any secret after an equals sign, and would not know the commands that a
            # `LazyGroup` has not imported.
            raise click.NoSuchCommand(args[0].partition("=")[0], possibilities=names, ctx=ctx)
        return super().resolve_command(ctx, args)


class StrictCommand(DocumentedCommand):
    """A command that rejects repeated single-value options.

    By default, click would silently ignore the first key in ``--key a --key b``.
    """

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse a command line. Raises ``click.UsageError`` if a single-value option is repeated."""
        _, _, given_parameters = self.make_parser(ctx).parse_args(list(args))
        for option, count in Counter(given_parameters).items():
            if count > 1 and _must_be_unique(option) and not ctx.resilient_parsing:
                ctx.fail(f"{option.opts[0]} is given twice, but takes only one value")
        return super().parse_args(ctx, args)


def _must_be_unique(parameter: click.Parameter) -> bool:
    """Return whether a parameter is a single-value option that must not be repeated.

    Shared settings may be repeated, so that a user can override a default that a wrapper script passes.
    """
    return (
        isinstance(parameter, click.Option)
        and not (parameter.multiple or parameter.is_flag or parameter.count)
        and not is_shared_option(parameter)
    )


class EditGroup(CommandGroup):
    """A group of commands that change data, and that reject a repeated single-value option.

    By default, click would accept ``--key a --key b`` and silently ignore ``a``, so only one of the two keys would be
    changed.
    """

    command_class = StrictCommand


class LazyGroup(CommandGroup):
    """A group that imports a command only when it is used.

    The group's help and tab completion read the command list from ``table``, so they do not need to import the
    commands.
    """

    def __init__(self, *args: Any, table: CommandTable, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.table = table
        self._commands_by_name = {name: entry for entries in table.values() for name, entry in entries.items()}

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of all commands."""
        return list(self._commands_by_name)

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse the arguments. If they are ``--help settings``, print the shared options and exit."""
        if args[1:] == [_SETTINGS_TOPIC] and args[0] in ctx.help_option_names and not ctx.resilient_parsing:
            formatter = ctx.make_formatter()
            formatter.write_text(
                "These options are shared by several commands. Not every command accepts every option."
            )
            for heading, options in collect_shared_options(self).items():
                _write_options(ctx, formatter, heading, options.values())
            click.echo(formatter.getvalue(), nl=False)
            ctx.exit()
        return super().parse_args(ctx, args)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Import and return a command, or return None if the name is unknown."""
        if cmd_name not in self._commands_by_name:
            return None
        dotted_path, _short_help = self._commands_by_name[cmd_name]
        module_name, _, attribute = dotted_path.rpartition(".")
        return cast(click.Command, getattr(importlib.import_module(f"configdb_sync.cli.{module_name}"), attribute))

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the commands under their headings."""
        width = max(map(len, self._commands_by_name))
        for heading, entries in self.table.items():
            with formatter.section(heading):
                formatter.write_dl([(name.ljust(width), short_help) for name, (_, short_help) in entries.items()])

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        """Complete the name of a command or of one of the group's options."""
        commands = [
            CompletionItem(name, help=short_help)
            for name, (_, short_help) in self._commands_by_name.items()
            if name.startswith(incomplete)
        ]
        return commands + click.Command.shell_complete(self, ctx, incomplete)


def command(name: str, *, example: str, **attributes: Any) -> Callable[[Callable[..., Any]], DocumentedCommand]:
    """Declare a command. ``example`` contains the example command lines to show in its help."""
    return click.command(name, cls=DocumentedCommand, example=example, **attributes)
