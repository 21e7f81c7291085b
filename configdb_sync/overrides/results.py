"""What listing and changing overrides return."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from configdb_sync.common.jsonvalues import ABSENT, Json, JsonOrAbsent
from configdb_sync.common.masking import Masker
from configdb_sync.common.names import format_level_path, format_names
from configdb_sync.configdb.model import DocumentVersion
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.hiera.keys import KeyPath
from configdb_sync.overrides.node_data import RawAddress, RawOverride
from configdb_sync.overrides.rules import Change, Rule
from configdb_sync.overrides.states import NodeState
from configdb_sync.overrides.warnings import OverrideWarning


@dataclass(frozen=True)
class OverrideStatus:
    """A rule or raw override with its state on each node.

    Attributes:
        value: The value with secrets masked, or ``ABSENT`` for a rule that removes its key.
        nodes: The state by node ID. Empty if the rule has expired, or if the override applies to no known node.
        last_write: For a raw override in ``Overrides.list``, the newest version of its document, if one is recorded.
    """

    override: Rule | RawOverride
    value: JsonOrAbsent
    nodes: Mapping[str, NodeState]
    is_expired: bool = False
    last_write: DocumentVersion | None = None

    @property
    def key(self) -> KeyPath:
        """The overridden key."""
        return self.override.key if isinstance(self.override, Rule) else (self.override.address.key,)

    @property
    def has_effect(self) -> bool:
        """Whether at least one node has the value, or gets it at the next sync."""
        return any(state.has_effect for state in self.nodes.values())

    @property
    def is_ineffective(self) -> bool:
        """Whether the override is in force but reaches no node, or has a problem on some node (U25)."""
        return not self.is_expired and (not self.has_effect or any(state.is_problem for state in self.nodes.values()))

    def group_nodes(self) -> dict[NodeState, list[str]]:
        """Return the node IDs for each state."""
        groups: dict[NodeState, list[str]] = {}
        for node_id, state in self.nodes.items():
            groups.setdefault(state, []).append(node_id)
        return groups

    def to_json(self) -> dict[str, Json]:
        """Return the masked JSON form, which ``cli/outputs.schema.json`` describes under ``override list``."""
        rule = self.override if isinstance(self.override, Rule) else None
        address = self.override.address if isinstance(self.override, RawOverride) else None
        level = format_level_path(address.levels) if address else None
        groups = self.group_nodes()
        summary = "; ".join(f"{state} ({format_names(node_ids)})" for state, node_ids in groups.items())
        return {
            "kind": "rule" if rule else "raw",
            "key": list(self.key),
            "value": None if self.value is ABSENT else self.value,
            "remove": self.value is ABSENT,
            "scope": rule and {"kind": rule.scope.kind, "name": rule.scope.name},
            "level": level,
            "applies_to": str(rule.scope) if rule else level,
            "data_source": address.data_source if address else rule and rule.data_source,
            "state": summary or ("expired" if self.is_expired else "no node"),
            "states": [
                {"state": state.state.value, "cause": state.cause, "nodes": node_ids}
                for state, node_ids in groups.items()
            ],
            "reason": rule and rule.reason,
            "author": rule and rule.author,
            "created_at": rule and rule.created_at.isoformat(timespec="seconds"),
            "expires_at": rule and rule.expires_at and rule.expires_at.isoformat(timespec="seconds"),
            "expired": self.is_expired,
            "ineffective": self.is_ineffective,
            "manager": rule and rule.manager,
        }


@dataclass(frozen=True)
class ValueChange:
    """A change of effective data that is the same on several nodes. Values are masked, and ``ABSENT`` if missing."""

    data_source: str
    key: KeyPath
    before: JsonOrAbsent
    after: JsonOrAbsent
    node_ids: list[str]


@dataclass(frozen=True)
class ChangeResult:
    """The outcome of changing rules, or of a dry run.

    Attributes:
        change: The history entry, or None if the rules already were as requested.
        statuses: The states of the requested and added rules.
        value_changes: How the nodes' effective data changes.
        warnings: The node IDs for each warning.
        masker: Masks the values of the rules in ``change``.
        errors: Failures to render after the rules were stored. The next sync repairs them.
        replaced_damaged: Whether the change replaces a rules document that was unreadable or missing.
        covered: The permanent rule that each temporary rule in ``statuses`` covers, if any.
    """

    change: Change | None
    statuses: tuple[OverrideStatus, ...]
    value_changes: tuple[ValueChange, ...]
    warnings: Mapping[OverrideWarning, list[str]]
    masker: Masker = field(repr=False)
    errors: tuple[ConfigDBSyncError, ...] = ()
    replaced_damaged: bool = False
    covered: Mapping[Rule, Rule] = field(default_factory=dict)


@dataclass(frozen=True, kw_only=True)
class ApplyResult(ChangeResult):
    """The outcome of applying an overrides file.

    Attributes:
        taken_over: The rules, as they were, that had been set by another file or on the command line.
        undeclared: The rules that the file manages but no longer declares, and that were not pruned.
        expired_keys: The keys of the entries that were skipped because they have expired.
    """

    taken_over: tuple[Rule, ...]
    undeclared: tuple[Rule, ...]
    expired_keys: tuple[KeyPath, ...]

    def to_json(self) -> dict[str, Json]:
        """Return the masked JSON form, which ``cli/outputs.schema.json`` describes under ``override apply``."""
        rule_lists = {
            "added": self.change.added if self.change else (),
            "removed": self.change.removed if self.change else (),
            "taken_over": self.taken_over,
            "undeclared": self.undeclared,
        }
        return {
            **{name: [self._describe(rule) for rule in rules] for name, rules in rule_lists.items()},
            "overrides": [status.to_json() for status in self.statuses],
            "expired_keys": [list(key) for key in self.expired_keys],
            "replaced_damaged": self.replaced_damaged,
            "warnings": [f"{warning.message} ({format_names(nodes)})" for warning, nodes in self.warnings.items()],
            "errors": [str(error) for error in self.errors],
        }

    def _describe(self, rule: Rule) -> dict[str, Json]:
        fields = OverrideStatus(rule, self.masker.mask(rule.key, rule.target), {}).to_json()
        names = ("key", "value", "remove", "scope", "data_source", "reason", "expires_at", "manager")
        return {name: fields[name] for name in names}


@dataclass(frozen=True)
class ExportResult:
    """An exported overrides file.

    Attributes:
        variables: The environment variables that applying the file needs, each with the rule whose value it must hold.
        omitted: The raw overrides, which a file cannot express.
    """

    text: str = field(repr=False)
    rules: tuple[Rule, ...]
    variables: Mapping[str, Rule]
    omitted: tuple[RawAddress, ...]


@dataclass(frozen=True)
class AdoptionResult:
    """The outcome of adopting raw overrides, or of a dry run.

    Attributes:
        rules: The new rules and their effect. If it has ``errors``, adopt again to finish.
        adopted: The raw overrides that the rules replace.
        kept: The reason for each raw override that stays raw.
        kept_standing: The same for the all-nodes overrides of an earlier version, by top-level key.
        notices: What else the user should know.
        legacy_count: How many notes and all-nodes overrides of an earlier version are deleted.
        digest: Identifies the adopted overrides, the rules and their effect.
    """

    rules: ChangeResult
    adopted: tuple[RawAddress, ...]
    kept: Mapping[RawAddress, str]
    kept_standing: Mapping[str, str]
    notices: tuple[str, ...]
    legacy_count: int
    digest: str = field(repr=False)

    @property
    def has_changes(self) -> bool:
        """Whether there is anything to adopt or delete."""
        return bool(self.rules.change or self.legacy_count)
