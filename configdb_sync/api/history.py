"""``Environment.history`` and ``Workspace.history``: list sync runs and changes, and undo changes."""

import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from datetime import date, datetime, timedelta
from itertools import islice

from configdb_sync.api.arguments import Level, parse_level
from configdb_sync.api.wiring.override_access import build_view, open_editor, open_view
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.names import MAX_NAME_LENGTH
from configdb_sync.basics.common.times import parse_past_time
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.model import OVERRIDES, VALUES, DocumentAddress, DocumentVersion
from configdb_sync.core.history.entries import (
    ChangeDetails,
    ChangeEntry,
    Log,
    RunDetails,
    iter_change_entries,
    merge_entries,
    read_change_details,
)
from configdb_sync.core.history.undo import NoSuchEntryError, find_change, undo_change
from configdb_sync.core.history.versions import DocumentVersions, VersionDiff
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.overrides.parse.raw_documents import RawDocuments, RawEditor, check_not_bookkeeping
from configdb_sync.core.overrides.report.results import RawResult
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.infrastructure.http.session import NO_RETRIES
from configdb_sync.infrastructure.store.runs import RunNode, RunStore, StoredRun
from configdb_sync.infrastructure.store.uploads import UploadStore
lazy from configdb_sync.api.wiring.key_erasure import erase_earlier_values, preview_erasure
lazy from configdb_sync.core.history.value_erasure import Erasure

__all__ = ["LAST", "DocumentHistory", "History", "RunNode", "StoredRun"]

LAST = "last"
_DEFAULT_LIMIT = 20
_NO_LIMIT = 1_000_000
_NUMBER_PATTERN = re.compile(r"[0-9]{1,7}")  # Eight digits could be an abbreviated run ID.


@dataclass(frozen=True)
class History:
    """The history of sync runs and configuration changes.

    To identify an entry, pass a change number, a prefix of a run ID, or ``"last"``.

    Attributes:
        environment_id: The environment to read, or None for all environments.
        get_default_environment_id: A function that returns the environment in which to look up a change number. Each
            environment numbers its changes separately.
    """

    environment_id: int | None
    session: Session = field(repr=False)
    get_default_environment_id: Callable[[], int] = field(repr=False)

    def list(
        self,
        *,
        limit: int | None = None,
        since: str | date | timedelta | None = None,
        key: str | Sequence[str] | None = None,
    ) -> Log:
        """Return the most recent history entries. At least the last 1,000 changes of each environment are kept.

        If ConfigDB is unavailable, the sync runs are still returned, and the error is added to ``Log.errors``.

        Args:
            limit: The maximum number of entries. The default is 20, or no limit if ``since`` or ``key`` is given.
            since: Return only the entries since this time. A duration such as ``"8h"`` is counted back from now.
            key: Return only the changes to this key, to its parents or to the keys inside it, and no sync runs. These
                include Fuel's changes and the manual edits that syncs have uploaded.
        """
        if limit is not None and limit < 1:
            raise SettingsError(f"the limit {limit} is not positive", hint="give 1 or more")
        start_time = None if since is None else parse_past_time(since, "`since`", self.session.clock.now())
        key_path = None if key is None else parse_key(key)
        limit = limit or (_DEFAULT_LIMIT if start_time is None and key is None else _NO_LIMIT)
        selected_environment_id = self.session.settings.env if self.environment_id is None else self.environment_id
        with self._open_run_store() as run_store:
            runs = () if key_path else run_store.list_recent(selected_environment_id, limit, since=start_time)
            # Include environments with successful syncs, because their plugin settings may use another ConfigDB.
            if selected_environment_id is None:
                environment_ids = run_store.list_synced_environments()
            else:
                environment_ids = {selected_environment_id}

        change_lists, errors = [], []
        if selected_environment_id is None:
            try:
                with self.session.open_client(policy=NO_RETRIES) as client:
                    environment_ids |= client.list_fuel_environment_ids()
            except ConfigDBSyncError as error:
                errors.append(error)
                # Asking the same server about each environment would only repeat the error.
                environment_ids = set(filter(self._uses_other_configdb, environment_ids))
        for environment_id in sorted(environment_ids):
            try:
                change_lists.append(self._read_changes(environment_id, limit, start_time, key_path))
            except ConfigDBSyncError as error:
                errors.append(error)
        return Log(merge_entries(runs, *change_lists)[:limit], errors)

    def show(self, entry_id: str | int = LAST) -> RunDetails | ChangeDetails:
        """Return the details of one sync run or change.

        A sync run can be read even while ConfigDB is unavailable.

        Raises:
            SettingsError: ``entry_id`` does not identify an entry.
        """
        if _NUMBER_PATTERN.fullmatch(str(entry_id)):
            return self._read_change_details(self.get_default_environment_id(), int(entry_id))
        if entry_id != LAST:
            return self._read_run_details(str(entry_id))
        log = self.list(limit=1)
        if not log.entries:
            raise (
                log.errors[0]
                if log.errors
                else NoSuchEntryError("the history is empty", hint="check `env` and `state`")
            )
        entry = log.entries[0]
        if isinstance(entry, ChangeEntry):
            return self._read_change_details(entry.environment_id, entry.change.revision)
        return replace(self._read_run_details(entry.id), errors=log.errors)

    def undo(self, entry_id: str | int = LAST, *, reason: str | None = None, dry_run: bool = False) -> RawResult:
        """Undo a change, and record the undo as a new history entry.

        Restored rules keep their original reason, author and expiry time.

        Args:
            entry_id: A change number, or ``"last"`` for the most recent change. Sync runs cannot be undone.
            reason: The reason to record in the history.
            dry_run: Return the result without changing anything.

        Raises:
            UndoConflictError: The same rules or keys were changed again later.
            SettingsError: ``entry_id`` is unknown, refers to a sync run, or is not one of the last 30 changes.
            BusyError: A sync did not release the environment lock in time.
            ConfigDBError: A request to ConfigDB failed.
        """
        hint = "a sync run cannot be undone: undo the change that it applied, and sync again"
        revision = _parse_number_or_last(entry_id, "change", f"{hint}; see `configdb-sync history list`")
        environment_id = self.get_default_environment_id()
        session = self.session.for_environment(environment_id)
        with open_editor(session, environment_id, dry_run=dry_run) as editor:
            return undo_change(RawEditor(editor), revision, reason=reason)

    def erase(self, key: str | Sequence[str], *, reason: str | None = None, dry_run: bool = False) -> Erasure:
        """Erase a key's earlier values, and their copies under other keys. The current values are kept.

        Check ``remaining`` in the result, which lists the places that still need an earlier value. If there are any,
        nothing has been erased.

        Raises:
            BusyError: A sync or a rollout is running.
            SettingsError: A rollout is unfinished, or no value of the key is stored.
            NodeError: A node's rollback copies could not be reached.
            ConfigDBError: A request to ConfigDB failed. It is safe to call the method again.
        """
        environment_id = self.get_default_environment_id()
        session = self.session.for_environment(environment_id)
        if dry_run:
            return preview_erasure(session, environment_id, parse_key(key))
        return erase_earlier_values(session, environment_id, parse_key(key), reason)

    def document(self, data_source: str, *, level: Level = None, values: bool = False) -> DocumentHistory:
        """Return the version history of one ConfigDB document, including versions written by other tools.

        Args:
            data_source: The name of the data source.
            level: The document's level. The default is the environment level.
            values: Select the values document instead of the overrides document.
        """
        check_not_bookkeeping(data_source)
        environment_id = self.get_default_environment_id()
        session = self.session.for_environment(environment_id)
        return DocumentHistory(environment_id, session, data_source, level, VALUES if values else OVERRIDES)

    @contextmanager
    def _open_run_store(self) -> Iterator[RunStore]:
        with closing(self.session.open_database()) as database:
            yield RunStore(database, self.session.clock)

    def _uses_other_configdb(self, environment_id: int) -> bool:
        """Return whether an environment's plugin settings specify a different ConfigDB than this session uses."""
        return self.session.for_environment(environment_id).settings.configdb != self.session.settings.configdb

    def _read_changes(
        self, environment_id: int, limit: int, start_time: datetime | None, key: KeyPath | None
    ) -> Sequence[ChangeEntry]:
        """Return an environment's matching changes with secrets masked, the newest first."""
        session = self.session.for_environment(environment_id)
        with session.open_client(policy=NO_RETRIES) as client, closing(session.open_database()) as database:
            uploads = None if key is None else UploadStore(database, environment_id)
            entries = iter_change_entries(build_view(session, client, environment_id), uploads, key)
            matching_entries = (entry for entry in entries if start_time is None or entry.change.time >= start_time)
            return list(islice(matching_entries, limit))

    def _read_run_details(self, run_id: str) -> RunDetails:
        with self._open_run_store() as run_store:
            run = run_store.find(run_id)
            if self.environment_id not in {None, run.environment}:
                raise NoSuchEntryError(
                    f"run {run.id} belongs to environment {run.environment}, not {self.environment_id}",
                    hint="omit `env`",
                )
            return RunDetails(run, run_store.list_nodes(run.id), run_store.get_report(run.id))

    def _read_change_details(self, environment_id: int, revision: int) -> ChangeDetails:
        session = self.session.for_environment(environment_id)
        with open_view(session, environment_id) as view:
            rule_set = view.read_rules()
            change = find_change(rule_set, view.storage.iter_changes(rule_set), revision)
            return read_change_details(RawDocuments(view), change, view.load_masker(rule_set))


@dataclass(frozen=True)
class DocumentHistory:
    """The version history of one raw ConfigDB document.

    To identify a version, pass its number or ``"last"``. Version 0 is the empty document.

    The methods raise ``NoSuchEntryError`` if the requested version is not stored. They raise ``UnsupportedError`` if
    the server is tuning-box, which does not store versions.
    """

    environment_id: int
    session: Session = field(repr=False)
    data_source: str
    level: Level
    kind: str

    def list(self) -> tuple[DocumentAddress, Sequence[DocumentVersion]]:
        """Return the document's resolved address and a list of its versions, newest first."""
        with self._open_versions() as document:
            return document.address, document.versions

    def diff(self, old: int | None = None, new: str | int = LAST, *, show_secrets: bool = False) -> VersionDiff:
        """Return the differences between two versions. ``old`` defaults to the version before ``new``."""
        with self._open_versions(show_secrets=show_secrets) as document:
            return document.compare(old, _parse_number_or_last(new, "version"))

    @contextmanager
    def _open_versions(self, *, show_secrets: bool = False) -> Iterator[DocumentVersions]:
        session = replace(self.session, show_secrets=show_secrets)
        with open_view(session, self.environment_id) as view:
            documents = RawDocuments(view)
            # Allow unknown nodes, because document versions remain after `node forget`.
            address = documents.locate(
                documents.resolve_levels(parse_level(self.level), allow_new=True), self.data_source
            )
            yield DocumentVersions(view, address, self.kind)


def _parse_number_or_last(entry_id: str | int, noun: str, hint: str = "give a number, or `last`") -> int | None:
    """Return the number of a change or version, or None for ``"last"``. Raises ``SettingsError``."""
    if entry_id == LAST:
        return None
    if not _NUMBER_PATTERN.fullmatch(str(entry_id)):
        raise SettingsError(f"{str(entry_id)[:MAX_NAME_LENGTH]!r} is not the number of a {noun}", hint=hint)
    return int(entry_id)
