"""Decide the status of each data source and of each node's files. No other module makes this decision.

Everything that is known about an environment is converted to *reasons*. A file or a data source has the worst status
of the reasons that apply to it, and its details list them. This module performs no I/O.

A data source can move to another tenant at any time, and takes its details along. The details therefore consist of node
IDs, fixed phrases, and the errors in the data source's own files or in files that have no owner.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import NamedTuple

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.basics.hiera.layers import BASE_SOURCES
from configdb_sync.core.overrides.tracking.states import DeploymentState, TrackedNode
from configdb_sync.infrastructure.store.runs import DIED, RUNNING, Problem, StoredRun
from configdb_sync.infrastructure.store.sync_states import SyncMatrix, SyncState
from configdb_sync.operations.findings.model import (
    ERASED_TEXT,
    FAILED_CHECK_CODES,
    HEADLINES,
    STOPPED_TEXT,
    UNCHECKED_TEXT,
    Finding,
    FindingKind,
)
from configdb_sync.tenants.status import UNKNOWN_PREFIX, Status, StatusUpdate, describe_running_sync, join_details

STATUS_BY_FINDING: Mapping[FindingKind, Status | None] = {
    FindingKind.WITHHELD: Status.ERROR,
    FindingKind.UNKNOWN_ORIGIN: Status.ERROR,
    FindingKind.VALUE_FAILED: Status.ERROR,
    FindingKind.SERVICE_DOWN: Status.ERROR,
    FindingKind.ROLLOUT_INTERRUPTED: Status.ERROR,
    FindingKind.STAGE_MISSED: Status.ERROR,
    FindingKind.ENVIRONMENT_DELETED: Status.ERROR,
    FindingKind.PLUGIN_DISABLED: Status.ERROR,
    FindingKind.PENDING: Status.BUILD,
    FindingKind.DRIFT: Status.BUILD,
    FindingKind.ROLLOUT_UNFINISHED: Status.BUILD,
    # These do not contradict that the files match ConfigDB, so they only appear in the details.
    FindingKind.OVERRIDE_WITHOUT_EFFECT: Status.ACTIVE,
    FindingKind.VALUE_HELD_BACK: Status.ACTIVE,
    FindingKind.GLOBALS_STALE: Status.ACTIVE,
    FindingKind.ROLE_MISMATCH: Status.ACTIVE,
    FindingKind.INTERNAL_ERROR: Status.ACTIVE,
    # These make the status unknown. See `_explain_failed_check`.
    FindingKind.CONFIGDB_UNAVAILABLE: None,
    FindingKind.NODES_UNAVAILABLE: None,
    FindingKind.NOT_WATCHED: None,
    # These repeat the nodes' problems, the last run and the key states, which are known even without the watcher.
    FindingKind.NODE_FAILED: None,
    FindingKind.RUN_FAILED: None,
    FindingKind.OVERRIDE_EXPIRED: None,
    FindingKind.NOT_DEPLOYED: None,
    # These say nothing about the current contents of the files.
    FindingKind.EDIT_UPLOADED: None,
    FindingKind.NODE_WITHOUT_RUN: None,
    FindingKind.RUN_MISSING: None,
}
"""The status that an open finding causes. None means that the finding itself is ignored."""

_PHRASES = {
    **HEADLINES,
    FindingKind.WITHHELD: "changes are withheld until an operator has approved and synced them",
    FindingKind.DRIFT: "a file was edited, and differs from ConfigDB until the next sync",
    FindingKind.CONFIGDB_UNAVAILABLE: "ConfigDB was unavailable",
    FindingKind.NODES_UNAVAILABLE: "no node could be reached",
    FindingKind.NOT_WATCHED: "the watcher's last check failed",
    FindingKind.ENVIRONMENT_DELETED: "the environment was deleted in Fuel",
    FindingKind.PLUGIN_DISABLED: "the plugin is disabled, so Fuel's deployments remove the overrides",
}
_WORST_TO_BEST = (Status.ERROR, Status.BUILD, None, Status.ACTIVE)
"""A failed check takes away only ACTIVE, because a known fault or a waiting change is true without a check."""
_NODE_FAILURE_OUTCOMES = frozenset(
    code.name for code in (ExitCode.PARTIAL, ExitCode.UNSAFE, ExitCode.ENVIRONMENT, ExitCode.NODES)
)
"""The outcomes of a sync that processed all its nodes, although some of them failed."""


@dataclass(frozen=True)
class EnvironmentFacts:
    """What the state database knows about an environment.

    Attributes:
        matrix: The result of each file's last sync or check, and the latest run.
        owned_sources: The data sources in the tenant registry.
        findings: The open findings.
        tracked_nodes: The states of the overridden keys, by node ID, without removed and erased nodes.
        unchecked_ids: The nodes that their last sync or check skipped, for example because they were offline.
        checked_at: The time when the watcher last finished comparing the nodes with ConfigDB.
        is_watcher_overdue: Whether the watcher service has stopped running, although nobody has turned it off.
        has_failed_nodes: Whether any node failed in the latest run.
        erased_ids: The nodes that have no settings until Fuel deploys them.
        has_removed_nodes: Whether any known node has been removed from the environment.
    """

    matrix: SyncMatrix
    owned_sources: Collection[str]
    findings: Sequence[Finding] = ()
    tracked_nodes: Mapping[str, TrackedNode] = field(default_factory=dict)
    unchecked_ids: Collection[str] = ()
    checked_at: datetime | None = None
    is_watcher_overdue: bool = False
    has_failed_nodes: bool = False
    erased_ids: Collection[str] = ()
    has_removed_nodes: bool = False


class Reason(NamedTuple):
    """One cause of a status.

    If ``node`` is None, it concerns all nodes. If ``sources`` is empty, it concerns all of their data sources. A
    ``status`` of None means that nobody knows whether the files match ConfigDB.
    """

    status: Status | None
    text: str
    node: str | None = None
    sources: Collection[str] = ()


@dataclass(frozen=True)
class StatusDecision:
    """The status and details of an environment's data sources and files.

    Attributes:
        sources: The result for each owned data source, by name. The status is None if the data source is unused.
        run_id: The ID of the sync that is running, if any.
        reasons: The reasons by node ID (None for all nodes) and data source.
        valid_until: The time when the next rule expires, if any.
        failed_check: Why the nodes cannot be compared with ConfigDB, or None if they can.
        unchecked_ids: The nodes whose files may have changed unnoticed.
    """

    sources: Mapping[str, StatusUpdate]
    run_id: str | None = None
    reasons: Mapping[tuple[str | None, str], Sequence[Reason]] = field(default_factory=dict, repr=False)
    valid_until: datetime | None = None
    failed_check: str | None = None
    unchecked_ids: Collection[str] = ()

    def get_file_status(self, node_id: str, source: str, state: SyncState | None) -> StatusUpdate:
        """Return the status and details of one node's file. ``state`` is the file's entry in the sync matrix."""
        if state is SyncState.SYNCING:
            return describe_running_sync(self.run_id)
        reasons = [*self.reasons.get((node_id, source), ()), *(self.reasons.get((None, source), ()) if state else ())]
        return _combine(reasons, is_synced=state is not None)


def decide_status(facts: EnvironmentFacts, now: datetime) -> StatusDecision:
    """Return the status of an environment's data sources and files. ``now`` decides which rules have expired.

    While a sync is running, all data sources are BUILD, because the sync may create or repair any of their files.
    """
    matrix = facts.matrix
    sources_by_node: dict[str | None, set[str]] = {
        row.node: {name for name, state in zip(matrix.data_sources, row.states, strict=True) if state}
        for row in matrix.rows
    }
    used_sources = sources_by_node[None] = set().union(*sources_by_node.values())

    reasons_by_file: dict[tuple[str | None, str], list[Reason]] = defaultdict(list)
    reasons_by_source: dict[str, list[Reason]] = defaultdict(list)
    for reason in _iter_reasons(facts, sources_by_node, now):
        for source in _select_sources(reason, facts.owned_sources, sources_by_node):
            reasons_by_file[reason.node, source].append(reason)
            reasons_by_source[source].append(reason)

    if (run := matrix.latest_run) and run.outcome == RUNNING:
        return StatusDecision(
            dict.fromkeys(facts.owned_sources, describe_running_sync(run.id)), run.id, reasons_by_file
        )
    updates = {name: _combine(reasons_by_source[name], is_synced=name in used_sources) for name in facts.owned_sources}
    expiry_times = (entry.time for node in facts.tracked_nodes.values() for entry in node.expiries)
    next_expiry = min((time for time in expiry_times if time > now), default=None)
    failed_check = _explain_failed_check(facts)
    unchecked_ids = {row.node for row in matrix.rows} if failed_check else facts.unchecked_ids
    return StatusDecision(updates, None, reasons_by_file, next_expiry, failed_check, unchecked_ids)


def _select_sources(
    reason: Reason, owned_sources: Collection[str], sources_by_node: Mapping[str | None, set[str]]
) -> set[str]:
    """Return the data sources that a reason applies to.

    A new file or a new node has no data source in the registry yet, but must affect the environment's status. Its
    reason therefore applies to the base files, or to all data sources if nothing has been synced yet.
    """
    named_sources = reason.sources or sources_by_node.get(reason.node, ())
    for sources in (named_sources, sources_by_node[None].intersection(BASE_SOURCES)):
        if any(source in owned_sources for source in sources):
            return {*named_sources, *sources}
    return {*named_sources, *owned_sources}


def _combine(reasons: Sequence[Reason], *, is_synced: bool) -> StatusUpdate:
    """Return the worst status of the reasons, and details that list them, worst first."""
    if not reasons:
        return Status.ACTIVE if is_synced else None, None
    ordered = sorted(reasons, key=lambda reason: _WORST_TO_BEST.index(reason.status))
    node_ids_by_text: dict[str, set[str]] = defaultdict(set)
    for reason in ordered:
        node_ids_by_text[reason.text].update([reason.node] if reason.node else [])
    texts = [
        f"{format_node_ids(node_ids)}: {text}" if node_ids else text for text, node_ids in node_ids_by_text.items()
    ]
    # A file that no longer exists cannot be ACTIVE, but its removal may still wait for a deployment.
    is_unused = not is_synced and ordered[0].status is Status.ACTIVE
    return None if is_unused else ordered[0].status, join_details(texts)


def _iter_reasons(
    facts: EnvironmentFacts, sources_by_node: Mapping[str | None, set[str]], now: datetime
) -> Iterator[Reason]:
    if failed_check := _explain_failed_check(facts):
        yield Reason(None, failed_check)
    if run := facts.matrix.latest_run:
        yield from _explain_run(run, facts)
    for row in facts.matrix.rows:
        sources = sources_by_node[row.node] or sources_by_node[None]
        for problem in row.problems:
            yield from _explain_problem(row.node, problem, sources, facts.owned_sources)
        if row.node in facts.unchecked_ids and not failed_check:
            yield Reason(Status.ACTIVE, UNCHECKED_TEXT, row.node)
    for node_id in facts.erased_ids:
        yield Reason(Status.ACTIVE, ERASED_TEXT, node_id)
    if facts.has_removed_nodes and not (facts.matrix.rows or facts.erased_ids):
        yield Reason(Status.ACTIVE, "all nodes have been removed")
    for node_id in sorted(facts.tracked_nodes, key=natural_sort_key):
        yield from _explain_keys(node_id, facts.tracked_nodes[node_id].apply_expiries(now))
    yield from _explain_findings(facts.findings, facts.tracked_nodes.values(), sources_by_node[None])


def _explain_failed_check(facts: EnvironmentFacts) -> str | None:
    """Return why nobody knows whether the nodes' files still match ConfigDB, or None if they are being checked."""
    if facts.is_watcher_overdue:
        return UNKNOWN_PREFIX + STOPPED_TEXT
    kinds = (finding.kind for finding in facts.findings if finding.kind in FAILED_CHECK_CODES)
    return next((UNKNOWN_PREFIX + _PHRASES[kind] for kind in kinds), None)


def _explain_run(run: StoredRun, facts: EnvironmentFacts) -> Iterator[Reason]:
    """Yield a reason if the latest sync failed as a whole. The failures of single nodes have their own reasons."""
    is_node_failure = run.outcome in _NODE_FAILURE_OUTCOMES and facts.has_failed_nodes
    if run.outcome in {ExitCode.OK.name, RUNNING} or is_node_failure:
        return
    # Once the watcher has compared the files, its findings show what the sync has left undone.
    is_rechecked = facts.checked_at is not None and facts.checked_at > (run.finished or run.started)
    text = f"run {run.id} died" if run.outcome == DIED else f"run {run.id} ended with {run.outcome}"
    yield Reason(Status.ACTIVE if is_rechecked else Status.ERROR, text)


def _explain_problem(
    node_id: str, problem: Problem, node_sources: set[str], owned_sources: Collection[str]
) -> Iterator[Reason]:
    """Yield the reasons for a node's problem. Only the data source that the message may quote receives the message."""
    text = problem.message
    if problem.data_source is not None:
        yield Reason(Status.ERROR, text, node_id, [problem.data_source])
        return
    # A node is identified by its base files, so a failure of the whole node may quote one of them.
    base_sources = node_sources.intersection(BASE_SOURCES, owned_sources)
    named_sources = {name for name in BASE_SOURCES if name in owned_sources and f"{name}.yaml" in (problem.file or "")}
    # An error in both of Fuel 10's base files may quote either, and they may have different owners.
    quoted_sources = set() if len(named_sources) > 1 else base_sources & (named_sources or base_sources)
    if quoted_sources:
        yield Reason(Status.ERROR, text, node_id, quoted_sources)
    if node_sources != quoted_sources or not quoted_sources:
        yield Reason(Status.ERROR, "cannot be synced", node_id, node_sources - quoted_sources)


def _explain_keys(node_id: str, node: TrackedNode) -> Iterator[Reason]:
    """Yield the reasons for a node's overridden keys that wait for a sync or a deployment, or that Hiera ignores."""
    if node.check.pending:
        sources = {source for _, source in node.check.pending_sources}
        yield Reason(Status.BUILD, _PHRASES[FindingKind.PENDING], node_id, sources)
    for entry in node.unread_keys:
        yield Reason(Status.ACTIVE, _PHRASES[FindingKind.OVERRIDE_WITHOUT_EFFECT], node_id, entry.data_sources)
    for state, data_sources in node.undeployed_sources:
        is_certain = state is DeploymentState.WAITING
        text = _PHRASES[FindingKind.NOT_DEPLOYED] if is_certain else "changes are synced but may not be deployed"
        yield Reason(Status.ACTIVE, text, node_id, data_sources)


def _explain_findings(
    findings: Sequence[Finding], nodes: Iterable[TrackedNode], used_sources: set[str]
) -> Iterator[Reason]:
    """Yield the reasons for the open findings. Their texts are not used, because they may name keys and values."""
    sources_by_key = _index_sources(nodes) if any(finding.key for finding in findings) else {}
    for finding in findings:
        # Unlike their findings, the key states change as soon as an override is set or removed.
        is_pending_key = finding.kind is FindingKind.PENDING and not finding.is_pending_without_keys
        if (status := STATUS_BY_FINDING[finding.kind]) and not is_pending_key:
            sources = {finding.data_source} if finding.data_source else set()
            if not sources and (finding.key or finding.kind is FindingKind.PENDING):
                # Some changes are in no synced file, for example after a rollback. The base files report them.
                sources = sources_by_key.get(finding.key or "") or used_sources.intersection(BASE_SOURCES)
            yield Reason(status, _PHRASES[finding.kind], finding.node, sources)


def _index_sources(nodes: Iterable[TrackedNode]) -> dict[str, set[str]]:
    """Return the data sources that contain each overridden key, by the key's name."""
    sources_by_key = defaultdict(set)
    for node in nodes:
        for key, source in node.check.pending_sources:
            sources_by_key[key].add(source)
        for entry in node.keys:
            sources_by_key[entry.key].update(entry.data_sources)
    return {format_key(key): sources for key, sources in sources_by_key.items()}
