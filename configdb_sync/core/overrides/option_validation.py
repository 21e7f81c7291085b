"""Judge the values of service options by what the installed services say about them (U38). No I/O."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import CONFIGURATION_KEY, format_names, sanitize_line
from configdb_sync.basics.common.value_format import format_value
from configdb_sync.basics.hiera.keys import KeyPath, get_option_title
from configdb_sync.basics.hiera.option_files import FILE_NAMES, OPTION_FILES
from configdb_sync.core.overrides.cinder_backends import find_wrong_section
from configdb_sync.core.overrides.results import ValueChange
from configdb_sync.core.overrides.service_options import (
    OptionTexts,
    ServiceOption,
    format_option_texts,
    is_known_option,
    is_same_option,
    iter_option_leaves,
    parse_option,
)
from configdb_sync.core.overrides.warnings import OverrideWarning, WarningKind
from configdb_sync.fuel.nodes.option_definitions import OptionQuestion
from configdb_sync.fuel.nodes.option_facts import OptionFacts, OptionLines, PlannedLines, Survey
from configdb_sync.fuel.nodes.service_files import Daemon, OptionSource

_REFERENCE = re.compile(r"\$(?:\$|(?P<named>[_a-z][.\w]*)|\{(?P<braced>[_a-z][.\w]*)\})", re.ASCII | re.IGNORECASE)
"""The syntax of oslo.config, for when no node can be asked."""


def list_questions(key: KeyPath, value: JsonOrAbsent) -> list[OptionQuestion]:
    """Return the options of known files that an override sets, or removes with ``ensure: absent``."""
    questions = []
    for path, leaf in iter_option_leaves(key, value):
        option = parse_option(path)
        if option is None or not is_known_option(option):
            continue
        if path[3:] == ("value",):
            questions.append(OptionQuestion(*option, format_option_texts(leaf)))
        elif path[3:] == ("ensure",) and leaf == "absent":
            questions.append(OptionQuestion(*option))
    return questions


def format_option(question: OptionQuestion) -> str:
    """Return a name such as ``nova.conf:DEFAULT/debug``."""
    return str(ServiceOption(*question.name))


def _build_key(question: OptionQuestion) -> KeyPath:
    return (CONFIGURATION_KEY, *question.name, "value")


def _is_secret(key: KeyPath, facts: OptionFacts, masker: Masker) -> bool:
    other_keys = {(*key[:2], title, "value") for title in facts.description.titles} - {key}
    return facts.description.is_secret or any(map(masker.is_secret, other_keys))


def find_secret_options(survey: Survey, masker: Masker) -> set[KeyPath]:
    """Return the keys of the options that are secret for their service, or under another of their names."""
    return {
        _build_key(question)
        for node_facts in survey.values()
        for question, facts in node_facts.items()
        if _is_secret(_build_key(question), facts, masker)
    }


def mask_option_value(key: KeyPath, value: JsonOrAbsent, facts: OptionFacts, masker: Masker) -> JsonOrAbsent:
    """Mask a value as usual, and also if the option is secret for its service or under another of its names."""
    if _is_secret(key, facts, masker):
        masker = masker.with_secrets(keys=[key])
    return masker.mask(key, value)


def describe_rejection(key: KeyPath, question: OptionQuestion, facts: OptionFacts, masker: Masker) -> str:
    """Return the message for a value that the option's type rejects. ``key`` is that of the override."""
    if masker.is_secret(key):
        masker = masker.with_secrets(keys=[_build_key(question)])
    value = mask_option_value(_build_key(question), ", ".join(question.texts), facts, masker)
    return sanitize_line(
        f"{OPTION_FILES[question.resource_type].project} cannot read {format_value(value)} as"
        f" {format_option(question)}, whose type is {facts.description.type}"
    )


def find_name_problems(node_facts: Mapping[OptionQuestion, OptionFacts]) -> dict[str, str | None]:
    """Return why a node's service would ignore each option that could be checked, or None if it would not."""
    future_texts = {question.name: question.texts for question in node_facts}
    problems: dict[str, str | None] = {}
    for question, facts in node_facts.items():
        if facts.problem is None:
            problem = _find_name_problem(question, facts, future_texts) if question.texts else None
            problems[format_option(question)] = problem and sanitize_line(problem)
    return problems


def _find_name_problem(
    question: OptionQuestion, facts: OptionFacts, future_texts: Mapping[tuple[str, str], Sequence[str]]
) -> str | None:
    resource_type, description = question.resource_type, facts.description
    project, name = OPTION_FILES[resource_type].project, format_option(question)
    if description.is_unknown:
        message = f"{project} does not list {name}, and may ignore it"
        if description.failed_entry_points:
            message += f" (the options of {format_names(description.failed_entry_points)} could not be loaded)"
        if description.suggestion:
            message += f"; did you mean {ServiceOption(resource_type, description.suggestion)}?"
        return message
    for title in description.titles:
        if title == question.title or description.is_repeatable:
            break
        if future_texts.get((resource_type, title), facts.lines.get(title)):
            return (
                f"{project} ignores the deprecated {name}, because its newer name is set too;"
                f" override {ServiceOption(resource_type, title)} instead"
            )
    return None


def find_reference_warnings(question: OptionQuestion, facts: OptionFacts, masker: Masker) -> Iterator[OverrideWarning]:
    """Yield a warning if a ``$`` in the value names no option. It does not quote the name, which may be secret."""
    file, key = OPTION_FILES[question.resource_type], _build_key(question)
    if facts.problem is None or file.is_paste:
        is_suspect = facts.description.has_unknown_reference
    else:
        is_suspect = any(_has_odd_reference(text, is_secret=masker.mask(key, text) != text) for text in question.texts)
    if is_suspect:
        message = (
            f"a $ in the value of {format_option(question)} seems to name no option, so {file.project} would fail"
            " when it uses the value; write $$ for a dollar sign"
        )
        yield OverrideWarning(WarningKind.INTERPOLATED, key, message)


def _has_odd_reference(text: str, *, is_secret: bool) -> bool:
    """Guess whether a ``$`` is meant literally. A real reference, such as ``$my_ip``, is a word in lowercase."""
    text = text.replace("\\$", "$$")
    for match in _REFERENCE.finditer(text):
        if name := match["named"] or match["braced"]:
            is_inside_word = match["named"] and text[: match.start()][-1:].isalnum()
            if is_inside_word or not name.islower() or (is_secret and "_" not in name):
                return True
    return False


def list_planned_lines(options: Mapping[ServiceOption, OptionTexts]) -> PlannedLines:
    """Return what a node's files will have once these options are written."""
    return {(OPTION_FILES[option.resource_type].path, option.title): texts for option, texts in options.items()}


def find_unreached_readers(facts: OptionFacts, texts: OptionTexts, planned: PlannedLines) -> dict[Daemon, OptionLines]:
    """Return the daemons that will read another value than ``texts``, each with the lines that win (U40)."""
    winners = {reader: winner for reader in facts.readers if (winner := facts.find_winner(reader, planned))}
    return {reader: winner for reader, winner in winners.items() if not is_same_option(winner.texts[-1:], texts)}


def is_ignored(facts: OptionFacts, texts: OptionTexts, planned: PlannedLines) -> bool:
    """Return whether daemons read an option's file, but none of them will have the value ``texts`` (U40)."""
    return bool(facts.readers) and len(find_unreached_readers(facts, texts, planned)) == len(facts.readers)


def describe_unreached_readers(question: OptionQuestion, facts: OptionFacts, planned: PlannedLines) -> Iterator[str]:
    """Yield, for each place that wins over a question's value, who reads that place, and what to do about it."""
    names_by_place = defaultdict(list)
    for reader, winner in find_unreached_readers(facts, question.texts, planned).items():
        names_by_place[winner.path, winner.title].append(reader.name)
    for (path, title), names in names_by_place.items():
        resource_type = next((name for name, file in OPTION_FILES.items() if file.path == path), None)
        advice = f"set {ServiceOption(resource_type, title)}" if resource_type else "remove that line"
        yield sanitize_line(
            f"{format_option(question)} does not reach {format_names(sorted(names))}, because {title} in {path} wins;"
            f" {advice}"
        )


def describe_repeated_sections(source: OptionSource) -> str | None:
    """Return a warning if a file has a section twice. oslo.config merges the two, but Puppet's provider does not."""
    if not source.repeated_sections:
        return None
    return sanitize_line(
        f"{source.path} has {format_names(f'[{name}]' for name in source.repeated_sections)} more than once, so Fuel's"
        " tasks may delete options there when they next write to the file; merge the sections by hand"
    )


def find_file_warnings(question: OptionQuestion, facts: OptionFacts, planned: PlannedLines) -> list[OverrideWarning]:
    """Return what the files of a node do to an option's value, or Fuel's tasks to them (U40)."""
    warnings = []
    if facts.file and (message := describe_repeated_sections(facts.file.own)):
        warnings.append(OverrideWarning(WarningKind.OPTION_FILE, (CONFIGURATION_KEY, question.resource_type), message))
    if question.texts and (wrong_section := find_wrong_section(facts, planned)):
        warnings.append(OverrideWarning(WarningKind.OPTION_HIDDEN, _build_key(question), wrong_section.message))
    # A newer name in the same file has a warning of its own, which needs no running daemon.
    if facts.description.is_unknown or not _find_name_problem(question, facts, {}):
        messages = describe_unreached_readers(question, facts, planned)
        warnings += [OverrideWarning(WarningKind.OPTION_HIDDEN, _build_key(question), text) for text in messages]
    return warnings


def collect_warnings(
    survey: Survey, name_problems: Mapping[str, Mapping[str, str]], masker: Masker
) -> dict[OverrideWarning, list[str]]:
    """Return the node IDs for each warning. ``name_problems`` is by node ID and ``format_option``."""
    checked = {
        question for node_facts in survey.values() for question, facts in node_facts.items() if not facts.problem
    }
    unchecked_files = _list_unchecked_files(survey, checked)
    node_ids: dict[OverrideWarning, list[str]] = defaultdict(list)
    for node_id, node_facts in survey.items():
        warnings = []
        planned = list_planned_lines({ServiceOption(*question.name): question.texts for question in node_facts})
        for question, facts in node_facts.items():
            warnings += find_file_warnings(question, facts, planned)
            if not question.texts:
                continue
            if message := name_problems.get(node_id, {}).get(format_option(question)):
                warnings.append(OverrideWarning(WarningKind.OPTION_NAME, _build_key(question), message))
            # A node that is offline, or lacks the service, is no reason for doubt if another one has replied.
            if facts.problem and question in checked:
                continue
            warnings += find_reference_warnings(question, facts, masker)
            if facts.problem and not OPTION_FILES[question.resource_type].is_paste:
                message = f"the options of {unchecked_files[facts.problem]} were not checked: {facts.problem}"
                key = (CONFIGURATION_KEY, question.resource_type)
                warnings.append(OverrideWarning(WarningKind.OPTION_UNCHECKED, key, message))
        for warning in dict.fromkeys(warnings):
            node_ids[warning].append(node_id)
    return dict(node_ids)


def _list_unchecked_files(survey: Survey, checked: Collection[OptionQuestion]) -> dict[str, str]:
    """Return the files that each problem has left unchecked, so that all of them share one message."""
    names = defaultdict(set)
    for node_facts in survey.values():
        for question, facts in node_facts.items():
            is_checkable = question.texts and not OPTION_FILES[question.resource_type].is_paste
            if facts.problem and is_checkable and question not in checked:
                names[facts.problem].add(FILE_NAMES[question.resource_type])
    return {problem: format_names(sorted(file_names)) for problem, file_names in names.items()}


def add_old_values(changes: Sequence[ValueChange], survey: Survey, masker: Masker) -> Iterator[ValueChange]:
    """Yield the changes, with what the nodes have now as the old value of each option that Hiera lacks."""
    facts_by_name: dict[tuple[str, object], OptionFacts] = {
        (node_id, question.name): facts
        for node_id, node_facts in survey.items()
        for question, facts in node_facts.items()
    }
    for change in changes:
        if change.before is not ABSENT or not get_option_title(change.key):
            yield change
            continue
        variants: dict[tuple[str, str], ValueChange] = {}
        for node_id in change.node_ids:
            facts = facts_by_name.get((node_id, parse_option(change.key)), OptionFacts())
            value = mask_option_value(change.key, facts.value, facts, masker)
            variant = replace(change, before=value, before_origin=facts.origin, node_ids=[])
            variants.setdefault((facts.origin, repr(value)), variant).node_ids.append(node_id)
        yield from variants.values()
