"""Turn raw overrides into rules (U32).

Adoption first stores the rules, then removes the raw overrides, and finally deletes the legacy notes. An interrupted
adoption therefore loses nothing and can be repeated.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

from configdb_sync.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, hash_value, is_json_equal
from configdb_sync.configdb import changes
from configdb_sync.configdb.model import OVERRIDES
from configdb_sync.errors import ConcurrentChangeError, ConfigDBSyncError, PlanChangedError
from configdb_sync.hiera.keys import KeyPath, format_key
from configdb_sync.inventory.keys import parse_key
from configdb_sync.inventory.nodes import Node
from configdb_sync.overrides import validation
from configdb_sync.overrides.adoption_plan import BlockPlan, BlockPlanner
from configdb_sync.overrides.ledger import compute_digest
from configdb_sync.overrides.legacy import LegacyEntry, LegacyStore, StandingOverride
from configdb_sync.overrides.manager import ChangeRequest, OverrideManager
from configdb_sync.overrides.node_data import RawAddress, RawOverride
from configdb_sync.overrides.results import AdoptionResult, ChangeResult
from configdb_sync.overrides.rules import Change, Rule, RuleSet, Scope

_ACTION = "adopt"
_RETRY_HINT = "run `configdb-sync override adopt` again"
_CHANGED_MESSAGE = "the overrides or values changed after the rules were computed; nothing was adopted"


@dataclass(frozen=True)
class Adoption:
    """Adopts the raw overrides of some top-level ``keys`` on some ``nodes``. None selects all keys or all nodes."""

    manager: OverrideManager
    legacy_store: LegacyStore
    keys: Collection[str] | None = None
    nodes: Sequence[Node] | None = None
    reason: str | None = None

    def run(self, *, dry_run: bool = False, digest: str | None = None) -> AdoptionResult:
        """Adopt all selected overrides that rules can express. See ``api.overrides.Overrides.adopt``."""
        rule_set = self.manager.read_rules()
        all_overrides = [status.override for status in self.manager.list_overrides(self.nodes)]
        raw_overrides = [
            raw for raw in all_overrides if isinstance(raw, RawOverride) and self._is_key_selected(raw.address.key)
        ]
        legacy_entries = [entry for entry in self.legacy_store.read() if self._is_key_selected(entry.key[0])]
        plans_by_key = self._plan_each_key(rule_set, raw_overrides, legacy_entries)
        skip_reasons = {address: reason for plan in plans_by_key.values() for address, reason in plan.skipped.items()}
        adopted_overrides = [raw for raw in raw_overrides if raw.address not in skip_reasons]
        obsolete_entries = [
            entry for entry in legacy_entries if self._is_obsolete(entry, plans_by_key[entry.key[0]], raw_overrides)
        ]
        request = self._build_change_request(rule_set, plans_by_key.values(), adopted_overrides)
        preview = self.manager.change(request, dry_run=True)
        result = AdoptionResult(
            rules=preview,
            adopted=tuple(raw.address for raw in adopted_overrides),
            skipped=skip_reasons,
            skipped_standing={
                key: plan.standing_obstacle for key, plan in plans_by_key.items() if plan.standing_obstacle
            },
            notices=tuple(notice for plan in plans_by_key.values() for notice in plan.notices),
            legacy_count=len(obsolete_entries),
            digest=_digest_adoption(preview, adopted_overrides),
        )
        if digest is not None and digest != result.digest:
            raise PlanChangedError(_CHANGED_MESSAGE, hint=_RETRY_HINT)
        if dry_run or not result.has_changes:
            return result
        return replace(result, rules=self._store_rules_and_clean_up(request, obsolete_entries))

    def _is_key_selected(self, key: str) -> bool:
        return self.keys is None or key in self.keys

    def _plan_each_key(
        self, rule_set: RuleSet, raw_overrides: Sequence[RawOverride], legacy_entries: Sequence[LegacyEntry]
    ) -> dict[str, BlockPlan]:
        manager = self.manager
        keys = {raw.address.key for raw in raw_overrides} | {entry.key[0] for entry in legacy_entries}
        nodes = manager.inventory.nodes if self.nodes is None else self.nodes
        node_data = list(manager.read_nodes(nodes, keys)) if keys else []
        plans_by_key = {}
        for key in sorted(keys):
            planner = BlockPlanner(
                key,
                [raw for raw in raw_overrides if raw.address.key == key],
                [rule for rule in rule_set.rules if rule.key[0] == key],
                [entry for entry in legacy_entries if entry.key[0] == key],
                node_data,
                self.nodes is None,
                self._create_rule,
                manager.now,
            )
            plans_by_key[key] = _find_undone_plan(planner, rule_set.history) or planner.plan()
        return plans_by_key

    def _create_rule(self, scope: Scope, source: str, key: KeyPath, value: JsonOrAbsent) -> Rule:
        """Return a validated rule that sets ``key``, or removes it for ``ABSENT``. Raises ``SettingsError``."""
        manager = self.manager
        rule = Rule(
            scope=scope,
            key=parse_key(key),
            value=None if value is ABSENT else value,
            remove=value is ABSENT,
            data_source=source,
            reason=self.reason,
            author=manager.author,
            created_at=manager.now,
        )
        validation.check_value(key, rule.value)
        proposal = validation.Proposal(rule, new_node=True)
        validation.check_proposal(proposal, manager.inventory, manager.storage.data_sources)
        return rule

    def _is_obsolete(self, entry: LegacyEntry, plan: BlockPlan, overrides: Iterable[RawOverride]) -> bool:
        """Return whether a legacy entry can be deleted, because no override that stays raw still needs it."""
        if isinstance(entry, StandingOverride):
            is_needed = any(raw.address in plan.skipped and entry.matches(raw) for raw in overrides)
            return not is_needed and plan.standing_obstacle is None
        is_examined = self.nodes is None or any(entry.refers_to_block(raw.address) for raw in overrides)
        return is_examined and not any(map(entry.refers_to_block, plan.skipped))

    def _build_change_request(
        self, rule_set: RuleSet, plans: Iterable[BlockPlan], adopted: Sequence[RawOverride]
    ) -> ChangeRequest:
        rules = [*rule_set.rules, *(rule for plan in plans for rule in plan.rules)]

        def check_change(change: Change) -> None:
            # Other tools and other masters do not take our lock.
            if change.revision != rule_set.revision + 1 or _get_adopted_digests(change) != _digest_overrides(adopted):
                raise PlanChangedError(_CHANGED_MESSAGE, hint=_RETRY_HINT)
            for source in {raw.address.data_source for raw in adopted}:
                self.manager.check_writable(source)

        addresses = frozenset(raw.address for raw in adopted)
        # Remove environment-level overrides before rendering, or they would block the nodes' new rules.
        remove_environment_overrides = partial(
            self._remove_raw_overrides, [raw for raw in adopted if not raw.address.levels]
        )
        return ChangeRequest(
            _ACTION, lambda _: rules, self.reason, check_change, addresses, before_render=remove_environment_overrides
        )

    def _remove_raw_overrides(self, overrides: Iterable[RawOverride]) -> None:
        storage = self.manager.storage
        for raw in overrides:
            address = changes.resolve_address(
                storage.client, storage.environment_id, raw.address.levels, raw.address.data_source
            )
            changes.update_document(
                storage.client, address, partial(_without_raw_override, raw), kind=OVERRIDES, reason=_ACTION
            )

    def _store_rules_and_clean_up(
        self, request: ChangeRequest, obsolete_entries: Sequence[LegacyEntry]
    ) -> ChangeResult:
        """Store the rules, check that the raw overrides are gone, and delete the obsolete legacy entries."""
        result = self.manager.change(request)
        if result.errors:
            return result
        try:
            self._check_raw_overrides_removed(request.adopted)
            if obsolete_entries:
                self.legacy_store.delete(lambda entry: entry in obsolete_entries)
        except ConfigDBSyncError as error:
            return replace(result, errors=(error,))
        return result

    def _check_raw_overrides_removed(self, addresses: Collection[RawAddress]) -> None:
        """Raise ``ConcurrentChangeError`` if a raw override still exists at one of ``addresses``."""
        for levels in {address.levels for address in addresses}:
            for raw in self.manager.storage.read_raw_overrides(levels):
                if raw.address in addresses:
                    subject = f"{format_key([raw.address.key])} {raw.address.location}"
                    raise ConcurrentChangeError(f"someone else changed {subject} at the same time", hint=_RETRY_HINT)


def _find_undone_plan(planner: BlockPlanner, history: Sequence[Change]) -> BlockPlan | None:
    """Return the rules of an undone adoption of exactly these raw overrides, if there was one.

    That adoption deleted the legacy notes, so only its rules still record the intended keys and expiry times.
    """
    if planner.rules or planner.legacy or not planner.is_whole_environment:
        return None
    undone_rules = {rule for change in history if change.action.startswith("undo") for rule in change.removed}
    for change in reversed(history):
        rules = [rule for rule in change.added if rule.key[0] == planner.key]
        if change.action == _ACTION and rules and undone_rules.issuperset(rules):
            adopted_digests = {
                address: digest
                for address, digest in _get_adopted_digests(change).items()
                if address.key == planner.key
            }
            return BlockPlan(rules) if adopted_digests == _digest_overrides(planner.overrides) else None
    return None


def _get_adopted_digests(change: Change) -> Mapping[RawAddress, str]:
    """Return the digests that the raw overrides had before a change adopted them."""
    return {RawAddress(block.data_source, block.levels, block.key): block.before for block in change.blocks}


def _digest_overrides(overrides: Iterable[RawOverride]) -> Mapping[RawAddress, str]:
    return {raw.address: compute_digest(raw.value) for raw in overrides}


def _digest_adoption(preview: ChangeResult, adopted: Iterable[RawOverride]) -> str:
    """Return a digest of everything that the user confirms: the new rules, their effect and the raw overrides."""
    rule_digests = [rule.digest for rule in preview.change.added] if preview.change else []
    value_change_summaries = [
        [change.data_source, change.key, compute_digest(change.before), compute_digest(change.after), change.node_ids]
        for change in preview.value_changes
    ]
    return hash_value(sorted(map(repr, [*rule_digests, *value_change_summaries, *_digest_overrides(adopted).items()])))


def _without_raw_override(raw: RawOverride, document: Document) -> dict[str, Json]:
    """Return a document without a raw override, unless someone has changed that override in the meantime."""
    return {
        key: block for key, block in document.items() if key != raw.address.key or not is_json_equal(block, raw.value)
    }
