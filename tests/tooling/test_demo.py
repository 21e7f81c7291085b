"""``script/demo`` on the example, on real environments and on invalid directories."""

import contextlib
import io
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from unittest import mock

import demo
import pytest
from rich.console import Console

from tests.support import fixtures, processes
from tests.support.command_line import CommandLine
from tests.support.manifests import write_files
from tests.support.service import run_tenant_endpoint

ROOT = Path(__file__).resolve().parents[2]
README = (ROOT / "README.md").read_text(encoding="utf-8")
TIMEOUT_SECONDS = 600
MAX_LINES = 100
UNREACHABLE_PROXY = {"http_proxy": "http://127.0.0.1:9", "no_proxy": "", "NO_PROXY": ""}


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


def list_demo_processes(temp_dir: Path) -> list[str]:
    """Return the command lines of the processes that have inherited this ``TMPDIR``."""
    commands = []
    for directory in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if f"TMPDIR={temp_dir}\0".encode() in (directory / "environ").read_bytes():
                commands.append((directory / "cmdline").read_text().replace("\0", " "))
    return commands


def run_command_in_process(
    cli: CommandLine, arguments: Sequence[str], *, env: Mapping[str, str], cwd: Path = ROOT, **options: object
) -> subprocess.CompletedProcess[str]:
    """Replace ``subprocess.run`` for one of the demo's ``configdb-sync`` commands."""
    with mock.patch.dict(os.environ, env, clear=True), contextlib.chdir(cwd):
        result = cli(*arguments[1:], with_state=False)
    if not options.get("stdout") and not options.get("capture_output"):
        sys.stdout.write(result.out)
    if not options.get("capture_output"):
        sys.stderr.write(result.err)
    return subprocess.CompletedProcess(arguments, result.code, result.out, result.err)


def run_demo_in_process(cli: CommandLine, temp_dir: Path, *arguments: str | Path) -> subprocess.CompletedProcess[str]:
    """Like ``run_demo``, but only the tenant service is a process. Starting the other commands would be slow."""
    out, err = io.StringIO(), io.StringIO()
    with pytest.MonkeyPatch.context() as patch, contextlib.redirect_stdout(out), contextlib.redirect_stderr(err):
        patch.setattr(subprocess, "run", partial(run_command_in_process, cli))
        patch.setattr(signal, "signal", mock.Mock())
        patch.setattr(sys, "argv", ["demo", *map(str, arguments)])
        patch.setattr(tempfile, "tempdir", str(temp_dir))
        patch.setenv("TMPDIR", str(temp_dir))
        exit_code = demo.main()
    return subprocess.CompletedProcess(arguments, exit_code, out.getvalue(), err.getvalue())


def assert_demo_is_accurate(cli: CommandLine, source: Path, temp_dir: Path, *options: str | Path) -> str:
    """Run the demo, check that it shows every step and leaves nothing behind, and return what it printed."""
    temp_dir.mkdir()
    original_files = read_tree(source)
    result = run_demo_in_process(cli, temp_dir, source, *options)
    assert (result.returncode, result.stderr) == (0, ""), result.stdout + result.stderr
    assert read_tree(source) == original_files
    assert list(temp_dir.iterdir()) == []
    assert list_demo_processes(temp_dir) == []

    def find_lines(pattern: str) -> list[str]:
        return re.findall(f"^{pattern}$", result.stdout, flags=re.MULTILINE)

    node_count = len(list(source.glob("node-*"))) - result.stdout.count(" is left out")
    first, *later = find_lines(rf"Synced environment .*: {node_count} nodes?, .* (\d+) files? written in .*")
    assert first == "0"
    assert later[:3] == [later[0]] * 3 != ["0"] * 3
    assert later[3:] == ["1"]
    assert find_lines(r"status: (\w+).*") == ["ACTIVE", "BUILD", "ERROR", "ACTIVE"]
    assert find_lines(r"status: ERROR; .*file \w+\.yaml: line .*")
    assert find_lines(r"{.*} and \d+ more keys")
    (body,) = find_lines(r"tool> PUT .*\n +(.*)\nstate: pending")
    (rule,) = json.loads(body)["overrides"]
    key, value = rule["key"], json.dumps(rule["value"])
    assert find_lines(rf"nodes/node-.*\.yaml\n(?:  - {key}: .*\n)?  \+ {key}: ['\"]?{value}['\"]?")
    assert find_lines(rf'\$ configdb-sync lookup {key} .*\n"?{value}"?')
    assert find_lines(r"  1\. redeploy nodes? .*")
    assert "byte for byte as Fuel wrote them" in result.stdout
    return result.stdout


@pytest.mark.needs("real-data")
@pytest.mark.parametrize(
    "name",
    [
        "recorded/newton",
        pytest.param("recorded/fuel-9.2", marks=pytest.mark.long),
        *(pytest.param(f"clusters/env-{number}", marks=pytest.mark.long) for number in (7, 13, 16, 37)),
    ],
)
def test_demo_works_on_real_environments(cli: CommandLine, name: str, tmp_path: Path) -> None:
    """On the files as they are stored, with YAML aliases, and with links that may have become text files."""
    assert_demo_is_accurate(cli, fixtures.require_data() / name, tmp_path / "scratch")


@pytest.mark.slow
def test_demo_resolves_absolute_links(cli: CommandLine, tmp_path: Path) -> None:
    """Links are absolute in a copy of a real node, and a disabled plugin leaves a file that Hiera ignores."""
    source = shutil.copytree(ROOT / "examples/small-cloud", tmp_path / "cloud", symlinks=True)
    for link in list(source.glob("node-*/etc/hiera/astute.yaml")):
        link.unlink()
        link.symlink_to("/etc/astute.yaml")
    (source / "node-2/etc/hiera/plugins").mkdir()
    (source / "node-2/etc/hiera/plugins/disabled.yaml").write_text("syslog: {}\n", encoding="utf-8")
    output = assert_demo_is_accurate(cli, source, tmp_path / "scratch", "--manifests", ROOT / "examples/modules")
    assert "may be read by" in output


IDS = "uid: 5\ndeployment_id: 2\n"
HIERA_YAML = ":backends: [yaml]\n:yaml:\n  :datadir: /etc/hiera\n:hierarchy: [{}]\n"
TREES = {
    "smallest": ({"5/astute": IDS}, "demo_flag=true"),
    "copy-of-a-secret": ({"5/astute": IDS + "login: CANARY\ndb: {password: CANARY}\n"}, "demo_flag=true"),
    "already-on": ({"5/astute": IDS + "roles: [web]\r\ndebug: yes # on\r\n"}, "debug=false"),
    "hidden-key-and-two-environments": (
        {
            "5/astute": IDS + "debug: false\nverbose: false\n",
            "5/override/common": "debug: true\n",
            "6/astute": "uid: 6\ndeployment_id: 3\n",
        },
        "verbose=true",
    ),
    "fuel-10-as-json": (
        {"5/node": '{"uid": "5", "db_password": "CANARY", "ssl": true}\n', "5/cluster": "deployment_id: 2\n"},
        "ssl=false",
    ),
}
"""The files by node ID and data source, and the override that the demo should choose for them."""


@pytest.mark.slow
@pytest.mark.parametrize("name", TREES)
@pytest.mark.sample("copy-of-a-secret", "hidden-*", "fuel-10-as-json")
def test_demo_chooses_a_node_and_a_key_from_the_tree(cli: CommandLine, tmp_path: Path, name: str) -> None:
    """The demo needs no particular role, key or manifests."""
    files, assignment = TREES[name]
    for address, text in files.items():
        node_id, _, data_source = address.partition("/")
        path = tmp_path / f"cloud/node-{node_id}/etc/hiera/{data_source}.yaml"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    output = assert_demo_is_accurate(cli, tmp_path / "cloud", tmp_path / "scratch")
    key, value = assignment.split("=")
    assert f'"key": "{key}", "value": {value}, "node": "5"' in output
    assert "CANARY" not in output
    assert "may be read by" not in output


@pytest.mark.slow
@pytest.mark.parametrize("target", ["common", "override/common"])
def test_demo_works_on_ordinary_puppet_data(cli: CommandLine, tmp_path: Path, target: str) -> None:
    """The hierarchy lacks ``astute``. The override goes into an existing file, or else into a new one."""
    files = {
        "etc/hiera.yaml": HIERA_YAML.format(f"roles/web, {target}"),
        "etc/hiera/astute.yaml": IDS,
        "etc/hiera/common.yaml": "ntp_server: pool.ntp.org\n",
        "etc/hiera/roles/web.yaml": "port: 80\n",
    }
    write_files(tmp_path / "cloud/node-5", files)
    other_files = {"etc/hiera/astute.yaml": "uid: 6\ndeployment_id: 2\n", "etc/hiera/db.yaml": "port: 5432\n"}
    write_files(tmp_path / "cloud/node-6", other_files)
    output = assert_demo_is_accurate(cli, tmp_path / "cloud", tmp_path / "scratch")
    assert "2 nodes, 3 documents uploaded" in output
    assert "not uploaded, because they are not data sources: db.yaml, roles/web.yaml." in " ".join(output.split())
    assert f"node-5/etc/hiera/{target}.yaml\n  + demo_flag: true" in output


@pytest.mark.slow
def test_demo_says_how_to_upload_a_hierarchy_without_data_sources(cli: CommandLine, tmp_path: Path) -> None:
    """The advice can be followed."""
    files = {"hiera.yaml": HIERA_YAML.format("global"), "hiera/astute.yaml": IDS, "hiera/global.yaml": "port: 80\n"}
    write_files(tmp_path / "cloud/node-5/etc", files)
    result = run_demo_in_process(cli, tmp_path, tmp_path / "cloud")
    assert result.returncode == 1
    assert re.search(r"\ndemo: [^{]*--data-sources", result.stdout)
    assert_demo_is_accurate(cli, tmp_path / "cloud", tmp_path / "scratch", "--data-sources", "global")


def remove_variable_parts(text: str) -> str:
    """Remove the durations and the lines that decorate the headings."""
    return re.sub(r"(?m) in [\d.]+ s$| [─-]+$", "", text)


def assert_readme_example_works(copy: Path) -> None:
    """Run the README's Python example in the demo's directory, and compare its output with its comments."""
    (example,) = re.findall(r"(?ms)^```python\n(.*?)^```", README)
    environ = processes.build_environ(copy / "state") | UNREACHABLE_PROXY
    with run_tenant_endpoint("admin", environ) as url:
        command = [sys.executable, "-c", example.replace("http://127.0.0.1:8083", url)]
        process = subprocess.run(command, cwd=copy, env=environ, capture_output=True, text=True, check=False)
    assert process.returncode == 0, process.stderr
    assert process.stdout.splitlines() == re.findall(r"(?m)^print\(.*\)  # (.*)", example)


@pytest.mark.slow
def test_demo_matches_the_readme_and_keeps_a_usable_copy(tmp_path: Path) -> None:
    """The demo needs no other program, bypasses a proxy, and prints no token."""
    process = run_demo("--keep", TMPDIR=str(tmp_path), PATH=str(tmp_path), **UNREACHABLE_PROXY)
    assert (process.returncode, process.stderr) == (0, ""), process.stdout + process.stderr
    assert list_demo_processes(tmp_path) == []
    assert "may be read by globals, logging, top-role-compute" in process.stdout
    assert "Rollout plan" in process.stdout
    assert process.stdout.count("\n") <= MAX_LINES
    (copy,) = tmp_path.iterdir()
    assert copy.stat().st_mode & 0o077 == 0
    assert re.search(r"(?s)\nNext, follow docs/tutorial\.md .*`script/lab`", process.stdout)
    (excerpt,) = re.findall(r"(?ms)^\$ script/demo\n(.*?)^```", README)
    assert f"\n\n{remove_variable_parts(excerpt)}\n" in remove_variable_parts(process.stdout)
    setup_commands = re.findall(r"^  ((?:cd|export) .*)$", process.stdout, flags=re.MULTILINE)
    script = "\n".join([*setup_commands, "configdb-sync plan --env 1 --from nodes", "configdb-sync tenant token blue"])
    plan = subprocess.run(["bash", "-ec", script], capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS)
    assert plan.returncode == 0, plan.stderr
    assert "0 documents to upload, 0 files to write" in plan.stdout
    for token in (plan.stdout.splitlines()[-1], (copy / "state/tenants.token").read_text().strip()):
        assert token not in process.stdout + process.stderr
    assert_readme_example_works(copy)


@pytest.mark.slow
@pytest.mark.parametrize(
    "number",
    [signal.SIGTERM, *(pytest.param(number, marks=pytest.mark.long) for number in (signal.SIGINT, signal.SIGHUP))],
)
def test_interrupted_demo_leaves_nothing_behind(tmp_path: Path, number: signal.Signals) -> None:
    """The signal reaches only the demo, so the service does not stop unless the demo stops it."""
    # The tests may run in the background or under nohup, where the demo would inherit ignored signals.
    command = ["env", "--default-signal", f"TMPDIR={tmp_path}", sys.executable, demo.__file__]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert any(line.startswith("201 Created") for line in process.stdout)
        assert any("serve tenants" in line for line in list_demo_processes(tmp_path))
        process.send_signal(number)
        output, _ = process.communicate(timeout=TIMEOUT_SECONDS)
    assert (process.returncode, output.splitlines()[-1]) == (130, "demo: interrupted")
    assert list_demo_processes(tmp_path) == []
    assert list(tmp_path.iterdir()) == []


@pytest.mark.slow
def test_unexpected_answer_of_the_service_stops_the_demo(tmp_path: Path) -> None:
    """The demo checks the HTTP status and the resource status that it narrates."""
    session = demo.Session(tmp_path, Console(), None)
    with session.serve_tenants() as (operator, _):
        with pytest.raises(demo.DemoError, match="201 instead of 200"):
            session.send_request(operator, "PUT", "/v1.0/blue")
        with pytest.raises(demo.DemoError, match="instead of ERROR"):
            demo.show_status(session, operator, "/v1.0/blue", "ERROR")


@pytest.mark.slow
def test_service_that_cannot_start_is_reported_with_its_reason(tmp_path: Path) -> None:
    """The demo must not wait for an address that never comes."""
    session = demo.Session(tmp_path, Console(), None)
    (tmp_path / "settings.yaml").write_text("{")
    with pytest.raises(demo.DemoError, match=r"(?s)did not start: .*settings\.yaml"), session.serve_tenants():
        pass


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
