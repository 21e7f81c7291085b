"""Tests for the checks on committed files, and for the lint rules that keep code pure."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
SCRIPT = ROOT / "script/support/check_files.py"


def run_check_files_on(directory: Path, name: str, content: bytes) -> subprocess.CompletedProcess[str]:
    """Write a file into ``directory``, and run a copy of ``check_files.py`` that treats it as the project."""
    copy = directory / "script/support/check_files.py"
    copy.parent.mkdir(parents=True, exist_ok=True)
    copy.write_bytes(SCRIPT.read_bytes())
    (directory / name).write_bytes(content)
    return subprocess.run([sys.executable, copy], capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        (b"see\n" + b"/wor" + b"k/main/x.py", "notes.txt:2"),
        (b"cd /hom" + b"e/joe/src", "notes.txt:1"),
        (b"<" * 7 + b" HEAD\n", "notes.txt:1"),
        (b"\xff\xfe", "notes.txt: neither"),
        (b"a" * 400_001, "notes.txt: bigger"),
        (b"as ``gone" + b".md`` says", "notes.txt:1: cites gone"),
        (b"(U3; issu" + b"e 7, part 8)", "notes.txt:1: cites"),
        (b"(issu" + b'e "Documents", Speed)', "notes.txt:1: cites"),
        (b"merged (fact" + b"s 3)", "notes.txt:1: cites"),
        (b"(U3; fact" + b"s/fuel.txt 2)", "notes.txt:1: cites"),
    ],
    ids=["tool", "home", "merge", "binary", "big", "page", "tracker", "title", "notes", "directory"],
)
def test_forbidden_content_is_reported(tmp_path: Path, content: bytes, expected: str) -> None:
    process = run_check_files_on(tmp_path, "notes.txt", content)
    assert process.returncode == 1
    assert expected in process.stdout


def test_class_names_must_be_unique(tmp_path: Path) -> None:
    (tmp_path / "configdb_sync/a").mkdir(parents=True)
    (tmp_path / "configdb_sync/a/first.py").write_text("class Node:\n    pass\n")
    assert run_check_files_on(tmp_path, "configdb_sync/second.py", b"class Nodes:\n    pass\n").returncode == 0
    process = run_check_files_on(tmp_path, "configdb_sync/second.py", b"class Node:\n    pass\n")
    assert process.returncode == 1
    assert "class Node is also defined in configdb_sync/a/first.py" in process.stdout


def test_paths_that_are_not_machine_specific_are_accepted(tmp_path: Path) -> None:
    content = b"/etc/hiera/astute.yaml and /srv/work/x and /workers/y and $HOME/x and https://host/work/items"
    assert run_check_files_on(tmp_path, "notes.txt", content).returncode == 0


@pytest.mark.parametrize(
    ("name", "size", "is_accepted"), [("docs/a.png", 10, True), ("docs/a.png", 100_000, False), ("a.png", 10, False)]
)
def test_only_small_images_in_the_documentation_are_accepted(
    tmp_path: Path, name: str, size: int, is_accepted: bool
) -> None:
    (tmp_path / "docs").mkdir()
    assert (run_check_files_on(tmp_path, name, b"\x89PNG\r\n\x1a\n" + bytes(size)).returncode == 0) is is_accepted


def test_existing_pages_may_be_cited(tmp_path: Path) -> None:
    page = "guide" + ".md"
    (tmp_path / "docs").mkdir()
    (tmp_path / "docs" / page).write_text(f"See [this page]({page}), its facts, and https://host/other.md.\n")
    assert run_check_files_on(tmp_path, "notes.txt", f"docs/{page}".encode()).returncode == 0


@pytest.mark.parametrize(
    ("code", "rule"),
    [
        ("import time\n\ntime.sleep(1)\n", "TID251"),
        ("from time import monotonic\n\nx = monotonic()\n", "TID251"),
        ("import datetime\n\nx = datetime.datetime.now(datetime.UTC)\n", "TID251"),
        ("import random\n\nx = random.random()\n", "TID251"),
        ('print("x")\n', "T201"),
    ],
)
def test_ruff_forbids_clocks_randomness_and_print_in_the_sync_package(code: str, rule: str) -> None:
    command = [sys.executable, "-m", "ruff", "check", "--no-cache", "--output-format=concise"]
    command += ["--stdin-filename=configdb_sync/core/sync/example.py", "-"]
    process = subprocess.run(command, input=code, cwd=ROOT, capture_output=True, text=True, check=False)
    assert rule in process.stdout
