"""The data sources that tuning-box 0.1.0 keeps in extra components survive a move to another server."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from configdb_sync.configdb.client.changes import require_environment
from configdb_sync.configdb.client.dump import open_dump
from configdb_sync.infrastructure.http.session import ApiCall
from configdb_sync.tenants.reconcile import DesiredOwners, find_adoptable_definitions, reconcile_owners
from tests.core.overrides.deployments import COMPUTED, Fuel, open_fuel, run_computing_plugin
from tests.support.cloud import Cloud

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("server", ["tuning-box"])]


@pytest.fixture
def fuel(empty_cloud: Cloud) -> Iterator[Fuel]:
    """A node with a file that appeared after the first sync, and that has a rule and a raw override."""
    with open_fuel(empty_cloud, "controller") as fuel:
        fuel.plugins[run_computing_plugin] = "main"
        fuel.deploy()
        empty_cloud.put_overrides(1, COMPUTED, {"host": "raw"})
        empty_cloud.env.overrides.set("endpoint", "ours", all_nodes=True)
        empty_cloud.sync()
        yield fuel


def run_admin(cloud: Cloud, *arguments: object) -> None:
    result = cloud.cli("admin", *arguments)
    assert result.code == 0, result.err


def move_to_embedded_server(cloud: Cloud) -> None:
    directory = cloud.root.with_name("old-dump")
    run_admin(cloud, "dump", "--level", "nodes=1", directory)
    del cloud.settings["configdb"]
    run_admin(cloud, "load", directory)


def upgrade_server(cloud: Cloud) -> None:
    """Leave the extra components unattached on a server that refuses their definitions, as an upgrade does.

    The newer tuning-box is not on PyPI, so this uses the embedded server, which refuses them likewise.
    """
    move_to_embedded_server(cloud)
    with cloud.env.session.open_client() as client:
        environment = require_environment(client, cloud.environment_id)
        ids = [component.id for component in client.list_components() if not environment.has_extra_component(component)]
        body = json.dumps({"components": ids}).encode()
        client._call(ApiCall("PATCH", f"/environments/{environment.id}", body))


def assert_overrides_apply_and_end(fuel: Fuel) -> None:
    assert fuel.run_stage("pre").code == 0
    assert (fuel.look_up(1, "endpoint"), fuel.look_up(1, "host")) == ("ours", "raw")
    fuel.cloud.write(1, "plugins/later", {"number": 1})
    fuel.deploy(force=True)
    assert (fuel.look_up(1, "endpoint"), fuel.look_up(1, "host")) == ("ours", "raw")
    assert fuel.cloud.read_effective(1, "plugins/later") == {"number": 1}
    fuel.cloud.env.overrides.unset("endpoint", all_nodes=True)
    fuel.cloud.sync()
    assert fuel.look_up(1, "endpoint") == "local.example"
    # The plugin's task writes its file after the stage main, which is reported. The migration adds no finding.
    causes = {finding.text.partition(",")[0] for finding in fuel.list_findings()}
    assert causes == {f"a task erased the override of {key} from {COMPUTED}.yaml" for key in ("endpoint", "host")}


def test_deployment_after_a_dump_is_loaded(fuel: Fuel) -> None:
    move_to_embedded_server(fuel.cloud)
    assert_overrides_apply_and_end(fuel)


def test_deployment_after_an_upgrade(fuel: Fuel) -> None:
    upgrade_server(fuel.cloud)
    assert_overrides_apply_and_end(fuel)


def test_dump_after_an_upgrade_is_complete(fuel: Fuel, tmp_path: Path) -> None:
    upgrade_server(fuel.cloud)
    run_admin(fuel.cloud, "dump", tmp_path / "dump")
    _, entries = open_dump(tmp_path / "dump")
    documents = [(entry.values["host"], entry.overrides["host"]) for entry in entries if entry.data_source == COMPUTED]
    assert documents == [("a", "raw")]


def test_tenant_adopts_a_data_source_after_an_upgrade(fuel: Fuel) -> None:
    upgrade_server(fuel.cloud)
    environment_id = fuel.cloud.environment_id
    with fuel.cloud.env.session.open_client() as client:
        ids = find_adoptable_definitions(client, environment_id, ())
        reconcile_owners(client, DesiredOwners(environment_id, None, {"acme": {ids[COMPUTED]: COMPUTED}}))
        components = {
            entry.id: component.name for component in client.list_components() for entry in component.definitions
        }
    assert components[ids[COMPUTED]] == f"acme/{environment_id}"
    assert fuel.cloud.read_effective(1, COMPUTED)["host"] == "raw"
