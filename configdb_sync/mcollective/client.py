"""Calls to nodes' agents over the bus: ask, match replies to nodes, ask again after a lost connection (U8, U14)."""

from __future__ import annotations

import logging
import threading
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Self

from configdb_sync.common.clock import Clock, SystemClock, generate_message_id
from configdb_sync.common.names import natural_sort_key
from configdb_sync.errors import BusError
from configdb_sync.mcollective import envelope
from configdb_sync.mcollective.broker import BrokerConnection, BrokerPool
from configdb_sync.mcollective.bus_settings import BusSettings
from configdb_sync.mcollective.envelope import Envelope, ForgedMessageError, UnreadableMessageError
from configdb_sync.mcollective.marshal import MarshalError, RpcValue
from configdb_sync.mcollective.outcomes import (
    UNREADABLE_REPLY_CODE,
    ErrorReply,
    NoReply,
    Outcome,
    Reply,
    ReplyCounts,
    Rpc,
)
from configdb_sync.mcollective.transport import BrokerLostError, Message

_log = logging.getLogger(__name__)
_DISCOVERY_AGENT = "discovery"
_MAX_NODES_IN_ERROR = 5
_PING_INTERVAL_SECONDS = 1.0
_GRACE_SECONDS = 0.1
_MAX_OVERDUE_POLLS = 1000
_MAX_PING_FILTER_NODES = 200
_SLOT_TIMEOUT_DIVISOR = 20
_MIN_SLOT_SECONDS = 1.0


class BusRpc(Rpc):
    """The real bus. Calls may run at the same time, nested or in threads: each has a connection of its own."""

    def __init__(self, settings: BusSettings, clock: Clock | None = None) -> None:
        self._settings = settings
        self._clock = clock or SystemClock()
        self._pool = BrokerPool(settings, self._clock)
        self._counts = ReplyCounts()
        self._lock = threading.Lock()
        for warning in settings.warnings:
            _log.warning("%s", warning)

    @property
    def counts(self) -> ReplyCounts:
        """See ``outcomes.Rpc``."""
        return self._counts

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the connections that no call uses."""
        self._pool.close()

    def call_each(
        self,
        agent: str,
        action: str,
        requests: Mapping[str, Mapping[str, RpcValue]],
        *,
        timeout: float,
        repeatable: bool = True,
    ) -> Iterator[Outcome]:
        """See ``outcomes.Rpc``."""
        caller = self._settings.signer.caller
        # Most calls ask all nodes the same: one body for all of them.
        made: dict[int, bytes] = {}
        for data in requests.values():
            if id(data) not in made:
                made[id(data)] = envelope.build_rpc_request(agent, action, caller, data)
        bodies = {identity: made[id(data)] for identity, data in requests.items()}
        return self._start_call(agent, bodies, timeout, repeatable)

    def discover(self, *, timeout: float, expected: Collection[str] = ()) -> list[str]:
        """See ``outcomes.Rpc``."""
        replies = _ReplyFilter(self._settings, (), self._increment_counter)
        losses = 0
        while True:
            link = self._pool.acquire()
            try:
                self._collect_pongs(link, replies, set(expected), timeout)
            except BrokerLostError as error:
                link.close()
                self._increment_counter("lost_connections")
                if error.is_permanent or losses == self._settings.limits.reconnects:
                    raise
                losses += 1
            except BaseException:
                link.close()
                raise
            else:
                self._pool.release(link)
                _log.debug("%d nodes answered a ping of all", len(replies.responders))
                return sorted(replies.responders, key=natural_sort_key)

    def _collect_pongs(self, link: BrokerConnection, replies: _ReplyFilter, due: set[str], timeout: float) -> None:
        replies.request_id = generate_message_id()
        deadline = self._clock.monotonic() + timeout
        self._ping(link, replies.request_id)
        while not due or not due <= replies.responders:
            message = link.receive(max(0.0, deadline - self._clock.monotonic()))
            if message is None or self._clock.monotonic() > deadline + _GRACE_SECONDS:
                return
            found = replies.accept(message)
            if found is not None and not envelope.is_pong(found.body):
                replies.responders.discard(found.sender)
                self._increment_counter("unreadable")

    def _start_call(
        self, agent: str, bodies: Mapping[str, bytes], timeout: float, repeatable: bool
    ) -> Iterator[Outcome]:
        connector, limit = self._settings.connector, self._settings.limits.request_bytes
        for identity, body in bodies.items():
            connector.route_to_node(identity, connector.build_reply_queue(""))
            size = len(body) * 4 // 3 if self._settings.base64 else len(body)
            if size > limit:
                raise MarshalError(f"a request of {size} bytes, more than {limit}", node=identity)
        nodes = NodeQueue(bodies, self._settings.limits.window, timeout)
        return self._iter_outcomes(
            _Call(agent, bodies, timeout, nodes, _ReplyFilter(self._settings, bodies, self._increment_counter)),
            repeatable,
        )

    def _iter_outcomes(self, call: _Call, repeatable: bool) -> Iterator[Outcome]:
        nodes = call.nodes
        link: BrokerConnection | None = None
        losses = 0
        try:
            while nodes.has_pending:
                if link is None:
                    link = self._pool.acquire(call.timeout if losses else 0.0)
                    call.reply_filter.request_id, call.reply_filter.ping_id = (
                        generate_message_id(),
                        generate_message_id(),
                    )
                try:
                    outcomes = self._send_and_receive(link, call)
                except BrokerLostError as error:
                    _log.debug("%s", error)
                    link.close()
                    link = None
                    losses += 1
                    if error.is_permanent:
                        raise _build_aborted_call_error(error, nodes.pending, losses) from error
                    self._increment_counter("lost_connections")
                    if not repeatable:
                        hint = "the connection was lost after the node had been asked: it may have done it"
                        yield from [NoReply(identity, hint) for identity in nodes.abandon_sent()]
                    nodes.mark_all_absent(self._clock.monotonic())
                    call.next_ping_at = 0.0
                    if losses > self._settings.limits.reconnects and nodes.has_pending:
                        raise _build_aborted_call_error(error, nodes.pending, losses) from error
                    continue
                if outcomes:
                    # A broker also drops a client that fetches nothing for half a minute: a slow caller must get to
                    # its end.
                    losses = 0
                yield from outcomes
        except BaseException:
            if link is not None:
                link.close()
            raise
        if link is not None:
            self._pool.release(link)

    def _send_and_receive(self, link: BrokerConnection, call: _Call) -> list[Outcome]:
        """Ask the nodes whose turn it is and wait for one message; return the outcomes that this brings."""
        now, nodes = self._clock.monotonic, call.nodes
        while (identity := nodes.pop_next(now())) is not None:
            target = self._settings.connector.route_to_node(identity, link.reply_queue)
            link.send(target, self._get_signed_request(call.bodies[identity], call))
            _log.debug("asked agent %s of node %s", call.agent, identity)
        absent = nodes.absent
        if absent and now() >= call.next_ping_at:
            self._ping(link, call.reply_filter.ping_id, absent if len(absent) <= _MAX_PING_FILTER_NODES else ())
            call.next_ping_at = now() + _PING_INTERVAL_SECONDS
        wait = nodes.get_wait_seconds(now())
        # What came while the caller was busy still counts, though its time is over.
        message = link.receive(max(_GRACE_SECONDS, min(wait, _PING_INTERVAL_SECONDS) if absent else wait))
        outcome = None if message is None else self._handle_message(message, call)
        if outcome is not None:
            call.overdue_polls = 0
            return [outcome]
        call.overdue_polls += wait <= 0
        if message is None or call.overdue_polls > _MAX_OVERDUE_POLLS:
            return [self._build_timeout_outcome(identity, call) for identity in nodes.pop_expired(now())]
        return []

    def _handle_message(self, message: Message, call: _Call) -> Outcome | None:
        found = call.reply_filter.accept(message)
        if found is None:
            return None
        if found.request_id == call.reply_filter.ping_id:
            call.nodes.mark_present(found.sender)
            return None
        if not call.nodes.mark_replied(found.sender):
            self._increment_counter("late")
            return None
        _log.debug("agent %s of node %s answered, %d bytes", call.agent, found.sender, len(found.body))
        try:
            answer = envelope.parse_rpc_reply(found.body)
        except UnreadableMessageError as error:
            return ErrorReply(found.sender, UNREADABLE_REPLY_CODE, error.message)
        if answer.code == 0:
            return Reply(found.sender, answer.data, found.sent_at)
        return ErrorReply(found.sender, answer.code, answer.text)

    def _build_timeout_outcome(self, identity: str, call: _Call) -> NoReply:
        note = call.reply_filter.rejection_reasons.get(identity)
        if note is not None:
            return NoReply(identity, f"no valid reply within {call.timeout:g} s; in its name came {note}")
        ttl = self._settings.signer.ttl
        return NoReply(
            identity,
            f"no reply within {call.timeout:g} s: the node or its mcollective is down or slow, the psk differs, "
            f"or it is about clock or ttl (a node says nothing if its clock is more than {ttl} s ahead)",
        )

    def _get_signed_request(self, body: bytes, call: _Call) -> bytes:
        """Return the request with a body; the last one is kept, as most nodes are asked the same."""
        request_id = call.reply_filter.request_id
        if call.last_request is None or call.last_request[0] is not body or call.last_request[1] != request_id:
            call.last_request = (body, request_id, self._build_message(body, call.agent, request_id))
        return call.last_request[2]

    def _ping(self, link: BrokerConnection, request_id: str, only: Sequence[str] = ()) -> None:
        target = self._settings.connector.route_to_all(_DISCOVERY_AGENT, link.reply_queue)
        link.send(target, self._build_message(envelope.build_ping(), _DISCOVERY_AGENT, request_id, only))

    def _build_message(self, body: bytes, agent: str, request_id: str, only: Sequence[str] = ()) -> bytes:
        now = int(self._clock.now().timestamp())
        signer = self._settings.signer
        raw = envelope.build_request(signer, body=body, agent=agent, request_id=request_id, now=now, identities=only)
        return envelope.encode(raw, use_base64=self._settings.base64)

    def _increment_counter(self, name: str) -> None:
        with self._lock:
            setattr(self._counts, name, getattr(self._counts, name) + 1)


@dataclass
class _Call:
    agent: str
    bodies: Mapping[str, bytes] = field(repr=False)
    timeout: float
    nodes: NodeQueue
    reply_filter: _ReplyFilter
    next_ping_at: float = 0.0
    overdue_polls: int = 0
    last_request: tuple[bytes, str, bytes] | None = field(default=None, repr=False)


class NodeQueue:
    """The nodes of a call: which are to be asked, which were asked, which are absent, and until when.

    Times are monotonic seconds and never go back. At most ``window`` nodes are at work at once. A node that has been
    silent for a twentieth of its time no longer counts as at work, so that silent nodes cost their own time alone.
    """

    def __init__(self, identities: Iterable[str], window: int, timeout: float) -> None:
        self._waiting = deque(identities)
        self._absent: dict[str, float] = {}
        # All in the order of time, so that the oldest is the first.
        self._sent: dict[str, float] = {}
        self._in_window: dict[str, float] = {}
        self._window = window
        self._timeout = timeout
        self._slot_seconds = max(_MIN_SLOT_SECONDS, timeout / _SLOT_TIMEOUT_DIVISOR)

    @property
    def has_pending(self) -> bool:
        """Whether any node is still due."""
        return bool(self._waiting or self._sent or self._absent)

    @property
    def pending(self) -> list[str]:
        """The nodes that are still due."""
        return [*self._sent, *self._waiting, *self._absent]

    @property
    def absent(self) -> list[str]:
        """The nodes that must be seen before they are asked."""
        return list(self._absent)

    def pop_next(self, now: float) -> str | None:
        """Return the node to ask now (it then counts as asked), None if there is none."""
        while self._in_window and now - _get_oldest_time(self._in_window) >= self._slot_seconds:
            del self._in_window[next(iter(self._in_window))]
        if not self._waiting or len(self._in_window) >= self._window:
            return None
        identity = self._waiting.popleft()
        self._sent[identity] = self._in_window[identity] = now
        return identity

    def mark_replied(self, identity: str) -> bool:
        """Note an answer; tell whether it was due."""
        self._in_window.pop(identity, None)
        return self._sent.pop(identity, None) is not None

    def mark_all_absent(self, now: float) -> None:
        """Make all nodes that are due absent: one that is seen is asked, again if need be, and has all its time.

        A message to a node that isn't there (yet) is dropped without a word.
        """
        self._absent = dict.fromkeys(self.pending, now)
        self._waiting.clear()
        self._sent.clear()
        self._in_window.clear()

    def mark_present(self, identity: str) -> None:
        """Note that a node is there."""
        if self._absent.pop(identity, None) is not None:
            self._waiting.append(identity)

    def abandon_sent(self) -> list[str]:
        """Return the nodes that were asked and have not answered; they are due no more."""
        found = list(self._sent)
        self._sent.clear()
        self._in_window.clear()
        return found

    def pop_expired(self, now: float) -> list[str]:
        """Return the nodes whose time is over; they are due no more."""
        found = []
        for times in (self._sent, self._absent):
            while times and now - _get_oldest_time(times) >= self._timeout:
                identity = next(iter(times))
                del times[identity]
                self._in_window.pop(identity, None)
                found.append(identity)
        return found

    def get_wait_seconds(self, now: float) -> float:
        """Return for how many seconds there is nothing to do but wait for replies."""
        ends = [_get_oldest_time(times) + self._timeout for times in (self._sent, self._absent) if times]
        if self._waiting and self._in_window:
            ends.append(_get_oldest_time(self._in_window) + self._slot_seconds)
        return max(0.0, min(ends) - now) if ends else 0.0


def _get_oldest_time(times: dict[str, float]) -> float:
    return next(iter(times.values()))


@dataclass
class _ReplyFilter:
    """Sorts the messages of one call.

    ``count`` takes the name of a field of ``ReplyCounts``. ``ping_id``: of requests that only ask who is there; all
    answers to them are returned. ``notes``: by identity, what came in its name and doesn't count.
    """

    settings: BusSettings
    recipients: Collection[str]
    increment_counter: Callable[[str], None]
    request_id: str = ""
    ping_id: str = ""
    responders: set[str] = field(default_factory=set)
    rejection_reasons: dict[str, str] = field(default_factory=dict)

    def accept(self, message: Message) -> Envelope | None:
        """Return the reply in a message if it is the first of a node that was asked; else count it, and return None."""
        try:
            if message.body is None:
                raise UnreadableMessageError(f"a message of {message.size} bytes, which is beyond the limit")
            raw = envelope.decode(message.body, use_base64=self.settings.base64)
            found = envelope.parse_reply(raw, self.settings.signer)
        except UnreadableMessageError as error:
            self.increment_counter("forged" if isinstance(error, ForgedMessageError) else "unreadable")
            # The sender is only a claim: it may explain why a node is missing, no more.
            if message.sender in self.recipients:
                self.rejection_reasons[message.sender] = error.message
            return None
        if found.request_id == self.ping_id:
            return found
        if found.request_id != self.request_id:
            self.increment_counter("late")
        elif self.recipients and found.sender not in self.recipients:
            self.increment_counter("unsolicited")
        elif found.sender in self.responders:
            self.increment_counter("duplicates")
        else:
            self.responders.add(found.sender)
            return found
        return None


def _build_aborted_call_error(error: BrokerLostError, due: list[str], losses: int) -> BusError:
    names = ", ".join(due[:_MAX_NODES_IN_ERROR]) + (
        f" and {len(due) - _MAX_NODES_IN_ERROR} more" if len(due) > _MAX_NODES_IN_ERROR else ""
    )
    lost = f"{losses} connections" if losses > 1 else "the connection"
    what = f"{error.message}; given up after losing {lost}, no answer from {len(due)} nodes: {names}"
    return BrokerLostError(
        what, hint=error.hint, phase="call", broker_message=error.broker_message, is_permanent=error.is_permanent
    )
