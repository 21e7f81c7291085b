"""What another tool waits for when it reads the nodes' values with ``requests`` (embedded ConfigDB, SQLite)."""

import tempfile
from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import requests

from benchmarks.measurement import Measurement, compare_rounds, main
from benchmarks.processes import CLI, measure_command, time_call
from benchmarks.servers import Server, run_configdb, run_tenant_service
from benchmarks.trees import ENVIRONMENT_ID, write_environment

KEYS = ("access.user", "debug", "nova.db_password")
NODES_PATH = f"/environments/{ENVIRONMENT_ID}/nodes?" + "&".join(f"key={key}" for key in KEYS)
DATA_SOURCES = ("astute", "globals")
"""The documents that a tool needs at least. It would miss values from the other files, which the route also reads."""
SMALL_NODE_COUNT = 10


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the time to read three keys of all nodes, and the time of a poll that finds no change."""
    with tempfile.TemporaryDirectory() as directory:
        yield _measure_read(Path(directory, "read"), 200 if full else 10, rounds=7 if full else 3)
        yield _measure_poll(Path(directory), 1000 if full else 20, rounds=300 if full else 20)


def _measure_read(directory: Path, node_count: int, rounds: int) -> Measurement:
    """Compare the nodes route with fetching and parsing each node's effective documents from the ConfigDB API."""
    state = _sync(directory, node_count, listed_nodes=node_count)
    with run_tenant_service(state) as tenants, run_configdb(state) as configdb, ExitStack() as stack:
        admin_session, configdb_session = (stack.enter_context(_connect(server)) for server in (tenants, configdb))

        def read_values() -> None:
            nodes = admin_session.get(tenants.url + NODES_PATH).json()["nodes"]
            assert [len(node["values"]) for node in nodes] == [len(KEYS)] * node_count

        def read_documents() -> None:
            for node_id in range(1, node_count + 1):
                for name in DATA_SOURCES:
                    path = f"/environments/{ENVIRONMENT_ID}/nodes/{node_id}/resources/{name}/values?effective"
                    assert configdb_session.get(configdb.url + path).json()

        times = [(time_call(read_values), time_call(read_documents)) for _ in range(rounds)]
    ratio, detail = compare_rounds(*zip(*times, strict=True))
    return Measurement(f"three keys of {node_count} nodes / their documents", ratio, maximum=0.333, detail=detail)


def _measure_poll(directory: Path, node_count: int, rounds: int) -> Measurement:
    """Compare a poll of a large environment with a poll of a small one. The files' size is irrelevant to a poll."""
    with ExitStack() as stack:
        polls = []
        for count in (node_count, SMALL_NODE_COUNT):
            server = stack.enter_context(run_tenant_service(_sync(directory / str(count), count, listed_nodes=3)))
            session, url = stack.enter_context(_connect(server)), server.url + NODES_PATH
            polls.append(partial(_poll, session, url, session.get(url).headers["ETag"]))
        times = [tuple(map(time_call, polls)) for _ in range(rounds)]
    ratio, detail = compare_rounds(*zip(*times, strict=True))
    return Measurement(f"unchanged poll, {node_count} nodes / {SMALL_NODE_COUNT}", ratio, maximum=1.5, detail=detail)


def _poll(session: requests.Session, url: str, etag: str) -> None:
    assert session.get(url, headers={"If-None-Match": etag}).status_code == 304


def _connect(server: Server) -> requests.Session:
    session = requests.Session()
    session.trust_env = False
    session.headers.update(server.headers)
    return session


def _sync(directory: Path, node_count: int, *, listed_nodes: int) -> Path:
    """Sync an environment that has a rule for all nodes, and return its state directory."""
    write_environment(directory / "trees", node_count, ENVIRONMENT_ID, listed_nodes=listed_nodes)
    for arguments in (("sync", "--from", str(directory / "trees")), ("override", "set", "access.user=ops", "--all")):
        measure_command(*CLI, *arguments, "--env", str(ENVIRONMENT_ID), "--state", directory / "state")
    return directory / "state"


if __name__ == "__main__":
    main(measure)
