"""Secrets appear in no output, report, log or argument list, and only in the rows that store values."""

import os
from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.failpoints import VARIABLE
from tests.support import processes
from tests.support.canaries import iter_cells
from tests.support.command_line import CommandLine

pytestmark = pytest.mark.slow

CANARY = "CANARY"


@pytest.mark.parametrize("is_tuning_box", [False, True], ids=["embedded", "tuning-box"])
def test_secrets_are_never_revealed(cli: CommandLine, tmp_path: Path, nodes_dir: Path, *, is_tuning_box: bool) -> None:
    cli.mimics_tuning_box = is_tuning_box
    state_dir, outputs = cli.state, []
    source_options = ("--env", 5, "--from", nodes_dir)

    def run_and_collect_output(*arguments: object) -> int:
        result = cli(*arguments)
        outputs.append(result.out + result.err)
        return result.code

    def run_in_all_formats(command: str) -> None:
        for output_format, extension in (("text", "txt"), ("json", "json"), ("markdown", "md")):
            path = tmp_path / f"{command}.{extension}"
            run_and_collect_output(command, *source_options, "--format", output_format, "--report", path)
            outputs.append(path.read_text())

    assert run_and_collect_output("sync", *source_options) == 0
    astute = nodes_dir / "node-1/etc/fuel/cluster/5/astute.yaml"
    astute.write_text(astute.read_text().replace("CANARY-old", "CANARY-8a1"))
    (nodes_dir / "node-2/etc/hiera/globals.yaml").write_text("password: CANARY-x\nbroken: [CANARY-y\n")
    (nodes_dir / "node-3/etc/hiera/globals.yaml").write_text("# CANARY-z\n")
    secret_file = tmp_path / "secret"
    secret_file.write_text("CANARY-override")
    assignment = ("--env", 5, "-r", "astute", "--level", "nodes=1", "--key", "nova.db_password", "--type", "str")
    assert run_and_collect_output("config", "override", *assignment, "--value-file", secret_file) == 0
    run_in_all_formats("plan")
    assert run_and_collect_output("sync", *source_options, "--stage", "main") == ExitCode.OK
    run_in_all_formats("sync")
    run_and_collect_output("sync", *source_options, "--digest", "0" * 16)
    astute.write_text(astute.read_text().replace("workers: 4", "workers: 5"))
    killed_run = processes.run(state_dir, "sync", *source_options, **{VARIABLE: "after-upload"})
    assert killed_run.returncode < 0
    outputs.append(killed_run.stdout + killed_run.stderr)
    for options in (("list",), ("show", "1"), ("show", "last"), ("show", "last", "--format", "json")):
        assert run_and_collect_output("history", *options) == 0
    all_output = "\n".join(outputs)
    assert CANARY not in all_output
    assert "db_password" in all_output
    assert "<masked" in all_output
    cells = list(iter_cells(state_dir / "configdb-sync.sqlite"))
    assert len({name for name, _ in cells}) > 20
    # The records of overridden keys, and the versions that a hold copies, must have the real values.
    assert {name for name, raw in cells if CANARY.encode() in raw} == {"records.body", "override_versions.body"}
    for path in state_dir.iterdir():
        assert path.stat().st_mode & 0o077 == 0
        if "sqlite" not in path.name:
            assert CANARY.encode() not in path.read_bytes()


def test_secrets_are_not_in_process_arguments(tmp_path: Path, nodes_dir: Path) -> None:
    """A sync starts no other programs, so only its own command line must be checked."""
    process = processes.start(
        tmp_path / "state", "sync", "--env", 5, "--from", nodes_dir, **{VARIABLE: "after-upload:1:STOP"}
    )
    try:
        assert process.stdout is not None

        os.waitpid(process.pid, os.WUNTRACED)
        children = Path(f"/proc/{process.pid}/task/{process.pid}/children")
        assert not children.exists() or children.read_text() == ""
        assert CANARY.encode() not in Path(f"/proc/{process.pid}/cmdline").read_bytes()
        assert CANARY.encode() not in Path(f"/proc/{process.pid}/environ").read_bytes()
    finally:
        process.kill()
        process.communicate()
