"""Access to the data of real Fuel environments, which is not part of the project and may be absent."""

import os
import shutil
from pathlib import Path, PurePosixPath

import pytest
import yaml

ROOT = Path(__file__).resolve().parents[2]
DATA_VARIABLE = "CONFIGDB_SYNC_FIXTURES"
YAML_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
"""Gives the same values as ``yaml.safe_load``, but faster."""
_MAX_LINK_BYTES = 200


def find_data_directory() -> Path | None:
    """Return the directory that ``CONFIGDB_SYNC_FIXTURES`` names, or None if the variable is not set.

    Raises ``FileNotFoundError`` for a wrong path, which would otherwise silently skip the tests that need the data.
    """
    if not (configured_path := os.environ.get(DATA_VARIABLE)):
        return None
    directory = ROOT / configured_path
    if not (directory / "clusters").is_dir():
        raise FileNotFoundError(f"{DATA_VARIABLE} is {configured_path}, which has no clusters/; correct or unset it")
    return directory


def require_data() -> Path:
    """Return the data directory, or skip the test unless the directory has the recordings of Fuel.

    Such a directory also has the environments that the tests name by their IDs. A user's own clouds are not enough.
    """
    directory = find_data_directory()
    if directory is None or not (directory / "recorded").is_dir():
        pytest.skip("no real data: needs the recordings of Fuel (see CONTRIBUTING.md)")
    return directory


def list_environment_ids() -> list[int]:
    """Return the IDs of all environments in the data directory, for the tests that accept any cloud."""
    directory = find_data_directory()
    paths = [] if directory is None else directory.glob("clusters/env-*")
    ids = [path.name.removeprefix("env-") for path in paths]
    if invalid_ids := [text for text in ids if not text.isdecimal()]:
        raise pytest.UsageError(f"{directory}/clusters/env-{invalid_ids[0]} must end in the environment's ID in Fuel")
    return sorted(map(int, ids))


def copy_environment(number: int, destination: Path) -> Path:
    """Make a writable copy of an environment's node directories, and return ``destination``.

    Symbolic links that were stored as small text files are restored. Skips the test without the data.
    """
    return copy_nodes(f"clusters/env-{number}", destination)


def copy_nodes(name: str, destination: Path) -> Path:
    """Copy the node trees in the fixtures' directory ``name``, as ``copy_environment`` does."""
    return _copy_trees(require_data() / name, destination)


def copy_any_environment(number: int | None, destination: Path) -> Path:
    """Like ``copy_environment``, for an ID from ``list_environment_ids``. None skips the test."""
    directory = find_data_directory()
    if directory is None or number is None:
        pytest.skip(f"no real data: set {DATA_VARIABLE} to test with your own cloud (see CONTRIBUTING.md)")
    return _copy_trees(directory / f"clusters/env-{number}", destination)


def _copy_trees(source: Path, destination: Path) -> Path:
    shutil.copytree(source, destination, symlinks=True)
    make_writable(destination)
    for node in sorted(destination.iterdir()):
        restore_links(node)
    return destination


def make_writable(root: Path) -> None:
    """Add write permission for the owner to everything below ``root``."""
    for directory, _, files in os.walk(root):
        Path(directory).chmod(Path(directory).stat().st_mode | 0o700)
        for path in (Path(directory, name) for name in files):
            if not path.is_symlink():
                path.chmod(path.stat().st_mode | 0o600)


def restore_links(node_dir: Path) -> None:
    """Turn each file below ``node/etc`` that contains only the path of another file into a link to it."""
    targets: dict[Path, str] = {}
    for path in sorted((node_dir / "etc").rglob("*")):
        if path.is_file() and not path.is_symlink() and path.stat().st_size <= _MAX_LINK_BYTES:
            content = path.read_bytes()
            if _is_link_stored_as_text(path, content, node_dir):
                targets[path] = os.fsdecode(content)
    for path, target in targets.items():
        path.unlink()
        path.symlink_to(target)


def _is_link_stored_as_text(path: Path, content: bytes, node_dir: Path) -> bool:
    """Return whether a file's content is just the relative path of another file of the same node."""
    if not content or b"\n" in content or b"\0" in content or PurePosixPath(os.fsdecode(content)).is_absolute():
        return False
    target = Path(os.path.normpath(path.parent / os.fsdecode(content)))
    return target != path and target.is_relative_to(node_dir) and target.is_file()
