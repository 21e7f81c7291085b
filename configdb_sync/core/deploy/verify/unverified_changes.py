"""Notice when Fuel gives a change to deployed nodes without a rollout, and check those nodes afterward (U42).

Fuel's deployments apply every override that is not blocked. So that this never goes unnoticed:

1. The stage ``main`` notes which daemons are running, in one request, and the operator is notified.
2. The background job after the stage ``post`` compares the daemons with that, and blocks the change if one is down.
   If the deployment fails before that stage, the watch reports the outage, and ``deploy`` blocks the change.
3. ``deploy`` compares them again before it plans, because a daemon may read an option only when it restarts days later.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from msgspec.structs import replace

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import format_names, natural_sort_key, sanitize_line
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.basics.hiera.option_consumers import list_affected_programs
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.show.revert_instructions import find_last_change
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.attempts import KeyDigests
from configdb_sync.core.overrides.rules import RuleSet
from configdb_sync.core.overrides.tracking.states import KeyDeployment, TrackedNode, UntriedChange, UntriedKey
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.health import get_program, is_daemon
from configdb_sync.fuel.nodes.readiness import get_item_kind


def list_untried_keys(node: TrackedNode) -> list[UntriedKey]:
    """Return the changes that Fuel's tasks are about to read on a node, unless this is its first deployment."""
    known_keys = {key.key: key for key in (node.untried.keys if node.untried else ())}
    keys = []
    for entry in () if node.is_new else node.keys:
        known = known_keys.get(entry.key)
        if entry.is_untried and (known is None or known.digest != entry.digest):
            keys.append(UntriedKey(entry.key, entry.digest, _list_readers(entry)))
        elif known and (entry.is_untried or entry.dropped_options):
            # Fuel never removes an option's line, so a daemon can still read one that has been unset or blocked.
            keys.append(known)
    return keys


def _list_readers(entry: KeyDeployment) -> frozenset[str] | None:
    options = entry.options | entry.dropped_options
    if not options or any(option.resource_type not in OPTION_FILES for option in options):
        return None
    return frozenset(program for option in options for program in list_affected_programs(*option))


def _may_affect(key: UntriedKey, item: str) -> bool:
    # The items for database credentials and bridges are left out. They judge a file, which no daemon may have read yet.
    is_service = is_daemon(item) or get_item_kind(item) in {"apache", "api", "dhcp", "router", "volume"}
    return is_service and (key.programs is None or get_program(item) in key.programs)


def _select_daemons(keys: Collection[UntriedKey], marks: Mapping[str, str]) -> dict[str, str]:
    return {item: mark for item, mark in marks.items() if any(_may_affect(key, item) for key in keys)}


def describe_untried_keys(keys: Iterable[tuple[Node, KeyPath]], rule_set: RuleSet, masker: Masker) -> str:
    """Return the text of the notification about some keys, each given with a node. It has authors, but no values."""
    authors_by_key: dict[KeyPath, set[str]] = defaultdict(set)
    node_ids = set()
    for node, key in keys:
        node_ids.add(node.id)
        change = find_last_change(rule_set.history, node, key)
        rule_authors = {rule.author for rule in rule_set.rules if rule.key == key and rule.scope.matches(node)}
        authors_by_key[key] |= {change.author} if change else rule_authors
    changes = format_names(
        sanitize_line(f"{format_key(masker.mask_path(key))} (by {', '.join(sorted(authors)) or 'another tool'})")
        for key, authors in sorted(authors_by_key.items())
    )
    nodes = format_node_ids(sorted(node_ids, key=natural_sort_key))
    return f"this deployment applies changes to {nodes} that no rollout has tried there: {changes}"


def find_likely_causes(changes: Mapping[str, UntriedChange], down: Mapping[str, frozenset[str]]) -> KeyDigests:
    """Return the keys to block, given the untried changes and the daemons that are ``down``, both by node ID.

    The new keys of a deployment stay together. An older key has passed a check, and is blamed only if no new one can be
    the cause. Otherwise, one typo would take away all the options that a cloud has been running with.
    """
    suspects = {
        key
        for node_id, items in down.items()
        for key in changes[node_id].keys
        if any(_may_affect(key, item) for item in items)
    }
    if any(key.is_new for key in suspects):
        suspects = {key for change in changes.values() for key in change.keys if key.is_new}
    return {
        node_id: {key.key: key.digest for key in change.keys if key in suspects} for node_id, change in changes.items()
    }


@dataclass(frozen=True)
class UntriedChecker:
    """Watches the daemons that untried changes may harm. Its methods raise ``BusError`` and ``StateError``."""

    tracker: DeploymentTracker
    journal: RolloutJournal
    health: HealthMonitor

    def record_baseline(self, keys: Mapping[str, Collection[UntriedKey]]) -> None:
        """Store the untried keys of some nodes, by node ID, with the daemons that run there now. It does not wait."""
        self.health.begin_watching(keys)
        earlier, down = self.tracker.list_untried(), self.journal.load().stopped_services
        changes = {}
        for node_id, node_keys in keys.items():
            marks = dict(self.health.get_sample(node_id).healthy)
            if node_id in earlier and not earlier[node_id].is_checked:
                # The previous deployment has not reached its last stage, and may have killed a daemon already.
                marks |= earlier[node_id].daemons
            # A correction must not be blamed for the crashes that it is meant to end.
            marks = {item: mark for item, mark in marks.items() if item not in down.get(node_id, ())}
            changes[node_id] = UntriedChange(tuple(node_keys), _select_daemons(node_keys, marks))
        self.tracker.record_untried(changes)

    def record_outages(self, changes: Mapping[str, UntriedChange]) -> dict[str, frozenset[str]]:
        """Check the daemons of some nodes. Add those that crash or have died to the journal, and return them.

        Both mappings are by node ID. Only a healthy node counts as checked. The nodes that Fuel has just installed had
        no daemons before, so they are searched only for those that the others have lost.
        """
        results = self.health.find_crashed({node_id: change.daemons for node_id, change in changes.items()})
        down = {node_id: items for node_id, items in results.items() if not isinstance(items, NodeError)}
        outages = dict(down)
        if lost_items := frozenset(item for items in down.values() for item in items):
            new_ids = self.tracker.list_new_ids()
            self.health.begin_watching(new_ids)
            stopped = {node_id: self.health.get_sample(node_id).stopped & lost_items for node_id in new_ids}
            outages |= {node_id: items for node_id, items in stopped.items() if items}
        entry = self.journal.load()
        outages = {node_id: items.union(entry.stopped_services.get(node_id, ())) for node_id, items in outages.items()}
        self.journal.replace_stopped(entry, {**entry.stopped_services, **outages})

        tracked = self.tracker.load()
        checked = {
            node_id: self._build_checked_change(node_id, tracked.get(node_id, TrackedNode()))
            for node_id in changes.keys() - results.keys()
        }
        self.tracker.record_untried(checked)
        return down

    def _build_checked_change(self, node_id: str, node: TrackedNode) -> UntriedChange | None:
        """Return what to remember about a healthy node. Only an option can still do harm without another deployment."""
        undeployed_keys = {entry.key for entry in node.keys if entry.state.is_outstanding}
        recorded_keys = node.untried.keys if node.untried else ()
        keys = tuple(replace(key, is_new=False) for key in recorded_keys if key.key in undeployed_keys)
        daemons = _select_daemons([key for key in keys if key.programs], self.health.get_sample(node_id).healthy)
        return UntriedChange(keys, daemons, is_checked=True) if keys else None
