"""The dashboard link is created, updated and removed, and never fails a deployment."""

import shutil
from pathlib import Path

import pytest
from werkzeug.wrappers import Response

from configdb_sync.basics.settings.loader import read_settings
from configdb_sync.errors import EnvironmentMismatchError, NailgunError
from configdb_sync.fuel.nailgun.model import PluginLink
from configdb_sync.fuel.plugin.dashboard_link import TITLE, build_page_url, get_page_url, update_link
from tests.fuel.nailgun.conftest import ClientFactory, create_small_nailgun
from tests.support.command_line import CommandLine
from tests.support.nailgun import Nailgun, serve_with_login

OTHER_LINK = {"id": 7, "title": "Zabbix", "url": "https://10.20.0.2/zabbix", "description": None, "hidden": False}
PAGE_URL = "https://10.20.0.2:8083"


def list_our_urls(nailgun: Nailgun) -> list[str]:
    return [link["url"] for link in nailgun.links if link["title"] == TITLE]


def test_link_is_created_updated_and_removed(nailgun: Nailgun, create_client: ClientFactory) -> None:
    client, env = create_client(nailgun.url), nailgun.env
    nailgun.links.append(dict(OTHER_LINK))
    assert update_link(client, env, PAGE_URL)
    assert not update_link(client, env, PAGE_URL), "the second call must change nothing"
    assert list_our_urls(nailgun) == [f"{PAGE_URL}/status/environments/{env}"]
    link_id = nailgun.links[1]["id"]
    assert update_link(client, env, "http://fuel:8083/")
    assert list_our_urls(nailgun) == [f"http://fuel:8083/status/environments/{env}"]
    assert nailgun.links[1]["id"] == link_id
    assert update_link(client, env, None)
    assert not update_link(client, env, None)
    assert nailgun.links == [OTHER_LINK], "other links must be kept"


def test_duplicate_links_are_reduced_to_one(small_nailgun: Nailgun, create_client: ClientFactory) -> None:
    client = create_client(small_nailgun.url)
    for name in ("a", "b", "c"):
        client.put_link(5, PluginLink(TITLE, f"http://{name}"))
    client.put_link(5, PluginLink(TITLE, build_page_url(PAGE_URL, 5)))
    assert update_link(client, 5, PAGE_URL)
    assert list_our_urls(small_nailgun) == [build_page_url(PAGE_URL, 5)]


def test_existing_link_with_the_same_url_is_accepted(small_nailgun: Nailgun, create_client: ClientFactory) -> None:
    """Since Newton, link URLs are unique per environment."""
    small_nailgun.version["release"] = "10.0"
    small_nailgun.links.append({**OTHER_LINK, "url": build_page_url(PAGE_URL, 5)})
    assert update_link(create_client(small_nailgun.url), 5, PAGE_URL)
    assert [link["title"] for link in small_nailgun.links] == ["Zabbix"]
    small_nailgun.links.append({**OTHER_LINK, "id": 8, "title": TITLE, "url": "http://before"})
    assert update_link(create_client(small_nailgun.url), 5, PAGE_URL)
    assert [link["title"] for link in small_nailgun.links] == ["Zabbix"]


def test_missing_link_is_ignored_but_missing_environment_is_an_error(
    small_nailgun: Nailgun, create_client: ClientFactory
) -> None:
    client = create_client(small_nailgun.url)
    assert client.list_links(99) == ()
    client.delete_link(5, 99)
    for link_id in (None, 3):
        with pytest.raises(EnvironmentMismatchError):
            client.put_link(99, PluginLink("x", "http://x", id=link_id))


def test_link_with_invalid_texts_is_tolerated_but_one_without_an_id_is_not(
    small_nailgun: Nailgun, create_client: ClientFactory
) -> None:
    small_nailgun.links.append({"id": 1, "title": None, "url": 5})
    assert create_client(small_nailgun.url).list_links(5) == (PluginLink("", "", "", 1),)
    small_nailgun.links.append({"title": "no number"})
    with pytest.raises(NailgunError):
        create_client(small_nailgun.url).list_links(5)


@pytest.mark.parametrize("suffix", ["", "/", "/status", "/status/"])
def test_page_url_may_be_that_of_the_page_itself(suffix: str) -> None:
    assert get_page_url(read_settings({"page_url": PAGE_URL + suffix}, {})) == PAGE_URL


@pytest.mark.parametrize(
    "address", ["ftp://x", "https://", "https://a b", "https://u:p@x", "http://x/?q", "http://x{1}"]
)
def test_invalid_page_url_is_rejected(tmp_path: Path, address: str) -> None:
    result = CommandLine(tmp_path / "state")("sync", "--env", 5, "--page-url", address)
    assert result.code == 2
    assert "use a URL like" in result.err


CLOUD = Path(__file__).resolve().parents[3] / "examples/small-cloud"


def run_deployment(tmp_path: Path, url: str, *extra_options: str, stage: str = "main") -> str:
    """Run a deployment stage, assert that it succeeds, and return the last line of its output."""
    cloud = tmp_path / "cloud"
    if not cloud.exists():
        shutil.copytree(CLOUD, cloud, symlinks=True)
    result = CommandLine(tmp_path / "state")(
        "sync", "--env", 1, "--from", cloud, "--nailgun", url, "--stage", stage, *extra_options
    )
    assert result.code == 0, result.out + result.err
    return result.out.splitlines()[-1]


def create_example_cloud_nailgun() -> Nailgun:
    nailgun = create_small_nailgun(1)
    for node in nailgun.nodes:
        node["fqdn"] = f"node-{node['id']}.cloud.example.com"
    return nailgun


@pytest.mark.slow
def test_deployment_creates_and_removes_the_link(tmp_path: Path) -> None:
    nailgun = create_example_cloud_nailgun()
    with serve_with_login(nailgun) as url:
        run_deployment(tmp_path, url, "--page-url", PAGE_URL)
        assert list_our_urls(nailgun) == [build_page_url(PAGE_URL, 1)]
        run_deployment(tmp_path, url)
        assert list_our_urls(nailgun) == [build_page_url(PAGE_URL, 1)], "only the first stage may remove the link"
        run_deployment(tmp_path, url, stage="pre")
        assert list_our_urls(nailgun) == []


@pytest.mark.slow
def test_link_is_not_created_if_the_time_limit_is_nearly_used_up(tmp_path: Path) -> None:
    nailgun = create_example_cloud_nailgun()
    with serve_with_login(nailgun) as url:
        run_deployment(tmp_path, url, "--page-url", PAGE_URL, "--time-limit", "40")
    assert nailgun.links == []


@pytest.mark.slow
@pytest.mark.parametrize("status", [400, 403, 404, 500])
def test_link_errors_do_not_fail_the_deployment(tmp_path: Path, status: int) -> None:
    nailgun = create_example_cloud_nailgun()
    nailgun.handlers["/clusters/1/plugin_links"] = lambda _: Response("<html>", status, content_type="text/html")
    with serve_with_login(nailgun) as url:
        last_line = run_deployment(tmp_path, url, "--page-url", PAGE_URL)
    assert last_line.startswith("ok:")
