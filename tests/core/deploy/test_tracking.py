"""U34: whatever happens to a node, "deployed" after a sync implies that its service has the current value."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from configdb_sync.core.deploy import tracking
from configdb_sync.core.deploy.plan import ChangedKey
from configdb_sync.core.deploy.tracking import NodeHistory, NodeKeys
from configdb_sync.core.overrides.states import NO_OVERRIDE
from configdb_sync.core.sync.observations import KeyObservation, NodeObservation
from configdb_sync.core.sync.run_options import Stage

KEY, OWN_VALUE = ("debug",), 0
GRAPH = ("upload", "pre", "globals", "main", "service", "post")
Step = tuple[str, object]


@dataclass
class World:
    """One key in ``astute``. The service's task reads a value that ``globals`` derives from it."""

    override: int | None = None
    astute: int = OWN_VALUE
    derived: int = OWN_VALUE
    service: int = OWN_VALUE
    keys: NodeKeys = ()
    last_id: int = 0
    completed_id: int = 0

    @property
    def digest(self) -> str:
        return NO_OVERRIDE if self.override is None else str(self.override)

    @property
    def value(self) -> int:
        return OWN_VALUE if self.override is None else self.override

    def set(self, value: int | None) -> None:
        self.override = value

    def sync(self, has_nailgun: bool = True, stage: Stage | None = None) -> None:
        changed_sources = frozenset({"astute"} if self.astute != self.value else ())
        self.astute = self.value
        if self.override is not None or self.keys or changed_sources:
            observed = KeyObservation(KEY, self.digest, self.override is None, changed_sources)
            since = self.last_id + (stage is not Stage.PRE) if has_nailgun else None
            self.keys = tracking.add_sync(self.keys, NodeObservation("1", (observed,)), stage, since)

    def run(self, outcomes: dict[str, str]) -> None:
        """Run a transaction of Fuel. Nailgun does not know if a stage ``missed`` the node or was ``offline``."""
        self._run_tasks(outcomes)
        if all(outcomes.get(task, "skipped") != "skipped" for task in GRAPH):
            self.completed_id = self.last_id

    def deploy(self, has_succeeded: bool = True) -> None:
        self.sync()
        self.refresh()
        self._run_tasks(ALL if has_succeeded else ALL | {"service": "skipped"})
        self.sync()
        changes = [ChangedKey(KEY, KEY, self.digest)] if has_succeeded else []
        self.keys = tracking.apply_batch(self.keys, self.last_id, changes, (), is_quick=False)

    def refresh(self, _: object = None) -> None:
        next_id = self.last_id + 1
        self.keys = tracking.apply_history(self.keys, NodeHistory(next_id, next_id, self.completed_id))

    @property
    def is_deployed(self) -> bool:
        return not any(entry.state.is_outstanding for entry in self.keys)

    def _run_tasks(self, outcomes: dict[str, str]) -> None:
        self.last_id += 1
        for task in (task for task in GRAPH if outcomes.get(task, "skipped") not in {"skipped", "missed"}):
            if task == "upload":
                self.astute = OWN_VALUE
            elif task == "globals":
                self.derived = self.astute
            elif task == "service":
                self.service = self.derived
            else:
                self.sync(outcomes[task] == "ready", Stage(task))


def play(steps: Sequence[Step]) -> World:
    world = World()
    for name, argument in steps:
        getattr(world, name)(argument)
    world.sync()
    world.refresh()
    return world


ALL = dict.fromkeys(GRAPH, "ready")
SYNCED: list[Step] = [("set", 1), ("sync", True)]
DEPLOYED: list[Step] = [*SYNCED, ("run", ALL), ("refresh", None)]
CASES: dict[str, tuple[bool, list[Step]]] = {
    "only synced": (False, SYNCED),
    "a complete deployment": (True, DEPLOYED),
    "written by the pre stage": (True, [("set", 1), ("run", ALL)]),
    "written by the main stage, after globals": (False, [("set", 1), ("run", ALL | {"pre": "missed"})]),
    "tasks skipped": (False, [*SYNCED, ("run", ALL | {"service": "skipped"})]),
    "deploy": (True, [*SYNCED, ("deploy", True)]),
    "deploy has failed": (False, [*SYNCED, ("deploy", False)]),
    "wiped and restored": (True, [*DEPLOYED, ("run", ALL | {"service": "skipped"})]),
    "wiped, and the stages missed it": (False, [*DEPLOYED, ("run", ALL | {"pre": "missed", "main": "missed"})]),
    "wiped with no stage at all": (False, [*DEPLOYED, ("run", ALL | dict.fromkeys(("pre", "main", "post"), "missed"))]),
    "changed and changed back": (False, [*DEPLOYED, ("set", 2), ("sync", True), *SYNCED]),
    "removed": (False, [*DEPLOYED, ("set", None)]),
    "removal deployed": (True, [*DEPLOYED, ("set", None), ("run", ALL)]),
    "synced without Nailgun": (False, [("set", 1), ("run", ALL | {"pre": "offline"})]),
}


@pytest.mark.parametrize(("is_deployed", "steps"), CASES.values(), ids=CASES)
def test_key_is_deployed_only_after_a_complete_deployment(steps: list[Step], *, is_deployed: bool) -> None:
    assert play(steps).is_deployed is is_deployed


_TASK_OUTCOMES = st.sampled_from(["ready", "ready", "ready", "skipped"])
_STAGE_OUTCOMES = st.sampled_from(["ready", "ready", "ready", "skipped", "missed", "offline"])
_OUTCOMES = st.fixed_dictionaries(
    {task: _STAGE_OUTCOMES if task in {"pre", "main", "post"} else _TASK_OUTCOMES for task in GRAPH}
)
_STEPS = st.one_of(
    st.tuples(st.just("set"), st.sampled_from([None, OWN_VALUE, 1, 2])),
    st.tuples(st.sampled_from(["sync", "deploy"]), st.booleans()),
    st.tuples(st.just("run"), _OUTCOMES),
    st.just(("refresh", None)),
)


@pytest.mark.slow
@settings(max_examples=300)
@given(st.sampled_from([[], SYNCED, DEPLOYED]), st.lists(_STEPS, max_size=12))
def test_deployed_is_always_true_and_deploy_always_gets_there(start: list[Step], steps: list[Step]) -> None:
    world = play([*start, *steps])
    assert world.service == world.value or not world.is_deployed
    world.deploy()
    assert (world.is_deployed, world.service) == (True, world.value)
