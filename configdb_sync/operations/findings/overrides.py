"""Convert a plan's override warnings to findings, and decide when these findings can be resolved.

This module performs no I/O.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from configdb_sync.basics.common.names import format_level_path
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.holds import HoldSummary
from configdb_sync.core.overrides.model.rules import Rule, Scope, iter_rule_leaves
from configdb_sync.core.overrides.report.warnings import (
    WarningKind,
    describe_unfinished_change,
)
from configdb_sync.core.sync.plan import NodePlan, Plan
from configdb_sync.errors import DecisionRequiredError
from configdb_sync.operations.findings.model import Finding, FindingKind

_PER_OVERRIDE_KINDS = {
    WarningKind.BLOCKED: FindingKind.OVERRIDE_WITHOUT_EFFECT,
    WarningKind.SHADOWED: FindingKind.OVERRIDE_WITHOUT_EFFECT,
    WarningKind.EXPIRED: FindingKind.OVERRIDE_EXPIRED,
}
_PER_NODE_KINDS = {
    WarningKind.HELD_BACK: FindingKind.VALUE_HELD_BACK,
    WarningKind.GLOBALS_STALE: FindingKind.GLOBALS_STALE,
    WarningKind.ROLE_MISMATCH: FindingKind.ROLE_MISMATCH,
}


class _OverrideId(NamedTuple):
    """Identifies the override in a finding."""

    data_source: str | None
    scope: Scope
    key: KeyPath

    @property
    def finding_fields(self) -> tuple[str | None, ...]:
        """The finding's ``data_source``, ``level`` and ``key``. Only the innermost level of a level path is used."""
        level = format_level_path(self.scope.levels[-1:]) if self.scope.is_level else str(self.scope)
        return self.data_source, level or None, format_key(self.key) or None

    def may_reach(self, node: Node | None) -> bool:
        """Return whether the override may apply to the node. Always true for an unknown node (None)."""
        return node is None or self.scope.matches(node)


@dataclass(frozen=True)
class OverrideFindings:
    """Derives the findings about rules and raw overrides from a sync plan.

    Attributes:
        rules: The rules, as they are listed.
        nodes: The nodes in the environment's inventory.
        held: The changes that are held on at least one node.
    """

    plan: Plan
    rules: Sequence[Rule] = ()
    nodes: Sequence[Node] = ()
    held: HoldSummary = field(default_factory=HoldSummary)

    def collect(self) -> list[Finding]:
        """Return the findings for ineffective overrides, held changes, and outdated values on the nodes.

        For example, a value is outdated if a rule replaces a list that Fuel has since changed.
        """
        return [
            *self._find_ineffective_overrides(),
            *self._find_orphans(),
            *find_stale_values(self.plan.environment, self.plan.nodes),
            *collect_hold_findings(self.plan.environment, self.held),
        ]

    def must_stay_open(self, finding: Finding) -> bool:
        """Return whether a finding must stay open, because it concerns a node that the plan could not examine."""
        if finding.kind in _PER_NODE_KINDS.values():
            return finding.node in self._unexamined_nodes
        finding_fields = (finding.data_source, finding.level, finding.key)
        return finding.kind in _PER_OVERRIDE_KINDS.values() and finding_fields in self._unverified_overrides

    @cached_property
    def _unexamined_nodes(self) -> dict[str, Node | None]:
        """The skipped and failed nodes that have files, by ID. The value is None for a node outside the inventory."""
        nodes_by_id = {node.id: node for node in self.nodes}
        return {
            node.node: nodes_by_id.get(node.node)
            for node in self.plan.nodes
            if not node.is_undeployed
            if node.is_skipped or not all(isinstance(problem, DecisionRequiredError) for problem in node.problems)
        }

    @cached_property
    def _unverified_overrides(self) -> set[tuple[str | None, ...]]:
        """The data source, level and key of each override that may apply to an unexamined node."""
        overrides = [_OverrideId(rule.data_source, rule.scope, rule.key) for rule in iter_rule_leaves(self.rules)]
        return {
            override.finding_fields
            for override in overrides
            if any(map(override.may_reach, self._unexamined_nodes.values()))
        }

    def _find_ineffective_overrides(self) -> Iterator[Finding]:
        """Yield one finding for each override that is blocked, shadowed or expired, listing the affected nodes."""
        messages_by_override: dict[tuple[FindingKind, _OverrideId], dict[str, str]] = defaultdict(dict)
        for node in self.plan.nodes:
            for warning in node.warnings:
                if warning.kind in _PER_OVERRIDE_KINDS and warning.scope:
                    override = _OverrideId(warning.data_source, warning.scope, warning.key)
                    messages_by_override[_PER_OVERRIDE_KINDS[warning.kind], override][node.node] = warning.message
        for (kind, override), messages_by_node in messages_by_override.items():
            # A rule must work on every node in its scope. A raw override at an outer level is only a default, so it is
            # reported only if it works on no node.
            other_nodes = (node for node in self.plan.nodes if node.node not in messages_by_node)
            if override.scope.kind != "level" or not any(
                _was_examined_for_override(node, override) for node in other_nodes
            ):
                first_message = next(iter(messages_by_node.values()))
                text = f"{format_node_ids(messages_by_node)}: {first_message}"
                if kind is FindingKind.OVERRIDE_WITHOUT_EFFECT:
                    text += "; change or remove the override"
                yield self._build_finding(kind, text, override, count=len(messages_by_node))

    def _find_orphans(self) -> Iterator[Finding]:
        """Yield a finding for each override whose node is no longer in the environment."""
        for warning in self.plan.warnings:
            if warning.kind is WarningKind.ORPHANED and warning.scope:
                override = _OverrideId(warning.data_source, warning.scope, warning.key)
                yield self._build_finding(FindingKind.OVERRIDE_WITHOUT_EFFECT, warning.message, override, count=0)

    def _build_finding(self, kind: FindingKind, text: str, override: _OverrideId, count: int) -> Finding:
        data_source, level, key = override.finding_fields
        return Finding(self.plan.environment, kind, text, data_source=data_source, level=level, key=key, count=count)


def is_effective(finding: Finding, nodes: Iterable[NodePlan]) -> bool:
    """Return whether the override in an ``override-without-effect`` finding now works on all of ``nodes``."""
    # Only the watcher looks for overrides that reach no node, so a finding that counts no nodes must stay open.
    return finding.count > 0 and not any(
        _OverrideId(warning.data_source, warning.scope, warning.key).finding_fields
        == (finding.data_source, finding.level, finding.key)
        for node in nodes
        for warning in node.warnings
        if _PER_OVERRIDE_KINDS.get(warning.kind) is finding.kind and warning.scope
    )


def find_stale_values(environment_id: int, nodes: Iterable[NodePlan]) -> Iterator[Finding]:
    """Yield a finding for each outdated value on a node, such as an old value that an override preserves."""
    for node in nodes:
        for warning in node.warnings:
            if kind := _PER_NODE_KINDS.get(warning.kind):
                source, key = warning.data_source, format_key(warning.key) or None
                yield Finding(environment_id, kind, warning.message, node.node, source, key=key)


def collect_hold_findings(environment_id: int, held: HoldSummary) -> list[Finding]:
    """Return findings for the changes that are held after earlier rollouts.

    If a value failed in a rollout, a ``value-failed`` finding states where, when and why. If the rollout of a change
    did not finish, the finding is ``rollout-unfinished``.
    """
    findings = []
    for failure in held.failures:
        text = f"{failure.label} failed {failure.circumstances}"
        findings.append(Finding(environment_id, FindingKind.VALUE_FAILED, text, key=format_key(failure.key)))
    for key in held.unfinished_keys:
        text = describe_unfinished_change(key)
        findings.append(Finding(environment_id, FindingKind.ROLLOUT_UNFINISHED, text, key=format_key(key)))
    return findings


def _was_examined_for_override(plan: NodePlan, override: _OverrideId) -> bool:
    """Return whether the node is in a raw override's scope, and the plan examined the override's data source on it."""
    return override.data_source in plan.examined_sources and override.may_reach(plan.inventory_node)
