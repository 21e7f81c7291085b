"""Render rules into a node's override documents.

ConfigDB can only replace entire top-level keys, which are called *blocks*. A rendered block is a copy of the node's
current block with the rules applied, so keys without a rule keep their current values from Fuel.

Raw overrides above the node's level are also copied to the node's level, because ConfigDB would otherwise prefer the
node's values.

This module performs no I/O.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cache, cached_property
from itertools import combinations

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.basics.hiera.layers import BASE_SOURCES
from configdb_sync.core.inventory.keys import NotAMappingError, get_value, is_overlapping, is_prefix, replace_value
from configdb_sync.core.overrides.model.failures import ChangedLeaf, ChangedValue
from configdb_sync.core.overrides.model.holds import HeldChanges, apply_holds
from configdb_sync.core.overrides.model.ledger import Ledger, compute_digest
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Override, Rule, select_active_rules
from configdb_sync.core.overrides.options.node_services import is_service_missing
from configdb_sync.core.overrides.options.service_options import PRESENT, strip_ensure_present
from configdb_sync.core.overrides.render.derived_values import DERIVED_KEYS, INPUTS_WITH_DEFAULTS, OPTIONAL_INPUTS
from configdb_sync.core.overrides.render.node_data import Documents, NodeData, RawOverride
from configdb_sync.errors import ConcurrentChangeError

NEW_KEY_SOURCE = "override/node"
"""The data source that receives service options and new top-level keys."""

type Blocks = dict[str, Json]
"""The values of one top-level key, by data source."""


@dataclass(frozen=True)
class Rendering:
    """The result of rendering one node.

    Attributes:
        rules: The rules in the order in which they are applied, including the copies in holds, followed by the rules in
            ``ignored``.
        overrides: The blocks to store at the node's level. A block that would change nothing is omitted.
        blocked: The rules that could not be applied, each with the reason.
        implied: The ``ensure: present`` parameters that were added to service options automatically. Each
            ``(data source, key)`` pair maps to the rule that caused the addition.
        held: The changes that holds keep from the node.
        ignored: The current overrides that are not applied because of a hold.
        held_data: On a held node, ``data`` with the raw overrides that were applied.
    """

    data: NodeData
    rules: tuple[Rule, ...]
    overrides: Documents = field(repr=False)
    blocked: Mapping[Rule, str]
    implied: Mapping[tuple[str, KeyPath], Rule] = field(default_factory=dict)
    held: HeldChanges = field(default_factory=HeldChanges)
    ignored: frozenset[Override] = frozenset()
    held_data: NodeData | None = None

    @property
    def used_overrides(self) -> list[Override]:
        """The raw overrides and rules that the rendering is based on, including blocked rules and copies."""
        return [*(self.held_data or self.data).visible_raw, *(rule for rule in self.rules if rule not in self.ignored)]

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
        return _group_by_top_level_key(rules)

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
        data = self.held_data or self.data
        for override in data.visible_raw:
            is_inherited = override.address.levels != data.node.levels
            if not (is_inherited and is_for_missing_service(data, override)):
                parts[override.key].add((override.data_source, f"{override.data_source}:{override.digest}"))
        for rule in self.rules:
            for source in () if rule in self.ignored else find_target_sources(data, rule):
                value = self.get_declared_value(source, rule.key)
                # A blocked rule is normally not in the files. The exception is a rule that was already applied when a
                # conflict arose.
                is_rendered = rule.key[0] in self.overrides.get(source, {})
                if rule not in self.blocked or (
                    is_rendered and not is_json_equal(value, get_value(data.base, (source, *rule.key)))
                ):
                    parts[rule.key].add((source, f"{rule.data_source or ''}:{compute_digest(value)}"))
        return parts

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

    def assume_stored(self, ledger: Ledger) -> Rendering:
        """Return a copy of the rendering that behaves as if its blocks and ``ledger`` were already stored."""
        return replace(self, data=replace(self.data, rendered=self.overrides, ledger=ledger))

    def is_changed(self, source: str) -> bool:
        """Return whether a data source's rendered blocks differ from the stored ones."""
        return not is_json_equal(self.data.rendered.get(source, {}), self.overrides.get(source, {}))

    def is_block_changed(self, source: str, key: str) -> bool:
        """Return whether one rendered block differs from the stored block."""
        return not is_json_equal(get_value(self.data.rendered, (source, key)), get_value(self.overrides, (source, key)))

    def update_document(self, source: str, document: Document) -> dict[str, Json]:
        """Return the node's override document with the rendered blocks updated and the raw overrides unchanged.

        Raises ``ConflictError`` if someone else has changed a rendered block since the node's data was read.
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
    """Apply the rules that are active at ``now`` to a node's base values and inherited overrides.

    A rule that cannot be applied is reported as blocked instead of raising an error. For the keys that are held on the
    node, the copies in the holds are applied instead of the current overrides.

    Rules on different top-level keys never affect each other. Rules on the same top-level key are applied from the
    widest scope to the narrowest, so the most specific rule wins. For example::

        value in astute       nova: {state_path: /var/lib/nova, db_password: x}
        rule for all nodes    nova.state_path = /srv
        rule for this node    nova.state_path = /ssd
        rendered block        nova: {state_path: /ssd, db_password: x}
    """
    current = render_overrides(data, [*data.raw, *select_active_rules(rule_set.rules, data.node, now)])
    holds = [hold for hold in rule_set.holds if data.node.id not in hold.free_ids]
    kept = {*apply_holds(current.used_overrides, holds, data.node)} if holds else None
    if kept is None or kept == {*current.used_overrides}:
        return current
    held, unstoppable = _render_held(current, kept)
    # Only a key with another digest is a change that `deploy` can roll out. A new reason, for example, is not.
    differing_keys = {override.key for override in kept.symmetric_difference(current.used_overrides)}
    keys = {key for key in differing_keys if current.digests.get(key) != held.digests.get(key)}
    keys.update(raw.key for raw in unstoppable)
    previous = render_overrides(data, kept) if unstoppable else held
    failed_values = {
        value: change.failure
        for change in rule_set.failures
        # Check the stored flag again. If the correction was a temporary rule, it may have expired since.
        if not change.is_corrected or all(map(current.has, change.values))
        for value in change.values
        if current.introduces(value, previous)
    }
    return replace(held, held=HeldChanges.build(holds, keys, failed_values, unstoppable)) if keys else current


def render_overrides(data: NodeData, overrides: Collection[Override]) -> Rendering:
    """Render a node as if it had exactly these rules and raw overrides, regardless of holds and expiry."""
    overrides = [override for override in overrides if data.keys is None or override.key[0] in data.keys]
    raw = tuple(raw for raw in overrides if isinstance(raw, RawOverride) and raw.data_source in data.values)
    data = data if raw == data.raw else replace(data, raw=raw)
    rules = [rule for rule in overrides if isinstance(rule, Rule) and not is_for_missing_service(data, rule)]
    rules.sort(key=lambda rule: rule.precedence)
    blocks, blocked, implied = _build_blocks(data, rules)
    return Rendering(data, tuple(rules), _omit_needless_blocks(data, blocks), blocked, implied)


def _render_held(current: Rendering, kept: Collection[Override]) -> tuple[Rendering, list[RawOverride]]:
    """Render the overrides that a held node keeps. Also return the current raw overrides that reach it anyway.

    ConfigDB applies raw overrides itself, so an ignored one must be hidden by a block at the node's level. This is
    impossible in two cases:

    - The override adds a new top-level key. A block can replace a key's value, but cannot remove the key.
    - The override is stored at the node's own level, so the block would overwrite it.
    """
    data, held = current.data, render_overrides(current.data, kept)

    def find_block(raw: RawOverride) -> JsonOrAbsent:
        block = find_base_block(data, get_blocks(held.effective, raw.address.key), raw.data_source, raw.address.key)
        return {} if block is ABSENT and raw.address.key == CONFIGURATION_KEY else block  # Service options are merged.

    ignored_raw = [raw for raw in data.visible_raw if raw not in kept]
    unstoppable = [raw for raw in ignored_raw if raw.address.levels == data.node.levels or find_block(raw) is ABSENT]
    if unstoppable:
        taken = {(raw.data_source, raw.key) for raw in unstoppable}
        others = (other for other in kept if isinstance(other, Rule) or (other.data_source, other.key) not in taken)
        held = render_overrides(data, [*others, *unstoppable])
    blocks = {(source, key): block for source, document in held.overrides.items() for key, block in document.items()}
    blocks |= {(raw.data_source, raw.address.key): find_block(raw) for raw in (*ignored_raw, *held.data.raw)}
    ignored = frozenset(current.used_overrides).difference(kept, unstoppable)
    rules = (*held.rules, *(rule for rule in current.rules if rule in ignored))
    overrides = _omit_needless_blocks(data, blocks)
    return replace(held, data=data, rules=rules, overrides=overrides, ignored=ignored, held_data=held.data), unstoppable


def is_for_missing_service(data: NodeData, override: Override) -> bool:
    """Return whether an override only sets options of services that are not on the node.

    Such an override does not apply to the node.
    """
    if override.key[0] != CONFIGURATION_KEY:
        return False
    names = override.key[1:2] or (override.target if isinstance(override.target, dict) else ())
    return bool(names) and all(is_service_missing(name, data.missing_types) for name in names)


def _omit_missing_services(data: NodeData, blocks: Mapping[tuple[str, str], Json]) -> dict[tuple[str, str], Json]:
    """Remove the overrides for services that are not on the node from the ``configuration`` blocks.

    Entries that Fuel wrote are kept.
    """
    new_blocks = dict(blocks)
    for (source, key), block in blocks.items():
        if key == CONFIGURATION_KEY and isinstance(block, dict):
            for name in block:
                if is_service_missing(name, data.missing_types):
                    base_entry = get_value(data.values, (source, key, name))
                    new_blocks[source, key] = replace_value(new_blocks[source, key], (name,), base_entry)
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
    return _omit_missing_services(data, new_blocks), blocked, implied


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


def _omit_needless_blocks(data: NodeData, blocks: Mapping[tuple[str, str], Json]) -> Documents:
    """Group the blocks into documents, omitting blocks that would not change the node's effective data."""
    unrendered = data.compute_effective({})
    documents: dict[str, dict[str, Json]] = defaultdict(dict)
    for (source, key), block in blocks.items():
        if not is_json_equal(block, get_value(unrendered, (source, key))):
            documents[source][key] = block
    return dict(documents)


def _find_implied_keys(data: NodeData, blocks: Blocks, rules: Sequence[Rule]) -> dict[tuple[str, KeyPath], Rule]:
    """Return the data sources and keys where ``ensure: present`` must be added to options that ``rules`` set.

    Without this parameter, an ``ensure: absent`` in another file or in a manifest would prevent the option from being
    written. An ``ensure`` that is set explicitly by a rule is kept, unless the rule that sets the value has a higher
    rank. The rules must already have been applied to ``blocks``.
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


def apply_rules(data: NodeData, key: str, rules: Iterable[Rule]) -> tuple[Blocks, dict[Rule, str]]:
    """Apply the rules for one top-level key, in the given order.

    Returns the resulting blocks by data source, and a mapping from each rule that could not be applied to the reason.
    """
    blocks = get_blocks(data.base, key)
    failures = {}
    for rule in rules:
        if rule.remove and len(rule.key) == 1:
            failures[rule] = "ConfigDB, which cannot remove a top-level key"
        elif rule.data_source is not None and rule.data_source not in data.values:
            failures[rule] = f"the missing data source {rule.data_source}"
        elif not data.hierarchy and not rule.remove and not _choose_sources(data, blocks, rule):
            failures[rule] = "a hiera.yaml that lists no data source"
        elif not blocks and (path := _find_hidden_file(data, rule)):
            failures[rule] = f"{path}, which has the rest of {format_key([key])} but is not a data source"
        else:
            try:
                blocks |= dict(_apply_rule(data, blocks, rule))
            except NotAMappingError:
                failures[rule] = "a list or scalar on its key path"
    return blocks, failures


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
    if len(rule.key) == 1 or rule.remove or top_key == CONFIGURATION_KEY or get_blocks(data.base, top_key):
        return False
    return (top_key,) not in {*(other.key for other in rules), *(raw.key for raw in data.raw)}


def find_conflicts(rules: Sequence[Rule]) -> Iterator[tuple[Rule, Rule]]:
    """Yield pairs of rules that give the same key different values for two of a node's roles.

    ``rules`` must be the node's active rules, sorted by precedence. If one rule sets a parent key of the other
    (``rabbit`` and ``rabbit.user``), it comes first in the pair.

    There is no conflict if a rule for the node itself also sets the key, because it takes precedence over both roles.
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
    """Return whether the node's stored blocks already contain the rule's value for ``key``."""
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
