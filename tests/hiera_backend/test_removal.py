"""``admin hiera-backend remove`` leaves no code, password or data on nodes, without a deployment."""

import os
import shutil
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.errors import NodeError, SettingsError
from configdb_sync.fuel.mcollective.outcomes import Outcome, Reply
from configdb_sync.fuel.nodes.hiera_backend import RemovalRequest, build_removal_program, remove_over_bus
from configdb_sync.fuel.nodes.remote.commands import MAX_ARGUMENT_BYTES, CommandBuilder
from tests.fuel.nodes.shell import ShellRpc
from tests.hiera_backend.backend import ROOT, require_programs, write_private_file
from tests.hiera_backend.fuel_node import FUEL_HIERA_YAML, FuelNode, find_changed_paths, find_secret_files
from tests.support.command_line import CommandLine, create_command_line, snapshot_contents

REMOVE = ("admin", "hiera-backend", "remove", "--env", 5)
SETTINGS, CACHE = "/etc/configdb-sync/hiera.yaml", "/var/cache/configdb-sync-hiera"


@pytest.fixture
def cli(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CommandLine:
    return create_command_line(tmp_path / "state", monkeypatch)


def test_removal_restores_the_original_files_and_leaves_no_secret(node: FuelNode, cli: CommandLine) -> None:
    nodes_dir = node.root.parent
    original_files = snapshot_contents(node.root)
    node.run("on")
    secret_paths = [f"/{name}" for name in find_secret_files(node.root)]
    assert SETTINGS in secret_paths
    assert any(path.startswith(CACHE) for path in secret_paths)
    installed_state = snapshot_contents(node.root)
    dry_run = cli(*REMOVE, "--from", nodes_dir, "--dry-run")
    assert (dry_run.code, snapshot_contents(node.root)) == (0, installed_state)
    assert f"node 1: would remove /etc/hiera.yaml, {SETTINGS}, {CACHE}, " in " ".join(dry_run.out.split())
    result = cli(*REMOVE, "--from", nodes_dir)
    assert result.code == 0
    assert result.out.split() == dry_run.out.replace("would remove", "removed").replace("to remove", "removed").split()
    assert find_changed_paths(node.root, original_files) == []
    assert find_secret_files(node.root) == []
    assert not (node.root / "etc/configdb-sync").exists()
    second_run = cli(*REMOVE, "--from", nodes_dir, "--format", "json")
    assert [(row["node"], row["result"]) for row in second_run.json["nodes"]] == [("1", "not-installed")]
    assert find_changed_paths(node.root, original_files) == []


def test_temporary_files_and_code_for_other_rubies_are_removed(node: FuelNode, cli: CommandLine) -> None:
    original_files = snapshot_contents(node.root)
    node.run("on")
    library = next(path.parent for path in node.root.rglob("configdb_hiera.rb"))
    old_library = library.parent / "1.9.1"
    shutil.copytree(library, old_library)
    (old_library / "configdb_hiera/of_an_older_version.rb").touch()
    for name in (f"{SETTINGS}.1234.ab12", "/etc/hiera.yaml.77.new", f"{old_library}/configdb_hiera.rb.77.new"):
        write_private_file(Path(name if name.startswith(str(node.root)) else f"{node.root}{name}"), "CANARY")
    assert cli(*REMOVE, "--from", node.root.parent).code == 0
    assert find_changed_paths(node.root, original_files) == []
    assert find_secret_files(node.root) == []


def test_symlinks_do_not_escape_the_node_directory(node: FuelNode, cli: CommandLine, tmp_path: Path) -> None:
    """Absolute symlinks are resolved relative to the node's root."""
    outside = tmp_path / "outside"
    outside.mkdir()
    for name in ("hiera.yaml", "kept"):
        (outside / name).write_text(FUEL_HIERA_YAML.replace("  - yaml", "  - configdb # configdb-sync: - yaml"))
    node.run("on")
    (node.root / "etc/puppet/hiera.yaml").unlink()
    (node.root / "etc/puppet/hiera.yaml").symlink_to(outside / "hiera.yaml")
    cache = node.root / CACHE.lstrip("/")
    shutil.rmtree(cache)
    cache.symlink_to(outside)
    (node.root / "etc/puppetlabs").symlink_to(f"{'../' * 20}{outside}")
    outside_before = snapshot_contents(outside)
    assert cli(*REMOVE, "--from", node.root.parent).code == 0
    assert snapshot_contents(outside) == outside_before
    assert not cache.is_symlink()
    assert node.hiera_yaml == FUEL_HIERA_YAML


def test_nodes_of_other_environments_are_skipped(node: FuelNode, cli: CommandLine) -> None:
    node.run("on")
    installed_state = snapshot_contents(node.root)
    command = ("admin", "hiera-backend", "remove", "--env", 6, "--from", node.root.parent)
    result = cli(*command)
    assert result.code == 0
    assert "1 skipped" in result.out
    result = cli(*command, "--node", "1")
    assert result.code == ExitCode.PARTIAL
    assert "belongs to environment 5" in result.out
    assert snapshot_contents(node.root) == installed_state


def test_node_with_unknown_environment_is_cleaned_only_if_selected_with_node_option(
    node: FuelNode, cli: CommandLine
) -> None:
    node.run("on")
    (node.root / SETTINGS.lstrip("/")).unlink()
    (node.root / "etc/fuel/cluster/5/astute.yaml").write_text("{}\n")
    installed_state = snapshot_contents(node.root)
    nodes_dir = node.root.parent
    result = cli(*REMOVE, "--from", nodes_dir)
    assert (result.code, snapshot_contents(node.root)) == (ExitCode.PARTIAL, installed_state)
    assert "the node's environment is unknown" in result.out
    assert cli(*REMOVE, "--from", nodes_dir, "--node", "1").code == 0
    assert find_secret_files(node.root) == []


@pytest.mark.parametrize("entry", ["  - configdb", "  - [configdb"], ids=["valid", "unreadable"])
def test_manually_added_backend_blocks_removal(node: FuelNode, cli: CommandLine, entry: str) -> None:
    """Hiera would find no data at all if the backend were still listed after its code was removed."""
    node.run("on")
    (node.root / "etc/hiera.yaml").write_text(FUEL_HIERA_YAML.replace("  - yaml", entry))
    installed_state = snapshot_contents(node.root)
    result = cli(*REMOVE, "--from", node.root.parent)
    assert (result.code, snapshot_contents(node.root)) == (ExitCode.PARTIAL, installed_state)
    assert "/etc/hiera.yaml by hand" in result.out
    assert "by hand" in node.run_and_get_status("off", code=1)


def test_operator_settings_are_kept_and_reported(node: FuelNode, cli: CommandLine) -> None:
    node.settings.parent.mkdir(mode=0o700)
    node.server.is_authorized = None
    operator_settings = {"environment": 5, "levels": "nodes=1", "url": node.server.url, "auth": "none"}
    write_private_file(node.settings, yaml.safe_dump(operator_settings))
    node.run("on")
    result = cli(*REMOVE, "--from", node.root.parent)
    assert result.code == 0
    assert any(SETTINGS in line and "hand-written" in line for line in result.out.splitlines())
    assert yaml.safe_load(node.settings.read_text()) == operator_settings
    assert not (node.root / CACHE.lstrip("/")).exists()


def test_invalid_node_directories_are_reported(cli: CommandLine, tmp_path: Path) -> None:
    require_programs("ruby")
    (tmp_path / "trees/node-1").mkdir(parents=True)
    (tmp_path / "trees/node-2").symlink_to(tmp_path)
    result = cli(*REMOVE, "--from", tmp_path / "trees", "--node", "1,2,3")
    assert result.code == ExitCode.PARTIAL
    assert result.out.splitlines()[0] == "node 1: not installed"
    assert " ".join(result.out.split()).count("is not a node directory") == 2
    assert cli(*REMOVE, "--from", tmp_path).code == 2


def test_setting_help_and_docs_mention_the_remove_command(cli: CommandLine) -> None:
    """A disabled plugin runs no tasks, so users must learn to remove the backend first."""
    attributes = yaml.safe_load((ROOT / "environment_config.yaml").read_text())["attributes"]
    help_text = attributes["hiera_backend"]["description"]
    removal_section = (ROOT / "docs/how-to/install.md").read_text().split("## Uninstall")[1]
    for text in (help_text, removal_section, (ROOT / "docs/how-to/hiera-backend.md").read_text()):
        assert "configdb-sync admin hiera-backend remove" in text
    assert removal_section.index("hiera-backend remove --env 5") < removal_section.index("fuel plugins --remove")
    assert cli("admin", "hiera-backend", "remove", "--help").code == 0


def test_removal_program_fits_in_a_command_line() -> None:
    command = CommandBuilder().build_ruby_command(build_removal_program(ROOT), "/", "5", "no", "remove")
    assert len(command) < MAX_ARGUMENT_BYTES // 2


def test_missing_ruby_code_is_reported(tmp_path: Path) -> None:
    with pytest.raises(SettingsError, match="cannot read the Hiera backend's code"):
        build_removal_program(tmp_path)


@pytest.mark.parametrize(
    ("stdout", "code", "message"),
    [
        (b"", 0, "reply is malformed"),
        (b"configdb-sync 1 []\n", 0, "reply is malformed"),
        (
            b'configdb-sync 1 {"environment": true, "paths": [], "operator_config": null, "error": null}',
            0,
            "reply is malformed",
        ),
        (
            b'configdb-sync 1 {"environment": 5, "paths": [1], "operator_config": null, "error": null}',
            0,
            "reply is malformed",
        ),
        (
            b'configdb-sync 1 {"environment": 5, "paths": [], "operator_config": null, "error": "a\\u001bb"}',
            0,
            r"a\x1bb",
        ),
        (b"", 1, "the command failed"),
        (b"", 124, "timed out"),
    ],
)
def test_invalid_node_output_is_an_error(stdout: bytes, code: int, message: str) -> None:
    def reply(node_id: str, agent: str, data: Any) -> Outcome:
        return Reply(node_id, {"stdout": stdout, "stderr": b"", "exit_code": code})

    request = RemovalRequest(5, explicit_nodes=False, dry_run=False)
    (error,) = remove_over_bus(ShellRpc(intercept=reply), b"", ["46"], request, timeout=5)
    assert isinstance(error, NodeError)
    assert message in error.message
    assert error.node == "46"


def test_node_without_ruby_is_reported(tmp_path: Path) -> None:
    for name in ("sh", "timeout", "base64", "gzip"):
        (tmp_path / name).symlink_to(os.path.realpath(shutil.which(name) or ""))
    request = RemovalRequest(5, explicit_nodes=False, dry_run=False)
    (error,) = remove_over_bus(ShellRpc(path=str(tmp_path)), b"", ["46"], request, timeout=5)
    assert isinstance(error, NodeError)
    assert error.message.endswith("ruby is not installed")
