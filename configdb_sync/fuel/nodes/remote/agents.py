"""Wrappers for the two MCollective agents that every Fuel node has."""

import base64
import gzip
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from configdb_sync.basics.common.blocks import cache_large_blocks, is_large
from configdb_sync.basics.common.redaction import redact_ruby_strings
from configdb_sync.basics.hiera.splitter import DocumentSplitter
from configdb_sync.errors import NodeError, NodeFileError
from configdb_sync.fuel.mcollective.outcomes import ErrorReply, NoReply, Outcome, Reply, Rpc
from configdb_sync.fuel.nodes.node_files import escape_name
from configdb_sync.fuel.nodes.remote.command_output import CommandOutput, OutputError

SHELL_AGENT, SHELL_ACTION = "execute_shell_command", "execute"
UPLOAD_AGENT, UPLOAD_ACTION = "uploadfile", "upload"

MAX_PATH_LENGTH = 256
LONGEST_PART_NAME = "999"
_TEMP_SUFFIX_LENGTH = len(f"/.configdb-sync.0123456789abcdef.tmp/{LONGEST_PART_NAME}")
"""The length that an upload's path adds to the directory of the file being written."""
_UNSAFE_PATH_PATTERN = re.compile(r"[`$;|<>]|&&")

MAX_UPLOAD_BYTES = 1_500_000
"""The maximum size of one upload, which keeps the whole message below 2 MB."""
_COMPRESSION_LEVEL = 1
"""The gzip level for uploads. It is the fastest level, because the master compresses the files for all nodes."""


@dataclass(frozen=True)
class Agents:
    """Runs commands on nodes and uploads files to them. Each node has ``timeout`` seconds to reply."""

    rpc: Rpc
    timeout: float

    def run_all(self, command: str, node_ids: Sequence[str]) -> Iterator[tuple[str, CommandOutput | NodeError]]:
        """Run the same command on all nodes and yield each node's output as it arrives. Raises ``BusError``."""
        for outcome in self.rpc.call(SHELL_AGENT, SHELL_ACTION, {"cmd": command}, node_ids, timeout=self.timeout):
            yield outcome.identity, parse_command_output(outcome)

    def run_each(self, commands_by_node: dict[str, str]) -> Iterator[tuple[str, CommandOutput | NodeError]]:
        """Run a different command on each node and yield the outputs as they arrive. Raises ``BusError``."""
        requests = {node_id: {"cmd": command} for node_id, command in commands_by_node.items()}
        for outcome in self.rpc.call_each(SHELL_AGENT, SHELL_ACTION, requests, timeout=self.timeout):
            yield outcome.identity, parse_command_output(outcome)

    def run(self, node_id: str, command: str) -> CommandOutput:
        """Run a command on one node. Raises ``NodeError`` if it returns no output, or ``BusError``."""
        # Consume the whole iterator. Otherwise the connection is closed, and the next call has to log in again.
        ((_, output),) = self.run_all(command, [node_id])
        if isinstance(output, NodeError):
            raise output
        return output

    def upload(self, path: str, content: bytes, node_ids: Sequence[str], *, overwrite: bool) -> Iterator[Outcome]:
        """Upload ``content`` to ``path`` on the nodes, owned by root with mode 0600. Raises ``BusError``."""
        inputs = _build_upload_inputs(path, content, overwrite=overwrite)
        yield from self.rpc.call(UPLOAD_AGENT, UPLOAD_ACTION, inputs, node_ids, timeout=self.timeout)

    def upload_each(self, files_by_node: Mapping[str, tuple[str, bytes]]) -> Iterator[Outcome]:
        """Upload a different file to each node. ``files_by_node`` maps node IDs to (path, content) pairs."""
        requests = {node_id: _build_upload_inputs(*file, overwrite=True) for node_id, file in files_by_node.items()}
        yield from self.rpc.call_each(UPLOAD_AGENT, UPLOAD_ACTION, requests, timeout=self.timeout)


def _build_upload_inputs(path: str, content: bytes, *, overwrite: bool) -> dict[str, object]:
    return {
        "path": path,
        "content": content,
        "overwrite": overwrite,
        "parents": False,
        "user_owner": "root",
        "group_owner": "root",
        "permissions": "0600",
    }


def get_agent_error(outcome: Outcome) -> NodeError | None:
    """Return the error for a failed agent call, or None if it succeeded."""
    if isinstance(outcome, NoReply):
        return NodeError(
            f"the node did not respond: {outcome.reason}",
            hint="try again, or test the connection with `configdb-sync doctor`",
            node=outcome.identity,
            phase="call",
        )
    if isinstance(outcome, ErrorReply):
        return NodeError(
            f"the agent failed: {escape_name(redact_ruby_strings(outcome.text)) or 'no message'} (code {outcome.code})",
            hint="see /var/log/mcollective.log on the node",
            cause=f"agent failure {outcome.code}",  # Its message may name the node or a temporary file.
            node=outcome.identity,
        )
    return None


def parse_command_output(outcome: Outcome) -> CommandOutput | NodeError:
    """Extract a shell command's output from an agent's reply.

    Return a ``NodeError`` if the call failed or the reply is malformed.
    """
    agent_error = get_agent_error(outcome)
    if agent_error is not None or not isinstance(outcome, Reply):
        return agent_error or NodeError("the node's reply is malformed", node=outcome.identity)
    outputs = outcome.data
    try:
        exit_code = outputs.get("exit_code")
        if isinstance(exit_code, bool) or not isinstance(exit_code, int):
            raise OutputError("the exit code is missing")
        return CommandOutput(_to_bytes(outputs.get("stdout")), _to_bytes(outputs.get("stderr")), exit_code)
    except OutputError as error:
        return NodeError(f"the node's reply is malformed: {error}", node=outcome.identity)


def _to_bytes(value: object) -> bytes:
    if value is None:
        return b""
    if isinstance(value, str):
        return value.encode("utf-8", "surrogateescape")
    if isinstance(value, bytes):
        return value
    raise OutputError("the output is not a string")


def check_upload_path(path: str) -> None:
    """Raise ``NodeFileError`` if the ``uploadfile`` agent would reject ``path``."""
    if len(path) > MAX_PATH_LENGTH:
        raise NodeFileError(
            "cannot be written: the path is too long for MCollective; the directory path is limited to"
            f" {MAX_PATH_LENGTH - _TEMP_SUFFIX_LENGTH} characters"
        )
    match = _UNSAFE_PATH_PATTERN.search(path)
    if match is not None:
        raise NodeFileError(f"cannot be written: the upload agent rejects paths that contain {match[0]}")


def pack_upload(content: bytes, splitter: DocumentSplitter, max_part_bytes: int = MAX_UPLOAD_BYTES) -> dict[str, bytes]:
    """Compress and encode ``content`` for uploading, and split it into parts.

    The result maps each part's file name to its base64-encoded gzip data. Base64 is used because the ``uploadfile``
    agent is designed for text: it can reject binary content, and the MCollective daemon logs every binary byte as an
    escape sequence.

    Nodes often have large top-level YAML blocks in common. Each large block is therefore compressed separately and
    cached, and ``gzip -d`` joins the blocks again on the node. To benefit from the cache, pass the same ``splitter``
    for all nodes.
    """
    packed = base64.b64encode(b"".join(map(_compress_text, _split_off_large_keys(content, splitter))))
    offsets = range(0, len(packed), max_part_bytes)
    return {str(number): packed[offset : offset + max_part_bytes] for number, offset in enumerate(offsets, start=1)}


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
