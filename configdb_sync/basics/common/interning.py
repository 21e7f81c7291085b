"""Share equal immutable objects, as ``sys.intern`` does for strings."""

from __future__ import annotations

from collections.abc import Hashable
from functools import lru_cache
from typing import TypeVar, cast

T = TypeVar("T", bound=Hashable)

_get_first_equal = lru_cache(maxsize=4096, typed=True)(lambda value: value)


def intern_value(value: T) -> T:
    """Return an equal object that was interned recently, or else this one. Thread-safe.

    Most nodes have the same overrides, so what is kept for each key of each node mostly repeats.
    """
    return cast("T", _get_first_equal(value))
