"""The version and location of this package.

They live here because the top-level package exports the API, so importing it from a lower layer would be a cycle.
"""

from pathlib import Path

__version__ = "0.1.2"

PACKAGE_DIRECTORY = Path(__file__).parents[2]
