"""Documents that hold a whole directory, as fuel-plugin-lcm's uploader fills ConfigDB (U31).

There a file right in ``/etc/hiera`` is a data source of its own. All files of a directory are one document instead: the
data source has the directory's name, each key is a file's name without ``.yaml``, and its value is the file's content.
``docs/decisions/directory-documents.md`` says how such a document is told from a single file's. Pure.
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
    """The override of one file in a directory's document, to be moved to the file's own data source.

    It stands at the key ``stem`` of ``directory`` at the level ``source``; ``content`` goes to ``data_source`` at
    ``target``. ``left_out``: keys of the file's stored values that it leaves out. As long as it stood for the whole
    file they were away; an override of single keys can't take any away.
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
        """Where it stands: ``/`` or ``/nodes/46/``."""
        return format_level_path(self.source)

    @property
    def target_path(self) -> str:
        """Where it goes."""
        return format_level_path(self.target)

    @property
    def intent(self) -> tuple[str, ...]:
        """What the plan's digest covers of it."""
        content = hash_document(dict(self.content))
        return ("move", self.directory, self.stem, self.source_path, self.data_source, self.target_path, content)


@dataclass(frozen=True)
class StrandedOverride:
    """An override in a directory's document that stays there and reaches no node, and why."""

    directory: str
    stem: str
    level_path: str
    reason: str


@dataclass(frozen=True)
class DirectoryDocuments:
    """The directories' documents of one environment, as one node has the directories.

    ``names``: the data sources that are directories. ``shared``: data sources whose file is another one on each node, with
    the facts that name it. ``files``: the node's files.
    """

    node_map: NodeMap
    names: frozenset[str]
    template_facts: Mapping[str, tuple[str, ...]]
    files: frozenset[str]

    def get_data_source(self, directory: str, stem: str) -> str | None:
        """Return the data source of a file of a directory, None if it is none's."""
        return self.node_map.get_data_source(f"{directory}/{stem}{SUFFIX}") if stem and "/" not in stem else None

    def locate(self, data_source: str) -> tuple[str, str] | None:
        """Return the directory's document that has a data source's file, and its key there; None if there is none."""
        path = self.node_map.get_path(data_source)
        directory, _, file = (path or "").rpartition("/")
        return (directory, file.removesuffix(SUFFIX)) if directory in self.names else None

    def is_also_file(self, directory: str) -> bool:
        """Return whether a directory's name is that of a single file's data source too (``override/configuration``)."""
        return self.node_map.get_path(directory) is not None

    def has_file(self, directory: str) -> bool:
        """Return whether the node has the single file of that name."""
        return self.node_map.get_path(directory) in self.files

    def _is_file_inside(self, directory: str) -> bool:
        """Return whether the single file of that name lies in the directory itself (``override/node/<fqdn>.yaml``)."""
        return (self.node_map.get_path(directory) or "").startswith(f"{directory}/")

    def is_directory_document(self, directory: str, values: Document) -> bool:
        """Tell by the values of a document that no record of ours is of whether it holds a directory's files."""
        if not self.is_also_file(directory):
            return bool(values)
        if not values or not all(_is_file_content(value) for value in values.values()):
            return False
        return not self._is_file_inside(directory) or all(self._is_node_file(directory, stem) for stem in values)

    def _is_node_file(self, directory: str, stem: str) -> bool:
        """Return whether a key is a file of a directory that has one file for each node: this node's, or another's FQDN."""
        return self.get_data_source(directory, stem) is not None or "." in stem

    def classify_overrides(
        self,
        directory: str,
        level: LevelPath,
        overrides: Document,
        *,
        uploaded: Document,
        node: LevelPath,
        hidden: Collection[str],
    ) -> tuple[list[OverrideMove], list[StrandedOverride]]:
        """Return what is to be moved of a document's overrides at one level, and what can't be.

        Whatever is neither is the single file's own. ``uploaded`` are the values at the node's level ``node`` if they
        are a directory's; ``hidden`` are keys that a deeper level has too.
        """
        moves: list[OverrideMove] = []
        held: list[StrandedOverride] = []
        for stem, content in overrides.items():
            data_source = self.get_data_source(directory, stem)
            if data_source is None:
                if self._is_stranded(directory, stem, content, uploaded):
                    held.append(
                        StrandedOverride(
                            directory,
                            stem,
                            format_level_path(level),
                            f"no data source is the file {directory}/{stem}{SUFFIX}",
                        )
                    )
                continue
            target, why = self._choose_target(data_source, level, node, hidden=stem in hidden)
            if not isinstance(content, dict):
                why = "it isn't a mapping, as a file's content is"
            elif not content:
                why = "it makes the file empty, which an override of single keys can't do"
            if why or not isinstance(content, dict):
                held.append(StrandedOverride(directory, stem, format_level_path(level), why or ""))
                continue
            before = uploaded.get(stem)
            left_out = tuple(key for key in before if key not in content) if isinstance(before, dict) else ()
            moves.append(OverrideMove(directory, stem, data_source, level, target, content, left_out))
        return moves, held

    def _is_stranded(self, directory: str, stem: str, content: Json, uploaded: Document) -> bool:
        if not self.is_also_file(directory) or stem in uploaded:
            return True
        if self._is_file_inside(directory):
            return isinstance(content, dict) and "." in stem
        return not self.has_file(directory) and (bool(uploaded) or isinstance(content, dict))

    def _choose_target(
        self, data_source: str, level: LevelPath, node: LevelPath, *, hidden: bool
    ) -> tuple[LevelPath, str | None]:
        """Return the level that an override goes to, and why it can't go there."""
        facts = self.template_facts.get(data_source, ())
        if level == node or not facts:
            return level, None
        # Over the nodes' level this data source is the file of each node; the override is for the one it names.
        if not _UNIQUE_FACTS & set(facts):
            return node, f"several nodes have the file; override {data_source} for each of them"
        return node, "the override at the node's own level hides it" if hidden else None


def detect_directory_documents(
    mapped: NodeMap, sources: Iterable[DataSource], files: Collection[str], definitions: Collection[str]
) -> DirectoryDocuments | None:
    """Return the directories' documents that an environment has, by the names of its data sources; None if it has none.

    The sign is a data source that is a directory on this node and can't be a file: we never make one. Where one is, other
    data sources with a directory's name may hold a directory too.
    """
    directories = {path.rpartition("/")[0] for path in [*mapped.sources.values(), *files]} | mapped.families
    names = frozenset(name for name in definitions if name in directories)
    if not any(mapped.get_path(name) is None for name in names):
        return None
    shared = {source.name: source.template.facts for source in sources if not source.is_family}
    return DirectoryDocuments(mapped, names, {name: facts for name, facts in shared.items() if facts}, frozenset(files))


def normalize_content(value: Json) -> dict[str, Json]:
    """Return the content of a file in a directory's document; an empty file stands there as null or false."""
    return value if isinstance(value, dict) else {}


def restore_symbols(values: Document, file: Document, marks: Mapping[str, Json]) -> dict[str, Json]:
    """Return stored values; those that equal the file's, but in Ruby's own JSON form, are replaced by the file's.

    Ruby's JSON has the name of a Symbol without its colon; ``marks`` says where the file has Symbols.
    """
    found = dict(values)
    for key, mark in marks.items():
        kinds = mark if isinstance(mark, dict) else {}
        plain_key = _to_ruby_json(restore_key_type(key, kinds.get("key")))
        if plain_key in values and is_json_equal(
            values[plain_key], _to_ruby_json(restore_types(file[key], kinds.get("value")))
        ):
            del found[plain_key]
            found[key] = file[key]
    return found


def _to_ruby_json(value: Value) -> Json:
    if isinstance(value, RubyScalar):
        return value.text.removeprefix(":") if value.kind == "symbol" else value.text
    if isinstance(value, dict):
        return {str(_to_ruby_json(key)): _to_ruby_json(child) for key, child in value.items()}
    return [_to_ruby_json(item) for item in value] if isinstance(value, list) else value


def _is_file_content(value: Json) -> bool:
    return isinstance(value, dict) or value is None or value is False
