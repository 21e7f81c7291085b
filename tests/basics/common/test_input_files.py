"""Every reader of a text file reports the line that ``grep -n`` shows, and no reader drops a duplicate key."""

import ast
import re
from pathlib import Path

import pytest

from configdb_sync.basics.common.package import PACKAGE_DIRECTORY
from configdb_sync.basics.common.yaml_input import InvalidYamlError, Position, load_yaml
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.core.overrides.validate.values import Untyped
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from tests.basics.common.file_readers import READERS, STRICT_READERS, Reader

# Two lines for `grep -n`, and often more for YAML or str.splitlines.
HEADS = {
    "LF": "# one\n# two\n",
    "CRLF": "# one\r\n# two\r\n",
    "CR": "# one\r# more\n# two\n",
    "U+0085": "# one\x85# more\n# two\n",
    "U+2028": "# one\u2028# more\u2028\n# two\n",
    "U+2029": "# one\u2029# more\n# two\n",
    "BOM": "\ufeff# one\n\n",
    "wide characters": "# \u00e9\u20ac\U0001f600\u20ac\u20ac\u20ac\n# two\n",
}


@pytest.fixture
def path(tmp_path: Path) -> Path:
    (tmp_path / "input.yaml").touch(0o600)
    return tmp_path / "input.yaml"


def find_reported_lines(read: Reader, path: Path, text: str) -> set[int]:
    path.write_bytes(text.encode())
    with pytest.raises(ConfigDBSyncError) as caught:
        read(path)
    return set(map(int, re.findall(r"\bline (\d+)", caught.value.message)))


@pytest.mark.parametrize("reader", READERS)
def test_error_has_the_line_that_grep_shows(reader: str, path: Path) -> None:
    for name, head in HEADS.items():
        for fault in ("b: c: d", "b: @", "b: *nothing", "b: !unknown x", "b: \x0c"):
            assert find_reported_lines(READERS[reader], path, f"{head}{fault}\n\n\n") == {3}, (name, fault)


@pytest.mark.parametrize("head", HEADS.values(), ids=HEADS)
def test_findings_in_node_files_have_the_lines_that_grep_shows(head: str, path: Path) -> None:
    for text, lines in {"- a\n": {3}, "1: a\n'1': b\n": {3, 4}, "a: 1\n~: b\n": {4}}.items():
        assert find_reported_lines(READERS["node file"], path, head + text) == lines, text
    [warning] = HieraReader().read(f'{head}a: "x\u2028 y"\na: 2\n'.encode()).warnings
    assert re.findall(r"\d+", warning) == ["3", "4"]


@pytest.mark.parametrize("reader", STRICT_READERS)
def test_duplicate_key_is_an_error_on_its_line(reader: str, path: Path) -> None:
    for name, head in HEADS.items():
        lines = find_reported_lines(STRICT_READERS[reader], path, f'{head}a: "@"\n"\\u0061": "@"\n')
        assert max(lines, default=None) == 4, name


@pytest.mark.parametrize(
    "text",
    [
        "{a: 1, 'a': 2}",
        "[{x: [{a: 1, a: 1}]}]",
        "{1: a, '1': b}",
        "{1: a, 0x1: b}",
        "{yes: a, true: b}",
        "{~: a, null: b}",
        "{<<: {a: 1, a: 2}}",
        "{<<: {a: 1}, <<: {a: 2}}",
        "{&key a: 1, *key : 2}",
    ],
)
def test_keys_that_would_replace_each_other_are_rejected(text: str) -> None:
    with pytest.raises(InvalidYamlError, match="duplicate key"):
        load_yaml(text)
    with pytest.raises(SettingsError, match="duplicate key"):
        Untyped(text).parse()


def test_column_counts_from_the_last_line_feed() -> None:
    with pytest.raises(InvalidYamlError) as caught:
        load_yaml("\n{a: 1,\u2028a: 2}")
    assert caught.value.position == Position(2, 8)


def test_own_key_wins_over_a_merged_one_and_the_first_merged_one_over_the_rest() -> None:
    assert load_yaml("x: {y: &a {<<: {k: 1}, k: 2}}\nz: {<<: *a}") == {"x": {"y": {"k": 2}}, "z": {"k": 2}}
    assert load_yaml("{<<: [{key: 1}, {key: 2, =: 3}]}") == {"key": 1, "=": 3}


@pytest.mark.parametrize("template", ["[*a{0}, *a{0}]", "{{<<: [*a{0}, *a{0}]}}"], ids=["lists", "merges"])
@pytest.mark.parametrize("reader", STRICT_READERS)
def test_alias_bomb_is_rejected_before_it_expands(reader: str, template: str, path: Path) -> None:
    path.write_text("a0: &a0 {k: v}\n" + "".join(f"a{n + 1}: &a{n + 1} {template.format(n)}\n" for n in range(60)))
    with pytest.raises(SettingsError, match="aliases expand"):
        STRICT_READERS[reader](path)


@pytest.mark.parametrize("text", ["&a [*a]", "[" * 300, "a: \udc80", b"a: \xff", "? !!seq a\n: b", "? [a]\n: b"])
def test_unusable_text_is_an_input_error(text: str | bytes) -> None:
    with pytest.raises(InvalidYamlError):
        load_yaml(text)


BANNED_EXPRESSIONS = {
    # These count more than line feeds. Use yaml_input.Position, or split at "\n".
    r".*\.splitlines": {"configdb/server/api_types.py"},
    r".*mark\.line": set(),
    # These accept duplicate keys and alias bombs. Use common.yaml_input.
    r"yaml\.(\w*load\w*|compose\w*)": set(),
}
"""Patterns of attribute expressions, and the modules that have a reason to use them."""


@pytest.mark.slow
def test_no_module_counts_lines_or_parses_yaml_in_its_own_way() -> None:
    users: dict[str, set[str]] = {pattern: set() for pattern in BANNED_EXPRESSIONS}
    for module in PACKAGE_DIRECTORY.rglob("*.py"):
        source = module.read_text(encoding="utf-8")
        for node in ast.walk(ast.parse(source)) if re.search(r"splitlines|mark|yaml\.", source) else ():
            for pattern, modules in users.items() if isinstance(node, ast.Attribute) else ():
                if re.fullmatch(pattern, ast.unparse(node)):
                    modules.add(module.relative_to(PACKAGE_DIRECTORY).as_posix())
    assert users == BANNED_EXPRESSIONS
