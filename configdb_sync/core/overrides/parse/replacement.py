"""Move a node's rules to the node that replaces it."""

from dataclasses import dataclass

from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.common.truth import NoTruthValue
from configdb_sync.core.inventory.nodes import Inventory, UnknownNodeError
from configdb_sync.core.overrides.editor import OverrideEditor
from configdb_sync.core.overrides.model.rules import Scope
from configdb_sync.core.overrides.parse.commands import move_rules
from configdb_sync.core.overrides.plan.request import ChangeRequest
from configdb_sync.core.overrides.report.results import ChangeResult
from configdb_sync.errors import SettingsError


@dataclass(frozen=True)
class Replacement(NoTruthValue):
    """The outcome of moving a node's rules."""

    _truth_hint = "`result.change` or `result.errors`"

    result: ChangeResult

    @property
    def warnings(self) -> list[str]:
        """Messages about the steps that the user must perform manually."""
        moved_rules = self.result.change.removed if self.result.change else ()
        return [
            f"the file {name} still refers to the old node; update it before applying it again"
            for name in sorted({rule.manager for rule in moved_rules if rule.manager})
        ]


def replace_node(
    editor: OverrideEditor, old_id: str, new_id: str, *, new_node: bool, reason: str | None
) -> Replacement:
    """Move the rules of one node to another; see ``EnvironmentNodes.replace``."""
    if old_id == new_id:
        raise SettingsError(f"node {old_id} cannot replace itself", hint="specify two different nodes")
    if not new_node and all(node.id != new_id for node in editor.inventory.nodes):
        raise UnknownNodeError(f"there is no node {new_id}", hint="pass `new_node` if it will be added later")
    scopes = {Scope("node", old_id): Scope("node", new_id)}
    if old_levels := _find_levels(editor.inventory, old_id):
        rule_set = editor.adopt(editor.read_rules(), [old_levels]).rule_set
        for rule in rule_set.list_raw_rules(old_levels)[:1]:
            new_levels = editor.inventory.resolve_levels(((old_levels[-1][0], new_id),), allow_new=True)
            scopes[rule.scope] = rule_set.get_scope(new_levels, len(new_levels))
    request = ChangeRequest(
        "replace", lambda rule_set: move_rules(rule_set, scopes), reason, adopts_all=len(scopes) > 1
    )
    return Replacement(editor.change(request))


def _find_levels(inventory: Inventory, node_id: str) -> LevelPath:
    """Return the level of a node's documents, even if the node no longer exists. It is empty if there is none."""
    node_level = inventory.addresses.node_level, inventory.addresses.get_level_value(node_id, None)
    paths = [node.levels for node in inventory.stored_nodes if node.id == node_id]
    return next(iter(paths or (path for path in inventory.vacant_levels if path[-1] == node_level)), ())
