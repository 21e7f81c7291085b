"""``script/demo`` on real environments and on invalid directories. The README's test runs it on the example."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.hiera_backend.backend import require_programs
from tests.support import fixtures

ROOT = Path(__file__).resolve().parents[2]
TIMEOUT_SECONDS = 180


def run_demo(*arguments: str | Path, **variables: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, ROOT / "script/support/demo.py", *arguments],
        env=os.environ | variables,
        capture_output=True,
        text=True,
        check=False,
        timeout=TIMEOUT_SECONDS,
    )


def read_tree(root: Path) -> dict[str, bytes | str]:
    return {
        str(path.relative_to(root)): str(path.readlink()) if path.is_symlink() else path.read_bytes()
        for path in root.rglob("*")
        if path.is_symlink() or path.is_file()
    }


def assert_demo_is_accurate(source: Path, temp_dir: Path) -> None:
    """Run the demo, and compare what it claims with the files in ``source`` and with Hiera's output."""
    require_programs("ruby", "hiera")
    temp_dir.mkdir()
    original_files = read_tree(source)
    result = run_demo(source, TMPDIR=str(temp_dir))
    assert (result.returncode, result.stderr) == (0, ""), result.stdout + result.stderr
    assert read_tree(source) == original_files
    assert list(temp_dir.iterdir()) == []

    def find_lines(pattern: str) -> list[str]:
        return re.findall(f"^{pattern}$", result.stdout, flags=re.MULTILINE)

    all_text = b"\n".join(content for content in original_files.values() if isinstance(content, bytes)).decode()
    (environment,) = set(re.findall(r"^deployment_id: (\d+)$", all_text, flags=re.MULTILINE))
    summary = f"environment {environment}: {len(list(source.glob('node-*')))} nodes"
    file_count = sum("/etc/hiera/" in path for path in original_files)
    assert find_lines(f"Plan for {summary}, {file_count} documents to upload, 0 files to write.*")
    (node_id,) = find_lines(r"Now `debug` is set to \w+ for node (\d+) only.*")
    old_value, new_value = find_lines(rf"debug on node {node_id}: (\w+)")
    assert {old_value, new_value} == {"true", "false"}
    assert find_lines(r"\$ .* hiera --config hiera.yaml debug.*\n(.*)") == [old_value, new_value]
    changed_paths = find_lines(rf"nodes/(node-{node_id}/\S+)\n  - +debug: {old_value}\n  \+ +debug: {new_value}")
    assert changed_paths
    assert find_lines(rf"\({len(original_files) - len(changed_paths)} other files.*")
    assert all(f"debug: {old_value}\n" in (source / path).read_text(encoding="utf-8") for path in changed_paths)
    assert find_lines(rf"Synced {summary}, (.*) files? written in .*") == [
        f"{file_count} documents uploaded, 0",
        *[f"0 documents uploaded, {len(changed_paths)}"] * 2,
    ]
    assert "byte for byte the same as at the start" in result.stdout


@pytest.mark.parametrize(
    "name",
    [
        "recorded/newton",
        pytest.param("recorded/fuel-9.2", marks=pytest.mark.long),
        *(pytest.param(f"clusters/env-{number}", marks=pytest.mark.long) for number in (7, 13, 16, 37)),
    ],
)
def test_demo_works_on_real_environments(name: str, tmp_path: Path) -> None:
    """U25: on the files as they are stored, with YAML aliases, and with links that may have become text files."""
    assert_demo_is_accurate(fixtures.require_data() / name, tmp_path / "scratch")


def test_demo_resolves_absolute_links_and_uses_the_hierarchy_of_the_node(tmp_path: Path) -> None:
    """U24: links are absolute in a copy of a real node, and a disabled plugin leaves a file that Hiera ignores."""
    source = shutil.copytree(ROOT / "examples/small-cloud", tmp_path / "cloud", symlinks=True)
    for link in list(source.glob("node-*/etc/hiera/astute.yaml")):
        link.unlink()
        link.symlink_to("/etc/astute.yaml")
    (source / "node-2/etc/hiera/plugins").mkdir()
    (source / "node-2/etc/hiera/plugins/disabled.yaml").write_text("debug: false\n", encoding="utf-8")
    assert_demo_is_accurate(source, tmp_path / "scratch")


def test_demo_runs_without_hiera_and_keeps_a_usable_copy(tmp_path: Path) -> None:
    process = run_demo("--keep", TMPDIR=str(tmp_path), PATH=str(tmp_path))
    assert process.returncode == 0, process.stdout + process.stderr
    (copy,) = tmp_path.iterdir()
    assert copy.stat().st_mode & 0o077 == 0
    setup_commands = [line.strip() for line in process.stdout.splitlines()[-2:]]  # The demo prints them last.
    script = "\n".join([*setup_commands, "configdb-sync plan --env 1 --from nodes"])
    plan = subprocess.run(["bash", "-ec", script], capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS)
    assert plan.returncode == 0, plan.stderr
    assert "0 documents to upload, 0 files to write" in plan.stdout


@pytest.mark.parametrize(
    ("files", "message"),
    [
        ({}, "contains no node-<id>/etc/hiera"),
        ({"node-1/etc/hiera/astute.yaml": "fqdn: node-1\n"}, "deployment_id"),
        ({"node-1/etc/hiera/astute.yaml": "deployment_id: 4\nuid: '9'\n"}, "exit code"),
    ],
)
def test_invalid_directory_is_reported(tmp_path: Path, files: dict[str, str], message: str) -> None:
    directory = tmp_path / "trees"
    directory.mkdir()
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True)
        (directory / name).write_text(text, encoding="utf-8")
    process = run_demo(directory)
    assert process.returncode == 1
    assert message in process.stdout
    assert "Traceback" not in process.stderr


def test_missing_directory_is_reported(tmp_path: Path) -> None:
    process = run_demo(tmp_path / "nowhere")
    assert process.returncode == 1
    assert "is not a directory" in process.stdout
