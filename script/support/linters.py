"""Run all linters in parallel, and exit with 1 if any of them fails. Standard library only."""

import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import IO

ROOT = Path(__file__).resolve().parents[2]
_BIN = Path(sys.executable).parent
COMMANDS: dict[str, list[str | Path]] = {
    # mypy is the slowest, so it starts first.
    "mypy": [_BIN / "mypy"],
    "ruff check": [_BIN / "ruff", "check", "."],
    "ruff format": [_BIN / "ruff", "format", "--check", "."],
    "import-linter": [_BIN / "lint-imports"],
}


@dataclass(frozen=True)
class Linter:
    """A running linter and the file that collects its output."""

    name: str
    process: subprocess.Popen[bytes]
    output: IO[bytes]

    def wait(self) -> bool:
        """Wait for the linter, print its output if it failed, and return whether it passed."""
        with self.output:
            if self.process.wait() == 0:
                return True
            self.output.seek(0)
            print(f"{self.name}:\n{self.output.read().decode(errors='replace')}", flush=True)
        return False


def start(commands: dict[str, list[str | Path]]) -> list[Linter]:
    """Start the linters and return without waiting for them."""
    linters = []
    for name, command in commands.items():
        output = tempfile.TemporaryFile()  # noqa: SIM115  # outlives this function
        process = subprocess.Popen(command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT)
        linters.append(Linter(name, process, output))
    return linters


def wait_for_all(linters: list[Linter]) -> bool:
    """Wait for the linters, name those that failed, and return whether all passed."""
    failed_names = [linter.name for linter in linters if not linter.wait()]
    if failed_names:
        print(f"failed linters: {', '.join(failed_names)}")
    return not failed_names


if __name__ == "__main__":
    sys.exit(not wait_for_all(start(COMMANDS)))
