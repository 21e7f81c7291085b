"""Tests for the linters and for how ``script/test`` runs them."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

import check_names
import linters
import peers
import pytest
import run_tests

ROOT = Path(__file__).resolve().parents[2]


def build_fake_linter_command(exit_code: int, output: str = "") -> list[str | Path]:
    return ["sh", "-c", f"echo {output}; exit {exit_code}"]


def test_only_failed_linters_are_reported(capsys: pytest.CaptureFixture[str]) -> None:
    commands = {"lenient": build_fake_linter_command(0, "noise"), "strict": build_fake_linter_command(1, "finding")}
    assert not linters.wait_for_all(linters.start(commands))
    output = capsys.readouterr().out
    assert "strict" in output
    assert "finding" in output
    assert "lenient" not in output
    assert "noise" not in output


@pytest.mark.parametrize(
    ("arguments", "pytest_code", "expected_code"),
    [
        ([], 0, 1),
        (["--long"], 0, 1),
        ([], 5, 5),
        (["--integration"], 0, 0),
        (["tests/basics/hiera"], 0, 0),
        (["tests"], 3, 3),
    ],
)
def test_linters_run_only_with_the_whole_default_suite(
    monkeypatch: pytest.MonkeyPatch, arguments: list[str], pytest_code: int, expected_code: int
) -> None:
    """The linter always fails with code 1, so an expected code of 0 means that it did not run."""
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    monkeypatch.setattr(linters, "COMMANDS", {"strict": build_fake_linter_command(1)})
    monkeypatch.setattr(peers, "install", lambda *_, **__: None)
    monkeypatch.setattr(run_tests, "PYTEST", build_fake_linter_command(pytest_code))
    assert run_tests.main(arguments) == expected_code


@pytest.mark.slow
def test_import_linter_rejects_upward_imports_and_undeclared_packages(tmp_path: Path) -> None:
    package = shutil.copytree(
        ROOT / "configdb_sync", tmp_path / "configdb_sync", ignore=shutil.ignore_patterns("*.pyc")
    )
    shutil.copy(ROOT / "pyproject.toml", tmp_path)
    (package / "basics/hiera/upward.py").write_text("import configdb_sync.core.sync.plan\n")
    (package / "undeclared.py").write_text("import configdb_sync.errors\n")
    command = [str(Path(sys.executable).with_name("lint-imports")), "--no-cache"]
    process = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=300)
    assert process.returncode == 1
    assert "configdb_sync.basics.hiera.upward" in process.stdout
    assert "configdb_sync.undeclared" in process.stdout


@pytest.mark.parametrize("text", ["def loaded(): pass", "def limit_of(): pass"])
def test_function_that_is_named_like_a_value_is_reported(text: str) -> None:
    assert len(check_names.check_names("example.py", text)) == 1


@pytest.mark.parametrize("text", ["# U18", "size = 1  # (R8)", '"""F5."""', '"""See U14, B18."""'])
def test_comment_with_only_requirement_ids_is_reported(text: str) -> None:
    assert len(check_names.check_names("example.py", text)) == 1


def test_comment_with_a_reason_and_an_id_is_accepted() -> None:
    assert check_names.check_names("example.py", "# Puppet may read the file at any moment (W01).") == []


def test_ordinary_words_are_accepted() -> None:
    assert check_names.check_names("example.py", "def load(path):\n    found = 'an answer'") == []
