"""U34: whatever happens to a node, "deployed" implies that every reader's last run saw the current value."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from configdb_sync.deploy import tracking
from configdb_sync.deploy.required_tasks import RequiredTasks
from configdb_sync.deploy.tracking import STAGE_TASKS, SyncPosition, TrackedNode, TransactionRuns
from configdb_sync.inventory.nodes import Node
from configdb_sync.nailgun.transactions import TaskRun, Transaction
from configdb_sync.overrides.states import DeploymentState
from configdb_sync.sync.observations import KeyObservation, NodeObservation, ValueDigests
from configdb_sync.sync.run_options import Stage

OWN_VALUE = 0
READERS = ("direct", "derived")
GRAPH = ("upload_configuration", "pre", "globals", "main", "direct", "post", "derived")
Step = tuple[str, object]


@dataclass
class World:
    """One key in ``astute``. ``direct`` reads its copy in ``globals``, and ``derived`` a key derived from it."""

    override: int | None = None
    synced: int = OWN_VALUE
    files: dict[str, int] = field(default_factory=lambda: dict.fromkeys(("astute", "direct", "derived"), OWN_VALUE))
    own_copy: int = OWN_VALUE
    seen: dict[str, int | None] = field(default_factory=lambda: dict.fromkeys(READERS, OWN_VALUE))
    history: list[TransactionRuns] = field(default_factory=list)
    tracked: TrackedNode | None = None
    now: datetime = datetime(2017, 1, 1, tzinfo=UTC)

    def set(self, value: int | None) -> None:
        self.override = value

    def sync(self, has_nailgun: bool = True, stage: Stage | None = None) -> None:
        if self.override is None and self.tracked is None:
            return
        before, own = self._digest(), ValueDigests(f"{OWN_VALUE}/{self.own_copy}", str(OWN_VALUE))
        self.synced = self.files["astute"] = OWN_VALUE if self.override is None else self.override
        self.files["direct"] = self.own_copy if self.override is None else self.override
        sources = ("astute",) * (self.synced != OWN_VALUE) + ("globals",) * (self.files["direct"] != self.own_copy)
        key = KeyObservation(("debug",), before, self._digest(), before != own, sources, self.override is None)
        observation = NodeObservation(Node("1"), (key,))
        if stage or tracking.is_worth_recording(self.tracked, observation):
            position = SyncPosition(len(self.history), stage) if has_nailgun else None
            self.tracked = tracking.add_sync(self.tracked, observation, position)

    def run(self, outcomes: dict[str, str]) -> None:
        """Run a transaction. A stage is ``ready`` in Nailgun even if it ``missed`` the node or was ``offline``."""
        runs: dict[str, dict[str, TaskRun]] = {"1": {}, "master": {}}
        self.history.append(TransactionRuns(Transaction(len(self.history) + 1, 1, "deployment", "running"), runs))
        for task in GRAPH:
            outcome = outcomes.get(task, "skipped")
            is_stage = task in {"pre", "main", "post"}
            node_id, name = ("master", STAGE_TASKS[Stage(task)]) if is_stage else ("1", task)
            started_at = self._tick()
            runs[node_id][name] = TaskRun(node_id, name, "running", started_at)
            if is_stage and outcome in {"ready", "offline"}:
                self.sync(outcome == "ready", Stage(task))
                if task == "post" and outcome == "ready":
                    self.refresh()
            elif not is_stage and outcome != "skipped":
                self._run_task(task, has_failed=outcome == "error")
            status = outcome if outcome in {"skipped", "error"} else "ready"
            runs[node_id][name] = TaskRun(node_id, name, status, started_at, self._tick())
        self.history[-1] = TransactionRuns(Transaction(len(self.history), 1, "deployment", "ready"), runs)

    def edit(self, outcomes: dict[str, str]) -> None:
        """Undo an override by hand, let readers run, and sync."""
        if self.tracked is not None and self.override is not None:
            self.files["direct"] = self.own_copy
            self.run({task: outcome for task, outcome in outcomes.items() if task in READERS})
            self.sync()

    def restore(self, backup: TrackedNode) -> None:
        self.tracked = tracking.mark_restored(backup)

    def refresh(self, _: object = None) -> None:
        if self.tracked is not None:
            stored = msgspec.json.decode(msgspec.json.encode(self.tracked), type=TrackedNode)
            required = RequiredTasks(needs_globals=True, readers=frozenset(READERS))
            tracked = tracking.replay(
                tracking.assign_positions(stored, len(self.history)), self.history, lambda *_: required
            )
            self.tracked = tracked if tracked.results else None
            if self.is_deployed:
                assert self.seen == dict.fromkeys(READERS, self.synced)

    @property
    def is_deployed(self) -> bool:
        return self.tracked is None or self.tracked.results[0].state is DeploymentState.DEPLOYED

    def _run_task(self, task: str, *, has_failed: bool) -> None:
        if task == "upload_configuration":
            self.files["astute"] = OWN_VALUE
        elif task != "globals":
            is_half_applied = has_failed and self.seen[task] != self.files[task]
            self.seen[task] = None if is_half_applied else self.files[task]
        elif not has_failed:
            self.own_copy = self.files["direct"] = self.files["derived"] = self.files["astute"]

    def _digest(self) -> ValueDigests:
        return ValueDigests(f"{self.files['astute']}/{self.files['direct']}", str(self.files["astute"]))

    def _tick(self) -> datetime:
        self.now += timedelta(seconds=1)
        return self.now


def play(steps: Sequence[Step]) -> World:
    world = World()
    for name, argument in steps:
        getattr(world, name)(argument)
    world.refresh()
    return world


ALL = dict.fromkeys(GRAPH, "ready")
SYNCED: list[Step] = [("set", 1), ("sync", True)]
DEPLOYED: list[Step] = [*SYNCED, ("run", ALL)]
DEPLOY: list[Step] = [
    *(("sync", True), ("run", {"globals": "ready"}), ("refresh", None)),
    *(("sync", True), ("run", dict.fromkeys(READERS, "ready"))),
]
CASES: dict[str, tuple[bool, list[Step]]] = {
    "only synced": (False, SYNCED),
    "a full deployment": (True, DEPLOYED),
    "written by the pre stage": (True, [("set", 1), ("run", ALL)]),
    "written by the main stage, after globals": (False, [("set", 1), ("run", ALL | {"pre": "missed"})]),
    "readers skipped": (False, [*SYNCED, ("run", ALL | {"direct": "skipped"})]),
    "readers without globals": (False, [*SYNCED, ("run", dict.fromkeys(READERS, "ready"))]),
    "deploy": (True, [*SYNCED, *DEPLOY]),
    "wiped and restored": (True, [*DEPLOYED, ("run", ALL | dict.fromkeys(READERS, "skipped")), ("run", ALL)]),
    "wiped, and the stages missed it": (False, [*DEPLOYED, ("run", ALL | {"pre": "missed", "main": "missed"})]),
    "wiped with no stage at all": (False, [*DEPLOYED, ("run", ALL | dict.fromkeys(("pre", "main", "post"), "missed"))]),
    "a reader failed later": (False, [*DEPLOYED, ("run", {"direct": "error"})]),
    "changed and changed back": (True, [*DEPLOYED, ("set", 2), ("sync", True), ("set", 1), ("sync", True)]),
    "read in between": (False, [*DEPLOYED, ("set", 2), ("sync", True), ("run", {"direct": "ready"}), *SYNCED]),
    "equal to the node's own value": (True, [("set", OWN_VALUE), ("sync", True)]),
    "removed": (False, [*DEPLOYED, ("set", None), ("sync", True)]),
    "removal deployed": (True, [*DEPLOYED, ("set", None), *DEPLOY]),
    "synced without Nailgun, before a run": (False, [("set", 1), ("sync", False), ("run", {"globals": "ready"})]),
    "edited by hand and read": (False, [*SYNCED, ("edit", {"direct": "ready"})]),
}


@pytest.mark.parametrize(("is_deployed", "steps"), CASES.values(), ids=CASES)
def test_key_is_deployed_only_if_all_readers_saw_it(steps: list[Step], *, is_deployed: bool) -> None:
    assert play(steps).is_deployed is is_deployed


_TASK_OUTCOMES = st.sampled_from(["ready", "ready", "skipped", "error"])
_STAGE_OUTCOMES = st.sampled_from(["ready", "ready", "skipped", "missed", "offline"])
_OUTCOMES = st.fixed_dictionaries(
    {task: _STAGE_OUTCOMES if task in {"pre", "main", "post"} else _TASK_OUTCOMES for task in GRAPH}
)
_STEPS = st.one_of(
    st.tuples(st.just("set"), st.sampled_from([None, OWN_VALUE, 1, 2])),
    st.tuples(st.just("sync"), st.booleans()),
    st.tuples(st.sampled_from(["run", "edit"]), _OUTCOMES),
    st.just(("refresh", None)),
)


@settings(max_examples=150)
@given(st.sampled_from([[], SYNCED, DEPLOYED]), st.lists(_STEPS, max_size=12))
def test_deployed_is_always_true_and_deploy_always_gets_there(start: list[Step], steps: list[Step]) -> None:
    play([*start, *steps])
    assert play([*start, *steps, ("refresh", None), *DEPLOY]).is_deployed


def test_tasks_that_ran_since_a_backup_saw_an_unknown_value() -> None:
    backup = play(DEPLOYED).tracked
    lost_steps: list[Step] = [("set", 2), ("sync", True), ("run", {"direct": "ready"}), *SYNCED]
    assert not play([*DEPLOYED, *lost_steps, ("restore", backup), ("sync", True)]).is_deployed


def test_queue_stays_short_without_nailgun_or_manifests() -> None:
    for has_nailgun in (True, False):
        world = World()
        for value in range(1, 100):
            world.set(value)
            world.sync(has_nailgun)
        assert world.tracked is not None
        assert len(world.tracked.syncs) <= (30 if has_nailgun else 1)
