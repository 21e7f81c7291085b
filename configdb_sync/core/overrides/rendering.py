"""Render rules into a node's override documents (U32). This module does no I/O.

ConfigDB replaces whole top-level keys, called blocks here. A rendered block is the node's current block with the rules
applied, so everything that no rule names keeps following Fuel. A raw override above the node's level is rendered too,
because ConfigDB would prefer the node's own value to it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property
from itertools import combinations
from typing import TypeAlias

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.basics.hiera.layers import BASE_SOURCES
from configdb_sync.core.inventory.keys import NotAMappingError, get_value, is_prefix, replace_value
from configdb_sync.core.overrides.blocking import (
    NOTHING_BLOCKED,
    BlockedChanges,
    NodeOverrides,
    describe_cause,
    find_blocked_changes,
    find_covering_block,
    is_left_out,
)
from configdb_sync.core.overrides.derived_values import DERIVED_KEYS, INPUTS_WITH_DEFAULTS, OPTIONAL_INPUTS
from configdb_sync.core.overrides.ledger import Ledger, compute_digest
from configdb_sync.core.overrides.node_data import Documents, NodeData, RawAddress
from configdb_sync.core.overrides.node_services import is_service_missing
from configdb_sync.core.overrides.rules import Attempt, Rule, RuleSet
from configdb_sync.core.overrides.service_options import PRESENT, strip_ensure_present
from configdb_sync.errors import ConcurrentChangeError

NEW_KEY_SOURCE = "override/node"
"""The data source for service options, and for a top-level key that the node does not have."""

Blocks: TypeAlias = dict[str, Json]
"""The values of one top-level key, by data source."""


@dataclass(frozen=True)
class Rendering:
    """The result of rendering one node.

    Attributes:
        rules: The rules in force on the node in the order of application, followed by the stopped ones.
        overrides: The blocks to store at the node's level. A block that would change nothing is omitted.
        blocked: The rules that could not be applied, each with the reason.
        implied: The data source and key of each ``ensure: present`` that was added to an option, with the rule that
            gives the option its value.
        blocked_changes: What rollouts keep from the node, because they have not succeeded (U39).
        stopped: The overrides that are not applied for that reason. A stopped rule is also in ``blocked``.
    """

    data: NodeData
    rules: tuple[Rule, ...]
    overrides: Documents = field(repr=False)
    blocked: Mapping[Rule, str]
    implied: Mapping[tuple[str, KeyPath], Rule] = field(default_factory=dict)
    blocked_changes: BlockedChanges = NOTHING_BLOCKED
    stopped: Mapping[Rule | RawAddress, Attempt] = field(default_factory=dict)

    @property
    def unstoppable(self) -> list[RawAddress]:
        """The raw overrides that have a failed value, but that ConfigDB gives the node in any case."""
        blocked_raw = self.blocked_changes.raw.items()
        return [address for address, attempt in blocked_raw if attempt.needs_retry and address not in self.stopped]

    @cached_property
    def effective(self) -> Documents:
        """The data that the node's files should contain."""
        return self.data.compute_effective(self.overrides)

    @cached_property
    def stored(self) -> Documents:
        """The effective data that ConfigDB gives until this rendering is stored."""
        return self.data.compute_effective(self.data.rendered)

    @cached_property
    def applied(self) -> Mapping[str, Sequence[Rule]]:
        """The rules that are not blocked, by top-level key."""
        return _group_by_top_level_key(rule for rule in self.rules if rule not in self.blocked)

    @cached_property
    def digests(self) -> Mapping[KeyPath, str]:
        """The digest of what overrides each key. It does not depend on which files exist, or on Fuel's values.

        So it stays the same throughout a deployment, although Fuel adds and rewrites files then (U34).
        """
        return {key: compute_digest(sorted({part for _, part in parts})) for key, parts in self._parts.items()}

    @cached_property
    def targets(self) -> Mapping[KeyPath, Sequence[str]]:
        """The data sources in which each key is overridden. A shadowed override changes its file too."""
        return {key: sorted({source for source, _ in parts}) for key, parts in self._parts.items()}

    @cached_property
    def _parts(self) -> Mapping[KeyPath, set[tuple[str, str]]]:
        """The data sources in which each key is overridden, each with a text that identifies the override."""
        parts: dict[KeyPath, set[tuple[str, str]]] = defaultdict(set)
        for override in self.data.visible_raw:
            is_inherited = override.address.levels != self.data.node.levels
            if override.address not in self.stopped and not (is_inherited and is_left_out(self.data, override)):
                source = override.address.data_source
                parts[override.key].add((source, f"{source}:{compute_digest(override.value)}"))
        for rule in self.rules:
            for source in () if rule in self.stopped else find_target_sources(self.data, rule):
                value = self._get_declared_value(source, rule.key)
                # Of the blocked rules, only one that a conflict has left in place is in the files.
                is_rendered = rule.key[0] in self.overrides.get(source, {})
                if rule not in self.blocked or (
                    is_rendered and not is_json_equal(value, get_value(self.data.base, (source, *rule.key)))
                ):
                    parts[rule.key].add((source, f"{rule.data_source or ''}:{compute_digest(value)}"))
        return parts

    def find_first_source(self, key: KeyPath) -> str | None:
        """Return the data source whose effective value of a key wins a merging lookup, if any has the key."""
        sources = (source for source in self.data.hierarchy if source in self.effective)
        return next((source for source in sources if get_value(self.effective[source], key) is not ABSENT), None)

    def _get_declared_value(self, source: str, key: KeyPath) -> JsonOrAbsent:
        """Return a key's effective value without what is implied inside it, which depends on the files that exist."""
        value = get_value(self.effective, (source, *key))
        for implied_source, path in self.implied if isinstance(value, dict) else ():
            if implied_source == source and is_prefix(key, path):
                value = replace_value(value, path[len(key) :], ABSENT)
        return value

    def list_overridden_keys(self, source: str) -> list[KeyPath]:
        """Return the keys of a data source on which an override is in force, even if it changes nothing."""
        implied_keys = [key for implied_source, key in self.implied if implied_source == source]
        return [key for key, sources in self.targets.items() if source in sources] + implied_keys

    def assume_stored(self, ledger: Ledger) -> Rendering:
        """Return the rendering as it is once its blocks and this ledger have been stored."""
        return replace(self, data=replace(self.data, rendered=self.overrides, ledger=ledger))

    def is_changed(self, source: str) -> bool:
        """Return whether a data source's rendered blocks differ from the stored ones."""
        return not is_json_equal(self.data.rendered.get(source, {}), self.overrides.get(source, {}))

    def update_document(self, source: str, document: Document) -> dict[str, Json]:
        """Return the node's override document with the new blocks instead of the old ones. Raw overrides stay.

        Raises ``ConflictError`` if someone else has changed one of these blocks since the node's data was read.
        """
        old_blocks, new_blocks = self.data.rendered.get(source, {}), self.overrides.get(source, {})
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
    """Apply the rules that are in force at ``now`` to a node's own values and inherited overrides.

    Rules on different top-level keys never affect each other. Those on the same one are applied from the widest scope
    to the narrowest, so the most specific rule wins. A rule that cannot be applied, or whose rollout has not succeeded,
    is reported as blocked; it raises no error. For example::

        astute has          nova: {state_path: /var/lib/nova, db_password: x}
        for all nodes       nova.state_path = /srv
        for this node       nova.state_path = /ssd
        block for astute    nova: {state_path: /ssd, db_password: x}
    """
    blocked_changes = find_blocked_changes(data, rule_set, now)
    wanted = NodeOverrides.from_rules(data, _select_relevant(data, rule_set.rules), now)
    rules, stopped = _keep_stable_overrides(data, wanted, blocked_changes)
    stopped_rules = {rule: describe_cause(attempt) for rule, attempt in stopped.items() if isinstance(rule, Rule)}

    stopped_raw = [override for override in data.raw if override.address in stopped]
    covering_blocks = {
        (raw.address.data_source, raw.address.key): find_covering_block(data, raw) for raw in stopped_raw
    }
    usable_data = replace(data, raw=tuple(raw for raw in data.raw if raw not in stopped_raw)) if stopped_raw else data

    new_blocks, blocked, implied = _build_blocks(usable_data, rules)
    overrides = _omit_needless_blocks(data, covering_blocks | _omit_missing_services(data, new_blocks))
    all_rules = (*rules, *stopped_rules)
    return Rendering(data, all_rules, overrides, blocked | stopped_rules, implied, blocked_changes, stopped)


def _select_relevant(data: NodeData, rules: Iterable[Rule]) -> list[Rule]:
    return [rule for rule in rules if data.keys is None or rule.key[0] in data.keys]


def _keep_stable_overrides(
    data: NodeData, wanted: NodeOverrides, changes: BlockedChanges
) -> tuple[Sequence[Rule], dict[Rule | RawAddress, Attempt]]:
    """Return the rules to apply, with the stable ones in place of blocked ones, and ``Rendering.stopped``."""
    if not changes.keys:
        return wanted.rules, {}
    rules = [rule for rule in wanted.rules if rule.key not in changes.keys]
    rules += _select_relevant(data, changes.stable_rules)
    stopped: dict[Rule | RawAddress, Attempt] = {}
    for rule in wanted.rules:
        if rule not in rules:
            stopped[rule] = changes.keys[rule.key]
        elif rule.key[:1] in changes.keys and creates_partial_mapping(data, rule, rules):
            # This leaf would be all that is left of a blocked mapping.
            stopped[rule] = changes.keys[rule.key[:1]]
    for raw in wanted.raw:
        if raw.address in changes.raw and find_covering_block(data, raw) is not ABSENT:
            stopped[raw.address] = changes.raw[raw.address]
    return sorted((rule for rule in rules if rule not in stopped), key=lambda rule: rule.precedence), stopped


def _omit_missing_services(data: NodeData, blocks: Mapping[tuple[str, str], Json]) -> dict[tuple[str, str], Json]:
    """Take the services that a node lacks out of the overrides of all of ``configuration``. Fuel's own entries stay."""
    new_blocks = dict(blocks)
    for (source, key), block in blocks.items():
        if key == CONFIGURATION_KEY and isinstance(block, dict):
            for name in block:
                if is_service_missing(name, data.missing_types):
                    own_entry = get_value(data.values, (source, key, name))
                    new_blocks[source, key] = replace_value(new_blocks[source, key], (name,), own_entry)
    return new_blocks


def _build_blocks(
    data: NodeData, rules: Sequence[Rule]
) -> tuple[dict[tuple[str, str], Json], dict[Rule, str], dict[tuple[str, KeyPath], Rule]]:
    """Return the blocks by data source and top-level key, and ``Rendering.blocked`` and ``Rendering.implied``."""
    raw_addresses = {raw.address.key: raw.address for raw in data.raw if raw.address.levels == data.node.levels}
    # An inherited override needs a block even if no rule touches it.
    new_blocks = {(source, key): block for source, blocks in data.inherited.items() for key, block in blocks.items()}
    blocked: dict[Rule, str] = {}
    implied: dict[tuple[str, KeyPath], Rule] = {}
    for key, key_rules in _group_by_top_level_key(rules).items():
        if address := raw_addresses.get(key):
            # The node's raw overrides share their documents with the rendered blocks, and must not be overwritten.
            blocked |= dict.fromkeys(key_rules, f"the raw override of {format_key([key])} {address.location}")
            continue
        usable_rules, conflicts = _suspend_conflicting_rules(data, key_rules)
        blocks, failures = apply_rules(data, key, usable_rules)
        if key == CONFIGURATION_KEY:
            implied = _find_implied_keys(data, blocks, [rule for rule in usable_rules if rule not in failures])
            for source, path in implied:
                blocks[source] = replace_value(blocks[source], path[1:], PRESENT)
        blocked |= conflicts | failures
        new_blocks |= {(source, key): block for source, block in blocks.items()}
    return new_blocks, blocked, implied


def _suspend_conflicting_rules(data: NodeData, rules: Sequence[Rule]) -> tuple[list[Rule], dict[Rule, str]]:
    """Return the rules to apply, and the reason for each rule that is in a conflict. A rule can be in both."""
    suspended_rules = set()
    reasons = {}
    for first, second in find_conflicts(rules):
        for rule, other_rule in ((first, second), (second, first)):
            reasons[rule] = f"a conflict with {other_rule}"
            # A conflict must leave the key unchanged, so the rule that the node already follows stays applied.
            if not _is_already_rendered(data, rule, second.key):
                suspended_rules.add(rule)
    return [rule for rule in rules if rule not in suspended_rules], reasons


def _omit_needless_blocks(data: NodeData, blocks: Mapping[tuple[str, str], Json]) -> Documents:
    """Return the blocks as documents, without those that equal what ConfigDB gives the node anyway."""
    unrendered = data.compute_effective({})
    documents: dict[str, dict[str, Json]] = defaultdict(dict)
    for (source, key), block in blocks.items():
        if not is_json_equal(block, get_value(unrendered, (source, key))):
            documents[source][key] = block
    return dict(documents)


def _find_implied_keys(data: NodeData, blocks: Blocks, rules: Sequence[Rule]) -> dict[tuple[str, KeyPath], Rule]:
    """Return where the options that get a value from ``rules`` need ``ensure: present`` (U38).

    Without it, an ``ensure: absent`` in another file or in a manifest would keep the value out of the service's file.
    A rule's own ``ensure`` stays, unless the value's rule outranks it. ``blocks`` have the rules applied.
    """
    implied = {}
    rules_by_parameter = _find_parameter_rules(blocks, rules)
    for path, rule in rules_by_parameter.items():
        if path[-1] != "value" or rule.option_parameters[path] is None:
            continue
        ensure_key = (*path[:-1], "ensure")
        ensure_rule = rules_by_parameter.get(ensure_key)
        if ensure_rule is not None and not rule.outranks(ensure_rule):
            continue
        candidates = blocks if rule.data_source is None else [rule.data_source]
        sources = [source for source in candidates if get_block_value(blocks[source], path) is not ABSENT]
        # Files that lose the merge are left out. In Fuel's files, ours could not be told from one that Fuel adds.
        first_matches = [source for source in data.hierarchy if source in sources][:1]
        for source in {*first_matches, *filter(data.is_read_conditionally, sources), NEW_KEY_SOURCE} & {*sources}:
            if get_block_value(blocks[source], ensure_key) != PRESENT:
                implied[source, ensure_key] = rule
    return implied


def _find_parameter_rules(blocks: Blocks, rules: Iterable[Rule]) -> dict[KeyPath, Rule]:
    """Return the last rule that sets each parameter of a service option, unless it is gone from ``blocks``."""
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
    """Return the value of ``key`` in a block, or ``ABSENT``. The block is the value of the key's first segment."""
    return get_value(block, key[1:])


def apply_rules(data: NodeData, key: str, rules: Iterable[Rule]) -> tuple[Blocks, dict[Rule, str]]:
    """Apply rules on one top-level key in order. Return the blocks, and the reason for each rule that failed."""
    blocks = get_blocks(data.base, key)
    failures = {}
    for rule in rules:
        if rule.remove and len(rule.key) == 1:
            failures[rule] = "ConfigDB, which cannot remove a top-level key"
        elif rule.data_source is not None and rule.data_source not in data.values:
            failures[rule] = f"the missing data source {rule.data_source}"
        else:
            try:
                blocks |= dict(_apply_rule(data, blocks, rule))
            except NotAMappingError:
                failures[rule] = "a list or scalar on its key path"
    return blocks, failures


def _apply_rule(data: NodeData, blocks: Blocks, rule: Rule) -> Iterator[tuple[str, Json]]:
    """Yield ``(data source, new block)`` for each block that a rule changes."""
    for source in _choose_sources(data, blocks, rule):
        block = find_base_block(data, blocks, source, rule.key[0])
        if not rule.remove or get_block_value(block, rule.key) is not ABSENT:
            yield source, replace_value(block, rule.key[1:], rule.target)


def find_target_sources(data: NodeData, rule: Rule) -> list[str]:
    """Return the data sources of a node that a rule applies to, regardless of other rules."""
    return _choose_sources(data, get_blocks(data.base, rule.key[0]), rule)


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
    if not first_matches:
        # No lookup finds the top-level key yet, so any data source in the hierarchy will do.
        first_matches = [NEW_KEY_SOURCE] if NEW_KEY_SOURCE in data.hierarchy else list(data.hierarchy[-1:])
    return list(dict.fromkeys([*sources_with_key, *first_matches]))


def _find_first_matches(data: NodeData, blocks: Blocks, key: KeyPath) -> list[str]:
    """Return the data sources at which a first-match lookup of the top-level key may stop, perhaps with duplicates."""
    option_sources = []
    if key[0] == CONFIGURATION_KEY and NEW_KEY_SOURCE in data.hierarchy:
        # Fuel rewrites its own files with service options, and runs their readers before a sync can restore ours.
        option_sources.append(NEW_KEY_SOURCE)
    matches = [source for source in data.hierarchy if source in blocks or source in option_sources]
    # A class's or module's file may be the first match for that caller, and so may that of an unresolved level.
    return [*matches[:1], *option_sources, *filter(data.is_read_conditionally, blocks)]


def _find_sources_for_globals(data: NodeData, blocks: Blocks, key: KeyPath) -> list[str]:
    """Return the base file that must get an input of the task ``globals``, which sees no others from Fuel 9.2 on."""
    if key[0] in DERIVED_KEYS and blocks.keys().isdisjoint(BASE_SOURCES):
        # The task must not get a mere part of a block that only other files have, or that is its own default.
        is_whole_block = len(key) == 1 or not (blocks or key[0] in INPUTS_WITH_DEFAULTS)
        if is_whole_block:
            return [source for source in data.hierarchy if source in BASE_SOURCES][-1:]
    if key in OPTIONAL_INPUTS:
        # Fuel leaves this leaf out of the base files, so it goes into the block that the task finds first.
        return [source for source in data.hierarchy if source in BASE_SOURCES and source in blocks][:1]
    return []


def find_base_block(data: NodeData, blocks: Blocks, source: str, key: str) -> JsonOrAbsent:
    """Return the block in ``source``, or else the one that a new block there would hide from a first-match lookup.

    ``blocks`` are those of the top-level ``key``. Service options are always merged, so their blocks hide nothing.
    """
    return blocks.get(find_base_source(data, blocks, source, key), ABSENT)


def find_base_source(data: NodeData, blocks: Blocks, source: str, key: str) -> str:
    """Return the data source of the block that ``find_base_block`` returns, or ``source`` if there is none."""
    if source in blocks or key == CONFIGURATION_KEY:
        return source
    position = data.hierarchy.index(source) if source in data.hierarchy else 0
    return next((lower_source for lower_source in data.hierarchy[position:] if lower_source in blocks), source)


def creates_partial_mapping(data: NodeData, rule: Rule, rules: Iterable[Rule]) -> bool:
    """Return whether a rule on a leaf creates its top-level mapping, given the ``rules`` that are in force with it.

    A lookup by first match then finds that fragment instead of using the manifest's default for the whole mapping.
    """
    top_key = rule.key[0]
    if len(rule.key) == 1 or rule.remove or top_key == CONFIGURATION_KEY or get_blocks(data.base, top_key):
        return False
    return (top_key,) not in {*(other.key for other in rules), *(raw.key for raw in data.raw)}


def find_conflicts(rules: Sequence[Rule]) -> Iterator[tuple[Rule, Rule]]:
    """Yield the pairs of role rules that disagree, the rule with the shorter key first.

    ``rules`` are those in force on one node, in order. A node rule that covers the key settles the disagreement.
    """
    node_keys = [rule.key for rule in rules if rule.scope.kind == "node"]
    role_rules = [rule for rule in rules if rule.scope.kind == "role"]
    for first, second in combinations(role_rules, 2):
        if first.scope == second.scope or not is_prefix(first.key, second.key):
            continue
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


def _compute_value_from_rules(rules: Iterable[Rule], key: KeyPath) -> JsonOrAbsent:
    """Return the value that ``key`` gets if only these rules are applied, in order, to an empty document."""
    document: JsonOrAbsent = {}
    for rule in rules:
        with suppress(NotAMappingError):
            document = replace_value(document, rule.key, rule.target)
    return get_value(document, key)


def _is_already_rendered(data: NodeData, rule: Rule, key: KeyPath) -> bool:
    """Return whether the node's stored blocks already give ``key`` the value that the rule asks for."""
    value = strip_ensure_present(key, get_value(rule.target, key[len(rule.key) :]))
    blocks = get_blocks(data.base, key[0]) | get_blocks(data.rendered, key[0])
    sources = _choose_sources(data, blocks, rule)
    stored_values = (get_block_value(blocks.get(source, ABSENT), key) for source in sources)
    return all(is_json_equal(strip_ensure_present(key, stored_value), value) for stored_value in stored_values)


def _group_by_top_level_key(rules: Iterable[Rule]) -> dict[str, list[Rule]]:
    groups: dict[str, list[Rule]] = {}
    for rule in rules:
        groups.setdefault(rule.key[0], []).append(rule)
    return groups
