"""A state with the present formats, in the form of a frozen one."""

from pathlib import Path

import pytest

from tests.formats.scenario import build_generation


@pytest.fixture(scope="session")
def built_generations() -> list[Path]:
    """Holds ``current_generation`` once it is built. That needs the isolation that only a test's own fixtures give."""
    return []


@pytest.fixture
def current_generation(built_generations: list[Path], tmp_path_factory: pytest.TempPathFactory) -> Path:
    """What ``script/freeze-state`` would write now. Tests must not change it."""
    if not built_generations:
        scratch = tmp_path_factory.mktemp("current")
        build_generation(scratch / "generation", scratch)
        built_generations.append(scratch / "generation")
    return built_generations[0]
