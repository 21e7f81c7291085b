"""The state of a key or an override on a node (U25, U29, U32, U34). This module does no I/O and reads no clock.

Only ``compute_key_state`` decides whether a key is pending. It compares what the files should hold with the digests of
what was last seen in them, which ``digest_files`` computes for a sync or the watch.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import reduce

import msgspec

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent, find_changed_paths, is_json_equal
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.lookup import deep_merge
from configdb_sync.core.inventory.keys import get_value, is_overlapping, is_prefix
from configdb_sync.core.overrides.ledger import KeyDigest, compute_digest
from configdb_sync.core.overrides.node_data import Documents, NodeData, RawAddress, RawOverride
from configdb_sync.core.overrides.rendering import (
    Blocks,
    Rendering,
    apply_rules,
    describe_stop,
    get_block_value,
    get_blocks,
)
from configdb_sync.core.overrides.rules import Rule
from configdb_sync.core.overrides.service_options import ServiceOption

NO_OVERRIDE = ""
"""The digest of a key whose override is gone from the files."""

NOT_WRITTEN = "?"
"""The digest of a key that a sync could not read or write in some file. No deployment counts for it."""


class State(StrEnum):
    """The states of a key, an override or a file on a node, the most urgent first. All outputs use these words."""

    FAILED = "failed"
    SYNCING = "syncing"
    PENDING = "pending"
    DRIFTED = "drifted"
    SYNCED = "synced"
    DEPLOYED = "deployed"
    SHADOWED = "shadowed"
    BLOCKED = "blocked"
    MISSING = "missing"
    UNKNOWN = "unknown"
    CURRENT = "current"


class DeploymentState(StrEnum):
    """Whether a node has been deployed since a key was synced."""

    DEPLOYED = "deployed"
    RUNNING = "being deployed"
    WAITING = "not deployed"
    UNKNOWN = "deployment unknown"

    @classmethod
    def _missing_(cls, value: object) -> DeploymentState | None:
        # Up to 0.1.1, this was stored after only some of a node's tasks had run. Services may have kept the old value.
        return cls.WAITING if value == "quick" else None

    @property
    def is_outstanding(self) -> bool:
        """Whether the key is not known to be deployed."""
        return self is not DeploymentState.DEPLOYED


class OriginalLines(StrEnum):
    """Where the lines are that a service's file had before a key was first overridden (U38).

    This is known only from the key's first sync until a direct batch has passed, or until Fuel runs a task on the node.
    """

    PRESERVED = "preserved"
    """In the file, or put aside by the direct batch that is running."""
    RESTORED = "restored"
    """In the file again after a rollback. So removing the override leaves nothing to deploy."""


class KeyDeployment(msgspec.Struct, frozen=True, omit_defaults=True):
    """Whether one key is deployed on one node, as ``core.deploy.tracking`` has found.

    Attributes:
        digest: What the last sync left in the files: one of ``Rendering.digests``, ``NO_OVERRIDE`` or ``NOT_WRITTEN``.
        is_removed: The key's override was removed or has expired.
        since: The first of Nailgun's transactions that follows the sync, and has not been examined. None until
            Nailgun has been asked.
        options: The service options under the key.
        dropped_options: The service options that it no longer has, but that may still be in a service's file.
        is_initial: It has options, and was synced for the node's first deployment, which has not ended (U38).
        original_lines: None if Fuel or a rollout may have replaced them.
        kept_options: The options whose original lines a direct batch has replaced, and left in a copy on the node. They
            are forgotten when Fuel runs a task there, because it might have written other lines (U40).
        former_digest: While the key is not deployed, the ``digest`` that last was.
        read_digests: While the key is not deployed, the digests that Fuel's tasks may have read since.
        fuel_digest: The digest of Fuel's own value, as long as the override has done nothing but repeat it (U40).
        awaits_agent_tasks: A rollout has written its options, and the tasks that then restart Neutron's agents have
            not run since (U37).
    """

    key: KeyPath
    digest: str
    is_removed: bool = False
    state: DeploymentState = DeploymentState.UNKNOWN
    since: int | None = None
    options: frozenset[ServiceOption] = frozenset()
    dropped_options: frozenset[ServiceOption] = frozenset()
    is_initial: bool = False
    original_lines: OriginalLines | None = None
    kept_options: frozenset[ServiceOption] = frozenset()
    former_digest: str = NO_OVERRIDE
    read_digests: frozenset[str] = frozenset()
    fuel_digest: str | None = None
    awaits_agent_tasks: bool = False

    @property
    def deployed_digest(self) -> str:
        """The digest that was last deployed, or ``NO_OVERRIDE``."""
        return self.former_digest if self.state.is_outstanding else self.digest

    @property
    def used_digests(self) -> frozenset[str]:
        """The digests with which the node's services may be running (U39)."""
        return (self.read_digests if self.state.is_outstanding else frozenset()) | {self.deployed_digest}

    @property
    def is_withdrawn(self) -> bool:
        """Whether its override was rolled back and then removed, so that the node is as it was before."""
        return self.original_lines is OriginalLines.RESTORED and self.digest == NO_OVERRIDE

    @property
    def repeats_fuel(self) -> bool:
        """Whether the override has never changed the key, so that a node that is well already runs its value."""
        return self.fuel_digest is not None

    @property
    def is_listed(self) -> bool:
        """False for a removal about which Nailgun has never been asked. Without Nailgun, it would never end."""
        return not self.is_removed or self.since is not None


@dataclass(frozen=True)
class NodeState:
    """The state of an override on one node.

    Attributes:
        cause: What shadows or blocks the override, as a noun phrase.
        winner: The more specific rule or raw override that shadows it, if any.
        deployment: For a synced override, why it does not count as deployed.
        may_be_shadowed: It seems to have an effect, but a part of the hierarchy that was not read may hide it (U33).
        equals_fuel: It changes nothing, because Fuel's own value is the same (U36).
        hides_list_change: It replaces a whole list that Fuel has changed since.
        has_failed: It is blocked because its value has failed a rollout's check (U39).
    """

    state: State
    cause: str | None = None
    winner: Rule | RawAddress | None = None
    deployment: DeploymentState | None = None
    may_be_shadowed: bool = False
    equals_fuel: bool = False
    hides_list_change: bool = False
    has_failed: bool = False

    def __str__(self) -> str:
        return f"{self.state} by {self.cause}" if self.cause else str(self.state)

    @property
    def has_effect(self) -> bool:
        """Whether the node has the value, or gets it at the next sync."""
        return self.state in {State.PENDING, State.SYNCED, State.DEPLOYED}

    @property
    def is_problem(self) -> bool:
        """Whether the override is blocked or shadowed, unless a more specific one wins, which is normal."""
        return self.state in {State.BLOCKED, State.SHADOWED} and self.winner is None


_PENDING = NodeState(State.PENDING)
_SYNCED_STATES = {deployment: NodeState(State.SYNCED, deployment=deployment) for deployment in DeploymentState} | {
    DeploymentState.DEPLOYED: NodeState(State.DEPLOYED),
}


def compute_state(
    rendering: Rendering,
    override: Rule | RawOverride,
    missing_ids: Collection[str] = (),
    deployments: Iterable[KeyDeployment] = (),
) -> NodeState:
    """Return the state of one of a node's rules or raw overrides.

    ``missing_ids`` are the nodes that the last full sync did not find, and ``deployments`` this node's tracked keys.
    """
    if rendering.data.node.id in missing_ids:
        return NodeState(State.MISSING)
    if failure := rendering.stopped.get(override if isinstance(override, Rule) else override.address):
        return NodeState(State.BLOCKED, describe_stop(failure), has_failed=True)
    if isinstance(override, Rule):
        blocked_or_shadowed = _get_blocked_or_shadowed_state(rendering, override)
        blocked_or_shadowed = blocked_or_shadowed or _get_overruled_option_state(rendering, override)
    else:
        blocked_or_shadowed = _get_raw_shadowed_state(rendering, override)
    if blocked_or_shadowed:
        return blocked_or_shadowed
    state = compute_key_state(rendering, override.key, deployments)
    documents = rendering.data.values, rendering.effective
    if is_json_equal(*(_get_values_by_source(get_blocks(files, override.key[0]), override.key) for files in documents)):
        state = replace(state, equals_fuel=True)
    if isinstance(override, Rule) and find_hidden_list_sources(rendering, override):
        state = replace(state, hides_list_change=True)
    gaps = rendering.data.find_unread_gaps(rendering.effective, override.key[0])
    return replace(state, may_be_shadowed=True) if gaps else state


def find_hidden_list_sources(rendering: Rendering, rule: Rule) -> set[str]:
    """Return the data sources in which a rule keeps Fuel's change of a list from the node (U32)."""
    return {
        source
        for source, key, rule_digest, _ in rendering.data.ledger.changed_lists
        if key in rule.lists
        and rule_digest == rule.review_digest
        and is_json_equal(get_value(rendering.effective, (source, *key)), rule.lists[key])
        and not is_json_equal(get_value(rendering.data.values, (source, *key)), rule.lists[key])
    }


def compute_key_state(rendering: Rendering, key: KeyPath, deployments: Iterable[KeyDeployment]) -> NodeState:
    """Return whether a key's effective values are pending, synced or deployed, even if something shadows them."""
    if find_pending_sources(rendering, key):
        return _PENDING
    entry = next((entry for entry in deployments if entry.key == key), None)
    if entry is None or entry.digest != rendering.digests.get(key):
        return _SYNCED_STATES[DeploymentState.UNKNOWN]
    return _SYNCED_STATES[entry.state]


def compute_key_states(rendering: Rendering, deployments: Collection[KeyDeployment] = ()) -> dict[KeyPath, NodeState]:
    """Return the state of each overridden key, and of each whose override is gone but may still be in use.

    The latter is pending while the files have its old value, and then synced until the node is deployed.
    """
    undeployed = {entry.key: _SYNCED_STATES[entry.state] for entry in deployments if entry.state.is_outstanding}
    states = {}
    for key in sorted({*rendering.targets, *undeployed, *(entry.key for entry in rendering.data.ledger.synced)}):
        state = compute_key_state(rendering, key, deployments)
        if key in rendering.targets or state is _PENDING:
            states[key] = state
        elif key in undeployed:
            states[key] = undeployed[key]
    return states


def list_pending_keys(rendering: Rendering) -> frozenset[KeyPath]:
    """Return the keys for which a sync has yet to write an override to a node's files, or remove one from them."""
    return frozenset(key for key, state in compute_key_states(rendering).items() if state is _PENDING)


def find_pending_sources(rendering: Rendering, key: KeyPath) -> list[str]:
    """Return the data sources in which a key was not seen with its effective value.

    The node's values in ConfigDB prove nothing about its files: they may have come from Nailgun or another tool.
    """
    seen = [entry for entry in rendering.data.ledger.synced if is_prefix(entry.key, key)]
    sources = {*rendering.targets.get(key, ()), *(entry.data_source for entry in seen if entry.key == key)}
    # The key may have been seen as part of a larger override, such as a raw one that its rule has replaced.
    confirmed_sources = {
        entry.data_source for entry in seen if entry == _digest_key(rendering.effective, entry.key, entry.data_source)
    }
    return [
        source
        for source in sorted(sources)
        if source not in confirmed_sources
        # Readers of ConfigDB must get the value too. On tuning-box, another tool's PUT drops the rendered blocks.
        or not is_json_equal(
            get_value(rendering.stored, (source, *key)), get_value(rendering.effective, (source, *key))
        )
    ]


def digest_files(rendering: Rendering, files: Documents, unread_sources: Collection[str] = ()) -> frozenset[KeyDigest]:
    """Return what a node's files hold for the overridden keys, and for removed overrides until they are gone.

    A data source that is neither in ``files`` nor in ``unread_sources`` has no file.
    """
    overridden = {(key, source) for key, sources in rendering.targets.items() for source in sources}
    digests = set()
    for key, source in overridden.union((entry.key, entry.data_source) for entry in rendering.data.ledger.synced):
        entry = KeyDigest(key, source, NOT_WRITTEN) if source in unread_sources else _digest_key(files, key, source)
        if (key, source) in overridden or entry != _digest_key(rendering.effective, key, source):
            digests.add(entry)
    return frozenset(digests)


def _digest_key(documents: Documents, key: KeyPath, source: str) -> KeyDigest:
    return KeyDigest(key, source, compute_digest(get_value(documents, (source, *key))))


def _get_values_by_source(blocks: Blocks, key: KeyPath) -> dict[str, Json]:
    return {source: value for source, block in blocks.items() if (value := get_block_value(block, key)) is not ABSENT}


def _get_blocked_or_shadowed_state(rendering: Rendering, rule: Rule) -> NodeState | None:
    """Return the blocked or shadowed state of a rule, or None if the rule takes effect."""
    if rule in rendering.blocked:
        return NodeState(State.BLOCKED, rendering.blocked[rule])
    return (
        _find_shadow_of_later_rule(rendering, rule)
        or _find_shadow_of_unread_file(rendering, rule)
        or _find_shadow_of_other_source(rendering, rule)
    )


def _find_shadow_of_later_rule(rendering: Rendering, rule: Rule) -> NodeState | None:
    """Return the shadowed state of a rule if later rules leave nothing of its effect.

    A node's rule ``a.x = 3`` shadows ``a.x = 1`` for all nodes. It does not shadow ``a = {x: 1, y: 2}``, as long as
    that rule still changes ``y``.
    """
    data, top_key = rendering.data, rule.key[0]
    rules = rendering.applied[top_key]
    later_rules = [other for other in rules[rules.index(rule) + 1 :] if is_overlapping(other.key, rule.key)]
    if not later_rules:
        return None
    if top_key == CONFIGURATION_KEY:
        # The effective data has the implied `ensure: present`, which would count as a difference below.
        blocks, _ = apply_rules(data, top_key, rules)
    else:
        blocks = get_blocks(rendering.effective, top_key)
    results = _look_up_first_and_merged(data, blocks, rule.key)
    first_match_value, _ = results
    covering_rules = [other for other in later_rules if is_prefix(other.key, rule.key)]
    if not covering_rules and is_json_equal(first_match_value, rule.target):
        return None  # The later rules only repeat parts of its value.
    blocks_without_rule, _ = apply_rules(data, top_key, [other for other in rules if other != rule])
    if not is_json_equal(results, _look_up_first_and_merged(data, blocks_without_rule, rule.key)):
        return None  # A part of its value still reaches the node.
    winner = (covering_rules or later_rules)[-1]
    return NodeState(State.SHADOWED, str(winner), winner)


def _find_shadow_of_unread_file(rendering: Rendering, rule: Rule) -> NodeState | None:
    """Return the shadowed state of a rule whose key Hiera finds first in a file that is not synced."""
    # Only the top-level keys of an unread file are known, so whether it hides a part of a mapping is not.
    if len(rule.key) == 1 and not isinstance(rule.target, dict | list):
        for gap in rendering.data.find_unread_gaps(rendering.effective, rule.key[0]):
            if gap.unread_file is not None:
                return NodeState(State.SHADOWED, f"{gap.unread_file}, which is not a data source")
    return None


def _find_shadow_of_other_source(rendering: Rendering, rule: Rule) -> NodeState | None:
    """Return the shadowed state of a rule that is limited to one data source, if a lookup prefers another."""
    if rule.data_source is None:
        return None  # Such a rule is rendered into every data source that could hide it.
    blocks = get_blocks(rendering.effective, rule.key[0])
    first_match_winner, merge_winner = _find_hiding_sources(rendering.data, blocks, rule.data_source, rule.key)
    if first_match_winner and merge_winner:
        return NodeState(State.SHADOWED, first_match_winner)
    if merge_winner:
        return NodeState(State.SHADOWED, f"{merge_winner} in merging lookups")
    # No task reads the options of services by first match.
    if first_match_winner and rule.key[0] != CONFIGURATION_KEY:
        return NodeState(State.SHADOWED, f"{first_match_winner} in first-match lookups")
    return None


def _get_overruled_option_state(rendering: Rendering, rule: Rule) -> NodeState | None:
    """Return the shadowed state of a rule whose values all lose to ``ensure: absent``, or the reverse (U38)."""
    state = None
    for path, leaf in rule.option_parameters.items():
        ensure_key = (*path[:-1], "ensure")
        source = rendering.find_first_source(ensure_key)
        if source is None:
            return None
        if path == ensure_key and leaf == "absent" and (winner := rendering.implied.get((source, path))):
            state = NodeState(State.SHADOWED, str(winner), winner)
        elif path[-1] == "value" and get_value(rendering.effective[source], ensure_key) == "absent":
            rules = reversed(rendering.applied[CONFIGURATION_KEY])
            winner = next((other for other in rules if other.option_parameters.get(ensure_key) == "absent"), None)
            # Rules of equal rank contradict each other, which is a problem and not an intended exception.
            is_intended = winner is not None and winner.outranks(rule)
            cause = str(winner or f"ensure: absent in {source}")
            state = NodeState(State.SHADOWED, cause, winner if is_intended else None)
        else:
            return None
    return state


def _get_raw_shadowed_state(rendering: Rendering, override: RawOverride) -> NodeState | None:
    """Return the shadowed state of a raw override, or None if the override takes effect."""
    data, (source, _, top_key) = rendering.data, override.address
    if override.hidden_by is not None:
        deeper_address = RawAddress(source, override.hidden_by, top_key)
        if any(other.address == deeper_address for other in data.raw):
            return NodeState(State.SHADOWED, f"the raw override {deeper_address.location}", deeper_address)
        return NodeState(State.SHADOWED, f"the value {deeper_address.location}")
    for rule in reversed(rendering.applied.get(top_key, ())):
        if rule.key == override.key and rule.data_source in {None, source}:
            return NodeState(State.SHADOWED, str(rule), rule)
    blocks = get_blocks(rendering.effective, top_key)
    keys = find_changed_paths(data.values[source].get(top_key, {}), override.value, (top_key,))
    hiding_sources = [_find_hiding_sources(data, blocks, source, key) for key in keys]
    # A raw override counts as shadowed only if neither kind of lookup sees any part of it.
    if hiding_sources and all(
        first_match_winner and merge_winner for first_match_winner, merge_winner in hiding_sources
    ):
        first_match_winner, _ = hiding_sources[0]
        return NodeState(State.SHADOWED, first_match_winner)
    return None


def _look_up_first_and_merged(data: NodeData, blocks: Blocks, key: KeyPath) -> list[JsonOrAbsent]:
    """Return the results of a first-match lookup and of a deep merge, without interpolation."""
    values = [get_block_value(blocks[source], key) for source in data.hierarchy if source in blocks]
    existing_values = [value for value in values if value is not ABSENT]
    return [values[0], reduce(deep_merge, existing_values)] if existing_values else [ABSENT, ABSENT]


def _find_hiding_sources(data: NodeData, blocks: Blocks, source: str, key: KeyPath) -> tuple[str | None, str | None]:
    """Return the causes that hide the value in ``source`` from a first-match lookup and from a merging lookup."""
    if source not in data.hierarchy:
        cause = None if data.is_read_conditionally(source) else f"hiera.yaml, which does not list {source}"
        return cause, cause
    values = _get_values_by_source(blocks, key)
    expected_value = values.get(source, ABSENT)
    first_match, merged_value = _look_up_first_and_merged(data, blocks, key)
    other_sources = [name for name in data.hierarchy if name in blocks and name != source]
    differing_sources = (
        name for name in other_sources if name in values and not is_json_equal(values[name], expected_value)
    )
    return (
        None if is_json_equal(first_match, expected_value) else other_sources[0],
        None if is_json_equal(merged_value, expected_value) else next(differing_sources, None),
    )
