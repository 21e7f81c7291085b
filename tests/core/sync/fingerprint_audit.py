"""Check every node that a run skips because of its fingerprint against a full examination."""

from dataclasses import replace

import pytest

from configdb_sync.core.overrides.tracking.pending import digest_files
from configdb_sync.core.sync import run
from configdb_sync.core.sync.node_steps import plan_node
from configdb_sync.core.sync.plan import NodePlan
from configdb_sync.core.sync.read.context import RunContext
from configdb_sync.core.sync.write.apply import NodeWork
from configdb_sync.errors import ConfigDBError, NodeError
from configdb_sync.fuel.nodes.node_files import NodeSnapshot


def audit_skipped_nodes(patch: pytest.MonkeyPatch) -> None:
    """Make runs fail if a skipped node would have had another plan or ledger. This sends additional requests."""
    patch.setattr(run, "plan_node", plan_and_audit)


def plan_and_audit(context: RunContext, snapshot: NodeSnapshot | NodeError) -> NodeWork:
    work = plan_node(context, snapshot)
    if work.node is None and work.plan.inventory_node is not None:
        examined = plan_node(replace(context, fingerprints={}), snapshot)
        if not any(isinstance(problem, ConfigDBError) for problem in examined.plan.problems):
            check_is_idle(examined, work.plan)
    return work


def check_is_idle(examined: NodeWork, skipped_plan: NodePlan) -> None:
    plan, rendering = examined.plan, examined.rendering
    assert (plan.changes, plan.problems) == ((), ()), (plan.changes, plan.problems)
    for name in ("notes", "warnings", "undeclared_files", "inventory_node"):
        assert getattr(plan, name) == getattr(skipped_plan, name), (getattr(plan, name), getattr(skipped_plan, name))
    if rendering is not None and examined.node is not None:
        ledger = replace(rendering.data.ledger, synced=digest_files(rendering, examined.files))
        # A copy that the last sync replaced stays listed until the node is examined again, but nothing uses it.
        stored = examined.node.remote.ledger
        stored = replace(stored, copied=frozenset(replace(rendering.data, ledger=stored).globals_copies))
        assert ledger == stored, (ledger, stored)
