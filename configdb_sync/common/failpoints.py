"""Named steps at which a test may end this process as a power cut would, or freeze it (U18).

``CONFIGDB_SYNC_FAILPOINT=NAME[:COUNT[:SIGNAL]]``: the COUNT-th time (default 1) that any thread passes the step NAME,
the process sends itself SIGNAL (``KILL``, the default, or ``STOP``). Without the variable a step costs nothing.
"""

from __future__ import annotations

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
"""The steps of a run in their order; those from ``before-upload`` on are passed once for each document or node."""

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
"""Steps of the tenants' transitions: the registry's transaction, then what follows in ConfigDB."""

TAKEOVER_NAMES = frozenset({"override-copied", "override-confirmed", "override-moved", "override-replaced"})
"""Steps of moving an override out of a directory's document; the last one where it stays in the same document."""

RULES_NAMES = frozenset({"rules-written", "render-announced", "render-written"})
"""Steps of changing rules and of rendering them. The last two are passed for each node and document."""

ENCRYPTION_NAMES = frozenset({"database-marked", "rows-converted", "database-converted"})
"""Steps of encrypting a database; the middle one after each batch of rows."""

_ALL_NAMES = RUN_NAMES | TENANT_NAMES | TAKEOVER_NAMES | RULES_NAMES | ENCRYPTION_NAMES

_SIGNALS = {"KILL": signal.SIGKILL, "STOP": signal.SIGSTOP}


class Failpoint:
    """The step at which to send a signal, and how often it must still be passed before that."""

    def __init__(self, text: str) -> None:
        name, _, rest = text.partition(":")
        count, _, kind = rest.partition(":")
        if name not in _ALL_NAMES or not (count or "1").isdigit() or (kind or "KILL") not in _SIGNALS:
            raise ValueError(
                f"{VARIABLE} is {text!r}; write NAME[:COUNT[:KILL|STOP]], NAME one of {sorted(_ALL_NAMES)}"
            )
        self._name = name
        self._remaining_hits = int(count or "1")
        self._signal = _SIGNALS[kind or "KILL"]
        self._lock = threading.Lock()

    def hit(self, name: str) -> None:
        """Send the signal if this is the step and the time."""
        if name != self._name:
            return
        with self._lock:
            self._remaining_hits -= 1
            if self._remaining_hits == 0:
                os.kill(os.getpid(), self._signal)


_spec = os.environ.get(VARIABLE)
_failpoint = Failpoint(_spec) if _spec else None


def hit(name: str) -> None:
    """Mark that the process passes the step ``name`` (one of those above)."""
    if _failpoint is not None:
        _failpoint.hit(name)
