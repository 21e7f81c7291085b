"""The scheduling of nodes within one call."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.mcollective.client import NodeQueue


def drain(nodes: NodeQueue, now: float) -> list[str]:
    """Pop and return every node that may be sent its request at ``now``."""
    identities = []
    while (identity := nodes.pop_next(now)) is not None:
        identities.append(identity)
    return identities


def test_window_limits_requests_in_flight() -> None:
    nodes = NodeQueue("abcde", window=2, timeout=60)
    assert drain(nodes, 0) == ["a", "b"]
    assert nodes.mark_replied("a")
    assert drain(nodes, 1) == ["c"]
    assert nodes.pending == ["b", "c", "d", "e"]
    assert not nodes.mark_replied("a")
    assert not nodes.mark_replied("e")


def test_silent_node_frees_its_slot_after_a_twentieth_of_the_timeout() -> None:
    nodes = NodeQueue("abcde", window=2, timeout=60)
    drain(nodes, 0)
    assert nodes.get_wait_seconds(1) == 2
    assert drain(nodes, 2.9) == []
    assert drain(nodes, 3) == ["c", "d"]
    assert nodes.get_wait_seconds(4) == 2
    assert drain(nodes, 6) == ["e"]
    assert nodes.get_wait_seconds(6) == 54
    assert nodes.pop_expired(59.9) == []
    assert nodes.pop_expired(60) == ["a", "b"]
    assert nodes.pop_expired(65.9) == ["c", "d"]
    assert nodes.pop_expired(66) == ["e"]
    assert not nodes.has_pending
    assert nodes.get_wait_seconds(66) == 0


def test_node_gets_a_full_timeout_after_a_reconnect() -> None:
    nodes = NodeQueue("abcde", window=3, timeout=60)
    drain(nodes, 0)
    nodes.mark_replied("b")
    nodes.mark_all_absent(50)
    assert nodes.pending == nodes.absent == ["a", "c", "d", "e"]
    assert drain(nodes, 50) == []
    assert nodes.get_wait_seconds(51) == 59
    nodes.mark_present("c")
    nodes.mark_present("b")
    assert drain(nodes, 55) == ["c"]
    nodes.mark_present("c")
    assert nodes.absent == ["a", "d", "e"]
    assert nodes.pop_expired(109.9) == []
    assert nodes.pop_expired(110) == ["a", "d", "e"]
    assert nodes.pop_expired(115) == ["c"]
    assert not nodes.has_pending


def test_sent_requests_can_be_abandoned() -> None:
    nodes = NodeQueue("abcd", window=2, timeout=60)
    drain(nodes, 0)
    assert nodes.abandon_sent() == ["a", "b"]
    assert drain(nodes, 0) == ["c", "d"]


steps = st.lists(
    st.one_of(
        st.tuples(st.just("wait"), st.floats(0, 30)),
        st.tuples(st.just("reply"), st.integers(0, 19)),
        st.tuples(st.just("disconnect"), st.none()),
        st.tuples(st.just("pong"), st.integers(0, 19)),
    ),
    max_size=40,
)


@given(steps=steps, window=st.integers(1, 5), count=st.integers(0, 20))
def test_each_node_finishes_exactly_once(steps: list[tuple[str, object]], window: int, count: int) -> None:
    identities = [str(number) for number in range(count)]
    nodes = NodeQueue(identities, window, timeout=40)
    finished_ids: list[str] = []
    now = 0.0
    sent_ids: list[str] = []
    for kind, value in [*steps, *[("wait", 41.0)] * (count + 2)]:
        sent_ids += drain(nodes, now)
        if kind == "reply" and str(value) in sent_ids:
            finished_ids += [str(value)] if nodes.mark_replied(str(value)) else []
        elif kind == "disconnect":
            nodes.mark_all_absent(now)
        elif kind == "pong":
            nodes.mark_present(str(value))
        elif kind == "wait":
            assert nodes.get_wait_seconds(now) <= 40.001
            now += value  # type: ignore[operator]
            finished_ids += nodes.pop_expired(now)
    assert sorted(finished_ids) == sorted(identities)
    assert not nodes.has_pending
