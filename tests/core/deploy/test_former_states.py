"""What ``deploy --quick`` stored up to release 0.1.1 still loads, and never counts as deployed."""

from __future__ import annotations

import json

import sqlalchemy as sa

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.infrastructure.store.schema import ROLLOUTS, TRACKED_NODES
from tests.core.deploy.memory_cloud import MemoryCloud


def test_key_of_a_quick_rollout_is_deployed_again(computes: MemoryCloud) -> None:
    computes.override("workers", 9, "1")
    computes.deploy()
    body = computes.tracker.store.load()["1"].replace(b'"deployed"', b'"quick"')
    computes.tracker.database.write(lambda connection: connection.execute(sa.update(TRACKED_NODES).values(body=body)))
    computes.refresh()
    assert (computes.list_undeployed(), computes.tracker.store.count_keys().deployed) == ("1", 0)
    assert (computes.deploy().deployed_ids, computes.list_undeployed()) == (("1",), "")


def test_interrupted_quick_batch_is_followed_and_then_repeated_with_all_tasks(computes: MemoryCloud) -> None:
    computes.override("workers", 9, "1")
    computes.deploy_until(FuelTransactions, "follow")
    database = computes.tracker.database
    entry = json.loads(database.read(lambda connection: connection.execute(sa.select(ROLLOUTS.c.body)).scalar_one()))
    entry["open_batch"]["batch"]["tasks"] = {"1": ["nova"], "master": []}
    database.write(lambda connection: connection.execute(sa.update(ROLLOUTS).values(body=json.dumps(entry).encode())))
    report = computes.deploy()
    assert [transaction.is_resumed for transaction in report.transactions] == [True, False]
    assert (report.exit_code, computes.list_undeployed()) == (ExitCode.OK, "")
