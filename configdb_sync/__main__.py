"""The entry point of ``configdb-sync`` and ``python -m configdb_sync``."""

import gc

from configdb_sync.basics.common.redaction import redact_tracebacks
from configdb_sync.cli.main import main

_FIRST_GC_THRESHOLD, _GC_THRESHOLD = 400_000, 20_000
"""The number of allocations before the first garbage collection, and between the later ones.

Importing a command creates no garbage, but would trigger dozens of collections.
"""


def run() -> None:
    """Run the command line and exit with its exit code."""
    gc.set_threshold(_FIRST_GC_THRESHOLD)
    gc.callbacks.append(lambda *_: gc.set_threshold(_GC_THRESHOLD))
    redact_tracebacks()
    try:
        main()
    finally:
        # Skip the slow final collection at exit. Anything that must be closed registers with ``atexit``.
        gc.freeze()


if __name__ == "__main__":
    run()
