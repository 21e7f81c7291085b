"""An installation with something in every part of its state, and a backup and a dump of it."""

import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.operations.backup.installation import Installation, create_installation
from tests.support.command_line import create_command_line


@pytest.fixture(scope="session")
def installation_root(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("installation")


@pytest.fixture
def install(installation_root: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., Installation]:
    """A function that returns a fresh copy of the installation. Its state has absolute paths, so it cannot move."""

    def copy_installation(*, is_encrypted: bool = False) -> Installation:
        root, template = installation_root / "live", installation_root / f"template-{is_encrypted}"
        shutil.rmtree(root, ignore_errors=True)
        installation = Installation(root, create_command_line(root / "state", monkeypatch))
        if is_encrypted:
            monkeypatch.setenv("CONFIGDB_SYNC_KEY_FILE", str(installation.key_file))
        if template.exists():
            shutil.copytree(template, root, symlinks=True)
        else:
            create_installation(installation)
            shutil.copytree(root, template, symlinks=True)
        return installation

    return copy_installation


@pytest.fixture
def installation(install: Callable[..., Installation]) -> Installation:
    return install()
