"""Runs the real node commands in a local shell, with a directory in place of the node's ``/``."""

import os
import shutil
import subprocess
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from configdb_sync.errors import NodeError
from configdb_sync.fuel.mcollective.outcomes import ErrorReply, Outcome, Reply
from configdb_sync.fuel.nodes.node_files import NodeSnapshot, ReadLimits
from configdb_sync.fuel.nodes.remote.command_output import CommandOutput
from configdb_sync.fuel.nodes.remote.commands import CommandBuilder
from configdb_sync.fuel.nodes.remote.reading import RemoteNodeReader
from tests.support.rpc import SequentialRpc
from tests.support.tools import require_tool

SHELL = os.environ.get("CONFIGDB_SYNC_TEST_SHELL", "/bin/sh")
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
MAX_MESSAGE_BYTES = 2_000_000
KERNEL_MAX_ARGUMENT_BYTES = 128 << 10
"""Linux's limit for one argument, which applies to the whole script of ``sh -c``."""


def run_command(
    command: str, path: str = PATH, prefix: Sequence[str] = (), environ: Mapping[str, str] | None = None
) -> CommandOutput:
    """Run a command like the agent does: with ``/bin/sh``, no input and a minimal environment."""
    process = subprocess.run(
        [*prefix, SHELL, "-c", command],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        check=False,
        cwd="/tmp",
        env={"PATH": path, "LC_ALL": "C", **(environ or {})},
    )
    exit_code = process.returncode if process.returncode >= 0 else 128 - process.returncode
    return CommandOutput(process.stdout, process.stderr, exit_code)


def read_node(
    root: Path, limits: ReadLimits | None = None, prefix: Sequence[str] = ()
) -> tuple[NodeSnapshot | NodeError, int]:
    """Read the node at ``root`` and return the result and the number of commands. ``prefix`` wraps each command."""
    limits = limits or ReadLimits()
    reader = RemoteNodeReader("46", CommandBuilder(root=str(root), max_file_bytes=limits.file_bytes), limits)
    next_step: str | NodeSnapshot | NodeError = reader.build_first_command()
    command_count = 0
    while isinstance(next_step, str):
        command_count += 1
        output = run_command(next_step, prefix=prefix)
        assert len(output.stdout) < MAX_MESSAGE_BYTES
        next_step = reader.feed(output)
    return next_step, command_count


@dataclass
class ShellRpc(SequentialRpc):
    """A fake bus that runs commands locally and emulates the ``uploadfile`` agent.

    ``requests`` records each agent and its inputs. If ``intercept`` returns an outcome, it replaces the real one.
    """

    path: str = PATH
    environ: Mapping[str, str] | None = None
    intercept: Callable[[str, str, Mapping[str, Any]], Outcome | None] | None = None
    requests: list[tuple[str, Mapping[str, Any]]] = field(default_factory=list)

    def call_node(self, identity: str, agent: str, action: str, data: Mapping[str, Any]) -> Outcome:
        self.requests.append((agent, data))
        outcome = None if self.intercept is None else self.intercept(identity, agent, data)
        if outcome is not None:
            return outcome
        if agent != "execute_shell_command":
            return emulate_upload(identity, data)
        # Without root, a missing OpenSSL is unpacked outside the system's directories.
        search_path = self.path.replace(PATH, f"{PATH}:{Path(require_tool('openssl')).parent}")
        output = run_command(data["cmd"], search_path, environ=self.environ)
        return Reply(identity, {"stdout": output.stdout, "stderr": output.stderr, "exit_code": output.exit_code})

    def discover(self, *, timeout: float, expected: Collection[str] = ()) -> list[str]:
        return ["master", "46"]


def emulate_upload(identity: str, data: Mapping[str, Any]) -> Outcome:
    """Emulate the ``uploadfile`` agent, including its errors."""
    path = Path(data["path"])
    assert len(data["content"]) < MAX_MESSAGE_BYTES
    if not data["content"].strip(b"\n"):
        return ErrorReply(identity, 4, "Cannot validate input content: value should match ^.+$")
    if path.exists() and not data["overwrite"]:
        return ErrorReply(identity, 1, f"{path} exists")
    if not path.parent.is_dir():
        return ErrorReply(identity, 1, f"{path.parent} does not exist")
    try:
        path.write_bytes(data["content"])
    except OSError as error:
        return ErrorReply(identity, 5, f"{error.strerror} @ io_write - {path}")
    if os.geteuid() == 0:
        shutil.chown(path, data["user_owner"], data["group_owner"])
    path.chmod(int(data["permissions"], 8))
    return Reply(identity, {"msg": "File was uploaded!"})


def wrap_program(directory: Path, program: str, script: str) -> str:
    """Wrap ``program`` so that it runs ``script`` first, and return a PATH that finds the wrapper."""
    bin_dir = directory / "bin"
    bin_dir.mkdir(exist_ok=True)
    (bin_dir / program).write_text(f'#!/bin/sh\n{script}\nexec /bin/{program} "$@"\n')
    (bin_dir / program).chmod(0o755)
    return f"{bin_dir}:{PATH}"
