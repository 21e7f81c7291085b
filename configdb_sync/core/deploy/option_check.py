"""Check the service options of a plan against the installed services, before anything restarts (U38)."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import NamedTuple

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.wording import group_by_line
from configdb_sync.core.deploy.plan import NodeChanges, RolloutPlan
from configdb_sync.core.deploy.plan_values import add_option_facts
from configdb_sync.core.overrides.option_cache import update_name_problems
from configdb_sync.core.overrides.option_check import collect_warnings, describe_rejection
from configdb_sync.core.overrides.service_options import ServiceOption, is_same_option
from configdb_sync.fuel.nodes.option_descriptions import OptionQuestion
from configdb_sync.fuel.nodes.option_survey import OptionFacts, OptionQuestions, Survey

_REJECTION_HINT = "correct or remove the override"


class _OptionVerdict(NamedTuple):
    questions: OptionQuestions
    warnings: Sequence[str] = ()
    errors: Sequence[str] = ()
    survey: Survey | None = None


@dataclass
class PlanOptionCheck:
    """Adds the services' objections to the plans of one rollout. If they cannot be asked, that is only a warning."""

    survey: Callable[[OptionQuestions], Survey]
    load_masker: Callable[[], Masker]
    cache_file: Path
    is_dry_run: bool
    _verdict: _OptionVerdict = field(default_factory=lambda: _OptionVerdict({}), init=False, repr=False)

    def add_to(self, plan: RolloutPlan, nodes: Sequence[NodeChanges]) -> RolloutPlan:
        """Return the plan with warnings and errors. Only the nodes in its batches count."""
        planned_ids = plan.keys.keys()
        planned = {changes.node.id: changes for changes in nodes if changes.node.id in planned_ids}
        questions = {
            node_id: [OptionQuestion(*option, wanted.texts) for option, wanted in changes.wanted_options.items()]
            for node_id, changes in planned.items()
            if any(wanted.texts for wanted in changes.wanted_options.values())
        }
        # A rollout plans again after its first sync, usually with the same options.
        if questions != self._verdict.questions:
            self._verdict = self._judge(questions, planned)
        _, warnings, errors, survey = self._verdict
        plan = add_option_facts(plan, survey, self.load_masker()) if survey else plan
        return replace(plan, warnings=(*plan.warnings, *warnings), errors=(*plan.errors, *errors))

    def _judge(self, questions: OptionQuestions, nodes: Mapping[str, NodeChanges]) -> _OptionVerdict:
        survey, masker = self.survey(questions), self.load_masker()
        name_problems = update_name_problems(self.cache_file, survey, dry_run=self.is_dry_run)
        warnings = [
            (node_id, warning.message)
            for warning, node_ids in collect_warnings(survey, name_problems, masker).items()
            for node_id in node_ids
        ]
        errors = []
        for node_id, node_facts in survey.items():
            for question, facts in node_facts.items():
                if not facts.description.is_rejected:
                    continue
                key = nodes[node_id].wanted_options[ServiceOption(*question.name)].key
                message = describe_rejection(key, question, facts, masker)
                if _may_be_way_back(nodes[node_id], question, facts):
                    warnings.append((node_id, message))
                else:
                    errors.append((node_id, f"{message}; {_REJECTION_HINT}"))
        return _OptionVerdict(questions, list(group_by_line(warnings)), list(group_by_line(errors)), survey)


def _may_be_way_back(changes: NodeChanges, question: OptionQuestion, facts: OptionFacts) -> bool:
    """Return whether a node needs a repair, or has had a rejected value all along. A service may never use the option.

    Once the key is synced, the line proves nothing: Fuel may have written it without restarting the service. That does
    not apply to the value that was last deployed, which is synced again as soon as its successor has failed.
    """
    is_line_proof = any(key.is_pending or key.was_deployed for key in changes.keys if question.name in key.options)
    has_value = is_same_option(facts.lines.get(question.title, ()), question.texts)
    return bool(changes.condition.down) or (is_line_proof and has_value)
