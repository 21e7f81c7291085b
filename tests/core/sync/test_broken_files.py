"""``node restore`` replaces a file that cannot be parsed with the stored version, and keeps a copy."""

from pathlib import Path

import pytest

from configdb_sync.core.sync.options import ChangeHandling
from configdb_sync.errors import NodeFileError, PlanChangedError
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.fuel.nodes.mcollective import MCollectiveNodes
from configdb_sync.fuel.nodes.node_files import NodeFile, NodeSnapshot, format_copy_path
from tests.core.overrides.builders import build_rule
from tests.core.sync.master import Master
from tests.fuel.nodes.shell import ShellRpc
from tests.fuel.nodes.trees import create_node

UNDO = ChangeHandling.UNDO
BROKEN = b"password: [CANARY\n"


def read_copies(master: Master) -> list[bytes]:
    return [path.read_bytes() for path in master.directory.rglob("*.yaml.broken-*")]


def write_file(master: Master, source: str, content: bytes) -> Path:
    path = master.get_path(source)
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(content)
    return path


@pytest.mark.parametrize(
    ("source", "content"),
    [("astute", BROKEN), ("astute", b""), ("globals", b"\xff\x00"), ("plugins/lma", b"- a list\n")],
)
def test_file_gets_its_values_and_overrides_back(master: Master, source: str, content: bytes) -> None:
    write_file(master, "plugins/lma", b"lma: {password: hunter-22}\n")
    master.sync_override(source, {"added": 1})
    before, own_values = master.read(source), master.get_values(source)
    write_file(master, source, content)
    assert master.sync().problems
    plan = master.build_run(node_changes=UNDO).plan()
    assert (".broken-" in str(plan), "CANARY" in str(plan), read_copies(master)) == (True, False, [])

    assert not master.sync(node_changes=UNDO, plan_digest=plan.digest).problems
    assert (master.read(source), read_copies(master)) == (before, [content])
    assert not master.build_run().plan().has_changes
    master.set_overrides(source, {})
    assert not master.sync().problems
    assert master.read(source) == master.get_values(source) == own_values


def test_uploaded_edit_and_ended_rule_do_not_come_back(master: Master) -> None:
    write_file(master, "globals", b"a: 1\nb: 1\nc: :undef\n")
    master.sync()
    master.set_rules(build_rule("b", 2))
    master.edit("globals", "a: 1", "a: 2")
    master.sync()
    master.set_rules()
    write_file(master, "globals", BROKEN)
    report = master.sync(node_changes=UNDO)
    assert (report.problems, master.read("globals")) == ((), {"a": 1, "b": 1, "c": ":undef"})
    assert any("Ruby symbols" in note for note in report.nodes[0].plan.notes)


@pytest.mark.parametrize("doubt", ["no record", "other values"])
def test_file_without_a_reliable_stored_version_is_left_alone(master: Master, doubt: str) -> None:
    master.sync()
    if doubt == "no record":
        master.lose_records("globals")
    else:
        master.client.put_values(*master.locate("globals"), {"never": "deployed"})
    path = write_file(master, "globals", BROKEN)
    assert master.sync(node_changes=UNDO).problems
    assert (path.read_bytes(), read_copies(master)) == (BROKEN, [])


def test_file_that_changes_after_the_plan_is_left_alone(master: Master) -> None:
    master.sync()
    write_file(master, "globals", BROKEN)
    plan = master.build_run(node_changes=UNDO).plan()
    write_file(master, "globals", BROKEN * 2)
    with pytest.raises(PlanChangedError):
        master.sync(node_changes=UNDO, plan_digest=plan.digest)


@pytest.mark.parametrize("does_copy_fail", [True, False])
def test_failed_write_loses_nothing_and_can_be_repeated(master: Master, does_copy_fail: bool) -> None:
    write = DirectoryNodes.write

    def fail(nodes: DirectoryNodes, node_id: str, path: str, content: bytes, expected: NodeFile | None) -> NodeFile:
        if (".broken-" in path) == does_copy_fail:
            raise NodeFileError("the disk is full")
        return write(nodes, node_id, path, content, expected)

    master.sync()
    before, path = master.read("globals"), write_file(master, "globals", BROKEN)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(DirectoryNodes, "write", fail)
        assert master.sync(node_changes=UNDO).problems
    assert path.read_bytes() == BROKEN
    assert not master.sync(node_changes=UNDO).problems
    assert (master.read("globals"), read_copies(master)) == (before, [BROKEN])


def test_real_commands_write_a_copy_that_other_users_and_syncs_do_not_read(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    nodes = MCollectiveNodes(ShellRpc(), env=16, root=str(node_dir))
    (snapshot,) = nodes.read(["46"])
    assert isinstance(snapshot, NodeSnapshot)
    path = format_copy_path(snapshot.files["astute.yaml"])
    nodes.write("46", path, BROKEN, None)
    copy = node_dir / "etc/hiera" / path
    assert (copy.read_bytes(), copy.stat().st_mode & 0o007) == (BROKEN, 0)
    assert [getattr(result, "files", None) for result in nodes.read(["46"])] == [snapshot.files]
