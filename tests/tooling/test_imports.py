"""Imports belong at the top of a module, and no test module is imported.

The exceptions to the first rule defer what most commands do not need, and say so.
"""

from __future__ import annotations

import ast
import re
from pathlib import Path

import pytest

from configdb_sync.basics.common.package import PACKAGE_DIRECTORY
from tests.support.fixtures import ROOT

FACADES = {PACKAGE_DIRECTORY / "api/environment.py", PACKAGE_DIRECTORY / "api/workspace.py"}
"""These defer all their operations, and say so in their docstrings."""


def find_deferred_imports(path: Path) -> list[ast.stmt]:
    """Return the import statements inside the functions of a module, in source order."""
    tree = ast.parse(path.read_text(encoding="utf-8"))
    functions = [node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]
    imports = {
        node for function in functions for node in ast.walk(function) if isinstance(node, ast.Import | ast.ImportFrom)
    }
    return sorted(imports, key=lambda statement: statement.lineno)


@pytest.fixture(scope="module")
def deferred_imports() -> dict[Path, list[ast.stmt]]:
    return {path: find_deferred_imports(path) for path in PACKAGE_DIRECTORY.rglob("*.py") if path not in FACADES}


def test_deferred_imports_have_a_comment(deferred_imports: dict[Path, list[ast.stmt]]) -> None:
    uncommented_imports = []
    for path, statements in deferred_imports.items():
        lines = path.read_text(encoding="utf-8").splitlines()
        previous_end_line = 0
        for statement in statements:
            # One comment covers consecutive imports, which may be separated by a blank line.
            continues_group = statement.lineno <= previous_end_line + 2
            has_comment = "#" in lines[statement.lineno - 2] + lines[statement.lineno - 1]
            if not continues_group and not has_comment:
                uncommented_imports.append(f"{path.relative_to(PACKAGE_DIRECTORY)}:{statement.lineno}")
            previous_end_line = statement.end_lineno or statement.lineno
    assert uncommented_imports == []


def test_no_test_module_is_imported() -> None:
    """Otherwise a change to one test could break those of another module. Shared code has a module of its own."""
    statement = re.compile(r"^ *(?:from|import) tests[\w.]*(?:\.| import (?:.*, )?)test_\w+", flags=re.MULTILINE)
    paths = [path for directory in ("tests", "benchmarks", "script") for path in (ROOT / directory).rglob("*.py")]
    imports = {str(path.relative_to(ROOT)): statement.findall(path.read_text(encoding="utf-8")) for path in paths}
    assert {path: statements for path, statements in imports.items() if statements} == {}
