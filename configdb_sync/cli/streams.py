"""Guard the standard streams, so that a command runs to completion even if its output pipe is closed.

For example, ``plan`` returns its normal exit code in ``configdb-sync plan | head -1``, and a sync continues if its log
is closed.
"""

import contextlib
import io
import os
import select
import sys
from typing import Any, TextIO

from configdb_sync.errors import SettingsError


class GuardedStream(io.RawIOBase):
    """An output stream for a file descriptor. After a write fails, all further output is discarded.

    If ``raise_errors`` is true, the failed write raises ``SettingsError``. A broken pipe never raises an error, so that
    a command still finishes when its output is piped to ``head``.
    """

    def __init__(self, descriptor: int, *, raise_errors: bool) -> None:
        super().__init__()
        self._descriptor = descriptor
        self._raise_errors = raise_errors
        self._has_failed = False

    def fileno(self) -> int:
        """Return the descriptor."""
        return self._descriptor

    def isatty(self) -> bool:
        """Return whether the stream is a terminal."""
        return os.isatty(self._descriptor)

    def writable(self) -> bool:
        """Return True."""
        return True

    def write(self, data: Any, /) -> int:
        """Write as much as possible and return the number of bytes. Blocks until the descriptor is ready."""
        while not self._has_failed:
            try:
                return os.write(self._descriptor, data)
            except BlockingIOError:
                select.select((), (self._descriptor,), ())
            except OSError as error:
                self._has_failed = True
                if self._raise_errors and not isinstance(error, BrokenPipeError):
                    raise SettingsError(
                        f"cannot write the output: {error.strerror}", hint="redirect the output to another file"
                    ) from None
        return len(data)


def guard_standard_streams() -> None:
    """Wrap ``sys.stdout`` and ``sys.stderr`` in ``GuardedStream``, so that a closed pipe does not stop the command.

    A stream that other code has already replaced, for example to capture the output, is left unchanged.
    """
    for descriptor in (0, 1, 2):
        # Reopen closed descriptors. Otherwise, a database could be opened as descriptor 1, and output would corrupt it.
        with contextlib.suppress(OSError):
            os.fstat(descriptor)
            continue
        os.set_inheritable(os.open(os.devnull, os.O_RDWR), True)
    if sys.stdin is None:
        sys.stdin = open(0, encoding="utf-8", closefd=False)  # noqa: SIM115
    if sys.stdout is sys.__stdout__:
        sys.stdout = _guard_stream(sys.__stdout__, 1, raise_errors=True)
    if sys.stderr is sys.__stderr__:
        sys.stderr = _guard_stream(sys.__stderr__, 2, raise_errors=False)


def _guard_stream(stream: TextIO | None, descriptor: int, *, raise_errors: bool) -> TextIO:
    """Return a text stream that writes to the descriptor through ``GuardedStream``, with the settings of ``stream``."""
    encoding, line_buffering = "utf-8", True
    if isinstance(stream, io.TextIOWrapper):
        stream.flush()
        # With PYTHONUNBUFFERED, line_buffering is off. Turn it on, or progress would only appear at the end.
        encoding, line_buffering = stream.encoding, stream.line_buffering or stream.write_through
    # Escape undecodable file names, and characters that cannot be encoded, instead of raising an error.
    return io.TextIOWrapper(
        io.BufferedWriter(GuardedStream(descriptor, raise_errors=raise_errors)),
        encoding=encoding,
        errors="backslashreplace",
        line_buffering=line_buffering,
    )
