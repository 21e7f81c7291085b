"""Build the percent-encoded URLs of the tenant API."""

from collections.abc import Mapping

from configdb_sync.basics.common.urls import percent_encode
from configdb_sync.tenants.paths import ResourcePath

API_ROOT = "/v1.0"


def quote_path(path: str) -> str:
    """Percent-encode each segment of a path."""
    return "/".join(map(percent_encode, path.split("/")))


def build_url(path: ResourcePath) -> str:
    """Return the URL of a tenant, an environment or a data source."""
    tenant_url = f"{API_ROOT}/{percent_encode(path.tenant)}"
    return tenant_url if path.environment is None else f"{tenant_url}/{quote_path(path.relative)}"


def add_query(url: str, parameters: Mapping[str, object]) -> str:
    """Append a query string to a URL that does not have one yet. Parameters whose value is None are omitted."""
    query = "&".join(f"{name}={percent_encode(str(value))}" for name, value in parameters.items() if value is not None)
    return f"{url}?{query}" if query else url


def build_next_url(url: str, marker: str | None, **parameters: object) -> str | None:
    """Return the URL of the page after ``marker``, or None if there is no next page."""
    return None if marker is None else add_query(url, {**parameters, "marker": marker})
