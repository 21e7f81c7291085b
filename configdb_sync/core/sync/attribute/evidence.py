"""Collect what a node's base files say about the files that tasks compute from them (U36)."""

from __future__ import annotations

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

_NODE_LISTS = frozenset({"nodes", "network_metadata"})
"""These blocks have no secrets. They grow with the cloud, so comparing them on every node would take quadratic time."""


def collect_evidence(base_documents: Sequence[NodeValues], remote: RemoteNode, masker: Masker) -> Evidence:
    """Return the evidence that all computed files of a node share. Its loaders may raise ``ConfigDBError``."""
    has_new_inputs = any(
        own.source.uploaded_digest not in {None, own.digest} and not own.is_changed_on_node for own in base_documents
    )
    return Evidence(
        load_fuel_values=lambda: [own.values_in_file for own in base_documents],
        base_overrides=[own.source.record.overridden for own in base_documents if own.source.record],
        load_base_versions=partial(iter_versions, base_documents, remote),
        load_retired_secrets=cache(partial(_list_retired_secrets, base_documents, remote, masker)),
        load_overridden_secrets=cache(lambda: list(_iter_overridden_secrets(base_documents, masker))),
        has_new_inputs=has_new_inputs,
        doubtful_base_keys=[key for own in base_documents for key in own.unknown_leaves],
    )


def iter_versions(documents: Iterable[NodeValues], remote: RemoteNode) -> Iterator[Document]:
    """Yield documents, old and new, with and without overrides. One may hold a copy of a secret in another."""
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
    """Yield the key and the text of each secret that earlier runs wrote in place of one of Fuel's."""
    for node_values in documents:
        source = node_values.source
        for key, state in source.record.overridden.items() if source.record else ():
            for path, _, _, written_value in iter_written_leaves(key, state):
                own_value = get_value(node_values.values_in_file, path)
                are_texts = all(isinstance(value, str) and value for value in (own_value, written_value))
                if are_texts and own_value != written_value and masker.is_secret(path):
                    yield path, written_value


def _list_retired_secrets(documents: Sequence[NodeValues], remote: RemoteNode, masker: Masker) -> list[RetiredSecret]:
    """Return the secrets that Fuel has replaced in these documents since the last run, or may have replaced."""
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
    """Yield the path and the old and new own value of each changed leaf. If it is in doubt, the new one is absent."""
    source = node_values.source
    values = node_values.values_in_file
    old_blocks = dict(node_values.values)
    if remote.get_values_digest(source.data_source) != node_values.digest:
        old_blocks |= remote.get_values(source.data_source)
    if source.record is not None:
        # A run that was killed after its upload has left the old values only in the record.
        old_blocks |= {key: state.node_value for key, state in source.record.overridden.items()}
    for key in sorted(old_blocks.keys() - _NODE_LISTS):
        for path in find_changed_paths(old_blocks[key], values.get(key, ABSENT), (key,)):
            yield path, get_value(old_blocks, path), get_value(values, path)
    for doubtful_key in node_values.unknown_leaves:
        for path, value in iter_leaves(get_value(values, doubtful_key), doubtful_key):
            yield path, value, ABSENT
