"""Compares the simulator's implementation of the node scripts with a real shell on the same tree."""

import shutil
import tempfile
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.fuel.mcollective import envelope
from configdb_sync.fuel.mcollective.outcomes import ErrorReply, Reply
from configdb_sync.fuel.nodes.hiera_backend import BackendRemoval, RemovalRequest, remove_over_bus
from configdb_sync.fuel.nodes.mcollective import MCollectiveNodes
from configdb_sync.fuel.nodes.node_files import NodeSnapshot
from configdb_sync.fuel.nodes.remote.commands import CommandBuilder
from tests.fuel.nodes.shell import ShellRpc
from tests.fuel.nodes.trees import create_node
from tests.simulator.direct import NOW, SIGNER, DirectRpc
from tests.support.simulator.agents import call_agent
from tests.support.simulator.nodes import SimulatedNodes
from tests.support.simulator.scripts import execute
from tests.support.simulator.tree import Directory, File, Link, Tree, load_tree

Outcome = Any


def create_unusual_node(root: Path) -> Path:
    """Create a node with every kind of entry that the simulator supports."""
    node = create_node(root)
    hiera = node / "etc/hiera"
    for name in ("a.yaml", "a b.yaml", "new\nline.yaml", "back\\slash.yaml", "bad\udcff.yaml", ".yaml"):
        (hiera / name).write_text(f"name: {len(name)}\n")
    (hiera / "large.yaml").write_text("#" * 3_000)
    (hiera / "deep/er").mkdir(parents=True)
    (hiera / "deep/er/b.yaml").write_text("b: 1\n")
    (hiera / "directory.yaml").mkdir()
    (hiera / "dangling.yaml").symlink_to("nothing.yaml")
    (hiera / "loop.yaml").symlink_to("loop.yaml")
    (hiera / "file").write_text("no settings\n")
    (node / "etc/elsewhere").mkdir()
    (node / "etc/elsewhere/c.yaml").write_text("c: 1\n")
    (hiera / "linked").symlink_to("../elsewhere")
    (hiera / "round").symlink_to(".")
    (hiera / "nowhere").symlink_to("../none")
    (hiera / "to-large.yaml").symlink_to("large.yaml")
    return node


class TreePair:
    """The same tree twice: on disk behind a real shell, and in the simulator."""

    def __init__(self, node: Path) -> None:
        self.node = node
        self.tree = Tree(load_tree(node))
        simulation = SimulatedNodes({"46": self.tree}, SIGNER)
        self.real = MCollectiveNodes(ShellRpc(), env=16, root=str(node))
        self.simulated = MCollectiveNodes(DirectRpc(simulation), env=16)

    def run_and_compare(self, operation: Callable[[MCollectiveNodes], Outcome]) -> Outcome:
        """Run an operation on both trees, assert that the results and trees are equal, and return the result."""
        real_result, simulated_result = (
            _get_result_or_error(operation, nodes) for nodes in (self.real, self.simulated)
        )
        assert simulated_result == real_result
        assert self.snapshot_simulated_tree() == self.snapshot_real_tree()
        return real_result

    def snapshot_real_tree(self) -> dict[str, object]:
        return {path: _get_comparable_fields(entry) for path, entry in load_tree(self.node).items()}

    def snapshot_simulated_tree(self) -> dict[str, object]:
        return {path: _get_comparable_fields(entry) for path, entry in self.tree.iter_entries()}


def _get_comparable_fields(entry: object) -> object:
    if isinstance(entry, File):
        return entry.content, entry.mode, entry.owner, entry.group
    if isinstance(entry, Directory):
        return entry.mode, entry.owner, entry.group
    assert isinstance(entry, Link)
    return entry.target


def _get_result_or_error(operation: Callable[[MCollectiveNodes], Outcome], nodes: MCollectiveNodes) -> Outcome:
    """Return the operation's result, or the type and text of its error, so that failures can be compared too."""
    try:
        return operation(nodes)
    except ConfigDBSyncError as error:
        return type(error), str(error)


def read_files(nodes: MCollectiveNodes) -> Outcome:
    """Read node 46, and return its files and its error messages, both by path."""
    (snapshot,) = nodes.read(["46"])
    assert isinstance(snapshot, NodeSnapshot), snapshot
    return dict(snapshot.files), {path: str(error) for path, error in snapshot.errors.items()}


@pytest.mark.parametrize("size", [0, 200, 65_536, 65_537])
def test_simulator_reads_hiera_yaml_like_a_real_shell(tmp_path: Path, size: int) -> None:
    node = create_unusual_node(tmp_path)
    (node / "etc/puppet").mkdir()
    (node / "etc/puppet/hiera.yaml").symlink_to("../hiera.yaml")
    (node / "etc/hiera.yaml").write_bytes(b"#" * size)
    content = TreePair(node).run_and_compare(_read_hiera_yaml)
    assert content == (b"#" * size if size <= 65_536 else None)


def _read_hiera_yaml(nodes: MCollectiveNodes) -> bytes | None:
    (snapshot,) = nodes.read(["46"])
    assert isinstance(snapshot, NodeSnapshot), snapshot
    return snapshot.hiera_yaml


def test_simulator_reads_files_like_a_real_shell(tmp_path: Path) -> None:
    files, errors = TreePair(create_unusual_node(tmp_path)).run_and_compare(read_files)
    assert len(files) == 7
    assert len(errors) == 9


PATHS = ["astute.yaml", "a.yaml", "new.yaml", "deep/er/b.yaml", "made/for/it.yaml", "made/x.yaml", "linked/c.yaml"]
UNUSUAL_PATHS = ["linked/new.yaml", "file/x.yaml", "nowhere/x.yaml", "dangling.yaml", "directory.yaml", "round/a.yaml"]
write_steps = st.tuples(
    st.sampled_from(["write", "create", "remove", "stale"]),
    st.sampled_from(PATHS + UNUSUAL_PATHS),
    st.sampled_from([b"", b"\n", b"a: 1\n", b"b: 2\n" * 3]),
)


@pytest.mark.slow
@settings(max_examples=8, deadline=None)
@given(st.lists(write_steps, min_size=1, max_size=6))
def test_simulator_writes_files_like_a_real_shell(steps: list[tuple[str, str, bytes]]) -> None:
    with tempfile.TemporaryDirectory() as directory:
        trees = TreePair(create_unusual_node(Path(directory)))
        original_files, _ = read_files(trees.real)
        for action, path, content in steps:
            current_files, _ = read_files(trees.simulated)
            expected = {
                "write": current_files.get(path),
                "remove": current_files.get(path),
                "stale": original_files.get(path),
            }.get(action)
            if action == "remove":
                if expected is not None:
                    trees.run_and_compare(lambda nodes, file=expected: nodes.remove("46", file))
            else:
                trees.run_and_compare(
                    lambda nodes, path=path, content=content, file=expected: nodes.write("46", path, content, file)
                )
        trees.run_and_compare(read_files)


@pytest.mark.slow
def test_simulator_reads_large_files_in_chunks_like_a_real_shell(tmp_path: Path) -> None:
    node = create_node(tmp_path)
    shutil.copy("/bin/bash", node / "etc/hiera/bash.yaml")
    (node / "etc/hiera/more.yaml").write_bytes(bytes(range(256)) * 20_000 + (node / "etc/hiera/bash.yaml").read_bytes())
    TreePair(node).run_and_compare(read_files)


@pytest.mark.parametrize(
    "command", ["ls", "sh -c 'id'", "'", "", CommandBuilder().build_read_command([b"/x"]).replace("find", "fond")]
)
def test_unknown_command_exits_with_127(command: str) -> None:
    assert execute(Tree({}), command).exit_code == 127
    assert execute(Tree({}), "true").exit_code == 0


UPLOAD = {
    "path": b"/etc/x",
    "content": b"x",
    "overwrite": True,
    "parents": False,
    "user_owner": b"root",
    "group_owner": b"root",
    "permissions": b"0600",
}


@pytest.mark.parametrize(
    ("changes", "code"),
    [
        ({}, 0),
        ({"content": b"\n\n"}, 4),
        ({"content": None}, 4),
        ({"path": b"/" + b"x" * 256}, 4),
        ({"path": b"/a;b"}, 4),
        ({"permissions": b"600x"}, 4),
        ({"overwrite": b"true"}, 4),
        ({"path": b"/none/x"}, 1),
        ({"path": b"/etc"}, 5),
        ({"path": b"/etc/there", "overwrite": False}, 1),
    ],
)
def test_upload_inputs_are_validated_like_the_real_agent(changes: dict[str, Any], code: int) -> None:
    """A more lenient simulator would hide requests that real nodes refuse."""
    tree = Tree({"/etc": Directory(), "/etc/there": File(b"")})
    reply = call_agent(tree, "uploadfile", "upload", {**UPLOAD, **changes})
    assert reply is not None
    assert reply.code == code
    assert (tree.get_entry("/etc/x") is not None) == (code == 0)


@pytest.mark.parametrize(
    ("data", "code", "exit_code"),
    [({}, 4, None), ({"cmd": 7}, 4, None), ({"cmd": b""}, 0, 42), ({"cmd": b"a\0"}, 0, 42), ({"cmd": b"true"}, 0, 0)],
)
def test_command_inputs_are_validated_like_the_real_agent(
    data: dict[str, Any], code: int, exit_code: int | None
) -> None:
    reply = call_agent(Tree({}), "execute_shell_command", "execute", data)
    assert reply is not None
    assert (reply.code, reply.data["exit_code"]) == (code, exit_code)
    unknown_action_reply = call_agent(Tree({}), "execute_shell_command", "run", data)
    assert unknown_action_reply is not None
    assert unknown_action_reply.code == 4
    assert call_agent(Tree({}), "puppet", "run", data) is None


def test_node_runs_only_known_actions_that_are_addressed_to_it() -> None:
    rpc = DirectRpc(SimulatedNodes({"46": Tree({})}, SIGNER))
    (reply,) = rpc.call("execute_shell_command", "execute", {"cmd": "true"}, ["46"], timeout=1)
    assert isinstance(reply, Reply)
    (error_reply,) = rpc.call("execute_shell_command", "erase", {"cmd": "true"}, ["46"], timeout=1)
    assert isinstance(error_reply, ErrorReply)
    other_rpc = DirectRpc(SimulatedNodes({"47": Tree({})}, SIGNER))
    assert not isinstance(next(other_rpc.call("uploadfile", "upload", {}, ["46"], timeout=1)), Reply)


def test_invalid_messages_are_ignored() -> None:
    nodes = SimulatedNodes({"46": Tree({})}, SIGNER)
    body = envelope.build_rpc_request("execute_shell_command", "execute", SIGNER.caller, {"cmd": "true"})
    valid_request = envelope.build_request(
        SIGNER, body=body, agent="execute_shell_command", request_id="1" * 32, now=NOW
    )
    wrong_signer = replace(SIGNER, psk=b"another key")
    forged_request = envelope.build_request(
        wrong_signer, body=body, agent="execute_shell_command", request_id="1" * 32, now=NOW
    )
    reply_counts = [
        len(list(nodes.handle_request(raw, "46", NOW)))
        for raw in (valid_request, b"\x04\x08?", valid_request, forged_request, valid_request, b"", valid_request)
    ]
    assert reply_counts == [1, 0, 1, 0, 1, 0, 1]
    assert not list(nodes.handle_request(valid_request, "46", NOW + SIGNER.ttl + 1))
    assert not list(nodes.handle_request(valid_request, "47", NOW))


def test_role_file_is_written_only_if_astute_yaml_links_to_it(tmp_path: Path) -> None:
    node = create_node(tmp_path)
    for name in ("primary-controller.yaml", "other.yaml"):
        (node / "etc" / name).write_text("uid: '46'\n")
    (node / "etc/astute.yaml").unlink()
    (node / "etc/astute.yaml").symlink_to("primary-controller.yaml")
    (node / "etc/hiera/other.yaml").symlink_to("../other.yaml")
    trees = TreePair(node)
    for path in ("astute.yaml", "other.yaml"):
        trees.run_and_compare(
            lambda nodes, path=path: nodes.write("46", path, b"debug: true\n", _read_file(nodes, path))
        )
    assert (node / "etc/primary-controller.yaml").read_text() == "debug: true\n"
    assert (node / "etc/other.yaml").read_text() == "uid: '46'\n"


def _read_file(nodes: MCollectiveNodes, path: str) -> Any:
    (snapshot,) = nodes.read(["46"])
    assert isinstance(snapshot, NodeSnapshot)
    return snapshot.files[path]


def test_removing_the_hiera_backend_from_a_simulated_node_removes_nothing(tmp_path: Path) -> None:
    rpc = DirectRpc(SimulatedNodes({"46": Tree(load_tree(create_node(tmp_path)))}, SIGNER, {}))
    request = RemovalRequest(16, explicit_nodes=False, dry_run=False)
    assert list(remove_over_bus(rpc, b"", ["46"], request, timeout=5)) == [BackendRemoval("46", "not-installed")]
