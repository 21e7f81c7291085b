"""Recognize documents that hold a whole directory, as uploaded by fuel-plugin-lcm (U31).

That uploader creates a data source for each file directly in ``/etc/hiera``, and one for each subdirectory. In a
directory document, each key is a file's name without ``.yaml`` (its stem) and each value is the file's content. See
``docs/design/files.md`` for how these documents are distinguished from those of single files.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from configdb_sync.common.jsonvalues import Document, Json, hash_document, is_json_equal
from configdb_sync.common.names import LevelPath, format_level_path
from configdb_sync.hiera.builder import Value
from configdb_sync.hiera.data_sources import SUFFIX, DataSource, NodeMap
from configdb_sync.hiera.scalars import RubyScalar
from configdb_sync.hiera.type_marks import restore_key_type, restore_types

_UNIQUE_FACTS = frozenset({"fqdn", "hostname", "uid"})
"""Facts that no two nodes share."""


@dataclass(frozen=True)
class OverrideMove:
    """A pending move of an override from a directory document to the file's own data source.

    The override is the key ``stem`` of ``directory`` at the level ``source``. Its ``content`` goes to ``data_source``
    at the level ``target``. ``omitted_keys`` are the file's keys that the override lacks. They reappear after the move,
    because the override no longer replaces the whole file.
    """

    directory: str
    stem: str
    data_source: str
    source: LevelPath
    target: LevelPath
    content: Mapping[str, Json] = field(repr=False)
    omitted_keys: tuple[str, ...] = ()

    @property
    def source_path(self) -> str:
        """The current level, such as ``/`` or ``/nodes/46/``."""
        return format_level_path(self.source)

    @property
    def target_path(self) -> str:
        """The level after the move."""
        return format_level_path(self.target)

    @property
    def signature(self) -> tuple[str, ...]:
        """The fields that the plan's digest covers."""
        content_digest = hash_document(dict(self.content))
        return ("move", self.directory, self.stem, self.source_path, self.data_source, self.target_path, content_digest)


@dataclass(frozen=True)
class StrandedOverride:
    """An override in a directory document that cannot be moved and therefore reaches no node."""

    directory: str
    stem: str
    level_path: str
    reason: str


@dataclass(frozen=True)
class DirectoryDocuments:
    """The directory documents of an environment, in relation to one node's files.

    Attributes:
        names: The data sources that are named after a directory.
        template_facts: For each data source whose path varies between nodes, the facts in its path.
        files: The paths of the node's files.
    """

    node_map: NodeMap
    names: frozenset[str]
    template_facts: Mapping[str, tuple[str, ...]]
    files: frozenset[str]

    def get_data_source(self, directory: str, stem: str) -> str | None:
        """Return the data source of a file in a directory, or None if the file has none."""
        return self.node_map.get_data_source(f"{directory}/{stem}{SUFFIX}") if stem and "/" not in stem else None

    def locate(self, data_source: str) -> tuple[str, str] | None:
        """Return the directory document and the key that hold a data source's file, or None."""
        path = self.node_map.get_path(data_source)
        directory, _, file_name = (path or "").rpartition("/")
        return (directory, file_name.removesuffix(SUFFIX)) if directory in self.names else None

    def is_also_file_source(self, directory: str) -> bool:
        """Return whether a single file's data source has the directory's name, like ``override/configuration``."""
        return self.node_map.get_path(directory) is not None

    def has_file(self, directory: str) -> bool:
        """Return whether the node has the file whose data source is named like this directory."""
        return self.node_map.get_path(directory) in self.files

    def _is_file_inside(self, directory: str) -> bool:
        """Return whether the data source named like a directory is a file inside it (``override/node/<fqdn>.yaml``)."""
        return (self.node_map.get_path(directory) or "").startswith(f"{directory}/")

    def is_directory_document(self, directory: str, values: Document) -> bool:
        """Return whether the values of a document without a record look like the files of a directory."""
        if not self.is_also_file_source(directory):
            return bool(values)
        if not values or not all(_is_file_content(value) for value in values.values()):
            return False
        return not self._is_file_inside(directory) or all(self._is_per_node_file(directory, stem) for stem in values)

    def _is_per_node_file(self, directory: str, stem: str) -> bool:
        """Return whether a key names a per-node file: either this node's, or one named after another node's FQDN."""
        return self.get_data_source(directory, stem) is not None or "." in stem

    def classify_overrides(
        self,
        directory: str,
        level: LevelPath,
        overrides: Document,
        *,
        directory_values: Document,
        node_levels: LevelPath,
        shadowed_stems: Collection[str],
    ) -> tuple[list[OverrideMove], list[StrandedOverride]]:
        """Sort a directory document's overrides at one level into those to move and those that cannot be moved.

        Overrides of the single file that shares the directory's name are in neither list. ``directory_values`` are the
        values at the node's level if they hold a directory. ``shadowed_stems`` are the keys that a deeper level also
        has.
        """
        moves: list[OverrideMove] = []
        stranded_overrides: list[StrandedOverride] = []
        level_path = format_level_path(level)
        for stem, content in overrides.items():
            data_source = self.get_data_source(directory, stem)
            if data_source is None:
                if self._is_stranded(directory, stem, content, directory_values):
                    message = f"the file {directory}/{stem}{SUFFIX} is not a data source"
                    stranded_overrides.append(StrandedOverride(directory, stem, level_path, message))
                continue
            target, reason = self._choose_target_level(
                data_source, level, node_levels, is_shadowed=stem in shadowed_stems
            )
            if not isinstance(content, dict):
                reason = "its value is not a mapping"
            elif not content:
                reason = "the override would empty the file, which per-key overrides cannot do"
            if reason:
                stranded_overrides.append(StrandedOverride(directory, stem, level_path, reason))
                continue
            omitted_keys = tuple(
                key for key in normalize_file_content(directory_values.get(stem)) if key not in content
            )
            moves.append(OverrideMove(directory, stem, data_source, level, target, content, omitted_keys))
        return moves, stranded_overrides

    def _is_stranded(self, directory: str, stem: str, content: Json, directory_values: Document) -> bool:
        """Return whether an override key that maps to no data source was meant as a file name, and so reaches no node.

        Otherwise it is an ordinary key of the single file that shares the directory's name.
        """
        if not self.is_also_file_source(directory) or stem in directory_values:
            return True
        if self._is_file_inside(directory):
            return isinstance(content, dict) and "." in stem
        return not self.has_file(directory) and (bool(directory_values) or isinstance(content, dict))

    def _choose_target_level(
        self, data_source: str, level: LevelPath, node_levels: LevelPath, *, is_shadowed: bool
    ) -> tuple[LevelPath, str | None]:
        """Return the level to move an override to, and the reason if it cannot be moved."""
        path_facts = self.template_facts.get(data_source, ())
        if level == node_levels or not path_facts:
            return level, None
        # At an outer level this data source would reach every node, but the override is only for the node that it
        # names.
        if not _UNIQUE_FACTS & set(path_facts):
            return node_levels, f"several nodes share the file; override {data_source!r} for each of them"
        return node_levels, "the override is shadowed by the node's own level" if is_shadowed else None


def detect_directory_documents(
    node_map: NodeMap, sources: Iterable[DataSource], file_paths: Collection[str], definition_names: Collection[str]
) -> DirectoryDocuments | None:
    """Return an environment's directory documents, or None if it has none.

    This package never creates a data source that has the name of a node's directory and belongs to no file. If such a
    data source exists, fuel-plugin-lcm filled the environment, and any data source named after a directory may hold
    one.
    """
    directories = {path.rpartition("/")[0] for path in [*node_map.sources.values(), *file_paths]} | node_map.families
    directory_names = frozenset(name for name in definition_names if name in directories)
    if not any(node_map.get_path(name) is None for name in directory_names):
        return None
    path_facts = {source.name: source.template.facts for source in sources if not source.is_family}
    return DirectoryDocuments(
        node_map, directory_names, {name: facts for name, facts in path_facts.items() if facts}, frozenset(file_paths)
    )


def normalize_file_content(value: Json) -> dict[str, Json]:
    """Return the content of a file in a directory document, where an empty file is stored as null or false."""
    return value if isinstance(value, dict) else {}


def restore_symbols(
    stored_values: Document, file_values: Document, marks_by_key: Mapping[str, Json]
) -> dict[str, Json]:
    """Return the stored values, replacing those that differ from the file's only in how Symbols are written.

    Ruby's JSON drops the colon of a Symbol. ``marks_by_key`` are the file's type marks, which locate its Symbols.
    """
    restored_values = dict(stored_values)
    for key, mark in marks_by_key.items():
        type_marks = mark if isinstance(mark, dict) else {}
        plain_key = _to_ruby_json(restore_key_type(key, type_marks.get("key")))
        if plain_key in stored_values and is_json_equal(
            stored_values[plain_key], _to_ruby_json(restore_types(file_values[key], type_marks.get("value")))
        ):
            del restored_values[plain_key]
            restored_values[key] = file_values[key]
    return restored_values


def _to_ruby_json(value: Value) -> Json:
    """Return a value as Ruby's JSON encoder writes it, which turns Symbols into strings without a colon."""
    if isinstance(value, RubyScalar):
        return value.text.removeprefix(":") if value.kind == "symbol" else value.text
    if isinstance(value, dict):
        return {str(_to_ruby_json(key)): _to_ruby_json(child) for key, child in value.items()}
    return [_to_ruby_json(item) for item in value] if isinstance(value, list) else value


def _is_file_content(value: Json) -> bool:
    """Return whether a value could be a parsed YAML file. Ruby parses an empty file as null or false."""
    return isinstance(value, dict) or value is None or value is False
