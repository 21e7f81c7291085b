"""Determine which daemons must restart after an option changes, and whether their files allow a restart.

A daemon is restarted if two conditions hold: it reads the option from the changed file, and it has been running since
before the change. A daemon can read several files, in which case the last one wins. For example, if
``neutron.conf:DEFAULT/debug`` changes:

======================  =================================  =================================
daemon                  situation                          outcome
======================  =================================  =================================
neutron-server          no later file sets ``debug``       is restarted
neutron-metadata-agent  a later file sets ``debug=False``  is skipped with a warning
neutron-l3-agent        is stopped                         reads the value at its next start
======================  =================================  =================================
"""

from collections.abc import Iterator, Mapping

from configdb_sync.basics.common.wording import sanitize_line
from configdb_sync.core.overrides.options.service_options import ServiceOption
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.option_facts import OptionFacts
from configdb_sync.fuel.nodes.service_files import Daemon, ServiceFile
from configdb_sync.fuel.nodes.services import NodeServices

type NodeFacts = Mapping[ServiceOption, OptionFacts]
"""The inspection result for each changed service option on one node."""


def list_deciding_daemons(facts: OptionFacts) -> list[Daemon]:
    """Return the daemons that take the option's value from the changed file.

    A daemon is omitted if it takes the value from elsewhere, such as a configuration file that it reads later.
    """
    return [daemon for daemon in facts.daemons if facts.find_shadowing_lines(daemon) is None]


def list_outdated_daemons(facts: OptionFacts) -> list[Daemon]:
    """Return the daemons that may be running with an outdated value of the option."""
    return [daemon for daemon in list_deciding_daemons(facts) if facts.file and facts.file.is_outdated(daemon)]


def _collect_files(node_facts: NodeFacts) -> dict[str, ServiceFile]:
    """Return the options' configuration files by resource type.

    If several options share a file, the inspection result that lists the most daemons is used.
    """
    files: dict[str, ServiceFile] = {}
    for option, facts in node_facts.items():
        known = files.get(option.resource_type)
        if facts.file and (known is None or len(facts.daemons) > len(known.daemons)):
            files[option.resource_type] = facts.file
    return files


def find_file_errors(services: NodeServices, nodes: Mapping[str, NodeFacts]) -> Iterator[tuple[str, str]]:
    """Yield ``(node ID, message)`` for each existing configuration line that would make a restart fail.

    For example, someone may have added an invalid line while the daemon was running. The rollout's restart would then
    fail, and a rollback would not help, because it restores only the options that the rollout changed.

    Lines that the rollout is about to replace are ignored. Raises ``BusError``.
    """
    files = {node_id: _collect_files(node_facts) for node_id, node_facts in nodes.items()}
    for node_id, node_files in files.items():
        for problem in dict.fromkeys(problem for file in node_files.values() for problem in file.problems):
            yield node_id, sanitize_line(f"{problem}; correct the file before the service is restarted")
    for node_id, lines in services.find_rejected_lines(files).items():
        own_lines = {(facts.file.own.path, facts.title.lower()) for facts in nodes[node_id].values() if facts.file}
        # Do not refuse the rollout if a service cannot be queried. The plan already contains a note about it.
        for line in () if isinstance(lines, NodeError) else lines:
            if (line.path, line.title.lower()) not in own_lines:
                message = (
                    f"line {line.number} of {line.path} ({line.title}) {line.fault}, and the file has changed since"
                    " the service started, so a restart may fail. Correct the line. If the line is harmless, restart"
                    " the service manually and deploy again"
                )
                yield node_id, sanitize_line(message)
