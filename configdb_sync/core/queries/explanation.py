"""Explain a lookup: list every document that has the key, in Hiera's order, with its effect on the result (U24)."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from enum import StrEnum

import msgspec
from msgspec import UNSET

from configdb_sync.basics.common.jsonvalues import Document, Json, dumps, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath, format_level_path
from configdb_sync.basics.hiera.gaps import LOOKUP_OPTIONS, describe_lookup_options
from configdb_sync.basics.hiera.keys import KeyedOutput, KeyPath
from configdb_sync.basics.hiera.layers import NodeSettings
from configdb_sync.basics.hiera.lookup import HieraLookupError, HieraResult, MergeStrategy, Transform, lookup
from configdb_sync.basics.hiera.option_files import OptionOrigin
from configdb_sync.configdb.client import edits
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import OVERRIDES, VALUES, StoredEnvironment
from configdb_sync.core.queries.key_readers import ExplainedReader, KeyReaders


class LayerOutcome(StrEnum):
    """The effect of a document on a lookup.

    A document is covered by a more specific one of the same data source, and hidden by an earlier data source.
    """

    WINS = "wins"
    MERGED = "merged"
    COVERED = "covered"
    HIDDEN = "hidden"


class ExplainedLayer(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A document that has the key's first segment. ``value`` is omitted if the document lacks the full key."""

    data_source: str
    level: str
    kind: str
    outcome: LayerOutcome
    value: Json = UNSET


class OtherResult(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The different result of another merge behavior, or the error with which it fails."""

    merge: MergeStrategy
    exists: bool
    error: str | None = None
    value: Json = UNSET


class ExplainedOption(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """What a node has for a service option: the masked value that its daemons read, or else the service's default.

    "path" is the file that wins, and "title" the name under which that has the option. "problem" says why the node or
    its service could not be asked.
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
    """The result of a lookup on one node, the documents that have the key, and its readers. Secrets are masked.

    The data source is null unless the value comes from exactly one. The readers are null without manifests.
    "derived_readers" are further tasks that may read the keys that Fuel's globals task derives from this one.
    "unevaluated" names what may give Hiera on the node another result. "unresolved_levels" depend on unknown
    variables, whether or not that matters for this key. Without a hiera.yaml, Fuel's default order is assumed.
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
        """Return the tasks by merge behavior."""
        tasks_by_merge: dict[MergeStrategy, list[str]] = {}
        for reader in self.readers or ():
            tasks_by_merge.setdefault(reader.merge, []).append(reader.task)
        return tasks_by_merge


def look_up(settings: NodeSettings, path: KeyPath, merge: MergeStrategy) -> HieraResult:
    """Look a key up on a node. Raises ``HieraLookupError``.

    A number is an index in a list and a key in a mapping, so that every key that ``find`` prints can be looked up.
    """
    hiera_result = _look_up_block(settings, path[0], merge)
    block = {path[0]: hiera_result.value}
    if hiera_result.exists and edits.has_key(block, path):
        return replace(hiera_result, value=edits.get_value(block, path))
    return replace(hiera_result, exists=False, value=None)


def _look_up_block(
    settings: NodeSettings, key: str, merge: MergeStrategy, transform: Transform | None = None
) -> HieraResult:
    version = settings.hierarchy.version
    return lookup((key,), settings.layers, merge, settings.variables, transform, hiera_version=version)


def is_same_result(first: HieraResult, second: HieraResult) -> bool:
    """Return whether two lookups found the same value, or both none."""
    return first.exists == second.exists and is_json_equal(first.value, second.value)


def look_up_masked(settings: NodeSettings, path: KeyPath, merge: MergeStrategy, masker: Masker) -> Json:
    """Return the masked value of a key that exists, including the secrets that are interpolated from other keys."""
    block = _look_up_block(settings, path[0], merge).value
    # Interpolation can put a secret's label next to it.
    masker = masker.with_secrets_in([{path[0]: block}])
    try:
        masked_document = {path[0]: _look_up_block(settings, path[0], merge, masker.mask).value}
        return masker.mask(path, edits.get_value(masked_document, path))
    except (HieraLookupError, edits.NoSuchKeyError):
        # The path, or an interpolated one, leads through a key that is itself a secret.
        return masker.format_placeholder(edits.get_value({path[0]: block}, path))


def list_unevaluated(settings: NodeSettings, hiera_result: HieraResult, merge: MergeStrategy) -> tuple[str, ...]:
    """Return a clause for each part of the hierarchy that a lookup ignored, and that may change its result (U33)."""
    clauses = [
        gap.description
        for gap in settings.order.gaps
        if gap.may_affect(hiera_result.search_depths) or LOOKUP_OPTIONS in (gap.keys or ())
    ]
    if merge is MergeStrategy.DEEP and len(hiera_result.layers) > 1:
        clauses += [f"hiera.yaml: {note}" for note in settings.hierarchy.merge_notes]
    clauses += describe_lookup_options(settings.layers, hiera_result.search_depths, merge)
    return tuple(dict.fromkeys(clauses))


def mask_variable_names(names: Collection[str], settings: NodeSettings, masker: Masker) -> tuple[str, ...]:
    """Return the sorted names of variables. One that only a secret mentions, as in ``pa%{ss}word``, is masked."""
    if not names:
        return ()
    visible_text = dumps([masker.mask((), dict(layer.document)) for layer in settings.layers])
    expressions = " ".join(re.findall(r"%\{[^{}]*\}", visible_text))
    return tuple(
        sorted(name if dumps(name)[1:-1] in expressions else masker.format_placeholder(name) for name in names)
    )


def explain(
    client: ConfigDBClient | None,
    environment: StoredEnvironment | None,
    settings: NodeSettings,
    path: KeyPath,
    merge: MergeStrategy,
    *,
    key_readers: KeyReaders,
    masker: Masker,
) -> Explanation:
    """Look a key up on a node and explain the result. Without a client, each layer is one of the node's files.

    Raises ``HieraLookupError`` and ``ConfigDBError``.
    """
    hiera_result = look_up(settings, path, merge)
    layers = _explain_layers(client, environment, settings, path, hiera_result.layers, merge=merge, masker=masker)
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
    client: ConfigDBClient | None,
    environment: StoredEnvironment | None,
    settings: NodeSettings,
    path: KeyPath,
    layer_indexes: Iterable[int],
    *,
    merge: MergeStrategy,
    masker: Masker,
) -> list[ExplainedLayer]:
    """Return each document that has the top-level key, with its effect on the lookup, the highest priority first.

    Two choices are nested here. Hiera chooses among the data sources, or merges them. Within each data source,
    ConfigDB chooses one document among the values and overrides of all levels.
    """
    definitions = {} if client is None or environment is None else client.get_definitions(environment)
    is_merged = merge is not MergeStrategy.FIRST
    layers: list[ExplainedLayer] = []
    for rank, layer_index in enumerate(layer_indexes):
        layer = settings.layers[layer_index]
        if client is None or environment is None:
            documents: Iterator[tuple[str, str, Document]] = iter([("/", "file", layer.document)])
        else:
            documents = _iter_documents_by_priority(client, environment.id, settings.levels, definitions[layer.name].id)
        if is_merged:
            outcome = LayerOutcome.MERGED
        elif rank == 0:
            outcome = LayerOutcome.WINS
        else:
            outcome = LayerOutcome.HIDDEN
        for level, kind, document in documents:
            if path[0] not in document:
                continue
            value = UNSET
            if edits.has_key(document, path):
                value = masker.with_secrets_in([document]).mask(path, edits.get_value(document, path))
            layers.append(ExplainedLayer(layer.name, level, kind, outcome, value))
            # ConfigDB takes a top-level key from one document, so the later ones count for nothing, even in a merge.
            if outcome is not LayerOutcome.HIDDEN:
                outcome = LayerOutcome.COVERED
    return layers


def _try_other_merges(
    settings: NodeSettings, path: KeyPath, main_result: HieraResult, key_readers: KeyReaders, masker: Masker
) -> tuple[list[OtherResult], list[str]]:
    """Return the readers' results that differ from ``main_result``, and what their lookups did not evaluate."""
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
    client: ConfigDBClient, environment_id: int, node_levels: LevelPath, definition_id: int
) -> Iterator[tuple[str, str, Document]]:
    """Yield the level, kind and content of a data source's documents, the highest priority first."""
    for depth in range(len(node_levels), -1, -1):
        levels = node_levels[:depth]
        yield format_level_path(levels), OVERRIDES, client.get_overrides(environment_id, levels, definition_id)
        yield format_level_path(levels), VALUES, client.get_values(environment_id, levels, definition_id)
