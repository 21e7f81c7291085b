"""Parse a new value, and check what needs no node. This module performs no I/O."""

import re
from dataclasses import dataclass, field, replace

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent
from configdb_sync.basics.common.masking import contains_mask, is_secret_path
from configdb_sync.basics.common.yaml_input import load_yaml, load_yaml_as_strings
from configdb_sync.basics.hiera.keys import KeyPath, format_key, get_option_title
from configdb_sync.configdb.client import typed
from configdb_sync.core.overrides.options import service_options
from configdb_sync.errors import SettingsError

_NUMBER = re.compile(r"-?(?:0|[1-9][0-9]{0,99})(?P<fraction>\.[0-9]+)?")
_BOOLEANS = {"true": True, "false": False}
_YAML_STARTS = ("[", "{", '"', "'")
_MAX_REASON_LENGTH = 1000
_MAX_DEPTH = 100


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

    def parse(self) -> Json:
        """Convert the text to a value. Raises ``SettingsError`` if the text is empty or invalid.

        Text that starts like a list, a mapping or a quoted string, such as ``[a, b]``, is parsed as YAML. Numbers,
        ``true``, ``false`` and ``null`` become the corresponding Python values. Any other text remains a string.
        """
        if not self.text:
            raise InvalidRuleError("the value is empty", hint="write KEY='\"\"' for an empty string")
        if self.text.startswith(_YAML_STARTS):
            try:
                return load_yaml(self.text)
            except ValueError as error:
                hint = "quote the value if it is a string"
                if self.text.startswith(("[", "{")) and not self.text.endswith(("]", "}")):
                    hint = f"a shell splits at spaces, so write KEY='[a, b]'; {hint}"
                raise InvalidRuleError(f"the value is invalid: {error}", hint=hint) from None
        return None if self.text == "null" else parse_scalar(self.text)

    @property
    def spelling(self) -> Json:
        """The same structure as ``parse`` returns, but with each scalar as the exact string that the user entered."""
        return load_yaml_as_strings(self.text) if self.text.startswith(_YAML_STARTS) else self.text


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
    if value is not ABSENT:
        check_value(key, value, sensitive=isinstance(wrapped_value, Secret))
    return value, spelling


def check_value(key: KeyPath, value: Json, *, sensitive: bool = False) -> None:
    """Raise ``SettingsError`` for a value that is not JSON, contains a masked placeholder, or is an empty secret."""
    key_text = format_key(key)
    try:
        typed.check_json(value)
    except ValueError as error:
        raise InvalidRuleError(f"the value of {key_text} is invalid: {error}", hint="use JSON types only") from None
    typed.check_storable_strings(value)
    # The rules document adds more levels of nesting around the value, and must remain parsable.
    if _measure_depth(value) > _MAX_DEPTH:
        raise InvalidRuleError(f"the value of {key_text} is nested too deeply", hint=f"use at most {_MAX_DEPTH} levels")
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


def _measure_depth(value: Json) -> int:
    if not isinstance(value, (dict, list)):
        return 0
    return 1 + max(map(_measure_depth, value.values() if isinstance(value, dict) else value), default=0)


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
