"""Replaces, creates and removes a file on a node over MCollective.

The first command creates a temporary directory (0700) next to the file, with empty files (0600) for the uploads. The
content is uploaded in compressed form. A second command unpacks the content, verifies its digest, and checks that the
old file is unchanged. It then copies the old file's attributes to the new file, and renames the new file into place.

If a write is killed, the leftover temporary directory is removed by a later write. An upload that arrives after the
directory was removed fails, and leaves no files behind.
"""

import contextlib
import hashlib
import posixpath
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass

from configdb_sync.basics.hiera.splitter import DocumentSplitter
from configdb_sync.errors import BusError, NodeError, NodeFileError
from configdb_sync.fuel.nodes import node_files
from configdb_sync.fuel.nodes.node_files import HIERA_DIR, NEW_FILE_MODE, NodeFile, is_printable_name
from configdb_sync.fuel.nodes.remote.agents import (
    LONGEST_PART_NAME,
    Agents,
    check_upload_path,
    get_agent_error,
    pack_upload,
)
from configdb_sync.fuel.nodes.remote.command_output import (
    CommandOutput,
    decode_text,
    describe_command_failure,
    parse_system_error,
)
from configdb_sync.fuel.nodes.remote.commands import CommandBuilder
from configdb_sync.fuel.nodes.writable import ASTUTE_LINK, WritablePaths

# A write command prints a status word with optional details, and sometimes a path on a second line.
_REPLY_PATTERN = re.compile(rb"configdb-sync 1 (?P<status>[a-z_]+)(?: (?P<details>[^\n]*))?\n(?:(?P<path>[^\n]*)\n)?")
_WRITTEN_FILE_PATTERN = re.compile(rb"[0-7]{1,4} \d+ \d+ (?P<sha256>[0-9a-f]{64})")
_RETRY_HINT = "run the command again"
_EXPECTED_STATUSES = {
    "replace-begin": {"ready", "forbidden"},
    "replace-end": {"written"},
    "create-begin": {"ready", "forbidden"},
    "create-end": {"written"},
    "remove": {"gone"},
}
_ERRORS_BY_STATUS = {
    "damaged": ("the upload was corrupted in transit", _RETRY_HINT),
    "lost": ("the temporary file disappeared, probably because another run wrote the same file", _RETRY_HINT),
    "flush_failed": (
        "the file was changed, but flushing it to the node's disk failed",
        "check the disk, then run the command again",
    ),
    "attributes_differ": (
        "cannot preserve the file's owner, group, mode or SELinux label",
        "check the file's attributes on the node",
    ),
    "blocked": ("cannot be created: a component of the path is not a directory", None),
    "dangling": ("the path is a symlink to a file that does not exist", None),
}


@dataclass(frozen=True)
class RemoteFileWriter:
    """Writes files on one node. ``generate_token`` returns eight random hex digits for temporary names."""

    agents: Agents
    commands: CommandBuilder
    node_id: str
    generate_token: Callable[[], str]
    splitter: DocumentSplitter

    def replace(self, path: str, content: bytes, expected: NodeFile, writable: WritablePaths) -> NodeFile:
        """Replace a file, provided that it still matches ``expected``.

        Raises ``FileChangedError`` if the file has changed, and ``NodeFileError`` for other failures.
        """
        requires_astute_link = not writable.allows(expected.target)
        if requires_astute_link and not writable.allows_via_astute_link(expected.target):
            raise writable.build_error(expected.target)
        directory = self.commands.root + posixpath.dirname(expected.target)
        temp_name = self._generate_temp_name(expected.target)
        parts = pack_upload(content, self.splitter)
        new_sha256 = hashlib.sha256(content).hexdigest()
        check_upload_path(_build_longest_upload_path(directory, temp_name))
        old_file = f"{self.commands.hiera_dir}/{expected.path}", self.commands.root + expected.target, expected.sha256
        required_link = self.commands.root + ASTUTE_LINK if requires_astute_link else ""
        if self._run_script("replace-begin", *old_file, temp_name, required_link, *parts)["status"] == b"forbidden":
            raise writable.build_error(expected.target)
        self._upload_parts(parts, directory, temp_name, path)
        reply = self._run_script("replace-end", *old_file, new_sha256, temp_name, *parts)
        return _parse_written_file(path, expected.target, content, new_sha256, reply)

    def create(self, path: str, content: bytes, writable: WritablePaths) -> NodeFile:
        """Create a file that does not exist yet. Raises the same errors as ``replace``."""
        temp_name = self._generate_temp_name(posixpath.join(HIERA_DIR, path))
        parts = pack_upload(content, self.splitter)
        new_sha256 = hashlib.sha256(content).hexdigest()
        hiera_dir = self.commands.hiera_dir
        check_upload_path(_build_longest_upload_path(posixpath.dirname(posixpath.join(hiera_dir, path)), temp_name))
        allowed_paths = [self.commands.root + allowed_path for allowed_path in writable.paths]
        reply = self._run_script("create-begin", hiera_dir, path, temp_name, len(allowed_paths), *allowed_paths, *parts)
        directory = decode_text(reply["path"] or b"")
        if reply["status"] == b"forbidden":
            raise writable.build_error(directory.removeprefix(self.commands.root))
        if not directory.startswith(self.commands.root + "/") or not is_printable_name(directory):
            raise NodeFileError("cannot be created: the directory name is not printable UTF-8")
        target = posixpath.join(directory.removeprefix(self.commands.root), posixpath.basename(path))
        with self._remove_temp_dir_on_error(directory, temp_name, path):
            # The script has already checked this, but the node's reply is not trusted.
            writable.check(target)
            check_upload_path(_build_longest_upload_path(directory, temp_name))
        self._upload_parts(parts, directory, temp_name, path)
        mode = f"{NEW_FILE_MODE:04o}"
        reply = self._run_script("create-end", directory, hiera_dir, path, new_sha256, mode, temp_name, *parts)
        return _parse_written_file(path, target, content, new_sha256, reply)

    def remove(self, expected: NodeFile) -> None:
        """Remove a file and the directories that were created for it. Raises the same errors as ``replace``."""
        target = self.commands.root + expected.target
        self._run_script("remove", self.commands.hiera_dir, expected.path, target, expected.sha256, action="removed")

    def _generate_temp_name(self, target: str) -> str:
        """Return a name for the temporary directory.

        The name includes a hash of ``target``, so that a later write of the same file can find and remove leftovers.
        """
        return f".configdb-sync.{hashlib.sha256(target.encode()).hexdigest()[:8]}{self.generate_token()}.tmp"

    def _upload_parts(self, parts: Mapping[str, bytes], directory: str, temp_name: str, path: str) -> None:
        with self._remove_temp_dir_on_error(directory, temp_name, path):
            for part_name, part in parts.items():
                upload_path = f"{directory}/{temp_name}/{part_name}"
                for outcome in self.agents.upload(upload_path, part, [self.node_id], overwrite=True):
                    error = get_agent_error(outcome)
                    if error is not None:
                        raise _to_file_error(error) from error

    @contextlib.contextmanager
    def _remove_temp_dir_on_error(self, directory: str, temp_name: str, path: str) -> Iterator[None]:
        """Remove the temporary directory if the block fails. If that fails too, the next write removes it."""
        try:
            yield
        except BaseException:
            command = self.commands.build_command("discard", directory, temp_name, self.commands.hiera_dir, path)
            with contextlib.suppress(NodeError, BusError):
                self.agents.run(self.node_id, command)
            raise

    def _run_script(self, name: str, *arguments: str | int, action: str = "written") -> re.Match[bytes]:
        """Run a script and return its parsed reply. Raises ``NodeFileError`` unless the status is an expected one."""
        try:
            output = self.agents.run(self.node_id, self.commands.build_command(name, *arguments))
        except NodeError as error:
            raise _to_file_error(error, action) from error
        reply = _REPLY_PATTERN.fullmatch(output.stdout) if output.exit_code == 0 else None
        if reply is None:
            reason = describe_command_failure(output) or "the node's reply is malformed"
            raise NodeFileError(f"cannot be {action}: {reason}", hint=_RETRY_HINT)
        if reply["status"].decode("ascii") not in _EXPECTED_STATUSES[name]:
            raise _build_status_error(reply, output, action)
        return reply


def _build_longest_upload_path(directory: str, temp_name: str) -> str:
    return f"{directory}/{temp_name}/{LONGEST_PART_NAME}"


def _parse_written_file(path: str, target: str, content: bytes, sha256: str, reply: re.Match[bytes]) -> NodeFile:
    """Return the new file. Raises ``NodeFileError`` if the node reported another digest."""
    match = _WRITTEN_FILE_PATTERN.fullmatch(reply["details"] or b"")
    if match is None or match["sha256"].decode("ascii") != sha256:
        raise NodeFileError("the file on the node does not have the content that was just written", hint=_RETRY_HINT)
    return NodeFile(path, target, content, sha256)


def _build_status_error(reply: re.Match[bytes], output: CommandOutput, action: str) -> NodeFileError:
    status, details = reply["status"].decode("ascii"), reply["details"] or b""
    if status == "changed":
        return node_files.build_changed_error()
    if status == "appeared":
        return node_files.build_already_exists_error()
    if status == "linked":
        link_count = int(details) if details.isdigit() else 2
        return node_files.build_hard_link_error(link_count)
    if status in _ERRORS_BY_STATUS:
        return NodeFileError(*_ERRORS_BY_STATUS[status])
    reason, hint = parse_system_error(output.stderr)
    return NodeFileError(f"cannot be {action}: {reason}", hint=hint)


def _to_file_error(error: NodeError, action: str = "written") -> NodeFileError:
    return NodeFileError(f"cannot be {action}: {error.message}", hint=error.hint)
