"""The map from keys to the tasks that may read them (U33).

A scan ignores conditions, and a task that reads a block may ignore a leaf of it. The map can therefore say "may read"
and "no reader found", but no more.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from enum import StrEnum

import msgspec

from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath

ALL_ROLES = "*"

_HOST_TYPES = frozenset({"hiera_config", "l23_stored_config", "vs_config"})
"""Resource types that are named like a service's, but set up Hiera and the network."""


class LookupType(StrEnum):
    """How a task asks for a key: with ``hiera`` or as a class parameter, ``hiera_hash``, or ``hiera_array``."""

    FIRST = "first"
    HASH = "hash"
    ARRAY = "array"


class Reader(msgspec.Struct, frozen=True, order=True):
    """A task that may read a top-level key."""

    task: str
    key: str
    lookup_type: LookupType


class Unscanned(msgspec.Struct, frozen=True):
    """A place where readers may have been missed. ``task`` is None if whole tasks may be missing."""

    task: str | None
    reason: str

    def __str__(self) -> str:
        return self.reason if self.task is None else f"{self.task}: {self.reason}"


class HieraCall(msgspec.Struct, frozen=True, array_like=True):
    """A lookup in a manifest, a template or a Ruby function.

    Attributes:
        sub_key: The only key that is used of the result, if that is known.
        updates_only: The result only changes resources that the task has anyway, through ``override_resources``.
    """

    key: str
    lookup_type: LookupType
    sub_key: str | None = None
    updates_only: bool = False


class ScannedTask(msgspec.Struct, frozen=True):
    """What a scan found for one task.

    Attributes:
        roles: The roles and tags that it runs on: names, ``/patterns/`` or ``*``.
        classes, missing_classes: The classes that it reaches, on disk and not.
        resource_types: The types of the resources that it declares.
        triggers: The keys of ``configuration`` that its condition names. None stands for all.
        unscanned: The reasons why it may read more than was found.
    """

    id: str
    roles: tuple[str, ...]
    calls: frozenset[HieraCall] = frozenset()
    classes: frozenset[str] = frozenset()
    missing_classes: frozenset[str] = frozenset()
    resource_types: frozenset[str] = frozenset()
    triggers: tuple[str, ...] | None = None
    unscanned: tuple[str, ...] = ()

    def is_for(self, roles: Collection[str] | None) -> bool:
        """Return whether the task runs on a node with these roles and tags. None stands for any node."""
        return roles is None or any(is_role_match(pattern, role) for pattern in self.roles for role in roles)


class ReaderMap(msgspec.Struct, frozen=True):
    """The result of a scan.

    The methods take a node's ``roles`` as Fuel writes them to the node (``Node.roles``): with its tags, and with
    ``primary-`` where that applies. None stands for any node.

    Attributes:
        directory: The release's modules directory.
        tasks: The tasks that can run on a node, ordered by ID.
        class_parameters: The parameters of the classes that were found on disk.
        problems: The reasons why whole tasks may be missing.
    """

    directory: str
    tasks: tuple[ScannedTask, ...]
    class_parameters: dict[str, frozenset[str]] = {}
    problems: tuple[str, ...] = ()

    @property
    def keys(self) -> frozenset[str]:
        """The top-level keys that have a reader. The parameters of classes that are not on disk cannot be listed."""
        return frozenset(call.key for task in self.tasks for call in task.calls).union(
            f"{name}::{parameter}" for name, parameters in self.class_parameters.items() for parameter in parameters
        )

    @property
    def unscanned(self) -> tuple[Unscanned, ...]:
        """Everything that could not be scanned, on any node."""
        return self.list_unscanned(None)

    def list_unscanned(self, roles: Collection[str] | None) -> tuple[Unscanned, ...]:
        """Return what could not be scanned of a node's tasks."""
        return (
            *(Unscanned(None, reason) for reason in self.problems),
            *(Unscanned(task.id, reason) for task in self.tasks if task.is_for(roles) for reason in task.unscanned),
        )

    def list_tasks(self, roles: Collection[str] | None) -> tuple[str, ...]:
        """Return the sorted IDs of a node's tasks, whatever their conditions."""
        return tuple(task.id for task in self.tasks if task.is_for(roles))

    def find_readers(self, key: KeyPath, roles: Collection[str] | None) -> tuple[Reader, ...]:
        """Return the sorted direct readers of a key among a node's tasks, including ``globals``.

        A task that looks the key up in several ways appears once for each.
        """
        readers = {
            Reader(task.id, key[0], lookup_type)
            for task in self.tasks
            if task.is_for(roles)
            for lookup_type in self._find_lookup_types(task, key)
        }
        return tuple(sorted(readers))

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
        """Return whether Puppet may ask for ``key`` as ``<class>::<parameter>``."""
        class_name, _, parameter = key.rpartition("::")
        if class_name in task.classes:
            return parameter in self.class_parameters.get(class_name, ())
        # A class that is not on disk may have any parameter, and include the classes below it: nova, nova::logging.
        return any(key.startswith(f"{name}::") for name in task.missing_classes)


def _may_update(task: ScannedTask, resource_type: str | None) -> bool:
    """Return whether a change of ``configuration`` for a type of resource, or any type, concerns a task.

    From Fuel 9.2 on nearly every task reads that key, but changes only its own resources with it.
    """
    if resource_type is None:
        service_types = task.resource_types - _HOST_TYPES
        return task.triggers != () or any(name.endswith("_config") and "::" not in name for name in service_types)
    is_trigger = task.triggers is None or resource_type in task.triggers
    if resource_type in task.resource_types:
        # Few tasks have a service's type such as nova_config, but most have Puppet's own: file, service, package.
        return is_trigger or "_" in resource_type
    # The type may be in a part that was not scanned. A condition says "cinder" where the type is cinder_config.
    return bool(task.unscanned) and (is_trigger or resource_type.removesuffix("_config") in (task.triggers or ()))


def is_role_match(pattern: str, role: str) -> bool:
    """Return whether a role or tag matches a task's name, ``/pattern/`` or ``*``, by Nailgun's rules.

    Raises ``re.error``, ``OverflowError`` or ``RecursionError`` for an invalid pattern.
    """
    if pattern.startswith("/") and pattern.endswith("/"):
        return re.match(pattern[1:-1], role) is not None
    return pattern in {role, ALL_ROLES}
