"""Update a rollout plan with the results of the preflight checks on the nodes.

This module performs no I/O.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.wording import group_by_line, sanitize_line
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.deploy.plan import Batch, ChangedKey, NodeChanges, PlanOptions, RolloutPlan
from configdb_sync.core.deploy.prepare.file_checks import NodeFacts, list_deciding_daemons, list_outdated_daemons
from configdb_sync.core.overrides.options.cinder_backends import find_wrong_section
from configdb_sync.core.overrides.options.service_options import OptionTexts, ServiceOption, is_same_option
from configdb_sync.core.overrides.validate.option_validation import (
    collect_warnings,
    describe_rejection,
    describe_repeated_sections,
    is_ignored,
    list_planned_lines,
)
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.option_definitions import OptionQuery
from configdb_sync.fuel.nodes.option_facts import OptionFacts, OptionInspection, OptionQueries
from configdb_sync.fuel.nodes.service_files import ServiceFile

_REJECTION_HINT = "correct or remove the override"
_UNWRITABLE = re.compile(r"[\t\n\v\f\r]")
"""Characters that Puppet cannot write in an option value. A tab fails the task, and a line break is not escaped."""


type FileReplies = Mapping[str, Mapping[str, ServiceFile] | NodeError]
"""The services' files by node ID and resource type."""


class Replies(NamedTuple):
    """The nodes' responses to the preflight checks. ``file_errors`` contains ``(node ID, message)`` pairs."""

    queries: OptionQueries
    inspection: OptionInspection
    file_errors: Sequence[tuple[str, str]] = ()

    def get_facts(self, node_id: str) -> NodeFacts:
        """Return one node's preflight results, by option."""
        return {ServiceOption(*query.name): facts for query, facts in self.inspection.get(node_id, {}).items()}


def classify_changes(
    changes: NodeChanges, facts: NodeFacts, options: PlanOptions
) -> tuple[NodeChanges, tuple[ChangedKey, ...], tuple[ChangedKey, ...]]:
    """Classify a node's changes according to its preflight results.

    Returns:
        A tuple of the changes to deploy, the keys that are already in use, and the keys that would have no effect.
    """
    in_use = _find_keys_in_use(changes, facts)
    changes = replace(changes, keys=tuple(replace(key, is_in_use=key in in_use) for key in changes.keys))
    settled = _find_settled_keys(changes) if options.allows_direct else ()
    ignored = find_ignored_keys(changes, facts)
    return _add_facts(drop_keys(changes, settled + ignored), facts), settled, ignored


def select_overridden(inspection: OptionInspection, nodes: Mapping[str, NodeChanges]) -> OptionInspection:
    """Return the inspection results without the options that are no longer overridden."""
    return {
        node_id: {query: facts for query, facts in node_facts.items() if query.name in nodes[node_id].desired_options}
        for node_id, node_facts in inspection.items()
    }


def add_preflight_problems(
    plan: RolloutPlan,
    nodes: Mapping[str, NodeChanges],
    replies: Replies,
    name_problems: Mapping[str, Mapping[str, str]],
    masker: Masker,
) -> RolloutPlan:
    """Return a copy of the plan with errors and warnings about invalid options and configuration files."""
    inspection = select_overridden(replies.inspection, nodes)
    warnings = [
        (node_id, warning.message)
        for warning, node_ids in collect_warnings(inspection, name_problems, masker).items()
        for node_id in node_ids
    ]
    errors: list[tuple[str, str]] = []
    planned_ids = plan.keys.keys()
    for node_id, message in replies.file_errors:
        # On a failed node, an invalid line is only a warning, because the Fuel tasks may correct it.
        is_harmless = node_id not in planned_ids or nodes[node_id].condition.has_failed or plan.is_noop
        (warnings if is_harmless else errors).append((node_id, message))
    for node_id in filter(inspection.__contains__, planned_ids):
        for query, facts in inspection[node_id].items():
            problem = _describe_bad_value(nodes[node_id], query, facts, masker)
            if problem and _may_be_revert(nodes[node_id], query, facts):
                warnings.append((node_id, problem))
            elif problem:
                errors.append((node_id, f"{problem}; {_REJECTION_HINT}"))
    for node_id in plan.restarts:
        warnings += (
            (node_id, text) for text in _describe_other_file_changes(replies.get_facts(node_id), plan.restarts[node_id])
        )
    return _add_messages(plan, warnings, errors)


def add_endangered_files(plan: RolloutPlan, replies: FileReplies) -> RolloutPlan:
    """Return a copy of the plan with an error for each configuration file that has a duplicate section.

    Fuel tasks may delete options from a duplicate section when they write to the file, whichever key has changed.
    """
    errors = [
        (node_id, message)
        for node_id, files in replies.items()
        if not isinstance(files, NodeError)
        for file in files.values()
        if (message := describe_repeated_sections(file.own))
    ]
    return _add_messages(plan, (), errors)


def _add_messages(
    plan: RolloutPlan, warnings: Collection[tuple[str, str]], errors: Collection[tuple[str, str]] = ()
) -> RolloutPlan:
    """Return a copy of the plan with additional warnings and errors, given as ``(node ID, message)`` pairs."""
    all_warnings = dict.fromkeys((*plan.warnings, *group_by_line(warnings)))
    return replace(plan, warnings=tuple(all_warnings), errors=(*plan.errors, *group_by_line(errors)))


def add_skipped_keys(
    plan: RolloutPlan, settled: Mapping[str, tuple[ChangedKey, ...]], ignored: Mapping[str, tuple[ChangedKey, ...]]
) -> RolloutPlan:
    """Return a copy of the plan that explains why some keys are not deployed.

    ``settled`` contains the keys whose values the daemons already use, and ``ignored`` contains the keys that would
    have no effect. Both are indexed by node ID.
    """
    settled = {node_id: keys for node_id, keys in settled.items() if keys}
    notes = [
        (node_id, f"{format_key(key.key)} does not need a restart, because the service already runs with that value")
        for node_id, keys in settled.items()
        for key in keys
    ]
    left_out = {
        node_id: f"no running service would read {', '.join(format_key(key.key) for key in keys)}; see the notes"
        for node_id, keys in ignored.items()
        if keys
    }
    return replace(
        _add_messages(plan, notes),
        settled=Batch(settled),
        pending_ids=plan.pending_ids.union(settled),
        left_out={**plan.left_out, **left_out},
    )


def list_option_queries(changes: NodeChanges) -> list[OptionQuery]:
    """Return the preflight queries for a node's changed service options."""
    options = {option for key in changes.keys for option in key.known_options}
    texts = {option: desired.texts for option, desired in changes.desired_options.items()}
    return [OptionQuery(*option, texts.get(option, ())) for option in sorted(options)]


def _find_new_texts(changes: NodeChanges, facts: NodeFacts) -> dict[ServiceOption, OptionTexts]:
    """Return the values that the options would have after a direct write. Unknown values are omitted."""
    texts = {option: desired.texts for option, desired in changes.desired_options.items()}
    texts |= {option: facts[option].texts for option in changes.untouched_options}
    for option in changes.kept_options:
        # Do not restore an invalid original value, which the override may have fixed. Running Fuel tasks removes it.
        if (original := facts[option].original) is not None and not facts[option].description.is_unreadable:
            texts[option] = original
    return {option: lines for option, lines in texts.items() if option in facts}


def _has_texts(facts: OptionFacts, texts: OptionTexts) -> bool:
    return facts.texts == texts or is_same_option(facts.texts, texts)


def _is_in_use(facts: OptionFacts, texts: OptionTexts) -> bool:
    is_readable = facts.file is not None and not facts.file.problems
    return is_readable and _has_texts(facts, texts) and not list_outdated_daemons(facts)


def _find_keys_in_use(changes: NodeChanges, facts: NodeFacts) -> tuple[ChangedKey, ...]:
    """Return the keys whose new option values are already in use by the node's daemons."""
    condition = changes.condition
    if condition.has_failed or condition.has_unchecked_lines:
        return ()
    used_options = {
        option for option, texts in _find_new_texts(changes, facts).items() if _is_in_use(facts[option], texts)
    } - _find_ignored_options(changes, facts)
    return tuple(key for key in _iter_option_keys(changes) if key.known_options <= used_options)


def _find_settled_keys(changes: NodeChanges) -> tuple[ChangedKey, ...]:
    """Return the keys that are already in use and do not need a batch.

    A value that Fuel tasks applied outside a rollout is excluded, because it still needs a health check.
    """
    if changes.failures:
        return ()
    return tuple(key for key in changes.keys if key.is_in_use and (key.was_deployed or not key.was_read))


def find_ignored_keys(changes: NodeChanges, facts: NodeFacts) -> tuple[ChangedKey, ...]:
    """Return the changed keys with at least one option that would have no effect on the node.

    For example, changing an option in ``neutron.conf`` has no effect if every daemon also reads a later configuration
    file that sets the same option.
    """
    options = _find_ignored_options(changes, facts)
    return tuple(key for key in _iter_option_keys(changes) if key.options & options)


def _find_ignored_options(changes: NodeChanges, facts: NodeFacts) -> set[ServiceOption]:
    texts = _find_new_texts(changes, facts)
    planned = list_planned_lines(texts)
    ignored = set()
    for option in changes.desired_options.keys() & texts:
        wrong_section = find_wrong_section(facts[option], planned) if texts[option] else None
        if is_ignored(facts[option], texts[option], planned) or (wrong_section and wrong_section.is_ignored):
            ignored.add(option)
    return ignored


def _iter_option_keys(changes: NodeChanges) -> Iterator[ChangedKey]:
    """Yield the keys that only set options in known configuration files.

    An override of the whole ``configuration`` block is excluded, because it may contain other settings.
    """
    for key in changes.keys:
        if key.path[1:] and key.known_options and key.known_options == key.options | key.dropped_options:
            yield key


def drop_keys(changes: NodeChanges, dropped: Collection[ChangedKey]) -> NodeChanges:
    """Return a node's changes without the ``dropped`` keys.

    Pass only keys that set service options in the configuration files listed in ``OPTION_FILES``.
    """
    if not dropped:
        return changes
    keys = tuple(key for key in changes.keys if key not in dropped)
    gone = {name for key in dropped for name in key.known_options} - {
        name for key in keys for name in key.known_options
    }
    return replace(
        changes,
        keys=keys,
        changed_names=tuple(name for name in changes.changed_names if name not in set(map(str, gone))),
        values=tuple(leaf for leaf in changes.values if leaf.option not in gone),
        desired_options={option: desired for option, desired in changes.desired_options.items() if option not in gone},
        kept_options=changes.kept_options - gone,
        untouched_options=changes.untouched_options - gone,
    )


def _add_facts(changes: NodeChanges, facts: NodeFacts) -> NodeChanges:
    """Add the daemons that will restart to a node's changes.

    Options without a usable backup are removed from ``kept_options``, so that Fuel tasks revert them instead.
    """
    facts = {option: facts[option] for key in changes.keys for option in key.known_options}
    if any(not (entry.file or entry.lacks_file) for entry in facts.values()):
        return changes
    texts = _find_new_texts(changes, facts)
    written_types = {
        option.resource_type for option in facts if option not in texts or not _has_texts(facts[option], texts[option])
    }
    daemons = []
    for option, entry in facts.items():
        # Lines that an earlier batch left unchecked are restored and written again, even if they have the new value.
        is_written = option.resource_type in written_types or changes.condition.has_unchecked_lines
        daemons += list_deciding_daemons(entry) if is_written else list_outdated_daemons(entry)
    return replace(
        changes,
        kept_options=changes.kept_options.intersection(texts),
        restarts=tuple(sorted({daemon.name for daemon in daemons})),
        idle_agents=frozenset(daemon.name for daemon in daemons if daemon.is_idle),
        unused_options=frozenset(option for option, entry in facts.items() if entry.file and not entry.daemons),
    )


def _describe_other_file_changes(facts: NodeFacts, restarts: Collection[str]) -> list[str]:
    """Return a note for each file that was modified after its daemon started, if that daemon will be restarted."""
    daemons = (daemon for entry in facts.values() for daemon in entry.daemons if daemon.name in restarts)
    return [
        sanitize_line(f"{path} has changed since its service started, so the restart also applies those edits")
        for path in sorted({path for daemon in daemons for path in daemon.changed_paths})
    ]


def _describe_bad_value(changes: NodeChanges, query: OptionQuery, facts: OptionFacts, masker: Masker) -> str | None:
    option = ServiceOption(*query.name)
    if facts.description.is_unreadable:
        return describe_rejection(changes.desired_options[option].key, query, facts, masker)
    if any(map(_UNWRITABLE.search, query.texts)):
        return f"the value of {option} contains a tab or a line break, which Puppet cannot write"
    return None


def _may_be_revert(changes: NodeChanges, query: OptionQuery, facts: OptionFacts) -> bool:
    """Return whether an invalid option value should only cause a warning, because it may be part of a revert.

    This applies if the node needs a repair. It also applies if the service has been running with the value already,
    which is possible if the service never uses the option.

    A matching value in the file is accepted as evidence only if the key is still pending, or if this is the last
    deployed value. For any other synced key, Fuel may have written the value without restarting the service.
    """
    is_line_proof = any(key.is_pending or key.was_deployed for key in changes.keys if query.name in key.options)
    has_value = is_same_option(facts.texts, query.texts)
    return bool(changes.condition.down) or (is_line_proof and has_value)
