"""The boundary between the work that Puppet depends on and everything else that a sync does.

Reading, uploading, verifying and writing the files are required. So are the records that a later revert or block
depends on: the sync records, the ledger, the node index, the hierarchy and the approvals. All other work is an
*optional step*. A bug in an optional step is reported, but must not fail someone's deployment.
"""

import logging
import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from enum import StrEnum

from configdb_sync.basics.common.redaction import format_traceback, locate_exception
from configdb_sync.errors import ConfigDBSyncError

STRICT_VARIABLE = "CONFIGDB_SYNC_STRICT"
"""If this environment variable is set, unexpected exceptions are raised after they are logged. The tests set it."""

_LOG = logging.getLogger(__name__)


class Step(StrEnum):
    """The optional steps. Each value completes the sentence "cannot ..."."""

    TRACKING = "track which keys are deployed"
    ROLLOUTS = "update the rollout history"
    UNFINISHED = "finish an interrupted change"
    COUNTS = "count the overridden keys"
    FINGERPRINTS = "record which nodes are in sync"
    GLOBALS = "find Fuel's values for the overrides that were copied to globals.yaml"
    WARNINGS = "check for warnings"
    REPORT = "build the report"
    HISTORY = "update the sync history"
    STATUS = "update the status"
    FINDINGS = "update the findings"
    NOTIFICATIONS = "notify the Fuel UI"
    LINK = "update the link in the Fuel UI"


@dataclass
class OptionalSteps:
    """Runs the optional steps of one operation, and collects their unexpected exceptions. Threads may share it.

    Attributes:
        is_strict: Whether unexpected exceptions are raised instead. This suits a plan, whose only result is a report.
        failures: The type and location of each step's first unexpected exception. They contain no secrets.
    """

    is_strict: bool = False
    failures: dict[Step, str] = field(default_factory=dict)

    @contextmanager
    def guard(self, step: Step) -> Iterator[None]:
        """Log and record an unexpected exception in the ``with`` block, and continue after the block.

        A ``ConfigDBSyncError``, such as a ConfigDB outage, is raised as usual, because the failure policy covers it.
        """
        try:
            yield
        except Exception as error:
            if self.is_strict or isinstance(error, ConfigDBSyncError):
                raise
            # The same bug may occur on a thousand nodes, so only its first traceback is logged.
            if step not in self.failures:
                self.failures[step] = locate_exception(error)
                _LOG.error("cannot %s because of an internal error\n%s", step, format_traceback(error))
            if os.environ.get(STRICT_VARIABLE):
                raise

    @contextmanager
    def attempt(self, step: Step) -> Iterator[None]:
        """Like ``guard``, but also continue after a ``ConfigDBSyncError``, which is logged as a warning."""
        with log_errors(f"cannot {step}"), self.guard(step):
            yield


@contextmanager
def log_errors(problem: str, level: int = logging.WARNING) -> Iterator[None]:
    """Log a ``ConfigDBSyncError`` in the ``with`` block as the cause of ``problem``, and continue after the block."""
    try:
        yield
    except ConfigDBSyncError as error:
        _LOG.log(level, "%s: %s", problem, error)


def describe_failures(failures: Mapping[Step, str]) -> str:
    """Format ``OptionalSteps.failures`` as one line."""
    return "internal error: " + ", ".join(f"cannot {step} ({cause})" for step, cause in failures.items())
