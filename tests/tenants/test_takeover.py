"""Taking over from an older plugin: the data in ConfigDB is kept, and conflicts are left to the operator."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.basics.common.exit_codes import ExitCode
from tests.support.command_line import CommandLine
from tests.support.trees import create_node_trees


def read_documents(nodes_dir: Path, node: str) -> dict[str, dict[str, Any]]:
    paths = {"astute": "etc/fuel/cluster/5/astute.yaml", "globals": "etc/hiera/globals.yaml"}
    return {name: yaml.safe_load((nodes_dir / f"node-{node}" / path).read_text()) for name, path in paths.items()}


@pytest.mark.slow
def test_sync_takes_over_an_environment_that_an_older_plugin_created(cli: CommandLine, tmp_path: Path) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2")
    cli.state.mkdir(mode=0o700)
    with connect_embedded(f"sqlite:///{cli.state / 'configdb.sqlite'}") as client:
        component = client.create_component("legacy", ["astute", "globals"])
        environment = client.create_environment(5, [component.id], ["nodes"])
        definition_ids = {name: definition.id for name, definition in client.get_definitions(environment).items()}
        for node in ("1", "2"):
            documents = read_documents(nodes_dir, node)
            if node == "2":
                documents["astute"]["nova"]["workers"] = 99
            for name, document in documents.items():
                client.put_values(5, (("nodes", node),), definition_ids[name], document)
        client.put_overrides(5, (("nodes", "1"),), definition_ids["globals"], {"use_syslog": False})
    cli.pop_writes()
    sync_command = ("sync", "--env", 5, "--from", nodes_dir)
    result = cli(*sync_command)
    assert result.code == ExitCode.OK
    assert "~ nova.workers: 99 -> 4" in result.out
    assert "1 document uploaded, 1 file written" in result.out
    assert read_documents(nodes_dir, "1")["globals"]["use_syslog"] is False
    assert "astute, globals" in cli("tenant", "adopt", "admin", "--env", 5).out
    cli.pop_writes()
    assert cli(*sync_command).code == ExitCode.OK
    assert cli.pop_writes() == []
