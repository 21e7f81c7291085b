"""Locate an installation's files and databases for backup, restore and encryption."""

from contextlib import closing
from pathlib import Path

from configdb_sync.api.wiring.embedded import EMBEDDED
from configdb_sync.api.wiring.session import Session
from configdb_sync.infrastructure.store.records import mark_records_restored
from configdb_sync.operations.backup import state_copy
from configdb_sync.operations.backup.archive import BackupManifest
from configdb_sync.operations.encryption import EncryptableState


def create_backup(session: Session, path: Path) -> BackupManifest:
    """Write the databases, tokens and keys to a new file, and return its manifest. Raises ``StateError``."""
    return state_copy.create_backup(path.absolute(), _locate_state_files(session), session.clock.now())


def restore_backup(session: Session, path: Path, *, replace: bool = False) -> state_copy.RestoreResult:
    """Restore the databases, tokens and keys from a backup.

    Errors from ``state_copy.restore_backup`` are propagated.
    """
    files = _locate_state_files(session)
    result = state_copy.restore_backup(path, files, replace=replace, wait=session.settings.wait, clock=session.clock)
    if files.external_databases:
        # Nothing else shows that `pg_restore` has brought back old rules.
        with closing(session.open_database()) as database:
            mark_records_restored(database)
    return result


def _locate_state_files(session: Session) -> state_copy.StateFiles:
    return state_copy.locate_state_files(
        session.state, session.database_url, session.configdb_database_url, session.settings.key_file
    )


def locate_encryptable_state(session: Session) -> EncryptableState:
    """Return the locations of the state directory, key file and databases, for use by ``operations.encryption``."""
    settings = session.settings
    uses_configdb_database = settings.configdb == EMBEDDED or settings.configdb_database is not None
    return EncryptableState(
        session.state.path,
        settings.key_file,
        session.database_url,
        session.configdb_database_url,
        uses_configdb_database,
    )
