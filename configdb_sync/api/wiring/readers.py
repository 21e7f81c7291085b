"""Give ``core.readers`` the settings, the cache and Nailgun's tasks (U33)."""

from __future__ import annotations

import logging
from pathlib import Path

from configdb_sync.api.wiring.session import Session
from configdb_sync.core.readers.loading import load_directory, load_release
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.core.readers.tasks import TaskList, build_task_list
from configdb_sync.errors import ConfigDBSyncError, StateError

_LOG = logging.getLogger(__name__)


def load_reader_map(session: Session, environment_id: int | None) -> ReaderMap | None:
    """Return the readers of an environment's keys, or None if there are no manifests (U33).

    The ``manifests`` setting names a modules directory with task files. Without it, a Fuel master scans the
    environment's release and enabled plugins, for the tasks that Nailgun lists or else last listed. The scan is
    cached. What could not be scanned is named in the result.

    Raises ``SettingsError`` only if ``manifests`` is set but has no tasks.
    """
    settings = session.settings
    if settings.manifests is not None:
        return load_directory(settings.manifests, settings.origins["manifests"], _find_cache_file(session, None))
    if environment_id is None or not session.master.list_release_modules():
        return None
    release, tasks = _fetch_release_and_tasks(session, environment_id)
    return load_release(session.master, environment_id, release, tasks, _find_cache_file(session, environment_id))


def _find_cache_file(session: Session, environment_id: int | None) -> Path | None:
    try:
        return session.state.get_reader_cache_file(environment_id)
    except StateError as error:
        _LOG.info("cannot cache the readers: %s", error)
        return None


def _fetch_release_and_tasks(session: Session, environment_id: int) -> tuple[str | None, TaskList | None]:
    """Return the release's version and the tasks, or None for both if Nailgun is not configured or fails."""
    try:
        if client := session.connect_nailgun(fail_fast=True):
            with client:
                release = client.get_release_version(environment_id)
                return release, build_task_list(client.get_deployment_tasks(environment_id))
    except ConfigDBSyncError as error:
        _LOG.info("cannot get the tasks from Nailgun: %s", error)
    return None, None
