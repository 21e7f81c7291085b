"""Parse the commands in a document and their expected output.

In a fenced ``console`` block, a command starts with ``$ `` and may be continued with a backslash. The lines below it
are its output, in which ``...`` matches any text or lines. The comment ``<!-- not run: reason -->`` above a block skips
it, and ``<!-- 9 hours later -->`` advances the clock for its commands.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass, replace

_MARKS = r"(?P<exempt><!-- not run: .+? -->\n+)?(?:<!-- (?P<hours>\d+) hours later -->\n+)?"
_BLOCK = re.compile(rf"^{_MARKS}```console\n(?P<body>.*?)^```$", flags=re.MULTILINE | re.DOTALL)


@dataclass(frozen=True)
class Command:
    """A command, its line number, and the output that the document shows."""

    text: str
    line: int
    output: tuple[str, ...]
    hours: int = 0
    """How far the clock is advanced for this command."""


def parse_commands(document: str, *, include_skipped: bool = False) -> list[Command]:
    """Return the commands in a document's ``console`` blocks, by default without the skipped ones.

    Raises ``ValueError`` if a block does not start with a command.
    """
    commands = []
    for block in _BLOCK.finditer(document):
        if block["exempt"] and not include_skipped:
            continue
        first_line_number = document.count("\n", 0, block.start("body")) + 1
        commands += [
            replace(command, hours=int(block["hours"] or 0))
            for command in _parse_block(block["body"].splitlines(), first_line_number)
        ]
    return commands


def _parse_block(lines: list[str], first_line_number: int) -> Iterable[Command]:
    """Yield the commands of one ``console`` block, which starts at ``first_line_number`` in the document."""
    if not lines or not lines[0].startswith("$ "):
        raise ValueError(f"line {first_line_number}: a console block must start with '$ '")
    index = 0
    while index < len(lines):
        command_index, text = index, lines[index].removeprefix("$ ")
        while text.endswith("\\") and index + 1 < len(lines):
            index += 1
            text = text.removesuffix("\\").rstrip() + " " + lines[index].strip()
        index += 1
        output_end_index = index
        while output_end_index < len(lines) and not lines[output_end_index].startswith("$ "):
            output_end_index += 1
        yield Command(text, first_line_number + command_index, tuple(lines[index:output_end_index]))
        index = output_end_index


def find_missing_line(expected_lines: Iterable[str], output: str) -> str | None:
    """Return the first expected line that is missing from the output or out of order, or None."""
    remaining_lines = iter(line.rstrip() for line in output.splitlines())
    for line in expected_lines:
        if line.strip() in {"", "..."}:
            continue
        pattern = re.compile(".*".join(map(re.escape, line.rstrip().split("..."))))
        if not any(pattern.fullmatch(candidate) for candidate in remaining_lines):
            return line
    return None
