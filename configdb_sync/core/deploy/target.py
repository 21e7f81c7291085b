"""Run the planning steps for the nodes that were selected for a rollout."""

from collections.abc import Callable, Collection, Mapping
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass, replace
from functools import partial

from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.plan import NodeChanges, NodeCondition, PlanOptions, RolloutPlan
from configdb_sync.core.deploy.prepare.batching import build_plan
from configdb_sync.core.deploy.prepare.changed_keys import ChangeFinder
from configdb_sync.core.deploy.prepare.edited_files import ManualEditFinder
from configdb_sync.core.deploy.prepare.option_preflight import PlanOptionCheck
from configdb_sync.core.deploy.prepare.service_starts import add_health_warnings
from configdb_sync.core.deploy.show.revert_instructions import find_causes
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.holds import HoldSummary
from configdb_sync.core.overrides.plan.request import HoldRequest
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.errors import BusError


@dataclass(frozen=True)
class RolloutSelection:
    """Implements ``RolloutTarget`` for the nodes that the operator selected.

    Attributes:
        node_ids: The selected nodes, or None for all nodes.
        transactions: Access to Nailgun transactions, or None if Nailgun is not configured.
    """

    node_ids: Collection[str] | None
    options: PlanOptions
    finder: ChangeFinder
    transactions: FuelTransactions | None
    option_check: PlanOptionCheck
    edit_finder: ManualEditFinder
    open_view: Callable[[], AbstractContextManager[OverrideView]]
    change_holds: Callable[[HoldRequest], HoldSummary]
    refresh: Callable[[], None]

    def preview(self) -> RolloutPlan:
        """Return the plan for a dry run, with warnings about anything that would prevent Fuel from running it now."""
        plan = self.plan(use_representatives=True)
        if (services := self.option_check.services) and not plan.is_noop:
            with suppress(BusError):
                plan = add_health_warnings(plan, services.check_health(plan.keys))
        if self.transactions is None:
            return replace(plan, is_deployed_known=False)
        return replace(plan, warnings=(*self.transactions.list_warnings(plan), *plan.warnings))

    def plan(self, *, use_representatives: bool = False) -> RolloutPlan:
        """Return a rollout plan for the changes that are not deployed yet."""
        nodes = self._find_changes(None, self.options, with_values=True, use_representatives=use_representatives)
        environment_id = self.finder.tracker.environment_id
        build = partial(build_plan, environment_id, selected_ids=self.node_ids, options=self.options)
        plan = self.option_check.plan(list(nodes.values()), build, self.options)
        return self.edit_finder.add_edits(plan)

    def find_changes(self, node_ids: Collection[str]) -> Mapping[str, NodeChanges]:
        """Return the undeployed changes of the given nodes, by node ID.

        Changes that are held on a node are omitted. For example, a change that failed earlier is included only after
        a retry has freed the node's batch.
        """
        nodes = self._find_changes(node_ids, replace(self.options, is_retry=False))
        return {
            node_id: replace(self.option_check.hide_skipped_keys(changes), edits=self.edit_finder.get_edits(node_id))
            for node_id, changes in nodes.items()
        }

    def _find_changes(
        self, node_ids: Collection[str] | None, options: PlanOptions, **flags: bool
    ) -> Mapping[str, NodeChanges]:
        with self.open_view() as view:
            if self.transactions is None:
                inventory = view.inventory
                found_ids = [node.id for node in inventory.nodes if node.id not in inventory.missing_ids]
                conditions = dict.fromkeys(found_ids, NodeCondition())
            else:
                conditions = self.transactions.find_conditions()
            if node_ids is not None:
                conditions = {node_id: conditions[node_id] for node_id in node_ids if node_id in conditions}
            nodes = self.finder.find(view, conditions, options=options, **flags)
            return {changes.node.id: changes for changes in nodes}

    def find_causes(self, keys: Collection[tuple[str, KeyPath]]) -> list[Change]:
        """Return the history entries to undo in order to revert the given ``(node ID, key)`` pairs."""
        with self.open_view() as view:
            nodes = {node.id: node for node in view.inventory.nodes}
            node_keys = [(nodes[node_id], key) for node_id, key in keys if node_id in nodes]
            return find_causes(view.read_rules().history, node_keys, view.now)
