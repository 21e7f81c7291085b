"""Running tasks through Nailgun and following them."""

import json
from collections.abc import Iterator
from typing import Any

import pytest
from werkzeug.wrappers import Response

from configdb_sync.errors import (
    AccessError,
    EnvironmentBusyError,
    NailgunResponseError,
    RunOutcomeUnknownError,
    RunRefusedError,
)
from configdb_sync.fuel.nailgun import model, transactions
from configdb_sync.fuel.nailgun.client import NailgunClient
from configdb_sync.fuel.nailgun.connect import connect
from configdb_sync.fuel.nailgun.model import UndeployedChange
from configdb_sync.fuel.nailgun.transactions import Transaction
from configdb_sync.fuel.nailgun.undeployed_changes import UndeployedChangeFinder
from tests.fuel.nailgun.conftest import ClientFactory
from tests.support.fixtures import require_data
from tests.support.keystone import EXISTING_TOKEN
from tests.support.nailgun import Nailgun, create_nailgun, load_nailgun, serve_nailgun
from tests.support.transactions import MASTER, STAGE_TASKS

ENV = 5
TASK = "top-role-compute"
ALL_RELEASES = pytest.mark.parametrize("release", ["9.0.1", "9.2", "newton"])


@pytest.fixture
def release() -> str:
    return "9.2"


@pytest.fixture
def server(release: str) -> Iterator[Nailgun]:
    nailgun = create_nailgun(release, ENV, {1: ["controller"], 2: ["compute"], 3: ["compute"]})
    nailgun.engine.add_task("logging", ["/.*/"])
    nailgun.engine.add_task(TASK, ["compute"])
    with serve_nailgun(nailgun):
        yield nailgun


@pytest.fixture
def client(server: Nailgun, create_client: ClientFactory) -> NailgunClient:
    return create_client(server.url)


def follow(client: NailgunClient, transaction: Transaction) -> Transaction:
    """Return the transaction after it has ended, which the fake's first poll causes."""
    client.get_transaction(transaction.id)
    ended = client.get_transaction(transaction.id)
    assert ended is not None
    assert not ended.is_running
    return ended


def get_statuses(client: NailgunClient, transaction: Transaction, *tasks: str) -> dict[tuple[str, str], str]:
    runs = client.get_task_runs(transaction, ["1", "2", "3", MASTER], tasks)
    return {(run.node, run.task): run.status for run in runs}


@pytest.mark.parametrize("number", ["9.0", "9.2", "12.0"])
@pytest.mark.parametrize("release", ["9.0.1", "9.2"])
def test_noop_depends_on_the_api_and_not_on_the_release_number(
    server: Nailgun, client: NailgunClient, release: str, number: str
) -> None:
    server.version["release"] = number
    if release == "9.0.1":
        with pytest.raises(RunRefusedError, match="noop"):
            client.run_tasks(ENV, ["2"], None, noop=True)
        assert server.engine.starts == []
    else:
        assert follow(client, client.run_tasks(ENV, ["2"], None, noop=True)).is_dry_run


@ALL_RELEASES
def test_only_the_named_tasks_run_on_the_named_nodes(server: Nailgun, client: NailgunClient) -> None:
    transaction = follow(client, client.run_tasks(ENV, ["2"], [TASK]))
    assert server.engine.executed == [("2", TASK)]
    assert get_statuses(client, transaction, TASK, "logging") == {("2", TASK): "ready", ("2", "logging"): "skipped"}


@ALL_RELEASES
def test_whole_graph_is_forced_on_the_named_nodes(server: Nailgun, client: NailgunClient, release: str) -> None:
    follow(client, client.run_tasks(ENV, ["2", "1"], None))
    tasks_by_node = {uid: [task for node, task in server.engine.executed if node == uid] for uid in (*"123", MASTER)}
    assert tasks_by_node == {
        "1": ["upload_configuration", "globals", "logging"],
        "2": ["upload_configuration", "globals", "logging", TASK],
        "3": [],
        MASTER: ["upload_configuration", *STAGE_TASKS.values()],
    }
    # Fuel 9.0 forces only the tasks that are named.
    named_tasks = sorted(task["id"] for task in server.engine.tasks) if release == "9.0.1" else None
    assert server.engine.starts == [("nodes=1,2&force=1", named_tasks)]


def test_whole_graph_can_run_in_noop_mode(server: Nailgun, client: NailgunClient) -> None:
    transaction = follow(client, client.run_tasks(ENV, ["2"], None, noop=True))
    assert (transaction.is_dry_run, server.engine.executed) == (True, [])
    assert get_statuses(client, transaction, TASK) == {("2", TASK): "ready"}


@ALL_RELEASES
def test_history_is_found_after_later_transactions(server: Nailgun, client: NailgunClient) -> None:
    server.engine.deploy_changes()
    first = follow(client, client.run_tasks(ENV, ["2"], [TASK]))
    server.engine.add_transaction("verify_networks")
    second = follow(client, client.run_tasks(ENV, ["3"], [TASK]))
    server.engine.deploy_changes(force=True)

    assert get_statuses(client, first, TASK) == {("2", TASK): "ready"}
    assert get_statuses(client, second, TASK) == {("3", TASK): "ready"}
    deployments = [transaction for transaction in client.list_transactions(ENV) if transaction.has_history]
    statuses = [get_statuses(client, deployment, TASK).get(("2", TASK)) for deployment in deployments]
    assert statuses == ["skipped", "ready", None, "ready"]


@pytest.mark.parametrize(
    ("nodes", "tasks"),
    [(["2"], []), *((nodes, tasks) for nodes in ([], [""], [MASTER], ["2&nodes="]) for tasks in ([TASK], None))],
)
def test_selection_that_could_mean_all_nodes_is_never_sent(
    server: Nailgun, client: NailgunClient, nodes: list[str], tasks: list[str] | None
) -> None:
    with pytest.raises(ValueError, match="at least one"):
        client.run_tasks(ENV, nodes, tasks)
    assert server.engine.starts == []


@pytest.mark.parametrize("release", ["9.0.1"])
@pytest.mark.parametrize("tasks", [[TASK], None])
def test_noop_is_never_sent_to_a_release_that_would_run_the_tasks(
    server: Nailgun, client: NailgunClient, tasks: list[str] | None
) -> None:
    with pytest.raises(RunRefusedError):
        client.run_tasks(ENV, ["2"], tasks, noop=True)
    assert server.engine.starts == []


@ALL_RELEASES
def test_running_transaction_makes_the_environment_busy(server: Nailgun, client: NailgunClient) -> None:
    with server.engine.hold():
        transaction = client.run_tasks(ENV, ["2"], [TASK])
        assert client.list_running_transactions(ENV)[0].id == transaction.id
        assert client.get_task_runs(transaction, ["2"]) == ()
        with pytest.raises(EnvironmentBusyError):
            client.run_tasks(ENV, ["3"], [TASK])
    follow(client, transaction)
    assert client.list_running_transactions(ENV) == ()


@ALL_RELEASES
def test_transaction_that_was_deleted_while_running_has_failed(server: Nailgun, client: NailgunClient) -> None:
    server.engine.hold_at = TASK
    transaction = client.run_tasks(ENV, ["2"], [TASK])
    server.engine.delete_transaction(transaction.id)
    assert follow(client, transaction).status == "error"
    assert {listed.status for listed in client.list_transactions(ENV)} == {"error"}
    assert client.list_running_transactions(ENV) == ()
    server.engine.transactions.clear()
    assert client.get_transaction(transaction.id) is None


def test_transaction_that_ends_and_is_superseded_during_a_poll_has_not_failed(
    server: Nailgun, client: NailgunClient
) -> None:
    transaction = client.run_tasks(ENV, ["2"], [TASK])
    server.handlers[f"/tasks/{transaction.id}"] = lambda _: Response(status=404)
    polled = client.get_transaction(transaction.id)
    assert polled is not None
    assert polled.status == "ready"


@pytest.mark.parametrize("tasks", [[TASK], None])
def test_start_is_not_repeated_if_the_response_is_lost(
    server: Nailgun, client: NailgunClient, tasks: list[str] | None
) -> None:
    server.engine.lost_responses = 1
    with pytest.raises(RunOutcomeUnknownError):
        client.run_tasks(ENV, ["2"], tasks)
    assert len(server.engine.starts) == 1
    assert client.list_running_transactions(ENV)


@pytest.mark.parametrize(
    ("response", "error_class"),
    [
        (Response("{}", 202, content_type="application/json"), RunOutcomeUnknownError),
        (Response('{"id": 1', 202, {"Content-Length": "99"}), RunOutcomeUnknownError),
        (Response("", 503, {"Retry-After": "0"}), RunOutcomeUnknownError),
        (Response("<html>too large</html>", 414), RunRefusedError),
        (Response("", 429), RunRefusedError),
    ],
)
def test_only_a_client_error_proves_that_nothing_started(
    server: Nailgun, client: NailgunClient, response: Response, error_class: type[Exception]
) -> None:
    server.handlers[f"/clusters/{ENV}/deploy_tasks/"] = lambda _: response
    with pytest.raises(error_class):
        client.run_tasks(ENV, ["2"], [TASK])
    assert sum("deploy_tasks" in path for path, _ in server.requests) == 1


@ALL_RELEASES
def test_transaction_may_have_failed_before_the_response(server: Nailgun, client: NailgunClient) -> None:
    server.engine.serialization_error = "Invalid\n\x1b[2Jexpression"
    transaction = client.run_tasks(ENV, ["2"], [TASK])
    assert (transaction.status, transaction.message) == ("error", "Invalid \\u001b[2Jexpression")
    assert "expression" not in repr(transaction)


@pytest.mark.parametrize("release", ["newton"])
def test_running_tasks_requires_the_admin_role(server: Nailgun, client: NailgunClient) -> None:
    server.keystone.issued[EXISTING_TOKEN] = ["_member_"]
    with pytest.raises(AccessError):
        client.run_tasks(ENV, ["2"], [TASK])


def test_expired_token_is_renewed_for_the_start_and_while_polling(server: Nailgun) -> None:
    expired_tokens: set[str] = set()
    server.validate_token = lambda token: token in server.keystone.issued.keys() - expired_tokens
    with connect(server.url, environ=server.login) as client:
        client.get_version()
        expired_tokens.update(server.keystone.issued)
        transaction = client.run_tasks(ENV, ["2"], [TASK])
        expired_tokens.update(server.keystone.issued)
        assert follow(client, transaction).status == "ready"
    assert (len(server.keystone.logins), len(server.engine.starts)) == (3, 1)


@pytest.mark.slow
def test_history_of_a_thousand_nodes_is_fetched_in_small_requests(create_client: ClientFactory) -> None:
    node_ids = [str(node_id) for node_id in range(10000, 11000)]
    server = create_nailgun("9.2", ENV, {int(node_id): ["compute"] for node_id in node_ids})
    server.engine.tasks.clear()
    server.engine.add_task(TASK, ["compute"])
    with serve_nailgun(server):
        client = create_client(server.url)
        transaction = follow(client, client.run_tasks(ENV, node_ids, [TASK]))
        many_tasks = [TASK, *(f"task-of-a-plugin-{number}" for number in range(500))]
        runs = client.get_task_runs(transaction, node_ids, many_tasks)
    assert sorted(run.node for run in runs) == node_ids
    assert sum("deployment_history" in path for path, _ in server.requests) == 20


@pytest.fixture
def finder(client: NailgunClient) -> UndeployedChangeFinder:
    return UndeployedChangeFinder(client)


@ALL_RELEASES
def test_changes_saved_in_fuel_are_listed_until_they_are_deployed(
    server: Nailgun, finder: UndeployedChangeFinder
) -> None:
    server.networks["networks"] = [{"id": 1, "cidr": "10.0.0.0/24"}, {"id": 2}]
    server.engine.deploy_changes()
    server.networks["networks"].reverse()
    assert finder.list_changes(ENV) == ()

    server.engine.save_setting(TASK)
    server.get_node("2").update(pending_addition=True, pending_roles=["cinder"])
    server.get_node("3")["pending_deletion"] = True
    server.networks["networking_parameters"]["dns_nameservers"] = ["10.0.0.1"]
    assert [(change.name, change.node) for change in finder.list_changes(ENV)] == [
        ("attributes", None),
        ("addition", "2"),
        ("roles", "2"),
        ("deletion", "3"),
        ("networks", None),
    ]


@pytest.mark.parametrize("release", ["newton", "ocata"])
def test_settings_are_compared_where_fuel_never_empties_its_list(
    server: Nailgun, client: NailgunClient, finder: UndeployedChangeFinder
) -> None:
    server.engine.save_setting(TASK)
    server.engine.deploy_changes()
    assert server.cluster["changes"]
    plugin = {"enabled": False, "chosen_id": 7, "versions": [{"metadata": {"plugin_id": 7}, "url": {"value": "a"}}]}
    server.attributes["editable"]["newly-installed"] = {"metadata": plugin}
    assert finder.list_changes(ENV) == ()
    plugin["enabled"] = True
    follow(client, client.run_tasks(ENV, ["2"], None))
    assert finder.list_changes(ENV) == (UndeployedChange("attributes"),)


def deploy_common_data(server: Nailgun) -> dict[str, Any]:
    """Give all nodes the same ``network_metadata``, deploy it, and return it for editing."""
    metadata = {"nodes": {"node-2": {"user_node_name": "old"}}}
    server.deployment += [
        {"uid": str(node["id"]), "network_metadata": metadata, "nodes": [], "nova": {"node": node["id"]}}
        for node in server.nodes
    ]
    server.engine.deploy_changes()
    return metadata


def count_data_requests(server: Nailgun) -> int:
    return sum("deployment_info" in path or "/orchestrator/" in path for path, _ in server.requests)


@pytest.mark.slow
@pytest.mark.parametrize("release", ["9.2", "newton"])
def test_edited_common_data_is_listed_until_every_node_has_received_it(
    server: Nailgun, client: NailgunClient, finder: UndeployedChangeFinder
) -> None:
    metadata = deploy_common_data(server)
    assert finder.list_changes(ENV) == ()
    metadata["nodes"]["node-2"]["user_node_name"] = "new"
    renamed = (UndeployedChange("deployment data (network_metadata)"),)
    assert finder.list_changes(ENV) == renamed

    follow(client, client.run_tasks(ENV, ["1", "2"], None))
    follow(client, client.run_tasks(ENV, ["3"], [TASK]))
    follow(client, client.run_tasks(ENV, ["3"], None, noop=True))
    assert finder.list_changes(ENV) == renamed
    follow(client, client.run_tasks(ENV, ["3"], ["upload_configuration"]))
    assert finder.list_changes(ENV) == ()


def test_common_data_is_compared_on_a_master_that_reports_9_0(server: Nailgun, finder: UndeployedChangeFinder) -> None:
    server.version["release"] = "9.0"
    deploy_common_data(server)["nodes"].clear()
    assert finder.list_changes(ENV) == (UndeployedChange("deployment data (network_metadata)"),)


@pytest.mark.parametrize(
    ("number", "name", "release_id", "is_listed"),
    [
        ("10.0", "experimental-deploy-changes", 2, True),
        ("11.0", "deploy-changes", 3, True),
        ("9.2", "deploy-changes", 2, False),
    ],
)
def test_list_of_changes_is_trusted_unless_a_sequence_deploys_the_environment(
    server: Nailgun, finder: UndeployedChangeFinder, number: str, name: str, release_id: int, is_listed: bool
) -> None:
    server.version["release"] = number
    body = json.dumps([{"name": name, "release_id": release_id}])
    server.handlers["/sequences"] = lambda _: Response(body, content_type="application/json")
    server.cluster["changes"] = [{"name": "disks", "node_id": 2}]
    assert finder.list_changes(ENV) == ((UndeployedChange("disks", 2),) if is_listed else ())


@pytest.mark.parametrize("condition", [{"online": False}, {"status": "error"}])
def test_node_that_is_offline_or_has_failed_is_not_compared(
    server: Nailgun, client: NailgunClient, finder: UndeployedChangeFinder, condition: dict[str, Any]
) -> None:
    deploy_common_data(server)["nodes"].clear()
    follow(client, client.run_tasks(ENV, ["1", "2"], None))
    server.get_node("3").update(condition)
    assert finder.list_changes(ENV) == ()


def test_data_of_single_nodes_and_statuses_are_not_compared(server: Nailgun, finder: UndeployedChangeFinder) -> None:
    deploy_common_data(server)
    for node_id in "123":
        server.get_deployment_data(node_id).update(nova={"cpu_pinning": [node_id]}, status="error")
    assert finder.list_changes(ENV) == ()


@pytest.mark.parametrize("release", ["9.0.1"])
def test_deployment_data_is_not_fetched_from_fuel_9_0(server: Nailgun, finder: UndeployedChangeFinder) -> None:
    """It has no common data, and its response for a large cloud would exceed the limit."""
    deploy_common_data(server)["nodes"].clear()
    assert finder.list_changes(ENV) == ()
    assert count_data_requests(server) == 0


def test_comparison_of_many_nodes_needs_few_requests(create_client: ClientFactory) -> None:
    server = create_nailgun("9.2", ENV, {node_id: ["compute"] for node_id in range(1, 201)})
    deploy_common_data(server)["nodes"].clear()
    with serve_nailgun(server):
        client = create_client(server.url)
        finder = UndeployedChangeFinder(client)
        for _ in range(2):
            assert finder.list_changes(ENV) == (UndeployedChange("deployment data (network_metadata)"),)
    paths = [path for path, _ in server.requests]
    assert sum("deployment_info" in path for path in paths) == 1
    assert [path.rpartition("nodes=")[2] for path in paths if "/defaults" in path] == ["1", "1"]


def test_unusable_data_of_a_transaction_is_an_error(server: Nailgun, finder: UndeployedChangeFinder) -> None:
    deploy_common_data(server)
    server.deployment_info = {transaction_id: {"common": "CANARY"} for transaction_id in server.deployment_info}
    with pytest.raises(NailgunResponseError) as raised:
        finder.list_changes(ENV)
    assert "CANARY" not in str(raised.value)
    server.engine.save_setting(TASK)
    assert finder.list_changes(ENV) == (UndeployedChange("attributes"),)


@pytest.mark.needs("real-data")
@pytest.mark.parametrize(("release", "version"), [("9.0.1", "mitaka-9.0"), ("newton", "newton-10.0")])
def test_recorded_release_and_tasks_are_parsed(create_client: ClientFactory, release: str, version: str) -> None:
    server = load_nailgun(release)
    server.engine.tasks = json.loads(
        (require_data() / f"nailgun/{release}/api_clusters__deployment_tasks.json").read_text()
    )
    with serve_nailgun(server):
        client = create_client(server.url)
        assert client.get_release_version(server.env) == version
        tasks = {task.id: task for task in client.get_deployment_tasks(server.env)}
    assert tasks[STAGE_TASKS["main"]].roles == (MASTER,)
    assert "compute" in (tasks["globals"].tags or tasks["globals"].groups or ())
    assert tasks["globals"].parameters["puppet_manifest"].endswith("/globals.pp")


@pytest.mark.parametrize("task", ["no\xa0break", "\x1b[2J", "one,two", " padded", "設定" * 120], ids=range(5))
def test_task_with_any_id_is_run_and_found(server: Nailgun, client: NailgunClient, task: str) -> None:
    server.engine.add_task(task, ["compute"])
    assert task in {definition.id for definition in client.get_deployment_tasks(ENV)}
    transaction = follow(client, client.run_tasks(ENV, ["2"], [task]))
    assert get_statuses(client, transaction, task) == {("2", task): "ready"}


@pytest.mark.parametrize(("tags", "names"), [("a", ("a",)), (["a", 3, None], ("a",)), ({"yaql_exp": "$"}, None)])
def test_tags_that_nailgun_does_not_validate_are_no_error(tags: Any, names: tuple[str, ...] | None) -> None:
    (task,) = transactions.parse_deployment_tasks([{"id": "a", "type": "puppet", "tags": tags}])
    assert (task.tags, model.parse_role_tags([{"name": "b", "meta": {"tags": tags}}]).get("b")) == (names, names)


def test_version_of_a_custom_release_is_accepted() -> None:
    assert model.parse_release_version({"version": "mitaka-9.0 (ours)"}) == "mitaka-9.0 (ours)"


@pytest.mark.parametrize("version", ["../../etc", "..", "a/b", "", "9.0\n"])
def test_release_version_cannot_leave_its_directory(version: str) -> None:
    with pytest.raises(ValueError, match="version"):
        model.parse_release_version({"version": version})


@pytest.mark.parametrize(
    "change", [{"status": "ready\x1b"}, {"status": ["CANARY"]}, {"node_id": ["CANARY"]}, {"task_name": ["CANARY"]}]
)
def test_invalid_history_is_an_error_that_quotes_nothing(
    server: Nailgun, client: NailgunClient, change: dict[str, Any]
) -> None:
    body = json.dumps([{"task_name": TASK, "node_id": "2", "status": "ready"} | change])
    server.handlers["/transactions/1/deployment_history"] = lambda _: Response(body, content_type="application/json")
    with pytest.raises(NailgunResponseError) as raised:
        client.get_task_runs(Transaction(1, ENV, "deployment", "ready"), ["2"])
    assert "CANARY" not in str(raised.value)


@pytest.mark.parametrize("summary", [{}, None, "text", {"resources": {"failed": "many"}}])
def test_summary_that_is_no_puppet_report_does_not_hide_its_row(summary: object) -> None:
    (run,) = transactions.parse_task_runs([{"task_name": TASK, "node_id": "2", "status": "ready", "summary": summary}])
    assert run.summary is None


# The fake's traps that no recording shows. Other tests rely on them.


@ALL_RELEASES
def test_fake_leaves_out_offline_nodes_and_disabled_tasks(server: Nailgun, client: NailgunClient, release: str) -> None:
    server.get_node("3")["online"] = False
    server.engine.disabled.add("logging")
    transaction = follow(client, client.run_tasks(ENV, ["1", "2", "3"], [TASK, "logging"]))
    offline_statuses = {("3", "logging"): "skipped", ("3", TASK): "error"} if release == "9.0.1" else {}
    assert get_statuses(client, transaction, TASK, "logging") == {
        ("1", "logging"): "skipped",
        ("2", "logging"): "skipped",
        ("2", TASK): "ready",
        **offline_statuses,
    }


@ALL_RELEASES
def test_fake_stops_nodes_if_a_master_task_fails(server: Nailgun, client: NailgunClient, release: str) -> None:
    server.engine.failing.add((MASTER, STAGE_TASKS["main"]))
    transaction = follow(client, client.run_tasks(ENV, ["2"], [STAGE_TASKS["main"], TASK]))
    assert transaction.status == ("ready" if release == "9.0.1" else "error")
    assert (server.get_node("2")["status"], get_statuses(client, transaction, TASK)) == (
        "stopped",
        {("2", TASK): "pending"},
    )
    follow(client, client.run_tasks(ENV, ["2"], ["logging"]))
    assert server.get_node("2")["status"] == "ready"


@ALL_RELEASES
def test_fake_lets_a_forced_task_swallow_a_saved_setting(
    server: Nailgun, client: NailgunClient, finder: UndeployedChangeFinder, release: str
) -> None:
    server.engine.deploy_changes()
    server.engine.save_setting(TASK)
    follow(client, client.run_tasks(ENV, ["2"], [TASK]))
    assert bool(finder.list_changes(ENV)) == (release != "9.0.1")
    server.engine.executed.clear()
    server.engine.deploy_changes()
    assert ("2", TASK) not in server.engine.executed
