"""Move a node's rules to the node that replaces it."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from configdb_sync.basics.common.truth import NoTruthValue
from configdb_sync.basics.common.wording import format_names
from configdb_sync.core.inventory.nodes import UnknownNodeError
from configdb_sync.core.overrides.editor import ChangeRequest, OverrideEditor
from configdb_sync.core.overrides.model.rules import Scope
from configdb_sync.core.overrides.parse import edits
from configdb_sync.core.overrides.render.node_data import RawAddress
from configdb_sync.core.overrides.report.results import ChangeResult
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.errors import SettingsError


@dataclass(frozen=True)
class Replacement(NoTruthValue):
    """The outcome of moving a node's rules. ``raw_overrides`` lists the raw overrides, which are not moved."""

    _truth_hint = "`result.change` or `result.errors`"

    result: ChangeResult
    raw_overrides: Sequence[RawAddress]

    @property
    def warnings(self) -> list[str]:
        """Messages about the steps that the user must perform manually."""
        moved_rules = self.result.change.removed if self.result.change else ()
        warnings = [
            f"the file {name} still refers to the old node; update it before applying it again"
            for name in sorted({rule.manager for rule in moved_rules if rule.manager})
        ]
        return [*warnings, _format_raw_overrides_warning(self.raw_overrides)] if self.raw_overrides else warnings


def replace_node(
    editor: OverrideEditor, old_id: str, new_id: str, *, new_node: bool, reason: str | None
) -> Replacement:
    """Move the rules of one node to another; see ``EnvironmentNodes.replace``."""
    if old_id == new_id:
        raise SettingsError(f"node {old_id} cannot replace itself", hint="specify two different nodes")
    if not new_node and all(node.id != new_id for node in editor.inventory.nodes):
        raise UnknownNodeError(f"there is no node {new_id}", hint="pass `new_node` if it will be added later")
    raw_overrides = _list_raw_overrides(editor, old_id)
    scopes = Scope("node", old_id), Scope("node", new_id)
    request = ChangeRequest("replace", lambda rule_set: edits.move_rules(rule_set, *scopes), reason)
    try:
        return Replacement(editor.change(request), raw_overrides)
    except edits.NoSuchRuleError as error:
        if raw_overrides:
            raise replace(error, hint=_format_raw_overrides_warning(raw_overrides)) from None
        raise


def _list_raw_overrides(view: OverrideView, node_id: str) -> list[RawAddress]:
    """Return the addresses of a node's raw overrides, even if the node no longer exists."""
    inventory, addresses = view.inventory, view.inventory.addresses
    node_level = addresses.node_level, addresses.get_level_value(node_id, None)
    level_paths = [node.levels for node in inventory.stored_nodes if node.id == node_id]
    level_paths += [path for path in inventory.vacant_levels if path[-1] == node_level and path not in level_paths]
    return [override.address for path in level_paths for override in view.storage.read_raw_overrides(path)]


def _format_raw_overrides_warning(addresses: Sequence[RawAddress]) -> str:
    keys = format_names(f"{address.key} in {address.data_source}" for address in addresses)
    return (
        f"these raw overrides are not moved: {keys};"
        " set the keys that the new node needs with `configdb-sync override set KEY=VALUE --node NODE`"
    )
