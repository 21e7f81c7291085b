"""Parsers for the output of commands on nodes. The output is untrusted; anything malformed raises ``OutputError``.

``decompress_output`` decodes the base64-encoded gzip that all read commands print. ``parse_listing`` parses the output
of ``scripts/read.sh``. ``ChunkedDownload`` reassembles larger files from the output of ``scripts/chunks.sh``. File
names are arbitrary bytes, so records are terminated by NUL.
"""

import binascii
import errno
import hashlib
import os
import re
import zlib
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field
from itertools import batched

from configdb_sync.basics.common.redaction import redact_ruby_strings
from configdb_sync.errors import NodeFileError
from configdb_sync.fuel.nodes import node_files
from configdb_sync.fuel.nodes.node_files import MAX_HIERA_YAML_BYTES, ReadLimits, escape_name
from configdb_sync.fuel.nodes.remote.commands import (
    MAX_ARGUMENT_BYTES,
    MAX_CHUNK_BATCH_BYTES,
    FileChunk,
    count_argument_bytes,
)

_MAX_ERROR_LENGTH = 200
_TIMEOUT_EXIT_CODES = frozenset({124, 137})
_NOT_STARTED_EXIT_CODE = 42
_REMOTE_ERRNO_HINTS = {
    errno.EROFS: "remount the node's file system as writable",
    errno.EACCES: "check the file attributes (lsattr), SELinux and network mounts on the node",
    errno.EPERM: "check the file attributes (lsattr), SELinux and network mounts on the node",
}
_HINTS_BY_STRERROR = {
    os.strerror(number): hint for number, hint in (node_files.ERRNO_HINTS | _REMOTE_ERRNO_HINTS).items()
}

_CHECK_LINE_PATTERN = re.compile(r"(?P<name>[a-z]+) (?P<stream>out|err|exit) (?P<text>.*)")

_GZIP_WBITS = 31
_HEADER = b"configdb-sync 1"
_TRAILER = b"end"
_RECORDS_PER_ENTRY = 4
_MAX_RECORD_BYTES = 4400
"""The maximum size of a listing record: the Linux path limit of 4096 bytes, plus room for the file's metadata."""
_MAX_PATH_DEPTH = 100
_STATE_PATTERN = re.compile(
    rb"(?P<kind>.) (?P<access>[0-7]{1,4} \d{1,10} \d{1,10}) (?P<size>\d{1,19}) "
    rb"(?P<stamp>\S+ \d+ \d+)"
)
_DIGEST_PATTERN = re.compile(rb"(?P<escaped>\\?)(?P<digest>[0-9a-f]{64}) [ *](?P<path>.+)")
_ESCAPES = {b"\\n": b"\n", b"\\r": b"\r", b"\\\\": b"\\"}

_LINES_PER_CHUNK = 5
_RANGE_ARGUMENT_BYTES = 30
"""The maximum space that a chunk's offset and length take in a command."""
_CHUNK_OVERHEAD_BYTES = 600
"""A generous estimate of the space that a chunk takes in a reply in addition to its content."""


class OutputError(ValueError):
    """A command's output is malformed. The message never quotes the output."""


@dataclass(frozen=True)
class CommandOutput:
    """A command's stdout, stderr and exit code, as returned by the ``execute_shell_command`` agent."""

    stdout: bytes = field(repr=False)
    stderr: bytes = field(repr=False)
    exit_code: int


def describe_command_failure(output: CommandOutput) -> str | None:
    """Return why a command failed, or None if it succeeded."""
    if output.exit_code == 0:
        return None
    if output.exit_code in _TIMEOUT_EXIT_CODES:
        return "the command timed out"
    if output.exit_code == _NOT_STARTED_EXIT_CODE and not output.stdout and not output.stderr:
        return "the command could not be started (exit code 42)"
    last_line = format_last_line(output.stderr)
    return f"the command failed (exit code {output.exit_code})" + (f": {last_line}" if last_line else "")


def format_last_line(stderr: bytes) -> str:
    """Return the last line of ``stderr``, escaped and truncated."""
    text = escape_name(redact_ruby_strings(decode_text(stderr).strip().rpartition("\n")[2]))
    return text if len(text) <= _MAX_ERROR_LENGTH else f"{text[: _MAX_ERROR_LENGTH - 3]}..."


def parse_system_error(stderr: bytes) -> tuple[str, str | None]:
    """Extract the system error, such as ``No space left on device``, from ``stderr``.

    Return a (message, hint) pair. The hint is None if no advice is available for the error.
    """
    reason = re.sub(r"^.*: ", "", format_last_line(stderr)) or "no reason given"
    return reason, _HINTS_BY_STRERROR.get(reason)


def decode_text(content: bytes) -> str:
    """Decode bytes from a node as UTF-8. Invalid bytes are preserved as surrogates, as in Python's file names."""
    return content.decode("utf-8", "surrogateescape")


def split_lines(content: bytes) -> list[str]:
    """Return the lines of an output, with all bytes outside ASCII escaped."""
    text = content.decode("ascii", "backslashreplace")
    return text.removesuffix("\n").split("\n") if text else []


def match_lines(pattern: re.Pattern[str], lines: list[str]) -> list[re.Match[str]]:
    """Match every line against ``pattern`` and return the matches. Raises ``OutputError`` on a mismatch."""
    matches = [match for line in lines if (match := pattern.fullmatch(line))]
    if len(matches) != len(lines):
        raise OutputError("a line is malformed")
    return matches


def split_check_outputs(lines: list[str], names: Collection[str]) -> dict[str, CommandOutput]:
    """Split the combined output of ``health.sh`` by check name. Raises ``ValueError`` if it is malformed."""
    matches = match_lines(_CHECK_LINE_PATTERN, lines)

    def read(name: str, stream: str) -> bytes:
        texts = (match["text"] for match in matches if match["name"] == name and match["stream"] == stream)
        return "".join(f"{text}\n" for text in texts).encode()

    return {name: CommandOutput(read(name, "out"), read(name, "err"), int(read(name, "exit"))) for name in names}


@dataclass(frozen=True)
class DecompressedOutput:
    """Decompressed output. ``is_complete`` is false if it was truncated."""

    content: bytes = field(repr=False)
    is_complete: bool


def decode_base64(text: bytes) -> bytes:
    """Decode strict base64. Raises ``OutputError``."""
    try:
        return binascii.a2b_base64(text, strict_mode=True) if text else b""
    except binascii.Error:
        raise OutputError("the output is not base64") from None


def decompress_output(text: bytes, max_bytes: int) -> DecompressedOutput:
    """Decode base64-encoded gzip, up to ``max_bytes`` of decompressed data. Raises ``OutputError``."""
    compressed = decode_base64(text)
    decompressor = zlib.decompressobj(_GZIP_WBITS)
    try:
        content = decompressor.decompress(compressed, max_bytes)
    except zlib.error:
        raise OutputError("the output is not valid gzip data") from None
    if decompressor.unused_data:
        raise OutputError("the output has trailing data after the gzip stream")
    return DecompressedOutput(content, decompressor.eof)


@dataclass(frozen=True)
class FileState:
    """A file's metadata, after following symlinks.

    ``kind`` is the type letter from ``find``: ``f``, ``d``, or ``l`` for a dangling symlink. ``access`` holds the
    mode, owner and group, and ``stamp`` holds the modification time, device and inode. Two states therefore compare
    unequal if the file has changed.
    """

    kind: str
    access: bytes
    size: int
    stamp: bytes

    @property
    def modified_at(self) -> float | None:
        """The modification time in seconds since the epoch, or None if the node did not print a number."""
        try:
            return float(self.stamp.partition(b" ")[0])
        except ValueError:
            return None

    @property
    def inode(self) -> bytes:
        """The device and inode numbers, which identify the file regardless of its path."""
        _mtime, _, device_and_inode = self.stamp.partition(b" ")
        return device_and_inode


def _parse_file_state(text: bytes) -> FileState:
    match = _STATE_PATTERN.fullmatch(text)
    if match is None:
        raise OutputError("the output has malformed file metadata")
    return FileState(match["kind"].decode("latin-1"), match["access"], int(match["size"]), match["stamp"])


@dataclass
class FileListing:
    """A parsed directory listing from a node. All paths are absolute.

    Attributes:
        targets: The resolved path of each symlink and each listed directory. The value is empty for a dangling link.
        digests: The hex SHA-256 digest of each regular ``*.yaml`` file.
        contents: The content of each file that was included in the output and matches its digest.
        hiera_yaml: The content of ``hiera.yaml``, or None if that file is missing or too large.
        option_paths: The service configuration files that exist on the node.
    """

    is_complete: bool = False
    entries: dict[bytes, FileState] = field(default_factory=dict)
    targets: dict[bytes, bytes] = field(default_factory=dict)
    oversized: set[bytes] = field(default_factory=set)
    unlistable: set[bytes] = field(default_factory=set)
    digests: dict[bytes, str] = field(default_factory=dict)
    contents: dict[bytes, bytes] = field(default_factory=dict, repr=False)
    hiera_yaml: bytes | None = field(default=None, repr=False)
    option_paths: set[bytes] = field(default_factory=set)

    @property
    def path_count(self) -> int:
        """The number of paths that count toward the ``ReadLimits.entries`` limit.

        A symlink counts twice, because the listing stores both the link and its target.
        """
        return len(self.entries) + len(self.targets) + len(self.oversized) + len(self.unlistable)


def parse_listing(content: bytes, *, contents: bool = True, max_entries: int = ReadLimits.entries) -> FileListing:
    """Parse the decompressed output of ``read.sh``. Raises ``OutputError`` if it is malformed.

    Args:
        content: The output to parse.
        contents: Whether ``read.sh`` was asked to print the files as well as list them. If so, truncated output or a
            file that changed during the read is not an error. The result omits the affected data, which the caller must
            request again.
        max_entries: The maximum number of paths. A longer listing raises ``OutputError``.
    """
    return _ListingParser(content, max_entries, contents=contents).parse()


class _ListingParser:
    def __init__(self, content: bytes, max_entries: int, *, contents: bool) -> None:
        self._content = content
        self._max_entries = max_entries
        self._record_count = 0
        self._offset = 0
        self._with_contents = contents
        self._listing = FileListing()

    def parse(self) -> FileListing:
        if self._read_until() != _HEADER:
            raise OutputError("the output does not start with the expected header")
        self._parse_hiera_yaml()
        try:
            while not (self._offset + len(_TRAILER) == len(self._content) and self._content.endswith(_TRAILER)):
                self._parse_record()
        except OutputError:
            if not self._listing.digests or not self._with_contents:
                raise
            # Once a file's content differs from its listed size, the following records cannot be located.
            return self._listing
        self._listing.is_complete = True
        return self._listing

    def _read_path_record(self, terminator: bytes = b"\0") -> bytes:
        """Return the next record that contains a path.

        The number of records is limited, because a small compressed reply can expand to millions of them.
        """
        self._record_count += 1
        if self._listing.path_count > self._max_entries or self._record_count > _RECORDS_PER_ENTRY * self._max_entries:
            raise OutputError(f"the Hiera directory has more than {self._max_entries} entries")
        record = self._read_until(terminator)
        if len(record) > _MAX_RECORD_BYTES or record.count(b"/") > _MAX_PATH_DEPTH:
            raise OutputError("the output has a path that is too long")
        return record

    def _read_until(self, terminator: bytes = b"\0") -> bytes:
        """Return the bytes up to the next ``terminator`` and move past it. Raises ``OutputError`` if there is none."""
        terminator_offset = self._content.find(terminator, self._offset)
        if terminator_offset < 0:
            raise OutputError("the file listing is truncated; the node may have too many files")
        record = self._content[self._offset : terminator_offset]
        self._offset = terminator_offset + 1
        return record

    def _parse_hiera_yaml(self) -> None:
        if self._content.startswith(b"h ", self._offset):
            content = decode_base64(self._read_until().removeprefix(b"h "))
            self._listing.hiera_yaml = content if len(content) <= MAX_HIERA_YAML_BYTES else None

    def _parse_record(self) -> None:
        """Parse the next record, whose first letter gives its type. ``scripts/read.sh`` documents the types."""
        record = self._read_path_record()
        tag, payload = record[:2], record[2:]  # the tag is a letter and a space
        metadata, separator, path = payload.partition(b" /")
        if record == b"s":
            self._parse_digests_and_contents()
        elif tag == b"f " and separator:
            self._listing.entries[b"/" + path] = _parse_file_state(metadata)
        elif tag == b"t " and payload.startswith(b"/"):
            self._listing.targets[payload] = self._read_path_record().removesuffix(b"\n.")
        elif tag == b"x " and payload.startswith(b"/"):
            self._listing.oversized.add(payload)
        elif tag == b"o " and payload.startswith(b"/"):
            self._listing.option_paths.add(payload)
        elif tag == b"u " and payload.startswith(b"/"):
            self._listing.unlistable.add(payload)
        else:
            raise OutputError("the output has a record of unknown type")

    def _parse_digests_and_contents(self) -> None:
        """Parse a block of digests and the file contents that follow it."""
        paths = []
        while line := self._read_path_record(b"\n"):
            paths.append(self._parse_digest_line(line))
        for path in paths if self._with_contents else ():
            end_offset = self._offset + self._listing.entries[path].size
            content = self._content[self._offset : end_offset]
            if hashlib.sha256(content).hexdigest() == self._listing.digests[path]:
                self._listing.contents[path] = content
            self._offset = end_offset

    def _parse_digest_line(self, line: bytes) -> bytes:
        """Record the digest from one line of ``sha256sum`` output, and return the file's path."""
        match = _DIGEST_PATTERN.fullmatch(line)
        if match is None:
            raise OutputError("the output has a malformed digest")
        path = match["path"]
        if match["escaped"]:
            path = re.sub(rb"\\[nr\\]", lambda escape: _ESCAPES[escape[0]], path)
        if path not in self._listing.entries:
            raise OutputError("the output has a digest for a file that it does not list")
        digest = match["digest"].decode("ascii")
        if self._listing.digests.setdefault(path, digest) != digest:
            raise OutputError("the output has two different digests for one file")
        return path


@dataclass
class ChunkedDownload:
    """A file that is downloaded in chunks.

    The download restarts whenever the file changes, until ``attempts_left`` reaches zero.
    """

    path: str
    max_bytes: int
    attempts_left: int
    size: int
    state: FileState | None = None
    digest: str = ""
    received_chunks: list[bytes] = field(default_factory=list)
    received_bytes: int = 0

    def feed(self, chunk: FileChunk, lines: Sequence[bytes]) -> bytes | None:
        """Process the output lines for one chunk. Return the file's content, or None if more chunks are needed.

        The download restarts if the file has changed. Raises ``NodeFileError`` if the file cannot be read, and
        ``OutputError`` if the lines are malformed.
        """
        state_before, digest, encoded_content, state_after, encoded_error = lines
        if not state_before:
            raise NodeFileError("the file no longer exists")
        state = _parse_file_state(state_before)
        if state.kind != "f":
            raise NodeFileError("the path is not a regular file")
        if state.size > self.max_bytes:
            raise node_files.build_file_too_large_error(self.max_bytes)
        if encoded_error:
            reason, hint = parse_system_error(decode_base64(encoded_error))
            raise NodeFileError(f"cannot be read: {reason}", hint=hint)
        if state_after and _parse_file_state(state_after) == state and (not chunk.offset or self.state == state):
            if not self._append_chunk(chunk, state, digest, encoded_content):
                return None
            content = b"".join(self.received_chunks)
            if self.received_bytes == state.size and hashlib.sha256(content).hexdigest() == self.digest:
                return content
        self._restart()
        return None

    def _append_chunk(self, chunk: FileChunk, state: FileState, digest: bytes, encoded_content: bytes) -> bool:
        """Add a chunk, and return whether it is the last one."""
        if not chunk.offset:
            self.state, self.digest, self.size = state, digest.decode("ascii", "replace"), state.size
        decompressed = decompress_output(encoded_content, chunk.length)
        if not decompressed.is_complete:
            raise OutputError("a file chunk is truncated")
        self.received_chunks.append(decompressed.content)
        self.received_bytes += len(decompressed.content)
        return self.received_bytes >= state.size or len(decompressed.content) < chunk.length

    def _restart(self) -> None:
        """Discard the received chunks and use up one attempt. Raises ``NodeFileError`` if no attempts remain."""
        self.attempts_left -= 1
        self.received_chunks, self.received_bytes, self.state = [], 0, None
        if self.attempts_left <= 0:
            raise node_files.build_concurrent_write_error()


def plan_next_chunks(downloads: Iterable[ChunkedDownload]) -> list[FileChunk]:
    """Return the next chunks to request, covering as many files as fit in one command and one reply."""
    chunks: list[FileChunk] = []
    reply_bytes_left, argument_bytes_left = MAX_CHUNK_BATCH_BYTES, MAX_ARGUMENT_BYTES
    for download in downloads:
        length = min(max(download.size - download.received_bytes, 1), reply_bytes_left)
        argument_bytes_left -= count_argument_bytes(download.path) + _RANGE_ARGUMENT_BYTES
        if chunks and (argument_bytes_left < 0 or length <= 0):
            break
        chunks.append(FileChunk(download.path, download.received_bytes, length))
        reply_bytes_left -= length + _CHUNK_OVERHEAD_BYTES
    return chunks


def split_chunk_output(stdout: bytes, chunk_count: int) -> list[tuple[bytes, ...]]:
    """Split the output of ``chunks.sh`` into the lines for each of ``chunk_count`` chunks. Raises ``OutputError``."""
    lines = stdout.split(b"\n")
    if len(lines) != chunk_count * _LINES_PER_CHUNK + 1:
        raise OutputError("the output does not contain the requested number of file chunks")
    return list(batched(lines[:-1], _LINES_PER_CHUNK, strict=True))
