"""Lays a portable Python (``runtime/``) and the libraries (``vendor/``) into the plugin. Standard library and pip.

A Fuel Master has Python 2.7 and may have no internet: what the task needs is in the plugin. The Python is the one that
``cpython.json`` pins; ``CONFIGDB_SYNC_RUNTIME=none`` leaves it out. The libraries are those of ``requirements.txt``,
checked against its hashes, built for CentOS 7 (manylinux2014), for several Pythons. ``bom.cdx.json`` lists all of it,
``licences/`` has the texts.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import zipfile
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

import bill
import conda_packages
import cpython
import elf_versions
import pip_directory

ROOT = Path(__file__).resolve().parents[2]
ERROR_PREFIX = "pre_build_hook: "
PYTHONS = "3.11 3.12 3.13"
PLATFORMS = ("manylinux2014_x86_64", "manylinux_2_17_x86_64", "manylinux2010_x86_64", "manylinux1_x86_64")
# A build tool that nothing uses while the product runs, though pbr names it.
NOT_TAKEN = frozenset({"setuptools"})


class BuildError(Exception):
    """The plugin can't be made complete; the text says what to do."""


def is_python_bundled(environ: Mapping[str, str]) -> bool:
    """Return whether the plugin gets its own Python. Raises ``BuildError`` for an unknown setting."""
    value = environ.get("CONFIGDB_SYNC_RUNTIME", "")
    if value not in {"", "none"}:
        raise BuildError(f"CONFIGDB_SYNC_RUNTIME is {value!r}; unset it to bundle the pinned Python, or set it to none")
    return not value


def describe_python(environ: Mapping[str, str]) -> str:
    """Return a line that says which Python a build takes. Raises ``BuildError``."""
    if is_python_bundled(environ):
        return f"Python: CPython {cpython.read_version()} from {conda_packages.CHANNEL}"
    return "no Python in the plugin: the master must have one (CONFIGDB_SYNC_RUNTIME=none)"


def lay(top: Path, environ: Mapping[str, str], cache: Path) -> None:
    """Make ``runtime/``, ``vendor/``, ``licences/`` and the bill of materials below ``top`` again.

    Raises ``BuildError``.
    """
    for name in ("runtime", "vendor", bill.TEXTS):
        shutil.rmtree(top / name, ignore_errors=True)
    pythons = set(environ.get("CONFIGDB_SYNC_PYTHONS", PYTHONS).split())
    runtime_packages = []
    try:
        if is_python_bundled(environ):
            runtime_packages = cpython.build(top / "runtime", cache)
            check(top / "runtime", elf_versions.LIMITS)
            pythons.add(cpython.read_minor_version())
        for version in sorted(pythons):
            libraries(top, version, cache)
        check(top / "vendor", elf_versions.LIMITS)
        bill.write(top, pip_directory.obtain(bill.PINS, cache / "bill"), runtime_packages)
    except (bill.BillError, conda_packages.CondaError, cpython.RuntimeBuildError, pip_directory.PipError) as error:
        raise BuildError(str(error)) from None


def clean(top: Path) -> None:
    """Remove compiled code below ``top``, hidden directories aside: the builder takes along all that isn't hidden."""
    for directory in top.iterdir():
        if directory.is_dir() and not directory.is_symlink() and not directory.name.startswith("."):
            for path in [directory, *directory.rglob("__pycache__")]:
                if path.name == "__pycache__":
                    shutil.rmtree(path)


def files(directory: Path) -> Iterator[Path]:
    """Yield the files below a directory, no links."""
    return (path for path in sorted(directory.rglob("*")) if path.is_file() and not path.is_symlink())


def libraries(top: Path, version: str, cache: Path) -> None:
    """Unpack the wheels of ``requirements.txt`` for Python ``version``; what is the same for all goes to ``common``."""
    tag = f"cp{version.replace('.', '')}"
    directory = cache / "plugin" / tag
    whole = (ROOT / "requirements.txt").read_text(encoding="utf-8")
    # What some Pythons need alone, such as a module that newer ones have no more, the others must not see.
    conditional = {name.replace("-", "_") for name in re.findall(r"^([\w.-]+)==\S+ *;", whole, flags=re.MULTILINE)}
    lock = locked_for(whole, version)
    kept = directory / "requirements.txt"
    if not kept.exists() or kept.read_text(encoding="utf-8") != lock:
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir(parents=True)
        new = kept.with_name("wanted.txt")
        new.write_text(lock, encoding="utf-8")
        _download(new, version, tag, directory)
        new.rename(kept)
    (top / "vendor" / tag).mkdir(parents=True)
    for wheel in sorted(directory.glob("*.whl")):
        name = wheel.name.split("-")[0]
        common = wheel.name.endswith("-none-any.whl") and name not in conditional
        if name in NOT_TAKEN:
            continue
        target = top / "vendor" / ("common" if common else tag)
        if common and list(target.glob(f"{name}-*.dist-info")):
            continue
        _unpack_wheel(wheel, target)


def check(directory: Path, limits: Mapping[str, tuple[int, ...]]) -> None:
    """Raise ``BuildError`` if a native file below ``directory`` wants more of the system than ``limits``."""
    for path in files(directory):
        content = path.read_bytes()
        if not elf_versions.is_elf(content):
            continue
        try:
            found = elf_versions.too_new(elf_versions.wanted(content), dict(limits))
        except elf_versions.NotReadableError as error:
            raise BuildError(f"{path.relative_to(directory.parent)}: {error}") from None
        if found:
            raise BuildError(
                f"{path.relative_to(directory.parent)} wants {found[0].name} of {found[0].library}, which CentOS 7 doesn't"
                " have; pin a build for x86_64 and glibc 2.17"
            )


def locked_for(lock: str, version: str) -> str:
    """Return the lines of a lock file that hold for Python ``version``, without their conditions.

    pip would go by the Python that it runs in, whatever ``--python-version`` says.
    """
    from pip._vendor.packaging.markers import Marker

    # A requirement and the lines with its hashes, which end in a backslash but for the last.
    entries = re.split(r"(?<!\\)\n", lock)
    found = []
    for entry in entries:
        condition = re.match(r"([^#;\\\n]+?) *; *([^\\\n]+?)(?= *\\?(?:\n|$))", entry)
        if condition is None:
            found.append(entry)
        elif Marker(condition[2]).evaluate({"python_version": version, "python_full_version": f"{version}.99"}):
            found.append(condition[1] + entry[condition.end() :])
    return "\n".join(found)


def _download(lock: Path, version: str, tag: str, directory: Path) -> None:
    command = [sys.executable, "-m", "pip", "download", "-qq", "--no-deps", "--require-hashes", "--only-binary=:all:"]
    command += ["--implementation=cp", f"--python-version={version}", f"--dest={directory}", f"--requirement={lock}"]
    command += [f"--abi={abi}" for abi in (tag, "abi3", "none")]
    command += [f"--platform={platform}" for platform in PLATFORMS]
    done = subprocess.run(command, check=False, capture_output=True, text=True)
    if done.returncode:
        said = (done.stderr.strip() or "no reason given").splitlines()[-1]
        raise BuildError(f"pip can't download the libraries for Python {version}: {said}")


def _unpack_wheel(wheel: Path, target: Path) -> None:
    with zipfile.ZipFile(wheel) as file:
        for member in file.infolist():
            directory, _, inner = member.filename.partition("/")
            if directory.endswith(".data"):
                # Commands and headers; libraries in there would need more than this.
                if inner.split("/")[0] in {"purelib", "platlib"}:
                    raise BuildError(f"{wheel.name} has libraries in {directory}")
                continue
            if "/tests/" not in member.filename:
                file.extract(member, target)


def sizes(top: Path, names: Iterable[str]) -> str:
    """Say how big what was laid is."""
    found = ((name, [path.lstat().st_size for path in (top / name).rglob("*")]) for name in names)
    return ", ".join(f"{name}: {len(each)} files, {sum(each) / 1e6:.0f} MB" for name, each in found if each)


def main() -> int:
    cache = Path(os.environ.get("CONFIGDB_SYNC_CACHE", ROOT / ".cache"))
    try:
        print(describe_python(os.environ))
        lay(ROOT, os.environ, cache)
        clean(ROOT)
    except (BuildError, OSError) as error:
        print(f"{ERROR_PREFIX}{error}", file=sys.stderr)
        return 1
    print(sizes(ROOT, ("runtime", "vendor")))
    return 0


if __name__ == "__main__":
    sys.exit(main())
