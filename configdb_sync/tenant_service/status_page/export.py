"""Collect the status of environments without a running service, for ``configdb-sync status`` (S1-S8, U14)."""

from __future__ import annotations

from contextlib import closing
from dataclasses import dataclass, field
from datetime import timedelta

from configdb_sync.api.session import Session
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.errors import SettingsError
from configdb_sync.store.runs import RUNNING
from configdb_sync.tenant_service.context import ApiLimits, ServiceContext
from configdb_sync.tenant_service.parameters import NumberedPageQuery
from configdb_sync.tenant_service.status_history import StatusHistory
from configdb_sync.tenant_service.status_page.api import StatusApi
from configdb_sync.tenant_service.status_page.representations import EnvironmentStatus
from configdb_sync.tenant_service.status_page.single_file import render_single_file
from configdb_sync.tenant_service.status_page.summary import render_summary

_NO_LIMIT = 1_000_000
"""The page size for all lists, because a file cannot have a second page."""


@dataclass(frozen=True)
class StatusExport:
    """The status of environments and, if requested, the status page as one HTML file and a summary in Markdown."""

    environments: list[EnvironmentStatus]
    html: str | None = field(repr=False)
    summary: str | None = field(repr=False)

    @property
    def exit_code(self) -> ExitCode:
        """``PARTIAL`` if an environment has failed, else ``DRIFT`` if there are findings, else ``OK``."""
        if any(map(_has_failed, self.environments)):
            return ExitCode.PARTIAL
        return ExitCode.DRIFT if any(environment.finding_count for environment in self.environments) else ExitCode.OK


def _has_failed(environment: EnvironmentStatus) -> bool:
    last_run = environment.last_run
    has_failed_run = last_run is not None and last_run.outcome not in {ExitCode.OK.name, RUNNING}
    return has_failed_run or environment.status == "ERROR"


def export_status(
    session: Session, environment_id: int | None, *, with_html: bool = False, summary_period: timedelta | None = None
) -> StatusExport:
    """Return the status of one environment, or of all for None. Raises ``SettingsError`` if it has had no run."""
    session.open_database().close()  # Creates or migrates the tables.
    now = session.clock.now()
    with closing(session.open_registry()) as registry, session.open_client() as client:
        context = ServiceContext(registry, ApiLimits(max_page_size=_NO_LIMIT), client=lambda: client)
        api = StatusApi(context, StatusHistory(session, registry.database))
        views = api.list_environments(NumberedPageQuery(limit=_NO_LIMIT)).environments
        if environment_id is not None:
            views = [view for view in views if view.environment == environment_id]
            if not views:
                raise SettingsError(
                    f"environment {environment_id} has had no run",
                    hint="`configdb-sync status` lists all environments",
                )
        summary_lines = None if summary_period is None else render_summary(api, views, now - summary_period, now)
        return StatusExport(
            environments=views,
            html=render_single_file(api, views, now) if with_html else None,
            summary=None if summary_lines is None else "".join(f"{line}\n" for line in summary_lines),
        )
