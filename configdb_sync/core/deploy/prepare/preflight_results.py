"""Fit a plan to what the nodes have said about their files, daemons and services (U38, U40). No I/O."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple, TypeAlias

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import sanitize_line
from configdb_sync.basics.common.wording import group_by_line
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.deploy.plan import Batch, ChangedKey, NodeChanges, PlanOptions, RolloutPlan
from configdb_sync.core.deploy.prepare.direct_or_tasks import find_key_obstacle
from configdb_sync.core.deploy.prepare.file_checks import NodeFacts, list_deciding_readers, list_outdated_readers
from configdb_sync.core.overrides.cinder_backends import find_wrong_section
from configdb_sync.core.overrides.option_validation import (
    collect_warnings,
    describe_rejection,
    describe_repeated_sections,
    is_ignored,
    list_planned_lines,
)
from configdb_sync.core.overrides.service_options import OptionTexts, ServiceOption, is_same_option
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.option_definitions import OptionQuestion
from configdb_sync.fuel.nodes.option_facts import OptionFacts, OptionQuestions, Survey
from configdb_sync.fuel.nodes.service_files import ServiceFile

_REJECTION_HINT = "correct or remove the override"
_UNWRITABLE = re.compile(r"[\t\n\v\f\r]")
"""Puppet's types reject a tab, which fails Fuel's task, and would write a line break as it is."""


FileReplies: TypeAlias = Mapping[str, Mapping[str, ServiceFile] | NodeError]
"""The services' files by node ID and resource type."""


class Replies(NamedTuple):
    """What the nodes have said. ``file_errors`` are pairs of node ID and message."""

    questions: OptionQuestions
    survey: Survey
    file_errors: Sequence[tuple[str, str]] = ()

    def get_facts(self, node_id: str) -> NodeFacts:
        """Return what one node has said."""
        return {ServiceOption(*question.name): facts for question, facts in self.survey.get(node_id, {}).items()}


def judge_changes(
    changes: NodeChanges, facts: NodeFacts, options: PlanOptions
) -> tuple[NodeChanges, tuple[ChangedKey, ...], tuple[ChangedKey, ...]]:
    """Return the changes that a node's batch must make, the keys that need no batch, and those that have no effect."""
    in_use = _find_keys_in_use(changes, facts)
    changes = replace(changes, keys=tuple(replace(key, is_in_use=key in in_use) for key in changes.keys))
    settled = _find_settled_keys(changes) if options.allows_direct else ()
    ignored = find_ignored_keys(changes, facts)
    return _add_facts(drop_keys(changes, settled + ignored), facts), settled, ignored


def select_wanted(survey: Survey, nodes: Mapping[str, NodeChanges]) -> Survey:
    """Return a survey without the options that are no longer overridden."""
    return {
        node_id: {
            question: facts for question, facts in node_facts.items() if question.name in nodes[node_id].wanted_options
        }
        for node_id, node_facts in survey.items()
    }


def add_objections(
    plan: RolloutPlan,
    nodes: Mapping[str, NodeChanges],
    replies: Replies,
    name_problems: Mapping[str, Mapping[str, str]],
    masker: Masker,
) -> RolloutPlan:
    """Return a plan with what the services and their files have against its options."""
    survey = select_wanted(replies.survey, nodes)
    warnings = [
        (node_id, warning.message)
        for warning, node_ids in collect_warnings(survey, name_problems, masker).items()
        for node_id in node_ids
    ]
    errors: list[tuple[str, str]] = []
    planned_ids = plan.keys.keys()
    for node_id, message in replies.file_errors:
        # The tasks that repair a node may well be what corrects the line.
        is_harmless = node_id not in planned_ids or nodes[node_id].condition.has_failed or plan.is_noop
        (warnings if is_harmless else errors).append((node_id, message))
    for node_id in filter(survey.__contains__, planned_ids):
        for question, facts in survey[node_id].items():
            objection = _describe_bad_value(nodes[node_id], question, facts, masker)
            if objection and _may_be_way_back(nodes[node_id], question, facts):
                warnings.append((node_id, objection))
            elif objection:
                errors.append((node_id, f"{objection}; {_REJECTION_HINT}"))
    for node_id in plan.restarts:
        warnings += (
            (node_id, text) for text in _describe_foreign_changes(replies.get_facts(node_id), plan.restarts[node_id])
        )
    return _add_messages(plan, warnings, errors)


def add_endangered_files(plan: RolloutPlan, nodes: Mapping[str, NodeChanges], replies: FileReplies) -> RolloutPlan:
    """Return a plan that names the files which its tasks would damage. It is refused if it changes one."""
    dangers: list[tuple[str, str]] = []
    errors: list[tuple[str, str]] = []
    for node_id, files in replies.items():
        changed_types = {name for key in nodes[node_id].keys for name in key.option_types}
        for resource_type, file in () if isinstance(files, NodeError) else files.items():
            if message := describe_repeated_sections(file.own):
                (errors if resource_type in changed_types else dangers).append((node_id, message))
    return replace(_add_messages(plan, (), errors), interruptions=(*plan.interruptions, *group_by_line(dangers)))


def _add_messages(
    plan: RolloutPlan, warnings: Collection[tuple[str, str]], errors: Collection[tuple[str, str]] = ()
) -> RolloutPlan:
    """Return a plan with further messages, each given with a node ID."""
    all_warnings = dict.fromkeys((*plan.warnings, *group_by_line(warnings)))
    return replace(plan, warnings=tuple(all_warnings), errors=(*plan.errors, *group_by_line(errors)))


def add_skipped_keys(
    plan: RolloutPlan, settled: Mapping[str, tuple[ChangedKey, ...]], ignored: Mapping[str, tuple[ChangedKey, ...]]
) -> RolloutPlan:
    """Return a plan that explains why it leaves these keys out. See ``judge_changes``."""
    settled = {node_id: keys for node_id, keys in settled.items() if keys}
    notes = [
        (node_id, f"{format_key(key.key)} needs no restart, because the service already runs with that value")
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


def list_questions(changes: NodeChanges) -> list[OptionQuestion]:
    """Return what to ask a node about its changes."""
    options = {option for key in changes.keys for option in key.known_options}
    texts = {option: wanted.texts for option, wanted in changes.wanted_options.items()}
    return [OptionQuestion(*option, texts.get(option, ())) for option in sorted(options)]


def _find_new_texts(changes: NodeChanges, facts: NodeFacts) -> dict[ServiceOption, OptionTexts]:
    """Return the lines that a direct batch would leave, for the options of which they are known."""
    texts = {option: wanted.texts for option, wanted in changes.wanted_options.items()}
    texts |= {option: facts[option].texts for option in changes.untouched_options}
    for option in changes.kept_options:
        # The override may have been the repair of a bad line, which the tasks then remove.
        if (original := facts[option].original) is not None and not facts[option].description.is_rejected:
            texts[option] = original
    return {option: lines for option, lines in texts.items() if option in facts}


def _has_texts(facts: OptionFacts, texts: OptionTexts) -> bool:
    return facts.texts == texts or is_same_option(facts.texts, texts)


def _is_in_use(facts: OptionFacts, texts: OptionTexts) -> bool:
    is_readable = facts.file is not None and not facts.file.problems
    return is_readable and _has_texts(facts, texts) and not list_outdated_readers(facts)


def _find_keys_in_use(changes: NodeChanges, facts: NodeFacts) -> tuple[ChangedKey, ...]:
    """Return the keys with whose options a node's daemons already run."""
    condition = changes.condition
    if condition.has_failed or condition.has_unchecked_lines:
        return ()
    used_options = {
        option for option, texts in _find_new_texts(changes, facts).items() if _is_in_use(facts[option], texts)
    } - _find_ignored_options(changes, facts)
    return tuple(key for key in _iter_option_keys(changes) if key.known_options <= used_options)


def _find_settled_keys(changes: NodeChanges) -> tuple[ChangedKey, ...]:
    """Return the keys that need no batch. A value that only Fuel's tasks have brought still needs its health check."""
    if changes.failures:
        return ()
    return tuple(key for key in changes.keys if key.is_in_use and (key.was_deployed or not key.was_read))


def find_ignored_keys(changes: NodeChanges, facts: NodeFacts) -> tuple[ChangedKey, ...]:
    """Return the keys with an option that all of its readers take from elsewhere."""
    options = _find_ignored_options(changes, facts)
    return tuple(key for key in _iter_option_keys(changes) if key.options & options)


def _find_ignored_options(changes: NodeChanges, facts: NodeFacts) -> set[ServiceOption]:
    texts = _find_new_texts(changes, facts)
    planned = list_planned_lines(texts)
    ignored = set()
    for option in changes.wanted_options.keys() & texts:
        wrong_section = find_wrong_section(facts[option], planned) if texts[option] else None
        if is_ignored(facts[option], texts[option], planned) or (wrong_section and wrong_section.is_ignored):
            ignored.add(option)
    return ignored


def _iter_option_keys(changes: NodeChanges) -> Iterator[ChangedKey]:
    """Yield the keys that have nothing but options of known files. One for all of ``configuration`` may have more."""
    for key in changes.keys:
        if key.path[1:] and key.known_options and key.known_options == key.options | key.dropped_options:
            yield key


def drop_keys(changes: NodeChanges, dropped: Collection[ChangedKey]) -> NodeChanges:
    """Return a node's changes as if some keys of ``_iter_option_keys`` had not changed."""
    if not dropped:
        return changes
    keys = tuple(key for key in changes.keys if key not in dropped)
    gone = {name for key in dropped for name in key.known_options} - {
        name for key in keys for name in key.known_options
    }
    changes = replace(
        changes,
        keys=keys,
        changed_names=tuple(name for name in changes.changed_names if name not in set(map(str, gone))),
        values=tuple(leaf for leaf in changes.values if leaf.option not in gone),
        wanted_options={option: wanted for option, wanted in changes.wanted_options.items() if option not in gone},
        kept_options=changes.kept_options - gone,
        untouched_options=changes.untouched_options - gone,
    )
    return _judge_keys_again(changes)


def _judge_keys_again(changes: NodeChanges) -> NodeChanges:
    returning = changes.kept_options | changes.untouched_options
    obstacle = changes.data_obstacle or find_key_obstacle(changes.keys, changes.wanted_options, returning)
    return replace(changes, direct_obstacle=obstacle)


def _add_facts(changes: NodeChanges, facts: NodeFacts) -> NodeChanges:
    """Return a node's changes with the daemons that restart, and without a way back that lacks a usable copy."""
    facts = {option: facts[option] for key in changes.keys for option in key.known_options}
    if any(not (entry.file or entry.lacks_file) for entry in facts.values()):
        return changes
    texts = _find_new_texts(changes, facts)
    written_types = {
        option.resource_type for option in facts if option not in texts or not _has_texts(facts[option], texts[option])
    }
    readers = []
    for option, entry in facts.items():
        is_written = option.resource_type in written_types
        readers += list_deciding_readers(entry) if is_written else list_outdated_readers(entry)
    changes = replace(
        changes,
        kept_options=changes.kept_options.intersection(texts),
        restarts=tuple(sorted({reader.name for reader in readers})),
        idle_agents=frozenset(reader.name for reader in readers if reader.is_idle),
        unused_options=frozenset(option for option, entry in facts.items() if entry.file and not entry.readers),
    )
    return _judge_keys_again(changes)


def _describe_foreign_changes(facts: NodeFacts, restarts: Collection[str]) -> list[str]:
    """Return a note for each file that is newer than a daemon that restarts. What has changed in it is unknown."""
    readers = (reader for entry in facts.values() for reader in entry.readers if reader.name in restarts)
    return [
        sanitize_line(f"{path} has changed since its service started, so the restart activates that change too")
        for path in sorted({path for reader in readers for path in reader.changed_paths})
    ]


def _describe_bad_value(
    changes: NodeChanges, question: OptionQuestion, facts: OptionFacts, masker: Masker
) -> str | None:
    option = ServiceOption(*question.name)
    if facts.description.is_rejected:
        return describe_rejection(changes.wanted_options[option].key, question, facts, masker)
    if any(map(_UNWRITABLE.search, question.texts)):
        return f"the value of {option} has a tab or a line break, which Puppet cannot write"
    return None


def _may_be_way_back(changes: NodeChanges, question: OptionQuestion, facts: OptionFacts) -> bool:
    """Return whether a node needs a repair, or has had a rejected value all along. A service may never use the option.

    Once the key is synced, the line proves nothing: Fuel may have written it without restarting the service. That does
    not apply to the value that was last deployed, which is synced again as soon as its successor has failed.
    """
    is_line_proof = any(key.is_pending or key.was_deployed for key in changes.keys if question.name in key.options)
    has_value = is_same_option(facts.texts, question.texts)
    return bool(changes.condition.down) or (is_line_proof and has_value)
