"""Helpers to prepare and inspect ConfigDB, and to kill runs."""

from __future__ import annotations

import json
import os
import signal
import traceback
from collections.abc import Callable
from typing import Any

from configdb_sync.common import failpoints
from configdb_sync.common.exit_codes import ExitCode
from tests.support.product import SKIP_TYPO_CHECKS, Product


def run_config(product: Product, command: str, data_source: str, node: str | None, *options: object, env: int) -> str:
    """Run a ``config`` command on a node's document, or on the root level's if ``node`` is None."""
    level = () if node is None else ("--level", f"nodes={node}")
    result = product("config", command, "--env", env, "-r", data_source, *level, *options)
    assert result.code == ExitCode.OK, result.out + result.err
    return result.out


def set_override(
    product: Product, data_source: str, node: str | None, key: str, value: Any, *options: object, env: int = 5
) -> None:
    assignment = ("--key", key, "--type", "json", "--value", json.dumps(value))
    run_config(product, "override", data_source, node, *SKIP_TYPO_CHECKS, *assignment, *options, env=env)


def remove_override(product: Product, data_source: str, node: str | None, key: str, *, env: int = 5) -> None:
    run_config(product, "rm-override", data_source, node, "--key", key, env=env)


def get_values(product: Product, data_source: str, node: str, *, env: int = 5) -> Any:
    return json.loads(run_config(product, "get", data_source, node, "--values", "--format", "json", env=env))


def get_effective(product: Product, data_source: str, node: str, *, env: int = 5) -> Any:
    return json.loads(run_config(product, "get", data_source, node, "--format", "json", env=env))


def delete_local_records(product: Product) -> None:
    """Delete the local database, as on a new master. ConfigDB keeps the digests of the records."""
    for path in product.state.glob("configdb-sync.sqlite*"):
        path.unlink()


def fork(action: Callable[[], object], failpoint: str | None = None) -> int:
    """Call ``action`` in a child process that is killed at the failpoint, and return the child's process ID.

    Forking is much faster than starting a new interpreter.
    """
    process_id = os.fork()
    if process_id == 0:
        try:
            if failpoint is not None:
                failpoints._failpoint = failpoints.Failpoint(failpoint)
            action()
            os._exit(0)
        except BaseException:
            traceback.print_exc()
            os._exit(1)
    return process_id


def wait_for_child(process_id: int) -> bool:
    """Wait for a child process from ``fork``, and return whether it was killed."""
    exit_code = os.waitstatus_to_exitcode(os.waitpid(process_id, 0)[1])
    assert exit_code in {0, -signal.SIGKILL}, "the child raised an exception; see standard error"
    return exit_code == -signal.SIGKILL
