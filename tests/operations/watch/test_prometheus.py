"""Drift shows in the gauges and alerts of a real Prometheus, on the status page, and in the Fuel UI."""

import json
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import urlencode
from urllib.request import urlopen

import pytest
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.operations.watch.conftest import create_matching_nailgun, edit_node_file
from tests.operations.watch.monitoring_files import QUERIES, RULES
from tests.support.command_line import CommandLine
from tests.support.nailgun import serve_with_login
from tests.support.ports import find_free_port
from tests.tenants.support import Api, run_tenant_service

TIMEOUT_SECONDS = 120.0
TOKEN = "metrics" * 5


class Prometheus:
    """A client of Prometheus' HTTP API."""

    def __init__(self, port: int) -> None:
        self._api = f"http://127.0.0.1:{port}/api/v1"

    def get(self, path: str, **query: str) -> dict[str, Any]:
        """Return the data of an API response."""
        with urlopen(f"{self._api}/{path}?{urlencode(query)}", timeout=TIMEOUT_SECONDS) as response:  # loopback
            body: dict[str, Any] = json.load(response)
        assert body["status"] == "success", body
        data: dict[str, Any] = body["data"]
        return data

    def query_value(self, query: str) -> str | None:
        """Return the first value of a query, or None if its result is empty."""
        series = self.get("query", query=query)["result"]
        if not series:
            return None
        _timestamp, value = series[0]["value"]
        return str(value)

    def wait_for(self, query: str, value: str) -> None:
        """Wait until a query has that value."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while (current_value := self.query_value(query)) != value:
            assert time.monotonic() < deadline, (query, current_value)
            time.sleep(0.2)


@contextmanager
def run_prometheus(directory: Path, target: Api) -> Iterator[Prometheus]:
    """Run a Prometheus that scrapes a service and evaluates the shipped alert rules."""
    (directory / "token").write_text(TOKEN)
    job = {
        "job_name": "configdb-sync",
        "authorization": {"credentials_file": str(directory / "token")},
        "static_configs": [{"targets": [f"127.0.0.1:{target.port}"]}],
    }
    intervals = {"scrape_interval": "1s", "evaluation_interval": "1s"}
    config = {"global": intervals, "rule_files": [str(RULES)], "scrape_configs": [job]}
    (directory / "prometheus.yml").write_text(yaml.safe_dump(config))
    port, log = find_free_port(), directory / "prometheus.log"
    command = [
        "prometheus",
        f"--config.file={directory / 'prometheus.yml'}",
        f"--storage.tsdb.path={directory / 'data'}",
    ]
    with log.open("wb") as output:
        process = subprocess.Popen([*command, f"--web.listen-address=127.0.0.1:{port}"], stdout=output, stderr=output)
        try:
            deadline = time.monotonic() + TIMEOUT_SECONDS
            while b"Server is ready" not in log.read_bytes():
                assert process.poll() is None, log.read_text()
                assert time.monotonic() < deadline, log.read_text()
                time.sleep(0.1)
            yield Prometheus(port)
        finally:
            process.terminate()
            process.wait(TIMEOUT_SECONDS)


@pytest.mark.needs("prometheus")
def test_drift_is_reported_and_cleared_everywhere(synced_cli: CommandLine, nodes_dir: Path, tmp_path: Path) -> None:
    nailgun = create_matching_nailgun()
    (tmp_path / "metrics.token").write_text(TOKEN)
    (tmp_path / "metrics.token").chmod(0o600)
    options = ("--drivers", "none", "--metrics-token-file", str(tmp_path / "metrics.token"))
    with (
        serve_with_login(nailgun),
        run_tenant_service(synced_cli.state, *options) as (api, _),
        run_prometheus(tmp_path, api) as prometheus,
    ):

        def check_watch(code: ExitCode, page_text: str, notification_statuses: list[str]) -> str:
            """Run the watch, check its exit code, the status page and Fuel's notifications, and return the page."""
            assert synced_cli("watch", "--env", 5, "--from", nodes_dir, "--nailgun", nailgun.url).code == code
            page = api.get("/status/environments/5/findings").body.decode()
            assert page_text in page
            assert [notification["status"] for notification in nailgun.notifications] == notification_statuses
            return page

        check_watch(ExitCode.OK, "No open findings.", [])
        prometheus.wait_for('configdb_sync_keys_drifted{environment="5"}', "0")
        edit_node_file(nodes_dir)
        check_watch(ExitCode.DRIFT, "1 of 1 open findings", ["unread"])
        prometheus.wait_for('configdb_sync_keys_drifted{environment="5"}', "1")
        prometheus.wait_for('ALERTS{alertname="ConfigDBSyncDrifted",environment="5"}', "1")
        # Every dashboard query has a result now, except for rates, which need more requests.
        empty_queries = [
            query for query in QUERIES if prometheus.query_value(query.replace("$environment", ".*")) is None
        ]
        # No override has been synced here, and the gauges of deployments are absent rather than 0.
        may_be_empty = ("rate(", "keys_synced", "keys_deployed", "_undeployed")
        assert [query for query in empty_queries if not any(text in query for text in may_be_empty)] == []
        assert synced_cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
        page = check_watch(ExitCode.OK, "No open findings.", ["read"])
        assert "Resolved in the last seven days" in page
        prometheus.wait_for('configdb_sync_keys_drifted{environment="5"}', "0")
        assert prometheus.query_value('up{job="configdb-sync"}') == "1"
        rules = [rule for group in prometheus.get("rules")["groups"] for rule in group["rules"]]
        assert {(rule["health"], rule.get("lastError")) for rule in rules} == {("ok", None)}
