"""Data classes for a rollout plan and its inputs. The ``prepare`` package builds the plan."""

import math
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Literal, NamedTuple

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.truth import NoTruthValue
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.option_consumers import list_affected_programs
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.failures import FailedValue
from configdb_sync.core.overrides.options.service_options import (
    OptionTexts,
    ServiceOption,
    is_file_option,
    is_known_option,
)
from configdb_sync.core.overrides.render.desired_options import DesiredOption
from configdb_sync.core.sync.diff import LeafChange
from configdb_sync.errors import SettingsError

if TYPE_CHECKING:
    from configdb_sync.core.deploy.clusters import ClusterKind


class BatchSize(NamedTuple):
    """The size of the batches after the canary nodes, as a node count or a percentage."""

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


@dataclass(frozen=True)
class PlanOptions:
    """The options that control rollout planning. See ``Environment.plan_rollout``."""

    batch_size: BatchSize
    is_noop: bool = False
    together: frozenset[ClusterKind] = frozenset()
    is_redeployment: bool = False
    is_retry: bool = False

    @property
    def allows_direct(self) -> bool:
        """Whether options may be written without running Fuel tasks. False with ``--redeploy`` or ``--noop``."""
        return not (self.is_redeployment or self.is_noop)


@dataclass(frozen=True)
class ChangedKey:
    """A key whose override was set, changed or removed on a node since its last deployment.

    Attributes:
        key: The key for display, with secrets masked.
        path, digest: The unmasked key and the digest of its override, as in ``KeyDeployment``.
        readers: The Fuel tasks that may read the key, for information only. None if the manifests are not available.
        is_removed: Whether the override was removed or has expired.
        is_pending: Whether the change still needs to be synced.
        was_read: Whether Fuel tasks may have run with this override, although no rollout has verified it.
        was_deployed: Whether the key is back at its last deployed value, because a later change was reverted.
        is_in_use: Whether the node is healthy and its daemons already run with the key's options.
        options: The service options that the key sets.
        dropped_options: The service options to remove from the configuration files.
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
        """A tuple that identifies the change, for comparing plans.

        The tuple omits the sync status, so that merely syncing a key does not make the plan look different.
        """
        return self.path, self.digest, self.dropped_options

    @property
    def released_options(self) -> frozenset[ServiceOption]:
        """The service options that this key no longer overrides."""
        return self.dropped_options | self.options if self.is_removed else self.dropped_options

    @property
    def known_options(self) -> frozenset[ServiceOption]:
        """The changed options that belong to a known configuration file (see ``OPTION_FILES``)."""
        return frozenset(filter(is_known_option, self.options | self.dropped_options))

    @property
    def option_types(self) -> frozenset[str]:
        """The Puppet resource types of the changed options, such as ``nova_config``."""
        return frozenset(
            option.resource_type for option in self.options | self.dropped_options if is_file_option(option)
        )


type ValueKind = Literal["value", "default", "absent", "unknown", "fuel"]
"""The kind of value that a plan shows.

``default`` is the service's default for an option that is not set in its file. ``fuel`` means that Fuel tasks will
determine the value.
"""


@dataclass(frozen=True)
class ShownValue:
    """The old or new value of a planned change.

    If ``kind`` is "value" or "default", the ``value`` attribute holds the value to display, with secrets masked. The
    other kinds, such as "unknown", have nothing to display, so the attribute is ``ABSENT``.
    """

    kind: ValueKind
    value: JsonOrAbsent = field(default=ABSENT, repr=False)

    @classmethod
    def build(cls, value: JsonOrAbsent) -> ShownValue:
        """Wrap a known value. ``ABSENT`` produces the kind "absent"."""
        return cls("absent" if value is ABSENT else "value", value)


@dataclass(frozen=True)
class PlannedValue:
    """The current and the planned value of a single key or service option on a node. It is never stored.

    ``cause`` is the overridden key that contains ``key``. For example, an override of ``rabbit`` can cause a change of
    ``rabbit.user``. Secrets are masked in both keys.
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


class ManualEdit(NamedTuple):
    """A manual edit of a Hiera file, made since the node's last sync.

    Attributes:
        file: The path relative to ``/etc/hiera``.
        change: The key with its old and new values. Secrets are masked.
        is_discarded: Whether a sync will undo the edit because the key is overridden.
    """

    file: str
    change: LeafChange
    is_discarded: bool = False


class SecretDigests(NamedTuple):
    """The digests of a secret on one node, without overrides (``own``) and with overrides (``effective``)."""

    own: frozenset[str]
    effective: frozenset[str]


class NodeCondition(NamedTuple):
    """A node's status according to Fuel and the rollout journal.

    Attributes:
        obstacle: The reason why the node cannot be deployed, or None.
        has_failed: Whether the node's last deployment failed or left a service down.
        down: The health items that an earlier rollout left down.
        has_unchecked_lines: Whether the files may contain options from an unfinished batch or a failed rollback.
    """

    obstacle: str | None = None
    has_failed: bool = False
    is_online: bool = True
    down: frozenset[str] = frozenset()
    has_unchecked_lines: bool = False


@dataclass(frozen=True)
class NodeChanges:
    """All information about one node that is needed to plan a rollout.

    Attributes:
        secrets: The secrets that this node's tasks may read. A secret is omitted if it is unchanged on all nodes.
        is_pending: Whether a sync may change an overridden key. This can be true even if ``keys`` is empty.
        warnings: Messages about overrides that have no effect on the node.
        changed_names: The names of the individual keys and options that change, with secrets masked. A rule on a
            mapping can contribute several names.
        desired_options: The desired values of the service options under ``keys``.
        reverted_options: The values from Fuel's ``configuration`` key for options that are no longer overridden.
        kept_options: Formerly overridden options that can be restored from a backup without Fuel tasks.
        untouched_options: Formerly overridden options whose original values are still in the file.
        restarts: The daemons that will restart to read the options, or None if unknown.
        data_obstacle: The reason why no option on this node can be written without Fuel tasks, or None. The cause is
            the Fuel release or the node's data, rather than a particular change.
        unused_options: The changed options that no running daemon uses, although their configuration file exists on the
            node.
        idle_agents: The Neutron agents in ``restarts`` that cannot be checked because they host no router or network.
        failures: The values that are held on the node because they failed in an earlier rollout. Only a retry
            deploys them.
        has_failed_value_in_files: Whether a sync is needed to remove a failed value from the Hiera files.
        values: The old and new values of ``keys``, if requested.
        missing_types: The resource types of the services that are not installed on the node.
        awaits_agent_tasks: Whether a rollout has changed ``neutron.conf`` since Fuel's Neutron agent tasks last ran. If
            so, their next run restarts the L3 and DHCP agents.
        edits: The manual edits that the rollout has found on the node so far.
    """

    node: Node
    keys: tuple[ChangedKey, ...]
    secrets: Mapping[KeyPath, SecretDigests] = field(default_factory=dict, repr=False)
    condition: NodeCondition = field(default_factory=NodeCondition)
    is_pending: bool = False
    warnings: tuple[str, ...] = ()
    changed_names: tuple[str, ...] = ()
    desired_options: Mapping[ServiceOption, DesiredOption] = field(default_factory=dict, repr=False)
    reverted_options: Mapping[ServiceOption, OptionTexts] = field(default_factory=dict, repr=False)
    kept_options: frozenset[ServiceOption] = frozenset()
    untouched_options: frozenset[ServiceOption] = frozenset()
    restarts: tuple[str, ...] | None = None
    data_obstacle: str | None = None
    unused_options: frozenset[ServiceOption] = frozenset()
    idle_agents: frozenset[str] = frozenset()
    failures: tuple[FailedValue, ...] = ()
    has_failed_value_in_files: bool = False
    values: tuple[PlannedValue, ...] = ()
    missing_types: frozenset[str] = frozenset()
    awaits_agent_tasks: bool = False
    edits: tuple[ManualEdit, ...] = ()

    @property
    def is_started(self) -> bool:
        """Whether the node may already run with a change that has not passed its checks there."""
        return self.condition.has_unchecked_lines or any(key.was_read and not key.was_deployed for key in self.keys)

    @property
    def file_options(self) -> dict[ServiceOption, OptionTexts]:
        """The option values that the configuration files must contain after the node is deployed."""
        return {**self.reverted_options, **{option: desired.texts for option, desired in self.desired_options.items()}}


@dataclass(frozen=True)
class Batch:
    """A group of nodes that are deployed together.

    Attributes:
        keys: The changed keys by node ID.
        is_control_plane: Whether the nodes are controllers or have a controller tag, such as ``database``.
        is_direct: Whether the batch writes options directly to the configuration files, without Fuel tasks.
    """

    keys: Mapping[str, tuple[ChangedKey, ...]]
    is_control_plane: bool = False
    is_direct: bool = False

    def select(self, node_ids: Collection[str]) -> Batch:
        """Return a copy of the batch that is limited to the nodes in ``node_ids``."""
        return replace(self, keys={node_id: self.keys[node_id] for node_id in self.node_ids if node_id in node_ids})

    @property
    def options(self) -> dict[str, set[ServiceOption]]:
        """The service options that the changed keys set, by node ID."""
        return {node_id: {option for key in keys for option in key.options} for node_id, keys in self.keys.items()}

    @property
    def known_options(self) -> dict[str, set[ServiceOption]]:
        """The changed options that belong to a known configuration file, by node ID."""
        return {node_id: {name for key in keys for name in key.known_options} for node_id, keys in self.keys.items()}

    def list_programs(self, node_id: str) -> set[str]:
        """Return the programs that may use the service options that change on a node."""
        options = (option for key in self.keys[node_id] for option in key.known_options)
        return {program for option in options for program in list_affected_programs(*option)}

    @property
    def projects(self) -> list[str]:
        """The services whose options change, such as ``nova``."""
        options = (option for node_options in self.known_options.values() for option in node_options)
        return sorted({OPTION_FILES[option.resource_type].project for option in options})

    @property
    def node_ids(self) -> list[str]:
        """The nodes, in natural order."""
        return sorted(self.keys, key=natural_sort_key)


@dataclass(frozen=True)
class RolloutPlan(NoTruthValue):
    """The actions that ``deploy`` would take.

    Attributes:
        batches: The batches in execution order. The nodes of each batch are synced before it runs.
        left_out: The reason why a selected node cannot be fully deployed or synced, by node ID.
        postponed_ids: The nodes that need a deployment but were not selected.
        pending_ids: The selected nodes that need a sync, whether or not they are in a batch. Excludes ``left_out``.
        is_deployed_known: Whether Fuel's deployments could be taken into account. False if Nailgun is not configured.
            The plan may then list nodes that Fuel has already deployed.
        members: The clustered roles of every cluster member, by node ID. See ``clusters``.
        together_reasons: The reason why a cluster member shares its batch with other members, by node ID.
        errors: The reasons why the plan must not be executed.
        task_reasons: The reason why a node with changed service options must run Fuel tasks, by node ID.
        listed_options: Maps each multi-valued option to the ID of one node on which it is set.
        failures: The failed values that are held on the selected nodes. Only a retry deploys them.
        repair_ids: The nodes whose deployment counts as a repair (see ``SavedChanges.check``). Normally, these are the
            planned nodes whose last deployment failed. If the operator selected specific nodes and one of them has
            failed, all planned nodes count.
        restarts: The daemons that will restart to read changed options, by node ID. Nodes that could not be
            queried are omitted.
        starts: The daemons that Fuel's tasks will start if they are stopped, by node ID.
        interruptions: Warnings about effects that cloud users may notice even if the rollout succeeds.
        warnings: All other warnings.
        settled: The keys that do not need a batch, because the daemons already run with their values.
        values: The old and new values for the nodes in the batches, by node ID.
        edits: The manual edits that the rollout's syncs will find, by node ID.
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
    starts: Mapping[str, frozenset[str]] = field(default_factory=dict)
    interruptions: tuple[str, ...] = ()
    settled: Batch = field(default_factory=lambda: Batch({}))
    values: Mapping[str, tuple[PlannedValue, ...]] = field(default_factory=dict)
    edits: Mapping[str, tuple[ManualEdit, ...]] = field(default_factory=dict)

    @property
    def runs_tasks(self) -> bool:
        """Whether any batch runs Fuel tasks."""
        return not all(batch.is_direct for batch in self.batches)

    @property
    def keys(self) -> dict[str, tuple[ChangedKey, ...]]:
        """The changed keys of the nodes in the batches, by node ID in natural order."""
        keys = {node_id: node_keys for batch in self.batches for node_id, node_keys in batch.keys.items()}
        return {node_id: keys[node_id] for node_id in sorted(keys, key=natural_sort_key)}

    @property
    def first_ids(self) -> set[str]:
        """The nodes to sync first: the nodes in the first batch, and the nodes that only need a sync."""
        return {*(self.batches[0].keys if self.batches else ()), *(self.pending_ids - self.keys.keys())}

    def exceeds(self, confirmed: RolloutPlan) -> bool:
        """Return whether this plan contains anything that the operator did not approve in ``confirmed``.

        This can be another change, manual edit or warning. It can also be a node that now runs Fuel tasks instead of
        having its options written directly, or the reverse.
        """
        new_caveats = {*self.interruptions, *self.warnings} - {*confirmed.interruptions, *confirmed.warnings}
        return bool(new_caveats or self._list_effects() - confirmed._list_effects())

    def _list_effects(self) -> set[tuple[str, object]]:
        kinds: set[tuple[str, object]] = {
            (node_id, batch.is_direct) for batch in self.batches for node_id in batch.keys
        }
        changes = {(node_id, key.effect) for node_id, keys in self.keys.items() for key in keys}
        edits = {(node_id, edit) for node_id, node_edits in self.edits.items() for edit in node_edits}
        return kinds.union(changes, edits)
