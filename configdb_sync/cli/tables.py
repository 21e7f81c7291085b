"""Print lists as tables, CSV, JSON or YAML, with a choice of columns."""

import csv
import functools
import io
import sys
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

import click
import msgspec
lazy from rich.cells import cell_len, set_cell_size
lazy from rich.console import Console
lazy from rich.table import Column
lazy from rich.table import Table as RichTable
lazy from rich.text import Text

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent, dumps
from configdb_sync.basics.common.wording import sanitize_line
from configdb_sync.basics.hiera.keys import KeyedOutput, format_key
from configdb_sync.cli.formats import DATA_FORMATS, output_option, show_json
from configdb_sync.cli.output import get_terminal_width, show_data, show_message
from configdb_sync.errors import SettingsError

_COLUMN_GAP = "  "
_MIN_COLUMN_WIDTH = 8
_MAX_UNFOLDED_WIDTH = 16
"""A column of this width is never folded. It holds a time, or a scope such as ``role controller``."""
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
    last_columns: Collection[str] = ()
    """The columns that follow all others in CSV, whatever their position in ``row_type``."""

    @property
    def columns(self) -> tuple[str, ...]:
        """The names of all columns."""
        columns = dict.fromkeys(_list_columns(msgspec.inspect.type_info(self.row_type)))
        return tuple(sorted(columns, key=lambda column: column in self.last_columns))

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


def table_options[F: Callable[..., Any]](
    output_type: Any, *tables: Table, text_formats: Sequence[str] = ("text",)
) -> Callable[[F], F]:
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

    Args:
        headings: The column headings.
        rows: The cell values for each row.
        truncate: The headings of the columns that may be shortened. The other columns are treated as IDs, and never
            lose a character.
        fit: Whether to fit the table to the terminal. In a pipe, the width is never limited, because ``grep`` needs
            each row on one line.
    """
    text_rows = [headings, *([sanitize_line(_format_table_cell(value)) for value in row] for row in rows)]
    widths = [max(map(cell_len, column)) for column in zip(*text_rows, strict=True)]
    terminal_width = get_terminal_width(sys.stdout) if fit else None
    if terminal_width is not None and _add_up_widths(widths) > terminal_width:
        return _fit_table(text_rows, widths, [heading in truncate for heading in headings], terminal_width)
    # Rich's table would give the same lines, but takes 20 times as long.
    return [_COLUMN_GAP.join(map(set_cell_size, cells, widths, strict=True)).rstrip() for cells in text_rows]


def _fit_table(
    rows: Sequence[Sequence[str]], widths: Sequence[int], is_truncatable: Sequence[bool], terminal_width: int
) -> list[str]:
    """Return the lines of a table that is too wide for the terminal.

    Text is shortened first, so that IDs stay on one line and can be copied. If that is not enough, the longest IDs are
    folded. If even that is not enough, they stay whole, and the terminal wraps the lines.
    """
    min_widths = [min(width, max(len(name), _MIN_COLUMN_WIDTH)) for name, width in zip(rows[0], widths, strict=True)]
    id_indexes = [index for index in sorted(range(len(widths)), key=widths.__getitem__) if not is_truncatable[index]]
    for index in id_indexes:
        spare_width = terminal_width - _add_up_widths(min_widths)
        if spare_width < 0 or widths[index] <= max(_MAX_UNFOLDED_WIDTH, min_widths[index] + spare_width):
            min_widths[index] = widths[index]
    is_folding = any(min_widths[index] < widths[index] for index in id_indexes)
    # Rich narrows the widest of the columns that may wrap.
    columns = [
        Column(no_wrap=True, max_width=minimum) if minimum == width or (is_text and is_folding) else Column()
        for minimum, width, is_text in zip(min_widths, widths, is_truncatable, strict=True)
    ]
    grid = RichTable.grid(*columns, padding=(0, len(_COLUMN_GAP), 0, 0))
    for cells in rows:
        # Rich would interpret markup and emoji codes in a plain string.
        grid.add_row(
            *(
                Text(cell, no_wrap=is_text, overflow="ellipsis" if is_text else "fold")
                for cell, is_text in zip(cells, is_truncatable, strict=True)
            )
        )
    # On a very narrow terminal, let the lines overflow. Rich would omit the columns for which there is no room.
    width = max(terminal_width, _add_up_widths(min_widths))
    lines = Console(width=width, force_terminal=False).render_lines(grid, pad=False)
    return ["".join(segment.text for segment in line).rstrip() for line in lines]


def _add_up_widths(column_widths: Sequence[int]) -> int:
    return sum(column_widths) + len(_COLUMN_GAP) * (len(column_widths) - 1)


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
