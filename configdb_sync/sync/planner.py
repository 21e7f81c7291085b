"""Examines one node: from its files to a decision on each of its documents. Nothing is changed anywhere."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from typing import NamedTuple, TypeVar

from configdb_sync.common.jsonvalues import EMPTY_DIGEST, Json
from configdb_sync.common.names import LevelPath
from configdb_sync.errors import ConfigDBSyncError, DocumentError, NodeError
from configdb_sync.hiera import hierarchy
from configdb_sync.hiera.data_sources import SUFFIX, NodeMap, map_node
from configdb_sync.hiera.documents import HieraDocument, HieraReader
from configdb_sync.hiera.layers import LayerBuilder
from configdb_sync.hiera.layouts import NodeFacts, detect_layout, extract_facts
from configdb_sync.inventory.nodes import Node
from configdb_sync.nodes.node_files import NodeSnapshot, SkippedNode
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
from configdb_sync.sync.decision import (
    Decision,
    FileAction,
    NodeValues,
    decide,
    derive_node_values,
    needs_stored_values,
)
from configdb_sync.sync.diff import add_provenance
from configdb_sync.sync.directory_documents import detect_directory_documents
from configdb_sync.sync.fingerprint import compute_files_digest, decode_fingerprint
from configdb_sync.sync.node_identity import IdentityGuard, NodeIdentifier
from configdb_sync.sync.node_overrides import track_stale_values
from configdb_sync.sync.node_work import DocumentWork, NodeWork, RunContext, SourceDocument
from configdb_sync.sync.plan import DocumentChange, NodePlan
from configdb_sync.sync.plan_builder import PlanBuilder, describe_change
from configdb_sync.sync.record_recovery import OtherEnvironments, RecordResolver, is_changed_externally
from configdb_sync.sync.remote_node import RemoteNode, TakeoverNode
from configdb_sync.sync.run_options import Stage
from configdb_sync.sync.safety_checks import build_ambiguous_error, build_unsafe_error, find_unsafe_change

T = TypeVar("T")


@dataclass(frozen=True)
class _NodeInputs:
    """What is known of a node as a whole."""

    read: NodeSnapshot
    base: Mapping[str, HieraDocument] = field(repr=False)
    guard: IdentityGuard
    records: RecordResolver = field(repr=False)
    remote: RemoteNode
    plan: PlanBuilder

    @cached_property
    def has_lost_records(self) -> bool:
        """Whether values of the node were uploaded, and no record of it is left anywhere."""
        return self.records.is_unknown_node and self.remote.has_values


class _SourceValues(NamedTuple):
    """A document that the run works on, and the node's own values in it."""

    examined: SourceDocument
    node_values: NodeValues


class NodePlanner:
    """Examines the nodes of one run. Safe for several threads."""

    def __init__(self, run: RunContext) -> None:
        self._context = run
        self._reader = HieraReader()
        self._fingerprints = run.records.load_fingerprints()
        self._identifier = NodeIdentifier(run.options, run.roster)
        self._other_environments = OtherEnvironments(run.client, run.options.environment)

    def plan_node(self, read: NodeSnapshot | NodeError) -> NodeWork:
        """Return what is to be done with a node.

        What is wrong with the node or one of its documents is in the plan's problems; what concerns the whole run
        is raised (``CircuitBreaker``).
        """
        if isinstance(read, NodeError):
            return NodeWork(NodePlan(read.node or "?", problems=(read,)))
        if isinstance(read, SkippedNode):
            plan = NodePlan(read.node_id, read.fqdn, notes=(f"skipped: {read.reason}",), is_skipped=True)
            return NodeWork(plan)
        try:
            return self._plan_node(read)
        except ConfigDBSyncError as error:
            self._context.breaker.record_failure(error)
            return NodeWork(NodePlan(read.node_id, problems=(error.with_context(node=read.node_id),)))

    def _open_remote(self, levels: LevelPath) -> RemoteNode:
        return RemoteNode(self._context.client, self._context.remote, self._context.options.environment, levels)

    def _plan_from_fingerprint(self, read: NodeSnapshot, files: str) -> tuple[NodeWork | None, RemoteNode | None]:
        """Return a node's work if its fingerprint says that there is none, and what was read of ConfigDB for that."""
        run, body = self._context, self._fingerprints.get(read.node_id)
        fingerprint = None if body is None else decode_fingerprint(body)
        if fingerprint is None or fingerprint.rules_digest != run.rules.compute_digest(fingerprint.node):
            return None, None
        remote = self._open_remote(fingerprint.node.levels)
        if not run.remote.can_sync(fingerprint.required_sources) or remote.compute_state(files) != fingerprint.state:
            return None, remote
        if run.roster is not None:
            run.roster.check(read.node_id, fingerprint.node.fqdn)
        run.remote.claim_level(fingerprint.node.levels, read.node_id)
        run.remote.require(fingerprint.required_sources)
        plan = NodePlan(
            read.node_id,
            fingerprint.node.fqdn,
            unchanged_sources=fingerprint.unchanged_sources,
            undeclared_files=fingerprint.undeclared_files,
            notes=fingerprint.notes,
            warnings=fingerprint.warnings,
            inventory_node=fingerprint.node,
        )
        return NodeWork(plan, remote), remote

    def _plan_node(self, read: NodeSnapshot) -> NodeWork:
        run, options = self._context, self._context.options
        files: str | None = None
        remote: RemoteNode | None = None
        if run.source is not None:
            read = run.source.files(read, run)
        elif options.stage is None:
            files = compute_files_digest(read, options.levels, options.data_sources)
        if files is not None:
            work, remote = self._plan_from_fingerprint(read, files)
            if work is not None:
                return work
        paths = {*read.files, *(path for path in read.errors if not path.endswith("/"))}
        layout = detect_layout(paths)
        base = {path: self._parse_base_file(read, path) for path in layout.base_files}
        values = {path: document.values for path, document in base.items()}
        facts = extract_facts(layout, values)
        self._identifier.check(read, facts, layout)
        sources = self._identifier.list_data_sources(layout, facts.scope)
        mapped = map_node(sources, facts.scope, paths)
        levels = options.addresses.resolve_facts(facts.scope)
        run.remote.claim_level(levels, read.node_id)
        if remote is None or remote.levels != levels:
            remote = self._open_remote(levels)
        plan = PlanBuilder.from_map(read.node_id, facts.fqdn, mapped)
        own, elsewhere = run.records.load(read.node_id), run.records.load_from_other_environments(read.node_id)
        if run.source is None:
            directories = detect_directory_documents(mapped, sources, paths, run.remote.data_sources)
            if directories is not None:
                remote = TakeoverNode(remote, directories, own or remote.get_records())
                plan.moves, plan.stranded_overrides = remote.moves, remote.stranded
                plan.notes += remote.notes
        order = _read_hierarchy(read, plan)
        records = RecordResolver(own, elsewhere, remote, order)
        if run.source is None:
            records = replace(records, others=self._other_environments.of_node(levels, facts.scope).of)
        guard = IdentityGuard(layout, values, partial(self._identifier.identify, layout))
        node = _NodeInputs(read, base, guard, records, remote, plan)
        wanted = tuple(dict.fromkeys([*mapped.sources, *(move.data_source for move in plan.moves)]))
        run.remote.require(wanted)
        rule_set, rendering, documents = self._plan_documents(node, mapped, facts)
        fresh = records.is_unknown_node and not node.has_lost_records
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
        self, node: _NodeInputs, mapped: NodeMap, facts: NodeFacts
    ) -> tuple[RuleSet, Rendering | None, tuple[DocumentWork, ...]]:
        """Find the node's own values in all documents, render the rules on them, and decide on each document."""
        plan = node.plan
        source_paths = self._list_paths(node, mapped)
        readable = self._try_each(node, source_paths, partial(self._read_source, node))
        own_base = {source.examined.path: source.node_values.values for source in readable.values() if source}
        with suppress(NodeError):
            # Roles come from Fuel's values, so that a rule cannot change which rules apply.
            facts = extract_facts(node.guard.layout, {**node.guard.base, **own_base})
        plan.inventory_node = Node.from_facts(facts, node.remote.levels)
        rule_set, rendering = self._render(node, plan.inventory_node, {**mapped.sources, **source_paths}, readable)
        decided = self._try_each(
            node,
            {name: source_paths[name] for name in readable},
            lambda name, _: None if (source := readable[name]) is None else self._decide(node, source, rendering),
        )
        documents = tuple(document for document in decided.values() if document)
        # An override is only moved together with its file.
        plan.moves = tuple(move for move in plan.moves if move.data_source in decided)
        if rendering is not None and self._context.source is None:
            documents = tuple(_inherit_type_marks(rendering, documents))
            plan.warnings += self._check_overrides(rendering, rule_set, documents)
        return rule_set, rendering, documents

    def _try_each(self, node: _NodeInputs, paths: Mapping[str, str], step: Callable[[str, str], T]) -> dict[str, T]:
        """Call ``step`` with each data source and its path. Failures go to the plan and are left out of the result."""
        results = {}
        for name, path in paths.items():
            try:
                results[name] = step(name, path)
            except ConfigDBSyncError as error:
                self._context.breaker.record_failure(error)
                node.plan.problems.append(error.with_context(node=node.plan.node, file=path, data_source=name))
            else:
                self._context.breaker.record_success()
        return results

    def _read_source(self, node: _NodeInputs, name: str, path: str) -> _SourceValues | None:
        """Return a document with the node's own values in it, or None if this run must leave it alone."""
        read, remote = node.read, node.remote
        self._context.remote.check_owner(name)
        remote.check_conflicts(name)
        fault = read.find_error(path)
        if fault is not None:
            raise fault
        if self._context.options.stage is Stage.PRE and path not in read.files:
            # The deployment may still write the file (U2).
            if remote.get_values_digest(name) != EMPTY_DIGEST or remote.get_effective_digest(name) != EMPTY_DIGEST:
                node.plan.notes.append(f"{path}: the file doesn't exist yet; it is left to the stage main")
            return None
        if remote.is_directory_only(name):
            return None
        document = node.base.get(path) or self._parse_file(read, path)
        unrecorded = node.has_lost_records
        if name not in node.records.local and document is not None:
            unrecorded = remote.has_lost_record(
                name, document, unknown=node.records.is_unknown_node, unrecorded=unrecorded
            )
        examined = SourceDocument(name, path, read.files.get(path), document, None, unrecorded)
        examined = node.records.attach_record(examined)
        if self._context.source is None:
            self._probe_effective(examined, remote)
            meant = self._meant(examined, remote)
        else:
            meant, notes = self._context.source.meant(examined, remote, self._context.options.accept)
            node.plan.notes += notes
        # Fetch these now, so that a failure counts against this document alone.
        remote.get_outer_levels(name)
        remote.get_overrides(name)
        return _SourceValues(examined, meant)

    def _probe_effective(self, examined: SourceDocument, remote: RemoteNode) -> None:
        """Let a server without digests say by the effective data alone whether there is anything to do, if it can."""
        name, document, record = examined.data_source, examined.document, examined.record
        if record is None:
            remote.probe_effective(name, None)
        elif document is not None and record.is_plain and document.digest == record.values_digest:
            # Effective data does not reveal an override that equals the node's value, but rendering must know of it.
            rule_set = self._context.rules.rule_set
            has_rules = any(rule.key[0] in document.values for rule in rule_set.rules)
            has_blocks = rule_set.revision and any(block.data_source == name for block in remote.ledger.blocks)
            remote.probe_effective(name, None if has_rules or has_blocks else record.values_digest)

    def _render(
        self, node: _NodeInputs, details: Node, names: Collection[str], readable: Mapping[str, _SourceValues | None]
    ) -> tuple[RuleSet, Rendering | None]:
        """Render the rules on the values that this run uploads. The rendering is None if nothing is overridden."""
        rules, remote = self._context.rules, node.remote
        sources = {name: source for name, source in readable.items() if source}
        records = {name: source.examined.record for name, source in sources.items() if source.examined.record}
        has_overrides = any(record.overridden for record in records.values()) or any(
            remote.get_overrides(name) or any(overrides for _, overrides in remote.get_outer_levels(name))
            for name in sources
        )
        ledger = remote.ledger if has_overrides or rules.rule_set.revision or remote.has_etags else Ledger()
        rule_set = rules.refresh(ledger)
        if not has_overrides and ledger == Ledger() and not select_rules(rule_set.rules, details, rules.now):
            return rule_set, None
        # A document that this run cannot read still decides where rules go, so its stored values stand in for it.
        values = {
            name: sources[name].node_values.values if name in sources else remote.get_values(name) for name in names
        }
        base_values = {path.removesuffix(SUFFIX): document.values for path, document in node.base.items()}
        own_hierarchy = hierarchy.from_json(node.records.hierarchy or remote.hierarchy)
        order = LayerBuilder(self._context.options.data_sources).order_sources(values | base_values, own_hierarchy)
        stacks = {name: [*remote.get_outer_levels(name), (values[name], remote.get_overrides(name))] for name in names}
        data = NodeData.from_documents(details, order.hierarchy, stacks, ledger)
        uploads = [
            name for name, source in sources.items() if source.node_values.digest != remote.get_values_digest(name)
        ]
        ledger = track_stale_values(data, {name: remote.get_values(name) for name in uploads}, records)
        return rule_set, render(replace(data, ledger=ledger), rule_set.rules, rules.now)

    def _check_overrides(
        self, rendering: Rendering, rule_set: RuleSet, documents: Sequence[DocumentWork]
    ) -> Iterator[OverrideWarning]:
        files = {work.data_source: work.document.values for work in documents if work.document}
        yield from check_expiry(rendering, rule_set.rules, files, self._context.rules.now)
        yield from check_states(rendering)
        yield from check_stale_values(rendering)
        # In the stage `pre`, the globals task is still to come.
        if GLOBALS in files and self._context.options.stage is not Stage.PRE:
            yield from check_globals_inputs(files, {work.data_source: work.decision.target for work in documents})

    def _list_paths(self, node: _NodeInputs, mapped: NodeMap) -> dict[str, str]:
        """Return the node's data sources and files, with those that an override may create here."""
        if self._context.source is not None:
            return {name: path for name, path in mapped.sources.items() if path in node.read.files}
        paths = dict(mapped.sources)
        for name in (*self._context.remote.data_sources, *node.remote.move_targets):
            path = None if name in paths else mapped.get_path(name)
            if path is not None:
                paths[name] = path
        return paths

    def _parse_base_file(self, read: NodeSnapshot, path: str) -> HieraDocument:
        if path in read.errors:
            raise NodeError(f"its facts can't be read: {read.errors[path].message}", file=path)
        document = self._parse_file(read, path)
        if document is None:
            raise NodeError(f"it has no {path}, so its facts are unknown", file=path)
        return document

    def _parse_file(self, read: NodeSnapshot, path: str) -> HieraDocument | None:
        file, source = read.files.get(path), self._context.source
        if file is None:
            return None
        try:
            return self._reader.read(file.content) if source is None else source.parse(file)
        except DocumentError as error:
            raise error.with_context(node=read.node_id, file=path) from error

    def _decide(self, node: _NodeInputs, source: _SourceValues, rendering: Rendering | None) -> DocumentWork:
        run, remote, plan = self._context, node.remote, node.plan
        examined, meant = source
        name, document = examined.data_source, examined.document
        record = examined.record if run.source is None else None
        before_digest = remote.get_values_digest(name)
        overrides = remote.get_overrides(name)
        renders = rendering is not None and rendering.is_changed(name)
        if rendering is not None and renders:
            overrides = rendering.update_document(name, overrides)
        decision = decide(document, meant, remote.get_outer_levels(name), overrides, record)
        if run.source is None:
            node.guard.check(examined.path, decision)
        elif document is not None:
            # There is no file to write: assume that it holds what is uploaded, whatever the overrides are.
            decision = replace(decision, write=FileAction.NONE, target=document.values, hidden={})
        plan.problems += [build_ambiguous_error(examined, key, plan.node) for key in meant.ambiguous_keys]
        if run.source is None:
            if record is not None and is_changed_externally(before_digest, meant.digest, record):
                plan.notes.append(f"{name}: someone else changed its values in ConfigDB; the node's own replace them")
            if document is not None:
                plan.notes += [f"{examined.path}: {warning}" for warning in document.warnings]
        change = None
        if before_digest != meant.digest or decision.write is not FileAction.NONE or renders:
            change = describe_change(examined, remote, before_digest, decision, run.rules.masker)
            if rendering is not None:
                change = replace(
                    change, file_changes=add_provenance(change.file_changes, name, rendering), updates_overrides=renders
                )
            if document is not None:
                self._check_safety(node, change, document, decision)
            plan.changes.append(change)
        else:
            plan.unchanged_sources.append(name)
        return DocumentWork(
            name, examined.path, examined.file, document, decision, record, change, remote.get_directory_keys(name)
        )

    def _meant(self, examined: SourceDocument, remote: RemoteNode) -> NodeValues:
        name, document, record = examined.data_source, examined.document, examined.record
        needs = needs_stored_values(document, record) and (record is not None or examined.has_lost_record)
        stored, effective = (remote.get_values(name), remote.get_effective(name)) if needs else (None, {})
        return derive_node_values(document, record, stored, effective, self._context.options.accept)

    def _check_safety(
        self, node: _NodeInputs, change: DocumentChange, document: HieraDocument, decision: Decision
    ) -> None:
        before = node.remote.get_values(change.data_source) if change.uploads_values else {}
        share = self._context.options.unsafe_share
        unsafe = find_unsafe_change(
            node.plan.node, change, decision, file_values=document.values, stored=before, share=share
        )
        if unsafe is not None and unsafe not in self._context.approved:
            node.plan.unsafe_changes.append(unsafe)
            raise build_unsafe_error(unsafe)


def _inherit_type_marks(rendering: Rendering, documents: Sequence[DocumentWork]) -> Iterator[DocumentWork]:
    """Keep Ruby's types in blocks that are copied between files: Puppet's ``:undef`` must not become a string (U19)."""
    files = {work.data_source: work.document for work in documents if work.document}
    for work in documents:
        marks = {}
        for key in work.decision.target.keys() - work.decision.node_values.values.keys():
            base = find_base_source(rendering.data, get_blocks(rendering.data.values, key), work.data_source)
            if base in files and (mark := files[base].get_type_marks().get(key)):
                marks[key] = mark
        yield replace(work, inherited_marks=marks) if marks else work


def _read_hierarchy(read: NodeSnapshot, plan: PlanBuilder) -> Json:
    """Return the hierarchy of the node's ``hiera.yaml``; None if there is none to go by, which the plan notes."""
    if read.hiera_yaml is None:
        return None
    try:
        return hierarchy.to_json(hierarchy.parse(read.hiera_yaml))
    except DocumentError as error:
        plan.notes.append(f"lookups don't follow its hiera.yaml: {error.message}")
        return None
