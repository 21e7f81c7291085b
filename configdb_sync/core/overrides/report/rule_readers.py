"""Find the Fuel tasks that may read a rule's key, and warn if no task reads it.

This module performs no I/O.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from functools import cache, partial
from itertools import product

from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import is_overlapping
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.options.service_options import FUEL_9_0_NAMES, iter_option_leaves
from configdb_sync.core.overrides.render.derived_values import (
    GLOBALS_TASK,
    find_affected_tasks,
    list_input_keys,
)
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import Rendering, creates_partial_mapping
from configdb_sync.core.overrides.report.results import ValueChange
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind
from configdb_sync.core.readers.model import LookupType, ReaderMap

_TASK_AFTER_9_0 = "create_resources"


def list_reading_tasks(reader_map: ReaderMap, key: KeyPath, roles: Collection[str] | None) -> tuple[str, ...]:
    """Return the tasks on a node that may read a key, directly or through a derived key in ``globals``.

    The ``globals`` task is listed first. It does not configure any service, so the result is empty if ``globals`` is
    the only reader.
    """
    tasks = find_affected_tasks(reader_map, key, roles)
    return () if tasks <= {GLOBALS_TASK} else tuple(sorted(tasks, key=lambda task: (task != GLOBALS_TASK, task)))


def list_tasks_of_rule(reader_map: ReaderMap, rule: Rule, roles: Collection[str] | None) -> tuple[str, ...]:
    """Like ``list_reading_tasks``, for a rule's key and the keys that it implies."""
    keys = (rule.key, *(key for _, key in rule.implied))
    return tuple(dict.fromkeys(task for key in keys for task in list_reading_tasks(reader_map, key, roles)))


def find_reader_warnings(
    rule: Rule, tasks_by_node_id: Mapping[str, tuple[str, ...]], reader_map: ReaderMap | None
) -> Iterator[OverrideWarning]:
    """Yield warnings if no task reads a rule's key, or if the key may have a different name in this Fuel release."""
    if reader_map is not None and not any(tasks_by_node_id.values()):
        message = _describe_missing_reader(rule.key, reader_map)
        yield OverrideWarning(WarningKind.NO_READER, rule.key, message, rule.scope, rule.data_source)
    names = {name for path, _ in iter_option_leaves(rule.key, rule.target) for name in path[1:2]}
    for resource_type, old_name in FUEL_9_0_NAMES.items():
        suspect_names = names & {resource_type, old_name}
        if suspect_names and reader_map is not None:
            suspect_names.discard(resource_type if _TASK_AFTER_9_0 in reader_map.list_tasks(None) else old_name)
        if suspect_names:
            old_key, new_key = (format_key((rule.key[0], name, *rule.key[2:])) for name in (old_name, resource_type))
            message = f"write {old_key} for Fuel 9.0, and {new_key} from 9.2 on"
            yield OverrideWarning(WarningKind.OPTION_NAME, rule.key, message, rule.scope, rule.data_source)


def describe_late_writers(reader_map: ReaderMap, path: str, roles: Collection[str] | None) -> str | None:
    """Return why a key in a Hiera file cannot be overridden for some tasks, or None if no reason is known.

    ``path`` is relative to ``/etc/hiera``.
    """
    task_ids = [task_id for task_id in reader_map.list_writers(path, roles) if task_id in reader_map.late_ids]
    if not task_ids:
        return None
    return (
        f"the key cannot be overridden for the tasks that follow {format_names(task_ids)}, which may rewrite {path}"
        " and cannot run before the overrides are written"
    )


def find_late_writer_warnings(
    keys: Collection[KeyPath], changes: Iterable[ValueChange], nodes: Iterable[Node], reader_map: ReaderMap
) -> dict[OverrideWarning, list[str]]:
    """Return a warning, with its node IDs, for each of ``keys`` in a file that a late task may rewrite."""
    node_ids_by_warning: dict[OverrideWarning, dict[str, None]] = defaultdict(dict)
    roles_by_id = {node.id: node.roles for node in nodes}
    describe = cache(partial(describe_late_writers, reader_map))
    for change in changes:
        changed_keys = [key for key in keys if is_overlapping(key, change.key)]
        for key, node_id in product(changed_keys, change.node_ids):
            if reason := describe(f"{change.data_source}.yaml", roles_by_id.get(node_id)):
                message = f"{format_key(key)}: {reason}; change the plugin's settings or a service option instead"
                node_ids_by_warning[OverrideWarning(WarningKind.LATE_WRITER, key, message)][node_id] = None
    return {warning: list(node_ids) for warning, node_ids in node_ids_by_warning.items()}


def find_fragment_readers(
    data: NodeData, rule: Rule, rules: Iterable[Rule], reader_map: ReaderMap | None
) -> list[str] | None:
    """Return the tasks that may read an incomplete mapping, or None if the tasks are unknown.

    A rule for ``a.b`` creates an incomplete mapping if ``a`` does not exist yet. See ``creates_partial_mapping``.
    """
    if not creates_partial_mapping(data, rule, rules):
        return []
    if reader_map is None:
        return None
    readers = reader_map.find_readers(rule.key, data.node.roles)
    return [reader.task for reader in readers if reader.lookup_type is LookupType.FIRST]


def describe_fragment(key: KeyPath, tasks: Collection[str] | None) -> str:
    """Return a warning that a rule creates a top-level mapping with only some of the expected keys.

    ``tasks`` is the result of ``find_fragment_readers``.
    """
    readers = f"the task{'s' if len(tasks) > 1 else ''} {format_names(tasks)}" if tasks else "a task"
    return (
        f"{format_key(key)} creates {format_key(key[:1])}, and {readers} may use this partial mapping instead of the"
        " complete default, so the other default entries would be lost"
    )


def find_fragment_warnings(rendering: Rendering, reader_map: ReaderMap | None) -> Iterator[OverrideWarning]:
    """Yield a warning for each rule that creates a top-level mapping with only some of the expected keys.

    For example, a rule for ``a.b`` does this if ``a`` does not exist. Validation rejects new rules of this kind, but a
    stored rule can still be affected in two cases:

    - The rule was stored before the validation was introduced.
    - Another rule supplied the rest of ``a``, and has since been removed.
    """
    for rule in rendering.rules:
        if (tasks := find_fragment_readers(rendering.data, rule, rendering.rules, reader_map)) != []:
            message = f"{describe_fragment(rule.key, tasks)}; if so, set the whole mapping"
            yield OverrideWarning(WarningKind.PARTIAL_MAPPING, rule.key, message)


def _describe_missing_reader(key: KeyPath, reader_map: ReaderMap) -> str:
    """Return the warning for a key that no task reads on the selected nodes, with possible explanations."""
    parts = [f"no reader found for {format_key(key)}, so the override may have no effect"]
    inputs = list_input_keys(key[0])
    if other_tasks := [task for task in list_reading_tasks(reader_map, key, None) if task != GLOBALS_TASK]:
        parts.append(f"tasks of other roles may read it: {format_names(other_tasks)}")
    elif reader_map.find_readers(key, None):
        parts.append("Fuel's globals task may read it, but no other task is known to use the result")
    elif inputs:
        parts.append(f"Fuel's globals task computes it from {' and '.join(inputs)}")
    if reader_map.unscanned:
        parts.append("`lookup --explain` lists the parts of the manifests that could not be scanned")
    return "; ".join(parts)
