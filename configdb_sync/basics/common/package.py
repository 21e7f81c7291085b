"""The version and location of this package.

These constants are not defined in the top-level package, because it imports the public API. Importing it from a lower
layer would create an import cycle.
"""

from pathlib import Path

__version__ = "0.1.3"

PACKAGE_DIRECTORY = Path(__file__).parents[2]
