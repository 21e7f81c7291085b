"""Three controllers with daemons under Upstart, Apache and Pacemaker, and the values that break them."""

import re

from tests.core.deploy.conftest import FuelCloud

CONTROLLER_IDS = (1, 2, 3)
DAEMONS = ("nova-scheduler", "heat-api", "heat-engine", "keystone-main", "neutron-l3-agent", "neutron-server")
ITEMS = (
    *("haproxy:heat-api", "haproxy:keystone-1", "apache:keystone-main"),
    *("pacemaker:p_heat-engine", "pacemaker:neutron-l3-agent", "rabbitmq:heat-engine"),
)
BAD_VALUES = [
    ("nova.conf:DEFAULT/scheduler_driver", "filter_schedular", "nova-scheduler"),
    ("heat.conf:heat_api/max_header_line", "32k", "heat-api"),
    ("keystone.conf:token/provider", "fernett", "apache:keystone-main"),
    ("heat.conf:DEFAULT/num_engine_workers", "auto", "heat-engine"),
    ("heat.conf:DEFAULT/transport_url", "rabbit://nova:Pw7secret@10.0.0.2:5999/", "rabbitmq:heat-engine"),
]
GOOD_OPTION = "keystone.conf:token/expiration"


def start_controllers(fuel: FuelCloud) -> None:
    def run_tasks(node_id: str) -> None:
        """Like Fuel, start what is down, and write the options afterward."""
        node = fuel.get_node(node_id)
        node.quorum_policy = "stop" if node_id == "1" else "ignore"
        for name in DAEMONS:
            node.start(name)
        types = fuel.cloud.read(int(node_id), "override/node").get("configuration", {})
        node.write_options({title: entry["value"] for options in types.values() for title, entry in options.items()})

    fuel.engine.actions["ntp-server"] = run_tasks
    for node_id in CONTROLLER_IDS:
        run_tasks(str(node_id))
        node = fuel.get_node(node_id)
        node.items, node.quorum_policy = set(ITEMS), "stop"
        node.bad_values = {value: item for _, value, item in BAD_VALUES}


def list_serving(fuel: FuelCloud) -> list[int]:
    expected = {*ITEMS, "nova-scheduler", "pacemaker:no-quorum-policy"}
    return [node_id for node_id in CONTROLLER_IDS if fuel.get_node(node_id).check_health().healthy.keys() >= expected]


def list_outages(fuel: FuelCloud, *options: str) -> list[str]:
    # The table format would truncate long service names.
    output = fuel.cloud.cli("watch", *options, "--format", "json").out
    return re.findall(r'down since a deployment: [^"]*', output)


def set_online(fuel: FuelCloud, node_id: int, *, is_online: bool) -> None:
    next(node for node in fuel.engine.get_nodes() if node["id"] == node_id)["online"] = is_online
    fuel.get_node(node_id).is_reachable = is_online
