"""Find the key that a user means, when a file spells it differently from Hiera's result or from a dotted path."""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import product

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, dumps
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import get_value, guess_option_key, join_dotted_segments, parse_key
from configdb_sync.core.overrides.model.raw_documents import build_mapping
from configdb_sync.core.overrides.model.rules import Rule, Scope
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import find_base_block, get_blocks
from configdb_sync.core.overrides.validate.interpolation import Interpolator
from configdb_sync.core.overrides.validate.values import InvalidRuleError, UnknownKeyError
from configdb_sync.errors import SettingsError

_NODE_NAME = re.compile(r"fqdn|hostname|certname")


def resolve_key(
    key: KeyPath, scope: Scope, source: str | None, nodes: Iterable[NodeData], interpolator: Interpolator
) -> KeyPath:
    """Return a key as the nodes' files spell it. Raises ``InvalidRuleError`` if there is no single spelling.

    Hiera interpolates nested names, so a lookup shows ``site."%{::fqdn}".port`` as ``site."node-2.example.com".port``.
    Adding the second name to the file would hide the siblings of ``port``.
    """
    spellings = {found for data in nodes if key[1:] for found in _iter_spellings(key, source, data, interpolator)}
    if spellings <= {key}:
        return key
    found = max(spellings, key=lambda spelling: (spelling != key, spelling))
    is_shared = scope.kind not in {"node", "node-level"}
    # Every node that is added to the scope would get the value under its own name.
    if len(spellings) > 1 or (is_shared and any(map(_NODE_NAME.search, set(found) - set(key)))):
        hint = "set it on one node, or write that key for all of them" if is_shared else "choose one with `data_source`"
        raise InvalidRuleError(f"{format_key(key)} is written as {format_key(found)} in some files", hint=hint)
    return found


def _iter_spellings(key: KeyPath, source: str | None, data: NodeData, interpolator: Interpolator) -> Iterator[KeyPath]:
    """Yield each way in which a node's files spell a key, or nothing if they lack its top-level key."""
    blocks = get_blocks(data.values, key[0])
    # A rule for one data source follows that file, and the others only where it lacks the name.
    groups = [[] if source is None else [find_base_block(data, blocks, source, key[0])], list(blocks.values())]
    paths = {key[:1]} if blocks else set()
    for name in key[1:]:
        groups = [[parent for parent in group if isinstance(parent, dict)] for group in groups]
        matches = (_match_names(name, group, partial(interpolator.read, data.node)) for group in groups)
        names = next(filter(None, matches), {name})
        paths = {(*path, other) for path in paths for other in names}
        groups = [[mapping[other] for mapping in group for other in names if other in mapping] for group in groups]
    yield from paths


def _match_names(name: str, mappings: Iterable[Document], read: Callable[[str], Json]) -> set[str]:
    return {
        other for mapping in mappings for other in mapping if other == name or ("%{" in other and read(other) == name)
    }


def resolve_rule(rule: Rule, spelling: Json, resolve: Callable[[KeyPath], KeyPath]) -> tuple[Rule, Json]:
    """Apply ``resolve`` to the key of a rule and to those in its mapping. Return the rule and its new ``spelling``."""
    keys = {leaf.key: resolve(leaf.key) for leaf in rule.own_leaves}
    if all(old == new for old, new in keys.items()):
        return rule, spelling
    depth = len(rule.key)
    key = next(iter(keys.values()))[:depth]

    def rename(value: Json) -> Json:
        return get_value(build_mapping({new: get_value(value, old[depth:]) for old, new in keys.items()}), key)

    return replace(rule, key=key, value=rename(rule.value)), spelling and rename(spelling)


def check_new_names(
    rule: Rule, nodes: Collection[NodeData], read_samples: Callable[[], Sequence[Document]], interpolator: Interpolator
) -> None:
    """Raise ``UnknownKeyError`` if a rule adds a key that is an existing one with its dots in other places."""
    top_key = rule.key[0]
    documents = [document for data in nodes for document in data.values.values() if top_key in document]
    keys = [leaf.key for leaf in rule.own_leaves if not _has_key(documents, leaf.key)]
    if not keys:
        return
    if documents:
        sample = next(data for data in nodes if get_blocks(data.values, top_key))
        blocks = get_blocks(sample.values, top_key).values()
        documents += ({top_key: interpolator.read(sample.node, block)} for block in blocks)
    for key in keys:
        _check_not_below_alias(key, documents)
        _check_not_a_path(key, documents, read_samples)
        candidates = (join_dotted_segments(document, key) for document in documents or read_samples())
        if joined := next(filter(None, candidates), None) or (key == rule.key and _join_like_siblings(key, documents)):
            raise UnknownKeyError(
                f"{format_key(key)} would add nested keys, but the existing name contains dots",
                hint=f"did you mean {format_key(joined)}?",
            )


def _has_key(documents: Iterable[Document], key: KeyPath) -> bool:
    return any(get_value(document, key) is not ABSENT for document in documents)


def _check_not_below_alias(key: KeyPath, documents: Sequence[Document]) -> None:
    """Raise ``InvalidRuleError`` for a key in a mapping that Hiera takes from elsewhere, whose rest would be lost."""
    for depth, document in product(range(1, len(key)), documents):
        if isinstance(parent := get_value(document, key[:depth]), str) and parent.startswith("%{alias("):
            raise InvalidRuleError(
                f"{format_key(key[:depth])} is an alias of another key, so the file has none of its nested keys",
                hint=f"set the key that it refers to, or give all of {format_key(key[:depth])} and use `replace`",
            )


def _join_like_siblings(key: KeyPath, documents: Sequence[Document]) -> KeyPath | None:
    """Return ``sysctl."net.core.x"`` for ``sysctl.net.core.x``, if other names in ``sysctl`` start with ``net.``."""
    for depth in range(1, len(key) - 1):
        if not _has_key(documents, key[: depth + 1]):
            parents = (get_value(document, key[:depth]) for document in documents)
            names = (name for parent in parents if isinstance(parent, Mapping) for name in parent)
            is_dotted = any(name.startswith(f"{key[depth]}.") for name in names)
            return (*key[:depth], ".".join(key[depth:])) if is_dotted else None
    return None


def _check_not_a_path(
    key: KeyPath, documents: Sequence[Document], read_samples: Callable[[], Sequence[Document]]
) -> None:
    """Raise ``UnknownKeyError`` if a new name in ``key`` is really the path of an existing key or a service option.

    In a document, ``rabbit.user`` and ``nova.conf:DEFAULT/debug`` are literal names, which no task reads.
    """
    for depth, name in enumerate(key):
        path = key[:depth]
        with suppress(SettingsError):
            # Somebody may have pasted a whole KEY=VALUE as the name, and the value may be a password.
            path += parse_key(guess_option_key((name,)) or name.partition("=")[0])
        if len(path) <= depth + 1 or _has_key(documents, key[: depth + 1]):
            continue
        if (not depth and path[0] == CONFIGURATION_KEY) or _has_key(read_samples(), path):
            nested: Json = build_mapping({path: "VALUE"})
            raise UnknownKeyError(
                f"{format_key(path)} is written as one name, which would add a new key instead of changing it",
                hint=f"nest it, as in {dumps(nested)}",
            )
