"""The values that ``planner`` passes to ``apply``, and the preparation of each file's new content and record."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple, Protocol

from configdb_sync.basics.common.jsonvalues import Document, Json, JsonOrAbsent, dumps
from configdb_sync.basics.hiera.documents import HieraDocument
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.marker import Marker, replace_marker
from configdb_sync.basics.hiera.writer import (
    OriginalText,
    Rewrite,
    merge_original_texts,
    render_new_file,
    rewrite_document,
)
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.overrides.rendering import Rendering
from configdb_sync.core.overrides.rules import NO_RULES, RuleSet
from configdb_sync.core.sync.attribute.origin import Evidence
from configdb_sync.core.sync.decide.decision import Decision, FileAction, NodeValues, get_keys_overridden_after_write
from configdb_sync.core.sync.decide.rendered_rules import RunRules
from configdb_sync.core.sync.limits import CircuitBreaker, Deadline
from configdb_sync.core.sync.options import RunOptions
from configdb_sync.core.sync.plan import DocumentChange, NodePlan
from configdb_sync.core.sync.read.configdb_environment import RemoteEnvironment
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.fuel.nailgun.roster import Roster
from configdb_sync.fuel.nodes.node_files import NodeFile, Nodes, NodeSnapshot
from configdb_sync.infrastructure.store.approvals import UnsafeChange
from configdb_sync.infrastructure.store.records import Record, RecordStore


@dataclass(frozen=True)
class SourceDocument:
    """One document as read from the source, before it is compared with ConfigDB.

    Attributes:
        is_new_node: Nothing of the node has been uploaded yet.
        is_deploying: Nailgun is deploying the node, or is not configured.
        unrecorded_keys: The keys that the marker names, and that no stored record has.
        ambiguous_leaves: The marked leaves that neither a reliable record nor an override explains.
    """

    data_source: str
    path: str
    file: NodeFile | None
    document: HieraDocument | None = field(repr=False)
    record: Record | None = field(default=None, repr=False)
    is_new_node: bool = False
    is_deploying: bool = True
    evidence: Evidence = field(default_factory=Evidence, repr=False)
    unrecorded_keys: tuple[KeyPath, ...] = field(default=(), repr=False)
    ambiguous_leaves: tuple[KeyPath, ...] = field(default=(), repr=False)

    @property
    def marker(self) -> Marker:
        """The file's marker, or an empty one."""
        return (self.document and self.document.marker) or Marker()

    @property
    def matches_record(self) -> bool:
        """Whether the file is exactly as the last run left it. A record that was recovered cannot show that."""
        record = self.record
        return record is not None and bool(record.values_digest) and self.file_digest in record.file_digests

    @property
    def is_rewritten(self) -> bool:
        """Whether a program has written the whole file since the last run: it has changed, and has no marker."""
        return not self.matches_record and (self.document is None or self.document.marker is None)

    @property
    def uploaded_digest(self) -> str | None:
        """The digest of the values that the last run uploaded, or None without a record."""
        return None if self.record is None else self.record.values_digest

    @property
    def values_before_edits(self) -> Mapping[KeyPath, JsonOrAbsent]:
        """The earlier value of each leaf whose edit a previous run has uploaded."""
        return {} if self.record is None else self.record.values_before_edits

    @property
    def file_values(self) -> Document:
        """The data in the file, with any overrides. A missing file has none."""
        return {} if self.document is None else self.document.values

    @property
    def file_digest(self) -> str | None:
        """The SHA-256 of the file, or None if it is missing."""
        return None if self.file is None else self.file.sha256


class LoadedDocument(NamedTuple):
    """A document and the node's own values in it."""

    source: SourceDocument
    node_values: NodeValues


@dataclass(frozen=True)
class DocumentWork:
    """One document, the decision on it, and the data needed to apply that decision.

    Attributes:
        inherited_marks: The type marks of blocks that rendering copied from another file.
    """

    data_source: str
    path: str
    file: NodeFile | None
    document: HieraDocument | None = field(repr=False)
    decision: Decision = field(repr=False)
    record: Record | None = field(repr=False)
    change: DocumentChange | None
    inherited_marks: Mapping[str, Json] = field(default_factory=dict, repr=False)


@dataclass(frozen=True)
class NodeWork:
    """One node's plan and the data needed to apply it.

    Attributes:
        data_sources: The data sources that must exist in ConfigDB.
        records: The node's local records before the run.
        outdated_sources: The data sources for which another environment or source has newer records.
        files_digest: The digest of the node's files, if the run may store a fingerprint.
        hierarchy: The node's hierarchy as JSON, or None if it is unknown.
        rendering: The result of applying ``rule_set``, or None if the node has no overrides.
    """

    plan: NodePlan
    remote: RemoteNode | None = None
    documents: tuple[DocumentWork, ...] = ()
    data_sources: tuple[str, ...] = ()
    records: Mapping[str, Record] = field(default_factory=dict, repr=False)
    outdated_sources: frozenset[str] = frozenset()
    files_digest: str | None = None
    hierarchy: Json = None
    rule_set: RuleSet = NO_RULES
    rendering: Rendering | None = None

    @property
    def files(self) -> dict[str, Document]:
        """The data in the node's files before the run, by data source."""
        return {work.data_source: work.document.values if work.document else {} for work in self.documents}

    @property
    def unread_sources(self) -> set[str]:
        """The data sources that could not be planned."""
        return {problem.data_source for problem in self.plan.problems if problem.data_source} - self.files.keys()


class DocumentSource(Protocol):
    """Turns what is read from a node into documents, and declares what a run may do with them."""

    @property
    def supports_writes(self) -> bool:
        """Whether the documents are real files, which receive the effective data and may contain overrides."""

    @property
    def supports_fingerprints(self) -> bool:
        """Whether a node can be skipped if its snapshot and ConfigDB's documents are unchanged."""

    def prepare_snapshot(self, snapshot: NodeSnapshot, context: RunContext, /) -> NodeSnapshot:
        """Return a snapshot that has one file for each document."""

    def parse(self, file: NodeFile, /) -> HieraDocument:
        """Parse a file. Raises ``DocumentError``."""

    def derive_values(
        self, source: SourceDocument, remote: RemoteNode, context: RunContext, /
    ) -> tuple[NodeValues, tuple[str, ...]]:
        """Return the values to upload for a document, and notes for the plan."""


@dataclass(frozen=True)
class RunContext:
    """The state that all nodes of one run share. ``roster`` is None if Nailgun is not configured.

    ``tracked_keys`` is the result of ``KeyTracker.load_digests``, or None if the run does not track keys.
    ``load_nailgun_data`` returns the data that Nailgun would deploy to a node: nothing without Nailgun, and None if
    the request fails.
    """

    client: ConfigDBClient
    nodes: Nodes
    remote: RemoteEnvironment
    records: RecordStore
    options: RunOptions
    deadline: Deadline
    rules: RunRules
    source: DocumentSource
    breaker: CircuitBreaker = field(default_factory=CircuitBreaker)
    approved_changes: frozenset[UnsafeChange] = frozenset()
    roster: Roster | None = None
    tracked_keys: Mapping[str, Mapping[KeyPath, str]] | None = None
    load_nailgun_data: Callable[[str], Sequence[Document] | None] = lambda _: ()

    def get_tracked_keys(self, node_id: str) -> Mapping[KeyPath, str]:
        """Return the digests of the keys that are tracked on a node."""
        return (self.tracked_keys or {}).get(node_id, {})


@dataclass(frozen=True)
class PreparedWrite:
    """A file's new content, and the records to store before and after it is written."""

    pending_record: Record
    confirmed_record: Record
    content: bytes | None = field(repr=False)


def prepare_write(work: DocumentWork) -> PreparedWrite:
    """Render a document's file and records.

    The caller stores the pending record, writes the file, and stores the confirmed record. At every moment in between,
    the stored record describes the file on the node, so a killed run never leaves an override that looks like an edit.

    Raises ``DocumentError`` if Ruby could not read the target data.
    """
    decision, action = work.decision, work.decision.file_action
    rewrite = _render_file(work)
    old_digest: str | None = None
    old_texts: dict[str, OriginalText] = {}
    if work.file is not None:
        old_digest = work.file.sha256
        if work.record is not None:
            old_texts = dict(work.record.original_texts)

    if action is FileAction.NONE:
        content, new_digest, new_texts = None, old_digest, old_texts
    elif rewrite is None:  # The file is removed.
        content, new_digest, new_texts = None, None, {}
    else:
        content = rewrite.raw
        new_digest, new_texts = hashlib.sha256(content).hexdigest(), dict(rewrite.original_texts)

    overridden = get_keys_overridden_after_write(decision)
    is_created = action is FileAction.CREATE or (action is not FileAction.REMOVE and _was_created(work))
    confirmed_record = Record(
        values_digest=decision.node_values.digest,
        file_digests=(new_digest,),
        overridden=overridden,
        original_texts=new_texts if overridden else {},
        marks=_collect_type_marks(work, overridden),
        # Once the node has values of its own in a file that we created, it is no longer ours to remove.
        created=is_created and not decision.node_values.values_in_file,
        ambiguous_keys=decision.ambiguous_keys,
        values_before_edits=decision.node_values.values_before_edits,
        awaits_regeneration=decision.node_values.awaits_regeneration,
    )
    pending_record = confirmed_record
    if action is not FileAction.NONE:
        # The run may be killed before or after the write, so this record must describe both versions of the file.
        pending_record = replace(
            confirmed_record,
            file_digests=(old_digest, new_digest),
            overridden=decision.overridden,
            original_texts=merge_original_texts(old_texts, new_texts),
            marks=_collect_type_marks(work, decision.overridden),
            created=confirmed_record.created or _was_created(work),
        )
    return PreparedWrite(pending_record, confirmed_record, content)


def _render_file(work: DocumentWork) -> Rewrite | None:
    """Return the file's new content, or None if the file is left alone or removed."""
    decision, document = work.decision, work.document
    if decision.file_action is FileAction.CREATE:
        rewrite = Rewrite(render_new_file(decision.target, work.inherited_marks), {})
    elif decision.file_action is FileAction.REPLACE and document is not None:
        original_texts = {} if work.record is None else work.record.original_texts
        marks = {} if work.record is None else work.record.marks
        if (raw := replace_marker(document.raw, None)) != document.raw:
            document = document.reader.read(raw)
        rewrite = rewrite_document(document, decision.target, original_texts, {**marks, **work.inherited_marks})
    else:
        return None
    return replace(rewrite, raw=replace_marker(rewrite.raw, decision.marker))


def _was_created(work: DocumentWork) -> bool:
    """Return whether the file exists only because an earlier run created it for an override."""
    return work.file is not None and work.record is not None and work.record.created


def _collect_type_marks(work: DocumentWork, overridden_keys: Collection[str]) -> Mapping[str, Json]:
    """Return the Ruby types, such as Symbol, in the node's own values of the overridden keys.

    Recorded type marks take precedence, because the file may contain the override instead of the node's value.
    """
    recorded_marks = {} if work.record is None else work.record.marks
    file_marks = {} if work.document is None else work.document.get_type_marks()
    return {key: mark for key, mark in {**file_marks, **recorded_marks}.items() if key in overridden_keys}


def encode_upload(work: DocumentWork) -> bytes:
    """Return the values to upload as JSON."""
    values, document = work.decision.node_values.values, work.document
    return dumps(dict(values)).encode("ascii") if document is None else document.to_json_bytes(values)
