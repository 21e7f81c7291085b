"""The worked examples in the package's docstrings give the results that they show."""

import doctest
import importlib
from pathlib import Path

import pytest

import configdb_sync

PACKAGE = Path(configdb_sync.__file__).parent
MODULES = sorted(
    ".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts)
    for path in PACKAGE.rglob("*.py")
    if b">>> " in path.read_bytes()
)


@pytest.mark.parametrize("module_name", MODULES)
def test_examples_give_the_shown_results(module_name: str) -> None:
    results = doctest.testmod(importlib.import_module(module_name), verbose=False)
    assert results.attempted
    assert not results.failed
