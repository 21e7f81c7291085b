"""Fills a database with the records of an environment of any size, without running a sync."""

import uuid
from contextlib import closing
from pathlib import Path

import sqlalchemy as sa

from configdb_sync.basics.settings.state_directory import StateDirectory
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.schema import NODES, OPEN_PROBLEMS, RECORDS, RUN_NODES, RUNS
from configdb_sync.tenants.registry import Registry, open_registry
from configdb_sync.tenants.rows import ChangeInfo
from configdb_sync.tenants.status import Status

SOURCES = (
    *("astute", "globals", "nodes", "override/common", "override/configuration/cluster"),
    *("override/configuration/role", "override/node", "override/plugins", "plugins/lbaas", "plugins/zabbix"),
)
FIRST_RUN_TIME = 1_790_000_000.0


def create_environment_records(state_dir: Path, environment_id: int, node_count: int, run_count: int = 10) -> None:
    """Create an environment with ``node_count`` nodes in a state directory, creating the directory if needed."""
    state_dir.mkdir(mode=0o700, exist_ok=True)
    insert_environment_records(StateDirectory(state_dir).database_url, environment_id, node_count, run_count)


def insert_environment_records(url: str, environment_id: int, node_count: int, run_count: int = 10) -> None:
    """Create an environment with ``node_count`` nodes and ten data sources. Node 3 fails in the last run."""
    change = ChangeInfo("test", "here", "req-test", 1)
    with closing(Registry(open_registry(url))) as registry:
        registry.ensure_home_tenant(change, environment_id, "admin")
        registry.register(change, "admin", environment_id, dict.fromkeys(SOURCES))
        registry.set_status(change, environment_id, dict.fromkeys(SOURCES, (Status.ACTIVE, None)))
        registry.set_status(change, environment_id, {"globals": (Status.ERROR, "node 3: the file changed")})
    node_ids = [str(number) for number in range(1, node_count + 1)]
    common_columns = {"source": "generated", "environment": environment_id}

    def insert_rows(connection: sa.Connection) -> None:
        node_rows = [
            {**common_columns, "node": node, "fqdn": f"node-{node}.cloud.example.com", "run": "r"} for node in node_ids
        ]
        connection.execute(sa.insert(NODES), node_rows)
        # Every seventh node lacks the data source override/node.
        record_rows = [
            {**common_columns, "node": node, "data_source": name, "run": "r", "body": b"x" * 200}
            for node in node_ids
            for name in SOURCES
            if name != "override/node" or int(node) % 7 != 0
        ]
        connection.execute(sa.insert(RECORDS), record_rows)
        for number in range(run_count):
            failed_nodes = ["3"] if number == run_count - 1 and "3" in node_ids else []
            _insert_run(connection, environment_id, number, node_ids, failed_nodes)

    with closing(open_store(url)) as database:
        database.write(insert_rows)


def _insert_run(
    connection: sa.Connection, environment_id: int, run_number: int, node_ids: list[str], failed_node_ids: list[str]
) -> None:
    run_id = f"req-{uuid.UUID(int=environment_id << 32 | run_number)}"
    started_at = FIRST_RUN_TIME + 3600 * run_number
    run_info = {
        "environment": environment_id,
        "number": run_number,
        "source": "generated",
        "author": "root",
        "host": "fuel",
        "pid": 1,
        "kind": "sync",
    }
    counts = {
        "nodes": len(node_ids),
        "uploads": run_number,
        "writes": 1,
        "problems": len(failed_node_ids),
        "bytes": 1000 * (run_number + 1),
    }
    outcome = {"outcome": "PARTIAL", "exit": 3} if failed_node_ids else {"outcome": "OK", "exit": 0}
    times = {"started": started_at, "finished": started_at + 10 + run_number}
    connection.execute(sa.insert(RUNS).values(id=run_id, **run_info, **counts, **outcome, **times))
    rows = [
        {
            "run": run_id,
            "node": node,
            "outcome": "failed" if node in failed_node_ids else "done",
            "uploads": 0,
            "writes": 0,
            "problems": int(node in failed_node_ids),
        }
        for node in node_ids
    ]
    connection.execute(sa.insert(RUN_NODES), rows)
    for node in failed_node_ids:
        problem = {"node": node, "number": 0, "data_source": "globals", "message": "the file changed", "run": run_id}
        connection.execute(sa.insert(OPEN_PROBLEMS).values(environment=environment_id, source="generated", **problem))
