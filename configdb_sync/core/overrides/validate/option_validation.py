"""Validate service option values against the option definitions of the installed services.

The caller collects the definitions and the current configuration files from the nodes. This module turns that
information into warnings and error messages, and performs no I/O.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.value_format import format_value
from configdb_sync.basics.common.wording import format_names, sanitize_line
from configdb_sync.basics.hiera.keys import KeyPath, get_option_title
from configdb_sync.basics.hiera.option_files import FILE_NAMES, OPTION_FILES
from configdb_sync.core.overrides.options.cinder_backends import find_wrong_section
from configdb_sync.core.overrides.options.service_options import (
    OptionTexts,
    ServiceOption,
    format_option_texts,
    is_known_option,
    is_same_option,
    iter_option_leaves,
    parse_option,
)
from configdb_sync.core.overrides.report.results import ValueChange
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind
from configdb_sync.fuel.nodes.option_definitions import OptionQuery
from configdb_sync.fuel.nodes.option_facts import (
    USE_QUOTA_CLASS,
    OptionFacts,
    OptionInspection,
    OptionLines,
    PlannedLines,
)
from configdb_sync.fuel.nodes.service_files import Daemon, OptionSource

_QUOTA_CLASS_TITLES = frozenset(
    f"DEFAULT/{name}"
    for name in (
        "per_volume_size_limit",
        "quota_consistencygroups",
        "quota_gigabytes",
        "quota_snapshots",
        "quota_volumes",
    )
)
"""The Cinder options whose quotas its database migrations store in the default quota class."""

_FALSE_TEXTS = frozenset({"false", "0", "no", "off"})


def list_option_queries(key: KeyPath, value: JsonOrAbsent) -> list[OptionQuery]:
    """Return a query for each service option that an override sets, or removes with ``ensure: absent``.

    Only options in known configuration files are included.
    """
    queries = []
    for path, leaf in iter_option_leaves(key, value):
        option = parse_option(path)
        if option is None or not is_known_option(option):
            continue
        if path[3:] == ("value",):
            queries.append(OptionQuery(*option, format_option_texts(leaf)))
        elif path[3:] == ("ensure",) and leaf == "absent":
            queries.append(OptionQuery(*option))
    return queries


def format_option(query: OptionQuery) -> str:
    """Return a name such as ``nova.conf:DEFAULT/debug``."""
    return str(ServiceOption(*query.name))


def _build_key(query: OptionQuery) -> KeyPath:
    return (CONFIGURATION_KEY, *query.name, "value")


def _is_secret(key: KeyPath, facts: OptionFacts, masker: Masker) -> bool:
    other_keys = {(*key[:2], title, "value") for title in facts.description.titles} - {key}
    return facts.description.is_secret or any(map(masker.is_secret, other_keys))


def find_secret_options(inspection: OptionInspection, masker: Masker) -> set[KeyPath]:
    """Return the keys of the secret service options.

    An option is secret if its service declares it as secret, or if another name for the same option is secret.
    """
    return {
        _build_key(query)
        for node_facts in inspection.values()
        for query, facts in node_facts.items()
        if _is_secret(_build_key(query), facts, masker)
    }


def mask_option_value(key: KeyPath, value: JsonOrAbsent, facts: OptionFacts, masker: Masker) -> JsonOrAbsent:
    """Return an option value with its secrets masked.

    In addition to the usual masking, the value is masked if the service declares the option as secret, or if an alias
    of the option is secret.
    """
    if _is_secret(key, facts, masker):
        masker = masker.with_secrets(keys=[key])
    return masker.mask(key, value)


def describe_rejection(key: KeyPath, query: OptionQuery, facts: OptionFacts, masker: Masker) -> str:
    """Return the error message for a value that the service cannot read. ``key`` is the override's key."""
    if facts.description.has_unknown_reference:
        # The name of the reference may be a part of a secret.
        return f"a $ in the value of {format_option(query)} refers to no option (write $$ for a dollar sign)"
    if masker.is_secret(key):
        masker = masker.with_secrets(keys=[_build_key(query)])
    value = mask_option_value(_build_key(query), ", ".join(query.texts), facts, masker)
    return sanitize_line(
        f"{OPTION_FILES[query.resource_type].project} cannot read {format_value(value)} as"
        f" {format_option(query)}, whose type is {facts.description.type}"
    )


def find_name_problems(node_facts: Mapping[OptionQuery, OptionFacts]) -> dict[str, str | None]:
    """Return a warning for each option name that is unknown to the service or superseded by a newer name.

    The result maps option names to messages, or to None if the name is fine. Options that could not be checked are
    omitted.
    """
    future_texts = {query.name: query.texts for query in node_facts}
    problems: dict[str, str | None] = {}
    for query, facts in node_facts.items():
        if facts.problem is None:
            problem = _find_name_problem(query, facts, future_texts) if query.texts else None
            problems[format_option(query)] = problem and sanitize_line(problem)
    return problems


def _find_name_problem(
    query: OptionQuery, facts: OptionFacts, future_texts: Mapping[tuple[str, str], Sequence[str]]
) -> str | None:
    resource_type, description = query.resource_type, facts.description
    project, name = OPTION_FILES[resource_type].project, format_option(query)
    if description.is_unknown:
        message = f"{project} does not list {name} among its options, and may ignore it"
        if description.failed_entry_points:
            message += f" (the options of {format_names(description.failed_entry_points)} could not be loaded)"
        if description.suggestion:
            message += f"; did you mean {ServiceOption(resource_type, description.suggestion)}?"
        return message
    for title in description.titles:
        if title == query.title or description.is_repeatable:
            break
        if future_texts.get((resource_type, title), facts.lines.get(title)):
            return (
                f"{project} ignores the deprecated {name}, because its newer name is set too;"
                f" override {ServiceOption(resource_type, title)} instead"
            )
    return None


def find_mistake(query: OptionQuery, node_facts: Mapping[OptionQuery, OptionFacts]) -> str | None:
    """Return why a node's service would ignore an option, with the option to set instead, or None.

    A name that merely is not listed is no mistake, because services read some options without listing them.
    """
    facts = node_facts[query]
    planned = list_planned_lines({ServiceOption(*other.name): other.texts for other in node_facts})
    if facts.description.is_unknown and not facts.description.suggestion:
        return None
    if problem := _find_name_problem(query, facts, {other.name: other.texts for other in node_facts}):
        return sanitize_line(problem)
    if (wrong_section := find_wrong_section(facts, planned)) and wrong_section.is_ignored:
        return wrong_section.message
    return next(describe_unreached_daemons(query, facts, planned)) if is_ignored(facts, query.texts, planned) else None


def list_planned_lines(options: Mapping[ServiceOption, OptionTexts]) -> PlannedLines:
    """Return the option values that are about to be written, indexed by file path and option name."""
    return {(OPTION_FILES[option.resource_type].path, option.title): texts for option, texts in options.items()}


def find_unreached_daemons(facts: OptionFacts, texts: OptionTexts, planned: PlannedLines) -> dict[Daemon, OptionLines]:
    """Return the daemons that will ignore an option's new value (``texts``).

    Each daemon is mapped to the configuration lines that take precedence over the new value.
    """
    winners = {daemon: winner for daemon in facts.daemons if (winner := facts.find_shadowing_lines(daemon, planned))}
    return {daemon: winner for daemon, winner in winners.items() if not is_same_option(winner.texts[-1:], texts)}


def is_ignored(facts: OptionFacts, texts: OptionTexts, planned: PlannedLines) -> bool:
    """Return whether every daemon that reads the option's file will use a value other than ``texts``.

    The result is false if no daemon reads the file.
    """
    return bool(facts.daemons) and len(find_unreached_daemons(facts, texts, planned)) == len(facts.daemons)


def describe_unreached_daemons(query: OptionQuery, facts: OptionFacts, planned: PlannedLines) -> Iterator[str]:
    """Yield a warning for each setting that takes precedence over an option's new value.

    Each warning lists the affected daemons and suggests a fix.
    """
    winners = find_unreached_daemons(facts, query.texts, planned)
    names_by_place = group_pairs(((winner.path, winner.title), daemon.name) for daemon, winner in winners.items())
    for (path, title), names in names_by_place.items():
        resource_type = next((name for name, file in OPTION_FILES.items() if file.path == path), None)
        advice = f"set {ServiceOption(resource_type, title)}" if resource_type else "remove that line"
        yield sanitize_line(
            f"{format_option(query)} does not reach {format_names(sorted(names))}, because {title} in {path} takes"
            f" precedence; {advice}"
        )


def describe_repeated_sections(source: OptionSource) -> str | None:
    """Return a warning if a section appears more than once in a configuration file, or else None.

    The service merges repeated sections, but Puppet does not. A Fuel task might therefore delete options from those
    sections when it next writes to the file.
    """
    if not source.repeated_sections:
        return None
    return sanitize_line(
        f"{source.path} has {format_names(f'[{name}]' for name in source.repeated_sections)} more than once, so Fuel's"
        " tasks may delete options there when they next write to the file; merge the sections by hand"
    )


def _describe_added_lines(query: OptionQuery, facts: OptionFacts, planned: PlannedLines) -> Iterator[str]:
    """Yield a warning for each other place that sets a repeatable option, because the service uses all of the lines."""
    if not (facts.description.is_repeatable and facts.file):
        return
    own_path = facts.file.own.path
    daemons: Sequence[Daemon | None] = facts.daemons or [None]
    places = {(lines.path, lines.title) for daemon in daemons for lines in facts.list_lines(daemon, planned)}
    for path, title in sorted(places - {(own_path, query.title)}):
        other_option = ServiceOption(query.resource_type, title)
        advice = f"also set {other_option}.ensure=absent" if path == own_path else "remove those lines"
        yield sanitize_line(
            f"{format_option(query)} is added to the values of {title} in {path} instead of replacing them; to replace"
            f" them, {advice}"
        )


def _describe_quota_class(query: OptionQuery, facts: OptionFacts, planned: PlannedLines) -> Iterator[str]:
    """Yield a warning if Cinder takes a default quota from its database instead of from the option."""
    if query.resource_type != USE_QUOTA_CLASS.resource_type or query.title not in _QUOTA_CLASS_TITLES:
        return
    switch = OptionFacts(USE_QUOTA_CLASS.title, facts.file).list_lines(None, planned)
    if not (switch and switch[0].texts[-1].lower() in _FALSE_TEXTS):
        yield (
            f"cinder ignores {format_option(query)}, because the default quota class in its database takes precedence;"
            f" change that class, or also set {format_option(USE_QUOTA_CLASS)}=false"
        )


def find_file_warnings(query: OptionQuery, facts: OptionFacts, planned: PlannedLines) -> list[OverrideWarning]:
    """Return warnings about configuration file contents that may keep an option from taking effect.

    The warnings cover duplicate sections, options in the wrong section, and other settings that take precedence.
    """
    warnings = []
    if facts.file and (message := describe_repeated_sections(facts.file.own)):
        warnings.append(OverrideWarning(WarningKind.OPTION_FILE, (CONFIGURATION_KEY, query.resource_type), message))
    if query.texts and (wrong_section := find_wrong_section(facts, planned)):
        warnings.append(OverrideWarning(WarningKind.OPTION_HIDDEN, _build_key(query), wrong_section.message))
    if query.texts and not facts.lacks_file:
        texts = (*_describe_added_lines(query, facts, planned), *_describe_quota_class(query, facts, planned))
        warnings += [OverrideWarning(WarningKind.OPTION_HIDDEN, _build_key(query), text) for text in texts]
    # If the same file also sets the option under its newer name, a separate warning reports that, even if no daemon is
    # running.
    if facts.description.is_unknown or not _find_name_problem(query, facts, {}):
        messages = describe_unreached_daemons(query, facts, planned)
        warnings += [OverrideWarning(WarningKind.OPTION_HIDDEN, _build_key(query), text) for text in messages]
    return warnings


def collect_warnings(
    inspection: OptionInspection, name_problems: Mapping[str, Mapping[str, str]], masker: Masker
) -> dict[OverrideWarning, list[str]]:
    """Return all option warnings, each mapped to the IDs of the affected nodes.

    ``name_problems`` is indexed by node ID and then by the option name from ``format_option``.
    """
    checked = {query for node_facts in inspection.values() for query, facts in node_facts.items() if not facts.problem}
    unchecked_files = _list_unchecked_files(inspection, checked)
    node_ids: dict[OverrideWarning, list[str]] = defaultdict(list)
    for node_id, node_facts in inspection.items():
        warnings = []
        planned = list_planned_lines({ServiceOption(*query.name): query.texts for query in node_facts})
        for query, facts in node_facts.items():
            warnings += find_file_warnings(query, facts, planned)
            if not query.texts:
                continue
            if message := name_problems.get(node_id, {}).get(format_option(query)):
                warnings.append(OverrideWarning(WarningKind.OPTION_NAME, _build_key(query), message))
            # If another node has checked the option, do not warn about a node that is offline or lacks the service.
            if facts.problem and query not in checked and not OPTION_FILES[query.resource_type].is_paste:
                message = f"the options of {unchecked_files[facts.problem]} were not checked: {facts.problem}"
                key = (CONFIGURATION_KEY, query.resource_type)
                warnings.append(OverrideWarning(WarningKind.OPTION_UNCHECKED, key, message))
        for warning in dict.fromkeys(warnings):
            node_ids[warning].append(node_id)
    return dict(node_ids)


def _list_unchecked_files(inspection: OptionInspection, checked: Collection[OptionQuery]) -> dict[str, str]:
    """Return the names of the files that could not be checked, grouped by cause so that they share a message."""
    names = defaultdict(set)
    for node_facts in inspection.values():
        for query, facts in node_facts.items():
            is_checkable = query.texts and not OPTION_FILES[query.resource_type].is_paste
            if facts.problem and is_checkable and query not in checked:
                names[facts.problem].add(FILE_NAMES[query.resource_type])
    return {problem: format_names(sorted(file_names)) for problem, file_names in names.items()}


def add_old_values(
    changes: Sequence[ValueChange], inspection: OptionInspection, masker: Masker
) -> Iterator[ValueChange]:
    """Yield the changes, filling in the old values of service options that are not set in Hiera.

    The old value of such an option is its current value on the node.
    """
    facts_by_name: dict[tuple[str, object], OptionFacts] = {
        (node_id, query.name): facts
        for node_id, node_facts in inspection.items()
        for query, facts in node_facts.items()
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
