"""The nodes of an environment over MCollective, with the agents that Fuel nodes have already (U8, U10); their check.

The check is of their two agents, of whether their settings can be read, and of their clocks. It writes nothing.
"""

from __future__ import annotations

import contextlib
import secrets
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass

from configdb_sync.common.names import natural_sort_key
from configdb_sync.errors import BusError, NodeError, NodeFileError, NotDeployedError
from configdb_sync.mcollective.outcomes import ErrorReply, Outcome, Reply, Rpc
from configdb_sync.nodes.node_files import (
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
from configdb_sync.nodes.remote.agents import (
    SHELL_ACTION,
    SHELL_AGENT,
    UPLOAD_AGENT,
    Agents,
    get_agent_error,
    parse_command_output,
)
from configdb_sync.nodes.remote.command_output import (
    CommandOutput,
    OutputError,
    decompress_output,
    describe_command_failure,
    parse_listing,
)
from configdb_sync.nodes.remote.commands import CommandBuilder
from configdb_sync.nodes.remote.reading import RemoteNodeReader
from configdb_sync.nodes.remote.writing import RemoteFileWriter
from configdb_sync.nodes.writable import parse_writable_setting
from configdb_sync.settings.loader import DEFAULT_WRITABLE

MASTER_IDENTITY = "master"
"""The Fuel Master's own identity on the bus: it is no node."""

_FOLLOW_UP_BATCH_SIZE = 8
"""How many nodes that need more than one command are read at a time: each is held in memory meanwhile."""

_FollowUps = dict[str, tuple[RemoteNodeReader, str]]
"""Readings that need a further command, with the command, by identity."""


class MCollectiveNodes:
    """The nodes on the bus (``Nodes`` of ``node_files``).

    ``env``, ``writable``: as for ``DirectoryNodes``. ``timeout``: seconds that a node has to answer; its commands end
    by themselves after as many. ``discovery_timeout``: seconds that ``identities`` waits for nodes to show up, if not all that
    are ``expected`` have answered before. ``awaited_ids``: nodes that get a second, longer chance to show up.
    ``root``: what stands before all paths on nodes (tests). ``token``: eight fresh hexadecimal digits.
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
        generate_token: Callable[[], str] = lambda: secrets.token_hex(4),
    ) -> None:
        self._limits = limits or ReadLimits()
        self._rpc = rpc
        self._agents = Agents(rpc, timeout)
        self._commands = CommandBuilder(max(1, round(timeout)), self._limits.file_bytes, root)
        self._writable = parse_writable_setting(writable, env)
        self._discovery_timeout = discovery_timeout
        self._expected_ids = expected_ids
        self._awaited_ids = frozenset(awaited_ids)
        self._generate_token = generate_token

    @property
    def location(self) -> str:
        """``nodes``: there is one bus for a master, whatever its address."""
        return BUS_LOCATION

    def list_ids(self) -> Sequence[str]:
        """Return the nodes that answer or are expected, without the master, ``2`` before ``10``.

        Raises ``BusError``, also if there is none.
        """
        found = self._rpc.discover(timeout=self._discovery_timeout, expected=self._expected_ids)
        if late := self._awaited_ids.difference(found):
            found += self._rpc.discover(timeout=3 * self._discovery_timeout, expected=late)
        # Fuel's identities are numbers; an FQDN is found by the node's facts.
        asked = [name for name in self._expected_ids if name.isascii() and name.isdigit()]
        nodes = {name for name in (*found, *asked) if name != MASTER_IDENTITY and is_printable_name(name)}
        if not nodes:
            raise BusError(
                f"no node answers on the bus within {self._discovery_timeout:g} s",
                hint="check that nodes are on, and that mcollective runs on them with the master's psk",
                phase="discovery",
            )
        return sorted(nodes, key=natural_sort_key)

    def read(self, identities: Sequence[str]) -> Iterator[NodeSnapshot | NodeError]:
        """Yield the nodes as they answer; all are asked at once, as many as the bus allows."""
        due = dict.fromkeys(identities)
        try:
            for item in self._read(list(due)):
                del due[item.node_id if isinstance(item, NodeSnapshot) else item.node or ""]
                yield item
        except BusError as error:
            # What was read counts; the run goes on with it and names the others.
            for identity in due:
                yield NodeError(error.message, hint=error.hint, node=identity, phase="read")

    def _read(self, identities: Sequence[str]) -> Iterator[NodeSnapshot | NodeError]:
        first = RemoteNodeReader("", self._commands, self._limits).build_first_command()
        further: _FollowUps = {}
        for identity, output in self._agents.run_all(first, identities):
            yield from _advance_reader(RemoteNodeReader(identity, self._commands, self._limits), output, further)
            if len(further) == _FOLLOW_UP_BATCH_SIZE:
                yield from self._run_follow_ups(further)
                further = {}
        yield from self._run_follow_ups(further)

    def _run_follow_ups(self, readings: _FollowUps) -> Iterator[NodeSnapshot | NodeError]:
        while readings:
            further: _FollowUps = {}
            commands = {identity: command for identity, (_, command) in readings.items()}
            for identity, output in self._agents.run_each(commands):
                yield from _advance_reader(readings[identity][0], output, further)
            readings = further

    def write(self, identity: str, path: str, content: bytes, expected: NodeFile | None) -> NodeFile:
        """Replace the file, or create it; see ``Nodes.write`` and ``remote.writing``."""
        with annotate_file_errors(identity, path, "written"), _translate_bus_errors("written"):
            check_path(path)
            if len(content) > self._limits.file_bytes:
                raise NodeFileError(f"would be larger than {self._limits.file_bytes} bytes")
            writer = self._create_writer(identity)
            if expected is None:
                return writer.create(path, content, self._writable)
            return writer.replace(path, content, expected, self._writable)

    def remove(self, identity: str, expected: NodeFile) -> None:
        """Remove the file, and the directories that were made for it and are empty now."""
        with annotate_file_errors(identity, expected.path, "removed"), _translate_bus_errors("removed"):
            check_path(expected.path)
            self._writable.check(expected.target)
            check_removable(expected)
            self._create_writer(identity).remove(expected)

    def _create_writer(self, identity: str) -> RemoteFileWriter:
        return RemoteFileWriter(self._agents, self._commands, identity, self._generate_token)


def _advance_reader(
    reading: RemoteNodeReader, output: CommandOutput | NodeError, further: _FollowUps
) -> Iterator[NodeSnapshot | NodeError]:
    """Yield what was read of a node, or note in ``further`` the command that it needs next."""
    step = output if isinstance(output, NodeError) else reading.feed(output)
    if isinstance(step, str):
        further[reading.node_id] = (reading, step)
    else:
        yield step


@contextlib.contextmanager
def _translate_bus_errors(doing: str) -> Iterator[None]:
    """Turn an error of the bus into one of the file, so that the run goes on with the others."""
    try:
        yield
    except BusError as error:
        raise NodeFileError(f"can't be {doing}: {error.message}", hint=error.hint) from error


# The agent finds that it exists and may not be overwritten: that it says so shows that it works.
_PROBE_PATH = "/"
_ABORTED_STATUS = 1


@dataclass(frozen=True)
class NodeCheck:
    """The result for one node. ``files``: settings files found. ``ahead``: seconds that its clock is ahead of ours."""

    node_id: str
    file_count: int = 0
    clock_offset: float = 0.0
    error: NodeError | None = None


def check_over_bus(rpc: Rpc, identities: Sequence[str], *, timeout: float, now: Callable[[], float]) -> list[NodeCheck]:
    """Return the result for each node, in the order given. ``timeout``: seconds for each of the two agents; ``now``:
    seconds since 1970. Raises ``BusError``."""
    found: dict[str, NodeCheck] = {}
    command = CommandBuilder(max(1, round(timeout))).read([HIERA_DIR.encode()], contents=False)
    for outcome in rpc.call(SHELL_AGENT, SHELL_ACTION, {"cmd": command}, identities, timeout=timeout):
        found[outcome.identity] = _check_listing(outcome, now())
    usable = [name for name in identities if isinstance(found[name].error, NotDeployedError | None)]
    for outcome in Agents(rpc, timeout).upload(_PROBE_PATH, b"never written", usable, overwrite=False):
        if not isinstance(outcome, ErrorReply) or outcome.code != _ABORTED_STATUS:
            failed = get_agent_error(outcome) or NodeError("overwrote what it must not", node=outcome.identity)
            failed.message = f"its agent {UPLOAD_AGENT} can't be used: {failed.message}"
            found[outcome.identity] = NodeCheck(outcome.identity, error=failed)
    return [found[name] for name in identities]


def _check_listing(outcome: Outcome, now: float) -> NodeCheck:
    output = parse_command_output(outcome)
    if isinstance(output, NodeError):
        return NodeCheck(outcome.identity, error=output)
    sent = outcome.sent_at if isinstance(outcome, Reply) else 0
    try:
        return NodeCheck(outcome.identity, _count_files(outcome.identity, output), sent - now if sent else 0.0)
    except NodeError as error:
        return NodeCheck(outcome.identity, error=error)
    except OutputError as error:
        return NodeCheck(outcome.identity, error=NodeError(str(error), node=outcome.identity))


def _count_files(node_id: str, output: CommandOutput) -> int:
    """Return how many settings files there are. Raises ``NodeError`` or ``OutputError`` if they can't be listed."""
    why = describe_command_failure(output)
    if why is not None:
        raise OutputError(why)
    listing = parse_listing(decompress_output(output.stdout, ReadLimits().stream_bytes).content, contents=False)
    if not listing.targets.get(HIERA_DIR.encode()):
        raise build_missing_hiera_error(node_id, listing.hiera_yaml)
    if listing.unlistable:
        raise OutputError(f"{len(listing.unlistable)} directories below {HIERA_DIR} can't be read")
    return len(listing.digests)
