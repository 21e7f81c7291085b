"""Determine which values are secret in an environment.

The following values are masked, together with any copies of them:

- Values that look like secrets.
- Fields that Fuel declares as passwords. A sync stores the field names in the ``bookkeeping`` data source, so that they
  are available without Nailgun.
- The values of sensitive rules.

This module performs no I/O.
"""

from collections.abc import Collection, Iterable

import msgspec

from configdb_sync.basics.common.jsonvalues import Document, Json, iter_scalars
from configdb_sync.basics.common.masking import MIN_COPY_LENGTH, Masker, Path, is_secret_path
from configdb_sync.basics.common.secret_patterns import find_labeled_secrets, is_secret_flag
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.options.service_options import iter_option_leaves

_FIELDS_KEY = "masked_fields"


def build_masker(base: Masker, bookkeeping: Document, rule_set: RuleSet, documents: Iterable[Document] = ()) -> Masker:
    """Return a masker for the secrets in an environment's ``bookkeeping`` document, rules and ``documents``."""
    rules = [*rule_set.rules, *rule_set.former_rules]
    leaves = [leaf for rule in rules if rule.sensitive for _, leaf in iter_scalars(rule.value)]
    # An option's value and its `secret` flag may be set by separate rules.
    flagged_keys = [
        (*path[:-1], "value")
        for rule in rules
        for path, leaf in iter_option_leaves(rule.key, rule.target)
        if is_secret_flag(path[-1], leaf)
    ]
    masker = base.with_secrets(
        keys=[*rule_set.sensitive_keys, *flagged_keys],
        fields=read_secret_fields(bookkeeping),
        # Skip short secrets such as `admin` or `nova`. Masking every occurrence would also hide ordinary values, from
        # which a user could infer the secret.
        values=(leaf for leaf in leaves if isinstance(leaf, str) and len(leaf) >= MIN_COPY_LENGTH),
    )
    return masker.with_secrets_in(documents)


def is_secret_key(key: Path, documents: Iterable[Document]) -> bool:
    """Return whether a key holds a secret, judging by its name or by the keys next to it in ``documents``.

    For example, ``db_password`` is secret because of its name. The ``value`` key is secret in
    ``{name: db_password, value: x}`` and in ``{secret: true, value: x}``.
    """
    parents = (get_value(document, key[:-1]) for document in documents) if key[1:] else ()
    return is_secret_path(key) or any(
        isinstance(parent, dict) and key[-1] in find_labeled_secrets(parent) for parent in parents
    )


def read_secret_fields(bookkeeping: Document) -> frozenset[Path]:
    """Return the secret fields that are listed in an environment's ``bookkeeping`` document.

    If the list is unreadable, the result is empty. The next sync replaces the list.
    """
    try:
        return msgspec.convert(bookkeeping.get(_FIELDS_KEY, ()), frozenset[Path]) - {()}
    except msgspec.ValidationError:
        return frozenset()


def add_secret_fields(bookkeeping: Document, fields: Collection[Path]) -> dict[str, Json]:
    """Return a copy of the ``bookkeeping`` document with ``fields`` added to its secret fields.

    Fields are never removed, because old document versions may still contain the secrets of an uninstalled plugin.
    """
    return {**bookkeeping, _FIELDS_KEY: [list(path) for path in sorted(read_secret_fields(bookkeeping).union(fields))]}


def mask_bookkeeping(data: Json, masker: Masker) -> Json:
    """Mask the secrets in one of configdb-sync's internal (``bookkeeping``) documents, which may be damaged.

    These documents do not store values under their usual key paths, so a secret cannot be located precisely. Everything
    under the secret's top-level key is therefore masked. For example, if ``rabbit.password`` is one of the masker's
    secret keys, the value of a rule for ``rabbit.user`` is masked too.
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
        # A damaged document cannot be parsed, so treat every mapping that has a `value` key as a rule.
        if "value" in item:
            masked_item["value"] = mask_rule_value(item, masked_item["value"])
        return masked_item

    def mask_rule_value(rule: Document, partly_masked_value: Json) -> Json:
        key = []
        if isinstance(rule.get("key"), list):
            key = [str(segment) for segment in rule["key"]]
        elif isinstance(rule.get("address"), list):  # Up to release 0.1.5, a hold's copy of a raw override had this.
            key = [str(segment) for segment in rule["address"][-1:]]
        if rule.get("sensitive") or (key and key[0] in secret_top_level_keys):
            return masker.format_placeholder(rule["value"])
        return masker.mask(key, partly_masked_value)

    return masker.mask((), mask_recursively(data))
