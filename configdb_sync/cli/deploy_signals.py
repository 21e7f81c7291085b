"""Stop a rollout safely when the process receives a signal."""

import os
import signal
import threading
from contextlib import suppress

from configdb_sync.core.deploy.interruption import Interruption


class SignalHandler:
    """Converts signals into a request to stop the rollout safely.

    Only a second Ctrl-C terminates the process. Other repeated signals do not, because a closing terminal and the
    ``timeout`` command both send their signal twice. After SIGHUP, the current batch is finished and checked, because
    nobody would see a warning about an unchecked value.
    """

    def __init__(self) -> None:
        self.interruption = Interruption()
        self._has_had_ctrl_c = False
        # Signals that are ignored, as under nohup, must remain ignored. Only the main thread can install handlers.
        is_main_thread = threading.current_thread() is threading.main_thread()
        self._previous_handlers = {
            number: handler
            for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
            if is_main_thread and (handler := signal.getsignal(number)) not in {signal.SIG_IGN, None}
        }

    def install(self) -> None:
        """Install the signal handlers."""
        for number in self._previous_handlers:
            signal.signal(number, self._handle)

    def uninstall(self) -> None:
        """Restore the previous signal handlers."""
        for number, handler in self._previous_handlers.items():
            signal.signal(number, handler)

    def _handle(self, number: int, _frame: object) -> None:
        is_ctrl_c = number == signal.SIGINT
        if is_ctrl_c and self._has_had_ctrl_c:
            raise KeyboardInterrupt
        self._has_had_ctrl_c |= is_ctrl_c
        cause = "Ctrl-C" if is_ctrl_c else signal.Signals(number).name
        self.interruption.request(cause, roll_back=number != signal.SIGHUP)
        advice = " Press Ctrl-C again to exit now and leave the batch unfinished." if is_ctrl_c else ""
        # The signal may have come in the middle of a write to sys.stderr, which is not reentrant.
        with suppress(OSError):
            os.write(2, f"\nStopping. The current batch will be finished or rolled back first.{advice}\n".encode())
