"""A node's file for tests of the pure decisions."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from configdb_sync.basics.common.jsonvalues import Json, hash_document, hash_value
from configdb_sync.basics.hiera.marker import Marker


@dataclass(frozen=True)
class FakeFile:
    values: Mapping[str, Json]
    marker: Marker | None = None

    @property
    def key_digests(self) -> Mapping[str, str]:
        return {key: hash_value(value) for key, value in self.values.items()}

    @property
    def digest(self) -> str:
        return hash_document(self.values)
