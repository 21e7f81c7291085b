"""Fuzzing the transport with arbitrary data from the socket."""

import contextlib
import socket
import threading
import time

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from configdb_sync.fuel.mcollective.bus_settings import BusLimits
from configdb_sync.fuel.mcollective.transport import BrokerLostError, Inbox, PollingTransport, StompConnection

fragments = st.one_of(
    st.binary(max_size=60),
    st.sampled_from(
        [
            b"MESSAGE\n",
            b"CONNECTED\nversion:1.1\n\n\0",
            b"RECEIPT\nreceipt-id:1\n\n\0",
            b"RECEIPT\n\n\0",
            b"ERROR\nmessage:x\n\nbody\0",
            b"heart-beat:a\n",
            b"content-length:3\n",
            b"subscription\\n:\\c\\x\n",
            b"\n\n",
            b"\0",
            b"\r\n",
            b":\n",
        ]
    ),
)


@pytest.mark.slow
@given(chunks=st.lists(fragments, max_size=8))
@settings(max_examples=200, deadline=None)
def test_arbitrary_bytes_raise_only_broker_lost_error(chunks: list[bytes]) -> None:
    client_socket, broker_socket = socket.socketpair()
    with broker_socket:
        client_socket.setblocking(False)
        inbox = Inbox()
        transport = PollingTransport(client_socket, "/", inbox, BusLimits(), time.monotonic)
        StompConnection(transport)
        broker_socket.sendall(b"".join(chunks))
        broker_socket.close()
        thread_count = threading.active_count()
        try:
            with contextlib.suppress(BrokerLostError):
                for _ in range(3):
                    transport.poll(0)
            while (message := inbox.pop()) is not None:
                assert message.body is None or isinstance(message.body, bytes)
            assert inbox.size == 0
        finally:
            transport.close()
        assert threading.active_count() == thread_count
