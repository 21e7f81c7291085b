"""The default source of documents: the nodes' own Hiera files."""

from __future__ import annotations

from dataclasses import replace

from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.documents import HieraDocument, HieraReader
from configdb_sync.core.overrides.rules import RuleSet
from configdb_sync.core.sync.attribute.hand_edits import (
    handle_node_changes,
    is_globals_due,
)
from configdb_sync.core.sync.attribute.lost_records import has_lost_own_values, remove_unrecorded_overrides
from configdb_sync.core.sync.decide.decision import NodeValues, derive_node_values
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.core.sync.write.file_content import RunContext, SourceDocument
from configdb_sync.fuel.nodes.node_files import NodeFile, NodeSnapshot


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
        document, options = source.document, context.options
        _prefetch_effective_data(source, remote, context.rules.rule_set)
        if document is not None and has_lost_own_values(source, remote):
            return remove_unrecorded_overrides(document, source.evidence, options, context.rules.masker), ()
        node_values = derive_node_values(
            document,
            source.record,
            source.evidence,
            options.accept,
            ambiguous_leaves=source.ambiguous_leaves,
            ambiguity_winner=options.ambiguity_winner,
        )
        node_values = replace(
            node_values, awaits_regeneration=options.stage is not Stage.MAIN and is_globals_due(source)
        )
        return handle_node_changes(source, node_values, remote, options, context.rules)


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
