"""Run the operator's ``--check`` command (the *probe*) on the master after each batch."""

import math
import os
import signal
import subprocess
from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import dataclass, field

from configdb_sync.basics.common.package import PACKAGE_DIRECTORY
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.core.deploy.report import CheckFailedError

PROBE_ITEM = "check:command"
"""The health item that represents the ``--check`` command. The command is not stored, so only a rollout can run it."""

_STANDARD_ERROR = 2
_POLL_SECONDS = 0.05
_MAX_READ_BYTES = 2**20

EXAMPLE_CHECK = PACKAGE_DIRECTORY.parent / "services/checks/real-requests"
"""The example script. The plugin and a source checkout contain it, but the Python package alone does not."""

MISSING_PROBE_HINT = f"specify `check` again, or skip the check with `allow_stop={PROBE_ITEM}`"


@dataclass(frozen=True)
class CommandProbe:
    """A shell command that exits with status 0 if the cloud is healthy.

    The command may contain a password, so it is never included in messages.
    """

    command: str = field(repr=False)
    environment_id: int
    timeout_seconds: float = 600

    def run(
        self, node_ids: Collection[str], check_interruption: Callable[[], None] | None = None
    ) -> CheckFailedError | None:
        """Run the command for the nodes of a batch. Return an error if it fails, otherwise None.

        ``check_interruption`` is called regularly during the run. If it raises an exception, the command is killed.
        """
        sorted_ids = sorted(node_ids, key=natural_sort_key)
        variables = {"ROLLOUT_ENV": str(self.environment_id), "ROLLOUT_NODES": " ".join(sorted_ids)}
        try:
            exit_code = self._execute(variables, check_interruption or (lambda: None))
        except subprocess.TimeoutExpired:
            problem = f"did not end within {self.timeout_seconds:.0f} seconds"
        except OSError as error:
            problem = f"could not be started ({error.strerror})"
        else:
            if exit_code == 0:
                return None
            problem = f"exited with {exit_code}"
        return CheckFailedError(
            f"the `check` command {problem} after the deployment of {format_node_ids(sorted_ids)}; see its output on"
            " standard error"
        )

    def _execute(self, variables: dict[str, str], check_interruption: Callable[[], None]) -> int:
        # Run the command in its own session and capture its output. Otherwise, a terminal signal or a closed terminal
        # could kill it, which would be mistaken for a failed check.
        with subprocess.Popen(  # noqa: S602  # running the operator's shell command is the purpose
            self.command,
            shell=True,
            env=os.environ | variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        ) as process:
            try:
                return self._wait(process, check_interruption)
            except BaseException:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                raise

    def _wait(self, process: subprocess.Popen[bytes], check_interruption: Callable[[], None]) -> int:
        assert process.stdout is not None
        descriptor = process.stdout.fileno()
        os.set_blocking(descriptor, False)
        for _ in range(math.ceil(self.timeout_seconds / _POLL_SECONDS)):
            check_interruption()
            # Wait for the process instead of for EOF, because a background process may keep the pipe open.
            with suppress(subprocess.TimeoutExpired):
                process.wait(_POLL_SECONDS)
            _forward_output(descriptor)
            if process.returncode is not None:
                return process.returncode
        raise subprocess.TimeoutExpired("check", self.timeout_seconds)


def _forward_output(descriptor: int) -> None:
    """Copy pending output from a pipe to standard error, ignoring errors.

    Standard output is reserved for the report.
    """
    with suppress(OSError):
        output = os.read(descriptor, _MAX_READ_BYTES)
        while output:
            output = output[os.write(_STANDARD_ERROR, output) :]


def describe_missing_probe(node_ids: Collection[str]) -> str:
    """Return the error message for nodes that have not yet passed the ``--check`` command of an earlier rollout.

    The operator must specify the command again. It is never stored, because it may contain a secret.
    """
    return f"the `check` command from an earlier rollout has not succeeded for {format_node_ids(node_ids)}"
