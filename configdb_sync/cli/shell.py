"""The shell's side of completion: the bash script, and the handling of its requests."""

from __future__ import annotations

import os
from typing import ClassVar

from click.shell_completion import BashComplete, add_completion_class, split_arg_string

COMPLETION_VARIABLE = "_CONFIGDB_SYNC_COMPLETE"
"""The environment variable that a shell sets to request completion."""


@add_completion_class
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

    def source(self) -> str:
        """Return the completion script, without click's check of the bash version."""
        return self.source_template % self.source_vars()

    def get_completion_args(self) -> tuple[list[str], str]:
        """Return the complete words and the word to complete."""
        line = os.environ.get("COMP_LINE", "")
        words = split_arg_string(line)[1:]
        incomplete = "" if not words or line[-1:].isspace() else words.pop()
        return words, incomplete
