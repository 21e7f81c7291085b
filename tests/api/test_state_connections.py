"""The steps of a command share the connections to the state database, and the last one closes them."""

import copy
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from configdb_sync.api import Workspace
from configdb_sync.api.wiring.session import Session
from configdb_sync.errors import DamagedStateError
from configdb_sync.infrastructure.store.database import Database


@pytest.fixture
def session(tmp_path: Path) -> Session:
    return Workspace(tmp_path / "state").session


def get_connection(database: Database) -> object:
    return database.read(lambda connection: connection.connection.driver_connection)


@pytest.mark.parametrize("first_closed", [0, 1], ids=["outer first", "inner first"])
def test_connections_stay_open_until_the_last_step_ends(session: Session, first_closed: int) -> None:
    databases = [session.open_database(), session.open_database()]
    connection = get_connection(databases[0])
    databases.pop(first_closed).close()
    assert get_connection(databases[0]) is connection
    assert list(session.state.path.glob("*-wal"))
    databases[0].close()
    assert not list(session.state.path.glob("*-wal"))


def test_threads_do_not_share_connections(session: Session) -> None:
    """Otherwise, the overlapping requests of a service would keep the database from ever being checked again."""
    with closing(session.open_database()) as database, ThreadPoolExecutor() as executor:
        other_database = executor.submit(session.open_database).result()
        with closing(other_database):
            assert get_connection(other_database) is not get_connection(database)


def test_next_command_checks_the_database_again(session: Session) -> None:
    """A long-lived workspace notices that the file was deleted between two calls."""
    with closing(session.open_database()) as database:
        path = Path(database.url.database or "")
    path.unlink()
    with pytest.raises(DamagedStateError):
        session.open_database()


def test_session_can_be_copied_while_the_database_is_open(session: Session) -> None:
    with closing(session.open_database()):
        assert copy.deepcopy(session).database_url == session.database_url
