"""URLs of the tenant API that only its clients build."""

from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.urls import add_query, build_url


def build_move_url(path: ResourcePath, destination_id: str) -> str:
    """Return the URL of the action that moves a path to another tenant."""
    return add_query(f"{build_url(path)}/action/move", {"dest": destination_id})
