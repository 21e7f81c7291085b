"""The task and the registry (T7, S8; architecture, Tenants in ConfigDB): owners, status, what is skipped."""

from __future__ import annotations

import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from configdb_sync.api.embedded import connect_embedded
from configdb_sync.common.clock import SystemClock
from configdb_sync.common.names import format_component_name
from configdb_sync.tenant_service.urls import build_url
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry, open_registry
from configdb_sync.tenants.rows import ChangeInfo, build_change_info
from configdb_sync.tenants.status import Status
from tests.support.processes import run
from tests.support.product import Product
from tests.tenants.support import Api, read_public_port, run_tenant_service

EXAMPLE = Path(__file__).parents[2] / "examples/small-cloud"
ENV = 1


@pytest.fixture
def cloud(tmp_path: Path) -> Path:
    shutil.copytree(EXAMPLE, tmp_path / "cloud", symlinks=True)
    return tmp_path / "cloud"


@pytest.fixture
def registry(product: Product) -> Iterator[Registry]:
    product.state.mkdir(mode=0o700)
    found = Registry(open_registry(f"sqlite:///{product.state / 'configdb-sync.sqlite'}"))
    yield found
    found.close()


def now() -> ChangeInfo:
    return build_change_info(SystemClock(), "test", "here")


def status(registry: Registry, tenant: str, name: str) -> tuple[Status | None, str | None]:
    found = registry.locate(ResourcePath(tenant, ENV, name))
    resource = getattr(found, "resource", None)
    assert resource is not None
    return resource.status, resource.details


def sync(product: Product, cloud: Path, *more: object) -> int:
    return product("sync", "--env", ENV, "--from", cloud, *more).code


def override(product: Product, source: str, assignment: str) -> int:
    return product("override", "set", "--new-key", "--env", ENV, "-r", source, "--node", 2, assignment).code


def test_a_run_registers_what_it_makes(product: Product, cloud: Path, registry: Registry) -> None:
    assert sync(product, cloud, "--tenant", "Bob's") == 0
    assert registry.get_tenant("Bob's").status is Status.ACTIVE
    assert status(registry, "Bob's", "astute") == (Status.ACTIVE, None)
    home = registry.find_home(ENV)
    assert home is not None
    # The setting of a later run moves nothing.
    assert sync(product, cloud, "--tenant", "other") == 0
    assert registry.find_home(ENV) == registry.get_tenant("Bob's")


def test_moved_data_sources_are_synchronised_for_their_new_owner(
    product: Product, cloud: Path, registry: Registry
) -> None:
    assert sync(product, cloud) == 0
    registry.put(now(), "b", None)
    assert product("tenant", "move", "admin", "b", "--env", ENV, "-r", "astute").code == 0
    assert override(product, "astute", "debug=true") == 0
    assert sync(product, cloud) == 0
    assert status(registry, "b", "astute") == (Status.ACTIVE, None)
    assert "\ndebug: true" in (cloud / "node-2/etc/fuel/cluster/1/astute.yaml").read_text()


def test_what_a_marked_tenant_owns_is_skipped_and_counts_as_failed(
    product: Product, cloud: Path, registry: Registry
) -> None:
    assert sync(product, cloud) == 0
    registry.put(now(), "b", None)
    registry.move(now(), [ResourcePath("admin", ENV, "globals")], "b")
    assert override(product, "globals", "globals_new=1") == 0
    registry.mark_deleted(now(), "b", 10**12)
    assert override(product, "astute", "new=1") == 0
    answer = product("sync", "--env", ENV, "--from", cloud)
    assert answer.code == 3
    assert "tenant 'b', which owns it, is marked for deletion" in answer.out
    assert "new:" in (cloud / "node-2/etc/fuel/cluster/1/astute.yaml").read_text()
    assert not any("new:" in path.read_text() for path in cloud.glob("node-2/**/globals.yaml"))
    registry.recover(now(), "b")
    assert sync(product, cloud) == 0


def test_after_the_purge_the_source_is_made_again(product: Product, cloud: Path, registry: Registry) -> None:
    """T5: the overrides of the purged source leave the files, and the setting holds again."""
    assert sync(product, cloud, "--tenant", "a") == 0
    assert override(product, "astute", "debug=true") == 0
    assert sync(product, cloud) == 0
    file = cloud / "node-2/etc/fuel/cluster/1/astute.yaml"
    assert "\ndebug: true" in file.read_text()
    registry.mark_deleted(now(), "a", 0)
    assert product("tenant", "purge").code == 0
    assert sync(product, cloud, "--tenant", "second") == 0
    home = registry.find_home(ENV)
    assert home is not None
    assert home.id == "second"
    assert "\ndebug: true" not in file.read_text()
    with connect_embedded(f"sqlite:///{product.state / 'configdb.sqlite'}") as client:
        placed = {one.name: [each.name for each in one.definitions] for one in client.list_components()}
    assert format_component_name("a", ENV) not in placed
    assert "astute" in placed[format_component_name("second", ENV)]


def test_a_run_that_died_does_not_stay_build(product: Product, cloud: Path, registry: Registry) -> None:
    """S8: BUILD while it is at work, so that nothing of it can be moved; then ERROR by the driver, with what it was."""
    assert sync(product, cloud) == 0
    file = cloud / "node-2/etc/fuel/cluster/1/astute.yaml"
    file.write_text(file.read_text() + "fresh: 1\n")
    done = run(product.state, "sync", "--env", ENV, "--from", cloud, CONFIGDB_SYNC_FAILPOINT="before-upload")
    assert done.returncode == -signal.SIGKILL
    assert status(registry, "admin", "astute")[0] is Status.BUILD
    with run_tenant_service(product.state, "--max-age", "0") as (api, _):
        shown = api.get(build_url(ResourcePath("admin", ENV, "astute"))).json
        assert shown["status"] == "ERROR"
        assert "died" in shown["status_details"]
        assert api.get(build_url(ResourcePath("admin"))).json["status"] == "ERROR"
        assert sync(product, cloud) == 0
        assert api.get(build_url(ResourcePath("admin"))).json["status"] == "ACTIVE"


def test_values_through_the_tenants_path(product: Product, cloud: Path, registry: Registry) -> None:
    """Each tenant's path shows its own data by id; the admin endpoint overrides, and the node gets it."""
    assert sync(product, cloud) == 0
    registry.put(now(), "b", None)
    registry.move(now(), [ResourcePath("admin", ENV, "globals")], "b")
    with run_tenant_service(product.state, "--drivers", "none", "--public", "127.0.0.1:0") as (api, process):
        port = read_public_port(process)
        url = f"{build_url(ResourcePath('admin', ENV, 'astute'))}?level=nodes=2"
        shown = api.get(url)
        assert (shown.status, shown.json["effective"]["uid"], shown.json["status"]) == (200, "2", "ACTIVE")
        assert api("HEAD", url).etag == shown.etag
        user = Api(port, product("tenant", "token", "admin").out.strip())
        assert user.get(url).json["effective"] == shown.json["effective"]
        assert user.put(url, json={"debug": True}).status == 405
        assert user.get(f"{build_url(ResourcePath('admin', ENV, 'globals'))}?level=nodes=2").status == 404
        assert api.get(f"{build_url(ResourcePath('b', ENV, 'globals'))}?level=nodes=2").status == 200
        assert api.put(url, 'If-Match: "x"', json={"fresh": 1}).status == 412
        assert api.put(url, f"If-Match: {shown.etag}", json={"fresh": 1}).status == 204
        assert api.get(url).json["effective"]["fresh"] == 1
        entry = api.get(f"{build_url(ResourcePath('admin'))}/audit?limit=1").json["entries"][0]
        assert (entry["action"], entry["path"]) == ("override", f"environments/{ENV}/resources/astute")
        assert entry["details"] == {"keys": ["fresh"], "level": {"nodes": "2"}}
        assert api.get(url).etag != shown.etag
        assert (api.put(url, json=[]).status, api.put(url, json="x").status) == (400, 400)
        assert api.put(build_url(ResourcePath("admin", ENV, "astute")), json={}).status == 400
        assert api.put(build_url(ResourcePath("admin", ENV)), json={}).status == 405
        assert [
            api.get(f"{build_url(ResourcePath('admin', ENV, 'astute'))}?level={bad}").status for bad in ("x", "what=1")
        ] == [
            400,
            404,
        ]
    assert sync(product, cloud) == 0
    assert "\nfresh: 1\n" in (cloud / "node-2/etc/fuel/cluster/1/astute.yaml").read_text()
