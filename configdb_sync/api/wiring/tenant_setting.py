"""Report when the ``tenant`` setting has no effect because the environment already has an owner."""

import logging
import shlex
from contextlib import closing

from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.settings.loader import Settings
from configdb_sync.errors import ConfigDBSyncError, SettingsError

_LOG = logging.getLogger(__name__)


def reject_other_tenant(session: Session, environment_id: int) -> None:
    """Raise ``SettingsError`` if ``--tenant`` or the ``tenant`` argument differs from the environment's owner.

    No error is raised if the tenant was set in an environment variable, the settings file or the Fuel UI. Those places
    provide a default for all commands, so a mismatch does not mean that the user asked for the wrong tenant.
    """
    if session.settings.is_from_flag("tenant"):
        _check_owner(session, environment_id)


def warn_about_other_tenant(session: Session, environment_id: int) -> None:
    """Log a warning if the ``tenant`` setting differs from the environment's owner, regardless of where it was set."""
    # The plugin's form in the Fuel UI always supplies a value, so the default value does not indicate a choice.
    if session.settings.tenant == Settings.tenant and not session.settings.is_from_flag("tenant"):
        return
    try:
        _check_owner(session, environment_id)
    except ConfigDBSyncError as error:
        _LOG.warning("%s", error)


def _check_owner(session: Session, environment_id: int) -> None:
    requested_id = session.settings.tenant
    with closing(session.open_registry()) as registry:
        owner = registry.find_home_tenant(environment_id)
        if owner is None or owner.id == requested_id:
            return
        is_new_tenant = registry.find_tenant(requested_id) is None
    owner_name, requested_name = shlex.quote(owner.id), shlex.quote(requested_id)
    commands = f"`configdb-sync tenant move {owner_name} {requested_name} --env {environment_id}`"
    if is_new_tenant:
        commands = f"`configdb-sync tenant create {requested_name}` and then {commands}"
    raise SettingsError(
        f"environment {environment_id} already belongs to tenant {owner.id!r},"
        f" but {session.settings.origins['tenant']} specifies tenant {requested_id!r}",
        hint=f"to change the owner, run {commands}",
    )
