"""The validation step that every front end shares.

After an accepted write and a sync, Hiera returns the value that the user meant, with the type that Puppet expects.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cache, cached_property, partial
from typing import NamedTuple

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, iter_scalars
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import KeyIndex, get_value, is_prefix
from configdb_sync.core.inventory.nodes import Inventory, Node
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule, Scope
from configdb_sync.core.overrides.model.secrets import is_secret_key, read_secret_fields
from configdb_sync.core.overrides.render.derived_values import list_other_names
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import get_blocks
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.overrides.validate.interpolation import Interpolator, check_expressions
from configdb_sync.core.overrides.validate.key_spelling import check_new_names, resolve_key, resolve_rule
from configdb_sync.core.overrides.validate.option_text import check_option_text
from configdb_sync.core.overrides.validate.option_validation import find_mistake, list_option_queries
from configdb_sync.core.overrides.validate.ownership import is_in_the_way
from configdb_sync.core.overrides.validate.raw_blocks import validate_raw_block
from configdb_sync.core.overrides.validate.rules import (
    Proposal,
    check_proposal,
    validate_and_convert_value,
)
from configdb_sync.core.overrides.validate.secret_values import (
    check_not_logged,
    check_visible,
    has_secret_parameter,
    iter_secret_parameters,
    omit_consent,
)
from configdb_sync.core.overrides.validate.values import UnknownKeyError, check_booleans
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.fuel.nodes.option_facts import OptionInspection


class _RuleAtKey(NamedTuple):
    key: KeyPath
    rule: Rule


@dataclass(frozen=True)
class Validator:
    """Validates the proposals of one change. Its methods raise ``SettingsError`` and ``ConfigDBError``.

    Each method takes ``nodes``, the data of the nodes in the proposal's scope, which must include its top-level key.

    Attributes:
        rule_set: The rules before the change.
        proposed: The new rules of the same change.
        secret_options: The keys of the options that a service declares as secret.
        inspection: What the nodes have reported about the proposed service options, if they were asked.
    """

    storage: OverrideStorage
    inventory: Inventory
    rule_set: RuleSet
    now: datetime
    proposed: Collection[Rule] = ()
    reader_map: ReaderMap | None = None
    secret_options: Collection[KeyPath] = ()
    inspection: OptionInspection = field(default_factory=dict)
    _samples: dict[Scope, list[Document]] = field(default_factory=dict, init=False, repr=False)

    @cached_property
    def interpolator(self) -> Interpolator:
        """Reads values as Hiera does before the change."""
        return Interpolator(self._read_node, self.rule_set.rules, self.now)

    @cached_property
    def _future_interpolator(self) -> Interpolator:
        replaced_ids = {rule.id for rule in self.proposed}
        rules = [rule for rule in self.rule_set.rules if rule.id not in replaced_ids]
        return Interpolator(self._read_node, [*rules, *self.proposed], self.now)

    @cached_property
    def _all_rules(self) -> Collection[Rule]:
        return [*self.rule_set.rules, *self.proposed]

    @cached_property
    def _proposed_index(self) -> KeyIndex[Rule]:
        return KeyIndex(self.proposed)

    @cached_property
    def _current_index(self) -> KeyIndex[_RuleAtKey]:
        rules = self.rule_set.rules
        return KeyIndex(
            _RuleAtKey(key, rule) for rule in rules for key in (rule.key, *(key for _, key in rule.implied))
        )

    @cached_property
    def _read_node(self) -> Callable[[Node], NodeData]:
        return cache(lambda node: next(self.storage.read_nodes(self.inventory, [node])))

    @cached_property
    def _masked_keys(self) -> Collection[KeyPath]:
        return {*self.rule_set.sensitive_keys, *read_secret_fields(self.storage.read_bookkeeping())}

    @cached_property
    def _typical_nodes(self) -> list[NodeData]:
        return list(self._read_one_per_role_set(self.inventory.stored_nodes))

    def _read_samples(self, scope: Scope) -> list[Document]:
        """Return the values of some nodes in a scope, for finding similar keys."""
        if scope not in self._samples:
            # A node that is added later will resemble the others.
            nodes = list(filter(scope.matches, self.inventory.nodes)) or self.inventory.nodes
            samples = self._read_one_per_role_set(nodes)
            self._samples[scope] = [document for data in samples for document in data.values.values()]
        return self._samples[scope]

    def _read_one_per_role_set(self, nodes: Iterable[Node]) -> Iterator[NodeData]:
        return self.storage.read_nodes(self.inventory, {node.roles: node for node in nodes}.values())

    def resolve_keys(self, proposal: Proposal, nodes: Sequence[NodeData]) -> Proposal:
        """Return a proposal with its keys as the nodes' files spell them."""
        rule = proposal.rule
        resolve = partial(
            resolve_key, scope=rule.scope, source=rule.data_source, nodes=nodes, interpolator=self.interpolator
        )
        rule, spelling = resolve_rule(rule, proposal.spelling, resolve)
        return replace(proposal, rule=rule, spelling=spelling, named=list(map(resolve, proposal.named)))

    def validate(self, proposal: Proposal, nodes: Sequence[NodeData], *, is_new: bool = True) -> Rule | None:
        """Return the rule to store for a proposal with resolved keys, or None if it needs none.

        A value that is not new has been checked before, and converting it again could change it.
        """
        rule = proposal.rule
        if not nodes and (is_new or rule.sent):
            # A node that is added later will resemble the others, but may have more keys.
            proposal = replace(proposal, new_key=True)
            nodes = [data for data in self._typical_nodes if get_blocks(data.values, rule.key[0])]
        if rule.sent:
            nodes = [data for data in nodes if rule.data_source in data.values]
            rule = validate_raw_block(
                proposal,
                self.rule_set,
                nodes,
                self.now,
                resolve=lambda old: self.resolve_keys(Proposal(old), nodes).rule,
                validate=partial(self._validate_leaves, nodes=nodes),
            )
        elif is_new:
            rule = self._validate_value(proposal, nodes)
        check_booleans(rule.key, rule.value, proposal.spelling, self._iter_current_values(rule, nodes))
        is_sensitive = rule.sensitive or rule.key in self.find_secret_keys(rule, nodes)
        stored = omit_consent(rule)
        if stored is None:
            return None
        parameters = iter_secret_parameters(stored, partial(self._is_secret, rule, nodes))
        implied = [*list_implied_names(stored), *(pair for pair in parameters if has_secret_parameter(pair[0]))]
        is_replacing = stored.replace and isinstance(stored.value, dict)
        return replace(stored, sensitive=is_sensitive, replace=is_replacing, implied=tuple(implied))

    def find_secret_keys(self, rule: Rule, nodes: Sequence[NodeData]) -> set[KeyPath]:
        """Return the keys of a rule and its leaves that must be masked from now on."""
        documents = [document for data in nodes for document in data.values.values()]
        rule_keys = {rule.key, *(leaf.key for leaf in rule.own_leaves)}
        return {key for key in rule_keys if key in self.secret_options or is_secret_key(key, documents)}

    def _iter_current_values(self, rule: Rule, nodes: Sequence[NodeData]) -> Iterator[Json]:
        """Yield what Hiera reads for a rule's key from each of the nodes' files, with and without the overrides."""
        for data in nodes:
            for document in (*data.values.values(), *data.compute_effective(data.rendered).values()):
                if (value := get_value(document, rule.key)) is not ABSENT:
                    yield self.interpolator.read(data.node, value)

    def _is_secret(self, rule: Rule, nodes: Sequence[NodeData], key: KeyPath) -> bool:
        documents = (document for data in nodes for document in data.values.values())
        if rule.sensitive or key in self.secret_options or is_secret_key(key, documents):
            return True
        return any(is_prefix(masked_key, key) for masked_key in self._masked_keys)

    def _validate_leaves(self, proposal: Proposal, nodes: Sequence[NodeData]) -> Rule:
        check_proposal(proposal, self.inventory, self.storage.data_sources)
        return self._validate_value(proposal, nodes)

    def _validate_value(self, proposal: Proposal, nodes: Sequence[NodeData]) -> Rule:
        rule = proposal.rule
        read_samples, is_secret = partial(self._read_samples, rule.scope), partial(self._is_secret, rule, nodes)
        check_new_names(rule, nodes, read_samples, self.interpolator)
        # One change may set both a mapping and a key in it. A rule that is in the way is either taken over, or the
        # reason to refuse this one.
        related = dict.fromkeys(entry.rule for entry in self._current_index.find_overlapping(rule.key))
        rules = [*related, *self._proposed_index.find_containing(rule.key[:-1])]
        rule = validate_and_convert_value(
            # ConfigDB's API has no flag for a new key, so a raw document may have any keys.
            replace(proposal, new_key=True) if rule.scope.is_level else proposal,
            nodes,
            [other for other in rules if not is_in_the_way(other, rule)],
            self.now,
            read_samples,
            reader_map=self.reader_map,
            interpolate=self.interpolator.read,
            is_secret=is_secret,
        )
        members = [data.node for data in nodes]
        documents = [document for data in nodes for document in data.values.values()]
        for key, text in iter_scalars(rule.value, rule.key):
            if not isinstance(text, str):
                continue
            old_values = [get_value(document, key) for document in documents]
            # Pinning a text that Fuel has written changes nothing about how it is read.
            if text in old_values:
                continue
            check_option_text(key, text, is_secret, is_meant=proposal.interpolate)
            has_lines = any(isinstance(old, str) and "\n" in old.strip() for old in old_values)
            check_visible(key, text, is_secret, may_have_lines=has_lines or proposal.change_type)
            if "%{" in text:
                interpolator = self._future_interpolator
                check_expressions(
                    key, text, members, interpolator, is_secret=is_secret(key), is_meant=proposal.interpolate
                )
        if not proposal.new_key:
            self._check_option_names(rule, members)
        check_not_logged(rule, self._all_rules, is_secret)
        return rule

    def _check_option_names(self, rule: Rule, nodes: Sequence[Node]) -> None:
        """Reject a service option that would have no effect on any of the nodes that have checked it."""
        replies = [self.inspection[node.id] for node in nodes if node.id in self.inspection]
        for query in list_option_queries(rule.key, rule.target) if replies else ():
            checked = [facts for facts in replies if query.texts and query in facts and not facts[query].problem]
            mistakes = [find_mistake(query, facts) for facts in checked]
            if mistakes and all(mistakes):
                raise UnknownKeyError(str(mistakes[0]), hint="to set this option anyway, use `new_key`")


def list_implied_names(rule: Rule) -> list[tuple[KeyPath, KeyPath]]:
    """Return each key that a rule sets, with each other name under which tasks read the same setting."""
    return [(leaf.key, name) for leaf in rule.own_leaves for name in list_other_names(leaf.key)]
