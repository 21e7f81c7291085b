"""Report functions that are named like values, and comments that give no reason. CONTRIBUTING.md has the conventions.

Usage: ``check_names.py [PATH ...]``. Without paths, checks the whole project. Exits with 1 if it reports anything.
"""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Iterator

from check_files import ROOT, list_project_files

EXEMPT_PATHS = re.compile(
    r"LICENSE|.*/licen[cs]es/.*|tests/formats/generations/.*|.*check_names\.py|requirements.*\.txt"
)

_NOUN_OR_PARTICIPLE = re.compile(r"(?!test_)\w+_of|(?!embed$)[a-z]{2,}[^e_]ed")
_ATTRIBUTE_DECORATOR = re.compile(r"property|fixture|setter")
_ONLY_REQUIREMENT_IDS = re.compile(r'(?:(?:^|\s)(?:#|//) |^\s*""")(?:[Ss]ee )?(?:\(?[A-Z]\d\d?\b[ ,.:)]*)+(?:""")?$')


def check_names(path: str, text: str) -> list[str]:
    """Return one ``path:line: message`` for each misnamed function in a file, and each comment without a reason."""
    if EXEMPT_PATHS.fullmatch(path):
        return []
    problems = set(_find_bare_requirement_ids(text.split("\n")))
    if path.endswith(".py"):
        problems.update(_find_functions_without_verb(ast.parse(text, path)))
    return [f"{path}:{line_number}: {message}" for line_number, message in sorted(problems)]


def _find_bare_requirement_ids(lines: list[str]) -> Iterator[tuple[int, str]]:
    for line_number, line in enumerate(lines, start=1):
        if _ONLY_REQUIREMENT_IDS.search(line):
            yield line_number, "the comment has only a requirement ID; give the reason"


def _find_functions_without_verb(tree: ast.Module) -> Iterator[tuple[int, str]]:
    for node in ast.walk(tree):
        if isinstance(node, ast.FunctionDef) and _needs_verb(node):
            yield node.lineno, f"'{node.name}' is a function; name it with a verb"


def _needs_verb(function: ast.FunctionDef) -> bool:
    """Return whether a function is named like a value, such as ``parsed``, although it is no property or fixture."""
    return bool(_NOUN_OR_PARTICIPLE.fullmatch(function.name.strip("_"))) and not any(
        _ATTRIBUTE_DECORATOR.search(ast.unparse(decorator)) for decorator in function.decorator_list
    )


def main(prefixes: list[str]) -> int:
    """Check the files whose path starts with one of ``prefixes``, or all files. Return the exit code."""
    paths = [path for path in list_project_files() if not prefixes or path.startswith(tuple(prefixes))]
    if not paths:
        sys.exit(f"no file matches {' '.join(prefixes)}; use paths relative to the project's root")
    problems = [
        problem
        for path in paths
        if not path.endswith(".png")
        for problem in check_names(path, (ROOT / path).read_text(encoding="utf-8", errors="replace"))
    ]
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
