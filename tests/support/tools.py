"""The small programs that a test of either suite may use."""

import pytest
from peers import TOOLS, ensure_tool


def require_tool(name: str) -> str:
    """Return the path of one of ``peers.TOOLS``, installing it if necessary, or skip the test.

    On Debian every user can install these, so CI does not allow that skip there.
    """
    assert name in TOOLS, f"declare {name} in TOOLS of script/support/peers.py"
    path = ensure_tool(name)
    if path is None:
        pytest.skip(f"the tool {name} cannot be installed here")
    return path
