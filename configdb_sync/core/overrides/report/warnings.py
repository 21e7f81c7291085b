"""Warnings about a node's overrides.

The warnings appear in the output of plans, syncs, the watcher and the override commands.
"""

import shlex
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import StrEnum
from itertools import product

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.jsonvalues import ABSENT, find_changed_paths, is_json_equal
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.wording import format_names, format_node_ids
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.basics.hiera.layers import BASE_SOURCES
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.model.expiry import format_time
from configdb_sync.core.overrides.model.failures import FailedValue
from configdb_sync.core.overrides.model.holds import FAILURE_HINT, UNFINISHED_HINT
from configdb_sync.core.overrides.model.ledger import ChangedList, CopiedValue, compute_digest
from configdb_sync.core.overrides.model.rules import Rule, Scope
from configdb_sync.core.overrides.options.service_options import iter_option_parameters
from configdb_sync.core.overrides.render.derived_values import (
    DERIVED_KEYS,
    GLOBALS,
    find_stale_copies,
    is_read_by_globals_task,
    select_affected_patterns,
)
from configdb_sync.core.overrides.render.desired_options import find_blocking_entries, list_desired_options
from configdb_sync.core.overrides.render.hidden_results import find_hidden_results
from configdb_sync.core.overrides.render.node_data import Documents, NodeData
from configdb_sync.core.overrides.render.rendering import Rendering, is_for_missing_service
from configdb_sync.core.overrides.report.effects import compute_state, find_hidden_list_sources, find_ineffective_state
from configdb_sync.core.overrides.tracking.states import NOT_WRITTEN, State

CHANGED_LIST_HINT = (
    "compare the lists with `configdb-sync lookup KEY --node NODE --explain`. To clear this warning, give the rule a"
    " new value or reason"
)
_GLOBALS_MUST_RUN = "Fuel's globals task must run"
_GLOBALS_HINT = "on the Fuel master, the deploy command runs this task for you"


class WarningKind(StrEnum):
    """The subject of a warning."""

    BLOCKED = "blocked"
    UNFINISHED = "unfinished"
    FAILED = "failed"
    SHADOWED = "shadowed"
    MAYBE_SHADOWED = "maybe-shadowed"
    EXPIRED = "expired"
    EDITED = "edited"
    ACCEPTED = "accepted"
    HELD_BACK = "held-back"
    GLOBALS_INPUT = "globals-input"
    GLOBALS_STALE = "globals-stale"
    NO_READER = "no-reader"
    LATE_WRITER = "late-writer"
    NO_SERVICE = "no-service"
    PARTIAL_MAPPING = "partial-mapping"
    OPTION_FILE = "option-file"
    OPTION_HIDDEN = "option-hidden"
    OPTION_NAME = "option-name"
    OPTION_UNCHECKED = "option-unchecked"
    OPTION_VALUE = "option-value"
    ORPHANED = "orphaned"
    ROLE_MISMATCH = "role-mismatch"


@dataclass(frozen=True)
class OverrideWarning:
    """A potential problem with an override. The message may contain keys, but never values.

    Attributes:
        scope: The rule's scope, if the warning is about the state of an override.
        data_source: The only data source that the warning concerns, if any.
        advice: The end of the message, if the warning asks for Fuel's ``globals`` task. Warnings with the same kind and
            advice can share a line.
    """

    kind: WarningKind
    key: KeyPath
    message: str
    scope: Scope | None = None
    data_source: str | None = None
    advice: str = ""


def find_state_warnings(rendering: Rendering, overrides: Iterable[Rule] | None = None) -> Iterator[OverrideWarning]:
    """Yield a warning for each blocked or shadowed override. By default, all of the node's overrides are checked.

    Two cases produce no warning here:

    - A rule is shadowed by a more specific rule, such as a role's rule by a node's rule. This is normal.
    - An override is held because its rollout failed or did not finish. ``find_hold_warnings`` reports it.
    """
    if overrides is None:
        overrides = rendering.rules
        yield from find_blocking_entry_warnings(rendering)
    for override in overrides:
        node_state = find_ineffective_state(rendering, override)
        if node_state is None or not node_state.is_problem or node_state.is_held:
            continue
        kind = WarningKind.BLOCKED if node_state.state is State.BLOCKED else WarningKind.SHADOWED
        yield OverrideWarning(kind, override.key, f"{override} is {node_state}", override.scope, override.data_source)


def format_warnings(warnings: Mapping[OverrideWarning, Iterable[str]]) -> list[str]:
    """Return one line for each distinct message, with the IDs of the affected nodes.

    The first warning of each kind precedes all others, so that a shortened list still shows every kind of problem.
    """
    node_ids: dict[tuple[WarningKind, str], set[str]] = defaultdict(set)
    summaries = _summarize_globals_warnings(warnings)
    for warning, ids in warnings.items():
        node_ids[warning.kind, summaries.get(warning, warning.message)].update(ids)
    lines_by_kind = defaultdict(list)
    for (kind, message), unique_ids in node_ids.items():
        lines_by_kind[kind].append(f"{message} ({format_node_ids(unique_ids)})" if unique_ids else message)
    groups = lines_by_kind.values()
    return [*(lines[0] for lines in groups), *(line for lines in groups for line in lines[1:])]


def _summarize_globals_warnings(warnings: Iterable[OverrideWarning]) -> dict[OverrideWarning, str]:
    """Return a shared message for the warnings that ask for the ``globals`` task and differ only in their cause."""
    groups = group_pairs(((warning.kind, warning.advice), warning) for warning in warnings if warning.advice)
    summaries: dict[OverrideWarning, str] = {}
    for (kind, advice), group in groups.items():
        keys = list(dict.fromkeys(format_key(warning.key) for warning in group))
        cause = "it computes other keys from" if kind is WarningKind.GLOBALS_INPUT else "earlier overrides remain in"
        if keys[1:]:
            message = f"{_GLOBALS_MUST_RUN}: {cause} these {len(keys)} keys: {', '.join(keys)}; {advice}"
            summaries |= dict.fromkeys(group, message)
    return summaries


def advise_forgetting(node_name: str) -> str:
    """Return the hint for deleting the overrides of a node that no longer exists."""
    node = shlex.quote(node_name)
    return f"delete its overrides with `configdb-sync node forget --node {node} --delete --remove-overrides`"


def describe_change(key: KeyPath) -> str:
    """Return the phrase ``the change of KEY`` for a warning. The value is omitted, because warnings are logged."""
    return f"the change of {format_key(key)}"


def describe_failure(failure: FailedValue, subject: str) -> str:
    """Return a message that explains where, when and why a change failed, and how to continue.

    ``subject`` is the phrase that refers to the change in the message.
    """
    return f"{subject} failed {failure.circumstances}; {FAILURE_HINT}"


def describe_unfinished_change(key: KeyPath) -> str:
    """Return a message that explains that a change is held by an unfinished rollout, and how to continue."""
    return f"{describe_change(key)} is held until a rollout succeeds; {UNFINISHED_HINT}"


def find_hold_warnings(rendering: Rendering) -> Iterator[OverrideWarning]:
    """Yield a warning for each change that is held on the node because its rollout has not succeeded."""
    held = rendering.held
    for failure in held.failures:
        message = describe_failure(failure, f"{describe_change(failure.key)} is held, because it")
        yield OverrideWarning(WarningKind.FAILED, failure.key, message)
    for key in held.unfinished_keys:
        yield OverrideWarning(WarningKind.UNFINISHED, key, describe_unfinished_change(key))


def find_service_warnings(data: NodeData, rules: Iterable[Rule]) -> Iterator[OverrideWarning]:
    """Yield a warning for each rule that is skipped on a node because the node does not have the service."""
    for rule in rules:
        if rule.scope.matches(data.node) and is_for_missing_service(data, rule):
            message = f"{format_key(rule.key)} is skipped on nodes where its service has not been seen"
            yield OverrideWarning(WarningKind.NO_SERVICE, rule.key, message)


def find_blocking_entry_warnings(rendering: Rendering) -> Iterator[OverrideWarning]:
    """Yield a warning for each ``configuration`` subkey that does not contain Puppet resources.

    From Fuel 9.2 on, Fuel tasks expect the subkeys of the Hiera key ``configuration`` to contain Puppet resources. If a
    subkey contains other data, the tasks do not write new service options. This matters only for nodes with overridden
    service options, so other nodes produce no warning.
    """
    entries = find_blocking_entries(rendering.effective)
    for key in entries if entries and list_desired_options(rendering) else ():
        sources = [source for source, document in rendering.effective.items() if get_value(document, key) is not ABSENT]
        message = (
            f"from Fuel 9.2 on, Fuel tasks do not write new service options while {format_key(key)} is set (in"
            f" {format_names(sources)}), because they expect this key to contain Puppet resources. The deploy command"
            " still writes the options"
        )
        yield OverrideWarning(WarningKind.MAYBE_SHADOWED, key, message)


def find_gap_warnings(rendering: Rendering, overrides: Iterable[Rule]) -> Iterator[OverrideWarning]:
    """Yield a warning for each override that might be shadowed by Hiera data that is not in ConfigDB.

    A node's Hiera hierarchy can have entries whose contents configdb-sync has not read. If Hiera finds the key in one
    of those entries first, Puppet does not receive the override. A file can also hide a part of what Fuel's
    ``globals`` task derives from the override (see ``hidden_results``).
    """
    for override in overrides:
        key = override.key
        gaps = rendering.data.find_competing_gaps(rendering.effective, key, override.target)
        causes = [f": {gap.description}" for gap in gaps[:1]]
        causes += [f" by {item}" for items in find_hidden_results(rendering, key).values() for item in items]
        if causes and compute_state(rendering, override).has_effect:
            subject = f"the override of {format_key(key)} may be shadowed"
            yield from (OverrideWarning(WarningKind.MAYBE_SHADOWED, key, subject + cause) for cause in causes)


def find_undeclared_source_warnings(data: NodeData) -> Iterator[OverrideWarning]:
    """Yield a warning for each overridden key that was synced to a file that is no longer a data source.

    This serves rollout plans, which use only stored data. A sync reads the file, and reports ``UndeclaredFileError``.
    """
    for entry in sorted(data.ledger.synced):
        if entry.data_source not in data.values and entry.digest == NOT_WRITTEN:
            message = (
                f"{format_key(entry.key)} cannot be deployed until you add {entry.data_source!r}, which contains an"
                " override of this key, to the data_sources setting again"
            )
            yield OverrideWarning(WarningKind.BLOCKED, entry.key, message, data_source=entry.data_source)


def find_notify_warnings(rendering: Rendering, rules: Iterable[Rule]) -> Iterator[OverrideWarning]:
    """Yield a warning for each data source in which a service option has Puppet's ``notify`` parameter.

    From Fuel 9.2 on, Fuel tasks may fail to write new service options while ``notify`` is set. The check is skipped if
    none of ``rules`` sets a service option on the node, because the rules are then unaffected.
    """
    if not any(rule.option_parameters and rule.scope.matches(rendering.data.node) for rule in rules):
        return
    for source, document in rendering.effective.items():
        parameters = iter_option_parameters((CONFIGURATION_KEY,), document.get(CONFIGURATION_KEY, ABSENT))
        if key := next((path for path, _ in parameters if path[-1] == "notify"), None):
            message = (
                f"from Fuel 9.2 on, Fuel tasks may fail to write new service options while {format_key(key)} is set"
                f" (in {source}). You can remove the notify parameter, because the deploy command restarts the"
                " services itself"
            )
            yield OverrideWarning(WarningKind.OPTION_VALUE, key, message)


def find_expiry_warnings(rendering: Rendering, files: Documents) -> Iterator[OverrideWarning]:
    """Yield a warning for each expired rule whose value the sync is about to remove from the files or from ConfigDB."""
    synced_keys = {entry.key for entry in rendering.data.ledger.synced}
    for rule in rendering.expired:
        if rule.expires_at and rendering.find_leftovers(rule, files if rule.key in synced_keys else rendering.stored):
            message = f"{rule} expired at {format_time(rule.expires_at)}"
            yield OverrideWarning(WarningKind.EXPIRED, rule.key, message, rule.scope, rule.data_source)


def find_globals_input_warnings(
    before: Documents, after: Documents, globals_keys: Collection[str] | None, copies: Iterable[CopiedValue] = ()
) -> Iterator[OverrideWarning]:
    """Yield a warning for each changed key that Fuel's ``globals`` task uses to compute other keys.

    The computed keys keep their old values until the task runs again.

    ``before`` and ``after`` are the node's data before and after the change. A key is known to be an input of the task
    if it is listed in ``DERIVED_KEYS``, or is the ``input_key`` of an entry in ``copies``. Other keys are not compared.
    Only those of the node's ``globals_keys`` that the change affects are reported. If they are None, all keys that any
    release may compute are reported.
    """
    derived_keys_by_input = {copy.input_key[0]: (f"{copy.key[0]} in {GLOBALS}",) for copy in sorted(copies)} | dict(
        DERIVED_KEYS
    )
    all_sources = filter(is_read_by_globals_task, {**before, **after})
    sources = [source for source in all_sources if before.get(source) is not after.get(source)]
    for key, patterns in derived_keys_by_input.items():
        changed_sources = {
            source
            for source in sources
            if not is_json_equal(get_value(before, (source, key)), get_value(after, (source, key)))
        }
        derived_keys = patterns
        if changed_sources and globals_keys is not None and key in DERIVED_KEYS:
            blocks = [(get_value(before, (name, key)), get_value(after, (name, key))) for name in changed_sources]
            changed_keys = [path for old, new in blocks for path in find_changed_paths(old, new, (key,))]
            derived_keys = select_affected_patterns(patterns, changed_keys, globals_keys)
        if changed_sources and derived_keys:
            ignored_source = min(changed_sources) if changed_sources.isdisjoint(BASE_SOURCES) else None
            advice = _GLOBALS_HINT
            if ignored_source:
                advice = (
                    f"from Fuel 9.2 on, the task ignores {ignored_source}, so override the key in a base file, such as"
                    " astute.yaml, instead"
                )
            message = f"{_GLOBALS_MUST_RUN}: it computes {', '.join(derived_keys)} from {key}; {advice}"
            yield OverrideWarning(WarningKind.GLOBALS_INPUT, (key,), message, data_source=ignored_source, advice=advice)


def find_stale_value_warnings(rendering: Rendering) -> Iterator[OverrideWarning]:
    """Yield a warning for each value on the node that is out of date because of an override.

    Either an override hides a newer value from Fuel, or ``globals.yaml`` still contains a value that was computed from
    an earlier override.
    """
    for rule in rendering.rules:
        for source in sorted(find_hidden_list_sources(rendering, rule)):
            message = (
                f"Fuel has changed a list, but the rule on {format_key(rule.key)} hides the change; {CHANGED_LIST_HINT}"
            )
            yield OverrideWarning(WarningKind.HELD_BACK, rule.key, message, data_source=source)
    for copy in find_stale_copies(rendering.data.globals_copies, rendering.effective):
        sources = [
            block.data_source
            for block in rendering.data.hiding_blocks
            if block.key == copy.key[0]
            and (value := get_value(rendering.effective, (block.data_source, *copy.key))) is not ABSENT
            and compute_digest(value) == copy.digest
        ]
        advice = _GLOBALS_HINT
        if sources:
            advice += (
                f". The task does not update the same value in {format_names(sources)}, so override"
                f" {format_key(copy.key)} as well"
            )
        cause = f"{format_key(copy.key)} in {GLOBALS} still comes from an earlier override"
        message = f"{_GLOBALS_MUST_RUN}: {cause} of {format_key(copy.input_key)}; {advice}"
        yield OverrideWarning(WarningKind.GLOBALS_STALE, copy.key, message, advice=advice)


def find_changed_lists(data: NodeData, rule: Rule, previous_values: Documents) -> Iterator[ChangedList]:
    """Yield each list that Fuel has changed since ``rule`` first overrode it.

    The rule replaces the whole list, so Fuel's change does not reach the node.

    ``previous_values`` maps each data source that has changed since the last upload to the values of that upload.
    """
    for key, source in product(rule.lists, data.values):
        list_id = source, key, rule.review_digest
        entry = next((entry for entry in data.ledger.changed_lists if entry[:-1] == list_id), None)
        if entry is None and isinstance(previous_list := get_value(previous_values, (source, *key)), list):
            entry = ChangedList(*list_id, compute_digest(previous_list))
        if entry is not None and entry.digest != compute_digest(get_value(data.values[source], key)):
            yield entry
