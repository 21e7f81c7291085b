"""The commands that use Nailgun, set up as on a real master.

A real Keystone and the fake Nailgun run behind a real nginx that redirects HTTP to HTTPS.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api.wiring import session
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.fuel.nailgun.connect import connect
from configdb_sync.fuel.plugin.dashboard_link import build_page_url
from configdb_sync.fuel.plugin.fuel_settings import Master as FuelFiles
from tests.lab.certificates import create_authority, create_master_certificate
from tests.peers import fuel_master, proxies
from tests.peers import keystone as peer
from tests.support.command_line import CommandLine
from tests.support.nailgun import Nailgun, load_nailgun, serve_nailgun

PAGE_URL = "https://10.20.0.2:8083"
RELEASES = ("9.0.1", "newton")


@dataclass(frozen=True)
class Master:
    """The fake Nailgun and the URLs of the web server in front of it."""

    nailgun: Nailgun
    http_url: str
    https_url: str
    certificate: Path

    def build_options(self, *extra_options: object) -> tuple[object, ...]:
        """Return the command-line options for this Nailgun, using the URL that redirects to HTTPS."""
        return ("--env", self.nailgun.env, "--nailgun", self.http_url, "--nailgun-ca", self.certificate, *extra_options)


@pytest.fixture(params=RELEASES)
def master(
    needs_nginx: None,
    request: pytest.FixtureRequest,
    keystone: peer.Keystone,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> Iterator[Master]:
    """A master for each Fuel release. The ``OS_*`` variables hold a login with an HTTP auth URL."""
    reason = proxies.get_skip_reason("nginx")
    if reason:
        pytest.skip(reason)
    nailgun = load_nailgun(request.param).set_all_statuses("deploying")
    nailgun.validate_token = keystone.is_valid
    authority = create_authority(tmp_path, "master")
    key_pair = authority.sign("nginx", "IP:127.0.0.1")
    with (
        serve_nailgun(nailgun) as url,
        fuel_master.run_server(tmp_path / "nginx", url, keystone.url, key_pair) as web_server,
    ):
        for name, value in {
            **keystone.create_master_login(),
            "OS_AUTH_URL": f"{web_server.http_url}/keystone/v3",
        }.items():
            monkeypatch.setenv(name, value)
        yield Master(nailgun, web_server.http_url, web_server.https_url, authority.certificate)
    # Nailgun received only tokens that Keystone issued.
    assert all(token is None or keystone.is_valid(token) for _, token in nailgun.requests)


def test_doctor_reports_nailgun_and_keystone(cli: CommandLine, master: Master) -> None:
    result = cli("doctor", *master.build_options("--format", "json"))
    assert result.code == ExitCode.OK, result.out
    messages_by_check = {row["name"]: row["message"] for row in result.json["checks"]}
    assert f"Fuel {master.nailgun.version['release']} at {master.http_url}" in messages_by_check["Nailgun"]
    node_count = len(master.nailgun.nodes)
    assert f"{node_count} of {node_count} nodes can be synced" in messages_by_check["Nailgun"]
    assert "logged in" in messages_by_check["Keystone"]


def test_deployment_stages_check_nodes_and_create_the_link(
    cli: CommandLine, master: Master, environment: Callable[[int], Path]
) -> None:
    """A node that Nailgun knows by another name has a doubtful identity, and must fail alone."""
    nailgun = master.nailgun
    unknown_node = nailgun.nodes[0]
    unknown_node["fqdn"] = "stranger.example.com"
    arguments = (
        "sync",
        *master.build_options("--from", environment(nailgun.env), "--page-url", PAGE_URL, "--failure-policy", "none"),
    )
    for stage in ("pre", "main", "post"):
        result = cli(*arguments, "--stage", stage)
        assert result.code == ExitCode.OK, result.out
        assert (
            f"node {unknown_node['id']}: environment {nailgun.env} of Nailgun {master.http_url} has no node"
            in result.out
        )
        assert result.out.count("has no node") == 1
    assert [link["url"] for link in nailgun.links] == [build_page_url(PAGE_URL, nailgun.env)]


@pytest.mark.sample("newton")
def test_sync_from_nailgun_uploads_the_deployment_data_once(cli: CommandLine, master: Master) -> None:
    """With the deployment data of real environments."""
    arguments = (*master.build_options("--from", "nailgun"), "--format", "json")
    plan = cli("plan", *arguments)
    assert plan.code == ExitCode.OK, plan.out
    sync = cli("sync", *arguments)
    assert sync.code == ExitCode.OK, sync.out
    assert sync.json["uploads"] == plan.json["uploads"] > 0
    node_id = str(master.nailgun.nodes[0]["id"])
    data_source = "astute" if master.nailgun.version["release"] == "9.0" else "node"
    values: Any = cli(
        "config",
        "get",
        "--env",
        master.nailgun.env,
        "--level",
        f"nodes={node_id}",
        "--data-source",
        data_source,
        "--format",
        "json",
    ).json
    assert values["fqdn"] == master.nailgun.get_deployment_data(node_id)["fqdn"]
    assert cli("sync", *arguments).json["uploads"] == 0


def test_current_ui_settings_are_fetched_from_nailgun(cli: CommandLine, master: Master, tmp_path: Path) -> None:
    """The file on the master has the UI's settings only as of the last deployment."""
    file = tmp_path / f"master/etc/fuel/cluster/{master.nailgun.env}/astute.yaml"
    file.parent.mkdir(parents=True)
    file.write_text("configdb-sync: {configdb: embedded, tenant: deployed, metadata: {enabled: true}}\n")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(session, "MASTER", FuelFiles(tmp_path / "master"))
        result = cli("doctor", *master.build_options("--format", "json"))
    origins = {row["name"]: row["origin"] for row in result.json["settings"]}
    assert origins["OS_USERNAME"] == "environment"
    assert origins["tenant"] == f"{file} (configdb-sync)"
    assert f"Nailgun {master.http_url} (configdb-sync)" in origins.values(), "Nailgun's settings must take precedence"


def test_node_forget_uses_nailguns_node_list(
    cli: CommandLine, master: Master, environment: Callable[[int], Path]
) -> None:
    arguments = ("--env", master.nailgun.env, "--from", environment(master.nailgun.env))
    assert cli("sync", *arguments).code == ExitCode.OK
    removed_id = str(master.nailgun.nodes.pop()["id"])
    result = cli("node", "forget", *master.build_options("--format", "json"))
    assert result.code == ExitCode.OK, result.out
    assert [row["node"] for row in result.json["nodes"]] == [removed_id]


def test_keystones_advertised_url_is_ignored(cli: CommandLine, master: Master, monkeypatch: pytest.MonkeyPatch) -> None:
    """The Keystone behind nginx advertises http://10.20.0.2:5000, which must not be contacted."""
    for path in ("/keystone", "/keystone/v3"):
        monkeypatch.setenv("OS_AUTH_URL", master.https_url + path)
        assert cli("doctor", *master.build_options()).code == ExitCode.OK
    monkeypatch.delenv("OS_AUTH_URL")
    assert cli("doctor", *master.build_options()).code == ExitCode.OK


def test_master_certificate_also_verifies_keystone(needs_nginx: None, keystone: peer.Keystone, tmp_path: Path) -> None:
    """The certificate is trusted regardless of the host name."""
    reason = proxies.get_skip_reason("nginx")
    if reason:
        pytest.skip(reason)
    nailgun = load_nailgun("9.0.1")
    nailgun.validate_token = keystone.is_valid
    key_pair = create_master_certificate(tmp_path)
    with (
        serve_nailgun(nailgun) as url,
        fuel_master.run_server(tmp_path / "nginx", url, keystone.url, key_pair) as web_server,
    ):
        environ = {**keystone.create_master_login(), "OS_AUTH_URL": f"{web_server.https_url}/keystone/v3"}
        with connect(web_server.http_url, environ=environ, master_certificate=key_pair[0]) as client:
            assert client.list_nodes(nailgun.env)
            assert client.resolved_url == web_server.https_url
