"""The awk programs in the node scripts use only what mawk 1.3.3, the awk of Ubuntu 14.04, understands.

That version reads a character class or an interval as ordinary characters, so a pattern would silently stop matching.
Later versions have both, so running the scripts here would not show it.
"""

import re

import pytest

from configdb_sync.basics.common.package import PACKAGE_DIRECTORY

SCRIPTS = sorted((PACKAGE_DIRECTORY / "fuel/nodes/remote/scripts").glob("*.sh"))
COMMENT = re.compile(r"^ *#.*\n", flags=re.MULTILINE)
AWK_COMMAND = re.compile(r"\bawk ")
AWK_PROGRAM = re.compile(AWK_COMMAND.pattern + r"(?:[^'\n]|\\\n)*'([^']*)'")
UNSUPPORTED_SYNTAX = re.compile(r"\[:[a-z]+:\]|\{\d+,?\d*\}|\{,\d+\}")


def find_unsupported_syntax(script: str) -> list[str]:
    """Return the character classes and intervals in the awk programs of a shell script."""
    code = COMMENT.sub("", script)
    programs = AWK_PROGRAM.findall(code)
    assert len(programs) == len(AWK_COMMAND.findall(code)), "write each awk program in single quotes, in its command"
    return [text for program in programs for text in UNSUPPORTED_SYNTAX.findall(program)]


def test_node_scripts_need_no_newer_awk() -> None:
    assert SCRIPTS
    findings = {path.name: find_unsupported_syntax(path.read_text(encoding="utf-8")) for path in SCRIPTS}
    assert {name: texts for name, texts in findings.items() if texts} == {}


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("awk '/^[[:space:]]/ { print }'", ["[:space:]"]),
        ("awk -v name=\"$1\" \\\n    '\n    $1 ~ /^[0-9]{1,3}$/'", ["{1,3}"]),
        ("sed 's/[[:space:]]//' | awk '{ print $1 }' | grep -E 'a{2}'", []),
    ],
)
def test_only_awk_programs_are_checked(script: str, expected: list[str]) -> None:
    assert find_unsupported_syntax(script) == expected


def test_program_that_cannot_be_found_is_not_passed_over() -> None:
    with pytest.raises(AssertionError, match="single quotes"):
        find_unsupported_syntax('awk "$program" file\n')
