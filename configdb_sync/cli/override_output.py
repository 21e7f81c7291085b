"""Print overrides and the results of changing them."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import islice

from configdb_sync.api.environment import Environment
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.value_format import format_distinct_values, format_value
from configdb_sync.basics.common.wording import (
    Note,
    format_count,
    format_names,
    format_node_ids,
    format_problems,
    sanitize_line,
)
from configdb_sync.basics.hiera.keys import format_key, format_option_key, get_option_title
from configdb_sync.cli.help import replace_parameter_names
from configdb_sync.cli.output import show_error, show_escaped_lines, show_message, show_notes
from configdb_sync.core.overrides.model.expiry import format_time
from configdb_sync.core.overrides.model.rules import Rule, Scope
from configdb_sync.core.overrides.options.service_options import describe_ensure_change
from configdb_sync.core.overrides.report.results import (
    ChangeResult,
    OverrideStatus,
    RawResult,
    ValueChange,
)
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind, format_warnings
from configdb_sync.core.overrides.tracking.states import NodeState, State
from configdb_sync.core.overrides.validate.ownership import describe_origin
lazy from configdb_sync.cli import execution

_MAX_VALUE_CHANGES = 20
_WARNINGS_REPORTED_BY_SYNC = (
    WarningKind.BLOCKED,
    WarningKind.FAILED,
    WarningKind.UNFINISHED,
    WarningKind.SHADOWED,
    WarningKind.MAYBE_SHADOWED,
    WarningKind.GLOBALS_INPUT,
)


def show_rule_change(result: ChangeResult, *, dry_run: bool = False) -> ExitCode:
    """Print a rule change and the next step for the user.

    Returns ``ExitCode.PARTIAL`` if the change could not be applied to every node's documents in ConfigDB.
    """
    show_escaped_lines(format_rule_change(result))
    return show_errors_or_next_step(result, dry_run=dry_run)


def show_change_and_sync(env: Environment, result: ChangeResult) -> ExitCode:
    """Print a change, and then sync the affected nodes."""
    show_changed_rules(result)
    return sync_changed_nodes(env, result)


def show_changed_rules(result: ChangeResult) -> None:
    """Print a change that is about to be synced.

    Values and warnings are omitted, because the sync report includes them.
    """
    if isinstance(result, RawResult):
        show_raw_documents(result, "changed", dry_run=False)
    show_escaped_lines([*_format_changed_rules(result, syncing=True), ""])


def sync_changed_nodes(env: Environment, result: ChangeResult) -> ExitCode:
    """Sync the nodes that a change affects, and print the report."""
    exit_code = show_errors_or_next_step(result) if result.errors else ExitCode.OK
    try:
        # Do not upload manual edits on the nodes. The user only asked to change an override, and has not reviewed them.
        writer = execution.ResultWriter(brief=True)
        return execution.sync(env, writer, node_changes="keep", within=result.concerned_ids) or exit_code
    finally:
        show_escaped_lines(_format_warnings(result, _WARNINGS_REPORTED_BY_SYNC))
        _warn_about_fuel(result)


def _warn_about_fuel(result: ChangeResult) -> None:
    """Warn that Fuel's next deployment may apply the change without the checks that ``deploy`` performs.

    The warning is not printed for a held change, because its ``value_changes`` is empty.
    """
    if result.can_deploy and result.value_changes:
        show_escaped_lines([Note("Fuel's next deployment may apply this change without health checks.")])


def show_raw_documents(result: RawResult, verb: str, *, dry_run: bool) -> None:
    """Print the changed keys in each document. ``verb`` describes the change, such as "deleted"."""
    if dry_run:
        verb = f"would be {verb}"
    for document in result.documents:
        address = document.address
        keys = format_names(format_key(result.masker.mask_path(key)) for key in document.changed_keys)
        outcome = f"{verb}: {keys}" if keys else "nothing to do"
        show_message(
            sanitize_line(f"{address.data_source} at {address.level_text}, environment {address.env}: {outcome}.")
        )


def show_raw_change(result: RawResult, verb: str, *, dry_run: bool) -> ExitCode:
    """Print the changed keys as ``show_raw_documents`` does, followed by the effect on the nodes."""
    show_raw_documents(result, verb, dry_run=dry_run)
    show_escaped_lines(format_rule_change(result))
    show_notes(result.notes)
    has_changed_keys = any(document.changed_keys for document in result.documents)
    if result.change is None and has_changed_keys and not (dry_run or result.errors):
        # Without a history entry, show_errors_or_next_step would print "Nothing changed".
        return ExitCode.OK
    return show_errors_or_next_step(result, dry_run=dry_run)


def show_errors_or_next_step(result: ChangeResult, *, dry_run: bool = False) -> ExitCode:
    """Print either the errors of a change or the user's next step. Return the exit code."""
    if result.errors:
        for problem in format_problems(result.errors):
            show_error(sanitize_line(replace_parameter_names(problem)))
        show_message(
            "The change is stored, but some nodes' documents in ConfigDB were not updated. The next sync retries."
        )
        return ExitCode.PARTIAL
    is_pending = any(node.state is State.PENDING for status in result.statuses for node in status.nodes.values())
    if dry_run:
        show_message("Dry run: nothing was changed.")
    elif not result.value_changes and not is_pending:
        show_message("No effective value changes." if result.change else "Nothing changed.")
    elif result.can_deploy:
        _warn_about_fuel(result)
        show_escaped_lines([Note("Run `configdb-sync deploy` to update the nodes and their services.")])
    else:
        show_escaped_lines([Note("Run `configdb-sync sync` to update the nodes.")])
    return ExitCode.OK


def format_rule_change(result: ChangeResult) -> Iterator[str]:
    """Yield lines that describe the changed rules, the resulting value changes, and any warnings."""
    yield from _format_changed_rules(result)
    yield from _format_value_changes(result.value_changes)
    yield from _format_warnings(result)


def _format_changed_rules(result: ChangeResult, *, syncing: bool = False) -> Iterator[str]:
    """Format the rules in a change, with their states and the tasks that may read their keys.

    If ``syncing`` is true, the "pending" state is omitted, because a sync follows immediately.

    New rules are listed first, followed by existing rules and unset rules. A replaced rule is listed
    below its replacement. Rules that differ only in their node share a line::

        Set workers_max = 8 for nodes 1, 2
          replaces workers_max = 4 for node 2
          nodes 1, 2: pending
    """
    statuses = {status.override: status for status in result.statuses if isinstance(status.override, Rule)}
    added_rules = set(result.added_rules)
    new_rules = [rule for rule in statuses if rule in added_rules]
    existing_rules = [rule for rule in statuses if rule not in added_rules]
    successors = _find_successors(result.removed_rules, new_rules)

    for label, section in (("Set", new_rules), ("Unchanged:", existing_rules)):
        for rules in _group_rules(section):
            yield f"{label} {_format_rules(rules, result.masker)}"
            yield from _format_predecessors(rules, successors, result)
            yield from _format_group_states([statuses[rule] for rule in rules], syncing=syncing)
            yield from _format_readers(rules, result)

    for rules in _group_rules(rule for rule in result.removed_rules if rule not in successors):
        origin = f" (from the file {rules[0].manager})" if rules[0].manager else ""
        yield f"Unset {_format_rules(rules, result.masker)}{origin}"
        yield from _format_readers(rules, result)

    if any(rule.expires_at and not statuses[rule].is_expired for rule in new_rules):
        yield Note("After the rule expires, services keep its value until the next `configdb-sync deploy`.")


def _find_successors(removed_rules: Iterable[Rule], new_rules: Iterable[Rule]) -> dict[Rule, Rule]:
    """Map each removed rule to the new rule that replaces it. Rules without a replacement are omitted."""
    new_rules_by_id = {rule.id: rule for rule in new_rules}
    successors = {}
    for rule in removed_rules:
        # A permanent rule also replaces the temporary one, unless the same change sets a new temporary rule.
        permanent_id = rule.id._replace(is_temporary=False)
        if successor := new_rules_by_id.get(rule.id) or new_rules_by_id.get(permanent_id):
            successors[rule] = successor
    return successors


def _format_predecessors(rules: Sequence[Rule], successors: Mapping[Rule, Rule], result: ChangeResult) -> Iterator[str]:
    """Format the earlier rules that ``rules`` replace permanently or hide temporarily."""
    replaced_rules = [old for old, new in successors.items() if new in rules]
    for group in _group_rules(replaced_rules):
        yield f"  replaces {_format_rules(group, result.masker)}"
    if not rules[0].reason and not rules[0].manager and any(old.reason for old in replaced_rules):
        yield "  discards the previous reason; to record a reason, repeat the command with --reason"
    old_rules = [*replaced_rules, *(old for old, new in result.takeovers.items() if new in rules)]
    for origin in dict.fromkeys(describe_origin(old) for old in old_rules if old.manager != rules[0].manager):
        yield f"  taken over from {origin}"
    covered_rules = [result.covered[rule] for rule in rules if rule in result.covered]
    for group in _group_rules(covered_rules):
        yield f"  temporarily covers {_format_rules(group, result.masker)}"


def _format_group_states(statuses: Sequence[OverrideStatus], *, syncing: bool) -> Iterator[str]:
    """Yield the states of a group of rules as if they were one rule on all of their nodes."""
    states = {node_id: state for status in statuses for node_id, state in status.nodes.items()}
    is_pending_everywhere = {state.state for state in states.values()} == {State.PENDING}
    if syncing and is_pending_everywhere:
        return
    for line in _format_states(replace(statuses[0], nodes=states)):
        yield f"  {line}"


def _group_rules(rules: Iterable[Rule]) -> Iterable[list[Rule]]:
    """Group the rules that differ only in their node, as `--node 1,2,3` creates them."""
    return group_pairs(
        (replace(rule, scope=Scope(rule.scope.kind)) if rule.scope.kind in {"node", "node-level"} else rule, rule)
        for rule in rules
    ).values()


def _format_warnings(result: ChangeResult, omitted_kinds: Collection[WarningKind] = ()) -> Iterator[Note]:
    def is_shown(warning: OverrideWarning) -> bool:
        # The list of readers already shows where the `globals` task must run, but not that it ignores a data source.
        is_redundant = bool(result.readers) and warning.kind is WarningKind.GLOBALS_INPUT and not warning.data_source
        return warning.kind not in omitted_kinds and not is_redundant

    warnings = {warning: ids for warning, ids in result.warnings.items() if is_shown(warning)}
    for line in format_warnings(warnings):
        yield Note(f"Warning: {line}")


def format_override_status(status: OverrideStatus) -> Iterator[str]:
    """Yield the lines that ``override list --details`` prints for a rule or raw override."""
    override = status.override
    if isinstance(override, Rule):
        yield format_assignment(override, status.value)
        yield f"  {format_rule_author(override)}"
    else:
        yield f"{format_key(status.key)} is reverted to the value from Fuel"
    yield from (f"  {state}" for state in _format_states(status))
    yield from (f"  Warning: {warning}" for warning in status.warnings)


def format_rule_author(rule: Rule) -> str:
    """Return who set a rule, when and why."""
    file_text = f" in the file or rule set {rule.manager}" if rule.manager else ""
    reason_text = f": {rule.reason}" if rule.reason else ""
    return f"by {rule.author}{file_text}, {format_time(rule.created_at)}{reason_text}"


def _format_rules(rules: Sequence[Rule], masker: Masker) -> str:
    names = [rule.scope.name for rule in rules]
    scope = f"levels {format_names(names)}" if rules[0].scope.is_level else format_node_ids(names)
    return format_assignment(rules[0], masker.mask(rules[0].key, rules[0].value), scope if rules[1:] else None)


def format_assignment(rule: Rule, masked_value: JsonOrAbsent, scope: str | None = None) -> str:
    """Format a rule's key, value, target nodes and expiry time.

    Pass ``scope`` to replace the default description of the target nodes.
    """
    value = "(removed)" if rule.remove else format_value(masked_value)
    value += " (replace)" if rule.replace else ""
    source = f" in {rule.data_source}" if rule.data_source else ""
    expiry = f" until {format_time(rule.expires_at)}" if rule.expires_at else ""
    return f"{format_key(rule.key)} = {value}{source} for {scope or rule.scope}{expiry}"


def _format_states(status: OverrideStatus) -> list[str]:
    """Return one line for each state of an override, with the nodes that are in that state."""
    if not status.nodes:
        return ["expired" if status.is_expired else "applies to no known node"]
    return [f"{format_node_ids(node_ids)}: {_format_state(state)}" for state, node_ids in status.group_nodes().items()]


def _format_state(state: NodeState) -> str:
    clauses = [str(state)]
    if state.deployment:
        clauses.append(str(state.deployment))
    if state.may_be_shadowed:
        clauses.append("may be shadowed")
    if state.equals_fuel:
        clauses.append("equals Fuel's value")
    if state.hides_list_change:
        clauses.append("replaces a list that Fuel has changed")
    return ", ".join(clauses)


def _format_readers(rules: Iterable[Rule], result: ChangeResult) -> Iterator[Note]:
    """Yield one line for each group of nodes on which the same tasks may read the rules' key."""
    node_ids_by_tasks = defaultdict(list)
    for rule in rules:
        # Skip service options. They are usually deployed without running a Fuel task, so the tasks that read the
        # `configuration` key are not relevant.
        if format_option_key(rule.key):
            continue
        for node_id, tasks in result.readers.get(rule, {}).items():
            node_ids_by_tasks[tasks].append(node_id)
    if not any(node_ids_by_tasks):
        return  # A separate warning reports that no task reads the key.
    for tasks, node_ids in node_ids_by_tasks.items():
        readers = f"may be read by {format_names(tasks)}" if tasks else "no reader found"
        yield Note(f"  {format_node_ids(node_ids)}: {readers}")


def _format_value_changes(changes: Sequence[ValueChange]) -> Iterator[str]:
    """Format the value changes, grouped by the affected nodes.

    An identical change in several data sources is shown only once, because the user specified a key, not a data source.
    """
    replacements = [change for change in changes if change.before is not ABSENT and change.after is not ABSENT]
    replaced = {(change.key, node_id) for change in replacements for node_id in change.node_ids}
    node_ids_by_line: dict[str, set[str]] = defaultdict(set)
    for change in changes:
        node_ids = set(change.node_ids)
        if change.before is ABSENT or change.after is ABSENT:
            # Do not report a key as added or removed if its value just changes in another file on the same node.
            node_ids = {node_id for node_id in node_ids if (change.key, node_id) not in replaced}
        if node_ids:
            node_ids_by_line[_format_value_change(change)].update(node_ids)
    shown_lines = islice(node_ids_by_line.items(), _MAX_VALUE_CHANGES)
    for shared_ids, lines in group_pairs((frozenset(node_ids), line) for line, node_ids in shown_lines).items():
        yield f"Changes on {format_node_ids(shared_ids)}:"
        yield from (f"    {line}" for line in lines)
    if len(node_ids_by_line) > _MAX_VALUE_CHANGES:
        yield f"... and {format_count(len(node_ids_by_line) - _MAX_VALUE_CHANGES, 'more change')}"


def _format_value_change(change: ValueChange) -> str:
    if change.hidden_by:
        return f"= {format_key(change.key)}: unchanged, because Hiera finds the key in {change.hidden_by} first"
    was_absent, is_absent = (value == "absent" for value in (change.before, change.after))
    if line := describe_ensure_change(change.key, was_absent=was_absent, is_absent=is_absent):
        return line
    if change.before is ABSENT:
        sign = "+"
    elif change.after is ABSENT:
        sign = "-"
    else:
        sign = "~"
    before, after = format_distinct_values([change.before, change.after])
    if before == after and change.before_origin not in {"default", "unknown"}:
        # The service's configuration file already contains this value.
        return f"= {format_key(change.key)}: stays {after}"
    if change.before_origin == "default":
        before += " (default)"
    elif change.before_origin == "unknown":
        before = "(unknown)"
    elif change.before is ABSENT and change.before_origin is None and get_option_title(change.key):
        before = "(not overridden)"  # This command has not read the service's configuration file.
    if change.after is ABSENT and get_option_title(change.key):
        after = "(not overridden)"  # The value to restore is not known until `deploy` runs.
    return f"{sign} {format_key(change.key)}: {before} -> {after}"
