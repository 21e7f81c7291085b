"""Tests for the parser of the commands in documents."""

import pytest

from tests.support.documents import Command, find_missing_line, parse_commands

DOCUMENT = """# Title

```console
$ script/demo
Plan for ...
$ configdb-sync plan \\
    --env 1
```

<!-- not run: it takes an hour -->
```console
$ sleep 3600
```

```yaml
$ not: a command
```
"""


def test_commands_are_read_from_console_blocks() -> None:
    assert parse_commands(DOCUMENT) == [
        Command("script/demo", 4, ("Plan for ...",)),
        Command("configdb-sync plan --env 1", 6, ()),
    ]


def test_block_without_a_command_is_an_error() -> None:
    with pytest.raises(ValueError, match="line 2"):
        parse_commands("```console\nconfigdb-sync plan\n```\n")


@pytest.mark.parametrize(
    ("lines", "missing_line"),
    [
        (["one", "three"], None),
        (["one", "...", "th...e"], None),
        (["three", "one"], "one"),
        (["on"], "on"),
        (["t.o"], "t.o"),
        ([], None),
    ],
)
def test_expected_lines_must_appear_in_order(lines: list[str], missing_line: str | None) -> None:
    assert find_missing_line(lines, "one\ntwo\nthree\n") == missing_line
