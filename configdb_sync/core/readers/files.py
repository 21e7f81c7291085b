"""Reads untrusted module trees, and records what it has seen, so that any later change is noticed cheaply."""

from __future__ import annotations

import os
import posixpath
import stat
from collections.abc import Mapping
from typing import TypeAlias

import msgspec

from configdb_sync.fuel.nodes.node_files import escape_name

NODE_MODULES = "/etc/puppet/modules"
"""The release's modules directory on a node."""

_MAX_FILE_BYTES = 1 << 20

FileStamp: TypeAlias = tuple[int, int, int, int] | None
"""A path's inode, size and times of change, or None if it does not exist."""


class UnreadableFileError(Exception):
    """A file cannot be scanned. The message names it, and never quotes it."""


class ManifestLocations(msgspec.Struct, frozen=True):
    """Where this machine has the files that tasks use on the nodes.

    Attributes:
        modules: The release's modules directory.
        plugins: The scripts directory of each installed plugin, by its path on the nodes.
    """

    modules: str
    plugins: dict[str, str] = {}

    def locate(self, node_path: str) -> str | None:
        """Return the path on this machine for an absolute path on a node, or None if there is none."""
        path = posixpath.normpath(node_path)
        for node_directory, directory in {NODE_MODULES: self.modules, **self.plugins}.items():
            prefix = node_directory.rstrip("/")
            if f"{path}/".startswith(f"{prefix}/"):
                return directory + path.removeprefix(prefix)
        return None


class ManifestFiles:
    """Access to files and directories. ``stamps`` has every path that was used, even if it does not exist.

    ``problems`` names the directories that exist but could not be listed. Paths are strings, because a cached lookup
    checks thousands of them.
    """

    def __init__(self) -> None:
        self.stamps: dict[str, FileStamp] = {}
        self.problems: list[str] = []
        self._listings: dict[str, dict[str, bool]] = {}

    def list_directory(self, path: str) -> Mapping[str, bool]:
        """Return the sorted names in a directory, each with whether it is a directory itself rather than a link.

        A directory that is missing or cannot be read is empty.
        """
        if path not in self._listings:
            self._record(path)
            self._listings[path] = {}
            try:
                with os.scandir(path) as entries:
                    names = sorted((entry.name, entry.is_dir(follow_symlinks=False)) for entry in entries)
                self._listings[path] = {name: is_directory for name, is_directory in names if name.isprintable()}
            except (FileNotFoundError, NotADirectoryError, ValueError):
                pass
            except OSError as error:
                self.problems.append(f"cannot read {escape_name(path)}: {error.strerror}")
        return self._listings[path]

    def has_entry(self, path: str) -> bool:
        """Return whether the directory of ``path`` lists it."""
        directory, _, name = path.rpartition("/")
        return name in self.list_directory(directory)

    def read_text(self, path: str) -> str:
        """Return the text of a regular file. Raises ``UnreadableFileError``."""
        self._record(path)
        shown_path = escape_name(path)
        try:
            # Opening a device may have effects, and opening a FIFO would block.
            if not stat.S_ISREG(os.stat(path).st_mode):  # noqa: PTH116
                raise UnreadableFileError(f"{shown_path} is not a regular file")
            with os.fdopen(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
                content = file.read(_MAX_FILE_BYTES + 1)
        except (OSError, ValueError) as error:
            reason = error.strerror if isinstance(error, OSError) else "invalid name"
            raise UnreadableFileError(f"cannot read {shown_path}: {reason}") from None
        if b"\0" in content:
            raise UnreadableFileError(f"{shown_path} is not a text file")
        if len(content) > _MAX_FILE_BYTES:
            raise UnreadableFileError(f"{shown_path} is larger than {_MAX_FILE_BYTES >> 20} MiB")
        return content.decode("utf-8-sig", "replace")

    def _record(self, path: str) -> None:
        # Before the content is read, so that a change during the scan makes the result stale.
        if path not in self.stamps:
            self.stamps[path] = read_stamp(path)


def read_stamp(path: str) -> FileStamp:
    """Return what changes whenever the file or directory at ``path`` does. Links are followed."""
    try:
        file_stat = os.stat(path)  # noqa: PTH116
    except (OSError, ValueError):
        return None
    return file_stat.st_ino, file_stat.st_size, file_stat.st_mtime_ns, file_stat.st_ctime_ns
