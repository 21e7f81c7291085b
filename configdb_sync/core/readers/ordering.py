"""Find the tasks that cannot run before the ``main`` stage, which writes the overrides.

Such a task is called *late*. Making the stage wait for a late task creates a loop, and Fuel then deploys nothing.

The graph ignores which nodes a task runs on. It can therefore have more relations than the graph of a real deployment,
so a task may be considered late by mistake, but not the other way around.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping

from configdb_sync.basics.common.stages import STAGE_TASKS, Stage
from configdb_sync.core.readers.model import is_role_match, is_valid_pattern
from configdb_sync.fuel.nailgun.transactions import TaskDefinition

# The stage runs between these tasks. They mark its position even in a task list that lacks the stage's own task.
_PREVIOUS_TASK = "globals"
_LATER_TASKS = ("logging", "deploy_end", "post_deployment_start")


def find_late_tasks(definitions: Iterable[TaskDefinition]) -> set[str]:
    """Return the IDs of the tasks that wait for the ``main`` stage, directly or indirectly, or that may do so."""
    # Nailgun ignores the relations of a group.
    tasks = {task.id: task for task in definitions if task.type != "group"}
    later_ids: dict[str, set[str]] = defaultdict(set)
    earlier_ids: dict[str, set[str]] = defaultdict(set)
    for earlier_id, later_id in _iter_relations(tasks):
        later_ids[earlier_id].add(later_id)
        earlier_ids[later_id].add(earlier_id)
    stage_id = STAGE_TASKS[Stage.MAIN]
    early_ids = _find_reachable({stage_id, _PREVIOUS_TASK}, earlier_ids)
    uncertain_ids = {task.id for task in tasks.values() if task.has_computed_order} - early_ids
    return _find_reachable({stage_id, *_LATER_TASKS, *uncertain_ids}, later_ids)


def _iter_relations(tasks: Mapping[str, TaskDefinition]) -> Iterator[tuple[str, str]]:
    """Yield the IDs of each pair of tasks in which the second waits for the first."""
    for task in tasks.values():
        yield from ((other_id, task.id) for other_id in _select_ids(task.predecessors, tasks))
        yield from ((task.id, other_id) for other_id in _select_ids(task.successors, tasks))


def _select_ids(names: Iterable[str], task_ids: Collection[str]) -> Iterator[str]:
    for name in names:
        if not name.startswith("/"):
            yield name
        elif is_valid_pattern(name):
            yield from (task_id for task_id in task_ids if is_role_match(name, task_id))


def _find_reachable(start_ids: set[str], neighbor_ids: Mapping[str, set[str]]) -> set[str]:
    reached_ids, pending_ids = set(start_ids), list(start_ids)
    while pending_ids:
        new_ids = neighbor_ids.get(pending_ids.pop(), set()) - reached_ids
        reached_ids |= new_ids
        pending_ids += new_ids
    return reached_ids
