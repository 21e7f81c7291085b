"""Compare the nodes' health before and after a batch, and with that of their peers (U34, U37, U43).

Fuel calls a deployment successful if every task has ended well, even if a service is down. So the nodes are observed.
``fuel.nodes.health`` describes each as a set of *items*, such as ``nova-api`` or ``haproxy:keystone-1``. This module
has the one rule for all of them: what was healthy before must be healthy after.

*Healthy* always means the same, before a batch and after it, and on its nodes as on their peers: the item is stable, as
``stability`` defines it. This module takes the samples, and waits no longer than that verdict needs.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.names import format_names, natural_sort_key
from configdb_sync.basics.common.wording import format_node_ids, group_by_line
from configdb_sync.core.deploy.clusters import CONTROL_PLANE, find_weak_items, list_peers
from configdb_sync.core.deploy.interruption import POLL_SECONDS, RolloutInterruptedError
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.plan import Batch, NodeCondition
from configdb_sync.core.deploy.report import (
    DegradedClusterError,
    RolloutFailedError,
    ServiceStoppedError,
    build_node_error,
    unwrap_results,
)
from configdb_sync.core.deploy.verify.stability import SETTLE_SECONDS, SUSPECT_SETTLE_SECONDS, HealthHistory
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.health import HealthSample, get_program, is_daemon
from configdb_sync.fuel.nodes.readiness import GALERA_ITEM, HOSTING_AGENTS, get_item_kind, is_hosted
from configdb_sync.fuel.nodes.services import NodeServices

MAX_WAIT_SECONDS = 150.0
"""The default limit of the wait after a batch. HAProxy takes Keystone back only after a minute of good replies."""

_STARTUP_SECONDS = 90.0
"""How long a daemon with good settings may take to reach RabbitMQ, or to get back into HAProxy."""

_MAX_WAIT_BEFORE_SECONDS = 2 * SETTLE_SECONDS
"""How long an item is watched before a batch. A single restart must not make it unstable."""

PAUSE_SECONDS = 2.0
"""The time between the end of a sample and the next one."""

_TRANSIENT_SERVICES = ("user@*", "*getty*", "tty[0-9]*", "systemd-*named", "systemd-localed", "systemd-timedated")
"""These start and stop with logins and requests."""

_WITHOUT_BUS = HealthSample(unchecked={"services": "that needs MCollective"})


@dataclass(frozen=True)
class HealthWait:
    """What a rollout is waiting for (U37). Each set has the health items of all the nodes.

    Attributes:
        node_ids: The nodes that have no verdict yet.
        seconds, limit: How long the wait has lasted, and how long it may.
        items: All that is awaited.
        missing, restarted: Those of the ``items`` that are not up, and the daemons that have got a new process.
        silent_ids: The nodes that have not replied to the last sample.
    """

    node_ids: tuple[str, ...]
    seconds: float
    limit: float
    items: frozenset[str] = frozenset()
    missing: frozenset[str] = frozenset()
    restarted: frozenset[str] = frozenset()
    silent_ids: tuple[str, ...] = ()


@dataclass
class HealthMonitor:
    """Checks the nodes of one rollout, and changes nothing on them. Its methods raise ``BusError``.

    Attributes:
        nodes: None if the nodes are directories.
        allowed_stops: The items or programs that may stop, as names or globs.
        timeout: The limit of the wait after a batch, in seconds.
        on_wait: Is called after each sample that leaves something to wait for.
        checked, unchecked: What it has checked after a batch, and what it could not, as pairs of node ID and text.
        unstable: By node ID, the items that were unstable before the node's batch, and have not recovered since.
    """

    nodes: NodeServices | None
    clock: Clock
    allowed_stops: Collection[str] = ()
    timeout: float = MAX_WAIT_SECONDS
    on_wait: Callable[[HealthWait], None] = lambda _: None
    checked: list[tuple[str, str]] = field(default_factory=list)
    unchecked: list[tuple[str, str]] = field(default_factory=list)
    unstable: dict[str, frozenset[str]] = field(default_factory=dict)
    _histories: dict[str, HealthHistory] = field(default_factory=lambda: defaultdict(HealthHistory), init=False)
    _wait_start: float = field(default=0.0, init=False)
    _timed_out_ids: set[str] = field(default_factory=set, init=False)

    def begin_watching(self, node_ids: Collection[str]) -> None:
        """Take a first sample of some nodes. What is still the same at their turn then needs no wait."""
        self._record([node_id for node_id in node_ids if node_id not in self._histories])

    def take_baseline(
        self, node_ids: Collection[str], down: Mapping[str, frozenset[str]], programs: Collection[str] | None = None
    ) -> dict[str, frozenset[str]]:
        """Return the items that must be healthy after a batch, by node ID. Raises ``RolloutFailedError``.

        They are those that are healthy now, and those that an earlier rollout has left ``down``. ``programs`` are those
        that the batch may restart, or None if it runs Fuel's tasks.
        """
        baseline = {}
        for node_id, health in unwrap_results(self._observe(node_ids), "list the services").items():
            at_risk = [item for item in health.healthy if _is_at_risk(item, programs)]
            if expected := self.drop_ignored({*at_risk, *down.get(node_id, ())}):
                baseline[node_id] = expected
            self.unchecked += [
                (node_id, f"{title} were not checked: {reason}") for title, reason in health.unchecked.items()
            ]
            self.unstable[node_id] = self.drop_ignored(health.unstable - expected)
            if broken := self.drop_ignored(health.unhealthy.union(health.reasons) - health.unstable - expected):
                self.unchecked.append((node_id, f"already unhealthy, so not checked: {health.describe(broken)}"))
        return baseline

    def take_peer_baseline(
        self, peer_ids: Collection[str], down: Mapping[str, frozenset[str]]
    ) -> dict[str, frozenset[str]]:
        """Return the replicas that must stay healthy on the other controllers, by ID of those that respond.

        One controller's tasks can harm the others, because they also change accounts and Pacemaker's resources. What
        is known to be ``down`` on a peer is left out, even if it is running at the moment.
        """
        return {
            peer_id: items
            for peer_id, health in self._observe(peer_ids).items()
            if isinstance(health, HealthSample)
            and (items := _drop_programs(filter(CONTROL_PLANE.is_replica, health.healthy), down.get(peer_id, ())))
        }

    def list_healthy(self, programs: Mapping[str, Collection[str]]) -> dict[str, frozenset[str]]:
        """Return the healthy items of some programs. Both are by node ID. Raises ``RolloutFailedError``.

        One sample is enough to show that a program has been started, unless it was being restarted all along.
        """
        started = {node_id: set(names) - self.list_unstable_programs(node_id) for node_id, names in programs.items()}
        return {
            node_id: frozenset(item for item in health.healthy if get_program(item) in started[node_id])
            for node_id, health in unwrap_results(self._sample(programs), "list the services").items()
        }

    def list_unstable_programs(self, node_id: str) -> set[str]:
        """Return the programs behind a node's ``unstable`` items."""
        return set(map(get_program, self.unstable.get(node_id, ())))

    def list_unmanaged_programs(self, node_id: str) -> frozenset[str]:
        """Return the programs that Pacemaker ran on a node but did not manage, when that was last sampled."""
        return self._histories[node_id].latest.unmanaged if node_id in self._histories else frozenset()

    def review_unstable(self, node_ids: Collection[str]) -> None:
        """Note which of the ``unstable`` items a batch has repaired on these nodes. It is not blamed for the others."""
        node_ids = [node_id for node_id in node_ids if self.unstable.get(node_id)]
        for node_id in node_ids:
            self._histories[node_id].known_unstable = frozenset()
        for node_id, health in self._observe(node_ids).items():
            repaired = self.unstable[node_id].intersection(() if isinstance(health, NodeError) else health.healthy)
            self.unstable[node_id] -= repaired
            if repaired:
                self.checked.append((node_id, f"stable again: {format_names(sorted(repaired))}"))
            if items := self.unstable[node_id]:
                self.unchecked.append((node_id, f"already unstable, and still not well: {format_names(sorted(items))}"))

    def find_stopped(
        self,
        expected: Mapping[str, frozenset[str]],
        batch_ids: Collection[str],
        check_interruption: Callable[[], None] | None = None,
    ) -> dict[str, frozenset[str] | NodeError]:
        """Wait for the expected items to be healthy. Return, by node ID, those that are not, or why that is unknown.

        A node's wait ends when all its items are stable, when one has clearly failed, or after the ``timeout``.
        ``check_interruption`` is called throughout, and may raise ``RolloutInterruptedError``. That then tells which
        items were not well.

        A router or DHCP server is expected only where Neutron wants it now: on another of these nodes if it has been
        moved there, and nowhere if a user has deleted it (U43).
        """
        if self.nodes is None or not expected:
            return dict.fromkeys(expected, NodeError("that needs MCollective"))
        required = {node_id: self.drop_ignored(items) for node_id, items in expected.items()}
        samples_before = {node_id: self.get_sample(node_id) for node_id in required}
        # Only what is seen after the batch counts, because a mark need not change when its daemon is restarted.
        histories = {node_id: self._histories[node_id].start_over() for node_id in required}
        self._histories.update(histories)

        def list_required(node_id: str) -> frozenset[str]:
            return required[node_id] - self.get_sample(node_id).list_unassigned(required[node_id])

        def find_problem(node_id: str) -> frozenset[str] | NodeError:
            history, items = histories[node_id], list_required(node_id)
            return history.list_failed(items) or history.error or items - history.stable

        def list_awaited(node_id: str) -> frozenset[str] | None:
            history, items = histories[node_id], list_required(node_id)
            return items - history.stable if find_problem(node_id) and not history.list_failed(items) else None

        try:
            self._timed_out_ids = self._watch(required, list_awaited, self.timeout, check_interruption)
            departed = {item for node_id, items in required.items() for item in items - list_required(node_id)}
            if departed and not any(map(find_problem, required)):
                # The peers may have passed before Neutron moved anything to them, so they are sampled again.
                for node_id in required:
                    kinds = self.get_sample(node_id).listed_kinds | samples_before[node_id].listed_kinds
                    arrivals = {item for item in departed if get_item_kind(item) in kinds}
                    required[node_id] |= arrivals - samples_before[node_id].unhealthy
                self._timed_out_ids = self._watch(required, list_awaited, self.timeout, check_interruption)
        except RolloutInterruptedError as error:
            self._record([node_id for node_id in required if list_awaited(node_id) is not None])
            # Who raises the limit expects a slower start.
            is_starting = self.clock.monotonic() < self._wait_start + _STARTUP_SECONDS + self.timeout - MAX_WAIT_SECONDS
            error.unwell = {
                node_id: items
                for node_id, history in histories.items()
                if not history.is_silent
                and (items := history.list_unwell(list_required(node_id), is_starting=is_starting))
            }
            raise
        stopped = {}
        for node_id, history in histories.items():
            if problem := find_problem(node_id):
                stopped[node_id] = problem
            elif node_id in batch_ids:  # A peer has passed only a part.
                self.checked.append((node_id, ", ".join(history.latest.checked)))
                self.unchecked += [
                    (node_id, f"{agent} was not checked, because Neutron has assigned nothing to it")
                    for agent in _list_idle_agents(samples_before[node_id], history.latest)
                ]
        return stopped

    def describe_stopped(
        self, stopped: Mapping[str, frozenset[str] | NodeError], *, is_rollback: bool = False
    ) -> Iterator[RolloutFailedError]:
        """Yield the errors for the last result of ``find_stopped``."""
        node_ids_by_items = defaultdict(list)
        for node_id, result in stopped.items():
            if isinstance(result, NodeError):
                yield build_node_error(node_id, "check the services", result)
            else:
                node_ids_by_items[self.get_sample(node_id).describe(result)].append(node_id)
        remark = "even after the rollback" if is_rollback else "but healthy before the deployment"
        for items, node_ids in node_ids_by_items.items():
            advice = "If the stop is intended, name it in `allow_stop`, and add `retry`"
            if is_rollback:
                advice = (
                    "The cause is probably another change to its files since it last started, and not the override."
                    " Correct that and start the service, then give `retry`"
                )
            if self._timed_out_ids.intersection(node_ids):
                advice += f". If it needs more than {self.timeout:.0f} seconds, give `health_timeout` and `retry`"
            yield ServiceStoppedError(
                f"down on {format_node_ids(node_ids)}, {remark}: {items}",
                hint=f"see the service's log there. {advice}",
            )

    def recheck_outages(self, journal: RolloutJournal, is_online: Mapping[str, bool]) -> None:
        """Take the items that are healthy again out of the journal. An empty one costs no request.

        ``is_online`` has all nodes of the environment. The items of any other node are forgotten.
        """
        entry = journal.load()
        down = {node_id: items for node_id, items in entry.stopped_services.items() if node_id in is_online}
        node_ids = [node_id for node_id, items in down.items() if items and is_online[node_id]]
        self._watch_suspects({node_id: down[node_id] for node_id in node_ids})
        for node_id in node_ids:
            if not self._histories[node_id].error:
                down[node_id] -= self._histories[node_id].stable
                down[node_id] -= self.get_sample(node_id).list_unassigned(down[node_id])
        journal.replace_stopped(entry, {node_id: items for node_id, items in down.items() if items})

    def find_crashed(self, marks: Mapping[str, Mapping[str, str]]) -> dict[str, frozenset[str] | NodeError]:
        """Like ``find_stopped``, for daemons that were seen with these marks before Fuel's own deployment (U42).

        ``marks`` is by node ID and item. A daemon that still has its process needs no wait.
        """
        self._record(marks)
        errors: dict[str, frozenset[str] | NodeError] = {}
        restarted = {}
        for node_id, node_marks in marks.items():
            history = self._histories[node_id]
            if history.is_silent and history.error:
                errors[node_id] = history.error
            elif items := self.drop_ignored(dict(node_marks.items() - history.latest.healthy.items())):
                restarted[node_id] = items
                history.suspects |= items
        return errors | self.find_stopped(restarted, ())

    def get_sample(self, node_id: str) -> HealthSample:
        """Return the last sample that a node has sent. It is empty if the node has never responded."""
        return self._histories[node_id].latest

    def _watch_suspects(self, suspects: Mapping[str, frozenset[str]]) -> None:
        """Watch items that may be crashing slowly, by node ID, until each is stable, is gone or has been restarted."""
        for node_id, items in suspects.items():
            self._histories[node_id].suspects |= items

        def list_awaited(node_id: str) -> frozenset[str] | None:
            history = self._histories[node_id]
            running = suspects[node_id].intersection(history.latest.healthy, history.unsettled)
            return _drop_programs(running, history.list_restarted(running)) or None

        self._watch(suspects, list_awaited, SUSPECT_SETTLE_SECONDS)

    def check_peers(
        self, batches: Sequence[Batch], members: Mapping[str, frozenset[str]], conditions: Mapping[str, NodeCondition]
    ) -> None:
        """Raise ``DegradedClusterError`` if one of the batches would take a member out of a weak cluster.

        ``members`` is as in ``RolloutPlan``, and ``conditions`` has the present state of all nodes.
        """
        members = {node_id: roles for node_id, roles in members.items() if node_id in conditions}
        pairs = list(_pair_with_peers(batches, members, conditions))
        problems = {}
        for node_id, peer_id in pairs:
            if not conditions[peer_id].is_online:
                problems[peer_id] = "offline"
            elif items := self.drop_ignored(_drop_programs(conditions[peer_id].down, conditions[node_id].down)):
                problems[peer_id] = f"unhealthy: {format_names(sorted(items))}"
        direct_ids = {node_id for batch in batches if batch.is_direct for node_id in batch.keys}
        problems = problems or self._find_weak_peers(pairs, members, direct_ids)
        if problems:
            refused_ids = list(dict.fromkeys(node_id for node_id, peer_id in pairs if peer_id in problems))
            raise DegradedClusterError(
                f"deploying {format_node_ids(refused_ids)} would weaken a cluster in which another member is"
                f" {'; '.join(group_by_line(problems.items()))}",
                hint="repair that member first; if an override does that, deploy it there alone with `node`. To go on"
                " at the risk of an outage, give `allow_degraded`",
            )

    def _find_weak_peers(
        self, pairs: Sequence[tuple[str, str]], members: Mapping[str, frozenset[str]], direct_ids: Collection[str]
    ) -> dict[str, str]:
        """Return what is wrong with each peer that cannot stand in for its node. The ``direct_ids`` run no tasks."""
        samples = self._observe({node_id for pair in pairs for node_id in pair})
        # A daemon that crashes on a peer may do the same on the node, only more slowly. Then the node may go on.
        suspects: dict[str, frozenset[str]] = defaultdict(frozenset)
        for node_id, peer_id in pairs:
            own, peer = samples[node_id], samples[peer_id]
            if isinstance(own, NodeError) or isinstance(peer, NodeError):
                continue
            if items := frozenset(own.healthy) - _drop_programs(own.healthy, self.drop_ignored(peer.unstable)):
                suspects[node_id] |= items
        if suspects:
            self._watch_suspects(suspects)
            samples = {**samples, **{node_id: self._histories[node_id].summarize() for node_id in suspects}}

        problems = {}
        for node_id, peer_id in pairs:
            own, peer = samples[node_id], samples[peer_id]
            if isinstance(own, NodeError):
                continue  # That stops the node's own batch, when its baseline is taken.
            if isinstance(peer, NodeError):
                problems[peer_id] = f"unreachable: {peer.message}"
                continue
            items = self.drop_ignored(find_weak_items(own, members[node_id], peer, members[peer_id]))
            if node_id in direct_ids:
                items -= {GALERA_ITEM}  # Only Fuel's tasks can restart the database.
            if items:
                problems[peer_id] = f"unhealthy: {peer.describe(items)}"
        return problems

    def _observe(self, node_ids: Collection[str]) -> Mapping[str, HealthSample | NodeError]:
        """Return what is stable on the nodes. There is no wait for those that are as they were last observed."""

        def list_awaited(node_id: str) -> frozenset[str] | None:
            history = self._histories[node_id]
            items = self.drop_ignored(history.unsettled - history.known_unstable)
            return items if items or history.error else None

        has_suspects = any(self._histories[node_id].suspects for node_id in node_ids)
        limit = SUSPECT_SETTLE_SECONDS + SETTLE_SECONDS if has_suspects else _MAX_WAIT_BEFORE_SECONDS
        for node_id in self._watch(node_ids, list_awaited, limit):
            history = self._histories[node_id]
            if not history.error:
                history.known_unstable |= history.unsettled
        return {node_id: self._histories[node_id].summarize() for node_id in node_ids}

    def _watch(
        self,
        node_ids: Collection[str],
        list_awaited: Callable[[str], frozenset[str] | None],
        limit: float,
        check_interruption: Callable[[], None] | None = None,
    ) -> set[str]:
        """Sample each node until ``list_awaited`` gives None for it. Return those left after ``limit`` seconds."""
        began, ended = self._record(node_ids)
        # The limit is counted like an item's time, so that slow samples cannot use it up before there is evidence.
        self._wait_start = ended
        fewest_hosted = None
        while True:
            awaited = {node_id: items for node_id in node_ids if (items := list_awaited(node_id)) is not None}
            # An agent needs many minutes for hundreds of routers, and a rollback would make it start again. So the
            # limit starts over as long as it makes progress.
            hosted_count = sum(is_hosted(item) for items in awaited.values() for item in items)
            if hosted_count and (fewest_hosted is None or hosted_count < fewest_hosted):
                self._wait_start, fewest_hosted = ended, hosted_count
            if not awaited or began >= self._wait_start + limit:
                return set(awaited)
            self.on_wait(self._describe_wait(awaited, ended - self._wait_start, limit))
            self._sleep_until(self._schedule_sample(awaited, began, ended), check_interruption)
            node_ids = list(awaited)
            began, ended = self._record(node_ids)

    def _schedule_sample(self, awaited: Mapping[str, frozenset[str]], began: float, ended: float) -> float:
        """Return when the next sample should begin, given the times of the last one."""
        next_begin = ended + PAUSE_SECONDS
        next_end = next_begin + (ended - began)
        # A sample that is still running when a node is due would only delay its verdict.
        due_times = (self._histories[node_id].predict_settling(items) for node_id, items in awaited.items())
        return max((due for due in due_times if due is not None and due < next_end), default=next_begin)

    def _sleep_until(self, end: float, check_interruption: Callable[[], None] | None) -> None:
        while True:
            if check_interruption:
                check_interruption()
            if (remaining := end - self.clock.monotonic()) <= 0:
                return
            self.clock.sleep(min(remaining, POLL_SECONDS))

    def _describe_wait(self, awaited: Mapping[str, frozenset[str]], seconds: float, limit: float) -> HealthWait:
        node_ids = tuple(sorted(awaited, key=natural_sort_key))
        silent_ids = tuple(node_id for node_id in node_ids if self._histories[node_id].is_silent)
        pairs = [(self._histories[node_id], items) for node_id, items in awaited.items() if node_id not in silent_ids]
        return HealthWait(
            node_ids,
            seconds,
            limit,
            items=frozenset(item for _, items in pairs for item in items),
            missing=frozenset(item for history, items in pairs for item in items.difference(history.latest.healthy)),
            restarted=frozenset(item for history, items in pairs for item in history.list_restarted(items)),
            silent_ids=silent_ids,
        )

    def _record(self, node_ids: Collection[str]) -> tuple[float, float]:
        """Add a sample to the nodes' histories, and return when it began and ended."""
        began = self.clock.monotonic()
        samples = self._sample(node_ids)
        ended = self.clock.monotonic()
        for node_id, sample in samples.items():
            self._histories[node_id].add(sample, began, ended)
        return began, ended

    def _sample(self, node_ids: Collection[str]) -> Mapping[str, HealthSample | NodeError]:
        if self.nodes is None:
            return dict.fromkeys(node_ids, _WITHOUT_BUS)
        return self.nodes.check_health(node_ids)

    def may_stop(self, item: str) -> bool:
        """Return whether an item need not stay healthy. A program's name covers its resource and connection too."""
        globs = (*_TRANSIENT_SERVICES, *self.allowed_stops)
        return any(fnmatchcase(item, glob) or fnmatchcase(get_program(item), glob) for glob in globs)

    def drop_ignored(self, items: Iterable[str]) -> frozenset[str]:
        """Return the items without those that may stop."""
        return frozenset(item for item in items if not self.may_stop(item))


def _is_at_risk(item: str, programs: Collection[str] | None) -> bool:
    """Return whether a batch that may restart some programs, or any for None, is to blame if an item is lost (U43)."""
    if is_hosted(item):
        # A user can break a router at any time, which must not roll back an option of Nova.
        return programs is None or get_program(item) in programs
    # A backup can desync a database at any time. HAProxy's row shows whether the database itself has come back.
    return item != GALERA_ITEM


def _list_idle_agents(before: HealthSample, after: HealthSample) -> list[str]:
    """Return Neutron's agents that were restarted between two samples, but have nothing that shows that they work."""
    restarted = {get_program(item) for item, _ in after.healthy.items() - before.healthy.items() if is_daemon(item)}
    idle_kinds = after.listed_kinds.difference(map(get_item_kind, (*after.healthy, *after.unhealthy)))
    return sorted(restarted.intersection(HOSTING_AGENTS[kind] for kind in idle_kinds))


def _drop_programs(items: Iterable[str], other_items: Iterable[str]) -> frozenset[str]:
    """Return the items without the other ones, and without what their daemons provide, such as a connection."""
    other_items = set(other_items)
    programs = {get_program(item) for item in other_items if is_daemon(item)}
    return frozenset(item for item in items if item not in other_items and get_program(item) not in programs)


def _pair_with_peers(
    batches: Sequence[Batch], members: Mapping[str, frozenset[str]], conditions: Mapping[str, NodeCondition]
) -> Iterator[tuple[str, str]]:
    """Yield each node of the batches with each peer that must already be well now."""
    # A peer in an earlier batch may be repaired by it. It is judged when the node's own batch is about to start.
    deployed_ids: set[str] = set()
    paired_roles = set()
    for batch in batches:
        deployed_ids.update(batch.keys)
        member_ids = [node_id for node_id in batch.node_ids if node_id in members]
        is_repair = bool(member_ids) and all(conditions[node_id].down for node_id in member_ids)
        keys = [key for node_keys in batch.keys.values() for key in node_keys]
        is_going_back = is_repair and bool(keys) and all(key.is_removed for key in keys)
        for node_id in () if is_going_back else member_ids:
            if members[node_id] not in paired_roles:  # A later node with the same roles has no other peers.
                paired_roles.add(members[node_id])
                yield from ((node_id, peer) for peer in list_peers([node_id], members) if peer not in deployed_ids)
        if is_repair:
            return  # What would stop a later batch must not prevent the repair.
