"""Routine information is summarized, so that it does not hide a problem."""

import re
from pathlib import Path

import pytest

from configdb_sync.api import Workspace
from configdb_sync.operations.findings.model import Finding, FindingKind
from configdb_sync.operations.status.render.html import suggest_commands
from tests.operations.watch.conftest import edit_node_file
from tests.support.clocks import ManualClock
from tests.support.command_line import CommandLine
from tests.support.trees import create_node_trees
from tests.tenants.support import Api, run_tenant_service


def read_rows(admin: Api, path: str) -> list[str]:
    """Return the HTML of each table row on a status page, without the heading rows."""
    page = admin.get(f"/status{path}").body.decode()
    return [row for row in re.findall(r"<tr\b.*?</tr>", page, re.DOTALL) if 'scope="row"' in row]


@pytest.mark.slow
def test_one_unsynced_rule_does_not_hide_drift(cli: CommandLine, tmp_path: Path) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", *"1234567")
    cli("sync", "--from", nodes_dir)
    cli("override", "set", "debug=true", "--all")
    edit_node_file(nodes_dir, "7")
    cli("watch")
    (drift_note,) = [line for line in cli("status").err.splitlines() if "changed" in line]
    assert "node 7" in drift_note
    with run_tenant_service(cli.state) as (admin, _):
        drifted, pending = read_rows(admin, "/environments/5/findings?limit=2")
        assert 'class="tag drifted"' in drifted
        assert 'class="tag pending"' in pending
        assert "1,2,3,4,5,6,7" in pending
        assert len(admin.get("/environments/5/findings?limit=2").json["findings"]) == 2
        assert len(read_rows(admin, "/environments/5/findings?text=node+5")) == 1
        (environment,) = read_rows(admin, "")
        assert re.findall(r"\d of 7 \w+", environment) == ["7 of 7 pending", "1 of 7 drifted"]
        cli("sync")
        assert sum(">pending<" in row for row in read_rows(admin, "/environments/5/findings")) == 1


def test_command_for_a_large_group_of_drifted_nodes_does_not_affect_other_nodes() -> None:
    node_ids = [str(number) for number in range(30)]
    drift = Finding(1, FindingKind.DRIFT, "edited")
    assert all(command.endswith(",".join(node_ids)) for command in suggest_commands(drift, 1, node_ids))
    assert list(suggest_commands("pending", 1, node_ids)) == ["configdb-sync sync --env 1"]


@pytest.mark.slow
def test_each_raw_override_shows_its_author(cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """All three keys are in one document, and the first change has moved to the archive."""
    monkeypatch.setattr("configdb_sync.core.overrides.model.rule_set.MAX_HISTORY", 2)
    cli("sync", "--from", create_node_trees(tmp_path / "trees", "1"))
    for author, key in (("ann", "a"), ("bob", "b"), ("eve", "c")):
        with Workspace(cli.state, author=author) as workspace:
            workspace.environment(5).config.override({key: 1}, data_source="globals", node=1, new_key=True)
    with run_tenant_service(cli.state) as (admin, _):
        for page in ("overrides", "nodes/1"):
            cells = re.findall(r'"Set by">(.*?)</bdi>', "".join(read_rows(admin, f"/environments/5/{page}")))
            assert [re.sub("<.*?>", "", cell) for cell in cells] == ["ann", "bob", "eve"]
    assert "  by bob, " in cli("override", "list", "--details").out


@pytest.mark.slow
@pytest.mark.parametrize("output_format", ["text", "markdown"])
def test_unused_data_sources_are_counted_instead_of_listed(
    cli: CommandLine, tmp_path: Path, output_format: str
) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    outputs = [cli(command, "--from", nodes_dir, "--format", output_format).out for command in ("plan", "sync")]
    outputs.append(cli("tenant", "show", "admin", "--env", 5).out)
    for output in outputs:
        assert "globals" in output
        assert "old_admin_user" not in output
        assert re.search(r"\d+ (more that are not in use|data sources with no synced file)", output)
    assert "old_admin_user" in cli("tenant", "show", "admin", "--env", 5, "--format", "json").out
    cli("tenant", "create", "blue")
    assert "old_admin_user" in cli("tenant", "move", "admin", "blue", "--dry-run").out
    assert re.search(r"\d+ data sources", cli("tenant", "move", "admin", "blue").out)


@pytest.mark.slow
def test_watch_does_not_repeat_the_key_of_a_finding(cli: CommandLine, tmp_path: Path) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    with Workspace(cli.state, clock=ManualClock()) as workspace:
        environment = workspace.environment(5, source=nodes_dir)
        environment.sync()
        environment.overrides.set("debug", True, node=1, duration="1h")
        environment.sync()
    (line,) = [line for line in cli("watch").out.splitlines() if "override-expired" in line]
    assert line.count("debug") == 1
