"""The states of an overridden key on a node, and the data that is stored to track them.

A *direct batch* is a rollout batch that writes service options to the configuration files without a Fuel deployment. An
option's *original lines* are its lines in the configuration file before it was first overridden.
"""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from functools import cached_property
from typing import NamedTuple, Protocol

import msgspec
from msgspec.structs import replace

from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.overrides.model.ledger import KeyDigest
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.options.service_options import ServiceOption, is_known_option

NO_OVERRIDE = ""
"""The placeholder digest for a key that has no override in the node's files."""

NOT_WRITTEN = "?"
"""The placeholder digest for a key that a sync could not read or write. Such a key is never marked as deployed."""


HELD = "held"


class State(StrEnum):
    """The states of a key, an override or a file on a node, the most urgent first. All outputs use these words."""

    FAILED = "failed"
    WITHHELD = "withheld"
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

    @property
    def is_outstanding(self) -> bool:
        """Whether the key is not known to be deployed."""
        return self is not DeploymentState.DEPLOYED


class OriginalLines(StrEnum):
    """Whether a service option's original lines are preserved, or were restored by a rollback.

    The original lines are the option's lines in the configuration file before it was first overridden. They are tracked
    from the key's first sync until one of these events:

    - A rollout successfully writes the option, which replaces the lines.
    - Fuel runs a task on the node, which might replace them.
    """

    PRESERVED = "preserved"
    """The original lines are still in the file, or the running batch has saved a copy of them."""
    RESTORED = "restored"
    """A rollback has restored the original lines, so removing the override does not require a deployment."""


class KeyDeployment(msgspec.Struct, frozen=True, omit_defaults=True):
    """The deployment state of one overridden key on one node. The ``transitions`` module updates it.

    Attributes:
        digest: Identifies the override that was in the files after the last sync. It is a value from
            ``Rendering.digests``, ``NO_OVERRIDE`` or ``NOT_WRITTEN``.
        is_removed: The key's override was removed or has expired.
        since: The ID of the next Nailgun transaction to examine for a deployment of the synced value. None until
            Nailgun has been queried.
        options: The service options under the key.
        dropped_options: Service options that the key no longer sets, but that may still be in a configuration file.
        is_initial: The key sets service options, and was synced during the node's first deployment. That deployment has
            not finished yet.
        original_lines: The state of the lines that the options had in their configuration files before they were
            overridden. None if Fuel or a rollout may have replaced those lines.
        kept_options: The options that can be reverted from a copy of their original lines, which a rollout saved on the
            node. The set is cleared when Fuel runs a task on the node, because the copy may then be outdated.
        former_digest: The digest that was last deployed. Only used while the key is not deployed.
        read_digests: The digests that Fuel tasks may have read since the key was last deployed. Only used while the key
            is not deployed.
        fuel_digest: The digest of the value from Fuel. Only set if the override has always equaled that value.
        awaits_agent_tasks: A rollout has written Neutron options for this key. Certain Fuel tasks will therefore
            restart the Neutron agents the next time that they run.
        data_sources: The data sources in whose files a sync has changed the key. Empty if they are unknown.
        is_unread: The node's Hiera reads none of the files that contain the override. Whatever its ``state``, such a
            key is reported as shadowed.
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
    data_sources: frozenset[str] = frozenset()
    is_unread: bool = False

    @property
    def deployed_digest(self) -> str:
        """The digest that was last deployed, or ``NO_OVERRIDE``."""
        return self.former_digest if self.state.is_outstanding else self.digest

    @property
    def used_digests(self) -> frozenset[str]:
        """The digests of all override values that the node's services may currently be using."""
        return (self.read_digests if self.state.is_outstanding else frozenset()) | {self.deployed_digest}

    @property
    def has_other_version_in_use(self) -> bool:
        """Whether the services may still use an override of this key that differs from the one in the files."""
        return not self.used_digests <= {NO_OVERRIDE, self.digest}

    @property
    def is_unverified(self) -> bool:
        """Whether Fuel's tasks may have read a change that no rollout has checked on the node."""
        is_change = self.digest not in {self.deployed_digest, NOT_WRITTEN} and not self.repeats_fuel
        return is_change and self.digest in self.read_digests

    @property
    def is_withdrawn(self) -> bool:
        """Whether the override was rolled back and then removed, which leaves the node in its original state."""
        return self.original_lines is OriginalLines.RESTORED and self.digest == NO_OVERRIDE

    @property
    def repeats_fuel(self) -> bool:
        """Whether the override has always equaled Fuel's value, so that a healthy node already uses the value."""
        return self.fuel_digest is not None

    @property
    def is_listed(self) -> bool:
        """Whether the key is shown in listings.

        An active override is always shown. A removed override is shown only after Nailgun's history has been read for
        it. Otherwise, if Nailgun is not configured, the removal would be listed as undeployed forever.
        """
        return not self.is_removed or self.since is not None


type NodeKeys = tuple[KeyDeployment, ...]
"""The tracked keys of one node."""

type Deployments = Mapping[str, NodeKeys]
"""The tracked keys by node ID."""


class KeyChange(Protocol):
    """A changed key that a ``deploy`` batch deploys to a node."""

    @property
    def path(self) -> KeyPath:
        """The key."""

    @property
    def digest(self) -> str:
        """The digest of the key's override. See ``KeyDeployment.digest``."""

    @property
    def options(self) -> frozenset[ServiceOption]:
        """The service options under the key."""

    @property
    def released_options(self) -> frozenset[ServiceOption]:
        """The service options that the key no longer overrides."""

    @property
    def option_types(self) -> frozenset[str]:
        """The resource types of the configuration file options that this change affects."""


@dataclass(frozen=True)
class NodeState:
    """The state of an override on one node.

    Attributes:
        cause: A noun phrase that describes what shadows or blocks the override.
        winner: The more specific rule that shadows this override, if any.
        deployment: For a synced override, the reason why it is not considered deployed.
        may_be_shadowed: The override appears to take effect, but an unread part of the hierarchy may hide it.
        equals_fuel: The override changes nothing, because the value from Fuel is the same.
        hides_list_change: The override replaces an entire list that Fuel has since changed.
        is_held: A hold keeps the override from the node. JSON output reports this as the state "blocked".
        has_failed: The override is held because a value failed a rollout check.
    """

    state: State
    cause: str | None = None
    winner: Rule | None = None
    deployment: DeploymentState | None = None
    may_be_shadowed: bool = False
    equals_fuel: bool = False
    hides_list_change: bool = False
    is_held: bool = False
    has_failed: bool = False

    def __str__(self) -> str:
        return f"{self.label} by {self.cause}" if self.cause else self.label

    @property
    def label(self) -> str:
        """The word for the state in text output."""
        return HELD if self.is_held else self.state.value

    @property
    def has_effect(self) -> bool:
        """Whether the node has the value, or gets it at the next sync."""
        return self.state in {State.PENDING, State.SYNCED, State.DEPLOYED}

    @property
    def is_problem(self) -> bool:
        """Whether the override is blocked or shadowed. Being shadowed by a more specific override is not a problem."""
        return self.state in {State.BLOCKED, State.SHADOWED} and self.winner is None


class KeyState(NamedTuple):
    """The state of a key on a node.

    Attributes:
        data_sources: The data sources that contain the override. For a pending key, the sources that need a sync.
        deployment: As in ``NodeState``.
        is_removed: The key's override was removed or has expired.
    """

    node: str
    key: KeyPath
    data_sources: Sequence[str]
    state: State
    deployment: DeploymentState | None = None
    is_removed: bool = False


type KeySources = frozenset[tuple[KeyPath, str]]
"""Pairs of a key and a data source."""


class KeyCheck(msgspec.Struct, frozen=True, omit_defaults=True):
    """The states of a node's keys, as determined by the most recent sync, ``watch`` cycle or override change.

    The metrics and the ``post`` stage use this data to report the number of keys in each state.

    Attributes:
        pending: The keys that were pending.
        untracked: The synced keys whose sync was not recorded by this master.
        seen: The digests that the watcher found in the files, if they differ from ``Ledger.synced``. They are stored
            here because the watcher does not write to ConfigDB.
        is_missing: The last full sync did not find the node, so its keys are excluded from the counts. Its pending keys
            still affect the status.
        pending_sources: The files that the pending keys must be written to. Empty if they are unknown.
    """

    pending: frozenset[KeyPath] = frozenset()
    untracked: frozenset[KeyPath] = frozenset()
    seen: frozenset[KeyDigest] | None = None
    is_missing: bool = False
    pending_sources: KeySources = frozenset()

    def replace_pending(self, sources: KeySources, top_level_keys: Collection[str] | None) -> KeyCheck:
        """Return a copy with new pending keys. If ``top_level_keys`` is given, other keys are unchanged."""
        pending = frozenset(key for key, _ in sources)
        unaffected = {key for key in self.pending if top_level_keys is not None and key[0] not in top_level_keys}
        sources |= {(key, source) for key, source in self.pending_sources if key in unaffected}
        return replace(self, pending=pending | unaffected, untracked=self.untracked - pending, pending_sources=sources)

    def mark_missing(self) -> KeyCheck:
        """Return the states for a node that was not found. Nothing has synced its pending keys, so they remain."""
        return replace(self, untracked=frozenset(), is_missing=True)


def list_untouched_options(keys: NodeKeys) -> frozenset[ServiceOption]:
    """Return the overridden options that still have their original values in a node's configuration files."""
    counts = Counter(option for entry in keys for option in entry.options | entry.dropped_options)
    # Exclude an option that two keys set, because the other key may already have changed its value in the file.
    return frozenset(
        option
        for entry in keys
        for option in (entry.options | entry.dropped_options if entry.original_lines else ())
        if counts[option] == 1 and is_known_option(option)
    )


def list_kept_options(keys: NodeKeys) -> frozenset[ServiceOption]:
    """Return the options that can be reverted from a saved copy of their original lines on the node."""
    return frozenset(option for entry in keys for option in entry.kept_options)


class InputDigest(NamedTuple):
    """A digest of the data that a key's overrides depend on, used to find nodes with the same override states.

    See ``equivalent_nodes``.

    Attributes:
        key: The overridden key. If it is empty, the digest covers the node data that is common to all keys.
        may_equal_fuel: Whether the override might only repeat the value from Fuel. Nodes with the same digest can then
            still differ, because the digest does not show whether the base value came from Fuel or a manual edit.
    """

    key: KeyPath
    digest: str
    may_equal_fuel: bool = False


class ExpiryForecast(NamedTuple):
    """The keys under a top-level key that will be pending on a node from the time when a rule expires."""

    time: datetime
    top_level_key: str
    pending: KeySources


class UnverifiedKey(msgspec.Struct, frozen=True):
    """A changed key that reached an existing node during a Fuel deployment, without a rollout's checks.

    Attributes:
        digest: See ``KeyDeployment.digest``.
        programs: The programs that may read the key, or None if they are unknown.
        is_new: No health check has passed since the node received the change.
    """

    key: KeyPath
    digest: str
    programs: frozenset[str] | None
    is_new: bool = True


class UnverifiedChange(msgspec.Struct, frozen=True):
    """The data that is needed to detect whether changes made outside a rollout have harmed a node.

    Attributes:
        daemons: The daemons that may read the changed keys. Each name maps to an identifier, such as a process ID, that
            was recorded before the Fuel tasks ran.
        is_checked: The daemons have been checked since Fuel's last deployment.
    """

    keys: tuple[UnverifiedKey, ...]
    daemons: Mapping[str, str]
    is_checked: bool = False


class TrackedNode(msgspec.Struct, frozen=True, dict=True):
    """The deployment tracking data that is stored for one node.

    Attributes:
        is_restored: The data was restored from a backup, so it does not reflect later syncs.
        unwatched_id: The ID of the first transaction that may have changed the node's files since a sync last read
            them.
        inputs: The digests that identify equivalent nodes. This field and ``check`` become outdated if a rule expires
            or someone else writes to ConfigDB (see ``count_validity``).
        is_new: Fuel's latest deployment is the node's first deployment.
        first_deployment_id: The ID of the transaction that runs ``globals`` for the first time since the node's
            installation, if it is known. An earlier one may have been stopped before that task.
        unverified: The unverified changes that Fuel has deployed to the node since its last ``deploy`` batch, if any.
        expiries: How the pending keys in ``check`` will change as rules expire.
    """

    keys: NodeKeys = ()
    is_restored: bool = False
    check: KeyCheck = KeyCheck()
    unwatched_id: int | None = None
    inputs: frozenset[InputDigest] = frozenset()
    is_new: bool = False
    first_deployment_id: int | None = None
    unverified: UnverifiedChange | None = None
    expiries: frozenset[ExpiryForecast] = frozenset()

    @property
    def first_unwatched_id(self) -> int | None:
        """The ID of the first Fuel transaction that may have changed the node's files since the last sync.

        This is normally ``unwatched_id``. That field can be unset if the sync could not query Nailgun. The lowest
        ``since`` of the node's keys is then used as an estimate.
        """
        return self.unwatched_id or min((entry.since for entry in self.keys if entry.since), default=None)

    @property
    def listed_keys(self) -> NodeKeys:
        """The keys that are shown in listings and on the status page."""
        return tuple(entry for entry in self.keys if entry.is_listed)

    @cached_property
    def synced_keys(self) -> NodeKeys:
        """The keys that are known to be in a file that Hiera reads, and the listed removals."""
        return tuple(entry for entry in self._written_keys if not entry.is_unread)

    @cached_property
    def unread_keys(self) -> NodeKeys:
        """The keys that were written only to files that Hiera does not read."""
        return tuple(entry for entry in self._written_keys if entry.is_unread)

    @cached_property
    def undeployed_sources(self) -> Sequence[tuple[DeploymentState, frozenset[str]]]:
        """The distinct states and data sources of the written ``synced_keys`` that are not known to be deployed."""
        keys = (entry for entry in self.synced_keys if entry.digest != NOT_WRITTEN and entry.state.is_outstanding)
        return tuple(dict.fromkeys((entry.state, entry.data_sources) for entry in keys))

    @property
    def _written_keys(self) -> NodeKeys:
        """The ``listed_keys``, excluding keys that are pending or whose sync this master did not record."""
        outdated_keys = self.check.pending | self.check.untracked
        keys = () if self.check.is_missing else self.listed_keys
        return tuple(entry for entry in keys if entry.key not in outdated_keys)

    def apply_expiries(self, now: datetime) -> TrackedNode:
        """Return the node with the keys that are pending at ``now``, according to its forecasts."""
        check = self.check
        for forecast in sorted(self.expiries):
            if forecast.time <= now:
                check = check.replace_pending(forecast.pending, [forecast.top_level_key])
        return self if check is self.check else replace(self, check=check)
