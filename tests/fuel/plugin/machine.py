"""Boot a real systemd as process 1 in the jail.

It sees only the plugin's units and a few empty targets, and has its own cgroup, mount and network namespaces.
"""

import contextlib
import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.fuel.plugin.jail import MOUNTED, Jail

TIMEOUT_SECONDS = 120.0
SYSTEMD = "/usr/lib/systemd/systemd"
TARGETS = ("sysinit", "basic", "multi-user", "shutdown", "network-online", "empty")
COMMANDS = ("systemctl", "touch", "kill", "umount")
CGROUP_ROOT = Path("/sys/fs/cgroup")

_SCRIPT = """
set -e
for group in {groups}; do echo $$ > $group/cgroup.procs; done
exec unshare --kill-child=KILL --pid --fork --mount --propagation private --ipc --uts --net --cgroup sh -ec '
mount --bind {root} {root}
cd {root}
for name in {mounted}; do mount --rbind /$name $name; mount -o remount,bind,ro $name; done
mount -t proc proc proc
mount --rbind /dev dev
mount --rbind /sys sys
mount -t tmpfs tmpfs run
mount -t tmpfs tmpfs tmp
ip link set lo up
pivot_root . old
umount -l old
exec /usr/bin/env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin container=test SYSTEMD_UNIT_PATH=/units:/etc/systemd/system \
    SYSTEMD_GENERATOR_PATH=/nonexistent {systemd} --system --unit=empty.target --log-target=console
'
"""


@dataclass(frozen=True)
class Machine:
    """A booted jail. ``init_pid`` is the host's PID of its process 1."""

    init_pid: int
    root: Path

    def run(self, command: str) -> subprocess.CompletedProcess[str]:
        """Run a shell command in the booted jail."""
        arguments = [
            "nsenter",
            f"--target={self.init_pid}",
            "--mount",
            "--pid",
            "--net",
            "--ipc",
            "--uts",
            "--root",
            "--wd",
        ]
        arguments += ["/usr/bin/env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "/bin/sh", "-c", command]
        return subprocess.run(arguments, capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS)

    def get_property(self, unit: str, name: str) -> str:
        """Return a property of a unit."""
        return self.run(f"systemctl show --property={name} {unit}").stdout.strip().removeprefix(f"{name}=")


@contextlib.contextmanager
def boot(jail: Jail) -> Iterator[Machine]:
    """Boot the jail, or skip the test if that is impossible."""
    reason = get_skip_reason()
    if reason is not None:
        pytest.skip(f"systemd cannot be tried here: {reason}")
    for name in COMMANDS:
        shutil.copy(str(shutil.which(name)), jail.root / "usr/bin" / name)
    for name in ("sys", "run", "tmp", "old", "units"):
        (jail.root / name).mkdir(exist_ok=True)
    # Without a machine ID, systemd assumes a first boot and enables all units.
    (jail.root / "etc/machine-id").write_text("0123456789abcdef0123456789abcdef\n")
    for name in TARGETS:
        (jail.root / f"units/{name}.target").write_text(f"[Unit]\nDescription={name}\nDefaultDependencies=no\n")
    cgroup_name = f"configdb-sync-test-{os.getpid()}"  # Several test processes may boot at the same time.
    cgroups = [
        hierarchy / cgroup_name
        for hierarchy in (CGROUP_ROOT / "systemd", CGROUP_ROOT / "unified")
        if hierarchy.is_dir()
    ]
    cgroups = cgroups or [CGROUP_ROOT / cgroup_name]
    try:
        for cgroup in cgroups:
            cgroup.mkdir(exist_ok=True)
    except OSError as error:
        pytest.skip(f"systemd cannot be tried here: {error.strerror}")
    mounted = [name for name in MOUNTED if "lib" in name and not (jail.root / name).is_symlink()]
    script = _SCRIPT.format(
        groups=" ".join(map(str, cgroups)),
        root=jail.root,
        mounted=" ".join(name for name in mounted if (jail.root / name).is_dir()),
        systemd=SYSTEMD,
    )
    with (jail.root / "console").open("wb") as console:
        process = subprocess.Popen(["sh", "-c", script], stdin=subprocess.DEVNULL, stdout=console, stderr=console)
        try:
            yield _wait_for_boot(process, jail.root)
        finally:
            process.kill()
            process.wait()
            _remove_cgroups(cgroups)


def get_skip_reason() -> str | None:
    """Return why systemd cannot be booted here, or None."""
    if not Path(SYSTEMD).exists() or not all(map(shutil.which, (*COMMANDS, "nsenter", "pivot_root", "ip"))):
        return "systemd or one of the required tools is not installed"
    if Path("/run/systemd/system").is_dir():
        return "another systemd runs this machine"
    return None


def _wait_for_boot(process: subprocess.Popen[bytes], root: Path) -> Machine:
    """Return the machine once systemd is up. Skips the test if systemd exits or does not start in time."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while time.monotonic() < deadline and process.poll() is None:
        children = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()
        if children and Path(f"/proc/{children[0]}/comm").read_text().strip() == "systemd":
            machine = Machine(int(children[0]), root)
            if machine.run("systemctl is-active --quiet empty.target").returncode == 0:
                return machine
        time.sleep(0.2)
    pytest.skip(f"systemd cannot be tried here: it didn't start: {(root / 'console').read_text()[-500:]!r}")


def _remove_cgroups(cgroups: list[Path]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    for cgroup in cgroups:
        while cgroup.exists() and time.monotonic() < deadline:
            for path in sorted((path for path in cgroup.rglob("*") if path.is_dir()), reverse=True):
                with contextlib.suppress(OSError):
                    path.rmdir()
            with contextlib.suppress(OSError):
                cgroup.rmdir()
            time.sleep(0.1)
