"""Validate the service options of a change on the nodes before the change is stored (U38).

This module controls the flow. ``option_validation`` turns the nodes' responses into errors and warnings.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TypeVar

from configdb_sync.basics.common.jsonvalues import is_json_equal
from configdb_sync.core.overrides import option_validation
from configdb_sync.core.overrides.option_warning_cache import read_name_problems, update_name_problems
from configdb_sync.core.overrides.results import ChangeResult, OverrideStatus, RemovedOverride
from configdb_sync.core.overrides.rules import Change, Rule
from configdb_sync.core.overrides.validation import InvalidRuleError
from configdb_sync.core.overrides.warnings import OverrideWarning, WarningKind
from configdb_sync.fuel.nodes.option_definitions import OptionQuestion
from configdb_sync.fuel.nodes.option_facts import (
    OptionFacts,
    OptionQuestions,
    Survey,
)

ResultT = TypeVar("ResultT", bound=ChangeResult)


def check_and_change(
    change: Callable[..., ResultT],
    ask: Callable[[OptionQuestions], Survey],
    cache_file: Path,
    *,
    can_ask: bool,
    dry_run: bool,
) -> ResultT:
    """Call ``change(dry_run=...)``, and add the warnings about its options and their old values to the result.

    Once the nodes have replied, ``change`` also gets the ``secret_options`` for its ``OverrideEditor``.
    Raises ``InvalidRuleError``, before anything is stored, if a service rejects a new value.
    """
    # The nodes are asked about a dry run, because a stage would have to wait for the lock of the real change.
    needs_trial = can_ask and not dry_run
    result = change(dry_run=dry_run or needs_trial)
    questions = defaultdict(list)
    for status, question in _iter_questions(result.statuses):
        for node_id in status.nodes:
            questions[node_id].append(question)
    survey = ask(questions)
    warnings = _check_values(result, survey)
    secret_options = option_validation.find_secret_options(survey, result.masker)
    if needs_trial or secret_options:
        result = change(dry_run=dry_run, secret_options=secret_options)
    name_problems = update_name_problems(cache_file, survey, dry_run=dry_run)
    warnings |= option_validation.collect_warnings(survey, name_problems, result.masker)
    return replace(
        result,
        warnings={**result.warnings, **warnings},
        value_changes=tuple(option_validation.add_old_values(result.value_changes, survey, result.masker)),
    )


def add_last_warnings(statuses: Sequence[OverrideStatus], cache_file: Path) -> list[OverrideStatus]:
    """Return the overrides with what the last checks have said about their options' names. No node is asked."""
    problems = read_name_problems(cache_file)

    def add_warnings(status: OverrideStatus) -> OverrideStatus:
        names = [option_validation.format_option(question) for _, question in _iter_questions([status])]
        messages = (problems.get(node_id, {}).get(name) for name in names for node_id in status.nodes)
        return replace(status, warnings=(*status.warnings, *dict.fromkeys(filter(None, messages))))

    return list(map(add_warnings, statuses))


def _iter_questions(statuses: Sequence[OverrideStatus]) -> Iterator[tuple[OverrideStatus, OptionQuestion]]:
    for status in statuses:
        if not isinstance(status.override, RemovedOverride):
            for question in option_validation.list_questions(status.key, status.override.value):
                yield status, question


def _has_new_value(rule: Rule, change: Change | None) -> bool:
    """Return whether a change does more to a rule than, for example, hand it over to a file."""
    if change is None or rule not in change.added:
        return False
    return not any(old.id == rule.id and is_json_equal(old.target, rule.target) for old in change.removed)


def _check_values(result: ChangeResult, survey: Survey) -> dict[OverrideWarning, list[str]]:
    """Raise ``InvalidRuleError`` for rejected new values. Return warnings for stored ones, and those without a node."""
    warnings: dict[OverrideWarning, list[str]] = {}
    errors = []
    for status, question in _iter_questions(result.statuses):
        if question.texts and not status.nodes:
            facts = OptionFacts(problem="it applies to no known node")
            message = f"{status.override} was not checked: {facts.problem}"
            warnings[OverrideWarning(WarningKind.OPTION_UNCHECKED, status.key, message)] = []
            for warning in option_validation.find_reference_warnings(question, facts, result.masker):
                warnings[warning] = []
        if node_ids := [node_id for node_id in status.nodes if survey[node_id][question].description.is_rejected]:
            facts = survey[node_ids[0]][question]
            message = option_validation.describe_rejection(status.key, question, facts, result.masker)
            if isinstance(status.override, Rule) and _has_new_value(status.override, result.change):
                errors.append(message)
            else:
                warnings[OverrideWarning(WarningKind.OPTION_VALUE, status.key, message)] = node_ids
    if errors:
        raise InvalidRuleError("; ".join(dict.fromkeys(errors)), hint="give a value of that type; nothing was changed")
    return warnings
