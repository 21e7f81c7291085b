"""Check new service option values against the services on the nodes before storing a change.

This module controls the flow. ``option_validation`` turns the nodes' responses into errors and warnings.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Protocol

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.jsonvalues import is_json_equal
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.report.results import ChangeResult, OverrideStatus, RemovedOverride
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind
from configdb_sync.core.overrides.validate import option_validation
from configdb_sync.core.overrides.validate.option_warning_cache import read_name_problems, update_name_problems
from configdb_sync.core.overrides.validate.values import InvalidRuleError
from configdb_sync.fuel.nodes.option_definitions import OptionQuery
from configdb_sync.fuel.nodes.option_facts import OptionInspection, OptionQueries


class InspectableNodes(Protocol):
    """The nodes that can check service options, and the file in which their warnings are kept."""

    @property
    def cache_file(self) -> Path:
        """The path of the file in which warnings about service options are cached."""

    @property
    def can_inspect(self) -> bool:
        """Whether the nodes run services that can be queried."""

    def inspect_options(self, queries: OptionQueries) -> OptionInspection:
        """Return what each node reports about the options, or why it cannot."""


class _UncheckedOptionsError(Exception):
    """Interrupts a change before it is stored. The argument is its preview."""


def check_and_change[ResultT: ChangeResult](
    change: Callable[..., ResultT], nodes: InspectableNodes, *, dry_run: bool, check_unchanged: bool
) -> ResultT:
    """Apply a change, after the services on the nodes have checked the options that it sets.

    Args:
        change: Performs the change, and passes its keyword arguments to its ``OverrideEditor``. If the nodes have to be
            queried, the first call is interrupted, because it holds the environment lock and would delay a stage.
        check_unchanged: Query the nodes even if every option keeps its value.

    Returns:
        The result of ``change``, extended with option warnings and the options' old values.

    Raises:
        InvalidRuleError: A service rejects a new value. Nothing has been stored.
    """

    def needs_check(preview: ChangeResult) -> bool:
        statuses = (status for status, _ in _iter_queries(preview.statuses))
        return any(check_unchanged or _has_new_value(status.override, preview.change) for status in statuses)

    def stop_if_unchecked(preview: ChangeResult) -> None:
        if needs_check(preview) and nodes.can_inspect:
            raise _UncheckedOptionsError(preview)

    try:
        result = change(confirm=stop_if_unchecked)
    except _UncheckedOptionsError as interruption:
        result = interruption.args[0]
    if not needs_check(result):
        return result
    status_queries = _iter_queries(result.statuses)
    queries = group_pairs((node_id, query) for status, query in status_queries for node_id in status.nodes)
    inspection = nodes.inspect_options(queries)
    warnings = _check_values(result, inspection)
    if nodes.can_inspect:
        secret_options = option_validation.find_secret_options(inspection, result.masker)
        result = change(secret_options=secret_options, inspection=inspection)
    name_problems = update_name_problems(nodes.cache_file, inspection, dry_run=dry_run)
    warnings |= option_validation.collect_warnings(inspection, name_problems, result.masker)
    return replace(
        result,
        warnings={**result.warnings, **warnings},
        value_changes=tuple(option_validation.add_old_values(result.value_changes, inspection, result.masker)),
    )


def add_last_warnings(statuses: Sequence[OverrideStatus], cache_file: Path) -> list[OverrideStatus]:
    """Return the statuses, adding any cached warnings about service option names. No node is contacted."""
    problems = read_name_problems(cache_file)

    def add_warnings(status: OverrideStatus) -> OverrideStatus:
        names = [option_validation.format_option(query) for _, query in _iter_queries([status])]
        messages = (problems.get(node_id, {}).get(name) for name in names for node_id in status.nodes)
        return replace(status, warnings=(*status.warnings, *dict.fromkeys(filter(None, messages))))

    return list(map(add_warnings, statuses))


def _iter_queries(statuses: Sequence[OverrideStatus]) -> Iterator[tuple[OverrideStatus, OptionQuery]]:
    for status in statuses:
        if not isinstance(status.override, RemovedOverride):
            for query in option_validation.list_option_queries(status.key, status.override.value):
                yield status, query


def _has_new_value(rule: Rule | RemovedOverride, change: Change | None) -> bool:
    """Return whether a change sets a new value for a rule, rather than only changing metadata such as its manager."""
    if change is None or isinstance(rule, RemovedOverride) or rule not in change.shown.added:
        return False
    return not any(old.id == rule.id and is_json_equal(old.target, rule.target) for old in change.shown.removed)


def _check_values(result: ChangeResult, inspection: OptionInspection) -> dict[OverrideWarning, list[str]]:
    """Raise ``InvalidRuleError`` if a service rejects a new value.

    Returns:
        Warnings for rejected values that were already stored, and for overrides that could not be checked because they
            apply to no node.
    """
    warnings: dict[OverrideWarning, list[str]] = {}
    errors = []
    for status, query in _iter_queries(result.statuses):
        if query.texts and not status.nodes:
            message = f"{status.override} was not checked: it applies to no known node"
            warnings[OverrideWarning(WarningKind.OPTION_UNCHECKED, status.key, message)] = []
        if node_ids := [node_id for node_id in status.nodes if inspection[node_id][query].description.is_unreadable]:
            facts = inspection[node_ids[0]][query]
            message = option_validation.describe_rejection(status.key, query, facts, result.masker)
            if _has_new_value(status.override, result.change):
                errors.append(message)
            else:
                warnings[OverrideWarning(WarningKind.OPTION_VALUE, status.key, message)] = node_ids
    if errors:
        raise InvalidRuleError("; ".join(dict.fromkeys(errors)), hint="correct the value; nothing was changed")
    return warnings
