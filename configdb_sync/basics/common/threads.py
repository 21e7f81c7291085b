"""Background calls that must not delay the exit of the process."""

import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextvars import copy_context


def start_thread[Result](function: Callable[[], Result]) -> Future[Result]:
    """Call a function in a daemon thread. An executor's thread would keep the process alive if the call hangs."""
    future: Future[Result] = Future()

    def run() -> None:
        try:
            future.set_result(function())
        except BaseException as error:  # SystemExit is a failure too.
            future.set_exception(error)

    try:
        threading.Thread(target=copy_context().run, args=(run,), daemon=True).start()
    except RuntimeError as error:  # The process has reached its thread limit.
        future.set_exception(error)
    return future
