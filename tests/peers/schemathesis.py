"""schemathesis, from PyPI, in a virtual environment of its own."""

from __future__ import annotations

from pathlib import Path

from tests.peers import virtualenvs

# Its checks and its settings file are of this generation.
REQUIREMENT = "schemathesis>=4,<5"


def install() -> Path:
    """Return its command, installed if it isn't there."""
    return virtualenvs.ensure_virtualenv("schemathesis", [REQUIREMENT]).with_name("schemathesis")
