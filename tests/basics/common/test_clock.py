"""Request IDs never repeat, because they identify a write whose COMMIT was lost."""

from __future__ import annotations

import random
import subprocess
import sys

from configdb_sync.basics.common.clock import generate_request_id

FORKING_PROGRAM = """
import os
from configdb_sync.basics.common.clock import generate_request_id
if child := os.fork():
    os.waitpid(child, 0)
print(generate_request_id(), flush=True)
"""


def test_seeding_the_global_generator_does_not_repeat_ids() -> None:
    request_ids = set()
    for _ in range(3):
        random.seed(1)
        request_ids.add(generate_request_id())
    assert len(request_ids) == 3


def test_forked_child_gets_different_ids() -> None:
    process = subprocess.run([sys.executable, "-c", FORKING_PROGRAM], capture_output=True, text=True, check=True)
    assert len(set(process.stdout.split())) == 2
