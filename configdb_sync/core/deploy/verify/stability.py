"""Evaluate a node's health from a series of timed samples. This module performs no I/O.

A sample lists the state of each *health item*, such as the ``nova-api`` daemon. A daemon in a crash loop looks healthy
in most samples. To reveal restarts, the sample also contains an identifier (*mark*) for each healthy item, such as its
process ID.

An item is *stable* once its identifier has not changed for ``SETTLE_SECONDS``. It has *failed* if it remains stopped,
keeps crashing or keeps reporting an error. In all other cases, more samples are needed.

Before a batch, a node whose daemons have all run for ``PROVEN_AGE_SECONDS`` is stable at once. After a batch, only the
samples count.
"""

import math
import re
from collections.abc import Collection
from dataclasses import dataclass, field, replace

from configdb_sync.basics.hiera.option_files import KNOWN_PROGRAMS
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.health import HealthSample, get_program, is_daemon
from configdb_sync.fuel.nodes.readiness import get_item_kind, is_hosted

SETTLE_SECONDS = 22.0
"""How long a service must remain healthy to be considered stable.

A daemon that crashes on a bad setting runs briefly after each start, and Pacemaker checks it only every 20 seconds.
"""

SUSPECT_SETTLE_SECONDS = 60.0
"""How long a daemon that is suspected of crashing must remain healthy to be considered stable.

On a busy node, a daemon can run for longer than ``SETTLE_SECONDS`` before it crashes on a bad setting.
"""

PROVEN_AGE_SECONDS = 2 * SUSPECT_SETTLE_SECONDS
"""The age at which a daemon is clearly not in a crash loop, so that it need not be observed before a batch."""

GRACE_SECONDS = 15.0
"""How long a daemon may keep crashing or remain stopped, to allow for dependencies that were restarted too."""

ERROR_SECONDS = 30.0
"""How long a service may keep reporting an error, such as HTTP 500, while its dependencies are healthy."""

_KINDS_WITH_ERRORS = frozenset({"apache", "api", "bridge", "database", "volume"})
"""The kinds of health item that are unhealthy only after an explicit error.

Other kinds, such as routers and HAProxy backends, are also unhealthy during a normal startup.
"""

_DEPENDENCY = re.compile("haproxy|keystone|memcached|mysql|vip_")
"""Matches the programs that other services depend on. While these are down, correctly configured services fail too."""


@dataclass
class _Track:
    """The observed history of one health item.

    Attributes:
        since: The end time of the first sample that showed the item's current state.
        mark: The item's current mark, such as a process ID, or None while it is not healthy.
        marks: All marks seen so far. The empty mark is excluded, because it does not identify a process.
        lost_marks: The marks that were followed by a sample in which the item was down.
        was_interrupted: Whether the item has ever gone down or restarted after being healthy.
    """

    since: float
    mark: str | None = None
    is_unhealthy: bool = False
    marks: set[str] = field(default_factory=set)
    lost_marks: set[str] = field(default_factory=set)
    was_interrupted: bool = False

    def update(self, mark: str | None, ended: float, *, is_unhealthy: bool) -> None:
        if mark:
            self.marks.add(mark)
        if (mark, is_unhealthy) == (self.mark, self.is_unhealthy):
            return
        if mark is None and self.mark:
            self.lost_marks.add(self.mark)
        self.was_interrupted |= self.mark is not None
        self.since, self.mark, self.is_unhealthy = ended, mark, is_unhealthy


@dataclass
class HealthHistory:
    """The health samples of one node. Times are in seconds on a monotonic clock.

    Taking a sample takes time, and the exact moment of the observation is unknown. To avoid overestimating how long a
    service has been up or down, only the time between two samples is counted: from the end of the earlier request to
    the start of the later request.

    Attributes:
        latest: The most recent sample received from the node.
        is_silent: Whether the node failed to respond to the last request.
        has_rebooted: Whether the node has rebooted since the history began.
        known_unstable: The items that did not stabilize during an earlier wait, and have not been stable since.
        suspects: The items suspected of crashing, which must remain healthy for ``SUSPECT_SETTLE_SECONDS``.
    """

    latest: HealthSample = field(default_factory=HealthSample)
    is_silent: bool = False
    has_rebooted: bool = False
    known_unstable: frozenset[str] = frozenset()
    suspects: frozenset[str] = frozenset()
    _tracks: dict[str, _Track] = field(default_factory=dict)
    _stopped_since: dict[str, float] = field(default_factory=dict)
    _first_at: float | None = None
    _last_at: float = 0.0
    _last_error: NodeError | None = None
    _uptime: float | None = None

    def start_over(self) -> HealthHistory:
        """Return an empty history for the check after a batch. It retains ``known_unstable`` and ``suspects``."""
        return HealthHistory(known_unstable=self.known_unstable, suspects=self.suspects, _uptime=self._uptime or 0)

    def add(self, sample: HealthSample | NodeError, began: float, ended: float) -> None:
        """Add a health sample. If the node did not respond, the state of its items remains unchanged."""
        self.is_silent = isinstance(sample, NodeError)
        if isinstance(sample, NodeError):
            self._last_error = sample
            return
        if self._uptime is None and sample.age >= PROVEN_AGE_SECONDS:
            # An old daemon does not prove that its suspect connection or API has been working all along.
            aged_items = (item for item in sample.healthy if is_daemon(item) or item not in self.suspects)
            self._tracks = {item: _Track(ended - sample.age, sample.healthy[item]) for item in aged_items}
            self._tracks |= {item: _Track(ended - sample.age, is_unhealthy=True) for item in sample.unhealthy}
        self.has_rebooted |= sample.uptime < (self._uptime or 0)
        self._uptime = sample.uptime
        if self._first_at is None:
            self._first_at = ended
        self.latest, self._last_at = sample, began
        self._stopped_since = {job: self._stopped_since.get(job, ended) for job in sample.stopped}
        for item in {*self._tracks, *sample.healthy, *sample.unhealthy}:
            track = self._tracks.setdefault(item, _Track(ended))
            track.update(sample.healthy.get(item), ended, is_unhealthy=item in sample.unhealthy)
        self.known_unstable -= self.stable

    @property
    def error(self) -> NodeError | None:
        """The error that prevents evaluating the node, or None.

        The last request error is returned in two cases: the node did not respond to the latest request, or its
        responses cover less than ``SETTLE_SECONDS``, which is too short to show that a service is stable.
        """
        is_too_short = self._first_at is None or self._last_at < self._first_at + SETTLE_SECONDS
        return self._last_error if self.is_silent or is_too_short else None

    @property
    def recently_changed(self) -> frozenset[str]:
        """The health items that appeared, disappeared or restarted within the last ``SETTLE_SECONDS``."""
        return frozenset(item for item in self._tracks if self._last_at < self._get_settling_time(item))

    def _get_settling_time(self, item: str) -> float:
        if is_hosted(item):
            # Users change routers and networks constantly, so do not wait for them to stabilize. Their agents must
            # still be stable.
            return -math.inf
        track = self._tracks[item]
        is_suspect = item in self.suspects and track.mark is not None
        return track.since + (SUSPECT_SETTLE_SECONDS if is_suspect else SETTLE_SECONDS)

    @property
    def stable(self) -> frozenset[str]:
        """The health items that have been healthy for ``SETTLE_SECONDS`` without restarting."""
        return frozenset(self.latest.healthy) - self.recently_changed

    @property
    def seen_daemons(self) -> frozenset[str]:
        """The daemons that were running in at least one sample."""
        seen = (item for item, track in self._tracks.items() if track.mark is not None or track.was_interrupted)
        return frozenset(filter(is_daemon, seen))

    @property
    def starting(self) -> frozenset[str]:
        """The items of OpenStack daemons that are healthy and have never restarted, but are too young to be stable."""
        young = {item for item in self.recently_changed if get_program(item) in KNOWN_PROGRAMS}
        interrupted = {get_program(item) for item in young if self._tracks[item].was_interrupted}
        return frozenset(item for item in young & self.latest.healthy.keys() if get_program(item) not in interrupted)

    @property
    def unrecovered(self) -> frozenset[str]:
        """After a reboot, the items of OpenStack daemons that were healthy earlier and are not stable again."""
        interrupted = {item for item, track in self._tracks.items() if self.has_rebooted and track.was_interrupted}
        lost = interrupted - self.stable - self.latest.list_unassigned(interrupted)
        return frozenset(item for item in lost if get_program(item) in KNOWN_PROGRAMS)

    def summarize(self) -> HealthSample | NodeError:
        """Combine the history into a single sample in which only stable items are listed as healthy."""
        unstable = self.recently_changed | self.known_unstable
        healthy = {item: self.latest.healthy[item] for item in self.stable}
        unhealthy = self.latest.unhealthy - unstable
        return self.error or replace(self.latest, healthy=healthy, unhealthy=unhealthy, unstable=unstable)

    def predict_settling(self, items: Collection[str]) -> float | None:
        """Return the time at which all the given items will have stabilized if nothing changes.

        Returns None if they have already stabilized, or if the node is not responding.
        """
        times = [self._get_settling_time(item) for item in self.recently_changed.intersection(items)]
        return None if self.is_silent else max(times, default=None)

    def list_restarted(self, items: Collection[str]) -> frozenset[str]:
        """Return the daemons among ``items`` that have restarted and have not stabilized since."""
        daemons = filter(is_daemon, self.recently_changed.intersection(items))
        return frozenset(item for item in daemons if len(self._tracks[item].marks) > 1)

    def list_unhealthy(self, items: frozenset[str], *, is_starting: bool = False) -> frozenset[str]:
        """Return the given health items that are down, or that have restarted and are not stable yet.

        A daemon's first start does not count as a restart.

        Pass ``is_starting=True`` to consider only the daemons themselves. Other items, such as a daemon's RabbitMQ
        connection, are always down for a moment while the daemon starts.
        """
        missing = items.difference(self.latest.healthy)
        return self.list_restarted(items).union(filter(is_daemon, missing) if is_starting else missing)

    def list_failed(self, items: frozenset[str]) -> frozenset[str]:
        """Return the unhealthy ``items`` once it is clear that the health check has failed.

        The check has failed if any item remains stopped, keeps crashing or keeps reporting an error. Until then, the
        result is empty, because an unhealthy item may still be starting. It is also empty after a reboot, which
        explains stops and restarts.
        """
        if self.has_rebooted:
            return frozenset()
        pending = items - self.stable
        programs = {get_program(item) for item in pending if self._has_stopped(item) or self._is_crash_looping(item)}
        if not programs and not any(self._has_steady_error(item, pending) for item in pending):
            return frozenset()
        return self.list_unhealthy(items).union(item for item in pending if get_program(item) in programs)

    def _has_stopped(self, item: str) -> bool:
        return item in self._stopped_since and self._last_at >= self._stopped_since[item] + GRACE_SECONDS

    def _has_steady_error(self, item: str, pending: Collection[str]) -> bool:
        """Return whether an item keeps reporting an error that is not explained by a dependency in ``pending``.

        For example, after the only Keystone instance restarts, Glance responds with 503 for about a minute, until
        HAProxy marks Keystone as up. This is not a Glance failure.
        """
        if get_item_kind(item) not in _KINDS_WITH_ERRORS or item not in self.latest.unhealthy:
            return False
        own_service = get_program(item).partition("-")[0]
        awaited_services = {match[0] for other in pending if (match := _DEPENDENCY.match(get_program(other)))}
        return awaited_services <= {own_service} and self._last_at >= self._tracks[item].since + ERROR_SECONDS

    def _is_crash_looping(self, item: str) -> bool:
        """Return whether a daemon has exited at least twice, including once after the grace period."""
        track = self._tracks.get(item)
        if track is None or self._first_at is None or not is_daemon(item):
            return False
        if track.since < self._first_at + GRACE_SECONDS:
            return False
        # A Pacemaker resource is identified by its oldest process. Allow one extra, because a worker can briefly
        # outlive its parent.
        max_processes = 3 if item.startswith("pacemaker:") else 2
        # Pacemaker is slow to restart a daemon, so count exits as well as restarts. Require a second sample to confirm
        # an exit, because a single miss may be a faulty check.
        is_confirmed = track.mark is not None or self._last_at > track.since
        return len(track.marks) > max_processes or (is_confirmed and len(track.lost_marks - {track.mark}) > 1)
