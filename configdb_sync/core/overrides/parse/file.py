"""Parse and format overrides files.

The format is described in docs/reference/overrides.md. This module performs no I/O.
"""

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import date
from pathlib import Path
from typing import Annotated, Literal

import msgspec
from msgspec import UNSET, Meta

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.redaction import describe_validation_error
from configdb_sync.basics.common.suggestions import suggest_names
from configdb_sync.basics.common.yaml_input import InvalidYamlError, check_spaces, load_spelling, load_yaml
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.settings.loader import MAX_ENVIRONMENT_ID
from configdb_sync.configdb.client import typed
from configdb_sync.core.overrides.options.openstack_config import (
    OpenStackConfig,
    is_openstack_config,
    parse_openstack_config,
)
from configdb_sync.errors import SettingsError

_MAX_NAME_LENGTH = 200


@dataclass(eq=False)
class InvalidFileError(SettingsError):
    """The text is not a valid overrides file."""

    hint: str = (
        "`configdb-sync override export` prints an example, and docs/reference/overrides.md describes the format"
    )


class Reference(msgspec.Struct, frozen=True, omit_defaults=True):
    """A value that is read from a file or an environment variable, and parsed as ``type``."""

    file: Annotated[str, Meta(min_length=1)] = ""
    env: Annotated[str, Meta(min_length=1)] = ""
    type: Literal["str", "int", "float", "bool", "json", "yaml"] = "str"

    def __str__(self) -> str:
        return f"the file {self.file}" if self.file else f"the variable {self.env}"


class Entry(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """One rule. Specify exactly one of 'all', 'role' and 'node', and exactly one of 'value' and 'remove'."""

    key: Annotated[str | tuple[str, ...], Meta(description='A dotted key such as a."b.c".d, or a list of segments.')]
    value: Annotated[Json, Meta(description="Any JSON value, {env: NAME}, {file: PATH} or {literal: VALUE}.")] = UNSET
    remove: Annotated[bool, Meta(description="Remove the key.")] = False
    all: Annotated[bool, Meta(description="Apply to all nodes.")] = False
    role: Annotated[str | None, Meta(description="Apply to the nodes with this role.")] = None
    node: Annotated[int | str | None, Meta(description="Apply to the node with this ID or name.")] = None
    until: Annotated[str | None, Meta(description="The expiry date or time, in UTC unless it has an offset.")] = None
    sensitive: Annotated[bool, Meta(description="Always mask the value.")] = False
    new_key: Annotated[bool, Meta(description="Accept a key that does not exist on any node in the scope.")] = False
    new_node: Annotated[bool, Meta(description="Accept a node or role that is not synced, or lacks the service.")] = (
        False
    )
    change_type: Annotated[bool, Meta(description="Do not convert the value to the type it replaces.")] = False
    interpolate: Annotated[bool, Meta(description="Accept %{...} and $name as references, even in a secret.")] = False
    data_source: Annotated[
        str | None, Meta(description="Change only this data source, instead of every source that provides the key.")
    ] = None
    reason: Annotated[str | None, Meta(description="Why the rule exists.")] = None
    replace: Annotated[bool, Meta(description="Drop the keys that the mapping does not name.")] = False

    def __post_init__(self) -> None:
        if [self.all, self.role is not None, self.node is not None].count(True) != 1:
            raise ValueError("Expected exactly one of `all: true`, `role` and `node`")
        if self.remove == (self.value is not UNSET):
            raise ValueError("Expected exactly one of `value` and `remove: true`")


class FileContent(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """The override rules of one environment, for `configdb-sync override apply FILE`."""

    version: Literal[1, 2]
    # The name does not default to the file name, because two files called overrides.yaml would then prune each other's
    # rules.
    name: Annotated[
        str, Meta(description="A unique name for this file. It identifies the rules that the file manages.")
    ]
    environment: Annotated[int, Meta(ge=1, le=MAX_ENVIRONMENT_ID)] | None = None
    complete: Annotated[bool, Meta(description="Report rules that are not in this file as differences.")] = False
    overrides: tuple[Entry, ...]


@dataclass(frozen=True)
class OverridesFile:
    """A parsed overrides file.

    Attributes:
        path: The file's location. ``{file: ...}`` references are relative to the file, or to the working directory if
            the path is None.
        spellings: Each entry's value with its scalars exactly as written, by entry index. YAML parses ``1.10`` as the
            number 1.1, so the original text is needed if the value turns out to be a string.
        is_openstack_config: Whether the file is in the ``fuel openstack-config`` format. That format has no scopes, so
            the caller must supply them.
        left_out: The keys in an openstack-config file that were skipped because they are not service options.
        is_local: Whether the entries were written by a user of this machine. Other entries must not refer to the
            machine's files and variables.
    """

    content: FileContent = field(repr=False)
    path: Path | None
    spellings: Mapping[int, Json] = field(repr=False)
    is_openstack_config: bool = False
    left_out: tuple[KeyPath, ...] = ()
    is_local: bool = False

    def check_environment(self, environment_id: int) -> None:
        """Raise ``SettingsError`` if the file is for another environment."""
        if self.content.environment not in {None, environment_id}:
            raise SettingsError(
                f"the overrides file is for environment {self.content.environment}, not {environment_id}",
                hint="select that environment, or change the 'environment' field in the file",
            )


@contextmanager
def add_location_to_errors(path: Path | None, index: int | None = None) -> Iterator[None]:
    """Add the file path and the entry number to any ``SettingsError`` that is raised in the ``with`` block."""
    try:
        yield
    except SettingsError as error:
        prefix = "" if index is None else f"entry {index + 1}: "
        raise replace(error, message=prefix + error.message, file=str(path) if path else None) from None


def parse_file(text: str, path: Path | None = None) -> OverridesFile:
    """Parse an overrides or openstack-config file. Raises ``InvalidFileError``, which never shows a rule's value."""
    with add_location_to_errors(path):
        try:
            check_spaces(text)
            document = load_yaml(text)
            if document is None:
                raise InvalidFileError("the overrides file is empty")
            if is_openstack_config(document):
                return _convert_openstack_config(parse_openstack_config(document, load_spelling(text)), path)
            if isinstance(document, dict):
                formats.OVERRIDES_FILE.check(document, f"the overrides file {path}" if path else None)
                _convert_until_dates_to_text(document.get("overrides"))
            content = msgspec.convert(document, FileContent)
            spellings = dict(_iter_values_as_written(text))
        except InvalidYamlError as error:
            raise InvalidFileError(f"the overrides file has invalid YAML at {error}", hint=error.hint) from None
        except (ValueError, msgspec.ValidationError) as error:
            reason, advice = _describe_structure_error(error)
            hint = f"{advice}; {InvalidFileError.hint}"
            raise InvalidFileError(f"the overrides file is invalid: {reason}", hint=hint) from None
        check_name(content.name)
    return OverridesFile(content, path, spellings, is_local=True)


def convert_document(document: Json) -> OverridesFile:
    """Convert JSON from another machine to an overrides file. Raises ``InvalidFileError``, as ``parse_file`` does."""
    try:
        content = msgspec.convert(document, FileContent)
    except (ValueError, msgspec.ValidationError) as error:
        raise InvalidFileError(*_describe_structure_error(error)) from None
    check_name(content.name)
    return OverridesFile(content, None, {})


def _describe_structure_error(error: Exception) -> tuple[str, str]:
    """Return the problem and the advice for an invalid field. Entries are numbered from 1, as in other errors."""
    field_names = (*Entry.__struct_fields__, *FileContent.__struct_fields__)
    reason = describe_validation_error(error, field_names)
    if match := re.search(r"\$\.overrides\[([0-9]+)\]", reason):
        reason = f"entry {int(match[1]) + 1}: {reason}"
        advice = (
            f"an entry applies to one role, one node or all nodes; its fields are {', '.join(Entry.__struct_fields__)}"
        )
    else:
        advice = f"the top-level fields are {', '.join(FileContent.__struct_fields__)}"
    if match := re.search(r"unknown field '(.+?)'", reason):
        advice = suggest_names(match[1].lower(), field_names) + advice
    elif reason.endswith("got 'null' - at '$.overrides'"):
        advice = "for a file without rules, write 'overrides: []'"
    elif re.search(r"str.*got '(bool|int|float|date)'", reason):
        advice = "put the text in quotes"
    return reason, advice


def _convert_openstack_config(config: OpenStackConfig, path: Path | None) -> OverridesFile:
    if not config.values:
        raise InvalidFileError(
            "the file sets nothing: an overrides file needs `version` and `overrides`, and an openstack-config file"
            " needs a service option"
        )
    name = f"openstack-config:{path.name if path else '-'}"
    check_name(name)
    entries = tuple(Entry(key=key, value=encode_value(value), all=True) for key, value in config.values.items())
    content = FileContent(version=1, name=name, overrides=entries)
    return OverridesFile(content, path, {}, is_openstack_config=True, left_out=tuple(config.left_out))


def format_file(content: FileContent) -> str:
    """Return the YAML text that ``parse_file`` reads back."""
    return typed.render_value(msgspec.to_builtins(content), "yaml") + "\n"


def check_name(name: str) -> None:
    """Raise ``InvalidFileError`` unless ``name`` can identify an overrides file."""
    if not name.strip() or not name.isprintable() or len(name) > _MAX_NAME_LENGTH:
        raise InvalidFileError(
            f"{name[:_MAX_NAME_LENGTH]!a} is not a valid name for an overrides file or rule set",
            hint=f"use 1 to {_MAX_NAME_LENGTH} printable characters",
        )


def decode_value(encoded_value: Json) -> Json | Reference:
    """Decode an entry's ``value``. Raises ``InvalidFileError`` for a malformed reference."""
    if _is_reference(encoded_value):
        try:
            return msgspec.convert(encoded_value, Reference)
        except msgspec.ValidationError as error:
            raise InvalidFileError(
                f"the reference is invalid: {describe_validation_error(error)}",
                hint="write {env: NAME} or {file: PATH}, or {literal: ...} for an ordinary mapping",
            ) from None
    return encoded_value["literal"] if _is_literal_wrapper(encoded_value) else encoded_value


def encode_value(value: Json | Reference) -> Json:
    """Return an entry's ``value``; the inverse of ``decode_value``."""
    if isinstance(value, Reference):
        return msgspec.to_builtins(value)
    return {"literal": value} if _is_reference(value) or _is_literal_wrapper(value) else value


def _is_reference(value: Json) -> bool:
    return isinstance(value, dict) and value.keys() - {"type"} in ({"file"}, {"env"})


def _is_literal_wrapper(value: Json) -> bool:
    return isinstance(value, dict) and value.keys() == {"literal"}


def _convert_until_dates_to_text(entries: Json) -> None:
    """Convert ``until`` fields that YAML parsed as dates back to strings."""
    for entry in entries if isinstance(entries, list) else ():
        if isinstance(entry, dict) and isinstance(entry.get("until"), date):
            entry["until"] = entry["until"].isoformat()


def _iter_values_as_written(text: str) -> Iterator[tuple[int, Json]]:
    """Yield each entry's index and its value with the scalars as written. References are skipped."""
    for index, entry in enumerate(load_spelling(text)["overrides"]):
        if not _is_reference(value := entry.get("value")):
            yield index, decode_value(value)
