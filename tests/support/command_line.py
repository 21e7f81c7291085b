"""Run the command line in-process, and record its exit code, its output and its requests to ConfigDB."""

import contextlib
import functools
import hashlib
import io
import json
import os
import re
import stat
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api.wiring import embedded
from configdb_sync.basics.common.optional_steps import STRICT_VARIABLE
from configdb_sync.cli.main import main
from configdb_sync.infrastructure.http import session
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse, Transport
from tests.support import outputs

SKIP_TYPO_CHECKS = ("--new-key", "--new-node", "--change-type")
"""Options of ``override set`` and ``config override`` that turn off the checks for typing mistakes."""

WRITE_METHODS = frozenset({"POST", "PUT", "PATCH", "DELETE"})

_UNKNOWN_COMMAND = re.compile(r"COMMAND \[ARGS\].*Error: No such (command|option)", re.DOTALL)
"""A usage error of a command group: the arguments named none of its commands."""


@dataclass(frozen=True)
class Result:
    """The exit code and output of a command."""

    code: int
    out: str
    err: str

    @property
    def json(self) -> Any:
        """Standard output read as JSON."""
        return json.loads(self.out)


Interceptor = Callable[[HttpRequest], "HttpResponse | None"]
"""Returns a response instead of the server, or None to pass the request on. May raise transport errors."""


@dataclass
class CommandLine:
    """``configdb-sync`` with a private state directory and an embedded ConfigDB whose requests are recorded."""

    state: Path
    requests: list[HttpRequest] = field(default_factory=list)
    interceptor: Interceptor | None = None
    mimics_tuning_box: bool = False
    """Whether the server omits its product header, so that the client treats it as tuning-box."""
    is_remote: bool = False
    """Whether the current command uses an external server, whose retries need real delays."""

    def __call__(
        self, *arguments: object, stdin: str = "", is_misspelled: bool = False, with_state: bool = True
    ) -> Result:
        """Run a command, by default with ``--state``, and validate any JSON that it prints.

        An unknown command fails the test, even one that expects a usage error, unless ``is_misspelled`` is set.
        """
        self.is_remote = "--configdb" in arguments
        if with_state:
            with contextlib.suppress(OSError):  # Some tests pass an unusable path on purpose.
                self.state.mkdir(mode=0o700)
        out, err = io.StringIO(), io.StringIO()
        code: Any = None
        with contextlib.redirect_stdout(out), contextlib.redirect_stderr(err), _redirect_stdin(stdin):
            try:
                main([*map(str, arguments), *(("--state", str(self.state)) if with_state else ())])
            except SystemExit as exit_request:
                code = exit_request.code
        assert is_misspelled or not _UNKNOWN_COMMAND.search(err.getvalue()), err.getvalue()
        outputs.check([*map(str, arguments)], out.getvalue())
        return Result(int(code or 0), out.getvalue(), err.getvalue())

    def pop_writes(self) -> list[HttpRequest]:
        """Return the recorded write requests, and clear the record."""
        writes = [request for request in self.requests if request.method in WRITE_METHODS]
        self.requests.clear()
        return writes


@contextlib.contextmanager
def _redirect_stdin(text: str) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(text.encode())))
        yield


@dataclass(frozen=True)
class _RecordingTransport:
    inner: Transport
    command_line: CommandLine

    @property
    def base_url(self) -> str:
        return self.inner.base_url

    def send(self, request: HttpRequest) -> HttpResponse:
        self.command_line.requests.append(request)
        response = None if self.command_line.interceptor is None else self.command_line.interceptor(request)
        if response is None:
            response = self.inner.send(request)
        if self.command_line.mimics_tuning_box:
            headers = {name: value for name, value in response.headers.items() if name != "server-product"}
            response = HttpResponse(response.status, headers, response.body)
        return response

    def close(self) -> None:
        self.inner.close()


def create_command_line(state: Path, patch: pytest.MonkeyPatch) -> CommandLine:
    """Return a ``CommandLine`` that ignores this machine's settings and records its ConfigDB requests."""
    for name in [name for name in os.environ if name.startswith(("OS_", "CONFIGDB_SYNC_"))]:
        if name not in {"CONFIGDB_SYNC_FIXTURES", STRICT_VARIABLE}:
            patch.delenv(name)
    patch.setenv("COLUMNS", "80")
    # Tables are laid out as on a terminal, although the output is captured.
    patch.setattr("configdb_sync.cli.tables.get_terminal_width", lambda _stream: 80)
    # Otherwise `doctor` would check the MCollective installation of the machine that runs the tests.
    patch.setattr(
        "configdb_sync.operations.doctor.bus.is_bus_configured",
        lambda settings: settings.origins["mco_config"] != "default",
    )
    cli = CommandLine(state)
    create_transport = embedded._create_transport

    def create_recording_transport(database_url: str, workers: int) -> Transport:
        return _RecordingTransport(create_transport(database_url, workers), cli)

    patch.setattr(embedded, "_create_transport", create_recording_transport)

    def sleep_briefly(seconds: float) -> None:
        # Retry delays have their own tests. Only a real server needs time to recover.
        time.sleep(seconds if cli.is_remote else min(seconds, 0.01))

    patch.setattr(session, "Timing", functools.partial(session.Timing, sleep=sleep_briefly))
    return cli


def snapshot(root: Path) -> dict[str, tuple[object, ...]]:
    """Return the mode, owner, content, inode and modification time of everything in a directory tree."""
    entries: dict[str, tuple[object, ...]] = {}
    for path in sorted(root.rglob("*")):
        file_stat = path.lstat()
        if stat.S_ISLNK(file_stat.st_mode):
            content: object = path.readlink()
        elif stat.S_ISREG(file_stat.st_mode):
            content = hashlib.sha256(path.read_bytes()).hexdigest()
        else:
            content = None
        inode_and_time = (file_stat.st_ino, file_stat.st_mtime_ns) if content is not None else ()
        entries[str(path.relative_to(root))] = (
            file_stat.st_mode,
            file_stat.st_uid,
            file_stat.st_gid,
            content,
            *inode_and_time,
        )
    return entries


def snapshot_contents(root: Path) -> dict[str, tuple[object, ...]]:
    """Like ``snapshot``, but without inodes and times, which change when a file is rewritten."""
    return {path: (mode, owner, group, content) for path, (mode, owner, group, content, *_) in snapshot(root).items()}
