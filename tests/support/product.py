"""The command line called as a user would, with its exit code, its output and what it sent to ConfigDB."""

from __future__ import annotations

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

from configdb_sync.api import embedded
from configdb_sync.cli.main import main
from configdb_sync.http import session
from configdb_sync.http.transport import HttpRequest, HttpResponse, Transport
from tests.support import outputs

SKIP_TYPO_CHECKS = ("--new-key", "--new-node", "--change-type")
"""Options of ``override set`` and ``config override`` that turn off the checks for typing mistakes."""

WRITE_METHODS = frozenset({"POST", "PUT", "PATCH", "DELETE"})

_UNKNOWN_COMMAND = re.compile(r"COMMAND \[ARGS\].*Error: No such (command|option)", re.DOTALL)
"""A usage error of a command group: the arguments named none of its commands."""


@dataclass(frozen=True)
class Result:
    """What a command gave."""

    code: int
    out: str
    err: str

    @property
    def json(self) -> Any:
        """Standard output read as JSON."""
        return json.loads(self.out)


Interceptor = Callable[[HttpRequest], "HttpResponse | None"]
"""Answers a request in the server's place, or None to let it through; may raise what an exchange raises."""


@dataclass
class Product:
    """``configdb-sync`` with a state directory of its own and an embedded ConfigDB that keeps a list of its requests."""

    state: Path
    requests: list[HttpRequest] = field(default_factory=list)
    interceptor: Interceptor | None = None
    mimics_tuning_box: bool = False
    """Whether the server hides that it is ours, so that it is taken for tuning-box."""
    is_remote: bool = False
    """Whether the command at work asks a server of its own: tuning-box refuses writers that come together."""

    def __call__(self, *arguments: object, stdin: str = "", is_misspelled: bool = False) -> Result:
        """Run a command; ``--state`` is added. JSON that it prints must be as its schema says.

        Unless it ``is_misspelled`` on purpose, an unknown command fails even a test that expects a usage error.
        """
        self.is_remote = "--configdb" in arguments
        out, err = io.StringIO(), io.StringIO()
        code: Any = None
        with contextlib.redirect_stdout(out), contextlib.redirect_stderr(err), _redirect_stdin(stdin):
            try:
                main([*map(str, arguments), "--state", str(self.state)])
            except SystemExit as end:
                code = end.code
        assert is_misspelled or not _UNKNOWN_COMMAND.search(err.getvalue()), err.getvalue()
        outputs.check([*map(str, arguments)], out.getvalue())
        return Result(int(code or 0), out.getvalue(), err.getvalue())

    def pop_writes(self) -> list[HttpRequest]:
        """The requests since the last call that would change something; the list begins again."""
        found = [request for request in self.requests if request.method in WRITE_METHODS]
        self.requests.clear()
        return found


@contextlib.contextmanager
def _redirect_stdin(text: str) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(text.encode())))
        yield


@dataclass(frozen=True)
class _RecordingTransport:
    inner: Transport
    product: Product

    @property
    def base_url(self) -> str:
        return self.inner.base_url

    def send(self, request: HttpRequest) -> HttpResponse:
        self.product.requests.append(request)
        answer = None if self.product.interceptor is None else self.product.interceptor(request)
        if answer is None:
            answer = self.inner.send(request)
        if self.product.mimics_tuning_box:
            shown = {name: value for name, value in answer.headers.items() if name != "server-product"}
            answer = HttpResponse(answer.status, shown, answer.body)
        return answer

    def close(self) -> None:
        self.inner.close()


def create_product(state: Path, patch: pytest.MonkeyPatch) -> Product:
    """Return a product whose embedded ConfigDB is watched."""
    for name in [name for name in os.environ if name.startswith(("OS_", "CONFIGDB_SYNC_"))]:
        if name != "CONFIGDB_SYNC_FIXTURES":
            patch.delenv(name)
    product = Product(state)
    create_transport = embedded._create_transport

    def watched(database_url: str, workers: int) -> Transport:
        return _RecordingTransport(create_transport(database_url, workers), product)

    patch.setattr(embedded, "_create_transport", watched)

    def rest(seconds: float) -> None:
        # What waits between two attempts is proven where it is decided; only a real server needs the time.
        time.sleep(seconds if product.is_remote else min(seconds, 0.01))

    patch.setattr(session, "Timing", functools.partial(session.Timing, sleep=rest))
    return product


def snapshot(root: Path) -> dict[str, tuple[object, ...]]:
    """Return all there is to know of a tree: kinds, modes, owners, links, contents, inodes, times."""
    found: dict[str, tuple[object, ...]] = {}
    for path in sorted(root.rglob("*")):
        info = path.lstat()
        if stat.S_ISLNK(info.st_mode):
            content: object = path.readlink()
        elif stat.S_ISREG(info.st_mode):
            content = hashlib.sha256(path.read_bytes()).hexdigest()
        else:
            content = None
        kept = (info.st_ino, info.st_mtime_ns) if content is not None else ()
        found[str(path.relative_to(root))] = (info.st_mode, info.st_uid, info.st_gid, content, *kept)
    return found


def snapshot_contents(root: Path) -> dict[str, tuple[object, ...]]:
    """Return the same without inodes and times, which a rewritten file changes."""
    return {path: facts[:4] for path, facts in snapshot(root).items()}
