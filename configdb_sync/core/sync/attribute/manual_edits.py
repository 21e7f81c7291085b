"""Upload, keep or undo manual edits of a node's files.

For overridden keys, the ``origin`` module distinguishes manual edits from changes made by Fuel. This module does the
same for all other keys, based on when the change is detected.

Fuel writes files during a deployment, and the deployment runs a sync at three *stages*. If a stage finds a file
rewritten at the point where Fuel normally writes it, the change is attributed to Fuel (see
``is_written_by_deployment``). The same applies if the deployment history shows that a task changed the file, for
example in a deployment that ended before its next stage. Any other change is treated as a manual *edit*.

Both kinds of change are uploaded by default. An edit is also reported, and the previous values are saved in the sync
record so that ``node restore`` can restore them.
"""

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
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.common.wording import format_names, sanitize_line
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import get_value, iter_leaves
from configdb_sync.core.overrides.model.ledger import Ledger, compute_digest
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.render.derived_values import GLOBALS
from configdb_sync.core.sync.attribute.base_values import NodeValues, SourceDocument, compute_values_digest
from configdb_sync.core.sync.attribute.origin import Evidence, Origin, find_origin
from configdb_sync.core.sync.attribute.overridden_leaves import OverriddenLeaf, replace_leaves
from configdb_sync.core.sync.attribute.plugin_copies import is_operator_file
from configdb_sync.core.sync.options import ChangeHandling, RunOptions
from configdb_sync.core.sync.read.active_rules import RunRules
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.core.sync.read.deployment_history import Writer
from configdb_sync.errors import AmbiguousError
from configdb_sync.infrastructure.store.records import Record

_MAX_KEYS_LENGTH = 1000

Leaves = Mapping[KeyPath, JsonOrAbsent]


def handle_node_changes(
    node_values: NodeValues, remote: RemoteNode, options: RunOptions, rules: RunRules
) -> tuple[NodeValues, tuple[str, ...]]:
    """Apply the sync's policy for changes made on the node. Return the values to upload and notes for the plan.

    ``node_values`` contains the file's values without overrides.

    For example, Fuel deployed ``workers: 2``. Someone changed the value to 3, and a sync uploaded that edit. The file
    now contains 4. The possible results are::

        situation                       ConfigDB   file   values_before_edits
        Fuel has just written the file  4          4      empty
        changes are uploaded (default)  4          4      workers: 2
        changes are kept on the node    3          4      workers: 2
        changes are undone              2          2      empty

    ``values_before_edits`` always holds the value from before the first edit, however many edits follow.

    Raises:
        AmbiguousError: The changes should be kept or undone, but ConfigDB no longer has the previous values.
    """
    source = node_values.source
    record, stored_digest = source.record, remote.get_values_digest(source.data_source)
    if is_written_by_deployment(source, options.stage):
        return _accept_deployed_file(source, node_values), ()

    is_changed = _is_changed_on_node(source, node_values, stored_digest)
    if is_changed and not source.uploaded_digest and stored_digest != EMPTY_DIGEST:
        return _handle_unrecorded_values(source, node_values, options)
    if record is None and not source.has_node_records and options.node_changes is ChangeHandling.UPLOAD:
        # An upload from Nailgun includes only the base files, so a file that ConfigDB lacks is not necessarily new.
        return node_values, ()
    if is_changed and (cause := _explain_missing_baseline(source, node_values, stored_digest)):
        return _handle_irreversible_change(source, node_values, options, cause)

    baseline = _Baseline(node_values.values, stored_digest, source.uploaded_digest)
    if is_changed:
        baseline = replace(baseline, values=remote.get_values(source.data_source))
    if is_changed and baseline.is_last_upload:
        node_values, baseline = _exclude_overridden_leaves(source, node_values, baseline, remote, rules)
        is_changed = node_values.digest != baseline.digest

    # Even an unchanged file may need restoring, because an earlier sync may have uploaded its edits.
    if options.node_changes is ChangeHandling.UNDO and baseline.is_earlier_version(source):
        return _undo_edits(source, node_values, baseline.values, baseline.revert_edits(source), rules.masker)
    node_values = replace(node_values, is_changed_on_node=is_changed, values_before_edits=source.values_before_edits)
    if is_changed:
        node_values = _handle_new_edits(source, node_values, baseline, options, rules)
    return node_values, ()


@dataclass(frozen=True, repr=False)
class _Baseline:
    """The reference values that a file is compared with to detect new edits.

    Attributes:
        values: The values in ConfigDB. If the file is unchanged, its values are used instead, which saves a request.
        digest: The digest of the values in ConfigDB.
        uploaded_digest: The digest of the last upload, or None if there is no sync record.
    """

    values: Document
    digest: str
    uploaded_digest: str | None

    @property
    def is_last_upload(self) -> bool:
        """Whether ConfigDB still holds the last upload, in which case any difference comes from the node."""
        return self.digest == self.uploaded_digest

    def is_earlier_version(self, source: SourceDocument) -> bool:
        """Return whether the baseline is a real earlier version of the file.

        An empty baseline may only mean that the file was never uploaded, not that the file was empty.
        """
        return bool(self.values) or (self.uploaded_digest == EMPTY_DIGEST and not source.matches_record)

    def revert_edits(self, source: SourceDocument) -> Document:
        """Return the baseline values without the manual edits that earlier syncs uploaded."""
        return replace_leaves(self.values, source.values_before_edits, self.values)


def is_changed_externally(stored_digest: str, node_digest: str, record: Record) -> bool:
    """Return whether another client has changed the node's values in ConfigDB.

    This is assumed if the stored values match neither the last upload nor the node's current values.
    """
    return bool(record.values_digest) and stored_digest not in {record.values_digest, node_digest, EMPTY_DIGEST}


def _is_changed_on_node(source: SourceDocument, node_values: NodeValues, stored_digest: str) -> bool:
    """Return whether the values were changed on the node.

    If they differ from ConfigDB but still match the last upload, the change was made in ConfigDB instead.
    """
    return not source.is_new_node and node_values.digest not in {stored_digest, source.uploaded_digest}


def _accept_deployed_file(source: SourceDocument, node_values: NodeValues) -> NodeValues:
    """Treat a file as written by Fuel, and stop tracking the manual edits that Fuel has overwritten."""
    evidence = source.evidence
    # The deployment may have skipped the task that writes this file. Keep tracking an edit if Fuel still has the value
    # from before that edit.
    edits = {path: value for path, value in source.values_before_edits.items() if evidence.is_fuel_value(path, value)}
    return replace(node_values, values_before_edits=_omit_fuel_values(edits, node_values.values, evidence))


def _handle_unrecorded_values(
    source: SourceDocument, node_values: NodeValues, options: RunOptions
) -> tuple[NodeValues, tuple[str, ...]]:
    """Handle a file that differs from ConfigDB when no sync record shows that the two ever matched.

    The file's values replace the values in ConfigDB. The differences are not recorded as edits, so they cannot be
    undone. Raises ``AmbiguousError`` if this sync is not allowed to upload changes.
    """
    cause = (
        "no sync record shows that the file ever matched ConfigDB (the stored values are from Nailgun, or the record"
        " is lost)"
    )
    _require_upload(options, f"cannot tell whether the file was edited, because {cause}")
    return node_values, (f"{source.path}: {cause}. The stored data is overwritten with the node's values",)


def _explain_missing_baseline(source: SourceDocument, node_values: NodeValues, stored_digest: str) -> str | None:
    """Return why ConfigDB may lack the version of a file from before an edit, or None if it has that version."""
    if source.record is not None and is_changed_externally(stored_digest, node_values.digest, source.record):
        # An upload from Nailgun may contain values that are not deployed yet, so they must not be written to the file.
        return "ConfigDB's copy was overwritten with data from Nailgun or another tool"
    if source.writer is Writer.TASK_AND_PERSON:
        return "an unfinished deployment may have made some of the changes"
    return None


def _require_upload(options: RunOptions, problem: str) -> None:
    if options.node_changes is not ChangeHandling.UPLOAD:
        raise AmbiguousError(
            f"{problem}; the file was left unchanged",
            hint=f"deploy the node in Fuel, or accept the file with `configdb-sync sync --env {options.environment}`",
        )


def _handle_irreversible_change(
    source: SourceDocument, node_values: NodeValues, options: RunOptions, cause: str
) -> tuple[NodeValues, tuple[str, ...]]:
    """Handle an edit that cannot be undone because of ``cause``, by uploading the node's values.

    Raises ``AmbiguousError`` if this sync is not allowed to upload changes.
    """
    _require_upload(options, f"the file was changed on the node, and {cause}")
    note = f"{source.path}: its changes cannot be undone, because {cause}"
    return replace(node_values, is_changed_on_node=True, values_before_edits=source.values_before_edits), (note,)


def _exclude_overridden_leaves(
    source: SourceDocument, node_values: NodeValues, baseline: _Baseline, remote: RemoteNode, rules: RunRules
) -> tuple[NodeValues, _Baseline]:
    """Remove override-related differences between the file and the baseline, so they are not mistaken for edits.

    There are two cases: a discarded edit of an overridden key, and an override whose value Fuel has since adopted.
    """
    # Reading the node's ledger may require a request, so skip it if there cannot be any overrides.
    if rules.rule_set.revision or remote.has_overrides(source.data_source):
        node_values = _discard_edits_of_equal_overrides(source, node_values, baseline.values, remote.ledger)
    values = replace_leaves(baseline.values, node_values.taken_over_leaves, baseline.values)
    digest = compute_values_digest(values, source.document)
    return node_values, _Baseline(values, digest, uploaded_digest=digest)


def _handle_new_edits(
    source: SourceDocument, node_values: NodeValues, baseline: _Baseline, options: RunOptions, rules: RunRules
) -> NodeValues:
    """Choose which new edits to upload, and save the values that they replace in ConfigDB."""
    if options.node_changes is ChangeHandling.UNDO:
        # There is no earlier version to restore, so leave the file and ConfigDB unchanged. The plan reports this.
        return replace(node_values, values=baseline.values, kept_values=node_values.values)

    if options.node_changes is ChangeHandling.KEEP:
        node_values = _keep_changes(source, node_values, baseline.values, rules)
        has_values_to_save = node_values.digest != baseline.digest
    else:
        has_values_to_save = baseline.is_last_upload
    if not has_values_to_save or not baseline.is_earlier_version(source):
        return node_values

    edits = _find_earlier_values(baseline.revert_edits(source), node_values.values)
    if options.node_changes is ChangeHandling.UPLOAD and options.stage is not None:
        # The running deployment may have written the file, so values that match Fuel's are not treated as edits.
        edits = _omit_fuel_values(edits, node_values.values, source.evidence)
        return replace(node_values, is_changed_on_node=bool(edits), values_before_edits=edits)
    return replace(node_values, values_before_edits=edits)


def _keep_changes(source: SourceDocument, node_values: NodeValues, stored: Document, rules: RunRules) -> NodeValues:
    """Return the values from ConfigDB, with the file's changed values held separately in ``kept_values``.

    As an exception, changes that a rule depends on are uploaded, because rules are rendered from ConfigDB's values.
    """
    active_rules = rules.rule_set.list_possible_rules(rules.now)
    paths = list(_find_changes_that_rules_need(stored, node_values.values, active_rules, source.evidence))
    if paths and not stored:
        # Upload a new file completely. After a partial upload, a restore would mistake the remaining keys for edits.
        return node_values
    values = replace_leaves(stored, {path: get_value(node_values.values, path) for path in paths}, stored)
    kept = replace(node_values, values=values, kept_values=node_values.values)
    return node_values if kept.digest == node_values.digest else kept


def _find_changes_that_rules_need(
    stored: Document, values: Document, rules: Collection[Rule], evidence: Evidence
) -> Iterator[KeyPath]:
    """Yield the changed keys that must be uploaded for the rules to work correctly.

    Without the upload, the file could hide a rule, or a rule could copy outdated values to other files.
    """
    # A rule that targets a specific data source may copy the whole block into it from another file.
    copied_keys = {rule.key[0] for rule in rules if rule.data_source is not None}
    for key in sorted({rule.key[0] for rule in rules}):
        is_added = key in values and key not in stored
        is_removed = key in stored and key not in values
        if is_added or (is_removed and not evidence.is_base_file):
            yield (key,)  # A file's top-level keys determine which rules apply to it.
        elif key in copied_keys:
            changed_paths = find_changed_paths(stored.get(key, ABSENT), values.get(key, ABSENT), (key,))
            yield from (path for path in changed_paths if evidence.is_fuel_value(path, get_value(values, path)))


def _discard_edits_of_equal_overrides(
    source: SourceDocument, node_values: NodeValues, stored: Document, ledger: Ledger
) -> NodeValues:
    """Discard manual edits of keys whose override equals the base value.

    Such an override does not change the file, so it is listed in the node's ledger but not in the sync record.
    """
    if source.document is None:
        return node_values
    edited_leaves = []
    for key, data_source, synced_digest in sorted(ledger.synced):
        if data_source != source.data_source:
            continue
        base_value = get_value(stored, key)
        is_equal_override = synced_digest == compute_digest(base_value)
        if is_equal_override and not is_json_equal(base_value, get_value(node_values.values, key)):
            leaf = OverriddenLeaf(key, base_value, (base_value,), get_value(source.document.values, key))
            if find_origin(leaf, source.evidence) is Origin.PERSON:
                edited_leaves.append(leaf)
    if not edited_leaves:
        return node_values
    values = replace_leaves(node_values.values, {leaf.path: leaf.node_value for leaf in edited_leaves}, stored)
    return replace(
        node_values,
        values=values,
        edited_leaves=[*node_values.edited_leaves, *edited_leaves],
        origins=[*node_values.origins, *(Origin.PERSON for _ in edited_leaves)],
    )


def is_written_by_deployment(source: SourceDocument, stage: Stage | None) -> bool:
    """Return whether a file was written by a Fuel deployment, rather than edited manually."""
    return source.writer is Writer.TASK or _is_expected_by_stage(source, stage)


def _is_expected_by_stage(source: SourceDocument, stage: Stage | None) -> bool:
    """Return whether the running stage alone explains a change to a file.

    Normally, the result is true if all of the following hold:

    - The sync runs as a deployment stage, and Nailgun is deploying the node.
    - The whole file has been rewritten since the last sync.
    - The deployment has reached the point at which it writes this file. Fuel uploads files such as ``astute.yaml``
      before the ``pre`` stage, generates ``globals.yaml`` before ``main``, and runs all other tasks before ``post``.
    """
    if stage is Stage.MAIN and source.matches_record and is_globals_due(source):
        # An earlier deployment wrote the file but failed before this stage. A sync then mistook the change for an edit.
        return source.is_deploying
    if stage is None or (source.document is not None and source.document.marker is not None):
        return False
    if stage is Stage.POST:
        # A node's status returns to "ready" after its last task, so the status is unreliable in this stage. It is still
        # required for base files, because their values can be checked against Nailgun instead.
        return source.is_rewritten and (source.is_deploying or not source.evidence.is_base_file)
    if is_operator_file(source.data_source) and stage is Stage.PRE:
        # During a deployment, only plugin tasks write to these files, and they have not run yet.
        return False
    if source.data_source == GLOBALS:
        return source.is_deploying and stage is Stage.MAIN and source.is_rewritten
    return source.is_deploying and source.is_rewritten


def is_globals_due(source: SourceDocument) -> bool:
    """Return whether the file is ``globals.yaml`` and Fuel is expected to regenerate it.

    Fuel computes ``globals.yaml`` from files such as ``astute.yaml``, before the ``main`` stage of a deployment. A new
    version is expected if Fuel has changed those input files since the last ``main`` stage.
    """
    if source.data_source != GLOBALS or source.record is None or source.file is None:
        return False
    return source.record.awaits_regeneration or source.evidence.has_new_inputs


def _omit_fuel_values(edits: Leaves, values: Document, evidence: Evidence) -> Leaves:
    """Return ``edits`` without the keys whose current value matches the value in Fuel."""
    return {path: value for path, value in edits.items() if not evidence.is_fuel_value(path, get_value(values, path))}


def _undo_edits(
    source: SourceDocument, node_values: NodeValues, stored: Document, original: Document, masker: Masker
) -> tuple[NodeValues, tuple[str, ...]]:
    """Replace edited values with the ``original`` values. Return the result and notes for the plan.

    A secret is not restored if Fuel may have changed it in the meantime.
    """
    values = node_values.values
    edits = _omit_fuel_values(_find_earlier_values(original, values), values, source.evidence)
    masker = masker.with_secrets_in([original, values, *source.evidence.load_base_versions()])
    secret_paths = [
        path
        for path, value in edits.items()
        if _may_be_retired(path, value, values, stored, source.evidence, masker=masker)
    ]
    edits = {path: value for path, value in edits.items() if path not in secret_paths}

    # If Fuel may have changed a secret, leave it unchanged both in the file and in ConfigDB.
    file_values = replace_leaves(values, edits, values)
    uploaded = replace_leaves(file_values, {path: get_value(stored, path) for path in secret_paths}, file_values)
    kept_values = None if is_json_equal(uploaded, file_values) else file_values
    notes = []
    if secret_paths:
        keys = format_masked_keys(secret_paths, masker)
        notes.append(
            f"{source.path}: these secrets are not restored, because Fuel itself may have changed them: {keys}"
        )
    notes += describe_lost_symbols(source.path, edits, values, masker)
    # Keep tracking the skipped edits. A later restore may succeed, for example once Nailgun is available again.
    remaining_edits = {
        path: value for path, value in _find_earlier_values(original, uploaded).items() if path in secret_paths
    }
    restored = replace(node_values, values=uploaded, kept_values=kept_values, values_before_edits=remaining_edits)
    return restored, tuple(notes)


def describe_lost_symbols(path: str, earlier_values: Leaves, values: Document, masker: Masker) -> Iterator[str]:
    """Yield a note if restoring ``earlier_values`` would turn Ruby symbols into strings.

    ``values`` is the current data in the file.
    """
    if symbol_paths := list(_find_lost_symbols(earlier_values, values)):
        keys = format_masked_keys(symbol_paths, masker)
        yield (
            f"{path}: Ruby symbols are restored as strings in {keys}. To turn them back into symbols, deploy the"
            " node in Fuel"
        )


def _find_lost_symbols(earlier_values: Leaves, values: Document) -> Iterator[KeyPath]:
    """Yield the keys whose values look like Ruby symbols but would be restored as strings.

    ConfigDB stores symbols as strings. The type can be recovered only if the file still has a symbol at the same key.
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
    """Return whether ``earlier`` is a secret that Fuel may have replaced with the current value in ``values``."""
    if evidence.is_fuel_value(path, earlier):
        return False
    if masker.mask_path(path) != path:
        # The key itself is the secret, so its replacement looks like one deletion and one addition.
        return True
    present = get_value(values, path)
    # Tasks copy secrets to other keys. If this key now holds a copy of a secret, assume that its earlier value was a
    # copy of the previous secret, even if the masker does not recognize it.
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
    """Return the error for a file that could not be fully restored."""
    hint = "either deploy the node in Fuel or correct the file. If the file does not belong on the node, delete it"
    if not is_uploaded:
        hint += f". To upload the file as it is, run `configdb-sync sync --env {environment_id} --node {node_id}`"
    return AmbiguousError(
        "the file has changes that cannot be undone safely; they were left in place",
        hint=hint,
        node=node_id,
        file=source.path,
        data_source=source.data_source,
    )


def format_masked_keys(paths: Iterable[KeyPath], masker: Masker) -> str:
    """Format a list of keys for a message, masking any secrets in the key names."""
    return sanitize_line(format_names(format_key(masker.mask_path(path)) for path in paths), _MAX_KEYS_LENGTH)


def _find_earlier_values(before: Document, after: Document) -> Leaves:
    return {path: get_value(before, path) for path in list_changed_paths(before, after)}
