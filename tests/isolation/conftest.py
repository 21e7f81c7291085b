"""A state with two tenants."""

import shutil
from pathlib import Path

import pytest

from tests.isolation.matrix import populate_state


@pytest.fixture(scope="package")
def template(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return populate_state(tmp_path_factory.mktemp("isolation"))


@pytest.fixture
def state(template: Path, tmp_path: Path) -> Path:
    return shutil.copytree(template, tmp_path / "state")
