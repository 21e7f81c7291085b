"""Export an environment from ConfigDB to a dump, and import it again.

A dump is a private directory that contains a manifest (``environment.json``) and one file for each data source at each
level.
"""

import hashlib
import json
import os
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from operator import attrgetter
from pathlib import Path

import msgspec

from configdb_sync.basics.common import failpoints, formats, jsonvalues
from configdb_sync.basics.common.jsonvalues import Document, Json, is_json_equal
from configdb_sync.basics.common.names import LevelPath, format_level_path
from configdb_sync.basics.common.paths import is_file
from configdb_sync.basics.common.redaction import describe_validation_error
from configdb_sync.basics.common.staging import create_staging_directory
from configdb_sync.basics.common.wording import format_names
from configdb_sync.configdb.client.batch_reader import BatchReader
from configdb_sync.configdb.client.changes import check_format, get_stored_format, require_environment
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import OVERRIDES, VALUES, Component, DocumentAddress, StoredEnvironment
from configdb_sync.errors import ConfigDBError, EnvironmentMismatchError, SettingsError
from configdb_sync.infrastructure.store.encryption import ColumnCipher
from configdb_sync.infrastructure.store.keyring import Keyring

MANIFEST_FILE = "environment.json"
_DUMP_HINT = "use a directory written by `configdb-sync admin dump DIRECTORY`"


class InvalidDumpError(SettingsError):
    """A dump is incomplete or damaged, or has an unsupported format."""


class LoadConflictError(SettingsError):
    """A stored document differs from the one in the dump."""


class DumpComponent(msgspec.Struct, frozen=True):
    """A component and the names of its data sources."""

    name: str
    data_sources: tuple[str, ...]


class Manifest(msgspec.Struct, frozen=True):
    """The structure of a dumped environment."""

    format_version: int = msgspec.field(name="format")
    env: int = msgspec.field(name="environment")
    levels: tuple[str, ...]
    components: tuple[DumpComponent, ...]
    files: tuple[str, ...] = ()
    """The names of the document files in the dump, which are used to detect missing files."""
    digests: dict[str, str] = msgspec.field(default_factory=dict)
    """The SHA-256 of each document file by name, used to detect damage. Files without a digest are not checked."""


class DumpEntry(msgspec.Struct, frozen=True):
    """The values and overrides of one data source at one level."""

    levels: LevelPath
    data_source: str
    values: dict[str, Json]
    overrides: dict[str, Json]

    @property
    def document_count(self) -> int:
        """The number of non-empty documents in this entry (0 to 2). The values and the overrides count as one each."""
        return bool(self.values) + bool(self.overrides)

    def __repr__(self) -> str:
        # The documents contain secrets.
        return f"DumpEntry(levels={self.levels!r}, data_source={self.data_source!r})"


@dataclass(frozen=True)
class LoadResult:
    """The result of loading a dump: how many documents were written, and how many were already up to date."""

    written: int
    unchanged: int


class EnvironmentExport:
    """Reads a whole environment from a server."""

    def __init__(self, client: ConfigDBClient, env: int, level_paths: Sequence[LevelPath]) -> None:
        """Look up the environment. Raises ``UnknownNameError`` if it does not exist.

        ``level_paths`` are the levels to read in addition to the root. They are required if the server cannot list
        its levels, and not allowed otherwise. Either mistake raises ``SettingsError``.
        """
        self._client = client
        self._environment = require_environment(client, env)
        self._definitions = client.get_definitions(self._environment, include_history=True)
        capabilities = client.get_capabilities()
        if capabilities.supports_level_listing:
            if level_paths:
                raise SettingsError(
                    f"`levels` is only needed for tuning-box 0.1.0; {client.base_url} lists its nodes itself",
                    hint="omit `levels`",
                )
            level_paths = list(_iter_level_paths(client, self._environment))
        elif not level_paths:
            raise SettingsError(
                f"{client.base_url} is {capabilities.server_name}, which cannot list its nodes",
                hint="list the nodes with `levels`, like nodes=1",
            )
        self._level_paths = [(), *level_paths]

    @property
    def manifest(self) -> Manifest:
        """The environment's ID, levels and components."""
        components = tuple(
            DumpComponent(component.name, tuple(definition.name for definition in component.definitions))
            for component in self._client.list_components()
            if self._environment.has_component(component)
        )
        return Manifest(formats.DUMP.version, self._environment.id, self._environment.levels, components)

    def iter_documents(self) -> Iterator[DumpEntry]:
        """Yield the non-empty documents, level by level."""
        reader = BatchReader(self._client, self._environment.id)
        for levels in reader.prefetch(self._level_paths, tuple):
            for name, definition in sorted(self._definitions.items()):
                values, overrides = reader.read_level(levels, definition.id)
                if values or overrides:
                    yield DumpEntry(levels, name, values, overrides)


class EnvironmentImport:
    """Writes a dumped environment to a server. ``written_addresses`` lists the documents changed so far."""

    def __init__(self, client: ConfigDBClient, manifest: Manifest) -> None:
        self._client = client
        self._manifest = manifest
        self.written_addresses: set[DocumentAddress] = set()

    def load(self, documents: Iterable[DumpEntry], *, replace: bool) -> LoadResult:
        """Write the documents to ConfigDB, creating the environment, components and data sources if necessary.

        Stored documents that are not in the dump are left unchanged.

        Args:
            documents: The entries of the dump. If ``replace`` is false, do not pass a generator: the entries are read
                once to check for conflicts, and again to write them.
            replace: Whether to overwrite stored documents that differ from the dump.

        Raises:
            LoadConflictError: A stored document differs and ``replace`` is false. Nothing is written in this case.
            EnvironmentMismatchError: The environment exists with different levels.
        """
        environment = self._client.get_environment(self._manifest.env)
        if environment is not None:
            self._check_levels_match(environment)
            if not replace:
                self._check_no_conflicts(environment, documents)
        environment = self._ensure_environment(environment)
        written = unchanged = 0
        for address, kind, document, stored in self._pair_with_stored(documents, environment):
            if not is_json_equal(stored, document):
                self._client.put_document(address.env, address.levels, address.definition, document, kind=kind)
                self.written_addresses.add(address)
                written += 1
            elif document:
                unchanged += 1
        return LoadResult(written, unchanged)

    def _pair_with_stored(
        self, entries: Iterable[DumpEntry], environment: StoredEnvironment
    ) -> Iterator[tuple[DocumentAddress, str, dict[str, Json], Document]]:
        """Yield each document's address, kind, and dumped and stored content, if its data source exists."""
        definitions = self._client.get_definitions(environment, include_history=True)
        reader = BatchReader(self._client, environment.id)
        for levels, group in groupby(entries, attrgetter("levels")):
            reader.fetch([levels])
            for entry in (entry for entry in group if entry.data_source in definitions):
                address = DocumentAddress(environment.id, levels, entry.data_source, definitions[entry.data_source].id)
                for kind, document in ((VALUES, entry.values), (OVERRIDES, entry.overrides)):
                    stored = reader.read(levels, address.definition, kind).document
                    check_format(address, kind, stored)
                    yield address, kind, document, stored

    def _check_levels_match(self, environment: StoredEnvironment) -> None:
        if not self._client.has_levels(environment, self._manifest.levels):
            raise EnvironmentMismatchError(
                f"environment {environment.id} at {self._client.base_url} has the levels {list(environment.levels)},"
                f" but the dump has {list(self._manifest.levels)}",
                hint="load the dump into another environment with --env",
            )

    def _check_no_conflicts(self, environment: StoredEnvironment, documents: Iterable[DumpEntry]) -> None:
        for address, kind, document, stored in self._pair_with_stored(documents, environment):
            if stored and not is_json_equal(stored, document):
                raise LoadConflictError(
                    f"{address.data_source} at {format_level_path(address.levels)} in environment {environment.id}"
                    f" already has different {kind}; nothing was written",
                    hint="pass `replace=True` to overwrite the stored documents",
                )

    def _ensure_environment(self, environment: StoredEnvironment | None) -> StoredEnvironment:
        """Create the environment and its components, or add the components that it lacks, and return it."""
        components_by_name = {component.name: component for component in self._client.list_components()}
        components = self._manifest.components
        if environment is not None:
            # A data source may have moved to another tenant's component, and a second definition would break it.
            existing_names = self._client.get_definitions(
                environment, [*components_by_name.values()], include_history=True
            ).keys()
            components = tuple(
                DumpComponent(component.name, missing_names)
                for component in components
                if (missing_names := tuple(name for name in component.data_sources if name not in existing_names))
            )
        stored_components = [self._ensure_component(component, components_by_name) for component in components]
        if environment is None:
            component_ids = [component.id for component in stored_components]
            return self._client.create_environment(self._manifest.env, component_ids, self._manifest.levels)
        for component in stored_components:
            # An extra component already belongs to the environment, even on a server that cannot attach it.
            if not environment.has_component(component):
                environment = self._client.attach_component(environment, component.id)
        return environment

    def _ensure_component(
        self, dump_component: DumpComponent, components_by_name: Mapping[str, Component]
    ) -> Component:
        """Create a component or its missing definitions, and return the component without the added definitions."""
        name, data_sources = dump_component.name, dump_component.data_sources
        component = components_by_name.get(name) or self._client.create_component(name, data_sources)
        existing_names = {definition.name for definition in component.definitions}
        for data_source in data_sources:
            if data_source not in existing_names:
                self._client.add_definition(component.id, data_source)
        return component


def renumber_manifest(manifest: Manifest, new_env_id: int) -> Manifest:
    """Return a copy of the manifest with a new environment ID.

    Components whose names end with the old ID are renamed to match.
    """
    components = tuple(
        DumpComponent(re.sub(rf"/{manifest.env}\Z", f"/{new_env_id}", component.name), component.data_sources)
        for component in manifest.components
    )
    return msgspec.structs.replace(manifest, env=new_env_id, components=components)


def _iter_level_paths(client: ConfigDBClient, environment: StoredEnvironment) -> Iterator[LevelPath]:
    """Yield one level path for each value of each hierarchy level.

    ConfigDB locates a document by the last level in its path only, so the choice of parent values does not matter.
    """
    values_by_level = {level: client.list_level_values(environment.id, level) for level in environment.levels}
    parent_path: LevelPath = ()
    for level, level_values in values_by_level.items():
        for value in level_values:
            yield (*parent_path, (level, value))
        if level_values:
            parent_path = (*parent_path, (level, level_values[0]))
        elif level != environment.levels[-1] and any(values_by_level.values()):
            raise ConfigDBError(
                f"level {level} of environment {environment.id} has no entries, so the levels below it cannot be read"
            )


def write_dump(directory: Path, export: EnvironmentExport, keyring: Keyring | None, state_path: Path) -> int:
    """Write a dump to a new or empty directory, and return the number of documents.

    The files are moved into place only after all of them are written, so a failed or interrupted dump can be retried.
    If ``keyring`` is given, the files are encrypted. Raises ``SettingsError`` if the directory is unusable or not
    empty.
    """
    with SettingsError.wrap(OSError, f"cannot use the directory {directory}", hint="choose another directory"):
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        with create_staging_directory(directory, "dump", state_path) as staging_directory:
            if any(path.name != staging_directory.name for path in directory.iterdir()):
                raise SettingsError(f"{directory} is not empty", hint="choose a new directory")
            directory.chmod(0o700)
            digests, document_count = {}, 0
            for entry in export.iter_documents():
                name = _build_file_name(entry.levels, entry.data_source)
                digests[name] = _write_file(staging_directory / name, entry, keyring)
                document_count += entry.document_count
            manifest = msgspec.structs.replace(export.manifest, files=tuple(digests), digests=digests)
            _write_file(staging_directory / MANIFEST_FILE, manifest, keyring)
            # The manifest comes last, so that an interrupted dump cannot be mistaken for a complete one.
            for name in (*digests, MANIFEST_FILE):
                (staging_directory / name).rename(directory / name)
    return document_count


def _write_file(path: Path, content: msgspec.Struct, keyring: Keyring | None) -> str:
    """Write a new file with mode 0600, and return its SHA-256. Raises ``OSError``."""
    json_bytes = f"{json.dumps(msgspec.to_builtins(content), indent=1, allow_nan=False)}\n".encode("ascii")
    file_bytes = json_bytes if keyring is None else keyring.encrypt(json_bytes)
    with os.fdopen(os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600), "wb") as file:
        file.write(file_bytes)
    failpoints.hit("dump-file-written")
    return hashlib.sha256(file_bytes).hexdigest()


class DumpFiles:
    """An iterable over the entries of a dump.

    The files are read one at a time, and are not cached. Iterating raises ``InvalidDumpError`` if a file is invalid.

    Attributes:
        has_overrides: Whether each entry has overrides, by innermost level and data source. ``open_dump`` fills it.
    """

    def __init__(self, paths: Sequence[Path], cipher: ColumnCipher) -> None:
        self.has_overrides: dict[tuple[LevelPath, str], bool] = {}
        self._paths = paths
        self._cipher = cipher

    def __iter__(self) -> Iterator[DumpEntry]:
        return (_read_file(path, self._cipher, DumpEntry) for path in self._paths)


def open_dump(directory: Path, keyring: Keyring | None = None) -> tuple[Manifest, DumpFiles]:
    """Open a dump and validate all its files, so that problems are detected before anything is loaded.

    Raises:
        SettingsError: The directory does not contain a dump.
        InvalidDumpError: A file is missing or invalid.
        StateError: A file is encrypted with a key that is not in ``keyring``.
    """
    cipher = ColumnCipher(f"the dump {directory}", keyring)
    manifest_path = directory / MANIFEST_FILE
    if not is_file(manifest_path):
        raise SettingsError(f"{directory} is not a dump: it has no {MANIFEST_FILE}", hint=_DUMP_HINT)
    formats.DUMP.check(_read_file(manifest_path, cipher, dict[str, Json]), f"the dump {directory}")
    manifest = _read_file(manifest_path, cipher, Manifest)
    _check_file_names(directory, manifest)
    entries = DumpFiles([directory / name for name in sorted(manifest.files)], cipher)
    data_sources = {name for component in manifest.components for name in component.data_sources}
    first_names: dict[tuple[LevelPath, str], str] = {}
    for name, entry in zip(sorted(manifest.files), entries, strict=True):
        for kind, document in ((VALUES, entry.values), (OVERRIDES, entry.overrides)):
            if stored_format := get_stored_format(entry.data_source, entry.levels, kind):
                stored_format.check(document, f"the dump {directory}")
        # Two paths with the same last level refer to the same document.
        identity = entry.levels[-1:], entry.data_source
        entries.has_overrides[identity] = bool(entry.overrides)
        first_name = first_names.setdefault(identity, name)
        first = entry if first_name == name else _read_file(directory / first_name, cipher, DumpEntry)
        if not (is_json_equal(first.values, entry.values) and is_json_equal(first.overrides, entry.overrides)):
            raise InvalidDumpError(
                f"{directory} has two different files for {entry.data_source!r} at {format_level_path(entry.levels)}",
                hint=f"delete one of the two files, and remove its entry from {MANIFEST_FILE}",
            )
        if entry.data_source not in data_sources:
            raise InvalidDumpError(
                f"{directory} has a document for {entry.data_source!r}, which {MANIFEST_FILE} does not list",
                hint=_DUMP_HINT,
            )
    _check_digests(directory, manifest)
    return manifest, entries


def _check_file_names(directory: Path, manifest: Manifest) -> None:
    """Raise ``InvalidDumpError`` unless the directory has exactly the files that the manifest lists."""
    file_names = {path.name for path in directory.glob("*.json")} - {MANIFEST_FILE}
    if missing_names := sorted(set(manifest.files) - file_names):
        raise InvalidDumpError(
            f"the dump {directory} is incomplete, so nothing was loaded; missing files: {format_names(missing_names)}",
            hint="copy the whole directory again, or create a new dump",
        )
    if extra_names := sorted(file_names - set(manifest.files)):
        raise InvalidDumpError(
            f"{directory} has files that do not belong to the dump: {format_names(extra_names)}",
            hint="move them out of the directory",
        )


def _check_digests(directory: Path, manifest: Manifest) -> None:
    """Raise ``InvalidDumpError`` if a file does not match its digest in the manifest. The files must be readable."""
    for name in manifest.files:
        digest = hashlib.sha256((directory / name).read_bytes()).hexdigest()
        if digest != manifest.digests.get(name, digest):
            raise InvalidDumpError(
                f"{directory / name} is damaged or was modified, so nothing was loaded",
                hint='use another dump. If you edited the file on purpose, remove its entry from "digests" in'
                f" {MANIFEST_FILE}",
            )


def _build_file_name(levels: LevelPath, data_source: str) -> str:
    """Return the file name for a dump entry: a readable prefix, followed by a digest that makes the name unique."""
    level_words = [word for level in levels for word in level] or ["root"]
    prefix = re.sub(r"[^A-Za-z0-9_-]+", "_", "-".join([*level_words, data_source]))[:80]
    digest = hashlib.sha256(jsonvalues.dumps([levels, data_source]).encode("ascii")).hexdigest()
    return f"{prefix}.{digest[:12]}.json"


def _read_file[T](path: Path, cipher: ColumnCipher, content_type: type[T]) -> T:
    try:
        return msgspec.convert(jsonvalues.loads(cipher.decrypt(path.read_bytes())), content_type)
    except OSError as error:
        raise SettingsError(f"cannot read {path}: {error.strerror}", hint=_DUMP_HINT) from error
    except jsonvalues.DuplicateJsonKeyError:
        raise InvalidDumpError(f"{path} has a duplicate key", hint="remove one of the two keys") from None
    except msgspec.ValidationError as error:
        raise InvalidDumpError(
            f"{path} is not a valid dump file: {describe_validation_error(error)}", hint=_DUMP_HINT
        ) from None
    except ValueError:
        # The parser's message could quote a secret.
        raise InvalidDumpError(f"{path} is not valid JSON", hint=_DUMP_HINT) from None
