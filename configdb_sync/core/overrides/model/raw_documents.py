"""Raw documents: the overrides of one data source at one level, as ConfigDB's API presents them.

Each block of a raw document is a rule. An external ConfigDB does not know that, and lets tools change the stored
document itself. Such *outside edits* become rules when they are *adopted*.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import reduce

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.edits import replace_blocks
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.model.ledger import Ledger
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule, Scope


@dataclass(frozen=True)
class RawDocument:
    """A raw document.

    Attributes:
        sent: The blocks that the rules have.
        edits: The result of ``find_outside_edits``.
    """

    scope: Scope
    data_source: str
    sent: Document = field(repr=False)
    edits: Mapping[str, JsonOrAbsent] = field(repr=False)

    @property
    def content(self) -> dict[str, Json]:
        """The document as its writers expect to find it."""
        return replace_blocks(self.sent, self.edits)

    def build_rule(self, key: str, block: Json, author: str, time: datetime, reason: str | None = None) -> Rule:
        """Return the rule for a block of this document, with all of its leaves pinned."""
        return Rule(
            scope=self.scope,
            key=(key,),
            value=block,
            data_source=self.data_source,
            reason=reason,
            author=author,
            created_at=time,
            sent={key: block},
        )


def find_outside_edits(
    rule_set: RuleSet, levels: LevelPath, source: str, document: Document, ledger: Ledger | None
) -> dict[str, JsonOrAbsent]:
    """Return the blocks that were stored in, or deleted from, an overrides document without changing the rules.

    Every block of a raw document has a stored block: the rendered one at a node's level, and the sent one elsewhere.
    ``ledger`` is None above the nodes.
    """
    sent = rule_set.get_sent_document(levels, source)
    edits: dict[str, JsonOrAbsent] = {
        key: block
        for key, block in document.items()
        if not (ledger and ledger.is_rendered(source, key, block)) and not is_json_equal(block, sent.get(key, ABSENT))
    }
    for key in sent.keys() - document.keys():
        # The ledger does not list a block that was never stored, for example because it is held.
        if ledger is None or any((entry.data_source, entry.key) == (source, key) for entry in ledger.rendered):
            edits[key] = ABSENT
    return {key: block for key, block in edits.items() if key not in rule_set.list_unfinished_keys(levels, source)}


def is_copy(key: KeyPath, leaf: Json, current: Iterable[Sequence[JsonOrAbsent]]) -> bool:
    """Return whether a leaf of a raw block repeats the current value on every node that has its key.

    ``current`` has one or more versions of the block for each node. A top-level scalar or list is never a copy, because
    there is no reason to send it except to set it.
    """
    values = ([get_value(block, key[1:]) for block in blocks] for blocks in current)
    matches = {
        any(isinstance(value, dict) if leaf == {} else is_json_equal(value, leaf) for value in versions)
        for versions in values
        if any(value is not ABSENT for value in versions)
    }
    return matches == {True} and (len(key) > 1 or leaf == {})


def build_mapping(leaves: Mapping[KeyPath, Json]) -> dict[str, Json]:
    """Return the nested mapping that has these leaves."""
    root: dict[str, Json] = {}
    for (*parents, name), leaf in leaves.items():
        reduce(lambda mapping, parent: mapping.setdefault(parent, {}), parents, root)[name] = leaf
    return root
