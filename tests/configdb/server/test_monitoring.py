"""The health check and the metrics endpoint."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api.admin.serve import ServiceOptions
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.settings.loader import read_settings
from configdb_sync.configdb.server.schema import DatabaseOutageError
from configdb_sync.errors import StateError
from configdb_sync.infrastructure.policy.enforcer import Policy
from configdb_sync.infrastructure.policy.rules import build_default_rules
from configdb_sync.infrastructure.web.access import MetricsAccess, TokenAccess
from tests.configdb.server.conftest import MakeServer
from tests.support.clocks import ManualClock

TOKEN, METRICS_TOKEN = "CANARY-token-of-16", "CANARY-metrics-token"


@pytest.fixture
def backend() -> str:
    return "sqlite"


def test_health_check_needs_no_token(make_server: MakeServer, monkeypatch: pytest.MonkeyPatch) -> None:
    api = make_server(access=TokenAccess(TOKEN))
    response = api.get("/healthz")
    assert (response.status_code, response.json) == (200, {"status": "ok"})
    assert api("HEAD", "/healthz").status_code == 200
    assert api.post("/healthz", {}).status_code == 405
    assert api.get("/environments").status_code == 401

    def fail(_: Callable[[Any], Any], **_options: object) -> None:
        raise DatabaseOutageError("the server's database is unavailable", status=503)

    monkeypatch.setattr(api.application.database, "read", fail)
    assert api.get("/healthz").status_code == 503


def test_metrics_accept_the_service_token_or_the_metrics_token(make_server: MakeServer) -> None:
    api = make_server(
        access=MetricsAccess(TokenAccess(TOKEN), METRICS_TOKEN),
        policy=Policy(ManualClock(), build_default_rules()),
        render_metrics=lambda: b"configdb_sync_nodes 3\n",
    )
    for token in (TOKEN, METRICS_TOKEN):
        response = api.get("/metrics", headers={"Authorization": f"Bearer {token}"})
        assert (response.status_code, response.text) == (200, "configdb_sync_nodes 3\n")
        assert response.headers["Content-Type"].startswith("text/plain; version=0.0.4")
    assert api.get("/metrics").status_code == 401
    assert api.get("/metrics", headers={"X-Auth-Token": "x"}).status_code == 401
    assert api.get("/environments", headers={"X-Auth-Token": METRICS_TOKEN}).status_code == 403


def test_guesses_at_the_metrics_token_are_limited(make_server: MakeServer, tmp_path: Path) -> None:
    token_file = tmp_path / "metrics.token"
    token_file.touch(0o600)
    token_file.write_text(METRICS_TOKEN)
    options = ServiceOptions(metrics_token_file=token_file, refused_rate=0.001)
    session = Session(read_settings({"state": str(tmp_path / "state")}, {}))
    api = make_server(access=options.wrap_operator_access(TokenAccess(TOKEN), session), render_metrics=bytes)
    statuses = [api.get("/metrics", headers={"X-Auth-Token": token}).status_code for token in ("x", "y", METRICS_TOKEN)]
    assert statuses == [401, 429, 429]


def test_empty_token_does_not_match_a_missing_metrics_token(make_server: MakeServer) -> None:
    api = make_server(access=TokenAccess(TOKEN), render_metrics=bytes)
    assert api.get("/metrics", headers={"X-Auth-Token": ""}).status_code == 401
    assert make_server(access=TokenAccess(TOKEN)).get("/metrics", headers={"X-Auth-Token": TOKEN}).status_code == 404


def test_state_database_outage_returns_503_without_details(make_server: MakeServer) -> None:
    def fail() -> bytes:
        raise StateError("CANARY: /var/lib is unavailable", "a hint")

    response = make_server(render_metrics=fail).get("/metrics")
    assert response.status_code == 503
    assert "CANARY" not in response.text
