"""Add or remove the link from an environment's dashboard in the Fuel UI to its status page."""

from __future__ import annotations

from dataclasses import dataclass

from configdb_sync.api.session import Session
from configdb_sync.errors import SettingsError
from configdb_sync.plugin.dashboard_link import build_page_url, update_link


@dataclass(frozen=True)
class LinkUpdate:
    """The target of the link, or None if there is no link any more, and whether anything changed."""

    url: str | None
    is_changed: bool


def update_dashboard_link(session: Session, environment_id: int, *, remove: bool = False) -> LinkUpdate:
    """Point the link at the ``page_url`` setting, or remove it. Raises ``SettingsError`` or ``NailgunError``."""
    base_url = None if remove else session.settings.page_url
    if base_url is None and not remove:
        raise SettingsError("the URL of the status page is not set", hint="set `page_url`, or pass `remove=True`")
    client = session.connect_nailgun(fail_fast=True)
    if client is None:
        raise SettingsError(
            "Nailgun's URL or credentials are not set",
            hint="set `nailgun`, and provide credentials in OS_* variables or the settings file",
        )
    with client:
        is_changed = update_link(client, environment_id, base_url)
    return LinkUpdate(None if base_url is None else build_page_url(base_url, environment_id), is_changed)
