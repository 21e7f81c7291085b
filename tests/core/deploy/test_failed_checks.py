"""A check that reaches no node has failed, and the status is unknown until a node responds."""

from contextlib import contextmanager
from datetime import timedelta
from unittest import mock

import pytest

from configdb_sync.api.watch import Watcher
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.errors import AccessError, BusError, NailgunError, UnavailableError
from configdb_sync.fuel.mcollective.outcomes import NoReply
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.fuel.nodes.remote.agents import get_agent_error
from configdb_sync.tenants.status import Status
from tests.core.deploy.life_cycle import LifeCycle
from tests.support.statuses import assert_all_views_agree, assert_status_was_pushed, open_endpoints
from tests.support.trees import create_node_trees

pytestmark = pytest.mark.slow


@pytest.fixture
def node_count():
    return 2


@pytest.fixture
def world(fuel):
    """Nodes with a deployed rule."""
    world = LifeCycle(fuel)
    fuel.env.overrides.set("workers", 9, all_nodes=True)
    world.deploy(force=True)
    fuel.nailgun.notifications.clear()
    return world


@contextmanager
def take_offline(nodes):
    for node in nodes:
        node["online"] = False
    yield
    for node in nodes:
        node["online"] = True


def silence_agents(_world):
    def read(_nodes, node_ids):
        return (get_agent_error(NoReply(node_id, "timed out")) for node_id in node_ids)

    return mock.patch.object(DirectoryNodes, "read", read)


def fail_with(error):
    return lambda _world: mock.patch.object(DirectoryNodes, "list_ids", side_effect=error)


OUTAGES = {
    "offline": (lambda world: take_offline(world.nodes), ExitCode.NODES, "no node could be reached"),
    "silent": (silence_agents, ExitCode.NODES, "no node could be reached"),
    "broker": (fail_with(BusError("the broker is down")), ExitCode.NODES, "no node could be reached"),
    "nailgun": (fail_with(NailgunError("Nailgun is down")), ExitCode.NODES, "no node could be reached"),
    "configdb": (fail_with(UnavailableError("ConfigDB is down")), ExitCode.CONFIGDB, "ConfigDB was unavailable"),
    "credentials": (fail_with(AccessError("rejected")), ExitCode.ACCESS, "last check failed"),
}


def read_status(world):
    """Return the status on which all views agree, with the details that the tenant reads."""
    session = world.cloud.env.session
    assert_all_views_agree(session, world.cloud.environment_id)
    with open_endpoints(session) as (admin, _, _):
        tenant = admin.get("/v1.0/admin").get_json()
    return tenant["status"], tenant["status_details"]


def assert_is_unknown(world, reason):
    status, details = read_status(world)
    assert (status, reason in details) == (None, True), details
    result = world.cloud.cli("status", "--exit-code")
    assert (result.code, reason in result.err) == (ExitCode.PARTIAL, True), result.err


def assert_deployment_succeeds(world):
    world.deploy(force=True)
    assert {report.exit_code for report in world.fuel.stage_reports} == {ExitCode.OK}
    assert [world.last_read[node["id"]]["workers"] for node in world.nodes] == [9] * len(world.nodes)
    assert read_status(world)[0] == "ACTIVE"
    assert world.cloud.cli("status", "--exit-code").code == ExitCode.OK


@pytest.mark.sample("2-*", "1-offline")
@pytest.mark.parametrize("outage", OUTAGES)
@pytest.mark.parametrize("node_count", [1, 2])
def test_failed_check_makes_the_status_unknown_until_the_next_deployment(world, outage):
    start_outage, exit_code, reason = OUTAGES[outage]
    cli = world.cloud.cli
    assert cli("watch").code == ExitCode.OK
    with start_outage(world):
        world.cloud.clock.sleep(timedelta(days=7).total_seconds())
        assert cli("watch").code == exit_code
        assert_status_was_pushed(world.cloud.env.session, world.cloud.environment_id)
        assert cli("watch", "--last").code not in {ExitCode.OK, ExitCode.DRIFT}
        assert_is_unknown(world, reason)
    metrics = Watcher(session=world.cloud.env.session).render_metrics()
    assert 'watch_success{environment="5",tenant="admin"} 0.0' in metrics
    assert len(world.fuel.nailgun.notifications) == 1
    assert_deployment_succeeds(world)


@pytest.mark.parametrize("command", ["watch", "sync"])
def test_one_responding_node_ends_the_outage(world, command):
    with take_offline(world.nodes[1:]):
        with take_offline(world.nodes[:1]):
            assert world.cloud.cli(command).code == ExitCode.NODES
            assert_is_unknown(world, "no node could be reached")
        assert world.cloud.cli(command).code == ExitCode.OK
        assert world.cloud.cli("sync", "--node", 2).code == ExitCode.OK
        assert world.cloud.cli("status", "--exit-code").code == ExitCode.OK
        assert read_status(world)[0] == "ACTIVE"


def test_stage_that_reaches_no_node_succeeds_but_leaves_the_status_unknown(world):
    with take_offline(world.nodes):
        for stage in ("pre", "main", "post"):
            assert world.cloud.cli("sync", "--env", 5, "--stage", stage).code == ExitCode.OK
        assert_is_unknown(world, "no node could be reached")
    assert_deployment_succeeds(world)


def test_erased_nodes_neither_cause_nor_hide_an_outage(world):
    world.provision(world.nodes[:1])
    with take_offline(world.nodes[1:]):
        assert world.cloud.cli("watch").code == ExitCode.NODES
        world.reset()
        assert world.cloud.cli("watch").code == ExitCode.OK
        assert world.cloud.cli("status", "--exit-code").code != ExitCode.PARTIAL
    assert_deployment_succeeds(world)


def test_check_that_is_skipped_during_a_deployment_has_not_failed(world):
    world.nodes[0]["status"] = "deploying"
    assert world.cloud.cli("watch").code == world.cloud.cli("status", "--exit-code").code == ExitCode.OK


def test_unreadable_files_are_an_error_that_an_outage_does_not_hide(world):
    for node in world.nodes:
        world.cloud.path(node["id"]).write_text("workers: [")
    assert (world.cloud.cli("watch").code, read_status(world)[0]) == (ExitCode.PARTIAL, "ERROR")
    with take_offline(world.nodes):
        assert (world.cloud.cli("watch").code, read_status(world)[0]) == (ExitCode.NODES, "ERROR")


def test_healthy_environment_does_not_hide_the_outage_of_a_tenants_other_one(world, tmp_path):
    trees = create_node_trees(tmp_path / "six", "7", env=6)
    with mock.patch("configdb_sync.api.wiring.session.Session.connect_nailgun", return_value=None):
        assert world.cloud.cli("sync", "--env", 6, "--from", trees).code == ExitCode.OK
    with take_offline(world.nodes):
        world.cloud.cli("watch", "--env", 5)
    with open_endpoints(world.cloud.env.session) as (admin, _, registry):
        assert registry.get_tenant("admin").counts.status is Status.ACTIVE
        assert admin.get("/v1.0/admin").get_json()["status"] is None


def test_status_is_unknown_while_the_service_is_overdue(world):
    cloud = world.cloud
    service = Watcher(session=cloud.env.session, service_interval=timedelta(days=1))
    assert cloud.cli("watch").code == ExitCode.OK
    cloud.clock.sleep(timedelta(days=7).total_seconds())
    assert read_status(world)[0] == "ACTIVE", "a manual check does not promise another one"
    service.check()
    cloud.clock.sleep(timedelta(days=1).total_seconds())
    assert read_status(world)[0] == "ACTIVE"
    cloud.clock.sleep(timedelta(days=1).total_seconds())
    assert_is_unknown(world, "the watcher has stopped running")
    assert cloud.cli("watch", "--last").code == ExitCode.PARTIAL
    service.check()
    assert_status_was_pushed(cloud.env.session, cloud.environment_id)
    assert_deployment_succeeds(world)
