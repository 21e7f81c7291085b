"""The result types of ``lookup``, ``find`` and ``compare``."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.truth import NoTruthValue
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.queries.comparison import Difference
from configdb_sync.core.queries.explanation import Explanation
from configdb_sync.core.queries.search import KeyMatch
from configdb_sync.core.queries.stored_keys import StoredKey
from configdb_sync.errors import SettingsError


class MissingKeyError(SettingsError):
    """None of the selected nodes has the key."""


@dataclass(frozen=True)
class LookupResult(NoTruthValue):
    """The result of looking up a key as Puppet would.

    Use the ``value`` attribute to get the value. Using the result itself as a condition, or comparing it with a value,
    raises ``TypeError``. Otherwise, ``if result:`` would succeed even if the value were ``False``.

    Attributes:
        node_ids: The selected nodes, which all have the same value.
        explanation: The documents that contain the key on the first node. It is None unless it was requested.
        unevaluated: The reasons why Hiera on one of the nodes may return a different result.
        notes: Other remarks, for example about missing or skipped nodes.
        error: Set if the key does not exist.
        display_value: The value to print. Secrets are masked, unless the lookup was made with ``show_secrets``.
    """

    _truth_hint = "`value` or `exists`"

    _value: Json
    node_ids: tuple[str, ...]
    explanation: Explanation | None = None
    unevaluated: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    error: MissingKeyError | None = None
    display_value: Json = None
    _shows_secrets: bool = False

    def __eq__(self, other: object) -> bool:
        if isinstance(other, LookupResult):
            return vars(self) == vars(other)
        if other is None or isinstance(other, bool | int | float | str | list | dict):
            raise TypeError("LookupResult cannot be compared with a value; compare its `value` instead")
        return NotImplemented

    def __hash__(self) -> int:
        # Otherwise `result in {"kvm", "qemu"}` would be false without ever reaching the comparison above.
        raise TypeError("LookupResult cannot be looked up in a set or a dict; use its `value` instead")

    def __repr__(self) -> str:
        if not self.exists:
            outcome = "exists=False"
        elif self._shows_secrets:
            # A repr ends up in logs and tracebacks, and this lookup has not worked out which values are secret.
            outcome = "value=<hidden>"
        else:
            outcome = f"value={self.display_value!r}"
        return f"LookupResult({outcome}, node_ids={self.node_ids!r})"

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
class SearchResult[MatchT: (KeyMatch, StoredKey)](NoTruthValue):
    """The keys that match a search, with secrets masked. ``notes`` reports any missing or skipped nodes."""

    _truth_hint = "`matches`"

    matches: tuple[MatchT, ...]
    notes: tuple[str, ...] = ()


class KeyCounts(NamedTuple):
    """How many keys have different values, and how many exist in only one of two environments."""

    different: int
    only_in_first: int
    only_in_second: int

    @classmethod
    def from_keys(cls, keys: Sequence[tuple[Difference, ...]]) -> KeyCounts:
        """Count the entries of ``Comparison.keys``.

        Each entry has one ``Difference`` per environment. If an environment lacks the key, its ``Difference`` is empty.
        """
        only_in_first = sum(not differences[-1].groups for differences in keys)
        only_in_second = sum(not differences[0].groups for differences in keys)
        return cls(len(keys) - only_in_first - only_in_second, only_in_first, only_in_second)


@dataclass(frozen=True)
class Comparison(NoTruthValue):
    """The differences between nodes or between environments, with secrets masked.

    Attributes:
        keys: One tuple for each reported key. The tuple contains one ``Difference`` per environment, in the order of
            ``environment_ids``.
        node_count: The number of nodes that were compared.
        notes: Remarks about missing or skipped nodes, and about mixed Fuel 9 and Fuel 10 file layouts.
        key: The key that the comparison was restricted to, if any.
    """

    _truth_hint = "`has_differences`"

    environment_ids: tuple[int, ...]
    keys: tuple[tuple[Difference, ...], ...]
    node_count: int
    notes: tuple[str, ...] = ()
    key: KeyPath | None = None

    @property
    def has_differences(self) -> bool:
        """Whether any key differs.

        Use this property rather than ``bool(comparison.keys)``. If you compare one specific key, ``keys`` can list that
        key even though its values are equal.
        """
        return any(len(differences) > 1 or len(differences[0].groups) > 1 for differences in self.keys)

    def count_by_block(self) -> dict[tuple[str, KeyPath], KeyCounts]:
        """Count the differences in each block. The block with the most differences comes first.

        The result maps (data source, top-level key) pairs to their counts. If only one key was compared, such as
        ``rabbit``, there is instead one count for each of its direct subkeys, such as ``rabbit.user``.
        """
        depth = len(self.key or ()) + 1
        keys_by_block = group_pairs(((key[0].data_source, key[0].path[:depth]), key) for key in self.keys)
        counts_by_block = {block: KeyCounts.from_keys(keys) for block, keys in keys_by_block.items()}
        return dict(sorted(counts_by_block.items(), key=lambda entry: sum(entry[1]), reverse=True))
