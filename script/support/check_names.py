"""Report retired names and words, and comments that give no reason. CONTRIBUTING.md explains the conventions.

Usage: ``check_names.py [PATH ...]``. Without paths, checks the whole project. Exits with 1 if it reports anything.

A line that must keep a retired word, such as a name in another program's API, carries the comment ``retired-name: ok``.
"""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from check_files import ROOT, list_project_files

VAGUE_NAMES = re.compile(
    "alone|asked|away|began|found|given|gone|got|held|here|kept|made|meant|mine|one|places?|said|shown|theirs|there|"
    "told|what|whole|why",
    re.IGNORECASE,
)
"""Complete identifiers that do not say what they hold."""

RETIRED_WORDS = {
    "anew": "again",
    "answer(?:s|ed|ing)?": "response, reply or result",
    "class deployment task|deployment result": "stage",
    "deployment (?:failed error|journal|listener|lock|plan|report|request|runner|target)": "rollout",
    "(?:lock|plan|quick) deployments?": "rollout",
    "folders?": "directory",
    "in step(?! [0-9]|[.][a-z])": "in sync",
    "(?:matrix|node state|override|usage) records?": "input, output, row or entry",
    "mend(?:s|ed|ing)?": "fix",
    "patiently": "retry",
    "product error": "ConfigDBSyncError",
    "records (?:component|data source|definition|document|id)|(?:check not|mask|root) records": "bookkeeping",
    "refusals?": "error",
    "rooms": "packages",
    "(?:un)?seal(?:s|ed|ing)?": "encrypt or decrypt",
    '(?<=""")tell whether': "return whether",
    "ways? out": "hint",
}
"""Patterns that are retired in identifiers and in prose, with their replacements."""

EXEMPT_PATHS = re.compile(
    r"LICENSE|.*/licen[cs]es/.*|tests/formats/generations/.*|.*check_names\.py|requirements.*\.txt"
)
EXEMPTION_COMMENT = "retired-name: ok"

_RETIRED_WORD = re.compile(rf"\b(?:{'|'.join(f'({pattern})' for pattern in RETIRED_WORDS)})\b")
_WORD_BOUNDARY = re.compile(r"_|(?<=[a-z])(?=[A-Z])")
_NOUN_OR_PARTICIPLE = re.compile(r"(?!test_)\w+_of|(?!embed$)[a-z]{2,}[^e_]ed")
_ATTRIBUTE_DECORATOR = re.compile(r"property|fixture|setter")
_ONLY_REQUIREMENT_IDS = re.compile(r'(?:(?:^|\s)(?:#|//) |^\s*""")(?:[Ss]ee )?(?:\(?[A-Z]\d\d?\b[ ,.:)]*)+(?:""")?$')
# Assignments, block parameters, definitions and loop variables in Ruby, shell, JavaScript and Jinja.
_BINDING = re.compile(r"\b(\w+) ?=(?![=~>])|(?:do|\{) \|([^|]+)\||\b(?:def|macro) (.+)|% for ([\w, ]+) in ")


def check_names(path: str, text: str) -> list[str]:
    """Return one ``path:line: message`` for each retired name or word in a file, and each comment without a reason."""
    if EXEMPT_PATHS.fullmatch(path):
        return []
    lines = text.split("\n")
    problems = {*_find_retired_words(lines), *_find_bare_requirement_ids(lines)}
    if path.endswith(".py"):
        problems.update(_find_vague_python_names(ast.parse(text, path)))
    elif Path(path).suffix in {"", ".html", ".js", ".rb", ".sh"}:
        problems.update(_find_vague_script_names(lines))
    return [
        f"{path}:{line_number}: {message}"
        for line_number, message in sorted(problems)
        if EXEMPTION_COMMENT not in lines[line_number - 1]
    ]


def _find_retired_words(lines: list[str]) -> Iterator[tuple[int, str]]:
    for line_number, line in enumerate(lines, start=1):
        for match in _RETIRED_WORD.finditer(_WORD_BOUNDARY.sub(" ", line).lower()):
            for word, replacement in zip(match.groups(), RETIRED_WORDS.values(), strict=True):
                if word:
                    yield line_number, f"'{word}' is retired; use {replacement}"


def _find_bare_requirement_ids(lines: list[str]) -> Iterator[tuple[int, str]]:
    for line_number, line in enumerate(lines, start=1):
        if _ONLY_REQUIREMENT_IDS.search(line):
            yield line_number, "the comment has only a requirement ID; give the reason"


def _find_vague_python_names(tree: ast.Module) -> Iterator[tuple[int, str]]:
    for node in ast.walk(tree):
        match node:
            case ast.FunctionDef(name=name) if _needs_verb(node):
                yield node.lineno, f"'{name}' is a function; name it with a verb"
            case (
                ast.Name(id=name, ctx=ast.Store())
                | ast.Attribute(attr=name, ctx=ast.Store())
                | ast.arg(arg=name)
                | ast.FunctionDef(name=name)
                | ast.ClassDef(name=name)
                | ast.ExceptHandler(name=str(name))
            ):
                yield from _check_identifier(node.lineno, name)


def _needs_verb(function: ast.FunctionDef) -> bool:
    """Return whether a function is named like a value, such as ``parsed``, although it is no property or fixture."""
    return bool(_NOUN_OR_PARTICIPLE.fullmatch(function.name.strip("_"))) and not any(
        _ATTRIBUTE_DECORATOR.search(ast.unparse(decorator)) for decorator in function.decorator_list
    )


def _find_vague_script_names(lines: list[str]) -> Iterator[tuple[int, str]]:
    for line_number, line in enumerate(lines, start=1):
        for binding in _BINDING.finditer(line):
            for name in re.findall(r"\w+", binding[0]):
                yield from _check_identifier(line_number, name)


def _check_identifier(line_number: int, name: str) -> Iterator[tuple[int, str]]:
    if VAGUE_NAMES.fullmatch(name.strip("_")):
        yield line_number, f"'{name}' is retired; say what it holds"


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
