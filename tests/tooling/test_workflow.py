"""The GitHub Actions workflow keeps up with the README and with the supported versions of Python."""

from __future__ import annotations

import re

import yaml

from tests.support.fixtures import ROOT

WORKFLOW = yaml.safe_load((ROOT / ".github/workflows/tests.yml").read_bytes())
MATRIX = WORKFLOW["jobs"]["test"]["strategy"]["matrix"]


def test_workflow_runs_the_commands_of_the_readme() -> None:
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    assert MATRIX["command"] == re.findall(r"(?m)^\$ (script/test.*?) +#", readme)


def test_workflow_uses_the_oldest_and_the_newest_python() -> None:
    versions = re.findall(r"Python :: (3\.\d+)", (ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    assert MATRIX["python"] == [versions[0], versions[-1]]
