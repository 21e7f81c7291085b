"""Print lists as tables, CSV, JSON or YAML, with a choice of columns."""

from __future__ import annotations

import csv
import functools
import io
import sys
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import repeat
from typing import Any

import click
import msgspec

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent, dumps
from configdb_sync.basics.common.names import sanitize_line
from configdb_sync.basics.hiera.keys import KeyedOutput, format_key
from configdb_sync.cli.output import (
    DATA_FORMATS,
    F,
    get_terminal_width,
    output_option,
    show_data,
    show_json,
    show_message,
)
from configdb_sync.errors import SettingsError

_COLUMN_GAP = "  "
_ORDINARY_ID_LENGTH = 32
_READABLE_COLUMN_WIDTH = 20
_TIGHT_COLUMN_WIDTH = 16
_MIN_COLUMN_WIDTH = 8
_CSV_ESCAPED_PREFIXES = ("=", "+", "-", "@", "\t", "\r", "\n", "'")
"""Characters that start a spreadsheet formula, and the apostrophe that escapes them."""


@dataclass(frozen=True)
class Table:
    """The layout of a list. Each field of ``row_type`` is a column; a nested field is named ``outer.inner``."""

    list_field: str
    """The field of the command's output that holds the list."""
    row_type: Any
    """A ``msgspec.Struct`` or dataclass, or a union of them."""
    default_columns: Sequence[str]
    truncate: Collection[str] = ()
    """The columns that may be shortened to fit the terminal. Never list an ID here."""
    formatters: Mapping[str, Callable[[Any], str]] = field(default_factory=dict)
    """Maps a column to a function that formats the cell for a row. Used only for the default table."""
    headings: Mapping[str, str] = field(default_factory=dict)
    """Shorter headings for the default table, by column."""
    omit_if_empty: Collection[str] = ()
    """The default columns that are omitted if they are empty in every row."""

    @property
    def columns(self) -> tuple[str, ...]:
        """The names of all columns."""
        return tuple(dict.fromkeys(_list_columns(msgspec.inspect.type_info(self.row_type))))

    def format(self, rows: Iterable[Any]) -> list[str]:
        """Return the lines of the default table, fitted to the terminal if there is one."""
        cell_rows = [
            dict(_read_cells(row, self.default_columns, keep_datetimes=True))
            | {column: format_cell(row) for column, format_cell in self.formatters.items()}
            for row in rows
        ]
        columns = [
            column
            for column in self.default_columns
            if column not in self.omit_if_empty or any(_format_table_cell(cells[column]) for cells in cell_rows)
        ]
        return format_table(
            [self.headings.get(column, column) for column in columns],
            ([cells[column] for column in columns] for cells in cell_rows),
            truncate=[self.headings.get(column, column) for column in self.truncate],
        )


@dataclass(frozen=True)
class TableOutput:
    """The format and columns that the user chose for a list."""

    table: Table
    format: str
    columns: tuple[str, ...] = ()

    @property
    def is_text(self) -> bool:
        """Whether the command may print free-form text instead of a table.

        This is true if the user chose a text format and did not select any columns.
        """
        return self.format not in {"table", "csv", *DATA_FORMATS} and not self.columns

    def show(self, output: Any, *, rows: Iterable[Any] | None = None, empty_message: str | None = None) -> None:
        """Print a command's output in the selected format.

        Args:
            output: The output object. The table and CSV formats show only one of its fields: the list that
                ``Table.list_field`` specifies.
            rows: The rows for the table and CSV formats. Pass this if the rows are nested deeper in ``output``.
            empty_message: The message to print instead of an empty table in text format.
        """
        if self.format in DATA_FORMATS and not self.columns:
            show_json(output, self.format)
            return
        if unknown_columns := [column for column in self.columns if column not in self.table.columns]:
            raise SettingsError(
                f"this list has no column {unknown_columns[0]!r}", hint=f"use one of {', '.join(self.table.columns)}"
            )
        rows = list(getattr(output, self.table.list_field) if rows is None else rows)
        columns = self.columns or self.table.columns
        cell_rows = (_read_cells(row, columns) for row in rows)
        if self.format in DATA_FORMATS:
            json_rows = [{column: value for column, value in row if value is not ABSENT} for row in cell_rows]
            show_json({**msgspec.to_builtins(output), self.table.list_field: json_rows}, self.format)
        elif self.format == "csv":
            show_data(format_csv(columns, ([value for _, value in row] for row in cell_rows)), newline=False)
        elif self.columns:
            click.echo("\n".join(format_table(columns, ([value for _, value in row] for row in cell_rows), fit=False)))
        elif not rows and empty_message and self.is_text:
            show_message(empty_message)
        else:
            click.echo("\n".join(self.table.format(rows)))


def table_options(output_type: Any, *tables: Table, text_formats: Sequence[str] = ("text",)) -> Callable[[F], F]:
    """Add ``--format`` and ``--column`` to a command, which receives them as a ``TableOutput`` named ``output``.

    The first of ``tables`` is the default. The command can select another table with ``dataclasses.replace``.
    """
    all_columns = tuple(dict.fromkeys(column for table in tables for column in table.columns))

    def decorate(function: F) -> F:
        @output_option(output_type, formats=(*text_formats, "table", *DATA_FORMATS, "csv"))
        @click.option(
            "--column",
            "-c",
            "columns",
            multiple=True,
            type=click.Choice(all_columns),
            metavar="NAME",
            help=f"Show this column in full; may be repeated. One of: {', '.join(all_columns)}.",
        )
        @functools.wraps(function)
        def wrapper(*args: Any, output_format: str, columns: tuple[str, ...], **kwargs: Any) -> Any:
            return function(*args, output=TableOutput(tables[0], output_format, columns), **kwargs)

        return wrapper  # type: ignore[return-value]

    return decorate


def format_table(
    headings: Sequence[str], rows: Iterable[Sequence[Any]], *, truncate: Collection[str] = (), fit: bool = True
) -> list[str]:
    """Format a table, and return its lines.

    Columns that are not in ``truncate`` are treated as IDs. An ID is never shortened or split, so that it can be
    copied. If an ID is wider than its column, the row continues on a second line, as in the output of ``df``. If an ID
    would extend past the edge of the terminal, it is printed on a separate line.

    Args:
        headings: The column headings.
        rows: The cell values for each row.
        truncate: The headings of the columns that may be shortened. The widest column is shortened first.
        fit: Whether to fit the table to the terminal. In a pipe, the width is never limited, because ``grep`` needs
            each row on one line.
    """
    # Deferred: most commands print no table.
    from rich.cells import cell_len, set_cell_size

    text_rows = [[sanitize_line(_format_table_cell(value)) for value in row] for row in rows]
    is_truncatable = [heading in truncate for heading in headings]
    terminal_width = get_terminal_width(sys.stdout)
    max_width = terminal_width if fit and terminal_width else sys.maxsize
    available_width = max_width - len(_COLUMN_GAP) * (len(headings) - 1)
    column_lengths = [[cell_len(cells[index]) for cells in text_rows] for index in range(len(headings))]
    column_widths = _compute_column_widths(headings, column_lengths, is_truncatable, available_width)

    lines = []
    for cells in (list(headings), *text_rows):
        for index, width in enumerate(column_widths):
            if is_truncatable[index] and cell_len(cells[index]) > width:
                cells[index] = f"{set_cell_size(cells[index], width - 1)}…"
        lines += _lay_out_row(cells, column_widths, max_width)
    return lines


def _lay_out_row(cells: Sequence[str], column_widths: Sequence[int], max_width: int) -> list[str]:
    """Lay out a table row. The row spans several lines only if a cell is wider than its column."""
    from rich.cells import cell_len  # Deferred: most commands print no table.

    lines = [""]
    column_start = 0
    for text, width in zip(cells, column_widths, strict=True):
        is_past_right_edge = cell_len(text) > max(width, max_width - column_start)
        if is_past_right_edge:
            # The indent, if there is room for one, shows that the line continues a row.
            indent = min(column_start, len(_COLUMN_GAP), max_width - cell_len(text))
            lines += [" " * indent + text, ""]
        elif text:
            is_column_occupied = bool(lines[-1]) and cell_len(lines[-1] + _COLUMN_GAP) > column_start
            if is_column_occupied:
                lines.append("")
            lines[-1] += " " * (column_start - cell_len(lines[-1])) + text
        column_start += width + len(_COLUMN_GAP)
    return [line.rstrip() for line in lines if line] or [""]


def _compute_column_widths(
    headings: Sequence[str],
    column_lengths: Sequence[Sequence[int]],
    is_truncatable: Sequence[bool],
    available_width: int,
) -> list[int]:
    """Return the width of each column, given the lengths of its cells.

    The columns are narrowed in increasingly aggressive steps until the table fits. A column is never narrower than its
    heading. Text that does not fit its column will be truncated, whereas an ID will overflow onto another line.
    """

    def choose_widths(text_widths: Iterable[int], id_widths: Iterable[int]) -> list[int]:
        """Use ``text_widths`` for the columns that can be truncated, and ``id_widths`` for the ID columns."""
        columns = zip(headings, is_truncatable, text_widths, id_widths, strict=False)
        return [
            max(len(heading), text_width if is_text else id_width) for heading, is_text, text_width, id_width in columns
        ]

    def shrink(widths: Sequence[int], *, text_to: int, ids_to: Iterable[int]) -> list[int]:
        return _fit_widths(widths, choose_widths(repeat(text_to), ids_to), available_width)

    full_widths = [max([len(heading), *lengths]) for heading, lengths in zip(headings, column_lengths, strict=True)]

    # Prefer one line per row, even if that makes the other columns a little tight.
    widths = shrink(full_widths, text_to=_TIGHT_COLUMN_WIDTH, ids_to=full_widths)
    if sum(widths) <= available_width:
        return widths

    # Let the longest 5% of the IDs overflow first, so that a few wide IDs do not take space from other columns.
    widths = choose_widths(full_widths, map(_compute_95th_percentile, column_lengths))
    widths = shrink(widths, text_to=_READABLE_COLUMN_WIDTH, ids_to=widths)

    # Long IDs overflow their column before the other columns become too narrow to read.
    usual_lengths = [_get_usual_id_length(lengths) for lengths in column_lengths]
    widths = shrink(widths, text_to=_READABLE_COLUMN_WIDTH, ids_to=usual_lengths)
    widths = shrink(widths, text_to=_MIN_COLUMN_WIDTH, ids_to=usual_lengths)

    # If the table is still too wide, IDs of ordinary length overflow too, unless even that would not make it fit.
    narrowest_widths = shrink(widths, text_to=_MIN_COLUMN_WIDTH, ids_to=repeat(_MIN_COLUMN_WIDTH))
    if sum(narrowest_widths) <= available_width:
        return narrowest_widths
    return widths


def _compute_95th_percentile(lengths: Sequence[int]) -> int:
    if not lengths:
        return 0
    return sorted(lengths)[len(lengths) * 19 // 20]


def _get_usual_id_length(lengths: Sequence[int]) -> int:
    """Return a column width that fits 90% of the ordinary-length IDs, and at least 25% of all IDs."""
    ordinary_lengths = sorted(length for length in lengths if length <= _ORDINARY_ID_LENGTH)
    upper_decile = ordinary_lengths[len(ordinary_lengths) * 9 // 10] if ordinary_lengths else 0
    lower_quartile = sorted(lengths)[len(lengths) // 4] if lengths else 0
    return max(upper_decile, lower_quartile)


def _fit_widths(widths: Sequence[int], min_widths: Sequence[int], available_width: int) -> list[int]:
    """Narrow the widest columns until their sum is at most ``available_width``, or all have their minimum width."""
    fitted_widths = [
        min(width, max(available_width, minimum)) for width, minimum in zip(widths, min_widths, strict=True)
    ]
    for _ in range(sum(fitted_widths) - available_width):
        shrinkable_indexes = [index for index, width in enumerate(fitted_widths) if width > min_widths[index]]
        if not shrinkable_indexes:
            break
        fitted_widths[max(shrinkable_indexes, key=fitted_widths.__getitem__)] -= 1
    return fitted_widths


def format_csv(headings: Sequence[str], rows: Iterable[Sequence[Any]]) -> str:
    """Return CSV with quoted strings and unquoted numbers. Lists and mappings are encoded as compact JSON.

    An apostrophe is prepended to a string such as ``=1+1``, so that spreadsheets do not evaluate it as a formula. A
    string that already starts with an apostrophe receives a second one. Removing one leading apostrophe therefore
    restores the original string in both cases.
    """
    buffer = io.StringIO()
    writer = csv.writer(buffer, quoting=csv.QUOTE_NONNUMERIC, lineterminator="\n")
    writer.writerow(headings)
    writer.writerows([_format_csv_cell(value) for value in row] for row in rows)
    return buffer.getvalue()


def _format_csv_cell(value: JsonOrAbsent) -> str | float:
    if isinstance(value, (int, float)) and not isinstance(value, bool):
        return value
    text = _format_cell(value)
    return f"'{text}" if text.startswith(_CSV_ESCAPED_PREFIXES) else text


def _format_table_cell(value: Any) -> str:
    if isinstance(value, datetime):
        return f"{value.astimezone(UTC):%Y-%m-%d %H:%M}"
    if isinstance(value, (list, tuple)) and all(isinstance(element, str) for element in value):
        return ", ".join(value)
    return _format_cell(value)


def _format_cell(value: JsonOrAbsent) -> str:
    if value is None or value is ABSENT:
        return ""
    return value if isinstance(value, str) else dumps(value)


def _read_cells(row: Any, columns: Sequence[str], *, keep_datetimes: bool = False) -> list[tuple[str, JsonOrAbsent]]:
    """Return ``(column, value)`` pairs for a row.

    The value is ``ABSENT`` if the row does not have that field. Key paths are formatted in Puppet's syntax.
    """
    fields = msgspec.to_builtins(row, builtin_types=(datetime,) if keep_datetimes else ())
    cells = []
    for column in columns:
        value = fields
        for name in column.split("."):
            value = value.get(name, ABSENT) if isinstance(value, dict) else ABSENT
        cells.append((column, format_key(value) if column == "key" and isinstance(value, (list, tuple)) else value))
    return cells


def _list_columns(type_info: msgspec.inspect.Type) -> list[str]:
    """Return the dotted field names of a row type, or an empty list for any other type."""
    if isinstance(type_info, msgspec.inspect.UnionType):
        return [column for member in type_info.types for column in _list_columns(member)]
    if not isinstance(type_info, (msgspec.inspect.StructType, msgspec.inspect.DataclassType)):
        return []
    tag_field = getattr(type_info, "tag_field", None)
    columns = [tag_field] if tag_field else []
    for field_info in type_info.fields:
        if field_info.name in KeyedOutput.__struct_fields__:
            continue  # This field would duplicate the "key" column.
        name = field_info.encode_name
        columns += [f"{name}.{column}" for column in _list_columns(field_info.type)] or [name]
    return columns
