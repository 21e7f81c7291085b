"""What is secret in one environment (U20, YAML-20). No I/O.

Besides what looks like a secret, that is the fields that Fuel declares as passwords, the values of sensitive rules, and
copies of all these. A sync stores the fields in the environment's bookkeeping, so that they are known without Nailgun.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

import msgspec

from configdb_sync.basics.common.jsonvalues import Document, Json
from configdb_sync.basics.common.masking import MIN_COPY_LENGTH, Masker, Path, is_secret_path
from configdb_sync.basics.common.secret_patterns import find_labeled_secrets, is_secret_flag
from configdb_sync.configdb.client import typed
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.rules import RuleSet
from configdb_sync.core.overrides.service_options import iter_option_leaves

_FIELDS_KEY = "masked_fields"


def build_masker(base: Masker, bookkeeping: Document, rule_set: RuleSet, documents: Iterable[Document] = ()) -> Masker:
    """Return the masker for an environment, given its bookkeeping, its rules and some of its documents."""
    rules = [*rule_set.rules, *rule_set.former_rules]
    leaves = [leaf for rule in rules if rule.sensitive for _, leaf in typed.iter_leaves(rule.value)]
    # An option's value and its flag may be separate rules.
    flagged_keys = [
        (*path[:-1], "value")
        for rule in rules
        for path, leaf in iter_option_leaves(rule.key, rule.target)
        if is_secret_flag(path[-1], leaf)
    ]
    masker = base.with_secrets(
        keys=[*rule_set.sensitive_keys, *flagged_keys],
        fields=read_secret_fields(bookkeeping),
        # Masking every `admin` or `nova` would hide ordinary values, and so give the secret away.
        values=(leaf for leaf in leaves if isinstance(leaf, str) and len(leaf) >= MIN_COPY_LENGTH),
    )
    return masker.with_secrets_in(documents)


def is_secret_key(key: Path, documents: Iterable[Document]) -> bool:
    """Return whether a key is secret by its name, or because a neighbor in one of the documents labels it so."""
    parents = (get_value(document, key[:-1]) for document in documents) if key[1:] else ()
    return is_secret_path(key) or any(
        isinstance(parent, dict) and key[-1] in find_labeled_secrets(parent) for parent in parents
    )


def read_secret_fields(bookkeeping: Document) -> frozenset[Path]:
    """Return the secret fields in an environment's bookkeeping. The next sync replaces unreadable ones."""
    try:
        return msgspec.convert(bookkeeping.get(_FIELDS_KEY, ()), frozenset[Path]) - {()}
    except msgspec.ValidationError:
        return frozenset()


def add_secret_fields(bookkeeping: Document, fields: Collection[Path]) -> dict[str, Json]:
    """Return the bookkeeping with these fields added. None is ever removed: old versions outlive a plugin."""
    return {**bookkeeping, _FIELDS_KEY: [list(path) for path in sorted(read_secret_fields(bookkeeping).union(fields))]}


def mask_bookkeeping(data: Json, masker: Masker) -> Json:
    """Return a document of the ``bookkeeping`` data source without secrets. The document may be damaged.

    Values there are not stored under their usual keys, so each is masked entirely if its top-level key has a secret.
    """
    secret_top_level_keys = {key[0] for key in masker.secret_keys}

    def mask_recursively(item: Json) -> Json:
        if isinstance(item, list):
            return [mask_recursively(child) for child in item]
        if not isinstance(item, dict):
            return item
        masked_item: dict[str, Json] = {}
        for name, child in item.items():
            if name in secret_top_level_keys:
                masked_item[name] = masker.format_placeholder(child)
            else:
                masked_item[name] = mask_recursively(child)
        # A damaged document cannot be parsed into rules, so any mapping with a value is taken for one.
        if "value" in item:
            masked_item["value"] = mask_rule_value(item, masked_item["value"])
        return masked_item

    def mask_rule_value(rule: Document, partly_masked_value: Json) -> Json:
        key = []
        if isinstance(rule.get("key"), list):
            key = [str(segment) for segment in rule["key"]]
        if rule.get("sensitive") or (key and key[0] in secret_top_level_keys):
            return masker.format_placeholder(rule["value"])
        return masker.mask(key, partly_masked_value)

    return masker.mask((), mask_recursively(data))
