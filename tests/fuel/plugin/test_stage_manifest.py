"""Real Puppet runs the stage and the environment of its own command line, and waits for no restart."""

import os
import subprocess
import time
from pathlib import Path

import pytest

from tests.fuel.plugin.conftest import ROOT
from tests.fuel.plugin.tasks import DIRECTORY, STAGES, TASKS
from tests.support.waiting import wait_until

pytestmark = pytest.mark.needs("puppet")


@pytest.fixture
def plugin(tmp_path: Path) -> Path:
    """A plugin whose launchers note their arguments. The command also waits until it has read the pipe ``go``."""
    scripts = tmp_path / "plugin-0.1/deployment_scripts"
    scripts.mkdir(parents=True)
    manifest = (ROOT / "deployment_scripts/stage.pp").read_text(encoding="utf-8")
    (scripts / "stage.pp").write_text(manifest.replace("/var/log/configdb-sync", str(tmp_path / "log")))
    os.mkfifo(tmp_path / "go")
    (scripts / "upload_data_to_configdb").write_text(f'#!/bin/sh\necho "ok: $*"\n! test -e {tmp_path}/fail\n')
    (scripts / "configdb-sync").write_text(f'#!/bin/sh\ntouch {tmp_path}/started\ncat {tmp_path}/go\necho "$*"\n')
    for name in ("upload_data_to_configdb", "configdb-sync"):
        (scripts / name).chmod(0o755)
    return scripts.parent


def apply_stage(plugin: Path, stage: str, environment: str) -> subprocess.CompletedProcess[str]:
    """Run a task's manifest with its module path, as Astute's agent does."""
    parameters = TASKS[STAGES[stage]]["parameters"]
    manifest, modules = (
        parameters[name].replace(f"/{DIRECTORY}", str(plugin)).replace("{CLUSTER_ID}", environment)
        for name in ("puppet_manifest", "puppet_modules")
    )
    directories = [
        f"--{name}={plugin.parent}/puppet-{name}" for name in ("confdir", "vardir", "codedir", "logdir", "rundir")
    ]
    summary_option = f"--lastrunfile={plugin.parent}/summary.yaml"
    command = ["puppet", "apply", manifest, f"--modulepath={modules}", summary_option, *directories]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def test_stage_gets_its_environment_and_its_failure_fails_the_task(plugin: Path) -> None:
    (plugin.parent / "fail").touch()
    process = apply_stage(plugin, "main", "12")
    assert "ok: --stage main --env 12" in process.stdout
    assert "returned 1 instead of" in process.stderr


@pytest.mark.parametrize("locale", ["C", "xx_XX.UTF-8"])
def test_stage_may_print_any_character_in_any_locale(
    plugin: Path, locale: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    (plugin / "deployment_scripts/upload_data_to_configdb").write_text("#!/bin/sh\necho 'ok: größe…'\n")
    monkeypatch.setenv("LC_ALL", locale)
    process = apply_stage(plugin, "main", "7")
    assert ("ok: größe…" in process.stdout, "Exec[" in process.stderr) == (True, False)


def test_puppet_outlives_its_summary(plugin: Path) -> None:
    """Fuel 9 reports a failure if Puppet exits right after its summary. A slow machine only widens the gap."""
    process = apply_stage(plugin, "pre", "7")
    summary_age = time.time() - (plugin.parent / "summary.yaml").stat().st_mtime
    assert process.returncode == 0
    assert summary_age >= 1


def test_last_stage_ends_before_the_new_nodes_are_finished(plugin: Path) -> None:
    assert "ok: --stage post --env 7" in apply_stage(plugin, "post", "7").stdout
    log = plugin.parent / "log/new-nodes.log"
    assert log.parent.stat().st_mode & 0o777 == 0o700, "the missing directory has been created"
    (plugin.parent / "go").write_text("")
    wait_until(lambda: log.read_text() == "admin finish-nodes --from mcollective --env 7\n")


def test_new_nodes_are_finished_even_if_the_log_cannot_be_written(plugin: Path) -> None:
    (plugin.parent / "log/new-nodes.log").mkdir(parents=True)
    process = apply_stage(plugin, "post", "7")
    wait_until((plugin.parent / "started").exists)
    (plugin.parent / "go").write_text("")
    assert ("without a log" in process.stdout, "Exec[" in process.stderr) == (True, False)


def test_environment_that_nailgun_has_not_expanded_runs_nothing(plugin: Path) -> None:
    process = apply_stage(plugin, "pre", "{CLUSTER_ID}")
    assert (process.returncode, "ok:" in process.stdout) == (1, False)
