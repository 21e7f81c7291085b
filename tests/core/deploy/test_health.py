"""When an item counts as healthy, and when a cluster can spare a member."""

from collections.abc import Callable
from dataclasses import dataclass, replace

import pytest

from configdb_sync.core.deploy.interruption import RolloutInterruptedError
from configdb_sync.core.deploy.journal import JournalEntry
from configdb_sync.core.deploy.plan import Batch, ChangedKey, NodeCondition
from configdb_sync.core.deploy.report import DegradedClusterError
from configdb_sync.core.deploy.verify.health import MAX_WAIT_SECONDS, PAUSE_SECONDS, HealthMonitor
from configdb_sync.core.deploy.verify.stability import PROVEN_AGE_SECONDS, SETTLE_SECONDS
from configdb_sync.errors import NodeError
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, MemoryCloud
from tests.support.clocks import ManualClock
from tests.support.node_services import ServiceBus

ITEMS = frozenset({SERVICE})
MEMBERS = dict.fromkeys("123", frozenset({"controller"}))
WELL, DOWN, OFFLINE = NodeCondition(), NodeCondition(down=ITEMS), NodeCondition(is_online=False)
CHANGE = ChangedKey(("a",), ("a",), "digest")
REMOVAL = replace(CHANGE, is_removed=True)


@dataclass
class EventClock(ManualClock):
    """Runs an action after each wait."""

    action: Callable[[], object] = lambda: None

    def sleep(self, seconds: float) -> None:
        super().sleep(seconds)
        self.action()


@pytest.fixture
def bus() -> ServiceBus:
    bus = ServiceBus()
    for node_id in MEMBERS:
        bus.nodes[node_id].start(SERVICE)
    return bus


def check_peers(bus: ServiceBus, batches: list[Batch], conditions: list[NodeCondition]) -> None:
    HealthMonitor(bus.services, ManualClock()).check_peers(
        batches, MEMBERS, dict(zip(MEMBERS, conditions, strict=True))
    )


class TestFindStopped:
    def test_service_must_keep_its_process_for_a_while(self, bus: ServiceBus) -> None:
        clock = ManualClock()
        assert HealthMonitor(bus.services, clock).find_stopped({"1": ITEMS}, "1") == {}
        assert clock.elapsed == SETTLE_SECONDS

    def test_service_that_keeps_getting_a_new_process_is_stopped(self, bus: ServiceBus) -> None:
        bus.nodes["2"].crashing.add(SERVICE)
        clock = ManualClock()
        assert HealthMonitor(bus.services, clock).find_stopped({"1": ITEMS, "2": ITEMS}, "12") == {"2": ITEMS}
        assert clock.elapsed == SETTLE_SECONDS  # Node 1 gets its own verdict.
        assert (bus.calls[0][1], bus.calls[-1][1]) == (["1", "2"], ["1"])

    @pytest.mark.parametrize("sample_seconds", [0.1, 0.7, 1.5])
    @pytest.mark.parametrize("ready_at", [0.5, 3, 7.9, 61])
    def test_wait_ends_within_30_seconds_of_the_last_item_coming_up(
        self, bus: ServiceBus, sample_seconds: float, ready_at: float
    ) -> None:
        clock, item = ManualClock(), f"rabbitmq:{SERVICE}"

        def take_time() -> None:
            if clock.elapsed >= ready_at:
                bus.nodes["1"].items.add(item)
            clock.advance(sample_seconds)

        bus.on_call = take_time
        assert HealthMonitor(bus.services, clock).find_stopped({"1": ITEMS | {item}}, "1") == {}
        assert SETTLE_SECONDS <= clock.elapsed - ready_at <= 30

    def test_slow_samples_do_not_use_up_the_wait_before_a_batch(self, bus: ServiceBus) -> None:
        clock = ManualClock()
        bus.on_call = lambda: clock.advance(60)
        assert HealthMonitor(bus.services, clock).take_baseline("1", {}) == {"1": ITEMS}

    @pytest.mark.parametrize("is_starting", [False, True])
    def test_only_a_service_that_may_still_come_gets_the_whole_time(self, bus: ServiceBus, is_starting: bool) -> None:
        bus.nodes["1"].stop(SERVICE)
        bus.nodes["1"].starting = {SERVICE} if is_starting else set()
        clock = ManualClock()
        monitor = HealthMonitor(bus.services, clock)
        (error,) = monitor.describe_stopped(monitor.find_stopped({"1": ITEMS}, "1"), Batch({}))
        assert clock.elapsed == MAX_WAIT_SECONDS if is_starting else clock.elapsed < SETTLE_SECONDS
        assert ("the `health_timeout` of 150 s" in error.message) == is_starting

    def test_time_counts_only_from_the_first_reply(self, bus: ServiceBus) -> None:
        bus.nodes["1"].is_reachable = False
        clock = EventClock(action=lambda: setattr(bus.nodes["1"], "is_reachable", True))
        assert HealthMonitor(bus.services, clock).find_stopped({"1": ITEMS}, "1") == {}
        assert clock.elapsed == PAUSE_SECONDS + SETTLE_SECONDS

    def test_nothing_passes_without_the_bus(self) -> None:
        assert isinstance(HealthMonitor(None, ManualClock()).find_stopped({"1": ITEMS}, "1")["1"], NodeError)


class TestInterruptedWait:
    """Only what a daemon with good settings never does counts against a value."""

    def interrupt(self, bus: ServiceBus, items: set[str], seconds: float, action: Callable[[], object]) -> set[str]:
        """Return what is blamed on node 1 after some seconds. The action happens right after the first sample."""
        actions = [action]
        clock = EventClock(action=lambda: actions and actions.pop()())

        def check_interruption() -> None:
            if clock.elapsed >= seconds:
                raise RolloutInterruptedError("a test")

        with pytest.raises(RolloutInterruptedError) as raised:
            HealthMonitor(bus.services, clock).find_stopped({"1": frozenset(items)}, "1", check_interruption)
        return set(raised.value.unwell.get("1", ()))

    @pytest.mark.parametrize("item", [f"rabbitmq:{SERVICE}", f"haproxy:{SERVICE}", f"pacemaker:p_{SERVICE}"])
    def test_item_that_has_just_come_up_is_not_blamed(self, bus: ServiceBus, item: str) -> None:
        assert self.interrupt(bus, {item}, 15, lambda: bus.nodes["1"].items.add(item)) == set()

    @pytest.mark.parametrize("item", [f"rabbitmq:{SERVICE}", f"haproxy:{SERVICE}"])
    @pytest.mark.parametrize(("seconds", "is_blamed"), [(5, False), (70, False), (100, True)])
    def test_what_a_daemon_provides_may_be_missing_while_it_starts(
        self, bus: ServiceBus, item: str, seconds: int, is_blamed: bool
    ) -> None:
        bus.nodes["1"].items.add(item)  # HAProxy notices a restart only with its next check.
        blamed = self.interrupt(bus, {SERVICE, item}, seconds, bus.nodes["1"].items.clear)
        assert blamed == ({item} if is_blamed else set())

    @pytest.mark.parametrize("event", ["stop", "restart"])
    @pytest.mark.parametrize("seconds", [5, 14])
    def test_daemon_that_has_stopped_or_crashed_is_blamed(self, bus: ServiceBus, event: str, seconds: float) -> None:
        assert self.interrupt(bus, {SERVICE}, seconds, lambda: getattr(bus.nodes["1"], event)(SERVICE)) == {SERVICE}

    def test_node_that_has_already_failed_is_blamed_too(self, bus: ServiceBus) -> None:
        clock = ManualClock()
        bus.nodes["2"].crashing.add(SERVICE)

        def check_interruption() -> None:
            if clock.elapsed >= SETTLE_SECONDS - 1:
                raise RolloutInterruptedError("a test")

        with pytest.raises(RolloutInterruptedError) as raised:
            HealthMonitor(bus.services, clock).find_stopped({"1": ITEMS, "2": ITEMS}, "12", check_interruption)
        assert raised.value.unwell == {"2": ITEMS}


class TestRollout:
    @pytest.mark.parametrize(("age", "wait_count"), [(PROVEN_AGE_SECONDS - 1, 1), (PROVEN_AGE_SECONDS, 0)])
    def test_only_young_daemons_are_watched_before_the_first_batch(
        self, computes: MemoryCloud, age: int, wait_count: int
    ) -> None:
        for node in computes.nodes.values():
            node.age = age
        computes.override(OPTION, 60, "123")
        report = computes.deploy()
        assert computes.clock.elapsed == (wait_count + len(report.plan.batches)) * SETTLE_SECONDS

    def test_time_before_the_confirmation_counts_for_the_baseline(self, computes: MemoryCloud) -> None:
        def confirm_slowly(_: object) -> bool:
            computes.clock.advance(30)
            return True

        computes.override(OPTION, 60, "1")
        computes.deploy(confirm=confirm_slowly)
        assert computes.clock.elapsed == 30 + SETTLE_SECONDS

    def test_crash_loop_that_begins_after_the_first_sample_is_not_held_against_a_later_batch(
        self, computes: MemoryCloud
    ) -> None:
        def confirm(_: object) -> bool:
            computes.nodes["3"].crashing.add(SERVICE)
            return True

        computes.override(OPTION, 60, "123")
        report = computes.deploy(confirm=confirm)
        assert (report.errors, report.has_unchecked) == ((), True)

    def test_way_back_keeps_a_raised_limit(self, computes: MemoryCloud) -> None:
        computes.override("workers", BAD, "1")
        assert "--health-timeout 10m" in str(computes.deploy(health_seconds=600).way_back)

    def test_maintenance_mode_is_named_as_the_reason_to_stop(self, controllers: MemoryCloud) -> None:
        for node in controllers.nodes.values():
            node.items.add(f"pacemaker:p_{SERVICE}")
            node.unmanaged.add(SERVICE)
        controllers.override(OPTION, 60, "123")
        report = controllers.deploy()
        assert "Pacemaker is in maintenance mode on node 1" in report.errors[-1].message
        assert (report.unstarted_ids, report.failures) == (["2", "3"], ())


class TestCheckPeers:
    @pytest.mark.parametrize(
        ("conditions", "keys"),
        [
            pytest.param([WELL, WELL, OFFLINE], (CHANGE,), id="peer offline"),
            pytest.param([WELL, WELL, DOWN], (CHANGE,), id="peer left down"),
            pytest.param([WELL, WELL, OFFLINE], (REMOVAL,), id="removal on a healthy node"),
            pytest.param([DOWN, WELL, OFFLINE], (REMOVAL, CHANGE), id="repair with a new value"),
            pytest.param([DOWN, WELL, OFFLINE], (), id="repair without a key"),
        ],
    )
    def test_refuses(self, bus: ServiceBus, conditions: list[NodeCondition], keys: tuple[ChangedKey, ...]) -> None:
        with pytest.raises(DegradedClusterError):
            check_peers(bus, [Batch({"1": keys})], conditions)

    @pytest.mark.parametrize(
        ("conditions", "batches"),
        [
            pytest.param([DOWN, DOWN, DOWN], [Batch({"1": (CHANGE,)})], id="down everywhere"),
            pytest.param([DOWN, WELL, OFFLINE], [Batch({"1": (REMOVAL,)}), Batch({"2": (REMOVAL,)})], id="way back"),
        ],
    )
    def test_allows_a_repair(self, bus: ServiceBus, conditions: list[NodeCondition], batches: list[Batch]) -> None:
        check_peers(bus, batches, conditions)

    def test_refuses_if_a_peer_does_not_respond(self, bus: ServiceBus) -> None:
        bus.nodes["3"].is_reachable = False
        with pytest.raises(DegradedClusterError, match="unreachable"):
            check_peers(bus, [Batch({"1": (CHANGE,)})], [WELL] * 3)


class TestRecheckOutages:
    @pytest.fixture(autouse=True)
    def _restart(self, computes: MemoryCloud) -> None:
        for node in computes.nodes.values():
            node.restart(SERVICE)

    def test_old_daemon_does_not_vouch_for_its_connection(self, computes: MemoryCloud) -> None:
        node, item = computes.nodes["1"], f"rabbitmq:{SERVICE}"
        node.age, node.items = 3600, {item}
        journal = computes.transactions.journal
        journal.save(JournalEntry(stopped_services={"1": frozenset({SERVICE, item})}))
        monitor = HealthMonitor(computes.bus.services, EventClock(action=lambda: node.broken_items.add(item)))
        monitor.recheck_outages(journal, {"1": True})
        assert journal.load().stopped_services == {"1": {item}}

    def test_outage_ends_only_once_the_service_has_stayed_up(self, computes: MemoryCloud) -> None:
        def fail() -> None:
            computes.nodes["2"].restart(SERVICE)
            computes.nodes["3"].is_reachable = False

        journal = computes.transactions.journal
        journal.save(JournalEntry(stopped_services=dict.fromkeys("123", ITEMS)))
        monitor = HealthMonitor(computes.bus.services, EventClock(action=fail))
        monitor.recheck_outages(journal, dict.fromkeys("123", True))
        assert journal.load().stopped_services == {"2": ITEMS, "3": ITEMS}

    def test_what_a_rollout_has_recorded_meanwhile_is_kept(self, computes: MemoryCloud) -> None:
        journal, newer = computes.transactions.journal, JournalEntry(stopped_services={"2": ITEMS})
        journal.save(JournalEntry(stopped_services={"1": ITEMS}))
        monitor = HealthMonitor(computes.bus.services, EventClock(action=lambda: journal.save(newer)))
        monitor.recheck_outages(journal, {"1": True})
        assert journal.load() == newer
