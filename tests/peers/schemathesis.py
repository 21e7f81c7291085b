"""Install schemathesis from PyPI into its own virtual environment."""

from __future__ import annotations

from pathlib import Path

from tests.peers import virtualenvs

# The names of its checks and settings depend on the major version.
REQUIREMENT = "schemathesis>=4,<5"


def install() -> Path:
    """Install schemathesis if necessary, and return its executable."""
    return virtualenvs.ensure_virtualenv("schemathesis", [REQUIREMENT]).with_name("schemathesis")
