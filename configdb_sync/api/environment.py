"""One Fuel environment and the operations on it.

``api.runs`` is imported on first use: queries need neither the node transports nor the tenant registry that it loads.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from configdb_sync.api.overrides import Overrides
from configdb_sync.api.session import Session
from configdb_sync.clock import new_run_id

if TYPE_CHECKING:
    from configdb_sync.api.runs import SyncJob
    from configdb_sync.sync.plan import Plan
    from configdb_sync.sync.report import ProgressListener, Report
    from configdb_sync.sync.run_options import Stage

Side = Literal["node", "configdb"]
"""The side that wins when a change is ambiguous."""


@dataclass(frozen=True)
class Environment:
    """An environment, as returned by ``Workspace.environment``. A ``source`` of None means that of the last sync."""

    id: int
    session: Session = field(repr=False)
    source: str | Path | None = None

    @property
    def overrides(self) -> Overrides:
        """The environment's override rules."""
        return Overrides(self.id, self.session)

    def check_source(self) -> None:
        """Raise ``ProductError`` unless a sync could reach the nodes' files. Nothing is changed."""
        from configdb_sync.api import runs

        runs.check_source(self.session, self.source, runs.build_options(self.session.settings, self.id))

    def plan(
        self,
        *,
        nodes: str | Iterable[str | int] | None = None,
        accept: Side | None = None,
        listener: ProgressListener | None = None,
    ) -> Plan:
        """Return what ``sync`` would change, without changing anything (U20).

        ``nodes`` are IDs or FQDNs; the default is all nodes. ``accept`` resolves ambiguous changes in favour of one
        side. ``listener`` is notified as each node finishes.

        Raises ``SettingsError`` for invalid arguments or a missing source, and another ``ProductError`` if ConfigDB,
        Nailgun or the message bus fails. Problems with single nodes are part of the plan.
        """
        from configdb_sync.api import runs

        options = runs.build_options(self.session.settings, self.id, nodes=nodes, accept=accept)
        with runs.open_run(self.session, self.source, options, listener) as run:
            return runs.PrintablePlan(**vars(run.plan()))

    def sync(
        self,
        *,
        nodes: str | Iterable[str | int] | None = None,
        accept: Side | None = None,
        digest: str | None = None,
        force: str | None = None,
        stage: Stage | None = None,
        run_id: str | None = None,
        listener: ProgressListener | None = None,
        on_note: Callable[[str], None] | None = None,
        supervise: Callable[[SyncJob], AbstractContextManager[object]] = nullcontext,
    ) -> Report:
        """Upload the nodes' settings, write the effective data to their files, and return the report (U14).

        In addition to the arguments of ``plan``:

        - ``digest``: apply exactly the plan with this digest, or nothing.
        - ``force``: also apply the unsafe changes with this digest.
        - ``stage``: run as this task of a Fuel deployment (F5).
        - ``run_id``: an ID that no earlier run had. By default a new one is generated.
        - ``on_note``: receives a line of text about nodes that are skipped because they are in another environment.
        - ``supervise``: returns a context manager that encloses the run, such as a watchdog.

        Raises what ``plan`` raises, ``BusyError`` if another run keeps the environment locked, and
        ``PlanChangedError`` or ``UnsafeError`` if a digest does not match. Once work on the nodes has begun, failures
        are reported instead of raised: check ``Report.exit``.
        """
        from configdb_sync.api import runs

        session = replace(self.session, run=run_id or new_run_id())
        options = runs.build_options(session.settings, self.id, nodes=nodes, accept=accept)
        options = replace(options, plan_digest=digest, allowed_unsafe=force, stage=stage)
        job = runs.SyncJob(session, options)
        with supervise(job), runs.open_run(session, self.source, options, listener, on_note) as run:
            report = job.execute(run)
        job.update_dashboard_link()
        return runs.PrintableReport(**vars(report))
