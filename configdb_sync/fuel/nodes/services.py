"""Check and restart the services on nodes over MCollective."""

import gzip
import json
import re
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from itertools import batched
from typing import Any

from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.errors import NodeError
from configdb_sync.fuel.mcollective.outcomes import Rpc
from configdb_sync.fuel.nodes.health import CHECK_SECONDS, CHECKS, HealthSample, parse_health
from configdb_sync.fuel.nodes.option_definitions import (
    OptionDescriptions,
    OptionQuery,
    RejectedLine,
    build_describe_requests,
    build_describe_upload,
    parse_descriptions,
)
from configdb_sync.fuel.nodes.remote.agents import Agents
from configdb_sync.fuel.nodes.remote.command_output import (
    describe_command_failure,
    split_check_outputs,
    split_lines,
)
from configdb_sync.fuel.nodes.remote.commands import CommandBuilder
from configdb_sync.fuel.nodes.remote.inbox import send_to_inboxes
from configdb_sync.fuel.nodes.remote.programs import (
    build_call_arguments,
    build_daemons_arguments,
    build_probes_program,
    parse_reply,
)
from configdb_sync.fuel.nodes.service_files import (
    OptionName,
    OptionWrites,
    ServiceFile,
    build_request,
    build_upload,
    group_titles,
)
from configdb_sync.fuel.nodes.supervisors import SUPERVISOR_CHECKS, plan_restart

SUPERVISOR_WAIT_SECONDS = 90
"""How long Pacemaker or Apache may take to stop a program, and to start it."""

_HEALTH_BATCH_SIZE = 200
"""The number of nodes to check at a time, which limits memory use.

Each node's request is about 50 KB and is held in several encodings until the call ends, so 1000 nodes would need 100
MB.
"""

_MIN_CHECK_TIMEOUT_SECONDS = CHECK_SECONDS + 15
"""The minimum timeout for a health request. It leaves time to kill a hung check and report the other checks."""
_MIN_TIMEOUT_SECONDS = 300
"""The minimum timeout for restarts and Puppet runs. Nova can take minutes to finish its requests and stop."""
_IMPORT_SECONDS = 30
"""How long a busy node may take to import the options of one service."""


@dataclass(frozen=True)
class NodeServices:
    """Inspects, configures and restarts services on many nodes concurrently.

    Each method returns a mapping from node ID to a result or a ``NodeError``, and raises ``BusError`` if the message
    bus fails.

    Attributes:
        connect: A function that connects to the bus. Each command uses a new connection, because an hour may pass
            between commands.
        timeout: The time limit for short commands, in seconds. See also ``long_timeout``.
    """

    connect: Callable[[], AbstractContextManager[Rpc]]
    timeout: float

    @property
    def long_timeout(self) -> float:
        """The time limit, in seconds, for slow commands (Puppet runs and service restarts)."""
        return max(self.timeout, _MIN_TIMEOUT_SECONDS)

    def check_health(self, node_ids: Collection[str]) -> dict[str, HealthSample | NodeError]:
        """Run all the checks of ``health.CHECKS``, with one request per node."""
        timeout = max(self.timeout, _MIN_CHECK_TIMEOUT_SECONDS)
        samples: dict[str, HealthSample | NodeError] = {}
        for batch in batched(node_ids, _HEALTH_BATCH_SIZE, strict=False):
            arguments = {
                node_id: _build_check_arguments({check.name: check.get_arguments(node_id) for check in CHECKS})
                for node_id in batch
            }
            samples |= self._run("health", arguments, _parse_health, timeout)
        return samples

    def describe_options(
        self, queries: Mapping[str, Sequence[OptionQuery]]
    ) -> dict[str, OptionDescriptions | NodeError]:
        """Look up option definitions and validate proposed values, using each node's installed services."""
        requests = {node_id: build_describe_requests(group) for node_id, group in queries.items()}
        return self._call_with_values(
            "describe",
            requests,
            {node_id: build_describe_upload(group) for node_id, group in queries.items()},
            lambda node_id, lines: parse_descriptions(queries[node_id], lines),
            self._get_import_timeout(requests),
        )

    def read_files(
        self, titles: Mapping[str, Mapping[str, Collection[str]]]
    ) -> dict[str, Mapping[str, ServiceFile] | NodeError]:
        """Read options from service configuration files, with one request per node.

        Args:
            titles: The options to read, by node ID and resource type.

        Returns:
            A ``ServiceFile`` for each file that exists, by node ID and resource type.
        """

        def parse(node_id: str, lines: list[str]) -> Mapping[str, ServiceFile]:
            files: dict[str, ServiceFile] = _parse_result(lines, dict[str, ServiceFile])
            return {resource_type: files[resource_type] for resource_type in titles[node_id] if resource_type in files}

        requests = {node_id: build_request(names) for node_id, names in titles.items() if names}
        arguments = {node_id: build_call_arguments("read", [request]) for node_id, request in requests.items()}
        return self._run("python", arguments, parse, self.timeout)

    def find_rejected_lines(
        self, files: Mapping[str, Mapping[str, ServiceFile]]
    ) -> dict[str, list[RejectedLine] | NodeError]:
        """Return the configuration lines that the installed services would reject.

        ``files`` contains results from ``read_files``. A file is validated only if it has changed since one of its
        daemons started, because the running daemons have already accepted the unchanged files.
        """
        changed_paths: dict[str, set[str]] = defaultdict(set)
        requests = defaultdict(list)
        for node_id, node_files in files.items():
            for resource_type, file in node_files.items():
                daemons = [daemon for daemon in file.daemons if daemon.changed_paths]
                if daemons and not file.problems and not OPTION_FILES[resource_type].is_paste:
                    changed_paths[node_id].update(path for daemon in daemons for path in daemon.changed_paths)
                    paths = sorted({daemon.paths for daemon in daemons})
                    requests[node_id].append({"project": OPTION_FILES[resource_type].project, "readers": paths})

        def parse(node_id: str, lines: list[str]) -> list[RejectedLine]:
            rejected = (entry for line in lines for entry in _parse_result([line], list[RejectedLine]))
            return list(dict.fromkeys(entry for entry in rejected if entry.path in changed_paths[node_id]))

        arguments = {node_id: build_call_arguments("lint", group) for node_id, group in requests.items()}
        return self._run("python", arguments, parse, self._get_import_timeout(requests))

    def back_up_files(
        self, titles: Mapping[str, Mapping[str, Collection[str]]], originals: Mapping[str, Collection[OptionName]]
    ) -> dict[str, NodeError | None]:
        """Back up configuration files on the nodes, and delete the previous backups.

        There are two kinds of backup. A file backup lets ``restore_files`` roll back the next edit. An option backup
        preserves an option's original value, so that ``write_options`` can revert the option later.

        Args:
            titles: The files to back up, as ``{node ID: {resource type: option names}}``. Each listed option receives
                an option backup, so list only options that have not been edited yet.
            originals: The options whose existing option backups must be kept, by node ID.
        """
        arguments = {}
        for node_id, names in titles.items():
            pairs = [(OPTION_FILES[name].path, title) for name, title in sorted(originals.get(node_id, ()))]
            arguments[node_id] = build_call_arguments("keep", [build_request(names) | {"originals": pairs}])
        return self._run("python", arguments, _parse_success, self.timeout)

    def reduce_backups(self, node_ids: Collection[str]) -> dict[str, NodeError | None]:
        """Delete everything from the backups that is not needed to revert an option."""
        request = build_request({}) | {"paths": [file.path for file in OPTION_FILES.values()]}
        arguments = dict.fromkeys(node_ids, build_call_arguments("reduce_copies", [request]))
        return self._run("python", arguments, _parse_success, self.timeout)

    def write_options(self, writes: Mapping[str, OptionWrites]) -> dict[str, NodeError | None]:
        """Write option values to the configuration files on each node.

        Missing files are skipped. If writing a file fails, the file is left unchanged.
        """
        uploads = {node_id: build_upload(node_writes) for node_id, node_writes in writes.items() if node_writes}
        requests = {node_id: [build_request(upload)] for node_id, upload in uploads.items()}
        return self._call_with_values("write", requests, uploads, _parse_success, self.timeout)

    def restore_files(self, options: Mapping[str, Collection[OptionName]]) -> dict[str, NodeError | None]:
        """Restore configuration files from the backups that ``back_up_files`` created.

        Normally, the whole file is restored. If someone has since changed other parts of it, those edits are preserved,
        and only the given options are restored.
        """
        requests = {node_id: build_request(group_titles(names)) for node_id, names in options.items()}
        arguments = {node_id: build_call_arguments("restore", [request]) for node_id, request in requests.items()}
        return self._run("python", arguments, _parse_success, self.timeout)

    def check_list_support(self, node_ids: Collection[str], resource_type: str) -> dict[str, bool | NodeError]:
        """Return whether each node's Puppet supports multi-valued options (one line per value) for a resource type."""
        arguments = dict.fromkeys(node_ids, (resource_type,))
        return self._run("options-lists", arguments, lambda _, lines: lines == ["all"], self.timeout)

    def restart(self, programs: Mapping[str, Collection[str]]) -> dict[str, frozenset[str] | NodeError]:
        """Restart or start the given programs on each node, and return the programs that were restarted or started.

        For a Pacemaker resource, only the instance on that node is restarted. If several resources run a program, they
        are restarted one by one. Apache is reloaded once for all of its applications.

        A program is skipped, and omitted from the result, in these cases:

        - It is not run by the init system, Apache or Pacemaker.
        - It is unmanaged or disabled in Pacemaker.
        - Restarting it would also stop a Pacemaker resource that is not in ``programs``.
        """

        def plan(node_id: str, lines: list[str]) -> list[str]:
            steps = plan_restart(programs[node_id], split_check_outputs(lines, SUPERVISOR_CHECKS))
            return [*build_daemons_arguments(), str(SUPERVISOR_WAIT_SECONDS), *steps]

        def parse_restarted(node_id: str, lines: list[str]) -> frozenset[str]:
            return frozenset(programs[node_id]).intersection(lines)

        checks = dict.fromkeys(programs, _build_check_arguments(SUPERVISOR_CHECKS))
        plans = self._run("health", checks, plan, max(self.timeout, _MIN_CHECK_TIMEOUT_SECONDS))
        errors = {node_id: result for node_id, result in plans.items() if isinstance(result, NodeError)}
        arguments = {node_id: result for node_id, result in plans.items() if not isinstance(result, NodeError)}
        return {**errors, **self._run("restart", arguments, parse_restarted, self.long_timeout)}

    def require_quorum(self, node_ids: Collection[str]) -> dict[str, NodeError | None]:
        """Change Pacemaker's ``no-quorum-policy`` from ``ignore`` to ``stop`` in the clusters of these nodes.

        Fuel's ``cluster`` task sets the policy to ``ignore``, which lets resources keep running without quorum.
        """
        return self._run("quorum", dict.fromkeys(node_ids, ()), lambda *_: None, self.timeout)

    def remove_resources(self, resources: Mapping[str, Collection[tuple[str, str]]]) -> dict[str, NodeError | None]:
        """Remove Puppet resources with ``ensure => absent``. ``resources`` lists (type, title) pairs by node ID."""
        manifests = {node_id: [_build_removal_manifest(pairs)] for node_id, pairs in resources.items()}
        return self._run("puppet", manifests, lambda *_: None, self.long_timeout)

    def _get_import_timeout(self, requests: Mapping[str, Sequence[object]]) -> float:
        return max(self.timeout, max(map(len, requests.values()), default=0) * _IMPORT_SECONDS)

    def _call_with_values[T](
        self,
        action: str,
        requests: Mapping[str, Sequence[object]],
        values: Mapping[str, object],
        parse: Callable[[str, list[str]], T],
        timeout: float,
    ) -> dict[str, T | NodeError]:
        """Send option values to the nodes' inboxes, and then run an action that uses them."""
        if not requests:
            return {}
        uploads = {node_id: gzip.compress(json.dumps(values[node_id]).encode()) for node_id in requests}
        with self.connect() as rpc:
            inboxes = send_to_inboxes(Agents(rpc, self.timeout), CommandBuilder(max(1, round(self.timeout))), uploads)
        errors = {node_id: inbox for node_id, inbox in inboxes.items() if isinstance(inbox, NodeError)}
        arguments = {
            node_id: build_call_arguments(action, requests[node_id], inbox)
            for node_id, inbox in inboxes.items()
            if isinstance(inbox, str)
        }
        return {**errors, **self._run("python", arguments, parse, timeout)}

    def _run[T](
        self,
        script: str,
        arguments: Mapping[str, Collection[str]],
        parse: Callable[[str, list[str]], T],
        timeout: float,
    ) -> dict[str, T | NodeError]:
        builder = CommandBuilder(max(1, round(timeout)))
        commands = {node_id: builder.build_command(script, *words) for node_id, words in arguments.items()}
        if not commands:
            return {}
        with self.connect() as rpc:
            outputs = dict(Agents(rpc, timeout).run_each(commands))
        results: dict[str, T | NodeError] = {}
        for node_id in commands:
            output = outputs[node_id]
            if isinstance(output, NodeError):
                results[node_id] = output
            elif failure := describe_command_failure(output):
                results[node_id] = NodeError(failure, node=node_id)
            else:
                try:
                    results[node_id] = parse(node_id, split_lines(output.stdout))
                except NodeError as error:
                    results[node_id] = NodeError(error.message, node=node_id)
                except ValueError:
                    results[node_id] = NodeError("the node's reply is malformed", node=node_id)
        return results


def _build_check_arguments(checks: Mapping[str, Sequence[str]]) -> list[str]:
    """Return the arguments for ``health.sh``. ``checks`` maps each check name to the check's arguments."""
    builder = CommandBuilder(CHECK_SECONDS)
    words = [*build_daemons_arguments(), build_probes_program()]
    for name, arguments in checks.items():
        words += [name, builder.build_command(f"health-{name}", *arguments)]
    return words


def _parse_health(_node_id: str, lines: list[str]) -> HealthSample:
    return parse_health(split_check_outputs(lines, [check.name for check in CHECKS]))


def _parse_result(lines: list[str], result_type: object) -> Any:
    (line,) = lines
    if isinstance(result := parse_reply(line, result_type), NodeError):
        raise result
    return result


def _parse_success(_node_id: str, lines: list[str]) -> None:
    _parse_result(lines, None)


def _build_removal_manifest(resources: Collection[tuple[str, str]]) -> str:
    """Return Puppet code that removes resources. The caller must have checked that the types are plain words."""
    quoted = ((resource_type, re.sub(r"(['\\])", r"\\\1", title)) for resource_type, title in sorted(resources))
    return " ".join(f"{resource_type} {{ '{title}': ensure => absent }}" for resource_type, title in quoted)
