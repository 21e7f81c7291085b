"""An option that only Neutron's server uses restarts no agent, neither now nor in a later rollout."""

import json
from typing import Any

import pytest

from configdb_sync.basics.hiera.option_consumers import (
    SERVER_DEFAULT_OPTIONS,
    SERVER_SECTIONS,
    list_affected_programs,
    list_unaffected_programs,
)
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.core.deploy.execute.option_drift import OptionEditFinder, list_deployed_options
from configdb_sync.errors import UnsafeError
from configdb_sync.fuel.nodes.service_files import Daemon, OptionSource, ServiceFile
from tests.core.deploy.memory_cloud import BAD, MemoryCloud
from tests.support.fixtures import require_data

QUOTA_TITLE = "quotas/quota_floatingip"
QUOTA, SHARED = f"neutron.conf:{QUOTA_TITLE}", "neutron.conf:DEFAULT/rpc_response_timeout"
SERVER, L3_AGENT, OVS_AGENT = "neutron-server", "neutron-l3-agent", "neutron-openvswitch-agent"
DAEMONS = frozenset(OPTION_FILES["neutron_config"].programs)


@pytest.fixture
def cloud(controllers: MemoryCloud) -> MemoryCloud:
    for node in controllers.nodes.values():
        for name in sorted(DAEMONS):
            node.start(name)
    return controllers


def deploy(cloud: MemoryCloud, **options: Any) -> set[str]:
    """Run a rollout that must succeed, and return the daemons that it has restarted on node 1."""
    before = dict(cloud.nodes["1"].processes)
    report = cloud.deploy(**options)
    assert (report.exit_code, cloud.list_undeployed()) == (0, ""), report.errors
    return {name for name in before if cloud.nodes["1"].processes[name] != before[name]}


@pytest.mark.parametrize("title", [QUOTA_TITLE, "QUOTAS/quota_port", "database/max_pool_size", "DEFAULT/api_workers"])
def test_set_change_and_unset_restart_only_the_server(cloud: MemoryCloud, title: str) -> None:
    for value in (7, 8, None):
        cloud.override(f"neutron.conf:{title}", value, "1")
        plan = cloud.plan()
        assert plan.restarts == {"1": (SERVER,)}
        # The way back restores the file that Fuel's tasks last saw, so they will restart nothing.
        if value is None:
            assert not plan.interruptions
        else:
            (interruption,) = plan.interruptions
            assert "Fuel's next deployment of node 1 restarts" in interruption
        assert deploy(cloud) == {SERVER}


@pytest.mark.parametrize(
    "key", [SHARED, "neutron.conf:DEFAULT/unknown", "neutron.conf:agent/api_workers", f"l3_agent.ini:{QUOTA_TITLE}"]
)
def test_any_other_option_still_needs_consent(cloud: MemoryCloud, key: str) -> None:
    cloud.override(key, 7, "1")
    with pytest.raises(UnsafeError, match=L3_AGENT):
        cloud.deploy()


def test_rollback_leaves_the_agents_alone_even_with_consent(cloud: MemoryCloud) -> None:
    node = cloud.nodes["1"]
    node.bad_values = {BAD: SERVER}
    agent = node.processes[L3_AGENT]
    cloud.override(QUOTA, BAD, "123")
    assert cloud.deploy(allow_agent_restart=True).rolled_back_ids == ("1",)
    assert node.processes[L3_AGENT] == agent


def test_mixed_change_blames_only_the_agents_option(cloud: MemoryCloud) -> None:
    for key in (QUOTA, SHARED):
        cloud.override(key, 7, "1")
    assert f"deploying {SHARED} on node 1 restarts the L3" in " ".join(cloud.plan().interruptions)
    with pytest.raises(UnsafeError, match=SHARED):
        cloud.deploy()
    assert deploy(cloud, allow_agent_restart=True) == DAEMONS


def test_batch_of_tasks_still_warns_because_fuel_restarts_the_agents(cloud: MemoryCloud) -> None:
    for key in (QUOTA, "workers"):
        cloud.override(key, 7, "1")
    assert f"deploying {QUOTA} on node 1 restarts the L3" in " ".join(cloud.plan().interruptions)
    assert L3_AGENT not in deploy(cloud)


def test_agents_that_are_older_than_the_file_keep_their_options_deployed(cloud: MemoryCloud) -> None:
    cloud.override(SHARED, 7, "1")
    deploy(cloud, allow_agent_restart=True)
    cloud.override(QUOTA, 7, "1")
    assert deploy(cloud) == {SERVER}

    tracked = cloud.tracker.list_keys()
    finder = OptionEditFinder(cloud.finder, cloud.view, cloud.transactions, cloud.bus.services)
    assert not finder.mark_edits(tracked, list_deployed_options(tracked, None))
    assert not cloud.plan().batches

    cloud.override(SHARED, 8, "1")
    assert deploy(cloud, allow_agent_restart=True) == DAEMONS


@pytest.mark.parametrize("other_key", [SHARED, "neutron.conf:securitygroup/enable_ipset"])
def test_doubtful_line_matters_only_for_the_daemons_that_restart(cloud: MemoryCloud, other_key: str) -> None:
    node = cloud.nodes["1"]
    node.rejected_values = {"odd"}
    node.write_options({"agent/report_interval": "odd"})
    node.restart(SERVER)
    cloud.override(QUOTA, 7, "1")
    assert not cloud.plan().errors
    cloud.override(other_key, 7, "1")
    assert "agent/report_interval" in cloud.plan().errors[0]


def test_compute_node_gets_the_line_without_a_restart(computes: MemoryCloud) -> None:
    computes.nodes["1"].start(OVS_AGENT)
    computes.override(QUOTA, 7, "1")
    assert f"no service that uses {QUOTA} is running" in " ".join(computes.plan().warnings)
    assert deploy(computes) == set()
    assert computes.nodes["1"].options[QUOTA_TITLE] == 7


def test_canary_of_a_mixed_change_has_a_running_agent(computes: MemoryCloud) -> None:
    computes.nodes["2"].start(OVS_AGENT)
    for key in (QUOTA, SHARED):
        computes.override(key, 7, "123")
    assert list(computes.plan().batches[0].node_ids) == ["2"]


def test_plugins_agent_remains_a_reader() -> None:
    agent = Daemon("l3-job", L3_AGENT, ("neutron.conf", "l3_agent.ini"))
    plugin = Daemon("vpn-job", "neutron-vpn-agent", ("neutron.conf",))
    own, other = OptionSource("neutron.conf"), OptionSource("l3_agent.ini", problem="it cannot be parsed")
    file = ServiceFile(own, (other,), (agent, plugin), unsupervised=(OVS_AGENT, SERVER))
    narrowed = file.exclude_programs(list_unaffected_programs("neutron_config", QUOTA_TITLE))
    assert narrowed == ServiceFile(own, (), (plugin,), unsupervised=(SERVER,))


@pytest.mark.needs("real-data")
def test_tables_agree_with_the_options_that_real_daemons_have_registered() -> None:
    recording = json.loads((require_data() / "recorded/services/neutron-registered-options.json").read_bytes())
    titles = {
        program: {f"{section}/{name}" for section, names in sections.items() for name in names}
        for program, sections in recording.items()
    }
    assert SERVER_DEFAULT_OPTIONS.issubset(recording[SERVER]["DEFAULT"])
    assert SERVER_SECTIONS.issubset(map(str.lower, recording[SERVER]))
    assert "QUOTAS/quota_floatingip" in titles[SERVER] - titles[L3_AGENT] - titles[OVS_AGENT]
    for agent in (L3_AGENT, OVS_AGENT):
        own_titles = titles[agent] - titles[SERVER]
        shared_titles = {title for title in titles[agent] if title.startswith(("oslo_", "DEFAULT/log", "SECURITY"))}
        assert own_titles
        for title in own_titles | shared_titles:
            assert agent in list_affected_programs("neutron_config", title), title
