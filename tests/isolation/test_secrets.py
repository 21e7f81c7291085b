"""Nothing that a tenant can request gives a secret away, unless the policy grants it."""

import shutil
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api.service import ServiceApi
from configdb_sync.basics.common.masking import contains_mask
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import DocumentAddress
from configdb_sync.core.overrides.model.secrets import add_secret_fields
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.sync.read.configdb_environment import RemoteEnvironment
from configdb_sync.infrastructure.web.access import Caller
from configdb_sync.tenants.status import Status
from tests.isolation.callers import KnownCallers, build_caller
from tests.isolation.matrix import Services, open_services, send
from tests.support.command_line import CommandLine
from tests.support.trees import create_node_tree, create_node_trees
from tests.tenants.support import Reply, create_change_info

MASK = "<masked 00000000>"
ASTUTE = "/v1.0/blue/environments/1/resources/astute"
NODE_URL = f"{ASTUTE}?level=nodes=2"
OPERATOR = {"HTTP_X_AUTH_TOKEN": "operator"}
PLUGIN = {"metadata": {"class": "plugin"}, "api": "CANARY array", "login": "admin", "multipath": True}
CALLERS = KnownCallers(
    {
        "operator": build_caller("operator"),
        "tenant": Caller("token", tenant="blue"),
        "member": Caller("member", user_id="member", project="blue"),
    }
)


@pytest.fixture(scope="module")
def synced_state(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The tenant ``blue`` has two nodes and a sensitive rule."""
    directory = tmp_path_factory.mktemp("secrets")
    cli, nodes = CommandLine(directory / "state"), create_node_trees(directory / "nodes", "2", "3", env=1)
    assert cli("sync", "--env", 1, "--from", nodes, "--tenant", "blue").code == 0
    (directory / "motto").touch(0o600)
    (directory / "motto").write_text("CANARY-rule")
    arguments = ("--all", "--data-source", "astute", "--new-key", "--from-file", f"motto={directory}/motto")
    assert cli("override", "set", *arguments).code == 0
    return cli.state


@pytest.fixture
def state(synced_state: Path, tmp_path: Path) -> Path:
    return shutil.copytree(synced_state, tmp_path / "state")


@pytest.fixture
def services(state: Path) -> Iterator[Services]:
    with open_services(state, CALLERS) as services:
        yield services


def store(services: Services, node: str | None, data_source: str, **values: Any) -> None:
    """Add values to a document of a node, or of the whole environment."""
    levels = () if node is None else (("nodes", node),)
    with services.session.open_client() as client:
        definition = OverrideStorage.open(client, 1).definitions[data_source]
        client.put_values(1, levels, definition, {**client.get_values(1, levels, definition), **values})


def read(services: Services, url: str = NODE_URL, method: str = "GET", **headers: str) -> Reply:
    return send(services.public, method, url, {"HTTP_X_AUTH_TOKEN": "tenant", **headers})


@pytest.mark.parametrize("level", ["", "nodes=2", "nodes=node-2.example.com"])
def test_secrets_and_their_copies_are_masked_at_every_level(services: Services, level: str) -> None:
    secrets = {
        "mco_user": "mcollective",
        "mco_password": "guest",
        "broker": "stomp://mcollective:guest@10.20.0.2",
        "kernel": "console=tty0 mco_pskey=unset nomodeset",
        "declared_by_fuel": "word",
        "from_other_data_source": "use CANARY-hash",
        "from_other_node": "use CANARY-three",
        "from_sensitive_rule": "use CANARY-rule",
    }
    store(services, None, "bookkeeping", **add_secret_fields({}, [("plugin", "declared_by_fuel")]))
    store(services, "3", "globals", ipmi_password="CANARY-three")
    # The keys count as Fuel's own only if a node has them. Any other key would be masked anyway.
    for node in (None, "3"):
        store(
            services, node, "astute", plugin=secrets, package="mcollective", users={"CANARY-old": 1, "CANARY-hash": 2}
        )
    reply = read(services, f"{ASTUTE}?level={level}")
    document = reply.json["effective"]
    assert b"CANARY" not in reply.body
    assert document["plugin"] == dict.fromkeys(secrets, MASK)
    assert (document["package"], sorted(document["users"].values())) == ("mcollective", [1, 2])


def test_plugin_settings_are_masked_only_for_tenants(services: Services) -> None:
    store(services, "2", "astute", array=PLUGIN)
    reply = read(services)
    assert reply.json["effective"]["array"] == {**PLUGIN, "api": MASK, "login": MASK}
    assert send(services.admin, "GET", NODE_URL, OPERATOR).json["effective"]["array"] == PLUGIN
    store(services, "2", "astute", array={**PLUGIN, "api": "another value"})
    assert read(services, HTTP_IF_NONE_MATCH=reply.headers["etag"]).status == 304


def test_masked_plugin_settings_cannot_be_written_back(services: Services) -> None:
    store(services, "2", "astute", array=PLUGIN)
    entry = {"key": "array", "value": read(services).json["effective"]["array"], "node": 2}
    reply = send(services.admin, "PUT", "/environments/1/rules/tool", OPERATOR, {"overrides": [entry]})
    assert (reply.status, b"placeholder" in reply.body) == (400, True)


@pytest.mark.parametrize("level", ["", "nodes=2"])
def test_override_of_the_metadata_does_not_unmask_a_plugin(services: Services, level: str) -> None:
    store(services, "2", "astute", array=PLUGIN)
    url, overrides = f"{ASTUTE}?level={level}", {"array": {"metadata": {"class": "other"}, "api": "word"}}
    document_url = f"/environments/1/{level.replace('=', '/')}/resources/astute/overrides".replace("//", "/")
    assert send(services.configdb, "PUT", document_url, OPERATOR, overrides).status == 204
    assert read(services, url).json["effective"]["array"]["api"] == MASK


@pytest.mark.slow
def test_copies_are_masked_for_a_tenant_that_does_not_own_the_settings(cli: CommandLine, tmp_path: Path) -> None:
    files = {"plugins__array": "copy: CANARY outdated", "override__common": f"copy: {PLUGIN['api']}"}
    with (create_node_tree(tmp_path / "nodes", "2", 1, **files) / "astute.yaml").open("a") as astute:
        astute.write(f"array: {PLUGIN}")
    assert cli("sync", "--env", 1, "--from", tmp_path / "nodes", "--tenant", "blue").code == 0
    with open_services(cli.state, CALLERS) as services:
        assert send(services.admin, "PUT", "/v1.0/green", OPERATOR).status == 201
        assert send(services.admin, "POST", f"{ASTUTE}/action/move?dest=green", OPERATOR).status == 303
        for name in ("plugins/array", "override/common"):
            assert read(services, NODE_URL.replace("astute", name)).json["effective"] == {"copy": MASK}


@pytest.mark.slow
def test_overrides_of_a_disabled_plugin_remain_masked(cli: CommandLine, tmp_path: Path) -> None:
    hiera = create_node_tree(tmp_path / "nodes", "2", 1, override__common="array: {replica: CANARY}")
    without_plugin = (hiera / "astute.yaml").read_text()
    (hiera / "astute.yaml").write_text(f"{without_plugin}array: {PLUGIN}")
    assert cli("sync", "--env", 1, "--from", tmp_path / "nodes", "--tenant", "blue").code == 0
    assert cli("override", "set", "array.api=CANARY rule", "--all", "--sync").code == 0
    (hiera / "astute.yaml").write_text(without_plugin)
    assert cli("sync").code == 0
    with open_services(cli.state, CALLERS) as services:
        document = read(services, NODE_URL.replace("astute", "override/common")).json["effective"]
    assert document == {"array": {"replica": MASK, "api": MASK}}


def test_mask_cannot_be_stored_as_a_value(services: Services) -> None:
    assert contains_mask(read(services).json["effective"]["nova"])


def test_new_secret_of_another_node_is_masked_at_once(services: Services) -> None:
    store(services, "2", "astute", note="CANARY-later")
    assert read(services).json["effective"]["note"] == "CANARY-later"
    store(services, "3", "globals", ipmi_password="CANARY-later")
    assert read(services).json["effective"]["note"] == MASK


@pytest.mark.slow
def test_secrets_that_were_collected_during_a_sync_are_collected_again(
    cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """If ConfigDB has no revisions, only the sync history shows that the data has changed."""
    monkeypatch.setattr(ConfigDBClient, "get_definition_revisions", lambda *_: None)
    hiera = create_node_tree(tmp_path / "nodes", "2", 1)
    with (hiera / "astute.yaml").open("a") as astute:
        astute.write("copy: CANARY-later\n")
    sync = ("sync", "--env", 1, "--from", tmp_path / "nodes", "--tenant", "blue")
    assert cli(*sync).code == 0
    with (hiera / "astute.yaml").open("a") as astute:
        astute.write("ipmi_password: CANARY-later\n")
    early_replies = []
    with open_services(cli.state, CALLERS) as services:
        # A sync calls this method just before it uploads the values.
        monkeypatch.setattr(RemoteEnvironment, "store_secret_fields", lambda _: early_replies.append(read(services)))
        assert cli(*sync).code == 0
        assert early_replies[0].json["effective"]["copy"] == "CANARY-later"
        assert read(services).json["effective"]["copy"] == MASK


def test_copy_of_the_services_own_password_is_masked(services: Services) -> None:
    for node in (None, "3"):
        store(services, node, "astute", note="log in with CANARY-login")
    settings = replace(services.session.settings, login={"OS_PASSWORD": "CANARY-login"})
    with services.session.open_client() as client:
        api = ServiceApi(replace(services.session, settings=settings), lambda: client)
        address = DocumentAddress(1, (), "astute", OverrideStorage.open(client, 1).definitions["astute"])
        assert api.read_masked_effective(address) == {"note": MASK}


def test_response_does_not_depend_on_a_secret(services: Services) -> None:
    def observe(password: str) -> list[object]:
        store(services, "2", "astute", mco_password=password)
        replies = [read(services, method=method) for method in ("GET", "HEAD")]
        return [(reply.status, reply.body, {**reply.headers, "x-openstack-request-id": ""}) for reply in replies]

    assert observe("guest") == observe("CANARY-old")


def test_condition_does_not_confirm_a_guess(services: Services) -> None:
    """A tenant that guessed the passwords could compute the ETag that operators get."""
    guessed_etag = send(services.admin, "GET", NODE_URL, OPERATOR).headers["etag"]
    assert read(services, HTTP_IF_MATCH=guessed_etag).status == 412
    assert read(services, HTTP_IF_NONE_MATCH=guessed_etag).status == 200
    assert read(services, HTTP_IF_NONE_MATCH=read(services).headers["etag"]).status == 304


@pytest.mark.parametrize("suffix", ["&fields=effective", "&key=nova.db_password", "&show=history", ",rack=1", "9"])
def test_other_queries_and_errors_have_no_secret(services: Services, suffix: str) -> None:
    reply = read(services, NODE_URL + suffix, HTTP_ACCEPT="application/xml")
    assert reply.status < 500
    assert b"CANARY" not in reply.body


def test_status_details_and_metadata_are_masked(services: Services) -> None:
    with closing(services.session.open_registry()) as registry:
        registry.put(create_change_info(), "blue", {"api_key": "CANARY", "team": "web"}, lambda _: None)
        statuses = {"astute": (Status.ERROR, "amqp://nova:CANARY@host is down"), "globals": (Status.ERROR, "no reply")}
        registry.set_status(create_change_info(), 1, statuses, None)
    for url in ("/v1.0/blue", "/v1.0/blue/resources", "/v1.0/blue/environments/1", ASTUTE, NODE_URL):
        assert b"CANARY" in send(services.admin, "GET", url, OPERATOR).body
        reply = read(services, url)
        assert b"CANARY" not in reply.body
        assert (reply.status, int(reply.headers["content-length"])) == (200, len(reply.body))
    assert b"no reply" in read(services, "/v1.0/blue/resources").body


@pytest.mark.parametrize(
    ("policy", "endpoint", "caller", "password"),
    [
        ('"public:get_values": "@"', "public", "tenant", MASK),
        ('"public:get_secrets": "tenant_id:blue"', "public", "tenant", "CANARY-old"),
        ('"public:get_secrets": "tenant_id:scarlet"', "public", "tenant", MASK),
        ('"public:get_secrets": "project_id:blue"', "public", "member", "CANARY-old"),
        ('"public:get_secrets": "rule:own_tenant"', "public", "member", "CANARY-old"),
        ('"admin:get_values": "rule:operator or rule:own_tenant"', "admin", "member", MASK),
        ('"admin:get_values": "rule:operator or rule:own_tenant"', "admin", "operator", "CANARY-old"),
    ],
)
def test_only_the_rule_for_secrets_unmasks(state: Path, policy: str, endpoint: str, caller: str, password: str) -> None:
    policy_file = state.parent / "policy.yaml"
    policy_file.touch(0o600)
    policy_file.write_text(policy)
    with open_services(state, CALLERS, policy_file=policy_file) as services:
        document = send(getattr(services, endpoint), "GET", NODE_URL, {"HTTP_X_AUTH_TOKEN": caller}).json["effective"]
    assert document["nova"]["db_password"] == password
    assert contains_mask(document["motto"])
