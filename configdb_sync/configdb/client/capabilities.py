"""The optional features of each supported ConfigDB server."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Capabilities:
    """The optional features of a ConfigDB server. Check these flags instead of checking the server type."""

    server_name: str
    """The name to display in messages."""
    supports_updates: bool = True
    """The server can add, move and delete data source definitions, and modify existing environments."""
    supports_level_listing: bool = True
    """The server lists the values of a hierarchy level, such as the nodes of an environment."""
    supports_lookup: bool = True
    """The server reports which level supplies each effective key."""
    preserves_level_order: bool = True
    """The server lists an environment's levels outermost first. All servers merge them in the right order."""
    supports_history: bool = True
    """The server keeps the versions of each document, and lists the overrides of an environment."""
    supports_etags: bool = True
    """The server lists the digests of all documents at a level."""
    supports_empty_component_deletion: bool = True
    """The server can delete a component on the condition that it is empty."""


EMBEDDED = Capabilities("configdb-sync")

TUNING_BOX_MASTER = Capabilities(
    "tuning-box master",
    supports_history=False,
    supports_etags=False,
    supports_empty_component_deletion=False,
)

TUNING_BOX_0_1 = Capabilities(
    "tuning-box 0.1.0",
    supports_updates=False,
    supports_level_listing=False,
    supports_lookup=False,
    preserves_level_order=False,
    supports_history=False,
    supports_etags=False,
    supports_empty_component_deletion=False,
)
