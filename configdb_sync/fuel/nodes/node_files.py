"""The ``Nodes`` interface for accessing node files, with its data classes and shared helper functions.

Paths are relative to the node's Hiera directory, so ``override/plugins.yaml`` is ``/etc/hiera/override/plugins.yaml``.
They come from nodes and must be validated before use.
"""

import contextlib
import errno
import functools
import hashlib
import os
import re
import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Protocol

from configdb_sync.errors import FileChangedError, NodeError, NodeFileError, NotDeployedError

HIERA_DIR = "/etc/hiera"
"""The directory of the settings files on a node."""

HIERA_YAML_PATHS = ("/etc/puppetlabs/puppet/hiera.yaml", "/etc/puppet/hiera.yaml", "/etc/hiera.yaml")
"""The possible locations of a node's ``hiera.yaml``, in order of precedence. It is never written."""

MAX_HIERA_YAML_BYTES = 64 << 10
"""The maximum size of ``hiera.yaml``. A larger file is ignored."""

NEW_FILE_MODE = 0o640
"""The mode of new files. They may contain passwords, so this is the stricter of the two modes that Fuel uses."""

YAML_SUFFIX = ".yaml"
_GLOBALS_FILE = "globals.yaml"
UNPRINTABLE_NAME_MESSAGE = "the name is not printable UTF-8"

_COPY_SUFFIX = re.compile(r"\.broken-[0-9a-f]{12}\Z")
_UNPRINTABLE_CATEGORIES = frozenset({"Cc", "Cs", "Zl", "Zp"})


@dataclass(frozen=True)
class ReadLimits:
    """Limits on reading one node. Data that exceeds a limit is reported as an error instead of being loaded.

    Attributes:
        stream_bytes: The maximum decompressed size of one reply (MCollective only).
        entries: The maximum number of entries below the Hiera directory. Fuel creates a few dozen.
        depth: The maximum nesting depth of the Hiera directory. Fuel uses two levels.
        attempts: How many times to read a file that keeps changing (MCollective only).
        requests: The maximum number of commands (MCollective only).
    """

    file_bytes: int = 32 << 20
    node_bytes: int = 256 << 20
    stream_bytes: int = 64 << 20
    entries: int = 20_000
    depth: int = 16
    attempts: int = 3
    requests: int = 400


@dataclass(frozen=True)
class NodeFile:
    """A file of a node, as it was read or written.

    ``target`` is the absolute path on the node after resolving symlinks, such as ``/etc/fuel/cluster/16/astute.yaml``
    for ``astute.yaml``. ``sha256`` is the hex digest of ``content``. ``modified_at`` is a Unix time from the node's
    clock, or None if it is unknown.
    """

    path: str
    target: str
    content: bytes = field(repr=False)
    sha256: str
    modified_at: float | None = field(default=None, compare=False)


@dataclass(frozen=True)
class NodeSnapshot:
    """The result of reading one node's files.

    Attributes:
        files: The files that were read, by path.
        errors: The errors for the paths that could not be read. The keys are escaped with ``escape_name`` and never
            also appear in ``files``. A key that ends in ``/`` is a directory that could not be listed, so do not assume
            that the files below it are missing.
        hiera_yaml: The content of the node's ``hiera.yaml``, or None if the file is missing or unreadable, which is not
            an error.
        option_types: The Puppet resource type of each service configuration file on the node, such as ``nova_config``
            for ``nova.conf``. See ``OPTION_PATHS``.
    """

    node_id: str
    files: Mapping[str, NodeFile]
    errors: Mapping[str, NodeFileError]
    hiera_yaml: bytes | None = field(default=None, repr=False, kw_only=True)
    option_types: frozenset[str] = field(default=frozenset(), kw_only=True)

    @property
    def has_globals(self) -> bool:
        """Whether ``globals.yaml`` exists, even if it is unreadable. Fuel writes it in a node's first deployment."""
        return _GLOBALS_FILE in self.files or self.find_error(_GLOBALS_FILE) is not None

    def find_error(self, path: str) -> NodeFileError | None:
        """Return the read error for ``path`` or one of its parent directories, or None."""
        components = path.split("/")
        directories = ("/".join(components[:count]) + "/" for count in range(1, len(components)))
        return next((self.errors[candidate] for candidate in (path, *directories) if candidate in self.errors), None)


@dataclass(frozen=True)
class SkippedNode(NodeSnapshot):
    """A node that the sync skips without an error. ``reason`` is the explanation that is shown to the user.

    ``is_undeployed`` is true if the node is new or was erased, and Fuel has not written its settings yet.
    """

    reason: str
    fqdn: str | None
    is_silent: bool = False
    is_undeployed: bool = False


class SnapshotBuilder:
    """Collects the files and errors of one node while the node is being read."""

    def __init__(self, node_id: str, limits: ReadLimits) -> None:
        self.node_id = node_id
        self.files: dict[str, NodeFile] = {}
        self._errors: dict[str, NodeFileError] = {}
        self._max_bytes = self._remaining_bytes = limits.node_bytes

    def reserve(self, size: int) -> None:
        """Count a file of ``size`` bytes toward the node's limit. Raises ``NodeFileError`` if it does not fit."""
        if size > self._remaining_bytes:
            raise NodeFileError(
                f"the file was not read, because the node's files exceed {self._max_bytes} bytes in total"
            )
        self._remaining_bytes -= size

    def record_error(self, path: str, error: NodeFileError | OSError) -> None:
        """Record that a file or directory cannot be read. A directory's path ends with a slash."""
        escaped_path = escape_name(path)
        if isinstance(error, OSError):
            error = build_file_error(error, "read", node_id=self.node_id, path=escaped_path)
        error.node, error.file = self.node_id, escaped_path
        self._errors[escaped_path] = error.detach()
        self.files.pop(path, None)

    def build(self, hiera_yaml: bytes | None, option_types: frozenset[str]) -> NodeSnapshot:
        """Return the snapshot. If several paths lead to one file, all but one of them become errors."""
        for path, error in find_duplicate_paths(self.files).items():
            self.record_error(path, error)
        files, errors = dict(sorted(self.files.items())), dict(sorted(self._errors.items()))
        return NodeSnapshot(self.node_id, files, errors, hiera_yaml=hiera_yaml, option_types=option_types)


# The values of ``Nodes.location``. They are stored with each run.
BUS_LOCATION = "nodes"
NAILGUN_LOCATION = "nailgun"
DIRECTORY_LOCATION_PREFIX = "directory:"


class Nodes(Protocol):
    """Reads and writes the files of an environment's nodes."""

    @property
    def location(self) -> str:
        """A string that identifies the node source across sync runs, such as ``directory:/srv/trees``."""

    def list_ids(self) -> Sequence[str]:
        """Return the IDs of all nodes in a stable order.

        Raises ``SettingsError``, ``NodeError`` or ``BusError`` if the source as a whole is unusable.
        """

    def read(self, node_ids: Sequence[str]) -> Iterator[NodeSnapshot | NodeError]:
        """Yield exactly one snapshot or error per node, in any order.

        Only a few nodes are held in memory at a time. A node's failure is yielded, never raised.
        """

    def write(self, node_id: str, path: str, content: bytes, expected: NodeFile | None) -> NodeFile:
        """Atomically replace a file, or create it if ``expected`` is None, and return the new file.

        Owner, group, mode and symlinks are preserved. Raises ``FileChangedError`` if the file on the node does not
        match ``expected``, and ``NodeFileError`` for other failures. After a failure, the old file is intact and no
        temporary file remains.
        """

    def remove(self, node_id: str, expected: NodeFile) -> None:
        """Remove a file that an earlier sync created. Raises the same errors as ``write``."""


@functools.lru_cache(maxsize=1024)
def is_printable_name(name: str) -> bool:
    """Return whether ``name`` is valid UTF-8 without control characters, line breaks or backslashes.

    Backslashes are excluded so that an escaped name can never equal the plain name of another file.
    """
    return "\\" not in name and not any(unicodedata.category(char) in _UNPRINTABLE_CATEGORIES for char in name)


def escape_name(name: str) -> str:
    """Escape unprintable characters and invalid UTF-8 bytes in ``name`` for display, in the style of ``\\xff``."""
    return name if is_printable_name(name) else "".join(map(_escape_char, name))


def _escape_char(char: str) -> str:
    if char == "\\":
        return "\\\\"
    if unicodedata.category(char) not in _UNPRINTABLE_CATEGORIES:
        return char
    # The surrogateescape handler maps invalid UTF-8 bytes to these code points.
    code_point = ord(char) - 0xDC00 if 0xDC80 <= ord(char) <= 0xDCFF else ord(char)
    return f"\\x{code_point:02x}" if code_point < 0x100 else f"\\u{code_point:04x}"


def format_copy_path(file: NodeFile) -> str:
    """Return the path at which a broken Hiera file is backed up before a restore replaces it.

    For example, ``globals.yaml`` is copied to ``globals.yaml.broken-HASH``. This name does not end in ``.yaml``, so
    neither Hiera nor a sync reads the backup.
    """
    return f"{file.path}.broken-{file.sha256[:12]}"


def check_path(path: str) -> None:
    """Raise ``NodeFileError`` unless ``path`` is a valid relative path for a settings file or its backup."""
    components = path.split("/")
    if (
        not is_printable_name(path)
        or not _COPY_SUFFIX.sub("", path).endswith(YAML_SUFFIX)
        or any(component in {"", ".", ".."} for component in components)
    ):
        raise NodeFileError(f"not a valid path for a settings file below {HIERA_DIR}")


def check_removable(file: NodeFile) -> None:
    """Raise ``NodeFileError`` if ``file`` is reached through a symlink.

    configdb-sync removes only files that it created, and it did not create the symlink.
    """
    if file.target != f"{HIERA_DIR}/{file.path}":
        raise NodeFileError(
            f"the file was not removed, because its path resolves to {file.target} through a symlink",
            cause="removal through a symlink",
        )


def find_duplicate_paths(files: Mapping[str, NodeFile]) -> dict[str, NodeFileError]:
    """Find paths that lead to the same file, and return an error for all but one of them.

    A file can belong to only one data source, so only one of its paths is accepted: the path without symlinks. If every
    path involves a symlink, the first in sort order is accepted.
    """
    path_by_target: dict[str, str] = {}
    for path, file in sorted(files.items()):
        if file.target == f"{HIERA_DIR}/{path}" or file.target not in path_by_target:
            path_by_target[file.target] = path
    return {
        path: NodeFileError(
            f"the path resolves to the same file as {path_by_target[file.target]} ({file.target})",
            cause="duplicate path",
        )
        for path, file in files.items()
        if path_by_target[file.target] != path
    }


class HashedContent(bytes):
    """The content of a file, which keeps its digest. Hashing is one of the slowest steps of writing a large file."""

    @cached_property
    def sha256(self) -> str:
        """The hexadecimal SHA-256 digest."""
        return hashlib.sha256(self).hexdigest()


def hash_content(content: bytes) -> str:
    """Return the hexadecimal SHA-256 digest of a file's content."""
    return content.sha256 if isinstance(content, HashedContent) else hashlib.sha256(content).hexdigest()


def build_node_file(path: str, target: str, content: bytes, file_stat: os.stat_result) -> NodeFile:
    """Build a ``NodeFile`` from a file's content and ``stat`` result."""
    return NodeFile(path, target, content, hash_content(content), file_stat.st_mtime)


ERRNO_HINTS = {
    errno.EROFS: "copy the node directories to a writable file system",
    errno.EACCES: "run as root or as the owner of the node directory",
    errno.EPERM: "run as root or as the owner of the node directory, and check for an immutable flag with lsattr",
    errno.ENOSPC: "free up space on the file system that holds the file",
    errno.EDQUOT: "raise the quota, or free up space",
    errno.ELOOP: "check for a symlink loop, or for a directory that was just replaced by a symlink",
    errno.ENOTDIR: "a component of the path is not a directory",
}
"""Hints for operating system errors, by errno."""


def describe_os_error(error: OSError) -> str:
    """Return the operating system's message for ``error``, without the file name."""
    return os.strerror(error.errno) if error.errno else str(error)


def build_file_error(error: OSError, action: str, *, node_id: str, path: str) -> NodeFileError:
    """Convert an ``OSError`` into a ``NodeFileError``. ``action`` is ``read``, ``written`` or ``removed``."""
    return NodeFileError(
        f"cannot be {action}: {describe_os_error(error)}",
        hint=ERRNO_HINTS.get(error.errno or 0),
        node=node_id,
        file=path,
    )


@contextlib.contextmanager
def annotate_file_errors(node_id: str, path: str, action: str) -> Iterator[None]:
    """Add the node and file to errors raised in the block, and convert ``OSError`` into ``NodeFileError``."""
    escaped_path = escape_name(path)
    try:
        yield
    except NodeFileError as error:
        error.node, error.file = node_id, escaped_path
        raise
    except OSError as error:
        raise build_file_error(error, action, node_id=node_id, path=escaped_path) from error


def build_changed_error() -> FileChangedError:
    """Return the error for a file that someone else changed, moved or removed since it was read."""
    return FileChangedError(
        "the file was changed after it was read, so it was left untouched", hint="run the command again"
    )


def build_already_exists_error() -> FileChangedError:
    """Return the error for a file that appeared just before we tried to create it."""
    return FileChangedError(
        "the file was created by someone else while this command was running", hint="run the command again"
    )


def build_hard_link_error(link_count: int) -> NodeFileError:
    """Return the error for a file with several hard links."""
    return NodeFileError(
        f"the file has {link_count} hard links, and replacing it would leave the other links with the old content",
        hint="to detach it from the other links, copy the file, then move the copy over the original",
    )


def build_dangling_link_error(target: str) -> NodeFileError:
    """Return the error for a symlink whose target does not exist."""
    return NodeFileError(f"the path is a symlink to {target}, which does not exist", cause="dangling symlink")


def build_missing_hiera_error(node_id: str, hiera_yaml: bytes | None) -> NodeError:
    """Return the error for a node that has no ``/etc/hiera`` directory.

    This is normal for a node that Fuel has not deployed yet. ``hiera_yaml``, the content of the node's ``hiera.yaml``,
    identifies that case: a deployment adds ``/etc/hiera`` to this file before any plugin task runs. If the file does
    not mention the directory, the error is therefore a ``NotDeployedError``.
    """
    is_configured = re.search(rf"datadir\W+{HIERA_DIR}\b".encode(), hiera_yaml or b"")
    error_type = NodeError if is_configured else NotDeployedError
    return error_type(f"{HIERA_DIR} does not exist", hint="deploy the node", node=node_id)


def build_file_too_large_error(max_bytes: int) -> NodeFileError:
    """Return the error for a file that exceeds the size limit."""
    return NodeFileError(
        f"the file is larger than {max_bytes} bytes", hint="check whether it is really a settings file"
    )


def build_concurrent_write_error() -> NodeFileError:
    """Return the error for a file that changes each time it is read."""
    return NodeFileError("the file kept changing while it was being read", hint="run the command again")
