"""Matching nodes against Nailgun's node list, and deciding which ones to skip."""

from dataclasses import replace

import pytest

from configdb_sync.errors import NodeError
from configdb_sync.fuel.nailgun.model import NailgunNode
from configdb_sync.fuel.nailgun.node_list import NailgunNodeList, get_skip_reason

NODE = NailgunNode(46, "node-1.example.com", "ready", online=True, pending_deletion=False, roles=())
OTHER = replace(NODE, id=47, fqdn="node-47.example.com", status="deploying")
NODE_LIST = NailgunNodeList("http://master:8000", 16, (NODE, OTHER))


@pytest.mark.parametrize("status", ["provisioned", "deploying", "ready", "error", "stopped"])
def test_provisioned_node_is_not_skipped(status: str) -> None:
    """Nodes are ``deploying`` while the plugin's task runs, so filtering on ``ready`` would be wrong."""
    assert get_skip_reason(replace(NODE, status=status)) is None


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({"status": "discover"}, "operating system"),
        ({"status": "provisioning"}, "operating system"),
        ({"status": "removing"}, "deleted"),
        ({"pending_deletion": True}, "pending deletion"),
        ({"online": False}, "offline"),
    ],
)
def test_unavailable_node_is_skipped_with_a_reason(change: dict[str, object], reason: str) -> None:
    assert reason in (get_skip_reason(replace(NODE, **change)) or "")


def test_fqdn_lookup_ignores_case() -> None:
    assert NODE_LIST.find_ids_by_fqdn("NODE-1.Example.com") == ("46",)
    NODE_LIST.check_node_identity("46", "node-1.EXAMPLE.com")


@pytest.mark.parametrize(
    ("uid", "fqdn", "reason"),
    [
        ("46", "node-9.example.com", "has no node"),
        ("46", "node-47.example.com", "with ID 47"),
        ("99", "node-1.example.com", "with ID 46"),
        ("46", None, "no fqdn fact"),
        ("master", "fuel.example.com", "Fuel Master"),
    ],
)
def test_facts_that_contradict_nailgun_raise_node_error(uid: str, fqdn: str | None, reason: str) -> None:
    with pytest.raises(NodeError, match=reason):
        NODE_LIST.check_node_identity(uid, fqdn)


def test_duplicate_fqdn_is_an_error_for_both_nodes() -> None:
    node_list = NailgunNodeList("http://master:8000", 16, (NODE, replace(OTHER, fqdn=NODE.fqdn)))
    for uid in ("46", "47"):
        with pytest.raises(NodeError, match="46 and 47"):
            node_list.check_node_identity(uid, NODE.fqdn)


def test_statuses_are_keyed_by_node_id() -> None:
    assert NODE_LIST.statuses == {"46": "ready", "47": "deploying"}
