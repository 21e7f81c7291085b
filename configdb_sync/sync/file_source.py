"""The default source of documents: the nodes' own Hiera files."""

from __future__ import annotations

from configdb_sync.common.jsonvalues import EMPTY_DIGEST
from configdb_sync.hiera.documents import HieraDocument, HieraReader
from configdb_sync.nodes.node_files import NodeFile, NodeSnapshot
from configdb_sync.overrides.rules import RuleSet
from configdb_sync.store.records import Record
from configdb_sync.sync.decision import NodeValues, derive_node_values, needs_stored_values
from configdb_sync.sync.digest_records import RecordWriter
from configdb_sync.sync.node_work import NodeWork, RunContext, SourceDocument
from configdb_sync.sync.remote_node import RemoteNode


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
        """Return the file's values without the overrides that earlier runs wrote to it (U18)."""
        data_source, document, record = source.data_source, source.document, source.record
        _prefetch_effective_data(source, remote, context.rules.rule_set)
        may_contain_overrides = record is not None or source.has_lost_record
        if may_contain_overrides and needs_stored_values(document, record):
            stored, effective = remote.get_values(data_source), remote.get_effective(data_source)
            node_values = derive_node_values(
                document, record, stored, effective, context.options.accept, list_blocks=remote.list_stored_blocks
            )
            return node_values, ()
        return derive_node_values(document, record, None, {}), ()

    def store_baseline_records(self, work: NodeWork, record_writer: RecordWriter) -> None:
        """Record new files before their first upload.

        If the run is killed after the upload, values without records would make the next run assume that the records
        were lost (U18).
        """
        documents = [document for document in work.documents if document.data_source in work.new_sources]
        if not any(document.change for document in documents):
            return
        records = {
            document.data_source: document.record
            or Record(values_digest=EMPTY_DIGEST, file_digests=(document.file.sha256,))
            for document in documents
            if document.file is not None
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
