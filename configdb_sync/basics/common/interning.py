"""Share equal immutable objects, as ``sys.intern`` does for strings."""

from collections.abc import Hashable
from functools import lru_cache
from typing import cast

_get_first_equal = lru_cache(maxsize=4096, typed=True)(lambda value: value)


def intern_value[T: Hashable](value: T) -> T:
    """Return a recently interned object that equals ``value``, or ``value`` itself if there is no such object.

    This saves memory: most nodes have the same overrides, so most per-node, per-key data consists of duplicates. The
    function is thread-safe.
    """
    return cast("T", _get_first_equal(value))
