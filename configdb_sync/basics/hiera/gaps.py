"""What Hiera on a node may read, but a lookup here cannot evaluate (U24, U33). No I/O."""

from __future__ import annotations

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
    """A part of a node's hierarchy that is not evaluated.

    Attributes:
        description: A clause that names the part and the reason. It contains no values.
        position: The number of evaluated data sources that Hiera reads before it.
        keys: The top-level keys that it has, or None if it may have any.
        unread_file: Its file, if Hiera is certain to read that.
        data_source: Its data source, if the values are known but not whether Hiera reads them.
    """

    description: str
    position: int = 0
    keys: Collection[str] | None = field(default=None, repr=False)
    unread_file: str | None = None
    data_source: str | None = None

    def may_affect(self, search_depths: Mapping[str, int]) -> bool:
        """Return whether it may change the result of a lookup with these ``HieraResult.search_depths``."""
        return any(
            self.position <= depth and (self.keys is None or key in self.keys) for key, depth in search_depths.items()
        )


def describe_lookup_options(layers: Sequence[Layer], keys: Collection[str], merge: MergeStrategy) -> Iterator[str]:
    """Yield a clause for each layer whose ``lookup_options`` may ask for more than ``merge`` for one of the keys."""
    plain_options = ({"merge": merge.value}, {"merge": {"strategy": merge.value}})
    for layer in layers:
        if any(options not in plain_options for options in _select_options(layer.document.get(LOOKUP_OPTIONS), keys)):
            yield (
                f"the {LOOKUP_OPTIONS} in {layer.name} are ignored, as by hiera() and Fuel's Puppet 3;"
                " lookup() and class parameters apply them from Puppet 4.9 on"
            )


def _select_options(options_by_name: Json, keys: Collection[str]) -> Iterable[Json]:
    entries = options_by_name.items() if isinstance(options_by_name, dict) else ()
    return (options for name, options in entries if any(_may_match(name, key) for key in keys))


def _may_match(name: str, key: str) -> bool:
    """Return whether an entry of ``lookup_options`` may apply to a key.

    Only the literal start of a pattern is compared: it is in Ruby's syntax, and a node could make it run forever.
    """
    if "%{" in name:
        return True
    if not name.startswith("^"):
        return name == key
    prefix = _LITERAL_PREFIX.match(name, 1)
    return "|" in name or prefix is None or key.startswith(prefix[0])
