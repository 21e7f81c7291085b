"""The names that configdb-sync uses in ConfigDB: reserved names, component names and level paths."""

import functools
import hashlib
from collections.abc import Iterable

MAX_NAME_LENGTH = 128
"""The longest name or level value that ConfigDB stores. This is the width of tuning-box's columns."""

MAX_TENANT_ID_LENGTH = 255
"""The maximum length of a tenant ID, in Unicode code points."""

CONFIGURATION_KEY = "configuration"
"""The Hiera key that holds service options, as ``configuration.<resource type>.<title>.<parameter>``."""

BOOKKEEPING_DATA_SOURCE = "bookkeeping"
"""The reserved data source in which configdb-sync stores its internal documents.

It holds the rules, each node's list of rendered blocks (its *ledger*), the node index and the sync record digests. It
does not correspond to a file or belong to a tenant.
"""

HISTORY_DATA_SOURCE = "bookkeeping-history"
"""The reserved data source that holds an environment's older changes. See ``core.overrides.store.archive``."""

INTERNAL_DATA_SOURCES = frozenset({BOOKKEEPING_DATA_SOURCE, HISTORY_DATA_SOURCE})

NAILGUN_CONFIGDB_PATH = "/api/v1/config"
"""The URL path at which Nailgun serves the tuning-box API."""

RENDERED_HEADER = "X-Configdb-Rendered"
"""A request header for the embedded server. If set to ``include``, blocks rendered from rules are included."""

PURGE_COMMENT = "rules of a purged tenant erased"
"""A write to an internal data source with this comment makes the embedded server delete earlier versions."""

HIERARCHY_KEY = "/hierarchy"
"""The key that holds the Hiera hierarchy in a node's bookkeeping document.

The leading slash prevents a collision with a data source name.
"""

LevelPath = tuple[tuple[str, str], ...]
"""``(level, value)`` pairs, outermost first, such as ``(("nodes", "46"),)``. The root is ``()``."""

_DIGEST_LENGTH = 32


def format_component_name(tenant_id: str, environment_id: int) -> str:
    """Return the name of a tenant's ConfigDB component, as ``<tenant>/<environment>``.

    The component groups the data sources that the tenant owns in the environment.

    A name longer than ``MAX_NAME_LENGTH`` is truncated and ends with a digest of the full name.
    """
    name = f"{tenant_id}/{environment_id}"
    if len(name) <= MAX_NAME_LENGTH:
        return name
    digest = hashlib.sha256(name.encode()).hexdigest()[:_DIGEST_LENGTH]
    return f"{name[: MAX_NAME_LENGTH - _DIGEST_LENGTH - 1]}~{digest}"


def format_bookkeeping_component_name(environment_id: int) -> str:
    """Return the name of the ConfigDB component that holds the ``bookkeeping`` data source.

    That data source stores configdb-sync's internal documents. The component name starts with a slash, which
    distinguishes it from the names of tenant components.
    """
    return f"/configdb-sync/{environment_id}"


def format_extra_component_name(data_source: str, environment_id: int) -> str:
    """Return the name of a ConfigDB component that holds a single, newly added data source.

    A component is a group of data sources. Some servers cannot modify an existing component, so each new data source
    needs its own. To stay within the length limit, the component is named after a digest of the data source name:
    ``/configdb-sync/extra-<digest>/<environment>``.
    """
    digest = hashlib.sha256(data_source.encode()).hexdigest()[:_DIGEST_LENGTH]
    return f"/configdb-sync/extra-{digest}/{environment_id}"


def format_level_path(levels: Iterable[tuple[str, str]]) -> str:
    """Format a level path as ConfigDB does: ``/cluster/c1/nodes/n1/``, or ``/`` for the root."""
    return "/" + "".join(f"{name}/{value}/" for name, value in levels)


@functools.lru_cache(maxsize=4096)
def parse_level_path(path: str) -> LevelPath:
    """Parse a path such as ``/nodes/n1/`` into ``(level, value)`` pairs. Names and values never contain a slash."""
    segments = path.strip("/").split("/") if path != "/" else []
    return tuple(zip(segments[::2], segments[1::2], strict=True))
