"""Detect changes that Fuel applies to existing nodes outside a rollout, and check those nodes afterward.

Every Fuel deployment applies all overrides that are not held. A change that reaches a node this way is *unverified*,
because no rollout has checked it. It is monitored in three steps:

1. The ``main`` stage records the running daemons with a single request, and notifies the operator.
2. After the ``post`` stage, a background job checks these daemons, and holds the change if any is down. If the
   deployment fails before that stage, ``watch`` reports the outage and ``deploy`` holds the change.
3. ``deploy`` checks the daemons again before planning, because a daemon may not read an option until it restarts days
   later.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from msgspec.structs import replace

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.wording import format_names, format_node_ids, sanitize_line
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.basics.hiera.option_consumers import list_affected_programs
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.show.revert_instructions import find_last_change
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.plan.hold_editor import KeyDigests
from configdb_sync.core.overrides.tracking.states import KeyDeployment, TrackedNode, UnverifiedChange, UnverifiedKey
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.health import get_program, is_daemon
from configdb_sync.fuel.nodes.readiness import get_item_kind


def list_unverified_keys(node: TrackedNode) -> list[UnverifiedKey]:
    """Return the changes that Fuel is about to apply to a node and that no rollout has checked.

    The result is empty for a node's first deployment.
    """
    known_keys = {key.key: key for key in (node.unverified.keys if node.unverified else ())}
    keys = []
    for entry in () if node.is_new else node.keys:
        known = known_keys.get(entry.key)
        if entry.is_unverified and (known is None or known.digest != entry.digest):
            keys.append(UnverifiedKey(entry.key, entry.digest, _list_programs(entry)))
        elif known and (entry.is_unverified or entry.dropped_options):
            # Fuel never removes an option from its file, so a daemon can still read a value that was unset or held.
            keys.append(known)
    return keys


def _list_programs(entry: KeyDeployment) -> frozenset[str] | None:
    options = entry.options | entry.dropped_options
    if not options or any(option.resource_type not in OPTION_FILES for option in options):
        return None
    return frozenset(program for option in options for program in list_affected_programs(*option))


def _may_affect(key: UnverifiedKey, item: str) -> bool:
    # Skip the database credential and bridge checks. They test a configuration file that may not be in use yet.
    is_service = is_daemon(item) or get_item_kind(item) in {"apache", "api", "dhcp", "router", "volume"}
    return is_service and (key.programs is None or get_program(item) in key.programs)


def _select_daemons(keys: Collection[UnverifiedKey], marks: Mapping[str, str]) -> dict[str, str]:
    return {item: mark for item, mark in marks.items() if any(_may_affect(key, item) for key in keys)}


def describe_unverified_keys(keys: Iterable[tuple[Node, KeyPath]], rule_set: RuleSet, masker: Masker) -> str:
    """Return the notification text for unverified ``(node, key)`` pairs. It includes authors but not values."""
    authors_by_key: dict[KeyPath, set[str]] = defaultdict(set)
    node_ids = set()
    for node, key in keys:
        node_ids.add(node.id)
        change = find_last_change(rule_set.history, node, key)
        rule_authors = {rule.author for rule in rule_set.leaves if rule.key == key and rule.scope.matches(node)}
        authors_by_key[key] |= {change.author} if change else rule_authors
    implied_keys = {key for rule in rule_set.rules for origin, key in rule.implied if origin in authors_by_key}
    implied_keys -= {leaf.key for rule in rule_set.rules for leaf in rule.own_leaves}
    changes = format_names(
        sanitize_line(f"{format_key(masker.mask_path(key))} (by {', '.join(sorted(authors)) or 'another tool'})")
        for key, authors in sorted(authors_by_key.items())
        if key not in implied_keys
    )
    return f"this deployment applies changes that no rollout has verified on {format_node_ids(node_ids)}: {changes}"


def find_likely_causes(changes: Mapping[str, UnverifiedChange], down: Mapping[str, frozenset[str]]) -> KeyDigests:
    """Return the keys that probably caused an outage and should be held.

    ``changes`` contains the changes that Fuel deployed outside a rollout, and ``down`` contains the daemons that are
    down. Both are keyed by node ID.

    New keys are suspected first, so that a typo does not hold options that were already working. A key is *new* if no
    health check has passed since the node received it.

    - If a new key can affect a daemon that is down, all new keys are returned.
    - Otherwise, the older keys that can affect the daemon are returned.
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
class UnverifiedChangeChecker:
    """Monitors the daemons affected by changes that Fuel deployed outside a rollout.

    Its methods may raise ``BusError`` or ``StateError``.
    """

    tracker: DeploymentTracker
    journal: RolloutJournal
    health: HealthMonitor

    def record_baseline(self, keys: Mapping[str, Collection[UnverifiedKey]]) -> None:
        """Record the daemons that are running on each node, together with the keys that no rollout has checked.

        This method does not wait for the daemons to stabilize.
        """
        self.health.begin_watching(keys)
        earlier, down = self.tracker.list_unverified(), self.journal.load().stopped_services
        changes = {}
        for node_id, node_keys in keys.items():
            marks = dict(self.health.get_sample(node_id).healthy)
            if node_id in earlier and not earlier[node_id].is_checked:
                # The previous deployment has not reached its last stage, and may have killed a daemon already.
                marks |= earlier[node_id].daemons
            # Exclude daemons that are already down, so that their crashes are not attributed to the correction.
            marks = {item: mark for item, mark in marks.items() if item not in down.get(node_id, ())}
            changes[node_id] = UnverifiedChange(tuple(node_keys), _select_daemons(node_keys, marks))
        self.tracker.record_unverified(changes)

    def record_outages(self, changes: Mapping[str, UnverifiedChange]) -> dict[str, frozenset[str]]:
        """Check the daemons that unverified changes may affect, and record any outages in the rollout journal.

        Nodes that pass are marked as checked.

        If a daemon went down, the newly installed nodes are checked for the same outage. They cannot be checked
        independently, because there is no record of which daemons should be running on them.

        Returns:
            The daemons that are crashing or have stopped, by node ID.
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
        self.tracker.record_unverified(checked)
        return down

    def _build_checked_change(self, node_id: str, node: TrackedNode) -> UnverifiedChange | None:
        """Return the record to keep for a node that passed its check, or None.

        Only daemons that read changed service options are still monitored. Other keys cannot cause harm without another
        deployment.
        """
        undeployed_keys = {entry.key for entry in node.keys if entry.state.is_outstanding}
        recorded_keys = node.unverified.keys if node.unverified else ()
        keys = tuple(replace(key, is_new=False) for key in recorded_keys if key.key in undeployed_keys)
        daemons = _select_daemons([key for key in keys if key.programs], self.health.get_sample(node_id).healthy)
        return UnverifiedChange(keys, daemons, is_checked=True) if keys else None
