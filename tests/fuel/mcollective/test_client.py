"""RPC calls to misbehaving nodes and brokers, on real sockets."""

import base64
import logging
import select
import threading
import time
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from logging.handlers import BufferingHandler
from typing import Any

import pytest

from configdb_sync.errors import BusError
from configdb_sync.fuel.mcollective.broker import LoginRefusedError
from configdb_sync.fuel.mcollective.client import BusRpc
from configdb_sync.fuel.mcollective.marshal import MarshalError, dumps
from configdb_sync.fuel.mcollective.outcomes import UNREADABLE_REPLY_CODE, ErrorReply, NoReply, Outcome, Reply
from configdb_sync.fuel.mcollective.transport import BrokerLostError
from tests.fuel.mcollective import fake as fakes
from tests.fuel.mcollective.fake import TIMEOUT_SECONDS, FakeBroker, Peer, ReceivedFrame, reply_to_all, run_broker
from tests.support.clocks import FastForwardClock
from tests.support.node_messages import RequestEnvelope


@pytest.fixture(autouse=True)
def _check_thread_leaks() -> Iterator[None]:
    thread_count = threading.active_count()
    yield
    assert threading.active_count() == thread_count


_LOG_BUFFER = BufferingHandler(capacity=10**6)


@pytest.fixture(autouse=True)
def _capture_debug_log(caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch) -> None:
    logger = logging.getLogger(BusRpc.__module__)
    caplog.set_level(logging.DEBUG, logger.name)
    monkeypatch.setattr(logger, "handlers", [_LOG_BUFFER])
    _LOG_BUFFER.flush()


def count_incidents() -> Counter[str]:
    """Count the discarded messages, by reason, and the lost connections that this test has logged."""
    incidents: Counter[str] = Counter()
    for record in _LOG_BUFFER.buffer:
        subject, _, reason = record.getMessage().partition(": ")
        if subject == "discarded a message":
            incidents[reason] += 1
        elif subject == "lost the connection to the broker":
            incidents["lost_connections"] += 1
    return incidents


def call_nodes(
    broker: FakeBroker, *identities: str, timeout: float = 60, clock: FastForwardClock | None = None, **changes: Any
) -> tuple[dict[str, Outcome], Counter[str]]:
    """Call the nodes, assert that each has exactly one outcome, and return the outcomes and the counters."""
    with BusRpc(broker.build_settings(**changes), clock) as rpc:
        outcomes = list(rpc.call("agent", "do", {"x": b"1"}, identities, timeout=timeout))
    assert sorted(outcome.identity for outcome in outcomes) == sorted(identities)
    return {outcome.identity: outcome for outcome in outcomes}, count_incidents()


def test_each_node_gets_one_request_and_its_own_reply() -> None:
    frames = []

    def record_and_reply(peer: Peer) -> None:
        peer.accept_login()
        for frame in peer.iter_requests():
            frames.append(frame)
            peer.send_reply(frame, data={"who": frame.identity})

    with run_broker(record_and_reply) as broker:
        outcomes, counts = call_nodes(broker, "1", "2", "3")
    assert outcomes == {identity: Reply(identity, {"who": identity.encode()}) for identity in "123"}
    assert counts == Counter()
    assert [frame.headers["destination"] for frame in frames] == [f"/exchange/mcollective_directed/{n}" for n in "123"]
    assert len({frame.headers["reply-to"] for frame in frames}) == 1
    assert frames[0].headers["reply-to"].startswith("/temp-queue/mcollective_reply_")
    assert frames[0].headers["expiration"] == "4294967000"
    assert frames[0].headers["mc_sender"] == "master"
    assert len({frame.request.request_id for frame in frames}) == 1
    assert len(frames[0].request.request_id) == 32


def test_duplicate_identity_is_called_once() -> None:
    with run_broker(reply_to_all) as broker, BusRpc(broker.build_settings()) as rpc:
        assert len(list(rpc.call("a", "b", {}, ["1", "1"], timeout=60))) == 1


def test_call_each_sends_different_inputs() -> None:
    def reply_with_request_size(peer: Peer) -> None:
        peer.accept_login()
        for frame in peer.iter_requests():
            peer.send_reply(frame, data={"size": len(frame.request.body)})

    with run_broker(reply_with_request_size) as broker, BusRpc(broker.build_settings()) as rpc:
        requests = {"1": {"content": b"x"}, "2": {"content": b"x" * 1000}}
        sizes = {
            outcome.identity: outcome.data["size"]
            for outcome in rpc.call_each("a", "b", requests, timeout=60)
            if isinstance(outcome, Reply)
        }
    assert sizes["2"] - sizes["1"] > 990  # the contents differ by 999 bytes


def test_reconnect_resends_only_to_pending_nodes() -> None:
    """The resent requests have a new ID, so a reply to the old ID counts as late."""
    original_requests: list[ReceivedFrame] = []
    resent_requests: list[ReceivedFrame] = []

    def drop_connection(peer: Peer) -> None:
        peer.accept_login()
        requests = peer.iter_requests()
        frames = [next(requests) for _ in range(3)]
        original_requests.extend(frames)
        peer.send_reply(frames[0])

    def reply_to_old_and_new_id(peer: Peer) -> None:
        peer.accept_login()
        old_request_id = original_requests[0].request.request_id
        for frame in peer.iter_calls("1", "2", "3"):
            resent_requests.append(frame)
            peer.send_reply(frame, request_id=old_request_id, data={"n": "old"})
            peer.send_reply(frame)

    with run_broker(drop_connection, reply_to_old_and_new_id) as broker:
        outcomes, counts = call_nodes(broker, "1", "2", "3")
    assert all(outcome == Reply(outcome.identity, {"n": 1}) for outcome in outcomes.values())
    assert [frame.identity for frame in resent_requests] == ["2", "3"]
    assert resent_requests[0].request.request_id != original_requests[0].request.request_id
    # The last stale reply may arrive after the call has ended.
    assert counts["lost_connections"] == 1
    assert counts["late"] >= 1


def test_requests_are_resent_once_nodes_have_reconnected() -> None:
    """The broker drops messages to a node that has not reconnected yet."""
    resent_requests = []
    clock = FastForwardClock()

    def drop_connection(peer: Peer) -> None:
        peer.accept_login()
        requests = peer.iter_requests()
        for _ in range(3):
            next(requests)

    def reconnect_nodes_one_by_one(peer: Peer) -> None:
        peer.accept_login()
        ping_count = 0
        for frame in peer.iter_requests():
            if frame.is_ping:
                ping_count += 1
                # Node 1 replies to the first ping, node 2 to the second, and node 3 never.
                assert sorted(frame.request.filters["identity"]) == ["1", "2", "3"][ping_count - 1 :]
                if ping_count < 3:
                    peer.send_reply(frame, sender=str(ping_count), body=dumps("pong"))
            else:
                resent_requests.append((ping_count, frame.identity))
                peer.send_reply(frame)
                if ping_count == 2:
                    clock.advance()

    with run_broker(drop_connection, reconnect_nodes_one_by_one) as broker:
        outcomes, _ = call_nodes(broker, "1", "2", "3", clock=clock)
    assert resent_requests == [(1, "1"), (2, "2")]
    assert isinstance(outcomes["1"], Reply)
    assert isinstance(outcomes["2"], Reply)
    assert isinstance(outcomes["3"], NoReply)


@pytest.mark.slow
def test_call_times_out_despite_a_flood_of_unrelated_messages() -> None:
    def flood(peer: Peer) -> None:
        peer.accept_login()
        frame = next(peer.iter_requests())
        while True:
            peer.send_reply(frame, sender="77", body=dumps("pong"))

    with run_broker(flood) as broker:
        outcomes, _ = call_nodes(broker, "1", timeout=0.5)
        with BusRpc(broker.build_settings()) as rpc:
            # On a busy machine, the flood may not start before the timeout.
            assert set(rpc.discover(timeout=0.5, expected=["1"])) <= {"77"}
    assert isinstance(outcomes["1"], NoReply)


def test_replies_that_arrive_while_the_caller_is_busy_are_accepted() -> None:
    identities = [str(number) for number in range(20)]
    all_sent = threading.Event()
    clock = FastForwardClock()

    def reply_to_batch(peer: Peer) -> None:
        peer.accept_login()
        requests = peer.iter_requests()
        for frame in [next(requests) for _ in identities]:
            peer.send_reply(frame, data={"stdout": b"x" * 2000})
        all_sent.set()
        peer.read()

    with run_broker(reply_to_batch) as broker, BusRpc(broker.build_settings(), clock) as rpc:
        outcomes = []
        for outcome in rpc.call("a", "b", {}, identities, timeout=60):
            outcomes.append(outcome)
            assert all_sent.wait(TIMEOUT_SECONDS)
            clock.advance()
    assert [type(outcome) for outcome in outcomes] == [Reply] * 20


def test_only_reconnects_without_progress_count_toward_the_limit() -> None:
    """The call finishes even though the connection drops after every reply."""

    def reply_once(peer: Peer) -> None:
        peer.accept_login()
        calls = peer.iter_calls(*identities)
        # Read everything first, because closing a socket with unread data resets it and may discard the reply.
        frames = [next(calls) for _ in pending_ids]
        peer.send_reply(frames[0])
        pending_ids.remove(frames[0].identity)

    identities = [str(number) for number in range(8)]
    pending_ids = list(identities)
    with run_broker(reply_once) as broker:
        outcomes, counts = call_nodes(broker, *identities, reconnects=3)
    assert all(isinstance(outcome, Reply) for outcome in outcomes.values())
    assert counts["lost_connections"] >= 7


def test_login_is_retried_while_the_broker_restarts() -> None:
    """This applies only to a reconnect. On the first connection, a rejected login is final."""

    def drop_connection(peer: Peer) -> None:
        peer.accept_login()
        peer.read()

    def refuse_login(peer: Peer) -> None:
        peer.read()
        peer.send("ERROR", {"message": "Bad CONNECT"}, b"Virtual host 'mcollective' access denied")

    with run_broker(drop_connection, refuse_login, refuse_login, reply_to_all) as broker:
        outcomes, _ = call_nodes(broker, "1", "2")
    assert all(isinstance(outcome, Reply) for outcome in outcomes.values())
    clock = FastForwardClock()

    def refuse_login_when_time_is_up(peer: Peer) -> None:
        peer.read()
        clock.advance(61)
        peer.send("ERROR", {"message": "Bad CONNECT"}, b"Virtual host 'mcollective' access denied")

    with run_broker(drop_connection, refuse_login_when_time_is_up) as broker, pytest.raises(LoginRefusedError):
        call_nodes(broker, "1", "2", timeout=60, clock=clock, connect_timeout=600)


def test_call_fails_after_too_many_reconnects() -> None:
    def drop_connection(peer: Peer) -> None:
        peer.accept_login()
        peer.read()

    with run_broker(drop_connection) as broker, pytest.raises(BrokerLostError, match="no reply from 2 nodes") as error:
        call_nodes(broker, "1", "2", reconnects=2)
    assert broker.connections == 3
    assert error.value.phase == "call"


def test_duplicate_reply_does_not_hide_a_silent_node() -> None:
    clock = FastForwardClock()

    def reply_twice(peer: Peer) -> None:
        peer.accept_login()
        requests = peer.iter_requests()
        frames = {frame.identity: frame for frame in (next(requests) for _ in range(3))}
        for identity in ("1", "1", "2"):
            peer.send_reply(frames[identity])
        clock.advance()
        peer.read()

    with run_broker(reply_twice) as broker:
        outcomes, counts = call_nodes(broker, "1", "2", "3", clock=clock)
    assert isinstance(outcomes["1"], Reply)
    assert isinstance(outcomes["2"], Reply)
    assert isinstance(outcomes["3"], NoReply)
    assert counts == Counter(duplicate=1)


def test_unsolicited_forged_and_late_replies_are_counted_and_discarded() -> None:
    def send_invalid_replies(peer: Peer) -> None:
        peer.accept_login()
        requests = peer.iter_requests()
        frame = next(requests)
        peer.send_reply(frame, sender="77")
        peer.send_reply(frame, psk="wrong", data={"n": "forged"})
        peer.send_reply(frame, request_id="0" * 32, data={"n": "old"})
        peer.send_reply(frame)
        peer.read()

    with run_broker(send_invalid_replies) as broker:
        outcomes, counts = call_nodes(broker, "1")
    assert outcomes == {"1": Reply("1", {"n": 1})}
    assert counts == Counter(unsolicited=1, forged=1, late=1)


def test_unreadable_message_fails_only_its_node() -> None:
    clock = FastForwardClock()

    def truncate_reply(peer: Peer) -> None:
        peer.accept_login()
        for frame in peer.iter_requests():
            if frame.identity == "2":
                peer.send_message(frame, b"\x04\x08{")
            else:
                peer.send_reply(frame)
            if frame.identity == "3":
                clock.advance()

    with run_broker(truncate_reply) as broker:
        outcomes, counts = call_nodes(broker, "1", "2", "3", clock=clock)
    assert isinstance(outcomes["1"], Reply)
    assert isinstance(outcomes["3"], Reply)
    outcome = outcomes["2"]
    assert isinstance(outcome, NoReply)
    assert "unreadable message of 3 bytes" in outcome.reason
    assert counts == Counter(unreadable=1)


@pytest.mark.parametrize(
    "body",
    [
        b"\x04\x08{",
        b"\x04\x08{\x08:\x0fstatuscodei\x00:\x0estatusmsg0:\x09data}\x00i\x0a",  # a hash with a default
        b"\x04\x08" + b"[\x06" * 10000 + b"0",  # nested deeply enough to exhaust the stack
        b"\x04\x08o:\x08Foo\x00",  # an object of an arbitrary class
        b'\x04\x08"\x04\xff\xff\xff\x7f',  # a string that claims to have 2 GB
        dumps("OK"),
    ],
)
def test_unreadable_body_fails_its_node_immediately(body: bytes) -> None:
    """The signature is valid, so the reply is genuine and there is no point in waiting for another."""

    def reply_with_body(peer: Peer) -> None:
        peer.accept_login()
        for frame in peer.iter_requests():
            peer.send_reply(frame, body=body)

    with run_broker(reply_with_body) as broker:
        outcomes, _ = call_nodes(broker, "1", timeout=60)
    outcome = outcomes["1"]
    assert isinstance(outcome, ErrorReply)
    assert outcome.code == UNREADABLE_REPLY_CODE
    assert f"{len(body)} bytes" in outcome.text
    assert "Foo" not in outcome.text


def test_oversized_reply_fails_only_its_node() -> None:
    clock = FastForwardClock()

    def send_oversized_reply(peer: Peer) -> None:
        peer.accept_login()
        for frame in peer.iter_requests():
            peer.send_reply(frame, data={"stdout": b"x" * (3 << 20 if frame.identity == "2" else 10)})
            if frame.identity == "3":
                clock.advance()

    with run_broker(send_oversized_reply) as broker:
        outcomes, counts = call_nodes(broker, "1", "2", "3", clock=clock, frame_bytes=1 << 20)
    outcome = outcomes["2"]
    assert isinstance(outcome, NoReply)
    assert "size limit" in outcome.reason
    assert isinstance(outcomes["3"], Reply)
    assert counts == Counter(unreadable=1)


def test_ttl_is_sent_and_mentioned_on_timeout() -> None:
    requests: list[RequestEnvelope] = []

    def record_requests(peer: Peer) -> None:
        peer.accept_login()
        requests.extend(frame.request for frame in peer.iter_requests())

    with run_broker(record_requests) as broker:
        outcomes, _ = call_nodes(broker, "1", timeout=0.3)
        signer = replace(broker.build_settings().signer, ttl=60)
        strict_outcomes, _ = call_nodes(broker, "1", timeout=0.3, signer=signer)
    assert [request.ttl for request in requests] == [4294957, 60]
    assert abs(requests[0].sent_at - time.time()) < TIMEOUT_SECONDS
    assert isinstance(outcomes["1"], NoReply)
    assert outcomes["1"].reason.endswith("is busy or down")
    assert isinstance(strict_outcomes["1"], NoReply)
    assert strict_outcomes["1"].reason.endswith("its clock is more than 60 s ahead")


def reply_in_base64(peer: Peer, clock: FastForwardClock | None = None) -> None:
    """Reply in base64 with line breaks, as Ruby does, and then advance ``clock``."""
    peer.accept_login()
    for frame in peer.iter_requests():
        decoded_frame = (
            frame
            if frame.body.startswith(b"\x04\x08")
            else replace(frame, body=base64.b64decode(frame.body, validate=True))
        )
        peer.send_message(frame, base64.encodebytes(fakes.build_reply(decoded_frame, frame.identity)))
        if clock is not None:
            clock.advance()


def test_base64_is_used_in_both_directions() -> None:
    with run_broker(reply_in_base64) as broker:
        outcomes, _ = call_nodes(broker, "1", base64=True)
    assert isinstance(outcomes["1"], Reply)


def test_unexpected_base64_names_the_setting() -> None:
    clock = FastForwardClock()
    with run_broker(lambda peer: reply_in_base64(peer, clock)) as broker:
        outcomes, counts = call_nodes(broker, "1", clock=clock)
    outcome = outcomes["1"]
    assert isinstance(outcome, NoReply)
    assert "in base64, but plugin.rabbitmq.base64 is not set" in outcome.reason
    assert counts == Counter(unreadable=1)


def test_missing_base64_names_the_setting() -> None:
    clock = FastForwardClock()

    def reply_without_base64(peer: Peer) -> None:
        peer.accept_login()
        for frame in peer.iter_requests():
            decoded_frame = replace(frame, body=base64.b64decode(frame.body))
            peer.send_message(frame, fakes.build_reply(decoded_frame, frame.identity))
            clock.advance()

    with run_broker(reply_without_base64) as broker:
        outcomes, _ = call_nodes(broker, "1", clock=clock, base64=True)
    assert isinstance(outcomes["1"], NoReply)
    assert "plugin.rabbitmq.base64 is set" in outcomes["1"].reason


def test_silent_node_does_not_affect_the_others() -> None:
    clock = FastForwardClock()

    def reply_selectively(peer: Peer) -> None:
        peer.accept_login()
        for frame in peer.iter_requests():
            if frame.identity != "2":
                peer.send_reply(frame, code=0 if frame.identity == "1" else 5, text="no such thing")
            if frame.identity == "3":
                clock.advance()

    with run_broker(reply_selectively) as broker:
        outcomes, _ = call_nodes(broker, "1", "2", "3", clock=clock)
    assert isinstance(outcomes["1"], Reply)
    assert isinstance(outcomes["2"], NoReply)
    assert outcomes["3"] == ErrorReply("3", 5, "no such thing")


def test_requests_in_flight_are_limited_to_the_window() -> None:
    batch_count = 0

    def reply_in_batches(peer: Peer) -> None:
        nonlocal batch_count
        peer.accept_login()
        in_flight: list[ReceivedFrame] = []
        for frame in peer.iter_requests():
            in_flight.append(frame)
            if len(in_flight) == 10:
                # An eleventh request would arrive immediately.
                readable, _, _ = select.select([peer.sock], [], [], 0.05)
                assert not readable
                assert not peer._buffer.strip()
                batch_count += 1
                while in_flight:
                    peer.send_reply(in_flight.pop())

    with run_broker(reply_in_batches) as broker:
        # A long timeout prevents slots from being freed without a reply.
        outcomes, _ = call_nodes(broker, *map(str, range(60)), window=10, timeout=1000)
    assert all(isinstance(outcome, Reply) for outcome in outcomes.values())
    assert batch_count == 6


@pytest.mark.slow
def test_silent_nodes_do_not_block_the_window() -> None:
    silent_ids = {str(number) for number in range(0, 200, 10)}

    clock = FastForwardClock()

    def reply_selectively(peer: Peer) -> None:
        peer.accept_login()
        remaining_requests, silent_count = 200, 0
        for frame in peer.iter_requests():
            remaining_requests -= 1
            if frame.identity not in silent_ids:
                peer.send_reply(frame)
            else:
                silent_count += 1
            if silent_count == 10 and frame.identity in silent_ids:
                # Silent nodes now fill the window. Their slots are freed after a twentieth of the timeout.
                clock.advance(3.1)
            if not remaining_requests:
                clock.advance()

    with run_broker(reply_selectively) as broker:
        outcomes, _ = call_nodes(broker, *map(str, range(200)), window=10, timeout=60, clock=clock)
    assert {identity for identity, outcome in outcomes.items() if isinstance(outcome, NoReply)} == silent_ids


def test_calls_can_be_nested_and_abandoned() -> None:
    with run_broker(reply_to_all) as broker, BusRpc(broker.build_settings()) as rpc:
        pairs: list[tuple[str, str]] = []
        for outer in rpc.call("a", "b", {}, ["1", "2", "3"], timeout=60):
            inner = rpc.call("a", "c", {}, ["4", "5"], timeout=60)
            pairs.extend((outer.identity, outcome.identity) for outcome in inner)
            if outer.identity == "2":
                break
        assert pairs == [("1", "4"), ("1", "5"), ("2", "4"), ("2", "5")]
        assert len(list(rpc.call("a", "b", {}, ["6"], timeout=60))) == 1


def test_calls_can_run_in_threads() -> None:
    with run_broker(reply_to_all) as broker, BusRpc(broker.build_settings()) as rpc:
        outcomes_by_thread: dict[int, list[Outcome]] = {}

        def run_call(number: int) -> None:
            outcomes_by_thread[number] = list(
                rpc.call("a", "b", {}, [f"{number}-{index}" for index in range(20)], timeout=60)
            )

        threads = [threading.Thread(target=run_call, args=(number,)) for number in range(8)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    assert {number: len(outcomes) for number, outcomes in outcomes_by_thread.items()} == dict.fromkeys(range(8), 20)
    assert all(isinstance(outcome, Reply) for outcomes in outcomes_by_thread.values() for outcome in outcomes)


def test_reused_connection_discards_replies_to_the_previous_call() -> None:
    delayed_frames: list[ReceivedFrame] = []

    def reply_late(peer: Peer) -> None:
        peer.accept_login()
        for frame in peer.iter_requests():
            if not delayed_frames:
                delayed_frames.append(frame)
                continue
            peer.send_reply(delayed_frames[0], data={"n": "late"})
            peer.send_reply(frame)

    with run_broker(reply_late) as broker, BusRpc(broker.build_settings()) as rpc:
        (first,) = rpc.call("a", "b", {}, ["1"], timeout=0.3)
        (second,) = rpc.call("a", "b", {}, ["1"], timeout=60)
        assert broker.connections == 1
    assert isinstance(first, NoReply)
    assert second == Reply("1", {"n": 1})
    assert count_incidents() == Counter(late=1)


def test_lost_idle_connection_is_replaced_silently() -> None:
    def reply_once(peer: Peer) -> None:
        peer.accept_login()
        peer.send_reply(next(peer.iter_requests()))

    with run_broker(reply_once) as broker, BusRpc(broker.build_settings()) as rpc:
        for number in range(3):
            assert [type(outcome) for outcome in rpc.call("a", "b", {}, ["1"], timeout=60)] == [Reply]
            deadline = time.monotonic() + TIMEOUT_SECONDS
            while broker.closed_connections <= number:
                assert time.monotonic() < deadline
                time.sleep(0.01)
        assert count_incidents()["lost_connections"] == 0


def test_call_without_nodes_does_not_connect() -> None:
    with run_broker(reply_to_all) as broker, BusRpc(broker.build_settings()) as rpc:
        assert list(rpc.call("a", "b", {}, [], timeout=5)) == []
        assert broker.connections == 0


@pytest.mark.parametrize("identity", ["", "../x", "a/b", "a b", "a\nb", "é", "x" * 300, "*", "#"])
def test_invalid_identity_is_rejected_before_connecting(identity: str) -> None:
    with (
        run_broker(reply_to_all) as broker,
        BusRpc(broker.build_settings()) as rpc,
        pytest.raises(BusError, match="not a valid MCollective identity"),
    ):
        rpc.call("a", "b", {}, ["1", identity], timeout=5)
    assert broker.connections == 0


def test_oversized_request_is_rejected_before_connecting() -> None:
    with run_broker(reply_to_all) as broker, BusRpc(broker.build_settings()) as rpc:
        with pytest.raises(MarshalError, match="limit of 4000000") as error:
            rpc.call_each("a", "b", {"1": {}, "2": {"content": b"x" * 4_000_000}}, timeout=5)
        assert error.value.node == "2"
        with pytest.raises(MarshalError):
            rpc.call("a", "b", {"x": 1.5}, ["1"], timeout=5)
        # Base64 grows this request from 3.2 MB to 4.2 MB.
        with (
            BusRpc(broker.build_settings(base64=True)) as base64_rpc,
            pytest.raises(MarshalError, match="request is 42"),
        ):
            base64_rpc.call("a", "b", {"content": b"x" * 3_200_000}, ["1"], timeout=5)
    assert broker.connections == 0


def send_pongs(peer: Peer, frame: Any, *identities: str) -> None:
    for identity in identities:
        peer.send_reply(frame, sender=identity, body=dumps("pong"))


def test_discovery_returns_the_nodes_that_reply() -> None:
    frames = []
    clock = FastForwardClock()

    def reply_to_pings(peer: Peer) -> None:
        peer.accept_login()
        for frame in peer.iter_requests():
            frames.append(frame)
            send_pongs(peer, frame, "10", "2", "master", "2")
            peer.send_reply(frame, sender="9", body=dumps("something"))
            peer.send_reply(frame, sender="8", psk="wrong", body=dumps("pong"))
            if len(frames) == 1:
                clock.advance(58)

    with run_broker(reply_to_pings) as broker, BusRpc(broker.build_settings(), clock) as rpc:
        assert rpc.discover(timeout=60) == ["2", "10", "master"]
        assert rpc.discover(timeout=60, expected=["2", "10"]) == ["2", "10"]
    assert frames[0].headers["destination"] == "/exchange/mcollective_broadcast/discovery"
    assert frames[0].request.agent == "discovery"
    assert count_incidents()["duplicate"] >= 1
    assert count_incidents()["forged"] >= 1


def test_discovery_survives_a_lost_connection() -> None:
    def drop_connection(peer: Peer) -> None:
        peer.accept_login()
        peer.read()

    def reply_to_pings(peer: Peer) -> None:
        peer.accept_login()
        for frame in peer.iter_requests():
            send_pongs(peer, frame, "1")

    with run_broker(drop_connection, reply_to_pings) as broker, BusRpc(broker.build_settings()) as rpc:
        assert rpc.discover(timeout=60, expected=["1"]) == ["1"]
    with (
        run_broker(drop_connection) as broker,
        BusRpc(broker.build_settings(reconnects=1)) as rpc,
        pytest.raises(BrokerLostError),
    ):
        rpc.discover(timeout=60)
