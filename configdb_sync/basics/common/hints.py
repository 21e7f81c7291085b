"""Add ``--env`` to suggested commands, so that the commands work on a master with several environments.

Hints are written without ``--env``. The code that displays a hint (on the command line, or in a report, finding,
notification or web page) passes the hint and the environment ID to ``add_environment``.
"""

import re
from typing import Any

from configdb_sync.basics.common.wording import sanitize_line

MAX_MESSAGE_LENGTH = 600
SUGGESTED_COMMAND = re.compile(r"`(?P<command>configdb-sync\s(?P<arguments>[^`]+))`")
_COMMAND_FOR_ONE_ENVIRONMENT = re.compile(
    r"(plan|sync|deploy|watch|doctor|lookup|find|diff|override|history|node|config"
    r"|admin (dump|hiera-backend|finish-nodes))\b"
)
"""Matches the commands to which ``--env`` is added.

Other commands either do not accept ``--env``, or are suggested because they report on all environments.
"""
_MESSAGE_FIELDS = frozenset({"message", "hint", "notes", "warnings", "errors", "left_out", "unevaluated", "way_back"})


def add_environment(text: str, environment_id: int | None) -> str:
    """Add ``--env`` to the commands that appear in backticks in a message.

    Commands that already specify ``--env`` or do not accept it are left unchanged. If ``environment_id`` is None, the
    whole message is returned unchanged.
    """

    def complete(match: re.Match[str]) -> str:
        arguments = match["arguments"]
        if "--env" in arguments.split() or not _COMMAND_FOR_ONE_ENVIRONMENT.match(arguments):
            return match[0]
        return f"`{match['command']} --env {environment_id}`"

    return text if environment_id is None else SUGGESTED_COMMAND.sub(complete, text)


def add_environment_to_fields(output: Any, environment_id: int | None, *, is_message: bool = False) -> Any:
    """Apply ``add_environment`` to the messages in JSON output, skipping the user data in ``value`` fields."""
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

    A long message is shortened in the middle, because it starts with the location of the problem and ends with advice.
    A suggested command is either kept or removed entirely, because a truncated command could have a different effect.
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
