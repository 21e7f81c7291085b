"""The command as a process: ``configdb-sync`` and ``python -m configdb_sync``."""

import gc

_GC_THRESHOLD = 20_000
"""Objects between two searches for cycles. With Python's 700 it searches a hundred times while modules load."""


def run() -> None:
    """Run the command that the arguments name, and end the process with its exit code."""
    gc.set_threshold(_GC_THRESHOLD)
    from configdb_sync.cli.main import main

    try:
        main()
    finally:
        # Else Python takes every class and table apart before it exits. What must be closed uses ``atexit``.
        gc.freeze()


if __name__ == "__main__":
    run()
