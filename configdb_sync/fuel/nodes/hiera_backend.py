"""Removes the Hiera backend from nodes, using the same Ruby code as the ``configdb_hiera_off`` task.

The code is sent with the command, so the removal does not depend on the plugin being installed on the node.
"""

import shutil
import subprocess
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

import msgspec

from configdb_sync.errors import NodeError, SettingsError
from configdb_sync.fuel.mcollective.outcomes import Rpc
from configdb_sync.fuel.nodes.node_files import escape_name, is_printable_name
from configdb_sync.fuel.nodes.remote.agents import Agents
from configdb_sync.fuel.nodes.remote.command_output import CommandOutput, describe_command_failure
from configdb_sync.fuel.nodes.remote.commands import CommandBuilder

RUBY_LIBRARY_DIR = Path("deployment_scripts/puppet/configdb/lib/configdb_hiera")
"""The location of the Ruby code, relative to the directory that contains this package."""

_RUBY_FILES = (
    "errors",
    "private_files",
    "settings",
    "yaml_files",
    "setup/hiera_yaml",
    "setup/installation",
    "setup/removal",
)
_RUBY_ENTRY_POINT = "ConfigdbHiera::Setup::Removal.main(*ARGV)\n"
_OUTPUT_PREFIX = b"configdb-sync 1 "
_LOCAL_TIMEOUT_SECONDS = 60


@dataclass(frozen=True)
class RemovalRequest:
    """Options for removing the Hiera backend.

    ``explicit_nodes`` is true if the user selected specific nodes. The backend is then removed even from a node whose
    environment cannot be determined.
    """

    environment: int
    explicit_nodes: bool
    dry_run: bool

    @property
    def arguments(self) -> tuple[str, str, str]:
        """The arguments to pass to the Ruby program after the root directory."""
        return str(self.environment), "yes" if self.explicit_nodes else "no", "dry-run" if self.dry_run else "remove"


class BackendRemoval(msgspec.Struct, frozen=True):
    """The outcome of removing the Hiera backend from one node.

    Attributes:
        result: The outcome, such as ``removed`` or ``failed``. ``installed`` means that a dry run found the backend.
            ``skipped`` means that the node belongs to a different environment.
        paths: The files that were removed or, in a dry run, would be removed.
        kept_config: The path of the backend's settings file, if an operator wrote it by hand. The file is left on the
            node, and is reported because it may contain a password.
        other_environment: The ID of the environment that a skipped node belongs to.
    """

    node: str
    result: Literal["removed", "installed", "not-installed", "skipped", "failed"]
    paths: tuple[str, ...] = ()
    kept_config: str | None = None
    other_environment: int | None = None
    message: str | None = None
    hint: str | None = None


class _RemovalReport(msgspec.Struct):
    """The JSON that the Ruby program prints."""

    environment: int | None
    paths: tuple[str, ...]
    operator_config: str | None
    error: str | None


def build_removal_program(package_parent: Path) -> bytes:
    """Assemble the Ruby program from the files below ``package_parent``, the parent of the ``configdb_sync`` package.

    Raises ``SettingsError`` if a file is missing.
    """
    try:
        ruby_sources = [(package_parent / RUBY_LIBRARY_DIR / f"{name}.rb").read_bytes() for name in _RUBY_FILES]
    except OSError as error:
        raise SettingsError(
            f"cannot read the Hiera backend's code: {error.filename}: {error.strerror}",
            hint="run the configdb-sync that is installed with the plugin, or run it from a source checkout",
        ) from error
    return b"\n".join([*ruby_sources, _RUBY_ENTRY_POINT.encode()])


def remove_over_bus(
    rpc: Rpc, program: bytes, node_ids: Sequence[str], request: RemovalRequest, *, timeout: float
) -> Iterator[BackendRemoval | NodeError]:
    """Remove the backend over MCollective and yield one result per node as it arrives. Raises ``BusError``."""
    command = CommandBuilder(max(1, round(timeout))).build_ruby_command(program, "/", *request.arguments)
    for node_id, output in Agents(rpc, timeout).run_all(command, node_ids):
        yield output if isinstance(output, NodeError) else _build_removal_result(node_id, output, request)


def remove_in_trees(
    root: Path, program: bytes, node_ids: Sequence[str], request: RemovalRequest
) -> Iterator[BackendRemoval | NodeError]:
    """Remove the backend from the local trees ``<root>/node-<id>`` and yield one result per node.

    Raises ``SettingsError`` if Ruby is not installed.
    """
    ruby_path = shutil.which("ruby")
    if ruby_path is None:
        raise SettingsError("ruby is not installed", hint="install Ruby, or remove the backend over MCollective")
    for node_id in node_ids:
        node_dir = root / f"node-{node_id}"
        if not is_printable_name(node_id) or "/" in node_id or node_dir.is_symlink() or not node_dir.is_dir():
            yield NodeError(f"{escape_name(str(node_dir))} is not a node directory", node=node_id)
            continue
        command = [ruby_path, "-", str(node_dir), *request.arguments]
        try:
            process = subprocess.run(  # noqa: S603  # the program is ours, and the directory is only an argument
                command, input=program, capture_output=True, check=False, timeout=_LOCAL_TIMEOUT_SECONDS
            )
        except subprocess.TimeoutExpired:
            yield NodeError(f"the removal timed out after {_LOCAL_TIMEOUT_SECONDS} s", node=node_id)
        else:
            yield _build_removal_result(
                node_id, CommandOutput(process.stdout, process.stderr, process.returncode), request
            )


def _build_removal_result(node_id: str, output: CommandOutput, request: RemovalRequest) -> BackendRemoval | NodeError:
    """Turn a node's output into its result, or into an error if the removal failed or the environment is wrong."""
    report = _parse_report(output.stdout)
    failure = describe_command_failure(output)
    if failure or report is None:
        return NodeError(failure or "the node's reply is malformed", node=node_id)
    if report.error is not None:
        return NodeError(escape_name(report.error), node=node_id)
    environment, paths = report.environment, tuple(map(escape_name, report.paths))
    if environment == request.environment or (environment is None and (request.explicit_nodes or not paths)):
        kept_config = report.operator_config and escape_name(report.operator_config)
        result: Literal["installed", "removed"] = "installed" if request.dry_run else "removed"
        return BackendRemoval(node_id, result if paths else "not-installed", paths, kept_config)
    if environment is None:
        return NodeError(
            f"the Hiera backend is installed ({', '.join(paths)}), but the node's environment is unknown",
            hint=f'to remove the backend anyway, select the node with `node="{node_id}"`',
            node=node_id,
        )
    if request.explicit_nodes:
        return NodeError(
            f"the node belongs to environment {environment}, not {request.environment}",
            hint="the node was not changed; check the node ID and the environment",
            node=node_id,
        )
    return BackendRemoval(node_id, "skipped", other_environment=environment)


def _parse_report(stdout: bytes) -> _RemovalReport | None:
    """Parse the output of the Ruby program, or return None if it is malformed."""
    if not stdout.startswith(_OUTPUT_PREFIX):
        return None
    try:
        return msgspec.json.decode(stdout.removeprefix(_OUTPUT_PREFIX), type=_RemovalReport)
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return None
