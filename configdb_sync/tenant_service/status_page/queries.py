"""What the status page shows, read from the product's own database, the registry and ConfigDB.

A *scope* is a tenant's ID: the answer is limited to what that tenant owns. An operator's scope is None.
"""

from __future__ import annotations

import contextlib
import threading
from collections import Counter, OrderedDict, defaultdict
from collections.abc import Callable, Collection, Hashable, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any, TypeVar

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.api.session import Session
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.masking import Masker
from configdb_sync.configdb.addresses import Addresses
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import DocumentAddress as Document
from configdb_sync.configdb.model import DocumentVersion
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.inventory.storage import load_addresses
from configdb_sync.store import tenant_schema
from configdb_sync.store.database import Database
from configdb_sync.store.runs import DIED, FAILED, INTERRUPTED, RUNNING, Problem, RunNode, RunStore, StoredRun
from configdb_sync.store.schema import OPEN_PROBLEMS, RECORDS, RUN_NODES
from configdb_sync.store.sync_states import NodeRow, SyncMatrix, read_matrix, read_matrix_version
from configdb_sync.sync.diff import LeafChange, diff_documents
from configdb_sync.sync.version_history import get_history_provider
from configdb_sync.tenants.queries import Page, build_page
from configdb_sync.tenants.rows import IS_LIVE, Holding, Resource, parse_holding, parse_resource
from configdb_sync.tenants.status import StatusCounts

TENANTS, HOLDINGS, RESOURCES = tenant_schema.TENANTS, tenant_schema.HOLDINGS, tenant_schema.RESOURCES
MAX_LISTED_CHANGES = 200
"""Changes of one version that are listed; the rest is counted."""


T = TypeVar("T")


class StampedCache:
    """The newest ``most`` results, each valid while its stamp stays equal. Thread-safe."""

    def __init__(self, most: int = 16) -> None:
        self._most = most
        self._results: OrderedDict[Hashable, tuple[Any, Any]] = OrderedDict()
        self._lock = threading.Lock()

    def __call__(self, key: Hashable, stamp: object, make: Callable[[], T]) -> T:
        """Return the result for a key: the cached one if its stamp is equal, else a new one."""
        with self._lock:
            cached = self._results.get(key)
            if cached is not None and cached[0] == stamp:
                self._results.move_to_end(key)
                value: T = cached[1]
                return value
        made = make()
        with self._lock:
            self._results[key] = (stamp, made)
            self._results.move_to_end(key)
            while len(self._results) > self._most:
                self._results.popitem(last=False)
        return made


@dataclass(frozen=True)
class StatusHistory:
    """The product's own records in ``database``: runs, versions, and a cache of what was computed from them."""

    session: Session = field(repr=False)
    database: Database
    cache: StampedCache = field(default_factory=StampedCache, repr=False, compare=False)

    @cached_property
    def runs(self) -> RunStore:
        """The recorded runs."""
        return RunStore(self.database, self.session.clock)

    def get_addresses(self, environment: int, client: Callable[[], ConfigDBClient] | None, stamp: object) -> Addresses:
        """Return where an environment's nodes are in ConfigDB: as runs recorded it there, else by the settings.

        The settings also decide while ConfigDB is unavailable. ``stamp`` changes when a run may have recorded
        something.
        """
        levels = self.session.settings.levels
        if client is not None:
            with contextlib.suppress(ConfigDBSyncError):
                found: Addresses = self.cache(
                    ("levels", environment), stamp, lambda: load_addresses(client(), environment, levels)
                )
                return found
        return Addresses(environment, levels)


@dataclass(frozen=True)
class EnvironmentSummary:
    """An environment: what each tenant has in it, by tenant ID, and its newest run."""

    environment: int
    holdings: tuple[tuple[str, Holding], ...]
    newest: StoredRun | None = None

    @property
    def counts(self) -> StatusCounts:
        """Its data sources by status, of all its tenants here."""
        return sum((holding.counts for _, holding in self.holdings), StatusCounts())


@dataclass(frozen=True)
class SourceOwner:
    """A data source of an environment; ``tenant`` and ``resource`` are None if nobody owns it."""

    name: str
    tenant: str | None
    resource: Resource | None


@dataclass(frozen=True)
class NodeMatrix:
    """An environment's nodes by data sources, the sources in the matrix's order. ``stamp`` changes when the matrix
    may have changed."""

    sources: tuple[SourceOwner, ...]
    matrix: SyncMatrix
    stamp: tuple[object, ...]


@dataclass(frozen=True)
class VersionChanges:
    """One version of a document and what it changed; ``changes`` is None if the previous version is no longer stored.
    ``more``: number of changes left out."""

    version: DocumentVersion
    changes: tuple[LeafChange, ...] | None
    omitted_count: int = 0


def list_environments(
    connection: Connection, scope: str | None, marker: int | None, limit: int, only: int | None = None
) -> Page[EnvironmentSummary]:
    """Return environments by number, without their runs; ``only``: just this one."""
    joined = HOLDINGS.join(TENANTS, TENANTS.c.number == HOLDINGS.c.tenant)
    wanted = [IS_LIVE, TENANTS.c.deleted.is_(None)]
    if scope is not None:
        wanted.append(TENANTS.c.id == scope)
    if marker is not None:
        wanted.append(HOLDINGS.c.environment > marker)
    if only is not None:
        wanted.append(HOLDINGS.c.environment == only)
    numbers = sa.select(HOLDINGS.c.environment).select_from(joined).where(*wanted).distinct()
    found = list(connection.scalars(numbers.order_by(HOLDINGS.c.environment).limit(limit + 1)))
    page = build_page(found, limit, str)
    held: dict[int, list[tuple[str, Holding]]] = defaultdict(list)
    rows = sa.select(HOLDINGS, TENANTS.c.id.label("owner")).select_from(joined)
    for row in connection.execute(rows.where(*wanted, HOLDINGS.c.environment.in_(page.items)).order_by(TENANTS.c.id)):
        held[row.environment].append((row.owner, parse_holding(row[:-1])))
    return Page([EnvironmentSummary(number, tuple(held[number])) for number in page.items], page.marker)


def read_owners(connection: Connection, environment: int, scope: str | None) -> dict[str, SourceOwner]:
    """Return an environment's owned data sources by name; operators also get those of tenants marked for deletion."""
    statement = (
        sa.select(RESOURCES, TENANTS.c.id.label("owner"))
        .join(HOLDINGS, HOLDINGS.c.number == RESOURCES.c.holding)
        .join(TENANTS, TENANTS.c.number == HOLDINGS.c.tenant)
        .where(RESOURCES.c.environment == environment)
    )
    if scope is not None:
        statement = statement.where(TENANTS.c.id == scope)
    return {
        row.name: SourceOwner(row.name, row.owner, parse_resource(row[:-1])) for row in connection.execute(statement)
    }


def read_node_matrix(
    history: StatusHistory, owned: dict[str, SourceOwner], environment: int, scope: str | None
) -> NodeMatrix:
    """Return an environment's nodes by data sources. ``owned``: the result of ``sources``."""
    stamp = read_matrix_version(history.database, history.runs, environment)
    names = tuple(sorted(owned))
    found = history.cache(
        ("matrix", environment, names, scope is None),
        stamp,
        lambda: read_matrix(history.database, history.runs, environment, names, include_recorded=scope is None),
    )
    named = tuple(owned.get(name, SourceOwner(name, None, None)) for name in found.data_sources)
    if scope is not None:
        rows = tuple(_redact_problems(row, owned) for row in found.rows if any(one is not None for one in row.states))
        found = replace(found, rows=rows)
    return NodeMatrix(named, found, stamp)


def _redact_problems(row: NodeRow, owned: dict[str, SourceOwner]) -> NodeRow:
    """Return a node as a tenant may see it: a problem of the whole node may name other tenants' data sources."""
    problems = tuple(
        one if one.data_source is not None else Problem(None, "the node as a whole failed in its last run")
        for one in row.problems
        if one.data_source is None or one.data_source in owned
    )
    return row._replace(problems=problems)


def filter_rows(found: SyncMatrix, node: str, status: str) -> tuple[NodeRow, ...]:
    """Return the rows whose ID or FQDN contains ``node`` and that have a state ``status`` (``""``: any)."""
    rows = found.rows
    if node:
        part = node.casefold()
        rows = tuple(row for row in rows if part in row.node.casefold() or part in (row.fqdn or "").casefold())
    if status:
        wanted = None if status == "null" else status
        rows = tuple(row for row in rows if any((one and one.value) == wanted for one in row.states))
    return rows


def list_version_changes(
    history: StatusHistory,
    client: ConfigDBClient,
    document: Document,
    kind: str,
    *,
    masker: Masker,
    before: int | None,
    limit: int,
) -> tuple[list[VersionChanges], int | None]:
    """Return versions of a document, newest first, each with its changes, and the marker for those that follow.

    ``before``: only versions below that number. Raises ``ConfigDBError``, ``StateError``.
    """
    past = get_history_provider(client, history.session.versions)
    listed = [version for version in past.list_versions(document, kind) if before is None or version.number < before]
    chosen = listed[: limit + 1]
    contents = [past.get_version(document, kind, version.number) for version in chosen]
    found = []
    for index, version in enumerate(chosen[:limit]):
        changed: tuple[LeafChange, ...] | None = None
        if index + 1 < len(chosen):
            changed = diff_documents(contents[index + 1], contents[index], masker)
        elif version.number == 1:
            changed = diff_documents({}, contents[index], masker)
        listed_changes = None if changed is None else changed[:MAX_LISTED_CHANGES]
        found.append(VersionChanges(version, listed_changes, max(0, len(changed or ()) - MAX_LISTED_CHANGES)))
    return found, chosen[limit - 1].number if len(chosen) > limit else None


_UNFINISHED_OUTCOMES = frozenset({RUNNING, DIED, INTERRUPTED})


@dataclass(frozen=True)
class EnvironmentRuns:
    """The runs of one environment: all of them, or what the owner of ``data_sources`` may see of them (T12).

    An owner sees runs that processed its nodes, and in each run only these nodes. They are the rows of the owner's
    matrix: nodes with a document, or a problem, of one of the data sources.
    """

    runs: RunStore
    database: Database
    environment: int
    data_sources: Collection[str] | None

    def list_newest(self, limit: int, before: int | None = None) -> list[StoredRun]:
        """Return runs, newest first, as ``PastRuns.newest``; an owner's have counts and outcome of its nodes only."""
        if self.data_sources is None:
            return self.runs.list_recent(self.environment, limit, before)
        return self._restrict_to_visible_nodes(
            self.runs.list_recent(self.environment, limit, before, nodes=self._visible_nodes)
        )

    def find(self, run: StoredRun) -> tuple[StoredRun, list[RunNode]] | None:
        """Return a run and what it did with nodes; None if it processed none of an owner's."""
        nodes = self.runs.list_nodes(run.id)
        if self.data_sources is None:
            return run, nodes
        own = set(self.database.read(lambda connection: list(connection.scalars(self._visible_nodes))))
        nodes = [node for node in nodes if node.node in own]
        return (self._restrict_to_visible_nodes([run])[0], nodes) if nodes else None

    def count_failed_nodes(self, runs: Sequence[StoredRun]) -> dict[str, int]:
        """Return how many nodes failed in each of these runs."""
        if self.data_sources is None:
            return self.runs.count_failed_nodes([run.id for run in runs])
        found: dict[str, int] = Counter()
        for run, outcome, count in self._count_outcomes(runs):
            if outcome == FAILED:
                found[run] += count
        return found

    @property
    def _visible_nodes(self) -> sa.Select[Any]:
        names = sorted(self.data_sources or ())
        found = [
            sa.select(table.c.node).where(table.c.environment == self.environment, table.c.data_source.in_(names))
            for table in (RECORDS, OPEN_PROBLEMS)
        ]
        return sa.select(sa.union(*found).subquery().c.node)

    def _restrict_to_visible_nodes(self, runs: list[StoredRun]) -> list[StoredRun]:
        done: dict[str, int] = Counter()
        failed = self.count_failed_nodes(runs)
        for run, _, count in self._count_outcomes(runs):
            done[run] += count

        def outcome(run: StoredRun) -> str:
            return (
                run.outcome
                if run.outcome in _UNFINISHED_OUTCOMES
                else (ExitCode.PARTIAL if failed[run.id] else ExitCode.OK).name
            )

        return [replace(run, nodes=done[run.id], outcome=outcome(run)) for run in runs]

    def _count_outcomes(self, runs: Sequence[StoredRun]) -> list[tuple[str, str, int]]:
        query = (
            sa.select(RUN_NODES.c.run, RUN_NODES.c.outcome, sa.func.count())
            .where(RUN_NODES.c.run.in_([run.id for run in runs]), RUN_NODES.c.node.in_(self._visible_nodes))
            .group_by(RUN_NODES.c.run, RUN_NODES.c.outcome)
        )
        rows = self.database.read(lambda connection: connection.execute(query).all())
        return [(row[0], row[1], row[2]) for row in rows]
