"""The RPC client: sends requests to agents, matches replies to nodes, and resends after a reconnect."""

import logging
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field, replace
from functools import lru_cache

from configdb_sync.basics.common.clock import Clock, SystemClock, generate_message_id
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.wording import format_names
from configdb_sync.errors import BusError
from configdb_sync.fuel.mcollective import envelope
from configdb_sync.fuel.mcollective.broker import BrokerBlockedError, BrokerConnection, BrokerPool, check_broker
from configdb_sync.fuel.mcollective.bus_settings import BusSettings
from configdb_sync.fuel.mcollective.envelope import Envelope, ForgedMessageError, UnreadableMessageError
from configdb_sync.fuel.mcollective.marshal import MarshalError, RubyValue
from configdb_sync.fuel.mcollective.outcomes import NoReply, Outcome, Rpc
from configdb_sync.fuel.mcollective.transport import BrokerLostError, Message

_log = logging.getLogger(__name__)
_DISCARDED = "discarded a message: %s"
_DISCOVERY_AGENT = "discovery"
_PING_INTERVAL_SECONDS = 1.0
_GRACE_SECONDS = 0.1
_MAX_OVERDUE_POLLS = 1000
_MAX_PING_FILTER_NODES = 200
_SLOT_TIMEOUT_DIVISOR = 20
_MIN_SLOT_SECONDS = 1.0
_REMEMBERED_REPLIES = 8
"""The number of replies that are remembered for each node, to recognize a second reply during a later call."""


class BusRpc(Rpc, AbstractContextManager["BusRpc"]):
    """RPC over a real broker. Calls may be nested or run in several threads, because each gets its own connection."""

    def __init__(self, settings: BusSettings, clock: Clock | None = None) -> None:
        self._settings = settings
        self._clock = clock or SystemClock()
        self._pool = BrokerPool(settings, self._clock)
        self._history = _ReplyHistory()
        for warning in settings.warnings:
            _log.warning("%s", warning)

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the idle connections."""
        self._pool.close()

    def has_replied_twice(self, identity: str) -> bool:
        """Return whether a node has sent two replies to one request; see ``Rpc.has_replied_twice``."""
        return identity in self._history.repeating_ids

    def call_each(
        self,
        agent: str,
        action: str,
        requests: Mapping[str, Mapping[str, RubyValue]],
        *,
        timeout: float,
    ) -> Iterator[Outcome]:
        """Send each node its own request and yield the outcomes; see ``Rpc.call_each``."""
        caller = self._settings.signer.caller
        # Most calls send the same data to every node, so serialize each distinct object only once.
        body_cache: dict[int, bytes] = {}
        for data in requests.values():
            if id(data) not in body_cache:
                body_cache[id(data)] = envelope.build_rpc_request(agent, action, caller, data)
        bodies = {identity: body_cache[id(data)] for identity, data in requests.items()}

        # Validate every identity and request size now, although the call itself is performed lazily.
        max_bytes = self._settings.limits.request_bytes
        for identity, body in bodies.items():
            self._settings.route_to_node(identity, "")  # raises for an invalid identity
            request_bytes = len(body) * 4 // 3 if self._settings.base64 else len(body)
            if request_bytes > max_bytes:
                raise MarshalError(
                    f"the request is {request_bytes} bytes, which exceeds the limit of {max_bytes}", node=identity
                )
        nodes = NodeQueue(bodies, self._settings.limits.window, timeout)
        reply_filter = _ReplyFilter(self._settings, bodies, self._history)
        sign = lru_cache(maxsize=1)(self._build_signed_message)  # Most nodes get the same request.
        return self._iter_outcomes(_Call(agent, bodies, timeout, nodes, reply_filter, sign))

    def discover(self, *, timeout: float, expected: Collection[str] = ()) -> list[str]:
        """Return the identities of the nodes that reply to a ping; see ``Rpc.discover``."""
        reply_filter = _ReplyFilter(self._settings, (), self._history)
        lost_connections = 0
        while True:
            try:
                with self._pool.borrow() as connection:
                    self._collect_pongs(connection, reply_filter, set(expected), timeout)
                    if not reply_filter.responders or not reply_filter.responders.issuperset(expected):
                        self._check_delivery(connection)
            except BrokerLostError as error:
                _log.debug("lost the connection to the broker: %s", error)
                if error.is_permanent or lost_connections == self._settings.limits.reconnects:
                    raise
                lost_connections += 1
            else:
                _log.debug("%d nodes replied to the discovery ping", len(reply_filter.responders))
                return sorted(reply_filter.responders, key=natural_sort_key)

    def _collect_pongs(
        self, connection: BrokerConnection, reply_filter: _ReplyFilter, expected_ids: set[str], timeout: float
    ) -> None:
        """Broadcast a ping, and record the nodes that reply in ``reply_filter``.

        Stops when all expected nodes have replied, or after ``timeout`` seconds.
        """
        reply_filter.request_id = generate_message_id()
        deadline = self._clock.monotonic() + timeout
        self._send_ping(connection, reply_filter.request_id)
        while not expected_ids or not expected_ids <= reply_filter.responders:
            message = connection.receive(max(0.0, deadline - self._clock.monotonic()))
            if message is None or self._clock.monotonic() > deadline + _GRACE_SECONDS:
                return
            reply = reply_filter.accept(message)
            if reply is not None and not envelope.is_pong(reply.body):
                reply_filter.responders.discard(reply.sender)
                _log.debug(_DISCARDED, "unreadable")

    def _iter_outcomes(self, call: _Call) -> Iterator[Outcome]:
        """Perform the call and yield each node's outcome, reconnecting if the connection is lost."""
        nodes = call.nodes
        lost_connections = 0
        while nodes.has_pending:
            # Replies to a lost connection's queue may never arrive, so each connection sends a new request.
            call.reply_filter.request_id, call.reply_filter.ping_id = generate_message_id(), generate_message_id()
            try:
                with self._pool.borrow(call.timeout if lost_connections else 0.0) as connection:
                    while nodes.has_pending:
                        for outcome in self._send_and_receive(connection, call):
                            # The broker also disconnects a client that has not read for 30 seconds. Reset the count
                            # whenever the call makes progress, so that a slow caller can still finish.
                            lost_connections = 0
                            yield outcome
            except BrokerLostError as error:
                _log.debug("lost the connection to the broker: %s", error)
                lost_connections += 1
                if error.is_permanent or (lost_connections > self._settings.limits.reconnects and nodes.has_pending):
                    raise _build_aborted_call_error(error, nodes.pending, lost_connections) from error
                nodes.mark_all_absent(self._clock.monotonic())
                call.next_ping_at = 0.0

    def _send_and_receive(self, connection: BrokerConnection, call: _Call) -> list[Outcome]:
        """Send the requests that are due, wait for one message, and return the resulting outcomes."""
        now, nodes = self._clock.monotonic, call.nodes
        while (identity := nodes.pop_next(now())) is not None:
            target = self._settings.route_to_node(identity, connection.reply_queue)
            connection.send(target, call.sign(call.bodies[identity], call.agent, call.reply_filter.request_id))
            _log.debug("sent a request to agent %s on node %s", call.agent, identity)
        absent_nodes = nodes.absent
        if absent_nodes and now() >= call.next_ping_at:
            self._send_ping(
                connection,
                call.reply_filter.ping_id,
                absent_nodes if len(absent_nodes) <= _MAX_PING_FILTER_NODES else (),
            )
            call.next_ping_at = now() + _PING_INTERVAL_SECONDS
        wait_seconds = nodes.get_wait_seconds(now())
        # Accept replies that arrived while the caller was busy, even if their deadline has passed.
        message = connection.receive(
            max(_GRACE_SECONDS, min(wait_seconds, _PING_INTERVAL_SECONDS) if absent_nodes else wait_seconds)
        )
        outcome = None if message is None else self._record_reply(message, call)
        if outcome is not None:
            call.overdue_polls = 0
            return [outcome]
        call.overdue_polls += wait_seconds <= 0
        if message is None or call.overdue_polls > _MAX_OVERDUE_POLLS:
            if expired_ids := nodes.pop_expired(now()):
                self._check_delivery(connection)
            return [self._build_timeout_outcome(identity, call) for identity in expired_ids]
        return []

    def _check_delivery(self, connection: BrokerConnection) -> None:
        """Raise ``BrokerBlockedError`` if the broker, and not a node, is the reason for a missing reply."""
        try:
            check_broker(connection.host, self._settings, self._clock, f"check-{generate_message_id()[:12]}")
        except BrokerBlockedError:
            raise
        except BusError as error:
            # Any other failure affects the call's own connection too, or does not explain the missing reply.
            _log.debug("cannot check the broker: %s", error)

    def _record_reply(self, message: Message, call: _Call) -> Outcome | None:
        """Record a reply and return the node's outcome, or None for a pong or a discarded message."""
        reply = call.reply_filter.accept(message)
        if reply is None:
            return None
        if reply.request_id == call.reply_filter.ping_id:
            call.nodes.mark_present(reply.sender)
            return None
        if not call.nodes.mark_replied(reply.sender):
            _log.debug(_DISCARDED, "late")
            return None
        _log.debug("agent %s on node %s replied with %d bytes", call.agent, reply.sender, len(reply.body))
        return envelope.parse_rpc_reply(reply)

    def _build_timeout_outcome(self, identity: str, call: _Call) -> NoReply:
        rejection_reason = call.reply_filter.rejection_reasons.get(identity)
        if rejection_reason is not None:
            return NoReply(
                identity, f"no valid reply within {call.timeout:g} s; discarded one reply: {rejection_reason}"
            )
        # A wrong pre-shared key also causes a timeout, but far less often than a busy node does. ``doctor`` suggests
        # that cause if the node does not reply to a ping either.
        causes = "the node or its mcollective daemon is busy or down"
        # A node discards a request whose timestamp is older than the TTL. With Fuel's TTL of 49 days, clock skew is not
        # a realistic cause.
        if (ttl := self._settings.signer.ttl) < envelope.FUEL_TTL_SECONDS:
            causes += f", or its clock is more than {ttl} s ahead"
        return NoReply(identity, f"no reply within {call.timeout:g} s; {causes}")

    def _send_ping(self, connection: BrokerConnection, request_id: str, identities: Sequence[str] = ()) -> None:
        target = self._settings.route_to_all(_DISCOVERY_AGENT, connection.reply_queue)
        connection.send(
            target, self._build_signed_message(envelope.PING_BODY, _DISCOVERY_AGENT, request_id, identities)
        )

    def _build_signed_message(self, body: bytes, agent: str, request_id: str, identities: Sequence[str] = ()) -> bytes:
        now = int(self._clock.now().timestamp())
        signer = self._settings.signer
        message = envelope.build_request(
            signer, body=body, agent=agent, request_id=request_id, now=now, identities=identities
        )
        return envelope.encode(message, use_base64=self._settings.base64)


@dataclass
class _Call:
    """The state of one call in progress.

    ``overdue_polls`` counts the unrelated messages read since a node's deadline passed, so that a flood of them cannot
    postpone the timeout forever.
    """

    agent: str
    bodies: Mapping[str, bytes] = field(repr=False)
    timeout: float
    nodes: NodeQueue
    reply_filter: _ReplyFilter
    sign: Callable[[bytes, str, str], bytes]
    next_ping_at: float = 0.0
    overdue_polls: int = 0


class NodeQueue:
    """Tracks the progress of each node during an RPC call.

    Until a node replies or times out, it is in one of three states:

    - Waiting: its request has not been sent yet.
    - In flight: its request has been sent.
    - Absent: the broker connection was lost, and the request is held back until the node replies to a ping.

    ``window`` limits the number of requests in flight. Unresponsive nodes could use up this limit and delay the other
    nodes, so an unanswered request stops counting toward it after a twentieth of the timeout.

    All times are in seconds, from a monotonic clock.
    """

    def __init__(self, identities: Iterable[str], window: int, timeout: float) -> None:
        self._waiting = deque(identities)
        self._absent_since: dict[str, float] = {}
        # These dicts are ordered by time, oldest first.
        self._sent_at: dict[str, float] = {}
        self._slot_taken_at: dict[str, float] = {}
        self._window = window
        self._timeout = timeout
        self._slot_seconds = max(_MIN_SLOT_SECONDS, timeout / _SLOT_TIMEOUT_DIVISOR)

    @property
    def has_pending(self) -> bool:
        """Whether any node has no outcome yet."""
        return bool(self._waiting or self._sent_at or self._absent_since)

    @property
    def pending(self) -> list[str]:
        """The nodes that have no outcome yet."""
        return [*self._sent_at, *self._waiting, *self._absent_since]

    @property
    def absent(self) -> list[str]:
        """The nodes that have not replied to a ping since the connection was lost. Their requests are held back."""
        return list(self._absent_since)

    def pop_next(self, now: float) -> str | None:
        """Return the next node that is waiting for its request, and mark the request as sent.

        Return None if no node is waiting, or if the maximum number of requests is already in flight.
        """
        while self._slot_taken_at and now - _get_oldest_time(self._slot_taken_at) >= self._slot_seconds:
            del self._slot_taken_at[next(iter(self._slot_taken_at))]
        if not self._waiting or len(self._slot_taken_at) >= self._window:
            return None
        identity = self._waiting.popleft()
        self._sent_at[identity] = self._slot_taken_at[identity] = now
        return identity

    def mark_replied(self, identity: str) -> bool:
        """Record a node's reply, and return whether one was expected."""
        self._slot_taken_at.pop(identity, None)
        return self._sent_at.pop(identity, None) is not None

    def mark_all_absent(self, now: float) -> None:
        """Hold back the requests of all pending nodes after the broker connection was lost.

        The broker silently drops messages to a node that has not reconnected yet. Each request is therefore sent only
        after the node replies to a ping, and its timeout then starts again.
        """
        self._absent_since = dict.fromkeys(self.pending, now)
        self._waiting.clear()
        self._sent_at.clear()
        self._slot_taken_at.clear()

    def mark_present(self, identity: str) -> None:
        """Queue a node's request again, now that a reply to a ping shows that the node has reconnected."""
        if self._absent_since.pop(identity, None) is not None:
            self._waiting.append(identity)

    def pop_expired(self, now: float) -> list[str]:
        """Remove and return the nodes that have timed out."""
        expired_ids = []
        for start_times in (self._sent_at, self._absent_since):
            while start_times and now - _get_oldest_time(start_times) >= self._timeout:
                identity = next(iter(start_times))
                del start_times[identity]
                self._slot_taken_at.pop(identity, None)
                expired_ids.append(identity)
        return expired_ids

    def get_wait_seconds(self, now: float) -> float:
        """Return the number of seconds until a node times out or another request can be sent."""
        deadlines = [_get_oldest_time(times) + self._timeout for times in (self._sent_at, self._absent_since) if times]
        if self._waiting and self._slot_taken_at:
            deadlines.append(_get_oldest_time(self._slot_taken_at) + self._slot_seconds)
        return max(0.0, min(deadlines) - now) if deadlines else 0.0


def _get_oldest_time(times: dict[str, float]) -> float:
    """Return the first time in a dict that is ordered oldest first."""
    return next(iter(times.values()))


class _ReplyHistory:
    """The requests that each node has answered recently. A call ends at the first reply, so it may miss a second."""

    def __init__(self) -> None:
        self.repeating_ids: set[str] = set()
        self._request_ids: dict[str, deque[str]] = {}

    def add(self, reply: Envelope) -> None:
        """Remember a node's first reply to a request."""
        self._request_ids.setdefault(reply.sender, deque(maxlen=_REMEMBERED_REPLIES)).append(reply.request_id)

    def detect_repetition(self, reply: Envelope) -> None:
        """Note the sender if it has already answered this request."""
        # The tuple is a snapshot, because another thread may be adding a reply.
        if reply.request_id in tuple(self._request_ids.get(reply.sender, ())):
            self.repeating_ids.add(reply.sender)


@dataclass
class _ReplyFilter:
    """Separates the valid replies to one call from all other messages.

    Attributes:
        ping_id: The request ID of the pings that are sent after a reconnect. All replies to these pings are accepted.
        rejection_reasons: The reason why a message was discarded, keyed by the identity of its claimed sender.
    """

    settings: BusSettings
    recipients: Collection[str]
    history: _ReplyHistory
    request_id: str = ""
    ping_id: str = ""
    responders: set[str] = field(default_factory=set)
    rejection_reasons: dict[str, str] = field(default_factory=dict)

    def accept(self, message: Message) -> Envelope | None:
        """Return the envelope if ``message`` is a recipient's first reply. Otherwise log it and return None."""
        try:
            if message.body is None:
                raise UnreadableMessageError(f"the message exceeds the size limit ({message.size} bytes)")
            marshaled_reply = envelope.decode(message.body, use_base64=self.settings.base64)
            reply = envelope.parse_reply(marshaled_reply, self.settings.signer)
        except UnreadableMessageError as error:
            _log.debug(_DISCARDED, "forged" if isinstance(error, ForgedMessageError) else "unreadable")
            # The sender header is not authenticated, so it is used only to explain a missing reply.
            if (sender := message.headers.get("mc_sender", "")) in self.recipients:
                self.rejection_reasons[sender] = error.message
            return None
        if reply.request_id == self.ping_id:
            return reply
        self.history.detect_repetition(reply)
        if reply.request_id != self.request_id:
            _log.debug(_DISCARDED, "late")
        elif self.recipients and reply.sender not in self.recipients:
            _log.debug(_DISCARDED, "unsolicited")
        elif reply.sender in self.responders:
            _log.debug(_DISCARDED, "duplicate")
        else:
            self.responders.add(reply.sender)
            self.history.add(reply)
            return reply
        return None


def _build_aborted_call_error(error: BrokerLostError, pending_ids: list[str], lost_connections: int) -> BusError:
    node_count = len(pending_ids)
    connections_phrase = f"{lost_connections} connections" if lost_connections > 1 else "the connection"
    message = (
        f"{error.message}; gave up after losing {connections_phrase} to the broker, with no reply from {node_count}"
        f" nodes: {format_names(pending_ids)}"
    )
    return replace(error, message=message, phase="call")
