"""Removes the Hiera backend from nodes, with the same Ruby code as the plugin's task ``configdb_hiera_off`` (U15).

The code is sent along, so that it works whichever version of the plugin the node has, and without any.
"""

from __future__ import annotations

import json
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

from configdb_sync.errors import NodeError, SettingsError
from configdb_sync.mcollective.outcomes import Rpc
from configdb_sync.nodes.node_files import escape_name, is_printable_name
from configdb_sync.nodes.remote.agents import Agents
from configdb_sync.nodes.remote.command_output import CommandOutput, describe_command_failure
from configdb_sync.nodes.remote.commands import CommandBuilder

RUBY_LIBRARY_DIR = Path("deployment_scripts/puppet/configdb/lib/configdb_hiera")
"""Where the Ruby code is, below the directory that holds this package."""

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
_T = TypeVar("_T")


@dataclass(frozen=True)
class RemovalRequest:
    """What to do: ``named`` says that the user named these nodes, ``look`` that nothing may be changed."""

    environment: int
    explicit_nodes: bool
    dry_run: bool

    @property
    def arguments(self) -> tuple[str, str, str]:
        """The arguments of the Ruby program, after the root."""
        return str(self.environment), "yes" if self.explicit_nodes else "no", "look" if self.dry_run else "remove"


@dataclass(frozen=True)
class RemovalResult:
    """The result for one node.

    ``found``: paths of the backend's parts; they are removed now, unless the order was to look. ``own``: the
    settings file, if the operator wrote it; it stays. ``other``: the node's environment if it is another one; nothing
    was done then.
    """

    node_id: str
    paths: tuple[str, ...] = ()
    operator_config: str | None = None
    other_environment: int | None = None


def build_removal_program(directory: Path) -> bytes:
    """Return the Ruby program; ``directory`` holds this package. Raises ``SettingsError`` if the code isn't there."""
    try:
        parts = [(directory / RUBY_LIBRARY_DIR / f"{name}.rb").read_bytes() for name in _RUBY_FILES]
    except OSError as error:
        raise SettingsError(
            f"the Hiera backend's code isn't here: {error.filename}: {error.strerror}",
            hint="use configdb-sync of the plugin or of its source directory",
        ) from error
    return b"\n".join([*parts, _RUBY_ENTRY_POINT.encode()])


def remove_over_bus(
    rpc: Rpc, code: bytes, identities: Sequence[str], order: RemovalRequest, *, timeout: float
) -> Iterator[RemovalResult | NodeError]:
    """Remove the backend from nodes; yield one item for each, as they come. Raises ``BusError``."""
    command = CommandBuilder(max(1, round(timeout))).run_ruby(code, "/", *order.arguments)
    for identity, output in Agents(rpc, timeout).run_all(command, identities):
        yield output if isinstance(output, NodeError) else _parse_result(identity, output, order)


def remove_in_trees(
    root: Path, code: bytes, identities: Sequence[str], order: RemovalRequest
) -> Iterator[RemovalResult | NodeError]:
    """Remove the backend from trees ``<root>/node-<id>``; yield one item for each. Raises ``SettingsError`` if this
    machine has no Ruby."""
    ruby = shutil.which("ruby")
    if ruby is None:
        raise SettingsError("there is no ruby on this machine", hint="install it, or use --from mcollective")
    for identity in identities:
        tree = root / f"node-{identity}"
        if not is_printable_name(identity) or "/" in identity or tree.is_symlink() or not tree.is_dir():
            yield NodeError(f"{escape_name(str(tree))} is no directory of a node", node=identity)
            continue
        command = [ruby, "-", str(tree), *order.arguments]
        try:
            done = subprocess.run(  # noqa: S603  # our own program; a directory's name is an argument of it
                command, input=code, capture_output=True, check=False, timeout=_LOCAL_TIMEOUT_SECONDS
            )
        except subprocess.TimeoutExpired:
            yield NodeError("its files take too long", node=identity)
        else:
            yield _parse_result(identity, CommandOutput(done.stdout, done.stderr, done.returncode), order)


def _parse_result(identity: str, output: CommandOutput, order: RemovalRequest) -> RemovalResult | NodeError:
    """Return what a node's answer says."""
    try:
        environment, found, own, error = _parse_report(output.stdout)
    except (ValueError, TypeError, KeyError, RecursionError):
        environment, found, own, error = None, (), None, "its answer can't be understood"
    error = describe_command_failure(output) or error
    if error is not None:
        return NodeError(error, node=identity)
    if environment == order.environment or (environment is None and (order.explicit_nodes or not found)):
        return RemovalResult(identity, found, own)
    if environment is None:
        return NodeError(
            f"has the backend ({', '.join(found)}) and doesn't say of which environment it is",
            hint=f"name it: --node {identity}",
            node=identity,
        )
    if order.explicit_nodes:
        return NodeError(f"belongs to environment {environment}", hint="nothing was changed on it", node=identity)
    return RemovalResult(identity, other_environment=environment)


def _parse_report(stdout: bytes) -> tuple[int | None, tuple[str, ...], str | None, str | None]:
    """Return environment, paths found, the operator's own file and the error of an answer. Raises for any other."""
    answer: Any = json.loads(stdout.removeprefix(_OUTPUT_PREFIX)) if stdout.startswith(_OUTPUT_PREFIX) else None
    environment, found = _checked(answer["environment"], int), _checked(answer["found"], list)
    own, error = _checked(answer["own"], str), _checked(answer["error"], str)
    paths = tuple(escape_name(_checked(path, str) or "") for path in found or ())
    return environment, paths, None if own is None else escape_name(own), None if error is None else escape_name(error)


def _checked(value: Any, kind: type[_T]) -> _T | None:
    if value is not None and (not isinstance(value, kind) or isinstance(value, bool)):
        raise TypeError
    return value
