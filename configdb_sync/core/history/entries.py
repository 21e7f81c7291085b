"""History entries: sync runs from the state database, and changes recorded in ConfigDB."""

import heapq
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cache, partial
from typing import Any

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.truth import NoTruthValue
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.history.undo import find_blocks_by_digest, group_blocks_by_document
from configdb_sync.core.overrides.model.history_entries import ArchivedChange, BlockChange, Change
from configdb_sync.core.overrides.model.key_changes import KeyChange, KeyEntry
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.parse.raw_documents import RawDocuments
from configdb_sync.core.overrides.report.history_keys import add_key_changes
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.core.sync import diff
from configdb_sync.core.sync.upload_history import Upload, load_uploads
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.store.runs import RunNode, StoredRun
from configdb_sync.infrastructure.store.uploads import UploadStore


@dataclass(frozen=True)
class ChangeEntry:
    """A history entry for a change to an environment. Secrets in rule values and in keys are masked.

    Attributes:
        change: The change, excluding the rules in ``taken_over``. An old change is an ``ArchivedChange``, and
            what a sync has uploaded from the nodes is an ``Upload``.
        key_changes: The values of each key before and after the change.
        taken_over: The rules that only received a new owner, as they were before the change. A rule's owner
            (``manager``) is the overrides file that declares it.
    """

    environment_id: int
    change: Change
    taken_over: tuple[Rule, ...] = field(default=(), kw_only=True)
    key_changes: tuple[KeyChange, ...] = field(default=(), kw_only=True)

    @property
    def key_entries(self) -> list[KeyEntry]:
        """The ``key_changes`` as they appear in JSON output."""
        change = self.change
        return [
            KeyEntry(
                **vars(replace(item, reason=item.reason or change.reason)),
                id=change.run if isinstance(change, Upload) else str(change.revision),
                time=change.time,
                environment=self.environment_id,
                kind=change.action,
                author=change.author,
                summary=f"{format_key(item.key)} for {item.applies_to or format_node_ids(item.nodes)}",
            )
            for item in self.key_changes
        ]

    @classmethod
    def from_change(cls, environment_id: int, change: Change, masker: Masker) -> ChangeEntry:
        """Return the entry for a stored change."""

        def mask(rules: Iterable[Rule]) -> tuple[Rule, ...]:
            return tuple(replace(rule.mask(masker), key=masker.mask_path(rule.key)) for rule in rules)

        shown = replace(change.shown, packed_keys="")
        blocks = tuple(_mask_block(block, masker) for block in shown.blocks)
        shown = replace(shown, added=mask(shown.added), removed=mask(shown.removed), blocks=blocks)
        if isinstance(shown, ArchivedChange):
            shown = replace(shown, rules=tuple(replace(rule, key=masker.mask_path(rule.key)) for rule in shown.rules))
        key_changes = tuple(item.mask(masker) for item in change.key_changes or ())
        return cls(environment_id, shown, taken_over=mask(change.takeovers), key_changes=key_changes)


def iter_change_entries(view: OverrideView, uploads: UploadStore | None, key: KeyPath | None) -> Iterator[ChangeEntry]:
    """Yield an environment's changes and ``uploads``, newest first, with only what concerns ``key`` if it is given."""
    rule_set = view.read_rules()
    get_masker = cache(partial(view.load_masker, rule_set))
    logs = view.storage.iter_changes(rule_set), load_uploads(uploads) if uploads else ()
    for change in heapq.merge(*logs, key=lambda change: change.time, reverse=True):
        described = change if change.key_changes else add_key_changes(change, get_masker(), view.inventory.nodes)
        items = [item for item in described.key_changes or () if key is None or item.concerns(key)]
        if items or key is None:
            selected = described if key is None else change.with_key_changes(items)
            yield ChangeEntry.from_change(view.storage.environment_id, selected, get_masker())


def _mask_block(block: BlockChange, masker: Masker) -> BlockChange:
    (key,) = masker.mask_path([block.key])
    return block if key == block.key else replace(block, key=key)


type Entry = StoredRun | ChangeEntry


@dataclass(frozen=True)
class Log(NoTruthValue):
    """A list of history entries (sync runs and override changes), newest first.

    If the changes could not be read, ``errors`` contains the reasons.
    """

    _truth_hint = "`entries`"

    entries: Sequence[Entry]
    errors: Sequence[ConfigDBSyncError] = ()


@dataclass(frozen=True)
class RunDetails:
    """The details of one sync, including its result on each node.

    Attributes:
        report: The run's report under the keys ``json``, ``text`` and ``markdown``, or None if no report is stored.
        errors: Set if the caller asked for the ``last`` history entry, but the override changes could not be read. This
            sync is then the last known entry, but a newer change may exist.
    """

    run: StoredRun
    nodes: Sequence[RunNode]
    report: Mapping[str, Any] | None = field(repr=False)
    errors: Sequence[ConfigDBSyncError] = ()


@dataclass(frozen=True)
class ChangeDetails(ChangeEntry):
    """A history entry for a change, with a diff of any values that it wrote directly.

    ``differences`` maps each changed block to its masked differences, or to None if the required document versions are
    no longer stored.
    """

    differences: Mapping[BlockChange, Sequence[diff.LeafChange] | None]


def _get_entry_time(entry: Entry) -> datetime:
    """Return when a run started or a change was made."""
    return entry.started if isinstance(entry, StoredRun) else entry.change.time


def merge_entries(*logs: Iterable[Entry]) -> list[Entry]:
    """Merge logs that are ordered newest first. The order within each log is preserved, even if a clock was wrong."""
    return list(heapq.merge(*logs, key=_get_entry_time, reverse=True))


def read_change_details(documents: RawDocuments, change: Change, masker: Masker) -> ChangeDetails:
    """Return a change with the differences that it made to raw documents. Raises ``ConfigDBError``."""
    storage = documents.view.storage
    differences: dict[BlockChange, Sequence[diff.LeafChange] | None] = dict.fromkeys(change.blocks)
    readable_blocks = [block for block in change.blocks if block.data_source in storage.definitions]
    for (address, kind), blocks in group_blocks_by_document(documents, readable_blocks).items():
        old_values = find_blocks_by_digest(storage.client, address, kind, {block.key: block.before for block in blocks})
        new_values = find_blocks_by_digest(storage.client, address, kind, {block.key: block.after for block in blocks})
        for block in blocks:
            key = block.key
            if key in old_values and key in new_values:
                old, new = ({} if values[key] is ABSENT else {key: values[key]} for values in (old_values, new_values))
                differences[block] = diff.diff_documents(old, new, masker)
    change = add_key_changes(change, masker, documents.view.inventory.nodes)
    entry = ChangeEntry.from_change(storage.environment_id, change, masker)
    differences = {_mask_block(block, masker): leaf_changes for block, leaf_changes in differences.items()}
    return ChangeDetails(**vars(entry), differences=differences)
