"""The example for ``--check`` makes real requests to a real Keystone, under the nodes' Python 2.7.

``ssh`` is a stand-in that runs its command on this machine, with a home directory for each node. The other OpenStack
APIs are scripted, so that they can fail at a chosen step.
"""

import json
import os
import shlex
import shutil
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from werkzeug import Request, Response

from configdb_sync.core.deploy.verify.probe import CommandProbe
from tests.peers.keystone import PASSWORD, Keystone
from tests.peers.node_python import ensure_node_python
from tests.support.nailgun import run_wsgi_server
from tests.support.tools import require_tool

pytestmark = pytest.mark.needs("keystone", "node-python")

EXAMPLE = Path(__file__).parents[3] / "services/checks/real-requests"
PROBE = CommandProbe(shlex.quote(str(EXAMPLE)), 1)
SSH = """#!/bin/sh
while [ "$1" = -o ]; do shift 2; done
export HOME="$(dirname "$0")/${1#root@}"
[ -d "$HOME" ] || exit 255
exec sh -c "$2"
"""
REGION = "example-check"


def build_virtual_url(keystone: Keystone) -> str:
    """Return Keystone's root at a virtual IP that does not answer, so that only a direct request can succeed."""
    return keystone.url.replace("http://127.0.0.1", "https://127.0.0.2").removesuffix("v3")


def list_leftovers(keystone: Keystone) -> list[str]:
    names = [project["name"] for project in keystone.request("GET", "/projects")["projects"]]
    return [name for name in names if name.startswith("configdb-sync-check-")]


@pytest.fixture(autouse=True)
def create_nodes(keystone: Keystone, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Node 1 is a controller, node 2 has a wrong password, node 3 has no openrc, and node 4 cannot be reached."""
    require_tool("ss")
    for node_id in "123":
        (tmp_path / f"node-{node_id}").mkdir()
    for node_id, password in (("1", PASSWORD), ("2", "CANARY-wrong")):
        login = {"OS_AUTH_URL": build_virtual_url(keystone), "OS_PASSWORD": password, "OS_REGION_NAME": REGION}
        variables = keystone.environ | login | {"http_proxy": "http://127.0.0.2:1", "no_proxy": "none"}
        lines = [f"export {name}='{value}'\n" for name, value in variables.items()]
        (tmp_path / f"node-{node_id}/openrc").write_text("".join(lines))
    (tmp_path / "ssh").write_text(SSH)
    (tmp_path / "ssh").chmod(0o755)
    (tmp_path / "python2.7").symlink_to(ensure_node_python() / "bin/python2.7")
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)


@dataclass
class ScriptedApis:
    """Glance, Neutron, Cinder and Nova, with at most one object in each collection.

    ``fault`` is a collection and the way in which it fails: with the ``error`` status, or with an HTTP error either
    after the object was created (``timeout``) or when it is deleted without force (``busy``).
    """

    fault: tuple[str, str] = ("", "")
    objects: dict[str, dict[str, str]] = field(default_factory=dict)
    created: list[str] = field(default_factory=list)
    image: bytes = b""

    def respond(self, request: Request) -> Response:
        collection, *rest = request.path.removeprefix("/v2.0").removeprefix("/v2").strip("/").split("/")
        if collection == "os-services":
            return Response(json.dumps({"services": [{"status": "enabled"}]}))
        if collection == "subnets":
            return Response("{}")
        if not rest and request.method == "POST":
            return self._create(collection, request.get_json())
        if not rest:
            return Response(json.dumps({collection: [self.objects[collection]]}))
        if collection not in self.objects:
            return Response(status=404)
        return self._use(collection, request)

    def _create(self, collection: str, body: dict[str, Any]) -> Response:
        wrapper = collection.removesuffix("s")
        statuses = ("ACTIVE", "ERROR") if collection == "servers" else ("available", "error")
        status = statuses[self.fault == (collection, "error")]
        entry = self.objects[collection] = {"id": "1", "name": body.get(wrapper, body)["name"], "status": status}
        self.created.append(collection)
        if self.fault == (collection, "timeout"):
            return Response(status=504)
        return Response(json.dumps({wrapper: entry} if wrapper in body else entry))

    def _use(self, collection: str, request: Request) -> Response:
        if request.path.endswith("/file"):
            self.image = request.get_data() or self.image
            return Response(self.image)
        if request.method == "GET":
            return Response(json.dumps({collection.removesuffix("s"): self.objects[collection]}))
        if request.method == "DELETE" and self.fault == (collection, "busy"):
            return Response(status=400)
        if collection == "networks" and "servers" in self.objects:
            return Response(status=409)
        del self.objects[collection]
        return Response(status=204)


@pytest.fixture
def apis(keystone: Keystone) -> Iterator[ScriptedApis]:
    """Put APIs into the catalog that listen on the node, behind a virtual IP that does not answer."""
    scripted = ScriptedApis()
    with run_wsgi_server(Request.application(scripted.respond), None) as port, ExitStack() as stack:
        endpoint = {"interface": "internal", "region": REGION, "url": f"https://127.0.0.2:{port}"}
        for service_type in ("image", "network", "volumev2", "compute"):
            service_id = keystone.request("POST", "/services", {"service": {"type": service_type}})["service"]["id"]
            stack.callback(keystone.request, "DELETE", f"/services/{service_id}")
            keystone.request("POST", "/endpoints", {"endpoint": endpoint | {"service_id": service_id}})
        yield scripted


def test_node_is_asked_directly_and_nothing_is_left(keystone: Keystone, capfd: pytest.CaptureFixture[str]) -> None:
    def count_revoked_tokens() -> int:
        return sum("audit_id" in event for event in keystone.request("GET", "/OS-REVOKE/events")["events"])

    revoked_before = count_revoked_tokens()
    assert PROBE.run(["1", "3"]) is None
    output = capfd.readouterr().err
    assert f"identity: passed at {keystone.url}" in output
    assert "image: not checked" in output
    assert "node 3:\n  not checked" in output
    assert not list_leftovers(keystone)
    assert count_revoked_tokens() > revoked_before


def test_failed_login_on_any_node_fails_without_showing_the_password(capfd: pytest.CaptureFixture[str]) -> None:
    assert PROBE.run(["1", "2", "3"]) is not None
    output = capfd.readouterr().err
    assert "HTTP Error 401" in output
    assert "CANARY" not in output


def test_unreachable_node_fails() -> None:
    assert PROBE.run(["4"]) is not None


def test_volume_and_server_are_created_and_deleted(apis: ScriptedApis) -> None:
    apis.fault = ("volumes", "busy")
    assert PROBE.run(["1"]) is None
    assert {"volumes", "servers"} <= set(apis.created)
    assert not apis.objects


@pytest.mark.parametrize("fault", [("volumes", "error"), ("servers", "error"), ("servers", "timeout")], ids="-".join)
def test_failed_step_leaves_nothing_behind(
    apis: ScriptedApis, fault: tuple[str, str], capfd: pytest.CaptureFixture[str]
) -> None:
    apis.fault = fault
    assert PROBE.run(["1"]) is not None
    assert f"/{fault[0]}" in capfd.readouterr().err
    assert not apis.objects


def test_adapted_copy_cleans_up_after_a_failed_request(keystone: Keystone, tmp_path: Path) -> None:
    directory = shutil.copytree(EXAMPLE.parent, tmp_path / "copy")
    program = directory / "real_requests.py"
    program.write_text(program.read_text().replace('read("/projects/"', 'read("/missing/"'))
    assert CommandProbe(shlex.quote(str(directory / EXAMPLE.name)), 1).run(["1"]) is not None
    assert not list_leftovers(keystone)
