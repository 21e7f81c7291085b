"""``Environment.config``: read and write raw ConfigDB documents."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TypedDict, Unpack

from configdb_sync.api.arguments import Key, Level, parse_level
from configdb_sync.api.wiring.option_inspection import change_overrides
from configdb_sync.api.wiring.override_access import open_editor, open_view
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, LevelPath
from configdb_sync.basics.hiera.block_parser import MAX_JSON_BYTES
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.configdb.client import changes, edits
from configdb_sync.configdb.client.model import OVERRIDES, VALUES, DocumentAddress
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.inventory.nodes import UnknownNodeError
from configdb_sync.core.inventory.selection import Names, parse_names
from configdb_sync.core.overrides.editor import OverrideEditor
from configdb_sync.core.overrides.model.rule_set import NO_RULES, DamagedRulesError
from configdb_sync.core.overrides.model.secrets import mask_bookkeeping
from configdb_sync.core.overrides.parse import raw_edits
from configdb_sync.core.overrides.parse.raw_documents import RawDocuments, RawEditor
from configdb_sync.core.overrides.report.results import RawResult
from configdb_sync.core.overrides.validate.values import Secret, YamlText, check_value, unwrap_value
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.errors import SettingsError

_DOCUMENT_KINDS = (VALUES, OVERRIDES)


class _WriteOptions(TypedDict):
    """The arguments that every write of raw values or overrides passes on to ``raw_edits``."""

    reason: str | None
    new_key: bool
    change_type: bool


@dataclass(frozen=True)
class Config:
    """Read and write the raw ConfigDB documents of one environment.

    In an environment that has been synced, a raw override changes only the keys that it names. In every method,
    ``level`` defaults to the environment level.

    Each method that writes adds one history entry, which records ``reason``, and then reapplies the override rules to
    the changed data. These methods can raise the following errors:

    - ``SettingsError`` or ``UnknownNameError`` if an argument is invalid. Nothing has changed in that case.
    - ``BusyError`` if the method times out while waiting for a sync to release the environment lock.
    - ``ConfigDBError`` if a request to ConfigDB fails.
    """

    environment_id: int
    session: Session = field(repr=False)
    source: str | Path | None = None

    def get(
        self,
        data_source: str,
        key: Key | None = None,
        *,
        level: Level = None,
        kind: str | None = None,
        show_secrets: bool = True,
    ) -> Json:
        """Return a data source's effective data at a level.

        Args:
            data_source: The name of the data source, such as ``globals``.
            key: The key to read. By default, the whole document is returned.
            level: The level to read, such as ``nodes=2``.
            kind: Pass ``"values"`` or ``"overrides"`` to read only the values or only the overrides that are stored at
                ``level``. By default, the effective data is read.
            show_secrets: Pass False to mask secrets. They are unmasked by default, so that the result can be written
                back.

        Raises:
            NoSuchKeyError: The key does not exist.
        """
        path = () if key is None else parse_key(key)
        _check_document_kind(kind)
        with self._open_documents() as documents:
            client = documents.view.storage.client
            address = documents.locate(documents.resolve_levels(parse_level(level), allow_new=True), data_source)
            document = (
                documents.read(address, kind)
                if kind
                else client.get_effective(address.env, address.levels, address.definition)
            )
            try:
                value = edits.get_value(document, path)
            except edits.NoSuchKeyError as error:
                documents.resolve_levels(parse_level(level))  # If the node does not exist, raise that error instead.
                raise changes.add_location_to_error(error, address) from None
            return value if show_secrets else _mask_value(documents.view, address, document, path)

    def get_with_levels(
        self, data_source: str, key: Key | None = None, *, level: Level = None, show_secrets: bool = True
    ) -> dict[str, tuple[Json, str]]:
        """Return effective values together with the levels that they come from.

        The result maps each key to a ``(value, level)`` pair. If you specify ``key``, the result contains only that
        key. Otherwise, it contains all top-level keys.
        """
        path = () if key is None else parse_key(key)
        with self._open_documents() as documents:
            address = documents.locate(documents.resolve_levels(parse_level(level), allow_new=True), data_source)
            values_and_origins = documents.view.storage.client.lookup(address.env, address.levels, address.definition)
            document = {name: value for name, (value, _) in values_and_origins.items()}
            value = edits.get_value(document, path)
            if not show_secrets:
                value = _mask_value(documents.view, address, document, path)
        if path:
            return {format_key(path): (value, values_and_origins[path[0]][1])}
        origins = [origin for _, origin in values_and_origins.values()]
        return {name: (block, origin) for (name, block), origin in zip(value.items(), origins, strict=True)}

    def resolve_level(self, level: Level) -> LevelPath:
        """Return the full path of a level as ``(name, value)`` pairs. The level does not have to exist yet."""
        with self._open_documents() as documents:
            return documents.resolve_levels(parse_level(level), allow_new=True)

    def set(
        self,
        data_source: str,
        key: Key | None,
        value: Json,
        *,
        level: Level = None,
        reason: str | None = None,
        new_key: bool = False,
        new_node: bool = False,
        change_type: bool = False,
        dry_run: bool = False,
    ) -> RawResult:
        """Set a key in a level's values document.

        If ``key`` is None, ``value`` replaces the whole document. See ``override`` for the other arguments.
        """
        with self._edit_documents(dry_run=dry_run) as documents, _add_new_node_hint():
            level_paths = _resolve_target_levels(documents, level, new_node=new_node)
            return _write_assignments(
                documents,
                level_paths,
                data_source,
                VALUES,
                [(key, value)],
                reason=reason,
                new_key=new_key,
                change_type=change_type,
            )

    def delete(
        self,
        data_source: str,
        key: Key | None = None,
        *,
        all_keys: bool = False,
        level: Level = None,
        reason: str | None = None,
        dry_run: bool = False,
    ) -> RawResult:
        """Delete a key from a level's values document, or delete every key if ``all_keys`` is true."""
        _require_key_or_all_keys(VALUES, has_key=key is not None, all_keys=all_keys)
        path = None if key is None else parse_key(key)
        with self._edit_documents(dry_run=dry_run) as documents:
            (levels,) = _resolve_target_levels(documents, level, new_node=not documents.can_list_levels)
            return raw_edits.delete_value(documents, documents.locate(levels, data_source), path, reason=reason)

    def override(
        self,
        values: Mapping[str, Json] | Sequence[tuple[Key | None, Json]],
        *,
        data_source: str | None = None,
        level: Level = None,
        node: Names | None = None,
        role: Names | None = None,
        reason: str | None = None,
        new_key: bool = False,
        new_node: bool = False,
        change_type: bool = False,
        dry_run: bool = False,
    ) -> RawResult:
        """Write raw overrides.

        At a node's level, they take precedence over rules. At a higher level, rules take precedence.

        Args:
            values: A mapping of keys to JSON values, or a sequence of ``(key, value)`` pairs. If the key is None, the
                value replaces all raw overrides of the data source.
            data_source: The data source to change. By default, each key is written to the data source that Puppet reads
                it from.
            level: The level to write to, such as ``nodes=2``.
            node: Write to the levels of these nodes. Cannot be combined with ``level``.
            role: Write to the levels of the nodes that currently have these roles. Cannot be combined with ``level``.
            reason: The reason to record in the history.
            new_key: Allow adding a new key. By default, the key must already exist on at least one of the affected
                nodes.
            new_node: Allow a node that has not been synced yet.
            change_type: Allow a new value to have a different type than the current value.
            dry_run: Validate the change and return the result without changing anything.
        """
        pairs = list(values.items()) if isinstance(values, Mapping) else values

        def change(editor: OverrideEditor) -> RawResult:
            documents = RawEditor(editor)
            level_paths = _resolve_target_levels(documents, level, node, role, new_node=new_node)
            return _write_assignments(
                documents,
                level_paths,
                data_source,
                OVERRIDES,
                pairs,
                reason=reason,
                new_key=new_key,
                change_type=change_type,
            )

        with _add_new_node_hint():
            return change_overrides(self.session, self.environment_id, self.source, change, dry_run=dry_run)

    def remove_override(
        self,
        *keys: Key,
        all_keys: bool = False,
        data_source: str | None = None,
        level: Level = None,
        node: Names | None = None,
        role: Names | None = None,
        reason: str | None = None,
        dry_run: bool = False,
    ) -> RawResult:
        """Remove raw overrides. Rules are unaffected. Raises ``NotOverriddenError`` if a key has no raw override."""
        _require_key_or_all_keys(OVERRIDES, has_key=bool(keys), all_keys=all_keys)
        if all_keys:
            _require_data_source(data_source)
        key_paths = [parse_key(key) for key in keys] or [()]
        with self._edit_documents(dry_run=dry_run) as documents:
            level_paths = _resolve_target_levels(documents, level, node, role, new_node=not documents.can_list_levels)
            return raw_edits.remove_overrides(documents, level_paths, data_source, key_paths, reason=reason)

    @contextmanager
    def _open_documents(self) -> Iterator[RawDocuments]:
        with open_view(self.session, self.environment_id) as view:
            yield RawDocuments(view)

    @contextmanager
    def _edit_documents(self, *, dry_run: bool) -> Iterator[RawEditor]:
        with open_editor(self.session, self.environment_id, dry_run=dry_run) as editor:
            yield RawEditor(editor)


def _require_data_source(data_source: str | None) -> str:
    """Return ``data_source``, or raise ``SettingsError`` if it is None."""
    if data_source is None:
        raise SettingsError("no data source was given", hint="give `data_source`")
    return data_source


@contextmanager
def _add_new_node_hint() -> Iterator[None]:
    """If the block raises ``UnknownNodeError``, suggest the ``new_node`` argument in the error's hint."""
    try:
        yield
    except UnknownNodeError as error:
        raise replace(
            error, hint=f"{error.hint}; for a node that will be added later, give its ID and `new_node`"
        ) from None


def _check_document_kind(kind: str | None) -> None:
    if kind not in {None, *_DOCUMENT_KINDS}:
        raise SettingsError(f"{kind!r} is not a kind of document", hint=f"use {' or '.join(_DOCUMENT_KINDS)}")


def _require_key_or_all_keys(kind: str, *, has_key: bool, all_keys: bool) -> None:
    if has_key == all_keys:
        raise SettingsError("give either `key` or `all_keys`", hint=f"`all_keys` selects all {kind} of this level")


def _mask_value(view: OverrideView, address: DocumentAddress, document: Document, path: KeyPath) -> Json:
    """Return the value at ``path`` with secrets masked.

    Raises ``DamagedRulesError`` if the rules cannot be read, because they determine which values are sensitive.
    """
    if address.data_source != BOOKKEEPING_DATA_SOURCE:
        masker = view.load_masker(view.storage.read_rules_for_levels([address.levels]), address.levels)
        return masker.with_secrets_in([document]).mask(path, edits.get_value(document, path))
    rule_set = NO_RULES
    with suppress(DamagedRulesError):  # Damaged rules must stay readable, so that they can be repaired.
        rule_set = view.storage.read_rules()
    return edits.get_value(mask_bookkeeping(document, view.load_masker(rule_set, address.levels)), path)


def _resolve_target_levels(
    documents: RawDocuments, level: Level, node: Names | None = None, role: Names | None = None, *, new_node: bool
) -> list[LevelPath]:
    """Return the level paths to change: either the path of ``level``, or one path per selected node.

    Unknown nodes are allowed only if ``new_node`` is true.
    """
    inventory = documents.view.inventory
    names, roles = parse_names(node, "node"), parse_names(role, "role")
    if not names and not roles:
        return [documents.resolve_levels(parse_level(level), allow_new=new_node)]
    if level is not None:
        raise SettingsError("`level` cannot be combined with `node` or `role`", hint="give only one of them")
    paths = [documents.resolve_levels(((inventory.addresses.node_level, name),), allow_new=new_node) for name in names]
    paths += [role_node.levels for name in roles for role_node in inventory.find_by_role(name)]
    return list(dict.fromkeys(paths))


def _write_assignments(
    documents: RawEditor,
    level_paths: Sequence[LevelPath],
    data_source: str | None,
    kind: str,
    pairs: Sequence[tuple[Key | None, Json]],
    **options: Unpack[_WriteOptions],
) -> RawResult:
    """Write ``(key, value)`` pairs to the values or overrides (``kind``) at each of the levels."""
    if not pairs:
        raise SettingsError("no key was given", hint="give at least one key and its value")
    assignments = []
    for key, value in pairs:
        if isinstance(value, Secret) or value is ABSENT:
            raise SettingsError(
                "a raw document must contain only JSON values", hint="Secret and REMOVE are allowed only in rules"
            )
        if key is None:
            if len(pairs) > 1:
                raise SettingsError(
                    "cannot replace a whole document and set individual keys at the same time",
                    hint="give only one of them",
                )
            source = _require_data_source(data_source)
            content, spelling = (value.parse(), value.spelling) if isinstance(value, YamlText) else (value, None)
            check_value((source,), content, max_bytes=MAX_JSON_BYTES)
            return raw_edits.replace_documents(
                documents, level_paths, source, kind, content, spelling=spelling, **options
            )
        path = parse_key(key)
        assignments.append(raw_edits.Assignment(path, *unwrap_value(path, value)))
    return raw_edits.set_keys(documents, level_paths, data_source, kind, assignments, **options)
