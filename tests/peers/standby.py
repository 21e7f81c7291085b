"""A PostgreSQL primary with a synchronous standby, on one machine."""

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
    """A running primary and its standby. ``directory`` has their data and sockets, and is private."""

    directory: Path
    bin_directory: Path

    def create(self, name: str) -> str:
        """Create an empty database and return a URL that lists both servers, the standby first."""
        primary, standby = self.directory / "primary", self.directory / "standby"
        run([self.bin_directory / "createdb", "-h", primary, "-U", USER, "-T", "template0", name])
        return f"postgresql://{USER}@/{name}?host={standby}&host={primary}"

    def kill_primary(self) -> None:
        """Kill all processes of the primary at once, like a power failure."""
        pid = int((self.directory / "primary/data/postmaster.pid").read_text().split()[0])
        children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
        for process_id in (pid, *map(int, children)):
            with contextlib.suppress(ProcessLookupError):
                os.kill(process_id, signal.SIGKILL)

    def promote(self) -> None:
        """Promote the standby to a primary without a standby of its own."""
        pg_ctl_command: list[str | Path] = [self.bin_directory / "pg_ctl", "-D", self.directory / "standby/data"]
        run([*pg_ctl_command, "-w", "-t", str(START_TIMEOUT_SECONDS), "promote"], as_postgres=True)


@contextlib.contextmanager
def run_pair() -> Iterator[ReplicatedPair]:
    """Run a temporary pair of servers."""
    bin_directory = find_bin_directory()
    assert bin_directory is not None
    directory = Path(tempfile.mkdtemp(prefix="pg-", dir="/tmp"))
    try:
        primary, standby = directory / "primary", directory / "standby"
        for path in (directory, primary, standby):
            path.mkdir(exist_ok=True)
            if os.geteuid() == 0:
                shutil.chown(path, USER)
        initdb_options = ("-U", USER, "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync")
        run((bin_directory / "initdb", "-D", primary / "data", *initdb_options), as_postgres=True)
        with contextlib.ExitStack() as stack:
            stack.enter_context(_run_server(bin_directory, primary))
            backup_options = ("-h", primary, "-U", USER, "-R", "--no-sync", "-c", "fast", "-X", "stream")
            run((bin_directory / "pg_basebackup", "-D", standby / "data", *backup_options), as_postgres=True)
            stack.enter_context(_run_server(bin_directory, standby))
            psql = (bin_directory / "psql", "-h", primary, "-U", USER, "-d", "postgres", "-qc")
            # Enable this last, because commits would block until the standby exists.
            run((*psql, "ALTER SYSTEM SET synchronous_standby_names = '*'"))
            run((*psql, "SELECT pg_reload_conf()"))
            yield ReplicatedPair(directory, bin_directory)
    finally:
        shutil.rmtree(directory, ignore_errors=True)


@contextlib.contextmanager
def _run_server(bin_directory: Path, directory: Path) -> Iterator[None]:
    pg_ctl_command: list[str | Path] = [
        bin_directory / "pg_ctl",
        "-D",
        directory / "data",
        "-w",
        "-t",
        str(START_TIMEOUT_SECONDS),
    ]
    options = f"{SERVER_OPTIONS} -c fsync=off -c unix_socket_directories={directory}"
    run([*pg_ctl_command, "-l", directory / "log", "-o", options, "start"], as_postgres=True)
    try:
        yield
    finally:
        with contextlib.suppress(RuntimeError):  # it may have been killed
            run([*pg_ctl_command, "-m", "immediate", "stop"], as_postgres=True)
