"""The entry point of ``configdb-sync`` and ``python -m configdb_sync``."""

import gc

from configdb_sync.basics.common.redaction import redact_tracebacks
from configdb_sync.cli.main import main

_GC_THRESHOLD = 20_000
"""The number of allocations between garbage collections.

With Python's default of 2,000, importing a command triggers dozens of collections.
"""


def run() -> None:
    """Run the command line and exit with its exit code."""
    gc.set_threshold(_GC_THRESHOLD)
    redact_tracebacks()
    try:
        main()
    finally:
        # Skip the slow final collection at exit. Anything that must be closed registers with ``atexit``.
        gc.freeze()


if __name__ == "__main__":
    run()
