"""A chroot that stands in for a Fuel master: it has ``sh`` and no Python.

It contains copies of a few commands, and mounts of this machine's libraries, ``/proc`` and ``/dev``. Each command runs
in its own mount namespace and shares this machine's loopback interface.
"""

import os
import shutil
import subprocess
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

import pytest

TIMEOUT_SECONDS = 600
COMMANDS = (
    *("sh", "env", "id", "dirname", "readlink", "mkdir", "ln", "cp", "rm", "chmod", "ls", "cat", "test", "true"),
    *("flock", "setpriv", "stat", "timeout", "basename", "grep", "sort", "tail"),
)
MOUNTED = ("usr/lib", "usr/lib64", "usr/lib32", "lib", "lib64", "proc", "dev")
ASTUTE_ENVIRON = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "en_US.UTF-8"}
"""The environment of a task under Astute, which has no HOME and no USER."""


@dataclass(frozen=True)
class Jail:
    """A root directory for commands. ``mounted`` lists the directories that it shares with this machine."""

    root: Path
    mounted: tuple[str, ...] = MOUNTED

    def run(self, command: str, stdin: str = "", **environ: str) -> subprocess.CompletedProcess[str]:
        """Run a shell command confined to the root, as Astute does."""
        return self._run_in_namespace(self._build_chroot_command(command, environ), stdin)

    def start(self, command: str, **environ: str) -> subprocess.Popen[str]:
        """Start a shell command in a new process group."""
        return subprocess.Popen(
            self._build_command(self._build_chroot_command(command, environ)),
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            stdin=subprocess.DEVNULL,
            text=True,
            start_new_session=True,
        )

    def _build_chroot_command(self, command: str, environ: Mapping[str, str]) -> str:
        assignments = " ".join(f"{name}='{value}'" for name, value in {**ASTUTE_ENVIRON, **environ}.items())
        quoted = command.replace("'", "'\\''")
        return f"exec chroot '{self.root}' /usr/bin/env -i {assignments} /bin/sh -c '{quoted}'"

    def rpm(self, *arguments: object) -> subprocess.CompletedProcess[str]:
        """Run this machine's ``rpm`` on the jail. The package's scripts run inside the jail."""
        words = " ".join(f"'{argument}'" for argument in arguments)
        return self._run_in_namespace(f"exec rpm --root '{self.root}' {words}")

    def _run_in_namespace(self, script: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            self._build_command(script),
            capture_output=True,
            text=True,
            check=False,
            timeout=TIMEOUT_SECONDS,
            input=stdin,
        )

    def build_sandbox_command(self, command: str, writable: Iterable[str], **environ: str) -> list[str]:
        """Return a command line that mimics a hardened systemd unit.

        The root is read-only except for ``writable``, ``/tmp`` is private, there are no capabilities, and the umask is
        077.
        """
        directories = [f"'{self.root}{path}'" for path in writable]
        assignments = " ".join(f"{name}='{value}'" for name, value in environ.items())
        script = [
            *(f"mkdir -p -m 0700 {directory}" for directory in directories),
            f"mount --bind '{self.root}' '{self.root}'",
            *self._build_mount_commands(),
            *(f"mount --bind {directory} {directory}" for directory in directories),
            f"mount -t tmpfs tmpfs '{self.root}/tmp'",
            f"mount -o remount,bind,ro '{self.root}'",
            "umask 0077",
            f"exec chroot '{self.root}' /usr/bin/setpriv --no-new-privs --inh-caps=-all --bounding-set=-all"
            f" /usr/bin/env -i {assignments} {command}",
        ]
        return _wrap_in_namespace(script)

    def _build_command(self, script: str) -> list[str]:
        return _wrap_in_namespace([*self._build_mount_commands(), script])

    def _build_mount_commands(self) -> list[str]:
        return [
            # Package scripts must not be able to change this machine's libraries.
            f"mount --rbind '/{name}' '{self.root}/{name}'"
            + (f" && mount -o remount,bind,ro '{self.root}/{name}'" if "lib" in name else "")
            for name in self.mounted
            if (self.root / name).is_dir() and not (self.root / name).is_symlink()
        ]


def _wrap_in_namespace(shell_lines: list[str]) -> list[str]:
    """Return a command line that runs these shell lines in a private mount namespace."""
    return ["unshare", "--mount", "--propagation", "private", "sh", "-ec", "\n".join(shell_lines)]


def create_jail(root: Path) -> Jail:
    """Create an empty jail. Skips the test if mount namespaces are unavailable."""
    if os.geteuid() != 0:
        pytest.skip("no mount namespaces here: needs root")
    for name in MOUNTED:
        host_path = Path("/") / name
        if host_path.is_symlink():
            (root / name).symlink_to(host_path.readlink())
        elif host_path.is_dir():
            (root / name).mkdir(parents=True)
    for name in ("usr/bin", "tmp", "etc", "var/lib"):
        (root / name).mkdir(parents=True, exist_ok=True)
    (root / "bin").symlink_to("usr/bin")
    for name in COMMANDS:
        executable = shutil.which(name, path="/usr/bin:/bin")
        assert executable is not None
        shutil.copy(executable, root / "usr/bin" / name)
    jail = Jail(root)
    process = jail.run("ls /proc/self")
    if process.returncode:
        pytest.skip(f"no mount namespaces here: {process.stderr.strip()}")
    return jail
