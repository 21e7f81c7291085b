"""Decide what to do with each document of a node. Planning changes nothing."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, partial
from typing import TypeVar

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST, Document, Json
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath, format_names
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera import hierarchy
from configdb_sync.basics.hiera.data_sources import SUFFIX, NodeMap, map_data_sources_to_files
from configdb_sync.basics.hiera.documents import HieraDocument
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.basics.hiera.layers import LayerBuilder
from configdb_sync.basics.hiera.layouts import NodeFacts, detect_layout, extract_facts
from configdb_sync.basics.hiera.marker import read_marker
from configdb_sync.core.inventory.keys import get_value, is_overlapping
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.debug_log import log_rule_outcomes
from configdb_sync.core.overrides.derived_values import GLOBALS
from configdb_sync.core.overrides.ledger import Ledger
from configdb_sync.core.overrides.node_data import NodeData
from configdb_sync.core.overrides.node_services import find_missing_types
from configdb_sync.core.overrides.rendering import Rendering, find_base_source, get_blocks, render
from configdb_sync.core.overrides.rules import RuleSet, select_active_rules
from configdb_sync.core.overrides.tracking.observations import hash_key_digests
from configdb_sync.core.overrides.tracking.pending import find_pending_sources
from configdb_sync.core.overrides.warnings import (
    OverrideWarning,
    WarningKind,
    find_expiry_warnings,
    find_failure_warnings,
    find_gap_warnings,
    find_globals_input_warnings,
    find_interpolation_warnings,
    find_stale_value_warnings,
    find_state_warnings,
)
from configdb_sync.core.sync.attribute.evidence import collect_evidence, iter_versions
from configdb_sync.core.sync.attribute.hand_edits import build_unrestored_error, is_changed_externally, is_globals_due
from configdb_sync.core.sync.attribute.lost_records import NodeRecords, attach_record, check_node_is_stored
from configdb_sync.core.sync.attribute.origin import Evidence
from configdb_sync.core.sync.attribute.plugin_copies import follow_copies
from configdb_sync.core.sync.decide.changes import PlanBuilder, build_document_change
from configdb_sync.core.sync.decide.decision import (
    Accept,
    Decision,
    FileAction,
    decide_document,
)
from configdb_sync.core.sync.decide.rendered_rules import add_stale_values_to_ledger
from configdb_sync.core.sync.decide.unsafe_changes import (
    build_unknown_origin_error,
    build_unsafe_error,
    find_unsafe_change,
    withhold_shrunken_upload,
)
from configdb_sync.core.sync.diff import DiffMemo, add_provenance
from configdb_sync.core.sync.options import ChangeHandling
from configdb_sync.core.sync.plan import DocumentChange, NodePlan
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.core.sync.read.fingerprint import compute_files_digest, decode_fingerprint
from configdb_sync.core.sync.read.node_hierarchy import read_hierarchy, record_hierarchy
from configdb_sync.core.sync.read.node_identity import IdentityGuard, NodeIdentifier
from configdb_sync.core.sync.report.debug_log import log_attribution, log_decision, log_failure, log_step
from configdb_sync.core.sync.write.file_content import (
    DocumentWork,
    LoadedDocument,
    NodeWork,
    RunContext,
    SourceDocument,
)
from configdb_sync.errors import ConfigDBError, ConfigDBSyncError, DocumentError, NodeError
from configdb_sync.fuel.nodes.node_files import NodeSnapshot, SkippedNode

T = TypeVar("T")


@dataclass(frozen=True)
class _NodeInputs:
    """The inputs that all documents of one node share. ``base_documents`` are the files with its facts, by path."""

    snapshot: NodeSnapshot
    base_documents: Mapping[str, HieraDocument] = field(repr=False)
    guard: IdentityGuard
    records: NodeRecords = field(repr=False)
    remote: RemoteNode
    plan: PlanBuilder
    hierarchy: Json

    @property
    def is_new(self) -> bool:
        """Whether nothing of the node has been uploaded yet."""
        return not self.records.local and not self.remote.has_values


class NodePlanner:
    """Plans the nodes of one run. Thread-safe."""

    def __init__(self, context: RunContext) -> None:
        self._context = context
        self._diff_memo = DiffMemo()
        self._fingerprints = context.records.load_fingerprints()
        self._identifier = NodeIdentifier(context.options, context.roster, context.load_nailgun_data)

    def plan_node(self, snapshot: NodeSnapshot | NodeError) -> NodeWork:
        """Return the work for one node.

        Errors of the node or its documents become problems in its plan. Errors that stop the whole run are raised;
        see ``CircuitBreaker``.
        """
        if isinstance(snapshot, NodeError):
            log_failure(snapshot.node or "?", "all files", snapshot)
            return NodeWork(NodePlan(snapshot.node or "?", problems=(snapshot.detach(),)))
        if isinstance(snapshot, SkippedNode):
            log_step(snapshot.node_id, "skipped", snapshot.reason)
            plan = NodePlan(snapshot.node_id, snapshot.fqdn, notes=(f"skipped: {snapshot.reason}",), is_skipped=True)
            return NodeWork(replace(plan, is_silent=snapshot.is_silent))
        try:
            return self._plan_from_snapshot(snapshot)
        except ConfigDBSyncError as error:
            self._context.breaker.record_failure(error)
            log_failure(snapshot.node_id, "all files", error)
            return NodeWork(NodePlan(snapshot.node_id, problems=(error.with_context(node=snapshot.node_id),)))

    def _open_remote_node(self, levels: LevelPath) -> RemoteNode:
        return RemoteNode(self._context.client, self._context.remote, self._context.options.environment, levels)

    def _compute_files_digest(self, snapshot: NodeSnapshot) -> str | None:
        """Return the files' part of the node's fingerprint, or None if this run must examine the node in any case."""
        context, options = self._context, self._context.options
        # In a stage, a missing file means something else. Accepting a side or restoring may change a node in sync.
        is_plain_run = options.stage is None and options.ambiguity_winner is Accept.NEITHER
        if not context.source.supports_fingerprints or not is_plain_run:
            return None
        nailgun_entry = "" if context.roster is None else context.roster.describe_node(snapshot.node_id)
        return compute_files_digest(snapshot, options.levels, options.data_sources, nailgun_entry)

    def _plan_from_fingerprint(self, node_id: str, files_digest: str) -> tuple[NodeWork | None, RemoteNode | None]:
        """Try to plan a node without parsing its files.

        Return work without changes if the node's fingerprint still matches, else None. The second result is the
        ``RemoteNode`` if one was opened, so that the caller can reuse its cached responses.
        """
        context, encoded_fingerprint = self._context, self._fingerprints.get(node_id)
        fingerprint = None if encoded_fingerprint is None else decode_fingerprint(encoded_fingerprint)
        if fingerprint is None or fingerprint.rules_digest != context.rules.compute_digest(fingerprint.node):
            return None, None
        tracked_keys = context.get_tracked_keys(node_id)
        if context.tracked_keys is not None and fingerprint.keys_digest != hash_key_digests(tracked_keys):
            return None, None
        remote = self._open_remote_node(fingerprint.node.levels)
        if (
            not context.remote.are_owners_active(fingerprint.required_sources)
            or remote.compute_fingerprint_state(files_digest) != fingerprint.state
        ):
            return None, remote
        if context.roster is not None:
            context.roster.check_node_identity(node_id, fingerprint.node.fqdn)
        context.remote.claim_level(fingerprint.node.levels, node_id)
        context.remote.require_data_sources(fingerprint.required_sources)
        plan = NodePlan(
            node_id,
            fingerprint.node.fqdn,
            unchanged_sources=fingerprint.unchanged_sources,
            undeclared_files=fingerprint.undeclared_files,
            notes=fingerprint.notes,
            warnings=fingerprint.warnings,
            inventory_node=fingerprint.node,
        )
        log_step(node_id, "skipped", "its files, rules and data in ConfigDB are unchanged since it was last in sync")
        return NodeWork(plan, remote), remote

    def _plan_from_snapshot(self, snapshot: NodeSnapshot) -> NodeWork:
        """Identify a node from its files and plan its documents. Raises ``ConfigDBSyncError`` if the node fails."""
        context, options, node_id = self._context, self._context.options, snapshot.node_id
        snapshot = context.source.prepare_snapshot(snapshot, context)
        remote: RemoteNode | None = None
        files_digest = self._compute_files_digest(snapshot)
        if files_digest is not None:
            work, remote = self._plan_from_fingerprint(node_id, files_digest)
            if work is not None:
                return work

        # An unreadable file still exists. Taking it for a missing one would empty its values in ConfigDB.
        paths = {*snapshot.files, *(path for path in snapshot.errors if not path.endswith("/"))}
        layout = detect_layout(paths)
        base_documents = {path: self._parse_base_file(snapshot, path) for path in layout.base_files}
        base_values = {path: document.values for path, document in base_documents.items()}
        facts = extract_facts(layout, base_values)
        self._identifier.check(snapshot, facts, layout)
        data_sources = self._identifier.list_data_sources(layout, facts.scope)
        node_map = map_data_sources_to_files(data_sources, facts.scope, paths)
        levels = options.addresses.resolve_facts(facts.scope)
        context.remote.claim_level(levels, node_id)
        if remote is None or remote.levels != levels:
            remote = self._open_remote_node(levels)

        plan = PlanBuilder.from_node_map(node_id, facts.fqdn, node_map)
        for path in node_map.undeclared:
            log_step(node_id, path, "left alone, because it belongs to no data source")
        records = NodeRecords(context.records.load(node_id), context.records.load_newer(node_id))
        node_hierarchy = read_hierarchy(snapshot, remote, plan)
        hierarchy_record = record_hierarchy(node_hierarchy, snapshot, facts, plan, context.source.parse)
        guard = IdentityGuard(layout, base_values, partial(self._identifier.identify, layout))
        node = _NodeInputs(snapshot, base_documents, guard, records, remote, plan, hierarchy_record)

        required_sources = tuple(node_map.sources)
        context.remote.require_data_sources(required_sources)
        rule_set, rendering, documents = self._plan_documents(node, node_map, facts)
        if plan.problems:
            # The hierarchy lists the files that could not be read, and only now are all of them known.
            hierarchy_record = record_hierarchy(node_hierarchy, snapshot, facts, plan, context.source.parse)
        return NodeWork(
            plan=plan.build(),
            remote=remote,
            documents=documents,
            data_sources=required_sources,
            records=records.local,
            outdated_sources=frozenset(records.newer),
            files_digest=files_digest,
            hierarchy=hierarchy_record,
            rule_set=rule_set,
            rendering=rendering,
        )

    def _plan_documents(
        self, node: _NodeInputs, node_map: NodeMap, facts: NodeFacts
    ) -> tuple[RuleSet, Rendering | None, tuple[DocumentWork, ...]]:
        """Derive the node's own values in all documents, render the rules on them, and decide on each document.

        Each step covers all documents before the next begins, because the file that a rule goes to depends on the keys
        of all of them. A document that fails becomes a problem in the plan, and the others go on.
        """
        plan = node.plan
        source_paths = self._map_sources_to_paths(node, node_map)
        loaded_documents = self._load_documents(node, source_paths)
        self._check_stored_data(node, loaded_documents)
        facts = _extract_own_facts(node, loaded_documents) or facts
        plan.inventory_node, role_warnings = self._identifier.build_node(
            facts, node.remote.levels, self._context.rules.rule_set.rules
        )
        plan.warnings += role_warnings
        plan.uses_hiera_backend = _uses_hiera_backend(facts)

        # Rules are rendered on what ConfigDB will hold, so it must be settled first which uploads are withheld.
        loaded_documents |= self._withhold_shrunken_uploads(node, plan.inventory_node, loaded_documents)
        data_sources = {**node_map.sources, **source_paths}
        rule_set, rendering = self._render_rules(node, plan.inventory_node, data_sources, loaded_documents)
        if rendering is not None and self._context.source.supports_writes:
            rendering, corrected_documents = self._follow_plugin_copies(node, rule_set, rendering, loaded_documents)
            loaded_documents |= corrected_documents
        if rendering is not None:
            log_rule_outcomes(rendering, rule_set)

        # Finding the secrets is costly, and only documents that change need it.
        get_masker = cache(partial(self._build_masker, node, loaded_documents, rendering))

        def plan_document(name: str, _path: str) -> DocumentWork | None:
            loaded = loaded_documents[name]
            return None if loaded is None else self._plan_document(node, loaded, rendering, get_masker)

        work_by_source = self._run_for_each_source(
            node, {name: source_paths[name] for name in loaded_documents}, plan_document
        )
        documents = tuple(work for work in work_by_source.values() if work)
        if rendering is not None and self._context.source.supports_writes:
            documents = tuple(_inherit_type_marks(rendering, documents))
            plan.warnings += self._find_override_warnings(rendering, rule_set, documents)
        for error in plan.problems:
            is_unplanned = error.data_source not in work_by_source
            if error.file and is_unplanned and _is_affected_by_overrides(node, error, rendering):
                plan.failed_override_files.append(error.file)
        return rule_set, rendering, documents

    def _check_stored_data(self, node: _NodeInputs, loaded_documents: Mapping[str, LoadedDocument | None]) -> None:
        """Raise ``AmbiguousError`` if ConfigDB lacks what the records say it has (R8)."""
        if self._context.options.accept is not Accept.CONFIGDB and self._has_written_overrides(node, loaded_documents):
            check_node_is_stored(node.remote, node.plan.node, self._context.options.environment)

    def _build_masker(
        self, node: _NodeInputs, loaded_documents: Mapping[str, LoadedDocument | None], rendering: Rendering | None
    ) -> Masker:
        """Return a masker that knows the secrets in every version of the node's documents."""
        masker = self._context.rules.masker
        documents = list(filter(None, loaded_documents.values()))
        for loaded in documents:
            # The rule that said whether such a key is sensitive may have been lost with the record.
            if unrecorded_keys := [*loaded.source.unrecorded_keys, *loaded.source.ambiguous_leaves]:
                masker = masker.with_secrets(keys=unrecorded_keys)
        versions = list(iter_versions(documents, node.remote))
        if rendering is not None:
            versions += rendering.effective.values()
        return masker.with_secrets_in(versions)

    def _can_withhold_upload_alone(self, source: SourceDocument) -> bool:
        """Return whether a file that has lost most keys still gets its overrides. A base file is damaged then (F8)."""
        is_restore = self._context.options.node_changes is ChangeHandling.UNDO
        return self._context.source.supports_writes and not source.evidence.is_base_file and not is_restore

    def _withhold_shrunken_uploads(
        self, node: _NodeInputs, inventory_node: Node, loaded_documents: Mapping[str, LoadedDocument | None]
    ) -> dict[str, LoadedDocument]:
        """Return the shrunken computed files with the values to store, and note in the plan which need approval."""
        context, plan, remote = self._context, node.plan, node.remote
        if plan.uses_hiera_backend and context.options.stage is not None:
            return {}  # Puppet would deploy the old version that ConfigDB keeps.
        shrunken_documents = {}
        for name, stored_values in _fetch_outdated_values(loaded_documents, remote).items():
            loaded = loaded_documents[name]
            if loaded is None or loaded.source.document is None or not self._can_withhold_upload_alone(loaded.source):
                continue
            rules = select_active_rules(context.rules.rule_set.rules, inventory_node, context.rules.now)
            overridden_keys = {rule.key[0] for rule in rules}.union(
                remote.get_overrides(name), *(overrides for _, overrides in remote.get_outer_levels(name))
            )
            withheld = withhold_shrunken_upload(
                plan.node, loaded, stored_values, overridden_keys, context.options.unsafe_share
            )
            if withheld is None:
                continue
            document, change = withheld
            if change not in context.approved_changes or context.options.node_changes is ChangeHandling.KEEP:
                log_step(plan.node, loaded.source.path, "has lost too many keys to be uploaded without approval")
                shrunken_documents[name] = document
                plan.unsafe_changes.append(change)
                plan.problems.append(build_unsafe_error(change, is_upload_only=True))
            else:
                # The operator has reviewed this change, so it is no edit to show in the overview or to restore.
                earlier_edits = loaded.source.values_before_edits
                approved = replace(loaded.node_values, is_changed_on_node=False, values_before_edits=earlier_edits)
                shrunken_documents[name] = loaded._replace(node_values=approved)
        return shrunken_documents

    def _follow_plugin_copies(
        self,
        node: _NodeInputs,
        rule_set: RuleSet,
        rendering: Rendering,
        loaded_documents: Mapping[str, LoadedDocument | None],
    ) -> tuple[Rendering, dict[str, LoadedDocument]]:
        """Correct the overrides that plugins have copied. Return the new rendering, and the documents that changed."""
        documents = {name: loaded for name, loaded in loaded_documents.items() if loaded}
        stored_values = _fetch_outdated_values(documents, node.remote)
        copies, corrected = follow_copies(documents, stored_values, rendering, self._context.options.accept)
        for source, _ in corrected.values():
            log_step(node.plan.node, source.path, "has a copy of an override that has since changed or ended")
        data = rendering.data
        if not corrected and copies == data.ledger.plugin_copies:
            return rendering, {}
        values = {**data.values, **{name: loaded.node_values.values for name, loaded in corrected.items()}}
        data = replace(data, values=values, ledger=replace(data.ledger, plugin_copies=copies))
        return render(data, rule_set, self._context.rules.now), corrected

    def _has_written_overrides(self, node: _NodeInputs, loaded_documents: Mapping[str, LoadedDocument | None]) -> bool:
        """Return whether the node's files contain overrides that runs in this environment wrote."""
        return self._context.source.supports_writes and any(
            node.records.has_own_overrides(source.data_source)
            and source.document is not None
            and source.document.digest != node_values.digest
            for source, node_values in filter(None, loaded_documents.values())
        )

    def _run_for_each_source(
        self, node: _NodeInputs, paths_by_source: Mapping[str, str], step: Callable[[str, str], T]
    ) -> dict[str, T]:
        """Call ``step`` with each data source and its path. Failures go to the plan and are left out of the result."""
        results_by_source = {}
        for data_source, path in paths_by_source.items():
            try:
                results_by_source[data_source] = step(data_source, path)
            except ConfigDBSyncError as error:
                self._context.breaker.record_failure(error)
                log_failure(node.plan.node, path, error)
                node.plan.problems.append(error.with_context(node=node.plan.node, file=path, data_source=data_source))
            else:
                self._context.breaker.record_success()
        return results_by_source

    def _load_documents(self, node: _NodeInputs, paths: Mapping[str, str]) -> dict[str, LoadedDocument | None]:
        """Load a node's documents. The base files come first, because tasks make the others from them (U36)."""
        context = self._context
        base_paths = {name: path for name, path in paths.items() if path in node.base_documents}
        evidence = Evidence(
            is_base_file=True,
            follows_upload=context.options.stage is Stage.PRE,
            load_fuel_values=partial(context.load_nailgun_data, node.plan.node),
            has_secret_rule_ended=context.rules.has_secret_rule_ended,
        )
        loaded = self._run_for_each_source(node, base_paths, partial(self._load_document, node, evidence))
        evidence = collect_evidence(list(filter(None, loaded.values())), node.remote, context.rules.masker)
        other_paths = {name: path for name, path in paths.items() if name not in base_paths}
        loaded |= self._run_for_each_source(node, other_paths, partial(self._load_document, node, evidence))
        return {name: loaded[name] for name in paths if name in loaded}

    def _load_document(
        self, node: _NodeInputs, evidence: Evidence, data_source: str, path: str
    ) -> LoadedDocument | None:
        """Parse a document and derive the node's own values. Return None if this run must skip it."""
        context, snapshot, remote = self._context, node.snapshot, node.remote
        context.remote.check_owner_active(data_source)
        read_error = snapshot.find_error(path)
        if read_error is not None:
            raise read_error.detach()
        if context.options.stage is Stage.PRE and path not in snapshot.files:
            # The deployment may still write the file (U2).
            if (
                remote.get_values_digest(data_source) != EMPTY_DIGEST
                or remote.get_effective_digest(data_source) != EMPTY_DIGEST
            ):
                node.plan.notes.append(f"{path}: the file does not exist yet; the main stage will handle it")
            log_step(node.plan.node, path, "left to the main stage, because it does not exist yet")
            return None
        source = self._read_source(node, evidence, data_source, path)
        node_values, notes = context.source.derive_values(source, remote, context)
        node.plan.notes += notes
        # Fetch these now, so that a failure counts against this document alone.
        remote.get_outer_levels(data_source)
        remote.get_overrides(data_source)
        loaded = LoadedDocument(source, node_values)
        log_attribution(node.plan.node, loaded, remote, context)
        return loaded

    def _read_source(self, node: _NodeInputs, evidence: Evidence, data_source: str, path: str) -> SourceDocument:
        """Parse a file, and add its record and the evidence of who wrote it. ``evidence`` is what files share."""
        context, snapshot, remote = self._context, node.snapshot, node.remote
        document = node.base_documents.get(path) or self._parse_file(snapshot, path)
        source = SourceDocument(
            data_source,
            path,
            snapshot.files.get(path),
            document,
            is_new_node=node.is_new,
            is_deploying=context.roster is None or context.roster.is_deploying(node.plan.node),
            evidence=replace(evidence, is_globals=data_source == GLOBALS),
        )
        if context.source.supports_writes:
            source = attach_record(source, node.records, remote, is_stage=context.options.stage is not None)

        # Only the record shows whether the file is rewritten, so the evidence is completed after it.
        source = replace(source, evidence=replace(source.evidence, is_rewritten=source.is_rewritten))
        if context.options.stage is Stage.MAIN and source.is_rewritten and is_globals_due(source):
            source = replace(source, evidence=replace(source.evidence, is_regenerated=True))
        return source

    def _render_rules(
        self,
        node: _NodeInputs,
        inventory_node: Node,
        data_sources: Collection[str],
        loaded_documents: Mapping[str, LoadedDocument | None],
    ) -> tuple[RuleSet, Rendering | None]:
        """Turn the rules into this node's override documents. The rendering is None if nothing is or was overridden.

        A rule names one leaf, but ConfigDB replaces whole top-level keys. So the rule ``db.port=3307`` on a file with
        ``db: {host: a, port: 3306}`` is rendered as ``db: {host: a, port: 3307}``. If Fuel changes the host, that block
        would hide the new one. Rules are therefore rendered in every run, on the values that it is about to upload.

        The node's *ledger* lists the blocks that came from rules, as opposed to raw overrides. Nothing is stored here.
        """
        rules, remote = self._context.rules, node.remote
        documents = {name: loaded for name, loaded in loaded_documents.items() if loaded}
        records = {name: loaded.source.record for name, loaded in documents.items() if loaded.source.record}
        has_overrides_in_files = any(record.overridden for record in records.values())
        has_overrides = has_overrides_in_files or any(map(remote.has_overrides, documents))

        # Without ETags, even an empty ledger costs a request, so it is read only if something suggests that it exists.
        ledger = Ledger()
        if has_overrides or rules.rule_set.revision or remote.has_etags:
            ledger = remote.ledger
        rule_set = rules.get_current_rules(ledger)
        active_rules = select_active_rules(rule_set.rules, inventory_node, rules.now)
        if not (has_overrides or active_rules or self._may_have_had_overrides(inventory_node, ledger)):
            return rule_set, None

        data = self._collect_rendering_inputs(node, inventory_node, data_sources, documents, ledger)
        # Only this run sees both the old and the new values, so it must note what the overrides make stale.
        replaced_values = {
            name: remote.get_values(name)
            for name, loaded in documents.items()
            if loaded.node_values.digest != remote.get_values_digest(name)
        }
        ledger = add_stale_values_to_ledger(data, replaced_values, records, active_rules)
        return rule_set, render(replace(data, ledger=ledger), rule_set, rules.now)

    def _may_have_had_overrides(self, inventory_node: Node, ledger: Ledger) -> bool:
        """Return whether a node needs a rendering so that the end of an override is recorded, and then deployed."""
        if self._context.options.ambiguity_winner is Accept.CONFIGDB:
            # After a restore, this run may take back an override that only the files remember.
            return True
        return ledger != Ledger() or bool(self._context.get_tracked_keys(inventory_node.id))

    def _collect_rendering_inputs(
        self,
        node: _NodeInputs,
        inventory_node: Node,
        data_sources: Collection[str],
        documents: Mapping[str, LoadedDocument],
        ledger: Ledger,
    ) -> NodeData:
        """Return the node's documents as ConfigDB will have them after the upload, and Hiera's order of them."""
        remote = node.remote
        values: dict[str, Document] = {}
        for name in data_sources:
            if name in documents:
                values[name] = documents[name].node_values.values
            else:
                # A document that this run cannot read still decides where rules go, so its stored values stand in.
                values[name] = remote.get_values(name)

        # The order depends on the node's facts, which Puppet takes from the base files as they are.
        base_values = {path.removesuffix(SUFFIX): document.values for path, document in node.base_documents.items()}
        node_hierarchy = hierarchy.from_json(node.hierarchy or remote.hierarchy)
        order = LayerBuilder(self._context.options.data_sources).order_sources(values | base_values, node_hierarchy)

        levels_by_source = {
            name: [*remote.get_outer_levels(name), (values[name], remote.get_overrides(name))] for name in data_sources
        }
        can_render = self._context.remote.overrides.can_render
        return NodeData.from_documents(
            inventory_node,
            order.hierarchy,
            levels_by_source,
            ledger,
            gaps=order.gaps,
            missing_types=find_missing_types(inventory_node, order.facts.scope, node_hierarchy.option_types),
            can_render=can_render,
        )

    def _find_override_warnings(
        self, rendering: Rendering, rule_set: RuleSet, documents: Sequence[DocumentWork]
    ) -> Iterator[OverrideWarning]:
        """Yield warnings about overrides that are expired, have no effect, or leave stale values on the node."""
        file_values = {work.data_source: work.document.values for work in documents if work.document}
        # A file with only undecided values is not written, so a sync would not make their warning go away.
        changing_files = {work.data_source: work.document.values for work in documents if work.document and work.change}
        yield from find_expiry_warnings(rendering, rule_set.rules, changing_files, self._context.rules.now)
        yield from find_state_warnings(rendering)
        yield from find_failure_warnings(rendering)
        yield from dict.fromkeys(find_gap_warnings(rendering, [*rendering.rules, *rendering.data.raw]))
        yield from find_stale_value_warnings(rendering)
        # Our commands warn when an override is set. That of another tool is first seen here.
        yield from find_interpolation_warnings(
            override for override in rendering.data.raw if find_pending_sources(rendering, override.key)
        )
        # In the pre stage, Fuel's globals task has not run yet.
        if GLOBALS in file_values and self._context.options.stage is not Stage.PRE:
            yield from find_globals_input_warnings(
                file_values, {work.data_source: work.decision.target for work in documents}
            )

    def _map_sources_to_paths(self, node: _NodeInputs, node_map: NodeMap) -> dict[str, str]:
        """Return the path of each of the node's data sources, including files that an override may create."""
        if not self._context.source.supports_writes:
            return {data_source: path for data_source, path in node_map.sources.items() if path in node.snapshot.files}
        paths = dict(node_map.sources)
        for data_source in self._context.remote.data_sources:
            path = None if data_source in paths else node_map.get_path(data_source)
            if path is not None:
                paths[data_source] = path
        return paths

    def _parse_base_file(self, snapshot: NodeSnapshot, path: str) -> HieraDocument:
        """Parse a file that holds the node's facts. Raises ``NodeError`` if it is missing or unreadable."""
        if path in snapshot.errors:
            raise NodeError(f"cannot read the node's facts: {snapshot.errors[path].message}", file=path)
        document = self._parse_file(snapshot, path)
        if document is None:
            raise NodeError(f"the node has no {path}, so its facts are unknown", file=path)
        return document

    def _parse_file(self, snapshot: NodeSnapshot, path: str) -> HieraDocument | None:
        file = snapshot.files.get(path)
        if file is None:
            return None
        try:
            return self._context.source.parse(file)
        except DocumentError as error:
            raise error.with_context(node=snapshot.node_id, file=path) from error

    def _plan_document(
        self, node: _NodeInputs, loaded: LoadedDocument, rendering: Rendering | None, get_masker: Callable[[], Masker]
    ) -> DocumentWork:
        """Decide what to upload and write for one document, and add the outcome to the node's plan."""
        context, remote, plan = self._context, node.remote, node.plan
        source, node_values = loaded
        data_source, document = source.data_source, source.document
        record = source.record
        stored_digest = remote.get_values_digest(data_source)

        # Nothing is stored yet, so the decision rests on the overrides that ConfigDB will have after this run.
        overrides = remote.get_overrides(data_source)
        updates_overrides = rendering is not None and rendering.is_changed(data_source)
        if rendering is not None and updates_overrides:
            overrides = rendering.update_document(data_source, overrides)
        keys_in_force = _list_keys_in_force(loaded, rendering)
        outer_levels = remote.get_outer_levels(data_source)
        decision = decide_document(document, node_values, outer_levels, overrides, record, keys_in_force=keys_in_force)
        if context.source.supports_writes:
            node.guard.check(source.path, decision)
            _report_node_changes(plan, loaded, get_masker)
            plan.notes += _iter_document_notes(loaded, stored_digest, get_masker)
        elif document is not None:
            # There is no file to write: assume that it holds what is uploaded, whatever the overrides are.
            decision = replace(decision, file_action=FileAction.NONE, target=document.values, overridden={})
        log_decision(plan.node, source, decision, stored_digest, context)
        self._report_open_questions(plan, source, decision, get_masker)

        change = None
        if stored_digest != node_values.digest or decision.file_action is not FileAction.NONE or updates_overrides:
            change = build_document_change(source, remote, decision, get_masker(), self._diff_memo)
            if rendering is not None:
                file_changes = add_provenance(change.file_changes, data_source, rendering)
                change = replace(change, file_changes=file_changes, updates_overrides=updates_overrides)
            if document is not None and not self._can_withhold_upload_alone(source):
                self._check_safety(node, change, document, decision)
            plan.changes.append(change)
        else:
            plan.unchanged_sources.append(data_source)
        return DocumentWork(data_source, source.path, source.file, document, decision, record, change)

    def _report_open_questions(
        self, plan: PlanBuilder, source: SourceDocument, decision: Decision, get_masker: Callable[[], Masker]
    ) -> None:
        """Add a problem to the plan for each part of a document that only the user can decide."""
        options, node_values = self._context.options, decision.node_values
        if decision.undecided_leaves:
            masker = get_masker()
            keys = [masker.mask_path(path) for path in decision.undecided_leaves]
            old_values = {path: get_value(node_values.values, path) for path in decision.undecided_leaves}
            has_secret = any(masker.mask(path, value) != value for path, value in old_values.items())
            plan.problems.append(
                build_unknown_origin_error(source, keys, plan.node, options.environment, has_secret=has_secret)
            )
            if has_secret:
                plan.doubtful_secret_files.append(source.path)
        is_uploaded = node_values.kept_values is None
        if (node_values.values_before_edits or not is_uploaded) and options.node_changes is ChangeHandling.UNDO:
            plan.problems.append(
                build_unrestored_error(source, plan.node, options.environment, is_uploaded=is_uploaded)
            )

    def _check_safety(
        self, node: _NodeInputs, change: DocumentChange, document: HieraDocument, decision: Decision
    ) -> None:
        """Raise ``UnsafeError`` and note the change in the plan if it removes too many keys and is not approved."""
        unsafe_change = find_unsafe_change(
            node.plan.node,
            change,
            decision,
            file_values=document.values,
            stored_values=node.remote.get_values(change.data_source) if change.uploads_values else {},
            max_share=self._context.options.unsafe_share,
        )
        if unsafe_change is not None and unsafe_change not in self._context.approved_changes:
            node.plan.unsafe_changes.append(unsafe_change)
            raise build_unsafe_error(unsafe_change)


def _extract_own_facts(node: _NodeInputs, loaded_documents: Mapping[str, LoadedDocument | None]) -> NodeFacts | None:
    """Return the node's facts without overrides, or None if those are invalid.

    Roles come from Fuel's values, so that a rule cannot change which rules apply.
    """
    own_values = {loaded.source.path: loaded.node_values.values for loaded in loaded_documents.values() if loaded}
    try:
        return extract_facts(node.guard.layout, {**node.guard.base, **own_values})
    except NodeError:
        return None


def _fetch_outdated_values(documents: Mapping[str, LoadedDocument | None], remote: RemoteNode) -> dict[str, Document]:
    """Return ConfigDB's values of each document whose own values on the node are different."""
    return {
        source.data_source: remote.get_values(source.data_source)
        for source, node_values in filter(None, documents.values())
        if node_values.kept_values is not None or node_values.digest != remote.get_values_digest(source.data_source)
    }


def _list_keys_in_force(loaded: LoadedDocument, rendering: Rendering | None) -> list[KeyPath]:
    """Return the overridden keys at which a file may keep neither a change nor a value of unknown origin (F8)."""
    source, node_values = loaded
    if rendering is None or (not node_values.unknown_leaves and node_values.kept_values is None):
        return []
    keys = rendering.list_overridden_keys(source.data_source)
    # If the recorded values lack a key, its rule goes to another file. A value that stayed here could hide it.
    hiding_paths = [
        path
        for path in node_values.unknown_leaves
        for rule in rendering.applied.get(path[0], ())
        if rule.data_source is None and is_overlapping(rule.key, path)
    ]
    return [*keys, *hiding_paths]


def _uses_hiera_backend(node_facts: NodeFacts) -> bool:
    """Return whether the plugin's settings on a node meet the condition of the task ``configdb_hiera_on``."""
    settings = node_facts.scope.get("configdb-sync")
    return get_value(settings, ("hiera_backend",)) is True and get_value(settings, ("configdb",)) != "embedded"


def _is_affected_by_overrides(node: _NodeInputs, error: ConfigDBSyncError, rendering: Rendering | None) -> bool:
    """Return whether a file that could not be planned has an override, needs one, or may hide one (F8)."""
    data_source, file = error.data_source or "", node.snapshot.files.get(error.file or "")
    content = b"" if file is None else file.content
    record = node.records.local.get(data_source)
    if read_marker(content) is not None or (file is None and record is not None and record.overridden):
        return True
    if rendering is None:
        return isinstance(error, ConfigDBError) or node.remote.has_overrides(data_source)
    # Puppet may be able to read a file that we cannot parse, so only its text can show what it hides.
    may_hide_override = any(_may_define_key(content, key[0]) for key in rendering.targets)
    return may_hide_override or bool(rendering.list_overridden_keys(data_source))


def _may_define_key(content: bytes, key: str) -> bool:
    """Return whether YAML text has a key at any depth. ``lma::debug`` and ``debug_level`` are not ``debug``."""
    pattern = rf"""(?<![\w:./-]){re.escape(key)}["']?\s*:(?!:)"""
    text_without_comments = re.sub(r"(?m)^[ \t]*#[^\r\n]*", "", content.decode(errors="replace"))
    return re.search(pattern, text_without_comments) is not None


def _report_node_changes(plan: PlanBuilder, loaded: LoadedDocument, get_masker: Callable[[], Masker]) -> None:
    """Tell the user about the changes in a file that do not reach ConfigDB."""
    source, node_values = loaded
    # A withheld upload is already reported as a problem.
    is_withheld = any(change.data_source == source.data_source for change in plan.unsafe_changes)
    if node_values.kept_values is not None and not is_withheld:
        plan.notes.append(f"{source.path}: the changes made on the node were not uploaded")
    for leaf in node_values.edited_leaves:
        key = get_masker().mask_path(leaf.path)
        message = f"{source.path}: {format_key(key)} was edited on the node while overridden; the edit is discarded"
        plan.warnings.append(OverrideWarning(WarningKind.EDITED, key, message, data_source=source.data_source))


def _iter_document_notes(loaded: LoadedDocument, stored_digest: str, get_masker: Callable[[], Masker]) -> Iterator[str]:
    """Yield the plan's notes for a document: changes of uncertain or external origin, and the parser's warnings."""
    source, node_values = loaded
    if node_values.taken_over_leaves:
        keys = format_names(format_key(get_masker().mask_path(path)) for path in node_values.taken_over_leaves)
        yield f"{source.path}: Fuel now has the overridden values of {keys}, so they stay without an override"
    if node_values.unknown_leaves:
        keys = format_names(format_key(get_masker().mask_path(path)) for path in node_values.unknown_leaves)
        yield (
            f"{source.path}: cannot tell who owns the values of {keys}; without an override, you will be asked"
            " whether they are Fuel's own values now"
        )
    if source.record is not None and is_changed_externally(stored_digest, node_values.digest, source.record):
        yield f"{source.data_source}: someone else changed its values in ConfigDB; the node's values replace them"
    if source.document is not None:
        yield from (f"{source.path}: {warning}" for warning in source.document.warnings)


def _inherit_type_marks(rendering: Rendering, documents: Sequence[DocumentWork]) -> Iterator[DocumentWork]:
    """Give each block that rendering copied from another file the Ruby types that it has there.

    For example, Puppet's ``:undef`` must not become a string (U19).
    """
    documents_by_source = {work.data_source: work.document for work in documents if work.document}
    for work in documents:
        marks = {}
        for key in work.decision.target.keys() - work.decision.node_values.values.keys():
            base_source = find_base_source(
                rendering.data, get_blocks(rendering.data.values, key), work.data_source, key
            )
            base_marks = documents_by_source[base_source].get_type_marks() if base_source in documents_by_source else {}
            if mark := base_marks.get(key):
                marks[key] = mark
        yield replace(work, inherited_marks=marks) if marks else work
