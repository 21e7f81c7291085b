"""Computing whether an override takes effect (U17, U25)."""

from __future__ import annotations

from typing import Any

import msgspec

from configdb_sync.configdb_server.overrides import LevelDigests, compute_key_effects

NODE = {"n": "1"}


def compute_effect(*layers: LevelDigests) -> tuple[Any, ...]:
    """Return the effect of the first layer's override of ``k``."""
    return msgspec.structs.astuple(compute_key_effects(layers[0], layers[1:])["k"])


def build_layer(depth: int, values: dict[str, str] | None = None, **overrides: str) -> LevelDigests:
    return LevelDigests(depth, values or {}, overrides)


def test_node_override_has_full_effect() -> None:
    assert compute_effect(build_layer(1, {"k": "v"}, k="o")) == ("full", None, 0)
    assert compute_effect(build_layer(1, NODE, k="o"), build_layer(1, {"k": "v"})) == ("full", None, 0)


def test_override_equal_to_the_value_has_no_effect() -> None:
    assert compute_effect(build_layer(1, {"k": "o"}, k="o")) == ("none", "equal", 0)
    assert compute_effect(build_layer(1, NODE, k="o"), build_layer(0, {"k": "v"}, k="o")) == ("none", "equal", 0)
    assert compute_effect(build_layer(0, {"k": "o"}, k="o"), build_layer(1, {"k": "v"})) == ("none", "equal", 1)


def test_value_at_an_intermediate_level_prevents_the_equal_verdict() -> None:
    assert compute_effect(build_layer(2, NODE, k="o"), build_layer(0, {"k": "o"}), build_layer(1, {"k": "v"})) == (
        "full",
        None,
        0,
    )


def test_deeper_documents_hide_the_override() -> None:
    root = build_layer(0, k="o")
    assert compute_effect(root, build_layer(1, {"k": "v"}), build_layer(1, NODE, k="x")) == ("none", "hidden", 2)
    assert compute_effect(root, build_layer(1, {"k": "v"}), build_layer(1, NODE)) == ("partial", "hidden", 1)
    assert compute_effect(root, build_layer(1, NODE)) == ("full", None, 0)
