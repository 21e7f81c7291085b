"""Replaces, creates and removes one file of a node through the two agents (W01, W02).

The content goes to a temporary directory (0700) beside the file, into files that are created empty with mode 0600. One
command then checks that all is as it was, gives the new file the old one's attributes and renames it. A killed write
leaves such a directory; the next write of that file, or a later one to its directory, removes it. An upload that comes
too late finds no directory, so it leaves nothing behind (W01, W02, W04, W05).
"""

from __future__ import annotations

import contextlib
import hashlib
import posixpath
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from configdb_sync.errors import BusError, NodeError, NodeFileError
from configdb_sync.nodes import node_files
from configdb_sync.nodes.node_files import HIERA_DIR, NodeFile, is_printable_name
from configdb_sync.nodes.remote.agents import (
    Agents,
    UploadPart,
    check_upload_path,
    get_agent_error,
    list_parts_to_join,
    split_upload,
)
from configdb_sync.nodes.remote.command_output import (
    CommandOutput,
    decode_text,
    describe_command_failure,
    parse_system_error,
)
from configdb_sync.nodes.remote.commands import CommandBuilder
from configdb_sync.nodes.writable import ASTUTE_LINK, WritablePaths

# What a writing command prints: one word, and what belongs to it.
_REPLY_PATTERN = re.compile(rb"configdb-sync 1 (?P<word>[a-z]+)(?: (?P<rest>[^\n]*))?\n(?:(?P<more>[^\n]*)\n)?")
_WRITTEN_FILE_PATTERN = re.compile(rb"(?P<mode>[0-7]{1,4}) (?P<owner>\d+) (?P<group>\d+) (?P<sha256>[0-9a-f]{64})")
_RETRY_HINT = "run again"
_ERRORS_BY_STATUS = {
    "damaged": ("what arrived on the node isn't what was sent", _RETRY_HINT),
    "lost": ("its temporary file is gone; another run wrote it at the same time", _RETRY_HINT),
    "unsettled": ("was changed, but the node's disk doesn't confirm the change", "check the disk, then run again"),
    "undressed": ("its owner, group, mode or label can't be kept", "check on the node what is special about it"),
    "blocked": ("can't be created: a part of its path is no directory", None),
    "dangling": ("is a link to a file that isn't there", None),
}


@dataclass(frozen=True)
class RemoteFileWriter:
    """Writes one node's files. ``token``: eight fresh hexadecimal digits for each call."""

    agents: Agents
    commands: CommandBuilder
    node_id: str
    generate_token: Callable[[], str]

    def replace(self, path: str, content: bytes, expected: NodeFile, writable: WritablePaths) -> NodeFile:
        """Replace the file that was read as ``expected``. Raises ``FileChangedError``, ``NodeFileError``."""
        linked = not writable.allows(expected.target)
        if linked and not writable.allows_via_astute_link(expected.target):
            raise writable.build_error(expected.target)
        directory = self.commands.root + posixpath.dirname(expected.target)
        temporary = self._generate_temp_name(expected.target)
        found = split_upload(content)
        new = hashlib.sha256(content).hexdigest()
        check_upload_path(_build_longest_upload_path(directory, temporary))
        begin = self.commands.begin_replace(
            expected, temporary, list_parts_to_join(found), ASTUTE_LINK if linked else ""
        )
        if self._run(begin, "ready", "forbidden")["word"] == b"forbidden":
            raise writable.build_error(expected.target)
        self._upload_parts(found, directory, temporary, path)
        end = self.commands.finish_replace(expected, new, temporary, list_parts_to_join(found))
        return _parse_written_file(path, expected.target, content, self._run(end, "written"))

    def create(self, path: str, content: bytes, writable: WritablePaths) -> NodeFile:
        """Create a file where nothing is and ``writable`` allows one. Raises as ``replace``."""
        temporary = self._generate_temp_name(posixpath.join(HIERA_DIR, path))
        found = split_upload(content)
        new = hashlib.sha256(content).hexdigest()
        check_upload_path(
            _build_longest_upload_path(posixpath.dirname(posixpath.join(self.commands.hiera_dir, path)), temporary)
        )
        begin = self.commands.begin_create(path, temporary, writable.paths, list_parts_to_join(found))
        ready = self._run(begin, "ready", "forbidden")
        directory = decode_text(ready["more"] or b"")
        if ready["word"] == b"forbidden":
            raise writable.build_error(directory.removeprefix(self.commands.root))
        if not directory.startswith(self.commands.root + "/") or not is_printable_name(directory):
            raise NodeFileError("can't be created: its directory has a name that is not plain UTF-8 text")
        target = posixpath.join(directory.removeprefix(self.commands.root), posixpath.basename(path))
        with self._discard_on_error(directory, temporary, path):
            # The node has checked this already; its answer is checked too.
            writable.check(target)
            check_upload_path(_build_longest_upload_path(directory, temporary))
        self._upload_parts(found, directory, temporary, path)
        end = self.commands.finish_create(directory, path, new, temporary, list_parts_to_join(found))
        return _parse_written_file(path, target, content, self._run(end, "written"))

    def remove(self, expected: NodeFile) -> None:
        """Remove the file, and the directories that were made for it. Raises as ``replace``."""
        self._run(self.commands.remove(expected), "gone", doing="removed")

    def _generate_temp_name(self, target: str) -> str:
        return f".configdb-sync.{hashlib.sha256(target.encode()).hexdigest()[:8]}{self.generate_token()}.tmp"

    def _upload_parts(self, found: Sequence[UploadPart], directory: str, temporary: str, path: str) -> None:
        with self._discard_on_error(directory, temporary, path):
            for part in found:
                place = f"{directory}/{temporary}/{part.name}"
                for outcome in self.agents.upload(place, part.content, [self.node_id], overwrite=True):
                    error = get_agent_error(outcome)
                    if error is not None:
                        raise _to_file_error(error) from error

    @contextlib.contextmanager
    def _discard_on_error(self, directory: str, temporary: str, path: str) -> Iterator[None]:
        """Remove the temporary directory if the block fails. If that fails too, the next write removes it."""
        try:
            yield
        except BaseException:
            with contextlib.suppress(NodeError, BusError):
                self.agents.run(self.node_id, self.commands.discard(directory, temporary, path))
            raise

    def _run(self, command: str, *wanted: str, doing: str = "written") -> re.Match[bytes]:
        """Run a command; return its reply if it is one of ``wanted``."""
        try:
            output = self.agents.run(self.node_id, command)
        except NodeError as error:
            raise _to_file_error(error, doing) from error
        found = _REPLY_PATTERN.fullmatch(output.stdout) if output.exit_code == 0 else None
        if found is None:
            why = describe_command_failure(output) or "the node's answer can't be understood"
            raise NodeFileError(f"can't be {doing}: {why}", hint=_RETRY_HINT)
        if found["word"].decode("ascii") not in wanted:
            raise _build_status_error(found, output, doing)
        return found


def _build_longest_upload_path(directory: str, temporary: str) -> str:
    return f"{directory}/{temporary}/new"


def _parse_written_file(path: str, target: str, content: bytes, reply: re.Match[bytes]) -> NodeFile:
    state = _WRITTEN_FILE_PATTERN.fullmatch(reply["rest"] or b"")
    sha256 = hashlib.sha256(content).hexdigest()
    if state is None or state["sha256"].decode("ascii") != sha256:
        raise NodeFileError("has another content right after it was written", hint=_RETRY_HINT)
    return NodeFile(path, target, content, sha256, int(state["mode"], 8), int(state["owner"]), int(state["group"]))


def _build_status_error(reply: re.Match[bytes], output: CommandOutput, doing: str) -> NodeFileError:
    word, rest = reply["word"].decode("ascii"), reply["rest"] or b""
    if word == "changed":
        return node_files.build_changed_error()
    if word == "appeared":
        return node_files.build_already_exists_error()
    if word == "linked":
        return node_files.build_hard_link_error(int(rest) if rest.isdigit() else 2)
    if word in _ERRORS_BY_STATUS:
        return NodeFileError(*_ERRORS_BY_STATUS[word])
    words, hint = parse_system_error(output.stderr)
    return NodeFileError(f"can't be {doing}: {words}", hint=hint)


def _to_file_error(error: NodeError, doing: str = "written") -> NodeFileError:
    return NodeFileError(f"can't be {doing}: the node {error.message}", hint=error.hint)
