"""``status`` shows why a stage failed, even if its sync never started."""

from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.infrastructure.store.runs import NO_SOURCE, RunJournal, RunStore
from tests.core.sync.master import ENV, Master
from tests.support.command_line import CommandLine
from tests.support.trees import create_node_trees


@pytest.mark.slow
def test_status_shows_the_cause_until_a_sync_succeeds(cli: CommandLine, tmp_path: Path) -> None:
    stage = ("sync", "--stage", "pre", "--env", ENV, "--from", tmp_path / "nodes")

    def fail(*options: object) -> str:
        assert cli(*stage, *options).code != 0
        status = cli("status", "--exit-code")
        assert status.code == ExitCode.PARTIAL
        return status.err

    assert "the pre stage failed: cannot list" in fail()
    create_node_trees(tmp_path / "nodes", "1")
    assert cli(*stage).code == cli("status", "--exit-code").code == 0
    assert "not a valid template" in fail("--levels", "hosts=%{uid")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("configdb_sync.api.wiring.runs.open_source", Mock(side_effect=KeyError("hunter2")))
        output = fail() + cli("history", "show", "last").out
    assert "internal error: KeyError" in output
    assert "hunter2" not in output
    assert cli("sync").code == cli("status", "--exit-code").code == 0


def test_failed_start_neither_displaces_the_active_run_nor_counts_as_a_stage(master: Master) -> None:
    info = replace(master.build_session().info, source=NO_SOURCE, stage="main")
    journal, runs = RunJournal(master.database, info, master.clock), RunStore(master.database, master.clock)
    master.sync_with("run-started", lambda: journal.record_failed_start(ExitCode.BUSY, {}))
    assert [run.outcome for run in runs.list_recent(ENV)] == ["OK", "BUSY"]
    assert runs.list_stages(ENV) == []
