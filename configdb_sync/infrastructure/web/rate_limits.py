"""Rate limits for requests, and for failed attempts to authenticate."""

import math
import threading
from typing import Any

from cachetools import LRUCache

from configdb_sync.basics.common.clock import Clock
from configdb_sync.infrastructure.web.access import (
    MAX_CACHE_ENTRIES,
    Access,
    Caller,
    get_basic_credentials,
    get_request_token,
    hash_token,
)
from configdb_sync.infrastructure.web.errors import HTTPError, http_error
from configdb_sync.infrastructure.web.requests import Environ, get_client_address


class TokenBuckets:
    """A thread-safe rate limiter that keeps a separate token bucket for each client name.

    Each client may make ``burst`` requests at once, and ``rate`` requests per second on average. If there are more than
    ``max_buckets`` buckets, the least recently used bucket is discarded, which resets that client's limit.
    """

    def __init__(self, clock: Clock, rate: float, burst: float, max_buckets: int = MAX_CACHE_ENTRIES) -> None:
        self.clock = clock
        self.rate = rate
        self.burst = burst
        self._buckets: LRUCache[str, tuple[float, float]] = LRUCache(max_buckets)
        self._lock = threading.Lock()

    def take(self, name: str, count: int = 1) -> None:
        """Take ``count`` tokens (0 or 1) from a bucket, or raise ``HTTPError`` 429 with Retry-After if it is empty."""
        with self._lock:
            now = self.clock.monotonic()
            updated_at, token_count = self._buckets.get(name, (now, self.burst))
            token_count = min(self.burst, token_count + (now - updated_at) * self.rate)
            is_empty = token_count < 1.0
            self._buckets[name] = (now, token_count if is_empty else token_count - count)
        if is_empty:
            retry_after = max(1, math.ceil((1.0 - token_count) / self.rate))
            raise http_error(429, "too many requests; try again later", ("Retry-After", str(retry_after)))

    def check(self, name: str) -> None:
        """Raise ``HTTPError`` 429 if a bucket is empty, without taking a token."""
        self.take(name, count=0)


def create_rate_limiter(clock: Clock, rate: float, burst_seconds: float = 2) -> TokenBuckets | None:
    """Return a limiter for ``rate`` requests per second, or None (no limit) if ``rate`` is 0.

    A client may send up to ``rate * burst_seconds`` requests in one burst.
    """
    return TokenBuckets(clock, rate, max(1.0, burst_seconds * rate)) if rate > 0 else None


class RateLimitedAccess:
    """Wraps an authentication method to limit how often an IP address can send invalid credentials. Thread-safe.

    While an address is over the limit, it can only use tokens that it has used successfully before, so legitimate
    clients keep working. Any other token is rejected without being checked or sent to Keystone.
    """

    def __init__(self, inner: Access, failures: TokenBuckets) -> None:
        self.inner = inner
        self._failure_buckets = failures
        self._lock = threading.Lock()
        self._accepted_tokens: LRUCache[tuple[str, bytes], bool] = LRUCache(MAX_CACHE_ENTRIES)

    def authenticate(self, environ: Environ, resource: Any = None) -> Caller:
        """Return the caller. Raises ``HTTPError`` 429 in addition to the errors of the wrapped method."""
        address = get_client_address(environ)
        token = get_request_token(environ) or get_basic_credentials(environ)
        cache_key = (address, hash_token(token or ""))
        with self._lock:
            was_accepted = cache_key in self._accepted_tokens
        if not was_accepted:
            self._failure_buckets.check(address)
        try:
            caller = self.inner.authenticate(environ, resource)
        except HTTPError as error:
            if error.status == 401 and token is not None:
                with self._lock:
                    self._accepted_tokens.pop(cache_key, None)
                self._failure_buckets.take(address)
            raise
        with self._lock:
            self._accepted_tokens[cache_key] = True
        return caller


def limit_invalid_tokens(inner: Access, clock: Clock, rate: float, *, keystone: bool = False) -> Access:
    """Limit each address to ``rate`` invalid tokens per second in this process. A rate of 0 means no limit.

    Each worker process counts separately, so ``rate`` is this process's share of the total limit.

    If ``keystone`` is true, only short bursts are allowed, because every invalid token causes a Keystone request.
    Otherwise, tokens are cheap to check, so longer bursts are allowed in case many clients share an address.
    """
    buckets = create_rate_limiter(clock, rate, burst_seconds=2 if keystone else 8)
    return inner if buckets is None else RateLimitedAccess(inner, buckets)
