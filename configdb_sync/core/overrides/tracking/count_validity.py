"""Detect whether the stored counts of pending, synced and deployed keys are still valid.

Computing the key states requires reading every node's documents. Syncs and override changes already read the documents
of the nodes that they affect, so they store the resulting states in the tracker. These states remain valid until a rule
expires or someone else writes to ConfigDB.

The counts are stored with the ConfigDB revision for which they are correct. This stored revision is called the
*validity marker*. It is updated only if the counts include every write since that revision. Otherwise, the states are
recomputed the next time that they are needed.
"""

from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime

import msgspec

from configdb_sync.basics.common.jsonvalues import DamagedValueError, compress_json, decompress_json
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import Revision
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.infrastructure.store.tracked_nodes import TrackedNodeStore


class _ValidityMarker(msgspec.Struct, frozen=True):
    """The ConfigDB revision for which the key counts are valid. The defaults describe a new environment.

    ``counted_at`` is the time at which all key states were last computed.
    """

    revision: Revision = Revision()
    counted_at: datetime = datetime.min.replace(tzinfo=UTC)


@dataclass(frozen=True)
class CountValidity:
    """Tracks whether the stored numbers of pending, synced and deployed keys still match ConfigDB.

    Methods may raise ``StateError`` and ``ConfigDBError``.
    """

    store: TrackedNodeStore
    client: ConfigDBClient

    def is_current(self, now: datetime) -> bool:
        """Return whether the stored numbers of pending, synced and deployed keys are still correct.

        The result is always false if the server does not support revisions.
        """
        marker, revision = self._load(), self.client.get_revision(self.store.environment_id)
        if revision != marker.revision:
            return False
        rules = OverrideStorage.open(self.client, self.store.environment_id).read_rules().rules
        return all(rule.is_expired(now) == rule.is_expired(marker.counted_at) for rule in rules)

    def advance(self, run_id: str) -> None:
        """Mark the stored key states as up to date after the operation ``run_id`` has written to ConfigDB.

        If anyone else has also written to ConfigDB, the states do not reflect that write. They then remain marked as
        outdated, and are recomputed when they are next needed.
        """
        marker = self._load()
        revision = self.client.get_revision(self.store.environment_id, run_id, since=marker.revision.last_write)
        if revision and revision.own_writes and revision.writes == marker.revision.writes + revision.own_writes:
            self.save(revision, marker.counted_at)

    def discard_if_behind(self) -> None:
        """Mark the stored key states as outdated if ConfigDB has changed since they were computed.

        Call this method before an operation writes to ConfigDB. In the Python API, several operations share a run ID,
        so ``advance`` could otherwise mistake an earlier operation's writes for those of the current operation.
        """
        if self.client.get_revision(self.store.environment_id) not in {None, self._load().revision}:
            self.store.save_validity_marker(None)

    def save(self, revision: Revision, counted_at: datetime) -> None:
        """Record that the stored key states (pending, synced or deployed) are correct for a ConfigDB revision.

        ``counted_at`` is the time that was used to evaluate rule expiry.
        """
        marker = _ValidityMarker(Revision(revision.writes, revision.last_write), counted_at)
        self.store.save_validity_marker(compress_json(msgspec.to_builtins(marker)))

    def _load(self) -> _ValidityMarker:
        if body := self.store.load_validity_marker():
            with suppress(msgspec.ValidationError, DamagedValueError):  # A damaged marker only causes a recount.
                return msgspec.convert(decompress_json(body), _ValidityMarker)
        return _ValidityMarker()
