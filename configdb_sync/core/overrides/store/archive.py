"""Keep the changes that no longer fit in the rules document.

Every sync reads the rules document, so that document holds only the recent changes. The older changes are in the
*archive*, which is the environment's values document of the reserved ``bookkeeping-history`` data source. The archive
consists of *batches*. A batch is a compressed list of consecutive changes, and is stored under its first revision.

A batch is written before the rules document drops its changes, and becomes valid when the rules document records it in
``archived_revision``. Any later batch is ignored by readers, and is replaced by the next batch. A crash between the two
writes therefore neither loses nor repeats a change, and new rules never inherit the archive of lost or deleted rules.
"""

import logging
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from configdb_sync.basics.common.jsonvalues import Document, Json, dumps
from configdb_sync.basics.common.names import HISTORY_DATA_SOURCE, PURGE_COMMENT, format_extra_component_name
from configdb_sync.configdb.client import changes
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import VALUES, DocumentAddress
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.model.history_entries import MAX_KEPT_CHANGES, ArchivedChange
from configdb_sync.core.overrides.model.packing import pack, unpack
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.errors import ConfigDBError

_LOG = logging.getLogger(__name__)

_MAX_CHARS = 32 << 20
"""The maximum size of the archive, which is half of the largest request that the embedded server accepts by default.

A typical change takes about 300 characters. A change of a different block on each of 1,000 nodes takes 30,000.
"""


@dataclass(frozen=True)
class HistoryArchive:
    """The archived changes of one environment. Every method may raise ``ConfigDBError``."""

    client: ConfigDBClient
    environment_id: int

    def iter_changes(self, last_revision: int | None = None) -> Iterator[ArchivedChange]:
        """Yield the archived changes up to ``last_revision``, newest first.

        If ``last_revision`` is None, the changes in batches that have not become valid are included too.
        """
        address = self._locate()
        batches = _select_batches(changes.read_document(self.client, address, VALUES)) if address else {}
        for first_revision in sorted(batches, reverse=True):
            for change in reversed(_unpack(first_revision, batches[first_revision])):
                if last_revision is None or change.revision <= last_revision:
                    yield change

    def add(self, rule_set: RuleSet, is_current: Callable[[], bool]) -> RuleSet:
        """Store ``rule_set.changes_to_archive``, and return the rule set that makes the new batch valid.

        Batches that are no longer needed are deleted.

        Args:
            is_current: Returns whether the rules document is unchanged since it was read. Otherwise, nothing is stored,
                because another master may have added newer batches, or purged some of these changes.
        """
        batch = rule_set.changes_to_archive
        first_revision, packed = batch[0].revision, _pack(map(ArchivedChange.from_change, batch))

        def update(document: dict[str, Json]) -> dict[str, Json]:
            if not is_current():
                return document
            valid_batches = {
                revision: stored
                for revision, stored in _select_batches(document).items()
                if revision <= rule_set.archived_revision
            }
            return _keep_newest(valid_batches | {first_revision: packed}, rule_set.revision)

        # The comment deletes the earlier versions, in which a dropped batch would escape a search for a secret.
        address = self._locate() or self._create()
        edit = changes.update_document(self.client, address, update, reason=PURGE_COMMENT, reread=True)
        is_stored = edit.after.get(str(first_revision)) == packed
        return replace(rule_set, archived_revision=batch[-1].revision) if is_stored else rule_set

    def purge(self, select: Callable[[Sequence[ArchivedChange]], Iterable[ArchivedChange]]) -> None:
        """Replace the changes of each batch with the result of ``select``, and erase the old versions."""

        def update(document: dict[str, Json]) -> dict[str, Json]:
            batches = {
                str(first_revision): _pack(select(_unpack(first_revision, stored)))
                for first_revision, stored in _select_batches(document).items()
            }
            # The server erases the old versions only if the document changes, which the counter guarantees.
            purge_count = document.get("purges")
            return {**batches, "purges": purge_count + 1 if isinstance(purge_count, int) else 1}

        if address := self._locate():
            changes.update_document(self.client, address, update, reason=PURGE_COMMENT)

    def _locate(self) -> DocumentAddress | None:
        environment = changes.require_environment(self.client, self.environment_id)
        definition = self.client.get_definitions(environment, include_history=True).get(HISTORY_DATA_SOURCE)
        if definition is None:
            return None
        return DocumentAddress(self.environment_id, (), HISTORY_DATA_SOURCE, definition.id)

    def _create(self) -> DocumentAddress:
        """Create the data source in an extra component, which works even with tuning-box 0.1.0."""
        name = format_extra_component_name(HISTORY_DATA_SOURCE, self.environment_id)
        self.client.create_component(name, [HISTORY_DATA_SOURCE])
        address = self._locate()
        if address is None:
            raise ConfigDBError(
                f"the component {name!r} must have only the data source {HISTORY_DATA_SOURCE!r}",
                hint="rename the component",
            )
        return address


def _select_batches(document: Document) -> dict[int, Json]:
    """Return the stored batches by their first revision."""
    return {int(key): batch for key, batch in document.items() if key.isdecimal()}


def _keep_newest(batches: dict[int, Json], revision: int) -> dict[str, Json]:
    """Return a document with as many batches as are needed to keep the last changes up to ``revision``."""
    document: dict[str, Json] = {}
    size = 0
    for first_revision in sorted(batches, reverse=True):
        size += len(dumps(batches[first_revision]))
        if document and size > _MAX_CHARS:
            break
        document[str(first_revision)] = batches[first_revision]
        if revision - first_revision >= MAX_KEPT_CHANGES:
            break
    return document


def _pack(batch: Iterable[ArchivedChange]) -> Json:
    return {"packed": pack(batch)}


def _unpack(first_revision: int, stored: Json) -> list[ArchivedChange]:
    """Return the changes in a batch, oldest first. A damaged batch is skipped."""
    batch = unpack(str(get_value(stored, ("packed",))), list[ArchivedChange])
    if batch is None:
        _LOG.warning("skipped a damaged part of the history in ConfigDB, which starts at change %d", first_revision)
    return batch or []
