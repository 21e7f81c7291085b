"""Removing all overrides at once, and --sync on the commands that change overrides."""

from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.errors import PlanChangedError
from tests.support.cloud import Cloud
from tests.support.command_line import snapshot_contents

sqlite_only = pytest.mark.parametrize("server", ["sqlite"])


@pytest.mark.sample("sqlite", "tuning-box")
@pytest.mark.slow
def test_clear_removes_rules_and_raw_overrides_in_one_change(cloud: Cloud) -> None:
    original_files = snapshot_contents(cloud.root)
    cloud.env.overrides.set("workers", 4, all_nodes=True)
    cloud.env.overrides.set("workers", 5, node=2, duration="8h")
    cloud.env.overrides.set("nova.conf:DEFAULT/debug", True, role="compute")
    cloud.put_overrides(None, "astute", {"everywhere": 1})
    cloud.env.config.override({"extra": 1}, data_source="astute", node=2, new_key=True)
    cloud.sync()
    overridden_files = snapshot_contents(cloud.root)

    preview = cloud.cli("override", "clear", "--dry-run")
    assert all(key in preview.out for key in ("workers", "nova.conf:DEFAULT/debug", "everywhere", "extra"))
    assert len(cloud.env.overrides.list()) == 5

    assert cloud.cli("override", "clear", "--yes", "--sync").code == ExitCode.OK
    assert snapshot_contents(cloud.root) == original_files
    assert "has no overrides" in cloud.cli("override", "list").out
    assert "has no overrides" in cloud.cli("override", "clear").out

    assert cloud.cli("history", "undo", "last", "--sync").code == ExitCode.OK
    assert snapshot_contents(cloud.root) == overridden_files


@sqlite_only
def test_clear_removes_nothing_without_confirmation(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    cloud.env.overrides.set("workers", 4, node=2)
    assert cloud.cli("override", "clear").code == ExitCode.USAGE
    monkeypatch.setattr("configdb_sync.cli.output._is_interactive", lambda: True)
    assert cloud.cli("override", "clear", stdin="n\n").code == ExitCode.PARTIAL
    assert len(cloud.env.overrides.list()) == 1


@sqlite_only
@pytest.mark.parametrize("is_raw", [False, True])
def test_clear_refuses_if_an_override_was_added_after_the_preview(cloud: Cloud, is_raw: bool) -> None:
    cloud.env.overrides.set("workers", 4, node=2)
    preview = cloud.env.overrides.clear(dry_run=True)
    if is_raw:
        cloud.put_overrides(1, "astute", {"workers": 3})
    else:
        cloud.env.overrides.set("workers", 3, node=1)
    with pytest.raises(PlanChangedError):
        cloud.env.overrides.clear(confirmed=preview)
    assert len(cloud.env.overrides.list()) == 2


@pytest.mark.slow
@sqlite_only
def test_sync_option_writes_the_files_after_each_kind_of_change(cloud: Cloud, tmp_path: Path) -> None:
    file = tmp_path / "cloud.yaml"
    file.write_text("version: 1\nname: cloud\noverrides:\n- {node: 2, key: workers, value: 4}\n")
    assert cloud.cli("override", "apply", file, "--sync", "-f", "json").code == ExitCode.USAGE
    for command, values in (
        (f"override apply {file}", [2, 4]),
        ("node replace 2 1", [4, 2]),
        ("config override --node 2 --set workers=6", [4, 6]),
        ("config rm-override --node 2 --key workers", [4, 2]),
    ):
        assert cloud.cli(*command.split(), "--sync").code == ExitCode.OK
        assert cloud.read_key("workers") == values, command
