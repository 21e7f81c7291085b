"""Override notes that an earlier version stored in the state database (U27)."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from configdb_sync.common.jsonvalues import compress_json
from configdb_sync.configdb import changes
from configdb_sync.overrides.legacy import LegacyStore
from configdb_sync.overrides.storage import OverrideStorage
from configdb_sync.store.database import Database
from configdb_sync.store.schema import OVERRIDE_NOTES

NOTE = {"place": "/", "data_source": "astute", "digest": "0", "author": "é", "time": "2026-01-01T00:00:00+00:00"}


def test_notes_belong_to_one_environment_of_one_server(
    store_database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(changes, "resolve_address", Mock())
    monkeypatch.setattr(changes, "update_document", Mock())
    owners = [("http://a.example", 1), ("http://a.example", 2), ("http://b.example", 1)]
    body = compress_json({"notes": [{**NOTE, "key": ["a"]}, {**NOTE, "key": ["b"]}, {**NOTE, "key": []}, "malformed"]})
    rows = [{"server": server, "environment": environment_id, "body": body} for server, environment_id in owners]
    store_database.write(lambda connection: connection.execute(OVERRIDE_NOTES.insert(), rows))
    stores = [
        LegacyStore(OverrideStorage(Mock(base_url=server), environment_id, {}), store_database)
        for server, environment_id in owners
    ]

    stores[0].delete(lambda note: note.key == ("a",))
    assert [[note.key for note in store.read()] for store in stores] == [[("b",)], [("a",), ("b",)], [("a",), ("b",)]]
    stores[0].delete(lambda _: True)
    assert len(store_database.read(lambda connection: connection.execute(OVERRIDE_NOTES.select()).all())) == 2
