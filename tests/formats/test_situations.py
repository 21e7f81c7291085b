"""Failed and unfinished rollouts, and awkward overrides, as each release really stored them, survive the upgrade."""

import json
import re
import shlex
import shutil
from contextlib import closing
from functools import partial

import pytest
import yaml

from configdb_sync.api import ExitCode
from configdb_sync.api.wiring.server_hooks import SessionHooks
from configdb_sync.api.wiring.tracking import open_tracker
from configdb_sync.configdb.server.app import create_app
from configdb_sync.core.deploy.journal import RolloutJournal
from tests.core.deploy.conftest import NEW_OPTION, open_fuel_cloud
from tests.formats.frozen import SITUATIONS_DIRECTORY, attach_nodes, hash_files, thaw
from tests.support.configdb_server import Api

pytestmark = pytest.mark.slow

SITUATIONS = sorted(str(path.relative_to(SITUATIONS_DIRECTORY)) for path in SITUATIONS_DIRECTORY.glob("*/*"))
PORTS_WHILE_HELD = {
    "0.1.3/failed-rollout": [999, 4, 4],
    "0.1.3/failed-rule-in-raw-block": [999, 4, 4],
    "0.1.3/unfinished-rollout": [999, 999, 4],
    "0.1.4/failed-raw-block": [999, 4, 4],
    "0.1.4/failed-removal": [1, 4, 4],
    "0.1.4/failed-rollout": [999, 4, 4],
    "0.1.4/failed-rule-in-raw-block": [999, 4, 4],
    "0.1.4/unfinished-rollout": [999, 999, 4],
    "0.1.5/failed-rollout": [999, 4, 4],
    "0.1.5/half-converted-hold": [999, 4, 4],
    "0.1.5/raw-held": [999, 4, 4],
    "0.1.5/unfinished-rollout": [999, 999, 4],
    "0.1.6/failed-rollout": [999, 4, 4],
    "0.1.6/unfinished-rollout": [999, 999, 4],
}


@pytest.fixture
def kind():
    return "state"


@pytest.fixture
def fuel(situation, kind, cli, tmp_path):
    """The cloud of a situation, directly after the upgrade."""
    with open_fuel_cloud(tmp_path, cli, "9.2", ["controller", "compute", "compute"]) as fuel:
        fuel.cloud.close()
        shutil.rmtree(cli.state)
        thaw(SITUATIONS_DIRECTORY / situation / kind, cli.state)
        attach_nodes(SITUATIONS_DIRECTORY / situation, cli.state, fuel.cloud.root)
        if kind == "encrypted":
            fuel.cloud.settings["key_file"] = str((cli.state / "test.key").rename(tmp_path / "test.key"))
        fuel.cloud.clock.advance(3600)
        fuel.engine._last_id = 100  # Nailgun never reuses the IDs of the transactions that the state refers to.
        yield fuel


def read_rules_document(fuel):
    return fuel.cloud.read_overrides(None, "bookkeeping")


def sync_ports(fuel):
    assert not fuel.cloud.sync().failures
    return [fuel.cloud.read(node["id"])["nova"]["port"] for node in fuel.nailgun.nodes]


def add_compute(fuel):
    fuel.add_new_node("compute")
    fuel.engine.deploy_changes()


@pytest.mark.parametrize("situation", ["0.1.5/open-problems"])
def test_failed_raw_override_that_could_not_be_held_is_held_after_the_upgrade(fuel):
    fuel.cloud.sync()
    assert ["new_key" in fuel.cloud.read(node_id, "globals") for node_id in (1, 2, 3)] == [False] * 3
    fuel.deploy(retry=True)
    assert [fuel.cloud.read(node_id, "globals")["new_key"] for node_id in (1, 2, 3)] == [1] * 3


@pytest.mark.parametrize("situation", [name for name in SITUATIONS if name != "0.1.5/open-problems"])
def test_commands_read_the_state_and_the_first_sync_does_what_the_release_would_have_done(fuel, situation):
    expected = json.loads((SITUATIONS_DIRECTORY / situation / "next-sync.json").read_text())
    root, stored_rules = fuel.cloud.root, read_rules_document(fuel)
    before = hash_files(root)
    assert fuel.env.plan().writes == len(expected)
    for command in ("override list", "history list", "lookup nova.port --node 3 --explain"):
        result = fuel.cloud.cli(*command.split())
        assert result.code == ExitCode.OK, result.err
    assert read_rules_document(fuel) == stored_rules

    fuel.cloud.sync()
    changed_paths = {path for path, _ in before.items() ^ hash_files(root).items()}
    assert {path: yaml.safe_load((root / path).read_text()) for path in changed_paths} == expected
    assert fuel.env.plan().writes == 0


@pytest.mark.parametrize(
    ("situation", "nova"),
    [
        ("0.1.5/raw-partial-block", {"db_password": "newest", "port": 4}),
        ("0.1.5/raw-stale-copy", {"db_password": "newest", "port": 4}),
        ("0.1.5/rule-drops-keys", {"db_password": "newest", "port": 1}),
    ],
)
def test_upgrade_and_doctor_name_the_command_that_lets_fuels_value_through(fuel, situation, nova, caplog):
    cli, pattern = fuel.cloud.cli, r"run `configdb-sync ((?:config rm-override|override unset)[^`]*)`"
    commands = re.findall(pattern, " ".join(cli("doctor").out.split()))
    cli("sync")
    assert commands == re.findall(pattern, caplog.text) != []
    for command in commands:
        assert cli(*shlex.split(command)).code == ExitCode.OK
    fuel.cloud.rewrite(2, nova={"db_password": "newest", "port": 1})
    fuel.cloud.sync()
    assert fuel.cloud.read(2)["nova"] == nova
    assert not re.findall(pattern, " ".join(cli("doctor").out.split()))


@pytest.mark.parametrize("situation", ["0.1.5/raw-above-nodes", "0.1.5/raw-partial-block", "0.1.5/rule-drops-keys"])
def test_deployed_override_needs_no_deployment_after_the_upgrade(fuel, situation):
    fuel.cloud.sync()
    assert fuel.env.deploy().deployed_ids == ()


@pytest.mark.parametrize("situation", PORTS_WHILE_HELD)
@pytest.mark.sample("0.1.3/unfinished-*", "0.1.4/failed-raw-block", "0.1.4/failed-removal", "0.1.5/half-*")
def test_held_change_reaches_no_other_node_until_a_rollout_deploys_it(fuel, situation):
    ports = PORTS_WHILE_HELD[situation]
    assert sync_ports(fuel) == ports
    add_compute(fuel)
    assert sync_ports(fuel) == [*ports, 4]
    if read_rules_document(fuel)["failures"]:
        assert fuel.env.deploy().exit_code == ExitCode.PARTIAL
        assert sync_ports(fuel) == [*ports, 4]
    fuel.deploy(retry=True)
    assert sync_ports(fuel) == [ports[0]] * 4
    assert read_rules_document(fuel)["holds"] == []


@pytest.mark.parametrize("situation", ["0.1.2/failed-option", "0.1.4/failed-option"])
@pytest.mark.sample("0.1.2/*")
def test_rolled_back_option_stays_held_until_a_retry(fuel):
    def sync_values():
        fuel.cloud.sync()
        return [fuel.read_configuration(node["id"])["nova_config"][NEW_OPTION]["value"] for node in computes()]

    def computes():
        return fuel.nailgun.nodes[1:]

    assert fuel.env.deploy().exit_code == ExitCode.PARTIAL
    add_compute(fuel)
    assert sync_values() == [999, 600, 600]
    fuel.deploy(retry=True)
    assert sync_values() == [999, 999, 999]


@pytest.mark.parametrize("situation", ["0.1.4/failed-rule-in-raw-block", "0.1.5/half-converted-hold"])
@pytest.mark.parametrize(
    "command",
    ["override set nova.port=5 --node 3", "override unset nova.port --all", "config rm-override --key nova"],
    ids=["correction", "removal", "raw-removal"],
)
@pytest.mark.sample("*correction*0.1.4*", "raw-removal*0.1.5*")
def test_change_before_the_first_sync_does_not_reach_a_held_node(fuel, command):
    result = fuel.cloud.cli(*command.split())
    assert result.code in {ExitCode.OK, ExitCode.PARTIAL}, result.err
    assert sync_ports(fuel)[1:] == [4, 4]


@pytest.mark.parametrize("situation", ["0.1.4/failed-rule-in-raw-block"])
def test_write_of_another_tool_before_the_first_sync_does_not_reach_a_held_node(fuel):
    session = fuel.env.session
    with closing(create_app(session.configdb_database_url)) as application:
        api = Api(application.with_hooks(partial(SessionHooks, session)))
        api.request_ok("PUT", f"/environments/{fuel.env.id}/resources/astute/overrides", {"nova": {"port": 5}})
    assert sync_ports(fuel)[1:] == [4, 4]


@pytest.mark.parametrize("situation", ["0.1.2/retried-option"])
def test_undo_skips_the_entries_of_a_retry(fuel):
    assert "the retry on node 3 begins" in fuel.cloud.cli("history", "list", "--format", "json").out
    assert fuel.cloud.cli("history", "undo", "last").code == ExitCode.OK
    assert [rule["value"] for rule in read_rules_document(fuel)["rules"]] == [600]


@pytest.mark.parametrize("situation", ["0.1.4/interrupted-rendering"])
def test_block_of_an_interrupted_rendering_is_not_taken_for_a_raw_override(fuel):
    fuel.env.overrides.unset("nova.port", all_nodes=True)
    assert sync_ports(fuel) == [1, 1, 1]


@pytest.mark.parametrize("kind", ["state", "encrypted"])
@pytest.mark.parametrize("situation", ["0.1.0/quick-rollout", "0.1.1/quick-rollout"])
@pytest.mark.sample("0.1.0/*-state", "0.1.1/*-encrypted")
def test_rollout_of_only_some_tasks_is_repeated_with_all(fuel):
    with open_tracker(fuel.env.session, fuel.env.id) as tracker:
        assert [entry.state for entry in tracker.load_lazily()["2"].keys] == ["not deployed"]
        open_batch = RolloutJournal(tracker.database, fuel.env.id).load().open_batch
    # Without its ID, the transaction marks no key as deployed.
    assert (open_batch.batch.node_ids, open_batch.id) == (["3"], None)
    assert fuel.deploy().deployed_ids == ("2", "3")
    assert fuel.list_remaining() == []


@pytest.mark.parametrize("situation", ["0.1.5/raw-partial-block", "0.1.5/raw-above-nodes", "0.1.5/rule-drops-keys"])
def test_converted_mapping_is_not_reported_as_reverted(fuel):
    for _ in range(2):
        assert "reverted" not in fuel.cloud.cli("override", "list").out
        assert "removed or expired" not in fuel.cloud.cli("deploy", "--dry-run").out
        fuel.cloud.sync()
