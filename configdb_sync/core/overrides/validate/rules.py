"""Check new rules against the nodes for likely mistakes.

This module performs no I/O.
"""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import partial, reduce
from itertools import chain, starmap

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent
from configdb_sync.basics.common.masking import is_secret_path
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.suggestions import find_similar_names, suggest_names
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.basics.hiera import path_template
from configdb_sync.basics.hiera.data_source_config import PLUGIN_ENTRIES_KEY
from configdb_sync.basics.hiera.keys import KNOWN_FILES_HINT, KeyPath, format_key, get_option_title
from configdb_sync.core.inventory.keys import get_value, guess_option_key, is_overlapping, suggest_keys
from configdb_sync.core.inventory.nodes import Inventory, Node, UnknownNodeError
from configdb_sync.core.overrides.model.rules import Rule, iter_rule_leaves, select_active_rules
from configdb_sync.core.overrides.options import service_options
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import (
    apply_rules,
    find_conflicts,
    find_target_sources,
    get_block_value,
    get_blocks,
    is_for_missing_service,
)
from configdb_sync.core.overrides.report.rule_readers import describe_fragment, find_fragment_readers
from configdb_sync.core.overrides.validate.secret_values import IsSecret, check_not_erased
from configdb_sync.core.overrides.validate.types import TYPE_NAMES, convert_value, explain_type
from configdb_sync.core.overrides.validate.values import (
    InvalidRuleError,
    TypeMismatchError,
    UnknownKeyError,
    check_target,
)
from configdb_sync.core.readers.model import LookupType, ReaderMap

_IDENTITY_FACTS = ("uid", "deployment_id", "fqdn", "hostname")
_OPTION_OF_OTHER_FILE = re.compile(r"(?P<file>[\w/-]+\.(cnf|cfg|config|json|py)):")
_MERGEABLE_TYPES = {LookupType.HASH: ("mapping",), LookupType.ARRAY: ("list", "string")}
_OPTION_ADVICE = "for a service option, write FILE:SECTION/OPTION, like nova.conf:DEFAULT/debug; otherwise"


class RuleConflictError(InvalidRuleError):
    """Two role rules disagree on a node that has both roles."""


@dataclass(frozen=True)
class Proposal:
    """A rule that has not been checked against the nodes yet. Its value comes from ``unwrap_value``.

    Attributes:
        spelling: The value with each scalar as the user wrote it, or None if it was not parsed from text.
        new_key: Accept a key that no node in the scope has.
        new_node: Accept the rule even if its node or role has not been synced yet, or does not have the service that
            the rule configures.
        change_type: Keep the value's type even if it replaces a value of another type.
        interpolate: The references in the value are meant, even in a secret.
        named: The keys that the write of a raw override names. They are pinned even if they equal the current value.
    """

    rule: Rule
    spelling: Json = field(default=None, repr=False)
    new_key: bool = False
    new_node: bool = False
    change_type: bool = False
    interpolate: bool = False
    named: Collection[KeyPath] = ()


def check_proposal(proposal: Proposal, inventory: Inventory, data_sources: Collection[str]) -> None:
    """Validate a proposed rule as far as possible without reading the nodes' values. Raises ``SettingsError``."""
    rule = proposal.rule
    level_facts = [fact for _, template in inventory.addresses.levels for fact in path_template.parse(template).facts]
    for leaf in rule.own_leaves:
        check_target(leaf.key, leaf.target)
        if leaf.key[0] in {*_IDENTITY_FACTS, *level_facts} or is_overlapping(leaf.key, PLUGIN_ENTRIES_KEY):
            raise InvalidRuleError(
                f"{format_key(leaf.key)} identifies the node and cannot be overridden", hint="change the value in Fuel"
            )
    if rule.data_source is not None and rule.data_source not in data_sources:
        raise InvalidRuleError(
            f"there is no data source {rule.data_source!r}",
            hint=f"{suggest_names(rule.data_source, data_sources)}available: {', '.join(sorted(data_sources))}",
        )
    if rule.scope.kind in {"role", "node"} and not proposal.new_node:
        find_nodes = inventory.find_by_role if rule.scope.kind == "role" else inventory.resolve_existing
        try:
            find_nodes(rule.scope.name)
        except UnknownNodeError as error:
            raise replace(error, hint=f"{error.hint}; use `new_node` if the node will be added later") from None


def check_services(proposals: Iterable[Proposal], nodes: Sequence[NodeData]) -> None:
    """Raise ``InvalidRuleError`` if a rule sets an option for a service that is on none of the selected nodes."""
    rules = (proposal.rule for proposal in proposals if not proposal.new_node)
    matches = ((rule.key, (data, rule)) for rule in rules for data in nodes if rule.scope.matches(data.node))
    for key, pairs in group_pairs(matches).items():
        if all(is_for_missing_service(data, rule) for data, rule in pairs):
            node_ids = format_node_ids(data.node.id for data, _ in pairs)
            raise InvalidRuleError(
                f"{format_key(key)} would reach no node: its service has not been seen on {node_ids}",
                hint="select nodes that run the service. If the service was just installed, sync the nodes first."
                " If it will be installed later, use `new_node`",
            )


def validate_and_convert_value(
    proposal: Proposal,
    nodes: Sequence[NodeData],
    rules: Collection[Rule],
    now: datetime,
    read_samples: Callable[[], Iterable[Document]] = tuple,
    *,
    reader_map: ReaderMap | None = None,
    interpolate: Callable[[Node, Json], Json] = lambda _node, value: value,
    is_secret: IsSecret = is_secret_path,
) -> Rule:
    """Validate a proposed rule against the nodes in its scope, and convert its value to the existing value's type.

    Three checks run in order:

    1. The rule must be applicable to at least one node. On the other nodes it is reported as blocked.
    2. The key must exist, because a misspelled key would be deployed without any effect. ``new_key`` skips this check.
       In addition, a rule for ``a.b`` must not create the mapping ``a`` on a node whose manifests rely on a default for
       ``a``, because the default's other keys would be lost.
    3. The value must be convertible to the type of the value that Hiera now reads, and must not erase a secret.
       ``change_type`` skips this check.

    The first two checks always pass if the scope has no nodes. For example, on a node with
    ``{fuel_version: "9.0", workers_max: 2}``::

        fuel_version=9.10    the string "9.10", as it was typed, and not the number 9.1
        workers_max.api=4    InvalidRuleError (1), because workers_max is not a mapping
        wrokers_max=4        UnknownKeyError (2)
        workers_max=many     TypeMismatchError (3)

    Args:
        rules: The current rules. A key that one of these rules added is treated as existing.
        read_samples: Returns documents in which to find similar keys.
        reader_map: The tasks that may read each key. A top-level key is treated as existing if a task on these nodes
            may read it.
        interpolate: Returns what Hiera makes of a value on a node.

    Returns:
        The proposed rule, in which only the value may have changed.

    Raises:
        InvalidRuleError: A check failed.
    """
    rule = proposal.rule
    replaced_values = list(starmap(partial(_read_leaves, interpolate), _try_rule_on_nodes(rule, nodes, rules, now)))

    roles = {role for data in nodes for role in data.node.roles}
    if nodes and not replaced_values and not proposal.new_key:
        try:
            _check_new_key(rule, roles, read_samples(), reader_map)
        except UnknownKeyError as error:
            raise _mention_unread_gap(error, nodes, rule.key[0]) from None
    _check_mapping_is_whole(proposal, nodes, rules, now, reader_map)

    if proposal.change_type:
        return rule
    _check_options_are_single_lines(rule, is_secret)
    check_not_erased(rule, replaced_values, is_secret)
    if get_option_title(rule.key) and _is_fraction(rule.value) and not _is_in_fuel_files(rule.key, nodes):
        return rule  # That an earlier rule has an integer says nothing about the option's type.
    # A new key has no existing type to compare with, and null is accepted for any type. In both cases, check the value
    # against the tasks that read the key instead.
    if reader_map is not None and (not replaced_values or rule.value is None):
        _check_mergeable(rule, roles, reader_map)
    return replace(rule, value=convert_value(rule.key, rule.value, replaced_values, proposal.spelling))


def _read_leaves(interpolate: Callable[[Node, Json], Json], node: Node, value: Json) -> Json:
    """Interpolate a value, except for the names in it, which a rule spells as the file does."""
    if isinstance(value, dict) and interpolate(node, value) is not value:
        return {name: _read_leaves(interpolate, node, child) for name, child in value.items()}
    return value if isinstance(value, dict) else interpolate(node, value)


def _is_fraction(value: Json) -> bool:
    return isinstance(value, float) and not value.is_integer()


def _is_in_fuel_files(key: KeyPath, nodes: Iterable[NodeData]) -> bool:
    return any(get_value(document, key) is not ABSENT for data in nodes for document in data.values.values())


def _try_rule_on_nodes(
    rule: Rule, nodes: Sequence[NodeData], rules: Iterable[Rule], now: datetime
) -> list[tuple[Node, Json]]:
    """Return each node that has a rule's key, with the value that the rule replaces there.

    Raises ``InvalidRuleError`` if there are nodes, and the rule can be applied to none of them.
    """
    top_key = rule.key[0]
    related_rules = [leaf for leaf in iter_rule_leaves(rules) if leaf.key[0] == top_key]
    replaced_values = []
    failure_reasons: list[str | None] = []
    for data in nodes:
        active_rules = select_active_rules(related_rules, data.node, now)
        # An earlier rule may create the mapping that this one needs, or replace it with a scalar.
        earlier_rules = [other for other in active_rules if other.precedence < rule.precedence]
        _, failures_by_rule = apply_rules(data, top_key, [*earlier_rules, *rule.own_leaves])
        failure_reasons += map(failures_by_rule.get, rule.own_leaves)
        if values := list(_iter_replaced_values(data, rule, active_rules)):
            replaced_values.append((data.node, reduce(partial(_add_missing_keys, rule.value), values)))
    if failure_reasons and all(failure_reasons):
        hint = "check the key with `configdb-sync find KEY`; a list can only be replaced entirely"
        if not find_target_sources(nodes[0], rule):
            hint = "sync one of the hierarchy's files with `--data-sources PATH`, without .yaml"
        raise InvalidRuleError(
            f"{format_key(rule.key)} cannot be overridden because of {failure_reasons[0]}", hint=hint
        )
    # What an earlier rule has given one node must not loosen the type that Fuel gives another.
    fuel_ids = {data.node.id for data in nodes if _is_in_fuel_files(rule.key, [data])}
    return [(node, value) for node, value in replaced_values if node.id in fuel_ids or not fuel_ids]


def _add_missing_keys(new_value: Json, upper: JsonOrAbsent, lower: JsonOrAbsent) -> JsonOrAbsent:
    """Return a file's value with those keys of ``new_value`` that only a lower file has, as a merge would find them."""
    if not (isinstance(new_value, dict) and isinstance(upper, dict) and isinstance(lower, dict)):
        return lower if upper is ABSENT else upper
    names = new_value.keys() & lower
    return upper | {name: _add_missing_keys(new_value[name], upper.get(name, ABSENT), lower[name]) for name in names}


def _check_mapping_is_whole(
    proposal: Proposal, nodes: Iterable[NodeData], rules: Iterable[Rule], now: datetime, reader_map: ReaderMap | None
) -> None:
    """Raise ``InvalidRuleError`` if a rule creates an incomplete mapping that a task may use instead of its default.

    Without the manifests, only the user can know that no task does, and says so once.
    """
    rule = proposal.rule
    related_rules = [other for other in rules if other.key == rule.key[:1]]
    for data in nodes:
        tasks = find_fragment_readers(data, rule, select_active_rules(related_rules, data.node, now), reader_map)
        is_accepted = proposal.new_key or get_blocks(data.rendered, rule.key[0])
        if tasks or (tasks is None and not is_accepted):
            hint = f"give the whole mapping, as in {format_key(rule.key[:1])}='{{{rule.key[1]}: ..., ...}}'"
            if not tasks:
                hint = f"select only the nodes that have {format_key(rule.key[:1])}, {hint}, or use `new_key`"
            raise InvalidRuleError(f"on node {data.node.id}, {describe_fragment(rule.key, tasks)}", hint=hint)


def _mention_unread_gap(error: UnknownKeyError, nodes: Iterable[NodeData], top_key: str) -> UnknownKeyError:
    """Return the error, with a remark if the key may exist in a part of a node's hierarchy that was not read."""
    for data in nodes:
        if gaps := data.find_unread_gaps({}, top_key):
            return replace(error, message=f"{error.message}; however, {gaps[0].description}")
    return error


def _check_options_are_single_lines(rule: Rule, is_secret: IsSecret) -> None:
    """Raise ``TypeMismatchError`` if a rule sets a service option to null, a list or a multiline string."""
    for path, leaf in service_options.iter_option_leaves(rule.key, rule.target):
        if isinstance(leaf, str) and is_secret(path):
            continue  # The checks of its text name the character.
        # Most options take a list on one line, and only some resource types can write several lines.
        if get_option_title(path) and (
            leaf is None or isinstance(leaf, list) or re.search(r"[^\S ]", str(leaf).strip(), re.ASCII)
        ):
            raise TypeMismatchError(
                f"the value of {format_key(path)} must be one line of text, without tabs",
                hint="for a comma-separated option, write KEY=a,b. For an option that is repeated on several lines,"
                " write KEY='[a, b]' and use `change_type`; deploying it requires a Puppet module that supports"
                " repeated options",
            )


def _check_new_key(
    rule: Rule, roles: Collection[str], sample_documents: Iterable[Document], reader_map: ReaderMap | None
) -> None:
    """Raise ``UnknownKeyError`` for a new key, unless it is a service option or a task is known to read it."""
    subject = {"all": "no node has", "role": f"no node with {rule.scope} has"}.get(rule.scope.kind)
    message = f"{subject or f'{rule.scope} does not have'} the key {format_key(rule.key)}"
    hint = "use `new_key` to add it"
    if rule.key[0] == CONFIGURATION_KEY and not rule.remove:
        if mistake_hint := service_options.find_likely_mistake(rule.key, rule.value):
            raise UnknownKeyError(message, hint=f"{mistake_hint}; if the key is right, {hint}")
        return
    if reader_map is not None:
        # For a class that was not scanned, `find_readers` matches any parameter name, even a misspelled one. Also check
        # `keys`, which excludes such parameters.
        readers = reader_map.find_readers(rule.key, roles)
        has_reader = rule.key[0] in reader_map.keys and bool(readers)
        if has_reader and len(rule.key) == 1:
            return
        if has_reader:
            message += (
                f"; tasks may read {format_key(rule.key[:1])}, but it is unknown which of its nested keys they use"
            )
        elif readers:
            message += "; it may be a parameter of a class that was not scanned, so its name cannot be checked"
        elif len(rule.key) == 1:
            message += ", and no reader was found for it"
            similar_keys = find_similar_names(rule.key[0], reader_map.keys)
            read_keys = {key: None for key in similar_keys if reader_map.find_readers((key,), roles)}
            sample_documents = chain(sample_documents, [read_keys])
    suggestions = suggest_keys(sample_documents, rule.key)
    if (option := guess_option_key(rule.key)) in suggestions:
        # With `new_key`, the rule would be stored and deployed, but no service would get the option.
        raise UnknownKeyError(f"{format_key(rule.key)} looks like a service option", hint=f"did you mean {option}?")
    if match := _OPTION_OF_OTHER_FILE.match(".".join(rule.key)):
        raise UnknownKeyError(f"{match['file']} is not a known configuration file", hint=KNOWN_FILES_HINT)
    advice = f"did you mean {' or '.join(suggestions)}?" if suggestions else _OPTION_ADVICE
    raise UnknownKeyError(message, hint=f"{advice} {hint}")


def _check_mergeable(rule: Rule, roles: Collection[str], reader_map: ReaderMap) -> None:
    """Raise ``TypeMismatchError`` if a task's merging lookup would fail on the value of a top-level key."""
    if len(rule.key) > 1:
        return
    type_name = "null" if rule.value is None else TYPE_NAMES[type(rule.value)]
    for reader in reader_map.find_readers(rule.key, roles):
        expected_types = _MERGEABLE_TYPES.get(reader.lookup_type, (type_name,))
        if type_name not in expected_types:
            raise TypeMismatchError(
                f"{reader.task} reads {format_key(rule.key)} as a {expected_types[0]}, but the value is a {type_name}",
                hint=explain_type(rule.key, expected_types[0], rule.value, None),
            )


def _iter_replaced_values(data: NodeData, rule: Rule, active_rules: Sequence[Rule]) -> Iterator[Json]:
    """Yield a node's existing values for a rule's key: Fuel's values in lookup order, then overridden values."""
    top_key = rule.key[0]
    blocks_with_rules, _ = apply_rules(data, top_key, active_rules)
    for blocks in (get_blocks(data.values, top_key), blocks_with_rules):
        for source in (rule.data_source, *data.hierarchy, *blocks):
            if source in blocks and (value := get_block_value(blocks[source], rule.key)) is not ABSENT:
                yield value


def check_conflicts(rules: Sequence[Rule], added_rules: Collection[Rule], nodes: Iterable[Node], now: datetime) -> None:
    """Raise ``RuleConflictError`` if an added role rule disagrees with the rule for another role of the same node.

    The check is repeated for each future expiry time, because a temporary rule can hide a conflict until it expires.
    """
    added_rules = set(iter_rule_leaves(added_rules))
    top_keys = {rule.key[0] for rule in added_rules if rule.scope.kind == "role"}
    related_rules = [leaf for leaf in iter_rule_leaves(rules) if leaf.key[0] in top_keys]
    sample_nodes_by_rules = {tuple(select_active_rules(related_rules, node, now)): node for node in nodes}
    for active_rules, node in sample_nodes_by_rules.items():
        for check_time in sorted({now, *(rule.expires_at for rule in active_rules if rule.expires_at)}):
            for first, second in find_conflicts(select_active_rules(active_rules, node, check_time)):
                if first in added_rules or second in added_rules:
                    raise RuleConflictError(
                        f"{first} conflicts with {second} on node {node.id}",
                        hint="give both roles the same value, or first set a node rule for each node that has"
                        " both roles",
                    )
