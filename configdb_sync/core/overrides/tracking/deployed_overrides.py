"""Find the overrides that a node is using, by value, so that a hold can copy them.

The deployment tracker identifies a key's overrides only by a digest. Before a sync writes a node's files, it therefore
stores the overrides with their digests, as *versions*. A version is deleted when the tracker no longer refers to it.

This module performs no I/O.
"""

import logging
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property

import msgspec

from configdb_sync.basics.common.jsonvalues import compress_json, decompress_json
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import get_value, overlaps_any
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.failures import FailedChange
from configdb_sync.core.overrides.model.holds import Copies
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import ALL_NODES, Rule, build_keeping_rule
from configdb_sync.core.overrides.render.node_data import Documents, NodeData
from configdb_sync.core.overrides.render.rendering import Rendering, render, render_overrides
from configdb_sync.core.overrides.store.conversion import convert_version
from configdb_sync.core.overrides.tracking.pending import find_pending_sources
from configdb_sync.core.overrides.tracking.states import NO_OVERRIDE, NOT_WRITTEN, KeyDeployment, TrackedNode

_LOG = logging.getLogger(__name__)


@dataclass(frozen=True)
class OverrideVersion:
    """A node's overrides of one key and of all keys inside it, with their ``KeyDeployment.digest`` by key.

    Nested keys share a version, because the digest of a mapping depends on the rules for the keys inside it.
    """

    digests: frozenset[tuple[KeyPath, str]]
    copies: Copies

    def applies_to(self, node: Node) -> bool:
        """Return whether a node can have this version. Nodes with the same values may have different rules."""
        return all(override.scope.matches(node) for override in self.copies.rules)

    def encode(self) -> bytes:
        """Serialize the version for the state database."""
        return compress_json(msgspec.to_builtins(self))


def list_versions(rendering: Rendering) -> list[OverrideVersion]:
    """Return the versions of the overrides that a rendering applies."""
    digests = rendering.digests
    overrides_by_root: dict[KeyPath, list[Rule]] = defaultdict(list)
    for override in rendering.used_rules:
        if override.key in digests:
            parents = (override.key[:length] for length in range(1, len(override.key) + 1))
            overrides_by_root[next(key for key in parents if key in digests)].append(override)
    return [
        OverrideVersion(frozenset((entry.key, digests[entry.key]) for entry in overrides), Copies.build(overrides))
        for overrides in overrides_by_root.values()
    ]


def decode_versions(bodies: Mapping[int, bytes]) -> dict[int, OverrideVersion]:
    """Deserialize the stored versions by row number. A damaged row is treated as missing."""
    versions = {}
    for number, body in bodies.items():
        try:
            versions[number] = msgspec.convert(convert_version(decompress_json(body)), OverrideVersion)
        except ValueError, msgspec.ValidationError:
            _LOG.info("the stored overrides in row %d are damaged", number)
    return versions


def select_needed(versions: Mapping[int, OverrideVersion], nodes: Collection[TrackedNode]) -> set[int]:
    """Return the numbers of the versions that the tracker refers to, unless a later row has the same version."""
    entries = {entry for node in nodes for entry in node.keys}
    digests = {(entry.key, digest) for entry in entries for digest in (entry.digest, entry.former_digest)}
    digests.update((entry.key, digest) for entry in entries for digest in entry.read_digests)
    # The tracker forgets a key once its removal is deployed, but an unverified removal may still have to be reverted.
    unverified_keys = {key.key for node in nodes if node.unverified for key in node.unverified.keys}
    newest = {}
    for number, version in sorted(versions.items()):
        if all(key in unverified_keys for key, _ in version.digests - digests):
            newest[version.digests, tuple(override.id for override in version.copies.rules)] = number
    return set(newest.values())


@dataclass(frozen=True)
class DeployedOverrides:
    """Looks up the overrides behind the deployment tracker's digests.

    Attributes:
        load_versions: See ``TrackedNodeStore.load_versions``. It is called at most once.
        load_written_values: Returns the overridden top-level values in a node's files as of its last sync, by node ID.
        missing: The IDs of the nodes, by key, for which a lookup found no version and used the files instead.
    """

    rule_set: RuleSet
    now: datetime
    tracked: Mapping[str, TrackedNode]
    load_versions: Callable[[], Mapping[int, bytes]]
    load_written_values: Callable[[str], Documents]
    missing: dict[KeyPath, set[str]] = field(default_factory=lambda: defaultdict(set), init=False)

    def get_tracked(self, node_id: str) -> TrackedNode:
        """Return a node's tracking data, which is empty if it has none."""
        return self.tracked.get(node_id, TrackedNode())

    def render_in_use(self, data: NodeData, keys: Collection[KeyPath], failures: Sequence[FailedChange]) -> Rendering:
        """Render the overrides that overlap ``keys`` and that the node's services are using.

        A value that Fuel's tasks have read counts as used, even if no rollout has checked it. A failed value counts
        only where it is deployed and has not failed.
        """
        failed = {pair for change in failures for pair in change.digests}
        failed_here = {pair for change in failures if data.node.id in change.node_ids for pair in change.digests}
        # If a key is in the files but not tracked, its digest is unknown.
        used = dict.fromkeys((entry.key for entry in data.synced_digests), NOT_WRITTEN)
        for entry in self.get_tracked(data.node.id).keys:
            digests = (digest for digest in self._list_used(entry, failed) if (entry.key, digest) not in failed_here)
            used[entry.key] = next(digests, NO_OVERRIDE)
        # The tracker has forgotten a key whose removal is deployed, even if the removal has then failed.
        for key in {key for key, digest in failed_here if digest == NO_OVERRIDE} - used.keys():
            used[key] = next(iter(self._versions.get(key, ())), NO_OVERRIDE)
        return self.render(data, keys, used)

    def render(self, data: NodeData, keys: Collection[KeyPath], digests: Mapping[KeyPath, str]) -> Rendering:
        """Render the overrides that overlap ``keys`` and have these digests, or else those in the node's files."""
        pairs = set(digests.items())
        overrides: list[Rule] = []
        for key, digest in digests.items():
            if digest == NO_OVERRIDE or not overlaps_any(key, keys):
                continue
            versions = self._versions.get(key, {}).get(digest, ())
            if own_versions := [version for version in versions if version.applies_to(data.node)]:
                closest = min(own_versions, key=lambda version: (len(version.digests - pairs), -len(version.digests)))
                overrides += (override for override in closest.copies.rules if override.key == key)
            else:
                overrides += self._find_in_files(data, key, digest)
        return render_overrides(data, overrides)

    def _list_used(self, entry: KeyDeployment, failed: Collection[tuple[KeyPath, str]]) -> list[str]:
        """Return the digests that a node may be using for a key, the most recent first, and then that of its files."""
        known_digests = [entry.digest, *self._versions.get(entry.key, ()), NO_OVERRIDE]
        read_digests = entry.read_digests - {NOT_WRITTEN}
        digests = [digest for digest in known_digests if digest in read_digests and (entry.key, digest) not in failed]
        if entry.digest == entry.deployed_digest:
            digests.insert(0, entry.digest)
        return [*digests, entry.former_digest, entry.digest]

    def _find_in_files(self, data: NodeData, key: KeyPath, digest: str) -> Iterator[Rule]:
        """Yield overrides for a key whose version is not on record: a known rule, or else the values in the files.

        This is needed after the state database was lost, for example.
        """
        synced = {entry.data_source: entry.digest for entry in data.synced_digests if entry.key == key}
        known_rules = (*self.rule_set.leaves, *self.rule_set.former_rules)
        rules = [rule for rule in known_rules if rule.key == key and rule.scope.matches(data.node)]
        for rule in rules:
            is_in_files = digest == NOT_WRITTEN and {*synced.values()} == {compute_digest(rule.target)}
            if is_in_files or render_overrides(data, [rule]).digests.get(key) == digest:
                yield rule
                return
        rendering = render(data, self.rule_set, self.now)
        if rendering.digests.get(key) != digest:
            self.missing[key].add(data.node.id)
        if not find_pending_sources(rendering, key):
            # A raw block may be tracked as a whole, under its top-level key.
            for rule in rendering.used_rules:
                if rule.key == key or (rule.scope.is_level and rule.key[:1] == key):
                    yield rule
            return
        written = self.load_written_values(data.node.id)
        scope, reason = rules[0].scope if rules else ALL_NODES, "the value that was in the node's file"
        for source in synced:
            if key[0] in written.get(source, {}):
                value = get_value(written[source], key)
                yield build_keeping_rule(scope, source, key, value, self.now, author="configdb-sync", reason=reason)

    @cached_property
    def _versions(self) -> Mapping[KeyPath, Mapping[str, Iterable[OverrideVersion]]]:
        """The stored versions by key and digest, newest first."""
        versions: dict[KeyPath, dict[str, list[OverrideVersion]]] = defaultdict(lambda: defaultdict(list))
        for version in decode_versions(self.load_versions()).values():
            for key, digest in version.digests:
                versions[key][digest].append(version)
        return versions
