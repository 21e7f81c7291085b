"""A cache for results that stay valid while their source keeps its version."""

import threading
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from typing import Any

from cachetools import LRUCache


@dataclass
class _Entry:
    version: object = field(default_factory=object)
    value: Any = field(default=None, repr=False)
    lock: threading.Lock = field(default_factory=threading.Lock)


class VersionedCache:
    """A thread-safe LRU cache that recomputes an entry when the caller passes a different version."""

    def __init__(self, max_entries: int = 64) -> None:
        self._entries: LRUCache[Hashable, _Entry] = LRUCache(max_entries)
        self._lock = threading.Lock()

    def __deepcopy__(self, _memo: object) -> VersionedCache:
        return self  # Locks cannot be copied, and the versions make the entries safe to share.

    def get_or_compute[T](self, key: Hashable, version: object, compute: Callable[[], T]) -> T:
        """Return the value for ``key`` at this version. Concurrent callers wait for one computation.

        Read the version first, so that a write during the computation causes another one.
        """
        with self._lock:
            entry = self._entries.setdefault(key, _Entry())
        with entry.lock:
            if entry.version != version:
                entry.value, entry.version = compute(), version
            value: T = entry.value
            return value

    def discard(self, key: Hashable) -> None:
        """Remove an entry, if it exists."""
        with self._lock:
            self._entries.pop(key, None)
