"""The installation on which the recovery commands are tried."""

import shutil
from dataclasses import dataclass
from pathlib import Path

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.settings.state_directory import StateDirectory
from configdb_sync.infrastructure.store import keyring
from tests.support.command_line import CommandLine, Result
from tests.support.trees import add_large_block, create_node_trees


@dataclass(frozen=True)
class Installation:
    """A directory with ``state``, ``nodes``, ``keys``, ``good.tgz`` and ``good-dump``."""

    root: Path
    cli: CommandLine

    @property
    def state(self) -> Path:
        return self.cli.state

    @property
    def key_file(self) -> Path:
        return self.root / "keys"

    def run(self, command: str) -> Result:
        """Run a command in which ROOT stands for the directory. The output is not wrapped."""
        result = self.cli(*command.replace("ROOT", str(self.root)).split())
        return Result(result.code, " ".join(result.out.split()), " ".join(result.err.split()))

    def run_ok(self, command: str) -> str:
        result = self.run(command)
        assert result.code == ExitCode.OK, f"{command}: {result.out} {result.err}"
        return result.out


def create_installation(installation: Installation) -> None:
    """Sync three nodes with an override, remove the third, delete a tenant, and create a backup and a dump."""
    nodes = create_node_trees(installation.root / "nodes", "1", "2", "3")
    add_large_block(nodes / "node-1/etc/hiera/globals.yaml")
    keyring.create_key_file(installation.key_file)
    for command in (
        "sync --env 5 --from ROOT/nodes",
        "override set nova.debug=true --node 2",
        "sync",
        "tenant create acme",
        "tenant delete acme",
    ):
        installation.run_ok(command)
    shutil.rmtree(nodes / "node-3")
    state = StateDirectory(installation.state)
    for create_secret in (state.read_token, state.read_tenants_token, state.read_tenants_key, state.read_mask_key):
        create_secret()
    installation.run_ok("admin backup ROOT/good.tgz")
    installation.run_ok("admin dump ROOT/good-dump")
