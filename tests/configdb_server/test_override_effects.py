"""Computing whether an override takes effect (U17, U25)."""

from __future__ import annotations

from configdb_sync.configdb_server.api_types import KeyEffect
from configdb_sync.configdb_server.overrides import LevelDigests, compute_key_effects

FULL_EFFECT = KeyEffect(effect="full", reason=None, hidden_by=0)


def build_layer(depth: int, *, value: str | None = None, override: str | None = None) -> LevelDigests:
    """Return a level that sets the key ``debug`` in its values, its overrides, both or neither. The root is depth 0."""
    values = {"other": "1"} if value is None else {"debug": value}
    return LevelDigests(depth, values, overrides={} if override is None else {"debug": override})


def compute_effect(overriding_layer: LevelDigests, *other_layers: LevelDigests) -> KeyEffect:
    """Return the effect of the override of ``debug`` in ``overriding_layer``."""
    return compute_key_effects(overriding_layer, other_layers)["debug"]


def test_node_override_has_full_effect() -> None:
    assert compute_effect(build_layer(1, value="off", override="on")) == FULL_EFFECT
    other_node = build_layer(1, value="off")
    assert compute_effect(build_layer(1, override="on"), other_node) == FULL_EFFECT


def test_override_equal_to_the_value_has_no_effect() -> None:
    no_effect = KeyEffect(effect="none", reason="equal", hidden_by=0)
    assert compute_effect(build_layer(1, value="on", override="on")) == no_effect
    assert compute_effect(build_layer(1, override="on"), build_layer(0, value="off", override="on")) == no_effect
    root, node = build_layer(0, value="on", override="on"), build_layer(1, value="off")
    assert compute_effect(root, node) == KeyEffect(effect="none", reason="equal", hidden_by=1)


def test_override_equal_to_the_root_value_has_effect_if_a_level_in_between_sets_the_key() -> None:
    root, cluster, node = build_layer(0, value="on"), build_layer(1, value="off"), build_layer(2, override="on")
    assert compute_effect(node, root, cluster) == FULL_EFFECT


def test_deeper_documents_hide_the_override() -> None:
    root = build_layer(0, override="on")
    node_with_value, node_with_override = build_layer(1, value="off"), build_layer(1, override="auto")
    node_without_key = build_layer(1)
    assert compute_effect(root, node_with_value, node_with_override) == KeyEffect("none", "hidden", hidden_by=2)
    assert compute_effect(root, node_with_value, node_without_key) == KeyEffect("partial", "hidden", hidden_by=1)
    assert compute_effect(root, node_without_key) == FULL_EFFECT
