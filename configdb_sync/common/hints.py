"""Make the commands that a message suggests work on a master with several environments.

A hint is written without ``--env``. Whatever shows it knows the environment, and passes it through ``add_environment``:
the command line, a report, a finding, a notification or a page.
"""

from __future__ import annotations

import re

SUGGESTED_COMMAND = re.compile(r"`(?P<command>configdb-sync\s(?P<arguments>[^`]+))`")
_COMMAND_FOR_ONE_ENVIRONMENT = re.compile(
    r"(plan|sync|deploy|watch|doctor|lookup|find|diff|override|history|node|config|admin (dump|hiera-backend))\b"
)
"""The other commands have no ``--env``, or are suggested for what they say about all environments."""


def add_environment(text: str, environment_id: int | None) -> str:
    """Add ``--env`` to each backticked command in a text that takes it and lacks it. None leaves the text as it is."""

    def complete(match: re.Match[str]) -> str:
        arguments = match["arguments"]
        if "--env" in arguments.split() or not _COMMAND_FOR_ONE_ENVIRONMENT.match(arguments):
            return match[0]
        return f"`{match['command']} --env {environment_id}`"

    return text if environment_id is None else SUGGESTED_COMMAND.sub(complete, text)
