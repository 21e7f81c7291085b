"""Tests for the linters and for how ``script/test`` runs them."""

import shutil
import subprocess
import sys
from pathlib import Path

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
