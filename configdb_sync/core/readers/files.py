"""Read untrusted Puppet module directories.

The metadata of every accessed path is recorded, so that later changes can be detected without rereading the files.
"""

import os
import posixpath
import stat
from collections.abc import Mapping

import msgspec

from configdb_sync.fuel.nodes.node_files import escape_name

NODE_MODULES = "/etc/puppet/modules"
"""The release's modules directory on a node."""

_MAX_FILE_BYTES = 1 << 20

type FileStamp = tuple[int, int, int, int] | None
"""A path's inode number, size, mtime and ctime, or None if the path does not exist."""


class UnreadableFileError(Exception):
    """A file cannot be scanned. The message includes the file's path, but never its contents."""


class ManifestLocations(msgspec.Struct, frozen=True):
    """The local directories that contain the manifests and scripts that tasks run on the nodes.

    Attributes:
        modules: The Puppet modules directory of the Fuel release.
        plugins: Maps each installed plugin's scripts directory on the nodes to the corresponding local directory.
    """

    modules: str
    plugins: dict[str, str] = {}

    def locate(self, node_path: str) -> str | None:
        """Translate an absolute path on a node to a local path. Return None if it has no local equivalent."""
        path = posixpath.normpath(node_path)
        for node_directory, directory in {NODE_MODULES: self.modules, **self.plugins}.items():
            prefix = node_directory.rstrip("/")
            if f"{path}/".startswith(f"{prefix}/"):
                return directory + path.removeprefix(prefix)
        return None


class ManifestFiles:
    """Reads files and directories, and records every path that it accesses.

    Paths are plain strings for speed, because validating the cache checks thousands of them.

    Attributes:
        stamps: The metadata of every accessed path, including paths that do not exist.
        problems: Error messages for directories that exist but could not be listed.
    """

    def __init__(self) -> None:
        self.stamps: dict[str, FileStamp] = {}
        self.problems: list[str] = []
        self._listings: dict[str, dict[str, bool]] = {}

    def list_directory(self, path: str) -> Mapping[str, bool]:
        """Return the entries of a directory as a sorted ``{name: is_directory}`` mapping.

        Symbolic links are not treated as directories. The result is empty if the directory is missing or unreadable.
        """
        if path not in self._listings:
            self._record(path)
            self._listings[path] = {}
            try:
                with os.scandir(path) as entries:
                    names = sorted((entry.name, entry.is_dir(follow_symlinks=False)) for entry in entries)
                self._listings[path] = {name: is_directory for name, is_directory in names if name.isprintable()}
            except FileNotFoundError, NotADirectoryError, ValueError:
                pass
            except OSError as error:
                self.problems.append(f"cannot read {escape_name(path)}: {error.strerror}")
        return self._listings[path]

    def has_entry(self, path: str) -> bool:
        """Return whether ``path`` appears in the listing of its parent directory."""
        directory, _, name = path.rpartition("/")
        return name in self.list_directory(directory)

    def read_text(self, path: str) -> str:
        """Return the text of a regular file. Raises ``UnreadableFileError``."""
        self._record(path)
        shown_path = escape_name(path)
        try:
            # Opening a device may have side effects, and opening a FIFO would block.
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
        # This must happen before the content is read, so that a change during the scan invalidates the cache.
        if path not in self.stamps:
            self.stamps[path] = read_stamp(path)


def read_stamp(path: str) -> FileStamp:
    """Return the metadata used to detect changes to a file or directory. Symbolic links are followed."""
    try:
        file_stat = os.stat(path)  # noqa: PTH116
    except OSError, ValueError:
        return None
    return file_stat.st_ino, file_stat.st_size, file_stat.st_mtime_ns, file_stat.st_ctime_ns
