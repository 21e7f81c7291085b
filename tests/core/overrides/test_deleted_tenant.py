"""With default settings, Fuel's deployments succeed after a tenant's deletion and after its purge."""

from collections.abc import Iterator
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest

from configdb_sync.api.wiring.override_access import open_editor
from tests.core.overrides.deployments import (
    COPIED,
    FIRST_PASSWORD,
    PASSWORD,
    Fuel,
    format_url,
    open_fuel,
    run_computing_plugin,
    run_copying_plugin,
    run_dumping_plugin,
)
from tests.support.cloud import Cloud
from tests.support.command_line import CommandLine, Result
from tests.support.waiting import wait_until
from tests.tenants.support import run_tenant_service

pytestmark = pytest.mark.slow

DAY = 86400
OUR_PASSWORD = "ours-Secret"


@pytest.fixture
def fuel(cli: CommandLine, tmp_path: Path) -> Iterator[Fuel]:
    """The tenant ``blue`` owns two deployed nodes, with rules for a password, a plain value and a new key."""
    with closing(Cloud(tmp_path / "nodes", cli, {})) as cloud, open_fuel(cloud, "controller", "compute") as fuel:
        fuel.plugins = {run_computing_plugin: "main", run_copying_plugin: "main"}
        deploy(fuel)
        run(fuel, "tenant create blue")
        run(fuel, "tenant move admin blue")
        rules = {PASSWORD: OUR_PASSWORD, "storage.size": "big", "api_token": "added-Secret"}
        cloud.env.overrides.set_many(rules, all_nodes=True, new_key=True)
        deploy(fuel)
        yield fuel


def run(fuel: Fuel, command: str) -> None:
    result = fuel.cloud.cli(*command.split())
    assert result.code == 0, result.out + result.err


def run_stage(fuel: Fuel, stage: str) -> Result:
    result = fuel.cloud.cli("sync", "--from", fuel.cloud.root, "--stage", stage)
    assert result.out.splitlines()[-1].startswith("ok:"), result.out
    return result


def deploy(fuel: Fuel, *node_ids: int) -> None:
    fuel.deploy(node_ids, force=True, run_stage=partial(run_stage, fuel))


def delete_and_wait(fuel: Fuel, tenant: str = "blue") -> None:
    run(fuel, f"tenant delete {tenant}")
    fuel.cloud.clock.advance(31 * DAY)


def purge(fuel: Fuel) -> Result:
    return fuel.cloud.cli("tenant", "purge", "--clock-is-right")


def assert_overridden(fuel: Fuel) -> None:
    assert [fuel.look_up_all(key) for key in (PASSWORD, "sql_connection", "storage.size", "api_token")] == [
        {OUR_PASSWORD},
        {format_url(OUR_PASSWORD)},
        {"big"},
        {"added-Secret"},
    ]


def assert_reverted(fuel: Fuel) -> None:
    assert [fuel.look_up_all(key) for key in (PASSWORD, "sql_connection", "storage.size", "api_token")] == [
        {FIRST_PASSWORD},
        {format_url(FIRST_PASSWORD)},
        {"small"},
        {None},
    ]
    assert [path for path in fuel.cloud.root.glob("*/etc/**/*.yaml") if OUR_PASSWORD in path.read_text()] == []


def test_overrides_are_deployed_until_the_purge(fuel: Fuel) -> None:
    delete_and_wait(fuel)
    fuel.add_node()
    deploy(fuel)
    assert_overridden(fuel)
    assert purge(fuel).code == 0
    deploy(fuel)
    assert_reverted(fuel)
    run(fuel, "plan --exit-code")


@pytest.mark.parametrize("is_reformatted", [False, True])
def test_sync_reverts_a_secret_that_fuel_does_not_rewrite(fuel: Fuel, is_reformatted: bool) -> None:
    delete_and_wait(fuel)
    assert purge(fuel).code == 0
    if is_reformatted:
        run_dumping_plugin(fuel, 2)
    run(fuel, "sync")
    for source in ("astute", "globals"):
        assert fuel.cloud.read(2, source)["nova"]["db_password"] == FIRST_PASSWORD
    assert fuel.cloud.read(2, COPIED)["storage"]["size"] == "small"
    deploy(fuel)
    assert_reverted(fuel)


def test_offline_node_is_reverted_when_it_returns(fuel: Fuel) -> None:
    directory, hidden = fuel.cloud.root / "node-2", fuel.cloud.root.with_name("hidden")
    directory.rename(hidden)
    fuel.nailgun.get_node("2")["online"] = False
    delete_and_wait(fuel)
    assert purge(fuel).code == 0
    deploy(fuel, 1)
    hidden.rename(directory)
    fuel.nailgun.get_node("2")["online"] = True
    run(fuel, "sync")
    assert fuel.look_up_all(PASSWORD) == {FIRST_PASSWORD}
    deploy(fuel)
    assert_reverted(fuel)


@pytest.mark.parametrize("source", ["astute", "globals", "override/node"])
def test_purge_of_one_data_source_keeps_the_shared_rules_revertible(fuel: Fuel, source: str) -> None:
    run(fuel, "tenant create green")
    run(fuel, f"tenant move blue green -r {source}")
    delete_and_wait(fuel, "green")
    assert purge(fuel).code == 0
    fuel.deploy(run_stage=partial(run_stage, fuel))
    assert (fuel.look_up_all(PASSWORD), fuel.look_up_all("storage.size")) == ({OUR_PASSWORD}, {"big"})
    assert fuel.look_up_all("api_token") == {None if source == "override/node" else "added-Secret"}
    for status in fuel.cloud.env.overrides.list():
        run(fuel, f"override unset {'.'.join(status.key)} --all")
    run(fuel, "sync")
    assert fuel.look_up_all(PASSWORD) == {FIRST_PASSWORD}
    deploy(fuel)
    assert_reverted(fuel)


@pytest.mark.parametrize("previous_stage", ["pre", "main"])
def test_purge_waits_for_the_end_of_a_deployment(fuel: Fuel, previous_stage: str) -> None:
    delete_and_wait(fuel)
    results = []
    fuel.plugins[lambda *_: results.append(purge(fuel))] = previous_stage
    deploy(fuel)
    assert all(result.code and "finished deploying" in result.err for result in results)
    assert_overridden(fuel)
    fuel.plugins.popitem()
    run(fuel, "tenant repair")
    deploy(fuel)
    assert_reverted(fuel)


def test_purge_does_not_wait_forever_for_a_failed_deployment(fuel: Fuel) -> None:
    run_stage(fuel, "pre")
    delete_and_wait(fuel)
    assert purge(fuel).code == 0
    run_stage(fuel, "main")
    deploy(fuel)
    assert_reverted(fuel)


def test_purge_deletes_nothing_during_a_sync(fuel: Fuel) -> None:
    delete_and_wait(fuel)
    with open_editor(fuel.cloud.env.session, fuel.cloud.environment_id):
        assert purge(fuel).code != 0
        assert fuel.cloud.read_effective(2)["storage"]["size"] == "big"
    run(fuel, "tenant repair")
    deploy(fuel)
    assert_reverted(fuel)


def test_password_that_fuel_has_taken_over_is_not_reverted(fuel: Fuel) -> None:
    fuel.save(PASSWORD, OUR_PASSWORD)
    delete_and_wait(fuel)
    assert purge(fuel).code == 0
    run(fuel, "sync")
    assert fuel.look_up_all(PASSWORD) == {OUR_PASSWORD}


def test_manual_edit_can_be_undone_after_the_purge(fuel: Fuel) -> None:
    fuel.cloud.edit(2, "astute", "mode: local", "mode: edited")
    run(fuel, "sync")
    delete_and_wait(fuel)
    assert purge(fuel).code == 0
    run(fuel, "sync")
    run(fuel, "node restore 2 --yes")
    assert fuel.look_up_all("example.mode") == {"local"}


def test_service_purges_without_losing_a_base_value(fuel: Fuel) -> None:
    run(fuel, "tenant delete blue --retention 0")
    with closing(fuel.cloud.env.session.open_registry()) as registry, run_tenant_service(fuel.cloud.command_line.state):
        wait_until(lambda: registry.find_tenant("blue") is None and not registry.count_outbox_entries())
    run(fuel, "sync")
    assert fuel.look_up_all(PASSWORD) == {FIRST_PASSWORD}
    deploy(fuel)
    assert_reverted(fuel)


def test_status_still_shows_a_deleted_tenants_environment(fuel: Fuel) -> None:
    run(fuel, "tenant delete blue")
    fuel.cloud.env.overrides.set("storage.size", "small", all_nodes=True)
    result = fuel.cloud.cli("status", "--exit-code")
    assert (result.code, "BUILD" in result.out) == (10, True), result.out + result.err
