"""Lists as tables, CSV, JSON and YAML, with a choice of columns."""

import csv
import io
from datetime import UTC, datetime
from typing import Any

import click
import msgspec
import pytest
from click.testing import CliRunner
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import loads
from configdb_sync.basics.common.yaml_input import load_yaml
from configdb_sync.cli.tables import Table, TableOutput, format_csv, format_table, table_options


class Run(msgspec.Struct):
    outcome: str


class Row(msgspec.Struct):
    node: str
    key: tuple[str, ...]
    value: Any
    run: Run | None
    nodes: list[str]


class RowList(msgspec.Struct):
    environment: int
    keys: list[Row]


ROWS = [Row("1", ("a", "b.c"), "=1+1", Run("OK"), ["1", "2"]), Row("2", ("x",), -5, None, [])]


@click.command()
@table_options(RowList, Table("keys", Row, ("node", "key", "run.outcome", "nodes"), headings={"run.outcome": "run"}))
def list_rows(output: TableOutput) -> None:
    output.show(RowList(5, ROWS))


def run_list(*arguments: str) -> str:
    result = CliRunner().invoke(list_rows, arguments, catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.stdout


@pytest.fixture(autouse=True)
def narrow_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("configdb_sync.cli.tables.get_terminal_width", lambda _stream: 80)


def test_default_table_has_default_columns() -> None:
    assert run_list() == run_list("-f", "table") == 'node  key      run  nodes\n1     a."b.c"  OK   1, 2\n2     x\n'


def test_only_truncatable_columns_are_shortened() -> None:
    _, line = format_table(["id", "text", "note"], [["i" * 40, "t" * 500, "short"]], truncate=["text", "note"])
    assert line.split() == ["i" * 40, f"{'t' * 30}…", "short"]
    assert len(line) == 80


@pytest.mark.parametrize("columns", [37, 40, 60, 80])
@pytest.mark.parametrize("key_length", [30, 50, 200])
def test_long_id_folds_under_its_heading_and_loses_nothing(monkeypatch, columns, key_length):
    monkeypatch.setattr("configdb_sync.cli.tables.get_terminal_width", lambda _stream: columns)
    row = ["S" * 7, "K" * key_length, "N" * 8, "V" * 40]
    lines = format_table(["s", "k", "n", "v"], [row], truncate=["n", "v"])
    assert max(map(len, lines)) <= columns
    for letter in "SKNV":
        assert {line.index(letter) for line in lines if letter in line} == {lines[0].index(letter.lower())}
    assert ("".join(lines).count("S"), "".join(lines).count("K")) == (7, key_length)


def test_only_the_longest_id_folds():
    row = ["k" * 40, "v" * 20, "role compute", "2030-01-02 03:04", "r" * 30]
    _, first_line, *rest = format_table(
        ["key", "value", "for", "expires", "reason"], [row], truncate=["value", "reason"]
    )
    assert "role compute  2030-01-02 03:04" in first_line
    assert set("".join(rest)) == {"k"}


@pytest.mark.parametrize("columns", range(20, 140, 7))
def test_folding_is_the_last_resort_and_spares_headings_and_short_ids(monkeypatch, columns):
    monkeypatch.setattr("configdb_sync.cli.tables.get_terminal_width", lambda _stream: columns)
    headings = ["key", "value", "for", "not deployed", "expires", "reason"]
    row = ["K" * 40, "V" * 30, "role controller", "6", "2030-01-02 03:04", "R" * 30]
    heading_line, first_line, *rest = format_table(headings, [row], truncate=["value", "reason"])
    assert all(heading in heading_line for heading in headings)
    assert ("role controller" in first_line, "2030-01-02 03:04" in first_line) == (True, True)
    assert "".join([first_line, *rest]).count("K") == 40
    if rest:
        assert (set("".join(rest)), first_line.count("V"), len(first_line)) == ({"K"}, 7, columns)


def test_piped_row_stays_on_one_line(monkeypatch):
    monkeypatch.setattr("configdb_sync.cli.tables.get_terminal_width", lambda _stream: None)
    rows = [["k" * 500, "v" * 500], ["界", "x"]]
    assert format_table(["key", "value"], rows, truncate=["value"])[1:] == ["  ".join(rows[0]), f"界{' ' * 500}x"]


def test_narrowed_cells_are_not_markup():
    cells = ["[bold]:smile:[/x]", "[link=x]:smile:\x1b" + "t" * 100]
    heading, line = format_table(["[id]", "[text]"], [cells], truncate=["[text]"])
    assert heading.split() == ["[id]", "[text]"]
    assert line.startswith("[bold]:smile:[/x]  [link=x]:smile:\\u001bttt")


def test_slightly_too_wide_table_keeps_one_line_per_row() -> None:
    rows = [["node", "k" * 42, "19,20,21", "v" * 19], *[["cluster", "k", "19,20,21", "v" * 19]] * 4]
    assert len(format_table(["source", "key", "nodes", "value"], rows, truncate=["value"])) == 6


def test_table_without_truncatable_columns_fits_unless_fit_is_false() -> None:
    rows = [["a", "ACTIVE"], ["t" * 78, "ERROR"]]
    assert max(map(len, format_table(["id", "status"], rows))) <= 80
    assert format_table(["id", "status"], rows, fit=False)[2].split() == rows[1]


def test_truncation_counts_wide_characters_twice() -> None:
    _, line = format_table(["text"], [["界" * 100]], truncate=["text"])
    assert line.count("界") == 39  # They take 78 of the 80 columns, which leaves room for the ellipsis.


def test_table_shows_times_to_the_minute() -> None:
    assert format_table(["time"], [[datetime(2030, 1, 2, 3, 4, 5, tzinfo=UTC)]])[1] == "2030-01-02 03:04"


def test_control_characters_in_cells_are_escaped() -> None:
    assert format_table(["a", "b"], [["x\ny\x1b[31m[bold]", None]])[1:] == ["x\\u000ay\\u001b[31m[bold]"]


def test_csv_has_all_columns_and_escapes_formulas() -> None:
    assert run_list("--format", "csv").splitlines() == [
        '"node","key","value","run.outcome","nodes"',
        '"1","a.""b.c""","\'=1+1","OK","[""1"",""2""]"',
        '"2","x",-5,"","[]"',
    ]


def test_chosen_columns_keep_their_order_in_every_format() -> None:
    options = ("-c", "value", "-c", "run.outcome", "-f")
    assert run_list(*options, "csv") == '"value","run.outcome"\n"\'=1+1","OK"\n-5,""\n'
    assert run_list(*options, "table") == run_list(*options, "text") == "value  run.outcome\n=1+1   OK\n-5\n"
    expected = {"version": 1, "environment": 5, "keys": [{"value": "=1+1", "run.outcome": "OK"}, {"value": -5}]}
    assert loads(run_list(*options, "json")) == load_yaml(run_list(*options, "yaml")) == expected


def test_json_and_yaml_encode_the_declared_type() -> None:
    assert msgspec.json.decode(run_list("-f", "json"), type=RowList) == RowList(5, ROWS)
    assert load_yaml(run_list("-f", "yaml")) == loads(run_list("-f", "json"))


def test_unknown_column_error_lists_valid_columns() -> None:
    result = CliRunner().invoke(list_rows, ["-c", "nodee"])
    assert result.exit_code == 2
    assert "'node', 'key', 'value'" in result.output


texts = st.text(st.characters(exclude_categories=["Cs"])) | st.sampled_from(
    ["=1", "+1", "-1", "@a", "\t=", "\r\n", "'='"]
)
values = st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | texts


@pytest.mark.slow
@given(st.lists(st.tuples(values, texts), max_size=5))
def test_csv_round_trips(rows: list[tuple[Any, str]]) -> None:
    headings, *parsed_rows = csv.reader(io.StringIO(format_csv(["a", "b"], rows), newline=""))
    assert headings == ["a", "b"]
    for (value_cell, text_cell), (value, text) in zip(parsed_rows, rows, strict=True):
        assert text_cell.removeprefix("'") == text
        if isinstance(value, (int, float)) and not isinstance(value, bool):
            assert type(value)(value_cell) == value
        else:
            assert not value_cell.startswith(tuple("=+-@\t\r\n"))
