"""The default source of documents: the nodes' own Hiera files."""

from __future__ import annotations

from dataclasses import replace

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.documents import HieraDocument, HieraReader
from configdb_sync.core.overrides.rules import RuleSet
from configdb_sync.core.sync.decision import NodeValues, derive_node_values, needs_stored_values
from configdb_sync.core.sync.digest_records import RecordWriter
from configdb_sync.core.sync.node_changes import (
    find_unrecorded_keys,
    handle_node_changes,
    is_globals_due,
    remove_unrecorded_overrides,
)
from configdb_sync.core.sync.node_work import NodeWork, RunContext, SourceDocument
from configdb_sync.core.sync.record_recovery import can_precede_upload
from configdb_sync.core.sync.remote_node import RemoteNode
from configdb_sync.fuel.nodes.node_files import NodeFile, NodeSnapshot
from configdb_sync.infrastructure.store.records import Record


class FileSource:
    """A ``DocumentSource`` for YAML files that are read from the nodes or from a directory. Thread-safe."""

    supports_writes = True
    supports_fingerprints = True

    def __init__(self) -> None:
        self._reader = HieraReader()

    def prepare_snapshot(self, snapshot: NodeSnapshot, _context: RunContext, /) -> NodeSnapshot:
        """Return the snapshot unchanged, since each file already is one document."""
        return snapshot

    def parse(self, file: NodeFile) -> HieraDocument:
        """Parse a YAML file. Raises ``DocumentError``."""
        return self._reader.read(file.content)

    def derive_values(
        self, source: SourceDocument, remote: RemoteNode, context: RunContext
    ) -> tuple[NodeValues, tuple[str, ...]]:
        """Return the file's values without the overrides that earlier runs wrote to it (U18, U36).

        Raises ``AmbiguousError`` if it has overrides of which nothing else is known.
        """
        data_source, document, record, options = source.data_source, source.document, source.record, context.options
        _prefetch_effective_data(source, remote, context.rules.rule_set)
        if document is not None and (unrecorded_keys := find_unrecorded_keys(source)):
            if not remote.get_values(data_source) and remote.get_effective_digest(data_source) != document.digest:
                return remove_unrecorded_overrides(document, source.evidence, options, context.rules.masker), ()
            if record is not None:
                record = replace(record, ambiguous_keys=(*record.ambiguous_keys, *(key[0] for key in unrecorded_keys)))
            source = replace(source, has_lost_record=True)
        stored, effective = None, {}
        if (record is not None or source.has_lost_record) and needs_stored_values(document, record):
            stored, effective = remote.get_values(data_source), remote.get_effective(data_source)
        node_values = derive_node_values(
            document,
            record,
            stored,
            effective,
            options.ambiguity_winner,
            evidence=source.evidence,
            accept_unknown=options.accept,
        )
        node_values = replace(
            node_values, awaits_regeneration=options.stage is not Stage.MAIN and is_globals_due(source)
        )
        return handle_node_changes(source, node_values, remote, options, context.rules)

    def store_baseline_records(self, work: NodeWork, record_writer: RecordWriter) -> None:
        """Record new files before their first upload, and the values that the upload of an edit replaces.

        If the run is killed after the upload, values without records would make the next run assume that the records
        were lost (U18).
        """
        record_writer.save(
            {
                document.data_source: replace(record, values_before_edits=values)
                for document in work.documents
                if (record := work.records.get(document.data_source)) is not None
                and record == document.record
                and (values := document.decision.node_values.values_before_edits)
            }
        )
        documents = [document for document in work.documents if document.data_source in work.new_sources]
        if not any(document.change for document in documents):
            return
        records = {
            document.data_source: document.record
            or Record(values_digest=EMPTY_DIGEST, file_digests=(document.file.sha256,))
            for document in documents
            if document.file is not None and (document.record is None or can_precede_upload(document.record))
        }
        record_writer.save(records)
        record_writer.publish()


def _prefetch_effective_data(source: SourceDocument, remote: RemoteNode, rule_set: RuleSet) -> None:
    """Fetch the effective data of a document that is probably empty or unchanged.

    On a server without ETags, this one request replaces those for the values and overrides at every level.
    """
    data_source, document, record = source.data_source, source.document, source.record
    if record is None:
        remote.infer_digests_from_effective(data_source, None)
    elif document is not None and record.is_plain and document.digest == record.values_digest:
        # Effective data does not reveal an override that equals the node's value, but rendering must know about it.
        has_rules = any(rule.key[0] in document.values for rule in rule_set.rules)
        has_blocks = rule_set.revision and any(block.data_source == data_source for block in remote.ledger.blocks)
        remote.infer_digests_from_effective(data_source, None if has_rules or has_blocks else record.values_digest)
