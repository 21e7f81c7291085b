"""ConfigDB plugin for OpenStack Fuel: keeps the nodes' settings and ConfigDB in sync."""

from typing import TYPE_CHECKING

__version__ = "0.1.0"
__all__ = ["Workspace", "__version__"]

if TYPE_CHECKING:
    from configdb_sync.api import Workspace
else:

    def __getattr__(name: str) -> object:
        # Imported on first use: the API loads SQLAlchemy, which `configdb-sync --help` does not need.
        if name == "Workspace":
            from configdb_sync.api import Workspace

            return Workspace
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
