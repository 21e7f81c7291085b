"""The examples of ``docs/reference/python-api.md`` run as printed."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import processes
from tests.support.fixtures import ROOT


@pytest.mark.slow
def test_python_examples_run_in_order(tmp_path: Path) -> None:
    page = (ROOT / "docs/reference/python-api.md").read_text(encoding="utf-8")
    examples = re.findall(r"^```python\n(.*?)^```$", page, flags=re.MULTILINE | re.DOTALL)
    cloud = shutil.copytree(ROOT / "examples/small-cloud", tmp_path / "my-cloud", symlinks=True)
    output = ""
    for example in examples:
        process = subprocess.run(
            [sys.executable, "-c", example],
            cwd=tmp_path,
            env=processes.build_environ(tmp_path / "state"),
            capture_output=True,
            text=True,
            check=False,
            timeout=processes.TIMEOUT_SECONDS,
        )
        assert (process.returncode, process.stderr) == (0, ""), example
        output += process.stdout
    assert "debug: false -> true" in output
    assert " debug: true\n" in (cloud / "node-2/etc/hiera/globals.yaml").read_text(encoding="utf-8")
