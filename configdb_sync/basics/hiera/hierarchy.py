"""Parse a node's ``hiera.yaml`` into the ordered list of files that Hiera reads."""

import glob
import re
from collections.abc import Mapping
from fnmatch import fnmatchcase
from functools import lru_cache
from typing import NamedTuple

import msgspec

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.hiera.data_sources import SUFFIX
from configdb_sync.basics.hiera.gaps import HierarchyGap
from configdb_sync.basics.hiera.lookup import HieraVersion, MergeStrategy, split_template
from configdb_sync.errors import DocumentError
lazy from configdb_sync.basics.hiera.documents import HieraReader

HIERA_DATADIR = "/etc/hiera"
# Tuples, because the values that they are compared with may be unhashable.
_BACKENDS = ("yaml", "configdb")
_FUNCTIONS = ("yaml_data", "configdb::data")
_LOCATION_KEYS = ("path", "paths", "uri", "uris")
_CUSTOM_BACKEND_KEYS = ("lookup_key", "data_dig", "hiera3_backend")
_INVALID_PATH = re.compile(r"^/|//|/$|^$")
_RELEASE = re.compile(r".*-(?P<major>[0-9]{1,2})\.[0-9.]+")
_VERSIONS_BY_RELEASE = dict.fromkeys(range(6, 10), HieraVersion.V1) | dict.fromkeys((10, 11), HieraVersion.V2)
"""The nodes of Fuel 6 to 9 run Ubuntu 14.04 or older with Hiera 1.3, and later nodes run 16.04 with Hiera 2.0."""
_REJECTED = "the whole file is ignored"
_NO_DATADIR = "no datadir is set"


class HieraLevel(NamedTuple):
    """One entry of the hierarchy in ``hiera.yaml``, with a node's variables filled in.

    ``parts`` alternates between literal text and the expressions that could not be filled in, for example
    ``("module/", "%{calling_module}", "")``.
    """

    template: str
    parts: tuple[str, ...]

    def __str__(self) -> str:
        return "".join(self.parts)

    @property
    def is_resolved(self) -> bool:
        """Whether every ``%{...}`` expression in this level's path has been replaced with a value."""
        return len(self.parts) == 1

    @property
    def has_structured_fact(self) -> bool:
        """Whether the template has a dotted variable, such as ``facts.networking.fqdn``."""
        return any("." in part for part in split_template(self.template, {})[1::2])

    @property
    def file(self) -> str | None:
        """The file that Hiera would read if every unresolved ``%{...}`` expression expanded to an empty string.

        The value is None if the resulting path is invalid.
        """
        return _get_file(self.parts)

    def may_read(self, file: str) -> bool:
        """Return whether Hiera might read ``file`` for this entry of ``hiera.yaml``.

        An unresolved ``%{...}`` expression matches any text. If ``file`` ends in a slash, return whether Hiera might
        read any file in that directory.
        """
        if file.endswith("/"):
            return self.parts[0].startswith(file) or (not self.is_resolved and file.startswith(self.parts[0]))
        if self.is_resolved:
            return file == self.file
        return fnmatchcase(file, "*".join(map(glob.escape, self.parts[::2])) + SUFFIX)


@lru_cache(maxsize=256)
def _get_file(parts: tuple[str, ...]) -> str | None:
    path = "".join(parts[::2])
    return None if _INVALID_PATH.search(path) else path + SUFFIX


class UnreadFile(msgspec.Struct, frozen=True):
    """A file in ``/etc/hiera`` whose values are unknown. ``keys`` lists its top-level keys, or is None if unknown."""

    path: str
    keys: tuple[str, ...] | None


class Hierarchy(msgspec.Struct, frozen=True, omit_defaults=True):
    """A Hiera hierarchy.

    Attributes:
        levels: Path templates relative to ``/etc/hiera`` without ``.yaml``, highest priority first. Empty if unknown.
        notes: Messages about the parts of ``hiera.yaml`` that configdb-sync ignores.
        version: The format version of ``hiera.yaml``.
        hash_merge: The merge strategy that ``hiera_hash`` uses.
        merge_notes: Messages about the deep merge options that configdb-sync ignores.
        unread_files: Files that Hiera might read but whose values are unknown, because they are not data sources or
            were unreadable.
        option_types: The Puppet resource types, such as ``nova_config``, for the service configuration files on the
            node. They are not part of ``hiera.yaml``. They show which services the node has, so that overrides for
            other services can be skipped.
    """

    levels: tuple[str, ...]
    notes: tuple[str, ...] = ()
    version: int = 3
    hash_merge: MergeStrategy = MergeStrategy.DEEP
    merge_notes: tuple[str, ...] = ()
    unread_files: tuple[UnreadFile, ...] = ()
    option_types: tuple[str, ...] = ()

    def resolve(self, scope: Mapping[str, Json], version: HieraVersion = HieraVersion.V5) -> list[HieraLevel]:
        """Interpolate the levels with a node's variables."""
        return [HieraLevel(level, tuple(split_template(level, scope, version))) for level in self.levels]

    def detect_hiera_version(self, deployment_data: Mapping[str, Json]) -> HieraVersion:
        """Return the Hiera version of a node, given its release in ``openstack_version``, such as ``mitaka-9.0``."""
        if self.version == 5:
            return HieraVersion.V5
        release = _RELEASE.fullmatch(str(deployment_data.get("openstack_version"))[:100])
        return _VERSIONS_BY_RELEASE.get(int(release["major"]) if release else 0, HieraVersion.UNKNOWN)

    def list_gaps(self) -> list[HierarchyGap]:
        """Return a gap for each of the ``notes``."""
        return [
            HierarchyGap(f"hiera.yaml: {note}", hides_all=note.startswith((_REJECTED, _NO_DATADIR)))
            for note in self.notes
        ]

    def with_rejection(self, error: DocumentError) -> Hierarchy:
        """Return a copy of this hierarchy with a note that the node's ``hiera.yaml`` is ignored due to ``error``.

        Callers use the copy as a fallback when they cannot parse the node's ``hiera.yaml``.
        """
        return msgspec.structs.replace(self, notes=(f"{_REJECTED}: {error.message}",))


UNKNOWN_HIERARCHY = Hierarchy(())


def to_json(hierarchy: Hierarchy) -> Json:
    """Return a hierarchy as JSON."""
    return msgspec.json.decode(msgspec.json.encode(hierarchy))


def from_json(value: Json) -> Hierarchy:
    """Convert the output of ``to_json`` back to a hierarchy. A malformed value gives ``UNKNOWN_HIERARCHY``."""
    try:
        return msgspec.convert(value, Hierarchy)
    except msgspec.ValidationError:
        return UNKNOWN_HIERARCHY


def parse(raw: bytes) -> Hierarchy:
    """Parse a ``hiera.yaml``.

    Raises ``DocumentError`` if the file is invalid, or if its hierarchy does not include any file in ``/etc/hiera``.
    """
    values = HieraReader().read(raw).values
    config = {key.removeprefix(":"): value for key, value in values.items()}
    levels = config.get("hierarchy", [] if config.get("version") == 5 else ["common"])
    if isinstance(levels, str):
        levels = [levels]
    if not isinstance(levels, list):
        raise DocumentError("invalid hiera.yaml: 'hierarchy' must be a list")
    hierarchy = _parse_version5(config, levels) if config.get("version") == 5 else _parse_version3(config, levels)
    if not hierarchy.levels:
        raise DocumentError("; ".join([f"the hierarchy reads no files in {HIERA_DATADIR}", *hierarchy.notes[:1]]))
    return hierarchy


def _parse_version3(config: Mapping[str, Json], levels: list[Json]) -> Hierarchy:
    """Parse the format that Fuel uses, in which the backends and the data directory apply to all levels."""
    backends = config.get("backends", ["yaml"])
    if not isinstance(backends, list):
        backends = [backends]
    notes = _check_backends(backends)
    if "yaml" in backends:
        notes += _check_datadir(config.get("yaml"))
    string_levels = [level for level in levels if isinstance(level, str)]
    if len(string_levels) < len(levels):
        notes.append("hierarchy entries that are not strings are ignored")
    hash_merge, merge_notes = _parse_merge_behavior(config)
    return Hierarchy(tuple(string_levels), tuple(notes), hash_merge=hash_merge, merge_notes=tuple(merge_notes))


def _check_backends(backends: list[Json]) -> list[str]:
    """Return a note for each unsupported backend. Raises ``DocumentError`` if no backend is supported."""
    if not any(name in _BACKENDS for name in backends):
        raise DocumentError("the hierarchy reads no files because 'yaml' is not one of its backends")
    notes = []
    for name in backends:
        if not isinstance(name, str):
            # Do not show the entry, because a mapping could contain the backend's credentials.
            notes.append("a backend entry that is not a string is ignored")
        elif name not in _BACKENDS:
            notes.append(f"the backend {name!r} is ignored")
    return notes


def _check_datadir(yaml_settings: Json) -> list[str]:
    """Check the YAML backend's ``datadir``, and return a note if it is not set.

    Raises ``DocumentError`` if it is set to a directory other than ``/etc/hiera``.
    """
    directory = None
    if isinstance(yaml_settings, dict):
        directory = yaml_settings.get(":datadir", yaml_settings.get("datadir"))
    if not isinstance(directory, str):
        return [f"{_NO_DATADIR}, so {HIERA_DATADIR} is assumed instead of Hiera's default"]
    if directory.rstrip("/") != HIERA_DATADIR:
        raise DocumentError(f"the hierarchy reads files in {directory} instead of {HIERA_DATADIR}")
    return []


def _parse_merge_behavior(config: Mapping[str, Json]) -> tuple[MergeStrategy, list[str]]:
    """Return how ``hiera_hash`` merges, and a note for each merge setting that lookups ignore."""
    behavior = str(config.get("merge_behavior")).removeprefix(":")
    if behavior not in {"deep", "deeper"}:
        return MergeStrategy.HASH, []
    notes = []
    if behavior == "deep":
        notes.append(
            "configdb-sync ignores 'merge_behavior: deep',"
            " so Puppet's hiera_hash might return a different value, from a lower-priority file"
        )
    if config.get("deep_merge_options"):
        notes.append("deep_merge_options, such as a knockout prefix, are ignored; Hiera 1 ignores them too")
    return MergeStrategy.DEEP, notes


def _parse_version5(config: Mapping[str, Json], levels: list[Json]) -> Hierarchy:
    defaults = config.get("defaults")
    paths: list[str] = []
    notes: list[str] = []
    for number, level in enumerate(levels, 1):
        if not isinstance(level, dict):
            raise DocumentError(f"invalid hiera.yaml: hierarchy entry {number} must be a mapping")
        level_with_defaults = {**(defaults if isinstance(defaults, dict) else {}), **level}
        name = level.get("name", number)
        uses_custom_backend = "data_hash" not in level and any(
            key in level_with_defaults for key in _CUSTOM_BACKEND_KEYS
        )
        locations = None if uses_custom_backend else _list_locations(level)
        data_function = level_with_defaults.get("data_hash", "yaml_data")
        directory = level_with_defaults.get("datadir")
        if data_function not in _FUNCTIONS or locations is None:
            notes.append(f"the entry {name!r} is ignored because it does not list paths of YAML files")
        elif data_function == "yaml_data" and (
            not isinstance(directory, str) or directory.rstrip("/") != HIERA_DATADIR
        ):
            # A relative directory depends on the path by which Puppet opens hiera.yaml, which is often a link.
            notes.append(f"the entry {name!r} is ignored because its datadir is not the absolute path {HIERA_DATADIR}")
        else:
            paths += locations
    return Hierarchy(tuple(paths), tuple(notes), version=5, hash_merge=MergeStrategy.HASH)


def _list_locations(level: Mapping[str, Json]) -> list[str] | None:
    """Return the paths or URIs of a Hiera 5 hierarchy entry, or None if they are missing or unsupported."""
    for key in _LOCATION_KEYS:
        if key in level:
            value = level[key]
            locations = value if isinstance(value, list) else [value]
            suffix = SUFFIX if key.startswith("path") else ""
            if not all(isinstance(location, str) and location.endswith(suffix) for location in locations):
                return None
            return [location.removesuffix(suffix) for location in locations]
    return None
