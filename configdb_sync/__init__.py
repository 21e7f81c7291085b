"""ConfigDB plugin for OpenStack Fuel: keeps the nodes' settings and ConfigDB in sync.

Start reading at ``core.sync.run.sync_node``, which performs the deployment task, or at ``api.Workspace``.
"""

from configdb_sync.basics.common.package import __version__
lazy from configdb_sync.api.workspace import Workspace

__all__ = ["Workspace", "__version__"]
