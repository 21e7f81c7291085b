"""Read the status of environments without a running service (S1-S8, U14)."""

from __future__ import annotations

from contextlib import closing, suppress
from dataclasses import replace
from datetime import timedelta

from configdb_sync.api.service import ServiceApi
from configdb_sync.api.session import Session
from configdb_sync.errors import ConfigDBError
from configdb_sync.status.export import StatusExport, build_export
from configdb_sync.status.history import StatusHistory


def export_status(
    session: Session, environment_id: int | None, *, with_html: bool = False, summary_period: timedelta | None = None
) -> StatusExport:
    """Return the status of one environment, or of all for None. Raises ``SettingsError`` if it has no status.

    ``with_html`` adds the status page as one file, and ``summary_period`` a Markdown summary of that period.
    """
    session.open_database().close()  # Creates or migrates the tables.
    with closing(session.open_registry()) as registry, session.open_client() as client:
        history = StatusHistory(registry.database, session.clock, session.settings.levels)
        service_api = ServiceApi(session, lambda: client)
        export = build_export(
            registry, history, service_api, environment_id, with_html=with_html, summary_period=summary_period
        )
        if not export.environments:
            with suppress(ConfigDBError):  # The status must be available without ConfigDB.
                stored_ids = sorted(environment.id for environment in client.list_environments() if environment.id > 0)
                return replace(export, unlisted_ids=tuple(stored_ids))
        return export
