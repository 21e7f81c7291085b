"""U34: which nodes share a batch, how the plan reads, and what a noop run may show."""

from __future__ import annotations

import pytest

from configdb_sync.basics.common.masking import Masker
from configdb_sync.core.deploy.clusters import CONTROL_PLANE
from configdb_sync.core.deploy.noop import extract_changes
from configdb_sync.core.deploy.plan import BatchSize, ChangedKey, NodeChanges, PlanOptions
from configdb_sync.core.deploy.planning import build_plan
from configdb_sync.core.deploy.text import render_rollout_plan
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.readers.model import HieraCall, LookupType, ReaderMap, ScannedTask
from configdb_sync.errors import SettingsError


def build_nodes(*roles: str) -> list[NodeChanges]:
    keys = (ChangedKey(("key",), ("key",), "digest", tuple(f"a-reader-with-a-long-name-{n}" for n in range(30))),)
    return [NodeChanges(Node(str(number), roles=(role,)), keys) for number, role in enumerate(roles, start=1)]


@pytest.mark.parametrize(
    ("size", "expected_sizes"),
    [("20%", [3, 3, 3, 1]), ("100%", [10]), (4, [4, 4, 2]), ("1%", [1] * 10)],
)
def test_controllers_go_singly_then_one_node_then_batches(size: int | str, expected_sizes: list[int]) -> None:
    nodes = build_nodes(*["compute"] * 11, "controller", "primary-controller", "primary-database")
    batches = build_plan(1, nodes, None, PlanOptions(BatchSize.parse(size)), None).batches
    assert [len(batch.node_ids) for batch in batches] == [1, 1, 1, 1, *expected_sizes]
    assert [node_id for batch in batches for node_id in batch.node_ids] == list(map(str, (13, 14, 12, *range(1, 12))))


@pytest.mark.parametrize("size", [0, -1, "0%", "101%", "1.5", "", "five", True])
def test_invalid_batch_size_is_refused(size: int | str) -> None:
    with pytest.raises(SettingsError, match="`batch`"):
        BatchSize.parse(size)


def test_task_that_one_node_needs_brings_its_companions_on_the_others_of_the_batch() -> None:
    condition = frozenset({"other"})
    reader_map = ReaderMap(
        "modules",
        (
            ScannedTask(
                "read", ("controller",), frozenset({HieraCall("key", LookupType.FIRST)}), condition_keys=condition
            ),
            ScannedTask("stop", ("controller", "database"), condition_keys=condition | {"more"}),
            ScannedTask("start", ("database",), condition_keys=condition | {"more"}),
        ),
    )
    options = PlanOptions(BatchSize.parse(1), is_quick=True, together=frozenset({CONTROL_PLANE}))
    (batch,) = build_plan(1, build_nodes("controller", "database"), None, options, reader_map).batches
    assert batch.tasks == {"1": frozenset({"read", "stop"}), "2": frozenset({"stop", "start"}), "master": frozenset()}


def test_plan_for_a_large_cloud_is_short_and_fits_80_columns() -> None:
    nodes = build_nodes(*["controller"] * 3, *["compute"] * 997)
    lines = list(render_rollout_plan(build_plan(1, nodes, None, PlanOptions(BatchSize.parse(10)), None)))
    assert (len(lines) < 25, max(map(len, lines)) <= 80) == (True, True)


@pytest.mark.parametrize(
    ("resource", "message"),
    [
        ("Nova_config[a/b]/value", "current_value hunter, should be hunter two (noop)"),
        ("Nova_config[a/b]/value", 'current_value ["hunter"], should be true, should be hunter (noop)'),
        ("Nova_config[a/password]/value", "current_value 4711, should be true (noop)"),
        ("Rabbitmq_user[nova]/password", "current_value absent, should be 4711 (noop)"),
        ("Exec[login hunter]/returns", "current_value notrun, should be 0 (noop)"),
        ("Exec[test [ hunter ]]/returns", "current_value notrun, should be 0 (noop)"),
        ("Ceph::Key[a1hunter2b3]/ensure", "current_value absent, should be present (noop)"),
        ("File[/known-hunter]/content", "current_value {md5}4711, should be {md5}0 (noop)"),
    ],
)
def test_noop_shows_only_what_cannot_be_a_secret(resource: str, message: str) -> None:
    masker = Masker(b"key").with_secrets(values=["known-hunter"])
    messages = [(f"/Stage[main]/Main/{resource}", message), ("Puppet", "+password = hunter")]
    (change,) = extract_changes(messages, masker)
    assert "hunter" not in repr(change)
    assert "4711" not in (change.before + change.after).replace("<masked 4711", "")
