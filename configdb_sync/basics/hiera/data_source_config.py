"""Build the list of data sources from the defaults and the ``data_sources`` setting.

Each layout of ``/etc/hiera`` (Fuel 9 or Fuel 10) has its own defaults. They follow the ``hiera.yaml`` of Fuel 9.0 to
11.
"""

from collections.abc import Collection, Mapping, Sequence
from fnmatch import fnmatchcase

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.hiera.data_sources import DataSource, find_name_problem, find_path_problem
from configdb_sync.basics.hiera.layouts import Layout
from configdb_sync.errors import SettingsError


def _build_default_sources(*base_names: str) -> tuple[DataSource, ...]:
    """Return the data sources common to all layouts, followed by the layout-specific ``base_names``."""
    names_or_name_path_pairs: tuple[str | tuple[str, str], ...] = (
        "plugins/*",
        ("override/node", "override/node/%{fqdn}"),
        "override/class/*",
        "override/module/*",
        "override/plugins",
        "override/common",
        "override/configuration",
        ("override/configuration/node", "override/configuration/%{fqdn}"),
        "override/configuration/role",
        "override/configuration/cluster",
        "override/configuration/default_route",
        "override/configuration/remove_ovs_usage",
        ("override/hostname", "override/%{hostname}"),
        "class/*",
        "module/*",
        "deleted_nodes",
        "nodes",
        "old_admin_user",
        "globals",
        *base_names,
    )
    return tuple(
        DataSource(*item) if isinstance(item, tuple) else DataSource(item, item) for item in names_or_name_path_pairs
    )


DEFAULT_DATA_SOURCES: Mapping[Layout, tuple[DataSource, ...]] = {
    Layout.FUEL9: _build_default_sources("astute"),
    Layout.FUEL10: _build_default_sources("node", "cluster"),
}
"""The data sources of each layout, in Hiera's order.

Two of them come from the ConfigDB design rather than from ``hiera.yaml``: ``override/configuration``, which is a
directory on nodes, and ``override/hostname``. See ``docs/design/files.md``.
"""

_SYNTAX_HINT = 'write each entry as "name", "name=path", {"name": ..., "path": ...}, "directory/*" or "-name"'
_DEFAULT_NAMES = frozenset(source.name for sources in DEFAULT_DATA_SOURCES.values() for source in sources)


PLUGIN_ENTRIES_KEY = ("configdb-sync", "metadata", "data_sources")
"""The key path of the plugin setting that lists additional data sources, in a file such as ``astute.yaml``."""


def list_data_sources(layout: Layout, facts: Mapping[str, Json], entries: Sequence[Json]) -> tuple[DataSource, ...]:
    """Return a node's data sources.

    The list is built in three steps, each of which can change the result of the previous step:

    1. Start with the defaults for ``layout``.
    2. Apply this plugin's ``data_sources`` setting from Fuel, which is read from ``facts``.
    3. Apply ``entries``.

    Raises ``SettingsError`` for an invalid entry.
    """
    plugin_entries: Json = facts
    for key in PLUGIN_ENTRIES_KEY:
        plugin_entries = plugin_entries.get(key, []) if isinstance(plugin_entries, Mapping) else []
    if not isinstance(plugin_entries, list):
        raise SettingsError(
            f"the setting {'.'.join(PLUGIN_ENTRIES_KEY)!r} must be a list, not {type(plugin_entries).__name__}",
            hint="correct the plugin's settings in Fuel",
        )
    return apply_entries(entries, apply_entries(plugin_entries, DEFAULT_DATA_SOURCES[layout]))


def apply_entries(entries: Sequence[Json], base_sources: Sequence[DataSource]) -> tuple[DataSource, ...]:
    """Apply the entries of a ``data_sources`` setting to ``base_sources``, in order.

    - An entry without a path uses its name as the path.
    - An entry for an existing data source changes the path but not the position in the list.
    - ``-name`` removes a data source. An unknown name is an error.

    The default data sources of both Fuel 9 and Fuel 10 can always be given as ``-name``, even if they are not in
    ``base_sources``. This lets one setting work for nodes of both versions.

    Raises ``SettingsError`` if an entry is malformed, duplicates a name or path, or has a name that ConfigDB does not
    allow.
    """
    check_entries(entries)
    sources_by_name = {source.name: source for source in base_sources}
    for entry in entries:
        removed_name = _parse_name_to_remove(entry)
        if removed_name is not None:
            if removed_name not in sources_by_name and removed_name not in _DEFAULT_NAMES:
                raise _build_entry_error(entry, f"there is no data source {removed_name!r} to remove")
            sources_by_name.pop(removed_name, None)
            continue
        source = _parse_entry(entry)
        sources_by_name[source.name] = source
        _check_unique_path(entry, source, sources_by_name)
    return tuple(sources_by_name.values())


def combine_entries(earlier: Sequence[Json], later: Sequence[Json]) -> tuple[Json, ...]:
    """Join two valid lists of entries, omitting the earlier entries that the later list repeats or redefines.

    >>> combine_entries(["a=x", "b", "-b", "c"], ["a=y", "b", "-c"])
    ('c', 'a=y', 'b', '-c')
    """
    redefined_names = {_get_name(entry) for entry in later if _parse_name_to_remove(entry) is None}
    return (*(entry for entry in earlier if entry not in later and _get_name(entry) not in redefined_names), *later)


def replace_entries(earlier: Sequence[Json], later: Sequence[Json]) -> tuple[Json, ...]:
    """Return the ``later`` list of entries, in which ``-name`` may also refer to a data source of the earlier list.

    >>> replace_entries(["a", "b"], ["-b", "c"])
    ('b', '-b', 'c')
    """
    removed_names = set(map(_parse_name_to_remove, later))
    return combine_entries([entry for entry in earlier if _get_name(entry) in removed_names], later)


def keep_entries(earlier: Sequence[Json], later: Sequence[Json], names: Collection[str]) -> tuple[Json, ...]:
    """Return the ``later`` list of entries, without its changes that would take the data sources ``names`` away.

    >>> keep_entries(["a=x", "b", "d/*"], ["a=y", "c", "-e", "globals=z"], ["a", "c", "d/1", "e", "globals"])
    ('c', 'a=x', 'd/*')
    """

    def is_needed(entry: Json) -> bool:
        return any(fnmatchcase(name, _get_name(entry)) for name in names)

    kept = [entry for entry in earlier if is_needed(entry) and _parse_name_to_remove(entry) is None]
    defined_names = _DEFAULT_NAMES.union(map(_get_name, kept))
    allowed = [
        entry
        for entry in later
        if entry in kept
        or not is_needed(entry)
        or not (_parse_name_to_remove(entry) or _get_name(entry) in defined_names)
    ]
    return *allowed, *(entry for entry in kept if entry not in allowed)


def _get_name(entry: Json) -> str:
    return _parse_name_to_remove(entry) or _parse_name_and_path(entry)[0]


def check_entries(entries: Sequence[Json]) -> None:
    """Validate the entries of a ``data_sources`` setting without applying them.

    Raises ``SettingsError`` if an entry is malformed, or if two entries assign different paths to the same name.
    """
    if isinstance(entries, (str, Mapping)):
        raise SettingsError(
            f"the setting 'data_sources' must be a list, not {_quote_and_truncate(entries)}", hint=_SYNTAX_HINT
        )
    paths_by_name: dict[str, str] = {}
    for entry in entries:
        if _parse_name_to_remove(entry) is None:
            source = _parse_entry(entry)
            if paths_by_name.setdefault(source.name, source.path) != source.path:
                raise _build_entry_error(
                    entry, f"an earlier entry gives {source.name} the path {paths_by_name[source.name]}"
                )


def _parse_name_to_remove(entry: Json) -> str | None:
    """Return the name in a ``-name`` entry, or None for any other entry."""
    text = entry.strip() if isinstance(entry, str) else ""
    return text[1:].strip() if text.startswith("-") else None


def _parse_entry(entry: Json) -> DataSource:
    name, path = _parse_name_and_path(entry)
    problem = find_path_problem(path)
    if problem:
        raise _build_entry_error(entry, f"the path {problem}")
    source = DataSource(name, path)
    if source.is_family:
        if name != path:
            raise _build_entry_error(entry, "an entry that ends in '*' cannot be given a name; write only the path")
        return source
    if "%{" in name:
        raise _build_entry_error(entry, "a path with placeholders needs a name; write it as 'name=path'")
    if name.startswith("-") or "*" in name:
        raise _build_entry_error(entry, "a name must not start with '-' or contain '*'")
    problem = find_name_problem(name)
    if problem:
        raise _build_entry_error(entry, f"the name {problem}")
    return source


def _parse_name_and_path(entry: Json) -> tuple[str, str]:
    """Return an entry's name and path."""
    if isinstance(entry, str):
        name, equals, path = (part.strip() for part in entry.partition("="))
        return (name, path) if equals else (name, name)
    if isinstance(entry, Mapping) and "name" in entry and entry.keys() <= {"name", "path"}:
        name, path = entry["name"], entry.get("path", entry["name"])
        if isinstance(name, str) and isinstance(path, str):
            return name, path
    raise _build_entry_error(entry, "the format is not recognized")


def _check_unique_path(entry: Json, source: DataSource, sources_by_name: Mapping[str, DataSource]) -> None:
    for other in sources_by_name.values():
        if other is not source and str(other.template) == str(source.template):
            raise _build_entry_error(entry, f"{other.name!r} has the same path; remove it with '-{other.name}'")


def _build_entry_error(entry: Json, reason: str) -> SettingsError:
    return SettingsError(f"invalid data_sources entry {_quote_and_truncate(entry)}: {reason}", hint=_SYNTAX_HINT)


def _quote_and_truncate(entry: Json) -> str:
    text = ascii(entry)
    return text if len(text) <= 120 else text[:117] + "..."
