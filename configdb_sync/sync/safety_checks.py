"""Which changes are withheld: those that are too large (F5, S01), and those of unknown origin. Pure."""

from __future__ import annotations

from collections.abc import Mapping

from configdb_sync.common.jsonvalues import ABSENT, Document, Json
from configdb_sync.errors import AmbiguousError, UnsafeError
from configdb_sync.store.approvals import UnsafeChange
from configdb_sync.sync.decision import Decision
from configdb_sync.sync.node_work import SourceDocument
from configdb_sync.sync.plan import DocumentChange


def find_excessive_loss(before: Document, after: Document, share: float) -> tuple[str, ...]:
    """Return the keys that ``after`` lacks if they are too many: all of them, or more than ``share`` of ``before``."""
    lost = tuple(key for key in before if key not in after)
    if lost and (not after or len(lost) > share * len(before)):
        return lost
    return ()


def find_unsafe_change(
    node: str,
    change: DocumentChange,
    decision: Decision,
    *,
    file_values: Document,
    stored: Mapping[str, Json],
    share: float,
) -> UnsafeChange | None:
    """Return what would take too much away, from ConfigDB or from the file; None if nothing does.

    ``found`` is the file's data, ``stored`` what ConfigDB holds (empty if nothing is sent), ``share`` what a document
    may lose of its keys. Keys that only an override had put there aren't lost.
    """
    lost, of = find_excessive_loss(stored, decision.node_values.values, share), len(stored)
    if not lost:
        own = {
            key: value
            for key, value in file_values.items()
            if key not in decision.hidden or decision.hidden[key].node_value is not ABSENT
        }
        lost, of = find_excessive_loss(own, decision.target, share), len(own)
    if not lost:
        return None
    return UnsafeChange(
        node,
        change.data_source,
        change.path,
        lost,
        of,
        f"{change.digests.file} {change.digests.stored}",
        f"{change.digests.values} {change.digests.target}",
    )


def build_unsafe_error(unsafe: UnsafeChange) -> UnsafeError:
    """Return the error of a change that the safety gate withholds."""
    return UnsafeError(
        f"{unsafe.reason} ({', '.join(unsafe.removed_keys[:5])}{', ...' if len(unsafe.removed_keys) > 5 else ''}); withheld",
        hint="look at it with `configdb-sync plan`; to allow it, use `configdb-sync approve` with the digest shown",
    )


def build_ambiguous_error(subject: SourceDocument, key: str, node: str) -> AmbiguousError:
    """Return the error of a key for which it is unknown whose value is the newer one."""
    return AmbiguousError(
        f"the file and ConfigDB disagree on {key!r}, and it is unknown who changed it; neither was changed",
        hint="run again with --accept-node or --accept-configdb",
        node=node,
        file=subject.path,
        data_source=subject.data_source,
    )
