"""The retry policy."""

from datetime import UTC, datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.infrastructure.http.session import RetryPolicy, may_have_taken_effect, parse_retry_after

POLICY = RetryPolicy(attempts=5, initial_delay=0.2, max_delay=5.0, max_retry_after=60.0, max_elapsed=100.0)
NOW = datetime(2026, 1, 1, tzinfo=UTC)


def get_delay(
    status: int | None,
    retry_after: float | None = None,
    *,
    attempt: int = 1,
    elapsed: float = 0.0,
    jitter: float = 0.5,
    retry_on_conflict: bool = False,
) -> float | None:
    return POLICY.compute_delay(
        status, retry_after, attempt=attempt, elapsed=elapsed, jitter=jitter, retry_on_conflict=retry_on_conflict
    )


@pytest.mark.parametrize("status", [None, 429, 500, 502, 503, 504])
def test_transient_failures_are_retried(status: int | None) -> None:
    assert get_delay(status) is not None


@pytest.mark.parametrize("status", [200, 301, 308, 400, 401, 403, 404, 405, 409, 412, 422, 501, 505, 600])
def test_permanent_failures_are_not_retried(status: int) -> None:
    assert get_delay(status) is None


def test_409_is_retried_if_retry_on_conflict_is_set() -> None:
    assert get_delay(409, retry_on_conflict=True) is not None


def test_delay_grows_up_to_the_maximum() -> None:
    policy = RetryPolicy(attempts=99)
    delays = [policy.compute_delay(500, attempt=attempt, elapsed=0, jitter=0.999) for attempt in range(1, 9)]
    assert delays == sorted(delays, key=lambda seconds: seconds or 0)
    assert all(seconds is not None and seconds <= 5 for seconds in delays)


def test_retries_stop_at_the_attempt_and_time_limits() -> None:
    assert get_delay(500, attempt=5) is None
    assert get_delay(500, elapsed=99.95) is None


def test_retry_after_sets_the_delay() -> None:
    assert get_delay(429, 7.0) == 7.0
    assert get_delay(503, 0.0) == get_delay(503)
    assert get_delay(429, 61.0) is None


@pytest.mark.slow
@given(
    st.integers(1, 20),
    st.floats(0, 0.999),
    st.sampled_from([None, 409, 429, 500]),
    st.none() | st.floats(0, 1e9),
    st.floats(0, 200),
)
def test_delay_is_positive_and_within_the_limits(
    attempt: int, jitter: float, status: int | None, retry_after: float | None, elapsed: float
) -> None:
    delay = get_delay(status, retry_after, attempt=attempt, jitter=jitter, elapsed=elapsed, retry_on_conflict=True)
    assert delay is None or (0 < delay <= 60 and elapsed + delay <= 100)


def test_only_lost_connections_and_gateway_errors_may_have_taken_effect() -> None:
    assert [status for status in (None, 409, 429, 500, 502, 503, 504) if may_have_taken_effect(status)] == [
        None,
        502,
        504,
    ]


@pytest.mark.parametrize(
    ("header", "seconds"),
    [
        (None, None),
        ("", None),
        ("3", 3.0),
        (" 3 ", 3.0),
        ("-3", None),
        ("soon", None),
        ("Thu, 01 Jan 2026 00:00:30 GMT", 30.0),
        ("Thu, 01 Jan 2026 00:00:30", 30.0),
        ("Wed, 31 Dec 2025 00:00:30 GMT", 0.0),
        ("9" * 400, 999999999.0),
        ("٣", None),
    ],
)
def test_retry_after_is_parsed_as_seconds_or_a_date(header: str | None, seconds: float | None) -> None:
    assert parse_retry_after(header, NOW) == seconds


@given(st.text(max_size=40))
def test_any_retry_after_header_gives_none_or_a_non_negative_delay(header: str) -> None:
    seconds = parse_retry_after(header, NOW)
    assert seconds is None or seconds >= 0
