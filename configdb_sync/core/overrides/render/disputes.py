"""Keep the values that a node received after a backup was taken, until the operator chooses.

A restored backup has outdated rules, such as the password from before a rotation. A key is *disputed* if the node's
files show that its override has changed since the backup. The node's ledger lists these keys. ``render`` suspends their
rules and keeps the values that are stored for the node, so Fuel's deployments and the Hiera backend get them too.

A dispute ends when a rule on the key changes, or with ``sync --accept-node`` or ``sync --accept-configdb``.

This module performs no I/O.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from datetime import datetime
from itertools import product

from configdb_sync.basics.common.jsonvalues import is_json_equal
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.model.holds import select_overlapping
from configdb_sync.core.overrides.model.ledger import Dispute, compute_digest
from configdb_sync.core.overrides.model.rules import Rule, Scope, build_keeping_rule
from configdb_sync.core.overrides.render.node_data import Documents, NodeData

DISPUTE_CAUSE = "a value that the node received after the restored backup was taken"


def build_dispute(key: KeyPath, rules: Iterable[Rule]) -> Dispute:
    """Return the ledger entry for a key, given the node's current rules."""
    return Dispute(key, compute_digest(sorted(rule.effect_digest for rule in select_overlapping(rules, [key]))))


def find_open_disputes(data: NodeData, rules: Collection[Rule], effective: Documents) -> dict[Dispute, list[str]]:
    """Return the disputes whose ``rules`` are unchanged, with the data sources in which ``effective`` differs."""
    disputes = defaultdict(list)
    for dispute, source in product(sorted(data.ledger.disputes), data.values):
        kept, rendered = (get_value(documents, (source, *dispute.key)) for documents in (data.kept_values, effective))
        if not is_json_equal(kept, rendered) and dispute == build_dispute(dispute.key, rules):
            disputes[dispute].append(source)
    return dict(disputes)


def iter_keeping_rules(data: NodeData, keys: Iterable[KeyPath], now: datetime) -> Iterator[Rule]:
    """Yield the rules that keep a node's values of disputed keys in each data source."""
    scope, reason = Scope("node", data.node.id), "found on the node after a restore"
    for key in keys:
        for source, base_values in data.values.items():
            value = get_value(data.kept_values, (source, *key))
            if not is_json_equal(value, get_value(base_values, key)):
                yield build_keeping_rule(scope, source, key, value, now, author="unknown", reason=reason)
