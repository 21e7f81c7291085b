"""Access to nodes over MCollective, using only the agents that Fuel already installs.

The agents are ``execute_shell_command`` and ``uploadfile``. ``check_over_bus`` checks each node's agents, settings
files and clock without writing anything.
"""

import contextlib
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass

from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.hiera.splitter import DocumentSplitter
from configdb_sync.basics.settings.loader import DEFAULT_WRITABLE
from configdb_sync.errors import BusError, NodeError, NodeFileError, NotDeployedError
from configdb_sync.fuel.mcollective.outcomes import ErrorReply, Outcome, Reply, Rpc
from configdb_sync.fuel.nodes.node_files import (
    BUS_LOCATION,
    HIERA_DIR,
    NodeFile,
    NodeSnapshot,
    ReadLimits,
    annotate_file_errors,
    build_missing_hiera_error,
    check_path,
    check_removable,
    is_printable_name,
)
from configdb_sync.fuel.nodes.remote.agents import (
    SHELL_ACTION,
    SHELL_AGENT,
    UPLOAD_AGENT,
    Agents,
    get_agent_error,
    parse_command_output,
)
from configdb_sync.fuel.nodes.remote.command_output import (
    CommandOutput,
    OutputError,
    decompress_output,
    describe_command_failure,
    parse_listing,
)
from configdb_sync.fuel.nodes.remote.commands import CommandBuilder
from configdb_sync.fuel.nodes.remote.reading import RemoteNodeReader
from configdb_sync.fuel.nodes.remote.writing import RemoteFileWriter
from configdb_sync.fuel.nodes.writable import parse_writable_setting

MASTER_IDENTITY = "master"
"""The Fuel Master's identity on the bus. It is never treated as a node."""

_FOLLOW_UP_BATCH_SIZE = 8
"""The number of nodes to run follow-up read commands on at a time. Their files are held in memory until done."""

_TWO_DAEMONS = "two MCollective daemons answer for this node, so every command runs twice"
_TWO_DAEMONS_HINT = (
    "stop all mcollectived processes on the node and start one. If only one was running, another machine has the same"
    " identity in its server.cfg"
)

_FollowUps = dict[str, tuple[RemoteNodeReader, str]]
"""Maps the ID of each partially read node to its ``RemoteNodeReader`` and the next command to run."""


class MCollectiveNodes:
    """A ``Nodes`` implementation for the nodes on the message bus.

    Args:
        env: The environment ID.
        writable: The paths that may be written.
        timeout: The time limit, in seconds, both for a command on a node and for the node's reply.
        discovery_timeout: How many seconds ``list_ids`` waits for nodes to reply.
        expected_ids: Discovery ends early once all of these nodes have replied.
        awaited_ids: If any of these nodes does not reply, discovery is repeated once with a longer timeout.
        root: A prefix for all paths on the nodes, used in tests.
    """

    def __init__(
        self,
        rpc: Rpc,
        *,
        env: int | None,
        writable: Sequence[str] = DEFAULT_WRITABLE,
        timeout: float = 60.0,
        discovery_timeout: float = 5.0,
        expected_ids: Collection[str] = (),
        awaited_ids: Collection[str] = (),
        limits: ReadLimits | None = None,
        root: str = "",
    ) -> None:
        self._limits = limits or ReadLimits()
        self._rpc = rpc
        self._agents = Agents(rpc, timeout)
        self._commands = CommandBuilder(max(1, round(timeout)), self._limits.file_bytes, root)
        self._writable = parse_writable_setting(writable, env)
        self._discovery_timeout = discovery_timeout
        self._expected_ids = expected_ids
        self._awaited_ids = frozenset(awaited_ids)
        self._splitter = DocumentSplitter()

    @property
    def location(self) -> str:
        """A constant string that identifies the message bus as the source of the node files.

        The string omits the broker's address, because a master has only one bus.
        """
        return BUS_LOCATION

    def list_ids(self) -> Sequence[str]:
        """Discover the nodes on the bus and return their IDs in natural order.

        The nodes in ``expected_ids`` are included even if they do not reply. The master is excluded.

        Raises ``BusError`` if the bus is unusable or there are no nodes.
        """
        responding_ids = self._rpc.discover(timeout=self._discovery_timeout, expected=self._expected_ids)
        if missing_ids := self._awaited_ids.difference(responding_ids):
            responding_ids += self._rpc.discover(timeout=3 * self._discovery_timeout, expected=missing_ids)
        # Fuel's node IDs are numeric. Anything else is an FQDN, which is matched against the nodes' facts later.
        expected_ids = [identity for identity in self._expected_ids if identity.isascii() and identity.isdigit()]
        node_ids = {
            identity
            for identity in (*responding_ids, *expected_ids)
            if identity != MASTER_IDENTITY and is_printable_name(identity)
        }
        if not node_ids:
            raise BusError(
                f"no node responded on the bus within {self._discovery_timeout:g} s",
                hint="check that the nodes are up, and that mcollective on them uses the master's pre-shared key (psk)",
                phase="discovery",
            )
        return sorted(node_ids, key=natural_sort_key)

    def read(self, node_ids: Sequence[str]) -> Iterator[NodeSnapshot | NodeError]:
        """Read the nodes concurrently and yield each one as its reply arrives."""
        pending_ids = dict.fromkeys(node_ids)
        try:
            for outcome in self._read_in_batches(list(pending_ids)):
                del pending_ids[outcome.node_id if isinstance(outcome, NodeSnapshot) else outcome.node or ""]
                yield outcome
        except BusError as error:
            # Keep the nodes that were read, and report an error for each of the others.
            for node_id in pending_ids:
                yield NodeError(error.message, hint=error.hint, node=node_id, phase="call")

    def _read_in_batches(self, node_ids: Sequence[str]) -> Iterator[NodeSnapshot | NodeError]:
        """Run the first command on all nodes, and follow-up commands in small batches. Raises ``BusError``."""
        first_command = RemoteNodeReader("", self._commands, self._limits).build_first_command()
        follow_ups: _FollowUps = {}
        for node_id, output in self._agents.run_all(first_command, node_ids):
            yield from _advance_reader(RemoteNodeReader(node_id, self._commands, self._limits), output, follow_ups)
            if len(follow_ups) == _FOLLOW_UP_BATCH_SIZE:
                yield from self._run_follow_ups(follow_ups)
                follow_ups = {}
        yield from self._run_follow_ups(follow_ups)

    def _run_follow_ups(self, follow_ups: _FollowUps) -> Iterator[NodeSnapshot | NodeError]:
        """Keep running each node's next command until its read is finished, and yield its snapshot or error."""
        while follow_ups:
            next_follow_ups: _FollowUps = {}
            commands = {node_id: command for node_id, (_, command) in follow_ups.items()}
            for node_id, output in self._agents.run_each(commands):
                reader, _ = follow_ups[node_id]
                yield from _advance_reader(reader, output, next_follow_ups)
            follow_ups = next_follow_ups

    def write(self, node_id: str, path: str, content: bytes, expected: NodeFile | None) -> NodeFile:
        """Replace or create a file; see ``Nodes.write``."""
        with annotate_file_errors(node_id, path, "written"), self._explain_failure(node_id, "written"):
            check_path(path)
            if len(content) > self._limits.file_bytes:
                raise NodeFileError(f"the file would be larger than {self._limits.file_bytes} bytes")
            writer = self._create_writer(node_id)
            if expected is None:
                return writer.create(path, content, self._writable)
            return writer.replace(path, content, expected, self._writable)

    def remove(self, node_id: str, expected: NodeFile) -> None:
        """Remove a file. Directories that were created for the file are also removed if they are now empty."""
        with annotate_file_errors(node_id, expected.path, "removed"), self._explain_failure(node_id, "removed"):
            check_path(expected.path)
            self._writable.check(expected.target)
            check_removable(expected)
            self._create_writer(node_id).remove(expected)

    @contextlib.contextmanager
    def _explain_failure(self, node_id: str, action: str) -> Iterator[None]:
        """Name the cause if a write fails because of the bus. The sync then continues with the other files."""
        try:
            yield
        except BusError as error:
            raise NodeFileError(f"cannot be {action}: {error.message}", hint=error.hint) from error
        except NodeFileError as error:
            # Each daemon runs every step of the write, and the two runs can disturb each other at any of the steps.
            if self._rpc.has_replied_twice(node_id):
                error.message, error.hint = f"{error.message}; {_TWO_DAEMONS}", _TWO_DAEMONS_HINT
            raise

    def _create_writer(self, node_id: str) -> RemoteFileWriter:
        return RemoteFileWriter(self._agents, self._commands, node_id, self._splitter)


def _advance_reader(
    reader: RemoteNodeReader, output: CommandOutput | NodeError, follow_ups: _FollowUps
) -> Iterator[NodeSnapshot | NodeError]:
    """Pass command output to ``reader``, and yield the node's snapshot or error if the read is complete.

    If the read is not complete, add the next command to ``follow_ups`` instead.
    """
    next_step = output if isinstance(output, NodeError) else reader.feed(output)
    if isinstance(next_step, str):
        follow_ups[reader.node_id] = (reader, next_step)
    else:
        yield next_step


# This path always exists. An upload without overwrite must be rejected, which proves that the agent works.
_PROBE_PATH = "/"
_ABORTED_STATUS = 1


@dataclass(frozen=True)
class NodeCheck:
    """The result of checking one node.

    ``clock_offset`` is the number of seconds by which the node's clock is ahead of the local clock.
    """

    node_id: str
    file_count: int = 0
    clock_offset: float = 0.0
    error: NodeError | None = None


def check_over_bus(rpc: Rpc, node_ids: Sequence[str], *, timeout: float, now: Callable[[], float]) -> list[NodeCheck]:
    """Check each node and return the results in the order of ``node_ids``. Raises ``BusError``.

    ``timeout`` is in seconds and applies to each of the two agents. ``now`` returns the Unix time.
    """
    checks_by_node: dict[str, NodeCheck] = {}
    command = CommandBuilder(max(1, round(timeout))).build_read_command([HIERA_DIR.encode()], contents=False)
    for outcome in rpc.call(SHELL_AGENT, SHELL_ACTION, {"cmd": command}, node_ids, timeout=timeout):
        checks_by_node[outcome.identity] = _build_node_check(outcome, now())
    reachable_ids = [
        node_id for node_id in node_ids if isinstance(checks_by_node[node_id].error, NotDeployedError | None)
    ]
    for outcome in Agents(rpc, timeout).upload(_PROBE_PATH, b"never written", reachable_ids, overwrite=False):
        if not isinstance(outcome, ErrorReply) or outcome.code != _ABORTED_STATUS:
            error = get_agent_error(outcome) or NodeError(
                "it should have rejected a test upload to an existing path, but reported success",
                node=outcome.identity,
            )
            error.message = f"the {UPLOAD_AGENT} agent is not working: {error.message}"
            checks_by_node[outcome.identity] = NodeCheck(outcome.identity, error=error)
    for node_id in filter(rpc.has_replied_twice, node_ids):
        checks_by_node[node_id] = NodeCheck(node_id, error=NodeError(_TWO_DAEMONS, _TWO_DAEMONS_HINT, node=node_id))
    return [checks_by_node[node_id] for node_id in node_ids]


def _build_node_check(outcome: Outcome, now: float) -> NodeCheck:
    """Build a node's health check from its reply to the listing command. ``now`` is the Unix time."""
    output = parse_command_output(outcome)
    if isinstance(output, NodeError):
        return NodeCheck(outcome.identity, error=output)
    sent_at = outcome.sent_at if isinstance(outcome, Reply) else 0
    try:
        return NodeCheck(
            outcome.identity, _count_settings_files(outcome.identity, output), sent_at - now if sent_at else 0.0
        )
    except NodeError as error:
        return NodeCheck(outcome.identity, error=error.detach())
    except OutputError as error:
        return NodeCheck(outcome.identity, error=NodeError(str(error), node=outcome.identity))


def _count_settings_files(node_id: str, output: CommandOutput) -> int:
    """Count the settings files in a listing. Raises ``NodeError`` or ``OutputError`` if listing them failed."""
    failure = describe_command_failure(output)
    if failure is not None:
        raise OutputError(failure)
    listing = parse_listing(decompress_output(output.stdout, ReadLimits().stream_bytes).content, contents=False)
    if not listing.targets.get(HIERA_DIR.encode()):
        raise build_missing_hiera_error(node_id, listing.hiera_yaml)
    if listing.unlistable:
        raise OutputError(f"{len(listing.unlistable)} directories below {HIERA_DIR} cannot be read")
    return len(listing.digests)
