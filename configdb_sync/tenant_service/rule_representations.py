"""The request and response bodies of the rules routes. Secrets in the responses are masked."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime

import msgspec
from msgspec import UNSET

from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.jsonvalues import ABSENT, Json
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.parse.export import build_entry
from configdb_sync.core.overrides.parse.file import Entry
from configdb_sync.core.overrides.report.managed_rules import ManagedRules, RuleState
from configdb_sync.core.overrides.report.results import ApplyResult, NodeStateOutput, OverrideStatus, ValueChange
from configdb_sync.core.overrides.validate.ownership import describe_origin
from configdb_sync.core.overrides.validate.rules import Proposal
from configdb_sync.operations.status.urls import build_environment_url
from configdb_sync.tenants.representations import Body, Count, SelfLink
from configdb_sync.tenants.urls import quote_path


class RuleStatus(Body, kw_only=True):
    """Who set a rule and when, and its state on all nodes and on each group of nodes."""

    state: RuleState
    deployed: bool
    states: list[NodeStateOutput]
    author: str
    created_at: datetime


class RuleItem(Entry, frozen=True, kw_only=True):
    """An entry of an overrides file. References to files and variables are rejected. A request's status is ignored."""

    status: RuleStatus | None = None


class RuleSetBody(Body, kw_only=True):
    """All rules that the set should have, and the reason to record in the history."""

    overrides: list[RuleItem]
    reason: str | None = None


class RuleSetView(Body, kw_only=True):
    """A rule set. ``state`` is "synced" when the files of all affected nodes have its values."""

    environment: Count
    name: str
    state: RuleState
    deployed: bool
    overrides: list[RuleItem]


class RuleSetItem(Body, kw_only=True):
    """The summary of a rule set."""

    name: str
    state: RuleState
    rule_count: Count
    links: SelfLink


class RuleSetList(Body, kw_only=True):
    """All rule sets of an environment, ordered by name."""

    environment: Count
    rule_sets: list[RuleSetItem]


class ValueChangeItem(Body, kw_only=True):
    """A change to the effective data of some nodes. ``before`` or ``after`` is omitted if the key does not exist."""

    key: str
    data_source: str
    nodes: list[str]
    before: Json = UNSET
    after: Json = UNSET


class RuleWarning(Body, kw_only=True):
    """A warning about a key. ``kind`` is a fixed word, such as "shadowed" or "option-unchecked"."""

    kind: str
    key: str
    message: str
    nodes: list[str]


class RuleSetChange(RuleSetView, kw_only=True):
    """A rule set after a change, and the effects of the change.

    ``change`` identifies the entry in the ``history`` command. It is null if nothing was stored. A modified rule is in
    both ``removed`` and ``added``. ``nodes`` lists the nodes whose effective data changes.
    """

    dry_run: bool
    changed: bool
    change: Count | None
    added: list[Entry]
    removed: list[Entry]
    changes: list[ValueChangeItem]
    nodes: list[str]
    warnings: list[RuleWarning]


def build_list(environment_id: int, rule_sets: Mapping[str, ManagedRules]) -> RuleSetList:
    """Return the summaries of an environment's rule sets. Sets without rules are omitted."""
    items = [
        RuleSetItem(
            name=name,
            state=managed.state,
            rule_count=len(managed.statuses),
            links=SelfLink(self=f"{build_environment_url(environment_id)}/rules/{quote_path(name)}"),
        )
        for name, managed in rule_sets.items()
        if managed.statuses
    ]
    return RuleSetList(environment=environment_id, rule_sets=items)


def build_view(environment_id: int, name: str, managed: ManagedRules) -> RuleSetView:
    """Return a rule set with the status of each rule."""
    return RuleSetView(
        environment=environment_id,
        name=name,
        state=managed.state,
        deployed=managed.is_deployed,
        overrides=list(map(_build_item, managed.statuses)),
    )


def _build_item(status: OverrideStatus) -> RuleItem:
    managed, output = ManagedRules([status]), status.to_output()
    (rule,) = managed.rules
    rule_status = RuleStatus(
        state=managed.state,
        deployed=managed.is_deployed,
        states=output.states,
        author=rule.author,
        created_at=rule.created_at,
    )
    entry = build_entry(Proposal(replace(rule, value=output.value)))
    return RuleItem(**msgspec.structs.asdict(entry), status=rule_status)


def build_change(view: RuleSetView, result: ApplyResult, *, dry_run: bool) -> RuleSetChange:
    """Return the response to a write, given the rule set after the change."""
    change = result.change

    def build_entries(rules: Sequence[Rule]) -> list[Entry]:
        return [build_entry(Proposal(rule.mask(result.masker))) for rule in rules]

    node_ids = {node_id for value_change in result.value_changes for node_id in value_change.node_ids}
    return RuleSetChange(
        **msgspec.structs.asdict(view),
        dry_run=dry_run,
        changed=change is not None,
        change=None if change is None or dry_run else change.revision,
        added=build_entries(change.added if change else ()),
        removed=build_entries(change.removed if change else ()),
        changes=list(map(_build_value_change, result.value_changes)),
        nodes=sorted(node_ids, key=natural_sort_key),
        warnings=_list_warnings(view.environment, result),
    )


def _build_value_change(change: ValueChange) -> ValueChangeItem:
    return ValueChangeItem(
        key=format_key(change.key),
        data_source=change.data_source,
        nodes=change.node_ids,
        before=UNSET if change.before is ABSENT else change.before,
        after=UNSET if change.after is ABSENT else change.after,
    )


def _list_warnings(environment_id: int, result: ApplyResult) -> list[RuleWarning]:
    warnings = [(str(item.kind), item.key, item.message, node_ids) for item, node_ids in result.warnings.items()]
    warnings += [
        ("expired", key, f"the entry for {format_key(key)} has expired, and sets nothing", [])
        for key in dict.fromkeys(result.expired_keys)
    ]
    warnings += [
        ("taken-over", rule.key, f"{rule} was taken over from {describe_origin(rule)}", [])
        for rule in result.taken_over
    ]
    return [
        RuleWarning(kind=kind, key=format_key(key), message=add_environment(message, environment_id), nodes=node_ids)
        for kind, key, message, node_ids in warnings
    ]
