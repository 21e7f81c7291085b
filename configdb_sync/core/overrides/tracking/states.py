"""The states of a key on a node, and what is remembered about each (U29, U34)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple, Protocol, TypeAlias

import msgspec

from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.overrides.ledger import KeyDigest
from configdb_sync.core.overrides.node_data import RawAddress
from configdb_sync.core.overrides.rules import Rule
from configdb_sync.core.overrides.service_options import ServiceOption, is_known_option

NO_OVERRIDE = ""
"""The digest of a key whose override is gone from the files."""

NOT_WRITTEN = "?"
"""The digest of a key that a sync could not read or write in some file. No deployment counts for it."""


class State(StrEnum):
    """The states of a key, an override or a file on a node, the most urgent first. All outputs use these words."""

    FAILED = "failed"
    SYNCING = "syncing"
    PENDING = "pending"
    DRIFTED = "drifted"
    SYNCED = "synced"
    DEPLOYED = "deployed"
    SHADOWED = "shadowed"
    BLOCKED = "blocked"
    MISSING = "missing"
    UNKNOWN = "unknown"
    CURRENT = "current"


class DeploymentState(StrEnum):
    """Whether a node has been deployed since a key was synced."""

    DEPLOYED = "deployed"
    RUNNING = "being deployed"
    WAITING = "not deployed"
    UNKNOWN = "deployment unknown"

    @classmethod
    def _missing_(cls, value: object) -> DeploymentState | None:
        # Up to 0.1.1, this was stored after only some of a node's tasks had run. Services may have kept the old value.
        return cls.WAITING if value == "quick" else None

    @property
    def is_outstanding(self) -> bool:
        """Whether the key is not known to be deployed."""
        return self is not DeploymentState.DEPLOYED


class OriginalLines(StrEnum):
    """Where the lines are that a service's file had before a key was first overridden (U38).

    This is known only from the key's first sync until a direct batch has passed, or until Fuel runs a task on the node.
    """

    PRESERVED = "preserved"
    """In the file, or put aside by the direct batch that is running."""
    RESTORED = "restored"
    """In the file again after a rollback. So removing the override leaves nothing to deploy."""


class KeyDeployment(msgspec.Struct, frozen=True, omit_defaults=True):
    """Whether one key is deployed on one node, as ``transitions`` has decided.

    Attributes:
        digest: What the last sync left in the files: one of ``Rendering.digests``, ``NO_OVERRIDE`` or ``NOT_WRITTEN``.
        is_removed: The key's override was removed or has expired.
        since: The first of Nailgun's transactions that follows the sync, and has not been examined. None until
            Nailgun has been asked.
        options: The service options under the key.
        dropped_options: The service options that it no longer has, but that may still be in a service's file.
        is_initial: It has options, and was synced for the node's first deployment, which has not ended (U38).
        original_lines: None if Fuel or a rollout may have replaced them.
        kept_options: The options whose original lines a direct batch has replaced, and left in a copy on the node. They
            are forgotten when Fuel runs a task there, because it might have written other lines (U40).
        former_digest: While the key is not deployed, the ``digest`` that last was.
        read_digests: While the key is not deployed, the digests that Fuel's tasks may have read since.
        fuel_digest: The digest of Fuel's own value, as long as the override has done nothing but repeat it (U40).
        awaits_agent_tasks: A rollout has written its options, and the tasks that then restart Neutron's agents have
            not run since (U37).
    """

    key: KeyPath
    digest: str
    is_removed: bool = False
    state: DeploymentState = DeploymentState.UNKNOWN
    since: int | None = None
    options: frozenset[ServiceOption] = frozenset()
    dropped_options: frozenset[ServiceOption] = frozenset()
    is_initial: bool = False
    original_lines: OriginalLines | None = None
    kept_options: frozenset[ServiceOption] = frozenset()
    former_digest: str = NO_OVERRIDE
    read_digests: frozenset[str] = frozenset()
    fuel_digest: str | None = None
    awaits_agent_tasks: bool = False

    @property
    def deployed_digest(self) -> str:
        """The digest that was last deployed, or ``NO_OVERRIDE``."""
        return self.former_digest if self.state.is_outstanding else self.digest

    @property
    def used_digests(self) -> frozenset[str]:
        """The digests with which the node's services may be running (U39)."""
        return (self.read_digests if self.state.is_outstanding else frozenset()) | {self.deployed_digest}

    @property
    def is_untried(self) -> bool:
        """Whether Fuel's tasks may have read a change that no rollout has checked on the node (U42)."""
        is_change = self.digest not in {self.deployed_digest, NOT_WRITTEN} and not self.repeats_fuel
        return is_change and self.digest in self.read_digests

    @property
    def is_withdrawn(self) -> bool:
        """Whether its override was rolled back and then removed, so that the node is as it was before."""
        return self.original_lines is OriginalLines.RESTORED and self.digest == NO_OVERRIDE

    @property
    def repeats_fuel(self) -> bool:
        """Whether the override has never changed the key, so that a node that is well already runs its value."""
        return self.fuel_digest is not None

    @property
    def is_listed(self) -> bool:
        """False for a removal about which Nailgun has never been asked. Without Nailgun, it would never end."""
        return not self.is_removed or self.since is not None


NodeKeys: TypeAlias = tuple[KeyDeployment, ...]
"""The tracked keys of one node."""

Deployments: TypeAlias = Mapping[str, NodeKeys]
"""The tracked keys by node ID."""


class KeyChange(Protocol):
    """A key that a batch of ``deploy`` brings to a node."""

    @property
    def path(self) -> KeyPath:
        """The key."""

    @property
    def digest(self) -> str:
        """Its override, as in ``KeyDeployment``."""

    @property
    def options(self) -> frozenset[ServiceOption]:
        """The service options under it."""

    @property
    def released_options(self) -> frozenset[ServiceOption]:
        """The service options that it no longer overrides."""

    @property
    def option_types(self) -> frozenset[str]:
        """The resource types of the options in configuration files that change with it."""


@dataclass(frozen=True)
class NodeState:
    """The state of an override on one node.

    Attributes:
        cause: What shadows or blocks the override, as a noun phrase.
        winner: The more specific rule or raw override that shadows it, if any.
        deployment: For a synced override, why it does not count as deployed.
        may_be_shadowed: It seems to have an effect, but a part of the hierarchy that was not read may hide it (U33).
        equals_fuel: It changes nothing, because Fuel's own value is the same (U36).
        hides_list_change: It replaces a whole list that Fuel has changed since.
        has_failed: It is blocked because its value has failed a rollout's check (U39).
    """

    state: State
    cause: str | None = None
    winner: Rule | RawAddress | None = None
    deployment: DeploymentState | None = None
    may_be_shadowed: bool = False
    equals_fuel: bool = False
    hides_list_change: bool = False
    has_failed: bool = False

    def __str__(self) -> str:
        return f"{self.state} by {self.cause}" if self.cause else str(self.state)

    @property
    def has_effect(self) -> bool:
        """Whether the node has the value, or gets it at the next sync."""
        return self.state in {State.PENDING, State.SYNCED, State.DEPLOYED}

    @property
    def is_problem(self) -> bool:
        """Whether the override is blocked or shadowed, unless a more specific one wins, which is normal."""
        return self.state in {State.BLOCKED, State.SHADOWED} and self.winner is None


class KeyState(NamedTuple):
    """The state of a key on a node.

    Attributes:
        data_sources: The files that hold its override or, if it is pending, those that wait for a sync.
        deployment: As in ``NodeState``.
        is_removed: The key's override was removed or has expired.
    """

    node: str
    key: KeyPath
    data_sources: Sequence[str]
    state: State
    deployment: DeploymentState | None = None
    is_removed: bool = False


class KeyCheck(msgspec.Struct, frozen=True, omit_defaults=True):
    """What the last sync, watch or change found on a node. The metrics and the ``post`` stage count from this.

    Attributes:
        pending: The keys that were pending.
        untracked: The synced keys whose sync this master has not recorded.
        seen: Replaces ``Ledger.synced`` if the watch, which does not write to ConfigDB, saw something else.
        is_missing: The last full sync did not find the node, so none of its keys count.
    """

    pending: frozenset[KeyPath] = frozenset()
    untracked: frozenset[KeyPath] = frozenset()
    seen: frozenset[KeyDigest] | None = None
    is_missing: bool = False


def list_untouched_options(keys: NodeKeys) -> frozenset[ServiceOption]:
    """Return the overridden options that a node's files still have on their original lines (U40)."""
    counts = Counter(option for entry in keys for option in entry.options | entry.dropped_options)
    # The lines of an option under two keys may be those of the other one.
    return frozenset(
        option
        for entry in keys
        for option in (entry.options | entry.dropped_options if entry.original_lines else ())
        if counts[option] == 1 and is_known_option(option)
    )


def list_kept_options(keys: NodeKeys) -> frozenset[ServiceOption]:
    """Return the options whose original lines a node has in a copy, and may go back to (U40)."""
    return frozenset(option for entry in keys for option in entry.kept_options)


class InputDigest(NamedTuple):
    """A digest of the inputs of a key's overrides. The empty key holds the shared inputs. See ``equivalent_nodes``.

    ``may_equal_fuel`` means that the result also depends on whether the node's own value comes from an edit (U36).
    """

    key: KeyPath
    digest: str
    may_equal_fuel: bool = False


class UntriedKey(msgspec.Struct, frozen=True):
    """A change of a key that a stage has given to a deployed node without a rollout (U42).

    Attributes:
        digest: As in ``KeyDeployment``.
        programs: The programs that may read it, or None if that is unknown.
        is_new: No check has passed since the node got it.
    """

    key: KeyPath
    digest: str
    programs: frozenset[str] | None
    is_new: bool = True


class UntriedChange(msgspec.Struct, frozen=True):
    """What is needed to find out whether untried keys have harmed a node (U42).

    Attributes:
        daemons: The health items of the keys' readers before Fuel's tasks, each with its mark, such as a process ID.
        is_checked: The daemons have been checked since Fuel's last deployment.
    """

    keys: tuple[UntriedKey, ...]
    daemons: Mapping[str, str]
    is_checked: bool = False


class TrackedNode(msgspec.Struct, frozen=True):
    """What is remembered about a node.

    Attributes:
        is_restored: It comes from a backup, and lacks the syncs since.
        unwatched_id: The first transaction after which no sync is known to have seen the node's files.
        inputs: Like ``check``, they are true only while the ``count_validity`` is current.
        is_new: Fuel's latest deployment is the node's first.
        untried: What Fuel has given to it since its last batch of ``deploy``, if anything.
    """

    keys: NodeKeys = ()
    is_restored: bool = False
    check: KeyCheck = KeyCheck()
    unwatched_id: int | None = None
    inputs: frozenset[InputDigest] = frozenset()
    is_new: bool = False
    untried: UntriedChange | None = None

    @property
    def first_unwatched_id(self) -> int | None:
        """``unwatched_id``, or the best substitute after a sync without Nailgun or by an earlier release."""
        return self.unwatched_id or min((entry.since for entry in self.keys if entry.since), default=None)

    @property
    def listed_keys(self) -> NodeKeys:
        """The keys that lists and the status page show."""
        return tuple(entry for entry in self.keys if entry.is_listed)

    @property
    def synced_keys(self) -> NodeKeys:
        """The listed keys whose tracked value is the one that the files should have."""
        outdated_keys = self.check.pending | self.check.untracked
        keys = () if self.check.is_missing else self.listed_keys
        return tuple(entry for entry in keys if entry.key not in outdated_keys)
