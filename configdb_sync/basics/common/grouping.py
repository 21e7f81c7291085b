"""Group values by key. Unlike ``itertools.groupby``, this does not need sorted input."""

from collections import defaultdict
from collections.abc import Iterable


def group_pairs[K, V](pairs: Iterable[tuple[K, V]]) -> defaultdict[K, list[V]]:
    """Return the values of ``(key, value)`` pairs by key. Both keep their order, and any other key has an empty list.

    >>> dict(group_pairs([("b", 1), ("a", 2), ("b", 3)]))
    {'b': [1, 3], 'a': [2]}
    """
    groups = defaultdict(list)
    for key, value in pairs:
        groups[key].append(value)
    return groups
