"""The ``--format`` option, and the output of a command as JSON or YAML."""

import json
from collections.abc import Callable, Sequence
from typing import Any

import click
import msgspec

from configdb_sync.basics.common.hints import add_environment_to_fields
from configdb_sync.basics.common.jsonvalues import OUTPUT_VERSION
from configdb_sync.configdb.client import typed

DATA_FORMATS = ("json", "yaml")


class FormatOption(click.Option):
    """The ``--format`` option. It stores the command's output type, which ``cli.schema`` converts to a schema."""

    def __init__(self, *args: Any, output_type: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.output_type = output_type


def output_option[F: Callable[..., Any]](
    output_type: Any, *, formats: Sequence[str] = ("text", *DATA_FORMATS)
) -> Callable[[F], F]:
    """Add ``--format`` to a command, which receives it as ``output_format``. The first format is the default.

    ``output_type`` is the ``msgspec.Struct`` or dataclass that the command passes to ``show_json``, or a union of them.
    """
    return click.option(
        "--format",
        "-f",
        "-o",
        "output_format",
        cls=FormatOption,
        output_type=output_type,
        type=click.Choice(formats),
        default=formats[0],
        show_default=True,
        help="Output format.",
    )


def show_json(output: Any, output_format: str = "json") -> None:
    """Print a command's output as a JSON or YAML object, with the ``version`` of the output format."""
    click.echo(format_json(output, output_format))


def show_json_with_hints(output: Any, environment_id: int | None, output_format: str = "json") -> None:
    """Print the output like ``show_json``. If a message in it suggests a command, add ``--env`` to that command."""
    show_json(add_environment_to_fields(msgspec.to_builtins(output), environment_id), output_format)


def format_json(output: Any, output_format: str = "json") -> str:
    """Return the text that ``show_json`` prints."""
    fields = {"version": OUTPUT_VERSION, **msgspec.to_builtins(output)}
    return typed.render_value(fields, "yaml") if output_format == "yaml" else json.dumps(fields, indent=2)
