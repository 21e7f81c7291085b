"""Install MkDocs into ``.cache`` and run it. It is kept out of ``.venv``, because only the site needs it."""

import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pip_directory

SUPPORT = Path(__file__).resolve().parent
TOOLS = SUPPORT.parents[1] / f".cache/site-tools-{sys.version_info.major}.{sys.version_info.minor}"


def main(arguments: Sequence[str]) -> int:
    try:
        # Compiling every module takes longer than the installation, and MkDocs imports only a fraction of them.
        pip_directory.install(SUPPORT / "site_tools.txt", TOOLS, "--no-compile")
    except pip_directory.PipError as error:
        sys.exit(f"docs: {error}")
    environ = os.environ | {
        "PYTHONPATH": str(TOOLS),
        # mkdocstrings formats long signatures with the ruff of this environment.
        "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ.get('PATH', os.defpath)}",
        # The theme warns about MkDocs 2, which the lock file excludes.
        "NO_MKDOCS_2_WARNING": "1",
    }
    command = [sys.executable, "-m", "mkdocs", *(arguments or ["build"]), f"--config-file={SUPPORT / 'mkdocs.yml'}"]
    return subprocess.call(command, env=environ)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
