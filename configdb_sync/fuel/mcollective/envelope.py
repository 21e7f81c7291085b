"""Serializes and parses MCollective messages: the signed envelope and the RPC body inside it.

An envelope is a marshaled Ruby Hash whose body is itself a Marshal dump. The signature is
``MD5(body + pre-shared key)``. It is verified in constant time before the body is parsed. The other fields are not
signed.
"""

import base64
import binascii
import hashlib
import hmac
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Annotated

import msgspec

from configdb_sync.basics.common.redaction import describe_validation_error
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.fuel.mcollective.marshal import MarshalError, MarshalLimits, RubyValue, Symbol, dumps, loads
from configdb_sync.fuel.mcollective.outcomes import UNREADABLE_REPLY_CODE, ErrorReply, Reply

IDENTITY_PATTERN = re.compile(r"[\w.-]{1,200}", flags=re.ASCII)
FUEL_TTL_SECONDS = 4294957
"""The maximum age of a request. This is Fuel's value, which is effectively unlimited."""

PING_BODY = dumps("ping")
"""The body of a discovery request."""

_ENVELOPE_LIMITS = MarshalLimits(depth=8, values=2000)
_BASE64_OPTION = "plugin.rabbitmq.base64"
_BASE64_MARSHAL_PREFIX = b"BAh"


class UnreadableMessageError(ConfigDBSyncError):
    """A message is truncated, too large or otherwise malformed."""


class ForgedMessageError(UnreadableMessageError):
    """A message was not signed with our pre-shared key."""


@dataclass(frozen=True)
class Signer:
    """The sender's identity and the key that signs its messages."""

    identity: str
    psk: bytes = field(repr=False)
    caller: str = "uid=0"
    collective: str = "mcollective"
    ttl: int = FUEL_TTL_SECONDS

    def sign(self, body: bytes) -> bytes:
        """Return the signature of ``body`` as ASCII hex digits."""
        digest = hashlib.md5(body, usedforsecurity=False)
        digest.update(self.psk)
        return digest.hexdigest().encode("ascii")


@dataclass(frozen=True)
class Envelope:
    """A message with a valid signature.

    The signature covers only ``body``, so the other fields could be forged.

    Attributes:
        sent_at: The Unix time at which the message was sent, or 0 if it is not specified.
    """

    sender: str
    request_id: str
    body: bytes = field(repr=False)
    sent_at: int = 0


class _EnvelopeFields(msgspec.Struct):
    body: bytes
    hash: bytes
    senderid: bytes
    requestid: Annotated[bytes, msgspec.Meta(max_length=200)]
    msgtime: int | None = None


class _ReplyFields(msgspec.Struct):
    statuscode: int
    statusmsg: RubyValue = None
    data: dict[str, RubyValue] = {}


def build_request(
    signer: Signer, *, body: bytes, agent: str, request_id: str, now: int, identities: Sequence[str] = ()
) -> bytes:
    """Return a signed request to ``agent``. If ``identities`` is not empty, only those nodes act on it."""
    filters = {"fact": [], "cf_class": [], "agent": [agent], "identity": list(identities), "compound": []}
    return build_envelope(
        signer,
        {
            "body": body,
            "senderid": signer.identity,
            "requestid": request_id,
            "filter": filters if agent != "discovery" else filters | {"agent": []},
            "collective": signer.collective,
            "agent": agent,
            "callerid": signer.caller,
            "ttl": signer.ttl,
            "msgtime": now,
        },
    )


def parse_reply(raw: bytes, signer: Signer) -> Envelope:
    """Verify and parse a reply.

    Raises ``ForgedMessageError`` for a wrong signature and ``UnreadableMessageError`` for a malformed message.
    """
    try:
        fields = _load_fields(raw, _EnvelopeFields, _ENVELOPE_LIMITS)
    except MarshalError as error:
        raise UnreadableMessageError(f"unreadable message of {len(raw)} bytes: {error.message}") from None
    if not hmac.compare_digest(signer.sign(fields.body), fields.hash):
        raise ForgedMessageError(f"a message of {len(raw)} bytes was not signed with our pre-shared key")
    sender = fields.senderid.decode("latin-1")
    if not IDENTITY_PATTERN.fullmatch(sender):
        raise UnreadableMessageError(f"unreadable message of {len(raw)} bytes: the sender is not a valid identity")
    return Envelope(sender, fields.requestid.decode("latin-1"), fields.body, fields.msgtime or 0)


def build_rpc_request(agent: str, action: str, caller: str, data: Mapping[str, RubyValue]) -> bytes:
    """Return the body of an RPC request. Raises ``MarshalError`` for data that cannot be sent."""
    inputs = {Symbol(name): value for name, value in data.items()}
    inputs[Symbol("process_results")] = True
    return dumps({Symbol("agent"): agent, Symbol("action"): action, Symbol("caller"): caller, Symbol("data"): inputs})


def parse_rpc_reply(reply: Envelope) -> Reply | ErrorReply:
    """Return the outcome that a reply reports. An unreadable body gives an ``ErrorReply``."""
    try:
        fields = _load_fields(reply.body, _ReplyFields, MarshalLimits())
    except MarshalError as error:
        text = f"unreadable reply: body of {len(reply.body)} bytes: {error.message}"
        return ErrorReply(reply.sender, UNREADABLE_REPLY_CODE, text)
    if fields.statuscode == 0:
        return Reply(reply.sender, fields.data, reply.sent_at)
    text = sanitize_line(fields.statusmsg) if isinstance(fields.statusmsg, bytes) else ""
    return ErrorReply(reply.sender, fields.statuscode, text)


def is_pong(body: bytes) -> bool:
    """Return whether ``body`` is the reply to a ping."""
    try:
        return bool(loads(body, _ENVELOPE_LIMITS) == b"pong")
    except MarshalError:
        return False


def encode(raw: bytes, *, use_base64: bool) -> bytes:
    """Encode a message for sending, in base64 if the bus is configured for it."""
    return base64.b64encode(raw) if use_base64 else raw


def decode(raw: bytes, *, use_base64: bool) -> bytes:
    """Reverse ``encode``. Raises ``UnreadableMessageError`` if the sender's base64 setting differs from ours."""
    if not use_base64:
        if raw.startswith(_BASE64_MARSHAL_PREFIX):
            raise UnreadableMessageError(f"a message of {len(raw)} bytes is in base64, but {_BASE64_OPTION} is not set")
        return raw
    try:
        # Ruby wraps base64 into lines.
        return base64.b64decode(raw.translate(None, b"\r\n"), validate=True)
    except binascii.Error:
        raise UnreadableMessageError(
            f"a message of {len(raw)} bytes is not in base64, but {_BASE64_OPTION} is set"
        ) from None


def sanitize_line(content: bytes | str, max_length: int = 300) -> str:
    """Return untrusted text as one line, with control characters escaped, truncated to ``max_length``."""
    text = content.decode("utf-8", errors="backslashreplace") if isinstance(content, bytes) else content
    text = " ".join(text.split())
    text = "".join(
        char if char.isprintable() else char.encode("unicode_escape").decode() for char in text[: max_length + 1]
    )
    return text if len(text) <= max_length else f"{text[:max_length]}..."


def build_envelope(signer: Signer, fields: Mapping[str, RubyValue]) -> bytes:
    """Return a marshaled message that consists of ``fields`` and a signature of the ``body`` field."""
    message = {Symbol(name): value for name, value in fields.items()}
    message[Symbol("hash")] = signer.sign(fields["body"]).decode("ascii")
    return dumps(message)


def _load_fields[T](raw: bytes, schema: type[T], limits: MarshalLimits) -> T:
    """Parse a marshaled Hash, and check the types of its fields. Raises ``MarshalError``."""
    try:
        return msgspec.convert(loads(raw, limits), schema)
    except msgspec.ValidationError as error:
        raise MarshalError(describe_validation_error(error)) from None
