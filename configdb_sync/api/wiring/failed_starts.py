"""Record the stages that fail before their sync starts, so that ``status`` can show the cause."""

import logging
import os
import socket
from collections.abc import Iterator
from contextlib import closing, contextmanager

from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.status_updates import update_status
from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.sync.report.formats import render_for_storage
from configdb_sync.core.sync.report.progress import RunProgress
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.store.runs import NO_SOURCE, RunInfo, RunJournal

_LOG = logging.getLogger(__name__)


@contextmanager
def record_failed_start(session: Session, environment_id: int, stage: Stage | None) -> Iterator[None]:
    """Add a failed run to the history if the ``with`` block raises before the sync has recorded itself.

    The exception is propagated. A manual sync (``stage`` is None) is not recorded, because its user sees the error.
    """
    try:
        yield
    except Exception as error:
        if stage is not None:
            _store_failure(session, environment_id, stage, error)
        raise


def _store_failure(session: Session, environment_id: int, stage: Stage, error: Exception) -> None:
    progress = RunProgress(session.run_id, environment_id, session.clock, stage.value)
    if isinstance(error, ConfigDBSyncError):
        exit_code = get_exit_code(error)
        progress.stop(error)
    else:
        exit_code = ExitCode.INTERNAL
        # The message of an unexpected error may contain a secret.
        progress.stop(ConfigDBSyncError(f"internal error: {type(error).__name__}", hint="see the Fuel task's log"))
    run_info = RunInfo(
        session.run_id, environment_id, NO_SOURCE, session.author, socket.gethostname(), os.getpid(), stage=stage.value
    )
    try:
        with closing(session.open_database()) as database:
            journal = RunJournal(database, run_info, session.clock)
            journal.record_failed_start(exit_code, render_for_storage(progress.build_report()))
        update_status(session, environment_id)
    except ConfigDBSyncError as storage_error:
        _LOG.info("the failure was not added to the history: %s", storage_error)
