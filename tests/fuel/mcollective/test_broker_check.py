"""The broker health check, which sends a message to itself through both exchanges."""

import time

import pytest

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.fuel.mcollective.broker import BrokerBlockedError, check_broker
from configdb_sync.fuel.mcollective.transport import BrokerLostError
from tests.fuel.mcollective.fake import PASSWORD, PSK, Peer, ReceivedFrame, run_broker
from tests.support.clocks import FastForwardClock


def accept_and_read_subscribe_and_send(peer: Peer) -> list[ReceivedFrame]:
    """Accept the login, and return the client's first SUBSCRIBE and SEND frames."""
    peer.accept_login()
    received_frames = [frame for frame in (peer.read(), peer.read()) if frame is not None]
    assert [frame.command for frame in received_frames] == ["SUBSCRIBE", "SEND"]
    return received_frames


def echo_frame(peer: Peer, frame: ReceivedFrame) -> None:
    destination = frame.headers["destination"]
    peer.send("MESSAGE", {"subscription": "x", "destination": destination, "message-id": "1"}, frame.body)


def test_check_uses_both_exchanges_and_ignores_other_messages() -> None:
    received_frames: list[ReceivedFrame] = []

    def echo_twice(peer: Peer) -> None:
        received_frames.extend(accept_and_read_subscribe_and_send(peer))
        peer.send("MESSAGE", {"subscription": "x", "destination": "/y", "message-id": "0"}, b"another's")
        echo_frame(peer, received_frames[-1])
        received_frames.extend(frame for frame in (peer.read(), peer.read()) if frame is not None)
        echo_frame(peer, received_frames[-1])
        peer.read()

    with run_broker(echo_twice) as broker:
        description = check_broker(broker.build_settings().hosts[0], broker.build_settings(), SystemClock(), "doctor-1")
    assert description == f"127.0.0.1:{broker.port} (without TLS)"
    assert [frame.headers["destination"] for frame in received_frames] == [
        *["/exchange/mcollective_directed/doctor-1"] * 2,
        *["/exchange/mcollective_broadcast/doctor-1"] * 2,
    ]
    assert not any(secret in f"{received_frames}" for secret in (PSK, PASSWORD))


def test_undelivered_message_fails_the_check() -> None:
    clock = FastForwardClock()

    def echo_once(peer: Peer) -> None:
        _, sent_frame = accept_and_read_subscribe_and_send(peer)
        echo_frame(peer, sent_frame)
        peer.read()
        peer.read()
        while True:
            # An unrelated message wakes the client, which then sees that its time is up.
            time.sleep(0.01)
            clock.advance()
            peer.send("MESSAGE", {"subscription": "x", "destination": "/y", "message-id": "0"}, b"another's")

    with run_broker(echo_once) as broker:
        settings = broker.build_settings()
        with pytest.raises(BrokerBlockedError):
            check_broker(settings.hosts[0], settings, clock, "doctor-1")


def test_missing_exchange_fails_the_check() -> None:
    def report_missing_exchange(peer: Peer) -> None:
        accept_and_read_subscribe_and_send(peer)
        peer.send("ERROR", {"message": "not_found"}, f"no exchange; {PASSWORD}".encode())

    with (
        run_broker(report_missing_exchange) as broker,
        pytest.raises(BrokerLostError, match="not_found: no exchange") as caught,
    ):
        check_broker(broker.build_settings().hosts[0], broker.build_settings(), SystemClock(), "doctor-1")
    assert PASSWORD not in str(caught.value)
