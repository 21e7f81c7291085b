"""Print overrides and the results of changing them (U25, U27)."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from configdb_sync.cli.help import add_options_to_suggestions, replace_parameter_names
from configdb_sync.cli.output import show_error, show_escaped_lines, show_message, show_notes
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.jsonvalues import ABSENT, JsonOrAbsent
from configdb_sync.common.masking import Masker
from configdb_sync.common.names import format_names, sanitize_line
from configdb_sync.common.value_format import format_distinct_values, format_value
from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.expiry import format_time
from configdb_sync.overrides.node_data import RawOverride
from configdb_sync.overrides.raw_documents import RawResult
from configdb_sync.overrides.results import ChangeResult, OverrideStatus, RemovedOverride, ValueChange
from configdb_sync.overrides.rules import Rule
from configdb_sync.overrides.states import State
from configdb_sync.sync.render.wording import format_count, format_node_ids, format_problems

_MAX_VALUE_CHANGES = 20


def show_rule_change(result: ChangeResult, *, dry_run: bool = False, syncing: bool = False) -> ExitCode:
    """Print a change of rules and what happens next. Return ``ExitCode.PARTIAL`` if it could not be rendered.

    ``syncing`` means that a sync follows, so the user is not told to run one.
    """
    show_escaped_lines(format_rule_change(result))
    return show_errors_or_next_step(result, dry_run=dry_run, syncing=syncing)


def show_raw_change(result: RawResult, verb: str, *, dry_run: bool) -> ExitCode:
    """Print the changed keys of each document, then the effect on the nodes.

    ``verb`` says what happened to the keys, such as "deleted".
    """
    for document in result.documents:
        address = document.address
        keys = format_names(format_key(result.masker.mask_path(key)) for key in document.changed_keys)
        outcome = f"{'would be ' if dry_run else ''}{verb}: {keys}" if keys else "nothing to do"
        show_message(
            sanitize_line(f"{address.data_source} at {address.level_text}, environment {address.env}: {outcome}.")
        )
    show_escaped_lines(format_rule_change(result))
    for status in result.statuses:
        if isinstance(status.override, RawOverride) and status.nodes and not status.has_effect:
            show_message(
                sanitize_line(f"Warning: the raw override of {format_key(status.key)} has no effect on any node.")
            )
    show_notes(result.notes)
    has_changed_keys = any(document.changed_keys for document in result.documents)
    if result.change is None and has_changed_keys and not (dry_run or result.errors):
        # Without a history entry, show_errors_or_next_step would print "Nothing changed".
        return ExitCode.OK
    return show_errors_or_next_step(result, dry_run=dry_run)


def show_errors_or_next_step(result: ChangeResult, *, dry_run: bool = False, syncing: bool = False) -> ExitCode:
    """Print the errors or the next step after a change whose details have been shown. Return the exit code."""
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
    elif result.can_deploy and not syncing:
        show_message(add_options_to_suggestions("Run `configdb-sync deploy` to update the nodes and their services."))
    elif not syncing:
        show_message(add_options_to_suggestions("Run `configdb-sync sync` to update the nodes."))
    return ExitCode.OK


def format_rule_change(result: ChangeResult) -> Iterator[str]:
    """Yield lines about the rules that change, the values that change with them, and the warnings."""
    added_rules = set(result.change.added if result.change else ())
    added_ids = {rule.id for rule in added_rules}
    # A raw change lists an existing rule only if that rule is blocked.
    existing_label = "Blocked rule:" if isinstance(result, RawResult) else "Unchanged:"
    removed_rules = list(result.change.removed if result.change else ())
    for status in result.statuses:
        rule = status.override
        if not isinstance(rule, Rule):
            yield from format_override_status(status)
            continue
        yield f"{'Set' if rule in added_rules else existing_label} {format_rule(rule, result.masker)}"
        for old_rule in list(filter(rule.replaces, removed_rules)) if rule in added_rules else ():
            if old_rule.id != rule.id and old_rule.id in added_ids:
                continue  # The same change sets a new temporary rule, and that is what replaces it.
            removed_rules.remove(old_rule)
            yield f"  replaces {format_rule(old_rule, result.masker)}"
            if old_rule.manager != rule.manager:
                origin = f"the file {old_rule.manager}" if old_rule.manager else "the command line"
                yield f"  taken over from {origin}"
        if rule in result.covered:
            yield f"  temporarily covers {format_rule(result.covered[rule], result.masker)}"
        yield from (f"  {state}" for state in _format_states(status))
        yield from _format_readers(result.readers.get(rule, {}))
    for rule in removed_rules:
        origin = f" (from the file {rule.manager})" if rule.manager else ""
        yield f"Unset {format_rule(rule, result.masker)}{origin}"
        yield from _format_readers(result.readers.get(rule, {}))
    yield from _format_value_changes(result.value_changes)
    for warning, node_ids in result.warnings.items():
        nodes = f" ({format_node_ids(node_ids)})" if node_ids else ""
        yield f"Warning: {add_options_to_suggestions(warning.message)}{nodes}"


def format_override_status(status: OverrideStatus) -> Iterator[str]:
    """Yield the lines that ``override list --details`` prints for a rule or raw override."""
    override = status.override
    if isinstance(override, Rule):
        yield format_assignment(override, status.value)
        yield f"  {format_rule_author(override)}"
    elif isinstance(override, RemovedOverride):
        yield f"{format_key(status.key)} is reverted to the node's own value"
    else:
        yield f"{format_key(status.key)} = {format_value(status.value)} {override.address.location} (raw)"
        if version := status.last_write:
            comment = f": {version.comment}" if version.comment else ""
            yield f"  document last written by {version.author or 'someone'}, {version.time}{comment}"
    yield from (f"  {state}" for state in _format_states(status))


def format_rule_author(rule: Rule) -> str:
    """Return who set a rule, when and why."""
    file_text = f" in the file {rule.manager}" if rule.manager else ""
    reason_text = f": {rule.reason}" if rule.reason else ""
    return f"by {rule.author}{file_text}, {format_time(rule.created_at)}{reason_text}"


def format_rule(rule: Rule, masker: Masker) -> str:
    """Return a rule's key, masked value, scope and expiry."""
    return format_assignment(rule, masker.mask(rule.key, rule.value))


def format_assignment(rule: Rule, masked_value: JsonOrAbsent) -> str:
    """Like ``format_rule``, for a value that is already masked."""
    value = "(removed)" if rule.remove else format_value(masked_value)
    source = f" in {rule.data_source}" if rule.data_source else ""
    expiry = f" until {format_time(rule.expires_at)}" if rule.expires_at else ""
    return f"{format_key(rule.key)} = {value}{source} for {rule.scope}{expiry}"


def _format_states(status: OverrideStatus) -> list[str]:
    """Return one line for each state of an override, with the nodes that are in that state."""
    if not status.nodes:
        return ["expired" if status.is_expired else "applies to no known node"]
    return [
        f"{format_node_ids(node_ids)}: {state}{f', {state.deployment}' if state.deployment else ''}"
        + (", may be shadowed" if state.may_be_shadowed else "")
        + (", equals Fuel's value" if state.equals_fuel else "")
        + (", replaces a list that Fuel has changed" if state.hides_list_change else "")
        for state, node_ids in status.group_nodes().items()
    ]


def _format_readers(tasks_by_node_id: Mapping[str, tuple[str, ...]]) -> Iterator[str]:
    """Yield one line for each group of nodes on which the same tasks may read a rule's key."""
    node_ids_by_tasks = defaultdict(list)
    for node_id, tasks in tasks_by_node_id.items():
        node_ids_by_tasks[tasks].append(node_id)
    for tasks, node_ids in node_ids_by_tasks.items():
        readers = f"may be read by {format_names(tasks)}" if tasks else "no reader found"
        yield f"  {format_node_ids(node_ids)}: {readers}"


def _format_value_changes(changes: Sequence[ValueChange]) -> Iterator[str]:
    changes_by_target = defaultdict(list)
    for change in changes[:_MAX_VALUE_CHANGES]:
        changes_by_target[change.data_source, tuple(change.node_ids)].append(change)
    for (data_source, node_ids), target_changes in changes_by_target.items():
        yield f"Changes in {data_source} on {format_node_ids(node_ids)}:"
        for change in target_changes:
            sign = "+" if change.before is ABSENT else "-" if change.after is ABSENT else "~"
            before, after = format_distinct_values([change.before, change.after])
            yield f"    {sign} {format_key(change.key)}: {before} -> {after}"
    if len(changes) > _MAX_VALUE_CHANGES:
        yield f"... and {format_count(len(changes) - _MAX_VALUE_CHANGES, 'more change')}"
