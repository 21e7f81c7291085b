"""Parse YAML that may contain secrets, and report errors without quoting the input.

An unquoted password can be parsed as a tag, an alias, an anchor or a key, so no part of invalid YAML is safe to show.
All parsing uses libyaml, whose error messages are constant strings. In contrast, PyYAML's pure-Python parser and its
constructors quote their input.
"""

import re
import unicodedata
from collections.abc import Hashable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

import yaml
from yaml.constructor import ConstructorError
from yaml.reader import ReaderError

from configdb_sync.basics.common.jsonvalues import MAX_DEPTH, VALUE_OVERHEAD_BYTES

QUOTING_HINT = "correct the YAML; a value with a special character, such as ! * % @ { [ or :, needs single quotes"
TAG_REASON = "an unquoted ! starts a tag, and this tag is not supported"
MAX_YAML_VALUES = 500_000
"""The number of keys and values in one text. PyYAML needs about 500 bytes of memory for each."""
MAX_ALIAS_BYTES = 8 << 20
"""The total size of the copies that the aliases in one text stand for."""
_UNAMBIGUOUS_NUMBER = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?(e[+-][0-9]+)?|[+-]?\.(inf|nan)", re.IGNORECASE)
_NUMBER_TAGS = frozenset({"tag:yaml.org,2002:int", "tag:yaml.org,2002:float"})
_NULL_TAG = "tag:yaml.org,2002:null"
_BLANK_HINT = "put a value that starts with # in quotes; otherwise write the value, or null if you mean null"
_FALSE_SPACE = r"[\xa0\xad\u1680\u180e\u2000-\u200f\u202f\u205f\u2060\u3000\ufeff]"
"""Matches a *false space*: a character that looks like a space or like nothing, but is ordinary text to YAML."""
_MISPLACED_SPACE = re.compile(rf"(?<![^\s:,\[{{-]){_FALSE_SPACE}|{_FALSE_SPACE}(?![^\s#])")
"""Matches a false space after YAML's punctuation, or at either end of a word. It is harmless in ``10 GB``."""
_MERGE_TAG = "tag:yaml.org,2002:merge"
_SPECIAL_KEY_TAGS = frozenset({_MERGE_TAG, "tag:yaml.org,2002:value"})  # `<<` and `=`
_MAX_NESTING = MAX_DEPTH + 10  # An overrides file adds a few levels around each value.


@dataclass(frozen=True, slots=True)
class Position:
    """A line and column in a file. Both numbers start at 1, and ``column`` counts characters.

    Only a line feed ends a line, as in ``grep -n``. YAML parsers and ``str.splitlines`` also break lines at CR, U+0085,
    U+2028 and other characters, so their line numbers can point past the line that the user has to fix.
    """

    line: int
    column: int

    @classmethod
    def from_mark(cls, mark: Any, text: str) -> Position:
        """Convert a location reported by libyaml (``mark``) to a ``Position``. ``text`` must not include a BOM."""
        return cls(1, 1).advance(text, 0, mark.index)

    @classmethod
    def from_byte_offset(cls, raw: bytes, offset: int) -> Position:
        """Return the position of a byte in UTF-8 text."""
        line_start = raw.rfind(b"\n", 0, offset) + 1
        return cls(raw.count(b"\n", 0, offset) + 1, len(raw[line_start:offset].decode("utf-8", "replace")) + 1)

    def advance(self, text: str, start: int, end: int) -> Position:
        """Return the position of offset ``end`` in ``text``. ``self`` must be the position of offset ``start``."""
        if line_count := text.count("\n", start, end):
            return Position(self.line + line_count, end - text.rfind("\n", start, end))
        return Position(self.line, self.column + end - start)

    def __str__(self) -> str:
        return f"line {self.line}, column {self.column}"


@dataclass(eq=False)
class InvalidYamlError(ValueError):
    """Raised for invalid or unsupported YAML. The error never includes any part of the input."""

    reason: str
    position: Position | None = None
    hint: str = QUOTING_HINT

    def __str__(self) -> str:
        return self.reason if self.position is None else f"{self.position}: {self.reason}"


def convert_yaml_error(error: yaml.YAMLError, text: str) -> InvalidYamlError:
    """Convert an error from libyaml or a PyYAML constructor to an ``InvalidYamlError``."""
    if isinstance(error, ReaderError):
        position = Position.from_byte_offset(text.encode("utf-8", "replace"), max(int(error.position), 0))
        return InvalidYamlError(str(error.reason), position, "remove the character, or escape it in double quotes")
    if not isinstance(error, yaml.MarkedYAMLError):
        return InvalidYamlError("invalid YAML")
    mark = error.problem_mark or error.context_mark
    reason = ", ".join(str(part) for part in (error.context, error.problem) if part)
    if isinstance(error, ConstructorError):
        reason = "the value does not match its YAML tag, or is not allowed here"
    if mark is None:
        return InvalidYamlError(reason)
    # Tabs and false spaces are hard to see. The parser may notice a false space only on a later line.
    if text.startswith("\t", mark.index):
        return InvalidYamlError(reason, Position.from_mark(mark, text), "indent with spaces instead of tabs")
    if spaces := list(_MISPLACED_SPACE.finditer(text, 0, mark.index + 1)):
        name, position = _describe_space(spaces[-1])
        hint = f"replace the {name} at {position} with an ordinary space, or else {QUOTING_HINT}"
        return InvalidYamlError(reason, Position.from_mark(mark, text), hint)
    return InvalidYamlError(reason, Position.from_mark(mark, text))


def _describe_space(space: re.Match[str]) -> tuple[str, Position]:
    name = f"{unicodedata.name(space[0]).lower()} (U+{ord(space[0]):04X})"
    return name, Position(1, 1).advance(space.string, 0, space.start())


def check_spaces(source: str) -> None:
    """Raise ``InvalidYamlError`` if YAML would read what looks like a space as a part of an unquoted key or value.

    Text that is copied from a web page often has such characters. They turn ``value: 1`` into a single string.
    """
    text = decode_yaml(source)
    if text.isascii():
        return
    with _open_loader(text, _Loader):
        for event in yaml.parse(text, Loader=yaml.CSafeLoader):
            is_plain = isinstance(event, yaml.ScalarEvent) and not event.style
            start, end = event.start_mark, event.end_mark
            if is_plain and start and end and (space := _MISPLACED_SPACE.search(text, start.index, end.index)):
                name, position = _describe_space(space)
                hint = "replace it with an ordinary space, or put the text in quotes if the character belongs to it"
                raise InvalidYamlError(f"YAML does not read this {name} as a space", position, hint)


def decode_utf8(raw: bytes) -> str:
    """Decode the bytes of a file. Raises ``InvalidYamlError``."""
    try:
        return raw.decode("utf-8")
    except UnicodeDecodeError as error:
        position = Position.from_byte_offset(raw, error.start)
    raise InvalidYamlError("the text is not UTF-8", position, "save the file as UTF-8")


def decode_yaml(source: str | bytes) -> str:
    """Decode YAML input and strip the byte order mark, so that offsets match the positions reported by libyaml.

    Raises ``InvalidYamlError`` if the input is not valid UTF-8.
    """
    return decode_utf8(source.encode("utf-8", "surrogatepass") if isinstance(source, str) else source).lstrip("\ufeff")


def load_yaml(source: str | bytes, *, unique_keys: bool = True) -> Any:
    """Parse one YAML document that a user wrote. Raises ``InvalidYamlError``.

    As on the command line, YAML 1.1's other notations for numbers, such as ``0027``, ``22:22`` and ``1_000``, are the
    strings that the user wrote. The result may contain dates, and keys of any type.

    Duplicate mapping keys are an error, because one of the values would be lost silently. Keys are duplicates if
    YAML 1.1 considers them equal (``1`` and ``0x1``), or if they have the same text (``1`` and ``"1"``).

    Pass ``unique_keys=False`` for files written by Fuel. They are read as YAML 1.1, and the last occurrence of a key
    takes precedence.
    """
    with _open_loader(source, _UserInputLoader if unique_keys else _Loader) as loader:
        return loader.get_single_data()


def load_spelling(text: str) -> Any:
    """Parse YAML that ``load_yaml`` accepts, but keep all scalars, such as ``1.10`` and ``no``, as strings.

    Raises ``InvalidYamlError`` for a null that is not spelled out, which is usually a forgotten value, and as
    ``check_spaces`` does.
    """
    check_spaces(text)
    with _open_loader(text, _SpellingLoader) as loader:
        if (spelling := loader.get_single_data()) is None:
            raise InvalidYamlError("the value is blank", Position(1, 1), _BLANK_HINT)
        return spelling


def compose_yaml(source: str | bytes) -> yaml.Node | None:
    """Return the root node of one YAML document, or None if it is empty. Raises ``InvalidYamlError``."""
    with _open_loader(source, _Loader) as loader:
        return loader.get_single_node()


class _Loader(yaml.CSafeLoader):
    def __init__(self, text: str) -> None:
        super().__init__(text)
        self._text = text

    def _find_position(self, node: yaml.Node) -> Position:
        return Position.from_mark(node.start_mark, self._text)

    def construct_object(self, node: yaml.Node, deep: bool = False) -> Any:
        if node.tag not in self.yaml_constructors:
            raise InvalidYamlError(TAG_REASON, self._find_position(node))
        try:
            return super().construct_object(node, deep=deep)
        except InvalidYamlError:
            raise
        except ValueError, LookupError, AttributeError, TypeError, OverflowError:
            reason = "the value is not valid for its YAML type, such as a date with month 13"
            raise InvalidYamlError(reason, self._find_position(node), "quote the value") from None

    def flatten_mapping(self, node: yaml.MappingNode) -> None:
        """Expand ``<<`` merge keys. This works around PyYAML 6.0.4, which picks the wrong value when keys overlap."""
        merged_pairs, own_pairs = [], []
        for key, value in node.value:
            if key.tag != _MERGE_TAG:
                own_pairs.append((key, value))
                continue
            # Later pairs override earlier pairs. Reverse the list, because the first merged mapping must take
            # precedence.
            for source in reversed(value.value) if isinstance(value, yaml.SequenceNode) else [value]:
                if not isinstance(source, yaml.MappingNode):
                    raise InvalidYamlError("only mappings can be merged with <<", self._find_position(source))
                self.flatten_mapping(source)
                merged_pairs += source.value
        node.value = merged_pairs + own_pairs
        super().flatten_mapping(node)  # The base class also handles the `=` key.


class _UserInputLoader(_Loader):
    def construct_object(self, node: yaml.Node, deep: bool = False) -> Any:
        if (
            isinstance(node, yaml.ScalarNode)
            and node.tag in _NUMBER_TAGS
            and not _UNAMBIGUOUS_NUMBER.fullmatch(node.value)
            # Leave a tag that does not match its text to the base class, which rejects it.
            and node.tag == self.resolve(yaml.ScalarNode, node.value, (True, False))
        ):
            return node.value
        return super().construct_object(node, deep=deep)

    def construct_document(self, node: yaml.Node) -> Any:
        # Check all nodes first, because constructing a mapping copies the keys that it merges with `<<` into its node.
        nodes = [node]
        for parent in nodes:
            if isinstance(parent, yaml.SequenceNode):
                nodes += parent.value
            elif isinstance(parent, yaml.MappingNode):
                self._check_keys([key for key, _ in parent.value if isinstance(key, yaml.ScalarNode)])
                nodes += [value for _, value in parent.value]
        return super().construct_document(node)

    def _check_keys(self, key_nodes: list[yaml.ScalarNode]) -> None:
        seen_forms: set[Hashable] = set()
        for node in key_nodes:
            key = node.value if node.tag in _SPECIAL_KEY_TAGS else super().construct_object(node, deep=True)
            if key in seen_forms or node.value in seen_forms:
                raise InvalidYamlError(
                    "a mapping has a duplicate key", self._find_position(node), "remove one of the two keys"
                )
            seen_forms.update((key, node.value))


class _SpellingLoader(_Loader):
    def construct_object(self, node: yaml.Node, deep: bool = False) -> Any:
        if node.tag == _NULL_TAG and not node.value:
            raise InvalidYamlError("the value is blank", self._find_position(node), _BLANK_HINT)
        return node.value if isinstance(node, yaml.ScalarNode) else super().construct_object(node, deep=deep)


@contextmanager
def _open_loader(source: str | bytes, loader_class: type[_Loader]) -> Iterator[_Loader]:
    """Yield a loader for ``source``, and convert PyYAML errors in the ``with`` block to ``InvalidYamlError``."""
    text = decode_yaml(source)
    try:
        _check_size(text)
        yield loader_class(text)
    except yaml.YAMLError as error:
        raise convert_yaml_error(error, text) from None
    except RecursionError:
        raise InvalidYamlError("merge keys are nested too deeply", Position(1, 1), "use fewer merge keys") from None


def _check_size(text: str) -> None:
    """Raise ``InvalidYamlError`` for text that would exhaust the memory, or overflow PyYAML's C stack."""
    total_size = aliased_size = value_count = 0
    open_collections: list[tuple[str | None, int]] = []
    sizes_by_anchor: dict[str | None, int] = {}
    for event in yaml.parse(text, Loader=yaml.CSafeLoader):
        if isinstance(event, yaml.ScalarEvent):
            sizes_by_anchor[event.anchor] = VALUE_OVERHEAD_BYTES + len(event.value)
            total_size += sizes_by_anchor[event.anchor]
        elif isinstance(event, yaml.CollectionStartEvent):
            if len(open_collections) >= _MAX_NESTING:
                position = Position.from_mark(event.start_mark, text)
                raise InvalidYamlError("nested too deeply", position, "use fewer levels")
            open_collections.append((event.anchor, total_size))
            # Until the collection ends, an alias to it is recursive, and so exceeds any limit.
            sizes_by_anchor[event.anchor] = MAX_ALIAS_BYTES + 1
            total_size += VALUE_OVERHEAD_BYTES
        elif isinstance(event, yaml.CollectionEndEvent):
            anchor, earlier_size = open_collections.pop()
            sizes_by_anchor[anchor] = total_size - earlier_size
        elif isinstance(event, yaml.AliasEvent):
            size = sizes_by_anchor.get(event.anchor, 0)
            total_size += size
            aliased_size += size
            if aliased_size > MAX_ALIAS_BYTES:
                reason = f"aliases expand to more than {MAX_ALIAS_BYTES >> 20} MiB"
                raise InvalidYamlError(reason, Position.from_mark(event.start_mark, text), "use fewer aliases")
        value_count += isinstance(event, yaml.NodeEvent)
        if value_count > MAX_YAML_VALUES:
            reason = f"there are more than {MAX_YAML_VALUES:,} keys and values"
            raise InvalidYamlError(reason, Position.from_mark(event.start_mark, text), "split the file")
