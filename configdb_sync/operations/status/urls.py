"""Build the URLs of the status API."""

from configdb_sync.tenants.urls import quote_path


def build_environment_url(environment_id: int) -> str:
    """Return the base URL of an environment's status resources."""
    return f"/environments/{environment_id}"


def build_document_url(environment_id: int, data_source: str) -> str:
    """Return the URL that shows a data source's values, overrides and version history."""
    return f"{build_environment_url(environment_id)}/resources/{quote_path(data_source)}"
