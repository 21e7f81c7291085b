"""Read and write rules, ledgers and rendered blocks in ConfigDB.

A node's *ledger* lists the blocks that were rendered for it. Rules and ledgers are stored as the overrides documents of
the reserved ``bookkeeping`` data source. The rules are at the environment level, and each ledger is at its node's
level. This layout avoids an additional data source, which tuning-box 0.1.0 could not add to an existing environment.
"""

import json
import logging
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cache, partial
from operator import attrgetter

import msgspec

from configdb_sync.basics.common import failpoints, formats
from configdb_sync.basics.common.clock import Clock, SystemClock
from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    Document,
    Json,
    JsonOrAbsent,
    dumps,
    is_json_equal,
)
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import (
    BOOKKEEPING_DATA_SOURCE,
    HIERARCHY_KEY,
    LevelPath,
    parse_level_path,
)
from configdb_sync.basics.common.optional_steps import log_errors
from configdb_sync.basics.common.suggestions import suggest_names
from configdb_sync.basics.hiera import hierarchy
from configdb_sync.basics.hiera.layers import LayerBuilder
from configdb_sync.basics.settings.parsers import DEFAULT_LEVELS
from configdb_sync.configdb.client import changes
from configdb_sync.configdb.client.batch_reader import BatchReader
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.edits import replace_blocks
from configdb_sync.configdb.client.model import OVERRIDES, VALUES, DocumentAddress, TaggedDocument
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.inventory.nodes import Inventory, Node
from configdb_sync.core.inventory.storage import load_inventory
from configdb_sync.core.overrides.model.history_entries import BlockID, Change
from configdb_sync.core.overrides.model.ledger import BlockDigest, Ledger, compute_digest
from configdb_sync.core.overrides.model.raw_documents import RawDocument, find_outside_edits
from configdb_sync.core.overrides.model.rule_set import NO_RULES, DamagedRulesError, RuleSet
from configdb_sync.core.overrides.model.rules import Scope
from configdb_sync.core.overrides.model.secrets import build_masker
from configdb_sync.core.overrides.options.node_services import find_missing_types
from configdb_sync.core.overrides.render.node_data import Documents, NodeData
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.overrides.store import conversion
from configdb_sync.core.overrides.store.archive import HistoryArchive
from configdb_sync.core.overrides.store.old_raw_blocks import OldRawBlocks
from configdb_sync.errors import (
    ConcurrentChangeError,
    NodeError,
    PreconditionError,
    SettingsError,
    StaleResponseError,
    UnknownNameError,
)

_LOG = logging.getLogger(__name__)

RENDER_COMMENT = "rendered from override rules"
"""The history comment of a rendered document."""


def check_rules_exist(rule_set: RuleSet, ledger: Ledger) -> None:
    """Raise ``DamagedRulesError`` if a node has rendered blocks but there is no rules document."""
    if rule_set.revision == 0 and ledger.needs_rules:
        raise DamagedRulesError("the rules document is missing from ConfigDB, although nodes still use its rules")


@dataclass(frozen=True)
class OverrideStorage:
    """The overrides of one environment. Every method may raise ``ConfigDBError``.

    ``definitions`` maps the environment's data sources, including ``bookkeeping``, to their IDs. ``clock`` decides
    which rules have expired when an old document is converted.
    """

    client: ConfigDBClient
    environment_id: int
    definitions: Mapping[str, int]
    clock: Clock = field(default_factory=SystemClock)
    _last_parsed: list[tuple[Document, RuleSet]] = field(
        default_factory=lambda: [({}, NO_RULES)], init=False, repr=False, compare=False
    )

    @classmethod
    def open(cls, client: ConfigDBClient, environment_id: int) -> OverrideStorage:
        """Look up an environment's data sources. Raises ``UnknownNameError`` if the environment does not exist."""
        definitions = client.get_definitions(changes.require_environment(client, environment_id))
        return cls(client, environment_id, {name: definition.id for name, definition in definitions.items()})

    @property
    def data_sources(self) -> list[str]:
        """The names of the data sources that correspond to files."""
        return [name for name in self.definitions if name != BOOKKEEPING_DATA_SOURCE]

    @property
    def can_render(self) -> bool:
        """Whether overrides can be rendered in this environment.

        Rendering requires the ``bookkeeping`` data source. The result is true if that data source exists or a sync can
        add it.
        """
        return BOOKKEEPING_DATA_SOURCE in self.definitions or self.client.get_capabilities().supports_updates

    @property
    def has_converted_rules(self) -> bool:
        """Whether the rules that this object has last read are stored in an earlier format."""
        document, _ = self._last_parsed[0]
        return conversion.is_outdated(document)

    @property
    def archive(self) -> HistoryArchive:
        """The changes that no longer fit in the rules document."""
        return HistoryArchive(self.client, self.environment_id)

    def build_address(self, levels: LevelPath, source: str) -> DocumentAddress:
        """Return a document's address. Raises ``UnknownNameError``, which lists the data sources that exist."""
        if source not in self.definitions:
            names = ", ".join(sorted(self.definitions)) or "none"
            raise UnknownNameError(
                f"environment {self.environment_id} has no data source {source}",
                hint=f"{suggest_names(source, self.definitions)}data sources: {names}",
            )
        return DocumentAddress(self.environment_id, levels, source, self.definitions[source])

    def iter_changes(self, rule_set: RuleSet) -> Iterator[Change]:
        """Yield all kept changes, newest first. The archive is read only after the recent changes are used up."""
        yield from reversed(rule_set.history)
        first_revision = rule_set.history[0].revision if rule_set.history else rule_set.revision + 1
        if last_archived := min(rule_set.archived_revision, first_revision - 1):
            yield from self.archive.iter_changes(last_archived)

    def find_last_changes(self, rule_set: RuleSet, blocks: Mapping[BlockID, Json]) -> dict[BlockID, Change]:
        """Return the change that gave each of these blocks its current content.

        A block is omitted if that change is unknown. Syncs are not recorded as changes, and neither are the writes of
        other tools to an external ConfigDB.
        """
        remaining_blocks, last_changes = dict(blocks), {}
        for change in self.iter_changes(rule_set) if blocks else ():
            for block in change.blocks:
                if block.id in remaining_blocks and block.after == compute_digest(remaining_blocks.pop(block.id)):
                    last_changes[block.id] = change
            if not remaining_blocks:
                break
        return last_changes

    def read_rules(self) -> RuleSet:
        """Return the rules. Raises ``DamagedRulesError`` if the document is unreadable."""
        if BOOKKEEPING_DATA_SOURCE not in self.definitions:
            return NO_RULES
        document, _ = self.read_rules_document()
        return self.parse_rules(document)

    def parse_rules(self, document: Document) -> RuleSet:
        """Parse a rules document of any format. Raises ``DamagedRulesError`` or ``NewerFormatError``."""
        # A command reads the rules several times, and a conversion reads every level. The client returns the same
        # blocks each time, which compare quickly.
        last_document, rule_set = self._last_parsed[0]
        if not is_json_equal(document, last_document):
            if conversion.is_outdated(document):
                rule_set = conversion.convert_rules(document, self.read_old_raw_blocks, self.clock.now())
            else:
                rule_set = RuleSet.from_document(document)
            self._last_parsed[0] = document, rule_set
        return rule_set

    def read_rules_for_levels(self, level_paths: Iterable[LevelPath]) -> RuleSet:
        """Return the rules. Raises ``DamagedRulesError`` if the rules document is unreadable or has been lost."""
        return self.check_rules_not_lost(self.read_rules(), level_paths)

    def check_rules_not_lost(self, rule_set: RuleSet, level_paths: Iterable[LevelPath]) -> RuleSet:
        """Return ``rule_set``, or the first rules if they are newer. Raises ``DamagedRulesError`` if they are lost.

        A missing document normally means that no rule has been set yet. To detect a loss, this method checks the nodes
        at ``level_paths``. If one of them has overrides that were rendered from rules, the document must once have
        existed.
        """
        if rule_set.revision == 0:
            for ledger in map(self.read_ledger, level_paths):
                if ledger.needs_rules:
                    # Read again: another master may have just set the first rule.
                    rule_set = self.read_rules()
                    check_rules_exist(rule_set, ledger)
                    break
        return rule_set

    def load_masker(
        self,
        base: Masker,
        rule_set: RuleSet,
        level_paths: Iterable[LevelPath] = (),
    ) -> Masker:
        """Return the environment's masker, which also masks copies of the secrets that are stored at these levels."""
        if base.show_secrets:
            return base
        documents = (document for *_, document in self.iter_documents(level_paths))
        return build_masker(base, self.read_bookkeeping(), rule_set, documents)

    def read_bookkeeping(self) -> Document:
        """Return the environment's ``bookkeeping`` document, which is empty if there is no such data source."""
        bookkeeping_id = self.definitions.get(BOOKKEEPING_DATA_SOURCE)
        return {} if bookkeeping_id is None else self.client.get_values(self.environment_id, (), bookkeeping_id)

    def iter_documents(
        self, level_paths: Iterable[LevelPath], kinds: Collection[str] = (VALUES, OVERRIDES)
    ) -> Iterator[tuple[LevelPath, str, str, Document]]:
        """Yield ``(level, data source, kind, document)`` for the documents at these levels and above."""
        reader = BatchReader(self.client, self.environment_id, kinds)
        paths = dict.fromkeys(path[:depth] for path in level_paths for depth in range(len(path) + 1))
        for levels in reader.prefetch(paths, tuple):
            for name in self.data_sources:
                for kind in kinds:
                    yield levels, name, kind, reader.read(levels, self.definitions[name], kind).document

    def read_rules_document(self) -> tuple[Document, str | None]:
        """Return the rules document and its ETag.

        Raises ``SettingsError`` if there is no ``bookkeeping`` data source.
        """
        if BOOKKEEPING_DATA_SOURCE not in self.definitions:
            raise SettingsError(
                f"environment {self.environment_id} cannot hold override rules yet",
                hint="run `configdb-sync sync` first; on tuning-box 0.1.0, an environment that another tool"
                " created supports only raw overrides",
            )
        return self.client.get_with_etag(self.environment_id, (), self.definitions[BOOKKEEPING_DATA_SOURCE], OVERRIDES)

    def write_rules(
        self,
        rule_set: RuleSet,
        previous: Document,
        etag: str | None,
        comment: str | None = None,
        *,
        has_history_entry: bool = True,
    ) -> bool:
        """Store the rules if the stored document still equals ``previous``, and return whether they were stored.

        The server enforces this condition with ``etag``. If ``etag`` is None, this method reads and compares the
        document itself before writing.

        If the history has become too long, its older changes are archived first.

        Unless the server has accepted the condition, the document is then read back to confirm the write:

        - Normally, the write is confirmed if its history entry is present, even if someone else has written since.
        - If ``has_history_entry`` is false, the stored rules must match ``rule_set``. Someone else's later write can
          then make a successful write look like a failure, so the caller's change must be safe to repeat.
        """

        def is_current() -> bool:
            current_document, _ = self.read_rules_document()
            return is_json_equal(current_document, previous)

        if has_history_entry and rule_set.changes_to_archive:
            # After an error, the changes stay in the rules document, and the next change tries again.
            with log_errors("could not archive the older changes in the history"):
                rule_set = self.archive.add(rule_set, is_current)
        if etag is None and not is_current():
            return False
        document = rule_set.trim_history().to_document()
        # Dataclasses do not check their fields, and an unreadable document would stop every sync.
        self._last_parsed[0] = document, msgspec.convert(document, RuleSet)
        # If a response is lost, the retried request fails its precondition although the write succeeded. Read the
        # document back to find out.
        with suppress(PreconditionError):
            definition = self.definitions[BOOKKEEPING_DATA_SOURCE]
            self.client.put_overrides(self.environment_id, (), definition, document, if_match=etag, comment=comment)
            if etag is not None:
                return True
        stored = self.read_rules()
        if has_history_entry:
            return rule_set.history[-1] in stored.history
        return stored.is_same_version(rule_set)

    def finish_targets(self, rendered: RuleSet) -> None:
        """Record that the ``unfinished`` targets of these rules have been rendered. A later change does so itself."""
        document, etag = self.read_rules_document()
        if document.get("unfinished") and document.get("revision") == rendered.revision:
            with suppress(PreconditionError):
                definition = self.definitions[BOOKKEEPING_DATA_SOURCE]
                self.client.put_overrides(
                    self.environment_id, (), definition, {**document, "unfinished": []}, if_match=etag
                )

    def check_formats(self, level_paths: Iterable[LevelPath]) -> None:
        """Raise ``NewerFormatError`` if a newer configdb-sync release has stored internal data at these levels."""
        for levels in level_paths if BOOKKEEPING_DATA_SOURCE in self.definitions else ():
            for kind in (VALUES, OVERRIDES):
                changes.read_document(self.client, self.build_address(levels, BOOKKEEPING_DATA_SOURCE), kind)

    def read_ledger(self, levels: LevelPath, reader: BatchReader | None = None) -> Ledger:
        """Return the ledger (the record of rendered and synced overrides) of the node at ``levels``."""
        if BOOKKEEPING_DATA_SOURCE not in self.definitions or not levels:
            return Ledger()
        reader = reader or BatchReader(self.client, self.environment_id)
        return conversion.parse_ledger(
            reader.read(levels, self.definitions[BOOKKEEPING_DATA_SOURCE], OVERRIDES).document
        )

    def update_ledger(
        self,
        levels: LevelPath,
        update: Callable[[Ledger], Ledger],
        *,
        reread: bool = False,
        known: TaggedDocument | None = None,
    ) -> Document:
        """Apply ``update`` to a node's ledger, and return the stored document.

        ``update`` is called again after a concurrent write. See ``changes.update_document`` for the other arguments.
        """

        def update_document(document: Document) -> dict[str, Json]:
            ledger = conversion.parse_ledger(document)
            return dict(document) if (updated := update(ledger)) == ledger else updated.to_document()

        address = self.build_address(levels, BOOKKEEPING_DATA_SOURCE)
        return changes.update_document(
            self.client, address, update_document, kind=OVERRIDES, reason=RENDER_COMMENT, reread=reread, known=known
        ).after

    def write_rendering(
        self, rendering: Rendering, revision: int, sources: Collection[str], comment: str = RENDER_COMMENT
    ) -> bool:
        """Store a node's rendered blocks in the given data sources, and return whether anything was written.

        A block that is not listed in the node's ledger is adopted as a raw override. To be safe after a crash, a block
        is added to the ledger before it is written, and remains listed until it has been removed. For example,
        changing the ``debug`` block from A to B takes three writes:

        =========================  ========  ======
        after                      document  ledger
        =========================  ========  ======
        (at first)                 A         A
        1. announcing the block    A         A, B
        2. writing the document    B         A, B
        3. recording the result    B         B
        =========================  ========  ======

        If there is no block A, the third step only checks that another master has not removed B from the ledger.

        Raises ``ConflictError`` if someone else changed one of the blocks after it was read.
        """
        levels, ledger = rendering.data.node.levels, rendering.data.ledger
        new_blocks = _digest_blocks({source: rendering.get_blocks_to_store(source) for source in sources})
        added_blocks = new_blocks - ledger.rendered
        # A block that an invalid one has replaced stays listed, so that a sync notices if the tool deletes that too.
        obsolete_blocks = {
            block
            for block in ledger.rendered - new_blocks
            if block.data_source in sources and block.key not in rendering.data.foreign.get(block.data_source, ())
        }
        if revision < ledger.revision and (added_blocks or obsolete_blocks):
            self._confirm_revision(revision)
        if added_blocks:
            ledger_text, etag = rendering.data.stored_ledger
            self.update_ledger(
                levels,
                lambda stored: replace(stored, revision=revision, rendered=stored.rendered | added_blocks),
                known=TaggedDocument(json.loads(ledger_text), etag),
            )
            failpoints.hit("render-announced")
        changed_sources = self._write_changed_documents(rendering, sources, comment)
        # A block that another master had announced may have been written here too.
        written_blocks = added_blocks | {
            block
            for block in new_blocks
            if block.data_source in changed_sources and rendering.is_block_changed(block.data_source, block.key)
        }

        def record_written_blocks(ledger: Ledger) -> Ledger:
            # Another master may have rendered the node in the meantime. Apply only the difference to the ledger, and
            # keep the entries for blocks that are still stored.
            stored_blocks = self._select_stored_blocks(levels, obsolete_blocks)
            rendered = (ledger.rendered - obsolete_blocks) | written_blocks | stored_blocks
            return replace(ledger, revision=revision, rendered=rendered, disputes=ledger.disputes - ended_disputes)

        ended_disputes = ledger.disputes.difference(rendering.disputes)
        is_changed = bool(changed_sources or added_blocks or obsolete_blocks or ended_disputes)
        if is_changed:
            self.update_ledger(levels, record_written_blocks, reread=True)
        return is_changed

    def _write_changed_documents(self, rendering: Rendering, sources: Collection[str], comment: str) -> list[str]:
        """Store the override documents whose rendered blocks have changed, and return their data sources."""
        node = rendering.data.node
        changed_sources = [source for source in sources if rendering.is_changed(source)]
        for source in changed_sources:
            address, known = self.build_address(node.levels, source), rendering.data.stored_overrides.get(source)
            update = partial(rendering.update_document, source)
            changes.update_document(self.client, address, update, kind=OVERRIDES, reason=comment, known=known)
            _LOG.debug(
                "node %s: stored the overrides of %s, because the values from rules have changed", node.id, source
            )
            failpoints.hit("render-written")
        for source in rendering.overrides:
            if source in sources and source not in changed_sources:
                _LOG.debug(
                    "node %s: skipped the overrides of %s, because the values from rules are up to date",
                    node.id,
                    source,
                )
        return changed_sources

    def _confirm_revision(self, revision: int) -> None:
        """Read the rules again, and raise ``ConcurrentChangeError`` if their revision is not ``revision``.

        Rules that are older than a node's last rendering either come from a stale response, or were deliberately
        restored or replaced. A second, independent read distinguishes these cases.
        """
        effective = self.client.get_effective(self.environment_id, (), self.definitions[BOOKKEEPING_DATA_SOURCE])
        if effective.get("revision", 0) != revision:
            raise ConcurrentChangeError(
                f"ConfigDB returned revision {revision} of the override rules, which is not the current one",
                hint=StaleResponseError.hint,
            )

    def check_unchanged(self, data: NodeData) -> None:
        """Raise ``ConflictError`` if someone else has rendered a node since its data was read."""
        levels = data.node.levels
        blocks = {entry for entry in self.read_ledger(levels).rendered if data.keys is None or entry.key in data.keys}
        # A block that was replaced between reading it and reading the ledger looks foreign.
        foreign_blocks = _digest_blocks(data.foreign)
        if blocks != data.ledger.rendered or self._select_stored_blocks(levels, foreign_blocks) != foreign_blocks:
            raise ConcurrentChangeError(
                "someone else updated the node's overrides at the same time", hint="run `configdb-sync sync`"
            )

    def read_nodes(
        self, inventory: Inventory, nodes: Iterable[Node], keys: Collection[str] | None = None
    ) -> Iterator[NodeData]:
        """Yield the stored data of nodes, one at a time, restricted to the top-level ``keys`` if given.

        Nodes without stored base values are skipped.
        """
        reader = BatchReader(self.client, self.environment_id)
        layer_builder = LayerBuilder(inventory.data_sources)

        def read_level(levels: LevelPath) -> dict[str, tuple[Document, TaggedDocument]]:
            return {
                name: (
                    reader.read(levels, definition_id, VALUES).document,
                    reader.read(levels, definition_id, OVERRIDES),
                )
                for name, definition_id in self.definitions.items()
                if name != BOOKKEEPING_DATA_SOURCE or levels
            }

        read_outer_level = cache(read_level)
        for node in reader.prefetch(nodes, attrgetter("levels")):
            node_documents = read_level(node.levels)
            bookkeeping, (ledger_document, ledger_etag) = node_documents.pop(BOOKKEEPING_DATA_SOURCE, ({}, ({}, None)))
            formats.NODE_BOOKKEEPING.check(bookkeeping)
            values = {name: level_values for name, (level_values, _) in node_documents.items()}
            node_hierarchy = hierarchy.from_json(bookkeeping.get(HIERARCHY_KEY))
            try:
                source_order = layer_builder.order_sources(values, node_hierarchy)
            except NodeError:
                continue
            documents_by_depth = [
                *(read_outer_level(node.levels[:depth]) for depth in range(len(node.levels))),
                node_documents,
            ]
            data = NodeData.from_documents(
                node,
                source_order.hierarchy,
                {
                    name: [_omit_etag(*level[name]) for level in documents_by_depth]
                    for name in source_order.data_sources
                },
                conversion.parse_ledger(ledger_document),
                keys,
                gaps=source_order.gaps,
                missing_types=find_missing_types(node, source_order.facts.scope, node_hierarchy.option_types),
            )
            # A change holds the data of all nodes in memory, so keep only the documents that it is likely to write.
            stored_overrides = {
                name: overrides
                for name, (_, overrides) in node_documents.items()
                if data.values.get(name) or data.rendered.get(name) or not overrides.document
            }
            stored_ledger = dumps(ledger_document), ledger_etag
            yield replace(
                data,
                stored_overrides=stored_overrides,
                stored_ledger=stored_ledger,
                hiera_version=source_order.hiera_version,
            )

    def load_inventory(self) -> Inventory:
        """Return the nodes of an environment that has rules."""
        # The defaults are only placeholders. Rules can only exist after a sync, which stores the real settings.
        return load_inventory(self.client, self.environment_id, levels=DEFAULT_LEVELS, data_sources=(), fqdns={})

    def iter_raw_documents(
        self, rule_set: RuleSet, inventory: Inventory, paths: Iterable[LevelPath] | None = None
    ) -> Iterator[RawDocument]:
        """Yield the raw documents that have outside edits, at ``paths`` and above them or else at all levels."""
        is_complete = paths is None
        paths = [(), *inventory.vacant_levels, *(node.levels for node in inventory.nodes)] if paths is None else paths
        # ConfigDB identifies a document by its innermost level, so keep one path for each innermost level.
        paths_by_level = {path[:depth][-1:]: path[:depth] for path in paths for depth in range(len(path) + 1)}
        if is_complete and self.client.keeps_versions:
            stored = {
                parse_level_path(item.level_path)[-1:] for item in self.client.list_overrides(self.environment_id)
            }
            paths_by_level = {
                key: path for key, path in paths_by_level.items() if key in stored or rule_set.list_raw_rules(path)
            }
        reader = BatchReader(self.client, self.environment_id, [OVERRIDES])
        for levels in reader.prefetch(paths_by_level.values(), tuple):
            documents = self.read_raw_documents(rule_set, inventory, levels, self.data_sources, reader)
            yield from (document for document in documents if document.edits)

    def read_raw_documents(
        self,
        rule_set: RuleSet,
        inventory: Inventory,
        levels: LevelPath,
        sources: Collection[str],
        reader: BatchReader | None = None,
    ) -> Iterator[RawDocument]:
        """Yield the raw documents of these data sources at one level. ``reader`` may have prefetched them."""
        scope = rule_set.get_scope(levels, len(inventory.addresses.levels))
        reader = reader or BatchReader(self.client, self.environment_id)
        stored = {source: reader.read(levels, self.definitions[source], OVERRIDES).document for source in sources}
        needs_ledger = scope.kind == "node-level" and (any(stored.values()) or rule_set.list_raw_rules(levels))
        ledger = self.read_ledger(levels, reader) if needs_ledger else None
        for source, document in stored.items():
            edits = find_outside_edits(rule_set, levels, source, document, ledger)
            edits = self._confirm_edits(scope, levels, source, document, edits) if edits else edits
            yield RawDocument(scope, source, rule_set.get_sent_document(levels, source), edits)

    def _confirm_edits(
        self, scope: Scope, levels: LevelPath, source: str, document: Document, edits: Mapping[str, JsonOrAbsent]
    ) -> dict[str, JsonOrAbsent]:
        """Omit the edits that other routes contradict, because of a stale response or another master's rendering.

        Raises ``StaleResponseError`` if the ledger is stale, because the caller would write it back.
        """
        client, bookkeeping_id = self.client, self.definitions.get(BOOKKEEPING_DATA_SOURCE)
        if scope.kind == "node-level" and bookkeeping_id is not None:
            # With a stale ledger, rendered blocks would look foreign. tuning-box has no ETags to compare it with.
            address = self.environment_id, levels, bookkeeping_id
            rendered = client.get_overrides(*address).get("rendered")
            if rendered != client.get_effective(*address).get("rendered"):
                if rendered == client.get_overrides(*address).get("rendered"):
                    raise StaleResponseError(f"ConfigDB's responses disagree about the overrides at {scope.name}")
                return {}
        expected = {**changes.read_without_overrides(client, self.build_address(levels, source)), **document}
        effective = client.get_effective(self.environment_id, levels, self.definitions[source])
        return {
            key: edits[key] for key in edits if is_json_equal(expected.get(key, ABSENT), effective.get(key, ABSENT))
        }

    def read_old_raw_blocks(self, rule_set: RuleSet, keys: Collection[str]) -> OldRawBlocks:
        """Return the raw overrides that an earlier release has left, with the nodes' data for them and for ``keys``."""
        inventory = self.load_inventory()
        blocks = {
            (document.data_source, document.scope.levels, OVERRIDES, key): block
            for document in self.iter_raw_documents(NO_RULES, inventory)
            for key, block in document.content.items()
        }
        keys = {*keys, *(key for *_, key in blocks)}
        nodes = self.read_nodes(inventory, inventory.nodes if keys else (), keys)
        return OldRawBlocks(
            blocks, self.find_last_changes(rule_set, blocks), list(nodes), len(inventory.addresses.levels)
        )

    def write_sent_blocks(self, scope: Scope, source: str, blocks: Mapping[str, JsonOrAbsent], comment: str) -> None:
        """Store or delete blocks of a raw document at a level that has no node, and is therefore not rendered."""
        self.claim_blocks(scope, source, blocks)
        address, update = self.build_address(scope.levels, source), partial(replace_blocks, blocks=blocks)
        changes.update_document(self.client, address, update, kind=OVERRIDES, reason=comment)

    def claim_blocks(self, scope: Scope, source: str, blocks: Mapping[str, JsonOrAbsent]) -> None:
        """List blocks in the ledger at a node's level, so that a later sync notices if a tool deletes them."""
        if scope.kind == "node-level" and (digests := _digest_blocks({source: replace_blocks({}, blocks)})):
            self.update_ledger(scope.levels, lambda ledger: replace(ledger, rendered=ledger.rendered | digests))

    def _select_stored_blocks(self, levels: LevelPath, blocks: Collection[BlockDigest]) -> set[BlockDigest]:
        """Return the subset of ``blocks`` that is currently stored in the node's override documents."""
        documents = {
            source: self.client.get_overrides(self.environment_id, levels, self.definitions[source])
            for source in {block.data_source for block in blocks} & self.definitions.keys()
        }
        return {
            block
            for block in blocks
            if compute_digest(get_value(documents, (block.data_source, block.key))) == block.digest
        }


def _digest_blocks(documents: Documents) -> frozenset[BlockDigest]:
    blocks = ((source, key, block) for source, document in documents.items() for key, block in document.items())
    return frozenset(BlockDigest(source, key, compute_digest(block)) for source, key, block in blocks)


def _omit_etag(values: Document, overrides: TaggedDocument) -> tuple[Document, Document]:
    return values, overrides.document
