"""Calls simulated nodes directly, without a broker."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

from configdb_sync.fuel.mcollective import envelope
from configdb_sync.fuel.mcollective.envelope import Signer
from configdb_sync.fuel.mcollective.outcomes import NoReply, Outcome
from tests.support.rpc import SequentialRpc
from tests.support.simulator.nodes import SimulatedNodes

SIGNER = Signer("master", b"a key")
NOW = 1_480_000_000


@dataclass
class DirectRpc(SequentialRpc):
    """An ``Rpc`` for simulated nodes. Messages are encoded and signed as on the real bus."""

    nodes: SimulatedNodes

    def call_node(self, identity: str, agent: str, action: str, data: Mapping[str, Any]) -> Outcome:
        body = envelope.build_rpc_request(agent, action, SIGNER.caller, data)
        raw = envelope.build_request(SIGNER, body=body, agent=agent, request_id="1" * 32, now=NOW)
        for message in self.nodes.handle_request(raw, identity, NOW):
            return envelope.parse_rpc_reply(envelope.parse_reply(message.body, SIGNER))
        return NoReply(identity, "no reply")

    def discover(self, *, timeout: float, expected: Collection[str] = ()) -> list[str]:
        return list(self.nodes.trees)
