"""Compare the nodes' health before and after a batch, and with that of their peers (U34, U37).

Fuel calls a deployment successful if every task has ended well, even if a service is down. So the nodes are observed.
``fuel.nodes.health`` describes each as a set of *items*, such as ``nova-api`` or ``haproxy:keystone-1``. This module
has the one rule for all of them: what was healthy before must be healthy after.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.names import format_names
from configdb_sync.basics.common.wording import format_node_ids, group_by_line
from configdb_sync.core.deploy.clusters import CONTROL_PLANE, find_weak_items, list_peers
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
from configdb_sync.fuel.nodes.health import HealthSample, get_program
from configdb_sync.fuel.nodes.services import NodeServices

SETTLE_SECONDS = 22.0
"""How long an item must stay healthy. A daemon that crashes on a bad setting runs for a moment after each start, and
Pacemaker looks at it only every 20 seconds."""

MAX_WAIT_SECONDS = 150.0
"""How long an item may take to become healthy. HAProxy takes Keystone back only after a minute of good replies."""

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
    """

    nodes: NodeServices | None
    clock: Clock
    allowed_stops: Collection[str] = ()
    checked: list[tuple[str, str]] = field(default_factory=list)
    unchecked: list[tuple[str, str]] = field(default_factory=list)

    def take_baseline(self, node_ids: Collection[str], down: Mapping[str, frozenset[str]]) -> dict[str, frozenset[str]]:
        """Return the items that must be healthy after a batch, by node ID. Raises ``RolloutFailedError``.

        They are those that are healthy now, and those that an earlier rollout has left ``down``.
        """
        baseline = {}
        for node_id, health in unwrap_results(self._sample(node_ids), "list the services").items():
            if expected := self.drop_ignored({*health.healthy, *down.get(node_id, ())}):
                baseline[node_id] = expected
            self.unchecked += [
                (node_id, f"{title} were not checked: {reason}") for title, reason in health.unchecked.items()
            ]
            if broken := self.drop_ignored(health.unhealthy - expected):
                self.unchecked.append((node_id, f"already unhealthy, so not checked: {format_names(sorted(broken))}"))
        return baseline

    def take_peer_baseline(self, peer_ids: Collection[str]) -> dict[str, frozenset[str]]:
        """Return the replicas that must stay healthy on the other controllers, by ID of those that respond.

        One controller's tasks can harm the others, because they also change accounts and Pacemaker's resources.
        """
        return {
            peer_id: items
            for peer_id, health in self._sample(peer_ids).items()
            if isinstance(health, HealthSample)
            and (items := frozenset(filter(CONTROL_PLANE.is_replica, health.healthy)))
        }

    def list_healthy(self, programs: Mapping[str, Collection[str]]) -> dict[str, frozenset[str]]:
        """Return the healthy items of some programs. Both are by node ID. Raises ``RolloutFailedError``."""
        return {
            node_id: frozenset(item for item in health.healthy if get_program(item) in programs[node_id])
            for node_id, health in unwrap_results(self._sample(programs), "list the services").items()
        }

    def find_stopped(
        self, expected: Mapping[str, frozenset[str]], batch_ids: Collection[str]
    ) -> dict[str, frozenset[str] | NodeError]:
        """Wait for the expected items to be healthy. Return, by node ID, those that are not, or why that is unknown."""
        if self.nodes is None or not expected:
            return dict.fromkeys(expected, NodeError("that needs MCollective"))
        deadline = self.clock.monotonic() + MAX_WAIT_SECONDS
        previous = self._sample(expected)
        while True:
            self.clock.sleep(SETTLE_SECONDS)
            current = self._sample(previous)
            stopped = {}
            for node_id, health in current.items():
                if result := _find_unstable(self.drop_ignored(expected[node_id]), previous[node_id], health):
                    stopped[node_id] = result
                elif isinstance(health, HealthSample) and node_id in batch_ids:  # A peer has passed only a part.
                    self.checked.append((node_id, ", ".join(health.checked)))
            if not stopped or self.clock.monotonic() >= deadline:
                return stopped
            previous = {node_id: current[node_id] for node_id in stopped}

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
            result = _find_unstable(down[node_id], first[node_id], health)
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
        # HAProxy shows a single slow reply for some seconds, which is no reason to refuse.
        if not problems and self._find_weak_peers(pairs, members):
            self.clock.sleep(SETTLE_SECONDS)
            problems = self._find_weak_peers(pairs, members)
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
        samples = self._sample({node_id for pair in pairs for node_id in pair})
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


def _find_unstable(
    items: frozenset[str], previous: HealthSample | NodeError, current: HealthSample | NodeError
) -> frozenset[str] | NodeError:
    """Return the items that were not healthy, with the same mark, in two samples."""
    if isinstance(current, NodeError):
        return current
    if isinstance(previous, NodeError):
        return previous
    return items - {item for item, mark in current.healthy.items() if previous.healthy.get(item) == mark}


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
            hint="see the service's log there. If the stop is intended, name it in `allow_stop`",
        )
