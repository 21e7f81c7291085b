"""Reading a node by running the real commands in a local shell."""

import hashlib
import os
import random
import shutil
import socket
import stat
import subprocess
import tempfile
from pathlib import Path

import pytest

from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.fuel.nodes.node_files import NodeSnapshot, ReadLimits
from configdb_sync.fuel.nodes.remote.command_output import CommandOutput, decompress_output, parse_listing
from configdb_sync.fuel.nodes.remote.commands import CommandBuilder, FileChunk
from configdb_sync.fuel.nodes.remote.reading import RemoteNodeReader
from tests.fuel.nodes import shell
from tests.fuel.nodes.trees import ASTUTE, create_node
from tests.support import fixtures


def read_snapshot(node_dir: Path, limits: ReadLimits | None = None, *, expected_commands: int = 1) -> NodeSnapshot:
    """Read a node, and assert that this succeeds with the given number of commands."""
    snapshot, command_count = shell.read_node(node_dir, limits)
    assert isinstance(snapshot, NodeSnapshot), snapshot
    assert command_count == expected_commands
    return snapshot


def get_error_messages(snapshot: NodeSnapshot) -> dict[str, str]:
    for path, error in snapshot.errors.items():
        assert (error.node, error.file) == ("46", path)
    return {path: error.message for path, error in snapshot.errors.items()}


def test_one_command_reads_all_files_and_their_attributes(tmp_path: Path, owner: tuple[int, int]) -> None:
    node_dir = create_node(tmp_path)
    nested_dir = node_dir / "etc/hiera/override/configuration"
    nested_dir.mkdir(parents=True)
    (nested_dir / "cluster.yaml").write_bytes(b"a: \xff\0\n")
    (nested_dir / "cluster.yaml").chmod(0o640)
    (nested_dir / "empty.yaml").write_bytes(b"")
    (node_dir / "etc/hiera/README").write_text("no settings")
    (node_dir / "etc/hiera/.hidden.yaml").write_text("x: 1\n")
    os.chown(nested_dir / "cluster.yaml", *owner)
    snapshot = read_snapshot(node_dir)
    assert list(snapshot.files) == [
        ".hidden.yaml",
        "astute.yaml",
        "override/configuration/cluster.yaml",
        "override/configuration/empty.yaml",
    ]
    assert snapshot.errors == {}
    astute = snapshot.files["astute.yaml"]
    assert (astute.content, astute.target) == (ASTUTE, "/etc/fuel/cluster/16/astute.yaml")
    cluster = snapshot.files["override/configuration/cluster.yaml"]
    assert (cluster.content, cluster.sha256) == (b"a: \xff\0\n", hashlib.sha256(b"a: \xff\0\n").hexdigest())
    assert cluster.target == "/etc/hiera/override/configuration/cluster.yaml"


@pytest.mark.needs("real-data")
@pytest.mark.parametrize("env", [7, 13, 16, 37])
def test_real_trees_read_the_same_as_from_a_directory(tmp_path: Path, env: int) -> None:
    nodes_dir = fixtures.copy_environment(env, tmp_path / "trees")
    directory = DirectoryNodes(nodes_dir, env=env)
    for expected in directory.read(directory.list_ids()):
        assert isinstance(expected, NodeSnapshot)
        snapshot = read_snapshot(nodes_dir / f"node-{expected.node_id}")
        assert (snapshot.files, snapshot.errors) == (expected.files, expected.errors)


def test_unreadable_files_are_reported_and_the_others_are_read(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    hiera = node_dir / "etc/hiera"
    (hiera / "large.yaml").write_bytes(b"#" * 101)
    (hiera / "to-large.yaml").symlink_to("../large")
    (node_dir / "etc/large").write_bytes(b"#" * 102)
    (hiera / "full.yaml").write_bytes(b"#" * 100)
    (hiera / "dangling.yaml").symlink_to("nothing.yaml")
    (hiera / "deeper.yaml").symlink_to("/var/none/nothing.yaml")
    (hiera / "loop.yaml").symlink_to("loop.yaml")
    (hiera / "directory.yaml").mkdir()
    (hiera / "directory.yaml/inner.yaml").write_text("x: 1\n")
    os.mkfifo(hiera / "fifo.yaml")
    (hiera / "to-fifo.yaml").symlink_to("fifo.yaml")
    with socket.socket(socket.AF_UNIX) as listener:
        dir_fd = os.open(hiera, os.O_RDONLY)
        try:
            listener.bind(f"/proc/self/fd/{dir_fd}/socket.yaml")
        finally:
            os.close(dir_fd)
    snapshot = read_snapshot(node_dir, ReadLimits(file_bytes=100))
    assert sorted(snapshot.files) == ["astute.yaml", "full.yaml"]
    assert get_error_messages(snapshot) == {
        "dangling.yaml": "the path is a symlink to /etc/hiera/nothing.yaml, which does not exist",
        "deeper.yaml": "the path is a broken symlink",
        "fifo.yaml": "the path is not a regular file",
        "directory.yaml": "the path is not a regular file",
        "large.yaml": "the file is larger than 100 bytes",
        "loop.yaml": "the path is a broken symlink",
        "socket.yaml": "the path is not a regular file",
        "to-fifo.yaml": "the path is not a regular file",
        "to-large.yaml": "the file is larger than 100 bytes",
    }


UNPRINTABLE_NAMES = [
    b"line\nbreak.yaml",
    b"tab\t.yaml",
    b"end\n.yaml",
    b"bad\xff.yaml",
    b"back\\slash.yaml",
    b"back\\nslash.yaml",
    b"carriage\r.yaml",
    b"s\x01.yaml",
]
PRINTABLE_NAMES = [
    "quote'.yaml",
    'double".yaml',
    "$(touch x).yaml",
    "`id`.yaml",
    "a b.yaml",
    " .yaml",
    "-rf.yaml",
    "--help.yaml",
    "*.yaml",
    "?.yaml",
    "{}.yaml",
    "%p%s.yaml",
    "+plus.yaml",
    "\N{SNOWMAN}.yaml",
    ".yaml",
    "[a].yaml",
    "'; exit 1; '.yaml",
    "!.yaml",
    "f f 644 0 0 5 1.0 1 1 x.yaml",
]


def test_printable_special_names_are_read_and_unprintable_ones_are_reported(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    hiera = os.fsencode(node_dir / "etc/hiera")
    for number, name in enumerate((*UNPRINTABLE_NAMES, *(name.encode() for name in PRINTABLE_NAMES))):
        Path(os.fsdecode(hiera + b"/" + name)).write_bytes(b"number: %d\n" % number)
    for directory_name in (b"new\nline", b"bad\xfe"):
        directory = Path(os.fsdecode(hiera + b"/" + directory_name))
        directory.mkdir()
        (directory / "inner.yaml").write_text("x: 1\n")
    snapshot = read_snapshot(node_dir)
    for number, printable_name in enumerate(PRINTABLE_NAMES, start=len(UNPRINTABLE_NAMES)):
        assert snapshot.files[printable_name].content == b"number: %d\n" % number
    assert len(snapshot.files) == len(PRINTABLE_NAMES) + 1
    assert get_error_messages(snapshot) == dict.fromkeys(
        [
            "back\\\\nslash.yaml",
            "back\\\\slash.yaml",
            "bad\\xff.yaml",
            "bad\\xfe/",
            "carriage\\x0d.yaml",
            "end\\x0a.yaml",
            "line\\x0abreak.yaml",
            "new\\x0aline/",
            "s\\x01.yaml",
            "tab\\x09.yaml",
        ],
        "the name is not printable UTF-8",
    )


def test_directory_symlinks_are_followed_by_another_command(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    hiera = node_dir / "etc/hiera"
    (node_dir / "etc/elsewhere/deep").mkdir(parents=True)
    (node_dir / "etc/elsewhere/a.yaml").write_text("a: 1\n")
    (node_dir / "etc/elsewhere/deep/b.yaml").symlink_to("../a.yaml")
    (node_dir / "etc/elsewhere/deep/c.yaml").write_text("c: 1\n")
    (hiera / "plugins").symlink_to("../elsewhere")
    (hiera / "nowhere").symlink_to("../none")
    (hiera / "round").symlink_to(".")
    (node_dir / "etc/elsewhere/deep/back").symlink_to("../../hiera")
    (hiera / "to-file").symlink_to("astute.yaml")
    snapshot = read_snapshot(node_dir, expected_commands=2)
    assert {path: file.target for path, file in snapshot.files.items()} == {
        "astute.yaml": "/etc/fuel/cluster/16/astute.yaml",
        "plugins/a.yaml": "/etc/elsewhere/a.yaml",
        "plugins/deep/c.yaml": "/etc/elsewhere/deep/c.yaml",
    }
    assert get_error_messages(snapshot) == {
        "nowhere/": "cannot be read: No such file or directory",
        "plugins/deep/b.yaml": "the path resolves to the same file as plugins/a.yaml (/etc/elsewhere/a.yaml)",
        "plugins/deep/back/": "the symlink points to one of its parent directories",
        "round/": "the symlink points to one of its parent directories",
    }


def test_symlinked_hiera_directory_is_followed(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    (node_dir / "etc/hiera").rename(node_dir / "etc/real")
    (node_dir / "etc/hiera").symlink_to("real")
    (node_dir / "etc/real/a.yaml").write_text("a: 1\n")
    assert read_snapshot(node_dir).files["a.yaml"].target == "/etc/real/a.yaml"


def test_too_deep_directory_is_reported(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    nested_dir = node_dir / "etc/hiera" / "/".join("abcdefghijklmnop")
    (nested_dir / "q").mkdir(parents=True)
    (nested_dir / "x.yaml").write_text("x: 1\n")
    (nested_dir / "q/y.yaml").write_text("y: 1\n")
    snapshot = read_snapshot(node_dir)
    assert "a/b/c/d/e/f/g/h/i/j/k/l/m/n/o/p/x.yaml" in snapshot.files
    assert get_error_messages(snapshot) == {
        "a/b/c/d/e/f/g/h/i/j/k/l/m/n/o/p/q/": "the directory is nested more than 16 directories deep"
    }


def test_missing_hiera_directory_is_a_node_error(tmp_path: Path) -> None:
    error, command_count = shell.read_node(tmp_path)
    assert isinstance(error, NodeError)
    assert (error.message, error.node) == ("/etc/hiera does not exist", "46")
    assert command_count == 1


@pytest.mark.slow
def test_files_larger_than_one_message_are_read_in_chunks(tmp_path: Path) -> None:
    """``shell.read_node`` asserts that every reply is smaller than 2 MB."""
    node_dir = create_node(tmp_path)
    generator = random.Random(1)
    sizes = {"a": 3_000_001, "b": 1_300_000, "c": 10, "d": 0, "e": 1_299_999}
    for name, size in sizes.items():
        (node_dir / f"etc/hiera/{name}.yaml").write_bytes(generator.randbytes(size))
    (node_dir / "etc/hiera/z.yaml").write_bytes(b"z: 1\n" * 1_000_000)
    snapshot = read_snapshot(node_dir, expected_commands=6)
    assert snapshot.errors == {}
    for name in (*sizes, "z"):
        assert snapshot.files[f"{name}.yaml"].content == (node_dir / f"etc/hiera/{name}.yaml").read_bytes()


@pytest.mark.slow
def test_compressible_files_are_read_in_one_command(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    for name in "abcde":
        (node_dir / f"etc/hiera/{name}.yaml").write_bytes(
            b"".join(b"key%d: value\n" % index for index in range(100_000))
        )
    assert len(read_snapshot(node_dir).files) == 6


def test_node_size_limit_is_enforced(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    for name in "abc":
        (node_dir / f"etc/hiera/{name}.yaml").write_bytes(b"#" * 100)
    snapshot = read_snapshot(node_dir, ReadLimits(node_bytes=240))
    assert len(snapshot.files) == 3
    assert set(get_error_messages(snapshot).values()) == {
        "the file was not read, because the node's files exceed 240 bytes in total"
    }


class SteppedRead:
    """Runs a read one command at a time, so that a test can change files in between."""

    def __init__(self, node_dir: Path) -> None:
        self.reader = RemoteNodeReader("46", CommandBuilder(root=str(node_dir)))
        self.command = self.reader.build_first_command()

    def run_next_command(self) -> NodeSnapshot | NodeError | None:
        """Run the next command, and return the result of the read, or None if more commands are needed."""
        outcome = self.reader.feed(shell.run_command(self.command))
        if isinstance(outcome, str):
            self.command = outcome
            return None
        return outcome


@pytest.mark.slow
def test_file_changed_between_chunks_is_read_again(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    path = node_dir / "etc/hiera/a.yaml"
    path.write_bytes(random.Random(1).randbytes(3_000_000))
    stepped_read = SteppedRead(node_dir)
    assert stepped_read.run_next_command() is None
    assert stepped_read.run_next_command() is None
    content = random.Random(2).randbytes(2_000_000)
    path.write_bytes(content)
    while (snapshot := stepped_read.run_next_command()) is None:
        pass
    assert isinstance(snapshot, NodeSnapshot)
    assert (snapshot.errors, snapshot.files["a.yaml"].content) == ({}, content)


@pytest.mark.slow
def test_file_that_keeps_changing_is_reported(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    path = node_dir / "etc/hiera/a.yaml"
    path.write_bytes(random.Random(1).randbytes(3_000_000))
    stepped_read = SteppedRead(node_dir)
    for _ in range(10):
        snapshot = stepped_read.run_next_command()
        if snapshot is not None:
            break
        path.write_bytes(path.read_bytes()[1:])
    assert isinstance(snapshot, NodeSnapshot)
    assert list(snapshot.files) == ["astute.yaml"]
    assert get_error_messages(snapshot) == {"a.yaml": "the file kept changing while it was being read"}


@pytest.mark.slow
def test_file_removed_or_replaced_between_chunks_is_reported(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    names = ("a", "b", "c", "d")
    for name in names:
        (node_dir / f"etc/hiera/{name}.yaml").write_bytes(random.Random(name).randbytes(2_000_000))
    stepped_read = SteppedRead(node_dir)
    # The first command returns truncated output, and the second one only the listing.
    assert stepped_read.run_next_command() is None
    assert stepped_read.run_next_command() is None
    for name in names[1:]:
        (node_dir / f"etc/hiera/{name}.yaml").unlink()
    os.mkfifo(node_dir / "etc/hiera/c.yaml")
    (node_dir / "etc/hiera/d.yaml").write_bytes(b"#" * 50_000_000)
    while (snapshot := stepped_read.run_next_command()) is None:
        pass
    assert isinstance(snapshot, NodeSnapshot)
    assert sorted(snapshot.files) == ["a.yaml", "astute.yaml"]
    assert get_error_messages(snapshot) == {
        "b.yaml": "the file no longer exists",
        "c.yaml": "the path is not a regular file",
        "d.yaml": "the file is larger than 33554432 bytes",
    }


def test_files_changed_during_the_read_are_read_again(tmp_path: Path) -> None:
    """The files grow between hashing and printing, which shifts everything after them in the stream."""
    node_dir = create_node(tmp_path)
    for name in "abc":
        (node_dir / f"etc/hiera/{name}.yaml").write_bytes(b"%c: 1\n" % ord(name))
    search_path = shell.wrap_program(
        tmp_path, "cat", f"for name in a b c; do echo more: 2 >>'{node_dir}/etc/hiera/'$name.yaml; done"
    )
    reader = RemoteNodeReader("46", CommandBuilder(root=str(node_dir)))
    next_step = reader.feed(shell.run_command(reader.build_first_command(), search_path))
    assert isinstance(next_step, str)
    while isinstance(next_step, str):
        next_step = reader.feed(shell.run_command(next_step))
    assert isinstance(next_step, NodeSnapshot)
    assert next_step.errors == {}
    contents = [next_step.files[f"{name}.yaml"].content for name in "abc"]
    assert contents == [b"a: 1\nmore: 2\n", b"b: 1\nmore: 2\n", b"c: 1\nmore: 2\n"]
    assert next_step.files["astute.yaml"].content == ASTUTE


def test_timeout_kills_the_command_and_its_children(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    marker = tmp_path / "late"
    search_path = shell.wrap_program(tmp_path, "cat", f"sleep 50; touch '{marker}'")
    reader = RemoteNodeReader("46", CommandBuilder(timeout=1, root=str(node_dir)))
    error = reader.feed(shell.run_command(reader.build_first_command(), search_path))
    assert isinstance(error, NodeError)
    assert "timed out" in str(error)
    assert not marker.exists()


def test_missing_program_on_the_node_is_reported(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    bin_dir = tmp_path / "few"
    bin_dir.mkdir()
    for name in ("timeout", "sh", "find", "xargs", "head", "base64"):
        (bin_dir / name).symlink_to(f"/usr/bin/{name}")
    reader = RemoteNodeReader("46", CommandBuilder(root=str(node_dir)))
    error = reader.feed(shell.run_command(reader.build_first_command(), str(bin_dir)))
    assert isinstance(error, NodeError)
    assert "cannot read the settings files" in str(error)


def test_permission_errors_are_reported() -> None:
    prefix = () if os.geteuid() else ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")
    root = Path(tempfile.mkdtemp(prefix="configdb-sync-"))
    try:
        root.chmod(0o755)
        node_dir = create_node(root)
        (node_dir / "etc/hiera/closed").mkdir(mode=0)
        (node_dir / "etc/hiera/secret.yaml").write_text("x: 1\n")
        (node_dir / "etc/hiera/secret.yaml").chmod(0)
        snapshot, command_count = shell.read_node(node_dir, prefix=prefix)
        assert isinstance(snapshot, NodeSnapshot)
        assert command_count == 2
        assert get_error_messages(snapshot) == {
            "closed/": "cannot be listed",
            "secret.yaml": "cannot be read: Permission denied",
        }
        assert list(snapshot.files) == ["astute.yaml"]
    finally:
        (node_dir / "etc/hiera/closed").chmod(0o700)
        shutil.rmtree(root)


@pytest.mark.slow
def test_follow_up_commands_stay_below_the_argument_limit(tmp_path: Path) -> None:
    """Many directory symlinks have long names full of quotes, and each must appear in a later command."""
    node_dir = create_node(tmp_path)
    (node_dir / "srv/settings").mkdir(parents=True)
    for number in range(140):
        name = str(number) + "'" * 200
        (node_dir / f"srv/settings/{name}").mkdir()
        (node_dir / f"srv/settings/{name}/a.yaml").write_text(f"a: {number}\n")
        (node_dir / f"etc/hiera/{name}").symlink_to(node_dir / f"srv/settings/{name}")
    reader = RemoteNodeReader("46", CommandBuilder(root=str(node_dir)))
    next_step: object = reader.build_first_command()
    max_length = command_count = 0
    while isinstance(next_step, str):
        command_count, max_length = command_count + 1, max(max_length, len(next_step.encode()))
        next_step = reader.feed(shell.run_command(next_step))
    assert isinstance(next_step, NodeSnapshot)
    assert next_step.errors == {}
    assert len(next_step.files) == 141
    assert command_count > 2
    assert max_length < shell.KERNEL_MAX_ARGUMENT_BYTES


def test_output_is_hidden_from_other_users_on_the_node(tmp_path: Path) -> None:
    """The agent runs commands through systemu, which captures their output in a world-readable file."""
    node_dir = create_node(tmp_path)
    directory = tmp_path / "systemu_node_1_2_0_3_1"
    directory.mkdir(mode=0o755)
    output = directory / "stdout"
    output.touch(0o644)
    with output.open("rb") as eavesdropper:
        with output.open("wb") as stdout:
            command = CommandBuilder(root=str(node_dir)).build_read_command([f"{node_dir}/etc/hiera".encode()])
            subprocess.run(["/bin/sh", "-c", command], stdout=stdout, check=True)
        assert eavesdropper.read() == b""
    assert stat.S_IMODE(directory.stat().st_mode) == 0o700
    assert stat.S_IMODE(output.stat().st_mode) == 0o600
    assert [path.name for path in directory.iterdir()] == ["stdout"]
    listing = parse_listing(decompress_output(output.read_bytes(), 1 << 20).content)
    assert ASTUTE in listing.contents.values()


def test_chunk_command_fits_in_one_argument(tmp_path: Path) -> None:
    commands = CommandBuilder()
    chunks = [FileChunk(f"/etc/hiera/{'x' * 200}{number}.yaml", 0, 10) for number in range(5)]
    command = commands.build_chunks_command(chunks)
    assert len(command.encode()) < shell.KERNEL_MAX_ARGUMENT_BYTES
    assert "#" not in command.split("sh -c", 1)[0]


@pytest.mark.parametrize(
    ("output", "text"),
    [
        (CommandOutput(b"", b"", 42), "could not be started (exit code 42)"),
        (CommandOutput(b"", b"", 124), "timed out"),
        (CommandOutput(b"", b"sh: 1: timeout: not found\n", 127), "failed (exit code 127): sh: 1: timeout: not found"),
        (CommandOutput(b"", b"x\n\x1b[31m" + b"y" * 300, 1), "failed (exit code 1): \\x1b[31m" + "y" * 100),
        (CommandOutput(b"", b"", 0), "listing is truncated"),
        (CommandOutput(b"?", b"", 0), "is not base64"),
        (CommandOutput(b"AAAA", b"", 0), "is not valid gzip"),
    ],
)
def test_unexpected_output_is_a_node_error(output: CommandOutput, text: str) -> None:
    reader = RemoteNodeReader("46", CommandBuilder())
    reader.build_first_command()
    error = reader.feed(output)
    assert isinstance(error, NodeError)
    assert text in str(error)
    assert error.node == "46"
