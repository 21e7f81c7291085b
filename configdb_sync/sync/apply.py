"""Carries out what was decided for one node: upload, store overrides, verify, record, write, confirm.

A file is written only if ConfigDB's effective data is what the decision predicted (U10, U20).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial

from configdb_sync.common import failpoints
from configdb_sync.common.jsonvalues import EMPTY_DIGEST, Document, Json, dumps, hash_document, is_json_equal
from configdb_sync.common.names import LevelPath
from configdb_sync.configdb import changes
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import OVERRIDES, VALUES, DocumentAddress, DocumentEdit, Etags
from configdb_sync.errors import AmbiguousError, ConfigDBSyncError, NodeFileError, UnexpectedResponseError
from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.ledger import Ledger
from configdb_sync.overrides.states import digest_files
from configdb_sync.store.records import Record
from configdb_sync.sync.decision import Decision, FileAction
from configdb_sync.sync.digest_records import RecordWriter
from configdb_sync.sync.directory_documents import OverrideMove
from configdb_sync.sync.fingerprint import NodeFingerprint
from configdb_sync.sync.node_work import DocumentWork, NodeWork, PreparedWrite, RunContext, encode_upload, prepare_write
from configdb_sync.sync.remote_environment import RemoteEnvironment
from configdb_sync.sync.report import NodeReport

_MAX_COMMENT_CHARS = 1000
"""Characters of a comment in the history."""


def apply_node(context: RunContext, work: NodeWork) -> NodeReport:
    """Do all of a node's work that can be done; what failed is in the report.

    Raises what concerns the whole run (``CircuitBreaker``).
    """
    task = _NodeApplier(context, work)
    task.upload()
    task.store_overrides()
    task.verify()
    if context.source is None:
        task.write_files()
        task.record_synced()
    failpoints.hit("node-done")
    return task.build_report()


@dataclass
class _NodeApplier:
    """One node's way through the steps; a document that fails in one takes no part in the next."""

    context: RunContext
    work: NodeWork
    active: list[DocumentWork] = field(default_factory=list)
    uploaded: list[str] = field(default_factory=list)
    written: list[str] = field(default_factory=list)
    problems: list[ConfigDBSyncError] = field(default_factory=list)
    moved: list[OverrideMove] = field(default_factory=list)
    transferred_bytes: int = 0
    ledger_changed: bool = False
    etags: Mapping[int, Etags] | None = None

    def __post_init__(self) -> None:
        work = self.work
        names = {document.data_source for document in work.documents}
        records = self.context.records
        self._record_writer = RecordWriter(
            records, self.node_id, work.records, work.remote, names, outdated=work.outdated, hierarchy=work.hierarchy
        )

    @property
    def node_id(self) -> str:
        """The node's identity."""
        return self.work.plan.node

    @property
    def _levels(self) -> LevelPath:
        return () if self.work.remote is None else self.work.remote.levels

    def upload(self) -> None:
        """Send values that differ from the stored ones."""
        self.active = list(self.work.documents)
        if not self.active:
            return
        moves = self.work.moves
        if moves or any(document.change for document in self.active) or not self.context.remote.exists:
            try:
                self.context.remote.create_missing(self.work.data_sources)
                failpoints.hit("environment-created")
            except ConfigDBSyncError as error:
                self._fail_documents(error)
                return
        try:
            self._store_baseline_records()
            self._record_stale_values()
        except ConfigDBSyncError as error:
            self._fail_documents(error)
            return
        for move in moves:
            self._move_override(move)
        for document in self.active.copy():
            if document.change and document.change.uploads_values:
                with self._guard_step(document, "upload"), self.context.deadline.time_step("upload"):
                    self._upload_document(document)
                    self.uploaded.append(document.data_source)

    def store_overrides(self) -> None:
        """Store the rendered overrides that changed (U32)."""
        rendering = self.work.rendering
        if rendering is None or not self.active:
            return
        sources = [document.data_source for document in self.active]
        try:
            with self.context.deadline.time_step("render"):
                storage, revision = self.context.remote.overrides, self.work.rule_set.revision
                if storage.write_rendering(rendering, revision, sources):
                    self.ledger_changed = True
                    self.context.rules.catch_up(storage, rendering, revision, sources)
        except ConfigDBSyncError as error:
            affected = [document for document in self.active if rendering.is_changed(document.data_source)]
            self._fail_documents(error.with_context(phase="render"), affected)

    def record_synced(self) -> None:
        """Record what the files now hold for the overridden keys."""
        rendering = self.work.rendering
        if rendering is None:
            return
        files = dict(rendering.data.values)
        for document in self.work.documents:
            as_read = document.document.values if document.document else {}
            files[document.data_source] = document.decision.target if document.data_source in self.written else as_read
        try:
            self._update_ledger(partial(replace, synced=digest_files(rendering, files)))
        except ConfigDBSyncError as error:
            self._fail_documents(error, [])

    def _record_stale_values(self) -> None:
        # They are found by comparing with the stored values, so they must be recorded before the upload.
        if self.work.rendering is not None:
            ledger = self.work.rendering.data.ledger
            self._update_ledger(partial(replace, held_back=ledger.held_back, copied=ledger.copied))

    def _update_ledger(self, update: Callable[[Ledger], Ledger]) -> None:
        stored, remote = self.work.remote, self.context.remote
        if stored is not None and remote.records_id is not None and update(stored.ledger) != stored.ledger:
            remote.overrides.update_ledger(self._levels, update)
            self.ledger_changed = True

    def _move_override(self, move: OverrideMove) -> None:
        """Move an override; where that fails nothing is done with the file that it is for."""
        try:
            with self.context.deadline.time_step("move"):
                move_override(self.context.client, self.context.remote, self.context.options.environment, move)
        except ConfigDBSyncError as error:
            self.context.breaker.record_failure(error)
            self.problems.append(error.with_context(node=self.node_id, data_source=move.data_source, phase="move"))
            self.active = [document for document in self.active if document.data_source != move.data_source]
        else:
            self.context.breaker.record_success()
            self.moved.append(move)

    def _store_baseline_records(self) -> None:
        """Say of a node's first upload, before it, that nothing in its files is ours, or what is.

        Values without any record would make the next run wonder whether records were lost (U18).
        """
        if self.context.source is not None:
            self.context.source.begin_records(self.work)
        elif self.work.is_new and any(document.change for document in self.active):
            begun = {
                document.data_source: document.record
                or Record(values_digest=EMPTY_DIGEST, file_digests=(document.file.sha256,))
                for document in self.active
                if document.file is not None
            }
            self._record_writer.save(begun)
            self._record_writer.publish()

    def _upload_document(self, document: DocumentWork) -> None:
        refusal = self.context.remote.get_creation_error(document.data_source)
        if refusal is not None:
            raise refusal
        failpoints.hit("before-upload")
        client, place = self.context.client, self._get_address(document)
        content = encode_upload(document)
        client.put_values(place.env, place.levels, place.definition, content)
        self.transferred_bytes += len(content)
        failpoints.hit("after-upload")
        if client.has_observer and self.work.remote is not None:
            before = self.work.remote.get_raw_values(document.data_source)
            client.notify_observer(DocumentEdit(place, VALUES, before, dict(document.decision.node_values.values)))

    def _get_address(self, document: DocumentWork) -> DocumentAddress:
        definition = self.context.remote.get_definition_id(document.data_source)
        if definition is None:
            raise UnexpectedResponseError("ConfigDB has no such data source, though it was made")
        return DocumentAddress(
            self.context.options.environment, self._levels, document.data_source, definition, innermost=True
        )

    def verify(self) -> None:
        """Compare ConfigDB's effective data with the prediction, for every document that changes (U10, U20)."""
        changed = [document for document in self.active if document.change]
        etags = None
        if changed:
            try:
                etags = self.etags = self.context.client.get_etags(self.context.options.environment, self._levels)
            except ConfigDBSyncError as error:
                self._fail_documents(error, changed)
                return
        for document in changed:
            with self._guard_step(document, "verify"):
                place = self._get_address(document)
                known = None if etags is None else etags.get(place.definition)
                try:
                    check_effective(self.context.client, place, document.decision, known, document.directory_keys)
                except UnexpectedResponseError:
                    self.context.remote.note_concurrent_writer()
                    raise

    def write_files(self) -> None:
        """Write the files: the records first, then the files, then the records that say it's done."""
        prepared: dict[str, PreparedWrite] = {}
        for document in self.active.copy():
            with self._guard_step(document, "write"):
                prepared[document.data_source] = prepare_write(document)
        failpoints.hit("before-record")
        self._record_writer.save({name: found.pending_record for name, found in prepared.items()})
        try:
            self._record_writer.publish()
        except ConfigDBSyncError as error:
            self._fail_documents(error, [one for one in self.active if one.decision.write is not FileAction.NONE])
        failpoints.hit("after-record")
        done: dict[str, Record] = {}
        for document in self.active.copy():
            found = prepared[document.data_source]
            if document.decision.write is not FileAction.NONE:
                with self._guard_step(document, "write"), self.context.deadline.time_step("write"):
                    failpoints.hit("before-write")
                    self._write_file(document, found.content)
                    failpoints.hit("after-write")
                    self.written.append(document.data_source)
                    done[document.data_source] = found.confirmed_record
        self._record_writer.save(done)
        failpoints.hit("after-confirm")
        if done:
            try:
                self._record_writer.publish()
            except ConfigDBSyncError as error:
                self._fail_documents(error, [])

    def _write_file(self, document: DocumentWork, content: bytes | None) -> None:
        if document.decision.write is FileAction.REMOVE:
            if document.file is not None:
                self.context.nodes.remove(self.node_id, document.file)
        elif content is not None:
            self.context.nodes.write(self.node_id, document.path, content, document.file)
            self.transferred_bytes += len(content)

    def _fail_documents(self, error: ConfigDBSyncError, documents: Sequence[DocumentWork] | None = None) -> None:
        self.context.breaker.record_failure(error)
        failed = self.active if documents is None else documents
        self.problems.append(error.with_context(node=self.node_id))
        self.active = [document for document in self.active if document not in failed]

    @contextmanager
    def _guard_step(self, document: DocumentWork, phase: str) -> Iterator[None]:
        """Do one step of one document; a document that fails takes no part in the steps that follow."""
        try:
            yield
        except ConfigDBSyncError as error:
            self.context.breaker.record_failure(error)
            file = document.path if isinstance(error, NodeFileError) or phase == "write" else None
            located = error.with_context(node=self.node_id, file=file, data_source=document.data_source, phase=phase)
            self.problems.append(located)
            self.active.remove(document)
        else:
            self.context.breaker.record_success()

    def build_report(self) -> NodeReport:
        """Return what was done."""
        return NodeReport(
            plan=self.work.plan,
            uploaded_sources=tuple(self.uploaded),
            written_sources=tuple(self.written),
            problems=(*self.work.plan.problems, *self.problems),
            fingerprint=self._build_fingerprint(),
            transferred_bytes=self.transferred_bytes,
            applied_moves=tuple(self.moved),
        )

    def _build_fingerprint(self) -> NodeFingerprint | None:
        """Return the fingerprint of a node in sync: nothing was to be done, or all of it is done and verified."""
        plan, stored = self.work.plan, self.work.remote
        if self.work.files_digest is None or stored is None or plan.inventory_node is None or self.ledger_changed:
            return None
        if (
            plan.problems
            or self.problems
            or plan.unsafe_changes
            or plan.moves
            or plan.stranded_overrides
            or self.written
        ):
            return None
        state = stored.compute_state(self.work.files_digest, self.etags)
        names = (*plan.unchanged_sources, *(change.data_source for change in plan.changes))
        if state is None:
            return None
        rules_digest = self.context.rules.compute_digest(plan.inventory_node, self.work.rule_set)
        return NodeFingerprint(
            state,
            plan.inventory_node,
            rules_digest,
            names,
            plan.undeclared_files,
            plan.notes,
            self.work.data_sources,
            plan.warnings,
        )


def check_effective(
    client: ConfigDBClient,
    address: DocumentAddress,
    decision: Decision,
    etags: Etags | None,
    ignored_keys: Collection[str] = (),
) -> None:
    """Raise ``UnexpectedAnswerError`` if a document's effective data isn't what the decision predicted.

    ``known`` are the document's digests where the server gives them; if they differ, the whole document is fetched.
    ``aside`` are keys that the decision leaves out.
    """
    if etags is not None and etags.effective == decision.effective_digest:
        return
    found = client.get_effective(address.env, address.levels, address.definition)
    if hash_document(_omit_keys(found, ignored_keys)) != hash_document(_omit_keys(decision.effective, ignored_keys)):
        raise UnexpectedResponseError(
            "ConfigDB's effective data is not what its values and overrides give:"
            f" {_describe_difference(decision.effective, found)}",
            hint="if someone changed an override just now, run again; the file was left alone",
        )


def _omit_keys(document: Document, aside: Collection[str]) -> dict[str, Json]:
    return {key: value for key, value in document.items() if key not in aside}


def _describe_difference(predicted: Document, found: Document) -> str:
    names = [key for key in {**predicted, **found} if key not in predicted or key not in found]
    names += [key for key in predicted if key in found and dumps(predicted[key]) != dumps(found[key])]
    shown = ", ".join(map(repr, names[:3]))
    return f"{len(names)} keys differ ({shown}{', ...' if len(names) > 3 else ''})"


def move_override(client: ConfigDBClient, remote: RemoteEnvironment, environment: int, move: OverrideMove) -> None:
    """Move an override to the data source of the single file; a move that is done already changes nothing.

    The new override is written and read back, and only then the old one is removed. Killed at any point, the override
    is in at least one of the two places, and the next run goes on.

    Raises ``AmbiguousError`` if someone overrode the same key of the file differently meanwhile, ``ConfigDBError`` as
    the client and where the server can't hold the file's data source; then the old override is still there.
    """
    refusal = remote.get_creation_error(move.data_source)
    if refusal is not None:
        raise refusal
    with remote.move_lock:
        source = _get_move_address(remote, environment, move.directory, move.source, move)
        target = _get_move_address(remote, environment, move.data_source, move.target, move)
        there = changes.read(client, source, OVERRIDES)
        if not _has_override(there, move):
            return
        reason = _build_move_comment(client, source, move)
        if source == target:
            changes.rewrite(
                client,
                source,
                lambda found: _add_override(_remove_override(found, move), move),
                kind=OVERRIDES,
                reason=reason,
            )
            failpoints.hit("override-replaced")
            return
        changes.rewrite(client, target, lambda found: _add_override(found, move), kind=OVERRIDES, reason=reason)
        failpoints.hit("override-copied")
        written = changes.read(client, target, OVERRIDES)
        if any(key not in written or not is_json_equal(written[key], value) for key, value in move.content.items()):
            raise UnexpectedResponseError(
                f"the override moved from {_format_origin(move)} isn't there after it was written; the old one was left",
                hint="run again",
            )
        failpoints.hit("override-confirmed")
        gone = f"moved to {move.data_source}"
        changes.rewrite(client, source, lambda found: _remove_override(found, move), kind=OVERRIDES, reason=gone)
        failpoints.hit("override-moved")


def _get_move_address(
    remote: RemoteEnvironment, environment: int, data_source: str, level: LevelPath, move: OverrideMove
) -> DocumentAddress:
    definition = remote.get_definition_id(data_source)
    if definition is None:
        raise UnexpectedResponseError(
            f"ConfigDB has no data source {data_source}: the override stays in {_format_origin(move)}",
            hint="run again",
        )
    return DocumentAddress(environment, level, data_source, definition, innermost=remote.is_innermost(level))


def _has_override(found: dict[str, Json], move: OverrideMove) -> bool:
    return move.stem in found and is_json_equal(found[move.stem], dict(move.content))


def _add_override(found: dict[str, Json], move: OverrideMove) -> dict[str, Json]:
    other = [key for key, value in move.content.items() if key in found and not is_json_equal(found[key], value)]
    if other:
        raise AmbiguousError(
            f"{', '.join(other)}: someone has just overridden it, not as {_format_origin(move)}, which stays",
            hint="remove one of the two overrides with `configdb-sync config rm-override`",
        )
    return {**found, **move.content}


def _remove_override(found: dict[str, Json], move: OverrideMove) -> dict[str, Json]:
    # What someone changed in between is no longer what was moved: it stays, and the next run looks at it.
    return {key: value for key, value in found.items() if key != move.stem} if _has_override(found, move) else found


def _format_origin(move: OverrideMove) -> str:
    return format_key((move.directory, move.stem))


def _build_move_comment(client: ConfigDBClient, source: DocumentAddress, move: OverrideMove) -> str:
    """Return what the history says: where it was, and who had set it, as far as the server knows."""
    reason = f"moved from {_format_origin(move)}"
    if move.source != move.target:
        reason += f" at {move.source_path}"
    if not client.keeps_versions:
        return reason
    last = next(iter(client.list_versions(source.env, source.levels, source.definition, OVERRIDES)), None)
    if last is not None and last.author:
        reason += f", set by {last.author} on {last.time}"
    if last is not None and last.comment:
        reason += f": {last.comment}"
    return reason[:_MAX_COMMENT_CHARS]
