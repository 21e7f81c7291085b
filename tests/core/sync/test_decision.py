"""The decision on one document, in a single run and over a sequence of runs."""

from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import hash_document
from configdb_sync.basics.hiera.marker import Marker
from configdb_sync.configdb.client.level_merge import merge_levels
from configdb_sync.core.sync.attribute.base_values import derive_node_values
from configdb_sync.core.sync.decide.decision import Decision, decide_document, get_keys_overridden_after_write
from configdb_sync.core.sync.plan import FileAction
from configdb_sync.infrastructure.store.records import Record, decode_record, encode_record
from tests.core.sync.fake_files import build_source


def build_decision(
    file_values: dict[str, Any] | None,
    overrides: dict[str, Any],
    *,
    record: Record | None = None,
    outer_levels: tuple[tuple[dict[str, Any], dict[str, Any]], ...] = (),
    marker: Marker | None = None,
    is_rewritten: bool = False,
) -> Decision:
    """Decide on a file with these values (None if it is missing), given the node's ``overrides`` in ConfigDB."""
    source = build_source(file_values, record, marker=marker, is_rewritten=is_rewritten)
    return decide_document(derive_node_values(source), outer_levels, overrides)


def build_record(decision: Decision, *, created: bool = False) -> Record:
    return Record(
        values_digest=decision.node_values.digest,
        file_digests=("x",),
        overridden=get_keys_overridden_after_write(decision),
        created=created,
    )


def test_first_sync_uploads_the_file_and_writes_nothing() -> None:
    decision = build_decision({"a": 1, "b": {"c": 2}}, {})
    assert decision.node_values.values == {"a": 1, "b": {"c": 2}}
    assert decision.node_values.digest == hash_document({"a": 1, "b": {"c": 2}})
    assert decision.file_action is FileAction.NONE
    assert not decision.overridden


def test_override_is_written_recorded_and_reversible() -> None:
    decision = build_decision({"a": 1, "b": 2}, {"a": 9}, record=build_record(build_decision({"a": 1, "b": 2}, {})))
    assert decision.file_action is FileAction.REPLACE
    assert decision.target == {"a": 9, "b": 2}
    repeat_decision = build_decision({"a": 9, "b": 2}, {"a": 9}, record=build_record(decision), marker=decision.marker)
    assert repeat_decision.node_values.values == {"a": 1, "b": 2}
    assert repeat_decision.file_action is FileAction.NONE
    revert_decision = build_decision({"a": 9, "b": 2}, {}, record=build_record(repeat_decision))
    assert revert_decision.target == {"a": 1, "b": 2}
    assert revert_decision.file_action is FileAction.REPLACE


def test_node_value_wins_over_an_outer_override() -> None:
    assert build_decision({"a": 1}, {}, outer_levels=(({}, {"a": 9, "z": 3}),)).target == {"z": 3, "a": 1}


def test_missing_file_has_no_values_and_is_created_only_for_an_override() -> None:
    assert build_decision(None, {}).node_values.values == {}
    assert build_decision(None, {}).file_action is FileAction.NONE
    creation = build_decision(None, {"a": 1})
    assert creation.file_action is FileAction.CREATE
    assert creation.target == {"a": 1}
    removal = build_decision({"a": 1}, {}, record=build_record(creation, created=True))
    assert removal.file_action is FileAction.REMOVE
    assert removal.node_values.values == {}


def test_created_file_is_kept_once_the_node_writes_to_it() -> None:
    record = build_record(build_decision(None, {"a": 1}), created=True)
    decision = build_decision({"a": 1, "own": 2}, {}, record=record)
    assert decision.node_values.values == {"own": 2}
    assert decision.target == {"own": 2}
    assert decision.file_action is FileAction.REPLACE


def document_strategy(min_value: int) -> st.SearchStrategy[dict[str, Any]]:
    """Return a strategy for small documents whose leaves are integers from ``min_value`` to ``low + 2``."""
    leaf = st.integers(min_value, min_value + 2)
    block = st.one_of(leaf, st.dictionaries(st.sampled_from("xy"), leaf, min_size=1, max_size=2))
    return st.dictionaries(st.sampled_from("abc"), block, max_size=3)


Step = tuple[str, dict[str, Any]]
steps: st.SearchStrategy[list[Step]] = st.lists(
    st.one_of(
        st.tuples(st.just("override"), document_strategy(10)),
        st.tuples(st.just("node writes"), document_strategy(0)),
        st.tuples(st.sampled_from(["killed before writing", "killed after writing", "run"]), st.just({})),
    ),
    max_size=8,
)


@pytest.mark.slow
@settings(max_examples=150, deadline=None)
@given(document_strategy(0), steps)
def test_overrides_stay_removable_after_any_sequence_of_steps(
    initial_values: dict[str, Any], steps: list[tuple[str, dict[str, Any]]]
) -> None:
    """Without overrides, the file is what the node last wrote, no matter how many runs were killed."""
    file, node_values, overrides = dict(initial_values), dict(initial_values), dict[str, Any]()
    record: Record | None = None
    is_rewritten = False
    for step, step_values in [*steps, ("override", {}), ("run", {})]:
        if step == "override":
            overrides = step_values
        elif step == "node writes":
            file, node_values, is_rewritten = dict(step_values), dict(step_values), True
        else:
            decision = build_decision(file, overrides, record=record, is_rewritten=is_rewritten)
            is_rewritten = False
            assert not decision.undecided_leaves
            assert decision.node_values.values == node_values
            assert decision.target == merge_levels([(node_values, overrides)])
            record = decode_record(encode_record(replace(build_record(decision), overridden=decision.overridden)))
            if step != "killed before writing":
                file = dict(decision.target)
            if step == "run":
                record = decode_record(encode_record(build_record(decision)))
    assert file == node_values
