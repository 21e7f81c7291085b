"""Cache warnings about service option names, so that overrides can be listed without contacting nodes.

The cache file does not contain option values, and can be deleted at any time.
"""

import logging
from pathlib import Path

import msgspec

from configdb_sync.basics.common.private_files import write_file_atomically
from configdb_sync.core.overrides.validate.option_validation import find_name_problems
from configdb_sync.fuel.nodes.option_facts import OptionInspection

_LOG = logging.getLogger(__name__)


def read_name_problems(path: Path) -> dict[str, dict[str, str]]:
    """Return the cached warnings by node ID and option name, or an empty dict if the file is missing or invalid."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=dict[str, dict[str, str]])
    except OSError, ValueError, RecursionError:
        return {}


def update_name_problems(path: Path, inspection: OptionInspection, *, dry_run: bool) -> dict[str, dict[str, str]]:
    """Update the cached warnings with new results from the nodes, and return all warnings.

    An option that could not be checked keeps its previous warning.
    """
    old_problems = read_name_problems(path)
    problems = dict(old_problems)
    for node_id, node_facts in inspection.items():
        results = {**problems.pop(node_id, {}), **find_name_problems(node_facts)}
        if messages := {name: message for name, message in results.items() if message}:
            problems[node_id] = messages
    if problems != old_problems and not dry_run:
        try:
            write_file_atomically(path, msgspec.json.encode(problems).decode())
        except (OSError, UnicodeError) as error:
            _LOG.warning("cannot save the option warnings to %s: %s", path, error)
    return problems
