"""Two PostgreSQL servers on one machine: a primary, and a standby that every commit waits for (R2)."""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from tests.peers.postgresql import START_TIMEOUT_SECONDS, USER, find_bin_directory, run

SERVER_OPTIONS = "-c listen_addresses= -c max_connections=100 -c full_page_writes=off -c max_wal_senders=4"


@dataclass(frozen=True)
class ReplicatedPair:
    """``directory`` holds both servers' data and sockets. Nothing needs a password: the directory is closed."""

    directory: Path
    bin_directory: Path

    def create(self, name: str) -> str:
        """Make an empty database and return the URL that names both servers, the standby first."""
        run([self.bin_directory / "createdb", "-h", self._place("primary"), "-U", USER, "-T", "template0", name])
        return f"postgresql://{USER}@/{name}?host={self._place('standby')}&host={self._place('primary')}"

    def kill_primary(self) -> None:
        """Kill the primary, all its processes at once, as a power cut does."""
        pid = int((self._place("primary") / "data/postmaster.pid").read_text().split()[0])
        children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
        for process in (pid, *map(int, children)):
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGKILL)

    def promote(self) -> None:
        """Make the standby the primary; it waits for no other then."""
        control: list[str | Path] = [self.bin_directory / "pg_ctl", "-D", self._place("standby") / "data"]
        run([*control, "-w", "-t", str(START_TIMEOUT_SECONDS), "promote"], as_postgres=True)

    def _place(self, name: str) -> Path:
        return self.directory / name


@contextlib.contextmanager
def run_pair() -> Iterator[ReplicatedPair]:
    """Yield a pair of one's own, gone afterwards."""
    binaries = find_bin_directory()
    assert binaries is not None
    directory = Path(tempfile.mkdtemp(prefix="pg-", dir="/tmp"))
    try:
        primary, standby = directory / "primary", directory / "standby"
        for place in (directory, primary, standby):
            place.mkdir(exist_ok=True)
            if os.geteuid() == 0:
                shutil.chown(place, USER)
        make = ("-U", USER, "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync")
        run((binaries / "initdb", "-D", primary / "data", *make), as_postgres=True)
        with contextlib.ExitStack() as stack:
            stack.enter_context(_run_server(binaries, primary))
            copy = ("-h", primary, "-U", USER, "-R", "--no-sync", "-c", "fast", "-X", "stream")
            run((binaries / "pg_basebackup", "-D", standby / "data", *copy), as_postgres=True)
            stack.enter_context(_run_server(binaries, standby))
            sql = (binaries / "psql", "-h", primary, "-U", USER, "-d", "postgres", "-qc")
            # Only now: until there is a standby, no commit could come to its end.
            run((*sql, "ALTER SYSTEM SET synchronous_standby_names = '*'"))
            run((*sql, "SELECT pg_reload_conf()"))
            yield ReplicatedPair(directory, binaries)
    finally:
        shutil.rmtree(directory, ignore_errors=True)


@contextlib.contextmanager
def _run_server(binaries: Path, place: Path) -> Iterator[None]:
    control: list[str | Path] = [binaries / "pg_ctl", "-D", place / "data", "-w", "-t", str(START_TIMEOUT_SECONDS)]
    options = f"{SERVER_OPTIONS} -c fsync=off -c unix_socket_directories={place}"
    run([*control, "-l", place / "log", "-o", options, "start"], as_postgres=True)
    try:
        yield
    finally:
        with contextlib.suppress(RuntimeError):  # it may have been killed
            run([*control, "-m", "immediate", "stop"], as_postgres=True)
