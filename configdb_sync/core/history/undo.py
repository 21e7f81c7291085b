"""Undo a change from the history, and record the undo as a new history entry."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import partial

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent
from configdb_sync.configdb.client.changes import iter_version_contents
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import DocumentAddress
from configdb_sync.core.inventory.keys import replace_value
from configdb_sync.core.overrides.model.expiry import format_time
from configdb_sync.core.overrides.model.history_entries import (
    FAILURE_ACTION,
    MAX_HISTORY,
    ArchivedChange,
    BlockChange,
    Change,
)
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.parse.raw_documents import RawDocuments, RawEdit, RawEditor
from configdb_sync.core.overrides.plan.request import ChangeRequest
from configdb_sync.core.overrides.report.results import RawResult
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.errors import SettingsError

_LIST_HINT = "`configdb-sync history list` shows the history"
_ABSENT_DIGEST = compute_digest(ABSENT)


class NoSuchEntryError(SettingsError):
    """The requested change or document version does not exist, or is no longer stored."""


class UndoConflictError(SettingsError):
    """A change cannot be undone, because one of its rules or keys was modified again later."""


def find_change(rule_set: RuleSet, changes: Iterable[Change], revision: int | None) -> Change:
    """Return the change numbered ``revision``, or the first of ``changes`` if it is None.

    Raises ``NoSuchEntryError``.
    """
    for change in changes:
        if revision in {None, change.revision}:
            return change
    if revision is None:
        raise NoSuchEntryError("no change has been recorded", hint=_LIST_HINT)
    problem = "is no longer kept" if 0 < revision <= rule_set.revision else "does not exist"
    raise NoSuchEntryError(f"change {revision} {problem}", hint=_LIST_HINT)


def _find_change_to_undo(storage: OverrideStorage, rule_set: RuleSet, revision: int | None) -> Change:
    """Like ``find_change``, but exclude rollout results. A failed value is released by a retry, not by an undo."""
    changes = (change for change in reversed(rule_set.history) if change.action != FAILURE_ACTION)
    change = find_change(rule_set, changes if revision is None else storage.iter_changes(rule_set), revision)
    if change.is_erased:
        raise NoSuchEntryError(
            f"change {change.revision} cannot be undone, because the values that it needs have been erased",
            hint="set a new value instead",
        )
    if isinstance(change, ArchivedChange):
        raise NoSuchEntryError(
            f"change {revision} is too old to be undone: only the last {MAX_HISTORY} changes can be",
            hint=f"set the earlier values manually; `configdb-sync history show {revision}` lists them",
        )
    if change.action == FAILURE_ACTION:
        raise SettingsError(
            f"change {revision} records the outcome of a rollout, and cannot be undone",
            hint="undo the change that set the value, or try the value again with `configdb-sync deploy --retry`",
        )
    return change


def undo_change(documents: RawEditor, revision: int | None, *, reason: str | None) -> RawResult:
    """Reverse change number ``revision``, or the last change if ``revision`` is None.

    Restored rules keep their reason, author and expiry. Raises ``NoSuchEntryError``, ``UndoConflictError`` and the
    errors of ``RawEditor.write``.
    """
    editor = documents.editor
    rule_set = editor.read_rules()
    change = _find_change_to_undo(editor.storage, rule_set, revision)
    request = ChangeRequest(f"undo {change.revision}", partial(_reverse_rules, change), reason)
    if change.blocks:
        edits = _build_undo_edits(documents, rule_set, change)
        result = documents.write(edits, request)
        if result.change is None:
            raise _build_conflict_error(rule_set, change, change.blocks[0])
    else:
        result = RawResult(**vars(editor.change(request)))
    notes = [
        f"Warning: {rule} expired at {format_time(rule.expires_at)}, so restoring it has no effect."
        for rule in change.removed
        if rule.expires_at and rule.is_expired(editor.now)
    ]
    return replace(result, notes=(*result.notes, *notes, *_warn_about_files(change, rule_set)))


def _warn_about_files(change: Change, rule_set: RuleSet) -> list[str]:
    """Return a warning for each undone rule that an overrides file now manages and therefore still declares."""
    added_by_id = {rule.id: rule for rule in change.without_takeovers().added}
    return [
        f"Warning: the file {rule.manager} declares {rule}; change the file before you apply it again, or the rule"
        " will come back."
        for rule in rule_set.rules
        if rule.manager and rule.id in added_by_id and rule.takes_over(added_by_id[rule.id])
    ]


def group_blocks_by_document(
    documents: RawDocuments, blocks: Iterable[BlockChange]
) -> dict[tuple[DocumentAddress, str], list[BlockChange]]:
    """Group changed blocks by their document's address and kind (values or overrides)."""
    return group_pairs(((documents.locate(block.levels, block.data_source), block.kind), block) for block in blocks)


def find_blocks_by_digest(
    client: ConfigDBClient, address: DocumentAddress, kind: str, digests_by_key: dict[str, str]
) -> dict[str, JsonOrAbsent]:
    """Search a document's versions for the top-level values with the given digests, and return them by key.

    A key is omitted if no stored version contains the value. If the server does not store versions, only the current
    document is searched.
    """
    values_by_key: dict[str, JsonOrAbsent] = {
        key: ABSENT for key, digest in digests_by_key.items() if digest == _ABSENT_DIGEST
    }
    versions = iter_version_contents(client, address, kind)
    while missing_keys := digests_by_key.keys() - values_by_key.keys():
        document = next(versions, None)
        if document is None:
            break
        values_by_key |= {
            key: document[key]
            for key in missing_keys
            if compute_digest(document.get(key, ABSENT)) == digests_by_key[key]
        }
    return values_by_key


def _restore_blocks(
    rule_set: RuleSet, change: Change, original_values: Mapping[BlockChange, JsonOrAbsent], document: Json
) -> Json:
    """Return a copy of the document with the changed blocks restored to their original values.

    A block that is already restored does not cause a conflict, so an interrupted undo can be repeated.
    """
    for block, value in original_values.items():
        if compute_digest(document.get(block.key, ABSENT)) not in {block.before, block.after}:
            raise _build_conflict_error(rule_set, change, block)
        document = replace_value(document, (block.key,), value)
    return document


def _reverse_rules(change: Change, rule_set: RuleSet) -> list[Rule]:
    """Return the current rules with ``change`` undone. Raises ``UndoConflictError`` if its rules were modified later.

    A *takeover* changes only which overrides file manages a rule. A later takeover does not cause a conflict. If
    ``change`` itself took a rule over, the previous manager is restored, unless the rule has changed since.
    """
    current_by_id = {rule.id: rule for rule in rule_set.rules}
    edits = change.without_takeovers()
    added_by_id = {rule.id: rule for rule in edits.added}
    for rule in (*edits.added, *edits.removed):
        current, added = current_by_id.get(rule.id), added_by_id.get(rule.id)
        if current != added and not (current and added and current.takes_over(added)):
            raise _build_conflict_error(rule_set, change, rule)
    handed_back = {new: old for old, new in change.takeovers.items() if current_by_id.get(new.id) == new}
    if change.takeovers and not (handed_back or edits.added or edits.removed):
        raise _build_conflict_error(rule_set, change, change.added[0])
    return [*(handed_back.get(rule, rule) for rule in rule_set.rules if rule.id not in added_by_id), *edits.removed]


def _build_undo_edits(documents: RawDocuments, rule_set: RuleSet, change: Change) -> list[RawEdit]:
    """Return the edits that restore the blocks that ``change`` replaced."""
    edits = []
    for (address, kind), blocks in group_blocks_by_document(documents, change.blocks).items():
        original_values = find_blocks_by_digest(
            documents.view.storage.client, address, kind, {block.key: block.before for block in blocks}
        )
        for block in blocks:
            if block.key not in original_values:
                raise NoSuchEntryError(
                    f"change {change.revision} cannot be undone: the earlier value of {block} is no longer kept",
                    hint="set the earlier value manually; the embedded ConfigDB keeps only the newest versions of a"
                    " document, and tuning-box keeps none",
                )
        values_by_block = {block: original_values[block.key] for block in blocks}
        edits.append(RawEdit(address, kind, partial(_restore_blocks, rule_set, change, values_by_block)))
    return edits


def _build_conflict_error(rule_set: RuleSet, change: Change, subject: Rule | BlockChange) -> UndoConflictError:
    """Return the error for a rule or block that was modified after ``change``, naming the later change if known."""
    prefix = f"change {change.revision} cannot be undone: {subject} was changed again by"
    is_takeover = any(rule.id == subject.id for rule in change.takeovers)
    for entry in reversed(rule_set.history):
        later_change = entry if is_takeover else entry.without_takeovers()
        changed_ids = {
            *(rule.id for rule in (*later_change.added, *later_change.removed)),
            *(block.id for block in later_change.blocks),
        }
        if later_change.revision > change.revision and subject.id in changed_ids:
            if later_change.action == f"undo {change.revision}":
                return UndoConflictError(
                    f"change {change.revision} was already undone by change {later_change.revision}", hint=_LIST_HINT
                )
            return UndoConflictError(
                f"{prefix} change {later_change.revision} ({later_change.action} by {later_change.author})",
                hint=f"undo the later change first; see `configdb-sync history show {later_change.revision}`",
            )
    return UndoConflictError(
        f"{prefix} a sync or another tool",
        hint="`configdb-sync history list --data-source NAME --level LEVEL` shows a document's versions",
    )
