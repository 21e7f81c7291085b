"""A running tenant service with a synced environment that contains hostile names and values."""

import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api import Workspace
from configdb_sync.basics.common.exit_codes import ExitCode
from tests.support.command_line import CommandLine
from tests.tenants.support import Api, read_public_port, run_tenant_service

CLOUD = Path(__file__).resolve().parents[3] / "examples/small-cloud"
SCRIPT = "<script>document.title='owned'</script>"
BIDI_TEXT = "\u202eabc\u202c\u200f"
HOSTILE_VALUES: dict[str, Any] = {
    "script": SCRIPT,
    "attribute": "\"><img src=x onerror=alert(1)> ' onmouseover='x",
    "long": "y" * 20_000,
    "bidi": BIDI_TEXT,
    "controls": "a\x01b\x1b[31m\r\n\tc\x7f",
    SCRIPT: "a key",
    "entity": "&lt;b&gt;&amp;nbsp;",
    "template": "{{ 7 * 7 }}{% raw %}",
    "db_password": "CANARY-1234",
    "list": [SCRIPT, {"x": None}],
}
TENANT = "<b>T'\u202e&amp;<img src=x>"
SOURCE = "plugins/<i>x&y"


@dataclass(frozen=True)
class StatusSite:
    """A running service with its two endpoints and its state directory."""

    admin: Api
    public: Api
    state: Path

    @property
    def command_line(self) -> CommandLine:
        return CommandLine(self.state)

    def get_tenant_token(self, tenant: str) -> str:
        return self.command_line("tenant", "token", tenant).out.strip()


def populate_state(state_dir: Path, nodes_dir: Path) -> None:
    """Sync twice with an override in between, then add a hostile override and let the watch find it."""
    cli = CommandLine(state_dir)
    shutil.copytree(CLOUD, nodes_dir, symlinks=True)
    (nodes_dir / "node-1/etc/hiera/plugins").mkdir(exist_ok=True, parents=True)
    (nodes_dir / "node-1/etc/hiera" / f"{SOURCE}.yaml").write_text("a: 1\n")
    sync_command = ("sync", "--env", 1, "--from", nodes_dir)
    override_target = ("--env", 1, "--node", "2", "--data-source", "globals")
    debug_override = ("debug=true", "--reason", SCRIPT, "--for", "8h")
    for arguments in (sync_command, ("override", "set", *override_target, *debug_override), sync_command):
        result = cli(*arguments)
        assert result.code == 0, result.err
    with Workspace(state_dir) as workspace:
        workspace.environment(1).overrides.set("hostile", HOSTILE_VALUES, node=2, data_source="globals", new_key=True)
    assert cli("watch", "--env", 1, "--from", nodes_dir, "--no-notify").code == ExitCode.DRIFT
    cli("tenant", "create", TENANT)
    assert cli("tenant", "move", "admin", TENANT, "--env", 1, "--data-source", SOURCE).code == 0


@pytest.fixture(scope="package")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[StatusSite]:
    directory = tmp_path_factory.mktemp("pages")
    state = directory / "state"
    populate_state(state, directory / "cloud")
    with run_tenant_service(state, "--public", "127.0.0.1:0") as (admin, process):
        yield StatusSite(admin, Api(read_public_port(process), ""), state)
