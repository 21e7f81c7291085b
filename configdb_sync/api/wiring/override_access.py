"""Open an environment's overrides for reading or editing.

These functions use a session to connect to ConfigDB and to lock the environment.
"""

import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, suppress
from dataclasses import replace
from functools import cache, partial

from configdb_sync.api.wiring.fuel_state import check_nodes
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.status_updates import update_status
from configdb_sync.api.wiring.tracking import open_tracker, track_changes
from configdb_sync.basics.common.clock import generate_run_id
from configdb_sync.basics.common.optional_steps import OptionalSteps, Step
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.overrides.editor import OverrideEditor
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.lease import lock_environment
lazy from configdb_sync.api.wiring.readers import load_reader_map
lazy from configdb_sync.infrastructure.store.records import load_edited_keys, load_written_values


@contextmanager
def open_view(session: Session, environment_id: int) -> Iterator[OverrideView]:
    """Yield a read-only view of an environment's overrides.

    Raises ``UnknownNameError`` if the environment does not exist.
    """
    with session.open_client() as client:
        yield build_view(session, client, environment_id)


@contextmanager
def open_editor(
    session: Session,
    environment_id: int,
    *,
    dry_run: bool = False,
    with_readers: bool = False,
    check_writable: Callable[[str], None] | None = None,
) -> Iterator[OverrideEditor]:
    """Acquire the environment lock that syncs use, and yield an editor for the environment's overrides.

    Args:
        dry_run: Do not acquire the lock, and do not allow the editor to write.
        with_readers: Make the editor check and report which Fuel tasks read each changed key. Nailgun is also queried,
            so that nodes that were removed from Fuel can be omitted from the result.
        check_writable: See ``WriteAccess``. Only a caller that already holds the lock passes it.

    Raises:
        BusyError: The lock could not be acquired in time.
        UnknownNameError: The environment does not exist.
    """
    # Scanning the Puppet manifests takes seconds, so do it before acquiring the lock.
    reader_map = load_reader_map(session, environment_id) if with_readers else None
    if with_readers:
        check_nodes(session, environment_id)
    with ExitStack() as stack:
        client = stack.enter_context(session.open_client())
        if not (dry_run or check_writable):
            check_writable = stack.enter_context(_lock_and_update_status(session, environment_id))
        # List the data sources and nodes under the lock, because the previous lock holder may have added to them.
        storage = OverrideStorage.open(client, environment_id)
        create_editor = partial(
            OverrideEditor,
            access=check_writable and stack.enter_context(track_changes(session, storage, check_writable)),
            author=session.author,
            reader_map=reader_map,
            has_nailgun=session.settings.nailgun is not None,
        )
        yield _build(create_editor, session, storage)


def start_finishing_changes(
    session: Session, open_client: Callable[[], AbstractContextManager[ConfigDBClient]]
) -> None:
    """Render what interrupted changes have left, in the background. A failure is left to the next change or sync."""

    def finish() -> None:
        with OptionalSteps().attempt(Step.UNFINISHED), open_client() as client:
            for environment_id in sorted(client.list_fuel_environment_ids()):
                with suppress(ConfigDBSyncError):
                    if OverrideStorage.open(client, environment_id).read_rules_document()[0].get("unfinished"):
                        with open_editor(replace(session, shared_client=client), environment_id) as editor:
                            editor.finish()

    threading.Thread(target=finish, name="finish-changes", daemon=True).start()


@contextmanager
def _lock_and_update_status(session: Session, environment_id: int) -> Iterator[Callable[[str], None]]:
    """Like ``lock_for_writing``, but store the status afterward. The next writer need not wait for that."""
    with (
        closing(session.open_database()),  # Both steps share these connections.
        ExitStack() as after_unlocking,
        lock_for_writing(session, environment_id) as check_writable,
    ):
        after_unlocking.callback(update_status, session, environment_id)
        yield check_writable


def build_view(session: Session, client: ConfigDBClient, environment_id: int) -> OverrideView:
    """Return a read-only view of an environment's overrides, using an open client.

    Raises ``UnknownNameError`` if the environment does not exist.
    """
    return _build(OverrideView, session, OverrideStorage.open(client, environment_id))


def _build[ViewT: OverrideView](create: Callable[..., ViewT], session: Session, storage: OverrideStorage) -> ViewT:
    environment_id = storage.environment_id

    def read_tracker[T](read: Callable[[DeploymentTracker], T]) -> T:
        with open_tracker(session, environment_id) as tracker:
            return read(tracker)

    def read_record[T](read: Callable[[Database, int, str], T], node_id: str) -> T:
        with closing(session.open_database()) as database:
            return read(database, environment_id, node_id)

    return create(
        replace(storage, clock=session.clock),
        session.load_inventory(storage.client, environment_id),
        session.masker,
        session.clock.now(),
        load_tracked=lambda: read_tracker(DeploymentTracker.load_lazily),
        load_edited_keys=cache(partial(read_record, load_edited_keys)),
        is_tracker_current=lambda now: read_tracker(lambda tracker: tracker.is_current(storage.client, now)),
        load_versions=cache(lambda: read_tracker(lambda tracker: tracker.store.load_versions())),
        load_written_values=cache(partial(read_record, load_written_values)),
        secrets_cache=session.secrets_cache,
    )


@contextmanager
def lock_for_writing(session: Session, environment_id: int) -> Iterator[Callable[[str], None]]:
    """Lock an environment, and yield a function that checks whether a data source may be written.

    The yielded function raises an error if the lock was lost.
    """
    settings = session.settings
    with (
        closing(session.open_database()) as database,
        lock_environment(
            database,
            session.state.path,
            environment_id,
            holder=generate_run_id(),
            host=socket.gethostname(),
            wait=settings.wait,
            clock=session.clock,
        ) as lease,
    ):
        yield lambda _data_source: lease.check()
