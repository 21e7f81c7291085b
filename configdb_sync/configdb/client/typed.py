"""Parse user input as a given type, such as ``int``, and render values as plain text, JSON or YAML."""

import json
import math
import re
from collections.abc import Callable, Mapping

import yaml

from configdb_sync.basics.common import jsonvalues
from configdb_sync.basics.common.jsonvalues import Json, is_valid_unicode
from configdb_sync.basics.common.yaml_input import InvalidYamlError, load_spelling, load_yaml
from configdb_sync.errors import SettingsError

FORMATS = ("plain", "json", "yaml")


def _parse_int(text: str) -> int:
    if not re.fullmatch(r"[+-]?\d{1,4000}", text.strip(), re.ASCII):
        raise ValueError("expected an integer with at most 4000 digits")
    return int(text)


def _parse_float(text: str) -> float:
    if not re.fullmatch(r"[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?", text.strip(), re.ASCII):
        raise ValueError("expected a decimal number")
    number = float(text)
    if not math.isfinite(number):
        raise ValueError("the number is out of range")
    return number


def _parse_bool(text: str) -> bool:
    try:
        return {"true": True, "1": True, "false": False, "0": False}[text.strip().lower()]
    except KeyError:
        raise ValueError("expected true, false, 1 or 0") from None


def _parse_null(text: str) -> None:
    if text.strip() not in {"", "null"}:
        raise ValueError("expected 'null' or nothing")


def _parse_yaml(text: str) -> Json:
    value = load_yaml(text)
    load_spelling(text)  # Rejects a blank value.
    jsonvalues.check_storable(value)
    return value


_PARSERS: Mapping[str, Callable[[str], Json]] = {
    "null": _parse_null,
    "int": _parse_int,
    "float": _parse_float,
    "str": str,
    "bool": _parse_bool,
    "json": jsonvalues.loads,
    "yaml": _parse_yaml,
}
TYPES = tuple(_PARSERS)


_TYPE_HINTS = {
    "null": "the type 'null' takes no value",
    "int": "the type 'int' takes digits, such as 5",
    "float": "the type 'float' takes digits, such as 0.5",
    "bool": "the type 'bool' takes true or false",
    "json": "the type 'json' needs quotes around strings: \"x\"",
    "yaml": "the type 'yaml' takes any value of a Hiera file, such as [1, \"x\"]",
}


def parse_value(text: str, type_name: str, label: str = "the value") -> Json:
    """Parse ``text`` as ``type_name``, which is one of ``TYPES``.

    Raises ``SettingsError`` if the text is invalid. The text might be a secret, so the error message refers to it by
    ``label`` instead of quoting it.
    """
    try:
        return _PARSERS[type_name](text)
    except InvalidYamlError as error:
        raise SettingsError(f"cannot parse {label} as {type_name}: {error}", hint=error.hint) from None
    except json.JSONDecodeError as error:
        reason = f"not JSON, line {error.lineno}, column {error.colno}"
    except ValueError as error:
        reason = str(error)
    raise SettingsError(
        f"cannot parse {label} as {type_name}: {reason}", hint=f"{_TYPE_HINTS[type_name]}; or choose another `type`"
    )


def check_storable_strings(value: Json) -> None:
    """Raise ``SettingsError`` if a string or key contains characters that files and databases cannot store."""
    try:
        jsonvalues.check_storable(value)
    except ValueError as error:
        raise SettingsError(str(error), hint="remove that character") from None


def render_value(value: Json, output_format: str) -> str:
    """Render a value in one of ``FORMATS``. ``plain`` prints strings unquoted, and everything else as JSON."""
    if output_format == "yaml":
        return (
            yaml.dump(value, Dumper=_NoAliasDumper, sort_keys=False, allow_unicode=True, default_flow_style=False)
            .removesuffix("...\n")
            .removesuffix("\n")
        )
    if output_format == "plain" and isinstance(value, str) and is_valid_unicode(value):
        return value
    return _dump_json(value, indent=2)


def render_lookup(lookup_result: dict[str, tuple[Json, str]], output_format: str) -> str:
    """Render keys with their values and the levels that supply them. ``plain`` prints one line per key."""
    if output_format != "plain":
        return render_value(lookup_result, output_format)
    return "\n".join(f"{level_path}\t{key}\t{_dump_json(value)}" for key, (value, level_path) in lookup_result.items())


class _NoAliasDumper(yaml.SafeDumper):
    """Writes a repeated value in full each time, without anchors."""

    def represent_scalar(self, tag: str, value: str, style: str | None = None) -> yaml.ScalarNode:
        """Quote invisible characters. Otherwise, U+0085 is read back as a space, and a no-break space is rejected."""
        return super().represent_scalar(tag, value, style if value.replace("\n", "").isprintable() else '"')

    def ignore_aliases(self, data: object) -> bool:
        """Never emit an alias."""
        del data
        return True


def _dump_json(value: Json, indent: int | None = None) -> str:
    """Return JSON with readable non-ASCII characters, unless it contains lone surrogates that must be escaped."""
    text = json.dumps(value, indent=indent, ensure_ascii=False)
    return text if is_valid_unicode(text) else json.dumps(value, indent=indent)
