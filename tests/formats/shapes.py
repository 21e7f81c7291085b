"""Describe the shape of every stored format, so that a change without a new version can be detected.

A shape is a sorted list of lines. They come from two sides, because neither is complete: the types that the code
declares, and the data that the scenario has stored.
"""

import base64
import json
import re
import sqlite3
import tarfile
import zlib
from collections.abc import Iterable, Iterator
from contextlib import closing, suppress
from io import BytesIO
from pathlib import Path
from typing import Any, TypedDict

import msgspec
import yaml

from configdb_sync.basics.common import formats
from configdb_sync.basics.hiera.hierarchy import Hierarchy
from configdb_sync.configdb.client.dump import DumpEntry, Manifest
from configdb_sync.configdb.server.schema import SCHEMA
from configdb_sync.core.deploy.journal import JournalEntry
from configdb_sync.core.inventory.storage import _Index
from configdb_sync.core.overrides.model.history_entries import ArchivedChange
from configdb_sync.core.overrides.model.key_changes import KeyChange
from configdb_sync.core.overrides.model.ledger import Ledger
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.parse.file import FileContent
from configdb_sync.core.overrides.tracking.states import TrackedNode
from configdb_sync.core.sync.report.outputs import ReportOutput
from configdb_sync.core.sync.upload_history import Upload
from configdb_sync.infrastructure.store import keyring
from configdb_sync.infrastructure.store.bootstrap import STORE_TABLES
from configdb_sync.infrastructure.store.records import _StoredRecord
from configdb_sync.operations.backup.archive import BackupManifest
from configdb_sync.operations.findings.store import _StoredDetails
from configdb_sync.tenants.usage import UsageEntry
from tests.formats.frozen import thaw

ALL_FORMATS = {
    "STATE_DATABASE": STORE_TABLES.stored_format,
    "CONFIGDB_DATABASE": SCHEMA.stored_format,
    **{name: value for name, value in vars(formats).items() if isinstance(value, formats.StoredFormat)},
}

_USER_DATA_COLUMNS = {"blocks.body", "versions.body", "tracked_nodes.body"}
_CACHE_COLUMNS = {"fingerprints.body"}
"""A release that cannot read such a value computes it again, so its shape may change freely."""


class Description(TypedDict):
    version: int
    shape: list[str]


def read_frozen_formats(generation: Path) -> dict[str, Description]:
    """Return the formats of a generation."""
    descriptions: dict[str, Description] = json.loads((generation / "formats.json").read_text())
    return descriptions


def find_unversioned_changes(old: dict[str, Description], new: dict[str, Description]) -> list[str]:
    """Return a message for each format whose shape has changed, but whose version is not higher."""
    return [
        f"{name} changed without a new version (for a database, a migration): {sorted(difference)[:10]}"
        for name in sorted(old.keys() & new.keys())
        if (difference := {*old[name]["shape"]} ^ {*new[name]["shape"]})
        and new[name]["version"] <= old[name]["version"]
    ]


def describe_formats(generation: Path, scratch: Path) -> dict[str, Description]:
    """Return the version and shape of each format in a generation that this version has just built."""
    state = thaw(generation / "state", scratch / "described")
    dump_entries = [json.loads(path.read_text()) for path in (generation / "dump").glob("*-bookkeeping.*")]
    environment_records = [entry for entry in dump_entries if not entry["levels"]]
    node_bookkeeping = [entry for entry in dump_entries if entry["levels"]]
    backup = BytesIO(base64.decodebytes((generation / "backup.tgz.base64").read_bytes()))
    with tarfile.open(fileobj=backup) as archive:
        backup_names = archive.getnames()
    key_file = (generation / "encrypted/test.key").read_text()
    ciphertext = keyring.Keyring(thaw(generation / "encrypted", scratch / "keys") / "test.key").encrypt(b"")
    shapes: dict[str, Iterable[str]] = {
        "STATE_DATABASE": [
            *_describe_database(state / "configdb-sync.sqlite"),
            *_describe_types(
                records=_StoredRecord,
                changes=_StoredDetails,
                reports=ReportOutput,
                tracked=TrackedNode,
                rollouts=JournalEntry,
                uploads=Upload,
                key_changes=KeyChange,
            ),
        ],
        "CONFIGDB_DATABASE": _describe_database(state / "configdb.sqlite"),
        "ENVIRONMENT_BOOKKEEPING": [
            *_describe_documents(environment_records, "values"),
            *_describe_types(index=_Index),
        ],
        "NODE_BOOKKEEPING": [
            *_describe_documents(node_bookkeeping, "values"),
            *_describe_types(hierarchy=Hierarchy),
        ],
        "RULES": [
            *_describe_documents(environment_records, "overrides"),
            *_describe_types(rules=RuleSet, archive=ArchivedChange, key_changes=KeyChange),
        ],
        "LEDGER": [*_describe_documents(node_bookkeeping, "overrides"), *_describe_types(ledger=Ledger)],
        "STATE_DIRECTORY": [path.name for path in (generation / "state").iterdir()],
        "SERVICE_FINGERPRINTS": [],  # tests/cli/test_services.py pins it, because it needs systemd
        "USAGE_LOG": _describe_types(record=UsageEntry),
        "KEY_FILE": [re.sub(r"[\w-]{43}=", "KEY", key_file)],
        "CIPHERTEXT": [ciphertext[: len(keyring.MAGIC)].hex(), f"{len(ciphertext)} bytes of overhead"],
        "BACKUP": [*backup_names, *_describe_types(manifest=BackupManifest)],
        "DUMP": _describe_types(manifest=Manifest, entry=DumpEntry),
        "OVERRIDES_FILE": [
            *_describe_value(yaml.safe_load((generation / "overrides.yaml").read_text()), "stored"),
            *_describe_types(file=FileContent),
        ],
    }
    return {name: {"version": value.version, "shape": sorted({*shapes[name]})} for name, value in ALL_FORMATS.items()}


def _describe_database(database: Path) -> Iterator[str]:
    """Yield the columns and indexes of an SQLite database, and the shape of any JSON in its columns."""
    with closing(sqlite3.connect(database)) as connection:
        for kind, table in connection.execute("SELECT type, name FROM sqlite_master").fetchall():
            yield f"{kind} {table}"
            for _, name, column_type, is_required, *_ in connection.execute(f"PRAGMA table_info({table})").fetchall():
                column = f"{table}.{name}"
                yield f"{column}: {column_type}{' NOT NULL' if is_required else ''}"
                if column not in _USER_DATA_COLUMNS | _CACHE_COLUMNS:
                    for (value,) in connection.execute(f'SELECT "{name}" FROM {table}'):
                        yield from _describe_value(_parse_json_container(value), column)


def _parse_json_container(value: object) -> Any:
    """Return the mapping or list in a column's value, which may be compressed. Anything else gives an empty list."""
    with suppress(zlib.error, ValueError):
        text = zlib.decompress(value).decode() if isinstance(value, bytes) else str(value)
        if text.startswith(("{", "[")):
            return json.loads(text)
    return []


def _describe_documents(dump_entries: list[Any], kind: str) -> Iterator[str]:
    return _describe_value([entry[kind] for entry in dump_entries], "stored")


def _describe_value(value: Any, path: str) -> Iterator[str]:
    """Yield the path and type of each leaf of a JSON value."""
    if isinstance(value, dict):
        for key, child in value.items():
            yield from _describe_value(child, f"{path}.{key}")
    elif isinstance(value, list):
        for child in value:
            yield from _describe_value(child, f"{path}[]")
    else:
        yield f"{path}: {type(value).__name__}"


def _describe_types(**types: Any) -> Iterator[str]:
    for name, declared_type in types.items():
        yield from _describe_type(msgspec.inspect.type_info(declared_type), f"declared {name}")


def _describe_type(info: Any, path: str) -> Iterator[str]:
    """Yield the path and type of each leaf of a declared type. Only the names that are stored count."""
    if isinstance(info, msgspec.inspect.Metadata):
        yield from _describe_type(info.type, path)
    elif hasattr(info, "fields"):
        is_positional = isinstance(info, msgspec.inspect.NamedTupleType)
        for index, field in enumerate(info.fields):
            name = f"[{index}]" if is_positional else f".{field.encode_name}"
            yield from _describe_type(field.type, f"{path}{name}{'' if field.required else '?'}")
    elif hasattr(info, "item_types"):
        for index, item_type in enumerate(info.item_types):
            yield from _describe_type(item_type, f"{path}[{index}]")
    elif hasattr(info, "item_type"):
        yield from _describe_type(info.item_type, f"{path}[]")
    elif hasattr(info, "value_type"):
        yield from _describe_type(info.value_type, f"{path}.*")
    elif hasattr(info, "types"):
        for member in info.types:
            yield from _describe_type(member, path)
    elif isinstance(info, msgspec.inspect.EnumType):
        yield f"{path}: {sorted(member.value for member in info.cls)}"
    elif isinstance(info, msgspec.inspect.LiteralType):
        yield f"{path}: {sorted(info.values, key=str)}"
    else:
        yield f"{path}: {type(info).__name__.removesuffix('Type').lower()}"
