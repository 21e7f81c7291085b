"""An environment's overrides and the watch's findings, as the API lists them (U25, U27, U29).

Owners see what is about their own data sources alone (T12): ``owned`` are their names, None for an operator.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import datetime
from typing import Any

from configdb_sync.addresses import Addresses
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import OverrideNote
from configdb_sync.errors import UnsupportedError
from configdb_sync.hiera.keys import format_key
from configdb_sync.names import levels_of, natural_key, place_of
from configdb_sync.overrides.note_store import NoteStore
from configdb_sync.queries.override_list import ListedOverride, effect_text, listed_overrides
from configdb_sync.status_page.queries import History, SourceOwner
from configdb_sync.status_page.representations import moment_text
from configdb_sync.store.findings import READ_ELSEWHERE, FindingKind, KeptFinding
from configdb_sync.store.states import NodeRow

INEFFECTIVE, ENDING = "ineffective", "ending"
_DRIFTED = frozenset({FindingKind.DRIFT, FindingKind.WITHHELD})
Item = dict[str, Any]


def overrides_there(history: History, client: ConfigDBClient, environment: int) -> Sequence[ListedOverride]:
    """Return an environment's overrides; of a server that lists none those with notes.

    The documents of noted overrides are read, one request each, only if the list or a note changed since.
    Raises ``ConfigDBError``, ``StateError``.
    """
    notes = NoteStore(client, history.database)
    try:
        listed = tuple(client.overrides_of(environment))
    except UnsupportedError:
        listed = ()
    stamp = (listed, notes.read(environment))
    if not any(stamp):
        return []
    return history.cache(
        ("overrides", environment), stamp, lambda: listed_overrides(notes, environment, None, history.masker)
    )


def override_items(
    found: Iterable[ListedOverride],
    findings: Iterable[KeptFinding],
    owners: Mapping[str, SourceOwner],
    *,
    own: bool,
) -> list[Item]:
    """Return a representation of each overridden key, by level and data source. ``own``: only of those with an owner.

    What the server doesn't tell, that Puppet reads a key from another data source, is as the watch's last round found
    it.
    """
    unread = {
        (one.finding.data_source, one.finding.level, one.finding.key): one.finding.text
        for one in findings
        if one.finding.kind is FindingKind.OVERRIDE_WITHOUT_EFFECT
    }
    items: list[Item] = []
    for one in found:
        document, levels = one.document, levels_of(one.document.place)
        owner = owners.get(document.data_source)
        if own and owner is None:
            continue
        for key in document.keys:
            # A document is that of its innermost level.
            watched = unread.get((document.data_source, place_of(levels[-1:]), format_key((key.key,))), "")
            shared = {
                "level": dict(levels),
                "data_source": document.data_source,
                "tenant": None if owner is None else owner.tenant,
                "effect": "none" if watched else key.effect,
                "why": _text(effect_text(key) or watched, owners if own else None),
            }
            noted = [note for note in one.notes if note.path[0] == key.key]
            items += [
                {
                    **shared,
                    "key": list(note.path),
                    "value": one.values[note.path],
                    "author": note.author,
                    "time": moment_text(note.time),
                    "reason": note.reason,
                    "until": moment_text(note.until),
                }
                for note in noted
            ]
            if not noted:
                time = None if document.time is None else moment_text(datetime.fromisoformat(document.time))
                more = {"author": document.author, "time": time, "reason": document.comment, "until": None}
                items.append({**shared, "key": [key.key], **more})
    return sorted(items, key=_order)


def override_marker(item: Mapping[str, Any]) -> str:
    """Return what names an override within its environment, for the next page."""
    return json.dumps([item["level"], item["data_source"], item["key"]], separators=(",", ":"))


def chosen_overrides(items: Iterable[Item], text: str, only: str, before: datetime | None) -> list[Item]:
    """Return the items that contain a text, whatever its case.

    ``only``: those without effect, or with an end; ``before``: those that end until then.
    """
    last = moment_text(before)

    def wanted(item: Item) -> bool:
        if only == INEFFECTIVE and item["effect"] not in {"none", "partial"}:
            return False
        if only == ENDING and item["until"] is None:
            return False
        if last is not None and (item["until"] is None or item["until"] > last):
            return False
        parts = [*item["level"], *item["level"].values(), item["data_source"], ".".join(item["key"])]
        parts += [item["author"] or "", item["reason"] or "", json.dumps(item.get("value", ""), ensure_ascii=False)]
        return any(text.casefold() in part.casefold() for part in parts)

    return [item for item in items if wanted(item)]


def finding_items(
    found: Iterable[KeptFinding], owned: Collection[str] | None, changes: Mapping[str, Sequence[str]]
) -> list[Item]:
    """Return findings as the API shows them; ``changes``: how files differ, by the identity of the finding."""
    return [
        {
            "kind": one.finding.kind.value,
            "text": _text(one.finding.text, owned),
            "node": one.finding.node or None,
            "data_source": one.finding.data_source or None,
            "level": one.finding.level or None,
            "key": one.finding.key or None,
            "count": one.finding.count,
            "changes": list(changes.get(one.finding.identity, ())),
            "first_seen_at": moment_text(one.first_seen),
            "last_seen_at": moment_text(one.last_seen),
            "settled_at": moment_text(one.settled),
        }
        for one in found
        if owned is None or one.finding.data_source in owned
    ]


def finding_marker(item: Mapping[str, Any]) -> str:
    """Return what names a finding within its environment, for the next page."""
    return json.dumps([item[name] for name in ("kind", "node", "data_source", "level", "key")], separators=(",", ":"))


def chosen_findings(items: Iterable[Item], text: str) -> list[Item]:
    """Return the findings that contain a text, whatever its case."""
    named = ("kind", "text", "node", "data_source", "level", "key")

    def wanted(item: Item) -> bool:
        parts = [*(item[name] or "" for name in named), *item["changes"]]
        return any(text.casefold() in part.casefold() for part in parts)

    return [item for item in items if wanted(item)]


def overridden_places(found: Iterable[OverrideNote], owned: Collection[str] | None) -> frozenset[str]:
    """Return the innermost levels, as places, that have overrides."""
    return frozenset(place_of(levels_of(one.place)[-1:]) for one in found if owned is None or one.data_source in owned)


def node_marks(
    rows: Iterable[NodeRow],
    found: Iterable[KeptFinding],
    overridden: Collection[str],
    addresses: Addresses,
    owned: Collection[str] | None,
) -> dict[str, tuple[str, ...]]:
    """Return by node whether it is ``drifted``, by the watch's last round, or ``overridden``: has overrides of its own.

    ``overridden``: the levels that have overrides. Nodes without a mark are left out.
    """
    drifted = {
        one.finding.node
        for one in found
        if one.finding.kind in _DRIFTED and (owned is None or one.finding.data_source in owned)
    }
    marks = {}
    for row in rows:
        levels = addresses.of_node(row.node, row.fqdn) if overridden else None
        own = levels is not None and place_of(levels[-1:]) in overridden
        of_node = (*(["drifted"] if row.node in drifted else []), *(["overridden"] if own else []))
        if of_node:
            marks[row.node] = of_node
    return marks


def _text(text: str, owned: Collection[str] | None) -> str:
    """Return why an override has no effect without the name of a data source that isn't the owner's (T12)."""
    before, elsewhere, data_source = text.partition(READ_ELSEWHERE)
    return text if owned is None or not elsewhere or data_source in owned else f"{before}{elsewhere}another data source"


def _order(item: Item) -> Any:
    return [natural_key(part) for part in item["level"].values()], item["data_source"], item["key"]
