"""MCollective's messages, between bytes and values: the signed envelope, and the RPC bodies in it.

An envelope is a Hash with a body in it, which is a dump of its own. Its hash is the MD5 of the body's bytes and the
pre-shared key. It is compared in constant time before the body is read; whatever else the envelope holds isn't signed.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import hmac
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.mcollective.marshal import (
    US_ASCII,
    UTF_8,
    MarshalError,
    MarshalLimits,
    RpcValue,
    RubyValue,
    String,
    Symbol,
    describe_type,
    dumps,
    loads,
    to_dict,
    to_text,
    unwrap_strings,
)

IDENTITY_PATTERN = re.compile(r"[\w.-]{1,200}", flags=re.ASCII)
CALLER_PATTERN = re.compile(r"\w+=[\w.-]+", flags=re.ASCII)
FUEL_TTL_SECONDS = 4294957
"""Seconds that a request may be old: Fuel's value, in effect unlimited (B11)."""

PING, PONG = String(b"ping", UTF_8), String(b"pong", UTF_8)

_ENVELOPE_LIMITS = MarshalLimits(depth=8, values=2000)
_MAX_NAME_BYTES = 200
_BASE64_OPTION = "plugin.rabbitmq.base64"
_BASE64_MARSHAL_PREFIX = b"BAh"


class UnreadableMessageError(ConfigDBSyncError):
    """A message that isn't what the protocol says: cut, too big, of other types."""


class ForgedMessageError(UnreadableMessageError):
    """A message whose hash isn't made with our pre-shared key."""


@dataclass(frozen=True)
class Signer:
    """The sender, and the key that signs its messages."""

    identity: str
    psk: bytes = field(repr=False)
    caller: str = "uid=0"
    collective: str = "mcollective"
    ttl: int = FUEL_TTL_SECONDS

    def sign(self, body: bytes) -> bytes:
        """Return the hash that belongs to a body."""
        digest = hashlib.md5(body, usedforsecurity=False)
        digest.update(self.psk)
        return digest.hexdigest().encode("ascii")


@dataclass(frozen=True)
class Envelope:
    """A message that carries the right hash. All but ``body`` is a claim, checked for its form alone.

    ``sender``: identity. ``agent``: of the request, or the one that replies. ``sent``: seconds since 1970, ``ttl``:
    seconds (both 0 where the message has none). ``filters``: by kind (``agent``, ``identity``), for requests.
    """

    sender: str
    request_id: str
    agent: str
    body: bytes = field(repr=False)
    sent_at: int = 0
    ttl: int = 0
    filters: Mapping[str, Sequence[str]] = field(default_factory=dict)


@dataclass(frozen=True)
class RpcReply:
    """What a node's agent answered: MCollective's status code, its text for people, the outputs."""

    code: int
    text: str
    data: Mapping[str, RpcValue] = field(repr=False)


def build_request(
    signer: Signer, *, body: bytes, agent: str, request_id: str, now: int, identities: Sequence[str] = ()
) -> bytes:
    """Return a request with ``body`` to an agent; ``only`` names the nodes that are to act on it (none: all)."""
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
    """Return a reply. Raises ``ForgedError`` for a wrong hash, ``UnreadableMessageError`` for what isn't one."""
    return parse_envelope(raw, signer, "senderagent")


def build_rpc_request(agent: str, action: str, caller: str, data: Mapping[str, RpcValue]) -> bytes:
    """Return the body of an RPC request. Raises ``MarshalError`` for data that can't be sent."""
    inputs = {Symbol(name): value for name, value in data.items()}
    inputs[Symbol("process_results")] = True
    return dumps({Symbol("agent"): agent, Symbol("action"): action, Symbol("caller"): caller, Symbol("data"): inputs})


def parse_rpc_reply(body: bytes) -> RpcReply:
    """Return the RPC reply in a body; its text is made fit for one line. Raises ``UnreadableMessageError``."""
    try:
        fields = to_dict(loads(body))
        code = fields.get("statuscode")
        if isinstance(code, bool) or not isinstance(code, int):
            raise MarshalError(f"the status code is {describe_type(code)}")
        message = fields.get("statusmsg")
        shown = sanitize_line(message.content) if isinstance(message, String) else ""
        data = {name: unwrap_strings(value) for name, value in to_dict(fields.get("data", {})).items()}
    except MarshalError as error:
        raise UnreadableMessageError(f"unreadable reply: body of {len(body)} bytes: {error.message}") from None
    return RpcReply(code, shown, data)


def build_ping() -> bytes:
    """Return the body of a discovery request."""
    return dumps(PING)


def is_pong(body: bytes) -> bool:
    """Return whether a body answers ``ping``."""
    try:
        return bool(unwrap_strings(loads(body, _ENVELOPE_LIMITS)) == PONG.content)
    except MarshalError:
        return False


def encode(raw: bytes, *, use_base64: bool) -> bytes:
    """Return a message as it is sent: in base64 if ``wrapped`` (B13)."""
    return base64.b64encode(raw) if use_base64 else raw


def decode(raw: bytes, *, use_base64: bool) -> bytes:
    """Undo ``encode``. Raises ``UnreadableMessageError`` that names the setting."""
    if not use_base64:
        if raw.startswith(_BASE64_MARSHAL_PREFIX):
            raise UnreadableMessageError(
                f"a message of {len(raw)} bytes in base64, and {_BASE64_OPTION} is not set here"
            )
        return raw
    try:
        # Ruby breaks the lines.
        return base64.b64decode(raw.translate(None, b"\r\n"), validate=True)
    except binascii.Error:
        raise UnreadableMessageError(
            f"a message of {len(raw)} bytes that is not in base64, and {_BASE64_OPTION} is set here"
        ) from None


def sanitize_line(content: bytes | str, max_length: int = 300) -> str:
    """Return a peer's text fit for one line: control characters escaped, cut at ``longest`` characters."""
    line = content.decode("utf-8", errors="backslashreplace") if isinstance(content, bytes) else content
    line = " ".join(line.split())
    line = "".join(
        one if one.isprintable() else one.encode("unicode_escape").decode() for one in line[: max_length + 1]
    )
    return line if len(line) <= max_length else f"{line[:max_length]}..."


def build_envelope(signer: Signer, fields: Mapping[str, RubyValue]) -> bytes:
    """Return a message of these fields with its hash."""
    whole = {Symbol(name): value for name, value in fields.items()}
    whole[Symbol("hash")] = String(signer.sign(fields["body"]), US_ASCII)
    return dumps(whole)


def parse_envelope(raw: bytes, signer: Signer, agent: str) -> Envelope:
    """Return a message with the right hash; ``agent`` names the field with the agent. Raises as ``read_reply``."""
    try:
        fields = to_dict(loads(raw, _ENVELOPE_LIMITS))
        body, digest = fields.get("body"), fields.get("hash")
        if not isinstance(body, String) or not isinstance(digest, String):
            raise MarshalError("body or hash is missing")
    except MarshalError as error:
        raise UnreadableMessageError(f"unreadable message of {len(raw)} bytes: {error.message}") from None
    if not hmac.compare_digest(signer.sign(body.content), digest.content):
        raise ForgedMessageError(f"a message of {len(raw)} bytes whose hash isn't made with our pre-shared key")
    try:
        return Envelope(
            sender=_parse_identity(fields.get("senderid")),
            request_id=to_text(fields.get("requestid"), _MAX_NAME_BYTES),
            agent=to_text(fields.get(agent), _MAX_NAME_BYTES),
            body=body.content,
            sent_at=_parse_seconds(fields.get("msgtime")),
            ttl=_parse_seconds(fields.get("ttl")),
            filters=_parse_filters(fields.get("filter")),
        )
    except MarshalError as error:
        raise UnreadableMessageError(f"unreadable message of {len(raw)} bytes: {error.message}") from None


def _parse_identity(value: RubyValue) -> str:
    name = to_text(value, _MAX_NAME_BYTES)
    if not IDENTITY_PATTERN.fullmatch(name):
        raise MarshalError("the sender is no identity")
    return name


def _parse_seconds(value: RubyValue) -> int:
    if value is None:
        return 0
    if isinstance(value, bool) or not isinstance(value, int):
        raise MarshalError(f"a time is {describe_type(value)}")
    return value


def _parse_filters(value: RubyValue) -> dict[str, list[str]]:
    if value is None:
        return {}
    found = {}
    for name, items in to_dict(value).items():
        if not isinstance(items, list):
            raise MarshalError(f"a filter is {describe_type(items)}")
        # Filters by fact are Hashes; nothing here makes or applies them.
        found[name] = [to_text(item) for item in items if isinstance(item, String)]
    return found
