"""Naming a tenant for an environment that has another owner is never ignored silently."""

import shlex
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from configdb_sync.api import ExitCode, SettingsError
from configdb_sync.basics.common.hints import SUGGESTED_COMMAND
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine

MOVE = "tenant move admin acme --env 5"


@pytest.fixture
def cloud(cli: CommandLine, tmp_path: Path) -> Iterator[Cloud]:
    settings = {**DEFAULT_SETTINGS, "configdb_database": f"sqlite:///{tmp_path}/configdb.sqlite"}
    with closing(Cloud(tmp_path / "nodes", cli, settings)) as cloud:
        cloud.add_node(1)
        cloud.sync()
        yield cloud


def test_python_api_refuses_another_tenant(cloud: Cloud) -> None:
    cloud.settings["tenant"] = "acme"
    env = cloud.env
    for operation in (env.plan, env.sync, env.plan_rollout, env.deploy):
        with pytest.raises(SettingsError, match=MOVE):
            operation()


@pytest.mark.slow
def test_commands_refuse_another_tenant_before_they_change_anything(cloud: Cloud) -> None:
    for command in ("sync", "plan", "deploy --dry-run", "override set workers=3 --all --sync", "node forget"):
        result = cloud.cli(*command.split(), "--tenant", "acme")
        assert (result.code, MOVE in result.err) == (ExitCode.USAGE, True), command
    assert len(cloud.env.history.list().entries) == 1


@pytest.mark.slow
def test_suggested_commands_make_the_flag_name_the_owner(cloud: Cloud, caplog: pytest.LogCaptureFixture) -> None:
    for tenant in ("Bob's team", "admin"):
        for command in SUGGESTED_COMMAND.finditer(cloud.cli("sync", "--tenant", tenant).err):
            assert cloud.cli(*shlex.split(command["arguments"])).code == ExitCode.OK
        assert cloud.cli("sync", "--tenant", tenant).code == cloud.cli("sync").code == ExitCode.OK
        assert cloud.cli("tenant", "show", tenant, "--env", 5).code == ExitCode.OK
    assert "tenant move" not in caplog.text


@pytest.mark.parametrize("options", ["", *(f"--stage {stage} --tenant acme" for stage in ("pre", "main", "post"))])
def test_settings_file_and_stages_only_warn(cloud: Cloud, options: str, caplog: pytest.LogCaptureFixture) -> None:
    cloud.rewrite(1, workers=3)
    cloud.settings["tenant"] = "acme"
    assert cloud.cli("sync", *options.split()).code == ExitCode.OK
    assert MOVE in caplog.text
    assert cloud.read_effective(1)["workers"] == 3


@pytest.mark.slow
def test_new_state_warns_about_the_owner_in_configdb(cloud: Cloud, caplog: pytest.LogCaptureFixture) -> None:
    master = cloud.add_master()
    master.settings["tenant"] = "acme"
    master.sync()
    assert MOVE in caplog.text
