"""Connects simulated nodes to a real broker, using one connection for all of them."""

import heapq
import itertools
import math
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from configdb_sync.basics.common.clock import Clock
from configdb_sync.fuel.mcollective.broker import BrokerConnection
from configdb_sync.fuel.mcollective.bus_settings import BusSettings, Destination
from configdb_sync.fuel.mcollective.envelope import decode, encode
from configdb_sync.fuel.mcollective.transport import Message
from tests.support.simulator.nodes import OutgoingReply, SimulatedNodes

_POLL_SECONDS = 0.2
_READY_KEY = "simulator-ready"
_EXPIRATION_MILLISECONDS = "4294967000"


@dataclass(frozen=True)
class _QueuedRequest:
    raw: bytes = field(repr=False)
    node_id: str | None
    reply_to: str
    due_at: float


@dataclass
class Simulator:
    """Serves simulated nodes on a broker.

    ``latencies`` has the seconds from a request to its reply, by the name of the script or agent. The nodes wait
    concurrently. ``received_bytes`` is the total size of the requests so far.
    """

    settings: BusSettings
    nodes: SimulatedNodes
    clock: Clock
    latencies: Mapping[str, float] = field(default_factory=dict)
    received_bytes: int = 0
    _pending_reads: deque[_QueuedRequest] = field(default_factory=deque)
    _delayed_replies: list[tuple[float, int, str, OutgoingReply]] = field(default_factory=list)
    _sequence: itertools.count[int] = field(default_factory=itertools.count)

    def run(self, should_stop: Callable[[], bool], on_ready: Callable[[], None]) -> None:
        """Serve requests until ``should_stop`` returns true. ``on_ready`` is called once all nodes are subscribed.

        Raises ``BusError`` if the broker is unusable.
        """
        connection = BrokerConnection(self.settings.hosts[0], self.settings, self.clock.monotonic, "simulator")
        try:
            collective = self.settings.signer.collective
            for node_id in self.nodes.trees:
                connection.subscribe(f"/exchange/{collective}_directed/{node_id}", f"directed-{node_id}")
            for agent in ("discovery", "execute_shell_command", "uploadfile"):
                connection.subscribe(f"/exchange/{collective}_broadcast/{agent}", f"broadcast-{agent}")
            # When this message comes back, the broker has processed all earlier subscriptions.
            echo_destination = f"/exchange/{collective}_directed/{_READY_KEY}"
            connection.subscribe(echo_destination, _READY_KEY)
            connection.send(Destination(echo_destination, {}), b"ready")
            while (message := connection.receive(self.settings.limits.connect_timeout)) is not None:
                if message.headers["destination"].endswith(_READY_KEY):
                    break
                self._accept_request(message)
            on_ready()
            while not should_stop():
                self._send_due_replies(connection)
                message = connection.receive(self._get_wait_seconds())
                if message is not None:
                    self._accept_request(message)
                elif self._pending_reads:
                    self._run_request(self._pending_reads.popleft())
        finally:
            connection.close()

    def _get_wait_seconds(self) -> float:
        if self._pending_reads:
            return 0.0
        return min(_POLL_SECONDS, max(0.0, self._get_next_send_time() - self.clock.monotonic()))

    def _get_next_send_time(self) -> float:
        if not self._delayed_replies:
            return math.inf
        send_at, *_ = self._delayed_replies[0]
        return send_at

    def _send_due_replies(self, connection: BrokerConnection) -> None:
        while self._get_next_send_time() <= self.clock.monotonic():
            _, _, reply_to, reply = heapq.heappop(self._delayed_replies)
            self._send_reply(connection, reply_to, reply)

    def _accept_request(self, message: Message) -> None:
        reply_to = message.headers.get("reply-to")
        if message.body is None or not reply_to:
            return
        exchange, _, routing_key = message.headers["destination"].rpartition("/")
        node_id = routing_key if exchange.endswith("_directed") else None
        raw = decode(message.body, use_base64=self.settings.base64)
        self.received_bytes += message.size
        call = self.nodes.identify_call(raw) if self.latencies else ""
        request = _QueuedRequest(raw, node_id, reply_to, self.clock.monotonic() + self.latencies.get(call, 0.0))
        if call == "read":
            # Reads arrive in hundreds, and compressing their output takes seconds in all. On real nodes, that does not
            # delay the writes to other nodes, so reads run only while no other request is waiting.
            self._pending_reads.append(request)
        else:
            self._run_request(request)

    def _run_request(self, request: _QueuedRequest) -> None:
        """Run a request on its nodes, and queue each reply for the time at which it is due."""
        for reply in self.nodes.handle_request(request.raw, request.node_id, int(self.clock.now().timestamp())):
            send_at = request.due_at + reply.delay
            heapq.heappush(self._delayed_replies, (send_at, next(self._sequence), request.reply_to, reply))

    def _send_reply(self, connection: BrokerConnection, reply_to: str, reply: OutgoingReply) -> None:
        headers = {"expiration": _EXPIRATION_MILLISECONDS, "mc_sender": reply.sender}
        connection.send(Destination(reply_to, headers), encode(reply.body, use_base64=self.settings.base64))
