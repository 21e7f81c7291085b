"""The contents of the RPM, and its tasks in an empty root."""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import build_plugin
import build_tools
import cpython
import man_page
import pytest
import yaml

from tests.fuel.plugin import jail as jails
from tests.fuel.plugin.bytecode import SharedBytecode
from tests.fuel.plugin.conftest import ROOT
from tests.fuel.plugin.jail import Jail
from tests.fuel.plugin.tasks import DIRECTORY, enable_plugin, run_stage
from tests.peers.stock_builder import install_stock_builder
from tests.support.command_line import snapshot_contents
from tests.support.fixtures import require_data
from tests.support.trees import create_node_trees


def test_rpm_contains_the_plugin_and_no_development_files(rpm: Path) -> None:
    listing = subprocess.run(["rpm", "-qpl", rpm], capture_output=True, text=True, check=True).stdout.split("\n")
    paths = {line.removeprefix(f"/{DIRECTORY}/") for line in listing if line}
    top_level = {name.split("/")[0] for name in paths if not name.startswith("/")}
    assert top_level == {
        *("metadata.yaml", "environment_config.yaml", "deployment_tasks.yaml", "deployment_scripts", "repositories"),
        *("pre_build_hook", "pre_install.sh", "post_install.sh", "uninstall.sh", "services", "configdb_sync"),
        *("runtime", "vendor", "docs", "share", "script", "third_party", "licenses", "bom.cdx.json"),
        *(
            "LICENSE",
            "README.md",
            "CHANGELOG.md",
            "CONTRIBUTING.md",
            "SECURITY.md",
            "requirements.txt",
            "checksums.sha1",
        ),
    }
    forbidden_parts = (
        "__pycache__",
        "/tests/",
        ".git/",
        ".pyc",
        ".egg-info",
        "libtcl",
        "/tkinter/",
        "/idlelib/",
        "/include/",
    )
    assert [name for name in paths if any(part in f"/{name}/" for part in forbidden_parts)] == []
    assert {"runtime/bin/python3", "vendor/requests"} <= paths
    python_tags = {tag for name in paths for tag in re.findall(r"\.cpython-(\d+)-", name)}
    assert python_tags == {cpython.read_minor_version().replace(".", "")}
    modules = {str(path.relative_to(ROOT)) for path in (ROOT / "configdb_sync").rglob("*.py")}
    assert modules <= paths
    backend = {
        str(path.relative_to(ROOT)) for path in (ROOT / "deployment_scripts/puppet").rglob("*") if path.is_file()
    }
    assert {"deployment_scripts/hiera_backend"} | backend <= paths
    scripts = subprocess.run(["rpm", "-qp", "--scripts", rpm], capture_output=True, text=True, check=True).stdout
    assert f"plugin=/{DIRECTORY}\n" in scripts
    assert "%{" not in scripts
    assert "%%" not in scripts


def test_package_is_readable_by_centos_7(rpm: Path) -> None:
    assert list(build_plugin.check_rpm(rpm)) == []
    assert list(build_plugin.check_requirements(["rpmlib(PayloadIsZstd) <= 5.4.18-1"]))


def test_bill_of_materials_lists_every_component_with_version_and_license(master: Jail) -> None:
    """CycloneDX's own library can read the bill, and every component has a license text."""
    root = master.root / DIRECTORY
    build_tools.load(ROOT / ".cache")
    from cyclonedx.model.bom import Bom

    bill = json.loads((root / "bom.cdx.json").read_text())
    components = {component.name: component for component in Bom.from_json(bill).components}
    locked_names = set(re.findall(r"^([\w.-]+)==", (ROOT / "requirements.txt").read_text(), flags=re.MULTILINE))
    vendored_names = {
        re.split(r"-\d", path.name)[0].replace("_", "-").lower() for path in root.glob("vendor/*.dist-info")
    }
    assert vendored_names <= components.keys()
    assert locked_names - components.keys() <= {"setuptools", "legacy-cgi"}
    assert components["python"].version == cpython.read_version()
    assert {"OpenSSL", "libpq", "MIT Kerberos", "LibYAML"} <= components.keys()
    unversioned = {"LibYAML", "libffi"}  # statically linked, without a version
    assert [
        name
        for name, component in components.items()
        if not component.licenses or not (component.version or name in unversioned)
    ] == []
    assert len(list((root / "licenses").iterdir())) == len(bill["components"])
    assert [
        path for path in (root / "licenses").iterdir() if not any(file.stat().st_size for file in path.iterdir())
    ] == []


def test_bill_of_materials_lists_exactly_the_shipped_conda_packages(master: Jail) -> None:
    """The lock file also pins build tools and libgcc, which are under the GPL and must not be shipped."""
    root = master.root / DIRECTORY
    components = json.loads((root / "bom.cdx.json").read_text())["components"]
    purls_by_name = {entry["name"]: entry["purl"] for entry in components if entry["purl"].startswith("pkg:conda/")}
    package_by_library = {
        "libbz2": "bzip2",
        "libcrypto": "openssl",
        "libssl": "openssl",
        "libsqlite3": "libsqlite",
        "libz": "libzlib",
    }
    libraries = {path.name.partition(".")[0] for path in root.glob("runtime/lib/*.so*")}
    assert purls_by_name.keys() == {"python", *(package_by_library.get(library, library) for library in libraries)}
    pins = {package["name"]: package for package in json.loads(cpython.LOCK_FILE.read_text())["packages"]}
    for name, url in purls_by_name.items():
        assert all(pins[name][field] in url for field in ("version", "build", "sha256"))
        for license_file in (root / f"licenses/{name}-{pins[name]['version']}").iterdir():
            assert b"GNU GENERAL PUBLIC LICENSE" not in license_file.read_bytes(), license_file


def test_the_runtime_is_small_and_holds_no_build_path(master: Jail) -> None:
    """Anyone who could create a leftover build path on a master would control root's OpenSSL configuration."""
    files = [path for path in (master.root / DIRECTORY / "runtime").rglob("*") if path.is_file()]
    build_paths = (bytes(ROOT / ".cache"), b"configdb-sync-plugin-", b"_placehold_")
    assert [path for path in files if any(text in path.read_bytes() for text in build_paths)] == []
    assert sum(path.lstat().st_size for path in files) < 40_000_000


def test_postgresql_driver_is_bundled(master: Jail) -> None:
    """Two masters need a shared database, and a master has no internet access."""
    process = master.run("configdb-sync history list --database postgresql+psycopg://nobody@127.0.0.1:9/none")
    assert "Connection refused" in process.stderr, process.stderr


def test_command_runs_without_a_system_python(master: Jail) -> None:
    assert master.run("python3 --version").returncode == 127
    process = master.run("configdb-sync --version")
    assert process.stdout.startswith("configdb-sync, version 0.1"), process.stderr


def test_running_does_not_modify_the_package(master: Jail) -> None:
    shutil.rmtree(master.root / "var/cache/configdb-sync")
    master.run("configdb-sync --version")
    verification = master.rpm("--verify", "--nodeps", "configdb-sync-0.1")
    assert verification.stdout == ""
    assert not list((master.root / DIRECTORY).rglob("__pycache__"))
    assert (master.root / "var/cache/configdb-sync").stat().st_mode & 0o777 == 0o700


def test_override_is_written_by_the_next_deployment(master: Jail) -> None:
    """The password in the plugin's settings must not appear in any output."""
    nodes_dir = create_node_trees(master.root / "trees", "1", "2")
    enable_plugin(master, "etc/fuel/cluster/5/astute.yaml", 5, configdb="embedded", password="CANARY", parallel="2")
    original_contents = snapshot_contents(nodes_dir)
    output = ""
    for stage in ("pre", "main", "post"):
        process = run_stage(master, stage, 5, "--from", "/trees")
        assert process.returncode == 0, process.stdout + process.stderr
        assert process.stdout.splitlines()[-1].startswith("ok:"), process.stdout
        output += process.stdout + process.stderr
    assert snapshot_contents(nodes_dir) == original_contents
    state = master.root / "var/lib/configdb-sync"
    assert state.stat().st_mode & 0o777 == 0o700
    assert (state / "configdb.sqlite").exists()
    # A command without --stage finds the same settings in the environment's file.
    process = master.run("configdb-sync override set debug=true --env 5 --node 2", CONFIGDB_SYNC_STATE="")
    assert process.returncode == 0, process.stderr
    process = run_stage(master, "pre", 5, "--from", "/trees")
    assert process.returncode == 0, process.stdout
    assert "1 file written" in process.stdout
    output += process.stdout + process.stderr
    file = nodes_dir / "node-2/etc/fuel/cluster/5/astute.yaml"
    assert yaml.safe_load(file.read_text())["debug"] is True
    assert "CANARY" not in output
    assert max(map(len, output.splitlines())) < 400


@pytest.mark.parametrize(
    ("env_id", "release", "recording_name", "path"),
    [
        (16, "9.0.1", "astute-master.yaml", "etc/fuel/cluster/16/astute.yaml"),
        (7, "newton", "cluster.yaml", "var/lib/fuel/configs/7/cluster.yaml"),
    ],
)
def test_stages_sync_real_fuel_9_and_10_environments_without_changing_files(
    master: Jail, environment: Callable[[int], Path], env_id: int, release: str, recording_name: str, path: str
) -> None:
    shutil.copytree(environment(env_id), master.root / "trees", symlinks=True)
    deployment_data = yaml.safe_load((require_data() / "nailgun" / release / recording_name).read_text())
    enable_plugin(master, path, env_id, deployment_data, configdb="embedded")
    original_contents = snapshot_contents(master.root / "trees")
    for stage in ("pre", "main"):
        process = run_stage(master, stage, env_id, "--from", "/trees")
        assert process.returncode == 0, process.stdout + process.stderr
    assert "3 nodes" in process.stdout
    assert "0 documents uploaded, 0 files written" in process.stdout
    assert snapshot_contents(master.root / "trees") == original_contents


def test_failure_is_reported_in_the_last_line_and_the_exit_code(master: Jail) -> None:
    create_node_trees(master.root / "trees", "1")
    enable_plugin(master, "etc/fuel/cluster/5/astute.yaml", 5, configdb="url", configdb_url="http://127.0.0.1:9")
    process = run_stage(master, "main", 5, "--from", "/trees", "--time-limit", "20")
    assert process.returncode in {7, 11}
    assert process.stdout.splitlines()[-1].startswith("failed:"), process.stdout
    # By default, the post stage does not fail the deployment.
    process = run_stage(master, "post", 5, "--from", "/trees", "--time-limit", "20")
    assert process.returncode == 0
    assert process.stdout.splitlines()[-1].startswith("warning:")


def test_unsafe_change_can_be_approved_on_the_master(master: Jail) -> None:
    nodes_dir = create_node_trees(master.root / "trees", "1")
    enable_plugin(master, "etc/fuel/cluster/5/astute.yaml", 5, configdb="embedded")
    assert run_stage(master, "main", 5, "--from", "/trees").returncode == 0
    (nodes_dir / "node-1/etc/hiera/globals.yaml").write_text("{}\n")
    process = run_stage(master, "main", 5, "--from", "/trees")
    assert process.returncode == 0
    match = re.search(r"configdb-sync approve (\S+)`", process.stdout.splitlines()[-1])
    assert match
    assert master.run(f"configdb-sync approve {match[1]}").returncode == 0
    process = run_stage(master, "main", 5, "--from", "/trees")
    assert process.stdout.splitlines()[-1].startswith("ok:"), process.stdout


@pytest.fixture(scope="module")
def stock_rpm(needs_rpm: None, needs_node_python: None, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The RPM that the unmodified builder makes of a checkout on Python 2.7. The hook reuses the cached runtime."""
    directory = tmp_path_factory.mktemp("stock") / "project"
    generated = {"dist", "build", "runtime", "vendor", "share"}

    def list_ignored_names(parent: str, names: list[str]) -> list[str]:
        if Path(parent) != ROOT:
            return ["__pycache__"]
        return [name for name in names if name.startswith(".") or name in generated]

    shutil.copytree(ROOT, directory, symlinks=True, ignore=list_ignored_names)
    (directory / "configdb_sync/__pycache__").mkdir()
    (directory / "configdb_sync/__pycache__/x.pyc").touch()
    # Unlike script/plugin, the builder keeps the modes of the checkout, which depend on its owner's umask.
    subprocess.run(["chmod", "-R", "a+rX", directory], check=True)
    environ = install_stock_builder(tmp_path_factory.mktemp("builder"))
    environ |= {"PYTHON": sys.executable, "CONFIGDB_SYNC_CACHE": str(ROOT / ".cache")}
    subprocess.run(["fpb", "--build", "."], cwd=directory, env=environ, umask=0o022, check=True)
    (rpm,) = directory.glob("configdb-sync-*.noarch.rpm")
    return rpm


def test_stock_builder_only_adds_files_to_the_package(stock_rpm: Path, rpm: Path) -> None:
    """``fpb --build .`` packages everything that is not hidden, and otherwise agrees with ``script/plugin``."""
    assert [problem for problem in build_plugin.check_rpm(stock_rpm) if not problem.startswith("tests")] == []
    for query in ("--provides", "--requires", "--scripts"):
        assert build_plugin.query_rpm(stock_rpm, query) == build_plugin.query_rpm(rpm, query)
    assert set(build_plugin.query_rpm(stock_rpm, "--list")) > set(build_plugin.query_rpm(rpm, "--list"))
    # Debian's default is gzip too, so only the level shows that the plugin's own setting was used.
    assert build_plugin.query_rpm(stock_rpm, "--queryformat", "%{PAYLOADCOMPRESSOR} %{PAYLOADFLAGS}") == ["gzip 6"]


def test_package_of_the_stock_builder_is_installed_and_removed_cleanly(stock_rpm: Path, tmp_path: Path) -> None:
    """The definitions for rpmbuild in ``pre_install.sh`` must not reach the shell."""
    jail = jails.create_jail(tmp_path)
    assert "%global" not in "".join(build_plugin.query_rpm(stock_rpm, "--scripts"))
    process = jail.rpm("--install", "--nodeps", "--nosignature", stock_rpm)
    assert process.returncode == 0, process.stderr
    assert jail.run("configdb-sync --version").returncode == 0
    subprocess.run(["sha1sum", "--check", "--quiet", "checksums.sha1"], cwd=tmp_path / DIRECTORY, check=True)
    links = [tmp_path / "usr/share" / path for path in (man_page.MAN_PAGE_PATH, man_page.COMPLETION_PATH)]
    page, completion = ((tmp_path / link.readlink().relative_to("/")).read_text() for link in links)
    assert page == man_page.render_page()
    assert "complete " in completion
    assert jail.rpm("--erase", "--nodeps", "configdb-sync-0.1").returncode == 0
    assert [path for path in (*links, tmp_path / DIRECTORY) if os.path.lexists(path)] == []


def test_invalid_setting_is_reported_with_its_source(master: Jail) -> None:
    enable_plugin(master, "etc/fuel/cluster/5/astute.yaml", 5, configdb="url", configdb_url="nowhere")
    process = run_stage(master, "pre", 5, "--from", "/trees")
    assert process.returncode == 2
    assert "/etc/fuel/cluster/5/astute.yaml (configdb-sync): invalid value for 'configdb_url'" in process.stdout


def test_removal_keeps_state_and_settings(rpm: Path, bytecode: SharedBytecode, tmp_path: Path) -> None:
    jail = jails.create_jail(tmp_path)
    assert jail.rpm("--install", "--nodeps", "--nosignature", rpm).returncode == 0
    bytecode.fill_cache(jail)
    assert jail.run("configdb-sync history list").returncode == 0
    assert (tmp_path / "etc/configdb-sync").stat().st_mode & 0o777 == 0o700
    process = jail.rpm("--erase", "--nodeps", "configdb-sync-0.1")
    assert process.returncode == 0, process.stderr
    assert not (tmp_path / "usr/bin/configdb-sync").is_symlink()
    assert not (tmp_path / DIRECTORY).exists()
    assert not (tmp_path / "var/cache/configdb-sync").exists()
    assert (tmp_path / "var/lib/configdb-sync").is_dir()
    assert (tmp_path / "etc/configdb-sync").is_dir()


def test_checksum_is_written_beside_the_rpm(rpm: Path) -> None:
    output = subprocess.check_output(["sha256sum", rpm.name], cwd=rpm.parent, text=True)
    assert Path(f"{rpm}.sha256").read_text() == output


def test_packaged_bill_of_materials_is_written_beside_the_rpm(rpm: Path, jail_with_plugin: Jail) -> None:
    assert Path(f"{rpm}.cdx.json").read_bytes() == (jail_with_plugin.root / DIRECTORY / "bom.cdx.json").read_bytes()
