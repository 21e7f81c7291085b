"""Hypothesis strategies for Ruby values and for corrupting their dumps."""

from hypothesis import strategies as st

from configdb_sync.fuel.mcollective.marshal import RubyValue, Symbol

symbols = st.one_of(st.sampled_from(["cmd", "stdout", "é", "日本", "E", "encoding", ""]), st.text(max_size=8)).map(
    Symbol
)


strings = st.one_of(st.text(max_size=12), st.binary(max_size=12))


@st.composite
def integers(draw: st.DrawFn) -> int:
    if draw(st.booleans()):
        return draw(st.integers(-70000, 70000))
    power: int = 2 ** draw(st.integers(0, 200))
    return draw(st.sampled_from([1, -1])) * (power + draw(st.integers(-2, 2)))


@st.composite
def values(draw: st.DrawFn, depth: int = 4) -> RubyValue:
    # Strings and Hashes are listed twice to make them more likely.
    scalar_kinds = ["singleton", "integer", "string", "string", "symbol"]
    kind = draw(st.sampled_from(scalar_kinds if depth == 0 else [*scalar_kinds, "array", "hash", "hash"]))
    if kind == "singleton":
        return draw(st.sampled_from([None, True, False]))
    if kind == "integer":
        return draw(integers())
    if kind == "string":
        return draw(strings)
    if kind == "symbol":
        return draw(symbols)
    count = draw(st.integers(0, 4))
    if kind == "array":
        return [draw(values(depth - 1)) for _ in range(count)]
    pairs_by_key: dict[object, tuple[RubyValue, RubyValue]] = {}
    for _ in range(count):
        key = draw(st.one_of(symbols, strings, integers()))
        # The parser rejects a Hash that has a String and a Symbol with the same name.
        pairs_by_key[to_parsed_key(key)] = (key, draw(values(depth - 1)))
    return dict(pairs_by_key.values())


def to_parsed_key(key: RubyValue) -> str | int:
    """Return a Hash key as ``loads`` returns it."""
    if isinstance(key, bytes):
        return key.decode("utf-8", "backslashreplace")
    return key.name if isinstance(key, Symbol) else key


mutations = st.lists(
    st.tuples(st.sampled_from(["replace", "delete", "insert", "truncate"]), st.integers(0, 10**6), st.integers(0, 255)),
    max_size=4,
)


def apply_mutations(raw: bytes, changes: list[tuple[str, int, int]]) -> bytes:
    """Corrupt a dump after its two-byte header."""
    for operation, position, byte in changes:
        offset = 2 + position % max(1, len(raw) - 2)
        if operation == "replace":
            raw = raw[:offset] + bytes([byte]) + raw[offset + 1 :]
        elif operation == "delete":
            raw = raw[:offset] + raw[offset + 1 + byte % 4 :]
        elif operation == "insert":
            raw = raw[:offset] + bytes([byte]) + raw[offset:]
        else:
            raw = raw[:offset]
    return raw
