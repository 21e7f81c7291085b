"""Why a lookup gives what it gives: every document that has the key, in order, and what became of each (U24)."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field, replace

from configdb_sync.common.jsonvalues import ABSENT, OUTPUT_VERSION, Document, Json, JsonOrAbsent
from configdb_sync.common.masking import Masker
from configdb_sync.common.names import LevelPath, format_level_path
from configdb_sync.configdb import edits
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import OVERRIDES, VALUES, StoredEnvironment
from configdb_sync.hiera.keys import KeyPath
from configdb_sync.hiera.layers import NodeSettings
from configdb_sync.hiera.lookup import HieraResult, LookupKey, MergeStrategy, lookup

WINS, MERGED, COVERED, HIDDEN = "wins", "merged", "covered", "hidden"
"""What becomes of a document's value: it is the answer; it is part of it; a nearer document of the same data source
covers it; a data source that Hiera asks earlier hides it."""


@dataclass(frozen=True)
class Contribution:
    """One document that has the key's first part. ``value``: what it has for the key, ``ABSENT`` if its block lacks it.

    ``place``: ``/`` or ``/nodes/46/``. ``kind``: ``values`` or ``overrides``. ``outcome``: see ``WINS``.
    """

    data_source: str
    level: str
    kind: str
    value: JsonOrAbsent = field(repr=False)
    outcome: str


@dataclass(frozen=True)
class Explanation:
    """A lookup's answer on one node, and the documents that have the key, in Hiera's order."""

    node: str
    result: HieraResult
    contributions: tuple[Contribution, ...]
    data_source: str | None
    """The data source that gave the answer, None if none or several did."""


def look_up(settings: NodeSettings, path: KeyPath, merge: MergeStrategy) -> HieraResult:
    """Look a key up on a node. Raises ``HieraLookupError``.

    A number is an index in a list and a key in a mapping, so that every key that ``find`` prints can be looked up.
    """
    answer = lookup(path[:1], settings.layers, merge, settings.variables)
    block = {path[0]: answer.value}
    if answer.exists and edits.has_key(block, path):
        return replace(answer, value=edits.get(block, path))
    return replace(answer, exists=False, value=None)


def explain(
    client: ConfigDBClient | None,
    environment: StoredEnvironment | None,
    settings: NodeSettings,
    key: LookupKey,
    merge: MergeStrategy,
) -> Explanation:
    """Look a key up on a node and say why. Without a client the layers are a node's files, each one document.

    Raises ``HieraLookupError``, ``ConfigDBError``.
    """
    path = tuple(map(str, key))
    answer = look_up(settings, path, merge)
    definitions = {} if client is None or environment is None else client.get_definitions(environment)
    found: list[Contribution] = []
    for order, place in enumerate(answer.layers):
        layer = settings.layers[place]
        read = merge is not MergeStrategy.FIRST or order == 0
        if client is None or environment is None:
            documents: Iterator[tuple[str, str, Document]] = iter([("/", "file", layer.document)])
        else:
            documents = _read_documents(client, environment.id, settings.levels, definitions[layer.name].id)
        nearest = True
        for where, kind, document in documents:
            if path[0] not in document:
                continue
            value = edits.get(document, path) if edits.has_key(document, path) else ABSENT
            outcome = (
                (WINS if merge is MergeStrategy.FIRST else MERGED) if read and nearest else COVERED if read else HIDDEN
            )
            found.append(Contribution(layer.name, where, kind, value, outcome))
            nearest = False
    names = {one.data_source for one in found if one.outcome in {WINS, MERGED} and one.value is not ABSENT}
    return Explanation(settings.node, answer, tuple(found), next(iter(names)) if len(names) == 1 else None)


def _read_documents(
    client: ConfigDBClient, environment: int, levels: LevelPath, definition: int
) -> Iterator[tuple[str, str, Document]]:
    """Yield the documents of a data source from the node's own to the root's; overrides cover values of their level."""
    for depth in range(len(levels), -1, -1):
        here = levels[:depth]
        yield format_level_path(here), OVERRIDES, client.get_overrides(environment, here, definition)
        yield format_level_path(here), VALUES, client.get_values(environment, here, definition)


def to_json(explanation: Explanation, key: LookupKey, masker: Masker) -> dict[str, Json]:
    """Return an explanation as JSON values, secrets masked."""
    path = tuple(map(str, key))
    answer = explanation.result
    return {
        "version": OUTPUT_VERSION,
        "node": explanation.node,
        "key": list(path),
        "found": answer.exists,
        **({"value": masker.mask(path, answer.value)} if answer.exists else {}),
        "data_source": explanation.data_source,
        "layers": [
            {
                "data_source": one.data_source,
                "level": one.level,
                "kind": one.kind,
                "outcome": one.outcome,
                **({} if one.value is ABSENT else {"value": masker.mask(path, one.value)}),
            }
            for one in explanation.contributions
        ],
        "unknown_variables": sorted(answer.unknown_variables),
    }
