"""A minimal in-memory file system for one node. Many nodes can share the same base entries."""

import hashlib
import os
import posixpath
import stat
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

_MAX_LINKS = 40


@dataclass(frozen=True)
class File:
    """A regular file. ``time`` is a logical modification time."""

    content: bytes = field(repr=False)
    mode: int = 0o644
    owner: int = 0
    group: int = 0
    time: int = 0
    inode: int = 0

    @cached_property
    def sha256(self) -> str:
        """The hex digest of the content."""
        return hashlib.sha256(self.content).hexdigest()


@dataclass(frozen=True)
class Directory:
    """A directory."""

    mode: int = 0o755
    owner: int = 0
    group: int = 0
    time: int = 0
    inode: int = 0


@dataclass(frozen=True)
class Link:
    """A symbolic link."""

    target: str
    inode: int = 0


Entry = File | Directory | Link


class Tree:
    """One node's files: the read-only ``base`` entries by absolute path, overlaid with this node's changes."""

    def __init__(self, base: Mapping[str, Entry]) -> None:
        self.base = base
        self._changes: dict[str, Entry | None] = {}
        self._clock = 1_000_000

    @property
    def is_modified(self) -> bool:
        """Whether the tree has ever been changed."""
        return bool(self._changes)

    def tick(self) -> int:
        """Return a new unique number, for use as a modification time or an inode."""
        self._clock += 1
        return self._clock

    def get_entry(self, path: str) -> Entry | None:
        """Return the entry at ``path`` without following symlinks."""
        return self._changes[path] if path in self._changes else self.base.get(path)

    def put(self, path: str, entry: Entry) -> None:
        """Store an entry. The parent of ``path`` must exist and must not be a symlink."""
        self._changes[path] = entry

    def remove(self, path: str) -> None:
        """Remove ``path`` recursively."""
        for removed_path in [path, *self._list_descendants(path)]:
            self._changes[removed_path] = None

    def move(self, source: str, target: str) -> None:
        """Rename a file or symlink."""
        entry = self.get_entry(source)
        assert entry is not None
        self.put(target, entry)
        self._changes[source] = None

    def list_names(self, directory: str) -> list[str]:
        """Return the sorted names in a directory."""
        return sorted(
            path[len(directory) + 1 :]
            for path in self._list_descendants(directory)
            if "/" not in path[len(directory) + 1 :]
        )

    def resolve(self, path: str) -> str | None:
        """Resolve symlinks like ``readlink -f``: only the last component may be missing."""
        link_count, resolved_path = 0, "/"
        remaining = path.strip("/").split("/")
        while remaining:
            component = remaining.pop(0)
            if component in {"", "."}:
                continue
            if component == "..":
                resolved_path = posixpath.dirname(resolved_path)
                continue
            candidate = posixpath.join(resolved_path, component)
            entry = self.get_entry(candidate)
            if isinstance(entry, Link):
                link_count += 1
                if link_count > _MAX_LINKS:
                    return None
                if entry.target.startswith("/"):
                    resolved_path = "/"
                remaining = [*entry.target.split("/"), *remaining]
            elif isinstance(entry, Directory) or not any(remaining):
                resolved_path = candidate
            else:
                return None
        return resolved_path

    def find(self, path: str) -> Entry | None:
        """Return the entry at ``path``, following symlinks."""
        resolved_path = self.resolve(path)
        if resolved_path is None:
            return None
        return Directory() if resolved_path == "/" else self.get_entry(resolved_path)

    def iter_entries(self) -> Iterator[tuple[str, Entry]]:
        """Yield all (path, entry) pairs, sorted by path."""
        for path in sorted({*self.base, *self._changes}):
            entry = self.get_entry(path)
            if entry is not None:
                yield path, entry

    def _list_descendants(self, directory: str) -> list[str]:
        prefix = directory.rstrip("/") + "/"
        paths = [
            path
            for path in (*self.base, *self._changes)
            if path.startswith(prefix) and self.get_entry(path) is not None
        ]
        return list(dict.fromkeys(paths))


def load_tree(root: Path) -> dict[str, Entry]:
    """Load a node's tree from disk, for use as the base of a ``Tree``."""
    entries: dict[str, Entry] = {}
    inode = 0
    for directory, directories, files in os.walk(root):
        for name in sorted([*directories, *files]):
            inode += 1
            path = Path(directory, name)
            entry = _load_entry(path, inode)
            if entry is not None:
                entries["/" + str(path.relative_to(root))] = entry
    return entries


def _load_entry(path: Path, inode: int) -> Entry | None:
    file_stat = path.lstat()
    mode = stat.S_IMODE(file_stat.st_mode)
    if stat.S_ISLNK(file_stat.st_mode):
        return Link(str(path.readlink()), inode)
    if stat.S_ISDIR(file_stat.st_mode):
        return Directory(mode, file_stat.st_uid, file_stat.st_gid, 0, inode)
    if stat.S_ISREG(file_stat.st_mode):
        return File(path.read_bytes(), mode, file_stat.st_uid, file_stat.st_gid, 0, inode)
    return None


_ASTUTE = """\
---
uid: '{node_id}'
fqdn: node-{node_id}.domain.tld
deployment_id: {env}
role: compute
roles: [compute]
debug: false
nova:
  db_password: made-{node_id}
  workers: 4
"""
_GLOBALS = """\
use_syslog: true
glance:
  user_password: made
  rates: [1, 2]
"""


def build_sample_tree(node_id: str, env: int) -> dict[str, Entry]:
    """Return a small tree with the symlink layout of Fuel 9."""
    cluster = f"/etc/fuel/cluster/{env}"
    directories = ("/etc", "/etc/hiera", "/etc/fuel", "/etc/fuel/cluster", cluster, "/var", "/var/run")
    entries: dict[str, Entry] = {path: Directory(inode=inode) for inode, path in enumerate(directories, start=2)}
    entries["/etc/hiera/astute.yaml"] = Link("/etc/astute.yaml", 10)
    entries["/etc/astute.yaml"] = Link(f"{cluster}/astute.yaml", 11)
    entries[f"{cluster}/astute.yaml"] = File(_ASTUTE.format(node_id=node_id, env=env).encode(), 0o640, inode=12)
    entries["/etc/hiera/globals.yaml"] = File(_GLOBALS.encode(), 0o640, inode=13)
    return entries
