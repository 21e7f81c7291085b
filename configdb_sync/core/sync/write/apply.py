"""Apply one node's plan: upload the values, store the overrides, verify the result, and write the files.

A file is written only if ConfigDB's effective data matches the prediction in the plan.

This step also saves the sync records, the rendered rules and the Hiera hierarchy, and collects the data for deployment
tracking and for skipping unchanged nodes.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial

from msgspec import structs

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, dumps, is_json_equal
from configdb_sync.basics.common.optional_steps import Step
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import DocumentAddress, Etags
from configdb_sync.core.overrides.model.ledger import Ledger
from configdb_sync.core.overrides.model.rule_set import NO_RULES, RuleSet
from configdb_sync.core.overrides.render.derived_values import GLOBALS
from configdb_sync.core.overrides.render.node_data import Documents
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.overrides.tracking.equivalent_nodes import digest_inputs
from configdb_sync.core.overrides.tracking.observations import (
    NodeObservation,
    hash_key_digests,
    observe_keys,
    select_restored_keys,
)
from configdb_sync.core.overrides.tracking.pending import (
    digest_files,
    forecast_expiries,
    list_pending_keys,
    locate_pending_keys,
)
from configdb_sync.core.overrides.tracking.states import KeySources
from configdb_sync.core.sync.attribute.base_values import SourceDocument
from configdb_sync.core.sync.decide.changes import predict_overrides
from configdb_sync.core.sync.decide.decision import Decision
from configdb_sync.core.sync.decide.plan_notes import list_parser_notes
from configdb_sync.core.sync.node_log import log_failure, log_step
from configdb_sync.core.sync.plan import FileAction, NodePlan
from configdb_sync.core.sync.read.fingerprint import NodeFingerprint, select_lasting_warnings
from configdb_sync.core.sync.read.node import OpenNode, digest_node_files
from configdb_sync.core.sync.report.outcome import NodeReport
from configdb_sync.core.sync.write.file_content import PreparedWrite, encode_upload, find_inherited_marks, prepare_write
from configdb_sync.errors import (
    ConfigDBError,
    ConfigDBSyncError,
    FileChangedError,
    NodeFileError,
    UnexpectedResponseError,
)
from configdb_sync.fuel.nodes.node_files import NodeFile, format_copy_path
from configdb_sync.infrastructure.store.records import EMPTY_RECORD, Record


@dataclass(frozen=True)
class NodeWork:
    """One node's plan, and the data needed to apply it.

    Attributes:
        node: The node, or None if it failed or was skipped.
        decisions: The planned upload and file change for each data source, unless its planning failed.
        rendering: The result of applying ``rule_set``, or None if the node has no overrides.
    """

    plan: NodePlan
    node: OpenNode | None = None
    decisions: Mapping[str, Decision] = field(default_factory=dict, repr=False)
    rule_set: RuleSet = NO_RULES
    rendering: Rendering | None = None

    @property
    def files(self) -> dict[str, Document]:
        """The data in the node's files before the run, by data source."""
        return {name: decision.source.file_values for name, decision in self.decisions.items()}

    @property
    def unread_sources(self) -> set[str]:
        """The data sources for which no sync plan could be made."""
        return {problem.data_source for problem in self.plan.problems if problem.data_source} - self.decisions.keys()


class NodeApplier:
    """Applies one node's plan. ``run.sync_node`` calls the steps in order.

    A failed document is removed from ``active``, so later steps skip it. Errors that must stop the whole sync are
    raised (see ``CircuitBreaker``).
    """

    def __init__(self, node: OpenNode, work: NodeWork) -> None:
        self.node = node
        self.work = work
        self.context = node.context
        self.active = dict(work.decisions)
        self.changes = {change.data_source: change for change in work.plan.changes}
        self.uploaded_sources: list[str] = []
        self.written_sources: list[str] = []
        self.files: dict[str, NodeFile] = dict(node.snapshot.files)
        self.problems: list[ConfigDBSyncError] = []
        self.transferred_bytes = 0
        self.is_ledger_changed = False
        self.etags: Mapping[int, Etags] | None = None
        self.observation: NodeObservation | None = None
        self.pending_keys: KeySources = frozenset()
        # If another environment or source has a newer sync record, always save this one so that it becomes the newest.
        self._stored_records: dict[str, Record | None] = {
            name: None if name in node.records.newer else record for name, record in node.records.local.items()
        }

    def create_data_sources(self) -> None:
        """Create the environment and the node's data sources in ConfigDB, unless they exist."""
        if not self.active or (self.context.remote.exists and not self.changes):
            return
        try:
            self.context.remote.create_missing(tuple(self.node.node_map.sources))
            failpoints.hit("environment-created")
            self.node.remote.confirm()
        except ConfigDBSyncError as error:
            self._fail_documents(error, list(self.active))

    def upload_values(self) -> None:
        """Upload the values that changed."""
        if not self.active:
            return
        try:
            self._save_values_before_edits()
            self._record_stale_values()
        except ConfigDBSyncError as error:
            self._fail_documents(error, list(self.active))
            return
        for name, change in self.changes.items():
            if change.uploads_values:
                with self._catch_document_error(name, "upload"), self.context.deadline.time_step("upload"):
                    self._upload_document(name)
                    log_step(self.node.id, change.path, "uploaded")
                    self.uploaded_sources.append(name)

    def store_overrides(self) -> None:
        """Store the rendered overrides that have changed."""
        rendering, data_sources = self.work.rendering, list(self.active)
        if rendering is None or not data_sources:
            return
        # A disputed value exists only in the stored blocks, so it cannot wait for the stage that writes its file.
        disputed_sources = {name for names in rendering.disputes.values() for name in names}.difference(data_sources)
        try:
            with self.context.deadline.time_step("render"):
                storage, revision = self.context.remote.overrides, self.work.rule_set.revision
                if storage.write_rendering(rendering, revision, [*data_sources, *disputed_sources]):
                    self.is_ledger_changed = True
                    self.context.rules.rerender_if_rules_changed(storage, rendering, revision, data_sources)
        except ConfigDBSyncError as error:
            self._fail_documents(error.with_context(phase="render"), list(filter(rendering.is_changed, data_sources)))

    def store_hierarchy(self) -> None:
        """Store the node's Hiera hierarchy for use in lookups, if the sync reads the node's real files."""
        if self.active and self.node.supports_writes:
            try:
                self.node.remote.store_hierarchy(self.node.complete_hierarchy())
            except ConfigDBSyncError as error:
                self._fail_documents(error, [])

    def record_synced_digests(self) -> None:
        """Record which override values are now in the files, by storing their digests in the node's ledger."""
        rendering = self.work.rendering
        if rendering is None:
            return
        before = self.work.files
        after = before | {name: self.work.decisions[name].target for name in self.written_sources}
        synced_digests = digest_files(rendering, after, self.work.unread_sources)
        try:
            self._update_ledger(partial(replace, synced=synced_digests))
        except ConfigDBSyncError as error:
            self._fail_documents(error, [])
        with self.node.optional_steps.guard(Step.TRACKING):
            self.observation = self._observe_node(rendering, before, after)
        with self.node.optional_steps.guard(Step.COUNTS):
            stored = rendering.assume_stored(replace(rendering.data.ledger, synced=synced_digests))
            self.pending_keys = locate_pending_keys(stored, list_pending_keys(stored))
            if self.observation is not None:
                keys = (entry.key for entry in self.observation.keys)
                inputs = frozenset() if self.work.unread_sources else digest_inputs(stored, keys)
                self.observation = self.observation._replace(inputs=inputs, expiries=forecast_expiries(stored))

    def _observe_node(self, rendering: Rendering, before: Documents, after: Documents) -> NodeObservation:
        """Describe the overridden keys in the node's files, so that their deployment state can be tracked."""
        failed_sources, records = self.work.unread_sources, self.node.records.local
        unknown_keys = {key for source in failed_sources & records.keys() for key in records[source].overridden}
        unknown_keys.update(key for source in failed_sources for key in rendering.overrides.get(source, ()))
        # Also track overrides whose sync record is lost. They may not be tracked yet, but a deployment can revert them.
        lost_keys = [key for decision in self.work.decisions.values() for key in decision.source.ambiguous_leaves]
        tracked_digests = self.context.get_tracked_keys(self.node.id)
        tracked_keys = {*tracked_digests, *lost_keys}
        keys = observe_keys(
            rendering, before, after, tracked_keys, unknown_keys, list_edited_keys=self._list_edited_keys
        )
        # Before its first deployment, a node has no globals.yaml.
        is_new = self.node.options.stage is Stage.PRE and GLOBALS not in {*before, *failed_sources}
        return NodeObservation(self.node.id, keys, is_new, restored_keys=select_restored_keys(keys, tracked_digests))

    def _list_edited_keys(self) -> list[KeyPath]:
        return [key for decision in self.work.decisions.values() for key in decision.node_values.values_before_edits]

    def _record_stale_values(self) -> None:
        """Update the node's ledger with the Fuel values that overrides hide, and the overrides that tasks have copied.

        Call this before the upload. Detecting these values requires the old data, which the upload replaces.
        """
        if self.work.rendering is not None:
            ledger = self.work.rendering.data.ledger
            self._update_ledger(
                partial(
                    replace,
                    copied=ledger.copied,
                    changed_lists=ledger.changed_lists,
                    plugin_copies=ledger.plugin_copies,
                    retired=ledger.retired,
                    disputes=ledger.disputes,
                )
            )

    def _update_ledger(self, update: Callable[[Ledger], Ledger]) -> None:
        remote, bookkeeping_id = self.node.remote, self.context.remote.bookkeeping_id
        if bookkeeping_id is not None and update(remote.ledger) != remote.ledger:
            digest = remote.update_ledger(update, is_written=self.is_ledger_changed)
            self.is_ledger_changed = True
            if self.etags is not None and bookkeeping_id in self.etags:
                self.etags = {
                    **self.etags,
                    bookkeeping_id: structs.replace(self.etags[bookkeeping_id], overrides=digest),
                }

    def _upload_document(self, data_source: str) -> None:
        self.context.remote.check_created(data_source)
        failpoints.hit("before-upload")
        address, content = self._get_address(data_source), encode_upload(self.active[data_source].node_values)
        self.context.run.client.put_values(address.env, address.levels, address.definition, content)
        self.transferred_bytes += len(content)
        failpoints.hit("after-upload")

    def _get_address(self, data_source: str) -> DocumentAddress:
        definition_id = self.context.remote.get_definition_id(data_source)
        if definition_id is None:
            raise UnexpectedResponseError("the data source was created, but ConfigDB does not list it")
        environment, levels = self.node.options.environment, self.node.remote.levels
        return DocumentAddress(environment, levels, data_source, definition_id)

    def verify_effective_data(self) -> None:
        """Check that the effective data of each changed document matches the plan."""
        client, changed_sources = self.context.run.client, [name for name in self.active if name in self.changes]
        if not changed_sources:
            return
        try:
            etags = self.etags = client.get_etags(self.node.options.environment, self.node.remote.levels)
        except ConfigDBSyncError as error:
            self._fail_documents(error, changed_sources)
            return
        for name in changed_sources:
            with self._catch_document_error(name, "verify"):
                address, decision = self._get_address(name), self.active[name]
                # Before removing an override from a file, fetch the actual data. The plan was based on the same ETags,
                # so they cannot independently confirm the removal.
                document_etags = (
                    None if etags is None or _may_undo_override(decision) else etags.get(address.definition)
                )
                try:
                    check_effective_data(client, address, decision, document_etags)
                except UnexpectedResponseError:
                    self.context.remote.stop_assuming_empty()
                    raise

    def write_files(self) -> None:
        """Save pending sync records, write the files, and then confirm the records of the successful writes."""
        if not self.node.options.writes_files:
            self.active = {name: item for name, item in self.active.items() if item.file_action is FileAction.NONE}
        prepared_writes: dict[str, PreparedWrite] = {}
        for name, decision in list(self.active.items()):
            with self._catch_document_error(name, "write"):
                marks = find_inherited_marks(decision, self.work.rendering, self.work.decisions)
                prepared_writes[name] = prepare_write(decision, marks)
        failpoints.hit("before-record")
        self._save_records({name: write.pending_record for name, write in prepared_writes.items()})
        failpoints.hit("after-record")
        for name, decision in list(self.active.items()):
            if decision.file_action is not FileAction.NONE:
                with self._catch_document_error(name, "write"), self.context.deadline.time_step("write"):
                    failpoints.hit("before-write")
                    self._write_file(decision.source, prepared_writes[name].content)
                    failpoints.hit("after-write")
                    self.written_sources.append(name)
        self._save_records({name: prepared_writes[name].confirmed_record for name in self.written_sources})
        failpoints.hit("after-confirm")

    def _save_values_before_edits(self) -> None:
        """Save the original values of manually edited keys, so that they survive a crash right after the upload."""
        self._save_records(
            {
                name: replace(record, values_before_edits=values)
                for name, decision in self.active.items()
                if (record := decision.source.record) is not None
                and record == self.node.records.local.get(name)
                and (values := decision.node_values.values_before_edits)
            }
        )

    def _save_records(self, records: Mapping[str, Record]) -> None:
        """Store records durably. Call this before making the changes that they describe. Raises ``StateError``."""
        changed = {
            name: record for name, record in records.items() if record != self._stored_records.get(name, EMPTY_RECORD)
        }
        self.context.records.save(self.node.id, changed)
        self._stored_records |= changed

    def _write_file(self, source: SourceDocument, content: bytes | None) -> None:
        """Write ``content`` to the document's file on the node. None removes the file."""
        nodes = self.context.run.nodes
        if broken_file := self.node.broken_files.get(source.path):
            # The backup's name includes the content digest, so an existing backup comes from an earlier attempt.
            with suppress(FileChangedError):
                nodes.write(self.node.id, format_copy_path(broken_file), broken_file.content, None)
        if content is not None:
            self.files[source.path] = nodes.write(self.node.id, source.path, content, source.file)
            log_step(self.node.id, source.path, "written")
            self.transferred_bytes += len(content)
        elif source.file is not None:
            nodes.remove(self.node.id, source.file)
            del self.files[source.path]
            log_step(self.node.id, source.path, "removed")

    def _fail_documents(self, error: ConfigDBSyncError, data_sources: Iterable[str], **context: str | None) -> None:
        """Report an error and skip the remaining steps of these documents.

        ``context`` is added to the reported error. Raises the error if it must stop the whole run; see
        ``CircuitBreaker``.
        """
        self.context.breaker.record_failure(error)
        for name in data_sources:
            log_failure(self.node.id, self.active.pop(name).source.path, error)
        self.problems.append(error.with_context(node=self.node.id, **context))

    @contextmanager
    def _catch_document_error(self, data_source: str, phase: str) -> Iterator[None]:
        """Catch errors in one step of one document, report them, and skip the document's remaining steps."""
        try:
            yield
        except ConfigDBSyncError as error:
            path = self.active[data_source].source.path
            file = path if isinstance(error, NodeFileError) or phase == "write" else None
            self._fail_documents(error, [data_source], file=file, data_source=data_source, phase=phase)
        else:
            self.context.breaker.record_success()

    def build_report(self) -> NodeReport:
        """Return the node's report."""
        fingerprint = None
        with self.node.optional_steps.guard(Step.FINGERPRINTS):
            fingerprint = self._build_fingerprint()
        return NodeReport(
            plan=self.work.plan,
            uploaded_sources=tuple(self.uploaded_sources),
            written_sources=tuple(self.written_sources),
            problems=(*self.work.plan.problems, *self.problems),
            fingerprint=fingerprint,
            transferred_bytes=self.transferred_bytes,
            observation=self.observation,
            pending_keys=self.pending_keys,
            has_kept_changes=self._has_kept_changes(),
        )

    def _has_kept_changes(self) -> bool:
        return any(decision.node_values.kept_values is not None for decision in self.work.decisions.values())

    def _build_fingerprint(self) -> NodeFingerprint | None:
        """Return the fingerprint that lets the next sync skip this node, or None if the node must be examined again."""
        plan = self.work.plan
        files_digest = digest_node_files(self.context, replace(self.node.snapshot, files=self.files))
        if files_digest is None or plan.inventory_node is None or not self._is_in_sync():
            return None
        try:
            state = self.node.remote.compute_fingerprint_state(files_digest, self._collect_changed_etags())
        except ConfigDBError:
            return None  # The node is still in sync. A missing fingerprint only makes the next sync slower.
        if state is None:
            return None
        observed_keys = self.observation.keys if self.observation else ()
        return NodeFingerprint(
            state=state,
            node=plan.inventory_node,
            rules_digest=self.context.rules.compute_digest(plan.inventory_node, self.work.rule_set),
            unchanged_sources=tuple(self.work.decisions),
            undeclared_files=plan.undeclared_files,
            notes=self._list_lasting_notes(),
            required_sources=tuple(self.node.node_map.sources),
            warnings=select_lasting_warnings(plan.warnings),
            keys_digest=hash_key_digests({entry.key: entry.digest for entry in observed_keys}),
        )

    def _is_in_sync(self) -> bool:
        """Return whether the node is fully synced, so that another sync would have nothing to do."""
        plan, rendering = self.work.plan, self.work.rendering
        if plan.problems or self.problems or plan.unsafe_changes or self.pending_keys or self._has_kept_changes():
            return False
        if any(decision.node_values.unknown_leaves for decision in self.work.decisions.values()):
            return False  # Nailgun may later reveal the origin of these values, even if nothing changes on the node.
        # After correcting an override that a plugin copied, one more sync is needed to remove it from the node's
        # ledger.
        return not (self.changes and rendering is not None and rendering.data.ledger.plugin_copies)

    def _list_lasting_notes(self) -> tuple[str, ...]:
        """Return the notes that the next sync should repeat, excluding notes about this sync's changes."""
        notes = list(self.node.layout_notes)
        for decision in self.work.decisions.values():
            path, document = decision.source.path, decision.source.document
            if document is not None and document.warnings and path in self.files:
                # Parse the file again, because writing it may have changed the line numbers in the warnings.
                notes += list_parser_notes(path, self.context.run.source.parse(self.files[path]))
        return tuple(notes)

    def _collect_changed_etags(self) -> dict[int, Etags]:
        """Return the ETags of the documents that this sync has changed, by definition ID. Raises ``ConfigDBError``."""
        if not self.changes and not self.is_ledger_changed:
            return {}
        client, remote = self.context.run.client, self.node.remote
        listed_etags = self.etags or client.get_etags(self.node.options.environment, remote.levels)
        if listed_etags is None:
            return {}
        bookkeeping_id = self.context.remote.bookkeeping_id
        etags = {definition: listed for definition, listed in listed_etags.items() if definition == bookkeeping_id}
        for name in self.changes:
            decision = self.work.decisions[name]
            etags[self._get_address(name).definition] = Etags(
                values=decision.node_values.digest,
                overrides=client.hash_document(predict_overrides(remote, self.work.rendering, name)),
                effective=decision.effective_digest,
            )
        return etags


def _may_undo_override(decision: Decision) -> bool:
    """Return whether this sync may change or remove an override that an earlier sync wrote to the file."""
    record = decision.source.record
    if record is None or record.is_plain or decision.file_action is FileAction.NONE:
        return False
    return not replace(record, overridden={}).is_plain or any(
        not is_json_equal(written_value, decision.target.get(key, ABSENT))
        for key, overridden_key in record.overridden.items()
        for written_value in overridden_key.written_values
    )


def check_effective_data(
    client: ConfigDBClient, address: DocumentAddress, decision: Decision, etags: Etags | None
) -> None:
    """Raise ``UnexpectedResponseError`` if a document's effective data differs from what the plan predicted.

    If the effective data's ETag in ``etags`` equals the predicted digest, the check passes without a request.
    Otherwise, the data is fetched and compared.
    """
    if etags is not None and etags.effective == decision.effective_digest:
        return
    effective = client.get_effective(address.env, address.levels, address.definition)
    if client.hash_document(effective) != decision.effective_digest:
        raise UnexpectedResponseError(
            "ConfigDB's effective data differs from what this sync expected:"
            f" {_format_differing_keys(decision.effective, effective)}",
            hint="the file was not written; if someone just changed an override, run the sync again",
        )


def _format_differing_keys(expected: Document, actual: Document) -> str:
    differing_keys = [key for key in {**expected, **actual} if key not in expected or key not in actual]
    differing_keys += [key for key in expected if key in actual and dumps(expected[key]) != dumps(actual[key])]
    return f"{len(differing_keys)} keys differ ({format_names(map(repr, differing_keys))})"
