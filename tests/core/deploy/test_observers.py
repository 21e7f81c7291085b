"""Whatever has happened before, a command that only observes does not change the plan."""

import json
from collections.abc import Callable
from itertools import permutations
from typing import Any

import pytest

from configdb_sync.api import ExitCode
from configdb_sync.operations.status.parameters import MatrixQuery
from configdb_sync.operations.status.views.matrix import get_matrix
from configdb_sync.operations.status.views.nodes import get_node
from tests.core.deploy.conftest import NEW_OPTION, FuelCloud, format_option_key
from tests.support.overview import open_status_reader

pytestmark = pytest.mark.slow

OBSERVERS = (
    *("watch", "status", "doctor", "plan", "diff", "find debug", "lookup debug --node 3 --explain"),
    *("override list", "history list", "node show 3", "node restore --dry-run"),
)
STEPS: dict[str, Callable[[FuelCloud], object]] = {
    "rule": lambda fuel: fuel.env.overrides.set("debug", True, role="compute"),
    "equal": lambda fuel: fuel.env.overrides.set("use_cow_images", True, node=3),
    "option": lambda fuel: fuel.env.overrides.set(format_option_key(NEW_OPTION), 600, node=3),
    "raw": lambda fuel: fuel.cloud.put_overrides(None, "astute", {"nova": {"port": 2}}),
    "edit": lambda fuel: fuel.cloud.edit(3, "astute", "workers: 2", "workers: 7"),
    "clear": lambda fuel: fuel.env.overrides.clear(),
    "sync": lambda fuel: fuel.cloud.sync(),
    "deploy": lambda fuel: fuel.deploy(),
}
HISTORIES = [
    f"{first}-{second}-{third}"
    for first in ("rule", "equal", "option", "raw")
    for second, third in permutations(("edit", "clear", "sync", "deploy"), 2)
]


def read_plan(fuel: FuelCloud) -> Any:
    return json.loads(fuel.cloud.cli("deploy", "--dry-run", "--format", "json").out), fuel.env.plan_rollout()


@pytest.mark.sample("rule-deploy-clear", "raw-edit-sync")
@pytest.mark.parametrize("history", HISTORIES)
def test_no_observer_changes_the_plan(fuel: FuelCloud, history: str) -> None:
    for step in history.split("-"):
        STEPS[step](fuel)
        plan = read_plan(fuel)
        for command in OBSERVERS:
            assert fuel.cloud.cli(*command.split()).code not in {ExitCode.USAGE, ExitCode.INTERNAL}, command
        with open_status_reader(fuel.cloud) as reader:
            get_matrix(reader, fuel.env.id, MatrixQuery())
            get_node(reader, fuel.env.id, "3")
        assert read_plan(fuel) == plan, step


def test_watch_does_not_hide_an_old_value(fuel: FuelCloud) -> None:
    STEPS["rule"](fuel)
    STEPS["raw"](fuel)
    fuel.cloud.cli("watch")
    text = fuel.cloud.cli("deploy", "--dry-run").out
    assert ("~ debug: false -> true" in text, "nova.db_password" in text) == (True, False)
