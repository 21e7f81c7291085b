"""Named steps at which a test can kill or suspend this process, to simulate a power failure.

With ``CONFIGDB_SYNC_FAILPOINT=NAME[:COUNT[:SIGNAL]]``, the process sends itself SIGNAL (``KILL`` by default, or
``STOP``) when it reaches the step NAME for the COUNT-th time (default 1). Without the variable, failpoints do nothing.
"""

import os
import signal
import threading

VARIABLE = "CONFIGDB_SYNC_FAILPOINT"

RUN_NAMES = frozenset(
    {
        "run-started",
        "environment-created",
        "before-upload",
        "after-upload",
        "before-record",
        "after-record",
        "before-write",
        "after-write",
        "after-confirm",
        "node-done",
        "run-done",
    }
)
"""The failpoints in a sync, in order. From ``before-upload`` on, they are reached once per document or node."""

TENANT_NAMES = frozenset(
    {
        "tenant-marked",
        "tenant-purged",
        "tenant-moved",
        "component-created",
        "component-attached",
        "definition-moved",
        "definition-deleted",
        "outbox-done",
    }
)
"""The failpoints in a tenant change, which updates the tenant registry first and then ConfigDB."""

RULES_NAMES = frozenset({"rules-written", "render-announced", "render-written"})
"""The failpoints in changing and rendering rules. The ``render-*`` failpoints occur once per node and document."""

ENCRYPTION_NAMES = frozenset({"database-marked", "rows-converted", "database-converted"})
"""The steps of encrypting a database. ``rows-converted`` is reached after each batch of rows."""

RESTORE_NAMES = frozenset(
    {"backup-unpacked", "backup-verified", "database-kept", "secrets-restored", "database-emptied", "database-restored"}
)
"""The failpoints in restoring a backup. The ``database-*`` failpoints can be reached once per database."""

EXPORT_NAMES = frozenset({"backup-written", "dump-file-written"})
"""The steps at which a backup or a dump is still in its staging directory."""

DEPLOY_NAMES = frozenset({"transaction-recorded", "transaction-requested", "transaction-started", "transaction-ended"})
"""The failpoints in each Nailgun transaction that a rollout starts."""

_ALL_NAMES = RUN_NAMES.union(RESTORE_NAMES, EXPORT_NAMES, TENANT_NAMES, RULES_NAMES, ENCRYPTION_NAMES, DEPLOY_NAMES)

_SIGNALS = {"KILL": signal.SIGKILL, "STOP": signal.SIGSTOP}


class Failpoint:
    """Sends a signal to this process when a step has been reached a given number of times."""

    def __init__(self, spec: str) -> None:
        name, _, options = spec.partition(":")
        count, _, signal_name = options.partition(":")
        count, signal_name = count or "1", signal_name or "KILL"
        if name not in _ALL_NAMES or not count.isdigit() or signal_name not in _SIGNALS:
            raise ValueError(
                f"{VARIABLE} is {spec!r}; use NAME[:COUNT[:KILL|STOP]], where NAME is one of {sorted(_ALL_NAMES)}"
            )
        self._name = name
        self._remaining_hits = int(count)
        self._signal = _SIGNALS[signal_name]
        self._lock = threading.Lock()

    def hit(self, name: str) -> None:
        """Record that the step ``name`` was reached, and send the signal once the configured count is reached."""
        if name != self._name:
            return
        with self._lock:
            self._remaining_hits -= 1
            if self._remaining_hits == 0:
                os.kill(os.getpid(), self._signal)


_spec = os.environ.get(VARIABLE)
_failpoint = Failpoint(_spec) if _spec else None


def hit(name: str) -> None:
    """Report that the process has reached the step ``name``."""
    if _failpoint is not None:
        _failpoint.hit(name)
