"""The public Python API. It wires the other packages together, returns values and never prints."""

from configdb_sync.api.environment import Environment
from configdb_sync.api.overrides import REMOVE
from configdb_sync.api.workspace import Workspace
from configdb_sync.overrides.validation import Secret

__all__ = ["REMOVE", "Environment", "Secret", "Workspace"]
