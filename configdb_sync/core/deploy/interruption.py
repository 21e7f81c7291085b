"""Stop a rollout early on request.

Unlike ``KeyboardInterrupt``, a stop request takes effect only when the nodes are in a known state:

=======================  =========================================  ======================
current activity         ``roll_back=False``                        ``roll_back=True``
=======================  =========================================  ======================
between batches          stops                                      the same
writing service options  finishes and checks the batch, then stops  rolls back, then stops
rolling back             finishes and checks the batch, then stops  the same
running Fuel tasks       waits and checks the batch, then stops     the same
=======================  =========================================  ======================
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from configdb_sync.core.deploy.report import RETRY_HINT
from configdb_sync.errors import ConfigDBSyncError

POLL_SECONDS = 1.0
"""How often to check for a stop request during a long wait."""


@dataclass(eq=False)
class RolloutInterruptedError(ConfigDBSyncError):
    """A rollout was stopped on request.

    ``unwell`` contains the services and other health items that were unhealthy when the request arrived, by node ID. If
    there are any, the operator probably stopped the rollout because of them. The batch is then recorded as failed,
    although its health check did not finish.
    """

    unwell: Mapping[str, frozenset[str]] = field(default_factory=dict)


@dataclass
class Interruption:
    """A handle for stopping a running rollout.

    Pass an instance to ``Environment.deploy``, and call ``request`` from a signal handler, a listener or another
    thread.

    Attributes:
        cause: The cause of the first stop request, such as ``Ctrl-C``, or None if there has been no request.
    """

    cause: str | None = None
    wants_rollback: bool = False

    def request(self, cause: str, *, roll_back: bool = True) -> None:
        """Ask the rollout to stop before its next batch.

        If ``roll_back`` is true and the current batch only writes service options, it is rolled back immediately.
        """
        self.cause = self.cause or cause
        self.wants_rollback |= roll_back

    def check(self) -> None:
        """Raise ``RolloutInterruptedError`` if a stop was requested."""
        if self.cause is not None:
            raise RolloutInterruptedError(
                f"the rollout was interrupted by {self.cause}", hint=f"to continue, {RETRY_HINT}", suggests_deploy=True
            )

    def check_rollback(self) -> None:
        """Raise ``RolloutInterruptedError`` if a stop with rollback was requested."""
        if self.wants_rollback:
            self.check()
