"""Find the manifests to scan, and scan them unless the cache is current.

The cache file can safely be deleted at any time.
"""

import logging
from contextlib import suppress
from pathlib import Path

import msgspec

from configdb_sync.basics.common.package import __version__
from configdb_sync.basics.common.private_files import write_file_atomically
from configdb_sync.core.readers.files import FileStamp, ManifestFiles, ManifestLocations, read_stamp
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.core.readers.tasks import TaskList, read_task_files
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.plugin.fuel_settings import Master
lazy from configdb_sync.core.readers.scan import scan_tasks

_NO_PLUGIN_TASKS = "the plugins' tasks are unknown without Nailgun"
_LOG = logging.getLogger(__name__)
_CACHE_VERSION = (5, __version__)
"""The cache version. Increment the number whenever the scan logic or the cache format changes.

A cache file with a different version is replaced rather than migrated.
"""


class CachedScan(msgspec.Struct, frozen=True):
    """The result of a manifest scan, and the inputs it was computed from.

    Attributes:
        nailgun_tasks: The tasks received from Nailgun, or None if the tasks were read from task files.
        stamps: The metadata of every file and directory that the scan read or looked for, used to detect changes.
    """

    reader_map: ReaderMap
    locations: ManifestLocations
    nailgun_tasks: TaskList | None
    stamps: dict[str, FileStamp]
    version: tuple[int, str] = _CACHE_VERSION

    def is_current(self, locations: ManifestLocations, nailgun_tasks: TaskList | None) -> bool:
        """Return whether a new scan would give the same result."""
        return (self.locations, self.nailgun_tasks) == (locations, nailgun_tasks) and all(
            read_stamp(path) == stamp for path, stamp in self.stamps.items()
        )


def read_cache(path: Path) -> CachedScan | None:
    """Return the cached scan, or None if it is missing, damaged or from another release."""
    try:
        scan = msgspec.json.decode(path.read_bytes(), type=CachedScan)
    except OSError, ValueError, RecursionError:
        return None
    return scan if scan.version == _CACHE_VERSION else None


def write_cache(path: Path, scan: CachedScan) -> None:
    """Replace the cached scan atomically, if possible."""
    try:
        write_file_atomically(path, msgspec.json.encode(scan).decode())
    except (OSError, UnicodeError) as error:
        _LOG.info("cannot cache the readers in %s: %s", path, error)


def load_release(
    master: Master, environment_id: int, release: str | None, nailgun_tasks: TaskList | None, cache_file: Path | None
) -> ReaderMap | None:
    """Return a map of which tasks may read which keys, for an environment's Fuel release and the installed plugins.

    ``release`` and ``nailgun_tasks`` come from Nailgun. If you do not have them, pass None for both to reuse the
    release and tasks of the cached scan.

    Returns None if the master does not have the release's Puppet manifests.
    """
    cached_scan = read_cache(cache_file) if cache_file else None
    if release is None and cached_scan is not None:
        release, nailgun_tasks = Path(cached_scan.locations.modules).parent.name, cached_scan.nailgun_tasks
    elif release is None:
        with suppress(SettingsError):
            release = master.read_release_version(environment_id)
    modules_by_release = master.list_release_modules()
    if release not in modules_by_release:
        return None
    plugins = {node_path: str(path) for node_path, path in master.list_plugin_scripts().items()}
    locations = ManifestLocations(str(modules_by_release[release]), plugins)
    reader_map = _scan_if_changed(locations, nailgun_tasks, cached_scan, cache_file)
    if not reader_map.tasks:
        return None
    if nailgun_tasks is None:
        return msgspec.structs.replace(reader_map, problems=(_NO_PLUGIN_TASKS, *reader_map.problems))
    return reader_map


def load_directory(directory: Path, origin: str, cache_file: Path | None) -> ReaderMap:
    """Return the reader map for the directory specified by the ``manifests`` setting.

    ``origin`` describes where the setting was configured, for use in error messages. Raises ``SettingsError`` if the
    directory contains no tasks.
    """
    cached_scan = read_cache(cache_file) if cache_file else None
    reader_map = _scan_if_changed(ManifestLocations(str(directory.absolute())), None, cached_scan, cache_file)
    if not reader_map.tasks:
        causes = "".join(f"; {problem}" for problem in reader_map.problems[:1])
        raise SettingsError(
            f"{origin}: 'manifests' points to {directory}, which is not a directory with tasks{causes}",
            hint="use a directory of Puppet modules with tasks.yaml files, such as fuel-library's deployment/puppet",
        )
    return reader_map


def _scan_if_changed(
    locations: ManifestLocations,
    nailgun_tasks: TaskList | None,
    cached_scan: CachedScan | None,
    cache_file: Path | None,
) -> ReaderMap:
    """Return the cached reader map if it is up to date, and otherwise scan the manifests.

    If ``nailgun_tasks`` is None, the tasks are read from the task files in the modules directory.
    """
    if cached_scan is not None and cached_scan.is_current(locations, nailgun_tasks):
        return cached_scan.reader_map

    files = ManifestFiles()
    reader_map = scan_tasks(files, locations, nailgun_tasks or read_task_files(files, locations.modules))
    if cache_file is not None and reader_map.tasks:
        write_cache(cache_file, CachedScan(reader_map, locations, nailgun_tasks, files.stamps))
    return reader_map
