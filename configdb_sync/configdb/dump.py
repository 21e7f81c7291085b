"""A whole environment: read from a server, written into another, and kept in files for their owner alone.

A dump is a directory of ``environment.json`` and one file for each data source at each place.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TypeGuard

from configdb_sync.common import jsonvalues
from configdb_sync.common.jsonvalues import EMPTY_DIGEST, Document, Json, is_json_equal
from configdb_sync.common.names import LevelPath, format_level_path
from configdb_sync.configdb.changes import require_environment
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import (
    OVERRIDES,
    VALUES,
    Component,
    DocumentAddress,
    DocumentEdit,
    StoredEnvironment,
)
from configdb_sync.errors import ConfigDBError, ConflictError, DocumentError, EnvironmentMismatchError, SettingsError
from configdb_sync.store.encryption import ColumnCipher
from configdb_sync.store.keyring import Keyring

FORMAT_VERSION = 1
_DUMP_HINT = "name a directory that `configdb-sync admin dump` wrote"
MANIFEST_FILE = "environment.json"


@dataclass(frozen=True)
class Manifest:
    """What an environment is made of: number, levels, and each component's data sources by the component's name."""

    env: int
    levels: tuple[str, ...]
    components: Mapping[str, tuple[str, ...]]


@dataclass(frozen=True)
class DumpEntry:
    """Both documents of one data source at one place."""

    levels: LevelPath
    data_source: str
    values: Document = field(repr=False)
    overrides: Document = field(repr=False)


@dataclass(frozen=True)
class LoadResult:
    """What a load did: how many documents were written, and how many were so already."""

    written: int
    unchanged: int


class EnvironmentExport:
    """One environment of one server, to be read."""

    def __init__(self, client: ConfigDBClient, env: int, level_paths: Sequence[LevelPath]) -> None:
        """Look at the environment.

        ``places`` are the level paths to read beside the root, for servers that don't list them (0.1.0); elsewhere they
        must be empty. Raises ``MissingError`` if the environment isn't there, ``SettingsError`` for places too few or
        too many.
        """
        self._client = client
        self._environment = require_environment(client, env)
        self._definitions = client.get_definitions(self._environment)
        listed = _list_level_values(client, self._environment)
        if listed is None and not level_paths:
            raise SettingsError(
                f"{client.base_url} is tuning-box 0.1.0, which doesn't tell which nodes it has data of",
                hint="name them: --level nodes=1 --level nodes=2 ...",
            )
        if listed is not None and level_paths:
            raise SettingsError(
                f"--level is for tuning-box 0.1.0 alone: {client.base_url} tells what it has", hint="leave --level out"
            )
        self._level_paths = [(), *(level_paths if listed is None else _iter_level_paths(self._environment, listed))]

    @property
    def manifest(self) -> Manifest:
        """What the environment is made of."""
        own = set(self._environment.components)
        components = {
            component.name: tuple(definition.name for definition in component.definitions)
            for component in self._client.list_components()
            if component.id in own
        }
        return Manifest(self._environment.id, self._environment.levels, components)

    def iter_documents(self) -> Iterator[DumpEntry]:
        """Yield the documents that aren't empty, place by place."""
        env = self._environment.id
        for levels in self._level_paths:
            etags = self._client.get_etags(env, levels)
            for name, definition in sorted(self._definitions.items()):
                known = None if etags is None else etags.get(definition.id)
                if known is not None and known.values == known.overrides == EMPTY_DIGEST:
                    continue
                values = self._client.get_values(env, levels, definition.id)
                overrides = self._client.get_overrides(env, levels, definition.id)
                if values or overrides:
                    yield DumpEntry(levels, name, values, overrides)


class EnvironmentImport:
    """One environment of one server, to be written."""

    def __init__(self, client: ConfigDBClient, manifest: Manifest) -> None:
        self._client = client
        self._manifest = manifest

    def load(self, documents: Iterable[DumpEntry], *, replace: bool) -> LoadResult:
        """Make the environment what the manifest says and write the documents; what it has beside them stays.

        Without ``replace`` nothing is written if a document is there already that isn't empty and differs.
        That check iterates ``documents`` a second time and raises ``ConflictError``. Raises
        ``EnvironmentMismatchError`` if the environment has other levels.
        """
        environment = self._client.get_environment(self._manifest.env)
        if environment is not None:
            self._check_levels(environment)
            if not replace:
                self._check_no_conflicts(environment, documents)
        made = self._ensure_environment(environment)
        ids = {name: definition.id for name, definition in self._client.get_definitions(made).items()}
        written = equal = 0
        for stored in documents:
            for changed in self._write(stored, ids[stored.data_source]):
                written, equal = written + changed, equal + (not changed)
        return LoadResult(written, equal)

    def _write(self, stored: DumpEntry, definition: int) -> Iterator[bool]:
        env, client = self._manifest.env, self._client
        place = DocumentAddress(env, stored.levels, stored.data_source, definition, innermost=bool(stored.levels))
        for kind, wanted, there, put in (
            (VALUES, stored.values, client.get_values, client.put_values),
            (OVERRIDES, stored.overrides, client.get_overrides, client.put_overrides),
        ):
            before = there(env, stored.levels, definition)
            changed = not is_json_equal(before, dict(wanted))
            if changed:
                put(env, stored.levels, definition, dict(wanted))
                client.notify_observer(DocumentEdit(place, kind, before, dict(wanted)))
            if changed or wanted:
                yield changed

    def _check_levels(self, environment: StoredEnvironment) -> None:
        if not self._client.has_levels(environment, self._manifest.levels):
            raise EnvironmentMismatchError(
                f"environment {environment.id} at {self._client.base_url} has the levels {list(environment.levels)},"
                f" the dump {list(self._manifest.levels)}",
                hint="load it under another number with --env",
            )

    def _check_no_conflicts(self, environment: StoredEnvironment, documents: Iterable[DumpEntry]) -> None:
        ids = {name: definition.id for name, definition in self._client.get_definitions(environment).items()}
        for stored in documents:
            definition = ids.get(stored.data_source)
            if definition is None:
                continue
            for kind, wanted in ((VALUES, stored.values), (OVERRIDES, stored.overrides)):
                found = self._client.get_with_etag(environment.id, stored.levels, definition, kind)[0]
                if found and not is_json_equal(found, dict(wanted)):
                    raise ConflictError(
                        f"{stored.data_source} at {format_level_path(stored.levels)} of environment {environment.id} has other"
                        f" {kind} already; nothing was written",
                        hint="--replace overwrites what differs",
                    )

    def _ensure_environment(self, environment: StoredEnvironment | None) -> StoredEnvironment:
        existing = {component.name: component for component in self._client.list_components()}
        components = [
            self._ensure_component(name, names, existing) for name, names in self._manifest.components.items()
        ]
        if environment is None:
            return self._client.create_environment(
                self._manifest.env, [component.id for component in components], self._manifest.levels
            )
        for component in components:
            if component.id not in environment.components:
                environment = self._client.attach_component(environment, component.id)
        return environment

    def _ensure_component(self, name: str, data_sources: Sequence[str], existing: Mapping[str, Component]) -> Component:
        component = existing.get(name) or self._client.create_component(name, data_sources)
        there = {definition.name for definition in component.definitions}
        for data_source in data_sources:
            if data_source not in there:
                self._client.add_definition(component.id, data_source)
        return component


def renumber(manifest: Manifest, env: int) -> Manifest:
    """Return the manifest for another number; components named after the environment are named after the new one."""
    end = f"/{manifest.env}"
    components = {
        f"{name.removesuffix(end)}/{env}" if name.endswith(end) else name: data_sources
        for name, data_sources in manifest.components.items()
    }
    return Manifest(env, manifest.levels, components)


def _list_level_values(client: ConfigDBClient, environment: StoredEnvironment) -> dict[str, tuple[str, ...]] | None:
    """Return the values of each level, None where the server doesn't tell."""
    if not client.get_capabilities().supports_level_listing:
        return None
    return {level: client.list_level_values(environment.id, level) for level in environment.levels}


def _iter_level_paths(environment: StoredEnvironment, listed: Mapping[str, Sequence[str]]) -> Iterator[LevelPath]:
    """Yield a path to each value of each level; a document belongs to its own level, so any path to it will do."""
    above: LevelPath = ()
    for name in environment.levels:
        values = listed.get(name, ())
        for value in values:
            yield (*above, (name, value))
        deeper = environment.levels[-1] != name and any(listed.get(other) for other in environment.levels)
        if not values and deeper:
            raise ConfigDBError(
                f"environment {environment.id} has nothing at the level {name}: what is below it can't be reached"
            )
        above = (*above, (name, values[0])) if values else above


class DumpWriter:
    """Writes a dump into a directory that isn't there yet or is empty; with ``keyring`` encrypted (U30)."""

    def __init__(self, directory: Path, keyring: Keyring | None = None) -> None:
        """Make the directory. Raises ``SettingsError`` if it can't be made or holds something."""
        try:
            directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            if any(directory.iterdir()):
                raise SettingsError(f"{directory} isn't empty", hint="name a new directory")
            directory.chmod(0o700)
        except OSError as error:
            raise SettingsError(
                f"the directory {directory} can't be used: {error.strerror}", hint="name another directory"
            ) from error
        self._directory = directory
        self._keyring = keyring

    def write_entry(self, stored: DumpEntry) -> None:
        """Write one data source at one place."""
        content = {
            "levels": [list(pair) for pair in stored.levels],
            "data_source": stored.data_source,
            "values": stored.values,
            "overrides": stored.overrides,
        }
        self._write(_build_file_name(stored.levels, stored.data_source), content)

    def write_manifest(self, manifest: Manifest) -> None:
        """Write what the environment consists of. This comes last, so an interrupted dump is not taken for one."""
        components = [{"name": name, "data_sources": list(names)} for name, names in manifest.components.items()]
        content = {
            "format": FORMAT_VERSION,
            "environment": manifest.env,
            "levels": list(manifest.levels),
            "components": components,
        }
        self._write(MANIFEST_FILE, content)

    def _write(self, name: str, content: Json) -> None:
        path = self._directory / name
        try:
            text = f"{json.dumps(content, indent=1, allow_nan=False)}\n".encode("ascii")
            handle = os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600)
            with os.fdopen(handle, "wb") as file:
                file.write(text if self._keyring is None else self._keyring.encrypt(text))
        except OSError as error:
            raise SettingsError(f"{path} can't be written: {error.strerror}", hint="name a new directory") from error


class DumpFiles:
    """The documents of a dump; each iteration reads the files again, one at a time.

    Raises ``DocumentError`` for a file that isn't of a dump.
    """

    def __init__(self, paths: Sequence[Path], sealing: ColumnCipher) -> None:
        self._paths = paths
        self._sealing = sealing

    def __iter__(self) -> Iterator[DumpEntry]:
        return (_stored(path, self._sealing) for path in self._paths)


def read(directory: Path, keyring: Keyring | None = None) -> tuple[Manifest, DumpFiles]:
    """Return a dump of a directory; all its files are read once, so that a broken one is found before anything is sent.

    Raises ``SettingsError`` if there is no dump, ``DocumentError`` for a file that isn't of one, ``StateError`` for one
    that is encrypted with a key that isn't in ``keyring``.
    """
    sealing = ColumnCipher(f"the dump {directory}", keyring)
    if not (directory / MANIFEST_FILE).is_file():
        raise SettingsError(f"{directory} holds no dump: there is no {MANIFEST_FILE}", hint=_DUMP_HINT)
    manifest = _manifest(directory / MANIFEST_FILE, sealing)
    documents = DumpFiles(sorted(path for path in directory.glob("*.json") if path.name != MANIFEST_FILE), sealing)
    known = {name for names in manifest.components.values() for name in names}
    for stored in documents:
        if stored.data_source not in known:
            raise DocumentError(
                f"{directory} has a document of {stored.data_source!r}, which {MANIFEST_FILE} doesn't name",
                hint=_DUMP_HINT,
            )
    return manifest, documents


def _build_file_name(levels: LevelPath, data_source: str) -> str:
    """Return a file's name: for people what it begins with, for the rest a digest of place and data source."""
    place = [value for pair in levels for value in pair] or ["root"]
    digest = hashlib.sha256(jsonvalues.dumps([list(map(list, levels)), data_source]).encode("ascii")).hexdigest()
    return f"{re.sub(r'[^A-Za-z0-9_-]+', '_', '-'.join([*place, data_source]))[:80]}.{digest[:12]}.json"


def _content(path: Path, sealing: ColumnCipher) -> dict[str, Json]:
    try:
        content = jsonvalues.loads(sealing.decrypt(path.read_bytes()))
    except OSError as error:
        raise SettingsError(f"{path} can't be read: {error.strerror}", hint=_DUMP_HINT) from error
    except ValueError as error:
        raise DocumentError(f"{path} isn't JSON of a dump: {type(error).__name__}", hint=_DUMP_HINT) from None
    if not isinstance(content, dict):
        raise DocumentError(f"{path} isn't of a dump: it holds no object", hint=_DUMP_HINT)
    return content


def _manifest(path: Path, sealing: ColumnCipher) -> Manifest:
    content = _content(path, sealing)
    env, levels, components = (content.get(name) for name in ("environment", "levels", "components"))
    if content.get("format") != FORMAT_VERSION:
        raise DocumentError(f"{path} isn't of format {FORMAT_VERSION}", hint=_DUMP_HINT)
    if not isinstance(env, int) or isinstance(env, bool) or not _texts(levels) or not isinstance(components, list):
        raise DocumentError(
            f"{path} isn't of a dump: environment, levels or components are missing or wrong", hint=_DUMP_HINT
        )
    named = {}
    for component in components:
        if not isinstance(component, dict) or not isinstance(component.get("name"), str):
            raise DocumentError(f"{path} has a component without a name", hint=_DUMP_HINT)
        if not _texts(component.get("data_sources")):
            raise DocumentError(f"{path} has a component without data sources: {component['name']!r}", hint=_DUMP_HINT)
        named[component["name"]] = tuple(component["data_sources"])
    return Manifest(env, tuple(levels), named)


def _stored(path: Path, sealing: ColumnCipher) -> DumpEntry:
    content = _content(path, sealing)
    levels, name, values, overrides = (content.get(key) for key in ("levels", "data_source", "values", "overrides"))
    if not isinstance(levels, list) or not all(_texts(pair) and len(pair) == 2 for pair in levels):
        raise DocumentError(f"{path} isn't of a dump: its levels are wrong", hint=_DUMP_HINT)
    if not isinstance(name, str) or not isinstance(values, dict) or not isinstance(overrides, dict):
        raise DocumentError(
            f"{path} isn't of a dump: data source, values or overrides are missing or wrong", hint=_DUMP_HINT
        )
    return DumpEntry(tuple((pair[0], pair[1]) for pair in levels), name, values, overrides)


def _texts(value: Json) -> TypeGuard[list[str]]:
    return isinstance(value, list) and all(isinstance(item, str) for item in value)
