"""Compare the nodes' health before and after a batch, and with that of their peers (U34, U37).

Fuel calls a deployment successful if every task has ended well, even if a service is down. So the nodes are observed.
``fuel.nodes.health`` describes each as a set of *items*, such as ``nova-api`` or ``haproxy:keystone-1``. This module
has the one rule for all of them: what was healthy before must be healthy after.

A daemon that crashes and is started again looks healthy in most single samples. So *healthy* always means the same,
before a batch and after it, and on its nodes as on their peers: the item has kept its mark for ``SETTLE_SECONDS``.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.names import format_names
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
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.health import HealthSample, get_program, is_daemon
from configdb_sync.fuel.nodes.services import NodeServices

SETTLE_SECONDS = 22.0
"""How long an item must stay healthy. A daemon that crashes on a bad setting runs for a moment after each start, and
Pacemaker looks at it only every 20 seconds."""

MAX_WAIT_SECONDS = 150.0
"""How long an item may take to become healthy. HAProxy takes Keystone back only after a minute of good replies."""

_STARTUP_SECONDS = 90.0
"""How long a daemon with good settings may take to reach RabbitMQ, or to get back into HAProxy."""

_MAX_PERIODS_BEFORE = 2
"""How often an item is watched for ``SETTLE_SECONDS`` before a batch. A single restart must not make it unstable."""

_TRANSIENT_SERVICES = ("user@*", "*getty*", "tty[0-9]*", "systemd-*named", "systemd-localed", "systemd-timedated")
"""These start and stop with logins and requests."""

_WITHOUT_BUS = HealthSample(unchecked={"services": "that needs MCollective"})


@dataclass
class HealthMonitor:
    """Checks the nodes of one rollout, and changes nothing on them. Its methods raise ``BusError``.

    Attributes:
        nodes: None if the nodes are directories.
        allowed_stops: The items or programs that may stop, as names or globs.
        checked, unchecked: What it has checked after a batch, and what it could not, as pairs of node ID and text.
        unstable: By node ID, the items that were unstable before the node's batch, and have not recovered since.
    """

    nodes: NodeServices | None
    clock: Clock
    allowed_stops: Collection[str] = ()
    checked: list[tuple[str, str]] = field(default_factory=list)
    unchecked: list[tuple[str, str]] = field(default_factory=list)
    unstable: dict[str, frozenset[str]] = field(default_factory=dict)
    _observed: dict[str, HealthSample] = field(default_factory=dict, init=False)

    def take_baseline(self, node_ids: Collection[str], down: Mapping[str, frozenset[str]]) -> dict[str, frozenset[str]]:
        """Return the items that must be healthy after a batch, by node ID. Raises ``RolloutFailedError``.

        They are those that are healthy now, and those that an earlier rollout has left ``down``.
        """
        baseline = {}
        for node_id, health in unwrap_results(self._observe(node_ids), "list the services").items():
            if expected := self.drop_ignored({*health.healthy, *down.get(node_id, ())}):
                baseline[node_id] = expected
            self.unchecked += [
                (node_id, f"{title} were not checked: {reason}") for title, reason in health.unchecked.items()
            ]
            self.unstable[node_id] = self.drop_ignored(health.unstable - expected)
            if broken := self.drop_ignored(health.unhealthy - health.unstable - expected):
                self.unchecked.append((node_id, f"already unhealthy, so not checked: {format_names(sorted(broken))}"))
        return baseline

    def take_peer_baseline(self, peer_ids: Collection[str]) -> dict[str, frozenset[str]]:
        """Return the replicas that must stay healthy on the other controllers, by ID of those that respond.

        One controller's tasks can harm the others, because they also change accounts and Pacemaker's resources.
        """
        return {
            peer_id: items
            for peer_id, health in self._observe(peer_ids).items()
            if isinstance(health, HealthSample)
            and (items := frozenset(filter(CONTROL_PLANE.is_replica, health.healthy)))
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

    def review_unstable(self, node_ids: Collection[str]) -> None:
        """Note which of the ``unstable`` items a batch has repaired on these nodes. It is not blamed for the others."""
        node_ids = [node_id for node_id in node_ids if self.unstable.get(node_id)]
        for node_id in node_ids:
            if node_id in self._observed and self._observed[node_id].unstable:
                del self._observed[node_id]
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

        ``check_interruption`` is called throughout the wait, and may raise ``RolloutInterruptedError``. That then
        tells which items were not well.
        """
        if self.nodes is None or not expected:
            return dict.fromkeys(expected, NodeError("that needs MCollective"))
        began = self.clock.monotonic()
        deadline = began + MAX_WAIT_SECONDS
        first = previous = self._sample(expected)
        while True:
            try:
                self._settle(check_interruption)
            except RolloutInterruptedError as error:
                error.unwell = self._find_unwell(expected, {node_id: first[node_id] for node_id in previous}, began)
                raise
            current = self._sample(previous)
            stopped = {}
            for node_id, health in current.items():
                observed = _combine([previous[node_id], health])
                if isinstance(observed, HealthSample) and not self.drop_ignored(observed.unstable):
                    self._observed[node_id] = observed
                if result := _find_missing(self.drop_ignored(expected[node_id]), observed):
                    stopped[node_id] = result
                elif isinstance(health, HealthSample) and node_id in batch_ids:  # A peer has passed only a part.
                    self.checked.append((node_id, ", ".join(health.checked)))
            if not stopped or self.clock.monotonic() >= deadline:
                return stopped
            previous = {node_id: current[node_id] for node_id in stopped}

    def _find_unwell(
        self, expected: Mapping[str, frozenset[str]], first: Mapping[str, HealthSample | NodeError], began: float
    ) -> dict[str, frozenset[str]]:
        """Return, by node ID, the items that a wait has shown to be broken, although it is cut short.

        A daemon must be running, and must not have been started again since the ``first`` sample. What follows from a
        running daemon, such as its connection, is missing after every restart, and so gets ``_STARTUP_SECONDS``.
        """
        is_starting = self.clock.monotonic() < began + _STARTUP_SECONDS
        unwell = {}
        for node_id, current in self._sample(first).items():
            if isinstance(current, NodeError):
                continue
            earlier = first[node_id]
            old_marks = current.healthy if isinstance(earlier, NodeError) else earlier.healthy
            restarted = {item for item, mark in current.healthy.items() if old_marks.get(item, mark) != mark}
            items = self.drop_ignored(expected[node_id])
            missing = items.difference(current.healthy)
            broken_daemons = frozenset(filter(is_daemon, missing | (items & restarted)))
            if broken := broken_daemons if is_starting else broken_daemons | missing:
                unwell[node_id] = broken
        return unwell

    def _settle(self, check_interruption: Callable[[], None] | None) -> None:
        if check_interruption is None:
            self.clock.sleep(SETTLE_SECONDS)
            return
        for _ in range(math.ceil(SETTLE_SECONDS / POLL_SECONDS)):
            check_interruption()
            self.clock.sleep(POLL_SECONDS)

    def recheck_outages(self, journal: RolloutJournal, is_online: Mapping[str, bool]) -> None:
        """Take the items that are healthy again out of the journal. An empty one costs no request.

        ``is_online`` has all nodes of the environment. The items of any other node are forgotten.
        """
        entry = journal.load()
        down = {node_id: items for node_id, items in entry.stopped_services.items() if node_id in is_online}
        first = self._sample([node_id for node_id, items in down.items() if items and is_online[node_id]])
        recovering_ids = [
            node_id
            for node_id, health in first.items()
            if isinstance(health, HealthSample) and not down[node_id].isdisjoint(health.healthy)
        ]
        if recovering_ids:
            self.clock.sleep(SETTLE_SECONDS)
        for node_id, health in self._sample(recovering_ids).items():
            result = _find_missing(down[node_id], _combine([first[node_id], health]))
            if not isinstance(result, NodeError):
                down[node_id] = result
        journal.replace_stopped(entry, {node_id: items for node_id, items in down.items() if items})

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
            elif items := self.drop_ignored(conditions[peer_id].down - conditions[node_id].down):
                problems[peer_id] = f"unhealthy: {format_names(sorted(items))}"
        problems = problems or self._find_weak_peers(pairs, members)
        if problems:
            refused_ids = list(dict.fromkeys(node_id for node_id, peer_id in pairs if peer_id in problems))
            raise DegradedClusterError(
                f"deploying {format_node_ids(refused_ids)} would weaken a cluster in which another member is"
                f" {'; '.join(group_by_line(problems.items()))}",
                hint="repair that member first; if an override does that, deploy it there alone with `node`. To go on"
                " at the risk of an outage, give `allow_degraded`",
            )

    def _find_weak_peers(
        self, pairs: Sequence[tuple[str, str]], members: Mapping[str, frozenset[str]]
    ) -> dict[str, str]:
        """Return what is wrong with each peer that cannot stand in for its node."""
        samples = self._observe({node_id for pair in pairs for node_id in pair})
        problems = {}
        for node_id, peer_id in pairs:
            own, peer = samples[node_id], samples[peer_id]
            if isinstance(own, NodeError):
                continue  # That stops the node's own batch, when its baseline is taken.
            if isinstance(peer, NodeError):
                problems[peer_id] = f"unreachable: {peer.message}"
            elif items := self.drop_ignored(find_weak_items(own, members[node_id], peer, members[peer_id])):
                problems[peer_id] = f"unhealthy: {format_names(sorted(items))}"
        return problems

    def _observe(self, node_ids: Collection[str]) -> Mapping[str, HealthSample | NodeError]:
        """Return what is stable on the nodes. There is no wait for those that are as they were last observed."""
        results = dict(self._sample(node_ids))
        if self.nodes is None:
            return results
        series = {node_id: [sample] for node_id, sample in results.items() if not self._is_unchanged(node_id, sample)}
        results |= {node_id: self._observed[node_id] for node_id in results.keys() - series.keys()}
        unsettled_ids = list(series)
        for _ in range(_MAX_PERIODS_BEFORE):
            if not unsettled_ids:
                break
            self.clock.sleep(SETTLE_SECONDS)
            for node_id, sample in self._sample(unsettled_ids).items():
                series[node_id].append(sample)
                results[node_id] = health = _combine(series[node_id])
                if isinstance(health, HealthSample):
                    self._observed[node_id] = health
                    if not self.drop_ignored(health.unstable):
                        unsettled_ids.remove(node_id)
        return results

    def _is_unchanged(self, node_id: str, sample: HealthSample | NodeError) -> bool:
        if node_id not in self._observed:
            return False
        observed = self._observed[node_id]
        both = _combine([observed, sample])
        return isinstance(both, HealthSample) and not self.drop_ignored(both.unstable - observed.unstable)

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


def _combine(samples: Sequence[HealthSample | NodeError]) -> HealthSample | NodeError:
    """Return one sample for a node's series. Only an item with the same mark in the last two is healthy in it."""
    previous, current = samples[-2:]
    if isinstance(current, NodeError):
        return current
    if isinstance(previous, NodeError):
        return previous
    healthy = {item: mark for item, mark in current.healthy.items() if previous.healthy.get(item) == mark}
    valid_samples = [sample for sample in samples if isinstance(sample, HealthSample)]
    seen = frozenset(item for sample in valid_samples for item in (*sample.healthy, *sample.unhealthy))
    always_unhealthy = current.unhealthy.intersection(*(sample.unhealthy for sample in valid_samples))
    return replace(current, healthy=healthy, unstable=seen.difference(healthy, always_unhealthy))


def _find_missing(items: frozenset[str], health: HealthSample | NodeError) -> frozenset[str] | NodeError:
    return health if isinstance(health, NodeError) else items.difference(health.healthy)


def describe_stopped(
    stopped: Mapping[str, frozenset[str] | NodeError], *, is_rollback: bool = False
) -> Iterator[RolloutFailedError]:
    """Yield the errors for a result of ``find_stopped``."""
    node_ids_by_items = defaultdict(list)
    for node_id, result in stopped.items():
        if isinstance(result, NodeError):
            yield build_node_error(node_id, "check the services", result)
        else:
            node_ids_by_items[result].append(node_id)
    remark = "even after the rollback" if is_rollback else "but healthy before the deployment"
    for items, node_ids in node_ids_by_items.items():
        yield ServiceStoppedError(
            f"down on {format_node_ids(node_ids)}, {remark}: {format_names(sorted(items))}",
            hint="see the service's log there. If the stop is intended, name it in `allow_stop`, and add `retry`",
        )
