"""A closed database leaves no connection open."""

import sqlite3
from contextlib import closing

import pytest

from configdb_sync.infrastructure.store.database import Database


@pytest.fixture
def database(tmp_path):
    with closing(Database(f"sqlite:///{tmp_path}/test.sqlite", description="the test database")) as database:
        yield database


def get_driver_connection(connection):
    return connection.connection.driver_connection


@pytest.mark.parametrize("call", [Database.read, Database.write])
@pytest.mark.parametrize("is_closed_first", [False, True])
def test_call_that_outlives_the_database_closes_its_connection(database, call, is_closed_first):
    def close_meanwhile(connection):
        database.close()
        return get_driver_connection(connection)

    if is_closed_first:
        database.close()
    with pytest.raises(sqlite3.ProgrammingError, match="closed database"):
        call(database, get_driver_connection if is_closed_first else close_meanwhile).execute("SELECT 1")


def test_connection_is_reused_while_another_handle_is_open(database):
    first = database.read(get_driver_connection)
    with closing(database.share()) as handle:
        database.close()
        assert [handle.read(get_driver_connection) for _ in range(2)] == [first, first]
