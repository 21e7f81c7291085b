"""Build the plugin's RPM with fuel-plugin-builder from a staged copy of its files, and check the result."""

import argparse
import atexit
import hashlib
import os
import shutil
import stat
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path

import bootstrap
import conda_packages
import cpython
import man_page
import peers
import plugin_runtime

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = ("rpm", "rpmbuild", "dpkg-scanpackages")
DIRECTORIES = ("configdb_sync", "deployment_scripts", "services", "repositories", "docs", "third_party")
FILES = (
    *("metadata.yaml", "environment_config.yaml", "deployment_tasks.yaml"),
    *("pre_build_hook", "pre_install.sh", "post_install.sh", "uninstall.sh"),
    *("requirements.txt", "LICENSE", "README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"),
)
# The files that pre_build_hook needs.
SUPPORT = Path("script/support")
SUPPORT_FILES = (
    *("plugin_runtime.py", "elf_versions.py", "pip_directory.py", "build_tools.py", "build_tools.txt", "man_page.py"),
    *("cpython.py", "cpython.json", "conda_packages.py", "rattler_worker.py", "rattler.txt"),
    *("bill.py", "natives.json"),
)
IGNORED = shutil.ignore_patterns("__pycache__", "*.pyc", "*.egg-info")
# The features that CentOS 7's rpm 4.11 supports.
RPM_FEATURES = {
    "rpmlib(CompressedFileNames)",
    "rpmlib(FileDigests)",
    "rpmlib(PayloadFilesHavePrefix)",
    "rpmlib(PartialHardlinkSets)",
    "rpmlib(PayloadIsXz)",
}
REQUIRED_FILES = (
    *("metadata.yaml", "environment_config.yaml", "deployment_tasks.yaml", "repositories/ubuntu/Packages.gz"),
    *("deployment_scripts/upload_data_to_configdb", "deployment_scripts/configdb-sync", "deployment_scripts/stage.pp"),
    *("deployment_scripts/hiera_backend", "deployment_scripts/puppet/configdb/lib/configdb_hiera.rb"),
    *("configdb_sync/cli/main.py", "vendor/click/__init__.py", "vendor/psycopg/__init__.py"),
    *("services/checks/real-requests", "services/checks/real_requests.py"),
    *("runtime/bin/python3", "bom.cdx.json", "licenses"),
    *(f"share/{path}" for path in (man_page.MAN_PAGE_PATH, man_page.COMPLETION_PATH)),
)


class PackageError(Exception):
    """The RPM cannot be built or is invalid."""


def stage_plugin_files(destination: Path) -> None:
    """Copy the plugin's files to ``destination``, without tests, hidden files and generated files."""
    for name in DIRECTORIES:
        shutil.copytree(ROOT / name, destination / name, symlinks=True, ignore=IGNORED)
    for name in FILES:
        shutil.copy2(ROOT / name, destination / name)
    support = destination / SUPPORT
    support.mkdir(parents=True)
    for name in SUPPORT_FILES:
        shutil.copy2(ROOT / SUPPORT / name, support / name)
    for path in (destination, *destination.rglob("*")):
        if not path.is_symlink():
            # The modes must not depend on the checkout's umask.
            mode = path.stat().st_mode
            path.chmod(0o755 if path.is_dir() or mode & stat.S_IXUSR else 0o644)


def run_fpb(action: str, directory: Path, **environ: str) -> None:
    """Run fuel-plugin-builder. Raises ``PackageError`` with the end of its output if it fails."""
    command = [sys.executable, str(Path(__file__).with_name("fpb.py")), f"--{action}", str(directory), "--debug"]
    process = subprocess.run(
        command,
        env={"CONFIGDB_SYNC_CACHE": str(ROOT / ".cache"), **os.environ, "PYTHON": sys.executable} | environ,
        check=False,
        capture_output=True,
        text=True,
    )
    if process.returncode:
        lines = [line for line in (process.stdout + process.stderr).splitlines() if "schema validation" not in line]
        for line in lines:
            # Drop the traceback that the builder adds to the hook's message.
            if message := line.partition(f" {plugin_runtime.ERROR_PREFIX}")[2]:
                raise PackageError(message)
        raise PackageError("\n".join(["fuel-plugin-builder failed:", *lines[-25:]]))


def build(output_dir: Path) -> Path:
    """Write the checked RPM, its checksum and its bill of materials to ``output_dir``, and return the RPM's path.

    Raises ``PackageError``.
    """
    missing_programs = [program for program in PROGRAMS if shutil.which(program) is None]
    if missing_programs:
        raise PackageError(f"cannot find {', '.join(missing_programs)}; install rpm and dpkg-dev")
    with tempfile.TemporaryDirectory(prefix="configdb-sync-plugin-") as temporary_dir:
        # The files that the hook creates must be world-readable too.
        os.umask(0o022)
        directory = Path(temporary_dir) / "plugin"
        stage_plugin_files(directory)
        run_fpb("build", directory)
        rpm_files = list(directory.glob("configdb-sync-*.noarch.rpm"))
        if len(rpm_files) != 1:
            raise PackageError("fuel-plugin-builder produced no RPM")
        problems = list(check_rpm(rpm_files[0]))
        if problems:
            raise PackageError("\n".join(["the RPM is invalid:", *problems]))
        output_dir.mkdir(parents=True, exist_ok=True)
        rpm = Path(shutil.copy2(rpm_files[0], output_dir))
        shutil.copy2(directory / "bom.cdx.json", f"{rpm}.cdx.json")
    # The format of sha256sum, without a directory, so that `sha256sum -c` works wherever both files are copied.
    Path(f"{rpm}.sha256").write_text(f"{hashlib.sha256(rpm.read_bytes()).hexdigest()}  {rpm.name}\n", encoding="ascii")
    return rpm


def query_rpm(rpm: Path, *options: str) -> list[str]:
    """Return the output lines of an rpm query on a package file."""
    command = ["rpm", "-qp", "--nosignature", *options, str(rpm)]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.splitlines()


def check_rpm(rpm: Path) -> Iterator[str]:
    """Yield the problems of a built RPM."""
    files = query_rpm(rpm, "--list")
    root = min(files, key=len, default="")
    paths = {name.removeprefix(f"{root}/") for name in files}
    yield from (f"{name} is missing" for name in REQUIRED_FILES if name not in paths)
    yield from (f"{name} must not be packaged" for name in sorted(paths) if is_development_file(name))
    yield from check_requirements(query_rpm(rpm, "--requires"))
    compressor = query_rpm(rpm, "--queryformat", "%{PAYLOADCOMPRESSOR}")
    if compressor not in (["gzip"], ["xz"]):
        yield f"the payload is compressed by {compressor}, which CentOS 7's rpm cannot read"
    capabilities = [line for line in query_rpm(rpm, "--provides") if not line.startswith("configdb-sync-")]
    yield from (f"the RPM claims to provide {line}" for line in capabilities)
    modes = query_rpm(rpm, "--queryformat", "[%{FILEMODES:octal} %{FILENAMES}\n]")
    yield from (f"a file has an unsafe mode: {line}" for line in modes if not has_safe_mode(int(line.split(" ")[0], 8)))
    owners = set(query_rpm(rpm, "--queryformat", "[%{FILEUSERNAME}:%{FILEGROUPNAME}\n]"))
    if owners != {"root:root"}:
        print(f"warning: the packaged files belong to {', '.join(owners)}; build as root to fix this", file=sys.stderr)


def check_requirements(requirements: Iterable[str]) -> Iterator[str]:
    """Yield a problem for each requirement that the master's rpm cannot satisfy."""
    for line in requirements:
        name = line.split(" ")[0]
        if name not in RPM_FEATURES and name != "/bin/sh":
            yield f"the RPM requires {line}, which a Fuel master may lack"


def has_safe_mode(mode: int) -> bool:
    """Return whether a file is a link, or is world-readable and writable only by its owner."""
    return stat.S_ISLNK(mode) or (mode & 0o044 == 0o044 and not mode & 0o022)


def is_development_file(name: str) -> bool:
    """Return whether a path belongs to tests, caches or version control."""
    parts = name.split("/")
    return parts[0] == "tests" or bool({"__pycache__", ".git", ".venv", ".cache", ".build"} & set(parts))


def main() -> int:
    parser = argparse.ArgumentParser(prog="script/plugin", description=__doc__)
    parser.add_argument("directory", nargs="?", type=Path, default=ROOT / "dist", help="the output directory")
    parser.add_argument("--check", action="store_true", help="only check the plugin's files")
    arguments = parser.parse_args()
    try:
        if arguments.check:
            run_fpb("check", ROOT)
            print("The plugin's files are valid.")
            return 0
        print(f"Python: CPython {cpython.read_version()} from {conda_packages.CHANNEL}")
        peers.install(["rpm"])
        print(build(arguments.directory.resolve()))
    except (PackageError, OSError) as error:
        print(f"plugin: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    atexit.register(bootstrap.restore_ownership)
    sys.exit(main())
