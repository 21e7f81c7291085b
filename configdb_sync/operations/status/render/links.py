"""Links between the pages."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from configdb_sync.basics.common.urls import percent_encode
from configdb_sync.tenants.urls import quote_path

ROOT_URL = "/status"
SIGN_IN_URL = f"{ROOT_URL}/sign-in"


@dataclass(frozen=True)
class Links:
    """Builds the URLs that templates link to. A method returns None if there is no such page.

    ``level_separator`` goes between a data source's URL and a level.
    """

    level_separator: str = "?level="

    def environment(self, environment_id: int) -> str:
        """Return the URL of an environment's page, which shows the status of its nodes."""
        return f"{ROOT_URL}/environments/{environment_id}"

    def node(self, environment_id: int, node_id: str) -> str | None:
        """Return the URL of a node."""
        return self._build_subpage_url(environment_id, f"nodes/{percent_encode(node_id)}")

    def run(self, environment_id: int, run_id: str) -> str | None:
        """Return the URL of a run."""
        return self._build_subpage_url(environment_id, f"runs/{percent_encode(run_id)}")

    def findings(self, environment_id: int) -> str:
        """Return the URL of an environment's findings."""
        return self._build_subpage_url(environment_id, "findings")

    def data_source(self, environment_id: int, name: str) -> str | None:
        """Return the base URL of a data source. The caller appends ``level_separator`` and a level."""
        return self._build_subpage_url(environment_id, f"resources/{quote_path(name)}")

    def _build_subpage_url(self, environment_id: int, subpage: str) -> str:
        return f"{ROOT_URL}/environments/{environment_id}/{subpage}"


@dataclass(frozen=True)
class Navigation:
    """The menus at the top of a page. Each menu maps labels to URLs.

    ``title`` and ``search_url`` are used in the environment menu.
    """

    site: Mapping[str, str] = field(default_factory=dict)
    environment: Mapping[str, str] = field(default_factory=dict)
    title: str = ""
    search_url: str = ""


def format_environment_title(environment_id: int, name: str | None) -> str:
    """Return an environment's display title: its name in the Fuel UI, plus the ID that users need for commands."""
    return f"{name} (environment {environment_id})" if name else f"Environment {environment_id}"


def build_navigation(environment_id: int | None, name: str | None = None) -> Navigation:
    """Return the menus for a page. The environment menu is included only if ``environment_id`` is given."""
    site = {"Environments": ROOT_URL, "Tenants": f"{ROOT_URL}/tenants", "Audit trail": f"{ROOT_URL}/audit"}
    if environment_id is None:
        return Navigation(site)
    url = Links().environment(environment_id)
    labels = ("Overrides", "Findings", "History", "Runs", "Lookup")
    urls = {"Nodes": url} | {label: f"{url}/{label.lower()}" for label in labels}
    return Navigation(site, urls, format_environment_title(environment_id, name), f"{url}/search")


def format_level(level: Mapping[str, str]) -> str:
    """Format a level path, such as ``nodes=46``."""
    return ",".join(f"{name}={value}" for name, value in level.items())


def quote_level(level: Mapping[str, str] | None) -> str | None:
    """Return a level path as a query value, such as ``nodes%3D46``, or None if the level is unknown."""
    return None if level is None else percent_encode(format_level(level))
