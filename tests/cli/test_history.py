"""The versions of a document, in an environment that no sync created, on an embedded ConfigDB (U17)."""

from __future__ import annotations

import json

import pytest

from configdb_sync.errors import SettingsError
from tests.cli.support import Run


@pytest.fixture
def overridden(run: Run) -> Run:
    """The overrides of the node have three versions."""
    run("config override", "-k", "debug", "-t", "int", "-v", "1", "--reason", "ticket ∑ 5%\nmore")
    run("config override", "-k", "admin.password", "-t", "str", "--value-file", "-", stdin="CANARY-new")
    run("config rm-override", "-k", "debug")
    return run


def test_the_history_knows_who_when_which_run_and_why(overridden: Run) -> None:
    lines = overridden("history list").stdout.splitlines()
    assert [line.split()[0] for line in lines] == ["3", "2", "1"]
    assert "ticket ∑ 5%" in lines[2]
    assert lines[2].endswith("5%\\u000amore")
    found = json.loads(overridden("history list", "-f", "json").stdout)["versions"]
    assert found[2]["comment"].startswith("ticket ∑ 5%")
    assert all(version["run"].startswith("req-") and version["author"] and version["time"] for version in found)
    assert "has no overrides" in overridden("history list", node="47").stdout
    assert len(overridden("history list", "--values").stdout.splitlines()) == 1


def test_a_diff_masks_secrets(overridden: Run) -> None:
    text = overridden("diff").stdout
    assert text.splitlines()[0] == "globals at /nodes/46/, overrides: version 2 to 3"
    assert "- debug: 1" in text
    text = overridden("diff", "--old", "1", "--new", "2").stdout
    assert "CANARY" not in text
    assert "+ admin.password: " in text
    assert "+ debug: 1" in overridden("diff", "--new", "1").stdout
    assert "version 0 to 1" in overridden("diff", "--values").stdout


def test_going_back(overridden: Run) -> None:
    result = overridden("history undo", "last")
    assert "reverted: debug." in result.stdout
    assert result.stderr == ""
    assert json.loads(overridden("config get", "--overrides", "--key", "debug").stdout) == 1
    assert "reverted: admin." in overridden("history undo", "--to", "1", "--reason", "too much").stdout
    assert json.loads(overridden("config get", "--overrides").stdout) == {"debug": 1}
    assert "too much" in overridden("history list").stdout.splitlines()[0]
    assert "nothing to do" in overridden("history undo", "--to", "1").stdout


def test_going_back_before_the_first_override(run: Run) -> None:
    run("config override", "-k", "debug", "-t", "int", "-v", "1")
    run("history undo", "last")
    assert json.loads(run("config get", "--overrides").stdout) == {}


def test_values_go_back_only_when_asked_and_with_a_warning(run: Run) -> None:
    run("config set", "-k", "debug", "-t", "int", "-v", "5")
    assert "next sync overwrites" in run("history undo", "last", "--values").stderr
    assert json.loads(run("config get", "--values", "--key", "debug").stdout) is False


def test_versions_that_are_not_kept(overridden: Run) -> None:
    with pytest.raises(SettingsError, match="globals at /nodes/46/ have no version 99"):
        overridden("history undo", "--to", "99")
    with pytest.raises(SettingsError, match=r"no version 99 \(kept: 3, 2, 1\)"):
        overridden("diff", "--old", "99")
    with pytest.raises(SettingsError, match="no versions"):
        overridden("history undo", "last", node="47")


def test_raw_overrides_are_listed(overridden: Run) -> None:
    overridden("config override", "-k", "region", "-t", "str", "-v", "x", node=None)
    text = overridden.bare("override list", "--env", "7").stdout
    assert text.index("region") < text.index("admin")
    assert "CANARY" not in text
