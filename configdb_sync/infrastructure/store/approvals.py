"""Storage for the unsafe changes that syncs have withheld, and for their one-time approvals.

When a sync withholds changes, it prints a digest that identifies the exact set of changes, including the document
contents before and after. The operator approves the changes by their digest.

Once a sync has applied a change, that change is removed from the approval. When no changes remain, the approval is
*consumed* and cannot be used again. An approval expires after a number of syncs rather than after a period of time,
because the clock may be wrong.
"""

import hashlib
import json
import zlib
from collections.abc import Iterable, Sequence
from dataclasses import astuple, dataclass
from typing import NamedTuple

import msgspec
import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.jsonvalues import combine_digests, decompress
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.schema import WITHHELD

APPROVAL_LIFETIME_RUNS = 50
_DIGEST_LENGTH = 12
_LOCK_KEY = 0x61707072  # arbitrary, but the same in all processes

_ChangeRow = tuple[str, str, str, tuple[str, ...], int, str, str]
"""The stored form of an ``UnsafeChange``: its fields in order."""


@dataclass(frozen=True)
class UnsafeChange:
    """A withheld change to one document. ``before`` and ``after`` are digests of the document."""

    node: str
    data_source: str
    path: str
    removed_keys: tuple[str, ...]
    total_keys: int
    before: str
    after: str

    @property
    def reason(self) -> str:
        """The reason why the change was withheld."""
        return f"would remove {len(self.removed_keys)} of {self.total_keys} keys"


def hash_unsafe_changes(changes: Iterable[UnsafeChange]) -> str:
    """Return the 12-digit hexadecimal digest that identifies a set of changes."""
    digest = combine_digests(
        (
            f"{change.node}\n{change.data_source}",
            hashlib.sha256(f"{change.path}\n{change.before}\n{change.after}".encode()).hexdigest(),
        )
        for change in changes
    )
    return digest[:_DIGEST_LENGTH]


def encode_changes(changes: Iterable[UnsafeChange]) -> bytes:
    """Serialize changes for storage."""
    return zlib.compress(json.dumps([astuple(change) for change in changes], separators=(",", ":")).encode("ascii"))


def decode_changes(body: bytes) -> tuple[UnsafeChange, ...]:
    """Deserialize the changes that ``encode_changes`` has serialized."""
    rows = msgspec.convert(json.loads(decompress(body)), list[_ChangeRow])
    return tuple(UnsafeChange(*row) for row in rows)


class ApprovedChanges(NamedTuple):
    """The unsafe changes that the operator has approved.

    ``unmatched_digests`` contains approved digests whose changes are still unknown, because no sync has reported them
    yet.
    """

    changes: frozenset[UnsafeChange] = frozenset()
    unmatched_digests: frozenset[str] = frozenset()


def _build_digest_filter(connection: Connection, digest: str | None) -> sa.ColumnElement[bool]:
    """Return an SQL condition that selects the rows that currently contain ``digest``.

    The column is encrypted, so the digests are compared in Python, and the condition lists the matching row IDs.
    """
    if connection.dialect.name == "postgresql":
        # The digests have no unique constraint, so serialize the writers. SQLite already does this.
        connection.execute(sa.select(sa.func.pg_advisory_xact_lock(_LOCK_KEY)))
    rows = connection.execute(sa.select(WITHHELD.c.id, WITHHELD.c.digest))
    return WITHHELD.c.id.in_([row.id for row in rows if row.digest == digest])


class Approvals:
    """Stores the withheld changes of all environments and their approvals."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    def record_withheld(self, environment_id: int, run_id: str, changes: Sequence[UnsafeChange]) -> None:
        """Record the changes that a finished sync withheld, and delete expired entries."""
        in_environment = sa.or_(WITHHELD.c.environment == environment_id, WITHHELD.c.environment.is_(None))
        digest = hash_unsafe_changes(changes) if changes else None
        if digest is None and not self._has_rows(in_environment):
            return

        def record_and_expire(connection: Connection) -> None:
            has_digest = _build_digest_filter(connection, digest)
            connection.execute(sa.update(WITHHELD).where(in_environment).values(runs=WITHHELD.c.runs + 1))
            connection.execute(sa.delete(WITHHELD).where(in_environment, WITHHELD.c.runs >= APPROVAL_LIFETIME_RUNS))
            if digest is not None:
                self._store_changes(connection, has_digest, environment_id, run_id, changes)

        self._database.write(record_and_expire)

    def record_planned(self, environment_id: int, changes: Sequence[UnsafeChange]) -> None:
        """Record the unsafe changes that the watcher has found, so that the operator can approve them by their digest.

        The changes are stored individually, so the approval is valid even if a later sync makes only some of them.
        Unapproved changes from the previous watch cycle are deleted.

        This call does not bring any approval closer to expiry, because only syncs count toward that limit.
        """
        is_from_previous_cycle = sa.and_(
            WITHHELD.c.environment == environment_id, WITHHELD.c.run.is_(None), WITHHELD.c.approved_at.is_(None)
        )

        def replace_changes(connection: Connection) -> None:
            has_digest = _build_digest_filter(connection, hash_unsafe_changes(changes))
            connection.execute(sa.delete(WITHHELD).where(is_from_previous_cycle))
            self._store_changes(connection, has_digest, environment_id, None, changes)

        if changes:
            self._database.write(replace_changes)

    def _store_changes(
        self,
        connection: Connection,
        has_digest: sa.ColumnElement[bool],
        environment_id: int,
        run_id: str | None,
        changes: Sequence[UnsafeChange],
    ) -> None:
        """Store changes under their digest.

        An existing entry with the same digest is kept if it holds an unused approval. If the caller is the watcher
        (``run_id`` is None), an unapproved entry from a sync is also kept.
        """
        is_replaceable: sa.ColumnElement[bool] = WITHHELD.c.consumed_by.is_not(None)
        if run_id is not None:
            is_replaceable |= WITHHELD.c.approved_at.is_(None)
        connection.execute(sa.delete(WITHHELD).where(has_digest, is_replaceable))
        if not connection.execute(sa.select(WITHHELD.c.id).where(has_digest)).first():
            row = {
                "digest": hash_unsafe_changes(changes),
                "environment": environment_id,
                "run": run_id,
                "recorded_at": self._clock.now().timestamp(),
                "runs": 0,
            }
            connection.execute(sa.insert(WITHHELD).values(**row, changes=encode_changes(changes)))

    def _has_rows(self, condition: sa.ColumnElement[bool]) -> bool:
        """Return whether any row matches. This check lets most syncs skip the write."""
        query = sa.select(WITHHELD.c.id).where(condition).limit(1)
        return self._database.read(lambda connection: connection.execute(query).first()) is not None

    def approve(self, digest: str, author: str) -> int | None:
        """Store a one-time approval for the changes with this digest.

        Returns:
            The number of approved changes, or None if no sync has reported the digest yet.

        Raises:
            SettingsError: The digest is malformed.
        """
        if len(digest) != _DIGEST_LENGTH or not set(digest) <= set("0123456789abcdef"):
            raise SettingsError(
                f"{digest[:40]!r} is not a valid digest",
                hint="use the 12 hexadecimal digits printed for the withheld changes",
            )
        now = self._clock.now().timestamp()
        approval = {"author": author, "approved_at": now, "recorded_at": now, "consumed_by": None, "runs": 0}

        def store_approval(connection: Connection) -> bytes | None:
            has_digest = _build_digest_filter(connection, digest)
            connection.execute(sa.delete(WITHHELD).where(has_digest, WITHHELD.c.consumed_by.is_not(None)))
            if not connection.execute(sa.update(WITHHELD).where(has_digest).values(approval)).rowcount:
                connection.execute(sa.insert(WITHHELD).values(digest=digest, **approval))
            return connection.execute(sa.select(WITHHELD.c.changes).where(has_digest)).scalar()

        encoded_changes = self._database.write(store_approval)
        return None if encoded_changes is None else len(decode_changes(encoded_changes))

    def list_approved(self, environment_id: int) -> ApprovedChanges:
        """Return the approvals that apply to an environment and have not been consumed."""
        is_approved = WITHHELD.c.approved_at.is_not(None)
        in_environment = sa.or_(WITHHELD.c.environment == environment_id, WITHHELD.c.environment.is_(None))
        query = sa.select(WITHHELD.c.digest, WITHHELD.c.changes).where(
            is_approved, in_environment, WITHHELD.c.consumed_by.is_(None)
        )
        rows = self._database.fetch_all(query)
        changes = frozenset(change for row in rows if row.changes is not None for change in decode_changes(row.changes))
        return ApprovedChanges(changes, frozenset(row.digest for row in rows if row.changes is None))

    def attach_changes(self, environment_id: int, changes: Sequence[UnsafeChange]) -> None:
        """Store the list of changes in an approval that so far contains only their digest.

        This is needed if the operator approved the digest before any sync had reported the changes.
        """
        digest = hash_unsafe_changes(changes)
        values = {"environment": environment_id, "changes": encode_changes(changes)}
        self._database.write(
            lambda connection: connection.execute(
                sa.update(WITHHELD).where(_build_digest_filter(connection, digest)).values(values)
            )
        )

    def consume(self, environment_id: int, run_id: str, applied_documents: frozenset[tuple[str, str]]) -> None:
        """Remove applied changes from the approvals, and mark an approval as consumed when no changes remain.

        ``applied_documents`` contains ``(node, data source)`` pairs.
        """
        is_active = sa.and_(
            WITHHELD.c.environment == environment_id,
            WITHHELD.c.approved_at.is_not(None),
            WITHHELD.c.consumed_by.is_(None),
        )
        query = sa.select(WITHHELD.c.id, WITHHELD.c.changes).where(is_active)

        if not applied_documents or not self._has_rows(is_active):
            return

        def remove_applied_changes(connection: Connection) -> None:
            for row in connection.execute(query).all():
                changes = decode_changes(row.changes)
                remaining_changes = [
                    change for change in changes if (change.node, change.data_source) not in applied_documents
                ]
                if len(remaining_changes) < len(changes):
                    values = {
                        "changes": encode_changes(remaining_changes),
                        "consumed_by": None if remaining_changes else run_id,
                    }
                    connection.execute(sa.update(WITHHELD).where(WITHHELD.c.id == row.id).values(values))

        self._database.write(remove_applied_changes)
