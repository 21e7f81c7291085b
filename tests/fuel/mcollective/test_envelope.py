"""Our messages compared with those that Ruby serialized, and the handling of forged ones."""

import contextlib
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from configdb_sync.fuel.mcollective import envelope, marshal
from configdb_sync.fuel.mcollective.envelope import ForgedMessageError, Signer, UnreadableMessageError
from configdb_sync.fuel.mcollective.marshal import MarshalError, RubyValue, Symbol, dumps
from configdb_sync.fuel.mcollective.outcomes import UNREADABLE_REPLY_CODE, ErrorReply, Reply
from tests.fuel.mcollective.strategies import apply_mutations, mutations, values
from tests.fuel.mcollective.vectors import (
    PING_BODY,
    PING_HASH,
    PSK,
    REPLY,
    REPLY_BODY,
    REPLY_HASH,
    REQUEST,
    REQUEST_BODY,
    REQUEST_HASH,
    REQUEST_ID,
)
from tests.support import node_messages

MASTER, NODE = Signer("master", PSK), Signer("1", PSK)
AGENT = "execute_shell_command"


def with_utf8_hash(message: bytes) -> bytes:
    """Ruby marks the signature, the last field, as US-ASCII. It compares equal to the same digits marked as UTF-8."""
    return message.removesuffix(b"F") + b"T"


def test_request_matches_ruby_byte_for_byte() -> None:
    body = envelope.build_rpc_request(AGENT, "execute", "uid=0", {"cmd": "cat /etc/hiera/x.yaml"})
    assert body == REQUEST_BODY
    assert MASTER.sign(body).decode() == REQUEST_HASH
    assert envelope.build_request(
        MASTER, body=body, agent=AGENT, request_id=REQUEST_ID, now=1480000000
    ) == with_utf8_hash(REQUEST)


def test_reply_matches_ruby_byte_for_byte() -> None:
    body = node_messages.build_rpc_reply(0, "OK", {"stdout": "a: 1\n", "stderr": "", "exit_code": 0})
    assert body == REPLY_BODY
    assert NODE.sign(body).decode() == REPLY_HASH
    assert node_messages.build_reply(
        NODE, body=body, agent=AGENT, request_id=REQUEST_ID, now=1480000001
    ) == with_utf8_hash(REPLY)


def test_ping_matches_ruby() -> None:
    assert envelope.PING_BODY == PING_BODY
    assert MASTER.sign(PING_BODY).decode() == PING_HASH
    assert envelope.is_pong(dumps("pong"))
    assert not envelope.is_pong(dumps("ping"))
    assert not envelope.is_pong(b"")


def test_ruby_messages_are_parsed() -> None:
    request_envelope = node_messages.parse_request(REQUEST, MASTER)
    assert request_envelope.sender == "master"
    assert request_envelope.request_id == REQUEST_ID
    assert request_envelope.agent == AGENT
    assert (request_envelope.sent_at, request_envelope.ttl) == (1480000000, 4294957)
    assert request_envelope.filters == {"fact": [], "cf_class": [], "agent": [AGENT], "identity": [], "compound": []}
    request = node_messages.parse_rpc_request(request_envelope.body)
    assert (request.agent, request.action, request.process_results) == (AGENT, "execute", True)
    assert request.data == {"cmd": b"cat /etc/hiera/x.yaml"}
    reply_envelope = envelope.parse_reply(REPLY, MASTER)
    assert (reply_envelope.sender, reply_envelope.request_id) == ("1", REQUEST_ID)
    assert envelope.parse_rpc_reply(reply_envelope) == Reply("1", {"stdout": b"a: 1\n", "stderr": b"", "exit_code": 0})


def parse_reply_body(body: bytes) -> Reply | ErrorReply:
    return envelope.parse_rpc_reply(envelope.Envelope("1", REQUEST_ID, body))


def test_output_strings_are_returned_as_bytes() -> None:
    for content, output in ((bytes(range(256)), bytes(range(256))), ("é".encode(), "é")):
        reply = parse_reply_body(node_messages.build_rpc_reply(0, "OK", {"stdout": output}))
        assert reply == Reply("1", {"stdout": content})


def test_body_is_not_parsed_before_the_signature_is_verified(monkeypatch: pytest.MonkeyPatch) -> None:
    parsed_dumps = []

    def record_and_load(raw: bytes, limits: marshal.MarshalLimits = marshal.DEFAULT_LIMITS) -> RubyValue:
        parsed_dumps.append(raw)
        return marshal.loads(raw, limits)

    monkeypatch.setattr(envelope, "loads", record_and_load)
    with pytest.raises(ForgedMessageError, match="pre-shared key"):
        envelope.parse_reply(REPLY, replace(MASTER, psk=b"other"))
    assert parsed_dumps == [REPLY]


def _build_modified_reply(**fields: RubyValue) -> bytes:
    """Return the sample reply with some fields replaced. A value of ``...`` removes the field."""
    merged_fields = marshal.loads(REPLY) | fields
    return dumps({Symbol(name): value for name, value in merged_fields.items() if value is not ...})


@pytest.mark.parametrize(
    "raw",
    [
        _build_modified_reply(body=...),
        _build_modified_reply(hash=...),
        _build_modified_reply(hash=1),
        _build_modified_reply(body=Symbol("a")),
        _build_modified_reply(senderid=...),
        _build_modified_reply(senderid=b"../../etc"),
        _build_modified_reply(senderid=b""),
        _build_modified_reply(senderid=b"1" * 300),
        _build_modified_reply(senderid="\uff11"),
        _build_modified_reply(requestid=None),
        _build_modified_reply(requestid=[]),
        _build_modified_reply(msgtime="now"),
        dumps([1]),
        dumps(None),
        b"\x04\x08{",
        b"",
    ],
)
def test_malformed_reply_error_shows_the_size_but_not_the_content(raw: bytes) -> None:
    with pytest.raises(UnreadableMessageError) as error:
        envelope.parse_reply(raw, MASTER)
    assert f"{len(raw)} bytes" in str(error.value)
    assert "etc" not in str(error.value)


@pytest.mark.parametrize(
    "body",
    [
        dumps(None),
        dumps({Symbol("statuscode"): "0", Symbol("statusmsg"): "OK", Symbol("data"): {}}),
        dumps({Symbol("statuscode"): True, Symbol("statusmsg"): "OK", Symbol("data"): {}}),
        dumps({Symbol("statuscode"): 0, Symbol("statusmsg"): "OK", Symbol("data"): [1]}),
        dumps({Symbol("statuscode"): 0, Symbol("statusmsg"): "OK", Symbol("data"): {1: 1}}),
        b"\x04\x08{",
    ],
)
def test_malformed_rpc_body_is_rejected(body: bytes) -> None:
    reply = parse_reply_body(body)
    assert isinstance(reply, ErrorReply)
    assert reply.code == UNREADABLE_REPLY_CODE
    assert reply.text.startswith("unreadable reply")


def test_status_message_is_sanitized() -> None:
    body = node_messages.build_rpc_reply(5, "", {})
    noisy_body = dumps({**marshal.loads(body), "statusmsg": b"Is a\n\x1b[31mdirectory\xff " + b"x" * 1000})
    reply = parse_reply_body(noisy_body)
    assert isinstance(reply, ErrorReply)
    text = reply.text
    assert text.startswith("Is a \\x1b[31mdirectory\\xff xxx")
    assert text.endswith("...")
    assert len(text) < 320


def test_repr_hides_keys_and_bodies() -> None:
    assert PSK.decode() not in repr(MASTER)
    # The sample request runs the command `cat`.
    assert "cat" not in repr(node_messages.parse_request(REQUEST, MASTER))
    assert "cat" not in repr(node_messages.parse_rpc_request(REQUEST_BODY))


@pytest.mark.slow
@given(raw=st.sampled_from([REQUEST, REPLY]), changes=mutations)
@settings(max_examples=200, deadline=None)
def test_corrupt_messages_raise_only_unreadable_message_error(raw: bytes, changes: list[tuple[str, int, int]]) -> None:
    for parse in (node_messages.parse_request, envelope.parse_reply):
        with contextlib.suppress(UnreadableMessageError):
            parse(apply_mutations(raw, changes), MASTER)


@pytest.mark.slow
@given(value=values())
@settings(max_examples=60, deadline=None)
def test_arbitrary_bodies_raise_only_unreadable_message_error(value: RubyValue) -> None:
    for parse in (parse_reply_body, node_messages.parse_rpc_request):
        with contextlib.suppress(UnreadableMessageError):
            parse(dumps(value))


inputs = st.dictionaries(
    st.text(max_size=6), st.one_of(st.none(), st.booleans(), st.integers(), st.binary(max_size=20))
)


@pytest.mark.slow
@given(data=inputs)
@settings(deadline=None)
def test_inputs_and_outputs_round_trip(data: dict[str, RubyValue]) -> None:
    data.pop("process_results", None)
    body = envelope.build_rpc_request("a", "b", "uid=0", data)
    raw = envelope.build_request(MASTER, body=body, agent="a", request_id="r", now=5, identities=["1"])
    request = node_messages.parse_request(raw, NODE)
    assert request.filters["identity"] == ["1"]
    assert node_messages.parse_rpc_request(request.body).data == data
    assert parse_reply_body(node_messages.build_rpc_reply(0, "", data)) == Reply("1", data)


def test_unserializable_input_is_rejected() -> None:
    with pytest.raises(MarshalError):
        envelope.build_rpc_request("a", "b", "uid=0", {"x": 1.5})
