"""Remove all of an environment's overrides in a single change, for example before uninstalling."""

from dataclasses import replace

from configdb_sync.configdb.client.model import OVERRIDES
from configdb_sync.core.overrides.editor import ChangeRequest, OverrideEditor
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.parse.raw_documents import RawEdit, RawEditor, RawResult
from configdb_sync.core.overrides.render.node_data import RawOverride
from configdb_sync.core.overrides.report.results import ChangeResult
from configdb_sync.errors import PlanChangedError

_NO_UNDO_WARNING = (
    "Warning: this ConfigDB keeps no versions, so the removal of raw overrides cannot be undone."
    " To keep a copy, first run `configdb-sync admin dump DIRECTORY`."
)


def clear_overrides(editor: OverrideEditor, *, reason: str | None, confirmed: ChangeResult | None) -> RawResult:
    """Remove every rule and raw override. See ``Overrides.clear``."""

    def check_confirmed(change: Change) -> None:
        if confirmed is not None and _get_subjects(change) != _get_subjects(confirmed.change):
            raise PlanChangedError(
                "the overrides have changed since they were shown; nothing was removed",
                hint="run the command again",
            )

    request = ChangeRequest("clear", lambda _current: (), reason, check=check_confirmed)
    overrides = (status.override for status in editor.list_overrides())
    raw_addresses = [override.address for override in overrides if isinstance(override, RawOverride)]
    if not raw_addresses:
        return RawResult(**vars(editor.change(request)))
    documents = RawEditor(editor)
    addresses = dict.fromkeys(documents.locate(address.levels, address.data_source) for address in raw_addresses)
    result = documents.write([RawEdit(address, OVERRIDES, lambda _blocks: {}) for address in addresses], request)
    notes = () if editor.storage.client.keeps_versions else (_NO_UNDO_WARNING,)
    return replace(result, notes=notes, can_deploy=editor.has_nailgun)


def _get_subjects(change: Change | None) -> frozenset[object]:
    return frozenset() if change is None else frozenset((*change.removed, *change.blocks))
