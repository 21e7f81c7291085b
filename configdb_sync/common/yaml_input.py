"""Reads YAML that may hold secrets, and describes its errors without quoting it (U3, U19).

An unquoted password can become a tag, an alias, an anchor or a key, so no part of an invalid text is safe to show. All
parsing goes through libyaml, whose messages are constants. PyYAML's own parser and constructors quote their input.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

import yaml
from yaml.constructor import ConstructorError
from yaml.reader import ReaderError

from configdb_sync.common.jsonvalues import MAX_DEPTH

QUOTING_HINT = "correct the YAML; a value with a special character, such as ! * % @ { [ or :, needs single quotes"
TAG_REASON = "an unquoted ! starts a tag, and this tag is not supported"
_MAX_NESTING = MAX_DEPTH + 10  # An overrides file adds a few levels around each value.


@dataclass(frozen=True, slots=True)
class Position:
    """A place in a text. Both numbers start at 1, and ``column`` counts characters."""

    line: int
    column: int

    @classmethod
    def from_mark(cls, mark: Any) -> Position:
        """Return the position of one of libyaml's marks."""
        return cls(mark.line + 1, mark.column + 1)

    @classmethod
    def from_byte_offset(cls, raw: bytes, offset: int) -> Position:
        """Return the position of a byte in UTF-8 text."""
        line_start = raw.rfind(b"\n", 0, offset) + 1
        return cls(raw.count(b"\n", 0, offset) + 1, len(raw[line_start:offset].decode("utf-8", "replace")) + 1)

    def __str__(self) -> str:
        return f"line {self.line}, column {self.column}"


@dataclass(eq=False)
class InvalidYamlError(ValueError):
    """A text is not acceptable YAML. No field contains any of the text."""

    reason: str
    position: Position | None = None
    hint: str = QUOTING_HINT

    def __str__(self) -> str:
        return self.reason if self.position is None else f"{self.position}: {self.reason}"


def convert_yaml_error(error: yaml.YAMLError, text: str) -> InvalidYamlError:
    """Describe an error that libyaml, or a constructor on top of it, raised for ``text``."""
    if isinstance(error, ReaderError):
        position = Position.from_byte_offset(text.encode("utf-8", "replace"), max(int(error.position), 0))
        return InvalidYamlError(str(error.reason), position, "remove the character, or escape it in double quotes")
    if not isinstance(error, yaml.MarkedYAMLError):
        return InvalidYamlError("invalid YAML")
    mark = error.problem_mark or error.context_mark
    reason = ", ".join(str(part) for part in (error.context, error.problem) if part)
    if isinstance(error, ConstructorError):
        reason = "the value does not fit its tag or its place"
    return InvalidYamlError(reason, Position.from_mark(mark) if mark else None)


def decode_utf8(raw: bytes) -> str:
    """Decode the bytes of a file. Raises ``InvalidYamlError``."""
    try:
        return raw.decode("utf-8")
    except UnicodeDecodeError as error:
        position = Position.from_byte_offset(raw, error.start)
    raise InvalidYamlError("the text is not UTF-8", position, "save the file as UTF-8")


def load_yaml(source: str | bytes, *, unique_keys: bool = True) -> Any:
    """Parse one YAML document, allowing dates and keys of any type. Raises ``InvalidYamlError``.

    Without ``unique_keys``, the last of two equal keys wins. That is meant for files that other programs read too.
    """
    with _open_loader(source, _UniqueKeyLoader if unique_keys else _Loader) as loader:
        return loader.get_single_data()


def load_yaml_as_strings(text: str) -> Any:
    """Parse a text that ``load_yaml`` accepts, but keep each scalar as written: ``1.10`` and ``no`` stay strings."""
    with _open_loader(text, _StringScalarLoader) as loader:
        return loader.get_single_data()


def compose_yaml(source: str | bytes) -> yaml.Node | None:
    """Return the root node of one YAML document, or None if it is empty. Raises ``InvalidYamlError``."""
    with _open_loader(source, _Loader) as loader:
        return loader.get_single_node()


class _Loader(yaml.CSafeLoader):
    def construct_object(self, node: yaml.Node, deep: bool = False) -> Any:
        if node.tag not in self.yaml_constructors:
            raise InvalidYamlError(TAG_REASON, Position.from_mark(node.start_mark))
        try:
            return super().construct_object(node, deep=deep)
        except InvalidYamlError:
            raise
        except (ValueError, LookupError, AttributeError, TypeError, OverflowError):
            reason = "the value looks like a number, a date or another type, but is not a valid one"
            raise InvalidYamlError(reason, Position.from_mark(node.start_mark), "quote the value") from None


class _UniqueKeyLoader(_Loader):
    """Rejects duplicate keys, because one of the two values would be silently lost (R7)."""

    def construct_mapping(self, node: yaml.MappingNode, deep: bool = False) -> dict[Hashable, Any]:
        seen_keys = set()
        for key, _ in node.value if isinstance(node, yaml.MappingNode) else ():
            if isinstance(key, yaml.ScalarNode):
                if (key.tag, key.value) in seen_keys:
                    raise InvalidYamlError(
                        "a mapping has a duplicate key", Position.from_mark(key.start_mark), "remove one of the two"
                    )
                seen_keys.add((key.tag, key.value))
        return super().construct_mapping(node, deep=deep)


class _StringScalarLoader(_Loader):
    def construct_object(self, node: yaml.Node, deep: bool = False) -> Any:
        return node.value if isinstance(node, yaml.ScalarNode) else super().construct_object(node, deep=deep)


@contextmanager
def _open_loader(source: str | bytes, loader_class: type[_Loader]) -> Iterator[_Loader]:
    """Return a loader of a text. PyYAML's errors in the block become ``InvalidYamlError``."""
    text = decode_utf8(source.encode("utf-8", "surrogatepass") if isinstance(source, str) else source)
    try:
        _check_nesting(text)
        yield loader_class(text)
    except yaml.YAMLError as error:
        raise convert_yaml_error(error, text) from None
    except RecursionError:
        raise InvalidYamlError("merge keys are nested too deeply", Position(1, 1), "use fewer of them") from None


def _check_nesting(text: str) -> None:
    """Raise ``InvalidYamlError`` for nesting that would overflow the stack of PyYAML's C extension."""
    depth = 0
    for event in yaml.parse(text, Loader=yaml.CSafeLoader):
        depth += isinstance(event, yaml.CollectionStartEvent) - isinstance(event, yaml.CollectionEndEvent)
        if depth > _MAX_NESTING:
            raise InvalidYamlError("nested too deeply", Position.from_mark(event.start_mark), "use fewer levels")
