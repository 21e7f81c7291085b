"""Tab completion for bash."""

import os
from typing import ClassVar

from click.shell_completion import BashComplete, add_completion_class, split_arg_string

COMPLETION_VARIABLE = "_CONFIGDB_SYNC_COMPLETE"
"""The environment variable that a shell sets to request completion."""


@add_completion_class
class PortableBashComplete(BashComplete):
    """Tab completion that works with bash 4.2, the version on Fuel masters.

    click's built-in completion requires bash 4.4, and mishandles words that contain ``=``.
    """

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
        """Return the arguments that were already typed, and the partial word at the cursor."""
        line = os.environ.get("COMP_LINE", "")
        words = split_arg_string(line)[1:]
        incomplete = "" if not words or line[-1:].isspace() else words.pop()
        return words, incomplete
