"""Erase a key's earlier values from ConfigDB and from the state database.

The history and the earlier versions go last, because a repeated erasure learns the values from them.
"""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from configdb_sync.basics.common.jsonvalues import ABSENT, find_changed_paths
from configdb_sync.basics.common.names import PURGE_COMMENT, LevelPath, format_level_path
from configdb_sync.basics.common.value_format import format_value
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.configdb.client.model import OVERRIDES, VALUES
from configdb_sync.core.history.earlier_values import CURRENT_PLACES, ERASED, EarlierValues
from configdb_sync.core.inventory.keys import get_value, nest_value
from configdb_sync.core.overrides.editor import OverrideEditor
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.key_changes import KeyChange
from configdb_sync.core.sync.cleanup.stored_data import Place, iter_stored_data
from configdb_sync.core.sync.upload_history import rewrite_uploads
from configdb_sync.errors import ConcurrentChangeError, SettingsError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.erasure import delete_stored_diffs
from configdb_sync.infrastructure.store.records import Record, update_records
from configdb_sync.infrastructure.store.text_search import delete_rows_with_text, list_tables_with_text
from configdb_sync.infrastructure.store.uploads import UploadStore

_VERSION_KINDS = {Place.EARLIER_VALUES: VALUES, Place.EARLIER_OVERRIDES: OVERRIDES}
_ERASABLE_PLACES = frozenset({*_VERSION_KINDS, Place.HISTORY, Place.EDIT, Place.TEXT})


@dataclass(frozen=True)
class Erasure:
    """What the erasure of a key's earlier values removes, and what it leaves.

    Attributes:
        value_count: The number of different earlier values.
        counts: The number of erased copies in each kind of place.
        current: The key's current values, which are kept. Each line has a masked value and its places.
        remaining: The places that still need an earlier value, such as a node that has not been synced. If there
            are any, nothing is erased, because a later erasure would no longer know what to look for.
    """

    value_count: int
    counts: Mapping[Place, int]
    current: Sequence[str]
    remaining: Sequence[str]


@dataclass(frozen=True, repr=False)
class ErasurePlan:
    """An erasure with the secrets that it looks for, which must not leave the API.

    ``versions`` has the newest version to delete, by level, data source and kind of document.
    """

    result: Erasure
    values: EarlierValues
    versions: Mapping[tuple[LevelPath, str, str], int]


def plan_erasure(editor: OverrideEditor, database: Database, key: KeyPath) -> ErasurePlan:
    """Find the earlier values of a key and their copies. Raises ``ConfigDBError`` or ``StateError``."""
    values = EarlierValues.collect(key, iter_stored_data(editor, database))
    masker = editor.load_masker(editor.read_rules()).with_secrets(values=values.texts)
    counts: Counter[Place] = Counter()
    versions: dict[tuple[LevelPath, str, str], int] = {}
    current: dict[str, list[str]] = defaultdict(list)
    remaining: dict[str, list[str]] = defaultdict(list)
    for data in iter_stored_data(editor, database):
        paths = list(find_changed_paths(dict(data.document), dict(values.erase(data.document))))
        where, level = f"{data.place}{data.data_source and f' of {data.data_source}'}", format_level_path(data.levels)
        if data.place in CURRENT_PLACES and get_value(data.document, key) is not ABSENT:
            masker = masker.with_secrets_in([data.document])
            value = format_value(masker.mask(key, get_value(data.document, key)))
            current[f"{value} in the {where}"].append(level)
        if data.place not in _ERASABLE_PLACES:
            for path in paths:
                remaining[f"{format_key(masker.mask_path(path))} in the {where}"].append(level)
        elif paths:
            counts[data.place] += 1
            if data.version:
                versions.setdefault((data.levels, data.data_source, _VERSION_KINDS[data.place]), data.version)
    if not (values.leaves or current):
        raise SettingsError(
            f"no value is stored for {format_key(masker.mask_path(key))}",
            hint="check the key's name with `configdb-sync history list`",
        )
    for name in list_tables_with_text(database, editor.storage.environment_id, values.is_in_text, lasting=True):
        remaining[f"the state database's table {name}"].append("/")
    result = Erasure(len(values.leaves), counts, _format_places(current), _format_places(remaining))
    return ErasurePlan(result, values, versions)


def _format_places(levels_by_text: Mapping[str, Sequence[str]]) -> list[str]:
    lines = (f"{text} at {format_names(dict.fromkeys(levels))}" for text, levels in levels_by_text.items())
    return [line.removesuffix(" at /") for line in lines]


def erase(editor: OverrideEditor, database: Database, plan: ErasurePlan, reason: str | None) -> None:
    """Carry out an erasure, and record it in the history. It is safe to start again after an error."""
    storage, values, environment_id = editor.storage, plan.values, editor.storage.environment_id

    def erase_in_record(_node_id: str, record: Record) -> Record:
        edits = {key: nest_value(key, value) for key, value in record.values_before_edits.items()}
        kept = {key: record.values_before_edits[key] for key, edit in edits.items() if values.erase(edit) == edit}
        texts = {key: saved for key, saved in record.original_texts.items() if not values.is_in_text(saved.text)}
        return replace(record, values_before_edits=kept, original_texts=texts)

    delete_rows_with_text(database, environment_id, values.is_in_text)
    if not editor.load_masker(editor.read_rules()).is_secret(values.key):
        # A report may then show a value that is too short to search for, or only a part of a long one.
        delete_stored_diffs(database, environment_id, storage.data_sources)
    update_records(database, environment_id, storage.data_sources, erase_in_record)
    rewrite_uploads(UploadStore(database, environment_id), values.erase_in_keys)
    _erase_in_rules(editor, values, reason)
    storage.archive.purge(lambda changes: map(values.erase_in_change, changes))
    for (levels, source, kind), number in plan.versions.items():
        storage.client.delete_versions(environment_id, levels, storage.definitions[source], kind, number)


def _erase_in_rules(editor: OverrideEditor, values: EarlierValues, reason: str | None) -> None:
    document, etag = editor.storage.read_rules_document()
    current = editor.storage.parse_rules(document)
    entry = Change(
        revision=current.revision + 1,
        action="erase",
        author=editor.author,
        time=editor.now,
        reason=reason,
        is_erased=True,
    )
    rule_set = current.apply(entry.with_key_changes([KeyChange(values.key, ERASED, ERASED)]))
    failures = (
        replace(change, values=tuple(replace(item, label=values.erase_copies(item.label)) for item in change.values))
        for change in rule_set.failures
    )
    rule_set = replace(rule_set, history=tuple(map(values.erase_in_change, rule_set.history)), failures=tuple(failures))
    # The comment makes the server delete the earlier versions of the rules.
    if not editor.storage.write_rules(rule_set, document, etag, PURGE_COMMENT):
        raise ConcurrentChangeError("the override rules changed during the erasure", hint="try again")
