"""The command's entry: which commands there are, and how an error becomes a line and an exit code."""

from __future__ import annotations

import importlib
import logging
import os
import sys
from collections.abc import Mapping
from typing import Any

import click

from configdb_sync import __version__
from configdb_sync.cli import output
from configdb_sync.cli.help import CommandGroup
from configdb_sync.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.common.jsonvalues import is_valid_unicode
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.nodes.node_files import escape_name

COMMANDS: Mapping[str, Mapping[str, tuple[str, str]]] = {
    "Runs": {
        "plan": ("runs.plan", "Show what `sync` would change."),
        "sync": ("runs.sync", "Upload the nodes' settings and write their files."),
        "status": ("status.status", "Show the status and the last run of environments."),
        "watch": ("watch.watch", "Check for drift and other problems."),
        "approve": ("runs.approve", "Approve unsafe changes by their digest."),
    },
    "Values": {
        "lookup": ("queries.lookup_key", "Print what Puppet on a node reads for a key."),
        "find": ("queries.find_keys", "Find keys and values on all nodes."),
        "diff": ("diff.diff", "Compare nodes, environments or versions."),
    },
    "Overrides and nodes": {
        "override": ("override.override", "Override keys for a node, a role or all nodes."),
        "node": ("node.node", "List, replace and forget nodes."),
        "config": ("config.config", "Read and write raw ConfigDB documents."),
    },
    "History": {
        "history": ("history.history", "List runs and changes, and undo a change."),
    },
    "Checks": {
        "doctor": ("doctor.doctor", "Show all settings and test every connection."),
        "ping": ("doctor.ping", "Show which nodes answer over MCollective."),
    },
    "Administration": {
        "tenant": ("tenants.tenants", "Manage tenants."),
        "serve": ("serve.serve", "Run the ConfigDB server or the tenant service."),
        "admin": ("admin.admin", "Back up, encrypt and set up this installation."),
    },
}
"""Every command by its heading and name: its module and function below ``configdb_sync.cli``, and its short help."""


COMPLETION_VARIABLE = "_CONFIGDB_SYNC_COMPLETE"
"""The variable by which a shell asks for completion."""


class LazyGroup(CommandGroup):
    """The commands of ``COMMANDS``, each imported when it is used: none loads what only another one needs."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of all commands."""
        return [name for commands in COMMANDS.values() for name in commands]

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Return a command, imported now; None if there is none of that name."""
        for commands in COMMANDS.values():
            if cmd_name in commands and cmd_name not in self.commands:
                module, name = commands[cmd_name][0].split(".")
                self.add_command(getattr(importlib.import_module(f"configdb_sync.cli.{module}"), name), cmd_name)
        return super().get_command(ctx, cmd_name)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the list of commands under its headings, without importing any."""
        for heading, commands in COMMANDS.items():
            with formatter.section(heading):
                formatter.write_dl([(f"{name:<14}", text) for name, (_, text) in commands.items()])

    def load_commands(self) -> dict[str, click.Command]:
        """Return all commands by name, imported now."""
        context = click.Context(self)
        found = {name: self.get_command(context, name) for name in self.list_commands(context)}
        return {name: command for name, command in found.items() if command is not None}


@click.group(cls=LazyGroup, context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 110})
@click.version_option(__version__, prog_name="configdb-sync")
def cli() -> None:
    """Keep the settings of OpenStack Fuel nodes and ConfigDB in sync."""


def main(arguments: list[str] | None = None) -> None:
    """Run a command and exit with its code; an error is one line on standard error."""
    output.guard_standard_streams()
    if COMPLETION_VARIABLE in os.environ:
        from configdb_sync.cli import completion

        completion.complete_and_exit(cli, COMPLETION_VARIABLE)
    logging.basicConfig(level=logging.WARNING, format="%(levelname)s %(name)s: %(message)s")
    try:
        result: Any = cli.main(arguments, prog_name="configdb-sync", standalone_mode=False, color=_get_color_mode())
    except ConfigDBSyncError as error:
        _fail(str(error), get_exit_code(error))
    except click.ClickException as error:
        error.show()
        sys.exit(ExitCode.USAGE)
    except UnicodeEncodeError:
        # Names of files may be any bytes: the errors about their directories name them. Anything else must be text.
        given = sys.argv[1:] if arguments is None else arguments
        odd = [argument for argument in given if not is_valid_unicode(argument)]
        if not odd:
            raise
        _fail(f"{escape_name(odd[0])} is not UTF-8 text; nothing was changed", ExitCode.USAGE)
    except (click.Abort, KeyboardInterrupt):
        _fail("interrupted; no file or document is half written, run again to continue", ExitCode.INTERNAL)
    sys.exit(result if isinstance(result, int) else ExitCode.OK)


def _get_color_mode() -> bool | None:
    """Return False if the environment wants no colours (https://no-color.org), None if the terminal decides."""
    return False if os.environ.get("NO_COLOR") or os.environ.get("TERM") == "dumb" else None


def _fail(text: str, code: ExitCode) -> None:
    click.echo(f"configdb-sync: {text}", err=True)
    sys.exit(code)
