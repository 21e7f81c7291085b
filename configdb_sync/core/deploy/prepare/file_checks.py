"""What a node's files and their readers mean for a change of options, for the plan and for each batch (U40).

A daemon restarts if an option's line in the named file counts for it, and that file is newer than the daemon. For
``neutron.conf:DEFAULT/debug``:

======================  ==========================  ===========================================
daemon                  its later file              outcome
======================  ==========================  ===========================================
neutron-server          lacks ``debug``             restarts
neutron-metadata-agent  has ``debug=False``         is left alone, with a warning
neutron-l3-agent        is stopped                  stays stopped, and reads the line later on
======================  ==========================  ===========================================
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TypeAlias

from configdb_sync.basics.common.names import sanitize_line
from configdb_sync.core.overrides.service_options import ServiceOption
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.option_facts import OptionFacts
from configdb_sync.fuel.nodes.service_files import Daemon, ServiceFile
from configdb_sync.fuel.nodes.services import NodeServices

NodeFacts: TypeAlias = Mapping[ServiceOption, OptionFacts]
"""What one node has for the options that change there."""


def list_deciding_readers(facts: OptionFacts) -> list[Daemon]:
    """Return the daemons whose value changes with the option's lines in the named file."""
    return [reader for reader in facts.readers if facts.find_winner(reader) is None]


def list_outdated_readers(facts: OptionFacts) -> list[Daemon]:
    """Return the daemons that may run with another value of the option than their files have now."""
    return [reader for reader in list_deciding_readers(facts) if facts.file and facts.file.is_outdated(reader)]


def _collect_files(node_facts: NodeFacts) -> dict[str, ServiceFile]:
    """Return the options' files by resource type, each as the option with the most readers sees it."""
    files: dict[str, ServiceFile] = {}
    for option, facts in node_facts.items():
        known = files.get(option.resource_type)
        if facts.file and (known is None or len(facts.readers) > len(known.readers)):
            files[option.resource_type] = facts.file
    return files


def find_file_errors(services: NodeServices, nodes: Mapping[str, NodeFacts]) -> Iterator[tuple[str, str]]:
    """Yield a node ID and a message for each line on which a restart would fail, apart from the options' own.

    Such a line was added since the daemon started, so the rollback of a batch would not help. Raises ``BusError``.
    """
    files = {node_id: _collect_files(node_facts) for node_id, node_facts in nodes.items()}
    for node_id, node_files in files.items():
        for problem in dict.fromkeys(problem for file in node_files.values() for problem in file.problems):
            yield node_id, sanitize_line(f"{problem}; correct that before the service is restarted")
    for node_id, lines in services.find_rejected_lines(files).items():
        own_lines = {(facts.file.own.path, facts.title.lower()) for facts in nodes[node_id].values() if facts.file}
        # A service that cannot be asked is no reason to refuse. The plan has a note about that.
        for line in () if isinstance(lines, NodeError) else lines:
            if (line.path, line.title.lower()) not in own_lines:
                message = (
                    f"line {line.number} of {line.path} ({line.title}) {line.fault}, and the file has"
                    " changed since the service started; correct the line or, if it does no harm, restart the service"
                    " by hand"
                )
                yield node_id, sanitize_line(message)
