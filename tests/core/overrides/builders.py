"""Rules and node data for tests of pure functions."""

from collections.abc import Iterable
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

from configdb_sync.basics.common.names import LevelPath
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.rule_set import NO_RULES
from configdb_sync.core.overrides.model.rules import ALL_NODES, Rule, Scope
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import Rendering, render

NOW = datetime(2026, 1, 1, tzinfo=UTC)
LATER = NOW + timedelta(hours=1)
NODE = Node("1", (("nodes", "1"),), roles=("primary-controller", "cinder"))
CONTROLLER, CINDER, NODE_1 = Scope("role", "controller"), Scope("role", "cinder"), Scope("node", "1")
HIERARCHY = ("override/node", "globals", "astute")


def build_rule(key: str, value: Any = None, scope: Scope = ALL_NODES, **fields: Any) -> Rule:
    return Rule(scope=scope, key=parse_key(key), value=value, author="alice", created_at=NOW, **fields)


def build_raw_rule(source: str, key: str, pinned: Any, levels: LevelPath = ()) -> Rule:
    """Return the rule for a raw block of which all leaves are pinned."""
    return build_rule(key, pinned, Scope.for_levels(levels, 1), data_source=source, sent={key: pinned})


def render_rules(data: NodeData, rules: Iterable[Rule]) -> Rendering:
    return render(data, replace(NO_RULES, rules=tuple(rules)), NOW)


def build_data(values: dict[str, Any], **fields: Any) -> NodeData:
    return NodeData(NODE, HIERARCHY, {source: {} for source in HIERARCHY} | values, **fields)
