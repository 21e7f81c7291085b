"""The plan of a rollout, and what it is made from (U34, U37). ``prepare`` builds it."""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import TYPE_CHECKING, Literal, NamedTuple, TypeAlias

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.names import natural_sort_key
from configdb_sync.basics.common.truth import NoTruthValue
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.desired_options import WantedOption
from configdb_sync.core.overrides.rules import FailedValue
from configdb_sync.core.overrides.service_options import OptionTexts, ServiceOption, is_file_option, is_known_option
from configdb_sync.core.sync.diff import LeafChange
from configdb_sync.errors import SettingsError

if TYPE_CHECKING:
    from configdb_sync.core.deploy.clusters import ClusterKind


class BatchSize(NamedTuple):
    """The size of the batches that follow the first nodes, as a number or as a percentage of the nodes."""

    number: int
    is_percentage: bool

    @classmethod
    def parse(cls, size: int | str) -> BatchSize:
        """Parse a size such as ``5`` or ``"20%"``. Raises ``SettingsError``."""
        match = re.fullmatch(r"([1-9][0-9]{0,8})(%?)", str(size))
        if match is None or (match[2] and int(match[1]) > 100):
            raise SettingsError(
                f"`batch` has the invalid value {size!r}", hint="give a number of nodes, or a percentage such as 20%"
            )
        return cls(int(match[1]), bool(match[2]))

    def resolve(self, node_count: int) -> int:
        """Return the number of nodes per batch, which is at least 1."""
        return max(1, math.ceil(node_count * self.number / 100)) if self.is_percentage else self.number


class Admission(Enum):
    """Which of the blocked changes a plan includes (U39)."""

    NONE = auto()
    UNFINISHED = auto()
    """Those that have not failed, or have been corrected since."""
    ALL = auto()


@dataclass(frozen=True)
class PlanOptions:
    """How to deploy. See ``Environment.plan_rollout``."""

    batch_size: BatchSize
    is_noop: bool = False
    together: frozenset[ClusterKind] = frozenset()
    is_redeployment: bool = False
    is_retry: bool = False

    @property
    def admission(self) -> Admission:
        """The blocked changes to deploy. A noop run checks nothing, so it must not bring any of them to a node."""
        if self.is_noop:
            return Admission.NONE
        return Admission.ALL if self.is_retry else Admission.UNFINISHED

    @property
    def allows_direct(self) -> bool:
        """Whether a node may run no task at all. It is false if the operator has asked for tasks."""
        return not (self.is_redeployment or self.is_noop)


@dataclass(frozen=True)
class ChangedKey:
    """A key whose override was set, changed or removed on a node since its last deployment.

    Attributes:
        key: The key, with secrets masked.
        path, digest: The key and its override, as in ``KeyDeployment``.
        readers: The tasks that may read it, or None without manifests. They only explain the plan.
        is_removed: Its override was removed or has expired.
        is_pending: The change has not been synced yet.
        was_read: Fuel's tasks have had this override before, although no rollout has confirmed it.
        was_deployed: This is what the node last had deployed, before a change that has been taken back.
        is_in_use: The daemons of a healthy node were seen to run with its options already.
        options: The service options under the key.
        dropped_options: The service options to take out of the services' files.
    """

    key: KeyPath
    path: KeyPath = field(repr=False)
    digest: str = field(repr=False)
    readers: tuple[str, ...] | None = None
    is_removed: bool = False
    is_pending: bool = False
    options: frozenset[ServiceOption] = frozenset()
    dropped_options: frozenset[ServiceOption] = frozenset()
    was_read: bool = False
    was_deployed: bool = False
    is_in_use: bool = False

    @property
    def effect(self) -> tuple[object, ...]:
        """What deploying the key does. It is the same before and after the sync, unless that finds something new."""
        return self.path, self.digest, self.dropped_options

    @property
    def released_options(self) -> frozenset[ServiceOption]:
        """The service options that it no longer overrides."""
        return self.dropped_options | self.options if self.is_removed else self.dropped_options

    @property
    def known_options(self) -> frozenset[ServiceOption]:
        """The options that change with the key, as far as they are in one of the ``OPTION_FILES``."""
        return frozenset(filter(is_known_option, self.options | self.dropped_options))

    @property
    def option_types(self) -> frozenset[str]:
        """The resource types of the options in configuration files that change with the key."""
        return frozenset(
            option.resource_type for option in self.options | self.dropped_options if is_file_option(option)
        )


ValueKind: TypeAlias = Literal["value", "default", "absent", "unknown", "fuel"]
"""An option without a line has its service's ``default``. ``fuel`` stands for whatever Fuel's tasks will write."""


@dataclass(frozen=True)
class ShownValue:
    """One side of a change. ``value`` is masked, and is ``ABSENT`` unless the kind is "value" or "default"."""

    kind: ValueKind
    value: JsonOrAbsent = field(default=ABSENT, repr=False)

    @classmethod
    def build(cls, value: JsonOrAbsent) -> ShownValue:
        """Return a value that is known, or known to be missing."""
        return cls("absent" if value is ABSENT else "value", value)


@dataclass(frozen=True)
class PlannedValue:
    """What a node runs for one leaf or service ``option``, and what it will run (U40). It is never stored.

    ``cause`` is the ``ChangedKey.key`` that the leaf's ``key`` belongs to. Both have their secrets masked.
    """

    key: KeyPath
    cause: KeyPath
    before: ShownValue
    after: ShownValue
    option: ServiceOption | None = None

    @property
    def is_unchanged(self) -> bool:
        """Whether the node is known to have the new value already."""
        return self.before.kind == self.after.kind and is_json_equal(self.before.value, self.after.value)


class HandEdit(NamedTuple):
    """A change that was made to a Hiera file on a node since its last sync (U42).

    Attributes:
        file: The path below ``/etc/hiera``.
        change: The key and its values, with secrets masked.
        is_discarded: The key is overridden, so a sync undoes the edit instead of accepting it.
    """

    file: str
    change: LeafChange
    is_discarded: bool = False


class SecretDigests(NamedTuple):
    """The digests of a secret on one node: of Fuel's values, and of the values with the overrides."""

    own: frozenset[str]
    effective: frozenset[str]


class NodeCondition(NamedTuple):
    """A node's status in Fuel and in the journal.

    Attributes:
        obstacle: Why no task may run on it, if there is a reason.
        has_failed: Its last deployment failed, or has left something down.
        down: The health items that a rollout has left down.
        has_unchecked_lines: Its files may have the options of a batch that is open, or could not be rolled back.
    """

    obstacle: str | None = None
    has_failed: bool = False
    is_online: bool = True
    down: frozenset[str] = frozenset()
    has_unchecked_lines: bool = False


@dataclass(frozen=True)
class NodeChanges:
    """Everything about one node that a plan depends on.

    Attributes:
        secrets: The secrets that have changed on any node, and that a task of this node may read.
        is_pending: A sync may change an overridden key, even if ``keys`` is empty.
        warnings: Why some of its overrides have no effect.
        changed_names: The single keys and options that change, with secrets masked. A rule on a mapping has several.
        wanted_options: What the overrides want in the services' files, for the options under ``keys``.
        reverted_options: What Fuel's own ``configuration`` has for those that are no longer overridden.
        kept_options, untouched_options: The released options that can go back without Fuel's tasks (U40). The node has
            a copy of the former's original lines. The latter still have theirs.
        restarts: The daemons that will restart to read the options, or None if that is unknown.
        direct_obstacle: Why writing those options would not replace Fuel's tasks. See ``direct_or_tasks``.
        data_obstacle: Why those tasks may not write them either.
        unused_options: Those options whose file the node has, but which no running daemon uses.
        idle_agents: The daemons in ``restarts`` that host no router or network, and so cannot show that they work.
        failures: The failed values that its overrides have, unless it runs them. Only a retry has them in ``keys``.
        has_failed_value_in_files: It needs a sync to lose one of them.
        values: The old and new values of ``keys``, if they were asked for.
        missing_types: The resource types of the services that it lacks.
        awaits_agent_tasks: A rollout has changed ``neutron.conf`` since the tasks of Neutron's agents last ran.
        edits: The hand edits that the rollout has found on it so far.
    """

    node: Node
    keys: tuple[ChangedKey, ...]
    secrets: Mapping[KeyPath, SecretDigests] = field(default_factory=dict, repr=False)
    condition: NodeCondition = field(default_factory=NodeCondition)
    is_pending: bool = False
    warnings: tuple[str, ...] = ()
    changed_names: tuple[str, ...] = ()
    wanted_options: Mapping[ServiceOption, WantedOption] = field(default_factory=dict, repr=False)
    reverted_options: Mapping[ServiceOption, OptionTexts] = field(default_factory=dict, repr=False)
    kept_options: frozenset[ServiceOption] = frozenset()
    untouched_options: frozenset[ServiceOption] = frozenset()
    restarts: tuple[str, ...] | None = None
    direct_obstacle: str | None = None
    data_obstacle: str | None = None
    unused_options: frozenset[ServiceOption] = frozenset()
    idle_agents: frozenset[str] = frozenset()
    failures: tuple[FailedValue, ...] = ()
    has_failed_value_in_files: bool = False
    values: tuple[PlannedValue, ...] = ()
    missing_types: frozenset[str] = frozenset()
    awaits_agent_tasks: bool = False
    edits: tuple[HandEdit, ...] = ()

    @property
    def file_options(self) -> dict[ServiceOption, OptionTexts]:
        """The lines that the services' files must have once the node is deployed."""
        return {**self.reverted_options, **{option: wanted.texts for option, wanted in self.wanted_options.items()}}


@dataclass(frozen=True)
class Batch:
    """The nodes that are deployed at once.

    Attributes:
        keys: The changed keys by node ID.
        is_control_plane: The nodes are controllers, or have one of their tags.
        is_direct: It runs no task. Its options are written to the services' files directly (U38).
    """

    keys: Mapping[str, tuple[ChangedKey, ...]]
    is_control_plane: bool = False
    is_direct: bool = False

    def select(self, node_ids: Collection[str]) -> Batch:
        """Return the batch with only those of its nodes that are in ``node_ids``."""
        return replace(self, keys={node_id: self.keys[node_id] for node_id in self.node_ids if node_id in node_ids})

    @property
    def options(self) -> dict[str, set[ServiceOption]]:
        """The service options under the keys, by node ID."""
        return {node_id: {option for key in keys for option in key.options} for node_id, keys in self.keys.items()}

    @property
    def known_options(self) -> dict[str, set[ServiceOption]]:
        """The keys' ``known_options``, by node ID."""
        return {node_id: {name for key in keys for name in key.known_options} for node_id, keys in self.keys.items()}

    @property
    def node_ids(self) -> list[str]:
        """The nodes, in natural order."""
        return sorted(self.keys, key=natural_sort_key)


@dataclass(frozen=True)
class RolloutPlan(NoTruthValue):
    """What ``deploy`` would do.

    Attributes:
        batches: In order. A sync of its nodes precedes each.
        left_out: The selected nodes that need a deployment or a sync but cannot get all of it, each with the reason.
        postponed_ids: The nodes that need a deployment, but were not selected.
        pending_ids: The selected nodes that need a sync, even if there are no batches, except those that are left out.
        is_deployed_known: False without Nailgun. The plan may then list nodes that Fuel has deployed.
        members: The clustered roles of all nodes that have one, by node ID. See ``clusters``.
        together_reasons: By node ID, why a member of a cluster shares its batch with others.
        errors: Why the plan must not be carried out.
        task_reasons: By node ID, why a node on which an option is set runs Fuel's tasks.
        listed_options: The options that get several values, each with one of its nodes.
        failures: The failed values that the selected nodes lack (U39). They are deployed only if ``is_retry``.
        repair_ids: The planned nodes that have failed, and any that were selected together with one, as in a way back.
        restarts: The daemons that restart to read changed options, by ID of the nodes that could be asked (U40).
        interruptions: What the cloud's users may notice, even if all goes well. ``warnings`` has everything else.
        settled: The keys that need no batch, because the daemons already run with their options (U40).
        values: The old and new values, by ID of the nodes in the batches (U40).
        edits: The hand edits that its syncs will find, by ID of the nodes that have any (U42).
    """

    _truth_hint = "`batches` or `errors`"

    environment: int
    batches: tuple[Batch, ...] = ()
    left_out: Mapping[str, str] = field(default_factory=dict)
    postponed_ids: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    is_noop: bool = False
    pending_ids: frozenset[str] = frozenset()
    is_deployed_known: bool = True
    members: Mapping[str, frozenset[str]] = field(default_factory=dict)
    together_reasons: Mapping[str, str] = field(default_factory=dict)
    errors: tuple[str, ...] = ()
    task_reasons: Mapping[str, str] = field(default_factory=dict)
    listed_options: Mapping[ServiceOption, str] = field(default_factory=dict)
    failures: tuple[FailedValue, ...] = ()
    is_retry: bool = False
    repair_ids: frozenset[str] = frozenset()
    restarts: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    interruptions: tuple[str, ...] = ()
    settled: Batch = field(default_factory=lambda: Batch({}))
    values: Mapping[str, tuple[PlannedValue, ...]] = field(default_factory=dict)
    edits: Mapping[str, tuple[HandEdit, ...]] = field(default_factory=dict)

    @property
    def runs_tasks(self) -> bool:
        """Whether any batch is a transaction in Fuel."""
        return not all(batch.is_direct for batch in self.batches)

    @property
    def keys(self) -> dict[str, tuple[ChangedKey, ...]]:
        """The changed keys of the nodes in the batches, by node ID in natural order."""
        keys = {node_id: node_keys for batch in self.batches for node_id, node_keys in batch.keys.items()}
        return {node_id: keys[node_id] for node_id in sorted(keys, key=natural_sort_key)}

    @property
    def first_ids(self) -> set[str]:
        """The nodes that are synced first: those of the first batch, and those that need nothing but a sync."""
        return {*(self.batches[0].keys if self.batches else ()), *(self.pending_ids - self.keys.keys())}

    def exceeds(self, confirmed: RolloutPlan) -> bool:
        """Return whether this plan has a change, an edit, a kind of batch or a caveat that a confirmed one lacks."""
        new_caveats = {*self.interruptions, *self.warnings} - {*confirmed.interruptions, *confirmed.warnings}
        return bool(new_caveats or self._list_effects() - confirmed._list_effects())

    def _list_effects(self) -> set[tuple[str, object]]:
        kinds: set[tuple[str, object]] = {
            (node_id, batch.is_direct) for batch in self.batches for node_id in batch.keys
        }
        changes = {(node_id, key.effect) for node_id, keys in self.keys.items() for key in keys}
        edits = {(node_id, edit) for node_id, node_edits in self.edits.items() for edit in node_edits}
        return kinds.union(changes, edits)
