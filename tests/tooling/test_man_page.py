"""The man page, which is generated from the help texts."""

import re
import subprocess
import sys
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.cli.options import SETTING_OPTIONS
from tests.cli.support import LEAF_COMMANDS

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "script/support"))

import man_page  # noqa: E402

REQUESTS = {".TH", ".SH", ".SS", ".TP", ".PP", ".B", ".nf", ".fi"}


@pytest.fixture(scope="module")
def page() -> str:
    return man_page.render_page()


def test_page_lists_every_command_and_option(page: str) -> None:
    unescaped_page = page.replace("\\-", "-").replace("\\&", "").replace("\\f", "\n\\f")
    assert [name for path in LEAF_COMMANDS if (name := f".SS {' '.join(path)}\n") not in unescaped_page] == []
    parameters = [parameter for command in LEAF_COMMANDS.values() for parameter in command.params]
    names = {name for parameter in parameters for name in parameter.opts if name.startswith("-")}
    assert [
        name for name in sorted(names) if not re.search(rf"(?:^\\fB|, ){name}(?![\w-])", unescaped_page, re.MULTILINE)
    ] == []
    # Options that all commands share are described only once.
    flags = [option.flag for option in SETTING_OPTIONS.values()]
    assert [
        name for name in flags if len(re.findall(rf"^\\fB{name}(?![\w-])", unescaped_page, re.MULTILINE)) != 1
    ] == []


def test_help_text_is_never_parsed_as_a_troff_request(page: str) -> None:
    requests = {line.split()[0] for line in page.splitlines() if line.startswith((".", "'"))}
    assert requests == REQUESTS


@given(st.text(st.characters(codec="ascii", exclude_categories=["Cc"])))
def test_escaping_is_reversible(text: str) -> None:
    escaped = man_page.escape_troff(text)
    assert not escaped.startswith((".", "'"))
    characters = {"\\&": "", "\\-": "-", "\\(aq": "'", "\\(ga": "`", "\\(ha": "^", "\\(ti": "~"}
    for sequence, character in characters.items():
        escaped = escaped.replace(sequence, character)
    assert escaped.replace("\\e", "\\") == text


@pytest.mark.parametrize(
    "command",
    [
        pytest.param(
            ("groff", "-man", "-Tutf8", "-ww", "-z", man_page.MAN_PAGE_PATH), marks=pytest.mark.needs("groff")
        ),
        ("bash", "-n", man_page.COMPLETION_PATH),
    ],
    ids=["groff", "bash"],
)
def test_file_is_accepted_without_warnings(tmp_path: Path, command: tuple[str, ...]) -> None:
    man_page.write(tmp_path)
    process = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert process.stderr == ""
