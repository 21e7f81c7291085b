"""A long-lived Ruby process that parses YAML with Psych, and encoders that put our values in its output format.

That format tags each value with its Ruby type, as in ``{"s": "text"}``: ``s`` for a string, ``y`` Symbol, ``i``
integer, ``f`` float, ``d`` date, ``t`` time, ``a`` array and ``h`` hash (a list of pairs).
"""

import base64
import json
import os
import re
import struct
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from fractions import Fraction
from pathlib import Path
from typing import Any

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.hiera.documents import HieraDocument, HieraReader
from configdb_sync.basics.hiera.scalars import RubyScalar
from configdb_sync.basics.hiera.type_marks import restore_key_type, restore_types
from configdb_sync.errors import DocumentError
from tests.support.tools import require_tool

_SCRIPT = Path(__file__).with_name("ruby_oracle.rb")
_BATCH_SIZE = 40


class RubyOracle:
    """A client for ``ruby_oracle.rb``."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process

    def read(self, yaml_files: Sequence[bytes]) -> list[Any]:
        """Return ``{"ok": encoded value}`` or ``{"error": class name}`` for each text."""
        results: list[Any] = []
        for start in range(0, len(yaml_files), _BATCH_SIZE):
            batch = [base64.b64encode(content).decode("ascii") for content in yaml_files[start : start + _BATCH_SIZE]]
            assert self._process.stdin is not None
            assert self._process.stdout is not None
            self._process.stdin.write(json.dumps(batch) + "\n")
            self._process.stdin.flush()
            results += json.loads(self._process.stdout.readline())
        return results

    def read_one(self, text: bytes) -> Any:
        """Return Ruby's encoded value for one text, which must be valid."""
        (ruby_result,) = self.read([text])
        return ruby_result["ok"]


@contextmanager
def start_ruby_oracle() -> Iterator[RubyOracle]:
    """Start the oracle, or skip the test if Ruby is not installed."""
    ruby = require_tool("ruby")
    # Ruby reads a time without a zone as local time, so run it in UTC.
    command = [ruby, "-W0", str(_SCRIPT)]
    with subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env={**os.environ, "TZ": "UTC"}
    ) as process:
        yield RubyOracle(process)
        assert process.stdin is not None
        process.stdin.close()


def read_or_error(reader: HieraReader, raw: bytes) -> HieraDocument | DocumentError:
    """Return the parsed document, or the error if the reader rejects it."""
    try:
        return reader.read(raw)
    except DocumentError as error:
        return error


def encode_document(document: HieraDocument) -> Any:
    """Encode a document in the oracle's format."""
    return encode_typed_values(document.values, document.get_type_marks())


def encode_typed_values(values: Mapping[str, Json], marks: Mapping[str, Json]) -> Any:
    """Encode values with their type marks in the oracle's format."""
    pairs = []
    for key, value in values.items():
        key_marks = marks.get(key, {})
        pairs.append(
            [
                encode_ruby_value(restore_key_type(key, key_marks.get("key"))),
                encode_ruby_value(restore_types(value, key_marks.get("value"))),
            ]
        )
    return {"h": pairs}


def encode_ruby_value(value: Any) -> Any:
    """Encode a value, which may contain ``RubyScalar`` instances, in the oracle's format."""
    if value is None or isinstance(value, bool):
        return value
    if isinstance(value, int):
        return {"i": str(value)}
    if isinstance(value, float):
        return {"f": struct.pack(">d", value).hex()}
    if isinstance(value, str):
        return {"s": value}
    if isinstance(value, list):
        return {"a": [encode_ruby_value(item) for item in value]}
    if isinstance(value, dict):
        return {"h": [[encode_ruby_value(key), encode_ruby_value(item)] for key, item in value.items()]}
    assert isinstance(value, RubyScalar)
    return _encode_ruby_scalar(value)


def _encode_ruby_scalar(value: RubyScalar) -> Any:
    if value.kind == "symbol":
        return {"y": value.text.removeprefix(":")}
    if value.kind == "integer":
        return {"i": value.text}
    if value.kind == "date":
        return {"d": value.text}
    return _encode_time(value.text)


def _encode_time(text: str) -> Any:
    """Encode an ISO time as its exact seconds since 1970, its offset in seconds, and whether it is in UTC."""
    # The fraction is handled separately, because a datetime only has microseconds.
    fraction = re.search(r"\.[0-9]+", text)
    timestamp = datetime.fromisoformat(text.replace(fraction[0], "") if fraction else text)
    offset = timestamp.utcoffset() or timedelta()
    seconds = (timestamp.replace(tzinfo=UTC) - datetime(1970, 1, 1, tzinfo=UTC) - offset) // timedelta(seconds=1)
    instant = seconds + Fraction(fraction[0] if fraction else 0)
    return {"t": [f"{instant.numerator}/{instant.denominator}", offset // timedelta(seconds=1), text.endswith("Z")]}
