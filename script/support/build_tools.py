"""Install the plugin's build dependencies on demand, because ``pre_build_hook`` may run outside ``.venv``."""

import sys
from pathlib import Path

import pip_directory

LOCK_FILE = Path(__file__).with_name("build_tools.txt")


def load(cache: Path) -> None:
    """Make cyclonedx-python-lib and pyelftools importable. Raises ``PipError``."""
    directory = str(pip_directory.install(LOCK_FILE, cache / "build-tools"))
    if directory not in sys.path:
        sys.path.append(directory)
