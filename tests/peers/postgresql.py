"""A temporary PostgreSQL cluster that listens only on a Unix socket in its own directory."""

import contextlib
import os
import pwd
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from tests.peers.selection import check_declared

START_TIMEOUT_SECONDS = 60
USER = "postgres"


@dataclass(frozen=True)
class Cluster:
    """A running cluster. The user ``postgres`` needs no password, because the socket's directory is private."""

    directory: Path
    bin_directory: Path

    def create(self, name: str) -> str:
        """Create an empty database and return its URL, which both SQLAlchemy and libpq accept."""
        run([self.bin_directory / "createdb", "-h", self.directory, "-U", USER, "-T", "template0", "-E", "UTF8", name])
        return self.get_url(name)

    def drop(self, name: str) -> None:
        """Drop a database, disconnecting its clients."""
        run([self.bin_directory / "dropdb", "-h", self.directory, "-U", USER, "--force", name])

    def get_url(self, name: str) -> str:
        """Return the URL of a database."""
        return f"postgresql://{USER}@/{name}?host={self.directory}"


def find_bin_directory() -> Path | None:
    """Return the directory of the newest PostgreSQL server programs, or None if there are none."""
    initdb = shutil.which("initdb")
    if initdb:
        return Path(initdb).resolve().parent
    bin_directories = [path.parent for path in Path("/usr/lib/postgresql").glob("*/bin/initdb")]
    # The parent directory is named after the major version.
    return max(bin_directories, key=lambda directory: int(directory.parent.name), default=None)


def get_skip_reason() -> str | None:
    """Return the reason why PostgreSQL cannot run on this machine, or None if it can."""
    if find_bin_directory() is None:
        return "PostgreSQL is not installed here"
    if os.geteuid() == 0:
        try:
            pwd.getpwnam(USER)
        except KeyError:
            return "PostgreSQL cannot run as root, and there is no user postgres here"
        if shutil.which("setpriv") is None:
            return "PostgreSQL cannot run as root, and there is no setpriv here"
    return None


@contextlib.contextmanager
def run_cluster(
    *, durable: bool = False, parent_directory: str = "/tmp", tls: tuple[int, Path, Path] | None = None
) -> Iterator[Cluster]:
    """Run a cluster in a temporary directory under ``parent_directory``.

    ``durable`` enables fsync, as in production. ``tls`` is a port, certificate and key with which the cluster also
    listens on loopback, where it rejects every login.
    """
    check_declared("postgresql")
    bin_directory = find_bin_directory()
    assert bin_directory is not None
    # A socket path is limited to 107 characters, and pytest's directories are too deep.
    directory = Path(tempfile.mkdtemp(prefix="pg-", dir=parent_directory))
    try:
        data_directory = directory / "data"
        if os.geteuid() == 0:
            shutil.chown(directory, USER)
        run(
            [
                bin_directory / "initdb",
                "-D",
                data_directory,
                "-U",
                USER,
                "-A",
                "trust",
                "-E",
                "UTF8",
                "--locale=C",
                "--no-sync",
            ],
            as_postgres=True,
        )
        options = f"-c listen_addresses= -c unix_socket_directories={directory} -c max_connections=200"
        if not durable:
            options += " -c fsync=off -c synchronous_commit=off -c full_page_writes=off"
        if tls is not None:
            port, certificate, key = tls
            options += f" -c listen_addresses=127.0.0.1 -c port={port} -c ssl=on"
            (data_directory / "pg_hba.conf").write_text("local all all trust\n")
            for source, name in ((certificate, "server.crt"), (key, "server.key")):
                shutil.chown(shutil.copy(source, data_directory / name), data_directory.stat().st_uid)
        pg_ctl_command: list[str | Path] = [
            bin_directory / "pg_ctl",
            "-D",
            data_directory,
            "-w",
            "-t",
            str(START_TIMEOUT_SECONDS),
        ]
        run([*pg_ctl_command, "-l", directory / "log", "-o", options, "start"], as_postgres=True)
        try:
            yield Cluster(directory, bin_directory)
        finally:
            run([*pg_ctl_command, "-m", "immediate", "stop"], as_postgres=True)
    finally:
        shutil.rmtree(directory, ignore_errors=True)


def run(command: Sequence[str | Path], *, as_postgres: bool = False) -> None:
    """Run a PostgreSQL program. With ``as_postgres``, switch from root to the user ``postgres`` first."""
    arguments = [str(argument) for argument in command]
    if as_postgres and os.geteuid() == 0:
        arguments = ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--init-groups", *arguments]
    environ = {name: value for name, value in os.environ.items() if not name.startswith("PG")}
    process = subprocess.run(
        arguments, capture_output=True, text=True, timeout=2 * START_TIMEOUT_SECONDS, check=False, env=environ, cwd="/"
    )
    if process.returncode:
        raise RuntimeError(f"{Path(arguments[-1]).name}: {' '.join(arguments)}: {process.stderr[-1000:]}")
