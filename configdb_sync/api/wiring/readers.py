"""Find an environment's manifests and tasks, and return which tasks may read which keys (U33)."""

from __future__ import annotations

import logging
from contextlib import suppress
from pathlib import Path

import msgspec

from configdb_sync.api.wiring.session import Session
from configdb_sync.core.readers.cache import CachedScan, read_cache, write_cache
from configdb_sync.core.readers.files import ManifestFiles, ManifestLocations
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.core.readers.tasks import TaskList, build_task_list, read_task_files
from configdb_sync.errors import ConfigDBSyncError, SettingsError, StateError

_LOG = logging.getLogger(__name__)
_NO_PLUGIN_TASKS = "the plugins' tasks are unknown without Nailgun"


def load_reader_map(session: Session, environment_id: int | None) -> ReaderMap | None:
    """Return the readers of an environment's keys, or None if there are no manifests (U33).

    The ``manifests`` setting names a modules directory with task files. Without it, a Fuel master scans the
    environment's release and enabled plugins, for the tasks that Nailgun lists or else last listed. The scan is
    cached. What could not be scanned is named in the result.

    Raises ``SettingsError`` only if ``manifests`` is set but has no tasks.
    """
    if session.settings.manifests is not None:
        return _load_configured_reader_map(session, session.settings.manifests)
    modules_by_release = session.master.list_release_modules()
    if environment_id is None or not modules_by_release:
        return None
    cache_file = _find_cache_file(session, environment_id)
    cached_scan = read_cache(cache_file) if cache_file else None
    release, nailgun_tasks = _fetch_release_and_tasks(session, environment_id)
    if release is None and cached_scan is not None:
        release, nailgun_tasks = Path(cached_scan.locations.modules).parent.name, cached_scan.nailgun_tasks
    elif release is None:
        with suppress(SettingsError):
            release = session.master.read_release_version(environment_id)
    if release not in modules_by_release:
        return None
    plugins = {node_path: str(path) for node_path, path in session.master.list_plugin_scripts().items()}
    locations = ManifestLocations(str(modules_by_release[release]), plugins)
    reader_map = _scan_if_changed(locations, nailgun_tasks, cached_scan, cache_file)
    if not reader_map.tasks:
        return None
    if nailgun_tasks is None:
        return msgspec.structs.replace(reader_map, problems=(_NO_PLUGIN_TASKS, *reader_map.problems))
    return reader_map


def _load_configured_reader_map(session: Session, directory: Path) -> ReaderMap:
    """Return the readers for the ``manifests`` setting's ``directory``. Raises ``SettingsError`` if it has no tasks."""
    cache_file = _find_cache_file(session, None)
    cached_scan = read_cache(cache_file) if cache_file else None
    reader_map = _scan_if_changed(ManifestLocations(str(directory.absolute())), None, cached_scan, cache_file)
    if not reader_map.tasks:
        origin = session.settings.origins["manifests"]
        causes = "".join(f"; {problem}" for problem in reader_map.problems[:1])
        raise SettingsError(
            f"{origin}: 'manifests' points to {directory}, which is not a directory with tasks{causes}",
            hint="use a directory of Puppet modules with tasks.yaml files, such as fuel-library's deployment/puppet",
        )
    return reader_map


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


def _scan_if_changed(
    locations: ManifestLocations,
    nailgun_tasks: TaskList | None,
    cached_scan: CachedScan | None,
    cache_file: Path | None,
) -> ReaderMap:
    """Return the cached readers if they are current, else scan. Without ``nailgun_tasks``, task files are read."""
    if cached_scan is not None and cached_scan.is_current(locations, nailgun_tasks):
        return cached_scan.reader_map
    # Deferred: it loads Pygments' lexers.
    from configdb_sync.core.readers.scan import scan_tasks

    files = ManifestFiles()
    reader_map = scan_tasks(files, locations, nailgun_tasks or read_task_files(files, locations.modules))
    if cache_file is not None and reader_map.tasks:
        write_cache(cache_file, CachedScan(reader_map, locations, nailgun_tasks, files.stamps))
    return reader_map
