"""The natural order of names that contain numbers."""

import re
from functools import lru_cache

_DIGITS = re.compile(r"([0-9]+)")


@lru_cache(maxsize=4096)
def natural_sort_key(name: str) -> tuple[tuple[str | tuple[int, str], ...], str]:
    """Return a sort key that orders numbers by value, so that ``2`` comes before ``10``.

    Numbers sort before other names. Names with the same numeric value, such as ``07`` and ``7``, never tie, so their
    order does not depend on the input order.
    """
    chunks = _DIGITS.split(name)
    return tuple(_numeric_sort_key(chunk) if index % 2 else chunk for index, chunk in enumerate(chunks)), name


def _numeric_sort_key(digits: str) -> tuple[int, str]:
    # int() rejects strings with thousands of digits.
    significant_digits = digits.lstrip("0")
    return len(significant_digits), significant_digits
