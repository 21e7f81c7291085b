"""Named steps at which a test can kill or suspend this process, to simulate a power failure.

With ``CONFIGDB_SYNC_FAILPOINT=NAME[:COUNT[:SIGNAL]]``, the process sends itself SIGNAL (``KILL`` by default, or
``STOP``) when it reaches the step NAME for the COUNT-th time (default 1). Without the variable, failpoints do nothing.
"""

import os
import signal
import threading

VARIABLE = "CONFIGDB_SYNC_FAILPOINT"


class Failpoint:
    """Sends a signal to this process when a step has been reached a given number of times."""

    def __init__(self, spec: str) -> None:
        name, _, options = spec.partition(":")
        count, _, signal_name = options.partition(":")
        self._name = name
        self._remaining_hits = int(count or 1)
        self._signal = signal.Signals[f"SIG{signal_name or 'KILL'}"]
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
