"""Install schemathesis from PyPI into its own virtual environment."""

from pathlib import Path

from tests.peers import virtualenvs


def install() -> Path:
    """Install schemathesis if necessary, and return its executable."""
    return virtualenvs.ensure_virtualenv("schemathesis").with_name("schemathesis")
