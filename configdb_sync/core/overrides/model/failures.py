"""The values that a rollout tries to deploy, and the record of those that have failed."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Annotated, NamedTuple

import msgspec

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.basics.hiera.keys import KeyPath, get_option_title
from configdb_sync.core.inventory.keys import get_value, is_prefix, overlaps_any
from configdb_sync.core.overrides.model.expiry import format_time
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.model.rules import Rule, Scope, Timestamp
from configdb_sync.core.overrides.options.service_options import format_option_texts


class ChangedLeaf(NamedTuple):
    """A single scalar or list that a rollout tried to deploy, identified by its key path and digest."""

    key: KeyPath
    digest: str

    @classmethod
    def build(cls, key: KeyPath, value: JsonOrAbsent) -> ChangedLeaf:
        """Create an instance from a key and its value.

        Service options are compared as they appear in the configuration file, so ``4`` and ``"4"`` are equal.
        """
        if get_option_title(key) and value is not ABSENT:
            value = list(format_option_texts(value))
        return cls(key, compute_digest(value))

    def is_set_by(self, override: Rule) -> bool:
        """Return whether an override sets this key to this value, either directly or as part of a mapping."""
        value = get_value(override.target, self.key[len(override.key) :])
        return is_prefix(override.key, self.key) and self == self.build(self.key, value)


@dataclass(frozen=True)
class ChangedValue:
    """One part of a rollout's change: a new value for a key, or the removal of an override.

    It identifies a value rather than a rule. The value is therefore recognized if it is set again with a different
    scope, file or command.

    Attributes:
        key: The override's key.
        label: The change for display, with secrets masked, such as ``workers = 999``.
        leaves: The individual scalars and lists that change. An override of a whole mapping matches this value only if
            it sets all of them.
        removed_scope: The scope of the removed override if this is a removal, or else None. A removal has no leaves.
    """

    key: Annotated[KeyPath, msgspec.Meta(min_length=1)]
    label: str = field(compare=False)
    leaves: tuple[ChangedLeaf, ...]
    removed_scope: Scope | None

    def is_partly_set_by(self, override: Rule) -> bool:
        """Return whether an override sets at least one of the scalars or lists that make up this value."""
        return any(leaf.is_set_by(override) for leaf in self.leaves)


@dataclass(frozen=True, kw_only=True)
class Failure:
    """Where, why and when a change failed.

    ``has_failed_command`` is true if the failure was reported by the operator's custom check command.
    """

    node_ids: tuple[str, ...]
    reason: str
    time: Timestamp
    has_failed_command: bool = False

    @property
    def circumstances(self) -> str:
        """The failure as a phrase, such as ``on node 1 at 2027-03-01 18:00 UTC (down: nova-api)``."""
        return f"on {format_node_ids(self.node_ids)} at {format_time(self.time)} ({self.reason})"


@dataclass(frozen=True, kw_only=True)
class FailedValue(Failure):
    """One value of a failed change, as shown in plans, reports and findings.

    ``key`` and ``label`` have the same meaning as in ``ChangedValue``.
    """

    key: KeyPath
    label: str


@dataclass(frozen=True)
class FailedChange:
    """Values that failed together. Rendering does not depend on them, but ``deploy`` needs ``--retry`` for them.

    Attributes:
        node_ids: The nodes that received the change, and have not passed with it since.
        digests: The keys that these nodes received, each with its ``KeyDeployment.digest``.
        is_corrected: Whether the overrides have since stopped setting at least one of the values, for example because
            the operator fixed a typo. A corrected change can be deployed without ``--retry``.
    """

    values: tuple[ChangedValue, ...]
    failure: Failure
    node_ids: tuple[str, ...]
    digests: frozenset[tuple[KeyPath, str]] = frozenset()
    is_corrected: bool = False

    @cached_property
    def keys(self) -> Sequence[KeyPath]:
        """The keys of the values."""
        return list(dict.fromkeys(value.key for value in self.values))

    def select(self, values: Sequence[ChangedValue]) -> FailedChange:
        """Return a copy that has only some of the values."""
        change = replace(self, values=tuple(values))
        return replace(change, digests=frozenset(pair for pair in self.digests if overlaps_any(pair[0], change.keys)))
