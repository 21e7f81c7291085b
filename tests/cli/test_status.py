"""``configdb-sync status``: the table, JSON, the single-file page and the summary, without a running service."""

import re
import shutil
import stat
from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.operations.status.render import html, single_file
from tests.operations.status.filled_environment import create_environment_records
from tests.support.command_line import CommandLine

CLOUD = Path(__file__).resolve().parents[2] / "examples/small-cloud"


@pytest.fixture(scope="module")
def synced_cli(tmp_path_factory: pytest.TempPathFactory) -> CommandLine:
    """A synced environment with one rule. Tests must not change it."""
    directory = tmp_path_factory.mktemp("synced")
    cli = CommandLine(directory / "state")
    shutil.copytree(CLOUD, directory / "cloud", symlinks=True)
    assert cli("sync", "--env", 1, "--from", directory / "cloud").code == 0
    options = ("--env", 1, "--node", "2", "--data-source", "astute")
    assert cli("override", "set", *options, "debug=true").code == 0
    return cli


@pytest.mark.slow
def test_page_shows_the_levels_of_the_last_sync(cli: CommandLine, tmp_path: Path) -> None:
    shutil.copytree(CLOUD, tmp_path / "cloud", symlinks=True)
    levels = "cluster=c%{deployment_id},nodes=n-%{uid}"
    assert cli("sync", "--env", 1, "--from", tmp_path / "cloud", "--levels", levels).code == 0
    page = tmp_path / "status.html"
    assert cli("status", "--html", page).code == 0
    assert "cluster=c1,nodes=n-2" in page.read_text().replace("/", ",").replace("&#x3D;", "=")


@pytest.mark.slow
def test_table_and_page_say_that_there_is_no_status_before_the_first_run(cli: CommandLine, tmp_path: Path) -> None:
    page = tmp_path / "status.html"
    result = cli("status", "--html", page)
    assert (result.code, result.out) == (0, "No environment has a status yet.\n")
    assert str(page) in result.err
    assert "No environment has a status" in page.read_text()


@pytest.mark.slow
def test_table_and_json_show_the_last_run(synced_cli: CommandLine) -> None:
    result = synced_cli("status")
    headings, row = result.out.splitlines()
    assert " ".join(headings.split()) == "env status nodes findings pending not deployed deployed last run"
    assert re.fullmatch(r"1 +BUILD +3 +0 +1 +0 +0 +\d{4}-\d\d-\d\d \d\d:\d\d", row)
    (environment,) = synced_cli("status", "--format", "json", "--env", 1).json["environments"]
    assert (environment["environment"], environment["last_run"]["outcome"]) == (1, "OK")
    assert environment["tenants"][0]["tenant"] == "admin"


@pytest.mark.slow
def test_unknown_environment_is_an_error(synced_cli: CommandLine, tmp_path: Path) -> None:
    result = synced_cli("status", "--env", 9, "--html", tmp_path / "status.html")
    assert result.code == ExitCode.USAGE
    assert "environment 9 has no status" in result.err
    assert not (tmp_path / "status.html").exists()


@pytest.mark.slow
def test_page_has_mode_0600_shows_all_documents_and_masks_secrets(synced_cli: CommandLine, tmp_path: Path) -> None:
    page = tmp_path / "status.html"
    page.write_text("old")
    page.chmod(0o644)
    assert synced_cli("status", "--html", page).code == 0
    assert stat.S_IMODE(page.stat().st_mode) == 0o600
    text = page.read_text()
    assert text.count("<details ") == 9, "a small environment is shown completely"
    assert text.index("1 overridden") < text.index("keys</span>"), "overridden documents come first"
    assert html.build_security_policy(is_served_over_http=False) in text.replace("&#39;", "'")
    secrets = re.findall(r"password: '?([\w-]+)", (CLOUD / "node-2/etc/fuel/cluster/1/astute.yaml").read_text())
    assert secrets
    assert [secret for secret in secrets if secret in text] == []
    assert [path.name for path in tmp_path.iterdir() if path.name.startswith(".status")] == []


@pytest.mark.slow
@pytest.mark.parametrize("name", ["no/such/directory.html", "."])
def test_unwritable_page_is_an_error(synced_cli: CommandLine, tmp_path: Path, name: str) -> None:
    result = synced_cli("status", "--html", tmp_path / name)
    assert result.code == ExitCode.USAGE
    assert "--html" in result.err


@pytest.mark.slow
def test_large_environment_is_truncated_with_a_note(
    synced_cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(single_file, "MAX_DOCUMENTS", 2)
    page = tmp_path / "status.html"
    assert synced_cli("status", "--html", page).code == 0
    text = page.read_text()
    assert text.count("<details ") == 2
    assert "7 more documents are omitted" in text


def test_page_works_without_configdb(tmp_path: Path, cli: CommandLine, monkeypatch: pytest.MonkeyPatch) -> None:
    create_environment_records(cli.state, 7, 3)
    page = tmp_path / "status.html"
    monkeypatch.setenv("CONFIGDB_SYNC_CONFIGDB", "http://127.0.0.1:1")
    assert cli("status", "--html", page).code == 0
    text = page.read_text()
    assert "Cannot read from ConfigDB" in text
    assert "node-3.cloud.example.com" in text
    assert "the file changed" in text


@pytest.mark.slow
def test_page_works_with_tuning_box(cli: CommandLine, tmp_path: Path) -> None:
    """With tuning-box, overrides are read from the documents, and there are no versions."""
    cli.mimics_tuning_box = True
    shutil.copytree(CLOUD, tmp_path / "cloud", symlinks=True)
    assert cli("sync", "--env", 1, "--from", tmp_path / "cloud").code == 0
    options = ("--env", 1, "--level", "nodes=2", "--data-source", "astute", "--key", "debug")
    assert cli("config", "override", *options, "--value", "true", "--type", "bool").code == 0
    page = tmp_path / "status.html"
    assert cli("status", "--html", page).code == 0
    text = page.read_text()
    assert "Cannot read from ConfigDB" not in text
    assert text.count("<details ") == 9
    assert "1 overridden" in text


@pytest.mark.slow
def test_history_is_limited_by_count_or_age(cli: CommandLine) -> None:
    create_environment_records(cli.state, 7, 1, run_count=30)
    assert len(cli("history", "list", "--format", "json").json["entries"]) == 20
    assert cli("history", "list", "--since", "1h", "--format", "json").json["entries"] == []
    assert len(cli("history", "list", "--since", "9999w", "--format", "json").json["entries"]) == 30
    assert len(cli("history", "list", "--since", "9999w", "--limit", 3, "--format", "json").json["entries"]) == 3
    for options in (("--since", "soon"), ("--since", "7")):
        result = cli("history", "list", *options)
        assert result.code == ExitCode.USAGE
        assert "--since" in result.err


def test_env_setting_selects_the_environment(cli: CommandLine, monkeypatch: pytest.MonkeyPatch) -> None:
    create_environment_records(cli.state, 7, 1)
    monkeypatch.setenv("CONFIGDB_SYNC_ENV", "8")
    assert "environment 8" in cli("status").err
    assert cli("status", "--env", 7).code == 0
