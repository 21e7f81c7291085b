"""Unauthenticated requests cannot fill a log."""

import json
import logging
import sqlite3

import pytest

from configdb_sync.errors import StateError
from configdb_sync.infrastructure.web.errors import describe_with_causes, http_error
from configdb_sync.infrastructure.web.service import RepetitionFilter
from configdb_sync.tenant_service.app import ANONYMOUS_ENTRIES_BURST
from tests.infrastructure.web.servers import Server


def test_repeated_warnings_are_counted_instead_of_logged() -> None:
    repetition_filter = RepetitionFilter()

    def log(seconds: float, line_number: int = 1) -> str | None:
        record = logging.LogRecord("library", logging.WARNING, "file.py", line_number, "at %s", (seconds,), None)
        record.created = seconds
        return record.getMessage() if repetition_filter.filter(record) else None

    assert [log(seconds) for seconds in range(30)] == [f"at {seconds}" for seconds in range(10)] + [None] * 20
    assert log(30, line_number=2) == "at 30"
    assert log(60) == "at 60 (20 similar messages were not logged)"


@pytest.mark.slow
def test_usage_log_has_every_authenticated_request_but_not_every_other(plain_tenant_server: Server) -> None:
    server, count = plain_tenant_server, 3 * ANONYMOUS_ENTRIES_BURST
    requests = b"GET /v1.0/flood HTTP/1.1\r\nHost: x\r\n\r\n" * count
    server.exchange(requests + server.build_head("GET", "/v1.0/flood", "Connection: close"))
    records = map(json.loads, server.log.with_name("usage").read_text().splitlines())
    statuses = [record["status"] for record in records if record["tenant"] == "flood"]
    assert len(statuses) < count
    assert statuses[-1] == 404


@pytest.mark.slow
def test_requests_succeed_while_the_usage_log_cannot_be_written(plain_tenant_server: Server) -> None:
    server, path = plain_tenant_server, plain_tenant_server.log.with_name("usage")
    path.rename(path.with_suffix(".1"))
    for target in ("/dev/full", "missing/usage"):
        path.symlink_to(target)
        statuses = [server.get().status for _ in range(2)]
        path.unlink()
        assert statuses == [200, 200]
    assert server.get().status == 200
    assert len(path.read_text().splitlines()) == 1
    assert str(path) in server.log.read_text()
    assert "Traceback" not in server.log.read_text()


def test_log_line_of_an_expected_error_omits_the_message_of_a_library() -> None:
    error = http_error(503, "try again later")
    error.__cause__ = StateError("the database is unavailable", hint="start it")
    error.__cause__.__cause__ = ValueError("invalid value: hunter2")
    error.__cause__.__cause__.__cause__ = sqlite3.OperationalError("database is locked")
    line = describe_with_causes(error)
    assert "(start it): ValueError" in line
    assert line.endswith("database is locked")
    assert "hunter2" not in line
