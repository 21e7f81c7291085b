"""Run the operator's own check on the master after a batch (U37)."""

from __future__ import annotations

import os
import signal
import subprocess
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass, field

from configdb_sync.basics.common.names import natural_sort_key
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.core.deploy.report import RolloutFailedError

PROBE_ITEM = "check:command"
"""Stands for the command among a node's health items. Only a rollout can check it, because it is not stored."""

_STANDARD_ERROR = 2

MISSING_PROBE_HINT = f"give `check` again, or go on without it with `allow_stop={PROBE_ITEM}`"


@dataclass(frozen=True)
class CommandProbe:
    """A shell command that exits with 0 if the cloud is well. It may contain a password, so no message quotes it."""

    command: str = field(repr=False)
    environment_id: int
    timeout_seconds: float = 600

    def run(self, node_ids: Collection[str]) -> RolloutFailedError | None:
        """Run the command for the nodes of a batch, and return an error unless it succeeds."""
        sorted_ids = sorted(node_ids, key=natural_sort_key)
        variables = {"ROLLOUT_ENV": str(self.environment_id), "ROLLOUT_NODES": " ".join(sorted_ids)}
        try:
            exit_code = self._execute(variables)
        except subprocess.TimeoutExpired:
            problem = f"did not end within {self.timeout_seconds:.0f} seconds"
        except OSError as error:
            problem = f"could not be started ({error.strerror})"
        else:
            if exit_code == 0:
                return None
            problem = f"exited with {exit_code}"
        return RolloutFailedError(
            f"the command of `check` {problem} after the deployment of {format_node_ids(sorted_ids)}",
            hint="its output is on standard error",
        )

    def _execute(self, variables: dict[str, str]) -> int:
        # Standard output is reserved for the report, which may be JSON.
        with subprocess.Popen(  # noqa: S602  # running the operator's shell command is the purpose
            self.command,
            shell=True,
            env=os.environ | variables,
            stdin=subprocess.DEVNULL,
            stdout=_STANDARD_ERROR,
            start_new_session=True,
        ) as process:
            try:
                return process.wait(self.timeout_seconds)
            except BaseException:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                raise


def describe_missing_probe(node_ids: Collection[str]) -> str:
    """Return why nodes cannot pass without the command, which is never stored because it may hold a secret."""
    nodes = format_node_ids(sorted(node_ids, key=natural_sort_key))
    return f"the command of an earlier `check` has not succeeded for {nodes}"
