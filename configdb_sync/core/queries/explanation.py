"""Explain a lookup by listing the documents that contain the key, and how each affects the result.

The documents are listed in the order in which Hiera searches them.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from datetime import datetime
from enum import StrEnum

import msgspec
from msgspec import UNSET

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.jsonvalues import Document, Json, dumps, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath, format_level_path
from configdb_sync.basics.hiera.gaps import LOOKUP_OPTIONS, describe_lookup_options
from configdb_sync.basics.hiera.keys import KeyedOutput, KeyPath
from configdb_sync.basics.hiera.layers import NodeSettings
from configdb_sync.basics.hiera.lookup import (
    HieraLookupError,
    HieraResult,
    HieraVersion,
    MergeStrategy,
    Transform,
    lookup,
)
from configdb_sync.basics.hiera.option_files import OptionOrigin
from configdb_sync.configdb.client import edits
from configdb_sync.configdb.client.level_merge import list_merged_levels
from configdb_sync.configdb.client.model import OVERRIDES, VALUES
from configdb_sync.core.inventory.keys import get_value, is_overlapping
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.history_entries import BlockID
from configdb_sync.core.overrides.model.rule_set import DamagedRulesError
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.queries.key_readers import ExplainedReader, KeyReaders


class LayerOutcome(StrEnum):
    """The effect of a document on the result of a lookup.

    ``COVERED`` means that a more specific document of the same data source takes precedence. ``HIDDEN`` means that
    Hiera finds the key in another data source first.
    """

    WINS = "wins"
    MERGED = "merged"
    COVERED = "covered"
    HIDDEN = "hidden"


class ExplainedChange(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The history entry that wrote a key to a document, or set the rule for it, such as a tool's API write.

    ``id`` is the number that ``history show`` accepts.
    """

    id: str
    action: str
    author: str
    time: datetime
    reason: str | None


class ExplainedLayer(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A document that contains the top-level key of a lookup, such as ``rabbit`` for ``rabbit.user``.

    ``value`` is omitted if the document does not contain the full key. ``change`` is null if the value came from
    Fuel, or if the history does not have the change.
    """

    data_source: str
    level: str
    kind: str
    outcome: LayerOutcome
    value: Json = UNSET
    change: ExplainedChange | None = None


class OtherResult(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The outcome of the same lookup with another merge behavior: either a different result or an error."""

    merge: MergeStrategy
    exists: bool
    error: str | None = None
    value: Json = UNSET


class ExplainedOption(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The value of a service option on a node, with secrets masked.

    This is the value that the daemons read from their configuration files, or the service's default if no file sets the
    option. "path" is the file that takes precedence, and "title" is the option name used in that file. "problem"
    explains why the node or the service could not be queried.
    """

    node: str
    origin: OptionOrigin
    path: str | None
    title: str | None
    type: str | None
    help: str | None
    problem: str | None
    value: Json = UNSET


class Explanation(KeyedOutput, frozen=True, forbid_unknown_fields=True):
    """The result of a lookup on one node, with the documents that contain the key and the tasks that read it.

    Secrets are masked.

    - "data_source" is set only if the value comes from exactly one data source.
    - "readers" is null if no Puppet manifests are available.
    - "derived_readers" lists the tasks that may read the key indirectly, through keys computed by Fuel's globals task.
    - "unevaluated" lists the reasons why Hiera on the node may return a different result.
    - "unresolved_levels" lists all hierarchy levels that use unknown variables, even if they do not affect this key.
    - "has_hiera_yaml" is false if the node's hiera.yaml is not available. Fuel's default order is then assumed.
    """

    node: str
    key: KeyPath
    merge: MergeStrategy
    exists: bool
    data_source: str | None
    layers: tuple[ExplainedLayer, ...]
    other_results: tuple[OtherResult, ...]
    readers: tuple[ExplainedReader, ...] | None
    unscanned: tuple[str, ...]
    is_globals_input: bool
    derived_readers: tuple[str, ...]
    has_hiera_yaml: bool
    unknown_variables: tuple[str, ...]
    unevaluated: tuple[str, ...]
    unresolved_levels: tuple[str, ...]
    value: Json = UNSET
    service: ExplainedOption | None = None

    def group_readers(self) -> dict[MergeStrategy, list[str]]:
        """Return the tasks that may read the key, grouped by the merge behavior they use."""
        return dict(group_pairs((reader.merge, reader.task) for reader in self.readers or ()))


def look_up(settings: NodeSettings, path: KeyPath, merge: MergeStrategy) -> HieraResult:
    """Look up a key on a node.

    A numeric path segment can be either a list index or a mapping key, so every key printed by ``find`` can be looked
    up. Raises ``HieraLookupError`` if the lookup would fail in Hiera.
    """
    hiera_result = _look_up_path(settings, path, merge, settings.order.hiera_version)
    is_uncertain = settings.order.hiera_version is HieraVersion.UNKNOWN and hiera_result.has_expressions
    if is_uncertain and not _is_same_in_old_versions(settings, path, merge, hiera_result):
        doubt = "the node's Hiera version is unknown, and Hiera 1 or 2 evaluates a %{...} in the value differently"
        return replace(hiera_result, doubts=(*hiera_result.doubts, doubt))
    return hiera_result


def _is_same_in_old_versions(settings: NodeSettings, path: KeyPath, merge: MergeStrategy, result: HieraResult) -> bool:
    old_results = (_look_up_path(settings, path, merge, version) for version in (HieraVersion.V1, HieraVersion.V2))
    try:
        return all(is_same_result(old, result) and old.doubts == result.doubts for old in old_results)
    except HieraLookupError:
        return False


def _look_up_path(settings: NodeSettings, path: KeyPath, merge: MergeStrategy, version: HieraVersion) -> HieraResult:
    hiera_result = lookup(path[:1], settings.layers, merge, settings.variables, hiera_version=version)
    block = {path[0]: hiera_result.value}
    if hiera_result.exists and edits.has_key(block, path):
        return replace(hiera_result, value=edits.get_value(block, path))
    return replace(hiera_result, exists=False, value=None)


def _look_up_block(
    settings: NodeSettings, key: str, merge: MergeStrategy, transform: Transform | None = None
) -> HieraResult:
    version = settings.order.hiera_version
    return lookup((key,), settings.layers, merge, settings.variables, transform, hiera_version=version)


def is_same_result(first: HieraResult, second: HieraResult) -> bool:
    """Return whether two lookups found the same value, or both found nothing."""
    return first.exists == second.exists and is_json_equal(first.value, second.value)


def look_up_masked(settings: NodeSettings, path: KeyPath, merge: MergeStrategy, masker: Masker) -> Json:
    """Return the value of an existing key with its secrets masked, including secrets interpolated from other keys."""
    block = _look_up_block(settings, path[0], merge).value
    # Some secrets are recognized by a label next to them, and the label may appear only after interpolation.
    masker = masker.with_secrets_in([{path[0]: block}])
    try:
        masked_document = {path[0]: _look_up_block(settings, path[0], merge, masker.mask).value}
        return masker.mask(path, edits.get_value(masked_document, path))
    except HieraLookupError, edits.NoSuchKeyError:
        # The lookup needs a key whose name is itself a secret and has been masked. Mask the whole value instead.
        return masker.format_placeholder(edits.get_value({path[0]: block}, path))


def list_unevaluated(settings: NodeSettings, hiera_result: HieraResult, merge: MergeStrategy) -> tuple[str, ...]:
    """Return the reasons why Hiera on the node may give a different result than this lookup.

    Each reason describes a part of the Hiera configuration that the lookup did not evaluate.
    """
    clauses = [
        gap.description
        for gap in settings.order.gaps
        if gap.may_affect(hiera_result.search_depths) or LOOKUP_OPTIONS in (gap.keys or ())
    ]
    if merge is MergeStrategy.DEEP and len(hiera_result.layers) > 1:
        clauses += [f"hiera.yaml: {note}" for note in settings.hierarchy.merge_notes]
    clauses += describe_lookup_options(settings.layers, hiera_result.search_depths, merge)
    return tuple(dict.fromkeys([*clauses, *hiera_result.doubts]))


def mask_variable_names(names: Collection[str], settings: NodeSettings, masker: Masker) -> tuple[str, ...]:
    """Return the variable names in sorted order, masking any name that occurs only inside a secret.

    For example, the password ``pa%{ss}word`` appears to use the variable ``ss``, whose name must not be shown.
    """
    if not names:
        return ()
    visible_text = dumps([masker.mask((), dict(layer.document)) for layer in settings.layers])
    expressions = " ".join(re.findall(r"%\{[^{}]*\}", visible_text))
    return tuple(
        sorted(name if dumps(name)[1:-1] in expressions else masker.format_placeholder(name) for name in names)
    )


def explain(
    storage: OverrideStorage | None,
    settings: NodeSettings,
    path: KeyPath,
    merge: MergeStrategy,
    *,
    key_readers: KeyReaders,
    masker: Masker,
) -> Explanation:
    """Look up a key on a node and explain the result.

    If ``storage`` is None, the explanation lists the node's files instead of ConfigDB documents.

    Raises:
        HieraLookupError: The lookup would fail in Hiera.
        ConfigDBError: A document could not be read.
    """
    hiera_result = look_up(settings, path, merge)
    layers = _explain_layers(storage, settings, path, hiera_result.layers, merge=merge, masker=masker)
    used_layers = (layer for layer in layers if layer.outcome in {LayerOutcome.WINS, LayerOutcome.MERGED})
    sources = {layer.data_source for layer in used_layers if layer.value is not UNSET}
    other_results, other_clauses = _try_other_merges(settings, path, hiera_result, key_readers, masker)
    return Explanation(
        node=settings.node,
        key=path,
        merge=merge,
        exists=hiera_result.exists,
        data_source=sources.pop() if len(sources) == 1 else None,
        layers=tuple(layers),
        other_results=tuple(other_results),
        readers=key_readers.readers,
        unscanned=key_readers.unscanned,
        is_globals_input=key_readers.is_globals_input,
        derived_readers=key_readers.derived_readers,
        has_hiera_yaml=bool(settings.hierarchy.levels),
        unknown_variables=mask_variable_names(hiera_result.unknown_variables, settings, masker),
        unevaluated=tuple(dict.fromkeys([*list_unevaluated(settings, hiera_result, merge), *other_clauses])),
        unresolved_levels=settings.order.unresolved_levels,
        value=look_up_masked(settings, path, merge, masker) if hiera_result.exists else UNSET,
    )


def _explain_layers(
    storage: OverrideStorage | None,
    settings: NodeSettings,
    path: KeyPath,
    layer_indexes: Iterable[int],
    *,
    merge: MergeStrategy,
    masker: Masker,
) -> list[ExplainedLayer]:
    """Return the documents that contain the top-level key and their effect on the lookup, in order of priority.

    Precedence applies twice. Hiera chooses one of the data sources, or merges them. Within each data source, ConfigDB
    chooses one document among the values and overrides of all levels.
    """
    is_merged = merge is not MergeStrategy.FIRST
    layers: dict[BlockID, ExplainedLayer] = {}
    blocks: dict[BlockID, Json] = {}
    for rank, layer_index in enumerate(layer_indexes):
        layer = settings.layers[layer_index]
        if storage is None:
            documents: Iterator[tuple[LevelPath, str, Document]] = iter([((), "file", layer.document)])
        else:
            documents = _iter_documents_by_priority(storage, settings.levels, layer.name)
        if is_merged:
            outcome = LayerOutcome.MERGED
        elif rank == 0:
            outcome = LayerOutcome.WINS
        else:
            outcome = LayerOutcome.HIDDEN
        for levels, kind, document in documents:
            if path[0] not in document:
                continue
            value = UNSET
            if edits.has_key(document, path):
                value = masker.with_secrets_in([document]).mask(path, edits.get_value(document, path))
            block_id = layer.name, levels, kind, path[0]
            layers[block_id] = ExplainedLayer(layer.name, format_level_path(levels), kind, outcome, value)
            blocks[block_id] = document[path[0]]
            # ConfigDB reads each top-level key from a single document. The remaining documents of this data source
            # therefore have no effect, even in a merging lookup.
            if outcome is not LayerOutcome.HIDDEN:
                outcome = LayerOutcome.COVERED
    changes: dict[BlockID, ExplainedChange] = {}
    if storage is not None:
        node = Node.from_facts(settings.order.facts, settings.levels)
        changes = _explain_changes(storage, node, path, blocks)
    return [msgspec.structs.replace(layer, change=changes.get(block_id)) for block_id, layer in layers.items()]


def _explain_changes(
    storage: OverrideStorage, node: Node, path: KeyPath, blocks: Mapping[BlockID, Json]
) -> dict[BlockID, ExplainedChange]:
    """Return who wrote each of these blocks, or set the rule that put ``path`` in it, as far as the history shows."""
    try:
        rule_set = storage.read_rules()
    except DamagedRulesError:
        return {}  # With `show_secrets`, a lookup does not otherwise need the rules.
    changes = storage.find_last_changes(rule_set, blocks)
    for block_id, block in blocks.items():
        source, levels, kind, _ = block_id
        if block_id not in changes and (levels, kind) == (node.levels, OVERRIDES):
            rules = (rule for rule in rule_set.leaves if rule.data_source in {None, source})
            rule = _find_applied_rule(rules, node, path, block)
            if rule and (change := next((item for item in storage.iter_changes(rule_set) if item.affects(rule)), None)):
                changes[block_id] = replace(change, reason=change.reason or rule.reason)
    return {
        block_id: ExplainedChange(str(change.revision), change.action, change.author, change.time, change.reason)
        for block_id, change in changes.items()
    }


def _find_applied_rule(rules: Iterable[Rule], node: Node, path: KeyPath, block: Json) -> Rule | None:
    """Return the rule with the highest precedence whose value for ``path`` is in a node's overridden block."""
    for rule in sorted(rules, key=lambda rule: rule.precedence, reverse=True):
        if rule.scope.matches(node) and is_overlapping(rule.key, path):
            longer_path = max(rule.key, path, key=len)
            if is_json_equal(get_value(block, longer_path[1:]), get_value(rule.target, longer_path[len(rule.key) :])):
                return rule
    return None


def _try_other_merges(
    settings: NodeSettings, path: KeyPath, main_result: HieraResult, key_readers: KeyReaders, masker: Masker
) -> tuple[list[OtherResult], list[str]]:
    """Repeat the lookup with each merge behavior that the key's readers use.

    Return the results that differ from ``main_result``, and descriptions of anything the lookups could not evaluate.
    """
    other_results: list[OtherResult] = []
    clauses: list[str] = []
    for merge, type_error in key_readers.errors_by_merge.items():
        if type_error is not None:
            other_results.append(OtherResult(merge, exists=False, error=type_error))
            continue
        try:
            result = look_up(settings, path, merge)
        except HieraLookupError as error:
            other_results.append(OtherResult(merge, exists=False, error=str(error)))
            continue
        clauses += list_unevaluated(settings, result, merge)
        if not is_same_result(result, main_result):
            value = look_up_masked(settings, path, merge, masker) if result.exists else UNSET
            other_results.append(OtherResult(merge, result.exists, value=value))
    return other_results, clauses


def _iter_documents_by_priority(
    storage: OverrideStorage, node_levels: LevelPath, data_source: str
) -> Iterator[tuple[LevelPath, str, Document]]:
    """Yield the levels, kind and content of a data source's documents, the highest priority first."""
    client, environment_id, definition_id = storage.client, storage.environment_id, storage.definitions[data_source]
    for levels in reversed(list_merged_levels(node_levels)):
        yield levels, OVERRIDES, client.get_overrides(environment_id, levels, definition_id)
        yield levels, VALUES, client.get_values(environment_id, levels, definition_id)
