"""The reader map, which relates Hiera keys to the tasks that may read them.

The map is approximate. The scan ignores conditions in the manifests, and a task that looks up a block may not use every
key in it. The map can show that a task may read a key, or that no reader was found, but it cannot prove either that a
key is used or that it is unused.
"""

import re
from collections.abc import Collection, Iterator
from enum import StrEnum

import msgspec

from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath

ALL_ROLES = "*"

_HIERA_FILE = re.compile(r"/etc/hiera/([\w./-]{1,200}\.yaml)(?![\w.-])")
_HOST_TYPES = frozenset({"hiera_config", "l23_stored_config", "vs_config"})
"""Resource types whose names end in ``_config``, but that configure Hiera or the network instead of a service."""


class LookupType(StrEnum):
    """How a task looks up a key.

    ``FIRST`` is a ``hiera`` call or a class parameter, ``HASH`` is ``hiera_hash``, and ``ARRAY`` is ``hiera_array``.
    """

    FIRST = "first"
    HASH = "hash"
    ARRAY = "array"


class Reader(msgspec.Struct, frozen=True, order=True):
    """A task that may read a top-level key."""

    task: str
    key: str
    lookup_type: LookupType


class Unscanned(msgspec.Struct, frozen=True):
    """Code that could not be scanned, and may contain undetected lookups.

    ``task`` is the affected task, or None if the task list itself may be incomplete.
    """

    task: str | None
    reason: str

    def __str__(self) -> str:
        return self.reason if self.task is None else f"{self.task}: {self.reason}"


class HieraCall(msgspec.Struct, frozen=True, array_like=True):
    """A lookup in a manifest, a template or a Ruby function.

    Attributes:
        sub_key: The subkey that the code reads from the result, or None if it may read any subkey.
        updates_only: Whether the result is only passed to ``override_resources``, to update resources that the task
            already declares.
    """

    key: str
    lookup_type: LookupType
    sub_key: str | None = None
    updates_only: bool = False


class ScannedTask(msgspec.Struct, frozen=True):
    """The scan result for one task.

    Attributes:
        roles: The roles and tags that the task runs on: names, ``/patterns/`` or ``*``.
        classes: The classes that the task includes, directly or indirectly, and that were found on disk.
        missing_classes: The included classes that were not found on disk.
        resource_types: The resource types that the task declares.
        triggers: The ``configuration`` subkeys that the task's condition refers to. None means all subkeys.
        unscanned: The reasons why the scan may have missed some of the task's lookups.
        hiera_files: The files that the task's code names and so may write, relative to ``/etc/hiera``.
    """

    id: str
    roles: tuple[str, ...]
    calls: frozenset[HieraCall] = frozenset()
    classes: frozenset[str] = frozenset()
    missing_classes: frozenset[str] = frozenset()
    resource_types: frozenset[str] = frozenset()
    triggers: tuple[str, ...] | None = None
    unscanned: tuple[str, ...] = ()
    hiera_files: frozenset[str] = frozenset()

    def is_for(self, roles: Collection[str] | None) -> bool:
        """Return whether the task runs on a node with these roles and tags. None stands for any node."""
        return roles is None or any(is_role_match(pattern, role) for pattern in self.roles for role in roles)


class ReaderMap(msgspec.Struct, frozen=True):
    """The result of a manifest scan: which tasks may read which keys.

    The ``roles`` argument of each method is a node's role list as Fuel writes it to the node (``Node.roles``),
    including tags and any ``primary-`` prefixes. Pass None to include the tasks of all nodes.

    Attributes:
        directory: The Puppet modules directory of the Fuel release.
        tasks: The tasks that can run on a node, ordered by ID.
        class_parameters: The parameter names of each class that was found on disk.
        problems: The reasons why the task list may be incomplete.
        late_ids: The tasks that cannot run before the ``main`` stage, which writes the overrides.
    """

    directory: str
    tasks: tuple[ScannedTask, ...]
    class_parameters: dict[str, frozenset[str]] = {}
    problems: tuple[str, ...] = ()
    late_ids: frozenset[str] = frozenset()

    @property
    def keys(self) -> frozenset[str]:
        """The top-level keys that any task may read.

        The result includes keys of the form ``CLASS::PARAMETER``, because Puppet automatically looks up class
        parameters in Hiera. If the scan did not find a class's manifest, the parameters of that class are unknown and
        are not included.
        """
        return frozenset(call.key for task in self.tasks for call in task.calls).union(
            f"{name}::{parameter}" for name, parameters in self.class_parameters.items() for parameter in parameters
        )

    @property
    def unscanned(self) -> tuple[Unscanned, ...]:
        """Everything that could not be scanned, on any node."""
        return self.list_unscanned(None)

    def list_unscanned(self, roles: Collection[str] | None) -> tuple[Unscanned, ...]:
        """Return the scan problems that affect a node with the given roles."""
        return (
            *(Unscanned(None, reason) for reason in self.problems),
            *(Unscanned(task.id, reason) for task in self.tasks if task.is_for(roles) for reason in task.unscanned),
        )

    def list_tasks(self, roles: Collection[str] | None) -> tuple[str, ...]:
        """Return the sorted IDs of the tasks for the given roles. Task conditions are ignored."""
        return tuple(task.id for task in self.tasks if task.is_for(roles))

    def find_readers(self, key: KeyPath, roles: Collection[str] | None) -> tuple[Reader, ...]:
        """Return the tasks that look up a key directly on a node with the given roles, in sorted order.

        The ``globals`` task is included. A task that uses several lookup types appears once for each type.
        """
        readers = {
            Reader(task.id, key[0], lookup_type)
            for task in self.tasks
            if task.is_for(roles)
            for lookup_type in self._find_lookup_types(task, key)
        }
        return tuple(sorted(readers))

    def list_writers(self, path: str, roles: Collection[str] | None) -> list[str]:
        """Return the sorted IDs of the tasks that may write a file. ``path`` is relative to ``/etc/hiera``."""
        return [task.id for task in self.tasks if path in task.hiera_files and task.is_for(roles)]

    def _find_lookup_types(self, task: ScannedTask, key: KeyPath) -> Iterator[LookupType]:
        sub_key = key[1] if key[0] == CONFIGURATION_KEY and len(key) > 1 else None
        for call in task.calls:
            if call.key != key[0] or (sub_key and call.sub_key and sub_key != call.sub_key):
                continue
            if not call.updates_only or _may_update(task, sub_key):
                yield call.lookup_type
        if self._is_class_parameter(task, key[0]):
            yield LookupType.FIRST

    def _is_class_parameter(self, task: ScannedTask, key: str) -> bool:
        """Return whether Puppet may look up ``key`` automatically, as ``<class>::<parameter>``."""
        class_name, _, parameter = key.rpartition("::")
        if class_name in task.classes:
            return parameter in self.class_parameters.get(class_name, ())
        # A class that was not found could have any parameter. It could also include other classes in its namespace: for
        # example, nova may include nova::logging.
        return any(key.startswith(f"{name}::") for name in task.missing_classes)


def _may_update(task: ScannedTask, resource_type: str | None) -> bool:
    """Return whether a task is affected by changes to ``configuration.<resource_type>``. None means any type.

    Since Fuel 9.2, nearly every task reads the ``configuration`` key, but applies it only to the resources that the
    task declares.
    """
    if resource_type is None:
        service_types = task.resource_types - _HOST_TYPES
        return task.triggers != () or any(name.endswith("_config") and "::" not in name for name in service_types)
    is_trigger = task.triggers is None or resource_type in task.triggers
    if resource_type in task.resource_types:
        # Declaring a service-specific type such as nova_config is sufficient. Built-in types such as file, service and
        # package occur in most tasks, so they must also appear in the task's condition.
        return is_trigger or "_" in resource_type
    # The type may be declared in code that was not scanned. A condition may refer to cinder_config as "cinder".
    return bool(task.unscanned) and (is_trigger or resource_type.removesuffix("_config") in (task.triggers or ()))


def is_role_match(pattern: str, role: str) -> bool:
    """Return whether a role or tag matches an entry in a task's role list, using Nailgun's rules.

    ``pattern`` is a role name, a ``/regular expression/`` or ``*``. An invalid expression raises ``re.error``,
    ``OverflowError`` or ``RecursionError``.
    """
    if pattern.startswith("/") and pattern.endswith("/"):
        return re.match(pattern[1:-1], role) is not None
    return pattern in {role, ALL_ROLES}


def is_valid_pattern(pattern: str) -> bool:
    """Return whether ``is_role_match`` accepts a pattern."""
    try:
        is_role_match(pattern, "")
    except re.error, OverflowError, RecursionError:
        return False
    return True


def find_hiera_files(text: str) -> frozenset[str]:
    """Return the paths of the Hiera files that a text names, relative to ``/etc/hiera``."""
    return frozenset(_HIERA_FILE.findall(text))
