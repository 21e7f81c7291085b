"""Collect facts from a node's base files that help to determine who wrote a value in a generated file.

Base files, such as ``astute.yaml``, come from Fuel. Tasks generate other files, such as ``globals.yaml``, from them.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cache, partial

from configdb_sync.basics.common.jsonvalues import ABSENT, EMPTY_DIGEST, Document, JsonOrAbsent, find_changed_paths
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import get_value, iter_leaves
from configdb_sync.core.sync.attribute.base_values import NodeValues
from configdb_sync.core.sync.attribute.origin import Evidence, RetiredSecret
from configdb_sync.core.sync.attribute.overridden_leaves import iter_written_leaves, replace_leaves
from configdb_sync.core.sync.read.configdb_node import RemoteNode

NODE_LISTS = frozenset({"nodes", "network_metadata"})
"""The blocks to skip when searching for changed secrets.

They contain no secrets and grow with the number of nodes, so comparing them on every node would take quadratic time.
"""


def collect_evidence(base_documents: Sequence[NodeValues], remote: RemoteNode, masker: Masker) -> Evidence:
    """Collect the facts that help to determine who wrote the values in a node's generated files.

    The result loads some data lazily, so its ``load_*`` functions may raise ``ConfigDBError``.
    """
    has_new_inputs = any(
        node_values.source.uploaded_digest not in {None, node_values.digest} and not node_values.is_changed_on_node
        for node_values in base_documents
    )
    return Evidence(
        load_fuel_values=lambda: [node_values.values_in_file for node_values in base_documents],
        base_overrides=[
            node_values.source.record.overridden for node_values in base_documents if node_values.source.record
        ],
        load_base_versions=partial(iter_versions, base_documents, remote),
        load_retired_secrets=cache(partial(_list_retired_secrets, base_documents, remote, masker)),
        load_overridden_secrets=cache(lambda: list(_iter_overridden_secrets(base_documents, masker))),
        has_new_inputs=has_new_inputs,
        uncertain_base_keys=[key for node_values in base_documents for key in node_values.unknown_leaves],
    )


def iter_versions(documents: Iterable[NodeValues], remote: RemoteNode) -> Iterator[Document]:
    """Yield every known version of the documents: old and new, with and without overrides.

    Masking needs all versions, because a secret from one version may have been copied into another.
    """
    for node_values in documents:
        source = node_values.source
        yield node_values.values
        if remote.get_values_digest(source.data_source) not in {EMPTY_DIGEST, node_values.digest}:
            yield remote.get_values(source.data_source)
        if source.document is not None:
            yield source.document.values
        if source.record is not None and (edits := source.record.values_before_edits):
            yield replace_leaves(node_values.values, edits, {})


def _iter_overridden_secrets(documents: Sequence[NodeValues], masker: Masker) -> Iterator[tuple[KeyPath, str]]:
    """Yield the key and the override value of each Fuel secret that an earlier sync has overridden."""
    for node_values in documents:
        source = node_values.source
        for key, state in source.record.overridden.items() if source.record else ():
            for path, _, _, written_value in iter_written_leaves(key, state):
                base_value = get_value(node_values.values_in_file, path)
                are_strings = all(isinstance(value, str) and value for value in (base_value, written_value))
                if are_strings and base_value != written_value and masker.is_secret(path):
                    yield path, written_value


def _list_retired_secrets(documents: Sequence[NodeValues], remote: RemoteNode, masker: Masker) -> list[RetiredSecret]:
    """Return the secrets that Fuel has changed, or may have changed, in these documents since the last sync."""
    successors = {
        old: new
        for document in documents
        for path, old, new in _iter_replaced_leaves(document, remote)
        if isinstance(old, str) and old and masker.is_secret(path)
    }
    return [RetiredSecret(old, new) for old, new in successors.items()]


def _iter_replaced_leaves(
    node_values: NodeValues, remote: RemoteNode
) -> Iterator[tuple[KeyPath, JsonOrAbsent, JsonOrAbsent]]:
    """Yield ``(path, old value, new value)`` for each base value that has changed.

    The new value is ``ABSENT`` if it is uncertain whether the base value has changed.
    """
    source = node_values.source
    values = node_values.values_in_file
    old_blocks = dict(node_values.values)
    if remote.get_values_digest(source.data_source) != node_values.digest:
        old_blocks |= remote.get_values(source.data_source)
    if source.record is not None:
        # If a sync was killed after its upload, the old values exist only in the sync record.
        old_blocks |= {key: state.node_value for key, state in source.record.overridden.items()}
    for key in sorted(old_blocks.keys() - NODE_LISTS):
        for path in find_changed_paths(old_blocks[key], values.get(key, ABSENT), (key,)):
            yield path, get_value(old_blocks, path), get_value(values, path)
    for uncertain_key in node_values.unknown_leaves:
        for path, value in iter_leaves(get_value(values, uncertain_key), uncertain_key):
            yield path, value, ABSENT
