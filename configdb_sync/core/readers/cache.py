"""Cache the result of a manifest scan until a manifest or a task changes.

The cache file can safely be deleted at any time.
"""

import logging
from pathlib import Path

import msgspec

from configdb_sync.basics.common.package import __version__
from configdb_sync.basics.common.private_files import write_file_atomically
from configdb_sync.core.readers.files import FileStamp, ManifestLocations, read_stamp
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.core.readers.tasks import TaskList

_LOG = logging.getLogger(__name__)
_VERSION = (5, __version__)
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
    version: tuple[int, str] = _VERSION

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
    return scan if scan.version == _VERSION else None


def write_cache(path: Path, scan: CachedScan) -> None:
    """Replace the cached scan atomically, if possible."""
    try:
        write_file_atomically(path, msgspec.json.encode(scan).decode())
    except (OSError, UnicodeError) as error:
        _LOG.info("cannot cache the readers in %s: %s", path, error)
