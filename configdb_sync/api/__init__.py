"""The public Python API. It wires the other packages together, returns values and never prints."""

from configdb_sync.api.environment import Environment
from configdb_sync.api.workspace import Workspace

__all__ = ["Environment", "Workspace"]
