"""Tell the user when the setting ``tenant`` has no effect, because the environment already has an owner (F11)."""

from __future__ import annotations

import logging
import shlex
from contextlib import closing

from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.settings.loader import Settings
from configdb_sync.errors import ConfigDBSyncError, SettingsError

_LOG = logging.getLogger(__name__)


def reject_other_tenant(session: Session, environment_id: int) -> None:
    """Raise ``SettingsError`` if the flag or the keyword argument names another tenant than the owner.

    A variable, a file or the plugin's form is not refused, because it was not written for this one command.
    """
    if _is_explicit(session.settings):
        _check_owner(session, environment_id)


def warn_about_other_tenant(session: Session, environment_id: int) -> None:
    """Log a warning if the setting names another tenant than the owner, wherever it comes from."""
    # The plugin's form always has a value, so the default is no sign that anybody wants that tenant.
    if session.settings.tenant == Settings.tenant and not _is_explicit(session.settings):
        return
    try:
        _check_owner(session, environment_id)
    except ConfigDBSyncError as error:
        _LOG.warning("%s", error)


def _is_explicit(settings: Settings) -> bool:
    return settings.origins.get("tenant") == "--tenant"


def _check_owner(session: Session, environment_id: int) -> None:
    wanted_id = session.settings.tenant
    with closing(session.open_registry()) as registry:
        owner = registry.find_home_tenant(environment_id)
        if owner is None or owner.id == wanted_id:
            return
        is_new_tenant = registry.find_tenant(wanted_id) is None
    present_name, wanted_name = shlex.quote(owner.id), shlex.quote(wanted_id)
    commands = f"`configdb-sync tenant move {present_name} {wanted_name} --env {environment_id}`"
    if is_new_tenant:
        commands = f"`configdb-sync tenant create {wanted_name}` and then {commands}"
    raise SettingsError(
        f"environment {environment_id} already belongs to tenant {owner.id!r}, and the tenant {wanted_id!r}"
        f" from {session.settings.origins['tenant']} applies only to new environments",
        hint=f"to change the owner, run {commands}",
    )
