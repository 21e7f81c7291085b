"""A stamp that shows whether the tracker's counts of pending, synced and deployed keys are still true (U29, U34).

Computing the keys' states means reading every node's documents. A sync and a change of the overrides do that anyway for
their nodes, and store the result in the tracker. It stays true until a rule expires or someone else writes to ConfigDB,
so the stamp holds the revision of ConfigDB up to which all writes are accounted for. In any doubt, the stamp is left
behind, and the next reader computes the states again.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime

import msgspec

from configdb_sync.basics.common.jsonvalues import DamagedValueError, compress_json, decompress_json
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import Revision
from configdb_sync.core.overrides.storage import OverrideStorage
from configdb_sync.infrastructure.store.tracked_nodes import TrackedNodeStore


class _Stamp(msgspec.Struct, frozen=True):
    """The default is true of a new environment. ``counted_at`` is when all states were last computed."""

    revision: Revision = Revision()
    counted_at: datetime = datetime.min.replace(tzinfo=UTC)


@dataclass(frozen=True)
class CountStamp:
    """The stamp of one environment. Methods raise ``StateError`` and ``ConfigDBError``."""

    store: TrackedNodeStore
    client: ConfigDBClient

    def is_current(self, now: datetime) -> bool:
        """Return whether nothing has happened that the counts lack. Never true on a server without revisions."""
        stamp, revision = self._load(), self.client.get_revision(self.store.environment_id)
        if revision != stamp.revision:
            return False
        rules = OverrideStorage.open(self.client, self.store.environment_id).read_rules().rules
        return all(rule.is_expired(now) == rule.is_expired(stamp.counted_at) for rule in rules)

    def advance(self, run_id: str) -> None:
        """Note that the counts include the writes of a run. Does nothing if anyone else has written."""
        stamp = self._load()
        revision = self.client.get_revision(self.store.environment_id, run_id, since=stamp.revision.last_write)
        if revision and revision.own_writes and revision.writes == stamp.revision.writes + revision.own_writes:
            self.save(revision, stamp.counted_at)

    def discard_if_behind(self) -> None:
        """Keep ``advance`` from vouching for earlier writes, which have the same run ID in the Python API."""
        if self.client.get_revision(self.store.environment_id) not in {None, self._load().revision}:
            self.store.save_count_stamp(None)

    def save(self, revision: Revision, counted_at: datetime) -> None:
        """Note that the counts are true of ``revision``, with the rules that had expired at ``counted_at``."""
        stamp = _Stamp(Revision(revision.writes, revision.last_write), counted_at)
        self.store.save_count_stamp(compress_json(msgspec.to_builtins(stamp)))

    def _load(self) -> _Stamp:
        if body := self.store.load_count_stamp():
            with suppress(msgspec.ValidationError, DamagedValueError):  # It is a cache, so it may be ignored.
                return msgspec.convert(decompress_json(body), _Stamp)
        return _Stamp()
