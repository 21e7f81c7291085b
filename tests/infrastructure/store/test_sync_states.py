"""The sync state of each document of each node, derived from the run history."""

from datetime import UTC, datetime

from configdb_sync.infrastructure.store.runs import Problem, StoredRun
from configdb_sync.infrastructure.store.sync_states import MatrixInput, SyncMatrix, SyncState, build_matrix

PASSED, SYNCING, FAILED = SyncState.PASSED, SyncState.SYNCING, SyncState.FAILED


def build_run(run_id: str, outcome: str = "OK") -> StoredRun:
    return StoredRun(
        id=run_id,
        environment=5,
        source="p",
        author="me",
        host="h",
        pid=1,
        kind="sync",
        stage=None,
        number=1,
        started=datetime(2026, 1, 1, tzinfo=UTC),
        finished=None,
        outcome=outcome,
        exit=0,
        nodes=1,
        uploads=0,
        writes=0,
        problems=0,
        bytes=0,
        digest=None,
    )


def get_states(matrix: SyncMatrix) -> dict[str, tuple[SyncState | None, ...]]:
    return {row.node: row.states for row in matrix.rows}


DOCUMENTS = {"2": ("astute", "globals"), "10": ("astute",)}
FQDNS = {"2": "two", "10": None}


def test_nodes_are_sorted_and_missing_documents_have_no_state() -> None:
    matrix = build_matrix(5, MatrixInput(FQDNS, DOCUMENTS, problems={}, runs=[]))
    assert matrix.data_sources == ("astute", "globals")
    assert get_states(matrix) == {"2": (PASSED, PASSED), "10": (PASSED, None)}
    assert [row.node for row in matrix.rows] == ["2", "10"]
    assert (matrix.latest_run, matrix.rows[0].run) == (None, None)


def test_document_problem_affects_one_document_and_node_problem_affects_all() -> None:
    problems = {"2": [Problem("globals", "bad")], "10": [Problem(None, "unreachable"), Problem("new", "x")]}
    matrix = build_matrix(
        5, MatrixInput(FQDNS, DOCUMENTS, problems, [(build_run("r1"), {"2": "failed", "10": "failed"})])
    )
    assert matrix.data_sources == ("astute", "globals", "new")
    assert get_states(matrix) == {"2": (PASSED, FAILED, None), "10": (FAILED, None, FAILED)}
    assert [row.failed for row in matrix.rows] == [True, True]


def test_active_run_marks_unprocessed_nodes_as_syncing() -> None:
    run = build_run("r2", "RUNNING")
    inputs = MatrixInput(FQDNS, DOCUMENTS, {}, [(run, {"10": "done"}), (build_run("r1"), {"2": "done"})], {"2": run})
    matrix = build_matrix(5, inputs)
    assert get_states(matrix) == {"2": (SYNCING, SYNCING), "10": (PASSED, None)}
    assert [row.run for row in matrix.rows] == ["r1", "r2"]


def test_dead_run_marks_unprocessed_nodes_as_failed() -> None:
    run = build_run("r2", "DIED")
    matrix = build_matrix(5, MatrixInput(FQDNS, DOCUMENTS, {}, [(run, {"10": "done"})], {"2": run}))
    assert get_states(matrix) == {"2": (FAILED, FAILED), "10": (PASSED, None)}
    assert "died" in matrix.rows[0].problems[0].message
    assert matrix.rows[1].problems == ()


def test_given_data_source_has_a_column_even_without_records() -> None:
    matrix = build_matrix(5, MatrixInput(FQDNS, DOCUMENTS, problems={}, runs=[]), ["never"])
    column = matrix.data_sources.index("never")
    assert [row.states[column] for row in matrix.rows] == [None, None]
