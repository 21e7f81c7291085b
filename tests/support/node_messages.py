"""The node's side of the MCollective protocol, for fake nodes: parses requests and builds replies."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from configdb_sync.fuel.mcollective.envelope import (
    Envelope,
    Signer,
    UnreadableMessageError,
    build_envelope,
    parse_reply,
)
from configdb_sync.fuel.mcollective.marshal import (
    MarshalError,
    RpcValue,
    RubyValue,
    String,
    Symbol,
    dumps,
    loads,
    to_dict,
    to_text,
    unwrap_strings,
)

_MAX_NAME_BYTES = 200


@dataclass(frozen=True)
class RpcRequest:
    """The body of an RPC request."""

    agent: str
    action: RubyValue
    data: Mapping[str, RpcValue] = field(repr=False)
    process_results: bool = True


@dataclass(frozen=True, kw_only=True)
class RequestEnvelope(Envelope):
    """A request. ``filters`` select its recipients, by type, such as ``agent`` or ``identity``."""

    agent: str
    ttl: int
    filters: Mapping[str, list[str]]


def parse_request(raw: bytes, signer: Signer) -> RequestEnvelope:
    """Verify and parse a request, which is signed like a reply. Raises the same errors as ``parse_reply``."""
    shared_fields, fields = vars(parse_reply(raw, signer)), to_dict(loads(raw))
    try:
        # Fact filters, which are Hashes, are skipped.
        filters = {
            filter_type: [to_text(condition) for condition in conditions if isinstance(condition, String)]
            for filter_type, conditions in to_dict(fields.get("filter", {})).items()
        }
        agent = to_text(fields.get("agent"), _MAX_NAME_BYTES)
    except MarshalError as error:
        raise UnreadableMessageError(f"unreadable request: {error.message}") from None
    return RequestEnvelope(**shared_fields, agent=agent, ttl=fields.get("ttl", 0), filters=filters)


def parse_rpc_request(body: bytes) -> RpcRequest:
    """Return the RPC request in a body. Raises ``UnreadableMessageError``."""
    try:
        fields = to_dict(loads(body))
        data = {name: unwrap_strings(value) for name, value in to_dict(fields.get("data")).items()}
        action = fields.get("action")
        return RpcRequest(
            to_text(fields.get("agent"), _MAX_NAME_BYTES),
            action.content.decode("utf-8", "replace") if isinstance(action, String) else action,
            data,
            data.pop("process_results", True) is not False,
        )
    except MarshalError as error:
        raise UnreadableMessageError(f"unreadable request: body of {len(body)} bytes: {error.message}") from None


def build_reply(signer: Signer, *, body: bytes, agent: str, request_id: str, now: int) -> bytes:
    """Return a signed reply that contains ``body``."""
    return build_envelope(
        signer,
        {"senderid": signer.identity, "requestid": request_id, "senderagent": agent, "msgtime": now, "body": body},
    )


def build_rpc_reply(code: int, message: str, data: Mapping[str, RpcValue]) -> bytes:
    """Return the body of an RPC reply."""
    outputs = {Symbol(name): value for name, value in data.items()}
    return dumps({Symbol("statuscode"): code, Symbol("statusmsg"): message, Symbol("data"): outputs})
