"""The page of a node, the search over all nodes, and the navigation."""

import re
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

import pytest

from configdb_sync.api import Workspace
from configdb_sync.core.queries.search import KeyMatch, parse_pattern
from configdb_sync.operations.findings.model import Finding, FindingKind
from configdb_sync.operations.status.render.html import suggest_commands
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.operations.status.conftest import SCRIPT, StatusSite
from tests.operations.watch.conftest import edit_node_file
from tests.support.command_line import CommandLine
from tests.support.nailgun import serve_with_login
from tests.support.trees import create_node_trees
from tests.tenants.support import Api, run_tenant_service

ENVIRONMENT = "/environments/1"


def search(api: Api, **parameters: object) -> Any:
    reply = api.get(f"{ENVIRONMENT}/search?{urlencode(parameters, quote_via=quote)}")
    assert reply.status == 200, reply.body
    return reply.json


@pytest.mark.slow
def test_node_has_roles_files_overrides_and_changes(site: StatusSite) -> None:
    node = site.admin.get(f"{ENVIRONMENT}/nodes/2").json
    assert (node["fqdn"], node["roles"]) == ("node-2.cloud.example.com", ["compute"])
    states = {file["data_source"]: file["states"] for file in node["files"]}
    assert (states["globals"], states["astute"]) == (["pending", "synced"], ["current"])
    assert {item["key"][0]: item["states"][0]["state"] for item in node["overrides"]} == {
        "hostile": "pending",
        "debug": "synced",
    }
    assert [finding["kind"] for finding in node["findings"]] == ["pending"]
    assert [change["key"][0] for change in node["changes"]] == ["hostile", "debug"]
    assert [node["changes"][1][field] for field in ("reason", "before", "after")] == [SCRIPT, "false", "true"]
    other_node = site.admin.get(f"{ENVIRONMENT}/nodes/3").json
    assert (other_node["overrides"], other_node["changes"]) == ([], [])


@pytest.mark.slow
def test_search_finds_nodes_and_keys(site: StatusSite) -> None:
    for text, node_ids in (("compute", ["2", "3"]), ("NODE-1.", ["1"]), ("a..b", [])):
        assert [node["node"] for node in search(site.admin, text=text)["nodes"]] == node_ids
    first_page = search(site.admin, text="debug", limit=1)
    matches = first_page["keys"] + site.admin.get(first_page["keys_next"]).json["keys"]
    assert [(match["value"], match["nodes"]) for match in matches] == [(True, ["2"]), (False, ["1", "3"])]
    assert ["master_ip"] in [match["key"] for match in search(site.admin, value="10.20.0.?")["keys"]]


@pytest.mark.slow
def test_search_does_not_confirm_a_guess_at_a_secret(site: StatusSite) -> None:
    (match,) = search(site.admin, text="hostile.db_password")["keys"]
    assert match["value"].startswith("<masked")
    for guess in ("CANARY-1234", '"CANARY-1234"', "CANARY*", "wrong"):
        assert search(site.admin, text="db_password", value=guess)["key_count"] == 0


@pytest.mark.parametrize(
    ("key", "is_probe"),
    [
        ("tokens.*", False),
        ("user", False),
        ("[<a]*", True),
        ("a*.user", True),
        ("tokens.[!a]*", True),
        ("tokens.??*", True),
        ("masked", True),
    ],
)
def test_glob_must_not_probe_a_key_that_is_a_secret(key: str, is_probe: bool) -> None:
    path = ("tokens", "<masked 0123abcd>", *(["user"] if key.endswith("user") else []))
    assert parse_pattern(key).probes_secret(KeyMatch("astute", path, "x", ("1",))) is is_probe


@pytest.mark.parametrize(
    "path", ["", "/runs", "/nodes/2", "/search", "/nodes/99", "/runs/req-1", "?state=x", "/overrides?expiring=soon"]
)
def test_pages_of_an_environment_and_their_errors_have_all_menus(site: StatusSite, path: str) -> None:
    base_url = f"/status{ENVIRONMENT}"
    header = site.admin.get(base_url + path).body.decode().partition("<main")[0]
    subpages = {f"{base_url}/{name}" for name in ("overrides", "findings", "runs", "lookup", "search")}
    assert set(re.findall(r'(?:href|action)="([^"]+)"', header)) >= {"/status", "/status/tenants", base_url, *subpages}


def read_page_text(site: StatusSite, path: str) -> str:
    return re.sub(r"<[^>]+>", "", site.admin.get(f"/status{path}").body.decode().partition("<body")[2])


@pytest.mark.slow
def test_root_leads_to_the_page_only_on_the_admin_endpoint(site: StatusSite) -> None:
    reply = site.admin.get("/", "Accept: text/html,*/*;q=0.8")
    assert (reply.status, reply.headers["location"]) == (303, "/status")
    assert site.public.get("/", "Accept: text/html").status == 200


@pytest.mark.slow
def test_matrix_shows_the_roles(site: StatusSite) -> None:
    assert "node-3.cloud.example.com compute" in read_page_text(site, ENVIRONMENT)


@pytest.mark.slow
@pytest.mark.parametrize("page", ["", "/overrides", "/nodes/2", "/findings"])
def test_pending_item_has_its_command(site: StatusSite, page: str) -> None:
    text, selection = read_page_text(site, ENVIRONMENT + page), " --node 2" if page else ""
    assert f"configdb-sync sync --env 1{selection}" in text
    assert "configdb-sync deploy" not in text, "without Nailgun, the command would fail"


def test_command_is_safe_to_paste_whatever_a_node_calls_itself() -> None:
    assert list(suggest_commands(Finding(1, FindingKind.DRIFT, "edited"), 1, ["2;reboot"])) == [
        "configdb-sync sync --env 1 --node '2;reboot'",
        "configdb-sync node restore --env 1 --node '2;reboot'",
    ]


@pytest.mark.slow
def test_pages_show_fuels_name_and_who_changed_which_override(cli: CommandLine, tmp_path: Path) -> None:
    sync = ("sync", "--env", 5, "--from", create_node_trees(tmp_path / "trees", "1", "2", "3"))
    with serve_with_login(create_small_nailgun()) as url:
        assert cli(*sync, "--nailgun", url).code == 0
    assert cli(*sync).code == 0  # A run without Nailgun does not erase the name.
    Workspace(cli.state, author="ann").environment(5).overrides.set("extra", 1, node=2, new_key=True, reason="a test")
    Workspace(cli.state, author="bob").environment(5).overrides.unset("extra", node=2)
    with run_tenant_service(cli.state) as (admin, _):
        site = StatusSite(admin, admin, cli.state)
        assert "small (environment 5)" in read_page_text(site, "")
        text = " ".join(read_page_text(site, "/environments/5/overrides").split())
    assert re.search(r"small \(environment 5\).*extra 1 . node 2.*unset.*bob.*extra . 1 node 2.*set.*ann: a test", text)


@pytest.mark.slow
def test_node_page_has_both_values_of_an_edit_before_and_after_its_upload(cli: CommandLine, tmp_path: Path) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    cli("sync", "--from", nodes_dir)
    edit_node_file(nodes_dir)
    with run_tenant_service(cli.state) as (admin, _):
        for command, kind in (("watch", "drifted"), ("sync", "edit-uploaded")):
            cli(command)
            page = admin.get("/status/environments/5/nodes/1").body.decode()
            assert re.search(f">{kind}</a>.*use_syslog: true -&gt; false", page)
