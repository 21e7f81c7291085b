"""Run a function in several worker processes, restart workers that die, and stop all workers together."""

import asyncio
import logging
import multiprocessing
import os
import signal
from collections.abc import Awaitable, Callable
from dataclasses import asdict
from functools import partial
from multiprocessing.connection import Connection, wait
from multiprocessing.process import BaseProcess

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.errors import ConfigDBSyncError

log = logging.getLogger(__name__)

STOP_SECONDS = 10
"""How long the requests in progress may take once the service is told to stop."""
_RESTART_SECONDS = 1.0
_HANDLED_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)

Work = Callable[[Callable[[], None], asyncio.Event], Awaitable[None]]
"""The coroutine function that each worker runs, called as ``work(report_ready, stop_requested)``.

It must call ``report_ready`` when it has started, and return after the ``stop_requested`` event is set.
"""


class WorkerPool:
    """A pool of forked processes that each call ``work``.

    The workers exit together with the parent process, even if the parent is killed. ``tornado.process.fork_processes``
    is not used, because it cannot stop its workers or report startup failures.
    """

    def __init__(self, work: Work, count: int) -> None:
        self._work = work
        self._count = count
        self._clock = SystemClock()
        self._context = multiprocessing.get_context("fork")
        self._processes: list[BaseProcess] = []
        # Nothing is written to this pipe. The workers see EOF on it when the parent process has exited.
        self._lifeline, self._lifeline_writer = os.pipe()

    def run(self, on_ready: Callable[[], None], on_stopping: Callable[[], None]) -> None:
        """Run the workers until SIGTERM, SIGINT or a hangup. Raises ``ConfigDBSyncError`` if they cannot start."""
        previous_handlers = {number: signal.signal(number, _interrupt_once) for number in _HANDLED_SIGNALS}
        if previous_handlers[signal.SIGHUP] == signal.SIG_IGN or not _has_terminal():
            # Under nohup or systemd, SIGHUP is not a request to stop. If the service exited, systemd would not restart
            # it.
            signal.signal(signal.SIGHUP, lambda *_: log.warning("ignored SIGHUP; restart to apply new settings"))
        try:
            for report in [self._start_worker() for _ in range(self._count)]:
                _wait_until_ready(report)
            on_ready()
            while True:
                self._replace_next_dead_worker()
        except KeyboardInterrupt:
            pass
        finally:
            _ignore_signals()
            on_stopping()
            self._stop_workers()
            for number, handler in previous_handlers.items():
                signal.signal(number, handler)

    def _start_worker(self) -> Connection:
        """Fork a worker, and return the pipe on which it reports whether it started."""
        reader, writer = self._context.Pipe(duplex=False)
        process = self._context.Process(target=self._run_worker, args=(writer,))
        # Until the child has its own handlers, a signal would raise an exception in the middle of the fork.
        signal.pthread_sigmask(signal.SIG_BLOCK, _HANDLED_SIGNALS)
        try:
            with writer:
                process.start()
            self._processes.append(process)
        finally:
            signal.pthread_sigmask(signal.SIG_UNBLOCK, _HANDLED_SIGNALS)
        return reader

    def _replace_next_dead_worker(self) -> None:
        sentinels = wait([process.sentinel for process in self._processes])
        process = next(process for process in self._processes if process.sentinel in sentinels)
        process.join()
        self._processes.remove(process)
        log.warning("worker %s exited with status %s; starting a new worker", process.pid, process.exitcode)
        try:
            _wait_until_ready(self._start_worker())
        except ConfigDBSyncError as error:
            log.error("the new worker cannot start: %s", error)
            self._clock.sleep(_RESTART_SECONDS)

    def _stop_workers(self) -> None:
        for process in self._processes:
            process.terminate()
        deadline = self._clock.monotonic() + STOP_SECONDS
        for process in self._processes:
            process.join(max(0.0, deadline - self._clock.monotonic()))
            process.kill()
            process.join()
        os.close(self._lifeline)
        os.close(self._lifeline_writer)

    def _run_worker(self, report: Connection) -> None:
        os.close(self._lifeline_writer)
        # The parent also receives these signals, and then stops the workers.
        for number in (signal.SIGINT, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        signal.signal(signal.SIGALRM, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, _HANDLED_SIGNALS)
        try:
            asyncio.run(self._work_until_stopped(report))
        except ConfigDBSyncError as error:
            report.send(partial(type(error), **asdict(error)))  # The error itself would not survive pickling.
            raise SystemExit(1) from None

    async def _work_until_stopped(self, report: Connection) -> None:
        loop, stop_requested = asyncio.get_running_loop(), asyncio.Event()

        def request_stop() -> None:
            loop.remove_reader(self._lifeline)
            stop_requested.set()
            signal.alarm(STOP_SECONDS)  # This ends the process even if a thread hangs and the parent is gone.

        def report_ready() -> None:
            loop.add_reader(self._lifeline, request_stop)
            loop.add_signal_handler(signal.SIGTERM, request_stop)
            report.send(None)

        await self._work(report_ready, stop_requested)


def _interrupt_once(*_: object) -> None:
    """Raise ``KeyboardInterrupt`` for the first signal, and ignore all later signals.

    A closing terminal sends a second signal, which must not interrupt the shutdown.
    """
    _ignore_signals()
    raise KeyboardInterrupt


def _ignore_signals() -> None:
    for number in _HANDLED_SIGNALS:
        signal.signal(number, lambda *_: None)  # With SIG_IGN, Python would print an error for a pending signal.


def _has_terminal() -> bool:
    """Return whether this process has a controlling terminal."""
    try:
        os.close(os.open(os.ctermid(), os.O_RDONLY))
    except OSError:
        return False
    return True


def _wait_until_ready(report: Connection) -> None:
    """Wait for a worker to start. Raises ``ConfigDBSyncError`` if the startup fails."""
    with report:
        try:
            create_error = report.recv()
        except EOFError:
            raise ConfigDBSyncError("a worker exited during startup", hint="see the log for the cause") from None
    if create_error is not None:
        raise create_error()
