"""The tables of files and hazards agree with the catalogs that Puppet compiles from Fuel 9.2's manifests."""

import json
from typing import Any

import pytest

from configdb_sync.basics.hiera.option_files import KNOWN_PROGRAMS, OPTION_FILES, OPTION_PATHS
from configdb_sync.core.deploy.prepare.service_starts import STARTED_DAEMONS
from configdb_sync.core.deploy.prepare.traffic_hazards import HAZARDS, ROUTING_AGENTS, match_keys
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.options.node_services import find_missing_types
from configdb_sync.core.overrides.options.service_options import ServiceOption
from configdb_sync.core.overrides.render.derived_values import list_input_keys
from configdb_sync.fuel.nodes.pacemaker import get_resource_program
from tests.support.fixtures import require_data
from tests.support.node_services import TYPES_BY_ROLE

TYPES_OF_OTHER_CLOUDS = {"ironic_config", "neutron_sriov_agent_config"}
"""The recorded clouds had neither Ironic nor SR-IOV."""

USED_LEAVES = {
    "ceilometer": ("notification_driver",),
    "nova": ("user", "user_password", "tenant"),
}
"""The mappings of which Neutron's tasks use only some keys. A catalog records only the name of the mapping."""

LOOKUPS_WITHOUT_HAZARD = (
    # These hold the service options, which have hazards under the names of their files.
    *("configuration", "configuration_options"),
    # These tell the task which roles the node has.
    *("network_metadata", "roles", "uid"),
    # These choose packages.
    *("keystone::client::*", "mysql::bindings::*", "openstacklib::openstackclient::*"),
)


@pytest.fixture(scope="module")
def catalogs() -> Any:
    return json.loads((require_data() / "recorded/nodes/catalog-facts-9.2.json").read_bytes())


def describe_hazards(name: str) -> str:
    """Return all that a plan says about a change of this key on a controller."""
    hazards = [hazard for hazard in HAZARDS if "controller" in hazard.roles and match_keys([name], hazard.globs)]
    return " ".join(hazard.consequence for hazard in hazards)


def format_option(resource_type: str) -> str:
    return str(ServiceOption(resource_type, "DEFAULT/example"))


@pytest.mark.needs("real-data")
def test_each_file_is_the_one_that_its_resource_type_writes(catalogs: Any) -> None:
    resource_types = OPTION_FILES.keys() - TYPES_OF_OTHER_CLOUDS
    paths = {resource_type: OPTION_FILES[resource_type].path for resource_type in resource_types}
    assert paths == {resource_type: catalogs["option_types"].get(resource_type) for resource_type in resource_types}


@pytest.mark.needs("real-data")
def test_every_daemon_of_a_known_service_is_a_reader_of_some_file(catalogs: Any) -> None:
    services = {name.removesuffix(" (pacemaker)") for names in catalogs["services"].values() for name in names}
    programs = {get_resource_program(f"p_{name}") for name in services}
    projects = {file.project for file in OPTION_FILES.values()}
    daemons = {program for program in programs if program.partition("-")[0] in projects}
    # Murano's own broker does not read murano.conf.
    assert daemons - KNOWN_PROGRAMS == {"murano-rabbitmq"}
    assert daemons >= ROUTING_AGENTS


@pytest.mark.needs("real-data")
def test_option_in_a_file_with_unknown_readers_is_announced(catalogs: Any) -> None:
    unknown_types = set(catalogs["option_types_by_role"]["controller"]) - OPTION_FILES.keys()
    assert unknown_types
    assert [name for name in unknown_types if "cannot be checked" not in describe_hazards(format_option(name))] == []


def test_option_that_a_routing_agent_reads_is_announced() -> None:
    resource_types = [name for name, file in OPTION_FILES.items() if ROUTING_AGENTS.intersection(file.programs)]
    assert len(resource_types) == 3
    assert [name for name in resource_types if "lose traffic" not in describe_hazards(format_option(name))] == []


@pytest.mark.needs("real-data")
def test_every_key_that_can_change_neutrons_files_is_announced(catalogs: Any) -> None:
    lookups = {key for keys in catalogs["lookups_of_tasks_that_write_neutron_conf"].values() for key in keys}
    names = lookups - USED_LEAVES.keys() - set(match_keys(lookups, LOOKUPS_WITHOUT_HAZARD))
    names |= {input_key for name in names for input_key in list_input_keys(name)}
    assert "workers_ratio" in names
    names |= {f"{key}.{leaf}" for key, leaves in USED_LEAVES.items() for leaf in leaves}
    assert sorted(name for name in names if "lose traffic" not in describe_hazards(name)) == []


@pytest.mark.needs("real-data")
@pytest.mark.parametrize("role", ["controller", "compute"])
def test_started_daemons_are_those_of_openstack_that_the_init_system_runs(catalogs: Any, role: str) -> None:
    projects = {"aodh", *(file.project for file in OPTION_FILES.values())}
    jobs = {name for name in catalogs["services"][role] if name.partition("-")[0] in projects and "(" not in name}
    assert {name for names in STARTED_DAEMONS[role].values() for name in names} == jobs - {"murano-rabbitmq"}
    assert STARTED_DAEMONS[role].keys() <= set(catalogs["option_types_by_role"][role])


@pytest.mark.needs("real-data")
def test_sync_looks_for_every_file_that_a_catalog_writes(catalogs: Any) -> None:
    assert catalogs["option_types"].items() <= OPTION_PATHS.items()


@pytest.mark.needs("real-data")
def test_fake_nodes_have_the_files_of_their_roles(catalogs: Any) -> None:
    roles = catalogs["option_types_by_role"].items()
    assert {role.removeprefix("primary-"): frozenset(types) for role, types in roles} == TYPES_BY_ROLE


@pytest.mark.needs("real-data")
def test_new_node_is_expected_to_get_no_file_that_its_catalog_lacks(catalogs: Any) -> None:
    settings = {name: {"enabled": True} for name in ("ceilometer", "murano", "sahara")}
    for role, types in catalogs["option_types_by_role"].items():
        assert OPTION_PATHS.keys() - find_missing_types(Node("1", roles=(role,)), settings, ()) <= set(types)
