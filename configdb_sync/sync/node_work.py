"""What ``node`` hands over to ``apply``: a node's work, and each file's new content and record."""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Protocol

from configdb_sync.common.jsonvalues import EMPTY_DIGEST, Json, dumps
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.hiera.documents import HieraDocument
from configdb_sync.hiera.writer import Rewrite, merge_original_texts, render_new_file, rewrite_document
from configdb_sync.nailgun.roster import Roster
from configdb_sync.nodes.node_files import NodeFile, Nodes, NodeSnapshot
from configdb_sync.overrides.rendering import Rendering
from configdb_sync.overrides.rules import NO_RULES, RuleSet
from configdb_sync.store.approvals import UnsafeChange
from configdb_sync.store.records import Record, RecordStore
from configdb_sync.sync.decision import Accept, Decision, FileAction, NodeValues, confirm_hidden_keys
from configdb_sync.sync.directory_documents import OverrideMove
from configdb_sync.sync.limits import CircuitBreaker, Deadline
from configdb_sync.sync.node_overrides import RunRules
from configdb_sync.sync.plan import DocumentChange, NodePlan
from configdb_sync.sync.remote_environment import RemoteEnvironment
from configdb_sync.sync.remote_node import RemoteNode
from configdb_sync.sync.run_options import RunOptions


@dataclass(frozen=True)
class SourceDocument:
    """What is known of one document before ConfigDB is asked.

    ``unrecorded``: values of this node were uploaded, and no record of it is left anywhere.
    """

    data_source: str
    path: str
    file: NodeFile | None
    document: HieraDocument | None = field(repr=False)
    record: Record | None = field(repr=False)
    has_lost_record: bool


@dataclass(frozen=True)
class DocumentWork:
    """One document with the decision on it and all that carrying it out takes.

    ``aside``: keys of its overrides that are files of a directory (``directory_documents``), which the decision
    leaves out. ``inherited_marks``: the type marks of blocks that rendering copied from another file.
    """

    data_source: str
    path: str
    file: NodeFile | None
    document: HieraDocument | None = field(repr=False)
    decision: Decision = field(repr=False)
    record: Record | None = field(repr=False)
    change: DocumentChange | None
    directory_keys: frozenset[str] = frozenset()
    inherited_marks: Mapping[str, Json] = field(default_factory=dict, repr=False)


@dataclass(frozen=True)
class NodeWork:
    """One node's plan, its documents, the data sources that ConfigDB must have for it, and our records as they are.

    ``outdated``: the data sources of which another environment has newer records. ``fresh``: nothing was ever uploaded
    of this node. ``files``: the digest of its files if the run may remember the node's fingerprint. ``moves``:
    overrides to be moved out of directories' documents before anything else. ``hierarchy``: the node's, as JSON, None if
    it is unknown. ``rendering``: the result of applying ``rule_set``, or None if no override concerns the node.
    """

    plan: NodePlan
    remote: RemoteNode | None = None
    documents: tuple[DocumentWork, ...] = ()
    data_sources: tuple[str, ...] = ()
    records: Mapping[str, Record] = field(default_factory=dict, repr=False)
    outdated: frozenset[str] = frozenset()
    is_new: bool = False
    files_digest: str | None = None
    moves: tuple[OverrideMove, ...] = ()
    hierarchy: Json = None
    rule_set: RuleSet = NO_RULES
    rendering: Rendering | None = None


class UploadSource(Protocol):
    """A source of documents other than the nodes' own files: what it gives is uploaded, and no file is written."""

    def files(self, read: NodeSnapshot, run: RunContext) -> NodeSnapshot:
        """Return what was read of a node with one file for each document."""

    def parse(self, file: NodeFile) -> HieraDocument:
        """Return a file's document. Raises ``DocumentError``."""

    def meant(self, examined: SourceDocument, remote: RemoteNode, accept: Accept) -> tuple[NodeValues, tuple[str, ...]]:
        """Return what is to be uploaded of a document, and notes for the plan."""

    def begin_records(self, work: NodeWork) -> None:
        """Let ConfigDB note, before anything is uploaded, where the documents come from."""


@dataclass(frozen=True)
class RunContext:
    """What all nodes of one run share.

    ``allowed``: unsafe changes that the user let through. ``roster``: what Nailgun knows of the nodes, None without
    Nailgun. ``source``: where documents come from, None for the nodes' own files.
    """

    client: ConfigDBClient
    nodes: Nodes
    remote: RemoteEnvironment
    records: RecordStore
    options: RunOptions
    deadline: Deadline
    rules: RunRules
    breaker: CircuitBreaker = field(default_factory=CircuitBreaker)
    approved: frozenset[UnsafeChange] = frozenset()
    roster: Roster | None = None
    source: UploadSource | None = None


@dataclass(frozen=True)
class PreparedWrite:
    """One document made ready: the record while its write is unconfirmed, the one after it, and the new content."""

    pending_record: Record
    confirmed_record: Record
    content: bytes | None = field(repr=False)


EMPTY_RECORD = Record(values_digest=EMPTY_DIGEST, file_digests=(None,))
"""The record of a document that isn't there: not worth a row."""


def prepare_write(document: DocumentWork) -> PreparedWrite:
    """Return a document made ready to be written. Raises ``DocumentError`` if Ruby could not read what is meant."""
    decision, before = document.decision, document.record
    rewrite = _render_file(document)
    now = None if document.file is None else document.file.sha256
    then = now
    if decision.write is not FileAction.NONE:
        then = None if rewrite is None else hashlib.sha256(rewrite.raw).hexdigest()
    old = {} if before is None or document.file is None else dict(before.original_texts)
    kept = old if decision.write is FileAction.NONE else {} if rewrite is None else dict(rewrite.original_texts)
    hidden = confirm_hidden_keys(decision)
    done = Record(
        values_digest=decision.node_values.digest,
        file_digests=(then,),
        overridden=hidden,
        original_texts=kept,
        marks=_collect_type_marks(document, hidden),
        created=not decision.node_values.values
        and (
            decision.write is FileAction.CREATE or (decision.write is not FileAction.REMOVE and _was_created(document))
        ),
        ambiguous_keys=decision.node_values.ambiguous_keys,
    )
    if not done.overridden:
        done = replace(done, original_texts={})
    pending = done
    if decision.write is not FileAction.NONE:
        # Killed before the file is written, the old text is still what brings the node's own back.
        pending = replace(
            done,
            file_digests=(now, then),
            overridden=decision.hidden,
            original_texts=merge_original_texts(old, kept),
            marks=_collect_type_marks(document, decision.hidden),
            created=done.created or _was_created(document),
        )
    return PreparedWrite(pending, done, None if rewrite is None else rewrite.raw)


def _render_file(document: DocumentWork) -> Rewrite | None:
    decision = document.decision
    if decision.write is FileAction.CREATE:
        return Rewrite(render_new_file(decision.target, document.inherited_marks), {})
    if decision.write is FileAction.REPLACE and document.document is not None:
        kept = {} if document.record is None else document.record.original_texts
        marks = {} if document.record is None else document.record.marks
        return rewrite_document(document.document, decision.target, kept, {**marks, **document.inherited_marks})
    return None


def _was_created(document: DocumentWork) -> bool:
    return document.file is not None and document.record is not None and document.record.created


def _collect_type_marks(document: DocumentWork, hidden: Collection[str]) -> Mapping[str, Json]:
    """The types of the node's own values under hidden keys: as remembered, else as they are before they are hidden."""
    remembered = {} if document.record is None else document.record.marks
    found = {} if document.document is None else document.document.get_type_marks()
    return {key: mark for key, mark in {**found, **remembered}.items() if key in hidden}


def encode_upload(document: DocumentWork) -> bytes:
    """Return the JSON text of the values to be sent."""
    values, file = document.decision.node_values.values, document.document
    unchanged = file is not None and list(values) == list(file.values)
    if file is not None and unchanged and all(value is file.values[key] for key, value in values.items()):
        return file.to_json_bytes()
    return dumps(dict(values)).encode("ascii")
