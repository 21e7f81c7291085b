"""Keeps what the services have said about the names of options, so that lists need no node (U38).

The file holds no value, and can be deleted at any time.
"""

from __future__ import annotations

import logging
from pathlib import Path

import msgspec

from configdb_sync.basics.common.private_files import write_file_atomically
from configdb_sync.core.overrides.option_validation import find_name_problems
from configdb_sync.fuel.nodes.option_facts import Survey

_LOG = logging.getLogger(__name__)


def read_name_problems(path: Path) -> dict[str, dict[str, str]]:
    """Return the warnings by node ID and option. A file that is missing or has another format has none."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=dict[str, dict[str, str]])
    except (OSError, ValueError, RecursionError):
        return {}


def update_name_problems(path: Path, survey: Survey, *, dry_run: bool) -> dict[str, dict[str, str]]:
    """Store and return the warnings after a survey. An option that could not be checked keeps its last one."""
    old_problems = read_name_problems(path)
    problems = dict(old_problems)
    for node_id, node_facts in survey.items():
        verdicts = {**problems.pop(node_id, {}), **find_name_problems(node_facts)}
        if messages := {name: message for name, message in verdicts.items() if message}:
            problems[node_id] = messages
    if problems != old_problems and not dry_run:
        try:
            write_file_atomically(path, msgspec.json.encode(problems).decode())
        except (OSError, UnicodeError) as error:
            _LOG.warning("cannot keep the warnings about options in %s: %s", path, error)
    return problems
