"""Whatever is sent to a node is readable neither in the requests, which the node logs, nor in its process list."""

import hashlib
import shlex
import stat
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.errors import NodeFileError
from configdb_sync.fuel.mcollective.outcomes import ErrorReply, NoReply, Outcome
from configdb_sync.fuel.nodes.mcollective import MCollectiveNodes
from configdb_sync.fuel.nodes.option_definitions import OptionQuery
from tests.fuel.nodes.rooted_shell import NODE, RootedShell, create_shell, get_message, install_program
from tests.fuel.nodes.shell import PATH, ShellRpc, run_command
from tests.fuel.nodes.trees import create_node, snapshot_tree
from tests.hiera_backend.node_ruby import build_node_environ
from tests.support.leaks import find_secrets
from tests.support.manifests import write_files
from tests.support.tools import require_tool

SECRET = "CANARY-of-größe"
CONTENTS = (f"password: {SECRET}\n".encode(), f"password: {SECRET}\ndebug: true\n".encode())
DIGESTS = tuple(hashlib.sha256(content).hexdigest() for content in CONTENTS)
OPTION = ("nova_config", "DEFAULT/password")


def write_hiera_file(rpc: ShellRpc, node_dir: Path) -> None:
    nodes = MCollectiveNodes(rpc, env=16, root=str(node_dir))
    file = None
    for content in CONTENTS:
        file = nodes.write(NODE, "new.yaml", content, file)
        assert (node_dir / "etc/hiera/new.yaml").read_bytes() == content
    assert file is not None
    nodes.remove(NODE, file)


def send_file(shell: RootedShell) -> None:
    rpc = ShellRpc(path=shell.path, intercept=shell.intercept, requests=shell.requests)
    write_hiera_file(rpc, create_node(shell.root))


def send_option(shell: RootedShell) -> None:
    write_files(shell.root, {"etc/nova/nova.conf": "[DEFAULT]\n"})
    assert shell.services.write_options({NODE: {OPTION: (SECRET,)}}) == {NODE: None}
    assert SECRET in (shell.root / "etc/nova/nova.conf").read_text()


def send_proposed_option(shell: RootedShell) -> None:
    assert isinstance(shell.services.describe_options({NODE: [OptionQuery(*OPTION, (SECRET,))]})[NODE], dict)


@pytest.fixture
def shell(tmp_path: Path) -> RootedShell:
    return create_shell(tmp_path)


@pytest.mark.parametrize("send", [send_file, send_option, send_proposed_option])
def test_only_root_on_the_node_sees_the_data_and_its_key(
    shell: RootedShell, send: Callable[[RootedShell], None]
) -> None:
    """A digest counts as a secret, because it confirms a guessed password."""
    keys = []

    def inspect_inbox(_identity: str, agent: str, data: Mapping[str, Any]) -> None:
        if agent == "uploadfile":
            inbox = Path(data["path"]).parent
            assert [stat.S_IMODE(path.stat().st_mode) for path in (inbox, inbox / "key")] == [0o700, 0o600]
            keys.append((inbox / "key").read_text().strip())

    shell.intercept = inspect_inbox
    arguments_log = shell.root / "arguments"
    for program in (require_tool("openssl"), "/usr/bin/tee", "/usr/bin/base64", "/usr/bin/sha256sum"):
        shell.install(Path(program).name, f'echo "$0 $*" >>{arguments_log}; exec {shlex.quote(program)} "$@"')
    send(shell)

    visible = repr(shell.requests).encode() + arguments_log.read_bytes()
    assert b"openssl enc" in arguments_log.read_bytes()
    assert len(set(keys)) == len(keys) > 0
    assert find_secrets(visible, [SECRET, *DIGESTS, *keys]) == set()
    assert not list(shell.root.rglob("configdb-sync-inbox.*"))


@pytest.mark.needs("node-ruby")
def test_openssl_1_0_decrypts_the_data(tmp_path: Path) -> None:
    """Fuel's nodes have this series, whose default digest differs from today's. It comes with the nodes' Ruby."""
    search_path = build_node_environ()["PATH"]
    assert run_command("openssl version", search_path).stdout.startswith(b"OpenSSL 1.0.")
    write_hiera_file(ShellRpc(path=search_path), create_node(tmp_path))


def test_failure_of_one_node_affects_no_other_and_leaves_no_key(shell: RootedShell) -> None:
    """Node 1 creates no inbox, and node 2 rejects the upload."""

    def fail(identity: str, agent: str, _data: Mapping[str, Any]) -> Outcome | None:
        if identity == "1":
            return NoReply(identity, "the node is down")
        return ErrorReply(identity, 5, "busy") if (identity, agent) == ("2", "uploadfile") else None

    shell.intercept = fail
    results = shell.services.write_options({node_id: {OPTION: (SECRET,)} for node_id in ("1", "2", NODE)})
    assert ("is down" in str(results["1"]), "busy" in str(results["2"]), results[NODE]) == (True, True, None)
    assert not list(shell.root.rglob("configdb-sync-inbox.*"))


def test_damaged_option_values_are_not_used(shell: RootedShell) -> None:
    shell.install("openssl", "exit 1")
    assert "corrupted" in get_message(shell.services.write_options({NODE: {OPTION: (SECRET,)}})[NODE])


@pytest.mark.parametrize("base64_script", ["exit 1", "echo short"])
def test_nothing_is_uploaded_without_a_whole_key(tmp_path: Path, base64_script: str) -> None:
    install_program(tmp_path / "bin", "base64", base64_script)
    rpc = ShellRpc(path=f"{tmp_path}/bin:{PATH}")
    with pytest.raises(NodeFileError, match="malformed"):
        write_hiera_file(rpc, create_node(tmp_path))
    assert len(rpc.requests) == 1


def test_node_without_openssl_is_told_to_install_it(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    install_program(tmp_path / "bin", "sh", f'PATH={tmp_path}/bin exec /bin/sh "$@"')
    before = snapshot_tree(node_dir)
    with pytest.raises(NodeFileError, match="install the openssl package"):
        write_hiera_file(ShellRpc(path=f"{tmp_path}/bin:{PATH}"), node_dir)
    assert snapshot_tree(node_dir) == before
