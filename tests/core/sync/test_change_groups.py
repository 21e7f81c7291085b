"""How a plan's summary groups the nodes' changes."""

from datetime import UTC, datetime

from configdb_sync.core.overrides.model.rules import Provenance, Scope
from configdb_sync.core.sync.diff import LeafChange
from configdb_sync.core.sync.report.plan_lines import ChangeGroup


def test_nodes_that_each_have_the_same_rule_share_a_line():
    group = ChangeGroup("astute.yaml", "write")
    for node_id, kind in (("1", "node"), ("2", "node"), ("3", "role")):
        provenance = Provenance(Scope(kind, node_id), "alice", datetime(2026, 1, 1, tzinfo=UTC), None, None)
        group.add(node_id, [LeafChange(("debug",), "false", "true", provenance)])
    assert group.changes == {
        "~ debug: false -> true (override for the node by alice)": ["1", "2"],
        "~ debug: false -> true (override for role 3 by alice)": ["3"],
    }
