"""Describe the parts of a node's Hiera hierarchy that configdb-sync cannot evaluate in a lookup.

These *gaps* can cause Hiera on the node to return a different value than configdb-sync reports. This module performs no
I/O.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.hiera.lookup import Layer, MergeStrategy

LOOKUP_OPTIONS = "lookup_options"
# A quantifier makes the character before it optional.
_LITERAL_PREFIX = re.compile(r"(?:[\w:-](?![?*{]))*")


@dataclass(frozen=True)
class HierarchyGap:
    """A part of a node's Hiera hierarchy that configdb-sync cannot evaluate, such as an unreadable file.

    Attributes:
        description: A phrase that explains which part is not evaluated, and why. It never contains Hiera values.
        position: The number of evaluated data sources that Hiera reads before this part.
        keys: The top-level keys in this part, or None if they are unknown.
        unread_file: A file path. It is set if Hiera reads the file, but the file's values are unknown.
        data_source: A data source name. It is set if the data source's values are known, but it is uncertain whether
            Hiera reads them.
        hides_all: Whether Hiera may read none of the data sources, so that their order is only an assumption.
    """

    description: str
    position: int = 0
    keys: Collection[str] | None = field(default=None, repr=False)
    unread_file: str | None = None
    data_source: str | None = None
    hides_all: bool = False

    def may_affect(self, search_depths: Mapping[str, int]) -> bool:
        """Return whether this unevaluated part of the hierarchy could change the result of a lookup.

        The result could change if the search for a key reached this part, and this part might contain the key.
        ``search_depths`` comes from the lookup's ``HieraResult``.
        """
        return any(
            self.position <= depth and (self.keys is None or key in self.keys) for key, depth in search_depths.items()
        )


def describe_lookup_options(layers: Sequence[Layer], keys: Collection[str], merge: MergeStrategy) -> Iterator[str]:
    """Yield a warning for each document whose ``lookup_options`` could affect the lookup of any of the ``keys``.

    configdb-sync ignores ``lookup_options``, but Puppet 4.9 and later apply them, and might therefore find a different
    value. Options that merely select the same strategy as ``merge`` make no difference, so they do not cause a warning.
    """
    plain_options = ({"merge": merge.value}, {"merge": {"strategy": merge.value}})
    for layer in layers:
        if any(options not in plain_options for options in _select_options(layer.document.get(LOOKUP_OPTIONS), keys)):
            yield (
                f"configdb-sync ignores the {LOOKUP_OPTIONS} in {layer.name}, as Fuel's Puppet 3 does."
                " Puppet 4.9 and later support them, and might get a different value"
            )


def _select_options(options_by_name: Json, keys: Collection[str]) -> Iterable[Json]:
    entries = options_by_name.items() if isinstance(options_by_name, dict) else ()
    return (options for name, options in entries if any(_may_match(name, key) for key in keys))


def _may_match(name: str, key: str) -> bool:
    """Return whether a ``lookup_options`` entry may apply to a key.

    For a regular expression, only the literal prefix is compared. The expression is not evaluated, because it uses Ruby
    syntax and a node could supply an expression that never finishes matching.
    """
    if "%{" in name:
        return True
    if not name.startswith("^"):
        return name == key
    prefix = _LITERAL_PREFIX.match(name, 1)
    return "|" in name or prefix is None or key.startswith(prefix[0])
