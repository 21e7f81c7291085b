"""If the primary is killed under load and the standby is promoted, no acknowledged write is lost or repeated."""

import itertools
import os
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import requests
import sqlalchemy as sa
from psycopg import OperationalError

from configdb_sync.basics.common.failpoints import VARIABLE
from configdb_sync.configdb.server.schema import open_configdb
from configdb_sync.errors import ConfigDBError, StateError
from configdb_sync.infrastructure.store import engine
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.tenants.registry import open_registry
from tests.peers import postgresql, standby
from tests.support import processes
from tests.support.clocks import ManualClock
from tests.support.command_line import snapshot_contents
from tests.support.service import create_sample_environment, run_configdb_server
from tests.support.trees import create_node_trees

WRITERS = 3
TIMEOUT_SECONDS = 120
COUNTERS = sa.Table("counters", sa.MetaData(), sa.Column("name", sa.Text, primary_key=True), sa.Column("n", sa.Integer))


@pytest.fixture
def pair(needs_postgresql: None) -> Iterator[standby.ReplicatedPair]:
    """A PostgreSQL primary and its standby."""
    reason = postgresql.get_skip_reason()
    if reason:
        pytest.skip(reason)
    with standby.run_pair() as servers:
        yield servers


@dataclass
class Workload:
    """Concurrent writers. ``write`` is called with the writer's index and the number of its write, from 1."""

    write: Callable[[int, int], None]
    write_counts: list[int] = field(default_factory=lambda: [0] * WRITERS)
    stop: threading.Event = field(default_factory=threading.Event)

    def run(self, writer_index: int) -> None:
        for write_number in itertools.count(1):
            self.write(writer_index, write_number)
            self.write_counts[writer_index] = write_number
            if self.stop.is_set():
                return

    def wait_for_writes(self, count: int) -> None:
        """Block until each writer has completed ``count`` more writes."""
        targets = [write_count + count for write_count in self.write_counts]
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while any(write_count < target for write_count, target in zip(self.write_counts, targets, strict=True)):
            assert time.monotonic() < deadline, (self.write_counts, targets)
            time.sleep(0.02)


@contextmanager
def run_workloads(*workloads: Workload) -> Iterator[None]:
    """Run the workloads during the block. Every writer also writes before and after it."""
    with ThreadPoolExecutor(WRITERS * len(workloads)) as pool:
        futures = [pool.submit(workload.run, number) for workload in workloads for number in range(WRITERS)]
        try:
            for workload in workloads:
                workload.wait_for_writes(3)
            yield
            for workload in workloads:
                workload.wait_for_writes(3)
        finally:
            for workload in workloads:
                workload.stop.set()
        for future in futures:
            future.result()


class HttpWorkload(Workload):
    """Conditional PUTs to a ConfigDB service. Each writer has its own document."""

    def __init__(self, url: str) -> None:
        super().__init__(self._put_document)
        self.path = f"{url}/environments/5/cluster/c/nodes/{{}}/resources/globals/overrides"
        self.etags = ["*"] * WRITERS

    def _put_document(self, writer_index: int, write_number: int) -> None:
        condition = "If-None-Match" if self.etags[writer_index] == "*" else "If-Match"
        headers = {condition: self.etags[writer_index]}
        response = requests.put(
            self.path.format(writer_index), json={"turn": write_number}, headers=headers, timeout=60
        )
        # A write that is retried after a lost connection must not fail because of its own first attempt.
        assert (response.status_code, response.headers.get("X-Configdb-Version")) == (204, str(write_number)), (
            response.text
        )
        self.etags[writer_index] = response.headers["ETag"]

    def assert_last_writes_are_stored(self) -> None:
        for writer_index in range(WRITERS):
            response = requests.get(self.path.format(writer_index), timeout=20)
            assert response.json() == {"turn": self.write_counts[writer_index]}
            assert response.headers["ETag"] == self.etags[writer_index]


class CounterWorkload(Workload):
    """Increments counters in a database, so that a lost or repeated write is visible."""

    def __init__(self, database: Database) -> None:
        super().__init__(self._increment_counter)
        self.database = database
        database.write(COUNTERS.metadata.create_all)
        rows = [{"name": str(writer_index), "n": 0} for writer_index in range(WRITERS)]
        database.write(lambda connection: connection.execute(sa.insert(COUNTERS), rows))

    def _increment_counter(self, writer_index: int, write_number: int) -> None:
        is_own_row = COUNTERS.c.name == str(writer_index)
        increment = sa.update(COUNTERS).where(is_own_row).values(n=COUNTERS.c.n + 1).returning(COUNTERS.c.n)
        assert self.database.write(lambda connection: connection.scalar(increment)) == write_number
        query = sa.select(COUNTERS.c.n).where(is_own_row)
        assert self.database.read(lambda connection: connection.scalar(query)) == write_number


def assert_failover_loses_nothing(pair: standby.ReplicatedPair, directory: Path, failpoint: str) -> None:
    """Kill the primary under load, promote the standby, and check that nothing was lost.

    The load comes from a ConfigDB service, from writers to each kind of database, and from a sync that is suspended at
    ``failpoint``.
    """
    nodes_dir = create_node_trees(directory / "trees", *map(str, range(1, 5)))
    before = snapshot_contents(nodes_dir)
    state = directory / "state"
    database_flags = ("--configdb-database", pair.create("configdb"), "--database", pair.create("own"))
    arguments = ("--env", 5, "--from", nodes_dir, *database_flags)
    if failpoint == "after-write":
        assert processes.run(state, "sync", *arguments).returncode == 0
        override = ("-r", "astute", "--level", "nodes=2", "--key", "nova.debug", "--type", "bool", "--value", "true")
        override_process = processes.run(state, "config", "override", "--env", 5, *override, *database_flags)
        assert override_process.returncode == 0, override_process.stderr
    with ExitStack() as stack:
        url, _ = stack.enter_context(
            run_configdb_server("--auth", "none", "--configdb-database", pair.create("served"))
        )
        create_sample_environment(url)
        http_workload = HttpWorkload(url)
        openers = (open_configdb, open_registry, open_store)
        databases = [open_database(pair.create(f"counted_{number}")) for number, open_database in enumerate(openers)]
        counter_workloads = [CounterWorkload(stack.enter_context(closing(database))) for database in databases]
        sync_process = stack.enter_context(start_suspended(state, failpoint, "sync", *arguments, "--parallel", 1))
        with run_workloads(http_workload, *counter_workloads):
            pair.kill_primary()
            sync_process.send_signal(signal.SIGCONT)
            pair.promote()
        http_workload.assert_last_writes_are_stored()
        out, err = sync_process.communicate(timeout=TIMEOUT_SECONDS)
        assert sync_process.returncode == 0, out + err
        plan_process = processes.run(state, "plan", "--exit-code", *arguments)
        assert plan_process.returncode == 0, plan_process.stdout + plan_process.stderr
        files_changed = snapshot_contents(nodes_dir) != before
        assert files_changed == (failpoint == "after-write")  # only that case sets an override


def test_failover_loses_and_repeats_no_write(pair: standby.ReplicatedPair, tmp_path: Path) -> None:
    assert_failover_loses_nothing(pair, tmp_path, "before-record")


@pytest.mark.long
@pytest.mark.parametrize("failpoint", ["run-started", "before-upload", "after-upload", "after-record", "after-write"])
def test_failover_at_other_steps_of_a_run_loses_no_write(
    pair: standby.ReplicatedPair, tmp_path: Path, failpoint: str
) -> None:
    assert_failover_loses_nothing(pair, tmp_path, failpoint)


@contextmanager
def start_suspended(state: Path, failpoint: str, *arguments: object) -> Iterator[subprocess.Popen[str]]:
    """Start a command and wait until it is suspended at a failpoint. SIGCONT resumes it."""
    process = processes.start(state, *arguments, **{VARIABLE: f"{failpoint}:1:STOP"})
    try:
        _, status = os.waitpid(process.pid, os.WUNTRACED)
        assert os.WIFSTOPPED(status), process.communicate()
        yield process
    finally:
        process.kill()
        process.communicate()


def test_only_the_first_caller_waits_for_an_unavailable_database(cluster: postgresql.Cluster) -> None:
    clock = ManualClock()
    name = "outage"
    database = Database(cluster.create(name), description="the test database", clock=clock)
    query = sa.select(sa.literal(1))
    assert database.read(lambda connection: connection.scalar(query)) == 1
    cluster.drop(name)
    with pytest.raises(StateError):
        database.read(lambda connection: connection.scalar(query))
    assert 18 < clock.elapsed <= 20
    first_wait = clock.elapsed
    for method in (database.read, database.write):
        with pytest.raises(StateError):
            method(lambda connection: connection.scalar(query))
    assert clock.elapsed == first_wait
    cluster.create(name)
    assert database.read(lambda connection: connection.scalar(query)) == 1
    database.close()


def test_database_that_never_responded_fails_at_once(cluster: postgresql.Cluster) -> None:
    clock = ManualClock()
    with closing(Database(cluster.get_url("never_created"), description="the test database", clock=clock)) as database:
        with pytest.raises(StateError):
            database.read(lambda connection: connection.scalar(sa.select(sa.literal(1))))
        assert clock.elapsed == 0


def disconnect_at_next_commits(database: Database, monkeypatch: pytest.MonkeyPatch, *outcomes: bool) -> None:
    """Drop the connection at the next COMMITs. Each of ``outcomes`` says whether that commit succeeds first."""
    pending_outcomes = list(outcomes)
    dialect: Any = database._engine.dialect
    commit = dialect.do_commit

    def commit_and_disconnect(connection: Any) -> None:
        if not pending_outcomes:
            commit(connection)
            return
        if pending_outcomes.pop(0):
            commit(connection)
        connection.dbapi_connection.close()
        raise OperationalError("the connection is lost")

    monkeypatch.setattr(dialect, "do_commit", commit_and_disconnect)


@pytest.mark.parametrize("outcomes", [(True,), (False,), (False, True), (False, False, True)])
def test_write_with_a_lost_commit_is_applied_once(
    cluster: postgresql.Cluster, monkeypatch: pytest.MonkeyPatch, outcomes: tuple[bool, ...]
) -> None:
    name = f"lost_commit_{''.join(str(int(outcome)) for outcome in outcomes)}"
    with closing(open_store(cluster.create(name))) as database:
        database.write(COUNTERS.metadata.create_all)
        disconnect_at_next_commits(database, monkeypatch, *outcomes)
        insert = sa.insert(COUNTERS).values(name="a", n=1).returning(COUNTERS.c.n)
        assert database.write(lambda connection: connection.scalar(insert)) == 1
        assert database.read(lambda connection: connection.execute(sa.select(COUNTERS)).all()) == [("a", 1)]


def test_untracked_write_with_a_lost_commit_fails_and_is_not_repeated(
    cluster: postgresql.Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    with closing(Database(cluster.create("unmarked"), description="the test database")) as database:
        database.write(COUNTERS.metadata.create_all)
        database.write(lambda connection: connection.execute(sa.insert(COUNTERS).values(name="a", n=1)))
        disconnect_at_next_commits(database, monkeypatch, True)
        with pytest.raises(StateError):
            database.write(lambda connection: connection.execute(sa.update(COUNTERS).values(n=COUNTERS.c.n + 1)))
        assert database.read(lambda connection: connection.scalar(sa.select(COUNTERS.c.n))) == 2


@pytest.mark.parametrize(
    ("text", "host", "port"),
    [
        ("postgresql://u:p%2Cw@one:5432,two:5433/name", "one,two", "5432,5433"),
        ("postgresql://u:p@one,two/name?sslmode=require", "one,two", ","),
        ("postgresql://u@/name?host=one:5432&host=two:5433", "one,two", "5432,5433"),
        ("postgresql://one:1,two:2", "one,two", "1,2"),
        ("postgresql://u@/name?host=/a&host=/b", "/a,/b", ","),
    ],
)
def test_multi_host_url_is_parsed(text: str, host: str, port: str) -> None:
    url = engine.parse_database_url(text, "the test database")
    _, connect_args = url.get_dialect()().create_connect_args(url)
    assert (connect_args["host"], connect_args["port"]) == (host, port)
    assert engine.has_multiple_hosts(url)
    assert engine.build_connect_args(url)["target_session_attrs"] == "read-write"


def test_url_parameters_override_the_defaults() -> None:
    url = engine.parse_database_url(
        "postgresql://a,b/name?target_session_attrs=primary&connect_timeout=2", "the test database"
    )
    assert {"target_session_attrs", "connect_timeout"}.isdisjoint(engine.build_connect_args(url))
    single_host_url = engine.parse_database_url("postgresql://a/name", "the test database")
    assert not engine.has_multiple_hosts(single_host_url)
    assert "target_session_attrs" not in engine.build_connect_args(single_host_url)


@pytest.mark.parametrize(
    "text",
    [
        "postgresql://u:secret@a:1:2/n",
        "postgresql://u:secret@a:1,b:2x/n",
        "postgresql://u:secret@/n?host=a:1&host=b:2x",
        "mysql://a,b/n",
    ],
)
def test_invalid_url_error_hides_the_password(text: str) -> None:
    with pytest.raises((StateError, ConfigDBError)) as exc_info:
        engine.build_connect_args(engine.parse_database_url(text, "the database"))
    assert "secret" not in str(exc_info.value)
