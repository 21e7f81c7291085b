"""A state machine that reads one node's files over the message bus. It performs no I/O itself.

A typical node is read with one command. Additional commands are needed if a directory is a symlink, the output does not
fit in one reply, or a file changes during the read.
"""

import posixpath
from collections.abc import Iterator
from dataclasses import dataclass, field

from configdb_sync.basics.hiera.option_files import OPTION_PATHS
from configdb_sync.errors import NodeError, NodeFileError
from configdb_sync.fuel.nodes import node_files
from configdb_sync.fuel.nodes.node_files import (
    HIERA_DIR,
    UNPRINTABLE_NAME_MESSAGE,
    YAML_SUFFIX,
    NodeFile,
    NodeSnapshot,
    ReadLimits,
    SnapshotBuilder,
    escape_name,
    is_printable_name,
)
from configdb_sync.fuel.nodes.remote.command_output import (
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
from configdb_sync.fuel.nodes.remote.commands import MAX_ARGUMENT_BYTES, CommandBuilder, FileChunk, count_argument_bytes

NextStep = str | NodeSnapshot | NodeError
"""The next command to run, or the final snapshot or error."""


@dataclass
class RemoteNodeReader:
    """Reads one node. Run ``build_first_command``, then pass each output to ``feed`` until it returns a result."""

    node_id: str
    commands: CommandBuilder
    limits: ReadLimits = field(default_factory=ReadLimits)
    _requested_chunks: list[FileChunk] | None = None
    _downloads: dict[str, ChunkedDownload] = field(default_factory=dict)
    _targets_by_path: dict[str, str] = field(default_factory=dict)
    _directory_states: dict[bytes, FileState] = field(default_factory=dict)
    _directories_to_list: list[bytes] = field(default_factory=list)
    _with_contents: bool = True
    _prefetched_contents: dict[bytes, tuple[str, bytes]] = field(default_factory=dict)
    _followed_links: set[bytes] = field(default_factory=set)
    _links_to_follow: list[bytes] = field(default_factory=list)
    _entry_count: int = 0
    _request_count: int = 0
    _hiera_yaml: bytes | None = None
    _option_types: frozenset[str] = frozenset()

    def __post_init__(self) -> None:
        self._directories_to_list = [self.commands.hiera_dir.encode()]
        self._snapshot = SnapshotBuilder(self.node_id, self.limits)

    def build_first_command(self) -> str:
        """Return the command that starts the read."""
        return self.commands.build_read_command(self._directories_to_list)

    def feed(self, output: CommandOutput) -> NextStep:
        """Record the previous command's output. Return the next command, or the final snapshot or error."""
        self._request_count += 1
        failure = describe_command_failure(output)
        if failure is not None:
            return self._build_read_error(failure)
        try:
            if self._requested_chunks is not None:
                return self._record_chunks(self._requested_chunks, output.stdout)
            decompressed = decompress_output(output.stdout, self.limits.stream_bytes)
            listing = parse_listing(decompressed.content, contents=self._with_contents, max_entries=self.limits.entries)
            self._hiera_yaml = listing.hiera_yaml
            self._option_types = frozenset(
                name for name, path in OPTION_PATHS.items() if path.encode() in listing.option_paths
            )
            if not listing.is_complete:
                # Keep the contents that arrived, and repeat the listing without contents.
                self._prefetched_contents = {
                    path: (listing.digests[path], content) for path, content in listing.contents.items()
                }
                self._with_contents = False
                return self.commands.build_read_command(self._directories_to_list, contents=False)
            return self._record_listing(listing)
        except OutputError as error:
            return self._build_read_error(str(error))

    def _build_read_error(self, reason: str) -> NodeError:
        return NodeError(f"cannot read the settings files: {reason}", hint="run the command again", node=self.node_id)

    def _record_listing(self, listing: FileListing) -> NextStep:
        """Record the files of a complete listing, and queue its symlinked directories for another command."""
        hiera_dir = self.commands.hiera_dir.encode()
        if hiera_dir not in self._directory_states and hiera_dir not in listing.entries:
            return node_files.build_missing_hiera_error(self.node_id, listing.hiera_yaml)
        if hiera_dir not in self._directory_states and hiera_dir in listing.unlistable:
            return NodeError(f"{HIERA_DIR} cannot be listed", hint="check the directory on the node", node=self.node_id)
        self._entry_count += listing.path_count
        if self._entry_count > self.limits.entries:
            return self._build_read_error(f"the Hiera directory has more than {self.limits.entries} entries")
        self._directory_states |= {path: state for path, state in listing.entries.items() if state.kind == "d"}
        for path in sorted({*listing.entries, *listing.targets, *listing.oversized}):
            if path == hiera_dir or not path.startswith(hiera_dir + b"/"):
                continue
            relative_path = decode_text(path[len(hiera_dir) + 1 :])
            if not is_printable_name(posixpath.dirname(relative_path)):
                # The parent directory has already been reported as an error.
                continue
            if relative_path.endswith(YAML_SUFFIX):
                try:
                    self._record_or_queue_file(relative_path, path, listing)
                except NodeFileError as error:
                    self._snapshot.record_error(relative_path, error)
            elif self._check_directory_entry(relative_path, path, listing):
                self._followed_links.add(path)
                self._links_to_follow.append(path)
        if self._links_to_follow:
            self._directories_to_list, self._with_contents = self._pop_links_for_next_command(), True
            return self.commands.build_read_command(self._directories_to_list)
        return self._request_chunks_or_build_snapshot()

    def _pop_links_for_next_command(self) -> list[bytes]:
        """Remove and return as many pending directories as fit in one command."""
        argument_bytes_left, link_count = MAX_ARGUMENT_BYTES, 0
        for path in self._links_to_follow:
            argument_bytes_left -= count_argument_bytes(decode_text(path))
            if argument_bytes_left < 0:
                break
            link_count += 1
        links, self._links_to_follow = self._links_to_follow[:link_count], self._links_to_follow[link_count:]
        return links

    def _check_directory_entry(self, relative_path: str, path: bytes, listing: FileListing) -> bool:
        """Return whether ``path`` is a symlinked directory that still has to be listed.

        If ``path`` is a directory that cannot be listed, record an error.
        """
        state = listing.entries.get(path)
        if state is not None and state.kind not in {"d", "l"}:
            return False
        is_new_link = path in listing.targets and path not in self._followed_links
        reason = self._get_unlistable_reason(relative_path, path, listing, is_new_link=is_new_link)
        if reason is not None:
            self._snapshot.record_error(relative_path + "/", NodeFileError(reason))
        return is_new_link and reason is None

    def _get_unlistable_reason(
        self, relative_path: str, path: bytes, listing: FileListing, *, is_new_link: bool
    ) -> str | None:
        """Return why a directory cannot be listed, or None if it can. ``is_new_link`` means an unvisited symlink."""
        state = listing.entries.get(path)
        if not is_printable_name(relative_path):
            return UNPRINTABLE_NAME_MESSAGE
        if state is None or state.kind == "l" or path in listing.unlistable:
            return "cannot be listed" if state and state.kind == "d" else "cannot be read: No such file or directory"
        if relative_path.count("/") >= self.limits.depth:
            return f"the directory is nested more than {self.limits.depth} directories deep"
        ancestors = [
            self._directory_states[directory]
            for directory in _iter_parents(path)
            if directory in self._directory_states
        ]
        if is_new_link and state.inode in {directory.inode for directory in ancestors}:
            return "the symlink points to one of its parent directories"
        if is_new_link and self._request_count >= self.limits.requests:
            return "the directory was not listed, because the node has too many files or directories"
        return None

    def _record_or_queue_file(self, relative_path: str, path: bytes, listing: FileListing) -> None:
        """Record a listed file, or queue its download if the content is missing. Raises ``NodeFileError``."""
        if not is_printable_name(relative_path):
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
                else NodeFileError("the path is a broken symlink")
            )
        if state.kind != "f":
            raise NodeFileError("the path is not a regular file")
        if not target or not is_printable_name(target):
            raise NodeFileError("the path resolves to a file whose name is not printable UTF-8")
        self._snapshot.reserve(state.size)
        self._targets_by_path[relative_path] = target
        content = self._find_content(path, listing)
        if content is None:
            self._downloads[relative_path] = ChunkedDownload(
                decode_text(path), self.limits.file_bytes, self.limits.attempts, state.size
            )
        else:
            self._add_file(relative_path, state, content, listing.digests[path])

    def _find_content(self, path: bytes, listing: FileListing) -> bytes | None:
        """Return a file's content from this listing or an earlier truncated one, or None if it is in neither."""
        if path in listing.contents:
            return listing.contents[path]
        digest, content = self._prefetched_contents.pop(path, ("", b""))
        return content if digest and digest == listing.digests.get(path) else None

    def _resolve_target(self, path: bytes, listing: FileListing) -> str:
        """Return the file's path on the node after resolving symlinks, or an empty string for a broken symlink."""
        if path in listing.targets:
            target = listing.targets[path]
        else:
            directory = next((parent for parent in _iter_parents(path) if listing.targets.get(parent)), path)
            target = listing.targets.get(directory, b"").rstrip(b"/") + path[len(directory) :]
        return decode_text(target).removeprefix(self.commands.root) if target else ""

    def _add_file(self, relative_path: str, state: FileState, content: bytes, digest: str) -> None:
        target = self._targets_by_path[relative_path]
        self._snapshot.files[relative_path] = NodeFile(relative_path, target, content, digest, state.modified_at)

    def _record_chunks(self, chunks: list[FileChunk], stdout: bytes) -> NextStep:
        """Add the received chunks to their downloads, record the finished files, and return the next step."""
        relative_paths = {download.path: relative_path for relative_path, download in self._downloads.items()}
        for chunk, lines in zip(chunks, split_chunk_output(stdout, len(chunks)), strict=True):
            relative_path = relative_paths[chunk.path]
            download = self._downloads[relative_path]
            try:
                content = download.feed(chunk, lines)
                if content is None or download.state is None:
                    continue
                self._add_file(relative_path, download.state, content, download.digest)
            except NodeFileError as error:
                self._snapshot.record_error(relative_path, error)
            del self._downloads[relative_path]
        return self._request_chunks_or_build_snapshot()

    def _request_chunks_or_build_snapshot(self) -> NextStep:
        if self._request_count >= self.limits.requests:
            for relative_path in [*self._downloads]:
                self._snapshot.record_error(
                    relative_path,
                    NodeFileError(
                        "the file was not read, because the limit of"
                        f" {self.limits.requests} MCollective requests per node was reached"
                    ),
                )
            self._downloads.clear()
        if self._downloads:
            self._requested_chunks = plan_next_chunks(self._downloads.values())
            return self.commands.build_chunks_command(self._requested_chunks)
        return self._snapshot.build(self._hiera_yaml, self._option_types)


def _iter_parents(path: bytes) -> Iterator[bytes]:
    while path != b"/":
        path = posixpath.dirname(path)
        yield path
