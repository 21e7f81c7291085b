"""Load the reader map, which lists the Fuel tasks that may read each Hiera key.

This module supplies ``core.readers`` with the settings, the cache file and Nailgun's task list.
"""

import logging
from pathlib import Path

from configdb_sync.api.wiring.session import Session
from configdb_sync.core.readers.loading import load_directory, load_release
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.core.readers.tasks import TaskList, build_task_list
from configdb_sync.errors import StateError
lazy from configdb_sync.fuel.nailgun.client import NailgunClient

_LOG = logging.getLogger(__name__)


def load_reader_map(session: Session, environment_id: int | None) -> ReaderMap | None:
    """Return a map of the tasks that may read each key, or None if no Puppet manifests are available.

    If the ``manifests`` setting specifies a Puppet modules directory, that directory is scanned. Otherwise, on a Fuel
    master, the manifests of the environment's release and enabled plugins are scanned. The task list then comes from
    Nailgun, or from the cache if Nailgun is unavailable.

    The scan is cached, and the result lists anything that could not be scanned.

    Raises:
        SettingsError: ``manifests`` is set, but the directory contains no tasks.
    """
    settings = session.settings
    if settings.manifests is not None:
        return load_directory(settings.manifests, settings.origins["manifests"], _find_cache_file(session, None))
    if environment_id is None or not session.master.list_release_modules():
        return None

    def fetch_release_and_tasks(nailgun: NailgunClient) -> tuple[str | None, TaskList | None]:
        release = nailgun.get_release_version(environment_id)
        return release, build_task_list(nailgun.get_deployment_tasks(environment_id))

    release, tasks = session.query_nailgun(fetch_release_and_tasks, "the tasks") or (None, None)
    return load_release(session.master, environment_id, release, tasks, _find_cache_file(session, environment_id))


def _find_cache_file(session: Session, environment_id: int | None) -> Path | None:
    try:
        return session.state.get_reader_cache_file(environment_id)
    except StateError as error:
        _LOG.info("cannot cache the scan of the Puppet manifests: %s", error)
        return None
