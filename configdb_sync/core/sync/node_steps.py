"""Plan the sync of one node by running the read, attribute and decide steps, which make no changes."""

from collections.abc import Collection, Mapping
from dataclasses import replace
from functools import cache, partial

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.optional_steps import Step
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.layouts import NodeFacts, extract_facts
from configdb_sync.core.inventory.keys import get_value, is_overlapping
from configdb_sync.core.overrides.model.tenant_secrets import find_plugin_blocks
from configdb_sync.core.overrides.render.derived_values import GLOBALS
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.overrides.report.debug_log import log_rule_outcomes
from configdb_sync.core.sync.attribute.base_values import NodeValues
from configdb_sync.core.sync.attribute.documents import load_documents
from configdb_sync.core.sync.attribute.evidence import iter_versions
from configdb_sync.core.sync.decide.changes import add_change, decide_with_overrides
from configdb_sync.core.sync.decide.decision import Decision
from configdb_sync.core.sync.decide.newer_overrides import iter_acceptance_warnings, iter_dispute_errors
from configdb_sync.core.sync.decide.override_warnings import find_override_warnings
from configdb_sync.core.sync.decide.plan_notes import add_notes_and_problems
from configdb_sync.core.sync.decide.rendered_rules import follow_plugin_copies, render_rules
from configdb_sync.core.sync.decide.unsafe_changes import withhold_shrunken_uploads
from configdb_sync.core.sync.decide.unsynced_files import find_undeclared_overrides, is_affected_by_overrides
from configdb_sync.core.sync.node_log import log_failure, log_step
from configdb_sync.core.sync.options import Accept
from configdb_sync.core.sync.plan import NodePlan
from configdb_sync.core.sync.read.context import RunContext
from configdb_sync.core.sync.read.node import OpenNode, open_node
from configdb_sync.core.sync.read.node_identity import NodeIdentifier
from configdb_sync.core.sync.report.debug_log import log_attribution, log_decision
from configdb_sync.core.sync.write.apply import NodeWork
from configdb_sync.errors import ConfigDBSyncError, NodeError
from configdb_sync.fuel.nodes.node_files import NodeSnapshot, SkippedNode
from configdb_sync.fuel.nodes.selection import NOT_DEPLOYED_REASON


def plan_node(context: RunContext, snapshot: NodeSnapshot | NodeError) -> NodeWork:
    """Return the plan for one node, together with the data needed to apply it. Thread-safe.

    Errors that affect only this node or its documents are recorded as problems in the plan. Errors that must stop the
    whole sync are raised (see ``CircuitBreaker``).
    """
    if isinstance(snapshot, NodeError):
        log_failure(snapshot.node or "?", "all files", snapshot)
        return NodeWork(NodePlan(snapshot.node or "?", problems=(snapshot.detach(),)))
    if not isinstance(snapshot, SkippedNode) and _awaits_globals_task(context, snapshot):
        snapshot = SkippedNode(snapshot.node_id, {}, {}, NOT_DEPLOYED_REASON, None, is_undeployed=True)
    if isinstance(snapshot, SkippedNode):
        log_step(snapshot.node_id, "skipped", snapshot.reason)
        plan = NodePlan(snapshot.node_id, snapshot.fqdn, notes=(f"skipped: {snapshot.reason}",), is_skipped=True)
        return NodeWork(replace(plan, is_silent=snapshot.is_silent, is_undeployed=snapshot.is_undeployed))
    try:
        node = open_node(context, snapshot)
        return NodeWork(node) if isinstance(node, NodePlan) else _plan_documents(node)
    except ConfigDBSyncError as error:
        context.breaker.record_failure(error)
        log_failure(snapshot.node_id, "all files", error)
        return NodeWork(NodePlan(snapshot.node_id, problems=(error.with_context(node=snapshot.node_id),)))


def _awaits_globals_task(context: RunContext, snapshot: NodeSnapshot) -> bool:
    """Return whether a node's first deployment since its installation ended before the ``globals`` task.

    Syncing such a node would report its missing files as edits, or create them only to hold overrides.
    """
    run, node_id = context.run, snapshot.node_id
    is_needed = run.options.stage is Stage.PRE or node_id in run.options.nodes
    if snapshot.has_globals or is_needed or not run.source.supports_writes:
        return False
    if run.node_list is not None and run.node_list.may_be_unfinished(node_id):
        return True
    # Nailgun reports a node as ready after any successful task, so its status does not prove that `globals` has run.
    return run.options.stage is None and node_id in context.erased_ids and GLOBALS in context.records.load(node_id)


def _plan_documents(node: OpenNode) -> NodeWork:
    """Derive the base values of the node's documents, apply the rules, and decide how to sync each document.

    Each step processes all documents before the next step begins, because choosing the target files of a rule requires
    the keys of every document.
    """
    plan, paths = node.plan, node.map_sources_to_paths()
    documents = load_documents(node, paths)
    with node.optional_steps.guard(Step.REPORT):
        for node_values in documents.values():
            log_attribution(node, node_values)

    facts = _extract_base_facts(node, documents) or node.facts
    identifier, rules = NodeIdentifier(node.context.run), node.context.rules.rule_set.rules
    plan.inventory_node, role_warnings = identifier.build_node(facts, node.remote.levels, rules)
    plan.warnings += tuple(role_warnings)
    plan.is_undeployed = (
        node.options.stage is Stage.PRE and GLOBALS in node.records.local and not node.snapshot.has_globals
    )
    plan.uses_hiera_backend = _uses_hiera_backend(facts)
    for base_document in node.base_documents.values():
        plan.plugin_blocks += tuple(find_plugin_blocks(base_document.values))

    # Determine the withheld uploads first, because rules are rendered from the values that ConfigDB will contain.
    documents |= withhold_shrunken_uploads(node, plan.inventory_node, documents)
    rule_set, rendering = render_rules(node, plan.inventory_node, {**node.node_map.sources, **paths}, documents)
    if rendering is not None and node.supports_writes:
        rendering, corrected_documents = follow_plugin_copies(node, rule_set, rendering, documents)
        documents |= corrected_documents
    if rendering is not None:
        with node.optional_steps.guard(Step.REPORT):
            log_rule_outcomes(rendering, rule_set)

    decisions = _decide_documents(node, documents, rendering)
    # With `--accept-node`, the disputed values become rules at the end of the sync, which ends their warnings.
    if rendering is not None and rendering.disputes and node.options.accept is Accept.NODE:
        with node.optional_steps.guard(Step.WARNINGS):
            plan.warnings += tuple(iter_acceptance_warnings(node, rendering))
    elif rendering is not None and node.supports_writes:
        with node.optional_steps.guard(Step.WARNINGS):
            plan.warnings += tuple(find_override_warnings(node, rendering, decisions))
        if rendering.disputes:
            plan.problems += tuple(iter_dispute_errors(node, rendering))
    for error in plan.problems:
        if error.file and error.data_source not in decisions and is_affected_by_overrides(node, error, rendering):
            plan.failed_override_files += (error.file,)
    if node.supports_writes:
        with node.optional_steps.guard(Step.FINDINGS):
            plan.problems += tuple(find_undeclared_overrides(node, paths))
    return NodeWork(plan, node, decisions, rule_set, rendering)


def _decide_documents(
    node: OpenNode, documents: Mapping[str, NodeValues], rendering: Rendering | None
) -> dict[str, Decision]:
    """Decide how to sync each data source, and update the node's plan. The result omits data sources that fail."""
    # Build the masker lazily. Finding the secrets is expensive, and is needed only for documents that change.
    get_masker = cache(partial(_build_masker, node, documents.values(), rendering))

    def decide(data_source: str) -> Decision:
        decision = decide_with_overrides(node, documents[data_source], rendering)
        with node.optional_steps.guard(Step.REPORT):
            log_decision(node, decision)
        if node.supports_writes:
            add_notes_and_problems(node, decision, get_masker)
        add_change(node, decision, rendering, get_masker)
        return decision

    return node.run_for_each_source({name: node_values.source.path for name, node_values in documents.items()}, decide)


def _build_masker(node: OpenNode, documents: Collection[NodeValues], rendering: Rendering | None) -> Masker:
    """Return a masker that hides the secrets found in any version of the node's documents."""
    masker = node.context.rules.masker
    rules = [*node.context.rules.rule_set.leaves, *node.context.rules.rule_set.former_rules]
    for node_values in documents:
        for key in (*node_values.source.unrecorded_keys, *node_values.source.ambiguous_leaves):
            # The key may have been marked as sensitive by a rule that was lost along with the sync record.
            if not any(is_overlapping(rule.key, key) for rule in rules):
                masker = masker.with_secrets(keys=[key])
    versions = list(iter_versions(documents, node.remote))
    if rendering is not None:
        versions += rendering.effective.values()
    return masker.with_secrets_in(versions)


def _extract_base_facts(node: OpenNode, documents: Mapping[str, NodeValues]) -> NodeFacts | None:
    """Return the node's facts according to its base values, or None if these facts are invalid.

    Overrides are ignored so that a rule cannot change the node's roles, which determine the rules that apply.
    """
    base_values = {node_values.source.path: node_values.values for node_values in documents.values()}
    try:
        return extract_facts(node.guard.layout, {**node.guard.base, **base_values})
    except NodeError:
        return None


def _uses_hiera_backend(node_facts: NodeFacts) -> bool:
    """Return whether the Hiera backend is enabled on a node.

    This mirrors the ``configdb_hiera_on`` task's condition.
    """
    settings = node_facts.scope.get("configdb-sync")
    return get_value(settings, ("hiera_backend",)) is True and get_value(settings, ("configdb",)) != "embedded"
