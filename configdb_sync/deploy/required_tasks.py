"""The tasks that must run on a node before a changed key takes effect (U34). This module does no I/O."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, replace

from configdb_sync.hiera.keys import KeyPath
from configdb_sync.overrides.derived_values import GLOBALS_TASK, find_affected_tasks
from configdb_sync.readers.model import ReaderMap


@dataclass(frozen=True)
class RequiredTasks:
    """The tasks that a key needs on one node.

    Attributes:
        needs_globals: ``globals`` reads the key. It must run first, and ``readers`` count only after it.
        readers: The other tasks that read the key, or a key that ``globals`` derives from it.
        incomplete_tasks: The node's tasks that could not be scanned completely, whether or not they are readers.
    """

    needs_globals: bool
    readers: frozenset[str]
    incomplete_tasks: frozenset[str] = frozenset()

    @property
    def tasks(self) -> frozenset[str]:
        """All of the tasks."""
        return self.readers | {GLOBALS_TASK} if self.needs_globals else self.readers

    def with_former_readers(self, tasks: Collection[str]) -> RequiredTasks:
        """Add those of these tasks that the scan may merely have missed, as when a manifest is unreadable."""
        missed = self.incomplete_tasks.intersection(tasks)
        return replace(
            self,
            needs_globals=self.needs_globals or GLOBALS_TASK in missed,
            readers=self.readers | missed - {GLOBALS_TASK},
        )


def find_required_tasks(reader_map: ReaderMap, key: KeyPath, roles: Collection[str]) -> RequiredTasks:
    """Return the tasks that a key needs on a node with these roles and tags."""
    tasks = find_affected_tasks(reader_map, key, roles)
    incomplete_tasks = frozenset(entry.task for entry in reader_map.list_unscanned(roles) if entry.task)
    return RequiredTasks(GLOBALS_TASK in tasks, tasks - {GLOBALS_TASK}, incomplete_tasks)
