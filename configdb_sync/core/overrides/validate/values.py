"""Parse a new value, and check what needs no node. This module performs no I/O."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace

from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    VALUE_OVERHEAD_BYTES,
    Json,
    JsonOrAbsent,
    check_storable,
    dumps,
    iter_scalars,
)
from configdb_sync.basics.common.masking import contains_mask, is_secret_path
from configdb_sync.basics.common.yaml_input import QUOTING_HINT, InvalidYamlError, load_spelling, load_yaml
from configdb_sync.basics.hiera.keys import KeyPath, format_key, get_option_title
from configdb_sync.configdb.client import typed
from configdb_sync.core.inventory.keys import iter_leaves
from configdb_sync.core.overrides.options import service_options
from configdb_sync.errors import SettingsError

_NUMBER = re.compile(r"-?(?:0|[1-9][0-9]{0,99})(?P<fraction>\.[0-9]+)?")
_BOOLEANS = {"true": True, "false": False}
_YAML_STARTS = ("[", "{", '"', "'")
_MAX_REASON_LENGTH = 1000
_MAX_DEPTH = 100
"""The rules document adds more levels of nesting around a value, and must remain parsable."""
_INDENT_BYTES = 4
MAX_VALUE_BYTES = 1 << 20
MAX_KEY_LENGTH = 4096


class InvalidRuleError(SettingsError):
    """A rule is malformed, or cannot be applied to any node."""


class UnknownKeyError(InvalidRuleError):
    """The rule's key does not exist on any node in its scope, and no task on those nodes is known to read it."""


class TypeMismatchError(InvalidRuleError):
    """The value has a different type from the one it replaces, and cannot be converted."""


@dataclass(frozen=True)
class Untyped:
    """A value from the command line whose type has not been determined yet.

    For example, ``1.10`` becomes a string if the key's current value is a string, and a number otherwise.
    """

    text: str = field(repr=False)

    @property
    def is_yaml(self) -> bool:
        """Whether the text is parsed as YAML."""
        return self.text.startswith(_YAML_STARTS)

    def parse(self) -> Json:
        """Convert the text to a value. Raises ``SettingsError`` if the text is empty or invalid.

        Text that starts like a list, a mapping or a quoted string, such as ``[a, b]``, is parsed as YAML. Numbers,
        ``true``, ``false`` and ``null`` become the corresponding Python values. Any other text remains a string.
        """
        if not self.text:
            raise InvalidRuleError("the value is empty", hint="write KEY='\"\"' for an empty string")
        if self.is_yaml:
            try:
                value, _ = load_yaml(self.text), self.spelling
            except InvalidYamlError as error:
                hint = "quote the value if it is a string" if error.hint == QUOTING_HINT else error.hint
                if self.text.startswith(("[", "{")) and not self.text.endswith(("]", "}")):
                    hint = f"a shell splits at spaces, so write KEY='[a, b]'; {hint}"
                raise InvalidRuleError(f"the value is invalid: {error}", hint=hint) from None
            return value
        return None if self.text == "null" else parse_scalar(self.text)

    @property
    def spelling(self) -> Json:
        """The same structure as ``parse`` returns, but with each scalar as the exact string that the user entered."""
        return load_spelling(self.text) if self.is_yaml else self.text


class YamlText(Untyped):
    """An ``Untyped`` value that the user has declared to be YAML."""

    is_yaml = True


@dataclass(frozen=True)
class Secret:
    """A value that is always masked in output, regardless of its key."""

    value: Json = field(repr=False)


def unwrap_value(key: KeyPath, wrapped_value: Secret | Untyped | JsonOrAbsent) -> tuple[JsonOrAbsent, Json]:
    """Unwrap and validate a ``Secret``, ``Untyped`` or plain value. Raises ``SettingsError``.

    Returns:
        The parsed value, and the value as the user typed it. The second item is None unless the value was ``Untyped``.
    """
    value = wrapped_value.value if isinstance(wrapped_value, Secret) else wrapped_value
    spelling = None
    if isinstance(value, Untyped):
        try:
            value, spelling = value.parse(), value.spelling
        except InvalidRuleError as error:
            raise replace(error, message=f"{format_key(key)}: {error.message}") from None
        value = service_options.restore_spelling(key, value, spelling)
    check_value(key, None if value is ABSENT else value, sensitive=isinstance(wrapped_value, Secret))
    return value, spelling


def check_value(key: KeyPath, value: Json, *, sensitive: bool = False, max_bytes: int = MAX_VALUE_BYTES) -> None:
    """Raise ``SettingsError`` for a value that is too large, is not JSON, is masked, or is an empty secret."""
    check_size(key, value, max_bytes)
    key_text = format_key(key)
    with InvalidRuleError.wrap(
        ValueError, f"the value of {key_text} is invalid", hint="use only JSON types and valid text"
    ):
        check_storable(value)
    check_no_mask(key, value)
    if (sensitive or is_secret_path(key)) and isinstance(value, str) and not value.strip():
        raise InvalidRuleError(
            f"the secret value of {key_text} is empty", hint="check the file or variable that provides it"
        )


def check_no_mask(key: KeyPath, value: JsonOrAbsent) -> None:
    """Raise ``InvalidRuleError`` if a key or its value contains the placeholder of a masked secret."""
    if value is not ABSENT and contains_mask([key, value]):
        raise InvalidRuleError(
            f"the value of {format_key(key)} contains a masked placeholder copied from output",
            hint="replace it with the real secret, which `configdb-sync lookup KEY --node NODE --show-secrets` prints",
        )


def check_size(key: KeyPath, value: Json, max_bytes: int) -> None:
    """Raise ``InvalidRuleError`` as soon as a value exceeds a limit, without visiting the rest of it."""
    total_size = 0
    for size, depth in iter_sizes(value, len(key)):
        total_size += size
        if depth - len(key) > _MAX_DEPTH:
            raise InvalidRuleError(
                f"the value of {format_key(key)} is nested too deeply", hint=f"use at most {_MAX_DEPTH} levels"
            )
        if total_size > max_bytes:
            raise InvalidRuleError(
                f"the value of {format_key(key)} is larger than {max_bytes >> 20} MiB",
                hint="set only the nested keys that change, or copy the content to the nodes and set its path",
            )
    if any(len(".".join(map(str, path))) > MAX_KEY_LENGTH for path, _ in iter_leaves(value, key)):
        raise InvalidRuleError(f"a key is longer than {MAX_KEY_LENGTH:,} characters", hint="use a shorter key")


def iter_sizes(value: Json, depth: int) -> Iterator[tuple[int, int]]:
    """Yield the size and depth of a value and of all that it contains. The sizes cover its text in a node's file."""
    text_size, line_count = 0, 1
    if isinstance(value, str):
        text_size, line_count = len(dumps(value)), 1 + value.count("\n")
    elif isinstance(value, int):
        text_size = value.bit_length() // 3  # A digit holds more than 3 bits.
    elif isinstance(value, dict):
        text_size = sum(len(dumps(str(name))) for name in value)
    size = VALUE_OVERHEAD_BYTES + text_size + line_count * depth * _INDENT_BYTES
    yield size, depth + isinstance(value, dict | list)
    if isinstance(value, dict | list):
        for child in value.values() if isinstance(value, dict) else value:
            yield from iter_sizes(child, depth + 1)


def check_booleans(key: KeyPath, value: Json, spelling: Json, replaced_values: Iterable[Json]) -> None:
    """Raise ``TypeMismatchError`` if YAML has read a word such as ``no`` as a boolean, and it replaces none.

    Either guess could be wrong: a country code is text, but Puppet treats the string ``no`` as true.
    """
    texts = {path: text for path, text in iter_scalars(spelling, key) if isinstance(text, str)}
    paths = [path for path in _find_booleans(key, value) if texts.get(path, "true").lower() not in _BOOLEANS]
    known = {_omit_indexes(path) for old in (replaced_values if paths else ()) for path in _find_booleans(key, old)}
    for path in paths:
        if _omit_indexes(path) not in known:
            raise TypeMismatchError(
                f"the value of {format_key(path)} could be a boolean or a string",
                hint="write true or false for a boolean, or put the word in quotes for a string",
            )


def _find_booleans(key: KeyPath, value: Json) -> list[KeyPath]:
    return [path for path, leaf in iter_scalars(value, key) if isinstance(leaf, bool)]


def _omit_indexes(path: KeyPath) -> KeyPath:
    return tuple(segment for segment in path if not segment.isdigit())


def check_reason(reason: object) -> None:
    """Raise ``SettingsError`` for a reason that cannot be stored."""
    if reason is not None and not isinstance(reason, str):
        raise InvalidRuleError(f"the reason must be a string, not {type(reason).__name__}", hint="pass a string")
    typed.check_storable_strings(reason)
    if len(reason or "") > _MAX_REASON_LENGTH:
        raise InvalidRuleError("the reason is too long", hint=f"use at most {_MAX_REASON_LENGTH} characters")


def check_target(key: KeyPath, target: JsonOrAbsent) -> None:
    """Raise ``InvalidRuleError`` if ``target`` can never be a valid value for ``key``.

    A ``target`` of ``ABSENT`` stands for the removal of the key.
    """
    if target is ABSENT and len(key) == 1:
        raise InvalidRuleError(
            f"ConfigDB cannot remove the top-level key {format_key(key)}", hint="set the key to null instead"
        )
    if get_option_title(key) and (target is ABSENT or target is None):
        raise InvalidRuleError(
            f"{format_key(key)} would be left without a value",
            hint=f"to keep the option out of its file, set {format_key((*key[:-1], 'ensure'))}=absent",
        )
    items = target if isinstance(target, list) else [target]
    option = next((key[:depth] for depth in range(len(key) + 1) if get_option_title(key[:depth])), None)
    if option and (option != key or any(isinstance(item, dict) for item in items)):
        raise InvalidRuleError(
            f"the value of {format_key(option)} contains a mapping, but an option is text",
            hint="""to write JSON to the file, put it in single quotes, as in "KEY='{\\"a\\": 1}'\"""",
        )
    if path := service_options.find_missing_mapping(key, target):
        raise InvalidRuleError(
            f"{format_key(path)} must be a mapping, or Puppet's tasks fail", hint=service_options.SYNTAX_HINT
        )


def parse_scalar(text: str) -> Json:
    """Return the number or boolean that ``text`` spells, or else ``text`` itself."""
    if match := _NUMBER.fullmatch(text):
        return float(text) if match["fraction"] else int(text)
    return _BOOLEANS.get(text.lower(), text)
