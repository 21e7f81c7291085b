"""Decide who wrote the value that a file has in place of an override (U36). See ``docs/design/sync.md``."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum

from configdb_sync.common.jsonvalues import ABSENT, Document, JsonOrAbsent, is_json_equal
from configdb_sync.common.masking import is_secret_path
from configdb_sync.hiera.keys import KeyPath
from configdb_sync.inventory.keys import get_value, is_prefix, iter_leaves
from configdb_sync.overrides.derived_values import contains_copy, list_input_keys
from configdb_sync.store.records import OverriddenKey
from configdb_sync.sync.three_way_merge import OverriddenLeaf, iter_overridden_leaves


class Origin(Enum):
    """Who wrote a value. A ``COPY`` is the override of a base file, which Fuel's task has copied to globals."""

    OVERRIDE = "override"
    COPY = "copy"
    FUEL = "fuel"
    PERSON = "person"
    UNKNOWN = "unknown"


@dataclass(frozen=True)
class Evidence:
    """What is known about a file, apart from its values.

    Attributes:
        is_rewritten: As in ``SourceDocument``.
        follows_upload: The run follows the step in which Fuel uploads the base files of the nodes that it deploys.
        load_fuel_values: Returns what Fuel makes the file from, or nothing if that is unknown: Nailgun's data for a
            base file, and the node's own values in the base files for any other. It may send requests, and returns None
            if they fail.
        base_overrides: For any other file, the overridden keys of each base file.
        load_base_versions: For any other file, returns every known version of the base files. The file may have copies
            of their secrets.
        has_new_inputs: For any other file, whether Fuel has changed the base files since the last run.
        doubtful_base_keys: For any other file, the keys of the base files that are ambiguous or of unknown origin.
        has_secret_rule_ended: As in ``RunRules``.
    """

    is_rewritten: bool = False
    is_base_file: bool = False
    is_globals: bool = False
    follows_upload: bool = False
    load_fuel_values: Callable[[], Sequence[Document] | None] = tuple
    base_overrides: Sequence[Mapping[str, OverriddenKey]] = ()
    load_base_versions: Callable[[], Iterable[Document]] = tuple
    has_new_inputs: bool = False
    doubtful_base_keys: Sequence[KeyPath] = ()
    has_secret_rule_ended: Callable[[KeyPath, JsonOrAbsent], bool] = lambda *_: False

    def get_fuel_value(self, path: KeyPath) -> JsonOrAbsent:
        """Return Fuel's value of a key, or ``ABSENT`` if it has none or is unknown."""
        values = (get_value(document, path) for document in self.load_fuel_values() or ())
        return next((value for value in values if value is not ABSENT), ABSENT)

    def is_fuel_value(self, path: KeyPath, value: JsonOrAbsent) -> bool:
        """Return whether Fuel is known to have this value. Only Nailgun can confirm that a key is absent."""
        is_known = value is not ABSENT or (self.is_base_file and bool(self.load_fuel_values()))
        return is_known and is_json_equal(self.get_fuel_value(path), value)


def find_origin(leaf: OverriddenLeaf, evidence: Evidence, *, was_unknown: bool = False) -> Origin:
    """Return who wrote the value of an overridden leaf. ``was_unknown`` means that an earlier run could not tell."""
    if not leaf.is_unchanged:
        return Origin.FUEL if evidence.is_rewritten and not _is_denied_by_nailgun(leaf, evidence) else Origin.PERSON
    if evidence.is_globals and _mirrors_base_file(leaf, evidence):
        # What the base file has given up must not come back here, even if the task has not written this file again.
        if evidence.is_fuel_value(leaf.path, leaf.file_value):
            return Origin.FUEL
        if _is_doubtful_in_base_file(leaf.path, evidence):
            return Origin.UNKNOWN
    if not evidence.is_rewritten and not was_unknown:
        is_at_stake = evidence.has_secret_rule_ended(leaf.path, leaf.file_value)
        return _find_origin_of_ending_secret(leaf, evidence) if is_at_stake else Origin.OVERRIDE
    # Either Fuel now has the override's very value, or a program has loaded and dumped the file.
    if evidence.is_base_file:
        return _find_origin_from_nailgun(leaf, evidence)
    return _find_origin_from_base_files(leaf, evidence)


def _find_origin_of_ending_secret(leaf: OverriddenLeaf, evidence: Evidence) -> Origin:
    """Return whether Fuel has taken a password over without deploying this node. The one below it is retired then."""
    if evidence.is_base_file or _mirrors_base_file(leaf, evidence):
        if evidence.load_fuel_values() is None or _is_doubtful_in_base_file(leaf.path, evidence):
            return Origin.UNKNOWN
        return Origin.FUEL if evidence.is_fuel_value(leaf.path, leaf.file_value) else Origin.OVERRIDE
    return _find_origin_from_secrets(leaf, evidence) or Origin.OVERRIDE


def _is_denied_by_nailgun(leaf: OverriddenLeaf, evidence: Evidence) -> bool:
    """Return whether a base file has a new value although Nailgun has the old one, as after an edit with a script."""
    if not evidence.is_base_file or evidence.follows_upload or is_json_equal(leaf.file_value, leaf.node_value):
        return False
    return evidence.is_fuel_value(leaf.path, leaf.node_value)


def _find_origin_from_nailgun(leaf: OverriddenLeaf, evidence: Evidence) -> Origin:
    if evidence.is_fuel_value(leaf.path, leaf.file_value):
        return Origin.FUEL
    if evidence.is_fuel_value(leaf.path, leaf.node_value):
        return Origin.OVERRIDE
    # If Nailgun has a third value, the file cannot be a new upload.
    is_upload = evidence.is_rewritten and evidence.follows_upload and not evidence.load_fuel_values()
    return Origin.FUEL if is_upload else Origin.UNKNOWN


def _find_origin_from_base_files(leaf: OverriddenLeaf, evidence: Evidence) -> Origin:
    # A rule may have copied a key that the file lacks from a base file, so it has Fuel's values whoever wrote it.
    may_be_our_copy = leaf.node_value is ABSENT and not evidence.is_globals
    if evidence.is_fuel_value(leaf.path, leaf.file_value) and not may_be_our_copy:
        return Origin.FUEL
    if _is_doubtful_in_base_file(leaf.path, evidence):
        return Origin.UNKNOWN
    if not _list_base_overrides(leaf, evidence):
        return _find_origin_from_secrets(leaf, evidence) or Origin.UNKNOWN
    if evidence.is_globals:
        return Origin.COPY
    return Origin.OVERRIDE if evidence.is_fuel_value(leaf.path, leaf.node_value) else Origin.UNKNOWN


def _find_origin_from_secrets(leaf: OverriddenLeaf, evidence: Evidence) -> Origin | None:
    """Return the origin of a key that globals derives from a password, such as ``sql_connection``, or None.

    It depends on which of the leaf's two values contains Fuel's password.
    """
    origins = set()
    for key in list_input_keys(leaf.path[0]) if evidence.is_globals else ():
        overridden_paths = {base_leaf.path for base_leaf in _iter_base_overrides(key, evidence)}
        for path, secret in iter_leaves(evidence.get_fuel_value((key,)), (key,)):
            is_in_file = contains_copy(leaf.file_value, secret)
            if is_in_file == contains_copy(leaf.node_value, secret) or not is_secret_path(path):
                continue
            if _is_doubtful_in_base_file(path, evidence):
                return Origin.UNKNOWN
            if is_in_file:
                origins.add(Origin.FUEL)
            elif path in overridden_paths:
                origins.add(Origin.OVERRIDE)
    return Origin.UNKNOWN if len(origins) > 1 else next(iter(origins), None)


def _mirrors_base_file(leaf: OverriddenLeaf, evidence: Evidence) -> bool:
    """Return whether a base file had the same override, with the same value below it."""
    return leaf.node_value is not ABSENT and any(
        is_json_equal(base_leaf.node_value, leaf.node_value) for base_leaf in _list_base_overrides(leaf, evidence)
    )


def _is_doubtful_in_base_file(path: KeyPath, evidence: Evidence) -> bool:
    return any(is_prefix(key, path) for key in evidence.doubtful_base_keys)


def _list_base_overrides(leaf: OverriddenLeaf, evidence: Evidence) -> list[OverriddenLeaf]:
    """Return the leaves of base files to which earlier runs wrote the same key and value."""
    return [
        base_leaf
        for base_leaf in _iter_base_overrides(leaf.path[0], evidence)
        if base_leaf.path == leaf.path and is_json_equal(base_leaf.file_value, leaf.file_value)
    ]


def _iter_base_overrides(key: str, evidence: Evidence) -> Iterator[OverriddenLeaf]:
    """Yield the leaves that earlier runs wrote to a top-level key of the base files."""
    for overridden in evidence.base_overrides:
        for block in overridden[key].written_values if key in overridden else ():
            yield from iter_overridden_leaves(key, overridden[key], block)
