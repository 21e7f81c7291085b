"""Choose the tasks of a quick rollout (U34). This module does no I/O.

They are what Deploy Changes would run if the keys had changed in Fuel, plus the keys' readers. Readers alone are not
safe: ``top-role-compute`` reads ``debug`` and stops Nova, and the task that starts Nova again reads no such key. Fuel
keeps such tasks together by giving them the same condition, and so does this module.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from configdb_sync.basics.common.names import suggest_names
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.overrides.derived_values import GLOBALS_TASK, find_affected_tasks
from configdb_sync.core.readers.model import ReaderMap, ScannedTask
from configdb_sync.core.sync.run_options import STAGE_TASKS
from configdb_sync.errors import SettingsError

PLUGIN_TASKS = frozenset({*STAGE_TASKS.values(), "configdb_hiera_off", "configdb_hiera_on"})
"""This plugin's tasks. Every transaction of ``deploy`` includes them."""


class UnknownTaskError(SettingsError):
    """None of the nodes to deploy has a requested task."""


def choose_tasks(
    reader_map: ReaderMap, keys: Collection[KeyPath], dropped_types: Collection[str], roles: Collection[str]
) -> frozenset[str]:
    """Return the tasks that these keys need on a node with these roles and tags, without their companions.

    If options are removed, any task with resources of their ``dropped_types`` may have to write Fuel's value back.
    """
    top_keys = {key[0] for key in keys}
    return frozenset(
        task.id
        for task in _list_tasks(reader_map, roles)
        if task.condition_keys is None
        or task.condition_keys & top_keys
        or task.resource_types.intersection(dropped_types)
    ).union(*(find_affected_tasks(reader_map, key, roles) for key in keys))


def add_companions(reader_map: ReaderMap, task_ids: Collection[str], roles: Collection[str]) -> frozenset[str]:
    """Return those of the tasks that a node has, and every task that Fuel always runs together with one of them.

    That is a task whose condition compares at least the same keys. Followers count too, because one pair of Fuel 9
    has different conditions: ``top-role-compute-vmware`` and ``enable_nova_compute_service``. Call this again with
    the result to get their companions.
    """
    tasks = list(_list_tasks(reader_map, roles))
    chosen = [task for task in tasks if task.id in task_ids]
    chosen_ids = {name for task in chosen for name in (task.id, *task.followers)}
    key_sets = {task.condition_keys for task in chosen if task.condition_keys}
    return frozenset(
        task.id
        for task in tasks
        if task.id in chosen_ids or any(keys <= (task.condition_keys or frozenset()) for keys in key_sets)
    )


def find_doubt(reader_map: ReaderMap, keys: Collection[KeyPath], roles: Collection[str]) -> str | None:
    """Return why it cannot be told which tasks these keys need on a node, or None if there is no known reason."""
    if reader_map.problems:
        return reader_map.problems[0]
    readers = frozenset().union(*(find_affected_tasks(reader_map, key, roles) for key in keys)) - {GLOBALS_TASK}
    for task in _list_tasks(reader_map, roles):
        if task.is_opaque:
            return f"the task {task.id} could not be scanned: {task.unscanned[0]}"
        if task.writes_hiera and task.id in readers:
            return f"the task {task.id} may copy the value to a Hiera file, which any task may read"
    return None


def check_tasks(reader_map: ReaderMap, task_ids: Collection[str], roles: Collection[str] | None) -> None:
    """Raise ``UnknownTaskError`` unless each task runs on one of these roles. None stands for any."""
    known_ids = reader_map.list_tasks(roles)
    for task_id in task_ids:
        if task_id not in known_ids:
            raise UnknownTaskError(
                f"none of the nodes to deploy has a task {task_id!r}",
                hint=f"{suggest_names(task_id, known_ids)}`fuel2 graph download` lists the tasks and their roles",
            )


def _list_tasks(reader_map: ReaderMap, roles: Collection[str]) -> Iterator[ScannedTask]:
    return (task for task in reader_map.tasks if task.is_for(roles) and task.id not in PLUGIN_TASKS)
