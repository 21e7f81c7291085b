"""Who is asked, due and given up in a call, without a clock."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.mcollective.client import NodeQueue


def drain(nodes: NodeQueue, now: float) -> list[str]:
    found = []
    while (identity := nodes.pop_next(now)) is not None:
        found.append(identity)
    return found


def test_no_more_are_at_work_than_the_window_allows() -> None:
    nodes = NodeQueue("abcde", window=2, timeout=60)
    assert drain(nodes, 0) == ["a", "b"]
    assert nodes.mark_replied("a")
    assert drain(nodes, 1) == ["c"]
    assert nodes.pending == ["b", "c", "d", "e"]
    assert not nodes.mark_replied("a")
    assert not nodes.mark_replied("e")


def test_who_has_been_silent_for_a_twentieth_of_its_time_holds_nobody_up() -> None:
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


def test_after_a_loss_whoever_is_seen_is_asked_again_and_has_all_its_time() -> None:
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


def test_who_was_asked_can_be_given_up() -> None:
    nodes = NodeQueue("abcd", window=2, timeout=60)
    drain(nodes, 0)
    assert nodes.abandon_sent() == ["a", "b"]
    assert drain(nodes, 0) == ["c", "d"]


steps = st.lists(
    st.one_of(
        st.tuples(st.just("wait"), st.floats(0, 30)),
        st.tuples(st.just("answer"), st.integers(0, 19)),
        st.tuples(st.just("lose"), st.none()),
        st.tuples(st.just("came"), st.integers(0, 19)),
    ),
    max_size=40,
)


@given(steps=steps, window=st.integers(1, 5), count=st.integers(0, 20))
def test_each_node_has_exactly_one_end(steps: list[tuple[str, object]], window: int, count: int) -> None:
    names = [str(number) for number in range(count)]
    nodes = NodeQueue(names, window, timeout=40)
    ends: list[str] = []
    now = 0.0
    asked: list[str] = []
    for kind, value in [*steps, *[("wait", 41.0)] * (count + 2)]:
        asked += drain(nodes, now)
        if kind == "answer" and str(value) in asked:
            ends += [str(value)] if nodes.mark_replied(str(value)) else []
        elif kind == "lose":
            nodes.mark_all_absent(now)
        elif kind == "came":
            nodes.mark_present(str(value))
        elif kind == "wait":
            assert nodes.get_wait_seconds(now) <= 40.001
            now += value  # type: ignore[operator]
            ends += nodes.pop_expired(now)
    assert sorted(ends) == sorted(names)
    assert not nodes.has_pending
