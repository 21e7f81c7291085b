"""Whatever happens to a node, "deployed" after a sync implies that its service has the current value."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.deploy.plan import ChangedKey
from configdb_sync.core.overrides.options.service_options import ServiceOption
from configdb_sync.core.overrides.tracking import transitions
from configdb_sync.core.overrides.tracking.observations import KeyObservation, NodeObservation
from configdb_sync.core.overrides.tracking.states import (
    NO_OVERRIDE,
    NOT_WRITTEN,
    DeploymentState,
    KeyDeployment,
    NodeKeys,
    OriginalLines,
)
from configdb_sync.core.overrides.tracking.transitions import NodeHistory

KEY, OWN_VALUE = ("debug",), 0
GRAPH = ("upload", "pre", "globals", "main", "service", "post")
Step = tuple[str, object]


@dataclass
class World:
    """One key in ``astute``. The service's task reads a value that ``globals`` derives from it.

    ``rewrite_ids`` are the transactions that have rewritten the file since the last sync, as Nailgun's history shows.
    """

    override: int | None = None
    astute: int = OWN_VALUE
    derived: int = OWN_VALUE
    service: int = OWN_VALUE
    keys: NodeKeys = ()
    rewrite_ids: tuple[int, ...] = ()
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
        was_wiped = stage is Stage.PRE and (
            not has_nailgun or min(self.rewrite_ids, default=self.last_id) < self.last_id
        )
        self.astute, self.rewrite_ids = self.value, ()
        if self.override is not None or self.keys or changed_sources:
            fuel_digest = "own" if self.value == OWN_VALUE and not changed_sources else None
            observed = KeyObservation(KEY, self.digest, self.override is None, changed_sources, fuel_digest=fuel_digest)
            since = self.last_id + (stage is not Stage.PRE) if has_nailgun else None
            self.keys = transitions.add_sync(
                self.keys, NodeObservation("1", (observed,), was_wiped=was_wiped), stage, since
            )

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
        self.keys = transitions.apply_batch(self.keys, self.last_id, changes, ())

    def refresh(self, _: object = None) -> None:
        next_id = self.last_id + 1
        self.keys = transitions.apply_readiness(self.keys, is_ready=True)
        self.keys = transitions.apply_history(self.keys, NodeHistory(next_id, next_id, self.completed_id))

    @property
    def is_deployed(self) -> bool:
        return not any(entry.state.is_outstanding for entry in self.keys)

    def _run_tasks(self, outcomes: dict[str, str]) -> None:
        self.last_id += 1
        for task in (task for task in GRAPH if outcomes.get(task, "skipped") not in {"skipped", "missed"}):
            if task == "upload":
                self.astute, self.rewrite_ids = OWN_VALUE, (*self.rewrite_ids, self.last_id)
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
NO_STAGES = ALL | dict.fromkeys(("pre", "main", "post"), "missed")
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
    "wiped with no stage at all": (False, [*DEPLOYED, ("run", NO_STAGES)]),
    "wiped, then restored by a stage": (False, [*DEPLOYED, ("run", NO_STAGES), ("run", ALL | {"service": "skipped"})]),
    "wiped, then deployed completely": (True, [*DEPLOYED, ("run", NO_STAGES), ("run", ALL)]),
    "changed and changed back": (False, [*DEPLOYED, ("set", 2), ("sync", True), *SYNCED]),
    "removed": (False, [*DEPLOYED, ("set", None)]),
    "removal deployed": (True, [*DEPLOYED, ("set", None), ("run", ALL)]),
    "equals Fuel's value": (True, [("set", OWN_VALUE)]),
    "set back to Fuel's value": (False, [*DEPLOYED, ("set", OWN_VALUE)]),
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


OPTIONS = frozenset({ServiceOption("nova_config", "DEFAULT/debug")})
WAITING = KeyDeployment(KEY, "1", state=DeploymentState.WAITING, since=5)


def sync_key(old: KeyDeployment | None, observed: KeyObservation, *, is_new: bool = False) -> KeyDeployment:
    """Return a key after a sync that precedes the transaction 9."""
    (entry,) = transitions.add_sync((old,) if old else (), NodeObservation("1", (observed,), is_new), None, 9)
    return entry


@pytest.mark.parametrize(("digest", "is_new"), [("2", False), ("1", True)], ids=["other override", "new node"])
def test_deployed_key_waits_again_although_the_sync_has_written_nothing(digest: str, is_new: bool) -> None:
    deployed = replace(WAITING, state=DeploymentState.DEPLOYED)
    assert sync_key(deployed, KeyObservation(KEY, digest), is_new=is_new).state is DeploymentState.WAITING


@pytest.mark.parametrize(
    ("old_fields", "observed_fields", "since"),
    [
        ({}, {}, 5),
        ({"is_removed": False}, {}, 9),
        ({"digest": "1"}, {}, 9),
        ({}, {"is_removed": False}, 9),
    ],
    ids=["removed by the task", "was in force", "was written", "is in force again"],
)
def test_earlier_transaction_counts_only_for_a_removal_that_its_task_has_made(
    old_fields: dict[str, Any], observed_fields: dict[str, Any], since: int
) -> None:
    unwritten_removal = replace(WAITING, digest=NOT_WRITTEN, is_removed=True)
    removal = KeyObservation(KEY, NO_OVERRIDE, is_removed=True)
    assert sync_key(replace(unwritten_removal, **old_fields), removal._replace(**observed_fields)).since == since


def test_key_that_was_deployed_while_hiera_ignored_its_file_waits_again() -> None:
    entry = sync_key(replace(WAITING, state=DeploymentState.DEPLOYED, is_unread=True), KeyObservation(KEY, "1"))
    assert (entry.state, entry.since, entry.is_unread) == (DeploymentState.WAITING, 9, False)


def test_option_remains_to_be_removed_however_often_its_key_changes() -> None:
    entry = sync_key(replace(WAITING, options=OPTIONS), KeyObservation(KEY, "2"))
    assert sync_key(entry, KeyObservation(KEY, "3")).dropped_options == OPTIONS


def test_removal_that_a_stage_had_to_write_does_not_count_from_before() -> None:
    old = replace(WAITING, digest=NOT_WRITTEN, is_removed=True)
    removal = KeyObservation(KEY, NO_OVERRIDE, is_removed=True, changed_sources=frozenset({"astute"}))
    (entry,) = transitions.add_sync((old,), NodeObservation("1", (removal,)), Stage.PRE, 9)
    assert entry.since == 9


@pytest.mark.parametrize(
    ("old", "observed_fields", "location"),
    [
        (None, {}, OriginalLines.PRESERVED),
        (None, {"changed_sources": frozenset()}, None),
        (None, {"is_removed": True}, None),
        (None, {"options": frozenset()}, None),
        (WAITING, {}, None),
        (replace(WAITING, original_lines=OriginalLines.RESTORED), {}, None),
    ],
    ids=["first write", "already in the file", "removal", "no option", "known key", "lost from the file"],
)
def test_original_lines_are_known_only_from_the_first_write_of_an_option(
    old: KeyDeployment | None, observed_fields: dict[str, Any], location: OriginalLines | None
) -> None:
    written = KeyObservation(KEY, "1", changed_sources=frozenset({"astute"}), options=OPTIONS)
    assert sync_key(old, written._replace(**observed_fields)).original_lines is location


@pytest.mark.parametrize(
    "entry",
    [
        replace(WAITING, digest=NOT_WRITTEN),
        replace(WAITING, key=("configuration", "nova_config")),
        replace(WAITING, since=6, digest=NO_OVERRIDE, original_lines=OriginalLines.RESTORED),
    ],
    ids=["not written", "option", "rolled back before a task"],
)
def test_key_that_fuel_cannot_have_deployed_keeps_waiting(entry: KeyDeployment) -> None:
    (result,) = transitions.apply_history((entry,), NodeHistory(7, 7, completed_id=5, task_ids={"nova": 6}))
    assert result.state is DeploymentState.WAITING


@pytest.mark.parametrize("since", [None, 6])
def test_batch_does_not_count_for_a_key_that_was_synced_after_its_start(since: int | None) -> None:
    keys = (replace(WAITING, since=since),)
    assert transitions.apply_batch(keys, 5, [ChangedKey(KEY, KEY, "1")], ()) == keys


@pytest.mark.parametrize("state", list(DeploymentState))
@pytest.mark.parametrize("former_digest", [NO_OVERRIDE, "block", "earlier"])
@pytest.mark.parametrize("was_read", [False, True])
def test_split_mapping_stays_only_while_another_version_may_be_in_use(state, former_digest, was_read):
    read_digests = frozenset({"block"} if was_read else ())
    old = KeyDeployment(("nova",), "block", state=state, former_digest=former_digest, read_digests=read_digests)
    observed = (KeyObservation(("nova",), NO_OVERRIDE, True, is_split=True), KeyObservation(("nova", "port"), "leaf"))
    keys = {entry.key: entry for entry in transitions.add_sync((old,), NodeObservation("1", observed), None, 5)}
    if state.is_outstanding and former_digest == "earlier":
        assert keys["nova",].used_digests >= {"earlier"}
    else:
        (leaf,) = keys.values()
        assert (leaf.key, leaf.state, leaf.is_unverified) == (("nova", "port"), state, old.is_unverified)
        assert leaf.used_digests == {"leaf" if digest else digest for digest in old.used_digests}
