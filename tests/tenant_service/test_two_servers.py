"""Two servers with real HAProxy and PostgreSQL, set up as the services guide describes."""

import os
import re
import shutil
import signal
import time
import uuid
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any

import psycopg
import pytest
import requests

from configdb_sync.basics.settings.state_directory import StateDirectory, open_state
from configdb_sync.infrastructure.store.engine import parse_database_url, with_application_name
from configdb_sync.infrastructure.store.lease import LEASE_SECONDS
from configdb_sync.operations.services import peers
from tests.lab.certificates import create_authority
from tests.peers import proxies
from tests.peers.postgresql import Cluster
from tests.support.command_line import CommandLine, Result
from tests.support.fork_server import ForkedProcess
from tests.support.ports import find_free_port
from tests.support.waiting import wait_until

SECTION = proxies.DOCUMENT.read_text(encoding="utf-8").partition("## Run two servers behind a load balancer")[2]
BLOCKS = dict(re.findall(r"```(\w+)\n(.*?)```", SECTION, re.DOTALL))
SHARED_FILES = re.findall(r"`(\S+)`", " ".join(re.findall(r"^\| (.*?) \|", SECTION, re.MULTILINE)))
BALANCER, ONE, TWO = "10.20.0.10", "10.20.0.11", "10.20.0.12"
CONFIGDB, ADMIN, PUBLIC = 8082, 8083, 8084
OVERRIDES = "/environments/1/resources/globals/overrides"

_BECOME_HOST = "import os, socket; os.setsid(); socket.gethostname = lambda: {!r}"
"""Only root could give a process a real host name of its own."""


class Site:
    """The guide's machines. Each has its own state directory and loopback ports, and its address is its host name."""

    def __init__(self, directory: Path, cluster: Cluster, cli: CommandLine, stack: ExitStack) -> None:
        self.directory, self._cli, self._stack = directory, cli, stack
        self.state_url, self.configdb_url = (cluster.create(f"site_{uuid.uuid4().hex}") for _ in range(2))
        self._ports: dict[str, int] = defaultdict(find_free_port)
        self._processes: dict[str, list[ForkedProcess]] = defaultdict(list)
        self._authority = create_authority(directory, "servers-ca")
        for host in (ONE, TWO):
            state = open_state(directory / host).path
            for source, name in zip(self._authority.sign(host, "IP:127.0.0.1"), ("tls.crt", "tls.key"), strict=True):
                source.rename(state / name)
            text = BLOCKS["yaml"].replace(ONE, host).replace("/etc/configdb-sync", str(state))
            text = re.sub(r"postgresql:\S+/configdb\b", self.configdb_url, text)
            text = re.sub(r"postgresql:\S+/state\b", self.state_url, text)
            (state / "settings.yaml").touch(0o600)
            (state / "settings.yaml").write_text(self._move_to_loopback(text))
            stack.callback(self.kill, host)

    def _move_to_loopback(self, text: str) -> str:
        return re.sub(r"10\.20\.0\.\d+:\d+", lambda match: f"127.0.0.1:{self._ports[match[0]]}", text)

    def run(self, host: str, *arguments: object) -> Result:
        state = self.directory / host
        result = replace(self._cli, state=state)(*arguments, "--settings", state / "settings.yaml")
        assert result.code == 0, result
        return result

    def start(self, host: str, **environ: str) -> str:
        """Start both services, and return their startup log."""
        state = self.directory / host
        options = ["--workers=1", f"--state={state}", f"--settings={state}/settings.yaml"]
        with (state / "log").open("w") as log:
            for service in ("configdb", "tenants"):
                process = ForkedProcess(
                    ["serve", service, *options], os.environ | environ, setup=_BECOME_HOST.format(host), log=log
                )
                self._processes[host].append(process)
        for process in self._processes[host]:
            assert "listens on" in process.stdout.readline(), (state / "log").read_text()
        return (state / "log").read_text()

    def kill(self, host: str) -> None:
        """Kill all processes of a machine, and wait until PostgreSQL has closed their connections."""
        for process in self._processes.pop(host, []):
            os.killpg(process.pid, signal.SIGKILL)
            process.communicate(timeout=120)
        wait_until(lambda: not self.query(f"SELECT 1 FROM pg_stat_activity WHERE application_name LIKE '% {host}'"))

    def copy(self, *names: str) -> None:
        for name in names:
            shutil.copy(self.directory / ONE / name, self.directory / TWO)

    def start_balancer(self) -> None:
        certificate, key = self._authority.sign("balancer", "IP:127.0.0.1")
        certificate.write_text(certificate.read_text() + key.read_text())
        text = self._move_to_loopback(BLOCKS["haproxy"]).replace("/etc/ssl", str(self.directory))
        ports = [self._ports[f"{BALANCER}:{port}"] for port in (CONFIGDB, ADMIN, PUBLIC)]
        self._stack.enter_context(proxies.run_haproxy(self.directory, text, ports))

    def send(
        self, host: str, port: int, path: str, token: str = "", method: str = "GET", **options: Any
    ) -> requests.Response:
        return requests.request(
            method,
            self._move_to_loopback(f"https://{host}:{port}{path}"),
            headers={"X-Auth-Token": token} if token else {},
            verify=str(self._authority.certificate),
            allow_redirects=False,
            timeout=120,
            **options,
        )

    def query(self, statement: str) -> list[tuple[Any, ...]]:
        with psycopg.connect(self.state_url) as connection:
            return connection.execute(statement).fetchall()

    def check_servers(self, host: str) -> tuple[str, str]:
        """Return the result and the message of ``doctor``'s comparison of the servers."""
        checks = {check["name"]: check for check in self.run(host, "doctor", "--format", "json").json["checks"]}
        return checks["servers"]["result"], checks["servers"]["message"]


@pytest.fixture
def site(tmp_path: Path, cluster: Cluster, cli: CommandLine) -> Iterator[Site]:
    with ExitStack() as stack:
        yield Site(tmp_path, cluster, cli, stack)


@pytest.mark.needs("haproxy", "postgresql")
@pytest.mark.sample("backdated")
@pytest.mark.parametrize("expiry", ["backdated", "awaited"])
def test_writes_survive_and_resume_when_the_server_with_the_lease_is_killed(site: Site, expiry: str) -> None:
    if reason := proxies.get_skip_reason("haproxy"):
        pytest.skip(reason)
    nodes = shutil.copytree(proxies.DOCUMENT.parents[2] / "examples/small-cloud", site.directory / "nodes")
    site.run(ONE, "sync", "--from", nodes)
    assert site.start(ONE, CONFIGDB_SYNC_FAILPOINT="rules-written:3") == ""
    site.copy(*SHARED_FILES)
    assert site.start(TWO) == ""
    site.start_balancer()
    assert site.check_servers(TWO)[0] == "ok"

    state = StateDirectory(site.directory / ONE)
    tenant_token = site.run(ONE, "tenant", "token", "admin").out.strip()
    sign_in = site.send(BALANCER, ADMIN, "/status/sign-in", method="POST", data={"token": state.read_tenants_token()})
    acknowledged: dict[str, int] = {}

    def check_reads(host: str) -> None:
        assert site.send(host, PUBLIC, "/v1.0/admin/environments", tenant_token).status_code == 200
        assert site.send(host, ADMIN, "/status", cookies=sign_in.cookies).status_code == 200
        assert site.send(host, CONFIGDB, OVERRIDES, state.read_token()).json().items() >= acknowledged.items()

    def write() -> int:
        key = f"write_{uuid.uuid4().hex}"
        response = site.send(BALANCER, CONFIGDB, f"{OVERRIDES}/keys/set", state.read_token(), "PUT", json=[[key, 1]])
        if response.ok:
            acknowledged[key] = 1
        return response.status_code

    check_reads(ONE)
    check_reads(TWO)
    # The failpoint kills the first server's worker during its third write. The rest of that machine dies next.
    assert next(status for _ in range(100) if (status := write()) != 204) == 502
    site.kill(ONE)
    expires_by = time.monotonic() + LEASE_SECONDS
    assert len(acknowledged) >= 2
    assert site.query("SELECT host FROM leases WHERE name = 'environment 1'") == [(ONE,)]
    check_reads(BALANCER)
    if expiry == "backdated":
        # This saves a minute in the default run.
        site.query(f"UPDATE leases SET until = until - {LEASE_SECONDS} RETURNING name")
    else:
        while time.monotonic() < expires_by:
            assert write() in {204, 503}

    assert write() == 204
    check_reads(BALANCER)


@pytest.mark.needs("postgresql")
def test_differing_files_are_reported_only_while_both_servers_run(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    site.run(ONE, "tenant", "create", "blue")
    assert site.start(ONE) == ""
    site.run(ONE, "tenant", "token", "blue")
    assert not caplog.text
    site.run(TWO, "tenant", "token", "blue")
    assert f"on {ONE} will reject this token" in caplog.text

    site.copy("mask.key")
    log = site.start(TWO)
    result, message = site.check_servers(ONE)
    assert result == "warning"
    labels = str(site.query("SELECT application_name FROM pg_stat_activity"))
    for name in SHARED_FILES:
        assert (name in log) == (name in message) == (name != "mask.key")
        assert (site.directory / TWO / name).read_text() not in log + message + labels
    assert site.send(TWO, PUBLIC, "/healthz").status_code == 200

    # This is also the situation after a single server has moved to a new machine, or has replaced its keys.
    site.kill(ONE)
    assert site.check_servers(TWO)[0] == "ok"


def test_guide_lists_every_generated_secret(tmp_path: Path) -> None:
    state = open_state(tmp_path / "state")
    for name in dir(state):
        if name.startswith("read_"):
            getattr(state, name)()
    assert sorted(path.name for path in state.path.iterdir()) == sorted(SHARED_FILES)


def describe(**changes: Any) -> peers.Server:
    files: dict[str, Any] = {
        "mask_key": b"m",
        "token": "t",
        "tenants_key": b"k",
        "other_database_url": "postgresql://a/b",
    }
    return peers.describe_server("tenants", **(files | changes))


@pytest.mark.parametrize(
    ("changes", "names"),
    [
        ({"mask_key": b"other", "tenants_key": b"other"}, ["mask.key", "tenants-public.key"]),
        ({"token": "other"}, ["tenants.token"]),
        ({"other_database_url": "sqlite:////state/configdb.sqlite"}, ["'configdb_database'"]),
        ({"other_database_url": "postgresql://localhost/b"}, []),
        ({"token": None, "tenants_key": None, "other_database_url": None}, []),
    ],
)
def test_only_differing_files_that_both_servers_use_are_named(changes: dict[str, Any], names: list[str]) -> None:
    assert [message.split()[0] for message in peers.describe_differences([describe(), describe(**changes)])] == names


def test_token_guesses_cannot_be_tested_without_the_masking_key() -> None:
    assert describe().token != describe(mask_key=b"other").token


@pytest.mark.parametrize(
    "url", ["postgresql://u:p%40+%20%25@a:1,b:2/d?key_file=/a%20b", "postgresql://u@/d?host=/run&application_name=own"]
)
def test_label_leaves_the_rest_of_the_url_unchanged(url: str) -> None:
    label = describe().label
    expected = parse_database_url(url, "").update_query_dict({"application_name": label})
    assert parse_database_url(with_application_name(url, label), "") == expected
