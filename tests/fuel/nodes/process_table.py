"""A directory in place of a node's ``/proc``, so that a test without root can have processes of several users."""

import os
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

from tests.support.manifests import write_files

_USERS = ("ceilometer", "cinder", "glance", "heat", "keystone", "neutron", "nova", "nobody", "www-data")
UIDS = {"root": 0} | {user: uid for uid, user in enumerate(_USERS, start=64000)}
ACCOUNTS_MODULE = f"""
import pwd
pwd.getpwnam = lambda name: pwd.struct_passwd((name, "x", {UIDS!r}[name], 64000, "", "/", "/bin/false"))
"""
"""A ``sitecustomize`` that gives the node's Python these users."""

_UPTIME_SECONDS = 86400


@dataclass
class ProcessTable:
    """The processes of one node."""

    directory: Path

    def __post_init__(self) -> None:
        write_files(self.directory, {"uptime": f"{_UPTIME_SECONDS}.00 0.00\n"})

    def add(
        self, pid: int, user: str, command: str, *, parent: int = 1, age: int = 0, sockets: Collection[int] = ()
    ) -> None:
        """Add a process that has started ``age`` seconds before it is seen. ``sockets`` are inode numbers."""
        ticks = (_UPTIME_SECONDS - age) * os.sysconf("SC_CLK_TCK")
        files = {
            "exe": "",
            "cmdline": "".join(f"{word}\0" for word in command.split()),
            # The kernel does not escape the name, which the process chooses.
            "stat": f"{pid} (a) S 1 (c) S {parent} {'0 ' * 17}{ticks} 0\n",
            "status": f"Name:\ta) S 1 (c\nUid:\t{UIDS[user]}\t0\t0\t0\n",
        }
        write_files(self.directory / str(pid), files)
        (self.directory / f"{pid}/fd").mkdir()
        for descriptor, inode in enumerate(sockets, start=3):
            (self.directory / f"{pid}/fd/{descriptor}").symlink_to(f"socket:[{inode}]")
