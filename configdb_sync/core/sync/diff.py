"""Compare two documents key by key, with secrets masked."""

import functools
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import groupby, islice

from configdb_sync.basics.common.blocks import BlockMemo, cache_large_blocks
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.masking import Masker, Path
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.value_format import MAX_VALUE_LENGTH, format_difference, format_masked_value
from configdb_sync.basics.common.wording import format_count
from configdb_sync.core.inventory.keys import is_prefix
from configdb_sync.core.overrides.model.rules import Provenance
from configdb_sync.core.overrides.options.service_options import is_implied_difference
from configdb_sync.core.overrides.render.rendering import Rendering

_MAX_DISPLAYED_ITEMS = MAX_VALUE_LENGTH // len("1, ") + 1
"""The maximum number of list items that fit in a displayed value.

Further items are not searched for secrets, which would be slow for long lists such as the node list.
"""


@dataclass(frozen=True)
class LeafChange:
    """A change to a single value, or the addition of a top-level key in a new document.

    ``before`` and ``after`` are formatted for display (see ``format_difference``), and are None if the key is absent.
    ``provenance`` describes the rule that causes the change, if any. ``subtree`` is the outermost mapping that was
    added or removed together with the key.
    """

    path: Path
    before: str | None
    after: str | None
    provenance: Provenance | None = None
    subtree: Path = ()

    @property
    def sign(self) -> str:
        """``+`` for an addition, ``-`` for a removal and ``~`` for a modification."""
        if self.before is None:
            return "+"
        return "-" if self.after is None else "~"


DiffMemo = BlockMemo[tuple[LeafChange, ...]]


def diff_documents(
    before: Document, after: Document, masker: Masker, memo: DiffMemo | None = None
) -> tuple[LeafChange, ...]:
    """Return the changed keys in the order of ``after``, followed by the removed keys.

    An added or removed mapping is reported key by key, and a list is treated as a single value. Pass the same ``memo``
    for all nodes, so that changes they have in common are computed and stored only once.
    """
    masker, memo = masker.with_secrets_in([before, after]), memo or DiffMemo()
    changes: list[LeafChange] = []
    for key in dict.fromkeys([*after, *before]):
        old_block, new_block = before.get(key, ABSENT), after.get(key, ABSENT)
        if old_block is not new_block:
            changes += memo.compute(key, functools.partial(_diff_blocks, key), old_block, new_block, masker)
    return tuple(changes)


def _diff_blocks(key: str, before: JsonOrAbsent, after: JsonOrAbsent, masker: Masker) -> tuple[LeafChange, ...]:
    changes = _diff_values((key,), before, after, masker)
    return tuple(
        replace(change, path=masker.mask_path(change.path), subtree=masker.mask_path(change.subtree))
        for change in changes
    )


def fold_subtrees(changes: Iterable[LeafChange], max_leaves: int = 1) -> list[LeafChange]:
    """Return the changed values first, and replace each larger added or removed subtree with one change.

    The keys that a rule sets are never folded, because the user has named them.
    """
    folded = []
    for subtree, group in groupby(changes, lambda change: () if change.provenance else change.subtree):
        leaves = list(group)
        if subtree and len(leaves) > max_leaves:
            text = f"{{{format_count(len({leaf.path[len(subtree)] for leaf in leaves}), 'key')}}}"
            leaves = [LeafChange(subtree, leaves[0].before and text, leaves[0].after and text)]
        folded += leaves
    return sorted(folded, key=lambda change: change.sign != "~")


def add_provenance(
    file_changes: Iterable[LeafChange], data_source: str, rendering: Rendering
) -> tuple[LeafChange, ...]:
    """Return the changes of a data source's file, each annotated with the override rule that causes it, if any."""
    changes = []
    for change in file_changes:
        rules = reversed(rendering.applied.get(change.path[0], ()))
        matching_rules = (
            rule for rule in rules if rule.data_source in {None, data_source} and is_prefix(rule.key, change.path)
        )
        cause = rendering.implied.get((data_source, change.path)) or next(matching_rules, None)
        changes.append(_copy_with_provenance(change, cause.provenance if cause else None))
    return tuple(changes)


@functools.lru_cache(maxsize=4096)
def _copy_with_provenance(change: LeafChange, provenance: Provenance | None) -> LeafChange:
    # Cached to save memory: a report keeps the changes of all nodes, and most are identical.
    return replace(change, provenance=provenance)


def diff_new_document(document: Document, masker: Masker) -> tuple[LeafChange, ...]:
    """Return one addition for each top-level key of a new document."""
    masker = masker.with_secrets_in([document])
    return tuple(
        _build_addition(masker.mask_path((key,)), format_masked_value((key,), value, masker))
        for key, value in document.items()
    )


@functools.lru_cache(maxsize=4096)
def _build_addition(path: Path, value_text: str | None) -> LeafChange:
    # Cached to save memory, like _copy_with_provenance.
    return LeafChange(path, None, value_text)


def _diff_values(path: Path, before: JsonOrAbsent, after: JsonOrAbsent, masker: Masker) -> Iterator[LeafChange]:
    if is_json_equal(before, after):
        return
    old_mapping, new_mapping = _mapping_or_empty(before), _mapping_or_empty(after)
    if not old_mapping and not new_mapping:
        yield LeafChange(path, *format_difference(path, before, after, _add_copies(masker, path, before, after)))
        return
    if before is not ABSENT and not isinstance(before, dict):
        yield LeafChange(path, format_masked_value(path, before, masker), None)
    # Each service option keeps its own line, although the first one brings the mappings around it.
    is_subtree = (before is ABSENT or after is ABSENT) and path[0] != CONFIGURATION_KEY
    for key in _list_changed_keys(old_mapping, new_mapping):
        if not is_implied_difference((*path, key), (before, after)):
            changes = _diff_values((*path, key), old_mapping.get(key, ABSENT), new_mapping.get(key, ABSENT), masker)
            yield from (replace(change, subtree=path) for change in changes) if is_subtree else changes
    if after is not ABSENT and not isinstance(after, dict):
        yield LeafChange(path, None, format_masked_value(path, after, masker))


@cache_large_blocks
def _list_changed_keys(before: Document, after: Document) -> list[str]:
    # This needs a separate cache. A node with a unique secret has a different masker, so it cannot use the DiffMemo.
    keys = dict.fromkeys([*after, *before])
    return [key for key in keys if not is_json_equal(before.get(key, ABSENT), after.get(key, ABSENT))]


def _add_copies(masker: Masker, path: Path, before: JsonOrAbsent, after: JsonOrAbsent) -> Masker:
    """Return a masker that also hides the old value of a key whose new value contains a copied password.

    The old value probably contains the previous password, which the masker would not otherwise recognize.
    """
    if isinstance(before, list) and isinstance(after, list) and len(before) == len(after):
        changed_indexes = (index for index, item in enumerate(after) if item != before[index])
        for index in islice(changed_indexes, _MAX_DISPLAYED_ITEMS):
            masker = masker.with_keys_of_copies(after[index], (*path, str(index)))
    return masker.with_keys_of_copies(after, path) if isinstance(after, str) else masker


def _mapping_or_empty(value: JsonOrAbsent) -> dict[str, Json]:
    return value if isinstance(value, dict) else {}
