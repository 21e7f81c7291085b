"""Wrappers for the two MCollective agents that every Fuel node has."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from configdb_sync.basics.common.redaction import redact_ruby_strings
from configdb_sync.errors import NodeError
from configdb_sync.fuel.mcollective.outcomes import ErrorReply, NoReply, Outcome, Reply, Rpc
from configdb_sync.fuel.nodes.node_files import escape_name
from configdb_sync.fuel.nodes.remote.command_output import CommandOutput, OutputError

SHELL_AGENT, SHELL_ACTION = "execute_shell_command", "execute"
UPLOAD_AGENT, UPLOAD_ACTION = "uploadfile", "upload"


@dataclass(frozen=True)
class Agents:
    """Runs commands on nodes and uploads files to them. Each node has ``timeout`` seconds to reply.

    The nodes log every command and upload, so use ``send_to_inboxes`` for anything that may contain a secret.
    """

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
    if isinstance(value, bytes):
        return value
    raise OutputError("the output is not a string")
