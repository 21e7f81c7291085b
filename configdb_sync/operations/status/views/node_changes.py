"""List the recent changes to a node's documents and to the rules that apply to the node."""

import contextlib
import json
from collections.abc import Iterable, Iterator
from datetime import datetime
from typing import Literal

from configdb_sync.basics.common.jsonvalues import ABSENT, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.wording import sanitize_line
from configdb_sync.configdb.client.changes import list_versions
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import VALUES, DocumentAddress
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.expiry import format_time
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.errors import NotFoundError
from configdb_sync.operations.status.views.documents import KeyChangeItem, list_version_changes
from configdb_sync.tenants.representations import Body, Count

MAX_CHANGES = 10
_MAX_KEYS_PER_CHANGE = 5
_MAX_VALUE_LENGTH = 100


class NodeChangeItem(Body, kw_only=True):
    """A change to a node's rules or to one of its documents. ``data_source`` is null for a rule change."""

    time: datetime
    kind: Literal["rules", "values", "overrides"]
    data_source: str | None
    author: str | None
    comment: str | None
    changes: list[KeyChangeItem]
    omitted_change_count: Count


def iter_rule_changes(rule_set: RuleSet, node: Node, masker: Masker) -> Iterator[NodeChangeItem]:
    """Yield the change history of a node's rules, newest first.

    Changes that do not affect the node are omitted, such as editing a rule's reason or moving the rule to another
    overrides file.
    """

    def describe(rule: Rule | None, other: Rule | None) -> str | None:
        if rule is None:
            return None
        value = masker.mask(rule.key, rule.target)
        text = "(no key)" if value is ABSENT else json.dumps(value, ensure_ascii=False)
        text = sanitize_line(text, _MAX_VALUE_LENGTH)
        if other and rule.data_source != other.data_source:
            text += sanitize_line(f" in {rule.data_source or 'all data sources'}")
        if other and rule.expires_at and rule.expires_at != other.expires_at:
            text += f" until {format_time(rule.expires_at)}"
        return text

    for change in reversed(rule_set.history):
        old_rules, new_rules = (
            {rule.id: rule for rule in rules if rule.scope.matches(node)}
            for rules in (change.shown.removed, change.shown.added)
        )
        rules = {
            rule_id: rule
            for rule_id, rule in (old_rules | new_rules).items()
            if not _has_same_effect(old_rules.get(rule_id), new_rules.get(rule_id))
        }
        if rules:
            yield NodeChangeItem(
                time=change.time,
                kind="rules",
                data_source=None,
                author=change.author,
                comment=change.reason,
                changes=[
                    KeyChangeItem(
                        key=list(masker.mask_path(rule.key)),
                        before=describe(old_rules.get(rule.id), new_rules.get(rule.id)),
                        after=describe(new_rules.get(rule.id), old_rules.get(rule.id)),
                    )
                    for rule in list(rules.values())[:_MAX_KEYS_PER_CHANGE]
                ],
                omitted_change_count=max(0, len(rules) - _MAX_KEYS_PER_CHANGE),
            )


def _has_same_effect(old: Rule | None, new: Rule | None) -> bool:
    if old is None or new is None:
        return False
    return (old.data_source, old.expires_at) == (new.data_source, new.expires_at) and is_json_equal(
        old.target, new.target
    )


def iter_document_changes(
    client: ConfigDBClient, addresses: Iterable[DocumentAddress], masker: Masker
) -> Iterator[NodeChangeItem]:
    """Yield the latest changes to the values at ``addresses``. Raises ``ConfigDBError``."""
    if not client.keeps_versions:
        return
    versions = []
    for address in addresses:
        with contextlib.suppress(NotFoundError):
            versions += [(version, address) for version in list_versions(client, address, VALUES)]
    versions.sort(key=lambda entry: (datetime.fromisoformat(entry[0].time), entry[0].number), reverse=True)
    for version, address in versions[:MAX_CHANGES]:
        page = list_version_changes(client, address, VALUES, masker=masker, before_version=version.number + 1, limit=1)
        for item in page.items:
            changes = item.changes or []
            is_first_upload = item.version == 1
            listed_changes = [] if is_first_upload else changes[:_MAX_KEYS_PER_CHANGE]
            yield NodeChangeItem(
                time=item.time,
                kind="values",
                data_source=address.data_source,
                author=item.author,
                comment=item.comment,
                changes=listed_changes,
                omitted_change_count=len(changes) - len(listed_changes) + item.omitted_change_count,
            )
