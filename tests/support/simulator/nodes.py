"""Simulated nodes that turn request messages into replies, without using the network or a clock."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any

from cachetools import LRUCache

from configdb_sync.fuel.mcollective.envelope import Signer, UnreadableMessageError
from configdb_sync.fuel.mcollective.marshal import dumps
from configdb_sync.fuel.nodes.remote.command_output import decode_text
from tests.support import node_messages
from tests.support.node_messages import RequestEnvelope
from tests.support.simulator import agents, scripts
from tests.support.simulator.agents import AgentReply
from tests.support.simulator.faults import Fault, FaultKind
from tests.support.simulator.tree import Tree

_DISCOVERY_AGENT = "discovery"
_WRONG_KEY_SUFFIX = b"-other"
_REPLY_CACHE_BYTES = 64 << 20
_NO_FAULT = Fault(FaultKind.DELAY, 0.0)
_PONG = dumps("pong")


@dataclass(frozen=True)
class OutgoingReply:
    """A reply from the node ``sender``, to be sent after ``delay`` seconds."""

    sender: str
    body: bytes = field(repr=False)
    delay: float = 0.0


@dataclass
class SimulatedNodes:
    """A set of nodes. ``trees`` and ``faults`` are keyed by node ID."""

    trees: Mapping[str, Tree]
    signer: Signer
    faults: Mapping[str, Fault] = field(default_factory=dict)
    request_count: int = 0
    _last_message: bytes = field(default=b"", repr=False)
    _last_request: RequestEnvelope | None = field(default=None, repr=False)
    # Unmodified nodes with the same base tree give the same reply. Entries hold the base so its id() is not reused.
    _reply_cache: LRUCache[tuple[int, bytes], tuple[object, bytes]] = field(
        default_factory=lambda: LRUCache(_REPLY_CACHE_BYTES, getsizeof=lambda entry: len(entry[1])), repr=False
    )

    def handle_request(self, raw: bytes, node_id: str | None, now: int) -> Iterator[OutgoingReply]:
        """Yield the replies to a message for ``node_id``, or for all nodes if it is None. ``now`` is the Unix time.

        Like a real node, this ignores messages that are wrongly signed, expired or filtered out.
        """
        request = self._parse_request(raw)
        if request is None or now - request.sent_at > request.ttl:
            return
        for recipient in [node_id] if node_id is not None else list(self.trees):
            if recipient in self.trees and _is_addressed_to(request, recipient):
                self.request_count += 1
                yield from self._reply_as_node(request, recipient, now)

    def identify_call(self, raw: bytes) -> str:
        """Return the name of the script that a message runs, or else of its agent. It is empty if that is unknown."""
        request = self._parse_request(raw)
        if request is None:
            return ""
        if request.agent != "execute_shell_command":
            return request.agent
        with suppress(UnreadableMessageError):
            command = node_messages.parse_rpc_request(request.body).data.get("cmd")
            if isinstance(command, bytes) and (invocation := scripts.parse_command(decode_text(command))):
                return invocation[0]
        return ""

    def _parse_request(self, raw: bytes) -> RequestEnvelope | None:
        # The same message usually arrives once for each node, so parse it only once.
        if raw != self._last_message:
            self._last_message, self._last_request = raw, None
            with suppress(UnreadableMessageError):
                self._last_request = node_messages.parse_request(raw, self.signer)
        return self._last_request

    def _reply_as_node(self, request: RequestEnvelope, node_id: str, now: int) -> Iterator[OutgoingReply]:
        """Yield one node's replies to a request: usually one, but none or two if it has such a fault."""
        fault = self.faults.get(node_id, _NO_FAULT)
        if fault.kind is FaultKind.SILENT:
            return
        if request.agent == _DISCOVERY_AGENT:
            body: bytes | None = _PONG
        elif fault.kind is FaultKind.MUTE:
            return
        else:
            body = self._run_action(request, node_id, fault)
        if body is None:
            return
        reply = OutgoingReply(node_id, self._sign_reply(request, node_id, body, now, fault), _get_delay(fault))
        yield reply
        if fault.kind is FaultKind.DUPLICATE:
            yield reply

    def _sign_reply(self, request: RequestEnvelope, node_id: str, body: bytes, now: int, fault: Fault) -> bytes:
        signer = replace(self.signer, identity=fault.name if fault.kind is FaultKind.FOREIGN else node_id)
        if fault.kind is FaultKind.WRONG_HASH:
            signer = replace(signer, psk=signer.psk + _WRONG_KEY_SUFFIX)
        request_id = "0" * 32 if fault.kind is FaultKind.WRONG_REQUEST else request.request_id
        return node_messages.build_reply(signer, body=body, agent=request.agent, request_id=request_id, now=now)

    def _run_action(self, request: RequestEnvelope, node_id: str, fault: Fault) -> bytes | None:
        """Run the requested action on a node. Return the body of its reply, or None if the node would not reply."""
        tree = self.trees[node_id]
        key = (id(tree.base), request.body)
        if fault is _NO_FAULT and not tree.is_modified and key in self._reply_cache:
            _, cached_body = self._reply_cache[key]
            return cached_body
        try:
            rpc_request = node_messages.parse_rpc_request(request.body)
        except UnreadableMessageError:
            return None
        if not rpc_request.process_results:
            return None
        reply = _build_faulty_reply(rpc_request, fault)
        if reply is None:
            reply = agents.call_agent(
                tree, request.agent, rpc_request.action, _truncate_upload_if_faulty(rpc_request, fault)
            )
        if reply is None:
            return None
        body = node_messages.build_rpc_reply(reply.code, reply.text, reply.data)
        if fault is _NO_FAULT and not tree.is_modified:
            self._reply_cache[key] = (tree.base, body)
        return body


def _is_addressed_to(request: RequestEnvelope, node_id: str) -> bool:
    installed_agents = {"discovery", "execute_shell_command", "uploadfile"}
    recipients = request.filters.get("identity") or [node_id]
    return node_id in recipients and set(request.filters.get("agent") or ()) <= installed_agents


def _get_delay(fault: Fault) -> float:
    return fault.number if fault.kind is FaultKind.DELAY else 0.0


def _build_faulty_reply(rpc_request: node_messages.RpcRequest, fault: Fault) -> AgentReply | None:
    """Return the reply that a fault substitutes for the agent's, or None if the agent should run normally."""
    if fault.kind is FaultKind.CODE:
        return AgentReply(int(fault.number), f"simulated failure {fault.number:g}")
    if rpc_request.agent != "execute_shell_command":
        return None
    outputs: dict[FaultKind, Any] = {
        FaultKind.EXIT: "",
        FaultKind.BINARY: b"\xff\x00\x04\x08" * 100,
        FaultKind.OVERSIZE: "x" * int(fault.number) if fault.kind is FaultKind.OVERSIZE else "",
    }
    if fault.kind not in outputs:
        return None
    exit_code = int(fault.number) if fault.kind is FaultKind.EXIT else 0
    return AgentReply(0, data={"stdout": outputs[fault.kind], "stderr": "", "exit_code": exit_code})


def _truncate_upload_if_faulty(rpc_request: node_messages.RpcRequest, fault: Fault) -> Mapping[str, Any]:
    """Return the request's arguments, with the uploaded content truncated if the node has the fault ``partial``."""
    content = rpc_request.data.get("content")
    if fault.kind is FaultKind.PARTIAL and isinstance(content, bytes):
        return {**rpc_request.data, "content": content[:-1] or b"?"}
    return rpc_request.data
