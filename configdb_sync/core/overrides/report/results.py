"""The results of listing and changing overrides."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields
from datetime import datetime
from functools import partial
from typing import Literal

import msgspec

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.truth import NoTruthValue
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.keys import KeyedOutput, KeyPath
from configdb_sync.basics.hiera.option_files import OptionOrigin
from configdb_sync.configdb.client.model import DocumentEdit
from configdb_sync.core.overrides.model.failures import FailedValue
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.holds import UNFINISHED_CAUSE
from configdb_sync.core.overrides.model.rules import Rule, Scope
from configdb_sync.core.overrides.report.warnings import OverrideWarning
from configdb_sync.core.overrides.tracking.progress import format_progress
from configdb_sync.core.overrides.tracking.states import HELD, DeploymentState, NodeState, State
from configdb_sync.errors import ConfigDBSyncError


class NodeStateOutput(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A group of nodes on which an override has the same state. NodeState describes the deployment field."""

    state: State
    cause: str | None
    nodes: list[str]
    deployment: DeploymentState | None = None
    may_be_shadowed: bool = False
    equals_fuel: bool = False
    hides_list_change: bool = False
    failed: bool = False

    @property
    def label(self) -> str:
        """The word for the state in text output. JSON reports a held override as "blocked"."""
        return HELD if self.failed or self.cause == UNFINISHED_CAUSE else self.state.value


class OverrideOutput(KeyedOutput, frozen=True, forbid_unknown_fields=True):
    """A rule or raw override with its masked value. Only a rule has a scope, and only a raw override has a level.

    The kind "removed" means that the override no longer exists, but some nodes still use its value.
    """

    kind: Literal["rule", "raw", "removed"]
    key: KeyPath
    value: Json
    remove: bool
    applies_to: str
    data_source: str | None
    state: str
    progress: str
    states: list[NodeStateOutput]
    expired: bool
    ineffective: bool
    scope: Scope | None = None
    level: str | None = None
    reason: str | None = None
    author: str | None = None
    created_at: datetime | None = None
    expires_at: datetime | None = None
    manager: str | None = None
    sensitive: bool = False
    replace: bool = False
    warnings: tuple[str, ...] = ()


@dataclass(frozen=True)
class RemovedOverride:
    """A key whose override was removed or has expired. Its node states show the progress of the removal."""

    key: KeyPath


@dataclass(frozen=True)
class OverrideStatus:
    """A rule, or one leaf of a raw override, with its state on each node.

    Attributes:
        value: The value with secrets masked, or ``ABSENT`` for a rule that removes its key.
        nodes: The state by node ID. Empty if the rule has expired, or if the override applies to no known node.
        warnings: The last check's warnings that a service may ignore the option. Only ``Overrides.list`` sets them.
    """

    override: Rule | RemovedOverride
    value: JsonOrAbsent
    nodes: Mapping[str, NodeState]
    is_expired: bool = False
    warnings: tuple[str, ...] = ()

    @property
    def key(self) -> KeyPath:
        """The overridden key."""
        return self.override.key

    @property
    def progress(self) -> str:
        """A summary of the override's progress, such as ``deployed on 12 of 14, pending on 2``."""
        return "expired" if self.is_expired and not self.nodes else format_progress(self.nodes.values())

    @property
    def has_effect(self) -> bool:
        """Whether at least one node has the value, or gets it at the next sync."""
        return any(state.has_effect for state in self.nodes.values())

    @property
    def is_ineffective(self) -> bool:
        """Whether the override affects no node, or is blocked or shadowed on at least one node.

        See ``NodeState.is_problem`` for the kinds of shadowing that matter. The result is false for an expired rule.
        """
        return not self.is_expired and (not self.has_effect or any(state.is_problem for state in self.nodes.values()))

    def group_nodes(self) -> dict[NodeState, list[str]]:
        """Return the node IDs for each state."""
        return dict(group_pairs((state, node_id) for node_id, state in self.nodes.items()))

    def to_output(self) -> OverrideOutput:
        """Return the status as it appears in JSON output."""
        groups = self.group_nodes()
        summary = "; ".join(f"{state} ({format_names(node_ids)})" for state, node_ids in groups.items())
        build_output = partial(
            OverrideOutput,
            key=self.key,
            value=None if self.value is ABSENT else self.value,
            remove=self.value is ABSENT,
            state=summary or ("expired" if self.is_expired else "no node"),
            progress=self.progress,
            states=[
                NodeStateOutput(
                    state.state,
                    state.cause,
                    node_ids,
                    state.deployment,
                    state.may_be_shadowed,
                    state.equals_fuel,
                    state.hides_list_change,
                    state.has_failed,
                )
                for state, node_ids in groups.items()
            ],
            expired=self.is_expired,
            ineffective=self.is_ineffective,
            warnings=self.warnings,
        )
        if isinstance(self.override, RemovedOverride):
            applies_to = f"{'node' if len(self.nodes) == 1 else 'nodes'} {format_names(self.nodes)}"
            return build_output(kind="removed", remove=False, applies_to=applies_to, data_source=None)
        rule = self.override
        # Do not copy `rule.value`, because it is not masked.
        names = {member.name for member in fields(rule)}.intersection(OverrideOutput.__struct_fields__) - {"value"}
        copied = {name: getattr(rule, name) for name in names}
        if rule.scope.is_level:
            del copied["scope"]
            return build_output(kind="raw", applies_to=rule.scope.name, level=rule.scope.name, **copied)
        return build_output(kind="rule", applies_to=str(rule.scope), **copied)


@dataclass(frozen=True)
class ValueChange:
    """A change to the effective data that is identical on a group of nodes.

    Attributes:
        before, after: The masked old and new values, or ``ABSENT`` if the key does not exist. For a service option that
            was not overridden before, ``before`` is the current value on the nodes.
        before_origin: Where ``before`` comes from, if it is a service option's current value on the nodes.
        hidden_by: A higher-priority data source whose unchanged value hides this change from lookups.
    """

    data_source: str
    key: KeyPath
    before: JsonOrAbsent
    after: JsonOrAbsent
    node_ids: list[str]
    before_origin: OptionOrigin | None = None
    hidden_by: str | None = None


@dataclass(frozen=True)
class ChangeResult(NoTruthValue):
    """The outcome of changing rules, or of a dry run.

    Attributes:
        change: The history entry, or None if the rules already matched the request.
        statuses: The states of the requested and added rules.
        value_changes: The changes to the nodes' effective data.
        warnings: The warnings, each mapped to the IDs of the affected nodes.
        masker: Masks the values of the rules in ``change``.
        errors: Rendering errors that occurred after the rules were stored. The next sync renders the nodes again.
        replaced_damaged: Whether the change replaces a rules document that was unreadable or missing.
        covered: Maps each temporary rule in ``statuses`` to the permanent rule that it hides, if any.
        readers: The Fuel tasks that may read each added or removed rule's key, by rule and node ID. Empty if the
            Puppet manifests are not available.
        can_deploy: Whether the change affects any node, and Nailgun is configured to deploy it.
        node_ids: The known nodes that the change applies to.
        failures: The failed values that are still held after the change. Only set if the change affects a
            held key.
    """

    _truth_hint = "`change` or `errors`"

    change: Change | None
    statuses: tuple[OverrideStatus, ...]
    value_changes: tuple[ValueChange, ...]
    warnings: Mapping[OverrideWarning, list[str]]
    masker: Masker = field(repr=False)
    errors: tuple[ConfigDBSyncError, ...] = ()
    replaced_damaged: bool = False
    covered: Mapping[Rule, Rule] = field(default_factory=dict)
    readers: Mapping[Rule, Mapping[str, tuple[str, ...]]] = field(default_factory=dict)
    can_deploy: bool = False
    node_ids: frozenset[str] = frozenset()
    failures: tuple[FailedValue, ...] = ()

    @property
    def concerned_ids(self) -> frozenset[str] | None:
        """The IDs of the nodes to sync for this change, or None for all nodes.

        If a rule specifies a node that has never been synced, that node is included too.
        """
        rules = [status.override for status in self.statuses if isinstance(status.override, Rule)]
        rules += self.change.removed if self.change else ()
        if any(rule.scope.kind == "all" or rule.scope.name == "/" for rule in rules):
            return None
        return self.node_ids.union(rule.scope.name for rule in rules if rule.scope.kind == "node")

    @property
    def added_rules(self) -> Sequence[Rule]:
        """The rules that the change adds, including the new versions of modified rules.

        A rule is excluded if only its owner changes (see ``takeovers``).
        """
        return self.change.shown.added if self.change else ()

    @property
    def removed_rules(self) -> Sequence[Rule]:
        """The rules that the change removes, including the old versions of changed rules."""
        return self.change.shown.removed if self.change else ()

    @property
    def takeovers(self) -> Mapping[Rule, Rule]:
        """The rules that change only their owner (an overrides file), as a mapping from old rule to new rule."""
        return self.change.takeovers if self.change else {}


@dataclass(frozen=True)
class RawResult(ChangeResult):
    """The outcome of changing values or raw overrides.

    ``change`` is None if nothing changed, or if the environment has never been synced and therefore has no history.

    Attributes:
        documents: Each document before and after the change. The values are not masked.
        notes: Messages for the user about the change.
    """

    documents: tuple[DocumentEdit, ...] = field(default=(), repr=False)
    notes: tuple[str, ...] = ()


@dataclass(frozen=True, kw_only=True)
class ApplyResult(ChangeResult):
    """The outcome of applying an overrides file.

    Attributes:
        taken_over: The previous versions of the rules that this file took over from another file or from the command
            line.
        undeclared: The rules whose entries were removed from the file, but that still exist because they were not
            pruned.
        expired_keys: The keys of the entries that were skipped because they have expired.
        unmanaged: The active rules that do not belong to the file and have no entry in it. They are never removed.
        raw: The environment's raw overrides, which a file cannot express. Only set if the file has ``complete: true``.
        left_out: The entries of an openstack-config file that were skipped because they are not service options.
        has_differences: Whether the stored rules differed from the file. With ``complete: true``, any active rule that
            is not in the file is also a difference.
    """

    taken_over: tuple[Rule, ...]
    undeclared: tuple[Rule, ...]
    expired_keys: tuple[KeyPath, ...]
    unmanaged: tuple[Rule, ...]
    raw: tuple[Rule, ...]
    left_out: tuple[KeyPath, ...]
    has_differences: bool


@dataclass(frozen=True)
class ExportResult(NoTruthValue):
    """An exported overrides file.

    Attributes:
        variables: The environment variables that must be set to apply the file. Each name maps to the rule whose value
            the variable must contain.
        omitted: The raw overrides, which a file cannot express.
    """

    _truth_hint = "`rules`"

    text: str = field(repr=False)
    rules: tuple[Rule, ...]
    variables: Mapping[str, Rule]
    omitted: tuple[Rule, ...]
