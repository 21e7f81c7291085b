"""Check that every overview of a cloud is the sum of its nodes' own pages."""

from collections import Counter
from collections.abc import Collection, Iterator
from contextlib import closing, contextmanager

from prometheus_client.parser import text_string_to_metric_families

from configdb_sync.api.service import ServiceApi
from configdb_sync.operations.status.gauges import render_gauges
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.operations.status.parameters import MatrixQuery
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.operations.status.views.matrix import get_matrix
from configdb_sync.operations.status.views.nodes import NodeView, get_node
from tests.support.cloud import Cloud
from tests.support.statuses import assert_all_views_agree


@contextmanager
def open_status_reader(cloud: Cloud) -> Iterator[StatusReader]:
    """Yield what the status page of a cloud reads from."""
    session = cloud.env.session
    with closing(session.open_registry()) as registry, session.open_client() as client:
        history = StatusHistory(registry.database, session.clock, session.settings.levels)
        yield StatusReader(registry, history, ServiceApi(session, lambda: client), always_wait=True)


def assert_overview_is_sum_of_nodes(
    cloud: Cloud, *, node_ids: Collection[object] | None = None, failed_ids: Collection[object] | None = None
) -> dict[str, NodeView]:
    """Compare ``status``, the page's counts and the metrics with each node's page. Return those pages by node ID.

    This neither syncs nor runs the watch, so it may follow any step. A caller that knows which nodes the cloud has, and
    which of them have failed, passes ``node_ids`` and ``failed_ids``.
    """
    result = cloud.cli("status", "--exit-code", "-f", "json")
    if "has no status" in result.err:
        assert not node_ids
        return {}
    (status,) = result.json["environments"]
    assert_all_views_agree(cloud.env.session, cloud.environment_id)
    with open_status_reader(cloud) as reader:
        matrix = get_matrix(reader, cloud.environment_id, MatrixQuery()).view
        pages = {row.node: get_node(reader, cloud.environment_id, row.node) for row in matrix.nodes}
        keys = Counter(key.state.value for key in reader.documents.list_key_states(cloud.environment_id))
        metrics = text_string_to_metric_families(render_gauges(reader.history.database, cloud.clock).decode())
    states = {node_id: _collect_states(page) for node_id, page in pages.items()}
    failed = {node_id for node_id in pages if "failed" in states[node_id]}
    assert node_ids is None or pages.keys() == set(map(str, node_ids))
    assert failed_ids is None or failed == set(map(str, failed_ids))

    assert status["nodes"]["count"] == matrix.node_count == len(pages)
    assert set(status["nodes"]["failed"]) == failed
    assert set(status["nodes"]["drifted"]) == {node_id for node_id in pages if "drifted" in states[node_id]}
    edited = {node_id for node_id, page in pages.items() if page.uploaded_edits}
    assert set(status["nodes"]["edited"]) == set(matrix.edited_nodes) == edited
    assert status["finding_count"] >= sum(len(page.findings) for page in pages.values())
    assert not failed or (status["status"], result.code) == ("ERROR", 3)
    counts = status["overridden_keys"] or {"pending": 0, "synced": 0, "deployed": 0}
    assert all(count in {keys[state], None} for state, count in counts.items()), (counts, keys)

    assert +Counter(matrix.node_state_counts) == Counter(state for node in states.values() for state in node)
    assert {row.node for row in matrix.nodes[: len(failed)]} == failed, "the failures come first"
    gauges = {
        sample.name: sample.value
        for family in metrics
        for sample in family.samples
        if sample.labels["environment"] == str(cloud.environment_id)
    }
    assert (gauges["configdb_sync_nodes"], gauges["configdb_sync_nodes_failed"]) == (len(pages), len(failed))
    return pages


def _collect_states(page: NodeView) -> set[str]:
    states = {state.value for file in page.files for state in file.states}
    if page.problems or any(finding.kind == "node-failed" for finding in page.findings):
        states.add("failed")
    return states - {"current"} or states or {"unknown"}
