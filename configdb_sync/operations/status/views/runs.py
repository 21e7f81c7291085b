"""An environment's runs, and the result of one run on each node."""

from collections.abc import Sequence
from datetime import datetime

import msgspec

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.core.sync.report.outputs import ProblemOutput, ReportOutput, UnsafeChangeOutput
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.store.records import load_fqdns
from configdb_sync.infrastructure.store.runs import DONE, StoredRun
from configdb_sync.operations.status.errors import StatusNotFoundError
from configdb_sync.operations.status.lists import build_next_page_url
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.operations.status.urls import build_environment_url
from configdb_sync.tenants.parameters import NumberedPageQuery
from configdb_sync.tenants.queries import build_page
from configdb_sync.tenants.representations import Body, Count, SelfLink

_RUN_ID_LENGTH = len("req-00000000-0000-0000-0000-000000000000")


class RunItem(Body, kw_only=True):
    """The summary of a run."""

    id: str
    environment: Count
    kind: str
    stage: str | None
    started_at: datetime
    finished_at: datetime | None
    duration_seconds: float | None
    outcome: str
    node_count: Count | None
    failed_node_count: Count
    links: SelfLink
    author: str
    host: str
    source: str
    exit_code: int | None
    uploads: Count | None
    writes: Count | None
    problem_count: Count | None
    transferred_bytes: Count | None
    digest: str | None

    @property
    def label(self) -> str:
        """The outcome for display. A run that only waits for a decision is stored as OK, so that it raises no alert."""
        return State.WITHHELD if self.outcome == ExitCode.OK.name and self.problem_count else self.outcome


class RunPage(Body, kw_only=True):
    """A page of runs, newest first."""

    runs: list[RunItem]
    runs_next: str | None


class RunNodeItem(Body, kw_only=True):
    """The result of a run on one node. ``outcome`` is ``done``, ``failed`` or ``withheld``."""

    node: str
    fqdn: str | None
    outcome: str
    uploads: Count
    writes: Count
    problem_count: Count


class UnsafeChangeItem(UnsafeChangeOutput, frozen=True):
    """A change that a sync withheld because it would remove too many keys from a node's document."""

    node: str


class RunView(RunItem, kw_only=True):
    """A run with its result on each node."""

    nodes: list[RunNodeItem]
    fatal_error: ProblemOutput | None
    problems: list[ProblemOutput]
    unsafe_changes: list[UnsafeChangeItem]
    unsafe_digest: str | None
    unattempted_nodes: list[str]


def list_runs(reader: StatusReader, environment_id: int, query: NumberedPageQuery) -> RunPage:
    """Return a page of an environment's runs, newest first."""
    limit = reader.limits.select_page_size(query.limit)
    runs = reader.history.runs.list_recent(environment_id, limit + 1, query.marker)
    page = build_page(runs, limit, lambda run: str(run.number))
    if not page.items:
        reader.check_environment_exists(environment_id)
    return RunPage(
        runs=_build_run_items(reader, page.items),
        runs_next=build_next_page_url(environment_id, "runs", query, page.marker),
    )


def get_run(reader: StatusReader, environment_id: int, run_id: str) -> RunView:
    """Return one run of an environment, with its result on each node."""
    run = _find_run(reader, environment_id, run_id)
    if run is None:
        raise StatusNotFoundError(f"run not found in environment {environment_id}")
    stored_report = reader.history.runs.get_report(run_id)
    report = None if stored_report is None else ReportOutput.from_stored(stored_report["json"], environment_id)
    (run_item,) = _build_run_items(reader, [run])
    fqdns_by_node = load_fqdns(reader.history.database, environment_id)
    node_reports = () if report is None else report.nodes
    problem_ids = {node.node for node in node_reports if node.problems}
    node_items = [
        RunNodeItem(
            node=node.node,
            fqdn=next(iter(fqdns_by_node.get(node.node, ())), None),
            outcome=State.WITHHELD if node.outcome == DONE and node.node in problem_ids else node.outcome,
            uploads=node.uploads,
            writes=node.writes,
            problem_count=node.problems,
        )
        for node in reader.history.runs.list_nodes(run_id)
    ]
    return RunView(
        **msgspec.structs.asdict(run_item),
        nodes=node_items,
        fatal_error=None if report is None else report.fatal_error,
        problems=[problem for node in node_reports for problem in node.problems],
        unsafe_changes=[
            UnsafeChangeItem(**msgspec.structs.asdict(change), node=node.node)
            for node in node_reports
            for change in node.unsafe_changes
        ],
        unsafe_digest=None if report is None else report.unsafe_digest,
        unattempted_nodes=[] if report is None else report.unattempted_nodes,
    )


def read_last_runs(reader: StatusReader, environment_ids: list[int]) -> dict[int, RunItem]:
    """Return the last run of each environment that has one."""
    runs = [run for environment_id in environment_ids for run in reader.history.runs.list_recent(environment_id, 1)]
    return {item.environment: item for item in _build_run_items(reader, runs)}


def _find_run(reader: StatusReader, environment_id: int, run_id: str) -> StoredRun | None:
    # The store also accepts ID prefixes and "last", but a URL must contain the full run ID.
    if not run_id.startswith("req-") or len(run_id) != _RUN_ID_LENGTH:
        return None
    try:
        run = reader.history.runs.find(run_id)
    except SettingsError:
        return None
    return run if run.environment == environment_id else None


def _build_run_items(reader: StatusReader, runs: Sequence[StoredRun]) -> list[RunItem]:
    failure_counts = reader.history.runs.count_failed_nodes([run.id for run in runs])
    return [_build_run_item(run, failure_counts.get(run.id, 0)) for run in runs]


def _build_run_item(run: StoredRun, failed_node_count: int) -> RunItem:
    """Return the summary of a run."""
    return RunItem(
        id=run.id,
        environment=run.environment,
        kind=run.kind,
        stage=run.stage,
        started_at=run.started,
        finished_at=run.finished,
        duration_seconds=run.seconds,
        outcome=run.outcome,
        node_count=run.nodes,
        failed_node_count=failed_node_count,
        links=SelfLink(self=f"{build_environment_url(run.environment)}/runs/{run.id}"),
        author=run.author,
        host=run.host,
        source=run.source,
        exit_code=run.exit,
        uploads=run.uploads,
        writes=run.writes,
        problem_count=run.problems,
        transferred_bytes=run.bytes,
        digest=run.digest,
    )
