"""The shipped alert rules and dashboard are valid for Prometheus and use existing metrics."""

import re
import shutil
import subprocess
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.operations.findings.model import Finding, FindingKind, describe_drift_choices
from configdb_sync.operations.findings.store import FindingStore, WatchRound
from configdb_sync.operations.status.gauges import GAUGES, render_gauges
from configdb_sync.operations.status.render.html import suggest_commands
from tests.operations.watch.monitoring_files import DASHBOARD, QUERIES, RULES
from tests.support.clocks import ManualClock

ALERT_QUERIES = [rule["expr"] for group in yaml.safe_load(RULES.read_text())["groups"] for rule in group["rules"]]
REQUEST_METRICS = {"configdb_sync_tenants_usage_requests_total"}


def run_promtool(*arguments: object, stdin: bytes = b"") -> str:
    process = subprocess.run(
        ["promtool", *map(str, arguments)], input=stdin, capture_output=True, check=False, timeout=60
    )
    output = (process.stdout + process.stderr).decode()
    assert process.returncode == 0, output
    return output


@pytest.mark.needs("prometheus")
def test_alert_rules_pass_their_unit_tests(tmp_path: Path) -> None:
    shutil.copy(RULES, tmp_path)
    shutil.copy(Path(__file__).with_name("alerts_test.yml"), tmp_path)
    assert "SUCCESS: 19 rules found" in run_promtool("check", "rules", tmp_path / RULES.name)
    assert "SUCCESS" in run_promtool("test", "rules", tmp_path / "alerts_test.yml")


@pytest.mark.needs("prometheus")
def test_dashboard_queries_are_valid(tmp_path: Path) -> None:
    rules: list[dict[str, Any]] = [
        {"record": f"query:{number}", "expr": query.replace("$environment", ".*")}
        for number, query in enumerate(QUERIES)
    ]
    file = tmp_path / "queries.yml"
    file.write_text(yaml.safe_dump({"groups": [{"name": "dashboard", "rules": rules}]}))
    assert f"SUCCESS: {len(QUERIES)} rules found" in run_promtool("check", "rules", file)


@pytest.mark.needs("prometheus")
def test_metrics_pass_promtool(tmp_path: Path) -> None:
    clock = ManualClock()
    with closing(open_store(f"sqlite:///{tmp_path}/store.sqlite")) as database:
        now = clock.now()
        FindingStore(database, clock).save_round(WatchRound(5, now, now, "OK", last_completed=now))
        assert run_promtool("check", "metrics", stdin=render_gauges(database, clock)) == ""


@pytest.mark.parametrize("query", [*QUERIES, *ALERT_QUERIES])
def test_queries_use_existing_metrics_and_kinds(query: str) -> None:
    names = set(re.findall(r"configdb_sync_\w+", query))
    assert names
    assert names - REQUEST_METRICS - {f"configdb_sync_{name}" for name in GAUGES} == set()
    kinds = {kind for text in re.findall(r'kind=~?"([^"]+)"', query) for kind in text.split("|")}
    assert kinds <= {kind.value for kind in FindingKind}


def test_panels_do_not_overlap() -> None:
    cells = [
        (x, y)
        for position in (panel["gridPos"] for panel in DASHBOARD["panels"])
        for x in range(position["x"], position["x"] + position["w"])
        for y in range(position["y"], position["y"] + position["h"])
    ]
    assert len(cells) == len(set(cells))
    assert len({panel["id"] for panel in DASHBOARD["panels"]}) == len(DASHBOARD["panels"])


def test_drift_alert_and_page_name_the_same_choices() -> None:
    rules = {rule["alert"]: rule for group in yaml.safe_load(RULES.read_text())["groups"] for rule in group["rules"]}
    description = rules["ConfigDBSyncDrifted"]["annotations"]["description"]
    assert description.endswith(describe_drift_choices("{{ $labels.environment }}"))
    on_page = suggest_commands(Finding(1, FindingKind.DRIFT, "debug"), 1)
    assert len(on_page) == 2
    assert all(f"`{command}` to {purpose}" in describe_drift_choices(1) for command, purpose in on_page.items())
