"""The versions of one raw document, whoever wrote them (U17)."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from functools import cached_property, partial

from configdb_sync.common.jsonvalues import ABSENT, Json, is_json_equal
from configdb_sync.configdb.model import OVERRIDES, DocumentAddress, DocumentEdit, DocumentVersion
from configdb_sync.errors import SettingsError
from configdb_sync.hiera.keys import format_key
from configdb_sync.history.undo import NoSuchEntryError, UndoConflictError, restore_blocks
from configdb_sync.overrides.raw_documents import (
    RawDocuments,
    RawEdit,
    RawResult,
    build_history_only_request,
    list_block_changes,
)
from configdb_sync.overrides.rules import BlockChange, RuleSet
from configdb_sync.overrides.storage import RENDER_COMMENT
from configdb_sync.sync import diff
from configdb_sync.sync.version_history import HistoryProvider


@dataclass(frozen=True)
class VersionDiff:
    """The masked differences between two versions of a document."""

    address: DocumentAddress
    kind: str
    old: int
    new: int
    changes: tuple[diff.LeafChange, ...]


@dataclass(frozen=True)
class DocumentVersions:
    """The versions of a document. Version 0 is the empty document, and None means the newest.

    The methods raise ``NoSuchEntryError`` for a version that is not kept, and ``ConfigDBError``.
    """

    documents: RawDocuments
    histories: HistoryProvider
    address: DocumentAddress
    kind: str
    _contents_by_number: dict[int, dict[str, Json]] = field(default_factory=lambda: {0: {}}, repr=False)

    @cached_property
    def versions(self) -> list[DocumentVersion]:
        """The versions that are kept, the newest first."""
        return self.histories.list_versions(self.address, self.kind)

    @cached_property
    def _rule_set(self) -> RuleSet:
        return self.documents.manager.read_rules()

    def compare(self, old: int | None, new: int | None) -> VersionDiff:
        """Return the differences between two versions. ``old`` defaults to the newest version before ``new``."""
        new = self._find_version(new).number
        if old is None:
            old = next((version.number for version in self.versions if version.number < new), 0)
        masker = self.documents.manager.load_masker(self._rule_set, self.address.levels)
        masker = masker.with_keys_of_copies(self._read_content(self.versions[0].number))
        changes = diff.diff_documents(self._read_content(old), self._read_content(new), masker)
        return VersionDiff(self.address, self.kind, old, new, changes)

    def restore(self, number: int, *, reason: str | None, dry_run: bool) -> RawResult:
        """Store an earlier version's content as a new version. Blocks that came from override rules are left out."""
        content = self._read_without_rendered_blocks(number)
        request = build_history_only_request("restore", reason or f"revert to version {number}")
        result = self.documents.write([RawEdit(self.address, self.kind, lambda _: content)], request, dry_run=dry_run)
        notes = [
            f"{format_key([key])} is not restored: override rules manage it."
            for key in self._read_content(number)
            if key not in content
        ]
        return replace(result, notes=(*result.notes, *notes))

    def undo(self, number: int | None, *, reason: str | None, dry_run: bool) -> RawResult:
        """Reverse what one version changed. Raises ``UndoConflictError`` if a later one changed the same keys."""
        version = self._find_version(number)
        before = self._read_without_rendered_blocks(version.number - 1)
        after = self._read_without_rendered_blocks(version.number)
        blocks = list_block_changes(DocumentEdit(self.address, self.kind, before, after))
        if version.comment == RENDER_COMMENT or not blocks:
            raise SettingsError(
                f"version {version.number} changed only keys that are managed by override rules",
                hint="undo the rule change in `configdb-sync history list`, or use `version` to restore the document",
            )
        original_values = {block.key: before.get(block.key, ABSENT) for block in blocks}
        update = partial(restore_blocks, blocks, original_values, partial(self._build_conflict_error, version.number))
        request = build_history_only_request("restore", reason or f"undo version {version.number}")
        return self.documents.write([RawEdit(self.address, self.kind, update)], request, dry_run=dry_run)

    def _find_version(self, number: int | None) -> DocumentVersion:
        """Return the version with this number, or the newest for None. Raises ``NoSuchEntryError``."""
        for version in self.versions:
            if number in {None, version.number}:
                return version
        problem = "no versions" if number is None else f"no version {number}"
        raise NoSuchEntryError(
            f"the {self.kind} of {self.address.data_source} at {self.address.level_text} have {problem}",
            hint=f"available versions: {', '.join(str(version.number) for version in self.versions) or 'none'}",
        )

    def _read_content(self, number: int) -> dict[str, Json]:
        if number not in self._contents_by_number:
            self._contents_by_number[number] = self.histories.get_version(
                self.address, self.kind, self._find_version(number).number
            )
        return self._contents_by_number[number]

    def _read_without_rendered_blocks(self, number: int) -> dict[str, Json]:
        """Return a version's content without the blocks that were rendered from override rules."""
        document = self._read_content(number)
        if self.kind != OVERRIDES or not self.address.innermost:
            return document
        raw_blocks, rendered_blocks = self.documents.read(self.address, self.kind)
        return {
            key: block
            for key, block in document.items()
            if is_json_equal(block, raw_blocks.get(key, ABSENT))
            or not (is_json_equal(block, rendered_blocks.get(key, ABSENT)) or self._was_rendered(number, key))
        }

    def _was_rendered(self, number: int, key: str) -> bool:
        """Return whether the value of ``key`` in version ``number`` was rendered from override rules."""
        origin = self._find_origin_version(number, key)
        if origin is not None and (origin.run or self.documents.manager.storage.client.keeps_versions):
            return origin.comment == RENDER_COMMENT
        # The origin is unknown: that version was pruned, or another master wrote it to tuning-box. Assume that a key
        # with any rule was rendered, because restoring a rendered value would turn it into a raw override.
        past_rules = (rule for change in self._rule_set.history for rule in change.removed)
        return any(rule.key[0] == key for rule in (*self._rule_set.rules, *past_rules))

    def _find_origin_version(self, number: int, key: str) -> DocumentVersion | None:
        """Return the version that gave a key the value it has in version ``number``, or None if that is not known."""
        kept_numbers = {0, *(version.number for version in self.versions)}
        while number - 1 in kept_numbers:
            before, after = self._read_content(number - 1), self._read_content(number)
            if not is_json_equal(before.get(key, ABSENT), after.get(key, ABSENT)):
                return self._find_version(number)
            number -= 1
        return None

    def _build_conflict_error(self, number: int, block: BlockChange) -> UndoConflictError:
        """Return the error for a block that was changed again after version ``number``."""
        origin = self._find_origin_version(self.versions[0].number, block.key)
        writer = f"version {origin.number}" if origin and origin.number > number else "another writer"
        return UndoConflictError(
            f"version {number} cannot be undone: {format_key([block.key])} was changed again by {writer}",
            hint="undo the later change first, or use `version` to restore the whole document",
        )
