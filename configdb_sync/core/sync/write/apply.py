"""Apply one node's plan: upload values, store overrides, verify, and write the files and their records.

A file is written only if ConfigDB's effective data matches the prediction in the plan (U10, U20).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, dumps, is_json_equal
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import DocumentAddress, Etags
from configdb_sync.core.overrides.derived_values import GLOBALS
from configdb_sync.core.overrides.ledger import Ledger
from configdb_sync.core.overrides.node_data import Documents
from configdb_sync.core.overrides.rendering import Rendering
from configdb_sync.core.overrides.tracking.alike_nodes import digest_inputs
from configdb_sync.core.overrides.tracking.observations import NodeObservation, hash_key_digests, observe_keys
from configdb_sync.core.overrides.tracking.pending import digest_files, list_pending_keys
from configdb_sync.core.sync.decide.decision import Decision, FileAction
from configdb_sync.core.sync.read.fingerprint import NodeFingerprint
from configdb_sync.core.sync.report.debug_log import log_failure, log_step
from configdb_sync.core.sync.report.outcome import NodeReport
from configdb_sync.core.sync.write.file_content import (
    DocumentWork,
    NodeWork,
    PreparedWrite,
    RunContext,
    encode_upload,
    prepare_write,
)
from configdb_sync.errors import ConfigDBSyncError, NodeFileError, UnexpectedResponseError
from configdb_sync.infrastructure.store.records import EMPTY_RECORD, Record

_MAX_LISTED_KEYS = 3


def apply_node(context: RunContext, work: NodeWork) -> NodeReport:
    """Apply as much of a node's work as possible, and report what failed.

    Errors that stop the whole run are raised; see ``CircuitBreaker``.
    """
    applier = _NodeApplier(context, work)
    applier.upload()
    applier.store_overrides()
    if context.source.supports_writes:
        applier.store_hierarchy()
    applier.verify_effective_data()
    if context.source.supports_writes:
        applier.write_files()
        applier.record_synced_digests()
    failpoints.hit("node-done")
    return applier.build_report()


@dataclass
class _NodeApplier:
    """Applies one node's work step by step. A document that fails is removed from ``active_documents``."""

    context: RunContext
    work: NodeWork
    active_documents: list[DocumentWork] = field(default_factory=list)
    uploaded_sources: list[str] = field(default_factory=list)
    written_sources: list[str] = field(default_factory=list)
    problems: list[ConfigDBSyncError] = field(default_factory=list)
    transferred_bytes: int = 0
    is_ledger_changed: bool = False
    etags: Mapping[int, Etags] | None = None
    observation: NodeObservation | None = None
    pending_keys: frozenset[KeyPath] = frozenset()

    def __post_init__(self) -> None:
        # A record that is not the newest is saved even if it is unchanged, so that it becomes the newest.
        self._stored_records: dict[str, Record | None] = {
            name: None if name in self.work.outdated_sources else record for name, record in self.work.records.items()
        }

    @property
    def node_id(self) -> str:
        """The node's ID."""
        return self.work.plan.node

    @property
    def _levels(self) -> LevelPath:
        return () if self.work.remote is None else self.work.remote.levels

    def upload(self) -> None:
        """Create missing data sources, and upload the values that changed."""
        self.active_documents = list(self.work.documents)
        if not self.active_documents:
            return
        if any(document.change for document in self.active_documents) or not self.context.remote.exists:
            try:
                self.context.remote.create_missing(self.work.data_sources)
                failpoints.hit("environment-created")
                if self.work.remote is not None:
                    self.work.remote.confirm()
            except ConfigDBSyncError as error:
                self._fail_documents(error)
                return
        try:
            self._save_values_before_edits()
            self._record_stale_values()
        except ConfigDBSyncError as error:
            self._fail_documents(error)
            return
        for document in self.active_documents.copy():
            if document.change and document.change.uploads_values:
                with self._catch_document_error(document, "upload"), self.context.deadline.time_step("upload"):
                    self._upload_document(document)
                    log_step(self.node_id, document.path, "uploaded")
                    self.uploaded_sources.append(document.data_source)

    def store_overrides(self) -> None:
        """Store the rendered overrides that changed (U32)."""
        rendering = self.work.rendering
        if rendering is None or not self.active_documents:
            return
        data_sources = [document.data_source for document in self.active_documents]
        try:
            with self.context.deadline.time_step("render"):
                storage, revision = self.context.remote.overrides, self.work.rule_set.revision
                if storage.write_rendering(rendering, revision, data_sources):
                    self.is_ledger_changed = True
                    self.context.rules.rerender_if_rules_changed(storage, rendering, revision, data_sources)
        except ConfigDBSyncError as error:
            affected_documents = [
                document for document in self.active_documents if rendering.is_changed(document.data_source)
            ]
            self._fail_documents(error.with_context(phase="render"), affected_documents)

    def record_synced_digests(self) -> None:
        """Store in the node's ledger the digests of the values that its files now have for overridden keys."""
        rendering = self.work.rendering
        if rendering is None:
            return
        documents, before = self.work.documents, self.work.files
        after = before | {
            work.data_source: work.decision.target for work in documents if work.data_source in self.written_sources
        }
        observation = self._observe_node(rendering, before, after)
        synced_digests = digest_files(rendering, after, self.work.unread_sources)
        stored = rendering.assume_stored(replace(rendering.data.ledger, synced=synced_digests))
        self.pending_keys = list_pending_keys(stored)
        inputs = digest_inputs(stored, (entry.key for entry in observation.keys))
        self.observation = observation if self.work.unread_sources else observation._replace(inputs=inputs)
        try:
            self._update_ledger(partial(replace, synced=synced_digests))
        except ConfigDBSyncError as error:
            self._fail_documents(error, [])

    def _observe_node(self, rendering: Rendering, before: Documents, after: Documents) -> NodeObservation:
        """Return what the tracker needs to know about the node's files (U34)."""
        failed_sources = self.work.unread_sources
        unknown_keys = {
            key for source, record in self.work.records.items() if source in failed_sources for key in record.overridden
        }
        unknown_keys.update(key for source in failed_sources for key in rendering.overrides.get(source, ()))
        unknown_keys.update(raw.address.key for raw in rendering.data.raw if raw.address.data_source in failed_sources)
        tracked_keys = self.context.get_tracked_keys(self.node_id)
        keys = observe_keys(
            rendering, before, after, tracked_keys, unknown_keys, list_edited_keys=self._list_edited_keys
        )
        # Before its first deployment, a node has no globals.yaml.
        is_new = self.context.options.stage is Stage.PRE and GLOBALS not in {*before, *failed_sources}
        return NodeObservation(self.node_id, keys, is_new)

    def _list_edited_keys(self) -> list[KeyPath]:
        return [key for work in self.work.documents for key in work.decision.node_values.values_before_edits]

    def _record_stale_values(self) -> None:
        """Store in the ledger the values that overrides hold back, or that tasks have copied to other files.

        Call this before the upload, which replaces the stored values that they were detected from.
        """
        if self.work.rendering is not None:
            ledger = self.work.rendering.data.ledger
            self._update_ledger(
                partial(
                    replace,
                    held_back=ledger.held_back,
                    copied=ledger.copied,
                    changed_lists=ledger.changed_lists,
                    plugin_copies=ledger.plugin_copies,
                )
            )

    def _update_ledger(self, update: Callable[[Ledger], Ledger]) -> None:
        remote_node, remote_environment = self.work.remote, self.context.remote
        if (
            remote_node is not None
            and remote_environment.bookkeeping_id is not None
            and update(remote_node.ledger) != remote_node.ledger
        ):
            remote_environment.overrides.update_ledger(self._levels, update)
            self.is_ledger_changed = True

    def _upload_document(self, document: DocumentWork) -> None:
        self.context.remote.check_created(document.data_source)
        failpoints.hit("before-upload")
        client, address = self.context.client, self._get_address(document)
        content = encode_upload(document)
        client.put_values(address.env, address.levels, address.definition, content)
        self.transferred_bytes += len(content)
        failpoints.hit("after-upload")

    def _get_address(self, document: DocumentWork) -> DocumentAddress:
        definition_id = self.context.remote.get_definition_id(document.data_source)
        if definition_id is None:
            raise UnexpectedResponseError("the data source was created, but ConfigDB does not list it")
        return DocumentAddress(
            self.context.options.environment, self._levels, document.data_source, definition_id, innermost=True
        )

    def verify_effective_data(self) -> None:
        """Check that the effective data of each changed document matches the prediction (U10, U20)."""
        changed_documents = [document for document in self.active_documents if document.change]
        etags = None
        if changed_documents:
            try:
                etags = self.etags = self.context.client.get_etags(self.context.options.environment, self._levels)
            except ConfigDBSyncError as error:
                self._fail_documents(error, changed_documents)
                return
        for document in changed_documents:
            with self._catch_document_error(document, "verify"):
                address = self._get_address(document)
                # The plan rests on the same ETags, so they cannot confirm that an override is gone (R8).
                document_etags = (
                    None if etags is None or _may_undo_override(document) else etags.get(address.definition)
                )
                try:
                    check_effective_data(self.context.client, address, document.decision, document_etags)
                except UnexpectedResponseError:
                    self.context.remote.stop_assuming_empty()
                    raise

    def write_files(self) -> None:
        """Store pending records, write the files, then store the records that confirm the writes."""
        prepared_writes: dict[str, PreparedWrite] = {}
        for document in self.active_documents.copy():
            with self._catch_document_error(document, "write"):
                prepared_writes[document.data_source] = prepare_write(document)
        failpoints.hit("before-record")
        self._save_records({name: write.pending_record for name, write in prepared_writes.items()})
        failpoints.hit("after-record")
        confirmed_records: dict[str, Record] = {}
        for document in self.active_documents.copy():
            prepared_write = prepared_writes[document.data_source]
            if document.decision.file_action is not FileAction.NONE:
                with self._catch_document_error(document, "write"), self.context.deadline.time_step("write"):
                    failpoints.hit("before-write")
                    self._write_file(document, prepared_write.content)
                    failpoints.hit("after-write")
                    self.written_sources.append(document.data_source)
                    confirmed_records[document.data_source] = prepared_write.confirmed_record
        self._save_records(confirmed_records)
        failpoints.hit("after-confirm")

    def _save_values_before_edits(self) -> None:
        """Record the values that the upload of an edit replaces, in case the run is killed after it (U36)."""
        self._save_records(
            {
                document.data_source: replace(record, values_before_edits=values)
                for document in self.work.documents
                if (record := document.record) is not None
                and record == self.work.records.get(document.data_source)
                and (values := document.decision.node_values.values_before_edits)
            }
        )

    def _save_records(self, records: Mapping[str, Record]) -> None:
        """Store records durably. Call this before making the changes that they describe. Raises ``StateError``."""
        changed = {
            name: record for name, record in records.items() if record != self._stored_records.get(name, EMPTY_RECORD)
        }
        self.context.records.save(self.node_id, changed)
        self._stored_records |= changed

    def store_hierarchy(self) -> None:
        """Store the node's hierarchy for lookups (U24)."""
        if self.work.remote is not None and self.active_documents:
            try:
                self.work.remote.store_hierarchy(self.work.hierarchy)
            except ConfigDBSyncError as error:
                self._fail_documents(error, [])

    def _write_file(self, document: DocumentWork, content: bytes | None) -> None:
        """Write ``content`` to the document's file on the node, or remove the file, as its decision requires."""
        if document.decision.file_action is FileAction.REMOVE:
            if document.file is not None:
                self.context.nodes.remove(self.node_id, document.file)
                log_step(self.node_id, document.path, "removed")
        elif content is not None:
            self.context.nodes.write(self.node_id, document.path, content, document.file)
            log_step(self.node_id, document.path, "written")
            self.transferred_bytes += len(content)

    def _fail_documents(self, error: ConfigDBSyncError, documents: Sequence[DocumentWork] | None = None) -> None:
        """Report an error and skip the remaining steps of ``documents``, by default of all active documents.

        Raises the error if it must stop the whole run; see ``CircuitBreaker``.
        """
        self.context.breaker.record_failure(error)
        failed_documents = self.active_documents if documents is None else documents
        for document in failed_documents:
            log_failure(self.node_id, document.path, error)
        self.problems.append(error.with_context(node=self.node_id))
        self.active_documents = [document for document in self.active_documents if document not in failed_documents]

    @contextmanager
    def _catch_document_error(self, document: DocumentWork, phase: str) -> Iterator[None]:
        """Enclose one step of one document. If it fails, report the error and skip the document's remaining steps."""
        try:
            yield
        except ConfigDBSyncError as error:
            self.context.breaker.record_failure(error)
            file = document.path if isinstance(error, NodeFileError) or phase == "write" else None
            problem = error.with_context(node=self.node_id, file=file, data_source=document.data_source, phase=phase)
            log_failure(self.node_id, document.path, error)
            self.problems.append(problem)
            self.active_documents.remove(document)
        else:
            self.context.breaker.record_success()

    def build_report(self) -> NodeReport:
        """Return the node's report."""
        return NodeReport(
            plan=self.work.plan,
            uploaded_sources=tuple(self.uploaded_sources),
            written_sources=tuple(self.written_sources),
            problems=(*self.work.plan.problems, *self.problems),
            fingerprint=self._build_fingerprint(),
            transferred_bytes=self.transferred_bytes,
            observation=self.observation,
            pending_keys=self.pending_keys,
            has_kept_changes=self._has_kept_changes(),
        )

    def _has_kept_changes(self) -> bool:
        return any(work.decision.node_values.kept_values is not None for work in self.work.documents)

    def _build_fingerprint(self) -> NodeFingerprint | None:
        """Return the fingerprint of a node that is in sync and whose files and ledger were not changed, else None."""
        plan, remote = self.work.plan, self.work.remote
        if self.work.files_digest is None or remote is None or plan.inventory_node is None or self.is_ledger_changed:
            return None
        has_problems = plan.problems or self.problems or plan.unsafe_changes
        if has_problems or self._has_kept_changes() or self.written_sources:
            return None
        state = remote.compute_fingerprint_state(self.work.files_digest, self.etags)
        if state is None:
            return None
        observed_keys = self.observation.keys if self.observation else ()
        return NodeFingerprint(
            state=state,
            node=plan.inventory_node,
            rules_digest=self.context.rules.compute_digest(plan.inventory_node, self.work.rule_set),
            unchanged_sources=plan.examined_sources,
            undeclared_files=plan.undeclared_files,
            notes=plan.notes,
            required_sources=self.work.data_sources,
            warnings=plan.warnings,
            keys_digest=hash_key_digests({entry.key: entry.digest for entry in observed_keys}),
        )


def _may_undo_override(document: DocumentWork) -> bool:
    """Return whether the run changes a file that earlier runs wrote overrides to, other than by repeating them."""
    record, decision = document.record, document.decision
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
    """Raise ``UnexpectedResponseError`` if a document's effective data differs from the prediction.

    The data is fetched only if ``etags`` are missing or do not match.
    """
    if etags is not None and etags.effective == decision.effective_digest:
        return
    effective = client.get_effective(address.env, address.levels, address.definition)
    if client.hash_document(effective) != decision.effective_digest:
        raise UnexpectedResponseError(
            "ConfigDB's effective data does not match its values and overrides:"
            f" {_format_differing_keys(decision.effective, effective)}",
            hint="the file was not written; if someone just changed an override, run the sync again",
        )


def _format_differing_keys(expected: Document, actual: Document) -> str:
    differing_keys = [key for key in {**expected, **actual} if key not in expected or key not in actual]
    differing_keys += [key for key in expected if key in actual and dumps(expected[key]) != dumps(actual[key])]
    examples = ", ".join(map(repr, differing_keys[:_MAX_LISTED_KEYS]))
    return f"{len(differing_keys)} keys differ ({examples}{', ...' if len(differing_keys) > _MAX_LISTED_KEYS else ''})"
