"""The Marshal codec compared with Ruby in both directions, and with malicious input."""

import contextlib
import tracemalloc
from collections.abc import Iterator

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from configdb_sync.fuel.mcollective.marshal import MarshalError, MarshalLimits, RubyValue, Symbol, dumps, loads
from tests.fuel.mcollective import oracle
from tests.fuel.mcollective.oracle import Oracle, drop_encodings, to_oracle_notation
from tests.fuel.mcollective.strategies import apply_mutations, mutations, values
from tests.fuel.mcollective.vectors import REPLY, REPLY_BODY, REQUEST, REQUEST_BODY
from tests.support.tools import require_tool

oracle_settings = settings(max_examples=60, suppress_health_check=[HealthCheck.function_scoped_fixture], deadline=None)


@pytest.fixture(scope="module")
def ruby() -> Iterator[Oracle]:
    with oracle.run_oracle(require_tool("ruby")) as ruby_oracle:
        yield ruby_oracle


def describe_parsed(raw: bytes) -> str:
    return drop_encodings(to_oracle_notation(loads(raw)))


@pytest.mark.slow
@given(value=values())
@oracle_settings
def test_values_round_trip_through_ruby(ruby: Oracle, value: RubyValue) -> None:
    our_dump = dumps(value)
    response = ruby.load(our_dump)
    assert response is not None
    description, ruby_dump = response
    assert description == to_oracle_notation(value)
    assert describe_parsed(our_dump) == describe_parsed(ruby_dump) == drop_encodings(description)
    # Ruby writes links for strings that it interns, such as keys and encoding names.
    if b"@" not in ruby_dump:
        assert ruby_dump == our_dump


@given(seed=st.integers(0, 10**9))
@oracle_settings
def test_object_links_from_ruby_are_resolved(ruby: Oracle, seed: int) -> None:
    description, dump = ruby.generate(seed)
    assert describe_parsed(dump) == drop_encodings(description)


@pytest.mark.slow
@given(value=values(), changes=mutations)
@oracle_settings
def test_corrupt_data_that_we_accept_means_the_same_to_ruby(
    ruby: Oracle, value: RubyValue, changes: list[tuple[str, int, int]]
) -> None:
    raw = apply_mutations(dumps(value), changes)
    try:
        our_description = describe_parsed(raw)
    except MarshalError:
        return
    response = ruby.load(raw)
    if response is not None and "encoding" not in str(raw):
        description, _ = response
        assert drop_encodings(description) == our_description


@given(raw=st.one_of(st.binary(max_size=200), st.binary(max_size=200).map(lambda rest: b"\x04\x08" + rest)))
@settings(max_examples=200, deadline=None)
def test_arbitrary_bytes_raise_only_marshal_error(raw: bytes) -> None:
    with contextlib.suppress(MarshalError):
        loads(raw)


@pytest.mark.slow
@given(raw=st.sampled_from([REQUEST, REPLY, REQUEST_BODY, REPLY_BODY]), changes=mutations)
@settings(max_examples=200, deadline=None)
def test_corrupt_messages_raise_only_marshal_error(raw: bytes, changes: list[tuple[str, int, int]]) -> None:
    with contextlib.suppress(MarshalError):
        loads(apply_mutations(raw, changes))


@pytest.mark.parametrize("raw", [REQUEST, REPLY, REQUEST_BODY, REPLY_BODY], ids=len)
def test_truncated_and_trailing_data_are_rejected(raw: bytes) -> None:
    for end in range(len(raw)):
        with pytest.raises(MarshalError):
            loads(raw[:end])
    with pytest.raises(MarshalError, match="1 bytes are left over"):
        loads(raw + b"0")


MALICIOUS_DUMPS = {
    "a Hash with a default": b"\x04\x08}\x06:\x06ai\x06i\x0a",
    "an object": b"\x04\x08o:\x08Foo\x00",
    "a Time": b"\x04\x08Iu:\x09Time\x0d" + b"\0" * 8,
    "nested 10,000 deep": b"\x04\x08" + b"[\x06" * 10000 + b"0",
    "a 2 GB length": b'\x04\x08"\x04\xff\xff\xff\x7f',
    "a 2 GB array": b"\x04\x08[\x04\xff\xff\xff\x7f",
    "a 2 GB hash": b"\x04\x08{\x04\xff\xff\xff\x7f",
    "a 2 GB integer": b"\x04\x08l+\x04\xff\xff\xff\x7f",
    "a negative length": b'\x04\x08"\xfa',
    "a negative count": b"\x04\x08[\xfa",
    "a Float": b"\x04\x08f\x061",
    "a class": b"\x04\x08c\x08Foo",
    "a Struct": b"\x04\x08S:\x06a\x00",
    "a String's subclass": b'\x04\x08C:\x06a"\x00',
    "a Regexp": b"\x04\x08I/\x06a\x00\x06:\x06ET",
    "an extended object": b"\x04\x08e:\x06a0",
    "a user's dump": b"\x04\x08U:\x08Foo0",
    "an array in itself": b"\x04\x08[\x06@\x00",
    "a link to nothing": b"\x04\x08@\x06",
    "a negative link": b"\x04\x08@\xfa",
    "a symbol link to nothing": b"\x04\x08;\x00",
    "a symbol in itself": b"\x04\x08I:\x06a\x06;\x00T",
    "a symbol that isn't text": b"\x04\x08:\x06\xff",
    "instance variables on a String": b'\x04\x08I"\x06a\x06:\x07@xi\x00',
    "two instance variables": b'\x04\x08I"\x06a\x07:\x06ET:\x06ET',
    "an array as a key": b"\x04\x08{\x06[\x000",
    "a boolean as a key": b"\x04\x08{\x06T0",
    "a key twice": b"\x04\x08{\x07i\x000i\x000",
    "a key twice in two encodings": b'\x04\x08{\x07"\x06a0I"\x06a\x06:\x06ET0',
    "an integer without a sign": b"\x04\x08l*\x060000",
    "another version": b"\x04\x090",
    "nothing": b"",
    "no value": b"\x04\x08",
}


@pytest.mark.parametrize("name", MALICIOUS_DUMPS)
def test_malicious_data_is_rejected_in_bounded_memory(name: str) -> None:
    """Any node can send a reply, so decoding must not exhaust the master's memory or create objects."""
    tracemalloc.start()
    try:
        with pytest.raises(MarshalError) as error:
            loads(MALICIOUS_DUMPS[name])
        _, peak_bytes = tracemalloc.get_traced_memory()
        assert peak_bytes < 1_000_000
    finally:
        tracemalloc.stop()
    assert "Foo" not in str(error.value)


def test_exponential_link_expansion_is_rejected() -> None:
    # Each array contains the previous one twice, which makes 2^40 values in 200 bytes.
    raw = b"\x04\x08[" + bytes([40 + 5])  # an Array of 40 elements; Marshal adds 5 to small integers
    links = [b"@" + dumps(index).removeprefix(b"\x04\x08i") for index in range(1, 40)]
    raw += b"[\x00" + b"".join(b"[\x07" + link + link for link in links)
    with pytest.raises(MarshalError, match="more than 100000 values"):
        loads(raw)


def test_limits_are_configurable() -> None:
    raw = dumps([[[1, 2, 3]]])
    assert loads(raw, MarshalLimits(depth=3, values=6)) == [[[1, 2, 3]]]
    for limits in (MarshalLimits(depth=2), MarshalLimits(values=5)):
        with pytest.raises(MarshalError):
            loads(raw, limits)


def test_shared_container_is_serialized_twice() -> None:
    shared_list: list[RubyValue] = []
    assert loads(dumps({"fact": shared_list, "cf_class": shared_list})) == {"fact": [], "cf_class": []}


@pytest.mark.parametrize("value", [1.5, object(), {1.5: 1}, "\udcff", {1, 2}])
def test_unsupported_values_are_rejected(value: RubyValue) -> None:
    with pytest.raises(MarshalError):
        dumps(value)


def test_strings_are_read_as_bytes_and_keys_as_text() -> None:
    assert loads(dumps(["é", b"\xff", (1,)])) == ["é".encode(), b"\xff", [1]]
    assert loads(dumps({Symbol("a"): {"b": Symbol("c")}})) == {"a": {"b": Symbol("c")}}
