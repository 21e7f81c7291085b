"""The simulator on the bus: one connection that is all nodes (B08, B18 and their like can so be rehearsed)."""

from __future__ import annotations

import heapq
import itertools
from collections.abc import Callable
from dataclasses import dataclass, field

from configdb_sync.common.clock import Clock
from configdb_sync.mcollective.broker import BrokerConnection
from configdb_sync.mcollective.bus_settings import BusSettings, Destination
from configdb_sync.mcollective.envelope import decode, encode
from configdb_sync.mcollective.transport import Message
from tests.support.simulator.nodes import OutgoingReply, SimulatedNodes

_POLL_SECONDS = 0.2
_READY_KEY = "simulator-ready"
_EXPIRATION_MILLISECONDS = "4294967000"


@dataclass
class Simulator:
    """Nodes on a broker. ``clock`` gives times; raises ``BusError`` where the broker can't be used or goes away."""

    settings: BusSettings
    nodes: SimulatedNodes
    clock: Clock
    _delayed_replies: list[tuple[float, int, str, OutgoingReply]] = field(default_factory=list)
    _sequence: itertools.count[int] = field(default_factory=itertools.count)

    def run(self, stopped: Callable[[], bool], ready: Callable[[], None]) -> None:
        """Be the nodes until ``stopped`` says so; ``ready`` is called once they can be asked."""
        link = BrokerConnection(self.settings.hosts[0], self.settings, self.clock.monotonic, "simulator")
        try:
            collective = self.settings.signer.collective
            for identity in self.nodes.trees:
                link.subscribe(f"/exchange/{collective}_directed/{identity}", f"directed-{identity}")
            for agent in ("discovery", "execute_shell_command", "uploadfile"):
                link.subscribe(f"/exchange/{collective}_broadcast/{agent}", f"broadcast-{agent}")
            # What comes back from here shows that the broker has taken all subscriptions before it.
            own = f"/exchange/{collective}_directed/{_READY_KEY}"
            link.subscribe(own, _READY_KEY)
            link.send(Destination(own, {}), b"ready")
            while (message := link.receive(self.settings.limits.connect_timeout)) is not None:
                if message.destination.endswith(_READY_KEY):
                    break
                self._handle_request(link, message)
            ready()
            while not stopped():
                self._send_due(link)
                message = link.receive(self._get_wait_seconds())
                if message is not None:
                    self._handle_request(link, message)
        finally:
            link.close()

    def _get_wait_seconds(self) -> float:
        if not self._delayed_replies:
            return _POLL_SECONDS
        return min(_POLL_SECONDS, max(0.0, self._delayed_replies[0][0] - self.clock.monotonic()))

    def _send_due(self, link: BrokerConnection) -> None:
        while self._delayed_replies and self._delayed_replies[0][0] <= self.clock.monotonic():
            _, _, reply_to, sending = heapq.heappop(self._delayed_replies)
            self._send(link, reply_to, sending)

    def _handle_request(self, link: BrokerConnection, message: Message) -> None:
        if message.body is None or not message.reply_to:
            return
        place, _, key = message.destination.rpartition("/")
        identity = key if place.endswith("_directed") else None
        raw = decode(message.body, use_base64=self.settings.base64)
        for sending in self.nodes.handle_request(raw, identity, int(self.clock.now().timestamp())):
            if sending.delay:
                due = self.clock.monotonic() + sending.delay
                heapq.heappush(self._delayed_replies, (due, next(self._sequence), message.reply_to, sending))
            else:
                self._send(link, message.reply_to, sending)

    def _send(self, link: BrokerConnection, reply_to: str, sending: OutgoingReply) -> None:
        headers = {"expiration": _EXPIRATION_MILLISECONDS, "mc_sender": sending.sender}
        link.send(Destination(reply_to, headers), encode(sending.body, use_base64=self.settings.base64))
