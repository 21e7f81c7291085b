"""Add a portable Python (``runtime/``) and the libraries (``vendor/``) to the plugin.

A Fuel master has Python 2.7 and may have no internet access. ``cpython.json`` pins the bundled Python, and the
libraries are the manylinux2014 wheels of ``requirements.txt`` for that version. ``bom.cdx.json`` lists everything, and
``licenses/`` holds the license texts. ``share/`` gets the man page and the bash completion.
"""

import os
import re
import shutil
import subprocess
import sys
import zipfile
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

import bill
import build_tools
import conda_packages
import cpython
import elf_versions
import pip_directory

ROOT = Path(__file__).resolve().parents[2]
ERROR_PREFIX = "pre_build_hook: "
PLATFORMS = ("manylinux2014_x86_64", "manylinux_2_17_x86_64", "manylinux2010_x86_64", "manylinux1_x86_64")
# pbr depends on setuptools, but nothing imports it at run time.
EXCLUDED_PACKAGES = frozenset({"setuptools"})


class BuildError(Exception):
    """The runtime or the libraries cannot be added."""


def bundle_runtime_and_libraries(root: Path, cache: Path) -> None:
    """Recreate ``runtime/``, ``vendor/``, ``licenses/`` and the bill of materials below ``root``.

    Raises ``BuildError``.
    """
    for name in ("runtime", "vendor", bill.LICENSE_DIRECTORY):
        shutil.rmtree(root / name, ignore_errors=True)
    try:
        build_tools.load(cache)
        runtime_packages = cpython.build(root / "runtime", cache)
        check_binaries(root / "runtime", elf_versions.LIMITS)
        unpack_libraries(root / "vendor", cache)
        check_binaries(root / "vendor", elf_versions.LIMITS)
        bill.write(root, runtime_packages)
    except (bill.BillError, conda_packages.CondaError, cpython.RuntimeBuildError, pip_directory.PipError) as error:
        raise BuildError(str(error)) from None


def write_man_page_and_completion(root: Path) -> None:
    """Write the man page and the bash completion to ``share/`` under ``root``.

    The bundled Python must already be installed under ``root``. Raises ``BuildError``.
    """
    # Use the bundled Python. The generator imports the CLI, and the current interpreter may lack its dependencies.
    generator = Path(__file__).with_name("man_page.py")
    command = [str(root / "runtime/bin/python3"), "-B", "-s", str(generator), str(root / "share")]
    environ = {"PYTHONPATH": f"{root}{os.pathsep}{root / 'vendor'}", "PYTHONUTF8": "1"}
    process = subprocess.run(command, env=environ, check=False, capture_output=True, text=True)
    if process.returncode:
        reason = (process.stderr.strip() or f"exit code {process.returncode}").splitlines()[-1]
        raise BuildError(f"the bundled Python cannot generate the man page: {reason}; check that script/man works")


def remove_bytecode(root: Path) -> None:
    """Remove bytecode below ``root``, except in hidden directories, which the builder does not package."""
    for directory in root.iterdir():
        if directory.is_dir() and not directory.is_symlink() and not directory.name.startswith("."):
            for path in [directory, *directory.rglob("__pycache__")]:
                if path.name == "__pycache__":
                    shutil.rmtree(path)


def _list_files(directory: Path) -> Iterator[Path]:
    """Yield the regular files below a directory."""
    return (path for path in sorted(directory.rglob("*")) if path.is_file() and not path.is_symlink())


def unpack_libraries(target: Path, cache: Path) -> None:
    """Unpack the wheels of ``requirements.txt`` for the bundled Python into ``target``."""
    python_version = cpython.read_minor_version()
    abi_tag = f"cp{python_version.replace('.', '')}"
    wheel_dir = cache / "plugin" / abi_tag
    lock_text = filter_lock((ROOT / "requirements.txt").read_text(encoding="utf-8"), python_version)
    cached_lock = wheel_dir / "requirements.txt"
    if not cached_lock.exists() or cached_lock.read_text(encoding="utf-8") != lock_text:
        shutil.rmtree(wheel_dir, ignore_errors=True)
        wheel_dir.mkdir(parents=True)
        new_lock = cached_lock.with_name("requirements.new")
        new_lock.write_text(lock_text, encoding="utf-8")
        _download_wheels(new_lock, python_version, abi_tag, wheel_dir)
        new_lock.rename(cached_lock)
    for wheel in sorted(wheel_dir.glob("*.whl")):
        if wheel.name.split("-")[0] not in EXCLUDED_PACKAGES:
            _unpack_wheel(wheel, target)


def check_binaries(directory: Path, limits: Mapping[str, tuple[int, ...]]) -> None:
    """Raise ``BuildError`` if a binary below ``directory`` needs newer symbol versions than ``limits``."""
    for path in _list_files(directory):
        content = path.read_bytes()
        if not elf_versions.is_elf(content):
            continue
        try:
            unsupported = elf_versions.find_unsupported(elf_versions.read_versions(content), limits)
        except elf_versions.InvalidElfError as error:
            raise BuildError(f"{path.relative_to(directory.parent)}: {error}") from None
        if unsupported:
            raise BuildError(
                f"{path.relative_to(directory.parent)} needs {unsupported[0].name} of {unsupported[0].library}, "
                "which CentOS 7 lacks; pin a build for x86_64 and glibc 2.17"
            )


def filter_lock(lock: str, python_version: str) -> str:
    """Return the entries of a lock file that apply to a Python version, without their environment markers.

    pip would evaluate the markers for the interpreter that runs it, regardless of ``--python-version``.
    """
    from pip._vendor.packaging.markers import Marker

    # An entry is a requirement and its hashes, joined by backslashes.
    entries = re.split(r"(?<!\\)\n", lock)
    applicable_entries = []
    for entry in entries:
        condition = re.match(r"(?P<requirement>[^#;\\\n]+?) *; *(?P<marker>[^\\\n]+?)(?= *\\?(?:\n|$))", entry)
        if condition is None:
            applicable_entries.append(entry)
        elif Marker(condition["marker"]).evaluate(
            {"python_version": python_version, "python_full_version": f"{python_version}.99"}
        ):
            applicable_entries.append(condition["requirement"] + entry[condition.end() :])
    return "\n".join(applicable_entries)


def _download_wheels(lock_file: Path, python_version: str, abi_tag: str, directory: Path) -> None:
    command = [sys.executable, "-m", "pip", "download", "-qq", "--no-deps", "--require-hashes", "--only-binary=:all:"]
    command += [
        "--implementation=cp",
        f"--python-version={python_version}",
        f"--dest={directory}",
        f"--requirement={lock_file}",
    ]
    command += [f"--abi={abi}" for abi in (abi_tag, "abi3", "none")]
    command += [f"--platform={platform}" for platform in PLATFORMS]
    process = subprocess.run(command, check=False, capture_output=True, text=True)
    if process.returncode:
        reason = (process.stderr.strip() or "no reason given").splitlines()[-1]
        raise BuildError(f"pip cannot download the libraries for Python {python_version}: {reason}")


def _unpack_wheel(wheel: Path, target: Path) -> None:
    with zipfile.ZipFile(wheel) as archive:
        for member in archive.infolist():
            directory, _, relative_path = member.filename.partition("/")
            if directory.endswith(".data"):
                # Scripts and headers are not needed. Libraries would have to be moved, which is not implemented.
                if relative_path.split("/")[0] in {"purelib", "platlib"}:
                    raise BuildError(f"{wheel.name} has libraries in {directory}, which this build cannot unpack")
                continue
            if "/tests/" not in member.filename and not member.filename.startswith("tornado/test/"):
                archive.extract(member, target)


def describe_sizes(root: Path, names: Iterable[str]) -> str:
    """Return the number of files and the size of each named directory."""
    sizes_by_name = ((name, [path.lstat().st_size for path in (root / name).rglob("*")]) for name in names)
    return ", ".join(f"{name}: {len(sizes)} files, {sum(sizes) / 1e6:.0f} MB" for name, sizes in sizes_by_name if sizes)


def main() -> int:
    cache = Path(os.environ.get("CONFIGDB_SYNC_CACHE", ROOT / ".cache"))
    try:
        bundle_runtime_and_libraries(ROOT, cache)
        write_man_page_and_completion(ROOT)
        remove_bytecode(ROOT)
    except (BuildError, OSError) as error:
        print(f"{ERROR_PREFIX}{error}", file=sys.stderr)
        return 1
    print(describe_sizes(ROOT, ("runtime", "vendor")))
    return 0


if __name__ == "__main__":
    sys.exit(main())
