"""A request to stop a rollout before its end (U39).

Unlike ``KeyboardInterrupt``, it takes effect only where the rollout can leave the nodes in a known state:

==================  ====================================  ===================================
the rollout is      without ``roll_back``                 with it
==================  ====================================  ===================================
between batches     stops                                 the same
in a direct batch   finishes and checks it, then stops    puts the old lines back, then stops
in a rollback       finishes and checks it, then stops    the same
in Fuel's tasks     follows and checks them, then stops   the same
==================  ====================================  ===================================
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from configdb_sync.core.deploy.report import RETRY_HINT
from configdb_sync.errors import ConfigDBSyncError

POLL_SECONDS = 1.0
"""How often a long wait looks for a request."""


@dataclass(eq=False)
class RolloutInterruptedError(ConfigDBSyncError):
    """A rollout has stopped on request.

    ``unwell`` has, by node ID, the health items that a check had already found broken. That is the likeliest reason
    to press Ctrl-C, so the batch's values then count as failed.
    """

    unwell: Mapping[str, frozenset[str]] = field(default_factory=dict)


@dataclass
class Interruption:
    """Pass one to ``Environment.deploy``, and call ``request`` from a signal handler, a listener or another thread.

    Attributes:
        cause: What has asked first, such as ``Ctrl-C``, or None.
    """

    cause: str | None = None
    wants_rollback: bool = False

    def request(self, cause: str, *, roll_back: bool = True) -> None:
        """Have the rollout start no further batch. With ``roll_back``, a direct batch is taken back at once."""
        self.cause = self.cause or cause
        self.wants_rollback |= roll_back

    def check(self) -> None:
        """Raise ``RolloutInterruptedError`` after any request."""
        if self.cause is not None:
            raise RolloutInterruptedError(
                f"the rollout was interrupted by {self.cause}", hint=f"to go on, {RETRY_HINT}"
            )

    def check_rollback(self) -> None:
        """Raise ``RolloutInterruptedError`` after a request for a rollback."""
        if self.wants_rollback:
            self.check()
