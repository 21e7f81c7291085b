"""What one run does with one document of one node: a pure decision from everything known of it.

``docs/lifecycle.md`` follows one key through it. ``node`` fetches the inputs, ``apply`` carries the decision out.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import Protocol, TypeVar

from configdb_sync.common.jsonvalues import ABSENT, Document, Json, combine_digests, hash_value
from configdb_sync.configdb.level_merge import merge_levels
from configdb_sync.store.records import OverriddenKey, Record
from configdb_sync.sync.three_way_merge import is_same_slot, recover_node_values, resolve_by_leaves

T = TypeVar("T")

LevelDocuments = tuple[Document, Document]
"""A level's values and overrides."""


class ParsedFile(Protocol):
    """The content of a file, as ``hiera.HieraDocument`` gives it."""

    @property
    def values(self) -> Document:
        """The file's data in JSON form."""

    @property
    def key_digests(self) -> Mapping[str, str]:
        """The digest of each top-level key's value."""

    @property
    def digest(self) -> str:
        """The digest of the whole data."""


class Accept(Enum):
    """Which side the user chose for ambiguous keys (``--accept-node``, ``--accept-configdb``)."""

    NEITHER = "neither"
    NODE = "node"
    CONFIGDB = "configdb"


class FileAction(Enum):
    """What happens to the file."""

    NONE = "none"
    REPLACE = "replace"
    CREATE = "create"
    REMOVE = "remove"


@dataclass(frozen=True)
class NodeValues:
    """What the node means by one document: what is to be uploaded, and the keys for which that is unknown.

    ``open``: what to remember of these keys until the user decides.
    """

    values: Mapping[str, Json] = field(repr=False)
    digest: str
    unresolved: Mapping[str, OverriddenKey] = field(default_factory=dict, repr=False)

    @property
    def ambiguous_keys(self) -> tuple[str, ...]:
        """The keys for which it is unknown whose value is the newer one."""
        return tuple(self.unresolved)


def needs_stored_values(file: ParsedFile | None, record: Record | None) -> bool:
    """Return whether ConfigDB's own documents must be asked what the node means: no record, or keys open in it."""
    return file is not None and (record is None or bool(record.ambiguous_keys))


def derive_node_values(
    file: ParsedFile | None,
    record: Record | None,
    stored: Document | None,
    effective: Document,
    accept: Accept = Accept.NEITHER,
) -> NodeValues:
    """Return the node's values: by our record, and where that doesn't reach by what ConfigDB holds (U18).

    A missing file means nothing at all (U23). ``stored`` is None where nothing of ours can be in the file: then it
    is the node's. ``stored`` and ``effective`` (what ConfigDB had before this run) are looked at only if
    ``needs_stored``.
    """
    if file is None:
        return NodeValues({}, combine_digests(()))
    if not needs_stored_values(file, record) or stored is None:
        if record is None or not record.overridden:
            return NodeValues(file.values, file.digest)
        values = recover_node_values(file.values, record.overridden)
        return NodeValues(values, combine_digests(compute_key_digests(values, file).items()))
    known = {} if record is None else record.overridden
    open_keys = {*file.values, *stored} if record is None else set(record.ambiguous_keys)
    others = {key: value for key, value in file.values.items() if key not in open_keys}
    values = recover_node_values(others, {key: hidden for key, hidden in known.items() if key not in open_keys})
    settled = resolve_by_leaves(
        *(_select_keys(document, open_keys) for document in (file.values, stored, effective, known))
    )
    if accept is Accept.NEITHER:
        values |= {
            key: value for key, value in settled.values.items() if key not in settled.unresolved or key in stored
        }
    else:
        taken = {**settled.values, **(settled.node if accept is Accept.NODE else {})}
        values |= {key: value for key, value in taken.items() if value is not ABSENT}
    ordered = {key: values[key] for key in dict.fromkeys([*file.values, *values]) if key in values}
    still_open = settled.unresolved if accept is Accept.NEITHER else {}
    return NodeValues(ordered, combine_digests(compute_key_digests(ordered, file).items()), still_open)


def _select_keys(found: Mapping[str, T], keys: Collection[str]) -> dict[str, T]:
    return {key: value for key, value in found.items() if key in keys}


def compute_key_digests(values: Document, file: ParsedFile | None) -> dict[str, str]:
    """Return the digest of each key of ``values``, taken from the file's where the value is the very same object."""
    known = {} if file is None else file.key_digests
    originals = {} if file is None else file.values
    return {
        key: known[key] if key in known and value is originals.get(key, ABSENT) else hash_value(value)
        for key, value in values.items()
    }


@dataclass(frozen=True)
class Decision:
    """What is to be done with one document, and what will be remembered of it.

    ``effective`` is what ConfigDB must answer after the upload (digest beside it); ``target`` what the file must
    hold: the effective data, but for ambiguous keys what it holds now. ``hidden`` names the keys whose content in the
    file is not the node's own, before and after the write.
    """

    node_values: NodeValues
    effective: Mapping[str, Json] = field(repr=False)
    effective_digest: str
    target: Mapping[str, Json] = field(repr=False)
    write: FileAction
    hidden: Mapping[str, OverriddenKey] = field(repr=False)


def decide(
    file: ParsedFile | None,
    node_values: NodeValues,
    outer_levels: Sequence[LevelDocuments],
    overrides: Document,
    record: Record | None,
) -> Decision:
    """Return the decision for one document.

    ``file`` is None where the node has no such file; ``above`` are the levels over the node's, root first;
    ``overrides`` the node level's.
    """
    if file is not None and _is_passthrough(file, node_values, outer_levels, overrides):
        values = node_values.values
        return Decision(node_values, values, node_values.digest, target=values, write=FileAction.NONE, hidden={})
    effective = merge_levels([*outer_levels, (node_values.values, overrides)])
    found: Document = {} if file is None else file.values
    target = effective
    if node_values.ambiguous_keys:
        target = {key: value for key, value in effective.items() if key not in node_values.unresolved}
        target |= {key: found[key] for key in node_values.unresolved if key in found}
    differs = target.keys() != found.keys() or any(not is_same_slot(value, found[key]) for key, value in target.items())
    created = file is not None and record is not None and record.created
    if file is None:
        write = FileAction.CREATE if target else FileAction.NONE
    elif not target and created:
        write = FileAction.REMOVE
    else:
        write = FileAction.REPLACE if differs else FileAction.NONE
    return Decision(
        node_values=node_values,
        effective=effective,
        effective_digest=combine_digests(compute_key_digests(effective, file).items()),
        target=target,
        write=write,
        hidden=_find_hidden_keys(node_values, found, target),
    )


def _is_passthrough(file: ParsedFile, meant: NodeValues, above: Sequence[LevelDocuments], overrides: Document) -> bool:
    """Return whether nothing lies over the file's data or under it: nearly every document, and worth the short way."""
    return bool(meant.values) and meant.values is file.values and not overrides and not any(map(any, above))


def _find_hidden_keys(meant: NodeValues, found: Document, target: Document) -> dict[str, OverriddenKey]:
    hidden = dict(meant.unresolved)
    for key in dict.fromkeys([*meant.values, *found, *target]):
        if key in meant.unresolved:
            continue
        own = meant.values.get(key, ABSENT)
        before, after = found.get(key, ABSENT), target.get(key, ABSENT)
        ours = (before,) if is_same_slot(before, after) else (before, after)
        if any(not is_same_slot(own, held) for held in ours):
            hidden[key] = OverriddenKey(own, ours)
    return hidden


def confirm_hidden_keys(decision: Decision) -> dict[str, OverriddenKey]:
    """Return what stays hidden once the write is known to be done: the content that was read no longer counts."""
    hidden = dict(decision.node_values.unresolved)
    for key, remembered in decision.hidden.items():
        if key not in hidden and not is_same_slot(remembered.node_value, remembered.written_values[-1]):
            hidden[key] = OverriddenKey(remembered.node_value, remembered.written_values[-1:])
    return hidden
