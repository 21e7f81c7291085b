"""U43: the example for ``--check`` makes real requests to a real Keystone, under the nodes' Python 2.7.

Only ``ssh`` is a stand-in. It runs its command on this machine, with a home directory for each node.
"""

from __future__ import annotations

import os
import shlex
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from configdb_sync.core.deploy.verify.probe import CommandProbe
from tests.peers.keystone import PASSWORD, Keystone
from tests.peers.node_python import ensure_node_python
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


@pytest.fixture
def broken_nova(keystone: Keystone) -> Iterator[None]:
    """Put an API into the catalog that listens on the node, and answers 404."""
    service_id = keystone.request("POST", "/services", {"service": {"type": "compute"}})["service"]["id"]
    endpoint = {"service_id": service_id, "interface": "internal", "region": REGION, "url": build_virtual_url(keystone)}
    keystone.request("POST", "/endpoints", {"endpoint": endpoint})
    yield
    keystone.request("DELETE", f"/services/{service_id}")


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


@pytest.mark.usefixtures("broken_nova")
def test_api_from_the_catalog_is_asked_directly(capfd: pytest.CaptureFixture[str]) -> None:
    assert PROBE.run(["1"]) is not None
    assert "/servers?limit=1 failed: HTTP Error 404" in capfd.readouterr().err


def test_adapted_copy_cleans_up_after_a_failed_request(keystone: Keystone, tmp_path: Path) -> None:
    directory = shutil.copytree(EXAMPLE.parent, tmp_path / "copy")
    program = directory / "real_requests.py"
    program.write_text(program.read_text().replace('("GET", path)', '("GET", path + "/missing")'))
    assert CommandProbe(shlex.quote(str(directory / EXAMPLE.name)), 1).run(["1"]) is not None
    assert not list_leftovers(keystone)
