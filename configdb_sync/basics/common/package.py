"""The version and location of this package.

These constants have their own module to avoid an import cycle. The top-level package imports the public API, so lower
layers cannot import anything from the top-level package.
"""

from pathlib import Path

__version__ = "0.1.6"

PACKAGE_DIRECTORY = Path(__file__).parents[2]
