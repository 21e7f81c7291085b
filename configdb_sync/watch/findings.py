"""What is the matter with an environment, from its plan, its runs and the errors of its peers (U29). Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime, timedelta

from configdb_sync.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.common.names import natural_sort_key, sanitize_line
from configdb_sync.errors import BusError, ConfigDBError, ConfigDBSyncError, NailgunError, UnsafeError
from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.rules import DamagedRulesError
from configdb_sync.store.findings import Finding, FindingKind
from configdb_sync.store.runs import RUNNING, StoredRun
from configdb_sync.sync.plan import DocumentChange, NodePlan, Plan
from configdb_sync.sync.render.wording import format_leaf_change

PLAN_FAILURE_KINDS = frozenset(
    {FindingKind.CONFIGDB_UNAVAILABLE, FindingKind.NODES_UNAVAILABLE, FindingKind.NOT_WATCHED}
)
"""Why there was no plan."""
FIXED_BY_SYNC_KINDS = frozenset({FindingKind.DRIFT, FindingKind.OVERRIDE_EXPIRED})
"""What a run settles that is carried out then (``--apply``)."""
_RUN_KINDS = frozenset({FindingKind.RUN_FAILED, FindingKind.RUN_MISSING})
_MAX_LISTED_NAMES = 5
_MAX_CHANGE_LINES = 20
_MAX_LINE_LENGTH = 200
_MAX_TEXT_LENGTH = 500


def collect_plan_findings(plan: Plan) -> list[Finding]:
    """Return a plan's drift and failures. ``override_findings`` handles its warnings."""
    return [*_find_drift(plan), *_find_problems(plan)]


def collect_run_findings(
    environment: int,
    newest: StoredRun | None,
    last_done: Mapping[str, datetime | None],
    now: datetime,
    max_run_age: timedelta,
) -> list[Finding]:
    """Return what the runs say: the newest one, and when each node that there is was last done (``last_done``).

    ``longest``: the time without a run after which that is a finding.
    """
    if newest is None:
        return [Finding(environment, FindingKind.RUN_MISSING, "no run was made yet")]
    found = []
    if newest.outcome not in {ExitCode.OK.name, RUNNING}:
        text = f"the last run {newest.id} of {_format_time(newest.started)} ended with {newest.outcome}"
        found.append(Finding(environment, FindingKind.RUN_FAILED, text))
    if newest.started < now - max_run_age:
        text = f"the last run was on {_format_time(newest.started)}"
        return [*found, Finding(environment, FindingKind.RUN_MISSING, text)]
    for node, done in sorted(last_done.items(), key=lambda item: natural_sort_key(item[0])):
        if done is None or done < now - max_run_age:
            text = "no run has done it yet" if done is None else f"the last run that did it was on {_format_time(done)}"
            found.append(Finding(environment, FindingKind.NODE_WITHOUT_RUN, text, node=node))
    return found


def build_error_finding(environment: int, error: ConfigDBSyncError) -> Finding:
    """Return the finding that there could be no plan."""
    kind = FindingKind.NOT_WATCHED
    if isinstance(error, ConfigDBError) and not isinstance(error, DamagedRulesError):
        kind = FindingKind.CONFIGDB_UNAVAILABLE
    elif isinstance(error, (BusError, NailgunError)):
        kind = FindingKind.NODES_UNAVAILABLE
    return Finding(environment, kind, sanitize_line(str(error), _MAX_TEXT_LENGTH))


def build_recheck_filter(plan: Plan | None) -> Callable[[Finding], bool]:
    """Return what tells whether a finding that a round no longer found is settled: not if it couldn't look.

    ``plan``: None if there could be none.
    """
    blind = set() if plan is None else {node.node for node in plan.nodes if is_unreadable(node)}
    skipped = set() if plan is None else {node.node for node in plan.nodes if node.is_skipped}
    partly = set() if plan is None else {(node.node, one.data_source) for node in plan.nodes for one in node.problems}

    def settled(finding: Finding) -> bool:
        if finding.kind in PLAN_FAILURE_KINDS or finding.kind in _RUN_KINDS:
            return True
        if plan is None:
            return False
        if finding.kind in {FindingKind.DRIFT, FindingKind.WITHHELD}:
            was_read = finding.node not in blind and finding.node not in skipped
            return was_read and (finding.node, finding.data_source) not in partly
        return True

    return settled


def get_findings_exit_code(found: Iterable[Finding], failure: ConfigDBSyncError | None = None) -> ExitCode:
    """Return the exit code: why there is no plan, else as ``plan --exit-code`` has it."""
    kinds = {one.kind for one in found}
    if failure is not None:
        return get_exit_code(failure)
    if FindingKind.NODE_FAILED in kinds:
        return ExitCode.PARTIAL
    if FindingKind.WITHHELD in kinds:
        return ExitCode.UNSAFE
    return ExitCode.DRIFT if kinds else ExitCode.OK


def _find_drift(plan: Plan) -> Iterator[Finding]:
    environment = plan.environment
    if plan.environment_change:
        lacks = plan.environment_change.data_sources
        text = f"ConfigDB lacks {abbreviate_names(lacks)}" if lacks else "ConfigDB does not have the environment"
        yield Finding(environment, FindingKind.DRIFT, text, count=max(1, len(lacks)))
    for node in plan.nodes:
        moves: dict[str, list[str]] = defaultdict(list)
        for move in node.moves:
            moves[move.data_source].append(move.source_path)
        for change in node.changes:
            text, count = _describe_change(change)
            moved = moves.pop(change.data_source, None)
            text += f"; overrides are to be moved to it from {change.data_source}" if moved else ""
            lines = tuple(_format_change_lines(change))
            yield Finding(
                environment, FindingKind.DRIFT, text, node.node, change.data_source, count=count, changes=lines
            )
        for name, places in moves.items():
            text = "overrides are to be moved to it"
            yield Finding(environment, FindingKind.DRIFT, text, node.node, name, count=len(places))


def _describe_change(change: DocumentChange) -> tuple[str, int]:
    """Return how a document differs, and in how many keys."""
    on_node = {leaf.path for leaf in change.value_changes}
    written = {leaf.path for leaf in change.file_changes}
    count = max(1, len(on_node | written))
    if change.is_first_upload:
        return "ConfigDB holds nothing of it yet", count
    texts = []
    if on_node:
        texts.append(f"changed on the node: {abbreviate_names(map(format_key, sorted(on_node)))}")
    if written - on_node:
        texts.append(f"to be written to the node: {abbreviate_names(map(format_key, sorted(written - on_node)))}")
    return "; ".join(texts) or "the file is to be written again", count


def _format_change_lines(change: DocumentChange) -> Iterator[str]:
    if change.is_first_upload:
        return
    leaves = [("on the node", leaf) for leaf in change.value_changes] + [
        ("to be written", leaf) for leaf in change.file_changes
    ]
    for where, leaf in leaves[:_MAX_CHANGE_LINES]:
        yield f"{where}: {sanitize_line(format_leaf_change(leaf), _MAX_LINE_LENGTH)}"
    if len(leaves) > _MAX_CHANGE_LINES:
        yield f"and {len(leaves) - _MAX_CHANGE_LINES} more"


def _find_problems(plan: Plan) -> Iterator[Finding]:
    for node in plan.nodes:
        for one in node.unsafe_changes:
            text = f"{one.reason}: withheld until someone approves it"
            lost = max(1, len(one.removed_keys))
            yield Finding(plan.environment, FindingKind.WITHHELD, text, node.node, one.data_source, count=lost)
        problems = [one for one in node.problems if not isinstance(one, UnsafeError)]
        if problems:
            more = f" (and {len(problems) - 1} more)" if len(problems) > 1 else ""
            text = sanitize_line(str(problems[0]), _MAX_TEXT_LENGTH) + more
            yield Finding(plan.environment, FindingKind.NODE_FAILED, text, node.node, count=len(problems))


def is_unreadable(node: NodePlan) -> bool:
    """Return whether a node as a whole couldn't be looked at."""
    return any(one.data_source is None for one in node.problems)


def abbreviate_names(names: Iterable[str]) -> str:
    """Return the first few names, and how many more there are."""
    listed = [sanitize_line(name, 60) for name in names]
    more = f" and {len(listed) - _MAX_LISTED_NAMES} more" if len(listed) > _MAX_LISTED_NAMES else ""
    return f"{', '.join(listed[:_MAX_LISTED_NAMES])}{more}"


def _format_time(moment: datetime) -> str:
    return f"{moment:%Y-%m-%d %H:%M} UTC"
