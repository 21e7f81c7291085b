"""Make the commands that a message suggests work as they are printed, also with several environments.

A hint is written without ``--env``. Whatever shows it knows the environment, and passes it through ``add_environment``:
the command line, a report, a finding, a notification or a page.
"""

from __future__ import annotations

import re
from typing import Any

from configdb_sync.basics.common.names import sanitize_line

MAX_MESSAGE_LENGTH = 600
SUGGESTED_COMMAND = re.compile(r"`(?P<command>configdb-sync\s(?P<arguments>[^`]+))`")
_COMMAND_FOR_ONE_ENVIRONMENT = re.compile(
    r"(plan|sync|deploy|watch|doctor|lookup|find|diff|override|history|node|config"
    r"|admin (dump|hiera-backend|finish-nodes))\b"
)
"""The other commands have no ``--env``, or are suggested for what they say about all environments."""
_MESSAGE_FIELDS = frozenset({"message", "hint", "notes", "warnings", "errors", "left_out", "unevaluated", "way_back"})


def add_environment(text: str, environment_id: int | None) -> str:
    """Add ``--env`` to each backticked command in a text that takes it and lacks it. None leaves the text as it is."""

    def complete(match: re.Match[str]) -> str:
        arguments = match["arguments"]
        if "--env" in arguments.split() or not _COMMAND_FOR_ONE_ENVIRONMENT.match(arguments):
            return match[0]
        return f"`{match['command']} --env {environment_id}`"

    return text if environment_id is None else SUGGESTED_COMMAND.sub(complete, text)


def add_environment_to_fields(output: Any, environment_id: int | None, *, is_message: bool = False) -> Any:
    """Apply ``add_environment`` to the messages in JSON output. A ``value`` is the user's data, and stays as it is."""
    if isinstance(output, dict):
        return {
            name: member
            if name == "value"
            else add_environment_to_fields(member, environment_id, is_message=is_message or name in _MESSAGE_FIELDS)
            for name, member in output.items()
        }
    if isinstance(output, list | tuple):
        return [add_environment_to_fields(item, environment_id, is_message=is_message) for item in output]
    return add_environment(output, environment_id) if is_message and isinstance(output, str) else output


def shorten_message(text: str, max_length: int = MAX_MESSAGE_LENGTH) -> str:
    """Return a message as one printable line of at most ``max_length`` characters.

    A message starts with its location and ends with its advice, so the middle is left out. A command is kept or left
    out as a whole, because a part of it could do something else.
    """
    line = sanitize_line(text)
    if len(line) <= max_length:
        return line
    kept_length = (max_length - 1) // 2
    gap_start, gap_end = kept_length, len(line) - kept_length
    for command in SUGGESTED_COMMAND.finditer(line):
        if command.start() < gap_end and command.end() > gap_start:
            gap_start, gap_end = min(gap_start, command.start()), max(gap_end, command.end())
    return f"{line[:gap_start]}…{line[gap_end:]}"
