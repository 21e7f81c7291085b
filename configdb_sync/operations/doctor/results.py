"""The result types for ``doctor`` checks, and helpers that convert a raised error to a failed result."""

from collections.abc import Callable
from typing import Literal

import msgspec

from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.errors import ConfigDBSyncError


class NodeHealth(msgspec.Struct, frozen=True):
    """The result of contacting one node over MCollective.

    ``not-checked`` means that the node replied to the ping, but its agents were not tested. This applies to the master
    and to nodes that were not selected. ``clock_offset`` is how far the node's clock is ahead, in seconds.
    """

    node: str
    result: Literal["ok", "not-deployed", "failed", "no-reply", "not-checked"]
    file_count: int = 0
    clock_offset: float = 0.0
    message: str | None = None
    hint: str | None = None


class HealthCheck(msgspec.Struct, frozen=True):
    """The result of checking one system. Only the check that contacts the nodes fills in ``nodes``."""

    name: str
    result: Literal["ok", "warning", "failed", "skipped"]
    message: str
    hint: str | None = None
    exit_code: ExitCode = ExitCode.OK
    nodes: tuple[NodeHealth, ...] = ()


def run_check(name: str, check: Callable[[], HealthCheck | str | None]) -> HealthCheck:
    """Call ``check`` and convert its outcome to a ``HealthCheck``.

    ``check`` must return a description on success, return None if the system is not used, or raise an error. For any
    other outcome, it returns a ``HealthCheck`` itself.
    """
    try:
        outcome = check()
    except ConfigDBSyncError as error:
        return build_failed_check(name, error)
    if isinstance(outcome, str):
        return HealthCheck(name, "ok", outcome)
    return outcome or HealthCheck(name, "skipped", "not used")


def build_failed_check(name: str, error: ConfigDBSyncError) -> HealthCheck:
    """Return the result of a check that raised ``error``."""
    message = str(error).removesuffix(f" ({error.hint})")
    return HealthCheck(name, "failed", message, error.hint, get_exit_code(error))
