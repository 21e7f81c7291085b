"""Parse a node's ``hiera.yaml`` into the ordered list of files that Hiera reads (U24)."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass

import msgspec

from configdb_sync.common.jsonvalues import Json
from configdb_sync.errors import DocumentError
from configdb_sync.hiera.documents import HieraReader
from configdb_sync.hiera.lookup import HieraLookupError, interpolate

HIERA_DATADIR = "/etc/hiera"
# Tuples, because the values that they are compared with may be unhashable.
_BACKENDS = ("yaml", "configdb")
_FUNCTIONS = ("yaml_data", "configdb::data")
_LOCATION_KEYS = ("path", "paths", "uri", "uris")
_INVALID_PATH = re.compile(r"^/|//|/$|^$")


@dataclass(frozen=True)
class Hierarchy:
    """A Hiera hierarchy.

    ``levels`` are path templates relative to ``/etc/hiera`` without ``.yaml``, highest priority first. ``notes``
    describe the parts of ``hiera.yaml`` that lookups ignore.
    """

    levels: tuple[str, ...]
    notes: tuple[str, ...] = ()

    def resolve_paths(self, scope: Mapping[str, Json]) -> list[str]:
        """Interpolate the levels with a node's variables.

        As in Hiera, an unknown variable is empty, and a level that yields no valid path is skipped. An example is
        ``class/%{calling_class}`` without a class.
        """
        paths: list[str] = []
        for level in self.levels:
            try:
                path, _ = interpolate(level, scope)
            except HieraLookupError:
                continue
            if isinstance(path, str) and not _INVALID_PATH.search(path) and path not in paths:
                paths.append(path)
        return paths


def to_json(hierarchy: Hierarchy) -> dict[str, Json]:
    """Return a hierarchy as JSON."""
    notes = {"notes": list(hierarchy.notes)} if hierarchy.notes else {}
    return {"levels": list(hierarchy.levels), **notes}


def from_json(value: Json) -> Hierarchy | None:
    """Convert the output of ``to_json`` back to a hierarchy. Returns None if the value is malformed."""
    try:
        hierarchy = msgspec.convert(value, Hierarchy)
    except msgspec.ValidationError:
        return None
    return hierarchy if hierarchy.levels else None


def parse(raw: bytes) -> Hierarchy:
    """Parse a ``hiera.yaml``. Raises ``DocumentError`` if it is invalid or reads no files in ``/etc/hiera``."""
    values = HieraReader().read(raw).values
    config = {key.removeprefix(":"): value for key, value in values.items()}
    levels = config.get("hierarchy", [] if config.get("version") == 5 else ["common"])
    if isinstance(levels, str):
        levels = [levels]
    if not isinstance(levels, list):
        raise DocumentError("invalid hiera.yaml: 'hierarchy' must be a list")
    hierarchy = _parse_version5(config, levels) if config.get("version") == 5 else _parse_version3(config, levels)
    if not hierarchy.levels:
        raise DocumentError(f"the hierarchy reads no files in {HIERA_DATADIR}")
    return hierarchy


def _parse_version3(config: Mapping[str, Json], levels: list[Json]) -> Hierarchy:
    backends = config.get("backends", ["yaml"])
    backends = backends if isinstance(backends, list) else [backends]
    # Only a name is shown: a mapping in its place may hold a backend's credentials.
    notes = [
        f"the backend {name!r} is ignored" if isinstance(name, str) else "a backend that is not a name is ignored"
        for name in backends
        if name not in _BACKENDS
    ]
    if not any(name in _BACKENDS for name in backends):
        raise DocumentError("the hierarchy reads no files because 'yaml' is not one of its backends")
    yaml_settings = config.get("yaml")
    directory = yaml_settings.get(":datadir", yaml_settings.get("datadir")) if isinstance(yaml_settings, dict) else None
    if isinstance(directory, str) and "yaml" in backends and directory.rstrip("/") != HIERA_DATADIR:
        raise DocumentError(f"the hierarchy reads files in {directory} instead of {HIERA_DATADIR}")
    string_levels = [level for level in levels if isinstance(level, str)]
    if len(string_levels) < len(levels):
        notes.append("levels that are not strings are ignored")
    return Hierarchy(tuple(string_levels), tuple(notes))


def _parse_version5(config: Mapping[str, Json], levels: list[Json]) -> Hierarchy:
    defaults = config.get("defaults")
    paths: list[str] = []
    notes: list[str] = []
    for number, level in enumerate(levels, 1):
        if not isinstance(level, dict):
            raise DocumentError(f"invalid hiera.yaml: hierarchy entry {number} must be a mapping")
        level_with_defaults = {**(defaults if isinstance(defaults, dict) else {}), **level}
        name = level.get("name", number)
        uses_custom_backend = any(key in level for key in ("lookup_key", "data_dig", "hiera3_backend"))
        locations = None if uses_custom_backend else _list_locations(level)
        data_function = level_with_defaults.get("data_hash", "yaml_data")
        directory = level_with_defaults.get("datadir")
        if data_function not in _FUNCTIONS or locations is None:
            notes.append(f"the entry {name!r} is ignored because it does not read YAML files by name")
        elif data_function == "yaml_data" and (
            not isinstance(directory, str) or directory.rstrip("/") != HIERA_DATADIR
        ):
            notes.append(
                f"the entry {name!r} is ignored because it reads files in {directory} instead of {HIERA_DATADIR}"
            )
        else:
            paths += locations
    return Hierarchy(tuple(paths), tuple(notes))


def _list_locations(level: Mapping[str, Json]) -> list[str] | None:
    """Return the paths or URIs of a Hiera 5 hierarchy entry, or None if it has none or they are not strings."""
    for key in _LOCATION_KEYS:
        if key in level:
            value = level[key]
            locations = value if isinstance(value, list) else [value]
            if not all(isinstance(location, str) for location in locations):
                return None
            return [location.removesuffix(".yaml") if key.startswith("path") else location for location in locations]
    return None
