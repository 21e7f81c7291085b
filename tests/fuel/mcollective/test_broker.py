"""Connections to misbehaving brokers, on real sockets."""

import logging
import socket
import threading
import time
from collections.abc import Iterator

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.errors import BusError
from configdb_sync.fuel.mcollective.broker import (
    BrokerConnection,
    BrokerUnreachableError,
    IncompatibleBrokerError,
    LoginRefusedError,
)
from configdb_sync.fuel.mcollective.bus_settings import BusLimits
from configdb_sync.fuel.mcollective.client import BusRpc
from configdb_sync.fuel.mcollective.transport import BrokerLostError
from tests.fuel.mcollective.fake import PASSWORD, PSK, TIMEOUT_SECONDS, Peer, build_settings, reply_to_all, run_broker


@pytest.fixture(autouse=True)
def _check_thread_leaks() -> Iterator[None]:
    thread_count = threading.active_count()
    yield
    assert threading.active_count() == thread_count


def call_nodes(rpc: BusRpc, *identities: str, timeout: float = 60) -> list[object]:
    return list(rpc.call("a", "b", {}, identities or ("1",), timeout=timeout))


def test_binary_bodies_arrive_unchanged() -> None:
    marshaled_bytes = bytes.fromhex("04082206ff")

    def send_binary_messages(peer: Peer) -> None:
        peer.accept_login()
        peer.send("MESSAGE", {"subscription": "x"}, marshaled_bytes)
        peer.send("MESSAGE", {"subscription": "x"}, bytes(range(256)) * 100)
        peer.read()

    with run_broker(send_binary_messages) as broker:
        connection = BrokerConnection(broker.build_settings().hosts[0], broker.build_settings(), time.monotonic, "x")
        first, second = connection.receive(TIMEOUT_SECONDS), connection.receive(TIMEOUT_SECONDS)
        connection.close()
    assert first is not None
    assert type(first.body) is bytes
    assert first.body == marshaled_bytes
    assert second is not None
    assert second.body == bytes(range(256)) * 100


@pytest.mark.parametrize("version", ["1.2", "1.0", None, "9" * 1000])
def test_other_stomp_version_is_rejected(version: str | None) -> None:
    """We require 1.1, because 1.2 escapes headers differently and 1.0 does not escape them."""

    def accept_with_version(peer: Peer) -> None:
        peer.read()
        peer.send("CONNECTED", {"heart-beat": "0,0", **({} if version is None else {"version": version})})
        peer.read()

    pattern = r"speaks STOMP \S{1,20}, not 1\.1 .*use a broker with STOMP 1\.1"
    with run_broker(accept_with_version) as broker, pytest.raises(IncompatibleBrokerError, match=pattern):
        BusRpc(broker.build_settings()).discover(timeout=1)


def test_silent_broker_times_out() -> None:

    def stay_silent(peer: Peer) -> None:
        peer.read()
        peer.read()

    with (
        run_broker(stay_silent) as broker,
        pytest.raises(BrokerUnreachableError, match="sent nothing") as error,
        BusRpc(broker.build_settings(connect_timeout=0.3)) as rpc,
    ):
        call_nodes(rpc)
    assert error.value.phase == "handshake"
    assert f"127.0.0.1:{broker.port}" in str(error.value)
    assert get_exit_code(error.value) is ExitCode.NODES


def test_connect_timeout_covers_the_whole_handshake() -> None:

    def send_newlines_slowly(peer: Peer) -> None:
        while True:
            peer.send_raw(b"\n")
            time.sleep(0.05)

    with (
        run_broker(send_newlines_slowly) as broker,
        pytest.raises(BrokerUnreachableError, match=r"sent nothing for 0\.3 s") as error,
        BusRpc(broker.build_settings(connect_timeout=0.3)) as rpc,
    ):
        call_nodes(rpc)
    assert error.value.phase == "handshake"


def refuse_login(peer: Peer) -> None:
    peer.read()
    # Some brokers echo the credentials.
    peer.send("ERROR", {"message": "Bad CONNECT"}, f"Access refused for user 'mcollective' ({PASSWORD})\n".encode())
    peer.read()


def test_rejected_login_is_reported_and_not_retried() -> None:
    """The error has the broker's message but not the password, although the broker keeps the socket open."""
    with run_broker(refuse_login) as broker:
        with pytest.raises(LoginRefusedError) as error, BusRpc(broker.build_settings(attempts=5)) as rpc:
            call_nodes(rpc)
        assert broker.connections == 1
    assert "Bad CONNECT: Access refused for user 'mcollective'" in str(error.value)
    assert error.value.phase == "login"
    assert PASSWORD not in f"{error.value!s} {error.value!r}"
    assert get_exit_code(error.value) is ExitCode.NODES


def test_disconnect_during_login_is_retried() -> None:
    def hang_up(peer: Peer) -> None:
        peer.read()

    with run_broker(hang_up) as broker, BusRpc(broker.build_settings(attempts=2)) as rpc:
        with pytest.raises(BrokerUnreachableError, match=r"closed the connection.*tried 2 times") as error:
            call_nodes(rpc)
        assert broker.connections == 2
    assert error.value.phase == "handshake"


@pytest.mark.parametrize(
    "noise",
    [
        b"HTTP/1.1 400 Bad Request\r\nServer: x\r\n\r\n" + b"x" * 100 + b"\0",
        b"\0\0\0\0",
        b"CONNECTED\nheart-beat:a,b,c\n\n\0",
        b"CONNECTED\nheart-beat:-1\n\n\0",
        b"RECEIPT\n\n\0",
        b"CONNECTED\ncontent-length:99999999999999999999\n\n\0",
        b"\xff" * 100000,
        b"CONNECTED",
    ],
)
def test_non_stomp_peer_raises_bus_error(noise: bytes) -> None:
    def send_noise(peer: Peer) -> None:
        peer.read()
        peer.send_raw(noise)

    with (
        run_broker(send_noise) as broker,
        BusRpc(broker.build_settings(connect_timeout=1)) as rpc,
        pytest.raises(BusError),
    ):
        call_nodes(rpc, timeout=0.5)


def test_refused_connection_is_retried_and_the_error_names_the_options() -> None:
    with socket.socket() as sock:
        sock.bind(("127.0.0.1", 0))
        port = sock.getsockname()[1]
        settings = build_settings(port, limits=BusLimits(connect_timeout=2, attempts=3))
        with pytest.raises(BrokerUnreachableError) as error:
            call_nodes(BusRpc(settings))
    assert error.value.phase == "connect"
    assert f"127.0.0.1:{port}" in str(error.value)
    assert "Connection refused (tried 3 times)" in str(error.value)
    assert "--mco-connect-limit and --mco-attempts" in str(error.value)


def test_unresponsive_host_times_out() -> None:
    """A listener with a full backlog drops SYN packets, like a firewall."""
    with socket.socket() as listener, socket.socket() as first, socket.socket() as second:
        listener.bind(("127.0.0.1", 0))
        listener.listen(0)
        for sock in (first, second):
            sock.setblocking(False)
            sock.connect_ex(listener.getsockname())
        settings = build_settings(listener.getsockname()[1], limits=BusLimits(connect_timeout=0.5, attempts=2))
        with pytest.raises(BrokerUnreachableError, match=r"no response within 0\.5 s") as error:
            call_nodes(BusRpc(settings))
    assert error.value.phase == "connect"


def test_next_host_is_used_if_the_first_is_unreachable() -> None:
    with socket.socket() as sock, run_broker(reply_to_all) as broker:
        sock.bind(("127.0.0.1", 0))
        settings = build_settings(sock.getsockname()[1], broker.port, limits=broker.build_settings().limits)
        with BusRpc(settings) as rpc:
            assert len(call_nodes(rpc, "1", "2")) == 2


def test_error_names_every_unreachable_host() -> None:
    with socket.socket() as first, socket.socket() as second:
        ports = []
        for sock in (first, second):
            sock.bind(("127.0.0.1", 0))
            ports.append(sock.getsockname()[1])
        settings = build_settings(*ports, limits=BusLimits(connect_timeout=30, attempts=2))
        with pytest.raises(BrokerUnreachableError) as error:
            call_nodes(BusRpc(settings))
    for port in ports:
        assert f"127.0.0.1:{port}" in str(error.value)


def test_connect_frame_has_the_expected_headers() -> None:
    headers = []

    def record_login(peer: Peer) -> None:
        headers.append(peer.accept_login().headers)
        peer.read()

    with run_broker(record_login) as broker:
        BrokerConnection(broker.build_settings().hosts[0], broker.build_settings(), time.monotonic, "x").close()
    assert headers == [
        {
            "accept-version": "1.1",
            "heart-beat": "0,29500",
            "host": "mcollective",
            "login": "mcollective",
            "passcode": PASSWORD,
        }
    ]


def test_failed_subscription_names_the_phase() -> None:
    def send_access_refused(peer: Peer) -> None:
        peer.accept_login()
        peer.send("ERROR", {"message": "access_refused"})

    with run_broker(send_access_refused) as broker:
        connection = BrokerConnection(broker.build_settings().hosts[0], broker.build_settings(), time.monotonic, "x")
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while connection.is_usable and time.monotonic() < deadline:
            time.sleep(0.01)
        with pytest.raises(BrokerLostError, match="access_refused") as error:
            connection.subscribe("/queue/x", "x")
    assert error.value.phase == "subscribe"
    assert f"127.0.0.1:{broker.port}" in str(error.value)


class OffsetClock:
    """A monotonic clock that a test can move forward."""

    def __init__(self) -> None:
        self.offset = 0.0

    def __call__(self) -> float:
        return time.monotonic() + self.offset


class FrozenClock(OffsetClock):
    """A clock that moves only when the test moves it, so that machine load has no effect."""

    def __call__(self) -> float:
        return self.offset


def test_missed_heartbeats_raise_broker_lost_error() -> None:
    clock = OffsetClock()

    def stay_silent(peer: Peer) -> None:
        peer.accept_login(heartbeat="1000,1000")
        peer.read()

    with run_broker(stay_silent) as broker:
        connection = BrokerConnection(broker.build_settings().hosts[0], broker.build_settings(heartbeat=1), clock, "x")
        assert connection.receive(0.01) is None
        timer = threading.Timer(0.2, lambda: setattr(clock, "offset", 5.0))
        timer.start()
        with pytest.raises(BrokerLostError, match="no data or heartbeat") as error:
            connection.receive(60)
        timer.join()
    assert error.value.phase == "call"


def test_time_outside_receive_does_not_count_as_missed_heartbeats() -> None:
    clock, clock_advanced = OffsetClock(), threading.Event()

    def send_late(peer: Peer) -> None:
        peer.accept_login(heartbeat="1000,1000")
        clock_advanced.wait(TIMEOUT_SECONDS)
        peer.send("MESSAGE", {}, b"x")
        peer.read()

    with run_broker(send_late) as broker:
        connection = BrokerConnection(broker.build_settings().hosts[0], broker.build_settings(heartbeat=1), clock, "x")
        clock.offset = 1000.0
        clock_advanced.set()
        message = connection.receive(TIMEOUT_SECONDS)
        connection.close()
    assert message is not None


def test_reply_arriving_at_the_heartbeat_deadline_is_read() -> None:
    """In each round, the end of the reply arrives just before the heartbeat timeout."""
    clock = FrozenClock()
    frame_bytes = b"MESSAGE\ncontent-length:1000\n\n" + b"\0" * 1000 + b"\0"

    def send_in_parts(peer: Peer) -> None:
        peer.accept_login(heartbeat="1000,1000")
        while peer.read() is not None:
            peer.send_raw(frame_bytes[:100])
            clock.offset += 2.4995  # the heartbeat timeout is 2.5 seconds
            peer.send_raw(frame_bytes[100:600])
            peer.send_raw(frame_bytes[600:] + b"\n")

    with run_broker(send_in_parts) as broker:
        settings = broker.build_settings(heartbeat=1)
        connection = BrokerConnection(settings.hosts[0], settings, clock, "x")
        for _ in range(500):
            connection.send(settings.route_to_node("1", connection.reply_queue), b"x")
            message = connection.receive(60)
            assert message is not None
            assert message.body == b"\0" * 1000
        connection.close()
    assert broker.connections == 1


def test_broker_that_stops_reading_times_out() -> None:
    finished = threading.Event()

    def never_read(peer: Peer) -> None:
        peer.accept_login()
        finished.wait(TIMEOUT_SECONDS)

    with run_broker(never_read) as broker:
        connection = BrokerConnection(
            broker.build_settings().hosts[0], broker.build_settings(send_timeout=0.5), time.monotonic, "x"
        )
        target = broker.build_settings().route_to_node("1", connection.reply_queue)
        with pytest.raises(BrokerLostError, match=r"accepted no data for 0\.5 s"):
            connection.send(target, b"x" * 32_000_000)
        finished.set()


@pytest.mark.slow
def test_large_messages_in_both_directions_do_not_deadlock() -> None:
    request_bytes = 12 << 20

    def send_before_reading(peer: Peer) -> None:
        peer.accept_login()
        peer.send("MESSAGE", {}, b"y" * (4 << 20))
        frame = peer.read()
        assert frame is not None
        assert len(frame.body) == request_bytes
        peer.send("MESSAGE", {}, b"end")
        peer.read()

    with run_broker(send_before_reading) as broker:
        connection = BrokerConnection(broker.build_settings().hosts[0], broker.build_settings(), time.monotonic, "x")
        connection.send(broker.build_settings().route_to_node("1", connection.reply_queue), b"x" * request_bytes)
        first, second = connection.receive(TIMEOUT_SECONDS), connection.receive(TIMEOUT_SECONDS)
        connection.close()
    assert first is not None
    assert first.size == 4 << 20
    assert second is not None
    assert second.body == b"end"


def test_error_frame_aborts_the_call_with_a_sanitized_message() -> None:
    def send_error(peer: Peer) -> None:
        peer.accept_login()
        peer.read()
        peer.send("ERROR", {"message": "internal_error"}, f"no exchange 'x' {PSK}\x1b[0m\n".encode())

    with (
        run_broker(send_error) as broker,
        BusRpc(broker.build_settings(reconnects=1)) as rpc,
        pytest.raises(BrokerLostError) as error,
    ):
        call_nodes(rpc, "1", "2")
    assert "internal_error: no exchange 'x' ***\\x1b[0m" in str(error.value)
    assert "after losing 2 connections to the broker, with no reply from 2 nodes: 1, 2" in str(error.value)
    assert PSK not in repr(error.value)


def test_secret_is_masked_before_the_message_is_truncated() -> None:
    def send_error(peer: Peer) -> None:
        peer.accept_login()
        peer.read()
        # The message is truncated at 300 characters, which cuts off the last two characters of the key.
        peer.send("ERROR", {"message": "x"}, b"y" * (300 - len("x: ") - len(PSK) + 2) + PSK.encode())

    with (
        run_broker(send_error) as broker,
        BusRpc(broker.build_settings(reconnects=0)) as rpc,
        pytest.raises(BrokerLostError) as error,
    ):
        call_nodes(rpc)
    assert PSK[:-2] not in str(error.value)


def test_permanent_error_is_not_retried() -> None:
    def send_error(peer: Peer) -> None:
        peer.accept_login()
        peer.read()
        peer.send("ERROR", {"message": "not_found"}, b"NOT_FOUND - no exchange 'x' in vhost '/'\n")

    with run_broker(send_error) as broker, BusRpc(broker.build_settings()) as rpc:
        with pytest.raises(BrokerLostError, match="after losing the connection"):
            call_nodes(rpc)
        with pytest.raises(BrokerLostError, match="NOT_FOUND"):
            rpc.discover(timeout=60)
        assert broker.connections == 2


def test_secrets_and_payloads_are_not_logged(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)
    with run_broker(reply_to_all) as broker, BusRpc(broker.build_settings()) as rpc:
        list(rpc.call("a", "b", {"cmd": "CANARY-data"}, ["1"], timeout=60))
        reprs = repr(vars(rpc)) + repr(broker.build_settings())
    assert "CANARY" not in caplog.text + reprs
