"""What a node's commands print, as values. Pure; whatever a node prints is a value or an ``OutputError``.

``unpacked`` undoes the base64 of gzip that all reading commands print, ``listed`` reads what ``scripts/read.sh`` prints
of the settings files, ``split`` and ``Assembly`` what ``scripts/pieces.sh`` prints of files that did not fit in there.
Names are hostile bytes; NUL, which none can hold, ends them.
"""

from __future__ import annotations

import binascii
import errno
import hashlib
import os
import re
import zlib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from configdb_sync.errors import NodeFileError
from configdb_sync.nodes import node_files
from configdb_sync.nodes.node_files import MAX_HIERA_YAML_BYTES, escape_name
from configdb_sync.nodes.remote.commands import MAX_ARGUMENT_BYTES, MAX_CHUNK_BATCH_BYTES, FileChunk, measure_argument

_MAX_ERROR_LENGTH = 200
_TIMEOUT_EXIT_CODES = frozenset({124, 137})
_NOT_STARTED_EXIT_CODE = 42
_REMOTE_ERRNO_HINTS = {
    errno.EROFS: "its file system is read-only on the node",
    errno.EACCES: "check on the node what denies it: attributes (lsattr), SELinux, a network file system",
    errno.EPERM: "check on the node what denies it: attributes (lsattr), SELinux, a network file system",
}
_HINTS_BY_STRERROR = {
    os.strerror(number): hint for number, hint in (node_files.ERRNO_HINTS | _REMOTE_ERRNO_HINTS).items()
}

_GZIP_WBITS = 31
_HEADER = b"configdb-sync 1"
_TRAILER = b"end"
_STATE_PATTERN = re.compile(
    rb"(?P<kind>.) (?P<mode>[0-7]{1,4}) (?P<owner>\d{1,10}) (?P<group>\d{1,10}) (?P<size>\d{1,19}) "
    rb"(?P<stamp>\S+ \d+ \d+)"
)
_DIGEST_PATTERN = re.compile(rb"(?P<escaped>\\?)(?P<digest>[0-9a-f]{64}) [ *](?P<path>.+)")
_ESCAPES = {b"\\n": b"\n", b"\\r": b"\r", b"\\\\": b"\\"}

_LINES_PER_CHUNK = 5
_RANGE_ARGUMENT_BYTES = 30
"""What offset and length take in a command at most."""
_CHUNK_OVERHEAD_BYTES = 600
"""What a piece takes in an answer besides its content, with room to spare."""


class OutputError(ValueError):
    """A node printed what its command can't have printed. The text is ours alone and holds nothing of it."""


@dataclass(frozen=True)
class CommandOutput:
    """The outputs of the agent ``execute_shell_command``."""

    stdout: bytes = field(repr=False)
    stderr: bytes = field(repr=False)
    exit_code: int


def describe_command_failure(output: CommandOutput) -> str | None:
    """Return why a command didn't run to its end, None if it did."""
    if output.exit_code == 0:
        return None
    if output.exit_code in _TIMEOUT_EXIT_CODES:
        return "its command took too long and was ended"
    if output.exit_code == _NOT_STARTED_EXIT_CODE and not output.stdout and not output.stderr:
        return "its command could not be started (exit code 42)"
    said = format_last_line(output.stderr)
    return f"its command failed (exit code {output.exit_code})" + (f": {said}" if said else "")


def format_last_line(stderr: bytes) -> str:
    """Return the last line of an error output, escaped and cut."""
    lines = decode_text(stderr).strip().splitlines()
    text = escape_name(lines[-1]) if lines else ""
    return text if len(text) <= _MAX_ERROR_LENGTH else f"{text[: _MAX_ERROR_LENGTH - 3]}..."


def parse_system_error(stderr: bytes) -> tuple[str, str | None]:
    """Return the system's error in a program's last error line (``No space left on device``), and what to do."""
    words = re.sub(r"^.*: ", "", format_last_line(stderr)) or "no reason given"
    return words, _HINTS_BY_STRERROR.get(words)


def decode_text(content: bytes) -> str:
    """Return bytes from a node as Python holds names of files: what is no UTF-8 is kept."""
    return content.decode("utf-8", "surrogateescape")


@dataclass(frozen=True)
class DecompressedOutput:
    """What was printed, and whether that is all (``whole``) or only the beginning."""

    content: bytes = field(repr=False)
    is_complete: bool


def decode_base64(text: bytes) -> bytes:
    """Return the bytes that a text in base64 stands for. Raises ``OutputError``."""
    try:
        return binascii.a2b_base64(text, strict_mode=True) if text else b""
    except binascii.Error:
        raise OutputError("what it printed is not base64") from None


def decompress_output(text: bytes, most: int) -> DecompressedOutput:
    """Return the bytes that were printed, at most ``most`` of them. Raises ``OutputError``."""
    packed = decode_base64(text)
    unpacker = zlib.decompressobj(_GZIP_WBITS)
    try:
        content = unpacker.decompress(packed, most)
    except zlib.error:
        raise OutputError("what it printed is not compressed as it should be") from None
    if unpacker.unused_data:
        raise OutputError("what it printed continues after its end")
    return DecompressedOutput(content, unpacker.eof)


@dataclass(frozen=True)
class FileState:
    """``kind`` is find's letter, links followed (``f``, ``d``; ``l`` for a link that leads nowhere).

    ``stamp`` (time of change of the content, device, inode) and the rest tell one state of a file from another.
    """

    kind: str
    mode: int
    owner: int
    group: int
    size: int
    stamp: bytes

    @property
    def inode(self) -> bytes:
        """Device and inode: which file or directory it is, by whatever path."""
        return self.stamp.split(b" ", 1)[1]


def _parse_file_state(text: bytes) -> FileState:
    found = _STATE_PATTERN.fullmatch(text)
    if found is None:
        raise OutputError("the state of a file can't be understood")
    kind = found["kind"].decode("latin-1")
    numbers = (int(found["mode"], 8), int(found["owner"]), int(found["group"]), int(found["size"]))
    return FileState(kind, *numbers, found["stamp"])


@dataclass
class FileListing:
    """What lies below some directories, by absolute path on the machine.

    ``targets``: where links and the directories themselves lead, empty if nowhere. ``digests``: sha256 in hex of the
    regular files named ``*.yaml``; ``contents``: those that were printed and have their digest. ``large``: files beyond
    the limit. ``unlistable``: directories that can't be read. ``whole``: whether the listing came to its end.
    ``hiera_yaml``: the node's, None if there is none or it is too large.
    """

    is_complete: bool = False
    entries: dict[bytes, FileState] = field(default_factory=dict)
    targets: dict[bytes, bytes] = field(default_factory=dict)
    oversized: set[bytes] = field(default_factory=set)
    unlistable: set[bytes] = field(default_factory=set)
    digests: dict[bytes, str] = field(default_factory=dict)
    contents: dict[bytes, bytes] = field(default_factory=dict, repr=False)
    hiera_yaml: bytes | None = field(default=None, repr=False)


def parse_listing(content: bytes, *, contents: bool = True) -> FileListing:
    """Return what a stream lists.

    ``contents``: whether contents are in it. Then what is behind them can be lost, where they are cut or a file changed
    while it was read. Raises ``OutputError`` for what no command of ours prints.
    """
    return _ListingParser(content, contents=contents).parse()


class _ListingParser:
    def __init__(self, content: bytes, *, contents: bool) -> None:
        self._content = content
        self._offset = 0
        self._with_contents = contents
        self._listing = FileListing()

    def parse(self) -> FileListing:
        if self._read_record() != _HEADER:
            raise OutputError("its answer doesn't begin as it should")
        self._parse_hiera_yaml()
        try:
            while not (self._offset + len(_TRAILER) == len(self._content) and self._content.endswith(_TRAILER)):
                self._parse_record()
        except OutputError:
            if not self._listing.digests or not self._with_contents:
                raise
            # Behind contents that aren't what was listed, records can't be told from contents.
            return self._listing
        self._listing.is_complete = True
        return self._listing

    def _read_record(self, end: bytes = b"\0") -> bytes:
        place = self._content.find(end, self._offset)
        if place < 0:
            raise OutputError("it has more files than one answer can list, or printed only a part")
        record = self._content[self._offset : place]
        self._offset = place + 1
        return record

    def _parse_hiera_yaml(self) -> None:
        if self._content.startswith(b"h ", self._offset):
            content = decode_base64(self._read_record()[2:])
            self._listing.hiera_yaml = content if len(content) <= MAX_HIERA_YAML_BYTES else None

    def _parse_record(self) -> None:
        record = self._read_record()
        tag, rest = record[:2], record[2:]
        state, slash, path = rest.partition(b" /")
        if record == b"s":
            self._parse_content_section()
        elif tag == b"f " and slash:
            self._listing.entries[b"/" + path] = _parse_file_state(state)
        elif tag == b"t " and rest.startswith(b"/"):
            self._listing.targets[rest] = self._read_record().removesuffix(b"\n.")
        elif tag == b"x " and rest.startswith(b"/"):
            self._listing.oversized.add(rest)
        elif tag == b"u " and rest.startswith(b"/"):
            self._listing.unlistable.add(rest)
        else:
            raise OutputError("its answer has an unknown record")

    def _parse_content_section(self) -> None:
        """Parse the digests of files and, behind them, their contents."""
        paths = []
        while line := self._read_record(b"\n"):
            paths.append(self._parse_digest_line(line))
        for path in paths if self._with_contents else ():
            end = self._offset + self._listing.entries[path].size
            content = self._content[self._offset : end]
            if hashlib.sha256(content).hexdigest() == self._listing.digests[path]:
                self._listing.contents[path] = content
            self._offset = end

    def _parse_digest_line(self, line: bytes) -> bytes:
        found = _DIGEST_PATTERN.fullmatch(line)
        if found is None:
            raise OutputError("its answer has a digest that can't be understood")
        path = found["path"]
        if found["escaped"]:
            path = re.sub(rb"\\[nr\\]", lambda match: _ESCAPES[match[0]], path)
        if path not in self._listing.entries:
            raise OutputError("its answer has a digest of a file that it doesn't list")
        digest = found["digest"].decode("ascii")
        if self._listing.digests.setdefault(path, digest) != digest:
            raise OutputError("its answer has two digests of one file")
        return path


@dataclass
class ChunkedDownload:
    """A file that is read in pieces: ``path`` on the machine; ``content`` or ``fault`` is set at its end.

    ``most``: bytes that it may have. ``tries``: how often to begin again when it changes meanwhile.
    """

    path: str
    max_bytes: int
    attempts_left: int
    size: int
    state: FileState | None = None
    digest: str = ""
    parts: list[bytes] = field(default_factory=list)
    received_bytes: int = 0
    content: bytes | None = None
    error: NodeFileError | None = None

    @property
    def is_pending(self) -> bool:
        """Whether pieces of it are missing still."""
        return self.content is None and self.error is None

    def feed(self, piece: FileChunk, lines: Sequence[bytes]) -> None:
        """Take the lines that were printed for ``piece``. Raises ``OutputError``."""
        before, digest, packed, after, said = lines
        if not before:
            self._fail(NodeFileError("is not there any more"))
            return
        state = _parse_file_state(before)
        if state.kind != "f":
            self._fail(NodeFileError("is not a regular file"))
        elif state.size > self.max_bytes:
            self._fail(node_files.build_file_too_large_error(self.max_bytes))
        elif said:
            words, hint = parse_system_error(decode_base64(said))
            self._fail(NodeFileError(f"can't be read: {words}", hint=hint))
        elif not after or _parse_file_state(after) != state or (piece.offset and self.state != state):
            self._restart()
        else:
            self._append_chunk(piece, state, digest, packed)

    def _append_chunk(self, piece: FileChunk, state: FileState, digest: bytes, packed: bytes) -> None:
        if not piece.offset:
            self.state, self.digest, self.size = state, digest.decode("ascii", "replace"), state.size
        stream = decompress_output(packed, piece.length)
        if not stream.is_complete:
            raise OutputError("a piece of a file is not whole")
        self.parts.append(stream.content)
        self.received_bytes += len(stream.content)
        if self.received_bytes < state.size and len(stream.content) == piece.length:
            return
        content = b"".join(self.parts)
        if self.received_bytes == state.size and hashlib.sha256(content).hexdigest() == self.digest:
            self.content, self.parts = content, []
        else:
            self._restart()

    def _restart(self) -> None:
        self.attempts_left -= 1
        self.parts, self.received_bytes, self.state = [], 0, None
        if self.attempts_left <= 0:
            self.error = node_files.build_concurrent_write_error()

    def _fail(self, error: NodeFileError) -> None:
        self.error, self.parts = error, []


def plan_next_chunks(files: Iterable[ChunkedDownload]) -> list[FileChunk]:
    """Return what to ask for next: pieces of as many files as fit in one command and one answer."""
    asked: list[FileChunk] = []
    room, left = MAX_CHUNK_BATCH_BYTES, MAX_ARGUMENT_BYTES
    for file in files:
        length = min(max(file.size - file.received_bytes, 1), room)
        left -= measure_argument(file.path) + _RANGE_ARGUMENT_BYTES
        if asked and (left < 0 or length <= 0):
            break
        asked.append(FileChunk(file.path, file.received_bytes, length))
        room -= length + _CHUNK_OVERHEAD_BYTES
    return asked


def split_chunk_output(stdout: bytes, count: int) -> list[list[bytes]]:
    """Return the lines printed for each of ``count`` pieces. Raises ``OutputError``."""
    lines = stdout.split(b"\n")
    if len(lines) != count * _LINES_PER_CHUNK + 1:
        raise OutputError("its answer has other pieces of files than it was asked for")
    return [lines[place : place + _LINES_PER_CHUNK] for place in range(0, count * _LINES_PER_CHUNK, _LINES_PER_CHUNK)]
