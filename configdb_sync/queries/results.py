"""What ``lookup``, ``find`` and ``compare`` return (U24, U26)."""

from __future__ import annotations

from dataclasses import dataclass, field

from configdb_sync.common.jsonvalues import Document, Json
from configdb_sync.errors import SettingsError
from configdb_sync.queries.comparison import Difference
from configdb_sync.queries.search import KeyMatch


class MissingKeyError(SettingsError):
    """None of the selected nodes has the key."""


@dataclass(frozen=True)
class LookupResult:
    """What Puppet reads for a key.

    Attributes:
        node_ids: The selected nodes, which all read the same.
        explanation: If requested, the documents of the first node that have the key, in the format of
            ``lookup --explain --format json``. Secrets are masked.
        notes: Why Hiera on the node might give another result.
        error: Set if the key does not exist.
    """

    _value: Json = field(repr=False)
    node_ids: tuple[str, ...]
    explanation: Document | None = None
    notes: tuple[str, ...] = ()
    error: MissingKeyError | None = None

    @property
    def exists(self) -> bool:
        """Whether the key exists."""
        return self.error is None

    @property
    def value(self) -> Json:
        """The value, unmasked even if it is a secret. Raises ``MissingKeyError`` if the key does not exist."""
        if self.error is not None:
            raise self.error
        return self._value


@dataclass(frozen=True)
class SearchResult:
    """The matching keys, with secrets masked. ``notes`` name the nodes that had to be skipped."""

    matches: tuple[KeyMatch, ...]
    notes: tuple[str, ...] = ()


@dataclass(frozen=True)
class Comparison:
    """How nodes or environments differ, with secrets masked.

    Attributes:
        keys: For each reported key, its values in each of ``environment_ids``.
        node_count: The number of nodes that were compared.
        notes: The nodes that had to be skipped.
    """

    environment_ids: tuple[int, ...]
    keys: tuple[tuple[Difference, ...], ...]
    node_count: int
    notes: tuple[str, ...] = ()

    @property
    def has_differences(self) -> bool:
        """Whether any key differs. A key that was asked for by name is reported even if it does not."""
        return any(len(sides) > 1 or len(sides[0].groups) > 1 for sides in self.keys)
