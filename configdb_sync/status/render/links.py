"""Links between the pages (T1).

Operators' pages are below ``/status``, and a tenant's below ``/status/tenants/<tenantId>``.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from configdb_sync.common.names import percent_encode
from configdb_sync.tenants.urls import quote_path

ROOT_URL = "/status"
SIGN_IN_URL = f"{ROOT_URL}/sign-in"


@dataclass(frozen=True)
class Links:
    """Builds the URLs that templates link to. A method returns None if there is no such page.

    ``tenant_id`` is the tenant whose pages are shown, or None for operators. ``level_separator`` goes between a data
    source's URL and a level.
    """

    tenant_id: str | None
    level_separator: str = "?level="

    def environments(self) -> str:
        """Return the URL of the list of environments."""
        return ROOT_URL if self.tenant_id is None else self.tenant(self.tenant_id)

    def environment(self, environment_id: int) -> str:
        """Return the URL of an environment's node matrix."""
        return f"{self.environments()}/environments/{environment_id}"

    def node(self, environment_id: int, node_id: str) -> str | None:
        """Return the URL of a node."""
        return self._build_subpage_url(environment_id, f"nodes/{percent_encode(node_id)}")

    def search(self, environment_id: int) -> str:
        """Return the URL of the search over an environment's nodes."""
        return self._build_subpage_url(environment_id, "search")

    def tenants(self) -> str:
        """Return the URL of the list of tenants."""
        return f"{ROOT_URL}/tenants"

    def audit(self) -> str:
        """Return the URL of the audit trail."""
        return f"{ROOT_URL}/audit"

    def tenant(self, tenant_id: str) -> str:
        """Return the URL of a tenant's environments."""
        return f"{ROOT_URL}/tenants/{percent_encode(tenant_id)}"

    def runs(self, environment_id: int) -> str:
        """Return the URL of an environment's runs."""
        return self._build_subpage_url(environment_id, "runs")

    def run(self, environment_id: int, run_id: str) -> str | None:
        """Return the URL of a run."""
        return self._build_subpage_url(environment_id, f"runs/{percent_encode(run_id)}")

    def overrides(self, environment_id: int) -> str:
        """Return the URL of an environment's overrides."""
        return self._build_subpage_url(environment_id, "overrides")

    def findings(self, environment_id: int) -> str:
        """Return the URL of an environment's findings."""
        return self._build_subpage_url(environment_id, "findings")

    def lookup(self, environment_id: int) -> str | None:
        """Return the URL of the lookup form. Only operators have it, because a key may be in any tenant's data."""
        return self._build_subpage_url(environment_id, "lookup") if self.tenant_id is None else None

    def data_source(self, tenant_id: str, environment_id: int, name: str) -> str | None:
        """Return the URL of a data source. Append ``level_separator`` and a level to it."""
        return f"{self.tenant(tenant_id)}/environments/{environment_id}/resources/{quote_path(name)}"

    def _build_subpage_url(self, environment_id: int, subpage: str) -> str:
        return f"{self.environments()}/environments/{environment_id}/{subpage}"


@dataclass(frozen=True)
class Navigation:
    """The menus at the top of a page, as URLs by label. ``title`` and ``search_url`` belong to ``environment``."""

    site: Mapping[str, str] = field(default_factory=dict)
    environment: Mapping[str, str] = field(default_factory=dict)
    title: str = ""
    search_url: str = ""


def build_navigation(links: Links, environment_id: int | None, *, is_operator: bool) -> Navigation:
    """Return the menus of a page. They follow from the URL alone, so they do not reveal what exists."""
    site = {"Environments": links.environments()}
    if is_operator:
        site = {"Environments": ROOT_URL, "Tenants": links.tenants(), "Audit trail": links.audit()}
    if environment_id is None:
        return Navigation(site)
    urls = {
        "Nodes": links.environment(environment_id),
        "Overrides": links.overrides(environment_id),
        "Findings": links.findings(environment_id),
        "Runs": links.runs(environment_id),
        "Lookup": links.lookup(environment_id),
    }
    title = f"Environment {environment_id}" + ("" if links.tenant_id is None else f" of {links.tenant_id}")
    return Navigation(site, {label: url for label, url in urls.items() if url}, title, links.search(environment_id))


def format_level(level: Mapping[str, str]) -> str:
    """Format a level path, such as ``nodes=46``."""
    return ",".join(f"{name}={value}" for name, value in level.items())


def quote_level(level: Mapping[str, str] | None) -> str | None:
    """Return a level path as a query value, such as ``nodes%3D46``, or None if the level is unknown."""
    if level is None:
        return None
    text = format_level(level)
    name, _, value = text.partition("=")
    # A shortcut for the usual case, which a large matrix has thousands of times.
    return f"{name}%3D{value}" if (name + value).isalnum() and text.isascii() else percent_encode(text)
