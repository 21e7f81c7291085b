"""Check and restart the services on nodes over MCollective (U34, U37)."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import TypeVar

from configdb_sync.errors import NodeError
from configdb_sync.fuel.mcollective.outcomes import Rpc
from configdb_sync.fuel.nodes.health import CHECK_SECONDS, CHECKS, HealthSample, parse_health
from configdb_sync.fuel.nodes.option_descriptions import (
    QUESTIONS_FILE,
    OptionDescriptions,
    OptionQuestion,
    build_describe_arguments,
    encode_questions,
    parse_descriptions,
)
from configdb_sync.fuel.nodes.option_lines import (
    FileOptions,
    OptionName,
    build_file_arguments,
    build_type_arguments,
    parse_option_lines,
)
from configdb_sync.fuel.nodes.remote.agents import Agents, get_agent_error
from configdb_sync.fuel.nodes.remote.command_output import (
    describe_command_failure,
    match_lines,
    split_check_outputs,
    split_lines,
)
from configdb_sync.fuel.nodes.remote.commands import CommandBuilder
from configdb_sync.fuel.nodes.supervisors import SUPERVISOR_CHECKS, plan_restart

T = TypeVar("T")

SUPERVISOR_WAIT_SECONDS = 90
"""How long Pacemaker or Apache may take to stop a program, and to start it."""

_MIN_CHECK_TIMEOUT_SECONDS = CHECK_SECONDS + 15
"""A check that hangs must be ended in time for the others to be reported."""
_MIN_TIMEOUT_SECONDS = 300
"""Nova finishes its requests before it stops, which can take minutes."""
_IMPORT_SECONDS = 30
"""How long a busy node may take to import the options of one service."""
_PROGRAM_LINE = re.compile(r"(?P<state>current|outdated) (?P<name>[ -~]{1,256})")


@dataclass(frozen=True)
class NodeServices:
    """Runs commands on many nodes at once. The methods return a result or an error by node ID, or raise ``BusError``.

    Attributes:
        connect: Opens the bus. Each command has its own connection, because an hour may pass between two.
        timeout: The limit, in seconds, for the commands that change nothing.
    """

    connect: Callable[[], AbstractContextManager[Rpc]]
    timeout: float

    @property
    def long_timeout(self) -> float:
        """The limit, in seconds, for Puppet and for a restart. No command takes longer."""
        return max(self.timeout, _MIN_TIMEOUT_SECONDS)

    def check_health(self, node_ids: Collection[str]) -> dict[str, HealthSample | NodeError]:
        """Run all the checks of ``health.CHECKS``, with one request per node."""
        arguments = {
            node_id: _build_check_arguments({check.name: check.get_arguments(node_id) for check in CHECKS})
            for node_id in node_ids
        }
        return self._run("health", arguments, _parse_health, max(self.timeout, _MIN_CHECK_TIMEOUT_SECONDS))

    def describe_options(
        self, questions: Mapping[str, Sequence[OptionQuestion]]
    ) -> dict[str, OptionDescriptions | NodeError]:
        """Ask the installed services about options and their values, given by node ID (U38).

        The values are uploaded into a private directory, because a command is visible in the process list.
        """

        def parse(node_id: str, lines: list[str]) -> OptionDescriptions:
            return parse_descriptions(questions[node_id], lines)

        directories = self._run("describe-begin", dict.fromkeys(questions, ()), _parse_directory, self.timeout)
        errors, arguments = {}, {}
        for node_id, directory in directories.items():
            if isinstance(directory, NodeError):
                errors[node_id] = directory
            elif error := self._upload(node_id, f"{directory}/{QUESTIONS_FILE}", encode_questions(questions[node_id])):
                errors[node_id] = error
            else:
                arguments[node_id] = build_describe_arguments(directory, questions[node_id])
        file_count = len(
            {question.resource_type for node_questions in questions.values() for question in node_questions}
        )
        return {**errors, **self._run("describe", arguments, parse, max(self.timeout, file_count * _IMPORT_SECONDS))}

    def check_programs(
        self, node_ids: Collection[str], path: str, programs: Collection[str]
    ) -> dict[str, Mapping[str, bool] | NodeError]:
        """Return, for each of the programs that runs, whether it started after a file last changed."""
        return self._run("programs", dict.fromkeys(node_ids, (path, *programs)), _parse_programs, self.timeout)

    def read_options(self, options: Mapping[str, Collection[OptionName]]) -> dict[str, FileOptions | NodeError]:
        """Return what the services' files have for some options, given by node ID, with one request per node (U38)."""
        arguments = {node_id: build_type_arguments(names) for node_id, names in options.items() if names}
        return self._run(
            "options-read", arguments, lambda node_id, lines: parse_option_lines(options[node_id], lines), self.timeout
        )

    def save_options(self, options: Mapping[str, Collection[OptionName]]) -> dict[str, NodeError | None]:
        """Keep the options' lines on each node for ``restore_options``. No options merely discard the earlier ones."""
        arguments = {node_id: build_file_arguments(names) for node_id, names in options.items()}
        return self._run("options-save", arguments, lambda *_: None, self.timeout)

    def write_options(self, options: Mapping[str, Collection[OptionName]]) -> dict[str, NodeError | None]:
        """Have Puppet write options with the values in each node's Hiera data, so that no command has a value."""
        arguments = {node_id: build_type_arguments(names) for node_id, names in options.items() if names}
        return self._run("options-write", arguments, lambda *_: None, self.long_timeout)

    def restore_options(self, options: Mapping[str, Collection[OptionName]]) -> dict[str, NodeError | None]:
        """Put back the lines that ``save_options`` has kept. An option that had none is removed."""
        arguments = {node_id: build_file_arguments(names) for node_id, names in options.items()}
        return self._run("options-restore", arguments, lambda *_: None, self.timeout)

    def check_list_support(self, node_ids: Collection[str], resource_type: str) -> dict[str, bool | NodeError]:
        """Return whether each node's Puppet can write several lines for one option of a resource type."""
        arguments = dict.fromkeys(node_ids, (resource_type,))
        return self._run("options-lists", arguments, lambda _, lines: lines == ["all"], self.timeout)

    def restart(self, programs: Mapping[str, Collection[str]]) -> dict[str, frozenset[str] | NodeError]:
        """Restart programs, given by node ID, or start those that are down. Return those for which that was done.

        Pacemaker restarts only that node's instance, and Apache is reloaded once. A program is skipped if it has no
        known supervisor, is unmanaged or disabled in Pacemaker, or would stop a resource that is not in the list.
        """

        def plan(node_id: str, lines: list[str]) -> list[str]:
            steps = plan_restart(programs[node_id], split_check_outputs(lines, SUPERVISOR_CHECKS))
            return [str(SUPERVISOR_WAIT_SECONDS), *steps]

        def parse_restarted(node_id: str, lines: list[str]) -> frozenset[str]:
            return frozenset(programs[node_id]).intersection(lines)

        checks = dict.fromkeys(programs, _build_check_arguments(SUPERVISOR_CHECKS))
        plans = self._run("health", checks, plan, max(self.timeout, _MIN_CHECK_TIMEOUT_SECONDS))
        errors = {node_id: result for node_id, result in plans.items() if isinstance(result, NodeError)}
        arguments = {node_id: result for node_id, result in plans.items() if not isinstance(result, NodeError)}
        return {**errors, **self._run("restart", arguments, parse_restarted, self.long_timeout)}

    def require_quorum(self, node_ids: Collection[str]) -> dict[str, NodeError | None]:
        """Change Pacemaker's ``no-quorum-policy`` from ``ignore`` to ``stop`` in the clusters of these nodes."""
        return self._run("quorum", dict.fromkeys(node_ids, ()), lambda *_: None, self.timeout)

    def remove_resources(self, resources: Mapping[str, Collection[tuple[str, str]]]) -> dict[str, NodeError | None]:
        """Have Puppet ensure that resources are absent. They are given by node ID, as pairs of type and title."""
        manifests = {node_id: [_build_removal_manifest(pairs)] for node_id, pairs in resources.items()}
        return self._run("puppet", manifests, lambda *_: None, self.long_timeout)

    def _upload(self, node_id: str, path: str, content: bytes) -> NodeError | None:
        with self.connect() as rpc:
            (outcome,) = Agents(rpc, self.timeout).upload(path, content, [node_id], overwrite=True)
        return get_agent_error(outcome)

    def _run(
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
    """Return the arguments of ``health.sh``, given those of each check by its name."""
    builder = CommandBuilder(CHECK_SECONDS)
    words = []
    for name, arguments in checks.items():
        words += [name, builder.build_command(f"health-{name}", *arguments)]
    return words


def _parse_directory(_node_id: str, lines: list[str]) -> str:
    (match,) = match_lines(re.compile(r"/[ -~]{1,200}"), lines)
    return match[0]


def _parse_health(_node_id: str, lines: list[str]) -> HealthSample:
    return parse_health(split_check_outputs(lines, [check.name for check in CHECKS]))


def _parse_programs(_node_id: str, lines: list[str]) -> Mapping[str, bool]:
    return {match["name"]: match["state"] == "current" for match in match_lines(_PROGRAM_LINE, lines)}


def _build_removal_manifest(resources: Collection[tuple[str, str]]) -> str:
    """Return Puppet code that removes resources. The caller must have checked that the types are plain words."""
    quoted = ((resource_type, re.sub(r"(['\\])", r"\\\1", title)) for resource_type, title in sorted(resources))
    return " ".join(f"{resource_type} {{ '{title}': ensure => absent }}" for resource_type, title in quoted)
