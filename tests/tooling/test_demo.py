"""``script/demo`` on the example, on real environments and on invalid directories."""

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
MAX_LINES = 80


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


def assert_demo_is_accurate(source: Path, temp_dir: Path, *options: str | Path) -> str:
    """Run the demo, compare what it claims with Hiera's output, and return what it printed."""
    require_programs("ruby", "hiera")
    temp_dir.mkdir()
    original_files = read_tree(source)
    result = run_demo(source, *options, TMPDIR=str(temp_dir))
    assert (result.returncode, result.stderr) == (0, ""), result.stdout + result.stderr
    assert read_tree(source) == original_files
    assert list(temp_dir.iterdir()) == []

    def find_lines(pattern: str) -> list[str]:
        return re.findall(f"^{pattern}$", result.stdout, flags=re.MULTILINE)

    def find_values(key: str) -> list[str]:
        return find_lines(rf"\$ hiera --config hiera.yaml {key}.*\n(.*)")

    node_count = len(list(source.glob("node-*")))
    first, *later = find_lines(rf"Synced environment .*: {node_count} nodes, .* (\d+) files? written in .*")
    assert first == "0"
    assert later == [later[0]] * 3 != ["0"] * 3
    assert find_values("debug") == ["true"]
    assert find_values("syslog.syslog_port") == ["1514", "1514"]
    assert sorted(find_values("syslog.syslog_transport")) == ["tcp", "udp"]
    assert find_lines(r"  1\. redeploy nodes? .*")
    assert "byte for byte as Fuel last wrote them" in result.stdout
    return result.stdout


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


@pytest.mark.slow
def test_demo_resolves_absolute_links_and_uses_the_hierarchy_of_the_node(tmp_path: Path) -> None:
    """U24: links are absolute in a copy of a real node, and a disabled plugin leaves a file that Hiera ignores."""
    source = shutil.copytree(ROOT / "examples/small-cloud", tmp_path / "cloud", symlinks=True)
    for link in list(source.glob("node-*/etc/hiera/astute.yaml")):
        link.unlink()
        link.symlink_to("/etc/astute.yaml")
    (source / "node-2/etc/hiera/plugins").mkdir()
    (source / "node-2/etc/hiera/plugins/disabled.yaml").write_text("syslog: {syslog_transport: x}\n", encoding="utf-8")
    output = assert_demo_is_accurate(source, tmp_path / "scratch", "--manifests", ROOT / "examples/modules")
    assert "may be read by" in output


@pytest.mark.slow
def test_demo_plans_without_manifests(tmp_path: Path) -> None:
    source = shutil.copytree(ROOT / "examples/small-cloud", tmp_path / "cloud", symlinks=True)
    assert "may be read by" not in assert_demo_is_accurate(source, tmp_path / "scratch")


@pytest.mark.slow
def test_demo_runs_without_hiera_fits_its_limit_and_keeps_a_usable_copy(tmp_path: Path) -> None:
    process = run_demo("--keep", TMPDIR=str(tmp_path), PATH=str(tmp_path))
    assert process.returncode == 0, process.stdout + process.stderr
    assert "may be read by globals, logging, top-role-compute" in process.stdout
    assert "Rollout plan" in process.stdout
    # A lookup takes as many lines with Hiera as without it.
    assert process.stdout.count("\n") <= MAX_LINES
    (copy,) = tmp_path.iterdir()
    assert copy.stat().st_mode & 0o077 == 0
    setup_commands = [line.strip() for line in process.stdout.splitlines()[-2:]]  # The demo prints them last.
    script = "\n".join([*setup_commands, "configdb-sync plan --env 1 --from nodes"])
    plan = subprocess.run(["bash", "-ec", script], capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS)
    assert plan.returncode == 0, plan.stderr
    assert "0 documents to upload, 0 files to write" in plan.stdout


@pytest.mark.slow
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


@pytest.mark.slow
def test_missing_directory_is_reported(tmp_path: Path) -> None:
    process = run_demo(tmp_path / "nowhere")
    assert process.returncode == 1
    assert "is not a directory" in process.stdout
