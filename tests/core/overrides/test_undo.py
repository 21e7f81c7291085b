"""One log of runs and changes, and undo."""

from dataclasses import asdict

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.history.undo import UndoConflictError
from tests.support.cloud import Cloud

sqlite_only = pytest.mark.parametrize("server", ["sqlite"])


@pytest.mark.slow
def test_undo_restores_reason_author_and_expiry(cloud: Cloud) -> None:
    (original_status,) = cloud.env.overrides.set("workers", 4, node=2, duration="8h", reason="ticket 1").statuses
    cloud.sync()
    cloud.clock.sleep(3600)
    cloud.env.overrides.unset("workers", node=2)
    cloud.sync()
    assert cloud.cli("history", "undo", "last").code == ExitCode.OK
    cloud.sync()
    (restored_status,) = cloud.env.overrides.list()
    assert asdict(restored_status.override) == asdict(original_status.override)
    assert cloud.read_key("workers") == [2, 4]
    cloud.clock.sleep(7 * 3600)
    cloud.sync()
    assert cloud.read_key("workers") == [2, 2]


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite", "postgresql"])
def test_undo_of_a_raw_change_reverses_only_its_keys(cloud: Cloud) -> None:
    cloud.put_overrides(1, "astute", {"workers": 3})
    cloud.env.config.override({"workers": 4}, node=[1, 2])
    cloud.env.config.override({"extra": "LARGE"}, data_source="astute", node=2, new_key=True)
    cloud.env.history.undo(2)  # The first change is the adoption.
    assert [cloud.read_overrides(1), cloud.read_overrides(2)] == [{"workers": 3}, {"extra": "LARGE"}]
    with pytest.raises(UndoConflictError, match="already undone by change 4"):
        cloud.env.history.undo(2)
    cloud.env.history.undo()
    assert cloud.read_overrides(1) == {"workers": 4}


@pytest.mark.slow
@sqlite_only
def test_change_shows_its_reason_once(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=2, reason="ticket 1")
    assert cloud.cli("history", "show", "1").out.count("ticket 1") == 1


@pytest.mark.slow
@sqlite_only
def test_undo_conflict_names_the_later_change_of_the_same_rule(cloud: Cloud) -> None:
    for key, value in (("workers", 4), ("workers", 5), ("nova.port", 2)):
        cloud.env.overrides.set(key, value, all_nodes=True)
    cloud.command_line.pop_writes()
    with pytest.raises(UndoConflictError, match="by change 2"):
        cloud.env.history.undo(1)
    assert cloud.env.history.undo(2, dry_run=True).value_changes[0].after == 4
    assert cloud.command_line.pop_writes() == []
    cloud.env.history.undo(2)
    cloud.env.history.undo(1)
    assert [status.key for status in cloud.env.overrides.list()] == [("nova", "port")]


@pytest.mark.slow
@sqlite_only
def test_undo_is_rejected_if_another_tool_changed_the_key_since(cloud: Cloud) -> None:
    cloud.env.config.override({"workers": 4}, node=[1, 2])
    cloud.put_overrides(2, "astute", {"workers": 5})
    cloud.command_line.pop_writes()
    with pytest.raises(UndoConflictError, match="another tool"):
        cloud.env.history.undo()
    assert cloud.command_line.pop_writes() == []


@pytest.mark.parametrize("server", ["sqlite"])
def test_raw_change_can_be_undone_without_versions(cloud: Cloud) -> None:
    cloud.command_line.mimics_tuning_box = True
    cloud.put_overrides(2, "astute", {"workers": 3})
    cloud.env.config.override({"workers": 4}, node=2)
    cloud.env.history.undo()
    assert cloud.read_overrides(2) == {"workers": 3}


@sqlite_only
def test_undo_reports_that_a_restored_rule_has_expired(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=2, duration="1h")
    cloud.env.overrides.unset("workers", node=2)
    cloud.clock.sleep(7200)
    assert "expired" in cloud.cli("history", "undo", "last").out
    assert cloud.read_overrides(2) == {}


@pytest.mark.slow
@sqlite_only
def test_a_command_cannot_shorten_the_shared_history(cloud: Cloud) -> None:
    for workers in (3, 4):
        cloud.env.overrides.set("workers", workers, node=2)
    assert cloud.cli("override", "set", "workers=5", "--node", 2, "--keep-versions", 1).code == ExitCode.USAGE
    cloud.add_master().env.overrides.set("workers", 5, node=2)
    entries = cloud.cli("history", "list", "-f", "json").json["entries"]
    assert [entry["id"] for entry in entries if entry["type"] == "change"] == ["3", "2", "1"]


@pytest.mark.slow
@sqlite_only
def test_log_has_one_entry_per_command(cloud: Cloud) -> None:
    for command in ("override set workers=4 nova.port=2 --all", "sync", "config override --node 1,2 --set workers=5"):
        cloud.clock.sleep(3600)
        assert cloud.cli(*command.split()).code == ExitCode.OK
    entries = cloud.cli("history", "list", "-f", "json").json["entries"]
    assert [entry["kind"] for entry in entries] == ["config override", "sync", "set", "sync"]
    for option in (("--since", "90m"), ("--limit", 2)):
        assert cloud.cli("history", "list", *option, "-f", "json").json["entries"] == entries[:2]
    assert [rule["value"] for rule in cloud.cli("history", "show", "last", "-f", "json").json["added"]] == [5, 5]
    result = cloud.cli("history", "undo", entries[1]["id"])
    assert result.code == ExitCode.USAGE
    assert "a sync run cannot be undone" in result.err


@pytest.mark.slow
@sqlite_only
def test_runs_can_be_listed_and_shown_without_configdb_or_an_environment(cloud: Cloud) -> None:
    options = ("--configdb", "http://127.0.0.1:9", "-f", "json")
    listing = cloud.command_line("history", "list", *options)
    (run,) = listing.json["entries"]
    assert listing.err.count("changes are not listed") == 1
    for entry_id in (run["id"][:12], "last"):
        assert cloud.command_line("history", "show", entry_id, *options).json["id"] == run["id"]
