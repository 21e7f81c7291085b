"""The Nailgun client with recorded and malformed responses, and how it handles the token."""

import json
import time
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest
from werkzeug.wrappers import Request, Response

from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.errors import (
    AccessError,
    EnvironmentMismatchError,
    NailgunError,
    NailgunResponseError,
    NailgunUnavailableError,
    SettingsError,
)
from configdb_sync.fuel.nailgun.client import NailgunClient
from configdb_sync.fuel.nailgun.model import PluginLink, parse_cluster, parse_nodes
from configdb_sync.infrastructure.http.tokens import RenewableToken
from configdb_sync.infrastructure.http.transport import TransferLimits
from configdb_sync.operations.doctor.master import check_nailgun
from configdb_sync.operations.findings.notifications import format_heading
from tests.support.nailgun import Nailgun, serve_nailgun, serve_redirects
from tests.support.tokens import FixedToken

ClientFactory = Callable[..., NailgunClient]


def test_recorded_responses_are_parsed(nailgun: Nailgun, create_client: ClientFactory) -> None:
    """The nodes' identities and deployment data must be read from what real releases send."""
    client = create_client(nailgun.url)
    assert client.get_version().release == nailgun.version["release"]
    assert client.get_cluster(nailgun.env).name == nailgun.cluster["name"]
    nodes = client.list_nodes(nailgun.env)
    assert [(node.id, node.fqdn) for node in nodes] == [(node["id"], node["fqdn"]) for node in nailgun.nodes]
    assert {node.status for node in nodes} == {"provisioning"}
    node_ids = [node.uid for node in nodes]
    data = client.get_deployment_data(nailgun.env, node_ids)
    assert sorted(data) == node_ids  # excludes the master
    assert data[node_ids[0]]["fqdn"] == nodes[0].fqdn
    assert list(client.get_deployment_data(nailgun.env, node_ids[:1])) == node_ids[:1]


def test_deployment_data_defaults_to_the_computed_values(nailgun: Nailgun, create_client: ClientFactory) -> None:
    """Split data is merged, and custom data is not requested unless the environment is customized."""
    node_ids = [str(node["id"]) for node in nailgun.nodes]
    data = create_client(nailgun.url).get_deployment_data(nailgun.env, node_ids)
    assert data == {node_id: nailgun.get_deployment_data(node_id) for node_id in node_ids}
    paths = [path for path, _ in nailgun.requests if "orchestrator" in path]
    assert len(paths) == 1
    assert "/orchestrator/deployment/defaults?" in paths[0]


def test_custom_deployment_data_overrides_the_defaults(nailgun: Nailgun, create_client: ClientFactory) -> None:
    """A node's values are replaced, and common values are merged."""
    custom_id, default_id = (str(node["id"]) for node in nailgun.nodes[:2])
    nailgun.cluster["is_customized"] = True
    nailgun.custom_data.append({"uid": custom_id, "fqdn": "changed.example.com", "only": {"a": 1}})
    supports_split = nailgun.version["release"] != "9.0"
    if supports_split:
        nailgun.custom_data.append({"uid": "common", "openstack_version": "changed"})
    client = create_client(nailgun.url)
    data = client.get_deployment_data(nailgun.env, [custom_id, default_id])
    # The second call must use the cached custom data.
    data |= client.get_deployment_data(nailgun.env, [default_id])
    assert (data[custom_id]["fqdn"], data[custom_id]["only"]) == ("changed.example.com", {"a": 1})
    assert data[default_id]["fqdn"] == nailgun.get_deployment_data(default_id)["fqdn"]
    if supports_split:
        assert [values["openstack_version"] for values in data.values()] == ["changed", "changed"]
        assert data[custom_id]["network_metadata"] == nailgun.get_deployment_data(custom_id)["network_metadata"]
    else:
        assert data[custom_id] == nailgun.custom_data[0]
    assert len([path for path, _ in nailgun.requests if path.endswith("/deployment?split=1")]) == 1


def test_plugin_settings_come_from_the_chosen_version(nailgun: Nailgun, create_client: ClientFactory) -> None:
    """Nailgun lists the settings of every installed version, but only the chosen one applies."""
    settings = create_client(nailgun.url).get_plugin_settings(nailgun.env, "configdb-sync")
    assert settings is not None
    assert settings.enabled
    assert settings.values["username"] == "lcm-plugin"
    assert settings.values["verify_tls"] is True
    assert "globals" in settings.metadata["data_sources"]
    assert "lcm-plugin" not in repr(settings)
    assert create_client(nailgun.url).get_plugin_settings(nailgun.env, "another") is None


def test_missing_environment_is_distinguished_from_an_empty_one(
    small_nailgun: Nailgun, create_client: ClientFactory
) -> None:
    """An unknown cluster_id gives an empty list of nodes."""
    with pytest.raises(EnvironmentMismatchError, match="has no environment 6"):
        create_client(small_nailgun.url).list_nodes(6)
    with pytest.raises(EnvironmentMismatchError):
        create_client(small_nailgun.url).get_deployment_data(6, ["1"])
    with pytest.raises(EnvironmentMismatchError):
        create_client(small_nailgun.url).get_plugin_settings(6, "x")
    small_nailgun.handlers["/clusters/6"] = _respond_with("<h1>no</h1>", 404, "text/html")
    with pytest.raises(EnvironmentMismatchError):
        create_client(small_nailgun.url).get_cluster(6)
    small_nailgun.nodes = []
    assert create_client(small_nailgun.url).list_nodes(5) == ()


def test_missing_node_list_is_not_an_empty_one(small_nailgun: Nailgun, create_client: ClientFactory) -> None:
    """An empty list would allow forgetting every node."""
    small_nailgun.handlers["/nodes"] = _respond_with("<h1>no</h1>", 404, "text/html")
    with pytest.raises(NailgunResponseError):
        create_client(small_nailgun.url).list_nodes(5)


def test_rejected_token_is_renewed(small_nailgun: Nailgun, create_client: ClientFactory) -> None:
    """The first request has no token and detects whether one is required."""
    small_nailgun.token = "second"
    tokens = iter(["first", "second"])
    source = RenewableToken(lambda: next(tokens))
    assert len(create_client(small_nailgun.url, source).list_nodes(5)) == 3
    assert small_nailgun.requests == [
        ("/api/version", None),
        ("/api/version", "first"),
        ("/api/version", "second"),
        ("/api/nodes?cluster_id=5", "second"),
    ]


def test_no_token_is_sent_if_authentication_is_disabled(small_nailgun: Nailgun, create_client: ClientFactory) -> None:
    create_client(small_nailgun.disable_authentication().url, FixedToken("CANARY")).list_nodes(5)
    assert small_nailgun.requests == [("/api/version", None), ("/api/nodes?cluster_id=5", None)]


def test_missing_credentials_error_names_the_settings(nailgun: Nailgun, create_client: ClientFactory) -> None:
    """Every release requires authentication even for the version."""
    with pytest.raises(AccessError, match=r"requires authentication.*plugin's settings.*OS_USERNAME") as caught:
        create_client(nailgun.url, None).get_version()
    assert get_exit_code(caught.value) is ExitCode.ACCESS
    assert nailgun.requests == [("/api/version", None)]


def test_rejected_token_error_suggests_checking_the_keystone_url(
    nailgun: Nailgun, create_client: ClientFactory
) -> None:
    with pytest.raises(AccessError, match=r"401.*this master's Keystone") as caught:
        create_client(nailgun.url, FixedToken("CANARY-token")).list_nodes(nailgun.env)
    assert get_exit_code(caught.value) is ExitCode.ACCESS
    assert "CANARY" not in str(caught.value)


@pytest.mark.parametrize("challenge", ["Basic realm=x", "Bearer", ""])
def test_no_token_is_sent_for_other_auth_schemes(
    small_nailgun: Nailgun, create_client: ClientFactory, challenge: str
) -> None:
    small_nailgun.handlers["/version"] = _respond_with("", 401, "text/html", WWW_Authenticate=challenge)
    with pytest.raises(NailgunResponseError, match="does not accept Keystone tokens"):
        create_client(small_nailgun.url, FixedToken("CANARY")).get_version()
    assert {token for _, token in small_nailgun.requests} == {None}


def test_forbidden_request_raises_access_error(small_nailgun: Nailgun, create_client: ClientFactory) -> None:
    small_nailgun.handlers["/nodes"] = lambda _: Response('{"message": "no"}', 403, content_type="application/json")
    with pytest.raises(AccessError, match=r"returned 403: no .*admin role"):
        create_client(small_nailgun.url).list_nodes(5)


def test_non_admin_user_is_read_only_since_newton(nailgun: Nailgun, create_client: ClientFactory) -> None:
    """Creating a link still works, because that route is public."""
    nailgun.keystone.issued["reader"] = ["monitoring"]
    client = create_client(nailgun.url, FixedToken("reader"))
    assert client.list_nodes(nailgun.env)
    client.put_link(nailgun.env, PluginLink("x", "http://x"))
    (link,) = client.list_links(nailgun.env)
    assert link.id is not None
    if nailgun.version["release"].startswith("9."):
        client.delete_link(nailgun.env, link.id)
        assert nailgun.links == []
        return
    with pytest.raises(AccessError, match=r"returned 403.*admin role"):
        client.delete_link(nailgun.env, link.id)
    with pytest.raises(AccessError, match=r"returned 403.*admin role"):
        client.put_link(nailgun.env, replace(link, url="http://y"))
    assert [stored_link["url"] for stored_link in nailgun.links] == ["http://x"]


def test_unreachable_nailgun_error_names_the_url_option(create_client: ClientFactory) -> None:
    with pytest.raises(NailgunUnavailableError, match="--nailgun") as caught:
        create_client("http://127.0.0.1:9").list_nodes(5)
    assert get_exit_code(caught.value) is ExitCode.NODES


def test_transient_failure_is_retried(small_nailgun: Nailgun, create_client: ClientFactory) -> None:
    def fail_once(request: Request) -> Response:
        del small_nailgun.handlers["/nodes"]
        return Response("busy", 503)

    small_nailgun.handlers["/nodes"] = fail_once
    assert len(create_client(small_nailgun.url).list_nodes(5)) == 3


def _respond_with(
    body: str | bytes, status: int = 200, content_type: str = "application/json", **headers: str
) -> Callable[[Any], Response]:
    """Return a request handler that always sends this response. Underscores in header names become hyphens."""
    response_headers = {name.replace("_", "-"): value for name, value in headers.items()}
    return lambda _: Response(body, status, response_headers, content_type=content_type)


VALID_NODE = {"id": 1, "cluster": 5, "fqdn": "a.b", "status": "ready", "online": True, "pending_deletion": False}
VALID_NODE |= {"pending_addition": False, "roles": []}


def _respond_with_node(**changes: Any) -> Callable[[Any], Response]:
    return _respond_with(json.dumps([{**VALID_NODE, **changes}]))


@pytest.mark.parametrize(
    "handler",
    [
        _respond_with("<html>Welcome</html>", content_type="text/html"),
        _respond_with("<html>Welcome</html>"),
        _respond_with('[{"id": 1,'),
        _respond_with(""),
        _respond_with(b"\xff\xfe["),
        _respond_with("NaN"),
        _respond_with('"' + "x" * (2 << 20) + '"'),
        _respond_with("[" * 5000 + "]" * 5000),
        _respond_with("{}"),
        _respond_with("[null]"),
        _respond_with("[[]]"),
        _respond_with("[1]"),
        _respond_with(b"[]", Content_Encoding="gzip"),
        _respond_with("[]", 204),
        _respond_with("[]", 418),
        _respond_with("[]", 302, Location="http://elsewhere.example/"),
        _respond_with_node(id="1"),
        _respond_with_node(id=True),
        _respond_with_node(id=-1),
        _respond_with_node(id=10**30),
        _respond_with_node(cluster=6),
        _respond_with_node(cluster=None),
        _respond_with_node(fqdn=["x"]),
        _respond_with_node(status=None),
        _respond_with_node(online="yes"),
        _respond_with_node(pending_deletion=0),
        _respond_with_node(roles="compute"),
        _respond_with_node(roles=[1]),
        _respond_with(json.dumps([VALID_NODE, VALID_NODE])),
    ],
)
def test_malformed_node_list_error_names_the_url_but_not_the_content(
    small_nailgun: Nailgun, create_client: ClientFactory, handler: Callable[[Any], Response]
) -> None:
    small_nailgun.handlers["/nodes"] = handler
    with pytest.raises(NailgunError) as caught:
        create_client(small_nailgun.url).list_nodes(5)
    assert small_nailgun.url in str(caught.value)
    assert "Welcome" not in str(caught.value)
    assert get_exit_code(caught.value) is ExitCode.NODES


@pytest.mark.parametrize("field", ["id", "cluster", "online", "roles", "status"])
def test_validation_error_does_not_leak_the_value(field: str) -> None:
    with pytest.raises(ValueError, match=field) as caught:
        parse_nodes([{**VALID_NODE, field: "CANARY\n"}], 5)
    assert "CANARY" not in str(caught.value)


@pytest.mark.parametrize("fqdn", [None, "", False])
def test_optional_node_fields_are_parsed_leniently(fqdn: object) -> None:
    (node,) = parse_nodes([{**VALID_NODE, "fqdn": fqdn, "name": 7, "added_later": {}}], 5)
    assert (node.fqdn, node.name) == (None, None)


@pytest.mark.parametrize(
    "body",
    [
        [{"fqdn": "no uid"}],
        [{"uid": None}],
        [{"uid": True}],
        [{"uid": "../1"}],
        [{"uid": "x"}],
        [{"uid": "1"}, {"uid": 1}],
        [{"uid": "common", "a": 1}, {"uid": "common"}],
        {"uid": "1"},
        ["1"],
    ],
)
def test_deployment_data_with_invalid_uids_is_rejected(
    small_nailgun: Nailgun, create_client: ClientFactory, body: Any
) -> None:
    """A response of another shape must not be uploaded as a node's values."""
    small_nailgun.handlers[f"/clusters/{small_nailgun.env}/orchestrator/deployment/defaults"] = _respond_with(
        json.dumps(body)
    )
    with pytest.raises(NailgunResponseError):
        create_client(small_nailgun.url).get_deployment_data(5, ["1"])


@pytest.mark.parametrize("body", [[1], {"editable": []}, {"editable": {"p": []}}, {"editable": {"p": {"metadata": 1}}}])
def test_malformed_attributes_are_rejected(small_nailgun: Nailgun, create_client: ClientFactory, body: Any) -> None:
    small_nailgun.attributes = body
    with pytest.raises(NailgunResponseError):
        create_client(small_nailgun.url).get_plugin_settings(5, "p")


@pytest.mark.parametrize("body", [{}, [], {"release": 9}, {"release": "9.0", "auth_required": "no"}])
def test_invalid_version_fails_before_the_token_is_sent(
    small_nailgun: Nailgun, create_client: ClientFactory, body: Any
) -> None:
    small_nailgun.handlers["/version"] = _respond_with(json.dumps(body))
    with pytest.raises(NailgunResponseError):
        create_client(small_nailgun.url, FixedToken("CANARY")).list_nodes(5)
    assert {token for _, token in small_nailgun.requests} == {None}


def test_response_for_another_environment_is_rejected(small_nailgun: Nailgun, create_client: ClientFactory) -> None:
    small_nailgun.handlers["/clusters/6"] = _respond_with(json.dumps(small_nailgun.cluster))
    with pytest.raises(NailgunResponseError, match="environment 5"):
        create_client(small_nailgun.url).get_cluster(6)


def test_endless_response_times_out(small_nailgun: Nailgun, create_client: ClientFactory) -> None:
    def respond_slowly(_: Request) -> Response:
        def generate_body() -> Any:
            yield b"["
            while True:
                time.sleep(0.05)
                yield b" "

        return Response(generate_body(), content_type="application/json")

    small_nailgun.handlers["/nodes"] = respond_slowly
    with pytest.raises(NailgunError):
        create_client(small_nailgun.url, limits=TransferLimits(connect=1, read=1, total=0.3)).list_nodes(5)


class TestRedirects:
    """Only a redirect from HTTP to HTTPS on the same host is followed."""

    def test_redirect_to_another_host_is_rejected(self, small_nailgun: Nailgun, create_client: ClientFactory) -> None:
        small_nailgun.token = "CANARY"
        other_host_url = small_nailgun.url.replace("127.0.0.1", "localhost").replace("http:", "https:")
        with serve_redirects(other_host_url, []) as url, pytest.raises(NailgunResponseError, match="not followed"):
            create_client(url, FixedToken("CANARY")).list_nodes(5)
        assert small_nailgun.requests == []

    def test_redirect_to_plain_http_is_rejected(self, small_nailgun: Nailgun, create_client: ClientFactory) -> None:
        small_nailgun.token = "CANARY"
        requests: list[tuple[str, str | None]] = []
        with (
            serve_redirects(small_nailgun.url, requests) as url,
            pytest.raises(NailgunResponseError, match="not followed"),
        ):
            create_client(url, FixedToken("CANARY")).list_nodes(5)
        assert small_nailgun.requests == []
        assert {token for _, token in requests} == {None}

    def test_redirect_of_a_later_request_is_rejected(
        self, small_nailgun: Nailgun, create_client: ClientFactory
    ) -> None:
        client = create_client(small_nailgun.url)
        client.get_version()
        small_nailgun.handlers["/nodes"] = _respond_with(
            "", 301, Location=f"{small_nailgun.url.replace('http', 'https')}/api/nodes?cluster_id=5"
        )
        with pytest.raises(NailgunResponseError):
            client.list_nodes(5)


@pytest.mark.parametrize(
    "text", ["", "master", "ftp://m", "http://", "http://u:CANARY@m:8000", "http://m/?x=1", "http://[x"]
)
def test_invalid_url_is_a_settings_error(text: str, create_client: ClientFactory) -> None:
    with pytest.raises(SettingsError) as caught:
        create_client(text)
    assert "CANARY" not in str(caught.value)


def test_url_may_include_the_api_path(small_nailgun: Nailgun, create_client: ClientFactory) -> None:
    assert len(create_client(f"{small_nailgun.url}/api/v1/").list_nodes(5)) == 3
    with serve_nailgun(small_nailgun):
        assert create_client(f"{small_nailgun.url}/").get_version().release == "9.0"


@pytest.mark.parametrize("name", ["no\xa0break", "本番\u3000環境", "a\u200db", "tab\tand\x1b[2J", ""])
def test_any_name_of_an_environment_is_accepted_and_escaped(name: str) -> None:
    cluster = parse_cluster({"id": 5, "name": name, "status": "operational"})
    assert (cluster.name, format_heading(5, cluster.name).isprintable()) == (name, True)


@pytest.mark.parametrize(
    "text", ["no\xa0break", "line\n", "\x1b[2J", "x" * 300], ids=["space", "line", "escape", "long"]
)
def test_any_free_text_is_accepted(small_nailgun: Nailgun, create_client: ClientFactory, text: str) -> None:
    small_nailgun.version["release"] = text
    small_nailgun.nodes[0] |= {"fqdn": text, "name": text, "roles": [text]}
    small_nailgun.links.append({"id": 1, "title": text, "url": text, "description": text})
    client = create_client(small_nailgun.url)
    node = client.list_nodes(5)[0]
    assert (node.fqdn, node.name, node.roles) == (text, text, (text,))
    assert client.list_links(5) == (PluginLink(text, text, text, 1),)
    assert check_nailgun(client, None).isprintable()
