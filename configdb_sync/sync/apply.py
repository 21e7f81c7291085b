"""Apply one node's plan: upload values, store overrides, verify, and write the files and their records.

A file is written only if ConfigDB's effective data matches the prediction in the plan (U10, U20).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial

from configdb_sync.common import failpoints
from configdb_sync.common.jsonvalues import Document, Json, dumps, hash_document, is_json_equal
from configdb_sync.common.names import LevelPath
from configdb_sync.configdb import changes
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import OVERRIDES, VALUES, DocumentAddress, DocumentEdit, Etags
from configdb_sync.errors import AmbiguousError, ConfigDBSyncError, NodeFileError, UnexpectedResponseError
from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.derived_values import GLOBALS
from configdb_sync.overrides.ledger import Ledger
from configdb_sync.overrides.node_data import Documents
from configdb_sync.overrides.rendering import Rendering
from configdb_sync.overrides.states import digest_overridden_keys
from configdb_sync.store.records import Record
from configdb_sync.sync.decision import Decision, FileAction
from configdb_sync.sync.digest_records import RecordWriter
from configdb_sync.sync.directory_documents import OverrideMove
from configdb_sync.sync.fingerprint import NodeFingerprint
from configdb_sync.sync.node_work import DocumentWork, NodeWork, PreparedWrite, RunContext, encode_upload, prepare_write
from configdb_sync.sync.observations import NodeObservation, hash_key_digests, observe_keys
from configdb_sync.sync.remote_environment import RemoteEnvironment
from configdb_sync.sync.report import NodeReport
from configdb_sync.sync.run_options import Stage

_MAX_COMMENT_CHARS = 1000
_MAX_LISTED_KEYS = 3


def apply_node(context: RunContext, work: NodeWork) -> NodeReport:
    """Apply as much of a node's work as possible, and report what failed.

    Errors that stop the whole run are raised; see ``CircuitBreaker``.
    """
    applier = _NodeApplier(context, work)
    applier.upload()
    applier.store_overrides()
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
    applied_moves: list[OverrideMove] = field(default_factory=list)
    transferred_bytes: int = 0
    is_ledger_changed: bool = False
    etags: Mapping[int, Etags] | None = None
    observation: NodeObservation | None = None

    def __post_init__(self) -> None:
        work = self.work
        self._record_writer = RecordWriter(
            self.context.records,
            self.node_id,
            work.records,
            work.remote,
            is_published=work.is_published,
            outdated_sources=work.outdated_sources,
            hierarchy=work.hierarchy,
        )

    @property
    def node_id(self) -> str:
        """The node's ID."""
        return self.work.plan.node

    @property
    def _levels(self) -> LevelPath:
        return () if self.work.remote is None else self.work.remote.levels

    def upload(self) -> None:
        """Create missing data sources, move overrides, and upload the values that changed."""
        self.active_documents = list(self.work.documents)
        if not self.active_documents:
            return
        moves = self.work.moves
        if moves or any(document.change for document in self.active_documents) or not self.context.remote.exists:
            try:
                self.context.remote.create_missing(self.work.data_sources)
                failpoints.hit("environment-created")
                if self.work.remote is not None:
                    self.work.remote.confirm()
            except ConfigDBSyncError as error:
                self._fail_documents(error)
                return
        try:
            self.context.source.store_baseline_records(self.work, self._record_writer)
            self._record_stale_values()
        except ConfigDBSyncError as error:
            self._fail_documents(error)
            return
        for move in moves:
            self._move_override(move)
        for document in self.active_documents.copy():
            if document.change and document.change.uploads_values:
                with self._catch_document_error(document, "upload"), self.context.deadline.time_step("upload"):
                    self._upload_document(document)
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
        documents = self.work.documents
        before = {work.data_source: work.document.values if work.document else {} for work in documents}
        after = before | {
            work.data_source: work.decision.target for work in documents if work.data_source in self.written_sources
        }
        self.observation = self._observe_node(rendering, before, after)
        synced_digests = digest_overridden_keys(rendering, {**rendering.data.values, **after})
        try:
            self._update_ledger(partial(replace, synced=synced_digests))
        except ConfigDBSyncError as error:
            self._fail_documents(error, [])

    def _observe_node(self, rendering: Rendering, before: Documents, after: Documents) -> NodeObservation:
        """Return what the tracker needs to know about the node's files (U34)."""
        failed_sources = {problem.data_source for problem in self.work.plan.problems} - before.keys()
        unknown_keys = {
            key for source, record in self.work.records.items() if source in failed_sources for key in record.overridden
        }
        unknown_keys.update(key for source in failed_sources for key in rendering.overrides.get(source or "", ()))
        unknown_keys.update(raw.address.key for raw in rendering.data.raw if raw.address.data_source in failed_sources)
        keys = observe_keys(rendering, before, after, self.context.get_tracked_keys(self.node_id), unknown_keys)
        # Before its first deployment, a node has no globals.yaml.
        is_new = self.context.options.stage is Stage.PRE and GLOBALS not in {*before, *failed_sources}
        return NodeObservation(self.node_id, keys, is_new)

    def _record_stale_values(self) -> None:
        """Store in the ledger the values that overrides hold back, or that were copied to ``globals``.

        Call this before the upload, which replaces the stored values that they were detected from.
        """
        if self.work.rendering is not None:
            ledger = self.work.rendering.data.ledger
            self._update_ledger(partial(replace, held_back=ledger.held_back, copied=ledger.copied))

    def _update_ledger(self, update: Callable[[Ledger], Ledger]) -> None:
        remote_node, remote_environment = self.work.remote, self.context.remote
        if (
            remote_node is not None
            and remote_environment.records_id is not None
            and update(remote_node.ledger) != remote_node.ledger
        ):
            remote_environment.overrides.update_ledger(self._levels, update)
            self.is_ledger_changed = True

    def _move_override(self, move: OverrideMove) -> None:
        """Move an override. If that fails, the document that it belongs to is skipped."""
        try:
            with self.context.deadline.time_step("move"):
                move_override(self.context.client, self.context.remote, self.context.options.environment, move)
        except ConfigDBSyncError as error:
            self.context.breaker.record_failure(error)
            self.problems.append(error.with_context(node=self.node_id, data_source=move.data_source, phase="move"))
            self.active_documents = [
                document for document in self.active_documents if document.data_source != move.data_source
            ]
        else:
            self.context.breaker.record_success()
            self.applied_moves.append(move)

    def _upload_document(self, document: DocumentWork) -> None:
        self.context.remote.check_created(document.data_source)
        failpoints.hit("before-upload")
        client, address = self.context.client, self._get_address(document)
        content = encode_upload(document)
        client.put_values(address.env, address.levels, address.definition, content)
        self.transferred_bytes += len(content)
        failpoints.hit("after-upload")
        if client.has_observer and self.work.remote is not None:
            previous_values = self.work.remote.get_raw_values(document.data_source)
            client.notify_observer(
                DocumentEdit(address, VALUES, previous_values, dict(document.decision.node_values.values))
            )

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
                    check_effective_data(
                        self.context.client, address, document.decision, document_etags, document.directory_keys
                    )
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
        self._record_writer.save({name: write.pending_record for name, write in prepared_writes.items()})
        try:
            self._record_writer.publish()
        except ConfigDBSyncError as error:
            documents_to_write = [
                document for document in self.active_documents if document.decision.file_action is not FileAction.NONE
            ]
            self._fail_documents(error, documents_to_write)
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
        self._record_writer.save(confirmed_records)
        failpoints.hit("after-confirm")
        if confirmed_records:
            try:
                self._record_writer.publish()
            except ConfigDBSyncError as error:
                self._fail_documents(error, [])

    def _write_file(self, document: DocumentWork, content: bytes | None) -> None:
        """Write ``content`` to the document's file on the node, or remove the file, as its decision requires."""
        if document.decision.file_action is FileAction.REMOVE:
            if document.file is not None:
                self.context.nodes.remove(self.node_id, document.file)
        elif content is not None:
            self.context.nodes.write(self.node_id, document.path, content, document.file)
            self.transferred_bytes += len(content)

    def _fail_documents(self, error: ConfigDBSyncError, documents: Sequence[DocumentWork] | None = None) -> None:
        """Report an error and skip the remaining steps of ``documents``, by default of all active documents.

        Raises the error if it must stop the whole run; see ``CircuitBreaker``.
        """
        self.context.breaker.record_failure(error)
        failed_documents = self.active_documents if documents is None else documents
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
            applied_moves=tuple(self.applied_moves),
            observation=self.observation,
        )

    def _build_fingerprint(self) -> NodeFingerprint | None:
        """Return the fingerprint of a node that is in sync and whose files and ledger were not changed, else None."""
        plan, remote = self.work.plan, self.work.remote
        if self.work.files_digest is None or remote is None or plan.inventory_node is None or self.is_ledger_changed:
            return None
        has_problems = plan.problems or self.problems or plan.unsafe_changes
        if has_problems or plan.moves or plan.stranded_overrides or self.written_sources:
            return None
        state = remote.compute_fingerprint_state(self.work.files_digest, self.etags)
        if state is None:
            return None
        observed_keys = self.observation.keys if self.observation else ()
        return NodeFingerprint(
            state=state,
            node=plan.inventory_node,
            rules_digest=self.context.rules.compute_digest(plan.inventory_node, self.work.rule_set),
            unchanged_sources=(*plan.unchanged_sources, *(change.data_source for change in plan.changes)),
            undeclared_files=plan.undeclared_files,
            notes=plan.notes,
            required_sources=self.work.data_sources,
            warnings=plan.warnings,
            keys_digest=hash_key_digests({entry.key: entry.digest for entry in observed_keys}),
        )


def _may_undo_override(document: DocumentWork) -> bool:
    """Return whether the run changes a file that earlier runs wrote overrides to."""
    is_overridden = document.record is not None and not document.record.is_plain
    return is_overridden and document.decision.file_action is not FileAction.NONE


def check_effective_data(
    client: ConfigDBClient,
    address: DocumentAddress,
    decision: Decision,
    etags: Etags | None,
    ignored_keys: Collection[str] = (),
) -> None:
    """Raise ``UnexpectedResponseError`` if a document's effective data differs from the prediction.

    The data is fetched only if ``etags`` are missing or do not match. ``ignored_keys`` are not compared.
    """
    if etags is not None and etags.effective == decision.effective_digest:
        return
    effective = client.get_effective(address.env, address.levels, address.definition)
    expected_digest = hash_document(_omit_keys(decision.effective, ignored_keys))
    if hash_document(_omit_keys(effective, ignored_keys)) != expected_digest:
        raise UnexpectedResponseError(
            "ConfigDB's effective data does not match its values and overrides:"
            f" {_format_differing_keys(decision.effective, effective)}",
            hint="the file was not written; if someone just changed an override, run the sync again",
        )


def _omit_keys(document: Document, keys: Collection[str]) -> dict[str, Json]:
    return {key: value for key, value in document.items() if key not in keys}


def _format_differing_keys(expected: Document, actual: Document) -> str:
    differing_keys = [key for key in {**expected, **actual} if key not in expected or key not in actual]
    differing_keys += [key for key in expected if key in actual and dumps(expected[key]) != dumps(actual[key])]
    examples = ", ".join(map(repr, differing_keys[:_MAX_LISTED_KEYS]))
    return f"{len(differing_keys)} keys differ ({examples}{', ...' if len(differing_keys) > _MAX_LISTED_KEYS else ''})"


def move_override(client: ConfigDBClient, remote: RemoteEnvironment, environment_id: int, move: OverrideMove) -> None:
    """Move an override from a directory document to its file's data source. Does nothing if it was already moved.

    The old override is removed only after the new one has been written and read back. If the run is killed, at least
    one of them exists and the next run continues.

    Raises ``AmbiguousError`` if someone has set a conflicting override meanwhile, and ``ConfigDBError``. In both cases
    the old override remains.
    """
    remote.check_created(move.data_source)
    with remote.move_lock:
        source_address = _get_move_address(remote, environment_id, move.directory, move.source, move)
        target_address = _get_move_address(remote, environment_id, move.data_source, move.target, move)
        source_overrides = changes.read_document(client, source_address, OVERRIDES)
        if not _is_move_pending(source_overrides, move):
            return
        reason = _build_move_comment(client, source_address, move)
        if source_address == target_address:
            changes.update_document(
                client,
                source_address,
                lambda overrides: _add_override(_remove_override(overrides, move), move),
                kind=OVERRIDES,
                reason=reason,
            )
            failpoints.hit("override-replaced")
            return
        changes.update_document(
            client, target_address, lambda overrides: _add_override(overrides, move), kind=OVERRIDES, reason=reason
        )
        failpoints.hit("override-copied")
        target_overrides = changes.read_document(client, target_address, OVERRIDES)
        if any(
            key not in target_overrides or not is_json_equal(target_overrides[key], value)
            for key, value in move.content.items()
        ):
            raise UnexpectedResponseError(
                f"the copy of the override {_format_source_key(move)} could not be read back; the original was kept",
                hint="run the sync again",
            )
        failpoints.hit("override-confirmed")
        removal_reason = f"moved to {move.data_source}"
        changes.update_document(
            client,
            source_address,
            lambda overrides: _remove_override(overrides, move),
            kind=OVERRIDES,
            reason=removal_reason,
        )
        failpoints.hit("override-moved")


def _get_move_address(
    remote: RemoteEnvironment, environment_id: int, data_source: str, level: LevelPath, move: OverrideMove
) -> DocumentAddress:
    definition_id = remote.get_definition_id(data_source)
    if definition_id is None:
        raise UnexpectedResponseError(
            f"ConfigDB has no data source {data_source!r}, so the override {_format_source_key(move)} was not moved",
            hint="run the sync again",
        )
    return DocumentAddress(environment_id, level, data_source, definition_id, innermost=remote.is_innermost(level))


def _is_move_pending(overrides: dict[str, Json], move: OverrideMove) -> bool:
    """Return whether a directory document's overrides still have exactly the content that ``move`` is to move."""
    return move.stem in overrides and is_json_equal(overrides[move.stem], dict(move.content))


def _add_override(overrides: dict[str, Json], move: OverrideMove) -> dict[str, Json]:
    """Return ``overrides`` with the move's content added. Raises ``AmbiguousError`` if a key conflicts."""
    conflicting_keys = [
        key for key, value in move.content.items() if key in overrides and not is_json_equal(overrides[key], value)
    ]
    if conflicting_keys:
        raise AmbiguousError(
            f"the override {_format_source_key(move)} conflicts with overrides that someone just set for these keys:"
            f" {', '.join(conflicting_keys)}",
            hint="remove one of the two with `configdb-sync config rm-override --node NODE -r NAME --key KEY`",
        )
    return {**overrides, **move.content}


def _remove_override(overrides: dict[str, Json], move: OverrideMove) -> dict[str, Json]:
    """Return ``overrides`` without the moved one. If someone has changed it meanwhile, it is left for the next run."""
    return _omit_keys(overrides, {move.stem}) if _is_move_pending(overrides, move) else overrides


def _format_source_key(move: OverrideMove) -> str:
    return format_key((move.directory, move.stem))


def _build_move_comment(client: ConfigDBClient, source_address: DocumentAddress, move: OverrideMove) -> str:
    """Return the history comment for a move: the override's origin and, if the server knows it, its author."""
    comment = f"moved from {_format_source_key(move)}"
    if move.source != move.target:
        comment += f" at {move.source_path}"
    if not client.keeps_versions:
        return comment
    versions = client.list_versions(source_address.env, source_address.levels, source_address.definition, OVERRIDES)
    last_version = versions[0] if versions else None
    if last_version is not None and last_version.author:
        comment += f", set by {last_version.author} on {last_version.time}"
    if last_version is not None and last_version.comment:
        comment += f": {last_version.comment}"
    return comment[:_MAX_COMMENT_CHARS]
