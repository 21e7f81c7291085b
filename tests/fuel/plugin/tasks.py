"""Configure and run the plugin's tasks in a jail, as Fuel and Astute do."""

import subprocess
from typing import Any

import yaml

from tests.fuel.plugin.conftest import ROOT
from tests.fuel.plugin.jail import Jail
from tests.support.deployment_data import serialize_environment, serialize_plugin, write_yaml

DIRECTORY = "var/www/nailgun/plugins/configdb-sync-0.1"
TASKS = {task["id"]: task for task in yaml.safe_load((ROOT / "deployment_tasks.yaml").read_text())}
STAGES = {
    "pre": "upload_data_to_configdb_pre",
    "main": "upload_data_to_configdb",
    "post": "upload_data_to_configdb_post",
}


def enable_plugin(
    master: Jail,
    path: str,
    env: int,
    base: dict[str, Any] | None = None,
    metadata: dict[str, str] | None = None,
    **values: Any,
) -> None:
    """Write the environment's deployment data on the master, with the plugin enabled."""
    data = (base or serialize_environment(env)) | {"configdb-sync": serialize_plugin(values, metadata)}
    write_yaml(master.root / path, data | {"master_ip": "127.0.0.1"})


def build_task_command(stage: str, env: int) -> str:
    """Return the command that ``stage.pp`` runs. ``test_stage_manifest.py`` checks that with Puppet."""
    directory = TASKS[STAGES[stage]]["parameters"]["cwd"]
    return f"cd {directory} && {directory}/deployment_scripts/upload_data_to_configdb --stage {stage} --env {env}"


def run_stage(master: Jail, stage: str, env: int, *options: str) -> subprocess.CompletedProcess[str]:
    """Run a stage as Astute does."""
    return master.run(" ".join([build_task_command(stage, env), *options]))


def write_settings(master: Jail, text: str) -> None:
    (master.root / "etc/configdb-sync").mkdir(mode=0o700, exist_ok=True)
    file = master.root / "etc/configdb-sync/settings.yaml"
    file.touch(mode=0o600)
    file.write_text(text)
