"""ConfigDB plugin for OpenStack Fuel: keeps the nodes' settings and ConfigDB in sync.

Start reading at ``core.sync.run.sync_node``, which performs the deployment task, or at ``api.Workspace``.
"""

from typing import TYPE_CHECKING

from configdb_sync.basics.common.package import __version__

__all__ = ["Workspace", "__version__"]

if TYPE_CHECKING:
    from configdb_sync.api import Workspace
else:

    def __getattr__(name: str) -> object:
        if name == "Workspace":
            # Imported lazily, because the API loads SQLAlchemy, which `configdb-sync --help` does not need.
            from configdb_sync.api.workspace import Workspace

            return Workspace
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
