"""Extend the lookup of a service option with the option's actual value on the nodes.

This module performs no I/O.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import replace

import msgspec

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.value_format import format_value
from configdb_sync.basics.common.wording import format_names, group_by_line, sanitize_line
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.overrides.options.service_options import format_option_texts
from configdb_sync.core.overrides.validate.option_validation import mask_option_value
from configdb_sync.core.queries.explanation import ExplainedOption
from configdb_sync.core.queries.results import LookupResult, MissingKeyError
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.nodes.option_facts import OptionFacts


def add_option_facts(
    lookup: LookupResult, key: KeyPath, facts_by_node: Mapping[str, OptionFacts], masker: Masker
) -> LookupResult:
    """Return a copy of ``lookup`` with the option value and description that the nodes reported.

    ``lookup`` contains the value from Hiera. If the service's configuration on the nodes has a different value, the
    result contains the service's value instead, with a note about the difference.

    Raises:
        SettingsError: The nodes have different values for the option.
    """
    known_facts = {node_id: facts for node_id, facts in facts_by_node.items() if facts.origin != "unknown"}
    node_id, facts = next(iter((known_facts or facts_by_node).items()))
    masked_value = mask_option_value(key, facts.value, facts, masker)
    details = lookup.explanation
    if details is not None:
        lines = facts.list_lines(facts.common_daemon)
        option = ExplainedOption(
            node=node_id,
            origin=facts.origin,
            path=lines[0].path if lines else None,
            title=lines[0].title if lines else None,
            type=facts.description.type,
            help=facts.description.help,
            problem=facts.problem,
            value=msgspec.UNSET if masked_value is ABSENT else masked_value,
        )
        details = msgspec.structs.replace(details, service=option)
    node_notes = (
        (other_id, note) for other_id, other in known_facts.items() for note in _describe_daemons(key, other, masker)
    )
    notes = [*lookup.notes, *group_by_line(node_notes)]
    lookup = replace(lookup, explanation=details, notes=tuple(notes))
    if lookup.exists:
        texts = format_option_texts(lookup.value)
        if all(other.value is ABSENT or format_option_texts(other.value) == texts for other in known_facts.values()):
            return lookup
        notes.append(
            "This is the value in the service's configuration on the node. Hiera has a different value; use"
            " `--merge deep` to see it."
        )
    if other_ids := [other_id for other_id, other in known_facts.items() if other.value != facts.value]:
        raise SettingsError(
            f"nodes {node_id} and {other_ids[0]} have different values for {format_key(key)}", hint="select one node"
        )
    if facts.value is ABSENT:
        return replace(lookup, error=_build_error(key, node_id, facts))
    if skipped_ids := [other_id for other_id in facts_by_node if other_id not in known_facts]:
        notes.append(f"node {format_names(skipped_ids)} is skipped: {facts_by_node[skipped_ids[0]].problem}")
    return replace(
        lookup,
        _value=facts.value,
        display_value=masked_value,
        node_ids=tuple(known_facts),
        error=None,
        notes=tuple(notes),
        explanation=details and msgspec.structs.replace(details, node=node_id, exists=True, value=masked_value),
    )


def _describe_daemons(key: KeyPath, facts: OptionFacts, masker: Masker) -> Iterator[str]:
    """Yield notes about daemons that may not be using the value in the requested configuration file.

    A daemon may read the option from a different file, or the file may have changed since the daemon started.
    """
    names_by_note = defaultdict(list)
    for daemon in facts.daemons:
        winner = next(iter(facts.list_lines(daemon)), None)
        if winner and facts.file and winner.path != facts.file.own.path:
            value = format_value(mask_option_value(key, facts.find_value(daemon), facts, masker))
            names_by_note[f"{value} from {winner.path} takes precedence for"].append(daemon.name)
        if winner and winner.path in daemon.changed_paths:
            names_by_note[f"{winner.path} has changed since the start of"].append(daemon.name)
    for note, names in names_by_note.items():
        yield sanitize_line(f"{note} {format_names(sorted(names))}")


def _build_error(key: KeyPath, node_id: str, facts: OptionFacts) -> MissingKeyError:
    if facts.problem:
        return MissingKeyError(
            f"{format_key(key)} is not overridden, and its value cannot be read from node {node_id}: {facts.problem}",
            hint="run this on the Fuel master, for a node that is online and has the service",
        )
    hint = "check the section and the name"
    if title := facts.description.suggestion:
        hint = sanitize_line(f"did you mean {format_key((*key[:2], title, 'value'))}?")
    return MissingKeyError(f"{format_key(key)} is not set on node {node_id} and has no known default", hint=hint)
