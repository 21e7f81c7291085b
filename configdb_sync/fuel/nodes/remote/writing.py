"""Replaces, creates and removes a file on a node over MCollective.

The content is sent to an inbox on the node. A command then unpacks it into a private directory next to the file,
verifies its digest, and checks that the old file is unchanged. It copies the old file's attributes to the new file, and
renames the new file into place.

The digests are sent through the inbox too. With the digest of a file whose other lines are known, a reader of the
node's log could guess a weak password.
"""

import gzip
import posixpath
import re
from collections.abc import Iterator
from dataclasses import dataclass

from configdb_sync.basics.common.blocks import cache_large_blocks, is_large
from configdb_sync.basics.hiera.splitter import DocumentSplitter
from configdb_sync.errors import NodeError, NodeFileError
from configdb_sync.fuel.nodes import node_files
from configdb_sync.fuel.nodes.node_files import NEW_FILE_MODE, NodeFile, is_printable_name
from configdb_sync.fuel.nodes.remote.agents import Agents
from configdb_sync.fuel.nodes.remote.command_output import (
    CommandOutput,
    decode_text,
    describe_command_failure,
    parse_system_error,
)
from configdb_sync.fuel.nodes.remote.commands import CommandBuilder
from configdb_sync.fuel.nodes.remote.inbox import send_to_inboxes
from configdb_sync.fuel.nodes.writable import ASTUTE_LINK, WritablePaths

# A write command prints a status word with optional details, and sometimes a path on a second line.
_REPLY_PATTERN = re.compile(rb"configdb-sync 1 (?P<status>[a-z_]+)(?: (?P<details>[^\n]*))?\n(?:(?P<path>[^\n]*)\n)?")
_WRITTEN_FILE_PATTERN = re.compile(rb"[0-7]{1,4} \d+ \d+ (?P<sha256>[0-9a-f]{64})")
_RETRY_HINT = "run the command again"
_COMPRESSION_LEVEL = 1
"""The gzip level for uploads. It is the fastest level, because the master compresses the files for all nodes."""
_EXPECTED_STATUSES = {"replace": {"written", "forbidden"}, "create": {"written", "forbidden"}, "remove": {"gone"}}
_ERRORS_BY_STATUS = {
    "damaged": ("the upload was corrupted in transit", _RETRY_HINT),
    "lost": ("the upload disappeared from the node before it was written", _RETRY_HINT),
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
    """Writes files on one node."""

    agents: Agents
    commands: CommandBuilder
    node_id: str
    splitter: DocumentSplitter

    def replace(self, path: str, content: bytes, expected: NodeFile, writable: WritablePaths) -> NodeFile:
        """Replace a file, provided that it still matches ``expected``.

        Raises ``FileChangedError`` if the file has changed, and ``NodeFileError`` for other failures.
        """
        requires_astute_link = not writable.allows(expected.target)
        if requires_astute_link and not writable.allows_via_astute_link(expected.target):
            raise writable.build_error(expected.target)
        sha256 = node_files.hash_content(content)
        upload = _compress_file(f"{sha256} {expected.sha256}", content, self.splitter)
        old_file = f"{self.commands.hiera_dir}/{expected.path}", self.commands.root + expected.target
        required_link = self.commands.root + ASTUTE_LINK if requires_astute_link else ""
        reply = self._run_script("replace", upload, *old_file, required_link)
        if reply["status"] == b"forbidden":
            raise writable.build_error(expected.target)
        return _parse_written_file(path, expected.target, content, sha256, reply)

    def create(self, path: str, content: bytes, writable: WritablePaths) -> NodeFile:
        """Create a file that does not exist yet. Raises the same errors as ``replace``."""
        sha256 = node_files.hash_content(content)
        upload = _compress_file(sha256, content, self.splitter)
        allowed_paths = [self.commands.root + allowed_path for allowed_path in writable.paths]
        mode = f"{NEW_FILE_MODE:04o}"
        reply = self._run_script("create", upload, self.commands.hiera_dir, path, mode, *allowed_paths)
        directory = decode_text(reply["path"] or b"")
        if reply["status"] == b"forbidden":
            raise writable.build_error(directory.removeprefix(self.commands.root))
        if not directory.startswith(self.commands.root + "/") or not is_printable_name(directory):
            raise NodeFileError("the name of the file's directory is not printable UTF-8")
        target = posixpath.join(directory.removeprefix(self.commands.root), posixpath.basename(path))
        # The script has already checked this, but the node's reply is not trusted.
        writable.check(target)
        return _parse_written_file(path, target, content, sha256, reply)

    def remove(self, expected: NodeFile) -> None:
        """Remove a file and the directories that were created for it. Raises the same errors as ``replace``."""
        upload, target = _compress_text(expected.sha256), self.commands.root + expected.target
        self._run_script("remove", upload, self.commands.hiera_dir, expected.path, target, action="removed")

    def _run_script(self, name: str, upload: bytes, *arguments: str, action: str = "written") -> re.Match[bytes]:
        """Send ``upload`` to the node, run a script on it, and return the script's parsed reply.

        Raises ``NodeFileError`` unless the status is an expected one.
        """
        inbox = send_to_inboxes(self.agents, self.commands, {self.node_id: upload})[self.node_id]
        try:
            if isinstance(inbox, NodeError):
                raise inbox
            output = self.agents.run(self.node_id, self.commands.build_command(name, inbox, *arguments))
        except NodeError as error:
            raise NodeFileError(f"cannot be {action}: {error.message}", hint=error.hint) from error
        reply = _REPLY_PATTERN.fullmatch(output.stdout) if output.exit_code == 0 else None
        if reply is None:
            reason = describe_command_failure(output) or "the node's reply is malformed"
            raise NodeFileError(f"cannot be {action}: {reason}", hint=_RETRY_HINT)
        if reply["status"].decode("ascii") not in _EXPECTED_STATUSES[name]:
            raise _build_status_error(reply, output, action)
        return reply


def _compress_file(digests: str, content: bytes, splitter: DocumentSplitter) -> bytes:
    """Return the gzip stream of a line with ``digests``, followed by ``content``.

    Nodes often have large top-level YAML blocks in common. Each large block is therefore compressed separately and
    cached, and ``gzip -d`` joins the blocks again on the node. To benefit from the cache, pass the same ``splitter``
    for all nodes.
    """
    return b"".join(map(_compress_text, [f"{digests}\n", *_split_off_large_keys(content, splitter)]))


def _split_off_large_keys(content: bytes, splitter: DocumentSplitter) -> Iterator[str]:
    """Split ``content`` into consecutive strings, with a separate string for each large top-level YAML key."""
    text = content.decode("utf-8", "surrogateescape")
    chunks = splitter.split(text) or []
    small_texts = [text[: len(text) - sum(map(len, chunks))]]
    for chunk in chunks:
        if is_large(chunk):
            yield from ("".join(small_texts), chunk)
            small_texts.clear()
        else:
            small_texts.append(chunk)
    yield "".join(small_texts)


@cache_large_blocks
def _compress_text(text: str) -> bytes:
    return gzip.compress(text.encode("utf-8", "surrogateescape"), _COMPRESSION_LEVEL, mtime=0)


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
