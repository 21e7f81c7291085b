"""The shell's side of completion: the bash script, and the handling of its requests."""

from __future__ import annotations

import contextlib
import logging
import os
import sys
from pathlib import Path
from typing import ClassVar

import click
from click.shell_completion import BashComplete, CompletionItem, add_completion_class, split_arg_string

COMPLETION_VARIABLE = "_CONFIGDB_SYNC_COMPLETE"
"""The environment variable that a shell sets to request completion."""


class PortableBashComplete(BashComplete):
    """Completion for bash 4.2, which Fuel masters run. click's own needs 4.4 and mishandles ``=`` in words."""

    source_template: ClassVar[str] = """\
%(complete_func)s() {
    local IFS=$'\\n' item
    COMPREPLY=()
    for item in $(COMP_LINE="${COMP_LINE:0:$COMP_POINT}" %(complete_var)s=bash_complete "$1" 2>/dev/null); do
        case $item in
            dir,*) compopt -o dirnames ;;
            file,*) compopt -o default ;;
            plain,*) COMPREPLY+=("${item#plain,}") ;;
        esac
    done
}
complete -F %(complete_func)s %(prog_name)s
"""
    _prefix_length = 0

    def source(self) -> str:
        """Return the completion script, without click's check of the bash version."""
        return self.source_template % self.source_vars()

    def get_completion_args(self) -> tuple[list[str], str]:
        """Return the complete words and the word to complete."""
        line = os.environ.get("COMP_LINE", "")
        words = split_arg_string(line)[1:]
        incomplete = "" if not words or line[-1:].isspace() else words.pop()
        # Bash only replaces the part of the word after the last "=" or ":".
        self._prefix_length = max(incomplete.rfind("="), incomplete.rfind(":")) + 1
        return words, incomplete

    def format_completion(self, item: CompletionItem) -> str:
        """Format a candidate as a line for the script."""
        return f"{item.type},{str(item.value)[self._prefix_length :]}"


def complete_and_exit(group: click.Group) -> None:
    """Handle a completion request and exit, without printing errors or waiting for threads that are still blocked."""
    add_completion_class(PortableBashComplete)
    logging.disable()
    exit_code = 1
    with Path(os.devnull).open("w", encoding="utf-8") as devnull, contextlib.redirect_stderr(devnull):
        try:
            group.main(prog_name="configdb-sync", complete_var=COMPLETION_VARIABLE)
        except SystemExit as system_exit:
            exit_code = int(system_exit.code or 0)
        except Exception:
            exit_code = 1
    with contextlib.suppress(OSError):
        sys.stdout.flush()
    os._exit(exit_code)
