"""Install the programs that the selected tests need, then run pytest and the linters. Standard library only."""

import atexit
import os
import subprocess
import sys
import tempfile
from collections.abc import Sequence

import bootstrap
import linters
import peers

PYTEST = (sys.executable, "-m", "pytest")
COMPILED_TESTS = bootstrap.ROOT / "tests/__pycache__"


def list_required_peers(pytest_arguments: Sequence[str]) -> list[str]:
    """Collect the selected tests and return the names of the external programs (peers) that they need.

    This also compiles the test modules once for all workers. Collection errors are left to the real run to report.
    """
    with tempfile.NamedTemporaryFile("r") as file:
        command = [*PYTEST, "--collect-only", "-qq", "--no-cov", f"--peers-file={file.name}", *pytest_arguments]
        subprocess.run(command, capture_output=True, check=False)
        return file.read().split()


def main(arguments: Sequence[str]) -> int:
    # Otherwise every subprocess of the tests would compile its modules again.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    suite = "integration" if "--integration" in arguments else "default"
    pytest_arguments = [f"--suite={suite}", *(argument for argument in arguments if argument != "--integration")]
    running_linters = linters.start(linters.COMMANDS) if set(arguments) <= {"--long"} else []
    is_whole_suite = set(arguments) <= {"--integration", "--long"}
    # One call of apt is faster than one for each tool.
    peers.install(peers.TOOLS if is_whole_suite else ())
    # The fast tests need no peers, so collecting them twice pays only if it saves every worker from compiling them.
    if suite == "integration" or not COMPILED_TESTS.exists():
        peers.install(list_required_peers(pytest_arguments))
    exit_code = subprocess.call([*PYTEST, "-n", "auto", "--dist", "loadfile", *pytest_arguments])
    return exit_code if linters.wait_for_all(running_linters) else exit_code or 1


if __name__ == "__main__":
    atexit.register(bootstrap.restore_ownership)
    sys.exit(main(sys.argv[1:]))
