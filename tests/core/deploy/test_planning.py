"""Which nodes share a batch, how the plan reads, and what a noop run may show."""

from collections.abc import Iterable
from dataclasses import replace
from itertools import starmap
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.masking import Masker
from configdb_sync.core.deploy.clusters import CONTROL_PLANE
from configdb_sync.core.deploy.noop_changes import extract_changes
from configdb_sync.core.deploy.plan import (
    Batch,
    BatchSize,
    ChangedKey,
    NodeChanges,
    NodeCondition,
    PlanOptions,
    RolloutPlan,
)
from configdb_sync.core.deploy.prepare.batching import build_plan
from configdb_sync.core.deploy.show.plan_text import render_rollout_plan
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.options.service_options import ServiceOption
from configdb_sync.core.overrides.render.desired_options import DesiredOption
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
    batches = build_plan(1, nodes, None, PlanOptions(BatchSize.parse(size))).batches
    assert [len(batch.node_ids) for batch in batches] == [1, 1, 1, 1, *expected_sizes]
    assert [node_id for batch in batches for node_id in batch.node_ids] == list(map(str, (13, 14, 12, *range(1, 12))))


def build_key(name: str, value: str = "value", resource_type: str | None = None) -> ChangedKey:
    options = frozenset({ServiceOption(resource_type, f"DEFAULT/{name}")} if resource_type else ())
    return ChangedKey((name,), (name,), value, options=options)


DEBUG, NOVA_OPTION = build_key("debug"), build_key("a", resource_type="nova_config")
CEILOMETER_OPTION = build_key("b", resource_type="ceilometer_config")


def plan_order(nodes: list[NodeChanges]) -> list[str]:
    """Return each batch of one-digit node IDs as a string."""
    batches = build_plan(1, nodes, None, PlanOptions(BatchSize.parse("100%"))).batches
    return ["".join(batch.node_ids) for batch in batches]


def build_node(number: int, *keys: ChangedKey, role: str = "compute", unread: Iterable[str] = ()) -> NodeChanges:
    unused = frozenset(option for key in keys for option in key.options if option.resource_type in unread)
    return NodeChanges(Node(str(number), roles=(role,)), keys, unused_options=unused)


@pytest.mark.parametrize(
    "first_node",
    [
        build_node(1, DEBUG),
        build_node(1, build_key("a", "another value", "nova_config")),
        build_node(1, NOVA_OPTION, role="cinder"),
    ],
    ids=["other key", "other value", "other role"],
)
def test_node_that_cannot_try_a_change_is_not_its_canary(first_node: NodeChanges) -> None:
    assert plan_order([first_node, *(build_node(number, NOVA_OPTION) for number in (2, 3, 4))]) == ["1", "2", "34"]


@pytest.mark.parametrize(("role", "order"), [("compute", ["2", "13"]), ("controller", ["2", "3", "1"])])
def test_node_whose_service_is_stopped_gets_only_a_value_that_has_passed(role: str, order: list[str]) -> None:
    stopped = build_node(1, NOVA_OPTION, role=role, unread=["nova_config"])
    assert plan_order([stopped, *(build_node(number, NOVA_OPTION, role=role) for number in (2, 3))]) == order


def test_file_that_nothing_reads_anywhere_does_not_disqualify_every_canary() -> None:
    keys = (NOVA_OPTION, CEILOMETER_OPTION)
    nodes = [build_node(1, *keys, unread=["nova_config", "ceilometer_config"])]
    nodes += [build_node(number, *keys, unread=["ceilometer_config"]) for number in (2, 3, 4)]
    assert plan_order(nodes) == ["2", "134"]


def test_key_can_be_tried_although_one_option_of_its_file_is_unused() -> None:
    """A compute node's agent tries a key that also has an option of Neutron's server."""
    quota, debug = (ServiceOption("neutron_config", title) for title in ("quotas/quota_port", "DEFAULT/debug"))
    key = replace(NOVA_OPTION, options=frozenset({quota, debug}))
    nodes = [replace(build_node(number, key), unused_options=frozenset({quota})) for number in (2, 3, 4)]
    assert plan_order([build_node(1, CEILOMETER_OPTION), *nodes]) == ["1", "2", "34"]


def test_key_with_a_value_per_node_has_one_canary() -> None:
    nodes = [build_node(1, DEBUG), *(build_node(number, build_key("my_ip", str(number))) for number in (2, 3, 4))]
    assert plan_order(nodes) == ["1", "2", "34"]


def test_node_that_has_failed_goes_first() -> None:
    failed = replace(build_node(3, DEBUG), condition=NodeCondition(has_failed=True))
    assert plan_order([build_node(1, DEBUG), build_node(2, DEBUG), failed]) == ["3", "12"]


def test_node_with_an_outage_is_due_without_a_changed_key() -> None:
    assert plan_order([replace(build_node(1), condition=NodeCondition(down=frozenset({"nova-api"})))]) == ["1"]


def test_only_selected_nodes_without_an_obstacle_are_deployed_and_the_others_are_named() -> None:
    offline = NodeCondition("offline")
    nodes = [
        build_node(1, DEBUG),
        replace(build_node(2, DEBUG), condition=offline),
        replace(build_node(3), condition=offline, is_pending=True),
        build_node(4, DEBUG),
    ]
    plan = build_plan(1, nodes, {"1", "2", "3"}, PlanOptions(BatchSize.parse(1)))
    assert (list(plan.keys), list(plan.left_out), plan.postponed_ids) == (["1"], ["2", "3"], ("4",))


@pytest.mark.parametrize(
    ("node_fields", "options", "is_direct"),
    [
        ({}, {}, True),
        ({"condition": NodeCondition(has_failed=True)}, {}, False),
        ({"data_obstacle": "a reason"}, {}, False),
        ({"unused_options": NOVA_OPTION.options}, {}, True),
        ({}, {"is_noop": True}, False),
        ({}, {"is_redeployment": True}, False),
    ],
    ids=["no obstacle", "failed", "obstacle", "no reader", "noop", "redeploy"],
)
def test_batch_is_direct_only_if_none_of_its_nodes_needs_tasks(
    node_fields: dict[str, Any], options: dict[str, Any], is_direct: bool
) -> None:
    wanted = dict.fromkeys(NOVA_OPTION.options, DesiredOption(NOVA_OPTION.path, ("1",)))
    first, second = (
        replace(build_node(number, NOVA_OPTION, role="controller"), desired_options=wanted) for number in (1, 2)
    )
    plan_options = PlanOptions(BatchSize.parse(1), together=frozenset({CONTROL_PLANE}), **options)
    (batch,) = build_plan(1, [first, replace(second, **node_fields)], None, plan_options).batches
    assert batch.is_direct is is_direct


@pytest.mark.parametrize(
    "plan",
    [
        RolloutPlan(1, (Batch({"1": (build_key("debug", "another value"),)}, is_direct=True),)),
        RolloutPlan(1, (Batch({"1": (replace(DEBUG, dropped_options=NOVA_OPTION.options),)}, is_direct=True),)),
        RolloutPlan(1, (Batch({"1": (DEBUG,)}),)),
        RolloutPlan(1, warnings=("a new warning",)),
        RolloutPlan(1, interruptions=("a new interruption",)),
    ],
    ids=["other value", "removal of an option", "tasks", "warning", "interruption"],
)
def test_plan_with_a_new_effect_exceeds_the_confirmed_one(plan: RolloutPlan) -> None:
    confirmed = RolloutPlan(1, (Batch({"1": (DEBUG,)}, is_direct=True),))
    assert (plan.exceeds(confirmed), plan.exceeds(plan)) == (True, False)


@given(
    st.lists(
        st.tuples(
            st.sampled_from(["compute", "cinder"]), st.dictionaries(st.sampled_from("ab"), st.sampled_from("xy"))
        ),
        max_size=9,
    )
)
def test_no_change_first_reaches_two_like_nodes_at_once(changes: list[tuple[str, dict[str, str]]]) -> None:
    nodes = [
        build_node(number, *starmap(build_key, values.items()), role=role)
        for number, (role, values) in enumerate(changes)
    ]
    tried: set[tuple[str, str, str]] = set()
    for batch in plan_order(nodes):
        batch_changes = [changes[int(node_id)] for node_id in batch]
        trials = [(role, *item) for role, values in batch_changes for item in values.items()]
        assert all(trials.count(trial) == 1 for trial in set(trials) - tried)
        tried.update(trials)


@pytest.mark.parametrize("size", [0, -1, "0%", "101%", "1.5", "", "five", True])
def test_invalid_batch_size_is_refused(size: int | str) -> None:
    with pytest.raises(SettingsError, match="`batch`"):
        BatchSize.parse(size)


def test_plan_for_a_large_cloud_is_short_and_fits_80_columns() -> None:
    nodes = build_nodes(*["controller"] * 3, *["compute"] * 997)
    lines = list(render_rollout_plan(build_plan(1, nodes, None, PlanOptions(BatchSize.parse(10)))))
    assert (len(lines) < 25, max(map(len, lines)) <= 80) == (True, True)


@pytest.mark.parametrize(
    ("resource", "message"),
    [
        ("Nova_config[a/b]/value", "current_value hunter, should be hunter two (noop)"),
        ("Nova_config[a/b]/value", 'current_value ["hunter"], should be true, should be hunter (noop)'),
        ("Nova_config[a/password]/value", "current_value 4711, should be true (noop)"),
        ("Rabbitmq_user[nova]/password", "current_value absent, should be 4711 (noop)"),
        ("Exec[test [ a ]]/returns", "current_value absent, should be 4711 (noop)"),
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
