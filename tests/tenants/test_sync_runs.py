"""How sync runs use the registry: owners, status, and the data sources of deleted tenants."""

import shutil
import signal
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.names import format_component_name
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.rows import build_change_info
from configdb_sync.tenants.status import Status
from tests.support.command_line import CommandLine
from tests.support.processes import run
from tests.tenants.support import (
    Api,
    create_change_info,
    open_state_registry,
    read_public_port,
    run_tenant_service,
    url_for,
)

pytestmark = pytest.mark.slow

EXAMPLE = Path(__file__).parents[2] / "examples/small-cloud"
ENVIRONMENT_ID = 1


@pytest.fixture
def cloud_dir(tmp_path: Path) -> Path:
    shutil.copytree(EXAMPLE, tmp_path / "cloud", symlinks=True)
    return tmp_path / "cloud"


@pytest.fixture
def registry(cli: CommandLine) -> Iterator[Registry]:
    cli.state.mkdir(mode=0o700)
    with closing(open_state_registry(cli.state)) as registry:
        yield registry


def read_status(registry: Registry, tenant: str, name: str) -> tuple[Status | None, str | None]:
    """Return the status of a data source and its details."""
    resource = registry.get_data_source(ResourcePath(tenant, ENVIRONMENT_ID, name))
    return resource.status, resource.details


def sync(cli: CommandLine, cloud_dir: Path, *options: object) -> int:
    """Run a sync, and return its exit code."""
    return cli("sync", "--env", ENVIRONMENT_ID, "--from", cloud_dir, *options).code


def set_override(cli: CommandLine, data_source: str, assignment: str) -> int:
    """Set an override for node 2, and return the exit code."""
    return cli("override", "set", "--new-key", "--env", ENVIRONMENT_ID, "-r", data_source, "--node", 2, assignment).code


def test_sync_registers_the_home_tenant_and_its_data_sources(
    cli: CommandLine, cloud_dir: Path, registry: Registry
) -> None:
    assert sync(cli, cloud_dir, "--tenant", "Bob's") == 0
    assert registry.get_tenant("Bob's").status is Status.ACTIVE
    assert read_status(registry, "Bob's", "astute") == (Status.ACTIVE, None)
    # A different tenant setting in a later run moves nothing.
    assert sync(cli, cloud_dir, "--tenant", "other") == ExitCode.USAGE
    assert registry.find_home_tenant(ENVIRONMENT_ID) == registry.get_tenant("Bob's")


def test_moved_data_source_keeps_syncing(cli: CommandLine, cloud_dir: Path, registry: Registry) -> None:
    assert sync(cli, cloud_dir) == 0
    registry.create(create_change_info(), "b")
    assert cli("tenant", "move", "admin", "b", "--env", ENVIRONMENT_ID, "-r", "astute").code == 0
    assert set_override(cli, "astute", "debug=true") == 0
    assert sync(cli, cloud_dir) == 0
    assert read_status(registry, "b", "astute") == (Status.ACTIVE, "node 2: changes are synced but may not be deployed")
    assert "\ndebug: true" in (cloud_dir / "node-2/etc/fuel/cluster/1/astute.yaml").read_text()


def test_sync_continues_for_a_deleted_tenant(cli: CommandLine, cloud_dir: Path, registry: Registry) -> None:
    """A new data source must belong to the deleted tenant too, or the purge would miss it."""
    assert sync(cli, cloud_dir, "--tenant", "b") == 0
    registry.mark_deleted(create_change_info(), "b", retention_microseconds=10**16)
    assert set_override(cli, "astute", "new=1") == 0
    (cloud_dir / "node-2/etc/hiera/plugins").mkdir(exist_ok=True)
    (cloud_dir / "node-2/etc/hiera/plugins/late.yaml").write_text("answer: 42")
    assert sync(cli, cloud_dir) == 0
    assert "new:" in (cloud_dir / "node-2/etc/fuel/cluster/1/astute.yaml").read_text()
    assert registry.read_owners(ENVIRONMENT_ID)["plugins/late"].tenant == "b"


def test_setting_does_not_return_an_environment_to_its_purged_tenant(
    cli: CommandLine, cloud_dir: Path, registry: Registry
) -> None:
    assert sync(cli, cloud_dir, "--tenant", "a") == 0
    registry.mark_deleted(build_change_info(SystemClock(), "test", "here"), "a", retention_microseconds=0)
    assert cli("tenant", "purge").code == 0
    assert sync(cli, cloud_dir, "--tenant", "a") == 0
    assert (registry.find_tenant("a"), registry.read_owners(ENVIRONMENT_ID)["astute"].tenant) == (None, "admin")


def test_sync_recreates_purged_data_sources(cli: CommandLine, cloud_dir: Path, registry: Registry) -> None:
    """After a purge, the next sync removes the tenant's overrides from the nodes and uses ``--tenant`` again."""
    assert sync(cli, cloud_dir, "--tenant", "a") == 0
    assert set_override(cli, "astute", "debug=true") == 0
    assert sync(cli, cloud_dir) == 0
    file = cloud_dir / "node-2/etc/fuel/cluster/1/astute.yaml"
    assert "\ndebug: true" in file.read_text()
    registry.mark_deleted(build_change_info(SystemClock(), "test", "here"), "a", retention_microseconds=0)
    assert cli("tenant", "purge").code == 0
    assert sync(cli, cloud_dir, "--tenant", "second") == 0
    home = registry.find_home_tenant(ENVIRONMENT_ID)
    assert home is not None
    assert home.id == "second"
    assert "\ndebug: true" not in file.read_text()
    with connect_embedded(f"sqlite:///{cli.state / 'configdb.sqlite'}") as client:
        components = {
            component.name: [definition.name for definition in component.definitions]
            for component in client.list_components()
        }
    assert format_component_name("a", ENVIRONMENT_ID) not in components
    assert "astute" in components[format_component_name("second", ENVIRONMENT_ID)]


def test_status_changes_from_build_to_error_after_a_run_is_killed(
    cli: CommandLine, cloud_dir: Path, registry: Registry
) -> None:
    """The service notices that the run has died, and the next sync clears the error."""
    assert sync(cli, cloud_dir) == 0
    file = cloud_dir / "node-2/etc/fuel/cluster/1/astute.yaml"
    file.write_text(file.read_text() + "fresh: 1\n")
    process = run(
        cli.state, "sync", "--env", ENVIRONMENT_ID, "--from", cloud_dir, CONFIGDB_SYNC_FAILPOINT="before-upload"
    )
    assert process.returncode == -signal.SIGKILL
    status, _ = read_status(registry, "admin", "astute")
    assert status is Status.BUILD
    with run_tenant_service(cli.state, "--max-age", "0", "--workers", "1") as (api, _):
        data_source = api.get(url_for("admin", ENVIRONMENT_ID, "astute")).json
        assert data_source["status"] == "ERROR"
        assert "died" in data_source["status_details"]
        assert api.get(url_for("admin")).json["status"] == "ERROR"
        assert sync(cli, cloud_dir) == 0
        assert api.get(url_for("admin")).json["status"] == "ACTIVE"


def test_values_at_the_tenants_url_follow_a_tools_rule(cli: CommandLine, cloud_dir: Path, registry: Registry) -> None:
    assert sync(cli, cloud_dir) == 0
    registry.create(create_change_info(), "b")
    registry.move(create_change_info(), [ResourcePath("admin", ENVIRONMENT_ID, "globals")], "b")
    with run_tenant_service(cli.state, "--drivers", "none", "--public", "127.0.0.1:0") as (api, process):
        port = read_public_port(process)
        url = f"{url_for('admin', ENVIRONMENT_ID, 'astute')}?level=nodes=2"
        response = api.get(url)
        assert (response.status, response.json["effective"]["uid"], response.json["status"]) == (200, "2", "ACTIVE")
        assert api("HEAD", url).etag == response.etag
        user = Api(port, cli("tenant", "token", "admin").out.strip())
        masked, unmasked = user.get(url).json["effective"], response.json["effective"]
        assert (masked.keys(), masked["network_metadata"]) == (unmasked.keys(), unmasked["network_metadata"])
        assert masked["rabbit"] == {"password": "<masked 00000000>"}
        assert unmasked["rabbit"] == {"password": "not-real-rabbit"}
        assert user.put(url, json={"debug": True}).status == 405
        assert user.get(f"{url_for('admin', ENVIRONMENT_ID, 'globals')}?level=nodes=2").status == 404
        assert api.get(f"{url_for('b', ENVIRONMENT_ID, 'globals')}?level=nodes=2").status == 200
        assert api.put(url, f"If-Match: {response.etag}", json={"fresh": 1}).status == 405
        rule = {"key": "fresh", "value": 1, "node": 2, "data_source": "astute", "new_key": True}
        assert api.put(f"/environments/{ENVIRONMENT_ID}/rules/tool", json={"overrides": [rule]}).status == 200
        assert api.get(url).json["effective"]["fresh"] == 1
        entry = api.get(f"{url_for('admin')}/audit?limit=1").json["entries"][0]
        assert (entry["action"], entry["path"]) == ("rules", f"environments/{ENVIRONMENT_ID}")
        assert api.get(url).etag != response.etag
        assert api.put(url_for("admin", ENVIRONMENT_ID), json={}).status == 405
        for level, status in (("x", 400), ("unknown=1", 404)):
            assert api.get(f"{url_for('admin', ENVIRONMENT_ID, 'astute')}?level={level}").status == status
    assert sync(cli, cloud_dir) == 0
    assert "\nfresh: 1\n" in (cloud_dir / "node-2/etc/fuel/cluster/1/astute.yaml").read_text()
