"""Edits that a node may make to a file around the overrides in it. Blocks are unindented lowercase keys."""

import re
from collections.abc import Callable

EMPTY_FILE = "--- {}\n"
"""How a run writes a file without keys. It has no blocks to edit."""


def drop_comments(text: str) -> str:
    """Return a file as a program writes it that has loaded it."""
    return re.sub(r"(?m)^#.*\n| +#.*$", "", text)


def edit_override(text: str) -> str:
    """Change the value of every override, which is a string of four letters."""
    return re.sub(r'(?m)(?<=: )"?[a-j]{4}"?$', "edited", text)


def reverse_blocks(text: str) -> str:
    """Sort a file's blocks in reverse order. Each comment moves with the block above it."""
    header, *blocks = re.split(r"(?m)^(?=[a-z]+:)", text)
    return header + "".join(sorted(blocks, reverse=True))


def add_comments(text: str) -> str:
    """Return a file with comments around its blocks."""
    return re.sub(r"(?m)^(flat|other):", r"# about \1\n\1:", text) + "# the end\n"


def create_restyler(number: int, indent: int, *, first: bool) -> Callable[[str], str]:
    """Return an edit that rewrites the block ``other`` to hold ``number``, and makes it the first or the last block."""

    def edit(text: str) -> str:
        block = f"other:\n{' ' * indent}s: {number}\n"
        other_blocks = re.sub(r"(?m)^other:.*\n( +.*\n)*", "", text)
        header = "".join(re.findall(r"\A(?:#.*\n)*---\n", other_blocks))
        return header + block + other_blocks.removeprefix(header) if first else other_blocks + block

    return edit
