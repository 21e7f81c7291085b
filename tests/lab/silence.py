"""Shortens the wait for nodes that a test has silenced, but not the wait for the other nodes.

A bus timeout must be long enough for the working nodes to reply on a busy machine. Once they have replied, the rest of
the timeout would only be idle time.
"""

from collections.abc import Collection, Iterator
from contextlib import contextmanager

import pytest

from configdb_sync.fuel.mcollective.broker import BrokerConnection
from configdb_sync.fuel.mcollective.client import BusRpc, _Call
from configdb_sync.fuel.mcollective.outcomes import Outcome

_SHORT_TIMEOUT_SECONDS = 0.5


@contextmanager
def expect_replies_only_from(*node_ids: str) -> Iterator[None]:
    """Give all other nodes only a moment to reply to the pings and calls of this process.

    The other nodes still get their requests, and the error messages still name the configured timeout.
    """
    discover, send_and_receive = BusRpc.discover, BusRpc._send_and_receive

    def discover_quickly(rpc: BusRpc, *, timeout: float, expected: Collection[str] = ()) -> list[str]:
        awaited_ids = [node_id for node_id in node_ids if not expected or node_id in expected]
        replying_ids = discover(rpc, timeout=timeout, expected=awaited_ids) if awaited_ids else []
        # The first ping ends with the last awaited reply, so a second ping shows whether another node replies too.
        further_ids = discover(rpc, timeout=_SHORT_TIMEOUT_SECONDS, expected=expected)
        return list(dict.fromkeys([*replying_ids, *further_ids]))

    def send_and_receive_quickly(rpc: BusRpc, connection: BrokerConnection, call: _Call) -> list[Outcome]:
        if set(call.nodes.pending).isdisjoint(node_ids):
            call.nodes._timeout = _SHORT_TIMEOUT_SECONDS
        return send_and_receive(rpc, connection, call)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(BusRpc, "discover", discover_quickly)
        patch.setattr(BusRpc, "_send_and_receive", send_and_receive_quickly)
        yield
