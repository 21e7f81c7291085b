"""Data source names and paths, and their one-to-one mapping to a node's files.

A *family* is a wildcard entry, such as ``plugins/*``, that makes every file in a directory a data source.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.names import INTERNAL_DATA_SOURCES, MAX_NAME_LENGTH
from configdb_sync.basics.hiera import path_template
from configdb_sync.basics.hiera.path_template import PathTemplate
from configdb_sync.errors import NodeFileError

SUFFIX = ".yaml"
_MOVE_ACTION = "action/move"


@dataclass(frozen=True)
class DataSource:
    """A single data source, or a wildcard that defines a family of data sources.

    ``path`` is relative to ``/etc/hiera``, omits ``.yaml`` and may contain placeholders (``override/node/%{fqdn}``).

    For a family such as ``plugins/*``, ``name`` equals ``path``. Each file directly in the directory becomes a data
    source: ``plugins/foo.yaml`` is named ``plugins/foo``.
    """

    name: str
    path: str

    @property
    def is_family(self) -> bool:
        """Whether the path is a wildcard that matches every file in a directory."""
        return self.path == "*" or self.path.endswith("/*")

    @property
    def directory(self) -> str:
        """The directory of a wildcard path: ``plugins`` for ``plugins/*``, or an empty string for ``*``."""
        return self.path[:-2]

    @property
    def template(self) -> PathTemplate:
        """The parsed ``path``. Raises ``ValueError`` if it is malformed."""
        return path_template.parse(self.path)


def find_name_problem(name: str) -> str | None:
    """Return the reason why ``name`` is not a valid data source name, or None.

    Some names are invalid because they would be ambiguous in URLs. ConfigDB would mistake a numeric name for an ID. The
    tenant API would mistake a name that ends in ``action/move`` for a move request.
    """
    return _pick_first_problem(
        (_has_invalid_segment(name.split("/")), "is empty or has an empty, '.' or '..' segment"),
        (len(name) > MAX_NAME_LENGTH, f"is longer than {MAX_NAME_LENGTH} characters"),
        (_has_invalid_characters(name), "contains control characters or a backslash"),
        (_is_integer(name), "is a number, which ConfigDB would treat as an ID"),
        (
            name == _MOVE_ACTION or name.endswith("/" + _MOVE_ACTION),
            f"ends in {_MOVE_ACTION}, which is reserved by the tenant API",
        ),
        (name in INTERNAL_DATA_SOURCES, "is reserved for override rules and sync metadata"),
    )


def find_path_problem(path: str) -> str | None:
    """Return the reason why ``path`` is not a valid data source path or wildcard, or None if it is valid."""
    is_family = DataSource(path, path).is_family
    segments = path.split("/")[:-1] if is_family else path.split("/")
    problem = _pick_first_problem(
        (_has_invalid_segment(segments), "must be a relative path inside /etc/hiera"),
        (_has_invalid_characters(path), "contains control characters or a backslash"),
        (any("*" in segment for segment in segments), "may contain '*' only as its last segment"),
        (path.endswith(SUFFIX), f"must not end in {SUFFIX}, which is added automatically"),
        (is_family and "%{" in path, "must not contain placeholders if it ends in '*'"),
    )
    if problem is None:
        try:
            path_template.parse(path)
        except ValueError as error:
            problem = f"is malformed: {error}"
    return problem


def _pick_first_problem(*checks: tuple[bool, str]) -> str | None:
    """Return the message of the first ``(has_problem, message)`` pair that has a problem, or None."""
    return next((message for has_problem, message in checks if has_problem), None)


def _has_invalid_segment(segments: Sequence[str]) -> bool:
    return any(segment in {"", ".", ".."} for segment in segments)


def _has_invalid_characters(text: str) -> bool:
    return path_template.has_control_characters(text) or "\\" in text


def _is_integer(name: str) -> bool:
    try:
        int(name)
    except ValueError:
        return False
    return True


@dataclass(frozen=True)
class NodeMap:
    """The mapping between one node's data sources and its files. Paths are relative to ``/etc/hiera``.

    Attributes:
        sources: File paths by data source name. Explicitly declared data sources are included even if their files are
            missing. For a wildcard such as ``plugins/*``, only existing files are included.
        undeclared: The files that do not belong to any data source.
        errors: Errors by path, for files that match a wildcard but whose names cannot be used as data source names.
        notes: The reason why a declared data source has no path on this node, by data source name.
        families: The directories that wildcards cover.
        declared: The names of all declared data sources.
    """

    sources: Mapping[str, str]
    undeclared: tuple[str, ...]
    errors: Mapping[str, NodeFileError]
    notes: Mapping[str, str]
    families: frozenset[str] = field(repr=False)
    declared: frozenset[str] = field(repr=False)

    @cached_property
    def files(self) -> Mapping[str, str]:
        """Data source names by file path. This is the inverse of ``sources``."""
        return {path: name for name, path in self.sources.items()}

    def get_path(self, name: str) -> str | None:
        """Return the path of a data source's file on this node, or None.

        A name that matches a wildcard such as ``plugins/*`` has a path even if the file does not exist, because an
        override can create the file.
        """
        if name in self.sources:
            return self.sources[name]
        path = name + SUFFIX
        return path if self.get_data_source(path) == name else None

    def get_data_source(self, path: str) -> str | None:
        """Return the data source for a path on this node, or None. The file need not exist."""
        if path in self.files:
            return self.files[path]
        name = path.removesuffix(SUFFIX)
        if not _is_family_member(path, self.families) or _find_member_name_problem(name, self.declared):
            return None
        return name


def map_data_sources_to_files(
    sources: Sequence[DataSource], facts: Mapping[str, Json], file_paths: Collection[str]
) -> NodeMap:
    """Map data sources to a node's files.

    A file can belong to only one data source. If several match the same file, these preferences are applied in order:

    1. A data source that is declared by name, rather than by a wildcard such as ``plugins/*``.
    2. The path with the fewest placeholders, such as ``%{fqdn}``.
    3. The path with the most characters outside placeholders.
    4. The data source that was declared first.
    """
    names_by_path: dict[str, str] = {}
    notes: dict[str, str] = {}
    named_sources = [source for source in sources if not source.is_family]
    for source in sorted(named_sources, key=_rank_by_specificity):
        try:
            path = path_template.expand(source.template, facts) + SUFFIX
        except ValueError as error:
            notes[source.name] = str(error)
            continue
        if path in names_by_path:
            notes[source.name] = f"its file {path} already belongs to data source {names_by_path[path]} on this node"
        else:
            names_by_path[path] = source.name
    declared_names = frozenset(source.name for source in named_sources)
    family_directories = frozenset(source.directory for source in sources if source.is_family)
    undeclared_paths: list[str] = []
    errors: dict[str, NodeFileError] = {}
    for path in sorted(set(file_paths) - names_by_path.keys()):
        name = path.removesuffix(SUFFIX)
        if not _is_family_member(path, family_directories):
            undeclared_paths.append(path)
            continue
        problem = _find_member_name_problem(name, declared_names)
        if problem:
            errors[path] = NodeFileError(f"cannot be a data source: the name {problem}", file=path)
        else:
            names_by_path[path] = name
    paths_by_name = {name: path for path, name in names_by_path.items()}
    return NodeMap(
        sources={name: paths_by_name[name] for name in _sort_by_declaration(sources, paths_by_name)},
        undeclared=tuple(undeclared_paths),
        errors=errors,
        notes=notes,
        families=family_directories,
        declared=declared_names,
    )


def _rank_by_specificity(source: DataSource) -> tuple[int, int]:
    """Return a sort key that puts fewer placeholders first, and then more literal text."""
    template = source.template
    return len(template.facts), -template.literal_length


def _is_family_member(path: str, family_directories: frozenset[str]) -> bool:
    directory, _, file_name = path.rpartition("/")
    # Hidden files are left by editors and copy tools, so they are reported as undeclared.
    return directory in family_directories and file_name.endswith(SUFFIX) and not file_name.startswith(".")


def _find_member_name_problem(name: str, declared_names: frozenset[str]) -> str | None:
    """Return the reason why a file that matches a wildcard cannot become the data source ``name``, or None."""
    if name in declared_names:
        return "already belongs to a data source with a different file"
    return find_name_problem(name)


def _sort_by_declaration(sources: Sequence[DataSource], paths_by_name: Mapping[str, str]) -> list[str]:
    """Return the data source names in declaration order, expanding each wildcard to its sorted matches."""
    member_names = sorted(paths_by_name.keys() - {source.name for source in sources if not source.is_family})
    ordered_names: list[str] = []
    for source in sources:
        if source.is_family:
            ordered_names += (name for name in member_names if name.rpartition("/")[0] == source.directory)
        elif source.name in paths_by_name:
            ordered_names.append(source.name)
    return ordered_names
