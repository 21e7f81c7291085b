"""Upload, keep or undo the changes that were made on a node (U36).

``origin`` tells a hand edit from Fuel's write for each overridden leaf. This module does so for the rest of the file,
and goes by when the change is found. Fuel writes files during a deployment, which runs a sync at three *stages*. A file
that a stage finds rewritten, at the point where Fuel writes it, is Fuel's (``is_written_by_deployment``). Any other
change counts as an *edit*. By default both are uploaded. The difference is that an edit is reported, and that the
record keeps the values that it replaced, so that ``node restore`` can put them back.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace

from configdb_sync.basics.common.blocks import list_changed_paths
from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    EMPTY_DIGEST,
    Document,
    JsonOrAbsent,
    find_changed_paths,
    is_json_equal,
)
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import format_names, sanitize_line
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import get_value, iter_leaves
from configdb_sync.core.overrides.derived_values import GLOBALS
from configdb_sync.core.overrides.ledger import Ledger, compute_digest
from configdb_sync.core.overrides.rules import Rule
from configdb_sync.core.sync.attribute.base_values import NodeValues, SourceDocument, compute_values_digest
from configdb_sync.core.sync.attribute.origin import Evidence, Origin, find_origin
from configdb_sync.core.sync.attribute.overridden_leaves import OverriddenLeaf, replace_leaves
from configdb_sync.core.sync.attribute.plugin_copies import is_operator_file
from configdb_sync.core.sync.options import ChangeHandling, RunOptions
from configdb_sync.core.sync.read.active_rules import RunRules
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.errors import AmbiguousError
from configdb_sync.infrastructure.store.records import Record

_MAX_KEYS_LENGTH = 1000

Leaves = Mapping[KeyPath, JsonOrAbsent]


def handle_node_changes(
    node_values: NodeValues, remote: RemoteNode, options: RunOptions, rules: RunRules
) -> tuple[NodeValues, tuple[str, ...]]:
    """Return the values to upload, given what the run does with changes on the node, and notes for the plan.

    ``node_values`` are the file's values without overrides. Suppose that Fuel deployed ``workers: 2``, someone changed
    it to 3, a sync uploaded that, and the file now says 4::

        the run                      ConfigDB gets   the file gets   values_before_edits
        follows Fuel's write of it   4               4               none
        uploads changes (default)    4               4               workers: 2
        keeps them on the node       3               4               workers: 2
        undoes them                  2               2               none

    So ``values_before_edits`` always leads back to what preceded the first edit, however many have followed.

    Raises ``AmbiguousError`` if the changes must be kept or undone, but ConfigDB no longer has what preceded them.
    """
    source = node_values.source
    record, stored_digest = source.record, remote.get_values_digest(source.data_source)
    if is_written_by_deployment(source, options.stage):
        return _accept_deployed_file(source, node_values), ()

    is_changed = _is_changed_on_node(source, node_values, stored_digest)
    if is_changed and not source.uploaded_digest and stored_digest != EMPTY_DIGEST:
        return _handle_unrecorded_values(source, node_values, options)
    if record is None and not source.has_node_records and options.node_changes is ChangeHandling.UPLOAD:
        return node_values, ()  # Nailgun has only the base files, so the others may always have been there.
    if is_changed and record is not None and is_changed_externally(stored_digest, node_values.digest, record):
        return _handle_change_on_both_sides(source, node_values, options)

    baseline = _Baseline(node_values.values, stored_digest, source.uploaded_digest)
    if is_changed:
        baseline = replace(baseline, values=remote.get_values(source.data_source))
    if is_changed and baseline.is_last_upload:
        node_values, baseline = _exclude_overridden_leaves(source, node_values, baseline, remote, rules)
        is_changed = node_values.digest != baseline.digest

    # Even an unchanged file may have edits to undo: those that earlier runs have uploaded.
    if options.node_changes is ChangeHandling.UNDO and baseline.is_earlier_version(source):
        return _undo_edits(source, node_values, baseline.values, baseline.revert_edits(source), rules.masker)
    node_values = replace(node_values, is_changed_on_node=is_changed, values_before_edits=source.values_before_edits)
    if is_changed:
        node_values = _handle_new_edits(source, node_values, baseline, options, rules)
    return node_values, ()


@dataclass(frozen=True, repr=False)
class _Baseline:
    """What a file is compared with to find its new edits.

    Attributes:
        values: ConfigDB's values. For an unchanged file its own stand in, which saves a request.
        digest: The digest of ConfigDB's values.
        uploaded_digest: The digest of our last upload, or None without a record.
    """

    values: Document
    digest: str
    uploaded_digest: str | None

    @property
    def is_last_upload(self) -> bool:
        """Whether ConfigDB still has what we uploaded, so that every difference arose on the node."""
        return self.digest == self.uploaded_digest

    def is_earlier_version(self, source: SourceDocument) -> bool:
        """Return whether the file once had these values. One that ConfigDB has never had was not necessarily empty."""
        return bool(self.values) or (self.uploaded_digest == EMPTY_DIGEST and not source.matches_record)

    def revert_edits(self, source: SourceDocument) -> Document:
        """Return the values without the edits that earlier runs have uploaded."""
        return replace_leaves(self.values, source.values_before_edits, self.values)


def is_changed_externally(stored_digest: str, node_digest: str, record: Record) -> bool:
    """Return whether the stored values match neither the last upload nor the node's current values."""
    return bool(record.values_digest) and stored_digest not in {record.values_digest, node_digest, EMPTY_DIGEST}


def _is_changed_on_node(source: SourceDocument, node_values: NodeValues, stored_digest: str) -> bool:
    """Return whether the node's values are new. If they equal our last upload, it is ConfigDB that has changed."""
    return not source.is_new_node and node_values.digest not in {stored_digest, source.uploaded_digest}


def _accept_deployed_file(source: SourceDocument, node_values: NodeValues) -> NodeValues:
    """Take a file for Fuel's work, and forget the edits that it has replaced."""
    evidence = source.evidence
    # The deployment may have skipped the task that writes the file. Then Fuel still has what an edit replaced.
    edits = {path: value for path, value in source.values_before_edits.items() if evidence.is_fuel_value(path, value)}
    return replace(node_values, values_before_edits=_omit_fuel_values(edits, node_values.values, evidence))


def _handle_unrecorded_values(
    source: SourceDocument, node_values: NodeValues, options: RunOptions
) -> tuple[NodeValues, tuple[str, ...]]:
    """Replace stored values that the file is not known to have had. The differences are no edits, so none is undone.

    Raises ``AmbiguousError`` if the run may not upload.
    """
    cause = "its values in ConfigDB are from Nailgun, or from a sync whose record is lost"
    if options.node_changes is not ChangeHandling.UPLOAD:
        raise AmbiguousError(
            f"cannot tell whether the file was edited, because {cause}; it was left alone",
            hint=f"deploy the node in Fuel, or accept the file with `configdb-sync sync --env {options.environment}`",
        )
    return node_values, (f"{source.path}: {cause}; the node's values replace them",)


def _handle_change_on_both_sides(
    source: SourceDocument, node_values: NodeValues, options: RunOptions
) -> tuple[NodeValues, tuple[str, ...]]:
    """Upload an edited file whose earlier values ConfigDB has lost. Raises ``AmbiguousError`` if the run may not."""
    # An upload from Nailgun has values that Fuel has not deployed yet, so they must not reach the file.
    cause = "an upload from Nailgun or another tool has replaced its earlier values in ConfigDB"
    if options.node_changes is not ChangeHandling.UPLOAD:
        raise AmbiguousError(
            f"the file was changed on the node, and {cause}; it was left alone",
            hint=f"deploy the node in Fuel, or accept the file with `configdb-sync sync --env {options.environment}`",
        )
    note = f"{source.path}: its changes cannot be undone, because {cause}"
    return replace(node_values, is_changed_on_node=True, values_before_edits=source.values_before_edits), (note,)


def _exclude_overridden_leaves(
    source: SourceDocument, node_values: NodeValues, baseline: _Baseline, remote: RemoteNode, rules: RunRules
) -> tuple[NodeValues, _Baseline]:
    """Make both sides agree on discarded edits and on overrides that Fuel has taken over.

    Neither is a change to upload, keep or undo.
    """
    if rules.rule_set.revision or remote.has_overrides(source.data_source):  # The ledger may cost a request.
        node_values = _discard_edits_of_equal_overrides(source, node_values, baseline.values, remote.ledger)
    values = replace_leaves(baseline.values, node_values.taken_over_leaves, baseline.values)
    digest = compute_values_digest(values, source.document)
    return node_values, _Baseline(values, digest, uploaded_digest=digest)


def _handle_new_edits(
    source: SourceDocument, node_values: NodeValues, baseline: _Baseline, options: RunOptions, rules: RunRules
) -> NodeValues:
    """Choose which edits to upload, and note the values that they replace in ConfigDB."""
    if options.node_changes is ChangeHandling.UNDO:
        # There is no earlier version to go back to, so both sides stay as they are. The planner reports that.
        digest = compute_values_digest(baseline.values, source.document)
        return replace(node_values, values=baseline.values, digest=digest, kept_values=node_values.values)

    if options.node_changes is ChangeHandling.KEEP:
        node_values = _keep_changes(source, node_values, baseline.values, rules)
        has_values_to_save = node_values.digest != baseline.digest
    else:
        has_values_to_save = baseline.is_last_upload
    if not has_values_to_save or not baseline.is_earlier_version(source):
        return node_values

    edits = _find_earlier_values(baseline.revert_edits(source), node_values.values)
    if options.node_changes is ChangeHandling.UPLOAD and options.stage is not None:
        # The running deployment may have written the file after all, so a value that Fuel itself has is no edit.
        edits = _omit_fuel_values(edits, node_values.values, source.evidence)
        return replace(node_values, is_changed_on_node=bool(edits), values_before_edits=edits)
    return replace(node_values, values_before_edits=edits)


def _keep_changes(source: SourceDocument, node_values: NodeValues, stored: Document, rules: RunRules) -> NodeValues:
    """Return the stored values, with the file's changes kept apart.

    Rules are rendered on the stored values, so the changes that a rule depends on are uploaded all the same (F8).
    """
    active_rules = rules.rule_set.list_possible_rules(rules.now)
    paths = list(_find_changes_that_rules_need(stored, node_values.values, active_rules, source.evidence))
    if paths and not stored:
        return node_values  # With a part of a new file in ConfigDB, a restore would take the rest for edits.
    values = replace_leaves(stored, {path: get_value(node_values.values, path) for path in paths}, stored)
    digest = compute_values_digest(values, source.document)
    if digest == node_values.digest:
        return node_values
    return replace(node_values, values=values, digest=digest, kept_values=node_values.values)


def _find_changes_that_rules_need(
    stored: Document, values: Document, rules: Collection[Rule], evidence: Evidence
) -> Iterator[KeyPath]:
    """Yield the changed paths of a file without which rules would be hidden, or would spread outdated values."""
    # A rule for one data source may copy the whole block there from another file.
    copied_keys = {rule.key[0] for rule in rules if rule.data_source is not None}
    for key in sorted({rule.key[0] for rule in rules}):
        is_added = key in values and key not in stored
        is_removed = key in stored and key not in values
        if is_added or (is_removed and not evidence.is_base_file):
            yield (key,)  # The top-level keys decide which files a rule goes to.
        elif key in copied_keys:
            changed_paths = find_changed_paths(stored.get(key, ABSENT), values.get(key, ABSENT), (key,))
            yield from (path for path in changed_paths if evidence.is_fuel_value(path, get_value(values, path)))


def _discard_edits_of_equal_overrides(
    source: SourceDocument, node_values: NodeValues, stored: Document, ledger: Ledger
) -> NodeValues:
    """Ignore a person's changes to keys whose override equals the node's own value, and therefore has no record."""
    if source.document is None:
        return node_values
    edited_leaves = []
    for key, data_source, synced_digest in sorted(ledger.synced):
        if data_source != source.data_source:
            continue
        own_value = get_value(stored, key)
        is_equal_override = synced_digest == compute_digest(own_value)
        if is_equal_override and not is_json_equal(own_value, get_value(node_values.values, key)):
            leaf = OverriddenLeaf(key, own_value, (own_value,), get_value(source.document.values, key))
            if find_origin(leaf, source.evidence) is Origin.PERSON:
                edited_leaves.append(leaf)
    if not edited_leaves:
        return node_values
    values = replace_leaves(node_values.values, {leaf.path: leaf.node_value for leaf in edited_leaves}, stored)
    digest = compute_values_digest(values, source.document)
    return replace(
        node_values,
        values=values,
        digest=digest,
        edited_leaves=[*node_values.edited_leaves, *edited_leaves],
        origins=[*node_values.origins, *(Origin.PERSON for _ in edited_leaves)],
    )


def is_written_by_deployment(source: SourceDocument, stage: Stage | None) -> bool:
    """Return whether a file counts as the work of the running deployment, which leaves no marker in it.

    In general, a stage must find the file rewritten on a node that Nailgun is deploying. The exceptions follow from the
    order of a deployment: Fuel uploads the base files before ``pre``, computes ``globals`` before ``main``, and runs
    all other tasks before ``post``.
    """
    if stage is Stage.MAIN and source.matches_record and is_globals_due(source):
        # An attempt that failed before this stage has written the file, and an earlier run took that for an edit.
        return source.is_deploying
    if stage is None or (source.document is not None and source.document.marker is not None):
        return False
    if stage is Stage.POST:
        # A node is ready again after its last task, so its status says nothing. Nailgun can vouch for a base file.
        return source.is_rewritten and (source.is_deploying or not source.evidence.is_base_file)
    if is_operator_file(source.data_source) and stage is Stage.PRE:
        # Only a plugin's task would write there, and it has not run yet.
        return False
    if source.data_source == GLOBALS:
        return source.is_deploying and stage is Stage.MAIN and source.is_rewritten
    return source.is_deploying and source.is_rewritten


def is_globals_due(source: SourceDocument) -> bool:
    """Return whether a file is ``globals``, and Fuel has changed its inputs since the last stage ``main``."""
    if source.data_source != GLOBALS or source.record is None or source.file is None:
        return False
    return source.record.awaits_regeneration or source.evidence.has_new_inputs


def _omit_fuel_values(edits: Leaves, values: Document, evidence: Evidence) -> Leaves:
    """Return the edits without the leaves whose present value is Fuel's."""
    return {path: value for path, value in edits.items() if not evidence.is_fuel_value(path, get_value(values, path))}


def _undo_edits(
    source: SourceDocument, node_values: NodeValues, stored: Document, original: Document, masker: Masker
) -> tuple[NodeValues, tuple[str, ...]]:
    """Return the values with the ``original`` ones in place of edits, and notes. Secrets in doubt are left alone."""
    values = node_values.values
    edits = _omit_fuel_values(_find_earlier_values(original, values), values, source.evidence)
    masker = masker.with_secrets_in([original, values, *source.evidence.load_base_versions()])
    secret_paths = [
        path
        for path, value in edits.items()
        if _may_be_retired(path, value, values, stored, source.evidence, masker=masker)
    ]
    edits = {path: value for path, value in edits.items() if path not in secret_paths}

    # A secret in doubt changes on neither side: the file keeps its value, and so does ConfigDB.
    file_values = replace_leaves(values, edits, values)
    uploaded = replace_leaves(file_values, {path: get_value(stored, path) for path in secret_paths}, file_values)
    kept_values = None if is_json_equal(uploaded, file_values) else file_values
    digest = compute_values_digest(uploaded, source.document)
    notes = []
    if secret_paths:
        keys = format_masked_keys(secret_paths, masker)
        notes.append(f"{source.path}: not restored, because Fuel may have replaced the earlier secret: {keys}")
    notes += describe_lost_symbols(source.path, edits, values, masker)
    # A later restore may know more, for example if Nailgun is unavailable now.
    remaining_edits = {
        path: value for path, value in _find_earlier_values(original, uploaded).items() if path in secret_paths
    }
    restored = replace(node_values, values=uploaded, digest=digest, kept_values=kept_values)
    return replace(restored, values_before_edits=remaining_edits), tuple(notes)


def describe_lost_symbols(path: str, earlier_values: Leaves, values: Document, masker: Masker) -> Iterator[str]:
    """Yield a note if putting ``earlier_values`` back into a file with ``values`` turns Ruby symbols into strings."""
    if symbol_paths := list(_find_lost_symbols(earlier_values, values)):
        keys = format_masked_keys(symbol_paths, masker)
        yield f"{path}: Ruby symbols come back as strings; deploy the node in Fuel to correct: {keys}"


def _find_lost_symbols(earlier_values: Leaves, values: Document) -> Iterator[KeyPath]:
    """Yield the leaves that would be restored as strings, although they look like Ruby symbols.

    ConfigDB has a symbol as text, and only a symbol at the same place in the file gives it its type back.
    """
    for path, value in earlier_values.items():
        for leaf_path, leaf in iter_leaves(value, path):
            if _has_symbol_text(leaf) and not _has_symbol_text(get_value(values, leaf_path)):
                yield leaf_path


def _has_symbol_text(value: JsonOrAbsent) -> bool:
    items = value if isinstance(value, list) else [value]
    return any(isinstance(item, str) and item.startswith(":") and item[1:].isidentifier() for item in items)


def _may_be_retired(
    path: KeyPath, earlier: JsonOrAbsent, values: Document, stored: Document, evidence: Evidence, *, masker: Masker
) -> bool:
    """Return whether a leaf's ``earlier`` value is a secret that Fuel may have replaced with the one in ``values``."""
    if evidence.is_fuel_value(path, earlier):
        return False
    if masker.mask_path(path) != path:
        # The key itself is the secret, so its replacement looks like one deletion and one addition.
        return True
    present = get_value(values, path)
    # Tasks copy secrets to other keys. Where a copy is now, there was one of the previous secret, which may be unknown.
    is_secret = masker.with_keys_of_copies(present, path).mask(path, earlier) != earlier
    was_just_deleted = present is ABSENT and is_json_equal(get_value(stored, path), earlier)
    if was_just_deleted or not is_secret:
        return False
    fuel_values = [
        value for document in evidence.load_fuel_values() or () for _, value in iter_leaves(dict(document), ())
    ]
    return evidence.is_base_file or earlier not in fuel_values or present in fuel_values


def build_unrestored_error(
    source: SourceDocument, node_id: str, environment_id: int, *, is_uploaded: bool
) -> AmbiguousError:
    """Return the error for a file in which a restore leaves changes."""
    hint = "deploy the node in Fuel, correct the file, or delete it if it does not belong there"
    if not is_uploaded:
        hint += f"; to upload it as it is, run `configdb-sync sync --env {environment_id} --node {node_id}`"
    return AmbiguousError(
        "the file has changes that cannot be undone safely; they were left alone",
        hint=hint,
        node=node_id,
        file=source.path,
        data_source=source.data_source,
    )


def format_masked_keys(paths: Iterable[KeyPath], masker: Masker) -> str:
    """Return keys as text for a message."""
    return sanitize_line(format_names(format_key(masker.mask_path(path)) for path in paths), _MAX_KEYS_LENGTH)


def _find_earlier_values(before: Document, after: Document) -> Leaves:
    return {path: get_value(before, path) for path in list_changed_paths(before, after)}
