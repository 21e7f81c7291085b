"""Atomic file replacement in a local directory."""

import errno
import os
import signal
import stat
import subprocess
import sys
import textwrap
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from configdb_sync.errors import FileChangedError, NodeFileError
from configdb_sync.fuel.nodes import tree_writing
from configdb_sync.fuel.nodes.tree_reading import read_stable_content
from tests.fuel.nodes.trees import ACL

OLD_CONTENT = b"old: 1\n"
NEW_CONTENT = b"new: 2\n"


class Directory:
    """An open directory that contains one file."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.file = path / "x.yaml"
        self.file.write_bytes(OLD_CONTENT)
        self.file.chmod(0o640)
        self.descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
        self.file_descriptors: list[int] = []

    def inspect_file(self) -> tree_writing.OpenFile:
        descriptor = os.open(self.file, os.O_RDONLY)
        self.file_descriptors.append(descriptor)
        return tree_writing.OpenFile(descriptor, "x.yaml", *read_stable_content(descriptor, 1000))

    def close(self) -> None:
        for descriptor in (self.descriptor, *self.file_descriptors):
            os.close(descriptor)

    def list_names(self) -> list[str]:
        return sorted(entry.name for entry in self.path.iterdir())


@pytest.fixture
def directory(tmp_path: Path) -> Iterator[Directory]:
    test_directory = Directory(tmp_path)
    yield test_directory
    test_directory.close()


def test_replace_changes_the_content_and_keeps_the_mode(directory: Directory) -> None:
    file_stat = tree_writing.replace(directory.descriptor, directory.inspect_file(), NEW_CONTENT)
    assert directory.file.read_bytes() == NEW_CONTENT
    assert stat.S_IMODE(file_stat.st_mode) == stat.S_IMODE(directory.file.stat().st_mode) == 0o640
    assert file_stat.st_ino == directory.file.stat().st_ino
    assert directory.list_names() == ["x.yaml"]


def test_symlink_that_replaced_the_file_is_not_touched(directory: Directory) -> None:
    """The symlink points to the very file that was read, but a rename would still replace it with a regular file."""
    open_file = directory.inspect_file()
    directory.file.rename(directory.path / "moved")
    directory.file.symlink_to("moved")
    for change in (
        lambda: tree_writing.replace(directory.descriptor, open_file, NEW_CONTENT),
        lambda: tree_writing.remove(directory.descriptor, open_file),
    ):
        with pytest.raises(FileChangedError):
            change()
    assert directory.file.readlink() == Path("moved")
    assert directory.list_names() == ["moved", "x.yaml"]


@pytest.mark.needs("root")
def test_owner_and_group_are_preserved(directory: Directory) -> None:
    """The file is replaced by a new one, which would otherwise belong to the writer."""
    os.chown(directory.file, 1234, 4321)
    directory.file.chmod(0o4640)
    file_stat = tree_writing.replace(directory.descriptor, directory.inspect_file(), NEW_CONTENT)
    assert (file_stat.st_uid, file_stat.st_gid, stat.S_IMODE(file_stat.st_mode)) == (1234, 4321, 0o4640)


def test_temp_file_is_private_and_in_the_same_directory(directory: Directory, monkeypatch: pytest.MonkeyPatch) -> None:
    """Other users can never read the temporary file, and Hiera ignores its name."""
    observations: list[tuple[str, int]] = []

    def inspect(descriptor: int, *_: int) -> None:
        (name,) = [name for name in directory.list_names() if name != "x.yaml"]
        observations.append((name, stat.S_IMODE(os.fstat(descriptor).st_mode)))

    monkeypatch.setattr(os, "fchown", inspect)
    old_umask = os.umask(0)
    try:
        tree_writing.replace(directory.descriptor, directory.inspect_file(), NEW_CONTENT)
    finally:
        os.umask(old_umask)
    ((name, mode),) = observations
    assert mode == 0o600
    assert name.startswith(".configdb-sync.")
    assert not name.endswith(".yaml")


@pytest.mark.parametrize("call", ["fchown", "fchmod", "fsync", "rename", "pread", "setxattr"])
@pytest.mark.parametrize("code", [errno.ENOSPC, errno.EIO, errno.EROFS])
def test_failed_step_leaves_the_old_file_and_no_temp_file(
    directory: Directory, monkeypatch: pytest.MonkeyPatch, call: str, code: int
) -> None:
    open_file = directory.inspect_file()
    if call == "setxattr":
        try:
            os.setxattr(directory.file, "user.x", b"1")
        except OSError:
            pytest.skip("the file system has no extended attributes")

    def raise_os_error(*_: object, **__: object) -> None:
        raise OSError(code, os.strerror(code))

    monkeypatch.setattr(os, call, raise_os_error)
    with pytest.raises(OSError, match=os.strerror(code)):
        tree_writing.replace(directory.descriptor, open_file, NEW_CONTENT)
    monkeypatch.undo()
    assert directory.file.read_bytes() == OLD_CONTENT
    assert directory.list_names() == ["x.yaml"]


def test_interrupt_leaves_no_temp_file(directory: Directory, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(os, "fsync", interrupt)
    with pytest.raises(KeyboardInterrupt):
        tree_writing.replace(directory.descriptor, directory.inspect_file(), NEW_CONTENT)
    assert directory.list_names() == ["x.yaml"]


def _overwrite(file: Path) -> None:
    file.write_bytes(b"theirs\n")


def _overwrite_keeping_size_and_mtime(file: Path) -> None:
    file_stat = file.stat()
    file.write_bytes(b"OLD: 1\n")
    os.utime(file, ns=(file_stat.st_atime_ns, file_stat.st_mtime_ns))


def _rename_over(file: Path) -> None:
    other_file = file.with_name("theirs")
    other_file.write_bytes(OLD_CONTENT)
    other_file.rename(file)


def _remove(file: Path) -> None:
    file.unlink()


def _chmod(file: Path) -> None:
    file.chmod(0o600)


def _append(file: Path) -> None:
    with file.open("ab") as stream:
        stream.write(b"more: 1\n")


@pytest.mark.parametrize(
    "change", [_overwrite, _overwrite_keeping_size_and_mtime, _rename_over, _remove, _chmod, _append]
)
def test_change_just_before_the_rename_is_not_overwritten(
    directory: Directory, monkeypatch: pytest.MonkeyPatch, change: Callable[[Path], None]
) -> None:
    open_file = directory.inspect_file()
    monkeypatch.setattr(os, "fsync", lambda _: change(directory.file))
    with pytest.raises(FileChangedError, match="changed after it was read"):
        tree_writing.replace(directory.descriptor, open_file, NEW_CONTENT)
    assert not directory.file.exists() or directory.file.read_bytes() != NEW_CONTENT
    assert directory.list_names() in (["x.yaml"], [])
    with pytest.raises(FileChangedError):
        tree_writing.remove(directory.descriptor, open_file)


def test_hard_linked_file_is_rejected(directory: Directory, tmp_path: Path) -> None:
    os.link(directory.file, tmp_path / "second")
    with pytest.raises(NodeFileError, match="has 2 hard links"):
        tree_writing.replace(directory.descriptor, directory.inspect_file(), NEW_CONTENT)
    assert (tmp_path / "second").read_bytes() == OLD_CONTENT


def test_create_never_replaces_a_file_that_appears_concurrently(
    directory: Directory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "fsync", lambda _: (directory.path / "y.yaml").write_bytes(b"theirs\n"))
    with pytest.raises(FileChangedError, match="was created by someone else"):
        tree_writing.create(directory.descriptor, "y.yaml", NEW_CONTENT, 0o640)
    assert (directory.path / "y.yaml").read_bytes() == b"theirs\n"
    assert directory.list_names() == ["x.yaml", "y.yaml"]


def test_new_file_inherits_the_directorys_owner(directory: Directory, owner: tuple[int, int]) -> None:
    os.chown(directory.path, *owner)
    file_stat = tree_writing.create(directory.descriptor, "y.yaml", NEW_CONTENT, 0o640)
    parent = directory.path.stat()
    assert (file_stat.st_uid, file_stat.st_gid, stat.S_IMODE(file_stat.st_mode)) == (
        parent.st_uid,
        parent.st_gid,
        0o640,
    )
    assert (directory.path / "y.yaml").stat().st_nlink == 1


def test_labels_and_attributes_are_copied(directory: Directory) -> None:
    """A daemon that could read the old file must be able to read the new one."""
    try:
        os.setxattr(directory.file, "user.note", b"kept")
    except OSError as error:
        pytest.skip(f"the file system has no extended attributes: {error.strerror}")
    label = b"system_u:object_r:etc_t:s0\x00"
    xattrs = {"user.note": b"kept"}
    try:
        os.setxattr(directory.file, "security.selinux", label)
        xattrs["security.selinux"] = label
    except OSError:
        pass  # SELinux labels cannot be set here, but the user attribute takes the same code path
    tree_writing.replace(directory.descriptor, directory.inspect_file(), NEW_CONTENT)
    assert {name: os.getxattr(directory.file, name) for name in xattrs} == xattrs


def test_failure_to_copy_a_label_keeps_the_old_file(directory: Directory, monkeypatch: pytest.MonkeyPatch) -> None:
    open_file = directory.inspect_file()
    monkeypatch.setattr(
        tree_writing,
        "_read_xattrs",
        lambda descriptor: {"security.selinux": b"x"} if descriptor == open_file.descriptor else {},
    )

    def raise_permission_error(*_: object) -> None:
        raise PermissionError(errno.EPERM, os.strerror(errno.EPERM))

    monkeypatch.setattr(os, "setxattr", raise_permission_error)
    with pytest.raises(NodeFileError, match=r"attribute security\.selinux"):
        tree_writing.replace(directory.descriptor, open_file, NEW_CONTENT)
    assert directory.file.read_bytes() == OLD_CONTENT


@pytest.mark.parametrize("code", [errno.ENOTSUP, errno.ENOSYS])
def test_file_system_without_xattrs_is_supported(
    directory: Directory, monkeypatch: pytest.MonkeyPatch, code: int
) -> None:
    def raise_unsupported(*_: object) -> list[str]:
        raise OSError(code, os.strerror(code))

    monkeypatch.setattr(os, "listxattr", raise_unsupported)
    tree_writing.replace(directory.descriptor, directory.inspect_file(), NEW_CONTENT)
    assert directory.file.read_bytes() == NEW_CONTENT


def test_default_acl_of_the_directory_is_not_inherited(directory: Directory) -> None:
    try:
        os.setxattr(directory.path, "system.posix_acl_default", ACL)
    except OSError as error:
        pytest.skip(f"the file system has no access lists: {error.strerror}")
    tree_writing.replace(directory.descriptor, directory.inspect_file(), NEW_CONTENT)
    assert "system.posix_acl_access" not in os.listxattr(directory.file)
    assert stat.S_IMODE(directory.file.stat().st_mode) == 0o640


def test_only_old_temp_files_are_removed(directory: Directory) -> None:
    now = time.time()
    ages = {f".configdb-sync.{number:016x}.tmp": age for number, age in enumerate([0, 300, 601, 10_000])}
    unrelated_names = [".configdb-sync.directory", ".configdb-sync.short.tmp", "x.tmp"]
    for name, age in (*ages.items(), *((name, 10_000) for name in unrelated_names)):
        (directory.path / name).write_bytes(b"half")
        os.utime(directory.path / name, (now - age, now - age))
    (directory.path / ".configdb-sync.00000000000000ff.tmp").symlink_to("x.yaml")
    tree_writing.remove_stale_temp_files(directory.descriptor, now, None)
    recent_names = [name for name, age in ages.items() if age < tree_writing.STALE_TEMP_FILE_SECONDS]
    assert directory.list_names() == sorted(
        [*recent_names, *unrelated_names, ".configdb-sync.00000000000000ff.tmp", "x.yaml"]
    )


def test_hard_link_from_a_killed_create_is_removed_immediately(directory: Directory) -> None:
    os.link(directory.file, directory.path / ".configdb-sync.0123456789abcdef.tmp")
    tree_writing.remove_stale_temp_files(directory.descriptor, time.time(), directory.file.stat())
    assert directory.list_names() == ["x.yaml"]
    tree_writing.replace(directory.descriptor, directory.inspect_file(), NEW_CONTENT)


WRITER_SCRIPT = """
    import os, sys
    from configdb_sync.fuel.nodes import tree_reading, tree_writing
    directory = os.open(sys.argv[1], os.O_RDONLY | os.O_DIRECTORY)
    print("ready", flush=True)
    for number in range(int(sys.argv[2])):
        content = b"%08d: " % number + bytes([97 + number % 26]) * 100_000 + b"\\n"
        descriptor = os.open("x.yaml", os.O_RDONLY, dir_fd=directory)
        open_file = tree_writing.OpenFile(descriptor, "x.yaml", *tree_reading.read_stable_content(descriptor, 1 << 20))
        tree_writing.replace(directory, open_file, content)
        os.close(descriptor)
"""


def start_writer(path: Path, write_count: int) -> subprocess.Popen[bytes]:
    """Start a process that replaces the file ``write_count`` times, and wait until it is ready."""
    writer = subprocess.Popen(
        [sys.executable, "-c", textwrap.dedent(WRITER_SCRIPT), str(path), str(write_count)], stdout=subprocess.PIPE
    )
    assert writer.stdout is not None
    assert writer.stdout.readline() == b"ready\n"
    return writer


def is_complete_version(content: bytes) -> bool:
    """Return whether ``content`` is the original file or one whole version that ``WRITER_SCRIPT`` wrote."""
    version_number, _, letters = content.partition(b": ")
    return content == OLD_CONTENT or (
        len(letters) == 100_001 and letters == bytes([ord("a") + int(version_number) % 26]) * 100_000 + b"\n"
    )


@pytest.mark.slow
def test_concurrent_reader_sees_only_complete_files(directory: Directory) -> None:
    """Puppet may read a file at any moment."""
    writer = start_writer(directory.path, 200)
    read_count = 0
    while writer.poll() is None or read_count < 1000:
        assert is_complete_version(directory.file.read_bytes())
        read_count += 1
    assert writer.wait() == 0
    assert writer.stdout is not None
    writer.stdout.close()
    assert directory.file.read_bytes().startswith(b"00000199: ")
    assert directory.list_names() == ["x.yaml"]


@pytest.mark.slow
def test_killed_writer_leaves_a_complete_file(directory: Directory) -> None:
    """The writer is killed at varying points, and its temporary files are removed later."""
    for delay_seconds in (0.0, 0.005, 0.011, 0.017, 0.023, 0.031):
        writer = start_writer(directory.path, 1_000_000)
        time.sleep(delay_seconds)
        writer.send_signal(signal.SIGKILL)
        writer.wait()
        assert writer.stdout is not None
        writer.stdout.close()
        assert is_complete_version(directory.file.read_bytes())
        assert all(
            name == "x.yaml" or tree_writing._TEMP_NAME_PATTERN.fullmatch(name) for name in directory.list_names()
        )
    tree_writing.remove_stale_temp_files(
        directory.descriptor, time.time() + tree_writing.STALE_TEMP_FILE_SECONDS + 100, None
    )
    assert directory.list_names() == ["x.yaml"]
