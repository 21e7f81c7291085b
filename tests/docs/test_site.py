"""The site builds in strict mode, which checks every link and anchor, and that the index lists every page."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from configdb_sync.api import public
from tests.support.fixtures import ROOT

pytestmark = pytest.mark.needs("package-index")


def build_site(project: Path, site: Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, str(project / "script/support/build_site.py"), "build", f"--site-dir={site}"]
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=600)


def test_site_builds_and_its_search_finds_every_public_name(tmp_path: Path) -> None:
    process = build_site(ROOT, tmp_path)
    assert process.returncode == 0, process.stderr
    entries = json.loads((tmp_path / "search/search_index.json").read_bytes())["docs"]
    names = {entry["location"].rpartition(".")[2] for entry in entries}
    assert {*public.__all__, "set_many"} - names == set()
    assert ("docs/how-to/install.html#uninstall", "Uninstall") in {
        (item["location"], item["title"]) for item in entries
    }


@pytest.mark.parametrize(
    ("page", "text", "message"),
    [
        ("README", "[link](docs/gone.png)", "gone.png"),
        ("README", "[link](docs/README.md#gone)", "#gone"),
        ("docs/unlisted", "# A page", "unlisted"),
    ],
)
def test_broken_link_or_unlisted_page_fails_the_build(tmp_path: Path, page: str, text: str, message: str) -> None:
    shutil.copytree(ROOT / "script", tmp_path / "script")
    (tmp_path / ".cache").symlink_to(ROOT / ".cache")
    (tmp_path / "docs").mkdir()
    for name, content in {"README": "# Home", "docs/README": "# Index", page: text}.items():
        (tmp_path / name).with_suffix(".md").write_text(content)
    process = build_site(tmp_path, tmp_path / "site")
    assert process.returncode == 1
    assert message in process.stderr
