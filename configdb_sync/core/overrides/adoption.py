"""Turn the raw blocks that other tools have stored in ConfigDB into rules.

The embedded server does this for each request. An external server cannot, so a sync or a change adopts the blocks when
it comes across them. It compares them with the stored values, from which the tool may have copied, and must therefore
do so before it changes those values.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, is_json_equal
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.inventory.nodes import Inventory
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.raw_documents import RawDocument
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule, Target
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import render
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.overrides.validate.limits import check_growth, measure_rules
from configdb_sync.core.overrides.validate.raw_blocks import describe_refusal, select_replaced_rules
from configdb_sync.core.overrides.validate.rules import Proposal
from configdb_sync.errors import SettingsError
lazy from configdb_sync.core.overrides.validate.validator import Validator

_AUTHOR = "another tool"


@dataclass(frozen=True)
class Adoption:
    """The rules after an adoption, which has not been stored yet.

    Attributes:
        documents: The documents, with the edits that were adopted.
        rejections: Why each invalid block was not adopted. Such a block stays in ConfigDB, and reaches no file.
        is_changed: Whether ``rule_set`` has a new history entry.
    """

    rule_set: RuleSet
    documents: tuple[RawDocument, ...] = ()
    rejections: Mapping[Target, str] = field(default_factory=dict)
    is_changed: bool = False


def plan_adoption(
    storage: OverrideStorage,
    inventory: Inventory,
    rule_set: RuleSet,
    now: datetime,
    paths: Iterable[LevelPath] | None = None,
) -> Adoption:
    """Adopt the outside edits at ``paths`` and above them, or else at all levels. Raises ``ConfigDBError``."""
    # Without a rules document, the blocks may date from an earlier release. Only the first adoption can tell.
    documents = list(storage.iter_raw_documents(rule_set, inventory, paths if rule_set.revision else None))
    scopes, keys = {document.scope for document in documents}, {key for item in documents for key in item.edits}
    affected_nodes = (node for node in inventory.nodes if any(scope.matches(node) for scope in scopes))
    nodes = list(storage.read_nodes(inventory, affected_nodes, keys))
    removed: set[Rule] = set()
    added: list[Rule] = []
    rejections = {}

    def accept(document: RawDocument, key: str, block: Json) -> Rule:
        rule = document.build_rule(key, block, _AUTHOR, now)
        members = [data for data in nodes if rule.scope.matches(data.node)]
        if (
            rule.scope.kind == "node-level"
            and key not in document.sent
            and any(_is_rendered(data, rule, rule_set) for data in members)
        ):
            return replace(rule, value={})
        validator = Validator(storage, inventory, rule_set, now, [rule])
        return validator.validate(validator.resolve_keys(Proposal(rule, new_key=True), members), members) or rule

    if not rule_set.revision and any(data.ledger.synced and not data.ledger.revision for data in nodes):
        added = storage.read_old_raw_blocks(rule_set, ()).convert((), now)
    elif keys:
        usage = measure_rules(rule_set.rules)
        for index, document in enumerate(documents):
            edits = dict(document.edits)
            for key, block in document.edits.items():
                try:
                    new_rules = [] if block is ABSENT else [accept(document, key, block)]
                    old_rules = select_replaced_rules(rule_set, document, {key: block})
                    new_usage = usage + measure_rules(new_rules) - measure_rules(old_rules)
                    check_growth(usage, new_usage)
                    usage = new_usage
                    added += new_rules
                except SettingsError as error:
                    rejections[Target(document.scope, key, document.data_source)] = describe_refusal(error)
                    del edits[key]
            documents[index] = replace(document, edits=edits)
            removed |= select_replaced_rules(rule_set, document, edits)
    if added or removed:
        change = Change(
            revision=rule_set.revision + 1,
            action="adopt",
            author=_AUTHOR,
            time=now,
            removed=tuple(rule for rule in rule_set.rules if rule in removed),
            added=tuple(added),
        )
        rule_set = rule_set.apply(change)
    return Adoption(rule_set, tuple(documents), rejections, is_changed=bool(added or removed))


def _is_rendered(data: NodeData, rule: Rule, rule_set: RuleSet) -> bool:
    """Return whether the other rules give a node exactly this block. It looks foreign if the ledger was damaged."""
    rendered = render(data, rule_set, rule.created_at).overrides
    return is_json_equal(rule.value, get_value(rendered, (rule.data_source or "", *rule.key)))
