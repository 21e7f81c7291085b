"""The package works with the lower bounds in ``pyproject.toml``."""

import os
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
from packaging.requirements import Requirement

ROOT = Path(__file__).resolve().parents[2]
TIMEOUT_SECONDS = 600
IMPORT_ALL = """
import importlib, pkgutil, configdb_sync
for module in pkgutil.walk_packages(configdb_sync.__path__, "configdb_sync."):
    if not module.name.endswith("__main__") and ".migrations." not in module.name:
        importlib.import_module(module.name)
"""


def pin_lower_bounds() -> list[str]:
    """Return each direct requirement, pinned to its lower bound."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    texts = [*project["dependencies"], *project["optional-dependencies"]["postgresql"]]
    pins = []
    for requirement in map(Requirement, texts):
        bounds = {specifier.operator: specifier for specifier in requirement.specifier}
        assert bounds.keys() - {"<"} == {">="}, f"{requirement} has no lower bound"
        bound = bounds[">="]
        pins.append(f"{requirement.name}{'[binary]' if requirement.extras else ''}=={bound.version}")
    return pins


@pytest.mark.long
@pytest.mark.needs("package-index")
def test_oldest_allowed_versions_work(tmp_path: Path) -> None:
    python = tmp_path / "venv/bin/python"
    environ = {**os.environ, "PYTHONPATH": str(ROOT)}

    def run(*command: object) -> str:
        words = list(map(str, command))
        process = subprocess.run(
            words, cwd=tmp_path, env=environ, capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS
        )
        assert process.returncode == 0, process.stdout + process.stderr
        return process.stdout

    run(sys.executable, "-m", "venv", tmp_path / "venv")
    run(python, "-m", "pip", "install", "--quiet", "setuptools", *pin_lower_bounds())
    run(python, "-c", IMPORT_ALL)
    nodes = shutil.copytree(ROOT / "examples/small-cloud", tmp_path / "nodes", symlinks=True)
    options = ("--env", 1, "--state", tmp_path / "state")
    cli = (python, "-m", "configdb_sync")
    run(*cli, "sync", *options, "--from", nodes)
    run(*cli, "override", "set", "debug=true", "--node", 2, *options)
    run(*cli, "sync", *options, "--from", nodes)
    assert "debug: true" in (nodes / "node-2/etc/astute.yaml").read_text()
