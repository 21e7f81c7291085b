"""Random JSON values, and the strict parser as a reference."""

from typing import Any

from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import loads

SCALARS = st.one_of(
    st.none(),
    st.booleans(),
    st.integers(),
    st.floats(allow_nan=False, allow_infinity=False),
    st.text(st.characters(exclude_categories=()), max_size=5),
    st.sampled_from([0, 1, 0.0, 1.0, -0.0, True, False, "", "1"]),
)
VALUES = st.recursive(
    SCALARS,
    lambda inner: st.one_of(st.lists(inner, max_size=3), st.dictionaries(st.text(max_size=3), inner, max_size=3)),
    max_leaves=8,
)


def try_loads(text: str) -> Any:
    """Return the value that ``loads`` reads, or the class ``ValueError`` if it rejects the text."""
    try:
        return loads(text)
    except ValueError:
        return ValueError
