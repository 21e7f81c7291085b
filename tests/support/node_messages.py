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
from configdb_sync.fuel.mcollective.marshal import MarshalError, RubyValue, Symbol, dumps, loads

_SHAPE_ERRORS = (AttributeError, KeyError, TypeError, UnicodeError)


@dataclass(frozen=True)
class RpcRequest:
    """The body of an RPC request."""

    agent: str
    action: RubyValue
    data: Mapping[str, RubyValue] = field(repr=False)
    process_results: bool = True


@dataclass(frozen=True, kw_only=True)
class RequestEnvelope(Envelope):
    """A request. ``filters`` select its recipients, by type, such as ``agent`` or ``identity``."""

    agent: str
    ttl: int
    filters: Mapping[str, list[str]]


def parse_request(raw: bytes, signer: Signer) -> RequestEnvelope:
    """Verify and parse a request, which is signed like a reply. Raises the same errors as ``parse_reply``."""
    shared_fields, fields = vars(parse_reply(raw, signer)), loads(raw)
    try:
        # Fact filters, which are Hashes, are skipped.
        filters = {
            filter_type: [condition.decode() for condition in conditions if isinstance(condition, bytes)]
            for filter_type, conditions in fields.get("filter", {}).items()
        }
        agent = fields["agent"].decode()
    except _SHAPE_ERRORS as error:
        raise UnreadableMessageError(f"unreadable request: {error}") from None
    return RequestEnvelope(**shared_fields, agent=agent, ttl=fields.get("ttl", 0), filters=filters)


def parse_rpc_request(body: bytes) -> RpcRequest:
    """Return the RPC request in a body. Raises ``UnreadableMessageError``."""
    try:
        fields = loads(body)
        data, action = fields["data"], fields.get("action")
        return RpcRequest(
            fields["agent"].decode(),
            action.decode("utf-8", "replace") if isinstance(action, bytes) else action,
            data,
            data.pop("process_results", True) is not False,
        )
    except (MarshalError, *_SHAPE_ERRORS) as error:
        raise UnreadableMessageError(f"unreadable request: body of {len(body)} bytes: {error}") from None


def build_reply(signer: Signer, *, body: bytes, agent: str, request_id: str, now: int) -> bytes:
    """Return a signed reply that contains ``body``."""
    return build_envelope(
        signer,
        {"senderid": signer.identity, "requestid": request_id, "senderagent": agent, "msgtime": now, "body": body},
    )


def build_rpc_reply(code: int, message: str, data: Mapping[str, RubyValue]) -> bytes:
    """Return the body of an RPC reply."""
    outputs = {Symbol(name): value for name, value in data.items()}
    return dumps({Symbol("statuscode"): code, Symbol("statusmsg"): message, Symbol("data"): outputs})
