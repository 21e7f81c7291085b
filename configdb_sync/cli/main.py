"""The top-level command, and the conversion of errors to a message and an exit code."""

import io
import logging
import os
import sys
from typing import Any

import click

from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.basics.common.jsonvalues import is_valid_unicode
from configdb_sync.basics.common.package import __version__
from configdb_sync.basics.common.wording import sanitize_line
from configdb_sync.cli import output, shell, streams
from configdb_sync.cli.help import SETTINGS_REFERENCE, CommandTable, LazyGroup
from configdb_sync.errors import ConfigDBSyncError

COMMANDS: CommandTable = {
    "Sync": {
        "plan": ("runs.plan", "Show what `sync` would change."),
        "sync": ("runs.sync", "Upload the nodes' settings and write their files."),
        "deploy": ("deploy.deploy", "Redeploy the nodes whose overrides have changed."),
        "approve": ("runs.approve", "Approve unsafe changes by their digest."),
    },
    "Monitor": {
        "status": ("status.status", "Show the status of environments and their nodes."),
        "watch": ("watch.watch", "Check for drift and other problems."),
        "doctor": ("doctor.doctor", "Show all settings and test every connection."),
    },
    "Inspect": {
        "lookup": ("queries.lookup_key", "Print the value that Puppet reads for a key on a node."),
        "find": ("queries.find_keys", "Find keys and values on all nodes."),
        "diff": ("diff.diff", "Compare nodes, environments or versions."),
    },
    "Change": {
        "override": ("override.override", "Override keys for a node, a role or all nodes."),
        "history": ("history.history", "List runs and changes, and undo a change."),
        "node": ("node.node", "List, restore, replace and forget nodes."),
        "config": ("config.config", "Read and write raw ConfigDB documents."),
    },
    "Administer": {
        "tenant": ("tenants.tenant_group", "Manage tenants."),
        "serve": ("serve.serve", "Run the ConfigDB server or the tenant service."),
        "admin": ("admin.admin", "Back up, encrypt and set up this installation."),
    },
}

# \b keeps click from wrapping the lines, so that they can be copied.
_EPILOG = f"""\b
{SETTINGS_REFERENCE}
For all commands on one page, on a Fuel master: man configdb-sync
To enable tab completion (already enabled on a Fuel master):
  eval "$({shell.COMPLETION_VARIABLE}=bash_source configdb-sync)"
"""


@click.group(
    cls=LazyGroup,
    table=COMMANDS,
    epilog=_EPILOG,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 110},
)
@click.version_option(__version__, prog_name="configdb-sync")
def cli() -> None:
    """Keep the settings of OpenStack Fuel nodes and ConfigDB in sync."""


def main(arguments: list[str] | None = None) -> None:
    """Run a command and exit with its exit code. An error is printed on standard error."""
    streams.guard_standard_streams()
    logging.basicConfig(level=logging.WARNING, format="%(levelname)s %(name)s: %(message)s")
    try:
        exit_code: Any = cli.main(
            arguments,
            prog_name="configdb-sync",
            complete_var=shell.COMPLETION_VARIABLE,
            standalone_mode=False,
            color=_get_color_mode(),
        )
    except ConfigDBSyncError as error:
        _exit_with_error(str(error), get_exit_code(error))
    except click.ClickException as error:
        _show_usage_error(error)
        sys.exit(ExitCode.USAGE)
    except UnicodeEncodeError:
        # File names may contain arbitrary bytes, and their errors are handled elsewhere. All other arguments must be
        # valid UTF-8.
        all_arguments = sys.argv[1:] if arguments is None else arguments
        invalid_arguments = [argument for argument in all_arguments if not is_valid_unicode(argument)]
        if not invalid_arguments:
            raise
        name, separator, _value = invalid_arguments[0].partition("=")
        argument = sanitize_line(os.fsencode(name).decode("utf-8", "backslashreplace")) + (separator and "=...")
        _exit_with_error(f"{argument} is not UTF-8 text; nothing was changed", ExitCode.USAGE)
    except click.Abort, KeyboardInterrupt:
        _exit_with_error(
            "interrupted; nothing was left half written, so you can run the command again", ExitCode.INTERNAL
        )
    sys.exit(exit_code if isinstance(exit_code, int) else ExitCode.OK)


def _show_usage_error(error: click.ClickException) -> None:
    """Print click's error like any other message, so that it is wrapped and its control characters are escaped."""
    usage = io.StringIO()
    error.show(usage)
    output.show_message(usage.getvalue().rstrip(), err=True)


def _get_color_mode() -> bool | None:
    """Return False if the environment disables colors (https://no-color.org), else None to let the terminal decide."""
    return False if os.environ.get("NO_COLOR") or os.environ.get("TERM") == "dumb" else None


def _exit_with_error(message: str, exit_code: ExitCode) -> None:
    output.show_error(message)
    sys.exit(exit_code)
