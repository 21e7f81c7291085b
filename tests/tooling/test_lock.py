"""The lock files match ``pyproject.toml`` and the test peers, have hashes, and contain no machine-specific settings."""

import json
import re
import sys
import tomllib
from importlib.metadata import packages_distributions
from pathlib import Path

import cpython
import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name
from peers import PEERS

ROOT = Path(__file__).resolve().parents[2]
RUNTIME_LOCK = "requirements.txt"
DEVELOPMENT_LOCK = "requirements-dev.txt"
SITE_LOCK = "script/support/site_tools.txt"
PEER_LOCKS = {
    path.stem: str(path.with_suffix(".txt").relative_to(ROOT))
    for path in sorted(ROOT.glob("tests/peers/requirements/*.in"))
}
NODE_RUBY_LOCK = "tests/hiera_backend/node-ruby.json"


def read_pins(name: str) -> dict[str, str]:
    pins = re.findall(r"^([\w.-]+)==([^\s;\\]+)", (ROOT / name).read_text(encoding="utf-8"), flags=re.MULTILINE)
    return {canonicalize_name(package): version for package, version in pins}


def read_requirements(*extras: str) -> list[Requirement]:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    texts = [*project["project"]["dependencies"], *project["build-system"]["requires"]]
    texts += [text for extra in extras for text in project["project"]["optional-dependencies"][extra]]
    return [Requirement(text) for text in texts]


@pytest.mark.parametrize(("name", "extras"), [(RUNTIME_LOCK, ()), (DEVELOPMENT_LOCK, ("test", "lint"))])
def test_every_requirement_is_locked(name: str, extras: tuple[str, ...]) -> None:
    pins = read_pins(name)
    missing = [
        str(requirement)
        for requirement in read_requirements(*extras)
        if not requirement.specifier.contains(pins.get(canonicalize_name(requirement.name), "0"), prereleases=True)
    ]
    assert not missing, "run script/lock"


def test_every_imported_library_is_required() -> None:
    """Another library may stop depending on it, and sets no bound that suits our use."""
    # The programs in `scripts` run on the nodes, with the libraries that are installed there.
    paths = (path for path in (ROOT / "configdb_sync").rglob("*.py") if path.parent.name != "scripts")
    sources = "".join(path.read_text(encoding="utf-8") for path in paths)
    modules = set(
        re.findall(r"^ *(?:lazy )?(?:from|import) (\w+)[\w.]*(?: import | as |$)", sources, flags=re.MULTILINE)
    )
    modules -= {*sys.stdlib_module_names, "_typeshed", "configdb_sync"}
    distributions = packages_distributions()
    imported_names = {canonicalize_name(name) for module in modules for name in distributions[module]}
    assert imported_names - {canonicalize_name(item.name) for item in read_requirements("postgresql")} == set()


def test_project_and_plugin_have_the_same_python() -> None:
    version = (ROOT / ".python-version").read_text(encoding="utf-8").strip()
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    assert project["requires-python"] == f">={version}"
    assert cpython.read_minor_version() == version
    assert f"python{version} " in (ROOT / "pre_build_hook").read_text(encoding="utf-8")


def test_development_lock_includes_the_runtime_lock() -> None:
    assert read_pins(RUNTIME_LOCK).items() <= read_pins(DEVELOPMENT_LOCK).items()


def test_every_peer_comes_from_debian_or_has_a_lock_file() -> None:
    downloaded_peers = {name for name, programs in PEERS.items() if not programs} - {"package-index"}
    assert downloaded_peers <= {*PEER_LOCKS, Path(NODE_RUBY_LOCK).stem}
    packages = json.loads((ROOT / NODE_RUBY_LOCK).read_text(encoding="utf-8"))["packages"]
    assert packages
    assert all(re.fullmatch("[0-9a-f]{64}", package["sha256"]) for package in packages)


@pytest.mark.parametrize("name", PEER_LOCKS.values())
def test_every_requirement_of_a_peer_is_locked(name: str) -> None:
    lines = (ROOT / name).with_suffix(".in").read_text(encoding="utf-8").splitlines()
    pins = read_pins(name)
    for requirement in (Requirement(line) for line in lines if not line.startswith("#")):
        assert requirement.specifier.contains(pins[canonicalize_name(requirement.name)]), "run script/lock"


def test_peers_are_installed_only_from_lock_files() -> None:
    paths = [path for name in ("tests/peers", "tests/lab", "benchmarks") for path in (ROOT / name).rglob("*.py")]
    for path in paths:
        source = path.read_text(encoding="utf-8")
        assert not re.search(r'"(install|download)",', source) or '"--require-hashes"' in source, path


@pytest.mark.parametrize("name", [RUNTIME_LOCK, DEVELOPMENT_LOCK, SITE_LOCK, *PEER_LOCKS.values()])
def test_lock_file_contains_only_hashed_pins(name: str) -> None:
    text = (ROOT / name).read_text(encoding="utf-8")
    entries = re.split(r"\n(?=\S)", re.sub(r"^\s*#.*\n", "", text, flags=re.MULTILINE).strip())
    pattern = re.compile(r"[\w.-]+==\S+(?: ; [^\\]+)?(?: \\\n    --hash=sha256:[0-9a-f]{64})+")
    assert [entry for entry in entries if not pattern.fullmatch(entry.strip())] == []
