"""Install RabbitMQ and MCollective, then start the test nodes of ``tests.lab``. Standard library only."""

from __future__ import annotations

import os
import sys

import peers


def main() -> None:
    # Simulated nodes on an existing broker need no local programs.
    if not any(argument.startswith("--mco-config") for argument in sys.argv[1:]):
        peers.install(["mcollective"])
    os.execv(sys.executable, [sys.executable, "-m", "tests.lab", *sys.argv[1:]])


if __name__ == "__main__":
    main()
