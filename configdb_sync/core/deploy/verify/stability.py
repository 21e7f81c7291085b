"""Judge a node's health items by a series of timed samples (U37, U43). No I/O.

A daemon that crashes and is started again looks healthy in most single samples. So an item is *stable* only once it has
kept its mark, such as its process ID, for ``SETTLE_SECONDS``. It has *failed* only on evidence that a daemon with good
settings never gives. Anything between the two needs more samples.
"""

from __future__ import annotations

import math
import re
from collections.abc import Collection
from dataclasses import dataclass, field, replace

from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.health import HealthSample, get_program, is_daemon
from configdb_sync.fuel.nodes.readiness import get_item_kind, is_hosted

SETTLE_SECONDS = 22.0
"""How long an item must stay healthy. A daemon that crashes on a bad setting runs for a moment after each start, and
Pacemaker looks at it only every 20 seconds."""

SUSPECT_SETTLE_SECONDS = 60.0
"""The same for a daemon that is suspected of crashing. On a busy node, one can take longer than ``SETTLE_SECONDS`` to
reach the bad setting (U42)."""

GRACE_SECONDS = 15.0
"""How long a daemon may keep crashing, or its job stay stopped. What it depends on may have been restarted too."""

ERROR_SECONDS = 30.0
"""How long a service may keep reporting an error, such as HTTP 500, although what it depends on is healthy (U43)."""

_KINDS_WITH_ERRORS = frozenset({"apache", "api", "bridge", "database", "volume"})
"""These items are unhealthy only after an explicit error. A router or a row in HAProxy also is while it starts."""

_DEPENDENCY = re.compile("haproxy|keystone|memcached|mysql|vip_")
"""The start of the programs without which a service with good settings reports errors too."""


@dataclass
class _Track:
    """What the samples have shown of one item.

    Attributes:
        since: The end of the first sample that showed its present state.
        mark: None while it is not healthy.
        marks: All the marks that it has had, except the empty one, which names no process.
        lost_marks: Those of them after which it was missing.
    """

    since: float
    mark: str | None = None
    is_unhealthy: bool = False
    marks: set[str] = field(default_factory=set)
    lost_marks: set[str] = field(default_factory=set)

    def update(self, mark: str | None, ended: float, *, is_unhealthy: bool) -> None:
        if (mark, is_unhealthy) == (self.mark, self.is_unhealthy):
            return
        if mark:
            self.marks.add(mark)
        elif mark is None and self.mark:
            self.lost_marks.add(self.mark)
        self.since, self.mark, self.is_unhealthy = ended, mark, is_unhealthy


@dataclass
class HealthHistory:
    """The samples of one node. Times are seconds of a monotonic clock.

    It is unknown when within a sample the node looked. So a state counts from the end of the first sample that showed
    it to the beginning of the last one.

    Attributes:
        latest: The last sample that the node has sent.
        is_silent: Whether it has missed a sample since.
        known_unstable: The items that did not settle while they were awaited, and have not been stable since.
        suspects: The items that need ``SUSPECT_SETTLE_SECONDS`` to be stable.
    """

    latest: HealthSample = field(default_factory=HealthSample)
    is_silent: bool = False
    known_unstable: frozenset[str] = frozenset()
    suspects: frozenset[str] = frozenset()
    _tracks: dict[str, _Track] = field(default_factory=dict)
    _stopped_since: dict[str, float] = field(default_factory=dict)
    _first_at: float | None = None
    _last_at: float = 0.0
    _last_error: NodeError | None = None

    def start_over(self) -> HealthHistory:
        """Return a history without samples that still knows which items have been in doubt."""
        return HealthHistory(known_unstable=self.known_unstable, suspects=self.suspects)

    def add(self, sample: HealthSample | NodeError, began: float, ended: float) -> None:
        """Add the next sample. A missed reply says nothing about the items."""
        self.is_silent = isinstance(sample, NodeError)
        if isinstance(sample, NodeError):
            self._last_error = sample
            return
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
        """Why the node cannot be judged: it has missed the last sample, or so many that the others are too few."""
        is_too_short = self._first_at is None or self._last_at < self._first_at + SETTLE_SECONDS
        return self._last_error if self.is_silent or is_too_short else None

    @property
    def unsettled(self) -> frozenset[str]:
        """The items that have come, gone or changed their mark within ``SETTLE_SECONDS``."""
        return frozenset(item for item in self._tracks if self._last_at < self._get_settling_time(item))

    def _get_settling_time(self, item: str) -> float:
        if is_hosted(item):
            # Users change their networks all the time, so a busy cloud would never settle. The agents still have to.
            return -math.inf
        track = self._tracks[item]
        is_suspect = item in self.suspects and track.mark is not None
        return track.since + (SUSPECT_SETTLE_SECONDS if is_suspect else SETTLE_SECONDS)

    @property
    def stable(self) -> frozenset[str]:
        """The items that are healthy, and have kept their mark for ``SETTLE_SECONDS``."""
        return frozenset(self.latest.healthy) - self.unsettled

    def summarize(self) -> HealthSample | NodeError:
        """Return one sample that stands for all. Only the stable items are healthy in it."""
        unstable = self.unsettled | self.known_unstable
        healthy = {item: self.latest.healthy[item] for item in self.stable}
        unhealthy = self.latest.unhealthy - unstable
        return self.error or replace(self.latest, healthy=healthy, unhealthy=unhealthy, unstable=unstable)

    def predict_settling(self, items: Collection[str]) -> float | None:
        """Return when the last of some items will have settled if nothing changes, or None if there is no such time."""
        times = [self._get_settling_time(item) for item in self.unsettled.intersection(items)]
        return None if self.is_silent else max(times, default=None)

    def list_restarted(self, items: Collection[str]) -> frozenset[str]:
        """Return the daemons among some items that have got a new process, and have not settled since."""
        daemons = filter(is_daemon, self.unsettled.intersection(items))
        return frozenset(item for item in daemons if len(self._tracks[item].marks) > 1)

    def list_unwell(self, items: frozenset[str], *, is_starting: bool = False) -> frozenset[str]:
        """Return those of some items that are missing or were restarted. It is no fault to be merely too young.

        What follows from a running daemon, such as its connection, is missing after every restart. With
        ``is_starting``, that is left out.
        """
        missing = items.difference(self.latest.healthy)
        return self.list_restarted(items).union(filter(is_daemon, missing) if is_starting else missing)

    def list_failed(self, items: frozenset[str]) -> frozenset[str]:
        """Return what is down of some items if one of them has clearly failed, and otherwise nothing."""
        pending = items - self.stable
        programs = {get_program(item) for item in pending if self._has_stopped(item) or self._is_crash_looping(item)}
        if not programs and not any(self._has_steady_error(item, pending) for item in pending):
            return frozenset()
        return self.list_unwell(items).union(item for item in pending if get_program(item) in programs)

    def _has_stopped(self, item: str) -> bool:
        return item in self._stopped_since and self._last_at >= self._stopped_since[item] + GRACE_SECONDS

    def _has_steady_error(self, item: str, pending: Collection[str]) -> bool:
        """Return whether an item keeps reporting an error that none of the other ``pending`` items can explain.

        For example, Glance responds with 503 until HAProxy has taken the only Keystone back, which takes a minute.
        """
        if get_item_kind(item) not in _KINDS_WITH_ERRORS or item not in self.latest.unhealthy:
            return False
        own_service = get_program(item).partition("-")[0]
        awaited_services = {match[0] for other in pending if (match := _DEPENDENCY.match(get_program(other)))}
        return awaited_services <= {own_service} and self._last_at >= self._tracks[item].since + ERROR_SECONDS

    def _is_crash_looping(self, item: str) -> bool:
        """Return whether a daemon has ended at least twice, and once after the ``GRACE_SECONDS``."""
        track = self._tracks.get(item)
        if track is None or self._first_at is None or not is_daemon(item):
            return False
        if track.since < self._first_at + GRACE_SECONDS:
            return False
        # Pacemaker's mark is the oldest process. That is briefly a worker if it outlives its parent.
        max_processes = 3 if item.startswith("pacemaker:") else 2
        # Pacemaker starts a daemon again only much later, so its end must count. But one gap may be a failed check.
        is_confirmed = track.mark is not None or self._last_at > track.since
        return len(track.marks) > max_processes or (is_confirmed and len(track.lost_marks - {track.mark}) > 1)
