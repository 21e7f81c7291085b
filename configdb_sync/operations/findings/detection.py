"""Derive findings from an environment's sync plan, run history and errors.

This module performs no I/O.
"""

import shlex
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta

from msgspec.structs import replace

from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.hints import shorten_message
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.stages import STAGE_TASKS, Stage
from configdb_sync.basics.common.wording import format_names, format_node_ids, sanitize_line
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import is_overlapping
from configdb_sync.core.overrides.model.expiry import format_time
from configdb_sync.core.overrides.model.rule_set import DamagedRulesError
from configdb_sync.core.overrides.report.rule_readers import describe_late_writers
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary
from configdb_sync.core.overrides.tracking.states import KeyState, State
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.core.sync.diff import LeafChange
from configdb_sync.core.sync.plan import NodePlan, Plan
from configdb_sync.core.sync.report.outcome import NodeReport
from configdb_sync.core.sync.report.plan_lines import format_leaf_change
from configdb_sync.errors import (
    AccessError,
    BusError,
    ConfigDBError,
    ConfigDBSyncError,
    NailgunError,
    UnknownOriginError,
    UnsafeError,
)
from configdb_sync.infrastructure.store.runs import RUNNING, Problem, StoredRun
from configdb_sync.operations.findings.model import (
    FAILED_CHECK_CODES,
    JOURNAL_KINDS,
    NO_EARLIER_VERSION,
    Finding,
    FindingKind,
)

type KeysByFile = Mapping[tuple[str, str], Sequence[KeyPath]]
"""Keys by node ID and data source."""

FIXED_BY_SYNC_KINDS = frozenset({FindingKind.PENDING, FindingKind.OVERRIDE_EXPIRED})
"""The finding kinds that make the watcher start a sync when ``apply`` is enabled.

Failed runs are excluded, because a sync with nothing to do would only hide the failure. Drift is excluded because it
requires an operator's decision.
"""
_MAX_LISTED_NAMES = 5
_MAX_NAME_LENGTH = 60
_MAX_CHANGE_LINES = 20
_MAX_LINE_LENGTH = 200


def collect_plan_findings(plan: Plan, key_states: Sequence[KeyState] = ()) -> list[Finding]:
    """Return the findings for the problems in a sync plan.

    These cover pending files, drifted files, failures, and changes that wait for the operator, such as withheld
    changes. The plan's warnings are converted to findings separately, in the ``overrides`` module.
    """
    undecided = find_undecided(plan.environment, plan.nodes, plan.unsafe_digest)
    failed = find_failed(plan.environment, {node.node: node.problems for node in plan.nodes})
    edited_keys = find_edited_overrides(plan, key_states)
    return [*_find_pending(plan, key_states, edited_keys), *_find_drifted(plan, edited_keys), *undecided, *failed]


def find_edited_overrides(plan: Plan, key_states: Iterable[KeyState]) -> KeysByFile:
    """Return the overridden keys that are pending and were also edited on the node.

    These keys are reported in the drift finding, so they do not need a separate ``pending`` finding.
    """
    edits = {(node.node, change.data_source): change.node_changes for node, change in plan.iter_changes()}
    edited_keys = defaultdict(list)
    for file, key in _iter_pending_keys(key_states):
        if any(is_overlapping(leaf.path, key) for leaf in edits.get(file, ())):
            edited_keys[file].append(key)
    return dict(edited_keys)


def _iter_pending_keys(key_states: Iterable[KeyState]) -> Iterator[tuple[tuple[str, str], KeyPath]]:
    for entry in key_states:
        if entry.state is State.PENDING:
            yield from (((entry.node, source), entry.key) for source in entry.data_sources)


def find_undecided(environment_id: int, node_plans: Iterable[NodePlan], unsafe_digest: str | None) -> Iterator[Finding]:
    """Yield a finding for each file that cannot be synced until the operator decides what to do.

    A decision is needed if a change to the file was withheld, or if the file contains a value of unknown origin. Each
    finding suggests a command to run.

    ``unsafe_digest`` is the argument to ``configdb-sync approve`` that approves all withheld changes. Pass None if only
    some nodes were examined. The finding then suggests ``plan``, which prints the digest for all nodes.
    """
    advice = f"run `configdb-sync approve {unsafe_digest}`, then `configdb-sync sync --env {environment_id}`"
    if unsafe_digest is None:
        advice = f"`configdb-sync plan --env {environment_id}` prints the approval command for all nodes"
    for node_plan in node_plans:
        for change in node_plan.unsafe_changes:
            text = f"{change.reason}: waiting for approval; {advice}"
            key_count = max(1, len(change.removed_keys))
            yield Finding(
                environment_id, FindingKind.WITHHELD, text, node_plan.node, change.data_source, count=key_count
            )
        for error in node_plan.problems:
            if isinstance(error, UnknownOriginError):
                text = f"{error.message}; {error.hint}"
                yield Finding(
                    environment_id,
                    FindingKind.UNKNOWN_ORIGIN,
                    text,
                    node_plan.node,
                    error.data_source,
                    cause=error.cause_id,
                )


def collect_missing_node_findings(plan: Plan, *, can_forget: bool) -> list[Finding]:
    """Return a finding for each node that was synced before but was not found now."""
    findings = []
    for node_id in plan.missing_ids:
        remedy = "configure access to Nailgun so that configdb-sync can confirm the removal"
        if can_forget:
            node = shlex.quote(node_id)
            remedy = f"run `configdb-sync node forget --node {node} --delete`"
        text = f"was synced before but was not found. Check that the node is running. If it was removed, {remedy}"
        findings.append(Finding(plan.environment, FindingKind.NODE_FAILED, text, node_id, cause="node not found"))
    return findings


def build_outage_finding(environment_id: int, nodes: Iterable[NodePlan]) -> Finding:
    """Return the finding for a sync or a check that reached none of ``nodes``. It quotes the first node's reason."""
    reasons = (
        f"node {node.node}: {reason}"
        for node in nodes
        if not node.is_undeployed
        for reason in (*node.notes, *(error.message for error in node.problems))
    )
    text = f"no node could be reached ({next(reasons, 'none was found')})"
    return Finding(environment_id, FindingKind.NODES_UNAVAILABLE, shorten_message(text))


def collect_run_findings(
    environment_id: int,
    last_run: StoredRun | None,
    last_sync_times: Mapping[str, datetime | None],
    now: datetime,
    max_run_age: timedelta,
) -> list[Finding]:
    """Return findings for failed or overdue syncs.

    A finding is created if the last sync failed, or if the environment or a node has not been synced within
    ``max_run_age``. ``last_sync_times`` must contain an entry for every current node.
    """
    if last_run is None:
        return [Finding(environment_id, FindingKind.RUN_MISSING, "there has been no run yet")]
    findings = []
    started_at = format_time(last_run.started)
    if last_run.outcome not in {ExitCode.OK.name, RUNNING}:
        text = f"the last run ({last_run.id}, started {started_at}) ended with {last_run.outcome}"
        findings.append(Finding(environment_id, FindingKind.RUN_FAILED, text))
    if last_run.started < now - max_run_age:
        return [*findings, Finding(environment_id, FindingKind.RUN_MISSING, f"the last run was on {started_at}")]
    for node_id in sorted(last_sync_times, key=natural_sort_key):
        synced_at = last_sync_times[node_id]
        if synced_at is None or synced_at < now - max_run_age:
            text = "never synced" if synced_at is None else f"last synced on {format_time(synced_at)}"
            findings.append(Finding(environment_id, FindingKind.NODE_WITHOUT_RUN, text, node=node_id))
    return findings


def build_error_finding(environment_id: int, error: ConfigDBSyncError) -> Finding:
    """Return the finding for an error that prevented planning."""
    kind = FindingKind.NOT_WATCHED
    # An authentication error may come from Nailgun, so it does not show that ConfigDB is unavailable.
    if isinstance(error, ConfigDBError) and not isinstance(error, (AccessError, DamagedRulesError)):
        kind = FindingKind.CONFIGDB_UNAVAILABLE
    elif isinstance(error, (BusError, NailgunError)):
        kind = FindingKind.NODES_UNAVAILABLE
    return Finding(environment_id, kind, shorten_message(str(error)))


def collect_deployment_findings(
    environment_id: int, summary: DeploymentSummary, open_findings: Iterable[Finding] = ()
) -> list[Finding]:
    """Return one finding for each key that is synced but not deployed. The finding lists the affected nodes.

    ``open_findings`` may already explain why a key needs a deployment on one node, for example after a manual edit. The
    existing finding is then included in the result. To avoid reporting the node twice, it is omitted from the key's
    list of affected nodes.
    """
    edits = index_lost_keys(open_findings)
    findings = []
    for key, all_entries in summary.group_waiting().items():
        name = format_key(key)
        findings += [edits[node_id, name] for node_id in all_entries if (node_id, name) in edits]
        entries = {node_id: entry for node_id, entry in all_entries.items() if (node_id, name) not in edits}
        if not entries:
            continue
        subject = f"the reverted value of {name}" if all(entry.is_removed for entry in entries.values()) else name
        text = f"{format_node_ids(entries)}: {subject} is synced but not deployed"
        findings.append(Finding(environment_id, FindingKind.NOT_DEPLOYED, text, key=name, count=len(entries)))
    return findings


def find_restored_overrides(
    environment_id: int, nodes: Iterable[NodeReport], load_reader_map: Callable[[], ReaderMap | None]
) -> Iterator[Finding]:
    """Yield a finding for each override that the ``post`` stage had to write again.

    This happens when a Fuel task overwrites a Hiera file after the ``main`` stage. Later tasks may then have read the
    file without the override. ``load_reader_map`` is called only in that case, to identify the task.
    """
    for node in nodes:
        paths = {change.data_source: change.path for change in node.plan.changes}
        roles = node.plan.inventory_node.roles if node.plan.inventory_node else None
        for entry in node.observation.restored_keys if node.observation else ():
            key = format_key(entry.key)
            files = sorted(paths[source] for source in entry.changed_sources)
            advice = _advise_on_writers(files, roles, load_reader_map())
            text = sanitize_line(f"a task erased the override of {key} from {', '.join(files)}, so {advice}")
            yield Finding(
                environment_id, FindingKind.NOT_DEPLOYED, text, node.plan.node, key=key, needs_manual_fix=True
            )


def _advise_on_writers(paths: Sequence[str], roles: Collection[str] | None, reader_map: ReaderMap | None) -> str:
    """Advise a new task order only if every file's writer is known and can run earlier. Otherwise, it may be a loop."""
    removal = "Remove the override, and run `configdb-sync deploy`"
    if reader_map is None or not all(reader_map.list_writers(path, roles) for path in paths):
        return f"the key cannot be overridden for the tasks that run later. The task is unknown. {removal}"
    for path in paths:
        if reason := describe_late_writers(reader_map, path, roles):
            return f"{reason}. {removal}"
    task_ids = sorted({task_id for path in paths for task_id in reader_map.list_writers(path, roles)})
    return (
        f"services may not be using it. Add 'cross-depended-by: [{{name: {STAGE_TASKS[Stage.MAIN]}, role: master}}]'"
        f" to {format_names(task_ids)} in the plugin's deployment_tasks.yaml. Then run `fuel plugins --sync` and"
        " `configdb-sync deploy`"
    )


def index_lost_keys(findings: Iterable[Finding]) -> dict[tuple[str, str], Finding]:
    """Return the node-specific ``not-deployed`` findings, indexed by ``(node ID, key)``.

    Each finding reports that an override may no longer be in effect on the node, for example after a manual edit.
    """
    return {
        (finding.node, finding.key): finding
        for finding in findings
        if finding.kind is FindingKind.NOT_DEPLOYED and finding.node and finding.key
    }


def get_findings_exit_code(findings: Iterable[Finding], failure: ConfigDBSyncError | None = None) -> ExitCode:
    """Return the exit code for the most serious finding. If planning failed, ``failure`` determines the code."""
    kinds = {finding.kind for finding in findings}
    if failure is not None:
        return get_exit_code(failure)
    if failed_kinds := kinds.intersection(FAILED_CHECK_CODES):
        return max(FAILED_CHECK_CODES[kind] for kind in failed_kinds)
    if kinds & {FindingKind.NODE_FAILED, *JOURNAL_KINDS}:
        return ExitCode.PARTIAL
    if FindingKind.WITHHELD in kinds:
        return ExitCode.UNSAFE
    return ExitCode.DRIFT if kinds else ExitCode.OK


def _find_pending(plan: Plan, key_states: Iterable[KeyState], edited_keys: KeysByFile) -> Iterator[Finding]:
    """Yield a finding for missing data sources, and for each file that waits for a sync."""
    keys_by_file: dict[tuple[str, str], list[str]] = defaultdict(list)
    for file, key in _iter_pending_keys(key_states):
        if key not in edited_keys.get(file, ()):
            keys_by_file[file].append(format_key(key))
    yield from _find_missing_sources(plan)
    yield from _find_unwritten_overrides(plan, keys_by_file)
    yield from _find_other_differences(plan, reported_files=keys_by_file)


def _find_missing_sources(plan: Plan) -> Iterator[Finding]:
    """Yield one finding if ConfigDB lacks the environment or some of its data sources."""
    # A file that was added manually on a node is reported as drift, so do not also report its data source as pending.
    drifted_sources = {change.data_source for _, change in plan.iter_changes() if change.node_changes}
    missing_sources = [name for name in plan.environment_change.data_sources if name not in drifted_sources]
    if missing_sources or plan.environment_change.creates_environment:
        text = f"ConfigDB lacks {abbreviate_names(missing_sources) or 'the environment'}"
        yield Finding(plan.environment, FindingKind.PENDING, text, count=0)


def _find_unwritten_overrides(plan: Plan, keys_by_file: Mapping[tuple[str, str], list[str]]) -> Iterator[Finding]:
    """Yield a finding for each file with pending keys. Files are identified by ``(node ID, data source)``."""
    changes = {(node.node, change.data_source): change for node, change in plan.iter_changes()}
    undecided_files = {
        (error.node, error.data_source) for error in plan.problems if isinstance(error, UnknownOriginError)
    }
    withheld_files = {(node.node, change.data_source) for node in plan.nodes for change in node.unsafe_changes}
    for file, keys in keys_by_file.items():
        if file in withheld_files or (file in undecided_files and file not in changes):
            continue  # A sync would not help.
        text = f"waiting for a sync: {abbreviate_names(keys)}"
        lines = _format_changes(changes[file].file_changes if file in changes else ())
        yield Finding(plan.environment, FindingKind.PENDING, text, *file, count=len(keys), changes=lines)


def _find_other_differences(plan: Plan, reported_files: Collection[tuple[str, str]]) -> Iterator[Finding]:
    """Yield a finding for each file that a sync would upload or write, although none of its keys is pending."""
    # Skip drifted nodes. Their other differences may be side effects of the drift, for example in a copied block.
    drifted_ids = {node.node for node, change in plan.iter_changes() if change.node_changes}
    for node, change in plan.iter_changes():
        file = (node.node, change.data_source)
        if file in reported_files or node.node in drifted_ids:
            continue
        if change.is_first_upload:
            yield Finding(plan.environment, FindingKind.PENDING, "not uploaded to ConfigDB yet", *file, count=0)
        else:
            lines = _format_changes((*change.value_changes, *change.file_changes))
            yield Finding(plan.environment, FindingKind.PENDING, "differs from ConfigDB", *file, count=0, changes=lines)


def _find_drifted(plan: Plan, edited_keys: KeysByFile) -> Iterator[Finding]:
    """Yield a finding for each file that was changed on its node."""
    for node, change in plan.iter_changes():
        if leaves := change.node_changes:
            file = (node.node, change.data_source)
            finding = _describe_edits(plan.environment, FindingKind.DRIFT, file, leaves)
            if names := abbreviate_names(map(format_key, edited_keys.get(file, ()))):
                finding = replace(
                    finding,
                    text=f"{finding.text}; the next sync will discard the edit to {names},"
                    " because overrides take precedence",
                )
            if not change.has_earlier_values:
                finding = replace(finding, text=f"{finding.text}; {NO_EARLIER_VERSION}", needs_manual_fix=True)
            yield finding


def find_uploaded_edits(environment_id: int, nodes: Iterable[NodeReport]) -> Iterator[Finding]:
    """Yield a finding for each manually edited file that the sync uploaded to ConfigDB."""
    for node in nodes:
        for change in node.plan.changes:
            # An edit of an overridden key is discarded, and so is not among the uploaded values.
            edited_paths = {leaf.path for leaf in change.node_changes}
            leaves = [leaf for leaf in change.value_changes if leaf.path in edited_paths]
            if leaves and change.data_source in node.uploaded_sources:
                file = (node.plan.node, change.data_source)
                yield _describe_edits(environment_id, FindingKind.EDIT_UPLOADED, file, leaves)


def _describe_edits(
    environment_id: int, kind: FindingKind, file: tuple[str, str], leaves: Sequence[LeafChange]
) -> Finding:
    paths = sorted({leaf.path for leaf in leaves})
    text = f"changed on the node: {abbreviate_names(map(format_key, paths))}"
    return Finding(environment_id, kind, text, *file, count=len(paths), changes=_format_changes(leaves))


def _format_changes(leaves: Sequence[LeafChange]) -> tuple[str, ...]:
    lines = tuple(sanitize_line(format_leaf_change(leaf), _MAX_LINE_LENGTH) for leaf in leaves[:_MAX_CHANGE_LINES])
    return (*lines, f"and {len(leaves) - len(lines)} more") if len(leaves) > len(lines) else lines


def find_failed(environment_id: int, problems_by_node: Mapping[str, Sequence[ConfigDBSyncError]]) -> Iterator[Finding]:
    """Yield a finding for each file or node with errors.

    Errors that require a decision by the operator are skipped, because ``find_undecided`` reports them.
    """
    for node_id, node_problems in problems_by_node.items():
        errors = (error for error in node_problems if not isinstance(error, UnsafeError | UnknownOriginError))
        for source, problems in group_pairs((error.data_source, error) for error in errors).items():
            suffix = f" (and {len(problems) - 1} more)" if len(problems) > 1 else ""
            problem = Problem.from_error(problems[0], environment_id)
            yield Finding(
                environment_id,
                FindingKind.NODE_FAILED,
                problem.message + suffix,
                node_id,
                source,
                count=len(problems),
                cause=shorten_message(problems[0].cause_id) + suffix,
                file=problem.file,
                error_kind=problem.error_kind,
            )


def is_unreadable(plan: NodePlan) -> bool:
    """Return whether an error affected the whole node rather than individual data sources."""
    return any(error.data_source is None for error in plan.problems)


def abbreviate_names(names: Iterable[str]) -> str:
    """Join the first few names with commas, and append "and N more" if any names are omitted."""
    short_names = [sanitize_line(name, _MAX_NAME_LENGTH) for name in names]
    suffix = f" and {len(short_names) - _MAX_LISTED_NAMES} more" if len(short_names) > _MAX_LISTED_NAMES else ""
    return f"{', '.join(short_names[:_MAX_LISTED_NAMES])}{suffix}"
