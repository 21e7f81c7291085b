"""Compare node health before and after a batch, and check the other members of each cluster.

Fuel reports a deployment as successful if all tasks succeed, even if a service is down, so a rollout checks the nodes
itself. ``fuel.nodes.health`` describes a node as a set of *health items*, such as ``nova-api`` or
``haproxy:keystone-1``. Every item that was healthy before a batch must be healthy after it. A daemon that the batch
restarts must also stay up and pass its own probes, even if it did not before.

In all of these checks, an item is *healthy* only if it is stable as defined in ``stability``. This module samples the
nodes repeatedly, and stops waiting as soon as the result is clear.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.wording import format_names, format_node_ids, group_by_line
from configdb_sync.core.deploy.clusters import CONTROL_PLANE, find_degraded_items, list_peers
from configdb_sync.core.deploy.interruption import POLL_SECONDS, RolloutInterruptedError
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.plan import Batch, NodeCondition
from configdb_sync.core.deploy.report import (
    RETRY_HINT,
    DegradedClusterError,
    RollbackFailedError,
    RolloutFailedError,
    ServiceStoppedError,
    build_node_error,
    unwrap_results,
)
from configdb_sync.core.deploy.verify.stability import SETTLE_SECONDS, SUSPECT_SETTLE_SECONDS, HealthHistory
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.health import HealthSample, get_program, is_daemon
from configdb_sync.fuel.nodes.readiness import GALERA_ITEM, HOSTING_AGENTS, get_item_kind, is_hosted, is_own_probe
from configdb_sync.fuel.nodes.services import NodeServices

MAX_WAIT_SECONDS = 150.0
"""The default timeout for the health check after a batch. HAProxy needs a minute to mark Keystone as up again."""

_STARTUP_SECONDS = 90.0
"""How long a correctly configured daemon may take to connect to RabbitMQ or to be marked as up in HAProxy."""

_MAX_WAIT_BEFORE_SECONDS = 2 * SETTLE_SECONDS
"""The maximum observation time before a batch. It is long enough for a service to stabilize after one restart."""

PAUSE_SECONDS = 2.0
"""The time between the end of a sample and the next one."""

_TRANSIENT_SERVICES = ("user@*", "*getty*", "tty[0-9]*", "systemd-*named", "systemd-localed", "systemd-timedated")
"""System services that start and stop on demand, for example when a user logs in. Health checks ignore them."""

_LOST_NODE_HINT = f"when the node is up, {RETRY_HINT} with the same options"
_REBOOTED = NodeError("the node rebooted")
_WITHOUT_BUS = HealthSample(unchecked={"services": "MCollective is required"})


@dataclass(frozen=True)
class HealthWait:
    """The progress of a health check. Each set combines the health items of all nodes.

    Attributes:
        node_ids: The nodes that are still being checked.
        seconds, limit: The elapsed time and the timeout, in seconds.
        items: The health items, such as ``nova-api``, that the check is waiting for.
        missing: The items that are not up.
        restarted: The daemons that have restarted during the check.
        silent_ids: The nodes that did not respond to the last request.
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
    """Checks node health during one rollout, without modifying the nodes. Its methods may raise ``BusError``.

    Attributes:
        nodes: Access to the services on the nodes, or None if the nodes are local directories.
        allowed_stops: Names or globs of the health items and programs that are allowed to stop.
        timeout: The maximum wait after a batch, in seconds.
        on_wait: Called after each sample while the check is still waiting.
        checked: The checks that passed after a batch, as ``(node ID, message)`` pairs.
        unchecked: The checks that could not be performed, in the same format.
        unstable: The items that were unstable before a node's batch and have not recovered, by node ID.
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
        """Take the first health sample of each node.

        A service that has just started must be observed for some time before it is considered stable. Starting early
        avoids a wait before each batch.
        """
        self._record([node_id for node_id in node_ids if node_id not in self._histories])

    def take_baseline(
        self, node_ids: Collection[str], down: Mapping[str, frozenset[str]], programs: Collection[str] | None = None
    ) -> dict[str, frozenset[str]]:
        """Return the health items (such as ``nova-api``) that must be healthy after a batch, by node ID.

        Raises ``RolloutFailedError`` if a node does not respond, or has rebooted and not recovered. Its missing
        services would otherwise go unchecked.

        Args:
            down: The items that an earlier rollout left down. They are required in addition to the currently healthy
                items.
            programs: The programs that the batch may restart, or None if it runs Fuel tasks.
        """
        # The new batch supersedes the results of a resumed batch on the same nodes.
        self.unchecked = [(node_id, text) for node_id, text in self.unchecked if node_id not in node_ids]
        baseline = {}
        for node_id, health in unwrap_results(self._observe(node_ids), "list the services").items():
            history = self._histories[node_id]
            if missing := self.drop_ignored(history.unrecovered):
                raise RolloutFailedError(
                    f"node {node_id} has rebooted, and these services have not recovered: {health.describe(missing)}",
                    hint=_LOST_NODE_HINT,
                )
            at_risk = [item for item in history.starting.union(health.healthy) if _is_at_risk(item, programs)]
            if expected := self.drop_ignored({*at_risk, *down.get(node_id, ())}):
                baseline[node_id] = expected
            self.unchecked += [(node_id, f"{title} ({reason})") for title, reason in health.unchecked.items()]
            self.unstable[node_id] = self.drop_ignored(health.unstable - expected)
        return baseline

    def take_peer_baseline(
        self, peer_ids: Collection[str], down: Mapping[str, frozenset[str]]
    ) -> dict[str, frozenset[str]]:
        """Return the replicated services that must remain healthy on the other controllers, by node ID.

        Deploying one controller can break the others, because its tasks also change accounts and Pacemaker resources.
        Controllers that do not respond are omitted.

        ``down`` lists the services that an earlier rollout left down. They are omitted even if they are running at the
        moment, so that this batch does not fail if they stop again.
        """
        return {
            peer_id: items
            for peer_id, health in self._observe(peer_ids).items()
            if isinstance(health, HealthSample)
            and (items := _drop_programs(filter(CONTROL_PLANE.is_replica, health.healthy), down.get(peer_id, ())))
        }

    def list_healthy(self, programs: Mapping[str, Collection[str]]) -> dict[str, frozenset[str]]:
        """Return the health items that belong to the given programs and are healthy now, by node ID.

        This method does not wait for the items to stabilize, because one sample is enough to show that a program has
        started. Programs that were already restarting repeatedly before the batch are excluded. Raises
        ``RolloutFailedError``.
        """
        started = {
            node_id: set(names).difference(map(get_program, self.unstable.get(node_id, ())))
            for node_id, names in programs.items()
        }
        return {
            node_id: frozenset(item for item in health.healthy if get_program(item) in started[node_id])
            for node_id, health in unwrap_results(self._sample(programs), "list the services").items()
        }

    def list_unmanaged_programs(self, node_id: str) -> frozenset[str]:
        """Return the running programs whose Pacemaker resources were unmanaged in the node's last health sample."""
        return self._histories[node_id].latest.unmanaged if node_id in self._histories else frozenset()

    def review_unstable(self, node_ids: Collection[str]) -> None:
        """Recheck the services that were unstable before a batch, and note which have recovered.

        Services that are still unstable are only reported, because they do not read the batch's options.
        """
        node_ids = [node_id for node_id in node_ids if self.unstable.get(node_id)]
        for node_id in node_ids:
            self._histories[node_id].known_unstable = frozenset()
        for node_id, health in self._observe(node_ids).items():
            repaired = self.unstable[node_id].intersection(() if isinstance(health, NodeError) else health.healthy)
            self.unstable[node_id] -= repaired
            if repaired:
                self.checked.append((node_id, f"stable again: {format_names(sorted(repaired))}"))
            if items := self.unstable[node_id]:
                self.unchecked.append((node_id, f"{format_names(sorted(items))}, which was already unstable"))

    def find_stopped(
        self,
        expected: Mapping[str, frozenset[str]],
        batch_ids: Collection[str],
        check_interruption: Callable[[], None] | None = None,
        applied: Batch | None = None,
    ) -> dict[str, frozenset[str] | NodeError]:
        """Wait for the expected health items to become healthy, and return the failures.

        The wait for a node ends when all its items are stable, when an item has clearly failed, or after ``timeout``.

        Neutron may move a router or DHCP server to another node, or delete it, during the batch. Its absence from the
        original node is then not a failure.

        Args:
            check_interruption: Called regularly during the wait. If it raises ``RolloutInterruptedError``, the items
                found unhealthy so far are attached to the error.
            applied: The batch whose change has just been applied. The daemons that it restarted must stay up and pass
                their own probes, even if these are not among the ``expected`` items.

        Returns:
            The unhealthy items by node ID. The value is a ``NodeError`` if the result says nothing about the change,
            because the node stopped responding, or rebooted and has not recovered yet.
        """
        if self.nodes is None or not expected:
            return dict.fromkeys(expected, NodeError("MCollective is required"))
        required = {node_id: self.drop_ignored(items) for node_id, items in expected.items()}
        samples_before = {node_id: self.get_sample(node_id) for node_id in required}
        # Discard the samples from before the batch, because an item's mark does not always change when its daemon
        # restarts.
        histories = {node_id: self._histories[node_id].start_over() for node_id in required}
        self._histories.update(histories)

        def list_required(node_id: str) -> frozenset[str]:
            sample, items = self.get_sample(node_id), required[node_id]
            if applied and node_id in applied.keys:
                items |= self.drop_ignored(_list_due_probes(applied, node_id, samples_before[node_id], sample))
                programs = applied.list_programs(node_id)
                # A resumed batch does not know what was unstable before it, so also require every daemon that has run.
                seen = histories[node_id].seen_daemons.union(self.unstable.get(node_id, ()))
                items |= self.drop_ignored({item for item in seen if get_program(item) in programs})
            return items - sample.list_unassigned(items)

        def find_problem(node_id: str) -> frozenset[str] | NodeError:
            history, items = histories[node_id], list_required(node_id)
            problem = history.list_failed(items) or history.error or items - history.stable
            return _REBOOTED if problem and history.has_rebooted else problem

        def list_awaited(node_id: str) -> frozenset[str] | None:
            history, items = histories[node_id], list_required(node_id)
            return items - history.stable if find_problem(node_id) and not history.list_failed(items) else None

        try:
            self._timed_out_ids = self._watch(required, list_awaited, self.timeout, check_interruption)
            departed = {item for node_id, items in required.items() for item in items - list_required(node_id)}
            if departed and not any(map(find_problem, required)):
                # Other nodes may have passed before Neutron moved routers or networks to them, so sample them again.
                for node_id in required:
                    kinds = self.get_sample(node_id).listed_kinds | samples_before[node_id].listed_kinds
                    arrivals = {item for item in departed if get_item_kind(item) in kinds}
                    required[node_id] |= arrivals - samples_before[node_id].unhealthy
                self._timed_out_ids = self._watch(required, list_awaited, self.timeout, check_interruption)
        except RolloutInterruptedError as error:
            self._record([node_id for node_id in required if list_awaited(node_id) is not None])
            # An operator who increases the timeout expects slower startups, so extend the startup allowance too.
            is_starting = self.clock.monotonic() < self._wait_start + _STARTUP_SECONDS + self.timeout - MAX_WAIT_SECONDS
            error.unwell = {
                node_id: items
                for node_id, history in histories.items()
                if not (history.is_silent or history.has_rebooted)
                and (items := history.list_unhealthy(list_required(node_id), is_starting=is_starting))
            }
            raise
        stopped = {}
        for node_id, history in histories.items():
            if problem := find_problem(node_id):
                stopped[node_id] = problem
            elif node_id in batch_ids:  # Nodes outside the batch are only partially checked.
                self.checked.append((node_id, ", ".join(history.latest.checked)))
                self.unchecked += [(node_id, text) for text in self._list_gaps(node_id, samples_before[node_id])]
        return stopped

    def _list_gaps(self, node_id: str, before: HealthSample) -> Iterator[str]:
        """Yield descriptions of the items that a node was not required to pass."""
        after = self.get_sample(node_id)
        items = {*before.healthy, *before.broken, *after.broken}
        if waived := {item for item in items if _matches(item, self.allowed_stops)}:
            yield f"{after.describe(waived)}, because of --allow-stop"
        already_broken = after.broken & before.broken if before.healthy else after.broken
        if broken := self.drop_ignored(already_broken) - self.unstable.get(node_id, frozenset()):
            yield f"{after.describe(broken)}, which was already unhealthy"
        yield from (f"{agent}, to which Neutron has assigned nothing" for agent in _list_idle_agents(before, after))

    def find_lost(self, node_ids: Collection[str]) -> dict[str, NodeError]:
        """Return an error for each node that does not respond now, or has rebooted since its last check began."""
        self._record(node_ids)
        histories = {node_id: self._histories[node_id] for node_id in node_ids}
        return {
            node_id: history.error or _REBOOTED
            for node_id, history in histories.items()
            if history.is_silent or history.has_rebooted
        }

    def describe_stopped(
        self, stopped: Mapping[str, frozenset[str] | NodeError], batch: Batch, *, is_rollback: bool = False
    ) -> Iterator[RolloutFailedError]:
        """Yield the errors for the last result of ``find_stopped``."""
        node_ids_by_items = defaultdict(list)
        for node_id, result in stopped.items():
            if isinstance(result, NodeError):
                error = build_node_error(node_id, "finish the health check", result)
                yield replace(error, hint=_LOST_NODE_HINT)
            else:
                node_ids_by_items[self.get_sample(node_id).describe(result)].append(node_id)
        logs = format_names([f"/var/log/{project}/" for project in batch.projects]) or "the service's log"
        for items, node_ids in node_ids_by_items.items():
            subject, details = f"unhealthy on {format_node_ids(node_ids)}", f"{items}; see {logs} on the node"
            if self._timed_out_ids.intersection(node_ids):
                details += f". The check ended at the `health_timeout` of {self.timeout:.0f} s"
            if is_rollback:
                yield RollbackFailedError(
                    f"{subject} after the rollback: {details}",
                    hint="the previous options fail too, so look for an unrelated edit to the service's files, or a"
                    " changed password. Correct that or the override, start the service, and run"
                    " `configdb-sync deploy --retry`",
                )
                continue
            hint = "if the service is meant to stop, deploy again with `retry`, and list the service in `allow_stop`"
            yield ServiceStoppedError(f"{subject} after the change: {details}", hint=hint)

    def recheck_outages(self, journal: RolloutJournal, is_online: Mapping[str, bool]) -> None:
        """Remove recovered services from the rollout journal. No request is sent if the journal lists no outages.

        ``is_online`` must contain all nodes of the environment. A node that is missing from it is treated as removed,
        and its outages are deleted from the journal.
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
        """Return the daemons that have crashed since Fuel started a deployment outside a rollout.

        ``marks`` identifies each daemon's process before the deployment, by node ID and daemon name. If the same
        process is still running, the daemon has not crashed. All other daemons are observed with ``find_stopped``,
        which also defines the result format.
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
        """Observe daemons that may be in a slow crash loop, until each has stabilized, stopped or restarted."""
        for node_id, items in suspects.items():
            self._histories[node_id].suspects |= items

        def list_awaited(node_id: str) -> frozenset[str] | None:
            history = self._histories[node_id]
            running = suspects[node_id].intersection(history.latest.healthy, history.recently_changed)
            return _drop_programs(running, history.list_restarted(running)) or None

        # A daemon that has just started connects a little later, and its connection needs the full period too.
        self._watch(suspects, list_awaited, 2 * SUSPECT_SETTLE_SECONDS)

    def check_peers(
        self,
        batches: Sequence[Batch],
        members: Mapping[str, frozenset[str]],
        conditions: Mapping[str, NodeCondition],
        baseline: Collection[str] | None = None,
    ) -> None:
        """Raise ``DegradedClusterError`` if any batch would deploy a member of a degraded cluster.

        ``members`` contains the clustered roles by node ID, and ``conditions`` contains the current status of all
        nodes. For a resumed batch, ``baseline`` contains the items that worked on its nodes before it started. Any
        other probe, or daemon that reads its options, may fail on the peers, because the batch may be their repair.
        """
        programs = {program for batch in batches for node_id in batch.keys for program in batch.list_programs(node_id)}

        def is_under_repair(item: str) -> bool:
            if baseline is None or item in baseline:
                return False
            return is_own_probe(item) or get_program(item) in programs

        members = {node_id: roles for node_id, roles in members.items() if node_id in conditions}
        pairs = list(_pair_with_peers(batches, members, conditions))
        problems = {}
        for node_id, peer_id in pairs:
            if not conditions[peer_id].is_online:
                problems[peer_id] = "offline"
            elif items := self.drop_ignored(_drop_programs(conditions[peer_id].down, conditions[node_id].down)):
                problems[peer_id] = f"unhealthy: {format_names(sorted(items))}"
        direct_ids = {node_id for batch in batches if batch.is_direct for node_id in batch.keys}
        problems = problems or self._find_degraded_peers(pairs, members, direct_ids, is_under_repair)
        if problems:
            refused_ids = list(dict.fromkeys(node_id for node_id, peer_id in pairs if peer_id in problems))
            raise DegradedClusterError(
                f"deploying {format_node_ids(refused_ids)} is unsafe, because another cluster member is"
                f" {'; '.join(group_by_line(problems.items()))}",
                hint="repair that member first. If you are repairing it with an override, use `node` to deploy"
                " only that member. To continue at the risk of an outage, use `allow_degraded`",
            )

    def _find_degraded_peers(
        self,
        pairs: Sequence[tuple[str, str]],
        members: Mapping[str, frozenset[str]],
        direct_ids: Collection[str],
        is_under_repair: Callable[[str], bool],
    ) -> dict[str, str]:
        """Return a problem description for each peer that could not take over from a node being deployed.

        ``pairs`` contains ``(node ID, peer ID)`` pairs. ``direct_ids`` are the nodes that will not run Fuel tasks.
        """
        samples = self._observe({node_id for pair in pairs for node_id in pair})
        # A daemon that crashes on a peer may also be crashing on this node, only more slowly. In that case, deploying
        # the node is allowed, so observe the daemon for longer.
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
                continue  # This error will stop the node's batch later, when its baseline is taken.
            if isinstance(peer, NodeError):
                problems[peer_id] = f"unreachable: {peer.message}"
                continue
            items = self.drop_ignored(find_degraded_items(own, members[node_id], peer, members[peer_id]))
            items = frozenset(item for item in items if not is_under_repair(item))
            if node_id in direct_ids:
                items -= {GALERA_ITEM}  # Only Fuel's tasks can restart the database.
            if items:
                problems[peer_id] = f"unhealthy: {peer.describe(items)}"
        return problems

    def _observe(self, node_ids: Collection[str]) -> Mapping[str, HealthSample | NodeError]:
        """Return a summary of the stable services on each node, waiting only for nodes whose state has changed."""

        def list_awaited(node_id: str) -> frozenset[str] | None:
            history = self._histories[node_id]
            items = self.drop_ignored(history.recently_changed - history.known_unstable)
            return items if items or history.error else None

        has_suspects = any(self._histories[node_id].suspects for node_id in node_ids)
        limit = SUSPECT_SETTLE_SECONDS + SETTLE_SECONDS if has_suspects else _MAX_WAIT_BEFORE_SECONDS
        for node_id in self._watch(node_ids, list_awaited, limit):
            history = self._histories[node_id]
            if not history.error:
                history.known_unstable |= history.recently_changed
        return {node_id: self._histories[node_id].summarize() for node_id in node_ids}

    def _watch(
        self,
        node_ids: Collection[str],
        list_awaited: Callable[[str], frozenset[str] | None],
        limit: float,
        check_interruption: Callable[[], None] | None = None,
    ) -> set[str]:
        """Sample each node until ``list_awaited`` returns None for it.

        Returns the IDs of the nodes that timed out after ``limit`` seconds.
        """
        began, ended = self._record(node_ids)
        # Start the timeout at the end of the first sample, so that slow samples cannot exhaust it before an item can
        # stabilize.
        self._wait_start = ended
        fewest_hosted = None
        while True:
            awaited = {node_id: items for node_id in node_ids if (items := list_awaited(node_id)) is not None}
            # A Neutron agent needs many minutes to set up hundreds of routers, and a rollback would make it start over.
            # Reset the timeout whenever the agent makes progress.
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
        # If a node will become stable before the next sample ends, sample at that moment instead to avoid a delay.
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
        """Return whether a health item is allowed to stop.

        Allowing a program to stop also covers its related items, such as its Pacemaker resource and RabbitMQ
        connection.
        """
        return _matches(item, (*_TRANSIENT_SERVICES, *self.allowed_stops))

    def drop_ignored(self, items: Iterable[str]) -> frozenset[str]:
        """Return the given health items, excluding the items that are allowed to stop."""
        return frozenset(item for item in items if not self.may_stop(item))


def _matches(item: str, globs: Collection[str]) -> bool:
    return any(fnmatchcase(item, glob) or fnmatchcase(get_program(item), glob) for glob in globs)


def _list_due_probes(batch: Batch, node_id: str, before: HealthSample, after: HealthSample) -> frozenset[str]:
    """Return the probes of the daemons that read a batch's options, or that its Fuel tasks have restarted."""
    programs = batch.list_programs(node_id)
    if before.healthy and not batch.is_direct:  # A resumed batch has no earlier sample to compare with.
        programs |= _list_restarted_programs(before, after)
    # An API disappears from the samples while it is not listening. A backend disappears only when it is disabled, which
    # is a valid way to repair it.
    earlier_probes = {item for item in before.list_probed(programs) if get_item_kind(item) != "volume"}
    return after.list_probed(programs) | earlier_probes


def _list_restarted_programs(before: HealthSample, after: HealthSample) -> set[str]:
    return {get_program(item) for item, _ in after.healthy.items() - before.healthy.items() if is_daemon(item)}


def _is_at_risk(item: str, programs: Collection[str] | None) -> bool:
    """Return whether the failure of a health item would be attributed to the batch.

    ``programs`` are the programs that the batch may restart. None means any program.
    """
    if is_hosted(item):
        # A user can break a router at any time. That must not roll back an unrelated change, such as a Nova option.
        return programs is None or get_program(item) in programs
    # A backup can desync Galera at any time. The HAProxy backend status shows whether the database is available.
    return item != GALERA_ITEM


def _list_idle_agents(before: HealthSample, after: HealthSample) -> list[str]:
    """Return the Neutron agents that restarted between two samples, but host no router or network to check."""
    idle_kinds = after.listed_kinds.difference(map(get_item_kind, (*after.healthy, *after.unhealthy)))
    return sorted(_list_restarted_programs(before, after).intersection(HOSTING_AGENTS[kind] for kind in idle_kinds))


def _drop_programs(items: Iterable[str], other_items: Iterable[str]) -> frozenset[str]:
    """Return ``items`` without ``other_items``.

    Removing a daemon also removes its related health items, such as its RabbitMQ connection.
    """
    other_items = set(other_items)
    programs = {get_program(item) for item in other_items if is_daemon(item)}
    return frozenset(item for item in items if item not in other_items and get_program(item) not in programs)


def _pair_with_peers(
    batches: Sequence[Batch], members: Mapping[str, frozenset[str]], conditions: Mapping[str, NodeCondition]
) -> Iterator[tuple[str, str]]:
    """Yield ``(node ID, peer ID)`` for each cluster peer that must be healthy before the batches start."""
    # Skip peers in earlier batches, which may repair them. They are checked just before this node's batch starts.
    deployed_ids: set[str] = set()
    paired_roles = set()
    for batch in batches:
        deployed_ids.update(batch.keys)
        member_ids = [node_id for node_id in batch.node_ids if node_id in members]
        is_repair = bool(member_ids) and all(conditions[node_id].down for node_id in member_ids)
        keys = [key for node_keys in batch.keys.values() for key in node_keys]
        is_revert = is_repair and bool(keys) and all(key.is_removed for key in keys)
        for node_id in () if is_revert else member_ids:
            if members[node_id] not in paired_roles:  # Later nodes with the same roles have the same peers.
                paired_roles.add(members[node_id])
                yield from ((node_id, peer) for peer in list_peers([node_id], members) if peer not in deployed_ids)
        if is_repair:
            return  # A problem that affects only later batches must not prevent the repair.
