"""How the command on a master configures the memory allocator."""

import shutil
import subprocess
import sys
from pathlib import Path

from tests.support.fixtures import ROOT

PRINT_HEAPS = """\
import ctypes, threading
thread = threading.Thread(target=bytearray, args=(10_000,))
thread.start()
thread.join()
ctypes.CDLL(None).malloc_stats()
"""


def test_threads_share_one_heap(tmp_path: Path) -> None:
    """With a heap for each thread, a stage on 1000 nodes exceeds its memory limit."""
    for directory in ("deployment_scripts", "script", ".venv/bin"):
        (tmp_path / directory).mkdir(parents=True)
    (tmp_path / "script/bootstrap").touch()
    (tmp_path / ".venv/bin/configdb-sync").touch()
    (tmp_path / ".venv/bin/python").symlink_to(sys.executable)
    (tmp_path / "configdb_sync.py").write_text(PRINT_HEAPS)
    launcher = shutil.copy(ROOT / "deployment_scripts/configdb-sync", tmp_path / "deployment_scripts")
    process = subprocess.run([launcher], env={"PATH": "/usr/bin:/bin"}, capture_output=True, text=True, check=True)
    assert process.stderr.count("Arena ") == 1
