"""A fake Nailgun: a real HTTP server that serves responses recorded from real ones.

Authentication is enabled, as on every master. The routes, the public routes and the error responses match Nailgun
9.0.1, 9.2, Newton and Ocata. Like the master's web server, it also serves Keystone below ``/keystone/``.

``orchestrator/deployment`` was not recorded; it is built from the files that the same servers wrote for their nodes.
Tests can change the nodes and inject failures by modifying the object while it is being served. ``engine`` runs the
deployments.
"""

import contextlib
import copy
import functools
import json
import os
import re
import ssl
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
import yaml
from werkzeug.serving import make_server
from werkzeug.wrappers import Request, Response

from configdb_sync.basics.common.urls import strip_cache_buster
from configdb_sync.fuel.nailgun import connect
from configdb_sync.fuel.nailgun.client import NailgunClient
from configdb_sync.infrastructure.http.session import RetryPolicy
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse, InProcessTransport
from tests.support.fixtures import YAML_LOADER, require_data
from tests.support.keystone import EXISTING_TOKEN, PASSWORD, PROJECT, USER, StubKeystone
from tests.support.tokens import FixedToken
from tests.support.transactions import STAGE_TASKS, Reply, StoredTransaction, TransactionEngine

Handler = Callable[[Request], Response]

_RELEASE_NUMBERS = {"9.0.1": "9.0", "9.2": "9.2", "newton": "10.0", "ocata": "11.0"}
RELEASES = tuple(_RELEASE_NUMBERS)
_ROUTES = {
    r"/version/?": ("GET",),
    r"/clusters/?": ("GET", "POST"),
    r"/clusters/(?P<env>\d+)/?": ("GET", "PUT", "DELETE"),
    r"/clusters/(?P<env>\d+)/attributes/?": ("GET", "PUT", "PATCH"),
    r"/clusters/(?P<env>\d+)/changes/?": ("PUT",),
    r"/clusters/(?P<env>\d+)/deploy/?": ("PUT",),
    r"/clusters/(?P<env>\d+)/deploy_tasks/?": ("PUT",),
    r"/clusters/(?P<env>\d+)/deployment_tasks/?": ("GET", "PUT"),
    r"/clusters/(?P<env>\d+)/network_configuration/deployed": ("GET",),
    r"/clusters/(?P<env>\d+)/network_configuration/neutron/?": ("GET", "PUT"),
    r"/clusters/(?P<env>\d+)/orchestrator/deployment/?": ("GET", "PUT", "DELETE"),
    r"/clusters/(?P<env>\d+)/orchestrator/deployment/defaults/?": ("GET",),
    r"/clusters/(?P<env>\d+)/plugin_links/?": ("GET", "POST"),
    r"/clusters/(?P<env>\d+)/plugin_links/(?P<id>\d+)/?": ("GET", "PUT", "PATCH", "DELETE"),
    r"/clusters/(?P<env>\d+)/roles/?": ("GET", "POST"),
    r"/transactions/(?P<id>\d+)/settings/?": ("GET",),
    r"/nodes/?": ("GET", "PUT", "POST", "DELETE"),
    r"/nodes/agent/?": ("PUT",),
    r"/nodes/(?P<id>\d+)/?": ("GET", "PUT", "DELETE"),
    r"/nodes/(?P<id>\d+)/attributes/?": ("GET", "PUT"),
    r"/nodes/(?P<id>\d+)/interfaces/?": ("GET", "PUT"),
    r"/nodes/(?P<id>\d+)/bonds/attributes/defaults/?": ("GET",),
    r"/notifications/?": ("GET", "POST", "PUT"),
    r"/notifications/(?P<id>\d+)/?": ("GET", "PUT", "DELETE"),
    r"/releases/(?P<id>\d+)/?": ("GET", "PUT", "DELETE"),
    r"/sequences/?": ("GET", "POST"),
    r"/tasks/?": ("GET",),
    r"/tasks/(?P<id>\d+)/?": ("GET", "DELETE"),
    r"/transactions/?": ("GET",),
    r"/transactions/(?P<id>\d+)/?": ("GET", "DELETE"),
    r"/transactions/(?P<id>\d+)/deployment_history/?": ("GET",),
    r"/transactions/(?P<id>\d+)/deployment_info/?": ("GET",),
}
"""The Nailgun routes that concern us, and their methods, from Nailgun's ``api/v1/urls.py`` and handlers."""
_PUBLIC_ROUTES = {r"/nodes/?": "POST", r"/nodes/agent/?": "PUT", r"/clusters/(?P<env>\d+)/plugin_links/?": "POST"}
_WRITABLE_RESOURCES = ("plugin_links", "notifications", "transactions", "deploy", "deploy_tasks", "changes")
_MAX_REQUEST_LINE = 8192
_API_PATH = re.compile(r"/api(?:/v1)?(?P<path>/.*)")
_TOPICS = ("discover", "done", "error", "warning", "release")
_LINK_FIELDS = {"title": str, "url": str, "description": str, "hidden": bool}


@dataclass
class Nailgun:
    """The WSGI application and the data that it serves.

    By default it accepts the tokens that ``keystone`` has issued. Set ``token`` to accept only that one, or
    ``validate_token`` to decide with a callback. Such tokens have the admin role.
    """

    version: dict[str, Any]
    cluster: dict[str, Any]
    nodes: list[dict[str, Any]]
    attributes: dict[str, Any]
    deployment: list[dict[str, Any]]
    authentication: bool = True
    keystone: StubKeystone = field(default_factory=StubKeystone)
    token: str | None = None
    validate_token: Callable[[str], bool] | None = None
    handlers: dict[str, Handler] = field(default_factory=dict)
    requests: list[tuple[str, str | None]] = field(default_factory=list)
    links: list[dict[str, Any]] = field(default_factory=list)
    notifications: list[dict[str, Any]] = field(default_factory=list)
    custom_data: list[dict[str, Any]] = field(default_factory=list)
    """Deployment data uploaded by an operator. Each ``uid`` is a node ID or, since 9.2, ``common``."""
    node_attributes: dict[str, Any] = field(default_factory=dict)
    """The attributes of every node, by section. Unlike an environment's, they are not wrapped in ``editable``."""
    nic_attributes: dict[str, Any] = field(default_factory=dict)
    bond_attributes: dict[str, Any] = field(default_factory=dict)
    """The default attributes of a bond. 9.0.1 has neither these nor ``nic_attributes``."""
    url: str = ""
    is_9_0: bool = False
    """Whether this is 9.0.1, which does not support split deployment data."""
    networks: dict[str, Any] = field(default_factory=lambda: {"networks": [], "networking_parameters": {}})
    deployed_networks: dict[str, Any] | None = None
    """A copy of ``networks`` from the start of the last deployment."""
    deployment_info: dict[int, dict[str, Any]] = field(default_factory=dict)
    """Copies of ``deployment`` by transaction ID. Each has only the nodes that took part."""
    deployed_attributes: dict[int, Any] = field(default_factory=dict)
    """Copies of ``attributes`` by transaction ID."""
    engine: TransactionEngine = field(init=False)

    def __post_init__(self) -> None:
        self.engine = TransactionEngine(self.version["release"], self.cluster, lambda: self.nodes)
        self.engine.on_deployment = self._record_deployment
        self.engine.on_saved_setting = self._change_setting

    def _change_setting(self) -> None:
        section = self.attributes["editable"].setdefault("common", {})
        section.setdefault("auth_key", {"type": "textarea", "value": ""})["value"] += "x"

    def _record_deployment(self, transaction: StoredTransaction) -> None:
        self.deployed_attributes[transaction.fields["id"]] = copy.deepcopy(self.attributes)
        self.deployed_networks = copy.deepcopy(self.networks)
        node_ids = {"master", *(str(node["id"]) for node in transaction.nodes)}
        entries = [entry for entry in self.deployment if entry["uid"] in node_ids]
        common = {} if self.is_9_0 else _find_common_data(entries)
        nodes = {entry["uid"]: {key: entry[key] for key in entry.keys() - common.keys()} for entry in entries}
        body = nodes if self.is_9_0 else {"common": common, "nodes": nodes}
        self.deployment_info[transaction.fields["id"]] = copy.deepcopy(body)

    @property
    def release_version(self) -> str:
        """The version of the environment's release, which names its directory below ``/etc/puppet``."""
        return {"10.0": "newton-10.0", "11.0": "ocata-11.0"}.get(self.version["release"], "mitaka-9.0")

    @property
    def env(self) -> int:
        """The ID of the only environment."""
        return int(self.cluster["id"])

    @property
    def login(self) -> dict[str, str]:
        """The ``OS_*`` variables for logging in through this server's Keystone."""
        login = {"OS_USERNAME": USER, "OS_PASSWORD": PASSWORD, "OS_PROJECT_NAME": PROJECT}
        return login | {"OS_AUTH_URL": f"{self.url}/keystone/v3"}

    def get_node(self, node_id: str) -> dict[str, Any]:
        """Return a node, which the caller may modify."""
        return next(node for node in self.nodes if str(node["id"]) == node_id)

    def get_deployment_data(self, node_id: str) -> dict[str, Any]:
        """Return a node's deployment data, which the caller may modify."""
        return next(entry for entry in self.deployment if entry["uid"] == node_id)

    def set_all_statuses(self, status: str) -> Nailgun:
        """Set the status of all nodes."""
        for node in self.nodes:
            node["status"] = status
        return self

    def set_plugin(self, *, is_enabled: bool) -> None:
        """Save the plugin's checkbox. Nailgun leaves the tasks of a disabled plugin out of its deployments."""
        metadata = {"enabled": is_enabled, "chosen_id": 1, "versions": [{"metadata": {"plugin_id": 1}}]}
        self.attributes["editable"]["configdb-sync"] = {"metadata": metadata}
        self.engine.disabled = set() if is_enabled else set(STAGE_TASKS.values())

    def disable_authentication(self) -> Nailgun:
        """Disable authentication. Since Newton, every request then fails."""
        self.authentication = False
        return self

    def __call__(self, environ: Any, start_response: Any) -> Any:
        return self._handle_request(Request(environ))(environ, start_response)

    def _handle_request(self, request: Request) -> Response:
        if request.path.startswith("/keystone/"):
            return self.keystone.respond(request, request.path.removeprefix("/keystone"))
        self.requests.append((strip_cache_buster(request.full_path.rstrip("?")), request.headers.get("X-Auth-Token")))
        if len(request.full_path) > _MAX_REQUEST_LINE:
            return Response("<html>414 Request-URI Too Large</html>", 414, content_type="text/html")
        match = _API_PATH.fullmatch(request.path)
        if match is None:
            return Response("<html>404 Not Found</html>", 404, content_type="text/html")
        if match["path"] in self.handlers:
            return self.handlers[match["path"]](request)
        return self._build_auth_error(request, match["path"]) or self._dispatch(request, match["path"])

    @property
    def _is_newton_or_later(self) -> bool:
        return not str(self.version["release"]).startswith("9.")

    def _build_auth_error(self, request: Request, path: str) -> Response | None:
        """Return the error response of Nailgun's authentication middleware, or None if the request may proceed."""
        is_public = any(
            re.match(route + "$", path) and request.method == method for route, method in _PUBLIC_ROUTES.items()
        )
        if not self.authentication:
            # Newton's role check depends on data that only the authentication middleware sets.
            return (
                Response("Internal Server Error", 500, content_type="text/plain") if self._is_newton_or_later else None
            )
        if is_public:
            return None
        token = request.headers.get("X-Auth-Token", "")
        if not self._is_valid_token(token):
            response = Response("Authentication required", 401, content_type="text/html; charset=UTF-8")
            response.headers["WWW-Authenticate"] = "Keystone uri='http://10.20.0.2:35357/'"
            return response
        if (
            self._is_newton_or_later
            and request.method != "GET"
            and "admin" not in self.keystone.issued.get(token, ["admin"])
        ):
            return Response("You do not have the administrator rights", 403, {"Content-Type": ""})
        return None

    def _is_valid_token(self, token: str) -> bool:
        if self.validate_token is not None:
            return self.validate_token(token)
        return token == self.token if self.token is not None else token in self.keystone.issued

    def _dispatch(self, request: Request, path: str) -> Response:
        """Route a request like Nailgun, including its 404, 405 and 415 responses."""
        routes = ((re.fullmatch(route, path), methods) for route, methods in _ROUTES.items())
        match, methods = next(((match, methods) for match, methods in routes if match), (None, ()))
        if match is None or (self.is_9_0 and re.search(r"/bonds/|/sequences", path)):
            return Response("not found", 404, content_type="text/html")
        if request.method not in methods:
            return Response("None", 405, {"Allow": ", ".join(methods)}, content_type="text/html")
        if not {"application/json", "*/*"} & set(re.split(r"[,;]\s*", request.headers.get("Accept", "*/*"))):
            return Response("", 415, content_type="text/html")
        if "env" in match.groupdict() and int(match["env"]) != self.env and request.method != "POST":
            return _build_error(404, "Cluster not found")
        node_id = match.groupdict().get("id") if path.startswith("/nodes/") else None
        if node_id is not None and all(str(node["id"]) != node_id for node in self.nodes):
            return _build_error(404, "Node not found")
        nic = {"name": "eth0", "type": "ether", **({} if self.is_9_0 else {"attributes": self.nic_attributes})}
        handlers: dict[str, Callable[[Request, dict[str, str]], Response]] = {
            "version": lambda *_: _build_response({**self.version, "auth_required": self.authentication}),
            "attributes": self._get_attributes,
            "deployment": lambda *_: _build_response(self._apply_split_option(request, self.custom_data)),
            "interfaces": lambda *_: _build_response([nic]),
            "defaults": lambda *_: (
                _build_response(self.bond_attributes) if node_id else self._get_default_deployment_data(request)
            ),
            "roles": lambda *_: self._list_roles(),
            "sequences": lambda *_: self._list_sequences(),
            "plugin_links": self._handle_links,
            "notifications": self._handle_notifications,
            "nodes": lambda *_: self._list_nodes(request),
            **self._build_deployment_handlers(int(match["id"]) if "id" in match.groupdict() else None),
        }
        resource = [segment for segment in path.split("/") if segment and not segment.isdigit()][-1]
        if resource == "clusters":
            handlers[resource] = lambda *_: _build_response(
                self.cluster if "env" in match.groupdict() else [self.cluster]
            )
        if resource not in handlers or (request.method != "GET" and resource not in _WRITABLE_RESOURCES):
            return _build_error(400, "the fake Nailgun does not implement this request")
        return handlers[resource](request, match.groupdict())

    def _build_deployment_handlers(self, object_id: int | None) -> dict[str, Callable[..., Response]]:
        engine = self.engine
        return {
            "changes": lambda request, _: _convert_reply(engine.start_deployment(request)),
            "deploy": lambda request, _: _convert_reply(engine.start_tasks(request)),
            "deploy_tasks": lambda request, _: _convert_reply(engine.start_tasks(request)),
            "deployment_tasks": lambda *_: _build_response(engine.tasks),
            "deployment_history": lambda request, _: _convert_reply(engine.get_history(request, object_id or 0)),
            "tasks": lambda request, _: _convert_reply(engine.get_transactions(request, object_id)),
            "transactions": lambda request, _: _convert_reply(
                engine.erase_transaction(object_id or 0)
                if request.method == "DELETE"
                else engine.get_transactions(request, object_id)
            ),
            "neutron": lambda *_: _build_response(self.networks),
            "deployed": lambda *_: (
                _build_response(self.deployed_networks)
                if self.deployed_networks
                else _build_error(404, "Cluster does not have deployed configuration!")
            ),
            "deployment_info": lambda *_: _build_response(self.deployment_info.get(object_id or 0, {})),
            "settings": lambda *_: _build_response(self.deployed_attributes.get(object_id or 0)),
            "releases": lambda *_: (
                _build_response({"id": object_id, "version": self.release_version})
                if object_id == self.cluster.get("release_id")
                else _build_error(404, "Release not found")
            ),
        }

    def _get_attributes(self, _request: Request, path_args: dict[str, str]) -> Response:
        """Return the attributes of the environment or of a node."""
        if "env" in path_args:
            return _build_response(self.attributes) if self.attributes else _build_error(500, "No attributes found!")
        return _build_response(self.node_attributes)

    def _list_roles(self) -> Response:
        """Return the roles. They have tags since 9.2, and only the controller has others than its own name."""
        tags_by_role = {name: [name] for name in ("compute", "cinder", "ceph-osd", "mongo", "base-os")}
        tags_by_role["controller"] = ["controller", "rabbitmq", "database", "keystone", "neutron"]
        return _build_response(
            [
                {"name": name, "meta": {"name": name} | ({} if self.is_9_0 else {"tags": tags})}
                | {"volumes_roles_mapping": []}
                for name, tags in tags_by_role.items()
            ]
        )

    def _list_sequences(self) -> Response:
        """Return the sequences. Fuel 11 and some builds of Fuel 10 deploy with one for each release."""
        sequence = {"id": 1, "name": "deploy-changes", "graphs": [], "release_id": self.cluster.get("release_id")}
        return _build_response([] if self.engine.release.startswith("9.") else [sequence])

    def _list_nodes(self, request: Request) -> Response:
        cluster_id = request.args.get("cluster_id")
        return _build_response([node for node in self.nodes if cluster_id is None or cluster_id == str(self.env)])

    def _get_default_deployment_data(self, request: Request) -> Response:
        """Return the default data of the master and the requested nodes, which must all exist."""
        node_ids = [node_id for node_id in request.args.get("nodes", "").split(",") if node_id]
        if {*node_ids} - {str(node["id"]) for node in self.nodes}:
            return _build_error(404, "NodeCollection not found")
        entries = [entry for entry in self.deployment if not node_ids or entry["uid"] in {*node_ids, "master"}]
        common = {} if self.is_9_0 else _find_common_data(entries)
        node_entries = [{key: value for key, value in entry.items() if key not in common} for entry in entries]
        return _build_response(
            self._apply_split_option(request, [*node_entries, *([{**common, "uid": "common"}] if common else [])])
        )

    def _apply_split_option(self, request: Request, data: list[dict[str, Any]]) -> list[dict[str, Any]]:
        """Return common data separately if the request has ``split``. Otherwise merge it into each node's data."""
        common = next((entry for entry in data if entry["uid"] == "common"), None)
        if common is None or (not self.is_9_0 and request.args.get("split") in {"1", "t", "true"}):
            return data
        common_values = {key: value for key, value in common.items() if key != "uid"}
        return [_deep_merge(common_values, entry) for entry in data if entry is not common]

    def _handle_links(self, request: Request, path_args: dict[str, str]) -> Response:
        """Handle plugin links like Nailgun 8.0 and later. Newton added the rule that URLs are unique."""
        if request.method == "GET" and "id" not in path_args:
            return _build_response(self.links)
        link = next((other_link for other_link in self.links if str(other_link["id"]) == path_args.get("id")), None)
        if request.method != "POST" and link is None:
            return _build_error(404, "ClusterPluginLink not found")
        if request.method == "GET":
            return _build_response(link)
        if request.method == "DELETE":
            assert link is not None
            self.links.remove(link)
            return Response(status=204)
        body = request.get_json()
        missing_fields = [name for name in ("title", "url") if link is None and name not in body]
        invalid_fields = [
            name
            for name, value in body.items()
            if name not in _LINK_FIELDS or not isinstance(value, _LINK_FIELDS[name])
        ]
        if missing_fields or invalid_fields or not 1 <= len(body.get("title", "x")) <= 50:
            return _build_error(400, "Failed validating the object")
        if self._is_newton_or_later and any(
            other_link is not link and other_link["url"] == body.get("url") for other_link in self.links
        ):
            return _build_error(
                409, f"Cluster plugin link with URL {body['url']} and cluster ID={self.env} already exists"
            )
        if link is not None:
            link.update(body)
            return _build_response(link)
        if int(path_args["env"]) != self.env:
            # Nailgun does not handle the foreign key violation.
            return Response("Unexpected exception, please check logs", 500, content_type="text/plain")
        link_id = 1 + max((other_link["id"] for other_link in self.links), default=0)
        self.links.append({"description": None, "hidden": False, **body, "id": link_id})
        return _build_response(self.links[-1], 201)

    def _handle_notifications(self, request: Request, path_args: dict[str, str]) -> Response:
        """Respond to a request that lists, creates, deletes or changes the status of notifications."""
        matches = [
            notification
            for notification in self.notifications
            if str(notification["id"]) == path_args.get("id", str(notification["id"]))
        ]
        if "id" in path_args and not matches:
            return _build_error(404, "Notification not found")
        if request.method == "GET":
            return _build_response(matches[0] if "id" in path_args else matches)
        if request.method == "DELETE":
            self.notifications.remove(matches[0])
            return Response(status=204)
        body = request.get_json()
        if request.method == "POST":
            if body.get("topic") not in _TOPICS:
                return _build_error(400, "Notification topic is not found or invalid")
            notification_id = 1 + max((notification["id"] for notification in self.notifications), default=0)
            self.notifications.append({"status": "unread", **body, "id": notification_id})
            return _build_response(self.notifications[-1], 201)
        changes = [{"id": matches[0]["id"], **body}] if "id" in path_args else body
        if not all(change.get("status") in {"read", "unread"} for change in changes):
            return _build_error(400, "Bad status")
        for change in changes:
            notification = next(entry for entry in self.notifications if entry["id"] == change["id"])
            notification["status"] = change["status"]
        return _build_response(matches[0] if "id" in path_args else matches)


def _find_common_data(entries: list[dict[str, Any]]) -> dict[str, Any]:
    """Return the top-level keys that have the same value in the deployment data of all nodes."""
    nodes = [entry for entry in entries if entry["uid"] != "master"]
    first_node = nodes[0] if nodes else {}
    return {
        key: value
        for key, value in first_node.items()
        if key != "uid" and all(key in node and node[key] == value for node in nodes)
    }


def _build_error(status: int, message: str) -> Response:
    return _convert_reply((status, {"message": message, "errors": []}))


def _build_response(value: Any, status: int = 200) -> Response:
    return Response(json.dumps(value), status, content_type="application/json")


def _convert_reply(reply: Reply) -> Response:
    status, body = reply
    if isinstance(body, str):
        return Response(body, status, content_type="text/plain")
    return Response(json.dumps(body), status, content_type="application/json" if status < 400 else "text/html")


def create_nailgun(release: str, env: int, roles_by_node: Mapping[int, Sequence[str]]) -> Nailgun:
    """Return a fake Nailgun for one of ``RELEASES`` with a deployed environment. It needs no recorded data."""
    nodes = [
        {
            "id": node_id,
            "cluster": env,
            "fqdn": f"node-{node_id}.example.com",
            "status": "ready",
            "online": True,
            "pending_deletion": False,
            "pending_addition": False,
            "pending_roles": [],
            "roles": list(roles),
        }
        for node_id, roles in roles_by_node.items()
    ]
    return Nailgun(
        version={"release": _RELEASE_NUMBERS[release], "api": "1"},
        cluster={"id": env, "name": "small", "status": "operational", "release_id": 2, "changes": []},
        nodes=nodes,
        attributes={"editable": {}},
        deployment=[],
        is_9_0=release == "9.0.1",
    )


def load_nailgun(release: str) -> Nailgun:
    """Return a fake Nailgun for one of ``RELEASES``. Skips the test if the recorded data is missing.

    9.2 reuses the data of 9.0.1, and Ocata that of Newton.
    """
    directory = require_data() / "nailgun" / {"9.2": "9.0.1", "ocata": "newton"}.get(release, release)
    return Nailgun(
        is_9_0=release == "9.0.1",
        version=json.loads((directory / "api_version.json").read_text()) | {"release": _RELEASE_NUMBERS[release]},
        cluster=json.loads((directory / "api_clusters_.json").read_text()),
        nodes=json.loads((directory / "api_nodes__cluster_id.json").read_text()),
        attributes=json.loads((directory / "api_clusters__attributes.json").read_text()),
        deployment=json.loads(_load_deployment_data(directory)),
    )


@functools.cache
def _load_deployment_data(directory: Path) -> str:
    """Return the deployment data as JSON text, so that callers cannot modify the cached value."""
    if (directory / "cluster.yaml").exists():
        common = _read_yaml(directory / "cluster.yaml")
        return json.dumps([_deep_merge(common, _read_yaml(path)) for path in sorted(directory.glob("node-*.yaml"))])
    return json.dumps([_read_yaml(path) for path in sorted(directory.glob("astute-*.yaml"))])


def _read_yaml(path: Path) -> dict[str, Any]:
    document: dict[str, Any] = yaml.load(path.read_text(), YAML_LOADER)
    return document


def _deep_merge(base: dict[str, Any], overrides: dict[str, Any]) -> dict[str, Any]:
    """Merge ``overrides`` into a copy of ``base`` recursively, as Newton's Nailgun does with a node's data."""
    merged = copy.deepcopy(base)
    for key, value in overrides.items():
        existing = merged.get(key)
        merged[key] = _deep_merge(existing, value) if isinstance(existing, dict) and isinstance(value, dict) else value
    return merged


@contextlib.contextmanager
def serve_nailgun(nailgun: Any, tls: tuple[Path, Path] | None = None) -> Iterator[str]:
    """Serve a WSGI application on a free loopback port. Yields its URL and also stores it in ``nailgun.url``."""
    context = None
    if tls is not None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*tls)
    with run_wsgi_server(nailgun, context) as port:
        nailgun.url = f"{'http' if tls is None else 'https'}://127.0.0.1:{port}"
        yield nailgun.url
    if isinstance(nailgun, Nailgun) and nailgun.engine.action_errors:
        raise nailgun.engine.action_errors[0]


@contextlib.contextmanager
def serve_with_login(nailgun: Nailgun, tls: tuple[Path, Path] | None = None) -> Iterator[str]:
    """Like ``serve_nailgun``, but also set the ``OS_*`` variables for logging in."""
    with serve_nailgun(nailgun, tls) as url, pytest.MonkeyPatch.context() as patch:
        for name, value in nailgun.login.items():
            patch.setenv(name, value)
        yield url


class _SizeLimitedTransport(InProcessTransport):
    """Fails the test if a response is so large that the HTTP transport would reject it."""

    def send(self, request: HttpRequest) -> HttpResponse:
        response = super().send(request)
        size = len(response.body)
        assert size <= connect.DEFAULT_LIMITS.max_response_bytes, request.path
        return response


@contextlib.contextmanager
def serve_in_process(nailgun: Nailgun) -> Iterator[str]:
    """Like ``serve_with_login``, but this process's commands call Nailgun directly, and already have a token.

    This is for the tests that are not about the connection. HTTP and logging in take a fifth of a rollout's time. A
    command with other credentials still uses HTTP. So does a forked process, which has only a copy of ``nailgun``.
    A direct call never times out, so a test of timeouts needs ``serve_with_login``.
    """
    connect_over_http, process_id = connect.connect, os.getpid()

    def connect_directly(url: str, *, policy: RetryPolicy | None, **options: Any) -> NailgunClient:
        has_credentials = nailgun.login.items() <= options["environ"].items()
        if url != nailgun.url or not has_credentials or os.getpid() != process_id:
            return connect_over_http(url, policy=policy, **options)
        return NailgunClient(
            url, lambda _: _SizeLimitedTransport(nailgun), lambda _: FixedToken(EXISTING_TOKEN), policy
        )

    with serve_with_login(nailgun) as url, mock.patch.object(connect, "connect", connect_directly):
        yield url


@contextlib.contextmanager
def serve_redirects(target_url: str, requests: list[tuple[str, str | None]], status: int = 301) -> Iterator[str]:
    """Redirect every request to the same path on ``target_url``, like the master's web server on port 8000.

    Each request's path and token are appended to ``requests``. The path is prefixed with the method unless it is GET.
    """

    def application(environ: Any, start_response: Any) -> Any:
        request = Request(environ)
        path = request.full_path.rstrip("?")
        request_line = strip_cache_buster(path) if request.method == "GET" else f"{request.method} {path}"
        requests.append((request_line, request.headers.get("X-Auth-Token")))
        response = Response("<html>moved</html>", status, {"Location": f"{target_url}{path}"}, content_type="text/html")
        return response(environ, start_response)

    with run_wsgi_server(application, None) as port:
        yield f"http://127.0.0.1:{port}"


@contextlib.contextmanager
def run_wsgi_server(application: Any, context: ssl.SSLContext | None) -> Iterator[int]:
    server = make_server("127.0.0.1", 0, application, threaded=True, ssl_context=context, request_handler=None)
    server.log = lambda *_: None
    server.handle_error = lambda *_: None
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True)
    thread.start()
    try:
        yield server.server_port
    finally:
        server.shutdown()
        thread.join()
        server.server_close()
