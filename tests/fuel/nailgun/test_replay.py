"""Transactions recorded from real Nailgun servers, replayed against both the client and the fake Nailgun."""

import json
from collections.abc import Iterator
from typing import Any

import pytest
import requests
from werkzeug.wrappers import Response

from configdb_sync.errors import EnvironmentBusyError, RunOutcomeUnknownError, RunRefusedError
from configdb_sync.fuel.nailgun.transactions import TaskRun, Transaction
from tests.fuel.nailgun.conftest import ClientFactory
from tests.support.fixtures import require_data
from tests.support.keystone import EXISTING_TOKEN
from tests.support.nailgun import Nailgun, create_nailgun, serve_nailgun

pytestmark = pytest.mark.needs("real-data")

RECORDED_RELEASES = ("9.0.1", "9.2", "newton")
TASK = "top-role-compute"
REPLY = "answer"  # the field of the recordings
VARYING_FIELDS = {"id", "uuid", "parent_id", "time_start", "time_end", "summary"}

JSONObject = dict[str, Any]


def load_recording(release: str, name: str) -> JSONObject:
    return dict(json.loads((require_data() / f"recorded/transactions/{release}-{name}.json").read_text()))


@pytest.fixture(params=RECORDED_RELEASES)
def release(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def server(release: str) -> Iterator[Nailgun]:
    """A fake Nailgun with the environment of the recordings."""
    nailgun = create_nailgun(release, 1, {1: ["controller"], 2: ["compute"]})
    nailgun.engine.add_task(TASK, ["compute"])
    with serve_nailgun(nailgun):
        yield nailgun


def serve_reply(server: Nailgun, path: str, reply: Any, status: int = 200) -> None:
    """Make the server give a recorded reply instead of its own."""
    content_type, body = ("text/plain", reply) if isinstance(reply, str) else ("application/json", json.dumps(reply))
    server.handlers[path.removeprefix("/api").partition("?")[0]] = lambda _: Response(
        body, status, content_type=content_type
    )


def serve_exchange(server: Nailgun, exchange: JSONObject) -> None:
    serve_reply(server, exchange["request"].split()[1], exchange[REPLY], exchange["status"])


def send(server: Nailgun, request: str, body: Any = None) -> tuple[int, Any]:
    method, path = request.split()
    response = requests.request(
        method, server.url + path, json=body, headers={"X-Auth-Token": EXISTING_TOKEN}, timeout=60
    )
    return response.status_code, response.json() if response.text.startswith(("{", "[")) else response.text


def normalize(reply: JSONObject) -> JSONObject:
    """Return a transaction or a row with only the types of the values that differ from run to run."""
    normalized = {key: type(value) if key in VARYING_FIELDS else value for key, value in reply.items()}
    # The recordings lack the tasks' definitions, and the fake's message lacks the plugins' descriptions.
    if isinstance(reply.get("message"), str):
        normalized["message"] = reply["message"].partition("\n")[0]
    return {key: value for key, value in normalized.items() if key not in {"version", "roles"}}


# The client


@pytest.mark.parametrize(("poll", "history"), [("poll, done", "history"), ("poll, failed", "history, failed")])
def test_client_follows_a_recorded_run(
    server: Nailgun, release: str, create_client: ClientFactory, poll: str, history: str
) -> None:
    recording = load_recording(release, "run")
    for name in ("start", poll, history):
        serve_exchange(server, recording[name])
    parent = recording[poll][REPLY]
    serve_reply(server, "/transactions", [parent | {"id": parent["id"] + 1, "name": "deployment"}, parent])
    client = create_client(server.url)

    started = client.run_tasks(1, ["2"], [TASK])
    ended = client.get_transaction(parent["id"])

    assert ("PUT " + server.requests[2][0], started.is_running) == (recording["start"]["request"], True)
    assert ended is not None
    assert (ended.status, ended.is_running, ended.is_dry_run) == (parent["status"], False, False)
    assert (f"Task[{TASK}/2]" in ended.message) == (ended.status == "error")
    # For 9.2, only the parent's empty history was recorded.
    expected_runs = [] if release == "9.2" else [("2", TASK, ended.status)]
    assert [(run.node, run.task, run.status) for run in client.get_task_runs(ended, ["2"])] == expected_runs


@pytest.mark.parametrize("name", ["dry_run", "noop_run"])
def test_client_recognizes_recorded_runs_that_change_nothing(
    server: Nailgun, release: str, create_client: ClientFactory, name: str
) -> None:
    serve_exchange(server, load_recording(release, "run")[name])
    transaction = create_client(server.url).run_tasks(1, ["2"], [TASK])
    assert transaction.is_dry_run == ((release, name) != ("9.0.1", "noop_run"))


@pytest.mark.parametrize("release", ["9.2"])
def test_client_reads_a_recorded_noop_report(server: Nailgun, create_client: ClientFactory) -> None:
    started, transactions, history = load_recording("9.2", "noop").values()
    serve_reply(server, "/clusters/1/deploy_tasks/", started, 202)
    serve_reply(server, "/transactions", transactions)
    serve_reply(server, "/transactions/37/deployment_history", history)
    client = create_client(server.url)

    transaction = client.run_tasks(1, ["2"], [TASK], noop=True)
    (run,) = client.get_task_runs(transaction, ["2"], include_summary=True)

    assert f"PUT {server.requests[3][0]}" in load_recording("9.2", "noop")
    assert transaction == Transaction(36, 1, "deploy", "running", is_dry_run=True, started_at=1798165985.549002)
    assert run == TaskRun("2", TASK, "ready", run.summary)
    assert run.summary is not None
    assert (run.summary.out_of_sync, run.summary.failed, len(run.summary.messages)) == (1, 0, 4)
    assert run.summary.messages[0].source == "/Stage[main]/Main/File[/etc/nova.conf]/content"
    assert "md5" not in repr(run)


def test_client_classifies_recorded_errors(server: Nailgun, release: str, create_client: ClientFactory) -> None:
    client = create_client(server.url)
    for name, exchange in load_recording(release, "errors").items():
        serve_reply(server, "/clusters/1/deploy_tasks/", exchange[REPLY], exchange["status"])
        with pytest.raises((RunRefusedError, RunOutcomeUnknownError)) as raised:
            client.run_tasks(1, ["2"], [TASK])
        special_errors = {"while another runs": EnvironmentBusyError, "bad force": RunOutcomeUnknownError}
        assert raised.type is special_errors.get(name, RunRefusedError)


# The fake Nailgun


@pytest.mark.parametrize("name", ["start", "dry_run", "noop_run"])
def test_fake_starts_a_run_as_recorded(server: Nailgun, release: str, name: str) -> None:
    exchange = load_recording(release, "run")[name]
    status, reply = send(server, exchange["request"], exchange["body"])
    assert (status, normalize(reply)) == (exchange["status"], normalize(exchange[REPLY]))


@pytest.mark.parametrize(("poll", "history"), [("poll, done", "history"), ("poll, failed", "history, failed")])
def test_fake_ends_a_run_as_recorded(server: Nailgun, release: str, poll: str, history: str) -> None:
    recording = load_recording(release, "run")
    if poll == "poll, failed":
        server.engine.failing.add(("2", TASK))
    _, started = send(server, recording["start"]["request"], recording["start"]["body"])
    server.engine.advance()

    _, ended = send(server, f"GET /api/transactions/{started['id']}")
    assert normalize(ended) == normalize(recording[poll][REPLY])

    owner_id = max(server.engine.transactions) if release == "newton" else started["id"]
    query = recording[history]["request"].partition("?")[2]
    _, rows = send(server, f"GET /api/transactions/{owner_id}/deployment_history?{query}")
    # At most two rows were kept. The second is padding, for some other task.
    expected_rows = [normalize(row) for row in recording[history][REPLY]]
    for padding in expected_rows[1:]:
        padding |= {"task_name": "upload_configuration", "type": "upload_file"}
    assert [normalize(row) for row in rows[:2]] == expected_rows


@pytest.mark.parametrize("release", ["9.2"])
def test_fake_reports_a_noop_run_as_recorded(server: Nailgun) -> None:
    (start, _), (listing, transactions), (_, history) = load_recording("9.2", "noop").items()
    server.engine.noop_reports[TASK] = [("File[/etc/nova.conf]", "current_value 1, should be 2 (noop)")]
    send(server, start, [TASK])
    server.engine.advance()

    _, listed = send(server, listing)
    assert [normalize(reply) for reply in listed] == [normalize(reply) for reply in transactions]
    path = f"/api/transactions/{listed[0]['id']}/deployment_history?statuses=ready,error&include_summary=1"
    _, (row,) = send(server, f"GET {path}")
    assert normalize(row) == normalize(history[1])
    for section in ("resources", "events"):
        assert row["summary"][section].items() <= history[1]["summary"][section].items()
    assert row["summary"]["raw_report"][-1] == history[1]["summary"]["raw_report"][-1]


def test_fake_refuses_as_recorded(server: Nailgun, release: str) -> None:
    send(server, "PUT /api/clusters/1/deploy_tasks/?nodes=2", [TASK])
    for exchange in load_recording(release, "errors").values():
        assert send(server, exchange["request"], exchange["body"]) == (exchange["status"], exchange[REPLY])
