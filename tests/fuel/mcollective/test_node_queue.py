"""The scheduling of nodes within one call."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.fuel.mcollective.client import NodeQueue


def pop_sendable_nodes(queue: NodeQueue, now: float) -> list[str]:
    """Pop and return every node that may be sent its request at ``now``."""
    identities = []
    while (identity := queue.pop_next(now)) is not None:
        identities.append(identity)
    return identities


def test_window_limits_requests_in_flight() -> None:
    queue = NodeQueue("abcde", window=2, timeout=60)
    assert pop_sendable_nodes(queue, 0) == ["a", "b"]
    assert queue.mark_replied("a")
    assert pop_sendable_nodes(queue, 1) == ["c"]
    assert queue.pending == ["b", "c", "d", "e"]
    assert not queue.mark_replied("a")
    assert not queue.mark_replied("e")


def test_silent_node_frees_its_slot_after_a_twentieth_of_the_timeout() -> None:
    queue = NodeQueue("abcde", window=2, timeout=60)
    pop_sendable_nodes(queue, 0)
    assert queue.get_wait_seconds(1) == 2
    assert pop_sendable_nodes(queue, 2.9) == []
    assert pop_sendable_nodes(queue, 3) == ["c", "d"]
    assert queue.get_wait_seconds(4) == 2
    assert pop_sendable_nodes(queue, 6) == ["e"]
    assert queue.get_wait_seconds(6) == 54
    assert queue.pop_expired(59.9) == []
    assert queue.pop_expired(60) == ["a", "b"]
    assert queue.pop_expired(65.9) == ["c", "d"]
    assert queue.pop_expired(66) == ["e"]
    assert not queue.has_pending
    assert queue.get_wait_seconds(66) == 0


def test_node_gets_a_full_timeout_after_a_reconnect() -> None:
    queue = NodeQueue("abcde", window=3, timeout=60)
    pop_sendable_nodes(queue, 0)
    queue.mark_replied("b")
    queue.mark_all_absent(50)
    assert queue.pending == queue.absent == ["a", "c", "d", "e"]
    assert pop_sendable_nodes(queue, 50) == []
    assert queue.get_wait_seconds(51) == 59
    queue.mark_present("c")
    queue.mark_present("b")
    assert pop_sendable_nodes(queue, 55) == ["c"]
    queue.mark_present("c")
    assert queue.absent == ["a", "d", "e"]
    assert queue.pop_expired(109.9) == []
    assert queue.pop_expired(110) == ["a", "d", "e"]
    assert queue.pop_expired(115) == ["c"]
    assert not queue.has_pending


steps = st.lists(
    st.one_of(
        st.tuples(st.just("wait"), st.floats(0, 30)),
        st.tuples(st.just("reply"), st.integers(0, 19)),
        st.tuples(st.just("disconnect"), st.none()),
        st.tuples(st.just("pong"), st.integers(0, 19)),
    ),
    max_size=40,
)


@pytest.mark.slow
@given(steps=steps, window=st.integers(1, 5), count=st.integers(0, 20))
def test_each_node_finishes_exactly_once(steps: list[tuple[str, object]], window: int, count: int) -> None:
    identities = [str(number) for number in range(count)]
    queue = NodeQueue(identities, window, timeout=40)
    finished_ids: list[str] = []
    now = 0.0
    sent_ids: list[str] = []
    for event, argument in [*steps, *[("wait", 41.0)] * (count + 2)]:
        sent_ids += pop_sendable_nodes(queue, now)
        if event == "reply" and str(argument) in sent_ids:
            finished_ids += [str(argument)] if queue.mark_replied(str(argument)) else []
        elif event == "disconnect":
            queue.mark_all_absent(now)
        elif event == "pong":
            queue.mark_present(str(argument))
        elif event == "wait":
            assert queue.get_wait_seconds(now) <= 40.001
            now += argument
            finished_ids += queue.pop_expired(now)
    assert sorted(finished_ids) == sorted(identities)
    assert not queue.has_pending
