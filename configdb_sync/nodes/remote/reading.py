"""The reading of one node over the bus: a command's output goes in, the next command or the result comes out.

No I/O. An ordinary node takes one command; links to directories, more than an answer holds and files that change
meanwhile take further ones.
"""

from __future__ import annotations

import posixpath
from collections.abc import Iterator
from dataclasses import dataclass, field

from configdb_sync.errors import NodeError, NodeFileError
from configdb_sync.nodes import node_files
from configdb_sync.nodes.node_files import (
    HIERA_DIR,
    UNPRINTABLE_NAME_MESSAGE,
    YAML_SUFFIX,
    NodeFile,
    NodeSnapshot,
    ReadLimits,
    escape_name,
    is_printable_name,
)
from configdb_sync.nodes.remote.command_output import (
    ChunkedDownload,
    CommandOutput,
    FileListing,
    FileState,
    OutputError,
    decode_text,
    decompress_output,
    describe_command_failure,
    parse_listing,
    plan_next_chunks,
    split_chunk_output,
)
from configdb_sync.nodes.remote.commands import MAX_ARGUMENT_BYTES, CommandBuilder, FileChunk, measure_argument

NextStep = str | NodeSnapshot | NodeError
"""A further command, or the result: what was read, or why nothing was."""


@dataclass
class RemoteNodeReader:
    """The reading of one node. ``first`` is its first command; ``take`` takes each command's output."""

    node_id: str
    commands: CommandBuilder
    limits: ReadLimits = field(default_factory=ReadLimits)
    _requested_chunks: list[FileChunk] | None = None
    _downloads: dict[str, ChunkedDownload] = field(default_factory=dict)
    _files: dict[str, NodeFile] = field(default_factory=dict)
    _errors: dict[str, NodeFileError] = field(default_factory=dict)
    _targets: dict[str, str] = field(default_factory=dict)
    _directories: dict[bytes, FileState] = field(default_factory=dict)
    _roots: list[bytes] = field(default_factory=list)
    _with_contents: bool = True
    _prefetched: dict[bytes, tuple[str, bytes]] = field(default_factory=dict)
    _followed: set[bytes] = field(default_factory=set)
    _to_follow: list[bytes] = field(default_factory=list)
    _remaining_bytes: int = 0
    _entry_count: int = 0
    _request_count: int = 0
    _hiera_yaml: bytes | None = None

    def __post_init__(self) -> None:
        self._roots = [self.commands.hiera_dir.encode()]
        self._remaining_bytes = self.limits.node_bytes

    def build_first_command(self) -> str:
        """Return the first command."""
        return self.commands.read(self._roots)

    def feed(self, output: CommandOutput) -> NextStep:
        """Take what the last command left and return what comes next."""
        self._request_count += 1
        why = describe_command_failure(output)
        if why is not None:
            return self._build_read_error(why)
        try:
            if self._requested_chunks is not None:
                return self._process_chunks(self._requested_chunks, output.stdout)
            stream = decompress_output(output.stdout, self.limits.stream_bytes)
            listing = parse_listing(stream.content, contents=self._with_contents)
            self._hiera_yaml = listing.hiera_yaml
            if not listing.is_complete:
                # The contents that came are kept; the list is read again without any.
                self._prefetched = {path: (listing.digests[path], found) for path, found in listing.contents.items()}
                self._with_contents = False
                return self.commands.read(self._roots, contents=False)
            return self._process_listing(listing)
        except OutputError as error:
            return self._build_read_error(str(error))

    def _build_read_error(self, why: str) -> NodeError:
        return NodeError(f"its settings files can't be read: {why}", hint="run again", node=self.node_id)

    def _record_error(self, path: str, error: NodeFileError) -> None:
        file = escape_name(path)
        error.node, error.file = self.node_id, file
        self._errors[file] = error
        self._files.pop(path, None)

    def _process_listing(self, listing: FileListing) -> NextStep:
        base = self.commands.hiera_dir.encode()
        if base not in self._directories and base not in listing.entries:
            return node_files.build_missing_hiera_error(self.node_id, listing.hiera_yaml)
        if base not in self._directories and base in listing.unlistable:
            return NodeError(f"{HIERA_DIR} can't be listed", hint="a node needs this directory", node=self.node_id)
        self._entry_count += len(listing.entries)
        self._directories |= {path: state for path, state in listing.entries.items() if state.kind == "d"}
        for path in sorted({*listing.entries, *listing.targets, *listing.oversized}):
            if path == base or not path.startswith(base + b"/"):
                continue
            inside = decode_text(path[len(base) + 1 :])
            if not is_printable_name(posixpath.dirname(inside)):
                # The directory is a fault already.
                continue
            if inside.endswith(YAML_SUFFIX):
                try:
                    self._process_file(inside, path, listing)
                except NodeFileError as error:
                    self._record_error(inside, error)
            elif self._should_follow(inside, path, listing):
                self._followed.add(path)
                self._to_follow.append(path)
        if self._to_follow:
            self._roots, self._with_contents = self._pop_next_roots(), True
            return self.commands.read(self._roots)
        return self._continue_or_finish()

    def _pop_next_roots(self) -> list[bytes]:
        """Remove from the list, and return, as many directories as one command can name."""
        left, count = MAX_ARGUMENT_BYTES, 0
        for path in self._to_follow:
            left -= measure_argument(decode_text(path))
            if left < 0:
                break
            count += 1
        found, self._to_follow = self._to_follow[:count], self._to_follow[count:]
        return found

    def _should_follow(self, inside: str, path: bytes, listing: FileListing) -> bool:
        """Return whether this is a link to a directory that has to be listed too; a directory's fault is noted."""
        state = listing.entries.get(path)
        if state is not None and state.kind not in {"d", "l"}:
            return False
        linked = path in listing.targets and path not in self._followed
        why = self._diagnose_directory(inside, path, listing, linked=linked)
        if why is not None:
            self._record_error(inside + "/", NodeFileError(why))
        return linked and why is None

    def _diagnose_directory(self, inside: str, path: bytes, listing: FileListing, *, linked: bool) -> str | None:
        state = listing.entries.get(path)
        if not is_printable_name(inside):
            return UNPRINTABLE_NAME_MESSAGE
        if state is None or state.kind == "l" or path in listing.unlistable:
            return "can't be listed" if state and state.kind == "d" else "can't be read: No such file or directory"
        if inside.count("/") >= self.limits.depth:
            return f"lies more than {self.limits.depth} directories deep"
        above = [self._directories[directory] for directory in _iter_parents(path) if directory in self._directories]
        if linked and state.inode in {directory.inode for directory in above}:
            return "is a link to a directory that it lies in"
        if linked and (self._entry_count > self.limits.entries or self._request_count >= self.limits.requests):
            return "was not listed: there is too much in the node's directories"
        return None

    def _process_file(self, inside: str, path: bytes, listing: FileListing) -> None:
        if not is_printable_name(inside):
            raise NodeFileError(UNPRINTABLE_NAME_MESSAGE)
        state = listing.entries.get(path)
        if path in listing.oversized or (
            state is not None and state.kind == "f" and state.size > self.limits.file_bytes
        ):
            raise node_files.build_file_too_large_error(self.limits.file_bytes)
        target = self._resolve_target(path, listing)
        if state is None or state.kind == "l":
            raise (
                node_files.build_dangling_link_error(escape_name(target))
                if target
                else NodeFileError("is a link that leads nowhere")
            )
        if state.kind != "f":
            raise NodeFileError("is not a regular file")
        if not target or not is_printable_name(target):
            raise NodeFileError("leads to a file whose name is not plain UTF-8 text")
        if state.size > self._remaining_bytes:
            raise node_files.build_node_too_large_error(self.limits.node_bytes)
        self._remaining_bytes -= state.size
        self._targets[inside] = target
        content = self._find_content(path, listing)
        if content is None:
            self._downloads[inside] = ChunkedDownload(
                decode_text(path), self.limits.file_bytes, self.limits.attempts, state.size
            )
        else:
            self._add_file(inside, state, content, listing.digests[path])

    def _find_content(self, path: bytes, listing: FileListing) -> bytes | None:
        if path in listing.contents:
            return listing.contents[path]
        digest, content = self._prefetched.pop(path, ("", b""))
        return content if digest and digest == listing.digests.get(path) else None

    def _resolve_target(self, path: bytes, listing: FileListing) -> str:
        """Return where a file really lies, as the node sees it; empty if a link leads nowhere."""
        if path in listing.targets:
            found = listing.targets[path]
        else:
            directory = next((above for above in _iter_parents(path) if listing.targets.get(above)), path)
            found = listing.targets.get(directory, b"").rstrip(b"/") + path[len(directory) :]
        return decode_text(found).removeprefix(self.commands.root) if found else ""

    def _add_file(self, inside: str, state: FileState, content: bytes, digest: str) -> None:
        target = self._targets[inside]
        self._files[inside] = NodeFile(inside, target, content, digest, state.mode, state.owner, state.group)

    def _process_chunks(self, asked: list[FileChunk], stdout: bytes) -> NextStep:
        by_path = {assembly.path: assembly for assembly in self._downloads.values()}
        for piece, lines in zip(asked, split_chunk_output(stdout, len(asked)), strict=True):
            by_path[piece.path].feed(piece, lines)
        for inside, assembly in list(self._downloads.items()):
            if assembly.is_pending:
                continue
            del self._downloads[inside]
            if assembly.content is not None and assembly.state is not None:
                self._add_file(inside, assembly.state, assembly.content, assembly.digest)
            else:
                self._record_error(inside, assembly.error or NodeFileError("is not there any more"))
        return self._continue_or_finish()

    def _continue_or_finish(self) -> NextStep:
        if self._request_count >= self.limits.requests:
            for inside in [*self._downloads]:
                self._record_error(inside, NodeFileError("was not read: the node's files took too many requests"))
            self._downloads.clear()
        if self._downloads:
            self._requested_chunks = plan_next_chunks(self._downloads.values())
            return self.commands.read_chunks(self._requested_chunks)
        for path, error in node_files.find_duplicate_paths(self._files).items():
            self._record_error(path, error)
        files, faults = dict(sorted(self._files.items())), dict(sorted(self._errors.items()))
        return NodeSnapshot(self.node_id, files, faults, hiera_yaml=self._hiera_yaml)


def _iter_parents(path: bytes) -> Iterator[bytes]:
    while path != b"/":
        path = posixpath.dirname(path)
        yield path
