"""The link to the status page on an environment's dashboard in the Fuel UI.

Nailgun stores dashboard links under ``/api/clusters/<env>/plugin_links``. configdb-sync keeps at most one link per
environment, and identifies it by its title.
"""

from configdb_sync.basics.common.urls import get_host, is_loopback_host
from configdb_sync.basics.common.wording import format_count
from configdb_sync.basics.settings.loader import ENABLED_KEY, Settings
from configdb_sync.fuel.nailgun.client import NailgunClient
from configdb_sync.fuel.nailgun.model import PluginLink

TITLE = "ConfigDB synchronization"
DESCRIPTION = "Sync status of the nodes and ConfigDB, overrides and recent runs"


def get_page_url(settings: Settings) -> str | None:
    """Return the base URL of the tenant service for browsers, or None if browsers cannot reach the service.

    If the ``page_url`` setting is not set, the URL is derived from the address that the service listens on.
    """
    if settings.page_url is not None:
        return settings.page_url.removesuffix("/status")  # Also accept the URL of the status page itself.
    options = settings.services.get("tenants", {})
    host, _, port = str(options.get("admin")).rpartition(":")
    if host in {"0.0.0.0", "[::]"}:  # noqa: S104  # nothing is bound here
        host = get_host(settings.nailgun or "")
    url = f"https://{host}:{port}"
    is_served = options.get(ENABLED_KEY) and options.get("tls_cert")
    return url if is_served and host and port != "0" and not is_loopback_host(get_host(url)) else None


def build_page_url(base_url: str, env: int) -> str:
    """Return the URL of an environment's status page, given the base URL of the tenant service."""
    return f"{base_url.rstrip('/')}/status/environments/{env}"


def update_link(client: NailgunClient, env: int, base_url: str | None, finding_count: int | None = None) -> bool:
    """Point the dashboard link at the service at ``base_url``, or remove the link if ``base_url`` is None.

    ``finding_count`` is the number of open findings to mention in the link's description. If it is None, the
    description is left unchanged. Returns whether anything changed. Raises ``NailgunError``, ``AccessError`` or
    ``EnvironmentMismatchError``.
    """
    links = [link for link in client.list_links(env) if link.title == TITLE]
    if base_url is None:
        return _delete_links(client, env, links)

    url = build_page_url(base_url, env)
    if not links:
        client.put_link(env, PluginLink(TITLE, url, _describe(finding_count or 0), None))
        return True
    # If there are several links, keep the link that already has this URL, because URLs must be unique since Fuel 10.
    current_link, *other_links = sorted(links, key=lambda link: link.url != url)
    description = current_link.description if finding_count is None else _describe(finding_count)
    desired_link = PluginLink(TITLE, url, description, current_link.id)
    if desired_link != current_link:
        client.put_link(env, desired_link)
    has_deleted = _delete_links(client, env, other_links)
    return has_deleted or desired_link != current_link


def _describe(finding_count: int) -> str:
    if not finding_count:
        return DESCRIPTION
    return f"{DESCRIPTION}. {format_count(finding_count, 'open finding')}"


def _delete_links(client: NailgunClient, env: int, links: list[PluginLink]) -> bool:
    """Delete links, and return whether there were any."""
    for link in links:
        if link.id is not None:
            client.delete_link(env, link.id)
    return bool(links)
