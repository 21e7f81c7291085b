"""A service with an environment that a real run made, with what is hostile in it, and both endpoints' pages."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api import Workspace
from configdb_sync.common.exit_codes import ExitCode
from tests.support.product import Product
from tests.tenants.support import Api, read_public_port, run_tenant_service

CLOUD = Path(__file__).resolve().parents[2] / "examples/small-cloud"
SCRIPT = "<script>document.title='owned'</script>"
BIDI_TEXT = "\u202eabc\u202c\u200f"
HOSTILE: dict[str, Any] = {
    "script": SCRIPT,
    "attribute": "\"><img src=x onerror=alert(1)> ' onmouseover='x",
    "long": "y" * 1_000_000,
    "turned": BIDI_TEXT,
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
    """A running service: its endpoints, its state directory, and the commands on it."""

    admin: Api
    public: Api
    state: Path

    @property
    def product(self) -> Product:
        return Product(self.state)

    def get_tenant_token(self, tenant: str) -> str:
        return self.product("tenant", "token", tenant).out.strip()


def populate_state(state: Path, cloud: Path) -> None:
    """Two runs, an override between them, overrides that are hostile, and a round of the watch, which finds these."""
    product = Product(state)
    shutil.copytree(CLOUD, cloud, symlinks=True)
    (cloud / "node-1/etc/hiera/plugins").mkdir(exist_ok=True, parents=True)
    (cloud / "node-1/etc/hiera" / f"{SOURCE}.yaml").write_text("a: 1\n")
    run = ("sync", "--env", 1, "--from", cloud)
    where = ("--env", 1, "--node", "2", "--data-source", "globals")
    debug = ("debug=true", "--reason", SCRIPT, "--for", "8h")
    for arguments in (run, ("override", "set", *where, *debug), run):
        result = product(*arguments)
        assert result.code == 0, result.err
    with Workspace(state) as workspace:
        workspace.environment(1).overrides.set("hostile", HOSTILE, node=2, data_source="globals", new_key=True)
    assert product("watch", "--env", 1, "--from", cloud, "--no-notify").code == ExitCode.DRIFT
    product("tenant", "create", TENANT)
    assert product("tenant", "move", "admin", TENANT, "--env", 1, "--data-source", SOURCE).code == 0


@pytest.fixture(scope="package")
def shown(tmp_path_factory: pytest.TempPathFactory) -> Iterator[StatusSite]:
    directory = tmp_path_factory.mktemp("pages")
    state = directory / "state"
    populate_state(state, directory / "cloud")
    with run_tenant_service(state, "--public", "127.0.0.1:0", "--public-page") as (admin, process):
        yield StatusSite(admin, Api(read_public_port(process), ""), state)
