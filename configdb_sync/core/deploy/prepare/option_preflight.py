"""Ask the nodes of a plan about its options, before anything restarts (U38, U40). ``preflight_results`` decides."""

from __future__ import annotations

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
    add_objections,
    add_skipped_keys,
    drop_keys,
    judge_changes,
    list_questions,
    select_wanted,
)
from configdb_sync.core.overrides.option_warning_cache import update_name_problems
from configdb_sync.errors import BusError
from configdb_sync.fuel.nodes.option_definitions import OptionQuestion
from configdb_sync.fuel.nodes.option_facts import OptionQuestions, Survey
from configdb_sync.fuel.nodes.services import NodeServices


@dataclass
class PlanOptionCheck:
    """Makes the plans of one rollout. If the nodes cannot be asked, that is only a warning.

    Attributes:
        services: None if the nodes are directories.
        skipped_keys: By node ID, the keys that the last plan has found to need no batch, or to have no effect.
    """

    survey: Callable[[OptionQuestions], Survey]
    services: NodeServices | None
    load_masker: Callable[[], Masker]
    cache_file: Path
    is_dry_run: bool
    skipped_keys: dict[str, tuple[ChangedKey, ...]] = field(default_factory=dict, init=False)
    _replies: Replies = field(default_factory=lambda: Replies({}, {}), init=False, repr=False)

    def plan(
        self, nodes: Sequence[NodeChanges], build: Callable[[Sequence[NodeChanges]], RolloutPlan], options: PlanOptions
    ) -> RolloutPlan:
        """Return what ``build`` makes of the nodes once those in its batches have been asked, with their objections."""
        due_ids = build(nodes).keys.keys()
        due = {changes.node.id: changes for changes in nodes if changes.node.id in due_ids}
        replies = self._ask(due)
        settled, ignored, planned = {}, {}, dict(due)
        for node_id in replies.survey:
            facts = replies.get_facts(node_id)
            planned[node_id], settled[node_id], ignored[node_id] = judge_changes(due[node_id], facts, options)
        self.skipped_keys = {node_id: settled[node_id] + ignored[node_id] for node_id in replies.survey}
        plan = build([planned.get(changes.node.id, changes) for changes in nodes])
        if replies.survey:
            masker = self.load_masker()
            problems = update_name_problems(
                self.cache_file, select_wanted(replies.survey, due), dry_run=self.is_dry_run
            )
            plan = add_objections(plan, due, replies, problems, masker)
            plan = add_option_facts(plan, replies.survey, masker, planned)
        return add_skipped_keys(add_endangered_files(plan, due, self._read_files(plan)), settled, ignored)

    def hide_skipped_keys(self, changes: NodeChanges) -> NodeChanges:
        """Return a node's changes without the ``skipped_keys``, unless their overrides have changed again."""
        effects = {key.effect for key in self.skipped_keys.get(changes.node.id, ())}
        return drop_keys(changes, [key for key in changes.keys if key.effect in effects])

    def _ask(self, nodes: Mapping[str, NodeChanges]) -> Replies:
        questions = {node_id: group for node_id, changes in nodes.items() if (group := list_questions(changes))}
        # A rollout plans again after its first sync, usually with the same options.
        if questions != self._replies.questions:
            replies = Replies(questions, self._judge_originals(self.survey(questions), nodes))
            with suppress(BusError):
                facts = {node_id: replies.get_facts(node_id) for node_id in replies.survey}
                errors = list(find_file_errors(self.services, facts)) if self.services else []
                replies = replies._replace(file_errors=errors)
            self._replies = replies
        return self._replies

    def _judge_originals(self, survey: Survey, nodes: Mapping[str, NodeChanges]) -> Survey:
        """Return a survey in which the services have also judged the original lines that would come back."""
        trials: dict[str, list[OptionQuestion]] = defaultdict(list)
        for node_id, node_facts in survey.items():
            for question, facts in node_facts.items():
                if question.name in nodes[node_id].kept_options and facts.original:
                    trials[node_id].append(question._replace(texts=facts.original))
        for node_id, node_facts in self.survey(trials).items():
            survey[node_id] |= {question._replace(texts=()): facts for question, facts in node_facts.items()}
        return survey

    def _read_files(self, plan: RolloutPlan) -> FileReplies:
        """Return the services' files on the nodes that will run tasks, as far as they can be read."""
        task_ids = [node_id for batch in plan.batches if not batch.is_direct for node_id in batch.node_ids]
        if self.services is not None and not plan.is_noop:
            with suppress(BusError):
                return self.services.read_files(dict.fromkeys(task_ids, dict.fromkeys(OPTION_FILES, ())))
        return {}
