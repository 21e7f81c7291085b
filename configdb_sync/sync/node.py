"""Examines one node: from its files to a decision on each of its documents. Nothing is changed anywhere."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from typing import NamedTuple, TypeVar

from configdb_sync.errors import DocumentError, NodeError, ProductError
from configdb_sync.hiera import hierarchy
from configdb_sync.hiera.arrangement import Arrangement
from configdb_sync.hiera.data_sources import SUFFIX, NodeMap, map_node
from configdb_sync.hiera.documents import HieraDocument, Reader
from configdb_sync.hiera.layouts import NodeFacts, facts_of, layout_of
from configdb_sync.inventory.nodes import Node
from configdb_sync.jsonvalues import EMPTY_DIGEST, Json
from configdb_sync.names import LevelPath
from configdb_sync.nodes.node_files import NodeRead, SkippedNode
from configdb_sync.overrides.derived_values import GLOBALS
from configdb_sync.overrides.ledger import Ledger
from configdb_sync.overrides.node_data import NodeData
from configdb_sync.overrides.rendering import Rendering, find_base_source, get_blocks, render
from configdb_sync.overrides.rules import RuleSet, select_rules
from configdb_sync.overrides.warnings import (
    OverrideWarning,
    check_expiry,
    check_globals_inputs,
    check_stale_values,
    check_states,
)
from configdb_sync.sync.decide import Decision, Meant, Write, decide, needs_stored, what_node_means
from configdb_sync.sync.diff import add_provenance
from configdb_sync.sync.fingerprint import decode, files_digest
from configdb_sync.sync.folder_documents import folder_documents
from configdb_sync.sync.node_identity import IdentityGuard, NodeIdentifier
from configdb_sync.sync.node_overrides import track_stale_values
from configdb_sync.sync.node_work import DocumentWork, ExaminedDocument, NodeWork, RunContext
from configdb_sync.sync.plan import DocumentChange, NodePlan
from configdb_sync.sync.plan_builder import PlanBuilder, describe_change
from configdb_sync.sync.record_recovery import Elsewhere, NodeRecords, changed_by_others
from configdb_sync.sync.remote_node import RemoteNode, RemoteNodeWithFolders
from configdb_sync.sync.run_options import Stage
from configdb_sync.sync.safety_checks import ambiguous, unsafe_change, withheld

T = TypeVar("T")


@dataclass(frozen=True)
class _Node:
    """What is known of a node as a whole."""

    read: NodeRead
    base: Mapping[str, HieraDocument] = field(repr=False)
    guard: IdentityGuard
    records: NodeRecords = field(repr=False)
    remote: RemoteNode
    plan: PlanBuilder

    @cached_property
    def unrecorded(self) -> bool:
        """Whether values of the node were uploaded, and no record of it is left anywhere."""
        return self.records.unknown and self.remote.has_values


class _SourceValues(NamedTuple):
    """A document that the run works on, and the node's own values in it."""

    examined: ExaminedDocument
    meant: Meant


class Examiner:
    """Examines the nodes of one run. Safe for several threads."""

    def __init__(self, run: RunContext) -> None:
        self._run = run
        self._reader = Reader()
        self._fingerprints = run.records.fingerprints()
        self._identifier = NodeIdentifier(run.options, run.roster)
        self._elsewhere = Elsewhere(run.client, run.options.environment)

    def examine(self, read: NodeRead | NodeError) -> NodeWork:
        """Return what is to be done with a node.

        What is wrong with the node or one of its documents is in the plan's problems; what concerns the whole run
        is raised (``CircuitBreaker``).
        """
        if isinstance(read, NodeError):
            return NodeWork(NodePlan(read.node or "?", problems=(read,)))
        if isinstance(read, SkippedNode):
            plan = NodePlan(read.identity, read.fqdn, notes=(f"skipped: {read.reason}",), skipped=True)
            return NodeWork(plan)
        try:
            return self._examine(read)
        except ProductError as error:
            self._run.breaker.failed(error)
            return NodeWork(NodePlan(read.identity, problems=(error.located(node=read.identity),)))

    def _remote(self, levels: LevelPath) -> RemoteNode:
        return RemoteNode(self._run.client, self._run.remote, self._run.options.environment, levels)

    def _unchanged(self, read: NodeRead, files: str) -> tuple[NodeWork | None, RemoteNode | None]:
        """Return a node's work if its fingerprint says that there is none, and what was read of ConfigDB for that."""
        run, body = self._run, self._fingerprints.get(read.identity)
        fingerprint = None if body is None else decode(body)
        if fingerprint is None or fingerprint.rules_digest != run.rules.compute_digest(fingerprint.node):
            return None, None
        remote = self._remote(fingerprint.node.levels)
        if not run.remote.may_work_on(fingerprint.wanted) or remote.state(files) != fingerprint.state:
            return None, remote
        if run.roster is not None:
            run.roster.check(read.identity, fingerprint.node.fqdn)
        run.remote.claim(fingerprint.node.levels, read.identity)
        run.remote.want(fingerprint.wanted)
        plan = NodePlan(
            read.identity,
            fingerprint.node.fqdn,
            unchanged=fingerprint.unchanged,
            undeclared=fingerprint.undeclared,
            notes=fingerprint.notes,
            warnings=fingerprint.warnings,
            details=fingerprint.node,
        )
        return NodeWork(plan, remote), remote

    def _examine(self, read: NodeRead) -> NodeWork:
        run, options = self._run, self._run.options
        files: str | None = None
        remote: RemoteNode | None = None
        if run.source is not None:
            read = run.source.files(read, run)
        elif options.stage is None:
            files = files_digest(read, options.levels, options.data_sources)
        if files is not None:
            work, remote = self._unchanged(read, files)
            if work is not None:
                return work
        paths = {*read.files, *(path for path in read.faults if not path.endswith("/"))}
        layout = layout_of(paths)
        base = {path: self._base_document(read, path) for path in layout.base_files}
        values = {path: document.values for path, document in base.items()}
        facts = facts_of(layout, values)
        self._identifier.check(read, facts, layout)
        sources = self._identifier.data_sources(layout, facts.scope)
        mapped = map_node(sources, facts.scope, paths)
        levels = options.addresses.of_facts(facts.scope)
        run.remote.claim(levels, read.identity)
        if remote is None or remote.levels != levels:
            remote = self._remote(levels)
        plan = PlanBuilder.from_map(read.identity, facts.fqdn, mapped)
        own, elsewhere = run.records.of_node(read.identity), run.records.left_elsewhere(read.identity)
        if run.source is None:
            folders = folder_documents(mapped, sources, paths, run.remote.names)
            if folders is not None:
                remote = RemoteNodeWithFolders(remote, folders, own or remote.records())
                plan.moves, plan.held = remote.moves, remote.held
                plan.notes += remote.notes
        order = _hierarchy(read, plan)
        records = NodeRecords(own, elsewhere, remote, order)
        if run.source is None:
            records = replace(records, others=self._elsewhere.of_node(levels, facts.scope).of)
        guard = IdentityGuard(layout, values, partial(self._identifier.identity, layout))
        node = _Node(read, base, guard, records, remote, plan)
        wanted = tuple(dict.fromkeys([*mapped.sources, *(move.data_source for move in plan.moves)]))
        run.remote.want(wanted)
        rule_set, rendering, documents = self._plan_documents(node, mapped, facts)
        fresh = records.unknown and not node.unrecorded
        return NodeWork(
            plan.build(),
            remote,
            documents,
            wanted,
            own,
            frozenset(elsewhere),
            fresh,
            files,
            plan.moves,
            order,
            rule_set,
            rendering,
        )

    def _plan_documents(
        self, node: _Node, mapped: NodeMap, facts: NodeFacts
    ) -> tuple[RuleSet, Rendering | None, tuple[DocumentWork, ...]]:
        """Find the node's own values in all documents, render the rules on them, and decide on each document."""
        plan = node.plan
        source_paths = self._paths(node, mapped)
        readable = self._try_each(node, source_paths, partial(self._read_source, node))
        own_base = {source.examined.path: source.meant.values for source in readable.values() if source}
        with suppress(NodeError):
            # Roles come from Fuel's values, so that a rule cannot change which rules apply.
            facts = facts_of(node.guard.layout, {**node.guard.base, **own_base})
        plan.details = Node.from_facts(facts, node.remote.levels)
        rule_set, rendering = self._render(node, plan.details, {**mapped.sources, **source_paths}, readable)
        decided = self._try_each(
            node,
            {name: source_paths[name] for name in readable},
            lambda name, _: None if (source := readable[name]) is None else self._decide(node, source, rendering),
        )
        documents = tuple(document for document in decided.values() if document)
        # An override is only moved together with its file.
        plan.moves = tuple(move for move in plan.moves if move.data_source in decided)
        if rendering is not None and self._run.source is None:
            documents = tuple(_inherit_type_marks(rendering, documents))
            plan.warnings += self._check_overrides(rendering, rule_set, documents)
        return rule_set, rendering, documents

    def _try_each(self, node: _Node, paths: Mapping[str, str], step: Callable[[str, str], T]) -> dict[str, T]:
        """Call ``step`` with each data source and its path. Failures go to the plan and are left out of the result."""
        results = {}
        for name, path in paths.items():
            try:
                results[name] = step(name, path)
            except ProductError as error:
                self._run.breaker.failed(error)
                node.plan.problems.append(error.located(node=node.plan.node, file=path, data_source=name))
            else:
                self._run.breaker.worked()
        return results

    def _read_source(self, node: _Node, name: str, path: str) -> _SourceValues | None:
        """Return a document with the node's own values in it, or None if this run must leave it alone."""
        read, remote = node.read, node.remote
        self._run.remote.check_owner(name)
        remote.check(name)
        fault = read.fault_of(path)
        if fault is not None:
            raise fault
        if self._run.options.stage is Stage.PRE and path not in read.files:
            # The deployment may still write the file (U2).
            if remote.values_digest(name) != EMPTY_DIGEST or remote.effective_digest(name) != EMPTY_DIGEST:
                node.plan.notes.append(f"{path}: the file doesn't exist yet; it is left to the stage main")
            return None
        if remote.is_left(name):
            return None
        document = node.base.get(path) or self._document(read, path)
        unrecorded = node.unrecorded
        if name not in node.records.own and document is not None:
            unrecorded = remote.is_unrecorded(name, document, unknown=node.records.unknown, unrecorded=unrecorded)
        examined = ExaminedDocument(name, path, read.files.get(path), document, None, unrecorded)
        examined = node.records.told(examined)
        if self._run.source is None:
            self._look(examined, remote)
            meant = self._meant(examined, remote)
        else:
            meant, notes = self._run.source.meant(examined, remote, self._run.options.accept)
            node.plan.notes += notes
        # Fetch these now, so that a failure counts against this document alone.
        remote.above(name)
        remote.overrides(name)
        return _SourceValues(examined, meant)

    def _look(self, examined: ExaminedDocument, remote: RemoteNode) -> None:
        """Let a server without digests say by the effective data alone whether there is anything to do, if it can."""
        name, document, record = examined.data_source, examined.document, examined.record
        if record is None:
            remote.look(name, None)
        elif document is not None and record.is_plain and document.digest == record.values:
            # Effective data does not reveal an override that equals the node's value, but rendering must know of it.
            rule_set = self._run.rules.rule_set
            has_rules = any(rule.key[0] in document.values for rule in rule_set.rules)
            has_blocks = rule_set.revision and any(block.data_source == name for block in remote.ledger.blocks)
            remote.look(name, None if has_rules or has_blocks else record.values)

    def _render(
        self, node: _Node, details: Node, names: Collection[str], readable: Mapping[str, _SourceValues | None]
    ) -> tuple[RuleSet, Rendering | None]:
        """Render the rules on the values that this run uploads. The rendering is None if nothing is overridden."""
        rules, remote = self._run.rules, node.remote
        sources = {name: source for name, source in readable.items() if source}
        records = {name: source.examined.record for name, source in sources.items() if source.examined.record}
        has_overrides = any(record.hidden for record in records.values()) or any(
            remote.overrides(name) or any(overrides for _, overrides in remote.above(name)) for name in sources
        )
        ledger = remote.ledger if has_overrides or rules.rule_set.revision or remote.has_etags else Ledger()
        rule_set = rules.refresh(ledger)
        if not has_overrides and ledger == Ledger() and not select_rules(rule_set.rules, details, rules.now):
            return rule_set, None
        # A document that this run cannot read still decides where rules go, so its stored values stand in for it.
        values = {name: sources[name].meant.values if name in sources else remote.values(name) for name in names}
        base_values = {path.removesuffix(SUFFIX): document.values for path, document in node.base.items()}
        own_hierarchy = hierarchy.from_json(node.records.hierarchy or remote.hierarchy)
        order = Arrangement(self._run.options.data_sources).arrange(values | base_values, own_hierarchy)
        stacks = {name: [*remote.above(name), (values[name], remote.overrides(name))] for name in names}
        data = NodeData.from_documents(details, order.hierarchy, stacks, ledger)
        uploads = [name for name, source in sources.items() if source.meant.digest != remote.values_digest(name)]
        ledger = track_stale_values(data, {name: remote.values(name) for name in uploads}, records)
        return rule_set, render(replace(data, ledger=ledger), rule_set.rules, rules.now)

    def _check_overrides(
        self, rendering: Rendering, rule_set: RuleSet, documents: Sequence[DocumentWork]
    ) -> Iterator[OverrideWarning]:
        files = {work.data_source: work.document.values for work in documents if work.document}
        yield from check_expiry(rendering, rule_set.rules, files, self._run.rules.now)
        yield from check_states(rendering)
        yield from check_stale_values(rendering)
        # In the stage `pre`, the globals task is still to come.
        if GLOBALS in files and self._run.options.stage is not Stage.PRE:
            yield from check_globals_inputs(files, {work.data_source: work.decision.target for work in documents})

    def _paths(self, node: _Node, mapped: NodeMap) -> dict[str, str]:
        """Return the node's data sources and files, with those that an override may create here."""
        if self._run.source is not None:
            return {name: path for name, path in mapped.sources.items() if path in node.read.files}
        paths = dict(mapped.sources)
        for name in (*self._run.remote.names, *node.remote.concerned):
            path = None if name in paths else mapped.path_of(name)
            if path is not None:
                paths[name] = path
        return paths

    def _base_document(self, read: NodeRead, path: str) -> HieraDocument:
        if path in read.faults:
            raise NodeError(f"its facts can't be read: {read.faults[path].what}", file=path)
        document = self._document(read, path)
        if document is None:
            raise NodeError(f"it has no {path}, so its facts are unknown", file=path)
        return document

    def _document(self, read: NodeRead, path: str) -> HieraDocument | None:
        file, source = read.files.get(path), self._run.source
        if file is None:
            return None
        try:
            return self._reader.read(file.content) if source is None else source.parse(file)
        except DocumentError as error:
            raise error.located(node=read.identity, file=path) from error

    def _decide(self, node: _Node, source: _SourceValues, rendering: Rendering | None) -> DocumentWork:
        run, remote, plan = self._run, node.remote, node.plan
        examined, meant = source
        name, document = examined.data_source, examined.document
        record = examined.record if run.source is None else None
        before_digest = remote.values_digest(name)
        overrides = remote.overrides(name)
        renders = rendering is not None and rendering.is_changed(name)
        if rendering is not None and renders:
            overrides = rendering.update_document(name, overrides)
        decision = decide(document, meant, remote.above(name), overrides, record)
        if run.source is None:
            node.guard.check(examined.path, decision)
        elif document is not None:
            # There is no file to write: assume that it holds what is uploaded, whatever the overrides are.
            decision = replace(decision, write=Write.NONE, target=document.values, hidden={})
        plan.problems += [ambiguous(examined, key, plan.node) for key in meant.ambiguous]
        if run.source is None:
            if record is not None and changed_by_others(before_digest, meant.digest, record):
                plan.notes.append(f"{name}: someone else changed its values in ConfigDB; the node's own replace them")
            if document is not None:
                plan.notes += [f"{examined.path}: {warning}" for warning in document.warnings]
        change = None
        if before_digest != meant.digest or decision.write is not Write.NONE or renders:
            change = describe_change(examined, remote, before_digest, decision, run.rules.masker)
            if rendering is not None:
                change = replace(change, written=add_provenance(change.written, name, rendering), renders=renders)
            if document is not None:
                self._check_safety(node, change, document, decision)
            plan.changes.append(change)
        else:
            plan.unchanged.append(name)
        return DocumentWork(name, examined.path, examined.file, document, decision, record, change, remote.aside(name))

    def _meant(self, examined: ExaminedDocument, remote: RemoteNode) -> Meant:
        name, document, record = examined.data_source, examined.document, examined.record
        needs = needs_stored(document, record) and (record is not None or examined.unrecorded)
        stored, effective = (remote.values(name), remote.effective(name)) if needs else (None, {})
        return what_node_means(document, record, stored, effective, self._run.options.accept)

    def _check_safety(self, node: _Node, change: DocumentChange, document: HieraDocument, decision: Decision) -> None:
        before = node.remote.values(change.data_source) if change.uploads else {}
        share = self._run.options.unsafe_share
        unsafe = unsafe_change(node.plan.node, change, decision, found=document.values, stored=before, share=share)
        if unsafe is not None and unsafe not in self._run.allowed:
            node.plan.unsafe.append(unsafe)
            raise withheld(unsafe)


def _inherit_type_marks(rendering: Rendering, documents: Sequence[DocumentWork]) -> Iterator[DocumentWork]:
    """Keep Ruby's types in blocks that are copied between files: Puppet's ``:undef`` must not become a string (U19)."""
    files = {work.data_source: work.document for work in documents if work.document}
    for work in documents:
        marks = {}
        for key in work.decision.target.keys() - work.decision.meant.values.keys():
            base = find_base_source(rendering.data, get_blocks(rendering.data.values, key), work.data_source)
            if base in files and (mark := files[base].type_marks().get(key)):
                marks[key] = mark
        yield replace(work, inherited_marks=marks) if marks else work


def _hierarchy(read: NodeRead, plan: PlanBuilder) -> Json:
    """Return the hierarchy of the node's ``hiera.yaml``; None if there is none to go by, which the plan notes."""
    if read.hiera_yaml is None:
        return None
    try:
        return hierarchy.to_json(hierarchy.parse(read.hiera_yaml))
    except DocumentError as error:
        plan.notes.append(f"lookups don't follow its hiera.yaml: {error.what}")
        return None
