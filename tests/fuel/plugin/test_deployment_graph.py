"""The position of the plugin's tasks in the deployment graph of each Fuel release."""

import functools
import json
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.core.readers.ordering import find_late_tasks
from configdb_sync.fuel.nailgun.transactions import parse_deployment_tasks
from tests.fuel.plugin.deployment_graph import (
    MASTER,
    RELEASES,
    Graph,
    Instance,
    build,
    find_dangling_relations,
    iter_relations,
    load_fuel_tasks,
)
from tests.support.fixtures import require_data

ROOT = Path(__file__).resolve().parents[3]
PLUGIN_TASKS: list[dict[str, Any]] = yaml.safe_load((ROOT / "deployment_tasks.yaml").read_text(encoding="utf-8"))
PRE, MAIN, POST = (f"upload_data_to_configdb{suffix}" for suffix in ("_pre", "", "_post"))
OFF, ON = "configdb_hiera_off", "configdb_hiera_on"
# Since Fuel 9.2, a controller also has the tags of its role.
CONTROLLER = [f"primary-{tag}" for tag in ("controller", "database", "keystone", "rabbitmq", "neutron")]
ROLES = {"1": CONTROLLER, "2": ["compute", "cinder"], "3": ["ceph-osd"]}
WRITERS = {"upload_configuration", "upload_node_configuration", "copy_cluster_configuration"}
# The deployment tasks that run before the upload. ``reserved_ports`` may run even before the pre stage.
BEFORE_MAIN = {"hiera", "setup_repositories", "fuel_pkgs", "globals", "allocate_hugepages", "reserved_ports"}
BEFORE_MAIN_FROM_9_2 = {"pkg_upgrade", "prepare_symlinks"}


@functools.cache
def build_graph(release: str, *, with_plugin: bool = True) -> Graph:
    return build([*load_fuel_tasks(release), *(PLUGIN_TASKS if with_plugin else ())], ROLES)


def get_task_names(instances: Iterable[Instance]) -> set[str]:
    return {name for name, _ in instances}


@pytest.mark.parametrize("release", RELEASES)
def test_graph_has_no_cycle(release: str) -> None:
    assert build_graph(release).find_cycle() == []


@pytest.mark.parametrize("release", RELEASES)
def test_the_tasks_run_once_on_the_master(release: str) -> None:
    graph = build_graph(release)
    assert [graph.find(name) for name in (PRE, MAIN, POST)] == [{(name, MASTER)} for name in (PRE, MAIN, POST)]


@pytest.mark.parametrize("release", RELEASES)
def test_main_stage_runs_after_every_task_that_writes_settings(release: str) -> None:
    graph = build_graph(release)
    before_main = graph.find_ancestors((MAIN, MASTER))
    writers = {"globals", "hiera", "override_configuration", "plugins_setup_repositories"}
    writers |= WRITERS & get_task_names(graph.predecessors)
    for name in writers:
        assert graph.find(name) <= before_main, name
        assert {node for _, node in graph.find(name)} >= ROLES.keys(), name
    assert {("pre_deployment_end", None), ("deploy_start", None), (PRE, MASTER)} <= before_main


@pytest.mark.parametrize("release", RELEASES)
def test_main_stage_runs_before_services_are_deployed_and_concurrently_with_no_task(release: str) -> None:
    graph = build_graph(release)
    assert graph.find_concurrent((MAIN, MASTER)) == set()
    between_pre_and_main = get_task_names(
        graph.find_ancestors((MAIN, MASTER)) - graph.find_ancestors((PRE, MASTER))
    ) - {
        PRE,
        "deploy_start",
        "configdb_globals_end",
    }
    assert between_pre_and_main == BEFORE_MAIN | (set() if release == "9.0.1" else BEFORE_MAIN_FROM_9_2)
    assert {"logging", "netconfig", "primary-openstack-controller", "deploy_end"} <= get_task_names(
        graph.find_descendants((MAIN, MASTER))
    )


@pytest.mark.parametrize("release", RELEASES)
def test_pre_stage_runs_before_deploy_start_and_post_stage_after_deploy_end(release: str) -> None:
    graph = build_graph(release)
    before_pre = graph.find_ancestors((PRE, MASTER))
    assert ("pre_deployment_end", None) in before_pre
    assert graph.find("override_configuration") <= before_pre
    assert (PRE, MASTER) in graph.find_ancestors(("deploy_start", None))
    assert "hiera" not in get_task_names(before_pre)
    before_post = graph.find_ancestors((POST, MASTER))
    assert {("deploy_end", None), (MAIN, MASTER)} | graph.find("netconfig") <= before_post
    assert {("post_deployment_end", None)} | graph.find("create_resources") <= before_post


@pytest.mark.parametrize("release", RELEASES)
def test_only_expected_tasks_run_concurrently_with_the_pre_and_post_stages(release: str) -> None:
    graph = build_graph(release)
    assert get_task_names(graph.find_concurrent((PRE, MASTER))) == {"reserved_ports"}
    concurrent_with_post = get_task_names(graph.find_concurrent((POST, MASTER)))
    assert concurrent_with_post.isdisjoint({"update_hosts", "upload_cirros", "enable_quorum"})
    for name in concurrent_with_post:
        assert all((MAIN, MASTER) in graph.find_ancestors(instance) for instance in graph.find(name)), name


@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.parametrize("node", ROLES)
def test_failed_node_stops_the_same_nodes_as_without_the_plugin(release: str, node: str) -> None:
    """Fuel tolerates some failed nodes, and goes on with those that do not depend on them."""
    without_plugin = build_graph(release, with_plugin=False)
    assert build_graph(release).find_nodes_failing_with(node) == without_plugin.find_nodes_failing_with(node)


@pytest.mark.parametrize("release", RELEASES)
def test_every_node_depends_directly_on_the_main_stage_so_that_its_failure_stops_them(release: str) -> None:
    graph = build_graph(release)
    assert all((MAIN, MASTER) in graph.predecessors["logging", node] for node in ROLES)


@pytest.mark.parametrize("release", RELEASES)
def test_hiera_backend_is_off_during_the_upload(release: str) -> None:
    """The backend is disabled on each node before any upload, and enabled again before the node is deployed."""
    graph = build_graph(release)
    for name in (OFF, ON):
        assert graph.find(name) == {(name, node) for node in ROLES}
    for node in ROLES:
        for reader in ("override_configuration", "plugins_rsync", "plugins_setup_repositories"):
            assert (OFF, node) in graph.find_ancestors((reader, node)), reader
        assert ("plugins_rsync", node) in graph.find_ancestors((ON, node))
        assert (OFF, node) in graph.find_ancestors((PRE, MASTER))
        assert {(MAIN, MASTER), ("globals", node)} <= graph.find_ancestors((ON, node))
        assert (ON, node) in graph.find_ancestors(("logging", node))


@pytest.mark.parametrize("release", RELEASES)
def test_every_relation_resolves_in_each_release(release: str) -> None:
    """Nailgun silently drops a dangling relation, and then cannot draw the graph."""
    task_ids = [task["id"] for task in (*load_fuel_tasks(release), *PLUGIN_TASKS)]
    assert find_dangling_relations(PLUGIN_TASKS, task_ids) == []
    assert find_dangling_relations(load_fuel_tasks(release), task_ids) == []
    resolved = build_graph(release).resolved
    assert [relation for relation in iter_relations(PLUGIN_TASKS) if not resolved[relation]] == []


@pytest.mark.needs("real-data")
@pytest.mark.parametrize("release", ["9.0.1", "newton"])
def test_graph_model_resolves_relations_like_a_recorded_nailgun(release: str) -> None:
    """``serialised_task.json`` is Nailgun's response for a task with the same relations."""
    data_dir = require_data() / "nailgun" / release
    tasks = json.loads((data_dir / "api_clusters__deployment_tasks.json").read_text())
    nodes = json.loads((data_dir / "api_nodes__cluster_id.json").read_text())
    recorded_task = json.loads((data_dir / "serialised_task.json").read_text())[0]
    roles = _assign_roles(nodes)
    graph = build(tasks, roles)
    instance = (recorded_task["id"], MASTER)
    assert graph.predecessors[instance] == {
        (relation["name"], relation["node_id"]) for relation in recorded_task["requires"]
    }
    successors = {other for other, predecessors in graph.predecessors.items() if instance in predecessors}
    assert successors == {(relation["name"], relation["node_id"]) for relation in recorded_task["required_for"]}


@pytest.mark.needs("real-data")
@pytest.mark.parametrize("release", ["9.0.1", "newton"])
def test_plugin_tasks_are_ordered_correctly_in_a_recorded_graph(release: str) -> None:
    data_dir = require_data() / "nailgun" / release
    tasks = json.loads((data_dir / "api_clusters__deployment_tasks.json").read_text())
    nodes = json.loads((data_dir / "api_nodes__cluster_id.json").read_text())
    task_ids = {task["id"] for task in tasks}
    # The recording holds only part of the graph, so add the release's other tasks.
    all_tasks = [task for task in tasks if task["id"] != MAIN]
    all_tasks += [task for task in load_fuel_tasks(release) if task["id"] not in task_ids]
    all_tasks += PLUGIN_TASKS
    graph = build(all_tasks, _assign_roles(nodes))
    assert graph.find_cycle() == []
    for instance in graph.find("logging"):
        assert (MAIN, MASTER) in graph.find_ancestors(instance)
    before_main = graph.find_ancestors((MAIN, MASTER))
    for name in ("globals", "override_configuration", "upload_configuration", "upload_node_configuration"):
        assert graph.find(name) <= before_main, name


def _assign_roles(nodes: list[dict[str, Any]]) -> dict[str, list[str]]:
    """Return the roles and tags by node; the first controller is the primary one."""
    roles_by_node: dict[str, list[str]] = {}
    next_controller_roles = CONTROLLER
    for node in nodes:
        roles = [*node["roles"], *node["pending_roles"]]
        roles_by_node[str(node["id"])] = next_controller_roles if "controller" in roles else roles
        if "controller" in roles:
            next_controller_roles = [role.removeprefix("primary-") for role in CONTROLLER]
    return roles_by_node


@pytest.mark.parametrize("release", RELEASES)
def test_task_is_late_if_the_main_stage_could_not_wait_for_it(release: str) -> None:
    """The product judges by task names, and must agree with the graph of the nodes' tasks."""
    graph = build_graph(release)
    late_ids = find_late_tasks(parse_deployment_tasks([*load_fuel_tasks(release), *PLUGIN_TASKS]))
    deployed_ids = get_task_names(graph.predecessors)
    assert late_ids & deployed_ids == {MAIN, *get_task_names(graph.find_descendants((MAIN, MASTER)))}


@pytest.mark.parametrize(
    ("relations", "is_late"),
    [
        ({"requires": ["globals"], "required_for": ["logging"]}, False),
        ({"requires": ["deploy_start"], "required_for": ["deploy_end"]}, False),
        ({"requires": ["post_deployment_start"], "required_for": ["post_deployment_end"]}, True),
        ({"requires": ["netconfig"]}, True),
        ({"cross-depends": [{"name": "/^(primary-)?database$/"}]}, True),
        ({"cross-depends": [{"name": MAIN, "role": MASTER}]}, True),
    ],
)
def test_advised_order_is_a_loop_only_for_a_late_task(relations: dict[str, Any], is_late: bool) -> None:
    tasks = [*load_fuel_tasks("9.2"), *PLUGIN_TASKS]
    writer = {"id": "writer", "type": "puppet", "role": "*", "version": "2.0.0", **relations}
    assert ("writer" in find_late_tasks(parse_deployment_tasks([*tasks, writer]))) == is_late
    reordered_writer = writer | {"cross-depended-by": [{"name": MAIN, "role": MASTER}]}
    assert bool(build([*tasks, reordered_writer], ROLES).find_cycle()) == is_late


@pytest.mark.parametrize("fields", [{"version": "1.0.0"}, {"cross-depends": {"yaql_exp": "[]"}}])
def test_task_with_computed_relations_is_late_unless_the_stage_already_waits_for_it(fields: dict[str, Any]) -> None:
    writer = {"type": "puppet", "role": "*", **fields}
    writers = [writer | {"id": "unordered"}, writer | {"id": "early", "required_for": ["pre_deployment_end"]}]
    late_ids = find_late_tasks(parse_deployment_tasks([*load_fuel_tasks("9.2"), *PLUGIN_TASKS, *writers]))
    assert late_ids & {"unordered", "early", "globals"} == {"unordered"}
