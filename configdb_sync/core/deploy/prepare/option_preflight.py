"""Run preflight checks of the planned service options on the nodes, before any restart.

This module queries the nodes, and ``preflight_results`` evaluates their responses.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.core.deploy.plan import ChangedKey, NodeChanges, PlanOptions, RolloutPlan
from configdb_sync.core.deploy.prepare.file_checks import find_file_errors
from configdb_sync.core.deploy.prepare.old_and_new_values import add_option_facts
from configdb_sync.core.deploy.prepare.preflight_results import (
    FileReplies,
    Replies,
    add_endangered_files,
    add_preflight_problems,
    add_skipped_keys,
    classify_changes,
    drop_keys,
    list_option_queries,
    select_overridden,
)
from configdb_sync.core.overrides.validate.option_warning_cache import update_name_problems
from configdb_sync.errors import BusError
from configdb_sync.fuel.nodes.option_definitions import OptionQuery
from configdb_sync.fuel.nodes.option_facts import OptionInspection, OptionQueries
from configdb_sync.fuel.nodes.services import NodeServices


@dataclass
class PlanOptionCheck:
    """Builds rollout plans that include preflight results. Unreachable nodes only produce a warning.

    Attributes:
        services: Access to the services on the nodes, or None if the nodes are local directories.
        skipped_keys: The keys that the last plan skipped because they are already in use or have no effect, by node ID.
    """

    inspect_options: Callable[[OptionQueries], OptionInspection]
    services: NodeServices | None
    load_masker: Callable[[], Masker]
    cache_file: Path
    is_dry_run: bool
    skipped_keys: dict[str, tuple[ChangedKey, ...]] = field(default_factory=dict, init=False)
    _replies: Replies = field(default_factory=lambda: Replies({}, {}), init=False, repr=False)

    def plan(
        self, nodes: Sequence[NodeChanges], build: Callable[[Sequence[NodeChanges]], RolloutPlan], options: PlanOptions
    ) -> RolloutPlan:
        """Return a rollout plan that includes the errors and warnings from the preflight checks.

        ``build`` is called twice: first to find the nodes to query, and then to plan with their responses.
        """
        due_ids = build(nodes).keys.keys()
        due = {changes.node.id: changes for changes in nodes if changes.node.id in due_ids}
        replies = self._query_nodes(due)
        settled, ignored, planned = {}, {}, dict(due)
        for node_id in replies.inspection:
            facts = replies.get_facts(node_id)
            planned[node_id], settled[node_id], ignored[node_id] = classify_changes(due[node_id], facts, options)
        self.skipped_keys = {node_id: settled[node_id] + ignored[node_id] for node_id in replies.inspection}
        plan = build([planned.get(changes.node.id, changes) for changes in nodes])
        if replies.inspection:
            masker = self.load_masker()
            problems = update_name_problems(
                self.cache_file, select_overridden(replies.inspection, due), dry_run=self.is_dry_run
            )
            plan = add_preflight_problems(plan, due, replies, problems, masker)
            plan = add_option_facts(plan, replies.inspection, masker, planned)
        return add_skipped_keys(add_endangered_files(plan, self._read_files(plan)), settled, ignored)

    def hide_skipped_keys(self, changes: NodeChanges) -> NodeChanges:
        """Return a node's changes without the keys that the last plan skipped.

        A plan skips a key if the daemons already use its value, or if the value would have no effect. If the key's
        override has changed since the plan was built, the key is kept in the result.
        """
        effects = {key.effect for key in self.skipped_keys.get(changes.node.id, ())}
        return drop_keys(changes, [key for key in changes.keys if key.effect in effects])

    def _query_nodes(self, nodes: Mapping[str, NodeChanges]) -> Replies:
        queries = {node_id: group for node_id, changes in nodes.items() if (group := list_option_queries(changes))}
        # A rollout plans again after its first sync, usually with the same options.
        if queries != self._replies.queries:
            replies = Replies(queries, self._validate_originals(self.inspect_options(queries), nodes))
            with suppress(BusError):
                facts = {node_id: replies.get_facts(node_id) for node_id in replies.inspection}
                errors = list(find_file_errors(self.services, facts)) if self.services else []
                replies = replies._replace(file_errors=errors)
            self._replies = replies
        return self._replies

    def _validate_originals(self, inspection: OptionInspection, nodes: Mapping[str, NodeChanges]) -> OptionInspection:
        """Extend the inspection results by validating the original option values that would be restored."""
        originals: dict[str, list[OptionQuery]] = defaultdict(list)
        for node_id, node_facts in inspection.items():
            for query, facts in node_facts.items():
                if query.name in nodes[node_id].kept_options and facts.original:
                    originals[node_id].append(query._replace(texts=facts.original))
        for node_id, node_facts in self.inspect_options(originals).items():
            inspection[node_id] |= {query._replace(texts=()): facts for query, facts in node_facts.items()}
        return inspection

    def _read_files(self, plan: RolloutPlan) -> FileReplies:
        """Read the service configuration files on the nodes that will run Fuel tasks.

        MCollective errors are ignored.
        """
        task_ids = [node_id for batch in plan.batches if not batch.is_direct for node_id in batch.node_ids]
        if self.services is not None and not plan.is_noop:
            with suppress(BusError):
                return self.services.read_files(dict.fromkeys(task_ids, dict.fromkeys(OPTION_FILES, ())))
        return {}
