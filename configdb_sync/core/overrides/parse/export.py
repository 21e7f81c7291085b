"""Turn rules into the entries of an overrides file."""

import re
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime
from itertools import starmap

from msgspec import UNSET

from configdb_sync.basics.common.clock import generate_run_id
from configdb_sync.basics.common.jsonvalues import dumps, hash_value, is_json_equal, iter_scalars
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import KeyIndex, parse_key
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.parse.file import (
    Entry,
    FileContent,
    Reference,
    check_name,
    encode_value,
    format_file,
)
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import is_for_missing_service, render
from configdb_sync.core.overrides.report.results import ExportResult
from configdb_sync.core.overrides.validate.rules import Proposal, validate_and_convert_value
from configdb_sync.core.overrides.validate.secret_values import is_multiline_password
from configdb_sync.core.overrides.validate.values import InvalidRuleError
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.errors import SettingsError


def build_proposal_to_recreate(rule: Rule, rules: KeyIndex[Rule], nodes: Iterable[NodeData], now: datetime) -> Proposal:
    """Return a proposal (a requested rule) that would recreate ``rule`` on nodes that have no overrides yet.

    The proposal becomes an entry in an exported overrides file. Flags that skip validation, such as ``new_key`` and
    ``change_type``, are set only where needed, so that validation still catches mistakes in later edits of the file.
    """
    interpolate = any(mark in dumps(rule.value) for mark in ("%{", "$"))
    nodes_in_scope = [
        data for data in nodes if rule.scope.matches(data.node) and not is_for_missing_service(data, rule)
    ]
    if nodes_in_scope and not any(starmap(is_multiline_password, iter_scalars(rule.value, rule.key))):
        parents = rules.find_containing(rule.key[:-1])
        for new_key, change_type in ((False, False), (True, False), (False, True)):
            proposal = Proposal(rule, new_key=new_key, change_type=change_type, interpolate=interpolate)
            with suppress(InvalidRuleError):
                if validate_and_convert_value(proposal, nodes_in_scope, parents, now) == rule:
                    return proposal
    return Proposal(rule, new_key=True, new_node=not nodes_in_scope, change_type=True, interpolate=interpolate)


def assign_secret_variables(rules: Iterable[Rule], masker: Masker) -> dict[Rule, str]:
    """Return the name of an environment variable for each rule whose value contains a secret."""
    names_by_rule = {
        rule: _build_variable_name(rule)
        for rule in rules
        if not is_json_equal(masker.mask(rule.key, rule.value), rule.value)
    }
    name_counts = Counter(names_by_rule.values())
    # Use a hash: a serial number could refer to a different rule's secret in the next export.
    return {
        rule: name if name_counts[name] == 1 else f"{name}_{hash_value([str(rule.scope), *rule.key])[-8:].upper()}"
        for rule, name in names_by_rule.items()
    }


def build_entry(proposal: Proposal, variable: str | None = None) -> Entry:
    """Convert a proposed rule to an entry of an overrides file.

    If ``variable`` is given, the entry refers to that environment variable instead of containing the value.
    """
    rule, scope = proposal.rule, proposal.rule.scope
    value = rule.value
    if variable:
        # A variable holds text, so any other type of value has to be written to it as JSON.
        value = Reference(env=variable, type="str" if isinstance(rule.value, str) else "json")
    return Entry(
        key=_encode_key(rule.key),
        value=UNSET if rule.remove else encode_value(value),
        remove=rule.remove,
        all=scope.kind == "all",
        role=scope.name if scope.kind == "role" else None,
        node=scope.name if scope.kind == "node" else None,
        until=rule.expires_at.isoformat() if rule.expires_at else None,
        sensitive=rule.sensitive and not variable,
        new_key=proposal.new_key,
        new_node=proposal.new_node,
        change_type=proposal.change_type,
        interpolate=proposal.interpolate,
        data_source=rule.data_source,
        reason=rule.reason,
        replace=rule.replace,
    )


def _build_variable_name(rule: Rule) -> str:
    words = ("override", "temporary" if rule.expires_at else "", rule.scope.kind, rule.scope.name, *rule.key)
    return re.sub("[^A-Z0-9]+", "_", "_".join(words).upper()).strip("_")


def _encode_key(key: KeyPath) -> str | KeyPath:
    """Return a key in dotted syntax, or as a list of segments if that syntax cannot express it."""
    with suppress(SettingsError):
        if parse_key(text := format_key(key)) == key:
            return text
    return key


def export_overrides_file(view: OverrideView, name: str | None) -> ExportResult:
    """Return all rules as an overrides file; see ``Overrides.export``."""
    name = f"export-{generate_run_id()[-12:]}" if name is None else name
    check_name(name)
    rule_set = view.read_rules()
    rules = tuple(rule for rule in rule_set.rules if not rule.scope.is_level)
    stored = list(view.read_nodes(view.inventory.stored_nodes, {rule.key[0] for rule in rules}))
    nodes = [data for data in stored if data.node.id not in view.inventory.removed_ids]
    # The key name that identifies a value as a secret may be in another rule or on any node, so search all documents.
    documents = (document for data in stored for document in render(data, rule_set, view.now).effective.values())
    variables_by_rule = assign_secret_variables(rules, view.load_masker(rule_set).with_secrets_in(documents))
    index = KeyIndex(rules)
    proposals = [build_proposal_to_recreate(rule, index, nodes, view.now) for rule in rules]
    entries = tuple(build_entry(proposal, variables_by_rule.get(proposal.rule)) for proposal in proposals)
    content = FileContent(
        version=2, name=name, environment=view.storage.environment_id, complete=True, overrides=entries
    )
    return ExportResult(
        text=format_file(content),
        rules=rules,
        variables={variable: rule for rule, variable in variables_by_rule.items() if not rule.is_expired(view.now)},
        omitted=tuple(
            leaf for rule in view.adopt(rule_set).rule_set.rules if rule.scope.is_level for leaf in rule.shown
        ),
    )
