"""Render rules into a node's override documents.

ConfigDB can only replace entire top-level keys, which are called *blocks*. A rendered block is a copy of the node's
current block with the rules applied, so keys without a rule keep their current values from Fuel.

This module performs no I/O.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cache, cached_property

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.basics.hiera.layers import BASE_SOURCES
from configdb_sync.core.inventory.keys import (
    KeyIndex,
    NotAMappingError,
    get_value,
    is_overlapping,
    is_prefix,
    overlaps_any,
    replace_value,
)
from configdb_sync.core.overrides.model.failures import ChangedLeaf, ChangedValue
from configdb_sync.core.overrides.model.holds import HeldChanges, apply_holds, select_overlapping
from configdb_sync.core.overrides.model.ledger import Dispute, KeyDigest, Ledger, compute_digest
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.options.node_services import is_service_missing
from configdb_sync.core.overrides.options.service_options import PRESENT, strip_ensure_present
from configdb_sync.core.overrides.render.derived_values import DERIVED_KEYS, INPUTS_WITH_DEFAULTS, OPTIONAL_INPUTS
from configdb_sync.core.overrides.render.disputes import DISPUTE_CAUSE, find_open_disputes, iter_keeping_rules
from configdb_sync.core.overrides.render.node_data import Documents, NodeData
from configdb_sync.errors import ConcurrentChangeError

NEW_KEY_SOURCE = "override/node"
"""The data source that receives service options and new top-level keys."""

_INDEPENDENT_OF_STORAGE = {"effective", "applied", "applied_index", "digests", "targets", "_parts"}
"""The cached properties of a ``Rendering`` that depend neither on the stored blocks nor on the ledger."""

type Blocks = dict[str, Json]
"""The values of one top-level key, by data source."""


@dataclass(frozen=True)
class Rendering:
    """The result of rendering one node.

    Attributes:
        rules: The leaves of the rules in the order in which they are applied, including the copies in holds, followed
            by those in ``ignored``.
        overrides: The blocks to store at the node's level. A block that would change nothing is omitted, unless a raw
            document has it.
        blocked: The rules that could not be applied, each with the reason.
        implied: The ``ensure: present`` parameters that were added to service options automatically. Each
            ``(data source, key)`` pair maps to the rule that caused the addition.
        held: The changes that holds keep from the node.
        ignored: The current overrides that are not applied because of a hold.
        disputes: The entries of the node's ledger that still suspend rules, with the data sources that they affect.
        expired: The leaves of the node's rules that have expired.
    """

    data: NodeData
    rules: tuple[Rule, ...]
    overrides: Documents = field(repr=False)
    blocked: Mapping[Rule, str]
    implied: Mapping[tuple[str, KeyPath], Rule] = field(default_factory=dict)
    held: HeldChanges = field(default_factory=HeldChanges)
    ignored: frozenset[Rule] = frozenset()
    disputes: Mapping[Dispute, Sequence[str]] = field(default_factory=dict)
    expired: Sequence[Rule] = ()

    @property
    def used_rules(self) -> list[Rule]:
        """The rules that the rendering is based on, including blocked rules and copies."""
        return [rule for rule in self.rules if rule not in self.ignored]

    @cached_property
    def effective(self) -> Documents:
        """The data that the node's files should contain."""
        return self.data.compute_effective(self.overrides)

    @cached_property
    def stored(self) -> Documents:
        """The effective data that is currently in ConfigDB, before this rendering is stored."""
        return self.data.compute_effective(self.data.rendered)

    @cached_property
    def applied(self) -> Mapping[str, Sequence[Rule]]:
        """The rules that are neither blocked nor ignored, by top-level key."""
        rules = (rule for rule in self.rules if rule not in self.blocked and rule not in self.ignored)
        return dict(group_pairs((rule.key[0], rule) for rule in rules))

    @cached_property
    def applied_index(self) -> KeyIndex[Rule]:
        """The ``applied`` rules."""
        return KeyIndex(rule for rules in self.applied.values() for rule in rules)

    @cached_property
    def synced_index(self) -> KeyIndex[KeyDigest]:
        """The digests of the overridden keys in the node's files."""
        return KeyIndex(self.data.ledger.synced)

    @cached_property
    def digests(self) -> Mapping[KeyPath, str]:
        """A digest of the overrides for each key.

        The digest does not depend on Fuel's values or on which files exist. It therefore remains the same while Fuel
        adds and rewrites files during a deployment.
        """
        return {key: compute_digest(sorted({part for _, part in parts})) for key, parts in self._parts.items()}

    @cached_property
    def targets(self) -> Mapping[KeyPath, Sequence[str]]:
        """The data sources in which each key is overridden, including those where the override is shadowed."""
        return {key: sorted({source for source, _ in parts}) for key, parts in self._parts.items()}

    @cached_property
    def _parts(self) -> Mapping[KeyPath, set[tuple[str, str]]]:
        """For each overridden key, the pairs of a data source and a string that identifies the override there."""
        parts: dict[KeyPath, set[tuple[str, str]]] = defaultdict(set)
        data = self.data
        for rule in self.rules:
            for source in () if rule in self.ignored else find_target_sources(data, rule):
                value = self.get_declared_value(source, rule.key)
                # A blocked rule is normally not in the files. The exception is a rule that was already applied when a
                # conflict arose.
                is_rendered = rule.key[0] in self.overrides.get(source, {})
                if rule not in self.blocked or (
                    is_rendered and not is_json_equal(value, get_value(data.values, (source, *rule.key)))
                ):
                    parts[rule.key].add((source, f"{rule.data_source or ''}:{compute_digest(value)}"))
        return parts

    @cached_property
    def expired_targets(self) -> Mapping[KeyPath, Collection[str]]:
        """The data sources in which ConfigDB serves an expired rule's value until the next sync, by key."""
        targets: dict[KeyPath, set[str]] = defaultdict(set)
        for rule in self.expired:
            targets[rule.key].update(self.find_leftovers(rule, self.stored))
        return {key: sources for key, sources in targets.items() if sources}

    def find_leftovers(self, rule: Rule, documents: Documents) -> list[str]:
        """Return the data sources of ``documents`` that have an expired rule's value instead of the effective one."""
        values = {source: get_value(document, rule.key) for source, document in documents.items()}
        return [
            source
            for source, value in values.items()
            # Deeper rules may have changed parts of a mapping.
            if isinstance(rule.value, dict) or is_json_equal(value, rule.target)
            if not is_json_equal(value, get_value(self.effective, (source, *rule.key)))
        ]

    def has(self, value: ChangedValue) -> bool:
        """Return whether the overrides give the node a value, in whatever form. See ``ChangedValue``."""
        return bool(self._find_sources(value))

    def introduces(self, value: ChangedValue, previous: Rendering) -> bool:
        """Return whether the overrides set a value in a data source in which the ``previous`` overrides do not."""
        return not self._find_sources(value) <= previous._find_sources(value)

    def _find_sources(self, value: ChangedValue) -> set[str]:
        if value.removed_scope is not None:
            is_removed = value.removed_scope.matches(self.data.node) and value.key not in self.targets
            return set(self.data.values) if is_removed else set()
        sources = {name for key, names in self.targets.items() if is_overlapping(key, value.key) for name in names}
        return {name for name in sources if all(leaf == self._read_leaf(name, leaf.key) for leaf in value.leaves)}

    @cached_property
    def _read_leaf(self) -> Callable[[str, KeyPath], ChangedLeaf]:
        """A cached function, because a change that gives each node its own value requires a thousand lookups."""
        effective = self.effective
        return cache(lambda source, key: ChangedLeaf.build(key, get_value(effective, (source, *key))))

    def find_first_source(self, key: KeyPath) -> str | None:
        """Return the highest-priority data source whose effective data contains ``key``, or None."""
        sources = (source for source in self.data.hierarchy if source in self.effective)
        return next((source for source in sources if get_value(self.effective[source], key) is not ABSENT), None)

    def get_declared_value(self, source: str, key: KeyPath) -> JsonOrAbsent:
        """Return a key's effective value without the ``ensure: present`` parameters that were added automatically.

        Those parameters depend on which files exist, so they must not affect the digest.
        """
        value = get_value(self.effective, (source, *key))
        for implied_source, path in self.implied if isinstance(value, dict) else ():
            if implied_source == source and is_prefix(key, path):
                value = replace_value(value, path[len(key) :], ABSENT)
        return value

    def list_overridden_keys(self, source: str) -> list[KeyPath]:
        """Return the keys that have an active override in a data source, even if the override changes nothing."""
        implied_keys = [key for implied_source, key in self.implied if implied_source == source]
        return [key for key, sources in self.targets.items() if source in sources] + implied_keys

    def get_blocks_to_store(self, source: str) -> Document:
        """Return a data source's ``overrides``, except where they would overwrite a foreign block."""
        foreign = self.data.foreign.get(source, ())
        return {key: block for key, block in self.overrides.get(source, {}).items() if key not in foreign}

    def assume_stored(self, ledger: Ledger) -> Rendering:
        """Return a copy of the rendering that behaves as if its blocks and ``ledger`` were already stored."""
        rendered = {source: self.get_blocks_to_store(source) for source in self.overrides}
        copy = replace(self, data=replace(self.data, rendered=rendered, ledger=ledger))
        vars(copy).update((name, vars(self)[name]) for name in _INDEPENDENT_OF_STORAGE & vars(self).keys())
        return copy

    def is_changed(self, source: str) -> bool:
        """Return whether a data source's rendered blocks differ from the stored ones."""
        return not is_json_equal(self.data.rendered.get(source, {}), self.get_blocks_to_store(source))

    def is_block_changed(self, source: str, key: str) -> bool:
        """Return whether one rendered block differs from the stored block."""
        return not is_json_equal(get_value(self.data.rendered, (source, key)), get_value(self.overrides, (source, key)))

    def update_document(self, source: str, document: Document) -> dict[str, Json]:
        """Return the node's override document with the rendered blocks updated and the foreign blocks unchanged.

        Raises ``ConflictError`` if someone else has changed a rendered block since the node's data was read.
        """
        old_blocks, new_blocks = self.data.rendered.get(source, {}), self.get_blocks_to_store(source)
        for key in {**old_blocks, **new_blocks}:
            if not any(
                is_json_equal(document.get(key, ABSENT), expected.get(key, ABSENT))
                for expected in (old_blocks, new_blocks)
            ):
                raise ConcurrentChangeError(
                    f"someone else changed the override of {format_key([key])} at the same time",
                    hint="run `configdb-sync sync` again",
                )
        return {
            key: block
            for key, block in {**document, **new_blocks}.items()
            if key in new_blocks or key not in old_blocks
        }


def render(data: NodeData, rule_set: RuleSet, now: datetime) -> Rendering:
    """Apply the rules that are active at ``now`` to a node's base values.

    A rule that cannot be applied is reported as blocked instead of raising an error. For the keys that are held on the
    node, the copies in the holds are applied instead of the current overrides. Disputed keys keep their values.

    Rules on different top-level keys never affect each other. Rules on the same top-level key are applied from the
    widest scope to the narrowest, so the most specific rule wins. For example::

        value in astute       nova: {state_path: /var/lib/nova, db_password: x}
        rule for all nodes    nova.state_path = /srv
        rule for this node    nova.state_path = /ssd
        rendered block        nova: {state_path: /ssd, db_password: x}
    """
    data, node = data.claim_adopted_blocks(rule_set), data.node
    levels = (node.levels[:depth] for depth in range(len(node.levels) + 1))
    raw_rules = [rule for path in levels for rule in rule_set.list_raw_rules(path) if rule.sent]
    rendering = _render_with_holds(data, rule_set, now, raw_rules)
    if expired := rule_set.select_expired(node, now, data.keys):
        rendering = replace(rendering, expired=expired)
    disputes = data.ledger.disputes and find_open_disputes(data, rendering.used_rules, rendering.effective)
    if not disputes:
        return rendering
    keys = [dispute.key for dispute in disputes]
    suspended = select_overlapping(rendering.used_rules, keys)
    kept = render_overrides(
        data, [*{*rendering.used_rules} - suspended, *iter_keeping_rules(data, keys, now)], raw_rules
    )
    unused = [rule for rule in rendering.rules if rule in suspended or rule in rendering.ignored]
    blocked = {**kept.blocked, **dict.fromkeys(suspended, DISPUTE_CAUSE)}
    return replace(
        kept,
        rules=(*unused, *kept.rules),
        blocked=blocked,
        held=rendering.held,
        ignored=rendering.ignored,
        disputes=disputes,
        expired=expired,
    )


def _render_with_holds(data: NodeData, rule_set: RuleSet, now: datetime, raw_rules: Sequence[Rule]) -> Rendering:
    node = data.node
    current = render_overrides(data, rule_set.select_active(node, now, data.keys), raw_rules)
    holds = [hold for hold in rule_set.holds if node.id not in hold.free_ids]
    kept = {*apply_holds(current.rules, holds, node)} if holds else None
    if kept is None or kept == {*current.rules}:
        return current
    held, ignored = render_overrides(data, kept, raw_rules), [rule for rule in current.rules if rule not in kept]
    # Only a key with another digest is a change that `deploy` can roll out. A new reason, for example, is not.
    differing_keys = {rule.key for rule in kept.symmetric_difference(current.rules)}
    keys = {key for key in differing_keys if current.digests.get(key) != held.digests.get(key)}
    if not keys:
        return current
    failed_values = {
        value: change.failure
        for change in rule_set.failures
        # Check the stored flag again. If the correction was a temporary rule, it may have expired since.
        if not change.is_corrected or all(map(current.has, change.values))
        for value in change.values
        if current.introduces(value, held)
    }
    changes = HeldChanges.build(holds, keys, failed_values)
    return replace(held, rules=(*held.rules, *ignored), ignored=frozenset(ignored), held=changes)


def render_overrides(data: NodeData, leaves: Iterable[Rule], raw_rules: Iterable[Rule] = ()) -> Rendering:
    """Render a node as if it had exactly these leaves of rules, regardless of holds and expiry.

    Each of the ``raw_rules`` gets a block in its data source, even if it has only copies. At the node's level, a tool
    must be able to delete that block. At a higher level, the sent block would otherwise reach the effective data.
    """
    rules = [rule for rule in leaves if data.has_key(rule.key[0]) and is_applicable(data, rule)]
    rules.sort(key=lambda rule: rule.precedence)
    raw_sources: dict[str, set[str]] = defaultdict(set)
    for rule in (*raw_rules, *(rule for rule in rules if rule.scope.is_level and not rule.is_kept)):
        if data.has_key(rule.key[0]) and rule.data_source and rule.data_source in data.values:
            raw_sources[rule.key[0]].add(rule.data_source)
    data = data if raw_sources == data.raw_sources else replace(data, raw_sources=dict(raw_sources))
    rules_by_key = group_pairs((rule.key[0], rule) for rule in rules)
    documents: dict[str, dict[str, Json]] = defaultdict(dict)
    blocked: dict[Rule, str] = {}
    implied: dict[tuple[str, KeyPath], Rule] = {}
    for key in {**rules_by_key, **raw_sources}:
        usable_rules, conflicts = _suspend_conflicting_rules(data, rules_by_key[key])
        blocks, failures = apply_rules(data, key, usable_rules)
        blocked |= conflicts | failures
        if key == CONFIGURATION_KEY:
            implied = _find_implied_keys(data, blocks, [rule for rule in usable_rules if rule not in failures])
            for source, path in implied:
                blocks[source] = replace_value(blocks[source], path[1:], PRESENT)
            blocks = _omit_missing_services(data, blocks, usable_rules)
        for source, block in blocks.items():
            if source in raw_sources.get(key, ()) or not is_json_equal(block, get_value(data.values, (source, key))):
                documents[source][key] = block
    return Rendering(data, tuple(rules), dict(documents), blocked, implied)


def is_applicable(data: NodeData, rule: Rule) -> bool:
    """Return whether a rule applies to a node. A raw override may be in a data source that only another tool uses."""
    has_source = not rule.scope.is_level or rule.data_source in data.values
    if rule.is_implied and rule.key[0] != CONFIGURATION_KEY and (rule.key[1:] or rule.parent or rule.data_source):
        # A part of a mapping must not be added to a file, where it would hide the rest.
        has_source = any(rule.data_source in {None, source} for source in get_blocks(data.values, rule.key[0]))
    return has_source and rule.scope.matches(data.node) and not is_for_missing_service(data, rule)


def is_for_missing_service(data: NodeData, rule: Rule) -> bool:
    """Return whether a rule only sets options of services that are not on the node, and therefore does not apply.

    A raw override at the node's own level always applies.
    """
    if rule.key[0] != CONFIGURATION_KEY or rule.scope.kind == "node-level":
        return False
    names = rule.key[1:2] or (rule.target if isinstance(rule.target, dict) else ())
    return bool(names) and all(is_service_missing(name, data.missing_types) for name in names)


def _omit_missing_services(data: NodeData, blocks: Blocks, rules: Iterable[Rule]) -> Blocks:
    """Remove the overrides for services that are not on the node from the ``configuration`` blocks.

    Entries that Fuel wrote are kept.
    """
    new_blocks, own_keys = dict(blocks), [rule.key[1:] for rule in rules if rule.scope.kind == "node-level"]
    for source, block in blocks.items():
        for name in block if isinstance(block, dict) else ():
            if is_service_missing(name, data.missing_types) and not overlaps_any((name,), own_keys):
                base_entry = get_value(data.values, (source, CONFIGURATION_KEY, name))
                new_blocks[source] = replace_value(new_blocks[source], (name,), base_entry)
    return new_blocks


def _suspend_conflicting_rules(data: NodeData, rules: Sequence[Rule]) -> tuple[list[Rule], dict[Rule, str]]:
    """Return the rules to apply, and a dict that explains each conflicting rule.

    A conflicting rule is still applied if its value was already rendered before the conflict.
    """
    suspended_rules = set()
    reasons = {}
    for first, second in find_conflicts(rules):
        for rule, other_rule in ((first, second), (second, first)):
            reasons[rule] = f"a conflict with {other_rule}"
            # A conflict must not change the key, so keep applying the rule whose value the node already has.
            if not _is_already_rendered(data, rule, second.key):
                suspended_rules.add(rule)
    return [rule for rule in rules if rule not in suspended_rules], reasons


def _find_implied_keys(data: NodeData, blocks: Blocks, rules: Sequence[Rule]) -> dict[tuple[str, KeyPath], Rule]:
    """Return the data sources and keys where ``ensure: present`` must be added to options that ``rules`` set.

    Without this parameter, an ``ensure: absent`` in another file or in a manifest would prevent the option from being
    written. An ``ensure`` that is set explicitly by a rule is kept, unless the rule that sets the value has a higher
    rank. The rules must already have been applied to ``blocks``.
    """
    implied = {}
    rules_by_parameter = _find_parameter_rules(blocks, rules)
    rules_by_parameter |= {rule.key: rule for rule in rules if rule.is_kept and rule.key[-1] == "ensure"}
    for path, rule in rules_by_parameter.items():
        if path[-1] != "value" or rule.option_parameters[path] is None:
            continue
        ensure_key = (*path[:-1], "ensure")
        ensure_rule = rules_by_parameter.get(ensure_key)
        if ensure_rule is not None and not rule.outranks(ensure_rule):
            continue
        candidates = blocks if rule.data_source is None else [rule.data_source]
        sources = [source for source in candidates if get_block_value(blocks[source], path) is not ABSENT]
        # Skip lower-priority files. In a file that Fuel writes, the added parameter would be indistinguishable from one
        # that Fuel adds.
        first_matches = [source for source in data.hierarchy if source in sources][:1]
        for source in {*first_matches, *filter(data.is_read_conditionally, sources), NEW_KEY_SOURCE} & {*sources}:
            if get_block_value(blocks[source], ensure_key) != PRESENT:
                implied[source, ensure_key] = rule
    return implied


def _find_parameter_rules(blocks: Blocks, rules: Iterable[Rule]) -> dict[KeyPath, Rule]:
    """Map each service option parameter that is still in ``blocks`` to the last rule that sets it."""
    return {
        path: rule
        for rule in rules
        for path in rule.option_parameters
        if any(get_block_value(block, path) is not ABSENT for block in blocks.values())
    }


def get_blocks(documents: Documents, key: str) -> Blocks:
    """Return the values of a top-level key in the data sources that have it."""
    return {source: document[key] for source, document in documents.items() if key in document}


def get_block_value(block: JsonOrAbsent, key: KeyPath) -> JsonOrAbsent:
    """Return the value of ``key`` within its top-level block, or ``ABSENT``.

    For example, if ``key`` is ``rabbit.user``, ``block`` must be the value of ``rabbit``.
    """
    return get_value(block, key[1:])


def apply_rules(data: NodeData, key: str, rules: Sequence[Rule]) -> tuple[Blocks, dict[Rule, str]]:
    """Apply the rules for one top-level key, in the given order.

    Returns the resulting blocks by data source, and a mapping from each rule that could not be applied to the reason.
    """
    blocks, failures = _get_base_blocks(data, key), {}
    applied_rules = defaultdict(list)
    own_keys = [rule.key for rule in rules if rule.scope.kind == "node-level"]
    for rule in rules:
        if reason := _find_obstacle(data, blocks, rule):
            failures[rule] = reason
            continue
        sources = _choose_sources(data, blocks, rule)
        if not rule.scope.is_level and any(is_prefix(own_key, rule.key) for own_key in own_keys):
            # The node's own raw override wins, so the key must not be added to a file that could hide it.
            sources = [source for source in sources if get_value(data.values[source], rule.key) is not ABSENT]
        try:
            blocks |= dict(_apply_rule(data, blocks, rule, sources))
        except NotAMappingError:
            failures[rule] = "a list or scalar on its key path"
            continue
        for source in sources:
            applied_rules[source].append(rule)
    # Copy the lower files' blocks again, so that the copies do not hide what rules have changed in those files.
    for source in _list_borrowing_sources(data, key):
        del blocks[source]
        block = find_base_block(data, blocks, source, key)
        for rule in applied_rules[source]:
            with suppress(NotAMappingError):
                block = _set_key(block, rule)
        if block is not ABSENT or key == CONFIGURATION_KEY:
            blocks[source] = {} if block is ABSENT else block
    return blocks, failures


def _get_base_blocks(data: NodeData, key: str) -> Blocks:
    """Return the blocks that rules start from. If only a raw override has the key in a file, its block is borrowed."""
    blocks = get_blocks(data.values, key)
    for source in _list_borrowing_sources(data, key):
        block = find_base_block(data, blocks, source, key)
        blocks[source] = None if block is ABSENT else block
    return blocks


def _list_borrowing_sources(data: NodeData, key: str) -> list[str]:
    """Return the data sources in which only a raw override has a top-level key, from the lowest priority up."""
    sources = sorted(source for source in data.raw_sources.get(key, ()) if key not in data.values[source])
    return sorted(sources, key=[*reversed(data.hierarchy), *sources].index) if sources[1:] else sources


def _find_obstacle(data: NodeData, blocks: Blocks, rule: Rule) -> str | None:
    """Return what keeps a rule from being applied, regardless of the node's values."""
    if rule.remove and len(rule.key) == 1:
        return "ConfigDB, which cannot remove a top-level key"
    if rule.data_source is not None and rule.data_source not in data.values:
        return f"the missing data source {rule.data_source}"
    if not data.hierarchy and not rule.remove and not _choose_sources(data, blocks, rule):
        return "a hiera.yaml that lists no data source"
    if all(block is None for block in blocks.values()) and (path := _find_hidden_file(data, rule)):
        return f"{path}, which has the rest of {format_key(rule.key[:1])} but is not a data source"
    return None


def _find_hidden_file(data: NodeData, rule: Rule) -> str | None:
    """Return an unsynced file whose complete mapping the rule would hide behind a new, partial mapping, or None.

    This happens if the file was removed from the data sources while the rule was active.
    """
    top_key = rule.key[0]
    # A partial mapping that the node already has is kept, because merging lookups may rely on it.
    if not creates_partial_mapping(data, rule, ()) or get_blocks(data.rendered, top_key):
        return None
    targets = set(find_target_sources(data, rule))
    lower_gaps = (gap for gap in data.gaps if not targets.isdisjoint(data.hierarchy[: gap.position]))
    return next((gap.unread_file for gap in lower_gaps if gap.unread_file and top_key in (gap.keys or ())), None)


def _apply_rule(data: NodeData, blocks: Blocks, rule: Rule, sources: Iterable[str]) -> Iterator[tuple[str, Json]]:
    """Yield ``(data source, new block)`` for each block that a rule changes."""
    for source in sources:
        block = find_base_block(data, blocks, source, rule.key[0])
        if not rule.remove or get_block_value(block, rule.key) is not ABSENT:
            yield source, _set_key(block, rule)


def _set_key(block: JsonOrAbsent, rule: Rule) -> Json:
    """Return a copy of a block with a rule applied. Raises ``NotAMappingError``."""
    # A mapping can be merged only into a mapping, and replaces any other value.
    for depth in range(len(rule.parent), len(rule.key) + (rule.value == {})) if rule.parent else ():
        if not isinstance(get_block_value(block, rule.key[:depth]), dict):
            block = replace_value(block, rule.key[1:depth], {})
    return block if rule.parent and rule.value == {} else replace_value(block, rule.key[1:], rule.target)


def find_target_sources(data: NodeData, rule: Rule) -> list[str]:
    """Return the data sources of a node that a rule applies to, regardless of other rules."""
    return _choose_sources(data, _get_base_blocks(data, rule.key[0]), rule)


def _choose_sources(data: NodeData, blocks: Blocks, rule: Rule) -> list[str]:
    """Return the data sources to change, so that first-match and merging lookups all give the rule's value.

    A merging lookup sees every data source that has the key. A first-match lookup sees only the first one that has
    the top-level key, whether or not the rest of the key is in it. So with this hierarchy, a rule on
    ``nova.state_path`` changes ``globals`` and ``astute``::

        override/node    (no nova)
        globals          nova: {db_password: x}      the first match
        astute           nova: {state_path: /srv}    has the key
    """
    if rule.data_source is not None:
        return [rule.data_source]
    sources_with_key = [source for source, block in blocks.items() if get_block_value(block, rule.key) is not ABSENT]
    first_matches = _find_first_matches(data, blocks, rule.key) + _find_sources_for_globals(data, blocks, rule.key)
    # If only the files of certain classes or modules have the top-level key, the other callers need the value too. A
    # nested key is the exception, because these callers would get an incomplete mapping instead of their default.
    is_missing_for_some = len(rule.key) == 1 and not any(source in data.hierarchy for source in first_matches)
    if not first_matches or is_missing_for_some:
        # An ordinary lookup does not find the top-level key yet, so any data source in the hierarchy will do.
        first_matches += [NEW_KEY_SOURCE] if NEW_KEY_SOURCE in data.hierarchy else list(data.hierarchy[-1:])
    return list(dict.fromkeys([*sources_with_key, *first_matches]))


def _find_first_matches(data: NodeData, blocks: Blocks, key: KeyPath) -> list[str]:
    """Return the data sources at which a first-match lookup of the top-level key may stop, perhaps with duplicates."""
    option_sources = []
    if key[0] == CONFIGURATION_KEY and NEW_KEY_SOURCE in data.hierarchy:
        # Fuel rewrites its service option files, and runs the tasks that read them before a sync can restore the
        # overrides. Options therefore also go into a separate file.
        option_sources.append(NEW_KEY_SOURCE)
    matches = [source for source in data.hierarchy if source in blocks or source in option_sources]
    # A file for a specific class or module may be the first match for that caller. A file at a hierarchy level that
    # could not be resolved may also be the first match.
    return [*matches[:1], *option_sources, *filter(data.is_read_conditionally, blocks)]


def _find_sources_for_globals(data: NodeData, blocks: Blocks, key: KeyPath) -> list[str]:
    """Return the base file to override so that Fuel's ``globals`` task sees a key, as a list of at most one item.

    In Fuel 9.2 and later, the task reads only the base files, such as ``astute.yaml``.
    """
    if key[0] in DERIVED_KEYS and blocks.keys().isdisjoint(BASE_SOURCES):
        # Do not give the task a partial block if the complete block comes from another file or from the task's default.
        is_whole_block = len(key) == 1 or not (blocks or key[0] in INPUTS_WITH_DEFAULTS)
        if is_whole_block:
            return [source for source in data.hierarchy if source in BASE_SOURCES][-1:]
    if key in OPTIONAL_INPUTS:
        # Fuel does not write this key to the base files, so add it to the first block that the task finds.
        return [source for source in data.hierarchy if source in BASE_SOURCES and source in blocks][:1]
    return []


def find_base_block(data: NodeData, blocks: Blocks, source: str, key: str) -> JsonOrAbsent:
    """Return the block to start from when the top-level ``key`` is overridden in ``source``.

    This is normally the existing block in ``source``. If ``source`` does not contain the key, the block from the next
    data source in the hierarchy is used. Otherwise the other values in that block would be lost, because a plain Hiera
    lookup returns only the first block that it finds. Service options do not need this fallback, because they are
    merged from all files.

    ``blocks`` contains the values of ``key`` by data source.
    """
    return blocks.get(find_base_source(data, blocks, source, key), ABSENT)


def find_base_source(data: NodeData, blocks: Blocks, source: str, key: str) -> str:
    """Return the data source of the block that ``find_base_block`` returns, or ``source`` if there is none."""
    if source in blocks or key == CONFIGURATION_KEY:
        return source
    position = data.hierarchy.index(source) if source in data.hierarchy else 0
    return next((lower_source for lower_source in data.hierarchy[position:] if lower_source in blocks), source)


def creates_partial_mapping(data: NodeData, rule: Rule, rules: Iterable[Rule]) -> bool:
    """Return whether a rule on a nested key would create a top-level mapping that does not exist otherwise.

    For example, a rule for ``a.b`` creates a mapping ``a`` that contains only ``b``. A Puppet manifest that looks up
    ``a`` then receives this incomplete mapping instead of using its default. ``rules`` contains the node's active
    rules.
    """
    top_key = rule.key[0]
    if len(rule.key) == 1 or rule.remove or top_key == CONFIGURATION_KEY:
        return False
    if any(map(data.is_read, get_blocks(data.values, top_key))):
        return False
    return all((other.parent or other.key) != (top_key,) for other in rules)


def find_conflicts(rules: Sequence[Rule]) -> Iterator[tuple[Rule, Rule]]:
    """Yield pairs of rules that give the same key different values for two of a node's roles.

    ``rules`` must be the node's active rules, sorted by precedence. If one rule sets a parent key of the other
    (``rabbit`` and ``rabbit.user``), it comes first in the pair.

    There is no conflict if a rule for the node itself also sets the key, because it takes precedence over both roles.
    """
    node_keys = [rule.key for rule in rules if rule.scope.kind in {"node", "node-level"}]
    role_rules = [rule for rule in rules if rule.scope.kind == "role"]
    if len({rule.scope for rule in role_rules}) < 2:
        return
    for first, second in _find_overlapping_pairs(role_rules):
        if first.data_source and second.data_source and first.data_source != second.data_source:
            continue
        if any(is_prefix(key, second.key) for key in node_keys):
            continue
        values = [
            _compute_value_from_rules([rule for rule in role_rules if rule.scope == scope], second.key)
            for scope in (first.scope, second.scope)
        ]
        if not is_json_equal(*values):
            yield first, second


def _find_overlapping_pairs(rules: Sequence[Rule]) -> Iterator[tuple[Rule, Rule]]:
    """Yield once each pair of rules in different scopes where the first rule's key contains the second's."""
    index = KeyIndex(sorted(rules, key=lambda rule: len(rule.key)))
    for rule in rules:
        for other in index.find_containing(rule.key):
            if other is rule:
                break
            if other.scope != rule.scope:
                yield other, rule


def _compute_value_from_rules(rules: Iterable[Rule], key: KeyPath) -> JsonOrAbsent:
    """Return the value that ``key`` gets if only these rules are applied, in order, to an empty document."""
    document: JsonOrAbsent = {}
    for rule in rules:
        with suppress(NotAMappingError):
            document = replace_value(document, rule.key, rule.target)
    return get_value(document, key)


def _is_already_rendered(data: NodeData, rule: Rule, key: KeyPath) -> bool:
    """Return whether the node's stored blocks already contain the rule's value for ``key``."""
    value = strip_ensure_present(key, get_value(rule.target, key[len(rule.key) :]))
    blocks = get_blocks(data.values, key[0]) | get_blocks(data.rendered, key[0])
    sources = _choose_sources(data, blocks, rule)
    stored_values = (get_block_value(blocks.get(source, ABSENT), key) for source in sources)
    return all(is_json_equal(strip_ensure_present(key, stored_value), value) for stored_value in stored_values)
