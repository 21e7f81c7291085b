"""Helpers shared by the ConfigDB server tests."""

import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import sqlalchemy
from werkzeug.test import TestResponse

from configdb_sync import __version__
from configdb_sync.infrastructure.store.engine import split_key_file


def assert_error(response: TestResponse, status: int) -> dict[str, Any]:
    """Assert that a response is an error in the API's format, and return its body."""
    assert response.status_code == status, response.text
    assert response.content_type == "application/json"
    body = response.json
    assert isinstance(body, dict)
    assert set(body) == {"msg", "message", "status"}
    assert body["msg"] == body["message"]
    assert body["status"] == status
    assert response.text.endswith("}\n")
    assert response.headers["Server-Product"] == f"configdb-sync/{__version__}"
    return body


def run_in_threads(function: Callable[[int], Any], thread_count: int) -> list[Any]:
    """Call ``function(index)`` in ``thread_count`` threads that start at the same time, and return the results."""
    barrier = threading.Barrier(thread_count)

    def call_after_barrier(index: int) -> Any:
        barrier.wait(30)
        return function(index)

    with ThreadPoolExecutor(thread_count) as pool:
        return list(pool.map(call_after_barrier, range(thread_count)))


def count_rows(database_url: str, table: str) -> Any:
    plain_url, _ = split_key_file(sqlalchemy.make_url(database_url.replace("postgresql:", "postgresql+psycopg:")))
    engine = sqlalchemy.create_engine(plain_url)
    try:
        with engine.connect() as connection:
            return connection.exec_driver_sql(f"SELECT count(*) FROM {table}").scalar()
    finally:
        engine.dispose()
