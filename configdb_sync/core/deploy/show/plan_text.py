"""Format a rollout plan as text: changed values, batches, expected interruptions and notes."""

import re
import textwrap
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import islice

from configdb_sync.basics.common.hints import SUGGESTED_COMMAND
from configdb_sync.basics.common.value_format import format_distinct_values
from configdb_sync.basics.common.wording import (
    Note,
    format_count,
    format_names,
    format_node_ids,
    group_by_line,
    sanitize_line,
)
from configdb_sync.basics.hiera.keys import KeyPath, format_key, format_option_key
from configdb_sync.core.deploy.plan import Batch, ChangedKey, ManualEdit, PlannedValue, RolloutPlan, ShownValue
from configdb_sync.core.deploy.prepare.old_and_new_values import group_values
from configdb_sync.core.overrides.model.failures import FailedValue
from configdb_sync.core.overrides.report.warnings import describe_failure
from configdb_sync.core.sync.report.plan_lines import format_leaf_change

_WIDTH = 80
_MIN_VALUE_LENGTH = 60
_SHARED_VALUE_LENGTH = 2000
"""The character budget for values, divided among all changes. A plan with few changes can show long values in full."""
_MAX_LISTED_BATCHES = 8
_MAX_LISTED_KEYS = 50
_MAX_LISTED_LEAVES = 10
_MAX_LISTED_NODES = 10
_MAX_LISTED_VARIANTS = 5
_SUBJECT = re.compile(r"(?:rule on|raw override of|does not list|in the value of|shared secret) (\S+?)[,:]? ")
"""Extracts the key name from warnings that are generated once per key, so that they can be merged."""

_Variants = list[tuple[PlannedValue, list[str]]]
"""The distinct value changes of one key, each with the IDs of the affected nodes."""


def render_rollout_plan(plan: RolloutPlan) -> Iterator[str]:
    """Yield the lines of a plan, wrapped to 80 columns. Each change is listed once, with its nodes."""
    for line in _iter_plan_lines(plan):
        if line.lstrip().startswith("configdb-sync "):
            yield line  # A command that is wrapped cannot be copied.
            continue
        indent = " " * (len(line) - len(line.lstrip()) + 4)
        # A sanitized line has no control characters, so one can stand in for the spaces inside a command.
        text = SUGGESTED_COMMAND.sub(lambda match: match[0].replace(" ", "\0"), sanitize_line(line))
        wrapped = textwrap.wrap(
            text, _WIDTH, subsequent_indent=indent, break_on_hyphens=False, break_long_words="\0" not in text
        )
        parts = [part.replace("\0", " ") for part in wrapped] or [""]
        yield from map(Note, parts) if isinstance(line, Note) else parts


def _iter_plan_lines(plan: RolloutPlan) -> Iterator[str]:
    yield _summarize(plan)
    yield from _render_section("Changes:", _describe_changes(plan))
    yield from _render_section("Manual edits on the nodes:", _describe_edits(plan))
    yield from _render_section("Batches:", _describe_batches(plan))
    yield from _render_section("Expect interruptions:", (f"! {line}" for line in _merge_keys(plan.interruptions)))
    yield from _render_section("Notes:", _describe_notes(plan))
    outcomes = list(render_omissions(plan))
    if plan.is_retry:
        outcomes += (f"Retry: {failure.label}, which failed {failure.circumstances}" for failure in plan.failures)
    else:
        outcomes += render_failed_values(plan.failures)
    outcomes += (f"Refused: {error}" for error in plan.errors)
    yield from ["", *outcomes] if outcomes and plan.batches else outcomes


def _summarize(plan: RolloutPlan) -> str:
    if plan.batches:
        batch_count = f"{len(plan.batches)} batch{'' if len(plan.batches) == 1 else 'es'}"
        return (
            f"{'Noop' if plan.is_noop else 'Rollout'} plan for environment {plan.environment}:"
            f" {format_count(len(plan.keys), 'node')} in {batch_count}"
        )
    if plan.pending_ids:
        return f"Plan for environment {plan.environment}: only a sync, because no task has to run"
    if plan.left_out or plan.failures:
        return f"Nothing can be deployed in environment {plan.environment}."
    return f"Nothing to deploy in environment {plan.environment}."


def _render_section(heading: str, lines: Iterable[str]) -> list[str]:
    """Return a heading followed by indented lines. If ``--quiet`` hides all the lines, it hides the heading too."""
    body = [type(line)(f"  {line}") for line in lines]
    line_type = Note if all(isinstance(line, Note) for line in body) else str
    return [line_type(""), line_type(heading), *body] if body else []


def _describe_changes(plan: RolloutPlan) -> Iterator[str]:
    leaves: dict[KeyPath, dict[KeyPath, _Variants]] = defaultdict(lambda: defaultdict(list))
    changes = list(group_values(plan))
    for leaf, node_ids in changes:
        leaves[leaf.cause][leaf.key].append((leaf, node_ids))
    max_length = max(_MIN_VALUE_LENGTH, _SHARED_VALUE_LENGTH // max(len(changes), 1))
    # A node on which a parent mapping has changed too is listed under that mapping.
    listed = {(leaf.cause, node_id) for leaf, node_ids in changes for node_id in node_ids}
    keys: dict[KeyPath, dict[str, ChangedKey]] = defaultdict(dict)
    for node_id, node_keys in plan.keys.items():
        for key in (key for key in node_keys if (key.key, node_id) in listed):
            keys[key.key][node_id] = key
    task_ids = {node_id for batch in plan.batches if not batch.is_direct for node_id in batch.keys}
    node_count = len(plan.keys)
    for cause, variants_by_leaf in islice(leaves.items(), _MAX_LISTED_KEYS):
        for variants in islice(variants_by_leaf.values(), _MAX_LISTED_LEAVES):
            yield from _describe_leaf(variants, node_count, max_length)
        if (count := len(variants_by_leaf) - _MAX_LISTED_LEAVES) > 0:
            yield f"... and {count} more in {format_key(cause)}; --format json lists all"
        yield from (f"    {line}" for line in _explain_key(keys[cause], task_ids, plan.failures))
    if (count := len(leaves) - _MAX_LISTED_KEYS) > 0:
        yield f"... and {format_count(count, 'more key')}; --format json lists all"
    if idle_ids := [node_id for node_id, node_keys in plan.keys.items() if not node_keys]:
        yield f"no changes on {format_node_ids(idle_ids)}; Fuel's tasks run there to start the services that are down"


def _describe_leaf(variants: _Variants, node_count: int, max_length: int) -> Iterator[str]:
    """Yield a line such as ``~ debug: false -> true (node 2)``, or several lines if the nodes' values differ."""
    signs = {_get_sign(leaf) for leaf, _ in variants}
    key = variants[0][0].key
    label = f"{signs.pop() if len(signs) == 1 else '~'} {format_key(key)}:"
    # List the most common change first, so that it is never truncated.
    variants = sorted(variants, key=lambda variant: -len(variant[1]))
    lines = []
    for leaf, node_ids in variants[:_MAX_LISTED_VARIANTS]:
        is_everywhere = len(node_ids) == node_count > _MAX_LISTED_NODES
        nodes = f"all {node_count} planned nodes" if is_everywhere else format_node_ids(node_ids)
        lines.append(f"{_format_change(leaf, max_length)} ({nodes})")
    if count := sum(len(node_ids) for _, node_ids in variants[_MAX_LISTED_VARIANTS:]):
        lines.append(f"... and other values on {format_count(count, 'node')}; --format json lists all")
    if len(lines) == 1 and len(f"  {label} {lines[0]}") <= _WIDTH:
        yield f"{label} {lines[0]}"
    else:
        yield from (label, *(f"    {line}" for line in lines))


def _get_sign(leaf: PlannedValue) -> str:
    if leaf.is_unchanged:
        return "="
    if leaf.after.kind == "absent":
        return "-"
    return "+" if leaf.before.kind == "absent" else "~"


def _format_change(leaf: PlannedValue, max_length: int) -> str:
    before_text, after_text = format_distinct_values([leaf.before.value, leaf.after.value], max_length)
    before, after = _format_side(leaf, leaf.before, before_text), _format_side(leaf, leaf.after, after_text)
    return f"stays {after}" if leaf.is_unchanged else f"{before} -> {after}"


def _format_side(leaf: PlannedValue, shown: ShownValue, text: str) -> str:
    return {
        "value": text,
        "default": f"{text} (default)",
        "absent": "(not in the file)" if leaf.option else "(not set)",
        "unknown": "(unknown)",
        "fuel": "(Fuel's value or the default)",
    }[shown.kind]


def _explain_key(
    keys: Mapping[str, ChangedKey], task_ids: Collection[str], failures: Collection[FailedValue]
) -> Iterator[str]:
    """Yield lines that explain why a key is being reverted and which tasks read it.

    ``keys`` contains the changed key by node ID, and ``task_ids`` are the IDs of the nodes that will run Fuel tasks.
    """
    node_ids_by_line = defaultdict(list)
    for node_id, key in keys.items():
        if key.is_removed and any(failure.key == key.path for failure in failures):
            node_ids_by_line["its override is held"].append(node_id)
        elif key.is_removed:
            node_ids_by_line["its override was removed or expired, or an edit was undone"].append(node_id)
        # Omit the task list for service options, because it is always the list for the `configuration` key.
        if key.readers is not None and node_id in task_ids and not format_option_key(key.key):
            line = f"may be read by {format_names(key.readers)}" if key.readers else "no task seems to read it"
            node_ids_by_line[line].append(node_id)
    for line, node_ids in node_ids_by_line.items():
        yield line if len(node_ids) == len(keys) else f"{line} ({format_node_ids(node_ids)})"


def _describe_edits(plan: RolloutPlan) -> Iterator[str]:
    """Yield each manual edit once with its nodes, followed by instructions for undoing the edits."""
    files: dict[str, dict[ManualEdit, list[str]]] = defaultdict(lambda: defaultdict(list))
    for node_id, edits in plan.edits.items():
        for edit in edits:
            files[edit.file][edit].append(node_id)
    for file, node_ids_by_edit in files.items():
        yield f"{file}:"
        for edit, node_ids in islice(node_ids_by_edit.items(), _MAX_LISTED_KEYS):
            fate = "; discarded, because the key is overridden" if edit.is_discarded else ""
            yield f"  {format_leaf_change(edit.change)} ({format_node_ids(node_ids)}){fate}"
        if (count := len(node_ids_by_edit) - _MAX_LISTED_KEYS) > 0:
            yield f"  ... and {count} more; --format json lists all"
    if edited_ids := [node_id for node_id, edits in plan.edits.items() if not all(edit.is_discarded for edit in edits)]:
        yield (
            "The rollout accepts these edits. Fuel's tasks will use them, unless Fuel rewrites the file first. To"
            " undo them before you deploy, run:"
        )
        yield f"  configdb-sync node restore --env {plan.environment} --node {','.join(edited_ids)}"


def _describe_batches(plan: RolloutPlan) -> Iterator[str]:
    for number, batch in enumerate(plan.batches[:_MAX_LISTED_BATCHES], start=1):
        yield from _describe_step(f"{number}. {format_batch(batch)}", plan, [batch])
    if rest := plan.batches[_MAX_LISTED_BATCHES:]:
        node_count = format_count(sum(len(batch.keys) for batch in rest), "node")
        yield from _describe_step(f"... and {len(rest)} more, with {node_count}", plan, rest)
    yield from (f"In one batch because {line}" for line in group_by_line(plan.together_reasons.items()))
    reasons = group_by_line(plan.task_reasons.items())
    yield from (f"Redeployed because {line}" for line in reasons[:_MAX_LISTED_VARIANTS])
    if count := len(reasons[_MAX_LISTED_VARIANTS:]):
        yield f"... and for {format_count(count, 'more reason')}; --format json lists all"


def _describe_step(step: str, plan: RolloutPlan, batches: Sequence[Batch]) -> list[str]:
    """Return the lines for a plan step and its restarts. Restarts that differ between nodes are listed separately."""
    if plan.is_noop:
        return [step]
    restarts = [
        (node_id, _describe_restarts(plan.restarts.get(node_id), is_direct=batch.is_direct))
        for batch in batches
        for node_id in batch.node_ids
    ]
    if len({text for _, text in restarts}) == 1:
        return [f"{step}: {restarts[0][1]}"]
    return [f"{step}:", *(f"    {line}" for line in group_by_line(restarts))]


def _describe_restarts(daemons: Sequence[str] | None, *, is_direct: bool) -> str:
    if not is_direct:
        return f"restarts {', '.join(daemons)}, and may restart any service" if daemons else "may restart any service"
    if daemons is None:
        return "restarts the daemons that read them"
    return f"restarts {', '.join(daemons) or 'nothing'}"


def format_batch(batch: Batch) -> str:
    """Return a line such as ``redeploy node 1 (control plane)``."""
    action = "write the options on" if batch.is_direct else "redeploy"
    return f"{action} {format_node_ids(batch.node_ids)}{' (control plane)' if batch.is_control_plane else ''}"


def _describe_notes(plan: RolloutPlan) -> Iterator[str]:
    yield from (f"- {warning}" for warning in _merge_keys(plan.warnings))
    if not plan.is_deployed_known:
        yield Note("- Nailgun is not configured, so this plan may list changes that are already deployed")
    if plan.batches and not plan.is_noop:
        if not plan.runs_tasks:
            rollback = ", and the failed node is rolled back"
        elif any(batch.is_direct for batch in plan.batches):
            rollback = "; a batch that only writes options is rolled back, but a redeployment is not"
        else:
            rollback = "; a redeployment is not rolled back"
        yield Note(f"- the first failure stops the rollout{rollback}")


def _merge_keys(caveats: Iterable[str]) -> Iterator[str]:
    """Yield the warnings, merging warnings that differ only in the key name."""
    names_by_frame = defaultdict(list)
    for caveat in dict.fromkeys(caveats):
        start, end = match.span(1) if (match := _SUBJECT.search(caveat)) else (0, 0)
        names_by_frame[caveat[:start], caveat[end:]].append(caveat[start:end])
    for (head, tail), (first_name, *other_names) in names_by_frame.items():
        yield f"{head}{first_name}{tail}{f'; the same applies to {format_names(other_names)}' if other_names else ''}"


def render_omissions(plan: RolloutPlan) -> Iterator[str]:
    """Yield lines about the nodes that need a deployment but are not part of any batch."""
    yield from (f"Skipped: {line}" for line in group_by_line(plan.left_out.items()))
    if plan.postponed_ids:
        yield f"Not selected: {format_node_ids(plan.postponed_ids)}"


def render_failed_values(failures: Iterable[FailedValue]) -> Iterator[str]:
    """Yield a line for each value that has failed, which states whether the value is held."""
    for failure in failures:
        yield f"Held: {describe_failure(failure, failure.label)}"
