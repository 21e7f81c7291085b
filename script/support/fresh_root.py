"""Run the README's commands on the last commit, in a new minimal Debian root file system.

This reveals undeclared dependencies, which go unnoticed on a machine that has run the tests before. The new system
contains only Debian's required packages, apt, and the prerequisites from the README. The only environment variable is
CI=true, which makes a skipped test fail unless tests/skips.txt allows it. Data from real clouds is not available.

The new system uses this machine's network, Debian mirror and local certificate authorities, and the proxies and
credentials in /etc/apt and /etc/pip.conf. It is not a security boundary.
"""

from __future__ import annotations

import argparse
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import debian
import peers

PROJECT = Path(__file__).resolve().parents[2]
CODENAMES = {12: "bookworm", 13: "trixie"}
USER_PACKAGES = ("python3", "ca-certificates")
"""The README's prerequisites for unprivileged users. When run as root, the scripts install these packages."""
USER = "tester"
SYSTEM_UMASK = 0o022
CLONE = Path("/srv/configdb-sync")
PARENT_DIRECTORY = Path("/var/tmp")
"""Where the root file system is created. It needs gigabytes, which rules out Debian 13's in-memory /tmp."""
PROGRAMS = (
    *peers.TOOLS["git"],
    peers.Program("bwrap", "bubblewrap"),
    peers.Program("mmdebstrap", "mmdebstrap"),
    *peers.NAMESPACE_PROGRAMS,
)
MACHINE_FILES = (
    *("etc/apt/auth.conf", "etc/apt/auth.conf.d", "etc/apt/mirrors", "etc/pip.conf"),
    *("etc/hosts", "etc/resolv.conf", "usr/local/share/ca-certificates"),
)
"""The host files that are copied to give access to package sources. apt's other settings are filtered separately."""
APT_SOURCE_SETTING = re.compile(r"^Acquire::(?:https?::\S+|Check-Valid-Until|Check-Date) .*\n", flags=re.MULTILINE)


class FreshRootError(Exception):
    """The root file system cannot be created, or a command in it has failed."""


@dataclass(frozen=True)
class FreshRoot:
    """A minimal Debian ``release`` in ``directory``, whose commands run as ``user``."""

    directory: Path
    release: int
    user: str

    @property
    def umask(self) -> int:
        """The user's default umask on Debian 13, which makes an unprivileged user's new files group-writable."""
        return SYSTEM_UMASK if self.user == "root" else 0o002

    def create(self) -> None:
        """Install the system, and clone the project's last commit into it. Raises ``FreshRootError``."""
        self._install_system()
        clone = self.directory / CLONE.relative_to("/")
        # The clone gets a new owner, so it must not share files with the project.
        run_step(["git", "clone", "--no-hardlinks", PROJECT, clone], umask=self.umask)
        if self.user != "root":
            run_step(["chroot", self.directory, "/usr/sbin/useradd", "--create-home", self.user])
            run_step(["chroot", self.directory, "/bin/chown", "-R", f"{self.user}:", CLONE])

    def run(self, command: Sequence[str]) -> None:
        """Run a command in the clone. Raises ``FreshRootError`` if it fails."""
        log(f"$ {shlex.join(command)}")
        if exit_code := subprocess.call(self.wrap_command(command), stdin=subprocess.DEVNULL, umask=self.umask):
            raise FreshRootError(f"{shlex.join(command)} exited with {exit_code} on {self}")

    def wrap_command(self, command: Sequence[str]) -> list[str]:
        """Return a command line that runs ``command`` in the clone, and cleans up its mounts and processes on exit."""
        return [
            *("bwrap", "--die-with-parent", "--unshare-pid", "--unshare-ipc", "--cap-add", "ALL"),
            *("--dev-bind", str(self.directory), "/", "--chdir", str(CLONE), "--proc", "/proc"),
            # Some tests mount loop devices, and systemd needs the control groups.
            *("--dev-bind", "/dev", "/dev", "--perms", "1777", "--tmpfs", "/dev/shm", "--bind", "/sys", "/sys"),
            *("/usr/bin/setpriv", f"--reuid={self.user}", f"--regid={self.user}", "--init-groups"),
            *([] if self.user == "root" else ["--inh-caps=-all", "--ambient-caps=-all"]),
            *("/usr/bin/env", "-i", "CI=true", *command),
        ]

    def _install_system(self) -> None:
        """Install Debian's required packages and apt. For an unprivileged user, also install ``USER_PACKAGES``."""
        self._copy_source_settings()
        packages = [] if self.user == "root" else [f"--include={','.join(USER_PACKAGES)}"]
        options = ["--mode=root", "--variant=minbase", "--skip=check/empty", f"--keyring={debian.KEYRING}"]
        codename = CODENAMES[self.release]
        # A mirror's URI may have a password, so it stays out of the command line.
        sources = self.directory.with_name("sources.list")
        sources.write_text(f"deb {debian.find_mirror()} {codename} main\n")
        # mmdebstrap mounts this machine's /dev in the root. If it is killed, that mount must be gone before the root
        # is deleted.
        namespaces = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        run_step([*namespaces, "mmdebstrap", *options, *packages, codename, self.directory, sources])

    def _copy_source_settings(self) -> None:
        """Copy this machine's package source settings into the new system."""
        for name in MACHINE_FILES:
            source, destination = Path("/", name), self.directory / name
            destination.parent.mkdir(parents=True, exist_ok=True)
            if source.is_dir():
                shutil.copytree(source, destination)
            elif source.exists():
                shutil.copyfile(source, destination)
        apt_config = subprocess.run(["apt-config", "dump"], capture_output=True, text=True, check=True).stdout
        apt_file = self.directory / "etc/apt/apt.conf.d/50package-sources"
        apt_file.parent.mkdir(parents=True)
        apt_file.write_text(select_source_settings(apt_config))

    def __str__(self) -> str:
        return f"Debian {self.release} {'as root' if self.user == 'root' else 'without root'}"


def select_source_settings(apt_config: str) -> str:
    """Return the lines of ``apt-config dump`` that say how to reach a mirror, such as its proxy."""
    return "".join(APT_SOURCE_SETTING.findall(apt_config))


def log(text: str) -> None:
    print(f"fresh: {text}", file=sys.stderr, flush=True)


def run_step(command: Sequence[str | Path], umask: int = SYSTEM_UMASK) -> None:
    """Run a set-up command. Raises ``FreshRootError`` with the end of its output if it fails."""
    process = subprocess.run(
        command,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        umask=umask,
        check=False,
    )
    if process.returncode:
        raise FreshRootError(f"cannot create the root:\n{process.stdout[-2000:].rstrip()}")


def prepare_machine() -> None:
    """Install the programs needed to create and enter a root file system. Raises ``FreshRootError`` on failure."""
    if os.geteuid() != 0 or not debian.has_apt():
        raise FreshRootError("this needs root on a Debian machine; elsewhere, run script/test")
    peers.install_programs(PROGRAMS, peers.CACHE)
    if missing_packages := sorted({program.package for program in PROGRAMS if not program.is_installed()}):
        raise FreshRootError(f"install these packages first: apt-get install {' '.join(missing_packages)}")
    # With its optional locks, git would rewrite the index, which would then belong to root.
    command = ["git", "--no-optional-locks", "status", "--porcelain"]
    status = subprocess.run(command, cwd=PROJECT, capture_output=True, text=True, check=False)
    if status.returncode:
        raise FreshRootError(f"cannot clone {PROJECT}: {status.stderr.strip()}")
    if status.stdout:
        log("warning: uncommitted changes are not tested")


def parse_arguments(arguments: Sequence[str]) -> tuple[argparse.Namespace, list[str]]:
    """Return this script's options, and the arguments for ``script/test``."""
    parser = argparse.ArgumentParser(
        prog="script/fresh",
        description=__doc__,
        epilog="Other arguments, such as --integration, go to script/test.",
        formatter_class=argparse.RawDescriptionHelpFormatter,
        allow_abbrev=False,
    )
    parser.add_argument("--release", type=int, choices=CODENAMES, default=max(CODENAMES), help="default: %(default)s")
    parser.add_argument("--root", action="store_true", help="run the commands as root, with nothing installed first")
    parser.add_argument("--keep", action="store_true", help="keep the new system, and print the command to enter it")
    return parser.parse_known_args(arguments)


def run_in_fresh_root(options: argparse.Namespace, test_arguments: Sequence[str]) -> None:
    """Run the demo and the tests in a temporary Debian root file system. Raises ``FreshRootError``."""
    # This directory is private, because a proxy's URL may have a password.
    parent = Path(tempfile.mkdtemp(prefix="configdb-sync-fresh-", dir=PARENT_DIRECTORY))
    root = FreshRoot(parent / "system", options.release, "root" if options.root else USER)
    try:
        log(f"creating {root}")
        root.create()
        root.run(["script/demo"])
        root.run(["script/test", *test_arguments])
        log(f"passed on {root}")
    finally:
        if options.keep:
            log(f"kept {parent}; enter it with: {shlex.join(root.wrap_command(['/bin/bash']))}")
        else:
            shutil.rmtree(parent)


def main(arguments: Sequence[str]) -> int:
    options, test_arguments = parse_arguments(arguments)
    try:
        prepare_machine()
        run_in_fresh_root(options, test_arguments)
    except (FreshRootError, OSError) as error:
        log(str(error))
        return 1
    except KeyboardInterrupt:
        log("interrupted")
        return 130
    return 0


if __name__ == "__main__":
    # The root is also deleted when CI cancels the job, or the terminal is closed.
    for signal_number in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(signal_number, signal.default_int_handler)
    os.umask(SYSTEM_UMASK)
    sys.exit(main(sys.argv[1:]))
