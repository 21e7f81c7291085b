"""Rate limiting with token buckets."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.infrastructure.web.access import TokenAccess
from configdb_sync.infrastructure.web.errors import HTTPError
from configdb_sync.infrastructure.web.rate_limits import RateLimitedAccess, TokenBuckets, create_rate_limiter
from tests.support.clocks import ManualClock


def try_take(buckets: TokenBuckets, name: str) -> bool:
    try:
        buckets.take(name)
    except HTTPError:
        return False
    return True


def test_burst_is_allowed_and_refills_at_the_rate() -> None:
    clock = ManualClock()
    buckets = TokenBuckets(clock, rate=2, burst=3)
    assert [try_take(buckets, "a") for _ in range(5)] == [True, True, True, False, False]
    assert try_take(buckets, "b"), "each name has a separate bucket"
    clock.advance(0.5)
    assert [try_take(buckets, "a") for _ in range(2)] == [True, False]
    clock.advance(1000)
    assert [try_take(buckets, "a") for _ in range(5)] == [True, True, True, False, False]


@pytest.mark.parametrize(("rate", "retry_after"), [(0.1, "10"), (1, "1"), (50, "1")])
def test_error_has_a_retry_after_header(rate: float, retry_after: str) -> None:
    clock = ManualClock()
    buckets = TokenBuckets(clock, rate, burst=1)
    buckets.take("a")
    for method in (buckets.take, buckets.check):
        with pytest.raises(HTTPError) as exc_info:
            method("a")
        assert exc_info.value.status == 429
        assert exc_info.value.headers == (("Retry-After", retry_after),)
    clock.advance(float(retry_after))
    buckets.check("a")
    buckets.take("a")


def test_checking_a_bucket_does_not_consume_a_token() -> None:
    buckets = TokenBuckets(ManualClock(), rate=1, burst=1)
    for _ in range(5):
        buckets.check("a")
    buckets.take("a")


def test_number_of_buckets_is_bounded() -> None:
    buckets = TokenBuckets(ManualClock(), rate=1, burst=1, max_buckets=5)
    for number in range(1000):
        buckets.take(f"client {number}")
    assert len(buckets._buckets) == 5
    assert not try_take(buckets, "client 999")


def test_zero_rate_disables_the_limit() -> None:
    assert create_rate_limiter(SystemClock(), 0) is None
    buckets = create_rate_limiter(ManualClock(), 0.1)
    assert buckets is not None
    assert try_take(buckets, "a")


@given(st.lists(st.floats(0, 3), max_size=60), st.floats(0.1, 10), st.integers(1, 5))
def test_accepted_requests_never_exceed_burst_plus_rate(steps: list[float], rate: float, burst: int) -> None:
    clock = ManualClock()
    buckets = TokenBuckets(clock, rate, burst)
    accepted_count = 0
    for step in steps:
        clock.advance(step)
        accepted_count += try_take(buckets, "a")
    assert accepted_count <= burst + clock.elapsed * rate + 1e-6


def test_buckets_are_thread_safe() -> None:
    buckets = TokenBuckets(ManualClock(), rate=1, burst=50)
    with ThreadPoolExecutor(8) as pool:
        outcomes = list(pool.map(lambda _: try_take(buckets, "a"), range(400)))
    assert sum(outcomes) == 50


def create_limited_access(burst: float = 3) -> tuple[RateLimitedAccess, ManualClock]:
    clock = ManualClock()
    return RateLimitedAccess(TokenAccess("good"), TokenBuckets(clock, rate=1, burst=burst)), clock


def get_status(access: RateLimitedAccess, token: str | None, address: str = "10.0.0.1") -> int:
    """Try to authenticate, and return the HTTP status that the client would get."""
    environ = {"REMOTE_ADDR": address, **({} if token is None else {"HTTP_X_AUTH_TOKEN": token})}
    try:
        access.authenticate(environ, None)
    except HTTPError as error:
        return error.status
    return 200


def test_invalid_tokens_are_limited_per_address() -> None:
    access, clock = create_limited_access()
    assert [get_status(access, f"bad {number}") for number in range(5)] == [401, 401, 401, 429, 429]
    assert get_status(access, "good") == 429, "a correct guess must not be revealed"
    assert get_status(access, "good", "10.0.0.2") == 200
    clock.advance(1)
    assert [get_status(access, token) for token in ("good", "bad", "bad")] == [200, 401, 429]


def test_previously_accepted_token_bypasses_the_limit() -> None:
    access, _ = create_limited_access()
    assert get_status(access, "good") == 200
    for number in range(10):
        get_status(access, f"bad {number}")
    assert get_status(access, "good") == 200


def test_missing_token_does_not_count_as_a_failure() -> None:
    access, _ = create_limited_access()
    assert [get_status(access, None) for _ in range(6)] == [401] * 6
