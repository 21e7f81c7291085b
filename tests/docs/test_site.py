"""The site builds in strict mode, which checks every link and anchor, and that the index lists every page."""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from selenium.webdriver import Chrome

from configdb_sync import api
from tests.support.documents import parse_commands
from tests.support.fixtures import ROOT

pytestmark = pytest.mark.needs("package-index")

PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
# The theme hands a block's text to the browser's copy command, which is the only way to see it without a clipboard.
PRESS_COPY_BUTTONS = """
const texts = [];
document.execCommand = () => texts.push(document.querySelector("textarea").value);
document.querySelectorAll(".language-console [data-clipboard-target]").forEach((button) => button.click());
return texts;
"""
FIND_CUT_OFF_COMMANDS = """
const lines = document.querySelectorAll(":is(.language-console, .language-sh) code > span:not(:has(> .go))");
const isCutOff = (line) => {
  const limit = line.closest("pre").querySelector("[data-clipboard-target]").getBoundingClientRect().left;
  const words = [...line.querySelectorAll("span")].filter((word) => word.innerText.trim());
  return words.some((word) => word.getBoundingClientRect().right > limit);
};
return [...lines].filter(isCutOff).map((line) => line.innerText);
"""


def build_site(project: Path, site: Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, str(project / "script/support/build_site.py"), "build", f"--site-dir={site}"]
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=600)


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("site")
    process = build_site(ROOT, directory)
    assert process.returncode == 0, process.stderr
    return directory


def test_every_command_fits_a_laptops_screen_and_is_copied_without_prompt_or_output(site: Path, chrome: Chrome) -> None:
    chrome.set_window_size(1280, 800)
    for page in PAGES:
        commands = parse_commands(page.read_text(encoding="utf-8"), include_skipped=True)
        if not commands:
            continue
        html_name = "index.html" if page.name == "README.md" else f"{page.stem}.html"
        chrome.get((site / page.relative_to(ROOT).with_name(html_name)).as_uri())
        assert chrome.execute_script(FIND_CUT_OFF_COMMANDS) == [], page
        copied_text = "\n".join(chrome.execute_script(PRESS_COPY_BUTTONS))
        copied_commands = re.sub(r" *\\\n *", " ", copied_text).splitlines()
        assert copied_commands == [command.text for command in commands], page


def test_site_builds_and_its_search_finds_every_public_name(site: Path) -> None:
    entries = json.loads((site / "search/search_index.json").read_bytes())["docs"]
    names = {entry["location"].rpartition(".")[2] for entry in entries}
    assert {*api.__all__, "set_many"} - names == set()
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
