"""Rules and raw overrides through the tenant API, the status page and a tenant's life cycle."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from configdb_sync.api.wiring.override_access import open_view
from configdb_sync.core.overrides.validate.values import Secret
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.urls import build_url
from tests.core.overrides.commands import delete_and_purge_tenant
from tests.support.cloud import ENVIRONMENT_ID, Cloud
from tests.support.tenant_urls import build_move_url
from tests.tenants.support import Api, run_tenant_service

pytestmark = pytest.mark.slow

sqlite_only = pytest.mark.parametrize("server", ["sqlite"])
ASTUTE = build_url(ResourcePath("admin", ENVIRONMENT_ID, "astute"))
NODE = f"{ASTUTE}?level=nodes=2"
RULES = "/environments/5/rules/tool"
OVERRIDES = "/environments/5/overrides"
DOCUMENT = "/environments/5/resources/astute?level=nodes=2"
STATUS_VIEWS = (DOCUMENT, f"{DOCUMENT}&show=history", OVERRIDES, "/environments/5/lookup?node=2&key=nova")
VIEWS = (NODE, *STATUS_VIEWS, *(f"/status{url}" for url in STATUS_VIEWS))


@pytest.fixture
def api(cloud: Cloud, server_settings: dict[str, str]) -> Iterator[Api]:
    options = [f"--{name.replace('_', '-')}={value}" for name, value in server_settings.items()]
    with run_tenant_service(cloud.command_line.state, "--drivers", "none", *options, CONFIGDB_SYNC_WAIT="0") as (
        admin,
        _,
    ):
        yield admin


def list_overrides(cloud: Cloud) -> list[tuple[str, str]]:
    return sorted((status.to_output().kind, ".".join(status.key)) for status in cloud.env.overrides.list())


def set_rules_and_move_globals_to_other_tenant(cloud: Cloud) -> None:
    """Set rules in astute, in globals and in both, then move globals to the tenant ``other``."""
    cloud.write(2, "globals", {"banner": "plain", "workers": 2})
    cloud.sync()
    overrides = cloud.env.overrides
    overrides.set("banner", Secret("CANARY-old"), node=2)
    overrides.set_many({"banner": Secret("CANARY-new"), "workers": 4, "nova.port": 2}, node=2)
    overrides.set("extra", 1, node=2, data_source="globals", new_key=True)
    assert cloud.cli("tenant", "create", "other").code == 0
    assert cloud.cli("tenant", "move", "admin", "other", "--env", ENVIRONMENT_ID, "-r", "globals").code == 0
    cloud.sync()


def read_rule_versions(cloud: Cloud) -> str:
    """Return the text of every stored version of the rules document."""
    with open_view(cloud.env.session, ENVIRONMENT_ID) as view:
        client, address = view.storage.client, (ENVIRONMENT_ID, (), view.storage.definitions["bookkeeping"])
        if cloud.is_tuning_box:
            return str(client.get_overrides(*address))
        versions = client.list_versions(*address, "overrides")
        return str([client.get_version(*address, "overrides", version.number) for version in versions])


@pytest.mark.sample("sqlite", "tuning-box")
def test_level_accepts_any_name_of_a_node(api: Api) -> None:
    assert api.put(RULES, json={"overrides": [{"key": "workers", "value": 7, "node": "Server 2"}]}).status == 200
    for name in ("node-2", "Server%202", "node-2.example.com"):
        assert api.get(f"{ASTUTE}?level=nodes={name}").json["effective"]["workers"] == 7
    for name in ("9", "node-9.example.com"):
        assert api.get(f"{ASTUTE}?level=nodes={name}").status == 404


@pytest.mark.sample("sqlite")
def test_move_action_changes_with_every_change_of_the_data(cloud: Cloud, api: Api) -> None:
    """This includes tuning-box, which counts no writes."""
    assert api.put("/v1.0/other").status == 201
    url = build_move_url(ResourcePath("admin", ENVIRONMENT_ID, "astute"), "other")

    def sync_an_edit() -> None:
        cloud.rewrite(1, greeting="hello")
        cloud.sync()

    for change in (
        lambda: api.put(RULES, json={"overrides": [{"key": "workers", "value": 7, "node": 2}]}),
        lambda: cloud.env.overrides.set("nova.port", 9, all_nodes=True),
        cloud.env.history.undo,
        sync_an_edit,
    ):
        etag = api.get(url).etag
        assert api.get(url).etag == etag
        change()
        assert api.get(url).etag != etag
        assert api.post(url, f"If-Match: {etag}").status == (501 if cloud.is_tuning_box else 412)
    if not cloud.is_tuning_box:
        etag = api.get(url).etag
        cloud.sync()
        assert api.post(url, f"If-Match: {etag}").status == 303, "a sync that finds nothing new is no change"


@sqlite_only
def test_no_view_reveals_a_sensitive_value(cloud: Cloud, api: Api, tmp_path: Path) -> None:
    for value in ("CANARY-old", "CANARY-new"):
        cloud.env.overrides.set("nova.banner", Secret(value), all_nodes=True, new_key=True)
    cloud.rewrite(2, greeting="welcome to CANARY-new")
    cloud.sync()
    cloud.put_overrides(None, "astute", {"workers": 9})
    for url in VIEWS:
        response = api.get(url)
        assert response.status == 200, url
        assert b"masked" in response.body, url
        assert b"CANARY" not in response.body, url
    assert [item["kind"] for item in api.get(OVERRIDES).json["overrides"]] == ["rule", "raw"]
    assert api.get(f"{build_url(ResourcePath('admin', ENVIRONMENT_ID, 'bookkeeping'))}?level=").status == 404
    with cloud.env.session.open_client() as client:
        assert {document.data_source for document in client.list_overrides(ENVIRONMENT_ID)} == {"astute"}
    assert cloud.cli("status", "--html", tmp_path / "output").code == 0
    text = (tmp_path / "output").read_text()
    assert "banner" in text
    assert "CANARY" not in text


@pytest.mark.parametrize("server", ["tuning-box"])
def test_status_works_on_a_server_without_versions(cloud: Cloud, api: Api, tmp_path: Path) -> None:
    cloud.env.overrides.set("workers", 4, node=2)
    response = api.get(f"{DOCUMENT}&show=history")
    assert (response.status, b"does not store document versions" in response.body) == (404, True)
    assert [change["kind"] for change in api.get("/environments/5/nodes/2").json["changes"]] == ["set"]
    assert cloud.cli("status", "--html", tmp_path / "output").code == 0
    assert "does not store document versions" not in (tmp_path / "output").read_text()


@sqlite_only
def test_damaged_or_missing_rules_give_a_clear_error(cloud: Cloud, api: Api) -> None:
    cloud.env.overrides.set("nova.banner", Secret("CANARY"), node=2, new_key=True)
    for document in ({"version": 1}, {}):
        cloud.put_overrides(None, "bookkeeping", document)
        for url in VIEWS:
            response = api.get(url)
            assert response.status == 503, url
            assert b"rules are damaged" in response.body, url
        assert api.put(RULES, json={"overrides": []}).status == 503
        assert api.get("/status/environments/5").status == 200


@pytest.mark.parametrize("server", ["sqlite", "postgresql"])  # tuning-box 0.1.0 cannot move a data source.
def test_purge_erases_the_rules_of_the_purged_sources(cloud: Cloud) -> None:
    set_rules_and_move_globals_to_other_tenant(cloud)
    delete_and_purge_tenant(cloud, "other")
    assert "CANARY" not in read_rule_versions(cloud) + str(cloud.env.plan())
    cloud.sync()
    assert list_overrides(cloud) == [("rule", "nova.port"), ("rule", "workers")]
    assert cloud.read(2, "globals") == {"banner": "plain", "workers": 4}


def test_purge_of_the_last_source_erases_all_rules(cloud: Cloud) -> None:
    cloud.env.overrides.set("nova.db_password", "CANARY", all_nodes=True)
    cloud.env.overrides.set("workers", 4, node=9, new_node=True)
    cloud.sync()
    delete_and_purge_tenant(cloud, "admin")
    assert "CANARY" not in read_rule_versions(cloud)
    cloud.sync()
    assert list_overrides(cloud) == []


@sqlite_only
def test_purge_waits_for_damaged_rules_that_another_tenant_needs(cloud: Cloud) -> None:
    set_rules_and_move_globals_to_other_tenant(cloud)
    intact_rules = cloud.read_overrides(None, "bookkeeping")
    cloud.cli("tenant", "delete", "other", "--retention", 0)
    cloud.put_overrides(None, "bookkeeping", {"version": 1})
    assert cloud.cli("tenant", "purge").code != 0
    cloud.put_overrides(None, "bookkeeping", intact_rules)
    assert cloud.cli("tenant", "repair").code == 0
    cloud.sync()
    assert list_overrides(cloud) == [("rule", "nova.port"), ("rule", "workers")]
    assert "extra" not in cloud.read(2, "globals")


@sqlite_only
def test_stage_applies_the_rules_of_an_owner_that_the_api_has_deleted(cloud: Cloud, api: Api) -> None:
    cloud.cli("override", "set", "workers=4", "--all")
    response = api("DELETE", "/v1.0/admin")
    assert (response.status, "x-configdb-warning" in response.headers) == (204, False)
    assert api.put(RULES, json={"overrides": [{"key": "workers", "value": 7, "node": 2}]}).status == 200
    assert cloud.cli("sync", "--stage", "pre").code == 0
    assert cloud.read_key("workers") == [4, 7]
