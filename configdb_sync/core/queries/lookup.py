"""Look up a key on one or more nodes in the same way as Puppet."""

import shlex
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from pathlib import Path

import msgspec

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.hiera import hierarchy
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.basics.hiera.layers import NodeSettings
from configdb_sync.basics.hiera.lookup import HieraLookupError, MergeStrategy
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.queries import explanation
from configdb_sync.core.queries.key_readers import find_key_readers
from configdb_sync.core.queries.results import LookupResult
from configdb_sync.core.queries.stored_nodes import StoredNodes, build_missing_key_error, load_masker
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.errors import ConfigDBSyncError, DocumentError, SettingsError, UnknownNameError


def look_up(
    nodes: Iterator[NodeSettings],
    key: KeyPath,
    merge: MergeStrategy | None,
    *,
    environment_id: int,
    stored: StoredNodes | None,
    base_masker: Masker,
    open_client: Callable[[], AbstractContextManager[ConfigDBClient]],
    reader_map: ReaderMap | None,
    explain: bool,
) -> tuple[LookupResult, Masker]:
    """Look up a key on ``nodes``, and return the result together with the masker that hides its secrets.

    Args:
        merge: The merge behavior, or None to use the same behavior as the tasks that read the key.
        stored: The object that read ``nodes`` from ConfigDB, or None if they were read from Hiera files.
        open_client: Connects to ConfigDB to find out which values are secret. It is needed only if ``stored`` is None,
            because ``stored`` already has a client.

    Raises:
        SettingsError: The nodes have different values, or the lookup would fail in Hiera.
    """
    file_warnings = (stored.file_warning,) if stored and stored.file_warning else ()
    # All nodes must have the same value, so the first node is sufficient for the masking and the explanation.
    first_node = next(nodes)
    key_readers = find_key_readers(reader_map, first_node, key)
    merge = merge or key_readers.default_merge
    with SettingsError.wrap(HieraLookupError, format_key(key), hint="the same lookup fails in Hiera on the node"):
        lookup, unknown_variables = _look_up_on_nodes(first_node, nodes, key, merge)
        connect = open_client if stored is None else lambda: nullcontext(stored.client)
        masker, masking_notes = _load_node_masker(connect, environment_id, base_masker, first_node, explain=explain)
        names = explanation.mask_variable_names(unknown_variables, first_node, masker)
        variable_warnings = (f"the Hiera variable {name} is unknown, and is treated as empty" for name in names)
        lookup = replace(lookup, unevaluated=(*lookup.unevaluated, *variable_warnings, *file_warnings))
        if lookup.exists:
            lookup = replace(lookup, display_value=explanation.look_up_masked(first_node, key, merge, masker))
        if explain:
            storage = OverrideStorage.open(stored.client, environment_id) if stored else None
            details = explanation.explain(storage, first_node, key, merge, key_readers=key_readers, masker=masker)
            lookup = _add_explanation(lookup, details, file_warnings)
    notes = (*(stored.notes if stored else ()), *masking_notes)
    return replace(lookup, notes=notes, _shows_secrets=masker.show_secrets), masker


def _load_node_masker(
    open_client: Callable[[], AbstractContextManager[ConfigDBClient]],
    environment_id: int,
    masker: Masker,
    node: NodeSettings,
    *,
    explain: bool,
) -> tuple[Masker, list[str]]:
    """Return the masker for a lookup on a node, and any notes about the masking to show to the user."""
    if masker.show_secrets:
        return masker, []
    try:
        with open_client() as client:
            masker = load_masker(client, environment_id, masker, [node.levels])
    except UnknownNameError:
        pass  # Files can be queried before the first sync.
    except ConfigDBSyncError as error:
        if explain:
            raise
        # Do not fail: callers can still use the unmasked value, which they need most when ConfigDB is unavailable.
        note = f"All values are masked, because the secrets cannot be identified: {error.message}"
        return masker.with_secrets(keys=[()]), [note]
    return masker.with_secrets_in(node.documents.values()), []


def _look_up_on_nodes(
    first_node: NodeSettings, other_nodes: Iterable[NodeSettings], key: KeyPath, merge: MergeStrategy
) -> tuple[LookupResult, frozenset[str]]:
    """Return the result that all nodes share, and the variables that could not be resolved on the first node."""
    first_lookup = explanation.look_up(first_node, key, merge)
    node_ids = [first_node.node]
    unevaluated = dict.fromkeys(explanation.list_unevaluated(first_node, first_lookup, merge))
    for node in other_nodes:
        lookup = explanation.look_up(node, key, merge)
        if not explanation.is_same_result(lookup, first_lookup):
            raise SettingsError(
                f"nodes {first_node.node} and {node.node} read different values for {format_key(key)}",
                hint=f"select one node, or compare them with `configdb-sync diff --key {shlex.quote(format_key(key))}`",
            )
        node_ids.append(node.node)
        unevaluated |= dict.fromkeys(explanation.list_unevaluated(node, lookup, merge))
    error = (
        None
        if first_lookup.exists
        else build_missing_key_error(f"node {first_node.node} has no key", key, [first_node])
    )
    result = LookupResult(first_lookup.value, tuple(node_ids), unevaluated=tuple(unevaluated), error=error)
    return result, first_lookup.unknown_variables


def _add_explanation(
    lookup: LookupResult, details: explanation.Explanation, file_warnings: Iterable[str]
) -> LookupResult:
    """Attach the explanation to the result.

    The two can be printed separately, so both include the warnings about an incomplete evaluation.
    """
    details = msgspec.structs.replace(details, unevaluated=(*details.unevaluated, *file_warnings))
    unevaluated = tuple(dict.fromkeys([*lookup.unevaluated, *details.unevaluated]))
    return replace(lookup, explanation=details, unevaluated=unevaluated)


def parse_merge_strategy(name: str) -> MergeStrategy:
    """Return the merge behavior with this name. Raises ``SettingsError``."""
    try:
        return MergeStrategy(name)
    except ValueError:
        choices = ", ".join(merge.value for merge in MergeStrategy)
        raise SettingsError(f"{name!r} is not a merge behavior", hint=f"use one of {choices}") from None


def read_hierarchy(path: Path) -> hierarchy.Hierarchy:
    """Return the hierarchy in a ``hiera.yaml``. Raises ``SettingsError``."""
    try:
        return hierarchy.parse(path.read_bytes())
    except (OSError, DocumentError) as error:
        reason = error.strerror if isinstance(error, OSError) else error.message
        raise SettingsError(f"cannot use {path}: {reason}", hint="specify the path of a node's hiera.yaml") from None
