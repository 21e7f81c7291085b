"""Writing to a node by running the real commands in a local shell."""

import base64
import hashlib
import os
import random
import shutil
import stat
import subprocess
import threading
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.errors import FileChangedError, NodeFileError
from configdb_sync.fuel.mcollective.outcomes import ErrorReply, NoReply, Outcome, Reply
from configdb_sync.fuel.nodes.mcollective import MCollectiveNodes
from configdb_sync.fuel.nodes.node_files import NodeFile, NodeSnapshot, ReadLimits
from configdb_sync.fuel.nodes.remote import commands
from tests.fuel.nodes.shell import ShellRpc, wrap_program
from tests.fuel.nodes.trees import ACL, ASTUTE, create_node, get_permissions, snapshot_tree

NEW_CONTENT = b"uid: '46'\ndeployment_id: 16\npassword: CANARY-7f3\n"
MARKER_FILE = ".configdb-sync.directory"
HOSTILE_ENVIRON = {
    **dict.fromkeys(("POSIXLY_CORRECT", "_POSIX2_VERSION", "POSIX_ME_HARDER"), "199209"),
    "GZIP": "-d",
    "CDPATH": "/:/tmp",
    "TIME_STYLE": "full-iso",
    "BLOCKSIZE": "1",
    "QUOTING_STYLE": "c",
    "LC_ALL": "C.UTF-8",
    "LANGUAGE": "de",
    "TMPDIR": "/nowhere",
    "SIMPLE_BACKUP_SUFFIX": "/",
    "VERSION_CONTROL": "t",
}
"""Environment variables that change the behavior of the programs that the commands use."""
TARGET = "etc/fuel/cluster/16/astute.yaml"


def open_nodes(node_dir: Path, rpc: ShellRpc | None = None, **options: Any) -> MCollectiveNodes:
    return MCollectiveNodes(rpc or ShellRpc(), env=16, root=str(node_dir), **options)


def read_file(nodes: MCollectiveNodes, path: str) -> NodeFile:
    (node_snapshot,) = nodes.read(["46"])
    assert isinstance(node_snapshot, NodeSnapshot), node_snapshot
    return node_snapshot.files[path]


@pytest.fixture
def node_dir(tmp_path: Path) -> Path:
    return create_node(tmp_path)


def test_write_changes_only_the_target(node_dir: Path, owner: tuple[int, int]) -> None:
    target = node_dir / TARGET
    target.chmod(0o640)
    os.chown(target, *owner)
    before = snapshot_tree(node_dir)
    nodes = open_nodes(node_dir)
    written_file = nodes.write("46", "astute.yaml", NEW_CONTENT, read_file(nodes, "astute.yaml"))
    after = snapshot_tree(node_dir)
    assert {path for path in before | after if before.get(path) != after.get(path)} == {TARGET}
    assert target.read_bytes() == NEW_CONTENT
    assert get_permissions(after[TARGET]) == get_permissions(before[TARGET])
    assert written_file == read_file(nodes, "astute.yaml")
    assert nodes.write("46", "astute.yaml", ASTUTE, written_file).content == ASTUTE
    assert snapshot_tree(node_dir) == before


@pytest.mark.slow
@pytest.mark.parametrize("shell", ["dash", "bash"])
def test_commands_work_in_dash_and_bash_with_any_environment(node_dir: Path, tmp_path: Path, shell: str) -> None:
    """``sh`` is dash on Ubuntu and bash on CentOS, and the agent inherits the node's environment."""
    (tmp_path / "shells").mkdir()
    (tmp_path / "shells/sh").symlink_to(f"/bin/{shell}")
    before = snapshot_tree(node_dir)
    nodes = open_nodes(node_dir, ShellRpc(path=f"{tmp_path}/shells:{ShellRpc().path}", environ=HOSTILE_ENVIRON))
    written_file = nodes.write("46", "astute.yaml", CONTENTS["large"], read_file(nodes, "astute.yaml"))
    assert read_file(nodes, "astute.yaml") == written_file
    nodes.write("46", "astute.yaml", ASTUTE, written_file)
    nodes.remove("46", nodes.write("46", "override/node/new.yaml", NEW_CONTENT, None))
    assert snapshot_tree(node_dir) == before


@pytest.mark.slow
@pytest.mark.parametrize("writes", [10, pytest.param(1000, marks=pytest.mark.long)])
def test_concurrent_reader_sees_only_complete_files(node_dir: Path, writes: int) -> None:
    """Puppet may read a file at any moment."""
    nodes = open_nodes(node_dir)
    file = read_file(nodes, "astute.yaml")
    valid_digests = {hashlib.sha256(ASTUTE).hexdigest()}
    stop = threading.Event()
    invalid_contents: list[bytes] = []
    read_count = 0

    def read_until_stopped() -> None:
        nonlocal read_count
        while not stop.is_set():
            content = (node_dir / "etc/hiera/astute.yaml").read_bytes()
            read_count += 1
            if hashlib.sha256(content).hexdigest() not in valid_digests:
                invalid_contents.append(content)

    reader = threading.Thread(target=read_until_stopped)
    reader.start()
    try:
        for number in range(writes):
            content = b"".join(b"key%d: %d\n" % (index, number) for index in range(2000))
            valid_digests.add(hashlib.sha256(content).hexdigest())
            file = nodes.write("46", "astute.yaml", content, file)
    finally:
        stop.set()
        reader.join()
    assert not invalid_contents
    assert read_count > writes


def test_file_changed_or_deleted_after_reading_is_not_overwritten(node_dir: Path) -> None:
    nodes = open_nodes(node_dir)
    file = read_file(nodes, "astute.yaml")
    target = node_dir / TARGET
    target.write_bytes(b"theirs: 1\n")
    before = snapshot_tree(node_dir)
    with pytest.raises(FileChangedError, match=r"node 46, file astute\.yaml: the file was changed after it was read"):
        nodes.write("46", "astute.yaml", NEW_CONTENT, file)
    assert snapshot_tree(node_dir) == before
    created_file = nodes.write("46", "new.yaml", NEW_CONTENT, None)
    (node_dir / "etc/hiera/new.yaml").write_bytes(b"theirs: 1\n")
    with pytest.raises(FileChangedError, match=r"node 46, file new\.yaml: the file was changed after it was read"):
        nodes.remove("46", created_file)
    assert (node_dir / "etc/hiera/new.yaml").read_bytes() == b"theirs: 1\n"
    target.unlink()
    with pytest.raises(FileChangedError):
        nodes.write("46", "astute.yaml", NEW_CONTENT, file)
    shutil.rmtree(node_dir / "etc/fuel")
    with pytest.raises(FileChangedError):
        nodes.write("46", "astute.yaml", NEW_CONTENT, file)
    assert not (node_dir / "etc/fuel").exists()


def test_file_changed_during_the_upload_is_not_overwritten(node_dir: Path) -> None:
    def change_file_during_upload(_identity: str, agent: str, _data: Mapping[str, Any]) -> Outcome | None:
        if agent == "uploadfile":
            (node_dir / TARGET).write_bytes(b"theirs: 1\n")
        return None

    nodes = open_nodes(node_dir, ShellRpc(intercept=change_file_during_upload))
    with pytest.raises(FileChangedError):
        nodes.write("46", "astute.yaml", NEW_CONTENT, read_file(nodes, "astute.yaml"))
    assert (node_dir / TARGET).read_bytes() == b"theirs: 1\n"
    assert_no_temp_files(node_dir)


def assert_no_temp_files(node_dir: Path) -> None:
    assert not [path for path in node_dir.rglob("*") if path.name.startswith((".configdb-sync", "configdb-sync"))]


def test_retargeted_symlink_counts_as_a_change(node_dir: Path) -> None:
    nodes = open_nodes(node_dir)
    file = read_file(nodes, "astute.yaml")
    (node_dir / "etc/fuel/cluster/16/other.yaml").write_bytes(ASTUTE)
    (node_dir / "etc/astute.yaml").unlink()
    (node_dir / "etc/astute.yaml").symlink_to("fuel/cluster/16/other.yaml")
    with pytest.raises(FileChangedError):
        nodes.write("46", "astute.yaml", NEW_CONTENT, file)


def test_only_writable_paths_are_written(node_dir: Path) -> None:
    (node_dir / "etc/shadow").write_bytes(b"x: 1\n")
    (node_dir / "etc/hiera-more").mkdir()
    (node_dir / "etc/hiera-more/x.yaml").write_bytes(b"x: 1\n")
    hiera = node_dir / "etc/hiera"
    (hiera / "shadow.yaml").symlink_to("../shadow")
    (hiera / "beside.yaml").symlink_to("../hiera-more/x.yaml")
    (hiera / "directory").symlink_to("../hiera-more")
    rpc = ShellRpc()
    nodes = open_nodes(node_dir, rpc)
    (node_snapshot,) = nodes.read(["46"])
    assert isinstance(node_snapshot, NodeSnapshot)
    before = snapshot_tree(node_dir)
    rpc.requests.clear()
    for path in ("shadow.yaml", "beside.yaml"):
        with pytest.raises(
            NodeFileError, match=rf"node 46, file {path}: .*resolves to /etc/.*, which is not an allowed"
        ):
            nodes.write("46", path, NEW_CONTENT, node_snapshot.files[path])
        with pytest.raises(NodeFileError, match="which is not an allowed location"):
            nodes.remove("46", node_snapshot.files[path])
    assert not rpc.requests
    for path in ("directory/new.yaml", "directory/deep/new.yaml"):
        with pytest.raises(
            NodeFileError, match=r"resolves to /etc/hiera-more/.*, which is not an allowed location .*16"
        ):
            nodes.write("46", path, NEW_CONTENT, None)
    assert snapshot_tree(node_dir) == before


@pytest.mark.parametrize("path", ["", "x", "/x.yaml", "../x.yaml", "a\nb.yaml", "a\\b.yaml", "\udcff.yaml"])
def test_invalid_path_is_not_written(node_dir: Path, path: str) -> None:
    rpc = ShellRpc()
    with pytest.raises(NodeFileError, match="not a valid path"):
        open_nodes(node_dir, rpc).write("46", path, NEW_CONTENT, None)
    assert not rpc.requests


@pytest.mark.parametrize(
    "path",
    ["quote'.yaml", "a b/c d.yaml", "-rf/--help.yaml", "*/?.yaml", "[a]/%s.yaml", "\N{SNOWMAN}/#x.yaml"],
)
def test_shell_metacharacters_in_names_are_harmless(node_dir: Path, path: str) -> None:
    before = snapshot_tree(node_dir)
    nodes = open_nodes(node_dir)
    created_file = nodes.write("46", path, NEW_CONTENT, None)
    assert (node_dir / "etc/hiera" / path).read_bytes() == NEW_CONTENT
    assert read_file(nodes, path) == created_file
    replaced_file = nodes.write("46", path, ASTUTE, created_file)
    assert (node_dir / "etc/hiera" / path).read_bytes() == ASTUTE
    nodes.remove("46", replaced_file)
    assert snapshot_tree(node_dir) == before


@pytest.mark.parametrize(
    "path", ["a$b.yaml", "a;b/a|b.yaml", "a&&b/`a`.yaml", pytest.param("y" * 250 + "/a.yaml", id="long")]
)
def test_path_is_not_subject_to_the_agents_rules(node_dir: Path, path: str) -> None:
    """The agent refuses long paths and odd characters, but it writes only to the inbox."""
    rpc = ShellRpc()
    open_nodes(node_dir, rpc).write("46", path, NEW_CONTENT, None)
    assert (node_dir / "etc/hiera" / path).read_bytes() == NEW_CONTENT
    (upload_path,) = [Path(data["path"]) for agent, data in rpc.requests if agent == "uploadfile"]
    assert upload_path.parents[1] == node_dir / "var/run"


def test_removing_created_files_also_removes_their_directories(node_dir: Path) -> None:
    """A removed override must leave no trace on the node."""
    (node_dir / "etc/hiera").chmod(0o750)
    before = snapshot_tree(node_dir)
    nodes = open_nodes(node_dir)
    first_file = nodes.write("46", "override/node/a.yaml", NEW_CONTENT, None)
    second_file = nodes.write("46", "override/b.yaml", NEW_CONTENT, None)
    assert first_file.target == "/etc/hiera/override/node/a.yaml"
    assert stat.S_IMODE((node_dir / "etc/hiera/override/node").stat().st_mode) == 0o750
    assert stat.S_IMODE((node_dir / "etc/hiera/override/node/a.yaml").stat().st_mode) == 0o640
    assert read_file(nodes, "override/node/a.yaml") == first_file
    nodes.remove("46", first_file)
    assert sorted(entry.name for entry in (node_dir / "etc/hiera/override").iterdir()) == [MARKER_FILE, "b.yaml"]
    nodes.remove("46", second_file)
    assert snapshot_tree(node_dir) == before


def test_preexisting_and_nonempty_directories_are_kept(node_dir: Path) -> None:
    (node_dir / "etc/hiera/override").mkdir()
    nodes = open_nodes(node_dir)
    file = nodes.write("46", "override/node/a.yaml", NEW_CONTENT, None)
    (node_dir / "etc/hiera/override/node/theirs.yaml").write_bytes(b"x: 1\n")
    nodes.remove("46", file)
    assert (node_dir / "etc/hiera/override/node/theirs.yaml").exists()
    nodes.remove("46", nodes.write("46", "override/a.yaml", NEW_CONTENT, None))
    assert (node_dir / "etc/hiera/override").is_dir()


def test_create_never_replaces_an_existing_entry(node_dir: Path) -> None:
    hiera = node_dir / "etc/hiera"
    (hiera / "dangling.yaml").symlink_to("nothing.yaml")
    (hiera / "directory.yaml").mkdir()
    (hiera / "file").write_text("x")
    (hiera / "nowhere").symlink_to("/var/none")
    before = snapshot_tree(node_dir)
    nodes = open_nodes(node_dir)
    for path, error, text in (
        ("astute.yaml", FileChangedError, "was created by someone else"),
        ("dangling.yaml", NodeFileError, "is a symlink to a file that does not exist"),
        ("directory.yaml", FileChangedError, "was created by someone else"),
        ("file/x.yaml", NodeFileError, "is not a directory"),
        ("nowhere/x.yaml", NodeFileError, "is not a directory"),
    ):
        with pytest.raises(error, match=text):
            nodes.write("46", path, NEW_CONTENT, None)
        assert snapshot_tree(node_dir) == before, path


def test_create_never_replaces_a_file_that_appears_at_the_last_moment(node_dir: Path, tmp_path: Path) -> None:
    search_path = wrap_program(tmp_path, "ln", "echo 'theirs: 1' >x.yaml")
    with pytest.raises(FileChangedError, match="was created by someone else"):
        open_nodes(node_dir, ShellRpc(path=search_path)).write("46", "override/x.yaml", NEW_CONTENT, None)
    assert (node_dir / "etc/hiera/override/x.yaml").read_bytes() == b"theirs: 1\n"
    assert sorted(path.name for path in (node_dir / "etc/hiera/override").iterdir()) == [MARKER_FILE, "x.yaml"]


def test_symlinked_file_is_not_removed(node_dir: Path) -> None:
    nodes = open_nodes(node_dir)
    file = read_file(nodes, "astute.yaml")
    before = snapshot_tree(node_dir)
    with pytest.raises(NodeFileError, match=r"was not removed, because .* through a symlink"):
        nodes.remove("46", file)
    assert snapshot_tree(node_dir) == before


def test_hard_linked_file_is_not_written(node_dir: Path) -> None:
    (node_dir / "outside.yaml").write_bytes(ASTUTE)
    os.link(node_dir / "outside.yaml", node_dir / "etc/hiera/globals.yaml")
    nodes = open_nodes(node_dir)
    before = snapshot_tree(node_dir)
    with pytest.raises(NodeFileError, match=r"has 2 hard links"):
        nodes.write("46", "globals.yaml", NEW_CONTENT, read_file(nodes, "globals.yaml"))
    assert snapshot_tree(node_dir) == before


CONTENTS = {
    "empty": b"",
    "one newline": b"\n",
    "newlines": b"\n" * 10,
    "bytes": bytes(range(256)) * 10,
    "large": random.Random(0).randbytes(2_500_000),  # It is incompressible, so it needs three uploads.
}


@pytest.mark.parametrize("content", CONTENTS.values(), ids=CONTENTS)
def test_any_content_can_be_written(node_dir: Path, content: bytes) -> None:
    """``ShellRpc`` rejects what the real agent rejects, and any message of 2 MB or more."""
    nodes = open_nodes(node_dir)
    written_file = nodes.write("46", "astute.yaml", content, read_file(nodes, "astute.yaml"))
    assert (node_dir / TARGET).read_bytes() == content
    nodes.write("46", "new.yaml", content, None)
    assert (node_dir / "etc/hiera/new.yaml").read_bytes() == content
    assert written_file.content == content
    assert_no_temp_files(node_dir)


@pytest.mark.parametrize("path", ["astute.yaml", "override/new.yaml"])
def test_content_is_uploaded_compressed(node_dir: Path, path: str) -> None:
    """A file that exceeds the size of a message needs only one small upload."""
    content = b"".join(b"node-%d: {role: compute, online: true}\n" % number for number in range(50_000))
    rpc = ShellRpc()
    nodes = open_nodes(node_dir, rpc)
    nodes.write("46", path, content, read_file(nodes, path) if path == "astute.yaml" else None)
    (upload,) = [data["content"] for agent, data in rpc.requests if agent == "uploadfile"]
    assert len(upload) < len(content) / 4
    assert (node_dir / "etc/hiera" / path).read_bytes() == content


def test_oversized_content_is_rejected(node_dir: Path) -> None:
    with pytest.raises(NodeFileError, match="would be larger than 10 bytes"):
        open_nodes(node_dir, limits=ReadLimits(file_bytes=10)).write("46", "x.yaml", NEW_CONTENT, None)


Interceptor = Callable[[str, str, Mapping[str, Any]], Outcome | None]


def intercept_uploads(handle_upload: Callable[[Path, bytes], Outcome]) -> Interceptor:
    """Return an interceptor that passes each upload's path and content to ``handle_upload``."""
    return lambda _, agent, data: handle_upload(Path(data["path"]), data["content"]) if agent == "uploadfile" else None


CORRUPTIONS: dict[str, Callable[[bytes], bytes]] = {
    "truncated": lambda upload: upload[:-32],
    "empty": lambda _: b"",
    "not base64": lambda upload: b"?" + upload,
    "not encrypted": lambda _: base64.b64encode(NEW_CONTENT),
    "changed": lambda upload: upload[:-30] + upload[-30:-20].swapcase() + upload[-20:],
}


@pytest.mark.parametrize("corrupt", CORRUPTIONS.values(), ids=CORRUPTIONS)
def test_corrupted_upload_is_not_installed(node_dir: Path, corrupt: Callable[[bytes], bytes]) -> None:

    def store_corrupted(path: Path, content: bytes) -> Outcome:
        path.write_bytes(corrupt(content))
        return Reply("46", {"msg": "File was uploaded!"})

    nodes = open_nodes(node_dir, ShellRpc(intercept=intercept_uploads(store_corrupted)))
    before = snapshot_tree(node_dir)
    for path, expected in (("astute.yaml", read_file(nodes, "astute.yaml")), ("override/new.yaml", None)):
        with pytest.raises(NodeFileError, match=rf"node 46, file {path}: the upload was corrupted"):
            nodes.write("46", path, NEW_CONTENT, expected)
        assert snapshot_tree(node_dir) == before


@pytest.mark.parametrize(
    ("outcome", "text"),
    [
        (NoReply("46", "no reply within 60 s"), "the node did not respond: no reply within 60 s"),
        (ErrorReply("46", 1, "exists"), "the agent failed: exists .code 1"),
        (ErrorReply("46", 4, "Cannot validate input content"), "Cannot validate input content .code 4"),
        (ErrorReply("46", 5, "No space left on device @ io_write"), "No space left on device @ io_write .code 5"),
    ],
)
def test_failed_upload_leaves_the_tree_unchanged(node_dir: Path, outcome: Outcome, text: str) -> None:
    nodes = open_nodes(node_dir, ShellRpc(intercept=intercept_uploads(lambda *_: outcome)))
    before = snapshot_tree(node_dir)
    for path, expected in (("astute.yaml", read_file(nodes, "astute.yaml")), ("override/new.yaml", None)):
        with pytest.raises(NodeFileError, match=text):
            nodes.write("46", path, NEW_CONTENT, expected)
        assert snapshot_tree(node_dir) == before


class KillSwitch:
    """Simulates the master being killed: only the first ``request_count`` requests reach the node."""

    def __init__(self, request_count: int) -> None:
        self.remaining = request_count

    def __call__(self, identity: str, _agent: str, _data: Mapping[str, Any]) -> Outcome | None:
        self.remaining -= 1
        return None if self.remaining >= 0 else NoReply(identity, "killed")


@pytest.mark.parametrize("after", [1, 2])
@pytest.mark.parametrize("path", ["astute.yaml", "override/node/new.yaml"])
def test_killed_write_leaves_files_intact_and_a_later_write_cleans_up(node_dir: Path, after: int, path: str) -> None:
    """The master is killed after the first command or after the upload. A recent inbox may be another run's."""
    nodes = open_nodes(node_dir)
    expected = read_file(nodes, path) if path == "astute.yaml" else None
    before = snapshot_tree(node_dir / "etc")
    with pytest.raises(NodeFileError, match="killed"):
        open_nodes(node_dir, ShellRpc(intercept=KillSwitch(after))).write("46", path, NEW_CONTENT, expected)
    assert snapshot_tree(node_dir / "etc") == before
    (inbox,) = (node_dir / "var/run").iterdir()
    written_file = nodes.write("46", path, NEW_CONTENT, expected)
    assert (node_dir / "etc/hiera" / path).read_bytes() == NEW_CONTENT
    os.utime(inbox, (0, 0))
    nodes.write("46", path, ASTUTE, written_file)
    assert not inbox.exists()


def test_only_old_temp_directories_are_removed(node_dir: Path) -> None:
    directory = node_dir / "etc/fuel/cluster/16"
    for name in ("0123456789abcdef", "fedcba9876543210"):
        (directory / f".configdb-sync.{name}.tmp").mkdir()
        (directory / f".configdb-sync.{name}.tmp/new").write_bytes(b"half")
    (directory / ".configdb-sync.0123456789abcdef.tmp.yaml").mkdir()
    os.utime(directory / ".configdb-sync.0123456789abcdef.tmp", (0, 0))
    nodes = open_nodes(node_dir)
    nodes.write("46", "astute.yaml", NEW_CONTENT, read_file(nodes, "astute.yaml"))
    assert sorted(path.name for path in directory.iterdir()) == [
        ".configdb-sync.0123456789abcdef.tmp.yaml",
        ".configdb-sync.fedcba9876543210.tmp",
        "astute.yaml",
    ]


def test_late_upload_leaves_nothing_behind(node_dir: Path) -> None:
    """An upload arrives after its inbox was removed, and the agent does not recreate the directory."""
    rpc = ShellRpc()
    nodes = open_nodes(node_dir, rpc)
    nodes.write("46", "astute.yaml", NEW_CONTENT, read_file(nodes, "astute.yaml"))
    (upload_inputs,) = [data for agent, data in rpc.requests if agent == "uploadfile"]
    before = snapshot_tree(node_dir)
    (outcome,) = rpc.call("uploadfile", "upload", upload_inputs, ["46"], timeout=1)
    assert isinstance(outcome, ErrorReply)
    assert snapshot_tree(node_dir) == before


@pytest.mark.parametrize("path", ["astute.yaml", "override/new.yaml"])
def test_repeated_requests_are_idempotent(node_dir: Path, path: str) -> None:
    """The bus resends requests after a lost connection."""

    class RepeatingRpc(ShellRpc):
        def call_each(self, agent: str, action: str, requests: Any, **options: Any) -> Iterator[Outcome]:
            list(super().call_each(agent, action, requests, **options))
            yield from super().call_each(agent, action, requests, **options)

    nodes = open_nodes(node_dir, RepeatingRpc())
    expected = read_file(nodes, path) if path == "astute.yaml" else None
    written_file = nodes.write("46", path, NEW_CONTENT, expected)
    assert written_file.content == (node_dir / "etc/hiera" / path).read_bytes() == NEW_CONTENT
    assert not list(node_dir.rglob(".configdb-sync.*.tmp"))


@pytest.mark.parametrize("path", ["astute.yaml", "override/new.yaml"])
def test_write_fails_if_the_inbox_has_disappeared(node_dir: Path, path: str) -> None:
    """The node reboots after the upload, so the script behaves as if it had been resent."""

    def lose_inbox(upload_path: Path, _content: bytes) -> Outcome:
        shutil.rmtree(upload_path.parent)
        return Reply("46", {"msg": "File was uploaded!"})

    nodes = open_nodes(node_dir, ShellRpc(intercept=intercept_uploads(lose_inbox)))
    before = snapshot_tree(node_dir)
    with pytest.raises(NodeFileError, match="run the command again"):
        nodes.write("46", path, NEW_CONTENT, read_file(nodes, path) if path == "astute.yaml" else None)
    assert snapshot_tree(node_dir) == before


@pytest.mark.parametrize(("path", "installer"), [("astute.yaml", "mv"), ("new.yaml", "ln")])
def test_resent_command_does_not_touch_the_verified_file(
    node_dir: Path, tmp_path: Path, path: str, installer: str
) -> None:
    """Just before the file is installed, a copy of the command starts to unpack the upload and gets no further."""
    resent_dir = tmp_path / "resent"
    resent_dir.mkdir()
    # This kills only the copy, because setsid gives it a process group of its own.
    resent_path = wrap_program(resent_dir, "gzip", f"touch {resent_dir}/unpacking; kill -KILL 0")

    def save_command(_identity: str, _agent: str, data: Mapping[str, Any]) -> None:
        (resent_dir / "command").write_text(data.get("cmd", ""))

    search_path = wrap_program(tmp_path, installer, f"PATH={resent_path} setsid -w sh {resent_dir}/command")
    nodes = open_nodes(node_dir, ShellRpc(path=search_path, intercept=save_command))
    nodes.write("46", path, NEW_CONTENT, read_file(nodes, path) if path == "astute.yaml" else None)
    assert (resent_dir / "unpacking").exists()
    assert (node_dir / "etc/hiera" / path).read_bytes() == NEW_CONTENT


def is_script(data: Mapping[str, Any], *names: str) -> bool:
    return any(f"' {name} /" in data.get("cmd", "") for name in names)


def test_wrong_digest_in_the_reply_is_detected(node_dir: Path) -> None:
    def report_wrong_digest(identity: str, _agent: str, data: Mapping[str, Any]) -> Outcome | None:
        if not is_script(data, "replace"):
            return None
        stdout = b"configdb-sync 1 written 644 0 0 " + b"0" * 64 + b"\n"
        return Reply(identity, {"stdout": stdout, "stderr": b"", "exit_code": 0})

    nodes = open_nodes(node_dir, ShellRpc(intercept=report_wrong_digest))
    with pytest.raises(NodeFileError, match="does not have the content that was just written"):
        nodes.write("46", "astute.yaml", NEW_CONTENT, read_file(nodes, "astute.yaml"))


@pytest.mark.parametrize(
    "stdout",
    [
        b"",
        b"\xff",
        b"configdb-sync 1 ready",
        b"configdb-sync 2 ready\n",
        b"configdb-sync 1 ready\nx\ny\n",
        b"x" * 10_000,
    ],
)
@pytest.mark.parametrize("scripts", [("inbox",), ("replace", "create")], ids=["inbox", "write"])
def test_malformed_reply_is_a_file_error(node_dir: Path, stdout: bytes, scripts: tuple[str, ...]) -> None:
    def send_malformed_reply(identity: str, _agent: str, data: Mapping[str, Any]) -> Outcome | None:
        if not is_script(data, *scripts):
            return None
        return Reply(identity, {"stdout": stdout, "stderr": b"", "exit_code": 0})

    nodes = open_nodes(node_dir, ShellRpc(intercept=send_malformed_reply))
    with pytest.raises(NodeFileError, match="reply is malformed"):
        nodes.write("46", "astute.yaml", NEW_CONTENT, read_file(nodes, "astute.yaml"))
    with pytest.raises(NodeFileError, match="reply is malformed"):
        nodes.write("46", "x.yaml", NEW_CONTENT, None)


@pytest.mark.parametrize("directory", [b"relative", b"/elsewhere", b"/etc/hi\x1bera", b"\xff", b"/etc/fuel/cluster/17"])
def test_invalid_directory_in_the_reply_is_rejected(node_dir: Path, directory: bytes) -> None:
    def report_directory(identity: str, _agent: str, data: Mapping[str, Any]) -> Outcome | None:
        if not is_script(data, "create"):
            return None
        reported_path = os.fsencode(node_dir) + directory if directory.startswith(b"/") else directory
        digest = hashlib.sha256(NEW_CONTENT).hexdigest().encode()
        stdout = b"configdb-sync 1 written 640 0 0 %s\n%s\n" % (digest, reported_path)
        return Reply(identity, {"stdout": stdout, "stderr": b"", "exit_code": 0})

    nodes = open_nodes(node_dir, ShellRpc(intercept=report_directory))
    with pytest.raises(NodeFileError, match=r"which is not an allowed location|not printable"):
        nodes.write("46", "x.yaml", NEW_CONTENT, None)


def test_timed_out_command_leaves_the_file_intact(node_dir: Path, tmp_path: Path) -> None:
    rpc = ShellRpc(path=wrap_program(tmp_path, "cp", "sleep 600"))
    nodes = open_nodes(node_dir, ShellRpc())
    original = read_file(nodes, "astute.yaml")
    with pytest.raises(NodeFileError, match="timed out"):
        open_nodes(node_dir, rpc, timeout=1).write("46", "astute.yaml", NEW_CONTENT, original)
    assert (node_dir / TARGET).read_bytes() == ASTUTE
    assert_no_temp_files(node_dir)


def install_selinux_stubs(tmp_path: Path, log: Path) -> str:
    """Return a PATH with fake SELinux tools that append their arguments to ``log``."""
    search_path = wrap_program(tmp_path, "chcon", f'echo chcon "$@" >>"{log}"; exit 0')
    (tmp_path / "bin/restorecon").write_text(f'#!/bin/sh\necho restorecon "$@" >>"{log}"\n')
    (tmp_path / "bin/restorecon").chmod(0o755)
    return search_path


def test_labels_are_not_touched_without_selinux(node_dir: Path, tmp_path: Path) -> None:
    """There is no label to copy, although SELinux's programs may be installed."""
    if Path("/sys/fs/selinux/enforce").exists():
        pytest.skip("SELinux is at work here")
    log = tmp_path / "noted"
    nodes = open_nodes(node_dir, ShellRpc(path=install_selinux_stubs(tmp_path, log)))
    nodes.write("46", "astute.yaml", NEW_CONTENT, read_file(nodes, "astute.yaml"))
    nodes.write("46", "new.yaml", NEW_CONTENT, None)
    assert not log.exists()


def test_labels_are_preserved_with_selinux(node_dir: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The scripts are patched to detect SELinux, and a fake ``stat`` reports the labels."""
    log = tmp_path / "noted"
    search_path = install_selinux_stubs(tmp_path, log)
    existing_path = str(tmp_path)
    (tmp_path / "bin/stat").write_text(
        f'#!/bin/sh\ncase "$*" in "-c %C "*.tmp*) [ -e "{log}" ] && echo old || echo new ;; "-c %C "*) echo old ;;\n'
        '*%C*) echo same ;; *) exec /usr/bin/stat "$@" ;; esac\n'
    )
    (tmp_path / "bin/stat").chmod(0o755)
    load_script = commands.load_script
    monkeypatch.setattr(
        commands, "load_script", lambda name: load_script(name).replace("/sys/fs/selinux/enforce", existing_path)
    )
    nodes = open_nodes(node_dir, ShellRpc(path=search_path))
    nodes.write("46", "astute.yaml", NEW_CONTENT, read_file(nodes, "astute.yaml"))
    logged_words = log.read_text().split()
    assert logged_words[:2] == ["chcon", "--reference=./astute.yaml"]
    log.unlink()
    nodes.write("46", "override/new.yaml", NEW_CONTENT, None)
    assert log.read_text().split() == ["restorecon", "--", "./override", "restorecon", "--", "./new.yaml"]


def test_extended_attributes_and_acls_are_preserved(node_dir: Path) -> None:
    target = node_dir / TARGET
    try:
        os.setxattr(target, "user.note", b"kept")
        os.setxattr(target, "system.posix_acl_access", ACL)
    except OSError:
        pytest.skip("the file system has no user attributes or access lists")
    before = {name: os.getxattr(target, name) for name in os.listxattr(target)}
    nodes = open_nodes(node_dir)
    nodes.write("46", "astute.yaml", NEW_CONTENT, read_file(nodes, "astute.yaml"))
    assert {name: os.getxattr(target, name) for name in os.listxattr(target)} == before


@pytest.mark.parametrize("content", [CONTENTS["large"], b"#" * 100_000], ids=["uploading", "unpacking"])
def test_full_disk_fails_only_that_file_and_leaves_it_intact(small_disk: Path, content: bytes) -> None:
    """A failed write must leave neither a truncated file nor a temporary one."""
    node_dir = create_node(small_disk)
    nodes = open_nodes(node_dir)
    file = read_file(nodes, "astute.yaml")
    before = snapshot_tree(small_disk)
    for path, expected in (("astute.yaml", file), ("override/new.yaml", None)):
        with pytest.raises(NodeFileError, match=f"node 46, file {path}: .*No space left on device"):
            nodes.write("46", path, content, expected)
        assert snapshot_tree(small_disk) == before


def test_read_only_file_system_error_has_a_hint(small_disk: Path, tmp_path: Path) -> None:
    node_dir = create_node(small_disk)
    # As on a node, the inboxes are on another file system.
    (node_dir / "var/run").rmdir()
    (node_dir / "var/run").symlink_to(tmp_path)
    nodes = open_nodes(node_dir)
    file = read_file(nodes, "astute.yaml")
    subprocess.run(["mount", "-o", "remount,ro", str(small_disk)], check=True)
    for path, expected in (("astute.yaml", file), ("override/new.yaml", None), ("new.yaml", None)):
        with pytest.raises(NodeFileError, match=f"file {path}: cannot be written: Read-only file system .*remount"):
            nodes.write("46", path, NEW_CONTENT, expected)
